/* tenure log list|dump|verify DIR: what a node's log and its checkpoints say, without the node
 * (W5).
 *
 * Reads and never writes, over the same pass that a start makes (paxos/disk/wal_scan.h), so what it
 * calls damaged is what a start would. A node may be using the directory: then the end of the log
 * may look torn, which is said. Status 0: whole; 1: damaged, or it could not be read. */
#define _GNU_SOURCE
#include "cmd/tenure/tool.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#include "server/backup/backup.h"
#include "server/backup/node_later.h"
#include "common/node_os/file_posix.h"
#include "common/node_os/memory.h"
#include "paxos/disk/checkpoint.h"
#include "paxos/disk/node_file.h"
#include "cmd/common/cmd_table.h"
#include "paxos/disk/wal_scan.h"
#include "cmd/tenure/calls/tool_store.h"
#include "node/replica/apply/log_envelope.h"
#include "node/replica/durable/entry_file.h"
#include "node/replica/durable/retirement.h"

struct log_segment {
    uint64_t batches;
    uint64_t records;
    uint64_t sequence_first;
    uint64_t sequence_last;
};

/* A checkpoint, after every byte of it was checked. */
struct log_checkpoint {
    char name[TN_CHECKPOINT_NAME_BYTES];
    uint32_t key;
    int error;
    uint64_t slot;
    uint64_t bytes;
    char why[200];
};

struct log_view {
    struct tn__tool *tool;
    struct tn__wal_scan scan;
    bool dump;
    bool shows_values;
    bool any_group;
    uint32_t group;
    uint64_t from;
    struct log_segment *segments; /* in step with scan.segments */
    struct log_checkpoint *checkpoints;
    uint32_t checkpoints_count;
    uint32_t checkpoints_damaged;
    struct tn_log_entry *entries; /* of one record */
    const void **values;
};

static const char *kind_name(uint8_t kind)
{
    static const char *const names[] = {"none", "promise", "accept", "learn", "state"};
    return kind < sizeof(names) / sizeof(names[0]) ? names[kind] : "unknown";
}

static const char *value_name(uint8_t kind)
{
    static const char *const names[] = {"none", "noop", "payload", "configuration"};
    return kind < sizeof(names) / sizeof(names[0]) ? names[kind] : "unknown";
}

static struct log_segment *segment_of(struct log_view *view, uint64_t number)
{
    for (uint64_t i = view->scan.segments_count; i > 0; i--) {
        if (view->scan.segments[i - 1].number == number) {
            return &view->segments[i - 1];
        }
    }
    return NULL;
}

static int on_batch(void *context, const struct tn__wal_batch_head *head)
{
    struct log_view *view = context;
    if (view->segments == NULL) { /* now it is known how many there are */
        view->segments = calloc(view->scan.segments_count, sizeof(view->segments[0]));
        if (view->segments == NULL) {
            return TN_ERROR_NO_MEMORY;
        }
    }
    struct log_segment *segment = segment_of(view, head->place.segment);
    if (segment != NULL) {
        segment->batches++;
        segment->records += head->records_count;
        segment->sequence_last = head->sequence;
        segment->sequence_first =
            segment->sequence_first == 0 ? head->sequence : segment->sequence_first;
    }
    return TN_OK;
}

/* ---- Checkpoints ----------------------------------------------------------------------------- */

static void check_checkpoint(struct log_view *view, struct log_checkpoint *found)
{
    const struct tn__checkpoint_place place = {.files = view->scan.window.files,
                                               .directory = view->scan.directory,
                                               .memory = tn__memory_heap};
    struct tn_checkpoint *from;
    found->error = tn__checkpoint_open(&from, &place, found->name, NULL, found->key, found->why,
                                       sizeof(found->why));
    if (found->error == TN_OK) {
        found->slot = tn__checkpoint_head(from)->slot;
        found->bytes = tn__checkpoint_bytes(from);
    }
    tn__checkpoint_close(from);
}

static bool on_name(void *context, const char *name)
{
    struct log_view *view = context;
    struct log_checkpoint found = {0};
    const char *suffix;
    if (!tn__checkpoint_is_name(name, &found.key, &suffix) || *suffix != '\0') {
        return true;
    }
    struct log_checkpoint *grown =
        realloc(view->checkpoints, (view->checkpoints_count + 1) * sizeof(*grown));
    if (grown == NULL) {
        return false;
    }
    tn__checkpoint_name(found.name, found.key, "");
    view->checkpoints = grown;
    grown[view->checkpoints_count++] = found;
    return true;
}

/* Errors: those of the files, TN_ERROR_NO_MEMORY. */
static int check_checkpoints(struct log_view *view)
{
    const struct tn__files *files = &view->scan.window.files;
    int error = files->operations->list(files->context, view->scan.directory, on_name, view);
    for (uint32_t i = 0; i < view->checkpoints_count && error == TN_OK; i++) {
        check_checkpoint(view, &view->checkpoints[i]);
        view->checkpoints_damaged += view->checkpoints[i].error != TN_OK;
    }
    return error;
}

static json_t *checkpoints_json(const struct log_view *view)
{
    json_t *checkpoints = json_array();
    for (uint32_t i = 0; i < view->checkpoints_count; i++) {
        const struct log_checkpoint *found = &view->checkpoints[i];
        json_t *object =
            json_pack("{s:s, s:I, s:b}", "file", found->name, "group",
                      (json_int_t)(found->key & TN_GROUP_ID_MAX), "damaged", found->error != TN_OK);
        if (found->error == TN_OK) {
            json_object_set_new(object, "slot", json_integer((json_int_t)found->slot));
            json_object_set_new(object, "bytes", json_integer((json_int_t)found->bytes));
        } else {
            json_object_set_new(object, "why", json_string(found->why));
        }
        json_array_append_new(checkpoints, object);
    }
    return checkpoints;
}

static void print_checkpoints(const struct log_view *view)
{
    for (uint32_t i = 0; i < view->checkpoints_count; i++) {
        const struct log_checkpoint *found = &view->checkpoints[i];
        if (found->error == TN_OK) {
            printf("%s: group %u up to slot %llu, %llu bytes\n", found->name,
                   found->key & TN_GROUP_ID_MAX, (unsigned long long)found->slot,
                   (unsigned long long)found->bytes);
        } else {
            printf("%s\n", found->why);
        }
    }
}

/* ---- dump ---------------------------------------------------------------------------------- */

static json_t *ballot_json(const struct tn_log_ballot *ballot)
{
    return json_pack("{s:i, s:I, s:I, s:i, s:I}", "mode", (int)ballot->mode_number, "token",
                     (json_int_t)ballot->token, "attempt", (json_int_t)ballot->attempt, "node",
                     (int)ballot->node, "restart_word", (json_int_t)ballot->restart_word);
}

/* What a state machine gets of an entry. Bytes that begin with no known envelope are shown whole,
 * with the machine 0. */
struct shown_value {
    uint32_t machine;
    struct tn__span bytes;
};

/* False: the entry of the record with this index has no value to show. */
static bool find_value(const struct log_view *view, uint32_t index, struct shown_value *value)
{
    const struct tn_log_value *stored = &view->entries[index].value;
    const uint8_t *bytes = view->values[index];
    if (!view->shows_values || stored->kind != TN_LOG_VALUE_PAYLOAD || bytes == NULL) {
        return false;
    }
    struct tn__log_envelope envelope;
    uint32_t length = tn__log_envelope_read(&envelope, bytes, stored->bytes);
    *value = (struct shown_value){.machine = length > 0 ? envelope.machine : 0,
                                  .bytes = {bytes + length, stored->bytes - length}};
    return true;
}

/* Only printable ASCII reaches the terminal, and the exact bytes can be read back from it. */
static void print_value(struct shown_value value)
{
    printf("      machine %u: \"", value.machine);
    for (size_t i = 0; i < value.bytes.count; i++) {
        uint8_t byte = value.bytes.at[i];
        if (byte == '"' || byte == '\\') {
            printf("\\%c", byte);
        } else if (byte >= ' ' && byte <= '~') {
            putchar(byte);
        } else {
            printf("\\x%02x", byte);
        }
    }
    printf("\"\n");
}

static json_t *entry_json(const struct tn_log_entry *entry)
{
    json_t *object =
        json_pack("{s:I, s:s, s:I, s:I, s:o}", "slot", (json_int_t)entry->slot, "value",
                  value_name(entry->value.kind), "bytes", (json_int_t)entry->value.bytes, "digest",
                  (json_int_t)entry->value.digest, "ballot", ballot_json(&entry->ballot));
    if (entry->value.kind == TN_LOG_VALUE_CONFIGURATION) {
        json_object_set_new(object, "version", json_integer((json_int_t)entry->value.version));
        json_object_set_new(object, "voters", json_integer((json_int_t)entry->value.voters));
        json_object_set_new(object, "learners", json_integer((json_int_t)entry->value.learners));
    }
    return object;
}

static json_t *shown_entry_json(const struct log_view *view, uint32_t index)
{
    struct shown_value value;
    json_t *entry = entry_json(&view->entries[index]);
    if (find_value(view, index, &value)) {
        json_object_set_new(entry, "machine", json_integer(value.machine));
        json_object_set_new(entry, "data",
                            tn__json_encode((const char *)value.bytes.at, value.bytes.count));
    }
    return entry;
}

static void print_entry(const struct log_view *view, uint32_t index)
{
    const struct tn_log_entry *entry = &view->entries[index];
    struct shown_value value;
    printf("    slot %llu %s, %u bytes, digest %08x\n", (unsigned long long)entry->slot,
           value_name(entry->value.kind), (unsigned)entry->value.bytes,
           (unsigned)entry->value.digest);
    if (find_value(view, index, &value)) {
        print_value(value);
    }
}

/* The log names a group by its id and, in the upper half, by how often it was deleted. */
static uint32_t id_of(const struct tn__wal_record *record)
{
    return record->group & TN_GROUP_ID_MAX;
}

static uint32_t deletions_of(const struct tn__wal_record *record)
{
    return record->group / (TN_GROUP_ID_MAX + 1);
}

static void dump_json(const struct log_view *view, const struct tn__wal_batch_head *head,
                      const struct tn__wal_record *record, struct tn__wal_place place)
{
    json_t *entries = json_array();
    for (uint32_t i = 0; i < record->count; i++) {
        if (view->entries[i].slot >= view->from) {
            json_array_append_new(entries, shown_entry_json(view, i));
        }
    }
    tn__tool_print(json_pack("{s:I, s:I, s:I, s:b, s:I, s:I, s:s, s:o, s:I, s:I, s:o}", "segment",
                             (json_int_t)place.segment, "offset", (json_int_t)place.offset, "batch",
                             (json_int_t)(head == NULL ? 0 : head->sequence), "saved", head == NULL,
                             "group", (json_int_t)id_of(record), "deleted",
                             (json_int_t)deletions_of(record), "kind", kind_name(record->kind),
                             "ballot", ballot_json(&record->ballot), "committed",
                             (json_int_t)record->committed, "checksum",
                             (json_int_t)record->checksum, "entries", entries));
}

static void dump_text(const struct log_view *view, const struct tn__wal_batch_head *head,
                      const struct tn__wal_record *record, struct tn__wal_place place)
{
    const struct tn_log_ballot *ballot = &record->ballot;
    char deleted[40] = "";
    if (deletions_of(record) > 0) {
        (void)snprintf(deleted, sizeof(deleted), " (deleted %u times before)",
                       deletions_of(record));
    }
    printf(
        "%08llu:%llu batch %llu%s group %u%s %s ballot %u.%llu.%llu of node %u, committed %llu\n",
        (unsigned long long)place.segment, (unsigned long long)place.offset,
        (unsigned long long)(head == NULL ? 0 : head->sequence),
        head == NULL ? " (saved from damage)" : "", id_of(record), deleted, kind_name(record->kind),
        (unsigned)ballot->mode_number, (unsigned long long)ballot->token,
        (unsigned long long)ballot->attempt, (unsigned)ballot->node,
        (unsigned long long)record->committed);
    for (uint32_t i = 0; i < record->count; i++) {
        if (view->entries[i].slot >= view->from) {
            print_entry(view, i);
        }
    }
}

static int on_record(void *context, const struct tn__wal_batch_head *head,
                     const struct tn__wal_record *record, struct tn__wal_place place,
                     const uint8_t *bytes)
{
    struct log_view *view = context;
    bool wanted = view->dump && (view->any_group || id_of(record) == view->group);
    if (!wanted) {
        return TN_OK;
    }
    tn__wal_record_entries(bytes, record, view->entries, view->values);
    bool slots = view->from == 0;
    for (uint32_t i = 0; i < record->count; i++) {
        slots = slots || view->entries[i].slot >= view->from;
    }
    if (slots && view->tool->json) {
        dump_json(view, head, record, place);
    } else if (slots) {
        dump_text(view, head, record, place);
    }
    return TN_OK;
}

/* ---- The former log of a repaired group ------------------------------------------------------ */

/* The file's name has the group's key. */
static bool is_former_log(const char *path, uint32_t *key)
{
    char expected[TN_CHECKPOINT_NAME_BYTES];
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;
    *key = (uint32_t)strtoul(name, NULL, 16);
    tn__former_name(expected, *key, TN_FORMER_LOG);
    return strcmp(name, expected) == 0;
}

static int on_former_entry(void *context, const struct tn_log_entry *entry, const void *payload)
{
    struct log_view *view = context;
    view->entries[0] = *entry;
    view->values[0] = payload;
    if (entry->slot >= view->from && view->tool->json) {
        tn__tool_print(shown_entry_json(view, 0));
    } else if (entry->slot >= view->from) {
        print_entry(view, 0);
    }
    return TN_OK;
}

static int dump_former_log(struct log_view *view, const char *path, uint32_t key)
{
    char why[200] = "";
    char name[TN_CHECKPOINT_NAME_BYTES];
    struct tn__checkpoint_place place = {.files = tn__file_posix(), .memory = tn__memory_heap};
    const struct tn__files *files = &place.files;
    struct tn_checkpoint *from = NULL;
    tn__former_name(name, key, TN_FORMER_LOG);
    size_t length = strlen(path) - strlen(name);
    char *folder = length > 0 ? strndup(path, length) : strdup(".");
    int error = folder == NULL ? TN_ERROR_NO_MEMORY
                               : files->operations->open_directory(files->context, folder, false,
                                                                   &place.directory);
    free(folder);
    if (error == TN_OK) {
        error = tn__checkpoint_open(&from, &place, name, NULL, key, why, sizeof(why));
        error = error == TN_OK ? tn__entry_file_read(from, on_former_entry, view) : error;
        tn__checkpoint_close(from);
        files->operations->close(files->context, place.directory);
    }
    return error == TN_OK ? TN_CMD_DONE
                          : tn__tool_fail(view->tool, TN_CMD_FAILED, "unreadable",
                                          "%s cannot be read: %s", path,
                                          *why != '\0' ? why : tn__backup_file_error(error));
}

/* ---- list and verify ----------------------------------------------------------------------- */

static json_t *segments_json(const struct log_view *view)
{
    json_t *segments = json_array();
    for (uint64_t i = 0; i < view->scan.segments_count; i++) {
        const struct tn__wal_scan_segment *found = &view->scan.segments[i];
        const struct log_segment none = {0};
        const struct log_segment *said = view->segments == NULL ? &none : &view->segments[i];
        json_array_append_new(
            segments,
            json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "segment", (json_int_t)found->number,
                      "bytes", (json_int_t)found->bytes, "used", (json_int_t)found->end, "batches",
                      (json_int_t)said->batches, "records", (json_int_t)said->records, "first",
                      (json_int_t)said->sequence_first, "last", (json_int_t)said->sequence_last));
    }
    return segments;
}

static json_t *gaps_json(const struct log_view *view)
{
    json_t *gaps = json_array();
    for (uint64_t i = 0; i < view->scan.gaps_count; i++) {
        const struct tn__wal_gap *gap = &view->scan.gaps[i];
        if (!gap->torn || gap->bytes > 0) {
            json_array_append_new(gaps, json_pack("{s:I, s:I, s:s, s:b, s:I}", "segment",
                                                  (json_int_t)gap->segment, "offset",
                                                  (json_int_t)gap->offset, "what",
                                                  gap->torn ? "a torn end" : gap->what, "damage",
                                                  gap->counts, "bytes", (json_int_t)gap->bytes));
        }
    }
    return gaps;
}

static void print_json(const struct log_view *view)
{
    const struct tn__wal_scan *scan = &view->scan;
    tn__tool_print(json_pack(
        "{s:b, s:o, s:o, s:o, s:I, s:I, s:I, s:I}", "damaged",
        scan->damaged || view->checkpoints_damaged > 0, "segments", segments_json(view), "gaps",
        gaps_json(view), "checkpoints", checkpoints_json(view), "batches",
        (json_int_t)scan->batches_count, "records", (json_int_t)scan->records_count, "last_batch",
        (json_int_t)scan->sequence, "torn_bytes", (json_int_t)scan->bytes_cut));
}

static void print_segments(const struct log_view *view)
{
    static const struct tn__column columns[] = {{"SEGMENT", .piped_bytes = 14},
                                                {"BYTES", .piped_bytes = 12, .is_number = true},
                                                {"USED", .piped_bytes = 12, .is_number = true},
                                                {"BATCHES", .piped_bytes = 10, .is_number = true},
                                                {"RECORDS", .piped_bytes = 10, .is_number = true},
                                                {.title = "SEQUENCE"},
                                                {0}};
    struct tn__table table;
    tn__table_init(&table, columns);
    for (uint64_t i = 0; i < view->scan.segments_count; i++) {
        const struct tn__wal_scan_segment *found = &view->scan.segments[i];
        const struct log_segment none = {0};
        const struct log_segment *said = view->segments == NULL ? &none : &view->segments[i];
        tn__table_add(&table, "%08llu.wal", (unsigned long long)found->number);
        tn__table_add(&table, "%llu", (unsigned long long)found->bytes);
        tn__table_add(&table, "%llu", (unsigned long long)found->end);
        tn__table_add(&table, "%llu", (unsigned long long)said->batches);
        tn__table_add(&table, "%llu", (unsigned long long)said->records);
        tn__table_add(&table, "%llu to %llu", (unsigned long long)said->sequence_first,
                      (unsigned long long)said->sequence_last);
    }
    tn__table_print(&table);
}

static void print_gaps(const struct log_view *view)
{
    const struct tn__wal_scan *scan = &view->scan;
    for (uint64_t i = 0; i < scan->gaps_count; i++) {
        const struct tn__wal_gap *gap = &scan->gaps[i];
        if (gap->torn && gap->bytes == 0) {
            continue; /* where the log ends */
        }
        printf("%08llu.wal offset %llu: %s%s\n", (unsigned long long)gap->segment,
               (unsigned long long)gap->offset,
               gap->torn ? "a torn end, which is no damage" : gap->what,
               gap->torn || gap->counts ? "" : " (not needed any more, or fetched again since)");
    }
    printf("%s: %llu segments, %llu batches, %llu records\n", scan->damaged ? "damaged" : "whole",
           (unsigned long long)scan->segments_count, (unsigned long long)scan->batches_count,
           (unsigned long long)scan->records_count);
}

/* ---- The command --------------------------------------------------------------------------- */

/* Does a node use the directory now? */
static bool is_locked(const struct tn__files *files, tn__file directory)
{
    tn__file lock;
    if (files->operations->open(files->context, directory, "lock", TN_FILE_READ, &lock) != TN_OK) {
        return false;
    }
    bool locked = files->operations->lock(files->context, lock) == TN_ERROR_LOCKED;
    files->operations->close(files->context, lock);
    return locked;
}

static int show(struct log_view *view, const char *action)
{
    struct tn__tool *tool = view->tool;
    if (view->scan.segments_count == 0) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "not_found",
                             "there is no log in that directory: name a node's data directory");
    }
    if (tool->json && !view->dump) {
        print_json(view);
    } else if (!tool->json && strcmp(action, "list") == 0) {
        print_segments(view);
        print_checkpoints(view);
    } else if (!tool->json && strcmp(action, "verify") == 0) {
        print_checkpoints(view);
        print_gaps(view);
    }
    if (!view->scan.damaged) {
        return view->checkpoints_damaged > 0 ? TN_CMD_FAILED : TN_CMD_DONE; /* it was printed */
    }
    char why[512];
    struct tn__text text;
    tn__text_init(&text, why, sizeof(why));
    tn__wal_scan_describe(&view->scan, &text);
    if (tool->json && !view->dump) {
        return TN_CMD_FAILED; /* the object says it */
    }
    return tn__tool_fail(tool, TN_CMD_FAILED, "damaged", "%s", why);
}

static int run(struct log_view *view, const char *action, const char *path)
{
    char why[512] = "";
    struct tn__text text;
    struct tn__files files = tn__file_posix();
    struct tn__wal_scan *scan = &view->scan;
    tn__text_init(&text, why, sizeof(why));
    int error = files.operations->open_directory(files.context, path, false, &scan->directory);
    if (error != TN_OK) {
        tn__text_add(&text, "%s cannot be opened as a directory (%s): name a node's data directory",
                     path, tn__backup_file_error(error));
        return tn__tool_fail(view->tool, TN_CMD_FAILED, "unreadable", "%s", why);
    }
    if (is_locked(&files, scan->directory)) {
        tn__cmd_print(stderr, "tenure: a node is using %s: the end of its log may look torn\n",
                      path);
    }
    scan->window = (struct tn__wal_window){
        .files = files, .memory = {tn__memory_resize, NULL}, .file = TN_FILE_NONE};
    scan->visitor =
        (struct tn__wal_scan_visitor){.context = view, .batch = on_batch, .record = on_record};
    scan->why = &text;
    scan->block_bytes = TN_WAL_BLOCK_BYTES_MAX;
    scan->any_identity = true;
    error = tn__node_refuse_later(path, why, sizeof(why));
    error = error == TN_OK ? tn__wal_scan_run(scan) : error;
    if ((error != TN_OK || scan->damaged) &&
        tn__node_file_glance(&files, scan->directory) == TN_NODE_FILE_OTHER) {
        error = TN_ERROR_VERSION; /* some of its records have another layout */
        tn__text_init(&text, why, sizeof(why));
        tn__text_add(&text, "data directory %s " TN_WRITTEN_EARLIER, path);
    }
    error = error == TN_OK && !view->dump ? check_checkpoints(view) : error;
    int status = error == TN_OK ? show(view, action)
                                : tn__tool_fail(view->tool, TN_CMD_FAILED, "unreadable", "%s",
                                                *why != '\0' ? why : tn_strerror(error));
    tn__wal_scan_free(scan);
    files.operations->close(files.context, scan->directory);
    return status;
}

int tn__tool_log(struct tn__tool *tool)
{
    const struct tn__flags *options = &tool->options;
    const char *action = options->arguments[0];
    bool dump = strcmp(action, "dump") == 0;
    if (!dump && strcmp(action, "list") != 0 && strcmp(action, "verify") != 0) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "write tenure log list|dump|verify DIR");
    }
    struct log_view *view = calloc(1, sizeof(*view));
    int status = TN_CMD_FAILED;
    if (view != NULL) {
        view->entries = calloc(TN_WAL_RECORD_ENTRIES_MAX, sizeof(view->entries[0]));
        view->values = (const void **)calloc(TN_WAL_RECORD_ENTRIES_MAX, sizeof(view->values[0]));
    }
    if (view == NULL || view->entries == NULL || view->values == NULL) {
        status = tn__tool_fail(tool, status, "memory", "out of memory");
    } else {
        view->tool = tool;
        view->dump = dump;
        view->shows_values = tn__flag_switch(options, "values");
        view->any_group = !tn__flag_given(options, "group");
        view->group = (uint32_t)tn__flag_number(options, "group");
        view->from = tn__flag_number(options, "from");
        uint32_t key;
        const char *path = options->arguments[1];
        status = dump && is_former_log(path, &key) ? dump_former_log(view, path, key)
                                                   : run(view, action, path);
    }
    if (view != NULL) {
        free(view->segments);
        free(view->checkpoints);
        free(view->entries);
        free((void *)view->values);
    }
    free(view);
    return status;
}
