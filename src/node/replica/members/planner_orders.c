/* See planner_orders.h. */
#include "node/replica/members/planner_orders.h"
#include "node/replica/members/refounding.h"

#include <string.h>

#include "paxos/lease/quorum.h"
#include "node/replica/members/planner_dry_run.h"

static struct tn__order_verdict refuse_order(const struct tn__seen *seen, int error,
                                             enum tn__obstacle_kind kind, uint32_t key,
                                             tn_member_set members)
{
    return (struct tn__order_verdict){TN_PLAN_REFUSED, error,
                                      tn__obstacle_of(seen, kind, key, members)};
}

/* REFUSED, or DONE if `why` is no obstacle. */
static struct tn__order_verdict refuse_for(int error, struct tn__obstacle why)
{
    return why.kind != TN_OBSTACLE_NONE ? (struct tn__order_verdict){TN_PLAN_REFUSED, error, why}
                                        : tn__order_verdict_of(TN_OK);
}

static struct tn__order_verdict delay_order(struct tn__obstacle why)
{
    return (struct tn__order_verdict){.kind = TN_PLAN_WAIT, .why = why};
}

static struct tn__order_verdict proposing(enum tn__order_verdict_kind kind)
{
    return (struct tn__order_verdict){.kind = kind,
                                      .why = {.kind = TN_OBSTACLE_UNDER_WAY, .group = TN_NO_GROUP}};
}

/* A function with "check" in its name returns DONE if it has no objection. The result is that
 * objection to a proposal, or else `verdict`. */
static struct tn__order_verdict unless(struct tn__order_verdict objection,
                                       struct tn__order_verdict verdict)
{
    return objection.kind != TN_PLAN_DONE ? objection : verdict;
}

struct tn__order_verdict tn__plan_await_reading(const struct tn__seen *seen)
{
    const struct tn__obstacle quorum = tn__plan_quorum(seen, &seen->cluster);
    return delay_order(quorum.kind != TN_OBSTACLE_NONE
                           ? quorum
                           : tn__obstacle_of(seen, TN_OBSTACLE_READING, TN_NO_GROUP, 0));
}

struct tn__order_verdict tn__plan_read_order(const struct tn__seen *seen)
{
    const struct tn__obstacle why =
        tn__plan_allow_for_own_fault(seen, &seen->cluster, tn__plan_await_reading(seen).why);
    return why.kind == TN_OBSTACLE_READING ? delay_order(why) : refuse_for(TN_ERROR_NO_QUORUM, why);
}

/* The change is committed. It is complete when the planner has no step left for `members`. */
static struct tn__order_verdict await_end(const struct tn__seen *seen,
                                          const struct tn__seen_group *group, tn_member_set members)
{
    const struct tn__obstacle why = tn__plan_cause(seen, group, members);
    return why.kind != TN_OBSTACLE_NONE ? delay_order(why) : tn__order_verdict_of(TN_OK);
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

/* Propose the roster, or the placement of `group`, if the dry runs allow it. `removed`: the members
 * that the order removes without a successor. */
static struct tn__order_verdict propose(const struct tn__seen *seen,
                                        const struct tn__seen_group *group, tn_member_set removed,
                                        const struct tn__proposal *proposal)
{
    if (!seen->is_current) { /* G11: a group may need a member */
        return tn__plan_await_reading(seen);
    }
    struct tn__obstacle why = tn__plan_dead_end(seen, proposal, group);
    if (why.kind == TN_OBSTACLE_NONE) {
        why = tn__plan_quorum(seen, &seen->cluster);
    }
    if (why.kind == TN_OBSTACLE_NONE && removed != 0) {
        why = tn__plan_kept_vote(seen, proposal, group, removed);
    }
    if (why.kind != TN_OBSTACLE_NONE) {
        return refuse_for(error_of(why, group != NULL), why);
    }
    return proposing(group != NULL ? TN_PLAN_PROPOSE_PLACEMENT : TN_PLAN_PROPOSE_ROSTER);
}

/* A sound voter keeps its copy until another one has it, even if it is leaving. So a learner can be
 * the only copy only when no such voter is left. */
static tn_member_set find_only_copies(const struct tn__seen_group *group, tn_member_set full_voters)
{
    bool is_kept = (full_voters & ~tn__unsound(group) & ~group->soundness.behind) != 0;
    return group->only_copy & (is_kept ? group->placement.voters : TN_ALL_MEMBERS);
}

/* Z6: the full voters that stay, and are about to get all that the only copy has. A leader leaves
 * such a member out of its list of copies until it has heard from it, or while it fetches slots. */
static tn_member_set find_coming_copies(const struct tn__seen_group *group,
                                        tn_member_set full_voters, tn_member_set only_copies)
{
    tn_member_set able = ~tn__unsound(group) & ~group->soundness.behind;
    bool is_there = only_copies != 0 && (only_copies & group->soundness.absent) == 0;
    return is_there ? full_voters & able & ~only_copies & ~group->placement.leaving : 0;
}

/* X6, G11: would a group's data go with a member? `removed` begin to leave. `replaced` are taken
 * for lost, so they can't hand a group over. */
static struct tn__order_verdict check_copies(const struct tn__seen *seen, tn_member_set removed,
                                             tn_member_set replaced)
{
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__seen_group *group = &seen->groups[i];
        uint32_t key = group->placement.key;
        tn_member_set full = group->placement.voters & ~seen->roster->witnesses;
        bool is_sole = group->placement.version != 0 && tn__members_in(full) == 1;
        tn_member_set sole = is_sole ? replaced & full : 0;
        tn_member_set needed = sole != 0 ? sole : removed & find_only_copies(group, full);
        bool is_uncertain =
            sole == 0 && (needed & group->soundness.absent) != 0 && group->unheard != 0;
        if (is_uncertain) {
            return delay_order(tn__obstacle_of(seen, TN_OBSTACLE_UNCONFIRMED, key, group->unheard));
        }
        tn_member_set coming = find_coming_copies(group, full, needed);
        if (coming != 0) {
            return delay_order(tn__obstacle_of(seen, TN_OBSTACLE_CATCHING_UP, key, coming));
        }
        if (needed != 0) {
            return refuse_order(seen, TN_ERROR_ONLY_COPY, TN_OBSTACLE_ONLY_COPY, key, needed);
        }
    }
    if ((removed & seen->cluster.only_copy) != 0) {
        return refuse_order(seen, TN_ERROR_ONLY_COPY, TN_OBSTACLE_CLOSED, seen->closed_group,
                            seen->own);
    }
    return tn__order_verdict_of(TN_OK);
}

struct tn__order_verdict tn__plan_admission(const struct tn__seen *seen,
                                            const struct tn__newcomer *newcomer, bool is_announced,
                                            struct tn__proposal *proposal)
{
    const struct tn__roster *roster = seen->roster;
    struct tn__roster *next = &proposal->roster;
    int error = is_announced ? tn__members_announce(roster, newcomer, &seen->view, next)
                             : tn__members_admit(roster, newcomer, &seen->view, next);
    if (error != TN_OK || next->version == roster->version) {
        return tn__order_verdict_of(error);
    }
    tn_member_set replaced = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        replaced |= strcmp(roster->names[i], newcomer->name) == 0 ? tn__member_bit(i) : 0;
    }
    return unless(check_copies(seen, replaced & ~roster->leaving, replaced),
                  propose(seen, NULL, 0, proposal));
}

/* ---- Members of the cluster ------------------------------------------------------------------ */

/* G6: a strict order (of etcd's API) does not queue. So is this member's vote the next to change in
 * `roster`, and can it change at once? If the wait is only short, the caller repeats the order. */
static struct tn__order_verdict check_turn(const struct tn__seen *seen, tn_member_set member,
                                           const struct tn__roster *roster)
{
    const struct tn__seen leader = tn__plan_strict_view(seen, roster);
    tn_member_set changing = (roster->leaving & roster->voters) | (roster->ready & ~roster->held);
    if (tn__plan_next(&leader, &leader.cluster, changing).member == member) {
        return tn__order_verdict_of(TN_OK);
    }
    const struct tn__obstacle why = tn__plan_obstacle(&leader, &leader.cluster, member);
    bool is_near = tn__obstacle_distance(why.kind) == TN_DISTANCE_NEAR;
    bool is_soon =
        why.kind == TN_OBSTACLE_LEASE_WAIT ? seen->may_change_soon : seen->is_recent && is_near;
    return is_soon && (changing & member) != 0
               ? delay_order(why)
               : (struct tn__order_verdict){TN_PLAN_REFUSED, TN_ERROR_HELD, why};
}

/* Z2: was this member to replace a voter of a group? Then the operator must first decide whether
 * the group keeps that voter. */
static struct tn__order_verdict check_successions(const struct tn__seen *seen, tn_member_set member)
{
    struct tn__obstacle why = {0};
    for (uint32_t i = 0; i < seen->groups_count && why.kind == TN_OBSTACLE_NONE; i++) {
        why = tn__plan_failed_successor(seen, &seen->groups[i], member);
    }
    return refuse_for(TN_ERROR_CONFLICT, why);
}

static struct tn__order_verdict plan_removal(const struct tn__seen *seen, tn_member_set member,
                                             bool is_strict, struct tn__proposal *proposal)
{
    const struct tn__roster *roster = seen->roster;
    if (roster->voters == member) { /* the last voter can't leave, even if there is a learner */
        return refuse_order(seen, TN_ERROR_LAST_VOTER, TN_OBSTACLE_LAST_VOTER, TN_NO_GROUP, member);
    }
    proposal->roster.version++;
    tn__members_mark_leaving(&proposal->roster, member);
    struct tn__order_verdict verdict = propose(seen, NULL, member, proposal);
    if (tn__order_proposes(verdict)) {
        verdict =
            unless(check_copies(seen, member, 0), unless(check_successions(seen, member), verdict));
    }
    bool needs_turn = tn__order_proposes(verdict) && is_strict && (roster->voters & member) != 0;
    return needs_turn ? unless(check_turn(seen, member, &proposal->roster), verdict) : verdict;
}

static struct tn__order_verdict remove_member(const struct tn__seen *seen,
                                              struct tn__member_change *change,
                                              tn_member_set member, struct tn__proposal *proposal)
{
    if ((seen->roster->leaving & member) != 0) {
        change->order.is_taken = true;
        return await_end(seen, &seen->cluster, member);
    }
    bool is_cancelled = change->order.is_taken;
    bool is_outdated =
        change->version != 0 && change->version != seen->roster->version && !change->is_strict;
    if (is_cancelled || is_outdated) {
        return tn__order_verdict_of(TN_ERROR_CONFLICT);
    }
    return plan_removal(seen, member, change->is_strict, proposal);
}

static struct tn__order_verdict promote_member(const struct tn__seen *seen, tn_member_set member,
                                               struct tn__proposal *proposal)
{
    const struct tn__roster *roster = seen->roster;
    if (((roster->wanted | roster->voters) & member) != 0) {
        return await_end(seen, &seen->cluster, member);
    }
    if ((roster->ready & member) == 0) {
        return refuse_order(seen, TN_ERROR_HELD, TN_OBSTACLE_CATCHING_UP, TN_NO_GROUP, member);
    }
    proposal->roster.version++;
    proposal->roster.held &= ~member;
    proposal->roster.wanted |= member;
    const struct tn__order_verdict verdict = propose(seen, NULL, 0, proposal);
    return tn__order_proposes(verdict)
               ? unless(check_turn(seen, member, &proposal->roster), verdict)
               : verdict;
}

static struct tn__order_verdict move_member(const struct tn__seen *seen, uint32_t place,
                                            const char *address, struct tn__proposal *proposal)
{
    const struct tn__roster *roster = seen->roster;
    if (!tn__name_valid(address, TN_ADDRESS_BYTES_MAX)) {
        return tn__order_verdict_of(TN_ERROR_INVALID);
    }
    if ((roster->pinned >> place & 1U) != 0 && strcmp(roster->addresses[place], address) == 0) {
        return tn__order_verdict_of(TN_OK);
    }
    tn__members_move(roster, place, address, &proposal->roster);
    proposal->roster.pinned |= tn__member_bit(place);
    return propose(seen, NULL, 0, proposal);
}

/* After a cancelled removal, the member also stays in the groups in which it still votes. */
static struct tn__order_verdict stay_in_groups(const struct tn__seen *seen, tn_member_set member,
                                               struct tn__proposal *proposal)
{
    if (!seen->is_current) {
        return tn__plan_await_reading(seen);
    }
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__seen_group *group = &seen->groups[i];
        if ((group->placement.leaving & group->placement.voters & member) != 0) {
            proposal->placement = tn__placement_change(&group->placement, member, 0);
            return proposing(TN_PLAN_PROPOSE_PLACEMENT);
        }
    }
    return tn__order_verdict_of(TN_OK);
}

/* Z4: cancel a member's change. A leaving member stays, and a learner leaves. The order's
 * `added_places` and `removed_places` record which of the two was proposed. */
static struct tn__order_verdict cancel_member(const struct tn__seen *seen,
                                              struct tn__members_order *order, uint32_t place,
                                              struct tn__proposal *proposal)
{
    const struct tn__roster *roster = seen->roster;
    tn_member_set member = tn__member_bit(place);
    bool leaves = (roster->leaving & member) != 0;
    bool votes = (roster->voters & member) != 0;
    bool is_decided = leaves ? order->removed_places != 0 : order->added_places != 0;
    if (is_decided) {
        return leaves ? tn__order_verdict_of(TN_OK) : stay_in_groups(seen, member, proposal);
    }
    if (tn__roster_namesakes(roster, place) != 0) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_REPLACED, TN_NO_GROUP, member);
    }
    if ((tn__plan_changing(roster) & member) == 0 && order->removed_places == 0) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_NOTHING_PENDING, TN_NO_GROUP,
                            member);
    }
    if (leaves != votes) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_TOO_LATE, TN_NO_GROUP, member);
    }
    if (!leaves) {
        const struct tn__order_verdict verdict = plan_removal(seen, member, false, proposal);
        order->removed_places |= tn__order_proposes(verdict) ? member : 0;
        return verdict;
    }
    proposal->roster.version++;
    proposal->roster.leaving &= ~member;
    if (!tn__plan_keeps_lists(seen, &proposal->roster, roster->voters)) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_OLD_LIST, TN_NO_GROUP, member);
    }
    const struct tn__order_verdict verdict = propose(seen, NULL, 0, proposal);
    order->added_places |= tn__order_proposes(verdict) ? member : 0;
    return verdict;
}

struct tn__order_verdict tn__plan_member_order(const struct tn__seen *seen,
                                               struct tn__member_change *change,
                                               struct tn__proposal *proposal)
{
    struct tn__members_order *order = &change->order;
    int32_t found = tn__roster_find(seen->roster, order->member);
    proposal->roster = *seen->roster;
    if (found < 0) { /* an id is never given again */
        bool has_left = change->is_strict ? order->member <= seen->roster->last_id
                                          : order->is_taken || order->proposed_in != 0;
        bool is_wished = order->kind == TN_ORDER_REMOVE || order->removed_places != 0;
        return tn__order_verdict_of(has_left && is_wished ? TN_OK : TN_ERROR_NOT_FOUND);
    }
    uint32_t place = (uint32_t)found;
    if (order->kind == TN_ORDER_REMOVE) {
        return remove_member(seen, change, tn__member_bit(place), proposal);
    }
    if (order->kind == TN_ORDER_CANCEL) {
        return cancel_member(seen, order, place, proposal);
    }
    if ((seen->roster->leaving >> place & 1U) != 0) {
        return tn__order_verdict_of(TN_ERROR_NOT_FOUND);
    }
    return order->kind == TN_ORDER_PROMOTE ? promote_member(seen, tn__member_bit(place), proposal)
                                           : move_member(seen, place, order->address, proposal);
}

/* ---- Members of a group ---------------------------------------------------------------------- */

static bool has_order(const struct tn__placement *placement, const struct tn__members_order *order)
{
    tn_member_set staying = placement->members & ~placement->leaving;
    return placement->version != 0 && (order->added_places & ~staying) == 0 &&
           (order->removed_places & staying) == 0;
}

/* Which of these names may have meant a predecessor, which is in the group, too? A remedy names the
 * removal of a successor only if that one is a witness, is away, is slow, or has a fault. */
static tn_member_set find_ambiguous(const struct tn__seen *seen, const struct tn__seen_group *group,
                                    tn_member_set removed)
{
    tn_member_set ambiguous = 0;
    removed &= group->placement.members & ~group->placement.leaving & ~seen->roster->witnesses &
               ~(group->soundness.absent | group->soundness.faulty | group->soundness.slow |
                 group->halted);
    for (; removed != 0; removed &= removed - 1) {
        tn_member_set others = tn__roster_namesakes(seen->roster, (uint32_t)__builtin_ctz(removed));
        ambiguous |= (others & group->placement.members) != 0 ? tn__first_member(removed) : 0;
    }
    return ambiguous;
}

/* The names are resolved until the cluster has taken the order. Later, a removed member may be gone
 * from the roster, and its name may be another one's. */
static struct tn__order_verdict change_group(const struct tn__seen *seen,
                                             const struct tn__seen_group *group,
                                             struct tn__members_order *order,
                                             struct tn__proposal *proposal)
{
    const struct tn__roster *roster = seen->roster;
    if (!order->is_taken) {
        int error = tn__roster_find_names(roster, order->added, &order->added_places);
        error = error == TN_OK
                    ? tn__roster_find_names(roster, order->removed, &order->removed_places)
                    : error;
        if (error != TN_OK || (order->added_places & order->removed_places) != 0) {
            return tn__order_verdict_of(error != TN_OK ? error : TN_ERROR_INVALID);
        }
    }
    tn_member_set added = order->added_places;
    if ((added & group->soundness.deleted) != 0) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_DELETED, group->placement.key,
                            added & group->soundness.deleted);
    }
    if (has_order(&group->placement, order)) {
        order->is_taken = true;
        return await_end(seen, group, added | order->removed_places);
    }
    if (order->is_taken || (added & roster->leaving) != 0) {
        return tn__order_verdict_of(order->is_taken ? TN_ERROR_CONFLICT : TN_ERROR_NOT_FOUND);
    }
    tn_member_set ambiguous = added == 0 ? find_ambiguous(seen, group, order->removed_places) : 0;
    if (ambiguous != 0) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_REPLACED, group->placement.key,
                            ambiguous);
    }
    proposal->placement = tn__placement_change(&group->placement, added, order->removed_places);
    return propose(seen, group, added == 0 ? order->removed_places : 0, proposal);
}

/* Z4. The leavers stay, and the learners that wait for their votes leave. */
static struct tn__order_verdict cancel_group(const struct tn__seen *seen,
                                             const struct tn__seen_group *group,
                                             struct tn__members_order *order,
                                             struct tn__proposal *proposal)
{
    const struct tn__placement *placement = &group->placement;
    uint32_t key = placement->key;
    tn_member_set leavers = placement->version != 0 ? placement->leaving : 0;
    tn_member_set learners = placement->version != 0 ? tn__plan_awaited(seen, group) : 0;
    tn_member_set leave_cluster = placement->leaving & seen->roster->leaving;
    if (order->proposed_in != 0 && has_order(placement, order)) {
        return tn__order_verdict_of(TN_OK);
    }
    if ((leavers & ~placement->voters) != 0) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_TOO_LATE, key,
                            leavers & ~placement->voters);
    }
    if ((leavers & group->soundness.deleted) != 0) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_DELETED, key,
                            leavers & group->soundness.deleted);
    }
    bool has_own_change = (learners | (leavers & ~leave_cluster)) != 0;
    if (leave_cluster != 0 && !has_own_change) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_LEAVES_CLUSTER, key,
                            leave_cluster);
    }
    if ((leavers | learners) == 0) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_NOTHING_PENDING, key, 0);
    }
    order->added_places = leavers & ~leave_cluster;
    order->removed_places = learners;
    proposal->placement = tn__placement_change(placement, order->added_places, learners);
    const struct tn__order_verdict verdict = propose(seen, group, 0, proposal);
    /* Z6: the learners are needed in place of a member that leaves the cluster. */
    bool are_needed = verdict.error == TN_ERROR_ONLY_COPY || verdict.error == TN_ERROR_LAST_VOTER;
    if (are_needed && leave_cluster != 0) {
        return refuse_order(seen, TN_ERROR_CONFLICT, TN_OBSTACLE_LEAVES_CLUSTER, key,
                            leave_cluster);
    }
    return verdict;
}

static struct tn__order_verdict dissolve_group(const struct tn__seen *seen,
                                               const struct tn__seen_group *group, bool has_leader,
                                               struct tn__proposal *proposal)
{
    uint32_t key = group->placement.key;
    const struct tn__obstacle quorum = tn__plan_quorum(seen, &seen->cluster);
    if (quorum.kind != TN_OBSTACLE_NONE) {
        return refuse_for(TN_ERROR_NO_QUORUM, quorum);
    }
    if (has_leader && tn__plan_quorum(seen, group).kind == TN_OBSTACLE_NONE) {
        return refuse_order(seen, TN_ERROR_HELD, TN_OBSTACLE_HAS_LEADER, key, 0);
    }
    proposal->placement = (struct tn__placement){.key = key};
    return proposing(TN_PLAN_PROPOSE_PLACEMENT);
}

struct tn__order_verdict tn__plan_group_order(const struct tn__seen *seen,
                                              const struct tn__seen_group *group, bool has_leader,
                                              struct tn__members_order *order,
                                              struct tn__proposal *proposal)
{
    proposal->roster = *seen->roster;
    if (order->kind == TN_ORDER_DISSOLVE_GROUP && group->placement.awaits_refounding != 0) {
        return dissolve_group(seen, group, false, proposal); /* G12.held */
    }
    if (group->placement.awaits_refounding != 0) {
        order->hindrance = TN_HINDRANCE_AWAITED;
    }
    if (group->placement.members == 0) {
        return tn__order_verdict_of(order->kind == TN_ORDER_DISSOLVE_GROUP ? TN_OK
                                                                           : TN_ERROR_NOT_FOUND);
    }
    if (order->kind == TN_ORDER_DISSOLVE_GROUP) {
        return dissolve_group(seen, group, has_leader, proposal);
    }
    return order->kind == TN_ORDER_CANCEL_GROUP ? cancel_group(seen, group, order, proposal)
                                                : change_group(seen, group, order, proposal);
}
