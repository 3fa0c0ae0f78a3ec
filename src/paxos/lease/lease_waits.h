/* When an idle contender starts its next attempt (P5, H1 to H3, H7, H8).
 *
 * Every idle contender has a timer, `retry_at`. It fires a random back-off after the end of the
 * lease that blocks the contender. A contender that takes no turns (TN_TURN_NONE), the new owner of
 * a moved lease (H4) and an owner whose renewal has failed use only this timer.
 *
 * All other contenders wait for messages, and need the timer only after a fault (H7). After each
 * message about the name, such a contender is *reviewed* at the end of the step:
 *
 *     it hands the name over, or stands back (H1, H2)     it does not start
 *     another member is active, or a hand-over is open    it reports that it waits
 *     it is the named successor, or its last attempt      it starts
 *       has failed without a known rival
 *     a waiting member is ahead of it                     it reports that it waits
 *     otherwise                                           it starts
 *
 * Why the name does not stay free. An active member becomes the owner, or reports another status.
 * When no member is active and all reports have arrived, all waiters compute the same order, and
 * the first one starts. Attempts that collide end in the same way, because each loser sees an
 * active rival and waits.
 *
 * An attempt can also fail while no member is known to be active. Then a message is still on its
 * way, or was lost. The contender retries at once. Before each further retry, it waits for as long
 * as the retries have taken so far. It falls back on the timer when that wait reaches a head start.
 *
 * When the timer fires, the members that the contender has waited for count as absent.
 *
 * A named successor that takes no turns retries after doubling pauses, too (H1). Its Prepare may
 * overtake the Release on the way to a third member, or collide with an attempt that the Release
 * aborts. If it waited as P5 says, its head start would be over. */
#ifndef TN_LEASE_LEASE_WAITS_H
#define TN_LEASE_LEASE_WAITS_H

#include "paxos/lease/lease_machine.h"

/* A random back-off before a retry. H3: a node with a worse priority waits longer. */
tn_time tn__lease_back_off(struct tn__lease_turn *turn, uint32_t table,
                           const struct tn__lease_contender *contender);

/* H1: when a successor that takes no turns starts again, if it is refused now. TN_TIME_NEVER: the
 * contender is no such successor, or its head start is over. */
tn_time tn__lease_successor_retry_at(const struct tn__lease_turn *turn, uint32_t table,
                                     const struct tn__lease_contender *contender);

/* A member has refused the attempt. H1: let the attempt of such a successor wait for silent members
 * only until that time. H7: that of a contender that waits for messages gets a short time, too. */
void tn__lease_waits_shorten(struct tn__lease_turn *turn, uint32_t table,
                             struct tn__lease_contender *contender);

/* Set the timer of an idle contender to `wake`, or to the end of its stand-back if that is later. A
 * timer that is due already fires at the end of this step. */
void tn__lease_wait_until(struct tn__lease_turn *turn, uint32_t table,
                          struct tn__lease_contender *contender, tn_time wake);

/* Have the contender reviewed at the end of the step, if it waits for messages. */
void tn__lease_waits_review(struct tn__lease_turn *turn, uint32_t table,
                            struct tn__lease_contender *contender);

/* The program has requested the name. Start an attempt and return true, or wait. */
bool tn__lease_waits_begin(struct tn__lease_turn *turn, uint32_t table,
                           struct tn__lease_contender *contender);

/* An attempt has failed for `reason`. The refusals have reported a lease with `remaining` time
 * left. */
void tn__lease_waits_after_failure(struct tn__lease_turn *turn, uint32_t table,
                                   struct tn__lease_contender *contender, enum tn_reason reason,
                                   tn_time remaining);

/* The contender has given up its lease or its attempt. It waits if the name is still wanted. It
 * rests if it has owned a name for which others compete. Otherwise it leaves the table. */
void tn__lease_waits_after_release(struct tn__lease_turn *turn, uint32_t table,
                                   struct tn__lease_contender *contender);

/* H8: the acceptor is about to deal with this Prepare. If it begins an attempt for a free name, set
 * the contender's timer so that it does not outbid that attempt. */
void tn__lease_waits_defer(struct tn__lease_turn *turn, const struct tn_message *prepare,
                           uint32_t slot);

/* H8: another member gets the name, by a lease that has `remaining` time left. Set the timer of a
 * waiter to the end of that lease. */
void tn__lease_waits_on_tenure(struct tn__lease_turn *turn, uint32_t table, uint32_t slot,
                               tn_time remaining);

/* A Prepare, Accept, Learn, Release or hint has arrived, and the acceptor has dealt with it. */
void tn__lease_waits_on_message(struct tn__lease_turn *turn, const struct tn_message *message,
                                uint32_t slot);

/* The review or the timer of a waiting contender is due. */
void tn__lease_waits_due(struct tn__lease_turn *turn, uint32_t table,
                         struct tn__lease_contender *contender);

/* Call this at the end of a step. It reviews the contenders that need it, as long as the step's
 * output has capacity. */
void tn__lease_waits_end_step(struct tn__lease_turn *turn);

/* How much longer this node's own vote for another member keeps the contender from getting the
 * name. */
tn_time tn__lease_vote_remaining(const struct tn__lease_turn *turn, uint32_t table,
                                 const struct tn__lease_contender *contender);

#endif
