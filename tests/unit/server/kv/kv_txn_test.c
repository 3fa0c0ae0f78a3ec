/* Transactions: compares, the order of the operations, and what is refused before anything runs. */
#include "kv_stage.h"

#include <stdio.h>

#define SPAN(characters)                                                                           \
    {                                                                                              \
        (const uint8_t *)(characters), sizeof(characters) - 1                                      \
    }
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* ---- Building requests ----------------------------------------------------------------------- */

/* Requests of one operation, from the stage's arena. */
static struct tn__etcd_request_op put_op(struct stage *stage, const char *key, const char *value)
{
    struct tn__etcd_put_request *request = tn__arena_take(&stage->arena, sizeof(*request));
    *request = (struct tn__etcd_put_request){.key = text(key), .value = text(value)};
    return (struct tn__etcd_request_op){.which = TN_ETCD_OP_PUT, .request_put = request};
}

static struct tn__etcd_request_op delete_op(struct stage *stage, const char *key, const char *end)
{
    struct tn__etcd_delete_range_request *request = tn__arena_take(&stage->arena, sizeof(*request));
    *request = (struct tn__etcd_delete_range_request){.key = text(key), .range_end = text(end)};
    return (struct tn__etcd_request_op){.which = TN_ETCD_OP_DELETE_RANGE,
                                        .request_delete_range = request};
}

static struct tn__etcd_request_op range_op(struct stage *stage, const char *key, int64_t revision)
{
    struct tn__etcd_range_request *request = tn__arena_take(&stage->arena, sizeof(*request));
    *request = (struct tn__etcd_range_request){.key = text(key), .revision = revision};
    return (struct tn__etcd_request_op){.which = TN_ETCD_OP_RANGE, .request_range = request};
}

static struct tn__etcd_request_op *ops_of(struct stage *stage, size_t count,
                                          const struct tn__etcd_request_op *ops)
{
    struct tn__etcd_request_op *copy = tn__arena_take(&stage->arena, count * sizeof(*ops) + 1);
    return count > 0 ? memcpy(copy, ops, count * sizeof(*ops)) : copy;
}

/* An inner transaction. Its compare holds if the key exists. */
static struct tn__etcd_request_op txn_op(struct stage *stage, const char *key, size_t success_count,
                                         const struct tn__etcd_request_op *success,
                                         size_t failure_count,
                                         const struct tn__etcd_request_op *failure)
{
    struct tn__etcd_txn_request *request = tn__arena_take(&stage->arena, sizeof(*request));
    struct tn__etcd_compare *compare = tn__arena_take(&stage->arena, sizeof(*compare));
    *compare = (struct tn__etcd_compare){
        .result = TN_ETCD_GREATER, .target = TN_ETCD_COMPARE_VERSION, .key = text(key)};
    request->compare.at = compare;
    request->compare.count = 1;
    request->success.at = ops_of(stage, success_count, success);
    request->success.count = success_count;
    request->failure.at = ops_of(stage, failure_count, failure);
    request->failure.count = failure_count;
    return (struct tn__etcd_request_op){.which = TN_ETCD_OP_TXN, .request_txn = request};
}

static enum tn__etcd_error run_ops(struct stage *stage, size_t count,
                                   struct tn__etcd_request_op *ops,
                                   struct tn__etcd_txn_response *response)
{
    struct tn__etcd_txn_request request = {.success = {ops, count}};
    return stage_run(stage, TN_KV_TXN, &request, response);
}

static void a_put_in_the_deepest_transaction_is_answered(void **state)
{
    (void)state;
    struct stage stage;
    struct tn__etcd_txn_response response;
    stage_open(&stage);
    struct tn__etcd_request_op op = put_op(&stage, "k", "v");
    for (uint32_t level = 0; level < 49; level++) {
        op = txn_op(&stage, "none", 0, NULL, 1, &op);
    }
    assert_int_equal(run_ops(&stage, 1, &op, &response), NONE);
    assert_int_equal(response.header->revision, 2);
    stage_close(&stage);
}

/* ---- Compares -------------------------------------------------------------------------------- */

struct compare_case {
    struct tn__etcd_compare compare;
    bool holds;
};

#define KEY(letter) .key = SPAN(letter)
#define UP_TO(letter) .range_end = SPAN(letter)

/* a: version 2, created at 2, modified at 4, value "m", lease 7. b: version 1, at 3, value "n". */
static const struct compare_case compare_cases[] = {
    {{KEY("a"), .target = TN_ETCD_COMPARE_VERSION, .version = 2}, true},
    {{KEY("a"), .target = TN_ETCD_COMPARE_VERSION, .version = 2, .result = TN_ETCD_NOT_EQUAL},
     false},
    {{KEY("a"), .target = TN_ETCD_COMPARE_VERSION, .version = 1, .result = TN_ETCD_GREATER}, true},
    {{KEY("a"), .target = TN_ETCD_COMPARE_VERSION, .version = 2, .result = TN_ETCD_GREATER}, false},
    {{KEY("a"), .target = TN_ETCD_COMPARE_VERSION, .version = 2, .result = TN_ETCD_LESS}, false},
    {{KEY("a"), .target = TN_ETCD_COMPARE_CREATE, .create_revision = 2}, true},
    {{KEY("a"), .target = TN_ETCD_COMPARE_MOD, .mod_revision = 4}, true},
    {{KEY("a"), .target = TN_ETCD_COMPARE_LEASE, .lease = 7}, true},
    {{KEY("a"), .target = TN_ETCD_COMPARE_VALUE, .value = SPAN("m")}, true},
    {{KEY("a"), .target = TN_ETCD_COMPARE_VALUE, .value = SPAN("mm"), .result = TN_ETCD_LESS},
     true},
    {{KEY("x"), .target = TN_ETCD_COMPARE_VERSION}, true}, /* a missing key counts as 0 */
    {{KEY("x"), .target = TN_ETCD_COMPARE_CREATE}, true},
    {{KEY("x"), .target = TN_ETCD_COMPARE_MOD}, true},
    {{KEY("x"), .target = TN_ETCD_COMPARE_LEASE}, true},
    {{KEY("x"), .target = TN_ETCD_COMPARE_VALUE}, false}, /* but it has no value */
    {{KEY("x"), .target = TN_ETCD_COMPARE_VALUE, .result = TN_ETCD_NOT_EQUAL}, false},
    {{KEY("a"), UP_TO("c"), .target = TN_ETCD_COMPARE_MOD, .mod_revision = 2,
      .result = TN_ETCD_GREATER},
     true}, /* for each key of the range */
    {{KEY("a"), UP_TO("c"), .target = TN_ETCD_COMPARE_MOD, .mod_revision = 3,
      .result = TN_ETCD_GREATER},
     false},
    {{KEY("c"), UP_TO("z"), .target = TN_ETCD_COMPARE_CREATE}, true}, /* no key in the range */
    {{KEY("c"), UP_TO("z"), .target = TN_ETCD_COMPARE_VALUE}, false},
};

static void test_a_compare_reads_each_target(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    grant(&stage, 7, 10);
    put(&stage, "a", "k");
    put(&stage, "b", "n");
    put_leased(&stage, "a", "m", 7);
    for (size_t i = 0; i < COUNT(compare_cases); i++) {
        struct tn__etcd_compare compare = compare_cases[i].compare;
        compare.which = 4 + compare.target;
        struct tn__etcd_txn_request request = {.compare = {&compare, 1}};
        struct tn__etcd_txn_response response;
        assert_int_equal(stage_run(&stage, TN_KV_TXN, &request, &response), NONE);
        assert_int_equal(response.succeeded, compare_cases[i].holds);
        assert_int_equal(response.header->revision, 4);
        struct tn__etcd_compare both[] = {compare, compare};
        request.compare.at = both;
        request.compare.count = 2;
        assert_int_equal(read_txn(stage.kv, &request, 1, &stage.arena, &response), NONE);
        assert_int_equal(response.succeeded, compare_cases[i].holds);
    }
    stage_close(&stage);
}

/* ---- Running --------------------------------------------------------------------------------- */

static void test_later_operations_see_earlier_ones_in_one_revision(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    put(&stage, "a", "1");
    struct tn__etcd_request_op ops[] = {
        range_op(&stage, "b", 0), put_op(&stage, "b", "2"),   range_op(&stage, "b", 0),
        range_op(&stage, "b", 2), delete_op(&stage, "a", ""), delete_op(&stage, "a", "b"),
        put_op(&stage, "c", "3"),
    };
    struct tn__etcd_txn_response response;
    assert_int_equal(run_ops(&stage, COUNT(ops), ops, &response), NONE);
    assert_true(response.succeeded);
    assert_int_equal(response.header->revision, 3);
    assert_int_equal(revision_of(&stage), 3);
    assert_int_equal(response.responses.count, COUNT(ops));
    const struct tn__etcd_response_op *done = response.responses.at;
    assert_int_equal(done[0].response_range->count, 0);
    assert_int_equal(done[0].response_range->header->revision, 2);
    assert_int_equal(done[1].response_put->header->revision, 3);
    assert_int_equal(done[2].response_range->count, 1);
    assert_int_equal(done[2].response_range->header->revision, 3);
    assert_int_equal(done[3].response_range->count, 0); /* the revision before */
    assert_int_equal(done[4].response_delete_range->deleted, 1);
    assert_int_equal(done[5].response_delete_range->deleted, 0);
    stage_close(&stage);
}

static void test_inner_compares_read_the_state_before_all_operations(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    put(&stage, "a", "1");
    struct tn__etcd_request_op yes[] = {put_op(&stage, "yes", "")};
    struct tn__etcd_request_op no[] = {put_op(&stage, "no", "")};
    struct tn__etcd_request_op inner[] = {txn_op(&stage, "b", 1, yes, 1, no)};
    struct tn__etcd_request_op ops[] = {
        put_op(&stage, "b", "1"), delete_op(&stage, "a", ""),
        txn_op(&stage, "a", 1, inner, 0, NULL), /* a existed before, b did not */
    };
    struct tn__etcd_txn_response response;
    assert_int_equal(run_ops(&stage, COUNT(ops), ops, &response), NONE);
    const struct tn__etcd_txn_response *outer = response.responses.at[2].response_txn;
    assert_true(outer->succeeded);
    assert_int_equal(outer->header->revision, 0); /* only the whole transaction has one */
    assert_false(outer->responses.at[0].response_txn->succeeded);
    struct tn__etcd_range_request request = {.key = text("no")};
    struct tn__etcd_range_response found;
    range(&stage, &request, &found);
    assert_int_equal(found.count, 1);
    stage_close(&stage);
}

static void test_a_transaction_that_fails_changes_nothing(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    put(&stage, "a", "1");
    put(&stage, "a", "2");
    compact(&stage, 3);
    struct tn__etcd_put_request lease = {.key = text("x"), .lease = 9};
    struct tn__etcd_put_request keep = {.key = text("x"), .ignore_value = true};
    const struct {
        struct tn__etcd_request_op op;
        enum tn__etcd_error error;
    } cases[] = {
        {{.which = TN_ETCD_OP_PUT, .request_put = &lease}, TN_ETCD_ERROR_LEASE_NOT_FOUND},
        {{.which = TN_ETCD_OP_PUT, .request_put = &keep}, TN_ETCD_ERROR_KEY_NOT_FOUND},
        {range_op(&stage, "a", 4), TN_ETCD_ERROR_FUTURE_REVISION},
        {range_op(&stage, "a", 2), TN_ETCD_ERROR_COMPACTED},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct tn__etcd_request_op ops[] = {put_op(&stage, "b", "1"), cases[i].op};
        struct tn__etcd_txn_response response;
        assert_int_equal(run_ops(&stage, 2, ops, &response), cases[i].error);
        ops[1] = txn_op(&stage, "a", 1, &cases[i].op, 0, NULL);
        assert_int_equal(run_ops(&stage, 2, ops, &response), cases[i].error);
        assert_int_equal(revision_of(&stage), 3);
        /* A branch that is not taken is not checked. */
        ops[1] = txn_op(&stage, "a", 0, NULL, 1, &cases[i].op);
        assert_int_equal(run_ops(&stage, 1, ops + 1, &response), NONE);
        assert_int_equal(revision_of(&stage), 3);
    }
    stage_close(&stage);
}

static void test_of_several_errors_the_one_that_etcd_finds_first_is_reported(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    put(&stage, "a", "1");
    put(&stage, "a", "2");
    compact(&stage, 3);
    struct tn__etcd_put_request request = {.key = text("a"), .lease = 9, .ignore_value = true};
    struct tn__etcd_request_op ops[] = {
        range_op(&stage, "a", -1),
        {.which = TN_ETCD_OP_PUT, .request_put = &request},
    };
    struct tn__etcd_txn_response response;
    assert_int_equal(run_ops(&stage, 1, ops, &response), TN_ETCD_ERROR_COMPACTED);
    assert_int_equal(run_ops(&stage, 2, ops, &response), TN_ETCD_ERROR_LEASE_NOT_FOUND);
    request.key = text("x");
    assert_int_equal(run_ops(&stage, 2, ops, &response), TN_ETCD_ERROR_KEY_NOT_FOUND);
    struct tn__etcd_put_response done;
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &request, &done), TN_ETCD_ERROR_LEASE_NOT_FOUND);
    stage_close(&stage);
}

static void test_only_ranges_in_all_branches_are_a_read(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    struct tn__etcd_request_op read = range_op(&stage, "a", 0);
    struct tn__etcd_request_op change = delete_op(&stage, "a", "");
    struct tn__etcd_request_op inner = txn_op(&stage, "a", 1, &read, 1, &read);
    struct tn__etcd_txn_request request = {.success = {&read, 1}, .failure = {&inner, 1}};
    assert_true(tn__kv_only_reads(&request));
    inner = txn_op(&stage, "a", 1, &read, 1, &change);
    assert_false(tn__kv_only_reads(&request));
    stage_close(&stage);
}

static bool is_brief(struct stage *stage, enum tn__kv_command command, const void *request)
{
    const struct tn__kv_client client = {.user = text("ann")};
    stage->command.length = 0;
    tn__kv_command_from(&client, &memory, &stage->command);
    tn__kv_command(command, request, &memory, &stage->command);
    return tn__kv_is_brief(stage->kv, stage->command.bytes, stage->command.length);
}

static void test_a_command_that_looks_at_single_keys_only_is_brief(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    const struct tn__etcd_put_request put = {.key = text("a")};
    const struct tn__etcd_delete_range_request deletion = {.key = text("a"),
                                                           .range_end = text("b")};
    assert_true(is_brief(&stage, TN_KV_PUT, &put));
    assert_false(is_brief(&stage, TN_KV_DELETE_RANGE, &deletion));
    assert_true(is_brief(&stage, TN_KV_DELETE_RANGE,
                         &(struct tn__etcd_delete_range_request){.key = text("a")}));
    struct tn__etcd_request_op one = delete_op(&stage, "a", "");
    struct tn__etcd_request_op many = delete_op(&stage, "a", "b");
    struct tn__etcd_request_op inner = txn_op(&stage, "a", 1, &one, 1, &one);
    struct tn__etcd_txn_request request = {.success = {&one, 1}, .failure = {&inner, 1}};
    assert_true(is_brief(&stage, TN_KV_TXN, &request));
    inner.request_txn->compare.at->range_end = text("b");
    assert_false(is_brief(&stage, TN_KV_TXN, &request));
    inner = txn_op(&stage, "a", 1, &one, 1, &many);
    assert_false(is_brief(&stage, TN_KV_TXN, &request));
    struct tn__etcd_compare compare = {.key = text("a"), .range_end = text("b")};
    request = (struct tn__etcd_txn_request){.compare = {&compare, 1}, .success = {&one, 1}};
    assert_false(is_brief(&stage, TN_KV_TXN, &request));
    static const uint8_t long_value[20000];
    const struct tn__etcd_put_request long_put = {.key = put.key,
                                                  .value = {long_value, sizeof(long_value)}};
    assert_false(is_brief(&stage, TN_KV_PUT, &long_put));
    assert_false(tn__kv_is_brief(stage.kv, "", 0));
    stage_close(&stage);
}

static void test_the_revocation_of_a_lease_with_one_key_is_brief(void **)
{
    struct stage stage;
    struct tn__etcd_lease_grant_response granted;
    struct tn__etcd_put_response done;
    const char *const keys[] = {"a", "b", "c"};
    stage_open(&stage);
    for (int64_t id = 1; id <= 2; id++) {
        const struct tn__etcd_lease_grant_request grant = {.id = id, .ttl = 60};
        assert_int_equal(stage_run(&stage, TN_KV_LEASE_GRANT, &grant, &granted), NONE);
    }
    for (size_t i = 0; i < 3; i++) {
        const struct tn__etcd_put_request put = {.key = text(keys[i]), .lease = i == 0 ? 1 : 2};
        assert_int_equal(stage_run(&stage, TN_KV_PUT, &put, &done), NONE);
    }
    for (int64_t id = 1; id <= 3; id++) {
        const struct tn__etcd_lease_revoke_request revoke = {.id = id};
        assert_int_equal(is_brief(&stage, TN_KV_LEASE_REVOKE, &revoke), id != 2);
    }
    stage_close(&stage);
}

static void test_the_ranges_of_a_command_are_bounded_at_the_first_level_only(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    size_t length = TN_KV_TXN_BYTES_MAX / 8;
    struct tn__etcd_put_request large = {.key = text("a"),
                                         .value = {tn__arena_take(&stage.arena, length), length}};
    struct tn__etcd_put_response done;
    assert_int_equal(stage_run(&stage, TN_KV_PUT, &large, &done), NONE);
    struct tn__etcd_request_op ops[9];
    for (size_t i = 0; i < 8; i++) {
        ops[i] = range_op(&stage, "a", 0);
    }
    ops[8] = put_op(&stage, "b", "");
    struct tn__etcd_txn_request request = {.success = {ops, 8}};
    struct tn__etcd_txn_response response;
    assert_int_equal(read_txn(stage.kv, &request, 1000, &stage.arena, &response), NONE);
    stage.level = 1;
    assert_int_equal(run_ops(&stage, 9, ops, &response), TN_ETCD_ERROR_TOO_LARGE);
    assert_int_equal(revision_of(&stage), 2);
    stage.level = 2;
    assert_int_equal(run_ops(&stage, 9, ops, &response), TN_ETCD_ERROR_TIMEOUT); /* no reply */
    assert_int_equal(revision_of(&stage), 3);
    stage_close(&stage);
}

/* Pairs are counted roughly at first. That must drop no result which fits, not by one byte. */
static void test_the_reply_has_each_result_that_fits(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    struct tn__etcd_put_request large = {
        .key = text("a"), .value = {tn__arena_take(&stage.arena, TN_RESULT_BYTES_MAX), 1000000}};
    struct tn__etcd_request_op ops[] = {{TN_ETCD_OP_PUT, .request_put = &large},
                                        range_op(&stage, "a", 0)};
    struct tn__etcd_txn_response response;
    assert_int_equal(run_ops(&stage, 2, ops, &response), NONE);
    large.value.count += TN_RESULT_BYTES_MAX - stage.result.length;
    assert_int_equal(run_ops(&stage, 2, ops, &response), NONE);
    assert_int_equal(stage.result.length, TN_RESULT_BYTES_MAX);
    large.value.count += 1;
    assert_int_equal(run_ops(&stage, 2, ops, &response), TN_ETCD_ERROR_TIMEOUT);
    assert_true(stage.result.length == 0 && stage.changes == 3);
    stage_close(&stage);
}

static void test_a_member_without_the_client_reads_no_long_answer(void **state)
{
    (void)state;
    enum { KEYS = 250000 };
    struct stage stage;
    stage_open(&stage);
    struct tn__etcd_request_op ops[125];
    struct tn__etcd_txn_response response;
    for (uint32_t i = 0; i < KEYS; i++) {
        char *key = tn__arena_take(&stage.arena, 16);
        snprintf(key, 16, "k%06u", i);
        ops[i % COUNT(ops)] = put_op(&stage, key, "");
        if ((i + 1) % COUNT(ops) == 0) {
            assert_int_equal(run_ops(&stage, COUNT(ops), ops, &response), NONE);
        }
    }
    for (size_t i = 1; i < COUNT(ops); i++) {
        ops[i] = range_op(&stage, "k", 0);
        ops[i].request_range->range_end = text("l");
    }
    uint64_t looks = tn__kv_looks(stage.kv);
    int64_t revision = revision_of(&stage);
    assert_int_equal(run_ops(&stage, COUNT(ops), ops, &response), TN_ETCD_ERROR_TIMEOUT);
    assert_in_range(tn__kv_looks(stage.kv) - looks, 1, KEYS);
    assert_int_equal(revision_of(&stage), revision + 1);
    stage_close(&stage);
}

/* ---- What is refused ------------------------------------------------------------------------- */

static void test_too_many_operations_are_refused(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    struct tn__etcd_request_op ops[129];
    for (size_t i = 0; i < COUNT(ops); i++) {
        ops[i] = range_op(&stage, "a", 0);
    }
    struct tn__etcd_txn_response response;
    assert_int_equal(run_ops(&stage, 128, ops, &response), NONE);
    assert_int_equal(run_ops(&stage, 129, ops, &response), TN_ETCD_ERROR_TOO_MANY_OPS);
    struct tn__etcd_txn_request request = {.failure = {ops, 129}};
    assert_int_equal(stage_run(&stage, TN_KV_TXN, &request, &response), TN_ETCD_ERROR_TOO_MANY_OPS);
    /* An inner transaction may have what the longest list of the outer one leaves. */
    struct tn__etcd_request_op inner = txn_op(&stage, "a", 127, ops, 127, ops);
    assert_int_equal(run_ops(&stage, 1, &inner, &response), NONE);
    inner = txn_op(&stage, "a", 0, NULL, 128, ops);
    assert_int_equal(run_ops(&stage, 1, &inner, &response), TN_ETCD_ERROR_TOO_MANY_OPS);
    stage_close(&stage);
}

static void test_operations_are_checked_in_both_branches(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    struct tn__etcd_range_request sorted = {.key = text("a"), .sort_order = 9};
    const struct {
        struct tn__etcd_request_op op;
        enum tn__etcd_error error;
    } cases[] = {
        {{0}, TN_ETCD_ERROR_KEY_NOT_FOUND},
        {range_op(&stage, "", 0), TN_ETCD_ERROR_EMPTY_KEY},
        {put_op(&stage, "", ""), TN_ETCD_ERROR_EMPTY_KEY},
        {delete_op(&stage, "", ""), TN_ETCD_ERROR_EMPTY_KEY},
        {txn_op(&stage, "", 0, NULL, 0, NULL), TN_ETCD_ERROR_EMPTY_KEY},
        {{.which = TN_ETCD_OP_RANGE, .request_range = &sorted}, TN_ETCD_ERROR_INVALID_SORT},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct tn__etcd_request_op op = cases[i].op;
        struct tn__etcd_txn_response response;
        assert_int_equal(run_ops(&stage, 1, &op, &response), cases[i].error);
        struct tn__etcd_txn_request request = {.failure = {&op, 1}};
        assert_int_equal(stage_run(&stage, TN_KV_TXN, &request, &response), cases[i].error);
    }
    stage_close(&stage);
}

static enum tn__etcd_error run_two(struct stage *stage, struct tn__etcd_request_op one,
                                   struct tn__etcd_request_op other)
{
    struct tn__etcd_request_op ops[] = {one, other};
    struct tn__etcd_txn_response response;
    return run_ops(stage, 2, ops, &response);
}

static void test_a_key_is_changed_once_in_a_branch(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    const enum tn__etcd_error duplicate = TN_ETCD_ERROR_DUPLICATE_KEY;
    struct tn__etcd_request_op a = put_op(&stage, "a", "");
    struct tn__etcd_request_op b = put_op(&stage, "b", "");
    struct tn__etcd_request_op a_to_c = delete_op(&stage, "a", "c");
    assert_int_equal(run_two(&stage, a, b), NONE);
    assert_int_equal(run_two(&stage, a, a), duplicate);
    assert_int_equal(run_two(&stage, b, a_to_c), duplicate);
    assert_int_equal(run_two(&stage, a_to_c, b), duplicate);
    assert_int_equal(run_two(&stage, a, delete_op(&stage, "a", "")), duplicate);
    assert_int_equal(run_two(&stage, b, delete_op(&stage, "a", "")), NONE);
    assert_int_equal(run_two(&stage, b, delete_op(&stage, "a", "b")), NONE);
    assert_int_equal(run_two(&stage, a_to_c, delete_op(&stage, "b", "d")), NONE);
    /* Inner transactions count, too. */
    struct tn__etcd_request_op either = txn_op(&stage, "a", 1, &a, 1, &a);
    struct tn__etcd_request_op deletes = txn_op(&stage, "a", 0, NULL, 1, &a_to_c);
    assert_int_equal(run_two(&stage, a, txn_op(&stage, "a", 1, &a, 0, NULL)), duplicate);
    assert_int_equal(run_two(&stage, either, a), duplicate);
    assert_int_equal(run_two(&stage, either, either), duplicate);
    assert_int_equal(run_two(&stage, either, deletes), duplicate);
    assert_int_equal(run_two(&stage, deletes, either), duplicate);
    /* But only one branch of a transaction is taken. */
    assert_int_equal(run_two(&stage, either, b), NONE);
    assert_int_equal(run_two(&stage, txn_op(&stage, "a", 1, &a, 1, &a_to_c), deletes), duplicate);
    assert_int_equal(run_two(&stage, txn_op(&stage, "a", 1, &b, 1, &a_to_c), a), duplicate);
    struct tn__etcd_request_op deep = txn_op(&stage, "a", 1, &either, 1, &a_to_c);
    assert_int_equal(run_two(&stage, deep, b), duplicate);
    assert_int_equal(run_two(&stage, deep, put_op(&stage, "c", "")), NONE);
    struct tn__etcd_txn_request request = {.success = {&a, 1}, .failure = {&a, 1}};
    struct tn__etcd_txn_response response;
    assert_int_equal(stage_run(&stage, TN_KV_TXN, &request, &response), NONE);
    stage_close(&stage);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_put_in_the_deepest_transaction_is_answered),
        cmocka_unit_test(test_a_compare_reads_each_target),
        cmocka_unit_test(test_later_operations_see_earlier_ones_in_one_revision),
        cmocka_unit_test(test_inner_compares_read_the_state_before_all_operations),
        cmocka_unit_test(test_a_transaction_that_fails_changes_nothing),
        cmocka_unit_test(test_of_several_errors_the_one_that_etcd_finds_first_is_reported),
        cmocka_unit_test(test_only_ranges_in_all_branches_are_a_read),
        cmocka_unit_test(test_a_command_that_looks_at_single_keys_only_is_brief),
        cmocka_unit_test(test_the_revocation_of_a_lease_with_one_key_is_brief),
        cmocka_unit_test(test_the_ranges_of_a_command_are_bounded_at_the_first_level_only),
        cmocka_unit_test(test_the_reply_has_each_result_that_fits),
        cmocka_unit_test(test_a_member_without_the_client_reads_no_long_answer),
        cmocka_unit_test(test_too_many_operations_are_refused),
        cmocka_unit_test(test_operations_are_checked_in_both_branches),
        cmocka_unit_test(test_a_key_is_changed_once_in_a_branch),
    };
    return cmocka_run_group_tests(tests, NULL, no_block_is_lost);
}
