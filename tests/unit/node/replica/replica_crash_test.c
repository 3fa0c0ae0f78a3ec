/* A member's process has ended, and its reporter says so (A5): what it owned is free at once, and
 * nothing else is. tests/sim/crash_report_test.c has whole nodes, and log_holders_test.c R8. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "node/replica/peers/crash.h"
#include "support/lease_world.h"

#define D_P (10 * TN_SECOND)
#define NAME "tn.log/1"

static const struct tn_lease_table_options table = {
    .proposer_ns = D_P, .names_max = 64, .observe = TN_OBSERVE_ONLINE};

/* Node 1 owns the name, and the others want it. */
static struct lease_world *owned_by_the_first(void)
{
    struct lease_world *world = world_new(3, &table, true);
    world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now);
    assert_true(world_owns(world, 0, NAME));
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
    world_request(world, 2, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now + TN_SECOND);
    return world;
}

static void report(struct lease_world *world, uint32_t to, uint64_t restart_word,
                   tn_node_id successor)
{
    struct tn_message item = {
        .kind = TN_MESSAGE_RELEASE, .name_bytes = sizeof(NAME) - 1, .successor = successor};
    memcpy(item.name, NAME, sizeof(NAME) - 1);
    struct tn_event event = {.kind = TN_EVENT_CRASHED,
                             .from = 0,
                             .now = world->now,
                             .restart_word = restart_word,
                             .items = &item,
                             .items_count = 1};
    tn__replica_lease(world->nodes[to].replica, &event);
    tn__replica_flush(world->nodes[to].replica);
}

static void A5_the_leases_of_an_ended_process_are_free_at_once(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    uint64_t word = world->nodes[0].options.restart_word;
    world_crash(world, 0);
    report(world, 1, word, 3);
    report(world, 2, word, 3);
    world_run(world, world->now);
    assert_true(world_owns(world, 2, NAME)); /* the successor, without a wait */
    world_free(world);
}

static void A5_one_member_that_knows_is_no_majority(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    uint64_t word = world->nodes[0].options.restart_word;
    world_crash(world, 0);
    world->cut = 4;
    report(world, 1, word, 2);
    world_run(world, world->now + D_P / 2);
    assert_false(world_owns(world, 1, NAME));
    world->cut = 0;
    report(world, 2, word, 2);
    world_run(world, world->now + TN_SECOND);
    assert_true(world_owns(world, 1, NAME) || world_owns(world, 2, NAME));
    world_free(world);
}

/* The member was started again, and its new process owns the name. A late report is of the old. */
static void A5_a_later_process_of_the_member_keeps_its_leases(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    uint64_t word = world->nodes[0].options.restart_word;
    uint64_t other = word + 1;
    report(world, 1, other, 2);
    report(world, 2, other, 2);
    world_run(world, world->now + TN_SECOND);
    assert_true(world_owns(world, 0, NAME));
    assert_false(world_owns(world, 1, NAME) || world_owns(world, 2, NAME));
    world_free(world);
}

static void R8_read_leases_are_waited_for_unless_all_holders_have_answered(void **state)
{
    (void)state;
    const struct tn__crash_notes notes = {.holders_until = 50, .strangers_until = 20};
    assert_int_equal(tn__crash_free_at(&notes, false), 50);
    assert_int_equal(tn__crash_free_at(&notes, true), 20);
    const struct tn__crash_notes gone = {.holders_until = 20, .strangers_until = 50};
    assert_int_equal(tn__crash_free_at(&gone, false), 50);
}

/* Else the successor asks members that refuse it, because they do not know yet. */
static void A5_the_successor_learns_last_that_leases_are_free(void **state)
{
    (void)state;
    struct tn__crash_report report = {.members = 15, .voters = 7};
    assert_false(tn__crash_is_free(&report, 1, 100)); /* no member has answered */
    tn__crash_answered(&report, 3, false);
    assert_false(tn__crash_is_free(&report, 3, 100)); /* it can't lead */
    tn__crash_answered(&report, 1, false);
    assert_false(tn__crash_is_free(&report, 1, 100));
    assert_true(tn__crash_is_free(&report, 0, 100));
    tn__crash_answered(&report, 0, true);
    tn__crash_answered(&report, 3, true);
    assert_false(tn__crash_is_free(&report, 1, 100));
    tn__crash_answered(&report, 2, true);
    assert_true(tn__crash_is_free(&report, 1, 100));
}

static void A5_a_lost_member_delays_the_successor_little(void **state)
{
    (void)state;
    struct tn__crash_report report = {.members = 7, .voters = 7};
    tn__crash_answered(&report, 1, false);
    assert_false(tn__crash_is_free(&report, 1, 100));
    assert_true(tn__crash_is_free(&report, 1, 100 + 50 * TN_MILLISECOND));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(A5_the_leases_of_an_ended_process_are_free_at_once),
        cmocka_unit_test(A5_one_member_that_knows_is_no_majority),
        cmocka_unit_test(A5_a_later_process_of_the_member_keeps_its_leases),
        cmocka_unit_test(R8_read_leases_are_waited_for_unless_all_holders_have_answered),
        cmocka_unit_test(A5_the_successor_learns_last_that_leases_are_free),
        cmocka_unit_test(A5_a_lost_member_delays_the_successor_little),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
