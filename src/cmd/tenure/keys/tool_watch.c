/* watch: print the changes of keys, from a revision on, through any endpoint.
 *
 * A watch outlives its connection. `next` is the first revision that has not been printed. All
 * changes of one revision come in one message, so after a cut the next endpoint begins at `next`,
 * and no change is lost or printed twice. Progress notices move `next` while the keys are quiet.
 * Otherwise a compaction would pass it, and the next endpoint would refuse the watch.
 *
 * A server may be silent for as long as nothing changes. After SILENCE_NS the watch therefore reads
 * the key at the same server, through a second connection. A server that hangs, or that has lost
 * the majority, does not answer, and the next one is tried.
 *
 * A stream gets no fresh auth token. So a watch with a login also sends a request four times within
 * a token's time, whose answer may have one. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/numbers.h"
#include "cmd/tenure/calls/tool_store.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "os/clock.h"

#define SILENCE_NS (10 * TN_SECOND)

struct watch {
    struct tn__tool *tool;
    json_t *range;         /* the key, or all that begin with it */
    int64_t next;          /* revision; 0: not known yet, begin with the next change */
    tn_time end;           /* of --duration */
    struct tn__http *node; /* of the connection; NULL: none */
    tn_time refresh_at;    /* of the next request for a fresh token; TN_TIME_NEVER: none */
};

static json_t *make_request(const struct watch *watch)
{
    json_t *create = json_copy(watch->range);
    json_object_set_new(create, "start_revision", json_integer((json_int_t)watch->next));
    json_object_set_new(create, "progress_notify", json_true());
    return json_pack("{s:o}", "create_request", create);
}

enum attempt {
    ATTEMPT_BEGUN, /* at the current endpoint */
    ATTEMPT_DENIED,
    ATTEMPT_LATE,
    ATTEMPT_FAILED,
};

/* The server's reason, and what is wrong with the certificate if that is the cause. */
static void explain(struct tn__tool *tool, const char *reason, char message[TN_TOOL_MESSAGE_BYTES])
{
    snprintf(message, TN_TOOL_MESSAGE_BYTES, "%.300s", reason);
    tn__tool_explain_denial(tool, reason, message);
}

static enum attempt send_request(struct tn__tool *tool, const char *body, tn_time end,
                                 char why[TN_HTTP_WHY_BYTES])
{
    const struct tn__tool_request request = {
        .method = "POST", .path = "/v3/watch", .text = body, .is_stream = true, .end = end};
    struct tn__tool_answer answer;
    struct tn__tool_failure failure;
    if (!tn__tool_send(tool, &request, &answer, &failure)) {
        snprintf(why, TN_HTTP_WHY_BYTES, "%.450s%s", failure.why,
                 tn__tool_timeout_advice(failure.is_late));
        return failure.is_late ? ATTEMPT_LATE : ATTEMPT_FAILED;
    }
    bool is_denied = answer.status == 401 || answer.status == 403;
    if (answer.status != 200) {
        char message[TN_TOOL_MESSAGE_BYTES];
        const char *reason = tn__refusal_message(answer.json);
        if (is_denied) {
            explain(tool, reason, message);
        }
        snprintf(why, TN_HTTP_WHY_BYTES, "%.200s: %.300s", tool->nodes[tool->current].endpoint,
                 is_denied ? message : reason);
    }
    json_decref(answer.json);
    return answer.status == 200 ? ATTEMPT_BEGUN : is_denied ? ATTEMPT_DENIED : ATTEMPT_FAILED;
}

struct tn__http *tn__tool_begin_watch(struct tn__tool *tool, const char *body, tn_time end,
                                      char why[TN_HTTP_WHY_BYTES])
{
    return send_request(tool, body, end, why) == ATTEMPT_BEGUN ? &tool->nodes[tool->current] : NULL;
}

static void plan_refresh(struct watch *watch)
{
    long ttl = watch->node != NULL ? strtol(watch->node->response.token_ttl, NULL, 10) : 0;
    watch->refresh_at = ttl > 0 ? tn__clock_now() + (tn_time)ttl * TN_SECOND / 4 : TN_TIME_NEVER;
}

static enum attempt begin(struct watch *watch, tn_time end, char why[TN_HTTP_WHY_BYTES])
{
    json_t *request = make_request(watch);
    char *body = json_dumps(request, JSON_COMPACT);
    json_decref(request);
    enum attempt attempt = send_request(watch->tool, body, end, why);
    watch->node = attempt == ATTEMPT_BEGUN ? &watch->tool->nodes[watch->tool->current] : NULL;
    plan_refresh(watch);
    free(body);
    return attempt;
}

/* Leave the endpoint, and go on at another one. Servers may be restarting, so try for the time of
 * --timeout. False: `why`. */
static bool go_on(struct watch *watch, char why[TN_HTTP_WHY_BYTES])
{
    const struct timespec pause = {.tv_nsec = 100 * (long)TN_MILLISECOND};
    tn_time end = tn__clock_now() + watch->tool->timeout;
    tn__http_disconnect(watch->node);
    (void)tn__tool_pass_over(watch->tool);
    tn__waiting_begin();
    for (bool had_time = true;; had_time = tn__clock_now() + watch->tool->timeout / 2 < end) {
        char latest[TN_HTTP_WHY_BYTES] = "";
        enum attempt attempt = begin(watch, end, latest);
        /* The last attempt is late for lack of time, which must not hide why the others failed. */
        if (attempt != ATTEMPT_LATE || had_time) {
            memcpy(why, latest, sizeof(latest));
        }
        if (attempt == ATTEMPT_BEGUN || attempt == ATTEMPT_DENIED || tn__clock_now() >= end) {
            tn__waiting_end();
            return attempt == ATTEMPT_BEGUN;
        }
        nanosleep(&pause, NULL);
    }
}

/* Does the server answer this request on a second connection? Takes the reference to `request`. */
static bool answers(struct watch *watch, const char *method, const char *path, json_t *request)
{
    struct tn__tool_answer answer;
    struct tn__http *probe = malloc(sizeof(*probe));
    bool serves =
        probe != NULL && tn__http_open(probe, watch->node->endpoint, &watch->tool->tls) == TN_OK;
    if (serves) {
        probe->token = watch->node->token;
        serves = tn__tool_call_node(probe, method, path, json_incref(request),
                                    tn__clock_now() + watch->tool->timeout, &answer) == TN_OK;
    }
    if (serves) {
        serves = answer.status == 200;
        json_decref(answer.json);
    }
    if (probe != NULL) {
        tn__http_close(probe);
    }
    free(probe);
    json_decref(request);
    return serves;
}

/* Does a server that sends nothing still serve reads? */
static bool is_serving(struct watch *watch)
{
    json_t *request = json_copy(watch->range);
    json_object_set_new(request, "count_only", json_true());
    return answers(watch, "POST", "/v3/kv/range", request);
}

/* Wait for the next line, and keep the login fresh meanwhile. */
static int read_line(struct watch *watch, char **line, tn_time deadline)
{
    int result;
    do {
        if (tn__clock_now() >= watch->refresh_at) {
            (void)answers(watch, "GET", "/livez", NULL); /* a failure costs a login at most */
            plan_refresh(watch);
        }
        result = tn__http_long_line(watch->node, line, tn__smaller(deadline, watch->refresh_at));
    } while (result == TN_ERROR_TIMEOUT && tn__clock_now() < deadline);
    return result;
}

static void print_events(const struct watch *watch, json_t *result)
{
    const json_t *events = json_object_get(result, "events");
    const json_t *event;
    size_t i;
    if (watch->tool->json) {
        tn__tool_print(json_incref(result));
        return;
    }
    json_array_foreach(events, i, event)
    {
        bool deleted = strcmp(tn__tool_text(event, "type", "PUT"), "DELETE") == 0;
        printf("%s\t", deleted ? "del" : "put");
        tn__tool_print_pair(json_object_get(event, "kv"), !deleted);
    }
    fflush(stdout);
}

static int complain_of_end(const struct watch *watch, const json_t *result)
{
    char message[TN_TOOL_MESSAGE_BYTES];
    long long compacted = tn__tool_integer(result, "compact_revision");
    if (compacted > 0) {
        return tn__tool_fail(watch->tool, TN_CMD_FAILED, "canceled",
                             "changes before revision %lld are no longer stored. Read the keys "
                             "again, and watch from there",
                             compacted);
    }
    explain(watch->tool, tn__tool_text(result, "cancel_reason", "it gives no reason"), message);
    return tn__tool_fail(watch->tool, TN_CMD_FAILED, "canceled",
                         "the server has ended the watch at revision %lld: %s",
                         (long long)watch->next, message);
}

/* Print a message and note how far it goes. A status other than TN_CMD_DONE ends the watch. */
static int take(struct watch *watch, json_t *message)
{
    json_t *result = json_object_get(message, "result");
    const json_t *events = json_object_get(result, "events");
    const json_t *event;
    size_t i;
    int status = TN_CMD_DONE;
    if (json_object_get(message, "error") != NULL) {
        status = tn__tool_store_refused(watch->tool, "/v3/watch",
                                        json_incref(json_object_get(message, "error")));
    } else if (tn__tool_flag(result, "canceled")) {
        status = complain_of_end(watch, result);
    } else if (json_array_size(events) > 0) {
        print_events(watch, result);
        json_array_foreach(events, i, event)
        {
            int64_t revision = tn__tool_integer(json_object_get(event, "kv"), "mod_revision");
            watch->next = revision >= watch->next ? revision + 1 : watch->next;
        }
    } else if (watch->next == 0 || !tn__tool_flag(result, "created")) {
        /* A progress notice follows all changes up to its revision. "created" precedes them. */
        int64_t revision = tn__tool_integer(json_object_get(result, "header"), "revision");
        watch->next = revision >= watch->next ? revision + 1 : watch->next;
    }
    return status;
}

static int follow(struct watch *watch)
{
    char why[TN_HTTP_WHY_BYTES] = "";
    int status = TN_CMD_DONE;
    bool begun = begin(watch, tn__clock_now() + watch->tool->timeout, why) == ATTEMPT_BEGUN;
    while (begun && status == TN_CMD_DONE) {
        char *line = NULL;
        tn_time silence = tn__clock_now() + SILENCE_NS;
        int result = read_line(watch, &line, tn__smaller(watch->end, silence));
        if (result == TN_OK) {
            json_t *message = json_loads(line, 0, NULL);
            free(line);
            if (tn__verdict_of(TN_OK, 200, message) != TN_ANSWER_FINAL) {
                begun = go_on(watch, why);
            } else {
                status = take(watch, message);
            }
            json_decref(message);
        } else if (tn__clock_now() >= watch->end) {
            return TN_CMD_DONE;
        } else if (result != TN_ERROR_TIMEOUT || !is_serving(watch)) {
            begun = go_on(watch, why);
        }
    }
    return begun || tn__clock_now() >= watch->end
               ? status
               : tn__tool_fail(watch->tool, TN_CMD_FAILED, "unreachable", "%s", why);
}

int tn__tool_watch(struct tn__tool *tool)
{
    const struct tn__flags *options = &tool->options;
    const char *key = options->arguments[0];
    struct watch watch = {
        .tool = tool,
        .range = tn__tool_range(key, strlen(key), tn__flag_switch(options, "prefix")),
        .next = (int64_t)tn__flag_number(options, "rev"),
        .end = tn__flag_given(options, "duration")
                   ? tn__clock_now() + tn__flag_duration(options, "duration")
                   : TN_TIME_NEVER,
    };
    int status = follow(&watch);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:s}", "event", "end"));
    }
    json_decref(watch.range);
    return status;
}
