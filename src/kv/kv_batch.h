/* The changes of a checkpoint, which enter the tree of keys many at a time.
 *
 * They come in the order of revisions, so each one would need a search through a large tree. A
 * batch appends them to the journal at once, and keeps their keys loose. Then it sorts the keys,
 * and enters one after the other. The changes of one key keep their order. */
#ifndef TN_KV_KV_BATCH_H
#define TN_KV_KV_BATCH_H

#include "kv/kv_store.h"

/* All zero but `store` at first. */
struct tn__kv_batch {
    struct tn__kv_store *store;
    struct tn__buffer entries; /* one for each loose key */
    uint64_t extra_bytes;      /* the most memory that entering them frees */
};

void tn__kv_batch_add(struct tn__kv_batch *batch, struct tn__span key, struct tn__kv_change change,
                      struct tn__span value);

/* Enter the keys that are still loose. Only then may the store be used or freed. */
void tn__kv_batch_end(struct tn__kv_batch *batch);

#endif
