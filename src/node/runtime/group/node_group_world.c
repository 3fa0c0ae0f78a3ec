/* The replica's world, as far as it is about groups: what the machines of all groups ask for. */
#define _GNU_SOURCE
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/node_base/lasting.h"
#include "common/base/random.h"
#include "common/base/text.h"
#include "node/runtime/group/group_name.h"
#include "node/runtime/group/node_group_settings.h"
#include "node/runtime/disk/node_store_fault.h"

/* Between two warnings that the state machines of a group lag. */
#define LAG_REPORT_NS (60 * TN_SECOND)

/* ---- Records, commits, notices --------------------------------------------------------------- */

static struct tn__groups *groups_of(void *context)
{
    const struct tn_node *node = context;
    tn_assert(node->groups != NULL); /* no machine was stepped before */
    return node->groups;
}

static void world_write(void *context, const struct tn_log_record *record,
                        const struct tn_log_entry *entries)
{
    tn__store_append(&groups_of(context)->store, record, entries);
}

static void world_wake(void *context, uint32_t id, bool is_awaited)
{
    struct tn_group *group = tn__groups_find(groups_of(context), id);
    if (group != NULL) {
        tn__apply_wake(group, is_awaited);
    }
}

static void world_tenure(void *context, uint32_t id, uint64_t token, tn_time deadline)
{
    struct tn_group *group = tn__groups_find(groups_of(context), id);
    if (group != NULL) {
        tn__lease_words_write(&group->tenure, token, deadline);
        tn__group_check_leadership(group);
    }
}

static void world_save(void *context, uint32_t id, struct tn__checkpoints *checkpoints)
{
    struct tn_group *group = tn__groups_find(groups_of(context), id);
    tn_assert(group != NULL); /* it has an executor */
    tn__group_save(group, checkpoints);
}

static void world_give_up(void *context, uint32_t id, uint64_t slot, uint64_t bytes)
{
    tn__wal_expect(groups_of(context)->store.wal, bytes);
    tn__store_retain(&groups_of(context)->store, id, slot);
}

/* Only the loop changes the index, so it reads it without the mutex. */
static uint64_t world_log_space(void *context, uint32_t key, uint64_t first, uint64_t last)
{
    return tn__wal_space(groups_of(context)->store.wal, key, first, last);
}

static void world_keep(void *context, uint32_t key, uint64_t end)
{
    struct tn__store *store = &groups_of(context)->store;
    pthread_mutex_lock(&store->index);
    tn__wal_keep(store->wal, key, end);
    pthread_mutex_unlock(&store->index);
}

static void warn_of_store(struct tn_node *node)
{
    if (!node->has_warned_of_store) {
        node->has_warned_of_store = true;
        tn__node_log(node, TN_LEVEL_WARNING,
                     "the cluster has a key-value store, but this member neither replicates it nor "
                     "votes for its writes. Set the option store, which needs the whole library "
                     "libtenure");
    }
}

static void world_stray(void *context, uint32_t member, uint32_t id)
{
    struct tn_node *node = context;
    if (id == TN_CLUSTER_GROUP) { /* the members change, and the cluster needs this node's vote */
        tn__node_members_want_log(node);
    } else if (id == TN_STORE_GROUP && node->config.store) {
        node->front.on_store_missing(node->front.context);
    } else if (id == TN_STORE_GROUP && !node->config.is_witness) {
        if ((node->config.roster.voters >> member & 1U) != 0) { /* a follower alone has no store */
            warn_of_store(node);
        }
    } else if (node->groups != NULL && !node->groups->stopped && !node->config.is_witness) {
        tn__group_hear_other_key(node->groups, member, id, node->now);
    }
}

static void world_rekey(void *context, uint32_t id, uint32_t to)
{
    struct tn__groups *groups = groups_of(context);
    struct tn_group *group = tn__groups_find(groups, id);
    tn_assert(group != NULL);
    group->key = to;
    groups->store.recovery.groups[group->id]->key = to;
}

static void world_lags(void *context, uint32_t key, tn_node_id ahead)
{
    struct tn_group *group = tn__groups_find(groups_of(context), key);
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    tn_assert(group != NULL); /* it has an executor */
    tn_time now = group->node->now;
    group->lag_since = ahead == 0 ? 0 : group->lag_since != 0 ? group->lag_since : now;
    if (ahead == 0 || now < group->lag_report_at) {
        return;
    }
    bool lasts = now - group->lag_since >= TN_LASTING_S * TN_SECOND;
    group->lag_report_at = now + (lasts ? LAG_REPORT_NS : TN_LASTING_S * TN_SECOND);
    tn__node_member_name(group->node, ahead, name);
    tn__node_log(
        group->node, lasts ? TN_LEVEL_WARNING : TN_LEVEL_INFO,
        "%s: this member has applied the log up to index %llu, but member %s has applied more. "
        "This member (commit index %llu) cannot be the leader until it has caught up",
        tn__group_name(group->id).text, (unsigned long long)tn__executor_executed(group->executor),
        name, (unsigned long long)tn__executor_committed(group->executor));
}

#define REASON_AND_ADVICE(name, reason, advice) [TN_UNFIT_##name] = reason ". " advice,

static void world_gives_way(void *context, uint32_t key, enum tn__unfit cause, tn_node_id successor)
{
    static const char *const reasons[] = {TN_UNFIT_TABLE(REASON_AND_ADVICE)};
    struct tn_node *node = context;
    uint32_t id = key & TN_GROUP_ID_MAX;
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    if (cause == 0) {
        tn__node_log(node, TN_LEVEL_INFO,
                     "%s: this member keeps up as a follower, and can be the leader again if "
                     "needed. That does not show that its fault is repaired",
                     tn__group_name(id).text);
        return;
    }
    tn__node_member_name(node, successor, name);
    tn__node_log(node, TN_LEVEL_WARNING,
                 "%s: this member transfers the leadership to %s, because %s",
                 tn__group_name(id).text, name, reasons[cause]);
}

static void world_stretches(void *context, uint32_t key, tn_time lease_ns, tn_time stretched_ns)
{
    struct tn_node *node = context;
    uint32_t id = key & TN_GROUP_ID_MAX;
    if (stretched_ns == 0) {
        tn__node_log(node, TN_LEVEL_INFO,
                     "%s: this member no longer stretches its leader lease, here or in another "
                     "group",
                     tn__group_name(id).text);
        return;
    }
    tn__node_log(node, TN_LEVEL_WARNING,
                 "%s: this member stretches its leader lease from %llu ms to %llu ms, because "
                 "members pause or answer late, and none would be a better leader. A failover "
                 "takes that long. Check the members' processor time and links. Further groups "
                 "are not logged while this lasts",
                 tn__group_name(id).text, (unsigned long long)(lease_ns / TN_MILLISECOND),
                 (unsigned long long)(stretched_ns / TN_MILLISECOND));
}

static void world_transfer_progress(void *context, uint32_t key, tn_node_id peer,
                                    const struct tn__transfer_progress *progress)
{
    static const char *const stages[] = {[TN_TRANSFER_STARTED] = "started",
                                         [TN_TRANSFER_RUNNING] = "still",
                                         [TN_TRANSFER_COMPLETE] = "finished",
                                         [TN_TRANSFER_ABANDONED] = "gave up"};
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    char amount[96];
    struct tn__text text;
    tn__node_member_name(context, peer, name);
    if (progress->stage == TN_TRANSFER_OUTRUN) {
        tn__node_log(context, TN_LEVEL_WARNING,
                     "%s: member %s can't catch up: the writes are faster than its copy of a "
                     "snapshot, and this member needs the disk space. Check that member's "
                     "bandwidth and disk, write less, or enlarge this disk",
                     tn__group_name(key & TN_GROUP_ID_MAX).text, name);
        return;
    }
    tn__text_init(&text, amount, sizeof(amount));
    if (progress->total_bytes != 0) {
        tn__text_add(&text, ", %llu bytes in all", (unsigned long long)progress->total_bytes);
    }
    if (progress->stage == TN_TRANSFER_RUNNING) {
        tn__text_add(&text, ", %llu bytes so far", (unsigned long long)progress->bytes);
    }
    tn__node_log(context, TN_LEVEL_INFO, "%s: %s %s %s (log index %llu%s)",
                 tn__group_name(key & TN_GROUP_ID_MAX).text, stages[progress->stage],
                 progress->is_sender ? "sending a snapshot to" : "receiving a snapshot from", name,
                 (unsigned long long)progress->slot, amount);
}

static void world_export_failed(void *context, uint32_t key, int error)
{
    tn__node_log(
        context, TN_LEVEL_ERROR,
        "%s: another member needs the files of a state machine, and they can't be sent: %s. "
        "Check what pin_files() adds, and whether pin_files() or save() returns an error",
        tn__group_name(key & TN_GROUP_ID_MAX).text, tn__files_explain(error));
}

static void log_incident(const struct tn_group *group, const struct tn_log_notice *notice)
{
    static const char *const sentences[] = {
        [TN_LOG_REASON_DUPLICATE_NODE] =
            "this member ID is in use with two data directories, so its votes are ignored. Run "
            "only one process for it, with its latest directory",
        [TN_LOG_REASON_DIVERGED] = "this member's committed log differs from the quorum's, so it "
                                   "has stopped replicating. Keep its data directory for a bug "
                                   "report, and see docs/guides/replace_member.md",
        [TN_LOG_REASON_PEER_DIVERGED] =
            "that member's committed log differs from this one's. Stop it, and keep its data "
            "directory: see docs/guides/lost_quorum.md",
        [TN_LOG_REASON_DISK_FAILED] =
            "the log could not be written, so this member neither votes "
            "nor replicates. Repair the disk or free space, and restart it",
        [TN_LOG_REASON_DISK_FULL] = "the disk is full, so this member stores no writes. Free space",
        [TN_LOG_REASON_DAMAGED] = "its log is damaged, so it does not vote until it has fetched "
                                  "the lost entries from the other members",
        [TN_LOG_REASON_STOPPED] = "the log was written with another window_slots than this member "
                                  "uses, so it has stopped replicating. Restart it: it then uses "
                                  "the log's value. If it stops again, replace the member",
    };
    const char *sentence = notice->reason < sizeof(sentences) / sizeof(sentences[0])
                               ? sentences[notice->reason]
                               : NULL;
    tn__node_log(group->node, TN_LEVEL_ERROR, "%s, member %u, log index %llu: %s",
                 tn__group_name(group->id).text, (unsigned)notice->node,
                 (unsigned long long)notice->slot, sentence != NULL ? sentence : "unknown error");
}

static void log_behind(const struct tn_group *group, uint64_t slot)
{
    const struct tn__node_config *config = &group->node->config;
    bool can_load = tn__executor_can_load(group->executor);
    tn_member_set senders = tn__replica_view(group->node->replica).connected &
                            ~config->roster.witnesses & ~(1U << config->self);
    tn__node_log(group->node, can_load ? TN_LEVEL_INFO : TN_LEVEL_ERROR,
                 "%s: this member needs a snapshot, because the other members have compacted their "
                 "logs beyond index %llu. %s",
                 tn__group_name(group->id).text, (unsigned long long)slot,
                 can_load && senders != 0 ? "It is receiving one"
                 : can_load
                     ? "No connected member has one, so it waits: start the missing servers"
                     : "It can't use one, as a state machine has no load(). Give that machine "
                       "save() and load(), or with covered() a copy of another member's "
                       "state. Then restart this member");
}

static void world_notify(void *context, uint32_t id, const struct tn_log_notice *notice)
{
    struct tn_group *group = tn__groups_find(groups_of(context), id);
    if (group == NULL) {
        return;
    }
    switch (notice->kind) {
    case TN_LOG_NOTICE_INCIDENT:
        log_incident(group, notice);
        break;
    case TN_LOG_NOTICE_CHECKPOINT_NEEDED:
        log_behind(group, notice->slot);
        break;
    default:
        break;
    }
    tn__groups_tell_notice(group, notice);
}

/* ---- Reading the log ------------------------------------------------------------------------- */

/* Entries on their way from the log's reader to the loop. */
struct load {
    struct tn__reading reading;
    struct tn_log_load wanted;
    int error;
    uint32_t count;
    struct tn_log_entry entries[]; /* each with a reference */
};

static void free_load(struct load *load)
{
    for (uint32_t i = 0; i < load->count; i++) {
        if (load->entries[i].value.handle != 0) {
            tn__block_release(tn__block_of(load->entries[i].value.handle));
        }
    }
    free(load);
}

static void take_entries(struct tn__reading *reading, int error, const struct tn_log_entry *entries,
                         uint32_t count)
{
    struct load *load = (struct load *)(void *)reading;
    load->error = error;
    load->count = count;
    for (uint32_t i = 0; i < count; i++) {
        load->entries[i] = entries[i];
        if (entries[i].value.handle != 0) {
            tn__block_retain(tn__block_of(entries[i].value.handle), 1);
        }
    }
    if (!tn__groups_leave(reading->context, &reading->op, &reading->op)) {
        free_load(load);
    }
}

static void entries_arrive(struct tn__groups *groups, struct tn__reading *reading)
{
    struct load *load = (struct load *)(void *)reading;
    struct tn_node *node = groups->node;
    struct tn_group *group = tn__groups_find(groups, reading->group);
    if (group != NULL && load->error != TN_ERROR_CLOSED) {
        if (load->error != 0 && load->wanted.to == 0 && !group->unreadable_told) {
            group->unreadable_told = true;
            tn__node_log(node, TN_LEVEL_ERROR,
                         "%s: the committed log entry %llu cannot be read back: %s. This member "
                         "applies no more writes. Check the disk and restart it: it then fetches "
                         "the lost entries from the other members",
                         tn__group_name(group->id).text, (unsigned long long)reading->slot,
                         tn_strerror(load->error));
        }
        tn__replica_loaded(node->replica, group->key, &load->wanted, load->entries, load->count,
                           groups->node->now, tn__random_next(&node->random));
    }
    free_load(load);
}

static bool world_read(void *context, uint32_t id, const struct tn_log_load *wanted)
{
    struct tn__groups *groups = groups_of(context);
    uint64_t count = wanted->slot_end - wanted->slot;
    count = count < TN_LOG_RUN_MAX ? count : TN_LOG_RUN_MAX;
    struct load *load = calloc(1, sizeof(*load) + count * sizeof(load->entries[0]));
    if (load == NULL) {
        return false;
    }
    load->wanted = *wanted;
    load->reading = (struct tn__reading){.op.kind = TN_OP_READING,
                                         .group = id,
                                         .paced = wanted->to != 0,
                                         .context = groups,
                                         .slot = wanted->slot,
                                         .slot_end = wanted->slot + count,
                                         .take = take_entries,
                                         .arrive = entries_arrive};
    bool asked = tn__readings_ask(&groups->readings, &load->reading);
    if (!asked) {
        free(load);
    }
    return asked;
}

void tn__groups_world(struct tn__replica_world *world)
{
    world->write = world_write;
    world->wake = world_wake;
    world->tenure = world_tenure;
    world->read = world_read;
    world->save = world_save;
    world->give_up = world_give_up;
    world->log_space = world_log_space;
    world->keep = world_keep;
    world->notify_log = world_notify;
    world->transfer_failed = tn__store_transfer_failed;
    world->transfer_progress = world_transfer_progress;
    world->export_failed = world_export_failed;
    world->stalled = tn__store_stalled;
    world->gives_way = world_gives_way;
    world->stretches = world_stretches;
    world->lags = world_lags;
    world->differs = tn__group_differs;
    world->enlarge = tn__group_enlarge;
    world->stray = world_stray;
    world->rekey = world_rekey;
    world->placed = tn__node_group_placed;
    world->unfounded = tn__node_group_unfounded;
}
