/* The store as a database file of etcd (etcd/buckets.h), in both directions. With its SHA-256 such
 * a file is a *snapshot*.
 *
 * Keys with their revisions and history, the compacted revision, leases, users, roles and alarms
 * stay as they are. The file has no members, no tokens, and not the hash of the journal.
 *
 * One more bucket, "tenure", has what only tenure needs. etcd keeps that bucket unchanged in its
 * own later snapshots. So it has only what is harmless when it is stale.
 *
 * These functions take the lock by themselves. */
#ifndef TN_KV_KV_SNAPSHOT_H
#define TN_KV_KV_SNAPSHOT_H

#include "etcd/bolt.h"
#include "kv/kv.h"

#define TN_KV_BUCKET "tenure"
#define TN_KV_BUCKET_CEILING "ceiling" /* a number */
#define TN_KV_BUCKET_SALT "salt"

/* ---- Writing: kv_snapshot_write.c ------------------------------------------------------------ */

struct tn__kv_snapshot; /* Opaque. */

struct tn__kv_snapshot_options {
    uint64_t ceiling; /* F1: the fencing tokens so far are below it */
    uint8_t salt[16]; /* random, so the secret that a restore derives from the file is unknown */
    bool only_users;  /* the file is that of a new store with these users and roles */
    /* The seconds that are left of a lease. The steps call it twice for each, with the lock, and
     * need the same answer. NULL: the time of each lease begins anew. */
    int64_t (*time_left)(void *context, int64_t lease);
    void *context;
};

/* Begin at the present revision. Commands go on meanwhile. */
struct tn__kv_snapshot *tn__kv_snapshot_begin(struct tn__kv *kv,
                                              const struct tn__kv_snapshot_options *options);

/* Take one short step. `bytes` gets the next ones of the file, valid until the next call. Many
 * steps give none. False: there are no more. */
bool tn__kv_snapshot_next(struct tn__kv_snapshot *snapshot, struct tn__span *bytes);

/* The length of the file. It is known once a step has given bytes. */
uint64_t tn__kv_snapshot_bytes(const struct tn__kv_snapshot *snapshot);

void tn__kv_snapshot_end(struct tn__kv_snapshot *snapshot);

/* ---- Reading: kv_snapshot_read.c ------------------------------------------------------------- */

struct tn__kv_snapshot_found {
    uint64_t ceiling; /* a lower bound only; 0: the file has none */
    uint64_t orphans; /* keys whose lease is missing: they stay, as in etcd, and have no lease */
};

/* Replace the state by that of a file. Equal files and secrets give equal states. `secret` is for
 * tokens. On an error the state is as before, and `why` has the reason. Errors:
 * TN_ERROR_DAMAGED; TN_ERROR_VERSION (it has an unknown field); TN_ERROR_TOO_LARGE (it exceeds a
 * bound of the store); those of the source. */
int tn__kv_snapshot_load(struct tn__kv *kv, const struct tn__bolt_source *source,
                         const uint8_t secret[TN_KV_SECRET_BYTES],
                         struct tn__kv_snapshot_found *found, struct tn__text *why);

/* ---- Comparing: kv_snapshot_compare.c -------------------------------------------------------- */

/* These are for a store that has only loaded a file, and that one thread uses. */

struct tn__kv_snapshot_hashes {
    uint64_t keys;  /* of those that exist; compactions do not change it */
    uint64_t state; /* equal: the stores can be members of one cluster */
};

struct tn__kv_snapshot_hashes tn__kv_snapshot_hashes(const struct tn__kv *kv);

/* The state becomes the one that the load would have given with this secret. */
void tn__kv_snapshot_set_secret(struct tn__kv *kv, const uint8_t secret[TN_KV_SECRET_BYTES]);

#endif
