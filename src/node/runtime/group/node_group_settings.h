/* Handles mismatches in the settings of a consensus group, such as its limit on slots in flight.
 * This node's options may differ from the settings that the group has stored, or from the settings
 * of another member (G7; node/replica/members/settings.h has the rules). */
#ifndef TN_NODE_NODE_GROUP_SETTINGS_H
#define TN_NODE_NODE_GROUP_SETTINGS_H

#include "node/runtime/group/node_groups.h"

/* Use `kept`, the settings that the consensus group has stored. `wanted` has the settings in this
 * node's options. Log a warning for each setting in which the two differ. */
void tn__group_use_settings(struct tn_group *group, const struct tn__settings *wanted,
                            const struct tn__settings *kept);

/* Log that this node's settings for the consensus group `key` differ from those of `member`. If
 * `member` is 0, they differ from the settings that the group has stored. The consensus code calls
 * this, with the node as `context`. */
void tn__group_differs(void *context, uint32_t key, tn_node_id member,
                       const struct tn__settings *own, const struct tn__settings *other);
/* Allocate `bytes` bytes, and move the Multi-Paxos state of the consensus group `key` there.
 * Returns NULL if the allocation fails. The consensus code calls this, with the node as
 * `context`. */
struct tn_log *tn__group_enlarge(void *context, uint32_t key, size_t bytes);

#endif
