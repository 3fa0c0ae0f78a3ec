/* Is this member's store stalled? The client of a plain lock may then go on without its check for
 * durable locks (locks/other_kind.h).
 *
 * The first question starts a linearizable read. The store is *stalled* once no such read has
 * succeeded, and its revision has not changed, for as long as a client's read waits for a
 * leader. */
#ifndef TN_SERVICE_ETCD_STALL_H
#define TN_SERVICE_ETCD_STALL_H

#include "service/service.h"

typedef bool tn__key_filter(const char *key, size_t key_bytes, size_t name_bytes, int64_t lease);

/* True: the store is stalled, and its copy has no key below `name`/ that passes the filter. False
 * also if there are more keys than one step may read. */
bool tn__service_is_stalled(struct tn__service *service, struct tn__span name,
                            tn__key_filter *filter, tn_time now);

#endif
