/* The machine that sends each request of a lock's client, and the probes: see exchange.h. */
#define _GNU_SOURCE
#include "client/locks/exchange.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/locks/keeper.h"
#include "common/json/json_dump.h"
#include "common/os/clock.h"

/* ---- Events ---------------------------------------------------------------------------------- */

void tn__exchange_fail(struct tn__exchange *exchange, enum tn__lock_event_kind kind,
                       const char *error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-security.VAList): it does not know the va_start() of C23 */
    (void)vsnprintf(exchange->text, sizeof(exchange->text), format, arguments);
    va_end(arguments);
    exchange->event.kind = kind;
    exchange->event.error = error;
    exchange->event.text = exchange->text;
}

bool tn__exchange_result(struct tn__exchange *exchange, int result)
{
    struct tn__lock_event *event = &exchange->event;
    bool is_of_gateway = tn__is_gateway_error(result, &exchange->answer);
    bool is_lost = result == TN_ERROR_CLOSED || is_of_gateway;
    event->kind = result == TN_OK                ? TN_LOCK_GOT_OK
                  : result == TN_ERROR_TIMEOUT   ? TN_LOCK_GOT_TIMEOUT
                  : result == TN_ERROR_CANCELLED ? TN_LOCK_GOT_CANCELLED
                  : is_lost                      ? TN_LOCK_GOT_CLOSED
                                                 : TN_LOCK_GOT_UNREACHABLE;
    event->error = is_of_gateway ? "busy" : exchange->node->is_witness ? "witness" : NULL;
    if (result != TN_OK) { /* a stream may be closed before the client has read the event */
        (void)snprintf(exchange->text, sizeof(exchange->text), "%s", exchange->node->why);
    }
    event->text = result == TN_OK ? NULL : exchange->text;
    event->is_witness = exchange->node->is_witness;
    event->is_silent = result == TN_ERROR_CANCELLED && exchange->node->is_silent;
    event->sent = exchange->answer.sent;
    return result == TN_OK;
}

/* After a 401 the next attempt logs in again: the server has accepted the password, but has refused
 * the new token at once (client_http.h). */
static bool may_retry(const struct tn__exchange *exchange)
{
    const struct tn__call_answer *answer = &exchange->answer;
    const struct tn__answer_fields fields = tn__answer_decode(answer->status, answer->json);
    int64_t status = tn__json_number(tn__error_in(answer->json), "http_code", answer->status);
    return !tn__answer_ends_lock(&fields) || (status == 401 && exchange->node->has_sent_token);
}

void tn__exchange_refusal(struct tn__exchange *exchange)
{
    struct tn__keeper *keeper = exchange->keeper;
    const json_t *error = exchange->answer.json;
    (void)snprintf(keeper->refusal, sizeof(keeper->refusal), "%s",
                   tn__refusal_code(exchange->answer.status, error));
    bool lacks_user =
        tn__reason_of(error) == TN_REFUSED_NO_USER && keeper->caller->tls.login == NULL;
    char explained[TN_CALL_MESSAGE_BYTES];
    const char *message = tn__refusal_message(error);
    if (exchange->is_explained) { /* the event's sentence is written to the same buffer */
        message = memcpy(explained, exchange->text, strlen(exchange->text) + 1);
    }
    bool is_of_store =
        tn__lock_is_in_queue(&keeper->client) || tn__reason_of(error) == TN_REFUSED_PASSWORD;
    tn__exchange_fail(exchange, may_retry(exchange) ? TN_LOCK_GOT_UNAVAILABLE : TN_LOCK_GOT_REFUSED,
                      is_of_store ? "store" : tn__json_text(error, "error", "unknown"),
                      "\"%s\" can't be locked through %.100s: %s%s", keeper->name,
                      exchange->node->endpoint, message,
                      lacks_user ? ". Authentication is on: give --user NAME" : "");
}

tn_time tn__exchange_time(const struct tn__exchange *exchange, const char *field)
{
    return (tn_time)tn__json_number(exchange->answer.json, field, 0) * TN_MILLISECOND;
}

/* ---- Requests -------------------------------------------------------------------------------- */

void tn__lock_url(char url[TN_CALL_URL_BYTES], const char *prefix, const char *name,
                  const char *table)
{
    (void)snprintf(url, TN_CALL_URL_BYTES, "%sname=", prefix);
    (void)tn__http_encode(url, TN_CALL_URL_BYTES, name); /* each name fits */
    if (table != NULL) {
        size_t length = strlen(url);
        (void)snprintf(url + length, TN_CALL_URL_BYTES - length, "&table=");
        (void)tn__http_encode(url, TN_CALL_URL_BYTES, table);
    }
}

void tn__exchange_get(struct tn__exchange *exchange, const char *prefix, const char *table)
{
    exchange->request = (struct tn__lock_request){.path = prefix, .has_name = true, .table = table};
}

/* A request that lacks memory is repeated, because a refusal would skip a check or end a lock. */
void tn__exchange_post(struct tn__exchange *exchange, const char *path, json_t *body)
{
    char *text = body != nullptr ? tn__json_dump(body, 0) : nullptr;
    json_decref(body);
    if (text != nullptr) {
        exchange->request = (struct tn__lock_request){.path = path, .body = text};
    } else {
        tn__exchange_fail(exchange, TN_LOCK_GOT_UNAVAILABLE, "memory", "out of memory");
    }
}

json_t *tn__exchange_request_id(const struct tn__exchange *exchange)
{
    const uint64_t *id = exchange->keeper->client.request_id;
    return json_sprintf("%016llx%016llx", (unsigned long long)id[0], (unsigned long long)id[1]);
}

/* ---- Probes ---------------------------------------------------------------------------------- */

/* The reason of the first failed check in an answer of /readyz that matters for locks; NULL: none.
 * Locks need no store, and no vote of this member while the others vote. */
static const char *find_lock_fault(char *checks)
{
    static const char *const needed[] = {"[-]node failed: ", "[-]latest-data failed: ",
                                         "[-]majority failed: ", "[-]data-dir failed: "};
    for (char *line; (line = strsep(&checks, "\n")) != NULL;) {
        for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
            if (strncmp(line, needed[i], strlen(needed[i])) == 0) {
                return line + strlen(needed[i]);
            }
        }
    }
    return NULL;
}

static void encode_probe(struct tn__exchange *exchange)
{
    static const char *const paths[] = {
        [TN_LOCK_OP_HAS_MAJORITY] = "/readyz/majority",
        [TN_LOCK_OP_VOTES] = "/readyz/non_learner",
        [TN_LOCK_OP_SERVES] = "/serving?exclude=NOSPACE",
        [TN_LOCK_OP_CAN_GRANT] = "/readyz",
    };
    exchange->request.path = paths[exchange->action->operation];
}

static void decode_probe(struct tn__exchange *exchange, const struct tn__http_answer *answer)
{
    const char *fault = answer->status == 503 ? find_lock_fault(answer->body) : NULL;
    if (exchange->action->operation != TN_LOCK_OP_CAN_GRANT) {
        exchange->event.kind = answer->status == 503 ? TN_LOCK_GOT_UNAVAILABLE : TN_LOCK_GOT_OK;
    } else if (fault != NULL) {
        tn__exchange_fail(exchange, TN_LOCK_GOT_UNAVAILABLE, "no_quorum",
                          "\"%s\" can't be locked through %.100s now: %.300s",
                          exchange->keeper->name, exchange->node->endpoint, fault);
    } else if (answer->status != 200 && answer->status != 503) {
        exchange->event.kind = TN_LOCK_GOT_REFUSED;
    }
}

/* ---- The kinds of request -------------------------------------------------------------------- */

static bool is_probe(const struct tn__lock_action *action)
{
    return action->operation < TN_LOCK_OP_OPEN_SESSION;
}

/* The store is asked for a lease or for keys. */
static bool is_for_store(const struct tn__lock_action *action)
{
    return action->operation > TN_LOCK_OP_STATUS && action->operation < TN_LOCK_OP_CHECK_KEYS &&
           !action->uses_stream && !action->resumes;
}

/* With --user, the login comes first, because a server would take the name in the certificate for
 * the user. A renewal logs in only if the server demands it, so that it outlives the password. */
static bool needs_login(const struct tn__exchange *exchange)
{
    const struct tn__caller *caller = exchange->keeper->caller;
    enum tn__lock_operation operation = exchange->action->operation;
    if (!tn__caller_lacks_login(caller)) {
        return false;
    }
    if (operation == TN_LOCK_OP_OPEN_SESSION || operation == TN_LOCK_OP_ACQUIRE) {
        return tn__caller_must_log_in_first(caller);
    }
    return is_for_store(exchange->action) &&
           (operation != TN_LOCK_OP_KEEP_ALIVE || exchange->is_repeated);
}

static void encode(struct tn__exchange *exchange)
{
    enum tn__lock_operation operation = exchange->action->operation;
    (operation >= TN_LOCK_OP_CHECK_KEYS     ? tn__exchange_encode_check
     : operation >= TN_LOCK_OP_STATUS       ? tn__exchange_encode_durable
     : operation >= TN_LOCK_OP_OPEN_SESSION ? tn__exchange_encode_plain
                                            : encode_probe)(exchange);
}

static void decode(struct tn__exchange *exchange)
{
    enum tn__lock_operation operation = exchange->action->operation;
    exchange->state = TN_EXCHANGE_IDLE;
    (operation >= TN_LOCK_OP_CHECK_KEYS ? tn__exchange_decode_check
     : operation >= TN_LOCK_OP_STATUS   ? tn__exchange_decode_durable
                                        : tn__exchange_decode_plain)(exchange);
}

/* ---- Sending --------------------------------------------------------------------------------- */

void tn__exchange_send(struct tn__exchange *exchange)
{
    const struct tn__lock_request *request = &exchange->request;
    char url[TN_CALL_URL_BYTES];
    if (request->has_name) {
        tn__lock_url(url, request->path, exchange->keeper->name, request->table);
    }
    tn__http_start(exchange->node, request->body != nullptr ? "POST" : "GET",
                   request->has_name ? url : request->path, request->body,
                   exchange->action->uses_stream ? TN_HTTP_HEAD : TN_HTTP_WHOLE,
                   exchange->action->deadline);
}

int tn__exchange_receive(struct tn__exchange *exchange, struct tn__http *node,
                         struct tn__task *task)
{
    struct tn__http_answer got = {};
    int result = tn__http_step(node, task, &got);
    if (result == TN_PENDING) {
        return result;
    }
    exchange->answer =
        (struct tn__call_answer){.status = result == TN_OK ? got.status : 0, .sent = got.sent};
    return result == TN_OK && got.body != nullptr
               ? tn__call_decode(node, exchange->request.path, &got, &exchange->answer)
               : result;
}

static void drop_answer(struct tn__exchange *exchange)
{
    json_decref(exchange->answer.json);
    exchange->answer = (struct tn__call_answer){};
}

static void begin_request(struct tn__exchange *exchange, struct tn__task *task)
{
    enum tn__lock_operation operation = exchange->action->operation;
    drop_answer(exchange);
    if (needs_login(exchange)) {
        exchange->state = TN_EXCHANGE_LOGS_IN;
        tn__login_start(&exchange->login, exchange->node, exchange->action->deadline);
    } else if (operation == TN_LOCK_OP_RENEW || operation == TN_LOCK_OP_KEEP_ALIVE) {
        exchange->state = TN_EXCHANGE_RENEWS;
        tn__exchange_start_renewal(exchange, task);
    } else {
        exchange->state = TN_EXCHANGE_SENDS;
        tn__exchange_send(exchange);
    }
}

static void take_answer(struct tn__exchange *exchange, struct tn__task *task, int result)
{
    struct tn__caller *caller = exchange->keeper->caller;
    bool is_answered = tn__exchange_result(exchange, result);
    enum tn__answer_reason reason = tn__reason_of(exchange->answer.json);
    bool is_of_store = is_answered && is_for_store(exchange->action);
    if (is_of_store && caller->user != nullptr && tn__reason_needs_login(reason) &&
        !exchange->is_repeated) {
        exchange->is_repeated = true;
        begin_request(exchange, task);
    } else if (is_of_store && reason == TN_REFUSED_NO_SPACE) {
        exchange->state = TN_EXCHANGE_EXPLAINS;
        exchange->is_explained = true;
        tn__causes_start_no_space(&exchange->causes, caller,
                                  tn__refusal_message(exchange->answer.json), exchange->text,
                                  tn__clock_now() + caller->timeout);
    } else {
        decode(exchange);
    }
}

/* ---- The states ------------------------------------------------------------------------------ */

static void begin(struct tn__exchange *exchange, struct tn__task *task)
{
    encode(exchange);
    if (exchange->request.path == nullptr) {
        exchange->state = TN_EXCHANGE_IDLE;
    } else if (exchange->action->yields_to_renewal) {
        (void)tn__keeper_has_late_renewal(exchange->keeper, task); /* that was of a former wait */
        exchange->state = TN_EXCHANGE_CONNECTS;
        tn__http_start_connect(exchange->node, exchange->action->deadline);
    } else {
        begin_request(exchange, task);
    }
}

/* A handshake is a round trip, too. */
static int reach_member(struct tn__exchange *exchange, struct tn__task *task)
{
    struct tn__http *node = exchange->node;
    struct tn__http_answer answer = {};
    task->is_cancelled |= tn__keeper_has_late_renewal(exchange->keeper, task);
    int result = tn__http_step(node, task, &answer);
    if (result == TN_PENDING) {
        return result;
    }
    free(answer.body);
    if (!tn__exchange_result(exchange, task->is_cancelled ? TN_ERROR_CANCELLED : result)) {
        exchange->state = TN_EXCHANGE_IDLE;
    } else if (exchange->state == TN_EXCHANGE_REACHES || (node->secure && tn__http_is_new(node))) {
        begin_request(exchange, task);
    } else {
        exchange->state = TN_EXCHANGE_REACHES;
        tn__http_start(node, "GET", "/livez", nullptr, TN_HTTP_WHOLE, exchange->action->deadline);
    }
    return TN_OK;
}

static int log_in(struct tn__exchange *exchange, struct tn__task *task)
{
    int result = tn__ask_step(&exchange->login, task, &exchange->answer);
    if (result == TN_PENDING) {
        return result;
    }
    exchange->state = TN_EXCHANGE_IDLE;
    if (tn__exchange_result(exchange, result) && exchange->answer.status == 200) {
        begin_request(exchange, task);
    } else if (result == TN_OK) {
        tn__exchange_refusal(exchange);
    }
    return TN_OK;
}

/* The answer of a probe is plain text. */
static int await_probe(struct tn__exchange *exchange, struct tn__task *task)
{
    struct tn__http_answer answer = {};
    int result = tn__http_step(exchange->node, task, &answer);
    if (result == TN_PENDING) {
        return result;
    }
    if (tn__exchange_result(exchange, result)) {
        decode_probe(exchange, &answer);
        free(answer.body);
    }
    exchange->state = TN_EXCHANGE_IDLE;
    return TN_OK;
}

static int await_answer(struct tn__exchange *exchange, struct tn__task *task)
{
    int result = exchange->state == TN_EXCHANGE_RENEWS
                     ? tn__exchange_step_renewal(exchange, task)
                     : tn__exchange_receive(exchange, exchange->node, task);
    if (result == TN_PENDING) {
        return result;
    }
    if (result == TN_OK && exchange->state == TN_EXCHANGE_SENDS && exchange->action->uses_stream &&
        exchange->answer.status != 200) {
        exchange->state = TN_EXCHANGE_READS_REFUSAL;
        tn__http_start_rest(exchange->node, exchange->action->deadline);
    } else {
        take_answer(exchange, task, result);
    }
    return TN_OK;
}

static int await_shared(struct tn__exchange *exchange, struct tn__task *task)
{
    int result = tn__exchange_step_shared(exchange, task);
    if (result == TN_RENEW_SINGLY) {
        begin(exchange, task);
    } else if (result != TN_PENDING) {
        (void)tn__exchange_result(exchange, result);
        decode(exchange);
    }
    return result == TN_PENDING ? result : TN_OK;
}

/* TN_OK: the state has changed. */
static int step_state(struct tn__exchange *exchange, struct tn__task *task)
{
    switch (exchange->state) {
    case TN_EXCHANGE_NEW:
        if (tn__exchange_start_shared(exchange, task)) {
            exchange->state = TN_EXCHANGE_SHARES;
        } else {
            begin(exchange, task);
        }
        return TN_OK;
    case TN_EXCHANGE_SHARES:
        return await_shared(exchange, task);
    case TN_EXCHANGE_CONNECTS:
    case TN_EXCHANGE_REACHES:
        return reach_member(exchange, task);
    case TN_EXCHANGE_LOGS_IN:
        return log_in(exchange, task);
    case TN_EXCHANGE_EXPLAINS:
        if (tn__causes_step(&exchange->causes, task) == TN_PENDING) {
            return TN_PENDING;
        }
        decode(exchange);
        return TN_OK;
    default:
        return is_probe(exchange->action) ? await_probe(exchange, task)
                                          : await_answer(exchange, task);
    }
}

void tn__exchange_start(struct tn__exchange *exchange, struct tn__http *node)
{
    exchange->node = node;
    exchange->state = TN_EXCHANGE_NEW;
}

int tn__exchange_step(struct tn__exchange *exchange, struct tn__task *task)
{
    bool is_cancelled = task->is_cancelled;
    int result = TN_OK;
    while (result == TN_OK && exchange->state != TN_EXCHANGE_IDLE) {
        result = step_state(exchange, task);
        task->is_cancelled = is_cancelled;
    }
    return result;
}

void tn__exchange_clear(struct tn__exchange *exchange)
{
    if (exchange->state == TN_EXCHANGE_RENEWS || exchange->state == TN_EXCHANGE_SHARES) {
        tn__exchange_stop_renewal(exchange);
    } else if (exchange->state != TN_EXCHANGE_IDLE) {
        tn__ask_stop(&exchange->login);
        tn__causes_stop(&exchange->causes);
        tn__http_stop(exchange->node);
    }
    free(exchange->request.body);
    json_decref(exchange->answer.json);
    memset(&exchange->node, 0,
           offsetof(struct tn__exchange, text) - offsetof(struct tn__exchange, node));
}
