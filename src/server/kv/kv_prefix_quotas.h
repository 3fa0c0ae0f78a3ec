/* The bytes below each prefix that has a quota.
 *
 * The limits are a sorted list in the state of kv_auth.h. store->prefix_counts has an entry for
 * each one, at the same place. Prefixes may lie within each other, and a key counts for all of
 * them. The counts are this member's own, because members free history at different times.
 *
 * Invariant, between two commands:
 *  inv.K13  `bytes` of an entry is the weight TN_KV_TOTAL of the keys with its prefix. A state that
 *           is being loaded has no entries.
 *
 * All functions need the store's lock. */
#ifndef TN_KV_KV_PREFIX_QUOTAS_H
#define TN_KV_KV_PREFIX_QUOTAS_H

#include "server/etcd/operator_messages.h"
#include "server/kv/kv_store.h"

/* So many keys and versions may the comparisons of one transaction look at, for the check of its
 * quotas. If they need more, both branches count. */
#define TN_KV_BRANCH_LOOKS_MAX 100000U

struct tn__kv_prefix_count {
    uint64_t bytes;
    uint64_t check;        /* the last check of a request with a put here, */
    uint64_t wanted_bytes; /* and what the puts of that request add */
    uint32_t outer; /* the place of the longest other prefix that this one begins with, plus 1; 0:
                       there is none */
};

/* Make the entries anew: the state was loaded. */
void tn__kv_recount_prefixes(struct tn__kv_store *store);

/* If the limits have gained or lost one, add or remove its entry at this place. */
void tn__kv_update_prefix(struct tn__kv_store *store, size_t place);

/* The weight TN_KV_TOTAL of a key has changed by so much, which wraps around if it has fallen. The
 * store has entries. */
void tn__kv_count_in_prefixes(struct tn__kv_store *store, struct tn__span key, uint64_t change);

/* Of the quota at a place of the list. The prefix points into the store. */
struct tn__etcd_prefix_usage tn__kv_prefix_usage(const struct tn__kv_store *store, size_t place);

/* Up to `count_max` quotas that apply to keys with `prefix`, the fullest first. The client gets
 * those whose keys it may all read; `client` NULL gets all. */
void tn__kv_list_prefix_usage(const struct tn__kv *kv, const struct tn__kv_client *client,
                              struct tn__span prefix, size_t count_max, struct tn__arena *arena,
                              struct tn__etcd_sizes_response *response);

#endif
