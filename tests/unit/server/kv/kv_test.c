/* Puts, ranges, deletions, compaction and alarms: the rules of etcd's KV service, one by one. */
#include "kv_stage.h"

/* ---- Revisions ------------------------------------------------------------------------------- */

static void test_a_change_makes_one_revision_and_nothing_else_makes_one(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    assert_int_equal(revision_of(&stage), 1);
    assert_int_equal(put(&stage, "a", "1"), 2);
    assert_int_equal(put(&stage, "b", "1"), 3);
    assert_int_equal(put(&stage, "b", "1"), 4); /* an equal value, too */
    assert_int_equal(delete_range(&stage, "a", "z"), 2);
    assert_int_equal(revision_of(&stage), 5);
    assert_int_equal(delete_range(&stage, "a", "z"), 0);
    assert_int_equal(grant(&stage, 7, 10), 10);
    assert_int_equal(revision_of(&stage), 5);
    assert_int_equal(stage.changes, 6);
    stage_close(&stage);
}

static void assert_pair(const struct tn__etcd_pair *pair, const char *key, const char *value,
                        int64_t create, int64_t mod, int64_t version)
{
    assert_non_null(pair);
    assert_true(is_text(pair->key, key));
    assert_true(is_text(pair->value, value));
    assert_int_equal(pair->create_revision, create);
    assert_int_equal(pair->mod_revision, mod);
    assert_int_equal(pair->version, version);
}

static void test_a_deleted_key_begins_anew(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    put(&stage, "a", "1");
    put(&stage, "a", "2");
    struct tn__etcd_range_request request = {.key = text("a")};
    struct tn__etcd_range_response response;
    assert_int_equal(range(&stage, &request, &response), NONE);
    assert_int_equal(response.count, 1);
    assert_pair(&response.kvs.at[0], "a", "2", 2, 3, 2);
    delete_range(&stage, "a", "");
    assert_int_equal(range(&stage, &request, &response), NONE);
    assert_int_equal(response.count, 0);
    put(&stage, "a", "3");
    assert_int_equal(range(&stage, &request, &response), NONE);
    assert_pair(&response.kvs.at[0], "a", "3", 5, 5, 1);
    request.revision = 3;
    assert_int_equal(range(&stage, &request, &response), NONE);
    assert_pair(&response.kvs.at[0], "a", "2", 2, 3, 2);
    assert_int_equal(response.header->revision, 5); /* the present one, not the one asked for */
    request.revision = 4;
    assert_int_equal(range(&stage, &request, &response), NONE);
    assert_int_equal(response.count, 0);
    stage_close(&stage);
}

/* ---- Puts and deletions ---------------------------------------------------------------------- */

static void test_a_put_returns_the_pair_before_if_there_was_one(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    struct tn__etcd_put_request request = {.key = text("a"), .value = text("1"), .prev_kv = true};
    struct tn__etcd_put_response response;
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &response), NONE);
    assert_null(response.prev_kv);
    request.value = text("2");
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &response), NONE);
    assert_pair(response.prev_kv, "a", "1", 2, 2, 1);
    stage_close(&stage);
}

static void test_a_put_can_keep_the_value_or_the_lease(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    grant(&stage, 7, 10);
    grant(&stage, 8, 10);
    put_leased(&stage, "a", "1", 7);
    struct tn__etcd_put_request request = {.key = text("a"), .lease = 8, .ignore_value = true};
    struct tn__etcd_put_response response;
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &response), NONE);
    struct tn__etcd_range_request read = {.key = text("a")};
    struct tn__etcd_range_response found;
    range(&stage, &read, &found);
    assert_pair(&found.kvs.at[0], "a", "1", 2, 3, 2);
    assert_int_equal(found.kvs.at[0].lease, 8);
    request =
        (struct tn__etcd_put_request){.key = text("a"), .value = text("2"), .ignore_lease = true};
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &response), NONE);
    range(&stage, &read, &found);
    assert_pair(&found.kvs.at[0], "a", "2", 2, 4, 3);
    assert_int_equal(found.kvs.at[0].lease, 8);
    put(&stage, "a", "3");
    range(&stage, &read, &found);
    assert_int_equal(found.kvs.at[0].lease, 0);
    stage_close(&stage);
}

static void test_a_put_that_is_wrong_changes_nothing(void **state)
{
    (void)state;
    static const struct {
        struct tn__etcd_put_request request;
        enum tn__etcd_error error;
    } cases[] = {
        {{.value = {(const uint8_t *)"1", 1}}, TN_ETCD_ERROR_EMPTY_KEY},
        {{.key = {(const uint8_t *)"a", 1}, .lease = 9}, TN_ETCD_ERROR_LEASE_NOT_FOUND},
        {{.key = {(const uint8_t *)"b", 1}, .ignore_value = true}, TN_ETCD_ERROR_KEY_NOT_FOUND},
        {{.key = {(const uint8_t *)"b", 1}, .ignore_lease = true}, TN_ETCD_ERROR_KEY_NOT_FOUND},
        {{.key = {(const uint8_t *)"a", 1},
          .value = {(const uint8_t *)"1", 1},
          .ignore_value = true},
         TN_ETCD_ERROR_VALUE_PROVIDED},
        {{.key = {(const uint8_t *)"a", 1}, .lease = 7, .ignore_lease = true},
         TN_ETCD_ERROR_LEASE_PROVIDED},
    };
    struct stage stage;
    stage_open(&stage);
    grant(&stage, 7, 10);
    put(&stage, "a", "1");
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct tn__etcd_put_response response;
        assert_int_equal(stage_run(&stage, TN_KV_PUT, &cases[i].request, &response),
                         cases[i].error);
        assert_int_equal(revision_of(&stage), 2);
    }
    stage_close(&stage);
}

static void test_a_deletion_returns_the_pairs_before(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    put(&stage, "a", "1");
    put(&stage, "b", "2");
    put(&stage, "c", "3");
    struct tn__etcd_delete_range_request request = {
        .key = text("a"), .range_end = text("c"), .prev_kv = true};
    struct tn__etcd_delete_range_response response;
    assert_int_equal(stage_run(&stage, TN_KV_DELETE_RANGE, &request, &response), NONE);
    assert_int_equal(response.deleted, 2);
    assert_int_equal(response.prev_kvs.count, 2);
    assert_pair(&response.prev_kvs.at[1], "b", "2", 3, 3, 1);
    request.key = text("");
    assert_int_equal(stage_run(&stage, TN_KV_DELETE_RANGE, &request, &response),
                     TN_ETCD_ERROR_EMPTY_KEY);
    stage_close(&stage);
}

/* ---- Ranges ---------------------------------------------------------------------------------- */

struct range_case {
    struct tn__etcd_range_request request;
    const char *keys; /* of the response, one letter each */
    int64_t count;
    bool more;
};

#define A .key = {(const uint8_t *)"a", 1}
#define ALL .key = {(const uint8_t *)"", 1}, .range_end = {(const uint8_t *)"", 1}

/* Keys a to e; values 5 to 1; a and c were written again, so their modifications are the last. */
static const struct range_case range_cases[] = {
    {{A}, "a", 1, false},
    {{A, .range_end = {(const uint8_t *)"c", 1}}, "ab", 2, false},
    {{A, .range_end = {(const uint8_t *)"a", 1}}, "", 0, false}, /* an empty range is no error */
    {{.key = {(const uint8_t *)"c", 1}, .range_end = {(const uint8_t *)"a", 1}}, "", 0, false},
    {{.key = {(const uint8_t *)"c", 1}, .range_end = {(const uint8_t *)"", 1}}, "cde", 3, false},
    {{ALL}, "abcde", 5, false},
    {{ALL, .limit = 5}, "abcde", 5, false},
    {{ALL, .limit = 2}, "ab", 5, true},
    {{ALL, .limit = -1}, "abcde", 5, false},
    {{ALL, .count_only = true}, "", 5, false},
    {{ALL, .min_mod_revision = 7}, "ac", 5, false},
    {{ALL, .max_mod_revision = 5}, "bd", 5, false},
    {{ALL, .max_mod_revision = 5, .limit = 1}, "b", 5, true},
    {{ALL, .min_mod_revision = 7, .limit = 2},
     "ac",
     5,
     false}, /* `more` counts after the filters */
    {{ALL, .min_create_revision = 3, .max_create_revision = 4}, "bc", 5, false},
    {{ALL, .sort_order = TN_ETCD_SORT_DESCEND}, "edcba", 5, false},
    {{ALL, .sort_order = TN_ETCD_SORT_DESCEND, .limit = 2}, "ed", 5, true},
    {{ALL, .sort_target = TN_ETCD_SORT_MOD}, "bdeac", 5, false}, /* no order: ascending */
    {{ALL, .sort_target = TN_ETCD_SORT_MOD, .sort_order = TN_ETCD_SORT_DESCEND}, "caedb", 5, false},
    {{ALL, .sort_target = TN_ETCD_SORT_VALUE, .sort_order = TN_ETCD_SORT_ASCEND},
     "edcba",
     5,
     false},
    {{ALL, .sort_target = TN_ETCD_SORT_VERSION, .limit = 4}, "bdea", 5, true},
    {{ALL, .sort_target = TN_ETCD_SORT_CREATE, .limit = 1}, "a", 5, true},
    {{ALL, .revision = 4}, "abc", 3, false},
    {{ALL, .revision = 4, .sort_order = TN_ETCD_SORT_DESCEND, .limit = 1}, "c", 3, true},
};

static void fill(struct stage *stage)
{
    static const char *const pairs[] = {"a5", "b4", "c3", "d2", "e1", "a5", "c3"};
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        put(stage, (const char[]){pairs[i][0], 0}, pairs[i] + 1);
    }
}

static void check_range(struct stage *stage, const struct range_case *expected, uint32_t keys_max,
                        size_t bytes_max)
{
    struct tn__kv_scan *scan;
    struct tn__etcd_range_response part;
    char keys[8] = "";
    size_t count = 0;
    assert_int_equal(tn__kv_scan_begin(stage->kv, &expected->request, &scan), NONE);
    bool goes_on = true;
    for (uint32_t steps = 0; goes_on; steps++) {
        assert_true(steps < 20);
        goes_on = tn__kv_scan_next(scan, keys_max, bytes_max, &stage->arena, &part);
        for (size_t i = 0; i < part.kvs.count; i++) {
            keys[count++] = (char)part.kvs.at[i].key.at[0];
        }
    }
    assert_string_equal(keys, expected->keys);
    assert_int_equal(part.count, expected->count);
    assert_int_equal(part.more, expected->more);
    tn__kv_scan_free(scan);
}

static void test_a_range_is_filtered_then_sorted_then_limited(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    fill(&stage);
    for (size_t i = 0; i < sizeof(range_cases) / sizeof(range_cases[0]); i++) {
        check_range(&stage, &range_cases[i], UINT32_MAX, SIZE_MAX);
        check_range(&stage, &range_cases[i], 1, SIZE_MAX);
        check_range(&stage, &range_cases[i], 3, SIZE_MAX);
        check_range(&stage, &range_cases[i], UINT32_MAX, 1);
    }
    stage_close(&stage);
}

static void test_a_range_that_is_wrong_is_refused(void **state)
{
    (void)state;
    static const struct {
        struct tn__etcd_range_request request;
        enum tn__etcd_error error;
    } cases[] = {
        {{.limit = 1}, TN_ETCD_ERROR_EMPTY_KEY},
        {{A, .sort_order = 3}, TN_ETCD_ERROR_INVALID_SORT},
        {{A, .sort_target = 5}, TN_ETCD_ERROR_INVALID_SORT},
        {{A, .revision = 9}, TN_ETCD_ERROR_FUTURE_REVISION},
        {{A, .revision = 3}, TN_ETCD_ERROR_COMPACTED},
        {{A, .revision = 4}, TN_ETCD_ERROR_NONE}, /* the compacted revision itself */
        {{A, .revision = -1}, TN_ETCD_ERROR_NONE},
    };
    struct stage stage;
    stage_open(&stage);
    fill(&stage);
    assert_int_equal(compact(&stage, 4), NONE);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct tn__etcd_range_response response;
        assert_int_equal(range(&stage, &cases[i].request, &response), cases[i].error);
    }
    stage_close(&stage);
}

static void test_a_scan_sees_one_revision_while_keys_change(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    fill(&stage);
    struct tn__etcd_range_request request = {ALL, .keys_only = true};
    struct tn__etcd_range_response part;
    struct tn__kv_scan *scan;
    assert_int_equal(tn__kv_scan_begin(stage.kv, &request, &scan), NONE);
    assert_true(tn__kv_scan_next(scan, 2, SIZE_MAX, &stage.arena, &part));
    assert_int_equal(part.kvs.count, 2);
    assert_int_equal(part.kvs.at[0].value.count, 0);
    assert_int_equal(part.kvs.at[0].mod_revision, 7);
    assert_int_equal(part.header->revision, 8);
    assert_int_equal(delete_range(&stage, "a", "z"), 5);
    put(&stage, "cc", "new");
    assert_int_equal(compact(&stage, revision_of(&stage)), NONE);
    sweep(&stage);
    assert_false(tn__kv_scan_next(scan, 9, SIZE_MAX, &stage.arena, &part));
    assert_int_equal(part.kvs.count, 3);
    assert_true(is_text(part.kvs.at[0].key, "c"));
    assert_int_equal(part.count, 5);
    assert_int_equal(part.header->revision, 8);
    tn__kv_scan_free(scan);
    sweep(&stage);
    struct tn__kv_status status;
    tn__kv_status(stage.kv, &status);
    assert_int_equal(status.keys_count, 1);
    assert_int_equal(status.bytes, status.bytes_alive);
    stage_close(&stage);
}

/* ---- Compaction ------------------------------------------------------------------------------ */

static void test_a_compaction_keeps_the_last_version_of_each_key(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    assert_int_equal(compact(&stage, 2), TN_ETCD_ERROR_FUTURE_REVISION);
    assert_int_equal(compact(&stage, 0), NONE); /* once, on a store that was never compacted */
    assert_int_equal(compact(&stage, 0), TN_ETCD_ERROR_COMPACTED);
    for (int i = 0; i < 100; i++) {
        put(&stage, "a", "0123456789");
        put(&stage, "b", "0123456789");
    }
    struct tn__kv_status before;
    struct tn__kv_status after;
    tn__kv_status(stage.kv, &before);
    delete_range(&stage, "b", "");
    put(&stage, "c", "0123456789");
    assert_int_equal(compact(&stage, 203), NONE);
    assert_int_equal(compact(&stage, 203), TN_ETCD_ERROR_COMPACTED);
    assert_int_equal(compact(&stage, 204), TN_ETCD_ERROR_FUTURE_REVISION);
    sweep(&stage);
    tn__kv_status(stage.kv, &after);
    assert_int_equal(after.compacted, 203);
    assert_int_equal(after.keys_count, 2);
    assert_int_equal(after.bytes, after.bytes_alive);
    assert_int_equal(after.bytes, before.bytes_alive);
    stage_close(&stage);
}

static void test_the_hash_of_a_revision_outlives_compactions(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    uint32_t hashes[9] = {0};
    uint32_t hash;
    fill(&stage);
    for (int64_t revision = 1; revision <= 8; revision++) {
        assert_int_equal(tn__kv_hash(stage.kv, revision, &hashes[revision]), NONE);
        assert_int_not_equal(hashes[revision], hashes[revision - 1] + (revision == 1));
    }
    assert_int_equal(tn__kv_hash(stage.kv, 0, &hash), NONE);
    assert_int_equal(hash, hashes[8]);
    compact(&stage, 5);
    sweep(&stage);
    assert_int_equal(tn__kv_hash(stage.kv, 4, &hash), TN_ETCD_ERROR_COMPACTED);
    assert_int_equal(tn__kv_hash(stage.kv, 9, &hash), TN_ETCD_ERROR_FUTURE_REVISION);
    for (int64_t revision = 5; revision <= 8; revision++) {
        assert_int_equal(tn__kv_hash(stage.kv, revision, &hash), NONE);
        assert_int_equal(hash, hashes[revision]);
    }
    stage_close(&stage);
}

/* ---- Alarms and commands --------------------------------------------------------------------- */

static size_t alarm(struct stage *stage, uint32_t action, uint64_t member, uint32_t which)
{
    struct tn__etcd_alarm_request request = {action, member, which};
    struct tn__etcd_alarm_response response;
    assert_int_equal(stage_run(stage, TN_KV_ALARM, &request, &response), NONE);
    return response.alarms.count;
}

static void test_a_full_store_refuses_what_needs_space(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    put(&stage, "a", "1");
    assert_int_equal(alarm(&stage, TN_ETCD_ALARM_ACTIVATE, 3, TN_ETCD_ALARM_NOSPACE), 1);
    assert_int_equal(alarm(&stage, TN_ETCD_ALARM_ACTIVATE, 3, TN_ETCD_ALARM_NOSPACE), 1);
    assert_int_equal(alarm(&stage, TN_ETCD_ALARM_ACTIVATE, 4, TN_ETCD_ALARM_NOSPACE), 1);
    assert_int_equal(alarm(&stage, TN_ETCD_ALARM_GET, 0, TN_ETCD_ALARM_NONE), 2);
    struct tn__etcd_put_request request = {.key = text("a")};
    struct tn__etcd_put_response response;
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &response), TN_ETCD_ERROR_NO_SPACE);
    struct tn__etcd_lease_grant_request lease = {.id = 1};
    struct tn__etcd_lease_grant_response granted;
    assert_int_equal(stage_run(&stage, TN_KV_LEASE_GRANT, &lease, &granted),
                     TN_ETCD_ERROR_NO_SPACE);
    struct tn__etcd_request_op op = {.which = TN_ETCD_OP_PUT, .request_put = &request};
    struct tn__etcd_txn_request txn = {.failure = {&op, 1}}; /* in a branch that is not taken */
    struct tn__etcd_txn_response done;
    assert_int_equal(stage_run(&stage, TN_KV_TXN, &txn, &done), TN_ETCD_ERROR_NO_SPACE);
    assert_int_equal(delete_range(&stage, "a", ""), 1);
    assert_int_equal(compact(&stage, 3), NONE);
    assert_int_equal(alarm(&stage, TN_ETCD_ALARM_DEACTIVATE, 3, TN_ETCD_ALARM_NOSPACE), 1);
    struct tn__kv_status status;
    tn__kv_status(stage.kv, &status);
    assert_true(status.no_space);
    assert_int_equal(alarm(&stage, TN_ETCD_ALARM_DEACTIVATE, 0, TN_ETCD_ALARM_NONE), 1);
    assert_int_equal(put(&stage, "a", "1"), 4);
    stage_close(&stage);
}

static void test_a_full_store_allows_only_a_forced_unlock(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    grant(&stage, 7, 60);
    put_leased(&stage, "a", "1", 7);
    alarm(&stage, TN_ETCD_ALARM_ACTIVATE, 3, TN_ETCD_ALARM_NOSPACE);
    enum { OLD_LEVEL, VALUE, LEASE, KEY, VERSION, RELATION, NO_LEASE, FAILURE, FIRST, REPEATED };
    for (int variant = OLD_LEVEL; variant <= REPEATED; variant++) {
        struct tn__etcd_put_request request = {.key = text(variant == KEY ? "b" : "a"),
                                               .ignore_value = variant != VALUE,
                                               .ignore_lease = variant != LEASE};
        struct tn__etcd_compare compares[] = {
            {variant == RELATION ? TN_ETCD_GREATER : TN_ETCD_EQUAL, TN_ETCD_COMPARE_VERSION,
             text("a"), .which = 4, .version = variant == VERSION ? 2 : variant != RELATION},
            {TN_ETCD_EQUAL, TN_ETCD_COMPARE_LEASE, text("a"), .which = 8,
             .lease = variant == NO_LEASE ? 0 : 7},
        };
        struct tn__etcd_request_op op = {.which = TN_ETCD_OP_PUT, .request_put = &request};
        struct tn__etcd_txn_request txn = {
            .compare = {compares, 2}, .success = {&op, 1}, .failure = {&op, variant == FAILURE}};
        struct tn__etcd_txn_response done = {0};
        stage.level = variant == OLD_LEVEL ? 5 : 6;
        assert_int_equal(stage_run(&stage, TN_KV_TXN, &txn, &done),
                         variant < FIRST ? TN_ETCD_ERROR_NO_SPACE : NONE);
        assert_int_equal(done.succeeded, variant == FIRST);
    }
    stage_close(&stage);
}

static void test_a_corrupt_cluster_does_nothing(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    alarm(&stage, TN_ETCD_ALARM_ACTIVATE, 3, TN_ETCD_ALARM_CORRUPT);
    struct tn__etcd_put_request request = {.key = text("a")};
    struct tn__etcd_put_response response;
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &response), TN_ETCD_ERROR_CORRUPT);
    struct tn__etcd_range_request read = {A};
    struct tn__etcd_range_response found;
    assert_int_equal(range(&stage, &read, &found), TN_ETCD_ERROR_CORRUPT);
    alarm(&stage, TN_ETCD_ALARM_DEACTIVATE, 3, TN_ETCD_ALARM_CORRUPT);
    assert_int_equal(put(&stage, "a", "1"), 2);
    stage_close(&stage);
}

static void test_a_recovery_raises_a_corrupt_store_from_level_6_on(void **state)
{
    (void)state;
    struct stage stage;
    struct tn__kv_status status;
    const uint8_t raise = TN_KV_RAISE;
    stage_open(&stage);
    alarm(&stage, TN_ETCD_ALARM_ACTIVATE, 3, TN_ETCD_ALARM_CORRUPT);
    for (stage.level = 5; stage.level <= 6; stage.level++) {
        stage_execute(&stage, &raise, 1);
        tn__kv_status(stage.kv, &status);
        assert_int_equal(status.revision, stage.level == 5 ? 1 : 1 + TN_KV_RAISED);
        assert_true(status.corrupt);
    }
    stage_close(&stage);
}

static void test_a_raise_follows_the_level_of_its_entry(void **state)
{
    (void)state;
    const uint8_t raise = TN_KV_RAISE;
    const struct {
        uint32_t level;
        int64_t revision;
        int64_t jump;
    } rows[] = {{5, 1LL << 44, TN_KV_RAISED},
                {6, (1LL << 44) - 1, TN_KV_RAISED},
                {6, 1LL << 44, 1},
                {7, (1LL << 40) - 1, TN_KV_RAISED},
                {7, 1LL << 40, 1},
                {7, 1LL << 48, 1}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct stage stage;
        struct tn__kv_status status;
        stage_open(&stage);
        stage.level = rows[i].level;
        tn__kv_raise(stage.kv, rows[i].revision - 1);
        stage_execute(&stage, &raise, 1);
        tn__kv_status(stage.kv, &status);
        assert_int_equal(status.revision, rows[i].revision + rows[i].jump);
        stage_close(&stage);
    }
}

static void test_bytes_that_are_no_command_change_nothing(void **state)
{
    (void)state;
    static const char *const commands[] = {"", "\x01\x0a\x05x", "\x03\x12\x7f"};
    struct stage stage;
    stage_open(&stage);
    for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
        struct tn__etcd_put_response response;
        size_t count = strlen(commands[i]);
        assert_int_equal(stage_execute_at(&stage, 2, commands[i], count),
                         count == 0 ? TN_EXECUTE_UNKNOWN : TN_EXECUTED);
        assert_int_equal(stage_execute_at(&stage, 1, commands[i], count), TN_EXECUTED);
        assert_int_equal(tn__kv_result(TN_KV_PUT, stage.result.bytes, stage.result.length,
                                       &stage.arena, &response),
                         TN_ETCD_ERROR_CORRUPT);
    }
    assert_int_equal(revision_of(&stage), 1);
    stage_close(&stage);
}

static void test_an_unknown_command_or_field_is_not_executed(void **state)
{
    (void)state;
    static const char *const commands[] = {
        "\x63", "\x01\x0a\x01k\x78\x01",         /* a put with field 15 */
        "\x03\x12\x07\x12\x05\x0a\x01k\x78\x01", /* the same in a transaction */
        "\x03\x12\x05\x7a\x03\x0a\x01k",         /* an unknown operation */
    };
    struct stage stage;
    stage_open(&stage);
    for (uint32_t level = 1; level <= TN_FEATURE_LEVEL; level++) {
        for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
            assert_int_equal(stage_execute_at(&stage, level, commands[i], strlen(commands[i])),
                             TN_EXECUTE_UNKNOWN);
        }
    }
    assert_int_equal(revision_of(&stage), 1);
    stage_close(&stage);
}

static void test_an_unknown_enum_value_is_executed_only_if_it_is_a_clients(void **state)
{
    (void)state;
    static const char unmarked[] = "\x09\x08\x01\x10\x03\x18\x09"; /* member 3 raises alarm 9 */
    const struct tn__etcd_alarm_request request = {
        .action = TN_ETCD_ALARM_DEACTIVATE, .member_id = 3, .alarm = 9};
    struct tn__etcd_alarm_response response;
    struct stage stage;
    stage_open(&stage);
    assert_int_equal(stage_execute_at(&stage, 2, unmarked, strlen(unmarked)), TN_EXECUTE_UNKNOWN);
    assert_int_equal(stage_execute_at(&stage, 1, unmarked, strlen(unmarked)), TN_EXECUTED);
    assert_int_equal(stage_run(&stage, TN_KV_ALARM, &request, &response), TN_ETCD_ERROR_NONE);
    assert_int_equal(response.alarms.count, 1);
    assert_int_equal(response.alarms.at[0].alarm, 9);
    stage_close(&stage);
}

static void test_a_long_result_goes_to_the_caller_that_waits(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    size_t length = TN_RESULT_BYTES_MAX + 1;
    uint8_t *value = tn__arena_take(&stage.arena, length);
    struct tn__etcd_put_request request = {.key = text("a"), .value = {value, length}};
    struct tn__etcd_put_response response;
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &response), NONE);
    request.prev_kv = true;
    /* At the other members. */
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &response), TN_ETCD_ERROR_TIMEOUT);
    struct tn__kv_long_result to = {.memory = &memory};
    stage.long_result = &to;
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &response), TN_ETCD_ERROR_TIMEOUT);
    assert_int_equal(
        tn__kv_result(TN_KV_PUT, to.bytes.bytes, to.bytes.length, &stage.arena, &response), NONE);
    assert_int_equal(response.prev_kv->value.count, length);
    assert_int_equal(response.prev_kv->version, 2);
    buffer_free(&to.bytes);
    stage_close(&stage);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_change_makes_one_revision_and_nothing_else_makes_one),
        cmocka_unit_test(test_a_deleted_key_begins_anew),
        cmocka_unit_test(test_a_put_returns_the_pair_before_if_there_was_one),
        cmocka_unit_test(test_a_put_can_keep_the_value_or_the_lease),
        cmocka_unit_test(test_a_put_that_is_wrong_changes_nothing),
        cmocka_unit_test(test_a_deletion_returns_the_pairs_before),
        cmocka_unit_test(test_a_range_is_filtered_then_sorted_then_limited),
        cmocka_unit_test(test_a_range_that_is_wrong_is_refused),
        cmocka_unit_test(test_a_scan_sees_one_revision_while_keys_change),
        cmocka_unit_test(test_a_compaction_keeps_the_last_version_of_each_key),
        cmocka_unit_test(test_the_hash_of_a_revision_outlives_compactions),
        cmocka_unit_test(test_a_full_store_refuses_what_needs_space),
        cmocka_unit_test(test_a_full_store_allows_only_a_forced_unlock),
        cmocka_unit_test(test_a_corrupt_cluster_does_nothing),
        cmocka_unit_test(test_a_recovery_raises_a_corrupt_store_from_level_6_on),
        cmocka_unit_test(test_a_raise_follows_the_level_of_its_entry),
        cmocka_unit_test(test_bytes_that_are_no_command_change_nothing),
        cmocka_unit_test(test_an_unknown_command_or_field_is_not_executed),
        cmocka_unit_test(test_an_unknown_enum_value_is_executed_only_if_it_is_a_clients),
        cmocka_unit_test(test_a_long_result_goes_to_the_caller_that_waits),
    };
    return cmocka_run_group_tests(tests, NULL, no_block_is_lost);
}
