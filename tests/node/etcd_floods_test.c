/* Hostile clients of HTTP/2, by the names of the faults that other servers had. Each test sends a
 * flood and shows what ends or bounds it, and that another client is served.
 * docs/reference/etcd_compatibility.md has the same list. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <zlib.h>

#include "server/api/port/api.h"
#include "server/api/v3/etcd_grpc.h"
#include "server/http/grpc.h"
#include "node/runtime/node_internal.h"
#include "common/os/clock.h"
#include "support/client_port.h"
#include "support/grpc_client.h"
#include "support/http2_frames.h"

/* Frames that a flood has at most. */
#define MANY 20000U

/* A small put of another client. */
static void expect_service(void)
{
    client_port_expect(0, "/v3/kv/put", "{\"key\":\"a2V5\",\"value\":\"dmFsdWU=\"}", 200, "");
}

/* Send the frames that `add` makes until the server ends the connection. It must do so, and give
 * `code` as the reason; -1: none. `reads`: the client takes what the server sends meanwhile. */
static void expect_end(void (*add)(struct http2_client *client), bool reads, int code)
{
    struct http2_client client;
    http2_connect(&client, client_port_of(0));
    bool goes_on = true;
    for (uint32_t i = 0; i < MANY && goes_on; i++) {
        add(&client);
        if (i % 64 == 63) {
            goes_on = http2_flush(&client) && (!reads || http2_receive(&client, false)) &&
                      client.goaway < 0;
        }
    }
    expect_service();
    while (client.goaway < 0 && http2_receive(&client, true)) {
    }
    assert_int_equal(client.goaway, code);
    http2_close(&client);
}

/* Send frames that the server bears. It must go on serving this client, too. */
static void expect_patience(struct http2_client *client, void (*add)(struct http2_client *client))
{
    static const uint8_t opaque[8];
    for (uint32_t i = 0; i < MANY; i++) {
        add(client);
        if (i % 64 == 63) {
            assert_true(http2_flush(client) && http2_receive(client, false));
        }
    }
    expect_service();
    http2_frame(client, NGHTTP2_PING, 0, 0, opaque, sizeof(opaque));
    assert_true(http2_flush(client));
    while (client->acks == 0) {
        assert_true(http2_receive(client, true));
    }
    assert_int_equal(client->goaway, -1);
}

/* ---- Streams that end early ------------------------------------------------------------------ */

static void add_reset(struct http2_client *client)
{
    http2_begin_call(client, true);
    http2_frame_number(client, NGHTTP2_RST_STREAM, client->stream, NGHTTP2_CANCEL);
}

/* CVE-2023-44487. Go's client does the same with calls whose time is over. */
static void rapid_reset(void **state)
{
    (void)state;
    struct http2_client client;
    http2_connect(&client, client_port_of(0));
    expect_patience(&client, add_reset);
    http2_close(&client);
}

/* The client makes the server reset the stream, by a window that is too large. */
static void add_fault(struct http2_client *client)
{
    http2_begin_call(client, true);
    http2_frame_number(client, NGHTTP2_WINDOW_UPDATE, client->stream, INT32_MAX);
}

/* CVE-2025-8671. From 1.67 on, nghttp2 ends the connection at the first such window. */
static void made_you_reset(void **state)
{
    (void)state;
    bool is_strict = nghttp2_version(0x014300) != NULL;
    expect_end(add_fault, true, is_strict ? NGHTTP2_FLOW_CONTROL_ERROR : NGHTTP2_ENHANCE_YOUR_CALM);
}

/* ---- Headers --------------------------------------------------------------------------------- */

static void add_continuation(struct http2_client *client)
{
    static const uint8_t header[] = {0, 1, 'a', 1, 'b'};
    if (client->stream == 0) {
        client->stream = 1;
        http2_frame(client, NGHTTP2_HEADERS, 0, 1, header, sizeof(header));
    }
    http2_frame(client, NGHTTP2_CONTINUATION, 0, 1, header, sizeof(header));
}

/* CVE-2024-27316, CVE-2024-28182 */
static void continuation_flood(void **state)
{
    (void)state;
    expect_end(add_continuation, true, -1);
}

/* A call whose further headers are `bytes` of the value `fill`. */
static void add_headers(struct http2_client *client, uint8_t fill, size_t bytes)
{
    uint8_t block[16000];
    size_t length = http2_write_call(block);
    memset(block + length, fill, bytes);
    client->stream += client->stream == 0 ? 1 : 2;
    http2_frame(client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS | NGHTTP2_FLAG_END_STREAM,
                client->stream, block, length + bytes);
}

static void add_bomb(struct http2_client *client)
{
    if (client->stream == 0) { /* a header of 4000 bytes, that is to be remembered */
        uint8_t block[4200];
        size_t length = http2_write_call(block);
        static const uint8_t head[] = {0x40, 1, 'a', 0x7f, 0xa1, 0x1e};
        memcpy(block + length, head, sizeof(head));
        memset(block + length + sizeof(head), 'b', 4000);
        client->stream = 1;
        http2_frame(client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 1, block,
                    length + sizeof(head) + 4000);
    }
    add_headers(client, 0x80 | 62, 600);
}

/* CVE-2016-6581: each byte stands for a header of 4000 bytes. */
static void hpack_bomb(void **state)
{
    (void)state;
    expect_end(add_bomb, true, NGHTTP2_ENHANCE_YOUR_CALM);
}

static void add_empty_headers(struct http2_client *client)
{
    static const uint8_t header[] = {0x40, 1, 'a', 0}; /* is remembered */
    if (client->stream == 0) {
        uint8_t block[256];
        size_t length = http2_write_call(block);
        memcpy(block + length, header, sizeof(header));
        client->stream = 1;
        http2_frame(client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 1, block,
                    length + sizeof(header));
    }
    add_headers(client, 0x80 | 62, 600);
}

/* CVE-2019-9516: headers without a value count all the same. */
static void empty_headers_leak(void **state)
{
    (void)state;
    expect_end(add_empty_headers, true, NGHTTP2_ENHANCE_YOUR_CALM);
}

/* Headers behind those of the request, which do not end it. */
static void add_trailers(struct http2_client *client)
{
    static const uint8_t header[] = {0, 1, 'a', 1, 'b'};
    http2_begin_call(client, false);
    for (uint32_t i = 0; i < 8; i++) {
        http2_frame(client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, client->stream, header,
                    sizeof(header));
    }
}

static void trailers_flood(void **state)
{
    (void)state;
    expect_end(add_trailers, true, NGHTTP2_ENHANCE_YOUR_CALM);
}

/* Names in capitals, values with a line end, and a path that differs from the first one. */
static void forbidden_headers_end_a_call(void **state)
{
    (void)state;
    static const uint8_t headers[][12] = {
        {0, 1, 'A', 1, 'b'}, {0, 1, 'a', 1, '\n'}, {0, 5, ':', 'p', 'a', 't', 'h', 2, '/', 'a'}};
    static const uint8_t lengths[] = {5, 5, 10};
    struct http2_client client;
    http2_connect(&client, client_port_of(0));
    for (uint32_t i = 0; i < 3; i++) {
        uint8_t block[300];
        size_t length = http2_write_call(block);
        memcpy(block + length, headers[i], lengths[i]);
        http2_frame(&client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 2 * i + 1, block,
                    length + lengths[i]);
        assert_true(http2_flush(&client));
        while (client.resets == i) {
            assert_true(http2_receive(&client, true));
        }
    }
    http2_close(&client);
}

/* ---- Frames that want an answer, or have no use ---------------------------------------------- */

static void add_ping(struct http2_client *client)
{
    static const uint8_t opaque[8];
    http2_frame(client, NGHTTP2_PING, 0, 0, opaque, sizeof(opaque));
}

/* CVE-2019-9512 */
static void ping_flood(void **state)
{
    (void)state;
    expect_end(add_ping, false, -1);
}

static void add_settings(struct http2_client *client)
{
    http2_frame(client, NGHTTP2_SETTINGS, 0, 0, NULL, 0);
}

/* CVE-2019-9515 */
static void settings_flood(void **state)
{
    (void)state;
    expect_end(add_settings, false, -1);
}

static void add_empty_data(struct http2_client *client)
{
    if (client->stream == 0) {
        http2_begin_call(client, false);
    }
    http2_frame(client, NGHTTP2_DATA, 0, client->stream, NULL, 0);
}

/* CVE-2019-9518 */
static void empty_frames_flood(void **state)
{
    (void)state;
    expect_end(add_empty_data, true, NGHTTP2_ENHANCE_YOUR_CALM);
}

/* Each stream in turn becomes the one that another depends on. */
static void add_priority(struct http2_client *client)
{
    uint8_t payload[5] = {0x80, 0, 0, 0, 0};
    client->stream = client->stream > 1000 ? 1 : client->stream + 2;
    payload[2] = (uint8_t)((client->stream + 2) >> 8);
    payload[3] = (uint8_t)(client->stream + 2);
    http2_frame(client, NGHTTP2_PRIORITY, 0, client->stream | 1, payload, sizeof(payload));
}

/* CVE-2019-9513 */
static void priority_flood(void **state)
{
    (void)state;
    struct http2_client client;
    http2_connect(&client, client_port_of(0));
    expect_patience(&client, add_priority);
    http2_close(&client);
}

/* Opens 1000 streams. Then each in turn becomes the parent of all others. */
static void add_parent(struct http2_client *client)
{
    static const uint8_t exclusive[5] = {0x80, 0, 0, 0, 0};
    static uint32_t turn;
    if (client->stream < 2000) {
        http2_begin_call(client, false);
    } else {
        http2_frame(client, NGHTTP2_PRIORITY, 0, turn++ % 1000 * 2 + 1, exclusive, 5);
    }
}

/* Only an old nghttp2 keeps a tree of dependencies, in which these frames are costly. */
static void priority_flood_among_open_streams(void **state)
{
    (void)state;
#ifdef TN_HAS_EXTENSIBLE_PRIORITIES
    struct http2_client client;
    http2_connect(&client, client_port_of(0));
    expect_patience(&client, add_parent);
    http2_close(&client);
#else
    expect_end(add_parent, true, NGHTTP2_ENHANCE_YOUR_CALM);
#endif
}

/* ---- Answers that the client does not take --------------------------------------------------- */

/* A range of all keys. */
static const uint8_t all_keys[] = {0, 0, 0, 0, 6, 0x0a, 1, 0, 0x12, 1, 0};

/* The store begins with so many keys, so that a range of them all has 3 MiB. */
#define KEYS_COUNT 64U
#define LONG_BYTES 65536U
#define CALLS_COUNT 100U /* with long answers */

static int start(void **state)
{
    static char body[LONG_BYTES + 64];
    (void)client_port_start_store_lasting(state);
    for (uint32_t i = 0; i < KEYS_COUNT; i++) {
        int length = snprintf(body, sizeof(body), "{\"key\":\"%04u\",\"value\":\"", i);
        memset(body + length, 'A', LONG_BYTES);
        memcpy(body + length + LONG_BYTES, "\"}", 3);
        client_port_expect(0, "/v3/kv/put", body, 200, "");
    }
    return 0;
}

static int count_blocks(struct tn_node *node, void *unused)
{
    (void)unused;
    const struct tn__api *api = node->front.context;
    return (int)(api->blocks.used + api->answers.used);
}

/* What all calls of a client hold stays below its share, which is less than the answers have. */
static void expect_little_memory(void)
{
    int used = tn__node_call(client_port_cluster.nodes[0].node, count_blocks, NULL, true);
    assert_in_range(used, 1, TN_API_BLOCKS_MAX / 4);
}

static void set_window(struct http2_client *client, uint32_t window)
{
    const uint8_t settings[] = {0,
                                NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                (uint8_t)(window >> 24),
                                (uint8_t)(window >> 16),
                                (uint8_t)(window >> 8),
                                (uint8_t)window};
    http2_frame(client, NGHTTP2_SETTINGS, 0, 0, settings, sizeof(settings));
}

/* With a window of `window` bytes for each answer, and of the longest for all. */
static void connect_with(struct http2_client *client, uint32_t window)
{
    http2_connect(client, client_port_of(0));
    set_window(client, window);
    http2_frame_number(client, NGHTTP2_WINDOW_UPDATE, 0, INT32_MAX - 65535);
}

static void ask_for_much(struct http2_client *client, uint32_t window)
{
    connect_with(client, window);
    for (uint32_t i = 0; i < CALLS_COUNT; i++) {
        http2_begin_call(client, false);
        http2_frame(client, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, client->stream, all_keys,
                    sizeof(all_keys));
    }
    assert_true(http2_flush(client));
}

/* CVE-2019-9517: HTTP/2 lets the server send all, and TCP does not. */
static void internal_data_buffering(void **state)
{
    (void)state;
    struct http2_client client;
    ask_for_much(&client, INT32_MAX);
    for (uint32_t i = 0; i < 50; i++) {
        expect_service();
        expect_little_memory();
    }
    http2_close(&client);
}

/* A client that reads gets a short answer before the long ones are over. */
static void long_answers_delay_no_short_one(void **state)
{
    (void)state;
    static const uint8_t one_key[] = {0, 0, 0, 0, 3, 0x0a, 1, 'k'};
    struct http2_client client;
    ask_for_much(&client, INT32_MAX);
    http2_begin_call(&client, false);
    http2_frame(&client, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, client.stream, one_key,
                sizeof(one_key));
    assert_true(http2_flush(&client));
    while (client.first_over == 0) {
        assert_true(http2_receive(&client, true));
    }
    assert_int_equal(client.first_over, client.stream);
    http2_close(&client);
}

/* One byte more for one of the answers. */
static void add_byte(struct http2_client *client)
{
    client->stream = client->stream == 1 ? 2 * CALLS_COUNT - 1 : client->stream - 2;
    http2_frame_number(client, NGHTTP2_WINDOW_UPDATE, client->stream, 1);
}

/* CVE-2019-9511 */
static void data_dribble(void **state)
{
    (void)state;
    struct http2_client client;
    ask_for_much(&client, 0);
    expect_patience(&client, add_byte);
    expect_little_memory();
    http2_close(&client);
}

static int count_roomless(struct tn_node *node, void *unused)
{
    (void)unused;
    const struct tn__api *api = node->front.context;
    int count = 0;
    for (uint32_t i = 0; i < TN_API_QUEUES; i++) {
        count += api->roomless[i] != NULL;
    }
    return count;
}

/* The answers are half as long again as the client's share. */
static void answers_beyond_the_share_wait_until_the_client_reads(void **state)
{
    (void)state;
    enum { COUNT = 2048, VALUE_BYTES = LONG_BYTES / 4 * 3 };
    static const uint8_t one_key[] = {0, 0, 0, 0, 5, 0x0a, 3, 0xd3, 0x4d, 0x34}; /* "0000" */
    struct tn_node *node = client_port_cluster.nodes[0].node;
    struct http2_client client;
    tn_time since = 0;
    connect_with(&client, 0);
    for (uint32_t i = 0; i < COUNT; i++) {
        http2_begin_call(&client, false);
        http2_frame(&client, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, client.stream, one_key,
                    sizeof(one_key));
        assert_true(i % 64 != 63 || (http2_flush(&client) && http2_receive(&client, false)));
    }
    while (tn__node_call(node, count_roomless, NULL, true) == 0) {
        assert_true(http2_receive(&client, false) && cluster_patience(&since));
    }
    expect_service();
    assert_in_range(tn__node_call(node, count_blocks, NULL, true), TN_API_ANSWER_BLOCKS_MAX / 2,
                    TN_API_ANSWER_BLOCKS_MAX / 2 + COUNT / 8);
    set_window(&client, INT32_MAX);
    assert_true(http2_flush(&client));
    while (client.overs < COUNT) {
        assert_true(http2_receive(&client, true));
    }
    assert_in_range(client.data_bytes, COUNT * VALUE_BYTES, COUNT * (VALUE_BYTES + 100));
    http2_close(&client);
}

/* A call times out after some seconds, and ThreadSanitizer makes the server ten times slower. */
#if defined(__SANITIZE_THREAD__)
#define BURST_CALLS 4032
#else
#define BURST_CALLS 20160
#endif

/* More calls than the group takes at once, and than the client's share of memory holds. Each has
 * the key "b". Returns how many are answered with a message. */
static uint32_t send_burst(const char *path)
{
    enum { CLIENTS = 3, COUNT = BURST_CALLS / CLIENTS };
    static const uint8_t request[] = {0, 0, 0, 0, 3, 0x0a, 1, 'b'};
    static struct http2_client clients[CLIENTS];
    uint32_t served_count = 0;
    for (struct http2_client *client = clients; client < clients + CLIENTS; client++) {
        connect_with(client, INT32_MAX);
    }
    for (uint32_t i = 0; i < COUNT; i++) {
        for (struct http2_client *client = clients; client < clients + CLIENTS; client++) {
            http2_begin_method(client, path);
            http2_frame(client, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, client->stream, request,
                        sizeof(request));
            assert_true(i % 64 != 63 || (http2_flush(client) && http2_receive(client, false)));
        }
    }
    for (struct http2_client *client = clients; client < clients + CLIENTS; client++) {
        while (client->overs < COUNT) {
            assert_true(http2_receive(client, true));
        }
        served_count += client->heads;
        http2_close(client);
    }
    return served_count;
}

static void a_burst_of_puts_or_reads_is_served(void **state)
{
    (void)state;
    assert_int_equal(send_burst("/etcdserverpb.KV/Put"), BURST_CALLS);
    struct http_answer answer = client_port_call(0, "/v3/kv/range", "{\"key\":\"Yg==\"}");
    char version[32];
    snprintf(version, sizeof(version), "\"version\":\"%d\"", BURST_CALLS);
    assert_non_null(strstr(answer.text, version));
    http_answer_free(&answer);
    assert_int_equal(send_burst("/etcdserverpb.KV/Range"), BURST_CALLS);
}

/* ---- gzip ------------------------------------------------------------------------------------ */

#define PADDING_BYTES 2000000U
#define PACKED_CALLS 40U /* unpacked, they exceed the client's share of 64 MiB */

static uint8_t packed[4096];
static size_t packed_bytes;

/* Make `packed`: a message of gRPC with `fields`, and a long field that the server ignores. */
static void pack(const char *fields)
{
    static const uint8_t lead[] = {0x7a, 0x80, 0x89, 0x7a}; /* field 15 with PADDING_BYTES */
    static uint8_t contents[16 + PADDING_BYTES];
    size_t length = strlen(fields);
    memset(contents, 0, sizeof(contents));
    memcpy(contents, fields, length + 1);
    memcpy(contents + length, lead, sizeof(lead));
    z_stream stream = {.next_in = contents,
                       .avail_in = (uInt)(length + sizeof(lead) + PADDING_BYTES),
                       .next_out = packed + TN__GRPC_PREFIX_BYTES,
                       .avail_out = sizeof(packed) - TN__GRPC_PREFIX_BYTES};
    assert_int_equal(deflateInit2(&stream, 6, Z_DEFLATED, MAX_WBITS + 16, 8, Z_RLE), Z_OK);
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    tn__grpc_prefix_write((uint32_t)stream.total_out, packed);
    packed[0] = 1; /* it is compressed */
    packed_bytes = TN__GRPC_PREFIX_BYTES + stream.total_out;
    assert_int_equal(deflateEnd(&stream), Z_OK);
}

/* All calls arrive, and get a turn, before the loop can commit the first one. */
static int receive_packed_puts(struct tn_node *node, void *context)
{
    struct http2_client *client = context;
    const struct tn__api *api = node->front.context;
    struct tn__connection *connection = NULL;
    for (uint32_t i = 0; i < api->slots_count; i++) {
        struct tn__connection *one = api->connections[i];
        bool is_newer = one != NULL && one->state == TN_API_GRPC &&
                        (connection == NULL || one->grpc->begun_at > connection->grpc->begun_at);
        connection = is_newer ? one : connection;
    }
    for (uint32_t i = 0; i < PACKED_CALLS && connection != NULL; i++) {
        http2_begin_gzip(client, "/etcdserverpb.KV/Put");
        http2_frame(client, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, client->stream, packed,
                    packed_bytes);
        tn__grpc_take(connection, client->out, client->out_length);
        tn__grpc_go_on(connection);
        client->out_length = 0;
    }
    return connection != NULL;
}

static void a_burst_of_compressed_puts_is_served(void **state)
{
    (void)state;
    struct http2_client client;
    pack("\n\1g");
    connect_with(&client, INT32_MAX);
    http2_frame(&client, NGHTTP2_PING, 0, 0, "12345678", 8);
    assert_true(http2_flush(&client));
    while (client.acks == 0) {
        assert_true(http2_receive(&client, true));
    }
    struct tn_node *node = client_port_cluster.nodes[0].node;
    assert_int_equal(tn__node_call(node, receive_packed_puts, &client, true), 1);
    while (client.overs < PACKED_CALLS) {
        assert_true(http2_receive(&client, true));
    }
    assert_int_equal(client.heads, PACKED_CALLS);
    http2_close(&client);
}

static void a_stream_of_compressed_renewals_keeps_none_of_them(void **state)
{
    (void)state;
    struct http2_client client;
    pack("\10\1");
    connect_with(&client, INT32_MAX);
    http2_begin_gzip(&client, "/etcdserverpb.Lease/LeaseKeepAlive");
    for (uint32_t i = 0; i < PACKED_CALLS; i++) {
        uint64_t before = client.data_bytes;
        http2_frame(&client, NGHTTP2_DATA, 0, client.stream, packed, packed_bytes);
        assert_true(http2_flush(&client));
        while (client.data_bytes == before) {
            assert_true(http2_receive(&client, true));
            assert_int_equal(client.overs, 0);
        }
    }
    http2_close(&client);
}

/* ---- Time ------------------------------------------------------------------------------------ */

struct future {
    struct tn__errand errand; /* the first member */
    atomic_bool is_over;
    uint64_t cut; /* connections so far that were cut */
};

/* Look at the limits of all connections now, and as if the longest wait were over. */
static void look_ahead(struct tn__errand *errand)
{
    struct future *future = (struct future *)(void *)errand;
    struct tn__api *api = client_port_cluster.nodes[0].node->front.context;
    tn_time now = tn__clock_now();
    tn__api_sweep(api, now);
    tn__api_sweep(api, now + TN_API_UNREAD_NS_MAX);
    future->cut = api->counters.cut;
    atomic_store(&future->is_over, true);
}

static uint64_t cut_late_readers(void)
{
    struct future future = {.errand.run = look_ahead};
    tn_time since = 0;
    assert_true(tn__node_errand(client_port_cluster.nodes[0].node, &future.errand));
    while (!atomic_load(&future.is_over)) {
        assert_true(cluster_patience(&since));
    }
    return future.cut;
}

static void slow_reads(void **state)
{
    (void)state;
    struct http2_client client;
    tn_time since = 0;
    uint64_t cut_before = cut_late_readers();
    ask_for_much(&client, INT32_MAX);
    while (cut_late_readers() == cut_before) { /* the kernels still take what is sent */
        assert_true(cluster_patience(&since));
    }
    expect_service();
    http2_close(&client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rapid_reset),
        cmocka_unit_test(made_you_reset),
        cmocka_unit_test(continuation_flood),
        cmocka_unit_test(hpack_bomb),
        cmocka_unit_test(empty_headers_leak),
        cmocka_unit_test(trailers_flood),
        cmocka_unit_test(forbidden_headers_end_a_call),
        cmocka_unit_test(ping_flood),
        cmocka_unit_test(settings_flood),
        cmocka_unit_test(empty_frames_flood),
        cmocka_unit_test(priority_flood),
        cmocka_unit_test(priority_flood_among_open_streams),
        cmocka_unit_test(internal_data_buffering),
        cmocka_unit_test(long_answers_delay_no_short_one),
        cmocka_unit_test(data_dribble),
        cmocka_unit_test(slow_reads),
        cmocka_unit_test(answers_beyond_the_share_wait_until_the_client_reads),
        cmocka_unit_test(a_burst_of_puts_or_reads_is_served),
        cmocka_unit_test(a_burst_of_compressed_puts_is_served),
        cmocka_unit_test(a_stream_of_compressed_renewals_keeps_none_of_them),
    };
    return cmocka_run_group_tests(tests, start, client_port_end);
}
