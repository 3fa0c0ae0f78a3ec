/* Which members may stop, and why the others may not (Z5): see planner.h. */
#include "common/base/conditions.h"
#include "node/replica/members/planner_internal.h"
#include "node/replica/members/planner_orders.h"

/* ---- Reasons --------------------------------------------------------------------------------- */

/* Record that these members are needed. A reason that lasts replaces one that ends by itself. */
static void need(struct tn__obstacle why[TN_MEMBERS_MAX], tn_member_set members,
                 struct tn__obstacle reason)
{
    bool lasts = tn__obstacle_needs_operator(reason.kind);
    tn_assert(reason.kind != TN_OBSTACLE_NONE);
    for (; members != 0; members &= members - 1) {
        struct tn__obstacle *known = &why[__builtin_ctz(members)];
        if (known->kind == TN_OBSTACLE_NONE ||
            (lasts && !tn__obstacle_needs_operator(known->kind))) {
            *known = reason;
        }
    }
}

/* A member without such a condition is unfit because its first report is still due. */
static struct tn__obstacle explain_unfit(const struct tn__seen *seen, tn_member_set unfit)
{
    uint32_t conditions =
        seen->conditions[__builtin_ctz(unfit)] & tn__conditions_with_effect(TN_EFFECT_ABSENT);
    const struct tn__condition_row *row =
        tn__troubles_worst(conditions != 0 ? conditions : TN_TROUBLE_UNKNOWN);
    enum tn__obstacle_kind kind =
        (row->effects & TN_EFFECT_RESTARTING) != 0    ? TN_OBSTACLE_RESTART_WAIT
        : (row->effects & TN_EFFECT_UNCONFIRMED) != 0 ? TN_OBSTACLE_UNCONFIRMED
        : (row->trouble & (TN_TROUBLE_BEHIND | TN_TROUBLE_REPLAYING)) != 0 ? TN_OBSTACLE_CATCHING_UP
                                                                           : TN_OBSTACLE_UNHEALTHY;
    struct tn__obstacle why = tn__obstacle_of(seen, kind, TN_NO_GROUP, unfit);
    why.condition = row->trouble;
    return why;
}

/* Why can't the other `voters` go on without this member? Only those in `fit` count. */
static struct tn__obstacle explain_need(const struct tn__seen *seen,
                                        const struct tn__seen_group *group, tn_member_set voters,
                                        tn_member_set fit, tn_member_set member)
{
    if (tn__plan_is_lost(seen, group)) {
        return tn__plan_quorum(seen, group);
    }
    tn_member_set others = voters & ~member;
    tn_member_set leaders = others & possible_leaders(seen->roster);
    if (!is_majority(others, voters) || leaders == 0) {
        return tn__obstacle_of(seen, TN_OBSTACLE_TOO_FEW_VOTERS, scope_of(group), member);
    }
    bool has_majority = is_majority(others & fit, voters);
    if (has_majority && (leaders & fit) != 0) {
        return tn__plan_missing_link(seen, group, leaders & fit, others & fit, TN_ALL_MEMBERS,
                                     LINKS_QUICK);
    }
    tn_member_set lacking = (has_majority ? leaders : others) & ~fit;
    if ((lacking & tn__unsound(group)) != 0) {
        return tn__plan_check_sound(seen, group, lacking).why;
    }
    if ((lacking & group->slow_but_needed) != 0) {
        return tn__obstacle_of(seen, TN_OBSTACLE_SLOW, scope_of(group),
                               lacking & group->slow_but_needed);
    }
    return (lacking & seen->unfit) != 0
               ? explain_unfit(seen, lacking & seen->unfit)
               : tn__obstacle_of(seen, TN_OBSTACLE_LEASE_WAIT, TN_NO_GROUP, 0);
}

/* Why has this node not seen the voters store the last change? */
static struct tn__obstacle explain_unapplied(const struct tn__seen *seen,
                                             const struct tn__seen_group *group)
{
    const struct tn__obstacle why = tn__plan_status(seen, group, 0);
    return why.kind != TN_OBSTACLE_NONE
               ? why
               : tn__plan_allow_for_own_fault(seen, group, under_way(group).why);
}

/* ---- The rule -------------------------------------------------------------------------------- */

/* The members whose votes may change at any moment, as the step may be proposed already. */
struct upcoming {
    tn_member_set near;
    tn_member_set blocked; /* by a member that may have failed just after the proposal */
};

static struct upcoming find_upcoming(const struct tn__seen *seen,
                                     const struct tn__seen_group *group)
{
    const struct tn__placement *placement = &group->placement;
    struct upcoming upcoming = {0};
    tn_member_set left = placement->members & ~(placement->voters ^ placement->leaving);
    left &= is_cluster(group) ? seen->roster->ready | placement->voters : left;
    for (left &= ~seen->roster->held & ~seen->roster->followers; left != 0; left &= left - 1) {
        tn_member_set member = tn__first_member(left);
        enum tn__obstacle_distance distance =
            tn__obstacle_distance(tn__plan_obstacle(seen, group, member).kind);
        bool is_blocked = distance == TN_DISTANCE_BLOCKED;
        bool is_near = distance == TN_DISTANCE_NEAR || (is_blocked && seen->may_be_deciding);
        upcoming.near |= is_near ? member : 0;
        upcoming.blocked |= is_blocked ? member : 0;
    }
    return upcoming;
}

static tn_member_set find_fit(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    return ~(seen->unfit | tn__unsound(group) | group->slow_but_needed);
}

/* The members with a halted or stuck group whose votes count for the stop of `member`. That must be
 * such a member itself, and not the last voter that executes this group. */
static tn_member_set find_counted_stalled(const struct tn__seen *seen,
                                          const struct tn__seen_group *group, tn_member_set voters,
                                          tn_member_set member)
{
    tn_member_set stalled = seen->only_stalled & ~(tn__unsound(group) | group->slow_but_needed);
    tn_member_set executing = (find_fit(seen, group) | stalled) & voters &
                              possible_leaders(seen->roster) & ~group->halted;
    return (seen->stalled & member) != 0 && executing != member ? stalled : 0;
}

/* Is one of the members `fit` able to lead, and connected to a majority of such voters? */
static bool has_leader(const struct tn__seen *seen, tn_member_set voters, tn_member_set fit)
{
    return (tn__plan_reaching_majority(seen, voters, fit, LINKS_QUICK) &
            possible_leaders(seen->roster)) != 0;
}

/* Record the voters without which the others can't go on, once the vote of `changed` has changed.
 * That may be 0. Only members in `among` count, and only those in `concerned` are recorded. */
static void need_voters(const struct tn__seen *seen, const struct tn__seen_group *group,
                        tn_member_set changed, tn_member_set among, tn_member_set concerned,
                        struct tn__obstacle why[TN_MEMBERS_MAX])
{
    tn_member_set voters = group->placement.voters ^ changed;
    for (tn_member_set left = voters & concerned; left != 0; left &= left - 1) {
        tn_member_set member = tn__first_member(left);
        tn_member_set counted =
            (find_fit(seen, group) | find_counted_stalled(seen, group, voters, member)) & among;
        if (has_leader(seen, voters, counted & ~member)) {
            continue;
        }
        struct tn__obstacle reason = explain_need(seen, group, voters, counted, member);
        if (changed != 0 && reason.kind == TN_OBSTACLE_TOO_FEW_VOTERS) {
            reason = tn__obstacle_of(seen, TN_OBSTACLE_TURN, scope_of(group), changed);
        }
        need(why, member, reason);
    }
}

/* Have the voters of the group stored its last change (J10)? */
static bool is_applied(const struct tn__seen_group *group)
{
    const struct tn__seen_log *log = &group->log;
    if (is_placed(group)) {
        return group->placement.is_followed != 0;
    }
    return log->is_open ? log->is_followed && log->is_in_force && log->is_known
                        : log->voters == group->placement.voters;
}

/* Record the members that the group needs now. Until the voters have stored a change, they may also
 * need each former voter (J10). In a placed group, any learner may be a former voter. */
static void need_for_group(const struct tn__seen *seen, const struct tn__seen_group *group,
                           struct upcoming upcoming, struct tn__obstacle why[TN_MEMBERS_MAX])
{
    const struct tn__placement *placement = &group->placement;
    tn_member_set fit = find_fit(seen, group);
    tn_member_set former = is_placed(group) ? placement->members : placement->leaving;
    for (tn_member_set left = group->only_copy; left != 0; left &= left - 1) {
        need(why, tn__first_member(left),
             tn__obstacle_of(seen, TN_OBSTACLE_ONLY_COPY, placement->key, left));
    }
    need_voters(seen, group, 0, TN_ALL_MEMBERS, TN_ALL_MEMBERS, why);
    for (tn_member_set left = upcoming.near | upcoming.blocked; left != 0; left &= left - 1) {
        tn_member_set member = tn__first_member(left);
        need_voters(seen, group, member, TN_ALL_MEMBERS,
                    (member & upcoming.near) != 0 ? TN_ALL_MEMBERS : ~fit, why);
    }
    if (!is_applied(group)) {
        need(why, placement->voters | former, explain_unapplied(seen, group));
    }
}

static void need_for_leases(const struct tn__seen *seen, struct tn__obstacle why[TN_MEMBERS_MAX])
{
    const struct tn__seen_group *cluster = &seen->cluster;
    need_voters(seen, cluster, 0, seen->moved, TN_ALL_MEMBERS, why);
    if (!is_majority(seen->moved, cluster->placement.voters)) {
        need(why, seen->roster->leaving,
             tn__obstacle_of(seen, TN_OBSTACLE_LEASE_WAIT, TN_NO_GROUP, 0));
    }
}

static void need_for_all(const struct tn__seen *seen, struct tn__obstacle why[TN_MEMBERS_MAX])
{
    tn_member_set voters = seen->cluster.placement.voters;
    const struct upcoming upcoming = find_upcoming(seen, &seen->cluster);
    need_for_group(seen, &seen->cluster, upcoming, why);
    need_for_leases(seen, why);
    if (seen->closed_of_all != TN_NO_GROUP && seen->roster->version > 1) {
        need(why, voters,
             tn__obstacle_of(seen, TN_OBSTACLE_CLOSED, seen->closed_of_all, seen->own));
    }
    for (uint32_t i = 0; i < seen->groups_count + seen->unopened_count; i++) {
        const struct tn__seen_group *group = &seen->groups[i];
        if (is_placed(group)) {
            need_for_group(seen, group, find_upcoming(seen, group), why);
        } else if (is_majority(~group->soundness.closed, voters)) { /* else it is not in use */
            need_for_group(seen, group, upcoming, why);
        }
    }
}

tn_member_set tn__plan_may_stop(const struct tn__seen *seen,
                                struct tn__obstacle why[TN_MEMBERS_MAX])
{
    tn_member_set members = tn__roster_members(seen->roster);
    tn_member_set may_stop = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        why[i] = done.why;
    }
    if (seen->is_current) {
        need_for_all(seen, why);
    } else {
        need(why, members, tn__plan_await_reading(seen).why);
    }
    for (uint32_t i = 0; i < seen->roster->count; i++) {
        why[i] = tn__plan_allow_for_own_links(seen, why[i]);
        why[i] = tn__plan_allow_for_start(seen, &seen->cluster, why[i]);
        may_stop |= why[i].kind == TN_OBSTACLE_NONE ? tn__member_bit(i) : 0;
    }
    return members & may_stop;
}
