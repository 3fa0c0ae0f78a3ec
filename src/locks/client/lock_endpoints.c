/* See lock_endpoints.h. */
#include "locks/client/lock_endpoints.h"

#include "base/assert.h"

void tn__lock_endpoints_note(struct tn__lock_endpoints *endpoints, uint32_t endpoint,
                             bool is_silent)
{
    tn_assert(endpoint < endpoints->count);
    endpoints->silent &= ~(1U << endpoint);
    endpoints->silent |= (uint32_t)is_silent << endpoint;
}

static uint32_t all_endpoints(const struct tn__lock_endpoints *endpoints)
{
    tn_assert(endpoints->count >= 1 && endpoints->count <= TN_LOCK_ENDPOINTS_MAX);
    return (1U << endpoints->count) - 1;
}

static uint32_t avoid_endpoints(uint32_t candidates, uint32_t avoided)
{
    return (candidates & ~avoided) != 0 ? candidates & ~avoided : candidates;
}

/* The first of the best candidates from `start` on, in a circle. */
static uint32_t pick_endpoint(const struct tn__lock_endpoints *endpoints, uint32_t candidates,
                              uint32_t start)
{
    uint32_t full = avoid_endpoints(candidates, endpoints->witnesses);
    uint32_t best = avoid_endpoints(full, endpoints->silent);
    uint32_t later = best >> start << start;
    return (uint32_t)__builtin_ctz(later != 0 ? later : best);
}

uint32_t tn__lock_endpoints_first(const struct tn__lock_endpoints *endpoints)
{
    return pick_endpoint(endpoints, all_endpoints(endpoints), endpoints->current);
}

uint32_t tn__lock_endpoints_next(const struct tn__lock_endpoints *endpoints, uint32_t failed,
                                 uint32_t *asked)
{
    *asked |= 1U << failed;
    if (*asked == all_endpoints(endpoints)) {
        *asked = 0;
    }
    return pick_endpoint(endpoints, all_endpoints(endpoints) & ~*asked, failed + 1);
}
