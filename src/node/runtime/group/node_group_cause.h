/* Fills in `cause` and `why` of a failed proposal (tenure/group.h).
 *
 * Only the applier may call a state machine, but the loop ends a proposal at its deadline. So the
 * applier stores the description of a stall after each run, under the group's `stall_mutex`. */
#ifndef TN_NODE_GROUP_CAUSE_H
#define TN_NODE_GROUP_CAUSE_H

#include <tenure/group.h>

#include "common/base/text.h"

struct tn__call;

/* Store or clear the description of the stall after a run, and log it if the machine has become
 * stuck in that run [applier]. */
void tn__group_record_stall(struct tn_group *group, bool was_stuck);

/* Append the description of the stall to `text` [any]. False: there is no stall. */
bool tn__group_describe_stall(struct tn_group *group, struct tn__text *text);

/* Append why a read has timed out to `text` [not loop]. */
void tn__group_explain_late_read(struct tn_group *group, struct tn__text *text);

/* Complete the result of a call that has failed [any]. */
void tn__group_explain(struct tn_group *group, const struct tn__call *call,
                       struct tn_proposal_result *result);

#endif
