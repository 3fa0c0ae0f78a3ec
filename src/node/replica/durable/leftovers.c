/* See leftovers.h. */
#include "node/replica/durable/leftovers.h"

#include <tenure/error.h>

#include "node/replica/durable/first_state.h"
#include "node/replica/durable/retirement.h"
#include "paxos/disk/machine_files.h"

struct deleted_files {
    const struct tn__recovery *recovery;
    struct tn__files files;
    tn__file directory;
    bool has_found_one;
    int error;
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
    if (found == NULL || key > found->key ||
        (key == found->key && !tn__first_state_is_waiting(suffix))) {
        return true;
    }
    leftovers->has_found_one = true;
    int error = suffix[0] == '\0' ? tn__retirement_keep_checkpoint(files, leftovers->directory, key)
                                  : TN_ERROR_NOT_FOUND;
    if (error != TN_ERROR_NOT_FOUND) { /* G12.kept */
        leftovers->error = leftovers->error == TN_OK ? error : leftovers->error;
        return true;
    }
    if (files.operations->unlink(files.context, leftovers->directory, name) != TN_OK) {
        const struct tn__open_directory data = {files, leftovers->directory, NULL};
        tn__files_remove_directory(&data, name); /* an inbox is a directory */
    }
    return true;
}

int tn__leftovers_remove(const struct tn__recovery *recovery, struct tn__files files,
                         tn__file directory)
{
    struct deleted_files leftovers = {recovery, files, directory, false, TN_OK};
    int error = files.operations->list(files.context, directory, remove_if_deleted, &leftovers);
    if (leftovers.has_found_one) { /* else it could outlive the WAL's record of the deletion */
        int sync_error = files.operations->sync_directory(files.context, directory);
        error = error == TN_OK ? sync_error : error;
    }
    return error == TN_OK ? leftovers.error : error;
}
