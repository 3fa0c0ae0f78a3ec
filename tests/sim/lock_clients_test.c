/* Clients that lock names through three simulated nodes, of which one crashes now and then: no two
 * may act on a name at once, and tokens rise. Clients that overstay their time are noticed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sim/clients/lock_clients.h"
#include "support/world_script.h"

struct stage {
    struct world_script script;
    struct tn__lock_clients *clients;
};

static void frame_sent(void *context, struct tn__world_frame *frame)
{
    struct tn__world *world = context;
    tn__world_plan_frame(world, frame, world->now + TN_MILLISECOND);
}

static void crash(void *context, uint64_t process)
{
    struct tn__world *world = context;
    tn__world_crash(world, (uint32_t)process, TN_SIM_DISK_ANY, 0);
    assert_int_equal(tn__world_start(world, (uint32_t)process), 0);
    tn__world_wake(world, world->now + 7 * TN_SECOND, crash, world, process);
}

static void run(struct stage *stage, uint32_t overstays)
{
    const struct tn__world_options options = {
        .nodes_count = 3,
        .seed = 3,
        .lease = {.tables_count = 1, .tables = {{.proposer_ns = TN_SECOND, .names_max = 16}}}};
    const struct tn__lock_clients_options locks = {.seed = 4,
                                                   .think_ns = 50 * TN_MILLISECOND,
                                                   .count = 8,
                                                   .names_count = 2,
                                                   .overstays = overstays};
    struct tn__world *world = tn__world_new(&options, NULL, 0);
    assert_non_null(world);
    world->hooks = (struct tn__world_hooks){.context = world, .sent = frame_sent};
    stage->script = (struct world_script){world, tn__lease_judge_new(world)};
    stage->clients = tn__lock_clients_new(world, &locks);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(tn__world_start(world, i), 0);
    }
    tn__world_wake(world, world->now + 7 * TN_SECOND, crash, world, 1);
    tn__world_run(world, world->now + 300 * TN_SECOND);
}

static void end(struct stage *stage)
{
    script_end(&stage->script);
    tn__lock_clients_free(stage->clients);
}

static void C1_C4_one_client_at_a_time_acts_on_a_lock_and_tokens_rise(void **state)
{
    (void)state;
    struct stage stage;
    run(&stage, 0);
    uint64_t grants = stage.script.world->counts.locks;
    uint64_t moves = stage.script.world->counts.locks_moved;
    print_message("# %llu locks, moved %llu times\n", (unsigned long long)grants,
                  (unsigned long long)moves);
    assert_true(grants > 100 && moves > 30);
    assert_int_equal(stage.script.world->violations.count, 0);
    end(&stage);
}

static void C1_clients_that_overstay_are_seen(void **state)
{
    (void)state;
    struct stage stage;
    run(&stage, 1);
    assert_int_not_equal(script_violations(&stage.script, "lock.C1"), 0);
    end(&stage);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(C1_C4_one_client_at_a_time_acts_on_a_lock_and_tokens_rise),
        cmocka_unit_test(C1_clients_that_overstay_are_seen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
