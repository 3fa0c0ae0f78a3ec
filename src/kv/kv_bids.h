/* The keys of locks and elections, in the order in which they wait.
 *
 * A *bid* is a key NAME/LEASE that has this lease, written in hexadecimal. The service makes such
 * keys, and so do etcd's client libraries. Both then ask for one key below NAME/: the oldest, or
 * the last one before their own. store->bids has the bids by name and create_revision, so that
 * search is logarithmic. Other keys are not in it.
 *
 * The index only saves work. It answers if it has as many keys of the name as the range has, since
 * it has all of them then. Else the caller looks at each key.
 *
 * Invariant:
 *  inv.K10  Each item of `bids` is live, and is that of a key whose last version is a bid. Of the
 *           bids of one name and one create_revision, it has at most one. */
#ifndef TN_KV_KV_BIDS_H
#define TN_KV_KV_BIDS_H

#include "kv/kv_store.h"

struct tn__kv_place tn__kv_bid_place(const void *item);

/* The version becomes the last one of its key, or is that no longer. It need not be a bid. */
void tn__kv_bids_add(struct tn__kv_store *store, const struct tn__kv_version *version);
void tn__kv_bids_remove(struct tn__kv_store *store, const struct tn__kv_version *version);

struct tn__kv_found_bid {
    const struct tn__kv_version *version; /* NULL: no key matches */
    uint64_t count;                       /* keys in the range */
    uint64_t matches;                     /* those that pass max_create_revision */
    uint64_t looks;                       /* valid also without an answer */
};

/* Answer a range at a revision. False: it is no such search, the range has other keys, or keys have
 * changed after the revision. */
bool tn__kv_bids_find(const struct tn__kv_store *store,
                      const struct tn__etcd_range_request *request, int64_t revision,
                      struct tn__kv_found_bid *found);

#endif
