/* Lease times in the runtime. The replica decides which ones are used (Q5, replica_times.c). */
#ifndef TN_NODE_NODE_TIMES_H
#define TN_NODE_NODE_TIMES_H

#include <tenure/node.h>

/* Get the lease times from the node file, or from the options if there is none. */
void tn__node_times_at_start(const struct tn_node *node, tn_time lease_ns[TN_TABLES_MAX]);

/* Log each table that does not yet use its configured lease time. */
void tn__node_times_say_kept(const struct tn_node *node);

/* The replica's callback world.lease_time. */
void tn__node_times_change(void *context, uint32_t table, tn_time proposer_ns);

#endif
