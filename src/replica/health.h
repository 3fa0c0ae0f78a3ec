/*
 * Troubles: what keeps a member from its work, or needs an operator soon. From
 * TN_FEATURE_HEALTH on, each member reports its own to all others, in a note of 16 bytes:
 *
 *   offset  bytes  field
 *        0      8  TN_HEALTH_NOTE_KIND
 *        8      8  a set of enum tn__trouble. Unknown bits are ignored
 *
 * Reports may be lost, so the world repeats them. One counts until its connection ends. No
 * protocol depends on them: they only decide what operators are told (etcd/probes.h).
 */
#ifndef TN_REPLICA_HEALTH_H
#define TN_REPLICA_HEALTH_H

#include <tenure/types.h>

#include "base/span.h"

/* Above the kinds of service/etcd_note.h and api/v1/api_hints.h. */
#define TN_HEALTH_NOTE_KIND 512U
#define TN_HEALTH_NOTE_BYTES 16U

/* The most serious one comes first. */
enum tn__trouble {
    TN_TROUBLE_DAMAGED = 1 << 0,      /* its log is damaged or has failed */
    TN_TROUBLE_HALTED = 1 << 1,       /* it executes nothing until an upgrade */
    TN_TROUBLE_DISK_FULL = 1 << 2,    /* it stores nothing */
    TN_TROUBLE_DISK_FAULT = 1 << 3,   /* its disk hangs, or a file can't be read or written */
    TN_TROUBLE_BEHIND = 1 << 4,       /* a log is not open yet, or needs a checkpoint */
    TN_TROUBLE_RESTART_WAIT = 1 << 5, /* it does not vote on leases yet */
    TN_TROUBLE_UNKNOWN = 1 << 6,      /* it is connected, and has not reported yet. Never sent */
    TN_TROUBLE_BACKUP = 1 << 7,       /* its last scheduled backup has failed */
    TN_TROUBLE_CERTIFICATE = 1 << 8,  /* one of its certificates expires soon */
    TN_TROUBLES_END = 1 << 9,

    /* The others can't count on a member with one of these. */
    TN_TROUBLES_UNFIT = TN_TROUBLE_BACKUP - 1,
};

struct tn__health {
    uint32_t of_world;                 /* this member's troubles that only its world can see */
    tn_member_set have_reported;       /* on their present connections */
    uint32_t reported[TN_MEMBERS_MAX]; /* by place */
};

/* The name of the most serious trouble in a set, as the API gives it; NULL: the set is empty. */
const char *tn__trouble_name(uint32_t troubles);

/* The same as the end of a sentence that begins with a member's name. */
const char *tn__trouble_text(uint32_t troubles);

void tn__health_note_write(uint8_t bytes[TN_HEALTH_NOTE_BYTES], uint32_t troubles);

bool tn__health_is_note(struct tn__span note);

/* Record the report of the member in this place. False: it is malformed. */
bool tn__health_take_note(struct tn__health *health, uint32_t place, struct tn__span note);

#endif
