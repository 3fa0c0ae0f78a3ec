/* Finds out which node holds a lease, from the replies in which acceptors reject this node's
 * attempt to acquire the lease. See lease_refusals.h. */
#include "paxos/lease/lease_refusals.h"

#include "paxos/lease/lease_intervals.h"
#include "paxos/lease/lease_waits.h"
#include "paxos/lease/quorum.h"

struct tn_ballot tn__lease_announced(const struct tn__lease_turn *turn, uint32_t table,
                                     uint32_t slot)
{
    const struct tn__lease_learner *learner =
        tn__lease_table_learner(tn__lease_table_at(turn->lease, table), slot);
    bool knows = learner != NULL && tn__lease_learner_knows(learner, turn->now);
    return knows ? learner->lease : (struct tn_ballot){0};
}

bool tn__lease_refusals_count(const struct tn__lease_turn *turn, const struct tn_message *answer,
                              struct tn__lease_contender *contender)
{
    struct tn__lease_refusals *refusals = &contender->refusals;
    if (tn_ballot_is_none(answer->lease) || answer->ballot.counter != refusals->attempt) {
        return false;
    }
    if (!tn_ballot_equal(answer->lease, refusals->lease) &&
        !tn__lease_refusals_confirm(turn, answer->table, contender)) {
        refusals->lease = answer->lease;
        refusals->members = 0;
    }
    if (tn_ballot_equal(answer->lease, refusals->lease)) {
        refusals->members |= tn__member_bit(turn->event->from);
    }
    return true;
}

/*
 * A node that wins a lease in a Paxos round may announce this to the nodes connected to it. Would
 * this node get that announcement if `ballot` won? That is certain only if announcements are
 * enabled, and the proposer was connected to this node before it created `ballot`.
 */
static bool gets_announcement(const struct tn_lease *lease, uint32_t table, struct tn_ballot ballot)
{
    for (uint32_t i = 0; i < lease->members_count; i++) {
        const struct tn__lease_member *member = &lease->known[i];
        if (lease->members[i] == tn_ballot_node(ballot)) {
            return tn__lease_table_at(lease, table)->options.observe != TN_OBSERVE_OWNER &&
                   member->restart_word == ballot.restart_word &&
                   member->connected_counter < ballot.counter && ballot.counter <= member->counter;
        }
    }
    return false;
}

bool tn__lease_refusals_confirm(const struct tn__lease_turn *turn, uint32_t table,
                                const struct tn__lease_contender *contender)
{
    const struct tn_lease *lease = turn->lease;
    const struct tn__lease_refusals *refusals = &contender->refusals;
    bool is_own = tn_ballot_node(refusals->lease) == tn__lease_self(lease) &&
                  refusals->lease.restart_word == lease->restart_word;
    if (is_own || (refusals->members & ~tn__member_bit(lease->self)) == 0) {
        return false;
    }
    if (tn_ballot_same_owner(refusals->lease, tn__lease_announced(turn, table, contender->name))) {
        return true;
    }
    tn_member_set voters = lease->change.newest.voters;
    tn_member_set proposer = tn__lease_member_of(lease, tn_ballot_node(refusals->lease)) & voters;
    if (tn__lease_table_at(lease, table)->options.observe == TN_OBSERVE_OWNER &&
        tn__lease_longest_trip(lease, proposer & ~refusals->members) != 0) {
        return false; /* the proposer is connected, and has not confirmed it */
    }
    return !gets_announcement(lease, table, refusals->lease) &&
           tn__quorum_reached(refusals->members & voters, voters);
}

bool tn__lease_expects_owner(const struct tn__lease_turn *turn, uint32_t table, uint32_t slot)
{
    const struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
    const struct tn__lease_acceptor *acceptor = &tn__lease_table_name(names, slot)->acceptor;
    if (names->options.observe != TN_OBSERVE_OWNER) {
        return !tn_ballot_is_none(tn__lease_announced(turn, table, slot));
    }
    return tn__lease_acceptor_is_live(acceptor, turn->now) &&
           tn_ballot_node(acceptor->accepted) != tn__lease_self(turn->lease);
}

/*
 * Fail the application's request to acquire a lease, and report the node that has announced itself
 * as the owner. A non-voting member runs no Paxos rounds (J3), so it knows only that announcement.
 */
static void report_announced(struct tn__lease_turn *turn, uint32_t table, uint32_t slot)
{
    const struct tn__lease_learner *learner =
        tn__lease_table_learner(tn__lease_table_at(turn->lease, table), slot);
    if (learner != NULL) {
        struct tn_notice *notice = tn__lease_notify(turn, table, slot, TN_NOTICE_FAILED);
        notice->reason = TN_REASON_HELD;
        notice->node = tn_ballot_node(learner->lease);
        notice->ballot = learner->lease;
        notice->remaining = learner->until - turn->now;
    }
}

bool tn__lease_refusals_probe(struct tn__lease_turn *turn, uint32_t table,
                              struct tn__lease_contender *contender)
{
    if (contender->proposer.lease_deadline != 0 ||
        !tn__lease_expects_owner(turn, table, contender->name)) {
        return false;
    }
    if ((turn->lease->change.newest.voters & tn__member_bit(turn->lease->self)) == 0) {
        report_announced(turn, table, contender->name);
        return false;
    }
    /*
     * After this node gives a lease up for a successor, it delays its own Paxos rounds so that the
     * successor can win (H1). Another node seems to have won already, so the delay is not needed.
     */
    contender->stand_back_until = 0;
    contender->passed_to = 0;
    contender->refusals.is_due = contender->proposer.phase != TN__LEASE_IDLE;
    if (contender->refusals.is_due == 0) {
        tn__lease_wait_until(turn, table, contender, turn->now);
    }
    return true;
}
