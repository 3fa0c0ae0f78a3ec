/* The names in the other side's certificate. See tls.h. */
#define _GNU_SOURCE
#include "common/net/tls_internal.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include <openssl/x509v3.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/net/tls_trust.h"

/* Size limit of a name taken from a certificate: the maximum length of a DNS name. */
#define NAME_BYTES_MAX 255

/*
 * Copy a certificate's name as UTF-8. A name with a zero byte is ignored, because "ops\0more" would
 * pass for "ops". So is a name that callers would have to truncate.
 */
static void take_name(const ASN1_STRING *name, char *text, size_t text_size)
{
    unsigned char *bytes = NULL;
    int length = ASN1_STRING_to_UTF8(&bytes, name);
    if (length > 0 && length <= NAME_BYTES_MAX && memchr(bytes, '\0', (size_t)length) == NULL) {
        snprintf(text, text_size, "%.*s", length, (const char *)bytes);
    }
    OPENSSL_free(bytes);
}

static void first_dns_name(const X509 *certificate, char *text, size_t text_size)
{
    GENERAL_NAMES *list = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    /* `list` may be NULL: sk_GENERAL_NAME_num() then returns -1. */
    for (int i = 0; i < sk_GENERAL_NAME_num(list) && text[0] == '\0'; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(list, i);
        if (name->type == GEN_DNS) {
            take_name(name->d.dNSName, text, text_size);
        }
    }
    GENERAL_NAMES_free(list);
}

static void subject_of(const X509 *certificate, char *text, size_t text_size)
{
    text[0] = '\0';
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int common = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (common >= 0) {
        take_name(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, common)), text, text_size);
    } else {
        first_dns_name(certificate, text, text_size);
    }
}

/* The other side's certificate. NULL: it has shown none, or one whose names prove nothing. */
static X509 *checked_certificate(const struct tn__tls *tls)
{
    return tls->is_unchecked ? NULL : SSL_get0_peer_certificate(tls->ssl);
}

void tn__tls_subject(const struct tn__tls *tls, char *text, size_t text_size)
{
    tn_assert(text_size > 0);
    text[0] = '\0';
    X509 *certificate = checked_certificate(tls);
    if (certificate != NULL) {
        subject_of(certificate, text, text_size);
    }
}

void tn__tls_common_name(const struct tn__tls *tls, char *text, size_t text_size)
{
    tn_assert(text_size > 0);
    text[0] = '\0';
    const X509 *certificate = checked_certificate(tls);
    if (certificate == NULL) {
        return;
    }
    const X509_NAME *subject = X509_get_subject_name(certificate);
    for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;) {
        text[0] = '\0';
        take_name(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)), text, text_size);
    }
}

bool tn__tls_made_out_to(const struct tn__tls *tls, const char *host, const char *name)
{
    tn_assert(host[0] != '\0' || name[0] != '\0');
    X509 *certificate = checked_certificate(tls);
    if (certificate == NULL) {
        return false;
    }
    /* The caller passes an empty `host` to check the certificate against `name` only. */
    bool fits = host[0] != '\0' && tn__tls_is_for_host(certificate, host);
    if (!fits && name[0] != '\0' && name[0] != '.') {
        unsigned flags = X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT;
        fits = X509_check_host(certificate, name, 0, flags, NULL) == 1;
    }
    return fits;
}

/* Append one subject alternative name. Only DNS names and IP addresses are written. */
static bool add_alternative(struct tn__text *text, const GENERAL_NAME *name, const char *before)
{
    if (name->type == GEN_DNS) {
        tn__text_add(text, "%sDNS:%.*s", before, ASN1_STRING_length(name->d.dNSName),
                     (const char *)ASN1_STRING_get0_data(name->d.dNSName));
        return true;
    }
    int length = name->type == GEN_IPADD ? ASN1_STRING_length(name->d.iPAddress) : 0;
    if (length != 4 && length != 16) {
        return false;
    }
    char digits[INET6_ADDRSTRLEN];
    inet_ntop(length == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(name->d.iPAddress), digits,
              sizeof(digits));
    tn__text_add(text, "%sIP:%s", before, digits);
    return true;
}

void tn__tls_names_of(const X509 *certificate, char *text, size_t text_size)
{
    char subject[64];
    struct tn__text names;
    subject_of(certificate, subject, sizeof(subject));
    tn__text_init(&names, text, text_size);
    tn__text_add(&names, "%s", subject[0] != '\0' ? subject : "no common name");
    GENERAL_NAMES *list = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    const char *before = " (";
    /* `list` may be NULL: sk_GENERAL_NAME_num() then returns -1. */
    for (int i = 0; i < sk_GENERAL_NAME_num(list) && !names.cut; i++) {
        if (add_alternative(&names, sk_GENERAL_NAME_value(list, i), before)) {
            before = ", ";
        }
    }
    if (before[0] == ',') {
        tn__text_add(&names, ")");
    }
    for (char *c = text; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~') { /* untrusted names get logged: mask unprintable bytes */
            *c = '?';
        }
    }
    GENERAL_NAMES_free(list);
}

void tn__tls_names(const struct tn__tls *tls, char *text, size_t text_size)
{
    X509 *certificate = checked_certificate(tls);
    if (certificate == NULL) {
        snprintf(text, text_size, "nobody");
        return;
    }
    tn__tls_names_of(certificate, text, text_size);
}
