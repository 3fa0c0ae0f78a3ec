/* Shares against a dumb array: what each client holds, and that none takes all places. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdbool.h>

#include "common/base/random.h"
#include "common/node_base/shares.h"

#define PLACES 100U
#define CLIENTS 40U

static void one_client_gets_half_and_others_still_find_room(void **state)
{
    (void)state;
    struct tn__share table[256] = {0};
    struct tn__shares shares;
    assert_true(tn__shares_table_size(PLACES) <= 256);
    tn__shares_init(&shares, table, PLACES);
    uint32_t held = 0;
    while (tn__shares_take(&shares, 7)) {
        held++;
    }
    assert_int_equal(held, PLACES / 2);
    for (uint64_t other = 100; other < 110; other++) {
        assert_true(tn__shares_take(&shares, other));
    }
    tn__shares_give(&shares, 7);
    assert_int_equal(tn__shares_held(&shares, 7), PLACES / 2 - 1);
}

static void a_single_place_can_be_taken(void **state)
{
    (void)state;
    struct tn__share table[2] = {0};
    struct tn__shares shares;
    tn__shares_init(&shares, table, 1);
    assert_true(tn__shares_take(&shares, 1));
    assert_false(tn__shares_take(&shares, 2));
    tn__shares_give(&shares, 1);
    assert_true(tn__shares_take(&shares, 2));
}

/* Keys with equal low bits collide, so entries are moved when others leave. */
static void many_clients_come_and_go(void **state)
{
    (void)state;
    struct tn__share table[256] = {0};
    struct tn__shares shares;
    uint32_t expected[CLIENTS] = {0};
    uint32_t used = 0;
    uint64_t random = 5;
    tn__shares_init(&shares, table, PLACES);
    for (uint32_t round = 0; round < 100000; round++) {
        uint32_t one = (uint32_t)tn__random_below(&random, CLIENTS);
        uint64_t client = (uint64_t)one << 32 | (one % 3 + 254);
        if (tn__random_below(&random, 2) == 0) {
            bool fits = expected[one] < PLACES - used;
            assert_int_equal(tn__shares_take(&shares, client), fits);
            expected[one] += fits;
            used += fits;
        } else if (expected[one] > 0) {
            tn__shares_give(&shares, client);
            expected[one]--;
            used--;
        }
        assert_int_equal(tn__shares_held(&shares, client), expected[one]);
        assert_int_equal(shares.used, used);
    }
    for (uint32_t one = 0; one < CLIENTS; one++) {
        assert_int_equal(tn__shares_held(&shares, (uint64_t)one << 32 | (one % 3 + 254)),
                         expected[one]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_client_gets_half_and_others_still_find_room),
        cmocka_unit_test(a_single_place_can_be_taken),
        cmocka_unit_test(many_clients_come_and_go),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
