/* Tells a member that an operator has announced from one that has been started. */
#ifndef TN_REPLICA_ANNOUNCED_H
#define TN_REPLICA_ANNOUNCED_H

#include "common/base/bytes.h"
#include "node/replica/members/planner_orders.h"

/* An operator has added the member, and has yet to start it. A founder's disk id is all zeros. */
static inline bool tn__is_announced(const uint8_t disk_id[16])
{
    return tn__get_u64(disk_id) == TN_ANNOUNCED_DISK_MARK && tn__get_u64(disk_id + 8) != 0;
}

#endif
