/* The keys of durable locks, and a search of all states of a short queue (locks/durable_queue.h).
 *
 * In the search a client arrives, reads the queue, or leaves, in any order. A waiter reads again
 * only after the deletion that it watches. The invariants do not use the code under test. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "locks/durable_queue.h"

#define CLIENTS_MAX 5U
#define TABLE_BITS 21U
#define STATES_MAX (1U << (TABLE_BITS - 1))

static const struct tn__durable_mode modes[] = {{TN_DURABLE_WRITER, 0},  {TN_DURABLE_READER, 0},
                                                {TN_DURABLE_LIMITED, 1}, {TN_DURABLE_LIMITED, 2},
                                                {TN_DURABLE_LIMITED, 3}, {TN_DURABLE_FOREIGN, 0}};
#define MODES ((uint8_t)(sizeof(modes) / sizeof(modes[0])))

/* WATCHES_KEY + i: it watches the key at position i. */
enum phase { READS, HOLDS, REFUSED, WATCHES_ALL, WATCHES_KEY };

struct queue {
    uint32_t count;
    uint8_t modes[CLIENTS_MAX]; /* indexes of `modes` */
    uint8_t phases[CLIENTS_MAX];
};

struct search {
    uint64_t *seen; /* a hash set of packed queues */
    struct queue *states;
    uint32_t count;
    uint32_t most_holders[MODES];
};

static bool is_writer(uint8_t mode)
{
    return modes[mode].kind == TN_DURABLE_WRITER || modes[mode].kind == TN_DURABLE_FOREIGN;
}

static uint32_t capacity_of(uint8_t mode)
{
    return is_writer(mode) ? 1 : modes[mode].limit == 0 ? CLIENTS_MAX : modes[mode].limit;
}

/* Could this client and all earlier ones hold the lock together? */
static bool fits(const struct queue *queue, uint32_t position)
{
    for (uint32_t i = 0; i < position; i++) {
        if (queue->modes[i] != queue->modes[position]) {
            return false;
        }
    }
    return position < capacity_of(queue->modes[position]);
}

static bool meets_another_limit(const struct queue *queue, uint32_t position)
{
    for (uint32_t i = 0; i < position && !is_writer(queue->modes[position]); i++) {
        if (!is_writer(queue->modes[i]) && queue->modes[i] != queue->modes[position]) {
            return true;
        }
    }
    return false;
}

static void check(struct search *search, const struct queue *queue)
{
    uint32_t holders = 0;
    uint8_t held_mode = 0;
    for (uint32_t i = 0; i < queue->count; i++) {
        if (queue->phases[i] == HOLDS) {
            assert_true(holders == 0 || queue->modes[i] == held_mode); /* exclusion */
            held_mode = queue->modes[i];
            holders++;
            assert_true(holders <= capacity_of(held_mode)); /* at most N */
            assert_true(fits(queue, i)); /* order: it takes the turn of no earlier client */
        } else if (queue->phases[i] >= WATCHES_ALL) {
            assert_false(fits(queue, i)); /* progress: no wake-up is lost */
        }
    }
    if (holders > search->most_holders[held_mode]) {
        search->most_holders[held_mode] = holders;
    }
}

static void visit(struct search *search, const struct queue *queue)
{
    uint64_t packed = 1;
    for (uint32_t i = 0; i < queue->count; i++) {
        packed = packed << 8 | (uint64_t)queue->modes[i] << 4 | queue->phases[i];
    }
    uint64_t slot = packed * 0x9E3779B97F4A7C15ULL >> (64 - TABLE_BITS);
    while (search->seen[slot] != 0) {
        if (search->seen[slot] == packed) {
            return;
        }
        slot = (slot + 1) & ((1U << TABLE_BITS) - 1);
    }
    assert_true(search->count < STATES_MAX);
    search->seen[slot] = packed;
    search->states[search->count++] = *queue;
    check(search, queue);
}

static void read_queue(struct search *search, struct queue queue, uint32_t position)
{
    struct tn__durable_mode keys[CLIENTS_MAX];
    for (uint32_t i = 0; i <= position; i++) {
        keys[i] = modes[queue.modes[i]];
    }
    struct tn__durable_decision decision = tn__durable_decide(keys, position);
    assert_int_equal(decision.verdict == TN_DURABLE_REFUSED, meets_another_limit(&queue, position));
    if (decision.verdict != TN_DURABLE_WAITS) {
        queue.phases[position] = decision.verdict == TN_DURABLE_HOLDS ? HOLDS : REFUSED;
    } else if (decision.blocker == TN_DURABLE_ANY_KEY) {
        queue.phases[position] = WATCHES_ALL;
    } else {
        assert_true(decision.blocker < position);
        queue.phases[position] = (uint8_t)(WATCHES_KEY + decision.blocker);
    }
    visit(search, &queue);
}

static void leave(struct search *search, const struct queue *queue, uint32_t position)
{
    struct queue next = {0};
    for (uint32_t i = 0; i < queue->count; i++) {
        uint8_t phase = queue->phases[i];
        if (i == position) {
            continue;
        }
        if (phase == WATCHES_ALL || phase == WATCHES_KEY + position) {
            phase = READS;
        } else if (phase > WATCHES_KEY + position) {
            phase--;
        }
        next.modes[next.count] = queue->modes[i];
        next.phases[next.count++] = phase;
    }
    visit(search, &next);
}

static void all_short_queues_keep_exclusion_limit_order_and_progress(void **state)
{
    (void)state;
    struct search search = {.seen = test_calloc(1U << TABLE_BITS, sizeof(uint64_t)),
                            .states = test_malloc(STATES_MAX * sizeof(struct queue))};
    visit(&search, &(struct queue){0});
    for (uint32_t at = 0; at < search.count; at++) {
        const struct queue queue = search.states[at];
        for (uint32_t i = 0; i < queue.count; i++) {
            leave(&search, &queue, i);
            if (queue.phases[i] == READS) {
                read_queue(&search, queue, i);
            }
        }
        for (uint8_t mode = 0; mode < MODES && queue.count < CLIENTS_MAX; mode++) {
            struct queue next = queue;
            next.modes[next.count] = mode;
            next.phases[next.count++] = READS;
            visit(&search, &next);
        }
    }
    print_message("%u states\n", search.count);
    for (uint8_t mode = 0; mode < MODES; mode++) {
        assert_int_equal(search.most_holders[mode], capacity_of(mode));
    }
    test_free(search.seen);
    test_free(search.states);
}

static void keys_have_the_layout_that_all_clients_share(void **state)
{
    (void)state;
    static const struct {
        const char *key;
        int64_t lease;
        struct tn__durable_mode mode;
    } rows[] = {
        {"a/b/7f", 0x7f, {TN_DURABLE_WRITER, 0}},
        {"a/b/-7f", -0x7f, {TN_DURABLE_WRITER, 0}},
        {"a/b/shared-7f", 0x7f, {TN_DURABLE_READER, 0}},
        {"a/b/limit12-7f", 0x7f, {TN_DURABLE_LIMITED, 12}},
        {"a/b/limit4294967295--8000000000000000", INT64_MIN, {TN_DURABLE_LIMITED, UINT32_MAX}},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char suffix[TN_DURABLE_SUFFIX_BYTES];
        size_t bytes = strlen(rows[i].key);
        assert_int_equal(tn__durable_suffix(suffix, rows[i].mode, rows[i].lease), bytes - 3);
        assert_string_equal(suffix, rows[i].key + 3);
        assert_int_equal(tn__durable_name_bytes(rows[i].key, bytes), 3);
        struct tn__durable_mode mode = tn__durable_parse(rows[i].key, bytes, 3, rows[i].lease);
        assert_int_equal(mode.kind, rows[i].mode.kind);
        assert_int_equal(mode.limit, rows[i].mode.limit);
    }
}

static void all_other_keys_are_foreign(void **state)
{
    (void)state;
    static const char *const keys[] = {
        "a",         "a/",          "a/config",     "a/b/7f",
        "a/7e",      "a/07f",       "a/7F",         "a/7f/",
        "a/shared-", "a/shared-7e", "a/limit-7f",   "a/limit0-7f",
        "a/limit2",  "a/secret-7f", "a/limit02-7f", "a/limit4294967297-7f"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        assert_int_equal(tn__durable_parse(keys[i], strlen(keys[i]), 1, 0x7f).kind,
                         TN_DURABLE_FOREIGN);
    }
    assert_int_equal(tn__durable_parse("a/0", 3, 1, 0).kind, TN_DURABLE_FOREIGN);
    assert_int_equal(tn__durable_name_bytes("7f", 2), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_have_the_layout_that_all_clients_share),
        cmocka_unit_test(all_other_keys_are_foreign),
        cmocka_unit_test(all_short_queues_keep_exclusion_limit_order_and_progress),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
