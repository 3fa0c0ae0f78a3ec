/* Events and effects: the input and the output of the lease machine (lease.h).
 *
 * Programs that use node.h need from this file only struct tn_notice and its enums.
 *
 * The caller passes one event to tn_lease_step(), which fills in a block of effects. Both are plain
 * structs that the caller owns. The caller then carries out the effects: it writes the records to
 * disk, sends the messages and handles the notices.
 *
 * Order: a message has a field `after`, the number of a record's write. Send the message only when
 * that write is durable. 0 means that it can be sent at once. Messages of a node to itself follow
 * the same rule, so a node never counts its own vote before the vote is durable.
 *
 * The rule names in brackets (P1, A2, J4 ...) are those of docs/internals/lease.md. */
#ifndef TENURE_EVENT_H
#define TENURE_EVENT_H

#include <tenure/export.h>
#include <tenure/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Messages between members ------------------------------------------------------------- */

enum tn_message_kind {
    TN_MESSAGE_PREPARE = 1, /* P1: ballot, durations, priority; lease, or none (H4) */
    TN_MESSAGE_PROMISE,     /* A1: ballot; lease and remaining: one that is open to the receiver */
    TN_MESSAGE_CLOSED,      /* A1: ballot; lease: another owner's, remaining */
    TN_MESSAGE_REJECTED,    /* A1: ballot; promised: the higher one */
    TN_MESSAGE_ACCEPT,      /* P3: ballot; lease, or none (H4) */
    TN_MESSAGE_ACCEPTED,    /* A2: ballot */
    TN_MESSAGE_REFUSED,     /* A2: ballot, promised; lease and remaining if one is in the way */
    TN_MESSAGE_RELEASE,     /* P6: ballot; successor, or 0 (H1) */
    TN_MESSAGE_LEARN,       /* L1: ballot of the lease held, remaining, token */
    TN_MESSAGE_REPORT, /* J5: the version that the sender votes in; promised: below its ceiling */
    TN_MESSAGE_KINDS_END,
};

enum tn_message_flag {
    TN_MESSAGE_FENCED = 1,    /* the acceptor stores its ceiling on disk (F1, F2) */
    TN_MESSAGE_DUPLICATE = 2, /* refused: this counter was used by another incarnation */
    TN_MESSAGE_FULL = 4,      /* refused: the acceptor's table of names is full */
};

struct tn_message {
    uint64_t after;         /* out: send it when this write is durable; 0: at once */
    tn_member_set to;       /* out: the receivers; may include this node itself */
    uint32_t configuration; /* J2, J3: the version of the voters that it is for */
    uint8_t kind;           /* enum tn_message_kind */
    uint8_t table;          /* which lease table */
    uint8_t name_bytes;     /* 1 to TN_NAME_BYTES_MAX */
    uint8_t flags;          /* enum tn_message_flag */
    uint8_t from;           /* in: the index of the member that sent it */
    uint8_t priority;       /* PREPARE: H3, 0 is the most preferred */
    tn_node_id successor;   /* RELEASE: H1, the node that may acquire first; 0: none */
    uint32_t durations;     /* PREPARE: digest of the table's durations and the drift */
    uint32_t reserved;
    struct tn_ballot ballot;   /* the attempt it belongs to */
    struct tn_ballot promised; /* REJECTED, REFUSED, REPORT */
    struct tn_ballot lease;    /* PROMISE, CLOSED, REFUSED: a lease that has not run out.
                                  PREPARE, ACCEPT: H4, the sender takes leases up to it over */
    tn_time remaining;         /* the time left of that lease */
    uint64_t token;            /* LEARN: the fencing token of the tenure; 0: none */
    char name[TN_NAME_BYTES_MAX];
};

/* ---- Records ------------------------------------------------------------------------------- */

/* New contents of the node file. Each record replaces all that earlier ones have written. So if
 * several records wait, the caller may write the last one only. */
struct tn_record {
    uint64_t write;         /* the number of this write: 1, 2, 3 ... since the start */
    uint64_t ceiling;       /* F1: above every counter that this node has answered */
    uint32_t configuration; /* J4: the version of the voters that this node votes in; 0: none */
    uint32_t reserved;
    /* A4: the restart wait of each table, for the next start; 0: there is no such table. After a
     * change of the durations it is the longer of the old and the new one, until that time has
     * passed once. */
    tn_time restart_wait_ns[TN_TABLES_MAX];
    /* A4: the longest restart wait of removed tables. A new table waits as long. */
    tn_time vanished_ns;
};

/* ---- Notices ------------------------------------------------------------------------------- */

enum tn_notice_kind {
    TN_NOTICE_OPENED = 1, /* this node owns the name from now until `deadline` (P4, M1) */
    TN_NOTICE_RENEWED,    /* this node still owns the name, now until `deadline` */
    TN_NOTICE_REOPENED,   /* renewed by TN_REQUEST_REOPEN, with a new fencing token */
    TN_NOTICE_LOST,       /* the deadline has passed: this node owns the name no longer */
    TN_NOTICE_RELEASED,   /* released, dropped or handed over, as requested */
    TN_NOTICE_FAILED,     /* an attempt has failed: see `reason` and `remaining` */
    TN_NOTICE_LEARNED,    /* L1, a hint: `node` owns the name for about `remaining` */
    TN_NOTICE_FREED,      /* L1, a hint: `node` has released the name */
    TN_NOTICE_INCIDENT,   /* a problem that an operator should know of: `reason`, `node` */
    TN_NOTICE_VOTES,      /* J4: this node votes in the version `token` from now on */
};

enum tn_reason {
    TN_REASON_NONE = 0,
    TN_REASON_HELD,              /* another node owns the name, for `remaining` more */
    TN_REASON_OUTBID,            /* another node's attempt had a higher ballot */
    TN_REASON_NO_QUORUM,         /* no majority has answered in time */
    TN_REASON_FULL,              /* the table of names is full at a member */
    TN_REASON_EXPIRED,           /* the lease has run out before it was renewed */
    TN_REASON_CLOCK,             /* the machine was suspended: all leases are lost */
    TN_REASON_DUPLICATE_NODE,    /* two processes run as the same node (a copied directory) */
    TN_REASON_COUNTER_LEAP,      /* a member has sent a ballot counter that is much too high */
    TN_REASON_COUNTER_EXHAUSTED, /* no counters are left */
    TN_REASON_DURATIONS,         /* a member has other durations or another drift bound */
    TN_REASON_CONFIGURATION,     /* a member has another version of the voters, for long */
    TN_REASON_CEILING,           /* F4: the ceiling cannot be written: no answers above it */
    TN_REASON_CONTENDED,         /* L2: votes for an attempt of `node` are in the way, for
                                    `remaining` more. It is not known to have won */
};

struct tn_notice {
    uint8_t kind;       /* enum tn_notice_kind */
    uint8_t reason;     /* enum tn_reason */
    uint8_t table;      /* which lease table */
    uint8_t name_bytes; /* 0: the notice is not about a name */
    tn_node_id node;    /* the owner, or the member in question; 0: none or unknown */
    uint16_t reserved;
    struct tn_ballot ballot; /* of the lease or the attempt */
    uint64_t token;          /* the fencing token; 0: none */
    uint64_t epoch;          /* M1: rises with each tenure of this node since its start */
    tn_time deadline;        /* on this node's clock; own leases only */
    tn_time remaining;       /* LEARNED, FAILED: time left of the other node's lease */
    char name[TN_NAME_BYTES_MAX];
};

/* ---- Events -------------------------------------------------------------------------------- */

enum tn_request_kind {
    TN_REQUEST_ACQUIRE = 1, /* try until this node owns the name, then renew it, until released */
    TN_REQUEST_REOPEN,      /* renew now, and get a new fencing token */
    TN_REQUEST_RELEASE,     /* P6: release the name, and do not acquire it again */
    TN_REQUEST_DROP,        /* H2: release, wait for two lease times, then acquire it again.
                               H1: `successor` may acquire it first, if it is not 0 */
    TN_REQUEST_HAND_OVER,   /* H1: release for `successor`, and do not acquire it again */
    TN_REQUEST_GIVE,        /* H4: stop owning the name, and release nothing. The notice RELEASED
                               has the ballot that another node can be the heir of */
    TN_REQUEST_FORSAKE,     /* all leases of this node are lost, now (after a suspend) */
    TN_REQUEST_VOTERS,      /* J4: the cluster has decided who votes: `configuration`, `voters`,
                               `ceiling`, and new `members`. Give all nodes the same, in order */
};

/* H5: how a request treats other members that wait for the name. */
enum tn_turn {
    TN_TURN_NONE = 0, /* it ignores them */
    /* ACQUIRE: inform the other members at once that this node waits.
     * REOPEN: if a member with `priority` or a better one waits, hand over to it, and wait with
     * this priority. The notice is RELEASED then.
     * RELEASE: if a member waits, hand over to it. */
    TN_TURN_WAIT,
    /* ACQUIRE: if another node seems to own the name, ask the members now, so that the notice
     * FAILED can confirm it (L2). No owner yields to a node that only tries (H3). */
    TN_TURN_TRY,
};

struct tn_request {
    uint8_t kind; /* enum tn_request_kind */
    uint8_t table;
    uint8_t name_bytes;
    uint8_t priority;         /* ACQUIRE: H3, 0 is the most preferred, at most 15 */
    tn_node_id successor;     /* HAND_OVER, DROP */
    TN_EXTENSION union {
        uint16_t members_count; /* VOTERS; 0: the members stay as they are */
        uint16_t never_yields;  /* ACQUIRE, 1: keep the name when a preferred node asks (H3) */
    };
    uint32_t configuration;   /* VOTERS: the version, one more than the one before */
    tn_member_set voters;     /* VOTERS: the places of those that vote */
    uint64_t ceiling;         /* VOTERS: each ballot of this version is above it */
    struct tn_ballot heir_of; /* ACQUIRE: H4, take the name over from the node that has given it
                                 away, with the ballot of its notice; none: do not */
    /* RELEASE, DROP, HAND_OVER: when to release the name. A client may have been told that the name
     * is owned until this time. Until then the node keeps the lease, but does not renew it. 0:
     * now. */
    tn_time not_before;
    tn_node_id members[TN_MEMBERS_MAX]; /* VOTERS: the id of the member at each place */
    uint16_t turn; /* ACQUIRE, REOPEN, RELEASE: enum tn_turn */
    char name[TN_NAME_BYTES_MAX];
};

enum tn_event_kind {
    TN_EVENT_FRAME = 1,    /* a frame with messages has arrived from a member */
    TN_EVENT_TIMER,        /* tn_lease_deadline() has come; allowed at any other time too */
    TN_EVENT_WRITTEN,      /* all records up to number `write` are durable */
    TN_EVENT_WRITE_FAILED, /* the record `write` could not be made durable */
    TN_EVENT_REQUEST,      /* the program has a request */
    TN_EVENT_CONNECTED,    /* a connection to the member `from` was made */
    TN_EVENT_CRASHED, /* A5: the process `restart_word` of the member `from` has ended. `items`:
                              one RELEASE for each name that only this process has used */
};

struct tn_event {
    uint32_t kind; /* enum tn_event_kind */
    uint32_t from; /* FRAME, CONNECTED, CRASHED: the member's index */
    /* The time of the event. Read the clock after the bytes of the event have been read from the
     * socket (T1). With an earlier time, an acceptor would end a lease too early. */
    tn_time now;
    uint64_t random;       /* a new random number, for random waits */
    uint64_t restart_word; /* FRAME, CONNECTED: of the sender; CRASHED: of the process */
    uint64_t counter;      /* FRAME, CONNECTED: the highest ballot counter the sender has seen */
    uint64_t write;        /* WRITTEN, WRITE_FAILED */
    const struct tn_message *items; /* FRAME, CRASHED: valid until the step returns */
    uint32_t items_count;           /* FRAME, CRASHED: at most TN_FRAME_ITEMS_MAX */
    uint32_t reserved;
    const struct tn_request *request; /* REQUEST: valid until the step returns */
};

/* ---- Effects ------------------------------------------------------------------------------- */

/* The output of one step. The caller owns the struct and need not clear it: tn_lease_step() sets
 * the counts. */
struct tn_effects {
    uint32_t records_count;
    uint32_t messages_count;
    uint32_t notices_count;
    uint32_t reserved;
    struct tn_record records[TN_EFFECT_RECORDS_MAX];
    struct tn_message messages[TN_EFFECT_MESSAGES_MAX];
    struct tn_notice notices[TN_EFFECT_NOTICES_MAX];
};

#ifdef __cplusplus
}
#endif

#endif
