/* See file_owner.h. */
#define _GNU_SOURCE
#include "common/node_os/file_owner.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

bool tn__file_is_foreign(const struct stat *file)
{
    return file->st_uid != 0 && file->st_uid != geteuid();
}

static bool stat_parent(const char *path, struct stat *parent)
{
    char folder[PATH_MAX];
    const char *slash = strrchr(path, '/');
    int length = slash != NULL ? (int)(slash + 1 - path) : 0;
    return (size_t)snprintf(folder, sizeof(folder), "%.*s.", length, path) < sizeof(folder) &&
           stat(folder, parent) == 0;
}

bool tn__file_others_may_create(const char *path)
{
    struct stat parent;
    return !stat_parent(path, &parent) || tn__file_is_foreign(&parent) ||
           (parent.st_mode & (S_IWGRP | S_IWOTH)) != 0;
}

bool tn__file_is_planted(const char *path, const struct stat *file)
{
    struct stat parent;
    return tn__file_is_foreign(file) && tn__file_others_may_create(path) &&
           (S_ISLNK(file->st_mode) || !stat_parent(path, &parent) || parent.st_uid != file->st_uid);
}
