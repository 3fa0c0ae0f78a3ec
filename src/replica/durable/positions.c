/* See positions.h. */
#include "replica/durable/positions.h"

#include <tenure/error.h>

#include "replica/durable/transfer.h"

static bool are_same(const struct tn_log_configurations *a, const struct tn_log_configurations *b)
{
    return a->count == b->count && a->recorded == b->recorded &&
           a->list[a->count - 1].first_slot == b->list[b->count - 1].first_slot &&
           a->list[a->count - 1].version == b->list[b->count - 1].version;
}

void tn__positions_allow(struct tn__positions *positions, const struct tn__log_position *position,
                         const struct tn_log_configurations *known)
{
    if (position->slot < positions->next.slot) {
        return; /* an older position, from a new leader that knows less than the former one */
    }
    positions->next = *position;
    positions->is_urgent = position->is_safe == 0 || positions->holders != 0 ||
                           !are_same(&position->configurations, known);
}

void tn__positions_bound(struct tn__positions *positions, const struct tn__log_position *newest,
                         uint64_t all_bytes, uint64_t bytes_max)
{
    bool is_storing = atomic_load(&positions->job) != TN_TRANSFER_FREE;
    if (all_bytes > bytes_max / 2 && positions->middle.slot == 0 && !is_storing) {
        positions->middle = *newest;
    }
    if (all_bytes > bytes_max && positions->middle.slot > positions->next.slot) {
        positions->next = positions->middle;
        positions->is_urgent = true;
        positions->is_at_bound = positions->is_at_bound || positions->middle.is_safe == 0;
    }
}

bool tn__positions_begin(struct tn__positions *positions, uint64_t stored, bool rests, tn_time now,
                         uint64_t random)
{
    bool may_wait = (rests && !positions->is_urgent) || positions->has_failed;
    if (positions->next.slot == 0 || atomic_load(&positions->job) != TN_TRANSFER_FREE ||
        (may_wait && now < positions->stored_at + TN_POSITIONS_APART_NS)) {
        return false;
    }
    bool is_news = positions->next.slot >= stored;
    positions->storing = positions->next;
    positions->random = random;
    positions->next.slot = 0;
    if (positions->middle.slot <= positions->storing.slot) {
        positions->middle.slot = 0;
    }
    if (is_news) {
        positions->stored_at = now;
        atomic_store_explicit(&positions->job, TN_TRANSFER_GIVEN, memory_order_release);
    }
    return is_news;
}

bool tn__positions_end(struct tn__positions *positions, uint64_t former, uint64_t committed,
                       tn_time now)
{
    if (atomic_load_explicit(&positions->job, memory_order_acquire) != TN_TRANSFER_DONE) {
        return false;
    }
    const struct tn__log_position *stored = &positions->storing;
    atomic_store_explicit(&positions->job, TN_TRANSFER_FREE, memory_order_relaxed);
    positions->stored_at = now;
    positions->has_failed = positions->error != TN_OK;
    if (!positions->has_failed) {
        positions->holders = stored->is_safe != 0 ? 0 : stored->holders;
        positions->is_at_bound = positions->is_at_bound && stored->is_safe == 0;
        positions->kept_bytes =
            stored->slot < committed
                ? positions->kept_bytes / (committed - former) * (committed - stored->slot)
                : 0;
    }
    return true;
}
