#include "common/base/buffer.h"

#define BYTES_FIRST 256U

bool tn__buffer_make_room(struct tn__buffer *buffer, const struct tn__memory *memory, size_t bytes)
{
    if (bytes <= buffer->capacity - buffer->length) {
        return true;
    }
    if (bytes > SIZE_MAX / 4 - buffer->length) {
        return false;
    }
    size_t capacity = buffer->capacity == 0 ? BYTES_FIRST : buffer->capacity;
    while (capacity < buffer->length + bytes) {
        capacity *= 2;
    }
    uint8_t *grown = memory->allocate(memory->context, buffer->bytes, capacity);
    if (grown == NULL) {
        return false;
    }
    buffer->bytes = grown;
    buffer->capacity = capacity;
    return true;
}

void tn__buffer_free(struct tn__buffer *buffer, const struct tn__memory *memory)
{
    tn__memory_free(memory, buffer->bytes);
    *buffer = (struct tn__buffer){0};
}
