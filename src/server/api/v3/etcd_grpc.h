/* gRPC over HTTP/2, for the files etcd_grpc.c and etcd_http2.c.
 *
 * A connection begins with the text that only HTTP/2 begins with. From then on it is in the state
 * TN_API_GRPC, and nghttp2 reads and writes its frames. Each stream with the type of gRPC is one
 * call. The other streams are exchanges (api_exchange.h).
 *
 *     bytes --> nghttp2 --> `in` of the calls --> turns in rotation --> families (etcd_call.h)
 *     bytes <-- nghttp2 <-- `out` of the calls <-----------------------------'
 *               etcd_http2.c                      etcd_grpc.c
 *
 * Turns. A call that has work stands in a queue of its connection, and the connection stands in a
 * queue of the client port (api_turns.c). So a call delays neither other calls nor other clients.
 * The kernel holds few unsent bytes, so a short answer waits for little of a long one.
 *
 * A member that can't serve. When the service sends clients away, they get GOAWAY. Their calls go
 * on, unless the service ends them. For new calls a client connects again, and a load balancer can
 * choose another member. A new connection to this member is served, too.
 *
 * A member without a store. Most clients of gRPC use a member once it has sent its settings, while
 * other clients of HTTP/2 send a request at once. So a witness, or a node that is no member yet,
 * is *mute*: it sends nothing before the first request, and soon closes a connection without one.
 * To a client of gRPC it looks like a member that is down. A call that is sent without waiting gets
 * REFUSED_STREAM and GOAWAY, so its client may send it to another member.
 *
 * Leaving. The last GOAWAY of a connection names the last stream that is served. A client sends the
 * requests of later streams again by itself (RFC 9113, 6.8), so none of them may have an effect.
 *
 * Bounds. nghttp2 takes bytes out of `out` only as far as the client allows it to send, and a
 * family writes no more before `out` is empty. What a client sends ahead is bounded for each
 * stream, and counts as the client's share of memory (tn__api_hold()). etcd_windows.c slows down a
 * client that holds much of it. Its long compressed requests then wait in a queue of their own. A
 * client that sends frames without a use is disconnected (etcd_compatibility.md, Hostile
 * clients). */
#ifndef TN_API_ETCD_GRPC_H
#define TN_API_ETCD_GRPC_H

#include <nghttp2/nghttp2.h>

#include "server/api/port/api_exchange.h"
#include "server/api/v3/etcd_form.h"

/* A message of a client may be so much longer than the longest command, as in etcd's servers. */
#define TN_GRPC_SPARE_BYTES (512U << 10)

/* Renewals and other messages up to this length are never held back for memory. */
#define TN_GRPC_SHORT_BYTES 1024U

/* Status codes of gRPC for what is no error of etcd. */
enum tn__grpc_code {
    TN_GRPC_INVALID_ARGUMENT = 3,
    TN_GRPC_RESOURCE_EXHAUSTED = 8,
    TN_GRPC_UNIMPLEMENTED = 12,
    TN_GRPC_INTERNAL = 13,
};

struct tn__grpc_queue {
    struct tn__grpc_call *first;
    struct tn__grpc_call *last;
};

struct tn__grpc_call {
    struct tn__etcd_port_call port; /* the first member */
    struct tn__http2_stream stream;
    struct tn__grpc *grpc;
    int32_t id; /* of the stream */

    /* The request's headers. */
    struct tn__span path; /* in the call's arena */
    bool is_page;         /* a web page has sent it */
    bool is_gzip;         /* it has the header grpc-encoding: gzip */
    bool is_from_gateway; /* it has the header grpcgateway-accept */

    /* Messages in. */
    struct tn__buffer in;
    size_t in_at;    /* what is before it was read */
    bool has_all;    /* the client sends no more */
    bool has_news;   /* `in` may have what the family has not seen */
    bool is_begun;   /* the family has the call */
    bool is_command; /* it is counted in grpc->commands_count */
    struct tn__grpc_call *receiving_next;
    struct tn__grpc_call **receiving_at; /* what points to it in grpc->receiving; NULL: nothing */

    /* Messages out. */
    bool has_head;   /* the response was submitted */
    bool is_idle;    /* nghttp2 has found `out` empty, and looks again when it is told to */
    uint32_t status; /* for the end of the answer */
    const char *message;

    size_t kept_bytes; /* tn__etcd_keep() */
    size_t bytes;      /* counted in grpc->bytes */
    struct tn__grpc_queue *queue; /* the one that it is in; NULL: none */
    struct tn__grpc_call *queue_next;
    struct tn__grpc_call *queue_before;
};

struct tn__grpc {
    struct tn__connection *connection;
    nghttp2_session *session;
    struct tn__buffer head; /* the headers being read: name, zero, value, zero, and so on */
    size_t head_bytes;      /* what they count as */
    bool has_path;          /* these three: among them */
    bool is_post;
    bool is_grpc;
    bool is_mute; /* see "A member without a store" */
    /* The last stream that is served. INT32_MAX: tn__grpc_leave() has not been called. */
    int32_t last_id;
    struct tn__exchange *exchanges;
    struct tn__grpc_queue turns;  /* the calls that have work */
    struct tn__grpc_queue packed; /* those whose compressed request waits for memory */
    /* The calls that had a part of a message when their input last changed. */
    struct tn__grpc_call *receiving;
    size_t bytes;               /* held for all calls */
    uint32_t blocks;            /* TN_API_BLOCK_BYTES each, that they are counted with */
    uint32_t commands_count;    /* calls that end with their command or read */
    bool is_held_back;          /* the connection is not read because of them */
    bool is_narrow;             /* the windows of the streams are narrow */
    uint32_t streams_count;     /* open ones */
    uint32_t continuations;     /* CONTINUATION frames since the last other frame */
    uint32_t useless_count;     /* frames without a use; falls with time */
    uint32_t message_bytes_max; /* that the client may send */
    tn_time begun_at;
};

/* A call for a stream that begins. NULL: no memory. */
struct tn__grpc_call *tn__grpc_call_new(struct tn__grpc *grpc, int32_t id);

/* The client has sent bytes of messages. */
void tn__grpc_feed(struct tn__grpc_call *own, const uint8_t *bytes, size_t length);

/* Has only a part of the call's next message arrived? */
bool tn__grpc_is_receiving(const struct tn__grpc_call *own);

/* All headers have come and the call has its route, or more messages may be whole. */
void tn__grpc_look(struct tn__grpc_call *own);

/* Can a call of the connection take a turn? */
bool tn__grpc_has_turn(const struct tn__grpc *grpc);

/* Give that call its turn. */
void tn__grpc_take_turn(struct tn__grpc *grpc);

/* etcd_windows.c. What a client may send ahead, on a stream and on the connection. */
uint32_t tn__grpc_wide_window(const struct tn__grpc *grpc);

/* May a long compressed request be decompressed now? If not, the end of a command changes that. */
bool tn__grpc_may_unpack(const struct tn__grpc *grpc);

/* Add the call to grpc->receiving, or remove it. It may be so already. */
void tn__grpc_set_receiving(struct tn__grpc_call *own, bool is_receiving);

/* Call after the connection's bytes or calls were served. */
void tn__grpc_adjust_windows(struct tn__grpc *grpc);

#endif
