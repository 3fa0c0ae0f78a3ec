/* The blocking HTTP client: see client_http.h.
 *
 * The socket does not block. wait_for() is the only place where a request waits, and it looks at
 * the deadline and at `wake`. Plain and secure connections differ in three functions: greet,
 * receive, transmit. */
#define _GNU_SOURCE
#include "client/http/client_http.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <jansson.h>

#include "base/assert.h"
#include "client/http/client_resolve.h"
#include "client/http/client_tls.h"
#include "net/address.h"
#include "os/clock.h"

static _Thread_local struct tn__http_observer thread_observer;

void tn__http_observe(struct tn__http_observer observer)
{
    thread_observer = observer;
}

static void report_wait(const struct tn__http *http)
{
    if (thread_observer.on_wait != NULL) {
        thread_observer.on_wait(http);
    }
}

void tn__http_wait_begin(void)
{
    if (thread_observer.on_begin != NULL) {
        thread_observer.on_begin();
    }
}

void tn__http_wait_end(void)
{
    if (thread_observer.on_end != NULL) {
        thread_observer.on_end();
    }
}

__attribute__((format(printf, 3, 4))) static int fail(struct tn__http *http, int error,
                                                      const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(http->why, sizeof(http->why), format, arguments);
    va_end(arguments);
    return error;
}

int tn__http_open(struct tn__http *http, const char *endpoint, const struct tn__http_tls *tls)
{
    static const char plain[] = "http://";
    static const char secure[] = "https://";
    memset(http, 0, sizeof(*http));
    http->socket = http->wake = http->second_wake = -1;
    http->body_bytes_max = TN_HTTP_BODY_BYTES_MAX;
    http->secure = tls != NULL && (tls->ca_file != NULL || tn__http_has_certificate(tls));
    if (tls != NULL) {
        http->tls = *tls;
    }
    snprintf(http->endpoint, sizeof(http->endpoint), "%s", endpoint);
    if (strncmp(endpoint, secure, strlen(secure)) == 0) {
        endpoint += strlen(secure);
        http->secure = true;
    } else if (strncmp(endpoint, plain, strlen(plain)) == 0) {
        endpoint += strlen(plain);
        http->secure = false;
    } else if (tn__address_is_unix(endpoint)) {
        http->secure = strncmp(endpoint, "unixs", 5) == 0;
    }
    if (!http->secure && http->tls.login != NULL && http->tls.login->needs_tls) {
        http->tls.login = NULL;
    }
    if (!tn__flag_parse_address(endpoint, false, &http->address, http->why)) {
        return TN_ERROR_INVALID;
    }
    http->lines_size = TN_HTTP_LINE_BYTES_MAX;
    http->lines = malloc(http->lines_size);
    return http->lines == NULL ? fail(http, TN_ERROR_NO_MEMORY, "out of memory") : TN_OK;
}

void tn__http_disconnect(struct tn__http *http)
{
    tn__http_tls_end(http);
    if (http->socket >= 0) {
        close(http->socket);
    }
    http->socket = -1;
    http->used = false;
    http->late_sent = 0;
    http->input_start = http->input_end = http->line_bytes = 0;
}

void tn__http_close(struct tn__http *http)
{
    tn__http_disconnect(http);
    free(http->lines);
    http->lines = NULL;
}

tn_time tn__http_share(tn_time deadline, uint32_t parts)
{
    tn_assert(parts > 0);
    tn_time now = tn__clock_now();
    return deadline == TN_TIME_NEVER ? deadline
           : deadline > now          ? now + (deadline - now) / parts
                                     : now;
}

static int poll_until(struct pollfd *fds, nfds_t count, tn_time deadline)
{
    tn_time now = tn__clock_now();
    tn_time left = deadline > now ? deadline - now : 0;
    left = left / TN_MILLISECOND + (left % TN_MILLISECOND != 0);
    return poll(fds, count, left > 3600000 ? 3600000 : (int)left);
}

bool tn__http_await(int first, int second, tn_time until)
{
    struct pollfd fds[2] = {{.fd = first, .events = POLLIN}, {.fd = second, .events = POLLIN}};
    while (poll_until(fds, 2, until) <= 0) {
        if (tn__clock_now() >= until) {
            return false;
        }
    }
    return true;
}

/* Wait until `descriptor` is ready for `events`. */
static int wait_for(struct tn__http *http, int descriptor, short events, tn_time deadline)
{
    struct pollfd fds[3] = {{.fd = descriptor, .events = events},
                            {.fd = http->wake, .events = POLLIN},
                            {.fd = http->second_wake, .events = POLLIN}};
    for (;;) {
        int count = poll_until(fds, 3, deadline);
        if (count > 0 && (fds[1].revents != 0 || fds[2].revents != 0)) {
            return fail(http, TN_ERROR_CANCELLED, "interrupted");
        }
        if (count > 0) {
            return TN_OK;
        }
        if (count < 0 && errno != EINTR) {
            return fail(http, TN_ERROR_IO, "poll: %s", strerror(errno));
        }
        if (deadline != TN_TIME_NEVER && tn__clock_now() >= deadline) {
            return fail(http, TN_ERROR_TIMEOUT, "%s did not answer in time", http->endpoint);
        }
    }
}

static int wait_for_tls(struct tn__http *http, enum tn__http_tls_want want, tn_time deadline)
{
    return wait_for(http, http->socket, want == TN_TLS_READ ? POLLIN : POLLOUT, deadline);
}

static int connect_one(struct tn__http *http, const struct addrinfo *target, tn_time deadline)
{
    http->socket = socket(target->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (http->socket < 0) {
        return fail(http, TN_ERROR_IO, "no socket: %s", strerror(errno));
    }
    int on = 1;
    setsockopt(http->socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (connect(http->socket, target->ai_addr, target->ai_addrlen) == 0) {
        return TN_OK;
    }
    int reason = errno;
    if (reason == EINPROGRESS) {
        int status = wait_for(http, http->socket, POLLOUT, deadline);
        if (status != TN_OK) {
            return status;
        }
        socklen_t size = sizeof(reason);
        getsockopt(http->socket, SOL_SOCKET, SO_ERROR, &reason, &size);
    }
    if (reason == ECONNREFUSED) {
        /* A member can't start without a usable cluster key, so report that first. */
        if (http->tls.cluster_key_file != NULL && !tn__http_check(http)) {
            return TN_ERROR_REFUSED;
        }
        return fail(http, TN_ERROR_REFUSED, "%s cannot be reached: %s (is %s running there?)",
                    http->endpoint, strerror(reason),
                    http->server != NULL ? http->server : "tenured");
    }
    return reason == 0 ? TN_OK
                       : fail(http, TN_ERROR_REFUSED, "%s cannot be reached: %s", http->endpoint,
                              strerror(reason));
}

static int greet(struct tn__http *http, tn_time deadline)
{
    if (!http->secure) {
        return TN_OK;
    }
    if (!tn__http_tls_begin(http)) {
        return TN_ERROR_TLS;
    }
    for (;;) {
        enum tn__http_tls_want want = tn__http_tls_greet(http);
        if (want == TN_TLS_DONE) {
            return TN_OK;
        }
        if (want == TN_TLS_ENDED || want == TN_TLS_FAILED) {
            return TN_ERROR_TLS;
        }
        int status = wait_for_tls(http, want, deadline);
        if (status != TN_OK) {
            return status;
        }
    }
}

/* Try the addresses in turn. One that does not answer leaves their share of the time to the others.
 */
static int connect_to_any(struct tn__http *http, const struct addrinfo *targets, tn_time deadline)
{
    uint32_t left = 0;
    for (const struct addrinfo *target = targets; target != NULL; target = target->ai_next) {
        left++;
    }
    int status = TN_ERROR_REFUSED;
    for (const struct addrinfo *target = targets; target != NULL; target = target->ai_next) {
        status = connect_one(http, target, tn__http_share(deadline, left--));
        if (status == TN_OK || status == TN_ERROR_CANCELLED) {
            break;
        }
        tn__http_disconnect(http);
    }
    return status;
}

static int connect_file(struct tn__http *http, tn_time deadline)
{
    struct sockaddr_un file;
    int error = tn__address_parse_unix(&file, http->endpoint, NULL, 0);
    tn_assert(error == 0); /* tn__http_open() has parsed it */
    const struct addrinfo target = {
        .ai_family = AF_UNIX, .ai_addr = (struct sockaddr *)&file, .ai_addrlen = sizeof(file)};
    return connect_one(http, &target, deadline);
}

static int connect_host(struct tn__http *http, tn_time deadline)
{
    const char *host = http->address.host;
    struct tn__resolve *resolve = tn__resolve_open(host, http->address.port);
    if (resolve == NULL) {
        return fail(http, TN_ERROR_NO_MEMORY, "%s",
                    errno == EMFILE ? "too many open files: raise ulimit -n" : "out of memory");
    }
    int unknown = 0;
    int status = wait_for(http, tn__resolve_descriptor(resolve), POLLIN, deadline);
    struct addrinfo *targets = status == TN_OK ? tn__resolve_result(resolve, &unknown) : NULL;
    tn__resolve_close(resolve); /* first, so that a connection needs one descriptor at a time */
    if (targets != NULL) {
        status = connect_to_any(http, targets, deadline);
        freeaddrinfo(targets);
    } else if (status == TN_ERROR_TIMEOUT) {
        fail(http, status, "no name server answers for the host %s", host);
    } else if (status == TN_OK) {
        status = fail(http, TN_ERROR_REFUSED, "the host %s is not known: %s", host,
                      gai_strerror(unknown));
    }
    return status;
}

int tn__http_connect(struct tn__http *http, tn_time deadline)
{
    if (http->socket >= 0) {
        return TN_OK;
    }
    int status = tn__address_is_unix(http->endpoint) ? connect_file(http, deadline)
                                                     : connect_host(http, deadline);
    if (status == TN_OK) {
        status = greet(http, deadline);
    }
    if (status != TN_OK) {
        tn__http_disconnect(http);
    }
    return status;
}

/* The socket has refused: not yet, or for good. */
static enum tn__http_tls_want broken(struct tn__http *http, enum tn__http_tls_want want)
{
    if (errno == EAGAIN || errno == EINTR) {
        return want;
    }
    fail(http, TN_ERROR_CLOSED, "the connection to %s broke: %s", http->endpoint, strerror(errno));
    return TN_TLS_FAILED;
}

enum tn__http_tls_want tn__http_receive(struct tn__http *http, size_t *count)
{
    *count = 0;
    if (http->secure) {
        return tn__http_tls_read(http, http->input, sizeof(http->input), count);
    }
    ssize_t got = recv(http->socket, http->input, sizeof(http->input), 0);
    if (got > 0) {
        *count = (size_t)got;
        return TN_TLS_DONE;
    }
    if (got == 0) {
        return TN_TLS_ENDED;
    }
    return broken(http, TN_TLS_READ);
}

enum tn__http_tls_want tn__http_transmit(struct tn__http *http, const char *bytes, size_t length,
                                         size_t *count)
{
    *count = 0;
    if (http->secure) {
        return tn__http_tls_write(http, bytes, length, count);
    }
    ssize_t put = send(http->socket, bytes, length, MSG_NOSIGNAL);
    if (put >= 0) {
        *count = (size_t)put;
        return TN_TLS_DONE;
    }
    return broken(http, TN_TLS_WRITE);
}

static int send_all(struct tn__http *http, const char *bytes, size_t length, tn_time deadline)
{
    size_t at = 0;
    while (at < length) {
        size_t count;
        enum tn__http_tls_want want = tn__http_transmit(http, bytes + at, length - at, &count);
        at += count;
        if (want == TN_TLS_READ || want == TN_TLS_WRITE) {
            int status = wait_for_tls(http, want, deadline);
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
    size_t body_bytes = body == NULL ? 0 : strlen(body);
    /* etcd 3.4 refuses a login that carries an expired token. */
    const char *token = strcmp(path, TN_HTTP_LOGIN_PATH) == 0 ? "" : tn__http_token(http);
    size_t size = strlen(path) + strlen(token) + body_bytes + TN_FLAG_HOST_BYTES + 256;
    char *request = malloc(size);
    if (request == NULL) {
        return fail(http, TN_ERROR_NO_MEMORY, "out of memory");
    }
    bool bracketed = strchr(http->address.host, ':') != NULL;
    int length =
        snprintf(request, size,
                 "%s %s HTTP/1.1\r\nHost: %s%s%s:%u\r\nUser-Agent: tenure\r\n%s%s%s"
                 "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
                 method, path, bracketed ? "[" : "", http->address.host, bracketed ? "]" : "",
                 http->address.port, *token == '\0' ? "" : "Authorization: ", token,
                 *token == '\0' ? "" : "\r\n", body_bytes, body == NULL ? "" : body);
    tn_assert(length > 0 && (size_t)length < size);
    int status = send_all(http, request, (size_t)length, deadline);
    free(request);
    http->used = true;
    return status;
}

/* Receive what there is and decode it into `body`; TN_ERROR_CLOSED at an early end. */
static int pump(struct tn__http *http, char *body, size_t size, size_t *bytes, tn_time deadline)
{
    struct tn__response *response = &http->response;
    if (http->input_start == http->input_end) {
        size_t count = 0;
        enum tn__http_tls_want want;
        while ((want = tn__http_receive(http, &count)) == TN_TLS_READ || want == TN_TLS_WRITE) {
            int status = wait_for_tls(http, want, deadline);
            if (status != TN_OK) {
                return status;
            }
        }
        if (want == TN_TLS_FAILED) {
            return TN_ERROR_CLOSED;
        }
        if (want == TN_TLS_ENDED) {
            bool tls = !http->secure && response->head_bytes == 0; /* perhaps */
            return tn__response_end(response)
                       ? TN_OK
                       : fail(http, TN_ERROR_CLOSED, "%s ended the connection%s", http->endpoint,
                              tls ? " without an answer. It may be the port for members: name the "
                                    "client port. If that has TLS, write https:// before it and "
                                    "give --ca, --cert and --key"
                                  : "");
        }
        http->input_start = 0;
        http->input_end = count;
    }
    http->input_start += tn__response_feed(response, http->input + http->input_start,
                                           http->input_end - http->input_start, body, size, bytes);
    return response->state == TN_RESPONSE_WRONG
               ? fail(http, TN_ERROR_MALFORMED, "%s does not speak HTTP/1.1", http->endpoint)
               : TN_OK;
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
    int status = TN_OK;
    http->line_bytes = 0;
    while (status == TN_OK && http->response.state == TN_RESPONSE_HEAD) {
        status = pump(http, http->lines, TN_HTTP_LINE_BYTES_MAX, &http->line_bytes, deadline);
    }
    if (status == TN_OK) {
        keep_fresh_token(http);
    }
    return status;
}

/* A witness has done nothing, and never serves this request. So its refusal counts like a
 * connection that is refused, and each command goes on as it does when a member is down. The body
 * of another refusal stays in http->lines for the caller. */
static int check_for_witness(struct tn__http *http, tn_time deadline)
{
    int status = TN_OK;
    while (status == TN_OK && http->response.state != TN_RESPONSE_DONE &&
           http->line_bytes < TN_HTTP_LINE_BYTES_MAX) {
        status = pump(http, http->lines, TN_HTTP_LINE_BYTES_MAX, &http->line_bytes, deadline);
    }
    json_t *body = status == TN_OK ? json_loadb(http->lines, http->line_bytes, 0, NULL) : NULL;
    const char *error = json_string_value(json_object_get(body, "error"));
    const char *message = json_string_value(json_object_get(body, "message"));
    if (error != NULL && message != NULL && strcmp(error, "witness") == 0) {
        http->is_witness = true;
        status = fail(http, TN_ERROR_REFUSED, "%s: %s", http->endpoint, message);
    }
    json_decref(body);
    return status;
}

static int begin_request(struct tn__http *http, const char *method, const char *path,
                         const char *body, tn_time deadline, struct tn__http_answer *answer)
{
    memset(answer, 0, sizeof(*answer));
    http->is_witness = false;
    if (http->late_sent != 0) {
        tn__http_disconnect(http);
    }
    for (int attempt = 0;; attempt++) {
        bool kept = http->used;
        tn__response_init(&http->response);
        report_wait(http);
        int status = tn__http_connect(http, deadline);
        answer->sent = tn__clock_now();
        if (status == TN_OK) {
            status = send_request(http, method, path, body, deadline);
        }
        if (status == TN_OK) {
            status = receive_head(http, deadline);
            if (status == TN_ERROR_TIMEOUT && http->allows_late &&
                strcmp(path, TN_HTTP_LOGIN_PATH) != 0) {
                http->late_sent = answer->sent;
            }
        }
        if (status == TN_OK && http->response.status == 503) {
            status = check_for_witness(http, deadline);
        }
        tn__http_wait_end();
        answer->status = http->response.status;
        if (status == TN_OK || http->late_sent != 0) {
            return status;
        }
        bool unanswered = http->response.head_bytes == 0;
        tn__http_disconnect(http);
        if (status != TN_ERROR_CLOSED || !kept || !unanswered || attempt > 0) {
            return status;
        }
    }
}

int tn__http_resume(struct tn__http *http, tn_time deadline, struct tn__http_answer *answer)
{
    *answer = (struct tn__http_answer){.sent = http->late_sent};
    if (http->late_sent == 0) {
        return fail(http, TN_ERROR_CLOSED, "the connection to %s is closed", http->endpoint);
    }
    int status = TN_OK;
    while (status == TN_OK && http->response.state != TN_RESPONSE_DONE &&
           http->line_bytes < TN_HTTP_LINE_BYTES_MAX) {
        status = pump(http, http->lines, TN_HTTP_LINE_BYTES_MAX, &http->line_bytes, deadline);
    }
    if (status == TN_OK) {
        http->late_sent = 0;
        answer->status = http->response.status;
        return tn__http_rest(http, deadline, answer);
    }
    if (status != TN_ERROR_TIMEOUT) {
        tn__http_disconnect(http);
    }
    return status;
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
    json_t *body = json_loadb(answer->body, answer->body_bytes, 0, NULL);
    const char *token = json_string_value(json_object_get(body, "token"));
    bool is_kept = token != NULL && tn__http_login_keep(http->tls.login, token);
    json_decref(body);
    free(answer->body);
    answer->body = NULL;
    return is_kept ? TN_OK
                   : fail(http, TN_ERROR_MALFORMED, "%s answers a login without a usable token",
                          http->endpoint);
}

int tn__http_begin(struct tn__http *http, const char *method, const char *path, const char *body,
                   tn_time deadline, struct tn__http_answer *answer)
{
    const struct tn__http_login *login = http->tls.login;
    int status = begin_request(http, method, path, body, deadline, answer);
    if (status != TN_OK || answer->status != 401 || login == NULL ||
        strcmp(path, TN_HTTP_LOGIN_PATH) == 0) {
        return status;
    }
    char *credentials = login->make_request(login->context);
    if (credentials == NULL) {
        return TN_OK;
    }
    tn__http_disconnect(http); /* the body of the refusal is not read */
    status = begin_request(http, "POST", TN_HTTP_LOGIN_PATH, credentials, deadline, answer);
    free(credentials);
    if (status != TN_OK || answer->status != 200) {
        return status;
    }
    status = receive_token(http, deadline, answer);
    http->used = false; /* the request may be a change, which must not be sent twice */
    return status == TN_OK ? begin_request(http, method, path, body, deadline, answer) : status;
}

int tn__http_call(struct tn__http *http, const char *method, const char *path, const char *body,
                  tn_time deadline, struct tn__http_answer *answer)
{
    int status = tn__http_begin(http, method, path, body, deadline, answer);
    return status == TN_OK ? tn__http_rest(http, deadline, answer) : status;
}

int tn__http_rest(struct tn__http *http, tn_time deadline, struct tn__http_answer *answer)
{
    int status = TN_OK;
    size_t size = TN_HTTP_LINE_BYTES_MAX;
    char *bytes = malloc(size + 1);
    if (bytes != NULL) {
        memcpy(bytes, http->lines, http->line_bytes);
    }
    size_t length = http->line_bytes;
    while (bytes != NULL && status == TN_OK && http->response.state != TN_RESPONSE_DONE) {
        if (length == size) {
            char *larger = size >= http->body_bytes_max ? NULL : realloc(bytes, size * 2 + 1);
            if (larger == NULL) {
                status =
                    fail(http, TN_ERROR_TOO_LARGE, "the answer of %s is too long", http->endpoint);
                break;
            }
            bytes = larger;
            size *= 2;
        }
        report_wait(http);
        status = pump(http, bytes, size, &length, deadline);
        tn__http_wait_end();
    }
    http->line_bytes = 0;
    if (bytes == NULL) {
        status = fail(http, TN_ERROR_NO_MEMORY, "out of memory");
    }
    if (status != TN_OK) {
        free(bytes);
        tn__http_disconnect(http);
        return status;
    }
    bytes[length] = '\0';
    answer->body = bytes;
    answer->body_bytes = length;
    if (!http->response.kept_alive) {
        tn__http_disconnect(http);
    }
    return TN_OK;
}

/* Receive until `lines` begins with a whole line of less than `size` bytes; *length is without its
 * end. */
static int receive_line(struct tn__http *http, size_t size, size_t *length, tn_time deadline)
{
    for (size_t searched = 0;;) {
        const char *end = memchr(http->lines + searched, '\n', http->line_bytes - searched);
        searched = http->line_bytes;
        *length = end == NULL ? http->line_bytes : (size_t)(end - http->lines);
        if (*length >= size) {
            return fail(http, TN_ERROR_TOO_LARGE, "%s sends too long a line", http->endpoint);
        }
        if (end != NULL) {
            return TN_OK;
        }
        if (http->response.state == TN_RESPONSE_DONE) {
            return TN_ERROR_NOT_FOUND;
        }
        if (http->line_bytes == http->lines_size) {
            char *larger = realloc(http->lines, 2 * http->lines_size);
            if (larger == NULL) {
                return fail(http, TN_ERROR_NO_MEMORY, "out of memory");
            }
            http->lines = larger;
            http->lines_size *= 2;
        }
        int status = pump(http, http->lines, http->lines_size, &http->line_bytes, deadline);
        if (status != TN_OK) {
            return status;
        }
    }
}

static void take_line(struct tn__http *http, size_t length, char *line)
{
    memcpy(line, http->lines, length);
    line[length] = '\0';
    http->line_bytes -= length + 1;
    memmove(http->lines, http->lines + length + 1, http->line_bytes);
}

int tn__http_line(struct tn__http *http, char *line, size_t size, tn_time deadline)
{
    size_t length;
    int status = receive_line(http, size, &length, deadline);
    if (status == TN_OK) {
        take_line(http, length, line);
    }
    return status;
}

int tn__http_long_line(struct tn__http *http, char **line, tn_time deadline)
{
    size_t length;
    int status = receive_line(http, TN_HTTP_BODY_BYTES_MAX, &length, deadline);
    if (status != TN_OK) {
        return status;
    }
    *line = malloc(length + 1);
    if (*line == NULL) {
        return fail(http, TN_ERROR_NO_MEMORY, "out of memory");
    }
    take_line(http, length, *line);
    if (http->lines_size > TN_HTTP_LINE_BYTES_MAX && http->line_bytes <= TN_HTTP_LINE_BYTES_MAX) {
        char *smaller = realloc(http->lines, TN_HTTP_LINE_BYTES_MAX); /* a stream may last long */
        if (smaller != NULL) {
            http->lines = smaller;
            http->lines_size = TN_HTTP_LINE_BYTES_MAX;
        }
    }
    return TN_OK;
}

bool tn__http_drain(struct tn__http *http, tn_time deadline)
{
    int status = http->socket >= 0 ? TN_OK : TN_ERROR_CLOSED;
    while (status == TN_OK && http->response.state != TN_RESPONSE_DONE) {
        status = http->line_bytes < http->lines_size
                     ? pump(http, http->lines, http->lines_size, &http->line_bytes, deadline)
                     : TN_ERROR_TOO_LARGE;
    }
    return status == TN_OK && http->response.kept_alive;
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
