/* See log_tail.h. */
#include "replica/durable/log_tail.h"

#include <string.h>

#include "base/assert.h"
#include "base/numbers.h"

void tn__tail_add_sample(struct tn__tail_samples *samples, struct tn__tail_sample sample,
                         uint64_t bytes_max)
{
    uint64_t spacing = bytes_max / (TN_TAIL_SAMPLES_MAX - 1);
    if (samples->count > 0 && sample.bytes - samples->list[0].bytes < spacing) {
        return;
    }
    memmove(&samples->list[1], &samples->list[0], sizeof(samples->list) - sizeof(sample));
    samples->list[0] = sample;
    samples->count = tn__smaller(samples->count + 1, TN_TAIL_SAMPLES_MAX);
}

static uint64_t mean_slot_bytes(struct tn__tail_sample older, struct tn__tail_sample newer)
{
    tn_assert(older.slot < newer.slot);
    return tn__larger((newer.bytes - older.bytes) / (newer.slot - older.slot), 1);
}

uint64_t tn__tail_count_slots(const struct tn__tail_samples *samples, struct tn__tail_sample end,
                              uint64_t bytes_max)
{
    struct tn__tail_sample newer = end;
    for (uint64_t i = 0; i < samples->count; i++) {
        struct tn__tail_sample older = samples->list[i];
        if (end.bytes - older.bytes >= bytes_max) { /* the tail begins between the two */
            uint64_t bytes_left = bytes_max - (end.bytes - newer.bytes);
            return end.slot - newer.slot + bytes_left / mean_slot_bytes(older, newer);
        }
        newer = older;
    }
    return bytes_max / mean_slot_bytes(newer, end); /* earlier values count as the known ones */
}
