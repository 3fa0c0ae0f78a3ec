/*
 * Health problems (*troubles*) that keep a member from working, or need an operator soon. From
 * TN_FEATURE_HEALTH on, each member reports its own to all others, in this message:
 *
 *   offset  bytes  field
 *        0      8  TN_HEALTH_NOTE_KIND
 *        8      8  a set of troubles (base/condition_table.h). Unknown bits are ignored
 *       16  8 * n  the ids of the members to which the sender has no connection, or a bad link
 *
 * Reports may be lost, so the runtime repeats them. A report is valid until its connection ends. No
 * safety rule depends on reports. They decide what operators are shown (base/conditions.h), and
 * when the members change (members/planner.h).
 */
#ifndef TN_REPLICA_HEALTH_H
#define TN_REPLICA_HEALTH_H

#include <tenure/types.h>

#include "base/buffer.h"
#include "base/conditions.h"
#include "base/span.h"
#include "replica/durable/free_space.h"
#include "replica/durable/stall.h"

/* The message type of a health report. It is higher than the types of the other messages that
 * bypass the log (service/etcd_note.h, api/v1/api_hints.h), so that they do not collide. */
#define TN_HEALTH_NOTE_KIND 512U
#define TN_HEALTH_NOTE_HEAD_BYTES 16U
#define TN_HEALTH_NOTE_BYTES_MAX (TN_HEALTH_NOTE_HEAD_BYTES + 8U * TN_MEMBERS_MAX)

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

/* Write a health report, and return its length. `ids` has the members' ids by member index. */
size_t tn__health_note_write(uint8_t bytes[TN_HEALTH_NOTE_BYTES_MAX], uint32_t troubles,
                             const tn_node_id *ids, tn_member_set unreached);

bool tn__health_is_note(struct tn__span note);

/* Record the health report of the member with index `place`. `ids` has the ids of `count` members,
 * by member index. False: the report is malformed. */
bool tn__health_take_note(struct tn__health *health, uint32_t place, const tn_node_id *ids,
                          uint32_t count, struct tn__span note);

#endif
