/* See api_forward.h. */
#define _GNU_SOURCE
#include "api/v1/api_forward.h"

#include <stdio.h>
#include <string.h>

#include "api/port/api.h"
#include "api/v1/api_durable.h"
#include "api/v3/etcd_host.h"
#include "locks/durable_queue.h"
#include "os/clock.h"
#include "service/etcd_stall.h"
#include "os/entropy.h"
#include "os/memory.h"
#include "replica/peers/replica_relay.h"

_Static_assert(TN_API_CLIENT_BYTES_MAX == TN_FORWARD_CLIENT_BYTES_MAX, "a client's name fits");
_Static_assert(TN__HTTP_AUTHORIZATION_BYTES_MAX == TN_FORWARD_TOKEN_BYTES_MAX, "a token fits");
_Static_assert(TN_FORWARD_NOTE_BYTES_MAX <= TN_RELAY_NOTE_BYTES_MAX, "a note can be relayed");

static struct tn__forward_cluster get_cluster(void *context)
{
    const struct tn__api *api = context;
    return (struct tn__forward_cluster){
        .roster = &tn__node_config_of(api->node)->roster,
        .connected = tn__replica_view(tn__node_replica_of(api->node)).connected,
        .level = tn_node_feature_level(api->node),
        .relayed = tn__replica_relayed(tn__node_replica_of(api->node))};
}

static void send_note(void *context, tn_node_id to, struct tn__span note)
{
    const struct tn__api *api = context;
    tn__node_route_note(api->node, to, note);
}

static void carry_out(void *context, const struct tn__lease_clients_output *output)
{
    tn__api_carry_out(context, output);
}

/* ---- At the origin --------------------------------------------------------------------------- */

struct tn__forward_caller tn__api_forward_begin(struct tn__connection *connection)
{
    connection->ticket = ++connection->api->tickets;
    connection->state = TN_API_WAITING;
    return (struct tn__forward_caller){.cookie =
                                           (uint64_t)connection->ticket << 32 | connection->slot};
}

/* NULL: the request is over. */
static struct tn__connection *connection_of(const struct tn__api *api,
                                            const struct tn__forward_caller *caller)
{
    uint32_t slot = (uint32_t)caller->cookie;
    struct tn__connection *connection = slot < api->slots_count ? api->connections[slot] : NULL;
    if (connection == NULL || !tn__lock_equal(connection->lock, caller->lock)) {
        return NULL;
    }
    bool waits = connection->state == TN_API_WAITING && connection->ticket == caller->cookie >> 32;
    return waits || !tn__lock_is_none(caller->lock) ? connection : NULL;
}

struct tn__forward_identity tn__api_identity(const struct tn__connection *connection)
{
    struct tn__forward_identity identity = {.client = tn__span_of(connection->client),
                                            .user = tn__span_of(connection->user),
                                            .token = tn__span_of(tn__api_token(connection)),
                                            .certificate_id = connection->certificate_id,
                                            .is_certified = connection->certified,
                                            .is_derived = connection->is_derived};
    if (connection->stream != NULL) {
        const char *address = tn__stream_remote(connection->stream);
        identity.address = (struct tn__span){(const uint8_t *)address,
                                             strnlen(address, TN__CLIENT_ADDRESS_BYTES_MAX)};
    }
    return identity;
}

static bool identify(void *context, const struct tn__forward_caller *caller,
                     struct tn__forward_identity *identity)
{
    const struct tn__connection *connection = connection_of(context, caller);
    if (connection != NULL) {
        *identity = tn__api_identity(connection);
    }
    return connection != NULL;
}

static void report(void *context, const struct tn__forward_caller *caller, tn_node_id from,
                   const struct tn__forward_reply *reply)
{
    struct tn__connection *connection = connection_of(context, caller);
    if (connection != NULL) {
        tn__api_who_report(connection, caller->item, from, reply);
    }
}

static void finish(void *context, const struct tn__forward_caller *caller,
                   const struct tn__forward_outcome *outcome)
{
    struct tn__connection *connection = connection_of(context, caller);
    if (connection == NULL) {
        return;
    }
    switch (outcome->operation) {
    case TN_FORWARD_FIND:
    case TN_FORWARD_EVENT:
        connection->lock = outcome->answer.lock; /* it may be one that FIND has found */
        tn__api_lock_deliver(context, &outcome->answer, outcome->url);
        break;
    case TN_FORWARD_WHO:
        tn__api_who_finish(connection, outcome);
        break;
    case TN_FORWARD_QUERY:
    case TN_FORWARD_STALL:
        tn__api_check_finish(connection, outcome);
        break;
    case TN_FORWARD_END:
        tn__api_end_finish(connection, outcome);
        break;
    case TN_FORWARD_MOVE:
        tn__api_leader_finish(connection, outcome);
        break;
    default:
        tn__api_lock_finish(connection, outcome);
        break;
    }
}

void tn__api_forward_refuse(struct tn__connection *connection,
                            const struct tn__forward_outcome *outcome)
{
    const struct tn__client_answer *answer = &outcome->answer;
    tn__api_refuse(connection, &(struct tn__api_refusal){.verdict = answer->verdict,
                                                         .owner = outcome->member,
                                                         .name = answer->name,
                                                         .name_bytes = answer->name_bytes});
}

/* ---- At the owner ---------------------------------------------------------------------------- */

static struct tn__client_keys get_keys(void *context, const struct tn__forward_request *request)
{
    const struct tn__span client = request->identity.client;
    const struct tn__span request_id = request->request_id;
    return (struct tn__client_keys){
        .client = tn__api_client_key(context, (const char *)client.at, client.count),
        .request = tn__api_request_key(context, (const char *)request_id.at, request_id.count)};
}

/* As the route of the client's request has it (api_routes.c). */
static enum tn__right right_of(const struct tn__forward_request *request)
{
    switch (request->operation) {
    case TN_FORWARD_RENEW:
    case TN_FORWARD_FIND:
        return TN_RIGHT_LOCK;
    case TN_FORWARD_RELEASE:
    case TN_FORWARD_RELEASE_ALL:
    case TN_FORWARD_WHO:
    case TN_FORWARD_LEADER:
    case TN_FORWARD_STALL:
        return TN_RIGHT_READ;
    case TN_FORWARD_END:
        return tn__node_lease_is_reserved((const char *)request->name.at, request->name.count)
                   ? TN_RIGHT_CLUSTER
                   : TN_RIGHT_OPERATE;
    default:
        return TN_RIGHT_CLUSTER;
    }
}

static void terminate(char *text, size_t size, struct tn__span bytes)
{
    snprintf(text, size, "%.*s", (int)bytes.count, (const char *)bytes.at);
}

/* The origin has waited for its store, if the request needs that. Here the user is checked against
 * the state that this member has. */
static enum tn__client_verdict admit(void *context, const struct tn__forward_request *request,
                                     struct tn__span lease)
{
    struct tn__api *api = context;
    char client[TN_FORWARD_CLIENT_BYTES_MAX + 1];
    char user[TN_FORWARD_CLIENT_BYTES_MAX + 1];
    char token[TN_FORWARD_TOKEN_BYTES_MAX + 1];
    terminate(client, sizeof(client), request->identity.client);
    terminate(user, sizeof(user), request->identity.user);
    terminate(token, sizeof(token), request->identity.token);
    const struct tn__api_client asker = {.name = request->identity.is_certified ? client : NULL,
                                         .user = user,
                                         .token = token,
                                         .is_derived = request->identity.is_derived,
                                         .certificate_id = request->identity.certificate_id};
    struct tn__span name = tn__long_names_whole(api, (const char *)lease.at, lease.count);
    /* As at the port, the permission file has the name of an acquire, and not of a renewal. */
    const struct tn__access_policy policy = tn__api_policy_of(
        api, &asker, request->operation == TN_FORWARD_FIND ? name : (struct tn__span){0});
    enum tn__right right = right_of(request);
    enum tn__access_verdict verdict =
        tn__access_decide(right, policy, api->store != NULL ? TN_USER_UNCHECKED : TN_USER_NO_STORE);
    const struct tn__kv_credential certificate = tn__api_credential(api, &asker);
    if (verdict == TN_ACCESS_CHECK_USER || certificate.user.count > 0) {
        bool guards = tn__access_roles_guard_locks(policy) &&
                      (right == TN_RIGHT_LOCK || request->operation == TN_FORWARD_RELEASE ||
                       request->operation == TN_FORWARD_RELEASE_ALL);
        const struct tn__etcd_asker login = {.token = token,
                                             .certified_user = user,
                                             .lock_name = guards ? name : (struct tn__span){0},
                                             .certificate = certificate};
        verdict = tn__etcd_check_access(&api->store->service, right, policy, &login);
    }
    switch (verdict) {
    case TN_ACCESS_GRANTED:
        return TN__CLIENT_OK;
    case TN_ACCESS_CHECK_USER:
        tn__etcd_store_want(api->store);
        return TN__CLIENT_UNCHECKED;
    case TN_ACCESS_NO_LOGIN:
    case TN_ACCESS_STALE_LOGIN:
    case TN_ACCESS_AUTH_OFF:
        return TN__CLIENT_UNAUTHORIZED;
    default:
        return TN__CLIENT_FORBIDDEN;
    }
}

static uint64_t get_leader_version(void *context, uint32_t group)
{
    const struct tn__api *api = context;
    const struct tn__node_config *config = tn__node_config_of(api->node);
    struct tn_group_status status;
    bool leads = tn__node_groups_look(api->node, group, &status, 1) > 0 &&
                 status.log.group == group && status.log.mode == TN_LOG_MODE_LEASED &&
                 status.log.leader == config->ids[config->self];
    return leads ? status.leader_version : 0;
}

static void operate(void *context, const struct tn__forward_request *request,
                    struct tn__forward_reply *reply)
{
    const struct tn__api *api = context;
    const struct tn__node_config *config = tn__node_config_of(api->node);
    if (request->successor == config->ids[config->self]) {
        reply->verdict = TN__CLIENT_HELD;
    } else if (request->successor != 0 &&
               tn__roster_find(&config->roster, request->successor) < 0) {
        reply->verdict = TN__CLIENT_NO_SUCCESSOR;
    } else if (request->operation == TN_FORWARD_END) {
        tn__api_end_operate(context, request, reply);
    } else {
        tn__api_leader_operate(context, request, reply);
    }
}

static void reveal_name(void *context, tn_node_id to, struct tn__span lease)
{
    tn__hints_send_name(context, to, (const char *)lease.at, lease.count);
}

static bool is_stalled(void *context, struct tn__span name)
{
    struct tn__etcd_store *store = ((const struct tn__api *)context)->store;
    return store == NULL ||
           tn__service_is_stalled(&store->service, name, tn__durable_is_lock_key, tn__clock_now());
}

static void on_keys_read(const struct tn__key_read *read, enum tn__etcd_error denial, bool has_key)
{
    const struct tn__api *api = read->context;
    enum tn__client_verdict verdict = has_key ? TN__CLIENT_HELD : TN__CLIENT_OK;
    if (denial != TN_ETCD_ERROR_NONE) {
        verdict = denial == TN_ETCD_ERROR_PERMISSION_DENIED ? TN__CLIENT_FORBIDDEN
                                                            : TN__CLIENT_UNAUTHORIZED;
    }
    tn__forward_keys_read(api->forward, read->origin, read->number, read->sent, verdict);
}

static void read_keys(void *context, tn_node_id origin, const struct tn__forward_request *request)
{
    struct tn__etcd_store *store = ((const struct tn__api *)context)->store;
    const struct tn__key_read read = {.name = request->name,
                                      .token = request->identity.token,
                                      .certified_user = request->identity.user,
                                      .filter = tn__durable_is_lock_key,
                                      .done = on_keys_read,
                                      .context = context,
                                      .origin = origin,
                                      .number = request->number,
                                      .sent = request->sent};
    if (store != NULL) {
        tn__service_read_keys(&store->service, &read, tn__clock_now());
    }
}

/* ---- Life ------------------------------------------------------------------------------------ */

int tn__api_forward_open(struct tn__api *api)
{
    struct tn__forward_options options = {
        .host = {.context = api,
                 .cluster = get_cluster,
                 .send = send_note,
                 .carry_out = carry_out,
                 .identify = identify,
                 .report = report,
                 .finish = finish,
                 .keys = get_keys,
                 .admit = admit,
                 .leader_version = get_leader_version,
                 .operate = operate,
                 .reveal_name = reveal_name,
                 .is_stalled = is_stalled,
                 .read_keys = read_keys},
        .clients = api->clients,
        .leases = tn__node_leases_of(api->node),
        .entries_max = TN_FORWARD_ENTRIES_DEFAULT,
    };
    int error = tn__entropy_draw(&options.random, sizeof(options.random));
    if (error != 0) {
        return error;
    }
    void *memory = tn__memory_map(tn__forward_size(options.entries_max));
    if (memory == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    api->forward = tn__forward_init(memory, &options);
    return 0;
}

void tn__api_forward_free(struct tn__api *api)
{
    tn__memory_unmap(api->forward, tn__forward_size(TN_FORWARD_ENTRIES_DEFAULT));
}
