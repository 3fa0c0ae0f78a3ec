/* A node that is a witness (replica_witness.h). It has no program that opens groups, so the
 * opener's thread opens each one that the replica asks for (X9):
 *
 *   replica --> `keys` --> the opener: a group of that id with a lower key is closed and deleted,
 *                                      then the group is opened without machines
 *
 * It also answers the renewals of a key-value store that it does not have (X7). */
#ifndef TN_NODE_GROUP_NODE_WITNESS_H
#define TN_NODE_GROUP_NODE_WITNESS_H

#include "node/group/node_opener.h"
#include "service/etcd_witness.h"

#define TN_WITNESS_KEYS_MAX 256U /* the replica asks again for those beyond */

struct tn__node_witness {
    struct tn__opener_job opening;
    uint32_t keys[TN_WITNESS_KEYS_MAX]; /* to be opened; under the opener's mutex */
    uint32_t keys_count;
    struct tn__etcd_witness renewals; /* loop */
    tn_time failure_told_at;          /* loop: no failed position is logged before */
};

/* Before the replica is made. */
void tn__node_witness_init(struct tn_node *node);

/* The functions of the replica's world. `context` is the node. */
void tn__node_witness_open(void *context, uint32_t key);
void tn__node_witness_failed(void *context, uint32_t key, int error);

/* A note of another member [loop]. False: it is not about renewals. */
bool tn__node_witness_note(struct tn_node *node, tn_node_id from, struct tn__span bytes);

#endif
