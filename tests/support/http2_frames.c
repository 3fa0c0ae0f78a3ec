/* See http2_frames.h. */
#define _GNU_SOURCE
#include "support/http2_frames.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "support/socket_io.h"

#define WAIT_SECONDS 60
#define HEAD_BYTES 9U

static uint32_t number_at(const uint8_t *bytes, size_t count)
{
    uint32_t number = 0;
    for (size_t i = 0; i < count; i++) {
        number = number << 8 | bytes[i];
    }
    return number;
}

static void write_number(uint8_t *bytes, size_t count, uint32_t number)
{
    for (size_t i = count; i > 0; i--) {
        bytes[i - 1] = (uint8_t)number;
        number >>= 8;
    }
}

void http2_connect(struct http2_client *client, uint16_t port)
{
    /* A server that stops reading must not stop the test. */
    struct timeval brief = {.tv_sec = 2};
    struct timeval limit = {.tv_sec = WAIT_SECONDS};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    memset(client, 0, sizeof(*client));
    client->goaway = -1;
    client->file = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(client->file >= 0);
    assert_int_equal(setsockopt(client->file, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)), 0);
    assert_int_equal(setsockopt(client->file, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(connect(client->file, (struct sockaddr *)&address, sizeof(address)), 0);
    /* With this timeout, a stop of the process would have interrupted connect(). */
    assert_int_equal(setsockopt(client->file, SOL_SOCKET, SO_SNDTIMEO, &brief, sizeof(brief)), 0);
    memcpy(client->out, NGHTTP2_CLIENT_MAGIC, NGHTTP2_CLIENT_MAGIC_LEN);
    client->out_length = NGHTTP2_CLIENT_MAGIC_LEN;
    http2_frame(client, NGHTTP2_SETTINGS, 0, 0, NULL, 0);
}

void http2_close(struct http2_client *client)
{
    close(client->file);
}

void http2_frame(struct http2_client *client, uint8_t type, uint8_t flags, uint32_t stream,
                 const void *payload, size_t length)
{
    if (client->out_length + HEAD_BYTES + length > sizeof(client->out)) {
        (void)http2_flush(client);
    }
    uint8_t *frame = client->out + client->out_length;
    write_number(frame, 3, (uint32_t)length);
    frame[3] = type;
    frame[4] = flags;
    write_number(frame + 5, 4, stream);
    if (length > 0) {
        memcpy(frame + HEAD_BYTES, payload, length);
    }
    client->out_length += HEAD_BYTES + length;
}

void http2_frame_number(struct http2_client *client, uint8_t type, uint32_t stream, uint32_t number)
{
    uint8_t payload[4];
    write_number(payload, sizeof(payload), number);
    http2_frame(client, type, 0, stream, payload, sizeof(payload));
}

static size_t write_method(uint8_t block[256], const char *path)
{
    /* ":method: POST" and ":scheme: http" are in the table that every client and server has. */
    const char *const headers[][2] = {
        {":authority", "localhost"}, {":path", path}, {"content-type", "application/grpc"}};
    size_t length = 0;
    block[length++] = 0x83;
    block[length++] = 0x86;
    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++) {
        block[length++] = 0;
        for (size_t part = 0; part < 2; part++) {
            size_t bytes = strlen(headers[i][part]);
            block[length++] = (uint8_t)bytes;
            memcpy(block + length, headers[i][part], bytes);
            length += bytes;
        }
    }
    return length;
}

size_t http2_write_call(uint8_t block[256])
{
    return write_method(block, "/etcdserverpb.KV/Range");
}

void http2_begin_method(struct http2_client *client, const char *path)
{
    uint8_t block[256];
    client->stream += client->stream == 0 ? 1 : 2;
    http2_frame(client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, client->stream, block,
                write_method(block, path));
}

void http2_begin_gzip(struct http2_client *client, const char *path)
{
    static const uint8_t encoding[] = "\0\15grpc-encoding\4gzip";
    uint8_t block[256 + sizeof(encoding)];
    size_t length = write_method(block, path);
    memcpy(block + length, encoding, sizeof(encoding));
    client->stream += client->stream == 0 ? 1 : 2;
    http2_frame(client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, client->stream, block,
                length + sizeof(encoding) - 1);
}

void http2_begin_call(struct http2_client *client, bool ends)
{
    uint8_t block[256];
    size_t length = http2_write_call(block);
    client->stream += client->stream == 0 ? 1 : 2;
    http2_frame(client, NGHTTP2_HEADERS,
                NGHTTP2_FLAG_END_HEADERS | (ends ? NGHTTP2_FLAG_END_STREAM : 0), client->stream,
                block, length);
}

bool http2_flush(struct http2_client *client)
{
    size_t sent = 0;
    while (sent < client->out_length) {
        ssize_t count = socket_send(client->file, client->out + sent, client->out_length - sent);
        client->is_stuck = client->is_stuck || count <= 0;
        sent += client->is_stuck ? client->out_length - sent : (size_t)count;
    }
    client->out_length = 0;
    return !client->is_stuck;
}

static void take_frame(struct http2_client *client, const uint8_t *frame)
{
    if (frame[3] == NGHTTP2_HEADERS && (frame[4] & NGHTTP2_FLAG_END_STREAM) != 0 &&
        client->overs++ == 0) {
        client->first_over = number_at(frame + 5, 4);
    }
    client->heads += frame[3] == NGHTTP2_HEADERS && (frame[4] & NGHTTP2_FLAG_END_STREAM) == 0;
    switch (frame[3]) {
    case NGHTTP2_DATA:
        client->data_bytes += number_at(frame, 3);
        return;
    case NGHTTP2_GOAWAY:
        client->goaway = (int)number_at(frame + HEAD_BYTES + 4, 4);
        client->last_kept = number_at(frame + HEAD_BYTES, 4);
        return;
    case NGHTTP2_RST_STREAM:
        client->resets += 1;
        return;
    case NGHTTP2_PING:
        client->acks += 1;
        return;
    default:
        return;
    }
}

bool http2_receive(struct http2_client *client, bool waits)
{
    uint8_t *to = client->in + client->in_length;
    size_t capacity = sizeof(client->in) - client->in_length;
    ssize_t count = waits ? socket_receive(client->file, to, capacity)
                          : recv(client->file, to, capacity, MSG_DONTWAIT);
    bool is_late = count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK);
    if (is_late && waits) {
        fail_msg("the server has sent nothing for %d s", WAIT_SECONDS);
    }
    if (count <= 0) {
        return is_late;
    }
    client->in_length += (size_t)count;
    size_t at = 0;
    while (client->in_length - at >= HEAD_BYTES) {
        size_t length = HEAD_BYTES + number_at(client->in + at, 3);
        if (length > client->in_length - at) {
            break;
        }
        take_frame(client, client->in + at);
        at += length;
    }
    client->in_length -= at;
    memmove(client->in, client->in + at, client->in_length);
    return true;
}
