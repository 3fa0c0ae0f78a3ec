/* See cmd_restore.h. */
#define _GNU_SOURCE
#include "cmd/cmd_restore.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "backup/backup.h"
#include "flags/flags.h"
#include "node/disk/node_found.h"
#include "node/node_internal.h"
#include "os/clock.h"
#include "os/entropy.h"
#include "os/file_posix.h"
#include "replica/durable/checkpoints.h"
#include "start/founding.h"

#define UNFINISHED TN_NODE_FILE_PREPARED

/* ---- The store ------------------------------------------------------------------------------- */

/* The store cannot handle a failed allocation, so exit. The next restore removes the files that
 * this one has begun to write. */
static void *allocate(void *context, void *block, size_t bytes)
{
    void *made = tn__node_memory.allocate(context, block, bytes);
    if (made == NULL && bytes > 0) {
        fprintf(stderr,
                "%s: out of memory. The whole key-value store must fit into it: allow "
                "more, or use a larger machine\n",
                program_invocation_short_name);
        _exit(TN_CMD_FAILED);
    }
    return made;
}

const struct tn__memory tn__restore_memory = {.allocate = allocate};

static tn_time now(void *context)
{
    (void)context;
    return tn__clock_now();
}

/* The store's lock and change callbacks are empty, because only one thread uses the store. */
static void do_nothing(void *context)
{
    (void)context;
}

struct tn__kv *tn__restore_store(void)
{
    static const struct tn__kv_host host = {
        .memory = &tn__restore_memory,
        .now = now,
        .lock = do_nothing,
        .unlock = do_nothing,
        .changed = do_nothing,
    };
    return tn__kv_new(&host);
}

/* ---- The directory --------------------------------------------------------------------------- */

struct tn__recovery_ceiling tn__restore_raise(uint64_t known)
{
    struct timespec date = {0};
    clock_gettime(CLOCK_REALTIME, &date);
    return tn__recovery_ceiling(known, (uint64_t)date.tv_sec * TN_SECOND + (uint64_t)date.tv_nsec);
}

/* Make the node whose metadata is in `file` the only member of a new cluster, with a random cluster
 * id (G4). */
int tn__restore_alone(struct tn__node_file *file, const struct tn__restored *from)
{
    uint8_t cluster_id[16];
    int error = tn__entropy_draw(cluster_id, sizeof(cluster_id));
    return error == TN_OK ? tn__founding_go_alone(file, from, cluster_id) : error;
}

int tn__restore_state(const struct tn__node_record *record, uint64_t slot,
                      struct tn__system_state *state)
{
    const struct tn__roster *members = &record->members;
    int32_t place = tn__roster_find(members, (tn_node_id)record->node);
    /* The log options need a valid member index in `self`. A node that was removed from the cluster
     * has none, so use the first member's. The choice of index does not affect `*state`. */
    struct tn_log_options log = {
        .self = (uint16_t)(place >= 0 ? place : __builtin_ctz(tn__roster_members(members))),
        .group = TN_STORE_GROUP,
        .mode = TN_LOG_MODE_LEASED,
        .restart_word = 1,
    };
    char why[TN_WHY_BYTES_MAX + 1];
    tn__members_begin_log(members, TN_FIRST_FOUNDERS, &log);
    int error = tn_log_options_complete(&log, why, sizeof(why));
    if (error == TN_OK) {
        tn__system_state_init(state, &tn__node_memory, &log, TN_ONCE_CLIENTS_MAX);
        state->slot = slot;
        /* A leader's term is the log slot that records its election. Record a leader with the term
         * `slot`. The first real election is recorded in a later slot, so the term that clients see
         * never falls. */
        state->leader = (struct tn__leader_record){
            .node = slot > 0 ? members->ids[__builtin_ctz(members->voters)] : 0, .version = slot};
    }
    return error;
}

static int write_parts(struct tn_checkpoint *to, const struct tn__system_state *state,
                       struct tn__kv *kv)
{
    struct tn_state_machine machine;
    tn__kv_machine(kv, &machine);
    int error = tn__checkpoint_begin_part(to, TN_CHECKPOINT_PART_SYSTEM);
    error = error == TN_OK ? tn__system_state_save(state, to) : error;
    error = error == TN_OK ? tn__checkpoint_end_part(to) : error;
    error = error == TN_OK ? tn__checkpoint_begin_part(to, machine.id) : error;
    if (error == TN_OK) {
        void *pinned = machine.pin(machine.data, TN_STORE_GROUP);
        error = machine.save(machine.data, pinned, to);
        machine.unpin(machine.data, pinned);
    }
    error = error == TN_OK ? tn__checkpoint_end_part(to) : error;
    return error == TN_OK ? tn__checkpoint_finish(to) : error;
}

/* Write the store as a checkpoint at log slot max(revision, 2). Slot 1 names the initial voters,
 * and a joining member may derive that slot from the cluster's membership history. So the
 * checkpoint must be above slot 1. The term that etcd clients see is a log slot, so starting the
 * log at the revision keeps that term from falling. */
static int write_checkpoint(const struct tn__node_file *file, struct tn__kv *kv)
{
    struct tn__kv_status status;
    struct tn__system_state state;
    struct tn_checkpoint *to = NULL;
    tn__kv_status(kv, &status);
    uint64_t slot = status.revision > 2 ? (uint64_t)status.revision : 2;
    const struct tn__checkpoint_place place = {
        .files = file->files, .directory = file->directory, .memory = tn__node_memory};
    struct tn__checkpoint_head head = {
        .group = TN_STORE_GROUP, .block_bytes = TN_CHECKPOINT_BLOCK_BYTES_DEFAULT, .slot = slot};
    memcpy(head.cluster_id, file->record.cluster_id, sizeof(head.cluster_id));
    int error = tn__entropy_draw(head.id, sizeof(head.id));
    error = error == TN_OK ? tn__restore_state(&file->record, slot, &state) : error;
    if (error != TN_OK) {
        return error;
    }
    error = tn__checkpoint_create(&to, &place, &head);
    error = error == TN_OK ? write_parts(to, &state, kv) : error;
    tn__checkpoint_close(to);
    tn__system_state_free(&state);
    return error;
}

/* Create the complete new data directory at `path`: the node's metadata file and the checkpoint. */
static int make_directory(const struct tn__restore *restore, const char *path, struct tn__kv *kv,
                          char *why, size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    int error = tn__node_found(restore->name, restore->cluster, path, why, why_size);
    struct tn__node_file *file = error == TN_OK ? calloc(1, sizeof(*file)) : NULL;
    if (file == NULL) {
        return error == TN_OK ? TN_ERROR_NO_MEMORY : error;
    }
    error = tn__node_file_look(file, &files, path, why, why_size);
    if (error == TN_OK) {
        error = tn__restore_alone(file, &restore->from);
        tn__node_file_close(file);
    }
    error = error == TN_OK ? tn__node_file_look(file, &files, path, why, why_size) : error;
    if (error == TN_OK) {
        error = write_checkpoint(file, kv);
        tn__node_file_close(file);
    }
    free(file);
    return error;
}

/* ---- Moving the directory into place --------------------------------------------------------- */

struct names {
    int directory;

    bool is_used;
};

/* Set `is_used` if this directory entry is a data file of tenure. Files of other programs may
 * stay. */
static bool look_at(void *visitor, const char *name)
{
    struct names *names = visitor;
    names->is_used = names->is_used || tn__node_file_is_data(name);
    return true;
}

static bool remove_name(void *visitor, const char *name)
{
    const struct names *names = visitor;
    (void)unlinkat(names->directory, name, 0);
    return true;
}

void tn__restore_clean_up(tn__file opened)
{
    int directory = (int)opened;
    const struct tn__files files = tn__file_posix();
    struct names names = {.directory = openat(directory, UNFINISHED, O_DIRECTORY | O_CLOEXEC)};
    if (names.directory >= 0) {
        (void)files.operations->list(files.context, names.directory, remove_name, &names);
        close(names.directory);
        (void)unlinkat(directory, UNFINISHED, AT_REMOVEDIR);
    }
}

struct gift {
    int directory;
    struct stat owner;
};

static bool give(void *visitor, const char *name)
{
    const struct gift *gift = visitor;
    if (strcmp(name, "lost+found") == 0) {
        return true;
    }
    return fchownat(gift->directory, name, gift->owner.st_uid, gift->owner.st_gid,
                    AT_SYMLINK_NOFOLLOW) == 0;
}

void tn__restore_give(tn__file directory, tn__file of_owner)
{
    const struct tn__files files = tn__file_posix();
    struct gift gift = {.directory = (int)directory};
    if (geteuid() == 0 && fstat((int)of_owner, &gift.owner) == 0) {
        (void)files.operations->list(files.context, directory, give, &gift);
    }
}

int tn__restore_prepare(const struct tn__restore *restore, tn__file directory, struct tn__kv *kv,
                        char *why, size_t why_size)
{
    char path[4096];
    int length = snprintf(path, sizeof(path), "%s/" UNFINISHED, restore->data_dir);
    if ((size_t)length >= sizeof(path)) {
        snprintf(why, why_size, "the name of the data directory is too long");
        return TN_ERROR_INVALID;
    }
    tn__restore_clean_up(directory);
    return make_directory(restore, path, kv, why, why_size);
}

int tn__restore_move(tn__file opened)
{
    int directory = (int)opened;
    int unfinished = openat(directory, UNFINISHED, O_DIRECTORY | O_CLOEXEC);
    if (unfinished < 0) {
        return errno == ENOENT ? TN_OK : tn__file_posix_error(errno);
    }
    tn__restore_give(unfinished, directory);
    close(unfinished);
    char checkpoint[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(checkpoint, TN_STORE_GROUP, "");
    const char *const names[] = {checkpoint, "words.1", "words.0"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        char from[64];
        snprintf(from, sizeof(from), UNFINISHED "/%s", names[i]);
        bool is_moved = renameat(directory, from, directory, names[i]) == 0 || errno == ENOENT;
        if (!is_moved || fsync(directory) != 0) {
            return tn__file_posix_error(errno);
        }
    }
    tn__restore_clean_up(directory);
    return TN_OK;
}

int tn__restore_directory(const struct tn__restore *restore, struct tn__kv *kv, char *why,
                          size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    struct names names = {0};
    tn__file directory;
    why[0] = '\0';
    int error =
        files.operations->open_directory(files.context, restore->data_dir, true, &directory);
    if (error != TN_OK) {
        snprintf(why, why_size, "data directory %s can't be used: %s", restore->data_dir,
                 tn__backup_file_error(error));
        return error;
    }
    error = files.operations->list(files.context, directory, look_at, &names);
    if (error == TN_OK && names.is_used) {
        snprintf(why, why_size,
                 "data directory %s is not empty. Name another one, or move it aside. Keep the "
                 "old data until the new cluster works",
                 restore->data_dir);
        error = TN_ERROR_NOT_EMPTY;
    }
    if (error == TN_OK) {
        error = tn__restore_prepare(restore, directory, kv, why, why_size);
        error = error == TN_OK ? tn__restore_move(directory) : error;
        tn__restore_clean_up(directory);
    }
    files.operations->close(files.context, directory);
    return error;
}
