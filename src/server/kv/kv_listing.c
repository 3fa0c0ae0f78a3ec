/*
 * Lists the keys of a lease, or all leases, in steps: see kv_listing.h. A listing collects its
 * items in a sorted tree, and returns them in its last state:
 *
 *     all leases:        LISTS_LEASES ------------------> LISTING_GIVES
 *     keys of a lease:   LISTS_KEYS --> LISTS_CHANGES --> LISTING_GIVES
 *
 * The result is the state at the listing's start. In LISTS_KEYS, the listing collects the keys that
 * were attached to the lease at the start and still are. In LISTS_CHANGES, it finds the keys that
 * were detached meanwhile, in the store's journal (its list of changes in revision order).
 *
 * Leases have no history. In LISTS_LEASES, the listing skips leases that were granted or renewed
 * after the start. Before a command revokes or renews a lease that the listing has not reached, the
 * command adds that lease to the listing.
 */
#include "server/kv/kv_listing.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_lease_users.h"
#include "server/kv/kv_pause.h"
#include "server/kv/kv_range.h"

enum listing_state { LISTS_LEASES, LISTS_KEYS, LISTS_CHANGES, LISTING_GIVES };

struct tn__kv_listing {
    const struct tn__kv_host *host;
    struct tn__kv_store *store;
    struct tn__kv_pin pin; /* protects the listing's start revision from compaction */
    int64_t lease;
    bool is_by_id; /* false: leases are sorted by expiry time */
    enum listing_state state;
    struct tn__kv_listing *next; /* next of the unfinished listings in store->listings */
    /* The store's count of lease grants and renewals when the listing began. */
    uint64_t renewals_count;
    int64_t next_lease; /* in state LISTS_LEASES: the lease id at which to resume */
    /* In state LISTS_KEYS: the key at which to resume. `pin` keeps its bytes from being freed. */
    struct tn__span next_key;
    /*
     * The part of the store's change journal that is still to be scanned, for keys that were
     * detached from `lease` after the listing began.
     */
    uint64_t changes_first;
    uint64_t changes_end;
    struct tn__arena arena; /* allocates each struct tn__kv_listed_lease */
    /* The sorted result: struct tn__kv_listed_lease or struct tn__kv_key. */
    struct tn__kv_tree items;
    struct tn__kv_walk walk; /* iterator over `items`, at the next one to return */
    uint64_t given_count;
};

static struct tn__kv_place place_of_listed(const void *item)
{
    const struct tn__kv_listed_lease *lease = item;
    return (struct tn__kv_place){lease->order, {(const uint8_t *)&lease->id, sizeof(lease->id)}};
}

struct tn__kv_listing *tn__kv_listing_begin(struct tn__kv *kv, int64_t lease)
{
    struct tn__kv_store *store = kv->store;
    const struct tn__memory *memory = store->memory;
    struct tn__kv_listing *listing = memory->allocate(memory->context, NULL, sizeof(*listing));
    *listing = (struct tn__kv_listing){
        .host = &kv->host,
        .store = store,
        .next = store->listings,
        .renewals_count = store->renewals_count,
        .lease = lease,
        .state = lease == 0 ? LISTS_LEASES : LISTS_KEYS,
        .changes_first = store->journal.end,
        .items = {.memory = memory,
                  .place_of = lease == 0 ? place_of_listed : store->keys.place_of},
    };
    tn__arena_init(&listing->arena, memory, SIZE_MAX);
    tn__kv_pin(store, &listing->pin, store->revision);
    store->listings = listing;
    return listing;
}

struct tn__kv_listing *tn__kv_listing_begin_copy(struct tn__kv *kv)
{
    struct tn__kv_listing *listing = tn__kv_listing_begin(kv, 0);
    listing->is_by_id = true;
    return listing;
}

void tn__kv_listing_free(struct tn__kv_listing *listing)
{
    const struct tn__kv_host *host = listing->host;
    host->lock(host->context);
    struct tn__kv_listing **link = &listing->store->listings;
    while (*link != listing) {
        link = &(*link)->next;
    }
    *link = listing->next;
    tn__kv_unpin(listing->store, &listing->pin);
    host->unlock(host->context);
    tn__kv_tree_clear(&listing->items);
    tn__arena_clear(&listing->arena);
    (void)host->memory->allocate(host->memory->context, listing, 0);
}

static void list_lease(struct tn__kv_listing *listing, const struct tn__kv_lease *lease)
{
    if (lease->renewal <= listing->renewals_count) {
        struct tn__span user =
            listing->is_by_id ? tn__kv_user_of_lease(lease) : (struct tn__span){0};
        struct tn__kv_listed_lease *listed =
            tn__kv_take(&listing->arena, sizeof(*listed) + user.count);
        user.at = user.count > 0 ? memcpy(listed + 1, user.at, user.count) : NULL;
        *listed =
            (struct tn__kv_listed_lease){lease->id, lease->ttl, lease->renewal, user,
                                         listing->is_by_id ? (uint64_t)lease->id : lease->due};
        tn__kv_tree_insert(&listing->items, listed);
    }
}

void tn__kv_listings_keep(const struct tn__kv_store *store, const struct tn__kv_lease *lease)
{
    for (struct tn__kv_listing *one = store->listings; one != NULL; one = one->next) {
        if (one->state == LISTS_LEASES && (uint64_t)lease->id >= (uint64_t)one->next_lease) {
            list_lease(one, lease);
        }
    }
}

/* ---- Collecting keys or leases: each function returns how many it has visited ---------------- */

static uint32_t gather_leases(struct tn__kv_listing *listing, uint32_t looks_max)
{
    struct tn__kv_walk walk;
    uint32_t looks = 0;
    tn__kv_tree_seek(&listing->store->leases, tn__kv_lease_place(listing->next_lease), &walk);
    const struct tn__kv_lease *lease = tn__kv_tree_next(&walk);
    for (; lease != NULL && looks < looks_max; looks++, lease = tn__kv_tree_next(&walk)) {
        list_lease(listing, lease);
    }
    listing->next_lease = lease != NULL ? lease->id : 0;
    listing->state = lease != NULL ? LISTS_LEASES : LISTING_GIVES;
    return looks;
}

/* Add the version's key if the version was attached to the listed lease at the listing's start. */
static void list_key_of(struct tn__kv_listing *listing, const struct tn__kv_version *version)
{
    if (version != NULL && version->mod_revision <= listing->pin.revision &&
        version->lease == listing->lease &&
        tn__kv_tree_find(&listing->items, listing->items.place_of(version->key)) == NULL) {
        tn__kv_tree_insert(&listing->items, version->key);
    }
}

static uint32_t gather_keys(struct tn__kv_listing *listing, uint32_t looks_max)
{
    const struct tn__kv_store *store = listing->store;
    struct tn__kv_lease_walk walk;
    uint32_t looks = 0;
    tn__kv_lease_walk_begin(store, listing->lease, listing->next_key, &walk);
    const struct tn__kv_key *key = tn__kv_lease_walk_next(&walk);
    for (; key != NULL && looks < looks_max; looks++, key = tn__kv_lease_walk_next(&walk)) {
        list_key_of(listing, tn__kv_version_at(key, store->revision));
    }
    listing->next_key = key != NULL ? tn__kv_key_span(key) : (struct tn__span){0};
    listing->changes_end = store->journal.end;
    listing->state = key != NULL ? LISTS_KEYS : LISTS_CHANGES;
    return looks;
}

static uint32_t gather_changes(struct tn__kv_listing *listing, uint32_t looks_max)
{
    uint32_t looks = 0;
    for (; listing->changes_first < listing->changes_end && looks < looks_max; looks++) {
        list_key_of(listing,
                    tn__kv_journal_at(&listing->store->journal, listing->changes_first++)->before);
    }
    listing->state = listing->changes_first < listing->changes_end ? LISTS_CHANGES : LISTING_GIVES;
    return looks;
}

bool tn__kv_listing_gather(struct tn__kv_listing *listing, uint32_t looks_max)
{
    uint32_t looks = 0;
    if (listing->state == LISTS_LEASES) {
        looks = gather_leases(listing, looks_max);
    }
    if (listing->state == LISTS_KEYS) {
        looks = gather_keys(listing, looks_max);
    }
    if (listing->state == LISTS_CHANGES) {
        looks += gather_changes(listing, looks_max - looks);
    }
    listing->store->counters.looks += looks;
    return listing->state != LISTING_GIVES;
}

/* ---- Output ---------------------------------------------------------------------------------- */

bool tn__kv_listing_next(struct tn__kv_listing *listing, uint32_t items_max, size_t bytes_max,
                         struct tn__arena *arena, struct tn__kv_listed *part)
{
    size_t count = (size_t)tn__smaller(items_max, listing->items.count - listing->given_count);
    size_t taken = 0;
    tn_assert(listing->state == LISTING_GIVES && items_max > 0 && bytes_max > 0);
    if (listing->given_count == 0) {
        tn__kv_tree_seek(&listing->items, (struct tn__kv_place){0}, &listing->walk);
    }
    *part = (struct tn__kv_listed){0};
    if (count > 0 && listing->lease == 0) {
        part->leases.at = tn__kv_take(arena, count * sizeof(part->leases.at[0]));
    } else if (count > 0) {
        part->keys.at = tn__kv_take(arena, count * sizeof(part->keys.at[0]));
    }
    for (; taken < count && part->bytes < bytes_max; taken++) {
        const void *item = tn__kv_tree_next(&listing->walk);
        if (listing->lease == 0) {
            part->leases.at[part->leases.count++].id =
                ((const struct tn__kv_listed_lease *)item)->id;
        } else {
            part->keys.at[part->keys.count++] = tn__kv_key_span(item);
            part->bytes += tn__kv_key_span(item).count;
        }
        part->bytes += sizeof(struct tn__span);
    }
    listing->store->counters.looks += taken;
    bool goes_on = listing->given_count + taken < listing->items.count;
    listing->given_count = goes_on ? listing->given_count + taken : 0;
    return goes_on;
}

const struct tn__kv_listed_lease *tn__kv_listing_next_lease(struct tn__kv_listing *listing)
{
    tn_assert(listing->state == LISTING_GIVES && listing->lease == 0);
    if (listing->given_count == 0) {
        tn__kv_tree_seek(&listing->items, (struct tn__kv_place){0}, &listing->walk);
    }
    const struct tn__kv_listed_lease *lease = tn__kv_tree_next(&listing->walk);
    listing->given_count = lease != NULL ? listing->given_count + 1 : 0;
    listing->store->counters.looks += 1;
    return lease;
}
