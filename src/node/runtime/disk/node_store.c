/* The write-ahead log of a node (paxos/disk/wal.h): opening, recovery and closing.
 *
 * The log is opened with the first group, and closed when the node stops. node_store_write.c writes
 * it, node_store_read.c reads it. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/runtime/group/node_groups.h"
#include "common/os/clock.h"
#include "common/node_os/file_posix.h"
#include "common/node_os/file_probe.h"
#include "common/node_os/memory.h"
#include "node/replica/durable/prefix_cut.h"
#include "node/replica/durable/retirement.h"
#include "node/replica/durable/survivor.h"

/* What is written at least where the page cache stands between: a page. */
#define BLOCK_BYTES_BUFFERED 4096U

/* ---- Recovery -------------------------------------------------------------------------------- */

static void log_report(const struct tn__store *store, const char *why)
{
    struct tn_node *node = store->groups->node;
    const struct tn__wal_report *report = &store->report;
    if (report->damaged) {
        tn__node_log(node, TN_LEVEL_ERROR, "data directory %s: the log is damaged: %s",
                     node->config.data_dir, why);
        if (tn__node_is_alone(node)) {
            tn__node_log(
                node, TN_LEVEL_ERROR,
                "data directory %s: a single node cannot get the lost data from other members, so "
                "it accepts no writes. To save what the key-value store still has, stop this node, "
                "then: tenure backup FILE --data-dir DIR%s",
                node->config.data_dir,
                node->config.store ? "" : ". Programs continue with accept_loss (tenure/group.h)");
        }
    }
    tn__node_log(node, TN_LEVEL_INFO,
                 "data directory %s: the WAL is open: %llu segments, %llu records, %llu bytes "
                 "read; %llu bytes of an incomplete last write discarded, %llu bytes rewritten",
                 node->config.data_dir, (unsigned long long)report->segments_count,
                 (unsigned long long)report->records_count, (unsigned long long)report->bytes_read,
                 (unsigned long long)report->bytes_cut,
                 (unsigned long long)report->bytes_rewritten);
}

static struct tn__wal_options options_of(struct tn__store *store,
                                         const struct tn__node_file *node_file)
{
    const struct tn__node_config *config = &store->groups->node->config;
    struct tn__wal_options options = {
        .files = node_file->files,
        .directory = node_file->directory,
        .segment_bytes = config->log_segment_bytes,
        .value_bytes_max = TN_VALUE_BYTES_MAX,
        .segment_known = node_file->record.log_segment,
        .starts = node_file->restart_word >> 32,
        .zeros = tn__memory_zeros(),
        .allocate = tn__memory_resize,
    };
    _Static_assert(TN_MEMORY_ZEROS_BYTES >= TN_WAL_ZEROS_BYTES, "the log reads so many");
    memcpy(options.cluster_id, config->cluster_id, sizeof(options.cluster_id));
    memcpy(options.disk_id, node_file->record.disk_id, sizeof(options.disk_id));
    return options;
}

/* G4: does this node vote alone in a cluster that a restore or a recovery has made? */
static bool is_sole_founder(struct tn_node *node)
{
    struct tn__roster roster;
    tn__node_members_copy(node, &roster);
    return roster.founded > 1 && roster.voters == 1U << node->config.self;
}

static int prepare_recovered_groups(struct tn__store *store, const struct tn__node_file *node_file,
                                    char *why, size_t why_size)
{
    const struct tn__checkpoint_place place = {
        .files = node_file->files, .directory = node_file->directory, .memory = tn__node_memory};
    struct tn__roster roster;
    tn__node_members_copy(store->groups->node, &roster);
    int error = tn__prefix_cut(&store->recovery, store->wal, &roster, &place, why, why_size);
    error = error == 0 ? tn__retirement_find_ends(&store->recovery, &place) : error;
    if (error == 0 && is_sole_founder(store->groups->node)) {
        error = tn__recovery_find_restored(&store->recovery, &place.files, place.directory);
    }
    return error == 0 ? tn__survivor_mark_groups(&store->recovery, &roster, &place) : error;
}

static int open_wal(struct tn__store *store, char *why, size_t why_size)
{
    if (tn__memory_has_faulty_allocator()) {
        if (why != NULL) {
            snprintf(why, why_size, TN_MEMORY_FAULTY_ALLOCATOR ": link a later version, or none");
        }
        return TN_ERROR_INVALID;
    }
    struct tn_node *node = store->groups->node;
    struct tn__node_file *node_file = &node->file_writer.node_file;
    pthread_mutex_lock(&node->file_writer.writing);
    struct tn__wal_options options = options_of(store, node_file);
    pthread_mutex_unlock(&node->file_writer.writing);
    struct tn__file_probe probe;
    int error = tn__file_posix_probe(node_file->directory, &probe);
    if (error != 0) {
        return error;
    }
    /* The ring knows real files only. */
    store->rings = probe.choose_direct && options.files.operations == tn__file_posix().operations;
    options.block_bytes = probe.choose_direct ? probe.alignment_bytes : BLOCK_BYTES_BUFFERED;
    options.direct = probe.choose_direct ? 1 : 0;
    struct tn__wal_visitor visitor = tn__recovery_visitor(&store->recovery);
    error = tn__wal_open(&store->wal, &options, &visitor, &store->report, why, why_size);
    if (error != 0) {
        return error;
    }
    tn__recovery_finish(&store->recovery, store->wal);
    tn__store_remove_checkpoints(store);
    error = prepare_recovered_groups(store, node_file, why, why_size);
    if (error != 0) {
        return error;
    }
    log_report(store, why);
    store->heal_at = tn__node_is_alone(node) ? tn__clock_now() + TN_HEAL_NS : 0;
    return tn__node_file_writer_log(node, store->report.segment); /* W3: its loss will be noticed */
}

int tn__store_open(struct tn__groups *groups, char *why, size_t why_size)
{
    struct tn__store *store = &groups->store;
    store->groups = groups;
    pthread_mutex_init(&store->index, NULL); /* does not fail on Linux */
    store->places = calloc(TN_GROUP_ID_MAX + 1, sizeof(*store->places));
    int error =
        tn__recovery_init(&store->recovery, &tn__node_memory, TN_GROUP_ID_MAX + 1, &store->report);
    error = store->places == NULL ? TN_ERROR_NO_MEMORY : error;
    if (error == 0) {
        error = open_wal(store, why, why_size);
    }
    for (uint32_t i = 0; i < 2 && error == 0; i++) {
        error = tn__wal_batch_new(store->wal, &store->batches[i].wal);
    }
    if (error == 0) {
        error = tn__store_start_writer(store);
    }
    if (error != 0) {
        tn__store_close(store);
    }
    atomic_store(&groups->node->health.wal_error, error);
    return error;
}

void tn__store_close(struct tn__store *store)
{
    tn__store_stop_writer(store);
    for (uint32_t i = 0; i < 2; i++) {
        tn__wal_batch_free(store->batches[i].wal);
        store->batches[i].wal = NULL;
    }
    tn__wal_close(store->wal);
    store->wal = NULL;
    tn__recovery_free(&store->recovery);
    free(store->places);
    store->places = NULL;
}
