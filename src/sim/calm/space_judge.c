/* See space_judge.h. */
#include "sim/calm/space_judge.h"

#include <inttypes.h>
#include <stdlib.h>

#include <tenure/error.h>

#include "common/base/numbers.h"
#include "sim/judges/allowances.h"
#include "sim/world/world_space.h"

#define POLL_NS (50 * TN_MILLISECOND)

/* For the writes that drop the log below a new checkpoint, and remove its files. */
#define DROP_NS (200 * TN_MILLISECOND)

/* A user does not notice a shorter delay. */
#define MOMENT_NS TN_SECOND

/* The disk of a member, at the end of its last turn. */
struct judged_disk {
    uint64_t free_bytes;
    uint64_t log_bytes;
    uint64_t state_bytes[TN_WORLD_GROUPS_MAX]; /* when the group last made no checkpoint */
    uint64_t slots[TN_WORLD_GROUPS_MAX];       /* of the checkpoints */
    tn_time saved_at;                          /* when one of these has last changed */
};

/* All zero: the log does not wait. */
struct log_wait {
    tn_time busy_at; /* when the wait last had a reason */
    tn_time since;   /* when it has begun, or `work` has last changed */
    uint64_t work;   /* executed slots and copied pieces of all groups, at that time */
};

/* The oldest slot of a leader that is not committed. */
struct open_slot {
    uint64_t slot;
    tn_time since;
};

struct tn__space_judge {
    struct tn__world *world;
    tn_time changed_at; /* of the last start, stop or change of the members */
    tn_time started_at[TN_WORLD_NODES_MAX];
    struct judged_disk disks[TN_WORLD_NODES_MAX];
    struct log_wait waits[TN_WORLD_NODES_MAX];
    struct open_slot open[TN_WORLD_NODES_MAX][TN_WORLD_GROUPS_MAX];
};

static bool is_waiting(const struct tn__world *world, uint32_t process)
{
    return tn__world_is_up(world, process) &&
           tn__disk_budget_waits(&world->processes[process].replica->disk_budget);
}

/* Has the process a fault of majority_judge.h? */
static bool is_faulty(const struct tn__world *world, uint32_t process)
{
    return world->conditions.of[process].is_save_hung ||
           tn__conditions_slow_links(&world->conditions, process);
}

/* All groups but the cluster log. */
static uint32_t count_program_groups(const struct tn__world *world)
{
    return world->options.groups_count - 1;
}

/* ---- Space ----------------------------------------------------------------------------------- */

/* The size of the largest checkpoint that the member is making, or would begin now. */
static uint64_t find_needed_bytes(struct tn__space_judge *judge, uint32_t index)
{
    struct tn__world *world = judge->world;
    struct judged_disk *disk = &judge->disks[index];
    uint64_t needed = 0;
    for (uint32_t g = 0; g < count_program_groups(world); g++) {
        const struct tn__world_group *group = &world->processes[index].groups[g];
        if (!tn__world_serves(world, index, g)) {
            continue;
        }
        const struct tn__checkpoints *checkpoints = &group->executor->checkpoints;
        if (tn__checkpoints_rest(checkpoints)) {
            disk->state_bytes[g] = tn__world_state_bytes(group, &group->registers);
        }
        disk->saved_at = checkpoints->slot != disk->slots[g] ? world->now : disk->saved_at;
        disk->slots[g] = checkpoints->slot;
        needed = tn__larger(needed, disk->state_bytes[g]);
    }
    return needed;
}

/* With the next segment and the spare ones. */
static uint64_t measure_log(const struct tn__sim_disk *files)
{
    return tn__sim_disk_used_by(files, ".wal") + tn__sim_disk_used_by(files, ".new") -
           tn__sim_disk_used_by(files, ".checkpoint.new");
}

/* Former checkpoints that are still sent. A waiting log closes them before it needs their space. */
static uint64_t measure_former_checkpoints(const struct tn__world *world, uint32_t index)
{
    uint64_t bytes = 0;
    for (uint32_t g = 0; g < count_program_groups(world) && is_waiting(world, index); g++) {
        const struct tn__executor *executor = world->processes[index].groups[g].executor;
        if (executor != NULL &&
            tn__transfer_hold(&executor->transfer) <= executor->checkpoints.slot) {
            bytes += executor->transfer.sender.file_bytes;
        }
    }
    return bytes;
}

static void judge_kept(struct tn__space_judge *judge, uint32_t index)
{
    struct tn__world *world = judge->world;
    struct judged_disk *disk = &judge->disks[index];
    const struct tn__sim_disk *files = world->processes[index].data.disk;
    uint64_t needed = find_needed_bytes(judge, index);
    uint64_t free_bytes = tn__sim_disk_available(files);
    if (free_bytes == disk->free_bytes) {
        return;
    }
    uint64_t log_bytes = measure_log(files);
    uint64_t kept = free_bytes + tn__sim_disk_used_by(files, ".checkpoint.") +
                    measure_former_checkpoints(world, index);
    if (log_bytes > disk->log_bytes && kept < needed && world->now - disk->saved_at > DROP_NS) {
        tn__world_object(world, index, "space.kept",
                         "its log grows to %" PRIu64 " of %" PRIu64 " bytes, and leaves %" PRIu64
                         " for a checkpoint of %" PRIu64,
                         log_bytes, tn__world_disk_bytes(world, index), kept, needed);
    }
    disk->free_bytes = free_bytes;
    disk->log_bytes = log_bytes;
}

/* NULL: nothing has lacked space. */
static const char *find_shortage(const struct tn__world_process *process)
{
    const struct tn__free_space *space = &process->replica->health.space;
    for (uint32_t g = 0; g < process->world->options.groups_count; g++) {
        const struct tn__executor *executor = process->groups[g].executor;
        if (executor != NULL && executor->checkpoints.error == TN_ERROR_DISK_FULL) {
            return "a checkpoint has found no space";
        }
        if (executor != NULL && executor->transfer.receiver.failures > 0) {
            return "the copy of a checkpoint has found no space";
        }
    }
    return process->writer.disk == TN_LOG_DISK_FULL   ? "a write of the log has found no space"
           : space->condition == TN_TROUBLE_DISK_FULL ? "it reports a full disk"
           : space->blocks_checkpoint ? "it reports that its next checkpoint does not fit"
                                      : NULL;
}

static void judge_full(struct tn__world *world, uint32_t index)
{
    const char *shortage = find_shortage(&world->processes[index]);
    if (shortage != NULL) {
        tn__world_object(world, index, "space.full", "%s", shortage);
    }
}

/* ---- Waits ----------------------------------------------------------------------------------- */

static bool has_checkpoint_job(const struct tn__executor *executor)
{
    return !tn__checkpoints_rest(&executor->checkpoints) ||
           executor->transfer.receiver.state != TN_RECEIVER_RESTS;
}

/* The log is kept for a member that copies a former checkpoint, for a bounded time. */
static bool is_receiver_in_grace(const struct tn__world *world, uint32_t index,
                                 const struct tn__executor *executor)
{
    tn_time since = world->processes[index].replica->disk_budget.waits_since;
    return tn__transfer_hold(&executor->transfer) <= executor->checkpoints.slot &&
           tn__world_local(world, index) < since + TN_SPACE_PAUSE_NS;
}

static void judge_wait(struct tn__space_judge *judge, uint32_t index)
{
    struct tn__world *world = judge->world;
    struct log_wait *wait = &judge->waits[index];
    uint64_t work = 0;
    bool is_busy = false;
    bool spares_receiver = false;
    for (uint32_t g = 0; g < count_program_groups(world); g++) {
        const struct tn__replica_group *group = tn__world_here(world, index, g);
        if (group != NULL && group->stall != TN_STALL_NONE) {
            tn__world_object(world, index, "space.lock", "it takes the wait for a hang");
        }
        if (tn__world_serves(world, index, g)) {
            const struct tn__executor *executor = world->processes[index].groups[g].executor;
            work += tn__executor_executed(executor) + executor->transfer.receiver.kept;
            is_busy = is_busy || has_checkpoint_job(executor);
            spares_receiver = spares_receiver || is_receiver_in_grace(world, index, executor);
        }
    }
    world->counts.space_waits += wait->since == 0;
    if (wait->since == 0 || work != wait->work || spares_receiver || is_faulty(world, index) ||
        world->now < judge->started_at[index] + world->options.grace_ns) {
        *wait = (struct log_wait){.busy_at = world->now, .since = world->now, .work = work};
    }
    wait->busy_at = is_busy ? world->now : wait->busy_at;
    tn_time bound = 2 * count_program_groups(world) * (world->options.space.save_ns + MOMENT_NS);
    if (world->now - wait->busy_at > MOMENT_NS) {
        tn__world_object(world, index, "space.waits", "its log waits, and it makes no checkpoint");
    } else if (world->now - wait->since > bound) {
        tn__world_object(world, index, "space.ends", "its log has waited for %" PRIu64 " ns",
                         bound);
    }
}

/* Does a voter of this leader's group wait, while the others are a majority that is up to date? */
static bool waits_in_minority(const struct tn__world *world, uint32_t group,
                              const struct tn_log_status *leader)
{
    tn_member_set waiting = 0;
    tn_member_set able = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        const struct tn_log_status status = tn__world_log_status(world, i, group);
        bool is_near = tn__world_is_witness(world, i) ||
                       (status.committed + leader->window_slots >= leader->committed &&
                        status.needs_checkpoint == 0 && !is_faulty(world, i));
        waiting |= is_waiting(world, i) ? 1U << i : 0;
        able |= tn__world_is_up(world, i) && !is_waiting(world, i) && is_near ? 1U << i : 0;
    }
    return waiting != 0 &&
           2 * __builtin_popcount(able & leader->voters) > __builtin_popcount(leader->voters);
}

static void judge_pace(struct tn__space_judge *judge, uint32_t index, uint32_t group)
{
    struct tn__world *world = judge->world;
    struct open_slot *open = &judge->open[index][group];
    const struct tn_log_status status = tn__world_log_status(world, index, group);
    if (status.state != TN_LOG_STATE_UPDATING || open->slot != status.committed + 1 ||
        is_waiting(world, index) || !waits_in_minority(world, group, &status)) {
        *open = (struct open_slot){.slot = status.committed + 1, .since = world->now};
    } else if (world->now - open->since > MOMENT_NS) {
        tn__world_object(world, index, "space.pace",
                         "group %u: slot %" PRIu64 " stays open, and only a minority waits", group,
                         open->slot);
    }
}

static void poll_waits(void *context, uint64_t unused)
{
    struct tn__space_judge *judge = context;
    struct tn__world *world = judge->world;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (is_waiting(world, i)) {
            judge_wait(judge, i);
        } else {
            judge->waits[i] = (struct log_wait){0};
        }
        for (uint32_t g = 0; g < count_program_groups(world); g++) {
            judge_pace(judge, i, g);
        }
    }
    tn__world_wake_uncounted(world, world->now + POLL_NS, poll_waits, judge, unused);
}

/* ---- Observing ------------------------------------------------------------------------------- */

static void judge_expiry(const struct tn__space_judge *judge, const struct tn__sight *sight)
{
    struct tn__world *world = judge->world;
    if (world->now - judge->changed_at > 2 * world->options.lease.tables[0].proposer_ns &&
        !TN_ALLOWS(world, SLOW_OWNER,
                   tn__conditions_slow_links(&world->conditions, sight->process))) {
        tn__world_object(world, sight->process, "space.lock", "its lease %.*s has expired",
                         (int)sight->lease->name_bytes, sight->lease->name);
    }
}

static void see(void *context, const struct tn__sight *sight)
{
    struct tn__space_judge *judge = context;
    if (sight->kind == TN_SIGHT_TURN_ENDED) {
        judge_kept(judge, sight->process);
        judge_full(judge->world, sight->process);
    } else if (sight->kind == TN_SIGHT_STARTED) {
        judge->started_at[sight->process] = judge->changed_at = sight->real;
    } else if (sight->kind == TN_SIGHT_STOPS || sight->kind == TN_SIGHT_CLOSES ||
               sight->kind == TN_SIGHT_MEMBERS) {
        judge->changed_at = sight->real;
    } else if (sight->kind == TN_SIGHT_LEASE && sight->lease->kind == TN_NOTICE_LOST) {
        judge_expiry(judge, sight);
    }
}

struct tn__space_judge *tn__space_judge_new(struct tn__world *world)
{
    struct tn__space_judge *judge = calloc(1, sizeof(*judge));
    tn_assert(judge != NULL);
    judge->world = world;
    tn__world_observe(world, see, judge);
    tn__world_wake_uncounted(world, world->now + POLL_NS, poll_waits, judge, 0);
    return judge;
}
