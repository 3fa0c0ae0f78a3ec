/* What tn_group_open() needs to know about a deleted group with the same id. */
#ifndef TN_NODE_GROUP_NODE_GROUP_DELETE_H
#define TN_NODE_GROUP_NODE_GROUP_DELETE_H

#include <tenure/node.h>

/* If this member has deleted a placed group that still seems to have members, read the cluster log
 * to its end [not callback]. The last member may just have deleted the group too. The id can then
 * be opened as a new group, and this member is not outside it. */
void tn__group_learn_of_dissolution(struct tn_node *node, uint32_t id);

#endif
