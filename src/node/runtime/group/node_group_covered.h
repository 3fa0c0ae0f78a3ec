/* Log messages about state machines that persist their own state (covered() in state_machine.h). */
#ifndef TN_NODE_NODE_GROUP_COVERED_H
#define TN_NODE_NODE_GROUP_COVERED_H

#include "node/runtime/group/node_groups.h"

/* The remedy for a foreign state (node/replica/durable/foreign_state.h). */
#define TN_MOVE_STATE_ASIDE                                                                        \
    "Move that state aside, as it may have the only copy of some writes, and open the group again"

/* It follows that remedy if the group has other members. */
#define TN_STATE_IS_COPIED ". A replacement does that too, and copies the others' state"

/* Log each inconsistency between a state machine's persisted state and the replicated log, at most
 * once after each tn_group_open(). Call it on the thread that applies the entries of `group`. */
void tn__group_report_covered(struct tn_group *group);

#endif
