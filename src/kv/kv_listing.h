/* The keys of a lease, or all leases, in steps. All functions but tn__kv_listing_free() need the
 * store's lock, which is released between two steps.
 *
 * A listing has what was there when it began. Keys are in their order. Leases are in the order of
 * their ends, as in etcd. For a copy of the store they are in the order of their ids. */
#ifndef TN_KV_KV_LISTING_H
#define TN_KV_KV_LISTING_H

#include "kv/kv.h"

struct tn__kv_listing; /* Opaque. */

/* A part has items of one kind, in an arena. Keys point into the store. */
struct tn__kv_listed {
    TN__ETCD_LIST(struct tn__span) keys;
    TN__ETCD_LIST(struct tn__etcd_lease_status) leases;
    size_t bytes; /* about how long they are */
};

/* `lease` 0: list all leases. */
struct tn__kv_listing *tn__kv_listing_begin(struct tn__kv *kv, int64_t lease);

/* Look at up to `looks_max` items. Returns true if there are more: then no part can be taken. */
bool tn__kv_listing_gather(struct tn__kv_listing *listing, uint32_t looks_max);

/* Take up to `items_max` items of up to `bytes_max` bytes, and at least one if there is any.
 * False: these were the last, and the next part is the first one again. */
bool tn__kv_listing_next(struct tn__kv_listing *listing, uint32_t items_max, size_t bytes_max,
                         struct tn__arena *arena, struct tn__kv_listed *part);

/* It takes the lock by itself, and frees the items without it. */
void tn__kv_listing_free(struct tn__kv_listing *listing);

/* ---- All leases, for a copy ------------------------------------------------------------------ */

/* A lease, as it was when the listing began. */
struct tn__kv_listed_lease {
    int64_t id;
    int64_t ttl;
    uint64_t renewal;
    uint64_t order; /* its due time or its id */
};

struct tn__kv_listing *tn__kv_listing_begin_copy(struct tn__kv *kv);

/* In place of tn__kv_listing_next(). NULL: all were given, and the next one is the first again. */
const struct tn__kv_listed_lease *tn__kv_listing_next_lease(struct tn__kv_listing *listing);

#endif
