/* Histograms of times: the borders of buckets, and what is summed up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "common/node_base/histogram.h"
#include "common/base/random.h"

static struct tn__histogram histogram;

/* The one bucket that has an event. */
static uint32_t place_of(tn_time time)
{
    uint32_t place = 0;
    memset(&histogram, 0, sizeof(histogram));
    tn__histogram_add(&histogram, time, 1);
    while (histogram.counts[place] == 0) {
        place++;
        assert_true(place < TN_HISTOGRAM_BUCKETS);
    }
    return place;
}

static void each_time_is_between_the_borders_of_its_bucket(void **state)
{
    (void)state;
    uint64_t random = 1;
    for (uint32_t i = 0; i < 100000; i++) {
        tn_time time = tn__random_next(&random) >> (i % 64);
        uint32_t place = place_of(time);
        assert_true(time < tn__histogram_end(place) || time == TN_TIME_NEVER);
        assert_true(place == 0 || time >= tn__histogram_end(place - 1));
    }
}

static void a_bucket_is_an_eighth_of_its_power_of_two(void **state)
{
    (void)state;
    for (uint32_t i = TN_HISTOGRAM_PARTS; i + 1 < TN_HISTOGRAM_BUCKETS; i++) {
        tn_time begin = tn__histogram_end(i - 1);
        tn_time end = tn__histogram_end(i);
        assert_true(end > begin && end - begin <= begin / TN_HISTOGRAM_PARTS + 2);
        assert_int_equal(place_of(begin), i);
        assert_int_equal(place_of(end - 1), i);
    }
    assert_int_equal(tn__histogram_end(place_of(TN_MILLISECOND) - 1), TN_MILLISECOND);
    assert_int_equal(tn__histogram_end(place_of(4096 * TN_MILLISECOND) - 1), 4096 * TN_MILLISECOND);
    assert_int_equal(place_of(1000 * TN_SECOND), TN_HISTOGRAM_BUCKETS - 1);
}

static void the_summary_is_at_most_an_eighth_wrong(void **state)
{
    (void)state;
    struct tn_latency latency;
    memset(&histogram, 0, sizeof(histogram));
    tn__histogram_read(&histogram, &latency);
    assert_int_equal(latency.count + latency.median_ns + latency.p99_ns + latency.max_ns, 0);
    tn__histogram_add(&histogram, 5 * TN_SECOND, 1);
    for (uint32_t i = 1; i <= 100; i++) {
        tn__histogram_add(&histogram, i * TN_MILLISECOND, 10);
    }
    tn__histogram_read(&histogram, &latency);
    assert_int_equal(latency.count, 1001);
    assert_in_range(latency.median_ns, 49 * TN_MILLISECOND, 52 * TN_MILLISECOND);
    assert_in_range(latency.p99_ns, 97 * TN_MILLISECOND, 104 * TN_MILLISECOND);
    assert_in_range(latency.max_ns, 5 * TN_SECOND, 5 * TN_SECOND * 9 / 8);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_time_is_between_the_borders_of_its_bucket),
        cmocka_unit_test(a_bucket_is_an_eighth_of_its_power_of_two),
        cmocka_unit_test(the_summary_is_at_most_an_eighth_wrong),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
