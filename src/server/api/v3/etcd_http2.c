/* Connections that speak HTTP/2: their frames, and the headers of their requests. See
 * etcd_grpc.h.
 *
 * The limits against floods are this file's own, so they hold with each version of nghttp2.
 * TN_HAS_* name the functions that only some versions have (packaging/libraries.cmake). */
#define _GNU_SOURCE
#include "server/api/v3/etcd_grpc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/plain.h"
#include "server/http/grpc.h"
#include "common/os/clock.h"
#include "common/node_os/memory.h"

/* Calls at once on a connection. A client waits with further ones, also with the call that would
 * release a lock which the others wait for. So many take half of a client's share of memory. */
#define STREAMS_MAX 8192U

/* Names and values of a request's headers, and what each is counted with besides. */
#define HEAD_BYTES_MAX (16U << 10)
#define HEADER_BYTES 32U

/* CONTINUATION frames after one HEADERS frame. */
#define CONTINUATIONS_MAX 8U

/* The work for each stream, also for one that is refused. */
#define STREAM_COST 2U

/* What may wait unsent in the kernel. A short answer can't overtake it, and by default the kernel
 * takes megabytes of a long one. */
#define KERNEL_UNSENT_BYTES_MAX (64U << 10)

/* Answers to pings and settings that may wait to be sent. Clients send one ping at a time. */
#define ACKS_MAX 100U

/* Frames without a use that a client may send at once, and how many more in each second. */
#define USELESS_MAX 1000U
#define USELESS_PER_SWEEP 33U

/* How long a mute connection waits for a request. A node that is no member yet may serve soon, and
 * a client that was disconnected pauses before it connects again. */
#define WITNESS_MUTE_NS (250 * TN_MILLISECOND)
#define JOINING_MUTE_NS (5 * TN_SECOND)

/* See "A member without a store" in etcd_grpc.h. */
static bool turns_calls_away(const struct tn__api *api)
{
    return api->clients == NULL || tn__node_config_of(api->node)->is_witness;
}

static tn_time mute_until(const struct tn__grpc *grpc)
{
    bool is_witness = tn__node_config_of(grpc->connection->api->node)->is_witness;
    return grpc->begun_at + (is_witness ? WITNESS_MUTE_NS : JOINING_MUTE_NS);
}

/* ---- Requests -------------------------------------------------------------------------------- */

/* No such method: the texts of etcd's servers. */
static void refuse_path(struct tn__grpc_call *own, bool has_service)
{
    char text[TN_WHY_BYTES_MAX + 1];
    struct tn__span service;
    struct tn__span method;
    if (!tn__grpc_path_cut(own->path, &service, &method)) {
        snprintf(text, sizeof(text), "malformed method name: \"%.*s\"", (int)own->path.count,
                 (const char *)own->path.at);
    } else if (has_service) {
        snprintf(text, sizeof(text), "unknown method %.*s for service %.*s", (int)method.count,
                 (const char *)method.at, (int)service.count, (const char *)service.at);
    } else {
        snprintf(text, sizeof(text), "unknown service %.*s", (int)service.count,
                 (const char *)service.at);
    }
    tn__service_refuse(&own->port.call, TN_GRPC_UNIMPLEMENTED, text, tn__clock_now());
}

/* etcd ignores the certificate of a call that has a token, even an empty one. It also ignores that
 * of a gRPC gateway, which calls for other clients. */
static bool certificate_counts(const struct tn__grpc_call *own)
{
    const struct tn__node_config *config = tn__node_config_of(own->port.connection->api->node);
    return config->certificate_user == TN_CERTIFICATE_USER_NAME ||
           own->port.call.policy.is_derived ||
           (own->port.call.token == NULL && !own->is_from_gateway);
}

/* A denial that needs an explanation is left to the service, which logs it. */
static bool is_denied_at_once(const struct tn__etcd_call *call)
{
    return !tn__access_explains(call->policy) &&
           tn__access_decide(call->route->right, call->policy, TN_USER_UNCHECKED) ==
               TN_ACCESS_NOT_IN_FILE;
}

/* The headers have come. Find the route, or refuse the call. */
static void take_head(struct tn__grpc_call *own)
{
    struct tn__etcd_call *call = &own->port.call;
    struct tn__connection *connection = own->port.connection;
    bool has_service = false;
    call->policy = tn__api_policy(connection, call->token, NULL);
    call->certified_user = certificate_counts(own) ? connection->user : NULL;
    call->route = own->path.count < 2 ? NULL
                                      : tn__etcd_method_of((const char *)own->path.at + 1,
                                                           own->path.count - 1, &has_service);
    if (call->route == NULL) {
        refuse_path(own, has_service);
    } else if (call->api_version != NULL && !tn__is_utf8(call->api_version)) {
        tn__etcd_reject(call, TN_ETCD_ERROR_INVALID_API_VERSION);
    } else if (connection->spare) {
        tn__service_refuse(call, TN_GRPC_RESOURCE_EXHAUSTED, tn__api_spare_refusal(connection),
                           tn__clock_now());
    } else if (own->is_page || is_denied_at_once(call)) {
        tn__etcd_reject(call, TN_ETCD_ERROR_PERMISSION_DENIED);
    }
}

/* ---- What nghttp2 reads ---------------------------------------------------------------------- */

/* The client has sent a frame that is of no use, or has made this node reset a stream. */
static void count_useless(struct tn__grpc *grpc, uint32_t count)
{
    grpc->useless_count += count;
    if (grpc->useless_count > USELESS_MAX) {
        (void)nghttp2_session_terminate_session(grpc->session, NGHTTP2_ENHANCE_YOUR_CALM);
    }
}

#ifdef TN_HAS_EXTENSIBLE_PRIORITIES
/* The streams of a connection send in rotation. By default nghttp2 prefers the oldest one. */
static int handle_priority(struct tn__grpc *grpc, const nghttp2_frame *frame)
{
    static const nghttp2_extpri rotating = {.urgency = NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};
    if (frame->hd.type != NGHTTP2_HEADERS) {
        return 0;
    }
    return nghttp2_session_change_extpri_stream_priority(grpc->session, frame->hd.stream_id,
                                                         &rotating, true);
}
#else
#define STREAMS_PER_USELESS 128U

/* This nghttp2 always keeps the dependency tree of RFC 7540, in which streams send in rotation by
 * default. A frame that names a dependency may move all open streams, and counts accordingly. */
static int handle_priority(struct tn__grpc *grpc, const nghttp2_frame *frame)
{
    const nghttp2_priority_spec *priority =
        frame->hd.type == NGHTTP2_HEADERS ? &frame->headers.pri_spec : &frame->priority.pri_spec;
    if (priority->stream_id != 0 || priority->exclusive) {
        count_useless(grpc, grpc->streams_count / STREAMS_PER_USELESS);
    }
    return 0;
}
#endif

static int on_frame_header(nghttp2_session *session, const nghttp2_frame_hd *header, void *data)
{
    (void)session;
    struct tn__grpc *grpc = data;
    grpc->continuations = header->type == NGHTTP2_CONTINUATION ? grpc->continuations + 1 : 0;
    return grpc->continuations <= CONTINUATIONS_MAX ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
}

static int on_begin(nghttp2_session *session, const nghttp2_frame *frame, void *data)
{
    (void)session;
    struct tn__grpc *grpc = data;
    grpc->streams_count += frame->headers.cat == NGHTTP2_HCAT_REQUEST;
    int error = handle_priority(grpc, frame);
    tn__api_charge(grpc->connection->api, STREAM_COST);
    grpc->head.length = 0;
    grpc->head_bytes = 0;
    grpc->has_path = false;
    grpc->is_post = false;
    grpc->is_grpc = false;
    return error == 0 ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
}

static bool is_text(struct tn__span span, const char *text)
{
    return span.count == strlen(text) && memcmp(span.at, text, span.count) == 0;
}

/* A copy that lives as long as the call, with a zero behind it. "": there is no memory. */
static const char *copy(struct tn__grpc_call *own, struct tn__span value)
{
    char *copied = tn__arena_take(&own->port.call.arena, value.count + 1);
    if (copied != NULL && value.count > 0) {
        memcpy(copied, value.at, value.count);
    }
    return copied != NULL ? copied : "";
}

static void take_header(struct tn__grpc_call *own, struct tn__span name, struct tn__span value)
{
    if (is_text(name, ":path")) {
        const char *path = copy(own, value);
        own->path = (struct tn__span){(const uint8_t *)path, strlen(path)};
    } else if (is_text(name, "token") ||
               (is_text(name, "authorization") && own->port.call.token == NULL)) {
        own->port.call.token = copy(own, value);
    } else if (is_text(name, "origin")) {
        own->is_page = true;
    } else if (is_text(name, "grpcgateway-accept")) {
        own->is_from_gateway = true;
    } else if (is_text(name, "hasleader")) {
        own->port.call.needs_leader = is_text(value, "true");
    } else if (is_text(name, "client-api-version")) {
        own->port.call.api_version = copy(own, value);
    } else if (is_text(name, "grpc-encoding")) {
        own->is_gzip = is_text(value, "gzip");
    } else if (is_text(name, "grpc-timeout")) {
        tn__etcd_call_limit(&own->port.call, value);
    }
}

/* The type of a request may be its last header. So the headers are kept until all have come. */
static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_length, const uint8_t *value, size_t value_length, uint8_t flags,
                     void *data)
{
    static const char type[] = "application/grpc";
    (void)session;
    (void)frame;
    (void)flags;
    struct tn__grpc *grpc = data;
    struct tn__span key = {name, name_length};
    bool is_path = is_text(key, ":path");
    grpc->head_bytes += HEADER_BYTES + name_length + value_length;
    if (grpc->head_bytes > HEAD_BYTES_MAX || (is_path && grpc->has_path) || /* which one counts? */
        nghttp2_check_header_name(name, name_length) == 0 ||
        nghttp2_check_header_value(value, value_length) == 0 ||
        !tn__buffer_add(&grpc->head, name, name_length + 1) || /* nghttp2 ends both with a zero */
        !tn__buffer_add(&grpc->head, value, value_length + 1)) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    grpc->has_path = grpc->has_path || is_path;
    if (is_text(key, ":method")) {
        grpc->is_post = is_text((struct tn__span){value, value_length}, "POST");
    } else if (is_text(key, "content-type")) {
        grpc->is_grpc = value_length >= strlen(type) && memcmp(value, type, strlen(type)) == 0;
    }
    return 0;
}

/* The next name or value of the headers that were kept. */
static struct tn__span next_text(const struct tn__grpc *grpc, size_t *at)
{
    const uint8_t *text = grpc->head.bytes + *at;
    size_t length = strlen((const char *)text);
    *at += length + 1;
    return (struct tn__span){text, length};
}

static bool begin_call(struct tn__grpc *grpc, int32_t id)
{
    struct tn__grpc_call *own = tn__grpc_call_new(grpc, id);
    if (own == NULL) {
        return false;
    }
    (void)nghttp2_session_set_stream_user_data(grpc->session, id, &own->stream);
    for (size_t at = 0; at < grpc->head.length;) {
        struct tn__span name = next_text(grpc, &at);
        take_header(own, name, next_text(grpc, &at));
    }
    take_head(own);
    return true;
}

static bool begin_exchange(struct tn__grpc *grpc, int32_t id, bool has_body)
{
    struct tn__exchange *exchange = tn__exchange_new(grpc, id);
    if (exchange == NULL) {
        return false;
    }
    for (size_t at = 0; at < grpc->head.length;) {
        struct tn__span name = next_text(grpc, &at);
        tn__exchange_header(exchange, name, next_text(grpc, &at));
    }
    tn__exchange_end_head(exchange, has_body);
    if (grpc->connection->spare) { /* such a place is for one request */
        tn__grpc_leave(grpc->connection);
    }
    return true;
}

/* Where no store is served, the router answers a call of gRPC like each unknown path. False: there
 * is no memory or place for the stream, or another member must get it. */
static bool begin_stream(struct tn__grpc *grpc, int32_t id, bool has_body)
{
    struct tn__connection *connection = grpc->connection;
    bool is_call = grpc->is_post && grpc->is_grpc && !connection->monitors;
    grpc->is_mute = false;
    if (is_call && turns_calls_away(connection->api)) {
        tn__grpc_leave(connection);
        return false;
    }
    return is_call && connection->api->store != NULL ? begin_call(grpc, id)
                                                     : begin_exchange(grpc, id, has_body);
}

static struct tn__http2_stream stream_of(nghttp2_session *session, int32_t id)
{
    const struct tn__http2_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    return stream != NULL ? *stream : (struct tn__http2_stream){0};
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes,
                   size_t length, void *data)
{
    (void)flags;
    (void)data;
    struct tn__http2_stream stream = stream_of(session, id);
    (void)nghttp2_session_consume_connection(session, length);
    if (stream.call != NULL) {
        tn__grpc_feed(stream.call, bytes, length);
    } else if (stream.exchange != NULL) {
        tn__exchange_feed(stream.exchange, bytes, length);
    }
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *data)
{
    const struct tn__grpc *grpc = data;
    int32_t id = frame->hd.stream_id;
    bool is_head = frame->hd.type == NGHTTP2_HEADERS;
    bool is_first = is_head && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
    bool is_last = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    if (!is_head && frame->hd.type != NGHTTP2_DATA) {
        return frame->hd.type == NGHTTP2_PRIORITY ? handle_priority(data, frame) : 0;
    }
    if (!is_head && frame->hd.length == 0 && !is_last) {
        count_useless(data, 1);
        return 0;
    }
    if (is_head && !is_first && !is_last) {
        return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_PROTOCOL_ERROR);
    }
    if (id > grpc->last_id) { /* nghttp2 takes new streams until the GOAWAY is sent */
        return 0;
    }
    if (is_first && !begin_stream(data, id, !is_last)) {
        return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_REFUSED_STREAM);
    }
    struct tn__http2_stream stream = stream_of(session, id);
    if (stream.call != NULL) {
        stream.call->has_all = stream.call->has_all || is_last;
        tn__grpc_look(stream.call);
    } else if (stream.exchange != NULL && is_last) {
        tn__exchange_end_request(stream.exchange);
    }
    return 0;
}

/* ---- What nghttp2 has done ------------------------------------------------------------------- */

/* If the answer to a call is over and the client still sends, it need not. An exchange gets no such
 * reset, because curl would drop its answer. A stream that ends for another reason had a fault of
 * the client. */
static int on_sent(nghttp2_session *session, const nghttp2_frame *frame, void *data)
{
    int32_t id = frame->hd.stream_id;
    if (frame->hd.type == NGHTTP2_RST_STREAM && frame->rst_stream.error_code != NGHTTP2_NO_ERROR) {
        count_useless(data, 1);
    } else if (frame->hd.type == NGHTTP2_HEADERS &&
               (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
               nghttp2_session_get_stream_remote_close(session, id) == 0) {
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
    }
    return 0;
}

/* The answer has left, or the client has cancelled the call. */
static int on_over(nghttp2_session *session, int32_t id, uint32_t code, void *data)
{
    (void)code;
    struct tn__grpc *grpc = data;
    grpc->streams_count -= 1;
    struct tn__http2_stream stream = stream_of(session, id);
    (void)nghttp2_session_set_stream_user_data(session, id, NULL);
    if (stream.call != NULL) {
        tn__service_gone(&stream.call->port.call, tn__clock_now());
    } else if (stream.exchange != NULL) {
        tn__exchange_free(stream.exchange);
    }
    return 0;
}

/* ---- Connections ----------------------------------------------------------------------------- */

/* A session does not survive a failed allocation: nghttp2 1.52 then frees a frame twice, even if
 * the session is only deleted. So its allocations succeed, or the process ends. */
static void *resize_block(void *block, size_t bytes, void *context)
{
    return tn__memory_certain.allocate(context, block, bytes > 0 ? bytes : 1);
}

static void *take_block(size_t bytes, void *context)
{
    return resize_block(NULL, bytes, context);
}

static void *take_zeros(size_t count, size_t bytes, void *context)
{
    tn_assert(bytes == 0 || count <= SIZE_MAX / bytes);
    return memset(take_block(count * bytes, context), 0, count * bytes);
}

static void free_block(void *block, void *context)
{
    (void)tn__memory_certain.allocate(context, block, 0);
}

/* The library's rules for headers refuse what clients of etcd send as `:authority`: a URL, or
 * "#initially=[HOST:PORT]". So they are off, and on_header() and on_frame() keep those that matter.
 * Nothing depends on the others: calls ignore `:authority`, `:scheme` and `content-length`, and a
 * request without `:path` or `:method` is refused.
 *
 * The library's bound for cancelled streams is off, too. Go's client cancels each stream that it is
 * done with, and all calls whose time is over. A cancelled stream is charged like any other.
 * count_useless() takes the place of the library's bound for suspicious frames. */
static int make_session(struct tn__grpc *grpc)
{
    uint32_t window_bytes = tn__grpc_wide_window(grpc);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window_bytes},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HEAD_BYTES_MAX},
#ifdef TN_HAS_EXTENSIBLE_PRIORITIES
        {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1},
#endif
    };
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *option = NULL;
    if (nghttp2_session_callbacks_new(&callbacks) != 0 || nghttp2_option_new(&option) != 0) {
        nghttp2_session_callbacks_del(callbacks);
        return NGHTTP2_ERR_NOMEM;
    }
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, on_frame_header);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_over);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_http_messaging(option, 1);
    nghttp2_option_set_max_outbound_ack(option, ACKS_MAX);
    nghttp2_option_set_no_closed_streams(option, 1);
#ifdef TN_HAS_RESET_LIMIT
    nghttp2_option_set_stream_reset_rate_limit(option, UINT64_MAX, 0);
#endif
#ifdef TN_HAS_GLITCH_LIMIT
    nghttp2_option_set_glitch_rate_limit(option, UINT64_MAX, 0);
#endif
    nghttp2_mem memory = {
        .malloc = take_block, .free = free_block, .calloc = take_zeros, .realloc = resize_block};
    int error = nghttp2_session_server_new3(&grpc->session, callbacks, grpc, option, &memory);
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    if (error == 0) {
        error = nghttp2_submit_settings(grpc->session, NGHTTP2_FLAG_NONE, settings,
                                        sizeof(settings) / sizeof(settings[0]));
    }
    if (error == 0) {
        error = nghttp2_session_set_local_window_size(grpc->session, NGHTTP2_FLAG_NONE, 0,
                                                      (int32_t)window_bytes);
    }
    return error;
}

bool tn__grpc_begin(struct tn__connection *connection)
{
    struct tn__grpc *grpc = calloc(1, sizeof(*grpc));
    if (grpc == NULL) {
        return false;
    }
    grpc->connection = connection;
    grpc->last_id = INT32_MAX;
    grpc->message_bytes_max =
        tn__node_config_of(connection->api->node)->store_request_bytes_max + TN_GRPC_SPARE_BYTES;
    grpc->begun_at = tn__clock_now();
    grpc->is_mute = turns_calls_away(connection->api);
    if (grpc->is_mute && mute_until(grpc) < connection->api->sweep_at) {
        connection->api->sweep_at = mute_until(grpc);
    }
    if (make_session(grpc) != 0) {
        nghttp2_session_del(grpc->session);
        free(grpc);
        return false;
    }
    tn__stream_bound_kernel(connection->stream, KERNEL_UNSENT_BYTES_MAX);
    connection->grpc = grpc;
    connection->state = TN_API_GRPC;
    return true;
}

void tn__grpc_take(struct tn__connection *connection, const uint8_t *bytes, size_t length)
{
    struct tn__grpc *grpc = connection->grpc;
    struct tn__api *api = connection->api;
    ssize_t taken = nghttp2_session_mem_recv(grpc->session, bytes, length);
    if (taken < 0) {
        tn__stream_cut(connection->stream, TN_ERROR_MALFORMED, nghttp2_strerror((int)taken));
        return;
    }
    tn__api_charge(api, 1 + (uint32_t)(length / TN_API_GRPC_BYTES_PER_COST));
    /* No other connection waits: serve the calls at once. */
    while (tn__grpc_has_turn(grpc) && tn__turn_budget_is_left(&api->budget) &&
           api->queued_count == connection->queued) {
        tn__grpc_take_turn(grpc);
    }
    if (!tn__grpc_has_turn(grpc)) {
        tn__api_unqueue(connection);
    }
    tn__grpc_adjust_windows(grpc);
    tn__api_touch(connection);
}

void tn__grpc_go_on(struct tn__connection *connection)
{
    struct tn__grpc *grpc = connection->grpc;
    if (tn__grpc_has_turn(grpc)) {
        tn__grpc_take_turn(grpc);
    }
    if (tn__grpc_has_turn(grpc)) {
        tn__api_queue(connection);
    }
    tn__grpc_adjust_windows(grpc);
    tn__api_touch(connection);
}

void tn__grpc_send(struct tn__connection *connection)
{
    nghttp2_session *session = connection->grpc->session;
    const uint8_t *bytes;
    ssize_t length = connection->grpc->is_mute ? 0 : 1;
    while (length > 0 && tn__stream_unsent(connection->stream) <= TN_API_OUTPUT_AHEAD_MAX) {
        length = nghttp2_session_mem_send(session, &bytes);
        if (length > 0) {
            tn__stream_write(connection->stream, bytes, (size_t)length);
        }
    }
    if (length < 0) {
        tn__stream_cut(connection->stream, TN_ERROR_NO_MEMORY, nghttp2_strerror((int)length));
    } else if (length > 0) {
        tn__api_queue(connection); /* there is more */
    } else if (nghttp2_session_want_read(session) == 0) {
        connection->state = TN_API_ENDING;
        connection->at = tn__clock_now();
    }
}

/* See "A member that can't serve" in etcd_grpc.h. This GOAWAY names no last stream, so calls that
 * are on their way are still served. It must not follow one that names a stream. */
void tn__grpc_sweep(struct tn__connection *connection, tn_time now)
{
    struct tn__grpc *grpc = connection->grpc;
    const struct tn__etcd_store *store = connection->api->store;
    if (grpc->is_mute && now >= mute_until(grpc)) {
        tn__api_close(connection);
        return;
    }
    grpc->useless_count -=
        grpc->useless_count < USELESS_PER_SWEEP ? grpc->useless_count : USELESS_PER_SWEEP;
    if (store != NULL && grpc->last_id == INT32_MAX &&
        tn__service_sends_away(&store->service, grpc->begun_at, now)) {
        (void)nghttp2_submit_shutdown_notice(grpc->session); /* else: at the next sweep */
        tn__api_touch(connection);
    }
}

void tn__grpc_leave(struct tn__connection *connection)
{
    struct tn__grpc *grpc = connection->grpc;
    if (grpc->last_id == INT32_MAX) {
        grpc->last_id = nghttp2_session_get_last_proc_stream_id(grpc->session);
        (void)nghttp2_submit_goaway(grpc->session, NGHTTP2_FLAG_NONE, grpc->last_id,
                                    NGHTTP2_NO_ERROR, NULL, 0);
        tn__api_touch(connection);
    }
}

void tn__grpc_stop(struct tn__connection *connection)
{
    tn__etcd_stop(connection);
    tn__grpc_send(connection);
}

void tn__grpc_gone(struct tn__connection *connection)
{
    if (connection->grpc != NULL) {
        tn_assert(connection->calls == NULL && connection->grpc->bytes == 0);
        tn_assert(connection->grpc->receiving == NULL);
        while (connection->grpc->exchanges != NULL) {
            tn__exchange_free(connection->grpc->exchanges);
        }
        free(connection->grpc->head.bytes);
        nghttp2_session_del(connection->grpc->session);
        free(connection->grpc);
        connection->grpc = NULL;
    }
}
