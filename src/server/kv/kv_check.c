/* Checks of requests that need no state.
 *
 * Within a transaction no key may be put twice, nor put and deleted, in branches that can both be
 * taken. All puts go into a tree, in the order of keys. Equal neighbours clash, and so do the puts
 * in a range that is deleted, unless the transaction takes only one of the two. Only neighbours
 * need a look: if a and c can both be taken, and b is between them in the request, then a and b can
 * both be taken, or b and c. */
#include "common/base/assert.h"
#include "server/kv/kv_internal.h"
#include "server/kv/kv_range.h"

/* All operations of a transaction, with those of inner ones, are at most so many, or two full lists
 * if that is more. It bounds the work of the check. */
#define OPS_IN_ALL_MAX 4096U

/* ---- Single requests ------------------------------------------------------------------------- */

static enum tn__etcd_error check_put(const struct tn__etcd_put_request *request)
{
    if (request->key.count == 0) {
        return TN_ETCD_ERROR_EMPTY_KEY;
    }
    if (request->ignore_value && request->value.count > 0) {
        return TN_ETCD_ERROR_VALUE_PROVIDED;
    }
    return request->ignore_lease && request->lease != 0 ? TN_ETCD_ERROR_LEASE_PROVIDED
                                                        : TN_ETCD_ERROR_NONE;
}

static enum tn__etcd_error check_txn(const struct tn__etcd_txn_request *request, size_t ops_max,
                                     size_t *ops_left);

static enum tn__etcd_error check_operation(const struct tn__etcd_request_op *op, size_t ops_max,
                                           size_t *ops_left)
{
    switch (op->which) {
    case TN_ETCD_OP_RANGE:
        return tn__kv_check_range(op->request_range);
    case TN_ETCD_OP_PUT:
        return check_put(op->request_put);
    case TN_ETCD_OP_DELETE_RANGE:
        return op->request_delete_range->key.count == 0 ? TN_ETCD_ERROR_EMPTY_KEY
                                                        : TN_ETCD_ERROR_NONE;
    case TN_ETCD_OP_TXN:
        return check_txn(op->request_txn, ops_max, ops_left);
    default:
        return TN_ETCD_ERROR_KEY_NOT_FOUND;
    }
}

static enum tn__etcd_error check_txn(const struct tn__etcd_txn_request *request, size_t ops_max,
                                     size_t *ops_left)
{
    size_t success = request->success.count;
    size_t failure = request->failure.count;
    size_t longest = success > failure ? success : failure;
    longest = request->compare.count > longest ? request->compare.count : longest;
    if (longest > ops_max || success + failure > *ops_left) {
        return TN_ETCD_ERROR_TOO_MANY_OPS;
    }
    *ops_left -= success + failure;
    for (size_t i = 0; i < request->compare.count; i++) {
        if (request->compare.at[i].key.count == 0) {
            return TN_ETCD_ERROR_EMPTY_KEY;
        }
    }
    enum tn__etcd_error error = TN_ETCD_ERROR_NONE;
    for (size_t i = 0; i < success + failure && error == TN_ETCD_ERROR_NONE; i++) {
        const struct tn__etcd_request_op *op =
            i < success ? &request->success.at[i] : &request->failure.at[i - success];
        error = check_operation(op, ops_max - longest, ops_left);
    }
    return error;
}

/* ---- Keys that are changed twice ------------------------------------------------------------- */

/* A branch of a transaction, and where that transaction is. */
struct branch {
    const struct branch *parent;  /* NULL: the outermost transaction */
    const struct branch *success; /* of the same transaction; this one, or the other */
    uint32_t depth;
};

/* A put, or a range that is deleted. */
struct touch {
    struct tn__kv_range range;
    const struct branch *branch;
};

struct touches {
    struct tn__arena arena;
    struct tn__kv_tree puts; /* struct touch, by key */
    struct touch *deletes;
    size_t deletes_count;
};

static struct tn__kv_place place_of_touch(const void *item)
{
    return tn__kv_key_place(((const struct touch *)item)->range.key);
}

/* Can both be taken? No, if one is in the success branch and the other in the failure branch of the
 * same transaction. */
static bool clash(const struct touch *one, const struct touch *other)
{
    const struct branch *a = one->branch;
    const struct branch *b = other->branch;
    while (a != b) {
        if (a->success == b->success) {
            return false;
        }
        const struct branch *above = a->depth >= b->depth ? a->parent : a;
        b = b->depth >= a->depth ? b->parent : b;
        a = above;
    }
    return true;
}

static void collect_touches(struct touches *touches, const struct tn__etcd_txn_request *request,
                            const struct branch *parent)
{
    size_t success = request->success.count;
    struct branch *branches = tn__kv_take(&touches->arena, 2 * sizeof(*branches));
    branches[0] = (struct branch){parent, branches, parent != NULL ? parent->depth + 1 : 0};
    branches[1] = branches[0];
    for (size_t i = 0; i < success + request->failure.count; i++) {
        const struct tn__etcd_request_op *op =
            i < success ? &request->success.at[i] : &request->failure.at[i - success];
        const struct branch *branch = &branches[i < success ? 0 : 1];
        if (op->which == TN_ETCD_OP_PUT) {
            struct touch *touch = tn__kv_take(&touches->arena, sizeof(*touch));
            *touch = (struct touch){{.key = op->request_put->key}, branch};
            tn__kv_tree_insert(&touches->puts, touch);
        } else if (op->which == TN_ETCD_OP_DELETE_RANGE) {
            const struct tn__etcd_delete_range_request *deletion = op->request_delete_range;
            touches->deletes[touches->deletes_count++] =
                (struct touch){{deletion->key, deletion->range_end}, branch};
        } else if (op->which == TN_ETCD_OP_TXN) {
            collect_touches(touches, op->request_txn, branch);
        }
    }
}

static bool has_clash(const struct touches *touches)
{
    struct tn__kv_walk walk;
    const struct touch *before = NULL;
    tn__kv_tree_seek(&touches->puts, (struct tn__kv_place){0}, &walk);
    for (const struct touch *put; (put = tn__kv_tree_next(&walk)) != NULL; before = put) {
        if (before != NULL && tn__span_compare(before->range.key, put->range.key) == 0 &&
            clash(before, put)) {
            return true;
        }
    }
    for (size_t i = 0; i < touches->deletes_count; i++) {
        const struct touch *deletion = &touches->deletes[i];
        const struct touch *put;
        tn__kv_tree_seek(&touches->puts, tn__kv_key_place(deletion->range.key), &walk);
        while ((put = tn__kv_tree_next(&walk)) != NULL &&
               tn__kv_range_has(deletion->range, put->range.key)) {
            if (clash(deletion, put)) {
                return true;
            }
        }
    }
    return false;
}

static enum tn__etcd_error check_keys(const struct tn__memory *memory,
                                      const struct tn__etcd_txn_request *request, size_t ops_count)
{
    struct touches touches = {.puts = {.memory = memory, .place_of = place_of_touch}};
    tn__arena_init(&touches.arena, memory, SIZE_MAX);
    touches.deletes = tn__kv_take(&touches.arena, ops_count * sizeof(touches.deletes[0]));
    collect_touches(&touches, request, NULL);
    bool clashes = has_clash(&touches);
    tn__kv_tree_clear(&touches.puts);
    tn__arena_clear(&touches.arena);
    return clashes ? TN_ETCD_ERROR_DUPLICATE_KEY : TN_ETCD_ERROR_NONE;
}

/* ---- Commands -------------------------------------------------------------------------------- */

enum tn__etcd_error tn__kv_check_put(const struct tn__kv_host *host, const void *request)
{
    (void)host;
    return check_put(request);
}

enum tn__etcd_error tn__kv_check_deletion(const struct tn__kv_host *host, const void *request)
{
    (void)host;
    const struct tn__etcd_delete_range_request *deletion = request;
    return deletion->key.count == 0 ? TN_ETCD_ERROR_EMPTY_KEY : TN_ETCD_ERROR_NONE;
}

enum tn__etcd_error tn__kv_check_txn(const struct tn__kv_host *host, const void *request)
{
    size_t two_lists = 2 * (size_t)host->txn_ops_max;
    size_t ops_max = two_lists > OPS_IN_ALL_MAX ? two_lists : OPS_IN_ALL_MAX;
    size_t ops_left = ops_max;
    enum tn__etcd_error error = check_txn(request, host->txn_ops_max, &ops_left);
    size_t ops_count = ops_max - ops_left;
    return error == TN_ETCD_ERROR_NONE && ops_count > 1
               ? check_keys(host->memory, request, ops_count)
               : error;
}
