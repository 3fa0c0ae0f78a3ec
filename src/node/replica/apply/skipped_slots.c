/* See skipped_slots.h. */
#include "node/replica/apply/skipped_slots.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/disk/checkpoint.h"

#define SKIPPED_CAPACITY_MIN 16U

void tn__skipped_slots_free(struct tn__skipped_slots *skipped, const struct tn__memory *memory)
{
    tn__memory_free(memory, skipped->slots);
    *skipped = (struct tn__skipped_slots){0};
}

static bool resize_skipped(struct tn__skipped_slots *skipped, const struct tn__memory *memory,
                           size_t capacity)
{
    uint64_t *slots = memory->allocate(memory->context, skipped->slots, capacity * sizeof(*slots));
    if (slots != NULL) {
        skipped->slots = slots;
        skipped->capacity = capacity;
    }
    return slots != NULL;
}

bool tn__skipped_slots_reserve(struct tn__skipped_slots *skipped, const struct tn__memory *memory,
                               size_t more)
{
    size_t needed = skipped->count + more;
    return needed <= skipped->capacity ||
           resize_skipped(skipped, memory, 2 * needed + SKIPPED_CAPACITY_MIN);
}

void tn__skipped_slots_add(struct tn__skipped_slots *skipped, uint64_t slot)
{
    tn_assert(skipped->count < skipped->capacity);
    tn_assert(skipped->count == 0 || skipped->slots[skipped->count - 1] < slot);
    skipped->slots[skipped->count++] = slot;
}

static size_t count_skipped_below(const struct tn__skipped_slots *skipped, uint64_t slot)
{
    size_t low = 0;
    size_t high = skipped->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (skipped->slots[middle] < slot) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

bool tn__skipped_slots_have(const struct tn__skipped_slots *skipped, uint64_t slot)
{
    size_t index = count_skipped_below(skipped, slot);
    return index < skipped->count && skipped->slots[index] == slot;
}

void tn__skipped_slots_trim(struct tn__skipped_slots *skipped, uint64_t first)
{
    size_t removed = count_skipped_below(skipped, first);
    if (removed > 0) {
        skipped->complete_from =
            tn__larger(skipped->complete_from, skipped->slots[removed - 1] + 1);
        skipped->count -= removed;
        memmove(skipped->slots, skipped->slots + removed, skipped->count * sizeof(uint64_t));
    }
}

bool tn__skipped_slots_copy(struct tn__skipped_slots *copy, const struct tn__skipped_slots *skipped,
                            const struct tn__memory *memory, uint64_t last)
{
    size_t count = count_skipped_below(skipped, last + 1);
    tn_assert(copy->slots == NULL);
    copy->complete_from = skipped->complete_from;
    if (count == 0) {
        return true;
    }
    if (!resize_skipped(copy, memory, count)) {
        return false;
    }
    memcpy(copy->slots, skipped->slots, count * sizeof(uint64_t));
    copy->count = count;
    return true;
}

int tn__skipped_slots_save(const struct tn__skipped_slots *skipped, struct tn_checkpoint *to)
{
    int error = tn_checkpoint_write(to, &skipped->complete_from, sizeof(uint64_t));
    return error == TN_OK && skipped->count > 0
               ? tn_checkpoint_write(to, skipped->slots, skipped->count * sizeof(uint64_t))
               : error;
}

int tn__skipped_slots_load(struct tn__skipped_slots *skipped, const struct tn__memory *memory,
                           struct tn_checkpoint *from)
{
    uint64_t last = tn__checkpoint_head(from)->slot;
    size_t bytes = 0;
    int error = tn_checkpoint_read(from, &skipped->complete_from, sizeof(uint64_t), &bytes);
    if (error != TN_OK || bytes != sizeof(uint64_t) || skipped->complete_from > last + 1) {
        return error != TN_OK ? error : TN_ERROR_MALFORMED;
    }
    skipped->shown_from = skipped->complete_from;
    while (!tn__checkpoint_part_is_read(from)) {
        uint64_t slot = 0;
        error = tn_checkpoint_read(from, &slot, sizeof(slot), &bytes);
        if (error != TN_OK || bytes == 0) {
            return error;
        }
        uint64_t before = skipped->count > 0 ? skipped->slots[skipped->count - 1] : 0;
        if (bytes != sizeof(slot) || slot <= before || slot > last) {
            return TN_ERROR_MALFORMED;
        }
        if (!tn__skipped_slots_reserve(skipped, memory, 1)) {
            return TN_ERROR_NO_MEMORY;
        }
        tn__skipped_slots_add(skipped, slot);
    }
    return TN_OK;
}
