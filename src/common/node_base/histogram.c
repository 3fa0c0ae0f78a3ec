/* A histogram of times: see histogram.h.
 *
 * A time is counted in ticks of 1/8192 ms. The first 8 buckets have one tick each. From there on
 * the highest bit of the ticks gives the power, and the next three bits give the part of it. */
#include "common/node_base/histogram.h"

#include "common/base/assert.h"

/* 8192 ticks / 10^6 ns, reduced. */
#define TICKS 128U
#define TICKS_NS 15625U

#define TIME_MAX (200 * TN_SECOND) /* in the last bucket; a bound for the product */

static uint32_t bucket_of_time(tn_time time)
{
    uint64_t ticks = (time < TIME_MAX ? time : TIME_MAX) * TICKS / TICKS_NS;
    if (ticks < TN_HISTOGRAM_PARTS) {
        return (uint32_t)ticks;
    }
    uint32_t shift = 60U - (uint32_t)__builtin_clzll(ticks); /* leaves four bits, the first is 1 */
    uint32_t bucket = shift * TN_HISTOGRAM_PARTS + (uint32_t)(ticks >> shift);
    return bucket < TN_HISTOGRAM_BUCKETS ? bucket : TN_HISTOGRAM_BUCKETS - 1;
}

void tn__histogram_add(struct tn__histogram *histogram, tn_time time, uint64_t count)
{
    atomic_fetch_add_explicit(&histogram->counts[bucket_of_time(time)], count,
                              memory_order_relaxed);
}

tn_time tn__histogram_end(uint32_t bucket)
{
    tn_assert(bucket < TN_HISTOGRAM_BUCKETS);
    if (bucket == TN_HISTOGRAM_BUCKETS - 1) {
        return TN_TIME_NEVER;
    }
    uint64_t next = bucket + 1;
    uint64_t ticks = next < TN_HISTOGRAM_PARTS ? next
                                               : (TN_HISTOGRAM_PARTS + next % TN_HISTOGRAM_PARTS)
                                                     << (next / TN_HISTOGRAM_PARTS - 1);
    return (ticks * TICKS_NS + TICKS - 1) / TICKS;
}

/* The time of event number `rank`, from 1 on. The events of a bucket are taken as evenly spread. */
static tn_time time_of(const uint64_t counts[TN_HISTOGRAM_BUCKETS], uint64_t rank)
{
    uint32_t bucket = 0;
    tn_time begin = 0;
    for (; rank > counts[bucket]; bucket++) {
        tn_assert(bucket + 1 < TN_HISTOGRAM_BUCKETS);
        rank -= counts[bucket];
        begin = tn__histogram_end(bucket);
    }
    tn_time end = bucket + 1 < TN_HISTOGRAM_BUCKETS ? tn__histogram_end(bucket) : TIME_MAX;
    return begin + (tn_time)((double)(end - begin) * (double)rank / (double)counts[bucket]);
}

void tn__histogram_read_since(const struct tn__histogram *histogram,
                              uint64_t before[TN_HISTOGRAM_BUCKETS], struct tn_latency *latency)
{
    uint64_t counts[TN_HISTOGRAM_BUCKETS];
    uint64_t all = 0;
    for (uint32_t i = 0; i < TN_HISTOGRAM_BUCKETS; i++) {
        counts[i] = atomic_load_explicit(&histogram->counts[i], memory_order_relaxed) - before[i];
        before[i] += counts[i];
        all += counts[i];
    }
    *latency = (struct tn_latency){.count = all};
    if (all > 0) {
        latency->median_ns = time_of(counts, all - all / 2);
        latency->p99_ns = time_of(counts, all - all / 100);
        latency->max_ns = time_of(counts, all);
    }
}

void tn__histogram_read(const struct tn__histogram *histogram, struct tn_latency *latency)
{
    uint64_t none[TN_HISTOGRAM_BUCKETS] = {0};
    tn__histogram_read_since(histogram, none, latency);
}
