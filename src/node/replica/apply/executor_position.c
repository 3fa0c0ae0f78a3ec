/* The executor of a group that this member only witnesses (X1). It gets no entries, and its one job
 * is to store positions (positions.h). Its last executed slot is the stored position. */
#include "node/replica/apply/executor.h"

#include "common/base/assert.h"

/* X3: a witness frees its log only after it has stored a position. So it reserves the space for the
 * next one: the head of the file, and a block of the file system for the state. */
#define POSITION_RESERVE_BYTES (2ULL * TN_CHECKPOINT_HEAD_BYTES)

bool tn__executor_has_position(const struct tn__executor *executor)
{
    return atomic_load_explicit(&executor->positions.job, memory_order_acquire) ==
           TN_TRANSFER_GIVEN;
}

void tn__executor_reserve_position(const struct tn__executor *executor)
{
    const struct tn__checkpoints_options *options = &executor->checkpoints.options;
    tn__checkpoint_reserve(&options->place, options->key, POSITION_RESERVE_BYTES);
}

void tn__executor_store_position(struct tn__executor *executor)
{
    struct tn__positions *positions = &executor->positions;
    const struct tn__log_position *position = &positions->storing;
    struct tn__system_state state = executor->state;
    tn_assert(executor->options.is_witness && state.once.count == 0);
    state.slot = position->slot;
    state.checksum = position->checksum;
    state.level = TN_FEATURE_HOLDINGS;
    state.configurations = position->configurations;
    positions->error = tn__checkpoints_write_position(
        &executor->checkpoints.options, positions->random, &state,
        position->is_safe != 0 ? 0 : position->holders, &positions->bytes);
    if (positions->error == TN_OK) {
        executor->state = state;
    }
    tn__executor_reserve_position(executor);
    atomic_store_explicit(&positions->job, TN_TRANSFER_DONE, memory_order_release);
}

bool tn__executor_end_position(struct tn__executor *executor, const struct tn__log_meter *meter,
                               tn_time now)
{
    struct tn__positions *positions = &executor->positions;
    if (!tn__positions_end(positions, meter, now)) {
        return false;
    }
    uint64_t slot = executor->state.slot;
    executor->queued = executor->passed = executor->readable = slot;
    atomic_store_explicit(&executor->committed, slot, memory_order_release);
    atomic_store_explicit(&executor->executed, slot, memory_order_release);
    executor->checkpoints.slot = slot;
    if (positions->error == TN_OK) {
        executor->checkpoints.bytes = positions->bytes;
    }
    return true;
}
