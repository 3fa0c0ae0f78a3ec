/* Why this member has released the lease of a group's leader, for the operator's log. */
#ifndef TN_REPLICA_LEADER_CHANGE_H
#define TN_REPLICA_LEADER_CHANGE_H

#include "replica/replica.h"

/* Call this from the world's notify_lease(), at a TN_NOTICE_RELEASED that the world has not
 * requested itself. `successor` is the notice's node. Returns a constant text that continues a
 * sentence whose subject is this member. */
const char *tn__replica_release_reason(const struct tn__replica *replica, uint32_t key,
                                       tn_node_id successor);

#endif
