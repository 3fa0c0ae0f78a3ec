/* A histogram of times: how often something took how long.
 *
 * Each power of two has 8 buckets of equal width, so a time is known to an eighth. Adding is one
 * atomic add, from any thread, without memory and without a lock. A reader sees each count at some
 * instant of the reading.
 *
 * The borders are powers of two of a millisecond (0.5 ms, 1 ms, 2 ms ...), as dashboards expect. */
#ifndef TN_BASE_HISTOGRAM_H
#define TN_BASE_HISTOGRAM_H

#include <stdatomic.h>
#include <stdint.h>

#include <tenure/node.h>

/* Buckets of one power of two. */
#define TN_HISTOGRAM_PARTS 8U

/* The last bucket begins at 131 s, and has all longer times. */
#define TN_HISTOGRAM_BUCKETS (28U * TN_HISTOGRAM_PARTS + 1U)

struct tn__histogram {
    _Atomic uint64_t counts[TN_HISTOGRAM_BUCKETS];
};

/* `count` events took `time` each. */
void tn__histogram_add(struct tn__histogram *histogram, tn_time time, uint64_t count);

/* Where the bucket ends, in nanoseconds; the next one begins there. TN_TIME_NEVER: the last one. */
tn_time tn__histogram_end(uint32_t bucket);

/* Sum up. Each time is at most an eighth wrong. */
void tn__histogram_read(const struct tn__histogram *histogram, struct tn_latency *latency);

/* The same of the events since the histogram had the counts `before`, which get the present
 * ones. */
void tn__histogram_read_since(const struct tn__histogram *histogram,
                              uint64_t before[TN_HISTOGRAM_BUCKETS], struct tn_latency *latency);

/* All that a node measures. */
struct tn__latencies {
#define TN_LATENCY_HISTOGRAM(name, sentence) struct tn__histogram name;
    TN_LATENCY_TABLE(TN_LATENCY_HISTOGRAM)
#undef TN_LATENCY_HISTOGRAM
};

#endif
