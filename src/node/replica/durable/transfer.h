/* The transfer of a group's checkpoint from one member to another (K2).
 *
 * A member whose log lacks slots that all others have given up can't catch up from their logs. It
 * copies the checkpoint file of another member and loads its state machines from it. Then it
 * catches up from the log, which the sender keeps from the checkpoint's slot on.
 *
 * The file travels in pieces: piece 0 is its head, and piece n is its block n - 1.
 *
 *   receiver                                  sender
 *   CHECKPOINT_ASK, piece 0 ----------------> opens its newest checkpoint, and keeps it open
 *                            <--------------- CHECKPOINT_PIECE 0
 *   CHECKPOINT_ASK, pieces 1 to 63 --------->
 *                            <--------------- CHECKPOINT_PIECE 1, 2, 3 ...
 *   checks and writes them, asks on --------> ...
 *   the last one: syncs the file
 *
 *   RESTS --needed--> COPIES --the file is whole--> WHOLE --may load--> LOADS --loaded--> RESTS
 *                       ^  |
 *                       '--' silence, a bad piece, a file that is gone: at the next member
 *
 * K6: for a group whose machines have files, the sender makes an export in place of opening its
 * checkpoint. The pieces of those files follow its last block (paxos/disk/machine_files.h). A
 * member has one export at a time, and none while it receives a checkpoint itself.
 *
 * K9: a checkpoint that the sender has replaced since takes space, and so does the log after it. If
 * its log waits for that space, it closes the file, and the receiver begins anew. Now and then it
 * first *pauses* for 1.5 s, so that a receiver that is nearly done gets in beside fast writers. All
 * groups of a node share one pause, and each member that can send has an equal share of the time.
 * A receiver that loses its file, or gets on and then needs another, is *outrun* until it has
 * caught up.
 *
 * A file has a random id. So after a cut the receiver goes on behind its last piece if the sender
 * still has that file, and begins anew at another member otherwise. Nothing is trusted: the head
 * must be of this cluster and group and ahead of this log, and each block has a checksum that
 * covers all that. The sender checks each block, too. If its file is damaged it answers as if it
 * had none, and notes the fault for the replica.
 *
 * The receiver asks again after a second without a piece, or after two round trips if that is
 * longer. It does not while the pieces may still be arriving over a slow link
 * (common/node_base/bulk_pings.h). While it lacks the head, it soon leaves such a sender for a
 * member that it has not tried yet. Otherwise it waits much longer, and twice as long each time.
 *
 * The sender's link may become slow (peers/health.h) while its pieces keep arriving. The receiver
 * does not know how many are left. It changes to an untried member with a quick link once the link
 * has been slow for as long as that member would need for all pieces so far. So a change just
 * before the end about doubles the time of a copy, and a short disturbance ends no long copy.
 * If all were tried, it returns to one with a quick link, and waits twice as long each time.
 *
 * Both sides have two halves, as the executor has (executor.h). The loop sends and receives. The
 * executor's thread reads and writes files, between two executions, a few pieces at a time. So
 * votes never wait for the disk, and a member that executes much sends slowly. One half owns a
 * job at a time, and hands it on by storing `job`.
 *
 *   loop: GIVEN (release) --> executor: works, then DONE (release) --> loop: takes the result, FREE
 *
 * Invariants (tn__transfer_check):
 *   1. kept <= next <= kept + TN_TRANSFER_WINDOW. The pieces between the first two are in memory.
 *   2. A file is open for writing only while COPIES.
 *   3. The log is held from the slot after that of the file that is open for reading. */
#ifndef TN_REPLICA_TRANSFER_H
#define TN_REPLICA_TRANSFER_H

#include <stdatomic.h>

#include <tenure/limits.h>
#include <tenure/log.h>

#include "common/node_base/bulk_pings.h"
#include "common/node_base/round_trips.h"
#include "node/replica/peers/frames.h"
#include "paxos/disk/machine_files.h"

/* Pieces under way. With blocks of 64 KiB that is 4 MiB, so that the network is busy while the
 * receiver syncs what it has. */
#define TN_TRANSFER_WINDOW 64U

/* Pieces that the executor's thread reads at once. */
#define TN_TRANSFER_READ_MAX 8U

#define TN_TRANSFER_NOBODY TN__FRAMES_MEMBERS_MAX

enum tn__transfer_job {
    TN_TRANSFER_FREE = 0, /* the loop's */
    TN_TRANSFER_GIVEN,    /* the executor's */
    TN_TRANSFER_DONE,     /* the loop's, with a result */
};

enum tn__receiver_state {
    TN_RECEIVER_RESTS = 0,
    TN_RECEIVER_COPIES,
    TN_RECEIVER_WHOLE,
    TN_RECEIVER_LOADS,
};

enum tn__export_verdict {
    TN_EXPORT_NOT_NEEDED = 0, /* the group's checkpoint has the whole state */
    TN_EXPORT_POSSIBLE,
    TN_EXPORT_IMPOSSIBLE, /* for now */
};

/* K6: the executor's half calls these. All zero: no machine has files. */
struct tn__exporter {
    void *context;
    uint32_t block_bytes;
    /* Can it make an export of a slot above this one? */
    enum tn__export_verdict (*may_export)(void *context, uint64_t above);
    /* Pin the files, add them to the list, and write the checkpoint `*file`. */
    int (*begin)(void *context, uint64_t random, struct tn_files *files, tn__file *file);
    /* Unpin the files, also after an error. */
    void (*end)(void *context);
};

enum tn__transfer_stage {
    TN_TRANSFER_STARTED = 0,
    TN_TRANSFER_RUNNING, /* reported every ten seconds */
    TN_TRANSFER_COMPLETE,
    TN_TRANSFER_ABANDONED,
    TN_TRANSFER_OUTRUN, /* K9: the sender has needed the space, and the receiver is still behind */
};

struct tn__transfer_progress {
    enum tn__transfer_stage stage;
    bool is_sender;
    uint32_t member; /* the other side */
    uint64_t slot;
    uint64_t bytes;       /* sent or written so far, of the checkpoint and the machines' files */
    uint64_t total_bytes; /* 0: unknown. A receiver learns it with the checkpoint's last block */
};

struct tn__transfer_options {
    struct tn__checkpoint_place place;
    uint8_t cluster_id[16];
    uint32_t group;            /* its key */
    uint64_t bytes_per_second; /* that are sent at most, as new commits share the loop; 0: any */
    void *context;
    /* Send a message to a member. `bytes`: of its one entry, borrowed until the call returns. */
    void (*post)(void *context, uint32_t member, struct tn_log_message *message, const void *bytes,
                 uint32_t count);
    /* A member to ask that is connected and not in `tried`. Members that are known to be ahead come
     * first. Among them, the leader comes after the others, and those with a slow link come last.
     * TN_TRANSFER_NOBODY: there is none. */
    uint32_t (*next_member)(void *context, tn_member_set tried);
    /* For messages to people. May be NULL. */
    void (*report)(void *context, const struct tn__transfer_progress *progress);
    struct tn__exporter exporter;
    const struct tn__round_trips *round_trips; /* borrowed; NULL: nothing is measured */
    struct tn__bulk_pings *pings;              /* borrowed; may be NULL */
};

struct tn__piece {
    uint8_t *bytes; /* NULL: none */
    uint32_t count;
};

struct tn__receiver {
    /* The loop. */
    uint32_t state;      /* enum tn__receiver_state */
    uint32_t member;     /* that is asked; TN_TRANSFER_NOBODY: none is */
    tn_member_set tried; /* were asked in vain, or failed; all are asked again after a pause */
    uint32_t silent;     /* how often it was asked in vain */
    uint32_t returns;    /* how often it has left a slow sender for a member that was tried */
    tn_time overdue_at;  /* since then the next piece is overdue, but may be arriving; 0: not so */
    uint64_t id;         /* of the file; 0: not known yet */
    uint64_t next;       /* the piece that is to arrive next */
    uint64_t asked;      /* all pieces below were asked for */
    uint64_t kept;       /* all pieces below are written */
    uint64_t committed;  /* of the log machine; the checkpoint must be above */
    uint64_t copies;     /* files that were copied as a whole */
    uint64_t discarded;  /* pieces that failed a check, since the start */
    uint32_t failures;   /* of the own disk, since a checkpoint is needed */
    uint64_t failed_end; /* the disk works again when all pieces below this one are written */
    uint32_t failed_piece_bytes; /* the usual length of those pieces */
    int fault;           /* the error of the first of them, until the replica takes it; 0: none */
    bool is_paused;      /* K9, set by the replica: a checkpoint or the WAL needs the space */
    bool has_leftover;   /* RESTS: a copy that was not needed may be on the disk */
    bool is_outrun;      /* K9 */
    uint64_t lacked;     /* the first missing slot when a copy last began; 0: caught up since */
    tn_time ended_at;    /* when a copy was last given up, or loaded. The replica sets the latter */
    tn_time report_at;   /* when progress is reported next; 0: the start is not reported yet */
    tn_time first_at;    /* when the first piece has arrived; valid if `next` is not 0 */
    tn_time slow_since;  /* since then the sender's link is slow, and another is quick; 0: not so */
    uint64_t slow_bytes; /* have arrived since `slow_since` */

    struct tn__piece pieces[TN_TRANSFER_WINDOW];
    uint64_t job_end;  /* write the pieces from `kept` to before this one */
    uint64_t job_slot; /* the checkpoint must be above */
    uint64_t job_id;   /* of the file */
    int job_error;     /* TN_ERROR_DAMAGED: a piece failed its check */
    bool job_whole;    /* the last piece is written and synced */
    struct tn__checkpoint_head head;
    tn__file file;         /* open while pieces are written */
    uint64_t file_bytes;   /* written to it so far */
    uint64_t files_from;   /* the piece after the last block; 0: that block has not come yet */
    struct tn_files files; /* that follow it */

    /* Each step reads these two, and the first fields of the sender behind them. */
    tn_time again_at;     /* the loop's: then the member is asked again; NEVER: no */
    _Atomic uint32_t job; /* enum tn__transfer_job */
};

/* What a member has asked for. */
struct tn__transfer_wish {
    uint64_t id;
    uint64_t next;
    uint64_t end;
    uint64_t committed; /* the file must be above */
};

struct tn__sender {
    /* The loop. */
    uint32_t turn;     /* the member that was served last */
    uint64_t id;       /* of the file that is open; 0: none is */
    uint64_t slot;     /* of it */
    tn_time heard;     /* when a member wanted anything of it last */
    tn_time due;       /* no piece is read before, as those sent have used up the rate */
    tn_time resume_at; /* then pieces are read that a member waits for; NEVER: none does */
    uint64_t sent;     /* pieces, since the start */
    uint64_t newest;   /* the replica sets it: the slot of the group's checkpoint; 0: it has none */
    uint64_t faulty;   /* the highest slot whose checkpoint could not be read; 0: none */
    int fault;         /* the error of that, until the replica takes it; 0: none */
    uint64_t random;   /* the replica sets it: for the id of an export */
    bool exports;      /* the file that is open is an export */
    int export_error;  /* of the last export that has failed; 0: a later one has not */
    int export_fault;  /* the same when it has changed, until the replica takes it */

    /* K9. The replica sets these. */
    bool needs_space;
    tn_time waits_since;    /* since then the log waits for it */
    tn_time *paused_at;     /* borrowed: the start of this node's last pause; 0: there was none */
    uint32_t senders_count; /* members that could send to one receiver */
    tn_time quiet_until;    /* TN_TRANSFER_OUTRUN is not reported again before this */

    tn_member_set receivers; /* have been sent the first piece of the open file, but not the last */
    tn_time report_at;       /* when progress is reported next */

    _Atomic uint32_t job; /* enum tn__transfer_job */
    uint32_t job_member;  /* for which member pieces are read */
    uint64_t job_id;      /* the file that it wants; 0: any that is above `job_above` */
    uint64_t job_above;
    uint64_t job_first; /* the first piece */
    uint32_t job_count; /* how many; then how many were read. 0 at first: end the export */
    bool job_gone;      /* there is no such file */
    int job_error;      /* why the file could not be read; 0: it could */
    uint64_t job_slot;  /* `newest`; then the slot of the file, if that is an older one */
    uint64_t job_random;
    bool job_may_export; /* this member receives no checkpoint itself */
    bool job_exports;    /* the result is about an export */
    uint64_t file_bytes;
    struct tn_files files; /* of an export; they stay pinned while `file` is open */
    struct tn__piece pieces[TN_TRANSFER_READ_MAX];
    struct tn__checkpoint_head head;
    tn__file file; /* open for reading; it may have another name by now, or none */

    struct tn__transfer_wish wishes[TN__FRAMES_MEMBERS_MAX]; /* the loop's */
};

struct tn__transfer {
    struct tn__transfer_options options;
    struct tn__receiver receiver;
    struct tn__sender sender;
};

void tn__transfer_init(struct tn__transfer *transfer, const struct tn__transfer_options *options);

/* ---- The loop -------------------------------------------------------------------------------- */

/* The log machine needs a checkpoint above `committed`. */
void tn__transfer_begin(struct tn__transfer *transfer, uint64_t committed, tn_time now);

/* K9: the log machine has committed all that the others are known to have. */
void tn__transfer_caught_up(struct tn__transfer *transfer, tn_time now);

/* CHECKPOINT_ASK or CHECKPOINT_PIECE has arrived; `bytes`: of its entry, if it has one. */
void tn__transfer_message(struct tn__transfer *transfer, const struct tn_log_message *message,
                          const void *bytes, uint32_t count, tn_time now);

/* A member has asked for slots of the log, so it is still about. */
void tn__transfer_heard(struct tn__transfer *transfer, tn_time now);

/* A backup needs the files: end an export that is idle. True: the executor has work. */
bool tn__transfer_yield(struct tn__transfer *transfer, tn_time now);

/* How the log machine is now. If it does not need the checkpoint any more, the copy is given up. */
void tn__transfer_follow(struct tn__transfer *transfer, bool is_needed, uint64_t committed,
                         tn_time now);

/* Call this regularly while the receiver COPIES. If the sender's link is slow and that of the next
 * member is not, `probe_ns` is the probe time of the latter (peers/links.h). Otherwise it is
 * TN_TIME_NEVER. A member that was tried is the next one only if all were. */
void tn__transfer_compare_links(struct tn__transfer *transfer, tn_time probe_ns, tn_time now);

/* Is a copy WHOLE, and are no files of the machines pinned? */
bool tn__transfer_may_load(const struct tn__transfer *transfer);

/* A failed copy is removed, so the disk has free space although the checkpoint does not fit. About
 * how many bytes the next try must still write to get further. 0: no copy has failed. */
uint64_t tn__transfer_failed_bytes(const struct tn__transfer *transfer);

/* The executor loads the copy, which is WHOLE. */
void tn__transfer_loads(struct tn__transfer *transfer);

/* Take the results of the executor, give it what is next, ask and send. `committed`: of the log
 * machine. True: the executor has work, and is to be run. */
bool tn__transfer_look(struct tn__transfer *transfer, uint64_t committed, tn_time now);

/* When to look at the latest. */
tn_time tn__transfer_deadline(const struct tn__transfer *transfer);

/* The copy was loaded, or is not needed. A part of it stays on the disk until the next start, or
 * the next copy. */
void tn__transfer_rest(struct tn__transfer *transfer);

/* K9: remove that part now, as the disk is short of space. */
void tn__transfer_remove_leftover(struct tn__transfer *transfer);

/* The first slot that the log must keep for a receiver; UINT64_MAX: there is none. */
uint64_t tn__transfer_hold(const struct tn__transfer *transfer);

/* Neither half runs any more: close all files. */
void tn__transfer_close(struct tn__transfer *transfer);

/* ---- The executor ---------------------------------------------------------------------------- */

/* Was a job given? */
bool tn__transfer_has_work(const struct tn__transfer *transfer);

/* Do the jobs that were given. */
void tn__transfer_work(struct tn__transfer *transfer);

void tn__transfer_check(const struct tn__transfer *transfer);

#endif
