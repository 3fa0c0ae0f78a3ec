/* See replica_values.h. */
#include "node/replica/apply/replica_values.h"

#include "common/base/assert.h"

enum tn__slot_effect tn__replica_slot_effect(const struct tn__replica *replica, uint32_t group,
                                             uint64_t slot)
{
    const struct tn__replica_group *here = tn__replica_here(replica, group);
    tn_assert(here != NULL && here->executor != NULL);
    const struct tn__executor *executor = here->executor;
    const struct tn__checkpoints *checkpoints = &executor->checkpoints;
    struct tn_log_status status;
    tn_log_status(here->log, replica->now, &status);
    bool is_in_gap = slot >= checkpoints->gap_first && slot < checkpoints->gap_end;
    if (slot == 0 || slot < executor->skipped.shown_from || slot > status.committed || is_in_gap ||
        (slot < status.retained && slot < checkpoints->hold)) {
        return TN_SLOT_ABSENT;
    }
    if (slot > executor->passed) {
        return TN_SLOT_UNDECIDED;
    }
    return tn__skipped_slots_have(&executor->skipped, slot) ? TN_SLOT_SKIPPED : TN_SLOT_EXECUTED;
}
