/* The ordered set, compared with a table of the numbers that are in it. */
#include "server/kv/kv_tree.h"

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
        tn__kv_tree_insert_missed(&tree, &items[i]);
        tn__kv_tree_mark(&tree, &items[i], true, i);
        looks_after += looks;
    }
    assert_in_range(looks_after, NUMBERS, 5 * NUMBERS); /* the item, and hints after splits */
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

#define TEXTS 6000U

struct text_item {
    uint64_t number;
    uint8_t bytes[48];
    size_t count;
};

static struct tn__kv_place place_of_text(const void *item)
{
    const struct text_item *text = item;
    looks += 1;
    return (struct tn__kv_place){text->number, {text->bytes, text->count}};
}

static int compare_texts(const void *one, const void *other)
{
    struct tn__kv_place a = place_of_text(one);
    struct tn__kv_place b = place_of_text(other);
    return a.number != b.number ? (a.number < b.number ? -1 : 1)
                                : tn__span_compare(a.bytes, b.bytes);
}

/* Each place begins with a part of an earlier one. Many end with zeros, as hints do.
 * Returns how many differ: these are sorted. */
static uint32_t make_texts(struct text_item *texts, uint64_t *random)
{
    for (uint32_t i = 1; i < TEXTS; i++) {
        struct text_item *text = &texts[i];
        *text = texts[tn__random_below(random, i)];
        text->number ^= i % 500 == 0 ? (uint64_t)1 << tn__random_below(random, 64) : 0;
        text->count -= tn__random_below(random, (text->count < 3 ? text->count : 3) + 1);
        for (uint64_t more = tn__random_below(random, 12);
             more > 0 && text->count < sizeof(text->bytes); more--) {
            text->bytes[text->count++] = (uint8_t)(tn__random_below(random, 3) * 255 / 2);
        }
    }
    qsort(texts, TEXTS, sizeof(*texts), compare_texts);
    uint32_t count = 1;
    for (uint32_t i = 1; i < TEXTS; i++) {
        if (compare_texts(&texts[count - 1], &texts[i]) != 0) {
            texts[count++] = texts[i];
        }
    }
    return count;
}

static void test_places_with_equal_beginnings_are_found(void **state)
{
    (void)state;
    struct text_item *texts = calloc(TEXTS, sizeof(*texts));
    bool in[TEXTS] = {false};
    struct tn__kv_tree tree = {.memory = &memory, .place_of = place_of_text};
    uint64_t random = 1;
    uint32_t count = make_texts(texts, &random);
    for (uint32_t step = 0; step < 24 * count; step++) {
        uint64_t at = tn__random_below(&random, count);
        uint64_t next = at;
        while (next < count && !in[next]) {
            next++;
        }
        struct tn__kv_walk walk;
        tn__kv_tree_seek(&tree, place_of_text(&texts[at]), &walk);
        assert_ptr_equal(tn__kv_tree_next(&walk), next < count ? &texts[next] : NULL);
        assert_ptr_equal(tn__kv_tree_find(&tree, place_of_text(&texts[at])),
                         in[at] ? &texts[at] : NULL);
        bool grows = step / (4 * count) % 2 == 0;
        if (grows && !in[at]) {
            tn__kv_tree_insert_missed(&tree, &texts[at]);
        } else if (!grows && in[at]) {
            tn__kv_tree_remove(&tree, &texts[at]);
        }
        in[at] = grows;
    }
    tn__kv_tree_clear(&tree);
    free(texts);
}

static void test_a_search_reads_few_items(void **state)
{
    (void)state;
    struct item *items = calloc(NUMBERS, sizeof(*items));
    struct tn__kv_tree tree = {.memory = &memory, .place_of = place_of};
    for (uint32_t i = 0; i < NUMBERS; i++) {
        items[i].number = i * 7919 % NUMBERS;
        tn__kv_tree_insert(&tree, &items[i]);
    }
    looks = 0;
    for (uint32_t i = 0; i < NUMBERS; i++) {
        struct tn__kv_walk walk;
        tn__kv_tree_seek(&tree, (struct tn__kv_place){.number = i}, &walk);
    }
    assert_in_range(looks, NUMBERS, 5 * NUMBERS); /* one for each of three levels, and the item */
    tn__kv_tree_clear(&tree);
    free(items);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_tree_has_what_was_inserted_and_not_removed),
        cmocka_unit_test(test_ascending_items_fill_the_nodes),
        cmocka_unit_test(test_a_new_item_takes_one_search),
        cmocka_unit_test(test_places_with_equal_beginnings_are_found),
        cmocka_unit_test(test_a_search_reads_few_items),
        cmocka_unit_test(test_equal_places_keep_the_order_of_insertion),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
