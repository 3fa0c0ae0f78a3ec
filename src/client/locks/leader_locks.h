/* Python's lead() holds its name in the table `leader` and in the first table. The second lock has
 * the same label, and at most the lease time of `leader` as its TTL. A list of holders shows only
 * the lock of `leader`, which has the fencing token. */
#ifndef TN_CLIENT_LEADER_LOCKS_H
#define TN_CLIENT_LEADER_LOCKS_H

#include "client/calls/fields.h"

/* Do these answers of /v1/who show the two locks of one leader? `first` is about the first table,
 * and `other` about a later one. `status` is the answer of /v1/status. */
bool tn__is_one_leader(const json_t *first, const json_t *other, const json_t *status);

#endif
