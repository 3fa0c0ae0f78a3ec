/*
 * A leader's lease is longer while a majority answers late. Keeping a lease takes four round trips
 * in each lease time, and each lapse costs the group a new Phase 1.
 *
 *   configured time --a majority is late--> fourfold time --30 lease times without that--> back
 *
 * Q6  A member is *late* if two of its last five round trips took more than a fifth of the lease
 *     time. A majority is late if this node has one only by counting late members. An attempt for
 *     the lease of a group is then *stretched*. That also holds after two pauses of this process
 *     within two lease times, each of a fifth of one. Pings may pass between such pauses.
 *
 * The round trips are those of pings (base/round_trips.h). A restart wait, a disk write or an
 * election delays no ping, and one pause or lost packet delays only one.
 *
 * Only the attempt is stretched. The table keeps its time for all other names and for all waits,
 * and a stretched lease is renewed as often as any other. The acceptors follow the time that the
 * attempt states (Q1 to Q4 in lease_times.h), so safety does not depend on this rule.
 */
#ifndef TN_LEASE_LEASE_STRETCH_H
#define TN_LEASE_LEASE_STRETCH_H

#include "base/round_trips.h"

/* One for each table. Starts zeroed. */
struct tn__lease_stretch {
    tn_time paused_at; /* the end of the last long pause; 0: there was none */
    tn_time until;     /* attempts that begin before this time are stretched */
};

/* Is an attempt stretched that the member `self` begins at `now`? */
bool tn__lease_stretch_update(struct tn__lease_stretch *stretch,
                              const struct tn__round_trips *trips, tn_member_set voters,
                              uint32_t self, tn_time lease_ns, tn_time now);

/* This process has not run for `pause_ns`, until `now`. */
void tn__lease_stretch_paused(struct tn__lease_stretch *stretch, tn_time pause_ns, tn_time lease_ns,
                              tn_time now);

/* The time of a stretched lease. */
tn_time tn__lease_stretched_ns(tn_time lease_ns);

#endif
