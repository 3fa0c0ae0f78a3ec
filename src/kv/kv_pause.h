/* Long commands: the thread that executes one releases the store's lock between its steps.
 *
 *   IDLE --tn__kv_begin_command()--> RUNS --tn__kv_end_command()--> IDLE
 *                                    |  ^
 *                     tn__kv_pause() v  | tn__kv_resume()
 *                                   PAUSES
 *
 * A command may pause when it has made a part of the next revision. Other threads then find the
 * store as it was at the last whole revision:
 *
 *   ranges, compares    read at store->revision, so they pass over the versions of the next one.
 *   watchers, hashes    read the journal. The pause sets its end back, and the resumption forward.
 *   copies              take the same revision and the same end. A checkpoint begins between two
 *                       commands, because the same thread begins it.
 *   status, quota       read the totals, which are set back in the same way. Counters are not.
 *   keys of a lease     are found by tn__kv_lease_walk. The pause lists in `detached` the versions
 *                       with a lease that were replaced. A lease is removed with the last step.
 *   the sweep           does nothing, and tn__kv_expired() names no lease.
 *
 * Linearizable reads wait for the end, because the command's slot is not executed before. A command
 * that ends several leases makes a revision for each, and each is seen when it is whole.
 *
 * Invariants:
 *  inv.K7  During a pause no thread changes keys, versions or the journal, or removes a lease. So
 *          the command's walks and pointers stay valid, and it may read keys without the lock.
 *  inv.K8  A command does not pause between the removal of a lease and the end of its revision. */
#ifndef TN_KV_KV_PAUSE_H
#define TN_KV_KV_PAUSE_H

#include <stdbool.h>
#include <stdint.h>

#include "kv/kv.h"
#include "kv/kv_store.h"

/* Looks between two pauses: some tens of microseconds. */
#define TN_KV_STEP_LOOKS 256U

/* The host's bound on one step, or else the usual one for this work. */
static inline uint32_t tn__kv_step_looks(const struct tn__kv_host *host, uint32_t usual)
{
    return host->step_looks_max != 0 ? host->step_looks_max : usual;
}

/* Take the lock for a further step of long work. */
void tn__kv_lock_in_turn(const struct tn__kv_host *host);

/* Report a step of the command to the host. Without the lock. */
void tn__kv_report_step(const struct tn__kv_host *host);

/* These take and release the lock. Returns the store. */
struct tn__kv_store *tn__kv_begin_command(struct tn__kv *kv);
void tn__kv_end_command(struct tn__kv_store *store);

/* Release the lock. False: the caller is a reader, which keeps it and does not resume. */
bool tn__kv_pause(struct tn__kv_store *store);
void tn__kv_resume(struct tn__kv_store *store);

/* Count work. A command that has done a step's work pauses and resumes. */
void tn__kv_step(struct tn__kv_store *store, uint64_t looks);

/* The keys that a lease has at the last whole revision, in their order. */
struct tn__kv_lease_walk {
    int64_t lease;
    int64_t revision;
    struct tn__kv_walk attached;
    struct tn__kv_walk detached;
    const struct tn__kv_key *kept; /* the next key of `attached`; NULL: there is none */
    const struct tn__kv_key *lost; /* the same of `detached` */
};

/* Begin with the first key that is not before `from`. */
void tn__kv_lease_walk_begin(const struct tn__kv_store *store, int64_t lease, struct tn__span from,
                             struct tn__kv_lease_walk *walk);
const struct tn__kv_key *tn__kv_lease_walk_next(struct tn__kv_lease_walk *walk); /* NULL: the end */

#endif
