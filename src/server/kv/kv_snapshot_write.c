/*
 * Writes the store's contents at one revision as an etcd database file: see kv_snapshot.h. The
 * writer goes through these phases (enum snapshot_state), in order:
 *
 *     SORTS   sort the old key versions that the last compaction kept because they were current
 *     COUNTS  pass over all buckets once, to compute the file's layout
 *     WRITES  pass over all buckets again, to write them
 *     ENDS    return the last bytes of the file
 *
 * Like a checkpoint (kv_checkpoint.c), a snapshot copies users and alarms at its start, lists the
 * leases, and protects the key versions from compaction. The file has all records in revision
 * order. The store's journal (its list of changes since the last compaction) has that order, but it
 * lacks the old key versions, so these must be sorted first. The sort needs memory for one pointer
 * per version.
 */
#include "server/kv/kv_snapshot.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/prefetch.h"
#include "server/etcd/buckets.h"
#include "server/etcd/protobuf.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_listing.h"
#include "server/kv/kv_pause.h"
#include "server/kv/kv_range.h"

/* Limits on the records and bytes that one step writes while it holds the store's lock. */
#define SNAPSHOT_STEP_RECORDS 512U
#define SNAPSHOT_STEP_BYTES ((size_t)32 << 10)

/* A long record is returned in pieces, because gRPC clients limit the message size. */
#define SNAPSHOT_PIECE_BYTES_MAX ((size_t)256 << 10)

/* Keys and versions are scattered in memory. So many are prefetched together, so that their cache
 * misses overlap. The length of a key or value is not known before its first miss. */
#define SNAPSHOT_PREFETCH_RECORDS 32U
#define SNAPSHOT_PREFETCH_KEY_BYTES (sizeof(struct tn__kv_key) + 32)
#define SNAPSHOT_PREFETCH_VALUE_BYTES 128U

enum snapshot_state { SNAPSHOT_SORTS, SNAPSHOT_COUNTS, SNAPSHOT_WRITES, SNAPSHOT_ENDS };

#define SNAPSHOT_ALARM_BYTES_MAX 24U

struct snapshot_alarm {
    size_t count;
    uint8_t bytes[SNAPSHOT_ALARM_BYTES_MAX]; /* the alarm as protobuf: the key of its record */
};

/*
 * The position of a pass over the buckets of the bbolt file that is being written. The first pass
 * counts pages, and the second one writes them.
 */
struct snapshot_pass {
    uint32_t bucket;
    /* How many entries of the store's list of changes this pass has added to the bucket "key". */
    uint64_t done;
    struct tn__kv_walk old;          /* iterator over key versions below the compacted revision */
    struct tn__bucket_revision last; /* revision key of the last record written */
};

struct tn__kv_snapshot {
    struct tn__kv *kv;
    struct tn__kv_store *store;
    struct tn__kv_snapshot_options options;
    struct tn__kv_pin pin;
    int64_t compacted;
    uint64_t changes_first; /* range of the store's change journal to write */
    uint64_t changes_end;
    struct tn__kv_auth auth;
    struct tn__kv_listing *leases; /* all leases to write; NULL if options.only_users is set */
    uint32_t alarms_count;
    struct snapshot_alarm alarms[TN_KV_ALARMS_MAX]; /* sorted by their encoded bytes */

    enum snapshot_state state;
    struct tn__buffer next_key;          /* in state SNAPSHOT_SORTS: the key at which to resume */
    struct tn__kv_version *next_version; /* next version of `next_key`; NULL: its latest one */
    /* Key versions that have survived from before the compacted revision, sorted by revision. */
    struct tn__kv_tree old;
    struct snapshot_pass pass;
    struct tn__bolt_layout layout; /* root page and page count; set by the counting pass */
    struct tn__bolt_writer writer;
    size_t given; /* bytes of writer.out already returned to the caller */
};

static uint32_t step_records(const struct tn__kv_snapshot *snapshot)
{
    return tn__kv_step_looks(&snapshot->kv->host, SNAPSHOT_STEP_RECORDS);
}

/* ---- The beginning --------------------------------------------------------------------------- */

static struct tn__kv_place place_of_old(const void *item)
{
    const struct tn__kv_version *version = item;
    return (struct tn__kv_place){.number = (uint64_t)version->mod_revision};
}

static struct tn__span key_of_alarm(const struct snapshot_alarm *alarm)
{
    return (struct tn__span){alarm->bytes, alarm->count};
}

static void take_alarms(struct tn__kv_snapshot *snapshot)
{
    const struct tn__kv_store *store = snapshot->store;
    struct snapshot_alarm *alarms = snapshot->alarms;
    for (uint32_t i = 0; i < store->alarms_count; i++) {
        struct tn__etcd_alarm_member raised = {store->alarms[i].member_id, store->alarms[i].alarm};
        struct snapshot_alarm one = {tn__protobuf_size(&tn__etcd_alarm_member_type, &raised), {0}};
        tn_assert(one.count <= sizeof(one.bytes));
        (void)tn__protobuf_write(&tn__etcd_alarm_member_type, &raised, one.bytes);
        uint32_t at = snapshot->alarms_count++;
        for (; at > 0 && tn__span_compare(key_of_alarm(&alarms[at - 1]), key_of_alarm(&one)) > 0;
             at--) {
            alarms[at] = alarms[at - 1];
        }
        alarms[at] = one;
    }
}

struct tn__kv_snapshot *tn__kv_snapshot_begin(struct tn__kv *kv,
                                              const struct tn__kv_snapshot_options *options)
{
    const struct tn__memory *memory = kv->host.memory;
    struct tn__kv_snapshot *snapshot = memory->allocate(memory->context, NULL, sizeof(*snapshot));
    *snapshot = (struct tn__kv_snapshot){
        .kv = kv,
        .options = *options,
        .compacted = -1,
        .old = {.memory = memory, .place_of = place_of_old},
    };
    tn__kv_auth_init(&snapshot->auth, memory);
    kv->host.lock(kv->host.context);
    struct tn__kv_store *store = kv->store;
    snapshot->store = store;
    tn__kv_pin(store, &snapshot->pin, store->compacted);
    if (store->auth.bytes.count > 0) {
        int error = tn__kv_auth_load(&snapshot->auth, store->auth.bytes);
        tn_assert(error == TN_OK);
    }
    if (!options->only_users) {
        snapshot->compacted = store->compacted;
        snapshot->changes_first = tn__kv_journal_find(&store->journal, store->compacted);
        snapshot->changes_end = store->journal.end;
        snapshot->leases = tn__kv_listing_begin_copy(kv);
        take_alarms(snapshot);
    }
    kv->host.unlock(kv->host.context);
    return snapshot;
}

/* Prefetch the next keys of a walk, and their latest versions. */
static void prefetch_keys_to_sort(struct tn__kv_walk walk)
{
    const struct tn__kv_key *keys[SNAPSHOT_PREFETCH_RECORDS];
    uint32_t count = 0;
    while (count < SNAPSHOT_PREFETCH_RECORDS && (keys[count] = tn__kv_tree_next(&walk)) != NULL) {
        tn__prefetch(keys[count++], 1);
    }
    for (uint32_t i = 0; i < count; i++) {
        tn__prefetch(keys[i]->last, sizeof(struct tn__kv_version));
    }
}

/*
 * A compaction keeps each key's current version, even if it is older than the compacted revision.
 * Run one step of collecting these old versions in snapshot->old, a tree sorted by revision.
 * Returns false when all are collected.
 */
static bool sort_old_keys(struct tn__kv_snapshot *snapshot)
{
    struct tn__buffer *next = &snapshot->next_key;
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&snapshot->store->keys,
                     tn__kv_key_place((struct tn__span){next->bytes, next->length}), &walk);
    const struct tn__kv_key *key = snapshot->compacted > 0 ? tn__kv_tree_next(&walk) : NULL;
    for (uint32_t i = 0; i < step_records(snapshot) && key != NULL; i++) {
        if (i % SNAPSHOT_PREFETCH_RECORDS == 0) {
            prefetch_keys_to_sort(walk);
        }
        struct tn__kv_version *version =
            snapshot->next_version != NULL ? snapshot->next_version : key->last;
        bool is_later = version->mod_revision > snapshot->compacted;
        snapshot->next_version = is_later ? version->before : NULL;
        if (version->version > 0 && version->mod_revision < snapshot->compacted) {
            tn__kv_tree_insert(&snapshot->old, version);
        }
        key = snapshot->next_version != NULL ? key : tn__kv_tree_next(&walk);
    }
    if (key != NULL) {
        next->length = 0;
        bool room = tn__buffer_make_room(next, snapshot->store->memory, key->count);
        tn_assert(room);
        memcpy(next->bytes, key->bytes, key->count);
        next->length = key->count;
    }
    return key != NULL;
}

/* ---- The buckets: each function returns true if its bucket has more -------------------------- */

static void save_message(struct tn__kv_snapshot *snapshot, struct tn__span key,
                         const struct tn__etcd_type *type, const void *message)
{
    size_t count = tn__protobuf_size(type, message);
    uint8_t *value = tn__bolt_add(&snapshot->writer, key, count);
    if (!snapshot->writer.only_counts) {
        (void)tn__protobuf_write_before(type, message, value + count);
    }
}

static void save_bytes(struct tn__kv_snapshot *snapshot, const char *key, struct tn__span value)
{
    memcpy(tn__bolt_add(&snapshot->writer, tn__span_of(key), value.count), value.at, value.count);
}

static void save_number(struct tn__kv_snapshot *snapshot, const char *key, uint64_t number)
{
    tn__bucket_put_number(tn__bolt_add(&snapshot->writer, tn__span_of(key), 8), number);
}

static bool save_alarms(struct tn__kv_snapshot *snapshot)
{
    for (uint32_t i = 0; i < snapshot->alarms_count; i++) {
        (void)tn__bolt_add(&snapshot->writer, key_of_alarm(&snapshot->alarms[i]), 0);
    }
    return false;
}

static bool save_auth(struct tn__kv_snapshot *snapshot)
{
    const uint8_t is_enabled = snapshot->auth.state.enabled ? 1 : 0;
    save_bytes(snapshot, TN_BUCKET_AUTH_ENABLED, (struct tn__span){&is_enabled, 1});
    save_number(snapshot, TN_BUCKET_AUTH_REVISION, snapshot->auth.state.changes + 1);
    return false;
}

static bool save_roles(struct tn__kv_snapshot *snapshot)
{
    struct tn__arena arena;
    tn__arena_init(&arena, snapshot->store->memory, SIZE_MAX);
    for (size_t i = 0; i < snapshot->auth.state.roles.count; i++) {
        const struct tn__kv_role *role = &snapshot->auth.state.roles.at[i];
        struct tn__etcd_permission *all =
            tn__kv_take(&arena, role->grants.count * sizeof(*all) + 1);
        for (size_t j = 0; j < role->grants.count; j++) {
            const struct tn__kv_grant *grant = &role->grants.at[j];
            all[j] = (struct tn__etcd_permission){grant->type, grant->key, grant->range_end};
        }
        const struct tn__bucket_role record = {role->name, {all, role->grants.count}};
        save_message(snapshot, role->name, &tn__bucket_role_type, &record);
    }
    tn__arena_clear(&arena);
    return false;
}

static bool save_users(struct tn__kv_snapshot *snapshot)
{
    for (size_t i = 0; i < snapshot->auth.state.users.count; i++) {
        const struct tn__kv_user *user = &snapshot->auth.state.users.at[i];
        struct tn__etcd_user_options options = {.no_password = user->hash.count == 0};
        const struct tn__bucket_user record = {
            user->name, user->hash, {user->roles.at, user->roles.count}, &options};
        save_message(snapshot, user->name, &tn__bucket_user_type, &record);
    }
    return false;
}

/* The next version to write, in revision order, or NULL after the last one. */
static const struct tn__kv_version *next_to_save(const struct tn__kv_snapshot *snapshot,
                                                 struct snapshot_pass *pass)
{
    const struct tn__kv_version *version = tn__kv_tree_next(&pass->old);
    if (version == NULL && snapshot->changes_first + pass->done < snapshot->changes_end) {
        version =
            tn__kv_journal_at(&snapshot->store->journal, snapshot->changes_first + pass->done);
        pass->done += 1;
    }
    return version;
}

/* Prefetch the next versions to write, and their keys. The counting pass reads no value. */
static void prefetch_versions_to_save(const struct tn__kv_snapshot *snapshot)
{
    struct snapshot_pass pass = snapshot->pass;
    const struct tn__kv_version *versions[SNAPSHOT_PREFETCH_RECORDS];
    uint32_t count = 0;
    while (count < SNAPSHOT_PREFETCH_RECORDS &&
           (versions[count] = next_to_save(snapshot, &pass)) != NULL) {
        tn__prefetch(versions[count++], sizeof(struct tn__kv_version));
    }
    for (uint32_t i = 0; i < count; i++) {
        tn__prefetch(versions[i]->key, SNAPSHOT_PREFETCH_KEY_BYTES);
        if (snapshot->state == SNAPSHOT_WRITES) {
            tn__prefetch(versions[i]->value, SNAPSHOT_PREFETCH_VALUE_BYTES);
        }
    }
}

static bool save_keys(struct tn__kv_snapshot *snapshot)
{
    struct tn__bucket_revision *last = &snapshot->pass.last;
    uint8_t key[TN_BUCKET_REVISION_BYTES_MAX];
    for (uint32_t i = 0;
         i < step_records(snapshot) && snapshot->writer.out.length < SNAPSHOT_STEP_BYTES; i++) {
        if (i % SNAPSHOT_PREFETCH_RECORDS == 0) {
            prefetch_versions_to_save(snapshot);
        }
        const struct tn__kv_version *version = next_to_save(snapshot, &snapshot->pass);
        if (version == NULL) {
            return false;
        }
        *last = (struct tn__bucket_revision){
            .revision = version->mod_revision,
            .position = version->mod_revision == last->revision ? last->position + 1 : 0,
            .is_deletion = version->version == 0,
        };
        struct tn__etcd_pair pair = tn__kv_pair(version);
        pair = last->is_deletion ? (struct tn__etcd_pair){.key = pair.key} : pair;
        save_message(snapshot, tn__bucket_revision_write(*last, key), &tn__etcd_pair_type, &pair);
    }
    return true;
}

static bool save_leases(struct tn__kv_snapshot *snapshot)
{
    const struct tn__kv_snapshot_options *options = &snapshot->options;
    if (snapshot->leases == NULL) {
        return false;
    }
    if (tn__kv_listing_gather(snapshot->leases, step_records(snapshot))) {
        return true;
    }
    for (uint32_t i = 0; i < step_records(snapshot); i++) {
        const struct tn__kv_listed_lease *lease = tn__kv_listing_next_lease(snapshot->leases);
        if (lease == NULL) {
            return false;
        }
        int64_t left =
            options->time_left != NULL ? options->time_left(options->context, lease->id) : 0;
        const struct tn__bucket_lease record = {lease->id, lease->ttl, left, lease->user};
        uint8_t id[8];
        tn__bucket_put_number(id, (uint64_t)lease->id);
        save_message(snapshot, (struct tn__span){id, sizeof(id)}, &tn__bucket_lease_type, &record);
    }
    return true;
}

/*
 * Write the compacted revision. The current revision is not stored: a reader takes that of the last
 * key record, or the compacted revision if that is higher.
 */
static bool save_meta(struct tn__kv_snapshot *snapshot)
{
    uint8_t bytes[TN_BUCKET_REVISION_BYTES_MAX];
    struct tn__span compacted = tn__bucket_revision_write(
        (struct tn__bucket_revision){.revision = snapshot->compacted}, bytes);
    if (snapshot->compacted >= 0) {
        save_bytes(snapshot, TN_BUCKET_COMPACTION_FINISHED, compacted);
        save_bytes(snapshot, TN_BUCKET_COMPACTION_BEGUN, compacted);
    }
    return false;
}

static bool save_own(struct tn__kv_snapshot *snapshot)
{
    const struct tn__kv_snapshot_options *options = &snapshot->options;
    save_number(snapshot, TN_KV_BUCKET_CEILING, options->ceiling);
    struct tn__span extras = tn__kv_auth_extras(&snapshot->auth.state, &snapshot->auth.arena);
    if (extras.count > 0) {
        save_bytes(snapshot, TN_KV_BUCKET_EXTRAS, extras);
    }
    save_bytes(snapshot, TN_KV_BUCKET_SALT,
               (struct tn__span){options->salt, sizeof(options->salt)});
    return false;
}

/* ---- The passes ------------------------------------------------------------------------------ */

/*
 * Write the next records of the current bucket. Returns false when all buckets are done. Buckets
 * without a `save` function stay empty, but etcd expects them to exist.
 */
static bool save_some(struct tn__kv_snapshot *snapshot)
{
    static const struct {
        const char *name;
        bool (*save)(struct tn__kv_snapshot *snapshot);
    } buckets[] = {
        {TN_BUCKET_ALARMS, save_alarms}, {TN_BUCKET_AUTH, save_auth}, {TN_BUCKET_ROLES, save_roles},
        {TN_BUCKET_USERS, save_users},   {"cluster", NULL},           {TN_BUCKET_KEYS, save_keys},
        {TN_BUCKET_LEASES, save_leases}, {"members", NULL},           {"members_removed", NULL},
        {TN_BUCKET_META, save_meta},     {TN_KV_BUCKET, save_own},
    };
    struct snapshot_pass *pass = &snapshot->pass;
    if (buckets[pass->bucket].save == NULL || !buckets[pass->bucket].save(snapshot)) {
        tn__bolt_end_bucket(&snapshot->writer, buckets[pass->bucket].name);
        pass->bucket += 1;
        pass->done = 0;
    }
    return pass->bucket < sizeof(buckets) / sizeof(buckets[0]);
}

static void begin_pass(struct tn__kv_snapshot *snapshot, enum snapshot_state state)
{
    snapshot->state = state;
    snapshot->pass = (struct snapshot_pass){0};
    tn__kv_tree_seek(&snapshot->old, (struct tn__kv_place){0}, &snapshot->pass.old);
    tn__bolt_free(&snapshot->writer);
    tn__bolt_begin(&snapshot->writer, snapshot->store->memory,
                   state == SNAPSHOT_WRITES ? &snapshot->layout : NULL);
}

static void step_snapshot(struct tn__kv_snapshot *snapshot)
{
    if (snapshot->state == SNAPSHOT_SORTS) {
        if (!sort_old_keys(snapshot)) {
            begin_pass(snapshot, SNAPSHOT_COUNTS);
        }
    } else if (save_some(snapshot)) {
        /* More records remain in this pass over the buckets. */
    } else if (snapshot->state == SNAPSHOT_COUNTS) {
        snapshot->layout = tn__bolt_finish(&snapshot->writer);
        begin_pass(snapshot, SNAPSHOT_WRITES);
    } else {
        struct tn__bolt_layout layout = tn__bolt_finish(&snapshot->writer);
        tn_assert(layout.root == snapshot->layout.root && layout.pages == snapshot->layout.pages);
        snapshot->state = SNAPSHOT_ENDS;
    }
}

bool tn__kv_snapshot_next(struct tn__kv_snapshot *snapshot, struct tn__span *bytes)
{
    const struct tn__kv_host *host = &snapshot->kv->host;
    struct tn__buffer *out = &snapshot->writer.out;
    if (snapshot->given == out->length) {
        if (snapshot->state == SNAPSHOT_ENDS) {
            return false;
        }
        snapshot->given = out->length = 0;
        tn__kv_lock_in_turn(host);
        step_snapshot(snapshot);
        host->unlock(host->context);
    }
    size_t left = out->length - snapshot->given;
    *bytes = (struct tn__span){left > 0 ? out->bytes + snapshot->given : NULL,
                               left < SNAPSHOT_PIECE_BYTES_MAX ? left : SNAPSHOT_PIECE_BYTES_MAX};
    snapshot->given += bytes->count;
    return true;
}

uint64_t tn__kv_snapshot_bytes(const struct tn__kv_snapshot *snapshot)
{
    return snapshot->layout.pages * TN_BOLT_PAGE_BYTES;
}

void tn__kv_snapshot_end(struct tn__kv_snapshot *snapshot)
{
    const struct tn__kv_host *host = &snapshot->kv->host;
    tn__kv_tree_clear(&snapshot->old);
    if (snapshot->leases != NULL) {
        tn__kv_listing_free(snapshot->leases);
    }
    host->lock(host->context);
    tn__kv_unpin(snapshot->store, &snapshot->pin);
    host->unlock(host->context);
    tn__bolt_free(&snapshot->writer);
    tn__kv_auth_clear(&snapshot->auth);
    tn__memory_free(host->memory, snapshot->next_key.bytes);
    (void)host->memory->allocate(host->memory->context, snapshot, 0);
}
