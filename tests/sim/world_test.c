/* The world of logs without faults: what is put is got, at every member, through crashes too; and
 * its registers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include <string.h>

#include "common/base/random.h"
#include "sim/clients/log_clients.h"
#include "sim/world/machines.h"
#include "support/judged_world.h"

static struct tn__log_clients *clients;

/* Three members, one free and one leased group, four clients. */
static int begin(void **state)
{
    (void)state;
    struct tn__world_options options = {
        .seed = 3, .nodes_count = 3, .groups_count = 2, .once_max = 30};
    options.modes[0] = TN_LOG_MODE_FREE;
    options.modes[1] = TN_LOG_MODE_LEASED;
    options.log.window_slots = 16;
    struct tn__log_clients_options calls = {.seed = 4,
                                            .count = 4,
                                            .once_percent = 50,
                                            .read_percent = 40,
                                            .batch_percent = 20,
                                            .keys = 2,
                                            .think_ns = TN_MILLISECOND,
                                            .timeout_ns = 5 * TN_SECOND};
    judged_begin(&options, NULL);
    clients = tn__log_clients_new(world, judge, &calls);
    judged_start();
    tn__world_tenure(world, 0, 1, 1, tn__world_local(world, 0) + 600 * TN_SECOND);
    return 0;
}

static int end(void **state)
{
    free(clients);
    return judged_end(state);
}

static void expect_equal_members(void)
{
    for (uint32_t g = 0; g < 2; g++) {
        for (uint32_t i = 0; i < 3; i++) {
            assert_int_equal(tn__executor_executed(world->processes[i].groups[g].executor),
                             tn__log_judge_committed(judge, g));
            assert_memory_equal(&world->processes[i].groups[g].registers,
                                &world->processes[0].groups[g].registers,
                                sizeof(struct tn__registers));
        }
    }
}

static void every_call_is_answered_and_all_members_become_equal(void **state)
{
    (void)state;
    judged_run(10 * TN_SECOND);
    tn__log_clients_rest(clients, true);
    judged_run(10 * TN_SECOND);
    assert_int_equal(tn__log_clients_waiting(clients), 0);
    assert_true(world->counts.answers > 1000);
    expect_equal_members();
    tn__log_judge_histories(judge);
    assert_int_equal(world->violations.count, 0);
    for (uint64_t name = 1; name <= world->counts.calls; name++) {
        assert_int_not_equal(tn__log_judge_operation(judge, name)->outcome, TN_LOG_OUTCOME_OPEN);
    }
}

static void what_was_acknowledged_survives_a_crash_of_all(void **state)
{
    (void)state;
    judged_run(2 * TN_SECOND);
    tn__log_clients_rest(clients, true);
    judged_run(10 * TN_SECOND);
    struct tn__registers before[2];
    for (uint32_t g = 0; g < 2; g++) {
        before[g] = world->processes[1].groups[g].registers;
    }
    for (uint32_t i = 0; i < 3; i++) {
        tn__world_crash(world, i, TN_SIM_DISK_LOSE_ALL, 0);
        assert_false(tn__world_is_up(world, i));
    }
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(tn__world_start(world, i), TN_OK);
    }
    tn__world_tenure(world, 2, 1, 2, tn__world_local(world, 2) + 600 * TN_SECOND);
    for (uint32_t i = 0; i < 3; i++) {
        tn__world_read(world, i, 0, TN_READ_LATEST, TN_SECOND, 0);
        tn__world_read(world, i, 1, TN_READ_LATEST, TN_SECOND, 0);
    }
    judged_run(20 * TN_SECOND);
    expect_equal_members();
    for (uint32_t g = 0; g < 2; g++) {
        assert_memory_equal(world->processes[1].groups[g].registers.values, before[g].values,
                            sizeof(before[g].values));
    }
}

static void a_member_that_was_down_catches_up(void **state)
{
    (void)state;
    judged_run(TN_SECOND);
    tn__world_crash(world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    judged_run(5 * TN_SECOND);
    tn__log_clients_rest(clients, true);
    judged_run(6 * TN_SECOND);
    assert_true(tn__log_judge_committed(judge, 0) > 300); /* far beyond its window */
    assert_int_equal(tn__world_start(world, 2), TN_OK);
    tn__world_connect(world, 2, 0);
    tn__world_connect(world, 2, 1);
    judged_run(20 * TN_SECOND);
    expect_equal_members();
}

/* A cancel is a turn, in which the process may crash. The client then cancels its next proposal. */
static void a_cancel_at_a_process_that_is_down_does_nothing(void **state)
{
    (void)state;
    judged_run(TN_SECOND);
    tn__world_crash(world, 1, TN_SIM_DISK_LOSE_ALL, 0);
    tn__world_cancel(world, 1, 0, 1);
    assert_false(tn__world_is_up(world, 1));
}

static void commands_are_read_as_they_were_written(void **state)
{
    (void)state;
    uint64_t random = 5;
    for (uint32_t i = 0; i < 1000; i++) {
        uint8_t bytes[TN_LOG_COMMAND_BYTES + 100];
        struct tn__log_command command = {.name = tn__random_next(&random),
                                          .argument = tn__random_next(&random),
                                          .expected = tn__random_next(&random),
                                          .kind = (uint8_t)(1 + tn__random_below(&random, 3)),
                                          .key = (uint8_t)tn__random_below(&random, 4),
                                          .padding = (uint16_t)tn__random_below(&random, 100)};
        struct tn__log_command read;
        size_t count = tn__log_command_write(&command, bytes);
        assert_true(tn__log_command_read(&read, bytes, count));
        assert_memory_equal(&read, &command, sizeof(command));
        assert_false(tn__log_command_read(&read, bytes, count - 1));
    }
}

static void registers_do_what_is_said(void **state)
{
    (void)state;
    struct tn__registers registers = {0};
    struct tn__log_command put = {.argument = 7, .kind = TN_LOG_COMMAND_PUT, .key = 1};
    struct tn__log_command swap = {
        .argument = 9, .expected = 7, .kind = TN_LOG_COMMAND_SWAP, .key = 1};
    struct tn__log_command add = {.argument = 5, .kind = TN_LOG_COMMAND_ADD, .key = 1};
    assert_int_equal(tn__registers_execute(&registers, &put), 1);
    assert_int_equal(tn__registers_execute(&registers, &swap), 1);
    assert_int_equal(tn__registers_execute(&registers, &swap), 0);
    assert_int_equal(registers.values[1], 9);
    assert_int_equal(tn__registers_execute(&registers, &add), 5);
    assert_int_equal(tn__registers_execute(&registers, &add), 10);
}

#define IN_A_WORLD(test) cmocka_unit_test_setup_teardown(test, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_A_WORLD(every_call_is_answered_and_all_members_become_equal),
        IN_A_WORLD(what_was_acknowledged_survives_a_crash_of_all),
        IN_A_WORLD(a_member_that_was_down_catches_up),
        IN_A_WORLD(a_cancel_at_a_process_that_is_down_does_nothing),
        cmocka_unit_test(commands_are_read_as_they_were_written),
        cmocka_unit_test(registers_do_what_is_said),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
