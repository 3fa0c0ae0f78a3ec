/* See node_later.h. */
#define _GNU_SOURCE
#include "server/backup/node_later.h"

#include "server/kv/kv.h"
#include "node/runtime/node_front.h"
#include "common/node_os/file_posix.h"
#include "common/node_os/memory.h"
#include "node/replica/durable/checkpoints.h"
#include "paxos/disk/wal_scan.h"

struct search {
    struct tn__checkpoint_place place;
    /* Error message that names the file that a newer version wrote. */
    char found[TN_WHY_BYTES_MAX + 1];
    bool is_later;
};

static int read_part(void *context, void *bytes, size_t capacity, size_t *count)
{
    return tn_checkpoint_read(context, bytes, capacity, count);
}

/* Scan a checkpoint without calling application state machines. Returns the error that ended it. */
static int read_parts(struct tn_checkpoint *from, uint32_t key)
{
    struct tn__system_state state = {0};
    uint32_t part;
    tn__once_init(&state.once, &tn__node_memory, TN_ONCE_CLIENTS_MAX, TN_ONCE_BYTES_MAX);
    int error = tn__checkpoints_load_system(from, &state);
    tn__system_state_free(&state);
    while (error == TN_OK && (error = tn__checkpoint_next_part(from, &part)) == TN_OK) {
        if (key == TN_STORE_GROUP && part == TN__KV_MACHINE) {
            error = tn__kv_read_format(&(struct tn__kv_source){.context = from, .read = read_part});
        }
    }
    return error;
}

static bool visit_checkpoint(void *context, const char *name)
{
    struct search *search = context;
    struct tn_checkpoint *from;
    struct tn__text text;
    const char *suffix;
    uint32_t key;
    if (!tn__checkpoint_is_name(name, &key, &suffix) || *suffix != '\0') {
        return true;
    }
    int error = tn__checkpoint_begin_reading(&from, &search->place, name, NULL, key, search->found,
                                             sizeof(search->found));
    error = error == TN_OK ? read_parts(from, key) : error;
    tn__checkpoint_close(from);
    search->is_later = error == TN_ERROR_VERSION;
    if (search->is_later) {
        tn__text_init(&text, search->found, sizeof(search->found));
        tn__text_add(&text, "checkpoint %s " TN_WRITTEN_LATER, name);
    }
    return !search->is_later;
}

static void search_log(struct search *search)
{
    struct tn__text text;
    struct tn__wal_scan scan = {
        .directory = search->place.directory,
        .window = {.files = search->place.files,
                   .memory = {tn__memory_resize, NULL},
                   .file = TN_FILE_NONE},
        .why = &text,
        .block_bytes = TN_WAL_BLOCK_BYTES_MAX,
        .any_identity = true,
    };
    tn__text_init(&text, search->found, sizeof(search->found));
    search->is_later = tn__wal_scan_run(&scan) == TN_ERROR_VERSION;
    tn__wal_scan_free(&scan);
}

static void search_directory(struct search *search)
{
    const struct tn__files *files = &search->place.files;
    enum tn__node_file_reading reading = tn__node_file_glance(files, search->place.directory);
    search->is_later = reading == TN_NODE_FILE_LATER;
    /* Do not search the WAL and checkpoints for data of a newer version if the node's metadata file
     * already shows such a version. Also stop if that file has an older format, because the WAL
     * then has another layout. */
    if (search->is_later || reading == TN_NODE_FILE_OTHER) {
        return;
    }
    search_log(search);
    if (!search->is_later) {
        (void)files->operations->list(files->context, search->place.directory, visit_checkpoint,
                                      search);
    }
}

int tn__node_refuse_later(const char *path, char *why, size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    struct search search = {.place = {.files = files, .memory = tn__node_memory},
                            .found = "the node file " TN_WRITTEN_LATER};
    if (files.operations->open_directory(files.context, path, false, &search.place.directory) !=
        TN_OK) {
        return TN_OK;
    }
    search_directory(&search);
    files.operations->close(files.context, search.place.directory);
    if (!search.is_later) {
        return TN_OK;
    }
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    tn__text_add(&text, "data directory %s: %s", path, search.found);
    return TN_ERROR_VERSION;
}
