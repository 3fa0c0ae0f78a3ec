/* The main figures of this member for the last hour, for GET /v1/history. They are kept in memory
 * only, so a restart clears them. */
#ifndef TN_API_HISTORY_H
#define TN_API_HISTORY_H

#include "common/node_base/histogram.h"

#define TN_HISTORY_PERIOD_NS (5 * TN_SECOND)
#define TN_HISTORY_SAMPLES 720U

/* X(name, kind) for each figure. A `count` is the increase within the sample's interval. A `level`
 * is a gauge: the sample has its current value. */
#define TN_HISTORY_TABLE(X)                                                                        \
    X(interval_ms, count)                                                                          \
    X(requests, count)                                                                             \
    X(sent_bytes, count)                                                                           \
    X(commits, count)                                                                              \
    X(processor_ms, count)                                                                         \
    X(commit_p99_us, level)                                                                        \
    X(sync_p99_us, level)                                                                          \
    X(memory_bytes, level)                                                                         \
    X(store_bytes, level)

struct tn__history_sample {
    tn_time at;
#define TN_HISTORY_FIELD(name, kind) uint64_t name;
    TN_HISTORY_TABLE(TN_HISTORY_FIELD)
#undef TN_HISTORY_FIELD
};

struct tn__history {
    tn_time sample_at;                /* when the next sample is due; 0: the first reading is due */
    struct tn__history_sample totals; /* the last reading, with counts since the start */
    uint64_t commit_counts[TN_HISTOGRAM_BUCKETS]; /* the histograms at that reading */
    uint64_t sync_counts[TN_HISTOGRAM_BUCKETS];
    uint64_t samples_count; /* samples taken since the start */
    struct tn__history_sample samples[TN_HISTORY_SAMPLES];
};

struct tn__api;
struct tn__api_call;

/* Call this when api->history.sample_at is due. */
void tn__history_sample(struct tn__api *api, tn_time now);

void tn__api_history(struct tn__api_call *call);

#endif
