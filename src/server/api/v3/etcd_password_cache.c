/* See etcd_password_cache.h. The cache is set-associative: an entry's first bytes select its
 * set. */
#include "server/api/v3/etcd_password_cache.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "server/kv/kv.h"
#include "common/os/entropy.h"
#include "server/service/service.h"
#include "common/net/openssl_guard.h"

#define MAC_BYTES 32U

/* 1 MiB, with about twice as many entries as a store can have users with a password. */
#define SETS_COUNT 4096U
#define SET_ENTRIES 8U

struct tn__password_cache {
    uint8_t key[MAC_BYTES];
    uint8_t sets[SETS_COUNT][SET_ENTRIES][MAC_BYTES]; /* the newest entry first; unused: zeros */
};

struct tn__password_cache *tn__password_cache_new(void)
{
    struct tn__password_cache *cache = calloc(1, sizeof(*cache));
    if (cache != NULL && tn__entropy_draw(cache->key, sizeof(cache->key)) != 0) {
        free(cache);
        return NULL;
    }
    return cache;
}

void tn__password_cache_free(struct tn__password_cache *cache)
{
    if (cache != NULL) {
        OPENSSL_cleanse(cache->key, sizeof(cache->key));
    }
    free(cache);
}

/* Both texts are padded with zeros, so the HMAC's time does not depend on their lengths. */
static bool compute_mac(const struct tn__password_cache *cache, const char *hash,
                        const char *password, uint8_t mac[MAC_BYTES])
{
    TN_OPENSSL_GUARD();
    struct {
        char hash[TN_KV_HASH_BYTES_MAX + 1];
        char password[TN_PASSWORD_BYTES_MAX + 1];
    } input = {0};
    tn_assert(strlen(hash) < sizeof(input.hash) && strlen(password) < sizeof(input.password));
    memcpy(input.hash, hash, strlen(hash) + 1);
    memcpy(input.password, password, strlen(password) + 1);
    bool is_done = HMAC(EVP_sha256(), cache->key, sizeof(cache->key), (const uint8_t *)&input,
                        sizeof(input), mac, NULL) != NULL;
    OPENSSL_cleanse(&input, sizeof(input));
    return is_done;
}

bool tn__password_cache_has(const struct tn__password_cache *cache, const char *hash,
                            const char *password)
{
    uint8_t mac[MAC_BYTES];
    if (cache == NULL || !compute_mac(cache, hash, password, mac)) {
        return false;
    }
    uint32_t set = tn__get_u32(mac) % SETS_COUNT;
    uint32_t matches = 0;
    for (uint32_t i = 0; i < SET_ENTRIES; i++) {
        matches += CRYPTO_memcmp(cache->sets[set][i], mac, MAC_BYTES) == 0;
    }
    return matches > 0;
}

void tn__password_cache_add(struct tn__password_cache *cache, const char *hash,
                            const char *password)
{
    uint8_t mac[MAC_BYTES];
    if (cache != NULL && compute_mac(cache, hash, password, mac)) {
        uint8_t (*set)[MAC_BYTES] = cache->sets[tn__get_u32(mac) % SETS_COUNT];
        memmove(set + 1, set, (SET_ENTRIES - 1) * sizeof(set[0]));
        memcpy(set[0], mac, MAC_BYTES);
    }
}
