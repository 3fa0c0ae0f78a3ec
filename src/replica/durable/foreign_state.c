/* See foreign_state.h. */
#include "replica/durable/foreign_state.h"

#include "base/mark.h"
#include "replica/durable/group_marks.h"

/* Does the machine save exactly the bytes of the current part? */
static int saves_same_bytes(const struct tn_state_machine *machine, uint32_t group,
                            struct tn_checkpoint *from, bool *is_same)
{
    void *pinned = machine->pin != NULL ? machine->pin(machine->data, group) : NULL;
    if (machine->pin != NULL && pinned == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    tn__checkpoint_begin_comparing(from);
    int failure = machine->save != NULL
                      ? machine->save(machine->data, pinned, from)
                      : tn_checkpoint_write(from, machine->data, machine->data_bytes);
    int error = tn__checkpoint_end_comparing(from, is_same);
    if (machine->unpin != NULL) {
        machine->unpin(machine->data, pinned);
    }
    *is_same = *is_same && failure == TN_OK;
    return error;
}

/* The epoch whose slots count as this cluster's. 0: none does. */
static int find_trusted_epoch(const struct tn__checkpoints_options *options,
                              const struct tn_checkpoint *from, uint64_t *epoch)
{
    uint64_t unused;
    int error =
        tn__group_mark_read(&options->place, TN_GROUP_MARK_REPLACEMENT, options->key, &unused);
    *epoch = error == TN_OK ? tn__checkpoint_head(from)->slot / TN_RESTORE_SKIPPED_SLOTS : 0;
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

static bool may_be_of_former_cluster(uint64_t covered, uint64_t epoch)
{
    return covered != 0 && (epoch == 0 || covered / TN_RESTORE_SKIPPED_SLOTS != epoch);
}

static void halt_at_foreign_state(struct tn__executor *executor, uint32_t place)
{
    tn_mark("newcomer: its state is of the former cluster");
    executor->loading.foreign_machine = executor->machines[place].id;
    tn__executor_halt(executor, TN_HALT_AHEAD);
}

/* A machine keeps its slot of the former epoch until it executes a value. So the survivor's own
 * state, or a copy of it, may have such a slot. An equal slot proves nothing, because the former
 * cluster may have chosen another value there. Equal bytes do. */
static int check_saved_state(struct tn__executor *executor, struct tn_checkpoint *from,
                             uint32_t place)
{
    const struct tn_state_machine *machine = &executor->machines[place];
    bool is_same = false;
    int error = tn__machine_saves(machine)
                    ? saves_same_bytes(machine, executor->options.group, from, &is_same)
                    : TN_OK;
    if (error == TN_OK && !is_same) {
        halt_at_foreign_state(executor, place);
    }
    return error;
}

int tn__foreign_state_check(struct tn__executor *executor)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    if (!executor->options.is_unverified || executor->state.slot != 0) {
        return TN_OK;
    }
    char name[TN_CHECKPOINT_NAME_BYTES];
    char why[TN_WHY_BYTES_MAX + 1];
    struct tn_checkpoint *from = NULL;
    uint32_t part = 0;
    tn__checkpoint_name(name, options->key, TN_CHECKPOINT_RECEIVED);
    int error = tn__checkpoint_begin_reading(&from, &options->place, name, options->cluster_id,
                                             options->key, why, sizeof(why));
    if (error != TN_OK) {
        return error;
    }
    uint64_t epoch = 0;
    error = find_trusted_epoch(options, from, &epoch);
    /* The checkpoint has no bytes to compare with files, or with a state that is copied by hand. */
    for (uint32_t i = 0; error == TN_OK && i < executor->options.machines_count; i++) {
        const struct tn_state_machine *machine = &executor->machines[i];
        if ((machine->load_files != NULL || !tn__machine_saves(machine)) &&
            may_be_of_former_cluster(executor->covered[i], epoch)) {
            halt_at_foreign_state(executor, i);
        }
    }
    while (error == TN_OK && (error = tn__checkpoint_next_part(from, &part)) == TN_OK) {
        uint32_t place = tn__executor_find_machine(executor, part);
        if (place < executor->options.machines_count &&
            may_be_of_former_cluster(executor->covered[place], epoch)) {
            error = check_saved_state(executor, from, place);
        }
    }
    tn__checkpoint_close(from);
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

uint32_t tn__foreign_state_machine(const struct tn__executor *executor)
{
    if (executor->loading.foreign_machine != 0) {
        return tn__executor_find_machine(executor, executor->loading.foreign_machine);
    }
    uint32_t place = 0;
    while (executor->covered[place] != executor->covered_most) {
        place++;
    }
    return place;
}

int tn__foreign_state_mark(const struct tn__executor *executor)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    return tn__group_mark_write(&options->place, TN_GROUP_MARK_FOREIGN, options->key,
                                executor->covered_most);
}

static int match_or_remove_mark(const struct tn__executor *executor, enum tn__group_mark mark,
                                bool *matches)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    uint64_t slot = 0;
    int error = tn__group_mark_read(&options->place, mark, options->key, &slot);
    *matches = slot != 0 && slot == executor->covered_most;
    if (error == TN_OK && !*matches) {
        return tn__group_mark_remove(&options->place, mark, options->key);
    }
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

int tn__foreign_state_recall(const struct tn__executor *executor, bool *is_foreign)
{
    return match_or_remove_mark(executor, TN_GROUP_MARK_FOREIGN, is_foreign);
}

int tn__foreign_state_note_replacement(const struct tn__executor *executor)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    return executor->options.is_unverified
               ? tn__group_mark_write(&options->place, TN_GROUP_MARK_REPLACEMENT, options->key, 0)
               : TN_OK;
}

int tn__foreign_state_suspect(struct tn__executor *executor, bool is_new)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    uint64_t unused;
    int error =
        tn__group_mark_read(&options->place, TN_GROUP_MARK_BEGAN_EMPTY, options->key, &unused);
    if (is_new && executor->covered_most == 0) { /* an earlier mark may not be durable */
        error = tn__group_mark_remove(&options->place, TN_GROUP_MARK_BEGAN_EMPTY, options->key);
        error = error == TN_OK ? tn__group_mark_write(&options->place, TN_GROUP_MARK_BEGAN_EMPTY,
                                                      options->key, 0)
                               : error;
    }
    if (error != TN_ERROR_NOT_FOUND) {
        return error == TN_OK
                   ? tn__group_mark_remove(&options->place, TN_GROUP_MARK_UNVERIFIED, options->key)
                   : error;
    }
    if (!is_new) {
        return match_or_remove_mark(executor, TN_GROUP_MARK_UNVERIFIED,
                                    &executor->options.is_unverified);
    }
    executor->options.is_unverified = true;
    /* The name of an earlier mark may never have reached the disk. */
    error = tn__group_mark_remove(&options->place, TN_GROUP_MARK_UNVERIFIED, options->key);
    return error == TN_OK ? tn__group_mark_write(&options->place, TN_GROUP_MARK_UNVERIFIED,
                                                 options->key, executor->covered_most)
                          : error;
}
