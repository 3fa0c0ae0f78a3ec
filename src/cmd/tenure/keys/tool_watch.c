/* watch: print the changes of keys, from a revision on. */
#include <stdio.h>
#include <string.h>

#include "client/keys/key_watch.h"
#include "cmd/tenure/calls/tool_store.h"
#include "os/clock.h"

#define SILENCE_NS (10 * TN_SECOND)

static void print_events(const struct tn__tool *tool, json_t *result)
{
    const json_t *events = json_object_get(result, "events");
    const json_t *event;
    size_t i;
    if (tool->json) {
        tn__tool_print(json_incref(result));
        return;
    }
    json_array_foreach(events, i, event)
    {
        bool deleted = strcmp(tn__json_text(event, "type", "PUT"), "DELETE") == 0;
        printf("%s\t", deleted ? "del" : "put");
        tn__tool_print_pair(json_object_get(event, "kv"), !deleted);
    }
    fflush(stdout);
}

static int complain_of_refusal(struct tn__tool *tool, const struct tn__key_watch *watch,
                               const json_t *message)
{
    char reason[TN_CALL_MESSAGE_BYTES];
    json_t *error = json_object_get(message, "error");
    if (error != NULL) {
        return tn__tool_store_refused(tool, "/v3/watch", json_incref(error));
    }
    tn__key_watch_explain_end(watch, json_object_get(message, "result"), reason);
    return tn__tool_fail(tool, TN_CMD_FAILED, "canceled",
                         "the server has ended the watch at revision %lld: %s",
                         (long long)watch->client.next, reason);
}

static int follow(struct tn__tool *tool, struct tn__key_watch *watch)
{
    json_t *message;
    enum tn__key_watch_result result;
    while ((result = tn__key_watch_read(watch, &message)) == TN_KEY_WATCH_CHANGES) {
        print_events(tool, json_object_get(message, "result"));
        json_decref(message);
    }
    int status = TN_CMD_DONE;
    if (result == TN_KEY_WATCH_REFUSED) {
        status = complain_of_refusal(tool, watch, message);
    } else if (result == TN_KEY_WATCH_RESET) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "canceled",
                               "%s. Read the keys again, and watch from there", watch->why);
    } else if (tn__clock_now() < watch->end) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s", watch->why);
    }
    json_decref(message);
    return status;
}

int tn__tool_watch(struct tn__tool *tool)
{
    const struct tn__flags *options = &tool->options;
    const char *key = options->arguments[0];
    struct tn__key_watch watch = {
        .caller = &tool->caller,
        .silence_ns = SILENCE_NS,
        .range = tn__json_range(key, strlen(key), tn__flag_switch(options, "prefix")),
        .end = tn__flag_given(options, "duration")
                   ? tn__clock_now() + tn__flag_duration(options, "duration")
                   : TN_TIME_NEVER,
    };
    tn__key_watch_start(&watch, (int64_t)tn__flag_number(options, "rev"), 0);
    int status = follow(tool, &watch);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:s}", "event", "end"));
    }
    json_decref(watch.range);
    return status;
}
