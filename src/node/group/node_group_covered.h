/*
 * For groups whose state machines persist their own state (covered() in state_machine.h): checks
 * that state against the log, and reports inconsistencies.
 */
#ifndef TN_NODE_NODE_GROUP_COVERED_H
#define TN_NODE_NODE_GROUP_COVERED_H

#include "node/group/node_groups.h"

/* Check that no state machine has persisted more than its log holds. Call after recovery, before
 * the group is handed to the event loop. Errors: TN_ERROR_DAMAGED (on a single node, a state
 * machine is ahead of its log); `why` gets the reason. */
int tn__group_check_covered(const struct tn_group *group, char *why, size_t why_size);

/* If a state machine has persisted slots beyond this member's commit index, start a linearizable
 * read to learn where the cluster's log ends [loop]. */
int tn__group_ask_for_end(struct tn_group *group);

/* Log each inconsistency between a state machine's persisted state and the log, once per opening of
 * the group [the thread that runs the group]. */
void tn__group_report_covered(struct tn_group *group);

#endif
