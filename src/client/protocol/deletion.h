/* The decisions that keep the deletion of a range from ending a durable lock, which could then have
 * two holders.
 *
 * The deleting transaction gets one comparison for each range, which holds only if the range has no
 * key of a lock. Such a key has a lease from its creation on. The range's *bound* selects it:
 *
 *     0        No key has a lease. Each range begins so: it needs no read, and new keys pass.
 *     above    Each key was created before that revision. A read has found leases, but no lock.
 *
 * The host sends the requests, and keeps the bounds:
 *
 *     while the transaction fails by these comparisons, and tn__deletion_may_retry():
 *         for each range:
 *             tn__deletion_begin_read(), and read the keys that were created from its bound on
 *             refuse the deletion if tn__deletion_finds_lock() for one of them
 *             set its bound to tn__deletion_next_bound() */
#ifndef TN_CLIENT_DELETION_H
#define TN_CLIENT_DELETION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TN_DELETION_ATTEMPTS_MAX 10

/* Begin with zeros. */
struct tn__deletion {
    uint32_t failures; /* of attempts */
    bool has_lease;    /* a key of the present read has one */
};

/* Count a failed attempt. False: it was the last one. */
bool tn__deletion_may_retry(struct tn__deletion *deletion);

/* True: this read leaves out the values. */
bool tn__deletion_begin_read(struct tn__deletion *deletion);

/* Is this key of the read that of a holder or waiter? */
bool tn__deletion_finds_lock(struct tn__deletion *deletion, const char *key, size_t key_bytes,
                             int64_t lease);

/* The read, which has begun at `revision`, has found no lock in a range with this bound. */
int64_t tn__deletion_next_bound(const struct tn__deletion *deletion, int64_t bound,
                                int64_t revision);

#endif
