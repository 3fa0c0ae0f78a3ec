/* Nodes split when they are full, and join a neighbour when both have become small.
 *
 * Hints. In a large tree, each item that a search compares is a miss of the cache. So a node has
 * four bytes of each item's place: those behind the bytes that all its items share. A search reads
 * the first item, for the shared bytes, and others only if their hint equals that of the place. The
 * bytes of a place are the eight of its number, the highest first, and then its own.
 *
 * A range answers with the number of all its keys, also if it returns one page of them. Marks make
 * that count fast at an older revision. If the newest count were corrected by the later changes
 * instead, each page of a long list would pay for all writes since its revision. */
#include "server/kv/kv_tree.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"

/* So a leaf fits into 1,280 bytes. */
#define ITEMS_MAX 63U

#define NUMBER_BYTES 8U
#define CACHE_LINE_BYTES 64U

/* A node with fewer looks for a neighbour to join, and both together may have so many. */
#define ITEMS_FEW (ITEMS_MAX / 4)
#define ITEMS_JOINED_MAX (ITEMS_MAX * 3 / 4)

struct tn__kv_child {
    struct tn__kv_node *node;
    struct tn__kv_sum sum; /* of the items below it */
};

struct tn__kv_node {
    uint32_t count;
    uint32_t level;  /* 0: a leaf */
    uint32_t shared; /* the places of all items begin with so many equal bytes, or more */
    uint32_t hints[ITEMS_MAX];
    void *items[ITEMS_MAX];
    /* In a leaf: twice the revision of the mark, and 1 more if the item is live. In an inner node:
     * no mark below the child is higher. */
    uint64_t marks[ITEMS_MAX];
    struct tn__kv_child children[]; /* ITEMS_MAX of them, but for leaves */
};

static struct tn__kv_node *new_node(const struct tn__kv_tree *tree, uint32_t level)
{
    struct tn__kv_node *node;
    size_t bytes = sizeof(*node) + (level > 0 ? sizeof(node->children[0]) * ITEMS_MAX : 0);
    node = tree->memory->allocate(tree->memory->context, NULL, bytes);
    node->count = 0;
    node->level = level;
    node->shared = 0;
    return node;
}

static void free_node(const struct tn__kv_tree *tree, struct tn__kv_node *node)
{
    (void)tree->memory->allocate(tree->memory->context, node, 0);
}

/* ---- Hints ----------------------------------------------------------------------------------- */

/* How many bytes two places begin with that are equal. */
static uint32_t shared_bytes(struct tn__kv_place a, struct tn__kv_place b)
{
    if (a.number != b.number) {
        return (uint32_t)__builtin_clzll(a.number ^ b.number) / 8;
    }
    size_t most = a.bytes.count < b.bytes.count ? a.bytes.count : b.bytes.count;
    size_t count = 0;
    for (; count + 8 <= most; count += 8) {
        uint64_t other = tn__get_u64(a.bytes.at + count) ^ tn__get_u64(b.bytes.at + count);
        if (other != 0) {
            return NUMBER_BYTES + (uint32_t)count + (uint32_t)__builtin_ctzll(other) / 8;
        }
    }
    while (count < most && a.bytes.at[count] == b.bytes.at[count]) {
        count += 1;
    }
    return NUMBER_BYTES + (uint32_t)count;
}

/* Zeros follow the end of a place. So a lower hint means an earlier place. */
static uint32_t hint_of(struct tn__kv_place place, uint32_t shared)
{
    if (shared >= NUMBER_BYTES && shared - NUMBER_BYTES + sizeof(uint32_t) <= place.bytes.count) {
        return __builtin_bswap32(tn__get_u32(place.bytes.at + shared - NUMBER_BYTES));
    }
    uint32_t hint = 0;
    for (uint32_t i = shared; i < shared + sizeof(hint); i++) {
        uint8_t byte = i < NUMBER_BYTES ? (uint8_t)(place.number >> (56 - 8 * i))
                       : i - NUMBER_BYTES < place.bytes.count ? place.bytes.at[i - NUMBER_BYTES]
                                                              : 0;
        hint = hint << 8 | byte;
    }
    return hint;
}

static void make_hints(const struct tn__kv_tree *tree, struct tn__kv_node *node)
{
    for (uint32_t i = 0; i < node->count; i++) {
        __builtin_prefetch(node->items[i]);
    }
    node->shared =
        shared_bytes(tree->place_of(node->items[0]), tree->place_of(node->items[node->count - 1]));
    for (uint32_t i = 0; i < node->count; i++) {
        node->hints[i] = hint_of(tree->place_of(node->items[i]), node->shared);
    }
}

/* Only an item at one of the ends can lack the bytes that the others share. */
static void set_item(const struct tn__kv_tree *tree, struct tn__kv_node *node, uint32_t at,
                     void *item)
{
    struct tn__kv_place place = tree->place_of(item);
    bool is_at_end = at == 0 || at == node->count - 1;
    node->items[at] = item;
    node->hints[at] = hint_of(place, node->shared);
    if (node->count == 1 ||
        (is_at_end &&
         shared_bytes(place, tree->place_of(node->items[at == 0 ? 1 : at - 1])) < node->shared)) {
        make_hints(tree, node);
    }
}

/* A child may have a new first item. */
static void follow_child(const struct tn__kv_tree *tree, struct tn__kv_node *node, uint32_t at)
{
    void *first = node->children[at].node->items[0];
    if (node->items[at] != first) {
        set_item(tree, node, at, first);
    }
}

/* ---- Within a node --------------------------------------------------------------------------- */

/* Negative: the item is before the place. 0: at it. */
static int compare_item(const struct tn__kv_tree *tree, const void *item, struct tn__kv_place place)
{
    struct tn__kv_place other = tree->place_of(item);
    return other.number != place.number ? (other.number < place.number ? -1 : 1)
                                        : tn__span_compare(other.bytes, place.bytes);
}

static bool has_shared(const struct tn__kv_tree *tree, const struct tn__kv_node *node,
                       struct tn__kv_place place)
{
    return shared_bytes(tree->place_of(node->items[0]), place) >= node->shared;
}

/* As compare_item(), but reads the item only if its hint does not decide. */
static int compare_at(const struct tn__kv_tree *tree, const struct tn__kv_node *node, uint32_t at,
                      struct tn__kv_place place)
{
    if (!has_shared(tree, node, place)) {
        return compare_item(tree, node->items[0], place);
    }
    uint32_t hint = hint_of(place, node->shared);
    return node->hints[at] != hint ? (node->hints[at] < hint ? -1 : 1)
                                   : compare_item(tree, node->items[at], place);
}

/* How many hints are lower. Without a branch that depends on them, as none could be predicted. */
static uint32_t hints_below(const struct tn__kv_node *node, uint64_t hint)
{
    uint32_t low = 0;
    for (uint32_t count = node->count; count > 1; count -= count / 2) {
        low += (node->hints[low + count / 2 - 1] < hint) * (count / 2);
    }
    return low + (node->hints[low] < hint);
}

/* How many items of the node are before the place, or with `equal` before or at it. */
static uint32_t rank(const struct tn__kv_tree *tree, const struct tn__kv_node *node,
                     struct tn__kv_place place, bool equal)
{
    if (node->count == 0 || !has_shared(tree, node, place)) {
        return node->count > 0 && compare_item(tree, node->items[0], place) < 0 ? node->count : 0;
    }
    uint64_t hint = hint_of(place, node->shared);
    uint32_t low = hints_below(node, hint);
    uint32_t high =
        low < node->count && node->hints[low] == hint ? hints_below(node, hint + 1) : low;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        int order = compare_item(tree, node->items[middle], place);
        if (order < 0 || (order == 0 && equal)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* The child that a search goes on with. What it will read there is fetched at the same time. */
static struct tn__kv_node *enter_child(const struct tn__kv_node *node, uint32_t at)
{
    struct tn__kv_node *child = node->children[at].node;
    __builtin_prefetch(node->items[at]);
    __builtin_prefetch(&node->marks[at]);
    size_t bytes = node->level == 1 ? sizeof(*child) : offsetof(struct tn__kv_node, items[1]);
    for (size_t i = 0; i < bytes; i += CACHE_LINE_BYTES) {
        __builtin_prefetch((const uint8_t *)child + i);
    }
    return child;
}

/* Copy `count` items, with their children, within a node or between two of one level. Another node
 * needs make_hints() afterwards. */
static void copy(struct tn__kv_node *to, uint32_t to_at, const struct tn__kv_node *from,
                 uint32_t from_at, uint32_t count)
{
    memmove(to->hints + to_at, from->hints + from_at, count * sizeof(to->hints[0]));
    memmove(to->items + to_at, from->items + from_at, count * sizeof(to->items[0]));
    memmove(to->marks + to_at, from->marks + from_at, count * sizeof(to->marks[0]));
    if (to->level > 0) {
        memmove(to->children + to_at, from->children + from_at, count * sizeof(to->children[0]));
    }
}

static uint64_t live_at(const struct tn__kv_node *node, uint32_t at)
{
    return node->level > 0 ? node->children[at].sum.live : node->marks[at] & 1;
}

static struct tn__kv_sum sum_at(const struct tn__kv_tree *tree, const struct tn__kv_node *node,
                                uint32_t at)
{
    if (node->level > 0) {
        return node->children[at].sum;
    }
    return (struct tn__kv_sum){live_at(node, at), tree->weight_of != NULL
                                                      ? tree->weight_of(node->items[at])
                                                      : (struct tn__kv_weight){{0}}};
}

/* Make anew what an inner node has about a child. */
static void sum_up(const struct tn__kv_tree *tree, struct tn__kv_node *parent, uint32_t at)
{
    const struct tn__kv_node *child = parent->children[at].node;
    struct tn__kv_sum sum = {0};
    uint64_t mark = 0;
    for (uint32_t i = 0; i < child->count; i++) {
        sum = tn__kv_sum_plus(sum, sum_at(tree, child, i));
        mark = tn__larger(mark, child->marks[i]);
    }
    parent->children[at].sum = sum;
    parent->marks[at] = mark;
}

/* ---- Inserting ------------------------------------------------------------------------------- */

/* Put an item into a node, with its child if it is an inner one. Returns the new right neighbour if
 * the node was full. A node that grows at its end stays full, so that ascending keys fill it. */
static struct tn__kv_node *add_item(const struct tn__kv_tree *tree, struct tn__kv_node *node,
                                    uint32_t at, void *item, struct tn__kv_node *child)
{
    struct tn__kv_node *right = NULL;
    if (node->count == ITEMS_MAX) {
        uint32_t kept = at == ITEMS_MAX ? ITEMS_MAX : ITEMS_MAX / 2;
        right = new_node(tree, node->level);
        copy(right, 0, node, kept, ITEMS_MAX - kept);
        right->count = ITEMS_MAX - kept;
        node->count = kept;
        if (kept < ITEMS_MAX) {
            make_hints(tree, node);
            make_hints(tree, right);
        }
        if (at > kept || kept == ITEMS_MAX) {
            node = right;
            at -= kept;
        }
    }
    if (at < node->count) {
        copy(node, at + 1, node, at, node->count - at);
    }
    node->count += 1;
    set_item(tree, node, at, item);
    node->marks[at] = 0;
    if (node->level > 0) {
        node->children[at].node = child;
        sum_up(tree, node, at);
    }
    return right;
}

/* As compare_item() for the item behind the gap, which is `*item`. Positive if there is none. */
static int compare_behind_gap(const struct tn__kv_tree *tree, struct tn__kv_place place,
                              void **item)
{
    const struct tn__kv_walk *gap = &tree->gap;
    for (uint32_t level = 0; level < gap->levels; level++) {
        uint32_t next = gap->at[level] + (level > 0 ? 1 : 0);
        if (next < gap->nodes[level]->count) {
            *item = gap->nodes[level]->items[next];
            return compare_at(tree, gap->nodes[level], next, place);
        }
    }
    return 1;
}

bool tn__kv_tree_follows(const struct tn__kv_tree *tree, struct tn__kv_place place)
{
    const struct tn__kv_walk *gap = &tree->gap;
    void *next;
    return gap->levels > 0 && compare_item(tree, gap->nodes[0]->items[gap->at[0] - 1], place) < 0 &&
           compare_behind_gap(tree, place, &next) > 0;
}

void *tn__kv_tree_find(struct tn__kv_tree *tree, struct tn__kv_place place)
{
    if (tree->root == NULL || tn__kv_tree_follows(tree, place)) {
        return NULL;
    }
    tn__kv_tree_seek(tree, place, &tree->gap);
    void *item = NULL;
    bool is_there = compare_behind_gap(tree, place, &item) == 0;
    tree->gap.levels = tree->gap.at[0] > 0 ? tree->gap.levels : 0;
    return is_there ? item : NULL;
}

static struct tn__kv_node *insert_below(struct tn__kv_tree *tree, struct tn__kv_node *node,
                                        struct tn__kv_place place, void *item)
{
    uint32_t at = rank(tree, node, place, true);
    tree->gap.nodes[node->level] = node;
    if (node->level == 0) {
        struct tn__kv_node *right = add_item(tree, node, at, item, NULL);
        tree->gap.at[0] = at + 1;
        tree->gap.levels = right == NULL ? tree->root->level + 1 : 0;
        return right;
    }
    at = at > 0 ? at - 1 : 0;
    tree->gap.at[node->level] = at;
    struct tn__kv_node *right = insert_below(tree, enter_child(node, at), place, item);
    follow_child(tree, node, at);
    if (right == NULL) {
        return NULL;
    }
    sum_up(tree, node, at);
    return add_item(tree, node, at + 1, right->items[0], right);
}

void tn__kv_tree_insert_missed(struct tn__kv_tree *tree, void *item)
{
    struct tn__kv_walk *gap = &tree->gap;
    if (gap->levels > 0 && gap->nodes[0]->count < ITEMS_MAX) {
        (void)add_item(tree, gap->nodes[0], gap->at[0], item, NULL);
        gap->at[0] += 1;
        tree->count += 1;
        return;
    }
    if (tree->root == NULL) {
        tree->root = new_node(tree, 0);
    }
    struct tn__kv_node *left = tree->root;
    struct tn__kv_node *right = insert_below(tree, left, tree->place_of(item), item);
    if (right != NULL) {
        tn_assert(left->level + 1 < TN_KV_TREE_LEVELS_MAX);
        tree->root = new_node(tree, left->level + 1);
        (void)add_item(tree, tree->root, 0, left->items[0], left);
        (void)add_item(tree, tree->root, 1, right->items[0], right);
    }
    tree->count += 1;
}

void tn__kv_tree_insert(struct tn__kv_tree *tree, void *item)
{
    if (!tn__kv_tree_follows(tree, tree->place_of(item))) {
        tree->gap.levels = 0;
    }
    tn__kv_tree_insert_missed(tree, item);
}

/* ---- Marking --------------------------------------------------------------------------------- */

/* A key is marked when it was inserted, and the keys of a range one after the other. Neither needs
 * a search. */
static void move_gap_behind(struct tn__kv_tree *tree, const void *item)
{
    struct tn__kv_walk *gap = &tree->gap;
    if (gap->levels > 0 &&
        (gap->nodes[0]->items[gap->at[0] - 1] == item || tn__kv_tree_next(gap) == item)) {
        return;
    }
    tn__kv_tree_seek(tree, tree->place_of(item), gap);
    const void *found = tn__kv_tree_next(gap);
    tn_assert(found == item);
}

void tn__kv_tree_mark(struct tn__kv_tree *tree, const void *item, bool is_live, int64_t revision)
{
    move_gap_behind(tree, item);
    const struct tn__kv_walk *gap = &tree->gap;
    uint64_t mark = 2 * (uint64_t)revision + (is_live ? 1 : 0);
    uint64_t before = live_at(gap->nodes[0], gap->at[0] - 1);
    gap->nodes[0]->marks[gap->at[0] - 1] = mark;
    for (uint32_t level = 1; level < gap->levels; level++) {
        struct tn__kv_node *node = gap->nodes[level];
        uint32_t at = gap->at[level];
        node->children[at].sum.live += (mark & 1) - before;
        node->marks[at] = tn__larger(node->marks[at], mark);
    }
}

void tn__kv_tree_reweigh(struct tn__kv_tree *tree, const void *item, struct tn__kv_weight change)
{
    move_gap_behind(tree, item);
    const struct tn__kv_walk *gap = &tree->gap;
    for (uint32_t level = 1; level < gap->levels; level++) {
        tn__kv_weight_add(&gap->nodes[level]->children[gap->at[level]].sum.weight, change);
    }
}

/* ---- Removing -------------------------------------------------------------------------------- */

static void take_out_item(struct tn__kv_node *node, uint32_t at)
{
    node->count -= 1;
    copy(node, at, node, at + 1, node->count - at);
}

/* Join a child that has few items with a neighbour, if there is room in one node for both. */
static void join_neighbours(const struct tn__kv_tree *tree, struct tn__kv_node *parent, uint32_t at)
{
    at = at > 0 ? at - 1 : at;
    if (at + 1 >= parent->count) {
        return;
    }
    struct tn__kv_node *left = parent->children[at].node;
    struct tn__kv_node *right = parent->children[at + 1].node;
    if (left->count + right->count <= ITEMS_JOINED_MAX) {
        copy(left, left->count, right, 0, right->count);
        left->count += right->count;
        make_hints(tree, left);
        free_node(tree, right);
        parent->children[at].sum =
            tn__kv_sum_plus(parent->children[at].sum, parent->children[at + 1].sum);
        parent->marks[at] = tn__larger(parent->marks[at], parent->marks[at + 1]);
        take_out_item(parent, at + 1);
    }
}

/* Returns the sum of the item. */
static struct tn__kv_sum remove_below(const struct tn__kv_tree *tree, struct tn__kv_node *node,
                                      struct tn__kv_place place, const void *item)
{
    uint32_t at = rank(tree, node, place, true);
    tn_assert(at > 0);
    at -= 1;
    if (node->level == 0) {
        tn_assert(node->items[at] == item && live_at(node, at) == 0);
        struct tn__kv_sum own = sum_at(tree, node, at);
        take_out_item(node, at);
        return own;
    }
    struct tn__kv_node *child = enter_child(node, at);
    struct tn__kv_sum removed = remove_below(tree, child, place, item);
    if (child->count == 0) {
        free_node(tree, child);
        take_out_item(node, at);
        return removed;
    }
    node->children[at].sum = tn__kv_sum_minus(node->children[at].sum, removed);
    follow_child(tree, node, at);
    if (child->count < ITEMS_FEW) {
        join_neighbours(tree, node, at);
    }
    return removed;
}

void tn__kv_tree_remove(struct tn__kv_tree *tree, const void *item)
{
    tn_assert(tree->root != NULL);
    tree->gap.levels = 0;
    (void)remove_below(tree, tree->root, tree->place_of(item), item);
    tree->count -= 1;
    while (tree->root != NULL &&
           (tree->root->count == 0 || (tree->root->level > 0 && tree->root->count == 1))) {
        struct tn__kv_node *root = tree->root;
        tree->root = root->count == 0 ? NULL : root->children[0].node;
        free_node(tree, root);
    }
}

static void free_below(const struct tn__kv_tree *tree, struct tn__kv_node *node)
{
    for (uint32_t i = 0; node->level > 0 && i < node->count; i++) {
        free_below(tree, node->children[i].node);
    }
    free_node(tree, node);
}

void tn__kv_tree_clear(struct tn__kv_tree *tree)
{
    if (tree->root != NULL) {
        free_below(tree, tree->root);
    }
    tree->root = NULL;
    tree->count = 0;
    tree->gap.levels = 0;
}

static void *take_last_below(const struct tn__kv_tree *tree, struct tn__kv_node *node)
{
    if (node->level == 0) {
        return node->items[--node->count];
    }
    struct tn__kv_node *child = node->children[node->count - 1].node;
    void *item = take_last_below(tree, child);
    if (child->count == 0) {
        free_node(tree, child);
        node->count -= 1;
    }
    return item;
}

void *tn__kv_tree_dismantle(struct tn__kv_tree *tree)
{
    void *item = tree->count > 0 ? take_last_below(tree, tree->root) : NULL;
    tree->count -= item != NULL ? 1 : 0;
    if (tree->count == 0) {
        tn__kv_tree_clear(tree);
    }
    return item;
}

/* ---- Walking --------------------------------------------------------------------------------- */

void tn__kv_tree_seek(const struct tn__kv_tree *tree, struct tn__kv_place place,
                      struct tn__kv_walk *walk)
{
    struct tn__kv_node *node = tree->root;
    walk->levels = node != NULL ? node->level + 1 : 0;
    walk->entered = walk->levels;
    while (node != NULL) {
        uint32_t at = rank(tree, node, place, false);
        /* The last child that begins before the place may have it, too. */
        at = node->level > 0 && at > 0 ? at - 1 : at;
        walk->nodes[node->level] = node;
        walk->at[node->level] = at;
        node = node->level > 0 ? enter_child(node, at) : NULL;
    }
}

void *tn__kv_tree_next(struct tn__kv_walk *walk)
{
    uint32_t level = 0;
    while (level < walk->levels && walk->at[level] >= walk->nodes[level]->count) {
        level += 1;
        if (level < walk->levels) {
            walk->at[level] += 1;
        }
    }
    if (level >= walk->levels) {
        walk->levels = 0;
        return NULL;
    }
    for (; level > 0; level--) {
        walk->nodes[level - 1] = walk->nodes[level]->children[walk->at[level]].node;
        walk->at[level - 1] = 0;
    }
    return walk->nodes[0]->items[walk->at[0]++];
}

void *tn__kv_tree_pass(struct tn__kv_walk *walk, const struct tn__kv_walk *end, int64_t revision,
                       uint64_t *live_left)
{
    tn_assert(revision >= 0);
    for (uint32_t level = 0; level < walk->levels;) {
        const struct tn__kv_node *node = walk->nodes[level];
        bool has_end = end != NULL && end->nodes[level] == node;
        uint32_t count = has_end ? end->at[level] : node->count; /* that lie whole before the end */
        uint32_t at = walk->at[level];
        uint64_t left = *live_left;
        for (; at < count && node->marks[at] / 2 <= (uint64_t)revision && live_at(node, at) <= left;
             at++) {
            left -= live_at(node, at);
        }
        *live_left = left;
        walk->at[level] = at;
        if (level == 0 && at < count) {
            return node->items[walk->at[0]++];
        }
        if (level == 0 && has_end) {
            break;
        }
        if (at < count || has_end) {
            level -= 1;
            walk->nodes[level] = node->children[at].node;
            walk->at[level] = 0;
            walk->entered += 1;
        } else if (++level < walk->levels) {
            walk->at[level] += 1;
        }
    }
    walk->levels = 0;
    return NULL;
}

/* ---- Weights --------------------------------------------------------------------------------- */

struct tn__kv_sum tn__kv_tree_sum(const struct tn__kv_tree *tree, const struct tn__kv_place *place)
{
    struct tn__kv_sum sum = {0};
    for (const struct tn__kv_node *node = tree->root; node != NULL;) {
        uint32_t count = place != NULL ? rank(tree, node, *place, false) : node->count;
        bool descends = place != NULL && node->level > 0 && count > 0;
        count -= descends ? 1 : 0;
        for (uint32_t i = 0; i < count; i++) {
            sum = tn__kv_sum_plus(sum, sum_at(tree, node, i));
        }
        node = descends ? enter_child(node, count) : NULL;
    }
    return sum;
}

void *tn__kv_tree_at_weight(const struct tn__kv_tree *tree, enum tn__kv_scale scale, uint64_t bytes)
{
    const struct tn__kv_node *node = tree->root;
    for (uint32_t at = 0;;) {
        tn_assert(node != NULL && at < node->count);
        uint64_t own = sum_at(tree, node, at).weight.bytes[scale];
        if (own <= bytes) {
            bytes -= own;
            at += 1;
        } else if (node->level == 0) {
            return node->items[at];
        } else {
            node = enter_child(node, at);
            at = 0;
        }
    }
}
