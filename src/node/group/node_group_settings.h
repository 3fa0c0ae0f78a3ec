/* Handles a group whose settings, such as its window of slots in flight, differ from this node's
 * options or between members (G7; replica/settings.h has the rules). */
#ifndef TN_NODE_NODE_GROUP_SETTINGS_H
#define TN_NODE_NODE_GROUP_SETTINGS_H

#include "node/group/node_groups.h"

/* Apply the group's stored settings `kept`. Warn of each option in `wanted` that differs. */
void tn__group_use_settings(struct tn_group *group, const struct tn__settings *wanted,
                            const struct tn__settings *kept);

/* Callbacks of the replica; `context` is the node, and `key` identifies a consensus group.
 * tn__group_differs() logs that this node's settings for the group differ from those of `member`.
 * If `member` is 0, they differ from the settings that the group has stored. tn__group_enlarge()
 * moves the group's Multi-Paxos state into `bytes` of new memory. */
void tn__group_differs(void *context, uint32_t key, tn_node_id member,
                       const struct tn__settings *own, const struct tn__settings *other);
struct tn_log *tn__group_enlarge(void *context, uint32_t key, size_t bytes);

#endif
