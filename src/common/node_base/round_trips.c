#include "common/node_base/round_trips.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"

/* Insert a value into `count` rising ones. */
static void insert_sorted(tn_time *sorted, uint32_t count, tn_time value)
{
    uint32_t at = count;
    for (; at > 0 && sorted[at - 1] > value; at--) {
        sorted[at] = sorted[at - 1];
    }
    sorted[at] = value;
}

void tn__round_trips_add(struct tn__round_trips *trips, uint32_t member, tn_time sample_ns)
{
    tn_assert(member < TN_MEMBERS_MAX);
    struct tn__round_trip *trip = &trips->to[member];
    memmove(&trip->samples_ns[1], &trip->samples_ns[0],
            (TN_ROUND_TRIP_SAMPLES - 1) * sizeof(trip->samples_ns[0]));
    trip->samples_ns[0] = sample_ns > 0 ? sample_ns : 1; /* 0 would mean "not measured" */
    trip->samples_count += trip->samples_count < TN_ROUND_TRIP_SAMPLES ? 1 : 0;

    tn_time sorted[TN_ROUND_TRIP_SAMPLES] = {0};
    for (uint32_t i = 0; i < trip->samples_count; i++) {
        insert_sorted(sorted, i, trip->samples_ns[i]);
    }
    trip->distance_ns = sorted[0];
    trip->least_ns = trip->samples_count == 1 ? sorted[0] : tn__smaller(trip->least_ns, sorted[0]);
    trip->median_ns = sorted[(trip->samples_count - 1) / 2];
    if (trip->samples_count == TN_ROUND_TRIP_SAMPLES &&
        (trip->median_ns >= trip->peak_ns || ++trip->peak_age == TN_ROUND_TRIP_PEAK_SAMPLES)) {
        trip->peak_ns = trip->median_ns;
        trip->peak_age = 0;
    }
}

void tn__round_trips_forget(struct tn__round_trips *trips, uint32_t member)
{
    tn_assert(member < TN_MEMBERS_MAX);
    trips->to[member] = (struct tn__round_trip){0};
}

tn_time tn__round_trips_longest(const struct tn__round_trips *trips, tn_member_set members)
{
    tn_time longest = 0;
    for (tn_member_set left = trips != NULL ? members : 0; left != 0; left &= left - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(left);
        tn_assert(member < TN_MEMBERS_MAX);
        longest = trips->to[member].median_ns > longest ? trips->to[member].median_ns : longest;
    }
    return longest;
}

tn_time tn__round_trips_to_majority(const struct tn__round_trips *trips, tn_member_set voters,
                                    uint32_t self)
{
    tn_time sorted[TN_MEMBERS_MAX];
    uint32_t count = 0;
    for (tn_member_set left = trips != NULL ? voters : 0; left != 0; left &= left - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(left);
        tn_assert(member < TN_MEMBERS_MAX);
        if (member == self || trips->to[member].samples_count != 0) {
            insert_sorted(sorted, count++, trips->to[member].median_ns);
        }
    }
    uint32_t needed = (uint32_t)__builtin_popcount(voters) / 2 + 1;
    return count == 0 ? 0 : sorted[(count < needed ? count : needed) - 1];
}
