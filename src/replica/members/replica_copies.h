/* Finds the members that have a copy of each group's data (X5, X6).
 *
 * In a group with witnesses, each heartbeat of the leader lists the full members that keep up.
 * Without such a leader, a member counts itself and the connected full members of the group, unless
 * they report that they are damaged or behind. A witness, a skipped slot and a leaving member do
 * not count as a copy. */
#ifndef TN_REPLICA_REPLICA_COPIES_H
#define TN_REPLICA_REPLICA_COPIES_H

#include "replica/replica.h"

struct tn__copies {
    uint32_t group;        /* the group's key; TN_NO_GROUP: this member has only the cluster log */
    tn_member_set holders; /* members that have the group's state, and are not leaving */
    tn_member_set awaited; /* if no connected member has the whole log: those that may have it */
};

/* The copies of the group that has the fewest. */
struct tn__copies tn__replica_fewest_copies(const struct tn__replica *replica);

/* The members that may have the only copy of this group. Without witnesses there is none: each
 * majority has the state, and the rules for voters cover that. `unheard` gets the witnesses that
 * have not sent their positions yet. Until they do, this member cannot be sure that its own copy is
 * complete. */
tn_member_set tn__replica_only_copies(const struct tn__replica_group *group,
                                      tn_member_set *unheard);

#endif
