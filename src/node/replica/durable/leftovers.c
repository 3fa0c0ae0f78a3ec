/* See leftovers.h. */
#include "node/replica/durable/leftovers.h"

#include <tenure/error.h>

#include "paxos/disk/machine_files.h"

struct deleted_files {
    const struct tn__recovery *recovery;
    struct tn__files files;
    tn__file directory;
    bool has_found_one;
};

static bool remove_if_deleted(void *context, const char *name)
{
    struct deleted_files *leftovers = context;
    const struct tn__files files = leftovers->files;
    uint32_t key;
    const char *suffix;
    if (!tn__checkpoint_is_name(name, &key, &suffix)) {
        return true;
    }
    const struct tn__recovery_group *found = leftovers->recovery->groups[key & TN_GROUP_ID_MAX];
    if (found == NULL || key >= found->key) {
        return true;
    }
    leftovers->has_found_one = true;
    if (files.operations->unlink(files.context, leftovers->directory, name) != TN_OK) {
        const struct tn__open_directory data = {files, leftovers->directory, NULL};
        tn__files_remove_directory(&data, name); /* an inbox is a directory */
    }
    return true;
}

int tn__leftovers_remove(const struct tn__recovery *recovery, struct tn__files files,
                         tn__file directory)
{
    struct deleted_files leftovers = {recovery, files, directory, false};
    int error = files.operations->list(files.context, directory, remove_if_deleted, &leftovers);
    if (leftovers.has_found_one) { /* else it could outlive the WAL's record of the deletion */
        int sync_error = files.operations->sync_directory(files.context, directory);
        error = error == TN_OK ? sync_error : error;
    }
    return error;
}
