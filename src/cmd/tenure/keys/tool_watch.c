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

static int complain_of_end(struct tn__tool *tool, const struct tn__key_watch *watch,
                           const json_t *result)
{
    char message[TN_CALL_MESSAGE_BYTES];
    long long compacted = tn__json_integer(result, "compact_revision");
    if (compacted > 0) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "canceled",
                             "changes before revision %lld are no longer stored. Read the keys "
                             "again, and watch from there",
                             compacted);
    }
    tn__key_watch_explain_end(watch, result, message);
    return tn__tool_fail(tool, TN_CMD_FAILED, "canceled",
                         "the server has ended the watch at revision %lld: %s",
                         (long long)watch->next, message);
}

/* Print a message. A status other than TN_CMD_DONE ends the watch. */
static int take(struct tn__tool *tool, const struct tn__key_watch *watch, json_t *message)
{
    json_t *result = json_object_get(message, "result");
    json_t *error = json_object_get(message, "error");
    if (error != NULL) {
        return tn__tool_store_refused(tool, "/v3/watch", json_incref(error));
    }
    if (tn__json_flag(result, "canceled")) {
        return complain_of_end(tool, watch, result);
    }
    print_events(tool, result);
    return TN_CMD_DONE;
}

static int follow(struct tn__tool *tool, struct tn__key_watch *watch)
{
    for (json_t *message; (message = tn__key_watch_read(watch)) != NULL;) {
        int status = take(tool, watch, message);
        json_decref(message);
        if (status != TN_CMD_DONE) {
            return status;
        }
    }
    return tn__clock_now() >= watch->end
               ? TN_CMD_DONE
               : tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s", watch->why);
}

int tn__tool_watch(struct tn__tool *tool)
{
    const struct tn__flags *options = &tool->options;
    const char *key = options->arguments[0];
    struct tn__key_watch watch = {
        .caller = &tool->caller,
        .silence_ns = SILENCE_NS,
        .range = tn__json_range(key, strlen(key), tn__flag_switch(options, "prefix")),
        .next = (int64_t)tn__flag_number(options, "rev"),
        .end = tn__flag_given(options, "duration")
                   ? tn__clock_now() + tn__flag_duration(options, "duration")
                   : TN_TIME_NEVER,
    };
    int status = follow(tool, &watch);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:s}", "event", "end"));
    }
    json_decref(watch.range);
    return status;
}
