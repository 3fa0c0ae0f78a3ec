/* An endpoint and its borrowed connection: see client_http.h. */
#include "client/http/client_http.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/protocol/round.h"
#include "common/base/assert.h"
#include "client/http/connection.h"
#include "client/http/http_internal.h"
#include "client/http/pool.h"
#include "common/net/address.h"
#include "common/os/clock.h"

static const char plain_scheme[] = "http://";
static const char secure_scheme[] = "https://";

/* ---- Failures -------------------------------------------------------------------------------- */

int tn__http_fail(struct tn__http *http, int error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(http->why, sizeof(http->why), format, arguments);
    va_end(arguments);
    return error;
}

int tn__http_fail_late(struct tn__http *http)
{
    return tn__http_fail(http, TN_ERROR_TIMEOUT, "%s did not answer in time", http->endpoint);
}

int tn__http_fail_cancelled(struct tn__http *http)
{
    return tn__http_fail(http, TN_ERROR_CANCELLED, "interrupted");
}

int tn__http_fail_memory(struct tn__http *http)
{
    return tn__http_fail(http, TN_ERROR_NO_MEMORY, "out of memory");
}

int tn__http_fail_shortage(struct tn__http *http)
{
    return errno == EMFILE
               ? tn__http_fail(http, TN_ERROR_NO_MEMORY, "too many open files: raise ulimit -n")
               : tn__http_fail_memory(http);
}

/* ---- The endpoint ---------------------------------------------------------------------------- */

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
    http->socket = http->wake = -1;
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
    if (http->tls.pool == NULL) {
        http->tls.pool = http->own_pool = tn__pool_open(NULL, NULL);
    }
    return http->tls.pool != NULL ? TN_OK : tn__http_fail_memory(http);
}

bool tn__http_check(struct tn__http *http)
{
    return !http->secure || tn__pool_check_files(http);
}

/* ---- The connection -------------------------------------------------------------------------- */

bool tn__http_is_new(const struct tn__http *http)
{
    return http->connection != NULL && http->connection->is_new;
}

bool tn__http_is_reusable(const struct tn__http *http)
{
    return !http->has_sent || (http->response.state == TN_RESPONSE_DONE &&
                               http->response.kept_alive && !http->has_excess);
}

static void forget_connection(struct tn__http *http)
{
    http->connection = NULL;
    http->socket = -1;
    http->has_sent = http->has_excess = false;
    http->late_sent = 0;
    http->wait = (struct tn__http_wait){};
    tn__http_body_clear(&http->body);
}

void tn__http_drop(struct tn__http *http)
{
    if (http->connection != NULL) {
        tn__connection_close(http->connection);
    }
    forget_connection(http);
}

void tn__http_disconnect(struct tn__http *http)
{
    tn__http_stop(http);
    tn__http_drop(http);
}

static void distrust_route(struct tn__http *http)
{
    if (http->route.endpoint != NULL) {
        tn__pool_distrust(http->tls.pool, &http->route,
                          http->is_silent ? TN_POOL_TIMEOUT : TN_POOL_FAILED);
    }
    http->route.endpoint = NULL;
}

void tn__http_distrust(struct tn__http *http)
{
    distrust_route(http);
    tn__http_disconnect(http);
}

void tn__http_abandon(struct tn__http *http, int error)
{
    if (error != TN_ERROR_CANCELLED && error != TN_ERROR_NO_MEMORY && error != TN_ERROR_TOO_LARGE &&
        !http->is_crowded) {
        distrust_route(http);
    }
    tn__http_drop(http);
}

/* After a server's error, a load balancer is to choose anew. */
void tn__http_release(struct tn__http *http)
{
    tn__http_stop(http);
    if (http->connection != NULL && !http->speaks_http2 && tn__http_is_reusable(http) &&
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
    http->tls.pool = http->own_pool = NULL;
}

/* ---- Around a request ------------------------------------------------------------------------ */

const char *tn__http_token(const struct tn__http *http)
{
    return http->token != NULL       ? http->token
           : http->tls.login != NULL ? http->tls.login->token
                                     : "";
}

tn_time tn__http_share(tn_time deadline, uint32_t parts)
{
    return tn__round_share(tn__clock_now(), deadline, parts);
}

int tn__http_late_descriptor(const struct tn__http *http)
{
    return http->is_trickling ? -1 : http->socket;
}

struct tn__http *tn__http_set_aside(struct tn__http *http)
{
    tn__http_stop(http);
    struct tn__http *aside = http->late_sent != 0 ? malloc(sizeof(*aside)) : NULL;
    if (aside == NULL) {
        return NULL;
    }
    *aside = *http;
    aside->own_pool = NULL;
    aside->wake = -1;
    http->body = (struct tn__http_body){};
    forget_connection(http);
    return aside;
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
