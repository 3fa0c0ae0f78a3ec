/* The check of a request against the quotas of clients.
 *
 * The member that takes a request makes this check before it proposes the command. The execution of
 * a command checks no quota. So members never differ, and requests in flight may exceed a limit.
 * The functions are values of the column `fits_quotas` (kv_table.h), and need the store's lock. */
#ifndef TN_KV_KV_ADMISSION_H
#define TN_KV_KV_ADMISSION_H

#include "server/etcd/operator_messages.h"
#include "server/kv/kv_quota.h"

struct tn__kv_admission {
    struct tn__kv *kv;
    const struct tn__kv_client *client;
    const struct tn__kv_quota *quota; /* of the whole store */
    /* The store has all that was committed when the request came. If it may lag, the result false
     * only means that the check must be repeated on the latest state. */
    bool is_latest;
    /* After the result false: the limit that the request would exceed. It points into the store. */
    struct tn__etcd_lease_usage leases;  /* of a grant */
    struct tn__etcd_prefix_usage prefix; /* of a put or a transaction, */
    uint64_t wanted_bytes;               /* which adds at least so much there */
};

bool tn__kv_grant_fits(struct tn__kv_admission *admission, const void *request);
bool tn__kv_put_fits(struct tn__kv_admission *admission, const void *request);
/* Only the puts of the branches that the transaction would take count. */
bool tn__kv_txn_fits(struct tn__kv_admission *admission, const void *request);

#endif
