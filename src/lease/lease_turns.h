/*
 * Fairness: members that wait for the same lease get it in round-robin order (H5 in docs/lease.md).
 *
 * A Prepare shows that its sender wants the lease, and with which priority. Each contender (a node
 * that wants or owns the lease) records these senders, so the next owner knows them too:
 *
 *                          Prepare of m
 *     m does not wait  ------------------>  m waits
 *                      <------------------
 *           Accept or Release of m, or a Release that names m as the successor
 *
 * An owner whose client is done hands the lease over (H1) to the next waiting member, in the cyclic
 * order of member indexes.
 *
 * A waiter's next attempt may be a lease time away. So it sends *hints*: a Prepare when it starts
 * to wait, the same to each member that starts to contend later, and a Release when it gives up.
 * Their ballot has the attempt number 0, which is below that of every real attempt.
 *
 * Invariants
 *   1. A hint changes no acceptor and no attempt. An older version without hints handles it like
 *      any Prepare or Release with a low ballot, which preempts no attempt and clears no lease.
 *   2. Safety does not depend on the set of waiting members: a wrong entry costs one needless
 *      delay.
 */
#ifndef TN_LEASE_LEASE_TURNS_H
#define TN_LEASE_LEASE_TURNS_H

#include "lease/lease_machine.h"

/*
 * Is this a hint: a Prepare or Release with attempt number 0, which only reports that its sender
 * starts or stops waiting for the lease? A hint must not be given to the acceptor.
 */
bool tn__lease_turns_is_hint(const struct tn_message *message);

/* Update the set of members that wait for a lease, on a received Prepare, Accept or Release. */
void tn__lease_turns_note(struct tn__lease_turn *turn, const struct tn_message *message,
                          uint32_t slot);

/* If this node waits for a lease that members get in round-robin order, report that it waits to the
 * other members. */
void tn__lease_turns_announce(struct tn__lease_turn *turn, uint32_t table,
                              const struct tn__lease_contender *contender);

/*
 * Does this node wait for its turn to own the lease, and has it just promised another member's
 * ballot? Its own Prepare would preempt that member, whose votes could then block the lease for a
 * lease time.
 */
bool tn__lease_turns_is_second(const struct tn__lease_turn *turn, uint32_t table,
                               const struct tn__lease_contender *contender);

/*
 * Send the other members a Release message, to report that this node stops waiting for the lease.
 * Does nothing if this node owns the lease or is acquiring it: that sends its own Release.
 */
void tn__lease_turns_withdraw(struct tn__lease_turn *turn, uint32_t table,
                              const struct tn__lease_contender *contender);

/*
 * If this node owns the lease and another member with `priority` or a better one waits, hand the
 * lease over to that member, as tn__lease_give_up() does. Returns true in that case.
 */
bool tn__lease_turns_pass(struct tn__lease_turn *turn, uint32_t table,
                          struct tn__lease_contender *contender, uint8_t priority,
                          tn_time not_before);

#endif
