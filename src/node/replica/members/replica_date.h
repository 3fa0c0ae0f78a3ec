/* The counter at which a new cluster begins: steps 2 and 3 of common/node_base/date_floor.h. */
#ifndef TN_REPLICA_REPLICA_DATE_H
#define TN_REPLICA_REPLICA_DATE_H

#include "node/replica/replica.h"

/* Give the date floors to the lease machine. Call this at the start, and for each new connection
 * before its counter is followed. */
void tn__replica_follow_date(struct tn__replica *replica);

#endif
