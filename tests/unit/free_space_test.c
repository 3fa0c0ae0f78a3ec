/* The thresholds of free disk space. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/conditions.h"
#include "replica/durable/free_space.h"

#define MIB (1ULL << 20)

/* After the free space has stayed so for a minute. */
static uint32_t trouble_of(uint64_t free_bytes, struct tn__space_needs needs)
{
    struct tn__free_space space = {0};
    needs.segment_bytes = 32 * MIB;
    tn__free_space_update(&space, free_bytes, &needs, 1);
    tn__free_space_update(&space, free_bytes, &needs, 60 * TN_SECOND);
    return space.trouble;
}

static void a_disk_is_nearly_full_if_no_segment_fits(void **state)
{
    (void)state;
    const struct tn__space_needs needs = {0};
    assert_int_equal(trouble_of(MIB - 1, needs), TN_TROUBLE_DISK_FULL);
    assert_int_equal(trouble_of(MIB, needs), TN_TROUBLE_DISK_LOW);
    assert_int_equal(trouble_of(32 * MIB - 1, needs), TN_TROUBLE_DISK_LOW);
    assert_int_equal(trouble_of(32 * MIB, needs), 0);
}

static void a_disk_is_full_for_a_checkpoint_that_has_not_fitted(void **state)
{
    (void)state;
    const struct tn__space_needs needs = {.copy_bytes = 500 * MIB};
    assert_int_equal(trouble_of(500 * MIB, needs), TN_TROUBLE_DISK_FULL);
    assert_int_equal(trouble_of(501 * MIB, needs), 0);
}

static void X5_a_witness_needs_twice_what_it_may_still_have_to_keep(void **state)
{
    (void)state;
    const struct tn__space_needs needs = {.witness_bytes = 100 * MIB};
    const struct tn__space_needs unbounded = {.witness_bytes = UINT64_MAX};
    assert_int_equal(trouble_of(232 * MIB - 1, needs), TN_TROUBLE_DISK_SMALL);
    assert_int_equal(trouble_of(232 * MIB, needs), 0);
    assert_int_equal(trouble_of(1ULL << 50, unbounded), TN_TROUBLE_DISK_SMALL);
    assert_int_equal(trouble_of(TN_SPACE_UNKNOWN, unbounded), 0);
}

static void X3_a_witness_has_time_to_free_what_it_has_dropped(void **state)
{
    (void)state;
    const struct tn__space_needs needs = {.segment_bytes = 32 * MIB, .witness_bytes = 100 * MIB};
    struct tn__free_space space = {0};
    for (tn_time second = 1; second < 60; second++) {
        tn__free_space_update(&space, (second % 4 == 0 ? 300 : 200) * MIB, &needs,
                              second * TN_SECOND);
        assert_int_equal(space.trouble, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_is_nearly_full_if_no_segment_fits),
        cmocka_unit_test(a_disk_is_full_for_a_checkpoint_that_has_not_fitted),
        cmocka_unit_test(X5_a_witness_needs_twice_what_it_may_still_have_to_keep),
        cmocka_unit_test(X3_a_witness_has_time_to_free_what_it_has_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
