/* The judge of groups with members of their own (replica/members/placement.h).
 *
 *   G8.values   A member that was never in a group stores none of its values.
 *   G8.answer   A change that is answered has its added members as voters, its removed ones not.
 *               These voters have stored it.
 *   G10.needed  A member deletes its part only when it has no vote on any later slot, and the new
 *               voters have stored all slots that it has voted on (J10).
 *   G10.votes   It votes again only when it has all slots that it has deleted.
 *
 * The judge of witnesses sees that a newcomer has stored the log before it votes (G9, X8). */
#ifndef TN_SIM_PLACEMENT_JUDGE_H
#define TN_SIM_PLACEMENT_JUDGE_H

#include "sim/judges/witness_judge.h"

struct tn__placement_judge;

/* It observes a world whose groups move, after the two other judges. Free it with free(). */
struct tn__placement_judge *tn__placement_judge_new(struct tn__world *world,
                                                    const struct tn__log_judge *logs,
                                                    const struct tn__witness_judge *witnesses);

#endif
