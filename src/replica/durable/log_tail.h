/* How many of a log's last slots fit into a number of bytes (K1).
 *
 * The lengths of single values are not kept. Checkpoints leave samples, and all values between two
 * samples count as equally long. */
#ifndef TN_REPLICA_LOG_TAIL_H
#define TN_REPLICA_LOG_TAIL_H

#include <stdint.h>

#define TN_TAIL_SAMPLES_MAX 9U

struct tn__tail_sample {
    uint64_t slot;
    uint64_t bytes; /* executed up to that slot, since the group was opened */
};

/* All zero: there is no sample. */
struct tn__tail_samples {
    struct tn__tail_sample list[TN_TAIL_SAMPLES_MAX]; /* the newest first */
    uint64_t count;
};

/* Add a sample of a later slot. One that is close to the newest is dropped, so that a full list
 * spans `bytes_max`. */
void tn__tail_add_sample(struct tn__tail_samples *samples, struct tn__tail_sample sample,
                         uint64_t bytes_max);

/* The number of slots up to `end` that take about `bytes_max`. There must be a sample, and `end`
 * must be of a later slot. */
uint64_t tn__tail_count_slots(const struct tn__tail_samples *samples, struct tn__tail_sample end,
                              uint64_t bytes_max);

#endif
