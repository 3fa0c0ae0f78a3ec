/* What a seed means, and the table of faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "sim/faults/faults.h"
#include "sim/simulation/swarm.h"

static void A_seed_means_the_same_whatever_is_left_off(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        struct tn__swarm all;
        struct tn__swarm some;
        struct tn__swarm_request request = {.seed = seed};
        tn__swarm_draw(&request, &all);
        request.without = tn__fault_bit(TN_FAULT_COARSE) | 7;
        tn__swarm_draw(&request, &some);
        assert_true(some.faults.faults == (all.faults.faults & ~request.without));
        some.faults.faults = all.faults.faults;
        assert_memory_equal(&all, &some, sizeof(all));
    }
}

static void Every_drawn_world_keeps_T2_and_T3_and_every_fault_is_on_and_off(void **state)
{
    (void)state;
    tn__fault_set on = 0;
    tn__fault_set off = 0;
    char why[256];
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct tn__swarm swarm;
        const struct tn__swarm_request request = {
            .seed = seed, .is_slow = seed % 2 == 0, .aims = true};
        tn__swarm_draw(&request, &swarm);
        on |= swarm.faults.faults;
        off |= ~swarm.faults.faults;
        struct tn__world *world = tn__world_new(&swarm.world, why, sizeof(why));
        assert_non_null(world);
        const struct tn_lease_options *options = &world->options.lease;
        tn_time least = tn_lease_exclusion_ns(options->tables[0].proposer_ns, options->drift_ppm) +
                        swarm.faults.granularity;
        assert_true(options->tables[0].acceptor_ns >= least);
        assert_true(options->tables[0].restart_wait_ns >= least);
        tn__world_free(world);
    }
    tn__fault_set all = tn__fault_bit(TN_FAULTS_COUNT) - 1;
    assert_true((on & all) == all);
    assert_true((off & all) == all);
}

static void A_fixed_count_of_nodes_is_kept(void **state)
{
    (void)state;
    struct tn__swarm swarm;
    const struct tn__swarm_request request = {.seed = 9, .nodes = 6};
    tn__swarm_draw(&request, &swarm);
    assert_int_equal(swarm.world.nodes_count, 6);
}

static void The_options_of_a_seed_are_printed_with_its_faults(void **state)
{
    (void)state;
    char bytes[4096];
    struct tn__text text;
    struct tn__swarm swarm;
    const struct tn__swarm_request request = {.seed = 1};
    tn__swarm_draw(&request, &swarm);
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__swarm_print(&swarm, &text);
    assert_false(text.cut);
    for (uint32_t i = 0; i < TN_FAULTS_COUNT; i++) {
        if ((swarm.faults.faults >> i & 1U) != 0) {
            assert_non_null(strstr(bytes, tn__fault_words[i].name));
        }
        assert_true(strlen(tn__fault_words[i].id) >= 2);
        assert_true(strlen(tn__fault_words[i].text) > 10);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(A_seed_means_the_same_whatever_is_left_off),
        cmocka_unit_test(Every_drawn_world_keeps_T2_and_T3_and_every_fault_is_on_and_off),
        cmocka_unit_test(A_fixed_count_of_nodes_is_kept),
        cmocka_unit_test(The_options_of_a_seed_are_printed_with_its_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
