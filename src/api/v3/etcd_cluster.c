/* Maintenance and health: what etcd's API tells of one member. */
#define _GNU_SOURCE
#include "api/v3/etcd_host.h"

#include <stdio.h>
#include <string.h>

#include "api/port/api.h"
#include "base/assert.h"
#include "os/clock.h"

struct tn__span tn__etcd_join(struct tn__etcd_call *call, const char *before, const char *text)
{
    size_t size = strlen(before) + strlen(text) + 1;
    char *joined = tn__arena_take(&call->arena, size);
    if (joined == NULL) {
        return (struct tn__span){0};
    }
    snprintf(joined, size, "%s%s", before, text);
    return tn__span_of(joined);
}

/* ---- Maintenance ----------------------------------------------------------------------------- */

/* What an operator should look at. The alarms come last, with their members. Their texts are those
 * of etcd, which end with a blank. */
static void list_errors(struct tn__etcd_call *call, const struct tn__facts *facts,
                        const struct tn__etcd_alarm_response *alarms,
                        struct tn__etcd_status_response *response)
{
    size_t most = alarms->alarms.count + TN_FACTS_END;
    response->errors.at = tn__arena_take(&call->arena, most * sizeof(response->errors.at[0]));
    if (response->errors.at == NULL) {
        return;
    }
    for (enum tn__fact fact = 0; fact < TN_FACTS_END; fact++) {
        if (facts->reasons[fact] != NULL &&
            tn__fact_fails(fact, TN_PROBE_ERRORS, TN_ALARM_CORRUPT | TN_ALARM_NOSPACE)) {
            response->errors.at[response->errors.count++] = tn__span_of(facts->reasons[fact]);
        }
    }
    for (size_t i = 0; i < alarms->alarms.count; i++) {
        const struct tn__etcd_alarm_member *alarm = &alarms->alarms.at[i];
        char text[64];
        snprintf(text, sizeof(text), "memberID:%llu alarm:%s ",
                 (unsigned long long)alarm->member_id,
                 alarm->alarm == TN_ETCD_ALARM_NOSPACE ? "NOSPACE" : "CORRUPT");
        response->errors.at[response->errors.count++] = tn__etcd_join(call, "", text);
    }
}

static void look_at_status(struct tn__etcd_call *call)
{
    if (tn__api_awaits_first_leader(tn__etcd_store_of(call)->api, call->begun_at)) {
        return;
    }
    struct tn_group_status group = {0};
    struct tn__kv_status store;
    struct tn__etcd_header header;
    struct tn__etcd_alarm_response alarms = {0};
    tn_node_id leader = tn__node_group_leader(tn__etcd_node_of(call), TN_STORE_GROUP);
    struct tn__facts facts;
    tn__api_facts(tn__etcd_store_of(call)->api, &facts);
    (void)tn__node_groups_look(tn__etcd_node_of(call), TN_STORE_GROUP, &group, 1);
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &header);
    tn__kv_status(call->service->kv, &store);
    tn__kv_alarms(call->service->kv, &call->arena, &alarms);
    uint64_t leader_number = leader != 0 ? tn__etcd_member_number(call->service, leader) : 0;
    tn__etcd_unlock(call->service);
    struct tn__etcd_status_response response = {
        .header = &header,
        .version = tn__span_of(TN_ETCD_VERSION),
        .leader = leader_number,
        .db_size = store.bytes > 0 ? (int64_t)store.bytes : 1, /* etcdctl 3.6 divides by it */
        .raft_index = group.log.committed,
        .raft_term = header.raft_term,
        .raft_applied_index = group.executed,
        .db_size_in_use = store.bytes > 0 ? (int64_t)store.bytes_alive : 1,
        .is_learner = facts.reasons[TN_FACT_NO_VOTER] != NULL,
    };
    list_errors(call, &facts, &alarms, &response);
    tn__etcd_answer(call, &tn__etcd_status_response_type, &response);
}

static const struct tn__etcd_family status_family = {.tick = look_at_status,
                                                     .end = tn__etcd_end_order};

/* A member of etcd that is ready names its leader. Here this call may be the first to need one. */
void tn__etcd_status(struct tn__etcd_call *call)
{
    tn__etcd_begin_order(call, &status_family);
}

void tn__etcd_hash(struct tn__etcd_call *call)
{
    const struct tn__etcd_hash_kv_request *request = call->request; /* NULL: of all */
    struct tn__etcd_hash_kv_response response = {0};
    struct tn__etcd_header header;
    struct tn__kv_status status;
    int64_t revision = request != NULL ? request->revision : 0;
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &header);
    tn__kv_status(call->service->kv, &status);
    enum tn__etcd_error error = tn__kv_hash(call->service->kv, revision, &response.hash);
    tn__etcd_unlock(call->service);
    response.header = &header;
    response.compact_revision = status.compacted;
    response.hash_revision = revision > 0 ? revision : status.revision;
    if (error != TN_ETCD_ERROR_NONE) {
        tn__etcd_fail(call, error);
    } else if (request != NULL) {
        tn__etcd_answer(call, &tn__etcd_hash_kv_response_type, &response);
    } else {
        tn__etcd_answer(call, &tn__etcd_hash_response_type,
                        &(struct tn__etcd_hash_response){.header = &header, .hash = response.hash});
    }
}

void tn__etcd_answer_header(struct tn__etcd_call *call)
{
    struct tn__etcd_header header;
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &header);
    tn__etcd_unlock(call->service);
    tn__etcd_answer(call, &tn__etcd_header_response_type,
                    &(struct tn__etcd_header_response){.header = &header});
}

/* The answer has no field for a reason, so the first call leaves it in the log. */
void tn__etcd_defragment(struct tn__etcd_call *call)
{
    if (call->service->methods[tn__etcd_route_place(call->route)].ended[0] == 0) {
        tn__node_log(tn__etcd_node_of(call), TN_LEVEL_INFO,
                     "defragment has nothing to do: a compaction frees the store's space by "
                     "itself. You can remove the job that calls it");
    }
    tn__etcd_answer_header(call);
}

/* ---- Health and version ---------------------------------------------------------------------- */

json_t *tn__etcd_json_alarms(const struct tn__api *api)
{
    struct tn__etcd_store *store = api->store;
    struct tn__kv_status status = {0};
    json_t *alarms = json_array();
    if (store != NULL) {
        tn__etcd_lock(&store->service);
        tn__kv_status(store->kv, &status);
        tn__etcd_unlock(&store->service);
    }
    if (status.corrupt) {
        json_array_append_new(alarms, json_string("CORRUPT"));
    }
    if (status.no_space) {
        json_array_append_new(alarms, json_string("NOSPACE"));
    }
    return alarms;
}

/* Health as gRPC knows it, which clients ask for before they choose a server. */
static enum tn__etcd_health health_of(const struct tn__etcd_store *store)
{
    struct tn__facts facts;
    tn__api_facts(store->api, &facts);
    bool is_healthy = tn__probe_fault(&facts, TN_PROBE_GRPC, 0) == NULL;
    return is_healthy ? TN_ETCD_HEALTH_SERVING : TN_ETCD_HEALTH_NOT_SERVING;
}

void tn__etcd_health_check(struct tn__etcd_call *call)
{
    const struct tn__etcd_health_request *request = call->request;
    if (request->service.count > 0) {
        tn__etcd_refuse(call, tn__etcd_error_code(TN_ETCD_ERROR_MEMBER_NOT_FOUND),
                        "unknown service");
    } else {
        tn__etcd_answer(
            call, &tn__etcd_health_response_type,
            &(struct tn__etcd_health_response){.status = health_of(tn__etcd_store_of(call))});
    }
}

/* Send the health if it is not the one that was sent last. */
static void tell_health(struct tn__etcd_call *call)
{
    const struct tn__etcd_health_request *request = call->request;
    struct tn__etcd_health_response *told = call->detail;
    uint32_t status = request->service.count > 0 ? TN_ETCD_HEALTH_SERVICE_UNKNOWN
                                                 : health_of(tn__etcd_store_of(call));
    if (status != told->status) {
        told->status = status;
        tn__etcd_result(call, &tn__etcd_health_response_type, told, false);
    }
}

static const struct tn__etcd_family health_family = {.tick = tell_health};

void tn__etcd_health_watch(struct tn__etcd_call *call)
{
    call->detail = tn__arena_take(&call->arena, sizeof(struct tn__etcd_health_response));
    if (call->detail == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
        return;
    }
    call->family = &health_family;
    tell_health(call);
}

void tn__etcd_version(struct tn__api_call *call)
{
    static const char text[] = "{\"etcdserver\":\"" TN_ETCD_VERSION
                               "\",\"etcdcluster\":\"" TN_ETCD_CLUSTER_VERSION ".0\"}";
    if (!tn__node_config_of(call->api->node)->store) {
        tn__api_fail(call->connection, TN_API_ERROR_NOT_FOUND, NULL,
                     "this node does not serve etcd's API");
        return;
    }
    if (call->api->store != NULL) { /* else the node is no member yet */
        tn__etcd_store_want(call->api->store);
    }
    tn__api_answer_text(call->connection, 200, "application/json", text, sizeof(text) - 1);
}
