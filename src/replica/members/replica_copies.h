/* Who has a copy of each group (X5, X6).
 *
 * The leader of a group with witnesses sends the full members that keep up with each heartbeat.
 * Without such a leader, a member counts itself and the connected full members of the group, unless
 * they report that they are damaged or behind. A witness, a skipped slot and a member that leaves
 * are no copy. */
#ifndef TN_REPLICA_REPLICA_COPIES_H
#define TN_REPLICA_REPLICA_COPIES_H

#include "replica/replica.h"

struct tn__copies {
    uint32_t group;        /* its key; TN_NO_GROUP: this member has none but the cluster log */
    tn_member_set holders; /* they have the group's state, and stay */
    tn_member_set awaited; /* no connected member has all of the log, and one of these has */
};

/* Of the group with the fewest. */
struct tn__copies tn__replica_fewest_copies(const struct tn__replica *replica);

/* A group of which only this member may have a copy; TN_NO_GROUP: there is none. Where each
 * majority has the state, the rules for voters cover that. `has_successor`: see
 * tn__placement_needed(). */
uint32_t tn__replica_only_copy(const struct tn__replica *replica, uint32_t member,
                               bool has_successor);

/* tn__replica_view(), with the members that have such a copy. */
struct tn__members_view tn__replica_view_with_copies(const struct tn__replica *replica,
                                                     bool has_successor);

#endif
