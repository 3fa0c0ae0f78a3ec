/*
 * Health problems (*troubles*) that keep a member from working, or need an operator soon. From
 * TN_FEATURE_HEALTH on, each member reports its own to all others, in this message:
 *
 *   offset  bytes  field
 *        0      8  TN_HEALTH_NOTE_KIND
 *        8      8  a set of enum tn__trouble. Unknown bits are ignored
 *       16  8 * n  the ids of the members to which the sender has no connection, or a bad link
 *
 * Reports may be lost, so the runtime repeats them. A report is valid until its connection ends. No
 * safety rule depends on reports. They decide what operators are shown (etcd/probes.h), and when
 * the members change (members/planner.h).
 */
#ifndef TN_REPLICA_HEALTH_H
#define TN_REPLICA_HEALTH_H

#include <tenure/types.h>

#include "base/buffer.h"
#include "base/span.h"
#include "replica/durable/free_space.h"
#include "replica/durable/stall.h"

/* The message type of a health report. It is higher than the types of the other messages that
 * bypass the log (service/etcd_note.h, api/v1/api_hints.h), so that they do not collide. */
#define TN_HEALTH_NOTE_KIND 512U
#define TN_HEALTH_NOTE_HEAD_BYTES 16U
#define TN_HEALTH_NOTE_BYTES_MAX (TN_HEALTH_NOTE_HEAD_BYTES + 8U * TN_MEMBERS_MAX)

/* The health problems of a member, as bits of a set. health.c orders them by severity. */
enum tn__trouble {
    TN_TROUBLE_DAMAGED = 1 << 0, /* its log is damaged or has failed */
    /* The member has stopped applying log entries, for example because its software is too old. */
    TN_TROUBLE_HALTED = 1 << 1,
    TN_TROUBLE_DISK_FULL = 1 << 2,  /* a write has found no space, or TN_SPACE_FULL */
    TN_TROUBLE_DISK_FAULT = 1 << 3, /* its disk hangs, or a file can't be read or written */
    /* The member has not yet opened one of its replicated logs, or needs a snapshot to catch up. */
    TN_TROUBLE_BEHIND = 1 << 4,
    /* The member has just restarted. It does not vote on PaxosLease requests until the leases that
     * it voted for before the restart have expired. */
    TN_TROUBLE_RESTART_WAIT = 1 << 5,
    /* The member is connected, but has sent no health report yet. The observing node sets this bit
     * itself, and no report contains it. */
    TN_TROUBLE_UNKNOWN = 1 << 6,
    TN_TROUBLE_BACKUP = 1 << 7,      /* the member's last scheduled backup has failed */
    TN_TROUBLE_CERTIFICATE = 1 << 8, /* one of its certificates expires soon */
    /* Version 0.3.0 ignores the following bits. */
    TN_TROUBLE_STUCK = 1 << 9,         /* a state machine keeps failing at one slot */
    TN_TROUBLE_DISK_LOW = 1 << 10,     /* TN_SPACE_LOW */
    TN_TROUBLE_DISK_SMALL = 1 << 11,   /* TN_SPACE_SMALL */
    TN_TROUBLE_DROPS_WRITES = 1 << 12, /* X5: this witness has reached its bound */
    TN_TROUBLE_ISOLATED = 1 << 13,     /* its large messages reach no majority (give_way.h) */
    TN_TROUBLE_BAD_LINK = 1 << 14,     /* it has a majority, but one link loses long frames */
    TN_TROUBLES_END = 1 << 15,

    /* Mask of the serious problems. A member that has one does not count toward a healthy
     * quorum. */
    TN_TROUBLES_UNFIT =
        (TN_TROUBLE_BACKUP - 1) | TN_TROUBLE_STUCK | TN_TROUBLE_DISK_LOW | TN_TROUBLE_ISOLATED,
};

struct tn__health {
    /* This member's problems that are detected outside the replication code, such as a failed
     * backup. The I/O layer passes them to tn__replica_report_health(). */
    uint32_t of_world;
    struct tn__free_space space;
    uint64_t awaited_batch;            /* of the WAL, at the last periodic report; 0: none */
    struct tn__stall stall;            /* of that batch */
    uint32_t own;                      /* all troubles in the last report of this member */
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

/* Discard a member's reports, because its connection has ended. */
static inline void tn__health_forget(struct tn__health *health, uint32_t place)
{
    health->have_reported &= ~((tn_member_set)1 << place);
    health->have_group_reports &= ~((tn_member_set)1 << place);
    health->below_level &= ~((tn_member_set)1 << place);
}

void tn__health_free(struct tn__health *health, const struct tn__memory *memory);

/* The most serious health problem in a set; 0: the set is empty. */
uint32_t tn__trouble_worst(uint32_t troubles);

/* The API's name for the most serious health problem in a set; NULL: the set is empty. */
const char *tn__trouble_name(uint32_t troubles);

/* Describe the most serious health problem in a set, as words that follow a member's name ("has a
 * full disk"); NULL: the set is empty. */
const char *tn__trouble_text(uint32_t troubles);

/* Write a health report, and return its length. `ids` has the members' ids by member index. */
size_t tn__health_note_write(uint8_t bytes[TN_HEALTH_NOTE_BYTES_MAX], uint32_t troubles,
                             const tn_node_id *ids, tn_member_set unreached);

bool tn__health_is_note(struct tn__span note);

/* Record the health report of the member with index `place`. `ids` has the ids of `count` members,
 * by member index. False: the report is malformed. */
bool tn__health_take_note(struct tn__health *health, uint32_t place, const tn_node_id *ids,
                          uint32_t count, struct tn__span note);

#endif
