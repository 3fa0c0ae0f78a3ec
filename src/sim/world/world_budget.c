/* The judge of the node's budget for committed values (node/replica/value_budget.h). It adds up the
 * values that the groups hold, and does not use the replica's own accounts.
 *
 *   budget.ring  The durable values in all rings take at most half of the budget.
 *   budget.exec  So do the values in all executors' queues, without the largest of each. */
#include <inttypes.h>

#include "common/base/numbers.h"
#include "paxos/log/log_check.h"
#include "paxos/log/log_share.h"
#include "sim/world/world_internal.h"

static uint64_t queued_bytes_but_largest(const struct tn__executor *executor)
{
    uint64_t sum = 0;
    uint64_t largest = 0;
    for (struct tn__executor_place place = executor->oldest;
         place.position < executor->last.position; place.position++) {
        uint64_t bytes = tn__executor_item_at(&place)->entry.value.bytes;
        bytes += bytes > 0 ? TN_VALUE_OVERHEAD_BYTES : 0;
        sum += bytes;
        largest = tn__larger(largest, bytes);
    }
    return sum - largest;
}

void tn__sim_judge_budget(const struct tn__world_process *process)
{
    const struct tn__replica *replica = process->replica;
    uint64_t half = process->world->options.value_budget_bytes / 2;
    uint64_t in_rings = 0;
    uint64_t in_queues = 0;
    if (half == 0) {
        return; /* the values of a run are far below the default */
    }
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        in_rings += group->log != NULL ? tn__log_count_durable_bytes(group->log) : 0;
        in_queues += group->executor != NULL ? queued_bytes_but_largest(group->executor) : 0;
    }
    if (in_rings > half) {
        tn__world_object(process->world, process->index, "budget.ring",
                         "%" PRIu64 " bytes are kept for other members, of %" PRIu64 " allowed",
                         in_rings, half);
    }
    if (in_queues > half) {
        tn__world_object(process->world, process->index, "budget.exec",
                         "%" PRIu64 " bytes wait for state machines, of %" PRIu64 " allowed",
                         in_queues, half);
    }
}
