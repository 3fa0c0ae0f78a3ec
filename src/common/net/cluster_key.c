/* The cluster key's file and its tag. See cluster_key.h. */
#define _GNU_SOURCE
#include "common/net/cluster_key.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <tenure/error.h>

#include "common/base/bytes.h"
#include "common/net/openssl_guard.h"

/* ---- The file -------------------------------------------------------------------------------- */

__attribute__((format(printf, 4, 5))) static int refuse(char *why, size_t why_size,
                                                        const char *file, const char *format, ...)
{
    if (why != NULL && why_size > 0) {
        char reason[160];
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(reason, sizeof(reason), format, arguments);
        va_end(arguments);
        snprintf(why, why_size, "cluster key file %.80s: %s", file, reason);
    }
    return TN_ERROR_KEY;
}

/* The rule of ssh for private keys: only the owner may read the file. If another user owns it, such
 * as root for a service, its group may read it too. */
static bool others_may_read(const struct stat *status)
{
    mode_t forbidden = status->st_uid == geteuid() ? S_IRWXG | S_IRWXO : S_IRWXO;
    return (status->st_mode & forbidden) != 0;
}

/* One byte more than a key may have shows that the file is too long. */
static int read_all(int descriptor, uint8_t *bytes, size_t bytes_max, size_t *length)
{
    *length = 0;
    while (*length < bytes_max) {
        ssize_t got = read(descriptor, bytes + *length, bytes_max - *length);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got <= 0) {
            return got < 0 ? errno : 0;
        }
        *length += (size_t)got;
    }
    return 0;
}

static int take(struct tn__cluster_key *key, const char *file, int descriptor, char *why,
                size_t why_size)
{
    struct stat status;
    if (fstat(descriptor, &status) != 0) {
        return refuse(why, why_size, file, "%s", strerror(errno));
    }
    if (!S_ISREG(status.st_mode)) {
        return refuse(why, why_size, file, "this is not a regular file");
    }
    if (others_may_read(&status)) {
        return refuse(why, why_size, file,
                      "other users may read it (mode %03o). Give it the mode 600, by chmod on the "
                      "host or by a Secret's defaultMode",
                      (unsigned)(status.st_mode & 0777));
    }
    uint8_t bytes[TN_CLUSTER_KEY_BYTES_MAX + 1];
    size_t length = 0;
    int error = read_all(descriptor, bytes, sizeof(bytes), &length);
    while (length > 0 && (bytes[length - 1] == '\n' || bytes[length - 1] == '\r')) {
        length -= 1;
    }
    if (error == 0 && length >= TN_CLUSTER_KEY_BYTES_MIN && length <= TN_CLUSTER_KEY_BYTES_MAX) {
        memcpy(key->bytes, bytes, length);
        key->length = (uint32_t)length;
    }
    OPENSSL_cleanse(bytes, sizeof(bytes));
    if (error != 0) {
        return refuse(why, why_size, file, "%s", strerror(error));
    }
    if (key->length == 0) {
        return refuse(why, why_size, file,
                      "a key has %d to %d bytes, and this file has %s%zu. Copy the key again from "
                      "a member. A new cluster needs 64 random hexadecimal digits",
                      TN_CLUSTER_KEY_BYTES_MIN, TN_CLUSTER_KEY_BYTES_MAX,
                      length > TN_CLUSTER_KEY_BYTES_MAX ? "at least " : "", length);
    }
    return TN_OK;
}

int tn__cluster_key_read(struct tn__cluster_key *key, const char *file, char *why, size_t why_size)
{
    memset(key, 0, sizeof(*key));
    int descriptor = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a pipe must not block */
    if (descriptor < 0) {
        return refuse(why, why_size, file, "%s", strerror(errno));
    }
    int error = take(key, file, descriptor, why, why_size);
    close(descriptor);
    return error;
}

void tn__cluster_key_forget(struct tn__cluster_key *key)
{
    OPENSSL_cleanse(key, sizeof(*key));
}

/* ---- The tag --------------------------------------------------------------------------------- */

static bool add_to_tag(const uint8_t *key, size_t count, uint64_t *tag)
{
    static const uint8_t label[] = "tenure 1 tag";
    TN_OPENSSL_GUARD();
    uint8_t code[EVP_MAX_MD_SIZE];
    if (HMAC(EVP_sha256(), key, (int)count, label, sizeof(label), code, NULL) == NULL) {
        return false;
    }
    *tag += tn__get_u64(code);
    return true;
}

bool tn__cluster_key_tag(const struct tn__cluster_key *key, const struct tn__derived_keys *derived,
                         uint64_t *tag)
{
    *tag = 0;
    bool is_made = key->length == 0 || add_to_tag(key->bytes, key->length, tag);
    for (uint32_t i = 0; i < derived->count && is_made; i++) {
        is_made = add_to_tag(derived->secrets[i], sizeof(derived->secrets[i]), tag);
    }
    return is_made;
}
