/* Applies changes of the feature level (cluster version) and of lease durations to a running node:
 * see node_level.c. Call these functions on the event loop's thread. */
#ifndef TN_NODE_NODE_LEVEL_H
#define TN_NODE_NODE_LEVEL_H

#include <tenure/node.h>

#include "node/replica/peers/levels.h"

/* Apply a change of the feature level (cluster version): refuse peers that do not support the new
 * level, and write the level to disk. The consensus code calls this, with the node as `context`. */
void tn__node_level_change(void *context, const struct tn__levels *levels);

/* Call when the write of this feature level to the node file has completed or failed. */
void tn__node_level_written(struct tn_node *node, uint32_t level, int error);

/* Get the lease duration of each table (a set of leases that share one duration) at startup. The
 * durations come from the node's metadata file, or from the options if the node has no such
 * file. */
void tn__node_times_at_start(const struct tn_node *node, tn_time lease_ns[TN_TABLES_MAX]);

/* Log each table (a set of leases that share one duration) that still uses its previous duration. A
 * newly configured duration takes effect only when all members run with it. */
void tn__node_times_say_kept(const struct tn_node *node);

/* The consensus code calls this when the duration of the leases in `table` changes. A table is a
 * set of leases that share one duration. Print a message, and write the new duration to disk. */
void tn__node_times_change(void *context, uint32_t table, tn_time proposer_ns);

#endif
