/* Reports to the operator that a group has halted, that is, stopped applying entries (enum
 * tn_halt): by a log message, and by the reason that health checks return. */
#ifndef TN_NODE_NODE_GROUP_HALT_H
#define TN_NODE_NODE_GROUP_HALT_H

#include <tenure/group.h>

/*
 * Log that the group has stopped applying entries, because it met data of a newer version. This is
 * logged once each time the group is opened [the thread that runs the group].
 */
void tn__group_report_halt(struct tn_group *group);

/* Has the group halted, so that it applies no more entries? [any] */
bool tn__group_has_halted(const struct tn_group *group);

/* Is the group with this id open and halted? [loop] */
bool tn__node_group_has_halted(const struct tn_node *node, uint32_t id);

/* The reason why a group of this node has stopped applying entries, as a sentence that contains no
 * quotation marks; NULL: no group has halted [loop]. */
const char *tn__node_halt_fault(const struct tn_node *node);

#endif
