/* Memory of the C library, with a count of the blocks that are in use: it shows what leaks. */
#ifndef TN_TESTS_SUPPORT_HEAP_MEMORY_H
#define TN_TESTS_SUPPORT_HEAP_MEMORY_H

#include <stdlib.h>

#include "common/base/buffer.h"

/* The context is the count, an int64_t. */
static inline void *heap_allocate(void *context, void *block, size_t bytes)
{
    int64_t *blocks = context;
    if (bytes == 0) {
        *blocks -= block != NULL;
        free(block);
        return NULL;
    }
    *blocks += block == NULL;
    return realloc(block, bytes);
}

static inline struct tn__memory heap_memory(int64_t *blocks)
{
    return (struct tn__memory){.context = blocks, .allocate = heap_allocate};
}

#endif
