/*
 * Keeps the large results of this member's commands until the commands are retried. A proposal can
 * time out and still be committed, and then no caller receives its result. The retry is
 * deduplicated, but a large result does not fit into the consensus group's deduplication table. So
 * the key-value store keeps the result under the command's client id and sequence number, until the
 * retry claims that result.
 */
#ifndef TN_KV_KV_UNCLAIMED_H
#define TN_KV_KV_UNCLAIMED_H

#include "server/kv/kv_reading.h"

/*
 * Keep the large result of a command whose proposal has timed out, so that a retry of the command
 * can claim the result. `reading` is the result, and `client` and `sequence` identify the command.
 * This function takes the store's lock itself.
 */
void tn__kv_keep_unclaimed(struct tn__kv *kv, uint64_t client, uint64_t sequence,
                           struct tn__kv_reading *reading);

/*
 * Remove and return the result that was kept for a retry of the command (client, sequence), or NULL
 * if there is none. The caller holds the store's lock.
 */
struct tn__kv_reading *tn__kv_claim(struct tn__kv *kv, uint64_t client, uint64_t sequence);

/*
 * The store keeps the results of timed-out commands for their retries. Call `is_awaited` for each
 * such command, and free its result if the call returns false. If `is_awaited` is NULL, free all
 * these results. The caller holds the store's lock.
 */
void tn__kv_drop_unclaimed(struct tn__kv *kv,
                           bool (*is_awaited)(void *context, uint64_t client, uint64_t sequence),
                           void *context);

#endif
