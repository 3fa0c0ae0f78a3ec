/* What the runtime does when the settings of a group differ from its options, or between its
 * members (G7; replica/settings.h has the rules). */
#ifndef TN_NODE_NODE_GROUP_SETTINGS_H
#define TN_NODE_NODE_GROUP_SETTINGS_H

#include "node/group/node_groups.h"

/* Apply the group's stored settings `kept`. Warn of each option in `wanted` that differs. */
void tn__group_use_settings(struct tn_group *group, const struct tn__settings *wanted,
                            const struct tn__settings *kept);

/* Callbacks of the replica; `context` is the node. world.differs logs that the group's settings
 * differ from those of `member` (0: the stored ones). world.enlarge moves the group's log machine
 * into a larger block of memory. */
void tn__group_differs(void *context, uint32_t key, tn_node_id member,
                       const struct tn__settings *own, const struct tn__settings *other);
struct tn_log *tn__group_enlarge(void *context, uint32_t key, size_t bytes);

#endif
