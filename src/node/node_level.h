/* Applies changes of the feature level (cluster version) and of lease durations to a running node:
 * see node_level.c [loop]. */
#ifndef TN_NODE_NODE_LEVEL_H
#define TN_NODE_NODE_LEVEL_H

#include <tenure/node.h>

#include "replica/levels.h"

/* Apply a change of the cluster's feature level: refuse older peers, and store the level. This is
 * the replica's callback world.levels; `context` is the node. */
void tn__node_level_change(void *context, const struct tn__levels *levels);

/* Call when the write of this feature level to the node file has completed or failed. */
void tn__node_level_written(struct tn_node *node, uint32_t level, int error);

/* Get each lease table's lease duration at startup: from the node file, or from the options if the
 * node has no such file. */
void tn__node_times_at_start(const struct tn_node *node, tn_time lease_ns[TN_TABLES_MAX]);

/* Log each lease table that does not yet use its configured lease duration. */
void tn__node_times_say_kept(const struct tn_node *node);

/* Log and store a lease table's new lease duration (the replica's callback world.lease_time). */
void tn__node_times_change(void *context, uint32_t table, tn_time proposer_ns);

#endif
