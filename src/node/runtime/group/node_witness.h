/* A node that is a witness (replica_witness.h). It has no program that opens groups, so the
 * opener's thread opens each one that the replica asks for (X9):
 *
 *   replica --> `keys` --> the opener: a group of that id with a lower key is closed and deleted,
 *                                      then the group is opened without machines
 *
 * A witness has no key-value store, but it still acknowledges the renewals of that store's leases
 * (X7). */
#ifndef TN_NODE_GROUP_NODE_WITNESS_H
#define TN_NODE_GROUP_NODE_WITNESS_H

#include "node/runtime/group/node_opener.h"
#include "node/etcd/etcd_witness.h"

#define TN_WITNESS_KEYS_MAX 256U /* if the queue is full, the replica asks again later */

struct tn__node_witness {
    struct tn__opener_job opening;
    uint32_t keys[TN_WITNESS_KEYS_MAX]; /* groups to open; guarded by the opener's mutex */
    uint32_t keys_count;
    struct tn__etcd_witness renewals; /* used only on the event loop */
    tn_time failure_told_at;          /* earliest time to log a failed position again */
};

/* Call this before the replica is created. */
void tn__node_witness_init(struct tn_node *node);

/* Callbacks for struct tn__replica_world. `context` is the node. */
void tn__node_witness_open(void *context, uint32_t key);
void tn__node_witness_failed(void *context, uint32_t key, int error);

/* Handle a message that another member has sent outside the log [loop]. False: it is not about
 * lease renewals. */
bool tn__node_witness_note(struct tn_node *node, tn_node_id from, struct tn__span bytes);

#endif
