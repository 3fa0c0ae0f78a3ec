/* The status of the members that contend for a name: see lease_turns.h. */
#include "paxos/lease/lease_turns.h"

#include "common/base/assert.h"
#include "paxos/lease/quorum.h"

bool tn__lease_turns_is_hint(const struct tn_message *message)
{
    return (message->kind == TN_MESSAGE_PREPARE || message->kind == TN_MESSAGE_RELEASE) &&
           message->ballot.counter == tn_ballot_node(message->ballot);
}

/* ---- This node's status ---------------------------------------------------------------------- */

uint8_t tn__lease_turns_priority(const struct tn__lease_contender *contender)
{
    /* H3: a node that only tries once gets the worst priority, so that no owner yields to it. */
    return contender->turn == TN_TURN_TRY ? TN__LEASE_PRIORITY_MAX : contender->priority;
}

static struct tn_message *send_hint(struct tn__lease_turn *turn, uint32_t table, uint32_t slot,
                                    enum tn_message_kind kind, tn_member_set to)
{
    struct tn_ballot ballot = {.counter = tn__lease_self(turn->lease),
                               .restart_word = turn->lease->restart_word};
    return tn__lease_send(turn, table, slot, kind, to, ballot);
}

void tn__lease_turns_report(struct tn__lease_turn *turn, uint32_t table,
                            struct tn__lease_contender *contender)
{
    const struct tn_lease *lease = turn->lease;
    tn_assert(contender->proposer.phase == TN__LEASE_IDLE);
    tn_assert(contender->proposer.lease_deadline == 0);
    if (contender->turn == TN_TURN_NONE) {
        return;
    }
    bool waits = contender->wanted != 0 && tn__lease_may_attempt(lease) &&
                 turn->now >= contender->stand_back_until;
    enum tn__contender_status status = waits ? TN__STATUS_WAITING : TN__STATUS_ABSENT;
    tn_member_set to = tn__members_all(lease->members_count) & ~tn__member_bit(lease->self);
    if (contender->passed_to != 0) { /* it stays active for all but its successor */
        to &= waits ? contender->uninformed & tn__lease_member_of(lease, contender->passed_to) : 0;
        contender->uninformed &= (uint16_t)~to;
    } else {
        if (status == contender->reported) {
            to &= waits ? contender->uninformed : 0;
        }
        contender->reported = (uint8_t)status;
        contender->uninformed = 0;
    }
    if (to != 0 && waits) {
        const struct tn__lease_table *names = tn__lease_table_at(lease, table);
        struct tn_message *hint = send_hint(turn, table, contender->name, TN_MESSAGE_PREPARE, to);
        hint->priority = tn__lease_turns_priority(contender);
        hint->durations = names->durations;
        hint->remaining = tn__lease_named_time(turn, table, turn->now + names->options.proposer_ns);
    } else if (to != 0) {
        (void)send_hint(turn, table, contender->name, TN_MESSAGE_RELEASE, to);
    }
}

/* ---- The status of the others ---------------------------------------------------------------- */

static void note_activity(const struct tn__lease_turn *turn, const struct tn_message *message,
                          uint16_t *active)
{
    bool is_active = message->kind == TN_MESSAGE_RELEASE ? message->successor != 0
                                                         : !tn__lease_turns_is_hint(message);
    tn_member_set sender = tn__member_bit(turn->event->from);
    tn_member_set members = is_active ? *active | sender : *active & ~sender;
    if (message->kind == TN_MESSAGE_ACCEPT && !tn_ballot_is_none(message->lease)) {
        /* H4: the former owner of a moved lease sends no Release. So the new owner's Accept marks
         * the former owner as not active. */
        members &= ~tn__lease_member_of(turn->lease, tn_ballot_node(message->lease)) | sender;
    }
    *active = (uint16_t)members;
}

static void note_waiter(const struct tn__lease_turn *turn, const struct tn_message *message,
                        const struct tn__lease_name *name, struct tn__lease_contender *contender)
{
    tn_member_set sender = tn__member_bit(turn->event->from);
    if (message->kind == TN_MESSAGE_RELEASE || message->kind == TN_MESSAGE_LEARN) {
        contender->waiting &= ~sender;
    }
    if (message->kind != TN_MESSAGE_PREPARE) {
        return; /* the sender of an Accept may still lose, and keeps its turn */
    }
    bool meets_lease =
        tn__lease_acceptor_is_live(&name->acceptor, turn->now) && !tn__lease_turns_is_hint(message);
    if (!meets_lease) {
        contender->uninformed |= (uint16_t)(sender & ~contender->waiting);
    } else if (!tn_ballot_same_owner(name->acceptor.accepted, message->ballot)) {
        /* H7: the sender's timer may have fired, and then it counts this node as absent. */
        contender->uninformed |= (uint16_t)sender;
    }
    contender->waiting |= sender;
    contender->priorities[turn->event->from] = message->priority;
}

void tn__lease_turns_note_latest(const struct tn__lease_turn *turn,
                                 const struct tn_message *message, uint32_t slot)
{
    const struct tn_lease *lease = turn->lease;
    uint16_t *active = tn__lease_table_active(tn__lease_table_at(lease, message->table), slot);
    bool names_other = message->kind == TN_MESSAGE_RELEASE && message->successor != 0 &&
                       message->successor != tn__lease_self(lease) &&
                       turn->event->from != lease->self;
    tn_member_set hand_over = tn__member_bit(lease->self);
    *active = (uint16_t)(names_other ? *active | hand_over : *active & ~hand_over);
}

void tn__lease_turns_note_displaced(const struct tn__lease_turn *turn, uint32_t table,
                                    uint32_t slot, tn_node_id former)
{
    const struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
    const struct tn__lease_learner *learner = tn__lease_table_learner(names, slot);
    if (former == 0 && learner != NULL) {
        former = tn_ballot_node(learner->lease);
    }
    tn_member_set absent =
        tn__lease_member_of(turn->lease, former) & ~tn__member_bit(turn->event->from);
    *tn__lease_table_active(names, slot) &= (uint16_t)~absent;
}

void tn__lease_turns_cancel(struct tn__lease_turn *turn, uint32_t table,
                            struct tn__lease_contender *contender)
{
    const struct tn_lease *lease = turn->lease;
    tn_assert(contender->passed_to != 0 && contender->place != TN__CONTENDER_LEAVING);
    contender->passed_to = 0;
    tn_member_set to = tn__members_all(lease->members_count) & ~tn__member_bit(lease->self);
    if (contender->turn != TN_TURN_NONE && to != 0) {
        const struct tn_ballot released = {.counter = contender->passed_counter,
                                           .restart_word = lease->restart_word};
        (void)tn__lease_send(turn, table, contender->name, TN_MESSAGE_RELEASE, to, released);
    }
}

/* H1: a hand-over ends when a member asks for votes after it, or when the successor withdraws.
 * Messages of earlier attempts may still arrive, and have lower ballots. A Learn among them shows
 * that the successor has had the turn for which it seemed to wait. */
static void note_successor(struct tn__lease_turn *turn, const struct tn_message *message,
                           struct tn__lease_contender *contender)
{
    bool is_later = message->ballot.counter > contender->passed_counter;
    bool gives_up =
        message->kind == TN_MESSAGE_RELEASE && (is_later || tn__lease_turns_is_hint(message));
    bool was_served = message->kind == TN_MESSAGE_LEARN && contender->turn != TN_TURN_NONE;
    bool withdraws =
        contender->passed_to == turn->lease->members[turn->event->from] && (gives_up || was_served);
    if (contender->place == TN__CONTENDER_LEAVING) { /* P6: the Release is not sent yet */
        contender->successor = withdraws ? 0 : contender->successor;
    } else if (withdraws) {
        tn__lease_turns_cancel(turn, message->table, contender);
    } else if (message->kind == TN_MESSAGE_ACCEPT && is_later) {
        contender->passed_to = 0;
    }
}

struct tn__lease_contender *tn__lease_turns_note(struct tn__lease_turn *turn,
                                                 const struct tn_message *message, uint32_t slot)
{
    if (turn->event->from == turn->lease->self) {
        return NULL;
    }
    const struct tn__lease_table *names = tn__lease_table_at(turn->lease, message->table);
    note_activity(turn, message, tn__lease_table_active(names, slot));
    const struct tn__lease_name *name = tn__lease_table_name(names, slot);
    struct tn__lease_contender *contender = tn__lease_table_contender(names, name);
    if (contender != NULL) {
        contender->has_rivals = 1;
        note_waiter(turn, message, name, contender);
        note_successor(turn, message, contender);
    }
    return contender;
}

/* ---- Whose turn it is ------------------------------------------------------------------------ */

tn_member_set tn__lease_turns_ahead(const struct tn_lease *lease,
                                    const struct tn__lease_contender *contender)
{
    tn_member_set waiting = contender->waiting & lease->change.newest.voters;
    tn_member_set ahead = 0;
    uint8_t own = tn__lease_turns_priority(contender);
    for (uint32_t i = 0; i < lease->members_count && waiting != 0; i++) {
        uint8_t other = contender->priorities[i];
        if (other < own || (other == own && lease->members[i] > tn__lease_self(lease))) {
            ahead |= tn__member_bit(i);
        }
    }
    return ahead & waiting;
}

/*
 * Choose the next holder of the lease, and return its member index. Candidates are the waiting
 * voters whose priority value is at most `priority`. The lowest value wins. A tie goes to the first
 * candidate after this node, in the cyclic order of member indexes. Returns this node's own index
 * if there is no candidate.
 */
static uint32_t next_in_turn(const struct tn_lease *lease,
                             const struct tn__lease_contender *contender, uint8_t priority)
{
    tn_member_set waiting = contender->waiting & lease->change.newest.voters;
    uint32_t next = lease->self;
    uint32_t below = priority + 1U;
    for (uint32_t i = 1; i < lease->members_count && waiting != 0; i++) {
        uint32_t place = (lease->self + i) % lease->members_count;
        if ((waiting & tn__member_bit(place)) != 0 && contender->priorities[place] < below) {
            next = place;
            below = contender->priorities[place];
        }
    }
    return next;
}

bool tn__lease_turns_pass(struct tn__lease_turn *turn, uint32_t table,
                          struct tn__lease_contender *contender, uint8_t priority,
                          tn_time not_before)
{
    const struct tn_lease *lease = turn->lease;
    uint32_t next = next_in_turn(lease, contender, priority);
    if (next == lease->self || contender->place == TN__CONTENDER_LEAVING ||
        !tn__lease_proposer_holds(&contender->proposer, turn->now)) {
        return false;
    }
    contender->passed_to = lease->members[next];
    contender->passed_counter = contender->proposer.active.counter;
    tn__lease_give_up(turn, table, contender, lease->members[next], not_before);
    return true;
}
