/* The codes are made by HMAC-SHA-256 of OpenSSL. See key_proof.h. */
#define _GNU_SOURCE
#include "node/net/key_proof.h"

#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/net/openssl_guard.h"

bool tn__cluster_key_nonce(uint8_t nonce[TN_PROOF_NONCE_BYTES])
{
    TN_OPENSSL_GUARD();
    return RAND_bytes(nonce, TN_PROOF_NONCE_BYTES) == 1;
}

bool tn__cluster_key_code(const struct tn__cluster_key *key, enum tn__key_side side,
                          const uint8_t dial_nonce[TN_PROOF_NONCE_BYTES],
                          const uint8_t accept_nonce[TN_PROOF_NONCE_BYTES],
                          uint8_t code[TN_PROOF_CODE_BYTES])
{
    static const char labels[2][16] = {"tenure 1 accept", "tenure 1 dial"};
    TN_OPENSSL_GUARD();
    tn_assert(key->length >= TN_CLUSTER_KEY_BYTES_MIN && key->length <= TN_CLUSTER_KEY_BYTES_MAX);
    uint8_t text[sizeof(labels[0]) + 2 * TN_PROOF_NONCE_BYTES];
    memcpy(text, labels[side], sizeof(labels[0]));
    memcpy(text + sizeof(labels[0]), dial_nonce, TN_PROOF_NONCE_BYTES);
    memcpy(text + sizeof(labels[0]) + TN_PROOF_NONCE_BYTES, accept_nonce, TN_PROOF_NONCE_BYTES);
    unsigned length = 0;
    return HMAC(EVP_sha256(), key->bytes, (int)key->length, text, sizeof(text), code, &length) !=
               NULL &&
           length == TN_PROOF_CODE_BYTES;
}

bool tn__cluster_key_proves(const struct tn__cluster_key *key, enum tn__key_side side,
                            const uint8_t dial_nonce[TN_PROOF_NONCE_BYTES],
                            const uint8_t accept_nonce[TN_PROOF_NONCE_BYTES],
                            const uint8_t code[TN_PROOF_CODE_BYTES])
{
    uint8_t right[TN_PROOF_CODE_BYTES];
    return tn__cluster_key_code(key, side, dial_nonce, accept_nonce, right) &&
           CRYPTO_memcmp(right, code, sizeof(right)) == 0;
}

bool tn__cluster_key_report(const struct tn__cluster_key *key,
                            const uint8_t nonce[TN_REPORT_CODE_BYTES], uint32_t step,
                            uint64_t restart_word, uint8_t code[TN_REPORT_CODE_BYTES])
{
    static const char label[16] = "tenure 1 report";
    TN_OPENSSL_GUARD();
    uint8_t text[sizeof(label) + 12 + TN_CLUSTER_KEY_BYTES_MAX];
    memcpy(text, label, sizeof(label));
    tn__put_u32(text + sizeof(label), step);
    tn__put_u64(text + sizeof(label) + 4, restart_word);
    memcpy(text + sizeof(label) + 12, key->bytes, key->length);
    unsigned length = 0;
    bool done = HMAC(EVP_sha256(), nonce, TN_REPORT_CODE_BYTES, text,
                     sizeof(label) + 12 + key->length, code, &length) != NULL;
    OPENSSL_cleanse(text, sizeof(text));
    return done && length == TN_REPORT_CODE_BYTES;
}
