/* Locks through this node: acquire, renew, release; sessions. The rules
 * C1 to C8 are kept by locks/lease_clients. Here calls become its events, and what it puts out
 * becomes answers to clients, messages to the operator and requests to the node.
 *
 * A step of clients may call the node's machine, whose notices are steps of clients again. So a
 * connection's state is set before what a step put out is carried out. */
#define _GNU_SOURCE
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "api/port/api.h"
#include "api/v1/api_forward.h"
#include "api/v1/api_lock_terms.h"
#include "locks/acquire_gate.h"
#include "node/node_conditions.h"
#include "os/clock.h"
#include "os/entropy.h"

#define MILLISECONDS_MAX (TN__CLIENT_TTL_NS_MAX / TN_MILLISECOND)
#define TTL_MS_MIN (TN__CLIENT_TTL_NS_MIN / TN_MILLISECOND)

/* A request's id must be too long to meet another one by chance. */
#define REQUEST_ID_BYTES_MIN 16

uint64_t tn__api_request_key(const struct tn__api *api, const char *text, size_t bytes)
{
    return bytes == 0 ? 0 : XXH3_64bits_withSeed(text, bytes, api->client_seed) | 1;
}

/* ---- What the clients' machine puts out -------------------------------------------------- */

static struct tn__connection *connection_of(const struct tn__api *api,
                                            const struct tn__client_answer *answer)
{
    struct tn__connection *connection =
        answer->cookie < api->slots_count ? api->connections[answer->cookie] : NULL;
    return connection != NULL && tn__lock_same_slot(connection->lock, answer->lock) ? connection
                                                                                    : NULL;
}

static struct tn__api_refusal refusal_of(const struct tn__api *api,
                                         const struct tn__client_answer *answer)
{
    const struct tn__node_config *config = tn__node_config_of(api->node);
    bool here = answer->verdict == TN__CLIENT_HELD && answer->node == 0;
    return (struct tn__api_refusal){
        .verdict = (enum tn__client_verdict)answer->verdict,
        .owner = here ? config->ids[config->self] : answer->node,
        .remaining = answer->remaining,
        .places = answer->places,
        .tables = answer->name_bytes > 0 ? 1U << answer->table : UINT32_MAX,
        .name = answer->name,
        .name_bytes = answer->name_bytes,
    };
}

static void answer_waiting(struct tn__connection *connection,
                           const struct tn__client_answer *answer)
{
    connection->lock = (struct tn__lock_id){0};
    if (answer->kind != TN__CLIENT_GRANTED) {
        struct tn__api_refusal refusal = refusal_of(connection->api, answer);
        tn__api_refuse(connection, &refusal);
        return;
    }
    tn__api_answer_terms(connection, answer);
}

static const char *reason_of(uint8_t verdict)
{
    return verdict == TN__CLIENT_HANDED_OVER ? "handed_over"
           : verdict == TN__CLIENT_FORCED    ? "forced"
           : verdict == TN__CLIENT_MOVED     ? "moved"
                                             : "expired";
}

static void fill_failed(struct tn__api *api, const struct tn__client_answer *answer, json_t *line)
{
    char message[TN_API_MESSAGE_BYTES_MAX];
    struct tn__text text;
    tn__text_init(&text, message, sizeof(message));
    struct tn__api_refusal refusal = refusal_of(api, answer);
    tn__api_refusal_say(api, &refusal, &text);
    enum tn__api_error error = tn__api_refusal_error(refusal.verdict);
    json_object_set_new(line, "error", json_string(tn__api_errors[error].name));
    json_object_set_new(line, "message", tn__api_json_bytes(message, text.length));
    api->counters.errors[error]++;
}

/* An event of a session other than its grant. */
static void answer_session(struct tn__connection *connection,
                           const struct tn__client_answer *answer, struct tn__span url)
{
    static const char *const events[] = {
        [TN__CLIENT_LEAVING] = "ending",
        [TN__CLIENT_LOST] = "lost",
        [TN__CLIENT_RELEASED] = "released",
        [TN__CLIENT_FAILED] = "failed",
    };
    json_t *line = json_object();
    json_object_set_new(line, "event", json_string(events[answer->kind]));
    switch (answer->kind) {
    case TN__CLIENT_LEAVING:
        tn__api_json_set_remaining(connection->api, line, answer->told);
        if (answer->verdict == TN__CLIENT_MOVED) {
            json_object_set_new(line, "url", tn__api_json_bytes((const char *)url.at, url.count));
        }
        /* fall through */
    case TN__CLIENT_LOST:
        json_object_set_new(line, "reason", json_string(reason_of(answer->verdict)));
        /* fall through */
    case TN__CLIENT_RELEASED:
        tn__api_json_set_lock(line, answer->lock);
        break;
    case TN__CLIENT_FAILED:
        fill_failed(connection->api, answer, line);
        break;
    }
    bool last = answer->kind != TN__CLIENT_LEAVING || answer->verdict == TN__CLIENT_MOVED;
    if (last) {
        connection->lock = (struct tn__lock_id){0};
    }
    tn__api_line(connection, line);
    if (last) {
        tn__api_stream_end(connection);
    }
}

/* The client has lost its access, and does not learn of the grant. A new lock without a session is
 * released. Any other one ends with the time that its client was told, by any member. */
static void withhold_grant(struct tn__connection *connection,
                           const struct tn__client_answer *answer)
{
    struct tn__api *api = connection->api;
    struct tn__lock_id lock = connection->lock;
    if (connection->state == TN_API_WAITING && answer->is_new) {
        struct tn__lease_clients_output output;
        connection->lock = (struct tn__lock_id){0};
        (void)tn__lease_clients_release(api->clients, lock, connection->client_key, tn__clock_now(),
                                        &output); /* it may have ended */
        tn__api_carry_out(api, &output);
    }
    tn__api_end_access(connection);
}

void tn__api_lock_deliver(struct tn__api *api, const struct tn__client_answer *answer,
                          struct tn__span url)
{
    struct tn__connection *connection = connection_of(api, answer);
    if (connection == NULL) {
        return; /* the client has closed it, or its lock is no session */
    }
    connection->lock = answer->lock;
    const struct tn__span lease = {(const uint8_t *)answer->name, answer->name_bytes};
    if (answer->kind == TN__CLIENT_GRANTED && tn__api_has_lost_access(connection, lease)) {
        withhold_grant(connection, answer);
    } else if (connection->state == TN_API_SESSION && answer->kind == TN__CLIENT_GRANTED) {
        tn__api_line_terms(connection, answer);
    } else if (connection->state == TN_API_SESSION) {
        answer_session(connection, answer, url);
    } else if (connection->state == TN_API_WAITING) {
        answer_waiting(connection, answer);
    }
}

void tn__api_carry_out(struct tn__api *api, const struct tn__lease_clients_output *output)
{
    for (uint32_t i = 0; i < output->answers_count; i++) {
        const struct tn__client_answer *answer = &output->answers[i];
        const struct tn__span url = tn__span_of(api->successor_url);
        tn__api_log_answer(api, answer);
        if (!tn__forward_takes_answer(api->forward, answer, url, tn__clock_now())) {
            tn__api_lock_deliver(api, answer, url);
        }
    }
    if (output->moved_to != 0) {
        tn__node_send_lock(api->node, output->moved_to, &output->moved);
    }
    for (uint32_t i = 0; i < output->requests_count; i++) {
        int error = tn__node_request(api->node, &output->requests[i]);
        if (error != 0 && error != TN_ERROR_CLOSED) {
            tn__node_log(api->node, TN_LEVEL_ERROR, "a request of a client was not carried out: %s",
                         tn_strerror(error));
        }
    }
}

void tn__api_lock_gone(struct tn__connection *connection)
{
    struct tn__lock_id lock = connection->lock;
    connection->lock = (struct tn__lock_id){0};
    if (tn__lock_is_none(lock)) {
        return;
    }
    if (tn__lock_is_foreign(connection->api->clients, lock)) {
        const struct tn__forward_caller caller = {.cookie = connection->slot, .lock = lock};
        const struct tn__forward_identity identity = tn__api_identity(connection);
        tn__forward_gone(connection->api->forward, &caller, &identity);
    } else {
        struct tn__lease_clients_output output;
        tn__lease_clients_gone(connection->api->clients, lock, connection->client_key,
                               tn__clock_now(), &output);
        tn__api_carry_out(connection->api, &output);
    }
}

/* ---- Locks that move ------------------------------------------------------------------------- */

static void give(struct tn__api *api, tn_node_id successor, bool returns)
{
    struct tn__lease_clients_output output;
    uint32_t cursor = 0;
    while (successor != 0 && tn__lease_clients_give(api->clients, successor, returns, &cursor,
                                                    tn__clock_now(), &output)) {
        tn__api_carry_out(api, &output);
    }
}

void tn__api_locks_give(void *context)
{
    struct tn__api *api = context;
    give(api, tn__node_successor(api->node, api->successor_url), false);
}

void tn__api_locks_return(void *context, tn_node_id member)
{
    struct tn__api *api = context;
    tn__forward_connected(api->forward, member);
    give(api, member, true);
}

void tn__api_lock_take(void *context, const struct tn__moved_lock *lock, tn_node_id from,
                       tn_time now)
{
    struct tn__api *api = context;
    struct tn__lease_clients_output output;
    struct tn__client_keys keys = {
        .client = tn__api_client_key(api, lock->client, lock->client_bytes),
        .request = tn__api_request_key(api, lock->request, lock->request_bytes),
    };
    if (api->stopping || tn__node_lease_is_reserved(lock->name, lock->name_bytes) ||
        tn__node_lease_find(api->node, lock->table, lock->name, lock->name_bytes) != NULL ||
        tn__entropy_draw(&keys.secret, sizeof(keys.secret)) != 0) {
        return; /* its client uses the time that it has */
    }
    (void)tn__lease_clients_take(api->clients, lock, &keys, from, now, &output);
    tn__api_carry_out(api, &output);
}

bool tn__api_lock_is_held(const struct tn__connection *connection)
{
    return tn__lease_clients_told(connection->api->clients, connection->lock,
                                  connection->client_key) != 0;
}

void tn__api_lock_stopping(struct tn__connection *connection)
{
    struct tn__api *api = connection->api;
    if (tn__lock_is_foreign(api->clients, connection->lock)) {
        connection->lock = (struct tn__lock_id){0}; /* the lock goes on at its own member */
        tn__api_stream_end(connection);
        return;
    }
    tn_time told = tn__lease_clients_told(api->clients, connection->lock, connection->client_key);
    json_t *line = json_object();
    if (told != 0) {
        json_object_set_new(line, "event", json_string("ending"));
        json_object_set_new(line, "reason", json_string("stopping"));
        tn__api_json_set_lock(line, connection->lock);
        tn__api_json_set_remaining(api, line, told);
        connection->lock = (struct tn__lock_id){0}; /* C1: it runs out by itself */
    } else {
        tn__api_lock_gone(connection);
        json_object_set_new(line, "event", json_string("failed"));
        json_object_set_new(line, "error", json_string(tn__api_errors[TN_API_ERROR_STOPPING].name));
        json_object_set_new(line, "message", json_string("this node is stopping: ask another one"));
    }
    tn__api_line(connection, line);
    tn__api_stream_end(connection);
}

/* ---- Acquire ----------------------------------------------------------------------------- */

struct wish {
    struct tn__api_name name;
    char label[TN_LABEL_BYTES_MAX + 1];
    size_t label_bytes;
    uint64_t wait_ms;
    uint64_t ttl_ms;
    uint64_t priority;
    char request_text[TN_LOCK_REQUEST_BYTES_MAX + 1];
    size_t request_bytes;
    bool session;
    bool adopts;
    struct tn__lock_id adopted; /* an id that the lock has had */
};

static bool is_given(const struct tn__api_call *call, const char *field)
{
    const json_t *value = json_object_get(call->body, field);
    return value != NULL && !json_is_null(value);
}

static bool take_request_id(struct tn__api_call *call, struct wish *wish)
{
    if (!tn__api_take_text(call, "request_id", wish->request_text, sizeof(wish->request_text),
                           &wish->request_bytes, false)) {
        return false;
    }
    if (wish->request_bytes > 0 && wish->request_bytes < REQUEST_ID_BYTES_MIN) {
        tn__api_fail(call->connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     "\"request_id\" is shorter than %d characters: make it of 16 random bytes",
                     REQUEST_ID_BYTES_MIN);
        return false;
    }
    return true;
}

static bool take_wish(struct tn__api_call *call, struct wish *wish)
{
    memset(wish, 0, sizeof(*wish));
    if (!tn__api_take_name(call, &wish->name) ||
        !tn__api_take_text(call, "label", wish->label, sizeof(wish->label), &wish->label_bytes,
                           false) ||
        !tn__api_take_number(call, "wait_ms", 0, MILLISECONDS_MAX, &wish->wait_ms) ||
        !tn__api_take_number(call, "ttl_ms", TTL_MS_MIN, MILLISECONDS_MAX, &wish->ttl_ms) ||
        !tn__api_take_number(call, "priority", 0, 15, &wish->priority) ||
        !tn__api_take_flag(call, "session", &wish->session) || !take_request_id(call, wish)) {
        return false;
    }
    wish->adopts = is_given(call, "adopt");
    if (wish->adopts && !tn__api_take_lock(call, "adopt", &wish->adopted)) {
        return false;
    }
    if (tn__node_lease_is_reserved(wish->name.text, wish->name.bytes)) {
        tn__api_fail(call->connection, TN_API_ERROR_RESERVED, NULL, "%s",
                     tn_strerror(TN_ERROR_RESERVED));
        return false;
    }
    struct tn__short_name lease;
    if (tn__lock_name_parse(wish->name.text, wish->name.bytes, &lease)) {
        /* The permissions of the lock that it stands for could not be checked. */
        tn__api_fail(call->connection, TN_API_ERROR_RESERVED, NULL,
                     "\"%s\" is the abbreviation of a long name: lock the whole name",
                     wish->name.text);
        return false;
    }
    if (tn__node_lease_find(call->api->node, wish->name.table, wish->name.lease.bytes,
                            wish->name.lease.length) != NULL) {
        tn__api_fail(call->connection, TN_API_ERROR_RESERVED, NULL,
                     "\"%s\" is used by the program that runs this node: ask another node",
                     wish->name.text);
        return false;
    }
    if (wish->label_bytes == 0) { /* a client with a certificate has a name already */
        tn__stream_subject(call->connection->stream, wish->label, sizeof(wish->label));
        wish->label_bytes = strlen(wish->label);
    }
    return true;
}

/* The first line of a session: it waits, at this place in the queue. */
static void tell_queued(struct tn__connection *connection, const struct tn__client_place *place,
                        const struct tn_lease_view *view)
{
    json_t *line = tn__api_hint(connection->api, view->node, view->remaining);
    json_object_set_new(line, "event", json_string("queued"));
    json_object_set_new(line, "position", json_integer(place->position));
    tn__api_json_set_lock(line, place->lock);
    tn__api_line(connection, line);
}

static void refuse_wish(struct tn__connection *connection, const struct wish *wish,
                        const struct tn_lease_view *view, const struct tn__client_answer *refused)
{
    const struct tn__node_config *config = tn__node_config_of(connection->api->node);
    struct tn__api_refusal refusal = refusal_of(connection->api, refused);
    bool here = view->owned || view->node == 0;
    refusal.owner = refused->node != 0 ? refused->node
                    : here             ? config->ids[config->self]
                                       : view->node;
    refusal.name = wish->name.lease.bytes;
    refusal.name_bytes = wish->name.lease.length;
    tn__api_refuse(connection, &refusal);
}

/* True: the client is sent to another member. */
static bool refuse_at_gate(struct tn__connection *connection, bool adopts)
{
    const struct tn_node *node = connection->api->node;
    const struct tn__node_config *config = tn__node_config_of(node);
    const struct tn__acquire_gate gate = {
        .roster = &config->roster,
        .self = config->self,
        .connected = adopts ? tn__replica_view(tn__node_replica_of(node)).connected : 0,
        .has_left = tn__node_greeting_of(node)->removed};
    enum tn__acquire_admission admission = tn__acquire_gate_decide(&gate, adopts);
    if (admission == TN_ACQUIRE_HAS_LEFT || admission == TN_ACQUIRE_NO_VOTE) {
        tn__api_fail(connection, TN_API_ERROR_NO_QUORUM,
                     json_pack("{s:s}", "cause", gate.has_left ? "removed" : "no_vote"),
                     "this member %s: ask another one",
                     gate.has_left ? "has left the cluster"
                                   : "does not vote, so it grants no locks");
    } else if (admission != TN_ACQUIRE_ADMITTED) {
        struct tn__health_status conditions = {0};
        const char *reason = tn__node_note_no_majority(node, &conditions);
        tn__api_fail(connection, TN_API_ERROR_NO_QUORUM, NULL,
                     "this member can't adopt a lock now: ask another one (%s)",
                     reason != NULL ? reason : "it does not vote");
    }
    return admission != TN_ACQUIRE_ADMITTED;
}

void tn__api_acquire(struct tn__api_call *call)
{
    struct tn__connection *connection = call->connection;
    struct tn__api *api = call->api;
    struct wish wish;
    if (!take_wish(call, &wish) || refuse_at_gate(connection, wish.adopts)) {
        return;
    }
    const struct tn__short_name *lease = &wish.name.lease;
    struct tn_lease_view view;
    (void)tn_lease_who(tn__node_leases_of(api->node), wish.name.table, lease->bytes, lease->length,
                       call->now, &view); /* unknown: the view says free */
    bool held = view.leaving; /* until it is released here. C10: another owner is only a hint */
    const char *address = tn__stream_remote(connection->stream);
    struct tn__client_acquire acquire = {
        .cookie = connection->slot,
        .now = call->now,
        .wait_ns = wish.wait_ms * TN_MILLISECOND,
        .ttl_ns = wish.ttl_ms * TN_MILLISECOND,
        .remaining = held ? view.remaining : 0,
        .secret = wish.adopted,
        .client = connection->client_key,
        .request = tn__api_request_key(api, wish.request_text, wish.request_bytes),
        .node = held ? view.node : 0,
        .table = wish.name.table,
        .priority = (uint8_t)wish.priority,
        .name_bytes = lease->length,
        .label_bytes = (uint8_t)wish.label_bytes,
        .address_bytes = (uint8_t)strnlen(address, TN__CLIENT_ADDRESS_BYTES_MAX),
        .client_bytes = (uint8_t)strnlen(connection->client, TN_API_CLIENT_BYTES_MAX),
        .request_bytes = (uint8_t)wish.request_bytes,
        .certified = connection->certified,
        .adopts = wish.adopts,
        .name = lease->bytes,
        .label = wish.label,
        .address = address,
        .client_name = connection->client,
        .request_text = wish.request_text,
    };
    if (!wish.adopts && tn__entropy_draw(&acquire.secret, sizeof(acquire.secret)) != 0) {
        tn__api_fail(connection, TN_API_ERROR_BUSY, NULL,
                     "the operating system gives no randomness");
        return;
    }
    struct tn__client_place place;
    struct tn__client_answer refused;
    struct tn__lease_clients_output output;
    if (tn__lease_clients_acquire(api->clients, &acquire, &place, &refused, &output) !=
        TN__CLIENT_OK) {
        tn__api_carry_out(api, &output);
        refuse_wish(connection, &wish, &view, &refused);
        return;
    }
    tn__hints_announce_name(api, lease->bytes, lease->length);
    connection->lock = place.lock;
    connection->state = wish.session ? TN_API_SESSION : TN_API_WAITING;
    if (wish.session) {
        tn__api_stream_begin(connection);
        tell_queued(connection, &place, &view);
    }
    tn__forward_acquired(api->forward, place.lock, connection->client_key, call->now);
    tn__api_carry_out(api, &output);
}

/* ---- Renew, release ---------------------------------------------------------------------- */

static void answer_released(struct tn__connection *connection)
{
    static const char released[] = "{\"released\": true}\n";
    tn__api_answer_text(connection, 200, "application/json", released, strlen(released));
}

static void pass_on(struct tn__api_call *call, enum tn__forward_operation operation,
                    struct tn__lock_id lock, tn_time ttl_ns)
{
    const struct tn__forward_request request = {
        .operation = (uint8_t)operation, .lock = lock, .ttl_ns = ttl_ns};
    const struct tn__forward_caller caller = tn__api_forward_begin(call->connection);
    tn__forward_submit(call->api->forward, &request, &caller, call->now);
}

void tn__api_lock_finish(struct tn__connection *connection,
                         const struct tn__forward_outcome *outcome)
{
    if (outcome->answer.kind == TN__CLIENT_GRANTED) {
        tn__api_answer_terms(connection, &outcome->answer);
    } else if (outcome->answer.kind == TN__CLIENT_RELEASED) {
        answer_released(connection);
    } else {
        tn__api_forward_refuse(connection, outcome);
    }
}

void tn__api_renew(struct tn__api_call *call)
{
    struct tn__lock_id lock;
    uint64_t ttl_ms = 0;
    if (!tn__api_take_lock(call, "holding", &lock) ||
        !tn__api_take_number(call, "ttl_ms", TTL_MS_MIN, MILLISECONDS_MAX, &ttl_ms)) {
        return;
    }
    if (tn__lock_is_foreign(call->api->clients, lock)) {
        pass_on(call, TN_FORWARD_RENEW, lock, ttl_ms * TN_MILLISECOND);
        return;
    }
    struct tn__client_answer renewed;
    enum tn__client_verdict verdict =
        tn__lease_clients_renew(call->api->clients, lock, call->connection->client_key,
                                ttl_ms * TN_MILLISECOND, call->now, &renewed);
    if (verdict != TN__CLIENT_OK) {
        tn__api_refuse(call->connection, &(struct tn__api_refusal){.verdict = verdict});
        return;
    }
    tn__api_answer_terms(call->connection, &renewed);
}

/* C20 */
static void release_at_all(struct tn__api_call *call, struct tn__lock_id lock)
{
    struct tn__api_name name;
    if (!tn__api_take_name(call, &name)) {
        return;
    }
    const struct tn__forward_request request = {
        .operation = TN_FORWARD_RELEASE_ALL,
        .table = name.table,
        .lock = lock,
        .name = {(const uint8_t *)name.lease.bytes, name.lease.length}};
    const struct tn__forward_caller caller = tn__api_forward_begin(call->connection);
    tn__forward_submit(call->api->forward, &request, &caller, call->now);
}

void tn__api_release(struct tn__api_call *call)
{
    struct tn__lock_id lock;
    if (!tn__api_take_lock(call, "holding", &lock)) {
        return;
    }
    if (is_given(call, "name") || is_given(call, "table")) {
        release_at_all(call, lock);
        return;
    }
    if (tn__lock_is_foreign(call->api->clients, lock)) {
        pass_on(call, TN_FORWARD_RELEASE, lock, 0);
        return;
    }
    struct tn__lease_clients_output output;
    enum tn__client_verdict verdict = tn__lease_clients_release(
        call->api->clients, lock, call->connection->client_key, call->now, &output);
    tn__api_carry_out(call->api, &output);
    if (verdict != TN__CLIENT_OK) {
        tn__api_refuse(call->connection, &(struct tn__api_refusal){.verdict = verdict});
        return;
    }
    answer_released(call->connection);
}
