/* The members of groups for programs and operators (tenure/group_members.h). The replica decides:
 * see replica/members/replica_placements.h. All of this runs on the loop. */
#ifndef TN_NODE_GROUP_NODE_GROUP_MEMBERS_H
#define TN_NODE_GROUP_NODE_GROUP_MEMBERS_H

#include <tenure/group_members.h>

#include "base/member_change.h"
#include "base/roster.h"
#include "base/text.h"

/* What an open group has last reported to its program. */
struct tn__group_members_report {
    tn_node_id ids[TN_MEMBERS_MAX];
    tn_member_set voters;
    tn_member_set leaving;
    uint32_t flags;
};

/* Errors: as tn_node_group_members(). */
int tn__node_group_members_fill(struct tn_node *node, uint32_t id,
                                struct tn_group_members *members);

/* Call `on_group` for at most `limit` founded groups, from the id `first` on. Returns the id of the
 * next one, or TN_NO_GROUP. Call it only if the function above would not fail as busy. */
typedef void tn__on_listed_group(void *context, const struct tn_group_members *members,
                                 struct tn__obstacle obstacle);
uint32_t tn__node_list_groups(struct tn_node *node, uint32_t first, uint32_t limit,
                              tn__on_listed_group *on_group, void *context);

/* Why the replica has refused this change of a group with this error, and the way out. */
void tn__node_group_refusal(const struct tn_node *node, const struct tn__members_order *order,
                            int error, struct tn__text *why);
/* The same for a change that has failed, with what it still waits for [loop]. */
void tn__node_group_failure(const struct tn_node *node, const struct tn__member_change *change,
                            struct tn__text *why);

/* The replica's world. */
void tn__node_group_placed(void *context, uint32_t key);
void tn__node_group_unfounded(void *context, uint32_t key, int error);

/* Report changes of the members of open groups, to the log and to the program. */
void tn__node_group_members_turn_end(struct tn_node *node);

#endif
