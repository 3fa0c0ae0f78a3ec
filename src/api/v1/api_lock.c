/* Locks through this node: acquire, renew, release, hand over, force a release; sessions. The rules
 * C1 to C8 are kept by locks/lease_clients. Here calls become its events, and what it puts out
 * becomes answers to clients, messages to the operator and requests to the node.
 *
 * A step of clients may call the node's machine, whose notices are steps of clients again. So a
 * connection's state is set before what a step put out is carried out. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "api/port/api.h"
#include "api/v1/api_lock_terms.h"
#include "base/plain.h"
#include "base/text_append.h"
#include "os/clock.h"
#include "os/entropy.h"

#define MILLISECONDS_MAX (TN__CLIENT_TTL_NS_MAX / TN_MILLISECOND)
#define TTL_MS_MIN (TN__CLIENT_TTL_NS_MIN / TN_MILLISECOND)

/* A request's id must be too long to meet another one by chance. */
#define REQUEST_ID_BYTES_MIN 16

/* The longest name of a lock in a message. With a longer one the token might not fit the line. */
#define LOGGED_NAME_BYTES_MAX 256

/* Of a request's id; 0: it has none. */
static uint64_t hash_request(const struct tn__api *api, const char *text, size_t bytes)
{
    return bytes == 0 ? 0 : XXH3_64bits_withSeed(text, bytes, api->client_seed) | 1;
}

/* ---- What the clients' machine puts out -------------------------------------------------- */

static struct tn__connection *connection_of(const struct tn__api *api,
                                            const struct tn__client_answer *answer)
{
    struct tn__connection *connection =
        answer->cookie < api->slots_count ? api->connections[answer->cookie] : NULL;
    return connection != NULL && tn__lock_equal(connection->lock, answer->lock) ? connection : NULL;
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
                           const struct tn__client_answer *answer)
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
            json_object_set_new(line, "url", json_string(connection->api->successor_url));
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

/* Text of a client in a message: it can't end the quotes, or look like another message. */
static void add_quoted(struct tn__text *text, const char *bytes, size_t length)
{
    char shown[3 * TN__CLIENT_NAME_BYTES_MAX + 1];
    (void)tn__plain_escape(bytes, length, shown, sizeof(shown));
    const char *rest = shown;
    tn__text_append(text, "\"");
    for (const char *quote; (quote = strchr(rest, '"')) != NULL; rest = quote + 1) {
        tn__text_append_bytes(text, rest, (size_t)(quote - rest));
        tn__text_append(text, "%22");
    }
    tn__text_append(text, rest);
    tn__text_append(text, "\"");
}

/* The lock with this lease name in a message, abbreviated if it is too long. */
static void add_lock(struct tn__text *text, const struct tn__api *api, const char *lease,
                     size_t length)
{
    char abbreviation[TN_LOCK_ABBREVIATION_BYTES_MAX + 1];
    struct tn__span name = tn__long_names_show(api, lease, length, abbreviation);
    size_t quoted_bytes = name.count;
    for (size_t i = 0; i < name.count; i++) {
        quoted_bytes += name.at[i] == '"' ? 2 : 0;
    }
    if (quoted_bytes > LOGGED_NAME_BYTES_MAX) {
        add_quoted(text, abbreviation, tn__lock_name_abbreviate(lease, length, abbreviation));
    } else {
        add_quoted(text, (const char *)name.at, name.count);
    }
}

/* One message for each grant and each end of a lock: which lock, which client, which token. */
static void log_answer(const struct tn__api *api, const struct tn__client_answer *answer)
{
    const char *what = NULL;
    switch ((enum tn__client_answer_kind)answer->kind) {
    case TN__CLIENT_GRANTED:
        what = answer->renewals == 0 ? "granted to" : NULL;
        break;
    case TN__CLIENT_RELEASED:
        what = "released by";
        break;
    case TN__CLIENT_LEAVING:
        what = answer->verdict == TN__CLIENT_FORCED  ? "ended by an operator, held by"
               : answer->verdict == TN__CLIENT_MOVED ? "moves to another member with"
                                                     : "to be handed over, held by";
        break;
    case TN__CLIENT_LOST:
        what = answer->verdict == TN__CLIENT_LEASE_LOST
                   ? "lost, as this node could not renew its lease, by"
               : answer->verdict == TN__CLIENT_EXPIRED ? "not renewed in time by"
                                                       : "over, and was held by";
        break;
    case TN__CLIENT_FAILED:
        break;
    }
    if (what == NULL) {
        return;
    }
    char line[1024];
    struct tn__text text;
    tn__text_init(&text, line, sizeof(line));
    tn__text_append(&text, "lock ");
    add_lock(&text, api, answer->name, answer->name_bytes);
    tn__text_append(&text, " of table ");
    tn__text_append(&text, tn__node_config_of(api->node)->table_names[answer->table]);
    tn__text_append(&text, ": ");
    tn__text_append(&text, what);
    tn__text_append(&text, " ");
    add_quoted(&text, answer->client, answer->client_bytes);
    tn__text_append(&text, ", label ");
    add_quoted(&text, answer->label, answer->label_bytes);
    tn__text_append(&text, ", token ");
    tn__text_append_number(&text, answer->token);
    tn__node_log(api->node, TN_LEVEL_INFO, "%s", line);
}

void tn__api_carry_out(struct tn__api *api, const struct tn__lease_clients_output *output)
{
    for (uint32_t i = 0; i < output->answers_count; i++) {
        const struct tn__client_answer *answer = &output->answers[i];
        log_answer(api, answer);
        struct tn__connection *connection = connection_of(api, answer);
        if (connection == NULL) {
            continue; /* the client has closed it, or its lock is no session */
        }
        if (connection->state == TN_API_SESSION && answer->kind == TN__CLIENT_GRANTED) {
            tn__api_line_terms(connection, answer);
        } else if (connection->state == TN_API_SESSION) {
            answer_session(connection, answer);
        } else if (connection->state == TN_API_WAITING) {
            answer_waiting(connection, answer);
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
    if (!tn__lock_is_none(lock)) {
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
    give(context, member, true);
}

void tn__api_lock_take(void *context, const struct tn__moved_lock *lock, tn_node_id from,
                       tn_time now)
{
    struct tn__api *api = context;
    struct tn__lease_clients_output output;
    struct tn__client_keys keys = {
        .client = tn__api_client_key(api, lock->client, lock->client_bytes),
        .request = hash_request(api, lock->request, lock->request_bytes),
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
};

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

void tn__api_acquire(struct tn__api_call *call)
{
    struct tn__connection *connection = call->connection;
    struct tn__api *api = call->api;
    struct wish wish;
    if (!take_wish(call, &wish)) {
        return;
    }
    if (tn__node_greeting_of(api->node)->removed) { /* a wait could never end here */
        tn__api_fail(connection, TN_API_ERROR_NO_QUORUM, NULL,
                     "this member has left the cluster: ask another one");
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
        .client = connection->client_key,
        .request = hash_request(api, wish.request_text, wish.request_bytes),
        .node = held ? view.node : 0,
        .table = wish.name.table,
        .priority = (uint8_t)wish.priority,
        .name_bytes = lease->length,
        .label_bytes = (uint8_t)wish.label_bytes,
        .address_bytes = (uint8_t)strnlen(address, TN__CLIENT_ADDRESS_BYTES_MAX),
        .client_bytes = (uint8_t)strnlen(connection->client, TN__CLIENT_NAME_BYTES_MAX),
        .request_bytes = (uint8_t)wish.request_bytes,
        .certified = connection->certified,
        .name = lease->bytes,
        .label = wish.label,
        .address = address,
        .client_name = connection->client,
        .request_text = wish.request_text,
    };
    if (tn__entropy_draw(&acquire.secret, sizeof(acquire.secret)) != 0) {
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
    tn__api_carry_out(api, &output);
}

/* ---- Renew, release ---------------------------------------------------------------------- */

void tn__api_renew(struct tn__api_call *call)
{
    struct tn__lock_id lock;
    uint64_t ttl_ms = 0;
    if (!tn__api_take_lock(call, &lock) ||
        !tn__api_take_number(call, "ttl_ms", TTL_MS_MIN, MILLISECONDS_MAX, &ttl_ms)) {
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

void tn__api_release(struct tn__api_call *call)
{
    struct tn__lock_id lock;
    if (!tn__api_take_lock(call, &lock)) {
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
    static const char released[] = "{\"released\": true}\n";
    tn__api_answer_text(call->connection, 200, "application/json", released, strlen(released));
}

/* ---- Operators --------------------------------------------------------------------------- */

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
        tn__api_fail(call->connection, TN_API_ERROR_NOT_FOUND, NULL,
                     "\"%s\" is not a member: see tenure status, or GET /v1/status", to);
        return false;
    }
    if (tn__roster_names_witness(&config->roster, *successor)) { /* X10 */
        tn__api_fail(call->connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     "%s is a witness, and holds no locks: name a full member", to);
        return false;
    }
    if (*successor == config->ids[config->self]) {
        tn__api_fail(call->connection, TN_API_ERROR_BAD_REQUEST, NULL,
                     "%s has the lock already: name another member", to);
        return false;
    }
    return true;
}

/* No client holds the name. The program of this node may, and was told that it owns it until a
 * deadline: the lease is kept until then. The program goes on wanting the name, and stands back
 * first (H2). */
static enum tn__client_verdict end_programs(struct tn__api_call *call,
                                            const struct tn__api_name *name, tn_node_id successor,
                                            tn_time *remaining)
{
    struct tn_node *node = call->api->node;
    const struct tn__short_name *lease = &name->lease;
    struct tn_lease_view view;
    (void)tn_lease_who(tn__node_leases_of(node), name->table, lease->bytes, lease->length,
                       call->now, &view);
    *remaining = view.remaining;
    if (!view.owned) {
        tn__api_refuse(call->connection, &(struct tn__api_refusal){.verdict = TN__CLIENT_NOT_OWNER,
                                                                   .owner = view.node,
                                                                   .remaining = view.remaining,
                                                                   .name = lease->bytes,
                                                                   .name_bytes = lease->length});
        return TN__CLIENT_NOT_OWNER;
    }
    struct tn_request request = {.kind = view.wanted ? TN_REQUEST_DROP : TN_REQUEST_HAND_OVER,
                                 .table = name->table,
                                 .name_bytes = lease->length,
                                 .successor = successor,
                                 .not_before = view.deadline};
    memcpy(request.name, lease->bytes, lease->length);
    int error = tn__node_request(node, &request);
    if (error != 0) {
        tn__api_fail(call->connection, TN_API_ERROR_BUSY, NULL, "%s", tn_strerror(error));
        return TN__CLIENT_BUSY;
    }
    return TN__CLIENT_ENDING;
}

static void log_operator(const struct tn__api_call *call, const struct tn__api_name *name,
                         tn_node_id successor)
{
    char line[1024];
    struct tn__text text;
    tn__text_init(&text, line, sizeof(line));
    tn__text_add(&text, "operator ");
    add_quoted(&text, call->connection->client, strlen(call->connection->client));
    tn__text_add(&text, successor != 0 ? " hands over lock " : " ends by force lock ");
    add_lock(&text, call->api, name->lease.bytes, name->lease.length);
    tn__text_add(&text, " of table %s",
                 tn__node_config_of(call->api->node)->table_names[name->table]);
    if (successor != 0) {
        tn__text_add(&text, " to member %u", (unsigned)successor);
    }
    tn__node_log(call->api->node, TN_LEVEL_INFO, "%s", line);
}

/* C6. `done` is the field of the answer. */
static void end_lock(struct tn__api_call *call, const struct tn__api_name *name,
                     tn_node_id successor, const char *done)
{
    struct tn__lease_clients_output output;
    tn_time remaining;
    enum tn__client_verdict verdict =
        tn__lease_clients_hand_over(call->api->clients, name->table, name->lease.bytes,
                                    name->lease.length, successor, call->now, &remaining, &output);
    if (verdict == TN__CLIENT_NOT_OWNER) {
        verdict = end_programs(call, name, successor, &remaining);
        if (verdict != TN__CLIENT_ENDING) {
            return;
        }
    }
    log_operator(call, name, successor);
    tn__api_carry_out(call->api, &output);
    bool pending = verdict != TN__CLIENT_OK;
    json_t *body = json_pack("{s:b}", done, !pending);
    if (pending) {
        json_object_set_new(body, "pending", json_true());
        json_object_set_new(body, "remaining_ms", tn__api_json_milliseconds(remaining));
    }
    tn__api_answer(call->connection, pending ? 202 : 200, body);
}

void tn__api_hand_over(struct tn__api_call *call)
{
    struct tn__api_name name;
    tn_node_id successor;
    if (tn__api_take_name(call, &name) && take_successor(call, &successor)) {
        end_lock(call, &name, successor, "handed_over");
    }
}

void tn__api_force_release(struct tn__api_call *call)
{
    struct tn__api_name name;
    if (tn__api_take_name(call, &name)) {
        end_lock(call, &name, 0, "released");
    }
}
