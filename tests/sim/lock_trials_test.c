/* The lock trials (sim/lock_trials.h) on slow links that keep the order of frames, as TCP does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sim/lock_trials.h"
#include "support/world_script.h"

#define DELAY (20 * TN_MILLISECOND)
#define LEASE (3 * TN_SECOND)
#define SEEDS 30U

static void frame_sent(void *context, struct tn__world_frame *frame)
{
    struct tn__world *world = context;
    tn__world_plan_frame(world, frame, world->now + DELAY);
}

/* The rounds follow each other without a pause, so each begins while a release is on its way. */
static void run_seed(void (*trial)(struct tn__lock_trials *), uint32_t rounds, uint32_t seed)
{
    const struct tn__world_options options = {
        .nodes_count = seed % 2 == 0 ? 3 : 5,
        .seed = seed,
        .lease = {.tables_count = 1,
                  .tables = {{.proposer_ns = LEASE, .names_max = 16, .observe = seed % 3}}}};
    const struct tn__lock_clients_options locks = {
        .seed = seed, .think_ns = LEASE, .count = 1, .names_count = 1};
    const struct tn__lock_trials_options limits = {
        .seed = seed, .delay_ns = DELAY, .lease_ns = LEASE + LEASE / 100};
    struct tn__world *world = tn__world_new(&options, NULL, 0);
    assert_non_null(world);
    world->hooks = (struct tn__world_hooks){.context = world, .sent = frame_sent};
    struct world_script script = {world, tn__lease_judge_new(world)};
    struct tn__lock_clients *clients = tn__lock_clients_new(world, &locks);
    tn__lock_clients_stop(clients);
    struct tn__lock_trials *trials = tn__lock_trials_new(world, clients, &limits);
    for (uint32_t i = 0; i < options.nodes_count; i++) {
        assert_int_equal(tn__world_start(world, i), 0);
    }
    tn__world_run(world, world->now + 2 * LEASE);
    for (uint32_t i = 0; i < rounds; i++) {
        trial(trials);
    }
    if (world->violations.count != 0) {
        fail_msg("seed %u: %s: %s", seed, world->violations.list[0].rule,
                 world->violations.list[0].text);
    }
    assert_true(world->counts.locks >= rounds);
    script_end(&script);
    tn__lock_clients_free(clients);
    free(trials);
}

static void run(void (*trial)(struct tn__lock_trials *), uint32_t rounds)
{
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        run_seed(trial, rounds, seed);
    }
}

static void C10_one_of_several_tries_gets_a_free_name(void **state)
{
    (void)state;
    run(tn__lock_trials_race, 20);
}

static void H5_members_with_waiters_take_turns(void **state)
{
    (void)state;
    run(tn__lock_trials_queue, 4);
}

static void H5_a_lock_without_contention_takes_two_round_trips(void **state)
{
    (void)state;
    run(tn__lock_trials_alone, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(C10_one_of_several_tries_gets_a_free_name),
        cmocka_unit_test(H5_members_with_waiters_take_turns),
        cmocka_unit_test(H5_a_lock_without_contention_takes_two_round_trips),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
