/* The machines' part in comparisons of states (C5), and the fault that these are to find. */
#ifndef TN_SIM_WORLD_DIGESTS_H
#define TN_SIM_WORLD_DIGESTS_H

#include "sim/world/world.h"

/* Give the group's new machine a digest() if the world compares states, and else none. */
void tn__sim_give_digest(struct tn__world_group *group, struct tn__executor_options *executor);

/* Use the default period from now on. Comparisons write to the log as clients do, and the members
 * reach the same slot only when it is quiet. */
void tn__world_compare_daily(struct tn__world *world);

/* Flip one bit of the state in memory. */
void tn__world_flip_bit(struct tn__world_group *group);

#endif
