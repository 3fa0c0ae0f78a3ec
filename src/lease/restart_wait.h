/*
 * The restart wait: how long an acceptor must not vote after a restart. A restart erases the leases
 * that the acceptor has granted, so they must expire first (A4, T3). Each lease table (a set of
 * leases with the same duration) has one restart wait. It is stored in the node file, the small
 * file with the node's durable state.
 *
 * Members may use different lease durations for a while (lease_times.h). So an acceptor does not
 * rely on its own lease duration: each Accept carries the duration that its proposer relies on.
 *
 *   an Accept needs a longer restart wait --> write that wait --> it is durable: accept the lease
 *   the last such lease has expired --> write the restart wait for the node's own duration again
 *
 * Q2  An acceptor accepts a lease only if every version of the node file that a restart may read
 *     has a restart wait that outlasts the lease. The stored wait is lowered only after all leases
 *     that need it have expired.
 *
 * Invariants (tn__restart_wait_check; tests/explore/lease_times_test.c model-checks inv.Q2):
 *   1. In struct tn__restart_wait, `least` <= `named` and `durable` <= `named`.
 *   inv.Q2  While a lease holder relies on an acceptor's vote, that acceptor's restart wait does
 *           not end.
 *
 * Relies on: writes of the node file happen in the order of their sequence numbers.
 */
#ifndef TN_LEASE_RESTART_WAIT_H
#define TN_LEASE_RESTART_WAIT_H

#include <stdbool.h>

#include <tenure/types.h>

struct tn__restart_wait {
    /* How long the acceptor must not vote after a restart (the restart wait), if it has granted
     * only leases of this node's own duration. */
    tn_time least;
    /* The restart wait (time without votes after a restart) that the next write stores on disk. No
     * accepted lease lasts longer. */
    tn_time named;
    /* The time without votes after a restart that is guaranteed on disk. While a write is in
     * flight, a restart may read the old or the new value, so this is the smaller one. */
    tn_time durable;
    /* The field `named` must not be lowered before this time, because leases that need its value
     * may still be valid. */
    tn_time until;
    /* The sequence number of the first disk write that stores the current value of the field
     * `named`. Failed writes do not count. 0: there is no such write. */
    uint64_t write;
};

/*
 * Initialize at startup. `former` and `least` are times for which the acceptor must not vote after
 * a restart. `former` is the value read from disk, and `least` is the minimum for this node's own
 * lease duration. The acceptor must not vote before wait->until.
 */
void tn__restart_wait_init(struct tn__restart_wait *wait, tn_time former, tn_time least,
                           tn_time now);

/* Set the minimum restart wait (time without votes after a restart) to `least`. Call it when this
 * node changes the duration of its leases. */
void tn__restart_wait_need(struct tn__restart_wait *wait, tn_time least, tn_time now);

/*
 * May the acceptor accept a lease? `needed` is how long the acceptor would have to stay silent
 * after a restart, for that lease to expire. Returns true only if at least that duration is stored
 * on disk (Q2). If the result is false and wait->write is 0, the caller must start a write of the
 * node file, which stores the duration.
 */
bool tn__restart_wait_covers(struct tn__restart_wait *wait, tn_time needed, tn_time now);

/* When the stored restart wait (time without votes after a restart) can be lowered, or
 * TN_TIME_NEVER if it is at its minimum. */
tn_time tn__restart_wait_falls_at(const struct tn__restart_wait *wait);

/* Lower the restart wait (time without votes after a restart) to its minimum, once all leases that
 * need a longer wait have expired. If true is returned, the caller writes the new value to disk. */
bool tn__restart_wait_fall(struct tn__restart_wait *wait, tn_time now);

/* Call before each write of the node file, with that write's sequence number. Returns the restart
 * wait (time without votes after a restart) to store in the file. */
tn_time tn__restart_wait_record(struct tn__restart_wait *wait, uint64_t write);

void tn__restart_wait_written(struct tn__restart_wait *wait, uint64_t write);
void tn__restart_wait_failed(struct tn__restart_wait *wait, uint64_t write);

void tn__restart_wait_check(const struct tn__restart_wait *wait);

#endif
