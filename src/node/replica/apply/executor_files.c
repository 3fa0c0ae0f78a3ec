/* Machines that keep their state in files of their own (K6).
 *
 * For such a machine, a checkpoint stores only the slot of its last value. The checkpoint is not
 * saved before the machine's covered() has reached that slot. So the log is kept until the
 * machine's files are durable:
 *
 *   the checkpoint is begun --> covered() is asked after each run --> the loop has it saved
 *
 * When another member needs the state, the executor makes an *export* between two runs. It pins the
 * machines' files, and writes a checkpoint that lists them. That checkpoint has no name, and never
 * becomes the group's. transfer.h sends both. A backup gets an export, too. The files are pinned
 * for only one of the two at a time.
 *
 * After a crash a machine may be ahead of the slots that the log knows as committed. Committing
 * them again may need the vote of the member that waits for the export. So the machine is sent as
 * it is, with its slot, and the receiver passes over its values as after a restart. A machine that
 * is ahead of all that was accepted may be of another log, and is not sent. */
#include "node/replica/apply/executor.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/text.h"

/* How often covered() is polled while a checkpoint waits for an idle machine. */
#define COVERED_POLL_NS (250 * TN_MILLISECOND)

void tn__executor_await_covered(struct tn__executor *executor)
{
    bool awaits = false;
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        bool has_files = tn__machine_uses_files(&executor->machines[i], executor->state.level);
        executor->files.awaited[i] = has_files ? executor->given[i] : 0;
        awaits = awaits || executor->files.awaited[i] != 0;
    }
    atomic_store(&executor->checkpoints.awaits_machines, awaits);
}

tn_time tn__executor_poll_covered(struct tn__executor *executor, tn_time now)
{
    if (!tn__executor_awaits_covered(executor)) {
        return TN_TIME_NEVER;
    }
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        const struct tn_state_machine *machine = &executor->machines[i];
        if (executor->files.awaited[i] != 0 &&
            machine->covered(machine->data, executor->options.group) < executor->files.awaited[i]) {
            return now + COVERED_POLL_NS;
        }
    }
    atomic_store(&executor->checkpoints.awaits_machines, false);
    tn__executor_ask(executor);
    return TN_TIME_NEVER;
}

void tn__executor_unpin_files(void *context)
{
    struct tn__executor *executor = context;
    if (atomic_load(&executor->files.backup) != TN_BACKUP_PIN_NONE) {
        return;
    }
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        const struct tn_state_machine *machine = &executor->machines[i];
        if ((executor->files.pinned >> i & 1U) != 0 && machine->unpin_files != NULL) {
            machine->unpin_files(machine->data, executor->options.group);
        }
    }
    executor->files.pinned = 0;
}

static int pin_files(struct tn__executor *executor, struct tn_files *files)
{
    struct tn__text text;
    int error = TN_OK;
    tn__text_init(&text, executor->files.failure, sizeof(executor->files.failure));
    for (uint32_t i = 0; i < executor->options.machines_count && error == TN_OK; i++) {
        const struct tn_state_machine *machine = &executor->machines[i];
        if (machine->pin_files != NULL) {
            tn__files_begin_machine(files, machine->id);
            int failure = machine->pin_files(machine->data, executor->options.group, files);
            executor->files.pinned |= failure == TN_OK ? 1U << i : 0;
            error = tn__files_end_machine(files);
            if (error == TN_OK && failure != TN_OK) {
                const char *reason = tn__machine_reason(machine, executor->options.group);
                tn__text_add(&text, "state machine %u could not pin its files: %s", machine->id,
                             reason != NULL ? reason : tn_strerror(failure));
                error = failure;
            }
        }
    }
    return error;
}

/* The verdict of tn__executor_may_export(), apart from a halt. */
static enum tn__export_verdict judge_export(const struct tn__executor *executor, uint64_t above)
{
    if (executor->state.level < TN_FEATURE_MACHINE_FILES) {
        return TN_EXPORT_NOT_NEEDED;
    }
    if (atomic_load(&executor->files.backup) != TN_BACKUP_PIN_NONE) {
        return TN_EXPORT_IMPOSSIBLE;
    }
    uint64_t log_end = tn__larger(executor->state.slot, atomic_load(&executor->files.log_end));
    bool is_whole = executor->run.machines == 0 && executor->ahead_upto <= log_end &&
                    tn__executor_saves_all(executor);
    return is_whole && executor->state.slot > above ? TN_EXPORT_POSSIBLE : TN_EXPORT_IMPOSSIBLE;
}

enum tn__export_verdict tn__executor_may_export(void *context, uint64_t above)
{
    enum tn__export_verdict verdict = judge_export(context, above);
    bool has_halted = tn__executor_halted(context) != TN_HALT_NONE;
    return verdict == TN_EXPORT_POSSIBLE && has_halted ? TN_EXPORT_IMPOSSIBLE : verdict;
}

int tn__executor_export(void *context, uint64_t random, struct tn_files *files, tn__file *file)
{
    struct tn__executor *executor = context;
    tn_assert(executor->files.pinned == 0);
    int error = pin_files(executor, files);
    return error == TN_OK
               ? tn__checkpoints_export(&executor->checkpoints.options, random, &executor->state,
                                        executor->machines, executor->options.machines_count,
                                        executor->given, files, file, executor->files.failure)
               : error;
}

int tn__executor_begin_backup(struct tn__executor *executor, uint64_t random,
                              struct tn_files *files, tn__file *file)
{
    int halt = tn__executor_error(executor);
    if (halt != TN_OK && halt != TN_ERROR_VERSION) { /* else the state is that before the halt */
        return halt;
    }
    if (tn__executor_missing_machine(executor) != 0) {
        return TN_ERROR_NOT_FOUND;
    }
    if (executor->files.pinned != 0 || executor->ahead_upto > executor->state.slot ||
        judge_export(executor, 0) != TN_EXPORT_POSSIBLE) {
        return TN_ERROR_BUSY;
    }
    int error = tn__executor_export(executor, random, files, file);
    if (error == TN_OK) {
        atomic_store(&executor->files.backup, TN_BACKUP_PIN_HELD);
    } else {
        tn__files_clear(files);
        tn__executor_unpin_files(executor);
    }
    return error;
}

void tn__executor_end_backup(struct tn__executor *executor)
{
    atomic_store(&executor->files.backup, TN_BACKUP_PIN_DONE);
}

void tn__executor_unpin_backup(struct tn__executor *executor)
{
    if (atomic_exchange(&executor->files.backup, TN_BACKUP_PIN_NONE) != TN_BACKUP_PIN_NONE) {
        tn__executor_unpin_files(executor);
    }
}
