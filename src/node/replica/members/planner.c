/* The next step of a change: see planner.h.
 *
 * Special cases of the rules in members.md:
 *   - Z2: in the cluster as a whole, a new member replaces an old one only if both have one name.
 *   - Z4: a removal can be cancelled while the member has its vote, unless a new member has its
 *     name.
 *   - J10: a removed member's own log may lag so far that it does not show the member as a voter.
 *     So the member first waits until each of its logs has caught up with the present roster.
 *   - G10: a member deletes nothing if the group's log has newer members than the placement that it
 *     knows. A member with a damaged WAL can't repair a group that it has left, so it never votes
 *     there again, unless that group is open and its data is deleted (V4).
 *   - G11: a dead member that a group may need as its leader delays its own removal, unless a new
 *     member has its name. A member without which a group's witnesses would be a majority can be
 *     replaced, but not just removed.
 *   - A proposal without effect is repeated, but not while the log still works on earlier ones. On
 *     slow disks the copies would pile up, and delay the next step. */
#include "node/replica/members/planner.h"

#include "node/replica/members/planner_internal.h"

/* Bounds a chain of waits. A leaving member may wait for its group, the group for a new member, and
 * the new member for another leaving one. */
#define TURNS_MAX 6U

/* ---- The end of a change --------------------------------------------------------------------- */

/* A step that a member of the cluster takes for itself. The coordinator takes it for a witness,
 * which may lack a group and so cannot know when the step is due. The coordinator also acts for an
 * unsound member. That member does not wait for this, because the others may see it as sound. */
static struct tn__step own_step(const struct tn__seen *seen, enum tn__step_kind kind,
                                tn_member_set member)
{
    tn_member_set witnesses = seen->roster->witnesses;
    if ((member & seen->own & ~witnesses) != 0) {
        return step_if(true, kind, &seen->cluster, member);
    }
    return (member & (tn__unsound(&seen->cluster) | witnesses)) != 0
               ? step_if(seen->coordinates, kind, &seen->cluster, member)
               : tn__plan_wait_for_actor(seen, member, under_way(&seen->cluster));
}

/* G6: a promotion is complete when all logs have stored it. */
static struct tn__step confirm_promotion(const struct tn__seen *seen, tn_member_set member)
{
    struct tn__step step = tn__plan_check_logs(seen, WITH_STORED);
    bool has_yet_to_move = (member & ~seen->moved & ~tn__unsound(&seen->cluster)) != 0;
    if (is_done(step) && has_yet_to_move) {
        return under_way(&seen->cluster);
    }
    return is_done(step) ? own_step(seen, TN_STEP_CONFIRM, member) : step;
}

/* J10, G11: the step that drops a leaving member from the roster. If that member will not come
 * back, the step does not wait until the logs have stored the change, because the member cannot
 * help with that. */
static struct tn__step release_from_cluster(const struct tn__seen *seen, tn_member_set member)
{
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__placement *placement = &seen->groups[i].placement;
        if (placement->version != 0 && (placement->members & member) != 0) {
            return waiting(seen, TN_OBSTACLE_TURN, placement->key, member);
        }
    }
    if (seen->has_never_voted && (member & seen->own & ~seen->roster->witnesses) != 0) {
        return (struct tn__step){.kind = TN_STEP_RELEASE, .member = member};
    }
    bool is_absent = (member & seen->cluster.soundness.absent) != 0;
    bool has_successor = tn__roster_is_replaced(seen->roster, (uint32_t)__builtin_ctz(member));
    bool is_gone = is_absent && ((member & seen->gone) != 0 || has_successor);
    struct tn__step step = tn__plan_check_logs(seen, is_gone ? WITH_LOST : WITH_LOST | WITH_STORED);
    if (!is_done(step)) {
        return step;
    }
    return own_step(seen, TN_STEP_RELEASE, member);
}

/* G10, Z2: the step that drops a leaving member from a group. It waits until the added members
 * vote, unless the member was replaced. The log of a replaced member does not count as a copy. */
static struct tn__step release_from_group(const struct tn__seen *seen,
                                          const struct tn__seen_group *group, tn_member_set member)
{
    bool is_replaced = tn__roster_is_replaced(seen->roster, (uint32_t)__builtin_ctz(member));
    tn_member_set awaited = is_replaced ? 0 : tn__plan_awaited_by(seen, group, member);
    if (awaited != 0) {
        return waiting(seen, TN_OBSTACLE_TURN, group->placement.key, awaited);
    }
    struct tn__step step = tn__plan_check_stored(seen, group);
    return is_done(step) ? step_if(group->log.leads, TN_STEP_RELEASE, group, member) : step;
}

/* ---- One step for many members --------------------------------------------------------------- */

/* Does this learner count as settled? It does if it needs a further request to get its vote, and no
 * leaving voter waits for it. */
static bool rests(const struct tn__seen *seen, const struct tn__seen_group *group,
                  tn_member_set candidate)
{
    return !is_cluster(group) && (group->placement.leaving & group->placement.voters) == 0 &&
           !is_done(tn__plan_check_goal(seen, group, candidate));
}

tn_member_set tn__plan_awaited(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    tn_member_set awaited = 0;
    for (tn_member_set left = candidates_of(seen, group); left != 0; left &= left - 1) {
        awaited |= rests(seen, group, tn__first_member(left)) ? 0 : tn__first_member(left);
    }
    return awaited;
}

static struct tn__step plan_member(const struct tn__seen *seen, const struct tn__seen_group *group,
                                   tn_member_set member)
{
    const struct tn__roster *roster = seen->roster;
    const struct tn__placement *placement = &group->placement;
    if ((placement->leaving & member) != 0) {
        return (placement->voters & member) != 0 ? tn__plan_take_vote(seen, group, member)
               : is_cluster(group)               ? release_from_cluster(seen, member)
                                                 : release_from_group(seen, group, member);
    }
    if ((candidates_of(seen, group) & member) != 0) {
        return rests(seen, group, member) ? done : tn__plan_give_vote(seen, group, member);
    }
    if (is_cluster(group) && (roster->wanted & member) != 0) {
        return confirm_promotion(seen, member);
    }
    bool is_held = is_cluster(group) && (roster->held & seen->own & member) != 0;
    bool could_vote = seen->has_caught_up && (seen->restarting & member) == 0;
    return is_held && !could_vote ? (struct tn__step){.kind = TN_STEP_FALL_BEHIND, .member = member}
                                  : done;
}

/* Return the first possible step for these members, or else the first obstacle. An unsound leaving
 * member goes first, and a sound one last. A full member gets its vote before a witness, which
 * would otherwise have to keep the log. */
static struct tn__step plan_members(const struct tn__seen *seen, const struct tn__seen_group *group,
                                    tn_member_set members)
{
    const struct tn__placement *placement = &group->placement;
    tn_member_set leavers = placement->leaving & placement->voters;
    tn_member_set candidates = candidates_of(seen, group);
    const tn_member_set ranks[] = {leavers & tn__unsound(group),
                                   candidates & seen->roster->wanted,
                                   candidates & ~seen->roster->witnesses,
                                   candidates,
                                   leavers,
                                   placement->leaving | seen->roster->wanted | seen->roster->held};
    struct tn__step first = done;
    members &= placement->members;
    for (size_t i = 0; i < sizeof(ranks) / sizeof(ranks[0]); members &= ~ranks[i++]) {
        for (tn_member_set left = members & ranks[i]; left != 0; left &= left - 1) {
            const struct tn__step step = plan_member(seen, group, tn__first_member(left));
            if (tn__step_acts(step)) {
                return step;
            }
            first = is_done(first) ? step : first;
        }
    }
    return first;
}

static struct tn__step plan_cluster(const struct tn__seen *seen, tn_member_set members)
{
    const struct tn__step log = tn__plan_log(seen, &seen->cluster);
    if (tn__step_acts(log) || log.why.kind == TN_OBSTACLE_NO_QUORUM) {
        return log;
    }
    if (!seen->is_current) {
        return waiting(seen, TN_OBSTACLE_READING, TN_NO_GROUP, 0);
    }
    const struct tn__step step = plan_members(seen, &seen->cluster, members);
    return is_done(step) ? tn__plan_check_logs(seen, 0) : step;
}

/* The members of a placed group whose log has followed. While none of them has a step, the leader
 * confirms the placement. */
static struct tn__step plan_placement(const struct tn__seen *seen,
                                      const struct tn__seen_group *group, tn_member_set members)
{
    const struct tn__step step = plan_members(seen, group, members);
    if (tn__step_acts(step) || group->placement.is_followed != 0) {
        return step;
    }
    const struct tn__step stored = tn__plan_check_stored(seen, group);
    if (is_done(stored) && group->log.leads) {
        return (struct tn__step){.kind = TN_STEP_CONFIRM};
    }
    if (!is_done(step)) {
        return step;
    }
    return is_done(stored) ? under_way(group) : stored;
}

static struct tn__step plan_group(const struct tn__seen *seen, const struct tn__seen_group *group,
                                  tn_member_set members)
{
    if (group->placement.members == 0) { /* it is dissolved */
        return done;
    }
    struct tn__step step = tn__plan_log(seen, group);
    if (is_done(step) && is_placed(group)) {
        step = plan_placement(seen, group, members);
    }
    const struct tn__obstacle quorum = tn__plan_quorum(seen, &seen->cluster);
    bool needs_cluster =
        !is_done(step) && step.kind != TN_STEP_CONFIGURE && step.kind != TN_STEP_ENROL;
    return needs_cluster && quorum.kind != TN_OBSTACLE_NONE
               ? (struct tn__step){.kind = TN_STEP_WAIT, .why = quorum}
               : step;
}

static struct tn__step plan_either(const struct tn__seen *seen, const struct tn__seen_group *group,
                                   tn_member_set members)
{
    return is_cluster(group) ? plan_cluster(seen, members) : plan_group(seen, group, members);
}

static const struct tn__seen_group *find_group(const struct tn__seen *seen, uint32_t key)
{
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        if (seen->groups[i].placement.key == key) {
            return &seen->groups[i];
        }
    }
    return &seen->cluster;
}

struct tn__step tn__plan_next(const struct tn__seen *seen, const struct tn__seen_group *group,
                              tn_member_set members)
{
    struct tn__step step = plan_either(seen, group, members);
    tn__step_check(seen, group, members, step);
    for (uint32_t i = 0; i < TURNS_MAX && step.why.kind == TN_OBSTACLE_TURN; i++) {
        int32_t place = tn__roster_find(seen->roster, step.why.member);
        group = step.why.group == group->placement.key ? group : find_group(seen, step.why.group);
        step = plan_either(seen, group, tn__member_bit((uint32_t)place));
        tn__step_check(seen, group, tn__member_bit((uint32_t)place), step);
        step = step.kind == TN_STEP_WAIT ? step : under_way(group);
    }
    return step;
}

struct tn__obstacle tn__plan_obstacle(const struct tn__seen *seen,
                                      const struct tn__seen_group *group, tn_member_set members)
{
    const struct tn__step step = tn__plan_next(seen, group, members);
    return tn__step_acts(step) ? under_way(group).why : step.why;
}

/* ---- What a step proposes -------------------------------------------------------------------- */

void tn__plan_apply_to_roster(const struct tn__seen *seen, struct tn__step step,
                              struct tn__roster *roster)
{
    tn_assert(tn__members_in(step.member) == 1);
    roster->version++;
    if (step.kind == TN_STEP_READY) {
        roster->ready |= step.member;
        roster->held |= seen->calling == TN_CALLING_LEARNER ? step.member : 0;
        roster->wanted |= seen->calling == TN_CALLING_VOTER ? step.member : 0;
    } else if (step.kind == TN_STEP_FALL_BEHIND) {
        roster->ready &= ~step.member;
        roster->held &= ~step.member;
    } else if (step.kind == TN_STEP_CONFIRM) {
        roster->wanted &= ~step.member;
    } else if (step.kind == TN_STEP_RELEASE) {
        tn__members_dismiss(roster, (uint32_t)__builtin_ctz(step.member));
    } else {
        tn_assert(step.kind == TN_STEP_GIVE_VOTE || step.kind == TN_STEP_TAKE_VOTE);
        roster->voter_version++;
        roster->voters ^= step.member;
        roster->ready &= ~step.member;
        roster->ceiling = seen->ceiling;
    }
}

struct tn__placement tn__plan_apply_to_placement(const struct tn__seen_group *group,
                                                 struct tn__step step)
{
    struct tn__placement placement = group->placement;
    placement.is_followed = step.kind == TN_STEP_CONFIRM;
    if (step.kind == TN_STEP_UNDO) {
        placement.voters = group->log.voters;
    } else if (step.kind == TN_STEP_RELEASE) {
        placement.members &= ~step.member;
        placement.leaving &= ~step.member;
    } else {
        placement.voters ^= step.member;
    }
    return placement;
}
