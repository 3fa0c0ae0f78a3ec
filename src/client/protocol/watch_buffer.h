/* What a watch has received and its reader has not taken yet, and whether that reader is in touch.
 *
 * A check of a stream (watch_client.h) proves that the buffer has had all changes up to a read. For
 * the reader, that *proof* counts only when it has taken them. So a proof waits at the last batch.
 *
 * Invariant W5: the reader is in touch only if it has been given the state that a read has found,
 * only for `proof_ns` from the beginning of that read, and not by a proof from before a warning. */
#ifndef TN_CLIENT_WATCH_BUFFER_H
#define TN_CLIENT_WATCH_BUFFER_H

#include <stddef.h>

#include "client/protocol/watch_client.h"

/* A buffer with so many bytes is full. Its last batch may have any size. */
constexpr size_t TN_WATCH_BUFFER_BYTES = 1U << 20;

/* The first field of the host's struct for a message, a page of a list, or an error. */
struct tn__watch_batch {
    size_t bytes; /* of the host's memory */
    /* The reader skips changes before this revision, because an earlier batch has had them. */
    int64_t first;
    struct tn__watch_batch *next;
    tn_time proof; /* the end of the proof that counts after this batch; 0: there is none */
};

/* The host sets `proof_ns`, and zeroes the rest. */
struct tn__watch_buffer {
    tn_time proof_ns;
    struct tn__watch_batch *first; /* NULL: it is empty */
    struct tn__watch_batch *last;
    size_t bytes;

    enum tn__watch_contact contact;
    tn_time proven_until;
    tn_time warn_at; /* the same, but a new watch gets the time of one proof; 0: not set */
    tn_time offered; /* the end of the latest proof, also if that still waits */
    tn_time voided;  /* the same at the last warning of a stream */
};

void tn__watch_buffer_add(struct tn__watch_buffer *buffer, struct tn__watch_batch *batch);

/* The reader has been given the whole first batch. Remove it, and return it. */
struct tn__watch_batch *tn__watch_buffer_take(struct tn__watch_buffer *buffer, tn_time now);

static inline bool tn__watch_buffer_is_full(const struct tn__watch_buffer *buffer)
{
    return buffer->bytes >= TN_WATCH_BUFFER_BYTES;
}

/* A full buffer gets further changes only from here on, so that each restart is worth its cost. */
static inline bool tn__watch_buffer_has_room(const struct tn__watch_buffer *buffer)
{
    return buffer->bytes <= TN_WATCH_BUFFER_BYTES / 2;
}

/* The buffer has had the state of a read that began `proof_ns` before `until`. */
void tn__watch_buffer_prove(struct tn__watch_buffer *buffer, tn_time until, tn_time now);

/* A watch without a list begins, or a change has come. The watch warns unless its reader has had a
 * proof, or gets one within the time of one. */
void tn__watch_buffer_expect(struct tn__watch_buffer *buffer, tn_time now);

/* The stream has failed. True: the reader was not out of touch yet, so it is owed a warning. */
bool tn__watch_buffer_lose(struct tn__watch_buffer *buffer);

/* Until when the reader counts as in touch, unless something happens; 0: it is not. */
tn_time tn__watch_buffer_in_touch_until(const struct tn__watch_buffer *buffer);

/* The host calls tn__watch_buffer_tick() at this time, which may be TN_TIME_NEVER. True: the proof
 * has ended, so the host warns. */
tn_time tn__watch_buffer_warn_at(const struct tn__watch_buffer *buffer);
bool tn__watch_buffer_tick(struct tn__watch_buffer *buffer, tn_time now);

#endif
