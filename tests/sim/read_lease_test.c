/* Read leases between whole nodes, with a real lease that leads the group (R6, R7). The judge sees
 * a stale read, and a Release that leaves while a member may still read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "support/judged_world.h"

/* All members are read, and have read leases then. */
static void read_everywhere(void)
{
    for (uint32_t i = 0; i < 3; i++) {
        tn__world_read(world, i, 0, TN_READ_LATEST, TN_SECOND, 0);
    }
    judged_run(20 * TN_MILLISECOND);
    assert_true(judged_is_current(0) && judged_is_current(1) && judged_is_current(2));
}

static uint32_t ended;
static uint32_t grants;

/* R5: readers see the end of the lease before the message leaves that tells of it. */
static void see(void *context, const struct tn__sight *sight)
{
    (void)context;
    if (sight->kind == TN_SIGHT_SENT && sight->message->kind == TN_LOG_LEASE_ENDED) {
        assert_false(judged_is_current(sight->process));
        ended++;
    }
    grants += sight->kind == TN_SIGHT_SENT && sight->message->kind == TN_LOG_LEASE_GRANT;
}

static int begin(void **state)
{
    (void)state;
    struct tn__world_options options = {
        .seed = 3, .nodes_count = 3, .groups_count = 1, .once_max = 30};
    options.modes[0] = TN_LOG_MODE_LEASED;
    options.lease.tables_count = 1;
    options.lease.tables[0].proposer_ns = 2 * TN_SECOND;
    ended = 0;
    judged_begin(&options, NULL);
    tn__world_observe(world, see, NULL);
    judged_start();
    judged_run(20 * TN_SECOND);
    assert_int_not_equal(judged_leader(), TN_WORLD_NONE);
    return 0;
}

static void R7_every_member_reads_by_itself_while_it_is_read(void **state)
{
    (void)state;
    read_everywhere();
    for (uint32_t i = 0; i < 50; i++) {
        judged_run(30 * TN_MILLISECOND);
        assert_true(judged_is_current(0) && judged_is_current(1) && judged_is_current(2));
    }
    judged_run(TN_SECOND); /* nobody looks */
    uint32_t others = 0;
    for (uint32_t i = 0; i < 3; i++) {
        others += i != judged_leader() && judged_is_current(i) ? 1 : 0;
    }
    assert_int_equal(others, 0);
}

static void ask_release(uint32_t process, enum tn_request_kind kind, uint32_t successor)
{
    struct tn_request request = {.kind = (uint8_t)kind, .successor = (tn_node_id)successor};
    request.name_bytes = (uint8_t)strlen("log/0");
    memcpy(request.name, "log/0", strlen("log/0"));
    tn__world_request(world, process, &request);
}

/* The request ends a candidacy, and no notice says so. */
static void
S3_a_member_that_is_asked_for_a_lease_which_it_does_not_own_stays_a_candidate(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 3; i++) { /* each has led, and granted read leases */
        read_everywhere();
        ask_release(judged_leader(), TN_REQUEST_HAND_OVER, 1 + (judged_leader() + 1) % 3);
        judged_run(10 * TN_SECOND);
    }
    for (uint32_t i = 0; i < 3; i++) { /* R6: it still knows when those were over */
        assert_true(tn__world_close_group(world, i, 0));
        while (!tn__world_settle_group(world, i, 0, false)) {
            judged_run(TN_MILLISECOND);
        }
    }
    judged_run(20 * TN_SECOND);
    uint32_t old = judged_leader();
    assert_int_not_equal(old, TN_WORLD_NONE);
    ask_release((old + 1) % 3, TN_REQUEST_RELEASE, 0);
    ask_release((old + 2) % 3, TN_REQUEST_HAND_OVER, old + 1);
    tn__world_crash(world, old, TN_SIM_DISK_LOSE_ALL, 0);
    judged_run(20 * TN_SECOND);
    uint32_t leaders = 0;
    for (uint32_t i = 1; i < 3; i++) {
        struct tn_log_status status;
        uint32_t process = (old + i) % 3;
        tn_log_status(world->processes[process].groups[0].log, tn__world_local(world, process),
                      &status);
        leaders += status.ready;
    }
    assert_int_equal(leaders, 1);
}

static void R5_R6_a_leader_that_is_moved_waits_for_read_leases(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 6; i++) {
        uint32_t old = judged_leader();
        read_everywhere();
        ask_release(old, i % 2 == 0 ? TN_REQUEST_HAND_OVER : TN_REQUEST_RELEASE, 1 + (old + 1) % 3);
        struct tn_log_reads reads;
        tn_log_reads(world->processes[old].groups[0].log, tn__world_local(world, old), &reads);
        assert_true(reads.holders_until != 0);
        struct tn_lease_view view;
        assert_true(tn__world_view(world, old, 0, "log/0", (uint32_t)strlen("log/0"), &view));
        assert_true(view.owned); /* it has asked for the end of the leases */
        judged_run(20 * TN_MILLISECOND);
        assert_false(tn__world_view(world, old, 0, "log/0", (uint32_t)strlen("log/0"), &view) &&
                     view.owned); /* long before a read lease would have run out */
        judged_run(10 * TN_SECOND);
        assert_int_not_equal(judged_leader(), TN_WORLD_NONE);
    }
    assert_int_equal(ended, 12); /* two members, each time */
}

/* ---- Across regions -------------------------------------------------------------------------- */

#define ROUND_TRIP_NS (80 * TN_MILLISECOND)

static uint32_t hanging; /* the process whose log is not written any more */

static void send_far(void *context, struct tn__world_frame *frame)
{
    (void)context;
    tn__world_plan_frame(world, frame, world->now + ROUND_TRIP_NS / 2);
}

static tn_time end_of_job(void *context, uint32_t process, enum tn__world_job job, tn_time due,
                          struct tn__sim_disk_plan *faults)
{
    (void)context;
    (void)faults;
    return process == hanging && job == TN_JOB_WRITE ? TN_TIME_NEVER : due;
}

/* Returns a member that does not lead, and has held a read lease without a gap for a while. */
static uint32_t begin_distant_reader(void)
{
    uint32_t reader = (judged_leader() + 1) % 3;
    hanging = TN_WORLD_NONE;
    world->hooks.sent = send_far;
    world->hooks.when = end_of_job;
    for (uint32_t i = 0; i < 3 * TN_ROUND_TRIP_SAMPLES; i++) {
        tn__world_round_trip(world, i % 3, (i + 1) % 3, ROUND_TRIP_NS);
        tn__world_round_trip(world, i % 3, (i + 2) % 3, ROUND_TRIP_NS);
    }
    tn__world_read(world, reader, 0, TN_READ_LATEST, TN_SECOND, 0);
    judged_run(ROUND_TRIP_NS);
    for (uint32_t i = 0; i < 300; i++) {
        judged_run(10 * TN_MILLISECOND);
        assert_true(judged_is_current(reader));
    }
    for (uint32_t before = grants; grants == before;) { /* the worst moment for a fault */
        assert_true(judged_is_current(reader));
        judged_run(TN_MILLISECOND);
    }
    return reader;
}

/* The judge has the bound. */
static void expect_commit_beside(uint32_t reader)
{
    uint32_t leader = judged_leader();
    uint64_t committed = tn__world_log_status(world, leader, 0).committed;
    judged_put(leader, 1);
    for (uint32_t i = 0; i < 10 * 8; i++) {
        (void)judged_is_current(reader);
        judged_run(ROUND_TRIP_NS / 8);
    }
    assert_int_equal(tn__world_log_status(world, leader, 0).committed, committed + 1);
}

static void R4_a_distant_holder_that_freezes_delays_a_write_by_four_round_trips(void **state)
{
    (void)state;
    uint32_t reader = begin_distant_reader();
    tn__world_pause(world, reader);
    expect_commit_beside(reader);
}

static void R4_so_does_one_that_renews_its_lease_while_its_disk_hangs(void **state)
{
    (void)state;
    hanging = begin_distant_reader();
    expect_commit_beside(hanging);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            S3_a_member_that_is_asked_for_a_lease_which_it_does_not_own_stays_a_candidate, begin,
            judged_end),
        cmocka_unit_test_setup_teardown(R7_every_member_reads_by_itself_while_it_is_read, begin,
                                        judged_end),
        cmocka_unit_test_setup_teardown(R5_R6_a_leader_that_is_moved_waits_for_read_leases, begin,
                                        judged_end),
        cmocka_unit_test_setup_teardown(
            R4_a_distant_holder_that_freezes_delays_a_write_by_four_round_trips, begin, judged_end),
        cmocka_unit_test_setup_teardown(R4_so_does_one_that_renews_its_lease_while_its_disk_hangs,
                                        begin, judged_end),
    };
    return cmocka_run_group_tests_name("read_lease", tests, NULL, NULL);
}
