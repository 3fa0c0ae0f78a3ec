/* A group that this member only witnesses: see replica_witness.h. */
#include "replica/durable/replica_witness.h"

#include <tenure/error.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "base/random.h"

/* The approximate overhead of one entry in the log, in addition to its value. */
#define WITNESSED_ENTRY_BYTES 64U

/* A position needs several writes and syncs. */
#define POSITION_HANG_NS (5 * TN_SECOND)

void tn__replica_show_roles(struct tn__replica_group *group)
{
    const struct tn__replica_members *members = &group->replica->members;
    const struct tn__log_roles roles = {.witnesses = members->roster.witnesses,
                                        .leaving =
                                            members->roster.leaving | group->placement.leaving,
                                        .keep_all = group->id == members->group};
    if (members->roster.version != 0) { /* fixed members have no roles */
        tn__log_set_roles(group->log, &roles);
        tn__replica_follow(group->replica, group);
    }
}

void tn__replica_want_group(struct tn__replica *replica, uint32_t key)
{
    if (tn__replica_is_witness(replica) && key != TN_NO_GROUP &&
        replica->world.open_witnessed != NULL) {
        replica->world.open_witnessed(replica->world.context, key);
    }
}

uint64_t tn__replica_witnessed_bytes(const struct tn__replica *replica)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__executor *executor = replica->groups[replica->order[i]].executor;
        bytes += executor != NULL ? executor->positions.kept_bytes : 0;
    }
    return bytes;
}

/* The positions of many groups wait for one thread, so progress in any group counts. */
bool tn__replica_position_hangs(const struct tn__replica *replica)
{
    uint32_t count = tn__replica_is_witness(replica) ? replica->groups_count : 0;
    bool is_storing = false;
    tn_time moved_at = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct tn__executor *executor = replica->groups[replica->order[i]].executor;
        if (executor != NULL) {
            is_storing = is_storing || tn__executor_has_position(executor);
            moved_at = tn__larger(moved_at, executor->positions.stored_at);
        }
    }
    return is_storing && replica->now >= moved_at + POSITION_HANG_NS;
}

void tn__replica_witness_commit(struct tn__replica_group *group, const struct tn_log_entry *entries,
                                uint32_t count)
{
    const struct tn__replica *replica = group->replica;
    struct tn__positions *positions = &group->executor->positions;
    for (uint32_t i = 0; i < count; i++) {
        positions->kept_bytes += WITNESSED_ENTRY_BYTES + entries[i].value.bytes;
    }
    const struct tn__log_position *newest = tn__log_position(group->log);
    if (newest->slot > group->executor->passed) {
        tn__positions_bound(positions, newest, tn__replica_witnessed_bytes(replica),
                            replica->witness_bytes_max);
    }
}

void tn__replica_allow_position(struct tn__replica_group *group)
{
    struct tn_log_configurations known;
    tn_log_configurations(group->log, &known);
    tn__positions_allow(&group->executor->positions, tn__log_position(group->log), &known);
}

void tn__replica_begin_position(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    struct tn__executor *executor = group->executor;
    if (tn__positions_begin(&executor->positions, executor->passed,
                            tn__log_resting(group->log) != 0, replica->now, replica->random)) {
        (void)tn__random_next(&replica->random);
        tn__executor_ask(executor);
        tn__replica_wake_executor(group, true);
    }
}

/* X3: the position is on disk, so drop the log up to it. */
static void move_position(struct tn__replica_group *group, const struct tn__log_position *position)
{
    const struct tn_log_recovered found = {.committed = position->slot,
                                           .checksum = position->checksum,
                                           .configurations = position->configurations};
    struct tn_log_event event = {.kind = TN_LOG_EVENT_CHECKPOINT, .recovered = &found};
    uint64_t first = found.committed + 1;
    group->applied = found.committed;
    tn__replica_event(group->replica, group, &event);
    event = (struct tn_log_event){.kind = TN_LOG_EVENT_RETAIN, .number = first};
    tn__replica_event(group->replica, group, &event);
    tn__replica_drop_log(group, first);
    tn__replica_compare_members(group);
}

void tn__replica_end_position(struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__replica_world *world = &replica->world;
    const struct tn__positions *positions = &group->executor->positions;
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    group->release_at = TN_TIME_NEVER;
    tn__executor_ask(group->executor); /* request the next report first, so that none is missed */
    if (!tn__executor_end_position(group->executor, status.committed, replica->now)) {
        return;
    }
    if (positions->error == TN_OK) {
        const struct tn__log_position stored = positions->storing;
        move_position(group, &stored);
    } else if (world->position_failed != NULL) {
        world->position_failed(world->context, group->id, positions->error);
    }
    tn__replica_begin_position(group);
}
