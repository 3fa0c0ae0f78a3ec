/* See repair.h. */
#include "replica/durable/repair.h"

#include <tenure/error.h>

#include "base/assert.h"
#include "base/mark.h"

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

int tn__repair_look(const struct tn__replica *replica, struct tn__recovery *recovery,
                    struct tn__wal *wal, struct tn__log_writer *writer)
{
    tn_assert(writer->owner == TN_LOG_OWNER_NONE);
    if (!writer->damaged || !has_all_foundings(replica) || !tn__replica_is_whole(replica)) {
        return TN_OK;
    }
    int error = TN_OK;
    const struct tn__group_table *table =
        recovery->report->damaged ? replica->members.placements : NULL;
    for (uint32_t i = tn__group_table_count(table); i > 0 && error == TN_OK; i--) {
        error = keep_named_group(recovery, wal, table->entries[i - 1].key);
    }
    if (error == TN_OK) {
        tn_mark("repair: all groups have what they had lost");
        tn__log_writer_whole(writer);
    }
    return error;
}
