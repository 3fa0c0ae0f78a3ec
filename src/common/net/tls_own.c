/*
 * Self-signed certificates. They allow encryption, but authenticate the node only to a peer that
 * has a copy. See tn__tls_sign_own() in tls.h.
 */
#define _GNU_SOURCE
#include "common/net/tls_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <tenure/error.h>

#include "common/net/certificate.h"
#include "common/net/openssl_guard.h"

/* The certificate is backdated by this much, for a client whose clock is behind. */
#define EARLY_S 3600L

/* The certificate has no common name, so it identifies no user if a client presents it. */
static bool sign(X509 *certificate, EVP_PKEY *key, const char *addresses, uint32_t years)
{
    return X509_set_issuer_name(certificate, X509_get_subject_name(certificate)) == 1 &&
           X509_gmtime_adj(X509_getm_notBefore(certificate), -EARLY_S) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(certificate), (int)years * 365, 0, NULL) != NULL &&
           tn__certificate_extend(certificate, NULL, NID_basic_constraints, "critical,CA:false") &&
           tn__certificate_extend(certificate, NULL, NID_ext_key_usage, "serverAuth,clientAuth") &&
           tn__certificate_add_hosts(certificate, addresses) &&
           X509_sign(certificate, key, EVP_sha256()) > 0;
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
        snprintf(why, why_size, "TLS: %.160s cannot be written: %s", path, strerror(errno));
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
    TN_OPENSSL_GUARD();
    ERR_clear_error();
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = tn__certificate_new(key);
    int error = TN_ERROR_TLS;
    if (certificate != NULL && sign(certificate, key, addresses, years)) {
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
