/*
 * In-memory renewal of client leases (etcd_renewals.h). This file caches the consensus status (term
 * and voters), routes the renewal messages, and handles the timer.
 */
#include "server/service/etcd_renewals.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"

void tn__etcd_renewals_init(struct tn__service *service)
{
    service->renewals.rounds_at = TN_TIME_NEVER;
    service->renewals.line.again_at = TN_TIME_NEVER;
    tn__etcd_age_query_init(service);
}

void tn__etcd_renewals_end(struct tn__service *service)
{
    struct tn__etcd_renewals *renewals = &service->renewals;
    tn__etcd_drop_rounds(service);
    tn__buffer_free(&renewals->line.request, service->options.memory);
    tn__buffer_free(&renewals->line.abandoned, service->options.memory);
    tn__buffer_free(&renewals->survey.page, service->options.memory);
    tn__buffer_free(&renewals->survey.early, service->options.memory);
    tn__buffer_free(&renewals->own, service->options.memory);
    tn__buffer_free(&renewals->stored_ages, service->options.heap);
}

/* ---- Group status ---------------------------------------------------------------------------- */

void tn__etcd_look_at_standing(struct tn__service *service)
{
    struct tn__standing *status = &service->renewals.status;
    const struct tn__standing former = *status;
    tn_assert(service->is_held);
    const struct tn__group_view view = tn__etcd_view(service);
    *status = view.standing;
    if (view.owner != 0) {
        service->member.led_at = service->now;
    }
    if (status->is_loading) {
        /*
         * Clear the leader term (`version`), so that the renewal code treats this member as a
         * follower.
         */
        status->version = 0;
    }
    if (status->version != former.version || /* Y2 */
        memcmp(&status->voters, &former.voters, sizeof(former.voters)) != 0) {
        tn__etcd_drop_rounds(service);
        tn__etcd_expiry_reset(service);
    }
    tn__etcd_age_query_update(service, &former);
}

tn_member_set tn__etcd_voter_bit(const struct tn__service *service, tn_node_id id)
{
    tn_assert(id != 0);
    for (uint32_t place = 0; place < TN_MEMBERS_MAX; place++) {
        if (service->renewals.status.voters.ids[place] == id) {
            return 1U << place;
        }
    }
    return 0;
}

bool tn__etcd_is_majority(const struct tn__service *service, uint32_t count)
{
    return count > service->renewals.status.voters.count / 2U;
}

/* ---- Sending --------------------------------------------------------------------------------- */

struct tn__note_id tn__etcd_new_question(struct tn__service *service)
{
    struct tn__etcd_renewals *renewals = &service->renewals;
    tn_assert(renewals->status.run != 0);
    return (struct tn__note_id){renewals->status.run, ++renewals->questions_count};
}

tn_node_id tn__etcd_likely_leader(const struct tn__service *service)
{
    tn_node_id owner = tn__etcd_view(service).owner;
    return owner != 0 ? owner : service->renewals.status.leader;
}

void tn__etcd_send_note(struct tn__service *service, tn_node_id to, const struct tn__buffer *note)
{
    const struct tn__span bytes = {note->bytes, note->length};
    tn_assert(service->events_count > 0);
    if (to == service->renewals.status.self) {
        tn__note_copy(&service->renewals.own, service->options.memory, bytes);
    } else if (to != 0) {
        TN__HOST_WITH(service, send, to, bytes);
    }
}

void tn__etcd_send_to_voters(struct tn__service *service, tn_member_set but,
                             const struct tn__buffer *note)
{
    const struct tn__standing *status = &service->renewals.status;
    for (uint32_t place = 0; place < TN_MEMBERS_MAX; place++) {
        if ((but >> place & 1U) == 0) {
            tn_assert(status->voters.ids[place] != status->self); /* `but` must include self */
            tn__etcd_send_note(service, status->voters.ids[place], note);
        }
    }
}

void tn__etcd_answer_note(struct tn__service *service, tn_node_id to, enum tn__note_kind kind,
                          struct tn__note_id id)
{
    struct tn__buffer note = {0};
    tn_assert(to != service->renewals.status.self);
    tn__note_begin(&note, service->options.memory, kind, id, 0);
    tn__etcd_send_note(service, to, &note);
    tn__buffer_free(&note, service->options.memory);
}

/* ---- Receiving ------------------------------------------------------------------------------- */

static void take_note(struct tn__service *service, tn_node_id from, const struct tn__note *note)
{
    static void (*const takers[TN_NOTE_KINDS_END])(struct tn__service *service, tn_node_id from,
                                                   const struct tn__note *note) = {
        [TN_NOTE_RENEW] = tn__etcd_take_renew,
        [TN_NOTE_HOLD] = tn__etcd_take_hold,
        [TN_NOTE_HELD] = tn__etcd_take_held,
        [TN_NOTE_ASK_VOTERS] = tn__etcd_handle_age_query,
        [TN_NOTE_ASK_LEADER] = tn__etcd_handle_age_query,
        [TN_NOTE_AGES] = tn__etcd_take_ages,
        [TN_NOTE_UNSURE] = tn__etcd_take_ages,
    };
    if (service->renewals.has_stopped) { /* Y14 */
        return;
    }
    if (note->kind == TN_NOTE_RENEWED || note->kind == TN_NOTE_BUSY) {
        tn__etcd_take_renewed(service, note);
        return;
    }
    tn__etcd_lock(service);
    tn__etcd_look_at_standing(service);
    takers[note->kind](service, from, note);
    tn__etcd_unlock(service);
}

bool tn__service_note(struct tn__service *service, tn_node_id from, struct tn__span bytes,
                      tn_time now)
{
    struct tn__note note;
    bool is_valid = true;
    tn__etcd_event_begin(service, now);
    if (tn__note_read(bytes, &note)) {
        take_note(service, from, &note);
    } else {
        is_valid =
            tn__etcd_is_activity_note(bytes) && tn__etcd_take_activity_note(service, from, bytes);
    }
    tn__etcd_event_end(service);
    return is_valid;
}

/*
 * Deliver the messages that this member has sent to itself. Handling one may send another, but the
 * loop ends: a reply to a batch of renewals triggers the next batch only if a client was answered
 * or a new call has arrived. Otherwise the queued renewals wait for the resend timer.
 */
void tn__etcd_take_own_notes(struct tn__service *service)
{
    struct tn__etcd_renewals *renewals = &service->renewals;
    while (renewals->own.length > 0) {
        struct tn__buffer taken = renewals->own;
        const struct tn__note note = tn__note_of(&taken);
        renewals->own = (struct tn__buffer){0};
        take_note(service, renewals->status.self, &note);
        tn__buffer_free(&taken, service->options.memory);
    }
}

/* ---- Time ------------------------------------------------------------------------------------ */

void tn__etcd_renewals_hasten(struct tn__service *service)
{
    service->renewals.survey.again_at = service->now;
    if (service->renewals.line.again_at != TN_TIME_NEVER) {
        tn__etcd_line_again(service);
    }
}

tn_time tn__etcd_renewals_deadline(const struct tn__service *service)
{
    const struct tn__etcd_renewals *renewals = &service->renewals;
    return tn__smaller(tn__smaller(renewals->line.again_at, renewals->survey.again_at),
                       renewals->rounds_at);
}

void tn__etcd_renewals_timer(struct tn__service *service)
{
    struct tn__etcd_renewals *renewals = &service->renewals;
    if (renewals->line.again_at <= service->now) {
        tn__etcd_line_again(service);
    }
    if (renewals->rounds_at <= service->now) {
        tn__etcd_lock(service);
        tn__etcd_look_at_standing(service);
        tn__etcd_begin_rounds(service);
        tn__etcd_unlock(service);
    }
    if (renewals->survey.again_at <= service->now) {
        tn__etcd_lock(service);
        tn__etcd_look_at_standing(service);
        tn__etcd_age_query_timer(service);
    }
}

void tn__etcd_renewals_check(const struct tn__service *service)
{
    const struct tn__etcd_renewals *renewals = &service->renewals;
    const struct tn__etcd_age_query *query = &renewals->survey;
    bool leads = renewals->status.version != 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        const struct tn__etcd_round *round = &renewals->rounds[i];
        tn_assert(round->state == TN_ETCD_ROUND_FREE || leads); /* H1 */
        tn_assert(round->state != TN_ETCD_ROUND_WAITS || renewals->rounds_at != TN_TIME_NEVER);
        tn_assert((round->state == TN_ETCD_ROUND_HOLDS) == (round->hold.length > 0));
    }
    tn_assert(query->state != TN_AGE_QUERY_ASKS_VOTERS || leads); /* H1 */
    tn_assert(query->state != TN_AGE_QUERY_ASKS_LEADER || !leads);
    tn_assert(query->page.length == 0 || query->state >= TN_AGE_QUERY_ASKS_LEADER); /* H2 */
    tn_assert(query->state == TN_AGE_QUERY_IDLE || query->again_at != TN_TIME_NEVER);
    tn_assert(renewals->own.length == 0);
    tn__etcd_line_check(service);
}
