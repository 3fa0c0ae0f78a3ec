/* watch: print the changes of keys, from a revision on, through any endpoint.
 *
 * A watch outlives its connection. `next` is the first revision that has not been printed. All
 * changes of one revision come in one message, so after a cut the next endpoint begins at `next`,
 * and no change is lost or printed twice.
 *
 * A server may be silent for as long as nothing changes. After SILENCE_NS the watch therefore reads
 * the key at the same server, through a second connection. A server that hangs, or that has lost
 * the majority, does not answer, and the next one is tried. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cmd/tenure/calls/tool_store.h"
#include "os/clock.h"

#define SILENCE_NS (10 * TN_SECOND)

struct watch {
    struct tn__tool *tool;
    json_t *range;         /* the key, or all that begin with it */
    int64_t next;          /* revision; 0: not known yet, begin with the next change */
    tn_time end;           /* of --duration */
    struct tn__http *node; /* of the connection; NULL: none */
};

static json_t *make_request(const struct watch *watch)
{
    json_t *create = json_copy(watch->range);
    json_object_set_new(create, "start_revision", json_integer((json_int_t)watch->next));
    return json_pack("{s:o}", "create_request", create);
}

struct tn__http *tn__tool_begin_watch(struct tn__tool *tool, const char *body, tn_time end,
                                      char why[TN_HTTP_WHY_BYTES])
{
    const struct tn__tool_request request = {
        .method = "POST", .path = "/v3/watch", .text = body, .is_stream = true, .end = end};
    struct tn__tool_answer answer;
    struct tn__tool_failure failure;
    bool is_answered = tn__tool_send(tool, &request, &answer, &failure);
    struct tn__http *node = &tool->nodes[tool->current];
    if (!is_answered) {
        snprintf(why, TN_HTTP_WHY_BYTES, "%.450s%s", failure.why,
                 tn__tool_timeout_advice(failure.is_late));
    } else if (answer.status != 200) {
        snprintf(why, TN_HTTP_WHY_BYTES, "%.200s: %.250s", node->endpoint,
                 tn__refusal_message(answer.json));
    }
    json_decref(answer.json);
    return answer.status == 200 ? node : NULL;
}

/* False: `why`. */
static bool begin(struct watch *watch, tn_time end, char why[TN_HTTP_WHY_BYTES])
{
    json_t *request = make_request(watch);
    char *body = json_dumps(request, JSON_COMPACT);
    json_decref(request);
    watch->node = tn__tool_begin_watch(watch->tool, body, end, why);
    free(body);
    return watch->node != NULL;
}

/* Leave the endpoint, and go on at another one. Servers may be restarting, so try for the time of
 * --timeout. */
static bool go_on(struct watch *watch, char why[TN_HTTP_WHY_BYTES])
{
    const struct timespec pause = {.tv_nsec = 100 * (long)TN_MILLISECOND};
    tn_time end = tn__clock_now() + watch->tool->timeout;
    tn__http_disconnect(watch->node);
    watch->node = NULL;
    tn__tool_pass_over(watch->tool);
    while (!begin(watch, end, why)) {
        if (tn__clock_now() >= end) {
            return false;
        }
        nanosleep(&pause, NULL);
    }
    return true;
}

/* Does a server that sends nothing still serve reads? */
static bool is_serving(struct watch *watch)
{
    struct tn__tool_answer answer;
    struct tn__http *probe = malloc(sizeof(*probe));
    json_t *request = json_copy(watch->range);
    json_object_set_new(request, "count_only", json_true());
    bool serves =
        probe != NULL && tn__http_open(probe, watch->node->endpoint, &watch->tool->tls) == TN_OK;
    if (serves) {
        probe->token = watch->node->token;
        serves = tn__tool_call_node(probe, "POST", "/v3/kv/range", json_incref(request),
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

/* Print a message and note how far it goes. A status other than TN_CMD_DONE ends the watch. */
static int take(struct watch *watch, json_t *message)
{
    json_t *result = json_object_get(message, "result");
    const json_t *events = json_object_get(result, "events");
    const json_t *event;
    size_t i;
    int status = TN_CMD_DONE;
    if (json_object_get(message, "error") != NULL) {
        status =
            tn__tool_store_refused(watch->tool, json_incref(json_object_get(message, "error")));
    } else if (tn__tool_flag(result, "canceled")) {
        int64_t compacted = tn__tool_integer(result, "compact_revision");
        status = tn__tool_fail(watch->tool, TN_CMD_FAILED, "canceled",
                               compacted > 0
                                   ? "changes before revision %lld are no longer stored. Read the "
                                     "keys again, and watch from there"
                                   : "the server has ended the watch at revision %lld",
                               (long long)(compacted > 0 ? compacted : watch->next));
    } else if (json_array_size(events) > 0) {
        print_events(watch, result);
        json_array_foreach(events, i, event)
        {
            int64_t revision = tn__tool_integer(json_object_get(event, "kv"), "mod_revision");
            watch->next = revision >= watch->next ? revision + 1 : watch->next;
        }
    } else if (watch->next == 0) {
        watch->next = tn__tool_integer(json_object_get(result, "header"), "revision") + 1;
    }
    return status;
}

static int follow(struct watch *watch)
{
    char why[TN_HTTP_WHY_BYTES] = "";
    int status = TN_CMD_DONE;
    bool begun = begin(watch, tn__clock_now() + watch->tool->timeout, why);
    while (begun && status == TN_CMD_DONE) {
        char *line = NULL;
        tn_time silence = tn__clock_now() + SILENCE_NS;
        int result =
            tn__http_long_line(watch->node, &line, watch->end < silence ? watch->end : silence);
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
