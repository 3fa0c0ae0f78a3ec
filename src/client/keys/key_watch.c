/* See key_watch.h. */
#define _GNU_SOURCE
#include "client/keys/key_watch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/numbers.h"
#include "client/calls/causes.h"
#include "os/clock.h"

#define RETRY_NS (100 * TN_MILLISECOND)

/* The caller frees the text. NULL: there is no memory. */
static char *make_body(const struct tn__key_watch *watch)
{
    json_t *create = tn__json_merge(
        json_pack("{s:I, s:b}", "start_revision", (json_int_t)watch->next, "progress_notify", 1),
        json_incref(watch->range));
    char *text = json_dumps(create, JSON_COMPACT);
    char *body = NULL;
    if (text != NULL && asprintf(&body, "{\"create_request\":%s}%s", text,
                                 watch->is_balanced ? "\n{\"progress_request\":{}}" : "") < 0) {
        body = NULL;
    }
    free(text);
    json_decref(create);
    return body;
}

enum attempt {
    ATTEMPT_BEGUN, /* at the current endpoint */
    ATTEMPT_DENIED,
    ATTEMPT_LATE,
    ATTEMPT_FAILED,
};

/* The server's reason, and what is wrong with the certificate if that is the cause. */
static void explain(struct tn__caller *caller, const char *reason,
                    char message[TN_CALL_MESSAGE_BYTES])
{
    snprintf(message, TN_CALL_MESSAGE_BYTES, "%.300s", reason);
    tn__caller_explain_denial(caller, reason, message);
}

static enum attempt send_request(struct tn__caller *caller, const char *body, tn_time end,
                                 char why[TN_HTTP_WHY_BYTES])
{
    const struct tn__call_request request = {
        .method = "POST", .path = "/v3/watch", .text = body, .is_stream = true, .end = end};
    struct tn__call_answer answer;
    struct tn__call_failure failure;
    if (!tn__caller_send(caller, &request, &answer, &failure)) {
        snprintf(why, TN_HTTP_WHY_BYTES, "%.450s%s", failure.why,
                 tn__call_timeout_advice(failure.is_late));
        return failure.is_late ? ATTEMPT_LATE : ATTEMPT_FAILED;
    }
    bool is_denied = answer.status == 401 || answer.status == 403;
    if (answer.status != 200) {
        char message[TN_CALL_MESSAGE_BYTES];
        const char *reason = tn__refusal_message(answer.json);
        if (is_denied) {
            explain(caller, reason, message);
        }
        snprintf(why, TN_HTTP_WHY_BYTES, "%.200s: %.300s", caller->nodes[caller->current].endpoint,
                 is_denied ? message : reason);
    }
    json_decref(answer.json);
    return answer.status == 200 ? ATTEMPT_BEGUN : is_denied ? ATTEMPT_DENIED : ATTEMPT_FAILED;
}

struct tn__http *tn__caller_begin_watch(struct tn__caller *caller, const char *body, tn_time end,
                                        char why[TN_HTTP_WHY_BYTES])
{
    return send_request(caller, body, end, why) == ATTEMPT_BEGUN ? &caller->nodes[caller->current]
                                                                 : NULL;
}

static void plan_refresh(struct tn__key_watch *watch)
{
    long ttl = watch->node != NULL ? strtol(watch->node->response.token_ttl, NULL, 10) : 0;
    watch->refresh_at = ttl > 0 ? tn__clock_now() + (tn_time)ttl * TN_SECOND / 4 : TN_TIME_NEVER;
}

static enum attempt begin(struct tn__key_watch *watch, tn_time end, char why[TN_HTTP_WHY_BYTES])
{
    char *body = make_body(watch);
    (void)snprintf(why, TN_HTTP_WHY_BYTES, "%s", body == NULL ? "out of memory" : "");
    enum attempt attempt =
        body != NULL ? send_request(watch->caller, body, end, why) : ATTEMPT_FAILED;
    watch->begun_at = tn__clock_now();
    watch->node = attempt == ATTEMPT_BEGUN ? &watch->caller->nodes[watch->caller->current] : NULL;
    watch->member[0] = '\0';
    plan_refresh(watch);
    free(body);
    return attempt;
}

/* Leave the endpoint, and go on at another one. Servers may be restarting, so try for the time of
 * a round. After a failure, `node` is NULL. */
static void go_on(struct tn__key_watch *watch)
{
    struct tn__caller *caller = watch->caller;
    tn__key_watch_disconnect(watch);
    (void)tn__caller_pass_over(caller);
    tn_time end = tn__larger(tn__clock_now(), watch->begun_at + RETRY_NS) + caller->timeout;
    tn__http_wait_begin();
    for (bool is_first = true; tn__caller_pause(caller, watch->begun_at + RETRY_NS);
         is_first = false) {
        char latest[TN_HTTP_WHY_BYTES] = "";
        bool had_time = is_first || tn__clock_now() + caller->timeout / 2 < end;
        enum attempt attempt = begin(watch, end, latest);
        /* The last attempt is late for lack of time, which must not hide why the others failed. */
        if (attempt != ATTEMPT_LATE || had_time) {
            memcpy(watch->why, latest, sizeof(latest));
        }
        if (attempt == ATTEMPT_BEGUN || attempt == ATTEMPT_DENIED || tn__clock_now() >= end) {
            break;
        }
    }
    tn__http_wait_end();
}

/* Send a request to the stream's endpoint on a second connection. Takes the reference to `request`.
 * The caller releases the answer. NULL: there is none with the status 200. */
static json_t *call_endpoint(struct tn__key_watch *watch, const char *method, const char *path,
                             json_t *request)
{
    struct tn__call_answer answer = {0};
    struct tn__http *probe = malloc(sizeof(*probe));
    bool has_answer =
        probe != NULL && tn__http_open(probe, watch->node->endpoint, &watch->caller->tls) == TN_OK;
    if (has_answer) {
        probe->token = watch->node->token;
        probe->wake = watch->node->wake;
        probe->second_wake = watch->node->second_wake;
        has_answer = tn__call_endpoint(probe, method, path, json_incref(request),
                                       tn__clock_now() + watch->caller->timeout, &answer) == TN_OK;
    }
    if (has_answer && answer.status != 200) {
        json_decref(answer.json);
        has_answer = false;
    }
    if (probe != NULL) {
        tn__http_close(probe);
    }
    free(probe);
    json_decref(request);
    return has_answer ? answer.json : NULL;
}

static const char *member_of(const json_t *response)
{
    return tn__json_text(json_object_get(response, "header"), "member_id", "");
}

/* The stream has been silent. May the watch keep it? */
static bool may_stay(struct tn__key_watch *watch)
{
    json_t *request = json_copy(watch->range);
    json_object_set_new(request, "count_only", json_true());
    json_t *count = call_endpoint(watch, "POST", "/v3/kv/range", request);
    if (count == NULL) {
        return false;
    }
    bool may_lack_events =
        strcmp(member_of(count), watch->member) != 0 && tn__json_revision(count) >= watch->next;
    json_decref(count);
    if (may_lack_events && !watch->is_balanced) { /* etcd does not have this path */
        json_t *serving = call_endpoint(watch, "GET", "/serving?exclude=NOSPACE", NULL);
        watch->is_balanced = serving != NULL;
        json_decref(serving);
    }
    return !may_lack_events || !watch->is_balanced;
}

/* Wait for the next line, and keep the login fresh meanwhile. */
static int read_line(struct tn__key_watch *watch, char **line, tn_time deadline)
{
    int result;
    do {
        if (tn__clock_now() >= watch->refresh_at) {
            /* A failure costs a login at most. */
            json_decref(call_endpoint(watch, "GET", "/livez", NULL));
            plan_refresh(watch);
        }
        result = tn__http_long_line(watch->node, line, tn__smaller(deadline, watch->refresh_at));
    } while (result == TN_ERROR_TIMEOUT && tn__clock_now() < deadline);
    return result;
}

static void pass_revision(struct tn__key_watch *watch, int64_t revision)
{
    if (revision >= watch->next && revision < INT64_MAX) {
        watch->next = revision + 1;
    }
}

/* Move `next` past a message. False: the message has nothing for the host. */
static bool advance(struct tn__key_watch *watch, const json_t *message)
{
    const json_t *result = json_object_get(message, "result");
    const json_t *events = json_object_get(result, "events");
    size_t count = json_array_size(events);
    if (json_object_get(message, "error") != NULL || tn__json_flag(result, "canceled")) {
        return true;
    }
    (void)snprintf(watch->member, sizeof(watch->member), "%s", member_of(result));
    for (size_t i = 0; i < count; i++) {
        const json_t *pair = json_object_get(json_array_get(events, i), "kv");
        pass_revision(watch, tn__json_integer(pair, "mod_revision"));
    }
    /* A progress notice follows all changes up to its revision. "created" precedes them. */
    if (count == 0 && (watch->next == 0 || !tn__json_flag(result, "created"))) {
        pass_revision(watch, tn__json_revision(result));
    }
    return count > 0;
}

json_t *tn__key_watch_read(struct tn__key_watch *watch)
{
    if (watch->node == NULL) {
        (void)begin(watch, tn__clock_now() + watch->caller->timeout, watch->why);
    }
    while (watch->node != NULL) {
        char *line = NULL;
        tn_time silence = tn__clock_now() + watch->silence_ns;
        int result = read_line(watch, &line, tn__smaller(watch->end, silence));
        if (result == TN_OK) {
            json_t *message = json_loads(line, 0, NULL);
            free(line);
            /* A line that can't be parsed may have had events, so they are requested again. */
            if (message == NULL || tn__verdict_of(TN_OK, 200, message) != TN_ANSWER_FINAL) {
                go_on(watch);
            } else if (advance(watch, message)) {
                return message;
            }
            json_decref(message);
        } else if (result == TN_ERROR_CANCELLED || tn__clock_now() >= watch->end) {
            break;
        } else if (result != TN_ERROR_TIMEOUT || !may_stay(watch)) {
            go_on(watch);
        }
    }
    return NULL;
}

void tn__key_watch_disconnect(struct tn__key_watch *watch)
{
    if (watch->node != NULL) {
        tn__http_disconnect(watch->node);
        watch->node = NULL;
    }
}

void tn__key_watch_explain_end(const struct tn__key_watch *watch, const json_t *result,
                               char message[TN_CALL_MESSAGE_BYTES])
{
    explain(watch->caller, tn__json_text(result, "cancel_reason", "it gives no reason"), message);
}
