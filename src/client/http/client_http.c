/* An endpoint, its borrowed connection, and a request up to the head of its answer: see
 * client_http.h. */
#include "client/http/client_http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "client/http/client_body.h"
#include "client/http/client_wait.h"
#include "client/http/connection.h"
#include "client/http/pool.h"
#include "common/json/json_load.h"
#include "common/net/address.h"
#include "common/os/clock.h"

/* So much of a request's body is copied, to leave in one write with the head. */
#define BODY_COPIED_BYTES_MAX (64U << 10)

static const char plain_scheme[] = "http://";
static const char secure_scheme[] = "https://";

bool tn__http_names_tls(const char *endpoint)
{
    return strncmp(endpoint, secure_scheme, strlen(secure_scheme)) == 0 ||
           (tn__address_is_unix(endpoint) && strncmp(endpoint, "unixs", 5) == 0);
}

bool tn__http_is_local(const struct tn__http *http)
{
    struct tn__address address = {0};
    (void)snprintf(address.host, sizeof(address.host), "%s", http->address.host);
    return tn__address_is_unix(http->endpoint) || tn__address_is_loopback(&address);
}

/* Set `address` and `secure`. False with `why` filled. */
static bool parse_endpoint(struct tn__http *http, const char *endpoint)
{
    const struct tn__http_tls *tls = &http->tls;
    const char *address = endpoint;
    if (strncmp(endpoint, secure_scheme, strlen(secure_scheme)) == 0) {
        address += strlen(secure_scheme);
    } else if (strncmp(endpoint, plain_scheme, strlen(plain_scheme)) == 0) {
        address += strlen(plain_scheme);
    }
    if (!tn__flag_parse_address(address, false, &http->address, http->why)) {
        return false;
    }
    if (address != endpoint || tn__address_is_unix(endpoint)) {
        http->secure = tn__http_names_tls(endpoint);
    } else {
        http->secure = tls->ca_file != NULL || tn__http_has_certificate(tls) ||
                       (tls->has_secure_endpoint && !tn__http_is_local(http));
    }
    return true;
}

static bool may_log_in(const struct tn__http *http, const struct tn__http_login *login)
{
    return http->secure || login->without_tls == TN_PLAIN_LOGIN_ANYWHERE ||
           (login->without_tls == TN_PLAIN_LOGIN_LOCAL && tn__http_is_local(http));
}

int tn__http_open(struct tn__http *http, const char *endpoint, const struct tn__http_tls *tls)
{
    memset(http, 0, sizeof(*http));
    http->socket = http->wake = http->second_wake = -1;
    http->body_bytes_max = TN_HTTP_BODY_BYTES_MAX;
    if (tls != NULL) {
        http->tls = *tls;
    }
    snprintf(http->endpoint, sizeof(http->endpoint), "%s", endpoint);
    if (!parse_endpoint(http, endpoint)) {
        return TN_ERROR_INVALID;
    }
    if (http->tls.login != NULL && !may_log_in(http, http->tls.login)) {
        http->tls.login = NULL;
    }
    http->lines_size = TN_HTTP_LINE_BYTES_MAX;
    http->lines = malloc(http->lines_size);
    if (http->lines != NULL && http->tls.pool == NULL) {
        http->tls.pool = http->own_pool = tn__pool_open(NULL, NULL);
    }
    if (http->lines == NULL || http->tls.pool == NULL) {
        tn__http_close(http);
        return tn__http_fail(http, TN_ERROR_NO_MEMORY, "out of memory");
    }
    return TN_OK;
}

bool tn__http_check(struct tn__http *http)
{
    return !http->secure || tn__pool_check_files(http);
}

/* ---- The connection -------------------------------------------------------------------------- */

int tn__http_connect(struct tn__http *http, tn_time deadline)
{
    if (http->connection != NULL) {
        return TN_OK;
    }
    http->route.endpoint = NULL;
    int error = tn__pool_borrow(http, tn__http_wait_limit(http, deadline), &http->connection);
    if (error == TN_OK) {
        http->route = http->connection->route;
        http->socket = http->connection->socket;
    }
    return error;
}

bool tn__http_is_new(const struct tn__http *http)
{
    return http->connection != NULL && http->connection->is_new;
}

/* Can the connection take a request? */
static bool is_reusable(const struct tn__http *http)
{
    return !http->has_sent || (http->response.state == TN_RESPONSE_DONE &&
                               http->response.kept_alive && http->input_start == http->input_end);
}

static void forget_connection(struct tn__http *http)
{
    http->connection = NULL;
    http->socket = -1;
    http->has_sent = false;
    http->late_sent = 0;
    http->input_start = http->input_end = http->line_bytes = 0;
}

void tn__http_disconnect(struct tn__http *http)
{
    if (http->connection != NULL) {
        tn__connection_close(http->connection);
    }
    forget_connection(http);
}

void tn__http_distrust(struct tn__http *http)
{
    if (http->route.endpoint != NULL) {
        tn__pool_distrust(http->tls.pool, &http->route,
                          http->is_silent ? TN_POOL_TIMEOUT : TN_POOL_FAILED);
    }
    http->route.endpoint = NULL;
    tn__http_disconnect(http);
}

void tn__http_abandon(struct tn__http *http, int error)
{
    if (error == TN_ERROR_CANCELLED || error == TN_ERROR_NO_MEMORY || error == TN_ERROR_TOO_LARGE) {
        tn__http_disconnect(http);
    } else {
        tn__http_distrust(http);
    }
}

/* After a server's error, a load balancer is to choose anew. */
void tn__http_release(struct tn__http *http)
{
    if (http->connection != NULL && !http->speaks_http2 && is_reusable(http) &&
        !(http->has_sent && http->response.status >= 500)) {
        tn__pool_return(http->tls.pool, http->connection);
        forget_connection(http);
    }
    tn__http_disconnect(http);
    http->route.endpoint = NULL;
}

void tn__http_close(struct tn__http *http)
{
    tn__http_release(http);
    tn__pool_close(http->own_pool);
    http->own_pool = NULL;
    free(http->lines);
    http->lines = NULL;
}

/* ---- A request ------------------------------------------------------------------------------- */

static int send_all(struct tn__http *http, const char *bytes, size_t length, tn_time deadline)
{
    size_t at = 0;
    while (at < length) {
        size_t count;
        enum tn__http_tls_want want = tn__http_transmit(http, bytes + at, length - at, &count);
        at += count;
        if (want == TN_TLS_READ || want == TN_TLS_WRITE) {
            int status = tn__http_wait(http, want, deadline);
            if (status != TN_OK) {
                return status;
            }
        } else if (want != TN_TLS_DONE) {
            return TN_ERROR_CLOSED;
        }
    }
    return TN_OK;
}

const char *tn__http_token(const struct tn__http *http)
{
    return http->token != NULL       ? http->token
           : http->tls.login != NULL ? http->tls.login->token
                                     : "";
}

static int send_request(struct tn__http *http, const char *method, const char *path,
                        const char *body, tn_time deadline)
{
    body = body == NULL ? "" : body;
    size_t body_bytes = strlen(body);
    size_t copied_bytes = tn__smaller(body_bytes, BODY_COPIED_BYTES_MAX);
    /* etcd 3.4 refuses a login that carries an expired token. */
    const char *token = strcmp(path, TN_HTTP_LOGIN_PATH) == 0 ? "" : tn__http_token(http);
    size_t size = strlen(path) + strlen(token) + copied_bytes + TN_FLAG_HOST_BYTES + 256;
    char *request = malloc(size);
    if (request == NULL) {
        return tn__http_fail(http, TN_ERROR_NO_MEMORY, "out of memory");
    }
    bool bracketed = strchr(http->address.host, ':') != NULL;
    int length =
        snprintf(request, size,
                 "%s %s HTTP/1.1\r\nHost: %s%s%s:%u\r\nUser-Agent: tenure\r\n"
                 "Sec-Tenure-Client: 1\r\n%s%s%s"
                 "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%.*s",
                 method, path, bracketed ? "[" : "", http->address.host, bracketed ? "]" : "",
                 http->address.port, *token == '\0' ? "" : "Authorization: ", token,
                 *token == '\0' ? "" : "\r\n", body_bytes, (int)copied_bytes, body);
    tn_assert(length > 0 && (size_t)length < size);
    int status = send_all(http, request, (size_t)length, deadline);
    free(request);
    if (status == TN_OK) {
        status = send_all(http, body + copied_bytes, body_bytes - copied_bytes, deadline);
    }
    http->has_sent = true;
    return status;
}

/* A token that can't be kept leaves the old one in use. */
static void keep_fresh_token(const struct tn__http *http)
{
    struct tn__http_login *login = http->tls.login;
    if (login != NULL && http->response.token[0] != '\0' && tn__http_token(http) == login->token) {
        (void)tn__http_login_keep(login, http->response.token);
    }
}

/* Receive until the head is whole; body bytes that came with it go to http->lines. */
static int receive_head(struct tn__http *http, tn_time deadline)
{
    int status = tn__http_wait(http, TN_TLS_READ, deadline); /* a read would come too early */
    http->line_bytes = 0;
    while (status == TN_OK && http->response.state == TN_RESPONSE_HEAD) {
        status =
            tn__http_pump(http, http->lines, TN_HTTP_LINE_BYTES_MAX, &http->line_bytes, deadline);
    }
    if (status == TN_OK) {
        keep_fresh_token(http);
    }
    return status;
}

/* Receive until the answer is whole, or fills http->lines. */
static int receive_short_answer(struct tn__http *http, tn_time deadline)
{
    int status = TN_OK;
    while (status == TN_OK && http->response.state != TN_RESPONSE_DONE &&
           http->line_bytes < TN_HTTP_LINE_BYTES_MAX) {
        status =
            tn__http_pump(http, http->lines, TN_HTTP_LINE_BYTES_MAX, &http->line_bytes, deadline);
    }
    return status;
}

/* A witness has done nothing, and never serves this request. So its refusal counts like a
 * connection that is refused, and each command goes on as it does when a member is down. The body
 * of another refusal stays in http->lines for the caller. */
static int check_for_witness(struct tn__http *http, tn_time deadline)
{
    int status = receive_short_answer(http, deadline);
    json_t *body = status == TN_OK ? tn__json_load_answer(http->lines, http->line_bytes, 0) : NULL;
    const char *error = json_string_value(json_object_get(body, "error"));
    const char *message = json_string_value(json_object_get(body, "message"));
    if (error != NULL && message != NULL && strcmp(error, "witness") == 0) {
        http->is_witness = true;
        status = tn__http_fail(http, TN_ERROR_REFUSED, "%s: %s", http->endpoint, message);
    }
    json_decref(body);
    return status;
}

/* One attempt, on the connection that `http` has or borrows. */
static int attempt_request(struct tn__http *http, const char *method, const char *path,
                           const char *body, tn_time deadline, struct tn__http_answer *answer)
{
    if (!is_reusable(http) || http->late_sent != 0) {
        tn__http_disconnect(http);
    }
    tn__response_init(&http->response);
    tn__http_report_wait(http);
    int status = tn__http_connect(http, deadline);
    if (status == TN_OK) {
        answer->sent = tn__clock_now();
        status = send_request(http, method, path, body, deadline);
    }
    if (status == TN_OK) {
        bool may_be_late = http->allows_late && strcmp(path, TN_HTTP_LOGIN_PATH) != 0;
        status = receive_head(http, deadline);
        if (status == TN_OK && may_be_late) { /* the head of a stream may come early */
            status = receive_short_answer(http, deadline);
        }
        if (status == TN_ERROR_TIMEOUT && may_be_late) {
            http->late_sent = answer->sent;
            http->is_trickling = false;
        }
    }
    if (status == TN_OK) {
        http->connection->trip_ns = tn__clock_now() - answer->sent;
    }
    if (status == TN_OK && http->response.status == 401 && http->is_once) {
        status = receive_short_answer(http, deadline); /* for is_login_demand() */
    }
    if (status == TN_OK && http->response.status == 503) {
        status = check_for_witness(http, deadline);
    }
    tn__http_wait_end();
    answer->status = http->response.status;
    return status;
}

/* A connection may have ended while it was idle. That is no fault of its server, and the request is
 * sent again. A request that `is_once` can't be, so it borrows no idle connection. */
static int begin_request(struct tn__http *http, const char *method, const char *path,
                         const char *body, bool is_once, tn_time deadline,
                         struct tn__http_answer *answer)
{
    tn_time begun_at = tn__clock_now();
    memset(answer, 0, sizeof(*answer));
    http->is_witness = false;
    http->needs_new = is_once && !http->accepts_idle;
    int status = attempt_request(http, method, path, body, deadline, answer);
    if (status == TN_ERROR_CLOSED && !is_once && !tn__http_is_new(http) &&
        http->response.head_bytes == 0) {
        tn__pool_distrust(http->tls.pool, &http->connection->route, TN_POOL_ENDED);
        tn__http_disconnect(http);
        http->needs_new = true;
        status = attempt_request(http, method, path, body, deadline, answer);
    }
    http->needs_new = false;
    http->is_silent = status == TN_ERROR_TIMEOUT ||
                      (status == TN_ERROR_CANCELLED && tn__pool_note_cancellation(http, begun_at));
    if (http->late_sent != 0) {
        tn__pool_distrust(http->tls.pool, &http->connection->route, TN_POOL_TIMEOUT);
    } else if (status != TN_OK) {
        tn__http_abandon(http, status);
    }
    return status;
}

int tn__http_resume(struct tn__http *http, tn_time deadline, struct tn__http_answer *answer)
{
    *answer = (struct tn__http_answer){.sent = http->late_sent};
    if (http->late_sent == 0) {
        return tn__http_fail(http, TN_ERROR_CLOSED, "the connection to %s is closed",
                             http->endpoint);
    }
    http->is_trickling |= tn__http_await(http->socket, -1, 0);
    int status = receive_short_answer(http, deadline);
    if (status == TN_OK) {
        http->late_sent = 0;
        answer->status = http->response.status;
        return tn__http_rest(http, deadline, answer);
    }
    if (status != TN_ERROR_TIMEOUT) {
        tn__http_abandon(http, status);
    }
    return status;
}

int tn__http_late_descriptor(const struct tn__http *http)
{
    return http->is_trickling ? -1 : http->socket;
}

struct tn__http *tn__http_set_aside(struct tn__http *http)
{
    struct tn__http *aside = http->late_sent != 0 ? malloc(sizeof(*aside)) : NULL;
    char *lines = aside != NULL ? malloc(http->lines_size) : NULL;
    if (lines == NULL) {
        free(aside);
        return NULL;
    }
    *aside = *http;
    aside->own_pool = NULL;
    aside->wake = aside->second_wake = -1;
    http->lines = lines;
    forget_connection(http);
    return aside;
}

bool tn__http_login_keep(struct tn__http_login *login, const char *token)
{
    size_t length = strlen(token);
    if (length > TN_HTTP_TOKEN_BYTES_MAX || strpbrk(token, "\r\n") != NULL) {
        return false;
    }
    memcpy(login->token, token, length + 1);
    return true;
}

/* Read the answer of a login that has succeeded. */
static int receive_token(struct tn__http *http, tn_time deadline, struct tn__http_answer *answer)
{
    int status = tn__http_rest(http, deadline, answer);
    if (status != TN_OK) {
        return status;
    }
    json_t *body = tn__json_load_answer(answer->body, answer->body_bytes, 0);
    const char *token = json_string_value(json_object_get(body, "token"));
    bool is_kept = token != NULL && tn__http_login_keep(http->tls.login, token);
    json_decref(body);
    free(answer->body);
    answer->body = NULL;
    return is_kept ? TN_OK
                   : tn__http_fail(http, TN_ERROR_MALFORMED,
                                   "%s answers a login without a usable token", http->endpoint);
}

/* Has a member itself made this answer with the status 401? A proxy may make one after it has
 * passed the request on. The body stays in http->lines. */
static bool is_login_demand(const struct tn__http *http)
{
    enum { CODE_UNAUTHENTICATED = 16 }; /* of gRPC */
    json_t *body = tn__json_load_answer(http->lines, http->line_bytes, 0);
    const char *error = json_string_value(json_object_get(body, "error"));
    bool is_demand = json_integer_value(json_object_get(body, "code")) == CODE_UNAUTHENTICATED ||
                     (error != NULL && strcmp(error, "unauthorized") == 0);
    json_decref(body);
    return is_demand;
}

int tn__http_begin(struct tn__http *http, const char *method, const char *path, const char *body,
                   tn_time deadline, struct tn__http_answer *answer)
{
    const struct tn__http_login *login = http->tls.login;
    int status = begin_request(http, method, path, body, http->is_once, deadline, answer);
    if (status != TN_OK || answer->status != 401 || login == NULL ||
        strcmp(path, TN_HTTP_LOGIN_PATH) == 0) {
        return status;
    }
    if (http->is_once && !is_login_demand(http)) {
        return TN_OK;
    }
    char *credentials = login->make_request(login->context);
    if (credentials == NULL) {
        return TN_OK;
    }
    status = begin_request(http, "POST", TN_HTTP_LOGIN_PATH, credentials, false, deadline, answer);
    free(credentials);
    if (status != TN_OK || answer->status != 200) {
        return status;
    }
    status = receive_token(http, deadline, answer);
    /* The request may be a change, which must not be sent twice. */
    return status == TN_OK ? begin_request(http, method, path, body, true, deadline, answer)
                           : status;
}

int tn__http_call(struct tn__http *http, const char *method, const char *path, const char *body,
                  tn_time deadline, struct tn__http_answer *answer)
{
    int status = tn__http_begin(http, method, path, body, deadline, answer);
    return status == TN_OK ? tn__http_rest(http, deadline, answer) : status;
}

bool tn__http_encode(char *url, size_t size, const char *text)
{
    static const char digits[] = "0123456789ABCDEF";
    size_t at = strlen(url);
    for (; *text != '\0'; text++) {
        unsigned char c = (unsigned char)*text;
        bool plain = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                     c == '-' || c == '.' || c == '_' || c == '~';
        if (at + 4 > size) {
            return false;
        }
        if (plain) {
            url[at++] = (char)c;
        } else {
            url[at++] = '%';
            url[at++] = digits[c >> 4];
            url[at++] = digits[c & 15];
        }
        url[at] = '\0';
    }
    return true;
}
