/* The small files and secrets that `tenure setup` and `tenure cert` write. */
#ifndef TN_CMD_TOOL_FILES_H
#define TN_CMD_TOOL_FILES_H

#include <sys/types.h>

#include "cmd/tenure/tool.h"

struct tn__tool_file {
    const char *directory;
    const char *name;
    mode_t mode;
    bool is_exclusive; /* fail if the file exists */
};

/* Create a directory, unless it exists. Its parent must exist. False after a complaint. */
bool tn__tool_make_directory(const struct tn__tool *tool, const char *path, mode_t mode);

/* Write a file atomically and durably. If root writes it, it gets the owner of its directory. A
 * symbolic link of that name is replaced, and not followed. False after a complaint. */
bool tn__tool_write_file(const struct tn__tool *tool, struct tn__tool_file file, const void *bytes,
                         size_t count);

/* Write random hexadecimal digits and a terminator. False after a complaint. */
bool tn__tool_make_secret(const struct tn__tool *tool, char *text, size_t digits);

#endif
