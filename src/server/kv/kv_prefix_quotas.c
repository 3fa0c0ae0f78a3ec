/* See kv_prefix_quotas.h. */
#include "server/kv/kv_prefix_quotas.h"

#include <string.h>

#include "common/base/numbers.h"
#include "server/kv/kv_admission.h"
#include "server/kv/kv_auth_lists.h"
#include "server/kv/kv_browse.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_ranking.h"
#include "server/kv/kv_readable.h"

/* ---- Counting -------------------------------------------------------------------------------- */

static bool has_quota_prefix(struct tn__span key, struct tn__span prefix)
{
    return key.count >= prefix.count &&
           (prefix.count == 0 || memcmp(key.at, prefix.at, prefix.count) == 0);
}

/* Quotas are named here by their place plus 1, and 0 is none.
 *
 * The longest prefix of a key, given the last quota that does not sort after the key. That one
 * begins with each prefix of the key, so these are among its outer ones. */
static uint32_t innermost_from(const struct tn__kv_store *store, uint32_t last, struct tn__span key)
{
    const struct tn__kv_limit *limits = store->auth.state.prefix_limits.at;
    while (last != 0 && !has_quota_prefix(key, limits[last - 1].name)) {
        last = store->prefix_counts.at[last - 1].outer;
    }
    return last;
}

static uint32_t innermost_quota(const struct tn__kv_store *store, struct tn__span key)
{
    bool is_prefix;
    size_t place = PLACE_OF(store->auth.state.prefix_limits, key, &is_prefix);
    return innermost_from(store, (uint32_t)place + is_prefix, key);
}

static uint64_t total_before(const struct tn__kv_store *store, const struct tn__span *key)
{
    const struct tn__kv_place place = tn__kv_key_place(key != NULL ? *key : (struct tn__span){0});
    return tn__kv_tree_sum(&store->keys, key != NULL ? &place : NULL).weight.bytes[TN_KV_TOTAL];
}

static void resize_prefix_counts(struct tn__kv_store *store)
{
    const struct tn__memory *memory = store->memory;
    size_t count = store->auth.state.prefix_limits.count;
    if (count > 0 || store->prefix_counts.at != NULL) {
        void *entries = memory->allocate(memory->context, store->prefix_counts.at,
                                         count * sizeof(store->prefix_counts.at[0]));
        store->prefix_counts.at = count > 0 ? entries : NULL;
    }
    store->prefix_counts.count = count;
}

/* The entries before this place are valid. */
static void count_prefix(struct tn__kv_store *store, uint32_t place)
{
    struct tn__arena arena;
    tn__arena_init(&arena, store->memory, SIZE_MAX);
    struct tn__span prefix = store->auth.state.prefix_limits.at[place].name;
    struct tn__span end = tn__kv_prefix_end(prefix, &arena);
    store->prefix_counts.at[place] = (struct tn__kv_prefix_count){
        .bytes = total_before(store, end.count > 0 ? &end : NULL) - total_before(store, &prefix),
        .outer = innermost_from(store, place, prefix)};
    tn__arena_clear(&arena);
}

void tn__kv_recount_prefixes(struct tn__kv_store *store)
{
    resize_prefix_counts(store);
    for (uint32_t i = 0; i < store->prefix_counts.count; i++) {
        count_prefix(store, i);
    }
}

static void add_prefix_count(struct tn__kv_store *store, uint32_t place)
{
    resize_prefix_counts(store);
    const struct tn__kv_limit *limits = store->auth.state.prefix_limits.at;
    struct tn__kv_prefix_count *counts = store->prefix_counts.at;
    size_t count = store->prefix_counts.count;
    for (size_t i = count - 1; i > place; i--) {
        counts[i] = counts[i - 1];
        counts[i].outer += counts[i].outer > place;
    }
    count_prefix(store, place);
    /* The prefixes within the new one follow it directly. */
    for (size_t i = place + 1; i < count && has_quota_prefix(limits[i].name, limits[place].name);
         i++) {
        counts[i].outer = counts[i].outer > place ? counts[i].outer : place + 1;
    }
}

static void remove_prefix_count(struct tn__kv_store *store, uint32_t place)
{
    struct tn__kv_prefix_count *counts = store->prefix_counts.at;
    uint32_t outer_of_removed = counts[place].outer;
    for (size_t i = place; i + 1 < store->prefix_counts.count; i++) {
        counts[i] = counts[i + 1];
        uint32_t outer = counts[i].outer;
        counts[i].outer = outer == place + 1 ? outer_of_removed : outer - (outer > place);
    }
    resize_prefix_counts(store);
}

void tn__kv_update_prefix(struct tn__kv_store *store, size_t place)
{
    size_t count = store->auth.state.prefix_limits.count;
    if (count > store->prefix_counts.count) {
        add_prefix_count(store, (uint32_t)place);
    } else if (count < store->prefix_counts.count) {
        remove_prefix_count(store, (uint32_t)place);
    }
}

void tn__kv_count_in_prefixes(struct tn__kv_store *store, struct tn__span key, uint64_t change)
{
    struct tn__kv_prefix_count *counts = store->prefix_counts.at;
    for (uint32_t at = innermost_quota(store, key); at != 0; at = counts[at - 1].outer) {
        counts[at - 1].bytes += change;
    }
}

/* ---- Reading --------------------------------------------------------------------------------- */

struct tn__etcd_prefix_usage tn__kv_prefix_usage(const struct tn__kv_store *store, size_t place)
{
    const struct tn__kv_limit *limit = &store->auth.state.prefix_limits.at[place];
    return (struct tn__etcd_prefix_usage){limit->name, store->prefix_counts.at[place].bytes,
                                          limit->limit};
}

void tn__kv_list_prefix_usage(const struct tn__kv *kv, const struct tn__kv_client *client,
                              struct tn__span prefix, size_t count_max, struct tn__arena *arena,
                              struct tn__etcd_sizes_response *response)
{
    bool sees_all = client == NULL || tn__kv_may_administer(kv, client) == TN_ETCD_ERROR_NONE;
    struct tn__kv_ranking ranking =
        tn__kv_ranking_of(arena, sizeof(response->quotas.at[0]), count_max);
    for (size_t i = 0; i < kv->store->prefix_counts.count; i++) {
        const struct tn__etcd_prefix_usage usage = tn__kv_prefix_usage(kv->store, i);
        if ((has_quota_prefix(usage.prefix, prefix) || has_quota_prefix(prefix, usage.prefix)) &&
            (sees_all || tn__kv_may_read_prefix(kv, client, usage.prefix, arena))) {
            tn__kv_ranking_add(&ranking, &usage, usage.bytes, usage.limit);
        }
    }
    response->quotas.at = ranking.items;
    response->quotas.count = ranking.count;
}

/* ---- The check of a request ------------------------------------------------------------------ */

/* A put counts as if it created its key. */
static uint64_t bytes_of_put(const struct tn__kv_store *store,
                             const struct tn__etcd_put_request *put)
{
    const struct tn__kv_version *last = put->ignore_value ? tn__kv_find(store, put->key) : NULL;
    return TN_KV_KEY_BYTES + put->key.count + sizeof(*last) +
           (last != NULL ? last->value_count : put->value.count);
}

/* Does it fit, together with the puts that the present check has passed? */
static bool admit_put(struct tn__kv_admission *admission, const struct tn__etcd_put_request *put)
{
    struct tn__kv_store *store = admission->kv->store;
    uint64_t bytes = bytes_of_put(store, put);
    for (uint32_t at = innermost_quota(store, put->key); at != 0;) {
        struct tn__kv_prefix_count *count = &store->prefix_counts.at[at - 1];
        count->wanted_bytes =
            bytes + (count->check == store->quota_checks_count ? count->wanted_bytes : 0);
        count->check = store->quota_checks_count;
        if (count->bytes + count->wanted_bytes > store->auth.state.prefix_limits.at[at - 1].limit) {
            admission->prefix = tn__kv_prefix_usage(store, at - 1);
            admission->wanted_bytes = count->wanted_bytes;
            return false;
        }
        at = count->outer;
    }
    return true;
}

bool tn__kv_put_fits(struct tn__kv_admission *admission, const void *request)
{
    struct tn__kv_store *store = admission->kv->store;
    if (store->prefix_counts.count == 0) {
        return true;
    }
    store->quota_checks_count += 1;
    return admit_put(admission, request);
}

enum taken_branch { TAKES_SUCCESS, TAKES_FAILURE, TAKES_EITHER };

/* A comparison of a range holds if it holds for each key in it. */
static enum taken_branch branch_by(const struct tn__kv_store *store,
                                   const struct tn__etcd_compare *compare, uint64_t *looks_left)
{
    struct tn__kv_range_walk walk;
    bool has_key = false;
    bool holds = true;
    tn__kv_range_begin(store, (struct tn__kv_range){compare->key, compare->range_end}, compare->key,
                       store->revision, &walk);
    while (holds && tn__kv_range_looks(&walk) < *looks_left && tn__kv_range_next(&walk)) {
        if (walk.version != NULL) {
            const struct tn__etcd_pair pair = tn__kv_pair(walk.version);
            has_key = true;
            holds = tn__kv_holds_for(compare, &pair);
        }
    }
    *looks_left -= tn__smaller(*looks_left, tn__kv_range_looks(&walk));
    if (holds && *looks_left == 0) {
        return TAKES_EITHER;
    }
    return holds && (has_key || tn__kv_holds_for(compare, NULL)) ? TAKES_SUCCESS : TAKES_FAILURE;
}

static bool admit_txn(struct tn__kv_admission *admission, const struct tn__etcd_txn_request *txn,
                      uint64_t *looks_left);

static bool admit_operations(struct tn__kv_admission *admission,
                             const struct tn__etcd_request_op *ops, size_t count,
                             uint64_t *looks_left)
{
    bool fits = true;
    for (size_t i = 0; i < count && fits; i++) {
        fits = ops[i].which == TN_ETCD_OP_PUT ? admit_put(admission, ops[i].request_put)
               : ops[i].which == TN_ETCD_OP_TXN
                   ? admit_txn(admission, ops[i].request_txn, looks_left)
                   : true;
    }
    return fits;
}

/* All comparisons read the state before the transaction, also those of inner ones (kv_txn.c). */
static bool admit_txn(struct tn__kv_admission *admission, const struct tn__etcd_txn_request *txn,
                      uint64_t *looks_left)
{
    enum taken_branch taken = TAKES_SUCCESS;
    for (size_t i = 0; i < txn->compare.count && taken == TAKES_SUCCESS; i++) {
        taken = *looks_left == 0 ? TAKES_EITHER
                                 : branch_by(admission->kv->store, &txn->compare.at[i], looks_left);
    }
    return (taken == TAKES_FAILURE ||
            admit_operations(admission, txn->success.at, txn->success.count, looks_left)) &&
           (taken == TAKES_SUCCESS ||
            admit_operations(admission, txn->failure.at, txn->failure.count, looks_left));
}

static bool check_txn_within(struct tn__kv_admission *admission, const void *request,
                             uint64_t looks_left)
{
    admission->kv->store->quota_checks_count += 1;
    return admit_txn(admission, request, &looks_left);
}

/* The comparisons matter only if the puts of all branches together do not fit. A state that lags
 * could name the wrong branch. */
bool tn__kv_txn_fits(struct tn__kv_admission *admission, const void *request)
{
    return admission->kv->store->prefix_counts.count == 0 || tn__kv_is_forced_unlock(request) ||
           check_txn_within(admission, request, 0) ||
           (admission->is_latest && check_txn_within(admission, request, TN_KV_BRANCH_LOOKS_MAX));
}
