/* Tokens: what a client sends instead of its password.
 *
 * A token names its user and its end, and has a code that only members can make. They make it with
 * the secret of the store. So each member knows the tokens of all others, and a login writes
 * nothing to the log. A token also ends when its user gets another password or is deleted: `since`
 * shows that.
 *
 *     base64 of:  code, 32 bytes | end, 8 | since, 8 | user
 *
 * The code is HMAC-SHA-256 of all that follows it.
 *
 * As with etcd, a token does not end while it is used. Each member remembers when it has last seen
 * a token, for as many as its table holds. So a client that stays with one member logs in once.
 * tenure's own clients also take fresh tokens from answers (server/service/etcd_auth.c). */
#ifndef TN_API_ETCD_TOKEN_H
#define TN_API_ETCD_TOKEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "server/service/service.h"

#define TN_ETCD_TOKEN_USES 1024U

/* When tokens were last seen. Two tokens with the same place push each other out. But a token
 * that is valid only by its place keeps it. */
struct tn__etcd_token_uses {
    struct {
        uint64_t token; /* the first bytes of its code */
        uint64_t at;    /* seconds since 1970 */
        uint64_t end;   /* of that token */
    } places[TN_ETCD_TOKEN_USES];
};

/* Is it not over yet, and used again by that? `lasts`: seconds from the last use. The code is
 * right. */
bool tn__etcd_token_use(struct tn__etcd_token_uses *uses, const struct tn__etcd_token *token,
                        uint64_t now, uint64_t lasts);

/* Make the code of a token whose other fields are set, and write all of it as a text. False:
 * OpenSSL has no memory. */
bool tn__etcd_token_write(struct tn__etcd_token *token, const uint8_t secret[TN_KV_SECRET_BYTES],
                          char text[TN_ETCD_TOKEN_BYTES_MAX + 1]);

/* Read a text, which may begin with "Bearer ". False: it is no token. Its code is not checked. */
bool tn__etcd_token_read(const char *text, struct tn__etcd_token *token);

/* Was the code made with this secret? */
bool tn__etcd_token_is_own(const struct tn__etcd_token *token,
                           const uint8_t secret[TN_KV_SECRET_BYTES]);

#endif
