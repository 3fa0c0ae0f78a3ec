/* Watching: what a watcher gets, in which pieces, and what a compaction leaves. */
#include "kv_stage.h"

#include <stdio.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct tn__kv_watcher watch(const struct stage *stage, const char *key, const char *end,
                                   int64_t start)
{
    struct tn__etcd_watch_create_request request = {
        .key = text(key), .range_end = text(end), .start_revision = start};
    struct tn__kv_watcher watcher;
    tn__kv_watch_begin(stage->kv, &watcher, &request);
    return watcher;
}

/* The next events as text: "a4 -b5" is a put of a at 4 and a deletion of b at 5; '<' and a value
 * follow if the event has the pair before. */
static enum tn__kv_watch_outcome next(struct stage *stage, struct tn__kv_watcher *watcher,
                                      uint32_t looks_max, size_t bytes_max, char events[128])
{
    struct tn__etcd_watch_response response;
    enum tn__kv_watch_outcome outcome =
        tn__kv_watch_next(stage->kv, watcher, looks_max, bytes_max, &stage->arena, &response);
    int length = 0;
    events[0] = 0;
    for (size_t i = 0; i < response.events.count; i++) {
        const struct tn__etcd_event *event = &response.events.at[i];
        const struct tn__etcd_pair *before = event->prev_kv;
        length +=
            snprintf(events + length, 128 - (size_t)length, "%s%s%.*s%d%s%.*s", i > 0 ? " " : "",
                     event->type == TN_ETCD_DELETE ? "-" : "", (int)event->kv->key.count,
                     (const char *)event->kv->key.at, (int)event->kv->mod_revision,
                     before != NULL ? "<" : "", before != NULL ? (int)before->value.count : 0,
                     before != NULL ? (const char *)before->value.at : "");
        assert_in_range(length, 1, 127);
        assert_true(event->kv->mod_revision <= response.header->revision);
        assert_true(event->type == TN_ETCD_PUT || event->kv->create_revision == 0);
    }
    return outcome;
}

#define assert_next(watcher, outcome, expected)                                                    \
    do {                                                                                           \
        char events[128];                                                                          \
        assert_int_equal(next(&stage, watcher, UINT32_MAX, SIZE_MAX, events), outcome);            \
        assert_string_equal(events, expected);                                                     \
    } while (0)

static void fill(struct stage *stage)
{
    put(stage, "a", "one");        /* 2 */
    put(stage, "b", "two");        /* 3 */
    put(stage, "a", "three");      /* 4 */
    delete_range(stage, "a", "c"); /* 5 */
    put(stage, "a", "four");       /* 6 */
}

static void test_a_watcher_gets_history_then_what_comes(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    fill(&stage);
    struct tn__kv_watcher all = watch(&stage, "a", "z", 3);
    struct tn__kv_watcher live = watch(&stage, "a", "z", 0);
    struct tn__kv_watcher later = watch(&stage, "a", "z", 8);
    struct tn__kv_watcher one = watch(&stage, "b", "", 1);
    assert_next(&all, TN_KV_WATCH_EVENTS, "b3 a4 -a5 -b5 a6");
    assert_next(&all, TN_KV_WATCH_SYNCED, "");
    assert_next(&live, TN_KV_WATCH_SYNCED, "");
    assert_next(&one, TN_KV_WATCH_EVENTS, "b3 -b5");
    put(&stage, "b", "");
    assert_next(&all, TN_KV_WATCH_EVENTS, "b7");
    assert_next(&live, TN_KV_WATCH_EVENTS, "b7");
    assert_next(&later, TN_KV_WATCH_SYNCED, "");
    assert_next(&one, TN_KV_WATCH_EVENTS, "b7");
    put(&stage, "c", "");
    assert_next(&later, TN_KV_WATCH_EVENTS, "c8");
    assert_next(&one, TN_KV_WATCH_SYNCED, "");
    stage_close(&stage);
}

static void test_an_empty_key_begins_with_the_first_one(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    fill(&stage);
    struct tn__kv_watcher watcher = watch(&stage, "", "", 3);
    watcher.range_end = (struct tn__span){(const uint8_t *)"", 1};
    assert_next(&watcher, TN_KV_WATCH_EVENTS, "b3 a4 -a5 -b5 a6");
    stage_close(&stage);
}

static void test_filters_and_the_pair_before(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    fill(&stage);
    uint32_t filters[] = {TN_ETCD_NOPUT, TN_ETCD_NODELETE};
    struct tn__etcd_watch_create_request request = {
        .key = text("a"), .start_revision = 1, .filters = {filters, 1}, .prev_kv = true};
    struct tn__kv_watcher watcher;
    tn__kv_watch_begin(stage.kv, &watcher, &request);
    assert_next(&watcher, TN_KV_WATCH_EVENTS, "-a5<three");
    request.filters.at = filters + 1;
    tn__kv_watch_begin(stage.kv, &watcher, &request);
    assert_next(&watcher, TN_KV_WATCH_EVENTS, "a2 a4<one a6");
    request.filters.at = filters;
    request.filters.count = 2;
    tn__kv_watch_begin(stage.kv, &watcher, &request);
    assert_next(&watcher, TN_KV_WATCH_SYNCED, "");
    stage_close(&stage);
}

static void test_a_revision_is_never_divided(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    fill(&stage);
    char events[128];
    struct tn__kv_watcher watcher = watch(&stage, "a", "z", 1);
    static const char *const pieces[] = {"a2", "b3", "a4", "-a5 -b5", "a6"};
    for (size_t i = 0; i < COUNT(pieces); i++) {
        assert_int_equal(next(&stage, &watcher, 1, SIZE_MAX, events), TN_KV_WATCH_EVENTS);
        assert_string_equal(events, pieces[i]);
    }
    watcher = watch(&stage, "a", "z", 1);
    for (size_t i = 0; i < COUNT(pieces); i++) {
        assert_int_equal(next(&stage, &watcher, UINT32_MAX, 1, events), TN_KV_WATCH_EVENTS);
        assert_string_equal(events, pieces[i]);
    }
    watcher = watch(&stage, "c", "", 1);
    assert_int_equal(next(&stage, &watcher, 3, SIZE_MAX, events), TN_KV_WATCH_BEHIND);
    assert_int_equal(next(&stage, &watcher, 3, SIZE_MAX, events), TN_KV_WATCH_SYNCED);
    stage_close(&stage);
}

static void test_a_deletion_at_the_compacted_revision_is_seen(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    fill(&stage);
    struct tn__kv_watcher behind = watch(&stage, "a", "z", 4);
    struct tn__kv_watcher synced = watch(&stage, "x", "", 1);
    assert_next(&synced, TN_KV_WATCH_SYNCED, "");
    assert_int_equal(compact(&stage, 5), NONE);
    struct tn__kv_watcher exact = watch(&stage, "a", "z", 5);
    for (int swept = 0; swept < 2; swept++) {
        struct tn__kv_watcher watcher = exact;
        watcher.prev_kv = true; /* what was deleted is compacted, freed or not */
        assert_next(&watcher, TN_KV_WATCH_EVENTS, "-a5 -b5 a6");
        watcher = behind;
        struct tn__etcd_watch_response response;
        assert_int_equal(tn__kv_watch_next(stage.kv, &watcher, 9, 9, &stage.arena, &response),
                         TN_KV_WATCH_COMPACTED);
        assert_true(response.canceled);
        assert_int_equal(response.compact_revision, 5);
        sweep(&stage);
    }
    compact(&stage, 6);
    put(&stage, "x", "");
    assert_next(&synced, TN_KV_WATCH_EVENTS, "x7");
    assert_next(&exact, TN_KV_WATCH_COMPACTED, "");
    stage_close(&stage);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_watcher_gets_history_then_what_comes),
        cmocka_unit_test(test_an_empty_key_begins_with_the_first_one),
        cmocka_unit_test(test_filters_and_the_pair_before),
        cmocka_unit_test(test_a_revision_is_never_divided),
        cmocka_unit_test(test_a_deletion_at_the_compacted_revision_is_seen),
    };
    return cmocka_run_group_tests(tests, NULL, no_block_is_lost);
}
