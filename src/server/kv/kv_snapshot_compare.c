/* Compares the states that members have loaded from their own database files: see kv_snapshot.h. */
#include "server/kv/kv_snapshot_internal.h"

#include <tenure/error.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"

static uint64_t hash_number(uint64_t hash, uint64_t number)
{
    uint8_t bytes[8];
    tn__put_u64(bytes, number);
    return XXH3_64bits_withSeed(bytes, sizeof(bytes), hash);
}

static uint64_t hash_live_keys(const struct tn__kv_store *store)
{
    uint64_t hash = 0;
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&store->keys, (struct tn__kv_place){0}, &walk);
    for (const struct tn__kv_key *key; (key = tn__kv_tree_next(&walk)) != NULL;) {
        const struct tn__kv_version *last = key->last;
        if (last->version > 0) {
            hash = hash_number(hash, (uint64_t)last->mod_revision);
            hash = XXH3_64bits_withSeed(key->bytes, key->count, hash);
            hash = XXH3_64bits_withSeed(last->value, last->value_count, hash);
        }
    }
    return hash;
}

/*
 * The result's field `state` includes the hash of the store's list of changes (the journal).
 * Loading an etcd database file appends every key version in the file to that list. This includes
 * old versions that etcd had compacted but not deleted yet. So two files with the same live keys
 * can have different `state` hashes.
 */
struct tn__kv_snapshot_hashes tn__kv_snapshot_hashes(const struct tn__kv *kv)
{
    const struct tn__kv_store *store = kv->store;
    uint64_t keys = hash_live_keys(store);
    uint64_t hash = hash_number(keys, tn__kv_journal_hash(&store->journal, store->journal.end));
    hash = hash_number(hash, store->journal.end);
    hash = hash_number(hash, (uint64_t)store->revision);
    hash = hash_number(hash, (uint64_t)store->compacted);
    hash = XXH3_64bits_withSeed(store->auth.bytes.at, store->auth.bytes.count, hash);
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&store->leases, (struct tn__kv_place){0}, &walk);
    for (const struct tn__kv_lease *lease; (lease = tn__kv_tree_next(&walk)) != NULL;) {
        hash = hash_number(hash_number(hash, (uint64_t)lease->id), (uint64_t)lease->ttl);
    }
    for (uint32_t i = 0; i < store->alarms_count; i++) {
        hash = hash_number(hash_number(hash, store->alarms[i].member_id), store->alarms[i].alarm);
    }
    return (struct tn__kv_snapshot_hashes){.keys = keys, .state = hash};
}

void tn__kv_snapshot_set_secret(struct tn__kv *kv, const uint8_t secret[TN_KV_SECRET_BYTES])
{
    struct tn__kv_auth *auth = &kv->store->auth;
    if (auth->state.enabled) {
        auth->state.secret = (struct tn__span){secret, TN_KV_SECRET_BYTES};
        enum tn__etcd_error error = tn__kv_auth_write_anew(auth);
        tn_assert(error == TN_ETCD_ERROR_NONE); /* the former secret was as long */
    }
}
