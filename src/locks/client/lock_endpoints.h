/* The choice of an endpoint for a client of locks. A program keeps one of these for all its locks.
 *
 * Requests go to the current endpoint until it fails. An endpoint at which a request has timed out
 * is *silent* until it answers again. A round asks each endpoint once, and the silent ones after
 * the others. So a dead endpoint costs its timeout once, as long as another one serves. Known
 * witnesses come last of all: a silent member may have recovered, but a witness never serves. */
#ifndef TN_LOCKS_LOCK_ENDPOINTS_H
#define TN_LOCKS_LOCK_ENDPOINTS_H

#include <stdbool.h>
#include <stdint.h>

#define TN_LOCK_ENDPOINTS_MAX 16U

struct tn__lock_endpoints {
    uint32_t count; /* 1 to TN_LOCK_ENDPOINTS_MAX */
    uint32_t current;
    uint32_t silent;    /* one bit for each endpoint */
    uint32_t witnesses; /* the same */
};

void tn__lock_endpoints_note(struct tn__lock_endpoints *endpoints, uint32_t endpoint,
                             bool is_silent);

/* The endpoint with which a round begins. */
uint32_t tn__lock_endpoints_first(const struct tn__lock_endpoints *endpoints);

/* The endpoint to ask after `failed`. `*asked` is the set of those that this round has asked, and
 * gets `failed`. If no endpoint is left, it becomes empty, and the next round begins. */
uint32_t tn__lock_endpoints_next(const struct tn__lock_endpoints *endpoints, uint32_t failed,
                                 uint32_t *asked);

#endif
