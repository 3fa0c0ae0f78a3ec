/* What the refusals of an attempt show about the owner of its name (L2 in docs/lease.md).
 *
 * A refusal names a lease that its sender has accepted. That is one vote, and the attempt that it
 * belongs to may have failed. An owner is confirmed only in these two cases:
 *   - an owner has announced itself (L1), and another member has named a lease of that owner
 *   - this node cannot expect an announcement, and a majority has named one and the same lease of
 *     another process. This is weaker: the proposer may have given up before the last vote
 * Both need an answer that another member has sent after the attempt began. */
#ifndef TN_LEASE_LEASE_REFUSALS_H
#define TN_LEASE_LEASE_REFUSALS_H

#include "lease/lease_machine.h"

/* L1: the lease that an owner has announced, if it may still last; else none. */
struct tn_ballot tn__lease_announced(const struct tn__lease_turn *turn, uint32_t table,
                                     uint32_t slot);

/* Count an answer of the event's sender. False: it names no lease, or is for another attempt. */
bool tn__lease_refusals_count(const struct tn__lease_turn *turn, const struct tn_message *answer,
                              struct tn__lease_contender *contender);

/* Is the process of contender->refusals.lease a confirmed owner? */
bool tn__lease_refusals_confirm(const struct tn__lease_turn *turn, uint32_t table,
                                const struct tn__lease_contender *contender);

/* A try needs a confirmed owner. If this node expects one, the contender's next attempt is due now,
 * or as soon as the one in flight has failed without confirming it. Returns true then. A member
 * that does not vote reports the announced owner instead. */
bool tn__lease_refusals_probe(struct tn__lease_turn *turn, uint32_t table,
                              struct tn__lease_contender *contender);

#endif
