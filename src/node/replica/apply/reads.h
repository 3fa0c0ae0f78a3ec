/* Reads of one group, from the caller to the executor (Reads 3 and 4, R7).
 *
 *   LATEST: submit --> ASKING --the round gives a slot--> KNOWN --> QUEUED --passed--> out
 *                      ^    |                              ^
 *              20 ms   |    v                              |
 *                      FAILED          STALE: submit ------'
 *
 *   ASKING  The log machine runs a round for the read: by its read lease, or by asking a majority.
 *           A round fails when there is no leader, or no majority answers. Each round has a number
 *           of its own, and begins after the read was submitted (Reads 3).
 *   KNOWN   The read may be answered when `slot` is executed, and waits for room in the executor's
 *           queue.
 *   QUEUED  The executor answers the read between two executions, so that the callback can look at
 *           the state of the machines.
 *
 * The loop ends a read at its deadline, wherever it is. Of a read that is QUEUED the loop and the
 * executor each set `is_ended` by an exchange, and the first of them calls `ended`.
 *
 * Invariants (tn__reads_check):
 *   1. `ended` is called once for each read. No read that is not QUEUED has ended.
 *   2. The numbers in ASKING rise, and none is above `numbers`.
 *   3. The reads in FAILED are in the order in which their next rounds begin.
 *   4. After tn__reads_close() all lists are empty.
 *
 * It relies on: `step` gives the event to the group's log machine, and notices of reads come back
 * through tn__reads_notice(), within the step or later. */
#ifndef TN_REPLICA_READS_H
#define TN_REPLICA_READS_H

#include <stdatomic.h>
#include <stdbool.h>

#include <tenure/group.h>

struct tn__read {
    struct tn__read *next;
    struct tn__read *previous; /* valid while it is in a list */
    /* Called once, by the thread that ends the read. */
    void (*ended)(struct tn__read *read, const struct tn_read_result *result);
    uint64_t number;    /* of its latest round */
    uint64_t slot;      /* the read may be answered when this slot is executed */
    tn_time deadline;   /* set by the caller */
    tn_time again_at;   /* FAILED: when the next round begins */
    tn_time age_ns;     /* STALE: of the executed state when the read was submitted */
    tn_time *queued_at; /* gets the time when the executor is given the read; may be NULL */
    uint32_t kind;      /* enum tn_read_kind; set by the caller */
    bool avoids_lease;  /* LATEST: the node asks for no read lease; set by the caller */
    _Atomic bool is_ended;
};

enum tn__read_place {
    TN_READ_ASKING = 0,
    TN_READ_FAILED,
    TN_READ_KNOWN,
    TN_READ_QUEUED,
    TN_READ_PLACES,
};

struct tn__read_list {
    struct tn__read *first;
    struct tn__read *last;
};

struct tn__reads_options {
    void *context;
    void (*step)(void *context, struct tn_log_event *event);
    /* Give the read to the executor: tn__executor_read(). */
    bool (*queue)(void *context, struct tn__read *read);
    void (*release)(void *context, struct tn__read *read); /* free it */
    const struct tn_log *log;
};

struct tn__reads {
    struct tn__reads_options options;
    struct tn__read_list lists[TN_READ_PLACES];
    uint64_t numbers;
    tn_time deadline;  /* no read is due before */
    tn_time fresh_at;  /* when the executed state had the age `fresh_age`; 0: never */
    tn_time fresh_age; /* Reads 4 */
    int refusal;       /* after a halt or the close: the error of each read */
};

void tn__reads_init(struct tn__reads *reads, const struct tn__reads_options *options);

/* A new read. `executed`: the highest slot that is executed here. */
void tn__reads_submit(struct tn__reads *reads, struct tn__read *read, uint64_t executed,
                      tn_time now);

/* READ or READ_FAILED; within a step of the log machine. */
void tn__reads_notice(struct tn__reads *reads, const struct tn_log_notice *notice, tn_time now);

/* The executor's queue may have room, or a slot that it lacked. */
void tn__reads_queue(struct tn__reads *reads);

/* The executor does not use the read any more. */
void tn__reads_passed(struct tn__reads *reads, struct tn__read *read);

/* Every slot up to `executed` is executed here: note the age of that state. */
void tn__reads_executed(struct tn__reads *reads, uint64_t executed, tn_time now);

/* Before this tn__reads_timers() has nothing to do. */
tn_time tn__reads_deadline(const struct tn__reads *reads);
void tn__reads_timers(struct tn__reads *reads, tn_time now);

/* End a read that was not submitted with TN_ERROR_CLOSED. */
void tn__read_refuse(struct tn__read *read);

/* The executor has halted: the next timers end all reads with `error`, and each later one ends at
 * once. */
void tn__reads_halt(struct tn__reads *reads, int error);

/* End the present reads with TN_ERROR_CLOSED. Later ones are accepted. */
void tn__reads_abort(struct tn__reads *reads, tn_time now);

/* End all reads, and each later one, with TN_ERROR_CLOSED. The executor was closed before. */
void tn__reads_close(struct tn__reads *reads);

/* The executor: `slot` is executed, and no execution runs now. */
void tn__read_answer(struct tn__read *read, uint64_t slot);

void tn__reads_check(const struct tn__reads *reads);

#endif
