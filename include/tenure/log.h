/* The log machine: the protocol of one replicated log (Multi-Paxos, docs/internals/log.md).
 *
 * Most programs use group.h instead, which runs this machine with sockets, files and threads. They
 * need from this file struct tn_log_status, struct tn_log_notice and their enums.
 *
 * One struct tn_log is one group at one node. It does no I/O, reads no clock, starts no threads and
 * allocates no memory. The caller passes events to it and carries out the effects, as for the lease
 * machine (event.h).
 *
 * Values. The machine does not get the bytes of a value, only a handle, a length and a digest. The
 * caller keeps the bytes until the machine returns the handle in `forgets`. The machine keeps the
 * latest slots in memory. When another member needs an older slot, the machine asks the caller to
 * read it from disk (struct tn_log_load).
 *
 * Order. Send a message only when the write with the number `after` is durable. A leader's ACCEPT
 * has no such number, so it is sent while the leader writes to its own disk (N3). The leader's own
 * vote is a message to itself. It has a number, so it counts only when the leader's write is
 * durable.
 *
 * The rule names in brackets (V1, N2, C3 ...) are those of docs/internals/log.md. */
#ifndef TENURE_LOG_H
#define TENURE_LOG_H

#include <tenure/export.h>
#include <tenure/sizes.h>
#include <tenure/types.h>

#ifdef __cplusplus
extern "C" {
#endif

struct tn_log; /* Opaque. */

/* ---- Ballots --------------------------------------------------------------------------------- */

/* A ballot of the log. Ballots are compared by mode number, token, attempt, node and restart word,
 * in this order (N1). All zero means no ballot. */
struct tn_log_ballot {
    uint64_t token;        /* LEASED: the leader's fencing token; FREE: 0 */
    uint64_t attempt;      /* 1, 2, 3 ... */
    uint64_t restart_word; /* of the proposing node since its last start */
    uint32_t mode_number;  /* rises with each change of the group's mode */
    tn_node_id node;
    uint16_t reserved;
};

/* Negative, zero or positive as a is below, equal to or above b. */
static inline int tn_log_ballot_compare(struct tn_log_ballot a, struct tn_log_ballot b)
{
    if (a.mode_number != b.mode_number) {
        return a.mode_number < b.mode_number ? -1 : 1;
    }
    if (a.token != b.token) {
        return a.token < b.token ? -1 : 1;
    }
    if (a.attempt != b.attempt) {
        return a.attempt < b.attempt ? -1 : 1;
    }
    if (a.node != b.node) {
        return a.node < b.node ? -1 : 1;
    }
    if (a.restart_word != b.restart_word) {
        return a.restart_word < b.restart_word ? -1 : 1;
    }
    return 0;
}

static inline bool tn_log_ballot_equal(struct tn_log_ballot a, struct tn_log_ballot b)
{
    return ((a.token ^ b.token) | (a.attempt ^ b.attempt) | (a.restart_word ^ b.restart_word) |
            (a.mode_number ^ b.mode_number) | (uint64_t)(a.node ^ b.node)) == 0;
}

static inline bool tn_log_ballot_is_none(struct tn_log_ballot ballot)
{
    return ballot.node == 0;
}

/* ---- Values and entries ---------------------------------------------------------------------- */

enum tn_log_value_kind {
    TN_LOG_VALUE_NONE = 0,
    TN_LOG_VALUE_NOOP,          /* an empty value, for a slot without one (N2) */
    TN_LOG_VALUE_PAYLOAD,       /* a proposed value with its header */
    TN_LOG_VALUE_CONFIGURATION, /* members and mode from slot i + window on (G2) */
};

enum tn_log_mode {
    TN_LOG_MODE_LEASED = 1, /* the owner of the group's lease is the leader (N1) */
    TN_LOG_MODE_FREE,       /* no lease: any member that has a proposal can become the leader */
};

/* The value of a slot. Two values are the same if all fields but the handles are equal. */
struct tn_log_value {
    uint64_t handle;        /* the caller's number for the bytes; 0: no bytes */
    uint32_t bytes;         /* length of the payload */
    uint32_t digest;        /* CRC-32C of the payload */
    tn_member_set voters;   /* CONFIGURATION */
    tn_member_set learners; /* CONFIGURATION */
    uint32_t version;       /* CONFIGURATION: version of the membership, higher each time */
    uint32_t window_slots;  /* CONFIGURATION: alpha from then on; 0: as before */
    uint8_t kind;           /* enum tn_log_value_kind */
    uint8_t mode;           /* CONFIGURATION: enum tn_log_mode from then on; 0: as before */
    uint8_t reserved[6];
};

struct tn_log_entry {
    uint64_t slot;               /* 1, 2, 3 ... */
    struct tn_log_ballot ballot; /* the ballot that accepted it; FORWARD: none */
    struct tn_log_value value;
};

/* The members of a group and its mode, from a slot on (G2). */
struct tn_log_configuration {
    uint64_t first_slot; /* governs from here on */
    tn_member_set voters;
    tn_member_set learners;
    uint32_t version;
    uint32_t window_slots; /* alpha */
    uint32_t mode;         /* enum tn_log_mode */
    uint32_t mode_number;
};

/* The configurations that may govern the slots above a committed prefix, by rising first slot. A
 * slot is governed by the last one whose first_slot is not above it. */
struct tn_log_configurations {
    uint32_t count;
    /* 1: the log has recorded its window and mode, so they do not come from the options (G7).
     * The record is a CONFIGURATION with both of them: the one that founds the group, or the
     * first one of version 0. */
    uint32_t recorded;
    struct tn_log_configuration list[TN_LOG_CONFIGURATIONS_MAX];
};

/* ---- Messages -------------------------------------------------------------------------------- */

enum tn_log_message_kind {
    TN_LOG_PREPARE =
        1,            /* V1: ballot; slot: report from here on; committed, retained: the sender's */
    TN_LOG_PROMISE,   /* V1 agree: ballot; slot: the page begins here; slot_end: it covers all
                         below; flag LAST_PAGE; entries: accepted and not known committed */
    TN_LOG_ABORT,     /* V1, V2 abort: ballot: the refused one; promised: the promise */
    TN_LOG_SUGGEST,   /* V1 suggest: ballot: the refused one; promised: the first incarnation's */
    TN_LOG_ACCEPT,    /* V2: ballot; entries: one run of slots, all under the ballot */
    TN_LOG_ACCEPTED,  /* V2: ballot; slot .. slot_end - 1: durably accepted under it */
    TN_LOG_HEARTBEAT, /* C1: ballot; committed; accepted: the highest slot proposed; stamp: echo
                         of the receiver's own, for the age of its stale reads; id: comes back;
                         slot: a majority of the voters has stored every slot up to here, and
                         knows after a start that it is committed (G3) */
    TN_LOG_HEARTBEAT_ANSWER, /* ballot; committed; accepted: the highest slot accepted; stamp; id;
                                slot: the same of this member alone */
    TN_LOG_FETCH,            /* C2: slot: the first wanted; slot_end: one past the last */
    TN_LOG_FETCHED,     /* C2: entries, all committed; flag BELOW_RETAINED: take a checkpoint */
    TN_LOG_FORWARD,     /* N4: id: number of the first proposal; entries: values, slot 0; stamp:
                           rises with each forward of the sender, over its restarts too; ballot:
                           node and restart word of the receiver, so that it never accepts a copy
                           again after a restart; slot: the number of the proposal that the
                           receiver must have taken before these, or 0 (N8) */
    TN_LOG_ASSIGNED,    /* N4: id, count; slot: of the first one; ballot; stamp: of the forward */
    TN_LOG_REFUSED,     /* N4: id, count; reason: refused before proposing; stamp */
    TN_LOG_READ,        /* Reads 3: id of the round, fresh for each try */
    TN_LOG_READ_ANSWER, /* Reads 3: id; accepted: the highest slot accepted; committed; ballot: of a
                           leader, which sends `committed` under it (C1) */
    TN_LOG_RESOLVE,     /* Reads 3: slot: a reader waits for it, fill up to here */
    TN_LOG_LEASE_ASK,   /* R1: id: never used before; the sender asks the leader for a read lease */
    TN_LOG_LEASE_GRANT, /* R2: ballot; id: of the request; slot: reads must see all up to here;
                           stamp: how long it lasts, from before the request was sent */
    TN_LOG_LEASE_END,   /* R6: ballot: this leader asks for the end of the receiver's read lease */
    TN_LOG_LEASE_ENDED, /* R6: ballot: of the leader that has asked */
    /* K2. Not for the log machine: the caller copies checkpoint files with them */
    TN_LOG_CHECKPOINT_ASK,   /* pieces slot .. slot_end - 1 of the file `id`; 0: of one above
                              committed */
    TN_LOG_CHECKPOINT_PIECE, /* id; slot: number of the piece; one entry: its bytes; none: it has no
                                such file */
    /* G7, S4. Not for the log machine either. count: the sender's settings; slot: the last one that
     * it has executed, or 0 if it can't lead */
    TN_LOG_STATUS_QUERY, /* the receiver answers with a STATUS */
    TN_LOG_STATUS,
    /* N9, N10. Only the nodes of node.h begin these two exchanges */
    TN_LOG_RECALL, /* stamp: take no forward up to this one any more; ballot: as in a FORWARD */
    TN_LOG_RECALL_ANSWER, /* stamp: of the RECALL; checksum: that of the newest forward of which
                             a value may have been taken; id: of the first one that waits, or 0 */
    TN_LOG_CLOSING,       /* the sender is about to close the group; id: comes back */
    TN_LOG_CLOSING_ANSWER,
    TN_LOG_MESSAGE_KINDS_END,
};

enum tn_log_message_flag {
    TN_LOG_FLAG_LAST_PAGE = 1,
    TN_LOG_FLAG_BELOW_RETAINED = 2,
    TN_LOG_FLAG_MUTE = 8,     /* HEARTBEAT_ANSWER: this member does not vote now (W3, W4) */
    TN_LOG_FLAG_AWAITED = 16, /* HEARTBEAT_ANSWER: somebody waits for each commit here (C1) */
    TN_LOG_FLAG_DIVERGED = 4, /* HEARTBEAT: C3, a majority's chain differs from the receiver's */
};

/* The meaning of `count` depends on the kind. It is 0 in the kinds that are not named here.
 *
 *   ASSIGNED, REFUSED     The number of proposals, from `id` on: 1 to TN_LOG_RUN_MAX.
 *   HEARTBEAT             0 in a group without witnesses. Otherwise `count >> 1` is a member set:
 *                         the full members that keep up, or have stored each committed slot (X5).
 *                         Bit 0 is only for a witness that gets configurations in the entries. It
 *                         is their field `recorded` (struct tn_log_configurations).
 *   STATUS_QUERY, STATUS  The sender's settings (G7). Bits 0 to 3 have the binary logarithm of
 *                         `window_slots`, bits 4 and 5 the mode, and the higher bits the index of
 *                         the lease table.
 *   PREPARE               The log machine sends 0. A node of node.h writes its settings here if a
 *                         lease elects the group's leader. The receiving node clears them before
 *                         its log machine gets the message. */
struct tn_log_message {
    uint64_t after;         /* out: send it when this write is durable; 0: at once */
    tn_member_set to;       /* out: the receivers; may include this node itself */
    uint32_t group;         /* the group's id; the caller sets and checks it */
    uint8_t kind;           /* enum tn_log_message_kind */
    uint8_t flags;          /* enum tn_log_message_flag */
    uint8_t from;           /* in: index of the sender */
    uint8_t reason;         /* REFUSED: enum tn_log_reason */
    uint32_t count;         /* see above */
    uint32_t entries_first; /* out: in effects->entries; in: in event->entries */
    uint32_t entries_count;
    struct tn_log_ballot ballot;
    struct tn_log_ballot promised;
    uint64_t slot;
    uint64_t slot_end;
    uint64_t committed;     /* the sender's committed prefix */
    uint64_t retained;      /* the lowest slot the sender can still serve */
    uint64_t accepted;      /* the highest slot accepted (or proposed), any ballot */
    uint64_t id;            /* of a read round, or of the first proposal */
    uint64_t checksum_slot; /* C3: `checksum` is the chain over slots 1 .. checksum_slot */
    uint64_t checksum;
    uint64_t stamp; /* a time on the clock of the node that set it */
};

/* ---- Records --------------------------------------------------------------------------------- */

enum tn_log_record_kind {
    TN_LOG_RECORD_PROMISE = 1, /* promise := ballot */
    TN_LOG_RECORD_ACCEPT,      /* promise := ballot; entries accepted under it */
    TN_LOG_RECORD_LEARN,       /* entries known to be committed; the promise stays (V3). The store
                                  writes accepted entries so, too, when it moves them */
    TN_LOG_RECORD_STATE,       /* restated by a new segment: promise, committed, checksum, retained
                                  and configurations, as the store found them (W1) */
};

/* One write to the disk, for one group. `write` is its number: 1, 2, 3 ... since the start. Writes
 * must become durable in this order. */
struct tn_log_record {
    uint64_t write;
    uint32_t group;
    uint8_t kind; /* enum tn_log_record_kind */
    uint8_t reserved[3];
    uint32_t entries_first;
    uint32_t entries_count;
    struct tn_log_ballot ballot;
    uint64_t committed; /* all slots up to this one were committed then; helps recovery */
    uint64_t checksum;  /* C3: over these slots */
    /* K2: a checkpoint of another member has taken the place of all slots up to here. What older
     * records say of them counts no more. Only in a LEARN without entries; 0: there was none. */
    uint64_t passed;
};

/* ---- Notices --------------------------------------------------------------------------------- */

enum tn_log_notice_kind {
    TN_LOG_NOTICE_STATE = 1, /* the role or state changed: see tn_log_status() */
    TN_LOG_NOTICE_ASSIGNED,  /* proposals number .. number + count - 1 went into slot, slot + 1 ...
                                under `ballot`; they are resolved when those slots are committed */
    TN_LOG_NOTICE_REFUSED,   /* proposals from `number` on were refused: they have no effect */
    TN_LOG_NOTICE_LOST,      /* forwarded proposals from `number` on: the outcome is unknown */
    TN_LOG_NOTICE_READ,      /* read `number` may be answered once `slot` is applied */
    TN_LOG_NOTICE_READ_FAILED,
    TN_LOG_NOTICE_INCIDENT,          /* a problem for an operator: `reason`, `node`, `slot` */
    TN_LOG_NOTICE_CHECKPOINT_NEEDED, /* no member has `slot` any more: a checkpoint is needed */
    TN_LOG_NOTICE_LEASES_ENDED,      /* R6: after LET_GO: no member holds a read lease any more */
};

enum tn_log_reason {
    TN_LOG_REASON_NONE = 0,
    TN_LOG_REASON_BUSY,           /* too many proposals or bytes wait (N6) */
    TN_LOG_REASON_NO_LEADER,      /* no leader is known, or its leadership has ended */
    TN_LOG_REASON_NOT_LEADER,     /* the member asked is not the leader */
    TN_LOG_REASON_CANCELLED,      /* the caller has cancelled the proposal */
    TN_LOG_REASON_DUPLICATE_NODE, /* two processes run as the same node (V1) */
    TN_LOG_REASON_DIVERGED,       /* this node's committed values differ from a majority's (C3) */
    TN_LOG_REASON_PEER_DIVERGED,  /* those of another member differ (C3) */
    TN_LOG_REASON_DISK_FAILED,    /* a write has failed, so this node does not vote (V2) */
    TN_LOG_REASON_DISK_FULL,      /* no space left (W4) */
    TN_LOG_REASON_DAMAGED,        /* the log is damaged: no votes until it is repaired (W3) */
    TN_LOG_REASON_STOPPED,        /* the group has stopped at this node */
};

struct tn_log_notice {
    uint8_t kind;   /* enum tn_log_notice_kind */
    uint8_t reason; /* enum tn_log_reason */
    tn_node_id node;
    uint32_t count;
    uint64_t number; /* of the first proposal, or of the read */
    uint64_t slot;
    struct tn_log_ballot ballot;
};

/* A member needs slots that are no longer in memory (C2). The caller reads them from disk and sends
 * them to `to` in a FETCHED message: in order, from `slot` on, as many as fit. */
struct tn_log_load {
    tn_member_set to;
    uint32_t reserved;
    uint64_t slot;
    uint64_t slot_end;
};

/* ---- Events ---------------------------------------------------------------------------------- */

enum tn_log_event_kind {
    TN_LOG_EVENT_MESSAGE = 1,  /* `message`, and its entries in `entries` */
    TN_LOG_EVENT_TIMER,        /* tn_log_deadline() has come; allowed at any other time too.
                                  `number` 1: state was read by tn_log_reads() since the last one */
    TN_LOG_EVENT_WRITTEN,      /* all records up to number `number` are durable */
    TN_LOG_EVENT_WRITE_FAILED, /* a write has failed: the node votes no more until a restart (V2) */
    TN_LOG_EVENT_PROPOSE,      /* entries: values of proposals `number`, number + 1 ... (N5) */
    TN_LOG_EVENT_CANCEL,    /* proposal `number`: drop it if it was not proposed or forwarded yet */
    TN_LOG_EVENT_READ,      /* read `number`: a barrier for a quorum read that begins now.
                               `token` 1: the node asks for no read lease because of it */
    TN_LOG_EVENT_TENURE,    /* N1: this node owns the group's lease until `deadline`, under
                               `token`; deadline 0: it owns it no more */
    TN_LOG_EVENT_LEADER,    /* `from` probably owns the group's lease */
    TN_LOG_EVENT_CONNECTED, /* a connection to the member `from` was made */
    TN_LOG_EVENT_APPLIED,   /* the state machines have executed every slot up to `number` */
    TN_LOG_EVENT_STORE_FULL, /* W4: `number` 1: no space; 0: space is back */
    TN_LOG_EVENT_AWAITED,    /* C1: `number` 1: somebody waits for each commit here; 0: nobody */
    TN_LOG_EVENT_RETAIN, /* K1: the store is to drop the slots below `number`, which a checkpoint
                                has. It does so when the records of this step are durable */
    TN_LOG_EVENT_LET_GO, /* R6: this node is about to release the group's lease */
    TN_LOG_EVENT_CHECKPOINT, /* K2: the state machines were loaded from another member's checkpoint:
                                `recovered`. The store drops all slots up to its `committed` */
    TN_LOG_EVENT_MEMBER,     /* the place `from` has another member: `number` is its id; 0: none */
    TN_LOG_EVENT_FOUND,      /* G5: another log has decided slot 1: `entries` has it */
    TN_LOG_EVENT_CRASHED,    /* R8: the process `restart_word` of the member `from` has ended */
    TN_LOG_EVENT_LEFT,    /* N4: `from` has released the group's lease, or its connection has ended.
                          `number` is 0 */
    TN_LOG_EVENT_RESOLVE, /* N4: a proposal waits for slot `number`: have the log filled so far */
    TN_LOG_EVENT_PROPOSE_FIRST, /* S1: as PROPOSE, for one value. If this node leads, the value gets
                                   a slot before all proposals that wait. A full queue takes it */
    TN_LOG_EVENT_DISCARD,       /* G10: this node has left the group. A record voids the committed
                             slots, so that no restart finds them. `number` is 0 */
};

struct tn_log_event {
    uint32_t kind; /* enum tn_log_event_kind */
    uint32_t from; /* CONNECTED, LEADER, MEMBER, CRASHED: a member's place */
    tn_time now;   /* read the clock after the event's bytes were read */
    uint64_t random;
    uint64_t number;
    uint64_t token;
    tn_time deadline;
    uint64_t restart_word;                /* MESSAGE: of the sender; CRASHED: of the process */
    const struct tn_log_message *message; /* valid until the step returns */
    const struct tn_log_entry *entries;   /* valid until the step returns */
    /* CHECKPOINT: `committed`, `checksum` and `configurations` are used. Valid until the step
     * returns */
    const struct tn_log_recovered *recovered;
    uint32_t entries_count; /* at most TN_LOG_RUN_MAX */
    uint32_t reserved;
};

/* ---- Effects --------------------------------------------------------------------------------- */

/* The output of one step. The caller owns the struct, and each step overwrites it. Records,
 * messages and the commit refer to ranges of `entries`. Carry the effects out in this order: write
 * the records, send the messages, execute the committed entries, handle the notices, load, and then
 * forget.
 *
 * References. The caller counts the references to each handle. Each entry of an event or of
 * tn_log_restore() gives one reference to the machine. The machine returns it in `forgets`, at once
 * or later. If the caller still needs the bytes after the step, to write, send or execute them, it
 * must add its own reference before it processes `forgets`. */
struct tn_log_effects {
    uint32_t entries_count;
    uint32_t records_count;
    uint32_t messages_count;
    uint32_t notices_count;
    uint32_t loads_count;
    uint32_t forgets_count;
    uint32_t commit_first; /* the entries that are committed now, in order, without gaps */
    uint32_t commit_count;
    struct tn_log_record records[TN_LOG_EFFECT_RECORDS_MAX];
    struct tn_log_message messages[TN_LOG_EFFECT_MESSAGES_MAX];
    struct tn_log_notice notices[TN_LOG_EFFECT_NOTICES_MAX];
    struct tn_log_load loads[TN_LOG_EFFECT_LOADS_MAX];
    uint64_t forgets[TN_LOG_EFFECT_FORGETS_MAX];
    struct tn_log_entry entries[TN_LOG_EFFECT_ENTRIES_MAX];
};

/* ---- The machine ----------------------------------------------------------------------------- */

/* Set the struct to zero, then set the fields you need. Zero means the default, in brackets. All
 * fields but `self` and `restart_word` must be equal at all members. */
struct tn_log_options {
    tn_node_id nodes[TN_LOG_NODES_MAX]; /* the members by place; 0: the place is free */
    uint16_t self;                      /* this node's index */
    uint32_t nodes_count;
    tn_member_set voters;   /* of the first configuration. [all nodes] */
    uint32_t version;       /* of the first configuration. Earlier ones in the log are void. [1;
                               unfounded: 0] */
    tn_member_set learners; /* members that do not vote (C4). [none] */
    uint32_t unfounded;     /* G5: 1: another log decides slot 1, a configuration that names the
                               first members. Until then the group has none. [0] */
    uint32_t since; /* E12: in a configuration of an earlier version the place of this node means
                       another member, which has left. [0] */
    uint32_t group; /* the id of the group */
    uint32_t mode;  /* enum tn_log_mode. [LEASED] */
    uint32_t mode_number;  /* [1] */
    uint32_t window_slots; /* alpha, a power of two, 8 to TN_LOG_WINDOW_MAX. [1024] */
    uint32_t retain_slots; /* slots in memory for members that are behind: at most this many,
                               a power of two, at least 2 * window_slots. [4 * window_slots] */
    uint32_t waiting_max;  /* N6: proposals waiting to be proposed. [4 * window_slots] */
    uint32_t drift_ppm;    /* the largest error of a clock's rate, as of the group's lease. [500] */
    uint64_t window_bytes; /* bytes of values in flight. [64 MiB] */
    uint64_t retain_bytes; /* bytes of committed values in memory. [64 MiB] */
    uint64_t waiting_bytes;    /* bytes of waiting proposals (N6). [64 MiB] */
    uint64_t peer_bytes;       /* bytes sent to one member without an answer: a slow member
                                  does not delay the others. [8 MiB] */
    uint64_t fetch_bytes;      /* bytes to request at once when behind (C2). [1 MiB] */
    tn_time heartbeat_ns;      /* between heartbeats while slots are in flight (C1). [50 ms] */
    tn_time idle_heartbeat_ns; /* between heartbeats otherwise. [1 s] */
    tn_time resend_ns;         /* send a message again without an answer after this. [200 ms] */
    tn_time election_ns;     /* FREE: replace a leader that has sent nothing for this long. [1 s] */
    tn_time back_off_ns;     /* the longest random wait before the next election. [100 ms] */
    uint32_t majority_reads; /* 1: each read asks a majority, for clocks that may go wrong by more
                                than drift_ppm. [0: no member asks that has a lease] */
    uint32_t reserved;
    uint64_t restart_word; /* a new one at each start of the node. Required. */
};

/* N4: the newest forward that a member has sent to this one. */
struct tn_log_forwarded {
    uint64_t restart_word; /* the member's latest one */
    uint64_t stamp;        /* 0: it has sent none since that start */
    tn_node_id node;       /* of the member; 0: there was none at this place */
    uint16_t reserved[3];
};

/* The state of this group as found on the disk at the start. All zero means a new group. */
struct tn_log_recovered {
    struct tn_log_ballot promise;
    uint64_t committed; /* all slots up to this one are committed, and on this disk */
    uint64_t checksum;  /* over these slots */
    uint64_t retained;  /* the first slot in the log; 1 in a new group */
    uint64_t passed;    /* K2: the slots whose place a checkpoint has taken, if the log may not say
                           so yet */
    uint64_t applied;   /* all state machines have stored the effects up to this slot */
    uint32_t damaged;   /* W3: answers no Prepare, counts nowhere. 1: slots may be missing; 2: the
                           promise too, then it never votes again (V4) */
    uint32_t reserved;
    uint64_t damaged_upto; /* votes again once every slot up to here is committed and fetched; it
                              is raised by what peers report */
    /* Those that may govern a slot above `committed`. Count 0: the group has never changed, and the
     * options name the members (G2). */
    struct tn_log_configurations configurations;
    /* By the member's place. Only if this process had the group open before: see
     * tn_log_forwarded(). */
    struct tn_log_forwarded forwarded[TN_LOG_NODES_MAX];
};

/* Fill in the defaults and check all options. On an error, `why` (may be NULL) gets a text with the
 * wrong field and what to do. Errors: TN_ERROR_INVALID. */
TN_SIZED int tn_log_options_complete(struct tn_log_options *options, char *why, size_t why_size);

/* Return how many bytes tn_log_init() needs. Call tn_log_options_complete() first. */
TN_SIZED size_t tn_log_size(const struct tn_log_options *options);

/* Make a machine in `memory`. The memory must have tn_log_size() bytes, all zero, and be aligned to
 * 64 bytes. The caller owns it and frees it after the last call.
 *
 * Then call tn_log_restore() for each entry on the disk above recovered->committed, in the order in
 * which they were written. A later entry replaces an earlier one of the same slot. You can also
 * restore entries below, so that other members get them from memory. */
TN_SIZED struct tn_log *tn_log_init(void *memory, const struct tn_log_options *options,
                                    const struct tn_log_recovered *recovered, tn_time now);

/* Give the machine one entry from the disk, before the first step. If this returns false, the entry
 * does not fit into memory, and the caller still owns its handle. `*forgotten` gets another handle
 * that the caller must release, or 0. */
TN_EXPORT bool tn_log_restore(struct tn_log *log, const struct tn_log_entry *entry,
                              uint64_t *forgotten);

/* Process one event and fill in the effects. This function cannot fail. */
TN_EXPORT void tn_log_step(struct tn_log *log, const struct tn_log_event *event,
                           struct tn_log_effects *effects);

/* Return when the machine needs the next TN_LOG_EVENT_TIMER, or TN_TIME_NEVER. The time is in the
 * past if work is left over. */
TN_EXPORT tn_time tn_log_deadline(const struct tn_log *log);

/* The state of a group at one member. Members in the states RECOVERING to UPDATING lead. */
enum tn_log_state {
    TN_LOG_STATE_FOLLOWER = 1,      /* votes, does not lead */
    TN_LOG_STATE_RECOVERING,        /* a new leader asks the others for their slots */
    TN_LOG_STATE_UPDATING_PREVIOUS, /* a new leader completes the slots it has found (M3) */
    TN_LOG_STATE_ACTIVE,            /* the leader is ready (M4), no slots are in flight */
    TN_LOG_STATE_UPDATING,          /* the leader is ready, slots are in flight */
    TN_LOG_STATE_DAMAGED,           /* the log is damaged: learns, does not vote (W3) */
    TN_LOG_STATE_STOPPED,           /* the disk has failed, or values differ: no part any more */
    TN_LOG_STATE_BEHIND,            /* needs slots that no member has any more: executes nothing */
};

#define TN_LOG_COUNTER_TABLE(X)                                                                    \
    X(prepares, "Phase 1 rounds begun")                                                            \
    X(promises, "promises given (V1 agree)")                                                       \
    X(aborts, "ballots refused: a higher one is promised (V1, V2 abort)")                          \
    X(suggests, "ballots refused: another process runs as the same node (V1)")                     \
    X(accepts, "slots accepted (V2)")                                                              \
    X(proposed, "slots proposed")                                                                  \
    X(noops, "empty slots filled (N2)")                                                            \
    X(reproposed, "slots proposed again after Phase 1 (M3)")                                       \
    X(committed, "slots committed")                                                                \
    X(fetched, "slots learned by catch-up (C2)")                                                   \
    X(served, "slots sent to peers that lag (C2)")                                                 \
    X(resent, "slots sent again, as no answer had come")                                           \
    X(forwarded, "proposals forwarded to the leader (N4)")                                         \
    X(busy, "proposals refused: too many wait (N6)")                                               \
    X(refused, "proposals refused for another reason")                                             \
    X(reads, "rounds of reads that asked a majority (Reads 3)")                                    \
    X(local_reads, "rounds of reads that asked no member, by a lease (R7)")                        \
    X(read_leases, "read leases granted to other members (R2)")                                    \
    X(resolved, "slots filled because a reader waited")                                            \
    X(preempted, "leaderships ended by a higher ballot")                                           \
    X(expired, "leaderships ended because the lease was lost")                                     \
    X(diverged, "checksums of a peer that differ (C3)")                                            \
    X(beyond, "accepts refused: beyond the window of memory")                                      \
    X(stale, "answers ignored: of an earlier ballot or round")                                     \
    X(malformed, "messages refused: a field out of range")

struct tn_log_counters {
#define TN_LOG_COUNTER_FIELD(name, sentence) uint64_t name;
    TN_LOG_COUNTER_TABLE(TN_LOG_COUNTER_FIELD)
#undef TN_LOG_COUNTER_FIELD
};

TN_SIZED void tn_log_counters(const struct tn_log *log, struct tn_log_counters *counters);

struct tn_log_status {
    uint32_t group;
    uint32_t mode;  /* enum tn_log_mode */
    uint32_t state; /* enum tn_log_state */
    uint32_t ready; /* 1: this node leads and has executed all earlier slots (M4) */
    tn_node_id leader;
    uint16_t needs_checkpoint; /* 1: no member has the next slots any more (K2) */
    uint16_t reserved[2];
    struct tn_log_ballot promise;
    struct tn_log_ballot ballot; /* its own, while this node leads */
    uint64_t committed;          /* all slots up to this one are committed */
    uint64_t applied;            /* all slots up to this one are executed */
    uint64_t proposed;           /* the highest slot proposed or accepted here */
    uint64_t retained;           /* the first slot in the log */
    uint64_t checksum;           /* C3, of 1 .. committed */
    uint64_t recovery_end;       /* the highest slot that the last Phase 1 reported */
    uint32_t waiting;            /* proposals not yet proposed */
    uint32_t configuration;      /* version in force at committed + 1 */
    tn_member_set voters;        /* of it */
    tn_member_set learners;
    tn_time age_ns;        /* the highest age of this state; TN_TIME_NEVER: unknown */
    tn_time read_lease_ns; /* R7: so long this node may still answer reads by itself */
    uint64_t stored;       /* a majority of the voters has stored all slots up to this one (G3) */
    uint64_t ahead;        /* the highest slot that another member has committed, as far as known */
    tn_node_id ahead_member; /* that member; 0: unknown */
    uint16_t reserved_end;
    uint32_t window_slots; /* alpha, in force at committed + 1 */
    /* The leader: the members that vote now, as their answers to its heartbeats say. 0: this node
     * does not lead. */
    tn_member_set able;
    uint32_t recorded; /* 1: the log has recorded `window_slots` and `mode` (G7) */
};

TN_SIZED void tn_log_status(const struct tn_log *log, tn_time now, struct tn_log_status *status);

/* Get the configurations that may govern a slot above the committed ones (G2). */
TN_EXPORT void tn_log_configurations(const struct tn_log *log,
                                     struct tn_log_configurations *configurations);

/* Get what tn_log_recovered.forwarded needs, if this process may open the group again: then a copy
 * of an old forward is no second proposal (N4). */
TN_EXPORT void tn_log_forwarded(const struct tn_log *log,
                                struct tn_log_forwarded forwarded[TN_LOG_NODES_MAX]);

/* `passed`, for struct tn_log_recovered when the group is opened again. */
TN_EXPORT uint64_t tn_log_passed(const struct tn_log *log);

/* Reads of the latest state that need no message (R7). */
struct tn_log_reads {
    /* A read that begins before `until` may be answered by this node's state machines, once they
     * have executed every slot up to `slot`. 0: this node must ask a majority. */
    tn_time until;
    uint64_t slot;
    tn_time
        holders_until; /* R6: do not release the group's lease before; 0: no read lease is out */
};

/* Call this after each step, before you send its messages: they may end the right to answer. */
TN_EXPORT void tn_log_reads(const struct tn_log *log, tn_time now, struct tn_log_reads *reads);

/* Get the committed value of a slot that is still in memory. Errors: TN_ERROR_NOT_FOUND. */
TN_EXPORT int tn_log_value(const struct tn_log *log, uint64_t slot, struct tn_log_value *value);

/* Return the checksum over slots 1 to `slot`. `checksum` is the one over slots 1 to `slot` - 1
 * (C3). */
TN_EXPORT uint64_t tn_log_checksum(uint64_t checksum, uint64_t slot,
                                   const struct tn_log_value *value);

/* For tests: check the internal state, and abort with a message if it is wrong. */
TN_EXPORT void tn_log_check(const struct tn_log *log, tn_time now);

/* ---- Sizes: the structs that may grow, and the functions that take them (sizes.h) ----------- */

#define TN_LOG_STRUCTS(X)                                                                          \
    X(6, tn_log_status)                                                                            \
    X(7, tn_log_counters)                                                                          \
    X(8, tn_log_options)

#define TN_LOG_FUNCTIONS(X, VOID)                                                                  \
    X(int, log_options_complete, (struct tn_log_options * options, char *why, size_t why_size),    \
      (options, why, why_size))                                                                    \
    X(size_t, log_size, (const struct tn_log_options *options), (options))                         \
    X(struct tn_log *, log_init,                                                                   \
      (void *memory, const struct tn_log_options *options,                                         \
       const struct tn_log_recovered *recovered, tn_time now),                                     \
      (memory, options, recovered, now))                                                           \
    VOID(void, log_counters, (const struct tn_log *log, struct tn_log_counters *counters),         \
         (log, counters))                                                                          \
    VOID(void, log_status, (const struct tn_log *log, tn_time now, struct tn_log_status *status),  \
         (log, now, status))

static const struct tn_size tn_log_sizes[] = {TN_LOG_STRUCTS(TN_SIZE) TN_SIZES_END};
#define TN_SIZES tn_log_sizes
TN_LOG_FUNCTIONS(TN_SIZED_FUNCTION, TN_SIZED_VOID_FUNCTION)
#undef TN_SIZES

#ifdef __cplusplus
}
#endif

#endif
