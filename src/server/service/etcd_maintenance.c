/* The calls of etcd's Maintenance and Health services that report on one member, and MoveLeader. */
#include "server/service/etcd_internal.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "server/etcd/probes.h"

/* ---- Calls that wait for a leader ------------------------------------------------------------ */

static void stop_waiting(struct tn__etcd_call *call)
{
    struct tn__etcd_call **link = &call->service->leader_waiters;
    while (*link != call) {
        tn_assert(*link != NULL);
        link = &(*link)->link;
    }
    *link = call->link;
}

/* Run the family's tick() now, at each new leader and once a second. Its end() must be
 * stop_waiting(). */
static void await_leader(struct tn__etcd_call *call, const struct tn__etcd_family *family)
{
    tn_assert(family->end == stop_waiting);
    call->family = family;
    call->link = call->service->leader_waiters;
    call->service->leader_waiters = call;
    family->tick(call);
}

/* No call is freed before the event ends. */
void tn__etcd_wake_leader_waiters(struct tn__service *service)
{
    tn_assert(service->events_count > 0);
    for (struct tn__etcd_call *call = service->leader_waiters; call != NULL; call = call->link) {
        tn__etcd_tick_family(call);
    }
}

/* ---- Maintenance ----------------------------------------------------------------------------- */

/* What an operator should look at. The alarms come last, with their members. Their texts are those
 * of etcd, which end with a blank. */
static void list_errors(struct tn__etcd_call *call, const struct tn__health_status *conditions,
                        const struct tn__etcd_alarm_response *alarms,
                        struct tn__etcd_status_response *response)
{
    size_t most = alarms->alarms.count + TN_CONDITIONS_END;
    response->errors.at = tn__arena_take(&call->arena, most * sizeof(response->errors.at[0]));
    if (response->errors.at == NULL) {
        return;
    }
    for (enum tn__condition condition = 0; condition < TN_CONDITIONS_END; condition++) {
        if (conditions->reasons[condition] != NULL &&
            tn__condition_fails(condition, TN_PROBE_ERRORS, TN_ALARM_CORRUPT | TN_ALARM_NOSPACE)) {
            response->errors.at[response->errors.count++] =
                tn__span_of(conditions->reasons[condition]);
        }
    }
    for (size_t i = 0; i < alarms->alarms.count; i++) {
        const struct tn__etcd_alarm_member *alarm = &alarms->alarms.at[i];
        char text[64];
        struct tn__text written;
        tn__text_init(&written, text, sizeof(text));
        tn__text_add(&written, "memberID:%llu alarm:%s ", (unsigned long long)alarm->member_id,
                     alarm->alarm == TN_ETCD_ALARM_NOSPACE ? "NOSPACE" : "CORRUPT");
        response->errors.at[response->errors.count++] = tn__etcd_join(call, "", text);
    }
}

const char *tn__service_name_full_members(struct tn__service *service, struct tn__text *names)
{
    const struct tn__roster *roster = tn__etcd_view(service).roster;
    struct tn__etcd_alarm_response raised = {0};
    struct tn__arena arena;
    tn__etcd_arena_init(service, &arena);
    tn__etcd_lock(service);
    tn__kv_alarms(service->kv, &arena, &raised);
    for (uint32_t place = 0; place < roster->count; place++) {
        tn_node_id id = roster->ids[place];
        for (size_t i = 0; i < raised.alarms.count && id != 0; i++) {
            if (raised.alarms.at[i].alarm == TN_ETCD_ALARM_NOSPACE &&
                raised.alarms.at[i].member_id == tn__etcd_member_number(service, id)) {
                tn__text_add(names, "%s%s", names->length > 0 ? " and " : "", roster->names[place]);
            }
        }
    }
    tn__etcd_unlock(service);
    tn__arena_clear(&arena);
    return names->length > 0 ? names->bytes : NULL;
}

static void answer_status(struct tn__etcd_call *call)
{
    if (TN__HOST_WITH(call->service, awaits_first_leader, call->begun_at)) {
        return;
    }
    const struct tn__group_view view = tn__etcd_view(call->service);
    struct tn__kv_status store;
    struct tn__etcd_header header;
    struct tn__etcd_alarm_response alarms = {0};
    struct tn__health_status conditions;
    TN__HOST_WITH(call->service, health, &conditions);
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &header);
    tn__kv_status(call->service->kv, &store);
    tn__kv_alarms(call->service->kv, &call->arena, &alarms);
    uint64_t leader_number =
        view.owner != 0 ? tn__etcd_member_number(call->service, view.owner) : 0;
    tn__etcd_unlock(call->service);
    /* As in etcd, the history is in use. There are no free pages that defragmentation could
     * release. etcdctl 3.6 divides by the size. */
    int64_t bytes = store.bytes > 0 ? (int64_t)store.bytes : 1;
    uint64_t quota = call->service->options.quota->quota_bytes;
    struct tn__etcd_downgrade_info no_downgrade = {0};
    struct tn__etcd_status_response response = {
        .header = &header,
        .version = tn__span_of(call->service->options.version.server),
        .leader = leader_number,
        .db_size = bytes,
        .raft_index = view.committed,
        .raft_term = header.raft_term,
        .raft_applied_index = view.standing.executed,
        .db_size_in_use = bytes,
        .storage_version = tn__span_of(call->service->options.version.storage),
        .db_size_quota = quota < INT64_MAX ? (int64_t)quota : INT64_MAX,
        .downgrade_info = &no_downgrade,
        .is_learner = conditions.reasons[TN_CONDITION_NO_VOTER] != NULL,
    };
    list_errors(call, &conditions, &alarms, &response);
    tn__etcd_answer(call, &tn__etcd_status_response_type, &response);
}

static const struct tn__etcd_family status_family = {.tick = answer_status, .end = stop_waiting};

/* Clients expect Status to name a leader. This call may be the store's first use, so wait for the
 * first election. */
void tn__etcd_status(struct tn__etcd_call *call)
{
    await_leader(call, &status_family);
}

/* The hash is made at each write, so that it does not depend on compactions. It misses later
 * damage, which is what its callers look for. So the members also compare their real bytes. */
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
    if (error == TN_ETCD_ERROR_NONE && call->service->options.host->compare != NULL) {
        TN__HOST(call->service, compare);
    }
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

static void answer_with_header(struct tn__etcd_call *call)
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
        TN__HOST_WITH(call->service, log, false,
                      "defragment has nothing to do: a compaction frees the store's space by "
                      "itself. You can remove the job that calls it");
    }
    answer_with_header(call);
}

/* ---- MoveLeader ------------------------------------------------------------------------------ */

struct leader_move {
    tn_node_id target;
    tn_time again_at; /* no hand-over before this time */
};

static bool is_connected(const struct tn__service *service, tn_node_id id)
{
    struct tn__service_contact contact = {0};
    int32_t place = tn__roster_find(tn__etcd_view(service).roster, id);
    if (place >= 0) {
        TN__HOST_WITH(service, contact, (uint32_t)place, &contact);
    }
    return contact.is_connected;
}

/* A hand-over gives its successor a head start, no more. So this member repeats it while it leads.
 * If a third member has won, the client must ask that one. */
static void continue_move(struct tn__etcd_call *call)
{
    struct leader_move *move = call->detail;
    const struct tn__service *service = call->service;
    const struct tn__group_view view = tn__etcd_view(service);
    tn_node_id owner = view.owner;
    bool owns = owner == service->options.self;
    if (owner == move->target && view.standing.leader == move->target) {
        answer_with_header(call);
    } else if (!owns && owner != 0 && owner == view.standing.leader) {
        tn__etcd_fail(call, TN_ETCD_ERROR_NOT_LEADER);
    } else if (service->now >= call->begun_at + TN_ETCD_CHANGE_NS) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TIMEOUT);
    } else if (owns && owner != move->target && service->now >= move->again_at &&
               is_connected(service, move->target)) {
        int error = TN__HOST_WITH(service, hand_over, move->target);
        move->again_at = error == TN_OK ? service->now + service->options.election_ns : 0;
        if (error == TN_ERROR_NOT_FOUND) {
            tn__etcd_fail(call, TN_ETCD_ERROR_BAD_TRANSFEREE);
        }
    }
}

void tn__etcd_move_leader(struct tn__etcd_call *call)
{
    static const struct tn__etcd_family family = {.tick = continue_move, .end = stop_waiting};
    const struct tn__etcd_move_leader_request *request = call->request;
    struct leader_move *move = tn__arena_take(&call->arena, sizeof(*move));
    tn_node_id target = tn__etcd_find_voter(call, request->target_id);
    target = tn__roster_names_witness(tn__etcd_view(call->service).roster, target) ? 0 : target;
    if (tn__etcd_view(call->service).owner != call->service->options.self) {
        tn__etcd_fail(call, TN_ETCD_ERROR_NOT_LEADER);
    } else if (move == NULL || target == 0) {
        tn__etcd_fail(call, move == NULL ? TN_ETCD_ERROR_TOO_LARGE : TN_ETCD_ERROR_BAD_TRANSFEREE);
    } else {
        move->target = target;
        call->detail = move;
        await_leader(call, &family);
    }
}

/* ---- Health ---------------------------------------------------------------------------------- */

/* Health as gRPC knows it, which clients ask for before they choose a server. */
static enum tn__etcd_health health_of(const struct tn__service *service)
{
    struct tn__health_status conditions;
    TN__HOST_WITH(service, health, &conditions);
    bool is_healthy = tn__probe_fault(&conditions, TN_PROBE_GRPC, 0) == NULL;
    return is_healthy ? TN_ETCD_HEALTH_SERVING : TN_ETCD_HEALTH_NOT_SERVING;
}

void tn__etcd_health_check(struct tn__etcd_call *call)
{
    const struct tn__etcd_health_request *request = call->request;
    if (request->service.count > 0) {
        tn__etcd_refuse(call, tn__etcd_error_code(TN_ETCD_ERROR_MEMBER_NOT_FOUND),
                        "unknown service");
    } else {
        tn__etcd_answer(call, &tn__etcd_health_response_type,
                        &(struct tn__etcd_health_response){.status = health_of(call->service)});
    }
}

/* Send the health if it is not the one that was sent last. */
static void tell_health(struct tn__etcd_call *call)
{
    const struct tn__etcd_health_request *request = call->request;
    struct tn__etcd_health_response *told = call->detail;
    uint32_t status =
        request->service.count > 0 ? TN_ETCD_HEALTH_SERVICE_UNKNOWN : health_of(call->service);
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
