/*
 * Detects a member whose state machines lag, so that another member leads instead (S4).
 *
 * A leader that does not execute completes no proposal, and its program never learns that it leads.
 * But a long command delays all members alike, and then no other one would be a better leader. So a
 * member compares itself with the others. With L the duration of the group's lease:
 *
 *   IDLE     has executed everything. No timer runs.
 *     |      a commit
 *   WATCHED  a check every L / 4
 *     |      a slot that was committed at the previous check is not executed
 *   LATE     each check queries the others. If one that can lead is ahead, its applied slot
 *            becomes the target (the *mark*)
 *     |      the mark is not reached within 3 L / 4
 *   LAGS     the member does not campaign, and releases the lease. That ends when it reaches a mark
 *            in time, is no longer late, or has seen no member ahead for L.
 *
 * The key-value store reports progress during a long command. A member is not late while it makes
 * such progress, because a needless leader change would cause errors for its clients.
 *
 * So a stuck member lags after at most 3 L / 2 and a round trip. The member that is furthest ahead
 * never lags, so one candidate always remains.
 */
#ifndef TN_REPLICA_LAG_H
#define TN_REPLICA_LAG_H

#include <stdbool.h>

#include <tenure/types.h>

/* Detects that this member applies a group's log more slowly than the others. Starts zeroed. */
struct tn__lag {
    tn_time check_at;  /* time of the next check; 0: everything is applied, so none is due */
    uint64_t due_slot; /* the last committed slot at the last check */
    uint64_t mark;     /* catch-up target: a peer had applied this slot at `marked_at`; 0: none */
    tn_time marked_at;
    tn_time answered_at; /* when a possible leader last reported a higher applied slot */
    uint32_t steps;      /* progress count within a slow log entry, as of the last check */
    tn_node_id ahead;    /* the member that last reported a higher applied slot than this one */
    bool lags;
};

/* Start the periodic lag checks, because slots up to `committed` are not all applied yet.
 * Precondition: no check is scheduled (state IDLE). */
void tn__lag_watch(struct tn__lag *lag, uint64_t committed, tn_time now, tn_time lease_ns);

/* Check whether this member is late in applying committed entries. Call it at `check_at`.
 * `committed`: the highest commit known at any member. Returns true if the caller must query how
 * far the other members have applied. */
bool tn__lag_check(struct tn__lag *lag, uint64_t executed, uint32_t steps, uint64_t committed,
                   tn_time now, tn_time lease_ns);

/* Record a peer's reply on how far it has applied the log. `member`, which can lead, has applied it
 * up to `slot`. This member has applied it up to `executed`. */
void tn__lag_record_reply(struct tn__lag *lag, tn_node_id member, uint64_t slot, uint64_t executed,
                          tn_time now);

#endif
