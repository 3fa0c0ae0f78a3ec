/* Ranges of keys, and reading them: all at once, or in steps (tn__kv_scan_next()). */
#ifndef TN_KV_KV_RANGE_H
#define TN_KV_KV_RANGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/node_base/arena.h"
#include "server/etcd/errors.h"
#include "server/etcd/messages.h"
#include "server/kv/kv_store.h"

/* [key, end) as requests have it. No end: the one key. An end of one zero byte: all from `key`. */
struct tn__kv_range {
    struct tn__span key;
    struct tn__span end;
};

bool tn__kv_range_has(struct tn__kv_range range, struct tn__span key);

/* The ranges that a transaction has put or deleted so far, the last one first. It changes no key
 * twice (kv_check.c). So its revision is whole for the keys in these, and has not begun for all
 * other keys. */
struct tn__kv_changed {
    struct tn__kv_range range;
    const struct tn__kv_changed *before;
};

/* A walk over a range at one revision. It skips the keys that were deleted by then. */
struct tn__kv_range_walk {
    struct tn__kv_range range;
    int64_t revision;
    const struct tn__kv_changed *changed; /* these keys are read at the next revision; NULL: none */
    struct tn__kv_walk walk;
    const struct tn__kv_key *key;         /* that was found last */
    const struct tn__kv_version *version; /* its version; NULL: it has none at the revision */
    uint64_t versions_count;              /* that were looked at */
    /* A key may have very many later versions. At this count the walk stops among them, */
    uint64_t versions_max;
    const struct tn__kv_version *cut; /* at this one; else NULL. A new walk can go on with it */
};

/* Begin with the first key that is not before `from`, which is not before the range. */
void tn__kv_range_begin(const struct tn__kv_store *store, struct tn__kv_range range,
                        struct tn__span from, int64_t revision, struct tn__kv_range_walk *walk);

/* Find the next key. False: the end. */
bool tn__kv_range_next(struct tn__kv_range_walk *walk);

/* Where a range of several keys ends. Returns `end`, or NULL if the range is open. */
const struct tn__kv_walk *tn__kv_range_end(const struct tn__kv_store *store,
                                           struct tn__kv_range range, struct tn__kv_walk *end);

/* As tn__kv_range_next(), but first pass up to `*keys_left` keys without a look, and subtract them.
 * A key that was created or deleted after the revision is found, never passed. The walk is not
 * behind `end`. */
bool tn__kv_range_pass(struct tn__kv_range_walk *walk, const struct tn__kv_walk *end,
                       uint64_t *keys_left);

/* The work of a walk so far: see struct tn__kv_counters. */
static inline uint64_t tn__kv_range_looks(const struct tn__kv_range_walk *walk)
{
    return walk->walk.entered + walk->versions_count;
}

/* The pair of a version; it points into the store. */
struct tn__etcd_pair tn__kv_pair(const struct tn__kv_version *version);

/* The same in the arena. */
struct tn__etcd_pair *tn__kv_new_pair(struct tn__arena *arena,
                                      const struct tn__kv_version *version);

/* A header with only a revision. */
struct tn__etcd_header *tn__kv_new_header(struct tn__arena *arena, int64_t revision);

/* Zeroed memory of an arena, also beyond its bound: never NULL. */
void *tn__kv_take(struct tn__arena *arena, size_t bytes);

/* Begin a scan of a valid request, as if the store had the revision `present`. */
struct tn__kv_scan *tn__kv_scan_new(struct tn__kv_store *store,
                                    const struct tn__etcd_range_request *request, int64_t present);

/* The scan has taken no step, and reads the revision of a transaction. Let it see only these of its
 * changes. The caller keeps them, and pins the revision before. */
void tn__kv_scan_within(struct tn__kv_scan *scan, const struct tn__kv_changed *changed);

/* No pair takes fewer bytes in a response, beside its key and value. */
#define TN_KV_PAIR_BYTES_MIN 6

/* Count a pair of a command's response against store->command.bytes_left. */
static inline void tn__kv_count_pair(struct tn__kv_store *store, const struct tn__etcd_pair *pair)
{
    store->command.bytes_left -=
        TN_KV_PAIR_BYTES_MIN + (int64_t)pair->key.count + (int64_t)pair->value.count;
}

/* Would so many more pairs make the response too long, however short they are? */
static inline bool tn__kv_are_too_many(const struct tn__kv_store *store, size_t pairs_count)
{
    return (int64_t)pairs_count * TN_KV_PAIR_BYTES_MIN > store->command.bytes_left;
}

/* Read a range whole for a command, unless its response becomes too long. The revision can be read.
 * The command pauses while it reads a long range. */
void tn__kv_read_range(struct tn__kv_store *store, const struct tn__etcd_range_request *request,
                       struct tn__arena *arena, struct tn__etcd_range_response *response);

/* Read all of it, but return only the bytes that the pairs would take in memory. */
uint64_t tn__kv_measure_range(struct tn__kv_store *store,
                              const struct tn__etcd_range_request *request);

/* Can this revision be read? Errors: COMPACTED, FUTURE_REVISION. */
enum tn__etcd_error tn__kv_check_revision(const struct tn__kv_store *store, int64_t revision);

/* Is the request of a range valid? Errors: EMPTY_KEY, INVALID_SORT. */
enum tn__etcd_error tn__kv_check_range(const struct tn__etcd_range_request *request);

#endif
