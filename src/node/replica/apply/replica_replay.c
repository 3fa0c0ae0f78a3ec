/* See replica_replay.h. */
#include "node/replica/apply/replica_replay.h"

#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"
#include "paxos/log/log_progress.h"
#include "node/replica/durable/replica_witness.h"
#include "node/replica/members/replica_placements.h"
#include "node/replica/peers/replica_health.h"

/* The time that a program gets after the start to begin opening its groups. */
#define UNOPENED_NS (60 * TN_SECOND)

/* ---- One group ------------------------------------------------------------------------------- */

/* Does this member execute the group's log for a program or for the store? */
static bool has_replay(const struct tn__replica_group *group)
{
    return group->presence == TN__GROUP_HERE && group->executor != NULL && !group->is_witnessed &&
           group->id != group->replica->members.group && !tn__replica_is_outside(group);
}

/* This member, and the full members whose commit index it knows. A resting witness lags. */
static tn_member_set find_informants(const struct tn__replica_group *group)
{
    return (tn__log_lacking(group->log) | tn__log_ahead(group->log)) &
           ~group->replica->members.roster.witnesses;
}

static bool knows_commit_index(const struct tn__replica_group *group)
{
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    tn_member_set informants = find_informants(group);
    int32_t leader = tn__roster_find(&group->replica->members.roster, status.leader);
    bool has_heard_leader = leader >= 0 && (uint32_t)leader != tn__replica_self(group->replica) &&
                            (informants >> leader & 1U) != 0;
    return status.able != 0 || has_heard_leader ||
           (status.voters != 0 && tn__quorum_reached(informants & status.voters, status.voters));
}

/* The members that can show their commit index, and have not done so yet. */
static tn_member_set find_awaited_informants(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    if (group->executor->replay.has_end) {
        return 0;
    }
    tn_member_set awaited = tn__replica_view(replica).connected & ~find_informants(group) &
                            ~replica->members.roster.witnesses;
    if (tn__replica_knows_placements(replica)) {
        awaited &= group->peers;
    }
    for (tn_member_set left = awaited & replica->health.have_group_reports; left != 0;
         left &= left - 1) {
        struct tn__span report = tn__replica_group_report(replica, (uint32_t)__builtin_ctz(left));
        if (tn__group_report_find(report, group->id).state != TN_GROUP_SOUND) {
            awaited &= ~tn__first_member(left);
        }
    }
    return awaited;
}

uint64_t tn__replica_replay_end(const struct tn__replica_group *group)
{
    const struct tn__executor *executor = group->executor;
    struct tn_log_status status;
    if (executor->replay.has_end) {
        return executor->replay.end;
    }
    tn_log_status(group->log, group->replica->now, &status);
    return tn__larger(executor->options.committed, status.ahead);
}

void tn__replica_find_replay_end(struct tn__replica_group *group)
{
    struct tn__executor *executor = group->executor;
    if (executor != NULL && !executor->replay.has_end && has_replay(group) &&
        knows_commit_index(group)) {
        tn__replay_set_end(&executor->replay, tn__executor_executed(executor),
                           tn__replica_replay_end(group));
    }
}

bool tn__replica_has_replayed(const struct tn__replica_group *group)
{
    return !has_replay(group) ||
           (tn__executor_executed(group->executor) >= tn__replica_replay_end(group) &&
            find_awaited_informants(group) == 0);
}

static void follow_replay(struct tn__replica_group *group)
{
    struct tn__executor *executor = group->executor;
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    uint64_t executed = tn__executor_executed(executor);
    uint64_t committed = tn__larger(status.committed, status.ahead);
    tn__replica_find_replay_end(group);
    tn_member_set awaited = find_awaited_informants(group) & group->peers;
    if (status.state == TN_LOG_STATE_BEHIND) {
        tn__replay_set_end(&executor->replay, executed, committed);
    } else if (executor->replay.has_end) {
        tn__replay_follow(&executor->replay, executed, committed);
    } else if (awaited != 0) { /* an idle group without a leader has few messages */
        tn__log_poll(group->log, awaited);
        tn__replica_follow(group->replica, group);
    }
}

/* ---- All groups ------------------------------------------------------------------------------ */

void tn__replica_follow_replays(struct tn__replica *replica)
{
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (has_replay(group)) {
            follow_replay(group);
        }
    }
}

/* Any follower may lag by a window. A group that moves here does not rely on this member yet. A
 * halted or stuck group has a condition of its own. */
static bool does_replay_count(const struct tn__replica_group *group)
{
    const struct tn__placement *placement = &group->placement;
    bool is_new = group->executor->options.committed == 0 &&
                  tn__replica_replay_end(group) <= group->comparison.own.window_slots;
    bool is_learner = placement->version != 0 &&
                      (placement->voters >> tn__replica_self(group->replica) & 1U) == 0;
    return !is_new && !is_learner && tn__executor_halted(group->executor) == TN_HALT_NONE &&
           !tn__executor_is_stuck(group->executor);
}

const struct tn__replica_group *tn__replica_replaying_group(const struct tn__replica *replica)
{
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (!tn__replica_has_replayed(group) && does_replay_count(group)) {
            return group;
        }
    }
    return NULL;
}

static bool is_unopened(const struct tn__replica *replica, const struct tn__recovery_group *stored)
{
    const struct tn__replica_members *members = &replica->members;
    if (stored->is_proven || tn__recovery_is_empty(stored) ||
        tn__replica_here(replica, stored->key) != NULL) {
        return false;
    }
    const struct tn__placement placement =
        tn__placements_find(members->placements, &members->roster, stored->key);
    return !tn__placement_excludes(&placement, tn__replica_self(replica));
}

/* The world sets the condition's bit while the program opens a group. The first opening reads the
 * WAL, and no group is known until it ends. */
static bool awaits_opening(const struct tn__replica *replica)
{
    bool is_opening = (replica->health.of_world & TN_TROUBLE_REPLAYING) != 0;
    tn_time started_at = replica->members.seen_at[tn__replica_self(replica)];
    if (replica->recovery == NULL) {
        return is_opening;
    }
    if (!is_opening && replica->now >= started_at + UNOPENED_NS) {
        return false;
    }
    const struct tn__recovery_group *stored = replica->recovery->first;
    while (stored != NULL && !is_unopened(replica, stored)) {
        stored = stored->next;
    }
    return stored != NULL;
}

/* Each opening of a group causes a poll, which calls this. So the cheap check comes first: while a
 * start opens its groups, it spares a visit to the log and the executor of each open one. */
bool tn__replica_is_replaying(const struct tn__replica *replica)
{
    return !tn__replica_is_witness(replica) &&
           (awaits_opening(replica) || tn__replica_replaying_group(replica) != NULL);
}
