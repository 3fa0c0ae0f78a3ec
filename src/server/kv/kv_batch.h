/*
 * Bulk insertion of a checkpoint's changes into the key tree.
 *
 * Changes arrive in revision order, so each would need its own search through a large tree. A batch
 * appends each change to the journal (the store's list of changes) immediately, but keeps the
 * change's key outside the tree (*loose*). tn__kv_batch_end() sorts these keys and inserts them in
 * order. The changes of one key keep their order.
 */
#ifndef TN_KV_KV_BATCH_H
#define TN_KV_KV_BATCH_H

#include "server/kv/kv_store.h"

/* Keys that wait for insertion into the key tree. To initialize, set `store` and zero the rest. */
struct tn__kv_batch {
    struct tn__kv_store *store;
    struct tn__buffer entries; /* one entry for each key that is not in store->keys yet */
    /*
     * Upper bound on the temporary memory that the batch needs to hold and sort the keys that are
     * not in the tree yet.
     */
    uint64_t extra_bytes;
};

void tn__kv_batch_add(struct tn__kv_batch *batch, struct tn__span key, struct tn__kv_change change,
                      struct tn__span value);

/* Insert the batch's remaining keys into the tree. Only then may the store be used or freed. */
void tn__kv_batch_end(struct tn__kv_batch *batch);

#endif
