/*
 * Exchanges: HTTP/2 requests that are not gRPC calls.
 *
 * The HTTP/2 stream of each such request gets its own struct tn__connection, the *inner*
 * connection. Like any other connection it takes a connection slot, is scheduled and limited, and
 * passes the router and the access checks. It shares the socket and the client identity of its
 * *carrier*, the real HTTP/2 connection. (Each HTTP/2 connection has the state TN_API_GRPC, even
 * without gRPC calls.) The inner connection serves one request, and writes its output to the
 * exchange instead of the socket.
 *
 *     headers, data --> nghttp2 --> `request` of the inner connection --> tn__api_serve()
 *     headers, data <-- nghttp2 <-- `out` of the exchange <-- tn__api_append() <--'
 *
 * Invariants:
 *   1. An exchange lives as long as its stream. If its inner connection ends first, the rest of a
 *      complete response is still sent, and the stream of an incomplete one is reset.
 *   2. An inner connection ends before its carrier.
 */
#ifndef TN_API_API_EXCHANGE_H
#define TN_API_API_EXCHANGE_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/span.h"

struct tn__exchange;
struct tn__grpc;
struct tn__grpc_call;

/* nghttp2's user data for a stream: a gRPC call, or a plain HTTP request (`exchange`). Exactly one
 * of the two is set. */
struct tn__http2_stream {
    struct tn__grpc_call *call;
    struct tn__exchange *exchange;
};

/* ---- For etcd_http2.c: what the client sends ------------------------------------------------- */

/* Start serving a non-gRPC request on the HTTP/2 stream `id`. The stream counts as one connection.
 * NULL: out of memory, or the connection limit allows this client no further connection. */
struct tn__exchange *tn__exchange_new(struct tn__grpc *grpc, int32_t id);

void tn__exchange_header(struct tn__exchange *exchange, struct tn__span name,
                         struct tn__span value);

/* All headers have arrived. `has_body`: a request body follows. */
void tn__exchange_end_head(struct tn__exchange *exchange, bool has_body);

void tn__exchange_feed(struct tn__exchange *exchange, const uint8_t *bytes, size_t length);

/* The client has finished its request. */
void tn__exchange_end_request(struct tn__exchange *exchange);

/* Free the state of an HTTP/2 request that is not a gRPC call. Call this when the request's stream
 * or connection has closed. */
void tn__exchange_free(struct tn__exchange *exchange);

/* ---- Writing the response to the HTTP/2 stream, with an interface like node/net/stream.h ----- */

/* Start the response. `head` is the output of tn__http_response_head(). */
void tn__exchange_write_head(struct tn__exchange *exchange, const char *head, size_t length);

void tn__exchange_write(struct tn__exchange *exchange, const void *bytes, size_t length);
void tn__exchange_flush(struct tn__exchange *exchange);
size_t tn__exchange_unsent(const struct tn__exchange *exchange);
uint64_t tn__exchange_sent(const struct tn__exchange *exchange);

/* Reset the HTTP/2 stream. The struct tn__connection that represents the stream is closed when the
 * reset is sent. */
void tn__exchange_cut(struct tn__exchange *exchange);

/* Call this when the struct tn__connection that represents the HTTP/2 stream is closed. If the
 * response is incomplete, the stream is reset. */
void tn__exchange_leave(struct tn__exchange *exchange);

#endif
