#include "server/kv/kv_store.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "server/kv/kv_bids.h"
#include "server/kv/kv_lease_users.h"
#include "server/kv/kv_pause.h"
#include "server/kv/kv_prefix_quotas.h"

static void *take_block(const struct tn__kv_store *store, size_t bytes)
{
    return store->memory->allocate(store->memory->context, NULL, bytes);
}

static void give_back(const struct tn__kv_store *store, void *block)
{
    (void)store->memory->allocate(store->memory->context, block, 0);
}

/* ---- The order of the trees ------------------------------------------------------------------ */

static struct tn__kv_place place_of_key(const void *item)
{
    return tn__kv_key_place(tn__kv_key_span(item));
}

static struct tn__kv_place place_of_attached(const void *item)
{
    const struct tn__kv_key *key = item;
    return (struct tn__kv_place){(uint64_t)key->last->lease, tn__kv_key_span(key)};
}

static struct tn__kv_place place_of_detached(const void *item)
{
    const struct tn__kv_version *version = item;
    return (struct tn__kv_place){(uint64_t)version->lease, tn__kv_key_span(version->key)};
}

static struct tn__kv_place place_of_lease(const void *item)
{
    return tn__kv_lease_place(((const struct tn__kv_lease *)item)->id);
}

static struct tn__kv_place place_of_due(const void *item)
{
    const struct tn__kv_lease *lease = item;
    return (struct tn__kv_place){lease->due, {(const uint8_t *)&lease->id, sizeof(lease->id)}};
}

/* What a key costs that is not deleted. */
static uint64_t alive_bytes(const struct tn__kv_version *last)
{
    return last == NULL || last->version == 0
               ? 0
               : TN_KV_KEY_BYTES + last->key->count + sizeof(*last) + last->value_count;
}

static struct tn__kv_weight weight_of_key(const void *item)
{
    const struct tn__kv_key *key = item;
    return (struct tn__kv_weight){{alive_bytes(key->last), key->total_bytes}};
}

/* ---- The whole state ------------------------------------------------------------------------- */

struct tn__kv_store *tn__kv_store_new(const struct tn__memory *memory)
{
    struct tn__kv_store *store = memory->allocate(memory->context, NULL, sizeof(*store));
    *store = (struct tn__kv_store){
        .memory = memory,
        .keys = {.memory = memory, .place_of = place_of_key, .weight_of = weight_of_key},
        .attached = {.memory = memory, .place_of = place_of_attached},
        .detached = {.memory = memory, .place_of = place_of_detached},
        .bids = {.memory = memory, .place_of = tn__kv_bid_place},
        .lock_keys = {.memory = memory, .place_of = place_of_key},
        .leases = {.memory = memory, .place_of = place_of_lease},
        .dues = {.memory = memory, .place_of = place_of_due},
        .lease_users = {.memory = memory, .place_of = tn__kv_lease_user_place},
        .journal = {.memory = memory},
        .revision = 1,
        .compacted = -1,
    };
    tn__kv_auth_init(&store->auth, memory);
    return store;
}

/* The part of a version in store->bytes_spent. */
static uint64_t spent_bytes(const struct tn__kv_version *version)
{
    if (version == NULL || version->version != 0 || version->before != NULL) {
        return 0;
    }
    const struct tn__kv_key *key = version->key;
    return sizeof(*version) + (key->last == version ? TN_KV_KEY_BYTES + key->count : 0);
}

static void free_versions(struct tn__kv_store *store, struct tn__kv_version *version)
{
    while (version != NULL) {
        struct tn__kv_version *before = version->before;
        store->bytes_spent -= spent_bytes(version);
        store->bytes -= sizeof(*version) + version->value_count;
        give_back(store, version);
        version = before;
    }
}

static void free_key(struct tn__kv_store *store, struct tn__kv_key *key)
{
    free_versions(store, key->last);
    store->bytes -= TN_KV_KEY_BYTES + key->count;
    give_back(store, key);
}

void tn__kv_store_free(struct tn__kv_store *store)
{
    tn_assert(store->pins == NULL);
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&store->keys, (struct tn__kv_place){0}, &walk);
    for (struct tn__kv_key *key; (key = tn__kv_tree_next(&walk)) != NULL;) {
        free_key(store, key);
    }
    tn_assert(store->bytes == 0 && store->bytes_spent == 0);
    tn__kv_tree_seek(&store->leases, (struct tn__kv_place){0}, &walk);
    for (struct tn__kv_lease *lease; (lease = tn__kv_tree_next(&walk)) != NULL;) {
        give_back(store, lease);
    }
    for (void *bid; (bid = tn__kv_tree_dismantle(&store->bids)) != NULL;) {
        give_back(store, bid);
    }
    for (void *user; (user = tn__kv_tree_dismantle(&store->lease_users)) != NULL;) {
        give_back(store, user);
    }
    tn__kv_tree_clear(&store->keys);
    tn__kv_tree_clear(&store->attached);
    tn__kv_tree_clear(&store->lock_keys);
    tn__kv_tree_clear(&store->leases);
    tn__kv_tree_clear(&store->dues);
    tn__kv_journal_clear(&store->journal);
    tn__kv_auth_clear(&store->auth);
    if (store->prefix_counts.at != NULL) {
        give_back(store, store->prefix_counts.at);
    }
    give_back(store, store);
}

/* Free one item, or its place in a tree. False: there is none. */
static bool free_one_item(struct tn__kv_store *store)
{
    struct tn__kv_version *version = store->loose;
    if (version != NULL) {
        store->loose = version->before;
        give_back(store, version);
        return true;
    }
    struct tn__kv_key *key = tn__kv_tree_dismantle(&store->keys);
    store->loose = key != NULL ? key->last : NULL;
    void *item = key != NULL ? key : tn__kv_tree_dismantle(&store->leases);
    item = item != NULL ? item : tn__kv_tree_dismantle(&store->bids);
    if (item != NULL) {
        give_back(store, item);
    }
    return item != NULL || tn__kv_tree_dismantle(&store->attached) != NULL ||
           tn__kv_tree_dismantle(&store->lock_keys) != NULL ||
           tn__kv_tree_dismantle(&store->dues) != NULL;
}

bool tn__kv_store_dismantle(struct tn__kv_store *store, uint64_t items_max)
{
    tn_assert(store->pins == NULL);
    for (uint64_t i = 0; i < items_max; i++) {
        if (!free_one_item(store)) {
            store->bytes = store->bytes_spent = 0;
            tn__kv_store_free(store);
            return false;
        }
    }
    return true;
}

bool tn__kv_is_raised(const struct tn__kv_store *store, uint32_t alarm)
{
    for (uint32_t i = 0; i < store->alarms_count; i++) {
        if (store->alarms[i].alarm == alarm) {
            return true;
        }
    }
    return false;
}

void tn__kv_pin(struct tn__kv_store *store, struct tn__kv_pin *pin, int64_t revision)
{
    *pin = (struct tn__kv_pin){.revision = revision, .next = store->pins};
    if (pin->next != NULL) {
        pin->next->previous = pin;
    }
    store->pins = pin;
}

void tn__kv_unpin(struct tn__kv_store *store, const struct tn__kv_pin *pin)
{
    struct tn__kv_pin **link = pin->previous != NULL ? &pin->previous->next : &store->pins;
    tn_assert(*link == pin);
    *link = pin->next;
    if (pin->next != NULL) {
        pin->next->previous = pin->previous;
    }
}

/* ---- Keys ------------------------------------------------------------------------------------ */

static struct tn__kv_key *find_key(const struct tn__kv_store *store, struct tn__span bytes)
{
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&store->keys, tn__kv_key_place(bytes), &walk);
    struct tn__kv_key *key = tn__kv_tree_next(&walk);
    return key != NULL && tn__span_compare(tn__kv_key_span(key), bytes) == 0 ? key : NULL;
}

const struct tn__kv_version *tn__kv_version_at(const struct tn__kv_key *key, int64_t revision)
{
    const struct tn__kv_version *version = key->last;
    while (version != NULL && version->mod_revision > revision) {
        version = version->before;
    }
    return version != NULL && version->version > 0 ? version : NULL;
}

const struct tn__kv_version *tn__kv_find(const struct tn__kv_store *store, struct tn__span key)
{
    const struct tn__kv_key *found = find_key(store, key);
    return found != NULL ? tn__kv_version_at(found, tn__kv_present(store)) : NULL;
}

static struct tn__kv_key *new_key(struct tn__kv_store *store, struct tn__span bytes)
{
    tn_assert(bytes.count <= UINT32_MAX);
    size_t size = offsetof(struct tn__kv_key, bytes) + bytes.count;
    struct tn__kv_key *key = take_block(store, tn__larger(size, sizeof(*key)));
    key->last = NULL;
    key->total_bytes = 0;
    key->count = (uint32_t)bytes.count;
    if (bytes.count > 0) {
        memcpy(key->bytes, bytes.at, bytes.count);
    }
    store->bytes += TN_KV_KEY_BYTES + key->count;
    return key;
}

struct tn__kv_key *tn__kv_need_key(struct tn__kv_store *store, struct tn__span bytes)
{
    struct tn__kv_key *key = tn__kv_tree_find(&store->keys, tn__kv_key_place(bytes));
    if (key == NULL) {
        key = new_key(store, bytes);
        tn__kv_tree_insert_missed(&store->keys, key);
    }
    return key;
}

static void count_for_quotas(struct tn__kv_store *store, const struct tn__kv_key *key,
                             uint64_t change)
{
    if (store->prefix_counts.count > 0 && change != 0) {
        tn__kv_count_in_prefixes(store, tn__kv_key_span(key), change); /* inv.K13 */
    }
}

static void reweigh_key(struct tn__kv_store *store, struct tn__kv_key *key,
                        struct tn__kv_weight change)
{
    key->total_bytes += change.bytes[TN_KV_TOTAL];
    tn__kv_tree_reweigh(&store->keys, key, change); /* inv.K11 */
    count_for_quotas(store, key, change.bytes[TN_KV_TOTAL]);
}

/* Let a new version take the place of the last one, and move the key to the new lease (inv.K3). */
static void replace(struct tn__kv_store *store, struct tn__kv_key *key, struct tn__kv_version *last)
{
    struct tn__kv_version *before = key->last;
    int64_t lease = before != NULL ? before->lease : 0;
    if (lease != 0 && lease != last->lease) {
        tn__kv_tree_remove(&store->attached, key);
    }
    uint64_t spent = 0 - spent_bytes(before);
    key->last = last;
    last->key = key;
    last->before = before;
    spent += spent_bytes(before) + spent_bytes(last);
    store->bytes_spent += spent;
    if (last->lease != 0 && lease != last->lease) {
        tn__kv_tree_insert(&store->attached, key);
    }
    bool is_live = last->version > 0;
    if (lease != 0) {
        tn__kv_bids_remove(store, before);
    }
    if (last->lease != 0) {
        tn__kv_bids_add(store, last);
    }
    if (is_live != (before != NULL && before->version > 0)) {
        tn__kv_tree_mark(&store->keys, key, is_live, last->mod_revision); /* inv.K9 */
        store->keys_count = is_live ? store->keys_count + 1 : store->keys_count - 1;
    }
    const struct tn__kv_weight change = {{alive_bytes(last) - alive_bytes(before),
                                          sizeof(*last) + last->value_count +
                                              (before == NULL ? TN_KV_KEY_BYTES + key->count : 0) -
                                              spent}};
    store->bytes_alive += change.bytes[TN_KV_ALIVE];
    reweigh_key(store, key, change);
}

static struct tn__kv_version *new_version(struct tn__kv_store *store, struct tn__kv_change change,
                                          struct tn__span value)
{
    tn_assert(value.count <= UINT32_MAX);
    struct tn__kv_version *version = take_block(store, sizeof(*version) + value.count);
    *version = (struct tn__kv_version){
        .mod_revision = change.mod_revision,
        .create_revision = change.create_revision,
        .version = change.version,
        .lease = change.lease,
        .auth = change.auth,
        .value_count = (uint32_t)value.count,
    };
    if (value.count > 0) {
        memcpy(version->value, value.at, value.count);
    }
    store->bytes += sizeof(*version) + value.count;
    return version;
}

struct tn__kv_version *tn__kv_add_version(struct tn__kv_store *store, struct tn__kv_key *key,
                                          struct tn__kv_change change, struct tn__span value)
{
    struct tn__kv_version *version = new_version(store, change, value);
    replace(store, key, version);
    return version;
}

struct tn__kv_key *tn__kv_loose_key(struct tn__kv_store *store, struct tn__span bytes,
                                    struct tn__kv_change change, struct tn__span value)
{
    struct tn__kv_key *key = new_key(store, bytes);
    key->last = new_version(store, change, value);
    key->last->key = key;
    return key;
}

void tn__kv_enter_key(struct tn__kv_store *store, struct tn__kv_key *loose)
{
    struct tn__kv_version *version = loose->last;
    struct tn__kv_key *key = tn__kv_tree_find(&store->keys, place_of_key(loose));
    loose->last = NULL;
    if (key == NULL) {
        tn__kv_tree_insert_missed(&store->keys, loose);
    } else {
        free_key(store, loose);
    }
    replace(store, key != NULL ? key : loose, version);
}

static void begin_change(struct tn__kv_store *store)
{
    if (!store->changing) {
        store->command.other = tn__kv_totals_of(store);
        store->command.listed_end = store->journal.end;
        store->changing = true;
    }
}

void tn__kv_put_key(struct tn__kv_store *store, struct tn__span bytes, struct tn__span value,
                    int64_t lease)
{
    begin_change(store);
    struct tn__kv_key *key = tn__kv_need_key(store, bytes);
    const struct tn__kv_version *last = tn__kv_version_at(key, INT64_MAX);
    struct tn__kv_change change = {
        .mod_revision = store->revision + 1,
        .create_revision = last != NULL ? last->create_revision : store->revision + 1,
        .version = last != NULL ? last->version + 1 : 1,
        .lease = lease,
        .auth = tn__kv_auth_hash(&store->auth),
    };
    tn__kv_journal_append(&store->journal, tn__kv_add_version(store, key, change, value));
}

void tn__kv_delete_key(struct tn__kv_store *store, struct tn__kv_key *key)
{
    begin_change(store);
    struct tn__kv_change change = {.mod_revision = store->revision + 1,
                                   .auth = tn__kv_auth_hash(&store->auth)};
    tn__kv_journal_append(&store->journal,
                          tn__kv_add_version(store, key, change, (struct tn__span){0}));
}

bool tn__kv_end_change(struct tn__kv_store *store)
{
    bool changed = store->changing;
    store->revision = tn__kv_present(store);
    store->changing = false;
    if (store->detached.count > 0) {
        struct tn__kv_tree detached = store->detached;
        store->detached =
            (struct tn__kv_tree){.memory = store->memory, .place_of = place_of_detached};
        bool pauses = tn__kv_pause(store);
        tn__kv_tree_clear(&detached);
        if (pauses) {
            tn__kv_resume(store);
        }
    }
    return changed;
}

/* ---- Compaction ------------------------------------------------------------------------------ */

/* The change that a sweep up to `revision` looks at next, and its place. NULL: there is none. */
static struct tn__kv_version *next_to_sweep(const struct tn__kv_store *store, int64_t revision,
                                            uint64_t *place)
{
    const struct tn__kv_journal *journal = &store->journal;
    *place = journal->first;
    if (*place < store->swept_end && tn__kv_journal_at(journal, *place)->mod_revision >= revision) {
        *place = store->swept_end;
    }
    struct tn__kv_version *version =
        *place < journal->end ? tn__kv_journal_at(journal, *place) : NULL;
    return version != NULL && version->mod_revision <= revision ? version : NULL;
}

/* The sweep may go up to this revision. Pins may be thousands, and matter only if there is work. */
static int64_t lowest_read(const struct tn__kv_store *store)
{
    uint64_t place;
    int64_t revision = store->compacted;
    if (next_to_sweep(store, revision, &place) == NULL) {
        return revision;
    }
    for (const struct tn__kv_pin *pin = store->pins; pin != NULL; pin = pin->next) {
        revision = pin->revision < revision ? pin->revision : revision;
    }
    return revision;
}

static void free_replaced(struct tn__kv_store *store, struct tn__kv_version *version)
{
    if (version->before != NULL) {
        uint64_t counted = store->bytes - store->bytes_spent;
        free_versions(store, version->before);
        version->before = NULL;
        store->bytes_spent += spent_bytes(version);
        reweigh_key(store, version->key,
                    (struct tn__kv_weight){{0, store->bytes - store->bytes_spent - counted}});
    }
}

bool tn__kv_store_can_sweep(const struct tn__kv_store *store)
{
    uint64_t place;
    return next_to_sweep(store, lowest_read(store), &place) != NULL;
}

bool tn__kv_store_sweep(struct tn__kv_store *store, uint32_t changes_max)
{
    if (store->command.state == TN_KV_PAUSES) {
        return tn__kv_store_can_sweep(store); /* inv.K7 */
    }
    int64_t revision = lowest_read(store);
    for (uint32_t i = 0; i < changes_max; i++) {
        uint64_t place;
        struct tn__kv_version *version = next_to_sweep(store, revision, &place);
        if (version == NULL) {
            return false;
        }
        store->counters.swept += 1;
        if (version->mod_revision == revision) {
            /* A version of the same revision is in the journal, too, so it stays (inv.K1). */
            if (version->before != NULL && version->before->mod_revision < revision) {
                free_replaced(store, version);
            }
            store->swept_end = place + 1;
            continue;
        }
        tn__kv_journal_take(&store->journal);
        free_replaced(store, version);
        /* A deletion that was replaced is freed with the version that has replaced it. */
        if (version->version == 0 && version->key->last == version) {
            count_for_quotas(store, version->key, 0 - version->key->total_bytes);
            tn__kv_tree_remove(&store->keys, version->key);
            free_key(store, version->key);
        }
    }
    return true;
}

/* ---- Leases ---------------------------------------------------------------------------------- */

struct tn__kv_lease *tn__kv_find_lease(const struct tn__kv_store *store, int64_t id)
{
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&store->leases, tn__kv_lease_place(id), &walk);
    struct tn__kv_lease *lease = tn__kv_tree_next(&walk);
    return lease != NULL && lease->id == id ? lease : NULL;
}

/* Y3: when a lease would be due that is touched now. */
static tn_time due_at(const struct tn__kv_store *store, const struct tn__kv_lease *lease,
                      tn_time now)
{
    tn_time drift = (tn_time)lease->ttl * store->drift_ppm * (TN_SECOND / 1000000);
    return tn__time_after(tn__time_after(now, (tn_time)lease->ttl * TN_SECOND), drift);
}

static tn_time due_by_age(const struct tn__kv_store *store, const struct tn__kv_lease *lease,
                          tn_time age, tn_time now)
{
    tn_time due = due_at(store, lease, now);
    return due - tn__smaller(due, age);
}

void tn__kv_add_lease(struct tn__kv_store *store, int64_t id, int64_t ttl, int64_t left,
                      uint64_t renewal, struct tn__span user, tn_time now)
{
    struct tn__kv_lease *lease = take_block(store, sizeof(*lease));
    *lease = (struct tn__kv_lease){.id = id,
                                   .ttl = ttl,
                                   .renewal = renewal,
                                   .user = tn__kv_lease_user_add(store, user),
                                   .survey = store->surveys_count,
                                   .slot = store->slot};
    lease->due = due_by_age(store, lease, (tn_time)(ttl - left) * TN_SECOND, now);
    tn__kv_tree_insert(&store->leases, lease);
    tn__kv_tree_insert(&store->dues, lease);
}

void tn__kv_age_lease(struct tn__kv_store *store, struct tn__kv_lease *lease, tn_time age,
                      tn_time now)
{
    tn__kv_tree_remove(&store->dues, lease);
    lease->due = due_by_age(store, lease, age, now);
    tn__kv_tree_insert(&store->dues, lease);
}

tn_time tn__kv_lease_age(const struct tn__kv_store *store, const struct tn__kv_lease *lease,
                         tn_time now)
{
    tn_time due = due_at(store, lease, now);
    return due - tn__smaller(due, lease->due);
}

void tn__kv_end_lease(struct tn__kv_store *store, struct tn__kv_lease *lease)
{
    for (;;) {
        struct tn__kv_walk walk;
        tn__kv_tree_seek(&store->attached, tn__kv_lease_place(lease->id), &walk);
        tn__kv_step(store, 1 + walk.entered);
        struct tn__kv_key *key = tn__kv_tree_next(&walk);
        if (key == NULL || key->last->lease != lease->id) {
            break;
        }
        tn__kv_delete_key(store, key);
    }
    tn__kv_listings_keep(store, lease);
    tn__kv_tree_remove(&store->dues, lease);
    tn__kv_tree_remove(&store->leases, lease);
    tn__kv_lease_user_remove(store, lease->user);
    give_back(store, lease);
}
