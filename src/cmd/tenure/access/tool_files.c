/* The small files that `tenure setup` and `tenure cert` write: see tool_files.h. */
#define _GNU_SOURCE
#include "cmd/tenure/access/tool_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/entropy.h"

bool tn__tool_make_secret(const struct tn__tool *tool, char *text, size_t digits)
{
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

/* False: errno has the reason. */
static bool fill(int file, int directory, mode_t mode, const char *bytes, size_t count)
{
    for (size_t at = 0; at < count;) {
        ssize_t written = write(file, bytes + at, count - at);
        if (written < 0) {
            return false;
        }
        at += (size_t)written;
    }
    /* Root without CAP_CHOWN, as in a container, keeps the file like any other user. */
    struct stat owner;
    return fstat(directory, &owner) == 0 && fchmod(file, mode) == 0 &&
           (geteuid() != 0 || fchown(file, owner.st_uid, owner.st_gid) == 0 || errno == EPERM) &&
           fsync(file) == 0;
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
    bool is_done = fill(opened, directory, file.mode, bytes, count) &&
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
