/* Checkpoints: the state at one revision, written while commands go on.
 *
 *     head | users and roles | leases | alarms | places of new members
 *          | keys older than the journal, then a record of zeros | changes
 *
 * A copy fixes the revision when it begins, and takes users, alarms and places. A listing keeps the
 * leases, and a pin keeps all versions from the compacted revision on. So these are taken later, a
 * part at a time with the lock. Loading builds a new state beside the present one. Scans that have
 * begun go on with the old one.
 *
 * Checkpoints of the log and backups hold the same bytes, but for the secret (kv_secret.h).
 *
 * The members compare a hash of these bytes (C5). So the bytes must depend only on the executed
 * commands, and not on the sweep, on a restart, or on the options or version of a member. */
#include <tenure/error.h>
#include <tenure/limits.h>
#include <tenure/state_machine.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/numbers.h"
#include "server/etcd/protobuf.h"
#include "server/kv/kv_batch.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_listing.h"
#include "server/kv/kv_pause.h"
#include "server/kv/kv_prefix_quotas.h"
#include "server/kv/kv_range.h"
#include "server/kv/kv_secret.h"

#define FORMAT 4U
/* As FORMAT, but each lease is followed by a byte with the length of its user's name, and the name.
 * Only a state in which a lease has a user is written so (TN_FEATURE_QUOTAS). */
#define FORMAT_LEASE_USERS 5U
/* Added to either format while the store `needs_floor` (TN_FEATURE_REVISION_FLOOR). */
#define FORMAT_NEEDS_FLOOR 0x600U
#define VERSION_RECORD_BYTES 44U

/* What is written or looked at while the lock is held once. */
#define PART_BYTES ((size_t)64 << 10)
#define PART_LOOKS 1024U

enum head {
    HEAD_FORMAT,
    HEAD_REVISION,
    HEAD_COMPACTED,
    HEAD_RENEWALS,
    HEAD_LEASES,
    HEAD_ALARMS,
    HEAD_SEATS,
    HEAD_CHANGES,
    HEAD_HASH_BEFORE,
    HEAD_HASH,
    HEAD_AUTH_BYTES,
    HEAD_AUTH_HASH,
    HEAD_WORDS
};

/* What the next part has. */
enum copy_state { COPIES_HEAD, COPIES_LEASES, COPIES_KEYS, COPIES_CHANGES, COPY_ENDS };

struct tn__kv_copy {
    enum copy_state state;
    uint64_t format;
    struct tn__kv_store *store;
    struct tn__kv_pin pin; /* its revision is the compacted one */
    int64_t revision;      /* of the copy */
    uint64_t changes_next; /* places in the journal */
    uint64_t changes_end;
    struct tn__buffer part;               /* what is to be written next */
    struct tn__buffer key;                /* the next key to look at */
    const struct tn__kv_version *version; /* of that key, to go on with; NULL: its last one */
    struct tn__kv_listing *leases;
    uint32_t alarms_count;
    struct tn__kv_alarm alarms[TN_KV_ALARMS_MAX];
    uint32_t seats_count;
    struct tn__kv_seat seats[TN_MEMBERS_MAX];
    bool is_digest;
    XXH64_state_t hash; /* for a digest: of the parts so far, wherever they were cut */
};

/* ---- Writing --------------------------------------------------------------------------------- */

static uint8_t *append_bytes(struct tn__kv_copy *copy, size_t count)
{
    bool room = tn__buffer_make_room(&copy->part, copy->store->memory, count);
    tn_assert(room);
    copy->part.length += count;
    return copy->part.bytes + copy->part.length - count;
}

static void append_words(struct tn__kv_copy *copy, const uint64_t *words, uint32_t count)
{
    memcpy(append_bytes(copy, count * sizeof(words[0])), words, count * sizeof(words[0]));
}

static void append_record(struct tn__kv_copy *copy, const struct tn__kv_version *version)
{
    uint32_t key_count = version->key->count;
    uint8_t *to =
        append_bytes(copy, VERSION_RECORD_BYTES + (size_t)key_count + version->value_count);
    tn__put_u64(to, (uint64_t)version->mod_revision);
    tn__put_u64(to + 8, (uint64_t)version->create_revision);
    tn__put_u64(to + 16, (uint64_t)version->version);
    tn__put_u64(to + 24, (uint64_t)version->lease);
    tn__put_u32(to + 32, key_count);
    tn__put_u32(to + 36, version->value_count);
    tn__put_u32(to + 40, version->auth);
    memcpy(to + VERSION_RECORD_BYTES, version->key->bytes, key_count);
    memcpy(to + VERSION_RECORD_BYTES + key_count, version->value, version->value_count);
}

/* Replace the users and roles, which follow the head, by those of a backup. */
static void substitute_secret(struct tn__kv_copy *copy, const struct tn__kv_hasher *hasher)
{
    uint8_t substitute[TN_KV_SECRET_BYTES] = {0};
    hasher->hash(hasher->context, copy->store->auth.bytes, substitute);
    const struct tn__kv_auth_state state =
        tn__kv_without_secret(&copy->store->auth.state, substitute);
    size_t count = tn__protobuf_size(&tn__kv_auth_state_type, &state);
    copy->part.length = HEAD_WORDS * sizeof(uint64_t);
    uint8_t *bytes = append_bytes(copy, count);
    (void)tn__protobuf_write(&tn__kv_auth_state_type, &state, bytes);
    tn__put_u64(copy->part.bytes + HEAD_AUTH_BYTES * sizeof(uint64_t), count);
    tn__put_u64(copy->part.bytes + HEAD_AUTH_HASH * sizeof(uint64_t), tn__crc32c(0, bytes, count));
}

static void append_head(struct tn__kv_copy *copy)
{
    const struct tn__kv_store *store = copy->store;
    uint64_t head[HEAD_WORDS] = {
        [HEAD_FORMAT] = copy->format + (store->needs_floor ? FORMAT_NEEDS_FLOOR : 0),
        [HEAD_REVISION] = (uint64_t)store->revision,
        [HEAD_COMPACTED] = (uint64_t)store->compacted,
        [HEAD_RENEWALS] = store->renewals_count,
        [HEAD_LEASES] = store->leases.count,
        [HEAD_ALARMS] = store->alarms_count,
        [HEAD_SEATS] = store->seats_count,
        [HEAD_CHANGES] = copy->changes_end - copy->changes_next,
        [HEAD_HASH_BEFORE] = tn__kv_journal_hash(&store->journal, copy->changes_next),
        [HEAD_HASH] = tn__kv_journal_hash(&store->journal, copy->changes_end),
        [HEAD_AUTH_BYTES] = store->auth.bytes.count,
        [HEAD_AUTH_HASH] = tn__kv_auth_hash(&copy->store->auth),
    };
    append_words(copy, head, HEAD_WORDS);
    if (store->auth.bytes.count > 0) {
        memcpy(append_bytes(copy, store->auth.bytes.count), store->auth.bytes.at,
               store->auth.bytes.count);
    }
}

/* `hasher` NULL: the copy has the secret. */
static struct tn__kv_copy *begin_whole_copy(struct tn__kv *kv, const struct tn__kv_hasher *hasher)
{
    kv->host.lock(kv->host.context);
    struct tn__kv_store *store = kv->store;
    struct tn__kv_copy *copy = store->memory->allocate(store->memory->context, NULL, sizeof(*copy));
    *copy = (struct tn__kv_copy){
        .format = store->lease_users.count > 0 ? FORMAT_LEASE_USERS : FORMAT,
        .store = store,
        .revision = store->revision,
        .changes_next = tn__kv_journal_find(&store->journal, store->compacted),
        .changes_end = store->journal.end,
        .leases = tn__kv_listing_begin_copy(kv),
        .alarms_count = store->alarms_count,
        .seats_count = store->seats_count,
    };
    memcpy(copy->alarms, store->alarms, sizeof(copy->alarms));
    memcpy(copy->seats, store->seats, sizeof(copy->seats));
    tn__kv_pin(store, &copy->pin, store->compacted);
    append_head(copy);
    if (hasher != NULL && store->auth.state.enabled) {
        substitute_secret(copy, hasher);
    }
    kv->host.unlock(kv->host.context);
    return copy;
}

struct tn__kv_copy *tn__kv_copy_begin(struct tn__kv *kv)
{
    return begin_whole_copy(kv, NULL);
}

struct tn__kv_copy *tn__kv_copy_begin_backup(struct tn__kv *kv, const struct tn__kv_hasher *hasher)
{
    return begin_whole_copy(kv, hasher);
}

static void append_alarms_and_seats(struct tn__kv_copy *copy)
{
    for (uint32_t i = 0; i < copy->alarms_count; i++) {
        uint64_t words[] = {copy->alarms[i].member_id, copy->alarms[i].alarm};
        append_words(copy, words, 2);
    }
    size_t seats_bytes = copy->seats_count * sizeof(copy->seats[0]);
    if (seats_bytes > 0) {
        memcpy(append_bytes(copy, seats_bytes), copy->seats, seats_bytes);
    }
}

/* The parts are empty until all leases are gathered. Returns false at their end. */
static bool append_leases(struct tn__kv_copy *copy, uint32_t looks_max)
{
    if (tn__kv_listing_gather(copy->leases, looks_max)) {
        return true;
    }
    for (uint32_t i = 0; i < looks_max; i++) {
        const struct tn__kv_listed_lease *lease = tn__kv_listing_next_lease(copy->leases);
        if (lease == NULL) {
            append_alarms_and_seats(copy);
            return false;
        }
        /* A member raises a short TTL by its own election timeout, so TTLs may rightly differ. */
        uint64_t ttl = copy->is_digest ? 0 : (uint64_t)lease->ttl;
        uint64_t words[] = {(uint64_t)lease->id, ttl, lease->renewal};
        append_words(copy, words, 3);
        if (copy->format == FORMAT_LEASE_USERS) {
            *append_bytes(copy, 1) = (uint8_t)lease->user.count;
        }
        if (lease->user.count > 0) {
            memcpy(append_bytes(copy, lease->user.count), lease->user.at, lease->user.count);
        }
    }
    return true;
}

/* Append keys whose version at the compacted revision is older than that. Returns false at the end
 * of the keys. A key with a long history takes several parts. The pin keeps its later versions.
 * Before the first compaction there are no such keys, and the history is not searched. */
static bool append_keys(struct tn__kv_copy *copy, uint32_t looks_max)
{
    struct tn__kv_walk walk;
    struct tn__span next = {copy->key.bytes, copy->key.length};
    tn__kv_tree_seek(&copy->store->keys, tn__kv_key_place(next), &walk);
    const struct tn__kv_key *key = copy->pin.revision > 0 ? tn__kv_tree_next(&walk) : NULL;
    uint32_t looks = 0;
    for (; looks < looks_max && copy->part.length < PART_BYTES && key != NULL; looks++) {
        const struct tn__kv_version *version = copy->version != NULL ? copy->version : key->last;
        const struct tn__kv_version *before = version->before;
        bool is_later = version->mod_revision > copy->pin.revision;
        if (is_later && before != NULL && before->mod_revision > copy->pin.revision) {
            copy->version = before;
            continue;
        }
        version = is_later ? before : version;
        if (version != NULL && version->version > 0 && version->mod_revision < copy->pin.revision) {
            append_record(copy, version);
        }
        copy->version = NULL;
        key = tn__kv_tree_next(&walk);
    }
    copy->store->counters.looks += looks;
    if (key == NULL) {
        memset(append_bytes(copy, VERSION_RECORD_BYTES), 0, VERSION_RECORD_BYTES);
        return false;
    }
    copy->key.length = 0;
    bool room = tn__buffer_make_room(&copy->key, copy->store->memory, key->count);
    tn_assert(room);
    memcpy(copy->key.bytes, key->bytes, key->count);
    copy->key.length = key->count;
    return true;
}

static bool append_changes(struct tn__kv_copy *copy, uint32_t looks_max)
{
    uint64_t end = tn__smaller(copy->changes_end, copy->changes_next + looks_max);
    while (copy->changes_next < end && copy->part.length < PART_BYTES) {
        append_record(copy, tn__kv_journal_at(&copy->store->journal, copy->changes_next));
        copy->changes_next += 1;
        copy->store->counters.looks += 1;
    }
    return copy->changes_next < copy->changes_end;
}

int64_t tn__kv_copy_revision(const struct tn__kv_copy *copy)
{
    return copy->revision;
}

bool tn__kv_copy_next(struct tn__kv *kv, struct tn__kv_copy *copy, struct tn__span *bytes)
{
    uint32_t looks_max = tn__kv_step_looks(&kv->host, PART_LOOKS);
    bool has_more = false;
    if (copy->state == COPY_ENDS) {
        return false;
    }
    if (copy->state != COPIES_HEAD) {
        copy->part.length = 0;
        tn__kv_lock_in_turn(&kv->host);
        has_more = copy->state == COPIES_LEASES ? append_leases(copy, looks_max)
                   : copy->state == COPIES_KEYS ? append_keys(copy, looks_max)
                                                : append_changes(copy, looks_max);
        kv->host.unlock(kv->host.context);
    }
    copy->state = has_more ? copy->state : copy->state + 1;
    *bytes = (struct tn__span){copy->part.bytes, copy->part.length};
    return true;
}

void tn__kv_copy_end(struct tn__kv *kv, struct tn__kv_copy *copy)
{
    const struct tn__kv_host *host = &kv->host;
    tn__kv_listing_free(copy->leases);
    host->lock(host->context);
    tn__kv_unpin(copy->store, &copy->pin);
    host->unlock(host->context);
    (void)host->memory->allocate(host->memory->context, copy->part.bytes, 0);
    tn__memory_free(host->memory, copy->key.bytes);
    (void)host->memory->allocate(host->memory->context, copy, 0);
}

/* ---- Reading --------------------------------------------------------------------------------- */

struct loader {
    const struct tn__kv_source *from;
    struct tn__kv_store *store;
    struct tn__buffer bytes; /* the users and roles; then records, which are read ahead */
    size_t taken;            /* of those records' bytes */
    tn_time now;
};

static int read_whole(const struct tn__kv_source *from, void *bytes, size_t count)
{
    uint8_t *at = bytes;
    while (count > 0) {
        size_t done = 0;
        int error = from->read(from->context, at, count, &done);
        if (error != TN_OK || done == 0) {
            return error != TN_OK ? error : TN_ERROR_DAMAGED;
        }
        at += done;
        count -= done;
    }
    return TN_OK;
}

static int load_auth(struct loader *loader, uint64_t count, uint64_t hash)
{
    struct tn__kv_auth *auth = &loader->store->auth;
    if (count == 0 || count > TN_KV_AUTH_BYTES_MAX + TN_KV_SECRET_TAG_BYTES_MAX) {
        return count == 0 ? TN_OK : TN_ERROR_DAMAGED;
    }
    bool room = tn__buffer_make_room(&loader->bytes, loader->store->memory, (size_t)count);
    tn_assert(room);
    int error = read_whole(loader->from, loader->bytes.bytes, (size_t)count);
    if (error != TN_OK) {
        return error;
    }
    error = tn__kv_auth_load(auth, (struct tn__span){loader->bytes.bytes, (size_t)count});
    return tn__kv_auth_hash(auth) == hash ? error : TN_ERROR_DAMAGED;
}

static int load_leases(struct loader *loader, uint64_t format, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        uint64_t words[3];
        uint8_t user[UINT8_MAX];
        uint8_t user_count = 0;
        int error = read_whole(loader->from, words, sizeof(words));
        if (error == TN_OK && format == FORMAT_LEASE_USERS) {
            error = read_whole(loader->from, &user_count, 1);
        }
        error = error == TN_OK ? read_whole(loader->from, user, user_count) : error;
        if (error != TN_OK) {
            return error;
        }
        if (words[0] == 0 || words[1] > INT64_MAX / TN_SECOND ||
            words[2] > loader->store->renewals_count ||
            tn__kv_find_lease(loader->store, (int64_t)words[0]) != NULL) {
            return TN_ERROR_DAMAGED;
        }
        tn__kv_add_lease(loader->store, (int64_t)words[0], (int64_t)words[1], (int64_t)words[1],
                         words[2], (struct tn__span){user, user_count}, loader->now);
    }
    return TN_OK;
}

static int load_alarms(struct loader *loader, uint64_t count)
{
    if (count > TN_KV_ALARMS_MAX) {
        return TN_ERROR_DAMAGED;
    }
    for (uint64_t i = 0; i < count; i++) {
        uint64_t words[2];
        int error = read_whole(loader->from, words, sizeof(words));
        if (error != TN_OK) {
            return error;
        }
        loader->store->alarms[loader->store->alarms_count++] =
            (struct tn__kv_alarm){words[0], (uint32_t)words[1]};
    }
    return TN_OK;
}

static int load_seats(struct loader *loader, uint64_t count)
{
    struct tn__kv_store *store = loader->store;
    if (count > TN_MEMBERS_MAX) {
        return TN_ERROR_DAMAGED;
    }
    for (uint64_t i = 0; i < count; i++) {
        struct tn__kv_seat *seat = &store->seats[store->seats_count++];
        int error = read_whole(loader->from, seat, sizeof(*seat));
        if (error != TN_OK) {
            return error;
        }
        if (seat->address[TN_ADDRESS_BYTES_MAX] != '\0') {
            return TN_ERROR_DAMAGED;
        }
    }
    return TN_OK;
}

/* The next bytes of the records. They are valid until the next call. */
static int take_ahead(struct loader *loader, size_t count, const uint8_t **at)
{
    struct tn__buffer *bytes = &loader->bytes;
    if (bytes->length - loader->taken < count) {
        bool room = tn__buffer_make_room(bytes, loader->store->memory, count + PART_BYTES);
        tn_assert(room);
        bytes->length -= loader->taken;
        memmove(bytes->bytes, bytes->bytes + loader->taken, bytes->length);
        loader->taken = 0;
    }
    while (bytes->length < count) {
        size_t done = 0;
        int error = loader->from->read(loader->from->context, bytes->bytes + bytes->length,
                                       count + PART_BYTES - bytes->length, &done);
        if (error != TN_OK || done == 0) {
            return error != TN_OK ? error : TN_ERROR_DAMAGED;
        }
        bytes->length += done;
    }
    *at = bytes->bytes + loader->taken;
    loader->taken += count;
    return TN_OK;
}

/* The key and the value are valid until the next record is read. */
struct loaded_record {
    struct tn__kv_change change; /* mod_revision 0: a record of zeros */
    struct tn__span key;
    struct tn__span value;
};

static int load_record(struct loader *loader, struct loaded_record *record)
{
    const uint8_t *head = NULL;
    int error = take_ahead(loader, VERSION_RECORD_BYTES, &head);
    if (error != TN_OK) {
        return error;
    }
    record->change = (struct tn__kv_change){
        .mod_revision = (int64_t)tn__get_u64(head),
        .create_revision = (int64_t)tn__get_u64(head + 8),
        .version = (int64_t)tn__get_u64(head + 16),
        .lease = (int64_t)tn__get_u64(head + 24),
        .auth = tn__get_u32(head + 40),
    };
    size_t key_count = tn__get_u32(head + 32);
    size_t value_count = tn__get_u32(head + 36);
    if (record->change.mod_revision == 0) {
        return TN_OK;
    }
    if ((uint64_t)key_count + value_count > TN_VALUE_BYTES_MAX) {
        return TN_ERROR_DAMAGED;
    }
    error = take_ahead(loader, key_count + value_count, &record->key.at);
    if (error == TN_OK) {
        record->key.count = key_count;
        record->value = (struct tn__span){record->key.at + key_count, value_count};
    }
    return error;
}

static int load_keys(struct loader *loader)
{
    struct tn__kv_store *store = loader->store;
    struct loaded_record record = {0};
    int error = load_record(loader, &record);
    while (error == TN_OK && record.change.mod_revision != 0) {
        const struct tn__kv_version *version = tn__kv_add_version(
            store, tn__kv_need_key(store, record.key), record.change, record.value);
        if (version->before != NULL || version->version <= 0 ||
            version->mod_revision >= store->compacted) {
            return TN_ERROR_DAMAGED;
        }
        error = load_record(loader, &record);
    }
    return error;
}

static int load_changes(struct loader *loader, uint64_t count)
{
    struct tn__kv_batch batch = {.store = loader->store};
    int64_t before = loader->store->compacted;
    int error = TN_OK;
    for (uint64_t i = 0; i < count && error == TN_OK; i++) {
        struct loaded_record record = {0};
        error = load_record(loader, &record);
        int64_t revision = record.change.mod_revision;
        if (error == TN_OK &&
            (revision == 0 || revision < before || revision > loader->store->revision)) {
            error = TN_ERROR_DAMAGED;
        }
        if (error == TN_OK) {
            tn__kv_batch_add(&batch, record.key, record.change, record.value);
        }
        before = revision;
    }
    tn__kv_batch_end(&batch);
    return error;
}

/* Each key that has a lease is attached to one that exists (inv.K3). */
static bool leases_exist(const struct tn__kv_store *store)
{
    struct tn__kv_walk walk;
    int64_t known = 0;
    tn__kv_tree_seek(&store->attached, (struct tn__kv_place){0}, &walk);
    for (const struct tn__kv_key *key; (key = tn__kv_tree_next(&walk)) != NULL;) {
        if (key->last->lease != known && tn__kv_find_lease(store, key->last->lease) == NULL) {
            return false;
        }
        known = key->last->lease;
    }
    return true;
}

static int read_known_format(const struct tn__kv_source *from, uint64_t *format, bool *needs_floor)
{
    int error = read_whole(from, format, sizeof(*format));
    *needs_floor = *format >= FORMAT_NEEDS_FLOOR;
    *format -= *needs_floor ? FORMAT_NEEDS_FLOOR : 0;
    return error == TN_OK && *format != FORMAT && *format != FORMAT_LEASE_USERS ? TN_ERROR_VERSION
                                                                                : error;
}

int tn__kv_read_format(const struct tn__kv_source *from)
{
    uint64_t format = 0;
    bool needs_floor = false;
    return read_known_format(from, &format, &needs_floor);
}

static int load_all(struct loader *loader)
{
    struct tn__kv_store *store = loader->store;
    uint64_t head[HEAD_WORDS] = {0};
    /* The head of a later format may be shorter. */
    int error = read_known_format(loader->from, head, &store->needs_floor);
    if (error != TN_OK) {
        return error;
    }
    error = read_whole(loader->from, head + 1, sizeof(head) - sizeof(head[0]));
    store->revision = (int64_t)head[HEAD_REVISION];
    store->compacted = (int64_t)head[HEAD_COMPACTED];
    store->renewals_count = head[HEAD_RENEWALS];
    store->journal.hash_before = (uint32_t)head[HEAD_HASH_BEFORE];
    error = error == TN_OK ? load_auth(loader, head[HEAD_AUTH_BYTES], head[HEAD_AUTH_HASH]) : error;
    error = error == TN_OK ? load_leases(loader, head[HEAD_FORMAT], head[HEAD_LEASES]) : error;
    error = error == TN_OK ? load_alarms(loader, head[HEAD_ALARMS]) : error;
    error = error == TN_OK ? load_seats(loader, head[HEAD_SEATS]) : error;
    error = error == TN_OK ? load_keys(loader) : error;
    error = error == TN_OK ? load_changes(loader, head[HEAD_CHANGES]) : error;
    uint8_t byte;
    size_t more = 0;
    error = error == TN_OK ? loader->from->read(loader->from->context, &byte, 1, &more) : error;
    if (error != TN_OK) {
        return error;
    }
    uint32_t hash = tn__kv_journal_hash(&store->journal, store->journal.end);
    more += loader->bytes.length - loader->taken;
    return more == 0 && hash == head[HEAD_HASH] && leases_exist(store) ? TN_OK : TN_ERROR_DAMAGED;
}

void tn__kv_replace(struct tn__kv *kv, struct tn__kv_store *store)
{
    tn__kv_recount_prefixes(store);
    kv->host.lock(kv->host.context);
    tn__kv_cursor_move(kv, store);
    struct tn__kv_store *over = kv->store;
    store->counters = over->counters;
    bool is_free = over->pins == NULL;
    if (!is_free) {
        over->next_retired = kv->retired;
        kv->retired = over;
    }
    kv->store = store;
    kv->host.unlock(kv->host.context);
    if (is_free) {
        tn__kv_store_free(over);
    }
}

int tn__kv_load(struct tn__kv *kv, const struct tn__kv_source *from)
{
    const struct tn__kv_host *host = &kv->host;
    struct loader loader = {
        .from = from,
        .store = tn__kv_store_new(host->memory),
        .now = host->now(host->context),
    };
    loader.store->drift_ppm = host->drift_ppm;
    int error = load_all(&loader);
    tn__memory_free(host->memory, loader.bytes.bytes);
    if (error != TN_OK) {
        tn__kv_store_free(loader.store);
        return error;
    }
    tn__kv_replace(kv, loader.store);
    host->changed(host->context);
    return TN_OK;
}

void tn__kv_raise(struct tn__kv *kv, int64_t revisions)
{
    struct tn__kv_store *store = kv->store;
    tn_assert(revisions > 0 && revisions <= INT64_MAX - store->revision);
    store->revision += revisions;
    store->compacted = store->revision;
}

/* ---- The machine ----------------------------------------------------------------------------- */

void *tn__kv_machine_pin(void *data, uint32_t group)
{
    (void)group;
    return tn__kv_copy_begin(data);
}

int tn__kv_machine_save(void *data, void *pinned, struct tn_checkpoint *to)
{
    struct tn__span bytes;
    int error = TN_OK;
    while (error == TN_OK && tn__kv_copy_next(data, pinned, &bytes)) {
        error = tn_checkpoint_write(to, bytes.at, bytes.count);
    }
    return error;
}

int tn__kv_machine_digest(void *data, uint32_t group, void *pinned, uint64_t *digest)
{
    struct tn__kv_copy *copy = pinned;
    struct tn__span bytes;
    (void)group;
    if (copy->state == COPIES_HEAD) {
        copy->is_digest = true;
        (void)XXH64_reset(&copy->hash, 0);
    }
    if (tn__kv_copy_next(data, copy, &bytes)) {
        (void)XXH64_update(&copy->hash, bytes.at, bytes.count);
        return TN_DIGEST_MORE;
    }
    *digest = XXH64_digest(&copy->hash);
    return TN_OK;
}

void tn__kv_machine_unpin(void *data, void *pinned)
{
    tn__kv_copy_end(data, pinned);
}

static int read_checkpoint(void *context, void *bytes, size_t capacity, size_t *count)
{
    return tn_checkpoint_read(context, bytes, capacity, count);
}

int tn__kv_machine_load(void *data, uint32_t group, struct tn_checkpoint *from)
{
    (void)group;
    const struct tn__kv_source source = {.context = from, .read = read_checkpoint};
    return tn__kv_load(data, &source);
}
