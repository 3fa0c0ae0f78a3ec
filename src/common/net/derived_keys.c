/* Reads the secrets from which certificates are derived. See derived_keys.h. */
#include "common/net/derived_keys.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <openssl/crypto.h>

#include <tenure/error.h>
#include <tenure/limits.h>

#include "common/base/text.h"
#include "common/net/cluster_key.h"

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

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

static uint32_t count_digits(const struct tn__cluster_key *key)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < key->length; i++) {
        count += OPENSSL_hexchar2int(key->bytes[i]) >= 0 ? 1 : 0;
    }
    return count;
}

/* Say why decode() has refused `key`, and what to do. The text shows no part of the key. */
static void explain_refusal(const struct tn__cluster_key *key, struct tn__text *why)
{
    static const char copy[] = "Copy the key again from a member, as a file";
    uint32_t digits = count_digits(key);
    uint32_t at = 0;
    while (at < key->length && OPENSSL_hexchar2int(key->bytes[at]) >= 0) {
        at++;
    }
    if (memcmp(key->bytes, "\xef\xbb\xbf", 3) == 0) {
        tn__text_add(why, "it begins with a byte order mark. Save it as plain ASCII");
    } else if (memcmp(key->bytes, "\xff\xfe", 2) == 0 || memcmp(key->bytes, "\xfe\xff", 2) == 0) {
        tn__text_add(why, "it is UTF-16, with a byte order mark. Save it as plain ASCII");
    } else if (at == key->length) {
        tn__text_add(why, "it has %u. %s", digits, copy);
    } else if (digits == 2 * TN_DERIVED_SECRET_BYTES && is_blank(key->bytes[at])) {
        bool ends_line = key->bytes[at] == '\r' || key->bytes[at] == '\n';
        tn__text_add(why, "it also has %s at byte %u. Remove all but the digits",
                     ends_line ? "a second line, after the line break" : "a blank", at + 1);
    } else if (digits >= 2 * TN_DERIVED_SECRET_BYTES - 2) {
        tn__text_add(why, "byte %u is no such digit. %s", at + 1, copy);
    } else {
        tn__text_add(why, "it has other text. A running cluster keeps such a key, and gets a new "
                          "one as --second-key-file");
    }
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
        char bytes[TN_WHY_BYTES_MAX + 1];
        struct tn__text text;
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__text_add(&text, "key file %.80s: derived certificates need 64 hexadecimal digits, but ",
                     file);
        explain_refusal(&key, &text);
        snprintf(why, why != NULL ? why_size : 0, "%s", bytes);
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
