/* Why a member should not lead a group. The candidacy for the leader lease, the elections of a free
 * group, the reports of give_way.h, the status for lag.h and the log (leader_change.h) all read
 * this. Suspicion is no such reason: it only ranks the candidates. For replica*.c only. */
#ifndef TN_REPLICA_CANDIDACY_H
#define TN_REPLICA_CANDIDACY_H

#include "node/replica/replica.h"

/* `leads`: ask whether the member may keep the lead, instead of whether it may campaign. Isolation
 * and a hanging disk then count only after give_way.h has found a better leader. */
enum tn__unfit tn__replica_why_not_lead(const struct tn__replica_group *group, bool leads);

/* K9: has the log waited for space for 2 s, while another member can do better? A leader needs a
 * successor with a majority in which no log waits. A candidate stands back for any successor that
 * does not wait itself. So a group keeps a leader, for its reads, if all its members wait. */
bool tn__replica_leaves_lead_for_space(const struct tn__replica_group *group, bool leads);

/* What follows from a disk that hangs, in a group with a leader lease. */
enum tn__stall_verdict tn__replica_stall_verdict(const struct tn__replica_group *group, bool owns);

/* Do the reports of another member show that it can vote in the group? Not with a full or faulty
 * disk, or while it stops. A member that has not reported counts as sound. */
bool tn__replica_can_peer_vote(const struct tn__replica_group *group, uint32_t member);

/* Q6: could another member lead the group with the usual lease time, and without this one? This
 * applies the reasons above to the others, as far as their reports show them. */
bool tn__replica_has_better_leader(const struct tn__replica_group *group);

/* Do this member's links explain a lost lease, while the other voters are a much quicker or nearer
 * majority? A pause of this process makes its links seem late, and explains the loss by itself. */
bool tn__replica_is_outpaced(const struct tn__replica_group *group);

#endif
