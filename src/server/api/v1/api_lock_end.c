/* The JSON of what an operator does to a lock (C6): hand it over, or end it by force. */
#define _GNU_SOURCE
#include <stdio.h>

#include "server/api/port/api.h"
#include "server/api/v1/api_members_read.h"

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

void tn__api_render_end(struct tn__connection *connection, const struct tn__lock_answer *answer)
{
    const struct tn__forward_outcome *outcome = &answer->outcome;
    bool pending = outcome->answer.verdict == TN__CLIENT_ENDING;
    if (outcome->answer.verdict == TN__CLIENT_HELD) {
        tn__api_fail(connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     "%s has the lock already: name another member",
                     tn__api_member_name(connection->api, outcome->successor));
    } else if (outcome->answer.verdict != TN__CLIENT_OK && !pending) {
        tn__api_refuse(connection, answer);
    } else {
        json_t *body =
            json_pack("{s:b}", outcome->successor != 0 ? "handed_over" : "released", !pending);
        if (pending) {
            json_object_set_new(body, "pending", json_true());
            json_object_set_new(body, "remaining_ms",
                                tn__api_json_milliseconds(outcome->answer.remaining));
        }
        tn__api_answer(connection, pending ? 202 : 200, body);
    }
}

static void end_lock(struct tn__api_call *call, const struct tn__api_name *name,
                     tn_node_id successor)
{
    struct tn__lock_request request = {TN_METHOD_END, .successor = successor};
    if (tn__api_take_flag(call, "forward", &request.forwards)) {
        tn__api_lock_request(call, name, &request);
    }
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
