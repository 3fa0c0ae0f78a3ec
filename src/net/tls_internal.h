/* The inside of tls.h, for these files only:
 *
 *   tls_context.c      loads and reloads the certificate files of one port
 *   tls_trust.c        which certificates are accepted
 *   tls_names.c        the names in a certificate
 *   tls_dates.c        messages about certificates that are out of date
 *   tls_own.c          a certificate that a node makes for itself
 *   tls.c              sessions
 *
 * The error queue of OpenSSL belongs to the thread, so it is emptied before each call that may fail
 * and read right after it. */
#ifndef TN_NET_TLS_INTERNAL_H
#define TN_NET_TLS_INTERNAL_H

#include <openssl/ssl.h>

#include "net/tls.h"
#include "net/tls_wire.h"

struct tn__tls_context {
    SSL_CTX *ssl;
    STACK_OF(X509_CRL) * lists; /* certificate revocation lists; NULL: none */
    uint32_t edition;           /* generation: how often the files were reloaded */
    bool key_is_open;           /* every user of this machine has access to the key's file */
    bool serves_clients;        /* the other side is a client, not a member */
};

struct tn__tls {
    const struct tn__tls_context *context;
    /* The context's reload count when this session was last checked for revocation. */
    uint32_t edition;
    SSL *ssl;
    struct tn__tls_wire wire;
    X509 *refused; /* the other side's certificate, if it was refused; else NULL */
    bool failed_by_date;
};

/* Write the first error in OpenSSL's error queue as text. */
void tn__tls_cause(char *text, size_t text_size);

/* OpenSSL's callback that verifies the peer's certificate chain. */
int tn__tls_verify(X509_STORE_CTX *chain, void *unused);

/* Write all names in a certificate, in the format of tn__tls_names(). */
void tn__tls_names_of(const X509 *certificate, char *text, size_t text_size);

#endif
