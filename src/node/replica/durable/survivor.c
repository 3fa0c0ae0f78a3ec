/* See survivor.h. */
#include "node/replica/durable/survivor.h"

#include "common/base/assert.h"
#include "common/node_base/mark.h"
#include "common/base/numbers.h"
#include "node/replica/durable/group_marks.h"

/* As in an applier's run: see commit() in state_machine.h. */
#define SURVIVOR_RUN_VALUES 512U

/* ---- Marks ----------------------------------------------------------------------------------- */

static bool is_unusable_checkpoint(int error)
{
    return error == TN_ERROR_NOT_FOUND || error == TN_ERROR_DAMAGED ||
           error == TN_ERROR_MALFORMED || error == TN_ERROR_VERSION;
}

/* The version of the members in the group's checkpoint. 0: it has none that can be used, which the
 * opening reports. */
static int read_checkpoint_version(const struct tn__checkpoint_place *place, uint32_t key,
                                   uint32_t *version)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    char why[TN_WHY_BYTES_MAX + 1];
    struct tn__system_state state = {0};
    struct tn_checkpoint *from = NULL;
    tn__once_init(&state.once, &place->memory, TN_ONCE_CLIENTS_MAX, TN_ONCE_BYTES_MAX);
    tn__checkpoint_name(name, key, "");
    int error = tn__checkpoint_begin_reading(&from, place, name, NULL, key, why, sizeof(why));
    error = error == TN_OK ? tn__checkpoints_load_system(from, &state) : error;
    const struct tn_log_configurations *found = &state.configurations;
    *version = error == TN_OK ? found->list[found->count - 1].version : 0;
    tn__checkpoint_close(from);
    tn__system_state_free(&state);
    return is_unusable_checkpoint(error) ? TN_OK : error;
}

int tn__survivor_is_older(const struct tn__recovery_group *group, const struct tn__roster *roster,
                          const struct tn__checkpoint_place *place, bool *is_older)
{
    uint32_t version = 0;
    int error = read_checkpoint_version(place, group->key, &version);
    bool has_data = version != 0 || !tn__recovery_is_empty(group);
    *is_older = error == TN_OK && has_data && version < roster->founded;
    for (uint32_t i = 0; i < group->changes_count; i++) {
        *is_older = *is_older && group->changes[i].value.version < roster->founded;
    }
    return error;
}

/* A mark of an earlier start is made anew, because its name may never have reached the disk. */
static int mark_if_older(const struct tn__recovery_group *group, const struct tn__roster *roster,
                         const struct tn__checkpoint_place *place)
{
    bool is_older = false;
    int error = tn__survivor_is_older(group, roster, place, &is_older);
    if (!is_older) {
        return error;
    }
    tn_mark("survivor: a group is marked");
    return tn__group_mark_write(place, TN_GROUP_MARK_RECOVERED, group->key, 0);
}

/* W3: a log with no more than its founding does not show that a damaged checkpoint is a loss. The
 * member must know that before it admits another, also while the group is closed. The opening
 * reports the other faults of the file. */
static int check_only_copy(struct tn__recovery_group *group,
                           const struct tn__checkpoint_place *place)
{
    bool has_log =
        tn__recovery_has_begun(group) && tn__larger(group->highest, group->recovered.committed) > 1;
    if (!group->is_restored || has_log || group->recovered.damaged != 0) {
        return TN_OK;
    }
    char name[TN_CHECKPOINT_NAME_BYTES];
    char why[TN_WHY_BYTES_MAX + 1];
    struct tn_checkpoint *from = NULL;
    tn__checkpoint_name(name, group->key, "");
    int error = tn__checkpoint_open(&from, place, name, NULL, group->key, why, sizeof(why));
    tn__checkpoint_close(from);
    if (error == TN_ERROR_DAMAGED) {
        group->recovered.damaged = 1;
        group->recovered.damaged_upto = tn__larger(group->highest, group->recovered.committed);
    }
    return is_unusable_checkpoint(error) ? TN_OK : error;
}

int tn__survivor_mark_groups(const struct tn__recovery *recovery, const struct tn__roster *roster,
                             const struct tn__checkpoint_place *place)
{
    int error = TN_OK;
    bool is_alone = __builtin_popcount(tn__roster_members(roster)) == 1;
    if (roster->founded <= 1) {
        return TN_OK;
    }
    for (struct tn__recovery_group *group = recovery->first; group != NULL && error == TN_OK;
         group = group->next) {
        error = is_alone ? check_only_copy(group, place) : TN_OK;
        if (error == TN_OK && roster->version == roster->founded &&
            (group->key & TN_GROUP_ID_MAX) < TN_STORE_GROUP) { /* the others have no covered() */
            error = mark_if_older(group, roster, place);
        }
    }
    return error;
}

/* ---- Executing the prefix -------------------------------------------------------------------- */

static void *find_no_caller(void *, const struct tn_log_entry *)
{
    return NULL;
}

/* queue_kept_entries() finds the wanted slot in the executor. */
static bool accept_read_back(void *, uint64_t slot, uint64_t slot_end)
{
    return slot < slot_end;
}

static int queue_kept_entries(struct tn__executor *executor,
                              const struct tn__recovery_source *source, uint64_t last, tn_time now)
{
    for (uint64_t slot = executor->reading; slot != 0 && slot <= last && executor->reading == slot;
         slot++) {
        const struct tn_log_entry *found = NULL;
        const void *bytes = NULL;
        int error =
            source->read(source->context, executor->options.checkpoints.key, slot, &found, &bytes);
        if (error != TN_OK) {
            return error;
        }
        struct tn_log_entry entry = *found;
        bool is_payload = entry.value.kind == TN_LOG_VALUE_PAYLOAD;
        entry.value.handle =
            is_payload ? source->give(source->context, bytes, entry.value.bytes) : 0;
        if (is_payload && entry.value.handle == 0) {
            return TN_ERROR_NO_MEMORY;
        }
        tn__executor_loaded(executor, &entry, 1, now);
        if (is_payload) {
            source->take_back(source->context, entry.value.handle);
        }
    }
    return executor->queued > executor->passed ? TN_OK : TN_ERROR_NO_MEMORY;
}

int tn__survivor_execute(struct tn__executor *executor, const struct tn__recovery_source *source,
                         uint64_t last, void (*pause)(tn_time ns))
{
    tn_time now = 1; /* only pauses advance it */
    int error = tn__executor_error(executor);
    executor->options.caller_of = find_no_caller;
    executor->options.read_back = accept_read_back;
    executor->options.leader_changes = NULL;
    while (error == TN_OK && tn__executor_turn(executor, now) < last) {
        error = queue_kept_entries(executor, source, last, now);
        if (error != TN_OK) {
            return error;
        }
        tn_time due = tn__executor_run(executor, now, SURVIVOR_RUN_VALUES);
        error = tn__executor_is_stuck(executor) ? TN_ERROR_IO : tn__executor_error(executor);
        if (error == TN_OK && due > now && due != TN_TIME_NEVER) {
            if (pause != NULL) {
                pause(due - now);
            }
            now = due;
        }
    }
    return error;
}

/* ---- The checkpoint -------------------------------------------------------------------------- */

void tn__survivor_reset_members(struct tn__system_state *state, const struct tn__roster *roster)
{
    const struct tn_log_configuration *former = &state->configurations.list[0];
    const struct tn_log_configuration first = {.first_slot = 1,
                                               .voters = roster->founders,
                                               .version = roster->founded,
                                               .window_slots = former->window_slots,
                                               .mode = former->mode,
                                               .mode_number = 1};
    tn__log_configurations_init(&state->configurations, &first);
    /* G7: the record makes all members use the same window and mode, whatever their options. */
    state->configurations.recorded = state->level >= TN_FEATURE_GROUP_SETTINGS;
    state->leader = (struct tn__leader_record){0};
}

/* K6: has each machine with files stored all that it has executed? */
static bool are_files_durable(const struct tn__executor *executor)
{
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        const struct tn_state_machine *machine = &executor->machines[i];
        if (tn__machine_uses_files(machine, executor->state.level) &&
            machine->covered(machine->data, executor->options.group) < executor->given[i]) {
            return false;
        }
    }
    return true;
}

static int copy_to_inboxes(const struct tn_files *pinned, const struct tn__checkpoint_head *head,
                           const char *name)
{
    const struct tn__memory *memory = &pinned->place->memory;
    uint8_t *piece =
        memory->allocate(memory->context, NULL, TN_FILES_PIECE_HEADER_BYTES + head->block_bytes);
    if (piece == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    struct tn_files copies;
    tn__files_init(&copies, pinned->place, head->block_bytes);
    int error = tn__files_begin_receiving(&copies, head, name);
    for (uint64_t number = 0; error == TN_OK && number < copies.pieces_count; number++) {
        uint32_t count = 0;
        error = tn__files_read_piece(pinned, head, number, piece, &count);
        error = error == TN_OK ? tn__files_write_piece(&copies, head, number, piece, count) : error;
    }
    tn__files_clear(&copies);
    (void)memory->allocate(memory->context, piece, 0);
    return error;
}

/* Store an export as if another member had sent it. */
static int receive_own_export(const struct tn_files *pinned, uint32_t key, tn__file exported)
{
    const struct tn__checkpoint_place *place = pinned->place;
    char name[TN_CHECKPOINT_NAME_BYTES];
    uint8_t bytes[TN_CHECKPOINT_HEAD_BYTES];
    struct tn__checkpoint_head head;
    tn__checkpoint_name(name, key, TN_CHECKPOINT_RECEIVED);
    int error = tn__file_read_all(&place->files, exported, 0, bytes, sizeof(bytes));
    error = error == TN_OK ? tn__checkpoint_head_decode(&head, bytes) : error;
    error = error == TN_OK ? tn__checkpoint_copy(place, exported, name) : error;
    error = error == TN_OK ? copy_to_inboxes(pinned, &head, name) : error;
    return error == TN_OK ? tn__checkpoint_switch(place, key, name, head.block_bytes) : error;
}

/* covered() may take any time to reach the last value, and after the checkpoint no log has that
 * value. So the checkpoint gets a copy of the files, which the opening then loads. Most machines
 * sync in pin_files(), and need no copy: then *is_written stays false. */
static int write_with_files(struct tn__executor *executor, uint64_t random, bool *is_written)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    const struct tn__files *disk = &options->place.files;
    struct tn_files pinned;
    tn__file exported = TN_FILE_NONE;
    tn__files_init(&pinned, &options->place, options->block_bytes);
    int error = tn__executor_export(executor, random, &pinned, &exported);
    if (error == TN_OK && !are_files_durable(executor)) {
        tn_mark("survivor: the files of its machine are not durable");
        error = receive_own_export(&pinned, options->key, exported);
        *is_written = true;
    }
    if (exported != TN_FILE_NONE) {
        disk->operations->close(disk->context, exported);
    }
    tn__files_clear(&pinned);
    tn__executor_unpin_files(executor);
    return error;
}

static int write_first_checkpoint(struct tn__executor *executor)
{
    uint64_t random = executor->options.restart_word ^ executor->state.checksum;
    bool is_written = false;
    tn_assert(executor->run.machines == 0);
    int error =
        are_files_durable(executor) ? TN_OK : write_with_files(executor, random, &is_written);
    if (error != TN_OK || is_written) {
        return error;
    }
    return tn__checkpoints_write(&executor->checkpoints.options, random, &executor->state,
                                 executor->machines, executor->options.machines_count,
                                 executor->given, executor->files.failure);
}

bool tn__survivor_can_drop_log(const struct tn__executor *executor)
{
    uint32_t level = executor->state.level;
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        const struct tn_state_machine *machine = &executor->machines[i];
        if (!tn__machine_saves(machine) && !tn__machine_uses_files(machine, level) &&
            (machine->covered == NULL || level < TN_FEATURE_TRUNCATION ||
             machine->covered(machine->data, executor->options.group) < executor->given[i])) {
            return false;
        }
    }
    return true;
}

int tn__survivor_skip_to(struct tn__executor *executor, uint64_t slot)
{
    executor->state.slot = slot;
    executor->state.leader = (struct tn__leader_record){0};
    return write_first_checkpoint(executor);
}

/* A restore takes the next epoch, and each member of the lost cluster takes another one. So ids and
 * leader versions of a first attempt are not used again if the operator then recovers a different
 * survivor. */
int tn__survivor_begin_epoch(struct tn__executor *executor, const struct tn__roster *roster)
{
    uint64_t skipped = (2U + (uint32_t)__builtin_ctz(roster->founders)) * TN_RESTORE_SKIPPED_SLOTS;
    uint64_t last = tn__larger(executor->state.slot, executor->covered_most);
    if (last >= TN_LEADER_NODE_ONE - skipped - TN_RESTORE_SKIPPED_SLOTS) {
        return TN_ERROR_FULL;
    }
    tn__survivor_reset_members(&executor->state, roster);
    return tn__survivor_skip_to(executor, last + skipped);
}
