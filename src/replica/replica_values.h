/* What a program finds when it reads the log of a group (K4): tn_group_value(). */
#ifndef TN_REPLICA_REPLICA_VALUES_H
#define TN_REPLICA_REPLICA_VALUES_H

#include "replica/replica.h"

enum tn__slot_effect {
    TN_SLOT_ABSENT = 0, /* it is not committed here, or no longer in the log */
    TN_SLOT_UNDECIDED,  /* it is committed, and not executed yet */
    TN_SLOT_EXECUTED,
    TN_SLOT_SKIPPED, /* its value had no effect */
};

/* For a group that is here, with an executor. The store may still lack a held slot that an earlier
 * copied checkpoint has replaced. */
enum tn__slot_effect tn__replica_slot_effect(const struct tn__replica *replica, uint32_t group,
                                             uint64_t slot);

#endif
