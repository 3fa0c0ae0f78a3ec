/* Who has a lock, and who waits for it: /v1/who and /v1/leases.
 *
 * A member knows the owner of each name (L1), but only its own clients. With "ask" the answer waits
 * for the reports of the other members. */
#define _GNU_SOURCE
#include <string.h>

#include "server/api/port/api.h"
#include "paxos/lease/lease_view.h"
#include "server/locks/lease_waiters.h"
#include "common/os/clock.h"

/* ---- What is known here ------------------------------------------------------------------ */

static json_t *holder_of(const struct tn__lease_clients_view *clients, tn_time held_ns)
{
    json_t *holder = json_object();
    json_object_set_new(holder, "label", tn__api_json_bytes(clients->label, clients->label_bytes));
    json_object_set_new(holder, "address",
                        tn__api_json_bytes(clients->address, clients->address_bytes));
    json_object_set_new(holder, "since_ms", tn__api_json_milliseconds(held_ns));
    json_object_set_new(holder, "remaining_ms", tn__api_json_milliseconds(clients->remaining));
    return holder;
}

static json_t *waiter_of(struct tn__api *api, struct tn__lease_waiter waiter, const char *member)
{
    tn__api_charge(api, TN_API_COST_SHOWN);
    return json_pack("{s:o, s:o, s:s}", "label",
                     tn__api_json_bytes((const char *)waiter.label.at, waiter.label.count),
                     "address",
                     tn__api_json_bytes((const char *)waiter.address.at, waiter.address.count),
                     "member", member);
}

static json_t *waiters_of(struct tn__api *api, const struct tn_lease_view *view)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    struct tn__lease_waiter waiters[TN_FORWARD_WAITERS_MAX];
    uint32_t count = tn__lease_waiters(api->clients, view->table, view->name, view->name_bytes,
                                       waiters, TN_FORWARD_WAITERS_MAX);
    json_t *shown = json_array();
    for (uint32_t i = 0; i < count; i++) {
        json_array_append_new(shown, waiter_of(api, waiters[i], config->name));
    }
    return shown;
}

tn_time tn__api_tell_owned(const struct tn__api *api, uint8_t table, const char *name,
                           uint8_t name_bytes, tn_time now, tn_time deadline)
{
    tn__node_lease_tell(api->node, table, name, name_bytes, deadline);
    return tn__lease_clients_valid(now + tn__clock_lag(), deadline,
                                   tn__node_config_of(api->node)->lease.drift_ppm); /* C2 */
}

json_t *tn__api_json_view(struct tn__api *api, const struct tn_lease_view *view, tn_time now)
{
    tn__api_charge(api, TN_API_COST_SHOWN);
    const struct tn__node_config *config = tn__node_config_of(api->node);
    bool known = view->owned || view->node != 0;
    json_t *shown = json_object();
    json_object_set_new(shown, "name", tn__api_json_name(api, view->name, view->name_bytes));
    json_object_set_new(shown, "table", json_string(config->table_names[view->table]));
    json_object_set_new(shown, "state",
                        json_string(view->owned ? "owned"
                                    : known     ? "held"
                                                : "free"));
    json_object_set_new(shown, "certain", json_boolean(view->certain));
    if (known) { /* L1: unless it is this node, a hint */
        tn_node_id owner = view->owned ? config->ids[config->self] : view->node;
        json_object_set_new(shown, "owner", tn__api_json_owner(api, owner));
        tn_time remaining = view->remaining;
        if (view->owned) {
            remaining = tn__api_tell_owned(api, view->table, view->name, view->name_bytes, now,
                                           view->deadline);
        }
        json_object_set_new(shown, "remaining_ms", tn__api_json_milliseconds(remaining));
        if (view->token != 0) {
            tn__api_json_token(shown, view->token);
        }
    }
    struct tn__lease_clients_view clients;
    tn__lease_clients_who(api->clients, view->table, view->name, view->name_bytes, now, &clients);
    if (clients.held) {
        json_object_set_new(shown, "holder",
                            holder_of(&clients, now > clients.since ? now - clients.since : 0));
    }
    json_object_set_new(shown, "waiting", json_integer(clients.waiting));
    if (clients.waiting > 0) {
        json_object_set_new(shown, "waiters", waiters_of(api, view));
    }
    return shown;
}

/* ---- What other members know ----------------------------------------------------------------- */

static void add_owner(const struct tn__api *api, json_t *shown, tn_node_id from,
                      const struct tn__forward_reply *reply)
{
    const char *name = (const char *)reply->name.at;
    json_object_set_new(shown, "name", tn__api_json_name(api, name, reply->name.count));
    json_object_set_new(shown, "state", json_string("held"));
    json_object_set_new(shown, "owner", tn__api_json_owner(api, from));
    json_object_set_new(shown, "remaining_ms", tn__api_json_milliseconds(reply->valid_ns));
    if (reply->version != 0) {
        tn__api_json_token(shown, reply->version);
    }
    if (reply->is_held) {
        const struct tn__lease_clients_view clients = {
            .label = (const char *)reply->holder.label.at,
            .label_bytes = (uint8_t)reply->holder.label.count,
            .address = (const char *)reply->holder.address.at,
            .address_bytes = (uint8_t)reply->holder.address.count,
            .remaining = reply->remaining_ns,
        };
        json_object_set_new(shown, "holder", holder_of(&clients, reply->held_ns));
    }
}

/* Waiters are in the order of their members' names, so that each member shows the same list. */
static void add_waiters(struct tn__api *api, json_t *shown, const char *member,
                        const struct tn__forward_reply *reply, size_t count_max)
{
    json_t *waiting = json_object_get(shown, "waiting");
    json_integer_set(waiting, json_integer_value(waiting) + reply->waiting);
    if (json_object_get(shown, "waiters") == NULL) {
        json_object_set_new(shown, "waiters", json_array());
    }
    json_t *waiters = json_object_get(shown, "waiters");
    size_t at = 0;
    for (; at < json_array_size(waiters); at++) {
        const char *other =
            json_string_value(json_object_get(json_array_get(waiters, at), "member"));
        if (other != NULL && strcmp(other, member) > 0) {
            break;
        }
    }
    for (uint32_t i = 0; i < reply->waiters_count; i++) {
        json_array_insert_new(waiters, at + i, waiter_of(api, reply->waiters[i], member));
    }
    while (json_array_size(waiters) > count_max) {
        json_array_remove(waiters, json_array_size(waiters) - 1);
    }
}

static void add_report(struct tn__connection *connection, uint32_t item, tn_node_id from,
                       const struct tn__forward_reply *reply)
{
    struct tn__api *api = connection->api;
    json_t *page = json_object_get(connection->reports, "leases");
    json_t *shown = page != NULL ? json_array_get(page, item) : connection->reports;
    json_t *held = json_object_get(shown, "holder") != NULL ? shown : NULL;
    uint64_t token = (uint64_t)json_integer_value(json_object_get(held, "token"));
    tn_time valid_ms = (tn_time)json_integer_value(json_object_get(held, "remaining_ms"));
    if (tn__lock_report_wins(reply, json_is_true(json_object_get(shown, "certain")), token,
                             valid_ms * TN_MILLISECOND)) {
        add_owner(api, shown, from, reply);
    }
    if (reply->waiting > 0) { /* a page must fit TN_API_OUTPUT_BYTES_MAX */
        add_waiters(api, shown, tn__api_member_name(api, from), reply,
                    page != NULL ? TN_FORWARD_WAITERS_MAX : SIZE_MAX);
    }
}

void tn__api_render_who(struct tn__connection *connection, const struct tn__lock_answer *answer)
{
    const struct tn__roster *roster = &tn__node_config_of(connection->api->node)->roster;
    if (!answer->is_last) {
        add_report(connection, answer->position, answer->outcome.member, answer->report);
        return;
    }
    json_t *body = connection->reports;
    json_t *missing = json_array();
    for (tn_member_set rest = answer->outcome.missing & tn__roster_members(roster); rest != 0;
         rest &= rest - 1) {
        json_array_append_new(missing, json_string(roster->names[__builtin_ctz(rest)]));
    }
    json_object_set_new(body, "missing", missing);
    connection->reports = NULL;
    tn__api_answer(connection, 200, body);
}

/* Answer with `body` when the other members have reported on its locks, which have these names. */
static void await_reports(struct tn__api_call *call, json_t *body, uint8_t table,
                          const struct tn__short_name *names, uint32_t count)
{
    struct tn__lock_request request = {TN_METHOD_WHO, table, .names_count = count, .names = names};
    call->connection->reports = body;
    tn__api_charge(call->api, count * TN_API_COST_SHOWN);
    tn__api_lock_request(call, NULL, &request);
}

/* ---- Requests -------------------------------------------------------------------------------- */

void tn__api_who(struct tn__api_call *call)
{
    struct tn__api_name name;
    uint64_t asks = 0;
    if (!tn__api_take_name(call, &name) || !tn__api_take_number(call, "ask", 0, 1, &asks)) {
        return;
    }
    struct tn_lease_view view;
    (void)tn_lease_who(tn__node_leases_of(call->api->node), name.table, name.lease.bytes,
                       name.lease.length, call->now, &view);
    view.table = name.table;
    view.name_bytes = name.lease.length;
    memcpy(view.name, name.lease.bytes, name.lease.length);
    json_t *shown = tn__api_json_view(call->api, &view, call->now);
    if (asks != 0) {
        await_reports(call, shown, name.table, &name.lease, 1);
        return;
    }
    tn__api_answer(call->connection, 200, shown);
}

void tn__api_leases(struct tn__api_call *call)
{
    uint8_t table;
    bool given;
    uint64_t cursor = 0;
    uint64_t asks = 0;
    uint64_t limit = TN_API_LEASES_DEFAULT;
    char prefix[TN_LOCK_NAME_BYTES_MAX + 1];
    size_t prefix_bytes;
    if (!tn__api_take_table(call, &table, &given) ||
        !tn__api_take_number(call, "after", 0, UINT32_MAX, &cursor) ||
        !tn__api_take_number(call, "ask", 0, 1, &asks) ||
        !tn__api_take_number(call, "limit", 1, TN_API_LEASES_MAX, &limit) ||
        !tn__api_take_text(call, "prefix", prefix, sizeof(prefix), &prefix_bytes, false)) {
        return;
    }
    limit = limit < TN_API_PAGE_MAX ? limit : TN_API_PAGE_MAX;
    const struct tn_lease *lease = tn__node_leases_of(call->api->node);
    json_t *leases = json_array();
    uint32_t slots = tn__lease_slots(lease, table);
    uint32_t first = cursor < slots ? (uint32_t)cursor : slots;
    uint32_t end =
        slots - first > TN_API_LEASES_LOOKED_MAX ? first + TN_API_LEASES_LOOKED_MAX : slots;
    uint32_t at = first;
    size_t name_bytes = 0;
    struct tn__short_name names[TN_API_PAGE_MAX];
    struct tn_lease_view view;
    while (json_array_size(leases) < limit && name_bytes < TN_API_PAGE_NAME_BYTES_MAX &&
           tn__lease_next_before(lease, table, &at, end, call->now, &view)) {
        if (tn__long_names_match(call->api, view.name, view.name_bytes, prefix, prefix_bytes)) {
            json_t *shown = tn__api_json_view(call->api, &view, call->now);
            names[json_array_size(leases)].length = view.name_bytes;
            memcpy(names[json_array_size(leases)].bytes, view.name, view.name_bytes);
            name_bytes += json_string_length(json_object_get(shown, "name"));
            json_array_append_new(leases, shown);
        }
    }
    tn__api_charge(call->api, (at - first) / TN_API_LOOKED_PER_COST);
    json_t *body = json_object();
    json_object_set_new(body, "table",
                        json_string(tn__node_config_of(call->api->node)->table_names[table]));
    json_object_set_new(body, "leases", leases);
    if (at < slots) {
        json_object_set_new(body, "next", json_sprintf("%lu", (unsigned long)at));
    }
    if (asks != 0) {
        await_reports(call, body, table, names, (uint32_t)json_array_size(leases));
    } else {
        tn__api_answer(call->connection, 200, body);
    }
}
