#define _GNU_SOURCE
#include "server/api/v3/etcd_token.h"

#include <string.h>
#include <strings.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/net/openssl_guard.h"

#define HEAD_BYTES 16U /* end and since */
#define BYTES_MAX (TN_ETCD_CODE_BYTES + HEAD_BYTES + TN_KV_USER_BYTES_MAX)

static bool make_code(const struct tn__etcd_token *token, const uint8_t secret[TN_KV_SECRET_BYTES],
                      uint8_t code[TN_ETCD_CODE_BYTES])
{
    TN_OPENSSL_GUARD();
    uint8_t signed_bytes[HEAD_BYTES + TN_KV_USER_BYTES_MAX];
    unsigned length = 0;
    tn__put_u64(signed_bytes, token->end);
    tn__put_u64(signed_bytes + 8, token->since);
    memcpy(signed_bytes + HEAD_BYTES, token->user, token->user_bytes);
    return HMAC(EVP_sha256(), secret, TN_KV_SECRET_BYTES, signed_bytes,
                HEAD_BYTES + token->user_bytes, code, &length) != NULL &&
           length == TN_ETCD_CODE_BYTES;
}

bool tn__etcd_token_write(struct tn__etcd_token *token, const uint8_t secret[TN_KV_SECRET_BYTES],
                          char text[TN_ETCD_TOKEN_BYTES_MAX + 1])
{
    uint8_t bytes[BYTES_MAX];
    tn_assert(token->user_bytes <= TN_KV_USER_BYTES_MAX);
    if (!make_code(token, secret, token->code)) {
        return false;
    }
    memcpy(bytes, token->code, TN_ETCD_CODE_BYTES);
    tn__put_u64(bytes + TN_ETCD_CODE_BYTES, token->end);
    tn__put_u64(bytes + TN_ETCD_CODE_BYTES + 8, token->since);
    memcpy(bytes + TN_ETCD_CODE_BYTES + HEAD_BYTES, token->user, token->user_bytes);
    *tn__base64_encode(bytes, TN_ETCD_CODE_BYTES + HEAD_BYTES + token->user_bytes, text) = '\0';
    return true;
}

bool tn__etcd_token_read(const char *text, struct tn__etcd_token *token)
{
    static const char scheme[] = "Bearer ";
    uint8_t bytes[BYTES_MAX + 3];
    size_t count;
    text += strncasecmp(text, scheme, sizeof(scheme) - 1) == 0 ? sizeof(scheme) - 1 : 0;
    size_t length = strlen(text);
    if (length > TN_ETCD_TOKEN_BYTES_MAX || !tn__base64_decode(text, length, bytes, &count) ||
        count <= TN_ETCD_CODE_BYTES + HEAD_BYTES || count > BYTES_MAX) {
        return false;
    }
    *token = (struct tn__etcd_token){
        .end = tn__get_u64(bytes + TN_ETCD_CODE_BYTES),
        .since = tn__get_u64(bytes + TN_ETCD_CODE_BYTES + 8),
        .user_bytes = (uint32_t)count - TN_ETCD_CODE_BYTES - HEAD_BYTES,
    };
    memcpy(token->code, bytes, TN_ETCD_CODE_BYTES);
    memcpy(token->user, bytes + TN_ETCD_CODE_BYTES + HEAD_BYTES, token->user_bytes);
    return true;
}

bool tn__etcd_token_is_own(const struct tn__etcd_token *token,
                           const uint8_t secret[TN_KV_SECRET_BYTES])
{
    uint8_t code[TN_ETCD_CODE_BYTES];
    return make_code(token, secret, code) && CRYPTO_memcmp(code, token->code, sizeof(code)) == 0;
}

bool tn__etcd_token_use(struct tn__etcd_token_uses *uses, const struct tn__etcd_token *token,
                        uint64_t now, uint64_t lasts)
{
    uint64_t name = tn__get_u64(token->code);
    uint64_t *known = &uses->places[name % TN_ETCD_TOKEN_USES].token;
    uint64_t *at = &uses->places[name % TN_ETCD_TOKEN_USES].at;
    uint64_t *end = &uses->places[name % TN_ETCD_TOKEN_USES].end;
    bool is_recent = *at + lasts > now;
    if (token->end <= now && !(*known == name && is_recent)) {
        return false;
    }
    if (*known == name || !is_recent || *end > now) {
        *known = name;
        *at = now;
        *end = token->end;
    }
    return true;
}
