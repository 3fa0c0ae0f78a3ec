/*
 * Reports disk faults of a running node to the operator, in log messages and health checks. None of
 * them stops the node, which keeps serving what it can.
 */
#ifndef TN_NODE_NODE_STORE_FAULT_H
#define TN_NODE_NODE_STORE_FAULT_H

#include "node/replica/peers/health.h"

struct tn_node;
struct tn__store;

/* Describe this member's disk fault; NULL: the disk is healthy. While there is a fault, operators
 * should not stop or restart any other member. Call it on the event loop's thread. */
const char *tn__node_disk_fault(const struct tn_node *node);

/* If damage to the WAL may have erased a Paxos promise of this member (V4), log once that the
 * damage cannot be repaired. Call it on the event loop's thread. */
void tn__store_look_for_lost_promise(struct tn__store *store);

/* Count and log a failed read of the log entry `slot` from disk. Call it on the background thread
 * that reads log entries (node_store_read.c). */
void tn__store_read_failed(struct tn__store *store, uint32_t key, uint64_t slot, int error);

/* Log that a snapshot could not be read for a peer, or, if `slot` is 0, that a peer's snapshot
 * could not be stored. The replica calls this callback on the event loop's thread. `context` is the
 * node. */
void tn__store_transfer_failed(void *context, uint32_t key, uint64_t slot, int error);

/* Log that no disk write of the consensus group `key` has completed for `waits_ns`. The replica
 * calls this callback on the event loop's thread. `context` is the node. */
void tn__store_stalled(void *context, uint32_t key, enum tn__stall_verdict verdict,
                       tn_time waits_ns);

/* Report a hanging write for which no group with a leader's lease waits: one of a free group, of
 * the cluster log, or of a deletion. Call it periodically on the event loop's thread. */
void tn__node_check_unleased_write(struct tn_node *node, tn_time now);

/* The report of a disk stall is deferred while a pause of the process may explain the stall
 * (common/node_base/pause.h). tn__store_doubt_due() returns the time at which the report is due, or
 * TN_TIME_NEVER if no report is deferred. tn__store_look_at_doubt() logs the report if it is due.
 * Call both on the event loop's thread. */
tn_time tn__store_doubt_due(const struct tn__store *store);
void tn__store_look_at_doubt(struct tn__store *store, tn_time now);

/* Call this on the event loop's thread when a disk operation on the WAL has completed. It ends a
 * reported disk stall. */
void tn__store_answered(struct tn__store *store, tn_time now);

#endif
