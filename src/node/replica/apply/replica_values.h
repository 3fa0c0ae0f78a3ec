/* Determines whether a slot of a replicated log is absent, not applied yet, applied, or applied
 * without effect. tn_group_value() needs this when an application reads the log (K4). */
#ifndef TN_REPLICA_REPLICA_VALUES_H
#define TN_REPLICA_REPLICA_VALUES_H

#include "node/replica/replica.h"

enum tn__slot_effect {
    TN_SLOT_ABSENT = 0, /* the slot is not committed on this member, or is compacted */
    TN_SLOT_UNDECIDED,  /* the slot is committed, but not applied yet */
    TN_SLOT_EXECUTED,
    TN_SLOT_SKIPPED, /* the slot's value had no effect, as with a repeated request */
};

/* Get the status of a log slot. Precondition: the consensus group is open and has an executor,
 * which applies its entries. A result other than TN_SLOT_ABSENT does not guarantee that the slot's
 * value is on disk: a snapshot from another member may have replaced the slot. */
enum tn__slot_effect tn__replica_slot_effect(const struct tn__replica *replica, uint32_t group,
                                             uint64_t slot);

#endif
