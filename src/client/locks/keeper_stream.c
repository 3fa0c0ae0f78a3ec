/* The stream of a keeper, which is the session of a plain lock or the watch of a durable one: see
 * keeper_internal.h. */
#include <stdlib.h>
#include <string.h>

#include "client/locks/keeper_internal.h"
#include "common/json/json_load.h"
#include "common/os/clock.h"

/* The end of a released session may arrive just after the answer to the release. */
constexpr tn_time DRAIN_NS = 5 * TN_MILLISECOND;

constexpr size_t SESSION_LINE_BYTES_MAX = 8192;

static void free_stream(struct tn__http **stream)
{
    if (*stream != nullptr) {
        tn__http_close(*stream);
        free(*stream);
        *stream = nullptr;
    }
}

/* A holder opens a session because the last one has failed, or its member has. So the new one must
 * not take an idle connection to that member, and prefers another address. */
struct tn__http *tn__keeper_open_stream(struct tn__keeper *keeper)
{
    const struct tn__caller *caller = keeper->caller;
    struct tn__keeper_stream *stream = &keeper->stream;
    if (keeper->client.phase == TN_LOCK_PHASE_HOLDING) {
        stream->former = stream->http;
        stream->http = nullptr;
    }
    if (stream->http != nullptr) {
        return stream->http;
    }
    if (keeper->client.phase != TN_LOCK_PHASE_WAITING && stream->route.endpoint != nullptr) {
        tn__pool_distrust(caller->tls.pool, &stream->route, TN_POOL_FAILED);
    }
    const char *endpoint = caller->nodes[keeper->client.action.endpoint].endpoint;
    stream->http = malloc(sizeof(*stream->http));
    if (stream->http != nullptr && tn__http_open(stream->http, endpoint, &caller->tls) != TN_OK) {
        free_stream(&stream->http);
    }
    if (stream->http != nullptr) {
        stream->http->is_for_stream = true;
    }
    return stream->http;
}

void tn__keeper_settle_stream(struct tn__keeper *keeper, bool is_opened)
{
    struct tn__keeper_stream *stream = &keeper->stream;
    if (stream->http != nullptr) {
        stream->route = stream->http->route;
    }
    if (keeper->client.phase == TN_LOCK_PHASE_HOLDING && !is_opened) {
        free_stream(&stream->http);
        stream->http = stream->former;
        stream->former = nullptr;
    }
    free_stream(&stream->former);
}

static int read_line(struct tn__keeper *keeper, struct tn__task *task, tn_time until)
{
    struct tn__exchange *exchange = &keeper->exchange;
    struct tn__http *stream = keeper->stream.http;
    bool is_watch = tn__lock_is_in_queue(&keeper->client);
    char *line = nullptr;
    int result =
        stream == nullptr || stream->socket < 0
            ? TN_PENDING
            : tn__http_step_line(stream, task, &line,
                                 is_watch ? TN_HTTP_BODY_BYTES_MAX : SESSION_LINE_BYTES_MAX, until);
    if (result == TN_PENDING || result == TN_ERROR_TIMEOUT || result == TN_ERROR_CANCELLED) {
        return TN_PENDING;
    }
    tn__exchange_clear(exchange);
    exchange->node = stream;
    exchange->event.is_of_stream = true;
    if (tn__exchange_result(exchange, result)) {
        exchange->answer.status = 200;
        exchange->answer.json = tn__json_load_answer(line, strlen(line), 0);
        (is_watch ? tn__exchange_watch_line : tn__exchange_session_line)(exchange);
        free(line);
    } else if (result == TN_ERROR_NOT_FOUND) {
        tn__exchange_fail(exchange, TN_LOCK_GOT_END, "", "%.200s has ended the %s",
                          is_watch ? "the server" : stream->endpoint,
                          is_watch ? "watch" : "session");
    }
    return TN_OK;
}

/* A waiter in the queue may be one of many, so it keeps no connection for requests meanwhile. */
int tn__keeper_listen(struct tn__keeper *keeper, struct tn__task *task, tn_time until)
{
    if (keeper->client.phase == TN_LOCK_PHASE_WAITING && tn__lock_is_in_queue(&keeper->client) &&
        keeper->client.action.kind == TN_LOCK_DO_SLEEP) {
        tn__caller_release(keeper->caller);
        if (tn__keeper_listen_to_shared(keeper, task) == TN_OK) {
            return TN_OK;
        }
    }
    return read_line(keeper, task, until);
}

/* A member ends a session after a release or a refused try, and a watch together with its event. So
 * the connection can return to the pool. A stream that goes on is closed, because the server must
 * notice that the client has left. */
void tn__keeper_start_drain(struct tn__keeper *keeper, uint32_t failed)
{
    const struct tn__lock_client *client = &keeper->client;
    struct tn__keeper_stream *stream = &keeper->stream;
    bool has_ended = client->phase == TN_LOCK_PHASE_IDLE && !tn__lock_is_in_queue(client) &&
                     (client->release.is_confirmed || client->reason.why == TN_LOCK_WHY_HELD);
    stream->drain_end = has_ended ? tn__clock_now() + DRAIN_NS : 0;
    stream->failed = failed;
}

int tn__keeper_drain(struct tn__keeper *keeper, struct tn__task *task)
{
    const struct tn__keeper_stream *stream = &keeper->stream;
    if (stream->http != nullptr && stream->http->socket >= 0 &&
        tn__http_step_drain(stream->http, task, stream->drain_end) == TN_PENDING) {
        return TN_PENDING;
    }
    for (uint32_t i = 0; stream->http != nullptr && i < keeper->caller->nodes_count; i++) {
        if ((stream->failed >> i & 1U) != 0 &&
            strcmp(keeper->caller->nodes[i].endpoint, stream->http->endpoint) == 0) {
            tn__http_distrust(stream->http);
        }
    }
    tn__keeper_close_stream(keeper);
    return TN_OK;
}

void tn__keeper_close_own_stream(struct tn__keeper *keeper)
{
    free_stream(&keeper->stream.http);
    free_stream(&keeper->stream.former);
}

void tn__keeper_close_stream(struct tn__keeper *keeper)
{
    tn__keeper_close_own_stream(keeper);
    tn__keeper_end_sharing(keeper);
}
