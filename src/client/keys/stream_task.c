/* See stream_task.h. */
#define _GNU_SOURCE
#include "client/keys/stream_task.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/calls/causes.h"
#include "client/calls/send.h"
#include "client/keys/watch_messages.h"
#include "client/loop/loop.h"
#include "common/base/numbers.h"
#include "common/os/clock.h"

/* One step handles so many events, or lines with so many bytes. */
constexpr uint32_t STEP_EVENTS_MAX = 128;
constexpr size_t STEP_BYTES_MAX = 256U << 10;

enum state : uint8_t {
    RESUMES, /* unless the stream is paused */
    PAUSES,  /* before it connects */
    CONNECTS,
    EXPLAINS, /* a denial of the stream */
    LISTENS,
    REFRESHES, /* the token, within LISTEN */
    DECODES,
    CHECKS,
};

/* A request to the stream's endpoint on another connection. */
struct side_request {
    struct tn__http http;
    struct tn__ask ask;
};

struct connecting {
    char *body;
    struct tn__send send;
    struct tn__causes causes;
    char denial[TN_CALL_MESSAGE_BYTES];
};

struct stream_task {
    struct tn__watch_stream stream;
    struct tn__streams *streams;
    struct tn__channel *channel;
    enum state state;
    struct connecting *connecting; /* CONNECTS, EXPLAINS */
    struct side_request *side;     /* REFRESHES, CHECKS */
    struct tn__watch_decoding decoding;
    struct tn__http *node; /* of the stream; NULL: there is none */
    size_t part_bytes;     /* of the next line, when LISTEN began */
    size_t step_bytes;     /* of the lines of this step */
    tn_time refresh_at;    /* of the next request for a fresh token; TN_TIME_NEVER: none */
    char why[TN_HTTP_WHY_BYTES];
    struct tn__task task;
};

static void begin_action(struct stream_task *self);

static void note_failure(struct stream_task *self, const char *reason)
{
    (void)snprintf(self->why, sizeof(self->why), "%.200s: %.300s", self->node->endpoint, reason);
}

static void note_shortage(struct stream_task *self)
{
    (void)snprintf(self->why, sizeof(self->why), "out of memory");
}

void tn__stream_task_warn(const struct tn__watch_stream *stream,
                          const struct tn__subscriber *subscriber)
{
    const struct stream_task *self = (const struct stream_task *)stream;
    tn__streams_warn(self->streams, subscriber, "may be out of date: %s; trying again", self->why);
}

/* NULL: the stream has only waiters of locks. */
static const struct tn__subscriber *find_first_watch(const struct tn__watch_stream *stream)
{
    for (uint32_t i = 0; i < stream->slots_count; i++) {
        if (stream->watchers[i] != nullptr && !stream->watchers[i]->is_waiter) {
            return (const struct tn__subscriber *)stream->watchers[i];
        }
    }
    return nullptr;
}

/* The decisions have been given an event or a message, under the mutex. */
static int follow_decisions(struct stream_task *self, const char *why, json_t *refusal)
{
    tn__streams_unlock(self->streams, why, refusal);
    if (self->stream.action.warning != TN_WATCH_WARN_NONE) {
        tn__stream_task_warn(&self->stream, find_first_watch(&self->stream));
    }
    if (self->stream.watchers_count > 0) {
        begin_action(self);
    }
    return TN_OK;
}

static int pass_event(struct stream_task *self, struct tn__watch_event event)
{
    pthread_mutex_lock(&self->streams->mutex);
    struct tn__watch_action action = tn__watch_stream_step(&self->stream, &event, tn__clock_now());
    if (event.kind == TN_WATCH_GOT_SILENCE && action.kind == TN_WATCH_DO_CONNECT) {
        note_failure(self, "its stream is silent");
    }
    return follow_decisions(self, self->why, nullptr);
}

static int pass_kind(struct stream_task *self, enum tn__watch_event_kind kind)
{
    return pass_event(self, (struct tn__watch_event){.kind = kind});
}

/* ---- Connecting ------------------------------------------------------------------------------ */

static void plan_refresh(struct stream_task *self)
{
    long ttl = strtol(self->node->response.token_ttl, nullptr, 10);
    self->refresh_at = ttl > 0 ? tn__clock_now() + (tn_time)ttl * TN_SECOND / 4 : TN_TIME_NEVER;
}

static void close_connection(struct stream_task *self)
{
    if (self->node != nullptr) {
        tn__http_disconnect(self->node);
        self->node = nullptr;
    }
}

static void stop_connecting(struct stream_task *self)
{
    struct connecting *connecting = self->connecting;
    if (connecting != nullptr) {
        tn__send_stop(&connecting->send);
        tn__causes_stop(&connecting->causes);
        free(connecting->body);
        free(connecting);
        self->connecting = nullptr;
    }
}

static int end_connecting(struct stream_task *self, enum tn__watch_event_kind kind)
{
    stop_connecting(self);
    return pass_kind(self, kind);
}

static int step_pause(struct stream_task *self)
{
    struct tn__watch_stream *stream = &self->stream;
    if (tn__task_pause(&self->task, stream->action.not_before) == TN_PENDING) {
        return TN_PENDING;
    }
    pthread_mutex_lock(&self->streams->mutex);
    tn_time progress_ns = tn__watch_stream_prepare(stream);
    pthread_mutex_unlock(&self->streams->mutex);
    struct connecting *connecting = self->connecting = calloc(1, sizeof(*connecting));
    char *body = connecting != nullptr ? tn__watch_request(stream, progress_ns) : nullptr;
    if (body == nullptr) {
        note_shortage(self);
        return end_connecting(self, TN_WATCH_GOT_FAILED);
    }
    connecting->body = body;
    const struct tn__call_request request = {.method = "POST",
                                             .path = "/v3/watch",
                                             .text = connecting->body,
                                             .is_stream = true,
                                             .end = stream->action.deadline};
    tn__send_start(&connecting->send, &self->channel->caller, &request);
    self->state = CONNECTS;
    return TN_OK;
}

/* The last attempt is late for lack of time, which must not hide why the others failed. */
static void note_unanswered(struct stream_task *self, const struct tn__call_failure *failure)
{
    const struct tn__watch_action *action = &self->stream.action;
    if (!failure->is_late ||
        action->not_before + self->channel->caller.timeout / 2 < action->deadline) {
        (void)snprintf(self->why, sizeof(self->why), "%.450s%s", failure->why,
                       tn__call_timeout_advice(failure->is_late));
    }
}

static int step_connect(struct stream_task *self)
{
    struct connecting *connecting = self->connecting;
    struct tn__caller *caller = &self->channel->caller;
    int result = tn__send_step(&connecting->send, &self->task);
    if (result == TN_PENDING) {
        return result;
    }
    if (result != TN_OK) {
        note_unanswered(self, &connecting->send.failure);
        return end_connecting(self, TN_WATCH_GOT_FAILED);
    }
    const struct tn__call_answer *answer = &connecting->send.answer;
    self->node = &caller->nodes[caller->current];
    if (answer->status == 200) {
        json_decref(answer->json);
        plan_refresh(self);
        return end_connecting(self, TN_WATCH_GOT_OK);
    }
    (void)snprintf(connecting->denial, sizeof(connecting->denial), "%.300s",
                   tn__refusal_message(answer->json));
    bool is_wrong_password = tn__reason_of(answer->json) == TN_REFUSED_PASSWORD;
    json_decref(answer->json);
    if (answer->status != 401 && answer->status != 403) {
        note_failure(self, connecting->denial);
        self->node = nullptr;
        return end_connecting(self, is_wrong_password ? TN_WATCH_GOT_DENIED : TN_WATCH_GOT_FAILED);
    }
    (void)snprintf(self->why, sizeof(self->why), "%.300s", connecting->denial);
    tn__causes_start_denial(&connecting->causes, caller, self->why, connecting->denial,
                            tn__clock_now() + caller->timeout);
    self->state = EXPLAINS;
    return TN_OK;
}

static int step_explanation(struct stream_task *self)
{
    if (tn__causes_step(&self->connecting->causes, &self->task) == TN_PENDING) {
        return TN_PENDING;
    }
    note_failure(self, self->connecting->denial);
    self->node = nullptr;
    return end_connecting(self, TN_WATCH_GOT_DENIED);
}

/* ---- Requests beside the stream -------------------------------------------------------------- */

static void stop_side_request(struct stream_task *self)
{
    if (self->side != nullptr) {
        tn__ask_stop(&self->side->ask);
        tn__http_close(&self->side->http);
        free(self->side);
        self->side = nullptr;
    }
}

/* A POST of `body`, which is taken, or else a GET. Without memory there is no request. */
static void start_side_request(struct stream_task *self, const char *path, json_t *body)
{
    struct side_request *side = self->side = calloc(1, sizeof(*side));
    if (side == nullptr ||
        tn__http_open(&side->http, self->node->endpoint, &self->channel->caller.tls) != TN_OK) {
        stop_side_request(self);
        json_decref(body);
        return;
    }
    /* Shared streams are few, and a late check would put all their watches out of touch. */
    side->http.is_unbounded = self->stream.client.progress_ns != 0;
    tn__ask_start(&side->ask, &side->http, body != nullptr ? "POST" : "GET", path, body,
                  self->stream.action.deadline);
}

/* TN_OK: the status is 200. The caller releases `*json` after each result. */
static int step_side_request(struct stream_task *self, json_t **json)
{
    struct tn__call_answer answer = {};
    if (self->side == nullptr) {
        note_shortage(self);
        *json = nullptr;
        return TN_ERROR_NO_MEMORY;
    }
    int result = tn__ask_step(&self->side->ask, &self->task, &answer);
    if (result == TN_PENDING) {
        return result;
    }
    if (result != TN_OK) {
        memcpy(self->why, self->side->http.why, sizeof(self->why));
    } else if (answer.status != 200) {
        note_failure(self, tn__refusal_message(answer.json));
        result = TN_ERROR_REFUSED;
    }
    stop_side_request(self);
    *json = answer.json;
    return result;
}

static void start_check(struct stream_task *self)
{
    self->state = CHECKS;
    if (self->stream.action.kind == TN_WATCH_DO_PROBE) { /* etcd does not have this path */
        start_side_request(self, "/serving?exclude=NOSPACE", nullptr);
        return;
    }
    json_t *body = tn__watch_check_request(&self->stream);
    if (body != nullptr) {
        start_side_request(self, "/v3/kv/range", body);
    }
}

static struct tn__watch_read *find_latest_read(const struct stream_task *self)
{
    return &self->streams->reads[self->node - self->channel->caller.nodes];
}

static int step_check(struct stream_task *self)
{
    const struct tn__watch_stream *stream = &self->stream;
    json_t *answer;
    int result = step_side_request(self, &answer);
    if (result == TN_PENDING) {
        return result;
    }
    enum tn__answer_reason reason = tn__reason_of(answer);
    struct tn__watch_event event = tn__watch_check_event(stream, answer);
    json_decref(answer);
    if (result != TN_OK) {
        return pass_kind(self, reason == TN_REFUSED_COMPACTED ? TN_WATCH_GOT_COMPACTED
                               : reason == TN_REFUSED_DENIED  ? TN_WATCH_GOT_DENIED
                                                              : TN_WATCH_GOT_FAILED);
    }
    if (event.revision <= 0 && stream->action.kind != TN_WATCH_DO_PROBE) {
        note_failure(self, "it answers a read without a revision");
        return pass_kind(self, TN_WATCH_GOT_FAILED);
    }
    struct tn__watch_read *latest = find_latest_read(self);
    if (stream->action.kind == TN_WATCH_DO_READ &&
        stream->client.check_begun_at > latest->begun_at) {
        *latest =
            (struct tn__watch_read){stream->client.check_begun_at, event.revision, event.cluster};
    }
    return pass_event(self, event);
}

/* A failure costs a login at most. */
static int step_refresh(struct stream_task *self)
{
    json_t *answer;
    if (step_side_request(self, &answer) == TN_PENDING) {
        return TN_PENDING;
    }
    json_decref(answer);
    plan_refresh(self);
    self->state = LISTENS;
    return TN_OK;
}

/* ---- Messages -------------------------------------------------------------------------------- */

static int step_listen(struct stream_task *self)
{
    tn_time deadline = self->stream.action.deadline;
    if (tn__clock_now() >= self->refresh_at) {
        start_side_request(self, "/livez", nullptr);
        self->state = REFRESHES;
        return TN_OK;
    }
    char *line = nullptr;
    int result = tn__http_step_line(self->node, &self->task, &line, TN_HTTP_BODY_BYTES_MAX,
                                    tn__smaller(deadline, self->refresh_at));
    if (result == TN_OK) {
        tn__watch_decoding_start(&self->decoding, line);
        self->step_bytes += self->decoding.length;
        self->state = DECODES;
    }
    if (result == TN_PENDING || result == TN_OK) {
        return result;
    }
    if (result == TN_ERROR_TIMEOUT) {
        const struct tn__watch_event silence = {.kind = TN_WATCH_GOT_SILENCE,
                                                .has_part = tn__http_body_bytes(self->node) >
                                                            self->part_bytes,
                                                .shared = *find_latest_read(self)};
        return tn__clock_now() < deadline ? TN_OK : pass_event(self, silence);
    }
    if (result == TN_ERROR_NOT_FOUND) {
        note_failure(self, "it ends the stream");
    } else {
        memcpy(self->why, self->node->why, sizeof(self->why));
    }
    return pass_kind(self, TN_WATCH_GOT_FAILED);
}

/* The line is a result, or an error that each member would give. */
static int pass_line(struct stream_task *self, json_t *line)
{
    json_t *result = json_object_get(line, "result");
    struct tn__watch_message message = tn__watch_message_of(&self->decoding, result);
    bool is_error = json_object_get(line, "error") != nullptr;
    if (message.event.kind == TN_WATCH_GOT_CHANGES) {
        message.batch = (struct tn__watch_batch *)tn__batch_new(
            TN_BATCH_CHANGES, json_incref(result), self->decoding.length,
            json_array_size(json_object_get(result, "events")));
        if (message.batch == nullptr) {
            note_shortage(self);
            return pass_kind(self, TN_WATCH_GOT_FAILED);
        }
    }
    message.event.shared = *find_latest_read(self);
    const char *why = is_error || message.event.kind == TN_WATCH_GOT_DENIED
                          ? tn__json_text(result, "cancel_reason", tn__refusal_message(line))
                          : nullptr;
    pthread_mutex_lock(&self->streams->mutex);
    struct tn__watch_action action =
        is_error ? tn__watch_stream_step(&self->stream,
                                         &(struct tn__watch_event){.kind = TN_WATCH_GOT_DENIED},
                                         tn__clock_now())
                 : tn__watch_stream_take(&self->stream, &message, tn__clock_now());
    if (action.kind == TN_WATCH_DO_CONNECT) {
        note_failure(self, "its stream is silent");
    }
    (void)follow_decisions(self, why, line);
    tn__batch_free((struct tn__batch *)message.batch);
    return TN_OK;
}

/* A line that can't be decoded may have had changes, so they are requested again. */
static int step_decoding(struct stream_task *self)
{
    json_t *line;
    int result = tn__watch_decoding_step(&self->decoding, &self->task, &line);
    if (result == TN_PENDING) {
        return result;
    }
    if (result == TN_OK && tn__verdict_of(TN_OK, 200, line) == TN_ANSWER_FINAL) {
        result = pass_line(self, line);
    } else {
        note_failure(self, tn__refusal_message(line));
        result = pass_kind(self, TN_WATCH_GOT_FAILED);
    }
    json_decref(line);
    return result;
}

/* ---- The task -------------------------------------------------------------------------------- */

static void begin_action(struct stream_task *self)
{
    switch (self->stream.action.kind) {
    case TN_WATCH_DO_CONNECT:
        close_connection(self);
        if (self->stream.action.leaves_endpoint) {
            (void)tn__caller_pass_over(&self->channel->caller);
        }
        self->state = PAUSES;
        break;
    case TN_WATCH_DO_LISTEN:
        self->part_bytes = tn__http_body_bytes(self->node);
        self->state = LISTENS;
        break;
    case TN_WATCH_DO_DELIVER:
        self->state = RESUMES;
        break;
    default:
        start_check(self);
        break;
    }
}

static int step_resume(struct stream_task *self)
{
    return self->stream.is_paused ? TN_PENDING : pass_kind(self, TN_WATCH_GOT_RESUME);
}

/* Each of these returns TN_OK if it has made progress. */
static int (*const steps[])(struct stream_task *) = {
    [RESUMES] = step_resume,       [PAUSES] = step_pause,   [CONNECTS] = step_connect,
    [EXPLAINS] = step_explanation, [LISTENS] = step_listen, [REFRESHES] = step_refresh,
    [DECODES] = step_decoding,     [CHECKS] = step_check,
};

static int step_stream(struct tn__task *task)
{
    struct stream_task *self = task->context;
    self->step_bytes = 0;
    for (uint32_t i = 0; self->stream.watchers_count > 0; i++) {
        if (i == STEP_EVENTS_MAX || self->step_bytes > STEP_BYTES_MAX) {
            return tn__task_yield(task);
        }
        if (steps[self->state](self) == TN_PENDING) {
            return TN_PENDING;
        }
    }
    return TN_OK;
}

static void set_for_stream(struct tn__caller *caller, bool is_for_stream)
{
    for (uint32_t i = 0; i < caller->nodes_count; i++) {
        caller->nodes[i].is_for_stream = is_for_stream;
    }
}

/* No watcher is left. That also holds at the loop's close, since each keeps its client open. */
static void end_stream(struct tn__task *task, int)
{
    struct stream_task *self = task->context;
    stop_connecting(self);
    stop_side_request(self);
    tn__watch_decoding_stop(&self->decoding);
    close_connection(self);
    set_for_stream(&self->channel->caller, false);
    tn__channels_return(self->channel);
    free(self);
}

bool tn__stream_task_start(struct tn__streams *streams, tn_time now)
{
    struct stream_task *self = calloc(1, sizeof(*self));
    struct tn__channel *channel = self != nullptr ? tn__channels_take(streams->channels) : nullptr;
    if (channel == nullptr) {
        free(self);
        return false;
    }
    set_for_stream(&channel->caller, true);
    self->channel = channel;
    self->streams = streams;
    tn__task_init(&self->task, streams->task.loop, step_stream, self);
    self->task.on_end = end_stream;
    tn__loop_add(&self->task);
    pthread_mutex_lock(&streams->mutex);
    tn__watch_set_open(&streams->set, &self->stream, now);
    tn__streams_unlock(streams, nullptr, nullptr);
    return true;
}

void tn__stream_task_wake(struct tn__watch_stream *stream)
{
    tn__task_wake(&((struct stream_task *)stream)->task);
}
