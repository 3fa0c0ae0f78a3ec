/* A small blocking gRPC client for tests of the client port, by the client side of nghttp2. Every
 * wait is bounded by a time-out of the socket; what goes wrong fails the test. */
#ifndef TN_TESTS_GRPC_CLIENT_H
#define TN_TESTS_GRPC_CLIENT_H

#include <nghttp2/nghttp2.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/node_base/arena.h"
#include "server/etcd/types.h"

#define GRPC_STREAMS_MAX 8U

struct grpc_stream {
    int32_t id;            /* 0: free */
    struct tn__buffer out; /* to be sent, from out_at on */
    size_t out_at;
    bool ends; /* nothing follows `out` */
    bool is_idle;
    struct tn__buffer in; /* received messages, from in_at on */
    size_t in_at;
    int http_status;
    int status; /* of gRPC; -1: none */
    char message[256];
    bool is_over;
    uint32_t reset; /* the code of HTTP/2 that the stream has ended with */
};

struct grpc_client {
    int file;
    nghttp2_session *session;
    struct grpc_stream streams[GRPC_STREAMS_MAX];
    bool is_told; /* the server has sent GOAWAY */
    bool has_ended;
};

/* `window`: how many bytes of answers may come before they are taken; 0: any. */
void grpc_connect(struct grpc_client *client, uint16_t port, uint32_t window);
void grpc_close(struct grpc_client *client);

/* Begin a call of "etcdserverpb.KV/Range". `header`, `value`: one header more, or the value of
 * ":authority"; NULL: none. */
struct grpc_stream *grpc_begin(struct grpc_client *client, const char *method, const char *header,
                               const char *value);

/* Send bytes, or a message. `ends`: the client sends no more. */
void grpc_send_bytes(struct grpc_client *client, struct grpc_stream *stream, const void *bytes,
                     size_t length, bool ends);
void grpc_send(struct grpc_client *client, struct grpc_stream *stream,
               const struct tn__etcd_type *type, const void *message, bool ends);

/* Wait for the next message, which points into the stream's `in`. False: the answer is over. */
bool grpc_receive(struct grpc_client *client, struct grpc_stream *stream,
                  const struct tn__etcd_type *type, struct tn__arena *arena, void *message);

/* Wait until the answer is over. Returns the status of gRPC. */
int grpc_await_status(struct grpc_client *client, struct grpc_stream *stream);

/* Cancel a call, or forget one that is over. */
void grpc_end(struct grpc_client *client, struct grpc_stream *stream);

/* Send what waits. False: the server has closed, or does not read. */
bool grpc_flush(struct grpc_client *client);

/* Send what waits, and take in what comes next. False: the server has closed. */
bool grpc_exchange(struct grpc_client *client);

#endif
