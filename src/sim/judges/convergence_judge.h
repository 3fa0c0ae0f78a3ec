/* Checks that the sound members of each group have come to the same state. Each must have executed
 * the whole log, and inv.P6 checks that their states are then equal. A leased group must have a
 * leader. */
#ifndef TN_SIM_CONVERGENCE_JUDGE_H
#define TN_SIM_CONVERGENCE_JUDGE_H

#include "common/base/text.h"
#include "sim/judges/members_truth.h"

/* Have all groups converged? If not, `why` gets the first obstacle. */
bool tn__has_converged(const struct tn__members_truth *truth, struct tn__text *why);

#endif
