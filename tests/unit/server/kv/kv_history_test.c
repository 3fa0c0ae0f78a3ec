/* Automatic compaction: enough history is kept, and not much more. */
#include "server/kv/kv_history.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/base/random.h"

static void test_without_a_bound_nothing_is_compacted(void **state)
{
    (void)state;
    struct tn__kv_history history = {0};
    for (tn_time now = 0; now < 100; now++) {
        assert_int_equal(tn__kv_history_look(&history, now * TN_SECOND, 1 + (int64_t)now), 0);
    }
}

/* The store makes a revision each second, so the revision tells its time. */
static void test_the_history_of_the_wanted_time_is_kept(void **state)
{
    (void)state;
    enum { KEPT = 1000 };
    uint64_t random = 7;
    int64_t compacted = 0;
    struct tn__kv_history history = {.keep_ns = KEPT * TN_SECOND};
    for (int64_t second = 1; second < 20 * KEPT;
         second += 1 + (int64_t)tn__random_below(&random, 3)) {
        int64_t revision = tn__kv_history_look(&history, (tn_time)second * TN_SECOND, second);
        assert_true(revision == 0 || (revision > compacted && second - revision >= KEPT));
        compacted = revision > 0 ? revision : compacted;
        assert_true(second - compacted <= KEPT + KEPT / 5);
    }
    assert_true(compacted > 0);
}

static void test_a_number_of_revisions_is_kept(void **state)
{
    (void)state;
    struct tn__kv_history history = {.keep_revisions = 100};
    assert_int_equal(tn__kv_history_look(&history, TN_SECOND, 100), 0);
    assert_int_equal(tn__kv_history_look(&history, 2 * TN_SECOND, 150), 0); /* not due yet */
    assert_int_equal(tn__kv_history_look(&history, 301 * TN_SECOND, 150), 50);
    assert_int_equal(tn__kv_history_look(&history, 302 * TN_SECOND, 500), 0);
    assert_int_equal(tn__kv_history_look(&history, 601 * TN_SECOND, 500), 400);
}

static void test_restarts_change_no_compaction(void **state)
{
    (void)state;
    const struct tn__kv_history fresh = {.keep_ns = 100 * TN_SECOND};
    struct tn__kv_history steady = fresh;
    struct tn__kv_history restarted = fresh;
    uint8_t record[TN_KV_HISTORY_RECORD_BYTES];
    tn_time uptime = 0;
    for (int64_t second = 1; second < 500; second++, uptime += TN_SECOND) {
        if (second % 7 == 0) {
            tn__kv_history_save(&restarted, uptime, record);
            restarted = fresh;
            uptime = 0;
            tn__kv_history_resume(&restarted, uptime, second, record);
        }
        assert_int_equal(tn__kv_history_look(&restarted, uptime, second),
                         tn__kv_history_look(&steady, (tn_time)second * TN_SECOND, second));
    }
    struct tn__kv_history ignoring[] = {{.keep_ns = 200 * TN_SECOND}, fresh, fresh};
    tn__kv_history_resume(&ignoring[0], 0, 500, record);
    tn__kv_history_resume(&ignoring[1], 0, 1, record); /* a new store */
    record[16] ^= 1;
    tn__kv_history_resume(&ignoring[2], 0, 500, record);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(tn__kv_history_look(&ignoring[i], 50 * TN_SECOND, 500), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_without_a_bound_nothing_is_compacted),
        cmocka_unit_test(test_the_history_of_the_wanted_time_is_kept),
        cmocka_unit_test(test_a_number_of_revisions_is_kept),
        cmocka_unit_test(test_restarts_change_no_compaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
