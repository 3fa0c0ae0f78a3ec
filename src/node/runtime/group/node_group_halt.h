/* Reports to the operator that a group has halted, that is, stopped applying entries (enum
 * tn_halt): by a log message, and by the reason that health checks return. */
#ifndef TN_NODE_NODE_GROUP_HALT_H
#define TN_NODE_NODE_GROUP_HALT_H

#include <tenure/group.h>

#include "common/base/text.h"

/*
 * If the consensus group has stopped applying entries because it met data of a newer version or of
 * a missing machine, log that, at most once after each tn_group_open(). Call it on the thread that
 * opens the group, or that applies its entries.
 */
void tn__group_report_halt(struct tn_group *group);

/* A consensus group on this node that has stopped applying entries; NULL: there is none. Call it on
 * the event loop's thread. */
const struct tn_group *tn__node_halted_group(const struct tn_node *node);

/* Add the reason why that group has stopped, as a sentence without quotation marks. */
void tn__group_describe_halt(const struct tn_group *group, struct tn__text *text);

#endif
