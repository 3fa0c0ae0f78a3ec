/* Members that use different lease times, with the real drivers (Q1 to Q4 of
 * paxos/lease/lease_times.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "paxos/lease/lease_times.h"
#include "paxos/lease/lease_voters.h"
#include "support/lease_world.h"

#define SHORT TN_SECOND
#define LONG (20 * TN_SECOND)
#define NAME "billing"

/* All nodes are configured with the short time, but node 0 uses the long one. */
static int set_up(void **state)
{
    static const struct tn_lease_table_options table = {.proposer_ns = SHORT, .names_max = 64};
    struct lease_world *world = world_new(3, &table, true);
    tn__lease_use_time(world->nodes[0].lease, 0, LONG, world->now);
    world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    world_free(*state);
    return 0;
}

static tn_time deadline_of(struct lease_world *world, uint32_t node)
{
    struct tn_lease_view view;
    assert_int_equal(
        tn_lease_who(world->nodes[node].lease, 0, NAME, sizeof(NAME) - 1, world->now, &view), 0);
    assert_true(view.owned != 0);
    return view.deadline;
}

/* Node 0 gets the lease, and is cut off. Returns its deadline. */
static tn_time own_and_leave(struct lease_world *world)
{
    world_run(world, world->now + LONG / 8);
    world->cut = 1;
    tn_time deadline = deadline_of(world, 0);
    assert_true(deadline > world->now + LONG / 2);
    return deadline;
}

static void assert_owned_only_after(struct lease_world *world, tn_time deadline)
{
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, deadline);
    assert_int_equal(world_count(world, 1, TN_NOTICE_OPENED), 0);
    world_run(world, deadline + LONG);
    assert_true(world_owns(world, 1, NAME));
}

static void Q1_acceptors_hold_a_lease_for_the_time_of_its_owner(void **state)
{
    assert_owned_only_after(*state, own_and_leave(*state));
}

static void Q2_restarted_acceptors_wait_for_the_time_of_the_owner(void **state)
{
    struct lease_world *world = *state;
    tn_time deadline = own_and_leave(world);
    world_run(world, world->now + 3 * SHORT);
    for (uint32_t i = 1; i < 3; i++) {
        world_crash(world, i);
        world_start(world, i);
    }
    assert_owned_only_after(world, deadline);
    /* The restart wait falls last. */
    assert_true(world->nodes[2].disk.restart_wait_ns[0] < 2 * SHORT);
}

static void Q2_a_longer_lease_is_accepted_when_its_wait_is_durable(void **state)
{
    struct lease_world *world = *state;
    world->slow_disks = true;
    world_run(world, world->now + LONG / 8);
    for (uint32_t i = 1; i < 3; i++) {
        assert_true(world->nodes[i].pending.restart_wait_ns[0] > LONG);
        world_write_fails(world, i);
    }
    world_run(world, world->now + LONG / 8);
    assert_false(world_owns(world, 0, NAME));
    for (uint32_t i = 0; i < 3; i++) {
        world_write_done(world, i);
    }
    world->slow_disks = false;
    world_run(world, world->now + LONG / 2);
    assert_true(world_owns(world, 0, NAME));
}

/* Node 2 has accepted nothing, so it learns of the long lease only from the report of node 1. */
static void Q3_the_next_change_of_voters_waits_for_the_longest_lease(void **state)
{
    struct lease_world *world = *state;
    struct tn_request request;
    world->cut = 4;
    tn_time deadline = own_and_leave(world);
    assert_true(tn__lease_propose_voters(world->nodes[2].lease, 6, world->now, &request));
    world_submit(world, 1, &request);
    world_submit(world, 2, &request);
    world_run(world, deadline);
    assert_false(tn__lease_propose_voters(world->nodes[2].lease, 4, world->now, &request));
    world_run(world, deadline + LONG / 4);
    assert_true(tn__lease_propose_voters(world->nodes[2].lease, 4, world->now, &request));
}

static void Q4_a_shorter_time_takes_nothing_from_an_owner(void **state)
{
    struct lease_world *world = *state;
    world_run(world, world->now + LONG / 8);
    tn_time deadline = deadline_of(world, 0);
    tn__lease_use_time(world->nodes[0].lease, 0, SHORT, world->now);
    for (tn_time end = world->now + 2 * LONG; world->now < end;) {
        world_run(world, world->now + SHORT / 4);
        assert_true(deadline_of(world, 0) >= deadline);
        deadline = deadline_of(world, 0);
    }
    assert_true(deadline <= world->now + SHORT);
    assert_int_equal(world_count(world, 0, TN_NOTICE_OPENED), 1);
}

#define STORY(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(Q1_acceptors_hold_a_lease_for_the_time_of_its_owner),
        STORY(Q2_restarted_acceptors_wait_for_the_time_of_the_owner),
        STORY(Q2_a_longer_lease_is_accepted_when_its_wait_is_durable),
        STORY(Q3_the_next_change_of_voters_waits_for_the_longest_lease),
        STORY(Q4_a_shorter_time_takes_nothing_from_an_owner),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
