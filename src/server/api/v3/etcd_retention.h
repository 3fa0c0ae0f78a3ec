/* The file `retention` in the data directory, which carries periodic auto-compaction over a
 * restart. server/kv/kv_history.h has the rule and the record.
 *
 * The event loop updates the record in memory. A thread writes it at least once a minute, and at
 * the end. The file is not synced, because its loss only delays a compaction. */
#ifndef TN_API_ETCD_RETENTION_H
#define TN_API_ETCD_RETENTION_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "server/kv/kv_history.h"
#include "node/runtime/node_front.h"

/* Starts zeroed. */
struct tn__etcd_retention {
    struct tn_node *node;
    int directory;
    struct tn__worker worker; /* its mutex guards the next two fields */
    uint8_t record[TN_KV_HISTORY_RECORD_BYTES];
    bool is_resumed; /* the event loop has used the record of the former run */
};

/* If the node compacts by time, read the file and start the thread. Call this off the event loop,
 * before the service opens the store. */
void tn__etcd_retention_start(struct tn__etcd_retention *retention, struct tn_node *node,
                              int directory);

/* Call this on the event loop before each maintenance pass. The first call resumes `history`. */
void tn__etcd_retention_update(struct tn__etcd_retention *retention, struct tn__kv_history *history,
                               tn_time now, int64_t revision);

/* Also if nothing was started. */
void tn__etcd_retention_stop(struct tn__etcd_retention *retention);

#endif
