/* history: list the stored changes of keys, with their revisions.
 *
 * etcd's API has the history only as a watch, which has no end. The list is complete when a change
 * of the present revision arrives, or the answer to a progress request. tenured sends that answer
 * after the last change. Old etcd sends it at once (etcd issue 15220), so it is not asked. Later
 * etcd drops the request of a watcher that is behind (etcd pull request 17557). At both, the list
 * ends after a quiet time. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/tenure/calls/tool_store.h"
#include "os/clock.h"

/* A revision with more changes is summed up in one line. */
#define LISTED_MAX 10

struct history {
    struct tn__tool *tool;
    json_t *range;
    int64_t first; /* revision at which the watch starts */
    int64_t last;  /* revision of the store when the command began */
    bool is_complete;
    bool is_compacted; /* the watch has to start again, at the new `first` */
    /* The revision whose changes are arriving. They may take several messages. */
    int64_t revision; /* 0: no change has arrived */
    int64_t puts;
    int64_t deletions;
    json_t *events[LISTED_MAX]; /* its first ones, owned */
};

static bool is_deletion(const json_t *event)
{
    return strcmp(tn__tool_text(event, "type", "PUT"), "DELETE") == 0;
}

/* Print the changes of one revision, and release them. */
static void print_revision(struct history *history)
{
    int64_t count = history->puts + history->deletions;
    int64_t kept = count < LISTED_MAX ? count : LISTED_MAX;
    if (count > 0 && history->tool->json) {
        json_t *events = json_array();
        for (int64_t i = 0; i < kept; i++) {
            json_array_append(events, history->events[i]);
        }
        tn__tool_print(json_pack("{s:I, s:I, s:I, s:o}", "revision", (json_int_t)history->revision,
                                 "puts", (json_int_t)history->puts, "deletions",
                                 (json_int_t)history->deletions, "events", events));
    } else if (count > LISTED_MAX) {
        printf("%" PRId64 "\tmany\t%" PRId64 " put, %" PRId64 " deleted, the first is ",
               history->revision, history->puts, history->deletions);
        tn__tool_print_pair(json_object_get(history->events[0], "kv"), false);
    } else {
        for (int64_t i = 0; i < count; i++) {
            bool is_deleted = is_deletion(history->events[i]);
            printf("%" PRId64 "\t%s\t", history->revision, is_deleted ? "del" : "put");
            tn__tool_print_pair(json_object_get(history->events[i], "kv"), !is_deleted);
        }
    }
    for (int64_t i = 0; i < kept; i++) {
        json_decref(history->events[i]);
    }
    history->puts = 0;
    history->deletions = 0;
}

static void add_events(struct history *history, const json_t *result)
{
    json_t *event;
    size_t i;
    json_array_foreach(json_object_get(result, "events"), i, event)
    {
        int64_t revision = tn__tool_integer(json_object_get(event, "kv"), "mod_revision");
        if (revision != history->revision) {
            print_revision(history);
        }
        if (revision > history->last) {
            history->is_complete = true;
            return;
        }
        history->revision = revision;
        if (history->puts + history->deletions < LISTED_MAX) {
            history->events[history->puts + history->deletions] = json_incref(event);
        }
        *(is_deletion(event) ? &history->deletions : &history->puts) += 1;
    }
    if (!tn__tool_flag(result, "fragment")) {
        print_revision(history);
        history->is_complete = history->revision == history->last;
    }
}

static int handle_message(struct history *history, const json_t *message)
{
    const json_t *result = json_object_get(message, "result");
    int64_t compacted = tn__tool_integer(result, "compact_revision");
    if (json_object_get(message, "error") != NULL) {
        return tn__tool_store_refused(history->tool,
                                      json_incref(json_object_get(message, "error")));
    }
    if (compacted > history->first && history->revision == 0) {
        history->first = compacted;
        history->is_compacted = true;
    } else if (result == NULL || tn__tool_flag(result, "canceled")) {
        return tn__tool_fail(history->tool, TN_CMD_FAILED, "canceled",
                             "the list is incomplete: %.300s. Repeat the command",
                             compacted > 0 ? "the store was compacted meanwhile"
                                           : tn__tool_text(result, "cancel_reason",
                                                           "the server has ended the watch"));
    } else if (json_array_size(json_object_get(result, "events")) > 0) {
        add_events(history, result);
    } else if (!tn__tool_flag(result, "created")) { /* progress */
        history->is_complete =
            tn__tool_integer(json_object_get(result, "header"), "revision") >= history->last;
    }
    return TN_CMD_DONE;
}

/* Does the current endpoint answer a progress request only after all changes? The repairs of etcd
 * are complete in 3.4.31 and 3.5.13. */
static bool has_ordered_progress(struct tn__tool *tool)
{
    struct tn__tool_answer answer;
    long numbers[3] = {0};
    (void)tn__tool_call_node(&tool->nodes[tool->current], "GET", "/version", NULL,
                             tn__clock_now() + tool->timeout, &answer);
    const char *text = tn__tool_text(answer.json, "etcdserver", "");
    for (size_t i = 0; i < 3; i++) {
        char *end = NULL;
        numbers[i] = strtol(text, &end, 10);
        text = end + (*end == '.');
    }
    json_decref(answer.json);
    return numbers[0] > 3 ||
           (numbers[0] == 3 && (numbers[1] > 5 || (numbers[1] == 5 && numbers[2] >= 13) ||
                                (numbers[1] == 4 && numbers[2] >= 31)));
}

/* The requests of the watch, to be freed. NULL: out of memory. */
static char *make_body(const struct history *history, bool wants_progress)
{
    static const char progress[] = "\n{\"progress_request\":{}}";
    json_t *create = json_copy(history->range);
    json_object_set_new(create, "start_revision", json_integer((json_int_t)history->first));
    json_object_set_new(create, "fragment", json_true());
    json_t *request = json_pack("{s:o}", "create_request", create);
    char *text = json_dumps(request, JSON_COMPACT);
    size_t size = text == NULL ? 0 : strlen(text) + sizeof(progress);
    char *body = text == NULL ? NULL : malloc(size);
    if (body != NULL) {
        snprintf(body, size, "%s%s", text, wants_progress ? progress : "");
    }
    free(text);
    json_decref(request);
    return body;
}

/* Read one watch, until the list is complete, its start is compacted, or the server is quiet. */
static int read_watch(struct history *history)
{
    struct tn__tool *tool = history->tool;
    char why[TN_HTTP_WHY_BYTES] = "out of memory";
    char *body = make_body(history, has_ordered_progress(tool));
    struct tn__http *node =
        body == NULL ? NULL
                     : tn__tool_begin_watch(tool, body, tn__clock_now() + tool->timeout, why);
    free(body);
    if (node == NULL) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s", why);
    }
    int status = TN_CMD_DONE;
    history->is_compacted = false;
    while (status == TN_CMD_DONE && !history->is_complete && !history->is_compacted) {
        char *line = NULL;
        int result = tn__http_long_line(node, &line, tn__clock_now() + tool->timeout);
        bool is_within_revision = node->line_bytes > 0 || history->puts + history->deletions > 0;
        if (result == TN_ERROR_TIMEOUT && !is_within_revision) {
            break;
        }
        if (result != TN_OK) {
            bool is_late = result == TN_ERROR_TIMEOUT;
            status = tn__tool_fail(
                tool, is_late ? TN_TOOL_TIMEOUT : TN_CMD_FAILED,
                is_late ? "timeout" : "unreachable", "the list is incomplete: %s%s",
                result == TN_ERROR_NOT_FOUND ? "the server has ended the watch" : node->why,
                tn__tool_timeout_advice(is_late));
            break;
        }
        json_t *message = json_loads(line, 0, NULL);
        free(line);
        status = handle_message(history, message);
        json_decref(message);
        fflush(stdout);
    }
    tn__http_disconnect(node);
    return status;
}

static int list(struct history *history)
{
    struct tn__tool *tool = history->tool;
    struct tn__tool_answer answer;
    json_t *request = json_copy(history->range); /* all of it, to check the permission */
    json_object_set_new(request, "count_only", json_true());
    int status = tn__tool_ask(tool, "/v3/kv/range", request, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    history->last = tn__tool_integer(json_object_get(answer.json, "header"), "revision");
    json_decref(answer.json);
    if (history->first > history->last) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "future",
                             "the store is only at revision %" PRId64 ": give an earlier --rev",
                             history->last);
    }
    status = read_watch(history);
    while (status == TN_CMD_DONE && history->is_compacted) {
        tn__cmd_print(stderr,
                      "tenure: the history begins at revision %" PRId64
                      ". Earlier changes are compacted\n",
                      history->first);
        status = read_watch(history);
    }
    if (status == TN_CMD_DONE && !history->is_complete) {
        tn__cmd_print(stderr,
                      "tenure: the server has not confirmed the end of the list, and was "
                      "quiet for the time of --timeout. If changes are missing, raise it\n");
    }
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:s, s:I, s:I, s:b}", "event", "end", "first",
                                 (json_int_t)history->first, "last", (json_int_t)history->last,
                                 "confirmed", history->is_complete));
    }
    return status;
}

int tn__tool_history(struct tn__tool *tool)
{
    const char *key = tool->options.arguments[0];
    int64_t first = (int64_t)tn__flag_number(&tool->options, "rev");
    struct history history = {
        .tool = tool,
        .range = tn__tool_range(key, strlen(key), tn__flag_switch(&tool->options, "prefix")),
        .first = first != 0 ? first : 1,
    };
    int status = list(&history);
    for (int64_t i = 0; i < history.puts + history.deletions && i < LISTED_MAX; i++) {
        json_decref(history.events[i]); /* of a revision that a failure has cut */
    }
    json_decref(history.range);
    return status;
}
