/* The command `tenure status`. */
#include "cmd/tenure/cluster/tool_show.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/node_base/group_keys.h"
#include "cmd/tenure/calls/tool_store.h"
#include "cmd/tenure/tool.h"
#include "common/os/clock.h"
#include "node/replica/members/obstacle_text.h"

/* A node has at most 1,024 groups, 1,000 a page; it may open some meanwhile. */
#define GROUP_PAGES_MAX 8

/* Only while the cluster uses less than this member knows. */
static void show_level(const json_t *level)
{
    const json_t *member;
    size_t i;
    long long used = tn__json_number(level, "used", 0);
    long long known = tn__json_number(level, "known", 0);
    if (used < known) {
        tn__cmd_print(stdout, "  feature level %lld; this version has %lld\n", used, known);
    }
    json_array_foreach(json_object_get(level, "held_by"), i, member)
    {
        tn__cmd_print(stdout, "         held back by %s, which %s\n",
                      tn__json_text(member, "name", "?"), tn__json_text(member, "why", "?"));
    }
}

/* Only while the members ask for different lease times. */
static void show_wishes(const json_t *table)
{
    const json_t *other;
    size_t i;
    long long asked = tn__json_number(table, "asked_ms", 0);
    if (asked != 0 && asked != tn__json_number(table, "proposer_ms", 0)) {
        tn__cmd_print(stdout, "         %lld ms once all members run with that\n", asked);
    }
    json_array_foreach(json_object_get(table, "others"), i, other)
    {
        tn__cmd_print(stdout, "         %s runs with %lld ms\n", tn__json_text(other, "name", "?"),
                      (long long)tn__json_number(other, "asked_ms", 0));
    }
}

/* The first change that needs an operator is among the conditions already. */
static void show_changes(const json_t *changes)
{
    const json_t *list = json_object_get(changes, "list");
    const json_t *change;
    size_t i;
    json_array_foreach(list, i, change)
    {
        bool is_warning = tn__json_flag(change, "warning");
        if (i > 0 || !is_warning) {
            tn__cmd_print(stdout, "  %s: %s\n", is_warning ? "warning" : "change",
                          tn__json_text(change, "text", "?"));
        }
    }
    int64_t more = tn__json_number(changes, "count", 0) - (int64_t)json_array_size(list);
    if (more > 0) {
        tn__cmd_print(stdout, "  %lld more groups wait: see tenure groups\n", (long long)more);
    }
}

bool tn__tool_is_stop_news(const json_t *obstacle, const json_t *members, bool is_changing)
{
    const char *by_design = tn__obstacle_name(TN_OBSTACLE_TOO_FEW_VOTERS);
    bool is_of_group = json_is_integer(json_object_get(obstacle, "group"));
    bool is_small = is_of_group || json_array_size(members) <= 2;
    return json_is_object(obstacle) &&
           (is_changing || !is_small ||
            strcmp(tn__json_text(obstacle, "name", ""), by_design) != 0);
}

static void show_stop_obstacle(const json_t *node)
{
    const json_t *obstacle = json_object_get(node, "stop_obstacle");
    bool is_changing = tn__json_number(json_object_get(node, "changes"), "count", 0) > 0;
    if (tn__tool_is_stop_news(obstacle, json_object_get(node, "members"), is_changing)) {
        tn__cmd_print(stdout, "  may not stop: %s. %s\n", tn__json_text(obstacle, "reason", "?"),
                      tn__json_text(obstacle, "remedy", "?"));
    }
}

static void show_node(const json_t *node)
{
    const json_t *members = json_object_get(node, "members");
    const json_t *tables = json_object_get(node, "tables");
    const json_t *clients = json_object_get(node, "clients");
    const json_t *item;
    size_t i;
    tn__cmd_print(stdout, "%s of cluster %s, %s %s%s\n", tn__json_text(node, "name", "?"),
                  tn__json_text(node, "cluster", "?"), tn__json_text(node, "program", "tenured"),
                  tn__json_text(node, "version", "?"),
                  tn__json_flag(node, "witness")  ? ", a witness: it votes, and has no data"
                  : tn__json_flag(node, "fenced") ? ""
                                                  : ", without a disk: no fencing tokens");
    int64_t silent = tn__json_number(node, "restart_wait_ms", 0);
    const char *fault = tn__json_text(node, "not_ready", NULL);
    if (fault != NULL) {
        tn__cmd_print(stdout, "  not ready: %s\n", fault);
    }
    /* The other conditions are then its consequences, and would suggest that waiting helps. */
    bool is_out_of_date =
        fault != NULL && (tn__json_flag(node, "out_of_date") || tn__json_flag(node, "removed"));
    json_array_foreach(json_object_get(json_object_get(node, "health"), "conditions"), i, item)
    {
        const char *reason = tn__json_text(item, "reason", "");
        const char *verdict = tn__json_text(item, "verdict", "?");
        if (!is_out_of_date && (fault == NULL || strcmp(reason, fault) != 0)) {
            tn__cmd_print(stdout, "  %s: %s\n", strcmp(verdict, "ok") == 0 ? "note" : verdict,
                          reason);
        }
    }
    show_changes(is_out_of_date ? NULL : json_object_get(node, "changes"));
    if (fault == NULL) {
        show_stop_obstacle(node);
    }
    if (silent > 0 && !is_out_of_date) {
        char left[24];
        tn__flag_print_duration(left, sizeof(left),
                                (tn_time)(silent + 99) / 100 * 100 * TN_MILLISECOND);
        tn__cmd_print(stdout, "  restarted: votes in %s\n", left);
    }
    json_array_foreach(members, i, item)
    {
        const char *why = tn__json_text(item, "why", NULL);
        tn__cmd_print(stdout, "  member %-16s %-24s %s%s%s%s\n", tn__json_text(item, "name", "?"),
                      tn__json_text(item, "address", "?"),
                      tn__json_flag(item, "witness") ? "witness, " : "",
                      tn__json_flag(item, "self")        ? "this node"
                      : tn__json_flag(item, "connected") ? "connected"
                                                         : "not connected",
                      why == NULL ? "" : ": ", why == NULL ? "" : why);
    }
    show_level(json_object_get(node, "feature_level"));
    json_array_foreach(tables, i, item)
    {
        tn__cmd_print(stdout, "  table  %-16s lease %lld ms, renewed after %lld ms\n",
                      tn__json_text(item, "name", "?"),
                      (long long)tn__json_number(item, "proposer_ms", 0),
                      (long long)tn__json_number(item, "renew_ms", 0));
        show_wishes(item);
    }
    if (tn__json_flag(node, "witness")) {
        return; /* it has no clients */
    }
    tn__cmd_print(
        stdout, "  locks  %lld known, %lld owned here; clients: %lld have one, %lld wait\n",
        (long long)tn__json_number(node, "names", 0), (long long)tn__json_number(node, "owned", 0),
        (long long)tn__json_number(clients, "holding", 0),
        (long long)tn__json_number(clients, "waiting", 0));
}

/* A witness executes nothing, and while it rests it does not follow the commits. */
static void show_group(const json_t *group, bool is_witness)
{
    const char *leader = tn__json_text(json_object_get(group, "leader"), "name", "-");
    tn__cmd_print(stdout, "  group  %-6lld %-6s %-18s leader ",
                  (long long)tn__json_number(group, "group", 0), tn__json_text(group, "mode", "?"),
                  tn__json_text(group, "state", "?"));
    if (is_witness) {
        tn__cmd_print(stdout, "%s\n", leader);
        return;
    }
    tn__cmd_print(stdout, "%-12s committed %lld, executed %lld%s\n", leader,
                  (long long)tn__json_number(group, "committed", 0),
                  (long long)tn__json_number(group, "executed", 0),
                  json_object_get(group, "halt") != NULL ? ", halted: see the node's messages"
                  : tn__json_flag(group, "stalled")      ? ", stalled: its machine asks for a retry"
                                                         : "");
    const char *reason = tn__json_text(group, "stall_reason", NULL);
    if (reason != NULL) {
        tn__cmd_print(stdout, "         %s\n", reason);
    }
}

bool tn__tool_fetch_groups(const struct tn__tool *tool, struct tn__http *node, json_t *into)
{
    json_t *groups = json_array();
    char url[TN_CALL_URL_BYTES] = "/v1/groups?limit=1000";
    bool whole = false;
    for (uint32_t page = 0; page < GROUP_PAGES_MAX && !whole; page++) {
        struct tn__call_answer answer;
        if (tn__call_endpoint(node, "GET", url, NULL, tn__clock_now() + tool->caller.timeout,
                              &answer) != TN_OK) {
            break;
        }
        if (answer.status != 200) {
            snprintf(node->why, sizeof(node->why), "%.200s: %.250s", node->endpoint,
                     tn__json_text(answer.json, "message", "this node does not list its groups"));
            json_decref(answer.json);
            break;
        }
        json_array_extend(groups, json_object_get(answer.json, "groups"));
        const char *next = tn__json_text(answer.json, "next", "");
        whole = next[0] == '\0';
        if (!whole && page + 1 == GROUP_PAGES_MAX) {
            snprintf(node->why, sizeof(node->why), "%.200s: its list of groups does not end",
                     node->endpoint);
        }
        snprintf(url, sizeof(url), "/v1/groups?limit=1000&after=%.20s", next);
        json_decref(answer.json);
    }
    json_object_set_new(into, "groups", groups);
    return whole;
}

/* Histograms of the node, as sums (docs/reference/metrics.md). */
static void show_latencies(json_t *latencies)
{
    static const char *const fields[] = {"median_us", "p99_us", "max_us"};
    const char *name;
    json_t *latency;
    json_object_foreach(latencies, name, latency)
    {
        char times[3][24];
        for (size_t i = 0; i < 3; i++) {
            tn__flag_print_duration(times[i], sizeof(times[i]),
                                    (tn_time)tn__json_number(latency, fields[i], 0) *
                                        TN_MICROSECOND);
        }
        tn__cmd_print(stdout, "  time   %-10s median %s, 99%% within %s, longest %s\n", name,
                      times[0], times[1], times[2]);
    }
}

static void show_groups(const json_t *node)
{
    const json_t *groups = json_object_get(node, "groups");
    const json_t *group;
    size_t i;
    json_array_foreach(groups, i, group)
    {
        show_group(group, tn__json_flag(node, "witness"));
    }
    if (json_array_size(groups) == 0) {
        tn__cmd_print(stdout, "  groups none\n");
    }
    show_latencies(json_object_get(node, "latencies"));
}

/* A machine's reason may quote a value. So the list of groups has it, and the health condition,
 * which the probes show without a login, does not. */
static void show_stalled_groups(const struct tn__tool *tool, struct tn__http *node)
{
    json_t *list = json_object();
    const json_t *group;
    size_t i;
    if (!tn__tool_fetch_groups(tool, node, list)) {
        tn__cmd_print(stderr, "tenure: %s\n", node->why);
    }
    json_array_foreach(json_object_get(list, "groups"), i, group)
    {
        if (json_object_get(group, "stall_reason") != NULL) {
            show_group(group, false);
        }
    }
    json_decref(list);
}

/* The leader of the store, which is also the one that etcd's tools show. A member without an open
 * store gets no line: `tenure leader` lists the leaders of a program's groups. */
static void show_leader(struct tn__http *node, const json_t *status, tn_time deadline)
{
    struct tn__call_answer answer;
    char url[64];
    if (json_object_get(status, "members") == NULL) {
        return; /* it waits for its admission */
    }
    (void)snprintf(url, sizeof(url), "/v1/groups?limit=1&after=%u", (unsigned)TN_STORE_GROUP);
    int result = tn__call_endpoint(node, "GET", url, NULL, deadline, &answer);
    const json_t *group = json_array_get(json_object_get(answer.json, "groups"), 0);
    if (result != TN_OK || answer.status != 200) {
        tn__cmd_print(stdout, "  leader not known: %s\n",
                      tn__json_text(answer.json, "message", node->why));
    } else if (tn__json_number(group, "group", -1) == TN_STORE_GROUP) {
        tn__cmd_print(stdout, "  leader %s\n",
                      tn__json_text(json_object_get(group, "leader"), "name", "not known now"));
    }
    json_decref(answer.json);
}

/* A node that waits for its admission is no member yet. */
static bool lacks_majority(const json_t *status)
{
    return json_object_get(status, "not_ready") != NULL &&
           json_object_get(status, "members") != NULL &&
           tn__json_condition(status, TN_CONDITION_NO_MAJORITY) != NULL;
}

json_t *tn__tool_fetch_status(struct tn__tool *tool)
{
    struct tn__call_answer answer;
    (void)tn__call_endpoint(&tool->caller.nodes[tool->caller.current], "GET", "/v1/status", NULL,
                            tn__clock_now() + tool->caller.timeout, &answer);
    return answer.json;
}

int tn__tool_status(struct tn__tool *tool)
{
    bool groups = tn__flag_switch(&tool->options, "groups");
    json_t *nodes = json_array();
    uint32_t failures = 0;
    bool late = false;
    bool has_alarm = false;
    tn_time end = tn__clock_now() + tool->caller.timeout;
    for (uint32_t i = 0; i < tool->caller.nodes_count; i++) {
        struct tn__call_answer answer;
        struct tn__http *node = &tool->caller.nodes[i];
        int result = tn__call_endpoint(node, "GET", "/v1/status", NULL,
                                       tn__http_share(end, tool->caller.nodes_count - i), &answer);
        json_t *one = answer.json;
        if (result == TN_OK && answer.status != 200) {
            char why[sizeof(node->why)];
            snprintf(why, sizeof(why), "%.100s: %.400s", node->endpoint,
                     tn__json_text(one, "message", "the server refused without a reason"));
            memcpy(node->why, why, sizeof(why));
            json_decref(one);
            result = TN_ERROR_REFUSED;
        } else if (result == TN_OK && groups && json_object_get(one, "members") == NULL) {
            json_object_set_new(one, "groups", json_array()); /* it waits for its admission */
        } else if (result == TN_OK && groups && !tn__tool_fetch_groups(tool, node, one)) {
            json_decref(one);
            result = TN_ERROR_IO;
        }
        if (result != TN_OK) {
            tn__cmd_print(stderr, "tenure: %s%s\n", node->why,
                          tn__call_timeout_advice(result == TN_ERROR_TIMEOUT));
            one = json_pack("{s:s, s:s}", "error", "unreachable", "message", node->why);
            failures++;
            late = late || result == TN_ERROR_TIMEOUT;
        } else if (!tool->json) {
            show_node(one);
            show_leader(node, one, tn__http_share(end, tool->caller.nodes_count - i));
            tn__tool_show_store(one);
            if (groups) {
                show_groups(one);
            } else if (tn__json_condition(one, TN_CONDITION_STUCK) != NULL) {
                show_stalled_groups(tool, node);
            }
        }
        if (lacks_majority(one)) {
            tn__cmd_print(stderr,
                          "tenure: %s is not connected to a majority of the members (no quorum)\n",
                          node->endpoint);
            failures++;
        }
        has_alarm = has_alarm || json_array_size(json_object_get(one, "alarms")) > 0;
        json_object_set_new(one, "endpoint", json_string(node->endpoint));
        json_array_append_new(nodes, one);
    }
    if (tool->json) {
        tn__tool_print(json_pack("{s:O}", "nodes", nodes));
    }
    json_decref(nodes);
    if (failures > 0) {
        return late ? TN_TOOL_TIMEOUT : TN_CMD_FAILED;
    }
    return has_alarm ? TN_TOOL_NOT_SO : TN_CMD_DONE;
}
