/* After this member has left the group, the executor's thread deletes the group's checkpoint (G10).
 * If the file remains, the next opening of the group finds it and deletes it. */
#include "node/replica/apply/executor.h"

bool tn__executor_begin_removal(struct tn__executor *executor)
{
    tn__checkpoints_stop_waiting(&executor->checkpoints);
    if (executor->reading != 0 || !tn__checkpoints_rest(&executor->checkpoints)) {
        return false;
    }
    atomic_store_explicit(&executor->removes, true, memory_order_release);
    return true;
}

void tn__executor_remove_checkpoint(struct tn__executor *executor)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    const struct tn__files *files = &options->place.files;
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, options->key, "");
    int error = files->operations->unlink(files->context, options->place.directory, name);
    tn__checkpoint_reserve(&options->place, options->key, 0);
    tn__files_remove_stale(&options->place, options->key);
    atomic_store(&executor->removal_error, error == TN_ERROR_NOT_FOUND ? TN_OK : error);
    atomic_store(&executor->removes, false);
}
