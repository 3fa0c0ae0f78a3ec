/*
 * Lists the keys of a lease, or all leases, in bounded steps. All functions except
 * tn__kv_listing_free() need the store's lock, which the caller releases between steps.
 *
 * A listing shows the state at its start. Keys are in key order. Leases are in order of expiry, as
 * in etcd. The exception is tn__kv_listing_begin_copy(), which lists leases in id order for writing
 * a checkpoint or a snapshot.
 */
#ifndef TN_KV_KV_LISTING_H
#define TN_KV_KV_LISTING_H

#include "server/kv/kv.h"

struct tn__kv_listing; /* Opaque. */

/* One part of a listing: keys or leases, allocated in an arena. Keys point into the store. */
struct tn__kv_listed {
    TN__ETCD_LIST(struct tn__span) keys;
    TN__ETCD_LIST(struct tn__etcd_lease_status) leases;
    size_t bytes; /* approximate memory size of this part's keys or leases */
};

/* Start listing the keys attached to `lease`, or all leases if `lease` is 0. */
struct tn__kv_listing *tn__kv_listing_begin(struct tn__kv *kv, int64_t lease);

/*
 * Run one step of collecting the listing's keys or leases, which visits at most `looks_max` of
 * them. Returns true if more steps are needed. Only after false may tn__kv_listing_next() be
 * called.
 */
bool tn__kv_listing_gather(struct tn__kv_listing *listing, uint32_t looks_max);

/*
 * Get the listing's next part: up to `items_max` items and `bytes_max` bytes, but at least one item
 * if any is left. Returns false after the last part. The next call then starts again with the
 * first.
 */
bool tn__kv_listing_next(struct tn__kv_listing *listing, uint32_t items_max, size_t bytes_max,
                         struct tn__arena *arena, struct tn__kv_listed *part);

/* Free the listing. Call it without the store's lock, which it takes only to unlink the listing. */
void tn__kv_listing_free(struct tn__kv_listing *listing);

/* ---- All leases, for a copy of the store ----------------------------------------------------- */

/* An etcd lease, as it was when the listing of all leases began. */
struct tn__kv_listed_lease {
    int64_t id;
    int64_t ttl;
    uint64_t renewal;
    struct tn__span user; /* valid as long as the listing; empty: it has none */
    uint64_t order;       /* sort key: the lease's expiry time or its id */
};

struct tn__kv_listing *tn__kv_listing_begin_copy(struct tn__kv *kv);

/*
 * Return the listing's next lease; use it instead of tn__kv_listing_next(). Returns NULL at the
 * end. The next call then starts again with the first lease.
 */
const struct tn__kv_listed_lease *tn__kv_listing_next_lease(struct tn__kv_listing *listing);

#endif
