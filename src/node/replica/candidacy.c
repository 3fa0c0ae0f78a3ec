/* See candidacy.h. */
#include "node/replica/candidacy.h"

#include "common/base/numbers.h"
#include "paxos/lease/lease_intervals.h"
#include "paxos/lease/lease_stretch.h"
#include "paxos/lease/quorum.h"
#include "node/replica/durable/replica_budget.h"
#include "node/replica/durable/replica_witness.h"
#include "node/replica/members/planner.h"
#include "node/replica/peers/group_report.h"
#include "node/replica/peers/replica_delays.h"
#include "node/replica/peers/replica_health.h"
#include "node/replica/peers/replica_links.h"
#include "node/replica/replica_give_way.h"

/* K9: a shorter wait for space costs the writers less than a change of the leader. */
#define SPACE_PATIENCE_NS (2 * TN_SECOND)

/* An owner of the lease that is still in Phase 1 counts as a candidate. */
enum tn__stall_verdict tn__replica_stall_verdict(const struct tn__replica_group *group, bool owns)
{
    const struct tn__replica *replica = group->replica;
    tn_time lease_ns = replica->lease_ns[group->table];
    if (group->line.appended == group->line.durable ||
        !tn__health_disk_is_overdue(&replica->health, replica->now, lease_ns)) {
        return TN_STALL_NONE;
    }
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    bool is_only_voter = status.voters == tn__member_bit(tn__replica_self(replica));
    if (is_only_voter || (owns && status.able != 0 && group->way.cause == 0)) {
        bool is_about_to_give_way = group->way.better_ns != 0;
        return is_about_to_give_way ? TN_STALL_NONE : TN_STALL_LEADS_ON;
    }
    return tn__health_disk_hangs(&replica->health, replica->now, lease_ns) ? TN_STALL_STANDS_ASIDE
                                                                           : TN_STALL_NONE;
}

/* A member that cannot vote or lead must not keep the lease from the others. */
static enum tn__unfit why_not_hold_lease(const struct tn__replica_group *group,
                                         const struct tn_log_status *status, bool leads)
{
    const struct tn__replica *replica = group->replica;
    tn_member_set same_table = status->voters & ~tn__comparison_other_tables(&group->comparison);
    if (group->peers == 0 || !tn__members_means(&replica->members.roster, tn__replica_self(replica),
                                                status->configuration)) {
        return TN_UNFIT_NO_VOTER;
    }
    if (group->table < 0 || group->comparison.own.mode != TN_LOG_MODE_LEASED ||
        !tn__quorum_reached(same_table, status->voters)) {
        return TN_UNFIT_SETTINGS;
    }
    if (!tn__log_is_able(group->log)) {
        return TN_UNFIT_LOG;
    }
    if (group->lag.lags ||
        (group->executor != NULL && tn__executor_halted(group->executor) != TN_HALT_NONE)) {
        return TN_UNFIT_MACHINES;
    }
    bool is_full = replica->disk == TN_LOG_DISK_FULL && !tn__replica_is_alone(replica);
    bool hangs = tn__replica_stall_verdict(group, leads) == TN_STALL_STANDS_ASIDE;
    return is_full || hangs ? TN_UNFIT_DISK : TN_UNFIT_NONE;
}

enum tn__unfit tn__replica_why_not_lead(const struct tn__replica_group *group, bool leads)
{
    const struct tn__replica *replica = group->replica;
    if (group->way.cause != 0) {
        return group->way.cause;
    }
    if (tn__replica_leaves_lead(group)) {
        return TN_UNFIT_HOLDS_UP_CHANGES;
    }
    if (tn__replica_leaves_lead_for_space(group, leads)) {
        return TN_UNFIT_WAITS_FOR_SPACE;
    }
    if (group->way.is_isolated && !leads) {
        return TN_UNFIT_ISOLATED;
    }
    if (group->stop.phase != TN_STOP_NONE) {
        return TN_UNFIT_CLOSES;
    }
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    if (tn__replica_is_witness(replica) || (status.voters >> tn__replica_self(replica) & 1U) == 0) {
        return TN_UNFIT_NO_VOTER;
    }
    bool is_free = status.mode != TN_LOG_MODE_LEASED && group->table < 0;
    return is_free ? TN_UNFIT_NONE : why_not_hold_lease(group, &status, leads);
}

/* ---- The other members ----------------------------------------------------------------------- */

/* A witness opens its groups on demand (X9). */
bool tn__replica_can_peer_vote(const struct tn__replica_group *group, uint32_t member)
{
    const struct tn__replica *replica = group->replica;
    uint32_t obstacles = TN_TROUBLE_DISK_FULL | TN_TROUBLE_DISK_FAULT | TN_TROUBLE_STOPPING;
    if ((tn__replica_troubles(replica, member) & obstacles) != 0) {
        return false;
    }
    if ((replica->health.have_group_reports >> member & 1U) == 0) {
        return true;
    }
    struct tn__span report = tn__replica_group_report(replica, member);
    enum tn__group_state state = tn__group_report_find(report, group->id).state;
    return (tn__group_report_flags(report) & TN_DISK_FAULTY) == 0 &&
           (state == TN_GROUP_SOUND ||
            (state == TN_GROUP_CLOSED && tn__roster_is_witness(&replica->members.roster, member)));
}

/* A report of give_way.h has the member's own verdict, but is sent only while something waits. */
static bool can_peer_lead(const struct tn__replica_group *group, uint32_t member)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__way_report *report = &group->way.reports[member];
    if (report->at != 0 && replica->now - report->at < tn__replica_way_lease(group)) {
        return report->can_lead;
    }
    uint32_t obstacles = TN_TROUBLE_HALTED | TN_TROUBLE_STUCK | TN_TROUBLE_ISOLATED;
    return !tn__roster_is_witness(&replica->members.roster, member) &&
           (tn__comparison_other_tables(&group->comparison) >> member & 1U) == 0 &&
           (tn__replica_troubles(replica, member) & obstacles) == 0;
}

/* The other members that are connected, and have reported that they can vote in the group. */
static tn_member_set find_sound_peers(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    tn_member_set sound = 0;
    tn_member_set left =
        group->peers & tn__replica_connected_peers(replica) & replica->health.have_reported;
    for (; left != 0; left &= left - 1) {
        bool can_vote = tn__replica_can_peer_vote(group, (uint32_t)__builtin_ctz(left));
        sound |= can_vote ? tn__first_member(left) : 0;
    }
    return sound;
}

/* The cluster log never waits. But its leader must see the groups follow a change of members. */
bool tn__replica_leaves_lead_for_space(const struct tn__replica_group *group, bool leads)
{
    const struct tn__replica *replica = group->replica;
    if (!tn__disk_budget_waits(&replica->disk_budget) ||
        replica->now < replica->disk_budget.waits_since + SPACE_PATIENCE_NS ||
        (group->id == replica->members.group && tn__plan_changing(&replica->members.roster) == 0)) {
        return false;
    }
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    tn_member_set sound = find_sound_peers(group) & status.voters;
    tn_member_set writing = sound & ~tn__replica_waiting_peers(replica);
    tn_member_set electors = leads ? writing : sound | tn__member_bit(tn__replica_self(replica));
    for (; writing != 0; writing &= writing - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(writing);
        tn_member_set reached = electors & tn__replica_reached_by(replica, i) & status.voters;
        if (can_peer_lead(group, i) && tn__quorum_reached(reached, status.voters)) {
            return true;
        }
    }
    return false;
}

bool tn__replica_has_better_leader(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__health *health = &replica->health;
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    /* A reported lateness is below half of the shortest lease time, and counts in each table. */
    struct tn__stretch_view view = {
        .lease_ns =
            tn__smaller(replica->lease_ns[group->table], 2 * tn__replica_shortest_lease(replica)),
        .voters = status.voters};
    for (tn_member_set left = group->peers & tn__replica_connected_peers(replica); left != 0;
         left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(left);
        tn_member_set unreached = (health->have_reported >> i & 1U) != 0 ? health->unreached[i] : 0;
        view.able |= tn__replica_can_peer_vote(group, i) ? tn__member_bit(i) : 0;
        view.candidates |= can_peer_lead(group, i) ? tn__member_bit(i) : 0;
        view.peers[i] = (struct tn__stretch_peer){
            .delay_ns = health->delays[i].remembered_ns,
            .link_ns = tn__health_link_delay(&health->links[i], replica->now),
            .misses = health->delays[i].slow_links | unreached};
    }
    return tn__lease_has_better_leader(&view);
}

/* Such a member can't keep the usual lease, and does not stretch it. */
static bool is_distant_alone(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    tn_time trip_ns = tn__lease_late_trip(&replica->round_trips, tn__replica_all_voters(replica),
                                          tn__replica_self(replica));
    return tn__lease_is_too_short(replica->lease_ns[group->table], trip_ns) &&
           tn__replica_has_better_leader(group);
}

bool tn__replica_is_outpaced(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__health *health = &replica->health;
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    tn_member_set quicker = 0;
    for (tn_member_set left = health->have_delays; left != 0; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(left);
        tn_time link_ns = tn__health_link_delay(&health->links[i], replica->now);
        bool is_late = link_ns >= replica->lease_ns[group->table] / 8;
        quicker |=
            is_late && health->delays[i].remembered_ns <= link_ns / 4 ? tn__member_bit(i) : 0;
    }
    return replica->now >= health->resumed_at + 2 * replica->lease_ns[group->table] &&
           (tn__quorum_reached(quicker & status.voters, status.voters) || is_distant_alone(group));
}
