/*
 * The rule that says whether a member is quick enough to count: for S4 (give_way.h), for MAY STOP
 * and for the planner. replica_delays.h has the measurements and their reports. No safety rule
 * depends on it.
 *
 * A *delay* is a time for which a member can keep the others waiting:
 *
 *   of a disk      the write in flight so far, or the last write if that took longer
 *   of a link      the round trip less the least one of this connection, so distance is no delay;
 *                  or an outage, after which the same process has connected again (a *flap*);
 *                  or its probe time (links.h), which is measured again instead of remembered;
 *                  or its backlog (replica_delays.h), which is only remembered
 *   of a member    that of its disk, or that of its links to a majority if that is longer
 *
 * Let L be the lease time. A delay is *slow* if it is at least L / 2, and at least four times the
 * *usual* delay: the one within which a majority of the voters answers now. So if all are equally
 * slow, none is slow.
 *
 * A delay of L / 2 or more is *remembered* for four times its length, and for 10 L at most. MAY
 * STOP and the planner judge what is remembered, so a member counts again only after it has been
 * well for that time. S4 judges the present, and the memory only ranks successors. A restart is no
 * flap, and clears the memory. Pure.
 */
#ifndef TN_REPLICA_DELAYS_H
#define TN_REPLICA_DELAYS_H

#include <stdbool.h>

#include <tenure/limits.h>
#include <tenure/types.h>

#include "base/round_trips.h"
#include "replica/peers/suspicion.h"

/* No delay is remembered for more than so many lease times. */
#define TN_DELAY_MEMORY_LEASES 10U

/* A longer round trip comes from a queue, also if it is the least one of its connection. */
#define TN_DISTANCE_NS_MAX TN_SECOND

/* A disk or a link. Starts zeroed. */
struct tn__delay {
    tn_time present_ns;
    tn_time peak_ns; /* valid before `forgotten_at` */
    tn_time forgotten_at;
};

/* What a member reports of itself. Sets have the members by their places. */
struct tn__delay_report {
    tn_time write_ns; /* the present delay of its disk */
    tn_time present_ns;
    tn_time remembered_ns;    /* at least `present_ns` */
    tn_member_set slow_links; /* by the remembered delays */
    tn_member_set tested;     /* they have confirmed a probe since it got the roster `version` */
    uint32_t version;
    bool is_suspect; /* suspicion.h */
};

/* This member's link to another one. */
struct tn__link_delay {
    struct tn__delay delay;
    tn_time heard_at;      /* of the last sample, or the start of the connection */
    uint64_t restart_word; /* of the process that has connected last */
};

/* The state of one member. Starts zeroed. */
struct tn__delays {
    struct tn__suspicion suspicion;
    struct tn__delay disk;
    tn_time
        writes_since; /* start of the wait for the disk; if there is none, the end of the last */
    tn_time last_write_ns;       /* how long the previous wait took */
    uint32_t groups_writing;     /* the groups that have a write in flight */
    bool has_samples;            /* the world measures round trips */
    tn_member_set have_reported; /* since they have connected */
    struct tn__link_delay links[TN_MEMBERS_MAX];
    struct tn__delay_report reports[TN_MEMBERS_MAX]; /* the own entry: the last one sent */
};

/* The rule. With `usual_ns` 0 it asks whether the delay is long enough to matter. */
bool tn__delay_is_slow(tn_time delay_ns, tn_time usual_ns, tn_time lease_ns);

/* Both add a delay to the memory. The second also makes it the present one. */
void tn__delay_remember(struct tn__delay *delay, tn_time delay_ns, tn_time now, tn_time lease_ns);
void tn__delay_set(struct tn__delay *delay, tn_time delay_ns, tn_time now, tn_time lease_ns);

tn_time tn__delay_remembered(const struct tn__delay *delay, tn_time now);

/* The part of `waited_ns`, a wait for an answer over this link, that distance does not explain. */
tn_time tn__delay_beyond_distance(const struct tn__round_trip *trip, tn_time waited_ns);

/* The delay within which a majority of `voters` answers. Only the entries of `known` are read. If
 * too few voters are known, this is the longest of their delays. */
tn_time tn__delay_of_majority(const tn_time delays_ns[TN_MEMBERS_MAX], tn_member_set known,
                              tn_member_set voters);

/* The members of `known` whose delays in `judged_ns` are slow beside the voters' present ones. */
tn_member_set tn__delays_find_slow(const tn_time judged_ns[TN_MEMBERS_MAX],
                                   const tn_time present_ns[TN_MEMBERS_MAX], tn_member_set known,
                                   tn_member_set voters, tn_time lease_ns);

void tn__link_delay_connected(struct tn__link_delay *link, uint64_t restart_word, tn_time now,
                              tn_time lease_ns);

/* `trip` has got a sample. */
void tn__link_delay_sample(struct tn__link_delay *link, const struct tn__round_trip *trip,
                           tn_time now, tn_time lease_ns);

#endif
