/* Dry runs of tn__plan_next(). They assume that each log applies a change at once, and that each
 * sound learner catches up. The runs use seen->scratch. Pure. */
#ifndef TN_REPLICA_PLANNER_DRY_RUN_H
#define TN_REPLICA_PLANNER_DRY_RUN_H

#include "node/replica/members/planner_orders.h"

/* The view of a node that is the actor of each step, has no groups, and waits for nothing but the
 * members that are not connected. */
struct tn__seen tn__plan_ideal_view(const struct tn__roster *roster, struct tn__members_view view);

/* G6: the view in which a strict order is accepted or refused. This node leads the cluster log,
 * which has decided `roster`. The view leaves out what only delays an accepted order: members that
 * have not confirmed, tests of links, restart waits, repairs, placed groups, and closed groups. */
struct tn__seen tn__plan_strict_view(const struct tn__seen *seen, const struct tn__roster *roster);

/* In the functions below, `proposal` is that of a requested change. `group` is the group of
 * proposal->placement, or NULL. */

/* Z3: the obstacle at which a change would stay for ever because of the order, even if all members
 * were sound. */
struct tn__obstacle tn__plan_dead_end(const struct tn__seen *seen,
                                      const struct tn__proposal *proposal,
                                      const struct tn__seen_group *group);

/* Z1: the obstacle, such as an unsound member, that would keep one of `leavers` from losing its
 * vote. */
struct tn__obstacle tn__plan_kept_vote(const struct tn__seen *seen,
                                       const struct tn__proposal *proposal,
                                       const struct tn__seen_group *group, tn_member_set leavers);

#endif
