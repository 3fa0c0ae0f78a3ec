/* A member whose state machines lag, and who should lead then (S4): a rule object.
 *
 * A leader that does not execute answers no proposal, and its program never learns that it leads.
 * But a long command delays all members alike, and then no other one would lead better. So a member
 * compares itself with the others. With L the duration of the group's lease:
 *
 *   IDLE     has executed all. No timer runs.
 *     |      a commit
 *   WATCHED  a check each L / 4
 *     |      a slot that was committed at the check before is not executed
 *   LATE     each check queries the others. One that can lead has executed more: that is the mark
 *     |      the mark is not reached within 3 L / 4
 *   LAGS     the member is no candidate, and releases the lease. That ends when it reaches a mark
 *            in time, is not late, or has had no such answer for L.
 *
 * The key-value store reports the steps of a long command. A member is not late while it takes
 * them, as its clients would else get errors for a leader that changes without need.
 *
 * So a stuck member lags after at most 3 L / 2 and a round trip. The member that is furthest ahead
 * never lags, so one candidate always remains. */
#ifndef TN_REPLICA_LAG_H
#define TN_REPLICA_LAG_H

#include <stdbool.h>

#include <tenure/types.h>

/* Of one group. All zero at first. */
struct tn__lag {
    tn_time check_at;  /* of the next check; 0: IDLE */
    uint64_t due_slot; /* was committed at the last check */
    uint64_t mark;     /* another member had executed this slot at `marked_at`; 0: none */
    tn_time marked_at;
    tn_time answered_at; /* when a member that can lead was last seen ahead */
    uint32_t steps;      /* the executor's count at the last check */
    tn_node_id ahead;    /* that member */
    bool lags;
};

/* Slots up to `committed` wait for their execution. Precondition: the member is IDLE. */
void tn__lag_watch(struct tn__lag *lag, uint64_t committed, tn_time now, tn_time lease_ns);

/* `check_at` has come. `committed`: at any member, as far as is known. Returns true if the others
 * are to be queried. */
bool tn__lag_check(struct tn__lag *lag, uint64_t executed, uint32_t steps, uint64_t committed,
                   tn_time now, tn_time lease_ns);

/* A member that can lead has executed `slot`, and this one `executed`. */
void tn__lag_hear(struct tn__lag *lag, tn_node_id member, uint64_t slot, uint64_t executed,
                  tn_time now);

#endif
