/* The addresses of a host, with a limit of time.
 *
 * getaddrinfo(3) cannot be interrupted, and takes many seconds when a name server does not answer.
 * It therefore runs in a thread, and the caller polls a descriptor. A caller that gives up leaves
 * the thread behind: the two share one block of memory, which the last of them frees. */
#ifndef TN_CLIENT_CLIENT_RESOLVE_H
#define TN_CLIENT_CLIENT_RESOLVE_H

#include <netdb.h>
#include <stdint.h>

struct tn__resolve; /* Opaque. */

/* Look up `host`. Returns a lookup whose tn__resolve_descriptor() becomes readable at the end;
 * NULL: no memory or no thread. tn__resolve_close() follows in every case. */
struct tn__resolve *tn__resolve_open(const char *host, uint16_t port);

int tn__resolve_descriptor(const struct tn__resolve *resolve);

/* Once, after the end: the addresses, for freeaddrinfo(3); or NULL, and `*error` is as of
 * getaddrinfo(3). */
struct addrinfo *tn__resolve_result(struct tn__resolve *resolve, int *error);

void tn__resolve_close(struct tn__resolve *resolve);

#endif
