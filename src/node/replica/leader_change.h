/* Why this member's tenure as the leader of a group has ended, for the operator's log. */
#ifndef TN_REPLICA_LEADER_CHANGE_H
#define TN_REPLICA_LEADER_CHANGE_H

#include "node/replica/replica.h"

/* Call this from the world's notify_lease(), at TN_NOTICE_LOST or TN_NOTICE_RELEASED. Only the
 * world knows whether the node `is_stopping`, and whether its event loop `has_paused`. Returns a
 * constant text that continues a sentence whose subject is this member. */
const char *tn__replica_end_reason(const struct tn__replica *replica, uint32_t key,
                                   const struct tn_notice *notice, bool is_stopping,
                                   bool has_paused);

#endif
