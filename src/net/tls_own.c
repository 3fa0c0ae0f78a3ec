/*
 * Self-signed certificates. They allow encryption, but authenticate the node only to a peer that
 * has a copy. See tn__tls_sign_own() in tls.h.
 */
#define _GNU_SOURCE
#include "net/tls_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <tenure/error.h>

#include "base/text.h"
#include "net/address.h"

#define SERIAL_BITS 127

/* The certificate is backdated by this much, for a client whose clock is behind. */
#define EARLY_S 3600L

static bool add_extension(X509 *certificate, int kind, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, NULL, kind, value);
    bool is_added = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return is_added;
}

static bool add_hosts(X509 *certificate, const char *addresses)
{
    char bytes[8192];
    struct tn__text names;
    tn__text_init(&names, bytes, sizeof(bytes));
    tn__text_add(&names, "DNS:localhost,IP:127.0.0.1,IP:::1");
    for (const char *at = addresses; *at != '\0'; at += strspn(at, ",")) {
        char one[TN_ADDRESS_BYTES_MAX + 1];
        struct tn__address address;
        size_t length = strcspn(at, ",");
        snprintf(one, sizeof(one), "%.*s", (int)length, at);
        at += length;
        if (tn__address_parse(&address, tn__address_cut_scheme(one), NULL, 0) == 0) {
            tn__text_add(&names, ",%s:%.*s", tn__address_is_numeric(&address) ? "IP" : "DNS",
                         (int)strcspn(address.host, "%"), address.host);
        }
    }
    return !names.cut && add_extension(certificate, NID_subject_alt_name, bytes);
}

/* The certificate has no common name, so it identifies no user if a client presents it. */
static bool sign(X509 *certificate, EVP_PKEY *key, const char *addresses, uint32_t years)
{
    X509_NAME *subject = X509_get_subject_name(certificate);
    BIGNUM *serial = BN_new();
    bool has_serial = serial != NULL &&
                      BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                      BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) != NULL;
    BN_free(serial);
    return has_serial && X509_set_version(certificate, X509_VERSION_3) == 1 &&
           X509_NAME_add_entry_by_txt(subject, "O", MBSTRING_ASC, (const uint8_t *)"tenure", -1, -1,
                                      0) == 1 &&
           X509_set_issuer_name(certificate, subject) == 1 &&
           X509_gmtime_adj(X509_getm_notBefore(certificate), -EARLY_S) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(certificate), (int)years * 365, 0, NULL) != NULL &&
           X509_set_pubkey(certificate, key) == 1 &&
           add_extension(certificate, NID_basic_constraints, "critical,CA:false") &&
           add_extension(certificate, NID_ext_key_usage, "serverAuth,clientAuth") &&
           add_hosts(certificate, addresses) && X509_sign(certificate, key, EVP_sha256()) > 0;
}

/*
 * Write the key, or the certificate if `key` is NULL. There is no fsync, because the next start
 * regenerates a file that a crash has truncated.
 */
static int write_file(const char *path, const EVP_PKEY *key, const X509 *certificate, char *why,
                      size_t why_size)
{
    /* Delete an old file, so that the new one gets the permissions below. If this fails, open()
     * reports why. */
    (void)unlink(path);
    int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, key != NULL ? 0600 : 0644);
    BIO *output = file >= 0 ? BIO_new_fd(file, BIO_NOCLOSE) : NULL;
    bool is_written =
        output != NULL &&
        (key != NULL ? PEM_write_bio_PrivateKey(output, key, NULL, NULL, 0, NULL, NULL)
                     : PEM_write_bio_X509(output, certificate)) == 1;
    if (!is_written && why != NULL && why_size > 0) {
        char reason[80];
        snprintf(why, why_size, "TLS: %.160s cannot be written: %s", path,
                 strerror_r(errno, reason, sizeof(reason)));
    }
    BIO_free(output);
    if (file >= 0) {
        close(file);
    }
    return is_written ? 0 : TN_ERROR_TLS;
}

int tn__tls_sign_own(const struct tn__tls_files *files, const char *addresses, uint32_t years,
                     char *why, size_t why_size)
{
    ERR_clear_error();
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = X509_new();
    int error = TN_ERROR_TLS;
    if (key != NULL && certificate != NULL && sign(certificate, key, addresses, years)) {
        error = write_file(files->key_file, key, NULL, why, why_size);
    } else if (why != NULL && why_size > 0) {
        char reason[120];
        tn__tls_cause(reason, sizeof(reason));
        snprintf(why, why_size, "TLS: no certificate can be made: %s", reason);
    }
    if (error == 0) {
        error = write_file(files->certificate_file, NULL, certificate, why, why_size);
    }
    X509_free(certificate);
    EVP_PKEY_free(key);
    return error;
}
