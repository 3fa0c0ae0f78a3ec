/* Executors of a process, and their checkpoints: what a thread does in the runtime is planned here.
 *
 *   executor has work --> planned: it executes a run of entries
 *   executor begins a checkpoint --> planned: tn__checkpoints_save() --> tn__replica_saved()
 *
 * A crash may fall into the midst of a checkpoint. The machine of registers saves itself in two
 * ways: in groups with an even number between two executions, in the others from a copy. In a
 * world that `covers`, it also stores its state by itself after some executions. */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "node/replica/durable/foreign_state.h"
#include "sim/world/world_digests.h"
#include "sim/world/world_internal.h"
#include "sim/world/world_refounding.h"

/* The zeros that follow the registers in a checkpoint are written and read in such pieces. */
#define ZEROS_BYTES 8192U

/* So short a queue that an executor is often behind, and reads the log. */
#define ITEMS_MAX 24U

/* ---- The machine of registers ---------------------------------------------------------------- */

/* For `seen` of a command. */
static uint16_t state_name(const struct tn__world_group *group)
{
    bool is_staged = group->process->world->options.has_files != 0;
    return (uint16_t)(1 + (is_staged ? group->staged : group->registers).executions % UINT16_MAX);
}

static int prepare_value(void *data, const struct tn_preparation *preparation)
{
    const struct tn__world_group *group = data;
    struct tn__log_command command;
    if (!tn__log_command_read(&command, preparation->bytes, preparation->bytes_count) ||
        command.seen != 0 || group->executor->run.machines != 0) {
        tn__world_object(group->process->world, group->process->index, "N7",
                         "a value is prepared within a run, or not from its original bytes");
        return TN_ERROR_INVALID;
    }
    command.seen = state_name(group);
    uint8_t *bytes = tn__world_zeroed(preparation->bytes_count);
    int error =
        tn_preparation_set_value(preparation, bytes, tn__log_command_write(&command, bytes));
    free(bytes);
    return error;
}

static int execute(void *data, const struct tn_execution *execution)
{
    struct tn__world_group *group = data;
    struct tn__world *world = group->process->world;
    struct tn__log_command command;
    uint8_t answer[8] = {0};
    if (group->process->faults[TN_JOB_APPLY + group->index].fail_at != 0 || group->is_stuck) {
        return TN_EXECUTE_RETRY;
    }
    if (tn__log_command_read(&command, execution->bytes, execution->bytes_count)) {
        if (command.seen != 0 && command.seen != state_name(group)) {
            tn__world_object(world, group->process->index, "N7",
                             "a value is executed on another state than it was prepared on");
        }
        command.argument += tn__world_unsafe(world, TN_UNSAFE_WRONG_STATE) &&
                            group->process->index == 0 && tn__random_below(&world->random, 10) == 0;
        tn__put_u64(answer, tn__registers_execute(world->options.has_files != 0 ? &group->staged
                                                                                : &group->registers,
                                                  &command));
        tn_assert(tn_execution_reply(execution, answer, sizeof(answer)) == TN_OK);
    }
    if (world->options.covers != 0 && world->options.has_files == 0 &&
        tn__random_below(&world->random, 4) == 0) {
        group->process->data.databases[group->index] =
            (struct tn__world_database){.registers = group->registers, .slot = execution->slot};
    }
    return TN_EXECUTED;
}

static uint64_t covered(void *data, uint32_t index)
{
    const struct tn__world_group *group = data;
    tn_maybe(index == group->index);
    return group->covered;
}

static int execute_members(void *data, const struct tn_execution *execution)
{
    const struct tn__world_group *group = data;
    const struct tn_state_machine machine = tn__replica_cluster_machine(group->process->replica);
    return machine.execute(machine.data, execution);
}

static void *pin(void *data, uint32_t index)
{
    const struct tn__world_group *group = data;
    struct tn__registers *pinned = tn__world_zeroed(sizeof(*pinned));
    tn_maybe(index == group->index);
    *pinned = group->registers;
    return pinned;
}

static void unpin(void *data, void *pinned)
{
    tn_maybe(data != NULL);
    free(pinned);
}

static int save(void *data, void *pinned, struct tn_checkpoint *to)
{
    const struct tn__world_group *group = data;
    const struct tn__registers *registers = pinned != NULL ? pinned : &group->registers;
    const uint8_t zeros[ZEROS_BYTES] = {0};
    uint64_t left = tn__world_state_bytes(group, registers) - sizeof(*registers);
    int error = tn_checkpoint_write(to, registers, sizeof(*registers));
    for (; left > 0 && error == TN_OK; left -= tn__smaller(left, sizeof(zeros))) {
        error = tn_checkpoint_write(to, zeros, tn__smaller(left, sizeof(zeros)));
    }
    return error;
}

/* K5: a machine with covered() is not loaded with a state that it has already. */
static void judge_load(const struct tn__world_group *group, const struct tn__registers *saved)
{
    struct tn__world *world = group->process->world;
    if (tn__world_has_former(&group->process->data, group->index)) {
        if (memcmp(saved, &group->registers, sizeof(*saved)) != 0) {
            tn__world_object(world, group->process->index, "G4.former",
                             "a database of the lost cluster is overwritten");
        }
        group->process->data.former_slots[group->index] = 0; /* it is the new cluster's state */
        return;
    }
    if (world->options.covers != 0 && saved->executions > 0 &&
        saved->executions <= group->registers.executions) {
        tn__world_object(world, group->process->index, "K5",
                         "a machine that has every value of a checkpoint is loaded from it");
    }
}

static int load(void *data, uint32_t index, struct tn_checkpoint *from)
{
    struct tn__world_group *group = data;
    struct tn__registers saved;
    uint8_t zeros[ZEROS_BYTES];
    size_t count = 0;
    tn_maybe(index == group->index);
    int error = tn_checkpoint_read(from, &saved, sizeof(saved), &count);
    uint64_t total = count;
    for (count = sizeof(zeros); count == sizeof(zeros) && error == TN_OK; total += count) {
        error = tn_checkpoint_read(from, zeros, sizeof(zeros), &count);
    }
    if (error == TN_OK) {
        tn_assert(total == tn__world_state_bytes(group, &saved));
        judge_load(group, &saved);
        group->registers = saved;
    }
    return error;
}

/* ---- Executing ------------------------------------------------------------------------------- */

void tn__sim_apply_wake(void *context, uint32_t key, bool is_awaited)
{
    uint32_t group = tn__world_index_of(key);
    struct tn__world_process *process = context;
    (void)is_awaited;
    if (process->jobs[TN_JOB_APPLY + group].at == 0 || process->groups[group].only_polls) {
        process->groups[group].only_polls = false;
        tn__sim_begin(process, TN_JOB_APPLY, group);
    }
}

static bool has_program(const struct tn__world_group *group)
{
    return group->index == 0 && group->process->world->program.open != NULL;
}

static bool is_like_store(const struct tn__world_group *group)
{
    return group->index == 0 && group->process->world->options.space.is_like_store != 0;
}

/* One entry, and reads. False: there is none, or the machine has asked for a retry, at `due`. */
static bool execute_next(struct tn__world_group *group, tn_time *due)
{
    const struct tn__executor_item *item = tn__executor_look(group->executor, 0);
    uint64_t executed = tn__executor_executed(group->executor);
    *due = tn__executor_run(group->executor, group->process->world->now, 1);
    if (tn__executor_executed(group->executor) == executed) {
        return false;
    }
    TN__TELL(group->process, .kind = TN_SIGHT_EXECUTED, .group = group->key,
             .entries = &item->entry, .entries_count = 1);
    return true;
}

/* Begin a checkpoint if one is wanted, and read, write and load what the replica asks for (K2).
 * Both have the disk's faults. False: the process has crashed. */
static bool work_on_disk(struct tn__world_group *group)
{
    struct tn__world_process *process = group->process;
    struct tn__sim_disk_plan faults;
    if (tn__executor_has_work(group->executor)) {
        tn__sim_show_first_state(group);
        (void)tn__sim_when(process, TN_JOB_SAVE, process->world->now, &faults);
        tn__sim_disk_arm(process->data.disk, &faults);
        (void)tn__executor_work(group->executor, process->world->now);
        if (!tn__sim_survives(process)) {
            return false;
        }
    }
    uint64_t *former_slot = &process->data.former_slots[group->index];
    if (group->executor->state.slot >= *former_slot) { /* from here on it is judged as its own */
        *former_slot = 0;
    }
    if (tn__executor_halted(group->executor) == TN_HALT_AHEAD) {
        tn_maybe(tn__foreign_state_mark(group->executor) == TN_OK);
        if (!tn__sim_survives(process)) {
            return false;
        }
    }
    if (tn__checkpoints_are_wanted(&group->executor->checkpoints)) {
        (void)tn__sim_when(process, TN_JOB_SAVE, process->world->now, &faults);
        tn__sim_disk_arm(process->data.disk, &faults);
        tn__executor_begin_checkpoint(group->executor);
        return tn__sim_survives(process);
    }
    return true;
}

void tn__sim_apply_run(struct tn__world_group *group)
{
    struct tn__world_process *process = group->process;
    tn_time due = 0;
    group->only_polls = false;
    if (!work_on_disk(group)) {
        return;
    }
    uint64_t executed = tn__executor_executed(group->executor);
    if (has_program(group)) { /* it judges its machine itself, so a run may have several values */
        due = tn__executor_run(group->executor, process->world->now,
                               process->world->options.apply_run);
    } else {
        for (uint32_t i = 0; i < process->world->options.apply_run && execute_next(group, &due);
             i++) {
        }
    }
    if (tn__executor_executed(group->executor) > executed) {
        tn__executor_add_time(group->executor, tn__sim_run_ns(process, group->index));
    }
    bool waits = tn__executor_look(group->executor, 0) != NULL &&
                 tn__executor_halted(group->executor) == TN_HALT_NONE;
    waits = waits || tn__digest_has_work(&group->executor->digest);
    if (waits || tn__executor_has_work(group->executor) ||
        tn__executor_awaits_covered(group->executor)) {
        uint32_t job = TN_JOB_APPLY + group->index;
        tn__sim_apply_wake(process, group->index, false);
        if (due != TN_TIME_NEVER && due > process->jobs[job].at) { /* not before its retry */
            tn__sim_plan(process, job, due);
            group->only_polls = !waits && !tn__executor_has_work(group->executor);
        }
    }
    if (tn__executor_tells(group->executor)) {
        TN__GIVE(process, tn__replica_executed, group->key);
        if (is_like_store(group) && !group->executor->options.is_witness) {
            TN__GIVE(process, tn__replica_sized, group->key,
                     tn__world_state_bytes(group, &group->registers));
        }
        tn__sim_turn_end(process);
    }
}

/* ---- Checkpoints ----------------------------------------------------------------------------- */

struct tn__checkpoint_place tn__sim_checkpoint_place(struct tn__world_process *process)
{
    const struct tn__files files = tn__sim_disk_files(process->data.disk);
    return (struct tn__checkpoint_place){.files = files,
                                         .directory = process->directory,
                                         .memory = tn__sim_memory,
                                         .machines = {files, process->directory, "data"}};
}

/* K1: the log must be on the disk before the state that it leads to. K6: so must the files of a
 * machine, because the checkpoint replaces the log and has no copy of them. */
static void judge_save(const struct tn__world_process *process, uint32_t key, uint64_t slot)
{
    struct tn__wal_position position;
    if (!process->is_dying && tn__wal_locate(process->wal, key, slot, &position) != TN_OK) {
        tn__world_object(process->world, process->index, "K1",
                         "a checkpoint is saved before the log has stored its slot");
    }
    uint64_t unsynced_slot = process->groups[tn__world_index_of(key)].unsynced_slot;
    if (unsynced_slot != 0 && unsynced_slot <= slot) {
        tn__world_object(process->world, process->index, "K6",
                         "a checkpoint is saved before the machine's files have its values");
    }
}

void tn__sim_save(void *context, uint32_t key, struct tn__checkpoints *checkpoints)
{
    uint32_t group = tn__world_index_of(key);
    struct tn__world_process *process = context;
    tn_time save_ns = process->world->options.space.save_ns;
    tn_assert(checkpoints == &process->groups[group].executor->checkpoints);
    if (checkpoints->job_error == TN_OK) {
        judge_save(process, key, checkpoints->job_slot);
    }
    tn__sim_begin(process, TN_JOB_SAVE, group);
    if (process->world->conditions.of[process->member].is_save_hung) {
        tn__sim_plan(process, TN_JOB_SAVE + group, TN_TIME_NEVER);
    } else if (save_ns != 0 && checkpoints->job_error == TN_OK) {
        tn__sim_plan(process, TN_JOB_SAVE + group, process->jobs[TN_JOB_SAVE + group].at + save_ns);
    }
}

void tn__sim_save_finish(struct tn__world_group *group)
{
    struct tn__world_process *process = group->process;
    tn__sim_disk_arm(process->data.disk, &process->faults[TN_JOB_SAVE + group->index]);
    tn__checkpoints_save(&group->executor->checkpoints);
    if (tn__sim_survives(process)) {
        tn_maybe(TN__GIVE(process, tn__replica_saved, group->key) == TN_OK);
        tn__sim_turn_end(process);
    }
}

void tn__sim_save_crash(struct tn__world_group *group)
{
    if (group->process->jobs[TN_JOB_SAVE + group->index].at != 0) {
        tn__checkpoints_save(&group->executor->checkpoints);
    }
}

/* ---- Life ------------------------------------------------------------------------------------ */

/* The program has one database for each key of a group. A member that has lost its log opens the
 * first key again. It must find the newest database when it returns to that key's checkpoint.
 * A database that was on the machine before stays in place, whichever key is opened. */
static void select_database(struct tn__world_directory *data, uint32_t index, uint32_t key)
{
    if (data->database_keys[index] == key || tn__world_has_former(data, index)) {
        data->database_keys[index] = key;
        return;
    }
    if (data->database_keys[index] > key && data->database_keys[index] >= data->kept_keys[index]) {
        data->kept_keys[index] = data->database_keys[index];
        data->kept_databases[index] = data->databases[index];
    }
    data->database_keys[index] = key;
    data->databases[index] = data->kept_keys[index] == key ? data->kept_databases[index]
                                                           : (struct tn__world_database){0};
}

static void make_machine(struct tn__world_group *group, struct tn__checkpoint_place *place)
{
    struct tn__world_process *process = group->process;
    const struct tn__world_options *options = &process->world->options;
    const struct tn__world_program *program = &process->world->program;
    struct tn_state_machine *machine = &group->machine;
    *machine =
        (struct tn_state_machine){.id = TN_REGISTERS_MACHINE, .data = group, .execute = execute};
    if (tn__world_decides_members(options, group->index)) { /* its log is kept whole */
        machine->id = TN_CLUSTER_MACHINE;
        machine->execute = execute_members;
    } else if (has_program(group)) {
        program->open(program->context, process->index, machine, &place->machines);
    } else if (options->store != 0) {
        tn__sim_service_new(group);
    } else {
        bool pins = group->index % 2 == 1 || is_like_store(group);
        machine->save = save;
        machine->load = load;
        machine->pin = pins ? pin : NULL;
        machine->unpin = pins ? unpin : NULL;
        machine->covered = options->covers != 0 ? covered : NULL;
        machine->prepare_value =
            (options->prepares >> process->index & 1U) != 0 ? prepare_value : NULL;
        select_database(&process->data, group->index, group->key);
        group->registers = process->data.databases[group->index].registers;
        group->covered = process->data.databases[group->index].slot;
        if (options->has_files != 0) {
            tn__sim_give_files(group);
        }
    }
}

void tn__sim_apply_prepare(struct tn__world_group *group, struct tn__opening *opening)
{
    const struct tn__world *world = group->process->world;
    uint64_t bytes = world->options.checkpoint_bytes;
    struct tn__executor_options *executor = &opening->executor;
    /* The opening may execute values. The fault of the last job has ended with that job. */
    group->process->faults[TN_JOB_APPLY + group->index].fail_at = 0;
    executor->is_witness =
        tn__world_is_witness(world, group->process->index) && !opening->decides_members;
    if (!executor->is_witness) {
        make_machine(group, &executor->checkpoints.place);
        tn__sim_give_digest(group, executor);
        executor->machines_count = 1;
    }
    executor->checkpoints.block_bytes =
        tn__world_has_advised_disks(&world->options) ? ZEROS_BYTES : TN_CHECKPOINT_BLOCK_BYTES_MIN;
    executor->transfer_bytes_per_second = world->options.space.copy_bytes_per_second;
    executor->checkpoints.bounds.space_bytes = bytes != 0 ? bytes : UINT64_MAX;
    executor->checkpoints.bounds.replay_ns =
        world->options.replay_ns != 0 ? world->options.replay_ns : TN_TIME_NEVER;
    executor->checkpoints.grace_ns = opening->decides_members ? 0 : world->options.grace_ns;
    executor->checkpoints.keep_slots = group->keep_slots;
    executor->items_max = ITEMS_MAX;
    executor->machines = &group->machine;
    executor->leader_changes = group->service != NULL ? tn__sim_service_on_leader : NULL;
    executor->leader_context = group->service;
}

void tn__sim_apply_close(struct tn__world_group *group)
{
    struct tn__world_process *process = group->process;
    if (group->executor != NULL) {
        tn__executor_close(group->executor); /* calls that were cancelled may let slots commit */
    }
    tn__executor_free(group->executor);
    tn_assert(!group->is_pinned);
    if (group->machine.execute != NULL && has_program(group)) {
        process->world->program.close(process->world->program.context, process->index);
    }
    if (group->service != NULL) {
        tn__sim_service_free(group->service);
    }
    tn__block_list_drop(&group->held);
    free(group->log);
    *group = (struct tn__world_group){.process = process, .index = group->index, .key = group->key};
    tn__block_list_init(&group->held);
}
