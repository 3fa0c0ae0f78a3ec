/* The ballot ceiling after a restore or a recovery, as computed from the known ceiling and the date
 * (G4). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <tenure/limits.h>
#include <tenure/types.h>

#include "store/node_record.h"
#include "store/recovery_ceiling.h"

#define HOUR (3600 * (uint64_t)TN_SECOND)
#define DAY (24 * HOUR)
#define YEAR (365 * DAY)
#define TODAY (57 * YEAR)
#define ATTEMPT (1ULL << 16)

static uint64_t by_clock(uint64_t known, uint64_t date)
{
    struct tn__recovery_ceiling raised = tn__recovery_ceiling(known, date);
    assert_true(raised.is_by_clock);
    return raised.ceiling;
}

static void G4_a_later_restore_is_above_the_tokens_of_an_earlier_one(void **state)
{
    (void)state;
    uint64_t first = by_clock(1000 * TN_CEILING_STRIDE, TODAY);
    assert_true(first > 1000 * TN_CEILING_STRIDE + TN_RECOVERY_CEILING);
    assert_true(by_clock(0, TODAY + TN_SECOND) > first + 60000 * ATTEMPT);
    assert_true(by_clock(0, TODAY + HOUR) > first + 50 * TN_CEILING_STRIDE);
    uint64_t second = by_clock(first + 9 * TN_CEILING_STRIDE, TODAY + DAY);
    assert_true(by_clock(0, TODAY + DAY + TN_SECOND) > second + 60000 * ATTEMPT);
}

static void G4_a_cluster_that_is_lost_on_its_first_day_is_restored_again_and_again(void **state)
{
    (void)state;
    uint64_t known = by_clock(0, TODAY) + 9 * TN_CEILING_STRIDE;
    uint64_t before = known + 32 * TN_CEILING_STRIDE;
    for (uint64_t date = TODAY + TN_SECOND; date < TODAY + 2 * DAY; date += TN_SECOND) {
        uint64_t ceiling = by_clock(known, date);
        assert_true(ceiling > before + 30000 * ATTEMPT);
        before = ceiling;
    }
}

static void G4_a_restore_each_day_for_40_years_leaves_counters(void **state)
{
    (void)state;
    uint64_t ceiling = 0;
    for (uint64_t date = TODAY; date < TODAY + 40 * YEAR; date += DAY) {
        uint64_t used = ceiling + 100 * TN_CEILING_STRIDE;
        ceiling = by_clock(used, date);
        assert_true(ceiling > used);
    }
    assert_true(ceiling < TN_COUNTER_MAX / 4 * 3);
}

static void G4_a_wrong_date_raises_by_the_constant(void **state)
{
    (void)state;
    const uint64_t known = by_clock(0, TODAY);
    const uint64_t dates[] = {0, 50 * YEAR + 20 * DAY, TODAY - DAY, 110 * YEAR, UINT64_MAX};
    for (size_t i = 0; i < sizeof(dates) / sizeof(dates[0]); i++) {
        struct tn__recovery_ceiling raised = tn__recovery_ceiling(known, dates[i]);
        assert_false(raised.is_by_clock);
        assert_in_range(raised.ceiling - known, TN_RECOVERY_CEILING, 2 * TN_RECOVERY_CEILING);
    }
}

static void G4_no_ceiling_passes_the_highest_counter(void **state)
{
    (void)state;
    uint64_t highest = TN_COUNTER_MAX - 2 * TN_RECOVERY_CEILING;
    assert_in_range(tn__recovery_ceiling(highest, 104 * YEAR).ceiling, highest, TN_COUNTER_MAX);
    assert_int_equal(tn__recovery_ceiling(highest + 1, TODAY).ceiling, 0);
    assert_int_equal(tn__recovery_ceiling(UINT64_MAX, TODAY).ceiling, 0);
}

static void G4_a_new_member_has_the_ceiling_of_its_roster(void **state)
{
    (void)state;
    struct tn__node_record record = {.ceiling = 5, .members.ceiling = 70};
    assert_int_equal(tn__stored_ceiling(&record), 70);
    record.ceiling = 90;
    assert_int_equal(tn__stored_ceiling(&record), 90);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(G4_a_new_member_has_the_ceiling_of_its_roster),
        cmocka_unit_test(G4_a_later_restore_is_above_the_tokens_of_an_earlier_one),
        cmocka_unit_test(G4_a_cluster_that_is_lost_on_its_first_day_is_restored_again_and_again),
        cmocka_unit_test(G4_a_restore_each_day_for_40_years_leaves_counters),
        cmocka_unit_test(G4_a_wrong_date_raises_by_the_constant),
        cmocka_unit_test(G4_no_ceiling_passes_the_highest_counter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
