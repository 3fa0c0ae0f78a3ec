/* See lease_intervals.h. */
#include "paxos/lease/lease_intervals.h"

#include "common/base/numbers.h"
#include "paxos/lease/lease_machine.h"
#include "paxos/lease/quorum.h"

/* With so many round trips in a lease time, all promises hold. */
#define ROUND_TRIPS_IN_A_LEASE 10U

/* A lease counts from its Prepare, and must last until the next attempt has won. That takes four
 * round trips, and the fifth is a margin. */
#define ROUND_TRIPS_TO_KEEP 5U

static const struct tn_lease_table_options *used_options(const struct tn_lease *lease,
                                                         uint32_t table)
{
    return &tn__lease_table_at(lease, table)->options;
}

/* No message between two members should take longer. */
static tn_time longest_delay(const struct tn_lease *lease, uint32_t table)
{
    return used_options(lease, table)->proposer_ns / ROUND_TRIPS_IN_A_LEASE / 2;
}

/* No attempt can win over a round trip of more than half a lease time. A longer one comes from a
 * pause or a queue, and a wait that followed it would outlast that cause. */
static tn_time within_lease_times(const struct tn_lease *lease, tn_time trip_ns)
{
    tn_time longest = 0;
    for (uint32_t i = 0; i < lease->tables_count; i++) {
        longest = tn__larger(longest, used_options(lease, i)->proposer_ns);
    }
    return tn__smaller(trip_ns, longest / 2);
}

void tn__lease_follow_round_trips(struct tn_lease *lease, const struct tn__round_trips *trips)
{
    lease->round_trips = trips;
}

void tn__lease_limit_yielding(struct tn_lease *lease, tn__yield_filter *may_yield,
                              const void *context)
{
    lease->may_yield = may_yield;
    lease->yield_context = context;
}

tn_time tn__lease_longest_trip(const struct tn_lease *lease, tn_member_set members)
{
    return within_lease_times(lease, tn__round_trips_longest(lease->round_trips, members));
}

tn_time tn__lease_majority_trip(const struct tn_lease *lease)
{
    tn_time trip =
        tn__round_trips_to_majority(lease->round_trips, lease->change.newest.voters, lease->self);
    return within_lease_times(lease, trip);
}

tn_time tn__lease_voter_trip(const struct tn_lease *lease, uint32_t table)
{
    tn_time longest = tn__lease_longest_trip(lease, lease->change.newest.voters);
    tn_time most = 2 * longest_delay(lease, table);
    tn_time trip = longest <= most ? longest : tn__larger(most, tn__lease_majority_trip(lease));
    return tn__smaller(trip, used_options(lease, table)->proposer_ns / 2);
}

tn_time tn__lease_resend_ns(const struct tn_lease *lease, uint32_t table)
{
    return tn__larger(used_options(lease, table)->resend_ns,
                      2 * tn__lease_voter_trip(lease, table));
}

tn_time tn__lease_back_off_ns(const struct tn_lease *lease, uint32_t table)
{
    return tn__larger(used_options(lease, table)->back_off_ns, tn__lease_voter_trip(lease, table));
}

/* The Release may reach this node at once, and the successor over a long link. Where a link is
 * missing (H9), the Release and the Prepare may take three links that are not measured here. */
tn_time tn__lease_head_start_ns(const struct tn_lease *lease, uint32_t table)
{
    tn_time trip = tn__lease_voter_trip(lease, table);
    if (trip == 0) {
        return used_options(lease, table)->back_off_ns;
    }
    uint32_t unmeasured_links = lease->round_trips->has_relays ? 3 : 1;
    return tn__larger(used_options(lease, table)->back_off_ns,
                      unmeasured_links * longest_delay(lease, table) + 2 * trip);
}

tn_time tn__lease_rival_attempt_ns(const struct tn_lease *lease, uint32_t table)
{
    tn_time trip = tn__lease_voter_trip(lease, table);
    return trip != 0 ? tn__larger(3 * longest_delay(lease, table), 2 * trip) : 0;
}

/* A renewal takes two round trips, and is to be complete after `renew_ns`. */
tn_time tn__lease_renew_before_ns(const struct tn_lease *lease, uint32_t table, bool is_lock)
{
    const struct tn_lease_table_options *options = used_options(lease, table);
    tn_time renew_ns = tn__smaller(options->renew_ns, options->proposer_ns / (is_lock ? 3 : 1));
    return options->proposer_ns - renew_ns + 2 * tn__lease_majority_trip(lease);
}

/* ---- Lease times that are too short ---------------------------------------------------------- */

bool tn__lease_is_too_short(tn_time lease_ns, tn_time trip_ns)
{
    return lease_ns / ROUND_TRIPS_TO_KEEP < trip_ns;
}

/* The newest sample counts, too: behind a growing queue, samples are rare. So does the peak: a slow
 * uplink measures well while its member owns nothing. */
bool tn__lease_is_too_slow(const struct tn_lease *lease, uint32_t table, uint32_t member)
{
    if (lease->round_trips == NULL) {
        return false;
    }
    const struct tn__round_trip *trip = &lease->round_trips->to[member];
    tn_time trip_ns = tn__larger(trip->peak_ns, tn__larger(trip->median_ns, trip->samples_ns[0]));
    return tn__lease_is_too_short(used_options(lease, table)->proposer_ns, trip_ns);
}

/* 0: it is not known yet. */
static tn_time distance_to(const struct tn_lease *lease, uint32_t member)
{
    const struct tn__round_trip *trip = &lease->round_trips->to[member];
    return trip->samples_count == TN_ROUND_TRIP_SAMPLES ? trip->distance_ns : 0;
}

/* The least distance within which a majority of the voters is; 0: it is not known. */
static tn_time distance_to_majority(const struct tn_lease *lease)
{
    tn_member_set voters = lease->change.newest.voters;
    tn_time least = TN_TIME_NEVER;
    for (uint32_t i = 0; i < lease->members_count; i++) {
        tn_time radius = distance_to(lease, i);
        tn_member_set within = tn__member_bit(lease->self);
        for (uint32_t k = 0; k < lease->members_count; k++) {
            bool is_within =
                lease->round_trips->to[k].samples_count != 0 && distance_to(lease, k) <= radius;
            within |= is_within ? tn__member_bit(k) : 0;
        }
        least = tn__quorum_reached(within & voters, voters) ? tn__smaller(least, radius) : least;
    }
    return least != TN_TIME_NEVER ? least : 0;
}

/* Has each connection to a majority had a round trip that suits this lease time? */
static bool was_near_enough(const struct tn_lease *lease, tn_time lease_ns)
{
    tn_member_set voters = lease->change.newest.voters;
    tn_member_set near = tn__member_bit(lease->self);
    for (uint32_t i = 0; i < lease->members_count; i++) {
        tn_time least_ns = lease->round_trips->to[i].least_ns;
        near |= least_ns != 0 && least_ns <= lease_ns / ROUND_TRIPS_IN_A_LEASE ? 1U << i : 0;
    }
    return tn__quorum_reached(near & voters, voters);
}

bool tn__lease_find_too_short(const struct tn_lease *lease, uint32_t tables,
                              struct tn__short_lease *found)
{
    if (lease->round_trips == NULL || !tn__lease_may_attempt(lease)) {
        return false;
    }
    *found =
        (struct tn__short_lease){.lease_ns = TN_TIME_NEVER, .trip_ns = distance_to_majority(lease)};
    for (uint32_t i = 0; i < lease->tables_count; i++) {
        if ((tables >> i & 1U) != 0 && used_options(lease, i)->proposer_ns < found->lease_ns) {
            found->table = i;
            found->lease_ns = used_options(lease, i)->proposer_ns;
        }
    }
    tn_time least = ROUND_TRIPS_IN_A_LEASE *
                    tn__round_trips_longest(lease->round_trips, lease->change.newest.voters);
    tn_time unit = (least < TN_SECOND ? 100 : 500) * TN_MILLISECOND;
    found->enough_ns = (least + unit - 1) / unit * unit;
    found->has_grown = was_near_enough(lease, found->lease_ns);
    return tn__lease_is_too_short(found->lease_ns, found->trip_ns);
}
