/* The replica's part of disk_budget.h: it gathers the figures of the groups, and applies the
 * result to their checkpoints, their log machines and the WAL. */
#ifndef TN_REPLICA_REPLICA_BUDGET_H
#define TN_REPLICA_REPLICA_BUDGET_H

#include "node/replica/replica.h"

/* Call this at the end of each turn, before the writer's next job is chosen. `unwritten_bytes`: of
 * both batches. `now`: by the writer's clock. It steps no group, but may make some due. */
void tn__replica_update_budget(struct tn__replica *replica, struct tn__wal *wal,
                               struct tn__log_writer *writer, uint64_t unwritten_bytes,
                               tn_time now);

/* The connected members that report that their logs wait for a checkpoint. */
tn_member_set tn__replica_waiting_peers(const struct tn__replica *replica);

/* Does the log of this member wait for a checkpoint, or that of a connected one? */
bool tn__replica_sees_wait(const struct tn__replica *replica);

#endif
