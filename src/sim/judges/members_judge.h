/* Checks membership changes in a simulated cluster. It compares the member lists, and the responses
 * to the operator's requests, with what the logs have decided (log_judge.h). A cluster runs
 * several replicated logs, called *groups*.
 *
 *   G6.removed    once a removal is acknowledged, the member votes on no later slot of any group
 *   G6.promoted   once a promotion is acknowledged, the member has become a voter in each group
 *   G6.refused    a member is removed, or a learner is promoted, only if the operator requested it
 *                 and the request was not refused
 *   G1            if all nodes of the initial member list lose their disks, they bootstrap a second
 *                 cluster. So while they all run with that list, voters outside the list must not
 *                 be a majority. Otherwise the first cluster could go on too (split brain)
 *
 * It also counts the kinds of change that occurred, in tn__world_counts.changes. */
#ifndef TN_SIM_MEMBERS_JUDGE_H
#define TN_SIM_MEMBERS_JUDGE_H

#include "sim/judges/members_truth.h"

struct tn__members_judge; /* Opaque; free() it. */

/* Create the checker of membership changes, before the simulation runs. It observes nothing unless
 * the simulation has membership changes. */
struct tn__members_judge *tn__members_judge_new(const struct tn__members_truth *truth);

#endif
