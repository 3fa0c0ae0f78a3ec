/* Reads the secrets from which certificates are derived. See derived_keys.h. */
#include "net/derived_keys.h"

#include <stdio.h>
#include <sys/stat.h>

#include <openssl/crypto.h>

#include "net/cluster_key.h"

static bool decode(const struct tn__cluster_key *key, uint8_t secret[TN_DERIVED_SECRET_BYTES])
{
    if (key->length != 2 * TN_DERIVED_SECRET_BYTES) {
        return false;
    }
    for (size_t i = 0; i < TN_DERIVED_SECRET_BYTES; i++) {
        int high = OPENSSL_hexchar2int(key->bytes[2 * i]);
        int low = OPENSSL_hexchar2int(key->bytes[2 * i + 1]);
        if (high < 0 || low < 0) {
            return false;
        }
        secret[i] = (uint8_t)(high * 16 + low);
    }
    return true;
}

/* Append the key of `file`. A passphrase is never used, because a certificate lets its reader test
 * guesses of the secret. It is an error, unless `may_skip`. */
static int add_key(struct tn__derived_keys *keys, const char *file, bool may_skip, char *why,
                   size_t why_size)
{
    struct tn__cluster_key key;
    int error = tn__cluster_key_read(&key, file, why, why_size);
    if (error == 0 && decode(&key, keys->secrets[keys->count])) {
        keys->count += 1;
    } else if (error == 0 && !may_skip) {
        snprintf(why, why != NULL ? why_size : 0,
                 "key file %.80s: derived certificates need 64 hexadecimal digits (openssl rand "
                 "-hex 32). A running cluster keeps its old key, and gets the new one as "
                 "--second-key-file",
                 file);
        error = TN_ERROR_KEY;
    }
    tn__cluster_key_forget(&key);
    return error;
}

static bool is_given(const char *file)
{
    struct stat status;
    return file != NULL && file[0] != '\0' && (stat(file, &status) != 0 || status.st_size > 0);
}

int tn__derived_keys_read(struct tn__derived_keys *keys, const char *file, const char *second_file,
                          char *why, size_t why_size)
{
    keys->count = 0;
    int error = add_key(keys, file, false, why, why_size);
    return error == 0 && is_given(second_file) ? add_key(keys, second_file, false, why, why_size)
                                               : error;
}

int tn__derived_keys_read_moving(struct tn__derived_keys *keys, const char *file,
                                 const char *second_file, char *why, size_t why_size)
{
    if (file == NULL || file[0] == '\0') {
        return tn__derived_keys_read(keys, second_file, NULL, why, why_size);
    }
    keys->count = 0;
    bool has_second = is_given(second_file);
    int error = add_key(keys, file, has_second, why, why_size);
    return error == 0 && has_second ? add_key(keys, second_file, false, why, why_size) : error;
}

void tn__derived_keys_forget(struct tn__derived_keys *keys)
{
    OPENSSL_cleanse(keys, sizeof(*keys));
}
