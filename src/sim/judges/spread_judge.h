/* The judge of `spread_leaders` (node/replica/spread.h). It shares no code with that rule. L is the
 * lease time of a group's leader.
 *
 *   spread.move  A leader with the option yields only to a better priority, or to the preferred
 *                voter. That member has executed the leader's record, and all that the leader had
 *                executed 2 L before. This holds under all faults.
 *   spread.goal  In a calm cluster, each group gets a leader that favours no other voter. A
 *                member that has lost a promise does not count, because it can never lead (V4).
 *   spread.stay  That leader then keeps its tenure. */
#ifndef TN_SIM_SPREAD_JUDGE_H
#define TN_SIM_SPREAD_JUDGE_H

#include "sim/world/world.h"

struct tn__spread_judge; /* Opaque. */

/* Of a new world. Free it with free(). */
struct tn__spread_judge *tn__spread_judge_new(struct tn__world *world);

/* The rank of `process` as the next leader of the group, as `leader` must see it. The lower rank is
 * favoured. Without the option, this is the order of the priorities. */
uint32_t tn__spread_judge_rank(const struct tn__world *world, uint32_t group, uint32_t leader,
                               uint32_t process);

/* Check spread.goal, and then spread.stay. No fault may be left, and no change of the members. A
 * world without the option is not run. `interval_ns`: the least time between two yields (H3).
 * `move_ns`: the bound of one move. `suspicion_ns`: so long a member may still be suspect. */
void tn__spread_judge_try(struct tn__spread_judge *judge, tn_time interval_ns, tn_time move_ns,
                          tn_time suspicion_ns);

#endif
