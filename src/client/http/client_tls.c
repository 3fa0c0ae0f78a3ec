/* The TLS session of one connection: see client_tls.h. */
#include "client/http/client_tls.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "common/base/assert.h"
#include "client/http/tls_cache.h"
#include "common/net/derived.h"
#include "common/net/openssl_guard.h"
#include "common/net/tls_dates.h"
#include "common/net/tls_trust.h"

bool tn__http_tls_fail(struct tn__http *http, const char *what, const char *which)
{
    unsigned long code = ERR_get_error();
    const char *reason = ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code))
                         : code != 0            ? ERR_reason_error_string(code)
                         : errno != 0           ? strerror(errno)
                                                : "the connection has ended";
    snprintf(http->why, sizeof(http->why), "%s %.200s: %.160s", what, which,
             reason == NULL ? "OpenSSL gives no reason" : reason);
    ERR_clear_error();
    return false;
}

/* OpenSSL's own socket BIO uses write(), by which a server that has ended would end this program
 * with SIGPIPE. Its read() would take bytes from a file that has got the number (wake.h). So it
 * only keeps the descriptor, and a filter above it makes the system calls. */
static int socket_of(BIO *filter)
{
    BIO_clear_retry_flags(filter);
    return (int)BIO_get_fd(BIO_next(filter), nullptr);
}

static int send_without_signal(BIO *filter, const char *bytes, int length)
{
    ssize_t sent = send(socket_of(filter), bytes, (size_t)length, MSG_NOSIGNAL);
    if (sent < 0 && (errno == EAGAIN || errno == EINTR)) {
        BIO_set_retry_write(filter);
    }
    return (int)sent;
}

static int receive(BIO *filter, char *bytes, int size)
{
    ssize_t got = recv(socket_of(filter), bytes, (size_t)size, 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        BIO_set_retry_read(filter);
    } else if (got == 0) {
        BIO_set_flags(filter, BIO_FLAGS_IN_EOF);
    }
    return (int)got;
}

/* Nothing is buffered, so a flush succeeds. */
static long control(BIO *filter, int command, long, void *)
{
    return command == BIO_CTRL_FLUSH ||
           (command == BIO_CTRL_EOF && BIO_test_flags(filter, BIO_FLAGS_IN_EOF) != 0);
}

static BIO_METHOD *filter_method; /* NULL: there was no memory */

static void make_filter_method(void)
{
    filter_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_FILTER, "send and recv");
    if (filter_method != nullptr) {
        BIO_meth_set_ctrl(filter_method, control);
        BIO_meth_set_read(filter_method, receive);
        BIO_meth_set_write(filter_method, send_without_signal);
    }
}

static bool attach_socket(SSL *session, int socket)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_filter_method);
    BIO *below = BIO_new_socket(socket, BIO_NOCLOSE);
    BIO *filter = below != nullptr && filter_method != nullptr ? BIO_new(filter_method) : nullptr;
    if (filter == nullptr) {
        BIO_free(below);
        return false;
    }
    BIO_set_init(filter, 1);
    SSL_set_bio(session, BIO_push(filter, below), filter); /* the session frees both */
    return true;
}

bool tn__http_tls_enter(struct tn__http *http)
{
    if (!tn__openssl_try_enter()) {
        (void)snprintf(http->why, sizeof(http->why), TN_TLS_IS_GONE);
        return false;
    }
    ERR_clear_error();
    errno = 0;
    return true;
}

static bool prepare_session(struct tn__http *http, SSL *session, int socket)
{
    if (session == NULL || !attach_socket(session, socket)) {
        return tn__http_tls_fail(http, "TLS cannot be used at", http->endpoint);
    }
    const char *host = http->address.host;
    if (!tn__tls_expect_host(session, host)) {
        return tn__http_tls_fail(http, "the host cannot be checked:", host);
    }
    const char *http2 = http->tls.cluster_key_file != NULL ? TN_DERIVED_ALPN "\x02h2" : "\x02h2";
    if (http->speaks_http2 &&
        SSL_set_alpn_protos(session, (const uint8_t *)http2, (unsigned)strlen(http2)) != 0) {
        return tn__http_tls_fail(http, "HTTP/2 cannot be used at", http->endpoint);
    }
    return true;
}

bool tn__http_tls_begin(struct tn__connection *connection, struct tn__http *http,
                        struct tn__tls_cache *cache)
{
    tn_assert(connection->session == NULL && connection->socket >= 0);
    if (!tn__tls_cache_refresh(cache, http, 0)) {
        return false;
    }
    connection->session = tn__tls_cache_session(cache, &connection->files_version);
    if (!tn__http_tls_enter(http)) {
        return false;
    }
    bool is_prepared = prepare_session(http, connection->session, connection->socket);
    tn__openssl_leave();
    return is_prepared;
}

/* The advice for a server with a derived certificate; NULL if there is none. */
static const char *find_derived_advice(const struct tn__http *http, const SSL *session)
{
    switch (SSL_get_verify_result(session)) {
    case X509_V_OK:
        break;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return "has a certificate for other names: use the host of its peer address, or add this "
               "name to its --cert-names";
    default:
        return http->tls.cluster_key_file != NULL
                   ? "has a certificate of another cluster key: copy the key from that member, or "
                     "restart the member if its key file has changed"
                   : "has a certificate of a cluster key that this client does not trust: give "
                     "--ca and the other files of tenure cert, or give --cluster-key-file";
    }
    switch (ERR_GET_REASON(ERR_peek_error())) {
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
        return "asks for a certificate of this client: give --cert and --key. Root on a member "
               "makes them by: tenure cert NAME. A password alone is enough only if the member has "
               "--client-cert-optional";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
        return "refuses the certificate of this client: either this is the peer port, or the "
               "certificate is not of its cluster key. Root on a member makes a new one by: tenure "
               "cert NAME. While the key changes, first restart the member with next.key, by "
               "tenure setup or --second-key-file";
    default:
        return NULL;
    }
}

/* What the user has to change, where the reason shows it; else NULL. */
static const char *find_advice(const struct tn__http *http, const SSL *session)
{
    const X509 *shown = sk_X509_value(SSL_get_peer_cert_chain(session), 0);
    if (shown != NULL && tn__derived_claims_role(shown, TN_DERIVED_MEMBERS)) {
        return find_derived_advice(http, session);
    }
    switch (SSL_get_verify_result(session)) {
    case X509_V_OK:
        break;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return "has a certificate for another host: write the host in --endpoints as it stands in "
               "the certificate";
    default:
        return NULL;
    }
    switch (ERR_GET_REASON(ERR_peek_error())) {
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE: /* the same in TLS 1.2 */
        return tn__http_has_certificate(&http->tls)
                   ? NULL
                   : "asks for a certificate of this client: give --cert and --key";
    case SSL_R_WRONG_VERSION_NUMBER:
        return http->tls.cluster_key_file != NULL
                   ? "does not use TLS. If that is a metrics port, name the client port. Else "
                     "restart that member with --derived-tls, or write http:// before the endpoint"
                   : "does not use TLS: leave out https:// and --ca, or write http:// before it";
    default:
        return NULL;
    }
}

/* Report a certificate that is out of date, if there is one. */
static bool explain_dates(struct tn__http *http, SSL *session, bool has_broken)
{
    static const struct tn__tls_owners owners = {"this client", "the server"};
    struct tn__text why;
    tn__text_init(&why, http->why, sizeof(http->why));
    tn__text_add(&why, "no secure connection to %.200s: ", http->endpoint);
    /* In TLS 1.3 the server refuses a client after the handshake. The request may then meet a
     * closed connection before the alert is read. */
    int reason = has_broken && !http->has_sent ? SSL_R_SSLV3_ALERT_BAD_CERTIFICATE
                                               : ERR_GET_REASON(ERR_peek_error());
    return tn__tls_add_dates(&why, session, reason, &owners);
}

static enum tn__http_tls_want want(struct tn__http *http, SSL *session, int result,
                                   const char *what)
{
    int error = SSL_get_error(session, result);
    switch (error) {
    case SSL_ERROR_WANT_READ:
        return TN_TLS_READ;
    case SSL_ERROR_WANT_WRITE:
        return TN_TLS_WRITE;
    case SSL_ERROR_ZERO_RETURN:
        return TN_TLS_ENDED;
    default: {
        long verdict = SSL_get_verify_result(session);
        const char *advice = find_advice(http, session);
        if (explain_dates(http, session, error == SSL_ERROR_SYSCALL)) {
            ERR_clear_error();
        } else if (advice != NULL) {
            ERR_clear_error();
            snprintf(http->why, sizeof(http->why), "%.200s %s", http->endpoint, advice);
        } else if (verdict != X509_V_OK) {
            ERR_clear_error();
            snprintf(http->why, sizeof(http->why),
                     "the certificate of %s is not accepted: %s. Give the CA certificate with --ca",
                     http->endpoint, X509_verify_cert_error_string(verdict));
        } else {
            tn__http_tls_fail(http, what, http->endpoint);
        }
        return TN_TLS_FAILED;
    }
    }
}

static enum tn__http_tls_want leave_openssl(struct tn__http *http, SSL *session, int result,
                                            const char *what)
{
    enum tn__http_tls_want next = result == 1 ? TN_TLS_DONE : want(http, session, result, what);
    tn__openssl_leave();
    return next;
}

enum tn__http_tls_want tn__http_tls_greet(struct tn__connection *connection, struct tn__http *http)
{
    SSL *session = connection->session;
    if (!tn__http_tls_enter(http)) {
        return TN_TLS_FAILED;
    }
    return leave_openssl(http, session, SSL_connect(session), "no secure connection to");
}

enum tn__http_tls_want tn__http_tls_read(struct tn__http *http, char *bytes, size_t size,
                                         size_t *count)
{
    SSL *session = http->connection->session;
    if (!tn__http_tls_enter(http)) {
        return TN_TLS_FAILED;
    }
    return leave_openssl(http, session, SSL_read_ex(session, bytes, size, count),
                         "reading fails from");
}

enum tn__http_tls_want tn__http_tls_write(struct tn__http *http, const char *bytes, size_t length,
                                          size_t *count)
{
    SSL *session = http->connection->session;
    if (!tn__http_tls_enter(http)) {
        return TN_TLS_FAILED;
    }
    return leave_openssl(http, session, SSL_write_ex(session, bytes, length, count),
                         "writing fails to");
}

void tn__http_tls_end(struct tn__connection *connection)
{
    if (connection->session != NULL && tn__openssl_try_enter()) {
        SSL_shutdown(connection->session); /* sends the end of TLS if the socket takes it at once */
        SSL_free(connection->session);
        ERR_clear_error(); /* the thread may be the program's, which has its own use of OpenSSL */
        tn__openssl_leave();
        connection->session = NULL;
    }
}
