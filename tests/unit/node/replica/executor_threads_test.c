/* The loop and an executor on two threads: the queue needs no lock. To be run with ThreadSanitizer
 * too. The queue is short, so that the loop often reads entries back. Then what the loop may
 * execute by itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <pthread.h>
#include <sched.h>
#include <stdlib.h>

#include "common/node_os/memory.h"
#include "node/replica/apply/executor.h"
#include "support/slow_build.h"

#define MACHINE 7U
#define SELF 3U
#define WORD 99U

static _Atomic int payloads; /* blocks that are not freed yet */

static void *allocate_payload(void *context, void *block, size_t bytes)
{
    atomic_fetch_add(&payloads, bytes == 0 ? -1 : 1);
    return tn__memory_heap.allocate(context, block, bytes);
}

static const struct tn__memory payload_memory = {.allocate = allocate_payload};

static void *caller_of(void *context, const struct tn_log_entry *entry)
{
    struct tn__log_envelope envelope;
    assert_non_null(context);
    assert_true(tn__log_envelope_read(&envelope, tn__payload_bytes(entry->value.handle),
                                      entry->value.bytes));
    return (void *)(uintptr_t)envelope.number;
}

static void *context_of(void *context, void *caller)
{
    assert_non_null(caller);
    return context;
}

#define RACE_SLOTS (TN_SLOW_BUILD ? 20000U : 200000U)

struct race {
    struct tn__executor *executor;
    struct tn__block held;
    _Atomic uint64_t reading;
    uint64_t reading_end;
    uint64_t sum;      /* the executor's */
    uint64_t answered; /* likewise */
    uint64_t passed;   /* the loop's */
    bool is_stuck;     /* the machine asks for retries */
};

static struct tn_log_entry entry_of(uint64_t slot)
{
    const struct tn__log_envelope envelope = {
        .machine = MACHINE, .node = SELF, .restart_word = WORD, .number = slot};
    uint8_t bytes[TN_ENVELOPE_BYTES_MIN + 1];
    tn__log_envelope_write(&envelope, bytes);
    bytes[TN_ENVELOPE_BYTES_MIN] = (uint8_t)slot;
    return (struct tn_log_entry){
        .slot = slot,
        .value = {.kind = TN_LOG_VALUE_PAYLOAD,
                  .handle = tn__payload_make(&payload_memory, bytes, sizeof(bytes)),
                  .bytes = sizeof(bytes)}};
}

static int execute(void *data, const struct tn_execution *execution)
{
    struct race *race = data;
    if (race->is_stuck) {
        return TN_EXECUTE_RETRY;
    }
    assert_int_equal(execution->bytes_count, 1);
    assert_int_equal(*(const uint8_t *)execution->bytes, (uint8_t)execution->slot);
    race->sum += 1;
    return TN_EXECUTED;
}

static void answered(void *context, void *caller, uint64_t slot, enum tn__log_answer answer,
                     const void *result, size_t result_bytes)
{
    struct race *race = context;
    assert_int_equal((uint64_t)(uintptr_t)caller, slot);
    if (race->is_stuck) {
        assert_int_equal(answer, TN__LOG_ANSWER_LATER);
        return;
    }
    assert_int_equal(answer, TN__LOG_ANSWER_EXECUTED);
    assert_null(result);
    assert_int_equal(result_bytes, 0);
    race->answered += 1;
}

static void passed(void *context, void *caller, bool is_read)
{
    struct race *race = context;
    assert_false(is_read);
    assert_int_equal((uint64_t)(uintptr_t)caller, race->passed + 1);
    race->passed += 1;
}

static bool read_back(void *context, uint64_t slot, uint64_t slot_end)
{
    struct race *race = context;
    race->reading = slot;
    race->reading_end = slot_end;
    return true;
}

static void *run(void *argument)
{
    struct race *race = argument;
    while (tn__executor_executed(race->executor) < RACE_SLOTS) {
        if (tn__executor_run(race->executor, 0, 100) == TN_TIME_NEVER) {
            sched_yield(); /* on one processor, the loop would wait for a whole time slice */
        }
    }
    return NULL;
}

static void begin(struct race *race)
{
    tn__block_list_init(&race->held);
    struct tn_state_machine machine = {.id = MACHINE, .data = race, .execute = execute};
    const struct tn_log_options log = {.restart_word = WORD, .voters = 1, .window_slots = 1};
    struct tn__system_state system_state;
    tn__system_state_init(&system_state, &tn__memory_heap, &log, 1);
    struct tn__executor_options options = {
        .state = &system_state,
        .node = SELF,
        .restart_word = WORD,
        .items_max = 200,
        .machines_count = 1,
        .machines = &machine,
        .held = &race->held,
        .memory = tn__memory_heap,
        .context = race,
        .caller_of = caller_of,
        .passed = passed,
        .read_back = read_back,
        .context_of = context_of,
        .answered = answered,
    };
    assert_int_equal(tn__executor_new(&race->executor, &options), TN_OK);
}

static void end(struct race *race)
{
    tn__executor_check(race->executor);
    tn__executor_close(race->executor);
    tn__executor_free(race->executor);
    assert_int_equal(atomic_load(&payloads), 0);
}

static void commit(struct race *race, uint64_t slot)
{
    struct tn_log_entry entry = entry_of(slot);
    tn__executor_commit(race->executor, &entry, 1);
    tn__block_release(tn__block_of(entry.value.handle));
}

static void loop_and_executor_share_the_queue_without_a_lock(void **state)
{
    (void)state;
    struct race race = {0};
    begin(&race);
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, run, &race), 0);
    uint64_t slot = 0;
    while (race.passed < RACE_SLOTS) {
        if (slot < RACE_SLOTS) {
            commit(&race, ++slot);
        }
        (void)tn__executor_turn(race.executor, 0);
        if (race.reading != 0) {
            struct tn_log_entry entry = entry_of(race.reading);
            race.reading = 0; /* the next slot may be asked for at once */
            tn__executor_loaded(race.executor, &entry, 1, 0);
            tn__block_release(tn__block_of(entry.value.handle));
        } else if (slot == RACE_SLOTS) {
            sched_yield();
        }
    }
    pthread_join(thread, NULL);
    assert_int_equal(race.sum, RACE_SLOTS);
    assert_int_equal(race.answered, RACE_SLOTS);
    end(&race);
}

static bool is_below_six(void *data, const void *bytes, size_t count)
{
    assert_non_null(data); /* the machine's */
    return count == 1 && *(const uint8_t *)bytes < 6;
}

static void a_few_values_are_brief_if_each_of_them_is(void **state)
{
    (void)state;
    struct race race = {0};
    begin(&race);
    for (uint64_t slot = 1; slot <= 5; slot++) {
        commit(&race, slot);
        assert_true(tn__executor_is_brief(race.executor, is_below_six) == (slot <= 4));
    }
    assert_int_equal(tn__executor_run(race.executor, 0, 4), 0);
    assert_true(tn__executor_is_brief(race.executor, is_below_six));
    race.is_stuck = true;
    assert_true(tn__executor_run(race.executor, 0, 1) != TN_TIME_NEVER);
    assert_false(tn__executor_is_brief(race.executor, is_below_six));
    race.is_stuck = false;
    assert_int_equal(tn__executor_run(race.executor, TN_SECOND, 9), TN_TIME_NEVER);
    commit(&race, 6);
    assert_false(tn__executor_is_brief(race.executor, is_below_six));
    end(&race);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(loop_and_executor_share_the_queue_without_a_lock),
        cmocka_unit_test(a_few_values_are_brief_if_each_of_them_is),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
