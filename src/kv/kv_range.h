/* Ranges of keys, and reading them: all at once, or in steps (tn__kv_scan_next()). */
#ifndef TN_KV_KV_RANGE_H
#define TN_KV_KV_RANGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "etcd/errors.h"
#include "etcd/messages.h"
#include "kv/kv_store.h"

/* [key, end) as requests have it. No end: the one key. An end of one zero byte: all from `key`. */
struct tn__kv_range {
    struct tn__span key;
    struct tn__span end;
};

bool tn__kv_range_has(struct tn__kv_range range, struct tn__span key);

/* A walk over a range at one revision. It skips the keys that were deleted by then. */
struct tn__kv_range_walk {
    struct tn__kv_range range;
    int64_t revision;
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

/* Read a range whole. Its revision can be read. A command pauses while it reads a long one. */
void tn__kv_read_range(struct tn__kv_store *store, const struct tn__etcd_range_request *request,
                       struct tn__arena *arena, struct tn__etcd_range_response *response);

/* As above, but return only the bytes that the pairs would take in memory. */
uint64_t tn__kv_measure_range(struct tn__kv_store *store,
                              const struct tn__etcd_range_request *request);

/* Can this revision be read? Errors: COMPACTED, FUTURE_REVISION. */
enum tn__etcd_error tn__kv_check_revision(const struct tn__kv_store *store, int64_t revision);

/* Is the request of a range valid? Errors: EMPTY_KEY, INVALID_SORT. */
enum tn__etcd_error tn__kv_check_range(const struct tn__etcd_range_request *request);

#endif
