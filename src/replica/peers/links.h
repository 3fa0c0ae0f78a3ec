/*
 * What a member knows about its bulk connections, for S4 (give_way.h) and the planner.
 * replica_links.h has the messages. No safety rule depends on it. L is the lease time.
 *
 * A *probe* is a long frame without content. It waits behind all that was sent before it. From
 * TN_FEATURE_DELAYS on it has a *stamp*, and the receiver returns a *receipt* with the newest stamp
 * and the number of bytes that have arrived. So the sender knows how *late* its probes are. A slow
 * link must not fill up with probes, so no third one is sent while two may be under way. A bulk
 * ping goes in its place, and the probe follows the pong (base/bulk_pings.h).
 *
 * A link's *probe time* is how long it needs for the bytes of one probe, beyond its distance. It is
 * a delay (delays.h), and shows a slow link that carries only short frames so far. A probe that is
 * late by L / 2 may have met a pause, or a queue. So a second one follows, and its time is shared
 * among all bytes that the link has delivered meanwhile. A time of L / 8 or more is measured again
 * after 5 L.
 *
 * Pure. Sets have the members by their places.
 */
#ifndef TN_REPLICA_LINKS_H
#define TN_REPLICA_LINKS_H

#include <stdbool.h>

#include <tenure/limits.h>
#include <tenure/types.h>

#include "base/bulk_pings.h"
#include "replica/peers/speed_tests.h"

/* The length of a probe's frame. It exceeds a jumbo packet. */
#define TN_PROBE_BYTES 10240U

struct tn__receipt {
    uint64_t stamp;    /* the newest that has arrived from the receiver of this receipt */
    uint64_t received; /* the bytes that have arrived from it, since the start of the process */
    tn_time late_ns;   /* of the sender's probes to it */
    struct tn__speed_request request; /* only release 0.5.0 sends one */
    uint64_t test_id;                 /* the last one that it has asked for */
    tn_member_set passed;             /* of that test */
};

struct tn__probe_timing {
    uint64_t stamp;    /* of the probe that is being timed; 0: none is */
    uint64_t received; /* by the last receipt before that probe */
    uint64_t measured; /* the stamp of the probe that has given `probe_ns` */
    tn_time probe_ns;  /* the probe time */
    bool was_late;     /* the last probe was late, and a second one must follow */
};

/* The two directions between this member and another one. Times of 0 mean never. */
struct tn__bulk_link {
    tn_time heard_at;     /* when a frame as long as a probe has last arrived, or such a part */
    tn_time busy_at;      /* the same for a longer one */
    tn_time part_at;      /* when a part of an unfinished frame has last arrived */
    tn_time probed_at;    /* when the member was last sent a probe */
    uint64_t received;    /* the bytes of whole frames that have arrived */
    uint64_t partial;     /* those of the frame that is arriving */
    uint64_t arrived;     /* the newest stamp that has arrived */
    uint64_t sent;        /* the newest stamp that was sent */
    uint64_t sent_before; /* the one before that */
    tn_time unconfirmed_since;  /* about when the oldest probe without a receipt was sent */
    struct tn__receipt receipt; /* the member's last one, */
    tn_time receipt_at;         /* and when it came */
    bool owes_probe;            /* a bulk ping was sent in place of one */
    struct tn__probe_timing timing;
    struct tn__speed_test test; /* that the member has asked for */
};

/* Starts zeroed. */
struct tn__bulk_links {
    struct tn__bulk_link to[TN_MEMBERS_MAX];
    struct tn__bulk_pings pings;
    uint64_t stamp;          /* the last one. It is the time of sending, but never repeats */
    uint32_t roster_version; /* for which the links are tested */
    uint64_t roster_stamp;   /* the last stamp before that roster; valid with a version */
};

/* A part of a frame has arrived, `bytes` so far; or a whole frame. */
void tn__bulk_links_arriving(struct tn__bulk_links *links, uint32_t member, uint64_t bytes,
                             bool is_whole, tn_time now);

/* Is at most one probe to the member still under way? */
bool tn__bulk_links_may_probe(const struct tn__bulk_links *links, uint32_t member);

/* A probe is sent to the member. Returns its stamp. */
uint64_t tn__bulk_links_stamp(struct tn__bulk_links *links, uint32_t member, tn_time now);

/* For how long a probe has had no receipt; 0: each one has. */
tn_time tn__bulk_link_lateness(const struct tn__bulk_link *link, tn_time now);

/* The receipt for a member. */
struct tn__receipt tn__bulk_links_receipt(const struct tn__bulk_links *links, uint32_t member,
                                          tn_time now);

void tn__bulk_links_take_receipt(struct tn__bulk_links *links, uint32_t member,
                                 const struct tn__receipt *receipt, tn_time now);

/* Call this after a receipt was taken. */
void tn__bulk_link_time_probe(struct tn__bulk_link *link, tn_time distance_ns, tn_time lease_ns,
                              tn_time now);

/* The least time between the last probe and one that measures the probe time. TN_TIME_NEVER: none
 * is needed. `is_untested`: the present roster needs one. */
tn_time tn__bulk_link_timing_gap(const struct tn__bulk_link *link, bool is_untested,
                                 tn_time lease_ns);

/* The members whose probe time was measured since the roster `roster_version`. */
tn_member_set tn__bulk_links_tested(const struct tn__bulk_links *links);

void tn__bulk_links_disconnected(struct tn__bulk_links *links, uint32_t member);

#endif
