/* The judge of the steps of a membership change. It judges each step when a node proposes it, by
 * what is true of the members then (members_truth.h). A proposal on an older roster is void, and is
 * not judged.
 *
 *   Z1.sound    No unsound member gets a vote, in the cluster or in a group.
 *   Z1.quorum   The voters change only if the sound ones are a majority before the step and,
 *               without the leaver, after it. A newcomer counts only if all voters are sound. A
 *               step of the cluster must pass this in each log on all members that has a quorum.
 *   Z2.vote     A sound full member keeps its vote in a group until the added members vote.
 *   Z2.log      A former voter keeps its log of the group until then. */
#ifndef TN_SIM_STEP_JUDGE_H
#define TN_SIM_STEP_JUDGE_H

#include "sim/judges/members_truth.h"

struct tn__step_judge;

/* It observes a world whose members change, after `truth`. Free it with free(). */
struct tn__step_judge *tn__step_judge_new(const struct tn__members_truth *truth);

#endif
