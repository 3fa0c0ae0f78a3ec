/* Clients that lock names through three simulated nodes, of which one crashes now and then: no two
 * may act on a name at once, and tokens rise. Clients that overstay their time are noticed.
 * Requests go to any member, and some of the notes between members come late, and twice. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/random.h"
#include "sim/clients/lock_clients_internal.h"
#include "sim/judges/forward_trials.h"
#include "support/world_script.h"

struct stage {
    struct world_script script;
    struct tn__lock_clients *clients;
    uint64_t random;
    bool has_late_notes;
    bool has_late_votes; /* frames of leases are late, doubled or overtaken, too */
};

static void frame_sent(void *context, struct tn__world_frame *frame)
{
    struct stage *stage = context;
    struct tn__world *world = stage->script.world;
    tn_time delay = frame->of_lease ? TN_MILLISECOND / 2 : TN_MILLISECOND;
    if ((frame->of_lease ? stage->has_late_votes : stage->has_late_notes) &&
        tn__random_below(&stage->random, 4) == 0) {
        tn__world_plan_frame(world, tn__world_copy_frame(world, frame),
                             world->now + tn__random_below(&stage->random, 2 * TN_SECOND));
        delay += tn__random_below(&stage->random, 400 * TN_MILLISECOND);
    }
    tn__world_plan_frame(world, frame, world->now + delay);
}

static void crash(void *context, uint64_t process)
{
    struct tn__world *world = context;
    tn__world_crash(world, (uint32_t)process, TN_SIM_DISK_ANY, 0);
    assert_int_equal(tn__world_start(world, (uint32_t)process), 0);
    tn__world_wake(world, world->now + 7 * TN_SECOND, crash, world, process);
}

static void begin(struct stage *stage, uint64_t seed, uint32_t overstays)
{
    const struct tn__world_options options = {
        .nodes_count = 3,
        .seed = seed,
        .lease = {.tables_count = 1, .tables = {{.proposer_ns = TN_SECOND, .names_max = 16}}}};
    const struct tn__lock_clients_options locks = {.seed = seed + 1,
                                                   .think_ns = 50 * TN_MILLISECOND,
                                                   .count = 8,
                                                   .names_count = 2,
                                                   .overstays = overstays};
    struct tn__world *world = tn__world_new(&options, NULL, 0);
    assert_non_null(world);
    world->hooks = (struct tn__world_hooks){.context = stage, .sent = frame_sent};
    *stage = (struct stage){.script = {world, tn__lease_judge_new(world)}, .random = seed};
    stage->clients = tn__lock_clients_new(world, &locks);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(tn__world_start(world, i), 0);
    }
}

static void run(struct stage *stage, uint32_t overstays)
{
    begin(stage, 3, overstays);
    struct tn__world *world = stage->script.world;
    stage->has_late_notes = true;
    tn__world_wake(world, world->now + 7 * TN_SECOND, crash, world, 1);
    tn__world_run(world, world->now + 600 * TN_SECOND);
}

static void end(struct stage *stage)
{
    script_end(&stage->script);
    tn__lock_clients_free(stage->clients);
}

static void assert_no_violation(const struct tn__world *world)
{
    if (world->violations.count != 0) {
        fail_msg("%s: %s", world->violations.list[0].rule, world->violations.list[0].text);
    }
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
    assert_true(stage.script.world->counts.locks_forwarded > 100);
    assert_true(stage.clients->adopted_count > 100);
    assert_no_violation(stage.script.world);
    end(&stage);
}

static void H10_H15_adoptions_are_safe_with_late_votes(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct stage stage;
        begin(&stage, seed, 0);
        struct tn__world *world = stage.script.world;
        stage.has_late_notes = stage.has_late_votes = true;
        tn__world_wake(world, world->now + 7 * TN_SECOND, crash, world, 1);
        tn__world_run(world, world->now + 60 * TN_SECOND);
        assert_no_violation(world);
        end(&stage);
    }
}

static void C1_clients_that_overstay_are_seen(void **state)
{
    (void)state;
    struct stage stage;
    run(&stage, 1);
    assert_int_not_equal(script_violations(&stage.script, "lock.C1"), 0);
    end(&stage);
}

static void C12_C15_a_client_keeps_its_lock_through_any_member(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct stage stage;
        begin(&stage, seed, 0);
        struct tn__world *world = stage.script.world;
        const struct tn__lock_trials_options options = {
            .seed = seed, .delay_ns = TN_MILLISECOND, .lease_ns = TN_SECOND + TN_SECOND / 100};
        tn__lock_clients_stop(stage.clients);
        tn__world_run(world, world->now + 2 * TN_SECOND);
        tn__forward_trials_run(world, stage.clients, &options);
        assert_no_violation(world);
        assert_int_equal(world->counts.lock_rolls, 1);
        end(&stage);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(C1_C4_one_client_at_a_time_acts_on_a_lock_and_tokens_rise),
        cmocka_unit_test(H10_H15_adoptions_are_safe_with_late_votes),
        cmocka_unit_test(C1_clients_that_overstay_are_seen),
        cmocka_unit_test(C12_C15_a_client_keeps_its_lock_through_any_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
