/* What a group says of a proposal is so: after it was closed and opened again, after restarts of a
 * member that has made a checkpoint, and at once, for a caller that looks at the status as well. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/runtime/node_internal.h"
#include "common/os/clock.h"
#include "support/group_cluster.h"

static struct group_cluster cluster; /* too large for a stack */

static void make(uint32_t count)
{
    group_cluster_make(&cluster, count, TN_LOG_MODE_LEASED);
    group_cluster_start_all(&cluster);
}

static void open_again(uint32_t index)
{
    assert_int_equal(tn_group_close(cluster.groups[index]), 0);
    cluster.groups[index] = NULL;
    group_cluster_open(&cluster, index);
}

/* ---- Whose outcome --------------------------------------------------------------------------- */

#define PROPOSALS 400U

struct told {
    _Atomic bool done;
    int error;
    uint64_t slot;
};

static void on_told(void *data, const struct tn_proposal_result *result)
{
    struct told *told = data;
    told->error = result->error;
    told->slot = result->slot;
    atomic_store(&told->done, true);
}

static void propose_all(const char *word, struct told *told)
{
    const struct tn_propose_options options = {.machine = GROUP_MACHINE,
                                               .timeout_ns = CLUSTER_PATIENCE_NS};
    memset(told, 0, PROPOSALS * sizeof(*told));
    for (uint32_t i = 0; i < PROPOSALS; i++) {
        char text[32];
        int length = snprintf(text, sizeof(text), "%s %u", word, i);
        assert_int_equal(tn_group_propose(cluster.groups[0], text, (size_t)length, &options,
                                          on_told, &told[i], NULL),
                         0);
    }
    tn_time since = 0;
    for (uint32_t i = 0; i < PROPOSALS; i++) {
        while (!atomic_load(&told[i].done)) {
            assert_true(cluster_patience(&since));
        }
    }
}

static void N4_calls_of_a_group_that_is_opened_again_get_their_own_outcomes(void **state)
{
    (void)state;
    static struct told told[PROPOSALS];
    make(1);
    propose_all("old", told);
    open_again(0);
    atomic_store(&cluster.counters[0].pause_ns,
                 50000); /* old ones are executed while new ones wait */
    propose_all("new", told);
    for (uint32_t i = 0; i < PROPOSALS; i++) {
        char expected[32];
        char text[32] = "";
        size_t count = 0;
        assert_int_equal(told[i].error, TN_OK);
        int length = snprintf(expected, sizeof(expected), "new %u", i);
        assert_int_equal(
            tn_group_value(cluster.groups[0], told[i].slot, text, sizeof(text), &count, NULL), 0);
        assert_int_equal(count, length);
        assert_string_equal(text, expected);
    }
    group_cluster_end(&cluster);
}

/* ---- What is noted when a caller is told ----------------------------------------------------- */

struct glance {
    _Atomic bool done;
    struct tn_group_status status;
    uint64_t slot;
    int error;
};

static void N6_so_many_calls_and_bytes_are_under_way_and_no_more(void **state)
{
    (void)state;
    static char value[44U << 20];
    static struct told told[9];
    const struct tn_propose_options options = {.timeout_ns = TN_TIME_NEVER, .without_machine = 1};
    const struct tn_propose_value values[] = {
        {value, sizeof(value)}, {value, sizeof(value)}, {value, sizeof(value)}};
    void *const data[] = {told, told, told};
    struct tn_proposal *first = NULL;
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    cluster.options.waiting_max = 8;
    cluster.options.value_bytes_max = sizeof(value);
    group_cluster_start(&cluster, 0); /* alone: calls wait */
    struct tn_group *group = cluster.groups[0];
    for (uint32_t i = 0; i < 8; i++) {
        assert_int_equal(
            tn_group_propose(group, value, 1, &options, on_told, &told[i], i == 0 ? &first : NULL),
            0);
    }
    assert_int_equal(tn_group_propose(group, value, 1, &options, on_told, &told[8], NULL),
                     TN_ERROR_BUSY);
    tn_proposal_cancel(first);
    tn_time since = 0;
    while (!atomic_load(&told[0].done)) {
        assert_true(cluster_patience(&since));
    }
    tn_proposal_free(first);
    assert_int_equal(tn_group_propose_batch(group, values, 3, &options, on_told, data),
                     TN_ERROR_BUSY); /* 132 MiB */
    assert_int_equal(tn_group_propose(group, value, 1, &options, on_told, &told[8], NULL), 0);
    group_cluster_end(&cluster);
    for (uint32_t i = 0; i < 9; i++) {
        assert_true(told[i].done && tn_proposal_error_is_final(told[i].error));
    }
}

static void look(void *data, const struct tn_proposal_result *result)
{
    struct glance *glance = data;
    glance->error = tn_group_status(cluster.groups[0], &glance->status);
    glance->slot = result->slot;
    atomic_store(&glance->done, true);
}

static void the_status_is_not_behind_what_a_caller_was_told(void **state)
{
    (void)state;
    make(1);
    (void)group_cluster_add(&cluster, 0, 'a', 1);
    atomic_store(&cluster.counters[0].retries, 1); /* so that it was stalled, too */
    const struct tn_propose_options options = {.machine = GROUP_MACHINE,
                                               .client = group_cluster_register(&cluster, 0),
                                               .sequence = 1,
                                               .timeout_ns = CLUSTER_PATIENCE_NS};
    struct glance glance = {0};
    assert_int_equal(
        tn_group_propose(cluster.groups[0], "add b 1", 7, &options, look, &glance, NULL), 0);
    tn_time since = 0;
    while (!atomic_load(&glance.done)) {
        assert_true(cluster_patience(&since));
    }
    assert_int_equal(glance.error, 0);
    assert_true(glance.slot > 0);
    assert_int_equal(glance.status.executed, glance.slot);
    assert_true(glance.status.log.committed >= glance.slot);
    assert_int_equal(glance.status.once_ids, 2);
    assert_int_equal(glance.status.stalled, 0);
    assert_int_equal(glance.status.calls, 0);
    group_cluster_end(&cluster);
}

/* ---- Once-only ids --------------------------------------------------------------------------- */

static int ask(uint32_t index, uint64_t client, uint64_t sequence,
               struct tn_proposal_result *result)
{
    const struct tn_propose_options options = {
        .client = client, .sequence = sequence, .timeout_ns = CLUSTER_PATIENCE_NS};
    return group_cluster_try(&cluster, index, 'o', 1, &options, result);
}

/* E9: the table of ids is part of the checkpoint. */
static void N4_a_client_is_known_after_a_checkpoint_and_a_restart(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    cluster.options.window_slots = 8;
    group_cluster_start_all(&cluster);
    struct tn_proposal_result result;
    uint64_t client = group_cluster_register(&cluster, 0);
    assert_int_equal(ask(0, client, 1, &result), 0);
    for (uint32_t i = 0; i < 200; i++) {
        assert_int_equal(group_cluster_try(&cluster, 0, 'n', 1, NULL, &result), 0);
    }
    group_cluster_await_equal(&cluster, 201);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(tn_group_checkpoint(cluster.groups[i], CLUSTER_PATIENCE_NS), 0);
    }
    group_cluster_stop(&cluster, 2);
    group_cluster_start(&cluster, 2);
    assert_int_equal(atomic_load(&cluster.counters[2].loads), 1);
    assert_int_equal(ask(2, client, 1, &result), 0);
    assert_int_equal(result.repeated, 1);
    assert_int_equal(result.bytes_count, 1);
    assert_int_equal(ask(0, client, 2, &result), 0);
    assert_int_equal(ask(2, client, 2, &result), 0);
    assert_int_equal(result.repeated, 1);
    group_cluster_await_equal(&cluster, 202); /* and every member has executed the same */
    group_cluster_end(&cluster);
}

static void N4_an_id_that_the_group_does_not_know_has_no_effect(void **state)
{
    (void)state;
    make(3);
    struct tn_proposal_result result;
    uint64_t client = group_cluster_register(&cluster, 0);
    for (uint32_t i = 0; i < 3; i++) { /* another slot is no id */
        assert_int_equal(ask(i, client + 1, 1, &result), TN_ERROR_EVICTED);
    }
    assert_int_equal(ask(0, client, 1, &result), 0);
    group_cluster_await_equal(&cluster, 1);
    /* A registration has neither value nor machine nor id. */
    struct tn_propose_options wrong = {.register_client = 1};
    assert_int_equal(tn_group_propose(cluster.groups[0], "x", 1, &wrong, NULL, NULL, NULL),
                     TN_ERROR_INVALID);
    wrong.machine = GROUP_MACHINE;
    assert_int_equal(tn_group_propose(cluster.groups[0], NULL, 0, &wrong, NULL, NULL, NULL),
                     TN_ERROR_INVALID);
    wrong = (struct tn_propose_options){.register_client = 1, .client = client, .sequence = 2};
    assert_int_equal(tn_group_propose(cluster.groups[0], NULL, 0, &wrong, NULL, NULL, NULL),
                     TN_ERROR_INVALID);
    group_cluster_end(&cluster);
}

/* ---- A full disk ----------------------------------------------------------------------------- */

static struct tn__file_operations narrow;
static struct tn__files sound;
static _Atomic bool full;
static _Atomic bool slow;

static int narrow_write(void *context, tn__file file, uint64_t offset, const void *bytes,
                        size_t length, size_t *done)
{
    if (atomic_load(&slow)) {
        nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
    }
    return sound.operations->write(context, file, offset, bytes, length, done);
}

static int narrow_allocate(void *context, tn__file file, uint64_t bytes)
{
    return atomic_load(&full) ? TN_ERROR_DISK_FULL
                              : sound.operations->allocate(context, file, bytes);
}

/* The log's files find no space when `full` is set, and are written slowly when `slow` is. */
static void start_narrow(void)
{
    atomic_store(&full, false);
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    cluster_start(&cluster.cluster, 0);
    struct tn_node *node = cluster.cluster.nodes[0].node;
    sound = node->file_writer.node_file.files;
    narrow = *sound.operations;
    narrow.allocate = narrow_allocate;
    narrow.write = narrow_write;
    pthread_mutex_lock(&node->groups_mutex);
    pthread_mutex_lock(&node->file_writer.writing);
    node->file_writer.node_file.files.operations = &narrow;
    pthread_mutex_unlock(&node->file_writer.writing);
    pthread_mutex_unlock(&node->groups_mutex);
    group_cluster_open(&cluster, 0);
    pthread_mutex_lock(&node->groups_mutex);
    pthread_mutex_lock(&node->file_writer.writing);
    node->file_writer.node_file.files = sound;
    pthread_mutex_unlock(&node->file_writer.writing);
    pthread_mutex_unlock(&node->groups_mutex);
}

static void fill_up(void)
{
    static char block[64 << 10];
    const struct tn_propose_options options = {.machine = GROUP_MACHINE,
                                               .timeout_ns = 200 * TN_MILLISECOND};
    atomic_store(&full, true);
    tn_time since = 0;
    while (cluster_count_log(&cluster.cluster, 0, "no space left for the log") == 0) {
        assert_true(cluster_patience(&since));
        (void)tn_group_propose_wait(cluster.groups[0], block, sizeof(block), &options, NULL, 0,
                                    NULL);
    }
}

static void *close_group(void *closed)
{
    assert_int_equal(tn_group_close(cluster.groups[0]), 0);
    atomic_store((_Atomic bool *)closed, true);
    return NULL;
}

static void W4_a_group_is_closed_on_a_full_disk_and_opened_when_there_is_space(void **state)
{
    (void)state;
    start_narrow();
    (void)group_cluster_add(&cluster, 0, 'f', 5);
    fill_up();
    _Atomic bool closed = false;
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, close_group, (void *)&closed), 0);
    tn_time since = 0;
    while (!atomic_load(&closed)) {
        assert_true(cluster_patience(&since));
    }
    pthread_join(thread, NULL);
    struct tn_group_options options = cluster.options;
    assert_int_equal(tn_group_open(cluster.cluster.nodes[0].node, &options, &cluster.groups[0],
                                   cluster.why, sizeof(cluster.why)),
                     TN_ERROR_DISK_FULL);
    assert_non_null(strstr(cluster.why, "disk is full"));
    atomic_store(&full, false);
    cluster_await_log(&cluster.cluster, 0, "there is space for the log again");
    group_cluster_open(&cluster, 0);
    assert_int_equal(group_cluster_add(&cluster, 0, 'f', 5), 10);
    fill_up();
    group_cluster_end(&cluster); /* the node stops on a full disk, too */
}

/* ---- What an opening finds ------------------------------------------------------------------- */

static struct tn_group_status status_of(uint32_t index)
{
    struct tn_group_status status;
    assert_int_equal(tn_group_status(cluster.groups[index], &status), 0);
    return status;
}

static void V3_a_group_that_is_opened_again_keeps_its_promise(void **state)
{
    (void)state;
    make(3);
    (void)group_cluster_add(&cluster, 0, 'p', 1);
    group_cluster_await_equal(&cluster, 1);
    for (uint32_t i = 0; i < 2; i++) { /* so that nobody can make it promise more */
        group_cluster_stop(&cluster, i);
    }
    struct tn_log_ballot promise = status_of(2).log.promise;
    assert_true(promise.attempt > 0);
    open_again(2);
    assert_true(tn_log_ballot_compare(status_of(2).log.promise, promise) >= 0);
    group_cluster_end(&cluster);
}

static void V2_a_group_that_is_opened_again_has_its_last_votes(void **state)
{
    (void)state;
    start_narrow();
    (void)group_cluster_add(&cluster, 0, 'v', 1);
    atomic_store(&slow, true);
    uint64_t before = status_of(0).log.proposed;
    const struct tn_propose_options plain = {.without_machine = 1};
    for (uint32_t i = 0; i < 20; i++) {
        assert_int_equal(tn_group_propose(cluster.groups[0], "x", 1, &plain, NULL, NULL, NULL), 0);
    }
    tn_time since = 0;
    while (status_of(0).log.proposed < before + 20) {
        assert_true(cluster_patience(&since));
    }
    open_again(0); /* while the disk still writes them */
    atomic_store(&slow, false);
    assert_true(status_of(0).log.proposed >= before + 20);
    group_cluster_end(&cluster);
}

static void a_group_is_not_closed_while_its_machine_executes(void **state)
{
    (void)state;
    make(1);
    (void)group_cluster_add(&cluster, 0, 'e', 1);
    atomic_store(&cluster.counters[0].held, true);
    const struct tn_propose_options options = {.machine = GROUP_MACHINE};
    assert_int_equal(tn_group_propose(cluster.groups[0], "add e 1", 7, &options, NULL, NULL, NULL),
                     0);
    tn_time since = 0;
    while (!atomic_load(&cluster.counters[0].inside)) {
        assert_true(cluster_patience(&since));
    }
    _Atomic bool closed = false;
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, close_group, (void *)&closed), 0);
    nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL); /* time enough to go wrong */
    assert_false(atomic_load(&closed));
    atomic_store(&cluster.counters[0].held, false);
    pthread_join(thread, NULL);
    assert_int_equal(atomic_load(&cluster.counters[0].at_once), 0);
    assert_int_equal(atomic_load(&cluster.counters[0].executed), 2);
    cluster.groups[0] = NULL;
    group_cluster_end(&cluster);
}

/* ---- Stale reads ----------------------------------------------------------------------------- */

static void Reads_4_a_member_that_lags_is_as_old_as_what_it_lacks(void **state)
{
    (void)state;
    make(3);
    (void)group_cluster_add(&cluster, 0, 'r', 1);
    group_cluster_await_equal(&cluster, 1);
    atomic_store(&cluster.counters[2].retries, 1000000); /* its machine stands still */
    struct tn_proposal_result committed;
    assert_int_equal(group_cluster_try(&cluster, 0, 'r', 1, NULL, &committed), 0);
    tn_time lacks_since = tn__clock_now();
    tn_time lag = 0;
    /* It gets new commits all the time, and more than the queue of its executor takes. */
    for (uint32_t count = 0; lag < 2 * TN_SECOND || count < 4200; count++) {
        assert_int_equal(group_cluster_try(&cluster, 0, 'r', 1, NULL, NULL), 0);
        lag = tn__clock_now() - lacks_since;
    }
    struct tn_read_result result;
    assert_int_equal(
        tn_group_read_wait(cluster.groups[2], TN_READ_STALE, CLUSTER_PATIENCE_NS, &result), 0);
    assert_true(result.slot < committed.slot);
    assert_true(result.age_ns >= lag);
    atomic_store(&cluster.counters[2].retries, 0);
    group_cluster_end(&cluster);
}

/* ---- Reasons --------------------------------------------------------------------------------- */

static void a_place_for_the_reason_is_never_needed(void **state)
{
    (void)state;
    struct tn_lease_options lease = {0};
    struct tn_log_options log = {0};
    assert_int_equal(tn_lease_options_complete(&lease, NULL, 0), TN_ERROR_INVALID);
    assert_int_equal(tn_lease_options_complete(&lease, NULL, 100), TN_ERROR_INVALID);
    assert_int_equal(tn_log_options_complete(&log, NULL, 0), TN_ERROR_INVALID);
    assert_int_equal(tn_log_options_complete(&log, NULL, 100), TN_ERROR_INVALID);
    struct tn_node *node = NULL;
    const struct tn_node_options wrong = {.data_dir = "/proc/self/status/no folder"};
    assert_int_not_equal(tn_node_open(&node, &wrong, NULL, 0), 0);
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    cluster_start(&cluster.cluster, 0);
    struct tn_group_options options = {.id = 70000};
    node = cluster.cluster.nodes[0].node;
    assert_int_equal(tn_group_open(node, &options, &cluster.groups[0], NULL, 0), TN_ERROR_INVALID);
    options.id = 1;
    assert_int_equal(tn_group_open(node, &options, &cluster.groups[0], NULL, 0), 0);
    group_cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(N4_calls_of_a_group_that_is_opened_again_get_their_own_outcomes),
        cmocka_unit_test(N6_so_many_calls_and_bytes_are_under_way_and_no_more),
        cmocka_unit_test(the_status_is_not_behind_what_a_caller_was_told),
        cmocka_unit_test(N4_a_client_is_known_after_a_checkpoint_and_a_restart),
        cmocka_unit_test(N4_an_id_that_the_group_does_not_know_has_no_effect),
        cmocka_unit_test(W4_a_group_is_closed_on_a_full_disk_and_opened_when_there_is_space),
        cmocka_unit_test(V3_a_group_that_is_opened_again_keeps_its_promise),
        cmocka_unit_test(V2_a_group_that_is_opened_again_has_its_last_votes),
        cmocka_unit_test(a_group_is_not_closed_while_its_machine_executes),
        cmocka_unit_test(Reads_4_a_member_that_lags_is_as_old_as_what_it_lacks),
        cmocka_unit_test(a_place_for_the_reason_is_never_needed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
