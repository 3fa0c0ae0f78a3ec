/* Opening a checkpoint, and loading the system state and the machines. See checkpoints.h. */
#include "node/replica/durable/checkpoints.h"

#include <string.h>

#include <tenure/error.h>

#include "common/node_base/mark.h"
#include "common/base/numbers.h"
#include "common/base/text.h"

/* Load the system state. It must match the slot and checksum in the checkpoint's header, or the
 * file is malformed. Bytes after the state are fields of a newer version. */
int tn__checkpoints_load_system(struct tn_checkpoint *from, struct tn__system_state *state)
{
    const struct tn__checkpoint_head *head = tn__checkpoint_head(from);
    uint32_t part = 0;
    int error = tn__checkpoint_next_part(from, &part);
    error = error == TN_ERROR_NOT_FOUND || (error == TN_OK && part != TN_CHECKPOINT_PART_SYSTEM)
                ? TN_ERROR_DAMAGED
                : error;
    error = error == TN_OK ? tn__system_state_load(state, from) : error;
    error = error == TN_OK && !tn__checkpoint_part_is_read(from) ? TN_ERROR_VERSION : error;
    bool fits = error != TN_OK || (state->slot == head->slot && state->checksum == head->checksum);
    return fits ? error : TN_ERROR_MALFORMED;
}

static int open_named(struct tn_checkpoint **from, const struct tn__checkpoint_place *place,
                      const char *suffix, const uint8_t cluster_id[16], uint32_t key,
                      struct tn__system_state *state, char *why, size_t why_size)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, key, suffix);
    int error = tn__checkpoint_open(from, place, name, cluster_id, key, why, why_size);
    if (error != TN_OK) {
        return error;
    }
    error = tn__checkpoints_load_system(*from, state);
    if (error != TN_OK) {
        struct tn__text text;
        tn__text_init(&text, why, why_size);
        tn__text_add(&text, "checkpoint %s: the state of the log in it can't be used: %s", name,
                     error == TN_ERROR_VERSION ? "it " TN_WRITTEN_LATER : tn_strerror(error));
        tn__checkpoint_close(*from);
        *from = NULL;
    }
    return error;
}

int tn__checkpoints_read(struct tn_checkpoint **from, const struct tn__checkpoint_place *place,
                         const uint8_t cluster_id[16], uint32_t key, struct tn__system_state *state,
                         char *why, size_t why_size)
{
    return open_named(from, place, "", cluster_id, key, state, why, why_size);
}

int tn__checkpoints_open(struct tn_checkpoint **from, const struct tn__checkpoint_place *place,
                         const uint8_t cluster_id[16], uint32_t key, struct tn__system_state *state,
                         char *why, size_t why_size)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, key, TN_CHECKPOINT_RECEIVED); /* an incomplete copy from a peer */
    (void)place->files.operations->unlink(place->files.context, place->directory, name);
    int error = tn__checkpoints_read(from, place, cluster_id, key, state, why, why_size);
    if (error != TN_OK) {
        return error;
    }
    /* K1: an earlier process may have ended before the file's name was durable. */
    error = place->files.operations->sync_directory(place->files.context, place->directory);
    if (error != TN_OK) {
        struct tn__text text;
        tn__text_init(&text, why, why_size);
        tn__text_add(&text, "the data directory can't be synced: %s. Check the disk",
                     tn_strerror(error));
        tn__checkpoint_close(*from);
        *from = NULL;
    }
    return error;
}

int tn__checkpoints_receive(struct tn_checkpoint **from, const struct tn__checkpoint_place *place,
                            const uint8_t cluster_id[16], uint32_t key,
                            struct tn__system_state *state, char *why, size_t why_size)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, key, TN_CHECKPOINT_RECEIVED);
    int error =
        open_named(from, place, TN_CHECKPOINT_RECEIVED, cluster_id, key, state, why, why_size);
    if (error != TN_OK) {
        return error;
    }
    tn_mark("transfer: the copy becomes the checkpoint");
    error = tn__checkpoint_switch(place, key, name, tn__checkpoint_head(*from)->block_bytes);
    if (error != TN_OK) {
        tn__checkpoint_close(*from);
        *from = NULL;
    }
    return error;
}

/* Read into a temporary copy first, because another version of the program may have saved a struct
 * of another size. */
static int load_data(struct tn_checkpoint *from, const struct tn_state_machine *machine)
{
    const struct tn__memory *memory = tn__checkpoint_memory(from);
    void *copy = memory->allocate(memory->context, NULL, machine->data_bytes);
    size_t count = 0;
    if (copy == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    int error = tn_checkpoint_read(from, copy, machine->data_bytes, &count);
    if (error == TN_OK && (count != machine->data_bytes || !tn__checkpoint_part_is_read(from))) {
        error = TN_ERROR_INVALID;
    }
    if (error == TN_OK) {
        memcpy(machine->data, copy, machine->data_bytes);
    }
    (void)memory->allocate(memory->context, copy, 0);
    return error;
}

static int load_machine(struct tn_checkpoint *from, uint32_t group,
                        const struct tn_state_machine *machine)
{
    if (machine->load == NULL && machine->data_bytes > 0) {
        return load_data(from, machine);
    }
    if (machine->load == NULL) {
        /* An earlier version of the program saved it, but this one has no load(). */
        return TN_ERROR_INVALID;
    }
    int error = machine->load(machine->data, group, from);
    return error == TN_OK && !tn__checkpoint_part_is_read(from) ? TN_ERROR_INVALID : error;
}

/* The index of the machine with this id; `machines_count`: there is none. The target's results
 * record which of the two it was. */
static uint32_t match_machine(struct tn__checkpoint_target *target, uint64_t id)
{
    uint32_t place = 0;
    while (place < target->machines_count && target->machines[place].id != id) {
        place++;
    }
    if (place < target->machines_count) {
        target->has_registered = true;
    } else {
        target->is_foreign = true;
        target->foreign_machine = (uint32_t)id;
    }
    return place;
}

/* Read the (machine id, slot) pairs that save_pairs() has written. Set slots[i] for each machine i
 * among them. */
static int load_pairs(struct tn_checkpoint *from, struct tn__checkpoint_target *target,
                      uint64_t slots[TN_MACHINES_MAX])
{
    uint64_t pairs[TN_MACHINES_MAX][2];
    size_t bytes = 0;
    int error = tn_checkpoint_read(from, pairs, sizeof(pairs), &bytes);
    if (error == TN_OK && (bytes % sizeof(pairs[0]) != 0 || !tn__checkpoint_part_is_read(from))) {
        error = TN_ERROR_MALFORMED;
    }
    for (size_t pair = 0; error == TN_OK && pair < bytes / sizeof(pairs[0]); pair++) {
        uint32_t i = match_machine(target, pairs[pair][0]);
        if (i < target->machines_count) {
            slots[i] = pairs[pair][1];
        }
    }
    return error;
}

/* A restored machine keeps the slot `last` of its former log until it executes a value. So far
 * `covered` does not show whether it has the checkpoint's state, or data that was there before. */
static bool may_lack_restored_state(const struct tn__checkpoint_head *head, uint64_t last,
                                    uint64_t covered)
{
    return last + TN_RESTORE_SKIPPED_SLOTS <= head->slot && covered < head->slot;
}

/* A machine that has the slot `last` may have loaded the restored files just before a crash. Then
 * the load can be repeated only if it has left all of them in the inbox. */
static bool must_load_restored_files(const struct tn__checkpoint_target *target,
                                     const struct tn__checkpoint_head *head, uint32_t machine,
                                     uint64_t last, uint64_t covered)
{
    if (!may_lack_restored_state(head, last, covered) ||
        tn__files_inbox_is_empty(target->place, head, machine)) {
        return false;
    }
    return covered != last || last == 0 || tn__files_inbox_is_whole(target->place, head, machine);
}

/* K6: if the machine's durable state is older than the slot `needed`, load the files that came with
 * the checkpoint. Values that the machine has executed but not stored do not count, because a
 * restart would begin from this checkpoint. */
static int load_files(struct tn__checkpoint_target *target, const struct tn__checkpoint_head *head,
                      uint32_t place, uint64_t needed)
{
    const struct tn_state_machine *machine = &target->machines[place];
    uint64_t covered = machine->covered(machine->data, target->group);
    bool restores = must_load_restored_files(target, head, machine->id, needed, covered);
    if (covered < needed || restores) {
        char path[TN_FILES_PATH_BYTES];
        tn_mark("files: a machine loads its inbox");
        int error = tn__files_find_inbox(target->place, head, machine->id, path);
        if (error != TN_OK) {
            return error == TN_ERROR_NOT_FOUND ? TN_ERROR_OUT_OF_DATE : error;
        }
        error = machine->load_files(machine->data, target->group, path);
        if (error != TN_OK) {
            return error;
        }
        covered = machine->covered(machine->data, target->group);
        if (covered < needed || covered > tn__larger(head->slot, needed)) {
            return TN_ERROR_CONFLICT;
        }
        target->given[place] = restores ? covered : target->given[place];
    }
    target->given[place] = tn__larger(target->given[place], needed);
    tn__files_remove_inbox(target->place, head, machine->id); /* inv. files 2 */
    return TN_OK;
}

/* Check the machines against the part that save_covered() has written. Set has_state[i] if machine
 * i has the checkpoint's state afterwards. Nothing replaces the later state of a machine without
 * load_files(). */
static int load_covered(struct tn_checkpoint *from, struct tn__checkpoint_target *target,
                        bool *has_state)
{
    const struct tn__checkpoint_head *head = tn__checkpoint_head(from);
    uint64_t needed[TN_MACHINES_MAX] = {0};
    int error = load_pairs(from, target, needed);
    for (uint32_t i = 0; error == TN_OK && i < target->machines_count; i++) {
        if (target->machines[i].load_files != NULL) {
            error = load_files(target, head, i, needed[i]);
        } else if (target->covered[i] < needed[i]) {
            error = TN_ERROR_OUT_OF_DATE;
        }
        bool is_later = target->machines[i].load_files == NULL && target->given[i] > needed[i] &&
                        may_lack_restored_state(head, needed[i], target->given[i]);
        has_state[i] = needed[i] != 0 && !is_later;
        target->machine = error != TN_OK ? target->machines[i].id : 0;
    }
    return error;
}

/* Load the state of the machine `id`. last[i] is the last slot whose value can be in the saved
 * state of machine i. A machine with covered() that has already executed that slot is skipped. A
 * machine that has executed no value is always loaded, because its initial state may differ from
 * that of the other members. */
static int load_part(struct tn_checkpoint *from, struct tn__checkpoint_target *target, uint32_t id,
                     const uint64_t *last, bool *has_state)
{
    uint32_t i = match_machine(target, id);
    if (i == target->machines_count) {
        return TN_OK;
    }
    const struct tn_state_machine *machine = &target->machines[i];
    has_state[i] = true;
    bool is_of_former_log =
        target->given[i] > last[i] &&
        may_lack_restored_state(tn__checkpoint_head(from), last[i], target->given[i]);
    if (machine->covered != NULL && target->given[i] != 0 && target->given[i] >= last[i] &&
        !is_of_former_log) {
        return TN_OK;
    }
    int error = load_machine(from, target->group, machine);
    if (error == TN_OK) {
        target->given[i] = last[i];
    } else {
        target->machine = id;
    }
    return error;
}

static int load_holders(struct tn_checkpoint *from, struct tn__checkpoint_target *target)
{
    uint64_t pair[2] = {0};
    size_t bytes = 0;
    int error = tn_checkpoint_read(from, pair, sizeof(pair), &bytes);
    target->holders = (tn_member_set)pair[0];
    return error == TN_OK && bytes != sizeof(pair) ? TN_ERROR_MALFORMED : error;
}

static uint64_t ask_covered_slot(const struct tn__checkpoint_target *target, uint32_t i)
{
    const struct tn_state_machine *machine = &target->machines[i];
    return machine->covered != NULL ? machine->covered(machine->data, target->group) : 0;
}

/* Machines that share one database report the same slot, and a load of one replaces all of them. */
static bool shares_state(const struct tn__checkpoint_target *target, const bool *has_state,
                         uint64_t covered)
{
    for (uint32_t i = 0; i < target->machines_count; i++) {
        if (has_state[i] && ask_covered_slot(target, i) == covered) {
            return true;
        }
    }
    return false;
}

/* A restored checkpoint may have no state for a machine: it had no value at the backup, or was not
 * registered. If that machine covers a slot below the checkpoint, its data is of a former log. */
static int refuse_former_data(struct tn__checkpoint_target *target,
                              const struct tn__checkpoint_head *head, const bool *has_state)
{
    if (head->slot < TN_RESTORE_SKIPPED_SLOTS) {
        return TN_OK;
    }
    for (uint32_t i = 0; i < target->machines_count; i++) {
        uint64_t covered = has_state[i] ? 0 : ask_covered_slot(target, i);
        if (covered != 0 && covered < head->slot && !shares_state(target, has_state, covered)) {
            target->machine = target->machines[i].id;
            return TN_ERROR_NOT_EMPTY;
        }
    }
    return TN_OK;
}

int tn__checkpoints_load(struct tn_checkpoint *from, struct tn__checkpoint_target *target)
{
    uint64_t last[TN_MACHINES_MAX];
    bool has_state[TN_MACHINES_MAX] = {0};
    uint32_t part = 0;
    target->is_foreign = false;
    target->has_registered = false;
    target->machine = 0;
    for (uint32_t i = 0; i < TN_MACHINES_MAX; i++) {
        last[i] = tn__checkpoint_head(from)->slot;
    }
    int error;
    while ((error = tn__checkpoint_next_part(from, &part)) == TN_OK) {
        if (part == TN_CHECKPOINT_PART_COVERED) {
            error = load_covered(from, target, has_state);
        } else if (part == TN_CHECKPOINT_PART_LAST) {
            error = load_pairs(from, target, last);
        } else if (part == TN_CHECKPOINT_PART_HOLDERS) {
            error = load_holders(from, target);
        } else if (part < TN_MACHINE_RESERVED_MIN) {
            error = load_part(from, target, part, last, has_state);
        } else if (part == TN_CHECKPOINT_PART_SKIPPED && target->skipped != NULL) {
            error = tn__skipped_slots_load(target->skipped, target->memory, from);
        }
        if (error != TN_OK) {
            return error;
        }
    }
    return error == TN_ERROR_NOT_FOUND
               ? refuse_former_data(target, tn__checkpoint_head(from), has_state)
               : error;
}
