/* The members of the cluster over HTTP: shown, and asked to leave. */
#define _GNU_SOURCE
#include "api/port/api.h"

#include <string.h>

#include <tenure/error.h>

/* A call that waits for a removal is answered "busy" if that is not decided for so long. */
#define DECIDE_NS (200 * TN_MILLISECOND)

static json_t *member_of(const struct tn_node *node, const struct tn_member *member)
{
    static const char *const roles[] = {
        [TN_ROLE_FOLLOWER] = "follower", [TN_ROLE_LEARNER] = "learner", [TN_ROLE_VOTER] = "voter"};
    int32_t place = tn__roster_find(&node->config.roster, member->id);
    const char *release = node->greeting.programs[place].release; /* "": it has not greeted */
    json_t *shown =
        json_pack("{s:i, s:s, s:s, s:s, s:b, s:b, s:b, s:b, s:s?}", "node", (int)member->id, "name",
                  member->name, "address", member->address, "role", roles[member->role],
                  "connected", member->connected, "may_stop", member->may_stop, "leaving",
                  member->leaving, "self", member->id == node->config.ids[node->config.self],
                  "version", release[0] != '\0' ? release : NULL);
    if (member->connected && tn_node_feature_level(node) >= TN_FEATURE_HEALTH) {
        uint32_t troubles = tn__replica_troubles(node->replica, (uint32_t)place);
        json_t *names = json_array();
        for (uint32_t left = troubles; left != 0; left &= left - 1) {
            json_array_append_new(names, json_string(tn__trouble_name(left)));
        }
        json_object_set_new(shown, "troubles", names);
    }
    return shown;
}

void tn__api_members(struct tn__api_call *call)
{
    uint64_t asks = 0;
    if (!tn__api_take_number(call, "ask", 0, 1, &asks)) {
        return;
    }
    struct tn_members members;
    tn__node_members_fill(call->api->node, &members);
    json_t *list = json_array();
    for (uint32_t i = 0; i < members.count; i++) {
        json_t *member = member_of(call->api->node, &members.list[i]);
        uint64_t lag;
        if (asks != 0 && tn__hints_ask_lag(call->api, members.list[i].id, call->now, &lag)) {
            json_object_set_new(member, "lag", json_integer((json_int_t)(lag & INT64_MAX)));
        }
        json_array_append_new(list, member);
    }
    char id[2 * sizeof(members.cluster_id) + 1];
    struct tn__text text;
    tn__text_init(&text, id, sizeof(id));
    tn__text_add_hex(&text, members.cluster_id, sizeof(members.cluster_id));
    tn__api_answer(call->connection, 200,
                   json_pack("{s:s, s:I, s:i, s:o, s:o*}", "cluster_id", id, "version",
                             (json_int_t)members.version, "level",
                             (int)tn_node_feature_level(call->api->node), "members", list,
                             "closed_group",
                             members.closed_group < 0 ? NULL : json_integer(members.closed_group)));
}

/* Why a member can't leave, with the way out. */
static enum tn__api_error refusal_of(int error, const char **reason)
{
    switch (error) {
    case TN_ERROR_BUSY:
        *reason = "the cluster decides it just now: ask again";
        return TN_API_ERROR_BUSY;
    case TN_ERROR_REMOVED:
        *reason = "the member that was asked has left the cluster: ask another one";
        return TN_API_ERROR_STOPPING;
    case TN_ERROR_NOT_FOUND:
        *reason = "there is no such member: see tenure members";
        return TN_API_ERROR_NOT_FOUND;
    case TN_ERROR_CONFLICT:
        *reason = "the members have changed meanwhile: check them with: tenure members";
        return TN_API_ERROR_CONFLICT;
    case TN_ERROR_LAST_VOTER:
        *reason = "it is the last voter: a cluster needs one. To end the cluster, stop this member";
        return TN_API_ERROR_CONFLICT;
    case TN_ERROR_NO_QUORUM:
        *reason = "too many of the members that would stay are not connected: start them first";
        return TN_API_ERROR_CONFLICT;
    default:
        *reason = "the members of this cluster are fixed, as it has members without data "
                  "directories";
        return TN_API_ERROR_CONFLICT;
    }
}

static void refuse(struct tn__connection *connection, int error, tn_node_id id, const char *name)
{
    const char *reason;
    enum tn__api_error kind = refusal_of(error, &reason);
    tn__api_fail(connection, kind, id != 0 ? json_pack("{s:i}", "node", (int)id) : NULL,
                 "member %s: %s", name, reason);
}

/* G6. The call is held also while the cluster decides: a member that removes itself may have ended
 * before its client asks again. */
void tn__api_removal_look(struct tn__connection *connection, tn_time now)
{
    struct tn_node *node = connection->api->node;
    const struct tn__roster *roster = &node->config.roster;
    tn_node_id id = connection->leaver;
    int32_t place = tn__roster_find(roster, id);
    if (place < 0 || (node->greeting.removed && (uint32_t)place == node->config.self)) {
        connection->leaver = 0;
        tn__api_answer(
            connection, 200,
            json_pack("{s:b, s:b, s:i}", "leaving", true, "gone", true, "node", (int)id));
    } else if (node->greeting.removed ||
               ((roster->leaving >> place & 1U) == 0 && now >= connection->line_at + DECIDE_NS)) {
        connection->leaver = 0;
        refuse(connection, node->greeting.removed ? TN_ERROR_REMOVED : TN_ERROR_BUSY, id,
               roster->names[place]);
    }
}

void tn__api_removals_look(struct tn__api *api)
{
    const struct tn_node *node = api->node;
    uint32_t version = node->greeting.removed ? UINT32_MAX : node->config.roster.version;
    bool is_due = api->has_leavers && version != api->roster_version;
    api->has_leavers = api->has_leavers && !is_due;
    for (uint32_t i = 0; is_due && i < api->slots_count; i++) {
        struct tn__connection *connection = api->connections[i];
        if (connection != NULL && connection->state == TN_API_WAITING && connection->leaver != 0) {
            tn__api_removal_look(connection, node->now);
            api->has_leavers = api->has_leavers || connection->leaver != 0;
        }
    }
    api->roster_version = version;
}

void tn__api_member_remove(struct tn__api_call *call)
{
    struct tn_node *node = call->api->node;
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    size_t length;
    uint64_t version = 0;
    uint64_t meant = 0;
    bool waits = false;
    if (!tn__api_take_text(call, "name", name, sizeof(name), &length, true) ||
        !tn__api_take_number(call, "version", 0, UINT32_MAX, &version) ||
        !tn__api_take_number(call, "node", 0, TN_NODE_ID_MAX, &meant) ||
        !tn__api_take_flag(call, "wait", &waits)) {
        return;
    }
    tn_node_id id = (tn_node_id)meant;
    int32_t place =
        id != 0 ? tn__roster_find(&node->config.roster, id) : tn__node_member_find(node, name, &id);
    bool is_named = place >= 0 && strcmp(node->config.roster.names[place], name) == 0;
    id = is_named ? id : 0;
    int error = node->greeting.removed ? TN_ERROR_REMOVED
                                       : tn__node_member_remove(node, id, (uint32_t)version);
    if (error != TN_OK && (error != TN_ERROR_BUSY || !waits)) {
        refuse(call->connection, error, id, name);
        return;
    }
    tn__node_log(node, TN_LEVEL_INFO, "operator \"%s\" removes member %s from the cluster",
                 call->connection->client, name);
    if (waits) {
        call->connection->state = TN_API_WAITING;
        call->connection->leaver = id;
        call->api->has_leavers = true;
        call->connection->line_at = call->now;
    } else {
        tn__api_answer(call->connection, 200, json_pack("{s:b}", "leaving", true));
    }
}
