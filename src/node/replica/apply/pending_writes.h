/* The writes of a group that are not durable yet, oldest first, each with the lowest slot that it
 * changes. They show up to which slot the log on disk has what the log machine has. So a committed
 * slot waits for its own write, and not for those of later slots.
 *
 * If the list is full, a new write is merged into the last one. The slots of that one then wait
 * longer than they must, but never for ever, as each completed write makes room. */
#ifndef TN_REPLICA_PENDING_WRITES_H
#define TN_REPLICA_PENDING_WRITES_H

#include <stdint.h>

#define TN_PENDING_WRITES_MAX 8U

struct tn__pending_write {
    uint64_t write; /* its number */
    uint64_t slot;  /* the lowest that it changes */
};

/* Starts zeroed. Both numbers rise along the list. */
struct tn__pending_writes {
    uint32_t count;
    struct tn__pending_write list[TN_PENDING_WRITES_MAX];
};

static inline void tn__pending_writes_add(struct tn__pending_writes *pending, uint64_t write,
                                          uint64_t slot)
{
    while (pending->count > 0 && pending->list[pending->count - 1].slot >= slot) {
        pending->count--; /* its slots wait for the new write anyway */
    }
    if (pending->count < TN_PENDING_WRITES_MAX) {
        pending->list[pending->count++].slot = slot;
    }
    pending->list[pending->count - 1].write = write;
}

/* All writes up to this one are durable. */
static inline void tn__pending_writes_complete(struct tn__pending_writes *pending, uint64_t write)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < pending->count; i++) {
        if (pending->list[i].write > write) {
            pending->list[kept++] = pending->list[i];
        }
    }
    pending->count = kept;
}

/* No slot up to this one has a pending write. */
static inline uint64_t tn__pending_writes_stored(const struct tn__pending_writes *pending)
{
    return pending->count > 0 ? pending->list[0].slot - 1 : UINT64_MAX;
}

#endif
