/*
 * A leader that holds up the others gives way (S4). This is the rule; replica_give_way.h has its
 * messages. It decides only who tries to lead, so no safety rule depends on it.
 *
 * L is the lease time of the group, or the election timeout of a free group. A member *waits* while
 * the oldest thing that its log needs has not moved (log_progress.h). A busy log keeps moving,
 * so load alone makes no member wait for long. A member that waits checks its log every L / 4:
 *
 *   IDLE       Nothing waits, and no timer runs.
 *     |        the log needs something, or another member reports that its values wait
 *   WATCHING   After a wait of L / 2, each check queries the other members. Each of them replies
 *     |        with a short report, and sends a long frame (a *probe*) to all members every L / 2.
 *     |        this member leads, a wait has lasted 2 L, and a better leader was in sight for L
 *   GAVE WAY   It hands over to that member, and is no candidate. It goes on querying.
 *     |        for 2 L its disk was quick, and no member would have been a better leader; and it
 *   IDLE       has committed what the others had then
 *
 * A member *serves* those whose long frames reach it, if it can commit. A *better leader* can lead,
 * exchanges long frames with a majority of quick voters that does not include the present leader,
 * and serves more members than the present one, among them one that waits. It lacks at most a
 * window of what that majority has committed (E14). A leader that has *stalled* serves no member.
 * Each change raises the number of served members, so changes end.
 *
 *   the leader's disk hangs      Its oldest slot stays open, also if the others commit it. It has
 *                                stalled, and gives way. Witnesses count for the majority.
 *   it can't send long frames    It gets no votes, and has stalled.
 *                                If its values are short, or it has none, the others may lack slots
 *                                that they can't fetch. It is isolated, and gives way once the
 *                                better leader has lacked the same slot for 2 L.
 *   it gets no long frames       It commits its own values. The forwards of another member wait,
 *                                and that member reaches a majority. The leader gives way.
 *   a follower's links are bad   Its values wait, but no other member would serve it.
 *   a follower's uplink is slow  Its probes reach one member after the other, which shows nothing.
 *   one link of the leader is    It gives way only to a member that reaches both ends. With two
 *   bad                          full members there is none.
 *   all disks are slow           No majority is quick.
 *   its links are slow           It has not stalled while its long frames keep arriving at a
 *                                majority, whole or in parts. But it is congested (below).
 *   all links are slow           Each member is tried once, and then the leader stays.
 *   the leader is overloaded     Its slots move. It serves a member whose values are in its queue.
 *   any other cause              The leader has stalled, and gives way.
 *
 * A leader is *congested* while its work waits, and its links to a majority are late by L / 2. It
 * is also congested while the values of a member wait behind a late link, if its own delay is four
 * times that member's. It then tries a member that is not suspect, and becomes suspect itself
 * (peers/health.h). If it has committed nothing for 2 L, a suspect successor will do. Until its
 * period of suspicion ends, congestion makes it give way again only if no other member is suspect.
 *
 * A check that runs late shows that the process was paused, or short of processor time. That makes
 * links seem late, too. Such a check finds no congestion, and counts for a quarter of its period.
 *
 * A member that queries is *isolated* if for L it has exchanged long frames with no majority, while
 * another member has; or with no member, while two others have. It then reports that as a condition
 * (health.h), does not campaign, and goes on querying until that has ended.
 *
 * Two members have a *bad link* if for L they have exchanged no long frames, while each of them has
 * a majority. Both report that, so that MAY STOP does not count on the link, and go on querying.
 *
 * Nothing waits in an idle group, or at a resting witness. So each member *tests its links*: at its
 * start and then every 20 L it queries, until it exchanges long frames with a majority, and with
 * each member that replies. It does so in the cluster log only. With sound links, a test costs one
 * probe each way between two members.
 * Any member tests its links if another one keeps querying, and they exchange no long frames.
 *
 * A state machine that is stuck holds up no other member's values. lag.h covers it. A log that
 * waits for disk space needs no queries, as the health reports show it. candidacy.h covers it.
 */
#ifndef TN_REPLICA_GIVE_WAY_H
#define TN_REPLICA_GIVE_WAY_H

#include <tenure/limits.h>

#include "paxos/log/log_progress.h"
#include "node/replica/unfit.h"

#define TN_WAY_NOBODY UINT32_MAX

/* A member's status in one group. Sets have the members by their places. */
struct tn__way_report {
    tn_time at;           /* when it arrived; 0: there is none */
    tn_time waits_ns;     /* how long its forwarded values have had no answer; 0: less than L / 2 */
    uint64_t committed;   /* its commit index */
    tn_member_set voters; /* of its next slot */
    tn_member_set hears;  /* a long frame of these members has arrived there within L */
    tn_member_set busy;   /* those among them whose frame was longer than a probe */
    bool is_quick;        /* it votes, and its recent writes took less than L / 2 */
    bool can_lead;
};

/* What a member knows at one check, apart from the reports of the others. */
struct tn__way_view {
    tn_time now;
    tn_time lease_ns; /* L */
    struct tn__log_progress progress;
    struct tn__way_report own;
    uint32_t self;
    uint32_t window_slots;
    tn_member_set voters;
    tn_member_set guests;   /* members whose values wait in this leader's queue */
    tn_member_set poor;     /* the other members that are slow or suspect */
    bool leads;             /* or is about to */
    bool is_cluster_log;    /* only that log looks for bad links */
    uint64_t proposed;      /* the highest slot that this member has proposed */
    tn_member_set late;     /* the links to these members have a delay of L / 2 (health.h) */
    tn_member_set arriving; /* a part of a long frame of these members has arrived within L */
    tn_time delays_ns[TN_MEMBERS_MAX]; /* as each member has reported its own */
};

/* The state of one member in one group. Starts zeroed. */
struct tn__way {
    tn_time check_at;                 /* the next check; 0: IDLE */
    struct tn__log_progress progress; /* at the last check at which something waited */
    tn_time waits_since;              /* when that position was first seen */
    tn_time waited_at;                /* when it was last seen */
    tn_time better_ns;   /* for so long a cause to give way, and a successor, have been in sight */
    tn_time isolated_ns; /* for so long the condition of `is_isolated` has held */
    tn_time failing_ns;  /* for so long `failing` has not changed */
    uint64_t lacked;     /* a slot that a better leader has lacked at the last check; 0: none */
    tn_time kept_up_since;   /* GAVE WAY; 0: it does not keep up */
    uint64_t mark;           /* the others' commit index at `kept_up_since` */
    tn_time test_at;         /* the next test of the links */
    uint64_t backlog;        /* the highest slot that this leader had proposed at `backlog_since` */
    tn_time backlog_since;   /* 0: that slot is committed */
    tn_time tried_until;     /* set by the caller: the end of the suspicion for congestion */
    tn_node_id predecessor;  /* the last other owner of the lease, unless it has released that */
    tn_time opened_at;       /* the start of this member's last tenure */
    uint32_t successor;      /* GAVE WAY: the place of the better leader */
    enum tn__unfit cause;    /* not 0: GAVE WAY */
    tn_member_set failing;   /* the links to these members were bad at the last check */
    tn_member_set bad_links; /* the same, once that has lasted L */
    bool is_congested;
    bool is_isolated;
    bool is_testing; /* its last test of the links has not ended */
    struct tn__way_report reports[TN_MEMBERS_MAX];
};

/* Start the checks in the state IDLE. */
void tn__way_watch(struct tn__way *way, struct tn__log_progress progress, tn_time now,
                   tn_time lease_ns);

void tn__way_begin_test(struct tn__way *way, tn_time now, tn_time lease_ns);

/* Call this regularly. Returns true if a test of the links begins. */
bool tn__way_test_links(struct tn__way *way, tn_time now, tn_time lease_ns);

/* Call this at `check_at`. Returns true if the caller must query the other members. */
bool tn__way_check(struct tn__way *way, const struct tn__way_view *view);

/* The least time between two probes to a member. Queries come every L / 4, so every second one
 * sends probes. More would burden a slow link, and fewer leave gaps of L on a fast clock. */
tn_time tn__way_probe_gap(tn_time lease_ns, uint32_t drift_ppm);

/* The `waits_ns` of this member's own report. */
tn_time tn__way_forward_wait(const struct tn__way *way, struct tn__log_progress progress,
                             tn_time now, tn_time lease_ns);

#endif
