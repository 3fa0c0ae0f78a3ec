/* See positions.h. */
#include "node/replica/durable/positions.h"

#include <tenure/error.h>

#include "common/base/numbers.h"
#include "node/replica/durable/transfer.h"

static bool are_same(const struct tn_log_configurations *a, const struct tn_log_configurations *b)
{
    return a->count == b->count && a->recorded == b->recorded &&
           a->list[a->count - 1].first_slot == b->list[b->count - 1].first_slot &&
           a->list[a->count - 1].version == b->list[b->count - 1].version;
}

void tn__positions_open(struct tn__positions *positions, const struct tn__log_meter *meter,
                        uint64_t stored, uint64_t committed)
{
    positions->measured = stored;
    tn__positions_measure(positions, meter, committed);
    positions->space.found_bytes = positions->space.kept_bytes;
}

void tn__positions_measure(struct tn__positions *positions, const struct tn__log_meter *meter,
                           uint64_t last)
{
    positions->space.kept_bytes += tn__meter_read(meter, positions->measured + 1, last);
    positions->measured = tn__larger(positions->measured, last);
}

void tn__positions_allow(struct tn__positions *positions, const struct tn__log_position *position,
                         const struct tn_log_configurations *known,
                         const struct tn_log_status *status)
{
    if (position->slot < positions->next.slot) {
        return; /* an older position, from a new leader that knows less than the former one */
    }
    bool is_urgent = position->is_safe == 0 || positions->holders != 0 ||
                     !are_same(&position->configurations, known);
    bool has_log = status->retained <= tn__larger(status->committed, status->proposed);
    /* A position also repairs a damaged log (W3). */
    bool is_useful = has_log || status->state != TN_LOG_STATE_FOLLOWER ||
                     position->slot >= status->committed + TN_POSITIONS_APART_SLOTS;
    positions->next = *position;
    positions->urgency = is_urgent   ? TN_POSITION_NOW
                         : is_useful ? TN_POSITION_SOON
                                     : TN_POSITION_LATER;
}

bool tn__positions_bound(struct tn__positions *positions, const struct tn__log_position *newest,
                         struct tn__witnessed_space all, uint64_t bytes_max, bool has_room)
{
    bool is_storing = atomic_load(&positions->job) != TN_TRANSFER_FREE;
    uint64_t limit = all.found_bytes > bytes_max && has_room ? 2 * all.found_bytes : bytes_max;
    if (all.kept_bytes > limit - bytes_max / 2 && positions->middle.slot == 0 && !is_storing) {
        positions->middle = *newest;
    }
    return all.kept_bytes > limit;
}

void tn__positions_drop_half(struct tn__positions *positions)
{
    if (positions->middle.slot > positions->next.slot) {
        positions->next = positions->middle;
        positions->urgency = TN_POSITION_NOW;
        positions->is_at_bound = positions->is_at_bound || positions->middle.is_safe == 0;
    }
}

bool tn__positions_test_disk(struct tn__positions *positions, tn_time now)
{
    bool is_due = positions->urgency == TN_POSITION_LATER &&
                  positions->next.slot > positions->tested &&
                  now >= positions->tested_at + TN_POSITIONS_APART_NS;
    if (is_due) {
        positions->tested = positions->next.slot;
        positions->tested_at = now;
    }
    return is_due;
}

bool tn__positions_begin(struct tn__positions *positions, uint64_t stored, bool rests, tn_time now,
                         uint64_t random)
{
    enum tn__position_urgency urgency = rests ? positions->urgency : TN_POSITION_NOW;
    bool may_wait = urgency == TN_POSITION_SOON || positions->has_failed;
    if (positions->next.slot == 0 || urgency == TN_POSITION_LATER ||
        atomic_load(&positions->job) != TN_TRANSFER_FREE ||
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

/* The rest is measured anew, because the WAL may have moved records since they were added. */
static void forget_dropped_space(struct tn__positions *positions, const struct tn__log_meter *meter)
{
    const struct tn__log_position *stored = &positions->storing;
    struct tn__witnessed_space *space = &positions->space;
    space->kept_bytes = tn__meter_read(meter, stored->slot + 1, positions->measured);
    space->found_bytes =
        stored->is_safe != 0 ? tn__smaller(space->found_bytes, space->kept_bytes) : 0;
    positions->measured = tn__larger(positions->measured, stored->slot);
}

bool tn__positions_end(struct tn__positions *positions, const struct tn__log_meter *meter,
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
        forget_dropped_space(positions, meter);
    }
    return true;
}
