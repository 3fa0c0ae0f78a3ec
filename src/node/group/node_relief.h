/*
 * Replacement threads: when one group's state machine is slow, another thread takes over the other
 * groups of its applier (the thread that executes committed entries).
 *
 * One thread executes all groups of an applier, because a thread switch costs more than most
 * executions. A second thread is its watchdog. "Leader" here means the executing thread, not a
 * group's leader. Each thread has one role at a time:
 *
 *   SPARE --no watchdog--> WATCHES --replaces the leader--> LEADS --is replaced--> KEEPS --> SPARE
 *
 *   LEADS    It runs the groups in turn. Each run of a group has a sequence number, its ticket.
 *   WATCHES  It replaces the leader if other groups are waiting, and either two polls see the same
 *            run or the group is known to be slow. It sleeps while the leader sleeps.
 *   KEEPS    It executes only the slow group until that has no work, then hands it back.
 *
 * The leader stores the ticket in `run` before the run. After the run it clears `run` by
 * compare-and-swap, and the watchdog does the same to replace it. The thread that succeeds leads.
 *
 * Invariants:
 *   1. Exactly one thread leads, and at most one watches.
 *   2. A thread is started only if none is spare. So there are at most two more threads than groups
 *      that were slow at the same time.
 */
#ifndef TN_NODE_NODE_RELIEF_H
#define TN_NODE_NODE_RELIEF_H

#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>

#include <tenure/types.h>

#include "node/group/node_crew.h"

struct tn_node;

struct tn__relief_options {
    const struct tn_node *node;
    void *context;
    bool is_off; /* no watchdog thread: a slow applier thread is never replaced */
    /* The main loop of the applier thread, which applies the entries of several groups. Returns at
     * shutdown, or when a watchdog has replaced the thread and it has finished its slow group.
     * `relieves` is true if the previous applier thread is still executing a group. */
    void (*lead)(void *context, bool relieves);
    bool (*others_wait)(void *context); /* do other groups wait for the applier thread? */
    const _Atomic bool *asleep;         /* true while the applier thread has no work */
};

struct tn__relief {
    struct tn__relief_options options;
    struct tn__crew crew;
    /* How often the applier thread has begun to apply a group's entries. Only that thread uses
     * it. */
    uint64_t tickets;
    /* Identifies the applier thread's current execution of a group: 2 * its sequence number, + 1 if
     * the group is known to be slow. 0: no group is being executed. */
    _Atomic uint64_t run;
    _Atomic uint64_t begun; /* sequence number of the latest execution of a group */
    _Atomic bool dozes;     /* the watchdog thread waits, or is about to, on the semaphore `look` */
    _Atomic bool stop;
    _Atomic int spares; /* idle threads, minus pending requests that one become the watchdog */
    sem_t look;
    sem_t watchdog_wanted;
};

/* Start the applier thread, and the watchdog that replaces it when it is slow. Errors:
 * TN_ERROR_NO_MEMORY. Call tn__relief_stop() also after an error. */
int tn__relief_start(struct tn__relief *relief, const struct tn__relief_options *options);

/* Stop the applier's threads and wait until all have ended. Precondition: the caller has signalled
 * their main loop, options.lead(), to return. */
void tn__relief_stop(struct tn__relief *relief);

/* Wake the watchdog thread, which replaces a slow applier thread. The applier thread calls this
 * after it clears `asleep`, before it applies entries. */
void tn__relief_wake(struct tn__relief *relief);

/* The applier thread calls this before it applies a group's entries, so that the watchdog can
 * detect a slow group. Pass the result to tn__relief_end_run(). */
uint64_t tn__relief_begin_run(struct tn__relief *relief, bool is_slow);

/* The applier thread calls this after it has applied a group's entries. False: it was too slow, so
 * the watchdog thread has taken over its other groups. */
bool tn__relief_end_run(struct tn__relief *relief, uint64_t run);

/* Sleep until the semaphore is posted, or for at most `wait_ns`. */
void tn__relief_sleep(sem_t *semaphore, tn_time wait_ns);

#endif
