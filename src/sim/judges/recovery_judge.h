/* The judge of a recovery (G4), and of the new cluster after it. The other judges of logs and
 * leases know one cluster only, so this one takes over from them. It checks what the manual
 * promises:
 *
 *   G4.kept     "Writes that only the lost members had are lost": each chosen value on the
 *               survivor's disk stays in its slot
 *   G4.equal    the members of the new cluster commit the same values, and have the same states
 *   G4.tokens   "Fencing tokens go on rising": each new one is above all of the lost cluster
 *   G4.groups   "the survivor is the only member of the groups that it was in", and "Each other
 *               group is dissolved" */
#ifndef TN_SIM_RECOVERY_JUDGE_H
#define TN_SIM_RECOVERY_JUDGE_H

#include "sim/judges/members_truth.h"

struct tn__recovery_judge; /* Opaque. */

/* Create the checker, before a simulation with membership changes starts. */
struct tn__recovery_judge *tn__recovery_judge_new(const struct tn__members_truth *truth);
void tn__recovery_judge_free(struct tn__recovery_judge *judge);

/* This process is about to be stopped and recovered. `truth` must not change from now on. */
void tn__recovery_judge_begin(struct tn__recovery_judge *judge, uint32_t survivor);

/* After that: the slot up to which the survivor has all chosen values of a group. */
uint64_t tn__recovery_judge_complete_slot(const struct tn__recovery_judge *judge, uint32_t group);

/* Have all members executed the same slots? */
bool tn__recovery_judge_is_at_rest(const struct tn__recovery_judge *judge);
/* Check the members' states and groups. Call this when all have executed the same slots. */
void tn__recovery_judge_end(struct tn__recovery_judge *judge);

#endif
