/* See lease_stretch.h. */
#include "lease/lease_stretch.h"

#include "base/numbers.h"
#include "lease/lease_intervals.h"
#include "lease/quorum.h"

/* There is only one step, because each step costs the acceptors a disk write (Q2). */
#define STRETCH_FACTOR 4U
#define STRETCH_LEASES 30U
#define LATE_SAMPLES_MIN 2U

static bool has_late_samples(const struct tn__round_trip *trip, tn_time lease_ns)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < trip->samples_count; i++) {
        count += tn__lease_is_too_short(lease_ns, trip->samples_ns[i]);
    }
    return count >= LATE_SAMPLES_MIN;
}

bool tn__lease_stretch_update(struct tn__lease_stretch *stretch,
                              const struct tn__round_trips *trips, tn_member_set voters,
                              uint32_t self, tn_time lease_ns, tn_time now)
{
    tn_member_set measured = tn__member_bit(self) & voters;
    tn_member_set late = 0;
    for (tn_member_set left = voters; left != 0; left &= left - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(left);
        measured |= trips->to[member].samples_count != 0 ? tn__member_bit(member) : 0;
        late |= has_late_samples(&trips->to[member], lease_ns) ? tn__member_bit(member) : 0;
    }
    if (tn__quorum_reached(measured, voters) && !tn__quorum_reached(measured & ~late, voters)) {
        stretch->until = tn__time_after(now, STRETCH_LEASES * lease_ns);
    }
    return now < stretch->until;
}

void tn__lease_stretch_paused(struct tn__lease_stretch *stretch, tn_time pause_ns, tn_time lease_ns,
                              tn_time now)
{
    if (!tn__lease_is_too_short(lease_ns, pause_ns)) {
        return;
    }
    if (stretch->paused_at != 0 && now - stretch->paused_at <= 2 * lease_ns) {
        stretch->until = tn__time_after(now, STRETCH_LEASES * lease_ns);
    }
    stretch->paused_at = now;
}

tn_time tn__lease_stretched_ns(tn_time lease_ns)
{
    return tn__smaller(STRETCH_FACTOR * lease_ns, TN_DURATION_NS_MAX);
}
