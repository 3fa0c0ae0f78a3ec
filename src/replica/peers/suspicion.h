/*
 * A member that has lost the lead because of its links, or whose lease has expired, is *suspect*
 * for a period. It stays a candidate, but its priority does not count, and a leader that gives way
 * prefers other successors (give_way.h). No measurement ends the period. A restart does.
 *
 * The period is 30 lease times. It doubles, up to 120, if the member becomes suspect again within
 * 120 lease times after its end. A loss during the period only restarts it, because one fault costs
 * a member the lead of several groups. Pure.
 */
#ifndef TN_REPLICA_SUSPICION_H
#define TN_REPLICA_SUSPICION_H

#include <stdbool.h>

#include <tenure/types.h>

#define TN_SUSPICION_LEASES_MIN 30U
#define TN_SUSPICION_LEASES_MAX 120U

/* Starts zeroed. */
struct tn__suspicion {
    tn_time until;   /* the end of the last period; 0: there was none */
    uint32_t leases; /* its length, in lease times */
};

static inline bool tn__suspicion_lasts(const struct tn__suspicion *suspicion, tn_time now)
{
    return now < suspicion->until;
}

static inline void tn__suspicion_begin(struct tn__suspicion *suspicion, tn_time now,
                                       tn_time lease_ns)
{
    if (suspicion->until == 0 || now >= suspicion->until + TN_SUSPICION_LEASES_MAX * lease_ns) {
        suspicion->leases = TN_SUSPICION_LEASES_MIN;
    } else if (now >= suspicion->until && suspicion->leases < TN_SUSPICION_LEASES_MAX) {
        suspicion->leases *= 2;
    }
    suspicion->until = now + suspicion->leases * lease_ns;
}

#endif
