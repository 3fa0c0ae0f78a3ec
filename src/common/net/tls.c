/* Sessions: TLS over the caller's buffers (tls_wire.h). See tls.h. */
#define _GNU_SOURCE
#include "common/net/tls_internal.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/net/tls_dates.h"
#include "common/net/tls_trust.h"
#include "common/net/openssl_guard.h"

#define RECORD_BYTES 16384U    /* of plain text */
#define RECORD_EXTRA_BYTES 32U /* header and tag, with the usual ciphers */

static bool prepare_dial(struct tn__tls *tls, const char *host)
{
    return tn__tls_context_prefers_derived(tls->context) || !tls->context->has_files
               ? tn__tls_derived_dial(tls)
               : tn__tls_expect_host(tls->ssl, host);
}

struct tn__tls *tn__tls_open(struct tn__tls_context *context, const char *host,
                             struct tn__buffer *output)
{
    TN_OPENSSL_GUARD();
    tn_assert(context != NULL);
    struct tn__tls *tls = calloc(1, sizeof(*tls));
    if (tls == NULL) {
        return NULL;
    }
    tls->context = context;
    tls->edition = context->edition;
    tls->ssl = SSL_new(context->ssl);
    if (tls->ssl == NULL || !tn__tls_wire_attach(&tls->wire, tls->ssl, output) ||
        (host != NULL && !prepare_dial(tls, host))) {
        tn__tls_close(tls);
        return NULL;
    }
    SSL_set_hostflags(tls->ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    SSL_set_app_data(tls->ssl, tls);
    if (host != NULL) {
        SSL_set_connect_state(tls->ssl);
    } else {
        SSL_set_accept_state(tls->ssl);
    }
    return tls;
}

void tn__tls_close(struct tn__tls *tls)
{
    TN_OPENSSL_GUARD();
    if (tls != NULL) {
        SSL_free(tls->ssl);
        tn__tls_wire_free(&tls->wire);
        X509_free(tls->refused);
        free(tls);
    }
}

bool tn__tls_ready(const struct tn__tls *tls)
{
    return SSL_is_init_finished(tls->ssl) == 1;
}

/* What went wrong. The verdict on a certificate is more exact than OpenSSL's queue. */
static int refuse_session(struct tn__tls *tls, char *why, size_t why_size)
{
    if (tls->wire.lacks_memory) {
        snprintf(why, why_size, "no memory for what is to be sent");
        return TN_ERROR_NO_MEMORY;
    }
    const struct tn__tls_owners owners = {"this member",
                                          tls->context->serves_clients ? "the client" : "the peer"};
    char advice[256];
    struct tn__text text;
    tn__text_init(&text, advice, sizeof(advice));
    int code = ERR_GET_REASON(ERR_peek_error());
    bool is_explained = tn__tls_derived_explain(&text, tls, code);
    tls->failed_by_date = is_explained
                              ? SSL_get_verify_result(tls->ssl) == X509_V_ERR_CERT_HAS_EXPIRED
                              : tn__tls_add_dates(&text, tls->ssl, code, &owners);
    if (is_explained && code == SSL_R_HTTP_REQUEST) {
        tn__tls_derived_answer_http(tls);
    }
    char reason[120];
    tn__tls_cause(reason, sizeof(reason));
    if (why != NULL && why_size > 0) {
        if (is_explained || tls->failed_by_date) {
            snprintf(why, why_size, "TLS: %s", advice);
        } else if (tls->refused != NULL) {
            char names[90];
            tn__tls_names_of(tls->refused, names, sizeof(names));
            snprintf(why, why_size, "TLS: the certificate of %s is refused: %s", names,
                     X509_verify_cert_error_string(SSL_get_verify_result(tls->ssl)));
        } else {
            snprintf(why, why_size, "TLS: %s", reason);
        }
    }
    return TN_ERROR_TLS;
}

bool tn__tls_failed_by_date(const struct tn__tls *tls)
{
    return tls != NULL && tls->failed_by_date;
}

int tn__tls_greet(struct tn__tls *tls, char *why, size_t why_size)
{
    TN_OPENSSL_GUARD();
    if (tn__tls_ready(tls)) {
        return 0;
    }
    ERR_clear_error();
    int done = SSL_do_handshake(tls->ssl);
    tls->is_established = done == 1;
    if (done == 1 || SSL_get_error(tls->ssl, done) == SSL_ERROR_WANT_READ) {
        return 0;
    }
    return refuse_session(tls, why, why_size);
}

int tn__tls_feed(struct tn__tls *tls, const uint8_t *bytes, size_t length)
{
    return tn__tls_wire_lend(&tls->wire, bytes, length) ? 0 : TN_ERROR_NO_MEMORY;
}

int tn__tls_keep_input(struct tn__tls *tls)
{
    return tn__tls_wire_keep(&tls->wire) ? 0 : TN_ERROR_NO_MEMORY;
}

/* Was the other side's certificate revoked since the session began? Asked once for each reload. One
 * that has expired since, or whose authority was replaced, was good when the session began. */
static bool was_revoked(struct tn__tls *tls)
{
    if (tls->edition == tls->context->edition || !tn__tls_ready(tls)) {
        return false;
    }
    tls->edition = tls->context->edition;
    X509 *shown = SSL_get0_peer_certificate(tls->ssl);
    bool revoked = tn__tls_has_revoked(tls->context->lists, SSL_get0_verified_chain(tls->ssl)) ||
                   tn__tls_has_revoked(tls->context->lists, SSL_get_peer_cert_chain(tls->ssl));
    if (revoked && tls->refused == NULL && X509_up_ref(shown) == 1) {
        tls->refused = shown;
        SSL_set_verify_result(tls->ssl, X509_V_ERR_CERT_REVOKED);
    }
    return revoked;
}

int tn__tls_read(struct tn__tls *tls, uint8_t *bytes, size_t size, char *why, size_t why_size)
{
    TN_OPENSSL_GUARD();
    tn_assert(size > 0 && size <= INT_MAX);
    if (was_revoked(tls)) {
        return refuse_session(tls, why, why_size);
    }
    if (tls->wire.input.count == 0 && SSL_has_pending(tls->ssl) == 0) {
        return 0;
    }
    ERR_clear_error();
    int done = SSL_read(tls->ssl, bytes, (int)size);
    if (done > 0) {
        return done;
    }
    int error = SSL_get_error(tls->ssl, done);
    if (error == SSL_ERROR_WANT_READ) {
        return 0;
    }
    if (error == SSL_ERROR_ZERO_RETURN) {
        return TN_ERROR_CLOSED;
    }
    return refuse_session(tls, why, why_size);
}

int tn__tls_write(struct tn__tls *tls, const uint8_t *bytes, size_t length, char *why,
                  size_t why_size)
{
    TN_OPENSSL_GUARD();
    tn_assert(tn__tls_ready(tls));
    if (was_revoked(tls)) { /* a watcher only receives, so no read would notice it */
        return refuse_session(tls, why, why_size);
    }
    tn__tls_wire_reserve(&tls->wire, length + (length / RECORD_BYTES + 1) * RECORD_EXTRA_BYTES);
    size_t taken = 0;
    while (taken < length) {
        size_t part = length - taken < RECORD_BYTES ? length - taken : RECORD_BYTES;
        ERR_clear_error();
        int done = SSL_write(tls->ssl, bytes + taken, (int)part);
        if (done <= 0) {
            return refuse_session(tls, why, why_size);
        }
        taken += (size_t)done;
    }
    return 0;
}
