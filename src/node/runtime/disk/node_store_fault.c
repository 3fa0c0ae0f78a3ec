/* See node_store_fault.h. */
#define _GNU_SOURCE
#include "node/runtime/group/group_name.h"
#include "node/runtime/disk/node_store_fault.h"

#include "node/runtime/group/node_groups.h"
#include "common/os/clock.h"
#include "node/replica/durable/replica_witness.h"
#include "node/replica/members/replica_placements.h"

/* Rate limit for logging failed reads: a lagging member requests a slot many times a second. */
#define FAILED_READ_LOG_NS (60 * TN_SECOND)

/* A write that no lease time measures (health.h) counts as hanging after this long. */
#define UNLEASED_HANG_NS (5 * TN_SECOND)

#define HOW_TO_REPLACE                                                                             \
    "Replace this member: while a majority of undamaged members runs, stop it, move its data "     \
    "directory away, and start it with an empty one"

/* Can this member be wiped and rebuilt from the others? */
static bool is_replaceable(const struct tn_node *node)
{
    return node->config.roster.version != 0 && !tn__replica_is_alone(node->replica);
}

/* Is it possible that damage to the WAL has erased one of this member's Paxos promises, in any
 * consensus group that runs on this node? Then the member never votes in that group again (V4). */
static bool has_lost_a_promise(const struct tn_node *node)
{
    const struct tn__replica *replica = node->replica;
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence != TN__GROUP_HERE || tn__replica_is_outside(group)) {
            continue;
        }
        struct tn_log_status status;
        tn_log_status(group->log, replica->now, &status);
        const struct tn__recovery_group *found =
            node->groups->store.recovery.groups[group->id & TN_GROUP_ID_MAX];
        if (status.state == TN_LOG_STATE_DAMAGED && found != NULL &&
            found->recovered.damaged == 2) {
            return true;
        }
    }
    return false;
}

void tn__store_look_for_lost_promise(struct tn__store *store)
{
    const struct tn_node *node = store->groups->node;
    /* A node without other members skips this message. At startup it has already logged that the
     * WAL is damaged, and how to save the remaining data. */
    if (store->lost_promise_told || tn__replica_is_alone(node->replica) ||
        !has_lost_a_promise(node)) {
        return;
    }
    store->lost_promise_told = true;
    tn__node_log(node, TN_LEVEL_ERROR,
                 "data directory %s: the damaged part of the WAL may have held a vote of this "
                 "member, so it can never vote in that replicated log again%s",
                 node->config.data_dir, is_replaceable(node) ? ". " HOW_TO_REPLACE : "");
}

const char *tn__node_disk_fault(const struct tn_node *node)
{
    const struct tn__groups *groups = node->groups;
    int wal_error = atomic_load(&node->health.wal_error);
    if (wal_error != TN_OK && wal_error != TN_ERROR_DISK_FULL) { /* that one is DISK_FULL */
        return "the WAL can't be opened: see the messages of this member";
    }
    if (groups == NULL || groups->stopped) {
        return NULL;
    }
    const struct tn__store *store = &groups->store;
    if (is_replaceable(node) && has_lost_a_promise(node)) {
        return "the log is damaged, and can't be repaired. " HOW_TO_REPLACE;
    }
    if (store->report.damaged || (store->writer.damaged && tn__replica_is_mute(node->replica))) {
        return "the log is damaged, and not repaired yet: see the messages of this member";
    }
    /* This fault lasts until a restart, which detects the unreadable entries as damage. */
    if (atomic_load(&store->failed_reads) > 0) {
        return "a part of the log can't be read: see the messages of this member";
    }
    if (tn__replica_has_damaged_checkpoint(node->replica)) {
        return "a checkpoint is damaged, and not replaced yet: see the messages of this member";
    }
    bool hangs = store->hangs || tn__replica_position_hangs(node->replica);
    return hangs ? "the disk of the data directory does not answer: check it" : NULL;
}

/* ---- Damage that is found while the node runs ------------------------------------------------ */

void tn__store_read_failed(struct tn__store *store, uint32_t key, uint64_t slot, int error)
{
    if (error != TN_ERROR_DAMAGED && error != TN_ERROR_IO) {
        return; /* the slot was compacted meanwhile, or memory is short: not a disk fault */
    }
    struct tn_node *node = store->groups->node;
    tn_time now = tn__clock_now();
    atomic_fetch_add(&store->failed_reads, 1);
    if (now < store->failed_read_told_at) {
        return;
    }
    store->failed_read_told_at = now + FAILED_READ_LOG_NS;
    tn__node_log(node, TN_LEVEL_ERROR,
                 "data directory %s: entry %llu of %s can't be read from the log: %s. %s",
                 node->config.data_dir, (unsigned long long)slot,
                 tn__group_name(key & TN_GROUP_ID_MAX).text,
                 error == TN_ERROR_DAMAGED ? "its record is damaged" : tn_strerror(error),
                 tn__node_is_alone(node)
                     ? "No other member has it. Save the data while this node runs, for the "
                       "key-value store with \"tenure backup\", and check the disk"
                     : "Check the disk. Then restart this member while all others run: it fetches "
                       "the lost entries from them");
}

void tn__store_transfer_failed(void *context, uint32_t key, uint64_t slot, int error)
{
    const struct tn_node *node = context;
    uint32_t id = key & TN_GROUP_ID_MAX;
    if (slot == 0) {
        tn__node_log(
            node, TN_LEVEL_ERROR,
            "data directory %s: the snapshot of %s can't be copied from another member: %s. This "
            "member cannot catch up, and tries again. Check the disk and its free space",
            node->config.data_dir, tn__group_name(id).text, tn_strerror(error));
        return;
    }
    tn__node_log(node, TN_LEVEL_ERROR,
                 "data directory %s: the checkpoint (snapshot) of %s at log index %llu can't be "
                 "read: %s. This member makes a new one after the next write. Check the disk",
                 node->config.data_dir, tn__group_name(id).text, (unsigned long long)slot,
                 error == TN_ERROR_DAMAGED     ? "its file is damaged"
                 : error == TN_ERROR_NOT_FOUND ? "its file is missing"
                                               : tn_strerror(error));
}

/* ---- A disk that hangs ----------------------------------------------------------------------- */

static void report_hang(struct tn__store *store, uint32_t key, enum tn__stall_verdict verdict,
                        tn_time waits_ns)
{
    struct tn_node *node = store->groups->node;
    uint32_t id = key & TN_GROUP_ID_MAX;
    if (!store->hangs) {
        store->hangs = true;
        tn__node_log(
            node, TN_LEVEL_ERROR,
            "data directory %s: the disk has not answered a write for %llu ms. This member "
            "can't vote until it does. Check the disk",
            node->config.data_dir, (unsigned long long)(waits_ns / TN_MILLISECOND));
    }
    if (verdict == TN_STALL_LEADS_ON) {
        tn__node_log(node, TN_LEVEL_WARNING,
                     "%s: this member stays the leader although its disk hangs, because the other "
                     "members with working disks are no quorum",
                     tn__group_name(id).text);
    }
}

/* Log that a disk write is stalled. A pause of the whole process also makes a write seem slow. If a
 * pause may be the cause, only remember the stall, because this callback is not repeated.
 * tn__store_look_at_doubt() logs it later if the write is still pending. */
void tn__store_stalled(void *context, uint32_t key, enum tn__stall_verdict verdict,
                       tn_time waits_ns)
{
    struct tn_node *node = context;
    struct tn__store *store = &node->groups->store;
    tn_time now = node->replica->now;
    /* Detect a process pause here, because the event loop's own check runs only later. */
    tn__pause_note(&node->pause, node->turn_began_at, now);
    /* The replica's clock leaves pauses out, so the job may have begun earlier. */
    tn_time since = tn__smaller(now - waits_ns, store->begun_at);
    if (store->hangs || now >= tn__pause_explains_until(&node->pause, since)) {
        report_hang(store, key, verdict, waits_ns);
    } else if (store->doubted_since == 0 || verdict == TN_STALL_LEADS_ON) {
        store->doubted_since = since;
        store->doubted_leader = verdict == TN_STALL_LEADS_ON ? key : TN_NO_GROUP;
    }
}

static bool has_leased_write(const struct tn__replica *replica)
{
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence == TN__GROUP_HERE && group->table >= 0 &&
            group->line.appended > group->line.durable) {
            return true;
        }
    }
    return false;
}

void tn__node_check_unleased_write(struct tn_node *node, tn_time now)
{
    if (node->groups == NULL || node->groups->stopped) {
        return;
    }
    const struct tn__store *store = &node->groups->store;
    /* The other jobs may take long on a sound disk, so they count only if a batch waits. */
    enum tn__log_job job = store->writer.job;
    bool waits = job == TN_LOG_JOB_WRITE || job == TN_LOG_JOB_SEAL ||
                 (job != TN_LOG_JOB_NONE && store->writer.gathered);
    if (waits && now >= store->begun_at + UNLEASED_HANG_NS && !has_leased_write(node->replica)) {
        tn__store_stalled(node, TN_NO_GROUP, TN_STALL_STANDS_ASIDE, now - store->begun_at);
    }
}

tn_time tn__store_doubt_due(const struct tn__store *store)
{
    return store->doubted_since != 0
               ? tn__pause_explains_until(&store->groups->node->pause, store->doubted_since)
               : TN_TIME_NEVER;
}

void tn__store_look_at_doubt(struct tn__store *store, tn_time now)
{
    if (now >= tn__store_doubt_due(store)) {
        uint32_t key = store->doubted_leader;
        report_hang(store, key, key != TN_NO_GROUP ? TN_STALL_LEADS_ON : TN_STALL_STANDS_ASIDE,
                    now - store->doubted_since);
        store->doubted_since = 0;
    }
}

void tn__store_answered(struct tn__store *store, tn_time now)
{
    const struct tn_node *node = store->groups->node;
    store->doubted_since = 0;
    if (store->hangs) {
        store->hangs = false;
        tn__node_log(node, TN_LEVEL_INFO, "data directory %s: the disk has answered after %llu ms",
                     node->config.data_dir,
                     (unsigned long long)((now - store->begun_at) / TN_MILLISECOND));
    }
}
