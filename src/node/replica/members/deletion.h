/* What the deletion of a group at one member (tn_group_delete) means for the cluster (G5).
 *
 * The member loses its promise, so it never votes under that key again (recovery.h). Its next
 * opening has the next key. That key is founded only when the former one is dissolved, or one id
 * would have two histories.
 *
 *   the group is     a member that has deleted it    it is dissolved
 *   placed           leaves it                       when no full member stays
 *   on all members   reports that (group_report.h)   when a majority of the voters has deleted it,
 *                                                    or each full voter
 *
 * A learner does not leave while another member is leaving. That change then waits for an operator.
 *
 * All placements are resolved, and are those of the id's newest key. Pure. */
#ifndef TN_REPLICA_DELETION_H
#define TN_REPLICA_DELETION_H

#include "node/replica/members/placement.h"

/* May the member in this place delete what it has under this key? A member that has left a group
 * deletes its part by itself (G10), and keeps the key with which it can be added again. */
bool tn__deletion_is_allowed(const struct tn__placement *placement, uint32_t key, uint32_t place);

/* Does a founding under this key have to wait until the group of `placement` is dissolved? */
bool tn__deletion_holds_up(const struct tn__placement *placement, uint32_t key);

/* The placement that the member in this place proposes, as one of the `deleters`. False: none. */
bool tn__deletion_next(const struct tn__placement *placement, const struct tn__roster *roster,
                       tn_member_set deleters, uint32_t place, struct tn__placement *next);

/* Have deletions dissolved this group while it was on all members? Then calls wait for its next
 * founding, as a program of such a group does not expect TN_ERROR_NOT_IN_GROUP. */
static inline bool tn__deletion_has_vacated(const struct tn__placement *placement)
{
    return placement->members == 0 && placement->is_followed != 0;
}

#endif
