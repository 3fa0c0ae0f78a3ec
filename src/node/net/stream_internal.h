/* The stream itself, for stream.c and dial.c only. */
#ifndef TN_NET_STREAM_INTERNAL_H
#define TN_NET_STREAM_INTERNAL_H

#include "common/node_base/turn_budget.h"
#include "node/net/send_queue.h"
#include "node/net/stream.h"

enum stream_state {
    STREAM_DIALLING = 0, /* resolving, connecting, or accepted a moment ago */
    STREAM_GREETING,     /* TLS is shaking hands */
    STREAM_OPEN,
    STREAM_CLOSING,
};

struct tn__stream {
    uv_tcp_t tcp;
    struct tn__net *net;
    const struct tn__stream_events *events;
    void *owner;                         /* NULL: let go of; no callback runs */
    struct tn__dial *dial;               /* until a socket is connected (dial.c) */
    struct tn__tls_context *tls_context; /* NULL: plain */
    struct tn__tls *tls;                 /* of a dialled stream: from its connection on */
    enum stream_state state;
    uint32_t references; /* the handle, and each request or timer in flight */
    int error;
    bool is_bulk; /* since tn__stream_bound() */
    bool lingering;
    bool awaits_end;   /* lingering: until the other side closes, too */
    bool paused;       /* the owner wants no bytes */
    bool may_be_plain; /* until the first byte has come */
    size_t input_bytes_max;
    size_t output_bytes_max;
    size_t read_bytes_max;
    uint64_t sent_bytes;         /* taken by the kernel, without the request in flight */
    size_t writing_bytes;        /* of the request in flight; 0: there is none */
    size_t recent_bytes;         /* given or received since the last tn__stream_trim() */
    struct tn__buffer kept;      /* received, not taken by the owner yet */
    struct tn__send_queue plain; /* TLS: to be sealed at the next flush */
    struct tn__send_queue wire;  /* for the kernel; the request in flight has its first bytes */
    struct tn__turn_budget read_budget;
    uv_write_t write;
    uv_timer_t linger;
    uv_timer_t opening;
    char host[TN_ADDRESS_BYTES_MAX + 1]; /* the dialled host that has answered; else "" */
    char remote[TN_ADDRESS_BYTES_MAX + 1];
    char why[TN_WHY_BYTES_MAX + 1];
};

/* A stream with its handle initialised. */
struct tn__stream *tn__stream_make(struct tn__net *net, const struct tn__stream_options *options,
                                   bool dials);

/* The handle is connected: begin to read, and greet. */
void tn__stream_connected(struct tn__stream *stream, bool dialled);

/* A request or handle is done with the stream; the last one frees it. */
void tn__stream_unref(struct tn__stream *stream);

/* End the lookups and connection attempts of the stream, if it has any. */
void tn__dial_end(struct tn__stream *stream);

#endif
