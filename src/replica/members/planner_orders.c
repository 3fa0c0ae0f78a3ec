/* See planner_orders.h. */
#include "replica/members/planner_orders.h"

#include <string.h>

#include <tenure/error.h>

#include "base/feature_level.h"
#include "lease/quorum.h"
#include "replica/members/planner_dry_run.h"

static void begin_plan(const struct tn__seen *seen, struct tn__order_plan *plan)
{
    plan->proposes = TN_PROPOSE_NOTHING;
    plan->roster = *seen->roster;
    plan->why = (struct tn__obstacle){0};
}

/* Give the order this result and obstacle, and propose nothing. */
static int answer_with(const struct tn__seen *seen, struct tn__order_plan *plan, int error,
                       enum tn__obstacle_kind kind, uint32_t key, tn_member_set members)
{
    plan->proposes = TN_PROPOSE_NOTHING;
    plan->why = tn__obstacle_of(seen, kind, key, members);
    return error;
}

int tn__plan_await_reading(const struct tn__seen *seen, struct tn__order_plan *plan)
{
    plan->why = tn__plan_quorum(seen, &seen->cluster);
    return plan->why.kind != TN_OBSTACLE_NONE
               ? TN_ERROR_BUSY
               : answer_with(seen, plan, TN_ERROR_BUSY, TN_OBSTACLE_READING, TN_NO_GROUP, 0);
}

/* The change is committed. It is complete when the planner has no step left for `members`. */
static int await_end(const struct tn__seen *seen, const struct tn__seen_group *group,
                     tn_member_set members, struct tn__order_plan *plan)
{
    plan->why = tn__plan_obstacle(seen, group, members);
    return plan->why.kind == TN_OBSTACLE_NONE ? TN_OK : TN_ERROR_BUSY;
}

/* ---- Acceptance ------------------------------------------------------------------------------ */

/* The errors that programs get for the obstacles of a dry run. */
static int error_of(struct tn__obstacle why, bool is_of_group)
{
    bool is_of_cluster = why.group == TN_NO_GROUP;
    switch (why.kind) {
    case TN_OBSTACLE_LAST_VOTER:
        return is_of_cluster ? TN_ERROR_LAST_VOTER : TN_ERROR_ONLY_COPY;
    case TN_OBSTACLE_WITNESS_MAJORITY:
        return is_of_cluster || is_of_group ? TN_ERROR_LAST_VOTER : TN_ERROR_ONLY_COPY;
    case TN_OBSTACLE_OLD_LIST:
    case TN_OBSTACLE_TURN:
        return TN_ERROR_CONFLICT;
    default:
        return TN_ERROR_NO_QUORUM;
    }
}

/* Propose plan->roster, or plan->placement of `group`, if the dry runs allow it. `removed`: the
 * members that the order removes without a successor. */
static int propose(const struct tn__seen *seen, const struct tn__seen_group *group,
                   tn_member_set removed, struct tn__order_plan *plan)
{
    if (!seen->is_current) { /* G11: a group may need a member */
        return tn__plan_await_reading(seen, plan);
    }
    plan->why = tn__plan_dead_end(seen, plan, group);
    if (plan->why.kind == TN_OBSTACLE_NONE) {
        plan->why = tn__plan_quorum(seen, &seen->cluster);
    }
    if (plan->why.kind == TN_OBSTACLE_NONE && removed != 0) {
        plan->why = tn__plan_kept_vote(seen, plan, group, removed);
    }
    if (plan->why.kind != TN_OBSTACLE_NONE) {
        return error_of(plan->why, group != NULL);
    }
    plan->proposes = group != NULL ? TN_PROPOSE_PLACEMENT : TN_PROPOSE_ROSTER;
    plan->why = tn__obstacle_of(seen, TN_OBSTACLE_UNDER_WAY, TN_NO_GROUP, 0);
    return TN_ERROR_BUSY;
}

/* A sound voter keeps its copy until another one has it, even if it is leaving. So a learner can be
 * the only copy only when no such voter is left. */
static tn_member_set find_only_copies(const struct tn__seen_group *group, tn_member_set full_voters)
{
    bool is_kept = (full_voters & ~tn__unsound(group) & ~group->soundness.behind) != 0;
    return group->only_copy & (is_kept ? group->placement.voters : TN_ALL_MEMBERS);
}

/* X6, G11: withdraw the proposal if a group's data would go with a member. `removed` begin to
 * leave. `replaced` are taken for lost, so they can't hand a group over. */
static int keep_copies(const struct tn__seen *seen, tn_member_set removed, tn_member_set replaced,
                       struct tn__order_plan *plan)
{
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__seen_group *group = &seen->groups[i];
        tn_member_set full = group->placement.voters & ~seen->roster->witnesses;
        bool is_sole = group->placement.version != 0 && tn__members_in(full) == 1;
        tn_member_set sole = is_sole ? replaced & full : 0;
        tn_member_set needed = sole != 0 ? sole : removed & find_only_copies(group, full);
        if ((needed & group->soundness.absent) != 0 && group->unheard != 0 && sole == 0) {
            return answer_with(seen, plan, TN_ERROR_BUSY, TN_OBSTACLE_UNCONFIRMED,
                               group->placement.key, group->unheard);
        }
        if (needed != 0) {
            return answer_with(seen, plan, TN_ERROR_ONLY_COPY, TN_OBSTACLE_ONLY_COPY,
                               group->placement.key, needed);
        }
    }
    if ((removed & seen->cluster.only_copy) != 0) {
        return answer_with(seen, plan, TN_ERROR_ONLY_COPY, TN_OBSTACLE_CLOSED, seen->closed_group,
                           seen->own);
    }
    return TN_ERROR_BUSY;
}

int tn__plan_admission(const struct tn__seen *seen, const struct tn__newcomer *newcomer,
                       bool is_announced, struct tn__order_plan *plan)
{
    const struct tn__roster *roster = seen->roster;
    begin_plan(seen, plan);
    int error = is_announced ? tn__members_announce(roster, newcomer, &seen->view, &plan->roster)
                             : tn__members_admit(roster, newcomer, &seen->view, &plan->roster);
    if (error != TN_OK || plan->roster.version == roster->version) {
        return error;
    }
    tn_member_set replaced = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        replaced |= strcmp(roster->names[i], newcomer->name) == 0 ? tn__member_bit(i) : 0;
    }
    error = keep_copies(seen, replaced & ~roster->leaving, replaced, plan);
    return plan->why.kind == TN_OBSTACLE_NONE ? propose(seen, NULL, 0, plan) : error;
}

/* ---- Members of the cluster ------------------------------------------------------------------ */

/* G6: a strict order (of etcd's API) does not queue. So withdraw the proposal unless this member's
 * vote is the next to change, and can change at once. If the wait is only short, the caller repeats
 * the order. */
static int demand_turn(const struct tn__seen *seen, tn_member_set member,
                       struct tn__order_plan *plan)
{
    const struct tn__roster *roster = &plan->roster;
    struct tn__seen leader = *seen;
    leader.roster = roster;
    leader.cluster.placement = tn__placement_of_all(roster, TN_NO_GROUP);
    leader.cluster.log.leads = true;
    /* Ignore what only delays an accepted order: these four conditions, placed groups, and closed
     * groups. */
    leader.unconfirmed = leader.fragile = leader.restarting = leader.cluster.log.silent = 0;
    leader.groups_count = 0;
    leader.groups = seen->scratch;
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        leader.groups[leader.groups_count] = seen->groups[i];
        leader.groups[leader.groups_count].soundness.closed = 0;
        leader.groups[leader.groups_count].log.silent = 0;
        leader.groups_count += seen->groups[i].placement.version == 0;
    }
    tn_member_set changing = (roster->leaving & roster->voters) | (roster->ready & ~roster->held);
    if (tn__plan_next(&leader, &leader.cluster, changing).member == member) {
        return TN_ERROR_BUSY;
    }
    plan->proposes = TN_PROPOSE_NOTHING;
    plan->why = tn__plan_obstacle(&leader, &leader.cluster, member);
    bool is_soon = plan->why.kind == TN_OBSTACLE_LEASE_WAIT
                       ? seen->may_change_soon
                       : seen->is_recent && plan->why.kind <= TN_OBSTACLE_UNCONFIRMED;
    return is_soon && (changing & member) != 0 ? TN_ERROR_BUSY : TN_ERROR_HELD;
}

static int plan_removal(const struct tn__seen *seen, tn_member_set member, bool is_strict,
                        struct tn__order_plan *plan)
{
    const struct tn__roster *roster = seen->roster;
    if (roster->voters == member) { /* the last voter can't leave, even if there is a learner */
        return answer_with(seen, plan, TN_ERROR_LAST_VOTER, TN_OBSTACLE_LAST_VOTER, TN_NO_GROUP,
                           member);
    }
    plan->roster.version++;
    tn__members_mark_leaving(&plan->roster, member);
    int error = propose(seen, NULL, member, plan);
    if (plan->proposes != TN_PROPOSE_NOTHING) {
        error = keep_copies(seen, member, 0, plan);
    }
    /* The operator must first decide whether the group keeps the voter that was to be replaced. */
    for (uint32_t i = 0; i < seen->groups_count && plan->proposes != TN_PROPOSE_NOTHING; i++) {
        const struct tn__obstacle why = tn__plan_failed_successor(seen, &seen->groups[i], member);
        if (why.kind != TN_OBSTACLE_NONE) {
            return answer_with(seen, plan, TN_ERROR_CONFLICT, why.kind, why.group, member);
        }
    }
    bool needs_turn = is_strict && (roster->voters & member) != 0;
    return plan->proposes != TN_PROPOSE_NOTHING && needs_turn ? demand_turn(seen, member, plan)
                                                              : error;
}

static int remove_member(const struct tn__seen *seen, struct tn__member_change *change,
                         tn_member_set member, struct tn__order_plan *plan)
{
    if ((seen->roster->leaving & member) != 0) {
        change->order.is_taken = true;
        return await_end(seen, &seen->cluster, member, plan);
    }
    if (change->order.is_taken /* and cancelled */ ||
        (change->version != 0 && change->version != seen->roster->version && !change->is_strict)) {
        return TN_ERROR_CONFLICT;
    }
    return plan_removal(seen, member, change->is_strict, plan);
}

static int promote_member(const struct tn__seen *seen, tn_member_set member,
                          struct tn__order_plan *plan)
{
    const struct tn__roster *roster = seen->roster;
    if (((roster->wanted | roster->voters) & member) != 0) {
        return await_end(seen, &seen->cluster, member, plan);
    }
    if ((roster->ready & member) == 0) {
        return answer_with(seen, plan, TN_ERROR_HELD, TN_OBSTACLE_CATCHING_UP, TN_NO_GROUP, member);
    }
    plan->roster.version++;
    plan->roster.held &= ~member;
    plan->roster.wanted |= member;
    int error = propose(seen, NULL, 0, plan);
    return plan->proposes != TN_PROPOSE_NOTHING ? demand_turn(seen, member, plan) : error;
}

static int move_member(const struct tn__seen *seen, uint32_t place, const char *address,
                       struct tn__order_plan *plan)
{
    const struct tn__roster *roster = seen->roster;
    if (!tn__name_valid(address, TN_ADDRESS_BYTES_MAX)) {
        return TN_ERROR_INVALID;
    }
    if ((roster->pinned >> place & 1U) != 0 && strcmp(roster->addresses[place], address) == 0) {
        return TN_OK;
    }
    tn__members_move(roster, place, address, &plan->roster);
    plan->roster.pinned |= tn__member_bit(place);
    return propose(seen, NULL, 0, plan);
}

/* After a cancelled removal, the member also stays in the groups in which it still votes. */
static int stay_in_groups(const struct tn__seen *seen, tn_member_set member,
                          struct tn__order_plan *plan)
{
    if (!seen->is_current) {
        return tn__plan_await_reading(seen, plan);
    }
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__seen_group *group = &seen->groups[i];
        if ((group->placement.leaving & group->placement.voters & member) != 0) {
            plan->placement = tn__placement_change(&group->placement, member, 0);
            plan->proposes = TN_PROPOSE_PLACEMENT;
            return TN_ERROR_BUSY;
        }
    }
    return TN_OK;
}

/* Z4: cancel a member's change. A leaving member stays, and a learner leaves. The order's
 * `added_places` and `removed_places` record which of the two was proposed. */
static int cancel_member(const struct tn__seen *seen, struct tn__members_order *order,
                         uint32_t place, struct tn__order_plan *plan)
{
    const struct tn__roster *roster = seen->roster;
    tn_member_set member = tn__member_bit(place);
    bool leaves = (roster->leaving & member) != 0;
    bool votes = (roster->voters & member) != 0;
    if (leaves ? order->removed_places != 0 : order->added_places != 0) {
        return leaves ? TN_OK : stay_in_groups(seen, member, plan);
    }
    if (tn__roster_namesakes(roster, place) != 0) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_REPLACED, TN_NO_GROUP,
                           member);
    }
    if ((tn__plan_changing(roster) & member) == 0 && order->removed_places == 0) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_NOTHING_PENDING, TN_NO_GROUP,
                           member);
    }
    if (leaves != votes) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_TOO_LATE, TN_NO_GROUP,
                           member);
    }
    if (!leaves) {
        int error = plan_removal(seen, member, false, plan);
        order->removed_places |= plan->proposes != TN_PROPOSE_NOTHING ? member : 0;
        return error;
    }
    if (seen->level < TN_FEATURE_CANCELLING) {
        return TN_ERROR_VERSION;
    }
    plan->roster.version++;
    plan->roster.leaving &= ~member;
    if (!tn__plan_keeps_lists(seen, &plan->roster, roster->voters)) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_OLD_LIST, TN_NO_GROUP,
                           member);
    }
    int error = propose(seen, NULL, 0, plan);
    order->added_places |= plan->proposes != TN_PROPOSE_NOTHING ? member : 0;
    return error;
}

int tn__plan_member_order(const struct tn__seen *seen, struct tn__member_change *change,
                          struct tn__order_plan *plan)
{
    struct tn__members_order *order = &change->order;
    int32_t found = tn__roster_find(seen->roster, order->member);
    begin_plan(seen, plan);
    if (found < 0) { /* an id is never given again */
        bool has_left = change->is_strict ? order->member <= seen->roster->last_id
                                          : order->is_taken || order->proposed_in != 0;
        bool is_wished = order->kind == TN_ORDER_REMOVE || order->removed_places != 0;
        return has_left && is_wished ? TN_OK : TN_ERROR_NOT_FOUND;
    }
    uint32_t place = (uint32_t)found;
    if (order->kind == TN_ORDER_REMOVE) {
        return remove_member(seen, change, tn__member_bit(place), plan);
    }
    if (order->kind == TN_ORDER_CANCEL) {
        return cancel_member(seen, order, place, plan);
    }
    if ((seen->roster->leaving >> place & 1U) != 0) {
        return TN_ERROR_NOT_FOUND;
    }
    return order->kind == TN_ORDER_PROMOTE ? promote_member(seen, tn__member_bit(place), plan)
                                           : move_member(seen, place, order->address, plan);
}

/* ---- Members of a group ---------------------------------------------------------------------- */

static bool has_order(const struct tn__placement *placement, const struct tn__members_order *order)
{
    tn_member_set staying = placement->members & ~placement->leaving;
    return placement->version != 0 && (order->added_places & ~staying) == 0 &&
           (order->removed_places & staying) == 0;
}

/* Which of these names may have meant a predecessor, which is in the group, too? A remedy names the
 * removal of a successor only if that one is a witness, is away, or has a fault. */
static tn_member_set find_ambiguous(const struct tn__seen *seen, const struct tn__seen_group *group,
                                    tn_member_set removed)
{
    tn_member_set ambiguous = 0;
    removed &= group->placement.members & ~group->placement.leaving & ~seen->roster->witnesses &
               ~group->soundness.absent & ~group->soundness.faulty;
    for (; removed != 0; removed &= removed - 1) {
        tn_member_set others = tn__roster_namesakes(seen->roster, (uint32_t)__builtin_ctz(removed));
        ambiguous |= (others & group->placement.members) != 0 ? tn__first_member(removed) : 0;
    }
    return ambiguous;
}

/* The names are resolved until the cluster has taken the order. Later, a removed member may be gone
 * from the roster, and its name may be another one's. */
static int change_group(const struct tn__seen *seen, const struct tn__seen_group *group,
                        struct tn__members_order *order, struct tn__order_plan *plan)
{
    const struct tn__roster *roster = seen->roster;
    if (!order->is_taken) {
        int error = tn__roster_find_names(roster, order->added, &order->added_places);
        error = error == TN_OK
                    ? tn__roster_find_names(roster, order->removed, &order->removed_places)
                    : error;
        if (error != TN_OK || (order->added_places & order->removed_places) != 0) {
            return error != TN_OK ? error : TN_ERROR_INVALID;
        }
    }
    tn_member_set added = order->added_places;
    if ((added & group->soundness.deleted) != 0) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_DELETED, group->placement.key,
                           added & group->soundness.deleted);
    }
    if (has_order(&group->placement, order)) {
        order->is_taken = true;
        return await_end(seen, group, added | order->removed_places, plan);
    }
    if (order->is_taken || (added & roster->leaving) != 0) {
        return order->is_taken ? TN_ERROR_CONFLICT : TN_ERROR_NOT_FOUND;
    }
    tn_member_set ambiguous = added == 0 ? find_ambiguous(seen, group, order->removed_places) : 0;
    if (ambiguous != 0) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_REPLACED,
                           group->placement.key, ambiguous);
    }
    plan->placement = tn__placement_change(&group->placement, added, order->removed_places);
    return propose(seen, group, added == 0 ? order->removed_places : 0, plan);
}

/* Z4. The leavers stay, and the learners that wait for their votes leave. */
static int cancel_group(const struct tn__seen *seen, const struct tn__seen_group *group,
                        struct tn__members_order *order, struct tn__order_plan *plan)
{
    const struct tn__placement *placement = &group->placement;
    uint32_t key = placement->key;
    tn_member_set leavers = placement->version != 0 ? placement->leaving : 0;
    tn_member_set learners = placement->version != 0 ? tn__plan_awaited(seen, group) : 0;
    tn_member_set leave_cluster = placement->leaving & seen->roster->leaving;
    if (order->proposed_in != 0 && has_order(placement, order)) {
        return TN_OK;
    }
    if ((leavers & ~placement->voters) != 0) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_TOO_LATE, key,
                           leavers & ~placement->voters);
    }
    if ((leavers & group->soundness.deleted) != 0) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_DELETED, key,
                           leavers & group->soundness.deleted);
    }
    if (leave_cluster != 0 && (leavers | learners) == (leavers & leave_cluster)) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_LEAVES_CLUSTER, key,
                           leave_cluster);
    }
    if ((leavers | learners) == 0) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_NOTHING_PENDING, key, 0);
    }
    order->added_places = leavers & ~leave_cluster;
    order->removed_places = learners;
    plan->placement = tn__placement_change(placement, order->added_places, learners);
    int error = propose(seen, group, 0, plan);
    /* Z6: the learners are needed in place of a member that leaves the cluster. */
    bool are_needed = error == TN_ERROR_ONLY_COPY || error == TN_ERROR_LAST_VOTER;
    if (are_needed && leave_cluster != 0) {
        return answer_with(seen, plan, TN_ERROR_CONFLICT, TN_OBSTACLE_LEAVES_CLUSTER, key,
                           leave_cluster);
    }
    return error;
}

static int dissolve_group(const struct tn__seen *seen, const struct tn__seen_group *group,
                          bool has_leader, struct tn__order_plan *plan)
{
    uint32_t key = group->placement.key;
    plan->why = tn__plan_quorum(seen, &seen->cluster);
    if (plan->why.kind != TN_OBSTACLE_NONE) {
        return TN_ERROR_NO_QUORUM;
    }
    if (has_leader && tn__plan_quorum(seen, group).kind == TN_OBSTACLE_NONE) {
        return answer_with(seen, plan, TN_ERROR_HELD, TN_OBSTACLE_HAS_LEADER, key, 0);
    }
    plan->placement = (struct tn__placement){.key = key};
    plan->proposes = TN_PROPOSE_PLACEMENT;
    return TN_ERROR_BUSY;
}

int tn__plan_group_order(const struct tn__seen *seen, const struct tn__seen_group *group,
                         bool has_leader, struct tn__members_order *order,
                         struct tn__order_plan *plan)
{
    begin_plan(seen, plan);
    if (group->placement.members == 0) {
        return order->kind == TN_ORDER_DISSOLVE_GROUP ? TN_OK : TN_ERROR_NOT_FOUND;
    }
    if (order->kind == TN_ORDER_DISSOLVE_GROUP) {
        return dissolve_group(seen, group, has_leader, plan);
    }
    return order->kind == TN_ORDER_CANCEL_GROUP ? cancel_group(seen, group, order, plan)
                                                : change_group(seen, group, order, plan);
}
