/* The commands about the key-value store's size: `tenure compact`, `tenure alarm`, and the store's
 * lines in `tenure status`. */
#include <stdio.h>
#include <string.h>

#include "cmd/tenure/calls/tool_store.h"
#include "cmd/tenure/cluster/tool_show.h"
#include "common/os/clock.h"

/* ---- status ---------------------------------------------------------------------------------- */

struct size {
    char text[32];
};

static struct size size_of(const json_t *store, const char *field)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double number = (double)tn__json_number(store, field, 0);
    size_t unit = 0;
    for (; number >= 1024 && unit + 1 < sizeof(units) / sizeof(units[0]); unit++) {
        number /= 1024;
    }
    struct size size;
    snprintf(size.text, sizeof(size.text), "%.*f %s", unit == 0 ? 0 : 1, number, units[unit]);
    return size;
}

struct meaning {
    char text[512];
};

/* The words after the name of an alarm. `member` has raised it; NULL: that is not known. */
static struct meaning meaning_of(const char *alarm, const char *member)
{
    struct meaning meaning;
    struct tn__text text;
    bool is_full = strcmp(alarm, "NOSPACE") == 0;
    tn__text_init(&text, meaning.text, sizeof(meaning.text));
    if (is_full || strcmp(alarm, "CORRUPT") == 0) {
        tn__text_add(&text, ": ");
        (void)tn__condition_describe(is_full ? TN_CONDITION_NOSPACE : TN_CONDITION_CORRUPT,
                                     TN_FIGURES(member), &text);
    }
    return meaning;
}

static void show_full_quotas(const json_t *quotas)
{
    for (size_t i = 0; i < json_array_size(quotas); i++) {
        const json_t *quota = json_array_get(quotas, i);
        const char *prefix = tn__json_text(quota, "prefix", NULL);
        if (prefix != NULL) {
            tn__cmd_print(stdout,
                          "  quota  the keys below %s take %s of %s: see tenure quota list\n",
                          prefix, size_of(quota, "used").text, size_of(quota, "limit").text);
        } else {
            tn__cmd_print(stdout, "  quota  user %s has %lld of %lld leases: see tenure du\n",
                          tn__json_text(quota, "user", "?"),
                          (long long)tn__json_number(quota, "used", 0),
                          (long long)tn__json_number(quota, "limit", 0));
        }
    }
}

void tn__tool_show_store(const json_t *node)
{
    const json_t *store = json_object_get(node, "store");
    const json_t *alarm;
    size_t i;
    if (store != NULL) {
        bool has_quota = json_is_integer(json_object_get(store, "quota_bytes"));
        tn__cmd_print(stdout, "  store  %s %s%s, %s without history; %lld keys, revision %lld\n",
                      size_of(store, "bytes").text, has_quota ? "of " : "and no quota",
                      has_quota ? size_of(store, "quota_bytes").text : "",
                      size_of(store, "bytes_in_use").text,
                      (long long)tn__json_number(store, "keys", 0),
                      (long long)tn__json_number(store, "revision", 0));
        show_full_quotas(json_object_get(store, "full_quotas"));
    }
    json_array_foreach(json_object_get(node, "alarms"), i, alarm)
    {
        tn__cmd_print(stdout, "  alarm  %s\n",
                      json_is_string(alarm) ? json_string_value(alarm) : "?");
    }
}

/* ---- compact --------------------------------------------------------------------------------- */

#define COMPACTION_PATH "/v3/kv/compaction"

/* Read the store's current revision. The read is linearizable, so the revision covers each
 * acknowledged deletion. A refusal names what the compaction needs. */
static int read_revision(struct tn__tool *tool, uint64_t *revision)
{
    struct tn__call_answer answer;
    int status;
    json_t *request = json_pack("{s:o, s:b}", "key", tn__json_encode("", 1), "count_only", true);
    if (tn__tool_call(tool, "POST", "/v3/kv/range", request, NULL, &answer, &status) != TN_OK) {
        return status;
    }
    if (answer.status != 200) {
        return tn__tool_store_refused(tool, COMPACTION_PATH, answer.json);
    }
    *revision = (uint64_t)tn__json_integer(json_object_get(answer.json, "header"), "revision");
    json_decref(answer.json);
    return TN_CMD_DONE;
}

/* A compaction is safe to repeat, so the request fails over from endpoint to endpoint, like a
 * read. */
int tn__tool_compact(struct tn__tool *tool)
{
    char why[TN_FLAG_WHY_BYTES];
    uint64_t wanted = 0;
    uint64_t present = 0;
    if (tool->options.arguments_count > 0 &&
        !tn__flag_parse_number(tool->options.arguments[0], 1, INT64_MAX, &wanted, why)) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "%s", why);
    }
    int status = read_revision(tool, &present);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (wanted > present) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "refused",
                             "the store is at revision %llu: give that or an earlier one",
                             (unsigned long long)present);
    }
    json_int_t revision = (json_int_t)(wanted != 0 ? wanted : present);
    struct tn__call_answer answer;
    json_t *request = json_pack("{s:I, s:b}", "revision", revision, "physical", true);
    status = tn__tool_repeatable_change(tool, COMPACTION_PATH, request, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (answer.status != 200 && tn__reason_of(answer.json) != TN_REFUSED_COMPACTED) {
        return tn__tool_store_refused(tool, COMPACTION_PATH, answer.json);
    }
    json_decref(answer.json);
    if (tool->json) {
        tn__tool_print(json_pack("{s:I}", "revision", revision));
    } else {
        printf("the history before revision %lld is deleted\n", (long long)revision);
    }
    return TN_CMD_DONE;
}

/* ---- alarm ----------------------------------------------------------------------------------- */

/* The text that `tenure alarm disarm` prints after the name of a cleared alarm. */
static const char *end_of(const char *alarm)
{
    return strcmp(alarm, "NOSPACE") == 0
               ? " has ended. It comes back if the store is still full: see tenure status"
               : " has ended";
}

/* Print an alarm with the name of its member. Without the member list it lacks only that name. */
static void show_alarm(struct tn__tool *tool, const json_t *alarm)
{
    const char *name = tn__json_text(alarm, "alarm", "?");
    const char *raiser = NULL;
    struct tn__call_answer list = {0};
    const json_t *member;
    size_t i;
    (void)tn__call_endpoint(&tool->caller.nodes[tool->caller.current], "POST",
                            "/v3/cluster/member/list", json_object(),
                            tn__clock_now() + tool->caller.timeout, &list);
    json_array_foreach(json_object_get(list.json, "members"), i, member)
    {
        if (json_equal(json_object_get(member, "ID"), json_object_get(alarm, "memberID"))) {
            raiser = tn__json_text(member, "name", NULL);
        }
    }
    tn__cmd_print(stdout, "%s%s\n", name, meaning_of(name, raiser).text);
    json_decref(list.json);
}

static int disarm(struct tn__tool *tool, const json_t *alarm)
{
    struct tn__call_answer answer;
    json_t *request = json_deep_copy(alarm);
    json_object_set_new(request, "action", json_string("DEACTIVATE"));
    int status = tn__tool_change(tool, "/v3/maintenance/alarm", request, &answer);
    if (status == TN_CMD_DONE) {
        json_decref(answer.json);
    }
    return status;
}

/* Several members may have raised one alarm. It ends with the last of them. */
static bool is_last_of_name(const json_t *alarms, size_t index)
{
    const json_t *name = json_object_get(json_array_get(alarms, index), "alarm");
    for (size_t i = index + 1; i < json_array_size(alarms); i++) {
        if (json_equal(json_object_get(json_array_get(alarms, i), "alarm"), name)) {
            return false;
        }
    }
    return true;
}

int tn__tool_alarm(struct tn__tool *tool)
{
    const char *action = tool->options.arguments_count > 0 ? tool->options.arguments[0] : "list";
    bool disarms = strcmp(action, "disarm") == 0;
    if (!disarms && strcmp(action, "list") != 0) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "write: tenure alarm [list|disarm]");
    }
    struct tn__call_answer answer;
    int status = tn__tool_ask(tool, "/v3/maintenance/alarm", json_object(), &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    const json_t *alarms = json_object_get(answer.json, "alarms");
    for (size_t i = 0; i < json_array_size(alarms) && status == TN_CMD_DONE; i++) {
        const json_t *alarm = json_array_get(alarms, i);
        const char *name = tn__json_text(alarm, "alarm", "?");
        status = disarms ? disarm(tool, alarm) : status;
        bool prints = status == TN_CMD_DONE && !tool->json;
        if (prints && !disarms) {
            show_alarm(tool, alarm);
        } else if (prints && is_last_of_name(alarms, i)) {
            tn__cmd_print(stdout, "%s%s\n", name, end_of(name));
        }
    }
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_incref(answer.json));
    } else if (json_array_size(alarms) == 0) {
        printf("there is no alarm\n");
    }
    json_decref(answer.json);
    return status;
}
