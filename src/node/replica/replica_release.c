/* See replica_release.h. */
#include "node/replica/replica_release.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"
#include "paxos/log/log_leave.h"
#include "paxos/log/log_round_trips.h"
#include "node/replica/candidacy.h"

/* Parts of TN_STOP_NS: for the member's own proposals, and for those and the drain together. */
#define OWN_PROPOSALS_NS (TN_STOP_NS / 2)
#define DRAIN_NS (TN_STOP_NS / 4 * 3)

/* The drain begins so long before the end of a lease that is kept, or two round trips. */
#define DRAIN_MARGIN_NS (50 * TN_MILLISECOND)

/* ---- The drain ------------------------------------------------------------------------------- */

static bool is_majority_connected(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    tn_member_set present =
        replica->frames.connected[TN_CHANNEL_CONTROL] | tn__member_bit(tn__replica_self(replica));
    return status.voters != 0 && tn__quorum_reached(present & status.voters, status.voters);
}

bool tn__replica_awaits_own_commits(const struct tn__replica_group *group)
{
    const struct tn__replica_world *world = &group->replica->world;
    bool has_work = (group->proposals != NULL && tn__proposals_has_uncommitted(group->proposals)) ||
                    (world->has_commands != NULL && world->has_commands(world->context, group->id));
    return has_work && is_majority_connected(group);
}

/* A leader that gives way for its disk or its links would only hold up the others for longer. */
static bool can_drain(const struct tn__replica_group *group)
{
    enum tn__unfit reason = tn__replica_why_not_lead(group, true);
    bool is_faulty =
        (reason != TN_UNFIT_NONE && reason < TN_UNFIT_NO_VOTER) || reason == TN_UNFIT_DISK;
    return !is_faulty && is_majority_connected(group);
}

void tn__replica_plan_drain(struct tn__replica_group *group, tn_time passes_at)
{
    struct tn__replica *replica = group->replica;
    tn_time kept_ns = passes_at - tn__smaller(passes_at, replica->now);
    tn_time margin_ns = tn__log_answer_ns(group->log, group->peers, DRAIN_MARGIN_NS);
    tn_time begins_at = replica->now + kept_ns - tn__smaller(kept_ns, margin_ns);
    if (group->drain.phase == TN_DRAIN_NONE) {
        group->drain = (struct tn__drain){.phase = TN_DRAIN_PLANNED, .begins_at = begins_at};
    }
    group->drain.begins_at = tn__smaller(group->drain.begins_at, begins_at);
    group->stop.ends_at = tn__smaller(group->stop.ends_at, replica->now + kept_ns + TN_STOP_NS);
    replica->stops_due_at = tn__smaller(replica->stops_due_at, tn__replica_poll_drain(group));
}

tn_time tn__replica_poll_drain(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    if (group->drain.phase != TN_DRAIN_PLANNED) {
        return TN_TIME_NEVER;
    }
    tn_time begins_at = group->drain.begins_at;
    tn_time ends_at = begins_at + DRAIN_NS;
    if (group->stop.phase != TN_STOP_NONE && tn__replica_awaits_own_commits(group)) {
        begins_at = tn__larger(begins_at, group->stop.begun_at + OWN_PROPOSALS_NS);
    }
    if (replica->now < begins_at && !tn__log_is_draining(group->log)) {
        return begins_at;
    }
    tn__log_drain(group->log);
    tn__replica_follow(replica, group);
    if (replica->now < ends_at && tn__log_has_slots_in_flight(group->log) && can_drain(group)) {
        return ends_at;
    }
    group->drain.phase = TN_DRAIN_DONE;
    tn__replica_look(replica, group, 0);
    return TN_TIME_NEVER;
}

/* ---- Requests -------------------------------------------------------------------------------- */

/* R6: the group grants no more in this tenure. Returns when the last read lease is over; 0: none is
 * out. */
static tn_time end_read_leases(struct tn__replica_group *group)
{
    struct tn_log_event event = {.kind = TN_LOG_EVENT_LET_GO};
    struct tn_log_reads reads;
    tn__replica_event(group->replica, group, &event);
    tn_log_reads(group->log, group->replica->now, &reads);
    tn_time before = group->holders_before > group->replica->now ? group->holders_before : 0;
    return reads.holders_until > before ? reads.holders_until : before;
}

/* Returns when the drain is over at the latest; 0: it is over, or the lease is not held. */
static tn_time drain_before(struct tn__replica_group *group, tn_time not_before)
{
    struct tn_request unused;
    const struct tn_lease_view view = tn__replica_view_lease(group, group->replica->now, &unused);
    if (view.owned == 0) {
        return 0;
    }
    tn__replica_plan_drain(group, tn__smaller(not_before, view.deadline));
    return group->drain.phase == TN_DRAIN_PLANNED ? group->drain.begins_at + DRAIN_NS : 0;
}

void tn__replica_hold_back(struct tn__replica *replica, struct tn_request *request)
{
    bool releases = request->kind == TN_REQUEST_RELEASE || request->kind == TN_REQUEST_DROP ||
                    request->kind == TN_REQUEST_HAND_OVER;
    struct tn__replica_group *group =
        releases
            ? tn__replica_led_group(replica, request->table, request->name, request->name_bytes)
            : NULL;
    if (group == NULL) {
        return;
    }
    if (group->stop.phase != TN_STOP_NONE && request->kind == TN_REQUEST_DROP) { /* no candidate */
        request->kind = request->successor != 0 ? TN_REQUEST_HAND_OVER : TN_REQUEST_RELEASE;
    }
    /* It ends the candidacy, and if the lease was not held, no notice says so. */
    tn__replica_look(replica, group, replica->now + replica->lease_ns[group->table]);
    group->releasing = *request;
    if (replica->world.tenure != NULL) { /* P6: the program stops acting as the leader first */
        replica->world.tenure(replica->world.context, group->id, 0, 0);
    }
    tn_time until = drain_before(group, request->not_before);
    until = tn__larger(until, end_read_leases(group));
    if (until > request->not_before) {
        request->not_before = until;
    } else {
        group->releasing.kind = 0;
    }
}

void tn__replica_keep_deadline(const struct tn__replica *replica, uint32_t group, tn_time now,
                               struct tn_request *request)
{
    const struct tn__replica_group *led = tn__replica_here(replica, group);
    struct tn_request unused;
    tn_assert(led != NULL && led->table >= 0);
    if (led->latest == NULL || replica->world.tenure == NULL ||
        led->stop.phase > TN_STOP_KEEPS_LEAD) {
        return;
    }
    replica->world.tenure(replica->world.context, group, 0, 0); /* first: see latest.h */
    const struct tn_lease_view view = tn__replica_view_lease(led, now, &unused);
    bool is_relied_on =
        tn__latest_has_deadlines(led->latest) || led->stop.phase == TN_STOP_KEEPS_LEAD;
    if (view.owned != 0 && is_relied_on) {
        request->not_before = view.deadline;
    }
}
