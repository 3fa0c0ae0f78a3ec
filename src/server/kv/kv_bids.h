/*
 * An index of the keys of locks and elections, in the order in which they wait.
 *
 * A *bid* is a key NAME/LEASE that is attached to that lease, whose id is written in hexadecimal.
 * The server's lock and election APIs create such keys, and so do etcd's client libraries. To find
 * the holder, they query the oldest key under NAME/. To find a waiter's predecessor, they query the
 * newest key that is older than the waiter's. store->bids orders the bids by name and
 * create_revision, so both queries take logarithmic time. Other keys are not indexed.
 *
 * The index is only an optimization. A query for the prefix NAME/ uses it only if the index and the
 * store have the same number of keys with that prefix, because then all those keys are indexed.
 * Otherwise the caller scans the keys.
 *
 * Invariant:
 *  inv.K10  Each item of `bids` belongs to a key whose latest version is a bid. The item is marked
 *           as live (tn__kv_tree_mark()), so the tree counts it. There is at most one item per name
 *           and create_revision.
 */
#ifndef TN_KV_KV_BIDS_H
#define TN_KV_KV_BIDS_H

#include "server/kv/kv_store.h"

struct tn__kv_place tn__kv_bid_place(const void *item);

/*
 * Update store->bids and store->lock_keys when a version becomes, or stops being, the latest of its
 * key. `lock_keys` serves the search for locks, so it also has the keys of readers and semaphores.
 */
void tn__kv_bids_add(struct tn__kv_store *store, const struct tn__kv_version *version);
void tn__kv_bids_remove(struct tn__kv_store *store, const struct tn__kv_version *version);

/* The highest limit of a request that the index answers. A search is one step. */
#define TN_KV_BIDS_LIMIT_MAX 1024

struct tn__kv_found_bid {
    const struct tn__kv_version *version; /* the oldest key of the response; NULL: there is none */
    struct tn__kv_walk younger;           /* the other keys of the response */
    uint64_t younger_count;
    uint64_t count;   /* keys in the range */
    uint64_t matches; /* keys in the range that pass max_create_revision */
    /* Cost of the search in tree steps; set even if the search fails. */
    uint64_t looks;
};

/*
 * Answer a range request from the index of lock keys (NAME/LEASE). The request must be for the
 * prefix NAME/, sorted by create_revision, with a limit. Returns false for any other request, if
 * the range has a key that is not in the index, or if keys have changed after `revision`.
 */
bool tn__kv_bids_find(const struct tn__kv_store *store,
                      const struct tn__etcd_range_request *request, int64_t revision,
                      struct tn__kv_found_bid *found);

/* Move found->version to the next younger key of the response. The store must not have changed. */
void tn__kv_bids_next(struct tn__kv_found_bid *found);

#endif
