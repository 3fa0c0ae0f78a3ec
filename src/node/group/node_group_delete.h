/* Deleted groups, for the opening of their ids. */
#ifndef TN_NODE_GROUP_NODE_GROUP_DELETE_H
#define TN_NODE_GROUP_NODE_GROUP_DELETE_H

#include <tenure/node.h>

/* If this member has deleted a placed group that seems to go on, read the cluster log to its end
 * [not callback]. The last member may have deleted it just now. Then an opening is not outside. */
void tn__group_learn_of_dissolution(struct tn_node *node, uint32_t id);

#endif
