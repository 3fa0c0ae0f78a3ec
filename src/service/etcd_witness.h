/* A witness's part in the renewal of leases (X7; etcd_renewals.h).
 *
 * A witness has no store, so it knows no lease. It keeps one time: that of the last HOLD with a
 * renewal, or of its start. No renewal that it has acknowledged is younger, so the time since then
 * is a safe age for each lease. */
#ifndef TN_SERVICE_ETCD_WITNESS_H
#define TN_SERVICE_ETCD_WITNESS_H

#include <tenure/types.h>

#include "service/etcd_note.h"

struct tn__etcd_witness {
    tn_time held_at;
};

/* A former process may have acknowledged a renewal just before. */
static inline struct tn__etcd_witness tn__etcd_witness_start(tn_time now)
{
    return (struct tn__etcd_witness){.held_at = now};
}

/* Handle a member's message. The reply, if there is one, replaces the contents of `reply`. `memory`
 * must never fail. False: the message is malformed. */
bool tn__etcd_witness_note(struct tn__etcd_witness *witness, struct tn__span bytes, tn_time now,
                           const struct tn__memory *memory, struct tn__buffer *reply);

#endif
