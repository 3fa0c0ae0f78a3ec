/* A member's process has ended; crash.h has the theory. */
#include "common/base/assert.h"
#include "common/base/random.h"
#include "node/replica/replica.h"

/* The releases of one report. They fill the replica's items. */
struct releases {
    struct tn__replica *replica;
    const struct tn__crash *crash;
    uint32_t count;
};

static void flush_releases(struct releases *releases)
{
    struct tn__replica *replica = releases->replica;
    struct tn_event event = {.kind = TN_EVENT_CRASHED,
                             .from = releases->crash->member,
                             .now = replica->now,
                             .random = tn__random_next(&replica->random),
                             .restart_word = releases->crash->restart_word,
                             .items = replica->items,
                             .items_count = releases->count};
    tn__replica_lease(replica, &event);
    releases->count = 0;
}

static void add_release(struct releases *releases, uint32_t group, uint32_t table)
{
    if (releases->count == TN_FRAME_ITEMS_MAX) {
        flush_releases(releases);
    }
    struct tn_message *item = &releases->replica->items[releases->count++];
    *item = (struct tn_message){.kind = TN_MESSAGE_RELEASE,
                                .table = (uint8_t)table,
                                .successor = releases->crash->successor};
    item->name_bytes = (uint8_t)tn__group_lease_name(group, item->name);
}

static bool knows_table(const struct tn__replica *replica, uint32_t key)
{
    const struct tn__replica_group *group = tn__replica_here(replica, key);
    return group != NULL && group->table >= 0;
}

/* A5. The leases that lead groups are a process's own: no client holds one. A witness, or a member
 * outside a group, votes on its lease too, and does not know its table. */
static void release_leases(struct tn__replica *replica, const struct tn__crash *crash)
{
    struct releases releases = {.replica = replica, .crash = crash};
    struct tn_lease_status lease;
    tn_lease_status(replica->lease, replica->now, &lease);
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence == TN__GROUP_HERE && group->table >= 0) {
            add_release(&releases, group->id, (uint32_t)group->table);
        }
    }
    const struct tn__group_table *table = replica->members.placements;
    for (uint32_t i = 0; i < tn__group_table_count(table); i++) {
        uint32_t key = table->entries[i].key;
        for (uint32_t t = 0; t < TN_TABLES_MAX && !knows_table(replica, key); t++) {
            if (lease.table_names[t] > 0) {
                add_release(&releases, key, t);
            }
        }
    }
    if (releases.count > 0) {
        flush_releases(&releases);
    }
}

void tn__replica_crashed(struct tn__replica *replica, const struct tn__crash *crash, tn_time now,
                         uint64_t random)
{
    tn__replica_enter(replica, now, random);
    tn_assert(crash->member < replica->frames.options.members_count);
    tn_assert(crash->member != replica->frames.options.self);
    for (uint32_t i = 0; i < replica->groups_count; i++) { /* R8 */
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence == TN__GROUP_HERE) {
            struct tn_log_event event = {.kind = TN_LOG_EVENT_CRASHED,
                                         .from = crash->member,
                                         .restart_word = crash->restart_word};
            tn__replica_event(replica, group, &event);
        }
    }
    if (crash->is_free && replica->lease != NULL) {
        release_leases(replica, crash);
    }
}

/* A connection can end within a step, when the world sends a frame. So this is done later. */
void tn__replica_show_left(struct tn__replica *replica)
{
    tn_member_set left = replica->left & ~replica->frames.connected[TN_CHANNEL_BULK];
    replica->left = 0;
    for (; left != 0; left &= left - 1) {
        for (uint32_t i = 0; i < replica->groups_count; i++) {
            struct tn__replica_group *group = &replica->groups[replica->order[i]];
            struct tn_log_event event = {.kind = TN_LOG_EVENT_LEFT,
                                         .from = (uint32_t)__builtin_ctz(left)};
            if (group->presence == TN__GROUP_HERE) {
                tn__replica_event(replica, group, &event);
            }
        }
    }
}
