/* The addresses of a host, with a limit of time.
 *
 * getaddrinfo(3) cannot be interrupted, and takes many seconds when a name server does not answer.
 * It therefore runs in a thread, and the caller polls a descriptor. A caller that gives up leaves
 * the thread behind: the two share one block of memory, which the last of them frees. */
#ifndef TN_CLIENT_CLIENT_RESOLVE_H
#define TN_CLIENT_CLIENT_RESOLVE_H

#include <netdb.h>
#include <stdbool.h>
#include <stdint.h>

#include <tenure/types.h>

struct tn__resolve; /* Opaque. */

/* Look up `host`. Returns a lookup whose tn__resolve_descriptor() becomes readable at the end;
 * NULL: no memory or no thread. tn__resolve_close() follows in every case. */
struct tn__resolve *tn__resolve_open(const char *host, uint16_t port);

/* Add an owner, which calls tn__resolve_close(), too. */
struct tn__resolve *tn__resolve_share(struct tn__resolve *resolve);

int tn__resolve_descriptor(const struct tn__resolve *resolve);

/* 0: the lookup still runs. */
tn_time tn__resolve_ended_at(const struct tn__resolve *resolve);

/* Is the host an address, and no name? */
bool tn__resolve_is_literal(const struct tn__resolve *resolve);

/* Once, after the end: the addresses, for freeaddrinfo(3); or NULL, and `*error` is as of
 * getaddrinfo(3). */
struct addrinfo *tn__resolve_result(struct tn__resolve *resolve, int *error);

void tn__resolve_close(struct tn__resolve *resolve);

#endif
