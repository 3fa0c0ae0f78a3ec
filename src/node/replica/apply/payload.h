/* Payloads: the bytes behind handles, in blocks that count their references.
 *
 * A handle is the address of the first byte. The eight bytes before it hold the distance to the
 * beginning of the block. A block has one proposal (the call, the envelope and the value) or all
 * values of one message or record. So reading a payload costs nothing, and a run of values costs
 * one allocation.
 *
 * A block has two counts. `references` is changed by all threads: the executing threads, calls
 * under way, the callers. `held` counts the references of the group's machine and of the outbox.
 * Only the thread of the replica changes it, so it needs no atomic operation. While `held` is not
 * 0, it stands for one reference, and the block is linked in its group's list. So a group can be
 * freed together with its machine.
 *
 * Invariants (tn__block_list_check): a block is in a list exactly while `held` is not 0. Then
 * `references` is not 0. */
#ifndef TN_REPLICA_PAYLOAD_H
#define TN_REPLICA_PAYLOAD_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buffer.h"
#include "common/node_base/prefetch.h"

struct tn__block {
    _Atomic uint32_t references;
    uint32_t held;
    bool is_call;           /* this is the beginning of a struct tn__call (call.h) */
    struct tn__block *next; /* while it is held: a ring with the head of the list */
    struct tn__block *previous;
    const struct tn__memory *memory;
};

#define TN_PAYLOAD_LEAD_BYTES 8U

/* Make a block with room for `bytes` of payloads, leads included. The caller has one reference.
 * `memory` must outlive the block, and be good for every thread that releases it. NULL: no
 * memory. */
struct tn__block *tn__block_make(const struct tn__memory *memory, size_t bytes);

/* Begin a block in a larger struct that the caller allocated from `memory`; it is the first
 * member. */
void tn__block_init(struct tn__block *block, const struct tn__memory *memory);

/* Make a block with one payload, a copy of `bytes`. Returns its handle. 0: no memory. */
uint64_t tn__payload_make(const struct tn__memory *memory, const void *bytes, uint32_t count);

/* Where the first payload's lead begins. */
static inline uint8_t *tn__block_bytes(struct tn__block *block)
{
    return (uint8_t *)(block + 1);
}

/* Write the lead at `at`, within the block. Returns the handle of the payload that follows it. */
uint64_t tn__block_place(struct tn__block *block, uint8_t *at);

struct tn__block *tn__block_of(uint64_t handle);

static inline const void *tn__payload_bytes(uint64_t handle)
{
    return (const void *)(uintptr_t)handle; /* NOLINT: that is what a handle is */
}

/* Have the beginning of a payload fetched, with its lead. The first payload of a block has the
 * block's counts just before. 0 is allowed. */
static inline void tn__payload_prefetch(uint64_t handle)
{
    size_t before = sizeof(struct tn__block) + TN_PAYLOAD_LEAD_BYTES;
    if (handle != 0) {
        tn__prefetch((const uint8_t *)tn__payload_bytes(handle) - before, before + 1);
    }
}

void tn__block_retain(struct tn__block *block, uint32_t count);
void tn__block_release(struct tn__block *block);
void tn__block_release_many(struct tn__block *block, uint32_t count);

/* Of the replica's thread: the machine or the outbox takes `count` references, or gives one
 * back. */
void tn__block_list_init(struct tn__block *list);
void tn__block_hold(struct tn__block *list, struct tn__block *block, uint32_t count);
/* A new payload, of which the list has the one reference. 0: no memory. */
uint64_t tn__payload_give(const struct tn__memory *memory, struct tn__block *list,
                          const void *bytes, uint32_t count);
/* False: it is held no more, and may have been freed. */
bool tn__block_let_go(struct tn__block *block);
/* The same for one payload, whose block may be gone then. */
static inline void tn__payload_let_go(uint64_t handle)
{
    (void)tn__block_let_go(tn__block_of(handle));
}
/* The machine is gone: give back all that is held. */
void tn__block_list_drop(struct tn__block *list);
/* Check the invariants. Returns how many blocks are held. */
uint32_t tn__block_list_check(const struct tn__block *list);

#endif
