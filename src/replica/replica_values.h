/* The status of a slot when a program reads a group's log with tn_group_value() (K4). */
#ifndef TN_REPLICA_REPLICA_VALUES_H
#define TN_REPLICA_REPLICA_VALUES_H

#include "replica/replica.h"

enum tn__slot_effect {
    TN_SLOT_ABSENT = 0, /* it is not committed here, or no longer in the log */
    TN_SLOT_UNDECIDED,  /* it is committed, and not executed yet */
    TN_SLOT_EXECUTED,
    TN_SLOT_SKIPPED, /* its value had no effect */
};

/*
 * Precondition: the group is open and has an executor. Even a slot that is reported as present may
 * be missing on disk, if a checkpoint from another member has replaced it.
 */
enum tn__slot_effect tn__replica_slot_effect(const struct tn__replica *replica, uint32_t group,
                                             uint64_t slot);

#endif
