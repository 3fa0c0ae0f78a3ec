/* See disk_judge.h. */
#include "sim/calm/disk_judge.h"

#include <inttypes.h>

static uint64_t advised_bytes(const struct tn__world_process *process, uint64_t log_bytes)
{
    uint64_t bytes = 0;
    for (uint32_t g = 0; g + 1 < process->world->options.groups_count; g++) {
        const struct tn__executor *executor = process->groups[g].executor;
        bytes += 3 * (log_bytes + (executor != NULL ? executor->checkpoints.bytes : 0));
    }
    return bytes;
}

static void check_disks(void *context, uint64_t log_bytes)
{
    struct tn__world *world = context;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (!tn__world_is_up(world, i)) {
            continue;
        }
        uint64_t used = tn__sim_disk_used(world->processes[i].data.disk);
        uint64_t advised = advised_bytes(&world->processes[i], log_bytes);
        if (used > advised) {
            tn__world_object(world, i, "calm.disk",
                             "its files take %" PRIu64 " bytes, and the manual advises %" PRIu64,
                             used, advised);
        }
    }
    tn__disk_judge_start(world, log_bytes);
}

void tn__disk_judge_start(struct tn__world *world, uint64_t log_bytes)
{
    tn__world_wake(world, world->now + TN_SECOND, check_disks, world, log_bytes);
}
