/* The small files that `tenure setup` and `tenure cert` write: see tool_files.h. */
#define _GNU_SOURCE
#include "cmd/tenure/access/tool_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/os/entropy.h"
#include "common/node_os/file_owner.h"
#include "common/os/process.h"

bool tn__tool_make_secret(const struct tn__tool *tool, char *text, size_t digits)
{
    tn__process_forbid_core_dumps();
    if (tn__entropy_draw(text, digits) != TN_OK) {
        tn__tool_fail(tool, TN_CMD_FAILED, "failed", "the kernel provides no random numbers");
        return false;
    }
    for (size_t i = 0; i < digits; i++) {
        text[i] = "0123456789abcdef"[(unsigned char)text[i] % 16U];
    }
    text[digits] = '\0';
    return true;
}

bool tn__tool_make_directory(const struct tn__tool *tool, const char *path, mode_t mode)
{
    if (mkdir(path, mode) == 0 || errno == EEXIST) {
        return true;
    }
    tn__tool_fail(tool, TN_CMD_FAILED, "file", "the directory %s can't be created: %s", path,
                  strerror(errno));
    return false;
}

bool tn__tool_choose_directory(const struct tn__tool *tool, const char *path, bool is_named,
                               char *absolute, uid_t *owner)
{
    struct stat name;
    struct stat directory;
    if (!tn__tool_make_directory(tool, path, 0755)) {
        return false;
    }
    char last[PATH_MAX]; /* lstat() follows a link if a slash ends the path */
    size_t length = strlen(path);
    while (length > 1 && path[length - 1] == '/') {
        length--;
    }
    (void)snprintf(last, sizeof(last), "%.*s", (int)length, path); /* mkdir() has taken it */
    if (lstat(last, &name) != 0 || stat(path, &directory) != 0 ||
        realpath(path, absolute) == NULL) {
        tn__tool_fail(tool, TN_CMD_FAILED, "file", "%s can't be used: %s", path, strerror(errno));
        return false;
    }
    if (S_ISLNK(name.st_mode) && tn__file_is_planted(last, &name)) {
        tn__tool_fail(tool, TN_CMD_FAILED, "file",
                      "%s is a symbolic link of another account (uid %u). Name the directory for "
                      "the private key with --out",
                      path, (unsigned)name.st_uid);
        return false;
    }
    if (!is_named && tn__file_is_foreign(&directory) && tn__file_others_may_create(path)) {
        tn__tool_fail(tool, TN_CMD_FAILED, "file",
                      "the directory %s belongs to another account (uid %u), which would get the "
                      "private key. If you mean that, add --out %s. Otherwise name another "
                      "directory with --out",
                      absolute, (unsigned)directory.st_uid, path);
        return false;
    }
    *owner = directory.st_uid;
    return true;
}

/* False: errno has the reason. */
static bool give(int file, int directory, const uid_t *receiver)
{
    struct stat owner;
    if (receiver == NULL || geteuid() != 0) {
        return true;
    }
    /* Root without CAP_CHOWN, as in a container, keeps the file like any other user. */
    return fstat(directory, &owner) == 0 &&
           (owner.st_uid != *receiver || fchown(file, owner.st_uid, owner.st_gid) == 0 ||
            errno == EPERM);
}

/* False: errno has the reason. */
static bool fill(int file, const char *bytes, size_t count)
{
    for (size_t at = 0; at < count;) {
        ssize_t written = write(file, bytes + at, count - at);
        if (written < 0) {
            return false;
        }
        at += (size_t)written;
    }
    return true;
}

/* Returns 0, or a value of errno. */
static int write_in(int directory, struct tn__tool_file file, const void *bytes, size_t count)
{
    char temporary[NAME_MAX + 1];
    (void)snprintf(temporary, sizeof(temporary), ".%s.%d", file.name, (int)getpid());
    int opened = openat(directory, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (opened < 0) {
        return errno;
    }
    bool is_done = fill(opened, bytes, count) && fchmod(opened, file.mode) == 0 &&
                   give(opened, directory, file.receiver) && fsync(opened) == 0 &&
                   (file.is_exclusive ? linkat(directory, temporary, directory, file.name, 0)
                                      : renameat(directory, temporary, directory, file.name)) == 0;
    int reason = is_done ? 0 : errno;
    (void)close(opened);
    (void)unlinkat(directory, temporary, 0); /* fails after a rename */
    return is_done && fsync(directory) != 0 ? errno : reason;
}

bool tn__tool_write_file(const struct tn__tool *tool, struct tn__tool_file file, const void *bytes,
                         size_t count)
{
    int directory = open(file.directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int reason = directory < 0 ? errno : write_in(directory, file, bytes, count);
    if (directory >= 0) {
        (void)close(directory);
    }
    if (reason != 0) {
        tn__tool_fail(tool, TN_CMD_FAILED, "file", "%s/%s can't be written: %s", file.directory,
                      file.name, strerror(reason));
    }
    return reason == 0;
}
