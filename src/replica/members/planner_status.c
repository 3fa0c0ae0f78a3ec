/* Whether a member or a group is shown as settled, or with which obstacle: see planner.h. */
#include "replica/members/planner_internal.h"

struct tn__obstacle tn__plan_member_status(const struct tn__seen *seen, uint32_t place)
{
    tn_member_set member = tn__plan_changing(seen->roster) & tn__member_bit(place);
    return member != 0 ? tn__plan_obstacle(seen, &seen->cluster, member) : done.why;
}

static struct tn__obstacle status_on_all_members(const struct tn__seen *seen,
                                                 const struct tn__seen_group *group)
{
    if (tn__plan_is_lost(seen, group)) { /* the cluster must regain its quorum first */
        return tn__plan_quorum(seen,
                               tn__plan_is_lost(seen, &seen->cluster) ? &seen->cluster : group);
    }
    tn_member_set deleters = group->soundness.deleted & ~group->placement.leaving;
    if (deleters != 0) {
        return tn__obstacle_of(seen, TN_OBSTACLE_DELETED, group->placement.key, deleters);
    }
    tn_member_set changing = seen->roster->leaving | seen->roster->wanted;
    return changing != 0 ? tn__plan_obstacle(seen, &seen->cluster, changing) : done.why;
}

struct tn__obstacle tn__plan_group_status(const struct tn__seen *seen,
                                          const struct tn__seen_group *group, bool serves_former)
{
    uint32_t key = group->placement.key;
    const struct tn__obstacle why = is_placed(group)
                                        ? tn__plan_obstacle(seen, group, TN_ALL_MEMBERS)
                                        : status_on_all_members(seen, group);
    if (why.kind != TN_OBSTACLE_NONE) {
        return why;
    }
    if (serves_former && is_placed(group) && (group->placement.members & seen->own) != 0) {
        return tn__obstacle_of(seen, TN_OBSTACLE_CLOSED, key, seen->own);
    }
    /* Z5: a member that has just connected may be damaged, so the quorum must not rest on it. */
    tn_member_set unreported = group->log.voters & seen->unreported;
    struct tn__seen_group worst = *group;
    worst.soundness.faulty |= unreported;
    worst.soundness.only_isolated &= ~unreported;
    return tn__plan_is_lost(seen, &worst)
               ? tn__obstacle_of(seen, TN_OBSTACLE_UNCONFIRMED, key, unreported)
               : why;
}
