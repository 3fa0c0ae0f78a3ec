/* Watching: the present state first, then changes, one line each.
 *
 * The present state is sent as fast as the watcher reads: some names each time that its connection
 * gets a turn (api_turns.c). Changes are sent as they come, during that too. A watcher that cannot
 * keep up with them is cut off by the bounds of unread output. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>

#include "server/api/port/api.h"
#include "common/base/assert.h"
#include "paxos/lease/lease_view.h"
#include "common/os/clock.h"

/* Slots of a table that are looked at in one turn of a watcher. */
#define SLOTS_AT_ONCE 64U

static bool matches(const struct tn__connection *watcher, uint8_t table, const char *name,
                    uint8_t name_bytes)
{
    const struct tn__api_watch *watch = &watcher->watch;
    if (watch->one_table && watch->table != table) {
        return false;
    }
    if (watch->prefix != NULL) {
        return tn__long_names_match(watcher->api, name, name_bytes, watch->prefix,
                                    strlen(watch->prefix));
    }
    return name_bytes == watch->name.length && memcmp(watch->name.bytes, name, name_bytes) == 0;
}

/* ---- The present state ------------------------------------------------------------------- */

static void tell_state(struct tn__connection *connection, const struct tn_lease_view *view,
                       tn_time now)
{
    json_t *line = tn__api_json_view(connection->api, view, now);
    json_object_set_new(line, "event", json_string("state"));
    tn__api_line(connection, line);
}

/* The single name that is watched is shown even when nothing is known of it. */
static void tell_one(struct tn__connection *connection, tn_time now)
{
    const struct tn__api_watch *watch = &connection->watch;
    const struct tn_node *node = connection->api->node;
    uint32_t begin = watch->one_table ? watch->table : 0;
    uint32_t end = watch->one_table ? begin + 1 : tn__node_config_of(node)->lease.tables_count;
    for (uint32_t table = begin; table < end; table++) {
        struct tn_lease_view view;
        int error = tn_lease_who(tn__node_leases_of(node), table, watch->name.bytes,
                                 watch->name.length, now, &view);
        if (error == 0 || watch->one_table) {
            view.table = (uint8_t)table;
            view.name_bytes = watch->name.length;
            memcpy(view.name, watch->name.bytes, watch->name.length);
            tell_state(connection, &view, now);
        }
    }
}

/* Send some more names. True: there are no more. */
static bool tell_some(struct tn__connection *connection, tn_time now)
{
    struct tn__api_watch *watch = &connection->watch;
    const struct tn_node *node = connection->api->node;
    if (watch->prefix == NULL) {
        tell_one(connection, now);
        return true;
    }
    while ((watch->one_table && watch->at_table != watch->table) ||
           watch->cursor >= tn__lease_slots(tn__node_leases_of(node), watch->at_table)) {
        watch->cursor = 0;
        if (++watch->at_table >= tn__node_config_of(node)->lease.tables_count) {
            return true;
        }
    }
    uint32_t end = watch->cursor + SLOTS_AT_ONCE;
    struct tn_lease_view view;
    while (tn__lease_next_before(tn__node_leases_of(node), watch->at_table, &watch->cursor, end,
                                 now, &view)) {
        if (matches(connection, view.table, view.name, view.name_bytes)) {
            tell_state(connection, &view, now);
        }
    }
    tn__api_charge(connection->api, SLOTS_AT_ONCE / TN_API_LOOKED_PER_COST);
    return false;
}

void tn__api_watch_go_on(struct tn__connection *watcher, tn_time now)
{
    if (watcher->watch.synced) {
        return;
    }
    if (tell_some(watcher, now)) {
        watcher->watch.synced = true;
        tn__api_line(watcher, json_pack("{s:s}", "event", "synced"));
    } else {
        tn__api_queue(watcher);
    }
}

/* ---- Changes ----------------------------------------------------------------------------- */

/* Notices that are sent to watchers. */
static const char *const change_names[] = {
    [TN_NOTICE_OPENED] = "opened",     [TN_NOTICE_RENEWED] = "renewed",
    [TN_NOTICE_REOPENED] = "reopened", [TN_NOTICE_LOST] = "lost",
    [TN_NOTICE_RELEASED] = "released", [TN_NOTICE_LEARNED] = "learned",
    [TN_NOTICE_FREED] = "freed",
};

static bool is_ours(uint8_t kind)
{
    return kind != TN_NOTICE_LEARNED && kind != TN_NOTICE_FREED;
}

static char *line_of(const struct tn__api *api, const struct tn_notice *notice, const char *event)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    tn_node_id owner = is_ours(notice->kind) ? config->ids[config->self] : notice->node;
    json_t *line = json_object();
    json_object_set_new(line, "event", json_string(event));
    json_object_set_new(line, "name", tn__api_json_name(api, notice->name, notice->name_bytes));
    json_object_set_new(line, "table", json_string(config->table_names[notice->table]));
    json_object_set_new(line, "owner", tn__api_json_owner(api, owner));
    if (notice->kind == TN_NOTICE_RELEASED && notice->node != 0) {
        json_object_set_new(line, "successor", tn__api_json_owner(api, notice->node));
    }
    if (notice->token != 0) {
        tn__api_json_token(line, notice->token);
    }
    tn_time remaining = notice->remaining;
    if (notice->deadline != 0) {
        remaining = tn__api_tell_owned(api, notice->table, notice->name, notice->name_bytes,
                                       tn__clock_now(), notice->deadline);
    }
    if (remaining != 0) {
        json_object_set_new(line, "remaining_ms", tn__api_json_milliseconds(remaining));
    }
    char *text = json_dumps(line, JSON_ENSURE_ASCII);
    json_decref(line);
    return text;
}

void tn__api_watch_notice(struct tn__api *api, const struct tn_notice *notice)
{
    bool told = notice->kind < sizeof(change_names) / sizeof(change_names[0]);
    const char *event = told ? change_names[notice->kind] : NULL;
    if (event == NULL) {
        return;
    }
    char *text = NULL;
    size_t length = 0;
    for (struct tn__connection *watcher = api->watchers; watcher != NULL;
         watcher = watcher->next_watcher) {
        if (!matches(watcher, notice->table, notice->name, notice->name_bytes)) {
            continue;
        }
        if (text == NULL) {
            text = line_of(api, notice, event);
            if (text == NULL) {
                tn__stream_cut(watcher->stream, TN_ERROR_NO_MEMORY, "no memory for a line");
                continue;
            }
            length = strlen(text);
            text[length++] = '\n';
        }
        tn__api_line_text(watcher, text, length);
    }
    free(text);
}

/* ---- Begin and end ----------------------------------------------------------------------- */

/* A place among the watchers, or the refusal is answered. */
static bool take_place(struct tn__connection *connection)
{
    struct tn__shares *places = &connection->api->watcher_places;
    if (tn__shares_take(places, connection->client_key)) {
        return true;
    }
    if (places->used == places->places) {
        tn__api_fail(connection, TN_API_ERROR_BUSY, NULL,
                     "%u connections watch this node, and it serves no more: use another node",
                     TN_API_WATCHERS_MAX);
    } else {
        tn__api_fail(connection, TN_API_ERROR_LIMIT, NULL,
                     "this client watches on %u connections, as many as are free for all others: "
                     "close some, or watch a prefix on one",
                     tn__shares_held(places, connection->client_key));
    }
    return false;
}

void tn__api_watch(struct tn__api_call *call)
{
    struct tn__connection *connection = call->connection;
    struct tn__api_watch watch = {0};
    struct tn__api_name name;
    char prefix[TN_LOCK_NAME_BYTES_MAX + 1];
    size_t prefix_bytes;
    if (!tn__api_take_text(call, "name", name.text, sizeof(name.text), &name.bytes, false) ||
        !tn__api_take_text(call, "prefix", prefix, sizeof(prefix), &prefix_bytes, false) ||
        !tn__api_take_table(call, &watch.table, &watch.one_table) ||
        !tn__api_resolve_name(call, &name)) {
        return;
    }
    if (name.bytes != 0 && prefix_bytes != 0) {
        tn__api_fail(connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     "give \"name\" or \"prefix\", not both");
        return;
    }
    if (connection->request.method == TN__HTTP_HEAD) {
        tn__api_answer_text(connection, 200, "application/json", "", 0);
        return;
    }
    watch.name = name.lease;
    watch.prefix = name.bytes == 0 ? strdup(prefix) : NULL;
    if (name.bytes == 0 && watch.prefix == NULL) {
        tn__api_fail(connection, TN_API_ERROR_BUSY, NULL, "%s", tn_strerror(TN_ERROR_NO_MEMORY));
        return;
    }
    if (!take_place(connection)) {
        free(watch.prefix);
        return;
    }
    connection->watch = watch;
    connection->state = TN_API_WATCHING;
    connection->next_watcher = call->api->watchers;
    call->api->watchers = connection;
    tn__api_stream_begin(connection);
    tn__api_queue(connection);
}

void tn__api_watch_gone(struct tn__connection *connection)
{
    struct tn__api *api = connection->api;
    struct tn__connection **link = &api->watchers;
    while (*link != connection) {
        tn_assert(*link != NULL);
        link = &(*link)->next_watcher;
    }
    *link = connection->next_watcher;
    free(connection->watch.prefix);
    connection->watch.prefix = NULL;
    tn__shares_give(&api->watcher_places, connection->client_key);
}
