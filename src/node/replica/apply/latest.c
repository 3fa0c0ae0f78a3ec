/* The words of tn_group_current(); the header has the order of loads and stores. */
#include "node/replica/apply/latest.h"

#include "common/base/assert.h"

void tn__latest_publish(struct tn__latest *latest, tn_time until, uint64_t slot)
{
    if (atomic_load_explicit(&latest->until, memory_order_relaxed) == until &&
        (until == 0 || atomic_load_explicit(&latest->slot, memory_order_relaxed) == slot)) {
        return;
    }
    uint32_t sequence = atomic_load_explicit(&latest->sequence, memory_order_relaxed);
    tn_assert(sequence % 2 == 0);
    atomic_store_explicit(&latest->sequence, sequence + 1, memory_order_relaxed);
    atomic_store_explicit(&latest->until, until, memory_order_release);
    atomic_store_explicit(&latest->slot, slot, memory_order_release);
    atomic_store_explicit(&latest->sequence, sequence + 2, memory_order_release);
}

bool tn__latest_was_read(struct tn__latest *latest)
{
    return atomic_load_explicit(&latest->was_read, memory_order_relaxed) != 0 &&
           atomic_exchange_explicit(&latest->was_read, 0, memory_order_relaxed) != 0;
}

bool tn__latest_has_deadlines(struct tn__latest *latest)
{
    return atomic_fetch_or(&latest->has_deadlines, 0) != 0;
}

void tn__latest_note_deadline(struct tn__latest *latest)
{
    if (atomic_load(&latest->has_deadlines) == 0) {
        (void)atomic_fetch_or(&latest->has_deadlines, 1);
    }
}

tn_time tn__latest_until(struct tn__latest *latest, uint64_t executed)
{
    tn_time until = 0;
    uint64_t slot = 0;
    uint32_t before = 0;
    uint32_t after = 0;
    if (atomic_load_explicit(&latest->was_read, memory_order_relaxed) == 0) {
        atomic_store_explicit(&latest->was_read, 1, memory_order_relaxed);
    }
    do { /* ends: the loop holds the words for two stores */
        before = atomic_load_explicit(&latest->sequence, memory_order_acquire);
        until = atomic_load_explicit(&latest->until, memory_order_acquire);
        slot = atomic_load_explicit(&latest->slot, memory_order_acquire);
        after = atomic_load_explicit(&latest->sequence, memory_order_relaxed);
    } while (before != after || before % 2 != 0);
    return executed >= slot ? until : 0;
}
