/* See restore.h. */
#define _GNU_SOURCE
#include "node/backup/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "node/backup/backup_file.h"
#include "common/base/assert.h"
#include "node/runtime/disk/node_found.h"
#include "common/os/entropy.h"
#include "common/node_os/file_posix.h"
#include "node/start/founding.h"
#include "paxos/disk/machine_files.h"
#include "paxos/disk/name_file.h"

#define UNFINISHED TN_NODE_FILE_PREPARED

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

/* Create the complete new data directory at `path`: the node's metadata file and the checkpoint. */
static int make_directory(const struct tn__restore *restore, const char *path,
                          tn__restore_fill *fill, void *context, char *why, size_t why_size)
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
        error = fill(file, context);
        tn__node_file_close(file);
    }
    free(file);
    return error;
}

/* ---- Moving the directory into place --------------------------------------------------------- */

static bool is_checkpoint(const char *name)
{
    uint32_t key;
    const char *suffix;
    return tn__checkpoint_is_name(name, &key, &suffix);
}

/* What a data directory has of tenure. Files of other programs may stay. */
struct contents {
    bool has_staging;
    bool has_checkpoints;
    bool has_other_data;
};

static bool note_content(void *visitor, const char *name)
{
    struct contents *contents = visitor;
    contents->has_staging |= strcmp(name, UNFINISHED) == 0;
    contents->has_checkpoints |= is_checkpoint(name);
    contents->has_other_data |= !is_checkpoint(name) && tn__node_file_is_data(name);
    return true;
}

static int explain_unusable(const char *data_dir, int error, char *why, size_t why_size)
{
    snprintf(why, why_size, "data directory %s can't be used: %s", data_dir,
             tn__backup_file_error(error));
    return error;
}

int tn__restore_check_unused(const char *data_dir, char *why, size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    struct contents contents = {0};
    tn__file directory;
    int error = files.operations->open_directory(files.context, data_dir, false, &directory);
    if (error == TN_OK) {
        error = files.operations->list(files.context, directory, note_content, &contents);
        files.operations->close(files.context, directory);
    }
    if (error != TN_OK && error != TN_ERROR_NOT_FOUND) {
        return explain_unusable(data_dir, error, why, why_size);
    }
    /* Checkpoints next to the staging directory are from a move that was interrupted. */
    if (contents.has_other_data || (contents.has_checkpoints && !contents.has_staging)) {
        snprintf(why, why_size,
                 "data directory %s is not empty. Name another one, or move it aside. Keep the "
                 "old data until the new cluster works",
                 data_dir);
        return TN_ERROR_NOT_EMPTY;
    }
    return TN_OK;
}

static bool remove_name(void *visitor, const char *name)
{
    const struct tn__open_directory *parent = visitor;
    if (unlinkat((int)parent->handle, name, 0) != 0) { /* an inbox is a directory */
        tn__files_remove_directory(parent, name);
    }
    return true;
}

void tn__restore_clean_up(tn__file opened)
{
    const struct tn__files files = tn__file_posix();
    struct tn__open_directory staging = {
        .files = files,
        .handle = openat((int)opened, UNFINISHED, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)};
    if (staging.handle >= 0) {
        (void)files.operations->list(files.context, staging.handle, remove_name, &staging);
        close((int)staging.handle);
        (void)unlinkat((int)opened, UNFINISHED, AT_REMOVEDIR);
    } else {
        (void)unlinkat((int)opened, UNFINISHED, 0); /* a symbolic link, whose target is not ours */
    }
}

struct gift {
    int directory;
    struct stat owner;
    bool is_staged; /* all files of the directory are tenure's */
};

/* Like a new volume of the container image. Its server may be the owner, or root without
 * capabilities, which reaches another user's files only by their group. */
static bool is_shared_with_root(const struct stat *directory)
{
    return directory->st_uid != 0 && directory->st_gid == 0 && (directory->st_mode & S_IWGRP) != 0;
}

static bool give(void *visitor, const char *name)
{
    const struct gift *gift = visitor;
    if (!gift->is_staged && !tn__node_file_is_data(name) && strcmp(name, "lock") != 0 &&
        strcmp(name, TN_NODE_FILE_RECOVERED) != 0 && strcmp(name, TN_NAME_FILE) != 0 &&
        strcmp(name, TN_NODE_FILE_AUTH) != 0) {
        return true; /* such as a key that root keeps there */
    }
    int flags = O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    struct gift inbox = {is_checkpoint(name) ? openat(gift->directory, name, flags) : -1,
                         gift->owner, true};
    if (inbox.directory >= 0) {
        const struct tn__files files = tn__file_posix();
        (void)files.operations->list(files.context, inbox.directory, give, &inbox);
        close(inbox.directory);
    }
    struct stat file;
    if (is_shared_with_root(&gift->owner) &&
        fstatat(gift->directory, name, &file, AT_SYMLINK_NOFOLLOW) == 0) {
        mode_t of_user = file.st_mode & S_IRWXU;
        int result = fchmodat(gift->directory, name, of_user | of_user >> 3, AT_SYMLINK_NOFOLLOW);
        tn_maybe(result == 0); /* a symbolic link has no mode */
    }
    return fchownat(gift->directory, name, gift->owner.st_uid, gift->owner.st_gid,
                    AT_SYMLINK_NOFOLLOW) == 0;
}

void tn__restore_give(tn__file directory, tn__file of_owner)
{
    const struct tn__files files = tn__file_posix();
    struct gift gift = {.directory = (int)directory, .is_staged = directory != of_owner};
    if (geteuid() == 0 && fstat((int)of_owner, &gift.owner) == 0) {
        (void)files.operations->list(files.context, directory, give, &gift);
    }
}

int tn__restore_prepare(const struct tn__restore *restore, tn__file directory,
                        tn__restore_fill *fill, void *context, char *why, size_t why_size)
{
    char path[4096];
    int length = snprintf(path, sizeof(path), "%s/" UNFINISHED, restore->data_dir);
    if ((size_t)length >= sizeof(path)) {
        snprintf(why, why_size, "the name of the data directory is too long");
        return TN_ERROR_INVALID;
    }
    tn__restore_clean_up(directory);
    return make_directory(restore, path, fill, context, why, why_size);
}

struct move {
    int directory;
    const char *from; /* folders in it, each with its slash */
    const char *to;
    int error;
};

/* A name that is missing was moved before a crash. */
static void move_name(struct move *move, const char *name)
{
    char from[sizeof(UNFINISHED "/") + TN_FILE_NAME_BYTES_MAX];
    char to[sizeof(from)];
    snprintf(from, sizeof(from), "%s%s", move->from, name);
    snprintf(to, sizeof(to), "%s%s", move->to, name);
    if (move->error == TN_OK) {
        bool is_moved =
            renameat(move->directory, from, move->directory, to) == 0 || errno == ENOENT;
        move->error = is_moved && fsync(move->directory) == 0 ? TN_OK : tn__file_posix_error(errno);
    }
}

static bool move_if_checkpoint(void *move, const char *name)
{
    if (is_checkpoint(name)) {
        move_name(move, name);
    }
    return true;
}

static void move_checkpoints(struct move *move, tn__file from)
{
    const struct tn__files files = tn__file_posix();
    int error = files.operations->list(files.context, from, move_if_checkpoint, move);
    move->error = move->error == TN_OK ? error : move->error;
}

static int move_staged_files(tn__file opened)
{
    struct move move = {.directory = (int)opened, .from = UNFINISHED "/", .to = ""};
    int staging = openat(move.directory, UNFINISHED, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (staging < 0) {
        return errno == ENOENT ? TN_OK : tn__file_posix_error(errno);
    }
    tn__restore_give(staging, opened);
    move_checkpoints(&move, staging);
    move_name(&move, TN_NAME_FILE);
    move_name(&move, TN_NODE_FILE_AUTH);
    move_name(&move, "words.1");
    move_name(&move, "words.0");
    close(staging);
    return move.error;
}

int tn__restore_move(tn__file opened)
{
    int error = move_staged_files(opened);
    if (error == TN_OK) {
        tn__restore_clean_up(opened);
    }
    return error;
}

/* Take back the checkpoints of an interrupted move, which may be those of other backups. */
static int undo_move(tn__file opened)
{
    struct move move = {.directory = (int)opened, .from = "", .to = UNFINISHED "/"};
    move_checkpoints(&move, opened);
    return move.error;
}

/* ---- Other processes in the directory -------------------------------------------------------- */

/* A read lock on the directory itself shows a starting node that the staged files are not abandoned
 * (node/runtime/node_start.c). The file "lock" would not tell a restore from a running member, and
 * a program may use flock() itself. On a file system without such locks, the restore goes on. */
static void set_restore_lock(tn__file directory, short type)
{
    const struct flock lock = {.l_type = type, .l_whence = SEEK_SET};
    (void)fcntl((int)directory, F_OFD_SETLK, &lock);
}

/* Two restores would share the staging directory. Each sets its lock before it looks for another,
 * so at most one goes on. */
static int check_only_restore(const char *data_dir, tn__file directory, char *why, size_t why_size)
{
    struct flock other = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl((int)directory, F_OFD_GETLK, &other) != 0 || other.l_type == F_UNLCK) {
        return TN_OK;
    }
    snprintf(why, why_size, "data directory %s is in use by another restore. Wait for its end",
             data_dir);
    return TN_ERROR_LOCKED;
}

/* The caller closes `*lock` if it was opened, also after an error. */
static int take_member_lock(const char *data_dir, tn__file directory, tn__file *lock, char *why,
                            size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    int error = files.operations->open(files.context, directory, "lock",
                                       TN_FILE_WRITE | TN_FILE_CREATE, lock);
    error = error == TN_OK ? files.operations->lock(files.context, *lock) : error;
    if (error == TN_ERROR_LOCKED) {
        snprintf(why, why_size,
                 "data directory %s is in use by a member. Stop it, and restore into an empty "
                 "directory",
                 data_dir);
    } else if (error != TN_OK) {
        snprintf(why, why_size,
                 "%s/lock can't be locked: %s. Restore as the server's user, or into an empty "
                 "directory",
                 data_dir, tn__backup_file_error(error));
    }
    return error;
}

/* A node that started just before the restore may have begun a cluster meanwhile. So the directory
 * is checked again, under the lock that a node takes. */
static int move_unless_used(const char *data_dir, tn__file directory, char *why, size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    tn__file lock = TN_FILE_NONE;
    int error = take_member_lock(data_dir, directory, &lock, why, why_size);
    error = error == TN_OK ? tn__restore_check_unused(data_dir, why, why_size) : error;
    bool is_refused = error != TN_OK;
    if (!is_refused) {
        tn__restore_give(directory, directory);
        error = move_staged_files(directory);
    }
    if (lock != TN_FILE_NONE) {
        files.operations->close(files.context, lock);
    }
    /* A waiting node goes on when the staging directory is gone, so the lock ends first. */
    if (is_refused || error == TN_OK) {
        tn__restore_clean_up(directory);
    }
    return error;
}

int tn__restore_directory(const struct tn__restore *restore, tn__restore_fill *fill, void *context,
                          char *why, size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    tn__file directory;
    why[0] = '\0';
    tn__file_posix_restrict_empty(restore->data_dir);
    int error =
        files.operations->open_directory(files.context, restore->data_dir, true, &directory);
    if (error != TN_OK) {
        return explain_unusable(restore->data_dir, error, why, why_size);
    }
    set_restore_lock(directory, F_RDLCK);
    error = check_only_restore(restore->data_dir, directory, why, why_size);
    error = error == TN_OK ? tn__restore_check_unused(restore->data_dir, why, why_size) : error;
    error = error == TN_OK ? undo_move(directory) : error;
    if (error == TN_OK) {
        error = tn__restore_prepare(restore, directory, fill, context, why, why_size);
        if (error != TN_OK) {
            tn__restore_clean_up(directory);
        }
    }
    error = error == TN_OK ? move_unless_used(restore->data_dir, directory, why, why_size) : error;
    set_restore_lock(directory, F_UNLCK); /* a child of fork() may share the descriptor */
    files.operations->close(files.context, directory);
    return error;
}
