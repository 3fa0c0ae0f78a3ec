/* See kv_bids.h.
 *
 * The tree of keys cannot find a waiter's predecessor quickly, because a queue's keys are not
 * sorted by age. Nor can the store find all locks through the keys of leases, because Kubernetes
 * gives a lease to each of its events. */
#include "server/kv/kv_bids.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"

struct indexed_bid {
    const struct tn__kv_key *key;
    uint32_t count;
    uint8_t bytes[]; /* sort key: the lock's prefix NAME/, then create_revision in big-endian */
};

/*
 * The sort key of a bid (the key NAME/LEASE of a lock's holder or waiter): NAME/, followed by the
 * bid's create_revision in 8 bytes. Sort keys are compared by length first, and then by their
 * bytes. So the bids of one lock are adjacent, even if NAME/ is a prefix of another lock's name.
 */
struct tn__kv_place tn__kv_bid_place(const void *item)
{
    const struct indexed_bid *bid = item;
    return (struct tn__kv_place){bid->count, {bid->bytes, bid->count}};
}

static void set_bid_revision(struct indexed_bid *bid, uint64_t revision)
{
    tn__put_u64(bid->bytes + bid->count - sizeof(revision), __builtin_bswap64(revision));
}

static struct indexed_bid *new_bid(const struct tn__kv_store *store, struct tn__span name,
                                   int64_t revision)
{
    size_t count = name.count + sizeof(revision);
    struct indexed_bid *bid =
        store->memory->allocate(store->memory->context, NULL, sizeof(*bid) + count);
    *bid = (struct indexed_bid){.count = (uint32_t)count};
    memcpy(bid->bytes, name.at, name.count);
    set_bid_revision(bid, (uint64_t)revision);
    return bid;
}

static void free_bid(const struct tn__kv_store *store, struct indexed_bid *bid)
{
    (void)store->memory->allocate(store->memory->context, bid, 0);
}

/* ---- Changes --------------------------------------------------------------------------------- */

/* The length of the hexadecimal id of the version's lease at the end of its key. 0: the key does
 * not end with it. The comparison starts at the last byte, so an ordinary key is usually rejected
 * at once. */
static size_t count_lease_digits(const struct tn__kv_version *version)
{
    struct tn__span name = tn__kv_key_span(version->key);
    uint64_t digits = version->lease < 0 ? 0 - (uint64_t)version->lease : (uint64_t)version->lease;
    for (; digits != 0; digits /= 16) {
        if (name.count == 0 || name.at[--name.count] != (uint8_t)"0123456789abcdef"[digits % 16]) {
            return 0;
        }
    }
    return version->key->count - name.count;
}

/* Build the item of `bids` for a key that ends with so many digits of its lease. Returns NULL
 * unless the key has the form NAME/LEASE. */
static struct indexed_bid *make_bid(const struct tn__kv_store *store,
                                    const struct tn__kv_version *version, size_t digits)
{
    if (version->version <= 0 || version->create_revision <= 0) {
        return NULL;
    }
    struct tn__span name = {version->key->bytes, version->key->count - digits};
    name.count -= version->lease < 0 && name.count > 0 && name.at[name.count - 1] == '-' ? 1 : 0;
    if (name.count == 0 || name.at[name.count - 1] != '/') {
        return NULL;
    }
    struct indexed_bid *bid = new_bid(store, name, version->create_revision);
    bid->key = version->key;
    return bid;
}

void tn__kv_bids_add(struct tn__kv_store *store, const struct tn__kv_version *version)
{
    size_t digits = count_lease_digits(version);
    if (digits == 0) {
        return;
    }
    tn__kv_tree_insert(&store->lock_keys, version->key); /* inv.K14 */
    tn__kv_tree_mark(&store->lock_keys, version->key, true, 0);
    struct indexed_bid *bid = make_bid(store, version, digits);
    if (bid == NULL) {
        return;
    }
    if (tn__kv_tree_find(&store->bids, tn__kv_bid_place(bid)) != NULL) {
        /*
         * One transaction has created two keys of this lock, so they have the same create_revision.
         * store->bids holds only one item per lock name and create_revision (inv.K10), so leave
         * this second key out.
         */
        free_bid(store, bid);
        return;
    }
    tn__kv_tree_insert_missed(&store->bids, bid);
    tn__kv_tree_mark(&store->bids, bid, true, 0);
}

void tn__kv_bids_remove(struct tn__kv_store *store, const struct tn__kv_version *version)
{
    size_t digits = count_lease_digits(version);
    if (digits == 0) {
        return;
    }
    tn__kv_tree_mark(&store->lock_keys, version->key, false, 0);
    tn__kv_tree_remove(&store->lock_keys, version->key); /* inv.K14 */
    struct indexed_bid *wanted = make_bid(store, version, digits);
    if (wanted == NULL) {
        return;
    }
    struct indexed_bid *bid = tn__kv_tree_find(&store->bids, tn__kv_bid_place(wanted));
    free_bid(store, wanted);
    if (bid != NULL && bid->key == version->key) {
        tn__kv_tree_mark(&store->bids, bid, false, 0);
        tn__kv_tree_remove(&store->bids, bid);
        free_bid(store, bid);
    }
}

/* ---- Searches -------------------------------------------------------------------------------- */

/* Does the request ask for a few keys with the prefix NAME/, sorted by create_revision? */
static bool is_bid_query(const struct tn__etcd_range_request *request)
{
    struct tn__span name = request->key;
    struct tn__span end = request->range_end;
    return request->sort_target == TN_ETCD_SORT_CREATE && request->limit >= 1 &&
           request->limit <= TN_KV_BIDS_LIMIT_MAX && !request->count_only &&
           request->min_mod_revision == 0 && request->max_mod_revision == 0 &&
           request->min_create_revision == 0 && request->max_create_revision >= 0 &&
           name.count > 0 && end.count == name.count && name.at[name.count - 1] == '/' &&
           end.at[end.count - 1] == '/' + 1 && memcmp(name.at, end.at, name.count - 1) == 0;
}

/*
 * Count the tree's live items from `first` up to `place`, and add the work done to *looks. Returns
 * UINT64_MAX if one of the items has changed after `revision`.
 */
static uint64_t count_before(const struct tn__kv_tree *tree, const struct tn__kv_walk *first,
                             struct tn__kv_place place, int64_t revision, uint64_t *looks)
{
    struct tn__kv_walk walk = *first;
    struct tn__kv_walk end;
    uint64_t left = UINT64_MAX;
    tn__kv_tree_seek(tree, place, &end);
    bool is_settled = tn__kv_tree_pass(&walk, &end, revision, &left) == NULL;
    *looks += end.entered + walk.entered - first->entered;
    return is_settled ? UINT64_MAX - left : UINT64_MAX;
}

/*
 * Answer a range request for the keys of one lock from the index `bids`. On entry, found->count is
 * the number of keys in the requested range. Returns false if some of those keys are not in the
 * index. `probe` is a search key with the lock's name and revision 0, so it sorts just before the
 * lock's first item in the index.
 */
static bool select_bid(const struct tn__kv_tree *bids, const struct tn__etcd_range_request *request,
                       struct indexed_bid *probe, struct tn__kv_found_bid *found)
{
    struct tn__kv_walk walk;
    tn__kv_tree_seek(bids, tn__kv_bid_place(probe), &walk);
    set_bid_revision(probe, UINT64_MAX);
    found->matches = count_before(bids, &walk, tn__kv_bid_place(probe), 0, &found->looks);
    bool has_all = found->matches == found->count;
    if (has_all && request->max_create_revision > 0) {
        set_bid_revision(probe, (uint64_t)request->max_create_revision + 1);
        found->matches = count_before(bids, &walk, tn__kv_bid_place(probe), 0, &found->looks);
    }
    if (has_all && found->matches > 0) {
        uint64_t count = tn__smaller(found->matches, (uint64_t)request->limit);
        uint64_t passed = request->sort_order == TN_ETCD_SORT_DESCEND ? found->matches - count : 0;
        const struct indexed_bid *bid = tn__kv_tree_pass(&walk, NULL, 0, &passed);
        tn_assert(bid != NULL && passed == 0);
        found->version = bid->key->last;
        found->younger = walk;
        found->younger_count = count - 1;
        found->looks += count - 1;
    }
    found->looks += walk.entered;
    return has_all;
}

void tn__kv_bids_next(struct tn__kv_found_bid *found)
{
    found->version = NULL;
    if (found->younger_count > 0) {
        const struct indexed_bid *bid = tn__kv_tree_next(&found->younger);
        found->younger_count -= 1;
        found->version = bid->key->last;
    }
}

/* Has no key of the response changed after `revision`? */
static bool are_unchanged(struct tn__kv_found_bid found, int64_t revision)
{
    while (found.version != NULL && found.version->mod_revision <= revision) {
        tn__kv_bids_next(&found);
    }
    return found.version == NULL;
}

bool tn__kv_bids_find(const struct tn__kv_store *store,
                      const struct tn__etcd_range_request *request, int64_t revision,
                      struct tn__kv_found_bid *found)
{
    *found = (struct tn__kv_found_bid){0};
    if (!is_bid_query(request)) {
        return false;
    }
    struct tn__kv_walk first;
    tn__kv_tree_seek(&store->keys, tn__kv_key_place(request->key), &first);
    found->looks = first.entered;
    found->count = count_before(&store->keys, &first, tn__kv_key_place(request->range_end),
                                revision, &found->looks);
    struct indexed_bid *probe = new_bid(store, request->key, 0);
    bool is_known = select_bid(&store->bids, request, probe, found);
    free_bid(store, probe);
    return is_known && are_unchanged(*found, revision);
}
