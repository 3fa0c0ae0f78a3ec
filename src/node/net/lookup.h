/*
 * The lookup of a host name, on a thread of its own.
 *
 * getaddrinfo(3) cannot be interrupted, and takes many seconds if a name server does not answer.
 * libuv's thread pool is shared with the program, so each would hold up the other there. A lookup
 * that is cancelled leaves its thread behind, and the loop can close at once.
 *
 * Invariant: a lookup is freed when its thread has its result, and its handle is closed.
 */
#ifndef TN_NET_LOOKUP_H
#define TN_NET_LOOKUP_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include <uv.h>

#include "common/base/address_text.h"

struct tn__lookup;

/* Runs on the loop, and ends the lookup. `list` is valid until it returns. `failure` is a static
 * text, or NULL after a success. */
typedef void tn__on_lookup(void *owner, const struct addrinfo *list, const char *failure);

/* Call this on the loop, whose signal mask the new thread inherits. NULL: the lookup could not
 * start, and *failure is the reason. */
struct tn__lookup *tn__lookup_start(uv_loop_t *loop, const struct tn__address *address,
                                    const struct addrinfo *hints, tn__on_lookup *on_end,
                                    void *owner, const char **failure);

/* End a lookup without its callback. */
void tn__lookup_cancel(struct tn__lookup *lookup);

#endif
