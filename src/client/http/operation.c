/* The machine of a request: see client_http.h.
 *
 *     BEGINS --> QUEUES --> BORROWS --> SENDS --> READS_HEAD --> READS_SHORT --> READS_REST
 *       ^                                 |           |              |               |
 *       +---------------------------------+-----------+--------------+---------------+
 *          an idle connection had ended, or the next stage follows
 *
 * The way from BEGINS to the head is an *attempt*. An answer with the status 401 leads to
 * NEEDS_LOGIN, and may add two *stages*: the login, unless another request makes that, and the
 * request once more. A connect ends after BORROWS. A resume begins at RESUMES, and goes on with
 * READS_REST. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "client/http/connection.h"
#include "client/http/http_internal.h"
#include "client/http/pool_borrow.h"
#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/json/json_load.h"
#include "common/os/clock.h"

/* So much of a request's body is copied, to leave in one write with the head. */
constexpr size_t BODY_COPIED_BYTES_MAX = 64U << 10;

/* The result of a state that has chosen the next one. */
constexpr int GOES_ON = TN_PENDING + 1;

enum state : uint8_t {
    NEEDS_LOGIN,
    BEGINS,
    QUEUES, /* for the bound on the requests in flight */
    BORROWS,
    SENDS,
    READS_HEAD,
    READS_SHORT, /* the beginning of the body, which decides how to go on */
    READS_REST,
    RESUMES,
};

enum stage : uint8_t { STAGE_CONNECT, STAGE_REQUEST, STAGE_LOGIN, STAGE_AFTER_LOGIN };

struct tn__http_operation {
    enum state state;
    enum stage stage;
    enum tn__http_part part;
    bool may_repeat; /* the present attempt, if its connection had ended */
    tn_time deadline;
    tn_time started_at;
    tn_time stage_begun_at;
    const char *method;
    const char *body;
    char *credentials;  /* the body of STAGE_LOGIN */
    bool is_only_login; /* no request follows that stage */
    bool has_logged_in; /* by itself, so a further 401 is its answer */
    struct tn__http_login_turn turn;

    char *head; /* in SENDS: with the first part of the body */
    size_t head_bytes;
    size_t head_at;
    const char *tail; /* the other part */
    size_t tail_bytes;
    size_t tail_at;

    bool is_observed;
    void (*on_end)(void); /* of the observer, because another thread may go on */
    struct tn__http_answer answer;
    struct tn__pool_ticket ticket;
    struct tn__borrower borrower;
    char path[];
};

/* ---- The observer ---------------------------------------------------------------------------- */

static thread_local struct tn__http_observer thread_observer;

void tn__http_observe(struct tn__http_observer observer)
{
    thread_observer = observer;
}

void tn__http_wait_begin(void)
{
    if (thread_observer.on_begin != nullptr) {
        thread_observer.on_begin();
    }
}

void tn__http_wait_end(void)
{
    if (thread_observer.on_end != nullptr) {
        thread_observer.on_end();
    }
}

static void report_wait(const struct tn__http *http, struct tn__http_operation *operation)
{
    if (!operation->is_observed) {
        operation->is_observed = true;
        operation->on_end = thread_observer.on_end;
        if (thread_observer.on_wait != nullptr) {
            thread_observer.on_wait(http);
        }
    }
}

static void report_end(struct tn__http_operation *operation)
{
    if (operation->is_observed && operation->on_end != nullptr) {
        operation->on_end();
    }
    operation->is_observed = false;
}

/* ---- What an answer means -------------------------------------------------------------------- */

static json_t *load_short_answer(const struct tn__http *http)
{
    return tn__json_load_answer(http->body.bytes != nullptr ? http->body.bytes : "", http->body.end,
                                0);
}

/* A witness has done nothing, and never serves this request. So its refusal counts like a
 * connection that is refused, and each command goes on as it does when a member is down. The body
 * of another refusal stays for the caller. */
static int check_for_witness(struct tn__http *http)
{
    int status = TN_OK;
    json_t *body = load_short_answer(http);
    const char *error = json_string_value(json_object_get(body, "error"));
    const char *message = json_string_value(json_object_get(body, "message"));
    if (error != nullptr && message != nullptr && strcmp(error, "witness") == 0) {
        http->is_witness = true;
        status = tn__http_fail(http, TN_ERROR_REFUSED, "%s: %s", http->endpoint, message);
    }
    json_decref(body);
    return status;
}

/* Has a member itself made this answer with the status 401? A proxy may make one after it has
 * passed the request on. */
static bool is_login_demand(const struct tn__http *http)
{
    enum { CODE_UNAUTHENTICATED = 16 }; /* of gRPC */
    json_t *body = load_short_answer(http);
    const char *error = json_string_value(json_object_get(body, "error"));
    bool is_demand = json_integer_value(json_object_get(body, "code")) == CODE_UNAUTHENTICATED ||
                     (error != nullptr && strcmp(error, "unauthorized") == 0);
    json_decref(body);
    return is_demand;
}

/* ---- Stages and attempts --------------------------------------------------------------------- */

static int go_to(struct tn__http_operation *operation, enum state state)
{
    operation->state = state;
    return GOES_ON;
}

static bool is_login(const struct tn__http_operation *operation)
{
    return operation->stage == STAGE_LOGIN || strcmp(operation->path, TN_HTTP_LOGIN_PATH) == 0;
}

static bool may_be_late(const struct tn__http *http, const struct tn__http_operation *operation)
{
    return http->allows_late && !is_login(operation);
}

/* A request that is sent only once borrows no idle connection, because that may have ended. The
 * request after a login may be a change, which must not be sent twice. */
static int begin_stage(struct tn__http *http, struct tn__http_operation *operation,
                       enum stage stage)
{
    bool is_once = stage == STAGE_AFTER_LOGIN || (stage == STAGE_REQUEST && http->is_once);
    operation->stage = stage;
    operation->stage_begun_at = tn__clock_now();
    operation->may_repeat = !is_once;
    operation->answer = (struct tn__http_answer){};
    http->needs_new = is_once && !http->accepts_idle;
    return go_to(operation, BEGINS);
}

/* A request that has spent most of its time before the bound says nothing about the endpoint. The
 * requests that were in flight meanwhile do. */
static void note_failure(struct tn__http *http, const struct tn__http_operation *operation,
                         int error)
{
    tn_time now = tn__clock_now();
    http->is_crowded = error == TN_ERROR_TIMEOUT && operation->ticket.waited_ns > 0 &&
                       operation->ticket.waited_ns >= (now - operation->started_at) / 2;
}

static int fail_stage(struct tn__http *http, struct tn__http_operation *operation, int error)
{
    tn_time since = tn__larger(operation->stage_begun_at, operation->ticket.admitted_at);
    note_failure(http, operation, error);
    http->is_silent = (error == TN_ERROR_TIMEOUT && !http->is_crowded) ||
                      (error == TN_ERROR_CANCELLED && operation->state != QUEUES &&
                       tn__pool_note_cancellation(http, since));
    if (error == TN_ERROR_TIMEOUT && operation->state >= READS_HEAD &&
        may_be_late(http, operation)) {
        http->late_sent = operation->answer.sent;
        http->is_trickling = false;
        if (http->is_silent) {
            tn__pool_distrust(http->tls.pool, &http->connection->route, TN_POOL_TIMEOUT);
        }
    } else {
        tn__http_abandon(http, error);
    }
    return error;
}

/* False: there is no password, or no memory. A request that waits for a login leaves its place
 * within the bound, which that login may need. Shared renewals wait for no other work. */
static bool need_login(struct tn__http *http, struct tn__http_operation *operation)
{
    struct tn__http_login *login = http->tls.login;
    if (operation->credentials == nullptr) {
        operation->credentials = login->make_request(login->context);
    }
    if (operation->credentials == nullptr) {
        return false;
    }
    if (!tn__http_is_reusable(http)) {
        tn__http_drop(http);
    }
    tn__pool_leave(http->tls.pool, &operation->ticket);
    tn__http_login_begin(&operation->turn, login,
                         http->is_unbounded && http->is_urgent ? 0 : operation->deadline);
    operation->state = NEEDS_LOGIN;
    return true;
}

/* End the operation as if this whole answer had just come. */
static int answer_with(struct tn__http *http, struct tn__http_operation *operation, int status,
                       const char *body)
{
    size_t bytes = strlen(body);
    tn__http_body_clear(&http->body);
    if (!tn__http_body_reserve(&http->body, bytes)) {
        return tn__http_fail_memory(http);
    }
    memcpy(http->body.bytes, body, bytes);
    http->body.end = bytes;
    http->has_sent_token = false;
    http->response.state = TN_RESPONSE_DONE;
    http->response.status = (uint16_t)status;
    operation->answer = (struct tn__http_answer){.status = status, .sent = tn__clock_now()};
    return operation->part == TN_HTTP_WHOLE ? tn__http_take_body(http, &operation->answer) : TN_OK;
}

static int use_token(struct tn__http *http, struct tn__http_operation *operation)
{
    return operation->is_only_login ? answer_with(http, operation, 200, "{}")
                                    : begin_stage(http, operation, STAGE_AFTER_LOGIN);
}

/* The whole answer of STAGE_LOGIN has come. */
static int end_login(struct tn__http *http, struct tn__http_operation *operation)
{
    const struct tn__http_answer answer = operation->answer;
    operation->answer.body = nullptr;
    operation->has_logged_in = tn__http_login_end(&operation->turn, &answer);
    int status = operation->has_logged_in ? use_token(http, operation)
                 : answer.status != 200
                     ? answer_with(http, operation, answer.status, answer.body)
                     : tn__http_fail(http, TN_ERROR_MALFORMED,
                                     "%s answers a login without a usable token", http->endpoint);
    free(answer.body);
    return status;
}

/* The head of an answer has come. */
static int end_stage(struct tn__http *http, struct tn__http_operation *operation)
{
    if (tn__http_rank_of(http) == TN_RANK_ADOPTION && http->response.status == 200) {
        tn__pool_note_adoption(http);
    }
    if (http->response.status == 401 && http->tls.login != nullptr && !is_login(operation) &&
        !operation->has_logged_in && (!http->is_once || is_login_demand(http))) {
        tn__http_reject_token(http);
        if (need_login(http, operation)) {
            return GOES_ON;
        }
    }
    return operation->part == TN_HTTP_WHOLE || operation->stage == STAGE_LOGIN
               ? go_to(operation, READS_REST)
               : TN_OK;
}

/* A connection may have ended while it was idle. That is no fault of its server, and the request is
 * sent again. */
static int end_attempt(struct tn__http *http, struct tn__http_operation *operation, int status)
{
    if (status == TN_PENDING) {
        return status;
    }
    if (operation->stage == STAGE_CONNECT) {
        note_failure(http, operation, status);
        return status;
    }
    report_end(operation);
    operation->answer.status = http->response.status;
    if (status == TN_ERROR_CLOSED && operation->may_repeat && !tn__http_is_new(http) &&
        http->response.head_bytes == 0) {
        tn__pool_distrust(http->tls.pool, &http->connection->route, TN_POOL_ENDED);
        tn__http_drop(http);
        http->needs_new = true;
        operation->may_repeat = false;
        return go_to(operation, BEGINS);
    }
    http->needs_new = false;
    return status == TN_OK ? end_stage(http, operation) : fail_stage(http, operation, status);
}

/* ---- The states ------------------------------------------------------------------------------ */

static int step_login(struct tn__http *http, struct tn__http_operation *operation,
                      struct tn__task *task)
{
    struct tn__http_refusal refusal;
    if (task->is_cancelled) {
        return tn__http_fail_cancelled(http);
    }
    if (operation->credentials == nullptr && !need_login(http, operation)) {
        return tn__http_fail_memory(http);
    }
    switch (tn__http_login_ask(&operation->turn, task, &refusal)) {
    case TN_LOGIN_DO_USE_TOKEN:
        return use_token(http, operation);
    case TN_LOGIN_DO_LOG_IN:
        return begin_stage(http, operation, STAGE_LOGIN);
    case TN_LOGIN_DO_TAKE_REFUSAL:
        return answer_with(http, operation, refusal.status, refusal.body);
    default:
        return TN_PENDING;
    }
}

static int begin_attempt(struct tn__http *http, struct tn__http_operation *operation)
{
    if (!tn__http_is_reusable(http) || http->late_sent != 0) {
        tn__http_drop(http);
    }
    tn__response_init(&http->response);
    tn__http_body_clear(&http->body);
    http->wait = (struct tn__http_wait){};
    report_wait(http, operation);
    return go_to(operation, QUEUES);
}

static int encode_request(struct tn__http *http, struct tn__http_operation *operation)
{
    bool logs_in = operation->stage == STAGE_LOGIN;
    const char *path = logs_in ? TN_HTTP_LOGIN_PATH : operation->path;
    const char *body = logs_in ? operation->credentials : operation->body;
    size_t body_bytes = strlen(body);
    size_t copied_bytes = tn__smaller(body_bytes, BODY_COPIED_BYTES_MAX);
    char copy[TN_HTTP_TOKEN_BYTES_MAX + 1];
    /* etcd 3.4 refuses a login that carries an expired token. */
    const char *token = is_login(operation) ? "" : tn__http_take_token(http, copy);
    http->has_sent_token = *token != '\0';
    size_t size = strlen(path) + strlen(token) + copied_bytes + TN_FLAG_HOST_BYTES + 256;
    operation->head = malloc(size);
    if (operation->head == nullptr) {
        return tn__http_fail_memory(http);
    }
    bool bracketed = strchr(http->address.host, ':') != nullptr;
    int length = snprintf(operation->head, size,
                          "%s %s HTTP/1.1\r\nHost: %s%s%s:%u\r\nUser-Agent: tenure\r\n"
                          "Sec-Tenure-Client: 1\r\n%s%s%s"
                          "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%.*s",
                          logs_in ? "POST" : operation->method, path, bracketed ? "[" : "",
                          http->address.host, bracketed ? "]" : "", http->address.port,
                          *token == '\0' ? "" : "Authorization: ", token,
                          *token == '\0' ? "" : "\r\n", body_bytes, (int)copied_bytes, body);
    tn_assert(length > 0 && (size_t)length < size);
    operation->head_bytes = (size_t)length;
    operation->tail = body + copied_bytes;
    operation->tail_bytes = body_bytes - copied_bytes;
    operation->head_at = operation->tail_at = 0;
    return TN_OK;
}

static int use_connection(struct tn__http *http, struct tn__http_operation *operation)
{
    if (operation->stage == STAGE_CONNECT) {
        return TN_OK;
    }
    if (http->is_unbounded) {
        tn__pool_leave(http->tls.pool, &operation->ticket);
    }
    http->sent = operation->answer.sent = tn__clock_now();
    if (http->secure) {
        operation->deadline = tn__larger(
            operation->deadline, tn__smaller(http->sent + http->answer_ns, http->needed_by));
    }
    int status = encode_request(http, operation);
    return status == TN_OK ? go_to(operation, SENDS) : end_attempt(http, operation, status);
}

static int step_queue(struct tn__http *http, struct tn__http_operation *operation,
                      struct tn__task *task)
{
    if (http->connection == nullptr) {
        http->route.endpoint = nullptr;
    }
    int status = tn__pool_step_enter(&operation->ticket, http, task, operation->deadline);
    if (status != TN_OK) {
        return end_attempt(http, operation, status);
    }
    if (http->connection != nullptr) {
        return use_connection(http, operation);
    }
    tn__borrower_start(&operation->borrower, http, tn__http_wait_limit(http, operation->deadline));
    return go_to(operation, BORROWS);
}

static int step_borrow(struct tn__http *http, struct tn__http_operation *operation,
                       struct tn__task *task)
{
    int status = tn__borrower_step(&operation->borrower, task, &http->connection);
    if (status != TN_OK) {
        return end_attempt(http, operation, status);
    }
    http->route = http->connection->route;
    http->socket = http->connection->socket;
    return use_connection(http, operation);
}

static int step_send(struct tn__http *http, struct tn__http_operation *operation,
                     struct tn__task *task)
{
    int status = tn__http_step_send(http, task, operation->head, operation->head_bytes,
                                    &operation->head_at, operation->deadline);
    if (status == TN_OK) {
        status = tn__http_step_send(http, task, operation->tail, operation->tail_bytes,
                                    &operation->tail_at, operation->deadline);
    }
    if (status == TN_PENDING) {
        return status;
    }
    free(operation->head);
    operation->head = nullptr;
    http->has_sent = true;
    if (status != TN_OK) {
        return end_attempt(http, operation, status);
    }
    tn__http_expect_input(http, operation->deadline);
    return go_to(operation, READS_HEAD);
}

static int step_head(struct tn__http *http, struct tn__http_operation *operation,
                     struct tn__task *task)
{
    int status = TN_OK;
    while (status == TN_OK && http->response.state == TN_RESPONSE_HEAD) {
        status = tn__http_step_piece(http, task, operation->deadline);
    }
    if (status != TN_OK) {
        return end_attempt(http, operation, status);
    }
    tn__http_keep_fresh_token(http);
    http->connection->trip_ns = tn__clock_now() - operation->answer.sent;
    /* The head of a late answer may come early. */
    bool needs_body = may_be_late(http, operation) || http->response.status == 503 ||
                      (http->response.status == 401 && http->is_once);
    return needs_body ? go_to(operation, READS_SHORT) : end_attempt(http, operation, TN_OK);
}

static int step_short(struct tn__http *http, struct tn__http_operation *operation,
                      struct tn__task *task)
{
    int status = tn__http_step_short(http, task, operation->deadline);
    if (status == TN_OK && http->response.status == 503) {
        status = check_for_witness(http);
    }
    return end_attempt(http, operation, status);
}

static int receive_rest(struct tn__http *http, struct tn__http_operation *operation,
                        struct tn__task *task)
{
    while (tn__http_body_bytes(http) <= tn__larger(http->body_bytes_max, TN_HTTP_LINE_BYTES_MAX)) {
        if (http->response.state == TN_RESPONSE_DONE) {
            return tn__http_take_body(http, &operation->answer);
        }
        report_wait(http, operation);
        int status = tn__http_step_piece(http, task, operation->deadline);
        if (status != TN_OK) {
            return status;
        }
        report_end(operation);
    }
    return tn__http_fail(http, TN_ERROR_TOO_LARGE, "the answer of %s is too long", http->endpoint);
}

static int step_rest(struct tn__http *http, struct tn__http_operation *operation,
                     struct tn__task *task)
{
    int status = receive_rest(http, operation, task);
    if (status < 0) {
        note_failure(http, operation, status);
        tn__http_abandon(http, status);
    } else if (status == TN_OK && !http->response.kept_alive) {
        tn__http_drop(http);
    }
    return status == TN_OK && operation->stage == STAGE_LOGIN ? end_login(http, operation) : status;
}

static int step_resume(struct tn__http *http, struct tn__http_operation *operation,
                       struct tn__task *task)
{
    if (http->late_sent == 0) {
        return tn__http_fail(http, TN_ERROR_CLOSED, "the connection to %s is closed",
                             http->endpoint);
    }
    int status = tn__http_step_short(http, task, operation->deadline);
    if (status == TN_OK) {
        http->late_sent = 0;
        operation->answer.status = http->response.status;
        return go_to(operation, READS_REST);
    }
    if (status != TN_PENDING && status != TN_ERROR_TIMEOUT) {
        tn__http_abandon(http, status);
    }
    return status;
}

static int step_state(struct tn__http *http, struct tn__http_operation *operation,
                      struct tn__task *task)
{
    switch (operation->state) {
    case NEEDS_LOGIN:
        return step_login(http, operation, task);
    case BEGINS:
        return begin_attempt(http, operation);
    case QUEUES:
        return step_queue(http, operation, task);
    case BORROWS:
        return step_borrow(http, operation, task);
    case SENDS:
        return step_send(http, operation, task);
    case READS_HEAD:
        return step_head(http, operation, task);
    case READS_SHORT:
        return step_short(http, operation, task);
    case READS_REST:
        return step_rest(http, operation, task);
    case RESUMES:
        break;
    }
    return step_resume(http, operation, task);
}

/* ---- Start, step and stop -------------------------------------------------------------------- */

static void free_operation(struct tn__http *http)
{
    struct tn__http_operation *operation = http->operation;
    tn__http_login_stop(&operation->turn);
    tn__borrower_stop(&operation->borrower);
    tn__pool_leave(http->tls.pool, &operation->ticket);
    report_end(operation);
    free(operation->head);
    free(operation->credentials);
    free(operation);
    http->operation = nullptr;
}

void tn__http_stop(struct tn__http *http)
{
    const struct tn__http_operation *operation = http->operation;
    if (operation == nullptr) {
        return;
    }
    if (operation->state >= SENDS && operation->state != RESUMES) {
        tn__http_drop(http);
    }
    http->needs_new = false;
    free_operation(http);
}

/* NULL: out of memory, which the first step reports. */
static struct tn__http_operation *start(struct tn__http *http, enum state state, const char *path,
                                        tn_time deadline)
{
    size_t path_bytes = strlen(path) + 1;
    tn__http_stop(http);
    http->is_crowded = false;
    http->operation = malloc(sizeof(*http->operation) + path_bytes);
    if (http->operation != nullptr) {
        *http->operation = (struct tn__http_operation){.state = state,
                                                       .stage = STAGE_REQUEST,
                                                       .deadline = deadline,
                                                       .started_at = tn__clock_now()};
        memcpy(http->operation->path, path, path_bytes);
    }
    return http->operation;
}

void tn__http_start(struct tn__http *http, const char *method, const char *path, const char *body,
                    enum tn__http_part part, tn_time deadline)
{
    struct tn__http_operation *operation = start(http, BEGINS, path, deadline);
    http->is_witness = http->is_silent = false;
    if (operation == nullptr) {
        tn__response_init(&http->response);
        return;
    }
    operation->method = method;
    operation->body = body != nullptr ? body : "";
    operation->part = part;
    operation->is_only_login = body == nullptr && http->tls.login != nullptr && is_login(operation);
    (void)(operation->is_only_login ? go_to(operation, NEEDS_LOGIN)
                                    : begin_stage(http, operation, STAGE_REQUEST));
}

void tn__http_start_connect(struct tn__http *http, tn_time deadline)
{
    struct tn__http_operation *operation = start(http, QUEUES, "", deadline);
    if (operation != nullptr) {
        operation->stage = STAGE_CONNECT;
    }
}

void tn__http_start_rest(struct tn__http *http, tn_time deadline)
{
    struct tn__http_operation *operation = start(http, READS_REST, "", deadline);
    if (operation != nullptr) {
        operation->answer.status = http->response.status;
        operation->answer.sent = http->sent;
    }
}

void tn__http_start_resume(struct tn__http *http, tn_time deadline)
{
    struct tn__http_operation *operation = start(http, RESUMES, "", deadline);
    if (operation != nullptr && http->late_sent != 0) {
        operation->answer.sent = http->late_sent;
        http->is_trickling |= tn__http_probe(http->socket, POLLIN) != 0;
    }
}

int tn__http_step(struct tn__http *http, struct tn__task *task, struct tn__http_answer *answer)
{
    struct tn__http_operation *operation = http->operation;
    if (operation == nullptr) {
        if (answer != nullptr) { /* a request whose rest is lost has been sent */
            bool is_answered = http->connection != nullptr && http->response.head_bytes > 0;
            *answer = (struct tn__http_answer){.sent = is_answered ? http->sent : http->late_sent};
        }
        tn__http_drop(http);
        return tn__http_fail_memory(http);
    }
    int status = GOES_ON;
    while (status == GOES_ON) {
        status = step_state(http, operation, task);
    }
    if (status != TN_PENDING) {
        if (answer != nullptr) {
            *answer = operation->answer;
        }
        free_operation(http);
    }
    return status;
}
