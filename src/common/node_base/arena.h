/* Memory that is freed all at once, and bounded. */
#ifndef TN_BASE_ARENA_H
#define TN_BASE_ARENA_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/buffer.h"

struct tn__arena_block;

struct tn__arena {
    const struct tn__memory *memory;
    struct tn__arena_block *last; /* NULL: none was taken yet */
    size_t bytes;                 /* taken so far, each piece rounded up to the alignment */
    size_t bytes_max;
};

void tn__arena_init(struct tn__arena *arena, const struct tn__memory *memory, size_t bytes_max);

/* Zeroed bytes, aligned for anything, valid until the arena is cleared. NULL: over the bound, or no
 * memory. */
void *tn__arena_take(struct tn__arena *arena, size_t bytes);

/* Free all that was taken. The arena can be used again. */
void tn__arena_clear(struct tn__arena *arena);

#endif
