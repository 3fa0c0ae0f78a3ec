/*
 * Fairness: members that wait for the same lease get it in round-robin order (H5 in docs/lease.md).
 *
 * A node acquires a lease by a Paxos round (Prepare, then Accept), and gives it up by a Release
 * message. So a Prepare shows that its sender wants the lease, and with which priority. Every node
 * that wants or holds the lease tracks the waiting members, because it may have to choose the next
 * holder. It tracks each member m by these messages:
 *
 *                          Prepare of m
 *     m does not wait  ------------------>  m waits
 *                      <------------------
 *           Accept or Release of m, or a Release that names m as the successor
 *
 * When the application releases the lease, the holding node hands it over (H1) to the next waiting
 * member, in the cyclic order of member indexes.
 *
 * A waiting member might start no Paxos round for a whole lease duration. So it also sends *hints*,
 * messages that only report whether it waits. It sends a Prepare hint to all other members when it
 * starts to wait, and again to any member that starts to want the lease later. It sends a Release
 * hint when it gives up. A hint's ballot has the round number 0, below that of every Paxos round.
 *
 * Invariants
 *   1. A hint affects no acceptor and no Paxos round. An older version without hints handles it
 *      like any Prepare or Release with a low ballot, which preempts no round and clears no lease.
 *   2. Safety does not depend on the set of waiting members. A member that is wrongly in the set
 *      costs one needless delay.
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

/* Notify the other members that this node is waiting for the lease. Does nothing unless this node
 * has requested the lease in round-robin mode (TN_TURN_WAIT) and does not hold it yet. */
void tn__lease_turns_announce(struct tn__lease_turn *turn, uint32_t table,
                              const struct tn__lease_contender *contender);

/*
 * Is this node waiting for the lease, and has its acceptor just promised another member's ballot?
 * Then a Prepare from this node would preempt that member's Paxos round. Acceptors that have
 * already accepted the preempted proposal could then block the lease for a whole lease duration.
 */
bool tn__lease_turns_is_second(const struct tn__lease_turn *turn, uint32_t table,
                               const struct tn__lease_contender *contender);

/*
 * Send the other members a Release message, to report that this node stops waiting for the lease.
 * Does nothing if this node holds the lease or has a Paxos round in flight. In those cases
 * tn__lease_give_up() is responsible for the Release.
 */
void tn__lease_turns_withdraw(struct tn__lease_turn *turn, uint32_t table,
                              const struct tn__lease_contender *contender);

/*
 * If this node holds the lease, hand it over to the next waiting member, as tn__lease_give_up()
 * does. Only members whose priority value is at most `priority` qualify (lower is better). Returns
 * true if the lease is handed over.
 */
bool tn__lease_turns_pass(struct tn__lease_turn *turn, uint32_t table,
                          struct tn__lease_contender *contender, uint8_t priority,
                          tn_time not_before);

#endif
