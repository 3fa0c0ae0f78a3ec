/* lease grant|revoke|keep-alive|ttl|list: leases of the key-value store. Keys that were put with a
 * lease are deleted when it ends. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cmd/tenure/calls/tool_output.h"
#include "cmd/tenure/calls/tool_store.h"
#include "common/base/plain.h"
#include "common/os/clock.h"
#include "common/os/journal.h"

/* Print the answer with --json, else the text. Takes the answer's JSON. */
static int finish(const struct tn__tool *tool, struct tn__call_answer *answer, const char *text)
{
    if (tool->json) {
        tn__tool_print(answer->json);
    } else {
        printf("%s", text);
        json_decref(answer->json);
    }
    return TN_CMD_DONE;
}

static int grant(struct tn__tool *tool, const char *ttl)
{
    char why[TN_FLAG_WHY_BYTES];
    char id[32];
    tn_time duration;
    struct tn__call_answer answer;
    if (!tn__flag_parse_duration(ttl, &duration, why)) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "%s", why);
    }
    json_int_t seconds = (json_int_t)((duration + TN_SECOND - 1) / TN_SECOND);
    int status =
        tn__tool_change(tool, "/v3/lease/grant", json_pack("{s:I}", "TTL", seconds), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    snprintf(id, sizeof(id), "%lld\n", (long long)tn__json_integer(answer.json, "ID"));
    return finish(tool, &answer, id);
}

static int revoke(struct tn__tool *tool, json_int_t id)
{
    struct tn__call_answer answer;
    int status = tn__tool_change(tool, "/v3/lease/revoke", json_pack("{s:I}", "ID", id), &answer);
    return status == TN_CMD_DONE ? finish(tool, &answer, "") : status;
}

static int revoke_of_user(struct tn__tool *tool, const char *user)
{
    char text[64];
    struct tn__call_answer answer;
    if (*user == '\0' || !tn__is_utf8(user)) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--leases-of: give a user's name, in UTF-8");
    }
    json_t *request = json_pack("{s:s}", "name", user);
    int status = tn__tool_change(tool, "/v3/lease/revoke-user", request, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    long long count = tn__json_integer(answer.json, "revoked");
    snprintf(text, sizeof(text), "%lld %s revoked\n", count,
             count == 1 ? "lease is" : "leases are");
    return finish(tool, &answer, text);
}

static int lease_is_gone(const struct tn__tool *tool, json_int_t id, int status)
{
    return tn__tool_fail(tool, status, "no_lease",
                         "there is no lease %lld: it has ended. tenure lease grant makes a new one",
                         (long long)id);
}

/* Renew until the lease ends or a signal comes. While no server answers, the lease goes on for the
 * time that was granted last, so the renewal is tried again until that is over. */
static int keep_alive(struct tn__tool *tool, json_int_t id)
{
    tn_time lease_end = 0; /* as far as known here; 0: never renewed */
    tn__output_begin_stream();
    for (;;) {
        struct tn__call_answer answer;
        tn_time wait = TN_SECOND;
        int status =
            tn__tool_ask(tool, "/v3/lease/keepalive", json_pack("{s:I}", "ID", id), &answer);
        if (status == TN_CMD_DONE) {
            json_t *result = json_object_get(answer.json, "result");
            int64_t ttl = tn__json_integer(result, "TTL");
            if (ttl > 0 && tool->json) {
                tn__tool_print(json_incref(result));
            }
            json_decref(answer.json);
            if (ttl <= 0) {
                return lease_is_gone(tool, id, lease_end == 0 ? TN_TOOL_NOT_SO : TN_TOOL_LOST);
            }
            lease_end = answer.sent + (tn_time)ttl * TN_SECOND;
            wait = (tn_time)ttl * TN_SECOND / 3;
        } else if (lease_end == 0) {
            return status;
        } else if (tn__clock_now() >= lease_end) {
            tn__cmd_print(stderr,
                          "%stenure: lease %lld was not renewed within its TTL, so it may have "
                          "ended. Giving up\n",
                          tn__journal_stderr(TN_LEVEL_ERROR), (long long)id);
            return TN_TOOL_LOST;
        }
        const struct timespec pause = {.tv_sec = (time_t)(wait / TN_SECOND),
                                       .tv_nsec = (long)(wait % TN_SECOND)};
        nanosleep(&pause, NULL);
    }
}

static int show_ttl(struct tn__tool *tool, json_int_t id)
{
    char left[32];
    struct tn__call_answer answer;
    int status = tn__tool_ask(tool, "/v3/lease/timetolive",
                              json_pack("{s:I, s:b}", "ID", id, "keys", 1), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    int64_t ttl = tn__json_integer(answer.json, "TTL");
    if (ttl < 0) {
        json_decref(answer.json);
        return lease_is_gone(tool, id, TN_TOOL_NOT_SO);
    }
    snprintf(left, sizeof(left), "%llds\n", (long long)ttl);
    return finish(tool, &answer, left);
}

static int list(struct tn__tool *tool)
{
    struct tn__call_answer answer;
    const json_t *lease;
    size_t i;
    int status = tn__tool_ask(tool, "/v3/lease/leases", json_object(), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    const json_t *leases = json_object_get(answer.json, "leases");
    json_array_foreach(leases, i, lease)
    {
        if (!tool->json) {
            printf("%lld\n", (long long)tn__json_integer(lease, "ID"));
        }
    }
    return finish(tool, &answer, "");
}

int tn__tool_lease(struct tn__tool *tool)
{
    static const struct {
        const char *name;
        int (*run)(struct tn__tool *tool, json_int_t id);
    } actions[] = {{"revoke", revoke}, {"keep-alive", keep_alive}, {"ttl", show_ttl}};
    const struct tn__flags *options = &tool->options;
    const char *action = options->arguments[0];
    const char *what = options->arguments_count > 1 ? options->arguments[1] : NULL;
    char why[TN_FLAG_WHY_BYTES];
    int64_t id = 0;
    if (tn__flag_given(options, "leases-of")) {
        return strcmp(action, "revoke") == 0 && what == NULL
                   ? revoke_of_user(tool, tn__flag_text(options, "leases-of"))
                   : tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                                   "write: tenure lease revoke --leases-of USER");
    }
    if (strcmp(action, "list") == 0 && what == NULL) {
        return list(tool);
    }
    if (strcmp(action, "grant") == 0 && what != NULL) {
        return grant(tool, what);
    }
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]) && what != NULL; i++) {
        if (strcmp(action, actions[i].name) == 0) {
            if (!tn__tool_parse_lease(what, &id, why)) {
                return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "%s", why);
            }
            return id != 0 ? actions[i].run(tool, id)
                           : tn__tool_fail(tool, TN_CMD_USAGE, "usage", "no lease has the id 0");
        }
    }
    return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "write: tenure lease %s",
                         options->command->arguments);
}
