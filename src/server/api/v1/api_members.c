/* The members of the cluster over HTTP: shown, added, removed, and their changes cancelled. */
#define _GNU_SOURCE
#include "server/api/port/api.h"

#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#include "server/api/v1/api_members_read.h"
#include "server/api/v1/api_obstacles.h"
#include "server/api/v3/etcd_host.h"
#include "common/base/numbers.h"
#include "node/runtime/node_delays.h"
#include "node/replica/members/replica_copies.h"
#include "node/replica/replica_view.h"

/* A call that waits for a removal is answered "busy" if that is not decided for the longer of
 * these two. */
#define DECIDE_NS (500 * TN_MILLISECOND)
#define DECIDE_ROUND_TRIPS 4U

const char *tn__api_role_name(enum tn_member_role role)
{
    static const char *const roles[] = {
        [TN_ROLE_FOLLOWER] = "follower", [TN_ROLE_LEARNER] = "learner", [TN_ROLE_VOTER] = "voter"};
    return roles[role];
}

/* Leave out a time that is not known. */
static void set_microseconds(json_t *object, const char *field, tn_time time)
{
    if (time != 0) {
        json_object_set_new(object, field,
                            json_integer((json_int_t)((time - 1) / TN_MICROSECOND + 1)));
    }
}

static json_t *member_of(const struct tn_node *node, const struct tn_member *member)
{
    int32_t place = tn__roster_find(&tn__node_config_of(node)->roster, member->id);
    const char *release =
        tn__node_greeting_of(node)->programs[place].release; /* "": it has not greeted */
    json_t *shown = json_pack(
        "{s:i, s:s, s:s, s:s, s:b, s:b, s:b, s:b, s:s?}", "node", (int)member->id, "name",
        member->name, "address", member->address, "role", tn__api_role_name(member->role),
        "connected", member->connected, "may_stop", member->may_stop, "leaving", member->leaving,
        "self", member->id == tn__node_config_of(node)->ids[tn__node_config_of(node)->self],
        "version", release[0] != '\0' ? release : NULL);
    tn_member_set held = tn__node_config_of(node)->roster.held;
    json_object_set_new(shown, "held", json_boolean(held >> place & 1U));
    const struct tn__member_delays delays = tn__node_member_delays(node, member->id);
    set_microseconds(shown, "round_trip_us", delays.round_trip_ns);
    set_microseconds(shown, "write_us", delays.write_ns);
    if (member->connected) {
        uint32_t troubles = tn__replica_troubles(tn__node_replica_of(node), (uint32_t)place);
        json_t *names = json_array();
        for (uint32_t left = troubles; left != 0; left &= ~tn__troubles_worst(left)->trouble) {
            json_array_append_new(names, json_string(tn__troubles_worst(left)->name));
        }
        json_object_set_new(shown, "troubles", names);
    }
    return shown;
}

static json_t *list_announced(const struct tn__api *api)
{
    struct tn__announced announced[TN_MEMBERS_MAX];
    uint32_t count =
        api->store != NULL ? tn__service_announced(&api->store->service, announced) : 0;
    json_t *list = json_array();
    for (uint32_t i = 0; i < count; i++) {
        json_array_append_new(list,
                              json_pack("{s:s, s:s}", "address", announced[i].addresses, "role",
                                        announced[i].is_learner ? "learner" : "voter"));
    }
    return list;
}

void tn__api_members(struct tn__api_call *call)
{
    uint64_t asks = 0;
    if (!tn__api_take_number(call, "ask", 0, 1, &asks)) {
        return;
    }
    struct tn_members members;
    struct tn__obstacle obstacles[TN_MEMBERS_MAX];
    struct tn__obstacle of_stops[TN_MEMBERS_MAX];
    const struct tn__roster *roster = &tn__node_config_of(call->api->node)->roster;
    tn__node_members_fill(call->api->node, &members);
    tn__node_member_obstacles(call->api->node, obstacles);
    tn__api_stop_obstacles(call->api->node, of_stops);
    json_t *list = json_array();
    for (uint32_t i = 0; i < members.count; i++) {
        json_t *member = member_of(call->api->node, &members.list[i]);
        int32_t place = tn__roster_find(roster, members.list[i].id);
        uint64_t lag;
        json_object_set_new(member, "witness", json_boolean(members.witnesses >> i & 1U));
        json_object_set_new(member, "obstacle",
                            tn__api_json_obstacle(call->api->node, obstacles[place]));
        json_object_set_new(member, "stop_obstacle",
                            tn__api_json_obstacle(call->api->node, of_stops[place]));
        if (asks != 0 && tn__hints_ask_lag(call->api, members.list[i].id, call->now, &lag)) {
            json_object_set_new(member, "lag", json_integer((json_int_t)(lag & INT64_MAX)));
        }
        uint64_t applied;
        if (asks != 0 &&
            tn__hints_ask_applied(call->api, members.list[i].id, call->now, &applied)) {
            json_object_set_new(member, "applied", json_integer((json_int_t)applied));
        }
        json_array_append_new(list, member);
    }
    uint64_t committed = 0;
    bool has_committed = asks != 0 && tn__hints_committed(call->api, &committed);
    bool has_copies =
        tn__replica_fewest_copies(tn__node_replica_of(call->api->node)).group != TN_NO_GROUP;
    char id[2 * sizeof(members.cluster_id) + 1];
    struct tn__text text;
    tn__text_init(&text, id, sizeof(id));
    tn__text_add_hex(&text, members.cluster_id, sizeof(members.cluster_id));
    tn__api_answer(
        call->connection, 200,
        json_pack("{s:s, s:I, s:i, s:o, s:o, s:o*, s:o*, s:o*}", "cluster_id", id, "version",
                  (json_int_t)members.version, "level", (int)tn_node_feature_level(call->api->node),
                  "members", list, "announced", list_announced(call->api), "closed_group",
                  members.closed_group < 0 ? NULL : json_integer(members.closed_group), "copies",
                  has_copies ? json_integer(members.copies) : NULL, "committed",
                  has_committed ? json_integer((json_int_t)committed) : NULL));
}

static void fail(struct tn__connection *connection, enum tn__api_error kind, int error,
                 const char *name)
{
    const struct tn__members_order *order = &connection->change.order;
    const struct tn_node *node = connection->api->node;
    char bytes[3 * TN_WHY_BYTES_MAX];
    struct tn__text why;
    tn__text_init(&why, bytes, sizeof(bytes));
    tn__node_member_failure(node, order, name, error, &why);
    bool is_outdated = error == TN_ERROR_CONFLICT && order->kind == TN_ORDER_REMOVE &&
                       !order->is_taken && order->obstacle.kind == TN_OBSTACLE_NONE;
    tn__api_fail(connection, kind,
                 json_pack("{s:o*, s:o, s:s*, s:o*}", "node",
                           order->member != 0 ? json_integer(order->member) : NULL, "obstacle",
                           tn__api_json_obstacle(node, order->obstacle), "cause",
                           tn__api_cause_of_change(node, &connection->change), "outdated",
                           is_outdated ? json_true() : NULL),
                 "%s%s", bytes, kind == TN_API_ERROR_BUSY ? ", and ask again" : "");
}

/* ---- Announcing ------------------------------------------------------------------------------ */

/* Returns whether the announcement has ended. */
static bool answer_announcement(struct tn__connection *connection)
{
    const struct tn__member_change *change = &connection->change;
    if (change->state == TN_CHANGE_DONE) {
        tn__api_answer(
            connection, 200,
            json_pack("{s:s, s:s}", "name", change->order.added, "address", change->order.address));
    } else if (change->state == TN_CHANGE_FAILED) {
        fail(connection, tn__api_error_of_change(change->error), change->error,
             change->order.added);
    }
    return change->state == TN_CHANGE_DONE || change->state == TN_CHANGE_FAILED;
}

static void report_announcement(struct tn__member_change *change, tn_time now)
{
    (void)now;
    struct tn__connection *connection = tn__api_connection_of_change(change);
    if (connection->state == TN_API_WAITING) {
        (void)answer_announcement(connection);
    }
}

void tn__api_member_add(struct tn__api_call *call)
{
    struct tn__connection *connection = call->connection;
    struct tn__api_names *names = connection->names;
    struct tn__peers_member member;
    uint64_t wait_ms = TN_API_CHANGE_WAIT_MS_DEFAULT;
    size_t length;
    names = connection->names = names != NULL ? names : malloc(sizeof(*names));
    if (names == NULL) {
        tn__api_fail(connection, TN_API_ERROR_BUSY, NULL, "%s", tn_strerror(TN_ERROR_NO_MEMORY));
        return;
    }
    if (!tn__api_take_text(call, "name", names->added, TN_MEMBER_NAME_BYTES_MAX + 1, &length,
                           true) ||
        !tn__api_take_text(call, "address", names->address, sizeof(names->address), &length,
                           true) ||
        !tn__api_take_number(call, "wait_ms", 0, TN_API_CHANGE_WAIT_MS_MAX, &wait_ms)) {
        return;
    }
    if (!tn__node_config_is_name(names->added) ||
        tn__peers_member_set(&member, names->address, NULL, 0) != TN_OK) {
        tn__api_fail(connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     "give a valid name of a member, and its peer address as HOST:PORT");
        return;
    }
    if (!tn__api_read_members(call)) {
        return;
    }
    connection->change =
        (struct tn__member_change){.order = {.kind = TN_ORDER_ADD,
                                             .added = names->added,
                                             .address = names->address,
                                             .doubt = call->doubt},
                                   .deadline = call->now + wait_ms * TN_MILLISECOND,
                                   .report = report_announcement};
    tn__node_begin_change(call->api->node, &connection->change);
    if (connection->change.order.proposed_in != 0) {
        tn__node_log(call->api->node, TN_LEVEL_INFO, "operator \"%s\" announces member %s at %s",
                     connection->client, names->added, names->address);
    }
    if (!answer_announcement(connection)) {
        connection->state = TN_API_WAITING;
    }
}

/* ---- Removing -------------------------------------------------------------------------------- */

/* A client repeats a removal after each 503, so too few voters are a conflict here. So is a wait in
 * vain at a member with a full disk. */
static void refuse(struct tn__connection *connection, int error, const char *name)
{
    bool is_in_vain = connection->change.deadline != 0 &&
                      tn__replica_waits_for_space(tn__node_replica_of(connection->api->node));
    fail(connection,
         error == TN_ERROR_TIMEOUT     ? (is_in_vain ? TN_API_ERROR_CONFLICT : TN_API_ERROR_BUSY)
         : error == TN_ERROR_NO_QUORUM ? TN_API_ERROR_CONFLICT
                                       : tn__api_error_of_change(error),
         error, name);
}

static void answer_removal(struct tn__member_change *change, tn_time now)
{
    (void)now;
    struct tn__connection *connection = tn__api_connection_of_change(change);
    tn_node_id id = change->order.member;
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    if (connection->state != TN_API_WAITING) {
        return; /* it has ended in this turn */
    }
    if (change->state == TN_CHANGE_DONE) {
        tn__api_answer(
            connection, 200,
            json_pack("{s:b, s:b, s:i}", "leaving", true, "gone", true, "node", (int)id));
    } else if (change->state == TN_CHANGE_FAILED) {
        tn__node_member_name(connection->api->node, id, name);
        refuse(connection, change->error, name);
    }
}

/* G6. With `wait` the call is held also while the cluster decides: a member that removes itself may
 * have ended before its client asks again. */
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
        !tn__api_take_flag(call, "wait", &waits) || !tn__api_read_members(call)) {
        return;
    }
    tn_node_id id = (tn_node_id)meant;
    int32_t place = id != 0 ? tn__roster_find(&tn__node_config_of(node)->roster, id)
                            : tn__node_member_find(node, name, &id);
    bool is_named = place >= 0 && strcmp(tn__node_config_of(node)->roster.names[place], name) == 0;
    tn_time round_trip_ns = tn__replica_longest_round_trip(tn__node_replica_of(node));
    tn_time decide_ns = tn__larger(DECIDE_NS, DECIDE_ROUND_TRIPS * round_trip_ns);
    struct tn__member_change *change = &call->connection->change;
    *change = (struct tn__member_change){
        .order = {.kind = TN_ORDER_REMOVE, .member = is_named ? id : 0, .doubt = call->doubt},
        .version = (uint32_t)version,
        .deadline = waits ? call->now + decide_ns : 0,
        .report = answer_removal,
    };
    tn__node_begin_change(node, change);
    if (change->state == TN_CHANGE_FAILED || change->state == TN_CHANGE_DONE) {
        int error = change->state == TN_CHANGE_DONE ? TN_ERROR_REMOVED : change->error;
        refuse(call->connection, error, name);
        return;
    }
    tn__node_log(node, TN_LEVEL_INFO, "operator \"%s\" removes member %s from the cluster",
                 call->connection->client, name);
    if (waits) {
        call->connection->state = TN_API_WAITING;
    } else {
        tn__node_cancel_change(node, change);
        tn__api_answer(call->connection, 200, json_pack("{s:b}", "leaving", true));
    }
}

/* ---- Cancelling ------------------------------------------------------------------------------ */

/* Returns whether the cancellation has ended. */
static bool answer_cancellation(struct tn__connection *connection, const char *name)
{
    const struct tn__member_change *change = &connection->change;
    if (change->state == TN_CHANGE_DONE) {
        tn__api_answer(connection, 200,
                       json_pack("{s:i, s:b}", "node", (int)change->order.member, "leaving",
                                 change->order.removed_places != 0));
    } else if (change->state == TN_CHANGE_FAILED) {
        fail(connection, tn__api_error_of_change(change->error), change->error, name);
    }
    return change->state == TN_CHANGE_DONE || change->state == TN_CHANGE_FAILED;
}

static void report_cancellation(struct tn__member_change *change, tn_time now)
{
    (void)now;
    struct tn__connection *connection = tn__api_connection_of_change(change);
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    if (connection->state == TN_API_WAITING) {
        tn__node_member_name(connection->api->node, change->order.member, name);
        (void)answer_cancellation(connection, name);
    }
}

void tn__api_member_cancel(struct tn__api_call *call)
{
    struct tn_node *node = call->api->node;
    struct tn__member_change *change = &call->connection->change;
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    size_t length;
    uint64_t wait_ms = TN_API_CHANGE_WAIT_MS_DEFAULT;
    if (!tn__api_take_text(call, "name", name, sizeof(name), &length, true) ||
        !tn__api_take_number(call, "wait_ms", 0, TN_API_CHANGE_WAIT_MS_MAX, &wait_ms) ||
        !tn__api_read_members(call)) {
        return;
    }
    *change = (struct tn__member_change){.order = {.kind = TN_ORDER_CANCEL, .doubt = call->doubt},
                                         .deadline = call->now + wait_ms * TN_MILLISECOND,
                                         .report = report_cancellation};
    (void)tn__node_member_find(node, name, &change->order.member); /* else 0 */
    tn__node_begin_change(node, change);
    if (change->order.proposed_in != 0) {
        tn__node_log(node, TN_LEVEL_INFO, "operator \"%s\" cancels the change of member %s",
                     call->connection->client, name);
    }
    if (!answer_cancellation(call->connection, name)) {
        call->connection->state = TN_API_WAITING;
    }
}
