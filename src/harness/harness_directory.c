/* The members' real directories. See harness.h. */
#define _GNU_SOURCE
#include "harness/harness.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#define OPEN_DIRECTORIES_MAX 16

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    (void)status;
    (void)kind;
    (void)walk;
    return remove(path);
}

bool tn__harness_remove_tree(const char *path)
{
    return nftw(path, remove_one, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS) == 0 ||
           errno == ENOENT;
}

bool tn__harness_empty_directory(const char *path)
{
    return tn__harness_remove_tree(path) && mkdir(path, 0700) == 0;
}

static bool copy_file(const char *from, const char *to, mode_t mode)
{
    int source = open(from, O_RDONLY | O_CLOEXEC);
    int copy = source >= 0 ? open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode) : -1;
    ssize_t sent = copy >= 0 ? 1 : -1;
    while (sent > 0) {
        sent = sendfile(copy, source, NULL, (size_t)1 << 30);
    }
    int error = errno;
    if (source >= 0) {
        close(source);
    }
    if (copy >= 0) {
        close(copy);
    }
    errno = error;
    return sent == 0;
}

static bool copy_link(const char *from, const char *to)
{
    char target[TN_HARNESS_PATH_BYTES] = "";
    return readlink(from, target, sizeof(target) - 1) > 0 && symlink(target, to) == 0;
}

/* The length of a path bounds the depth. */
bool tn__harness_copy_tree(const char *from, const char *to) /* NOLINT(misc-no-recursion) */
{
    struct stat status;
    if (lstat(from, &status) != 0) {
        return false;
    }
    if (!S_ISDIR(status.st_mode)) {
        return S_ISREG(status.st_mode) ? copy_file(from, to, status.st_mode & 0777)
                                       : !S_ISLNK(status.st_mode) || copy_link(from, to);
    }
    DIR *directory = mkdir(to, 0700) == 0 ? opendir(from) : NULL;
    bool is_copied = directory != NULL;
    const struct dirent *entry;
    while (is_copied && (entry = readdir(directory)) != NULL) {
        char paths[2][TN_HARNESS_PATH_BYTES];
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            errno = ENAMETOOLONG;
            is_copied = (size_t)snprintf(paths[0], sizeof(paths[0]), "%s/%s", from, entry->d_name) <
                            sizeof(paths[0]) &&
                        (size_t)snprintf(paths[1], sizeof(paths[1]), "%s/%s", to, entry->d_name) <
                            sizeof(paths[1]) &&
                        tn__harness_copy_tree(paths[0], paths[1]);
        }
    }
    if (directory != NULL) {
        int error = errno;
        closedir(directory);
        errno = error;
    }
    return is_copied;
}
