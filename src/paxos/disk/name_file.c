/* See name_file.h. */
#include "paxos/disk/name_file.h"

#include <string.h>

#include <tenure/error.h>

int tn__name_file_write(const struct tn__files *files, tn__file directory, const char *name)
{
    const struct tn__file_operations *operations = files->operations;
    size_t bytes = strlen(name);
    tn__file file;
    int error = operations->open(files->context, directory, TN_NAME_FILE,
                                 TN_FILE_WRITE | TN_FILE_CREATE, &file);
    if (error != TN_OK) {
        return error;
    }
    error = tn__file_write_all(files, file, 0, name, bytes);
    error = error == TN_OK ? tn__file_write_all(files, file, bytes, "\n", 1) : error;
    error = error == TN_OK ? operations->truncate(files->context, file, bytes + 1) : error;
    error = error == TN_OK ? operations->sync(files->context, file) : error;
    operations->close(files->context, file);
    return error == TN_OK ? operations->sync_directory(files->context, directory) : error;
}

int tn__name_file_read(const struct tn__files *files, tn__file directory,
                       char name[TN_NAME_BYTES_MAX + 1])
{
    const struct tn__file_operations *operations = files->operations;
    uint64_t bytes = 0;
    tn__file file;
    memset(name, 0, TN_NAME_BYTES_MAX + 1);
    int error = operations->open(files->context, directory, TN_NAME_FILE, TN_FILE_READ, &file);
    if (error != TN_OK) {
        return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    error = operations->size(files->context, file, &bytes);
    if (error == TN_OK && bytes > 1 && bytes - 1 <= TN_NAME_BYTES_MAX) {
        error = tn__file_read_all(files, file, 0, name, (size_t)(bytes - 1));
    }
    operations->close(files->context, file);
    return error;
}
