/* The requests of watches. protocol/watch_client_test.c and watch_set_test.c have the decisions. */
#define _GNU_SOURCE
#include "client/keys/deletion_wait.h"
#include "client/public/watch_task.h"
#include "unit/client/public/scripted_client.h"

#define HEADER(revision) "'header':{'revision':'" #revision "','member_id':'1'}"
#define LINE(revision, more) "{'result':{" HEADER(revision) more "}}\n"
#define CREATED(revision) "STREAM " LINE(revision, ",'created':true")
#define EVENTS(revision, list) LINE(revision, ",'events':[" list "]")
#define PUT(revision, version) "{'kv':{'mod_revision':'" #revision "','version':'" #version "'}}"
#define DELETE(revision) "{'type':'DELETE','kv':{'mod_revision':'" #revision "'}}"
#define CREATE(revision, key, more)                                                                \
    "{'create_request':{'start_revision':" #revision ",'progress_notify':true,'key':'<" key        \
    ">'" more "}}"
#define INTERVAL ",'stream_progress_ms':750"
#define WATCH_FROM(revision) "POST /v3/watch " CREATE(revision, "k", INTERVAL)
#define COUNT_AT(revision)                                                                         \
    "POST /v3/kv/range {'revision':" #revision ",'count_only':true,'key':'<k>'}"
#define FIRST_READ "POST /v3/kv/range {'count_only':true,*"
#define COUNTED(revision, count) "200 {" HEADER(revision) ",'count':'" #count "'}"

static struct tn_watch *watch;
static const struct tn_watch_event *event;

/* A check is due after eight seconds, and may take six. The loop calls keep_warning(). */
static void open_client(const char *endpoints, const char *user)
{
    tn_watch_close(watch);
    watch = nullptr;
    tn_client_close(client);
    OK(tn__client_open(LIST("timeout=6s", endpoints, user), keep_warning, nullptr, false, &client,
                       tn__why_begin(WHY)));
    client->streams->set.silence_ns = 8 * TN_SECOND;
    warnings[0] = '\0';
}

static struct tn_watch *open_watch(const char *key, struct tn__watch_options options)
{
    struct tn_watch *opened;
    OK(tn__watch_open(client, &(struct tn_operation){.key = key, .revision = 6}, options, &opened,
                      tn__why_begin(WHY)));
    return opened;
}

/* Watch the key "k" from revision 6 on, as the tool does: without a first read. */
static void start_unread(void)
{
    watch = open_watch("k", (struct tn__watch_options){.skips_list = true, .gives_up = true});
}

/* The same after a first read. */
static void start_watch(void)
{
    watch = open_watch("k", (struct tn__watch_options){.gives_up = true});
}

static int next_of(struct tn_watch *one)
{
    assert_int_equal(poll(&(struct pollfd){.fd = tn_watch_fd(one), .events = POLLIN}, 1, 60000), 1);
    await_loops();
    return tn_watch_next(one, 0, &event, WHY);
}

static void expect_change(struct tn_watch *one, int64_t revision)
{
    OK(next_of(one));
    assert_int_equal(event->pair.revision, revision);
}

static int close_watch(void **state)
{
    tn_watch_close(watch);
    watch = nullptr;
    return close_client(state);
}

/* ---- One watcher on a stream ----------------------------------------------------------------- */

static void a_broken_stream_goes_on_behind_the_last_change_at_the_next_endpoint(void **)
{
    static const char *const ends[] = {"CLOSE", "END", "not JSON\n", "{'error':{'code':14}}\n"};
    static const char *const reasons[] = {"*: b:1 ended the connection; trying again|",
                                          "*: b:1: it ends the stream; trying again|",
                                          "*: b:1: it does not*", "*: b:1: it does not*"};
    for (size_t i = 0; i < 4; i++) {
        open_client("endpoints=a:1,b:1", nullptr);
        SERVE("a " WATCH_FROM(6), CREATED(9) EVENTS(9, PUT(6, 1) "," PUT(7, 2)));
        PUSH(1, ends[i]);
        SERVE("b " WATCH_FROM(8), CREATED(9));
        SERVE("b " COUNT_AT(0), COUNTED(9, 1));
        SERVE("b " COUNT_AT(7), COUNTED(9, 1));
        SERVE("b POST /v3/kv/range {'revision':9,'min_mod_revision':8,'limit':1,'keys_only':true,*",
              "200 {" HEADER(9) ",'kvs':[{}]}");
        PUSH(1, ends[i]);
        SERVE("a " WATCH_FROM(8), CREATED(9) EVENTS(9, PUT(9, 3)));
        SERVE("a " COUNT_AT(0), COUNTED(9, 1));
        start_unread();
        expect_change(watch, 6);
        expect_change(watch, 7);
        assert_false(tn_watch_in_touch(watch));
        expect_change(watch, 9);
        assert_true(tn_watch_in_touch(watch));
        assert_warnings(reasons[i]);
    }
}

static void created_and_deleted_keys_are_counted(void **)
{
    open_client("endpoints=a:1", nullptr);
    SERVE("a " FIRST_READ, COUNTED(5, 10));
    SERVE("a " WATCH_FROM(6),
          CREATED(5) EVENTS(8, PUT(6, 1) "," PUT(6, 1) "," PUT(7, 2) "," DELETE(8)) LINE(20, "")
              EVENTS(21, DELETE(21)));
    SERVE("a " COUNT_AT(0), COUNTED(5, 10));
    start_watch();
    expect_change(watch, 6);
    assert_true(event->more);
    const struct tn__watch_client *state = &watch->subscriber.watcher.slots[0].stream->client;
    assert_true(state->keys == 10 && state->next == 22);
}

static void a_long_line_is_decoded_in_steps(void **)
{
    constexpr int COUNT = 100;
    char *line = calloc(COUNT + 1, 12100);
    char *end = stpcpy(line, CREATED(7) "{'result':{" HEADER(7) ",'events':[");
    for (int i = 0; i < COUNT; i++) {
        end += snprintf(end, 12100,
                        "{'kv':{'mod_revision':'6','version':'1','value':'%012000d'}}, ", 0);
    }
    stpcpy(end, DELETE(7) "],'watch_id':'1'}}\n");
    open_client("endpoints=a:1", nullptr);
    SERVE("a " WATCH_FROM(6), line);
    free(line);
    start_unread();
    expect_change(watch, 6);
    const struct tn__watch_stream *stream = watch->subscriber.watcher.slots[0].stream;
    assert_true(stream->is_paused && stream->client.keys == COUNT - 1 && stream->client.next == 8);
    for (int i = 1; i <= COUNT; i++) {
        OK(tn_watch_next(watch, 0, &event, WHY));
        assert_true(event->more == (i < COUNT - 1) && event->pair.revision == 6 + i / COUNT);
    }
    PUSH(1, EVENTS(8, PUT(8, 1)));
    expect_change(watch, 8);
}

static void a_stream_that_lacks_a_change_is_replaced_unless_a_part_of_it_arrives(void **)
{
    open_client("endpoints=a:1", nullptr);
    SERVE("a " FIRST_READ, COUNTED(5, 1));
    SERVE("a " WATCH_FROM(6), CREATED(5));
    SERVE("a " COUNT_AT(0), COUNTED(5, 1));
    SERVE("+7000 a " COUNT_AT(0), COUNTED(6, 0));
    PUSH(1000, "{'result':");
    SERVE("+3000 a " WATCH_FROM(6), "STREAM {'result':{'compact_revision':'7'}}\n");
    SERVE("a " FIRST_READ, "HANG"); /* of the new list */
    start_watch();
    assert_int_equal(next_of(watch), TN_ERROR_COMPACTED);
    assert_matches(why, "the watch is at revision 6, but changes before revision 7 are no*");
    await_loops();
    assert_warnings(
        "the watch of \"k\" may be out of date: a:1: its stream is silent; trying again|");
}

static void a_reader_that_leaves_changes_unread_is_warned(void **)
{
    open_client("endpoints=a:1", nullptr);
    SERVE("a " FIRST_READ, COUNTED(5, 0));
    SERVE("a " WATCH_FROM(6), CREATED(5) EVENTS(6, PUT(6, 1)));
    SERVE("a " COUNT_AT(0), COUNTED(5, 0));
    SERVE("+7000 a " COUNT_AT(0), COUNTED(6, 1));
    SERVE("+7000 a " COUNT_AT(0), COUNTED(6, 1));
    start_watch();
    pass_time(13999);
    assert_true(tn_watch_in_touch(watch));
    assert_warnings("");
    pass_time(2);
    assert_warnings("the watch of \"k\" may be out of date: its reader has not * for 14 s.*|");
    assert_false(tn_watch_in_touch(watch));
    expect_change(watch, 6);
    assert_true(tn_watch_in_touch(watch));
}

static void a_reader_that_has_not_even_taken_the_list_is_warned_of_unread_changes(void **)
{
    open_client("endpoints=a:1", nullptr);
    SERVE("a " FIRST_READ, COUNTED(5, 0));
    SERVE("a POST /v3/kv/range *", COUNTED(5, 0));
    SERVE("a " WATCH_FROM(6), CREATED(5) EVENTS(6, PUT(6, 1)));
    SERVE("a " COUNT_AT(0), COUNTED(5, 0));
    SERVE("+7000 a " COUNT_AT(0), COUNTED(6, 1));
    SERVE("+7000 a " COUNT_AT(0), COUNTED(6, 1));
    OK(tn_client_watch(client, "k", false, 0, &watch, WHY));
    pass_time(13999);
    assert_warnings("");
    pass_time(2);
    assert_warnings("the watch of \"k\" may be out of date: its reader has not *|");
}

static void a_watch_names_its_key_when_its_first_read_fails(void **)
{
    open_client("endpoints=x:1", nullptr);
    OK(tn_client_watch(client, "k", false, 0, &watch, WHY));
    pass_time(1000);
    assert_warnings("the watch of \"k\": x:1 cannot be reached*; trying again|");
}

#define OF_CLUSTER(id, revision) "'header':{'cluster_id':'" #id "','revision':'" #revision "'}"

/* A load balancer may lead the stream and the read to different clusters. */
static void another_cluster_or_a_store_that_has_gone_back_resets_the_watch(void **)
{
    static const char *const rows[][3] = {
        {"STREAM {'result':{" OF_CLUSTER(8, 9) ",'created':true}}\n" EVENTS(9, PUT(9, 1)), nullptr,
         "the store is now that of another cluster*"},
        {"STREAM {'result':{" OF_CLUSTER(7, 6) ",'created':true}}\n", "200 {" OF_CLUSTER(8, 6) "}",
         "the store is now that of another cluster*"},
        {CREATED(3), COUNTED(3, 0), "the store has gone back from revision 6 to 3*"}};
    for (size_t i = 0; i < 3; i++) {
        open_client("endpoints=a:1", nullptr);
        SERVE("a " WATCH_FROM(6),
              "STREAM {'result':{" OF_CLUSTER(7, 6) ",'created':true}}\n" EVENTS(6, PUT(6, 1)));
        PUSH(1, "CLOSE");
        SERVE("a " WATCH_FROM(7), rows[i][0]);
        if (rows[i][1] != nullptr) {
            SERVE("a " COUNT_AT(0), rows[i][1]);
        }
        start_unread();
        expect_change(watch, 6);
        FAILS(next_of(watch), COMPACTED, rows[i][2]);
    }
}

static void a_failed_check_replaces_the_stream(void **)
{
    static const char *const rows[][2] = {
        {NO_LEADER, "*: a:1: etcdserver: no leader; trying again|"},
        {"200 {}", "*: a:1: it answers a read without a revision; *"},
        {"HANG", "*: a:1 did not answer in time; *"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        open_client("endpoints=a:1,b:1", nullptr);
        SERVE("a " FIRST_READ, COUNTED(5, 0));
        SERVE("a " WATCH_FROM(6), CREATED(5) EVENTS(6, PUT(6, 1))); /* W3: it is not delivered */
        SERVE("a " COUNT_AT(0), rows[i][0]);
        SERVE("b " WATCH_FROM(6), DENIED);
        start_watch();
        FAILS(next_of(watch), TIMEOUT, "b:1: etcdserver: permission denied");
        assert_warnings(rows[i][1]);
    }
}

static void a_compaction_during_a_check_is_no_fault(void **)
{
    open_client("endpoints=a:1", nullptr);
    SERVE("a " FIRST_READ, COUNTED(5, 0));
    SERVE("a " WATCH_FROM(6), CREATED(9));
    SERVE("a " COUNT_AT(0), COUNTED(9, 0));
    SERVE("+250 a " COUNT_AT(5), COMPACTED);
    PUSH(100, EVENTS(9, PUT(9, 1)));
    start_watch();
    expect_change(watch, 9);
    assert_warnings("");
}

static void behind_a_load_balancer_the_new_stream_requests_progress(void **)
{
    for (int is_tenured = 0; is_tenured < 2; is_tenured++) {
        open_client("endpoints=a:1", nullptr);
        SERVE("a " FIRST_READ, COUNTED(5, 1));
        SERVE("a " WATCH_FROM(6), CREATED(5));
        SERVE("a " COUNT_AT(0), COUNTED(5, 1));
        SERVE("+7000 a " COUNT_AT(0),
              "200 {'header':{'revision':'9','member_id':'2'},'count':'1'}");
        SERVE("a GET /serving?exclude=NOSPACE",
              is_tenured ? "200 {}" : OWN_ERROR(404, "not_found"));
        SERVE(is_tenured ? "+1500 a " WATCH_FROM(6) "\n{'progress_request':{}}"
                         : "a POST /v3/kv/range {'revision':9,'min_mod*",
              "HANG");
        start_watch();
        pass_time(9000);
        assert_int_equal(network.played_count, network.steps_count);
        assert_warnings("");
    }
}

static void a_final_error_of_the_stream_refuses_the_watch(void **)
{
    static const char *const rows[][2] = {
        {"STREAM {'error':{'code':7,'message':'M'}}\n", "M"},
        {"STREAM {'result':{'canceled':true,'cancel_reason':'R'}}\n", "R"}};
    for (size_t i = 0; i < 2; i++) {
        open_client("endpoints=a:1", nullptr);
        SERVE("a " WATCH_FROM(6), rows[i][0]);
        start_unread();
        FAILS(next_of(watch), DENIED, rows[i][1]);
        assert_non_null(watch->refusal);
    }
}

static void the_last_attempt_to_connect_does_not_hide_why_the_others_failed(void **)
{
    for (int ms = 2800; ms <= 2900; ms += 100) {
        open_client("endpoints=a:1", nullptr);
        SERVE("a " WATCH_FROM(6), CREATED(5));
        PUSH(1, "CLOSE");
        SERVE_AFTER(ms, "+100 a " WATCH_FROM(6), NO_LEADER);
        SERVE("a " WATCH_FROM(6), "HANG");
        start_unread();
        FAILS(next_of(watch), TIMEOUT,
              ms < 2900 ? "a:1 did not answer in time. To wait longer*" : "*no leader");
    }
    open_client("endpoints=x:1", nullptr);
    start_unread();
    FAILS(next_of(watch), TIMEOUT, "x:1 cannot be reached*there?)");
}

static void a_watch_with_a_login_keeps_its_token_fresh(void **)
{
    open_client("endpoints=a:1", "user=ann:secret");
    assert_true(tn__http_login_keep(&client->channels.login, "old"));
    SERVE("a " WATCH_FROM(6) " token=old", "RAW HTTP/1.1 200 OK\r\nTenure-Token-Ttl: 2\r\n\r\n");
    SERVE("+500 a GET /livez token=old",
          "RAW HTTP/1.1 200 OK\r\nTenure-Token: new\r\nContent-Length: 0\r\n\r\n");
    SERVE("+500 a GET /livez token=new", "200 ok");
    start_unread();
    pass_time(1200);
    assert_string_equal(client->channels.login.token, "new");
}

static void streams_share_the_latest_read_of_their_endpoint(void **)
{
    struct tn_watch *second;
    open_client("endpoints=a:1", nullptr);
    for (int i = 0; i < 2; i++) {
        SERVE("a " FIRST_READ, COUNTED(5, 0));
        SERVE("a " WATCH_FROM(6), CREATED(5));
        SERVE("a " COUNT_AT(0), COUNTED(5, 0));
        second = watch;
        start_watch();
        pass_time(1000);
    }
    SERVE("+7000 a " COUNT_AT(0), COUNTED(5, 0)); /* one check in each period serves both */
    pass_time(12500);
    assert_true(tn_watch_in_touch(watch) && tn_watch_in_touch(second));
    tn_watch_close(second);
}

static void a_cancel_ends_the_stream_and_the_waits(void **)
{
    struct tn_queue *queue;
    struct tn_call *call;
    open_client("endpoints=a:1", nullptr);
    SERVE("a " WATCH_FROM(6), CREATED(5));
    start_unread();
    OK(tn_queue_open(&queue, WHY));
    OK(tn_client_call(client, &(struct tn_operation){.kind = TN_CALL_AWAIT_WATCH, .watch = watch},
                      queue, &call, WHY));
    pass_time(1);
    assert_true(tn_call_result(call) == nullptr && watch->descriptor == -1);
    assert_string_equal(open_connections(), "a");
    tn_watch_cancel(watch);
    await_loops();
    assert_int_equal(tn_call_result(call)->error, TN_OK);
    assert_string_equal(open_connections(), "");
    FAILS(tn_watch_next(watch, TN_TIME_NEVER, &event, WHY), CANCELLED, "the watch was cancelled");
    tn_call_close(call);
    tn_queue_close(queue);
}

/* ---- Shared streams -------------------------------------------------------------------------- */

#define SHARED(id) LINE(5, ",'watch_id':'" #id "','created':true,'stream_progress_ms':'700'")
#define PROGRESS(revision) LINE(revision, ",'watch_id':'-1'")
#define CHANGES_OF(id, revision, list) LINE(revision, ",'watch_id':'" #id "','events':[" list "]")
#define CHECK "a POST /v3/kv/range {'revision':0,'count_only':true,*"

/* The second watch gets a stream of its own, and a merge is due at once. */
static struct tn_watch *open_two_watches(const char *merge, const char *answer)
{
    open_client("endpoints=a:1", nullptr);
    SERVE("a " FIRST_READ, COUNTED(5, 0));
    SERVE("a " WATCH_FROM(6), "STREAM " SHARED(0) PROGRESS(5) CHANGES_OF(0, 6, PUT(6, 1)));
    SERVE(CHECK, COUNTED(5, 0));
    watch = open_watch("k", (struct tn__watch_options){});
    expect_change(watch, 6);
    SERVE("a " FIRST_READ, COUNTED(5, 0));
    SERVE("a POST /v3/watch " CREATE(6, "l", INTERVAL), "STREAM " SHARED(0) PROGRESS(5));
    SERVE(CHECK, COUNTED(6, 0));
    PUSH(1, PROGRESS(6));
    SERVE(merge, answer);
    return open_watch("l", (struct tn__watch_options){});
}

#define MERGE                                                                                      \
    "a POST /v3/watch " CREATE(7, "k", ",'watch_id':1" INTERVAL) "\n" CREATE(7, "l",               \
                                                                             ",'watch_id':2")

static void streams_merge_and_a_cancelled_watcher_leaves_alone(void **)
{
    struct tn_watch *other =
        open_two_watches(MERGE, "STREAM " SHARED(1) SHARED(2) PROGRESS(6) CHANGES_OF(
                                    2, 9, PUT(9, 1)) CHANGES_OF(1, 8, PUT(6, 1) "," PUT(8, 2)));
    SERVE(CHECK, COUNTED(6, 0));
    expect_change(other, 9);
    expect_change(watch, 8);
    assert_string_equal(open_connections(), "aa"); /* the stream, and that of the checks */
    PUSH(1, LINE(9, ",'watch_id':'1','canceled':true,'cancel_reason':'R'")
                CHANGES_OF(2, 10, PUT(10, 2)));
    SERVE("a " FIRST_READ, DENIED);
    expect_change(other, 10);
    FAILS(next_of(watch), DENIED, "*permission denied*");
    assert_true(tn_watch_in_touch(other));
    assert_warnings("the watch of \"k\" was interrupted: R; trying again|");
    tn_watch_close(other);
}

static void a_merge_at_a_server_that_does_not_share_keeps_the_old_streams(void **)
{
    struct tn_watch *other = open_two_watches(MERGE, CREATED(9) PROGRESS(9));
    pass_time(1100);
    assert_int_equal(network.played_count, network.steps_count);
    assert_true(watch->subscriber.watcher.next == 7 && other->subscriber.watcher.next == 7);
    assert_true(tn_watch_in_touch(watch) && tn_watch_in_touch(other));
    assert_warnings("");
    tn_watch_close(other);
}

static void a_shared_stream_whose_progress_stays_below_the_read_is_replaced(void **)
{
    open_client("endpoints=a:1,b:1", nullptr);
    SERVE("a " FIRST_READ, COUNTED(5, 0));
    SERVE("a " WATCH_FROM(6), "STREAM " SHARED(0) PROGRESS(5));
    SERVE(CHECK, COUNTED(5, 0));
    SERVE("+7000 " CHECK, COUNTED(20, 0));
    PUSH(700, PROGRESS(20));
    SERVE("+8000 " CHECK, COUNTED(30, 0));
    PUSH(700, PROGRESS(29));
    SERVE("+3000 b " WATCH_FROM(30), "HANG");
    start_watch();
    pass_time(17900);
    assert_true(tn_watch_in_touch(watch));
    pass_time(200);
    assert_false(tn_watch_in_touch(watch));
    assert_warnings(
        "the watch of \"k\" may be out of date: a:1: its stream is silent; trying again|");
}

static int await_deletion(struct tn__task *task)
{
    struct tn__deletion_wait **wait = task->context;
    if (*wait == nullptr) {
        json_t *keys = json_pack("[s, s]", "aw==", "bA==");
        *wait = tn__deletion_wait_open(client->streams, task, keys, 5);
        json_decref(keys);
    }
    int result = tn__deletion_wait_poll(*wait, why);
    if (result != TN_PENDING) {
        result = result == TN_OK && !tn__deletion_wait_has_begun(*wait) ? TN_ERROR_UNKNOWN : result;
        tn__deletion_wait_close(*wait);
    }
    return result;
}

static void a_waiter_ends_at_a_deletion_a_compaction_or_a_failure(void **)
{
    static const struct {
        const char *answer;
        bool is_checked;
        int result;
    } rows[] = {{"STREAM " SHARED(1) SHARED(2) CHANGES_OF(2, 6, DELETE(6)), true, TN_OK},
                {"STREAM " SHARED(1)
                     SHARED(2) "{'result':{'watch_id':'1','compact_revision':'9'}}\n",
                 true, TN_OK},
                {"STREAM " SHARED(1) LINE(5, ",'watch_id':'-1','created':true,'canceled':true"),
                 true, TN_ERROR_CLOSED},
                {NO_LEADER, false, TN_ERROR_CLOSED},
                {CREATED(5), false, TN_ERROR_REFUSED}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct tn__deletion_wait *wait = nullptr;
        struct tn__task task;
        open_client("endpoints=a:1", nullptr);
        SERVE("a POST /v3/watch {'create_request':{'start_revision':6,'filters':['NOPUT'],"
              "'key':'<k>','watch_id':1*'key':'<l>','watch_id':2}}",
              rows[i].answer);
        if (rows[i].is_checked) {
            SERVE(CHECK, COUNTED(5, 0));
        }
        assert_int_equal(tn__loop_start(client->loop), 0);
        tn__task_init(&task, client->loop, await_deletion, (void *)&wait);
        tn__loop_add(&task);
        assert_int_equal(tn__loop_await(&task), rows[i].result);
        assert_warnings("");
    }
}

#define WITH_WATCH(test) cmocka_unit_test_setup_teardown(test, open_first_client, close_watch)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_WATCH(a_broken_stream_goes_on_behind_the_last_change_at_the_next_endpoint),
        WITH_WATCH(created_and_deleted_keys_are_counted),
        WITH_WATCH(a_long_line_is_decoded_in_steps),
        WITH_WATCH(a_stream_that_lacks_a_change_is_replaced_unless_a_part_of_it_arrives),
        WITH_WATCH(a_reader_that_leaves_changes_unread_is_warned),
        WITH_WATCH(a_reader_that_has_not_even_taken_the_list_is_warned_of_unread_changes),
        WITH_WATCH(a_watch_names_its_key_when_its_first_read_fails),
        WITH_WATCH(another_cluster_or_a_store_that_has_gone_back_resets_the_watch),
        WITH_WATCH(a_failed_check_replaces_the_stream),
        WITH_WATCH(a_compaction_during_a_check_is_no_fault),
        WITH_WATCH(behind_a_load_balancer_the_new_stream_requests_progress),
        WITH_WATCH(a_final_error_of_the_stream_refuses_the_watch),
        WITH_WATCH(the_last_attempt_to_connect_does_not_hide_why_the_others_failed),
        WITH_WATCH(a_watch_with_a_login_keeps_its_token_fresh),
        WITH_WATCH(streams_share_the_latest_read_of_their_endpoint),
        WITH_WATCH(a_cancel_ends_the_stream_and_the_waits),
        WITH_WATCH(streams_merge_and_a_cancelled_watcher_leaves_alone),
        WITH_WATCH(a_merge_at_a_server_that_does_not_share_keeps_the_old_streams),
        WITH_WATCH(a_shared_stream_whose_progress_stays_below_the_read_is_replaced),
        WITH_WATCH(a_waiter_ends_at_a_deletion_a_compaction_or_a_failure),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
