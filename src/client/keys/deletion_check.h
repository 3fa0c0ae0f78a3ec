/* Keeps the deletion of a range from ending a durable lock, which could then have two holders.
 *
 * The deleting transaction gets one comparison for each range, which holds only if the range has no
 * key of a lock. Such a key has a lease from its creation on. So there are two comparisons:
 *
 *     no key has a lease                  The first one. It needs no read, and new keys pass it.
 *     no key was created after a read     For a range in which that read has found leases, but no
 *                                         lock. The next read needs only the newer keys.
 *
 * After each failed attempt the caller reads the ranges. This file does no input or output:
 *
 *     add each range
 *     while the transaction fails by these comparisons, and tn__deletion_check_may_retry():
 *         for each range: read, test each pair, and pass */
#ifndef TN_CLIENT_DELETION_CHECK_H
#define TN_CLIENT_DELETION_CHECK_H

#include "client/calls/fields.h"

/* Formats of the two refusals. The last argument of each is the caller's way to skip the check. */
#define TN_DELETION_COVERS_LOCK                                                                    \
    "nothing was deleted: \"%.200s\" covers the durable lock \"%.200s\", which could then have "   \
    "two holders. Delete a narrower prefix, or wait until the lock is free: tenure unlock "        \
    "--durable --force NAME stops its holder. To delete locks, too, %s"
#define TN_DELETION_IS_OUTRUN                                                                      \
    "nothing was deleted: in each of 10 attempts the prefix or range has got new keys after its "  \
    "check for durable locks. Stop its writers. To delete it without that check, %s"

/* Begin with zeros, and release `compares` in the end. */
struct tn__deletion_check {
    json_t *compares;  /* for the transaction, in the order of the ranges; NULL: there is none */
    uint32_t failures; /* of attempts */
    bool has_lease;    /* a pair of the present read has one */
};

/* Add a range of tn__json_range(), and take it. False: it is NULL, or out of memory. */
bool tn__deletion_check_add(struct tn__deletion_check *check, json_t *range);

/* Count a failed attempt. False: it was the last one. */
bool tn__deletion_check_may_retry(struct tn__deletion_check *check);

/* Begin to read a range, and return the request for its unchecked keys. NULL: out of memory. */
json_t *tn__deletion_check_read(struct tn__deletion_check *check, size_t index);

/* Is this pair of the read, with the decoded `key`, that of a holder or waiter? Then `key` is cut
 * to the lock's name, and the deletion must be refused. */
bool tn__deletion_check_finds_lock(struct tn__deletion_check *check, const json_t *pair,
                                   struct tn__json_bytes key);

/* The read, which has begun at `revision`, has found no lock. This changes the range's comparison
 * in place, so also in a transaction that has it. False: out of memory. */
bool tn__deletion_check_pass(struct tn__deletion_check *check, size_t index, int64_t revision);

#endif
