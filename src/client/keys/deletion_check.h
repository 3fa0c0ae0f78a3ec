/* The comparisons and reads of client/protocol/deletion.h, in the JSON form of etcd's API. This
 * file does no input or output. */
#ifndef TN_CLIENT_DELETION_CHECK_H
#define TN_CLIENT_DELETION_CHECK_H

#include "client/calls/fields.h"
#include "client/protocol/deletion.h"

/* Formats of the two refusals. The last argument of each is the caller's way to skip the check. */
#define TN_DELETION_COVERS_LOCK                                                                    \
    "nothing was deleted: \"%.200s\" covers the durable lock \"%.200s\", which could then have "   \
    "two holders. Delete a narrower prefix, or wait until the lock is free: tenure unlock "        \
    "--durable --force NAME stops its holder. To delete locks, too, %s"
#define TN_DELETION_IS_OUTRUN                                                                      \
    "nothing was deleted: in each of %d attempts the prefix or range has got new keys after its "  \
    "check for durable locks. Stop its writers. To delete it without that check, %s"

/* Begin with zeros, and release `compares` in the end. */
struct tn__deletion_check {
    json_t *compares; /* for the transaction, in the order of the ranges; NULL: there is none */
    struct tn__deletion deletion;
};

/* Add a range of tn__json_range(), and take it. False: it is NULL, or out of memory. */
bool tn__deletion_check_add(struct tn__deletion_check *check, json_t *range);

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
