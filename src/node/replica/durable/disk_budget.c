/* See disk_budget.h.
 *
 * The WAL itself must not wait, because the checkpoint may need a slot of the waiting batch, and a
 * follower's next batch would grow until no segment fits it. These ways are worse, too:
 *   - If the wait counted as a full disk, the leader would release its lease, and writes would fail
 *     before their timeout.
 *   - A file that reserves the checkpoint's space frees nothing, and each change of the state's
 *     size would be a write.
 *   - A time limit for save() would fill the disk, because a large state may need any time.
 *   - If the log waited until another member has copied the checkpoint, one slow link would stop
 *     the majority. If it never waited, fast writers would keep out a member that lacks only a
 *     second.
 *   - A proposal that times out in a wait gets no error of its own, because programs repeat a
 *     proposal after TN_ERROR_NO_QUORUM. Only its `cause` and `why` name the wait. */
#include "node/replica/durable/disk_budget.h"

#include "common/base/assert.h"
#include "node/replica/durable/free_space.h"
#include "node/replica/durable/positions.h"

/* A checkpoint is worth making if it frees this part of the bound on space, which all groups share,
 * and this part of its own size. */
#define WORTH_LOG_PART 8U
#define WORTH_STATE_PART 4U

/* The advised disk has more than three times the size of all states. */
#define STATE_DISK_PART 3U

/* The log waits below this part of a segment. The rest is for small records, and for moved ones. */
#define WAIT_SEGMENT_PART 4U

#define SHORT_SEGMENT_PART 8U
#define UPDATES_PER_SEGMENT 16U

static uint64_t excess_of(uint64_t bytes, uint64_t bound)
{
    return bytes - tn__smaller(bytes, bound);
}

/* ---- Groups ---------------------------------------------------------------------------------- */

/* The WAL removes its spare files for a reserve. A checkpoint that has begun may be smaller than
 * the state is now, and soon fails if it does not fit. */
static bool checkpoint_fits(const struct tn__disk_supply *supply,
                            const struct tn__group_demand *group)
{
    return group->is_saving ||
           excess_of(group->next_bytes, supply->wal.spare_bytes) < supply->wal.free_bytes;
}

static bool is_worth_making(const struct tn__disk_supply *supply,
                            const struct tn__group_demand *group, uint64_t log_bytes)
{
    uint64_t share = group->bound_bytes / WORTH_LOG_PART / tn__larger(supply->groups_count, 1);
    return log_bytes > tn__larger(share, group->last_bytes / WORTH_STATE_PART);
}

/* Values that are not executed yet may enlarge the state, too. */
void tn__disk_demand_add(struct tn__disk_demand *demand, const struct tn__disk_supply *supply,
                         const struct tn__group_demand *group)
{
    tn_assert(group->is_saving || group->written_bytes == 0);
    bool is_worth = is_worth_making(supply, group, group->log_bytes + group->unexecuted_bytes);
    uint64_t bytes_max = group->next_bytes_max + group->unexecuted_bytes;
    demand->last_bytes += group->last_bytes;
    demand->uncommitted_bytes += group->can_free ? group->uncommitted_bytes : 0;
    demand->largest_bytes = tn__larger(demand->largest_bytes, group->next_bytes);
    demand->next_bytes += is_worth || group->is_saving ? bytes_max : 0;
    if (group->is_saving) {
        demand->growth_bytes += excess_of(group->next_bytes_max, group->last_bytes);
        demand->written_bytes += tn__smaller(group->written_bytes, group->next_bytes_max);
        demand->pending_bytes += excess_of(group->next_bytes_max, group->written_bytes);
    }
    demand->is_busy = demand->is_busy || group->is_saving || group->is_dropping;
    demand->has_able_group = demand->has_able_group || group->can_free;
    demand->is_freeing = demand->is_freeing || group->is_dropping ||
                         (group->can_free && is_worth && checkpoint_fits(supply, group));
}

/* ---- The node -------------------------------------------------------------------------------- */

/* What the next checkpoints take in all, with three margins. The first is for the estimates. The
 * second is for a state that grows, as the log that has enlarged it is freed by whole segments
 * only. The third is for the record that begins a wait, and a short segment for later ones. */
static uint64_t find_checkpoint_bytes(const struct tn__disk_budget *budget,
                                      const struct tn__disk_supply *supply,
                                      const struct tn__disk_demand *demand)
{
    const struct tn__wal_usage *wal = &supply->wal;
    uint64_t disk_bytes =
        wal->free_bytes + wal->files_bytes + demand->last_bytes + demand->written_bytes;
    uint64_t bytes = tn__larger(demand->largest_bytes,
                                tn__smaller(demand->next_bytes, disk_bytes / STATE_DISK_PART));
    return bytes + tn__smaller(bytes, wal->segment_bytes) +
           tn__smaller(demand->growth_bytes, wal->segment_bytes) +
           tn__smaller(budget->record_bytes_max, wal->segment_bytes) +
           wal->segment_bytes / SHORT_SEGMENT_PART;
}

/* Records that are not written yet belong to no group's log, but soon will. */
static bool is_space_being_freed(const struct tn__disk_supply *supply,
                                 const struct tn__disk_demand *demand)
{
    bool is_backlogged = supply->unwritten_bytes >= supply->wal.segment_bytes;
    return demand->is_freeing ||
           (demand->has_able_group && (supply->is_shrinking || is_backlogged));
}

static void set_pressure(struct tn__disk_budget *budget, enum tn__log_pressure pressure,
                         tn_time now)
{
    budget->waits_since = tn__disk_budget_waits(budget) ? budget->waits_since : now;
    budget->pressure = pressure;
}

static enum tn__log_pressure pressure_of_wait(const struct tn__disk_budget *budget)
{
    return budget->credit_bytes < budget->wait_bytes / 2 ? TN_PRESSURE_STOP : TN_PRESSURE_WAIT;
}

void tn__disk_budget_restrict(struct tn__disk_budget *budget, tn_time now)
{
    if (pressure_of_wait(budget) > budget->pressure) {
        set_pressure(budget, pressure_of_wait(budget), now);
        tn__disk_budget_expire(budget);
    }
}

bool tn__disk_budget_saved(struct tn__disk_budget *budget)
{
    tn__disk_budget_expire(budget);
    budget->is_outdated = budget->is_outdated || tn__disk_budget_is_scarce(budget);
    return budget->is_outdated;
}

/* X5. A full disk does not lower the bound. Another program's failing allocation may hold all free
 * space for a moment, and that must not cost the second copy of the writes. */
static void note_unused_space(struct tn__disk_budget *budget, const struct tn__wal_usage *wal)
{
    if (wal->free_bytes >= tn__free_space_full_bytes(wal->segment_bytes)) {
        /* `ready_bytes` may include a spare file. */
        budget->unused_bytes = wal->free_bytes + tn__larger(wal->ready_bytes, wal->spare_bytes);
        budget->segment_bytes = wal->segment_bytes;
    }
}

/* The WAL may hold as much that is not needed as what is (paxos/disk/wal_move.c). It also takes its
 * next segment ahead, and the disk is nearly full without a further one. The witness's own writes
 * don't change the sum of kept and unused bytes, so they don't move the bound. */
uint64_t tn__disk_budget_witness_bound(const struct tn__disk_budget *budget, uint64_t wanted_bytes,
                                       uint64_t kept_bytes)
{
    uint64_t fitting = excess_of(kept_bytes + budget->unused_bytes, 2 * budget->segment_bytes) / 2;
    return budget->segment_bytes != 0
               ? tn__smaller(wanted_bytes, tn__larger(fitting, TN_WITNESS_BYTES_MIN))
               : wanted_bytes;
}

void tn__disk_budget_update(struct tn__disk_budget *budget, const struct tn__disk_supply *supply,
                            const struct tn__disk_demand *demand, tn_time now)
{
    const struct tn__wal_usage *wal = &supply->wal;
    if (wal->free_bytes == TN_WAL_FREE_UNKNOWN) {
        *budget = (struct tn__disk_budget){.measurement = wal->measurement,
                                           .update_in_bytes = UINT64_MAX};
        return;
    }
    note_unused_space(budget, wal);
    uint64_t checkpoint_bytes = find_checkpoint_bytes(budget, supply, demand);
    uint64_t reserve = excess_of(checkpoint_bytes, demand->written_bytes);
    uint64_t available =
        excess_of(wal->ready_bytes + excess_of(wal->free_bytes, reserve), supply->unwritten_bytes);
    uint64_t least = wal->segment_bytes / WAIT_SEGMENT_PART;
    bool is_freeing = is_space_being_freed(supply, demand);
    bool is_spent = available < (tn__disk_budget_waits(budget) ? 2 * least : least);
    bool is_lent = is_freeing && supply->is_shrinking && wal->free_bytes < reserve;
    budget->is_outdated =
        is_lent || (budget->is_outdated && budget->measurement == wal->measurement);
    budget->measurement = wal->measurement;
    budget->update_in_bytes = wal->segment_bytes / UPDATES_PER_SEGMENT;
    budget->is_short = available < wal->segment_bytes || wal->free_bytes < reserve;
    budget->reserve_bytes = is_freeing ? tn__larger(reserve, 1) : 0;
    budget->ample_bytes = checkpoint_bytes + 2 * wal->segment_bytes;
    budget->unclaimed_bytes = excess_of(wal->free_bytes, demand->pending_bytes);
    budget->has_claims = demand->is_busy || supply->is_shrinking;
    /* With nothing to wait for yet, a turn may append a segment. Then it is backlogged. */
    budget->credit_bytes = tn__larger(available, is_freeing ? 0 : wal->segment_bytes + least);
    budget->wait_bytes = is_freeing || demand->has_able_group ? least : 0;
    enum tn__log_pressure least_pressure =
        2 * demand->uncommitted_bytes > available ? TN_PRESSURE_NO_GAPS : TN_PRESSURE_NONE;
    set_pressure(budget,
                 !is_freeing || !budget->is_short ? least_pressure
                 : is_spent                       ? pressure_of_wait(budget)
                                                  : TN_PRESSURE_URGENT,
                 now);
}

/* A checkpoint that may not fit begins only if no other space is about to be freed. */
enum tn__checkpoint_claim tn__disk_budget_claim(struct tn__disk_budget *budget,
                                                const struct tn__disk_supply *supply,
                                                const struct tn__group_demand *group)
{
    if (budget->is_outdated && !group->is_saving) {
        return TN_CLAIM_DEFERRED;
    }
    if (!budget->is_short) {
        return TN_CLAIM_NONE;
    }
    if (group->is_saving) {
        return TN_CLAIM_URGENT;
    }
    uint64_t bytes = budget->has_claims ? group->next_bytes_max : group->next_bytes;
    if (!group->can_free || !is_worth_making(supply, group, group->log_bytes) ||
        bytes >= budget->unclaimed_bytes) {
        return budget->pressure >= TN_PRESSURE_URGENT ? TN_CLAIM_DEFERRED : TN_CLAIM_NONE;
    }
    budget->unclaimed_bytes = excess_of(budget->unclaimed_bytes, group->next_bytes_max);
    budget->has_claims = true;
    return TN_CLAIM_URGENT;
}
