/* See skipped_slots.h. */
#include "replica/skipped_slots.h"

#include <string.h>

#include <tenure/error.h>

#include "base/assert.h"
#include "store/checkpoint.h"

#define SKIPPED_CAPACITY_MIN 16U

void tn__skipped_slots_free(struct tn__skipped_slots *skipped, const struct tn__memory *memory)
{
    if (skipped->slots != NULL) {
        (void)memory->allocate(memory->context, skipped->slots, 0);
    }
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

bool tn__skipped_slots_add(struct tn__skipped_slots *skipped, const struct tn__memory *memory,
                           uint64_t slot)
{
    tn_assert(skipped->count == 0 || skipped->slots[skipped->count - 1] < slot);
    if (skipped->count == skipped->capacity &&
        !resize_skipped(skipped, memory, 2 * skipped->capacity + SKIPPED_CAPACITY_MIN)) {
        return false;
    }
    skipped->slots[skipped->count++] = slot;
    return true;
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
        skipped->count -= removed;
        memmove(skipped->slots, skipped->slots + removed, skipped->count * sizeof(uint64_t));
    }
}

bool tn__skipped_slots_copy(struct tn__skipped_slots *copy, const struct tn__skipped_slots *skipped,
                            const struct tn__memory *memory, uint64_t last)
{
    size_t count = count_skipped_below(skipped, last + 1);
    tn_assert(copy->slots == NULL);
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
    return tn_checkpoint_write(to, skipped->slots, skipped->count * sizeof(uint64_t));
}

int tn__skipped_slots_load(struct tn__skipped_slots *skipped, const struct tn__memory *memory,
                           struct tn_checkpoint *from)
{
    while (!tn__checkpoint_part_is_read(from)) {
        uint64_t slot = 0;
        size_t bytes = 0;
        int error = tn_checkpoint_read(from, &slot, sizeof(slot), &bytes);
        if (error != TN_OK || bytes == 0) {
            return error;
        }
        uint64_t before = skipped->count > 0 ? skipped->slots[skipped->count - 1] : 0;
        if (bytes != sizeof(slot) || slot <= before || slot > tn__checkpoint_head(from)->slot) {
            return TN_ERROR_MALFORMED;
        }
        if (!tn__skipped_slots_add(skipped, memory, slot)) {
            return TN_ERROR_NO_MEMORY;
        }
    }
    return TN_OK;
}
