/* See log_witness.h. */
#include "paxos/log/log_witness.h"

#include "common/base/assert.h"
#include "paxos/log/log_machine.h"

/* The leader stops sending values to witnesses when all full voters have kept up for this many
 * heartbeats. */
#define AWAKE_HEARTBEATS 20U

/* A member keeps up while it lags by at most this many windows of slots. One window may be in
 * flight. */
#define LAG_WINDOWS 2U

/* ---- The rules ------------------------------------------------------------------------------- */

tn_member_set tn__log_copies_of(const struct tn__log_copies *copies, uint64_t slot)
{
    tn_member_set holders = 0;
    for (uint32_t i = 0; i < TN_LOG_NODES_MAX; i++) {
        holders |= copies->stored[i] >= slot ? tn__log_bit(i) : 0;
    }
    return holders & copies->members & ~copies->witnesses;
}

uint64_t tn__log_copies_safe(const struct tn__log_copies *copies)
{
    tn_member_set full_voters = copies->voters & ~copies->witnesses;
    uint64_t safe = 0;
    for (uint32_t i = 0; i < TN_LOG_NODES_MAX; i++) {
        tn_member_set holders = tn__log_copies_of(copies, copies->stored[i]);
        if ((full_voters & ~holders) == 0 && tn__log_members_in(holders & ~copies->leaving) >= 2) {
            safe = tn__larger(safe, copies->stored[i]);
        }
    }
    return safe;
}

uint64_t tn__log_copies_last(const struct tn__log_copies *copies)
{
    tn_member_set full_voters = copies->voters & ~copies->witnesses;
    uint64_t last = 0;
    for (uint32_t i = 0; i < TN_LOG_NODES_MAX; i++) {
        last = (full_voters & tn__log_bit(i)) != 0 ? tn__larger(last, copies->stored[i]) : last;
    }
    return last;
}

bool tn__log_witnesses_may_rest(tn_member_set voters, tn_member_set witnesses,
                                tn_member_set keeping_up)
{
    tn_member_set full = voters & ~witnesses;
    return (full & ~keeping_up) == 0 && tn__log_members_in(full) > tn__log_members_in(voters) / 2;
}

/* ---- The caller ------------------------------------------------------------------------------ */

void tn__log_set_roles(struct tn_log *log, const struct tn__log_roles *roles)
{
    bool was_witness = tn__log_is_witness(log);
    log->witnesses = roles->keep_all ? 0 : roles->witnesses;
    log->witnessing.never_lead = roles->witnesses;
    log->witnessing.leaving = roles->leaving;
    log->resting &= log->witnesses;
    if (!was_witness && tn__log_is_witness(log)) {
        tn_assert(log->proposer.phase == TN__LOG_IDLE);
        log->resting = tn__log_bit(tn__log_self(log)); /* it rests until a leader needs it */
    }
    tn_assert(!was_witness || tn__log_is_witness(log));
    log->deadline = 0;
}

tn_member_set tn__log_witnesses_ahead(const struct tn_log *log, tn_member_set *unheard)
{
    tn_member_set ahead = 0;
    *unheard = 0;
    for (tn_member_set left = log->witnesses & tn__log_others(log); left != 0; left &= left - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(left);
        uint64_t retained = log->peers[member].retained;
        ahead |= retained > tn__log_committed(log) + 1 ? tn__log_bit(member) : 0;
        *unheard |= retained == 0 ? tn__log_bit(member) : 0;
    }
    return tn__log_is_witness(log) ? 0 : ahead;
}

bool tn__log_hears_leader(const struct tn_log *log, tn_time now)
{
    return log->leader < log->options.nodes_count &&
           now < tn__log_later(log->leader_until, 2 * log->options.idle_heartbeat_ns);
}

tn_member_set tn__log_resting(const struct tn_log *log)
{
    return log->resting;
}

const struct tn__log_position *tn__log_position(const struct tn_log *log)
{
    tn_assert(tn__log_is_witness(log));
    return &log->witnessing.given;
}

/* ---- The leader ------------------------------------------------------------------------------ */

/* Must the member fetch its next slot (C2), or load a checkpoint (K2)? This leader would not notice
 * if that fails. A slot that it has proposed, and has in the ring, it sends by ACCEPT. One that the
 * member has accepted from this leader is not needed in the ring. */
static bool is_left_behind(const struct tn_log *log, const struct tn__log_peer *peer)
{
    uint64_t slot = peer->committed + 1;
    struct tn__log_slot *slots = tn__log_slots(log);
    bool has_accepted = peer->accepted_from <= slot && slot <= peer->acknowledged;
    return slot <= tn__log_committed(log) && !has_accepted &&
           !(tn__log_acceptor_holds(&log->acceptor, slots, slot) &&
             tn_log_ballot_equal(tn__log_slot_at(&log->acceptor, slots, slot)->ballot,
                                 log->proposer.ballot));
}

static tn_member_set keeping_up(const struct tn_log *log)
{
    uint64_t lag = (uint64_t)LAG_WINDOWS * tn__log_now(log)->window_slots;
    tn_member_set members = tn__log_bit(tn__log_self(log));
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        const struct tn__log_peer *peer = &log->peers[i];
        bool answers = peer->votes != 0 && peer->probing == 0 && tn__log_is_present(log, i);
        bool is_near = peer->committed + lag >= tn__log_committed(log);
        members |= answers && is_near && !is_left_behind(log, peer) ? tn__log_bit(i) : 0;
    }
    return members;
}

/* The members that have stored each committed slot, even if they do not answer for later ones. */
static tn_member_set having_stored_all(const struct tn_log *log)
{
    tn_member_set members = 0;
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        const struct tn__log_peer *peer = &log->peers[i];
        bool is_present = peer->votes != 0 && tn__log_is_present(log, i);
        members |= is_present && peer->stored >= tn__log_committed(log) ? tn__log_bit(i) : 0;
    }
    return members;
}

tn_member_set tn__log_holders(const struct tn_log *log)
{
    if (!tn__log_leads(log)) {
        return log->witnessing.holders;
    }
    tn_member_set members = tn__log_others(log) | tn__log_bit(tn__log_self(log));
    return (keeping_up(log) | having_stored_all(log)) & members & ~log->witnesses;
}

tn_member_set tn__log_may_get_vote(const struct tn_log *log)
{
    tn_member_set members = log->witnesses | tn__log_bit(tn__log_self(log));
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        const struct tn__log_peer *peer = &log->peers[i];
        bool has_all = peer->votes != 0 && peer->stored + 1 >= tn__log_now(log)->first_slot;
        members |= has_all ? tn__log_bit(i) : 0;
    }
    return members;
}

static bool has_configuration(const struct tn_log *log, const struct tn__log_queue *queue)
{
    for (uint64_t i = queue->head; i < queue->tail; i++) {
        const struct tn__log_waiting *waiting = tn__log_waiting_at(log, queue, i);
        if (waiting->state != TN__LOG_GONE && waiting->value.kind == TN_LOG_VALUE_CONFIGURATION) {
            return true;
        }
    }
    return false;
}

bool tn__log_is_changing(const struct tn_log *log)
{
    const struct tn__log_proposer *proposer = &log->proposer;
    uint64_t last =
        proposer->phase == TN__LOG_LEADING ? tn__larger(proposer->next - 1, proposer->reported) : 0;
    for (uint64_t slot = tn__log_committed(log) + 1; slot <= last; slot++) {
        if (tn__log_proposal_at(proposer, tn__log_proposals(log), slot)->value.kind ==
            TN_LOG_VALUE_CONFIGURATION) {
            return true;
        }
    }
    return has_configuration(log, &log->own) || has_configuration(log, &log->guests);
}

/* X4: may the witnesses rest? The rule must hold in the current configuration and in each later
 * one. */
static bool may_rest(const struct tn_log *log)
{
    const struct tn_log_configuration *end = &log->configurations.list[log->configurations.count];
    bool is_own_vote_late = log->peers[tn__log_self(log)].silent != 0;
    tn_member_set members =
        keeping_up(log) & ~(is_own_vote_late ? tn__log_bit(tn__log_self(log)) : 0);
    for (const struct tn_log_configuration *one = tn__log_now(log); one < end; one++) {
        if (!tn__log_witnesses_may_rest(one->voters, log->witnesses, members)) {
            return false;
        }
    }
    return true;
}

void tn__log_witnesses_begin(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    log->resting = 0;
    if (log->witnesses != 0) { /* a new leader does not know yet which members keep up */
        log->witnessing.rest_at = turn->now;
    }
}

void tn__log_witnesses_due(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    struct tn__log_witnessing *witnessing = &log->witnessing;
    bool are_needed = !may_rest(log);
    if (are_needed) {
        witnessing->rest_at =
            tn__log_later(turn->now, AWAKE_HEARTBEATS * tn__log_heartbeat_ns(log));
    }
    tn_member_set resting = witnessing->rest_at <= turn->now ? log->witnesses : 0;
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        struct tn__log_peer *peer = &log->peers[i];
        if (((resting ^ log->resting) & tn__log_bit(i)) != 0) {
            /* This witness wakes or begins to rest. It fetches the committed slots itself (C2), and
             * gets later ones by ACCEPT. */
            peer->acknowledged = tn__larger(peer->acknowledged, tn__log_committed(log));
            peer->next = peer->accepted_from = peer->acknowledged + 1;
            peer->resend_at = TN_TIME_NEVER;
            log->heartbeat_last = 0;
            turn->left = true;
        }
    }
    log->resting = resting;
}

void tn__log_copies_due(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    if (log->witnessing.holders != tn__log_holders(log)) {
        log->witnessing.holders = tn__log_holders(log);
        log->heartbeat_last = 0; /* send a heartbeat now: the others count copies by this list */
        turn->left = true;
    }
}

static struct tn__log_copies copies_of(const struct tn_log *log)
{
    const struct tn_log_configuration *end = &log->configurations.list[log->configurations.count];
    struct tn__log_copies copies = {.witnesses = log->witnesses,
                                    .leaving = log->witnessing.leaving};
    for (const struct tn_log_configuration *one = tn__log_now(log); one < end; one++) {
        copies.voters |= one->voters;
        copies.members |= one->voters | one->learners;
    }
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        copies.stored[i] = log->peers[i].votes != 0 ? log->peers[i].stored : 0; /* X6 */
    }
    copies.stored[tn__log_self(log)] = log->named_durably;
    return copies;
}

/* If the pending position `offer->next` is at most `stored`, it becomes ready to send. The current
 * commit index then becomes the pending position. */
static void renew_offer(const struct tn_log *log, struct tn__log_offer *offer,
                        const struct tn__log_copies *copies, uint64_t stored)
{
    if (offer->next.slot > stored) {
        return;
    }
    offer->ready = offer->next;
    offer->ready.holders = tn__log_copies_of(copies, offer->ready.slot);
    offer->next = (struct tn__log_position){.slot = tn__log_committed(log),
                                            .checksum = log->learner.checksum,
                                            .configurations = log->configurations};
}

void tn__log_name_committed(struct tn__log_turn *turn)
{
    const struct tn_log *log = turn->log;
    if (log->witnesses != 0 && !tn__log_is_witness(log) && log->named < tn__log_committed(log) &&
        turn->effects->records_count == 0) {
        tn__log_record_committed(turn);
    }
}

void tn__log_offers_due(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    struct tn__log_witnessing *witnessing = &log->witnessing;
    if (turn->now < witnessing->offer_at) {
        return;
    }
    const struct tn__log_copies copies = copies_of(log);
    uint64_t safe = tn__log_copies_safe(&copies);
    /* G10: a former member deletes its log, so forget what it had stored. */
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        log->peers[i].stored = (copies.members & tn__log_bit(i)) != 0 ? log->peers[i].stored : 0;
    }
    if (witnessing->safe.ready.slot > safe) {
        witnessing->safe.ready.slot = 0;
    }
    renew_offer(log, &witnessing->safe, &copies, safe);
    renew_offer(log, &witnessing->last, &copies, tn__log_copies_last(&copies));
    witnessing->offer_at = tn__log_later(turn->now, log->options.resend_ns);
    tn__log_name_committed(turn);
}

void tn__log_position_put(struct tn__log_turn *turn, uint32_t member,
                          struct tn_log_message *message)
{
    const struct tn_log *log = turn->log;
    uint64_t retained = tn__larger(log->peers[member].retained, 1);
    bool rests = (log->resting & tn__log_bit(member)) != 0;
    /* Send the safe position (X3) if possible. If the group has only one full member, no position
     * is safe, but a witness that is a learner still needs one (X5). */
    bool is_safe = log->witnessing.safe.ready.slot >= retained ||
                   (rests && (tn__log_now(log)->voters & tn__log_bit(member)) != 0);
    const struct tn__log_position *position =
        is_safe ? &log->witnessing.safe.ready : &log->witnessing.last.ready;
    message->flags = rests ? TN_LOG_FLAG_MUTE : 0;
    if (position->slot < retained || tn__log_entries_room(turn) < TN_LOG_CONFIGURATIONS_MAX) {
        return;
    }
    uint32_t first = turn->effects->entries_count;
    for (uint32_t i = 0; i < position->configurations.count; i++) {
        const struct tn_log_configuration *one = &position->configurations.list[i];
        const struct tn_log_value value = {.kind = TN_LOG_VALUE_CONFIGURATION,
                                           .voters = one->voters,
                                           .learners = one->learners,
                                           .version = one->version,
                                           .window_slots = one->window_slots,
                                           .mode = (uint8_t)one->mode};
        struct tn_log_ballot ballot = message->ballot;
        ballot.mode_number = one->mode_number;
        tn__log_entry(turn, one->first_slot, ballot, &value);
    }
    tn__log_attach(turn, message, first);
    message->flags |= is_safe ? 0 : TN_LOG_FLAG_BELOW_RETAINED;
    message->checksum_slot = position->slot;
    message->checksum = position->checksum;
    message->count = position->configurations.recorded;
    message->slot_end = position->holders;
}

/* ---- The witness ----------------------------------------------------------------------------- */

bool tn__log_position_is_sound(const struct tn_log_message *message,
                               const struct tn_log_entry *entries)
{
    uint64_t next = message->checksum_slot + 1;
    bool is_sound = message->entries_count <= TN_LOG_CONFIGURATIONS_MAX && next > 1 &&
                    message->slot_end >> TN_LOG_NODES_MAX == 0;
    for (uint32_t i = 0; is_sound && i < message->entries_count; i++) {
        const struct tn_log_entry *one = &entries[i];
        const struct tn_log_value *value = &one->value;
        bool is_in_order = i == 0 ? one->slot >= 1 && one->slot <= next
                                  : one->slot > next && one->slot > one[-1].slot &&
                                        one->slot < TN__LOG_SLOT_MAX &&
                                        value->version > one[-1].value.version &&
                                        one->ballot.mode_number >= one[-1].ballot.mode_number;
        is_sound = is_in_order && value->kind == TN_LOG_VALUE_CONFIGURATION && value->voters != 0 &&
                   (value->voters & value->learners) == 0 &&
                   (value->voters | value->learners) >> TN_LOG_NODES_MAX == 0 && value->mode != 0 &&
                   value->window_slots >= 1 && value->window_slots <= TN_LOG_WINDOW_MAX;
    }
    return is_sound;
}

static void read_position(struct tn__log_position *position, const struct tn_log_message *message,
                          const struct tn_log_entry *entries)
{
    *position = (struct tn__log_position){
        .slot = message->checksum_slot,
        .checksum = message->checksum,
        .configurations = {.count = message->entries_count, .recorded = message->count & 1U},
        .holders = (tn_member_set)message->slot_end,
        .is_safe = (message->flags & TN_LOG_FLAG_BELOW_RETAINED) == 0};
    for (uint32_t i = 0; i < message->entries_count; i++) {
        const struct tn_log_value *value = &entries[i].value;
        position->configurations.list[i] =
            (struct tn_log_configuration){.first_slot = entries[i].slot,
                                          .voters = value->voters,
                                          .learners = value->learners,
                                          .version = value->version,
                                          .window_slots = value->window_slots,
                                          .mode = value->mode,
                                          .mode_number = entries[i].ballot.mode_number};
    }
    tn__log_configurations_check(&position->configurations);
}

void tn__log_witness_hears(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    struct tn__log_position *given = &log->witnessing.given;
    bool rests = message->kind == TN_LOG_HEARTBEAT && (message->flags & TN_LOG_FLAG_MUTE) != 0;
    if (log->resting != 0 && !rests) {
        log->fetching = 1; /* X4: it is needed, so fetch all slots after its position at once */
    }
    log->resting = rests ? tn__log_bit(tn__log_self(log)) : 0;
    if (message->kind != TN_LOG_HEARTBEAT || message->entries_count == 0 ||
        message->checksum_slot < log->retained) {
        return;
    }
    read_position(given, message, tn__log_entries_of(turn));
    /* X5: a witness that is new or cannot catch up skips ahead to a position that is not safe. With
     * only one full member, a learner gets no safe position, and no values to repair its log. */
    bool is_stuck = log->checkpoint_asked != 0 || (rests && log->damaged != 0);
    bool must_skip =
        (is_stuck || tn__log_is_new_witness(log)) && given->slot > tn__log_committed(log);
    if ((given->is_safe != 0 || must_skip) && tn__log_notices_room(turn)) {
        tn__log_notify(turn, TN_LOG_NOTICE_CHECKPOINT_NEEDED, TN_LOG_REASON_NONE)->slot =
            given->slot;
    }
}
