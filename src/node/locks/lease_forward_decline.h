/* The replies that need no lock service, so that a node without a client port can give them: see
 * lease_forward.h. */
#ifndef TN_LOCKS_LEASE_FORWARD_DECLINE_H
#define TN_LOCKS_LEASE_FORWARD_DECLINE_H

#include <tenure/lease.h>

#include "node/locks/lease_forward_note.h"

/* This member's reply to QUERY. */
struct tn__forward_reply tn__forward_query_reply(const struct tn_lease *leases,
                                                 const struct tn__forward_request *request,
                                                 bool has_store, tn_time now);

/* The reply of a node that has no client port, and so no clients. Empty: the note needs none.
 * `leases` may be NULL. */
struct tn__span tn__forward_decline(uint8_t bytes[TN_FORWARD_NOTE_BYTES_MAX], struct tn__span note,
                                    const struct tn_lease *leases, bool has_store, tn_time now);

#endif
