/* All calls and objects of a client share its logins. A script has each request, so a further login
 * fails the test. */
#define _GNU_SOURCE
#include "unit/client/public/scripted_client.h"

#define RANGE "POST /v3/kv/range "
#define FOUND "200 {'kvs':[" PAIR("k") "]}"
#define UNAUTHORIZED OWN_ERROR(401, "unauthorized")

constexpr int CALLS_MAX = 12;

static struct tn_queue *queue;
static int started_count;

static void start(enum tn_call_kind kind, const char *option)
{
    struct tn_call *call;
    const struct tn_operation operation = {
        .kind = kind, .key = "k", .options = option != nullptr ? LIST(option) : nullptr};
    if (queue == nullptr) {
        OK(tn_queue_open(&queue, WHY));
    }
    OK(tn_client_call(client, &operation, queue, &call, WHY));
    started_count++;
}

/* All calls that were started end so within this time. */
static void expect_ends(int ms, int error, const char *code)
{
    pass_time(ms);
    for (; started_count > 0; started_count--) {
        struct tn_call *call = tn_queue_next(queue);
        assert_non_null(call);
        assert_int_equal(tn_call_result(call)->error, error);
        assert_string_equal(tn_call_result(call)->code, code);
        tn_call_close(call);
    }
    tn_queue_close(queue);
    queue = nullptr;
    assert_int_equal(network.played_count, network.steps_count);
}

static int get(void)
{
    struct tn_pair *pair = nullptr;
    int error = tn_client_get(client, "k", 0, &pair, WHY);
    free(pair);
    return error;
}

static void calls_at_one_time_need_one_login(void **)
{
    REOPEN("endpoints=a:1", "user=ann:secret");
    SERVE_AFTER(60, "a* " LOGIN, "200 {'token':'T'}");
    for (int i = 0; i < CALLS_MAX; i++) {
        SERVE("a* " RANGE "* token=T", FOUND);
    }
    for (int i = 0; i < CALLS_MAX; i++) {
        start(TN_CALL_GET, nullptr);
    }
    expect_ends(100, TN_OK, "");
}

static void one_refusal_answers_each_kind_of_object(void **)
{
    REOPEN("endpoints=a:1", "user=ann:secret");
    SERVE_AFTER(60, "a* " LOGIN, BAD_PASSWORD);
    SERVE("a* GET /v1/status", UNAUTHORIZED);
    for (int i = 0; i < CALLS_MAX; i++) {
        start(i % 2 == 0 ? TN_CALL_GET : TN_CALL_REGISTER, nullptr);
    }
    pass_time(10);
    start(TN_CALL_LOCK, "durable");
    pass_time(10);
    FAILS(get(), DENIED, "*authentication failed"); /* on this thread */
    expect_ends(10, TN_ERROR_DENIED, "unauthorized");
}

static void a_repaired_password_counts_after_a_second_at_most(void **)
{
    REOPEN("endpoints=a:1", "user=ann:secret");
    for (int i = 0; i < 10; i++) {
        SERVE("a* " LOGIN, BAD_PASSWORD);
        pass_time(1000);
        FAILS(get(), DENIED, "*authentication failed");
    }
    pass_time(999);
    FAILS(get(), DENIED, "*authentication failed");
    pass_time(1);
    SERVE("a* " LOGIN, "200 {'token':'T'}");
    SERVE("a* " RANGE "* token=T", FOUND);
    OK(get());
}

static void a_late_refusal_of_a_token_needs_no_second_login(void **)
{
    REOPEN("endpoints=a:1", "user=ann:secret");
    SERVE("a* " LOGIN, "200 {'token':'T'}");
    SERVE_AFTER(500, "a* " RANGE "* token=T", UNAUTHORIZED);
    SERVE("a* " RANGE "* token=T", UNAUTHORIZED);
    SERVE("a* " LOGIN, "200 {'token':'U'}");
    SERVE("a* " RANGE "* token=U", FOUND);
    SERVE("+500 a* " RANGE "* token=U", FOUND);
    start(TN_CALL_GET, nullptr);
    pass_time(0);
    await_loops();
    OK(get());
    expect_ends(600, TN_OK, "");
}

static void one_request_takes_over_a_login_that_hangs(void **)
{
    REOPEN("endpoints=a:1", "user=ann:secret");
    SERVE("a* " LOGIN, "HANG");
    SERVE_AFTER(60, "+1000 a* " LOGIN, "200 {'token':'T'}");
    for (int i = 0; i < CALLS_MAX; i++) {
        SERVE("a* " RANGE "* token=T", FOUND);
    }
    struct tn_call *hanging;
    struct tn_queue *own;
    OK(tn_queue_open(&own, WHY));
    OK(tn_client_call(client, &(struct tn_operation){.kind = TN_CALL_GET, .key = "k"}, own,
                      &hanging, WHY));
    await_loops();
    for (int i = 0; i < CALLS_MAX; i++) {
        start(TN_CALL_GET, nullptr);
    }
    expect_ends(1100, TN_OK, "");
    tn_call_cancel(hanging);
    await_loops();
    assert_ptr_equal(tn_queue_next(own), hanging);
    assert_int_equal(tn_call_result(hanging)->error, TN_ERROR_CANCELLED);
    tn_call_close(hanging);
    tn_queue_close(own);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(calls_at_one_time_need_one_login),
        WITH_CLIENT(one_refusal_answers_each_kind_of_object),
        WITH_CLIENT(a_repaired_password_counts_after_a_second_at_most),
        WITH_CLIENT(a_late_refusal_of_a_token_needs_no_second_login),
        WITH_CLIENT(one_request_takes_over_a_login_that_hangs),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
