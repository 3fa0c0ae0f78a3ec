#include "server/kv/kv_range.h"

#include <string.h>

#include "common/base/assert.h"

/* To compare a key with so many ranges is as much work as one look. */
#define CHANGED_PER_LOOK 8U

static bool is_open_range(struct tn__kv_range range)
{
    return range.end.count == 1 && range.end.at[0] == 0;
}

/* Is a key behind the range? It is not before it. */
static bool is_behind(struct tn__kv_range range, struct tn__span key)
{
    if (range.end.count == 0) {
        return tn__span_compare(key, range.key) != 0;
    }
    return !is_open_range(range) && tn__span_compare(key, range.end) >= 0;
}

bool tn__kv_range_has(struct tn__kv_range range, struct tn__span key)
{
    return tn__span_compare(key, range.key) >= 0 && !is_behind(range, key);
}

void tn__kv_range_begin(const struct tn__kv_store *store, struct tn__kv_range range,
                        struct tn__span from, int64_t revision, struct tn__kv_range_walk *walk)
{
    walk->range = range;
    walk->revision = revision;
    walk->changed = NULL;
    walk->versions_count = 0;
    walk->versions_max = UINT64_MAX;
    walk->cut = NULL;
    tn__kv_tree_seek(&store->keys, tn__kv_key_place(from), &walk->walk);
}

/* The revision at which the walk reads the key that it has found. */
static int64_t revision_of_key(struct tn__kv_range_walk *walk)
{
    const struct tn__kv_changed *changed = walk->changed;
    if (changed == NULL || walk->key->last->mod_revision <= walk->revision) {
        return walk->revision;
    }
    uint32_t count = 0;
    while (changed != NULL && !tn__kv_range_has(changed->range, tn__kv_key_span(walk->key))) {
        changed = changed->before;
        count += 1;
    }
    walk->versions_count += count / CHANGED_PER_LOOK;
    return walk->revision + (changed != NULL ? 1 : 0);
}

/* As tn__kv_version_at(), but it counts. */
static void find_walk_version(struct tn__kv_range_walk *walk)
{
    bool goes_on = walk->cut != NULL && walk->cut->key == walk->key;
    const struct tn__kv_version *version = goes_on ? walk->cut : walk->key->last;
    int64_t revision = revision_of_key(walk);
    walk->cut = NULL;
    walk->versions_count += 1;
    while (version->mod_revision > revision && version->before != NULL && walk->cut == NULL) {
        version = version->before;
        walk->versions_count += 1;
        bool is_later = version->mod_revision > revision;
        walk->cut = is_later && walk->versions_count >= walk->versions_max ? version : NULL;
    }
    walk->version = version->mod_revision <= revision && version->version > 0 ? version : NULL;
}

bool tn__kv_range_next(struct tn__kv_range_walk *walk)
{
    uint64_t none = 0;
    walk->key = walk->range.end.count == 0
                    ? tn__kv_tree_next(&walk->walk)
                    : tn__kv_tree_pass(&walk->walk, NULL, walk->revision, &none);
    if (walk->key == NULL || is_behind(walk->range, tn__kv_key_span(walk->key))) {
        return false;
    }
    find_walk_version(walk);
    return true;
}

const struct tn__kv_walk *tn__kv_range_end(const struct tn__kv_store *store,
                                           struct tn__kv_range range, struct tn__kv_walk *end)
{
    tn_assert(range.end.count > 0);
    if (is_open_range(range)) {
        return NULL;
    }
    tn__kv_tree_seek(&store->keys, tn__kv_key_place(range.end), end);
    return end;
}

bool tn__kv_range_pass(struct tn__kv_range_walk *walk, const struct tn__kv_walk *end,
                       uint64_t *keys_left)
{
    walk->key = tn__kv_tree_pass(&walk->walk, end, walk->revision, keys_left);
    if (walk->key != NULL) {
        find_walk_version(walk);
    }
    return walk->key != NULL;
}

/* ---- Responses ------------------------------------------------------------------------------- */

void *tn__kv_take(struct tn__arena *arena, size_t bytes)
{
    size_t bytes_max = arena->bytes_max;
    arena->bytes_max = SIZE_MAX;
    void *taken = tn__arena_take(arena, bytes);
    arena->bytes_max = bytes_max;
    tn_assert(taken != NULL);
    return taken;
}

struct tn__etcd_pair tn__kv_pair(const struct tn__kv_version *version)
{
    return (struct tn__etcd_pair){
        .key = tn__kv_key_span(version->key),
        .create_revision = version->create_revision,
        .mod_revision = version->mod_revision,
        .version = version->version,
        .value = {version->value, version->value_count},
        .lease = version->lease,
    };
}

struct tn__etcd_pair *tn__kv_new_pair(struct tn__arena *arena, const struct tn__kv_version *version)
{
    struct tn__etcd_pair *pair = tn__kv_take(arena, sizeof(*pair));
    *pair = tn__kv_pair(version);
    return pair;
}

size_t tn__kv_pairs_bytes(const struct tn__etcd_range_response *part)
{
    size_t bytes = 0;
    for (size_t i = 0; i < part->kvs.count; i++) {
        bytes += sizeof(part->kvs.at[i]) + part->kvs.at[i].key.count + part->kvs.at[i].value.count;
    }
    return bytes;
}

struct tn__etcd_header *tn__kv_new_header(struct tn__arena *arena, int64_t revision)
{
    struct tn__etcd_header *header = tn__kv_take(arena, sizeof(*header));
    header->revision = revision;
    return header;
}

/* ---- Checks ---------------------------------------------------------------------------------- */

enum tn__etcd_error tn__kv_check_revision(const struct tn__kv_store *store, int64_t revision)
{
    if (revision > store->revision) {
        return TN_ETCD_ERROR_FUTURE_REVISION;
    }
    return revision > 0 && revision < store->compacted ? TN_ETCD_ERROR_COMPACTED
                                                       : TN_ETCD_ERROR_NONE;
}

enum tn__etcd_error tn__kv_check_range(const struct tn__etcd_range_request *request)
{
    if (request->key.count == 0) {
        return TN_ETCD_ERROR_EMPTY_KEY;
    }
    return request->sort_order > TN_ETCD_SORT_DESCEND || request->sort_target > TN_ETCD_SORT_VALUE
               ? TN_ETCD_ERROR_INVALID_SORT
               : TN_ETCD_ERROR_NONE;
}
