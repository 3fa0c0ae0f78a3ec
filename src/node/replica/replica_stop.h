/* The orderly stop of a node, or of one of its groups.
 *
 *   NONE --tn__replica_stop()--> KEEPS_LEAD --drained, and no lease--> ANNOUNCED
 *     |                              |                                     ^
 *     '---the program closes it--> HANDS_OVER -----------------------------'
 *
 * A member that stops is no candidate and renews no lease of a group. world.tenure reports no lead.
 * The member still votes, forwards and executes, and finishes the proposals that it has. So the
 * world keeps giving it all events, and keeps the executors running.
 *
 * Each group that it leads is drained and handed over (replica_release.h). In KEEPS_LEAD, the
 * lead is kept until its deadline (P6), or until the program asks for a hand-over or closes the
 * node. Meanwhile the member commits the values of the others.
 *
 * Then it sends CLOSING to all members. Each recalls its forwards (N9) and answers, in this order
 * and on one connection. So when all have answered, each has been sent the fate of its forwards.
 *
 * TN_STOP_NS after the stop has begun, the member's own proposals and reads end, in any phase.
 *
 * The world asks tn__replica_has_stopped() at the end of each turn, after tn__replica_flush().
 * tn__replica_lease_deadline() covers each time at which the answer changes without an event. Then
 * the world lets its sockets send what they have, closes them, and removes the groups. */
#ifndef TN_REPLICA_REPLICA_STOP_H
#define TN_REPLICA_REPLICA_STOP_H

#include "node/replica/replica.h"

/* The node begins to stop. This also covers groups that are added later. It may be repeated. */
void tn__replica_stop(struct tn__replica *replica, tn_time now, uint64_t random);

/* The program closes the node: as tn__replica_stop(), and no deadline is kept. */
void tn__replica_give_up_leads(struct tn__replica *replica, tn_time now, uint64_t random);

/* Is tn__replica_group_has_stopped() true of each group? */
bool tn__replica_has_stopped(const struct tn__replica *replica, tn_time now);

/* The program closes the group with this key. No deadline is kept. When the group has stopped, end
 * its executor and call tn__replica_close(). A group that is not here is ignored. */
void tn__replica_stop_group(struct tn__replica *replica, uint32_t group, tn_time now,
                            uint64_t random);

/* True if nothing is left to finish: this member does not lead, no read lease is out, its proposals
 * have ended, and no other member waits for its answer. Also true TN_STOP_NS after the lead was
 * free to pass, and of a group that is not here. */
bool tn__replica_group_has_stopped(const struct tn__replica *replica, uint32_t group, tn_time now);

/* ---- For the replica ------------------------------------------------------------------------- */

/* Advance all drains and stops: at replica->stops_due_at, and after each turn until then. */
void tn__replica_poll_stops(struct tn__replica *replica);

/* A CLOSING or its answer has come from this member. The group need not be here. */
void tn__replica_take_closing(struct tn__replica *replica, uint32_t member,
                              const struct tn_log_message *message);

#endif
