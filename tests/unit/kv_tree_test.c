/* The ordered set, compared with a table of the numbers that are in it. */
#include "kv/kv_tree.h"

#include "kv_stage.h"

#define NUMBERS 20000U

struct item {
    uint64_t number;
    bool in;
    bool is_live;
    int64_t marked_at;
};

static uint64_t looks;

static struct tn__kv_place place_of(const void *item)
{
    looks += 1;
    return (struct tn__kv_place){.number = ((const struct item *)item)->number};
}

/* All items from a number on, and no others. */
static void check_from(const struct tn__kv_tree *tree, const struct item *items, uint64_t from,
                       uint32_t items_max)
{
    struct tn__kv_walk walk;
    tn__kv_tree_seek(tree, (struct tn__kv_place){.number = from}, &walk);
    for (uint64_t i = from; i < NUMBERS && items_max > 0; i++) {
        if (items[i].in) {
            assert_ptr_equal(tn__kv_tree_next(&walk), &items[i]);
            items_max -= 1;
        }
    }
    if (items_max > 0) {
        assert_null(tn__kv_tree_next(&walk));
        assert_null(tn__kv_tree_next(&walk));
    }
}

/* Each call of tn__kv_tree_pass() stops where a look at each item would stop. */
static void check_passing(const struct tn__kv_tree *tree, const struct item *items, uint64_t from,
                          uint64_t to, int64_t revision, uint64_t live_max)
{
    struct tn__kv_walk walk;
    struct tn__kv_walk end;
    tn__kv_tree_seek(tree, (struct tn__kv_place){.number = from}, &walk);
    tn__kv_tree_seek(tree, (struct tn__kv_place){.number = to}, &end);
    uint64_t expected = live_max;
    for (uint64_t i = from; i <= to; i++) {
        if (i < to && items[i].marked_at <= revision && items[i].is_live <= expected) {
            expected -= items[i].is_live;
            continue;
        }
        uint64_t left = live_max;
        assert_ptr_equal(tn__kv_tree_pass(&walk, to < NUMBERS ? &end : NULL, revision, &left),
                         i < to ? &items[i] : NULL);
        assert_int_equal(left, expected);
        expected = live_max;
    }
}

static void mark(struct tn__kv_tree *tree, struct item *item, bool is_live, int64_t revision)
{
    tn__kv_tree_mark(tree, item, is_live, revision);
    item->is_live = is_live;
    item->marked_at = revision;
}

static void change(struct tn__kv_tree *tree, struct item *item, bool in)
{
    assert_false(item->in && tn__kv_tree_follows(tree, place_of(item)));
    if (item->number % 3 == 0) {
        assert_ptr_equal(tn__kv_tree_find(tree, place_of(item)), item->in ? item : NULL);
    }
    if (in && !item->in) {
        tn__kv_tree_insert(tree, item);
    } else if (!in && item->in) {
        mark(tree, item, false, 0);
        tn__kv_tree_remove(tree, item);
    }
    item->in = in;
}

/* Fill and empty the tree in waves, so that nodes split and join at all levels. Most changes are a
 * little behind the one before. */
static void test_a_tree_has_what_was_inserted_and_not_removed(void **state)
{
    (void)state;
    struct item *items = calloc(NUMBERS, sizeof(*items));
    struct tn__kv_tree tree = {.memory = &memory, .place_of = place_of};
    uint64_t random = 1;
    uint64_t at = 0;
    for (uint32_t i = 0; i < NUMBERS; i++) {
        items[i].number = i;
    }
    for (uint32_t step = 0; step < 20 * NUMBERS; step++) {
        bool grows = step / (2 * NUMBERS) % 2 == 0;
        bool in = tn__random_below(&random, 8) < (grows ? 7U : 1U);
        at = tn__random_below(&random, 4) == 0 ? tn__random_below(&random, NUMBERS)
                                               : (at + 1 + tn__random_below(&random, 3)) % NUMBERS;
        change(&tree, &items[at], in);
        if (items[at].in && tn__random_below(&random, 4) > 0) {
            mark(&tree, &items[at], at % 5000 < 2500 && step % 3 > 0, step);
        }
        if (step % 1024 == 1023) {
            uint64_t to = step % 5 == 0 ? NUMBERS : tn__random_below(&random, NUMBERS);
            check_passing(&tree, items, tn__random_below(&random, to + 1), to,
                          (int64_t)(step - tn__random_below(&random, 1000)),
                          tn__random_below(&random, 1U << tn__random_below(&random, 15)));
        }
        if (step % 64 == 0) {
            check_from(&tree, items, tn__random_below(&random, NUMBERS), 10);
        }
        if (step % NUMBERS == 0) {
            check_from(&tree, items, 0, UINT32_MAX);
        }
    }
    for (uint32_t i = 0; i < NUMBERS; i++) {
        change(&tree, &items[i], false);
    }
    assert_int_equal(tree.count, 0);
    assert_int_equal(blocks, 0); /* an empty tree has no node */
    free(items);
}

static void test_ascending_items_fill_the_nodes(void **state)
{
    (void)state;
    struct item *items = calloc(NUMBERS, sizeof(*items));
    struct tn__kv_tree tree = {.memory = &memory, .place_of = place_of};
    for (uint32_t i = 0; i < NUMBERS; i++) {
        items[i].number = i;
        change(&tree, &items[i], true);
    }
    assert_in_range(blocks, NUMBERS / 64, NUMBERS / 60);
    check_from(&tree, items, 0, UINT32_MAX);
    tn__kv_tree_clear(&tree);
    assert_int_equal(blocks, 0);
    free(items);
}

static void test_a_new_item_takes_one_search(void **state)
{
    (void)state;
    struct item *items = calloc(NUMBERS, sizeof(*items));
    struct tn__kv_tree tree = {.memory = &memory, .place_of = place_of};
    uint64_t looks_after = 0;
    for (uint32_t i = 0; i < NUMBERS; i++) {
        items[i].number = i * 7919 % NUMBERS;
        assert_null(tn__kv_tree_find(&tree, place_of(&items[i])));
        looks = 0;
        tn__kv_tree_insert(&tree, &items[i]);
        tn__kv_tree_mark(&tree, &items[i], true, i);
        looks_after += looks;
    }
    assert_in_range(looks_after, NUMBERS, 4 * NUMBERS); /* the item, its neighbours, and splits */
    tn__kv_tree_clear(&tree);
    free(items);
}

static void test_equal_places_keep_the_order_of_insertion(void **state)
{
    (void)state;
    struct item items[300] = {{0}};
    struct tn__kv_tree tree = {.memory = &memory, .place_of = place_of};
    for (uint32_t i = 0; i < 300; i++) {
        items[i].number = i % 3;
        tn__kv_tree_insert(&tree, &items[i]);
    }
    struct tn__kv_walk walk;
    tn__kv_tree_seek(&tree, (struct tn__kv_place){.number = 1}, &walk);
    for (uint32_t i = 1; i < 300; i += 3) {
        assert_ptr_equal(tn__kv_tree_next(&walk), &items[i]);
    }
    assert_ptr_equal(tn__kv_tree_next(&walk), &items[2]);
    tn__kv_tree_clear(&tree);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_tree_has_what_was_inserted_and_not_removed),
        cmocka_unit_test(test_ascending_items_fill_the_nodes),
        cmocka_unit_test(test_a_new_item_takes_one_search),
        cmocka_unit_test(test_equal_places_keep_the_order_of_insertion),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
