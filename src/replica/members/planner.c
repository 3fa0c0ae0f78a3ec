/* The next step of a change: see planner.h.
 *
 * Each check_*() function returns DONE if its condition holds, and else WAIT. If another member's
 * change must come first, a function returns TN_OBSTACLE_TURN with that member. tn__plan_next()
 * then plans for that member. */
#include "replica/members/planner.h"

#include "base/feature_level.h"
#include "lease/quorum.h"

/* Bounds a chain of waits. A leaving member may wait for its group, the group for a new member, and
 * the new member for another leaving one. */
#define TURNS_MAX 6U

static const struct tn__step done = {.kind = TN_STEP_DONE};

static bool is_done(struct tn__step step)
{
    return step.kind == TN_STEP_DONE;
}

static bool is_majority(tn_member_set members, tn_member_set voters)
{
    return tn__quorum_reached(members & voters, voters);
}

static bool is_cluster(const struct tn__seen_group *group)
{
    return group->placement.key == TN_NO_GROUP;
}

static bool is_placed(const struct tn__seen_group *group)
{
    return group->placement.version != 0;
}

/* Iterate over the logs that are on all members: the groups, and at `index` == seen->groups_count
 * the cluster log. NULL: that log has members of its own, or is not open here. */
static const struct tn__seen_group *log_on_all(const struct tn__seen *seen, uint32_t index)
{
    const struct tn__seen_group *group =
        index < seen->groups_count ? &seen->groups[index] : &seen->cluster;
    return !is_placed(group) && group->log.is_open ? group : NULL;
}

/* The obstacle names the first of `members`, if there is one. */
static struct tn__step waiting(const struct tn__seen *seen, enum tn__obstacle_kind kind,
                               uint32_t key, tn_member_set members)
{
    tn_node_id id = members != 0 ? seen->roster->ids[__builtin_ctz(members)] : 0;
    return (struct tn__step){.kind = TN_STEP_WAIT, .why = {kind, key, id}};
}

static struct tn__step step_if(bool is_actor, enum tn__step_kind kind,
                               const struct tn__seen_group *group, tn_member_set member)
{
    const struct tn__obstacle why = {TN_OBSTACLE_UNDER_WAY, group->placement.key, 0};
    return is_actor ? (struct tn__step){.kind = kind, .member = member}
                    : (struct tn__step){.kind = TN_STEP_WAIT, .why = why};
}

static struct tn__step under_way(const struct tn__seen_group *group)
{
    return step_if(false, TN_STEP_WAIT, group, 0);
}

/* ---- Soundness ------------------------------------------------------------------------------- */

/* Are all of these members sound? To remove one from a group on all members, it must be removed
 * from the cluster. So that obstacle names the cluster. */
static struct tn__step check_sound(const struct tn__seen *seen, const struct tn__seen_group *group,
                                   tn_member_set members)
{
    const struct tn__soundness *soundness = &group->soundness;
    uint32_t key = group->placement.key;
    uint32_t removes = is_placed(group) ? key : TN_NO_GROUP;
    if ((members & soundness->absent) != 0) {
        return waiting(seen, TN_OBSTACLE_NOT_CONNECTED, removes, members & soundness->absent);
    }
    if ((members & soundness->deleted) != 0) {
        return waiting(seen, TN_OBSTACLE_DELETED, key, members & soundness->deleted);
    }
    if ((members & soundness->isolated) != 0) {
        return waiting(seen, TN_OBSTACLE_ISOLATED, removes, members & soundness->isolated);
    }
    if ((members & soundness->faulty) != 0) {
        return waiting(seen, TN_OBSTACLE_DISK, removes, members & soundness->faulty);
    }
    if ((members & soundness->closed) != 0) {
        return waiting(seen, TN_OBSTACLE_CLOSED, key, members & soundness->closed);
    }
    members &= soundness->damaged;
    return members != 0 ? waiting(seen, TN_OBSTACLE_REPAIRING, key, members) : done;
}

/* The members that may be sound, but have not shown it yet. */
static tn_member_set unproven(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    return group->soundness.behind | seen->unconfirmed | ~group->log.able;
}

static struct tn__step check_proven(const struct tn__seen *seen, const struct tn__seen_group *group,
                                    tn_member_set members)
{
    uint32_t key = group->placement.key;
    struct tn__step step = check_sound(seen, group, members);
    members &= unproven(seen, group);
    if (!is_done(step) || members == 0) {
        return step;
    }
    return (members & group->soundness.behind) != 0
               ? waiting(seen, TN_OBSTACLE_CATCHING_UP, key, members & group->soundness.behind)
               : waiting(seen, TN_OBSTACLE_UNCONFIRMED, key, members);
}

/* The voters of the cluster that can get the lease of a group. */
static tn_member_set possible_leaders(const struct tn__roster *roster)
{
    return tn__roster_voters(roster) & ~roster->witnesses;
}

struct tn__obstacle tn__plan_quorum(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    const struct tn__soundness *soundness = &group->soundness;
    tn_member_set voters = group->log.voters;
    tn_member_set away = soundness->absent;
    for (uint32_t i = 0; i < seen->roster->count && !is_cluster(group); i++) {
        away &= ~seen->reached[i]; /* another member reaches it, so only this node's link is down */
    }
    tn_member_set missing = away | soundness->faulty | soundness->damaged;
    bool has_quorum = is_majority(~missing, voters);
    if (is_cluster(group)) {
        voters |= group->placement.voters;
        has_quorum = has_quorum && is_majority(~missing, group->placement.voters);
    } else {
        has_quorum = has_quorum && (voters & ~missing & possible_leaders(seen->roster)) != 0;
    }
    voters &= tn__roster_members(seen->roster);
    /* If no voter is missing, the cause is that the full voters have lost their votes in the
     * cluster, and can't lead. */
    missing = voters & ((missing & voters) != 0 ? missing : ~seen->roster->witnesses);
    return has_quorum || group->placement.members == 0
               ? done.why
               : waiting(seen, TN_OBSTACLE_NO_QUORUM, group->placement.key, missing).why;
}

static bool is_lost(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    return tn__plan_quorum(seen, group).kind != TN_OBSTACLE_NONE;
}

/* Z1: is `counted` a majority of both `voters` and `after`? A new voter counts only if all current
 * voters are in `counted`. */
static bool keeps_quorum(tn_member_set counted, tn_member_set voters, tn_member_set after)
{
    return is_majority(counted, voters) &&
           is_majority((voters & ~counted) == 0 ? counted : counted & voters, after);
}

/* W3: find the obstacle that delays the repair of these members. A WAL is marked as repaired only
 * when all of its groups are. A group without a quorum is never repaired, nor is one in which the
 * member has lost its promise (V4). */
static struct tn__step await_repair(const struct tn__seen *seen, tn_member_set members)
{
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__seen_group *group = &seen->groups[i];
        if ((group->soundness.damaged & members) != 0 && is_lost(seen, group)) {
            return (struct tn__step){.kind = TN_STEP_WAIT, .why = tn__plan_quorum(seen, group)};
        }
        tn_member_set faulty = members & group->placement.members & group->soundness.faulty;
        if (faulty != 0) {
            return check_sound(seen, group, faulty);
        }
    }
    return waiting(seen, TN_OBSTACLE_REPAIRING, TN_NO_GROUP, members);
}

/* Z1: may the voters of this log become `after`? */
static struct tn__step check_majorities(const struct tn__seen *seen,
                                        const struct tn__seen_group *group, tn_member_set after)
{
    tn_member_set voters = group->placement.voters;
    tn_member_set unsound = tn__unsound(group);
    struct tn__step step = check_proven(seen, group, after & ~voters);
    if (!is_done(step)) {
        return step;
    }
    if (!keeps_quorum(~unsound, voters, after)) {
        tn_member_set leavers = unsound & after & group->placement.leaving;
        bool is_next = (unsound & voters & ~after) == 0 && leavers != 0;
        return is_next ? waiting(seen, TN_OBSTACLE_TURN,
                                 is_placed(group) ? group->placement.key : TN_NO_GROUP, leavers)
                       : check_sound(seen, group, (after & unsound) != 0 ? after : voters);
    }
    if (!is_majority(~(unsound | seen->fragile), after)) {
        return await_repair(seen, after & seen->fragile);
    }
    tn_member_set proven = ~(unsound | unproven(seen, group));
    return keeps_quorum(proven, voters, after) && is_majority(proven & ~seen->fragile, after)
               ? done
               : check_proven(seen, group, voters & ~unsound);
}

/* ---- Logs follow (G2) ------------------------------------------------------------------------ */

static tn_member_set storing_voters(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    return group->log.voters & ~(is_cluster(group) ? 0 : seen->roster->witnesses); /* X9 */
}

bool tn__plan_can_store(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    tn_member_set sound = storing_voters(seen, group) & ~tn__unsound(group);
    return sound == storing_voters(seen, group) || is_majority(sound, group->log.voters);
}

static struct tn__step check_stored(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    if (group->log.is_stored) {
        return done;
    }
    return tn__plan_can_store(seen, group) ? under_way(group)
                                           : check_sound(seen, group, storing_voters(seen, group));
}

/* Can the voters of the placement take the log over? A damaged voter can be repaired only by the
 * current voters (W3). `learners` have to catch up first (X8). */
static struct tn__step check_reach(const struct tn__seen *seen, const struct tn__seen_group *group,
                                   tn_member_set learners)
{
    tn_member_set voters = group->placement.voters;
    tn_member_set able = group->log.able & ~tn__unsound(group);
    tn_member_set lacking = learners & ~(able & group->log.caught_up);
    if (!is_majority(able, voters)) {
        return check_proven(seen, group, voters & ~able);
    }
    struct tn__step step = check_sound(seen, group, lacking);
    return is_done(step) && lacking != 0
               ? waiting(seen, TN_OBSTACLE_CATCHING_UP, group->placement.key, lacking)
               : step;
}

/* The next step that gives a log the members that the cluster log has decided for it. */
static struct tn__step plan_log(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    const struct tn__placement *placement = &group->placement;
    const struct tn__seen_log *log = &group->log;
    const struct tn__obstacle quorum = tn__plan_quorum(seen, group);
    if (quorum.kind != TN_OBSTACLE_NONE) {
        return (struct tn__step){.kind = TN_STEP_WAIT, .why = quorum};
    }
    bool is_followed = log->is_open ? log->is_followed : log->voters == placement->voters;
    if (is_followed && (log->is_in_force || !log->is_open)) {
        return done;
    }
    if (!is_majority(~tn__unsound(group), log->voters)) {
        return check_sound(seen, group, log->voters);
    }
    if (log->is_open && !log->is_in_force) {
        return under_way(group);
    }
    bool must_learn = is_placed(group) || seen->roster->witnesses != 0;
    tn_member_set promoted = must_learn ? placement->voters & ~log->voters : 0;
    if (is_placed(group) && log->leads && placement->voters != log->voters &&
        !is_done(check_reach(seen, group, promoted)) && (log->voters & ~placement->members) == 0 &&
        is_majority(log->able, log->voters)) {
        return (struct tn__step){.kind = TN_STEP_UNDO};
    }
    if ((placement->voters & log->unnamed) != 0) {
        return step_if(!log->is_changing, TN_STEP_ENROL, group, 0);
    }
    struct tn__step step = check_reach(seen, group, promoted & ~seen->roster->leaving);
    if (!is_done(step)) {
        return step;
    }
    return log->is_disputed ? waiting(seen, TN_OBSTACLE_SETTINGS, placement->key, 0)
                            : step_if(log->leads && !(must_learn && log->is_changing),
                                      TN_STEP_CONFIGURE, group, 0);
}

/* Like plan_log(), for a caller that only waits for the log. A step becomes
 * TN_OBSTACLE_UNDER_WAY. */
static struct tn__step check_log(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    struct tn__step step = plan_log(seen, group);
    return step.kind > TN_STEP_WAIT ? under_way(group) : step;
}

enum {
    WITH_LOST = 1,   /* also check groups that lack a quorum */
    WITH_STORED = 2, /* the configuration must also be stored (J10) */
};

/* Does each log on all members have the roster's members? */
static struct tn__step check_logs(const struct tn__seen *seen, uint32_t demands)
{
    if (seen->closed_of_all != TN_NO_GROUP) {
        return waiting(seen, TN_OBSTACLE_CLOSED, seen->closed_of_all, seen->own);
    }
    struct tn__step step = done;
    for (uint32_t i = 0; i <= seen->groups_count && is_done(step); i++) {
        const struct tn__seen_group *group = log_on_all(seen, i);
        if (group != NULL && ((demands & WITH_LOST) != 0 || !is_lost(seen, group))) {
            step = check_log(seen, group);
            step = is_done(step) && (demands & WITH_STORED) != 0 ? check_stored(seen, group) : step;
        }
    }
    bool have_moved =
        (demands & WITH_STORED) == 0 || is_majority(seen->moved, seen->roster->voters);
    return is_done(step) && !have_moved ? under_way(&seen->cluster) : step;
}

/* One of `actors` must take the next step, but cannot while a group on all members is closed there.
 * Return that obstacle, or else `otherwise`. */
static struct tn__step wait_for_actor(const struct tn__seen *seen, tn_member_set actors,
                                      struct tn__step otherwise)
{
    if (seen->closed_of_all != TN_NO_GROUP && (actors & seen->own) != 0) {
        return waiting(seen, TN_OBSTACLE_CLOSED, seen->closed_of_all, seen->own);
    }
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__seen_group *group = log_on_all(seen, i);
        tn_member_set closed = group != NULL ? actors & group->soundness.closed : 0;
        if (closed != 0) {
            return waiting(seen, TN_OBSTACLE_CLOSED, group->placement.key, closed);
        }
    }
    return otherwise;
}

/* ---- Further conditions for the voters of the cluster ---------------------------------------- */

/* The member that has taken the name of a leaving one. It may be leaving, too. 0: none. */
static tn_member_set successor_of(const struct tn__roster *roster, tn_member_set leaver)
{
    int32_t place = tn__roster_find_name(roster, roster->names[__builtin_ctz(leaver)]);
    return tn__member_bit((uint32_t)place) & ~leaver;
}

/* Is this member sound for a step of the cluster? A fault in any log on all members counts, because
 * it may keep a learner from its vote until the member has lost its own (Z1). */
static bool is_sound_in_cluster(const struct tn__seen *seen, tn_member_set member)
{
    bool is_sound = (tn__unsound(&seen->cluster) & member) == 0;
    for (uint32_t i = 0; i < seen->groups_count && is_sound; i++) {
        const struct tn__seen_group *group = log_on_all(seen, i);
        is_sound = group == NULL || (group->soundness.faulty & member) == 0;
    }
    return is_sound;
}

/* G11: may the group need this leaving member as its leader? Only a voter of the cluster can get a
 * group's lease. A sound member keeps that vote while some majority of the group has no other
 * possible leader. Until a placement is followed, the group's log may have one voter less. */
static bool needs_as_leader(const struct tn__seen *seen, const struct tn__seen_group *group,
                            tn_member_set leaver)
{
    const struct tn__placement *placement = &group->placement;
    tn_member_set others = possible_leaders(seen->roster) & ~leaver;
    if ((leaver & placement->members & ~seen->roster->witnesses) == 0 ||
        (successor_of(seen->roster, leaver) != 0 && !is_sound_in_cluster(seen, leaver))) {
        return false;
    }
    if (!is_placed(group)) {
        return (group->log.voters & others) == 0 && (group->log.voters & leaver) != 0;
    }
    if (placement->is_followed != 0 && (placement->voters & leaver) == 0) {
        return false;
    }
    return tn__members_in(placement->voters & others) + placement->is_followed < 2 ||
           (!tn__has_full_majorities(placement->voters, ~others) &&
            is_sound_in_cluster(seen, leaver));
}

/* Does this log, which is on all members, allow the cluster's voters to become `after`? The log
 * must first have the current voters. That is not required if it has lost its quorum, or if it
 * waits for the removal of an unsound member. */
static struct tn__step check_follower(const struct tn__seen *seen,
                                      const struct tn__seen_group *group, tn_member_set after)
{
    tn_member_set voters = seen->roster->voters;
    tn_member_set leaver = voters & ~after;
    bool has_quorum = is_majority(~tn__unsound(group), voters);
    struct tn__step step = check_log(seen, group);
    if (!is_done(step)) {
        bool is_passed = step.why.kind == TN_OBSTACLE_NO_QUORUM ||
                         (!has_quorum && (leaver & tn__unsound(group)) != 0);
        return is_passed && !needs_as_leader(seen, group, leaver) ? done : step;
    }
    if (group->log.is_disputed) {
        return waiting(seen, TN_OBSTACLE_SETTINGS, group->placement.key, 0);
    }
    /* A program may open its groups only once its member votes. So ignore that the group is closed
     * at a new voter. The group's own change waits until it is open. */
    struct tn__seen_group opened = *group;
    opened.soundness.closed &= voters;
    opened.log.able |= ~voters;
    return has_quorum ? check_majorities(seen, &opened, after) : done;
}

bool tn__plan_keeps_lists(const struct tn__seen *seen, const struct tn__roster *roster,
                          tn_member_set voters)
{
    const struct tn__members_view *view = &seen->view;
    const struct tn__lists_view before = {seen->roster, view->lists, view->connected,
                                          seen->roster->voters};
    const struct tn__lists_view after = {roster, view->lists, view->connected, voters};
    return view->lists == NULL || tn__lists_allow(&before, &after);
}

static struct tn__step check_cluster(const struct tn__seen *seen, tn_member_set after)
{
    tn_member_set voters = seen->roster->voters;
    tn_member_set granting = ~(tn__unsound(&seen->cluster) | seen->restarting);
    if (!tn__plan_keeps_lists(seen, seen->roster, after)) {
        return waiting(seen, TN_OBSTACLE_OLD_LIST, TN_NO_GROUP, voters ^ after);
    }
    struct tn__step step = done;
    for (uint32_t i = 0; i <= seen->groups_count && is_done(step); i++) {
        if (log_on_all(seen, i) != NULL) {
            step = check_follower(seen, log_on_all(seen, i), after);
        } else if (i < seen->groups_count && is_placed(&seen->groups[i]) &&
                   needs_as_leader(seen, &seen->groups[i], voters & ~after)) {
            step = waiting(seen, TN_OBSTACLE_TURN, seen->groups[i].placement.key, voters & ~after);
        }
    }
    if (!is_done(step)) {
        return step;
    }
    if (is_majority(granting, voters) && !keeps_quorum(granting, voters, after)) {
        return waiting(seen, TN_OBSTACLE_RESTART_WAIT, TN_NO_GROUP, after & seen->restarting);
    }
    return seen->may_change ? done : waiting(seen, TN_OBSTACLE_LEASE_WAIT, TN_NO_GROUP, 0);
}

/* ---- Votes ----------------------------------------------------------------------------------- */

/* The learners that are to vote. */
static tn_member_set candidates_of(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    const struct tn__placement *placement = &group->placement;
    return placement->members & ~placement->voters & ~placement->leaving &
           ~seen->roster->followers & ~seen->roster->held;
}

/* X2: would a vote for this witness make witnesses a majority, even after the other pending
 * changes? */
static bool is_surplus(const struct tn__seen *seen, const struct tn__seen_group *group,
                       tn_member_set member)
{
    tn_member_set witnesses = seen->roster->witnesses;
    tn_member_set voters = group->placement.voters | (candidates_of(seen, group) & ~witnesses);
    return (member & witnesses) != 0 &&
           !tn__has_full_majorities((voters & ~group->placement.leaving) | member, witnesses);
}

/* Two voters tolerate no failure. So a lone voter gets a second one together with a third, or when
 * an operator wants it. */
static bool needs_third(const struct tn__roster *roster, tn_member_set member)
{
    return tn__members_in(roster->voters) == 1 && (roster->voters & roster->leaving) == 0 &&
           (member & roster->wanted) == 0;
}

/* Can this candidate get its vote without a further order? */
static struct tn__step check_goal(const struct tn__seen *seen, const struct tn__seen_group *group,
                                  tn_member_set member)
{
    const struct tn__roster *roster = seen->roster;
    if ((roster->ready & ~roster->held) == member && needs_third(roster, member)) {
        return waiting(seen, TN_OBSTACLE_THIRD_MEMBER, TN_NO_GROUP, member);
    }
    if ((roster->ready & member) != 0 && is_surplus(seen, &seen->cluster, member)) {
        return waiting(seen, TN_OBSTACLE_WITNESS_MAJORITY, TN_NO_GROUP, member);
    }
    return is_surplus(seen, group, member)
               ? waiting(seen, TN_OBSTACLE_WITNESS_MAJORITY, group->placement.key, member)
               : done;
}

/* Z2: the learners that must get their votes before this leaving full member loses its vote, or its
 * log. A voter waits for each full learner, even for one that needs a third member first. */
static tn_member_set awaited_by(const struct tn__seen *seen, const struct tn__seen_group *group,
                                tn_member_set leaver)
{
    tn_member_set left = (leaver & seen->roster->witnesses) == 0 ? candidates_of(seen, group) : 0;
    left &= is_cluster(group) ? successor_of(seen->roster, leaver) : TN_ALL_MEMBERS;
    bool votes = (leaver & group->placement.voters) != 0;
    tn_member_set awaited = votes ? left & ~seen->roster->witnesses : 0;
    for (; left != 0; left &= left - 1) {
        awaited |=
            is_done(check_goal(seen, group, tn__first_member(left))) ? tn__first_member(left) : 0;
    }
    return awaited;
}

/* X2 forbids a step now. Return the members whose pending changes will allow it: leaving witnesses,
 * or else full learners. */
static tn_member_set making_room(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    const struct tn__placement *placement = &group->placement;
    tn_member_set witnesses = placement->voters & placement->leaving & seen->roster->witnesses;
    return witnesses != 0 ? witnesses : candidates_of(seen, group) & ~seen->roster->witnesses;
}

/* J1, G9: the voters change by one member. */
static struct tn__step change_vote(const struct tn__seen *seen, const struct tn__seen_group *group,
                                   enum tn__step_kind kind, tn_member_set member)
{
    tn_member_set after = group->placement.voters ^ member;
    struct tn__step step = check_majorities(seen, group, after);
    step = is_done(step) && is_cluster(group) ? check_cluster(seen, after) : step;
    if (!is_done(step)) {
        return step;
    }
    if (is_cluster(group) && (!group->log.leads || seen->closed_of_all != TN_NO_GROUP)) {
        return wait_for_actor(seen, group->log.leads ? seen->own : possible_leaders(seen->roster),
                              under_way(group));
    }
    return step_if(group->log.leads, kind, group, member);
}

/* G3: the step that marks a learner as ready to vote. */
static struct tn__step plan_readiness(const struct tn__seen *seen, tn_member_set member)
{
    if ((seen->own & member) != 0 && seen->calling != TN_CALLING_UNKNOWN) {
        return (struct tn__step){.kind = TN_STEP_READY, .member = member};
    }
    const struct tn__step logs = check_logs(seen, 0); /* the logs must list the learner first */
    if (seen->closed_of_all == TN_NO_GROUP && tn__obstacle_needs_operator(logs.why.kind)) {
        return logs;
    }
    bool restarts = (seen->restarting & member) != 0;
    return wait_for_actor(seen, member,
                          waiting(seen,
                                  restarts ? TN_OBSTACLE_RESTART_WAIT : TN_OBSTACLE_CATCHING_UP,
                                  TN_NO_GROUP, member));
}

static struct tn__step give_vote(const struct tn__seen *seen, const struct tn__seen_group *group,
                                 tn_member_set member)
{
    const struct tn__roster *roster = seen->roster;
    const struct tn__placement *placement = &group->placement;
    struct tn__step step = check_sound(seen, group, member);
    if (is_cluster(group) && (roster->ready & member) == 0) {
        return is_done(step) ? plan_readiness(seen, member) : step;
    }
    const struct tn__step goal = check_goal(seen, group, member);
    if (!is_done(goal) || !is_done(step)) {
        return is_done(goal) ? step : goal;
    }
    tn_member_set others = roster->ready & ~roster->held & ~member;
    if (is_cluster(group) && needs_third(roster, member) && (others & ~tn__unsound(group)) == 0) {
        return check_sound(seen, group, others);
    }
    if (!is_cluster(group) && (roster->voters & member) == 0) {
        return waiting(seen, TN_OBSTACLE_TURN, TN_NO_GROUP, member);
    }
    /* X2. A witness gets no vote that would keep a full voter from being removed, if that one
     * leaves or is not sound. */
    tn_member_set after = placement->voters | member;
    tn_member_set staying = after & ~placement->leaving & (~tn__unsound(group) | roster->witnesses);
    if ((member & roster->witnesses) != 0 &&
        !(tn__has_full_majorities(after, roster->witnesses) &&
          tn__has_full_majorities(staying, roster->witnesses))) {
        return making_room(seen, group) != 0
                   ? waiting(seen, TN_OBSTACLE_TURN, placement->key, making_room(seen, group))
                   : check_sound(seen, group, after & ~roster->witnesses & ~placement->leaving);
    }
    step = change_vote(seen, group, TN_STEP_GIVE_VOTE, member);
    bool is_next = step.kind != TN_STEP_WAIT || step.why.kind == TN_OBSTACLE_UNDER_WAY;
    return is_next && !is_cluster(group) && (group->log.caught_up & member) == 0
               ? waiting(seen, TN_OBSTACLE_CATCHING_UP, placement->key, member)
               : step;
}

/* The learners of a group that can't make room for this leaving member: they get their votes in the
 * cluster only after it has lost its own (Z1), which it keeps for the group (G11). */
static tn_member_set held_up_by(const struct tn__seen *seen, const struct tn__seen_group *group,
                                tn_member_set leaver)
{
    const struct tn__roster *roster = seen->roster;
    tn_member_set held_up = 0;
    if (is_cluster(group) || !needs_as_leader(seen, group, leaver)) {
        return 0;
    }
    for (tn_member_set left = candidates_of(seen, group) & roster->ready; left != 0;
         left &= left - 1) {
        const struct tn__obstacle why = give_vote(seen, &seen->cluster, tn__first_member(left)).why;
        if (why.kind == TN_OBSTACLE_TURN && why.member == roster->ids[__builtin_ctz(leaver)]) {
            held_up |= tn__first_member(left);
        }
    }
    return held_up;
}

static struct tn__step take_vote(const struct tn__seen *seen, const struct tn__seen_group *group,
                                 tn_member_set member)
{
    const struct tn__placement *placement = &group->placement;
    tn_member_set after = placement->voters & ~member;
    tn_member_set leaders = after & possible_leaders(seen->roster);
    if (leaders == 0 || !tn__has_full_majorities(after, seen->roster->witnesses)) {
        tn_member_set room = making_room(seen, group) & ~member & ~held_up_by(seen, group, member);
        enum tn__obstacle_kind kind = room != 0      ? TN_OBSTACLE_TURN
                                      : leaders == 0 ? TN_OBSTACLE_LAST_VOTER
                                                     : TN_OBSTACLE_WITNESS_MAJORITY;
        return waiting(seen, kind, placement->key, room != 0 ? room : member);
    }
    tn_member_set awaited =
        (tn__unsound(group) & member) == 0 ? awaited_by(seen, group, member) : 0;
    if (awaited != 0) {
        return waiting(seen, TN_OBSTACLE_TURN, placement->key, awaited);
    }
    struct tn__step step = change_vote(seen, group, TN_STEP_TAKE_VOTE, member);
    bool keeps_state = is_cluster(group) || (leaders & group->log.caught_up) != 0;
    return step.kind == TN_STEP_WAIT || keeps_state
               ? step
               : waiting(seen, TN_OBSTACLE_CATCHING_UP, placement->key, leaders);
}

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
               : wait_for_actor(seen, member, under_way(&seen->cluster));
}

/* G6: a promotion is complete when all logs have stored it. */
static struct tn__step confirm_promotion(const struct tn__seen *seen, tn_member_set member)
{
    struct tn__step step = check_logs(seen, WITH_STORED);
    if (is_done(step) && (member & ~seen->moved & ~tn__unsound(&seen->cluster)) != 0) {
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
    bool is_gone =
        is_absent && ((member & seen->gone) != 0 ||
                      tn__roster_is_replaced(seen->roster, (uint32_t)__builtin_ctz(member)));
    struct tn__step step = check_logs(seen, is_gone ? WITH_LOST : WITH_LOST | WITH_STORED);
    if (!is_done(step)) {
        return step;
    }
    if (seen->level < TN_FEATURE_MEMBER_ORDERS && !is_gone) { /* only the leaver knows when */
        return step_if((member & seen->own) != 0, TN_STEP_RELEASE, &seen->cluster, member);
    }
    return own_step(seen, TN_STEP_RELEASE, member);
}

/* G10, Z2: the step that drops a leaving member from a group. It waits until the added members
 * vote, unless the member was replaced. The log of a replaced member does not count as a copy. */
static struct tn__step release_from_group(const struct tn__seen *seen,
                                          const struct tn__seen_group *group, tn_member_set member)
{
    bool is_replaced = tn__roster_is_replaced(seen->roster, (uint32_t)__builtin_ctz(member));
    tn_member_set awaited = is_replaced ? 0 : awaited_by(seen, group, member);
    if (awaited != 0) {
        return waiting(seen, TN_OBSTACLE_TURN, group->placement.key, awaited);
    }
    struct tn__step step = check_stored(seen, group);
    return is_done(step) ? step_if(group->log.leads, TN_STEP_RELEASE, group, member) : step;
}

/* ---- One step for many members --------------------------------------------------------------- */

/* Does this learner count as settled? It does if it needs a further request to get its vote, and no
 * leaving voter waits for it. */
static bool rests(const struct tn__seen *seen, const struct tn__seen_group *group,
                  tn_member_set candidate)
{
    return !is_cluster(group) && (group->placement.leaving & group->placement.voters) == 0 &&
           !is_done(check_goal(seen, group, candidate));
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
        return (placement->voters & member) != 0 ? take_vote(seen, group, member)
               : is_cluster(group)               ? release_from_cluster(seen, member)
                                                 : release_from_group(seen, group, member);
    }
    if ((candidates_of(seen, group) & member) != 0) {
        return rests(seen, group, member) ? done : give_vote(seen, group, member);
    }
    if (is_cluster(group) && (roster->wanted & member) != 0) {
        return confirm_promotion(seen, member);
    }
    bool falls = is_cluster(group) && (roster->held & seen->own & member) != 0;
    return falls && !seen->has_caught_up
               ? (struct tn__step){.kind = TN_STEP_FALL_BEHIND, .member = member}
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
            if (step.kind > TN_STEP_WAIT) {
                return step;
            }
            first = is_done(first) ? step : first;
        }
    }
    return first;
}

static struct tn__step plan_cluster(const struct tn__seen *seen, tn_member_set members)
{
    const struct tn__step log = plan_log(seen, &seen->cluster);
    if (log.kind > TN_STEP_WAIT || log.why.kind == TN_OBSTACLE_NO_QUORUM) {
        return log;
    }
    if (!seen->is_current) {
        return waiting(seen, TN_OBSTACLE_READING, TN_NO_GROUP, 0);
    }
    const struct tn__step step = plan_members(seen, &seen->cluster, members);
    return is_done(step) ? check_logs(seen, 0) : step;
}

static struct tn__step plan_group(const struct tn__seen *seen, const struct tn__seen_group *group,
                                  tn_member_set members)
{
    const struct tn__placement *placement = &group->placement;
    struct tn__step step = placement->members != 0 ? plan_log(seen, group) : done;
    if (is_done(step) && is_placed(group) && placement->members != 0) {
        step = plan_members(seen, group, members);
        if (step.kind <= TN_STEP_WAIT && placement->is_followed == 0) {
            const struct tn__step stored = check_stored(seen, group);
            bool confirms = is_done(stored) && group->log.leads;
            step = confirms          ? (struct tn__step){.kind = TN_STEP_CONFIRM}
                   : !is_done(step)  ? step
                   : is_done(stored) ? under_way(group)
                                     : stored;
        }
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
    for (uint32_t i = 0; i < TURNS_MAX && step.why.kind == TN_OBSTACLE_TURN; i++) {
        int32_t place = tn__roster_find(seen->roster, step.why.member);
        group = step.why.group == group->placement.key ? group : find_group(seen, step.why.group);
        step = plan_either(seen, group, tn__member_bit((uint32_t)place));
        step = step.kind == TN_STEP_WAIT ? step : under_way(group);
    }
    return step;
}

struct tn__obstacle tn__plan_obstacle(const struct tn__seen *seen,
                                      const struct tn__seen_group *group, tn_member_set members)
{
    const struct tn__step step = tn__plan_next(seen, group, members);
    return step.kind > TN_STEP_WAIT ? under_way(group).why : step.why;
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
