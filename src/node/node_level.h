/* The feature level and the lease times in the runtime: see node_level.c [loop]. */
#ifndef TN_NODE_NODE_LEVEL_H
#define TN_NODE_NODE_LEVEL_H

#include <tenure/node.h>

#include "replica/levels.h"

/* The replica's callback world.levels. `context` is the node. */
void tn__node_level_change(void *context, const struct tn__levels *levels);

/* The write of this level to the node file has ended. */
void tn__node_level_written(struct tn_node *node, uint32_t level, int error);

/* Get the lease times from the node file, or from the options if there is none. */
void tn__node_times_at_start(const struct tn_node *node, tn_time lease_ns[TN_TABLES_MAX]);

/* Log each table that does not yet use its configured lease time. */
void tn__node_times_say_kept(const struct tn_node *node);

/* The replica's callback world.lease_time. */
void tn__node_times_change(void *context, uint32_t table, tn_time proposer_ns);

#endif
