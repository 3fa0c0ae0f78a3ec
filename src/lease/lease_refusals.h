/*
 * Finds out which node owns (holds) a lease, from the replies in which acceptors reject this node's
 * attempt to acquire the lease (L2 in docs/lease.md).
 *
 * A rejection reports the lease that the acceptor has granted. That is only one vote, so the
 * proposer of that lease may still have lost. The proposer is confirmed as the owner in two cases:
 *   - It has announced to this node that it has won (L1), and an acceptor on a member other than
 *     this node has reported a lease of the same proposer.
 *   - A majority has reported the same lease, and the proposer's announcement may not reach this
 *     node (announcements are off, or the two were not connected in time). This is weaker: the
 *     proposer may have given up before the last vote.
 * Both cases need a reply from a member other than this node, sent after this node's attempt began.
 * The running process never confirms itself as the owner.
 */
#ifndef TN_LEASE_LEASE_REFUSALS_H
#define TN_LEASE_LEASE_REFUSALS_H

#include "lease/lease_machine.h"

/*
 * A node that wins a lease may announce this to other nodes (L1). Return the Paxos ballot
 * (proposal number) of the win that was announced to this node. Returns the empty ballot if there
 * was no announcement, or if the announced lease has surely expired.
 */
struct tn_ballot tn__lease_announced(const struct tn__lease_turn *turn, uint32_t table,
                                     uint32_t slot);

/*
 * A member's reply to this node's attempt to acquire a lease may report an existing lease. Count
 * that report as evidence of which node holds the lease, for tn__lease_refusals_confirm(). Returns
 * false if the reply reports no lease, or is for another attempt.
 */
bool tn__lease_refusals_count(const struct tn__lease_turn *turn, const struct tn_message *answer,
                              struct tn__lease_contender *contender);

/*
 * Acceptors have rejected this node's attempt to acquire a lease, and have reported an existing
 * lease with the ballot contender->refusals.lease. Are these reports enough to conclude that the
 * proposer of that ballot holds the lease? The top of this file has the conditions.
 */
bool tn__lease_refusals_confirm(const struct tn__lease_turn *turn, uint32_t table,
                                const struct tn__lease_contender *contender);

/*
 * A non-blocking request to acquire a lease fails only when acceptors confirm that another node
 * holds the lease. If another node seems to hold it, schedule a Paxos round to get that
 * confirmation, and return true. The round starts at once, or after the round in flight has failed
 * without a confirmation. A non-voter cannot run a round. It fails the request instead, names the
 * node that has announced winning the lease, and returns false.
 */
bool tn__lease_refusals_probe(struct tn__lease_turn *turn, uint32_t table,
                              struct tn__lease_contender *contender);

#endif
