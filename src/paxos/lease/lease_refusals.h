/*
 * Finds out which node owns (holds) a lease, from the replies in which acceptors reject this node's
 * attempt to acquire the lease (L2 in docs/internals/lease.md).
 *
 * A rejection reports the lease that the acceptor has granted. That is only one vote, so the
 * proposer of that lease may still have lost. Either of these confirms the proposer as the owner:
 *   - The proposer has announced its win to this node (L1), and a rejection reports a lease of that
 *     proposer.
 *   - A majority reports the same lease, and this node cannot count on an announcement, because
 *     announcements are off or the proposer connected too late. This evidence is weaker: the
 *     proposer may have given up before the last vote. So where announcements are off, the
 *     majority must include the proposer, if a round trip to it is measured. A proposer reports its
 *     own vote there only when it has won.
 * In both cases, at least one report must come from another member, in reply to this attempt. A
 * lease that this node has proposed since its last restart is never confirmed in this way.
 */
#ifndef TN_LEASE_LEASE_REFUSALS_H
#define TN_LEASE_LEASE_REFUSALS_H

#include "paxos/lease/lease_machine.h"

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
 * Does another node seem to own this lease? If winners announce their leases, only an announcement
 * counts as evidence. A ballot that this node has accepted does not count then: that ballot's round
 * may still be in flight, and a new round would preempt it.
 */
bool tn__lease_expects_owner(const struct tn__lease_turn *turn, uint32_t table, uint32_t slot);

/*
 * Handle a non-blocking request for a lease that another node seems to hold. The request fails only
 * when a Paxos round confirms that holder, so schedule a round and return true. The round starts at
 * once, or after the round in flight has failed without a confirmation.
 *
 * A non-voter cannot run a round, so it fails the request at once and returns false. Its failure
 * notice tells the application which node last claimed to hold the lease.
 */
bool tn__lease_refusals_probe(struct tn__lease_turn *turn, uint32_t table,
                              struct tn__lease_contender *contender);

#endif
