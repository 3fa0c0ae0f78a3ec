/* What an operator does to a lock (C6): hand it over, or end it by force. The member that owns the
 * name does that. With "forward", any other one passes the request on to it. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>

#include "api/port/api.h"
#include "api/v1/api_forward.h"
#include "api/v1/api_members_read.h"
#include "os/clock.h"

/* The member named by "to": its name, or its number. */
static bool take_successor(struct tn__api_call *call, tn_node_id *successor)
{
    const struct tn__node_config *config = tn__node_config_of(call->api->node);
    char to[TN_MEMBER_NAME_BYTES_MAX + 1];
    size_t length;
    *successor = 0;
    if (json_is_integer(json_object_get(call->body, "to"))) {
        uint64_t number = 0;
        if (!tn__api_take_number(call, "to", 1, TN_NODE_ID_MAX, &number)) {
            return false;
        }
        for (uint32_t i = 0; i < config->members_count; i++) {
            *successor = config->ids[i] == number ? (tn_node_id)number : *successor;
        }
        snprintf(to, sizeof(to), "%llu", (unsigned long long)number);
    } else {
        if (!tn__api_take_text(call, "to", to, sizeof(to), &length, true)) {
            return false;
        }
        int32_t member = tn__node_config_member(config, to);
        *successor = member >= 0 ? config->ids[member] : 0;
    }
    if (*successor == 0) {
        tn__api_refuse_unknown_member(call, to);
        return false;
    }
    if (tn__roster_names_witness(&config->roster, *successor)) { /* X10 */
        tn__api_fail(call->connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     "%s is a witness, and holds no locks: name a full member", to);
        return false;
    }
    return true;
}

/* ---- At the owner ---------------------------------------------------------------------------- */

/* No client holds the name. The program of this node may, and was told that it owns it until a
 * deadline: the lease is kept until then. The program goes on wanting the name, and stands back
 * first (H2). */
static enum tn__client_verdict end_programs(struct tn_node *node,
                                            const struct tn__forward_request *end, tn_time now,
                                            tn_time *remaining)
{
    struct tn_lease_view view;
    (void)tn_lease_who(tn__node_leases_of(node), end->table, (const char *)end->name.at,
                       (uint32_t)end->name.count, now, &view);
    *remaining = view.remaining;
    if (!view.owned) {
        return TN__CLIENT_NOT_OWNER;
    }
    struct tn_request request = {.kind = view.wanted ? TN_REQUEST_DROP : TN_REQUEST_HAND_OVER,
                                 .table = end->table,
                                 .name_bytes = (uint8_t)end->name.count,
                                 .successor = end->successor,
                                 .not_before = view.deadline};
    memcpy(request.name, end->name.at, end->name.count);
    return tn__node_request(node, &request) == 0 ? TN__CLIENT_ENDING : TN__CLIENT_BUSY;
}

void tn__api_end_operate(struct tn__api *api, const struct tn__forward_request *request,
                         struct tn__forward_reply *reply)
{
    struct tn__lease_clients_output output;
    tn_time now = tn__clock_now();
    enum tn__client_verdict verdict = tn__lease_clients_hand_over(
        api->clients, request->table, (const char *)request->name.at, (uint32_t)request->name.count,
        request->successor, now, &reply->remaining_ns, &output);
    if (verdict == TN__CLIENT_NOT_OWNER) {
        verdict = end_programs(api->node, request, now, &reply->remaining_ns);
    }
    if (verdict == TN__CLIENT_OK || verdict == TN__CLIENT_ENDING) {
        tn__api_log_end(api, request);
    }
    reply->verdict = (uint8_t)verdict;
    tn__api_carry_out(api, &output);
}

/* ---- At the client's member ------------------------------------------------------------------ */

void tn__api_end_finish(struct tn__connection *connection,
                        const struct tn__forward_outcome *outcome)
{
    const struct tn__client_answer *answer = &outcome->answer;
    bool pending = answer->verdict == TN__CLIENT_ENDING;
    if (answer->verdict == TN__CLIENT_HELD) {
        tn__api_fail(connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     "%s has the lock already: name another member",
                     tn__api_member_name(connection->api, outcome->successor));
    } else if (answer->verdict != TN__CLIENT_OK && !pending) {
        tn__api_forward_refuse(connection, outcome);
    } else {
        json_t *body =
            json_pack("{s:b}", outcome->successor != 0 ? "handed_over" : "released", !pending);
        if (pending) {
            json_object_set_new(body, "pending", json_true());
            json_object_set_new(body, "remaining_ms", tn__api_json_milliseconds(answer->remaining));
        }
        tn__api_answer(connection, pending ? 202 : 200, body);
    }
}

static void end_lock(struct tn__api_call *call, const struct tn__api_name *name,
                     tn_node_id successor)
{
    struct tn__api *api = call->api;
    const struct tn__node_config *config = tn__node_config_of(api->node);
    const struct tn__forward_request request = {
        .operation = TN_FORWARD_END,
        .table = name->table,
        .successor = successor,
        .name = {(const uint8_t *)name->lease.bytes, name->lease.length},
        .identity = tn__api_identity(call->connection)};
    bool forwards;
    if (!tn__api_take_flag(call, "forward", &forwards)) {
        return;
    }
    struct tn_lease_view view;
    (void)tn_lease_who(tn__node_leases_of(api->node), name->table, name->lease.bytes,
                       name->lease.length, call->now, &view);
    if (forwards && !view.owned && tn__forward_is_on(api->forward)) {
        struct tn__forward_caller caller = tn__api_forward_begin(call->connection);
        caller.owner = view.node;
        tn__forward_submit(api->forward, &request, &caller, call->now);
        return;
    }
    struct tn__forward_reply reply = {.verdict = TN__CLIENT_HELD};
    if (successor != config->ids[config->self] || (forwards && !view.owned)) {
        tn__api_end_operate(api, &request, &reply);
    }
    if (reply.verdict == TN__CLIENT_NOT_OWNER) {
        tn__api_refuse(call->connection,
                       &(struct tn__api_refusal){.verdict = TN__CLIENT_NOT_OWNER,
                                                 .owner = view.node,
                                                 .remaining = view.remaining,
                                                 .name = name->lease.bytes,
                                                 .name_bytes = name->lease.length});
        return;
    }
    const struct tn__forward_caller caller = tn__api_forward_begin(call->connection);
    if (tn__forward_defer_end(api->forward, &request, &caller, 0, &reply, call->now)) {
        return;
    }
    tn__api_end_finish(call->connection,
                       &(struct tn__forward_outcome){
                           .successor = successor,
                           .answer = {.verdict = reply.verdict, .remaining = reply.remaining_ns}});
}

void tn__api_hand_over(struct tn__api_call *call)
{
    struct tn__api_name name;
    tn_node_id successor;
    if (tn__api_take_name(call, &name) && take_successor(call, &successor)) {
        end_lock(call, &name, successor);
    }
}

void tn__api_force_release(struct tn__api_call *call)
{
    struct tn__api_name name;
    if (tn__api_take_name(call, &name)) {
        end_lock(call, &name, 0);
    }
}
