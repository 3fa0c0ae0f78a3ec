/* See tool_replaced.h. */
#define _GNU_SOURCE
#define OPENSSL_API_COMPAT 30000 /* OpenSSL 4 deprecates functions that this file uses */
#include "cmd/tenure/access/tool_replaced.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>

#include "cmd/tenure/access/tool_records.h"

/* The directory may be another account's, so no link is followed, and no pipe is waited for. */
static X509 *read_certificate(const char *path)
{
    char text[8192];
    int file = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0) {
        return NULL;
    }
    struct stat status;
    bool is_regular = fstat(file, &status) == 0 && S_ISREG(status.st_mode);
    ssize_t count = is_regular ? read(file, text, sizeof(text)) : 0;
    (void)close(file);
    BIO *buffer = count > 0 ? BIO_new_mem_buf(text, (int)count) : NULL;
    char no_password[] = ""; /* with NULL, OpenSSL may ask at the terminal */
    X509 *certificate = buffer != NULL ? PEM_read_bio_X509(buffer, NULL, NULL, no_password) : NULL;
    BIO_free(buffer);
    return certificate;
}

struct tn__replaced tn__replaced_read(const char *directory, const char *name)
{
    struct tn__replaced replaced = {0};
    char path[PATH_MAX + NAME_MAX + 1];
    (void)snprintf(path, sizeof(path), "%s/%s", directory, name);
    X509 *certificate = read_certificate(path);
    if (certificate != NULL && tn__derived_claims_role(certificate, TN_DERIVED_CLIENTS) &&
        X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, replaced.user,
                                  sizeof(replaced.user)) > 0) {
        replaced.id = tn__derived_terms_of(certificate).id;
    }
    X509_free(certificate);
    ERR_clear_error();
    return replaced;
}

void tn__replaced_report(const struct tn__replaced *replaced, const char *directory)
{
    if (replaced->user[0] == '\0') {
        return;
    }
    tn__cmd_print(stderr,
                  "tenure: the certificate and key of %s in %s were replaced. That revokes "
                  "nothing: a copy stays valid. ",
                  replaced->user, directory);
    const struct tn__record_id id = tn__record_id_of(replaced->id);
    if (strcmp(replaced->user, "root") == 0) {
        tn__cmd_print(stderr, "Only a new cluster key ends it\n");
    } else if (replaced->id != 0) {
        tn__cmd_print(stderr, "To revoke the old certificate: tenure cert --revoke %s\n", id.text);
    } else {
        tn__cmd_print(stderr,
                      "To revoke all of that user without an id: tenure cert %s --revoke %s\n",
                      replaced->user, id.text);
    }
}
