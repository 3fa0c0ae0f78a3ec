/*
 * The slots whose values had no effect (K4): repeated requests, and those that were refused for
 * their once-only id or their leader.
 *
 * The log has such a value like any other. Only the execution shows that it is skipped, and the log
 * before a checkpoint is never executed again. So each member keeps these slots for as long as it
 * keeps their values, and writes them into its checkpoints.
 *
 * After a restart, compacted slots may reappear because their segment was still needed. So a
 * checkpoint also records the slot from which its set is complete, and earlier slots are hidden.
 *
 * Invariant: the slots are strictly ascending.
 */
#ifndef TN_REPLICA_SKIPPED_SLOTS_H
#define TN_REPLICA_SKIPPED_SLOTS_H

#include <tenure/state_machine.h>

#include "base/buffer.h"

/* All zero: an empty set. The functions get the same `memory` each time. */
struct tn__skipped_slots {
    uint64_t *slots;
    size_t count;
    size_t capacity;
    uint64_t complete_from; /* earlier skipped slots may be missing */
    uint64_t shown_from;    /* `complete_from` of the checkpoint that the start has loaded */
};

void tn__skipped_slots_free(struct tn__skipped_slots *skipped, const struct tn__memory *memory);

/* Get memory for `more` further slots. False: there is none. */
bool tn__skipped_slots_reserve(struct tn__skipped_slots *skipped, const struct tn__memory *memory,
                               size_t more);

/* Add a slot above all others. Its memory was reserved. */
void tn__skipped_slots_add(struct tn__skipped_slots *skipped, uint64_t slot);

bool tn__skipped_slots_have(const struct tn__skipped_slots *skipped, uint64_t slot);

/* Remove the slots below `first`. */
void tn__skipped_slots_trim(struct tn__skipped_slots *skipped, uint64_t first);

/* Copy `complete_from` and the slots up to `last` into the empty set `copy`. False: no memory. */
bool tn__skipped_slots_copy(struct tn__skipped_slots *copy, const struct tn__skipped_slots *skipped,
                            const struct tn__memory *memory, uint64_t last);

/* Write the set as the current part of a checkpoint. Errors: as tn_checkpoint_write(). */
int tn__skipped_slots_save(const struct tn__skipped_slots *skipped, struct tn_checkpoint *to);

/* Read such a part into an empty set. Errors: as tn_checkpoint_read(); TN_ERROR_NO_MEMORY;
 * TN_ERROR_MALFORMED (the slots do not rise, or are above that of the checkpoint). */
int tn__skipped_slots_load(struct tn__skipped_slots *skipped, const struct tn__memory *memory,
                           struct tn_checkpoint *from);

#endif
