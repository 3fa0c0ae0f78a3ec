/*
 * A leader's lease is longer while it can't keep the usual one, and no member could do better.
 * Keeping a lease takes four round trips in each lease time, and each lapse costs the group a new
 * Phase 1.
 *
 *   configured time --this node is late--> fourfold time --30 lease times without that--> back
 *
 * Q6  A member is *late* if two of its last five round trips took more than a fifth of the lease
 *     time. This node is late if it has a majority only by counting late members, or after two
 *     pauses of its process within two lease times, each of a fifth of one. Pings may pass between
 *     such pauses. An attempt for the lease of a group is then *stretched*, unless the group has a
 *     *better leader*: a member that can lead, and reaches a prompt majority of the group's voters
 *     without this node. That is checked at each attempt, so it also ends a stretch.
 *
 * The round trips are those of pings (common/node_base/round_trips.h). A restart wait, a disk write
 * or an election delays no ping, and one pause or lost packet delays only one.
 *
 * To a node that pauses, or is far away, all others seem late. So its own measurements never count
 * against them. Only their reports do (node/replica/peers/health.h), and a lost connection.
 *
 * Only the attempt is stretched. The table keeps its time for all other names and for all waits,
 * and a stretched lease is renewed as often as any other. The acceptors follow the time that the
 * attempt states (Q1 to Q4 in lease_times.h), so safety does not depend on this rule.
 */
#ifndef TN_LEASE_LEASE_STRETCH_H
#define TN_LEASE_LEASE_STRETCH_H

#include "common/node_base/round_trips.h"

/* One for each table. Starts zeroed. */
struct tn__lease_stretch {
    tn_time paused_at; /* the end of the last long pause; 0: there was none */
    tn_time until;     /* attempts that begin before this time are stretched */
};

/* What a member knows of the other voters of a group. Arrays and sets have them by their places. */
struct tn__stretch_view {
    tn_time lease_ns;
    tn_member_set voters;     /* of the group; may include this node */
    tn_member_set able;       /* the other members that are connected, and can vote in the group */
    tn_member_set candidates; /* the members that have no known reason not to lead it */
    uint32_t reserved;
    struct tn__stretch_peer {
        tn_time delay_ns;     /* as it has reported; 0: it has not */
        tn_time link_ns;      /* the delay of this node's link to it */
        tn_member_set misses; /* it reports no link to these members, or a slow one */
        uint32_t reserved;
    } peers[TN_MEMBERS_MAX];
};

/* A voter is prompt if its delay is at most a fifth of `lease_ns`, or a quarter of `link_ns`. */
bool tn__lease_has_better_leader(const struct tn__stretch_view *view);

/* The round trip within which a majority has answered `self` in all but one of the last samples.
 * 0: too few voters are measured. */
tn_time tn__lease_late_trip(const struct tn__round_trips *trips, tn_member_set voters,
                            uint32_t self);

/* Is the member `self` late at `now`, or was it within 30 lease times? */
bool tn__lease_stretch_update(struct tn__lease_stretch *stretch,
                              const struct tn__round_trips *trips, tn_member_set voters,
                              uint32_t self, tn_time lease_ns, tn_time now);

/* This process has not run for `pause_ns`, until `now`. */
void tn__lease_stretch_paused(struct tn__lease_stretch *stretch, tn_time pause_ns, tn_time lease_ns,
                              tn_time now);

/* The time of a stretched lease. */
tn_time tn__lease_stretched_ns(tn_time lease_ns);

#endif
