/* Messages about certificates that have expired or are not valid yet.
 *
 * OpenSSL reports only that some certificate of a chain is out of date, and the refused side gets
 * only an alert. These functions find that certificate, and report its owner and its date. */
#ifndef TN_NET_TLS_DATES_H
#define TN_NET_TLS_DATES_H

#include <openssl/types.h>

#include "common/base/text.h"
#include "common/net/tls.h"

/* The owners of the two certificates of a session, such as "this member" and "the client". */
struct tn__tls_owners {
    const char *own;
    const char *other;
};

/* Append `time` to `text`, in the format "2030-01-31 12:00:00 UTC". */
void tn__tls_add_date(struct tn__text *text, const ASN1_TIME *time);

/*
 * If the certificate of `context` or of one of its CAs has expired or is not valid yet, describe
 * that in `text` and return true.
 */
bool tn__tls_add_own_dates(struct tn__text *text, SSL_CTX *context, const char *owner);

/*
 * Count the certificates of `context` that expire within TN_TLS_EXPIRY_DAYS: its own, its
 * intermediate CAs and the trusted CAs. A CA with a renewed copy in its file does not count. With
 * a `text`, also describe each, and name its file.
 */
uint32_t tn__tls_add_expiring(struct tn__text *text, SSL_CTX *context,
                              const struct tn__tls_files *files);

/*
 * If `session` has failed because of a certificate's validity dates, describe that in `text` and
 * return true. `reason` is OpenSSL's reason code for the failure.
 */
bool tn__tls_add_dates(struct tn__text *text, const SSL *session, int reason,
                       const struct tn__tls_owners *owners);

/* Make error messages call the other side of this context's sessions a client, not a peer. */
void tn__tls_context_serve_clients(struct tn__tls_context *context);

/* Has this session failed because of a certificate's dates? */
bool tn__tls_failed_by_date(const struct tn__tls *tls);

#endif
