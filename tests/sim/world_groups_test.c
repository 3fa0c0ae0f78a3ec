/* Operators hand groups over, close them at a member and delete them there. The real code decides
 * what that means for votes and leases (node/replica/durable/recovery.h), and the judge watches. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "support/judged_world.h"

static int begin(void **state)
{
    (void)state;
    struct tn__world_options options = {
        .seed = 5, .nodes_count = 3, .groups_count = 1, .once_max = 30};
    options.modes[0] = TN_LOG_MODE_LEASED;
    options.lease.tables_count = 1;
    options.lease.tables[0].proposer_ns = 2 * TN_SECOND;
    judged_begin(&options, NULL);
    judged_start();
    judged_run(20 * TN_SECOND);
    return 0;
}

/* A value that is proposed at this member is executed there. */
static bool can_write(uint32_t process)
{
    uint64_t before = world->processes[process].groups[0].registers.executions;
    judged_put(process, before);
    judged_run(10 * TN_SECOND);
    return world->processes[process].groups[0].registers.executions > before;
}

static void settle(uint32_t process, bool deletes)
{
    assert_true(tn__world_close_group(world, process, 0));
    assert_null(world->processes[process].groups[0].log);
    for (uint32_t i = 0; !tn__world_settle_group(world, process, 0, deletes); i++) {
        assert_true(i < 1000);
        judged_run(TN_MILLISECOND);
    }
}

/* Read leases are out, so the lease stays for a moment. The program leads no more all the same. */
static void P6_a_leader_that_hands_over_stops_first(void **state)
{
    (void)state;
    uint32_t old = judged_leader();
    uint32_t next = (old + 1) % 3;
    for (uint32_t i = 0; i < 3; i++) {
        tn__world_read(world, i, 0, TN_READ_LATEST, TN_SECOND, 0);
    }
    judged_run(20 * TN_MILLISECOND);
    assert_int_not_equal(tn__world_leads(world, old, 0), 0);
    tn__world_hand_over(world, next, 0, (tn_node_id)(next + 1)); /* it leads nothing */
    tn__world_hand_over(world, old, 0, (tn_node_id)(old + 1));   /* to itself */
    assert_int_not_equal(tn__world_leads(world, old, 0), 0);
    tn__world_hand_over(world, old, 0, (tn_node_id)(next + 1));
    assert_int_equal(tn__world_leads(world, old, 0), 0);
    judged_run(TN_SECOND);
    assert_int_equal(judged_leader(), next);
}

static void V4_a_group_that_is_opened_again_has_its_promises_and_values(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 6; i++) {
        assert_true(can_write(i % 3));
        judged_put((i + 1) % 3, i); /* its records are on their way */
        settle(i % 3, false);
    }
    assert_true(can_write(0));
    assert_int_equal(world->processes[0].groups[0].registers.executions,
                     world->processes[1].groups[0].registers.executions);
}

/* Its vote is missing from then on, also after a restart. */
static void V4_a_member_that_has_deleted_a_group_does_not_vote_in_it(void **state)
{
    (void)state;
    assert_true(can_write(0));
    settle(2, true);
    tn__world_crash(world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    assert_int_equal(tn__world_start(world, 2), TN_OK);
    assert_null(world->processes[2].groups[0].log);
    assert_true(can_write(0));
    tn__world_crash(world, 1, TN_SIM_DISK_LOSE_ALL, 0);
    assert_false(can_write(0));
}

/* The old key goes only when the new one is on the disk. */
static void V4_a_crash_during_a_deletion_leaves_the_group_or_deletes_it(void **state)
{
    (void)state;
    uint32_t deleted = 0;
    for (uint32_t i = 0; i < 40 && deleted == 0; i++) {
        assert_true(tn__world_close_group(world, 2, 0));
        for (uint32_t steps = 0; steps <= i; steps++) {
            (void)tn__world_settle_group(world, 2, 0, true);
            (void)tn__world_step(world, world->now + TN_MILLISECOND);
        }
        tn__world_crash(world, 2, TN_SIM_DISK_LOSE_ALL, 0);
        assert_int_equal(tn__world_start(world, 2), TN_OK);
        judged_run(TN_SECOND);
        deleted += world->processes[2].groups[0].log == NULL;
    }
    assert_int_equal(deleted, 1);
    assert_true(can_write(0));
}

/* The machine stops when the deletion is on the disk, and the operator has not heard of that. */
static void V4_a_group_stays_deleted_if_the_operator_asks_again_after_a_restart(void **state)
{
    (void)state;
    assert_true(can_write(0));
    settle(2, true);
    for (uint32_t deletes = 0; deletes < 2; deletes++) {
        tn__world_crash(world, 2, TN_SIM_DISK_LOSE_ALL, 0);
        assert_int_equal(tn__world_start(world, 2), TN_OK);
        assert_true(tn__world_settle_group(world, 2, 0, deletes != 0));
        assert_null(world->processes[2].groups[0].log);
    }
    assert_true(can_write(0));
}

/* W3: a damaged log counts as whole when no group lacks anything. A closed group may lack all. */
static void V4_a_member_that_has_lost_a_group_does_not_forget_that_when_it_closes_it(void **state)
{
    (void)state;
    struct tn_log_status status;
    assert_true(can_write(0));
    tn__world_crash(world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    for (uint32_t i = 1; i < 64; i++) {
        char name[16];
        snprintf(name, sizeof(name), "%08u.wal", i);
        (void)tn__sim_disk_remove(world->processes[2].data.disk, name);
    }
    tn__world_harmed(world, 2);
    assert_int_equal(tn__world_start(world, 2), TN_OK);
    assert_true(tn__world_close_group(world, 2, 0));
    judged_run(TN_SECOND);
    tn__world_crash(world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    assert_int_equal(tn__world_start(world, 2), TN_OK);
    tn_log_status(world->processes[2].groups[0].log, tn__world_local(world, 2), &status);
    assert_int_equal(status.state, TN_LOG_STATE_DAMAGED);
}

static tn_time write_never(void *context, uint32_t process, enum tn__world_job job, tn_time due,
                           struct tn__sim_disk_plan *faults)
{
    (void)context;
    (void)process;
    (void)faults;
    return job == TN_JOB_WRITE ? TN_TIME_NEVER : due > world->now ? due : world->now + 1000;
}

/* The disk is full, for example. The judge sees a timer that fires again and again. */
static void a_closed_group_rests_while_its_last_records_wait_for_the_disk(void **state)
{
    (void)state;
    uint32_t old = judged_leader();
    world->hooks.when = write_never;
    judged_put(old, 1);
    assert_true(tn__world_close_group(world, old, 0));
    judged_run(TN_SECOND);
    assert_false(tn__world_settle_group(world, old, 0, false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(P6_a_leader_that_hands_over_stops_first, begin, judged_end),
        cmocka_unit_test_setup_teardown(V4_a_group_that_is_opened_again_has_its_promises_and_values,
                                        begin, judged_end),
        cmocka_unit_test_setup_teardown(V4_a_member_that_has_deleted_a_group_does_not_vote_in_it,
                                        begin, judged_end),
        cmocka_unit_test_setup_teardown(V4_a_crash_during_a_deletion_leaves_the_group_or_deletes_it,
                                        begin, judged_end),
        cmocka_unit_test_setup_teardown(
            V4_a_group_stays_deleted_if_the_operator_asks_again_after_a_restart, begin, judged_end),
        cmocka_unit_test_setup_teardown(
            V4_a_member_that_has_lost_a_group_does_not_forget_that_when_it_closes_it, begin,
            judged_end),
        cmocka_unit_test_setup_teardown(
            a_closed_group_rests_while_its_last_records_wait_for_the_disk, begin, judged_end),
    };
    return cmocka_run_group_tests_name("world_groups", tests, NULL, NULL);
}
