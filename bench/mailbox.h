/* Frames between nodes of one process, in the order in which they were sent. */
#ifndef TN_BENCH_MAILBOX_H
#define TN_BENCH_MAILBOX_H

#include <string.h>

#include "common/base/assert.h"
#include "common/node_os/memory.h"

/* Take the bytes of a frame, and leave a buffer for the next one. */
static inline void mailbox_put(struct tn__buffer *box, struct tn__buffer *frame)
{
    if (box->length == 0) {
        struct tn__buffer swap = *box;
        *box = *frame;
        *frame = swap;
        return;
    }
    bool has_room = tn__buffer_make_room(box, &tn__memory_heap, frame->length);
    tn_assert(has_room);
    memcpy(box->bytes + box->length, frame->bytes, frame->length);
    box->length += frame->length;
}

#endif
