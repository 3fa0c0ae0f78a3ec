/* The command `tenure leader`: show, move or drop the leadership of a replicated log. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>
#include <tenure/limits.h>

#include "common/node_base/group_keys.h"
#include "cmd/tenure/locks/tool_holders.h"

/* The groups of the first member that answers. A witness knows no leader's version. NULL after a
 * complaint. */
static json_t *fetch(struct tn__tool *tool, int *status)
{
    struct tn__call_answer answer;
    if (tn__tool_call(tool, "GET", "/v1/groups?limit=1", NULL, NULL, &answer, status) != TN_OK) {
        return NULL;
    }
    if (answer.status != 200) {
        *status = tn__tool_refused(tool, &answer);
        return NULL;
    }
    json_decref(answer.json);
    json_t *groups = json_object();
    struct tn__http *node = &tool->caller.nodes[tool->caller.current];
    if (!tn__tool_fetch_groups(tool, node, groups)) {
        json_decref(groups);
        *status = tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s", node->why);
        return NULL;
    }
    return groups;
}

/* Keep only the groups that have a leader, and of these only `wanted` if it is not negative. */
static void choose(json_t *groups, int64_t wanted)
{
    for (size_t i = json_array_size(groups); i > 0; i--) {
        const json_t *group = json_array_get(groups, i - 1);
        if (strcmp(tn__json_text(group, "mode", ""), "leased") != 0 ||
            (wanted >= 0 && tn__json_number(group, "group", -1) != wanted)) {
            json_array_remove(groups, i - 1);
        }
    }
}

static int show(const struct tn__tool *tool, const json_t *groups)
{
    json_t *list = json_array();
    const json_t *group;
    size_t i;
    json_array_foreach(groups, i, group)
    {
        int64_t version = tn__json_number(group, "leader_version", 0);
        json_t *leader = json_object_get(group, "leader");
        json_t *shown = json_pack("{s:O}", "group", json_object_get(group, "group"));
        if (leader != NULL) {
            json_object_set(shown, "leader", leader);
        }
        if (version != 0) {
            json_object_set_new(shown, "leader_version", json_integer(version));
        }
        json_array_append_new(list, shown);
        if (!tool->json && leader == NULL) {
            tn__cmd_print(stdout, "group %lld: no leader now\n",
                          (long long)tn__json_number(group, "group", 0));
        } else if (!tool->json) {
            tn__cmd_print(stdout, "group %lld: %s leads",
                          (long long)tn__json_number(group, "group", 0),
                          tn__json_text(leader, "name", "?"));
            if (version != 0) { /* known only after the leader's first entry was executed */
                tn__cmd_print(stdout, ", version %lld", (long long)version);
            }
            tn__cmd_print(stdout, "\n");
        }
    }
    if (tool->json) {
        tn__tool_print(json_pack("{s:O}", "groups", list));
    }
    json_decref(list);
    return TN_CMD_DONE;
}

/* `to` NULL: any other member leads next. */
static int hand_over(struct tn__tool *tool, int64_t group, const char *to)
{
    struct tn__call_answer answer;
    json_t *body = json_pack("{s:I, s:s*}", "group", (json_int_t)group, "to", to);
    int status = tn__holders_call_owner(tool, "/v1/leader", body, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    const char *leader = tn__json_text(json_object_get(answer.json, "owner"), "name", "");
    bool leads_already =
        to != NULL && ((answer.status == 409 && strcmp(leader, to) == 0) ||
                       (answer.status == 200 && !tn__json_flag(answer.json, "handed_over")));
    if (answer.status != 200 && !leads_already) {
        return tn__tool_refused(tool, &answer);
    }
    bool returns = tn__json_flag(answer.json, "returns");
    json_decref(answer.json);
    if (returns) {
        tn__cmd_print(stderr,
                      "tenure: this will not last: the former leader is preferred, and soon leads "
                      "again. For a lasting move, give it a higher %s\n",
                      group == TN_STORE_GROUP ? "--leader-priority" : "priority number");
    }
    if (tool->json) {
        tn__tool_print(json_pack("{s:I, s:b, s:o*}", "group", (json_int_t)group, "handed_over",
                                 !leads_already, "returns", returns ? json_true() : NULL));
    } else if (leads_already) {
        tn__cmd_print(stdout, "group %lld: %s leads already\n", (long long)group, to);
    } else {
        tn__cmd_print(stdout, "group %lld: %s leads next\n", (long long)group,
                      to != NULL ? to : "another member");
    }
    return TN_CMD_DONE;
}

bool tn__tool_parse_group(const char *text, uint32_t *group)
{
    size_t length = strlen(text);
    *group = (uint32_t)strtoul(text, NULL, 10);
    return length >= 1 && length <= 5 && strspn(text, "0123456789") == length &&
           *group <= TN_GROUP_ID_MAX;
}

/* The number of a group. False after a complaint. */
static bool take_group(const struct tn__tool *tool, const char *text, int64_t *group)
{
    uint32_t number;
    if (!tn__tool_parse_group(text, &number)) {
        tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                      "\"%.64s\" is not the number of a group (0 to %d). To change the leader, "
                      "write: tenure leader move MEMBER, or tenure leader drop",
                      text, TN_GROUP_ID_MAX);
        return false;
    }
    *group = number;
    return true;
}

int tn__tool_leader(struct tn__tool *tool)
{
    uint32_t count = tool->options.arguments_count;
    const char *const *arguments = (const char *const *)tool->options.arguments;
    const char *verb = count > 0 ? arguments[0] : "";
    bool moves = strcmp(verb, "move") == 0;
    bool drops = strcmp(verb, "drop") == 0;
    uint32_t before = moves ? 2 : drops ? 1 : 0; /* GROUP comes behind these */
    int64_t wanted = -1;
    if (count < before || count > before + 1) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "write: tenure leader [GROUP], tenure leader move MEMBER [GROUP] or "
                             "tenure leader drop [GROUP]");
    }
    if (count > before && !take_group(tool, arguments[before], &wanted)) {
        return TN_CMD_USAGE;
    }
    int status = TN_CMD_FAILED;
    json_t *fetched = fetch(tool, &status);
    if (fetched == NULL) {
        return status;
    }
    json_t *groups = json_object_get(fetched, "groups");
    choose(groups, wanted);
    size_t found = json_array_size(groups);
    if (found == 0 && before > 0 && wanted >= 0) { /* other members may have that group */
        status = hand_over(tool, wanted, moves ? arguments[1] : NULL);
    } else if (found == 0) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "not_found",
                               "this member has no such replicated log with a leader: see tenure "
                               "status --groups");
    } else if (before == 0) {
        status = show(tool, groups);
    } else if (found > 1) {
        status = tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                               "there are %zu replicated logs: write the number of one at the end",
                               found);
    } else {
        status = hand_over(tool, tn__json_number(json_array_get(groups, 0), "group", 0),
                           moves ? arguments[1] : NULL);
    }
    json_decref(fetched);
    return status;
}
