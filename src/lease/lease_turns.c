/* Round-robin among the members that wait for a lease: see lease_turns.h. */
#include "lease/lease_turns.h"

#include "lease/quorum.h"

bool tn__lease_turns_is_hint(const struct tn_message *message)
{
    return (message->kind == TN_MESSAGE_PREPARE || message->kind == TN_MESSAGE_RELEASE) &&
           message->ballot.counter == tn_ballot_node(message->ballot);
}

static tn_member_set hint_receivers(const struct tn_lease *lease)
{
    return tn__members_all(lease->members_count) & ~tn__member_bit(lease->self);
}

static struct tn_message *send_hint(struct tn__lease_turn *turn, uint32_t table, uint32_t slot,
                                    enum tn_message_kind kind, tn_member_set to)
{
    struct tn_ballot ballot = {.counter = tn__lease_self(turn->lease),
                               .restart_word = turn->lease->restart_word};
    return tn__lease_send(turn, table, slot, kind, to, ballot);
}

/*
 * Report to the members in `to` that this node waits for the lease of `contender`. The report is a
 * hint: a Prepare with a ballot below all real ones, which starts no Paxos round. The hint is
 * dropped if the output buffer is full, because the next real Prepare has the same effect.
 */
static void announce_to(struct tn__lease_turn *turn, uint32_t table,
                        const struct tn__lease_contender *contender, tn_member_set to)
{
    const struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
    tn_member_set self = tn__member_bit(turn->lease->self);
    if (to == 0 || contender->turn != TN_TURN_WAIT || contender->proposer.lease_deadline != 0 ||
        (turn->lease->change.newest.voters & self) == 0 || !tn__lease_has_room(turn)) {
        return;
    }
    struct tn_message *hint = send_hint(turn, table, contender->name, TN_MESSAGE_PREPARE, to);
    hint->priority = contender->priority;
    hint->durations = names->durations;
    hint->remaining = tn__lease_named_time(turn, table, turn->now + names->options.proposer_ns);
}

void tn__lease_turns_announce(struct tn__lease_turn *turn, uint32_t table,
                              const struct tn__lease_contender *contender)
{
    announce_to(turn, table, contender, hint_receivers(turn->lease));
}

bool tn__lease_turns_is_second(const struct tn__lease_turn *turn, uint32_t table,
                               const struct tn__lease_contender *contender)
{
    const struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
    const struct tn__lease_name *name = tn__lease_table_name(names, contender->name);
    struct tn_ballot promised = name->acceptor.promised;
    /* Does the promised ballot come from a Prepare? A Release message also raises that ballot, to
     * block a late Accept (A3), but sets its restart_word to UINT64_MAX. */
    bool is_attempt = promised.restart_word != UINT64_MAX &&
                      /* Promises start at `floor` (F2), so only a higher one proves a Prepare. */
                      tn_ballot_compare(promised, turn->lease->floor) > 0;
    bool is_recent =
        turn->now + names->options.acceptor_ns < name->kept_until + names->options.back_off_ns;
    return contender->turn == TN_TURN_WAIT && tn_ballot_is_none(contender->heir_of) && is_attempt &&
           is_recent && tn_ballot_node(promised) != tn__lease_self(turn->lease);
}

void tn__lease_turns_withdraw(struct tn__lease_turn *turn, uint32_t table,
                              const struct tn__lease_contender *contender)
{
    tn_member_set to = hint_receivers(turn->lease);
    if (to != 0 && contender->proposer.phase == TN__LEASE_IDLE &&
        contender->proposer.lease_deadline == 0) {
        (void)send_hint(turn, table, contender->name, TN_MESSAGE_RELEASE, to);
    }
}

/*
 * Handle a Release from the member to which this node has handed the lease. This node may compete
 * for the lease again at once, unless the Release names a third member as the successor.
 */
static void end_stand_back(const struct tn__lease_turn *turn, const struct tn_message *release,
                           struct tn__lease_contender *contender)
{
    if (contender->passed_to != turn->lease->members[turn->event->from]) {
        return;
    }
    contender->passed_to = 0;
    if (release->successor == 0 || release->successor == tn__lease_self(turn->lease)) {
        contender->stand_back_until = 0;
    }
}

void tn__lease_turns_note(struct tn__lease_turn *turn, const struct tn_message *message,
                          uint32_t slot)
{
    const struct tn_lease *lease = turn->lease;
    const struct tn__lease_table *names = tn__lease_table_at(lease, message->table);
    const struct tn__lease_name *name = tn__lease_table_name(names, slot);
    struct tn__lease_contender *contender = tn__lease_table_contender(names, name);
    tn_member_set sender = tn__member_bit(turn->event->from);
    if (contender == NULL || turn->event->from == lease->self) {
        return;
    }
    if (message->kind == TN_MESSAGE_PREPARE) {
        bool renews = tn__lease_acceptor_is_live(&name->acceptor, turn->now) &&
                      tn_ballot_same_owner(name->acceptor.accepted, message->ballot);
        announce_to(turn, message->table, contender, renews ? 0 : sender & ~contender->waiting);
        contender->waiting |= sender;
        contender->priorities[turn->event->from] = message->priority;
        return;
    }
    contender->waiting &= ~sender;
    if (message->kind == TN_MESSAGE_RELEASE) {
        for (uint32_t i = 0; i < lease->members_count; i++) {
            if (message->successor == lease->members[i]) {
                contender->waiting &= ~tn__member_bit(i);
            }
        }
        end_stand_back(turn, message, contender);
    }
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
    contender->waiting &= ~tn__member_bit(next);
    contender->passed_to = lease->members[next];
    tn__lease_give_up(turn, table, contender, lease->members[next], not_before);
    return true;
}
