/* restore FILE --data-dir DIR: a new cluster of one member, with the store of a backup.
 *
 * The directory is made beside its place, and moved there when it is whole:
 *
 *   DIR/restored.new/   the node file of a new cluster, and a checkpoint of the store's log
 *        |  the checkpoint first, the node file last
 *        v
 *   DIR/
 *
 * A node refuses to start in a directory without a node file. So no node ever begins with half of a
 * restored directory, or with an empty store in the place of a full one.
 *
 * The cluster id is a new one. The ceiling is raised (store/recovery_ceiling.h), so fencing tokens
 * go on rising. The log begins behind the checkpoint, and members that join get the checkpoint.
 *
 * The node file names the backup. So members of a list that were each restored become one cluster
 * (replica/census.h). Each keeps its checkpoint, so equal backups must give equal states. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "api/v3/backup.h"
#include "cmd/cmd_progress.h"
#include "cmd/tenure/tool_restore.h"
#include "node/node_found.h"
#include "node/node_internal.h"
#include "os/clock.h"
#include "os/entropy.h"
#include "os/file_posix.h"
#include "replica/checkpoints.h"
#include "store/recovery_ceiling.h"

#define UNFINISHED "restored.new"

/* ---- The store ------------------------------------------------------------------------------- */

/* The store can't go on without a block. The next try removes what this one has begun to write. */
static void *allocate(void *context, void *block, size_t bytes)
{
    void *made = tn__node_memory.allocate(context, block, bytes);
    if (made == NULL && bytes > 0) {
        fprintf(stderr, "tenure: out of memory. The whole key-value store must fit into it: allow "
                        "more, or use a larger machine\n");
        _exit(TN_CMD_FAILED);
    }
    return made;
}

static const struct tn__memory memory = {.allocate = allocate};

static tn_time now(void *context)
{
    (void)context;
    return tn__clock_now();
}

/* One thread uses the store. */
static void do_nothing(void *context)
{
    (void)context;
}

struct tn__kv *tn__restore_store(void)
{
    static const struct tn__kv_host host = {
        .memory = &memory,
        .now = now,
        .lock = do_nothing,
        .unlock = do_nothing,
        .changed = do_nothing,
    };
    return tn__kv_new(&host);
}

/* ---- The directory --------------------------------------------------------------------------- */

int tn__restore_ceiling(const struct tn__tool *tool, uint64_t known, uint64_t *ceiling)
{
    struct timespec date = {0};
    clock_gettime(CLOCK_REALTIME, &date);
    struct tn__recovery_ceiling raised =
        tn__recovery_ceiling(known, (uint64_t)date.tv_sec * TN_SECOND + (uint64_t)date.tv_nsec);
    *ceiling = raised.ceiling;
    if (raised.ceiling == 0) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "failed",
                             "the fencing tokens of the old cluster have reached %llu, and too few "
                             "are left for a new one. Use an earlier backup, and reset the tokens "
                             "that your storage has seen",
                             (unsigned long long)known);
    }
    if (!raised.is_by_clock) {
        fprintf(
            stderr,
            "tenure: warning: this machine's date is wrong, or the old cluster's fencing tokens "
            "are ahead of it. New tokens are above those of the old cluster, but perhaps not "
            "above those of an earlier restore or recovery. Check the date\n");
    }
    return TN_CMD_DONE;
}

/* G4: the member of this directory goes on alone, as a new cluster. */
int tn__restore_alone(struct tn__node_file *file, const struct tn__restored *from)
{
    const struct tn__node_record *record = &file->record;
    int32_t place = tn__roster_find(&record->members, (tn_node_id)record->node);
    uint8_t cluster_id[16];
    struct tn__roster alone;
    int error = tn__entropy_draw(cluster_id, sizeof(cluster_id));
    if (error == TN_OK) {
        tn__members_recover(&record->members, (uint32_t)place, from->ceiling, cluster_id, &alone);
        file->record.restored = *from;
        error = tn__node_file_recover(file, &alone);
    }
    return error;
}

int tn__restore_state(const struct tn__node_record *record, uint64_t slot,
                      struct tn__system_state *state)
{
    const struct tn__roster *members = &record->members;
    int32_t place = tn__roster_find(members, (tn_node_id)record->node);
    /* A member that has left has no place. The state is the same for each member. */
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
        /* The first leader comes after this one, so the term that clients see never falls. */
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

/* The slot has the number of the revision. So it is above 1, which a member that joins may have
 * from elsewhere, and the term that clients of etcd's API see does not fall either. */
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

/* All of the new directory, at `path`. */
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

/* ---- Its place ------------------------------------------------------------------------------- */

struct names {
    int directory;
    const char *unfinished; /* names below it are removed; NULL: names are only looked at */
    bool is_used;
};

/* A directory counts as empty for a new member if it has these. */
static bool look_at(void *visitor, const char *name)
{
    struct names *names = visitor;
    names->is_used =
        names->is_used || (strcmp(name, "lock") != 0 && strcmp(name, UNFINISHED) != 0 &&
                           strcmp(name, "lost+found") != 0 && strcmp(name, "fixtures") != 0);
    return true;
}

static bool remove_name(void *visitor, const char *name)
{
    const struct names *names = visitor;
    (void)unlinkat(names->directory, name, 0);
    return true;
}

/* Remove what an earlier try has left, or what this one does not need any more. */
static void clean_up(int directory)
{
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

static int move_into_place(int directory)
{
    int unfinished = openat(directory, UNFINISHED, O_DIRECTORY | O_CLOEXEC);
    tn__restore_give(unfinished, directory);
    close(unfinished);
    char checkpoint[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(checkpoint, TN_STORE_GROUP, "");
    const char *const names[] = {checkpoint, "words.1", "words.0"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        char from[64];
        snprintf(from, sizeof(from), UNFINISHED "/%s", names[i]);
        if (renameat(directory, from, directory, names[i]) != 0 || fsync(directory) != 0) {
            return tn__file_posix_error(errno);
        }
    }
    return TN_OK;
}

int tn__restore_directory(const struct tn__restore *restore, struct tn__kv *kv, char *why,
                          size_t why_size)
{
    char path[4096];
    const struct tn__files files = tn__file_posix();
    struct names names = {0};
    tn__file directory;
    why[0] = '\0';
    int length = snprintf(path, sizeof(path), "%s/" UNFINISHED, restore->data_dir);
    int error =
        (size_t)length < sizeof(path)
            ? files.operations->open_directory(files.context, restore->data_dir, true, &directory)
            : TN_ERROR_INVALID;
    if (error != TN_OK) {
        snprintf(why, why_size, "data directory %s can't be used: %s", restore->data_dir,
                 tn__backup_file_error(error));
        return error;
    }
    error = files.operations->list(files.context, directory, look_at, &names);
    if (error == TN_OK && names.is_used) {
        snprintf(why, why_size,
                 "data directory %s is not empty. Name an empty one. Keep the old data until the "
                 "new cluster works",
                 restore->data_dir);
        error = TN_ERROR_NOT_EMPTY;
    }
    if (error == TN_OK) {
        clean_up((int)directory);
        error = make_directory(restore, path, kv, why, why_size);
        error = error == TN_OK ? move_into_place((int)directory) : error;
        clean_up((int)directory);
    }
    files.operations->close(files.context, directory);
    return error;
}

/* ---- The command ----------------------------------------------------------------------------- */

int tn__restore_load_from(struct tn__tool *tool, int opened, const char *path, struct tn__kv *kv,
                          struct tn__restore_file *file)
{
    char why[1024];
    struct tn__progress progress = {.what = "checking", .is_shown = tn__progress_wanted()};
    const struct tn__backup_progress shown = {tn__progress_show, &progress};
    struct tn__backup_reader reader;
    int error = opened >= 0 ? tn__backup_open_at(&reader, opened, path, &shown, why, sizeof(why))
                            : tn__backup_open(&reader, path, &shown, why, sizeof(why));
    tn__progress_end(&progress);
    if (error == TN_OK) {
        error = tn__backup_load(&reader, kv);
        *file =
            (struct tn__restore_file){.bytes = reader.check.bytes, .ceiling = reader.head.ceiling};
        memcpy(file->digest, reader.check.end + TN_BACKUP_LENGTH_BYTES, sizeof(file->digest));
        tn__backup_close(&reader);
    }
    if (error == TN_OK && reader.orphans > 0) {
        fprintf(stderr,
                "tenure: warning: %llu keys name a lease that the snapshot lacks. They have no "
                "lease now, and stay until they are deleted\n",
                (unsigned long long)reader.orphans);
    }
    return error == TN_OK ? TN_CMD_DONE
                          : tn__tool_fail(tool, TN_CMD_FAILED, "unreadable", "%s", why);
}

int tn__restore_load(struct tn__tool *tool, const char *path, struct tn__kv *kv,
                     struct tn__restore_file *file)
{
    return tn__restore_load_from(tool, -1, path, kv, file);
}

static int make(struct tn__tool *tool, struct tn__restore *restore, struct tn__kv *kv)
{
    const char *path = tool->options.arguments[0];
    struct tn__kv_status status;
    char why[1024];
    int64_t raise = (int64_t)tn__flag_number(&tool->options, "bump-revision");
    struct tn__restore_file file = {0};
    int result = tn__restore_load(tool, path, kv, &file);
    if (result == TN_CMD_DONE) {
        result = tn__restore_ceiling(tool, file.ceiling, &restore->from.ceiling);
    }
    if (result != TN_CMD_DONE) {
        return result;
    }
    tn__kv_status(kv, &status);
    if (status.revision > INT64_MAX - raise) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--bump-revision is too large for a backup at revision %lld",
                             (long long)status.revision);
    }
    if (raise > 0) {
        tn__kv_raise(kv, raise);
    }
    tn__kv_status(kv, &status);
    memcpy(restore->from.backup, file.digest, sizeof(restore->from.backup));
    restore->from.revision = (uint64_t)status.revision;
    int error = tn__restore_directory(restore, kv, why, sizeof(why));
    if (error != TN_OK) {
        return tn__tool_fail(tool, error == TN_ERROR_INVALID ? TN_CMD_USAGE : TN_CMD_FAILED,
                             "failed", "%s", why[0] != '\0' ? why : tn__backup_file_error(error));
    }
    if (tool->json) {
        tn__tool_print(json_pack("{s:s, s:s, s:I, s:I}", "name", restore->name, "data_dir",
                                 restore->data_dir, "revision", (json_int_t)status.revision, "keys",
                                 (json_int_t)status.keys_count));
    } else {
        bool is_named = tn__flag_given(&tool->options, "name");
        tn__cmd_print(stdout,
                      "%s has %llu keys, at revision %lld. It founds a new cluster: start %s%s "
                      "there. If the members have a list (--peers, --initial-cluster), each other "
                      "one needs the same backup or an empty data directory. Without a list, only "
                      "an empty one will do\n",
                      restore->data_dir, (unsigned long long)status.keys_count,
                      (long long)status.revision, is_named ? "member " : "one member",
                      is_named ? restore->name : "");
    }
    return TN_CMD_DONE;
}

int tn__tool_restore(struct tn__tool *tool)
{
    const struct tn__flags *flags = &tool->options;
    const char *name = tn__flag_text(flags, "name");
    struct tn__restore restore = {
        .name = name != NULL ? name : "default", /* until tn__node_found_rename() */
        .cluster = tn__flag_text(flags, "cluster"),
        .data_dir = tn__flag_text(flags, "data-dir"),
    };
    if (restore.data_dir == NULL) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "write: tenure restore FILE --name NAME --data-dir DIR");
    }
    struct tn__kv *kv = tn__restore_store();
    int status = make(tool, &restore, kv);
    tn__kv_free(kv);
    return status;
}
