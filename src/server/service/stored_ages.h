/* The ages of leases that a member keeps over an orderly restart (Y14 to Y17 in renewals.md). They
 * have the same bytes in memory and in their file (paxos/disk/ages_file.h). An empty buffer stands
 * for no ages.
 *
 *   offset  bytes  field
 *        0      4  the version of the group's configuration that the member had executed
 *        4         for each lease, by rising unsigned id: id 8, number of its grant 8, age in ns 8
 */
#ifndef TN_SERVICE_STORED_AGES_H
#define TN_SERVICE_STORED_AGES_H

#include "common/base/buffer.h"
#include "server/kv/kv.h"

/* Fill the empty buffer with the ages that the store's leases had at the time `at`. It stays empty
 * if there is no lease. The caller holds the store's lock, and `memory` must never fail. */
void tn__stored_ages_collect(struct tn__buffer *ages, const struct tn__memory *memory,
                             const struct tn__kv *kv, tn_time at, uint32_t configuration);

/* Are there ages, and were they collected under this version of the configuration? */
bool tn__stored_ages_are_of(const struct tn__buffer *ages, uint32_t configuration);

/* The stored age of this grant of a lease; 0: there is none. */
tn_time tn__stored_age(const struct tn__buffer *ages, int64_t lease, uint64_t grant);

/* Set the stored age of a lease to 0, if there is one. */
void tn__stored_ages_touch(struct tn__buffer *ages, int64_t lease);

#endif
