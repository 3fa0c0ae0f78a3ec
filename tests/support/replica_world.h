/* What tests of the replica have in common: memory, and a world without connections. */
#ifndef TN_TESTS_REPLICA_WORLD_H
#define TN_TESTS_REPLICA_WORLD_H

#include <stdlib.h>

#include "common/base/assert.h"
#include "node/replica/peers/frames.h"

static inline void *test_allocate(void *context, void *block, size_t bytes)
{
    uint32_t *blocks = context; /* how many there are; may be NULL */
    if (blocks != NULL) {
        *blocks += block == NULL ? 1 : 0;
        *blocks -= bytes == 0 ? 1 : 0;
    }
    if (bytes == 0) {
        free(block);
        return NULL;
    }
    return realloc(block, bytes);
}

/* No member is connected, so no frame is built. */
static inline bool test_send_none(void *context, uint32_t member, enum tn__channel channel,
                                  struct tn__buffer *frame)
{
    tn_maybe(context == NULL || member == 0 || channel == TN_CHANNEL_CONTROL || frame == NULL);
    tn_assert(false);
    return false;
}

#endif
