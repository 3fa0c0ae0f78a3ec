/* The part of a range of keys that one client may read, with the sums of its keys (kv_tree.h).
 *
 *   keys:       a b c d e f g h i j
 *   the range:    |---------------|
 *   parts:        |---|     |-----|     sums and offsets count only these keys
 *
 * It is valid while the caller holds the store's lock. */
#ifndef TN_KV_KV_READABLE_H
#define TN_KV_KV_READABLE_H

#include "kv/kv_internal.h"

struct tn__kv_readable_part {
    struct tn__span from;
    struct tn__span end;       /* none: all keys from `from` on */
    struct tn__kv_sum skipped; /* of the keys before `from` that are in no part */
    struct tn__kv_sum up_to;   /* of this part and the earlier ones */
};

struct tn__kv_readable {
    struct tn__kv_store *store;
    TN__ETCD_LIST(struct tn__kv_readable_part) parts; /* in order, and without overlaps */
    struct tn__kv_sum sum;                            /* of all parts */
};

/* The first key after all that begin with `prefix`, in the arena. None: there is no such key. */
struct tn__span tn__kv_prefix_end(struct tn__span prefix, struct tn__arena *arena);

/* Take the keys with a prefix, from `from` on and before `end`. An empty span is no bound. Errors:
 * those of tn__kv_may_read(), but PERMISSION_DENIED only for a user that does not exist. */
enum tn__etcd_error tn__kv_readable_init(struct tn__kv_readable *readable, struct tn__kv *kv,
                                         const struct tn__kv_client *client, struct tn__span prefix,
                                         struct tn__span from, struct tn__span end,
                                         struct tn__arena *arena);

/* The sum of the readable keys before `key`. */
struct tn__kv_sum tn__kv_readable_before(const struct tn__kv_readable *readable,
                                         struct tn__span key);

/* The readable key that has the byte with this offset, which is below the weight of all. */
const struct tn__kv_key *tn__kv_readable_at(const struct tn__kv_readable *readable,
                                            enum tn__kv_scale scale, uint64_t offset);

#endif
