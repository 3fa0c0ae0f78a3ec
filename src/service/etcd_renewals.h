/* Renewals of leases, from the feature level TN_FEATURE_HELD_RENEWALS on. A renewal is written to
 * no disk. A majority holds it in memory, and each new leader asks a majority what it holds.
 * docs/renewals.md has the rules Y1 to Y11.
 *
 *   client --> line (etcd_lease.c) --RENEW--> round (etcd_rounds.c) --HOLD--> voters
 *          <--                    <-RENEWED-- at the leader         <-HELD--
 *
 *   survey (etcd_survey.c) --ASK_VOTERS--> sure voters          at a new leader
 *                          --ASK_LEADER--> the leader           after a start, a checkpoint, or a
 *                          <-----AGES-----                      change of the voters
 *
 * Notes may be lost, late or doubled. The line and the survey send theirs again. A round sends
 * HOLD again when its RENEW comes again. A note to this member itself is taken at the end of the
 * same event.
 *
 * Each step runs with the lock, and begins with tn__etcd_look_at_standing(). So it sees the leases
 * and the standing of one moment. The store keeps the ages, the touches and the marks (kv/kv.h).
 *
 * Invariants (tn__etcd_renewals_check)
 *   H1  There are rounds, and a survey of the voters, only while this member leads.
 *   H2  A survey has a page only while it ASKS.
 *   H3  A call is in the line exactly if it RENEWS. Then the line has a timer or an ask. */
#ifndef TN_SERVICE_ETCD_RENEWALS_H
#define TN_SERVICE_ETCD_RENEWALS_H

#include "service/etcd_internal.h"

/* After so long a question is sent again. */
static inline tn_time tn__etcd_again_ns(const struct tn__service *service)
{
    return service->options.election_ns / 16;
}

/* ---- etcd_renewals.c ------------------------------------------------------------------------- */

/* Bring renewals.standing up to date, and let survey and rounds follow it [with the lock]. */
void tn__etcd_look_at_standing(struct tn__service *service);

/* Did the last look find the feature level for all this? */
bool tn__etcd_holds_renewals(const struct tn__service *service);

struct tn__note_id tn__etcd_new_question(struct tn__service *service);

/* A member that has just started knows the leader only by its log. 0: there was none. */
tn_node_id tn__etcd_likely_leader(const struct tn__service *service);

/* `to` may be this member; 0: the note is dropped. */
void tn__etcd_send_note(struct tn__service *service, tn_node_id to, const struct tn__buffer *note);
/* To the voters whose places are not in `but`. */
void tn__etcd_send_to_voters(struct tn__service *service, tn_member_set but,
                             const struct tn__buffer *note);
/* An answer without items. */
void tn__etcd_answer_note(struct tn__service *service, tn_node_id to, enum tn__note_kind kind,
                          struct tn__note_id id);

/* The place of a voter, as a set; 0: the member is none. */
tn_member_set tn__etcd_voter_bit(const struct tn__service *service, tn_node_id id);
/* Are so many a majority of the voters? */
bool tn__etcd_is_majority(const struct tn__service *service, uint32_t count);

/* ---- etcd_lease.c: without the lock ---------------------------------------------------------- */

void tn__etcd_line_init(struct tn__service *service);
/* RENEWED or BUSY. */
void tn__etcd_take_renewed(struct tn__service *service, const struct tn__note *note);
/* Its time has come, or there is another leader. */
void tn__etcd_line_again(struct tn__service *service);
void tn__etcd_line_check(const struct tn__service *service);

/* ---- etcd_rounds.c: with the lock ------------------------------------------------------------ */

void tn__etcd_take_renew(struct tn__service *service, tn_node_id from, const struct tn__note *note);
void tn__etcd_take_hold(struct tn__service *service, tn_node_id from, const struct tn__note *note);
void tn__etcd_take_held(struct tn__service *service, tn_node_id from, const struct tn__note *note);
/* Begin the rounds whose slots are executed now. */
void tn__etcd_begin_rounds(struct tn__service *service);
void tn__etcd_drop_rounds(struct tn__service *service);

/* ---- etcd_survey.c: with the lock ------------------------------------------------------------ */

void tn__etcd_survey_init(struct tn__service *service);
/* The standing was `former` at the look before. */
void tn__etcd_survey_follow(struct tn__service *service, const struct tn__standing *former);
/* ASK_VOTERS or ASK_LEADER. */
void tn__etcd_take_ask(struct tn__service *service, tn_node_id from, const struct tn__note *note);
/* AGES or UNSURE. */
void tn__etcd_take_ages(struct tn__service *service, tn_node_id from, const struct tn__note *note);
/* Its time has come. This releases the lock. */
void tn__etcd_survey_timer(struct tn__service *service);

/* The version in which this member leads, if it has finished its survey; else 0. */
uint64_t tn__etcd_surveyed_version(const struct tn__service *service);

#endif
