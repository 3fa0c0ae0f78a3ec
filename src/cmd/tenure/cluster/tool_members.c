/* members [add|remove|cancel ...]: who belongs to the cluster, who votes, and who may be stopped.
 * Of a cluster of etcd's servers it shows what these tell. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <tenure/error.h>
#include <tenure/limits.h>

#include "base/feature_level.h"
#include "cmd/cmd_progress.h"
#include "cmd/cmd_table.h"
#include "cmd/tenure/cluster/tool_changes.h"
#include "cmd/tenure/cluster/tool_members_check.h"
#include "cmd/tenure/data/tool_restore.h"
#include "cmd/tenure/calls/tool_store.h"
#include "node/disk/node_found.h"
#include "os/clock.h"
#include "os/file_posix.h"
#include "os/journal.h"

/* Between two questions while the cluster decides. */
#define ASK_AGAIN_NS (100 * TN_MILLISECOND)

/* How long one call waits for a removal. Then another endpoint can take over. */
#define HELD_NS (30 * TN_SECOND)

/* For the first answer of each member. A firewall may drop what is sent to its client port. */
#define ASK_MEMBER_NS TN_SECOND

static const char *state_of(const json_t *member)
{
    const char *trouble = json_string_value(json_array_get(json_object_get(member, "troubles"), 0));
    return tn__tool_flag(member, "leaving")     ? "leaving"
           : trouble != NULL                    ? trouble
           : tn__tool_flag(member, "damaged")   ? "damaged"
           : tn__tool_flag(member, "connected") ? "connected"
                                                : "not connected";
}

/* ---- A cluster of etcd ----------------------------------------------------------------------- */

/* Does the first endpoint that answers have etcd's API alone? */
static bool is_etcd(struct tn__tool *tool)
{
    tn_time end = tn__clock_now() + tool->timeout;
    for (uint32_t left = tool->nodes_count; left > 0; left--) {
        struct tn__tool_answer answer;
        int result = tn__tool_call_node(&tool->nodes[tool->current], "GET", "/v1/members", NULL,
                                        tn__http_share(end, left), &answer);
        if (result == TN_OK) {
            json_decref(answer.json);
            return false;
        }
        if (result == TN_ERROR_MALFORMED) {
            int status = tn__tool_call_node(&tool->nodes[tool->current], "GET", "/version", NULL,
                                            tn__http_share(end, left), &answer);
            bool has_version = json_object_get(answer.json, "etcdserver") != NULL;
            json_decref(answer.json);
            return status == TN_OK && has_version;
        }
        tool->current = (tool->current + 1) % tool->nodes_count;
    }
    return false;
}

/* What a member tells of itself, at its first client URL. NULL: it does not answer. */
static json_t *ask_status(const struct tn__tool *tool, const json_t *member)
{
    struct tn__tool_answer answer = {0};
    const json_t *urls = json_object_get(member, "clientURLs");
    const char *url = json_string_value(json_array_get(urls, 0));
    struct tn__http *node = url != NULL ? malloc(sizeof(*node)) : NULL;
    if (node != NULL && tn__http_open(node, url, &tool->tls) == TN_OK) {
        (void)tn__tool_call_node(node, "POST", "/v3/maintenance/status", json_object(),
                                 tn__clock_now() + tool->timeout, &answer);
        tn__http_close(node);
    }
    free(node);
    return answer.json;
}

static json_t *describe(const struct tn__tool *tool, const json_t *member)
{
    char id[24];
    const char *number = tn__tool_text(member, "ID", "0");
    snprintf(id, sizeof(id), "%llx", strtoull(number, NULL, 10));
    json_t *status = ask_status(tool, member);
    const json_t *peers = json_object_get(member, "peerURLs");
    const char *address = json_string_value(json_array_get(peers, 0));
    json_t *described = json_pack(
        "{s:s, s:s, s:s, s:b, s:b, s:s, s:I, s:s}", "name", tn__tool_text(member, "name", ""), "id",
        id, "role", tn__tool_flag(member, "isLearner") ? "learner" : "voter", "connected",
        status != NULL, "leader",
        status != NULL && strcmp(tn__tool_text(status, "leader", ""), number) == 0, "version",
        tn__tool_text(status, "version", "?"), "db_size",
        (json_int_t)tn__tool_integer(status, "dbSize"), "address", address != NULL ? address : "");
    json_decref(status);
    return described;
}

static int show_etcd(struct tn__tool *tool)
{
    struct tn__tool_answer answer;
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
        tn__progress_bytes(size, sizeof(size), (uint64_t)tn__tool_number(member, "db_size", 0));
        tn__table_add(&table, "%s", tn__tool_text(member, "name", "?"));
        tn__table_add(&table, "%s", tn__tool_text(member, "id", "?"));
        tn__table_add(&table, "%s", tn__tool_text(member, "role", "?"));
        tn__table_add(&table, "%s", state_of(member));
        tn__table_add(&table, "%s", tn__tool_flag(member, "leader") ? "yes" : "no");
        tn__table_add(&table, "%s", tn__tool_text(member, "version", "?"));
        tn__table_add(&table, "%s", size);
        tn__table_add(&table, "%s", tn__tool_text(member, "address", ""));
    }
    tn__table_print(&table);
    json_decref(members);
    return TN_CMD_DONE;
}

/* ---- A cluster of tenured -------------------------------------------------------------------- */

enum log_health { LOG_UNKNOWN, LOG_SOUND, LOG_DAMAGED };

/* The state of the logs of the member `id`, if that member answers at `node`. */
static enum log_health health_at(const struct tn__tool *tool, struct tn__http *node, int64_t id,
                                 tn_time deadline)
{
    struct tn__tool_answer answer;
    enum log_health health = LOG_UNKNOWN;
    if (tn__tool_call_node(node, "GET", "/v1/status", NULL, deadline, &answer) == TN_OK &&
        tn__tool_number(answer.json, "node", 0) == id &&
        tn__tool_fetch_groups(tool, node, answer.json)) {
        const json_t *group;
        size_t i;
        health = LOG_SOUND;
        json_array_foreach(json_object_get(answer.json, "groups"), i, group)
        {
            const char *state = tn__tool_text(group, "state", "");
            if (strcmp(state, "damaged") == 0 || strcmp(state, "stopped") == 0) {
                health = LOG_DAMAGED;
            }
        }
    }
    json_decref(answer.json);
    return health;
}

/* Ask another member, at the client URL that `status` of the current endpoint has for it. */
static enum log_health health_of(const struct tn__tool *tool, const json_t *status, int64_t id,
                                 tn_time deadline)
{
    const json_t *peer;
    size_t i;
    const char *url = NULL;
    json_array_foreach(json_object_get(status, "members"), i, peer)
    {
        url = tn__tool_number(peer, "node", 0) == id ? tn__tool_text(peer, "url", NULL) : url;
    }
    enum log_health health = LOG_UNKNOWN;
    struct tn__http *node = url != NULL ? malloc(sizeof(*node)) : NULL;
    if (node != NULL && tn__http_open(node, url, &tool->tls) == TN_OK) {
        health = health_at(tool, node, id, deadline);
        tn__http_close(node);
    }
    free(node);
    return health;
}

/* Below TN_FEATURE_HEALTH a member does not know whether the log of another one is damaged, so each
 * one is asked. A member that answers gets the field `damaged`. */
static void ask_for_damage(struct tn__tool *tool, json_t *members)
{
    struct tn__http *current = &tool->nodes[tool->current];
    struct tn__tool_answer status;
    json_t *member;
    size_t i;
    /* Without an answer no URL is known, and the other members get no field. */
    (void)tn__tool_call_node(current, "GET", "/v1/status", NULL, tn__clock_now() + tool->timeout,
                             &status);
    json_array_foreach(members, i, member)
    {
        int64_t id = tn__tool_number(member, "node", 0);
        tn_time end = tn__clock_now() + ASK_MEMBER_NS;
        enum log_health health = tn__tool_flag(member, "self") ? health_at(tool, current, id, end)
                                 : tn__tool_flag(member, "connected")
                                     ? health_of(tool, status.json, id, end)
                                     : LOG_UNKNOWN;
        if (health != LOG_UNKNOWN) {
            json_object_set_new(member, "damaged", json_boolean(health == LOG_DAMAGED));
        }
    }
    json_decref(status.json);
}

/* The same field, from the members' own reports. */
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
    return strcmp(tn__tool_text(member, "role", ""), "voter") == 0;
}

static const char *role_of(const json_t *member)
{
    return is_voter(member) && tn__tool_flag(member, "witness")
               ? "witness"
               : tn__tool_text(member, "role", "?");
}

/* Without a witness, each voter that is connected is a copy. */
static void show_copies(const json_t *answer)
{
    const json_t *member;
    size_t i;
    bool has_witness = false;
    json_array_foreach(json_object_get(answer, "members"), i, member)
    {
        has_witness = has_witness || tn__tool_flag(member, "witness");
    }
    if (has_witness && json_object_get(answer, "copies") != NULL) {
        tn__cmd_print(stdout, "copies of the newest writes: %lld\n",
                      (long long)tn__tool_number(answer, "copies", 0));
    }
}

static bool can_vote(const json_t *member)
{
    return is_voter(member) && tn__tool_flag(member, "connected") &&
           !tn__tool_flag(member, "damaged");
}

/* Clear `may_stop` of each voter without which the undamaged voters are no majority. */
static void count_damaged_as_absent(json_t *members)
{
    json_t *member;
    size_t i;
    uint32_t voters = 0;
    uint32_t able = 0;
    json_array_foreach(members, i, member)
    {
        voters += is_voter(member) ? 1 : 0;
        able += can_vote(member) ? 1 : 0;
    }
    json_array_foreach(members, i, member)
    {
        if (is_voter(member) && able - (can_vote(member) ? 1 : 0) <= voters / 2) {
            json_object_set_new(member, "may_stop", json_false());
        }
    }
}

static void warn_of_unasked(const json_t *members)
{
    const json_t *member;
    size_t i;
    fflush(stdout);
    json_array_foreach(members, i, member)
    {
        if (can_vote(member) && json_object_get(member, "damaged") == NULL) {
            tn__cmd_print(stderr,
                          "tenure: the client port of %s can't be reached from here. MAY STOP "
                          "holds only if tenure status shows no damage there\n",
                          tn__tool_text(member, "name", "?"));
        }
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
                          tn__tool_flag(member, "leaving") ? "removal" : "promotion",
                          tn__tool_text(member, "name", "?"), tn__tool_obstacle(member).text);
        } else if (tn__tool_flag(member, "held")) {
            tn__cmd_print(stderr,
                          "%s has caught up, and stays a learner until: etcdctl member promote ID "
                          "(etcdctl member list shows that ID)\n",
                          tn__tool_text(member, "name", "?"));
        }
    }
    json_array_foreach(json_object_get(answer, "announced"), i, member)
    {
        tn__cmd_print(stderr,
                      "a %s is announced at %s, and has not joined. Start it, or take that back "
                      "with etcdctl member remove\n",
                      tn__tool_text(member, "role", "?"), tn__tool_text(member, "address", "?"));
    }
}

/* A server of release afc5a8d9 gives neither its version nor the level. */
static void fill_in_first_level(json_t *answer)
{
    json_t *member;
    size_t i;
    json_object_set_new(answer, "level", json_integer(TN_FEATURE_LEVEL_FIRST));
    json_array_foreach(json_object_get(answer, "members"), i, member)
    {
        json_object_set_new(member, "version",
                            tn__tool_flag(member, "self") ? json_string(TN_RELEASE_FIRST_LEVEL)
                                                          : json_null());
    }
}

static void print_members(const json_t *members, int64_t level)
{
    static const struct tn__column columns[] = {
        {"MEMBER", .piped_bytes = 16},
        {"ID", .piped_bytes = 5, .more_blanks = 1, .is_number = true},
        {"ROLE", .piped_bytes = 8},
        {"STATE", .piped_bytes = 13},
        {"MAY STOP", .piped_bytes = 8},
        {"ADDRESS", .piped_bytes = 21},
        {"VERSION", .piped_bytes = 8},
        {"LEVEL", .is_optional = true},
        {0}};
    struct tn__table table;
    const json_t *member;
    size_t i;
    tn__table_init(&table, columns);
    json_array_foreach(members, i, member)
    {
        tn__table_add(&table, "%s", tn__tool_text(member, "name", "?"));
        tn__table_add(&table, "%lld", (long long)tn__tool_number(member, "node", 0));
        tn__table_add(&table, "%s", role_of(member));
        tn__table_add(&table, "%s", state_of(member));
        tn__table_add(&table, "%s", tn__tool_flag(member, "may_stop") ? "yes" : "no");
        tn__table_add(&table, "%s", tn__tool_text(member, "address", ""));
        tn__table_add(&table, "%s", tn__tool_text(member, "version", "?"));
        tn__table_add(&table, "%lld", (long long)level);
    }
    tn__table_print(&table);
}

/* A server that has left the cluster lists no members, so the next endpoint is asked. */
static int fetch_list(struct tn__tool *tool, struct tn__tool_answer *answer)
{
    int status = TN_CMD_FAILED;
    for (uint32_t left = tool->nodes_count; left > 0; left--) {
        json_decref(answer->json);
        if (tn__tool_call(tool, "GET", "/v1/members", NULL, NULL, answer, &status) != TN_OK) {
            return status;
        }
        if (answer->status != 200) {
            return tn__tool_refused(tool, answer);
        }
        if (json_array_size(json_object_get(answer->json, "members")) > 0) {
            return TN_CMD_DONE;
        }
        tool->current = (tool->current + 1) % tool->nodes_count;
    }
    tn__cmd_print(stderr, "tenure: this member has left the cluster: ask another one\n");
    return TN_CMD_DONE;
}

static int show(struct tn__tool *tool)
{
    struct tn__tool_answer answer = {0};
    if (is_etcd(tool)) {
        return show_etcd(tool);
    }
    int status = fetch_list(tool, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    json_t *members = json_object_get(answer.json, "members");
    if (json_object_get(answer.json, "level") == NULL) {
        fill_in_first_level(answer.json);
    }
    if (tn__tool_number(answer.json, "level", 0) >= TN_FEATURE_HEALTH) {
        mark_reported_damage(members);
    } else {
        ask_for_damage(tool, members);
        count_damaged_as_absent(members);
    }
    if (tool->json) {
        tn__tool_print(answer.json);
        return TN_CMD_DONE;
    }
    print_members(members, tn__tool_number(answer.json, "level", 0));
    show_copies(answer.json);
    show_changes(answer.json);
    warn_of_unasked(members);
    json_decref(answer.json);
    return TN_CMD_DONE;
}

/* ---- Removing a member ----------------------------------------------------------------------- */

/* The name counts at the first look only, as a successor may get it. */
struct removal {
    const char *name;
    int64_t id;      /* 0: no member has the name */
    int64_t version; /* of the newest roster that was seen; -1: none was */
    bool can_wait;   /* the server takes `node` and `wait`, which release afc5a8d9 does not */
    bool was_absent; /* the member was not connected before its removal */
    enum { REMOVAL_WISHED, REMOVAL_DECIDED, REMOVAL_CANCELLED, REMOVAL_OVER } state;
    json_t *last;    /* the last member or error that had the field `obstacle`; NULL: none */
    json_t *members; /* the last list that had the member; NULL: none */
};

static void note_obstacle(struct removal *removal, json_t *object)
{
    if (json_is_object(json_object_get(object, "obstacle"))) {
        json_decref(removal->last);
        removal->last = json_incref(object);
    }
}

/* The id of the member with this name. One that stays goes before one that leaves. 0: none. */
static int64_t id_of(const json_t *members, const char *name)
{
    const json_t *member;
    size_t i;
    int64_t id = 0;
    json_array_foreach(members, i, member)
    {
        if (strcmp(tn__tool_text(member, "name", ""), name) == 0 &&
            (id == 0 || !tn__tool_flag(member, "leaving"))) {
            id = tn__tool_number(member, "node", 0);
        }
    }
    return id;
}

/* Learn from the list of members how far the removal is. */
static int look_at_removal(struct tn__tool *tool, struct removal *removal)
{
    struct tn__tool_answer answer;
    int status = TN_CMD_FAILED;
    if (tn__tool_call(tool, "GET", "/v1/members", NULL, NULL, &answer, &status) != TN_OK) {
        return status;
    }
    if (answer.status != 200) {
        return tn__tool_refused(tool, &answer);
    }
    json_t *members = json_object_get(answer.json, "members");
    json_t *member;
    size_t i;
    bool was_decided = removal->state == REMOVAL_DECIDED;
    int64_t version = tn__tool_number(answer.json, "version", 0);
    removal->can_wait = json_object_get(answer.json, "level") != NULL;
    /* A server may be behind the last one. One that has left lists no members. */
    if (version >= removal->version && json_array_size(members) > 0) {
        removal->id = removal->version < 0 ? id_of(members, removal->name) : removal->id;
        removal->version = version;
        removal->state = removal->id != 0 ? REMOVAL_OVER : REMOVAL_WISHED;
        json_array_foreach(members, i, member)
        {
            if (tn__tool_number(member, "node", 0) == removal->id) {
                removal->state = tn__tool_flag(member, "leaving") ? REMOVAL_DECIDED
                                 : was_decided                    ? REMOVAL_CANCELLED
                                                                  : REMOVAL_WISHED;
                if (removal->members == NULL) {
                    removal->was_absent = !tn__tool_flag(member, "connected");
                }
                note_obstacle(removal, member);
                json_decref(removal->members);
                removal->members = json_incref(members);
            }
        }
    }
    json_decref(answer.json);
    return TN_CMD_DONE;
}

/* Ask for the removal, and wait for it until `end` at most. Without an answer the next look shows
 * what has happened. A server that takes no id is held to the roster that was seen. So is each one
 * after the decision, or else this request would undo a cancellation. */
static int ask_for_removal(struct tn__tool *tool, struct removal *removal, tn_time end)
{
    struct tn__tool_answer answer;
    tn_time now = tn__clock_now();
    bool waits = removal->can_wait && now < end;
    json_t *body = removal->can_wait
                       ? json_pack("{s:s, s:I, s:b}", "name", removal->name, "node",
                                   (json_int_t)removal->id, "wait", waits)
                       : json_pack("{s:s, s:I}", "name", removal->name, "version",
                                   (json_int_t)(removal->id != 0 ? removal->version : 0));
    if (removal->state == REMOVAL_DECIDED) {
        json_object_set_new(body, "version", json_integer(removal->version));
    }
    tn_time deadline = !waits ? now + tool->timeout : end - now < HELD_NS ? end : now + HELD_NS;
    if (tn__tool_call_node(&tool->nodes[tool->current], "POST", "/v1/members/remove", body,
                           deadline, &answer) != TN_OK) {
        return tool->nodes[tool->current].is_witness ? tn__tool_drop_witness(tool) : TN_CMD_DONE;
    }
    const char *error = tn__tool_text(answer.json, "error", "");
    /* Release afc5a8d9 has one error for all conflicts, so its message counts. */
    bool is_outdated = removal->id != 0 &&
                       (strcmp(error, "not_found") == 0 ||
                        strstr(tn__tool_text(answer.json, "message", ""), "changed meanwhile"));
    if (answer.status != 200 && answer.status != 503 && !is_outdated) {
        return tn__tool_refused(tool, &answer);
    }
    note_obstacle(removal, answer.json);
    if (strcmp(error, "stopping") == 0) {
        tool->current = (tool->current + 1) % tool->nodes_count;
    }
    removal->state = tn__tool_flag(answer.json, "gone") ? REMOVAL_OVER : removal->state;
    json_decref(answer.json);
    return TN_CMD_DONE;
}

static int report_wait(struct tn__tool *tool, const struct removal *removal)
{
    char message[TN_TOOL_MESSAGE_BYTES];
    snprintf(message, sizeof(message),
             "%.100s %s%s. Do not stop %.100s while tenure members lists it", removal->name,
             removal->state == REMOVAL_DECIDED ? "leaves the cluster, but is still needed"
                                               : "may still leave, but that is not decided yet",
             tn__tool_obstacle(removal->last).text, removal->name);
    tn__cmd_print(stderr, "%stenure: %s\n", tn__journal_stderr(TN_LEVEL_ERROR), message);
    return tn__tool_end(
        tool, TN_TOOL_TIMEOUT, "timeout", message,
        json_pack("{s:O?}", "obstacle", json_object_get(removal->last, "obstacle")));
}

/* G6: succeed when the member is gone. It is no error if it leaves already. */
static int await_removal(struct tn__tool *tool, struct removal *removal)
{
    const struct timespec pause = {.tv_nsec = ASK_AGAIN_NS};
    tn_time end = tn__clock_now() + tn__flag_duration(&tool->options, "within");
    tn_time note_at = tn__clock_now() + HELD_NS;
    int status = look_at_removal(tool, removal);
    while (status == TN_CMD_DONE && removal->state != REMOVAL_OVER) {
        bool is_decided = removal->state == REMOVAL_DECIDED;
        if (removal->state == REMOVAL_CANCELLED) {
            return tn__tool_fail(tool, TN_CMD_FAILED, "conflict",
                                 "member %s: its removal was cancelled, and it stays",
                                 removal->name);
        }
        if (tn__clock_now() >= end + (is_decided ? 0 : tool->timeout)) {
            return report_wait(tool, removal);
        }
        if (is_decided && !tool->json && tn__clock_now() >= note_at) {
            tn__cmd_print(stderr, "tenure: waiting, as %s is still needed%s\n", removal->name,
                          tn__tool_obstacle(removal->last).text);
            note_at = TN_TIME_NEVER;
        }
        if (removal->can_wait || !is_decided) {
            status = ask_for_removal(tool, removal, end);
        }
        if (status == TN_CMD_DONE && removal->state != REMOVAL_OVER) {
            (void)nanosleep(&pause, NULL);
            status = look_at_removal(tool, removal);
        }
    }
    return status;
}

/* A voter has had the data. A learner or a follower may never have got it. */
static bool has_copy(const json_t *server)
{
    static const char *const faults[] = {"behind", "damaged",  "disk_fault", "disk_full",
                                         "halted", "isolated", "stuck"};
    const json_t *trouble;
    size_t i;
    bool is_sound = tn__tool_flag(server, "connected");
    json_array_foreach(json_object_get(server, "troubles"), i, trouble)
    {
        for (size_t k = 0; k < sizeof(faults) / sizeof(faults[0]) && json_is_string(trouble); k++) {
            is_sound = is_sound && strcmp(json_string_value(trouble), faults[k]) != 0;
        }
    }
    return is_sound || strcmp(tn__tool_text(server, "role", ""), "voter") == 0;
}

/* Without a witness, the status has no warning about copies. So report here what is left. */
static void warn_of_what_is_left(const struct removal *removal)
{
    const json_t *member;
    size_t i;
    const char *server = NULL;
    uint32_t servers = 0;
    uint32_t witnesses = 0;
    json_array_foreach(removal->members, i, member)
    {
        bool stays =
            tn__tool_number(member, "node", 0) != removal->id && !tn__tool_flag(member, "leaving");
        if (stays && tn__tool_flag(member, "witness")) {
            witnesses++;
        } else if (stays && has_copy(member)) {
            servers++;
            server = tn__tool_text(member, "name", "?");
        }
    }
    fflush(stdout);
    if (servers == 1) {
        tn__cmd_print(stderr, "tenure: %s has the only copy of the data. Add members\n", server);
    } else if (servers == 2 && witnesses == 0) {
        tn__cmd_print(stderr, "tenure: two servers alone tolerate no failure. Add a member\n");
    }
}

static int leave(struct tn__tool *tool, const char *name)
{
    struct removal removal = {.name = name, .version = -1};
    int status = await_removal(tool, &removal);
    json_decref(removal.last);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:s, s:I, s:b, s:b}", "name", name, "node",
                                 (json_int_t)removal.id, "leaving", true, "gone", true));
    } else if (status == TN_CMD_DONE) {
        tn__cmd_print(stdout, "%s leaves the cluster. It is not needed any more, %s\n", name,
                      removal.was_absent ? "and was not connected: if it still runs, stop it"
                                         : "and stops by itself if it is tenured");
        warn_of_what_is_left(&removal);
    }
    json_decref(removal.members);
    return status;
}

static int cancel(struct tn__tool *tool, const char *name)
{
    struct tn__tool_answer answer;
    json_t *body = json_pack("{s:s}", "name", name);
    if (body == NULL) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "the name of a member must be UTF-8");
    }
    int status = tn__tool_ask_change(tool, "/v1/members/cancel", body, &answer);
    if (status == TN_CMD_DONE && tool->json) {
        json_object_set_new(answer.json, "name", json_string(name));
        tn__tool_print(answer.json);
    } else if (status == TN_CMD_DONE) {
        tn__cmd_print(stdout, "%s %s\n", name,
                      tn__tool_flag(answer.json, "leaving")
                          ? "gets no vote, and leaves the cluster"
                          : "stays in the cluster, and in the groups in which it still votes");
        json_decref(answer.json);
    }
    return status;
}

static int announce(struct tn__tool *tool, const char *name, const char *address)
{
    struct tn__tool_answer answer;
    json_t *body = json_pack("{s:s, s:s}", "name", name, "address", address);
    if (body == NULL) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "the name and the address must be UTF-8");
    }
    int status = tn__tool_ask_change(tool, "/v1/members/add", body, &answer);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(answer.json);
    } else if (status == TN_CMD_DONE) {
        tn__cmd_print(stdout, "%s is announced. Start it at %s, with --join\n", name, address);
        json_decref(answer.json);
    }
    return status;
}

int tn__tool_members(struct tn__tool *tool)
{
    uint32_t count = tool->options.arguments_count;
    const char *const *arguments = (const char *const *)tool->options.arguments;
    if (count == 0) {
        return show(tool);
    }
    if (count <= 2 && strcmp(arguments[0], "check") == 0) {
        return tn__tool_members_check(tool, count == 2 ? arguments[1] : NULL);
    }
    if (count == 3 && strcmp(arguments[0], "add") == 0) {
        return announce(tool, arguments[1], arguments[2]);
    }
    if (count == 2 && strcmp(arguments[0], "cancel") == 0) {
        return cancel(tool, arguments[1]);
    }
    if (count != 2 || strcmp(arguments[0], "remove") != 0) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "write: tenure members, tenure members add NAME HOST:PORT, tenure "
                             "members remove NAME, tenure members cancel NAME, or tenure members "
                             "check [NAMES]");
    }
    return leave(tool, arguments[1]);
}

/* The files of a new data directory belong to its owner: see tn__restore_give(). */
static void give_to_owner(const char *path)
{
    const struct tn__files files = tn__file_posix();
    tn__file directory;
    if (files.operations->open_directory(files.context, path, false, &directory) == TN_OK) {
        tn__restore_give(directory, directory);
        files.operations->close(files.context, directory);
    }
}

int tn__tool_found(const struct tn__tool *tool, const char *name, const char *cluster,
                   const char *directory)
{
    char why[512];
    int error = tn__node_found(name, cluster, directory, why, sizeof(why));
    if (error != TN_OK) {
        return tn__tool_fail(tool, error == TN_ERROR_INVALID ? TN_CMD_USAGE : TN_CMD_FAILED,
                             "failed", "%s", why);
    }
    give_to_owner(directory);
    return TN_CMD_DONE;
}

/* init --name NAME --data-dir DIR: the first member of a new cluster. */
int tn__tool_init(struct tn__tool *tool)
{
    const struct tn__flags *flags = &tool->options;
    const char *name = tn__flag_text(flags, "name");
    const char *directory = tn__flag_text(flags, "data-dir");
    if (name == NULL || directory == NULL) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "write: tenure init --name NAME --data-dir DIR");
    }
    int status = tn__tool_found(tool, name, tn__flag_text(flags, "cluster"), directory);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (tool->json) {
        tn__tool_print(json_pack("{s:s, s:s}", "name", name, "data_dir", directory));
    } else {
        tn__cmd_print(stdout,
                      "%s founds a cluster. Now start it: tenured --name %s --data-dir %s\n"
                      "Unless it stays a single server, add: "
                      "--listen-peer HOST:PORT --join OTHER_MEMBERS --cluster-key-file FILE\n"
                      "Do not run tenure init to replace a member of a cluster that exists.\n",
                      name, name, directory);
    }
    return TN_CMD_DONE;
}
