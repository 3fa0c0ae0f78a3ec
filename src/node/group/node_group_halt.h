/* Groups that have halted (enum tn_halt), for the operator: the message, and the reason that health
 * checks give. */
#ifndef TN_NODE_NODE_GROUP_HALT_H
#define TN_NODE_NODE_GROUP_HALT_H

#include <tenure/group.h>

/*
 * Log, once per opening, that the group has halted at data of a newer version [the thread that runs
 * the group].
 */
void tn__group_report_halt(struct tn_group *group);

/* [any] */
bool tn__group_has_halted(const struct tn_group *group);

/* Is the group with this id open and halted? [loop] */
bool tn__node_group_has_halted(const struct tn_node *node, uint32_t id);

/* Why a group of this node has halted, in a sentence without quotes; NULL: none has [loop]. */
const char *tn__node_halt_fault(const struct tn_node *node);

#endif
