/* A leader gives up its lead on purpose: for a stop, a hand-over, a preferred or a fitter member.
 *
 * Each request for a release passes tn__replica_hold_back(). The lease machine keeps the lease,
 * without renewing it, until
 *   - the request's not_before, which protects a deadline of the program (P6),
 *   - the read leases of other members have ended (R6), and
 *   - the log is drained (N10, paxos/log/log_leave.h).
 * If the last two take less than their bounds, the request is made once more.
 *
 *   NONE --a release, a yield, a stop--> PLANNED --nothing in flight, or a timeout--> DONE
 *     ^------------------------------- the tenure ends --------------------------------'
 *
 * The drain begins at once, or shortly before the end of a lease that is kept. A member that stops
 * first commits its own proposals, as it may be the only one that can. No outcome depends on the
 * drain: the next leader completes a slot that is left, or its value is proposed again. */
#ifndef TN_REPLICA_REPLICA_RELEASE_H
#define TN_REPLICA_REPLICA_RELEASE_H

#include "node/replica/replica.h"

/* If the request releases the lease of a group, raise its not_before as far as necessary. */
void tn__replica_hold_back(struct tn__replica *replica, struct tn_request *request);

/* The lead may pass at `passes_at`, which may be in the past. An earlier plan stays. */
void tn__replica_plan_drain(struct tn__replica_group *group, tn_time passes_at);

/* Advance a drain that is PLANNED. Returns when to call this again at the latest, or NEVER. */
tn_time tn__replica_poll_drain(struct tn__replica_group *group);

/* Has this member uncommitted proposals or open commands, while a majority is connected? */
bool tn__replica_awaits_own_commits(const struct tn__replica_group *group);

#endif
