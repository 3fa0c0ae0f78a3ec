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

/*
 * The ballot of the lease that its owner has announced to this node (L1). Returns the empty ballot
 * if there is none, or if that lease has surely expired.
 */
struct tn_ballot tn__lease_announced(const struct tn__lease_turn *turn, uint32_t table,
                                     uint32_t slot);

/*
 * Count the lease that a member reports in its reply to this node's attempt to acquire it. Returns
 * false if the reply carries no lease, or is for another attempt.
 */
bool tn__lease_refusals_count(const struct tn__lease_turn *turn, const struct tn_message *answer,
                              struct tn__lease_contender *contender);

/*
 * Do the rejections of this node's attempt to acquire a lease confirm its owner? The candidate is
 * the proposer of the ballot contender->refusals.lease.
 */
bool tn__lease_refusals_confirm(const struct tn__lease_turn *turn, uint32_t table,
                                const struct tn__lease_contender *contender);

/*
 * A non-blocking request to acquire a lease fails only when another owner is confirmed. If this
 * node expects such an owner, schedule a Paxos round whose rejections will confirm it, and return
 * true. The round starts now, or when the one in flight has failed without a confirmation. A
 * non-voter reports the owner that has announced itself instead.
 */
bool tn__lease_refusals_probe(struct tn__lease_turn *turn, uint32_t table,
                              struct tn__lease_contender *contender);

#endif
