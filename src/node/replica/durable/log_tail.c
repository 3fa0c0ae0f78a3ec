/* See log_tail.h. */
#include "node/replica/durable/log_tail.h"

#include <stddef.h>

#include "common/base/numbers.h"

uint64_t tn__meter_read(const struct tn__log_meter *meter, uint64_t first, uint64_t last)
{
    return meter->space != NULL && first <= last
               ? meter->space(meter->context, meter->key, first, last)
               : 0;
}

/* A binary search. Each step measures only the slots that it would add. */
uint64_t tn__tail_count_slots(const struct tn__log_meter *meter, uint64_t last, uint64_t slots_max,
                              uint64_t bytes_max)
{
    uint64_t low = 0;
    uint64_t high = tn__smaller(slots_max, last);
    uint64_t bytes_left = bytes_max;
    while (low < high) {
        uint64_t middle = high - (high - low) / 2;
        uint64_t bytes = tn__meter_read(meter, last + 1 - middle, last - low);
        if (bytes <= bytes_left) {
            bytes_left -= bytes;
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    return low == last ? slots_max : low;
}
