/* The commands `tenure who` and `tenure locks`.
 *
 * A request is about one table. The text for people covers all tables, and names each but the
 * first. With --table or --json the output is about one table, so a name stands for one lock. */
#include "cmd/tenure/tool.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/locks/leader_locks.h"
#include "cmd/tenure/calls/tool_output.h"
#include "cmd/tenure/locks/tool_holders.h"
#include "cmd/tenure/locks/tool_queue.h"
#include "cmd/tenure/calls/tool_store.h"
#include "common/json/json_load.h"
#include "common/os/clock.h"

/* A watch is silent for 10 s at most (api.md); after this the node is taken for gone. */
#define SILENCE_NS (25 * TN_SECOND)

static void add_query(char *url, const char *key, const char *value)
{
    if (value != NULL) {
        size_t length = strlen(url);
        snprintf(url + length, TN_CALL_URL_BYTES - length,
                 "%c%s=", strchr(url, '?') == NULL ? '?' : '&', key);
        tn__http_encode(url, TN_CALL_URL_BYTES, value);
    }
}

/* The name of a table after the first, if the output covers it. NULL: there are no more. */
static const char *other_table(const struct tn__tool *tool, const json_t *status, size_t index)
{
    if (tool->json || tn__flag_given(&tool->options, "table")) {
        return NULL;
    }
    return tn__json_text(json_array_get(json_object_get(status, "tables"), index + 1), "name",
                         NULL);
}

static bool is_unused(const json_t *lock)
{
    return strcmp(tn__json_text(lock, "state", ""), "free") == 0 &&
           tn__json_number(lock, "waiting", 0) == 0;
}

/* The client that has the lock: its label if it has one, and its address. */
static void print_holder(char *text, size_t size, const json_t *lock)
{
    const json_t *holder = json_object_get(lock, "holder");
    const char *label = tn__json_text(holder, "label", "");
    const char *address = tn__json_text(holder, "address", "");
    snprintf(text, size, "%s%s%s", label, *label == '\0' || *address == '\0' ? "" : " at ",
             address);
}

/* The client's time, rounded down. A name without a known client has that of the member's lease. */
static void print_time_left(char *text, size_t size, const json_t *lock)
{
    const json_t *holder = json_object_get(lock, "holder");
    int64_t milliseconds = tn__json_number(holder != NULL ? holder : lock, "remaining_ms", -1);
    if (milliseconds < 0) {
        (void)snprintf(text, size, "-");
        return;
    }
    tn_time left = (tn_time)milliseconds * TN_MILLISECOND;
    tn_time minute = 60 * TN_SECOND;
    tn_time unit = left >= 10 * minute ? minute : left >= minute ? TN_SECOND : TN_MILLISECOND;
    tn__flag_print_duration(text, size, left - left % unit);
}

static void show_lock(struct tn__table *table, const json_t *lock, const char *in_table)
{
    char holder[256];
    char remaining[32];
    print_time_left(remaining, sizeof(remaining), lock);
    print_holder(holder, sizeof(holder), lock);
    tn__table_add(table, "%s", tn__json_text(lock, "name", "?"));
    tn__table_add(table, "%s", tn__json_text(lock, "state", "?"));
    tn__table_add(table, "%s", tn__json_text(json_object_get(lock, "owner"), "name", "-"));
    tn__table_add(table, "%s", tn__json_text(lock, "token_text", "-"));
    tn__table_add(table, "%s", remaining);
    tn__table_add(table, "%s", holder);
    if (in_table != NULL) {
        tn__table_append(table, "%s(table %s)", *holder == '\0' ? "" : " ", in_table);
    }
    tn__holders_print_waiters(
        table, lock, *holder == '\0' && in_table == NULL ? "waiting: " : "; waiting: ", ", ");
}

static void show_who(const json_t *lock)
{
    const char *name = tn__json_text(lock, "name", "?");
    const char *owner = tn__json_text(json_object_get(lock, "owner"), "name", "?");
    char holder[256];
    if (strcmp(tn__json_text(lock, "state", "?"), "free") == 0) {
        tn__cmd_print(stdout, "%s is free, as far as this member knows\n", name);
        return;
    }
    print_holder(holder, sizeof(holder), lock);
    if (*holder != '\0') {
        tn__cmd_print(stdout, "%s is locked by %s, through member %s", name, holder, owner);
    } else {
        tn__cmd_print(stdout, "%s is owned by member %s%s", name, owner,
                      tn__json_flag(lock, "certain") ? "" : ", as far as this member knows");
    }
    const char *token = tn__json_text(lock, "token_text", NULL);
    tn__cmd_print(stdout, "%s%s\n", token == NULL ? "" : "; fencing token ",
                  token == NULL ? "" : token);
}

/* With --table the command is about tenure's own locks, so the variable of --durable gives way. */
static bool wants_durable(const struct tn__flags *options)
{
    return tn__flag_switch(options, "durable") && !tn__flag_given(options, "table");
}

static bool has_durable_flag(const struct tn__flags *options)
{
    return tn__flag_switch(options, "durable") &&
           options->values[tn__flags_find(options, "durable")].source == TN_FROM_FLAG;
}

static int refuse_table(const struct tn__tool *tool)
{
    return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                         "--durable locks are kept in the key-value store: leave out --table");
}

static int who_durable(struct tn__tool *tool)
{
    json_t *locks = json_array();
    int status = tn__queue_find(tool, tool->name, false, NULL, locks);
    json_t *lock = json_array_get(locks, 0);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:s, s:s, s:O*}", "name", tool->name, "state",
                                 lock == NULL ? "free" : "held", "durable", lock));
    } else if (status == TN_CMD_DONE && lock != NULL) {
        tn__queue_print(lock);
    } else if (status == TN_CMD_DONE) {
        tn__cmd_print(stdout, "%s has no durable lock\n", tool->name);
    }
    json_decref(locks);
    return status;
}

/* Add the clients at other members to the answer. */
static void complete_who(struct tn__tool *tool, const json_t *status, const char *url,
                         json_t **answer)
{
    (void)tn__holders_ask_all(tool, url, answer);
    json_t *collected = tn__holders_collect(tool, status, *answer, url);
    tn__holders_merge(*answer, collected);
    json_decref(collected);
}

/* Append the name's lock in a table (NULL: the first) to `locks`. The first call fetches `*member`,
 * the status of the member that has answered. */
static int find_lock(struct tn__tool *tool, const char *table, json_t **member, json_t *locks)
{
    struct tn__call_answer answer;
    int status = TN_CMD_DONE;
    char url[TN_CALL_URL_BYTES] = "/v1/who";
    add_query(url, "name", tool->name);
    add_query(url, "table", table);
    if (tn__tool_call(tool, "GET", url, NULL, NULL, &answer, &status) != TN_OK) {
        return status;
    }
    if (answer.status != 200) {
        return tn__tool_refused(tool, &answer);
    }
    *member = *member != NULL ? *member : tn__holders_status(tool);
    complete_who(tool, *member, url, &answer.json);
    json_array_append_new(locks, answer.json);
    return TN_CMD_DONE;
}

/* `locks` has one entry for each table. The name is called free only if no lock of it is in use,
 * and its keys were read. */
static void show_all_of_name(const json_t *locks, const json_t *durable, bool lacks_keys,
                             const json_t *status)
{
    const json_t *first = json_array_get(locks, 0);
    const json_t *leader = NULL; /* whose holder has the first table's lock, too */
    for (size_t i = 1; i < json_array_size(locks); i++) {
        const json_t *lock = json_array_get(locks, i);
        leader = tn__is_one_leader(first, lock, status) ? lock : leader;
    }
    bool is_free = durable == NULL;
    for (size_t i = 0; i < json_array_size(locks); i++) {
        const json_t *lock = json_array_get(locks, i);
        if (is_unused(lock) || (lock == first && leader != NULL)) {
            continue;
        }
        is_free = false;
        if (lock != first) {
            tn__cmd_print(stdout, "table %s: ", tn__json_text(lock, "table", "?"));
        }
        show_who(lock);
        if (lock == leader) {
            tn__holders_print_waiters(NULL, first, "  waiting: ", "  waiting: ");
        }
        tn__holders_print_waiters(NULL, lock, "  waiting: ", "  waiting: ");
    }
    if (is_free && lacks_keys) {
        tn__cmd_print(stdout, "%s may have a durable lock. This member knows of no plain one\n",
                      tn__json_text(first, "name", "?"));
    } else if (is_free) {
        show_who(first);
    }
    tn__queue_print(durable);
    if (json_object_get(first, "holder") != NULL &&
        json_array_size(json_object_get(durable, "holders")) > 0) {
        tn__cmd_print(stdout,
                      "tenure lock and Python check for the other kind of lock before they use "
                      "theirs,\nso one of these clients has not begun, unless it has skipped that "
                      "check,\nor they are one client that holds both kinds.\n");
    }
}

int tn__tool_who(struct tn__tool *tool)
{
    if (wants_durable(&tool->options)) {
        return who_durable(tool);
    }
    if (has_durable_flag(&tool->options)) {
        return refuse_table(tool);
    }
    const char *table = tn__flag_text(&tool->options, "table");
    json_t *member = NULL;
    json_t *locks = json_array();
    json_t *durable = json_array();
    int status = find_lock(tool, table, &member, locks);
    bool lacks_keys = status == TN_CMD_DONE && table == NULL &&
                      tn__queue_find(tool, tool->name, false, member, durable) != TN_CMD_DONE;
    for (size_t i = 0; status == TN_CMD_DONE && other_table(tool, member, i) != NULL; i++) {
        status = find_lock(tool, other_table(tool, member, i), &member, locks);
    }
    if (status == TN_CMD_DONE && tool->json) {
        json_t *lock = json_array_get(locks, 0);
        if (json_array_size(durable) > 0) {
            json_object_set(lock, "durable", json_array_get(durable, 0));
        }
        if (lacks_keys) {
            json_object_set_new(lock, "durable_unknown", json_true());
        }
        tn__tool_print(json_incref(lock));
    } else if (status == TN_CMD_DONE) {
        show_all_of_name(locks, json_array_get(durable, 0), lacks_keys, member);
    }
    json_decref(durable);
    json_decref(locks);
    json_decref(member);
    return status;
}

static void show_change(const struct tn__tool *tool, const char *line)
{
    json_t *change = tn__json_load_answer(line, strlen(line), 0);
    const char *event = tn__json_text(change, "event", "");
    if (tool->json) {
        tn__tool_print(json_incref(change));
    } else if (strcmp(event, "state") == 0) {
        show_who(change);
    } else if (strcmp(event, "alive") != 0 && strcmp(event, "synced") != 0) {
        const char *owner = tn__json_text(json_object_get(change, "owner"), "name", NULL);
        tn__cmd_print(stdout, "%-8s %s%s%s", event, tn__json_text(change, "name", ""),
                      owner == NULL ? "" : " by ", owner == NULL ? "" : owner);
        if (json_object_get(change, "token_text") != NULL) {
            tn__cmd_print(stdout, ", token %s", tn__json_text(change, "token_text", ""));
        }
        tn__cmd_print(stdout, "\n");
    }
    tn__output_flush();
    json_decref(change);
}

/* Begin a watch at the first endpoint that serves. NULL: `*status`, after a complaint. */
static struct tn__http *begin_watch(struct tn__tool *tool, const char *url, int *status)
{
    const struct tn__call_request request = {.method = "GET", .path = url, .is_stream = true};
    struct tn__call_answer answer;
    struct tn__call_failure failure;
    if (!tn__caller_send(&tool->caller, &request, &answer, &failure)) {
        /* Scripts rely on status 1 for a watch that does not begin, also after a timeout. */
        *status = tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s%s", failure.why,
                                tn__call_timeout_advice(failure.is_late));
        return NULL;
    }
    if (answer.status != 200) {
        *status = tn__tool_refused(tool, &answer);
        return NULL;
    }
    return &tool->caller.nodes[tool->caller.current];
}

/* One run of `locks`. */
struct listing {
    struct tn__tool *tool;
    const char *in_table;   /* the current one of other_table(); NULL before these */
    json_t *status;         /* of the member that lists its own locks; NULL: none has */
    json_t *collected;      /* the clients at other members (tool_holders.h) */
    json_t *all;            /* with --json: the locks so far */
    struct tn__table table; /* without --json */
};

/* The members elect the leader of each log by such a lease. `tenure leader` shows these. */
static bool is_lease_of_log(const json_t *lock)
{
    return strncmp(tn__json_text(lock, "name", ""), "log/", strlen("log/")) == 0 &&
           json_object_get(lock, "holder") == NULL;
}

static void list_lock(struct listing *listing, json_t *lock)
{
    tn__holders_merge(lock, listing->collected);
    if (is_unused(lock) || (listing->in_table != NULL && is_lease_of_log(lock))) {
        return;
    }
    if (listing->tool->json) {
        json_array_append(listing->all, lock);
    } else {
        show_lock(&listing->table, lock, listing->in_table);
    }
}

static int list_own_locks(struct listing *listing, const char *table, const char *prefix)
{
    struct tn__tool *tool = listing->tool;
    char first_url[TN_CALL_URL_BYTES] = "/v1/leases?limit=1000";
    add_query(first_url, "table", table);
    add_query(first_url, "prefix", prefix);
    json_decref(listing->collected);
    listing->collected = NULL;
    char after[256] = "";
    bool asks = false; /* known after the first page */
    for (bool more = true; more;) {
        struct tn__call_answer answer;
        char url[TN_CALL_URL_BYTES];
        int status = TN_CMD_DONE;
        snprintf(url, sizeof(url), "%s", first_url);
        add_query(url, "after", after[0] == '\0' ? NULL : after);
        add_query(url, "ask", asks ? "1" : NULL);
        if (tn__tool_call(tool, "GET", url, NULL, NULL, &answer, &status) != TN_OK) {
            return status;
        }
        if (answer.status != 200) {
            return tn__tool_refused(tool, &answer);
        }
        if (listing->collected == NULL) {
            listing->status = listing->status != NULL ? listing->status : tn__holders_status(tool);
            asks = tn__holders_ask_all(tool, url, &answer.json);
            listing->collected = tn__holders_collect(tool, listing->status, answer.json, first_url);
        }
        const json_t *page = json_object_get(answer.json, "leases");
        for (size_t i = 0; i < json_array_size(page); i++) {
            list_lock(listing, json_array_get(page, i));
        }
        const char *next = tn__json_text(answer.json, "next", "");
        more = *next != '\0' && strcmp(next, after) != 0;
        snprintf(after, sizeof(after), "%s", next);
        json_decref(answer.json);
    }
    /* What is left is unknown to this member, as after its restart. */
    for (void *at; (at = json_object_iter(listing->collected)) != NULL;) {
        json_t *lock =
            json_pack("{s:s, s:s, s:s, s:b, s:i}", "name", json_object_iter_key(at), "table",
                      tn__json_text(json_array_get(json_object_iter_value(at), 0), "table", ""),
                      "state", "free", "certain", 0, "waiting", 0);
        if (lock == NULL) {
            return tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
        }
        list_lock(listing, lock);
        json_decref(lock);
    }
    return TN_CMD_DONE;
}

static int list_locks(struct tn__tool *tool, const char *prefix)
{
    const char *table = tn__flag_text(&tool->options, "table");
    struct listing listing = {.tool = tool, .all = json_array()};
    json_t *durable = json_array();
    const struct tn__column columns[] = {{"NAME", .piped_bytes = 32},
                                         {"STATE", .piped_bytes = 6},
                                         {"MEMBER", .piped_bytes = 16},
                                         {"TOKEN", .piped_bytes = 20},
                                         {"LEFT", .piped_bytes = 8},
                                         {.title = "LOCKED BY"},
                                         {0}};
    if (!tool->json) {
        tn__table_init(&listing.table, columns);
    }
    int status =
        wants_durable(&tool->options) ? TN_CMD_DONE : list_own_locks(&listing, table, prefix);
    for (size_t i = 0; status == TN_CMD_DONE && other_table(tool, listing.status, i) != NULL; i++) {
        listing.in_table = other_table(tool, listing.status, i);
        status = list_own_locks(&listing, listing.in_table, prefix);
    }
    if (status == TN_CMD_DONE && table == NULL) {
        int found =
            tn__queue_find(tool, prefix == NULL ? "" : prefix, true, listing.status, durable);
        status = listing.status == NULL ? found : TN_CMD_DONE; /* else it has warned */
    }
    if (!tool->json) {
        for (size_t i = 0; i < json_array_size(durable); i++) {
            tn__queue_add_rows(&listing.table, json_array_get(durable, i));
        }
        tn__table_print(&listing.table);
    }
    if (tool->json && status == TN_CMD_DONE) {
        tn__tool_print(json_pack("{s:O, s:O}", "locks", listing.all, "durable", durable));
    }
    json_decref(durable);
    json_decref(listing.all);
    json_decref(listing.collected);
    json_decref(listing.status);
    return status;
}

static int watch_locks(struct tn__tool *tool, const char *prefix)
{
    const struct tn__flags *options = &tool->options;
    int status = TN_CMD_DONE;
    char url[TN_CALL_URL_BYTES] = "/v1/watch";
    add_query(url, "name", prefix == NULL ? tool->name : NULL);
    add_query(url, "prefix", prefix);
    add_query(url, "table", tn__flag_text(options, "table"));
    tn_time end = tn__flag_given(options, "duration")
                      ? tn__clock_now() + tn__flag_duration(options, "duration")
                      : TN_TIME_NEVER;
    tn__output_begin_stream();
    struct tn__http *node = begin_watch(tool, url, &status);
    char *line = node == NULL ? NULL : malloc(TN_HTTP_LINE_BYTES_MAX);
    while (line != NULL) {
        tn_time silence = tn__clock_now() + SILENCE_NS;
        int result =
            tn__http_line(node, line, TN_HTTP_LINE_BYTES_MAX, end < silence ? end : silence);
        if (result == TN_ERROR_TIMEOUT && tn__clock_now() >= end) {
            break;
        }
        if (result != TN_OK) {
            status = tn__tool_fail(tool, TN_CMD_FAILED, "ended", "%s",
                                   result == TN_ERROR_NOT_FOUND ? "the server has ended the watch"
                                                                : node->why);
            break;
        }
        show_change(tool, line);
    }
    free(line);
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:s}", "event", "end"));
    }
    return status;
}

int tn__tool_locks(struct tn__tool *tool)
{
    const char *prefix = tn__flag_switch(&tool->options, "prefix") ? tool->name : NULL;
    if (has_durable_flag(&tool->options) && !wants_durable(&tool->options)) {
        return refuse_table(tool);
    }
    if (has_durable_flag(&tool->options) && tn__flag_switch(&tool->options, "watch")) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "durable locks are keys. To watch one, write: tenure watch --prefix "
                             "NAME/");
    }
    if (tn__flag_switch(&tool->options, "watch")) {
        return watch_locks(tool, prefix);
    }
    if (tool->name != NULL && prefix == NULL) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "for one lock write: tenure who %s. For all that begin so, add "
                             "--prefix",
                             tool->name);
    }
    return list_locks(tool, prefix);
}
