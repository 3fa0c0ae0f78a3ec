/* Is this member's store stalled? The client of a plain lock may then go on without its check for
 * durable locks (common/locks/other_kind.h).
 *
 * The first question starts a linearizable read. The store is *stalled* once no such read has
 * succeeded, and its revision has not changed, for as long as a client's read waits for a
 * leader. Under the alarm CORRUPT it refuses all reads, and is stalled at once.
 *
 * If only the store of the client's member fails, another member reads the keys in its place. */
#ifndef TN_SERVICE_ETCD_STALL_H
#define TN_SERVICE_ETCD_STALL_H

#include "server/service/access.h"
#include "server/service/service.h"

typedef bool tn__key_filter(const char *key, size_t key_bytes, size_t name_bytes, int64_t lease);

/* True: the store is stalled, and its copy has no key below `name`/ that passes the filter. False
 * also while a long search goes on, and while a store that `has_files` has not loaded them. */
bool tn__service_is_stalled(struct tn__service *service, struct tn__span name,
                            tn__key_filter *filter, bool has_files, tn_time now);

/* The service's timer takes the further steps of long searches. The end frees them. */
tn_time tn__etcd_stall_deadline(const struct tn__service *service);
void tn__etcd_stall_timer(struct tn__service *service);
void tn__etcd_stall_end(struct tn__service *service);

/* A read of a lock's keys for the client of another member. */
struct tn__key_read {
    struct tn__span name;
    struct tn__span token;          /* of the client's login */
    struct tn__span certified_user; /* counts if there is no token */
    struct tn__access_policy policy;
    tn__key_filter *filter;
    /* Not called if the read fails. `denial`: why the client may neither take the lock nor read
     * its keys, or NONE. The texts above are not valid any more. */
    void (*done)(const struct tn__key_read *read, enum tn__etcd_error denial, bool has_key);
    void *context; /* the caller's, as are the next three */
    tn_node_id origin;
    uint64_t number;
    tn_time sent;
};

/* Begin a linearizable read: does a key below `name`/ pass the filter? */
void tn__service_read_keys(struct tn__service *service, const struct tn__key_read *read,
                           tn_time now);

#endif
