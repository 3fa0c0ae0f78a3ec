/* What callbacks and state machines may call, and what is refused before anything happens. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "support/group_cluster.h"

static struct group_cluster cluster; /* too large for a stack */

/* Every function that is marked [not callback] in node.h and group.h. */
static int call_all(struct tn_group *group)
{
    struct tn_node *node = cluster.cluster.nodes[0].node;
    struct tn_group *other = NULL;
    const struct tn_group_options options = {.id = 9};
    size_t count;
    uint32_t machine;
    const int results[] = {
        tn_node_close(node),
        tn_node_reload(node, NULL, 0),
        tn_node_member_remove(node, "nobody", 0, 1),
        tn_group_open(node, &options, &other, NULL, 0),
        tn_group_close(group),
        tn_group_delete(node, 9, NULL, 0),
        tn_group_propose_wait(group, "x", 1, NULL, NULL, 0, NULL),
        tn_group_read_wait(group, TN_READ_LATEST, 0, NULL),
        tn_group_value(group, 1, NULL, 0, &count, &machine),
        tn_group_checkpoint(group, 0),
    };
    for (size_t i = 0; i < sizeof(results) / sizeof(results[0]); i++) {
        if (results[i] != TN_ERROR_WRONG_THREAD) {
            return results[i] == 0 ? 1 : results[i];
        }
    }
    return TN_ERROR_WRONG_THREAD;
}

struct called {
    struct tn_group *group;
    struct tn_proposal *proposal;
    _Atomic int result;
    _Atomic bool had_handle;
};

static void await_result(struct called *called)
{
    tn_time since = 0;
    while (atomic_load(&called->result) == 0) {
        assert_true(cluster_patience(&since));
    }
}

static void on_proposed(void *data, const struct tn_proposal_result *result)
{
    struct called *called = data;
    (void)result;
    atomic_store(&called->had_handle, called->proposal != NULL);
    atomic_store(&called->result, call_all(called->group));
}

static void a_callback_of_a_proposal_calls_nothing_that_waits_for_it(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    group_cluster_start_all(&cluster);
    struct called called = {.group = cluster.groups[0]};
    assert_int_equal(
        tn_group_propose(called.group, "", 0, NULL, on_proposed, &called, &called.proposal), 0);
    await_result(&called);
    assert_int_equal(atomic_load(&called.result), TN_ERROR_WRONG_THREAD);
    assert_true(atomic_load(&called.had_handle));
    tn_proposal_free(called.proposal);
    group_cluster_end(&cluster);
}

static int execute(void *data, const struct tn_execution *execution)
{
    (void)data, (void)execution;
    return TN_EXECUTED;
}

static void *pin(void *data, uint32_t group)
{
    (void)group;
    return data;
}

static int save(void *data, void *pinned, struct tn_checkpoint *to)
{
    struct called *called = data;
    (void)pinned;
    atomic_store(&called->result, call_all(called->group));
    return tn_checkpoint_write(to, "x", 1);
}

static int load(void *data, uint32_t group, struct tn_checkpoint *from)
{
    char byte;
    size_t count;
    (void)data, (void)group;
    return tn_checkpoint_read(from, &byte, 1, &count);
}

static void nor_does_a_machine_that_is_saved(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    group_cluster_start_all(&cluster);
    struct called called = {0};
    const struct tn_state_machine machine = {
        .id = 1, .data = &called, .execute = execute, .pin = pin, .save = save, .load = load};
    const struct tn_group_options options = {.id = 5, .machines = &machine, .machines_count = 1};
    struct tn_group *group;
    assert_int_equal(tn_group_open(cluster.cluster.nodes[0].node, &options, &group, NULL, 0), 0);
    called.group = group;
    const struct tn_propose_options to = {.machine = 1};
    assert_int_equal(tn_group_propose_wait(group, "x", 1, &to, NULL, 0, NULL), 0);
    assert_int_equal(tn_group_checkpoint(group, CLUSTER_PATIENCE_NS), 0);
    assert_int_equal(atomic_load(&called.result), TN_ERROR_WRONG_THREAD);
    assert_int_equal(tn_group_close(group), 0);
    group_cluster_end(&cluster);
}

static int open_with(const struct tn_state_machine *machine)
{
    const struct tn_group_options options = {.id = 5, .machines = machine, .machines_count = 1};
    struct tn_group *group;
    return tn_group_open(cluster.cluster.nodes[0].node, &options, &group, NULL, 0);
}

static void what_can_never_be_is_refused_at_once(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    cluster.options.waiting_max = 40;
    group_cluster_start_all(&cluster);
    struct tn_group *group = cluster.groups[0];
    struct tn_node *node = cluster.cluster.nodes[0].node;
    const char *table = cluster.cluster.table.name;

    uint64_t plain = 0; /* the library would read it beside executions */
    assert_int_equal(open_with(&(struct tn_state_machine){
                         .id = 1, .data = &plain, .data_bytes = 8, .execute = execute, .pin = pin}),
                     TN_ERROR_INVALID);

    struct tn_lease_view view;
    struct tn_node_lease *lease;
    assert_int_equal(tn_node_who(node, table, "a", &view), TN_ERROR_NOT_FOUND);
    assert_int_equal(tn_node_lease_open(node, table, "a", NULL, &lease), 0);
    assert_int_equal(tn_node_lease_wait(lease, TN_TIME_NEVER), 0);
    assert_int_equal(tn_node_who(node, table, "a", &view), 0);
    assert_int_equal(tn_node_lease_release(lease), 0);
    assert_int_equal(tn_node_who(node, table, "a", &view), TN_ERROR_NOT_FOUND);
    assert_int_equal(tn_node_lease_reopen(lease), TN_ERROR_NOT_OWNER);
    assert_int_equal(tn_node_lease_drop(lease), TN_ERROR_NOT_OWNER);
    tn_node_lease_close(lease);

    assert_int_equal(group_cluster_add(&cluster, 0, 'a', 1), 1); /* it leads */
    assert_int_equal(tn_group_hand_over(group, NULL), TN_ERROR_NOT_FOUND);

    struct tn_propose_value values[41];
    for (uint32_t i = 0; i < 41; i++) {
        values[i] = (struct tn_propose_value){.bytes = "x", .count = 1};
    }
    const struct tn_propose_options to = {.machine = GROUP_MACHINE};
    assert_int_equal(tn_group_propose_batch(group, values, 41, &to, NULL, NULL), TN_ERROR_INVALID);
    assert_int_equal(tn_group_propose_batch(group, values, 40, &to, NULL, NULL), 0);
    group_cluster_end(&cluster);
}

static void a_node_without_descriptors_does_not_open(void **state)
{
    (void)state;
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    for (rlim_t limit = 3; limit < 24; limit++) {
        const struct rlimit few = {.rlim_cur = limit, .rlim_max = before.rlim_max};
        struct tn_node *node = NULL;
        const struct tn_node_options options = {.name = "a", .diskless = 1};
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
        int error = tn_node_open(&node, &options, NULL, 0);
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
        assert_true(error != 0 || node != NULL);
        tn_node_close(node);
    }
}

static void *stop_later(void *microseconds)
{
    usleep(*(const uint32_t *)microseconds);
    tn_node_stop(cluster.cluster.nodes[0].node);
    return NULL;
}

/* The first opening makes the log's files. The stop comes before, in between, and after it. */
static void a_node_may_stop_while_its_first_group_is_opened(void **state)
{
    (void)state;
    for (uint32_t microseconds = 1; microseconds < 100000; microseconds *= 2) {
        pthread_t stopper;
        struct tn_group *group;
        cluster_make(&cluster.cluster, 1, "127.0.0.1");
        cluster_start_all(&cluster.cluster);
        assert_int_equal(pthread_create(&stopper, NULL, stop_later, &microseconds), 0);
        usleep(1000);
        int error = tn_group_open(cluster.cluster.nodes[0].node, &(struct tn_group_options){0},
                                  &group, NULL, 0);
        pthread_join(stopper, NULL);
        assert_true(error == TN_OK || error == TN_ERROR_CLOSED);
        cluster_end(&cluster.cluster);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_callback_of_a_proposal_calls_nothing_that_waits_for_it),
        cmocka_unit_test(nor_does_a_machine_that_is_saved),
        cmocka_unit_test(what_can_never_be_is_refused_at_once),
        cmocka_unit_test(a_node_may_stop_while_its_first_group_is_opened),
        cmocka_unit_test(a_node_without_descriptors_does_not_open),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
