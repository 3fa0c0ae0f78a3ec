/* A member gets the state of its group from another one, with real nodes and machines (K2). */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "node/runtime/node_internal.h"
#include "support/group_cluster.h"

static struct group_cluster cluster;

static void add_many(uint32_t count)
{
    tn_time since = 0;
    for (uint32_t i = 0; i < count;) {
        int error = group_cluster_try(&cluster, 0, 'x', 1, NULL, NULL);
        i += error == 0;
        assert_true(error == 0 || cluster_patience(&since));
    }
}

/* Members 0 and 1 delete all but the newest slots. */
static void shorten_logs(void)
{
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(tn_group_checkpoint(cluster.groups[i], CLUSTER_PATIENCE_NS), 0);
    }
}

/* Member 2 stops, and the others go on for 300 values and delete what it lacks. */
static void leave_behind(void)
{
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    cluster.options.window_slots = 8;
    group_cluster_start_all(&cluster);
    add_many(50);
    group_cluster_await_equal(&cluster, 50);
    group_cluster_stop(&cluster, 2);
    add_many(300);
    shorten_logs();
}

static void must_go_on(uint64_t values)
{
    add_many(10);
    group_cluster_await_equal(&cluster, values + 10);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(atomic_load(&cluster.counters[i].sums['x' - 'a']), values + 10);
    }
}

static void K2_a_member_that_was_away_past_the_logs_end_comes_back(void **state)
{
    (void)state;
    leave_behind();
    group_cluster_start(&cluster, 2);
    cluster_await_log(&cluster.cluster, 2, "It is receiving one");
    must_go_on(350);
    assert_int_equal(atomic_load(&cluster.counters[2].loads), 1);
    struct tn_group_status status;
    assert_int_equal(tn_group_status(cluster.groups[2], &status), 0);
    assert_true(status.checkpoint_slot >= 350);
    group_cluster_stop(&cluster, 2); /* the copy is its own checkpoint now */
    group_cluster_start(&cluster, 2);
    must_go_on(360);
    assert_int_equal(atomic_load(&cluster.counters[2].loads), 1);
    group_cluster_end(&cluster);
}

static void K2_a_member_whose_checkpoint_is_damaged_gets_another(void **state)
{
    (void)state;
    leave_behind();
    group_cluster_start(&cluster, 2);
    must_go_on(350);
    group_cluster_stop(&cluster, 2);
    add_many(50);
    shorten_logs();
    char path[512];
    snprintf(path, sizeof(path), "%s/%08x.checkpoint", cluster.cluster.nodes[2].data_dir,
             cluster.options.id);
    int file = open(path, O_WRONLY | O_CLOEXEC);
    assert_true(file >= 0);
    assert_int_equal(pwrite(file, "x", 1, 4200), 1);
    close(file);
    group_cluster_start(&cluster, 2);
    must_go_on(410);
    group_cluster_end(&cluster);
}

static void a_machine_that_can_load_nothing_is_named(void **state)
{
    (void)state;
    leave_behind();
    cluster.saves_nothing = true;
    group_cluster_start(&cluster, 2);
    cluster_await_log(&cluster.cluster, 2, "as a state machine has no load()");
    assert_int_equal(tn_group_close(cluster.groups[2]), 0);
    cluster.saves_nothing = false;
    group_cluster_open(&cluster, 2);
    must_go_on(350);
    group_cluster_end(&cluster);
}

static void a_machine_that_fails_to_load_is_named_and_tried_again(void **state)
{
    (void)state;
    leave_behind();
    cluster.keeps = true; /* the wish to load half */
    cluster.counters[2] = (struct counters){0};
    atomic_store(&cluster.counters[2].loads_half, true);
    group_cluster_start(&cluster, 2);
    cluster_await_log(&cluster.cluster, 2, "state machine 7 could not load its state");
    atomic_store(&cluster.counters[2].loads_half, false);
    must_go_on(350);
    group_cluster_end(&cluster);
}

static void a_checkpoint_of_a_later_version_halts_the_group(void **state)
{
    (void)state;
    struct tn_group_status status;
    leave_behind();
    cluster.keeps = true;
    cluster.counters[2] = (struct counters){.load_error = TN_ERROR_VERSION};
    group_cluster_start(&cluster, 2);
    cluster_await_log(&cluster.cluster, 2, "of another member was written by a later version");
    assert_int_equal(tn_group_status(cluster.groups[2], &status), 0);
    assert_int_equal(status.halt, TN_HALT_CHECKPOINT);
    assert_int_equal(tn_group_close(cluster.groups[2]), 0);
    cluster.keeps = false; /* the upgrade */
    group_cluster_open(&cluster, 2);
    must_go_on(350);
    group_cluster_end(&cluster);
}

static int read_value(uint64_t slot)
{
    char text[16];
    uint32_t machine = 0;
    int error = tn_group_value(cluster.groups[2], slot, text, sizeof(text), NULL, &machine);
    assert_true(error != TN_OK || machine == GROUP_MACHINE);
    return error;
}

static void K4_held_slots_outlast_a_copied_checkpoint(void **state)
{
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    cluster.options.window_slots = 8;
    group_cluster_start_all(&cluster);
    add_many(1);
    uint64_t first = atomic_load(&cluster.counters[0].slot);
    add_many(1);
    uint64_t second = atomic_load(&cluster.counters[0].slot);
    add_many(20);
    group_cluster_await_equal(&cluster, 22);
    uint64_t last = atomic_load(&cluster.counters[2].slot);
    if (*state == NULL) {
        group_cluster_stop(&cluster, 2);
    } else { /* the group is still open */
        cluster_stop(&cluster.cluster, 2);
    }
    add_many(20);
    uint64_t missed = atomic_load(&cluster.counters[0].slot);
    add_many(60);
    shorten_logs();
    for (uint32_t i = 0; i < 2; i++) { /* so that nothing is copied before the hold */
        assert_int_equal(tn_group_close(cluster.groups[i]), TN_OK);
    }
    group_cluster_start(&cluster, 2);
    assert_int_equal(tn_group_hold(cluster.groups[2], first), TN_OK);
    group_cluster_open(&cluster, 0);
    group_cluster_open(&cluster, 1);
    must_go_on(102);
    assert_int_equal(atomic_load(&cluster.counters[2].loads), 1);
    assert_int_equal(tn_group_checkpoint(cluster.groups[2], CLUSTER_PATIENCE_NS), TN_OK);
    assert_int_equal(read_value(first), TN_OK);
    assert_int_equal(read_value(last), TN_OK);
    assert_int_equal(read_value(missed), TN_ERROR_NOT_FOUND);
    assert_int_equal(tn_group_hold(cluster.groups[2], second), TN_OK);
    assert_int_equal(read_value(first), TN_ERROR_NOT_FOUND);
    assert_int_equal(tn_group_hold(cluster.groups[2], first), TN_ERROR_NOT_FOUND);
    assert_int_equal(read_value(second), TN_OK);
    assert_int_equal(tn_group_hold(cluster.groups[2], 0), TN_OK);
    assert_int_equal(read_value(second), TN_ERROR_NOT_FOUND);
    group_cluster_stop(&cluster, 2);
    group_cluster_start(&cluster, 2);
    must_go_on(112);
    group_cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(K2_a_member_that_was_away_past_the_logs_end_comes_back),
        cmocka_unit_test(K2_a_member_whose_checkpoint_is_damaged_gets_another),
        cmocka_unit_test(K4_held_slots_outlast_a_copied_checkpoint),
        {"K4_held_slots_outlast_the_close_of_the_node", K4_held_slots_outlast_a_copied_checkpoint,
         NULL, NULL, &cluster},
        cmocka_unit_test(a_machine_that_can_load_nothing_is_named),
        cmocka_unit_test(a_machine_that_fails_to_load_is_named_and_tried_again),
        cmocka_unit_test(a_checkpoint_of_a_later_version_halts_the_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
