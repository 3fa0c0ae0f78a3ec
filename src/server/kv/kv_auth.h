/* Users, their roles, and what the roles allow: a part of the store's state.
 *
 * Each command reads it, and it seldom changes. So it is one message. A change alters the state
 * in memory, and then the message (kv_auth_message.c). A checkpoint has the same bytes.
 *
 * Invariants, between two commands:
 *  inv.K5  Users and roles are in the order of their names, and each name is there once. The same
 *          holds for the roles of a user.
 *  inv.K6  While authentication is on, the user "root" has the role "root". */
#ifndef TN_KV_KV_AUTH_H
#define TN_KV_KV_AUTH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/node_base/arena.h"
#include "common/base/buffer.h"
#include "common/base/span.h"
#include "server/etcd/errors.h"
#include "server/etcd/messages.h"

/* Of the whole message, as a backup has it. A change may take a few milliseconds. */
#define TN_KV_AUTH_BYTES_MAX ((size_t)1 << 20)
#define TN_KV_SECRET_TAG_BYTES_MAX 11U /* that a checkpoint has in addition */

/* A permission of a role: for the keys [key, end). */
struct tn__kv_grant {
    struct tn__span key;
    struct tn__span range_end; /* as it was granted */
    uint32_t type;             /* enum tn__etcd_permission_type */
    struct tn__span end;       /* made of the above; none: all keys from `key` on */
};

struct tn__kv_role {
    struct tn__span name;
    TN__ETCD_LIST(struct tn__kv_grant) grants; /* by key, then by range_end */
};

struct tn__kv_user {
    struct tn__span name;
    struct tn__span hash; /* of the password; none: it has no password */
    uint64_t since;       /* `changes` when the password was set */
    TN__ETCD_LIST(struct tn__span) roles;
};

/* A quota: see kv_client_quotas.h. */
struct tn__kv_limit {
    struct tn__span name; /* a prefix, or a user */
    uint64_t limit;       /* bytes, or leases; at least 1 */
};

struct tn__kv_limits {
    struct tn__kv_limit *at; /* by name */
    size_t count;
};

struct tn__kv_auth_state {
    bool enabled;
    uint64_t changes;       /* so many there were. The auth revision of etcd is one more */
    struct tn__span secret; /* these two: kv_secret.h */
    uint64_t secret_tag;
    TN__ETCD_LIST(struct tn__kv_user) users;
    TN__ETCD_LIST(struct tn__kv_role) roles;
    struct tn__kv_limits prefix_limits;
    struct tn__kv_limits lease_limits;
    TN__ETCD_LIST(struct tn__kv_holder) holders; /* kv_certificates.h */
};

struct tn__kv_auth {
    struct tn__kv_auth_state state; /* it points into `arena` */
    struct tn__span bytes;          /* of memory that is its own */
    struct tn__arena arena;
    /* Where each record begins in `bytes`, and where the last one ends. Empty after loading. */
    TN__ETCD_LIST(uint32_t) offsets;
    size_t fresh_arena_bytes; /* the arena's size after the message was written anew */
    uint32_t hash;            /* valid if `has_hash`: use tn__kv_auth_hash() */
    bool has_hash;
};

void tn__kv_auth_init(struct tn__kv_auth *auth, const struct tn__memory *memory);
void tn__kv_auth_clear(struct tn__kv_auth *auth);

/* Take a state from a copy of its bytes. Errors: TN_ERROR_DAMAGED (they are none),
 * TN_ERROR_VERSION (it has an unknown field). */
int tn__kv_auth_load(struct tn__kv_auth *auth, struct tn__span bytes);

/* The state was altered: write it anew. TOO_LARGE: it has become too long, and the former one
 * stays. */
enum tn__etcd_error tn__kv_auth_write_anew(struct tn__kv_auth *auth);

/* The lists of the state. Each bit is the list's field number in the message. */
#define TN_KV_LIST_USERS (1U << 4)
#define TN_KV_LIST_ROLES (1U << 5)
#define TN_KV_LIST_HOLDERS (1U << 10)
#define TN_KV_LIST_PREFIX_LIMITS (1U << 20)
#define TN_KV_LIST_LEASE_LIMITS (1U << 21)

/* As tn__kv_auth_write_anew(), if only `changes` and the entries with this name in these lists were
 * added, altered or removed. */
enum tn__etcd_error tn__kv_auth_write_entries(struct tn__kv_auth *auth, uint32_t lists,
                                              struct tn__span name);

/* The same for only the certificate at a place in a user's list. `added` NULL: it was removed. */
struct tn__kv_certificate;
enum tn__etcd_error tn__kv_auth_write_certificate(struct tn__kv_auth *auth, struct tn__span user,
                                                  size_t place, struct tn__kv_certificate *added);

/* The hash of the bytes [with the lock]; 0: there never was a change. */
uint32_t tn__kv_auth_hash(struct tn__kv_auth *auth);

/* The fields of the state from this number on are its *extras*: what etcd's users and roles have no
 * place for. A snapshot has them as a message of their own. */
#define TN_KV_AUTH_EXTRAS_FIRST 10U

/* The extras of a state as a message, in the arena. */
struct tn__span tn__kv_auth_extras(const struct tn__kv_auth_state *state, struct tn__arena *arena);

/* Read such a message into a state that has no extras, in place. Records of users that it lacks are
 * dropped. The bytes must stay until it is written anew. Errors: as tn__kv_auth_load(). */
int tn__kv_auth_add_extras(struct tn__kv_auth *auth, struct tn__span extras);

/* NULL: there is none of this name. */
const struct tn__kv_user *tn__kv_auth_user(const struct tn__kv_auth_state *state,
                                           struct tn__span name);
const struct tn__kv_role *tn__kv_auth_role(const struct tn__kv_auth_state *state,
                                           struct tn__span name);

bool tn__kv_has_role(const struct tn__kv_user *user, struct tn__span role);

/* The user, and the role, that may do everything. */
extern const struct tn__span tn__kv_root;

#endif
