/* See replica_deletions.h. */
#include "node/replica/members/replica_deletions.h"

#include <tenure/error.h>

#include "paxos/lease/quorum.h"
#include "node/replica/members/deletion.h"
#include "node/replica/members/replica_placements.h"
#include "node/replica/members/replica_refounding.h"
#include "node/replica/peers/replica_health.h"

int tn__replica_check_deletion(const struct tn__replica *replica, uint32_t key)
{
    struct tn__placement placement;
    if (tn__replica_placement(replica, key & TN_GROUP_ID_MAX, &placement) == TN_ERROR_BUSY) {
        return TN_ERROR_BUSY;
    }
    bool is_refounded = /* G12.kept */
        (placement.awaits_refounding != 0 && placement.key == key) ||
        tn__refounding_after(replica->members.placements, key) != NULL;
    return !is_refounded && tn__deletion_is_allowed(&placement, key, tn__replica_self(replica))
               ? TN_OK
               : TN_ERROR_NOT_IN_GROUP;
}

void tn__replica_announce_deletion(struct tn__replica *replica, tn_time now)
{
    replica->members.has_deletions = true;
    if (replica->members.roster.version != 0) {
        tn__replica_want_cluster_log(replica);
        tn__replica_look_at_members(replica, now);
    }
}

bool tn__replica_is_deleted_early(const struct tn__replica *replica, uint32_t id,
                                  struct tn__placement *placement)
{
    return tn__replica_placement(replica, id, placement) == TN_OK &&
           tn__replica_has_deleted(replica, placement->key) &&
           tn__deletion_holds_up(placement, replica->recovery->groups[id]->key);
}

tn_member_set tn__replica_deleters(const struct tn__replica *replica, uint32_t key)
{
    tn_member_set deleters =
        tn__replica_has_deleted(replica, key) ? tn__member_bit(tn__replica_self(replica)) : 0;
    for (tn_member_set left = replica->health.have_group_reports; left != 0; left &= left - 1) {
        const struct tn__span report =
            tn__replica_group_report(replica, (uint32_t)__builtin_ctz(left));
        if (tn__group_report_find(report, key).state == TN_GROUP_ERASED) {
            deleters |= tn__first_member(left);
        }
    }
    return deleters;
}

static bool next_of_deletion(const struct tn__replica *replica, uint32_t id,
                             struct tn__placement *next)
{
    struct tn__placement placement;
    return tn__replica_is_deleted_early(replica, id, &placement) &&
           tn__deletion_next(&placement, &replica->members.roster,
                             tn__replica_deleters(replica, placement.key),
                             tn__replica_self(replica), next);
}

bool tn__replica_awaits_deletion(const struct tn__replica *replica, uint32_t id)
{
    struct tn__placement next;
    return !replica->members.is_gone && tn__replica_has_quorum(replica) &&
           (!tn__replica_knows_placements(replica) || next_of_deletion(replica, id, &next));
}

/* After a start the placements may be older than the group's log, so a log with voters counts.
 * But a refounded group waits for its founding, or it would follow the roster meanwhile. */
bool tn__replica_awaits_dissolution(const struct tn__replica_group *group,
                                    struct tn__placement *former)
{
    const struct tn__replica *replica = group->replica;
    struct tn_log_status status;
    if (group->id < TN_GROUP_KEY_STEP ||
        tn__replica_placement(replica, group->id & TN_GROUP_ID_MAX, former) != TN_OK) {
        return false;
    }
    tn_log_status(group->log, replica->now, &status);
    return (status.voters == 0 || tn__replica_is_ended(replica, former->key)) &&
           tn__deletion_holds_up(former, group->id);
}

bool tn__replica_serves_former(const struct tn__replica *replica, uint32_t key)
{
    const struct tn__recovery *recovery = replica->recovery;
    uint32_t id = key & TN_GROUP_ID_MAX;
    struct tn_log_status status = {0};
    if (recovery == NULL || id >= recovery->groups_count || recovery->groups[id] == NULL) {
        return false;
    }
    const struct tn__replica_group *group = tn__replica_here(replica, recovery->groups[id]->key);
    if (group != NULL && group->id < key) {
        tn_log_status(group->log, replica->now, &status);
    }
    return status.committed != 0;
}

/* Find the next entry of the table, from *index on, that this member has deleted early. */
static bool find_deleted(const struct tn__replica *replica, uint32_t *index, uint32_t *key)
{
    const struct tn__group_table *table = replica->members.placements;
    struct tn__placement placement;
    while (replica->members.has_deletions && *index < tn__group_table_count(table)) {
        *key = table->entries[(*index)++].key;
        if (tn__replica_has_deleted(replica, *key) &&
            tn__replica_is_deleted_early(replica, *key & TN_GROUP_ID_MAX, &placement) &&
            placement.key == *key && tn__replica_here(replica, *key) == NULL) {
            return true;
        }
    }
    return false;
}

size_t tn__replica_report_deletions(const struct tn__replica *replica, uint8_t *bytes,
                                    size_t length)
{
    uint32_t key;
    for (uint32_t index = 0; find_deleted(replica, &index, &key);) {
        length = tn__group_report_add_erased(bytes, length, key);
    }
    return length;
}

bool tn__replica_next_of_deletions(const struct tn__replica *replica, struct tn__placement *next)
{
    uint32_t key;
    bool is_due = false;
    for (uint32_t index = 0; !is_due && find_deleted(replica, &index, &key);) {
        is_due = next_of_deletion(replica, key & TN_GROUP_ID_MAX, next);
    }
    return is_due;
}
