/* A leader's process is killed, and its machine's reporter says so (A5, R8): the members choose the
 * next leader at once, and no member reads an old state meanwhile. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "support/judged_world.h"

#define NODES 5U
#define LEASE_NS (2 * TN_SECOND)

static uint32_t cut; /* a process that nothing reaches */

static void on_frame(void *context, struct tn__world_frame *frame)
{
    (void)context;
    tn_time at = world->now + TN_MICROSECOND;
    bool is_lost = frame->from == cut || frame->to == cut;
    tn__world_plan_frame(world, frame, is_lost ? TN_TIME_NEVER : at);
}

static uint64_t committed(uint32_t process)
{
    struct tn_log_status status;
    tn_log_status(world->processes[process].groups[0].log, tn__world_local(world, process),
                  &status);
    return status.committed;
}

static int begin(void **state)
{
    (void)state;
    struct tn__world_options options = {
        .seed = 7, .nodes_count = NODES, .groups_count = 1, .once_max = 30};
    options.modes[0] = TN_LOG_MODE_LEASED;
    options.lease.tables_count = 1;
    options.lease.tables[0].proposer_ns = LEASE_NS;
    cut = TN_WORLD_NONE;
    judged_begin(&options, on_frame);
    judged_start();
    judged_run(20 * TN_SECOND);
    assert_int_not_equal(judged_leader(), TN_WORLD_NONE);
    return 0;
}

/* Every member reads by a read lease; then the leader's process is killed. */
static struct tn__crash kill_the_leader(void)
{
    uint32_t old = judged_leader();
    struct tn__crash crash = {.member = old, .restart_word = world->processes[old].restart_word};
    for (uint32_t i = 0; i < NODES; i++) {
        tn__world_read(world, i, 0, TN_READ_LATEST, TN_SECOND, 0);
    }
    judged_run(20 * TN_MILLISECOND);
    for (uint32_t i = 0; i < NODES; i++) {
        assert_true(judged_is_current(i));
    }
    tn__world_crash(world, old, TN_SIM_DISK_PROCESS_ONLY, 0);
    return crash;
}

static void report(const struct tn__crash *crash, bool is_free)
{
    struct tn__crash said = *crash;
    said.is_free = is_free;
    said.successor = (tn_node_id)(1 + (crash->member + 1) % NODES);
    for (uint32_t i = 0; i < NODES; i++) {
        if (i != crash->member && i != cut) {
            assert_true(tn__world_report(world, i, &said));
        }
    }
}

static void A5_the_next_leader_is_ready_long_before_the_lease_is_over(void **state)
{
    (void)state;
    const struct tn__crash crash = kill_the_leader();
    const struct tn__crash_notes *notes = &world->processes[crash.member].notes;
    tn_time now = tn__world_local(world, crash.member);
    assert_true(tn__crash_free_at(notes, false) > now); /* read leases are out */
    report(&crash, false);
    for (uint32_t i = 0; i < NODES; i++) {
        assert_false(i != crash.member && judged_is_current(i));
    }
    assert_true(tn__crash_free_at(notes, true) <= now);
    report(&crash, true);
    judged_run(LEASE_NS / 100);
    assert_int_equal(judged_leader(), (crash.member + 1) % NODES);
}

static int begin_with_witness(void **state)
{
    (void)state;
    struct tn__world_options options = {.seed = 7,
                                        .nodes_count = 3,
                                        .groups_count = 2,
                                        .once_max = 30,
                                        .changes = 1,
                                        .has_witnesses = 1,
                                        .witnesses_count = 1};
    options.modes[0] = TN_LOG_MODE_LEASED;
    options.modes[1] = TN_LOG_MODE_FREE;
    options.lease.tables_count = 1;
    options.lease.tables[0].proposer_ns = LEASE_NS;
    cut = TN_WORLD_NONE;
    judged_begin(&options, on_frame);
    judged_start();
    for (uint32_t i = 0; i < 100; i++) {
        tn__world_keep_connections(world);
        judged_run(200 * TN_MILLISECOND);
    }
    return 0;
}

static void A5_a_witness_releases_the_lease_too(void **state)
{
    (void)state;
    uint32_t old = judged_leader();
    assert_in_range(old, 0, 1);
    const struct tn__crash crash = {.member = old,
                                    .restart_word = world->processes[old].restart_word,
                                    .is_free = true,
                                    .successor = (tn_node_id)(2 - old)};
    tn__world_crash(world, old, TN_SIM_DISK_PROCESS_ONLY, 0);
    assert_true(tn__world_report(world, 2, &crash));
    assert_true(tn__world_report(world, 1 - old, &crash));
    judged_run(LEASE_NS / 100);
    assert_int_equal(judged_leader(), 1 - old);
}

/* The reporter can't reach one member, which reads on. So it waits until that one's read lease is
 * over, and until then nothing new is committed. */
static void R8_nothing_is_committed_while_a_member_may_read_by_an_old_lease(void **state)
{
    (void)state;
    const struct tn__crash crash = kill_the_leader();
    const struct tn__crash_notes *notes = &world->processes[crash.member].notes;
    cut = (crash.member + 2) % NODES;
    report(&crash, false);
    assert_true(judged_is_current(cut));
    tn_time free_at = tn__crash_free_at(notes, false);
    while (tn__world_local(world, crash.member) < free_at) {
        assert_int_equal(judged_leader(), TN_WORLD_NONE);
        judged_run(TN_MILLISECOND);
    }
    assert_false(judged_is_current(cut));
    report(&crash, true);
    judged_run(LEASE_NS / 100);
    assert_int_not_equal(judged_leader(), TN_WORLD_NONE);
}

/* What the wait is for: a reporter that says at once that the leases are free. */
static void R8_without_the_wait_a_member_reads_while_others_have_committed_more(void **state)
{
    (void)state;
    const struct tn__crash crash = kill_the_leader();
    cut = (crash.member + 2) % NODES;
    report(&crash, true);
    tn__world_run(world, world->now + LEASE_NS / 100);
    assert_true(world->violations.count > 0);
    assert_string_equal(world->violations.list[0].rule, "R7");
    assert_int_not_equal(judged_leader(), TN_WORLD_NONE);
    assert_true(judged_is_current(cut));
    assert_true(committed(judged_leader()) > committed(cut)); /* the record of the new leader */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(A5_the_next_leader_is_ready_long_before_the_lease_is_over,
                                        begin, judged_end),
        cmocka_unit_test_setup_teardown(A5_a_witness_releases_the_lease_too, begin_with_witness,
                                        judged_end),
        cmocka_unit_test_setup_teardown(
            R8_nothing_is_committed_while_a_member_may_read_by_an_old_lease, begin, judged_end),
        cmocka_unit_test_setup_teardown(
            R8_without_the_wait_a_member_reads_while_others_have_committed_more, begin, judged_end),
    };
    return cmocka_run_group_tests_name("crash_report", tests, NULL, NULL);
}
