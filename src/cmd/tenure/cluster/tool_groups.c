/* The command `tenure groups`: show and change which members have which replicated log. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <tenure/error.h>
#include <tenure/limits.h>

#include "common/node_base/lasting.h"
#include "client/http/verdict.h"
#include "cmd/common/cmd_table.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "cmd/tenure/cluster/tool_changes.h"
#include "cmd/tenure/cluster/tool_refound.h"
#include "node/runtime/node_front.h"
#include "common/os/clock.h"

/* The pause before a request is repeated at a busy member. */
#define REPEAT_NS (50 * TN_MILLISECOND)

/* The maximum number of lines about obstacles below the table. */
#define OBSTACLES_SHOWN_MAX 10U

/* ---- Showing --------------------------------------------------------------------------------- */

static const char *remark_on(const json_t *member)
{
    const char *role = tn__json_text(member, "role", "");
    bool has_halted = strcmp(tn__json_text(member, "trouble", ""), "halted") == 0;
    return tn__json_flag(member, "leaving")      ? "leaving"
           : !tn__json_flag(member, "connected") ? "not connected"
           : has_halted                          ? "halted"
           : strcmp(role, "voter") != 0          ? role
           : tn__json_flag(member, "witness")    ? "witness"
                                                 : NULL;
}

/* The member decides the state (group_summary.h). Its name has "_" in place of a blank. */
static void add_state(struct tn__table *table, const json_t *group)
{
    char state[32];
    snprintf(state, sizeof(state), "%s", tn__json_text(group, "state", "?"));
    for (char *at = strchr(state, '_'); at != nullptr; at = strchr(at, '_')) {
        *at = ' ';
    }
    tn__table_add(table, "%s", state);
}

static void add_group(struct tn__table *table, const json_t *group)
{
    const json_t *members = json_object_get(group, "members");
    const json_t *member;
    size_t i;
    tn__table_add(table, "%lld", (long long)tn__json_number(group, "group", 0));
    add_state(table, group);
    tn__table_add(table, "%s", tn__json_text(json_object_get(group, "leader"), "name", "-"));
    tn__table_add(table, "%s",
                  !tn__json_flag(group, "placed") ? "all: "
                  : json_array_size(members) == 0 ? "-"
                                                  : "");
    json_array_foreach(members, i, member)
    {
        const char *remark = remark_on(member);
        tn__table_append(table, "%s%s", i > 0 ? ", " : "", tn__json_text(member, "name", "?"));
        if (remark != NULL) {
            tn__table_append(table, " (%s)", remark);
        }
    }
    if (tn__json_number(group, "group", 0) == TN_STORE_GROUP) {
        tn__table_append(table, " (the key-value store)");
    }
}

/* Print the obstacles to standard error, because scripts read each line of the table as a group. */
static void print_obstacles(const json_t *groups)
{
    const json_t *group;
    size_t i;
    uint32_t count = 0;
    fflush(stdout);
    json_array_foreach(groups, i, group)
    {
        bool is_down = tn__tool_has_state(group, TN_SUMMARY_HALTED) ||
                       tn__tool_has_state(group, TN_SUMMARY_REPAIRING);
        const json_t *why = json_object_get(group, is_down ? "outage" : "obstacle");
        if (json_is_object(why) && count++ < OBSTACLES_SHOWN_MAX) {
            tn__cmd_print(stderr, "group %lld %s%s\n",
                          (long long)tn__json_number(group, "group", 0),
                          is_down ? "is down" : "waits", tn__tool_obstacle_words(why).text);
        }
    }
    if (count > OBSTACLES_SHOWN_MAX) {
        tn__cmd_print(stderr, "%u more groups wait: see tenure groups GROUP, or --json\n",
                      count - OBSTACLES_SHOWN_MAX);
    }
}

static void print_groups(const json_t *groups)
{
    static const struct tn__column columns[] = {
        {"GROUP", .piped_bytes = 5, .more_blanks = 1, .is_number = true},
        {"STATE", .piped_bytes = 9},
        {"LEADER", .piped_bytes = 16},
        {.title = "MEMBERS"},
        {0}};
    struct tn__table table;
    tn__table_init(&table, columns);
    for (size_t i = 0; i < json_array_size(groups); i++) {
        add_group(&table, json_array_get(groups, i));
    }
    tn__table_print(&table);
    print_obstacles(groups);
}

static bool is_busy(const struct tn__call_answer *answer)
{
    return tn__reason_of(answer->json) == TN_REFUSED_BUSY;
}

static void pause_briefly(void)
{
    const struct timespec pause = {.tv_nsec = REPEAT_NS};
    (void)nanosleep(&pause, NULL);
}

int tn__tool_fetch_group_members(struct tn__tool *tool, uint32_t first, enum tn__group_listing kind,
                                 json_t *groups)
{
    bool is_one = kind == TN_LIST_ONE;
    bool is_linearizable = kind == TN_LIST_LINEARIZABLE;
    tn_time end = tn__clock_now() + tool->caller.timeout;
    for (int64_t next = first; next >= 0;) {
        struct tn__call_answer answer;
        int status = TN_CMD_FAILED;
        char url[96];
        snprintf(url, sizeof(url), "/v1/groups/members?limit=%d&after=%lld%s", is_one ? 1 : 1000,
                 (long long)next, is_linearizable ? "&linearizable=1" : "");
        if (tn__tool_call(tool, "GET", url, NULL, NULL, &answer, &status) != TN_OK) {
            return status;
        }
        if (answer.status == 200) {
            int64_t after = strtoll(tn__json_text(answer.json, "next", "-1"), NULL, 10);
            json_array_extend(groups, json_object_get(answer.json, "groups"));
            next = is_one || after <= next || after > TN_GROUP_ID_MAX ? -1 : after;
        } else if (is_busy(&answer) && tn__clock_now() < end) {
            pause_briefly();
        } else {
            return tn__tool_refused(tool, &answer);
        }
        json_decref(answer.json);
    }
    return TN_CMD_DONE;
}

static int show_groups(struct tn__tool *tool, uint32_t first, bool is_one)
{
    json_t *groups = json_array();
    int status =
        tn__tool_fetch_group_members(tool, first, is_one ? TN_LIST_ONE : TN_LIST_LOCAL, groups);
    if (status == TN_CMD_DONE && is_one &&
        tn__json_number(json_array_get(groups, 0), "group", -1) != first) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "not_found",
                               "group %u is not founded: see tenure groups", first);
    } else if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:O}", "groups", groups));
    } else if (status == TN_CMD_DONE) {
        print_groups(groups);
    }
    json_decref(groups);
    return status;
}

/* ---- Changing -------------------------------------------------------------------------------- */

struct verb {
    const char *name;
    const char *path;
    const char *fields[2]; /* the request's fields for the arguments after GROUP */
};

static const struct verb verbs[] = {
    {"found", "/v1/groups/found", {"members"}},
    {"add", "/v1/groups/change", {"add"}},
    {"remove", "/v1/groups/change", {"remove"}},
    {"replace", "/v1/groups/change", {"remove", "add"}},
    {"dissolve", "/v1/groups/dissolve", {NULL}},
};

/* Takes ownership of `group`. */
static void print_changed(const struct tn__tool *tool, json_t *group)
{
    if (tool->json) {
        tn__tool_print(group);
    } else {
        json_t *groups = json_pack("[o]", group);
        print_groups(groups);
        json_decref(groups);
    }
}

static int cancel_change(struct tn__tool *tool, uint32_t group)
{
    struct tn__call_answer answer;
    int status = tn__tool_ask_change(tool, "/v1/groups/cancel",
                                     json_pack("{s:i}", "group", (int)group), &answer);
    if (status == TN_CMD_DONE) {
        print_changed(tool, answer.json);
    }
    return status;
}

/* The obstacle that an answer names, or else its refusal, as ": REASON". */
static struct tn__obstacle_words find_reason_of_wait(const struct tn__call_answer *answer)
{
    struct tn__obstacle_words words = tn__tool_obstacle(answer->json);
    if (words.text[0] == '\0' && is_busy(answer)) {
        snprintf(words.text, sizeof(words.text), ": %.1000s", tn__refusal_message(answer->json));
    }
    return words;
}

/* Send the change until it is complete. It is safe to repeat, so each request waits only for a part
 * of its endpoint's timeout. Once the change is committed, the next requests carry `version`, and
 * only wait for its end. Otherwise they could undo a cancellation. */
static int request_change(struct tn__tool *tool, const char *path, json_t *body)
{
    tn_time end = tn__clock_now() + tn__flag_duration(&tool->options, "within");
    tn_time wait = tool->caller.timeout / tool->caller.nodes_count / 2;
    tn_time note_at = tool->json ? TN_TIME_NEVER : tn__clock_now() + TN_LASTING_S * TN_SECOND;
    struct tn__call_answer answer = {0};
    json_object_set_new(body, "wait_ms",
                        json_integer((json_int_t)(wait < TN_SECOND ? wait : TN_SECOND) /
                                     (json_int_t)TN_MILLISECOND));
    do {
        tn__waiting_explain("the change is not complete%s", find_reason_of_wait(&answer).text);
        if (answer.json != NULL && tn__clock_now() >= note_at && !tn__waiting_is_reported()) {
            tn__cmd_print(stderr, "tenure: waiting%s\n", find_reason_of_wait(&answer).text);
            note_at = TN_TIME_NEVER;
        }
        if (json_object_get(answer.json, "version") != NULL) {
            json_object_set(body, "version", json_object_get(answer.json, "version"));
        }
        if (answer.json != NULL) {
            json_decref(answer.json);
            pause_briefly();
        }
        int status = tn__tool_repeatable_change(tool, path, json_incref(body), &answer);
        if (status != TN_CMD_DONE) {
            return status;
        }
        if (answer.status == 504 && tn__tool_find_halt(answer.json) != nullptr) {
            status = tn__tool_fail_at_halt(tool, "the change is not complete", answer.json);
            json_decref(answer.json);
            return status;
        }
    } while ((answer.status == 504 || is_busy(&answer)) && tn__clock_now() < end);
    if (answer.status != 200) {
        return tn__tool_refused(tool, &answer);
    }
    print_changed(tool, answer.json);
    return TN_CMD_DONE;
}

/* Return how many of the comma-separated `names` are members that stay in the group. `*count` gets
 * the number of names. */
static uint32_t count_staying(const json_t *group, const char *names, uint32_t *count)
{
    uint32_t staying = 0;
    for (*count = 0; names[0] != '\0'; ++*count) {
        size_t length = strcspn(names, ",");
        const json_t *member;
        size_t i;
        json_array_foreach(json_object_get(group, "members"), i, member)
        {
            const char *name = tn__json_text(member, "name", "");
            staying += strlen(name) == length && strncmp(name, names, length) == 0 &&
                       !tn__json_flag(member, "leaving");
        }
        names += length + (names[length] == ',');
    }
    return staying;
}

/* Check that `old` is in the group and `new` is not, because a mistyped name would change the size
 * of the group. The reverse is accepted too, so that a replacement can be repeated. */
static int check_replacement(struct tn__tool *tool, uint32_t id, const char *old, const char *new)
{
    json_t *groups = json_array();
    uint32_t old_count;
    uint32_t new_count;
    int status = tn__tool_fetch_group_members(tool, id, TN_LIST_ONE, groups);
    const json_t *group = json_array_get(groups, 0);
    uint32_t old_in = count_staying(group, old, &old_count);
    uint32_t new_in = count_staying(group, new, &new_count);
    bool fits = (old_in == old_count && new_in == 0) || (old_in == 0 && new_in == new_count);
    if (status == TN_CMD_DONE && tn__json_number(group, "group", -1) == id && !fits) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "conflict",
                               "group %u: nothing was changed. %.200s must be in the group, and "
                               "%.200s must not: see tenure groups %u",
                               id, old, new, id);
    } else if (tn__json_number(group, "group", -1) == id && old_in == 0 && !tool->json) {
        tn__cmd_print(stderr,
                      "tenure: this replacement was requested before, or its names are swapped\n");
    }
    json_decref(groups);
    return status;
}

static int change_by_verb(struct tn__tool *tool, const struct verb *verb, uint32_t group)
{
    const char *const *words = (const char *const *)tool->options.arguments + 2;
    json_t *body = json_pack("{s:i}", "group", (int)group);
    int status = TN_CMD_DONE;
    for (uint32_t i = 0; i < 2 && verb->fields[i] != NULL && status == TN_CMD_DONE; i++) {
        if (words[i][0] == '\0' ||
            json_object_set_new(body, verb->fields[i], json_string(words[i])) != 0) {
            status = tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                                   "give the names of members with commas between them: a,b,c");
        } else {
            status = tn__tool_check_names(tool, words[i]);
        }
    }
    if (verb->fields[0] == NULL && !tn__flag_switch(&tool->options, "yes") &&
        (tool->json || !tn__tool_is_sure("A dissolved group commits nothing, for ever."))) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "cancelled",
                               "nothing was changed. In a script, add --yes");
    }
    if (status == TN_CMD_DONE && verb->fields[1] != NULL) {
        status = check_replacement(tool, group, words[0], words[1]);
    }
    tn__waiting_begin();
    status = status == TN_CMD_DONE ? request_change(tool, verb->path, body) : status;
    tn__waiting_end();
    json_decref(body);
    return status;
}

/* `path` is NULL for a recovery. */
static int refound_group(struct tn__tool *tool, uint32_t id, const char *path)
{
    json_t *group = NULL;
    int status = tn__tool_refound(tool, id, path, &group);
    if (status == TN_CMD_DONE) {
        print_changed(tool, group);
    }
    return status;
}

static bool has_option_of_one_repair(const struct tn__flags *options)
{
    return tn__flag_given(options, "from") || tn__flag_given(options, "members") ||
           tn__flag_given(options, "again");
}

static int recover_all(struct tn__tool *tool)
{
    const struct tn__flags *options = &tool->options;
    if (options->arguments_count != 1 || strcmp(options->arguments[0], "recover") != 0 ||
        has_option_of_one_repair(options)) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "write: tenure groups recover --all. It takes no GROUP, --from, "
                             "--members or --again");
    }
    json_t *groups = json_array();
    int status = tn__tool_recover_all(tool, groups);
    for (size_t i = 0; tool->json && i < json_array_size(groups); i++) {
        tn__tool_print(json_incref(json_array_get(groups, i)));
    }
    if (!tool->json && json_array_size(groups) > 0) {
        print_groups(groups);
    }
    json_decref(groups);
    return status;
}

int tn__tool_groups(struct tn__tool *tool)
{
    uint32_t count = tool->options.arguments_count;
    const char *const *arguments = (const char *const *)tool->options.arguments;
    uint32_t group = 0;
    if (tn__flag_switch(&tool->options, "all")) {
        return recover_all(tool);
    }
    if (count >= 2 && count <= 3 && strcmp(arguments[0], count == 2 ? "recover" : "restore") == 0 &&
        tn__tool_parse_group(arguments[1], &group)) {
        return refound_group(tool, group, count == 3 ? arguments[2] : NULL);
    }
    if (has_option_of_one_repair(&tool->options) || tn__flag_given(&tool->options, "gone") ||
        tn__flag_given(&tool->options, "no-backup")) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--from, --members, --gone, --again and --no-backup are only for "
                             "tenure groups recover GROUP, and tenure groups restore GROUP FILE");
    }
    if (count == 0 || (count == 1 && tn__tool_parse_group(arguments[0], &group))) {
        return show_groups(tool, group, count == 1);
    }
    if (count == 2 && strcmp(arguments[0], "cancel") == 0 &&
        tn__tool_parse_group(arguments[1], &group)) {
        return cancel_change(tool, group);
    }
    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
        const struct verb *verb = &verbs[i];
        uint32_t words = 2U + (verb->fields[0] != NULL) + (verb->fields[1] != NULL);
        if (strcmp(arguments[0], verb->name) == 0 && count == words &&
            tn__tool_parse_group(arguments[1], &group)) {
            return change_by_verb(tool, verb, group);
        }
    }
    return tn__tool_fail(
        tool, TN_CMD_USAGE, "usage",
        "write: tenure groups [GROUP], tenure groups found|add|remove GROUP "
        "MEMBERS, tenure groups replace GROUP OLD NEW, tenure groups cancel|dissolve|recover "
        "GROUP, or tenure groups restore GROUP FILE. GROUP is a number, and MEMBERS are names with "
        "commas: a,b,c");
}
