/* See kv_readable.h. */
#include "server/kv/kv_readable.h"

#include "common/base/assert.h"
#include "server/kv/kv_range.h"

/* Units of work charged for one descent of the tree that adds up weights. It reads half of a leaf's
 * keys. */
#define DESCENT_LOOKS 4U

struct tn__span tn__kv_prefix_end(struct tn__span prefix, struct tn__arena *arena)
{
    size_t count = prefix.count;
    while (count > 0 && prefix.at[count - 1] == UINT8_MAX) {
        count -= 1;
    }
    if (count == 0) {
        return (struct tn__span){0};
    }
    uint8_t *end = memcpy(tn__kv_take(arena, count), prefix.at, count);
    end[count - 1] += 1;
    return (struct tn__span){end, count};
}

static bool is_before_end(struct tn__span key, struct tn__span end)
{
    return end.count == 0 || tn__span_compare(key, end) < 0;
}

static struct tn__span earlier_end(struct tn__span a, struct tn__span b)
{
    return a.count > 0 && is_before_end(a, b) ? a : b;
}

static struct tn__span later_key(struct tn__span a, struct tn__span b)
{
    return tn__span_compare(a, b) > 0 ? a : b;
}

/* The sum of the keys before `key`, or of all keys if `key` is NULL. */
static struct tn__kv_sum sum_in_store(struct tn__kv_store *store, const struct tn__span *key)
{
    const struct tn__kv_place place = tn__kv_key_place(key != NULL ? *key : (struct tn__span){0});
    store->counters.looks += DESCENT_LOOKS;
    return tn__kv_tree_sum(&store->keys, key != NULL ? &place : NULL);
}

/* Append the range [from, end) as a new part, without what the last part covers already. */
static void add_readable(struct tn__kv_readable *readable, struct tn__span from,
                         struct tn__span end)
{
    if (readable->parts.count > 0) {
        struct tn__span covered = readable->parts.at[readable->parts.count - 1].end;
        if (covered.count == 0) {
            return;
        }
        from = later_key(from, covered);
    }
    if (is_before_end(from, end)) {
        struct tn__kv_sum skipped =
            tn__kv_sum_minus(sum_in_store(readable->store, &from), readable->sum);
        readable->sum =
            tn__kv_sum_minus(sum_in_store(readable->store, end.count > 0 ? &end : NULL), skipped);
        readable->parts.at[readable->parts.count++] =
            (struct tn__kv_readable_part){from, end, skipped, readable->sum};
    }
}

static struct tn__kv_place place_of_granted_range(const void *item)
{
    return tn__kv_key_place(((const struct tn__kv_grant *)item)->key);
}

/* Insert the read permissions of all the user's roles into `grants`, which sorts them. */
static void sort_read_grants(const struct tn__kv_store *store, const struct tn__kv_user *user,
                             struct tn__kv_tree *grants)
{
    for (size_t i = 0; i < user->roles.count; i++) {
        const struct tn__kv_role *role = tn__kv_auth_role(&store->auth.state, user->roles.at[i]);
        for (size_t k = 0; k < role->grants.count; k++) {
            uint32_t type = role->grants.at[k].type;
            if (type == TN_ETCD_PERMISSION_READ || type == TN_ETCD_PERMISSION_READWRITE) {
                tn__kv_tree_insert(grants, &role->grants.at[k]);
            }
        }
    }
}

enum tn__etcd_error tn__kv_readable_init(struct tn__kv_readable *readable, struct tn__kv *kv,
                                         const struct tn__kv_client *client, struct tn__span prefix,
                                         struct tn__span from, struct tn__span end,
                                         struct tn__arena *arena)
{
    struct tn__kv_tree grants = {.memory = kv->store->memory, .place_of = place_of_granted_range};
    struct tn__kv_grant all = {0};
    const struct tn__kv_user *user;
    enum tn__etcd_error error = tn__kv_limited_user(kv->store, client, &user);
    if (error != TN_ETCD_ERROR_NONE) {
        return error;
    }
    if (user != NULL) {
        sort_read_grants(kv->store, user, &grants);
    } else {
        tn__kv_tree_insert(&grants, &all);
    }
    from = later_key(from, prefix);
    end = earlier_end(end, tn__kv_prefix_end(prefix, arena));
    *readable = (struct tn__kv_readable){.store = kv->store};
    readable->parts.at = tn__kv_take(arena, (grants.count + 1) * sizeof(readable->parts.at[0]));
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&grants, (struct tn__kv_place){0}, &walk);
    for (const struct tn__kv_grant *grant; (grant = tn__kv_tree_next(&walk)) != NULL;) {
        add_readable(readable, later_key(from, grant->key), earlier_end(end, grant->end));
    }
    tn__kv_tree_clear(&grants);
    return TN_ETCD_ERROR_NONE;
}

struct tn__kv_sum tn__kv_readable_before(const struct tn__kv_readable *readable,
                                         struct tn__span key)
{
    size_t low = 0; /* the number of parts that begin before the key */
    for (size_t high = readable->parts.count; low < high;) {
        size_t middle = (low + high) / 2;
        bool is_before = tn__span_compare(readable->parts.at[middle].from, key) < 0;
        low = is_before ? middle + 1 : low;
        high = is_before ? high : middle;
    }
    if (low == 0) {
        return (struct tn__kv_sum){0};
    }
    const struct tn__kv_readable_part *part = &readable->parts.at[low - 1];
    return is_before_end(key, part->end)
               ? tn__kv_sum_minus(sum_in_store(readable->store, &key), part->skipped)
               : part->up_to;
}

const struct tn__kv_key *tn__kv_readable_at(const struct tn__kv_readable *readable,
                                            enum tn__kv_scale scale, uint64_t offset)
{
    size_t low = 0; /* the number of parts that end at or before the offset */
    for (size_t high = readable->parts.count; low < high;) {
        size_t middle = (low + high) / 2;
        bool is_before = readable->parts.at[middle].up_to.weight.bytes[scale] <= offset;
        low = is_before ? middle + 1 : low;
        high = is_before ? high : middle;
    }
    tn_assert(low < readable->parts.count);
    readable->store->counters.looks += DESCENT_LOOKS;
    return tn__kv_tree_at_weight(&readable->store->keys, scale,
                                 readable->parts.at[low].skipped.weight.bytes[scale] + offset);
}
