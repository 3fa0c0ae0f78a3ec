/* See foreign_state.h. */
#include "node/replica/durable/foreign_state.h"

#include "common/node_base/mark.h"
#include "node/replica/durable/group_marks.h"

/* The number in the origin mark is twice the roster's `founded`, plus this bit. */
#define ORIGIN_VERIFIED 1U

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

/* Set is_equal[i] if machine i has the checkpoint's state. An equal slot proves nothing, because
 * another cluster may have chosen another value there. Equal bytes do, unless the machine would
 * then skip slots after the checkpoint. */
static int compare_with_checkpoint(const struct tn__executor *executor, struct tn_checkpoint *from,
                                   bool *is_equal)
{
    uint32_t part = 0;
    int error = TN_OK;
    while (error == TN_OK && (error = tn__checkpoint_next_part(from, &part)) == TN_OK) {
        uint32_t i = tn__executor_find_machine(executor, part);
        if (i == executor->options.machines_count || executor->covered[i] == 0 ||
            executor->covered[i] > tn__checkpoint_head(from)->slot) {
            continue;
        }
        const struct tn_state_machine *machine = &executor->machines[i];
        if (machine->load_files == NULL && tn__machine_saves(machine)) {
            error = saves_same_bytes(machine, executor->options.group, from, &is_equal[i]);
        }
    }
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

static bool awaits_verification(const struct tn__executor *executor)
{
    return executor->options.is_unverified && executor->state.slot == 0;
}

int tn__foreign_state_check(struct tn__executor *executor)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    if (!awaits_verification(executor)) {
        return TN_OK;
    }
    char name[TN_CHECKPOINT_NAME_BYTES];
    char why[TN_WHY_BYTES_MAX + 1];
    struct tn_checkpoint *from = NULL;
    tn__checkpoint_name(name, options->key, TN_CHECKPOINT_RECEIVED);
    int error = tn__checkpoint_begin_reading(&from, &options->place, name, options->cluster_id,
                                             options->key, why, sizeof(why));
    if (error != TN_OK) {
        return error;
    }
    bool is_equal[TN_MACHINES_MAX] = {0};
    error = compare_with_checkpoint(executor, from, is_equal);
    tn__checkpoint_close(from);
    for (uint32_t i = 0; error == TN_OK && i < executor->options.machines_count; i++) {
        if (executor->covered[i] != 0 && !is_equal[i]) {
            tn_mark("newcomer: its state is of the former cluster");
            executor->loading.foreign_machine = executor->machines[i].id;
            tn__executor_halt(executor, TN_HALT_AHEAD);
        }
    }
    return error;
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

int tn__foreign_state_recall(const struct tn__executor *executor, bool *is_foreign)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    uint64_t slot = 0;
    int error = tn__group_mark_read(&options->place, TN_GROUP_MARK_FOREIGN, options->key, &slot);
    *is_foreign = slot != 0 && slot == executor->covered_most;
    if (error == TN_OK && !*is_foreign) {
        return tn__group_mark_remove(&options->place, TN_GROUP_MARK_FOREIGN, options->key);
    }
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

/* 0: there is no mark, or a crash has left it empty. */
static int read_origin_mark(const struct tn__executor *executor, uint64_t *origin)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    int error = tn__group_mark_read(&options->place, TN_GROUP_MARK_ORIGIN, options->key, origin);
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

static int write_origin_mark(const struct tn__executor *executor, uint64_t origin)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    return tn__group_mark_write(&options->place, TN_GROUP_MARK_ORIGIN, options->key, origin);
}

int tn__foreign_state_suspect(struct tn__executor *executor, uint32_t founded, bool is_new)
{
    const uint64_t unverified = 2 * (uint64_t)founded;
    const uint64_t verified = unverified | ORIGIN_VERIFIED;
    uint64_t origin = 0;
    int error = read_origin_mark(executor, &origin);
    if (error != TN_OK) {
        return error;
    }
    bool has_state = executor->covered_most != 0;
    if (origin == verified) { /* the mark of an interrupted first opening may not be durable yet */
        return is_new ? write_origin_mark(executor, verified) : TN_OK;
    }
    bool was_unverified = origin != 0 && (origin & ORIGIN_VERIFIED) == 0;
    executor->options.is_unverified =
        has_state && executor->state.slot == 0 && (is_new || was_unverified);
    if (!executor->options.is_unverified) {
        return write_origin_mark(executor, verified);
    }
    return is_new ? write_origin_mark(executor, unverified) : TN_OK;
}

int tn__foreign_state_accept(const struct tn__executor *executor)
{
    uint64_t origin = 0;
    int error = awaits_verification(executor) ? read_origin_mark(executor, &origin) : TN_OK;
    return origin != 0 ? write_origin_mark(executor, origin | ORIGIN_VERIFIED) : error;
}
