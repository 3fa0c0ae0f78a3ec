/*
 * For groups whose state machines persist their own state (covered() in state_machine.h): checks
 * that state against the log, and reports inconsistencies.
 */
#ifndef TN_NODE_NODE_GROUP_COVERED_H
#define TN_NODE_NODE_GROUP_COVERED_H

#include "node/group/node_groups.h"

/* Check that no state machine has persisted its state for a slot beyond the end of the consensus
 * group's log. Only a single node can fail this check: in a cluster, other members may have the
 * missing slots. Call after recovery, before the group is handed to the event loop. Errors:
 * TN_ERROR_DAMAGED; `why` gets the reason. */
int tn__group_check_covered(const struct tn_group *group, char *why, size_t why_size);

/* A state machine's own persisted state may include log slots beyond this member's commit index. If
 * so, start a linearizable read to check that the cluster has really committed those slots. Call it
 * on the event loop's thread. */
int tn__group_ask_for_end(struct tn_group *group);

/* Log each inconsistency between a state machine's persisted state and the replicated log, at most
 * once after each tn_group_open(). Call it on the thread that applies the entries of `group`. */
void tn__group_report_covered(struct tn_group *group);

#endif
