/*
 * Lease renewals in memory, from feature level TN_FEATURE_HELD_RENEWALS on. A renewal is not
 * written to disk. A majority records it in memory, and each new leader queries a majority for the
 * *age* of each lease: the time since its last renewal. docs/renewals.md has the rules Y1 to Y13.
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

/*
 * A renewal that waits longer than this for entries to be executed delays lease expiry (Y10). The
 * grace period of each lease covers shorter waits.
 */
#define TN_ETCD_LONG_WAIT_NS (TN_KV_GRACE_NS / 2)

/* The interval at which a member resends an unanswered lease renewal, or an unanswered query for
 * the time since each lease was renewed. */
static inline tn_time tn__etcd_again_ns(const struct tn__service *service)
{
    return service->options.election_ns / 16;
}

/* ---- etcd_renewals.c ------------------------------------------------------------------------- */

/*
 * Refresh this member's cached consensus status (term, voters, log positions). If the term or the
 * voters have changed, drop the lease renewals that it is replicating. Also update its query for
 * the time since each lease was renewed. The caller holds the store's lock.
 */
void tn__etcd_look_at_standing(struct tn__service *service);

/* Are leases renewed in memory, without log entries? It depends on the cached feature level. */
bool tn__etcd_holds_renewals(const struct tn__service *service);

struct tn__note_id tn__etcd_new_question(struct tn__service *service);

/* The holder of the leader lease, or else the last leader in the log, as after a start. 0: none. */
tn_node_id tn__etcd_likely_leader(const struct tn__service *service);

/* Send a lease renewal message. `to` may be this member. If `to` is 0, the message is dropped. */
void tn__etcd_send_note(struct tn__service *service, tn_node_id to, const struct tn__buffer *note);
/* Send to all voters except those in the set `but`. */
void tn__etcd_send_to_voters(struct tn__service *service, tn_member_set but,
                             const struct tn__buffer *note);
/* Send a reply that has only a header (no lease items) to the request `id` of member `to`. */
void tn__etcd_answer_note(struct tn__service *service, tn_node_id to, enum tn__note_kind kind,
                          struct tn__note_id id);

/* The voter's bit in a member set; 0: the member is not a voter. */
tn_member_set tn__etcd_voter_bit(const struct tn__service *service, tn_node_id id);
/* Is `count` a majority of the voters? */
bool tn__etcd_is_majority(const struct tn__service *service, uint32_t count);

/* ---- etcd_lease.c: without the store's lock -------------------------------------------------- */

void tn__etcd_line_init(struct tn__service *service);
/* Handle the leader's reply to a batch of lease renewals: a RENEWED or BUSY message. */
void tn__etcd_take_renewed(struct tn__service *service, const struct tn__note *note);
/*
 * Resend the batch of lease renewals in flight, or send the next batch. Called when the resend
 * timer has fired, or the leader has changed.
 */
void tn__etcd_line_again(struct tn__service *service);
void tn__etcd_line_check(const struct tn__service *service);

/* ---- etcd_rounds.c: with the store's lock ---------------------------------------------------- */

void tn__etcd_take_renew(struct tn__service *service, tn_node_id from, const struct tn__note *note);
void tn__etcd_take_hold(struct tn__service *service, tn_node_id from, const struct tn__note *note);
void tn__etcd_take_held(struct tn__service *service, tn_node_id from, const struct tn__note *note);
/*
 * On the leader: replicate each waiting batch of lease renewals, if the store has executed all that
 * was committed when the batch arrived.
 */
void tn__etcd_begin_rounds(struct tn__service *service);
void tn__etcd_drop_rounds(struct tn__service *service);

/* ---- etcd_expiry.c: with the lock ------------------------------------------------------------ */

/* Forget the renewals and the quorum check in flight: the term or the voters have changed. */
void tn__etcd_expiry_reset(struct tn__service *service);
/* The member with index `place` has sent a batch of renewals for which the leader has no round. */
void tn__etcd_expiry_take_renew(struct tn__service *service, uint32_t place,
                                const struct tn__note *note);
/* The batch of renewals from the member with index `place` has been waiting since `came_at`. */
void tn__etcd_expiry_round_waits(struct tn__service *service, uint32_t place, tn_time came_at);
/* A majority has acknowledged a HOLD message that was first sent at `sent_at`. */
void tn__etcd_expiry_take_quorum(struct tn__service *service, tn_time sent_at);
void tn__etcd_expiry_take_held(struct tn__service *service, tn_node_id from,
                               const struct tn__note *note);
/* On the leader: make `ask` the proposal that revokes expired leases. False: there is none. */
bool tn__etcd_expire(struct tn__service *service, struct tn__etcd_ask *ask);

/* ---- etcd_survey.c: with the store's lock ---------------------------------------------------- */

void tn__etcd_age_query_init(struct tn__service *service);
/*
 * Start, restart or end this member's query for the time since each lease was renewed. Called after
 * its consensus status (term, voters) was refreshed. `former` is the previous status.
 */
void tn__etcd_age_query_update(struct tn__service *service, const struct tn__standing *former);
/* Handle another member's query for the time since each lease was renewed (ASK_* message). */
void tn__etcd_handle_age_query(struct tn__service *service, tn_node_id from,
                               const struct tn__note *note);
/* Handle a reply (AGES or UNSURE) to this member's query for the time since each lease was
 * renewed. */
void tn__etcd_take_ages(struct tn__service *service, tn_node_id from, const struct tn__note *note);
/* Timer handler: continue this member's query for the time since each lease was renewed. This
 * function releases the store's lock. */
void tn__etcd_age_query_timer(struct tn__service *service);

/*
 * This member's term as leader, once it has learned from the voters when each lease was last
 * renewed. 0: it has not learned that yet, or is not the leader.
 */
uint64_t tn__etcd_surveyed_version(const struct tn__service *service);

#endif
