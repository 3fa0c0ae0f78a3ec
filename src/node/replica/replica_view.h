/* The replica's status for the client API, which must not read the replica's fields directly. */
#ifndef TN_REPLICA_REPLICA_VIEW_H
#define TN_REPLICA_REPLICA_VIEW_H

#include "node/replica/replica.h"

/* The part of tn__replica_group_view() that needs neither the leader lease nor the log's status:
 * `roster`, `term`, `has_halted` and `is_isolated`. All other fields are zero. */
void tn__replica_brief_view(const struct tn__replica *replica, uint32_t group,
                            const struct tn__roster *roster, struct tn__group_view *view);

/* The feature levels of this member, and those that its peers have announced. */
const struct tn__levels *tn__replica_levels(const struct tn__replica *replica);

const struct tn__latencies *tn__replica_latencies(const struct tn__replica *replica);

/* The longest round trip to a voter; 0: none is measured. */
tn_time tn__replica_longest_round_trip(const struct tn__replica *replica);

/* Q5: the lease time D_P that this member uses in the table. */
tn_time tn__replica_lease_time(const struct tn__replica *replica, uint32_t table);

/* Q5: the lease time that another member asks for. Valid while that member is connected. */
tn_time tn__replica_asked_time(const struct tn__replica *replica, uint32_t member, uint32_t table);

#endif
