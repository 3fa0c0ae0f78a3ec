/* See send_queue.h. */
#include "node/net/send_queue.h"

#include <stdlib.h>

#include "common/base/assert.h"

struct tn__send_chunk {
    struct tn__send_chunk *next;
    struct tn__buffer buffer;
};

static void swap_buffers(struct tn__buffer *a, struct tn__buffer *b)
{
    const struct tn__buffer former = *a;
    *a = *b;
    *b = former;
}

static struct tn__send_chunk *pop_spare(struct tn__send_queue *queue)
{
    struct tn__send_chunk *chunk = queue->spares;
    queue->spares = chunk->next;
    queue->spares_capacity -= chunk->buffer.capacity;
    return chunk;
}

/* inv. 4. If realloc() fails, the buffer stays as it is. */
static void limit_capacity(const struct tn__send_queue *queue, struct tn__buffer *buffer)
{
    size_t allowed = 2 * (queue->chunks_length + buffer->length) + queue->spare_bytes_max;
    if (queue->chunks_capacity + buffer->capacity > allowed) {
        uint8_t *cut = realloc(buffer->bytes, buffer->length);
        if (cut != NULL) {
            buffer->bytes = cut;
            buffer->capacity = buffer->length;
        }
    }
}

/* Make `buffer` the last chunk, and give it the memory of a spare. False: no memory. */
static bool push_chunk(struct tn__send_queue *queue, struct tn__buffer *buffer)
{
    tn_assert(buffer->length > 0);
    struct tn__send_chunk *chunk =
        queue->spares != NULL ? pop_spare(queue) : calloc(1, sizeof(*chunk));
    if (chunk == NULL) {
        return false;
    }
    limit_capacity(queue, buffer);
    swap_buffers(&chunk->buffer, buffer);
    chunk->next = NULL;
    *(queue->first != NULL ? &queue->last->next : &queue->first) = chunk;
    queue->last = chunk;
    queue->chunks_length += chunk->buffer.length;
    queue->chunks_capacity += chunk->buffer.capacity;
    return true;
}

static void retire_first(struct tn__send_queue *queue)
{
    struct tn__send_chunk *chunk = queue->first;
    queue->first = chunk->next;
    queue->chunks_length -= chunk->buffer.length;
    queue->chunks_capacity -= chunk->buffer.capacity;
    queue->spares_capacity += chunk->buffer.capacity;
    chunk->buffer.length = 0;
    chunk->next = queue->spares;
    queue->spares = chunk;
    tn__send_queue_trim(queue, queue->spare_bytes_max);
}

size_t tn__send_queue_length(const struct tn__send_queue *queue)
{
    return queue->chunks_length + queue->tail.length - queue->offset;
}

bool tn__send_queue_close_tail(struct tn__send_queue *queue)
{
    return queue->tail.length == 0 || push_chunk(queue, &queue->tail);
}

bool tn__send_queue_adopt(struct tn__send_queue *queue, struct tn__buffer *buffer)
{
    if (buffer->length >= TN_SEND_QUEUE_LONG_BYTES) {
        return tn__send_queue_close_tail(queue) && push_chunk(queue, buffer);
    }
    if (queue->tail.length > 0 &&
        (queue->tail.length < TN_SEND_QUEUE_LONG_BYTES || !tn__send_queue_close_tail(queue))) {
        return false;
    }
    swap_buffers(&queue->tail, buffer);
    return true;
}

uint32_t tn__send_queue_peek(const struct tn__send_queue *queue, struct tn__span *spans,
                             uint32_t spans_max)
{
    uint32_t count = 0;
    for (const struct tn__send_chunk *chunk = queue->first; chunk != NULL && count < spans_max;
         chunk = chunk->next) {
        spans[count++] = (struct tn__span){chunk->buffer.bytes, chunk->buffer.length};
    }
    if (count < spans_max && queue->tail.length > 0) {
        spans[count++] = (struct tn__span){queue->tail.bytes, queue->tail.length};
    }
    if (count > 0) {
        spans[0].at += queue->offset;
        spans[0].count -= queue->offset;
    }
    return count;
}

void tn__send_queue_remove(struct tn__send_queue *queue, size_t length)
{
    tn_assert(length <= tn__send_queue_length(queue));
    queue->offset += length;
    while (queue->first != NULL && queue->offset >= queue->first->buffer.length) {
        queue->offset -= queue->first->buffer.length;
        retire_first(queue);
    }
    if (queue->first == NULL && queue->offset == queue->tail.length) {
        queue->offset = 0;
        queue->tail.length = 0;
        tn__send_queue_trim(queue, queue->spare_bytes_max);
    }
}

void tn__send_queue_trim(struct tn__send_queue *queue, size_t bytes_max)
{
    while (queue->spares != NULL && queue->spares_capacity > bytes_max) {
        struct tn__send_chunk *chunk = pop_spare(queue);
        free(chunk->buffer.bytes);
        free(chunk);
    }
    if (queue->tail.length == 0 && queue->tail.capacity > bytes_max) {
        free(queue->tail.bytes);
        queue->tail = (struct tn__buffer){0};
    }
}

void tn__send_queue_free(struct tn__send_queue *queue)
{
    tn__send_queue_remove(queue, tn__send_queue_length(queue));
    tn__send_queue_trim(queue, 0);
}
