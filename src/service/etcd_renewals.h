/*
 * Lease renewals in memory, from feature level TN_FEATURE_HELD_RENEWALS on. A renewal is not
 * written to disk. A majority records it in memory, and each new leader queries a majority for the
 * *age* of each lease: the time since its last renewal. docs/renewals.md has the rules Y1 to Y11.
 *
 *   client --> line (etcd_lease.c) --RENEW--> round (etcd_rounds.c) --HOLD--> voters
 *          <--                    <-RENEWED-- at the leader         <-HELD--
 *
 *   survey (etcd_survey.c) --ASK_VOTERS--> sure voters          at a new leader
 *                          --ASK_LEADER--> the leader           after a start, a checkpoint, or a
 *                          <-----AGES-----                      change of the voters
 *
 * The *line* is a member's queue of renewals. A *round* replicates one batch of them. A *survey* is
 * a lease age query. A voter is *sure* if it knows the ages.
 *
 * Messages may be lost, delayed or duplicated. The queue and the age query resend theirs. A round
 * resends HOLD when its RENEW arrives again. A message to this member itself is delivered at the
 * end of the same event.
 *
 * Each step runs with the store locked, and first calls tn__etcd_look_at_standing(). So it sees a
 * consistent view of the leases and the group status. The store keeps each lease's age, renewals
 * and expiry mark (kv/kv.h).
 *
 * Invariants (tn__etcd_renewals_check)
 *   H1  Rounds, and an age query to the voters, exist only while this member is the leader.
 *   H2  An age query has a page in flight only in the states ASKS_*.
 *   H3  A call is in the queue if and only if its state is RENEWS. The queue then has a timer or a
 *       proposal in flight.
 */
#ifndef TN_SERVICE_ETCD_RENEWALS_H
#define TN_SERVICE_ETCD_RENEWALS_H

#include "service/etcd_internal.h"

/* The interval at which an unanswered request is resent. */
static inline tn_time tn__etcd_again_ns(const struct tn__service *service)
{
    return service->options.election_ns / 16;
}

/* ---- etcd_renewals.c ------------------------------------------------------------------------- */

/* Refresh the group status, and adapt the age query and the rounds to it [with the lock]. */
void tn__etcd_look_at_standing(struct tn__service *service);

/* Did the feature level allow in-memory renewals at the last refresh? */
bool tn__etcd_holds_renewals(const struct tn__service *service);

struct tn__note_id tn__etcd_new_question(struct tn__service *service);

/* The holder of the leader lease, or else the last leader in the log, as after a start. 0: none. */
tn_node_id tn__etcd_likely_leader(const struct tn__service *service);

/* `to` may be this member. If it is 0, the message is dropped. */
void tn__etcd_send_note(struct tn__service *service, tn_node_id to, const struct tn__buffer *note);
/* Send to all voters except those in the set `but`. */
void tn__etcd_send_to_voters(struct tn__service *service, tn_member_set but,
                             const struct tn__buffer *note);
/* Send a reply without items. */
void tn__etcd_answer_note(struct tn__service *service, tn_node_id to, enum tn__note_kind kind,
                          struct tn__note_id id);

/* The voter's bit in a member set; 0: the member is not a voter. */
tn_member_set tn__etcd_voter_bit(const struct tn__service *service, tn_node_id id);
/* Is `count` a majority of the voters? */
bool tn__etcd_is_majority(const struct tn__service *service, uint32_t count);

/* ---- etcd_lease.c: without the lock ---------------------------------------------------------- */

void tn__etcd_line_init(struct tn__service *service);
/* Handle a RENEWED or BUSY message. */
void tn__etcd_take_renewed(struct tn__service *service, const struct tn__note *note);
/* Resend the batch or send the next one: the timer has fired, or the leader has changed. */
void tn__etcd_line_again(struct tn__service *service);
void tn__etcd_line_check(const struct tn__service *service);

/* ---- etcd_rounds.c: with the lock ------------------------------------------------------------ */

void tn__etcd_take_renew(struct tn__service *service, tn_node_id from, const struct tn__note *note);
void tn__etcd_take_hold(struct tn__service *service, tn_node_id from, const struct tn__note *note);
void tn__etcd_take_held(struct tn__service *service, tn_node_id from, const struct tn__note *note);
/* Start the waiting rounds whose slots are now executed. */
void tn__etcd_begin_rounds(struct tn__service *service);
void tn__etcd_drop_rounds(struct tn__service *service);

/* ---- etcd_survey.c: with the lock ------------------------------------------------------------ */

void tn__etcd_age_query_init(struct tn__service *service);
/* Adapt the age query to a new group status. `former` is the previous status. */
void tn__etcd_age_query_update(struct tn__service *service, const struct tn__standing *former);
/* Handle an ASK_VOTERS or ASK_LEADER message. */
void tn__etcd_handle_age_query(struct tn__service *service, tn_node_id from,
                               const struct tn__note *note);
/* Handle an AGES or UNSURE message. */
void tn__etcd_take_ages(struct tn__service *service, tn_node_id from, const struct tn__note *note);
/* Called when survey.again_at is due. It releases the lock. */
void tn__etcd_age_query_timer(struct tn__service *service);

/* This member's term as leader, if it has finished its lease age query; else 0. */
uint64_t tn__etcd_surveyed_version(const struct tn__service *service);

#endif
