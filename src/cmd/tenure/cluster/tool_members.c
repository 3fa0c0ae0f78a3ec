/* `tenure members` without arguments: who belongs to the cluster, who votes, and who may be
 * stopped. Of a cluster of etcd's servers it shows what these tell. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <tenure/error.h>
#include <tenure/limits.h>

#include "common/base/text.h"
#include "cmd/common/cmd_progress.h"
#include "cmd/common/cmd_table.h"
#include "cmd/tenure/calls/tool_store.h"
#include "cmd/tenure/cluster/tool_changes.h"
#include "cmd/tenure/cluster/tool_show.h"
#include "common/os/clock.h"
#include "node/replica/members/obstacle_text.h"

static const char *state_of(const json_t *member)
{
    const char *trouble = json_string_value(json_array_get(json_object_get(member, "troubles"), 0));
    return tn__json_flag(member, "leaving")     ? "leaving"
           : trouble != NULL                    ? trouble
           : tn__json_flag(member, "connected") ? "connected"
                                                : "not connected";
}

/* ---- A cluster of etcd ----------------------------------------------------------------------- */

/* What a member tells of itself, at its first client URL. NULL: it does not answer. */
static json_t *ask_status(const struct tn__tool *tool, const json_t *member)
{
    struct tn__call_answer answer = {0};
    const json_t *urls = json_object_get(member, "clientURLs");
    const char *url = json_string_value(json_array_get(urls, 0));
    struct tn__http *node = url != NULL ? malloc(sizeof(*node)) : NULL;
    if (node != NULL && tn__http_open(node, url, &tool->caller.tls) == TN_OK) {
        (void)tn__call_endpoint(node, "POST", "/v3/maintenance/status", json_object(),
                                tn__clock_now() + tool->caller.timeout, &answer);
        tn__http_close(node);
    }
    free(node);
    return answer.json;
}

static json_t *describe(const struct tn__tool *tool, const json_t *member)
{
    char id[24];
    const char *number = tn__json_text(member, "ID", "0");
    snprintf(id, sizeof(id), "%llx", strtoull(number, NULL, 10));
    json_t *status = ask_status(tool, member);
    const json_t *peers = json_object_get(member, "peerURLs");
    const char *address = json_string_value(json_array_get(peers, 0));
    json_t *described = json_pack(
        "{s:s, s:s, s:s, s:b, s:b, s:s, s:I, s:s}", "name", tn__json_text(member, "name", ""), "id",
        id, "role", tn__json_flag(member, "isLearner") ? "learner" : "voter", "connected",
        status != NULL, "leader",
        status != NULL && strcmp(tn__json_text(status, "leader", ""), number) == 0, "version",
        tn__json_text(status, "version", "?"), "db_size",
        (json_int_t)tn__json_integer(status, "dbSize"), "address", address != NULL ? address : "");
    json_decref(status);
    return described;
}

static int show_etcd(struct tn__tool *tool)
{
    struct tn__call_answer answer;
    const json_t *member;
    size_t i;
    int status = tn__tool_ask(tool, "/v3/cluster/member/list", json_object(), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    json_t *members = json_array();
    json_array_foreach(json_object_get(answer.json, "members"), i, member)
    {
        json_array_append_new(members, describe(tool, member));
    }
    json_decref(answer.json);
    if (tool->json) {
        tn__tool_print(json_pack("{s:o}", "members", members));
        return TN_CMD_DONE;
    }
    static const struct tn__column columns[] = {{"MEMBER", .piped_bytes = 16},
                                                {"ID", .piped_bytes = 17},
                                                {"ROLE", .piped_bytes = 8},
                                                {"STATE", .piped_bytes = 13},
                                                {"LEADER", .piped_bytes = 6},
                                                {"VERSION", .piped_bytes = 8, .is_optional = true},
                                                {"SIZE", .piped_bytes = 10},
                                                {.title = "ADDRESS"},
                                                {0}};
    struct tn__table table;
    tn__table_init(&table, columns);
    json_array_foreach(members, i, member)
    {
        char size[32];
        tn__progress_bytes(size, sizeof(size), (uint64_t)tn__json_number(member, "db_size", 0));
        tn__table_add(&table, "%s", tn__json_text(member, "name", "?"));
        tn__table_add(&table, "%s", tn__json_text(member, "id", "?"));
        tn__table_add(&table, "%s", tn__json_text(member, "role", "?"));
        tn__table_add(&table, "%s", state_of(member));
        tn__table_add(&table, "%s", tn__json_flag(member, "leader") ? "yes" : "no");
        tn__table_add(&table, "%s", tn__json_text(member, "version", "?"));
        tn__table_add(&table, "%s", size);
        tn__table_add(&table, "%s", tn__json_text(member, "address", ""));
    }
    tn__table_print(&table);
    json_decref(members);
    return TN_CMD_DONE;
}

/* ---- A cluster of tenured -------------------------------------------------------------------- */

/* Add the field `damaged` for --json, from the members' own reports. */
static void mark_reported_damage(json_t *members)
{
    json_t *member;
    size_t i;
    json_array_foreach(members, i, member)
    {
        if (json_object_get(member, "troubles") != NULL) {
            const json_t *worst = json_array_get(json_object_get(member, "troubles"), 0);
            bool is_damaged =
                json_is_string(worst) && strcmp(json_string_value(worst), "damaged") == 0;
            json_object_set_new(member, "damaged", json_boolean(is_damaged));
        }
    }
}

static bool is_voter(const json_t *member)
{
    return strcmp(tn__json_text(member, "role", ""), "voter") == 0;
}

static const char *role_of(const json_t *member)
{
    return is_voter(member) && tn__json_flag(member, "witness")
               ? "witness"
               : tn__json_text(member, "role", "?");
}

/* Without a witness, each voter that is connected is a copy. */
static void show_copies(const json_t *answer)
{
    const json_t *member;
    size_t i;
    bool has_witness = false;
    json_array_foreach(json_object_get(answer, "members"), i, member)
    {
        has_witness = has_witness || tn__json_flag(member, "witness");
    }
    if (has_witness && json_object_get(answer, "copies") != NULL) {
        tn__cmd_print(stdout, "copies of the newest writes: %lld\n",
                      (long long)tn__json_number(answer, "copies", 0));
    }
}

/* On standard error, because scripts read each line of the table as a member. */
static void show_changes(const json_t *answer)
{
    const json_t *member;
    size_t i;
    fflush(stdout);
    json_array_foreach(json_object_get(answer, "members"), i, member)
    {
        if (json_is_object(json_object_get(member, "obstacle"))) {
            tn__cmd_print(stderr, "the %s of %s waits%s\n",
                          tn__json_flag(member, "leaving") ? "removal" : "promotion",
                          tn__json_text(member, "name", "?"), tn__tool_obstacle(member).text);
        } else if (tn__json_flag(member, "held")) {
            tn__cmd_print(stderr,
                          "%s has caught up, and stays a learner until: etcdctl member promote ID "
                          "(etcdctl member list shows that ID)\n",
                          tn__json_text(member, "name", "?"));
        }
    }
    json_array_foreach(json_object_get(answer, "announced"), i, member)
    {
        tn__cmd_print(stderr,
                      "a %s is announced at %s, and has not joined. Start it, or take that back "
                      "with etcdctl member remove\n",
                      tn__json_text(member, "role", "?"), tn__json_text(member, "address", "?"));
    }
}

static bool has_pending_change(const json_t *answer)
{
    const json_t *member;
    size_t i;
    bool has = json_array_size(json_object_get(answer, "announced")) > 0;
    json_array_foreach(json_object_get(answer, "members"), i, member)
    {
        has = has || json_is_object(json_object_get(member, "obstacle"));
    }
    return has;
}

static bool is_obstacle(const json_t *why, enum tn__obstacle_kind kind)
{
    return strcmp(tn__json_text(why, "name", ""), tn__obstacle_name(kind)) == 0;
}

/* Why MAY STOP is no, on standard error: one line for all members that have the same reason. A
 * member that is away has stopped already, so it is named only if it has the only copy. */
static void show_stop_obstacles(const json_t *answer, bool is_wide)
{
    const json_t *members = json_object_get(answer, "members");
    size_t count = json_array_size(members);
    for (size_t first = 0; first < count; first++) {
        const json_t *why = json_object_get(json_array_get(members, first), "stop_obstacle");
        char bytes[TN_MEMBERS_MAX * (TN_MEMBER_NAME_BYTES_MAX + 2) + 1];
        struct tn__text names;
        bool is_new = is_wide ? json_is_object(why)
                              : tn__tool_is_stop_news(why, members, has_pending_change(answer));
        tn__text_init(&names, bytes, sizeof(bytes));
        for (size_t i = 0; i < count && is_new; i++) {
            const json_t *member = json_array_get(members, i);
            if (!json_equal(json_object_get(member, "stop_obstacle"), why)) {
                continue;
            }
            is_new = i >= first;
            if (tn__json_flag(member, "connected") || is_obstacle(why, TN_OBSTACLE_ONLY_COPY)) {
                tn__text_add(&names, "%s%s", names.length > 0 ? ", " : "",
                             tn__json_text(member, "name", "?"));
            }
        }
        if (is_new && (names.length > 0 || is_obstacle(why, TN_OBSTACLE_NO_QUORUM))) {
            tn__cmd_print(stderr, "%s%s%s. %s\n", bytes, names.length > 0 ? " may not stop: " : "",
                          tn__json_text(why, "reason", "?"), tn__json_text(why, "remedy", "?"));
        }
    }
}

/* With such a lease time, members that look healthy do no work. */
static void warn_of_short_lease(struct tn__tool *tool)
{
    struct tn__call_answer status;
    /* Without an answer there is no condition. */
    (void)tn__call_endpoint(&tool->caller.nodes[tool->caller.current], "GET", "/v1/status", NULL,
                            tn__clock_now() + tool->caller.timeout, &status);
    const json_t *condition = tn__json_condition(status.json, TN_CONDITION_SHORT_LEASE);
    if (condition != NULL) {
        tn__cmd_print(stderr, "warning: %s\n", tn__json_text(condition, "reason", "?"));
    }
    json_decref(status.json);
}

/* Round up to two digits. 0: the time is not known. */
static void add_time(struct tn__table *table, int64_t microseconds)
{
    char bytes[32] = "-";
    int64_t step = 10;
    while (microseconds / step >= 100) {
        step *= 10;
    }
    if (microseconds > 0) {
        tn_time steps = (tn_time)((microseconds - 1) / step + 1);
        struct tn__text text;
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__text_add_duration(&text, steps * (tn_time)step * TN_MICROSECOND);
    }
    tn__table_add(table, "%s", bytes);
}

/* Scripts read the last columns of a row as version and level, so only a wide table has more. */
static void print_members(const json_t *members, int64_t level, bool is_wide)
{
    const struct tn__column columns[] = {
        {"MEMBER", .piped_bytes = 16},
        {"ID", .piped_bytes = 5, .more_blanks = 1, .is_number = true},
        {"ROLE", .piped_bytes = 8},
        {"STATE", .piped_bytes = 13},
        {"MAY STOP", .piped_bytes = 8},
        {"ADDRESS", .piped_bytes = 21},
        {"VERSION", .piped_bytes = 8},
        {"LEVEL", .piped_bytes = is_wide ? 5 : 0, .is_optional = true},
        {is_wide ? "RTT" : NULL, .piped_bytes = 7, .is_optional = true},
        {"WRITE", .is_optional = true},
        {0}};
    struct tn__table table;
    const json_t *member;
    size_t i;
    tn__table_init(&table, columns);
    json_array_foreach(members, i, member)
    {
        tn__table_add(&table, "%s", tn__json_text(member, "name", "?"));
        tn__table_add(&table, "%lld", (long long)tn__json_number(member, "node", 0));
        tn__table_add(&table, "%s", role_of(member));
        tn__table_add(&table, "%s", state_of(member));
        tn__table_add(&table, "%s", tn__json_flag(member, "may_stop") ? "yes" : "no");
        tn__table_add(&table, "%s", tn__json_text(member, "address", ""));
        tn__table_add(&table, "%s", tn__json_text(member, "version", "?"));
        tn__table_add(&table, "%lld", (long long)level);
        if (is_wide) {
            add_time(&table, tn__json_number(member, "round_trip_us", 0));
            add_time(&table, tn__json_number(member, "write_us", 0));
        }
    }
    tn__table_print(&table);
}

int tn__tool_show_members(struct tn__tool *tool)
{
    struct tn__call_answer answer = {0};
    int status = tn__tool_fetch_members(tool, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (answer.json == NULL) {
        return show_etcd(tool);
    }
    json_t *members = json_object_get(answer.json, "members");
    if (tool->json) {
        mark_reported_damage(members);
        tn__tool_print(answer.json);
        return TN_CMD_DONE;
    }
    bool is_wide = tn__flag_switch(&tool->options, "wide") || isatty(STDOUT_FILENO) == 1;
    print_members(members, tn__json_number(answer.json, "level", 0), is_wide);
    show_copies(answer.json);
    show_changes(answer.json);
    show_stop_obstacles(answer.json, is_wide);
    warn_of_short_lease(tool);
    json_decref(answer.json);
    return TN_CMD_DONE;
}
