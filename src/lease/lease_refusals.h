/*
 * Derives the owner of a lease from the rejections of an attempt to acquire it (L2 in
 * docs/lease.md).
 *
 * A rejection carries a lease that its sender has accepted. That is only one vote, and its attempt
 * may have failed. An owner is confirmed only in these two cases:
 *   - an owner has announced itself (L1), and another member has reported a lease of that owner
 *   - this node cannot expect an announcement, and a majority has reported the same lease of
 *     another process. This is weaker: the proposer may have given up before the last vote
 * Both need a reply that another member has sent after the attempt began.
 */
#ifndef TN_LEASE_LEASE_REFUSALS_H
#define TN_LEASE_LEASE_REFUSALS_H

#include "lease/lease_machine.h"

/* The lease that an owner has announced, if it may not have expired; else none (L1). */
struct tn_ballot tn__lease_announced(const struct tn__lease_turn *turn, uint32_t table,
                                     uint32_t slot);

/* Count a reply from the event's sender. False: it carries no lease, or is for another attempt. */
bool tn__lease_refusals_count(const struct tn__lease_turn *turn, const struct tn_message *answer,
                              struct tn__lease_contender *contender);

/* Is the holder of contender->refusals.lease a confirmed owner? */
bool tn__lease_refusals_confirm(const struct tn__lease_turn *turn, uint32_t table,
                                const struct tn__lease_contender *contender);

/*
 * A non-blocking acquire fails only with a confirmed owner. If this node expects another owner,
 * schedule an attempt to confirm it, and return true. The attempt starts now, or when the one in
 * flight has failed without a confirmation. A non-voter reports the announced owner instead.
 */
bool tn__lease_refusals_probe(struct tn__lease_turn *turn, uint32_t table,
                              struct tn__lease_contender *contender);

#endif
