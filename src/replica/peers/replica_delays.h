/*
 * The replica's part of delays.h: it measures this member's delays, and keeps the reports of the
 * others. From TN_FEATURE_DELAYS on, this note precedes each periodic health report (health.h). It
 * is also sent when the member becomes slow, or a test ends. It is valid until its connection ends.
 *
 *   offset  bytes  field of struct tn__delay_report
 *        0      8  TN_DELAY_REPORT_KIND
 *        8      8  write_ns
 *       16      8  present_ns
 *       24      8  remembered_ns
 *       32      4  slow_links
 *       36      4  tested
 *       40      4  version
 *       44      4  flags: 1 is_suspect. Unknown bits are ignored
 *
 * While a delay of its disk is remembered, a member writes a record with each report. So an idle
 * disk shows whether it is well. L is the shortest lease time of the node's tables.
 *
 * Pings overtake the long frames that wait for a slow link. So a member that is suspect
 * (suspicion.h) sends a bulk ping with each report. A wait of L or more for the pong is the link's
 * *backlog*. Other members measure none, because load alone causes such waits. Nor does an isolated
 * one, whose long frames are lost.
 *
 * Below TN_FEATURE_DELAYS no member and no link is slow, and each link counts as tested.
 */
#ifndef TN_REPLICA_REPLICA_DELAYS_H
#define TN_REPLICA_REPLICA_DELAYS_H

#include "replica/replica.h"

#define TN_DELAY_REPORT_KIND 530U
#define TN_DELAY_REPORT_BYTES 48U

/* ---- Questions ------------------------------------------------------------------------------- */

/* The connected members, and this one, that are slow beside `voters` or were so a moment ago. They
 * do not count for MAY STOP and the planner. */
tn_member_set tn__replica_slow_members(const struct tn__replica *replica, tn_member_set voters);

/* Is this member slow, by a fault of its own? A link has two ends. So its links count against it
 * only if those to the absent voters have lately been slow as well. Only for display. */
bool tn__replica_is_slow_itself(const struct tn__replica *replica);

/* The members to which `member` reports a link that is slow, or was so a moment ago. */
tn_member_set tn__replica_slow_links(const struct tn__replica *replica, uint32_t member);

/* The delay of the last ping that a connected member has answered. */
tn_time tn__replica_answered_delay(const struct tn__replica *replica, uint32_t member);

/* The same, or that of the outstanding one so far. */
tn_time tn__replica_latest_delay(const struct tn__replica *replica, uint32_t member);

/* The members that a probe of `member` has reached since it got the present roster, and `member`
 * itself. */
tn_member_set tn__replica_tested_links(const struct tn__replica *replica, uint32_t member);

/* How long the disk of `member` needs for a write (delays.h). 0: that is not known. */
tn_time tn__replica_write_time(const struct tn__replica *replica, uint32_t member);

/* Is this member's disk slow for each write, and no slower than those of the others? Then a long
 * write is no hang. */
bool tn__replica_is_equally_slow(const struct tn__replica *replica);

/* S4: does this member's disk write quickly at present, by this lease time? */
bool tn__replica_writes_quickly(const struct tn__replica *replica, tn_time lease_ns);

/* The connected members, and this one, that are suspect (suspicion.h). */
tn_member_set tn__replica_suspects(const struct tn__replica *replica);

/* The members that should not lead if another one can: they or this member's links to them are
 * slow or were so a moment ago, or they are suspect. */
tn_member_set tn__replica_poor_leaders(const struct tn__replica *replica);

/* The voters of the cluster. Without a roster these are all members. */
tn_member_set tn__replica_all_voters(const struct tn__replica *replica);

/* L of delays.h. */
tn_time tn__replica_shortest_lease(const struct tn__replica *replica);

/* ---- Events ---------------------------------------------------------------------------------- */

/* A group that had no write in flight begins one. */
static inline void tn__replica_begin_writing(struct tn__replica *replica)
{
    if (replica->delays.groups_writing++ == 0) {
        replica->delays.writes_since = replica->now;
    }
}

/* The last write of a group has ended. */
static inline void tn__replica_end_writing(struct tn__replica *replica)
{
    replica->delays.groups_writing--;
}

/* This member has lost the lead, and its links may be the cause. */
void tn__replica_become_suspect(struct tn__replica *replica);

/* A batch is durable. Call this before the groups learn of it. */
void tn__replica_time_batch(struct tn__replica *replica);

/* Call this about twice a second, and when a member has connected. */
void tn__replica_report_delays(struct tn__replica *replica);

/* Send the report if the result of a test in it has changed. */
void tn__replica_report_tests(struct tn__replica *replica);

bool tn__is_delay_report(struct tn__span note);

/* False: the report is malformed. */
bool tn__replica_take_delay_report(struct tn__replica *replica, uint32_t member,
                                   struct tn__span note);

#endif
