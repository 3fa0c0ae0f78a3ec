/* Batches the values of state machines that have commit() (K7). A batch is called a *run*.
 *
 * A run begins with the first value that such a machine executes. From then on the executor holds
 * back everything that clients or other threads could observe: the answers, `executed`, `taken`,
 * reads and checkpoints.
 *
 *   no run --a value--> OPEN --the queue is empty, or a limit--> each machine commits --> no run
 *                                                                   |           ^
 *                            it has rolled back: its values are executed again --'
 *                            it has failed: commit() is called again
 *
 * A run ends before an entry that changes the leader or the members, because such a change is
 * visible at once. It also ends before a comparison, so that digest() sees a committed state. */
#include "node/replica/apply/executor.h"

#include <string.h>

#include "common/base/assert.h"

/* A run ends when the results that it holds back reach this size. */
#define RUN_RESULTS_BYTES_MAX (4U << 20)

/* A result buffer above this size is freed after its run. */
#define RUN_RESULTS_BYTES_KEPT (64U << 10)

void tn__executor_join_run(struct tn__executor *executor, uint32_t place, uint64_t slot)
{
    struct tn__executor_run *run = &executor->run;
    if (run->machines == 0) {
        run->first = executor->next;
    }
    if ((run->machines >> place & 1U) == 0) {
        run->machines |= 1U << place;
        run->stored[place] = slot - 1;
    }
    run->applied[place] = slot;
    struct tn__executor_item *item = tn__executor_item_at(&executor->next);
    item->machine = (uint8_t)(place + 1);
    item->level = (uint8_t)executor->state.level;
}

void tn__executor_hold_answer(struct tn__executor *executor, enum tn__log_answer answer,
                              const struct tn__once_result *result)
{
    const struct tn__executor_options *options = &executor->options;
    struct tn__executor_item *item = tn__executor_item_at(&executor->next);
    struct tn__buffer *results = &executor->run.results;
    uint32_t count = result != NULL ? result->count : 0;
    if (item->caller == NULL) {
        return;
    }
    if (!tn__buffer_make_room(results, &options->memory, count)) {
        /* tn_execution_reply() has reserved the memory for any result but a repeated one. */
        tn_assert(answer == TN__LOG_ANSWER_REPEATED);
        answer = TN__LOG_ANSWER_NO_RESULT;
        count = 0;
    }
    if (count > 0) {
        memcpy(results->bytes + results->length, result->bytes, count);
        results->length += count;
    }
    item->answer = (uint8_t)answer;
    item->result_bytes = count;
    /* Report that the result comes later. If commit() keeps failing, the loop can then end the call
     * at its deadline. */
    options->answered(options->context, item->caller, item->entry.slot, TN__LOG_ANSWER_LATER, NULL,
                      0);
}

bool tn__executor_fits_run(const struct tn__executor *executor, const struct tn_log_value *value)
{
    struct tn__log_envelope envelope;
    bool ends_run =
        value->handle != 0 &&
        tn__log_envelope_read(&envelope, tn__payload_bytes(value->handle), value->bytes) > 0 &&
        (envelope.machine == TN_MACHINE_MASTER || envelope.machine == TN_MACHINE_DIGESTS);
    return !ends_run && value->kind != TN_LOG_VALUE_CONFIGURATION &&
           executor->run.results.length < RUN_RESULTS_BYTES_MAX;
}

/* Execute again the values that the machine has rolled back. Stop if it asks for a retry. The
 * results of the first execution are kept. */
static void execute_again(struct tn__executor *executor, uint32_t place)
{
    struct tn__executor_run *run = &executor->run;
    const struct tn_state_machine *machine = &executor->machines[place];
    for (struct tn__executor_place at = run->first; at.position < executor->next.position;
         at.position++) {
        const struct tn__executor_item *item = tn__executor_item_at(&at);
        if (item->machine != place + 1 || item->entry.slot <= run->applied[place]) {
            continue;
        }
        const uint8_t *bytes = tn__payload_bytes(item->entry.value.handle);
        struct tn__log_envelope envelope;
        uint32_t length = tn__log_envelope_read(&envelope, bytes, item->entry.value.bytes);
        struct tn_execution execution =
            tn__executor_execution(executor, &envelope, item->entry.slot, bytes + length,
                                   item->entry.value.bytes - length);
        execution.feature_level = item->level;
        execution.retries = run->failures;
        int result = machine->execute(machine->data, &execution);
        if (tn__execute_asks_for_retry(result) || result == TN_EXECUTE_UNKNOWN) {
            run->error = result < 0 ? result : run->error;
            return;
        }
        run->applied[place] = item->entry.slot;
    }
}

/* True: the machine has committed all its values of the run. */
static bool commit_machine(struct tn__executor *executor, uint32_t place)
{
    struct tn__executor_run *run = &executor->run;
    const struct tn_state_machine *machine = &executor->machines[place];
    if (run->applied[place] == run->stored[place]) {
        execute_again(executor, place);
    }
    if (run->applied[place] > run->stored[place]) {
        int result = machine->commit(machine->data, executor->options.group, run->applied[place]);
        if (result == TN_OK) {
            run->stored[place] = run->applied[place];
        } else {
            run->applied[place] =
                result == TN_ROLLED_BACK ? run->stored[place] : run->applied[place];
            run->failed_machine = machine->id;
            run->error = result;
        }
    }
    return run->stored[place] == executor->given[place];
}

static void answer_run(struct tn__executor *executor)
{
    const struct tn__executor_options *options = &executor->options;
    struct tn__buffer *results = &executor->run.results;
    size_t offset = 0;
    for (struct tn__executor_place at = executor->run.first; at.position < executor->next.position;
         at.position++) {
        const struct tn__executor_item *item = tn__executor_item_at(&at);
        if (item->caller != NULL) {
            options->answered(options->context, item->caller, item->entry.slot, item->answer,
                              item->result_bytes > 0 ? results->bytes + offset : NULL,
                              item->result_bytes);
            offset += item->result_bytes;
        }
    }
    tn_assert(offset == results->length);
    results->length = 0;
    if (results->capacity > RUN_RESULTS_BYTES_KEPT) {
        (void)options->memory.allocate(options->memory.context, results->bytes, 0);
        *results = (struct tn__buffer){0};
    }
}

bool tn__executor_end_run(struct tn__executor *executor)
{
    struct tn__executor_run *run = &executor->run;
    bool is_stored = true;
    for (uint32_t place = 0; place < executor->options.machines_count && is_stored; place++) {
        is_stored = (run->machines >> place & 1U) == 0 ||
                    run->stored[place] == executor->given[place] || commit_machine(executor, place);
    }
    if (!is_stored) {
        run->failures += 1;
        atomic_fetch_add_explicit(&executor->retries_all, 1, memory_order_relaxed);
        return false;
    }
    run->machines = run->failures = 0;
    run->error = TN_OK;
    executor->delay = 0;
    atomic_store_explicit(&executor->stalled, TN_RETRY_NONE, memory_order_relaxed);
    atomic_store_explicit(&executor->executed, executor->state.slot, memory_order_release);
    answer_run(executor);
    atomic_store_explicit(&executor->taken, executor->next.position, memory_order_release);
    return true;
}
