/* The members of groups over HTTP: shown and changed. */
#define _GNU_SOURCE
#include "api/port/api.h"

#include <stdlib.h>

#include <tenure/error.h>

#include "node/group/node_group_members.h"
#include "replica/members/replica_placements.h"

#define LIMIT_DEFAULT 100U
#define LIMIT_MAX 1000U
#define WAIT_MS_DEFAULT 10000U
#define WAIT_MS_MAX 600000U

/* ---- Showing --------------------------------------------------------------------------------- */

static json_t *members_of(struct tn__api *api, const struct tn_group_members *members)
{
    json_t *list = json_array();
    tn__api_charge(api, TN_API_COST_SHOWN);
    for (uint32_t i = 0; i < members->count; i++) {
        const struct tn_member *member = &members->list[i];
        json_array_append_new(list, json_pack("{s:i, s:s, s:s, s:b, s:b, s:b}", "node",
                                              (int)member->id, "name", member->name, "role",
                                              tn__api_role_name(member->role), "witness",
                                              members->witnesses >> i & 1U, "connected",
                                              member->connected, "leaving", member->leaving));
    }
    return json_pack("{s:i, s:b, s:b, s:o, s:o*}", "group", (int)members->group, "placed",
                     members->is_placed, "settled", members->is_settled, "members", list, "leader",
                     members->leader != 0 ? tn__api_json_owner(api, members->leader) : NULL);
}

void tn__api_group_members(struct tn__api_call *call)
{
    struct tn_node *node = call->api->node;
    const struct tn__replica *replica = tn__node_replica_of(node);
    struct tn_group_members members;
    uint64_t first = 0;
    uint64_t limit = LIMIT_DEFAULT;
    if (!tn__api_take_number(call, "after", 0, TN_GROUP_ID_MAX, &first) ||
        !tn__api_take_number(call, "limit", 1, LIMIT_MAX, &limit)) {
        return;
    }
    /* No founding names the cluster log, so its id is "not found" once that log is read. */
    if (tn__node_group_members_fill(node, TN_CLUSTER_GROUP, &members) == TN_ERROR_BUSY) {
        tn__api_fail(call->connection, TN_API_ERROR_BUSY, NULL,
                     "this member still reads who has which group: try again");
        return;
    }
    limit = limit < TN_API_PAGE_MAX ? limit : TN_API_PAGE_MAX;
    json_t *groups = json_array();
    uint32_t id = tn__replica_next_group(replica, (uint32_t)first);
    for (; id != TN_NO_GROUP && json_array_size(groups) < limit;
         id = tn__replica_next_group(replica, id + 1)) {
        if (tn__node_group_members_fill(node, id, &members) == TN_OK) {
            json_array_append_new(groups, members_of(call->api, &members));
        }
    }
    tn__api_answer(call->connection, 200,
                   json_pack("{s:o, s:o*}", "groups", groups, "next",
                             id != TN_NO_GROUP ? json_sprintf("%u", id) : NULL));
}

/* ---- Changing -------------------------------------------------------------------------------- */

static enum tn__api_error group_error(int error)
{
    switch (error) {
    case TN_ERROR_INVALID:
        return TN_API_ERROR_BAD_REQUEST;
    case TN_ERROR_NOT_FOUND:
        return TN_API_ERROR_NOT_FOUND;
    case TN_ERROR_TIMEOUT:
        return TN_API_ERROR_TIMEOUT;
    case TN_ERROR_NO_QUORUM:
        return TN_API_ERROR_NO_QUORUM;
    case TN_ERROR_REMOVED:
    case TN_ERROR_CLOSED:
        return TN_API_ERROR_STOPPING;
    default:
        return TN_API_ERROR_CONFLICT;
    }
}

static void answer_group_change(struct tn__connection *connection)
{
    const struct tn__member_change *change = &connection->change;
    struct tn_node *node = connection->api->node;
    struct tn_group_members members;
    if (change->state == TN_CHANGE_FAILED) {
        char bytes[TN_WHY_BYTES_MAX + 1];
        struct tn__text why;
        tn__text_init(&why, bytes, sizeof(bytes));
        tn__node_group_failure(node, change, &why);
        tn__api_fail(connection, group_error(change->error), NULL, "%s", bytes);
    } else if (tn__node_group_members_fill(node, change->order.group, &members) == TN_OK) {
        tn__api_answer(connection, 200, members_of(connection->api, &members));
    } else {
        tn__api_fail(connection, TN_API_ERROR_BUSY, NULL,
                     "the members of the cluster change just now: repeat the request");
    }
}

static bool is_ended(const struct tn__member_change *change)
{
    return change->state == TN_CHANGE_DONE || change->state == TN_CHANGE_FAILED;
}

static void report_group_change(struct tn__member_change *change, tn_time now)
{
    (void)now;
    struct tn__connection *connection = tn__api_connection_of_change(change);
    if (connection->state == TN_API_WAITING && is_ended(change)) {
        answer_group_change(connection);
    }
}

/* `added`: the field with these names. The route refuses the fields that its change lacks. */
static void change_group_by(struct tn__api_call *call, enum tn__order_kind kind, const char *added)
{
    struct tn__connection *connection = call->connection;
    struct tn__api_names *names = connection->names;
    uint64_t group = UINT64_MAX;
    uint64_t wait_ms = WAIT_MS_DEFAULT;
    size_t length;
    names = connection->names = names != NULL ? names : malloc(sizeof(*names));
    if (names == NULL) {
        tn__api_fail(connection, TN_API_ERROR_BUSY, NULL, "%s", tn_strerror(TN_ERROR_NO_MEMORY));
        return;
    }
    if (!tn__api_take_number(call, "group", 0, TN_GROUP_ID_MAX, &group) ||
        !tn__api_take_number(call, "wait_ms", 0, WAIT_MS_MAX, &wait_ms) ||
        !tn__api_take_text(call, added, names->added, sizeof(names->added), &length,
                           kind == TN_ORDER_FOUND_GROUP) ||
        !tn__api_take_text(call, "remove", names->removed, sizeof(names->removed), &length,
                           false)) {
        return;
    }
    if (group >= TN_STORE_GROUP) {
        tn__api_fail(connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     group == UINT64_MAX ? "\"group\" is missing"
                                         : "this group belongs to tenure, and is on all members");
        return;
    }
    connection->change =
        (struct tn__member_change){.order = {.kind = kind,
                                             .group = (uint32_t)group,
                                             .added = names->added,
                                             .removed = names->removed},
                                   .deadline = call->now + wait_ms * TN_MILLISECOND,
                                   .report = report_group_change};
    tn__node_begin_change(call->api->node, &connection->change);
    if (connection->change.order.proposed_in != 0) {
        tn__node_log(call->api->node, TN_LEVEL_INFO, "operator \"%s\" %s group %u",
                     connection->client,
                     kind == TN_ORDER_FOUND_GROUP    ? "founds"
                     : kind == TN_ORDER_CHANGE_GROUP ? "changes the members of"
                                                     : "dissolves",
                     (unsigned)group);
    }
    if (is_ended(&connection->change)) {
        answer_group_change(connection);
    } else {
        connection->state = TN_API_WAITING;
    }
}

void tn__api_group_found(struct tn__api_call *call)
{
    change_group_by(call, TN_ORDER_FOUND_GROUP, "members");
}

void tn__api_group_change(struct tn__api_call *call)
{
    change_group_by(call, TN_ORDER_CHANGE_GROUP, "add");
}

void tn__api_group_dissolve(struct tn__api_call *call)
{
    change_group_by(call, TN_ORDER_DISSOLVE_GROUP, "add");
}
