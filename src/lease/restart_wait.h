/*
 * The restart wait of one lease table: how long an acceptor must not vote after a restart, so that
 * the leases that it has forgotten expire (A4, T3). It is stored in the node file.
 *
 * Members may use different lease times for a while (lease_times.h). So an acceptor does not rely
 * on its own lease time: each Accept carries the time that its proposer relies on.
 *
 *   a longer lease is requested --> NAMED: new records have the longer wait --> DURABLE: accept it
 *   the last such lease has expired --> new records have the node's own wait again
 *
 * Q2  An acceptor accepts a lease only if every record that a restart may find has a restart wait
 *     that outlasts the lease. The recorded wait is lowered only when all such leases have expired.
 *
 * Invariants (tn__restart_wait_check; tests/explore/lease_times_test.c model-checks inv.Q2):
 *   1. least <= named, and durable <= named.
 *   inv.Q2  While an owner relies on a vote, the restart wait of that acceptor does not end.
 *
 * Relies on: records are written in the order of their numbers.
 */
#ifndef TN_LEASE_RESTART_WAIT_H
#define TN_LEASE_RESTART_WAIT_H

#include <stdbool.h>

#include <tenure/types.h>

struct tn__restart_wait {
    tn_time least;   /* the wait after a restart that this node's own lease times need */
    tn_time named;   /* the wait in new node file records; no accepted lease lasts longer */
    tn_time durable; /* the shortest restart wait that a restart may find on disk */
    tn_time until;   /* the restart wait `named` is not lowered before this time */
    /* Sequence number of the first write of the node file that contains the wait `named` and has
     * not failed; 0: there is none. */
    uint64_t write;
};

/*
 * Initialize at startup. `former` is the restart wait stored on disk, and `least` is the one that
 * this node's lease times need. The acceptor must not vote before wait->until.
 */
void tn__restart_wait_init(struct tn__restart_wait *wait, tn_time former, tn_time least,
                           tn_time now);

/* Set the restart wait (time without votes after a restart) that this node's lease times need. */
void tn__restart_wait_need(struct tn__restart_wait *wait, tn_time least, tn_time now);

/*
 * May the acceptor accept a lease that requires it not to vote for `needed` after a restart? Only
 * if a restart wait that long is on disk (Q2). If not, and wait->write is 0, the caller must write
 * the node file.
 */
bool tn__restart_wait_covers(struct tn__restart_wait *wait, tn_time needed, tn_time now);

/* When the stored restart wait (time without votes after a restart) can be lowered, or
 * TN_TIME_NEVER if it is at its minimum. */
tn_time tn__restart_wait_falls_at(const struct tn__restart_wait *wait);

/* Lower the restart wait (time without votes after a restart) once the longer leases have expired.
 * If true is returned, the caller writes the node file. */
bool tn__restart_wait_fall(struct tn__restart_wait *wait, tn_time now);

/* Call before each write of the node file, with that write's sequence number. Returns the restart
 * wait (time without votes after a restart) to store in the file. */
tn_time tn__restart_wait_record(struct tn__restart_wait *wait, uint64_t write);

void tn__restart_wait_written(struct tn__restart_wait *wait, uint64_t write);
void tn__restart_wait_failed(struct tn__restart_wait *wait, uint64_t write);

void tn__restart_wait_check(const struct tn__restart_wait *wait);

#endif
