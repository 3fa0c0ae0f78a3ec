/* Memory that the caller provides, and bytes that grow in it. The pure folders have no memory of
 * their own. */
#ifndef TN_BASE_BUFFER_H
#define TN_BASE_BUFFER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct tn__memory {
    void *context;
    /* Like realloc(): `block` NULL makes a new one, `bytes` 0 frees it. NULL: no memory. */
    void *(*allocate)(void *context, void *block, size_t bytes);
};

/* `block` may be NULL. */
static inline void tn__memory_free(const struct tn__memory *memory, void *block)
{
    if (block != NULL) {
        (void)memory->allocate(memory->context, block, 0);
    }
}

/* Bytes that grow by doubling. The owner checks the bound before it adds some. */
struct tn__buffer {
    uint8_t *bytes;
    size_t length;
    size_t capacity;
};

/* Make room for `bytes` more behind the length. Returns false if there is no memory for them. */
bool tn__buffer_make_room(struct tn__buffer *buffer, const struct tn__memory *memory, size_t bytes);

/* Free the buffer's memory and leave it empty. */
void tn__buffer_free(struct tn__buffer *buffer, const struct tn__memory *memory);

#endif
