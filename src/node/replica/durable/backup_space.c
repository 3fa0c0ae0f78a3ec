/* See backup_space.h. */
#include "node/replica/durable/backup_space.h"

#include "common/base/numbers.h"

/* The data needs up to 3 * (its state + this): see "Disk" in docs/reference/sizing.md. */
#define SIZING_LOG_BYTES (64ULL << 20)

static uint64_t bytes_above(uint64_t bytes, uint64_t bound)
{
    return bytes - tn__smaller(bytes, bound);
}

/* However large the data is already, the next checkpoint and the next segment must fit. */
static uint64_t reserve_for_data(const struct tn__backup_space *space)
{
    uint64_t peak = 3 * (space->state_bytes + tn__larger(SIZING_LOG_BYTES, space->segment_bytes));
    return tn__larger(bytes_above(peak, space->data_bytes),
                      space->state_bytes + space->segment_bytes);
}

struct tn__backup_plan tn__backup_space_plan(const struct tn__backup_space *space)
{
    uint64_t reserve = space->has_data ? reserve_for_data(space) : 0;
    uint64_t for_both = bytes_above(reserve + space->new_bytes, space->free_bytes);
    if (for_both <= space->old_bytes) {
        return (struct tn__backup_plan){.delete_bytes = for_both};
    }
    uint64_t for_data = bytes_above(reserve, space->free_bytes);
    bool helps = space->old_bytes >= tn__smaller(for_data, space->segment_bytes);
    return (struct tn__backup_plan){
        .delete_bytes = helps ? tn__smaller(for_data, space->old_bytes) : 0,
        .missing_bytes = space->has_data ? for_both - space->old_bytes : 0};
}

int tn__backup_entry_compare(const void *one, const void *other)
{
    const struct tn__backup_entry *a = one;
    const struct tn__backup_entry *b = other;
    if (a->is_ahead != b->is_ahead) {
        return a->is_ahead ? -1 : 1;
    }
    return (a->made_at > b->made_at) - (a->made_at < b->made_at);
}

/* If only some backups of another cluster are ahead, either clock may be the wrong one. So the last
 * of each kind stays. */
bool tn__backup_may_delete(const struct tn__backup_entry *entries, size_t count, size_t index,
                           uint64_t own_cluster)
{
    const struct tn__backup_entry *old = &entries[index];
    for (size_t i = index + 1; i < count; i++) {
        if (entries[i].cluster == old->cluster &&
            (old->cluster == own_cluster || entries[i].is_ahead == old->is_ahead)) {
            return true;
        }
    }
    return false;
}
