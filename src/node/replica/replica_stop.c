/* See replica_stop.h. */
#include "node/replica/replica_stop.h"

#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"
#include "paxos/log/log_leave.h"
#include "node/replica/peers/replica_health.h"
#include "node/replica/peers/replica_links.h"
#include "node/replica/replica_release.h"

/* ---- The beginning --------------------------------------------------------------------------- */

/* A release that waits already keeps its successor. */
static void release_for_stop(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    struct tn_request request = group->releasing;
    if (request.kind == 0) {
        (void)tn__replica_view_lease(group, replica->now, &request);
        request.kind = TN_REQUEST_RELEASE;
        tn__replica_keep_deadline(replica, group->id, replica->now, &request);
    } else if (group->stop.phase == TN_STOP_HANDS_OVER) {
        request.not_before = 0;
    }
    tn__replica_ask_lease(replica, &request);
}

static void begin_stop(struct tn__replica_group *group, enum tn__stop_phase phase)
{
    struct tn__replica *replica = group->replica;
    if (group->presence != TN__GROUP_HERE || group->stop.phase >= phase) {
        return;
    }
    if (group->stop.phase == TN_STOP_NONE) {
        group->stop = (struct tn__group_stop){.begun_at = replica->now,
                                              .calls_end_at = replica->now + TN_STOP_NS,
                                              .ends_at = TN_TIME_NEVER};
    }
    group->stop.phase = phase;
    if (group->table >= 0) {
        release_for_stop(group);
    }
    replica->stops_due_at = replica->now;
}

static void stop_all_groups(struct tn__replica *replica, enum tn__stop_phase phase)
{
    replica->is_stopping = true;
    tn__replica_report_stop(replica);
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        begin_stop(&replica->groups[replica->order[i]], phase);
    }
}

void tn__replica_stop(struct tn__replica *replica, tn_time now, uint64_t random)
{
    tn__replica_enter(replica, now, random);
    stop_all_groups(replica, TN_STOP_KEEPS_LEAD);
}

void tn__replica_give_up_leads(struct tn__replica *replica, tn_time now, uint64_t random)
{
    tn__replica_enter(replica, now, random);
    stop_all_groups(replica, TN_STOP_HANDS_OVER);
}

void tn__replica_stop_group(struct tn__replica *replica, uint32_t group, tn_time now,
                            uint64_t random)
{
    struct tn__replica_group *here = tn__replica_here(replica, group);
    if (here != NULL) {
        tn__replica_enter(replica, now, random);
        begin_stop(here, TN_STOP_HANDS_OVER);
    }
}

/* ---- CLOSING --------------------------------------------------------------------------------- */

static void send_closing(struct tn__replica *replica, enum tn_log_message_kind kind,
                         tn_member_set to, uint32_t group, uint64_t id)
{
    const struct tn_log_message message = {
        .kind = (uint8_t)kind, .to = to, .group = group, .id = id};
    if (replica->watch.message != NULL) {
        replica->watch.message(replica->watch.context, to, &message, replica->entries);
    }
    tn__frames_add_message(&replica->frames, to, &message, replica->entries);
}

static void announce_closing(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    struct tn__group_stop *stop = &group->stop;
    tn__log_close(group->log);
    /* The last heartbeat of a free group's leader must precede CLOSING. */
    tn__replica_event(replica, group, &(struct tn_log_event){.kind = TN_LOG_EVENT_TIMER});
    stop->phase = TN_STOP_ANNOUNCED;
    stop->unanswered = group->peers & tn__replica_connected_peers(replica);
    if (stop->unanswered != 0) {
        send_closing(replica, TN_LOG_CLOSING, stop->unanswered, group->id, stop->begun_at);
    }
}

void tn__replica_take_closing(struct tn__replica *replica, uint32_t member,
                              const struct tn_log_message *message)
{
    struct tn__replica_group *group = tn__replica_here(replica, message->group);
    if (message->kind == TN_LOG_CLOSING_ANSWER) {
        if (group != NULL && message->id == group->stop.begun_at) {
            group->stop.unanswered &= ~tn__member_bit(member);
        }
        return;
    }
    if (group != NULL) {
        struct tn_log_event event = {
            .kind = TN_LOG_EVENT_LEFT, .from = member, .number = TN__LOG_LEFT_CLOSING};
        tn__replica_event(replica, group, &event);
    }
    send_closing(replica, TN_LOG_CLOSING_ANSWER, tn__member_bit(member), message->group,
                 message->id);
}

/* ---- Progress -------------------------------------------------------------------------------- */

static bool holds_group_lease(const struct tn__replica_group *group)
{
    struct tn_request unused;
    return group->table >= 0 &&
           tn__replica_view_lease(group, group->replica->now, &unused).owned != 0;
}

/* Returns when it is due again at the latest. */
static tn_time poll_stop(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    struct tn__group_stop *stop = &group->stop;
    tn_time now = replica->now;
    if (stop->calls_end_at <= now) {
        stop->calls_end_at = TN_TIME_NEVER;
        if (group->proposals != NULL) {
            tn__proposals_abort(group->proposals, now);
            tn__reads_abort(&group->reads, now);
            tn__replica_follow(replica, group);
        }
    }
    if (group->proposals != NULL && tn__proposals_has_unexecuted(group->proposals)) {
        tn__executor_ask(group->executor); /* its report causes a turn */
    }
    if (stop->phase != TN_STOP_ANNOUNCED && !holds_group_lease(group)) {
        tn__replica_plan_drain(group, now); /* a free group is led without a lease */
        if (group->drain.phase == TN_DRAIN_DONE) {
            announce_closing(group);
        }
    }
    stop->unanswered &= replica->frames.connected[TN_CHANNEL_CONTROL];
    return tn__smaller(stop->calls_end_at, stop->ends_at > now ? stop->ends_at : TN_TIME_NEVER);
}

void tn__replica_poll_stops(struct tn__replica *replica)
{
    replica->stops_due_at = TN_TIME_NEVER;
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence != TN__GROUP_HERE) {
            continue;
        }
        tn_time due = tn__replica_poll_drain(group);
        if (group->stop.phase != TN_STOP_NONE) {
            due = tn__smaller(due, poll_stop(group));
        }
        replica->stops_due_at = tn__smaller(replica->stops_due_at, due);
    }
}

static bool is_stopped_group(const struct tn__replica_group *group, tn_time now)
{
    const struct tn__group_stop *stop = &group->stop;
    if (group->presence != TN__GROUP_HERE ||
        (stop->phase != TN_STOP_NONE && now >= stop->ends_at)) {
        return true;
    }
    return stop->phase == TN_STOP_ANNOUNCED && stop->unanswered == 0 &&
           !tn__replica_awaits_own_commits(group) &&
           (group->proposals == NULL || !tn__proposals_has_unexecuted(group->proposals));
}

bool tn__replica_group_has_stopped(const struct tn__replica *replica, uint32_t group, tn_time now)
{
    const struct tn__replica_group *here = tn__replica_here(replica, group);
    return here == NULL || is_stopped_group(here, now);
}

bool tn__replica_has_stopped(const struct tn__replica *replica, tn_time now)
{
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        if (!is_stopped_group(&replica->groups[replica->order[i]], now)) {
            return false;
        }
    }
    return true;
}
