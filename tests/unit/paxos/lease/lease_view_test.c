/* Looking through a table in bounded steps: each name is found once, however small the steps are,
 * and slots of names that are gone end a step, too. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "paxos/lease/lease_view.h"
#include "support/lease_world.h"

enum { NAMES = 40 };

/* How many names steps of `step` slots find. Each step ends after that many slots. */
static uint32_t count_names(const struct lease_world *world, uint32_t step)
{
    const struct tn_lease *lease = world->nodes[0].lease;
    uint32_t slots = tn__lease_slots(lease, 0);
    uint32_t found = 0;
    uint32_t at = 0;
    while (at < slots) {
        struct tn_lease_view view;
        uint32_t end = at + step;
        while (tn__lease_next_before(lease, 0, &at, end, world->now, &view)) {
            assert_true(view.name_bytes > 0);
            found++;
        }
        assert_int_equal(at, end < slots ? end : slots);
    }
    return found;
}

static void a_table_is_seen_whole_in_steps_of_any_size(void **state)
{
    (void)state;
    struct tn_lease_table_options table = {.proposer_ns = TN_SECOND, .names_max = NAMES};
    struct lease_world *world = world_new(1, &table, true);
    char name[16];
    for (int i = 0; i < NAMES; i++) {
        snprintf(name, sizeof(name), "n%d", i);
        world_request(world, 0, TN_REQUEST_ACQUIRE, name);
        world_deliver_all(world);
    }
    struct tn_lease_status status;
    tn_lease_status(world->nodes[0].lease, world->now, &status);
    assert_int_equal(status.table_names[0], NAMES);
    for (uint32_t step = 1; step <= NAMES + 1; step++) {
        assert_int_equal(count_names(world, step), NAMES);
    }
    for (int i = 0; i < NAMES - 1; i++) { /* all but the last, whose slot is the last one, too */
        snprintf(name, sizeof(name), "n%d", i);
        world_request(world, 0, TN_REQUEST_RELEASE, name);
        world_deliver_all(world);
    }
    world_run(world, world->now + 60 * TN_SECOND);
    tn_lease_status(world->nodes[0].lease, world->now, &status);
    assert_int_equal(status.table_names[0], 1);
    assert_int_equal(tn__lease_slots(world->nodes[0].lease, 0), NAMES);
    for (uint32_t step = 1; step <= NAMES + 1; step++) {
        assert_int_equal(count_names(world, step), 1);
    }
    assert_int_equal(tn__lease_slots(world->nodes[0].lease, 7), 0); /* no such table */
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_table_is_seen_whole_in_steps_of_any_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
