/* See small_file.h. */
#include "paxos/disk/small_file.h"

#include <stdio.h>

#include <tenure/error.h>

#include "common/base/assert.h"

int tn__small_file_write(const struct tn__files *files, tn__file directory, const char *name,
                         const void *bytes, size_t length)
{
    const struct tn__file_operations *operations = files->operations;
    char unfinished[TN_FILE_NAME_BYTES_MAX + 1];
    int name_bytes = snprintf(unfinished, sizeof(unfinished), "%s.new", name);
    tn_assert(name_bytes > 0 && name_bytes <= TN_FILE_NAME_BYTES_MAX);
    int error = operations->unlink(files->context, directory, unfinished);
    if (error != TN_OK && error != TN_ERROR_NOT_FOUND) {
        return error;
    }
    tn__file file;
    error = operations->open(files->context, directory, unfinished,
                             TN_FILE_WRITE | TN_FILE_CREATE | TN_FILE_EXCLUSIVE, &file);
    if (error != TN_OK) {
        return error;
    }
    error = tn__file_write_all(files, file, 0, bytes, length);
    error = error == TN_OK ? operations->sync(files->context, file) : error;
    operations->close(files->context, file);
    if (error == TN_OK) {
        error = operations->rename(files->context, directory, unfinished, name);
    }
    return error == TN_OK ? operations->sync_directory(files->context, directory) : error;
}
