/* See prefix_cut.h. */
#include "node/replica/durable/prefix_cut.h"

#include <string.h>

#include "common/node_base/mark.h"
#include "common/base/numbers.h"
#include "common/base/text.h"
#include "node/replica/durable/prefix_scan.h"

struct log_cut {
    struct tn__recovery *recovery;
    struct tn__wal *wal;
    const struct tn__checkpoint_place *place;
    struct tn__wal_slots cursor;
    struct tn__wal_batch *batch; /* the no-ops; NULL: there are none yet */
};

/* Has the survivor been the only member since the recovery? The logs can show a change of the
 * members before the node file does. */
static bool is_alone_since_recovery(const struct tn__recovery *recovery,
                                    const struct tn__roster *roster)
{
    bool is_alone = roster->founded > 1 && roster->version == roster->founded;
    for (const struct tn__recovery_group *group = recovery->first; group != NULL && is_alone;
         group = group->next) {
        for (uint32_t i = 0; i < group->changes_count; i++) {
            is_alone = is_alone && group->changes[i].value.version <= roster->founded;
        }
    }
    return is_alone;
}

/* Damage can make a gap among the new cluster's own writes. Only the program may give up those
 * after it, with accept_loss. Until then the group commits nothing. */
static bool may_have_lost_own_writes(const struct tn__recovery_group *group, tn_node_id survivor)
{
    return group->recovered.damaged != 0 && group->recovered.promise.node == survivor;
}

static int read_for_cut(void *context, uint32_t key, uint64_t slot,
                        const struct tn_log_entry **entry, const void **bytes)
{
    struct log_cut *cut = context;
    struct tn__wal_position position;
    int error = tn__wal_locate(cut->wal, key, slot, &position);
    return error == TN_OK
               ? tn__wal_slots_read(cut->wal, &cut->cursor, &position, key, slot, entry, bytes)
               : error;
}

/* Add a no-op for this slot to the batch, if the slot has another value. */
static int overwrite_slot(struct log_cut *cut, const struct tn__recovery_group *group,
                          uint64_t slot)
{
    const struct tn_log_entry *found;
    const void *bytes;
    int error = read_for_cut(cut, group->key, slot, &found, &bytes);
    if (error != TN_OK || found->value.kind == TN_LOG_VALUE_NOOP) {
        return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    const struct tn_log_entry no_op = {
        .slot = slot, .ballot = found->ballot, .value.kind = TN_LOG_VALUE_NOOP};
    const struct tn_log_record record = {.group = group->key,
                                         .kind = TN_LOG_RECORD_LEARN, /* V3: it is no promise */
                                         .entries_count = 1,
                                         .ballot = group->recovered.promise,
                                         .committed = group->recovered.committed,
                                         .checksum = group->recovered.checksum};
    error = cut->batch == NULL ? tn__wal_batch_new(cut->wal, &cut->batch) : TN_OK;
    error = error == TN_OK ? tn__wal_batch_add(cut->batch, &record, &no_op, NULL, NULL) : error;
    /* The dropped value may be a configuration that the start has noted. */
    const struct tn__wal_visitor visitor = tn__recovery_visitor(cut->recovery);
    return error == TN_OK ? visitor.record(visitor.context, &record, &no_op, NULL) : error;
}

/* Raise *last to the last slot that the survivor has proposed itself. */
static int find_last_own_slot(struct log_cut *cut, const struct tn__recovery_group *group,
                              tn_node_id survivor, uint64_t *last)
{
    for (uint64_t slot = group->highest; slot > *last; slot--) {
        const struct tn_log_entry *entry;
        const void *bytes;
        int error = read_for_cut(cut, group->key, slot, &entry, &bytes);
        if (error == TN_OK && entry->ballot.node == survivor) {
            *last = slot;
        } else if (error != TN_OK && error != TN_ERROR_NOT_FOUND) {
            return error;
        }
    }
    return TN_OK;
}

static int cut_group(struct log_cut *cut, const struct tn__recovery_group *group,
                     tn_node_id survivor)
{
    const struct tn__recovery_source source = {.context = cut, .read = read_for_cut};
    struct tn__prefix prefix;
    int error = tn__recovery_prefix(group, &source, group->recovered.committed, &prefix);
    if (error != TN_OK || prefix.dropped == 0) {
        return error;
    }
    /* The checkpoint may close the gap. It is read only now, as it can be large. */
    struct tn__checkpoint_head head;
    error = tn__prefix_checkpoint(cut->place, group->key, &head);
    if (error == TN_OK) {
        uint64_t committed = tn__larger(group->recovered.committed, head.slot);
        error = tn__recovery_prefix(group, &source, committed, &prefix);
    }
    if (error == TN_OK && may_have_lost_own_writes(group, survivor)) {
        error = find_last_own_slot(cut, group, survivor, &prefix.kept);
    }
    for (uint64_t slot = prefix.kept + 1; slot <= group->highest && error == TN_OK; slot++) {
        error = overwrite_slot(cut, group, slot);
    }
    return error;
}

static int cut_groups(struct log_cut *cut, const struct tn__roster *roster)
{
    int error = TN_OK;
    for (const struct tn__recovery_group *group = cut->recovery->first;
         group != NULL && error == TN_OK; group = group->next) {
        error = cut_group(cut, group, roster->ids[__builtin_ctz(roster->founders)]);
    }
    if (error != TN_OK || cut->batch == NULL) {
        return error;
    }
    tn_mark("recovery: entries after the prefix are dropped");
    error = tn__wal_write(cut->wal, cut->batch);
    return error == TN_OK ? tn__wal_index(cut->wal, cut->batch) : error;
}

int tn__prefix_cut(struct tn__recovery *recovery, struct tn__wal *wal,
                   const struct tn__roster *roster, const struct tn__checkpoint_place *place,
                   char *why, size_t why_size)
{
    if (!is_alone_since_recovery(recovery, roster)) {
        return TN_OK;
    }
    const struct tn__memory *memory = recovery->memory;
    struct log_cut *cut = memory->allocate(memory->context, NULL, sizeof(*cut));
    int error = TN_ERROR_NO_MEMORY;
    if (cut != NULL) {
        memset(cut, 0, sizeof(*cut));
        cut->recovery = recovery;
        cut->wal = wal;
        cut->place = place;
        error = cut_groups(cut, roster);
        tn__wal_batch_free(cut->batch);
        tn__wal_slots_end(&cut->cursor);
        (void)memory->allocate(memory->context, cut, 0);
    }
    if (error != TN_OK && why != NULL) {
        struct tn__text text;
        tn__text_init(&text, why, why_size);
        tn__text_add(&text,
                     "the log (WAL) can't be cut after the recovery: %s. Check the disk and its "
                     "free space, and start again",
                     tn_strerror(error));
    }
    return error;
}
