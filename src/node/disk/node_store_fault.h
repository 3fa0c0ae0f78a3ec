/*
 * Reports disk faults of a running node to the operator, in log messages and health checks. None of
 * them stops the node, which keeps serving what it can.
 */
#ifndef TN_NODE_NODE_STORE_FAULT_H
#define TN_NODE_NODE_STORE_FAULT_H

#include "replica/stall.h"

struct tn_node;
struct tn__store;

/*
 * Describes the disk fault because of which no other member should be stopped or restarted now;
 * NULL: the disk is healthy [loop].
 */
const char *tn__node_disk_fault(const struct tn_node *node);

/* If a Paxos promise may be lost (V4), log once that the damage cannot be repaired [loop]. */
void tn__store_look_for_lost_promise(struct tn__store *store);

/* Report that a slot could not be read from the log [the reading thread]. */
void tn__store_read_failed(struct tn__store *store, uint32_t key, uint64_t slot, int error);

/* The replica's world.transfer_failed; `context` is the node [loop]. */
void tn__store_transfer_failed(void *context, uint32_t key, uint64_t slot, int error);

/* The replica's world.stalled; `context` is the node [loop]. */
void tn__store_stalled(void *context, uint32_t key, enum tn__stall_verdict verdict,
                       tn_time waits_ns, tn_node_id successor);

/*
 * A disk stall is not reported while a pause of the process may explain it (base/pause.h). The
 * first function returns when that ends; TN_TIME_NEVER: no report is deferred. The second one logs
 * the deferred report once it is due [loop].
 */
tn_time tn__store_doubt_due(const struct tn__store *store);
void tn__store_look_at_doubt(struct tn__store *store, tn_time now);

/* Call when a disk job of the log has completed [loop]. */
void tn__store_answered(struct tn__store *store, tn_time now);

#endif
