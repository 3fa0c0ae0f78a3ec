/* The once-only table against an array without any cleverness, over random histories, with every
 * allocation failing once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "common/node_base/feature_level.h"
#include "common/base/random.h"
#include "node/replica/apply/log_once.h"

/* ---- Memory that may fail -------------------------------------------------------------------- */

static int64_t blocks;
static uint64_t allocations;
static uint64_t fail_at; /* 0: never */
static uint64_t fail_one_in;
static uint64_t fail_random;

static void *allocate(void *context, void *block, size_t bytes)
{
    (void)context;
    if (bytes == 0) {
        blocks -= block != NULL;
        free(block);
        return NULL;
    }
    allocations++;
    if (allocations == fail_at ||
        (fail_one_in > 0 && tn__random_below(&fail_random, fail_one_in) == 0)) {
        return NULL;
    }
    blocks += block == NULL;
    return realloc(block, bytes);
}

static const struct tn__memory memory = {.allocate = allocate};

static struct tn__once_result result_of(uint64_t value)
{
    fail_one_in = 0;
    struct tn__once_result result = {
        .bytes = allocate(NULL, NULL, 8), .count = (uint32_t)(value % 9), .capacity = 8};
    memcpy(result.bytes, &value, 8);
    return result;
}

static void drop(struct tn__once_result *result)
{
    if (result->bytes != NULL) {
        allocate(NULL, result->bytes, 0);
    }
}

/* ---- The plain model ------------------------------------------------------------------------- */

#define MODEL_MAX 1024U

struct known {
    uint64_t client;
    uint64_t sequence;
    uint64_t slot;
    uint64_t value;
    bool is_dropped;
};

static uint32_t level = TN_FEATURE_LEVEL;

static struct known model[MODEL_MAX]; /* in no order */
static uint32_t model_count;

static struct known *model_find(uint64_t client)
{
    for (uint32_t i = 0; i < model_count; i++) {
        if (model[i].client == client) {
            return &model[i];
        }
    }
    return NULL;
}

static uint64_t model_bytes(void)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < model_count; i++) {
        bytes += model[i].sequence != 0 && !model[i].is_dropped ? model[i].value % 9 : 0;
    }
    return bytes;
}

/* Drop those that were idle the longest. */
static void model_evict(uint32_t clients_max, uint64_t bytes_max)
{
    while (level > 1 && model_bytes() > bytes_max) {
        struct known *oldest = NULL;
        for (struct known *one = model; one < model + model_count; one++) {
            bool holds = one->sequence != 0 && !one->is_dropped && one->value % 9 != 0;
            oldest = holds && (oldest == NULL || one->slot < oldest->slot) ? one : oldest;
        }
        oldest->is_dropped = true;
    }
    while (model_count > clients_max || (model_bytes() > bytes_max && model_count > 1)) {
        uint32_t oldest = 0;
        for (uint32_t i = 1; i < model_count; i++) {
            oldest = model[i].slot < model[oldest].slot ? i : oldest;
        }
        model[oldest] = model[--model_count];
    }
}

/* ---- Random histories ------------------------------------------------------------------------ */

static void register_client(struct tn__once *once, uint64_t slot)
{
    fail_one_in = 3;
    while (!tn__once_reserve(once)) {
        tn__once_check(once);
    }
    fail_one_in = 0;
    uint64_t before = allocations;
    tn__once_register(once, slot, slot);
    assert_int_equal(allocations, before); /* it cannot fail */
}

static enum tn__once_verdict request(struct tn__once *once, uint64_t client, uint64_t sequence,
                                     uint64_t slot, uint64_t value)
{
    const struct tn__once_result *kept;
    enum tn__once_verdict verdict = tn__once_look(once, client, sequence, &kept);
    assert_true((kept != NULL) == (verdict == TN__ONCE_REPEATED));
    if (verdict == TN__ONCE_FIRST) {
        assert_true(tn__once_reserve(once));
        tn__once_choose(once, client);
    }
    if (verdict == TN__ONCE_NEW || verdict == TN__ONCE_FIRST) {
        struct tn__once_result result = result_of(value);
        uint64_t before = allocations;
        kept = tn__once_keep(once, client, sequence, slot, level, &result);
        assert_int_equal(kept->count, value % 9);
        assert_memory_equal(kept->bytes, &value, kept->count);
        assert_int_equal(allocations, before); /* what follows an execution cannot fail */
        drop(&result);
    }
    return verdict;
}

static void request_as_model(struct tn__once *once, uint64_t client, uint64_t sequence,
                             uint64_t slot)
{
    struct known *known = model_find(client);
    const struct tn__once_result *kept;
    enum tn__once_verdict expected = known == NULL || sequence < known->sequence ? TN__ONCE_REFUSED
                                     : sequence == known->sequence               ? TN__ONCE_REPEATED
                                                                                 : TN__ONCE_NEW;
    if (tn__once_look(once, client, sequence, &kept) == TN__ONCE_REPEATED) {
        assert_int_equal(kept->unknown, known->is_dropped);
        assert_int_equal(kept->count, known->is_dropped ? 0 : known->value % 9);
        assert_memory_equal(kept->bytes, &known->value, kept->count);
    }
    assert_int_equal(request(once, client, sequence, slot, slot), expected);
    if (expected == TN__ONCE_NEW) {
        *known = (struct known){client, sequence, slot, slot, false};
    }
}

static void N4_the_table_does_what_a_plain_array_does(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        uint64_t random = seed;
        fail_random = seed;
        level = seed % 2 == 0 ? TN_FEATURE_DROPPED_RESULTS : TN_FEATURE_LEVEL_FIRST;
        blocks = 0;
        model_count = 0;
        struct tn__once once;
        uint32_t clients_max = (uint32_t)(1 + tn__random_below(&random, 100));
        uint64_t bytes_max = tn__random_below(&random, 2) == 0 ? 1000 : 50;
        tn__once_init(&once, &memory, clients_max, bytes_max);
        for (uint64_t slot = 1; slot <= 600; slot++) {
            const struct known *known =
                model_count > 0 ? &model[tn__random_below(&random, model_count)] : NULL;
            if (known == NULL || tn__random_below(&random, 4) == 0) {
                register_client(&once, slot);
                model[model_count++] = (struct known){.client = slot, .slot = slot};
            } else if (tn__random_below(&random, 5) == 0) {
                request_as_model(&once, 1 + tn__random_below(&random, slot), 1, slot);
            } else {
                uint64_t sequence = known->sequence + 2 - tn__random_below(&random, 3);
                request_as_model(&once, known->client, sequence != 0 ? sequence : 1, slot);
            }
            model_evict(clients_max, bytes_max);
            assert_int_equal(once.count, model_count);
            assert_int_equal(once.bytes, model_bytes());
            tn__once_check(&once);
        }
        tn__once_free(&once);
        assert_int_equal(blocks, 0);
    }
}

/* ---- One by one ------------------------------------------------------------------------------ */

static void N4_the_client_that_was_idle_the_longest_is_evicted_and_refused(void **state)
{
    (void)state;
    struct tn__once once;
    tn__once_init(&once, &memory, 3, 1000);
    for (uint64_t slot = 1; slot <= 3; slot++) {
        register_client(&once, slot);
    }
    assert_int_equal(request(&once, 1, 1, 4, 8), TN__ONCE_NEW);
    register_client(&once, 5);
    assert_int_equal(request(&once, 2, 1, 6, 8), TN__ONCE_REFUSED); /* its first request of all */
    assert_int_equal(request(&once, 1, 1, 6, 8), TN__ONCE_REPEATED);
    register_client(&once, 7);
    assert_int_equal(request(&once, 3, 1, 8, 8), TN__ONCE_REFUSED);
    register_client(&once, 9); /* a repeated request does not count: 1 was idle since slot 4 */
    assert_int_equal(request(&once, 1, 1, 10, 8), TN__ONCE_REFUSED);
    assert_int_equal(request(&once, 1, 2, 10, 8), TN__ONCE_REFUSED);
    tn__once_free(&once);
}

/* One member has all results. The other has restarted, and knows none. */
static void N4_members_keep_the_same_clients_whatever_results_they_know(void **state)
{
    (void)state;
    struct tn__once tables[2];
    for (uint32_t i = 0; i < 2; i++) {
        tn__once_init(&tables[i], &memory, 30, 20);
        for (uint64_t slot = 1; slot < 20; slot += 2) {
            register_client(&tables[i], slot);
            assert_int_equal(request(&tables[i], slot, 1, slot + 1, i == 0 ? 8 : 0), TN__ONCE_NEW);
        }
        assert_int_equal(tables[i].count, 10);
        assert_int_equal(request(&tables[i], 1, 1, 21, 8), TN__ONCE_REPEATED);
        assert_int_equal(request(&tables[i], 1, 2, 21, 8), TN__ONCE_NEW);
        tn__once_free(&tables[i]);
    }
}

static void N4_chosen_ids_stay_for_ever_and_end_with_the_first_registration(void **state)
{
    (void)state;
    struct tn__once once;
    tn__once_init(&once, &memory, 2, 10);
    assert_int_equal(request(&once, 500, 2, 1, 8), TN__ONCE_REFUSED);
    assert_int_equal(request(&once, 500, 1, 1, 8), TN__ONCE_FIRST);
    assert_int_equal(request(&once, 600, 1, 2, 8), TN__ONCE_FIRST);
    assert_int_equal(request(&once, 700, 1, 3, 8), TN__ONCE_FULL);
    for (uint64_t slot = 4; slot < 10; slot += 2) {
        register_client(&once, slot);
        assert_int_equal(request(&once, slot, 1, slot + 1, 8), TN__ONCE_NEW);
        tn__once_check(&once);
    }
    assert_int_equal(request(&once, 4, 1, 10, 8), TN__ONCE_REFUSED); /* evicted, and not new */
    assert_int_equal(request(&once, 700, 1, 10, 8), TN__ONCE_REFUSED);
    assert_int_equal(request(&once, 500, 1, 10, 8), TN__ONCE_REPEATED);
    assert_int_equal(request(&once, 600, 2, 10, 8), TN__ONCE_NEW);
    assert_int_equal(once.count, 4);
    tn__once_free(&once);
}

static enum tn__once_verdict former_request(struct tn__once *once, uint64_t client,
                                            uint64_t sequence, uint64_t slot)
{
    const struct tn__once_result *kept;
    struct tn__once_result result = {0};
    enum tn__once_verdict verdict = tn__once_look_former(once, client, sequence, slot, &kept);
    if (verdict == TN__ONCE_FIRST) {
        assert_true(tn__once_reserve(once));
        tn__once_choose(once, client);
    }
    if (verdict == TN__ONCE_FIRST || verdict == TN__ONCE_NEW) {
        (void)tn__once_keep(once, client, sequence, slot, level, &result);
    }
    tn__once_check(once);
    return verdict;
}

static void N4_requests_of_c710730_evict_clients_as_that_release_did(void **state)
{
    (void)state;
    struct tn__once once;
    tn__once_init(&once, &memory, 2, 10);
    assert_int_equal(former_request(&once, 500, 1, 1), TN__ONCE_FIRST);
    assert_int_equal(former_request(&once, 600, 1, 2), TN__ONCE_FIRST);
    assert_int_equal(former_request(&once, 500, 1, 3), TN__ONCE_REPEATED);
    assert_int_equal(former_request(&once, 700, 1, 4), TN__ONCE_FIRST); /* 600 was idle longest */
    assert_int_equal(former_request(&once, 600, 2, 5), TN__ONCE_REFUSED);
    assert_int_equal(former_request(&once, 500, 2, 1000003), TN__ONCE_NEW);
    assert_int_equal(former_request(&once, 700, 1, 1000005), TN__ONCE_FIRST); /* idle too long */
    once.lacks_beginning = true;
    assert_int_equal(former_request(&once, 800, 7, 1000006), TN__ONCE_FIRST);
    assert_int_equal(former_request(&once, 800, 7, 1000007), TN__ONCE_REPEATED);
    tn__once_free(&once);
}

static void a_large_block_does_not_stay_with_a_small_result(void **state)
{
    (void)state;
    struct tn__once once;
    tn__once_init(&once, &memory, 3, 1000);
    register_client(&once, 1);
    struct tn__once_result result = {
        .bytes = allocate(NULL, NULL, 5000), .count = 5, .capacity = 5000};
    memcpy(result.bytes, "small", 5);
    const struct tn__once_result *kept = tn__once_keep(&once, 1, 1, 2, level, &result);
    assert_in_range(kept->capacity, 5, 100);
    assert_memory_equal(kept->bytes, "small", 5);
    tn__once_free(&once);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(N4_the_table_does_what_a_plain_array_does),
        cmocka_unit_test(N4_the_client_that_was_idle_the_longest_is_evicted_and_refused),
        cmocka_unit_test(N4_members_keep_the_same_clients_whatever_results_they_know),
        cmocka_unit_test(N4_chosen_ids_stay_for_ever_and_end_with_the_first_registration),
        cmocka_unit_test(N4_requests_of_c710730_evict_clients_as_that_release_did),
        cmocka_unit_test(a_large_block_does_not_stay_with_a_small_result),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
