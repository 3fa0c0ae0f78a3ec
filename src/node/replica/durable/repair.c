/* See repair.h. */
#include "node/replica/durable/repair.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/mark.h"
#include "paxos/log/log_stored.h"
#include "node/replica/members/replica_deletions.h"
#include "node/replica/members/replica_placements.h"
#include "paxos/disk/wal_states.h"

/*
 * The cluster log (the replicated log of the membership) also records the creation of each
 * consensus group. Have all committed creations been applied and passed to the event loop's thread?
 * A cluster with a fixed membership has no cluster log, and opens all groups at startup.
 */
static bool has_all_foundings(const struct tn__replica *replica)
{
    const struct tn__replica_members *members = &replica->members;
    const struct tn__replica_group *group = tn__replica_here(replica, members->group);
    if (group == NULL) {
        return members->roster.version == 0;
    }
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    /* The applier thread first adds each newly created consensus group to the queue `decisions`,
     * and then advances its applied slot. So read the applied slot first and the queue second.
     * Otherwise a new group could be missed. */
    return tn__executor_executed(group->executor) >= status.committed &&
           atomic_load(&members->cluster_log.decisions) == NULL;
}

/* Register with the damaged WAL that this consensus group has existed, because the WAL may have
 * lost all of the group's data. Group ids can be reused, so `key` holds the id and its generation.
 * For an id that is missing from the WAL, only the first call's key is kept. The caller passes the
 * highest keys first, so that key has the latest generation. */
static int keep_named_group(struct tn__recovery *recovery, struct tn__wal *wal, uint32_t key)
{
    uint32_t id = key & TN_GROUP_ID_MAX;
    if (id >= recovery->groups_count) {
        return TN_OK; /* this node cannot open a consensus group with such a high id */
    }
    bool is_unknown = recovery->groups[id] == NULL;
    struct tn__recovery_group *group = tn__recovery_group(recovery, id);
    if (group == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    if (is_unknown) {
        tn_assert(group->recovered.damaged == 2);
        group->key = key;
    }
    return tn__wal_doubt(wal, group->key);
}

/* After a gap, the opening has asked for a checkpoint. Some groups can't make one. */
static bool awaits_gap_checkpoint(const struct tn__replica_group *group)
{
    struct tn_group_status status = {0};
    if (!tn__replica_is_fragile(group->replica) || !tn__replica_is_alone(group->replica) ||
        group->executor == NULL) {
        return false;
    }
    tn__executor_status(group->executor, &status);
    return group->executor->checkpoints.asked > status.checkpoint_slot &&
           status.checkpoint_obstacle != TN_CHECKPOINT_NO_SAVE &&
           status.checkpoint_obstacle != TN_CHECKPOINT_NO_MACHINE;
}

/* A group that is not founded yet may need other members, or an operator. It has no slots. */
static bool is_storing_loss(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    struct tn__placement former;
    struct tn_log_status status;
    if (group->presence != TN__GROUP_HERE || !tn__replica_is_relied_on(group)) {
        return false;
    }
    tn_log_status(group->log, replica->now, &status);
    bool can_commit = status.voters != 0 ||
                      (group->founders == NULL && !tn__replica_awaits_dissolution(group, &former));
    return (can_commit && tn__log_is_storing_loss(group->log)) || awaits_gap_checkpoint(group);
}

static bool is_storing_any_loss(const struct tn__replica *replica)
{
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        if (is_storing_loss(&replica->groups[replica->order[i]])) {
            return true;
        }
    }
    return false;
}

/* A damaged group counts even if its placement gives this member no vote. The group's log may
 * still count the member's votes, and after the mark a restart would find the group whole. A lost
 * promise is stored apart from the mark (V4). */
static bool is_fetching_any_loss(const struct tn__replica *replica)
{
    uint32_t count = tn__replica_is_alone(replica) ? 0 : replica->groups_count;
    for (uint32_t i = 0; i < count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence == TN__GROUP_HERE && group->peers != 0 &&
            tn__log_is_fetching_loss(group->log)) {
            return true;
        }
    }
    return false;
}

/* Would a start after the mark find this damaged group whole? Not if its data is deleted (G10). */
static bool would_seem_whole(const struct tn__replica_group *group,
                             const struct tn__recovery_group *found)
{
    if (group == NULL) {
        return found->recovered.damaged == 1;
    }
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    return tn__log_is_fetching_loss(group->log) && group->part != TN_GROUP_DELETED &&
           status.committed >= found->recovered.committed;
}

/* A member can't fetch a group that it has left, so the mark does not wait for that. But the member
 * may be added again, and must then not answer a Prepare without the votes that it has lost. */
static int give_up_former_group(const struct tn__replica *replica, struct tn__recovery_group *found,
                                struct tn__wal *wal)
{
    const struct tn__replica_members *members = &replica->members;
    const struct tn__replica_group *group = tn__replica_here(replica, found->key);
    const struct tn__placement placement =
        tn__placements_find(members->placements, &members->roster, found->key);
    if (tn__replica_is_alone(replica) || placement.members == 0 ||
        !tn__placement_excludes(&placement, tn__replica_self(replica)) ||
        !would_seem_whole(group, found)) {
        return TN_OK;
    }
    int error = tn__wal_doubt_always(wal, found->key);
    if (error == TN_OK) {
        found->recovered.damaged = 2;
        if (group != NULL) {
            tn__log_give_up_repair(group->log);
        }
    }
    return error;
}

int tn__repair_look(const struct tn__replica *replica, struct tn__recovery *recovery,
                    struct tn__wal *wal, struct tn__log_writer *writer)
{
    tn_assert(writer->owner == TN_LOG_OWNER_NONE);
    if (!writer->damaged || !has_all_foundings(replica) || !tn__replica_is_whole(replica) ||
        is_fetching_any_loss(replica) || is_storing_any_loss(replica)) {
        return TN_OK;
    }
    int error = TN_OK;
    const struct tn__group_table *table =
        recovery->report->damaged ? replica->members.placements : NULL;
    for (uint32_t i = tn__group_table_count(table); i > 0 && error == TN_OK; i--) {
        error = keep_named_group(recovery, wal, table->entries[i - 1].key);
    }
    for (struct tn__recovery_group *found = recovery->first;
         table != NULL && found != NULL && error == TN_OK; found = found->next) {
        error = give_up_former_group(replica, found, wal);
    }
    if (error == TN_OK) {
        tn_mark("repair: all groups have what they had lost");
        tn__log_writer_whole(writer);
    }
    return error;
}

/* Is this group damaged, or would its opening find that? */
static bool has_unaccepted_loss(const struct tn__replica *replica,
                                const struct tn__recovery_group *found)
{
    const struct tn__replica_members *members = &replica->members;
    const struct tn__replica_group *group = tn__replica_here(replica, found->key);
    if (group != NULL) {
        struct tn_log_status status;
        tn_log_status(group->log, replica->now, &status);
        return status.state == TN_LOG_STATE_DAMAGED && tn__replica_is_relied_on(group);
    }
    const struct tn__placement placement =
        tn__placements_find(members->placements, &members->roster, found->key);
    bool exists =
        !tn__recovery_is_empty(found) || tn__founding_of(members->placements, found->key) != NULL;
    return found->recovered.damaged != 0 && exists &&
           !tn__placement_excludes(&placement, tn__replica_self(replica));
}

struct tn__obstacle tn__repair_obstacle(const struct tn__replica *replica)
{
    const struct tn__recovery *recovery = replica->recovery;
    if (recovery == NULL || !tn__replica_is_alone(replica)) {
        return (struct tn__obstacle){0};
    }
    tn_node_id self = replica->members.roster.ids[tn__replica_self(replica)];
    for (const struct tn__recovery_group *found = recovery->first; found != NULL;
         found = found->next) {
        /* The node itself accepts a loss in the cluster log. */
        if ((found->key & TN_GROUP_ID_MAX) != TN_CLUSTER_GROUP &&
            has_unaccepted_loss(replica, found)) {
            return (struct tn__obstacle){
                .kind = TN_OBSTACLE_DAMAGED_ALONE, .group = found->key, .member = self};
        }
    }
    bool is_unmarked = recovery->report->damaged != 0 && tn__replica_is_fragile(replica);
    return is_unmarked || is_storing_any_loss(replica)
               ? (struct tn__obstacle){.kind = TN_OBSTACLE_UNDER_WAY, .group = TN_NO_GROUP}
               : (struct tn__obstacle){0};
}

int tn__repair_delete_group(const struct tn__replica *replica, struct tn__recovery *recovery,
                            uint32_t id, struct tn_log_record *record)
{
    int error = tn__recovery_delete(recovery, id, record);
    if (error != TN_OK || !tn__replica_is_alone(replica)) {
        return error;
    }
    /* A damaged WAL doubts each new key, even if this group has lost nothing. */
    struct tn_log_recovered *recovered = &recovery->groups[id]->recovered;
    if (recovered->damaged != 0 || tn__replica_is_fragile(replica)) {
        record->ballot = TN_WAL_EMPTY_PROMISE;
        recovered->damaged = 0;
    }
    return TN_OK;
}
