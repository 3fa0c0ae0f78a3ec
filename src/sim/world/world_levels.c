/* Feature levels (cluster versions, node/replica/peers/levels.h) in the simulation, and their
 * checks.
 *
 * Each run of a process simulates a build that supports the levels up to process->level_known. The
 * replica, the handshake and the encoding of network messages behave as in that build.
 *
 * When a higher level is decided, the handshake refuses older builds at once, and their connections
 * are closed. A scheduled job then writes the level to the member's metadata file (the node file).
 * That write may suffer an injected disk fault.
 *
 * This file checks that:
 *   - a process writes a level to its node file before any of its log entries or state machines
 *     uses that level (inv.U1);
 *   - the level rises only after all members have run the newest build at the same time (inv.U2);
 *   - each network message has a protocol version that both ends support. */
#include "common/base/assert.h"
#include "sim/world/world_internal.h"

/* ---- Starts ---------------------------------------------------------------------------------- */

/* Whether all members in this process's member list are running the newest build. The feature level
 * may rise only after that was true once (inv.U2). */
static bool are_all_upgraded(const struct tn__world_process *process)
{
    const struct tn__roster *roster = &process->greeting.hello.members;
    bool all = true;
    for (uint32_t i = 0; i < roster->count; i++) {
        const struct tn__world_process *other = &process->world->processes[i];
        all = all && (roster->ids[i] == 0 ||
                      (other->restart_word != 0 && other->level_known == TN_FEATURE_LEVEL));
    }
    return all;
}

void tn__sim_levels_look(const struct tn__world_process *process)
{
    process->world->were_upgraded |= are_all_upgraded(process);
}

void tn__sim_levels_start(struct tn__world_process *process, struct tn__hello *hello)
{
    uint32_t level = process->data.disk != NULL ? process->node_file.record.level : process->level;
    /* A build that does not support the data directory's feature level would refuse to start, so
     * simulate a newer build. */
    if (process->level_known < level) {
        process->level_known = level;
    }
    hello->version_min = tn__protocol_of_level(level);
    hello->version_max = tn__protocol_of_level(process->level_known);
}

/* ---- Raising the feature level --------------------------------------------------------------- */

void tn__sim_on_levels(void *context, const struct tn__levels *levels)
{
    struct tn__world_process *process = context;
    struct tn__world *world = process->world;
    if (!tn__sim_effect(process)) {
        return;
    }
    if (!world->were_upgraded) {
        tn__world_object(world, process->index, "inv.U2", "the level rises before all know it");
    }
    tn__greeting_raise(&process->greeting, levels->decided);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (world->processes[i].level_known < levels->decided) {
            tn__sim_disconnect(process, i);
        }
    }
    if (levels->used < levels->decided && process->jobs[TN_JOB_LEVEL].at == 0) {
        tn__sim_plan(
            process, TN_JOB_LEVEL,
            tn__sim_when(process, TN_JOB_RECORD, world->now, &process->faults[TN_JOB_LEVEL]));
    }
}

void tn__sim_level_finish(struct tn__world_process *process)
{
    const struct tn__levels *levels = &process->replica->levels;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        if (levels->peers[i].known != 0 && levels->peers[i].known < levels->decided) {
            tn__world_hang_up(process, i);
        }
    }
    tn__sim_disk_arm(process->data.disk, &process->faults[TN_JOB_LEVEL]);
    int error = tn__world_unsafe(process->world, TN_UNSAFE_NO_LEVEL)
                    ? TN_OK
                    : tn__node_file_write_level(&process->node_file, levels->decided);
    if (tn__sim_survives(process)) {
        if (error == TN_OK) {
            process->world->counts.changes[TN_CHANGE_LEVEL_STORED]++;
            TN__GIVE(process, tn__replica_level_written, levels->decided);
        }
        tn__sim_turn_end(process);
    }
}

/* ---- The judge ------------------------------------------------------------------------------- */

static void judge_level(const struct tn__world_process *process, uint32_t level, const char *what)
{
    if (level > process->node_file.record.level) {
        tn__world_object(process->world, process->index, "inv.U1",
                         "it has %s of level %u, and its node file lacks that level", what,
                         (unsigned)level);
    }
}

void tn__sim_levels_judge_entries(const struct tn__world_process *process,
                                  const struct tn_log_entry *entries, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct tn_log_value *value = &entries[i].value;
        struct tn__log_envelope envelope;
        if (value->handle != 0 &&
            tn__log_envelope_read(&envelope, tn__payload_bytes(value->handle), value->bytes) > 0) {
            judge_level(process, envelope.level, "a value");
        }
    }
}

void tn__sim_levels_judge_groups(const struct tn__world_process *process)
{
    for (uint32_t g = 0; g < process->world->options.groups_count; g++) {
        const struct tn__world_group *group = &process->groups[g];
        if (group->log != NULL && group->executor != NULL) {
            judge_level(process, group->executor->state.level, "a group");
        }
    }
}

void tn__sim_levels_judge_frame(const struct tn__world_process *process, uint32_t member,
                                uint8_t version)
{
    uint32_t known = process->replica->levels.peers[member].known;
    if (version > process->greeting.hello.version_max ||
        (known != 0 && version > tn__protocol_of_level(known))) {
        tn__world_object(process->world, process->index, "protocol",
                         "it sends a frame of a version that one side does not know");
    }
}
