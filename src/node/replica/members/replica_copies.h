/* The copies of a replica's groups (copies.h), for status and metrics. */
#ifndef TN_REPLICA_REPLICA_COPIES_H
#define TN_REPLICA_REPLICA_COPIES_H

#include "node/replica/members/copies.h"
#include "node/replica/replica.h"

/* replica_seen.c: the copies of the group that has the fewest. */
struct tn__copies tn__replica_fewest_copies(const struct tn__replica *replica);

#endif
