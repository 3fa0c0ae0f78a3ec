/* Events as a form has encoded them, so that each is encoded once for all watchers that get it.
 *
 * The bytes are appended to one buffer, and a table finds them. When the buffer is full, all are
 * forgotten. So a watcher that is far behind the others has its events encoded again. */
#ifndef TN_API_ETCD_ENCODED_H
#define TN_API_ETCD_ENCODED_H

#include <stdbool.h>

#include "base/buffer.h"
#include "etcd/messages.h"

struct tn__etcd_encoding;

/* Of one form. All zero at first. */
struct tn__etcd_encoded {
    struct tn__etcd_encoding *table; /* NULL: nothing is kept */
    struct tn__buffer bytes;
    uint64_t encodings_count; /* since the start */
};

/* Append an event to the buffer. False: there is no memory. */
typedef bool tn__etcd_encode(const struct tn__etcd_event *event, struct tn__buffer *buffer);

/* The bytes of an event that points into the store, valid until the next call. False: there is no
 * memory. */
bool tn__etcd_encoded_event(struct tn__etcd_encoded *encoded, const struct tn__etcd_event *event,
                            tn__etcd_encode *encode, struct tn__span *bytes);

/* Forget all, and give the memory back. */
void tn__etcd_encoded_clear(struct tn__etcd_encoded *encoded);

#endif
