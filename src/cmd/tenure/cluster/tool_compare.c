/* The command `tenure compare`: have the members compare their states, and wait for the result. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <tenure/error.h>

#include "common/node_base/group_keys.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "cmd/tenure/tool.h"
#include "node/runtime/group/group_name.h"
#include "common/os/clock.h"

#define POLL_NS (100 * TN_MILLISECOND)

/* Returns the answer, or NULL after a complaint. */
static json_t *call(struct tn__tool *tool, const char *path, json_t *body, int *status)
{
    struct tn__call_answer answer;
    const char *method = body != NULL ? "POST" : "GET";
    if (tn__tool_call(tool, method, path, body, NULL, &answer, status) != TN_OK) {
        return NULL;
    }
    if (answer.status != 200) {
        *status = tn__tool_refused(tool, &answer);
        return NULL;
    }
    return answer.json;
}

/* Returns the first comparison above the slot `after`, or NULL after a complaint. */
static json_t *await_comparison(struct tn__tool *tool, uint32_t id, int64_t after, int *status)
{
    tn_time until = tn__clock_now() + tn__flag_duration(&tool->options, "within");
    char path[64];
    snprintf(path, sizeof(path), "/v1/groups?after=%u&limit=1", id);
    for (json_t *page; (page = call(tool, path, NULL, status)) != NULL;) {
        const json_t *group = json_array_get(json_object_get(page, "groups"), 0);
        json_t *comparison = json_object_get(group, "comparison");
        /* A store that has just halted takes part in no further comparison. */
        bool is_final = tn__json_number(comparison, "slot", 0) > after ||
                        (strcmp(tn__json_text(group, "halt", ""), "differs") == 0 &&
                         json_array_size(json_object_get(comparison, "differing")) > 0);
        comparison =
            is_final && tn__json_number(group, "group", -1) == id ? json_incref(comparison) : NULL;
        json_decref(page);
        if (comparison != NULL) {
            return comparison;
        }
        if (tn__clock_now() >= until) {
            *status = tn__tool_fail(tool, TN_TOOL_TIMEOUT, "timeout",
                                    "the comparison has not ended. See tenure status");
            return NULL;
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    }
    return NULL;
}

static void describe(const json_t *comparison, struct tn__text *text)
{
    const char *verdict = tn__json_text(comparison, "verdict", "");
    const json_t *differing = json_object_get(comparison, "differing");
    long long digests = tn__json_number(comparison, "digests", 0);
    long long members = tn__json_number(comparison, "members", 0);
    size_t count = json_array_size(differing);
    for (size_t i = 0; i < count; i++) {
        tn__text_add(text, "%s%s", i > 0 ? " and " : "",
                     tn__json_text(json_array_get(differing, i), "name", "?"));
    }
    if (count > 0) {
        tn__text_add(text, " differ%s%s. See docs/guides/data_differs.md", count == 1 ? "s" : "",
                     strcmp(verdict, "minority") == 0 ? " from a majority"
                                                      : ", and no majority shows which is right");
    } else if (strcmp(verdict, "equal") == 0) {
        tn__text_add(text, "equal at %lld of %lld members%s", digests, members,
                     digests < members ? "; the rest have not answered" : "");
    } else {
        tn__text_add(text, "only %lld of %lld members answered. See tenure members", digests,
                     members);
    }
}

/* Takes `comparison` over. */
static int report(const struct tn__tool *tool, uint32_t id, json_t *comparison)
{
    bool is_equal = strcmp(tn__json_text(comparison, "verdict", ""), "equal") == 0;
    bool differs = json_array_size(json_object_get(comparison, "differing")) > 0;
    char message[TN_CALL_MESSAGE_BYTES];
    struct tn__text text;
    tn__text_init(&text, message, sizeof(message));
    tn__text_add(&text, "%s at log index %lld: ", tn__group_name(id).text,
                 (long long)tn__json_number(comparison, "slot", 0));
    describe(comparison, &text);
    const char *error = differs ? "differs" : "not_compared";
    if (tool->json && !is_equal) {
        return tn__tool_end(tool, TN_CMD_FAILED, error, message, comparison);
    }
    if (tool->json) {
        tn__tool_print(comparison);
        return TN_CMD_DONE;
    }
    json_decref(comparison);
    if (!is_equal) {
        return tn__tool_fail(tool, TN_CMD_FAILED, error, "%s", message);
    }
    tn__cmd_print(stdout, "%s\n", message);
    return TN_CMD_DONE;
}

int tn__tool_compare(struct tn__tool *tool)
{
    uint32_t id = TN_STORE_GROUP;
    int status = TN_CMD_FAILED;
    if (tool->options.arguments_count > 0 &&
        (!tn__tool_parse_group(tool->options.arguments[0], &id) || id > TN_STORE_GROUP)) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "\"%.64s\" is not the number of a group. Leave it out to compare the "
                             "key-value store",
                             tool->options.arguments[0]);
    }
    json_t *answer =
        call(tool, "/v1/groups/compare", json_pack("{s:i}", "group", (int)id), &status);
    if (answer == NULL) {
        return status;
    }
    int64_t after = tn__json_number(answer, "after", 0);
    json_decref(answer);
    tn__waiting_begin();
    tn__waiting_explain("the members have not all hashed their data yet");
    json_t *comparison = await_comparison(tool, id, after, &status);
    tn__waiting_end();
    return comparison != NULL ? report(tool, id, comparison) : status;
}
