/* Leaders by the log: which record counts, what other threads see of it, and requests for one
 * leader only. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "common/base/bytes.h"
#include "common/node_os/memory.h"
#include "node/replica/apply/executor.h"

#define MACHINE 7U
#define SELF 1U
#define WORD 99U

/* ---- An executor ----------------------------------------------------------------------------- */

static struct tn__executor *executor;
static struct tn__block held;
static uint32_t executions;
static enum tn__log_answer answer; /* of the last entry */
static struct tn__leader_record changes[16];
static uint32_t changes_count;

static int count_up(void *data, const struct tn_execution *execution)
{
    (void)data;
    assert_int_equal(execution->bytes_count, 0);
    executions++;
    return TN_EXECUTED;
}

static void *caller_of(void *context, const struct tn_log_entry *entry)
{
    (void)entry;
    return context;
}

static void passed(void *context, void *caller, bool is_read)
{
    assert_ptr_equal(context, caller);
    assert_false(is_read);
}

static bool read_back(void *context, uint64_t slot, uint64_t slot_end)
{
    (void)context;
    (void)slot;
    (void)slot_end;
    return false;
}

static void *context_of(void *context, void *caller)
{
    (void)context;
    (void)caller;
    return NULL;
}

static void answered(void *context, void *caller, uint64_t slot, enum tn__log_answer told,
                     const void *result, size_t result_bytes)
{
    assert_ptr_equal(context, caller);
    assert_int_equal(slot, tn__executor_executed(executor));
    assert_true(result == NULL && result_bytes == 0);
    answer = told;
}

/* Before the change other threads see the former leader, and after it the new one. */
static void leader_changes(void *context, const struct tn__leader_record *former,
                           const struct tn__leader_record *leader, bool is_made)
{
    assert_ptr_equal(context, &held);
    tn_node_id node;
    uint64_t version = tn__executor_leader(executor, &node);
    assert_int_equal(version, is_made ? leader->version : former->version);
    assert_int_equal(node, is_made ? leader->node : former->node);
    assert_true(is_made == (changes_count % 2 == 1));
    changes[changes_count++] = *leader;
}

static struct tn__system_state empty(void)
{
    const struct tn_log_options log = {.restart_word = WORD, .voters = 7, .window_slots = 8};
    struct tn__system_state state;
    tn__system_state_init(&state, &tn__memory_heap, &log, 10);
    return state;
}

static int make(const struct tn__system_state *state)
{
    const struct tn_state_machine machine = {.id = MACHINE, .execute = count_up};
    tn__block_list_init(&held);
    const struct tn__executor_options options = {
        .state = state,
        .committed = state->slot,
        .node = SELF,
        .restart_word = WORD,
        .machines_count = 1,
        .machines = &machine,
        .held = &held,
        .memory = tn__memory_heap,
        .context = &held,
        .caller_of = caller_of,
        .passed = passed,
        .read_back = read_back,
        .context_of = context_of,
        .answered = answered,
        .leader_changes = leader_changes,
        .leader_context = &held,
    };
    executions = changes_count = 0;
    return tn__executor_new(&executor, &options);
}

static int begin(void **state)
{
    (void)state;
    const struct tn__system_state nothing = empty();
    return make(&nothing);
}

static int end(void **state)
{
    (void)state;
    tn__executor_close(executor);
    tn__executor_free(executor);
    return tn__block_list_check(&held) == 0 ? 0 : 1;
}

/* Commit the next slot, and execute it. Returns its number. */
static uint64_t commit(const struct tn__log_envelope *envelope, uint64_t token)
{
    uint8_t bytes[TN_ENVELOPE_BYTES_MAX + 8];
    uint32_t length = tn__log_envelope_bytes(envelope);
    tn__log_envelope_write(envelope, bytes);
    if (token != 0) {
        tn__put_u64(bytes + length, token);
        length += 8;
    }
    struct tn_log_entry entry = {
        .slot = tn__executor_executed(executor) + 1,
        .value = {.kind = TN_LOG_VALUE_PAYLOAD,
                  .bytes = length,
                  .handle = tn__payload_make(&tn__memory_heap, bytes, length)}};
    tn__executor_commit(executor, &entry, 1);
    tn__block_release(tn__block_of(entry.value.handle));
    assert_int_equal(tn__executor_run(executor, 0, 9), TN_TIME_NEVER);
    assert_int_equal(tn__executor_turn(executor, 0), entry.slot);
    tn__executor_check(executor);
    return entry.slot;
}

static uint64_t name_leader(tn_node_id node, uint64_t token)
{
    const struct tn__log_envelope record = {.machine = TN_MACHINE_MASTER, .node = node};
    return commit(&record, token);
}

static enum tn__log_answer ask(uint64_t leader_version, uint64_t client, uint64_t sequence)
{
    const struct tn__log_envelope request = {.machine = MACHINE,
                                             .node = SELF,
                                             .client = client,
                                             .sequence = sequence,
                                             .leader_version = leader_version};
    (void)commit(&request, 0);
    return answer;
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void S1_the_record_of_the_latest_tenure_names_the_leader(void **state)
{
    (void)state;
    tn_node_id node;
    assert_int_equal(tn__executor_leader(executor, &node), 0);
    assert_int_equal(node, 0);
    assert_int_equal(tn__executor_version(executor, 0), 0);
    uint64_t first = name_leader(2, 10);
    (void)name_leader(2, 10); /* a copy */
    (void)name_leader(3, 9);  /* late, of an earlier tenure */
    assert_int_equal(tn__executor_leader(executor, &node), first);
    assert_int_equal(node, 2);
    assert_int_equal(tn__executor_version(executor, 10), first);
    assert_int_equal(tn__executor_version(executor, 11), 0); /* its record is not executed yet */
    uint64_t second = name_leader(2, 11);                    /* the same node, in another tenure */
    assert_int_equal(tn__executor_version(executor, 11), second);
    assert_int_equal(tn__executor_version(executor, 10), 0);
    assert_int_equal(changes_count, 4);
    assert_int_equal(changes[0].version, first);
    assert_int_equal(changes[3].version, second);
}

static void S2_a_request_for_one_leader_is_refused_under_another(void **state)
{
    (void)state;
    uint64_t first = name_leader(2, 10);
    assert_int_equal(ask(first, 0, 0), TN__LOG_ANSWER_EXECUTED);
    uint64_t second = name_leader(3, 11);
    assert_int_equal(ask(first, 0, 0), TN__LOG_ANSWER_NOT_LEADER);
    assert_int_equal(ask(second, 0, 0), TN__LOG_ANSWER_EXECUTED);
    assert_int_equal(ask(0, 0, 0), TN__LOG_ANSWER_EXECUTED);
    assert_int_equal(executions, 3);
}

/* The first execution of a once-only id counts, whoever leads when it is repeated. */
static void S2_and_N4_a_refused_request_may_be_made_again_for_the_next_leader(void **state)
{
    (void)state;
    const struct tn__log_envelope registration = {.machine = TN_MACHINE_SYSTEM, .node = SELF};
    uint64_t client = commit(&registration, 0);
    uint64_t first = name_leader(2, 10);
    assert_int_equal(ask(first, client, 1), TN__LOG_ANSWER_EXECUTED);
    uint64_t second = name_leader(3, 11);
    assert_int_equal(ask(first, client, 1), TN__LOG_ANSWER_REPEATED);
    assert_int_equal(ask(first, client, 2), TN__LOG_ANSWER_NOT_LEADER);
    assert_int_equal(ask(second, client, 2), TN__LOG_ANSWER_EXECUTED);
    assert_int_equal(executions, 2);
}

static void N4_chosen_ids_count_from_their_level_on_and_are_never_issued(void **state)
{
    (void)state;
    const struct tn__log_envelope rise = {.node = SELF, .level = TN_FEATURE_CHOSEN_IDS};
    const struct tn__log_envelope registration = {.machine = TN_MACHINE_SYSTEM, .node = SELF};
    assert_int_equal(ask(0, 100, 1), TN__LOG_ANSWER_EVICTED);
    (void)commit(&rise, 0);
    assert_int_equal(ask(77, 100, 1), TN__LOG_ANSWER_NOT_LEADER); /* takes no place */
    for (uint64_t client = 15; client > 5; client--) {
        assert_int_equal(ask(0, client, 1), TN__LOG_ANSWER_EXECUTED);
    }
    assert_int_equal(ask(0, 100, 1), TN__LOG_ANSWER_FULL);
    assert_int_equal(commit(&registration, 0), 15);
    assert_int_equal(answer, TN__LOG_ANSWER_ID_TAKEN);
    assert_int_equal(commit(&registration, 0), 16);
    assert_int_equal(answer, TN__LOG_ANSWER_EXECUTED);
    assert_int_equal(ask(0, 100, 1), TN__LOG_ANSWER_EVICTED);
    assert_int_equal(ask(0, 15, 1), TN__LOG_ANSWER_REPEATED);
    assert_int_equal(executions, 10);
}

static void a_start_from_a_checkpoint_shows_its_leader_and_clients(void **unused)
{
    (void)unused;
    struct tn__system_state state = empty();
    assert_true(tn__once_reserve(&state.once));
    tn__once_register(&state.once, 4, 4);
    state.slot = 9;
    state.leader = (struct tn__leader_record){.node = 2, .version = 5, .token = 10};
    assert_int_equal(make(&state), TN_OK);
    tn_node_id node;
    struct tn_group_status status = {0};
    tn__executor_status(executor, &status);
    assert_int_equal(status.once_ids, 1);
    assert_int_equal(tn__executor_leader(executor, &node), 5);
    assert_int_equal(tn__executor_version(executor, 10), 5);
    assert_int_equal(end(NULL), 0);
}

#define EXECUTOR_TEST(test) cmocka_unit_test_setup_teardown(test, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        EXECUTOR_TEST(S1_the_record_of_the_latest_tenure_names_the_leader),
        EXECUTOR_TEST(S2_a_request_for_one_leader_is_refused_under_another),
        EXECUTOR_TEST(N4_chosen_ids_count_from_their_level_on_and_are_never_issued),
        cmocka_unit_test(a_start_from_a_checkpoint_shows_its_leader_and_clients),
        EXECUTOR_TEST(S2_and_N4_a_refused_request_may_be_made_again_for_the_next_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
