/* A simulated operator who changes the membership through etcd's API
 * (options.service.has_operator). faults_members.c chooses the requests, and repeats each one until
 * it is answered. */
#include "base/assert.h"
#include "sim/faults/faults_internal.h"
#include "sim/world/world_internal.h"
#include "sim/world/world_service.h"

#define DELAY_NS TN_MILLISECOND

/* Map the end of a membership RPC to an error code. TN_ERROR_TIMEOUT: the change may still take
 * effect. TN_ERROR_HELD: any refusal that has no code of its own. */
static int outcome_of(const struct tn__world_parcel *end)
{
    enum tn__etcd_error error = tn__world_parcel_error(end);
    if (end->kind == TN_PARCEL_GONE || error == TN_ETCD_ERROR_TIMEOUT) {
        return TN_ERROR_TIMEOUT;
    }
    return end->code == 0 || error == TN_ETCD_ERROR_URLS_EXIST ? TN_OK
           : error == TN_ETCD_ERROR_MEMBER_NOT_FOUND           ? TN_ERROR_NOT_FOUND
           : error == TN_ETCD_ERROR_NOT_STARTED                ? TN_ERROR_LAST_VOTER
                                                               : TN_ERROR_HELD;
}

static void tell_judge(const struct tn__cluster_call *call)
{
    struct tn__sight sight = {
        .kind = TN_SIGHT_ORDERED, .order = &call->order, .word = (uint64_t)-call->outcome};
    if (call->order.member != 0) {
        tn__world_tell(call->stream->world, &sight, call->stream->options.process);
    }
}

static void take_end(void *context, const struct tn__world_parcel *parcel)
{
    struct tn__cluster_call *call = context;
    if (parcel->stream == call->stream && parcel->kind != TN_PARCEL_MESSAGE) {
        call->outcome = outcome_of(parcel);
        tell_judge(call);
    }
}

static int send_request(struct tn__faults *faults, struct tn__cluster_call *call, uint32_t process,
                        const char *method, const void *request)
{
    const struct tn__world_stream_options options = {.process = process,
                                                     .method = method,
                                                     .delay_ns = DELAY_NS,
                                                     .share_bytes = TN_ETCD_ARENA_BYTES_MAX,
                                                     .take = take_end,
                                                     .context = call};
    if (tn__replica_level(faults->world->processes[process].replica) < TN_FEATURE_MEMBER_ORDERS) {
        return TN_ERROR_VERSION;
    }
    call->outcome = TN_ERROR_BUSY;
    call->stream = tn__world_stream_open(faults->world, &options);
    tn__world_stream_send(call->stream, call->stream->route->request, request);
    tn__world_stream_close(call->stream);
    tell_judge(call);
    return TN_ERROR_BUSY;
}

/* The outcome of the membership RPC, or TN_ERROR_BUSY while it is pending. A timeout is also
 * reported as TN_ERROR_BUSY, so that the caller sends the request again. */
static int take_outcome(struct tn__cluster_call *call)
{
    call->stream = call->outcome == TN_ERROR_BUSY ? call->stream : NULL;
    return call->outcome == TN_ERROR_TIMEOUT ? TN_ERROR_BUSY : call->outcome;
}

void tn__faults_give_up(struct tn__cluster_call *call)
{
    if (call->stream != NULL && call->outcome == TN_ERROR_BUSY) {
        call->outcome = TN_ERROR_TIMEOUT;
        tell_judge(call);
        call->stream = NULL;
    }
}

int tn__faults_send_order(struct tn__faults *faults, struct tn__cluster_call *call,
                          uint32_t process)
{
    if (call->stream != NULL) {
        return take_outcome(call);
    }
    struct tn__service *service = &tn__world_service(faults->world, process)->service;
    tn__etcd_lock(service);
    const struct tn__etcd_member_id_request request = {
        .id = tn__etcd_member_number(service, call->order.member)};
    tn__etcd_unlock(service);
    bool removes = call->order.kind == TN_ORDER_REMOVE;
    return send_request(faults, call, process,
                        removes ? "Cluster/MemberRemove" : "Cluster/MemberPromote", &request);
}

int tn__faults_reserve(struct tn__faults *faults, uint32_t process)
{
    struct tn__cluster_changes *cluster = &faults->cluster;
    if (cluster->reservation.stream != NULL) {
        return take_outcome(&cluster->reservation);
    }
    char bytes[16];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__text_add(&text, "http://%s", cluster->address);
    struct tn__span url = tn__span_of(bytes);
    const struct tn__etcd_member_add_request request = {
        .peer_urls = {&url, 1}, .is_learner = cluster->calling == TN_CALLING_LEARNER};
    return send_request(faults, &cluster->reservation, process, "Cluster/MemberAdd", &request);
}
