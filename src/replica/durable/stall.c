/* See stall.h. */
#include "replica/durable/stall.h"

#include "base/assert.h"

/* A disk counts as stalled when no write has completed for this many leader lease durations. */
#define STALL_LEASES 2U
#define STALL_CHECKS_PER_LEASE 4U

bool tn__stall_hangs(const struct tn__stall *stall, tn_time now, tn_time lease_ns)
{
    return (now - stall->since) / STALL_LEASES >= lease_ns;
}

tn_time tn__stall_next_look(const struct tn__stall *stall, tn_time now, tn_time lease_ns)
{
    tn_time step = lease_ns / STALL_CHECKS_PER_LEASE;
    tn_assert(step > 0);
    tn_assert(stall->since <= now);
    return now - stall->since >= step ? now + step : TN_TIME_NEVER;
}

enum tn__stall_verdict tn__stall_look(const struct tn__stall *stall, tn_time now, tn_time lease_ns,
                                      bool leads)
{
    tn_assert(stall->since <= now);
    if (!tn__stall_hangs(stall, now, lease_ns)) {
        return TN_STALL_NONE;
    }
    if (leads) {
        return TN_STALL_LEADS_ON;
    }
    return (now - stall->since) / 2 >= stall->last_ns ? TN_STALL_STANDS_ASIDE : TN_STALL_NONE;
}
