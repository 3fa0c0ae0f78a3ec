/* See differs_file.h. */
#include "paxos/disk/differs_file.h"

#include <tenure/error.h>

#include "common/base/text.h"
#include "paxos/disk/small_file.h"

int tn__differs_file_write(const struct tn__files *files, tn__file directory)
{
    return tn__small_file_write(files, directory, TN_DIFFERS_FILE, "", 0);
}

int tn__differs_file_find(const struct tn__files *files, tn__file directory)
{
    tn__file file;
    int error =
        files->operations->open(files->context, directory, TN_DIFFERS_FILE, TN_FILE_READ, &file);
    if (error == TN_OK) {
        files->operations->close(files->context, file);
    }
    return error;
}

int tn__differs_file_refuse(const struct tn__files *files, tn__file directory, const char *path,
                            char *why, size_t why_size)
{
    int error = tn__differs_file_find(files, directory);
    if (error == TN_ERROR_NOT_FOUND) {
        return TN_OK;
    }
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    if (error != TN_OK) {
        tn__text_add(&text, "%s/" TN_DIFFERS_FILE " can't be read: %s", path, tn_strerror(error));
        return error;
    }
    tn__text_add(&text,
                 "this member's store differs from that of a majority. Use another member or a "
                 "backup. If there is none, accept wrong values by removing %s/" TN_DIFFERS_FILE,
                 path);
    return TN_ERROR_DAMAGED;
}
