/* Checks the invariants of groups with members of their own (node/replica/members/placement.h).
 *
 *   G4.groups   After a recovery, a group is on the survivor alone, or is dissolved.
 *   G8.values   A member that was never in a group stores none of its values.
 *   G8.answer   When a change is acknowledged, its added members vote, and its removed ones do
 *               not. The voters have stored the change.
 *   G10.needed  A member deletes its part only when it has no vote on any later slot, and the new
 *               voters have stored all slots that it has voted on (J10).
 *   G10.votes   It votes again only when it has all slots that it has deleted.
 *
 * witness_judge.h checks that a newcomer has stored the log before it votes (G9, X8). */
#ifndef TN_SIM_PLACEMENT_JUDGE_H
#define TN_SIM_PLACEMENT_JUDGE_H

#include "sim/judges/witness_judge.h"

struct tn__placement_judge;

/* Create the checker, after `logs` and `witnesses`. It does nothing unless groups move between
 * members. Free it with free(). */
struct tn__placement_judge *tn__placement_judge_new(struct tn__world *world,
                                                    const struct tn__log_judge *logs,
                                                    const struct tn__witness_judge *witnesses);

#endif
