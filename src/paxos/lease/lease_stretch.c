/* See lease_stretch.h.
 *
 * An acceptor's write of the longer restart wait may fail or hang, and the leader then continues
 * the same attempt with the usual time (Q7). The simpler ways do not work:
 *   - It cannot stretch only while all disks report quick writes, because an idle disk that hangs
 *     reports nothing.
 *   - It cannot return to the usual time after a timeout. Late answers are the reason for the
 *     stretch, so no stretch would ever begin.
 *   - It cannot start a new attempt, because the votes that it has won would block that one
 *     (P2). */
#include "paxos/lease/lease_stretch.h"

#include "common/base/numbers.h"
#include "paxos/lease/lease_intervals.h"
#include "paxos/lease/quorum.h"

/* There is only one step, because each step costs the acceptors a disk write (Q2). */
#define STRETCH_FACTOR 4U
#define STRETCH_LEASES 30U
#define LATE_SAMPLES_MIN 2U
#define QUICKER_FACTOR 4U

/* The longest time that LATE_SAMPLES_MIN samples have reached. 0: there are fewer. */
static tn_time repeated_trip(const struct tn__round_trip *trip)
{
    tn_time longest_ns = 0;
    for (uint32_t i = 0; i < trip->samples_count; i++) {
        uint32_t count = 0;
        for (uint32_t k = 0; k < trip->samples_count; k++) {
            count += trip->samples_ns[k] >= trip->samples_ns[i];
        }
        longest_ns = tn__larger(longest_ns, count >= LATE_SAMPLES_MIN ? trip->samples_ns[i] : 0);
    }
    return longest_ns;
}

tn_time tn__lease_late_trip(const struct tn__round_trips *trips, tn_member_set voters,
                            uint32_t self)
{
    tn_time trips_ns[TN_MEMBERS_MAX];
    uint32_t count = 0;
    for (tn_member_set left = voters; left != 0; left &= left - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(left);
        if (member == self || trips->to[member].samples_count != 0) {
            trips_ns[count++] = repeated_trip(&trips->to[member]);
        }
    }
    tn_time least_ns = TN_TIME_NEVER;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t within = 0;
        for (uint32_t k = 0; k < count; k++) {
            within += trips_ns[k] <= trips_ns[i];
        }
        if (within >= tn__quorum_size(voters)) {
            least_ns = tn__smaller(least_ns, trips_ns[i]);
        }
    }
    return least_ns != TN_TIME_NEVER ? least_ns : 0;
}

bool tn__lease_has_better_leader(const struct tn__stretch_view *view)
{
    tn_member_set prompt = 0;
    for (tn_member_set left = view->able & view->voters; left != 0; left &= left - 1) {
        const struct tn__stretch_peer *peer = &view->peers[__builtin_ctz(left)];
        if (!tn__lease_is_too_short(view->lease_ns, peer->delay_ns) ||
            peer->delay_ns <= peer->link_ns / QUICKER_FACTOR) {
            prompt |= tn__first_member(left);
        }
    }
    for (tn_member_set left = prompt & view->candidates; left != 0; left &= left - 1) {
        uint32_t leader = (uint32_t)__builtin_ctz(left);
        tn_member_set reached = prompt & ~view->peers[leader].misses;
        for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
            reached &= ~((view->peers[i].misses >> leader & 1U) << i);
        }
        if (tn__quorum_reached(reached, view->voters)) {
            return true;
        }
    }
    return false;
}

bool tn__lease_stretch_update(struct tn__lease_stretch *stretch,
                              const struct tn__round_trips *trips, tn_member_set voters,
                              uint32_t self, tn_time lease_ns, tn_time now)
{
    if (tn__lease_is_too_short(lease_ns, tn__lease_late_trip(trips, voters, self))) {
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
