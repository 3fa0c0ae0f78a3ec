/* GET /v1/groups: the replicated logs of this node and how they are. POST /v1/leader: let another
 * member lead one. */
#define _GNU_SOURCE
#include "server/api/port/api.h"
#include "server/api/v1/api_compare.h"
#include "server/api/v1/api_members_read.h"
#include "common/base/assert.h"
#include "node/runtime/group/group_name.h"
#include "node/runtime/group/node_group_cause.h"
#include "node/runtime/group/node_group_export.h"

#define LIMIT_DEFAULT 100U
#define LIMIT_MAX 1000U

/* Groups that are looked at in one go. */
#define LOOK_MAX 16U

const char *tn__api_group_state(uint32_t state)
{
    static const char *const names[] = {
        [TN_LOG_STATE_FOLLOWER] = "follower",
        [TN_LOG_STATE_RECOVERING] = "recovering",
        [TN_LOG_STATE_UPDATING_PREVIOUS] = "updating-previous",
        [TN_LOG_STATE_ACTIVE] = "active",
        [TN_LOG_STATE_UPDATING] = "updating",
        [TN_LOG_STATE_DAMAGED] = "damaged",
        [TN_LOG_STATE_STOPPED] = "stopped",
        [TN_LOG_STATE_BEHIND] = "behind",
    };
    tn_assert(state >= TN_LOG_STATE_FOLLOWER && state <= TN_LOG_STATE_BEHIND);
    return names[state];
}

static const char *halt_name(uint32_t halt)
{
    static const char *const names[] = {
        [TN_HALT_AHEAD] = "ahead",
        [TN_HALT_VALUE] = "later_value",
        [TN_HALT_ENTRY] = "later_entry",
        [TN_HALT_CHECKPOINT] = "later_checkpoint",
        [TN_HALT_MACHINE] = "missing_machine",
        [TN_HALT_LEFT] = "left",
        [TN_HALT_DIFFERS] = "differs",
    };
    tn_assert(halt >= TN_HALT_AHEAD && halt <= TN_HALT_DIFFERS);
    return names[halt];
}

static const char *obstacle_name(uint32_t obstacle)
{
    static const char *const names[] = {
        [TN_CHECKPOINT_NO_OBSTACLE] = "none",
        [TN_CHECKPOINT_NO_SAVE] = "no_save",
        [TN_CHECKPOINT_NO_MACHINE] = "no_machine",
        [TN_CHECKPOINT_FAILED] = "failed",
    };
    tn_assert(obstacle <= TN_CHECKPOINT_FAILED);
    return names[obstacle];
}

static json_t *number(uint64_t value)
{
    return json_integer((json_int_t)(value & INT64_MAX));
}

static void add_stall_reason(const struct tn__api *api, uint32_t id, json_t *shown)
{
    struct tn_group *group = tn__group_find(api->node, id);
    char reason[TN_WHY_BYTES_MAX + 1];
    struct tn__text text;
    tn__text_init(&text, reason, sizeof(reason));
    if (group != NULL && tn__group_describe_stall(group, &text)) {
        json_object_set_new(shown, "stall_reason", tn__api_json_bytes(reason, text.length));
    }
}

static json_t *group_of(struct tn__api *api, const struct tn_group_status *status)
{
    tn__api_charge(api, TN_API_COST_SHOWN);
    const struct tn_log_status *log = &status->log;
    json_t *group = json_object();
    json_object_set_new(group, "group", json_integer(log->group));
    json_object_set_new(group, "mode",
                        json_string(log->mode == TN_LOG_MODE_LEASED ? "leased" : "free"));
    json_object_set_new(group, "state", json_string(tn__api_group_state(log->state)));
    json_object_set_new(group, "ready", json_boolean(log->ready));
    if (log->leader != 0) {
        json_object_set_new(group, "leader", tn__api_json_owner(api, log->leader));
    }
    if (status->leader_version != 0) {
        json_object_set_new(group, "leader_version", number(status->leader_version));
    }
    if (status->leader_ns != 0) {
        json_object_set_new(group, "leader_ms", tn__api_json_milliseconds(status->leader_ns));
    }
    json_object_set_new(group, "committed", number(log->committed));
    json_object_set_new(group, "executed", number(status->executed));
    json_object_set_new(group, "proposed", number(log->proposed));
    json_object_set_new(group, "retained", number(log->retained));
    json_object_set_new(group, "checkpoint_slot", number(status->checkpoint_slot));
    json_object_set_new(group, "checkpoint_bytes", number(status->checkpoint_bytes));
    json_object_set_new(group, "log_bytes", number(status->log_bytes));
    if (status->checkpoint_obstacle != TN_CHECKPOINT_NO_OBSTACLE) {
        json_object_set_new(group, "checkpoint_obstacle",
                            json_string(obstacle_name(status->checkpoint_obstacle)));
    }
    json_object_set_new(group, "checksum",
                        json_sprintf("%016llx", (unsigned long long)log->checksum));
    json_object_set_new(group, "configuration", json_integer(log->configuration));
    json_object_set_new(group, "stalled", json_boolean(status->stalled != 0));
    add_stall_reason(api, log->group, group);
    if (status->comparison.slot != 0) {
        json_object_set_new(group, "comparison", tn__api_json_comparison(api, &status->comparison));
    }
    if (status->halt != TN_HALT_NONE) {
        json_object_set_new(group, "halt", json_string(halt_name(status->halt)));
    }
    json_object_set_new(group, "waiting", json_integer(log->waiting));
    json_object_set_new(group, "calls", json_integer(status->calls));
    json_object_set_new(group, "retries", number(status->retries));
    json_object_set_new(group, "unknowns", number(status->unknowns));
    if (log->age_ns != TN_TIME_NEVER) {
        json_object_set_new(group, "age_ms", tn__api_json_milliseconds(log->age_ns));
    }
    json_object_set_new(group, "read_lease_ms", tn__api_json_milliseconds(log->read_lease_ns));
    return group;
}

void tn__api_groups(struct tn__api_call *call)
{
    uint64_t first = 0;
    uint64_t limit = LIMIT_DEFAULT;
    if (!tn__api_take_number(call, "after", 0, TN_GROUP_ID_MAX, &first) ||
        !tn__api_take_number(call, "limit", 1, LIMIT_MAX, &limit)) {
        return;
    }
    limit = limit < TN_API_PAGE_MAX ? limit : TN_API_PAGE_MAX;
    json_t *groups = json_array();
    struct tn_group_status statuses[LOOK_MAX];
    uint32_t at = (uint32_t)first;
    uint32_t count;
    do {
        uint64_t left = limit - json_array_size(groups);
        count = tn__node_groups_look(call->api->node, at, statuses,
                                     left < LOOK_MAX ? (uint32_t)left : LOOK_MAX);
        for (uint32_t i = 0; i < count; i++) {
            tn__node_group_expire_leader(call->api->node, &statuses[i]);
            json_array_append_new(groups, group_of(call->api, &statuses[i]));
            at = statuses[i].log.group + 1;
        }
    } while (count > 0 && json_array_size(groups) < limit);
    json_t *body = json_object();
    json_object_set_new(body, "groups", groups);
    if (tn__node_groups_look(call->api->node, at, statuses, 1) > 0) {
        json_object_set_new(body, "next", json_sprintf("%lu", (unsigned long)at));
    }
    tn__api_answer(call->connection, 200, body);
}

/* ---- Leaders --------------------------------------------------------------------------------- */

static bool find_leased_group(const struct tn_node *node, uint32_t group,
                              struct tn_group_status *status)
{
    return tn__node_groups_look(node, group, status, 1) > 0 && status->log.group == group &&
           status->log.mode == TN_LOG_MODE_LEASED;
}

void tn__api_leader_operate(void *context, const struct tn__forward_request *request,
                            struct tn__forward_reply *reply)
{
    struct tn__api *api = context;
    const struct tn__span client = request->identity.client;
    reply->returns = tn__node_group_would_return(api->node, request->group, request->successor);
    int error = tn__node_group_hand_over(api->node, request->group, request->successor);
    reply->verdict = error == 0                     ? TN__CLIENT_OK
                     : error == TN_ERROR_NOT_LEADER ? TN__CLIENT_NOT_OWNER
                     : error == TN_ERROR_NOT_FOUND  ? TN__CLIENT_NO_SUCCESSOR
                                                    : TN__CLIENT_BUSY;
    if (error == 0) {
        tn__node_log(api->node, TN_LEVEL_INFO, "operator \"%.*s\" makes %s the leader of %s",
                     (int)client.count, (const char *)client.at,
                     request->successor != 0 ? tn__api_member_name(api, request->successor)
                                             : "another member",
                     tn__group_name(request->group).text);
    }
}

/* The member that was asked does not lead the group. `leader` does; 0: none is known. */
static void refuse_leader(struct tn__connection *connection, uint32_t group, tn_node_id leader)
{
    struct tn__api *api = connection->api;
    struct tn_group_status status;
    if (!find_leased_group(api->node, group, &status)) {
        tn__api_fail(connection, TN_API_ERROR_NOT_FOUND, NULL,
                     "this member has no group %u with a leader: see GET /v1/groups", group);
    } else if (leader == 0) {
        tn__api_fail(connection, TN_API_ERROR_NOT_OWNER, NULL, "no member leads %s now: try again",
                     tn__group_name(group).text);
    } else {
        tn__api_fail(connection, TN_API_ERROR_NOT_OWNER, tn__api_hint(api, leader, 0),
                     "another member leads %s: set \"forward\" to have the request passed on to it",
                     tn__group_name(group).text);
    }
}

/* The reply of another member has no reason, so this member gives the one that it knows. */
static void refuse_successor(struct tn__connection *connection,
                             const struct tn__lock_answer *answer)
{
    const struct tn__forward_outcome *outcome = &answer->outcome;
    const struct tn__group_name group = tn__group_name(outcome->group);
    const char *name = tn__api_member_name(connection->api, outcome->successor);
    if (tn__node_group_has_halted_at(connection->api->node, outcome->group, outcome->successor)) {
        tn__api_fail(connection, TN_API_ERROR_NOT_FOUND, NULL,
                     "%s keeps its leader: \"%s\" has halted in this group. Name another voter",
                     group.text, name);
    } else {
        tn__api_fail(connection, TN_API_ERROR_NOT_FOUND, NULL,
                     "%s keeps its leader: \"%s\" does not vote%s. Name a voter", group.text, name,
                     answer->is_forwarded ? ", or has halted in this group" : "");
    }
}

void tn__api_render_leader(struct tn__connection *connection, const struct tn__lock_answer *answer)
{
    const struct tn__forward_outcome *outcome = &answer->outcome;
    uint8_t verdict = outcome->answer.verdict;
    if (verdict == TN__CLIENT_OK || verdict == TN__CLIENT_HELD) { /* HELD: it leads already */
        tn__api_answer(connection, 200,
                       json_pack("{s:b, s:o*}", "handed_over", verdict == TN__CLIENT_OK, "returns",
                                 outcome->returns ? json_true() : NULL));
    } else if (verdict == TN__CLIENT_NOT_OWNER) {
        refuse_leader(connection, outcome->group, answer->is_forwarded ? 0 : outcome->member);
    } else if (verdict == TN__CLIENT_NO_SUCCESSOR && outcome->successor != 0) {
        refuse_successor(connection, answer);
    } else if (verdict == TN__CLIENT_NO_SUCCESSOR) {
        tn__api_fail(connection, TN_API_ERROR_NOT_FOUND, NULL,
                     "%s keeps its leader: no other member votes",
                     tn__group_name(outcome->group).text);
    } else {
        tn__api_refuse(connection, answer);
    }
}

void tn__api_leader(struct tn__api_call *call)
{
    const struct tn__node_config *config = tn__node_config_of(call->api->node);
    uint64_t group = UINT64_MAX;
    char to[TN_MEMBER_NAME_BYTES_MAX + 1];
    size_t length;
    bool forwards;
    if (!tn__api_take_number(call, "group", 0, TN_GROUP_ID_MAX, &group) ||
        !tn__api_take_text(call, "to", to, sizeof(to), &length, false) ||
        !tn__api_take_flag(call, "forward", &forwards)) {
        return;
    }
    int32_t member = length > 0 ? tn__node_config_member(config, to) : -1;
    if (group == UINT64_MAX) {
        tn__api_fail(call->connection, TN_API_ERROR_BAD_REQUEST, NULL, "\"group\" is missing");
    } else if (length > 0 && member < 0) {
        tn__api_refuse_unknown_member(call, to);
    } else if (member >= 0 && tn__roster_is_witness(&config->roster, (uint32_t)member)) {
        tn__api_fail(call->connection, TN_API_ERROR_CONFLICT, NULL,
                     "\"%s\" is a witness, and can't lead. Name a full member", to);
    } else {
        struct tn_group_status status;
        struct tn__lock_request request = {TN_METHOD_MOVE, .forwards = forwards};
        request.group = (uint32_t)group;
        request.successor = member >= 0 ? config->ids[member] : 0;
        request.leader =
            find_leased_group(call->api->node, request.group, &status) ? status.log.leader : 0;
        tn__api_lock_request(call, NULL, &request);
    }
}
