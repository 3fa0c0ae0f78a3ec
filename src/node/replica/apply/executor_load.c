/* The executor loads its machines from a checkpoint of another member (K2). transfer.h explains how
 * that came here.
 *
 *   loop: no entry is queued --> begin_load
 *   executor: check the copy, load the system state, rename: that is the switch
 *             --> load each machine; if one fails, all of them again, a while later
 *             --> `executed` is the checkpoint's slot
 *   loop: end_load --> the log machine goes on from there
 *
 * From the rename on a restart begins with the new checkpoint. So a machine that can't load its
 * state keeps the group from executing anything, now and after a restart, and the status says that
 * it is stalled. A checkpoint of a later version halts the executor, and so does a foreign state at
 * a new member (foreign_state.h). */
#include "node/replica/apply/executor.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "node/replica/durable/foreign_state.h"

static uint32_t loading_job(const struct tn__executor *executor)
{
    return atomic_load_explicit(&executor->loading.job, memory_order_acquire);
}

static void hand_on_loading(struct tn__executor *executor, enum tn__transfer_job next)
{
    atomic_store_explicit(&executor->loading.job, next, memory_order_release);
}

/* ---- The loop -------------------------------------------------------------------------------- */

bool tn__executor_can_load(const struct tn__executor *executor)
{
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        if (!tn__machine_saves(&executor->machines[i]) &&
            executor->machines[i].load_files == NULL &&
            executor->covered[i] <= tn__executor_committed(executor)) {
            return false;
        }
    }
    return true;
}

bool tn__executor_begin_load(struct tn__executor *executor)
{
    struct tn__executor_loading *loading = &executor->loading;
    if (loading->is_under_way || executor->passed != executor->queued || executor->reading != 0 ||
        !tn__checkpoints_rest(&executor->checkpoints)) {
        return false;
    }
    loading->is_under_way = true;
    loading->count += 1;
    hand_on_loading(executor, TN_TRANSFER_GIVEN);
    return true;
}

bool tn__executor_end_load(struct tn__executor *executor, struct tn_log_recovered *found)
{
    struct tn__executor_loading *loading = &executor->loading;
    if (loading_job(executor) != TN_TRANSFER_DONE) {
        return false;
    }
    loading->is_under_way = false;
    hand_on_loading(executor, TN_TRANSFER_FREE);
    *found = loading->found;
    uint64_t slot = found->committed;
    if (slot == 0) {
        return true;
    }
    tn_assert(slot == tn__executor_executed(executor) && slot > executor->queued);
    /* Once a later slot is in the log's index, so is the record that has removed an earlier gap. */
    struct tn__checkpoints *checkpoints = &executor->checkpoints;
    uint64_t kept = tn__smaller(executor->passed, executor->readable);
    checkpoints->gap_first = kept >= checkpoints->gap_end ? kept + 1 : checkpoints->gap_first;
    checkpoints->gap_end = executor->skipped.complete_from = slot + 1;
    executor->queued = executor->passed = executor->ahead_upto = slot;
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        executor->ahead_upto = tn__larger(executor->ahead_upto, executor->given[i]);
    }
    if (slot > tn__executor_committed(executor)) {
        atomic_store_explicit(&executor->committed, slot, memory_order_release);
        executor->readable = slot;
    }
    tn__checkpoints_received(&executor->checkpoints, slot, loading->bytes,
                             atomic_load_explicit(&executor->executed_bytes, memory_order_relaxed),
                             atomic_load_explicit(&executor->executed_ns, memory_order_relaxed));
    return true;
}

int tn__executor_load_error(const struct tn__executor *executor, uint32_t *machine)
{
    uint64_t failure = atomic_load(&executor->loading.failure);
    *machine = (uint32_t)(failure >> 32);
    return -(int)(uint32_t)failure;
}

/* ---- The executor ---------------------------------------------------------------------------- */

/* The machines, and then all that the executor knows of the log. */
static int load(struct tn__executor *executor, struct tn_checkpoint *from,
                struct tn__system_state *state)
{
    struct tn__executor_loading *loading = &executor->loading;
    struct tn__checkpoint_target target = tn__executor_target(executor);
    int error = tn__checkpoints_load(from, &target);
    atomic_store(&loading->failure,
                 error == TN_OK ? 0 : (uint64_t)target.machine << 32 | (uint32_t)-error);
    if (error != TN_OK) {
        return error;
    }
    const struct tn__executor_options *options = &executor->options;
    const struct tn__leader_record former = executor->state.leader;
    bool changes = options->leader_changes != NULL && state->leader.version > former.version;
    if (changes) { /* S1 */
        options->leader_changes(options->leader_context, &former, &state->leader, false);
    }
    tn__system_state_free(&executor->state);
    executor->state = *state;
    tn__executor_show_leader(executor);
    tn__executor_show_standing(executor);
    loading->bytes = tn__checkpoint_bytes(from);
    loading->found = (struct tn_log_recovered){.committed = state->slot,
                                               .checksum = state->checksum,
                                               .configurations = state->configurations};
    if (target.is_foreign) {
        tn__executor_await_machine(executor, target.foreign_machine);
    }
    atomic_store_explicit(&executor->clients, state->once.count, memory_order_relaxed);
    atomic_store_explicit(&executor->stalled, TN_RETRY_NONE, memory_order_relaxed);
    atomic_store_explicit(&executor->executed, state->slot, memory_order_release);
    executor->retries = 0;
    executor->delay = 0;
    executor->retry_at = 0;
    if (changes) {
        options->leader_changes(options->leader_context, &former, &state->leader, true);
    }
    return TN_OK;
}

static bool is_to_load(const struct tn__executor *executor)
{
    return loading_job(executor) == TN_TRANSFER_GIVEN &&
           atomic_load(&executor->files.backup) == TN_BACKUP_PIN_NONE &&
           tn__executor_halted(executor) == TN_HALT_NONE;
}

bool tn__executor_has_work(const struct tn__executor *executor)
{
    return tn__transfer_has_work(&executor->transfer) || is_to_load(executor) ||
           tn__executor_has_position(executor) || atomic_load(&executor->removes) ||
           atomic_load(&executor->files.backup) == TN_BACKUP_PIN_DONE ||
           atomic_load(&executor->first.job) == TN_TRANSFER_GIVEN;
}

tn_time tn__executor_work(struct tn__executor *executor, tn_time now)
{
    struct tn__executor_loading *loading = &executor->loading;
    if (atomic_load(&executor->files.backup) == TN_BACKUP_PIN_DONE) {
        tn__executor_unpin_backup(executor);
    }
    tn__transfer_work(&executor->transfer);
    if (tn__executor_has_position(executor)) {
        tn__executor_store_position(executor);
    }
    if (atomic_load_explicit(&executor->removes, memory_order_acquire)) {
        tn__executor_remove_checkpoint(executor);
    }
    if (atomic_load(&executor->first.job) == TN_TRANSFER_GIVEN) {
        tn__executor_store_first_state(executor);
    }
    if (!is_to_load(executor)) {
        return 0;
    }
    if (now < executor->retry_at) {
        return executor->retry_at;
    }
    int error = loading->is_switched ? TN_OK : tn__foreign_state_check(executor);
    if (tn__executor_halted(executor) == TN_HALT_AHEAD) {
        return TN_TIME_NEVER;
    }
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    const struct tn__once *once = &executor->state.once;
    struct tn__system_state state = {0};
    struct tn_checkpoint *from = NULL;
    char why[TN_WHY_BYTES_MAX + 1];
    tn__once_init(&state.once, &once->memory, once->clients_max, once->bytes_max);
    state.configurations = executor->state.configurations;
    if (error == TN_OK) {
        error = (loading->is_switched ? tn__checkpoints_open : tn__checkpoints_receive)(
            &from, &options->place, options->cluster_id, options->key, &state, why, sizeof(why));
    }
    loading->is_switched = loading->is_switched || error == TN_OK;
    if (error == TN_OK) {
        error = tn__foreign_state_accept(executor);
        error = error == TN_OK ? load(executor, from, &state) : error;
        tn__checkpoint_close(from);
    }
    if (error != TN_OK) {
        tn__system_state_free(&state);
        if (error == TN_ERROR_VERSION) {
            tn__executor_halt(executor, TN_HALT_CHECKPOINT);
            return TN_TIME_NEVER;
        }
        if (loading->is_switched) {
            return tn__executor_put_off(executor, now);
        }
        loading->found = (struct tn_log_recovered){0};
    }
    loading->is_switched = false;
    hand_on_loading(executor, TN_TRANSFER_DONE);
    return 0;
}
