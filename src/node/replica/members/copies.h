/* Finds the members that have a copy of each group's data (X5, X6).
 *
 * In a group with witnesses, each heartbeat of the leader lists the full members that keep up.
 * Without such a leader, a member counts itself and the connected full members of the group, unless
 * they report that they are damaged or behind. A witness, a skipped slot and a member that leaves
 * are no copy. If a full member reaches only witnesses and does not lead, a full voter that those
 * reach has the newest writes. Pure. */
#ifndef TN_REPLICA_COPIES_H
#define TN_REPLICA_COPIES_H

#include "node/replica/members/seen.h"

struct tn__copies {
    uint32_t group;        /* its key; TN_NO_GROUP: this member has none but the cluster log */
    tn_member_set holders; /* they have the group's state, and stay */
    tn_member_set awaited; /* no connected member has all of the log, and one of these has */
    /* If this member can't reach the holders: the only full member that it reaches, usually itself,
     * unless that one is known to lack a slot. */
    tn_member_set cut_off;
};

/* Of `seen`, this needs only the roster, the connections and the members' reports.
 * `log->has_copies` must be true. */
struct tn__copies tn__count_copies(const struct tn__seen *seen, uint32_t key,
                                   const struct tn__own_log *log);

/* The members that may have the only copy of this group. Without witnesses there is none: each
 * majority has the state, and the rules for voters cover that. `unheard` gets the witnesses that
 * have not sent their positions yet. Until they do, this member cannot be sure that its own copy is
 * complete. */
tn_member_set tn__only_copies(const struct tn__seen *seen, const struct tn__own_log *log,
                              tn_member_set *unheard);

#endif
