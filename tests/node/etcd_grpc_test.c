/* etcd's API over gRPC: what etcd's own tool does not show (cluster/etcd/etcdctl.test.py). These
 * are long answers, calls that end early, and faults in what a client sends. */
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
#include "server/api/v3/etcd_grpc.h"
#include "server/etcd/protobuf.h"
#include "node/runtime/node_internal.h"
#include "common/os/clock.h"
#include "support/client_port.h"
#include "support/grpc_client.h"
#include "support/http2_frames.h"

#define KV "etcdserverpb.KV/"
#define WATCH "etcdserverpb.Watch/Watch"

static struct tn__span span_of(const char *text)
{
    return (struct tn__span){(const uint8_t *)text, strlen(text)};
}

static struct tn__arena arena_new(void)
{
    struct tn__arena arena;
    tn__arena_init(&arena, &tn__node_memory, 64U << 20);
    return arena;
}

/* Put a pair on a connection that stands. The key is "k" and a number. */
static void put(struct grpc_client *client, uint32_t number, struct tn__span value)
{
    char key[16];
    struct tn__arena arena = arena_new();
    struct tn__etcd_put_response response;
    struct grpc_stream *stream = grpc_begin(client, KV "Put", NULL, NULL);
    snprintf(key, sizeof(key), "k%05u", number);
    grpc_send(client, stream, &tn__etcd_put_request_type,
              &(struct tn__etcd_put_request){.key = span_of(key), .value = value}, true);
    assert_true(grpc_receive(client, stream, &tn__etcd_put_response_type, &arena, &response));
    assert_int_equal(grpc_await_status(client, stream), 0);
    grpc_end(client, stream);
    tn__arena_clear(&arena);
}

static void put_many(struct grpc_client *client, uint32_t count, size_t bytes)
{
    uint8_t *value = calloc(1, bytes);
    assert_non_null(value);
    for (uint32_t i = 0; i < count; i++) {
        value[0] = (uint8_t)i;
        put(client, i, (struct tn__span){value, bytes});
    }
    free(value);
}

static const struct tn__etcd_range_request all_keys = {.key = {(const uint8_t *)"k", 1},
                                                       .range_end = {(const uint8_t *)"l", 1}};

/* ---- Faults ---------------------------------------------------------------------------------- */

static void faults_have_the_codes_and_texts_of_etcd(void **state)
{
    (void)state;
    static const struct {
        const char *method;
        const char *bytes;
        size_t length;
        int status;
        const char *message;
    } cases[] = {
        {KV "Range", "\0\0\0\0\0", 5, 3, "etcdserver: key is not provided"},
        {KV "Range", "\0\0\0\0\2\xff\xff", 7, 13, "grpc: error unmarshalling request"},
        {KV "Range", "\0\0\0\0\5\xff", 6, 13, "grpc: the last message is cut off"},
        {KV "Range", "\0\0", 2, 13, "grpc: the last message is cut off"},
        {KV "Range", "\1\0\0\0\0", 5, 12,
         "grpc: a compressed message needs the header grpc-encoding: gzip"},
        {KV "Put", "\0\0\x20\0\1", 5, 8,
         "grpc: received message larger than max (2097153 vs. 2097152)"},
        {KV "Nothing", "", 0, 12, "unknown method Nothing for service etcdserverpb.KV"},
        {"etcdserverpb.K/Range", "", 0, 12, "unknown service etcdserverpb.K"},
        {"Range", "", 0, 12, "malformed method name: \"/Range\""},
    };
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 0);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct grpc_stream *stream = grpc_begin(&client, cases[i].method, NULL, NULL);
        grpc_send_bytes(&client, stream, cases[i].bytes, cases[i].length, true);
        assert_int_equal(grpc_await_status(&client, stream), cases[i].status);
        assert_string_equal(stream->message, cases[i].message);
        assert_int_equal(stream->http_status, 200);
        grpc_end(&client, stream);
    }
    grpc_close(&client);
}

/* A client need not end what it sends to be refused. */
static void a_long_message_is_refused_before_it_has_come(void **state)
{
    (void)state;
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 0);
    struct grpc_stream *stream = grpc_begin(&client, KV "Put", NULL, NULL);
    grpc_send_bytes(&client, stream, "\0\x7f\xff\xff\xff", 5, false);
    assert_int_equal(grpc_await_status(&client, stream), 8);
    assert_int_equal(stream->reset, NGHTTP2_NO_ERROR);
    grpc_end(&client, stream);
    put(&client, 1, span_of("1"));
    grpc_close(&client);
}

/* ---- Long answers ---------------------------------------------------------------------------- */

#define MANY 60U
#define LONG_BYTES 40000U

static void check_pairs(const struct tn__etcd_range_response *response, uint32_t from)
{
    for (size_t i = 0; i < response->kvs.count; i++) {
        assert_int_equal(response->kvs.at[i].value.count, LONG_BYTES);
        assert_int_equal(response->kvs.at[i].value.at[0], from + i);
    }
}

static void a_long_range_is_one_message_or_a_stream_of_parts(void **state)
{
    (void)state;
    struct grpc_client client;
    struct tn__etcd_range_response whole;
    struct tn__etcd_range_stream_response part;
    struct tn__arena arena = arena_new();
    grpc_connect(&client, client_port_of(0), 0);
    put_many(&client, MANY, LONG_BYTES);
    struct grpc_stream *stream = grpc_begin(&client, KV "Range", NULL, NULL);
    grpc_send(&client, stream, &tn__etcd_range_request_type, &all_keys, true);
    assert_true(grpc_receive(&client, stream, &tn__etcd_range_response_type, &arena, &whole));
    assert_int_equal(whole.kvs.count, MANY);
    assert_int_equal(whole.count, MANY);
    assert_int_equal(whole.header->revision, MANY + 1);
    check_pairs(&whole, 0);
    assert_int_equal(grpc_await_status(&client, stream), 0);
    grpc_end(&client, stream);

    stream = grpc_begin(&client, KV "RangeStream", NULL, NULL);
    grpc_send(&client, stream, &tn__etcd_range_request_type, &all_keys, true);
    uint32_t count = 0;
    uint32_t parts = 0;
    bool is_last = false;
    while (grpc_receive(&client, stream, &tn__etcd_range_stream_response_type, &arena, &part)) {
        check_pairs(part.range_response, count);
        count += (uint32_t)part.range_response->kvs.count;
        parts += 1;
        assert_false(is_last);
        is_last = part.range_response->header != NULL;
        assert_int_equal(part.range_response->count, is_last ? MANY : 0);
    }
    assert_true(is_last);
    assert_int_equal(count, MANY);
    assert_true(parts > 1);
    assert_int_equal(stream->status, 0);
    grpc_end(&client, stream);
    tn__arena_clear(&arena);
    grpc_close(&client);
}

/* The client takes 1000 bytes of each answer. So the node must not make the rest. */
static void an_answer_that_is_not_read_delays_no_other(void **state)
{
    (void)state;
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 1000);
    put_many(&client, MANY, LONG_BYTES);
    struct grpc_stream *unread[4];
    for (uint32_t i = 0; i < 4; i++) {
        unread[i] = grpc_begin(&client, KV "Range", NULL, NULL);
        grpc_send(&client, unread[i], &tn__etcd_range_request_type, &all_keys, true);
    }
    for (uint32_t i = 0; i < 4; i++) {
        while (unread[i]->in.length < 1000) {
            assert_true(grpc_exchange(&client));
        }
    }
    put(&client, MANY, span_of("1"));
    const struct tn__api *api = client_port_cluster.nodes[0].node->front.context;
    assert_in_range(api->blocks.used, 0, 4 * LONG_BYTES * MANY / TN_API_BLOCK_BYTES / 10);
    grpc_end(&client, unread[0]); /* cancelled in its middle */
    (void)nghttp2_session_consume_stream(client.session, unread[1]->id, 1000);
    while (unread[1]->in.length < 2000) {
        assert_true(grpc_exchange(&client));
    }
    grpc_close(&client);
}

/* ---- Calls that end early -------------------------------------------------------------------- */

static struct grpc_stream *watch(struct grpc_client *client, const char *header, const char *value)
{
    struct tn__arena arena = arena_new();
    struct tn__etcd_watch_response response;
    struct tn__etcd_watch_create_request create = {.key = span_of("k")};
    struct grpc_stream *stream = grpc_begin(client, WATCH, header, value);
    grpc_send(client, stream, &tn__etcd_watch_request_type,
              &(struct tn__etcd_watch_request){.which = 1, .create_request = &create}, false);
    assert_true(grpc_receive(client, stream, &tn__etcd_watch_response_type, &arena, &response));
    assert_true(response.created);
    tn__arena_clear(&arena);
    return stream;
}

static void a_cancelled_watch_leaves_nothing_behind(void **state)
{
    (void)state;
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 0);
    struct grpc_stream *stream = watch(&client, NULL, NULL);
    const struct tn__api *api = client_port_cluster.nodes[0].node->front.context;
    assert_true(atomic_load(&api->store->is_watched));
    grpc_end(&client, stream);
    put(&client, 1, span_of("1")); /* served behind the cancellation */
    assert_false(atomic_load(&api->store->is_watched));
    grpc_close(&client);
}

static void a_deadline_ends_a_call(void **state)
{
    (void)state;
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 0);
    struct grpc_stream *stream = watch(&client, "grpc-timeout", "50m");
    assert_int_equal(grpc_await_status(&client, stream), 4);
    assert_string_equal(stream->message, "context deadline exceeded");
    grpc_end(&client, stream);
    grpc_close(&client);
}

static void a_watch_goes_on_behind_the_end_of_the_requests(void **state)
{
    (void)state;
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 0);
    struct grpc_stream *stream = watch(&client, NULL, NULL);
    grpc_send_bytes(&client, stream, "", 0, true);
    grpc_send(&client, grpc_begin(&client, KV "Put", NULL, NULL), &tn__etcd_put_request_type,
              &(struct tn__etcd_put_request){.key = span_of("k")}, true);
    struct tn__arena arena = arena_new();
    struct tn__etcd_watch_response response;
    assert_true(grpc_receive(&client, stream, &tn__etcd_watch_response_type, &arena, &response));
    assert_int_equal(response.events.count, 1);
    tn__arena_clear(&arena);
    grpc_close(&client);
}

static void a_node_that_stops_ends_its_calls_and_says_so(void **state)
{
    (void)state;
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 0);
    struct grpc_stream *stream = watch(&client, NULL, NULL);
    cluster_stop(&client_port_cluster, 0);
    assert_int_equal(grpc_await_status(&client, stream), 14);
    assert_string_equal(stream->message, "etcdserver: server stopped");
    assert_true(client.is_told);
    grpc_end(&client, stream);
    grpc_close(&client);
}

/* A client never has to guess whether a command was executed because a node was stopped. */
static void a_node_that_stops_finishes_its_commands(void **state)
{
    (void)state;
    struct grpc_client client;
    struct grpc_stream *streams[GRPC_STREAMS_MAX];
    const struct tn__etcd_put_request request = {.key = span_of("k")};
    grpc_connect(&client, client_port_of(0), 0);
    put(&client, 1, span_of("1"));
    for (uint32_t i = 0; i < GRPC_STREAMS_MAX; i++) {
        streams[i] = grpc_begin(&client, KV "Put", NULL, NULL);
        grpc_send(&client, streams[i], &tn__etcd_put_request_type, &request, true);
    }
    cluster_stop(&client_port_cluster, 0);
    int64_t revision = 2;
    for (uint32_t i = 0; i < GRPC_STREAMS_MAX; i++) {
        int status = grpc_await_status(&client, streams[i]);
        revision += status == 0;
        /* A refused write has the first text, and a call without its request has the second. */
        if (status > 0 && strcmp(streams[i]->message, "there is no connection available") != 0) {
            assert_string_equal(streams[i]->message, "etcdserver: server stopped");
        }
    }
    assert_true(client.is_told);
    grpc_close(&client);
    cluster_start(&client_port_cluster, 0);
    client_port_await_store(0);
    struct http_answer answer = client_port_call(0, "/v3/kv/range", "{\"key\":\"aw==\"}");
    const char *stored = json_text_of(json_object_get(answer.json, "header"), "revision");
    assert_int_equal(strtoll(stored, NULL, 10), revision);
    http_answer_free(&answer);
}

static void add_put(struct http2_client *client, uint8_t key)
{
    const uint8_t message[] = {0, 0, 0, 0, 3, 0x0a, 1, key};
    http2_begin_method(client, "/" KV "Put");
    http2_frame(client, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, client->stream, message,
                sizeof(message));
}

static void connect_and_put(struct http2_client *client)
{
    http2_connect(client, client_port_of(0));
    add_put(client, 'a');
    assert_true(http2_flush(client));
    while (client->overs == 0) {
        assert_true(http2_receive(client, true));
    }
}

/* The client's frames arrive after the GOAWAY is queued, and before it is sent. A second reason to
 * leave follows. */
static int receive_behind_goaway(struct tn_node *node, void *context)
{
    const struct http2_client *client = context;
    const struct tn__api *api = node->front.context;
    int count = 0;
    for (uint32_t i = 0; i < api->slots_count; i++) {
        struct tn__connection *connection = api->connections[i];
        if (connection != NULL && connection->state == TN_API_GRPC) {
            tn__grpc_leave(connection);
            tn__grpc_take(connection, client->out, client->out_length);
            tn__grpc_leave(connection);
            count++;
        }
    }
    return count;
}

/* gRPC sends such a call again by itself, so a write would be executed twice. */
static void a_call_that_a_goaway_disowns_is_not_executed(void **state)
{
    (void)state;
    struct http2_client client;
    connect_and_put(&client);
    add_put(&client, 'b');
    struct tn_node *node = client_port_cluster.nodes[0].node;
    assert_int_equal(tn__node_call(node, receive_behind_goaway, &client, true), 1);
    while (http2_receive(&client, true)) {
    }
    http2_close(&client);
    struct http_answer answer = client_port_call(0, "/v3/kv/put", "{\"key\":\"Yw==\"}");
    assert_string_equal(json_text_of(json_object_get(answer.json, "header"), "revision"), "3");
    http_answer_free(&answer);
    assert_int_equal(client.goaway, NGHTTP2_NO_ERROR);
    assert_int_equal(client.last_kept, 1);
}

/* A closed socket would answer with a reset. The client's write would then fail, perhaps before it
 * has read the last response and the GOAWAY. */
static void a_client_may_still_send_after_the_last_goaway(void **state)
{
    (void)state;
    struct http2_client client;
    connect_and_put(&client);
    struct tn_node *node = client_port_cluster.nodes[0].node;
    tn_time open_until = tn__clock_now() + TN_API_LINGER_MS * TN_MILLISECOND;
    assert_int_equal(tn__node_call(node, receive_behind_goaway, &client, true), 1);
    while (client.goaway < 0) {
        assert_true(http2_receive(&client, true));
    }
    for (int i = 0; i < 3; i++) {
        struct http_answer answer = client_port_call(0, "/v3/kv/range", "{\"key\":\"Yw==\"}");
        http_answer_free(&answer); /* so the member's loop has had another turn */
        add_put(&client, 'b');
        assert_true(http2_flush(&client) || tn__clock_now() >= open_until);
    }
    http2_close(&client);
}

static void without_a_leader_clients_are_sent_elsewhere(void **state)
{
    (void)state;
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 0);
    struct grpc_stream *other = watch(&client, NULL, NULL);
    struct grpc_stream *stream = watch(&client, "hasleader", "true");
    assert_false(client.is_told);
    cluster_stop(&client_port_cluster, 1);
    cluster_stop(&client_port_cluster, 2);
    assert_int_equal(grpc_await_status(&client, stream), 14);
    assert_string_equal(stream->message, "etcdserver: no leader");
    while (!client.is_told) {
        assert_true(grpc_exchange(&client));
    }
    assert_false(other->is_over);
    grpc_close(&client);
    grpc_connect(&client, client_port_of(0), 0); /* a client that comes back is served */
    stream = grpc_begin(&client, KV "Range", NULL, NULL);
    grpc_send(&client, stream, &tn__etcd_range_request_type,
              &(struct tn__etcd_range_request){.key = span_of("k"), .serializable = true}, true);
    assert_int_equal(grpc_await_status(&client, stream), 0);
    grpc_close(&client);
    static const char text[] = "POST /v3/watch HTTP/1.1\r\nHost: a\r\nGrpc-Timeout: 2S\r\n"
                               "Grpc-Metadata-hasleader: true\r\nContent-Length: 0\r\n\r\n";
    struct http_client json;
    http_connect(&json, client_port_of(0));
    http_send(&json, text, strlen(text));
    struct http_answer answer = http_receive(&json);
    assert_non_null(strstr(answer.text, "etcdserver: no leader"));
    http_answer_free(&answer);
    http_close(&json);
}

/* A range without keys, one with a limit, and 66 of a MiB each. */
static void a_transaction_that_only_reads_has_an_answer_of_any_length(void **state)
{
    (void)state;
    enum { COUNT = 68, KEYS = 16, BYTES = 65536 };
    struct grpc_client client;
    struct tn__arena arena = arena_new();
    struct tn__etcd_txn_response response;
    struct tn__etcd_range_request ranges[3] = {{.key = span_of("none")}, all_keys, all_keys};
    struct tn__etcd_request_op ops[COUNT];
    ranges[1].limit = 1;
    for (size_t i = 0; i < COUNT; i++) {
        ops[i] = (struct tn__etcd_request_op){.which = TN_ETCD_OP_RANGE,
                                              .request_range = &ranges[i < 2 ? i : 2]};
    }
    grpc_connect(&client, client_port_of(0), 0);
    put_many(&client, KEYS, BYTES);
    struct grpc_stream *stream = grpc_begin(&client, KV "Txn", NULL, NULL);
    grpc_send(&client, stream, &tn__etcd_txn_request_type,
              &(struct tn__etcd_txn_request){.success = {ops, COUNT}}, true);
    assert_true(grpc_receive(&client, stream, &tn__etcd_txn_response_type, &arena, &response));
    assert_true(response.succeeded && response.header->revision == 1 + KEYS);
    assert_int_equal(response.responses.count, COUNT);
    for (size_t i = 0; i < COUNT; i++) {
        const struct tn__etcd_range_response *range = response.responses.at[i].response_range;
        assert_int_equal(range->kvs.count, i < 2 ? i : KEYS);
        assert_true(range->count == (i > 0 ? KEYS : 0) && range->more == (i == 1));
        for (size_t k = 0; k < range->kvs.count; k++) {
            assert_true(range->kvs.at[k].value.count == BYTES && range->kvs.at[k].value.at[0] == k);
        }
    }
    assert_int_equal(grpc_await_status(&client, stream), 0);
    grpc_end(&client, stream);
    tn__arena_clear(&arena);
    grpc_close(&client);
}

/* ---- Limits ---------------------------------------------------------------------------------- */

/* Start the member again with these limits. A request of 10 MiB keeps its loop busy for a fifth of
 * a second, and much longer with a sanitizer or on a shared processor. So its lease is long. */
static void set_limits(struct grpc_client *client, uint32_t request_bytes, uint32_t txn_ops)
{
    cluster_stop(&client_port_cluster, 0);
    client_port_cluster.table.options.proposer_ns = 8 * TN_SECOND;
    client_port_cluster.table.options.renew_ns = TN_SECOND / 2;
    client_port_cluster.nodes[0].options.store_request_bytes_max = request_bytes;
    client_port_cluster.nodes[0].options.store_txn_ops_max = txn_ops;
    cluster_start(&client_port_cluster, 0);
    client_port_await_store(0);
    grpc_connect(client, client_port_of(0), 0);
}

static int call_with(struct grpc_client *client, const char *method,
                     const struct tn__etcd_type *type, const void *request)
{
    struct grpc_stream *stream = grpc_begin(client, method, NULL, NULL);
    grpc_send(client, stream, type, request, true);
    int status = grpc_await_status(client, stream);
    grpc_end(client, stream);
    return status;
}

static void the_limits_of_requests_can_be_raised(void **state)
{
    (void)state;
    static const uint8_t value[TN_STORE_REQUEST_BYTES_MAX];
    static struct tn__etcd_request_op ops[5001];
    struct grpc_client client;
    set_limits(&client, TN_STORE_REQUEST_BYTES_MAX, 5000);
    struct tn__etcd_put_request request = {.key = span_of("k"), .value = {value, sizeof(value)}};
    assert_int_equal(call_with(&client, KV "Put", &tn__etcd_put_request_type, &request), 3);
    request.value.count -= 100;
    assert_int_equal(call_with(&client, KV "Put", &tn__etcd_put_request_type, &request), 0);
    struct tn__etcd_delete_range_request deletion = {.key = span_of("none")};
    for (size_t i = 0; i < 5001; i++) {
        ops[i] = (struct tn__etcd_request_op){.which = TN_ETCD_OP_DELETE_RANGE,
                                              .request_delete_range = &deletion};
    }
    struct tn__etcd_txn_request txn = {.success = {ops, 5000}, .failure = {ops, 5000}};
    assert_int_equal(call_with(&client, KV "Txn", &tn__etcd_txn_request_type, &txn), 0);
    txn.success.count += 1;
    assert_int_equal(call_with(&client, KV "Txn", &tn__etcd_txn_request_type, &txn), 3);
    grpc_close(&client);
    static char body[4000000];
    snprintf(body, sizeof(body), "{\"key\": \"AAAA\", \"value\": \"%03900000d\"}", 0);
    struct http_answer answer = client_port_call(0, "/v3/kv/put", body);
    assert_int_equal(answer.status, 200);
    http_answer_free(&answer);
    cluster_stop(&client_port_cluster, 0);
    client_port_cluster.nodes[0].options.store_request_bytes_max += 1;
    cluster_start_refused(&client_port_cluster, 0, TN_ERROR_INVALID);
}

/* The messages that a watcher gets for the deletion of ten pairs of 1,000 bytes. */
static uint32_t count_messages(struct grpc_client *client, bool fragment, size_t bytes_max)
{
    struct tn__arena arena = arena_new();
    struct tn__etcd_watch_response response;
    struct tn__etcd_watch_create_request create = {.key = all_keys.key,
                                                   .range_end = all_keys.range_end,
                                                   .start_revision = 12,
                                                   .prev_kv = true,
                                                   .watch_id = 7,
                                                   .fragment = fragment};
    struct grpc_stream *stream = grpc_begin(client, WATCH, NULL, NULL);
    grpc_send(client, stream, &tn__etcd_watch_request_type,
              &(struct tn__etcd_watch_request){.which = 1, .create_request = &create}, false);
    assert_true(grpc_receive(client, stream, &tn__etcd_watch_response_type, &arena, &response));
    uint32_t messages = 0;
    for (uint32_t events = 0; events < 10; messages++) {
        assert_true(grpc_receive(client, stream, &tn__etcd_watch_response_type, &arena, &response));
        assert_true(tn__protobuf_size(&tn__etcd_watch_response_type, &response) <= bytes_max);
        assert_true(response.watch_id == 7 && response.header->revision == 12);
        for (size_t i = 0; i < response.events.count; i++) {
            assert_int_equal(response.events.at[i].prev_kv->value.at[0], events++);
        }
        assert_true(response.events.count > 0 && response.fragment == (events < 10));
    }
    grpc_end(client, stream);
    tn__arena_clear(&arena);
    return messages;
}

static void a_long_revision_comes_in_fragments_if_the_watcher_allows_it(void **state)
{
    (void)state;
    struct grpc_client client;
    set_limits(&client, 3500, 0);
    put_many(&client, 10, 1000);
    const struct tn__etcd_delete_range_request deletion = {.key = all_keys.key,
                                                           .range_end = all_keys.range_end};
    assert_int_equal(
        call_with(&client, KV "DeleteRange", &tn__etcd_delete_range_request_type, &deletion), 0);
    assert_int_equal(count_messages(&client, false, SIZE_MAX), 1);
    assert_int_equal(count_messages(&client, true, 3500), 4);
    grpc_close(&client);
    set_limits(&client, 500, 0); /* an event is never cut */
    assert_int_equal(count_messages(&client, true, 1200), 10);
    grpc_close(&client);
}

static void a_watcher_with_fragments_gets_the_revisions_that_it_lacks_in_one_answer(void **state)
{
    (void)state;
    struct grpc_client client;
    struct tn__arena arena = arena_new();
    struct tn__etcd_watch_response response;
    struct tn__etcd_watch_create_request create = {.key = all_keys.key,
                                                   .range_end = all_keys.range_end,
                                                   .start_revision = 1,
                                                   .fragment = true};
    set_limits(&client, 3500, 0);
    put_many(&client, 100, 1000);
    struct grpc_stream *stream = grpc_begin(&client, WATCH, NULL, NULL);
    grpc_send(&client, stream, &tn__etcd_watch_request_type,
              &(struct tn__etcd_watch_request){.which = 1, .create_request = &create}, false);
    assert_true(grpc_receive(&client, stream, &tn__etcd_watch_response_type, &arena, &response));
    for (size_t events = 0; events < 100;) {
        assert_true(
            grpc_receive(&client, stream, &tn__etcd_watch_response_type, &arena, &response));
        events += response.events.count;
        assert_true(response.events.count > 0 && response.fragment == (events < 100));
    }
    grpc_end(&client, stream);
    tn__arena_clear(&arena);
    grpc_close(&client);
}

/* So few watchers of a stream look in one turn. */
static void an_event_is_encoded_once_for_all_watchers(void **state)
{
    (void)state;
    struct grpc_client client;
    struct tn__arena arena = arena_new();
    struct tn__etcd_watch_response response;
    struct tn__etcd_watch_create_request create = {.key = all_keys.key,
                                                   .range_end = all_keys.range_end};
    grpc_connect(&client, client_port_of(0), 0);
    put(&client, 1, span_of("before"));
    struct grpc_stream *stream = grpc_begin(&client, WATCH, NULL, NULL);
    for (uint32_t i = 0; i < 20; i++) {
        create.prev_kv = i % 2 == 1;
        grpc_send(&client, stream, &tn__etcd_watch_request_type,
                  &(struct tn__etcd_watch_request){.which = 1, .create_request = &create}, false);
        assert_true(
            grpc_receive(&client, stream, &tn__etcd_watch_response_type, &arena, &response));
    }
    put(&client, 1, span_of("after"));
    for (uint32_t i = 0; i < 20; i++) {
        assert_true(
            grpc_receive(&client, stream, &tn__etcd_watch_response_type, &arena, &response));
        assert_true(response.events.count == 1 && response.events.at[0].kv->value.count == 5);
        assert_int_equal(response.events.at[0].prev_kv != NULL, response.watch_id % 2 == 1);
    }
    const struct tn__api *api = client_port_cluster.nodes[0].node->front.context;
    assert_int_equal(api->store->as_protobuf.encodings_count, 2);
    tn__arena_clear(&arena);
    grpc_close(&client);
}

static void calls_are_counted_by_the_version_of_their_client(void **state)
{
    (void)state;
    static const char *const versions[] = {"3.5", "3.\"6", "\xff", "3.5", "1", "2",
                                           "3",   "4",     "5",    "6",   "7"};
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 0);
    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++) {
        struct grpc_stream *stream =
            grpc_begin(&client, KV "Range", "client-api-version", versions[i]);
        grpc_send(&client, stream, &tn__etcd_range_request_type, &all_keys, true);
        assert_int_equal(grpc_await_status(&client, stream), i == 2 ? 3 : 0);
        assert_string_equal(stream->message,
                            i == 2 ? "etcdserver: invalid client api version" : "");
        grpc_end(&client, stream);
    }
    grpc_close(&client);
    struct http_answer metrics = client_port_call(0, "/metrics", NULL);
    assert_non_null(strstr(metrics.text, "{type=\"unary\",client_api_version=\"3.5\"} 2\n"));
    assert_non_null(strstr(metrics.text, "{type=\"unary\",client_api_version=\"6\"} 1\n"));
    assert_null(strstr(metrics.text, "client_api_version=\"7\""));
    assert_null(strstr(metrics.text, "3.\"6"));
    http_answer_free(&metrics);
}

/* ---- Health ---------------------------------------------------------------------------------- */

static void health_is_told_for_the_whole_server(void **state)
{
    (void)state;
    struct grpc_client client;
    struct tn__arena arena = arena_new();
    struct tn__etcd_health_response health;
    static const struct tn__etcd_health_request whole;
    const struct tn__etcd_health_request part = {.service = span_of("part")};
    grpc_connect(&client, client_port_of(0), 0);
    static const char *const methods[] = {"grpc.health.v1.Health/Check",
                                          "grpc.health.v1.Health/Watch"};
    for (uint32_t i = 0; i < 2; i++) {
        struct grpc_stream *stream = grpc_begin(&client, methods[i], NULL, NULL);
        grpc_send(&client, stream, &tn__etcd_health_request_type, &whole, true);
        assert_true(grpc_receive(&client, stream, &tn__etcd_health_response_type, &arena, &health));
        assert_int_equal(health.status, TN_ETCD_HEALTH_SERVING);
        grpc_end(&client, stream);
    }
    struct grpc_stream *stream = grpc_begin(&client, methods[0], NULL, NULL);
    grpc_send(&client, stream, &tn__etcd_health_request_type, &part, true);
    assert_int_equal(grpc_await_status(&client, stream), 5);
    assert_string_equal(stream->message, "unknown service");
    tn__arena_clear(&arena);
    grpc_close(&client);
}

/* As etcdctl 3.4 and the Go client 3.5.0 name it. */
static void the_server_may_have_any_name(void **state)
{
    (void)state;
    static const char *const names[] = {"http://127.0.0.1:2379", "#initially=[127.0.0.1:2379]", ""};
    struct grpc_client client;
    grpc_connect(&client, client_port_of(0), 0);
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        struct grpc_stream *stream =
            grpc_begin(&client, "etcdserverpb.Maintenance/Status", ":authority", names[i]);
        grpc_send(&client, stream, &tn__etcd_range_request_type,
                  &(struct tn__etcd_range_request){0}, true);
        assert_int_equal(grpc_await_status(&client, stream), 0);
        grpc_end(&client, stream);
    }
    grpc_close(&client);
}

static void bytes_that_are_no_frames_end_the_connection(void **state)
{
    (void)state;
    struct http_client client;
    http_connect(&client, client_port_of(0));
    http_send(&client, "PR", 2);
    http_send(&client, "I * HTTP/2.0\r\n\r\nSM\r\n\r\n", 22);
    static const char junk[64] = "junk";
    http_send(&client, junk, sizeof(junk));
    assert_true(http_await_end(&client) > 0); /* settings, and why */
    http_close(&client);
    http_connect(&client, client_port_of(0));
    http_send(&client, "PRIVATE / HTTP/1.1\r\n\r\n", 22);
    (void)http_await_end(&client);
    http_close(&client);
}

#define WITH(start, test) cmocka_unit_test_setup_teardown(test, start, client_port_end)
#define WITH_STORE(test) WITH(client_port_start_store, test)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_STORE(faults_have_the_codes_and_texts_of_etcd),
        WITH_STORE(a_long_message_is_refused_before_it_has_come),
        WITH_STORE(a_long_range_is_one_message_or_a_stream_of_parts),
        WITH_STORE(a_transaction_that_only_reads_has_an_answer_of_any_length),
        WITH_STORE(an_answer_that_is_not_read_delays_no_other),
        WITH_STORE(a_cancelled_watch_leaves_nothing_behind),
        WITH_STORE(a_deadline_ends_a_call),
        WITH_STORE(a_watch_goes_on_behind_the_end_of_the_requests),
        WITH_STORE(a_node_that_stops_ends_its_calls_and_says_so),
        WITH_STORE(a_node_that_stops_finishes_its_commands),
        WITH_STORE(a_call_that_a_goaway_disowns_is_not_executed),
        WITH_STORE(a_client_may_still_send_after_the_last_goaway),
        WITH(client_port_start_three_stores, without_a_leader_clients_are_sent_elsewhere),
        WITH_STORE(the_limits_of_requests_can_be_raised),
        WITH_STORE(a_long_revision_comes_in_fragments_if_the_watcher_allows_it),
        WITH_STORE(a_watcher_with_fragments_gets_the_revisions_that_it_lacks_in_one_answer),
        WITH_STORE(an_event_is_encoded_once_for_all_watchers),
        WITH_STORE(calls_are_counted_by_the_version_of_their_client),
        WITH_STORE(health_is_told_for_the_whole_server),
        WITH_STORE(the_server_may_have_any_name),
        WITH_STORE(bytes_that_are_no_frames_end_the_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
