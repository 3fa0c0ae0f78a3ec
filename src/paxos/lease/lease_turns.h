/* Tracks which members want a name (a lease), and whose turn is next (H5).
 *
 * For each name a member is absent, waiting or active. Only its own messages change that status at
 * the others. A connection keeps their order, so all members agree once the messages have arrived.
 * Where a link is missing, a third member relays them (H9).
 *
 *     status    the member                                  reported by
 *     ACTIVE    attempts, owns the name, or hands it over   Prepare, Accept, Learn,
 *                                                           Release with a successor
 *     WAITING   wants the name, and makes no attempt        the hint Prepare
 *     ABSENT    does not want the name, or stands back      Release without a successor,
 *                                                           the hint Release
 *
 * A *hint* is a Prepare or Release whose ballot has the attempt number 0. It reports a status, and
 * does not reach the acceptor.
 *
 * Each node records the active members of every name in its table. Only a contender (a node that
 * competes for the name) records the waiting ones, so a waiter repeats its hint to each member that
 * begins to contend, or that asks for a name that is taken.
 *
 * An owner that releases the name hands it over (H1) to the next waiting member, in the cyclic
 * order of the members. It stays active until it sees a later Accept, or the successor withdraws.
 * If it waits again, only the successor gets that hint meanwhile.
 *
 * Links differ in length. So at a third member, the former owner's next hint may overtake the
 * successor's Prepare, and an old hint of the successor may follow the Release. The name would then
 * seem free. So a third member records the hand-over itself, as its own bit in the active set. No
 * hint clears that bit, but only a Release or a promised Prepare that is not older than the
 * hand-over. If the successor does not take its turn, the former owner sends such a Release.
 *
 * Invariants
 *   1  Safety does not depend on a status. A wrong one costs a collision or a back-off.
 *   2  A contender that takes turns reports each change of its status in the step that causes it,
 *      or in the next one if the step's output is full. */
#ifndef TN_LEASE_LEASE_TURNS_H
#define TN_LEASE_LEASE_TURNS_H

#include "paxos/lease/lease_machine.h"

/* H9: a flag of a message that has come through a third member. It is never on the wire. */
#define TN__MESSAGE_RELAYED 0x80U

bool tn__lease_turns_is_hint(const struct tn_message *message);

/* Record the sender's status from its Prepare, Accept, Learn, Release or hint. Returns the name's
 * contender if it exists and the sender is another member, else NULL. */
struct tn__lease_contender *tn__lease_turns_note(struct tn__lease_turn *turn,
                                                 const struct tn_message *message, uint32_t slot);

/* H1: the acceptor has promised this Prepare, or knows no later ballot than that of this Release.
 * Record whether a hand-over between other members is open. */
void tn__lease_turns_note_latest(const struct tn__lease_turn *turn,
                                 const struct tn_message *message, uint32_t slot);

/* H1: the successor has not taken its turn. End this node's hand-over, and repeat the Release
 * without a successor. */
void tn__lease_turns_cancel(struct tn__lease_turn *turn, uint32_t table,
                            struct tn__lease_contender *contender);

/* If an idle contender without a lease has not reported its current status to all members, send
 * them a hint. */
void tn__lease_turns_report(struct tn__lease_turn *turn, uint32_t table,
                            struct tn__lease_contender *contender);

/* The priority that the contender's Prepares and hints carry. */
uint8_t tn__lease_turns_priority(const struct tn__lease_contender *contender);

/* The waiting voters that start before this node when the name is free and has no successor (H7).
 * The better priority goes first. Among equal priorities, the higher node id goes first. */
tn_member_set tn__lease_turns_ahead(const struct tn_lease *lease,
                                    const struct tn__lease_contender *contender);

/*
 * If this node holds the lease, hand it over to the next waiting member, as tn__lease_give_up()
 * does. Only members whose priority value is at most `priority` qualify (lower is better). Returns
 * true if the lease is handed over.
 */
bool tn__lease_turns_pass(struct tn__lease_turn *turn, uint32_t table,
                          struct tn__lease_contender *contender, uint8_t priority,
                          tn_time not_before);

/* H14: the sender has adopted a lock from the member `former`, which sends no Release. So that
 * member is not active any more. `former` 0: from the announced owner. */
void tn__lease_turns_note_displaced(const struct tn__lease_turn *turn, uint32_t table,
                                    uint32_t slot, tn_node_id former);

#endif
