/* Whether an obstacle that a node names is true in the simulated world (Z4, Z6). It shares no code
 * with the planner. A reason about the health of members must be true once the faults have been
 * steady for ten lease times. Any other reason must always be true. */
#ifndef TN_SIM_OBSTACLE_TRUTH_H
#define TN_SIM_OBSTACLE_TRUTH_H

#include "sim/judges/members_truth.h"

/* `observer` is the process that reports the obstacle, and has the newest roster. `order` is the
 * change that it refuses, or NULL. */
bool tn__obstacle_is_true(const struct tn__members_truth *truth, uint32_t observer,
                          struct tn__obstacle obstacle, const struct tn__members_order *order);

#endif
