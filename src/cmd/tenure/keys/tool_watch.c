/* watch: print the changes of keys, from a revision on. The watch is that of tenure/client.h.
 *
 * With --list, that revision follows the one at which the keys were listed. Whenever changes are
 * lost, a new list begins, which replaces all earlier output. So a list that a compaction overtakes
 * needs no end. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/numbers.h"
#include "client/calls/causes.h"
#include "client/keys/watch_messages.h"
#include "client/public/watch_task.h"
#include "cmd/tenure/calls/tool_output.h"
#include "cmd/tenure/calls/tool_store.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "common/os/clock.h"

#define SILENCE_NS_MAX (10 * TN_SECOND)

/* On a terminal, the command finds out this often whether the watch waits for a server. */
constexpr tn_time REPORT_NS = 200 * TN_MILLISECOND;

/* ---- The output ------------------------------------------------------------------------------ */

/* False: out of memory. */
static bool print_events(const struct tn__tool *tool, json_t *result, bool is_list)
{
    const json_t *events = json_object_get(result, "events");
    json_t *event;
    size_t i;
    if (tool->json) {
        const struct tn__watch_changes changes = tn__watch_changes_of(events);
        json_array_foreach(events, i, event)
        {
            if ((is_list || tn__watch_changes_have_more(&changes, i)) &&
                json_object_set_new(event, "more", json_true()) != 0) {
                return false;
            }
        }
        tn__tool_print(json_incref(result));
        return true;
    }
    json_array_foreach(events, i, event)
    {
        bool deleted = strcmp(tn__json_text(event, "type", "PUT"), "DELETE") == 0;
        printf("%s\t", deleted ? "del" : "put");
        tn__tool_print_pair(json_object_get(event, "kv"), !deleted);
    }
    tn__output_flush();
    return true;
}

static void print_mark(const struct tn__tool *tool, const char *mark, int64_t revision)
{
    if (tool->json) {
        tn__tool_print(json_pack("{s:s, s:o}", "event", mark, "revision",
                                 json_sprintf("%lld", (long long)revision)));
    } else {
        printf("%s\t%lld\n", mark, (long long)revision);
        tn__output_flush();
    }
}

/* Print the pairs of a page as a watch's message that puts them. False: out of memory. */
static bool print_page(const struct tn__tool *tool, const json_t *page)
{
    const json_t *pairs = json_object_get(page, "kvs");
    json_t *result = json_pack("{s:O*, s:[]}", "header", json_object_get(page, "header"), "events");
    json_t *events = json_object_get(result, "events");
    bool is_whole = result != NULL;
    for (size_t i = 0; i < json_array_size(pairs) && is_whole; i++) {
        json_t *event = json_pack("{s:O}", "kv", json_array_get(pairs, i));
        is_whole = json_array_append_new(events, event) == 0;
    }
    is_whole = is_whole && print_events(tool, result, true);
    json_decref(result);
    return is_whole;
}

/* The client has one watch, so no stream merges, and no batch repeats a change. */
static bool print_batch(const struct tn__tool *tool, const struct tn__batch *batch)
{
    if (batch->json == nullptr) {
        print_mark(tool, batch->kind == TN_BATCH_LIST_END ? "list-end" : "list-begin",
                   batch->revision);
        return true;
    }
    return batch->kind == TN_BATCH_PAGE ? print_page(tool, batch->json)
                                        : print_events(tool, batch->json, false);
}

/* ---- The watch ------------------------------------------------------------------------------- */

/* The watch has ended, so its task changes nothing any more. */
static int complain(struct tn__tool *tool, const struct tn_watch *watch, int error, const char *why)
{
    const struct tn__watcher *watcher = &watch->subscriber.watcher;
    json_t *stream_error = json_object_get(watch->refusal, "error");
    if (error == TN_ERROR_COMPACTED) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "canceled",
                             "%s. Read the keys again, and watch from there", why);
    }
    if (watcher->end == TN_WATCHER_REFUSED && stream_error != nullptr) {
        return tn__tool_store_refused(tool, "/v3/watch", json_incref(stream_error));
    }
    if (watcher->end == TN_WATCHER_REFUSED) {
        char reason[TN_CALL_MESSAGE_BYTES];
        (void)snprintf(reason, sizeof(reason), "%.300s", why);
        tn__caller_explain_denial(&tool->caller, why, reason);
        return tn__tool_fail(tool, TN_CMD_FAILED, "canceled",
                             "the server has ended the watch at revision %lld: %s",
                             (long long)watcher->next, reason);
    }
    if (watch->refusal != nullptr) {
        return tn__tool_store_refused(tool, "/v3/kv/range", json_incref(watch->refusal));
    }
    return tn__tool_fail(tool, TN_CMD_FAILED,
                         error == TN_ERROR_NO_MEMORY ? "memory"
                         : error == TN_ERROR_TIMEOUT ? "unreachable"
                                                     : "refused",
                         "%s", why);
}

/* `*batch` is NULL, and stays so if `end` comes. */
static int await_batch(struct tn__tool *tool, struct tn_watch *watch, tn_time end,
                       const struct tn__batch **batch, struct tn__why why)
{
    struct tn__caller *caller = &tool->caller;
    bool waits = false;
    int error = TN_OK;
    while (error == TN_OK && tn__clock_now() < end) {
        tn_time left_ns = tn__client_time_left(end);
        bool is_reported = tn__waiting_is_reported();
        error = tn__watch_next_batch(watch, is_reported ? tn__smaller(left_ns, REPORT_NS) : left_ns,
                                     batch, why);
        if (*batch != nullptr) {
            break;
        }
        caller->current = tn__pool_choice(caller->tls.pool).current;
        bool has_waited = waits;
        waits = is_reported && tn__watch_is_connecting(watch);
        if (waits) {
            tn__waiting_begin_at(&caller->nodes[caller->current]);
        }
        if (has_waited) {
            tn__waiting_end();
        }
    }
    if (waits) {
        tn__waiting_end();
    }
    return error;
}

static int follow(struct tn__tool *tool, struct tn_watch *watch, tn_time end)
{
    char why[TN_CALL_MESSAGE_BYTES];
    for (;;) {
        const struct tn__batch *batch = nullptr;
        int error = await_batch(tool, watch, end, &batch, tn__why_begin(why, sizeof(why)));
        if (error == TN_ERROR_COMPACTED && !watch->options.skips_list) {
            tn__caller_warn(&tool->caller, "%s; listing the keys anew", why);
        } else if (error != TN_OK || batch == nullptr) {
            return error != TN_OK ? complain(tool, watch, error, why) : TN_CMD_DONE;
        } else if (!print_batch(tool, batch)) {
            return tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
        }
    }
}

int tn__tool_watch(struct tn__tool *tool)
{
    const struct tn__flags *options = &tool->options;
    bool lists = tn__flag_switch(options, "list");
    if (lists && tn__flag_given(options, "rev")) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--list begins with the present keys, and --rev with the changes of a "
                             "revision: leave one of them out");
    }
    if (options->arguments[0][0] == '\0' && !tn__flag_switch(options, "prefix")) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "the key is empty: give a key, or add --prefix to watch all keys");
    }
    tn__output_begin_stream();
    tool->has_no_timeout_status = true; /* scripts start a watch again after status 1 */
    int status = tn__tool_login(tool, "user");
    if (status != TN_CMD_DONE) {
        return status;
    }
    const struct tn_operation operation = {.key = options->arguments[0],
                                           .is_prefix = tn__flag_switch(options, "prefix"),
                                           .revision = (int64_t)tn__flag_number(options, "rev")};
    const struct tn__watch_options kind = {.skips_list = !lists, .gives_up = true};
    tn_time end = tn__flag_given(options, "duration")
                      ? tn__clock_now() + tn__flag_duration(options, "duration")
                      : TN_TIME_NEVER;
    char text[TN_CALL_MESSAGE_BYTES];
    struct tn__why why = tn__why_begin(text, sizeof(text));
    struct tn_client *client = nullptr;
    struct tn_watch *watch = nullptr;
    int error = tn__client_open_beside(
        &tool->caller, tn__smaller(tool->caller.timeout, SILENCE_NS_MAX), &client, why);
    error = error == TN_OK ? tn__watch_open(client, &operation, kind, &watch, why) : error;
    status = error == TN_OK ? follow(tool, watch, end)
             : error == TN_ERROR_INVALID
                 ? tn__tool_fail(tool, TN_CMD_USAGE, "usage", "%s", text)
                 : tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s", text);
    tn_watch_close(watch);
    tn_client_close(client);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:s}", "event", "end"));
    }
    return status;
}
