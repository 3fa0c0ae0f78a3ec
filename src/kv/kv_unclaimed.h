/*
 * Keeps large results of this member's commands for a retry. A proposal can time out and still be
 * committed, and then no caller receives its result. The retry is deduplicated, but a large result
 * does not fit into the consensus group's deduplication table. So the store keeps it under the
 * command's id (client, sequence), until the retry claims it.
 */
#ifndef TN_KV_KV_UNCLAIMED_H
#define TN_KV_KV_UNCLAIMED_H

#include "kv/kv_reading.h"

/*
 * Keep `reading`, the large result of the command (client, sequence) whose proposal has timed out,
 * for its retry. This function takes the store's lock itself.
 */
void tn__kv_keep_unclaimed(struct tn__kv *kv, uint64_t client, uint64_t sequence,
                           struct tn__kv_reading *reading);

/*
 * Remove and return the result that was kept for a retry of the command (client, sequence), or NULL
 * if there is none. The caller holds the store's lock.
 */
struct tn__kv_reading *tn__kv_claim(struct tn__kv *kv, uint64_t client, uint64_t sequence);

/*
 * Free each result kept for a retry if `is_awaited` returns false for its command, or all of them
 * if `is_awaited` is NULL. The caller holds the store's lock.
 */
void tn__kv_drop_unclaimed(struct tn__kv *kv,
                           bool (*is_awaited)(void *context, uint64_t client, uint64_t sequence),
                           void *context);

#endif
