/*
 * The health of a node: one clock for its disk, one for each link, its suspicion, and the reports
 * of the other members. The status, the planner and the choice of leaders (candidacy.h) read it. No
 * safety rule does. Pure. L is the shortest lease time of the node.
 *
 * A clock times one wait after the other. Its *delay* is the longer of the present and the last
 * one:
 *
 *   disk   from the oldest unsynced record to the end of its batch
 *   link   from a bulk ping to its pong, less the distance. A ping follows each periodic report and
 *          each probe (links.h). The wait behind the last probe counts until the next probe. An
 *          outage after which the same process connects again (a *flap*) is a wait, too.
 *
 * A member's delay is that of its disk, or that of its links to a majority if that is longer. A
 * delay is *slow* if it is at least L / 2, and at least four times the delay within which a
 * majority of the voters answers now. So if all are equally slow, none is slow. A wait of L / 2 or
 * more is *remembered* for four times its length, and for 10 L at most. The next such wait is
 * remembered for all 10 L, unless the last one was forgotten 10 L ago.
 *
 * The clocks leave out distances and the member's own pauses. But a member that pauses, or is far
 * from a majority, would be no better leader (Q6 in paxos/lease/lease_stretch.h). So such a
 * *lateness* of more than L / 5 is remembered for 4 L, as a delay below L / 2. It never makes a
 * member slow.
 *
 * A member that has lost the lead because of its links, or whose lease has expired, is *suspect*
 * for 30 L. The period doubles, up to 120 L, if that happens again within 120 L after its end. A
 * loss during the period only restarts it, because one fault costs the lead of several groups.
 *
 * Each member reports its *conditions* to all others, in this message:
 *
 *   offset  bytes  field
 *        0      8  TN_HEALTH_NOTE_KIND
 *        8      8  a set of conditions (common/base/condition_table.h). Unknown bits are ignored
 *       16  8 * n  the ids of the members to which the sender has no connection, or a bad link
 *
 * Reports may be lost, so the runtime repeats them. A report is valid until its connection ends.
 */
#ifndef TN_REPLICA_HEALTH_H
#define TN_REPLICA_HEALTH_H

#include <tenure/limits.h>
#include <tenure/types.h>

#include "common/base/buffer.h"
#include "common/base/conditions.h"
#include "common/node_base/note_kinds.h"
#include "common/base/span.h"
#include "node/replica/durable/free_space.h"

#define TN_HEALTH_NOTE_HEAD_BYTES 16U
#define TN_HEALTH_NOTE_BYTES_MAX (TN_HEALTH_NOTE_HEAD_BYTES + 8U * TN_MEMBERS_MAX)

#define TN_DELAY_MEMORY_LEASES 10U
#define TN_SUSPICION_LEASES_MIN 30U
#define TN_SUSPICION_LEASES_MAX 120U

/* A timer that is so late shows a process that is paused, throttled or busy. */
#define TN_LATE_TIMER_NS (25 * TN_MILLISECOND)

/* What a disk that hangs means for a group with a leader lease. */
enum tn__stall_verdict {
    TN_STALL_NONE = 0,     /* the disk works, as far as is known */
    TN_STALL_LEADS_ON,     /* no other member would be a better leader */
    TN_STALL_STANDS_ASIDE, /* this member does not campaign */
};

struct tn__wait_clock {
    bool is_waiting;
    tn_time since;   /* the start of the present wait; without one, the end of the last */
    tn_time last_ns; /* the length of the last wait */
    tn_time peak_ns; /* the remembered wait; valid before `forgotten_at` */
    tn_time forgotten_at;
};

struct tn__link_health {
    struct tn__wait_clock clock;
    tn_time distance_ns;   /* the least round trip of this connection */
    tn_time probe_ns;      /* the wait behind the last probe */
    tn_time probe_since;   /* when the oldest probe that no pong has followed was sent; 0: none */
    tn_time heard_at;      /* of the last control pong, or the start of the connection */
    uint64_t restart_word; /* of the process that has connected last */
};

/* What a member reports of its delays (replica_delays.h). Sets have the members by their places. */
struct tn__delay_report {
    tn_time write_ns; /* the delay of its disk */
    tn_time present_ns;
    tn_time remembered_ns;    /* at least `present_ns` */
    tn_member_set slow_links; /* by the remembered delays */
    tn_member_set tested;     /* they have confirmed a probe since it got the roster `version` */
    uint32_t version;
    bool is_suspect;
};

/* What the verdicts need to know of the cluster. */
struct tn__health_view {
    tn_time now;
    tn_time lease_ns;
    uint32_t self;
    tn_member_set peers; /* the connected ones */
    tn_member_set voters;
};

/* Starts zeroed. */
struct tn__health {
    struct tn__wait_clock disk;
    struct tn__link_health links[TN_MEMBERS_MAX];
    tn_time resumed_at; /* the end of the last pause of this process; 0: there was none */
    tn_time late_ns;    /* the last lateness; valid before `late_until` */
    tn_time late_until;
    tn_time suspect_until;     /* the end of the last period of suspicion; 0: there was none */
    uint32_t suspect_leases;   /* its length, in lease times */
    tn_member_set have_delays; /* members that have reported their delays since they connected */
    struct tn__delay_report delays[TN_MEMBERS_MAX]; /* or zeros. The own entry: the last one sent */

    /* This member's problems that are detected outside the replication code, such as a failed
     * backup. The I/O layer passes them to tn__replica_report_health(). */
    uint32_t of_world;
    bool is_stopping; /* this member has begun its orderly stop */
    struct tn__free_space space;
    uint32_t own;                      /* all conditions in the last report of this member */
    tn_member_set have_reported;       /* members that sent a health report since they connected */
    uint32_t reported[TN_MEMBERS_MAX]; /* each member's reported problems, by member index */
    /* The peers that each member reports as disconnected, or as behind a bad link. */
    tn_member_set unreached[TN_MEMBERS_MAX];
    /* Members that fail to store the feature level in use, and so drop this node's frames (U5). */
    tn_member_set below_level;

    tn_member_set have_group_reports; /* members that sent a group report (group_report.h) */
    struct tn__buffer group_reports[TN_MEMBERS_MAX];
    uint32_t tested;    /* the roster version for which it has last begun a test of its disk */
    uint32_t confirmed; /* the roster version in this member's last group report */
    uint32_t sent;      /* checksum of the last health and group reports sent */
};

/* Begin a wait, unless one is running. */
static inline void tn__wait_clock_start(struct tn__wait_clock *clock, tn_time now)
{
    clock->since = clock->is_waiting ? clock->since : now;
    clock->is_waiting = true;
}

static inline tn_time tn__wait_clock_age(const struct tn__wait_clock *clock, tn_time now)
{
    return clock->is_waiting ? now - clock->since : 0;
}

/* The wait has ended after `took_ns`. */
void tn__wait_clock_stop(struct tn__wait_clock *clock, tn_time took_ns, tn_time now,
                         tn_time lease_ns);

tn_time tn__health_disk_delay(const struct tn__health *health, tn_time now);
tn_time tn__health_link_delay(const struct tn__link_health *link, tn_time now);

/* Has a write waited for 2 L? */
static inline bool tn__health_disk_is_overdue(const struct tn__health *health, tn_time now,
                                              tn_time lease_ns)
{
    return tn__wait_clock_age(&health->disk, now) / 2 >= lease_ns;
}

/* Has it also taken twice as long as the last one? A disk that is always slow does not hang. */
static inline bool tn__health_disk_hangs(const struct tn__health *health, tn_time now,
                                         tn_time lease_ns)
{
    return tn__health_disk_is_overdue(health, now, lease_ns) &&
           tn__health_disk_is_overdue(health, now, health->disk.last_ns);
}

void tn__health_connected(struct tn__link_health *link, uint64_t restart_word, tn_time now,
                          tn_time lease_ns);
void tn__health_disconnected(struct tn__link_health *link);

/* A control pong has arrived. `least_ns` is the least round trip of the connection. */
void tn__health_heard(struct tn__link_health *link, tn_time least_ns, tn_time now);

/* The ping that was sent at `sent_at` has its pong. */
void tn__health_take_pong(struct tn__link_health *link, tn_time sent_at, tn_time now,
                          tn_time lease_ns);

/* This process has paused for `late_ns`, or its round trips to a majority take that long. */
void tn__health_note_lateness(struct tn__health *health, tn_time late_ns, tn_time now,
                              tn_time lease_ns);

void tn__health_begin_suspicion(struct tn__health *health, tn_time now, tn_time lease_ns);

/* The members of `known` whose delays in `judged_ns` are slow beside the voters' present ones. */
tn_member_set tn__delays_find_slow(const tn_time judged_ns[TN_MEMBERS_MAX],
                                   const tn_time present_ns[TN_MEMBERS_MAX], tn_member_set known,
                                   tn_member_set voters, tn_time lease_ns);

/* This member's report, without `tested` and `version`. */
struct tn__delay_report tn__health_own_delays(const struct tn__health *health,
                                              const struct tn__health_view *view);

/* The members that are slow beside `voters`, by their remembered delays. */
tn_member_set tn__health_slow_members(const struct tn__health *health,
                                      const struct tn__health_view *view, tn_member_set voters);

/* Discard a member's reports, because its connection has ended or its newer ones are dropped. */
static inline void tn__health_forget(struct tn__health *health, uint32_t place)
{
    health->delays[place] = (struct tn__delay_report){0};
    health->have_delays &= ~((tn_member_set)1 << place);
    health->have_reported &= ~((tn_member_set)1 << place);
    health->have_group_reports &= ~((tn_member_set)1 << place);
    health->below_level &= ~((tn_member_set)1 << place);
}

void tn__health_free(struct tn__health *health, const struct tn__memory *memory);

/* Write a health report, and return its length. `ids` has the members' ids by member index. */
size_t tn__health_note_write(uint8_t bytes[TN_HEALTH_NOTE_BYTES_MAX], uint32_t conditions,
                             const tn_node_id *ids, tn_member_set unreached);

bool tn__health_is_note(struct tn__span note);

/* Record the health report of the member with index `place`. `ids` has the ids of `count` members,
 * by member index. False: the report is malformed. */
[[nodiscard]] bool tn__health_take_note(struct tn__health *health, uint32_t place,
                                        const tn_node_id *ids, uint32_t count,
                                        struct tn__span note);

#endif
