/* A change of voters costs no lease while all members are up, although the network is slow and the
 * disks are fast: attempts that are in flight end before the voters move on (J4). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/random.h"
#include "paxos/lease/lease_voters.h"
#include "sim/world/world.h"

#define LEASES 100U
#define CHANGES 24U

static uint64_t chance;

static tn_time between(tn_time least, tn_time most)
{
    return least + tn__random_below(&chance, most - least);
}

static void frame_sent(void *context, struct tn__world_frame *frame)
{
    const struct tn__world *world = context;
    tn_time delay = between(TN_MILLISECOND, 10 * TN_MILLISECOND);
    tn__world_plan_frame(context, frame, world->now + delay);
}

static tn_time when(void *context, uint32_t process, enum tn__world_job job, tn_time due,
                    struct tn__sim_disk_plan *plan)
{
    const struct tn__world *world = context;
    (void)process;
    (void)plan;
    return job == TN_JOB_RECORD ? due + between(TN_MILLISECOND / 10, TN_MILLISECOND)
           : due > world->now   ? due
                                : due + TN_WORLD_SOON_NS;
}

static void count_lost(void *lost, const struct tn__sight *sight)
{
    *(uint32_t *)lost += sight->kind == TN_SIGHT_LEASE && sight->lease->kind == TN_NOTICE_LOST;
}

static struct tn__world *begin(uint32_t nodes, uint32_t *lost)
{
    struct tn__world_options options = {.seed = nodes, .nodes_count = nodes};
    options.lease.tables_count = 1;
    options.lease.tables[0] =
        (struct tn_lease_table_options){.proposer_ns = TN_SECOND, .names_max = 2 * LEASES};
    struct tn__world *world = tn__world_new(&options, NULL, 0);
    assert_non_null(world);
    world->hooks = (struct tn__world_hooks){.context = world, .sent = frame_sent, .when = when};
    tn__world_observe(world, count_lost, lost);
    for (uint32_t i = 0; i < nodes; i++) {
        assert_int_equal(tn__world_start(world, i), 0);
    }
    tn__world_run(world, world->now + 2 * TN_SECOND);
    for (uint32_t i = 0; i < LEASES; i++) {
        char name[8];
        snprintf(name, sizeof(name), "n%u", i);
        tn__world_ask(world, 0, TN_REQUEST_ACQUIRE, name);
        tn__world_run(world, world->now + 3 * TN_MILLISECOND);
    }
    return world;
}

static void execute(struct tn__world *world, uint32_t nodes, const struct tn_request *record)
{
    for (uint32_t i = 0; i < nodes; i++) {
        tn__world_run(world, world->now + between(1, TN_MILLISECOND));
        tn__world_request(world, i, record);
    }
}

/* The last voter goes, and comes back, and so on. Returns the record. */
static struct tn_request change(struct tn__world *world, uint32_t nodes, uint32_t number)
{
    struct tn_request request;
    tn_member_set all = (1U << nodes) - 1;
    tn_member_set voters = number % 2 == 0 ? all >> 1 : all;
    tn__world_run(world, world->now + between(3 * TN_SECOND, 4 * TN_SECOND));
    assert_true(tn__lease_propose_voters(world->processes[0].lease, voters,
                                         tn__world_local(world, 0), &request));
    execute(world, nodes, &request);
    return request;
}

static void J4_a_change_of_voters_costs_no_lease_while_all_are_up(void **state)
{
    (void)state;
    for (uint32_t nodes = 3; nodes <= 5; nodes++) {
        uint32_t lost = 0;
        chance = 7;
        struct tn__world *world = begin(nodes, &lost);
        for (uint32_t i = 0; i < CHANGES; i++) {
            (void)change(world, nodes, i);
        }
        tn__world_run(world, world->now + 3 * TN_SECOND);
        assert_int_equal(lost, 0);
        tn__world_free(world);
    }
}

/* E1: a cluster whose members had all left one version, and not joined the next, stood still for
 * ever. Now each of them always votes in some version. */
static void E1_the_voters_can_change_again_after_all_members_have_restarted(void **state)
{
    (void)state;
    struct tn_lease_view view;
    uint32_t lost = 0;
    chance = 7;
    struct tn__world *world = begin(3, &lost);
    const struct tn_request record = change(world, 3, 0);
    for (uint32_t i = 0; i < 3; i++) { /* in the midst of the change */
        tn__world_crash(world, i, TN_SIM_DISK_LOSE_ALL, 0);
    }
    tn__world_run(world, world->now + 3 * TN_SECOND);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(tn__world_start(world, i), 0);
    }
    execute(world, 3, &record);
    tn__world_run(world, world->now + 2 * TN_SECOND);
    tn__world_ask(world, 1, TN_REQUEST_ACQUIRE, "n0");
    tn__world_run(world, world->now + TN_SECOND);
    assert_true(tn__world_view(world, 1, 0, "n0", 2, &view) && view.owned != 0);
    assert_int_equal(change(world, 3, 1).configuration, 3);
    tn__world_run(world, world->now + TN_SECOND);
    assert_true(tn__world_view(world, 1, 0, "n0", 2, &view) && view.owned != 0);
    tn__world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(J4_a_change_of_voters_costs_no_lease_while_all_are_up),
        cmocka_unit_test(E1_the_voters_can_change_again_after_all_members_have_restarted),
    };
    return cmocka_run_group_tests_name("voters_change", tests, NULL, NULL);
}
