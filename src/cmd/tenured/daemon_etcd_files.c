/* See daemon_etcd_files.h. */
#define _GNU_SOURCE
#include "cmd/tenured/daemon_etcd_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/etcd/buckets.h"
#include "node/flags/messages.h"
#include "server/kv/kv_snapshot.h"
#include "common/os/entropy.h"
#include "common/node_os/file_posix.h"
#include "cmd/common/cmd_restore.h"

#define CONSISTENT_INDEX "consistent_index"

#define IF_DAMAGED                                                                                 \
    ". If etcd starts with these files, write one key, stop it, and try again. Else remove this "  \
    "member from etcd's cluster, or restore a snapshot"

static_assert(TN_TAKEOVER_SECRET_BYTES == TN_KV_SECRET_BYTES, "it becomes the store's secret");

/* ---- Files ----------------------------------------------------------------------------------- */

static int fail(struct tn__text *why, const char *folder, const char *name)
{
    int number = errno;
    tn__text_add(why, "%s/%s can't be read: %s", folder, name, strerror(number));
    return tn__file_posix_error(number);
}

static int read_file(void *context, uint64_t at, void *bytes, size_t count)
{
    struct tn__etcd_file *file = context;
    const struct tn__files files = tn__file_posix();
    if (tn__file_read_all(&files, file->descriptor, at, bytes, count) != TN_OK) {
        tn__text_add(file->why, "%s can't be read: check the disk", file->name);
        return TN_ERROR_IO;
    }
    atomic_fetch_add_explicit(&file->read, count, memory_order_relaxed);
    return TN_OK;
}

static struct tn__bolt_source source_of(struct tn__etcd_file *file, struct tn__text *why)
{
    file->why = why;
    return (struct tn__bolt_source){.context = file, .bytes = file->bytes, .read = read_file};
}

static int open_file(struct tn__etcd_file *file, const char *folder, const char *name,
                     struct tn__text *why)
{
    char path[4400];
    struct stat found;
    snprintf(path, sizeof(path), "%s/%s", folder, name);
    snprintf(file->name, sizeof(file->name), "%s", name);
    file->descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file->descriptor < 0 || fstat(file->descriptor, &found) != 0) {
        return fail(why, folder, name);
    }
    file->bytes = (uint64_t)found.st_size;
    return TN_OK;
}

/* The files of a directory that have a given suffix, sorted by name. */
struct folder {
    struct tn__etcd_file *files;
    struct tn__raft_file *sources;
    size_t count;
};

static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int open_folder(struct folder *folder, const char *path, const char *ending,
                       struct tn__text *why)
{
    struct dirent **names;
    int count = scandir(path, &names, NULL, by_name);
    if (count < 0) {
        return fail(why, path, "");
    }
    folder->files = calloc((size_t)count + 1, sizeof(*folder->files));
    folder->sources = calloc((size_t)count + 1, sizeof(*folder->sources));
    int error = folder->files != NULL && folder->sources != NULL ? TN_OK : TN_ERROR_NO_MEMORY;
    for (int i = 0; i < count; i++) {
        const char *dot = strrchr(names[i]->d_name, '.');
        if (error == TN_OK && dot != NULL && strcmp(dot, ending) == 0) {
            struct tn__etcd_file *file = &folder->files[folder->count];
            error = open_file(file, path, names[i]->d_name, why);
            folder->sources[folder->count++] =
                (struct tn__raft_file){file->name, source_of(file, why)};
        }
        free(names[i]);
    }
    free((void *)names);
    return error;
}

static void close_folder(struct folder *folder)
{
    for (size_t i = 0; i < folder->count; i++) {
        if (folder->files[i].descriptor >= 0) {
            close(folder->files[i].descriptor);
        }
    }
    free(folder->files);
    free(folder->sources);
}

/* ---- The log --------------------------------------------------------------------------------- */

/* Turn the `result` of flock() or fcntl() on etcd's file `name` into an error code and a
 * message. */
static int check_lock(int result, const char *name, struct tn__text *why)
{
    if (result != 0 && (errno == EAGAIN || errno == EACCES)) {
        tn__text_add(why, "etcd still runs on it, or another tenured does. Stop etcd at all "
                          "members, and then start tenured at all");
        return TN_ERROR_LOCKED;
    }
    if (result != 0) {
        tn__text_add(why, "%s can't be locked: %s. Copy the directory to a local disk", name,
                     strerror(errno));
        return TN_ERROR_IO;
    }
    return TN_OK;
}

static int take_index(void *context, struct tn__span key, struct tn__span value)
{
    struct tn__etcd_files *files = context;
    if (tn__span_compare(key, tn__span_of(CONSISTENT_INDEX)) != 0) {
        return TN_OK;
    }
    if (value.count != 8) {
        tn__text_add(files->database.why, "it has a wrong " CONSISTENT_INDEX);
        return TN_ERROR_DAMAGED;
    }
    files->index = tn__bucket_number(value.at);
    return TN_OK;
}

static int take_member(void *context, struct tn__span key, struct tn__span value)
{
    struct tn__etcd_files *files = context;
    if (!tn__raft_members_add_stored(&files->members, key, value)) {
        /* The database lists more members than `files->members` can hold: etcd 3.4 may keep removed
         * members there. This is not an error. The members are then read only from etcd's .snap
         * files and WAL. */
        files->has_too_many = true;
    }
    return TN_OK;
}

/* Write the message for an error in one of etcd's files. The file parsers give only the `reason`,
 * so add which file it is and, if it is damaged, what to do. */
static int explain(int error, const char *what, const char *reason, struct tn__text *why)
{
    if (error != TN_OK) {
        tn__text_add(why, "etcd's %s: %s%s", what, reason,
                     error == TN_ERROR_DAMAGED ? IF_DAMAGED : "");
    }
    return error;
}

static int read_index(struct tn__etcd_files *files, struct tn__text *why)
{
    char reason[300];
    struct tn__text text;
    tn__text_init(&text, reason, sizeof(reason));
    struct tn__bolt_reader reader;
    const struct tn__bolt_source source = source_of(&files->database, &text);
    const struct tn__bolt_visitor visitor = {files, take_index, true};
    int error = tn__bolt_open(&reader, &source, &tn__restore_memory, &text);
    error = error == TN_OK ? tn__bolt_walk(&reader, TN_BUCKET_META, &visitor) : error;
    const struct tn__bolt_visitor members = {files, take_member, false};
    error = error == TN_OK ? tn__bolt_walk(&reader, TN_BUCKET_MEMBERS, &members) : error;
    return explain(error, "file member/snap/db", reason, why);
}

static int read_log(struct tn__etcd_files *files, const char *snap_dir, const char *wal_dir,
                    struct tn__text *why)
{
    char reason[400];
    struct tn__text text;
    tn__text_init(&text, reason, sizeof(reason));
    struct folder segments = {0};
    struct folder snaps = {0};
    int error = open_folder(&segments, wal_dir, ".wal", &text);
    if (error == TN_ERROR_NOT_FOUND || (error == TN_OK && segments.count == 0)) {
        tn__text_init(&text, reason, sizeof(reason));
        tn__text_add(&text, "it is not in %.200s. Name its folder with --wal-dir", wal_dir);
        error = TN_ERROR_NOT_FOUND;
    }
    if (error == TN_OK) {
        struct tn__etcd_file *last = &segments.files[segments.count - 1];
        struct flock whole = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
        files->segment = fcntl(last->descriptor, F_DUPFD_CLOEXEC, 0);
        error = check_lock(fcntl(files->segment, F_OFD_SETLK, &whole), last->name, &text);
    }
    error = error == TN_OK ? open_folder(&snaps, snap_dir, ".snap", &text) : error;
    if (error == TN_OK) {
        bool has_members = files->members.count > 0 && !files->has_too_many;
        const struct tn__raft_files all = {segments.sources, segments.count, snaps.sources,
                                           snaps.count, has_members ? &files->members : NULL};
        error = tn__raft_log_read(&all, files->index, &tn__restore_memory, &files->log, &text);
    }
    close_folder(&segments);
    close_folder(&snaps);
    return explain(error, "log", reason, why);
}

int tn__etcd_files_open(struct tn__etcd_files *files, const char *data_dir, const char *wal_dir,
                        struct tn__text *why)
{
    char snap_dir[4200];
    struct tn__etcd_file *database = &files->database;
    snprintf(snap_dir, sizeof(snap_dir), "%s/member/snap", data_dir);
    *files = (struct tn__etcd_files){.segment = -1};
    int error = open_file(database, snap_dir, "db", why);
    if (error == TN_OK) {
        error = check_lock(flock(database->descriptor, LOCK_EX | LOCK_NB), "member/snap/db", why);
    }
    error = error == TN_OK ? read_index(files, why) : error;
    return error == TN_OK ? read_log(files, snap_dir, wal_dir, why) : error;
}

/* ---- The database ---------------------------------------------------------------------------- */

int tn__etcd_files_load(struct tn__etcd_files *files, struct tn__kv *kv,
                        struct tn__takeover_statement *statement, uint64_t *ceiling,
                        struct tn__text *why)
{
    /* An all-zero placeholder for the secret of auth tokens. The real one comes later, from the
     * member whose copy of etcd's data the new cluster starts with. */
    static const uint8_t no_secret[TN_KV_SECRET_BYTES];
    char reason[300];
    struct tn__text text;
    tn__text_init(&text, reason, sizeof(reason));
    const struct tn__bolt_source source = source_of(&files->database, &text);
    struct tn__kv_snapshot_found found;
    int error = tn__kv_snapshot_load(kv, &source, no_secret, &found, &text);
    if (error != TN_OK) {
        return explain(error, "file member/snap/db", reason, why);
    }
    if (found.orphans > 0) {
        tn__message(TN_LEVEL_WARNING,
                    "%llu keys name a lease that etcd's database lacks. They have no lease now, "
                    "and stay until they are deleted",
                    (unsigned long long)found.orphans);
    }
    struct tn__kv_status status;
    tn__kv_status(kv, &status);
    const struct tn__kv_snapshot_hashes hashes = tn__kv_snapshot_hashes(kv);
    statement->index = files->index;
    statement->revision = (uint64_t)status.revision;
    statement->keys_hash = hashes.keys;
    statement->state_hash = hashes.state;
    tn__takeover_state_log(statement, &files->log);
    *ceiling = found.ceiling;
    return tn__entropy_draw(statement->secret, sizeof(statement->secret));
}

void tn__etcd_files_close(struct tn__etcd_files *files, bool keeps_locks)
{
    tn__raft_log_free(&files->log, &tn__restore_memory);
    if (!keeps_locks && files->database.descriptor >= 0) {
        close(files->database.descriptor);
    }
    if (!keeps_locks && files->segment >= 0) {
        close(files->segment);
    }
}
