/* An ordered set of items: a B+tree with wide nodes.
 *
 * The tree stores pointers. place_of() returns the place of an item: a number, then bytes. So the
 * same code serves keys, leases and times. An item's place must not change while it is in the tree.
 * An inner node has the first item of each child, so no keys are copied.
 *
 *     inner:   a . . . . . . k . . . . . .        items:    the first item of each child
 *              |             |                    children
 *     leaves:  a b d f       k m p                items
 *
 * Keys are often written in ascending order. So the tree remembers the gap behind the item that was
 * inserted or marked last, or at the place that was searched last. An item that belongs there needs
 * no search.
 *
 * Marks. An item is *live* or not, since some revision. For each child an inner node has the number
 * of live items below it, and the latest of their revisions. If that one is not above the revision
 * of a read, the child is *settled*: the number holds for the read, too. So a read counts a settled
 * child at once, and skips it if the number is 0.
 *
 * Weights. In a tree with weight_of(), an inner node also has the sum of the weights below each
 * child. So the weight of a range, and the item at a given sum, each cost one descent.
 *
 * Memory: host memory never fails, see kv.h. */
#ifndef TN_KV_KV_TREE_H
#define TN_KV_KV_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buffer.h"
#include "common/base/span.h"

struct tn__kv_node;

/* Where an item is in the order: by the number, then by the bytes. */
struct tn__kv_place {
    uint64_t number;
    struct tn__span bytes;
};

/* A walk in ascending order. It is valid until an item is inserted or removed. */
#define TN_KV_TREE_LEVELS_MAX 16U

struct tn__kv_walk {
    uint32_t levels;                    /* 0: at the end */
    uint32_t at[TN_KV_TREE_LEVELS_MAX]; /* by level, 0: the leaf */
    struct tn__kv_node *nodes[TN_KV_TREE_LEVELS_MAX];
    uint64_t entered; /* nodes, by the seek and by tn__kv_tree_pass() */
};

enum tn__kv_scale {
    TN_KV_ALIVE = 0, /* bytes of a key that exists, with its last version */
    TN_KV_TOTAL,     /* bytes of a key with all its versions that are not spent (kv_store.h) */
    TN_KV_SCALES_END,
};

struct tn__kv_weight {
    uint64_t bytes[TN_KV_SCALES_END];
};

/* Of some items. */
struct tn__kv_sum {
    uint64_t live;
    struct tn__kv_weight weight;
};

/* All of these wrap around, so a weight can also be a negative change. */
static inline void tn__kv_weight_add(struct tn__kv_weight *weight, struct tn__kv_weight more)
{
    weight->bytes[TN_KV_ALIVE] += more.bytes[TN_KV_ALIVE];
    weight->bytes[TN_KV_TOTAL] += more.bytes[TN_KV_TOTAL];
}

static inline struct tn__kv_sum tn__kv_sum_plus(struct tn__kv_sum a, struct tn__kv_sum b)
{
    tn__kv_weight_add(&a.weight, b.weight);
    return (struct tn__kv_sum){a.live + b.live, a.weight};
}

static inline struct tn__kv_sum tn__kv_sum_minus(struct tn__kv_sum a, struct tn__kv_sum b)
{
    return (struct tn__kv_sum){a.live - b.live,
                               {{a.weight.bytes[TN_KV_ALIVE] - b.weight.bytes[TN_KV_ALIVE],
                                 a.weight.bytes[TN_KV_TOTAL] - b.weight.bytes[TN_KV_TOTAL]}}};
}

struct tn__kv_tree {
    const struct tn__memory *memory;
    struct tn__kv_place (*place_of)(const void *item);
    /* NULL: items have no weight. An item weighs nothing when it is inserted. */
    struct tn__kv_weight (*weight_of)(const void *item);
    struct tn__kv_node *root; /* NULL: the tree is empty */
    uint64_t count;
    struct tn__kv_walk gap; /* behind an item of its leaf; no levels: it is not known */
};

/* Is the place in the gap? Then no item has it. */
bool tn__kv_tree_follows(const struct tn__kv_tree *tree, struct tn__kv_place place);

/* The item at a place. NULL: there is none. */
void *tn__kv_tree_find(struct tn__kv_tree *tree, struct tn__kv_place place);

/* Items with equal places are kept in the order in which they were inserted. The item is not live,
 * since revision 0. */
void tn__kv_tree_insert(struct tn__kv_tree *tree, void *item);

/* The same, without a second search: the last call for the tree was tn__kv_tree_find() with the
 * item's place, and has returned NULL. */
void tn__kv_tree_insert_missed(struct tn__kv_tree *tree, void *item);

/* The item is live from this revision on, or no longer. It is in the tree, and no other has its
 * place. */
void tn__kv_tree_mark(struct tn__kv_tree *tree, const void *item, bool is_live, int64_t revision);

/* The weight of an item has changed by so much. Call this before the next insertion or removal. The
 * item is in the tree, and no other has its place. */
void tn__kv_tree_reweigh(struct tn__kv_tree *tree, const void *item, struct tn__kv_weight change);

/* Remove an item that is not live. It is in the tree, and no other has its place. */
void tn__kv_tree_remove(struct tn__kv_tree *tree, const void *item);

/* Remove all items. */
void tn__kv_tree_clear(struct tn__kv_tree *tree);

/* The same in steps: remove the last item and return it; NULL: there is none. Only this function
 * and tn__kv_tree_clear() may follow. */
void *tn__kv_tree_dismantle(struct tn__kv_tree *tree);

/* Begin with the first item that is not before the place. */
void tn__kv_tree_seek(const struct tn__kv_tree *tree, struct tn__kv_place place,
                      struct tn__kv_walk *walk);

/* The next item; NULL: there is none. */
void *tn__kv_tree_next(struct tn__kv_walk *walk);

/* As tn__kv_tree_next(), but first pass the items that were not marked after `revision`, with up to
 * `*live_left` live ones among them, which are subtracted. So the item that is returned is one live
 * item too many, or was marked later. The walk ends at `end`, which is not before it; NULL: at the
 * end of the tree. */
void *tn__kv_tree_pass(struct tn__kv_walk *walk, const struct tn__kv_walk *end, int64_t revision,
                       uint64_t *live_left);

/* The sum of the items before a place. `place` NULL: of all items. */
struct tn__kv_sum tn__kv_tree_sum(const struct tn__kv_tree *tree, const struct tn__kv_place *place);

/* The first item that, together with those before it, weighs more than `bytes`. There is one. */
void *tn__kv_tree_at_weight(const struct tn__kv_tree *tree, enum tn__kv_scale scale,
                            uint64_t bytes);

#endif
