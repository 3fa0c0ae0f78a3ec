/* See tool_backup_output.h. */
#define _GNU_SOURCE
#include "cmd/tenure/data/tool_backup_output.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cmd/common/cmd_progress.h"
#include "common/base/bytes.h"
#include "common/node_os/file_owner.h"
#include "common/os/journal.h"

#define MAY_BE_LOST                                                                                \
    "If data was lost, restore the former backup. Otherwise choose another name, or move it aside"

/* Its value is the cluster's id and the backup's revision. A copy onto the file keeps the
 * attribute, so it counts only while the file has that revision. */
#define CLUSTER_ATTRIBUTE "user.tenure.cluster"
#define CLUSTER_ATTRIBUTE_BYTES 16

static int fail(const struct tn__output *output, const char *reason)
{
    return tn__tool_fail(output->tool, TN_CMD_FAILED, "output", "%s can't be written: %s",
                         output->name, reason);
}

static int status_of_file(const struct tn__output *output, int error)
{
    if (error == TN_ERROR_INVALID) {
        return fail(output, "it is a directory, or no valid name of a file");
    }
    return error == TN_OK ? TN_CMD_DONE : fail(output, tn__backup_file_error(error));
}

/* ---- Opening --------------------------------------------------------------------------------- */

/* Takes ownership of `stream`. If it is negative, opening failed and errno has the reason. */
static int open_stream(struct tn__output *output, int stream)
{
    if (stream < 0) {
        return fail(output, strerror(errno));
    }
    output->kind = TN_OUTPUT_STREAM;
    output->stream = stream;
    if (isatty(stream) != 0) {
        return tn__tool_fail(
            output->tool, TN_CMD_USAGE, "usage",
            "%s is a terminal, and a backup is no text. Name a file, or use a pipe", output->name);
    }
    (void)signal(SIGPIPE, SIG_IGN); /* so that a closed pipe is reported as a write error */
    return tn__backup_check_begin(&output->check) ? TN_CMD_DONE : fail(output, "out of memory");
}

static int open_standard_output(struct tn__output *output)
{
    output->name = "standard output";
    int status = open_stream(output, fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0));
    if (status == TN_CMD_DONE && dup2(STDERR_FILENO, STDOUT_FILENO) < 0) {
        return fail(output, strerror(errno));
    }
    return status;
}

static bool is_standard_output(const struct stat *found)
{
    struct stat own;
    return fstat(STDOUT_FILENO, &own) == 0 && own.st_dev == found->st_dev &&
           own.st_ino == found->st_ino;
}

bool tn__output_follow(char path[TN_OUTPUT_PATH_BYTES])
{
    char target[TN_OUTPUT_PATH_BYTES];
    ssize_t count = readlink(path, target, sizeof(target));
    if (count < 0) {
        return false;
    }
    const char *slash = strrchr(path, '/');
    size_t kept = target[0] == '/' || slash == NULL ? 0 : (size_t)(slash + 1 - path);
    if (kept + (size_t)count >= TN_OUTPUT_PATH_BYTES) {
        errno = ENAMETOOLONG;
        return false;
    }
    memcpy(path + kept, target, (size_t)count);
    path[kept + (size_t)count] = '\0';
    return true;
}

/* Is this symbolic link in /proc? Such a link refers to a file that a process has open, which may
 * have no path. */
static bool is_open_file(const struct stat *link)
{
    struct stat own;
    return lstat("/proc/self", &own) == 0 && own.st_dev == link->st_dev;
}

static int refuse_planted(const struct tn__output *output, const struct stat *found)
{
    return tn__tool_fail(output->tool, TN_CMD_FAILED, "output",
                         "%s is a %s of another account (uid %u), which could so get the backup or "
                         "have a file replaced. Choose another name",
                         output->path, S_ISLNK(found->st_mode) ? "symbolic link" : "pipe or device",
                         (unsigned)found->st_uid);
}

/* Open a pipe or a device, unless another one has taken its name since it was `found`. */
static int open_special(struct tn__output *output, const struct stat *found)
{
    struct stat opened;
    if (tn__file_is_planted(output->path, found)) {
        return refuse_planted(output, found);
    }
    int status =
        open_stream(output, open(output->path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC | O_NOCTTY));
    if (status == TN_CMD_DONE &&
        (fstat(output->stream, &opened) != 0 || opened.st_uid != found->st_uid)) {
        return fail(output, "it was replaced meanwhile");
    }
    return status;
}

/* Follow symbolic links, and open what they lead to. A regular file is replaced, not written. */
static int open_path(struct tn__output *output, const char *path)
{
    struct stat found;
    if ((size_t)snprintf(output->path, sizeof(output->path), "%s", path) >= sizeof(output->path)) {
        return status_of_file(output, TN_ERROR_INVALID);
    }
    for (uint32_t i = 0; lstat(output->path, &found) == 0; i++) {
        if (S_ISREG(found.st_mode) || S_ISDIR(found.st_mode)) {
            break;
        }
        if (!S_ISLNK(found.st_mode)) {
            return open_special(output, &found);
        }
        if (is_open_file(&found)) {
            return open_stream(output,
                               open(output->path, O_WRONLY | O_TRUNC | O_CLOEXEC | O_NOCTTY));
        }
        if (tn__file_is_planted(output->path, &found)) {
            return refuse_planted(output, &found);
        }
        if (i == TN_OUTPUT_LINKS_MAX || !tn__output_follow(output->path)) {
            return fail(output, strerror(i == TN_OUTPUT_LINKS_MAX ? ELOOP : errno));
        }
    }
    output->kind = TN_OUTPUT_FILE;
    return status_of_file(output, tn__backup_file_open(&output->file, output->path));
}

int tn__output_open(struct tn__output *output, const struct tn__tool *tool, const char *path)
{
    struct stat found;
    *output = (struct tn__output){.tool = tool, .name = path};
    if (strcmp(path, "-") == 0 || (stat(path, &found) == 0 && is_standard_output(&found))) {
        return open_standard_output(output);
    }
    return open_path(output, path);
}

/* ---- The former file ------------------------------------------------------------------------- */

int64_t tn__backup_peek_revision(struct tn__span start)
{
    bool is_of_store =
        start.count >= 24 && memcmp(start.at, TN_BACKUP_MAGIC, strlen(TN_BACKUP_MAGIC)) == 0;
    return is_of_store ? (int64_t)tn__get_u64(start.at + 16) : 0;
}

struct former_file {
    bool is_foreign;  /* it is neither empty nor a backup */
    int64_t revision; /* 0: it is no backup of the store */
    uint64_t cluster; /* 0: unknown */
};

/* False: errno has the reason. */
static bool read_former(const char *path, struct former_file *former)
{
    uint8_t head[TN_BACKUP_HEAD_BYTES];
    uint8_t value[CLUSTER_ATTRIBUTE_BYTES];
    int file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (file < 0) {
        return false;
    }
    bool has_value =
        fgetxattr(file, CLUSTER_ATTRIBUTE, value, sizeof(value)) == CLUSTER_ATTRIBUTE_BYTES;
    ssize_t count = read(file, head, sizeof(head));
    int error = errno;
    close(file);
    if (count < 0) {
        errno = error;
        return false;
    }
    const struct tn__span start = {head, (size_t)count};
    *former = (struct former_file){.is_foreign = count > 0 && !tn__backup_has_magic(start),
                                   .revision = tn__backup_peek_revision(start)};
    if (has_value && (int64_t)tn__get_u64(value + 8) == former->revision) {
        former->cluster = tn__get_u64(value);
    }
    return true;
}

/* The backup is good without the attribute, which some file systems can't store. */
static void note_cluster(const struct tn__output *output, const char *path, int64_t revision)
{
    uint8_t value[CLUSTER_ATTRIBUTE_BYTES];
    tn__put_u64(value, output->cluster);
    tn__put_u64(value + 8, (uint64_t)revision);
    if (lsetxattr(path, CLUSTER_ATTRIBUTE, value, sizeof(value), 0) != 0 && errno != ENOTSUP) {
        tn__cmd_print(stderr,
                      "%stenure: %s can't get its cluster's id as an attribute: %s. A backup of "
                      "another cluster may replace it\n",
                      tn__journal_stderr(TN_LEVEL_WARNING), output->name, strerror(errno));
    }
}

int tn__output_check_former(const struct tn__output *output, int64_t revision)
{
    if (output->kind != TN_OUTPUT_FILE || access(output->path, F_OK) != 0) {
        return TN_CMD_DONE;
    }
    if (output->keeps_former) {
        return tn__tool_fail(output->tool, TN_CMD_FAILED, "output",
                             "%s exists, and --serializable replaces no file, because the member's "
                             "state may be older. Choose a new name",
                             output->name);
    }
    struct former_file former;
    if (!read_former(output->path, &former)) {
        return tn__tool_fail(output->tool, TN_CMD_FAILED, "output",
                             "%s is not replaced, because it can't be read: %s. Choose another "
                             "name, or move it aside",
                             output->name, strerror(errno));
    }
    if (former.is_foreign) {
        return tn__tool_fail(output->tool, TN_CMD_FAILED, "conflict",
                             "%s is not replaced: it is no backup of tenure, and no snapshot of "
                             "etcd. Choose another name, or move it aside",
                             output->name);
    }
    if (former.revision > revision) {
        return tn__tool_fail(output->tool, TN_CMD_FAILED, "conflict",
                             "%s is not replaced: it has revision %lld, and the new backup only "
                             "%lld. " MAY_BE_LOST,
                             output->name, (long long)former.revision, (long long)revision);
    }
    if (former.cluster != 0 && output->cluster != 0 && former.cluster != output->cluster) {
        return tn__tool_fail(output->tool, TN_CMD_FAILED, "conflict",
                             "%s is not replaced: it is a backup of another cluster, with the id "
                             "%llu, and this one has %llu. Correct --endpoints. A restore or a "
                             "recovery also makes a new cluster: then move the former backup "
                             "aside, or choose another name",
                             output->name, (unsigned long long)former.cluster,
                             (unsigned long long)output->cluster);
    }
    return TN_CMD_DONE;
}

bool tn__backup_read_summary(const char *path, struct tn__group_summary *summary)
{
    struct stat found;
    return stat(path, &found) == 0 && S_ISREG(found.st_mode) &&
           tn__group_summary_read(path, summary) == TN_OK;
}

int tn__backup_check_former_cluster(const struct tn__tool *tool, const char *name,
                                    const struct tn__cluster_name *former,
                                    const struct tn__cluster_name *made)
{
    if (tn__all_zero(former->hash, sizeof(former->hash)) ||
        memcmp(former->hash, made->hash, sizeof(made->hash)) == 0) {
        return TN_CMD_DONE;
    }
    return tn__tool_fail(tool, TN_CMD_FAILED, "conflict",
                         "%s is not replaced: it is a backup of %s, and the new one is of %s. "
                         "Correct --endpoints. If the cluster was restored under a new name, move "
                         "the former backup aside, or choose another path",
                         name, tn__cluster_phrase(former).text, tn__cluster_phrase(made).text);
}

/* A group that was dissolved and founded anew has a higher key, and begins again at slot 1. */
int tn__backup_check_former_group(const struct tn__tool *tool, const char *name,
                                  const char *former_path, const char *new_path)
{
    struct tn__group_summary former;
    struct tn__group_summary made;
    if (!tn__backup_read_summary(former_path, &former) ||
        !tn__backup_read_summary(new_path, &made)) {
        return TN_CMD_DONE;
    }
    if (memcmp(made.cluster_id, former.cluster_id, sizeof(made.cluster_id)) != 0) {
        const struct tn__cluster_name of_former = tn__cluster_name_of(former.cluster_id, "");
        const struct tn__cluster_name of_made = tn__cluster_name_of(made.cluster_id, "");
        return tn__backup_check_former_cluster(tool, name, &of_former, &of_made);
    }
    if (made.group != former.group || made.key > former.key || made.slot >= former.slot) {
        return TN_CMD_DONE;
    }
    return tn__tool_fail(tool, TN_CMD_FAILED, "conflict",
                         "%s is not replaced: it has group %u at slot %llu, and the new backup "
                         "only at slot %llu. " MAY_BE_LOST,
                         name, made.group, (unsigned long long)former.slot,
                         (unsigned long long)made.slot);
}

/* ---- Writing --------------------------------------------------------------------------------- */

static int add_to_stream(struct tn__output *output, struct tn__span bytes)
{
    tn__backup_check_add(&output->check, bytes);
    while (bytes.count > 0) {
        ssize_t written = write(output->stream, bytes.at, bytes.count);
        if (written > 0) {
            bytes = (struct tn__span){bytes.at + written, bytes.count - (size_t)written};
        } else if (written == 0) {
            return fail(output, strerror(ENOSPC));
        } else if (errno == EAGAIN) { /* an error of poll() shows in the next write */
            (void)poll(&(struct pollfd){.fd = output->stream, .events = POLLOUT}, 1, -1);
        } else if (errno != EINTR) {
            return fail(output, errno == EPIPE ? "its reader has ended" : strerror(errno));
        }
    }
    return TN_CMD_DONE;
}

int tn__output_add(struct tn__output *output, struct tn__span bytes)
{
    output->bytes += bytes.count;
    if (output->kind == TN_OUTPUT_STREAM) {
        return add_to_stream(output, bytes);
    }
    return status_of_file(output, tn__backup_file_add(&output->file, bytes));
}

/* What a failed backup has left in the output, as a sentence without a full stop. */
static const char *describe_left(const struct tn__output *output)
{
    return output->kind == TN_OUTPUT_STREAM ? "What was written can't be restored"
                                            : "Nothing was saved";
}

static int add_to_output(void *output, struct tn__span bytes)
{
    return tn__output_add(output, bytes);
}

struct tn__backup_sink tn__output_sink(struct tn__output *output)
{
    return (struct tn__backup_sink){output, add_to_output, describe_left(output)};
}

/* ---- The end --------------------------------------------------------------------------------- */

static int fail_check(const struct tn__output *output)
{
    return tn__tool_fail(output->tool, TN_CMD_FAILED, "damaged",
                         "what the server has sent is no whole backup. %s. Run this command again, "
                         "or at another endpoint. If it is a server of etcd, use: etcdctl snapshot "
                         "save",
                         describe_left(output));
}

static int finish_stream(struct tn__output *output, struct tn__backup_head *head)
{
    char reason[256];
    struct tn__text why;
    tn__text_init(&why, reason, sizeof(reason));
    if (tn__backup_check_finish(&output->check, head, &why) != TN_OK) {
        return fail_check(output);
    }
    /* EINVAL and EROFS: a pipe, a socket or a device that has nothing to sync. */
    if (fsync(output->stream) != 0 && errno != EINVAL && errno != EROFS) {
        return fail(output, strerror(errno));
    }
    return TN_CMD_DONE;
}

static int finish_file(struct tn__output *output, struct tn__backup_head *head)
{
    char why[1024];
    char unfinished[TN_OUTPUT_PATH_BYTES + sizeof(TN_BACKUP_UNFINISHED)];
    struct tn__progress progress = {.what = "checking", .is_shown = tn__progress_wanted()};
    const struct tn__backup_progress shown = {tn__progress_show, &progress};
    struct tn__backup_reader reader;
    (void)snprintf(unfinished, sizeof(unfinished), "%s%s", output->path, TN_BACKUP_UNFINISHED);
    int error = tn__backup_open(&reader, unfinished, &shown, why, sizeof(why));
    tn__progress_end(&progress);
    if (error != TN_OK) {
        bool is_of_server = error == TN_ERROR_DAMAGED || error == TN_ERROR_VERSION;
        return is_of_server ? fail_check(output) : fail(output, why);
    }
    *head = reader.head;
    tn__backup_close(&reader);
    int status = reader.is_snapshot  ? fail_check(output)
                 : head->is_of_group ? tn__backup_check_former_group(output->tool, output->name,
                                                                     output->path, unfinished)
                                     : tn__output_check_former(output, head->revision);
    if (status == TN_CMD_DONE && output->cluster != 0) {
        note_cluster(output, unfinished, head->revision);
    }
    return status == TN_CMD_DONE ? status_of_file(output, tn__backup_file_finish(&output->file))
                                 : status;
}

int tn__output_finish(struct tn__output *output, struct tn__backup_head *head)
{
    return output->kind == TN_OUTPUT_STREAM ? finish_stream(output, head)
                                            : finish_file(output, head);
}

void tn__output_close(struct tn__output *output)
{
    if (output->kind == TN_OUTPUT_STREAM) {
        tn__backup_check_end(&output->check);
        close(output->stream);
    } else if (output->kind == TN_OUTPUT_FILE) {
        tn__backup_file_close(&output->file);
    }
    output->kind = TN_OUTPUT_CLOSED;
}
