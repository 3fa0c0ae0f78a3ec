/* The executor: it executes a group's committed entries in slot order, one by one.
 *
 * An executor has two sides. The loop (the thread of the replica) queues entries and reads. Another
 * thread executes them; in the simulator it is the same thread. There are no locks between them.
 *
 *   loop:      commit --> item --> queue --> put
 *   executor:  item --> machine (or the kept result of a once-only id) --> executed --> the caller
 *              gets its answer --> taken
 *   loop:      turn: the payloads of all items up to `taken` are given back
 *
 * The queue is a chain of blocks of items. Each side has its own place in it, and writes one
 * position that the other side reads:
 *   put    The loop fills an item, then stores `put` (release). The executor loads `put` (acquire),
 *          then reads the item.
 *   taken  The executor is done with an item and its caller, then stores `taken` (release). The
 *          loop loads `taken` (acquire), then gives back the payload and frees the block.
 *
 * The queue is bounded by its options, and by the group's share of the node's budget
 * (value_budget.h). When it is full, the loop only counts what is committed:
 *
 *   FOLLOWING --- the queue is full ---> BEHIND --- all that is committed is queued ---> FOLLOWING
 *
 * While an executor is BEHIND the loop has entries read back from the log, queues them, and asks
 * for more when half the queue is free. A restart begins BEHIND: all that was committed is in the
 * log. An entry is read back only after the write that holds it is in the log's index, as the index
 * may have an older value of the slot until then.
 *
 * Log first (K8). A slot can be committed before this member has stored it. If a machine has
 * covered(), the loop queues such an entry, but moves `put` past it only when its write is durable.
 * So after a crash the log has each value that the machine has.
 *
 * Execution. A once-only id that was executed before is not executed again: its kept result is the
 * answer (N4, log_once.h). Else the machine of the envelope's id executes the value. Values for
 * id 0 and of other kinds are not executed. A registration gives the client its id, and a leader
 * record changes the leader (S1). A request for a former leader is refused (S2). A machine that
 * asks for a retry gets the same slot again after 1 ms, then 2 ms, up to 1 s, and nothing after it
 * before. After TN_EXECUTOR_STUCK_NS of such failures it is *stuck*. Only a failure shows that, so
 * a long execution or load is not stuck.
 *
 * Halting (enum tn_halt). The executor skips nothing that it does not know, and nothing for a
 * machine that it lacks. It halts before that slot for good: it executes nothing more, loads no
 * checkpoint, and answers no read. It also halts if a machine has covered slots that the log did
 * not have at the opening, as that state is of another log. A read or a call shows that, as its
 * slot is at or behind all that were committed before it.
 *
 * A machine with commit() has its values answered in runs (executor_commit.c). A machine with files
 * is left out of checkpoints (executor_files.c). A witness executes nothing (executor_position.c).
 *
 * A prepared value is refused unless the state is still the one that it saw (machine_versions.h).
 * The members compare the digests of their states (compare/executor_digest.h).
 *
 * Reads have a queue of their own (executor_reads.c). A read is answered between two executions, as
 * soon as its slot is executed.
 *
 * The executor stores `executed` before it answers, so a caller that gets its answer finds the
 * status up to date. The slot that tn__executor_turn() returns follows after the answers, so the
 * loop never takes a call for lost whose answer is on its way.
 *
 * Invariants (tn__executor_check):
 *   1. released <= taken <= put <= last. At most `items_max` items lie between released and last.
 *   2. Slots come one after the other without a gap (P8): the entries between `taken` and `last`
 *      are those from executed + 1 to `queued`.
 *   3. queued <= committed. No entry is read back while queued = committed.
 *   4. The payload of each item between `released` and `last` is held by the loop.
 *   5. `bytes` is the sum of the values between `released` and `last`.
 *   6. The system state is that of the last executed slot (system_state.h), or of the last slot of
 *      an open run. */
#ifndef TN_REPLICA_EXECUTOR_H
#define TN_REPLICA_EXECUTOR_H

#include <stdatomic.h>
#include <stdbool.h>

#include <tenure/error.h>
#include <tenure/group.h>
#include <tenure/log.h>
#include <tenure/state_machine.h>

#include "common/base/buffer.h"
#include "common/node_base/standing.h"
#include "node/replica/compare/executor_digest.h"
#include "node/replica/compare/replica_compare.h"
#include "node/replica/durable/checkpoints.h"
#include "node/replica/apply/log_envelope.h"
#include "node/replica/apply/payload.h"
#include "node/replica/apply/pending_writes.h"
#include "node/replica/apply/replay.h"
#include "node/replica/durable/first_state.h"
#include "node/replica/durable/positions.h"
#include "node/replica/apply/system_state.h"
#include "node/replica/durable/transfer.h"

enum tn__log_answer {
    TN__LOG_ANSWER_EXECUTED = 0, /* committed and executed; the result is the machine's */
    TN__LOG_ANSWER_REPEATED,     /* executed earlier under this once-only id; the kept result */
    TN__LOG_ANSWER_NO_RESULT,    /* the same, but the result was dropped, or lost in a restart */
    TN__LOG_ANSWER_EVICTED,      /* N4: the client has made a later request, or is not known here:
                                refused */
    TN__LOG_ANSWER_NOT_LEADER,   /* S2: the leader that the request is for does not lead any more:
                                refused */
    TN__LOG_ANSWER_READ,         /* a read: `slot` is executed, and no execution runs now */
    TN__LOG_ANSWER_LATER,        /* no answer yet: the machine has asked for a retry, or halts.
                                `context_of` is called again before an answer */
    TN__LOG_ANSWER_FULL,         /* N4: the table has no place for another chosen id: refused */
    TN__LOG_ANSWER_ID_TAKEN,     /* N4: the registration would give a chosen id: refused */
    TN__LOG_ANSWER_CONFLICT,     /* N7: the value was prepared on another state: refused */
};

struct tn__executor_options {
    uint32_t group;
    tn_node_id node;
    bool is_witness;         /* it has no machines, and gets no entries */
    bool is_unverified;      /* a machine's own state may be a former cluster's (foreign_state.h) */
    bool halts_if_different; /* C5: it is the key-value store */
    uint64_t restart_word;
    /* The executor begins behind its slot, and takes its contents over if tn__executor_new()
     * succeeds. Above slot 0 it is that of a checkpoint: call tn__executor_load() next. */
    const struct tn__system_state *state;
    struct tn__checkpoints_options checkpoints; /* its group is `group` */
    uint64_t committed;                         /* the slots up to here are in the log */
    uint64_t bytes_max; /* of values in the queue; a longer value is alone in it [64 MiB] */
    uint32_t items_max; /* in the queue [4,096] */
    uint32_t machines_count;
    const struct tn_state_machine *machines; /* copied */
    struct tn__block *held;                  /* the group's list of payloads */
    struct tn__memory memory;
    void *context;

    /* The loop calls these. */
    /* Find the call of this node that waits for the entry. It must stay valid until `passed`. NULL:
     * there is none. */
    void *(*caller_of)(void *context, const struct tn_log_entry *entry);
    /* Those of struct tn__transfer_options (K2). */
    void (*post)(void *context, uint32_t member, struct tn_log_message *message, const void *bytes,
                 uint32_t count);
    uint32_t (*next_member)(void *context, tn_member_set tried);
    void (*report_transfer)(void *context, const struct tn__transfer_progress *progress);
    uint64_t transfer_bytes_per_second;
    /* The executor does not use the caller any more. `is_read`: it came by tn__executor_read(). */
    void (*passed)(void *context, void *caller, bool is_read);
    /* N7: a prepared value of any member was executed, or has had a conflict. Not for the slots
     * that were committed at the opening. NULL: no call. */
    void (*attempted)(void *context, const struct tn__log_envelope *envelope, bool has_conflict);
    /* Read the entries from `slot` to before `slot_end` from the log, then call
     * tn__executor_loaded(), not from within this call. False: not now. */
    bool (*read_back)(void *context, uint64_t slot, uint64_t slot_end);

    /* The executor calls these. */
    /* What the machine gets as tn_execution.context. */
    void *(*context_of)(void *context, void *caller);
    void (*answered)(void *context, void *caller, uint64_t slot, enum tn__log_answer answer,
                     const void *result, size_t result_bytes);
    /* S1: the log has a new leader. Called before the change (`is_made` false) and after it. NULL:
     * no call. */
    void (*leader_changes)(void *leader_context, const struct tn__leader_record *former,
                           const struct tn__leader_record *leader, bool is_made);
    void *leader_context;

    /* C5, on the loop. The period of comparisons; 0 or TN_TIME_NEVER: only on request. */
    tn_time compare_every_ns;
    /* An entry with digests was executed. */
    void (*digests_executed)(void *context, const struct tn_log_entry *entry);
    /* The findings have changed. NULL: no call. */
    void (*compared)(void *leader_context, const struct tn_comparison *comparison);
};

/* ---- The struct: only executor*.c look into it ----------------------------------------------- */

struct tn__executor_item {
    struct tn_log_entry entry;
    void *caller; /* NULL: no call waits for this entry here */
    /* The executor sets these four before `taken`. */
    bool is_skipped : 1; /* K4: the value had no effect */
    bool is_attempt : 1; /* N7: `attempted` is to be called */
    bool has_conflict : 1;
    bool has_digests : 1; /* C5: `digests_executed` is to be called */
    /* The executor's, while the item is in an open run. */
    uint8_t machine; /* 1 + the place of the machine with commit() that has executed it; 0: none */
    uint8_t level;   /* the feature level of that execution */
    uint8_t answer;  /* enum tn__log_answer, if there is a caller */
    uint32_t result_bytes;
};

#define TN_EXECUTOR_BLOCK_ITEMS 64U

#define TN_EXECUTOR_STUCK_NS (10 * TN_SECOND)

enum tn__retry_state { TN_RETRY_NONE = 0, TN_RETRY_WAITS, TN_RETRY_STUCK };

struct tn__executor_block {
    struct tn__executor_block *next;
    uint64_t first; /* position of the first item */
    struct tn__executor_item items[TN_EXECUTOR_BLOCK_ITEMS];
};

/* A place in the queue. `position` counts the items that were ever put before it. */
struct tn__executor_place {
    struct tn__executor_block *block;
    uint64_t position;
};

struct tn__executor_read;

struct tn__executor_reads {
    _Atomic(struct tn__executor_read *) given;    /* the loop pushes, the executor takes */
    _Atomic(struct tn__executor_read *) answered; /* the executor pushes, the loop takes */
    struct tn__executor_read *first; /* the executor's: reads that wait, the lowest slot first */
    struct tn__executor_read *last;  /* valid while there is a first one */
    struct tn__executor_read *spare; /* the loop's, as are the counts */
    uint32_t spare_count;
    uint32_t count; /* of reads that were given and are not passed */
};

/* K2: the machines are loaded from a checkpoint that was copied from another member. Meanwhile no
 * entry is queued and nothing is executed or read, as some machines may be at another slot. */
struct tn__executor_loading {
    _Atomic uint32_t job;     /* enum tn__transfer_job */
    uint32_t count;           /* the loop's: how often it has begun */
    bool is_under_way;        /* the loop's */
    bool is_switched;         /* the executor's: the file has taken the place of the former one */
    uint32_t foreign_machine; /* the id of one whose state was refused (foreign_state.h); 0: none */
    /* Why the last try has failed: the id of the machine * 2^32, and the error, negated. 0: no */
    _Atomic uint64_t failure;
    uint64_t bytes;                /* DONE: of the checkpoint */
    struct tn_log_recovered found; /* DONE: what the log machine goes on from */
};

/* K7: the items from `first` to before `next` are executed, and not answered yet. */
struct tn__executor_run {
    uint32_t machines; /* a bit for the place of each one that must commit; 0: no run is open */
    bool is_possible;  /* a machine of the group has commit() */
    uint32_t failures; /* how often the run could not end */
    uint32_t failed_machine;
    int error; /* of the last commit() or repeated execute() that failed; 0: none in this run */
    struct tn__executor_place first;
    struct tn__buffer results;         /* of the items with a caller, in their order */
    uint64_t stored[TN_MACHINES_MAX];  /* the machine has committed its values up to this slot */
    uint64_t applied[TN_MACHINES_MAX]; /* it holds those up to this one; below `given` after a
                                          rollback */
};

/* Whether the pinned files belong to a backup. Only its reader stores DONE. */
enum tn__backup_pin {
    TN_BACKUP_PIN_NONE = 0,
    TN_BACKUP_PIN_HELD, /* no member gets an export, and no checkpoint is loaded */
    TN_BACKUP_PIN_DONE, /* the same, until the executor has unpinned the files */
};

/* K6: the executor's. */
struct tn__executor_files {
    uint32_t pinned;                    /* a bit for the place of each machine with pinned files */
    _Atomic uint32_t backup;            /* enum tn__backup_pin */
    uint64_t awaited[TN_MACHINES_MAX];  /* the slot that a checkpoint needs it to cover; 0: none */
    _Atomic uint64_t log_end;           /* the loop's: an export may be ahead up to this slot */
    char failure[TN_WHY_BYTES_MAX + 1]; /* which machine has failed the last export, and why */
};

/* G12: the executor stores its state as the first one of the next key (executor_first_state.c). */
struct tn__executor_first_state {
    _Atomic uint32_t job; /* enum tn__transfer_job */
    int error;            /* DONE. TN_ERROR_BUSY: the executor was not at rest at `slot` */
    uint64_t slot;
    struct tn__first_state state;       /* the executor frees its prefix */
    char failure[TN_WHY_BYTES_MAX + 1]; /* which machine has caused `error`, and why; or "" */
};

/* What each commit and each execution reads stands together, at the beginning (sweep.h). */
struct tn__executor {
    struct tn__executor_options options;

    /* The loop writes these. */
    _Atomic uint64_t put;
    _Atomic uint64_t committed;
    _Atomic bool stopped;
    _Atomic uint8_t halt;             /* enum tn_halt; both sides set it, and it stays */
    _Atomic bool tells;               /* the loop waits for executions; the executor clears it */
    bool stores_state;                /* K8: a machine has covered() */
    struct tn__executor_place last;   /* where the next item goes */
    struct tn__executor_place oldest; /* the first item that is not released */
    uint64_t bytes;                   /* of values between `oldest` and `last` */
    uint64_t share_bytes;             /* bounds tn__executor_kept_bytes(); the replica sets it */
    uint64_t next_bytes;              /* of the value that did not fit, or else of the last one */
    uint64_t queued;                  /* the last slot that was put into the queue */
    uint64_t passed;                  /* the last slot that was released */
    uint64_t reading;                 /* first slot that is being read back; 0: none is */
    tn_time read_at;                  /* reading failed: try again then; 0: no */
    uint64_t readable;                /* the log's index has all slots up to here */
    struct tn__replay replay;
    struct tn__pending_writes pending;

    struct tn__executor_reads reads;

    /* The executor writes these. */
    _Atomic uint64_t taken;
    _Atomic uint64_t executed;       /* the last slot */
    _Atomic uint64_t executed_bytes; /* of the log, since the start */
    _Atomic uint64_t executed_ns;    /* what a replay of those bytes would take */
    _Atomic uint64_t retries_all;    /* of all slots */
    _Atomic uint32_t steps;          /* of long executions; the count wraps */
    _Atomic uint32_t clients;        /* in the once-only table */
    _Atomic uint8_t stalled;         /* enum tn__retry_state */
    _Atomic uint64_t leader;         /* by the log: its node * TN_LEADER_NODE_ONE + its version */
    _Atomic uint64_t leader_token;   /* 0: there is none, or `leader` changes now */
    _Atomic uint32_t level;          /* the group's feature level */
    _Atomic uint64_t voters;         /* the bytes of struct tn__executed_voters */
    struct tn__executor_place next;
    uint32_t retries;   /* of the next slot */
    int retry_result;   /* what execute() has returned last; valid while `retries` is not 0 */
    bool has_used_disk; /* the last tn__executor_run() has saved, sent or loaded a checkpoint */
    /* Called before each execute(); NULL: none (execution_mark.h). */
    void (*mark)(void *context, uint64_t slot);
    void *mark_context;
    tn_time delay;
    tn_time retry_at;
    tn_time failing_since;        /* the first retry began then; valid once it has failed, too */
    struct tn__once_result reply; /* of the execution under way */
    struct tn__executor_run run;
    struct tn__system_state state;

    struct tn__executor_loading loading;
    struct tn_state_machine machines[TN_MACHINES_MAX];
    uint64_t covered[TN_MACHINES_MAX]; /* by each machine's own durable state, at the start */
    uint64_t covered_most;
    uint64_t ahead_upto;                /* the same, or what a copied checkpoint has brought */
    uint64_t given[TN_MACHINES_MAX];    /* the last slot that each has executed or loaded */
    struct tn__skipped_slots skipped;   /* the loop's: of the slots up to `passed` (K4) */
    struct tn__checkpoints checkpoints; /* of its owner at the time */
    struct tn__transfer transfer;       /* likewise */
    struct tn__executor_files files;
    struct tn__executor_first_state first;
    struct tn__positions positions;
    struct tn__executor_digest digest;
    struct tn__state_check check; /* the loop's */
    _Atomic bool removes;         /* G10: the loop sets it, and the executor clears it when done */
    _Atomic int removal_error;    /* why the checkpoint could not be removed; 0: it was */
    _Atomic uint32_t missing;     /* the id of the machine that the executor waits for; 0: none */
};

/* Of the last configuration that is executed. */
struct tn__executed_voters {
    uint32_t version;
    uint16_t places;
    uint16_t changes; /* see struct tn__standing_voters */
};

/* A log never has so many slots. */
#define TN_LEADER_NODE_ONE (1ULL << 48)

/* Is the execution of this value by the machine with this `data` sure to be short? */
typedef bool tn__is_brief(void *data, const void *bytes, size_t count);

/* Does this result of execute() ask for a retry? The three errors are faults of one member. Any
 * other number counts as executed, because stored logs rely on that. */
static inline bool tn__execute_asks_for_retry(int result)
{
    return result == TN_EXECUTE_RETRY || result == TN_ERROR_IO || result == TN_ERROR_DISK_FULL ||
           result == TN_ERROR_NO_MEMORY;
}

/* The name of a result that does not count as executed. A program may have meant an error as a
 * negated errno, so that has both names. */
const char *tn__execute_result_name(int result);

/* ---- Life ------------------------------------------------------------------------------------ */

/* Errors: TN_ERROR_NO_MEMORY; TN_ERROR_INVALID: a machine would miss the slots between its own
 * state and `executed` (P8), or the machines have no distinct valid ids. */
int tn__executor_new(struct tn__executor **executor, const struct tn__executor_options *options);

/* Load the machines from the rest of the checkpoint that `state` came from. Before any other call.
 * Errors: as tn__checkpoints_load(); TN_ERROR_NOT_FOUND: the group was restored from a backup, and
 * its checkpoint has only other machines, such as `machine`. */
int tn__executor_load(struct tn__executor *executor, struct tn_checkpoint *from, uint32_t *machine);

/* The loop's functions get this context, from here on. */
void tn__executor_attach(struct tn__executor *executor, void *context);

/* Neither side runs any more. NULL is allowed. */
void tn__executor_free(struct tn__executor *executor);

/* ---- The loop's side ------------------------------------------------------------------------- */

/* The group has asked for this write. */
void tn__executor_writing(struct tn__executor *executor, const struct tn_log_record *record,
                          const struct tn_log_entry *entries);

/* These entries are committed, after all earlier ones. The group has asked for their writes. */
void tn__executor_commit(struct tn__executor *executor, const struct tn_log_entry *entries,
                         uint32_t count);

/* All writes of the group up to this one are durable, and in the log's index. True: entries have
 * waited for that, so the executor's side is to be run. */
bool tn__executor_written(struct tn__executor *executor, uint64_t write);

/* Queue a read: `caller` is answered once `slot` is executed. False: not now, as the queue is full
 * or lacks the slot. Try again after commits and turns. */
bool tn__executor_read(struct tn__executor *executor, uint64_t slot, void *caller);

/* A read or a call has shown that no slot above this one was committed at the opening [any]. */
void tn__executor_log_ends(struct tn__executor *executor, uint64_t slot);

/* Release what the executor is done with, and have more read back if it is behind. Returns the last
 * slot that is executed and answered. */
uint64_t tn__executor_turn(struct tn__executor *executor, tn_time now);

/* What was read back. The caller keeps its references to the payloads. No entries: the first could
 * not be read, and is asked for again after 1 s. */
void tn__executor_loaded(struct tn__executor *executor, const struct tn_log_entry *entries,
                         uint32_t count, tn_time now);

/* When to call tn__executor_turn() at the latest, as the log could not be read; TN_TIME_NEVER: it
 * could. */
tn_time tn__executor_deadline(const struct tn__executor *executor);

/* Is a checkpoint to be made now? Then the executor's side is to be run. */
bool tn__executor_wants_checkpoint(struct tn__executor *executor, struct tn__checkpoint_poll *poll);

/* A checkpoint was begun, and can be saved now: have tn__checkpoints_save() called. */
bool tn__executor_may_save(struct tn__executor *executor);

/* K2: can all machines go on from a checkpoint? One without load() needs a state that is ahead of
 * this member's log. */
bool tn__executor_can_load(const struct tn__executor *executor);

/* K2: load the machines from the checkpoint that was copied. Then the executor's side is to be run.
 * False: not now, as entries are queued, or a checkpoint is being made. */
bool tn__executor_begin_load(struct tn__executor *executor);

/* True: it has ended. `found->committed` 0: the copy was no good. Else the machines are at that
 * slot, and the next entry that tn__executor_commit() gets is the one after the larger of it and
 * the committed one. */
bool tn__executor_end_load(struct tn__executor *executor, struct tn_log_recovered *found);

/* Why the machines can't be loaded now; 0: they can, or need not. *machine: the one that has
 * failed, or 0 [any]. */
int tn__executor_load_error(const struct tn__executor *executor, uint32_t *machine);

/* Witness. True: the job of `positions` has ended. */
bool tn__executor_end_position(struct tn__executor *executor, const struct tn__log_meter *meter,
                               tn_time now);

/* G10, after the halt: have the checkpoint removed. Then the executor's side is to be run. False:
 * not yet, as the log is being read back, or a checkpoint is being made. */
bool tn__executor_begin_removal(struct tn__executor *executor);

/* Set `tells`, then look. The executor executes, then clears `tells`. So either the loop sees what
 * was executed, or the executor sees `tells`. */
void tn__executor_ask(struct tn__executor *executor);
/* The loop has asked, and is to look now [executor]. */
bool tn__executor_tells(struct tn__executor *executor);

/* The bytes of the values in the queue, with their overhead (paxos/log/log_share.h). */
uint64_t tn__executor_kept_bytes(const struct tn__executor *executor);

/* Some of what is committed is not in the queue. */
bool tn__executor_is_behind(const struct tn__executor *executor);

/* Nothing is left to release, to execute or to read back. */
bool tn__executor_is_quiet(const struct tn__executor *executor);

/* The executor's side begins no further item. */
void tn__executor_stop(struct tn__executor *executor);

/* The executor's side has ended: release all items, executed or not. */
void tn__executor_close(struct tn__executor *executor);

/* ---- The executor's side --------------------------------------------------------------------- */

/* Execute up to `limit` items. Returns when to call it again: 0: at once, there is more;
 * TN_TIME_NEVER: when something was put, or it has halted; else a machine has asked for a retry, or
 * a checkpoint waits for covered(). */
tn_time tn__executor_run(struct tn__executor *executor, tn_time now, uint32_t limit);

/* K1: the last tn__executor_run() has executed values, and has taken so long. */
void tn__executor_add_time(struct tn__executor *executor, tn_time took_ns);

/* Is little to be done: a few values, and each of them is brief? `is_brief` gets what a machine
 * would execute. */
bool tn__executor_is_brief(struct tn__executor *executor, tn__is_brief *is_brief);

/* Is there anything for tn__executor_work() to do? [any] */
bool tn__executor_has_work(const struct tn__executor *executor);

/* Read and write files for other members, and load what came from one (K2). tn__executor_run() does
 * it first. Returns when to try again; 0: nothing is to be loaded. */
tn_time tn__executor_work(struct tn__executor *executor, tn_time now);

/* Begin a checkpoint if one is wanted (K1). tn__executor_run() does it first. */
void tn__executor_begin_checkpoint(struct tn__executor *executor);

/* K6: does a checkpoint wait for covered() of a machine? */
static inline bool tn__executor_awaits_covered(const struct tn__executor *executor)
{
    return atomic_load_explicit(&executor->checkpoints.awaits_machines, memory_order_relaxed);
}

/* The machine has done one step of a long execution, so it is not stuck (lag.h). */
static inline void tn__executor_stepped(struct tn__executor *executor)
{
    atomic_fetch_add_explicit(&executor->steps, 1, memory_order_relaxed);
}

/* Write to `why` which machine is being retried, with its stall_reason(). False: none is. */
bool tn__executor_describe_stall(struct tn__executor *executor, char *why, size_t why_size);

/* How many items the executor is done with. */
uint64_t tn__executor_taken(const struct tn__executor *executor);

/* ---- Fetching ahead (sweep.h) ---------------------------------------------------------------- */

/* For a commit, in this order: the fields; the items that are released or put; the calls and
 * payloads of those that are released [loop]. */
void tn__executor_prefetch_state(const struct tn__executor *executor);
void tn__executor_prefetch_queue(const struct tn__executor *executor);
void tn__executor_prefetch_released(const struct tn__executor *executor);

/* For tn__executor_run(), in this order: the fields; the next items; their calls and payloads
 * [executor]. */
void tn__executor_prefetch_machines(const struct tn__executor *executor);
void tn__executor_prefetch_items(const struct tn__executor *executor);
void tn__executor_prefetch_values(const struct tn__executor *executor);

/* ---- Looking --------------------------------------------------------------------------------- */

/* The last slot that is executed, and the last that is committed [any]. */
uint64_t tn__executor_executed(const struct tn__executor *executor);
uint64_t tn__executor_committed(const struct tn__executor *executor);

/* Fill in the fields of the status about execution [loop]. */
void tn__executor_status(const struct tn__executor *executor, struct tn_group_status *status);

/* S1: the leader by the last executed leader record; returns its version. 0: there is none [any].
 */
uint64_t tn__executor_leader(const struct tn__executor *executor, tn_node_id *node);

/* The version of the leader whose tenure has this token. 0: its leader record is not executed here,
 * or not the latest [any]. */
uint64_t tn__executor_version(const struct tn__executor *executor, uint64_t token);

/* Fill in the slots, the leader, the level and the loads [loop]. */
struct tn__executed_voters tn__executor_standing(const struct tn__executor *executor,
                                                 struct tn__standing *standing);

/* Has a machine failed at one slot for TN_EXECUTOR_STUCK_NS? [any] */
static inline bool tn__executor_is_stuck(const struct tn__executor *executor)
{
    return atomic_load_explicit(&executor->stalled, memory_order_relaxed) == TN_RETRY_STUCK;
}

/* The place of the machine with this id; machines_count: there is none [any]. */
uint32_t tn__executor_find_machine(const struct tn__executor *executor, uint32_t id);

/* Why the executor has halted [any]. */
enum tn_halt tn__executor_halted(const struct tn__executor *executor);

/* The error of calls and reads after the halt. TN_OK: it has not halted [any]. */
int tn__executor_error(const struct tn__executor *executor);

/* The id of a machine that the log or the checkpoint needs, and that is not registered here; 0:
 * none. A new checkpoint could lose that machine's state, so none is made [any]. */
uint32_t tn__executor_missing_machine(const struct tn__executor *executor);

/* For the simulator: the item `ahead` of the first one that is not answered, or NULL. */
struct tn__executor_item *tn__executor_look(struct tn__executor *executor, uint32_t ahead);

/* ---- Shared by executor*.c ------------------------------------------------------------------- */

/* Store the state at `slot` in the directory `to` [executor]. Errors: TN_ERROR_BUSY; those of
 * tn__executor_export() and tn__first_state_store(). */
int tn__executor_export_first_state(struct tn__executor *executor, uint64_t slot,
                                    const struct tn__checkpoint_place *to,
                                    struct tn__first_state *state);
/* Do that as the job of `first`. */
void tn__executor_store_first_state(struct tn__executor *executor);
void tn__executor_free_prefix(struct tn__executor *executor);

/* Halt, and have the loop look. The first reason stays [any]. */
void tn__executor_halt(struct tn__executor *executor, enum tn_halt reason);

/* The machines, as a checkpoint is loaded into them. */
struct tn__checkpoint_target tn__executor_target(struct tn__executor *executor);

/* Halt, because the machine with this id is not registered here. */
void tn__executor_await_machine(struct tn__executor *executor, uint32_t id);

/* A machine can't do its work now: when to try again. Each time the wait is longer. */
tn_time tn__executor_put_off(struct tn__executor *executor, tn_time now);

/* The item at this place, which must have been put. Moves the place to the item's block. */
struct tn__executor_item *tn__executor_item_at(struct tn__executor_place *place);

/* Can a checkpoint be made of all machines [any]? */
bool tn__executor_saves_all(const struct tn__executor *executor);

/* Begin an execution: set the mark, and return what the machine gets for the value, but for the
 * fields about this member's call. */
struct tn_execution tn__executor_execution(struct tn__executor *executor,
                                           const struct tn__log_envelope *envelope, uint64_t slot,
                                           const uint8_t *bytes, size_t count);

/* executor_commit.c [executor]. The machine at this place has executed the next item. */
void tn__executor_join_run(struct tn__executor *executor, uint32_t place, uint64_t slot);
/* Keep the answer of the next item until the run ends. `result` may be NULL. */
void tn__executor_hold_answer(struct tn__executor *executor, enum tn__log_answer answer,
                              const struct tn__once_result *result);
/* May this value be executed while the run is open? */
bool tn__executor_fits_run(const struct tn__executor *executor, const struct tn_log_value *value);
/* Have the machines commit, and answer. False: a machine has failed, and the run stays open. */
bool tn__executor_end_run(struct tn__executor *executor);

/* executor_files.c [executor]. A checkpoint is about to begin. */
void tn__executor_await_covered(struct tn__executor *executor);
/* Returns when to call it again; TN_TIME_NEVER: no checkpoint waits. */
tn_time tn__executor_poll_covered(struct tn__executor *executor, tn_time now);
/* The functions of struct tn__exporter. */
enum tn__export_verdict tn__executor_may_export(void *context, uint64_t above);
int tn__executor_export(void *context, uint64_t random, struct tn_files *files, tn__file *file);
void tn__executor_unpin_files(void *context);
/* Make an export for a backup, between two runs. Errors: TN_ERROR_BUSY (try again), those of
 * tn__executor_export(), that of a halt after which the state is not this log's. */
int tn__executor_begin_backup(struct tn__executor *executor, uint64_t random,
                              struct tn_files *files, tn__file *file);
/* The backup has read the files [any]. Wake the executor, which then calls the second function. */
void tn__executor_end_backup(struct tn__executor *executor);
void tn__executor_unpin_backup(struct tn__executor *executor);

/* executor_position.c: is one to be stored [any]? Store it [executor]. */
bool tn__executor_has_position(const struct tn__executor *executor);
void tn__executor_store_position(struct tn__executor *executor);
/* Reserve disk space for the next one [executor, or the opening]. */
void tn__executor_reserve_position(const struct tn__executor *executor);

/* executor_removal.c [executor] */
void tn__executor_remove_checkpoint(struct tn__executor *executor);

/* Pass the reads that are answered [loop]. */
void tn__executor_release_reads(struct tn__executor *executor);
/* The executor's side has ended: pass all reads, answered or not [loop]. */
void tn__executor_close_reads(struct tn__executor *executor);
/* Answer the reads whose slot is executed [executor]. */
void tn__executor_answer_reads(struct tn__executor *executor);
/* How many reads are not answered, up to `most` [executor]. */
uint32_t tn__executor_count_reads(const struct tn__executor *executor, uint32_t most);
void tn__executor_check_reads(const struct tn__executor *executor);

/* Let other threads see the leader of the system state. */
void tn__executor_show_leader(struct tn__executor *executor);
/* The same of its voters and its level. */
void tn__executor_show_standing(struct tn__executor *executor);

/* ---- Checking -------------------------------------------------------------------------------- */

/* The system state between two executions (invariant 6) [executor]. */
const struct tn__system_state *tn__executor_state(const struct tn__executor *executor);

/* Check the invariants, while neither side runs. */
void tn__executor_check(const struct tn__executor *executor);

#endif
