/* Checkpoints as the replica sees them: it looks whether one is due, and shortens the log when one
 * is durable (K1). checkpoints.h has the states.
 *
 *   executions --> look --due--> executor begins --> look --> world.save --> tn__replica_saved()
 *                                                                                 |
 *          world.give_up <--the record is durable-- RETAIN <-- the log before it, less a tail
 *
 * While another member copies a checkpoint, and until it has caught up, the log is kept from the
 * slot of that checkpoint on (K2). It is also kept for the outcomes of forwards (N4). A wait for
 * space ends both (K9).
 *
 * The log machine of a member that has copied a checkpoint begins after it. Held slots before the
 * gap stay in the store, for the program alone. */
#include "node/replica/replica.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "paxos/log/log_forward.h"
#include "node/replica/durable/replica_space.h"
#include "node/replica/durable/replica_witness.h"

/* K9: a log that has waited for so long is not kept for the outcomes of a member that lags. */
#define FORWARDS_WAIT_NS TN_SECOND

static struct tn__checkpoint_member checkpoint_member_of(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    tn_member_set self = (tn_member_set)1 << replica->frames.options.self;
    tn_member_set members =
        ((status.voters | status.learners) & ~replica->members.roster.witnesses) | self;
    return (struct tn__checkpoint_member){
        .rank = tn__log_members_in(members & (self - 1)),
        .members_count = tn__log_members_in(members),
        .groups_count = replica->groups_count,
    };
}

void tn__replica_look_at_checkpoint(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    tn_assert(group->executor != NULL && group->presence == TN__GROUP_HERE);
    struct tn__checkpoint_poll poll = {.now = replica->now,
                                       .random = replica->random,
                                       .meter = tn__replica_log_meter(group),
                                       .member = checkpoint_member_of(group)};
    if (tn__executor_wants_checkpoint(group->executor, &poll)) {
        (void)tn__random_next(&replica->random);
        tn__replica_wake_executor(group, true);
    }
    if (tn__executor_may_save(group->executor)) {
        replica->world.save(replica->world.context, group->id, &group->executor->checkpoints);
    }
    if (tn__checkpoints_are_awaited(&group->executor->checkpoints) &&
        group->release_at == TN_TIME_NEVER) {
        group->release_at = replica->now + TN_REPLICA_LOOK_NS;
    }
}

void tn__replica_poll_checkpoints(struct tn__replica *replica)
{
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence != TN__GROUP_HERE || group->executor == NULL) {
            continue;
        }
        if (group->is_witnessed) {
            tn__replica_poll_witnessed(group);
            continue;
        }
        tn__replica_poll_transfer(group);
        tn__replica_look_at_checkpoint(group);
        if (!tn__checkpoints_rest(&group->executor->checkpoints)) {
            tn__replica_follow(replica, group);
        }
    }
}

static bool has_waited_for_forwards(const struct tn__replica *replica)
{
    const struct tn__disk_budget *budget = &replica->disk_budget;
    return tn__disk_budget_waits(budget) && replica->now >= budget->waits_since + FORWARDS_WAIT_NS;
}

void tn__replica_shorten_log(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    uint64_t first = tn__checkpoints_first_kept(&group->executor->checkpoints);
    uint64_t held = tn__transfer_hold(&group->executor->transfer);
    first = held < first ? held : first;
    bool holds = first > status.retained && !has_waited_for_forwards(replica);
    held = holds ? tn__log_forwards_hold(group->log, replica->now) : first;
    if (held < first) { /* no event shows the end of this hold */
        first = held;
        group->release_at = tn__smaller(group->release_at, replica->now + TN_REPLICA_LOOK_NS);
        tn__replica_follow(replica, group);
    }
    if (first <= status.retained) {
        return;
    }
    tn_assert(first <= status.committed + 1);
    struct tn_log_event event = {.kind = TN_LOG_EVENT_RETAIN, .number = first};
    tn__replica_event(replica, group, &event);
    tn__replica_drop_log(group, first);
}

/* K1: before the log is dropped, it must say how far it was committed. If the checkpoint is lost
 * later, a start could else take some older slots that are still there for all of the log. A full
 * disk needs the space at once. */
void tn__replica_drop_log(struct tn__replica_group *group, uint64_t slot)
{
    struct tn__executor *executor = group->executor;
    slot = tn__smaller(slot, executor->checkpoints.hold);
    tn__skipped_slots_trim(&executor->skipped, slot);
    group->give_up = slot;
    group->given_up_by = group->line.appended;
    tn__replica_drop_due(group);
}

/* How long the log of all groups becomes, before it is shortened again. */
static uint64_t log_ahead(const struct tn__replica *replica)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->executor != NULL && !group->is_witnessed && group->part == TN_GROUP_KEPT) {
            uint64_t ahead = tn__checkpoints_log_ahead(&group->executor->checkpoints);
            bytes += tn__smaller(ahead, UINT64_MAX - bytes);
        }
    }
    return bytes;
}

void tn__replica_drop_due(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    if (group->give_up != 0 &&
        (group->line.durable >= group->given_up_by || replica->disk == TN_LOG_DISK_FULL)) {
        replica->world.give_up(replica->world.context, group->id, group->give_up,
                               log_ahead(replica));
        group->give_up = 0;
        tn__disk_budget_expire(&replica->disk_budget);
    }
}

/* NULL: the group is not here, or has no executor. */
static struct tn__replica_group *enter(struct tn__replica *replica, uint32_t id, tn_time now,
                                       uint64_t random)
{
    struct tn__replica_group *group = tn__replica_here(replica, id);
    tn__replica_enter(replica, now, random);
    return group != NULL && group->executor != NULL ? group : NULL;
}

int tn__replica_saved(struct tn__replica *replica, uint32_t group, tn_time now, uint64_t random)
{
    struct tn__replica_group *here = enter(replica, group, now, random);
    tn_assert(here != NULL); /* the world ends savings before it removes a group */
    const struct tn__log_meter meter = tn__replica_log_meter(here);
    int error = tn__checkpoints_saved(&here->executor->checkpoints, &meter, replica->now);
    here->executor->checkpoints.is_deferred = tn__disk_budget_saved(&replica->disk_budget);
    if (error == TN_OK) {
        tn__histogram_add(&replica->latencies.checkpoint,
                          replica->now - here->executor->checkpoints.wanted_at, 1);
        tn__replica_shorten_log(here);
    }
    tn__replica_look_at_checkpoint(here); /* a program may have asked meanwhile */
    tn__replica_follow(replica, here);
    return error;
}

int tn__replica_prepare_backup(struct tn__replica *replica, uint32_t group, tn_time now,
                               uint64_t random)
{
    struct tn__replica_group *here = enter(replica, group, now, random);
    if (here == NULL) {
        return TN_ERROR_CLOSED;
    }
    struct tn__executor *executor = here->executor;
    if (!tn__executor_saves_all(executor)) {
        return TN_ERROR_NOT_FOUND;
    }
    if (tn__transfer_yield(&executor->transfer, replica->now)) {
        tn__executor_ask(executor);
        tn__replica_wake_executor(here, true);
    }
    return TN_OK;
}

int tn__replica_checkpoint(struct tn__replica *replica, uint32_t group, tn_time now,
                           uint64_t random, uint64_t *slot)
{
    struct tn__replica_group *here = enter(replica, group, now, random);
    struct tn_group_status status = {0};
    if (here == NULL) {
        return TN_ERROR_CLOSED;
    }
    tn__executor_status(here->executor, &status);
    if (status.checkpoint_obstacle == TN_CHECKPOINT_NO_SAVE ||
        status.checkpoint_obstacle == TN_CHECKPOINT_NO_MACHINE) {
        return TN_ERROR_NOT_FOUND;
    }
    *slot = status.executed > status.checkpoint_slot ? status.executed : 0;
    if (*slot != 0) {
        tn__checkpoints_ask(&here->executor->checkpoints, status.executed);
        tn__replica_look_at_checkpoint(here);
        tn__replica_follow(replica, here);
    }
    return TN_OK;
}

void tn__replica_sized(struct tn__replica *replica, uint32_t group, uint64_t bytes, tn_time now,
                       uint64_t random)
{
    struct tn__replica_group *here = enter(replica, group, now, random);
    if (here != NULL && tn__checkpoints_sized(&here->executor->checkpoints, bytes,
                                              atomic_load(&here->executor->executed_bytes))) {
        tn__replica_look_at_checkpoint(here);
        tn__replica_follow(replica, here);
    }
}

bool tn__replica_hold(struct tn__replica *replica, uint32_t group, uint64_t slot, tn_time now,
                      uint64_t random)
{
    struct tn__replica_group *here = enter(replica, group, now, random);
    struct tn_log_status status = {0};
    if (here != NULL) {
        tn_log_status(here->log, replica->now, &status);
    }
    if (here == NULL || slot < here->executor->skipped.shown_from ||
        slot < tn__smaller(status.retained, here->executor->checkpoints.hold)) {
        return false;
    }
    bool had_older = here->executor->checkpoints.hold < status.retained; /* K2 */
    here->executor->checkpoints.hold = slot;
    here->executor->checkpoints.grace_until = 0;
    if (had_older) {
        tn__replica_drop_log(here, status.retained);
    }
    tn__replica_shorten_log(here);
    tn__replica_follow(replica, here);
    return true;
}
