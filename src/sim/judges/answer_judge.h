/* Checks a node's answers about membership changes. It compares each answer that the simulated
 * operator gets with the true state of the members (members_truth.h). An answer of a node that
 * lacks the newest roster is not judged.
 *
 *   Z3.ends      An obstacle whose remedy is to wait ends in time, once the network is healed.
 *   Z4.named     A pending change has an obstacle. So has a held learner that can't be promoted.
 *   Z4.calm      A member that was admitted a moment ago is no reason to call an operator.
 *   Z4.true      That obstacle is true (obstacle_truth.h).
 *   Z4.replaced  A lost member whose name a successor has taken loses its vote in the cluster,
 *                also if one of its groups has no quorum, unless a voter needs a repair there (W3).
 *   Z5.settled   A settled group has a quorum, and needs no former voter.
 *   Z5.may_stop  If MAY STOP is yes, each log that has a quorum keeps one without that member,
 *                and without the slow ones.
 *   Z6           The reason of a refusal or a time-out is true (obstacle_truth.h).
 *
 * That each remedy works (Z4) is judged by the run: it must converge with no other help. */
#ifndef TN_SIM_ANSWER_JUDGE_H
#define TN_SIM_ANSWER_JUDGE_H

#include "sim/judges/members_truth.h"

struct tn__answer_judge;

/* Create the checker, after `truth`. It does nothing unless the members change. Free it with
 * free(). */
struct tn__answer_judge *tn__answer_judge_new(const struct tn__members_truth *truth);

#endif
