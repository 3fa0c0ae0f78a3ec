/* The message of a node that was given addresses to join, but is the only member of its cluster.
 *
 * That is normal for a founder until the second member joins. If it lasts (base/lasting.h), the
 * node has probably founded a cluster by mistake. */
#ifndef TN_NODE_NODE_ALONE_H
#define TN_NODE_NODE_ALONE_H

#include <tenure/node.h>

void tn__node_report_alone(const struct tn_node *node, enum tn_level level);

/* Warn if the node is still alone, and the time for that lies after `before` and not after `now`.
 * An idle node has no turns, so it warns at its next event, such as a client's request. */
void tn__node_check_alone(struct tn_node *node, tn_time before, tn_time now);

#endif
