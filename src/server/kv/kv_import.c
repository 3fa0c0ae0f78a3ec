/* See kv_import.h. */
#include "server/kv/kv_import.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/crc32c.h"
#include "common/node_base/feature_level.h"
#include "server/kv/kv_certificates.h"
#include "server/etcd/buckets.h"
#include "server/kv/kv_pause.h"
#include "server/kv/kv_range.h"
#include "server/kv/kv_snapshot_internal.h"

/* Size of the key of an uploaded part: TN_KV_IMPORT_MARKER, a zero byte, and the part's number. */
#define PART_KEY_BYTES (sizeof(TN_KV_IMPORT_MARKER) + 8)

/*
 * An etcd database file that was uploaded in parts through the replicated log. It is valid while
 * the command with the last part executes. `pin` keeps compaction from freeing the parts, which
 * never change.
 */
struct imported {
    const struct tn__kv_host *host;
    const struct tn__kv_import *request;
    struct tn__span *parts; /* array of request->part + 1 parts */
    struct tn__kv_pin pin;
};

static struct tn__span key_of_part(uint32_t part, uint8_t bytes[PART_KEY_BYTES])
{
    memcpy(bytes, TN_KV_IMPORT_MARKER, sizeof(TN_KV_IMPORT_MARKER));
    tn__bucket_put_number(bytes + sizeof(TN_KV_IMPORT_MARKER), part);
    return (struct tn__span){bytes, PART_KEY_BYTES};
}

/* Add a version of `key` at the current revision. If `version` is 0, it is a tombstone. */
static void add_at_present(struct tn__kv_store *store, struct tn__span key, int64_t version,
                           struct tn__span value)
{
    const struct tn__kv_change change = {
        .mod_revision = store->revision,
        .create_revision = version > 0 ? store->revision : 0,
        .version = version,
        .auth = tn__kv_auth_hash(&store->auth),
    };
    tn__kv_journal_append(&store->journal,
                          tn__kv_add_version(store, tn__kv_need_key(store, key), change, value));
}

/* ---- The file -------------------------------------------------------------------------------- */

/*
 * The bytes of one uploaded part of the file to import, or an empty span if that part is missing. A
 * compacted part counts as missing even if it is still in memory: members free compacted data at
 * different times, but all must get the same result.
 */
static struct tn__span find_part(const struct tn__kv_store *store, uint32_t part)
{
    uint8_t bytes[PART_KEY_BYTES];
    struct tn__span name = key_of_part(part, bytes);
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&store->keys, tn__kv_key_place(name), &walk);
    const struct tn__kv_key *key = tn__kv_tree_next(&walk);
    if (key == NULL || tn__span_compare(tn__kv_key_span(key), name) != 0 ||
        key->last->mod_revision < store->compacted) {
        return (struct tn__span){0};
    }
    return (struct tn__span){key->last->value, key->last->value_count};
}

/*
 * List all parts of the uploaded file. `request` carries the last part, and the store has the
 * others. Returns NULL if a stored part is missing, or differs in length from part 0.
 */
static struct tn__span *find_parts(const struct tn__kv_store *store,
                                   const struct tn__kv_import *request, struct tn__arena *arena)
{
    size_t first = find_part(store, 0).count;
    for (uint32_t i = 0; i < request->part; i++) {
        if (first == 0 || find_part(store, i).count != first) {
            return NULL;
        }
    }
    struct tn__span *parts = tn__kv_take(arena, ((size_t)request->part + 1) * sizeof(parts[0]));
    for (uint32_t i = 0; i < request->part; i++) {
        parts[i] = find_part(store, i);
    }
    parts[request->part] = request->bytes;
    return parts;
}

static int read_parts(void *context, uint64_t at, void *bytes, size_t count)
{
    const struct imported *imported = context;
    uint64_t part_bytes = imported->parts[0].count;
    tn__kv_report_step(imported->host);
    for (uint8_t *to = bytes; count > 0;) {
        uint64_t part = at / part_bytes;
        part = part < imported->request->part ? part : imported->request->part;
        size_t offset = (size_t)(at - part * part_bytes);
        size_t left = imported->parts[part].count - offset;
        size_t taken = left < count ? left : count;
        memcpy(to, imported->parts[part].at + offset, taken);
        to += taken;
        at += taken;
        count -= taken;
    }
    return TN_OK;
}

/* The imported users get the extras of the former state, and never those of the file. So an import
 * brings back no certificate that was revoked here. False: the state has become too long. */
static bool keep_extras(struct tn__kv_auth *auth, const struct tn__kv_store *former)
{
    const struct tn__kv_auth_state *before = &former->auth.state;
    if (former->command.level < TN_FEATURE_CERTIFICATES) {
        return true;
    }
    int error = tn__kv_auth_add_extras(auth, tn__kv_auth_extras(before, &auth->arena));
    tn_assert(error == TN_OK);
    tn__kv_demand_ids_of_new(auth, before);
    return tn__kv_auth_write_anew(auth) == TN_ETCD_ERROR_NONE;
}

/*
 * Load the uploaded file into the new `store`, without the store's lock. Error texts are dropped,
 * because the sender has validated the same file.
 */
static bool read_imported(const struct tn__kv *kv, struct imported *imported,
                          struct tn__kv_store *store)
{
    const struct tn__kv_import *request = imported->request;
    struct tn__bolt_source source = {.context = imported, .read = read_parts};
    struct tn__bolt_reader file;
    struct tn__kv_snapshot_found found;
    struct tn__text why;
    char reason[1];
    uint32_t checksum = 0;
    for (uint64_t i = 0; i <= request->part; i++) {
        checksum = tn__crc32c(checksum, imported->parts[i].at, imported->parts[i].count);
        source.bytes += imported->parts[i].count;
        tn__kv_report_step(imported->host);
    }
    tn__text_init(&why, reason, sizeof(reason));
    return checksum == request->checksum &&
           tn__bolt_open(&file, &source, kv->host.memory, &why) == TN_OK &&
           (request->keeps_users ||
            (tn__kv_snapshot_users(&store->auth, &file, request->secret.at) == TN_OK &&
             keep_extras(&store->auth, kv->store))) &&
           tn__kv_snapshot_fill(&kv->host, store, &file, &found) == TN_OK;
}

/* ---- The new state --------------------------------------------------------------------------- */

/*
 * Copy the state that survives an import from the old store to the new one. This needs no lock:
 * only commands from the log change those fields, they run one at a time, and the import is the
 * running command.
 */
static void take_from_former(struct tn__kv_store *store, const struct tn__kv_store *former,
                             const struct tn__kv_import *request)
{
    if (request->keeps_users && former->auth.bytes.count > 0) {
        int error = tn__kv_auth_load(&store->auth, former->auth.bytes);
        tn_assert(error == TN_OK);
    }
    if (store->revision < former->revision) {
        store->revision = store->compacted = former->revision;
    }
    store->alarms_count = former->alarms_count;
    memcpy(store->alarms, former->alarms, sizeof(store->alarms));
    store->seats_count = former->seats_count;
    memcpy(store->seats, former->seats, sizeof(store->seats));
    if (request->marker.count > 0) {
        add_at_present(store, tn__span_of(TN_KV_IMPORT_MARKER), 1, request->marker);
    }
}

static bool finish_import(struct tn__kv *kv, const struct tn__kv_import *request,
                          struct tn__arena *arena)
{
    struct tn__kv_store *former = kv->store;
    struct imported imported = {
        .host = &kv->host, .request = request, .parts = find_parts(former, request, arena)};
    if (imported.parts == NULL || request->secret.count != TN_KV_SECRET_BYTES) {
        return false;
    }
    tn__kv_pin(former, &imported.pin, former->compacted);
    kv->host.unlock(kv->host.context);
    struct tn__kv_store *store = tn__kv_store_new(kv->host.memory);
    /*
     * Carry over the counter that numbers lease grants and renewals. Otherwise an expiry command in
     * flight for an old lease could match an imported one.
     */
    store->renewals_count = former->renewals_count;
    store->slot = former->slot;
    bool is_read = read_imported(kv, &imported, store);
    kv->host.lock(kv->host.context);
    tn__kv_unpin(former, &imported.pin);
    if (is_read) {
        /*
         * `store` is about to replace `former`. Move the state of the running import command to it,
         * because tn__kv_end_command() will be called on `store`.
         */
        store->command = former->command;
        former->command.state = TN_KV_IDLE;
    }
    kv->host.unlock(kv->host.context);
    if (is_read) {
        take_from_former(store, former, request);
        tn__kv_replace(kv, store);
    } else {
        tn__kv_store_free(store);
    }
    kv->host.lock(kv->host.context);
    return is_read;
}

enum tn__etcd_error tn__kv_import(const struct tn__kv_run *run)
{
    const struct tn__kv_import *request = run->request;
    struct tn__kv *kv = run->kv;
    uint8_t bytes[PART_KEY_BYTES];
    struct tn__span key = key_of_part(request->part, bytes);
    bool is_marked = tn__kv_find(kv->store, tn__span_of(TN_KV_IMPORT_MARKER)) != NULL;
    if ((kv->store->keys_count > 0 && !is_marked) || tn__kv_find(kv->store, key) != NULL) {
        return TN_ETCD_ERROR_NOT_EMPTY;
    }
    if (request->is_last && !finish_import(kv, request, run->arena)) {
        return TN_ETCD_ERROR_IMPORT_DAMAGED;
    }
    if (!request->is_last && request->bytes.count > 0) {
        add_at_present(kv->store, key, 0, request->bytes);
    }
    return TN_ETCD_ERROR_NONE;
}
