/* See grpc_client.h. */
#define _GNU_SOURCE
#include "support/grpc_client.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "server/etcd/protobuf.h"
#include "server/http/grpc.h"
#include "node/net/stream.h"
#include "support/socket_io.h"

#define WAIT_SECONDS 60

/* ---- What nghttp2 reports -------------------------------------------------------------------- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_length, const uint8_t *value, size_t value_length, uint8_t flags,
                     void *data)
{
    (void)name_length;
    (void)flags;
    (void)data;
    struct grpc_stream *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (stream == NULL) {
        return 0;
    }
    if (strcmp((const char *)name, ":status") == 0) {
        stream->http_status = (int)strtol((const char *)value, NULL, 10);
    } else if (strcmp((const char *)name, "grpc-status") == 0) {
        stream->status = (int)strtol((const char *)value, NULL, 10);
    } else if (strcmp((const char *)name, "grpc-message") == 0) {
        snprintf(stream->message, sizeof(stream->message), "%.*s", (int)value_length,
                 (const char *)value);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes,
                   size_t length, void *data)
{
    (void)flags;
    (void)data;
    struct grpc_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    (void)nghttp2_session_consume_connection(session, length);
    if (stream != NULL) {
        assert_true(tn__buffer_add(&stream->in, bytes, length));
    }
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *data)
{
    (void)session;
    struct grpc_client *client = data;
    client->is_told = client->is_told || frame->hd.type == NGHTTP2_GOAWAY;
    return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t code, void *data)
{
    (void)data;
    struct grpc_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    if (stream != NULL) {
        stream->is_over = true;
        stream->reset = code;
    }
    return 0;
}

static ssize_t on_room(nghttp2_session *session, int32_t id, uint8_t *bytes, size_t room,
                       uint32_t *flags, nghttp2_data_source *source, void *data)
{
    (void)session;
    (void)id;
    (void)data;
    struct grpc_stream *stream = source->ptr;
    size_t left = stream->out.length - stream->out_at;
    size_t length = left < room ? left : room;
    if (length > 0) {
        memcpy(bytes, stream->out.bytes + stream->out_at, length);
        stream->out_at += length;
    }
    *flags = length == left && stream->ends ? NGHTTP2_DATA_FLAG_EOF : 0;
    stream->is_idle = length == 0 && !stream->ends;
    return stream->is_idle ? NGHTTP2_ERR_DEFERRED : (ssize_t)length;
}

/* ---- Connections ----------------------------------------------------------------------------- */

static void make_session(struct grpc_client *client, uint32_t window)
{
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window != 0 ? window : INT32_MAX}};
    assert_int_equal(nghttp2_session_callbacks_new(&callbacks), 0);
    assert_int_equal(nghttp2_option_new(&option), 0);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    assert_int_equal(nghttp2_session_client_new2(&client->session, callbacks, client, option), 0);
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    assert_int_equal(nghttp2_submit_settings(client->session, NGHTTP2_FLAG_NONE, settings, 1), 0);
    assert_int_equal(
        nghttp2_session_set_local_window_size(client->session, NGHTTP2_FLAG_NONE, 0, INT32_MAX), 0);
}

void grpc_connect(struct grpc_client *client, uint16_t port, uint32_t window)
{
    struct timeval limit = {.tv_sec = WAIT_SECONDS};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    memset(client, 0, sizeof(*client));
    client->file = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(client->file >= 0);
    assert_int_equal(setsockopt(client->file, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)), 0);
    assert_int_equal(setsockopt(client->file, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(connect(client->file, (struct sockaddr *)&address, sizeof(address)), 0);
    make_session(client, window);
}

void grpc_close(struct grpc_client *client)
{
    for (uint32_t i = 0; i < GRPC_STREAMS_MAX; i++) {
        free(client->streams[i].in.bytes);
        free(client->streams[i].out.bytes);
    }
    nghttp2_session_del(client->session);
    close(client->file);
}

bool grpc_flush(struct grpc_client *client)
{
    const uint8_t *bytes;
    ssize_t length;
    while ((length = nghttp2_session_mem_send(client->session, &bytes)) > 0) {
        if (socket_send(client->file, bytes, (size_t)length) != length) {
            return false;
        }
    }
    assert_int_equal(length, 0);
    return true;
}

bool grpc_exchange(struct grpc_client *client)
{
    static uint8_t bytes[65536];
    if (!grpc_flush(client)) {
        return false;
    }
    ssize_t length = socket_receive(client->file, bytes, sizeof(bytes));
    if (length < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
        fail_msg("the server has sent nothing for %d s", WAIT_SECONDS);
    }
    return length > 0 && nghttp2_session_mem_recv(client->session, bytes, (size_t)length) == length;
}

/* ---- Calls ----------------------------------------------------------------------------------- */

#define HEADER(name, value)                                                                        \
    (nghttp2_nv)                                                                                   \
    {                                                                                              \
        (uint8_t *)(name), (uint8_t *)(value), strlen(name), strlen(value), 0                      \
    }

struct grpc_stream *grpc_begin(struct grpc_client *client, const char *method, const char *header,
                               const char *value)
{
    char path[96];
    uint32_t place = 0;
    while (client->streams[place].id != 0) {
        place++;
        assert_true(place < GRPC_STREAMS_MAX);
    }
    struct grpc_stream *stream = &client->streams[place];
    snprintf(path, sizeof(path), "/%s", method);
    bool names_server = header != NULL && strcmp(header, ":authority") == 0;
    const char *authority = names_server ? value : "localhost";
    header = names_server ? NULL : header;
    const nghttp2_nv headers[] = {
        HEADER(":method", "POST"),
        HEADER(":scheme", "http"),
        HEADER(":authority", authority),
        HEADER(":path", path),
        HEADER("te", "trailers"),
        HEADER("content-type", "application/grpc+proto"),
        HEADER(header != NULL ? header : "user-agent", header != NULL ? value : "a test")};
    const nghttp2_data_provider provider = {.source.ptr = stream, .read_callback = on_room};
    stream->status = -1;
    stream->id = nghttp2_submit_request(client->session, NULL, headers, 7, &provider, stream);
    assert_true(stream->id > 0);
    return stream;
}

void grpc_send_bytes(struct grpc_client *client, struct grpc_stream *stream, const void *bytes,
                     size_t length, bool ends)
{
    assert_true(tn__buffer_add(&stream->out, bytes, length));
    stream->ends = ends;
    if (stream->is_idle) {
        stream->is_idle = false;
        assert_int_equal(nghttp2_session_resume_data(client->session, stream->id), 0);
    }
    (void)grpc_flush(client);
}

void grpc_send(struct grpc_client *client, struct grpc_stream *stream,
               const struct tn__etcd_type *type, const void *message, bool ends)
{
    size_t length = tn__protobuf_size(type, message);
    uint8_t *bytes = malloc(TN__GRPC_PREFIX_BYTES + length);
    assert_non_null(bytes);
    tn__grpc_prefix_write((uint32_t)length, bytes);
    (void)tn__protobuf_write(type, message, bytes + TN__GRPC_PREFIX_BYTES);
    grpc_send_bytes(client, stream, bytes, TN__GRPC_PREFIX_BYTES + length, ends);
    free(bytes);
}

bool grpc_receive(struct grpc_client *client, struct grpc_stream *stream,
                  const struct tn__etcd_type *type, struct tn__arena *arena, void *message)
{
    struct tn__grpc_prefix prefix;
    for (;;) {
        size_t left = stream->in.length - stream->in_at;
        const uint8_t *bytes = stream->in.bytes + stream->in_at;
        if (tn__grpc_prefix_read(&prefix, bytes, left) &&
            prefix.length <= left - TN__GRPC_PREFIX_BYTES) {
            size_t whole = TN__GRPC_PREFIX_BYTES + (size_t)prefix.length;
            stream->in_at += whole;
            (void)nghttp2_session_consume_stream(client->session, stream->id, whole);
            memset(message, 0, type->bytes);
            assert_false(prefix.is_compressed);
            assert_true(tn__protobuf_read(type, bytes + TN__GRPC_PREFIX_BYTES, prefix.length, arena,
                                          message));
            return true;
        }
        if (stream->is_over || !grpc_exchange(client)) {
            return false;
        }
    }
}

int grpc_await_status(struct grpc_client *client, struct grpc_stream *stream)
{
    while (!stream->is_over && grpc_exchange(client)) {
    }
    return stream->status;
}

void grpc_end(struct grpc_client *client, struct grpc_stream *stream)
{
    if (!stream->is_over) {
        (void)nghttp2_session_set_stream_user_data(client->session, stream->id, NULL);
        (void)nghttp2_submit_rst_stream(client->session, NGHTTP2_FLAG_NONE, stream->id,
                                        NGHTTP2_CANCEL);
        (void)grpc_flush(client);
    }
    free(stream->in.bytes);
    free(stream->out.bytes);
    memset(stream, 0, sizeof(*stream));
}
