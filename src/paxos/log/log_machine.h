/* The inside of a log's machine, for its own files only.
 *
 *   log.c             memory, restoring, the step that only dispatches, the deadline
 *   log_effects.c     putting effects out
 *   log_messages.c    what of a peer is let in; what is known of the peers
 *   log_members.c     a place gets another member                                 E12
 *   log_options.c     defaults and relations
 *   log_answers.c     the acceptor's side: Prepare, Accept, heartbeats            V1-V3 C1
 *   log_leader.c      leading: tenure, Phase 1, preemption, stepping down         N1 N2 M1-M4
 *   log_followers.c   a leader and each of its followers: runs, resends           N3 C1
 *   log_proposals.c   proposals on their way to a slot: queues, the pump          N4-N6
 *   log_forward.c     proposals of a member that does not lead                    N4
 *   log_recall.c      finding out which forwards the leader has taken             N9
 *   log_commit.c      committing in slot order, the window of memory              C1 P8
 *   log_catch_up.c    committed slots from members that have them                 C2
 *   log_checkpoint.c  the prefix of another member's checkpoint                   K2
 *   log_reads.c       rounds of reads; how a damaged member comes back            Reads 3, W3
 *   log_holders.c     read leases: granted as a leader, held as a replica         R1-R7
 *   log_checksum.c    comparing chains                                            C3
 *   log_stored.c      how far a majority has the log on its disks                 G3
 *   log_witness.c     witnesses: when they get values, and their positions         X1-X6
 *   log_round_trips.c waits that follow the measured round trips
 *   log_progress.c    what the machine waits for                                  S4
 *   log_prefetch.c    memory of the next step, for a node with many groups
 *   log_view.c        status, counters, values
 *   log_check.c       the check of everything, and of what a step may have changed
 *
 * One write on paper: PROPOSE puts a run of values into the queue `own`; settle() pumps: each value
 * gets the next slot (log_proposer.h), is accepted by this node's own acceptor, and the run goes
 * out as one ACCEPT to all members that have everything before it, one ACCEPT record, and one
 * ACCEPTED to this node itself that waits for that record. A peer's on_accept() stores the run,
 * puts out a record and an ACCEPTED that waits for it. At the quorum settle() commits, in slot
 * order; the next ACCEPT or HEARTBEAT tells the others (C1).
 *
 * Each step ends with settle(): what has become possible is done, as far as the effects have room;
 * what does not fit sets `left`, and the deadline stays in the past. */
#ifndef TN_LOG_LOG_MACHINE_H
#define TN_LOG_LOG_MACHINE_H

#include <tenure/log.h>

#include "common/node_base/bulk_pings.h"
#include "common/base/numbers.h"
#include "paxos/log/log_acceptor.h"
#include "paxos/log/log_configuration.h"
#include "paxos/log/log_learner.h"
#include "paxos/log/log_leave.h"
#include "paxos/log/log_members.h"
#include "paxos/log/log_pressure.h"
#include "paxos/log/log_proposer.h"
#include "paxos/log/log_read_lease.h"
#include "paxos/log/log_round_trips.h"
#include "paxos/log/log_share.h"
#include "paxos/log/log_witness.h"

#define TN__LOG_NOBODY TN_LOG_NODES_MAX

/* Payload of one run: what a frame takes before it counts as full. A single value may be longer. */
#define TN__LOG_RUN_BYTES TN_LOG_FRAME_BYTES_FULL

/* No slot and no attempt is beyond these. A message that names one is refused, so that sums never
 * overflow. */
#define TN__LOG_SLOT_MAX (1ULL << 62)
#define TN__LOG_ATTEMPT_MAX (1ULL << 62)

/* Attempts that a member may have missed: 8 years of one in each second. 2^34 messages of a member
 * that lies are needed to use up all attempts of one tenure. */
#define TN__LOG_ATTEMPT_LEAP_MAX (1ULL << 28)

/* Reads that wait for a round, or for the answer of one. */
#define TN__LOG_READS_MAX 4096U

/* Writes that may be under way before more is fetched, so that a stream of catch-up never outruns
 * the disk that it is written to. */
#define TN__LOG_WRITES_AHEAD 16U

/* Kept free for what every step may have to say besides its runs. */
#define TN__LOG_NOTICES_KEPT 8U
#define TN__LOG_MESSAGES_KEPT 4U

enum tn__log_waiting_state {
    TN__LOG_GONE = 0,  /* its place is not free yet */
    TN__LOG_WAITING,   /* for a slot, or for a leader */
    TN__LOG_FORWARDED, /* to `member`, by the forward `stamp` */
};

/* A proposal that is in no slot yet. It has a reference of its value. */
struct tn__log_waiting {
    uint64_t number; /* in the counting of its origin */
    uint64_t stamp;  /* of the forward: by which it came, or by which it went */
    tn_time since;   /* FORWARDED: when */
    struct tn_log_value value;
    uint32_t member; /* a guest's: whose it is; FORWARDED: to whom it went */
    uint32_t state;  /* enum tn__log_waiting_state */
};

/* A ring of them: head <= next <= tail; below `next` nothing is WAITING. */
struct tn__log_queue {
    uint64_t head;
    uint64_t next;
    uint64_t tail;
    uint64_t bytes;           /* of payload, of all that are not gone */
    uint64_t forwarded_bytes; /* of those that are FORWARDED */
    uint64_t at;              /* where the ring lies: an offset from struct tn_log */
    uint32_t capacity;
    uint32_t count;   /* not gone */
    uint32_t waiting; /* of them WAITING */
    uint32_t reserved;
};

/* What is known of one member, this node included. */
struct tn__log_peer {
    uint64_t restart_word; /* the latest seen, also before the group was closed; 0: none yet */
    uint64_t committed;    /* as it said last */
    uint64_t lacks;        /* the slot after that one; 0: not known, or its answer is overdue */
    uint64_t retained;
    uint64_t accepted;
    uint64_t next;          /* leader: the next slot to send it */
    uint64_t acknowledged;  /* leader: it accepted every slot up to here, or it may do without */
    uint64_t accepted_from; /* leader: it did accept the slots from here to `acknowledged` */
    uint64_t told;          /* leader: `committed` as it was told last */
    uint64_t wanted;        /* leader: tell it at once when this slot is committed; 0: none */
    uint64_t forward_stamp; /* N4: of its newest forward */
    uint64_t agreed;        /* C3: the highest slot where its chain was found equal; 0: none */
    uint64_t differs;       /* C3: the lowest slot where it was found different; 0: none */
    uint64_t stored;        /* G3, leader: it has every slot up to here on its disk */
    tn_time resend_at;      /* leader: NEVER: nothing is unanswered */
    tn_time sent_at;        /* leader: when it was last sent a run */
    tn_time heartbeat_at;   /* leader: when it was last sent a heartbeat */
    tn_time unanswered_at;  /* leader: about when the oldest one without an answer was; 0: none */
    tn_time stamp;          /* of its last HEARTBEAT_ANSWER, to be echoed */
    tn_time answered;     /* own time of sending of the heartbeat that it answered last; 0: none */
    tn_time silent_at;    /* N4: it has left, and all that it sent is here by then; 0: not left */
    tn_time left_at;      /* N4: when it has left; valid while `silent_at` is not 0 */
    tn_time answers_at;   /* N4: another leads, and its answers are here by then; 0: not so */
    tn_time delay_ns;     /* leader: how long commits wait for it as a holder, on average */
    tn_time barred_until; /* leader: it has delayed them, and gets no read lease before */
    tn_time barred_ns;    /* the length of that time; 0: it was never barred */
    tn_time overdue_at;   /* C2: since then its answer is overdue, but may be arriving; 0: not so */
    tn_time page_at;      /* V1: when the last page for it was made; 0: that was a short one */
    uint64_t page_slot;   /* the first slot of that page */
    uint64_t page_write;  /* the write that it waited for */
    uint32_t doubled;     /* V1: two words were seen for one count of starts: it counts neither */
    uint32_t probing;     /* leader: it was silent: one run at a time until it answers */
    uint32_t silent;      /* leader: how many resends it left unanswered */
    uint32_t votes;       /* leader: it says so in its last answer */
    uint32_t has_ended;   /* the process of restart_word */
    uint32_t awaited;     /* leader: a client waits for each commit there */
};

/* The forwards between this node and the present process of one other member. */
struct tn__log_forwarding {
    /* From the member. */
    uint64_t taken_stamp;   /* N9: no value of a forward with a higher stamp was taken */
    uint64_t taken_number;  /* N8: of the value that was taken last, and not refused later */
    uint64_t assigned_slot; /* of the value that has got a slot last */
    tn_time held_at;        /* N4: when the hold on the log was renewed last; 0: never */
    uint64_t held_slot;     /* committed here at that time */
    /* To the member. */
    uint64_t recalled_stamp; /* N9: of the last RECALL of all forwards */
    tn_time recalled_until;  /* no forward before, unless that RECALL is answered */
    tn_time answers_until;   /* N10: it has left on purpose, so no forward is lost before */
    uint16_t may_be_gone;    /* 1: its connection has ended, and it has not led since */
    uint16_t is_closing;     /* N10, 1: it has sent CLOSING, and has not led since */
    uint32_t is_refused;     /* N8, 1: the last forward from the member was not taken whole */
};

enum tn__log_round {
    TN__LOG_ROUND_NONE = 0,
    TN__LOG_ROUND_ASKING,    /* READ is out, answers come in */
    TN__LOG_ROUND_RESOLVING, /* a majority has answered: until `slot` is committed */
    TN__LOG_ROUND_ANSWERING, /* its reads are told */
};

/* Reads 3: one round serves all reads that arrived before it began. */
struct tn__log_reads {
    uint64_t head; /* ring of read numbers: head .. end are the round's, end .. tail wait */
    uint64_t end;
    uint64_t tail;
    uint32_t phase; /* enum tn__log_round */
    uint32_t tries;
    uint64_t at; /* where the ring lies */
    uint64_t id;
    uint64_t slot; /* the highest slot reported */
    tn_time again_at;
    tn_member_set answered;
    tn_member_set required[TN_LOG_CONFIGURATIONS_MAX]; /* voters of each configuration to ask */
    uint32_t required_count;
    uint32_t version; /* of the newest of them */
};

/* With many groups a step finds nothing of its group in the processor: so what each step looks at
 * stands together, at the beginning, and what few steps need at the end. */
struct tn_log {
    tn_time deadline;
    uint64_t random;
    uint64_t writes;           /* numbers given to records so far */
    uint64_t written;          /* every write up to this number is durable */
    uint64_t marked_write;     /* once this write is durable ... */
    uint64_t marked_committed; /* ... so is every slot up to here, as it was committed */
    uint64_t named;            /* G3: the last record calls every slot up to here committed ... */
    uint64_t marked_named;     /* ... and so does marked_write ... */
    uint64_t named_durably;    /* ... and a record that is durable: a start knows no more */
    uint64_t durable;          /* every slot up to here is in the store as it was committed */
    tn_time behind_since;      /* C2: others have committed more since; NEVER: not so */
    tn_time fetch_at;          /* C2: the answer is overdue then; NEVER: nothing was asked */
    uint32_t stopped;          /* enum tn_log_reason: neither votes nor learns; 0: it runs */
    uint32_t damaged;        /* W3: 1 slots may be missing, 2 the promise too: never votes again */
    uint32_t retired;        /* N1: leads no more, but slots of it may still be chosen */
    uint32_t losing;         /* N4: forwards are lost that were not yet told */
    uint32_t full;           /* W4 */
    uint32_t intake;         /* enum tn__log_intake */
    tn_member_set to_recall; /* N9: all forwards to these members are to be recalled */
    uint32_t awaited;        /* C1: somebody waits for each commit here */
    uint32_t leader;         /* a member's index, or NOBODY */
    uint32_t forgets_count;  /* handles that are not needed any more and were not yet said so */
    uint32_t forgets_capacity;
    uint32_t was_read;     /* the latest state, since the last request for a read lease */
    tn_time renew_at;      /* the read lease is half over; NEVER: that was looked at */
    tn_time holders_until; /* leader: a read lease ends; NEVER: none is out */
    tn_member_set witnesses;
    tn_member_set resting; /* X4: witnesses that get no values; at a witness only itself */
    struct tn__log_read_lease read_lease;
    struct tn__log_acceptor acceptor;
    struct tn__log_learner learner;

    uint64_t slots_at; /* offsets of the rings from this struct */
    uint64_t proposals_at;
    uint64_t sums_at;
    uint64_t forgets_at;
    uint64_t retained;       /* the lowest slot that the store can serve */
    uint64_t retained_bytes; /* committed payload in memory */
    uint64_t retained_count; /* committed slots in memory */
    uint64_t share_bytes;    /* the bound of log_share.h on these; UINT64_MAX: none */
    uint64_t committed_sum;  /* bytes of the payload committed in this run */
    uint64_t proposed_sum;   /* leader: and of what it proposed beyond */
    uint64_t learned;        /* C2: the ring holds the chosen values up to here */
    uint64_t resolve_upto;   /* a reader waits for this slot, or a configuration governs after it */
    tn_time tenure_end;      /* 0: none */
    tn_time prepare_at;      /* when PREPARE is repeated; NEVER: all were asked */
    tn_time leader_until;    /* free mode: the leader is doubted from then on */
    tn_time heartbeat_last;
    tn_time heartbeat_ns; /* leader: tn__log_heartbeat_ns() at `heartbeat_last` */
    const struct tn__round_trips *round_trips; /* borrowed; NULL: nothing is measured */
    tn_time poll_at;      /* C2: when a member is asked for news, while there is no leader */
    tn_time fresh_stamp;  /* Reads 4: the prefix will be as fresh as it was at the leader then */
    uint32_t guests_turn; /* whose queue is served first */
    uint32_t fetching;    /* C2: a stream of catch-up runs */
    uint32_t fetch_from;  /* the member asked, or NOBODY */
    uint32_t shown_state; /* as the last STATE notice told */
    uint32_t shown_leader;
    uint32_t checkpoint_asked;   /* a CHECKPOINT_NEEDED notice was given */
    uint32_t polls;              /* C2: for news, in a row, without any */
    tn_member_set polled;        /* C2: asked in this round for a slot that others have dropped */
    uint64_t forwards_answered;  /* S4: how often the oldest forward has got an answer */
    uint32_t stands_aside;       /* S4: it has given way in a free group */
    tn_member_set to_poll;       /* C2: the next step asks all of these for news */
    struct tn__log_queue own;    /* proposals of this node */
    struct tn__log_queue guests; /* N4: proposals of others, while this node leads */
    uint64_t first_number;       /* S1: the own proposal that precedes both queues; 0: none */
    struct tn__log_reads reads;
    struct tn_log_ballot seen;        /* the highest ballot seen anywhere */
    struct tn_log_ballot leader_seen; /* of whom the leader is */
    uint64_t inherited; /* that leader has recovered slots up to here; UINT64_MAX: not known yet */
    uint64_t passed_over; /* C2: and had committed these before, so it does not send them */
    tn_time copy_until;   /* C2: witnesses are skipped only until then; 0: no copy was needed */
    struct tn_log_ballot said_ballot; /* C1: its leader said that */
    uint64_t said_committed;          /* so many slots are committed */
    struct tn_log_configurations configurations;
    struct tn_log_options options;
    struct tn_log_counters counters;
    uint64_t passed;      /* K2: a checkpoint has taken the place of all slots up to here ... */
    uint64_t passed_said; /* ... and a record says so of these */
    uint64_t token;       /* N1: of the tenure */
    struct tn__log_proposer proposer;
    struct tn__log_read_grants grants;
    uint64_t held_slot; /* leader: a majority has it since `held_at`, but not `held_by` */
    tn_time held_at;
    tn_member_set held_by;
    uint32_t roster_version; /* E12: of the roster in `options.nodes`; 0: the members are fixed */
    tn_time ask_at; /* R1: no request for a read lease before */
    struct tn__log_peer peers[TN_LOG_NODES_MAX + 1];
    /* N4: of the member that had the place before it became free. It may come back (G8). */
    struct tn_log_forwarded forwarded_before[TN_LOG_NODES_MAX];

    uint64_t applied;
    uint64_t recovery_end; /* the highest slot that the last Phase 1 reported */
    uint64_t stamps;    /* the newest given to a forward (N4) or a read's try: never used again */
    tn_time begin_at;   /* no Phase 1 before */
    tn_time forward_at; /* no forward before */
    tn_time resolve_at; /* Reads 3: when RESOLVE is repeated */
    tn_time fresh_at;   /* Reads 4: the prefix is as fresh as it was at the leader then; 0: never */
    uint64_t fresh_slot; /* Reads 4: `fresh_stamp` counts once this slot is committed */
    uint64_t stored;     /* G3: a majority has every slot up to here, as the leader said last */
    tn_time hurry_until; /* G3: a new configuration governs, so heartbeats are not idle before */
    uint64_t damaged_upto;
    uint64_t loss_slot;     /* W3: an accepted loss is stored once this slot is committed */
    uint64_t heal_write;    /* W3: everything fetched is durable with this write; 0: not yet */
    uint32_t damage_known;  /* W3: peers have said how far what is missing may reach */
    uint32_t refusals;      /* attempts in a row that lost: for the back-off */
    uint32_t fetch_turn;    /* C2: whom to ask next */
    uint32_t resolve_polls; /* Reads 3: RESOLVE was sent so often for one slot */
    struct tn__bulk_pings *pings; /* borrowed; NULL: timeouts alone decide about repetitions */
    tn_time forwards_kept_until;  /* N4: no forward is overdue before, as it may be under way */
    tn_time recall_at;            /* N9: the oldest forward is not recalled for its age before */
    uint64_t recalls;             /* 1: after tn__log_use_recalls() */
    const enum tn__log_pressure *pressure; /* borrowed; NULL: none */
    uint64_t has_ignored;                  /* K9: an ACCEPT, during the present or last wait */
    uint64_t assigned_upto; /* K9: the highest slot that a forward of this member has got */
    struct tn__log_forwarding forwarding[TN_LOG_NODES_MAX + 1];
    tn_time incident_at[16];
    struct tn__log_witnessing witnessing;
};

/* One step's context. */
struct tn__log_turn {
    struct tn_log *log;
    const struct tn_log_event *event;
    struct tn_log_effects *effects;
    tn_time now;
    bool left;        /* work is left over */
    uint32_t version; /* of the configuration in force when the step began */
};

/* ---- Small things ---------------------------------------------------------------------------- */

static inline void *tn__log_part(const struct tn_log *log, uint64_t at)
{
    return (char *)(uintptr_t)log + at;
}

static inline struct tn__log_slot *tn__log_slots(const struct tn_log *log)
{
    return tn__log_part(log, log->slots_at);
}

static inline struct tn__log_proposal *tn__log_proposals(const struct tn_log *log)
{
    return tn__log_part(log, log->proposals_at);
}

/* Leader: payload bytes of this run up to a slot, from the slot before its first proposal on. */
static inline uint64_t *tn__log_sum(const struct tn_log *log, uint64_t slot)
{
    uint64_t *sums = tn__log_part(log, log->sums_at);
    return &sums[slot & (2ULL * log->acceptor.capacity - 1)];
}

static inline tn_member_set tn__log_bit(uint32_t member)
{
    return (tn_member_set)1 << member;
}

static inline uint32_t tn__log_self(const struct tn_log *log)
{
    return log->options.self;
}

static inline uint64_t tn__log_committed(const struct tn_log *log)
{
    return log->learner.committed;
}

static inline enum tn__log_pressure tn__log_pressure(const struct tn_log *log)
{
    return log->pressure != NULL ? *log->pressure : TN_PRESSURE_NONE;
}

/* K9: the machine takes no new values until a checkpoint has freed space. */
static inline bool tn__log_waits(const struct tn_log *log)
{
    return tn__log_pressure(log) >= TN_PRESSURE_WAIT;
}

/* K9: is there no space even for a run of so many bytes that is under way? */
static inline bool tn__log_stops_at(const struct tn_log *log, uint64_t bytes)
{
    return tn__log_pressure(log) == TN_PRESSURE_STOP && bytes > TN_SHORT_RUN_BYTES;
}

/* K9: does a waiting machine ignore these values? `is_recovery`: a new leader needs them. */
static inline bool tn__log_ignores_values(const struct tn_log *log, uint64_t bytes,
                                          bool is_recovery)
{
    bool has_calls =
        log->own.count > log->own.waiting || log->assigned_upto > tn__log_committed(log);
    return tn__log_stops_at(log, bytes) || !(is_recovery || has_calls);
}

/* The configuration of the next slot to be committed. */
static inline const struct tn_log_configuration *tn__log_now(const struct tn_log *log)
{
    return tn__log_configuration_at(&log->configurations, log->learner.committed + 1);
}

static inline bool tn__log_is_leased(const struct tn_log *log)
{
    return tn__log_now(log)->mode == TN_LOG_MODE_LEASED;
}

static inline bool tn__log_is_witness(const struct tn_log *log)
{
    return (log->witnesses & tn__log_bit(log->options.self)) != 0;
}

/* It knows no configuration that names it. It does not fetch the log from its beginning, where it
 * would not know the window, but skips to a position. */
static inline bool tn__log_is_new_witness(const struct tn_log *log)
{
    const struct tn_log_configuration *now = tn__log_now(log);
    return tn__log_is_witness(log) &&
           (now->version < log->options.since ||
            ((now->voters | now->learners) & tn__log_bit(log->options.self)) == 0);
}

/* X4: this node is a witness that fetches nothing now. */
static inline bool tn__log_rests(const struct tn_log *log)
{
    return (log->resting & tn__log_bit(log->options.self)) != 0 || tn__log_is_new_witness(log);
}

/* E12: are the members in `options.nodes` those that the newest configuration means? */
static inline bool tn__log_knows_members(const struct tn_log *log)
{
    const struct tn_log_configurations *known = &log->configurations;
    return tn__roster_covers(log->roster_version, known->list[known->count - 1].version);
}

/* A full voter, which may lead (X1), unless it has given way (S4) or closes (N10). */
static inline bool tn__log_is_voter(const struct tn_log *log)
{
    const struct tn_log_configuration *now = tn__log_now(log);
    return now->version >= log->options.since && tn__log_knows_members(log) &&
           log->stands_aside == 0 && log->intake != TN__LOG_CLOSED &&
           (now->voters & ~log->witnessing.never_lead & tn__log_bit(log->options.self)) != 0;
}

/* Leads and proposes. */
static inline bool tn__log_leads(const struct tn_log *log)
{
    return log->proposer.phase == TN__LOG_LEADING && log->retired == 0;
}

/* V1, V2: its promises and votes count. */
static inline bool tn__log_votes(const struct tn_log *log)
{
    return log->stopped == 0 && log->damaged == 0;
}

/* Has the group no other member? */
static inline bool tn__log_is_alone(const struct tn_log *log)
{
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        if (i != log->options.self && log->options.nodes[i] != 0) {
            return false;
        }
    }
    return true;
}

static inline bool tn__log_recalls(const struct tn_log *log)
{
    return log->recalls != 0;
}

static inline tn_time tn__log_later(tn_time now, tn_time span)
{
    return span < TN_TIME_NEVER - now ? now + span : TN_TIME_NEVER;
}

/* ---- log_effects.c --------------------------------------------------------------------------- */

uint32_t tn__log_entries_room(const struct tn__log_turn *turn);
bool tn__log_messages_room(const struct tn__log_turn *turn, uint32_t count);
bool tn__log_notices_room(const struct tn__log_turn *turn);
void tn__log_entry(struct tn__log_turn *turn, uint64_t slot, struct tn_log_ballot ballot,
                   const struct tn_log_value *value);

/* A message with what every message says of its sender. It needs no write. */
struct tn_log_message *tn__log_send(struct tn__log_turn *turn, enum tn_log_message_kind kind,
                                    tn_member_set to);
void tn__log_attach(struct tn__log_turn *turn, struct tn_log_message *message, uint32_t first);

/* A record with entries first .. end of the effects; returns its write number. */
uint64_t tn__log_record(struct tn__log_turn *turn, enum tn_log_record_kind kind, uint32_t first);
/* K1: the log is to be dropped behind a checkpoint: a record says how far it is committed. */
void tn__log_record_committed(struct tn__log_turn *turn);

struct tn_log_notice *tn__log_notify(struct tn__log_turn *turn, enum tn_log_notice_kind kind,
                                     enum tn_log_reason reason);
/* At most once a second for each reason. */
void tn__log_incident(struct tn__log_turn *turn, enum tn_log_reason reason, tn_node_id node);

/* The reference is the caller's no more. */
void tn__log_forget(struct tn_log *log, uint64_t handle);
void tn__log_forget_entries(struct tn__log_turn *turn, uint32_t first);
uint64_t *tn__log_forgets(const struct tn_log *log);
void tn__log_flush_forgets(struct tn__log_turn *turn);

/* ---- log_messages.c -------------------------------------------------------------------------- */

void tn__log_on_message(struct tn__log_turn *turn);
const struct tn_log_entry *tn__log_entries_of(const struct tn__log_turn *turn);
/* Voters and learners of this and of every later configuration that is known, without this node. */
tn_member_set tn__log_others(const struct tn_log *log);

/* ---- log_answers.c --------------------------------------------------------------------------- */

void tn__log_on_prepare(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_accept(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_heartbeat(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_awaited(struct tn__log_turn *turn);
/* K9: after a wait, have the leader send again what was ignored. */
void tn__log_resume_due(struct tn__log_turn *turn);
/* V1: one page of this acceptor's report to a member, itself included. */
void tn__log_report(struct tn__log_turn *turn, uint32_t member, struct tn_log_ballot ballot,
                    uint64_t from);
void tn__log_see(struct tn_log *log, struct tn_log_ballot ballot);

/* ---- log_leader.c ---------------------------------------------------------------------------- */

void tn__log_on_promise(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_abort(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_tenure(struct tn__log_turn *turn);
void tn__log_on_leader(struct tn__log_turn *turn);
/* There is a higher ballot. All that this node does under a lower one ends. */
void tn__log_preempted(struct tn__log_turn *turn, struct tn_log_ballot by);
void tn__log_step_down(struct tn__log_turn *turn);
void tn__log_stop(struct tn__log_turn *turn, enum tn_log_reason reason);
void tn__log_role_due(struct tn__log_turn *turn);
void tn__log_advanced(struct tn__log_turn *turn);
/* Is this node about to lead, or leading, so that others' proposals may wait here? */
bool tn__log_takes_guests(const struct tn_log *log, tn_time now);
bool tn__log_may_propose(const struct tn_log *log, tn_time now);
tn_time tn__log_leader_deadline(const struct tn_log *log);

/* ---- log_followers.c ------------------------------------------------------------------------- */

void tn__log_followers_begin(struct tn__log_turn *turn);
void tn__log_on_accepted(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_heartbeat_answer(struct tn__log_turn *turn, const struct tn_log_message *message);
/* Send the run `first` .. of the effects to all members that have everything before it. */
void tn__log_followers_send(struct tn__log_turn *turn, uint32_t first);
void tn__log_followers_due(struct tn__log_turn *turn);
/* The last heartbeat of a leader that steps down. It tells the others what is committed. */
void tn__log_followers_farewell(struct tn__log_turn *turn);
void tn__log_peer_reset(struct tn__log_turn *turn, uint32_t member);
tn_time tn__log_followers_deadline(const struct tn_log *log);

/* ---- log_members.c --------------------------------------------------------------------------- */

/* Another member has this place, or none. */
void tn__log_on_member(struct tn__log_turn *turn);

/* ---- log_proposals.c ------------------------------------------------------------------------- */

struct tn__log_waiting *tn__log_waiting_at(const struct tn_log *log,
                                           const struct tn__log_queue *queue, uint64_t index);
bool tn__log_queue_takes(const struct tn_log *log, const struct tn__log_queue *queue,
                         uint64_t bytes);
void tn__log_queue_put(struct tn_log *log, struct tn__log_queue *queue, uint32_t member,
                       uint64_t number, uint64_t stamp, const struct tn_log_value *value);
/* Gone: the reference goes to the caller. */
uint64_t tn__log_queue_take(struct tn__log_queue *queue, struct tn__log_waiting *waiting);
void tn__log_queue_trim(struct tn_log *log, struct tn__log_queue *queue);
/* Numbers of `own` rise: the first index whose number is at least this one. */
uint64_t tn__log_own_find(const struct tn_log *log, uint64_t number);
void tn__log_on_propose(struct tn__log_turn *turn);
void tn__log_on_cancel(struct tn__log_turn *turn);
void tn__log_pump(struct tn__log_turn *turn);
void tn__log_refuse_own(struct tn__log_turn *turn, enum tn_log_reason reason);

/* ---- log_forward.c --------------------------------------------------------------------------- */

void tn__log_on_forward(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_assigned(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_refused(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_left(struct tn__log_turn *turn);
/* `leader` has finished Phase 1. Forwards to other members get only a moment for their answers. */
void tn__log_forwards_new_leader(struct tn__log_turn *turn, uint32_t leader);
/* Has the member not left, or answered a heartbeat that this node has sent after it left? */
bool tn__log_is_present(const struct tn_log *log, uint32_t member);
void tn__log_forward_due(struct tn__log_turn *turn);
/* The member to ask for what only a leader can do. NOBODY: none is known. In a free group without a
 * leader, any voter: it then begins to lead. */
uint32_t tn__log_forward_target(const struct tn_log *log, tn_time now);
void tn__log_forwards_lost(struct tn__log_turn *turn, uint32_t member);
void tn__log_refuse_guests(struct tn__log_turn *turn, enum tn_log_reason reason);
tn_time tn__log_forward_deadline(const struct tn_log *log, tn_time now);
/* The first value of `own` that is FORWARDED, or NULL. */
const struct tn__log_waiting *tn__log_oldest_forward(const struct tn_log *log);
/* The forward at this index of `own` is in no slot, and will get none: it waits again. */
void tn__log_forward_returned(struct tn_log *log, uint64_t index);
/* No forward is overdue until a whole timeout after `from`. */
void tn__log_forwards_keep(struct tn_log *log, tn_time from);
/* N8: when the first waiting value of `own` may go to `target`, which may be this node. Until then
 * another member may return an earlier value. */
tn_time tn__log_own_turn_at(const struct tn_log *log, uint32_t target);

/* ---- log_recall.c ---------------------------------------------------------------------------- */

void tn__log_on_recall(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_recall_answer(struct tn__log_turn *turn, const struct tn_log_message *message);
/* Recall all forwards to the member at the end of this step, if the machine uses recalls. */
void tn__log_recall(struct tn_log *log, uint32_t member);
void tn__log_recalls_due(struct tn__log_turn *turn);
tn_time tn__log_recall_deadline(const struct tn_log *log);
/* The member's entry in `peers` is new. Its forward_stamp is all that is known of the past. */
void tn__log_forwarding_reset(struct tn_log *log, uint32_t member);

/* ---- log_commit.c ---------------------------------------------------------------------------- */

void tn__log_commit(struct tn__log_turn *turn);
/* G2: fill the slots before the newest configuration at once, so that it soon governs. */
void tn__log_hasten_change(struct tn_log *log);
/* Is there something for it to do? */
bool tn__log_commit_waits(struct tn_log *log, tn_time now);
/* Drop committed slots until this one fits the ring; false: it does not. */
bool tn__log_make_room(struct tn_log *log, uint64_t slot);
void tn__log_shrink(struct tn__log_turn *turn);
/* Drop durable slots while the committed values exceed the share. */
void tn__log_shrink_to_share(struct tn_log *log);

static inline uint64_t tn__log_retained_cost(const struct tn_log *log)
{
    return log->retained_bytes + log->retained_count * TN_VALUE_OVERHEAD_BYTES;
}

static inline bool tn__log_exceeds_share(const struct tn_log *log)
{
    return tn__log_retained_cost(log) > log->share_bytes;
}

/* ---- log_catch_up.c -------------------------------------------------------------------------- */

void tn__log_on_fetch(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_fetched(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_connected(struct tn__log_turn *turn);
/* G5: the event has slot 1, which another log has decided. */
void tn__log_on_found(struct tn__log_turn *turn);
void tn__log_catch_up_due(struct tn__log_turn *turn);
/* It needs a checkpoint, and no majority is known to lack the same slot. So it can't lead. */
bool tn__log_must_load_first(const struct tn_log *log);
/* If the member has just left, its answer is overdue when all that it has sent is here. */
void tn__log_catch_up_left(struct tn__log_turn *turn, uint32_t member);
/* Another member may have more, though none has reported it: ask the next one in turn. */
void tn__log_catch_up_poll(struct tn__log_turn *turn);
/* No leader is known here: ask a member for news once in a while. */
void tn__log_poll_due(struct tn__log_turn *turn);
tn_time tn__log_catch_up_deadline(const struct tn_log *log);

/* ---- log_checkpoint.c ------------------------------------------------------------------------ */

void tn__log_on_checkpoint(struct tn__log_turn *turn);
/* Those of a start or a checkpoint. */
void tn__log_take_configurations(struct tn_log *log, const struct tn_log_recovered *recovered);

/* ---- log_reads.c ----------------------------------------------------------------------------- */

void tn__log_on_read_event(struct tn__log_turn *turn);
void tn__log_on_read(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_read_answer(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_resolve(struct tn__log_turn *turn, const struct tn_log_message *message);
/* N4: ask once that the slots up to that of a proposal be filled. */
void tn__log_resolve_proposed(struct tn__log_turn *turn, uint64_t slot);
void tn__log_reads_due(struct tn__log_turn *turn);
void tn__log_reads_configuration(struct tn_log *log);
/* Configurations may have passed that this node has not seen: the round begins anew. */
void tn__log_reads_again(struct tn_log *log);
bool tn__log_reads_wait(const struct tn_log *log);
tn_time tn__log_reads_deadline(const struct tn_log *log);
void tn__log_reads_fail(struct tn__log_turn *turn, enum tn_log_reason reason);
/* C1: the leader of `ballot` says how far it has committed. */
void tn__log_said(struct tn_log *log, struct tn_log_ballot ballot, uint64_t committed);

/* ---- log_holders.c --------------------------------------------------------------------------- */

void tn__log_on_lease_ask(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_lease_grant(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_lease_end(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_lease_ended(struct tn__log_turn *turn, const struct tn_log_message *message);
void tn__log_on_let_go(struct tn__log_turn *turn);
void tn__log_on_crashed(struct tn__log_turn *turn);
/* The latest state is read here. */
void tn__log_was_read(struct tn__log_turn *turn);
void tn__log_renewal_due(struct tn__log_turn *turn);
/* Leader: forget read leases that are over. */
void tn__log_holders_due(struct tn__log_turn *turn);
/* R4: may the leader commit this slot, the next one? And it has done so. */
bool tn__log_holders_allow(struct tn_log *log, uint64_t slot, tn_time now);
void tn__log_holders_committed(struct tn_log *log, uint64_t slot, tn_time now);
/* R7: what this node may answer by itself. */
struct tn__log_current tn__log_current(const struct tn_log *log);

/* ---- log_checksum.c -------------------------------------------------------------------------- */

void tn__log_checksum_put(const struct tn_log *log, struct tn_log_message *message);
/* Leader: what a peer says of its chain. */
void tn__log_checksum_compare(struct tn__log_turn *turn, const struct tn_log_message *message);
bool tn__log_checksum_is_odd(const struct tn_log *log, uint32_t member);

/* ---- log_stored.c ---------------------------------------------------------------------------- */

/* Of a HEARTBEAT or its answer, on its way out and when it came. */
void tn__log_stored_put(const struct tn_log *log, struct tn_log_message *message);
void tn__log_stored_take(struct tn_log *log, const struct tn_log_message *message);
/* A majority of the voters has every slot up to here on its disks, as far as this node knows. */
uint64_t tn__log_stored(const struct tn_log *log);

/* ---- log_witness.c --------------------------------------------------------------------------- */

/* Leader: it has begun to lead. */
void tn__log_witnesses_begin(struct tn__log_turn *turn);
/* Leader, X4: let the witnesses rest, or wake them. */
void tn__log_witnesses_due(struct tn__log_turn *turn);

/* Leader: tell the others at once when the set of full members that keep up has changed. */
void tn__log_copies_due(struct tn__log_turn *turn);
/* Leader, before heartbeats: see which positions are stored. */
void tn__log_offers_due(struct tn__log_turn *turn);
/* X3: a position needs a record that calls its slot committed, also if no value follows. */
void tn__log_name_committed(struct tn__log_turn *turn);
/* Leader: complete its heartbeat to a witness. */
void tn__log_position_put(struct tn__log_turn *turn, uint32_t member,
                          struct tn_log_message *message);
/* Of a heartbeat with entries. */
bool tn__log_position_is_sound(const struct tn_log_message *message,
                               const struct tn_log_entry *entries);
/* Witness: an ACCEPT or a HEARTBEAT of the leader. */
void tn__log_witness_hears(struct tn__log_turn *turn, const struct tn_log_message *message);

/* ---- log_view.c ------------------------------------------------------------------------------ */

enum tn_log_state tn__log_state(const struct tn_log *log);

#endif
