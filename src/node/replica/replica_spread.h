/* The replica's part of spread.h. Its queries are those of peers/replica_status.h. For
 * replica*.c only. */
#ifndef TN_REPLICA_REPLICA_SPREAD_H
#define TN_REPLICA_REPLICA_SPREAD_H

#include "node/replica/replica.h"

/* Is `id` the preferred voter? Never without the option, or while that voter leaves the cluster. */
bool tn__replica_prefers(const struct tn__replica_group *group, tn_node_id id);

/* `member` asks this leader for the lease, with a better priority or, if `is_tie`, with the same.
 * Returns true if it is to get the lead. Without the option, the better priority is enough. */
bool tn__replica_favours(struct tn__replica_group *group, uint32_t member, bool is_tie);

/* Run the check if it is due. Returns when the next one is, or TN_TIME_NEVER. */
tn_time tn__replica_check_spread(struct tn__replica_group *group);

#endif
