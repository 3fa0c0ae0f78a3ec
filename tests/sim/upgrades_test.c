/* Upgrades from the floor to the highest feature level (U1 to U5). All cases but the first need a
 * build in which the two differ. `make trial` has one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <tenure/error.h>

#include "common/node_base/feature_level.h"
#include "node/replica/members/replica_seen.h"
#include "sim/simulation/simulation.h"
#include "support/cluster_story.h"

#define SEED_FIRST 700000U
#define SEEDS_OF_A_WORKLOAD 6U

static const enum tn__workload workloads[] = {TN_WORKLOAD_NODE, TN_WORKLOAD_STORE,
                                              TN_WORKLOAD_MEMBERS, TN_WORKLOAD_RECOVERY};
#define WORKLOADS (sizeof(workloads) / sizeof(workloads[0]))

static struct story story;

/* ---- Seeds ----------------------------------------------------------------------------------- */

static void seeds_begin_at_the_floor_or_at_the_highest_level(void **)
{
    for (size_t i = 0; i < WORKLOADS; i++) {
        uint32_t levels = 0;
        for (uint64_t seed = 1; seed <= 500; seed++) {
            struct tn__swarm swarm;
            tn__swarm_draw(&(struct tn__swarm_request){.seed = seed, .workload = workloads[i]},
                           &swarm);
            levels |= 1U << swarm.world.level;
            assert_true(swarm.faults.upgrades == 0 || swarm.world.level < TN_FEATURE_LEVEL);
        }
        assert_int_equal(levels, 1U << TN_FEATURE_LEVEL_FLOOR | 1U << TN_FEATURE_LEVEL);
    }
}

/* Go on to the next seed in which members are upgraded. */
static void find_upgrade(struct tn__swarm_request *request)
{
    struct tn__swarm swarm;
    do {
        assert_in_range(++request->seed, SEED_FIRST, SEED_FIRST + 1000);
        tn__swarm_draw(request, &swarm);
    } while (swarm.faults.upgrades == 0);
}

static void members_are_upgraded_and_go_back_under_faults(void **)
{
    uint32_t returned = 0;
    uint32_t stores = 0;
    for (size_t i = 0; i < WORKLOADS; i++) {
        struct tn__simulation_request request = {
            .swarm = {.seed = SEED_FIRST, .workload = workloads[i]}};
        uint32_t risen = 0;
        for (uint32_t k = 0; k < SEEDS_OF_A_WORKLOAD; k++) {
            struct tn__simulation_result result;
            find_upgrade(&request.swarm);
            tn__simulation_run(&request, &result);
            if (result.violations.count != 0) {
                fail_msg("seed %u of workload %u breaks %s: %s", (unsigned)request.swarm.seed,
                         workloads[i], result.violations.list[0].rule,
                         result.violations.list[0].text);
            }
            risen += result.counts_under_faults.changes[TN_CHANGE_LEVEL_STORED] > 0;
            returned += result.counts.changes[TN_CHANGE_DOWNGRADED] > 0;
            stores += result.counts.changes[TN_CHANGE_STORE_RISEN] > 0;
        }
        print_message("# workload %u: %u seeds rose under faults\n", workloads[i], risen);
        assert_true(risen > 0);
    }
    print_message("# a member went back in %u seeds, and a store rose in %u\n", returned, stores);
    assert_true(returned > 0 && stores > 0);
}

static void U1_the_judge_finds_a_level_that_is_not_stored(void **)
{
    struct tn__simulation_request request = {.swarm.seed = SEED_FIRST,
                                             .unsafe = TN_UNSAFE_NO_LEVEL};
    struct tn__simulation_result result = {0};
    while (result.violations.count == 0) {
        find_upgrade(&request.swarm);
        tn__simulation_run(&request, &result);
    }
    assert_string_equal(result.violations.list[0].rule, "inv.U1");
}

/* ---- A member that fails to store the level -------------------------------------------------- */

static tn_time hang_third_node_file(void *, uint32_t process, enum tn__world_job job, tn_time due,
                                    struct tn__sim_disk_plan *)
{
    return process == 2 && job == TN_JOB_RECORD ? TN_TIME_NEVER : due;
}

static tn_member_set faulty_at_first(void)
{
    const struct tn__replica *replica = story.world->processes[0].replica;
    struct tn__seen seen;
    tn__replica_see(replica, &seen);
    tn__replica_free_seen(replica, &seen);
    return seen.common.faulty;
}

/* c stays at its level, so it drops the frames of the others, and sends no group report. */
static void rise_without_third(void)
{
    story_begin_unjudged(&story, 3, 0);
    struct tn__world_process *processes = story.world->processes;
    for (uint32_t i = 0; i < 3; i++) {
        processes[i].level = TN_FEATURE_LEVEL_FLOOR;
        processes[i].level_known = TN_FEATURE_LEVEL;
    }
    processes[0].level_known = TN_FEATURE_LEVEL_FLOOR;
    story_start(&story, 3);
    story_pass(&story, 5 * TN_SECOND);
    story.world->hooks.when = hang_third_node_file;
    processes[0].level_known = TN_FEATURE_LEVEL;
    tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    story_pass(&story, 5 * TN_SECOND);
    assert_int_equal(tn__replica_level(processes[0].replica), TN_FEATURE_LEVEL);
}

static void Z4_a_member_that_fails_to_store_the_feature_level_is_not_sound(void **)
{
    rise_without_third();
    assert_int_equal(faulty_at_first(), 4);
    story.world->hooks.when = NULL;
    tn__world_do(story.world, 2, TN_JOB_LEVEL, &(struct tn__sim_disk_plan){0});
    story_pass(&story, TN_SECOND);
    assert_int_equal(faulty_at_first(), 0);
    assert_int_equal(tn__replica_troubles(story.world->processes[0].replica, 2), 0);
    story_end(&story);
}

/* a is in its restart wait when the level rises. c drops the reports that show the end of it. */
static void Z4_a_member_that_drops_reports_does_not_keep_the_former_ones(void **)
{
    rise_without_third();
    const struct tn__replica *third = story.world->processes[2].replica;
    for (uint32_t peer = 0; peer < 2; peer++) {
        assert_int_equal(tn__replica_troubles(third, peer), TN_TROUBLE_UNKNOWN);
    }
    story.world->hooks.when = nullptr;
    tn__world_do(story.world, 2, TN_JOB_LEVEL, &(struct tn__sim_disk_plan){});
    story_pass(&story, 2 * TN_SECOND);
    assert_int_equal(tn__replica_troubles(third, 0), 0);
    story_end(&story);
}

/* c gets no promise, so it repeats its PREPARE. The others must not wait for that candidate. */
static void U5_a_member_that_fails_to_store_the_feature_level_blocks_no_election(void **)
{
    rise_without_third();
    for (uint32_t i = 0; i < 10; i++) {
        assert_int_equal(tn__world_remove(story.world, 2, "c"), TN_ERROR_BUSY);
        story_pass(&story, TN_SECOND / 2);
    }
    story_leave(&story, "c");
    story_end(&story);
}

int main(void)
{
    const struct CMUnitTest always[] = {
        cmocka_unit_test(seeds_begin_at_the_floor_or_at_the_highest_level)};
    const struct CMUnitTest all[] = {
        always[0],
        cmocka_unit_test(members_are_upgraded_and_go_back_under_faults),
        cmocka_unit_test(U1_the_judge_finds_a_level_that_is_not_stored),
        cmocka_unit_test(Z4_a_member_that_fails_to_store_the_feature_level_is_not_sound),
        cmocka_unit_test(Z4_a_member_that_drops_reports_does_not_keep_the_former_ones),
        cmocka_unit_test(U5_a_member_that_fails_to_store_the_feature_level_blocks_no_election),
    };
    return TN_FEATURE_LEVEL > TN_FEATURE_LEVEL_FLOOR ? cmocka_run_group_tests(all, NULL, NULL)
                                                     : cmocka_run_group_tests(always, NULL, NULL);
}
