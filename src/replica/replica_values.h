/* The status of a slot when a program reads a group's log with tn_group_value() (K4). */
#ifndef TN_REPLICA_REPLICA_VALUES_H
#define TN_REPLICA_REPLICA_VALUES_H

#include "replica/replica.h"

enum tn__slot_effect {
    TN_SLOT_ABSENT = 0, /* the slot is not committed on this member, or is compacted */
    TN_SLOT_UNDECIDED,  /* the slot is committed, but not applied yet */
    TN_SLOT_EXECUTED,
    TN_SLOT_SKIPPED, /* the slot's value had no effect, as with a repeated request */
};

/* Get the status of a slot. Precondition: the group is open and has an executor. Even a slot that
 * is reported as present may be missing on disk, if a snapshot from another member has replaced
 * it. */
enum tn__slot_effect tn__replica_slot_effect(const struct tn__replica *replica, uint32_t group,
                                             uint64_t slot);

#endif
