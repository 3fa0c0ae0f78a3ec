/* Which members may stop (Z5): see planner.h. */
#include "replica/members/planner_internal.h"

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
    left &= placement->key == TN_NO_GROUP ? seen->roster->ready | placement->voters : left;
    for (left &= ~seen->roster->held & ~seen->roster->followers; left != 0; left &= left - 1) {
        enum tn__obstacle_kind kind = tn__plan_obstacle(seen, group, tn__first_member(left)).kind;
        bool is_near = kind != TN_OBSTACLE_NONE && kind < TN_OBSTACLE_CATCHING_UP;
        bool is_blocked = kind >= TN_OBSTACLE_REPAIRING && kind <= TN_OBSTACLE_NO_QUORUM;
        upcoming.near |=
            is_near || (is_blocked && seen->may_be_deciding) ? tn__first_member(left) : 0;
        upcoming.blocked |= is_blocked ? tn__first_member(left) : 0;
    }
    return upcoming;
}

/* Is one of the members `fit` able to lead, and connected to a majority of such voters? */
static bool has_leader(const struct tn__seen *seen, tn_member_set voters, tn_member_set fit)
{
    return (tn__plan_reaching_majority(seen, voters, fit) & possible_leaders(seen->roster)) != 0;
}

/* Those of `voters` without which the others can't go on. */
static tn_member_set needed_among(const struct tn__seen *seen, tn_member_set voters,
                                  tn_member_set fit)
{
    tn_member_set needed = 0;
    for (tn_member_set left = voters; left != 0; left &= left - 1) {
        tn_member_set member = tn__first_member(left);
        needed |= has_leader(seen, voters, fit & ~member) ? 0 : member;
    }
    return needed;
}

/* The members that the group needs now. Until the voters have stored a change, they may also need
 * each former voter (J10). In a placed group, any learner may be a former voter. */
static tn_member_set needed_by(const struct tn__seen *seen, const struct tn__seen_group *group,
                               tn_member_set fit, struct upcoming upcoming)
{
    const struct tn__placement *placement = &group->placement;
    const struct tn__seen_log *log = &group->log;
    bool is_applied =
        placement->version != 0
            ? placement->is_followed != 0
            : !log->is_open || (log->is_followed && log->is_in_force && log->is_known);
    tn_member_set former = placement->version != 0 ? placement->members : placement->leaving;
    tn_member_set needed = is_applied ? 0 : placement->voters | former;
    fit &= ~tn__unsound(group);
    needed |= group->only_copy | needed_among(seen, placement->voters, fit);
    for (tn_member_set left = upcoming.near | upcoming.blocked; left != 0; left &= left - 1) {
        tn_member_set member = tn__first_member(left);
        tn_member_set concerned = (member & upcoming.near) != 0 ? TN_ALL_MEMBERS : ~fit;
        needed |= concerned & needed_among(seen, placement->voters ^ member, fit);
    }
    return needed;
}

tn_member_set tn__plan_may_stop(const struct tn__seen *seen)
{
    if (!seen->is_current) {
        return 0;
    }
    tn_member_set voters = seen->cluster.placement.voters;
    const struct upcoming upcoming = find_upcoming(seen, &seen->cluster);
    tn_member_set needed = needed_by(seen, &seen->cluster, ~seen->unfit, upcoming);
    needed |= needed_among(seen, voters, seen->moved & ~seen->unfit & ~tn__unsound(&seen->cluster));
    needed |= tn__quorum_reached(seen->moved & voters, voters) ? 0 : seen->roster->leaving;
    needed |= seen->closed_of_all != TN_NO_GROUP && seen->roster->version > 1 ? voters : 0;
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__seen_group *group = &seen->groups[i];
        bool is_placed = group->placement.version != 0;
        bool is_in_use = is_placed || tn__quorum_reached(voters & ~group->soundness.closed, voters);
        if (is_in_use && group->placement.members != 0) {
            needed |= needed_by(seen, group, ~seen->unfit,
                                is_placed ? find_upcoming(seen, group) : upcoming);
        }
    }
    return tn__roster_members(seen->roster) & ~needed;
}
