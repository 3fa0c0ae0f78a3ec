/* See tool_salvage.h.
 *
 *   checkpoint --> store at its slot --> the log behind it, slot by slot --> the first gap: the end
 *
 * What follows a gap is left out, though it can be read. The executor (executor.h) is the
 * one that a member uses.
 *
 * All that the member has accepted counts, as after `tenure recover`. The log notes a commit only
 * with a later write, so clients may have got the answers to its last slots. If one of these was
 * not chosen, its client has not learned the outcome. */
#define _GNU_SOURCE
#include "cmd/tenure/data/tool_salvage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cmd/tenure/data/tool_restore.h"
#include "node/node_internal.h"
#include "node/disk/node_later.h"
#include "os/clock.h"
#include "os/file_posix.h"
#include "os/memory.h"
#include "replica/apply/executor.h"
#include "start/directory.h"
#include "store/wal_scan.h"

/* A slot of the log. */
struct salvaged {
    struct tn_log_entry entry; /* kind NONE: it was not found */
    void *bytes;
};

struct reader {
    struct tn__node_file file;
    struct tn__system_state state; /* that of the checkpoint */
    struct tn__executor *executor;
    struct tn__block held;
    struct salvaged *slots; /* those behind the checkpoint */
    uint64_t slots_count;
    uint64_t slots_capacity;
    uint64_t committed;
    bool is_known; /* the log names the group */
    struct tn_log_entry entries[TN_WAL_RECORD_ENTRIES_MAX];
    const void *values[TN_WAL_RECORD_ENTRIES_MAX];
};

/* ---- The log --------------------------------------------------------------------------------- */

/* A later record of a slot takes the place of an earlier one. */
static int keep(struct reader *reader, const struct tn_log_entry *entry, const void *bytes)
{
    uint64_t place = entry->slot - reader->state.slot - 1;
    while (place >= reader->slots_capacity) {
        uint64_t capacity = reader->slots_capacity == 0 ? 1024 : 2 * reader->slots_capacity;
        struct salvaged *grown = realloc(reader->slots, capacity * sizeof(*grown));
        if (grown == NULL) {
            return TN_ERROR_NO_MEMORY;
        }
        memset(grown + reader->slots_capacity, 0,
               (capacity - reader->slots_capacity) * sizeof(*grown));
        reader->slots = grown;
        reader->slots_capacity = capacity;
    }
    struct salvaged *slot = &reader->slots[place];
    free(slot->bytes);
    *slot = (struct salvaged){.entry = *entry};
    if (bytes != NULL && entry->value.bytes > 0) {
        slot->bytes = malloc(entry->value.bytes);
        if (slot->bytes == NULL) {
            return TN_ERROR_NO_MEMORY;
        }
        memcpy(slot->bytes, bytes, entry->value.bytes);
    }
    reader->slots_count = place + 1 > reader->slots_count ? place + 1 : reader->slots_count;
    return TN_OK;
}

static int on_record(void *context, const struct tn__wal_batch_head *head,
                     const struct tn__wal_record *record, struct tn__wal_place place,
                     const uint8_t *bytes)
{
    struct reader *reader = context;
    int error = TN_OK;
    (void)head;
    (void)place;
    if (record->group != TN_STORE_GROUP) {
        return TN_OK;
    }
    reader->is_known = true;
    reader->committed =
        record->committed > reader->committed ? record->committed : reader->committed;
    tn__wal_record_entries(bytes, record, reader->entries, reader->values);
    for (uint32_t i = 0; i < record->count && error == TN_OK; i++) {
        if (reader->entries[i].slot > reader->state.slot) {
            error = keep(reader, &reader->entries[i], reader->values[i]);
        }
    }
    return error;
}

static int read_log(struct reader *reader, bool *is_damaged, struct tn__text *why)
{
    struct tn__wal_scan scan = {
        .directory = reader->file.directory,
        .window = {.files = tn__file_posix(),
                   .memory = {tn__memory_resize, NULL},
                   .file = TN_FILE_NONE},
        .visitor = {.context = reader, .record = on_record},
        .why = why,
        .segment_known = reader->file.record.log_segment,
        .block_bytes = TN_WAL_BLOCK_BYTES_MAX,
        .read_mode = TN_FILE_READ,
        .any_identity = true,
    };
    int error = tn__wal_scan_run(&scan);
    *is_damaged = scan.damaged;
    tn__wal_scan_free(&scan);
    return error;
}

/* ---- Execution ------------------------------------------------------------------------------- */

/* No call waits for a result, and nothing is read back: the queue never has more than one entry. */
static void *find_caller(void *context, const struct tn_log_entry *entry)
{
    (void)context;
    (void)entry;
    return NULL;
}

static void *find_context(void *context, void *caller)
{
    (void)context;
    return caller;
}

static void pass(void *context, void *caller, bool is_read)
{
    (void)context;
    (void)caller;
    (void)is_read;
}

static void answer(void *context, void *caller, uint64_t slot, enum tn__log_answer kind,
                   const void *result, size_t result_bytes)
{
    (void)context;
    (void)caller;
    (void)slot;
    (void)kind;
    (void)result;
    (void)result_bytes;
}

static bool read_back(void *context, uint64_t slot, uint64_t slot_end)
{
    (void)context;
    (void)slot;
    (void)slot_end;
    return false;
}

/* The executor, at the slot of the checkpoint. */
static int begin(struct reader *reader, struct tn__kv *kv, char *why, size_t why_size)
{
    struct tn_state_machine machine;
    struct tn_checkpoint *from = NULL;
    uint32_t failed;
    const struct tn__checkpoint_place place = {.files = reader->file.files,
                                               .directory = reader->file.directory,
                                               .memory = tn__node_memory};
    tn__kv_machine(kv, &machine);
    tn__block_list_init(&reader->held);
    int error = tn__restore_state(&reader->file.record, 0, &reader->state);
    if (error == TN_OK) {
        error = tn__checkpoints_read(&from, &place, reader->file.record.cluster_id, TN_STORE_GROUP,
                                     &reader->state, why, why_size);
        error = error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    const struct tn__executor_options options = {
        .group = TN_STORE_GROUP,
        .node = 1,
        .state = &reader->state,
        .committed = reader->state.slot,
        .checkpoints = {.place = place, .group = TN_STORE_GROUP, .key = TN_STORE_GROUP},
        .machines = &machine,
        .machines_count = 1,
        .held = &reader->held,
        .memory = tn__node_memory,
        .caller_of = find_caller,
        .passed = pass,
        .read_back = read_back,
        .context_of = find_context,
        .answered = answer,
    };
    error = error == TN_OK ? tn__executor_new(&reader->executor, &options) : error;
    if (error == TN_OK && from != NULL) {
        error = tn__executor_load(reader->executor, from, &failed);
        if (error == TN_ERROR_VERSION) {
            snprintf(why, why_size, "the checkpoint " TN_WRITTEN_LATER);
        }
    }
    tn__checkpoint_close(from);
    return error;
}

static int execute(struct reader *reader, struct salvaged *slot)
{
    struct tn_log_entry entry = slot->entry;
    tn_time now = tn__clock_now();
    entry.value.handle = 0;
    if (slot->bytes != NULL) {
        entry.value.handle = tn__payload_make(&tn__node_memory, slot->bytes, entry.value.bytes);
        if (entry.value.handle == 0) {
            return TN_ERROR_NO_MEMORY;
        }
    }
    tn__executor_commit(reader->executor, &entry, 1);
    (void)tn__executor_run(reader->executor, now, 2);
    (void)tn__executor_turn(reader->executor, now);
    if (entry.value.handle != 0) {
        tn__block_release(tn__block_of(entry.value.handle));
    }
    int error = tn__executor_error(reader->executor);
    bool is_executed = tn__executor_executed(reader->executor) == entry.slot;
    return error == TN_OK && !is_executed ? TN_ERROR_NO_MEMORY : error;
}

static int execute_all(struct reader *reader, struct tn__salvage *salvage)
{
    const struct tn__roster *members = &reader->file.record.members;
    tn_member_set voters = tn__roster_voters(members);
    bool decides_alone = (voters & (voters - 1)) == 0;
    uint64_t first = reader->state.slot + 1;
    uint64_t end = first + reader->slots_count;
    int error = TN_OK;
    salvage->slot = reader->state.slot;
    salvage->highest = first + reader->slots_count - 1;
    salvage->highest = reader->committed > salvage->highest ? reader->committed : salvage->highest;
    while (error == TN_OK && salvage->slot + 1 < end &&
           reader->slots[salvage->slot + 1 - first].entry.value.kind != TN_LOG_VALUE_NONE) {
        salvage->slot += 1;
        error = execute(reader, &reader->slots[salvage->slot - first]);
    }
    if (!decides_alone && salvage->slot >= reader->committed) {
        salvage->highest = salvage->slot; /* a gap here is a message that has not arrived */
    }
    return error;
}

/* ---- The directory --------------------------------------------------------------------------- */

static int read_all(struct reader *reader, struct tn__salvage *salvage, struct tn__kv *kv,
                    char *why, size_t why_size)
{
    struct tn__text text;
    int error = begin(reader, kv, why, why_size);
    if (error != TN_OK) {
        return error;
    }
    tn__text_init(&text, why, why_size);
    error = read_log(reader, &salvage->is_damaged, &text);
    if (error == TN_OK && !reader->is_known && reader->state.slot == 0) {
        snprintf(why, why_size, "this directory has no key-value store");
        error = TN_ERROR_NOT_FOUND;
    }
    salvage->ceiling = reader->file.record.ceiling;
    error = error == TN_OK ? execute_all(reader, salvage) : error;
    if (tn__executor_error(reader->executor) == TN_ERROR_VERSION) {
        tn__text_add(&text, "log entry %llu of the key-value store " TN_WRITTEN_LATER,
                     (unsigned long long)salvage->slot);
    }
    return error;
}

int tn__salvage_read(struct tn__salvage *salvage, const char *path, struct tn__kv *kv, char *why,
                     size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    struct reader *reader = calloc(1, sizeof(*reader));
    *salvage = (struct tn__salvage){0};
    why[0] = '\0';
    if (reader == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    int error = tn__node_refuse_later(path, why, why_size);
    error = error == TN_OK ? tn__directory_require_data(&files, path, why, why_size) : error;
    error = error == TN_OK ? tn__node_file_look(&reader->file, &files, path, why, why_size) : error;
    if (error == TN_OK) {
        const struct tn__node_record *record = &reader->file.record;
        bool is_witness = tn__roster_names_witness(&record->members, (tn_node_id)record->node);
        if (is_witness) { /* X6 */
            snprintf(why, why_size,
                     "%s belongs to a witness, which has no data. Use the directory "
                     "of a full member",
                     path);
        }
        error = is_witness ? TN_ERROR_WITNESS : read_all(reader, salvage, kv, why, why_size);
        tn__node_file_close(&reader->file);
    }
    if (reader->executor != NULL) {
        tn__executor_close(reader->executor);
        tn__executor_free(reader->executor);
    } else if (reader->state.configurations.count > 0) {
        tn__system_state_free(&reader->state);
    }
    for (uint64_t i = 0; i < reader->slots_count; i++) {
        free(reader->slots[i].bytes);
    }
    free(reader->slots);
    free(reader);
    return error;
}
