/* Fuzz target: what a client of the gRPC port sends, to a real node in this process.
 *
 * The input is a list of steps. Each has a kind, a length and so many bytes. They become frames of
 * HTTP/2, so that changed inputs reach the calls behind them; a step of raw bytes is sent as it is.
 * Each input has a connection of its own. The node must end it when the client has sent all. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <tenure/node.h>

#include "common/base/assert.h"
#include "server/http/grpc.h"
#include "node/runtime/node_internal.h"
#include "support/temporary.h"

#define SENT_BYTES_MAX 200000U
#define WAIT_SECONDS 60

/* Frames of HTTP/2 and their flags. */
enum frame { DATA = 0, HEADERS = 1, RESET = 3, SETTINGS = 4, PING = 6, WINDOW = 8 };
#define END_STREAM 1U
#define END_HEADERS 4U

/* Those that write nothing to the disk, and one that does. */
static const char *const methods[] = {
    "/etcdserverpb.KV/Range",           "/etcdserverpb.KV/RangeStream",
    "/etcdserverpb.Watch/Watch",        "/etcdserverpb.Lease/LeaseKeepAlive",
    "/etcdserverpb.Maintenance/Status", "/etcdserverpb.Lease/LeaseTimeToLive",
    "/grpc.health.v1.Health/Watch",     "/etcdserverpb.KV/None",
};
static const char *const headers[][2] = {{"te", "trailers"},        {"hasleader", "true"},
                                         {"grpc-timeout", "1n"},    {"token", "a.1"},
                                         {"origin", "http://page"}, {"content-type", "text/plain"}};

struct sent {
    uint8_t bytes[SENT_BYTES_MAX];
    size_t length;
};

static void add(struct sent *sent, const void *bytes, size_t length)
{
    if (length > 0 && length <= SENT_BYTES_MAX - sent->length) {
        memcpy(sent->bytes + sent->length, bytes, length);
        sent->length += length;
    }
}

static void add_frame(struct sent *sent, enum frame kind, uint32_t flags, uint32_t stream,
                      const uint8_t *bytes, uint32_t length)
{
    const uint8_t head[9] = {
        (uint8_t)(length >> 16), (uint8_t)(length >> 8), (uint8_t)length,
        (uint8_t)kind,           (uint8_t)flags,         (uint8_t)(stream >> 24),
        (uint8_t)(stream >> 16), (uint8_t)(stream >> 8), (uint8_t)stream};
    add(sent, head, sizeof(head));
    add(sent, bytes, length);
}

/* A name and a value as HPACK has them without its tables. `index`: of the name in the static
 * table; 0: the name follows. */
static void add_header(struct sent *sent, uint8_t index, const char *name, const char *value)
{
    uint8_t length = (uint8_t)strlen(name);
    add(sent, &index, 1);
    if (index == 0) {
        add(sent, &length, 1);
        add(sent, name, length);
    }
    length = (uint8_t)strlen(value);
    add(sent, &length, 1);
    add(sent, value, length);
}

static void begin_call(struct sent *sent, uint32_t stream, uint8_t choice, bool ends)
{
    static struct sent block;
    block.length = 0;
    add(&block, "\x83\x86", 2); /* POST, http */
    add_header(&block, 4, "", methods[choice % 8]);
    add_header(&block, 1, "", "localhost");
    if (choice / 8 % 8 != 5) {
        add_header(&block, 0, "content-type", "application/grpc");
    }
    add_header(&block, 0, headers[choice / 8 % 6][0], headers[choice / 8 % 6][1]);
    add_frame(sent, HEADERS, END_HEADERS | (ends ? END_STREAM : 0), stream, block.bytes,
              (uint32_t)block.length);
}

/* One step. The first byte chooses among the streams that have begun; its highest bit ends one. */
static void add_step(struct sent *sent, uint8_t kind, const uint8_t *bytes, uint32_t length,
                     uint32_t *streams)
{
    static const uint8_t zeros[8];
    uint8_t choice = length > 0 ? bytes[0] : 0;
    bool ends = choice >= 0x80;
    uint32_t stream = *streams > 0 ? 2 * (choice % 16 % *streams) + 1 : 1;
    uint8_t prefix[TN__GRPC_PREFIX_BYTES];
    const uint8_t *rest = bytes + (length > 0);
    uint32_t rest_length = length - (length > 0);
    switch (kind % 8) {
    case 0:
        begin_call(sent, 2 * (*streams)++ + 1, choice, ends);
        return;
    case 1: /* a message */
        tn__grpc_prefix_write(rest_length, prefix);
        add_frame(sent, DATA, 0, stream, prefix, sizeof(prefix));
        add_frame(sent, DATA, ends ? END_STREAM : 0, stream, rest, rest_length);
        return;
    case 2: /* a part of one */
        add_frame(sent, DATA, ends ? END_STREAM : 0, stream, rest, rest_length);
        return;
    case 3:
        add_frame(sent, RESET, 0, stream, zeros, 4);
        return;
    case 4:
        add_frame(sent, WINDOW, 0, ends ? 0 : stream, (const uint8_t[]){0, 0, 1, choice}, 4);
        return;
    case 5:
        add_frame(sent, PING, 0, 0, zeros, 8);
        return;
    case 6: /* how much the node may send on a stream */
        add_frame(sent, SETTINGS, 0, 0, (const uint8_t[]){0, 4, 0, 0, choice, choice}, 6);
        return;
    default:
        add(sent, bytes, length);
        return;
    }
}

/* ---- The node -------------------------------------------------------------------------------- */

static struct tn_node *node;
static char folder[256];

static void end_node(void)
{
    char command[300];
    (void)tn_node_close(node);
    snprintf(command, sizeof(command), "rm -r '%s'", folder);
    (void)!system(command);
}

static void begin_node(void)
{
    char why[TN_WHY_BYTES_MAX + 1] = "";
    tn_assert(test_temporary_folder(folder, sizeof(folder), "http2-fuzz"));
    const struct tn_node_options options = {
        .name = "n1", .data_dir = folder, .listen_client = "127.0.0.1:0", .store = 1};
    int error = tn_node_open(&node, &options, why, sizeof(why));
    if (error != 0) {
        fprintf(stderr, "%s\n", why);
    }
    tn_assert(error == 0);
    atexit(end_node);
}

/* Each connection comes from an address of its own, so that no port is used twice. */
static int dial(void)
{
    static uint32_t count;
    const struct timeval limit = {.tv_sec = WAIT_SECONDS};
    struct sockaddr_in from = {.sin_family = AF_INET,
                               .sin_addr.s_addr = htonl(0x7f010000U + count++ % 0xfffe + 1)};
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(tn__node_client_port(node)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int file = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    tn_assert(file >= 0);
    setsockopt(file, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    tn_assert(bind(file, (const struct sockaddr *)&from, sizeof(from)) == 0);
    while (connect(file, (const struct sockaddr *)&to, sizeof(to)) != 0 && errno != EISCONN) {
        tn_assert(errno == EINTR); /* the fuzzer looks at its limit of time by a signal */
    }
    return file;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sent sent;
    static uint8_t received[65536];
    uint32_t streams = 0;
    if (node == NULL) {
        begin_node();
    }
    sent.length = 0;
    add(&sent, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 24);
    add_frame(&sent, SETTINGS, 0, 0, NULL, 0);
    for (size_t at = 0; at + 2 <= size;) {
        uint32_t length = data[at + 1] < size - at - 2 ? data[at + 1] : (uint32_t)(size - at - 2);
        add_step(&sent, data[at], data + at + 2, length, &streams);
        at += 2 + length;
    }
    int file = dial();
    ssize_t length = send(file, sent.bytes, sent.length, MSG_NOSIGNAL);
    shutdown(file, SHUT_WR);
    while (length > 0) {
        length = recv(file, received, sizeof(received), 0);
        tn_assert(length >= 0 || (errno != EAGAIN && errno != EWOULDBLOCK)); /* it hangs */
    }
    close(file);
    return 0;
}
