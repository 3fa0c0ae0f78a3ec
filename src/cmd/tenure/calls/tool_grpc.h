/* A client of etcd's API over gRPC, by nghttp2, for a caller that waits by itself. A connection has
 * any number of calls at once. tenure bench drives many of them in one thread.
 *
 *     begin, add --> `out` of the call --> nghttp2 --> `wire` --> socket    transmit
 *     next <-------- `in` of the call <--- nghttp2 <------------- socket    receive
 */
#ifndef TN_CMD_TOOL_GRPC_H
#define TN_CMD_TOOL_GRPC_H

#include <nghttp2/nghttp2.h>

#include "common/node_base/arena.h"
#include "common/base/buffer.h"
#include "client/http/client_http.h"
#include "server/etcd/types.h"

extern const struct tn__memory tn__tool_memory;

struct tn__tool_call {
    struct tn__tool_grpc *grpc; /* its connection */
    int32_t stream;             /* 0: it was never begun */
    bool ends;                  /* the client sends no further message */
    bool is_idle;               /* nghttp2 has found `out` empty */
    bool is_over;               /* it has its status */
    bool is_refused;            /* a server that leaves has not executed it */
    int status;                 /* of gRPC; -1: the stream was reset */
    struct tn__buffer out;      /* messages that wait, from `out_at` on */
    size_t out_at;
    struct tn__buffer in; /* received messages, from `in_at` on */
    size_t in_at;
    bool has_news; /* it is in the list of the connection */
    struct tn__tool_call *next_news;
};

struct tn__tool_grpc {
    struct tn__http http; /* the connection, with TLS if the endpoint has it */
    nghttp2_session *session;
    struct tn__tool_call *news; /* calls that something has come for */
    struct tn__buffer wire;     /* bytes for the socket, from `wire_at` on */
    size_t wire_at;
    bool is_leaving; /* the server takes no further calls on this connection */
};

/* Connect. Errors, with http.why filled: those of tn__http_connect(). */
int tn__tool_grpc_open(struct tn__tool_grpc *grpc, const char *endpoint,
                       const struct tn__http_tls *tls, tn_time deadline);
void tn__tool_grpc_close(struct tn__tool_grpc *grpc);

/* Send and receive what the socket takes and has. False: the connection has ended. */
bool tn__tool_grpc_transmit(struct tn__tool_grpc *grpc);
bool tn__tool_grpc_receive(struct tn__tool_grpc *grpc);

/* A call that something has come for: a part of a message, or its status. NULL: there is no further
 * one. */
struct tn__tool_call *tn__tool_grpc_news(struct tn__tool_grpc *grpc);

/* Begin a call of a method such as "etcdserverpb.KV/Put". `call` is all zero, or was used for a
 * call that is over. It must last as long as the connection. */
void tn__tool_call_begin(struct tn__tool_call *call, struct tn__tool_grpc *grpc,
                         const char *method);

/* Add a message to the call. `ends`: it is the last one. */
void tn__tool_call_add(struct tn__tool_call *call, const struct tn__etcd_type *type,
                       const void *message, bool ends);

/* Take the next message of the answer, if it has come whole. It stays until more is received. */
bool tn__tool_call_next(struct tn__tool_call *call, const struct tn__etcd_type *type,
                        struct tn__arena *arena, void *message);

/* Forget a call whose connection is closed. It can be begun again. */
void tn__tool_call_clear(struct tn__tool_call *call);

#endif
