/*
 * Long results of this member's commands that had no caller when they were executed. That happens
 * if an attempt to propose has timed out, and its command is committed all the same. The retry is
 * deduplicated, and a long result does not fit into the group's table of results. So the store keeps
 * it under the command's once-only id, until the retry claims it.
 */
#ifndef TN_KV_KV_UNCLAIMED_H
#define TN_KV_KV_UNCLAIMED_H

#include "kv/kv_reading.h"

/* Keep a result. It takes the store's lock by itself. */
void tn__kv_keep_unclaimed(struct tn__kv *kv, uint64_t client, uint64_t sequence,
                           struct tn__kv_reading *reading);

/* Take over the result of this request [with the lock]. NULL: there is none. */
struct tn__kv_reading *tn__kv_claim(struct tn__kv *kv, uint64_t client, uint64_t sequence);

/* Free the results that nobody waits for [with the lock]. `is_awaited` NULL: free all. */
void tn__kv_drop_unclaimed(struct tn__kv *kv,
                           bool (*is_awaited)(void *context, uint64_t client, uint64_t sequence),
                           void *context);

#endif
