/* See node_group_settings.h. */
#define _GNU_SOURCE
#include "node/runtime/group/node_group_settings.h"

#include <sys/mman.h>

#include "common/base/assert.h"
#include "paxos/log/log_enlarge.h"
#include "node/runtime/group/group_name.h"

static const char *mode_name(const struct tn__settings *settings)
{
    return settings->mode == TN_LOG_MODE_LEASED ? "leased" : "free";
}

void tn__group_use_settings(struct tn_group *group, const struct tn__settings *wanted,
                            const struct tn__settings *kept)
{
    if (wanted->window_slots != kept->window_slots && !group->is_witnessed) {
        tn__node_log(group->node, TN_LEVEL_WARNING,
                     "group %u: window_slots is %u, but the group has %u, and keeps that. Give all "
                     "members the group's value",
                     group->id, wanted->window_slots, kept->window_slots);
    }
    if (wanted->mode != kept->mode && !group->is_witnessed) {
        tn__node_log(group->node, TN_LEVEL_WARNING,
                     "group %u: mode is %s, but the group is %s, and stays so. Give all members "
                     "the group's mode",
                     group->id, mode_name(wanted), mode_name(kept));
    }
    atomic_store(&group->mode, kept->mode);
}

static const char *table_name(const struct tn_node *node, const struct tn__settings *settings)
{
    return settings->table < node->config.lease.tables_count
               ? node->config.table_names[settings->table]
               : "(unknown)";
}

void tn__group_differs(void *context, uint32_t key, tn_node_id member,
                       const struct tn__settings *own, const struct tn__settings *other)
{
    struct tn_node *node = context;
    struct tn_group *group = tn__groups_find(node->groups, key);
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    tn_assert(group != NULL);
    if (member == 0) {
        tn__group_use_settings(group, own, other);
        return;
    }
    tn__node_member_name(node, member, name);
    if (tn__settings_are_equal(own, other)) {
        tn__node_log(node, TN_LEVEL_ERROR,
                     "%s: member %s has the lease_table %s, and this member has %s. A member leads "
                     "only if a majority has its table. Give all members the same one",
                     tn__group_name(group->id).text, name, table_name(node, other),
                     table_name(node, own));
        return;
    }
    tn__node_log(node, TN_LEVEL_ERROR,
                 "%s: member %s has window_slots %u and the mode %s, and this member has %u and "
                 "%s. No voter is added or removed while they differ. Start the wrong member again "
                 "with the group's first options. If its checkpoint keeps others, stop and replace "
                 "it",
                 tn__group_name(group->id).text, name, other->window_slots, mode_name(other),
                 own->window_slots, mode_name(own));
}

struct tn_log *tn__group_enlarge(void *context, uint32_t key, size_t bytes)
{
    const struct tn_node *node = context;
    struct tn_group *group = tn__groups_find(node->groups, key);
    tn_assert(group != NULL);
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        return NULL;
    }
    group->log = tn__log_enlarge(memory, group->log);
    munmap(group->log_memory, group->log_bytes);
    group->log_memory = memory;
    group->log_bytes = bytes;
    return group->log;
}
