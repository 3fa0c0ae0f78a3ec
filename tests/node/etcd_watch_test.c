/* Watching through etcd's JSON API: each message is one line, and one chunk. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/api/port/api.h"
#include "server/api/v3/etcd_host.h"
#include "node/runtime/node_internal.h"
#include "support/client_port.h"

/* Keys and values are letters in base64: YQ== is a, Yg== is b. */
#define A "YQ=="
#define B "Yg=="

static int64_t put(const char *key, const char *value)
{
    char body[128];
    snprintf(body, sizeof(body), "{\"key\": \"%s\", \"value\": \"%s\"}", key, value);
    struct http_answer answer = client_port_call(0, "/v3/kv/put", body);
    assert_int_equal(answer.status, 200);
    int64_t revision = atoll(json_text_of(json_object_get(answer.json, "header"), "revision"));
    http_answer_free(&answer);
    return revision;
}

static void delete_key(const char *key)
{
    char body[64];
    snprintf(body, sizeof(body), "{\"key\": \"%s\"}", key);
    struct http_answer answer = client_port_call(0, "/v3/kv/deleterange", body);
    assert_int_equal(answer.status, 200);
    http_answer_free(&answer);
}

static void watch(struct http_client *client, const char *requests)
{
    http_connect(client, client_port_of(0));
    http_ask(client, "POST", "/v3/watch", requests);
    assert_int_equal(http_receive_head(client), 200);
}

/* The next message as text, without the numbers of cluster, member and term. */
static void expect(struct http_client *client, const char *expected)
{
    json_t *line = http_receive_line(client);
    json_t *result = json_object_get(line, "result");
    json_t *header = json_object_get(result, "header");
    assert_true(strlen(json_text_of(header, "cluster_id")) > 0);
    json_object_del(header, "cluster_id");
    json_object_del(header, "member_id");
    json_object_del(header, "raft_term");
    char *text = json_dumps(result, JSON_COMPACT);
    if (text == NULL || strcmp(text, expected) != 0) {
        fail_msg("%s\nand not\n%s", text, expected);
    }
    free(text);
    json_decref(line);
}

/* ---- Events ---------------------------------------------------------------------------------- */

#define PAIR(key, create, mod, version, value)                                                     \
    "{\"key\":\"" key "\",\"create_revision\":\"" create "\",\"mod_revision\":\"" mod              \
    "\",\"version\":\"" version "\",\"value\":\"" value "\"}"

static void history_comes_first_and_then_changes_as_they_happen(void **state)
{
    (void)state;
    struct http_client client;
    put(A, A);
    put(A, B);
    watch(&client, "{\"create_request\": {\"key\": \"" A "\", \"start_revision\": 2}}");
    expect(&client, "{\"header\":{\"revision\":\"3\"},\"created\":true}");
    expect(&client, "{\"header\":{\"revision\":\"3\"},\"events\":[{\"kv\":" PAIR(
                        A, "2", "2", "1", A) "},{\"kv\":" PAIR(A, "2", "3", "2", B) "}]}");
    put(B, B); /* another key */
    put(A, A);
    expect(&client,
           "{\"header\":{\"revision\":\"5\"},\"events\":[{\"kv\":" PAIR(A, "2", "5", "3", A) "}]}");
    delete_key(A);
    expect(&client, "{\"header\":{\"revision\":\"6\"},\"events\":[{\"type\":\"DELETE\",\"kv\":{"
                    "\"key\":\"" A "\",\"mod_revision\":\"6\"}}]}");
    http_close(&client);
}

static void a_transaction_is_one_message(void **state)
{
    (void)state;
    struct http_client client;
    watch(&client, "{\"create_request\": {\"key\": \"" A "\", \"range_end\": \"AA==\"}}");
    expect(&client, "{\"header\":{\"revision\":\"1\"},\"created\":true}");
    client_port_expect(0, "/v3/kv/txn",
                       "{\"success\": [{\"request_put\": {\"key\": \"" A "\", \"value\": \"" A
                       "\"}}, {\"request_put\": {\"key\": \"" B "\", \"value\": \"" B "\"}}]}",
                       200, "");
    expect(&client, "{\"header\":{\"revision\":\"2\"},\"events\":[{\"kv\":" PAIR(
                        A, "2", "2", "1", A) "},{\"kv\":" PAIR(B, "2", "2", "1", B) "}]}");
    http_close(&client);
}

static void filters_and_former_pairs(void **state)
{
    (void)state;
    struct http_client client;
    watch(&client, "{\"create_request\": {\"key\": \"" A "\", \"prev_kv\": true, \"filters\": "
                   "[\"NOPUT\"]}}");
    expect(&client, "{\"header\":{\"revision\":\"1\"},\"created\":true}");
    put(A, B);
    delete_key(A);
    expect(&client, "{\"header\":{\"revision\":\"3\"},\"events\":[{\"type\":\"DELETE\",\"kv\":{"
                    "\"key\":\"" A
                    "\",\"mod_revision\":\"3\"},\"prev_kv\":" PAIR(A, "2", "2", "1", B) "}]}");
    http_close(&client);
}

/* ---- Several watchers ------------------------------------------------------------------------ */

static void one_body_creates_and_cancels_watchers_and_asks_for_progress(void **state)
{
    (void)state;
    struct http_client client;
    put(A, A);
    watch(&client, "{\"create_request\": {\"key\": \"" A "\"}}\n"
                   "{\"create_request\": {\"key\": \"" B "\", \"watch_id\": \"7\"}}"
                   "{\"create_request\": {\"key\": \"" B "\", \"watch_id\": 7}}"
                   "{\"create_request\": {\"key\": \"" B "\", \"range_end\": \"" A "\"}}"
                   "{\"cancel_request\": {\"watch_id\": 7}}{\"cancel_request\": {\"watch_id\": 9}}"
                   "{\"progress_request\": {}}");
    expect(&client, "{\"header\":{\"revision\":\"2\"},\"created\":true}");
    expect(&client, "{\"header\":{\"revision\":\"2\"},\"watch_id\":\"7\",\"created\":true}");
    expect(&client,
           "{\"header\":{\"revision\":\"2\"},\"watch_id\":\"-1\",\"created\":true,"
           "\"canceled\":true,\"cancel_reason\":\"mvcc: duplicate watch ID provided on the "
           "WatchStream\"}");
    expect(&client, "{\"header\":{\"revision\":\"2\"},\"watch_id\":\"-1\",\"created\":true,"
                    "\"canceled\":true,\"cancel_reason\":\"mvcc: watcher range is empty\"}");
    expect(&client, "{\"header\":{\"revision\":\"2\"},\"watch_id\":\"7\",\"canceled\":true}");
    expect(&client, "{\"header\":{\"revision\":\"2\"},\"watch_id\":\"-1\"}");
    put(B, B); /* its watcher is cancelled */
    put(A, B);
    expect(&client,
           "{\"header\":{\"revision\":\"4\"},\"events\":[{\"kv\":" PAIR(A, "2", "4", "2", B) "}]}");
    http_close(&client);
}

static void a_watcher_of_the_future_gets_progress_when_it_has_come(void **state)
{
    (void)state;
    struct http_client client;
    watch(&client, "{\"create_request\": {\"key\": \"" A "\", \"start_revision\": 4}}"
                   "{\"progress_request\": {}}");
    expect(&client, "{\"header\":{\"revision\":\"1\"},\"created\":true}");
    put(A, A);
    put(A, B);
    expect(&client, "{\"header\":{\"revision\":\"3\"},\"watch_id\":\"-1\"}");
    put(A, A);
    expect(&client,
           "{\"header\":{\"revision\":\"4\"},\"events\":[{\"kv\":" PAIR(A, "2", "4", "3", A) "}]}");
    http_close(&client);
}

static void a_quiet_watcher_is_told_the_revision(void **state)
{
    (void)state;
    struct http_client client;
    const struct tn__api *api = client_port_cluster.nodes[0].node->front.context;
    api->store->service.options.notify_ns = 1;
    watch(&client, "{\"create_request\": {\"key\": \"" A "\", \"progress_notify\": true}}");
    expect(&client, "{\"header\":{\"revision\":\"1\"},\"created\":true}");
    expect(&client, "{\"header\":{\"revision\":\"1\"}}");
    expect(&client, "{\"header\":{\"revision\":\"1\"}}");
    http_close(&client);
}

static void a_node_that_stops_ends_its_streams(void **state)
{
    (void)state;
    struct http_client client;
    watch(&client, "{\"create_request\": {\"key\": \"" A "\"}}");
    expect(&client, "{\"header\":{\"revision\":\"1\"},\"created\":true}");
    cluster_stop(&client_port_cluster, 0);
    json_t *line = http_receive_line(&client);
    assert_string_equal(json_text_of(json_object_get(line, "error"), "message"),
                        "etcdserver: server stopped");
    json_decref(line);
    http_close(&client);
}

static void a_watcher_of_what_was_compacted_is_over(void **state)
{
    (void)state;
    struct http_client client;
    put(A, A);
    put(A, B);
    put(A, A);
    client_port_expect(0, "/v3/kv/compaction", "{\"revision\": 4}", 200, "");
    watch(&client, "{\"create_request\": {\"key\": \"" A "\", \"start_revision\": 2}}");
    expect(&client, "{\"header\":{\"revision\":\"4\"},\"created\":true}");
    expect(&client, "{\"header\":{},\"canceled\":true,\"compact_revision\":\"4\"}");
    http_close(&client);
}

/* ---- Trouble --------------------------------------------------------------------------------- */

static void a_request_that_is_no_message_ends_the_stream(void **state)
{
    (void)state;
    struct http_answer answer = client_port_call(0, "/v3/watch", "{\"create_request\": 5}");
    const json_t *error = json_object_get(answer.json, "error");
    assert_int_equal(answer.status, 400);
    assert_int_equal(json_number_of(error, "grpc_code"), 3);
    assert_int_equal(json_number_of(error, "http_code"), 400);
    assert_string_equal(json_text_of(error, "http_status"), "Bad Request");
    http_answer_free(&answer);
    struct http_client client;
    watch(&client, "{\"create_request\": {\"key\": \"" A "\"}} {");
    expect(&client, "{\"header\":{\"revision\":\"1\"},\"created\":true}");
    json_t *line = http_receive_line(&client);
    assert_int_equal(json_number_of(json_object_get(line, "error"), "grpc_code"), 3);
    json_decref(line);
    assert_null(http_receive_line(&client));
    http_close(&client);
}

/* A value of 300,000 bytes. */
static char *make_long_put(void)
{
    static const char begin[] = "{\"key\": \"" A "\", \"value\": \"";
    char *text = malloc(sizeof(begin) + 400003);
    assert_non_null(text);
    memcpy(text, begin, sizeof(begin) - 1);
    memset(text + sizeof(begin) - 1, 'A', 400000);
    memcpy(text + sizeof(begin) - 1 + 400000, "\"}", 3);
    return text;
}

/* The events wait in the store and not in the node's output, which could hold 1 MiB. */
static void a_watcher_that_reads_late_gets_all(void **state)
{
    (void)state;
    struct http_client late;
    char *body = make_long_put();
    watch(&late, "{\"create_request\": {\"key\": \"" A "\"}}");
    expect(&late, "{\"header\":{\"revision\":\"1\"},\"created\":true}");
    for (uint32_t i = 0; i < 40; i++) {
        client_port_expect(0, "/v3/kv/put", body, 200, "");
    }
    free(body);
    int64_t last = 1;
    while (last < 41) {
        json_t *line = http_receive_line(&late);
        const json_t *events = json_object_get(json_object_get(line, "result"), "events");
        for (size_t i = 0; i < json_array_size(events); i++) {
            const json_t *pair = json_object_get(json_array_get(events, i), "kv");
            assert_int_equal(atoll(json_text_of(pair, "mod_revision")), ++last);
            assert_int_equal(strlen(json_text_of(pair, "value")), 400000);
        }
        json_decref(line);
    }
    http_close(&late);
}

static void a_watcher_that_never_reads_delays_no_other(void **state)
{
    (void)state;
    struct http_client deaf;
    struct http_client client;
    char *body = make_long_put();
    watch(&deaf, "{\"create_request\": {\"key\": \"" A "\"}}");
    watch(&client, "{\"create_request\": {\"key\": \"" A "\"}}");
    expect(&client, "{\"header\":{\"revision\":\"1\"},\"created\":true}");
    for (int64_t i = 2; i < 40; i++) {
        client_port_expect(0, "/v3/kv/put", body, 200, "");
        json_t *line = http_receive_line(&client);
        const json_t *header = json_object_get(json_object_get(line, "result"), "header");
        assert_int_equal(atoll(json_text_of(header, "revision")), i);
        json_decref(line);
    }
    free(body);
    http_close(&client);
    http_close(&deaf);
}

#define WITH_STORE(test)                                                                           \
    cmocka_unit_test_setup_teardown(test, client_port_start_store, client_port_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_STORE(history_comes_first_and_then_changes_as_they_happen),
        WITH_STORE(a_transaction_is_one_message),
        WITH_STORE(filters_and_former_pairs),
        WITH_STORE(one_body_creates_and_cancels_watchers_and_asks_for_progress),
        WITH_STORE(a_watcher_of_the_future_gets_progress_when_it_has_come),
        WITH_STORE(a_quiet_watcher_is_told_the_revision),
        WITH_STORE(a_node_that_stops_ends_its_streams),
        WITH_STORE(a_watcher_of_what_was_compacted_is_over),
        WITH_STORE(a_request_that_is_no_message_ends_the_stream),
        WITH_STORE(a_watcher_that_reads_late_gets_all),
        WITH_STORE(a_watcher_that_never_reads_delays_no_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
