/* Reading a range in steps.
 *
 *   WALK --> SORT --> GIVE       with a sort order
 *   WALK --> COUNT --> GIVE      in the order of keys: each step gives what it has found
 *   WALK --> COUNT --> COUNT --> WALK --> SORT --> GIVE       the last keys, in descending order
 *
 * Before these, SEARCH asks kv_bids.h for keys of a lock. If that has the answer, SORT follows.
 * WALK looks at each key, until the response has all its pairs. COUNT takes the number of the other
 * keys from the tree, and looks only at those that were created or deleted after the revision. So a
 * page costs its own keys. For the last keys of a range, a second COUNT passes all before them.
 *
 * A scan that sorts keeps the versions in a heap with the last one of its order on top, so it never
 * holds more than `limit`. SORT takes them off the top and fills the array from its end. Versions
 * with equal sort keys are in the order of keys. */
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "server/kv/kv_bids.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_pause.h"
#include "server/kv/kv_range.h"

/* What a pair costs in a response, beside its key and value, about. */
#define PAIR_BYTES 48U

enum scan_state { SEARCH, WALK, COUNT, SORT, GIVE };

struct tn__kv_scan {
    struct tn__kv_store *store;
    struct tn__kv_pin pin;
    const struct tn__etcd_range_request *request;
    int64_t revision;                     /* that is read */
    int64_t present;                      /* the store's when the scan began */
    const struct tn__kv_changed *changed; /* see struct tn__kv_range_walk */
    enum scan_state state;
    bool sorts;
    struct tn__buffer next; /* WALK, COUNT: the key to go on with; empty: the range's first */
    const struct tn__kv_version *cut; /* the version of that key to go on with; NULL: its last */
    const struct tn__kv_version **found;
    size_t found_count;
    size_t found_capacity;
    size_t heap_count; /* SORT: what is not in its place yet */
    size_t given_count;
    int64_t count;   /* keys in the range, before `next` */
    int64_t matches; /* those that WALK has found, and that pass the filters */
    int64_t skipped; /* keys before the last `limit`; 0: no second COUNT has begun */
    uint64_t looks;  /* that the store's counters do not have yet */
};

/* What a step may still do. */
struct scan_step {
    uint64_t looks_end; /* it ends when scan->looks has reached this */
    size_t bytes;
};

static void begin_scan(struct tn__kv_scan *scan, struct tn__kv_store *store,
                       const struct tn__etcd_range_request *request, int64_t present)
{
    *scan = (struct tn__kv_scan){
        .store = store,
        .request = request,
        .revision = request->revision > 0 ? request->revision : present,
        .present = present,
        .sorts =
            request->sort_target != TN_ETCD_SORT_KEY || request->sort_order == TN_ETCD_SORT_DESCEND,
    };
}

static void end_scan(struct tn__kv_scan *scan)
{
    const struct tn__memory *memory = scan->store->memory;
    tn__memory_free(memory, scan->found);
    tn__memory_free(memory, scan->next.bytes);
}

/* ---- The order ------------------------------------------------------------------------------- */

static int compare_by_target(uint32_t target, const struct tn__kv_version *a,
                             const struct tn__kv_version *b)
{
    switch (target) {
    case TN_ETCD_SORT_VERSION:
        return tn__compare_numbers(a->version, b->version);
    case TN_ETCD_SORT_CREATE:
        return tn__compare_numbers(a->create_revision, b->create_revision);
    case TN_ETCD_SORT_MOD:
        return tn__compare_numbers(a->mod_revision, b->mod_revision);
    case TN_ETCD_SORT_VALUE:
        return tn__span_compare((struct tn__span){a->value, a->value_count},
                                (struct tn__span){b->value, b->value_count});
    default:
        return tn__span_compare(tn__kv_key_span(a->key), tn__kv_key_span(b->key));
    }
}

/* Does `a` come after `b` in the response? */
static bool is_after(const struct tn__kv_scan *scan, const struct tn__kv_version *a,
                     const struct tn__kv_version *b)
{
    int order = compare_by_target(scan->request->sort_target, a, b);
    order = scan->request->sort_order == TN_ETCD_SORT_DESCEND ? -order : order;
    return (order != 0 ? order : compare_by_target(TN_ETCD_SORT_KEY, a, b)) > 0;
}

/* It counts as a look. */
static void swap(struct tn__kv_scan *scan, size_t a, size_t b)
{
    scan->looks += 1;
    const struct tn__kv_version *version = scan->found[a];
    scan->found[a] = scan->found[b];
    scan->found[b] = version;
}

static void sift_found_up(struct tn__kv_scan *scan, size_t at)
{
    while (at > 0 && is_after(scan, scan->found[at], scan->found[(at - 1) / 2])) {
        swap(scan, at, (at - 1) / 2);
        at = (at - 1) / 2;
    }
}

static void sift_found_down(struct tn__kv_scan *scan, size_t count)
{
    size_t at = 0;
    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count && is_after(scan, scan->found[child + 1], scan->found[child])) {
            child += 1;
        }
        if (!is_after(scan, scan->found[child], scan->found[at])) {
            return;
        }
        swap(scan, at, child);
    }
}

/* ---- The steps ------------------------------------------------------------------------------- */

static bool passes(const struct tn__etcd_range_request *request,
                   const struct tn__kv_version *version)
{
    int64_t mod = version->mod_revision;
    int64_t create = version->create_revision;
    return (request->max_mod_revision == 0 || mod <= request->max_mod_revision) &&
           (request->min_mod_revision == 0 || mod >= request->min_mod_revision) &&
           (request->max_create_revision == 0 || create <= request->max_create_revision) &&
           (request->min_create_revision == 0 || create >= request->min_create_revision);
}

/* Keep a match if it is among the first `limit`. */
static void keep(struct tn__kv_scan *scan, const struct tn__kv_version *version)
{
    int64_t limit = scan->request->limit;
    scan->matches += 1;
    if (scan->request->count_only) {
        return;
    }
    if (limit > 0 && scan->matches > limit) {
        if (scan->sorts && is_after(scan, scan->found[0], version)) {
            scan->found[0] = version;
            sift_found_down(scan, scan->found_count);
        }
        return;
    }
    if (scan->found_count == scan->found_capacity) {
        const struct tn__memory *memory = scan->store->memory;
        scan->found_capacity = 2 * scan->found_capacity + 16;
        scan->found = memory->allocate(memory->context, scan->found,
                                       scan->found_capacity * sizeof(scan->found[0]));
    }
    scan->found[scan->found_count++] = version;
    if (scan->sorts) {
        sift_found_up(scan, scan->found_count - 1);
    }
}

static size_t pair_bytes(const struct tn__kv_scan *scan, const struct tn__kv_version *version)
{
    return PAIR_BYTES + version->key->count + (scan->request->keys_only ? 0 : version->value_count);
}

/* The next step begins with this key, or behind it. The next possible key is the same with a zero
 * byte. */
static void go_on_at(struct tn__kv_scan *scan, const struct tn__kv_key *key, bool is_behind)
{
    scan->next.length = 0;
    bool room = tn__buffer_make_room(&scan->next, scan->store->memory, (size_t)key->count + 1);
    tn_assert(room);
    memcpy(scan->next.bytes, key->bytes, key->count);
    scan->next.bytes[key->count] = 0;
    scan->next.length = (size_t)key->count + (is_behind ? 1 : 0);
}

static void begin_walk(const struct tn__kv_scan *scan, const struct scan_step *step,
                       struct tn__kv_range_walk *walk)
{
    struct tn__kv_range range = {scan->request->key, scan->request->range_end};
    struct tn__span next = {scan->next.bytes, scan->next.length};
    tn__kv_range_begin(scan->store, range, next.count > 0 ? next : range.key, scan->revision, walk);
    walk->versions_max = step->looks_end - scan->looks;
    walk->cut = scan->cut;
    walk->changed = scan->changed;
}

static bool is_spent(const struct tn__kv_scan *scan, const struct tn__kv_range_walk *walk,
                     const struct scan_step *step)
{
    return scan->looks + walk->versions_count >= step->looks_end;
}

static void end_walk(struct tn__kv_scan *scan, const struct tn__kv_range_walk *walk)
{
    scan->looks += tn__kv_range_looks(walk);
    scan->cut = walk->cut;
}

static bool has_more(const struct tn__kv_scan *scan)
{
    const struct tn__etcd_range_request *request = scan->request;
    return request->limit > 0 && !request->count_only &&
           (scan->matches > request->limit || scan->skipped > 0);
}

/* Can the pairs of the response be found without a look at each key of the range? */
static bool is_page(const struct tn__kv_scan *scan)
{
    const struct tn__etcd_range_request *request = scan->request;
    bool filters = request->min_mod_revision != 0 || request->max_mod_revision != 0 ||
                   request->min_create_revision != 0 || request->max_create_revision != 0;
    return request->range_end.count > 0 && scan->skipped == 0 &&
           (request->count_only || !scan->sorts ||
            (request->sort_target == TN_ETCD_SORT_KEY && !filters));
}

static void search_bids(struct tn__kv_scan *scan)
{
    struct tn__kv_found_bid bid;
    bool is_known = tn__kv_bids_find(scan->store, scan->request, scan->revision, &bid);
    scan->looks += bid.looks;
    scan->state = WALK;
    if (is_known) {
        for (; bid.version != NULL; tn__kv_bids_next(&bid)) {
            keep(scan, bid.version);
        }
        scan->heap_count = scan->found_count;
        scan->state = scan->heap_count > 1 ? SORT : GIVE;
        scan->count = (int64_t)bid.count;
        scan->matches = (int64_t)bid.matches;
    }
}

static void walk_keys(struct tn__kv_scan *scan, struct scan_step *step)
{
    struct tn__kv_range_walk walk;
    bool may_count = is_page(scan);
    begin_walk(scan, step, &walk);
    for (;;) {
        if (!tn__kv_range_next(&walk)) {
            scan->heap_count = scan->found_count;
            scan->state = scan->sorts ? SORT : GIVE;
            break;
        }
        size_t kept = scan->found_count;
        scan->count += walk.version != NULL ? 1 : 0;
        if (walk.version != NULL && passes(scan->request, walk.version)) {
            keep(scan, walk.version);
        }
        if (!scan->sorts && scan->found_count > kept) {
            step->bytes -= (size_t)tn__smaller(step->bytes, pair_bytes(scan, walk.version));
        }
        scan->state = may_count && (scan->request->count_only || has_more(scan)) ? COUNT : WALK;
        if (scan->state == COUNT || is_spent(scan, &walk, step) || step->bytes == 0) {
            go_on_at(scan, walk.key, walk.cut == NULL);
            break;
        }
    }
    end_walk(scan, &walk);
}

/* All keys are counted. If the response has the last ones, begin anew to find them. */
static void end_count(struct tn__kv_scan *scan)
{
    tn_assert(scan->skipped == 0);
    if (!scan->sorts || scan->request->count_only) {
        scan->state = GIVE;
        return;
    }
    scan->skipped = scan->count - scan->request->limit;
    scan->count = 0;
    scan->matches = 0;
    scan->found_count = 0;
    scan->next.length = 0;
}

static void count_keys(struct tn__kv_scan *scan, const struct scan_step *step)
{
    struct tn__kv_range_walk walk;
    struct tn__kv_walk last = {0};
    int64_t count_max = scan->skipped > 0 ? scan->skipped : INT64_MAX;
    begin_walk(scan, step, &walk);
    const struct tn__kv_walk *end = tn__kv_range_end(scan->store, walk.range, &last);
    for (;;) {
        uint64_t left = (uint64_t)(count_max - scan->count);
        bool has_key = tn__kv_range_pass(&walk, end, &left);
        scan->count = count_max - (int64_t)left;
        if (!has_key) {
            end_count(scan);
            break;
        }
        if (left == 0) {
            scan->state = WALK;
            go_on_at(scan, walk.key, false);
            break;
        }
        scan->count += walk.version != NULL ? 1 : 0;
        if (is_spent(scan, &walk, step)) {
            go_on_at(scan, walk.key, walk.cut == NULL);
            break;
        }
    }
    scan->looks += last.entered;
    end_walk(scan, &walk);
}

static void sort(struct tn__kv_scan *scan, const struct scan_step *step)
{
    while (scan->looks < step->looks_end && scan->heap_count > 1) {
        scan->heap_count -= 1;
        swap(scan, 0, scan->heap_count);
        sift_found_down(scan, scan->heap_count);
    }
    scan->state = scan->heap_count > 1 ? SORT : GIVE;
}

static void take_scan_step(struct tn__kv_scan *scan, struct scan_step step)
{
    while (scan->state != GIVE && scan->looks < step.looks_end && step.bytes > 0) {
        if (scan->state == SEARCH) {
            search_bids(scan);
        } else if (scan->state == WALK) {
            walk_keys(scan, &step);
        } else if (scan->state == COUNT) {
            count_keys(scan, &step);
        } else {
            sort(scan, &step);
        }
    }
}

static void give(struct tn__kv_scan *scan, size_t bytes_max, struct tn__arena *arena,
                 struct tn__etcd_range_response *part)
{
    size_t count = 0;
    for (size_t bytes = 0; scan->given_count + count < scan->found_count && bytes < bytes_max;
         count++) {
        bytes += pair_bytes(scan, scan->found[scan->given_count + count]);
    }
    part->kvs.at = count > 0 ? tn__kv_take(arena, count * sizeof(part->kvs.at[0])) : NULL;
    part->kvs.count = count;
    for (size_t i = 0; i < count; i++) {
        part->kvs.at[i] = tn__kv_pair(scan->found[scan->given_count + i]);
        if (scan->request->keys_only) {
            part->kvs.at[i].value = (struct tn__span){0};
        }
    }
    scan->given_count += count;
}

bool tn__kv_scan_next(struct tn__kv_scan *scan, uint32_t keys_max, size_t bytes_max,
                      struct tn__arena *arena, struct tn__etcd_range_response *part)
{
    tn_assert(keys_max > 0 && bytes_max > 0);
    *part = (struct tn__etcd_range_response){.header = tn__kv_new_header(arena, scan->present)};
    take_scan_step(scan, (struct scan_step){keys_max, bytes_max});
    scan->store->counters.looks += scan->looks;
    scan->looks = 0;
    if (!scan->sorts || scan->state == GIVE) {
        give(scan, bytes_max, arena, part);
    }
    if (scan->state != GIVE || scan->given_count < scan->found_count) {
        if (!scan->sorts) {
            tn_assert(scan->given_count == scan->found_count);
            scan->given_count = 0;
            scan->found_count = 0;
        }
        return true;
    }
    part->count = scan->count;
    part->more = has_more(scan);
    return false;
}

/* ---- Whole reads and steps ------------------------------------------------------------------- */

/* Bring a scan to GIVE. If it `may_stop`, it does so when it has found too many pairs. Returns true
 * if the command has paused for that (inv.K7). */
static bool begin_whole_scan(struct tn__kv_scan *scan, struct tn__kv_store *store,
                             const struct tn__etcd_range_request *request, bool may_stop)
{
    begin_scan(scan, store, request, tn__kv_present(store));
    take_scan_step(scan, (struct scan_step){store->command.looks_max, SIZE_MAX});
    store->counters.looks += scan->looks;
    store->command.looks += scan->looks;
    scan->looks = 0;
    bool pauses = scan->state != GIVE && tn__kv_pause(store);
    while (scan->state != GIVE && !(may_stop && tn__kv_are_too_many(store, scan->found_count))) {
        take_scan_step(scan, (struct scan_step){scan->looks + TN_KV_STEP_LOOKS, SIZE_MAX});
    }
    return pauses;
}

static void end_whole_scan(struct tn__kv_scan *scan, bool pauses)
{
    end_scan(scan);
    if (pauses) {
        tn__kv_resume(scan->store);
        scan->store->counters.looks += scan->looks;
        scan->store->counters.looks_in_pauses += scan->looks;
    } else {
        tn__kv_step(scan->store, scan->looks);
    }
}

void tn__kv_read_range(struct tn__kv_store *store, const struct tn__etcd_range_request *request,
                       struct tn__arena *arena, struct tn__etcd_range_response *response)
{
    struct tn__kv_scan scan;
    if (store->command.bytes_left < 0) {
        return;
    }
    bool pauses = begin_whole_scan(&scan, store, request, true);
    *response = (struct tn__etcd_range_response){
        .header = tn__kv_new_header(arena, scan.present),
        .count = scan.count,
        .more = has_more(&scan),
    };
    if (scan.state == GIVE) {
        give(&scan, SIZE_MAX, arena, response);
    } else {
        store->command.bytes_left = -1;
    }
    for (size_t i = 0; i < response->kvs.count; i++) {
        tn__kv_count_pair(store, &response->kvs.at[i]);
    }
    end_whole_scan(&scan, pauses);
}

uint64_t tn__kv_measure_range(struct tn__kv_store *store,
                              const struct tn__etcd_range_request *request)
{
    struct tn__kv_scan scan;
    bool pauses = begin_whole_scan(&scan, store, request, false);
    uint64_t bytes = 0;
    for (size_t i = 0; i < scan.found_count; i++) {
        bytes += sizeof(struct tn__etcd_pair) + pair_bytes(&scan, scan.found[i]) - PAIR_BYTES;
    }
    end_whole_scan(&scan, pauses);
    return bytes;
}

struct tn__kv_scan *tn__kv_scan_new(struct tn__kv_store *store,
                                    const struct tn__etcd_range_request *request, int64_t present)
{
    struct tn__kv_scan *scan = store->memory->allocate(store->memory->context, NULL, sizeof(*scan));
    begin_scan(scan, store, request, present);
    tn__kv_pin(store, &scan->pin, scan->revision);
    return scan;
}

void tn__kv_scan_within(struct tn__kv_scan *scan, const struct tn__kv_changed *changed)
{
    scan->revision -= 1;
    scan->changed = changed;
}

enum tn__etcd_error tn__kv_scan_begin(struct tn__kv *kv,
                                      const struct tn__etcd_range_request *request,
                                      struct tn__kv_scan **scan)
{
    struct tn__kv_store *store = kv->store;
    *scan = NULL;
    enum tn__etcd_error error = tn__kv_check_range(request);
    error = error == TN_ETCD_ERROR_NONE ? tn__kv_check_revision(store, request->revision) : error;
    error = tn__kv_is_raised(store, TN_ETCD_ALARM_CORRUPT) ? TN_ETCD_ERROR_CORRUPT : error;
    if (error == TN_ETCD_ERROR_NONE) {
        *scan = tn__kv_scan_new(store, request, tn__kv_present(store));
        store->counters.ranges += 1;
    }
    return error;
}

struct tn__kv_scan *tn__kv_scan_copy(struct tn__kv *kv,
                                     const struct tn__etcd_range_request *request)
{
    return tn__kv_scan_new(kv->store, request, tn__kv_present(kv->store));
}

void tn__kv_scan_free(struct tn__kv_scan *scan)
{
    struct tn__kv_store *store = scan->store;
    const struct tn__memory *memory = store->memory;
    end_scan(scan);
    tn__kv_unpin(store, &scan->pin);
    (void)memory->allocate(memory->context, scan, 0);
}
