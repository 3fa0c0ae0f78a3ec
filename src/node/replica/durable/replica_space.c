/* See replica_space.h. */
#include "node/replica/durable/replica_space.h"

#include "common/base/numbers.h"
#include "node/replica/durable/replica_witness.h"

struct tn__log_meter tn__replica_log_meter(const struct tn__replica_group *group)
{
    const struct tn__replica_world *world = &group->replica->world;
    return (struct tn__log_meter){world->log_space, world->context, group->id};
}

bool tn__replica_lacks_space(const struct tn__replica *replica)
{
    uint32_t condition = replica->health.space.condition;
    return tn__replica_waits_for_space(replica) || condition == TN_TROUBLE_DISK_FULL ||
           condition == TN_TROUBLE_DISK_LOW;
}

/* Should the WAL free even the few old segments that it would otherwise keep? A witness always
 * does, because its disk is sized for its bound. */
static bool saves_space(const struct tn__replica *replica)
{
    return tn__replica_lacks_space(replica) || tn__replica_is_witness(replica);
}

bool tn__replica_should_move(const struct tn__replica *replica, const struct tn__wal *wal)
{
    return tn__wal_should_move(wal, saves_space(replica)) ||
           (replica->disk_budget.is_short && tn__wal_can_shrink(wal));
}

bool tn__replica_makes_checkpoints(const struct tn__replica_group *group)
{
    const struct tn__executor *executor = group->executor;
    return executor != NULL && !group->is_witnessed && group->part == TN_GROUP_KEPT &&
           tn__executor_saves_all(executor) && tn__executor_missing_machine(executor) == 0;
}

static void add_next_checkpoint(struct tn__space_needs *needs, const struct tn__executor *executor)
{
    const struct tn__checkpoints *checkpoints = &executor->checkpoints;
    uint64_t executed_bytes = atomic_load_explicit(&executor->executed_bytes, memory_order_relaxed);
    uint64_t bytes = tn__checkpoints_next_bytes(checkpoints);
    uint64_t bytes_max = tn__checkpoints_next_bytes_max(checkpoints, executed_bytes);
    needs->checkpoint_bytes = tn__larger(needs->checkpoint_bytes, bytes);
    needs->checkpoint_bytes_max = tn__larger(needs->checkpoint_bytes_max, bytes_max);
    if (!tn__checkpoints_rest(checkpoints) ||
        executor->transfer.receiver.state != TN_RECEIVER_RESTS) {
        needs->writing_bytes += bytes_max;
    }
}

static struct tn__space_needs find_space_needs(const struct tn__replica *replica,
                                               uint64_t segment_bytes)
{
    struct tn__space_needs needs = {.segment_bytes = segment_bytes};
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->executor != NULL) {
            needs.copy_bytes += tn__transfer_failed_bytes(&group->executor->transfer);
        }
        if (tn__replica_makes_checkpoints(group)) {
            add_next_checkpoint(&needs, group->executor);
        }
    }
    if (replica->disk_budget.pressure >= TN_PRESSURE_URGENT) {
        needs.writing_bytes = UINT64_MAX; /* space is being freed, so no warning begins */
    }
    if (tn__replica_is_witness(replica)) {
        uint64_t bound = replica->witness_bytes_max;
        needs.witness_bytes = bound - tn__smaller(bound, tn__replica_witnessed_bytes(replica));
    }
    return needs;
}

void tn__replica_free_space(struct tn__replica *replica, uint64_t free_bytes,
                            uint64_t segment_bytes, tn_time now)
{
    struct tn__free_space *space = &replica->health.space;
    const struct tn__space_needs needs = find_space_needs(replica, segment_bytes);
    bool was_blocked = space->blocks_checkpoint;
    tn__free_space_update(space, free_bytes, &needs, now);
    tn__disk_budget_expire(&replica->disk_budget);
    for (uint32_t i = 0; was_blocked && !space->blocks_checkpoint && i < replica->groups_count;
         i++) {
        struct tn__executor *executor = replica->groups[replica->order[i]].executor;
        if (executor != NULL) {
            tn__checkpoints_have_space(&executor->checkpoints);
        }
    }
}
