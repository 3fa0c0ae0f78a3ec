/* Tags and adoption in the lease machine. lease_locks.h has the interface, and lease_adoption.h the
 * rules. */
#include "paxos/lease/lease_locks.h"

#include "common/base/numbers.h"
#include "paxos/lease/lease_machine.h"
#include "paxos/lease/lease_waits.h"

void tn__lease_use_tags(struct tn_lease *lease)
{
    lease->uses_tags = 1;
}

void tn__lease_set_tag(struct tn__lease_turn *turn, uint32_t table,
                       struct tn__lease_contender *contender, uint64_t tag)
{
    if (tn__lease_is_adopting(&contender->proposer) && tag != contender->lock.tag) {
        tn__lease_adoption_cancel(&contender->proposer, &contender->lock);
        tn__lease_wait_until(turn, table, contender, turn->now);
    }
    contender->lock.tag = tag;
    contender->serves_locks = tag != 0 || (contender->serves_locks != 0 && contender->wanted != 0);
}

void tn__lease_renew_tag(struct tn__lease_turn *turn, uint32_t table,
                         struct tn__lease_contender *contender, tn_time until)
{
    if (contender->place != TN__CONTENDER_RENEWING) {
        return;
    }
    if (contender->lock.proposed_tag != contender->lock.tag) {
        tn__lease_attempt_start(turn, table, contender);
    } else if (contender->serves_locks != 0 && contender->proposer.lease_deadline < until) {
        struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
        tn_time start = until - tn__smaller(until, names->options.proposer_ns);
        tn__lease_table_place(names, contender, TN__CONTENDER_RENEWING,
                              tn__smaller(start, contender->wake));
    }
}

void tn__lease_adopt(struct tn__lease_turn *turn, uint32_t table,
                     struct tn__lease_contender *contender, uint64_t tag)
{
    if (tn__lease_is_adopting(&contender->proposer) && tag == contender->lock.tag) {
        return;
    }
    tn__lease_attempt_abandon(turn, table, contender);
    tn__lease_adoption_begin(&contender->proposer, &contender->lock, tag);
    tn__lease_table_place_ending(tn__lease_table_at(turn->lease, table), contender);
    contender->heir_of = (struct tn_ballot){0};
    contender->stand_back_until = 0;
    contender->passed_to = 0;
    contender->is_successor = 0;
    tn__lease_attempt_start(turn, table, contender);
}

void tn__lease_lock_won(const struct tn__lease_turn *turn, struct tn__lease_contender *contender,
                        struct tn_notice *notice)
{
    if (contender->serves_locks == 0) {
        return;
    }
    notice->reserved = TN__NOTICE_TAGS;
    if (tn__lease_is_adopting(&contender->proposer)) {
        tn_time until = tn__lease_adoption_win(&contender->proposer, &contender->lock);
        notice->reserved |= TN__NOTICE_ADOPTED;
        notice->remaining = until - tn__smaller(until, turn->now);
    }
    notice->epoch = contender->lock.proposed_tag;
}

void tn__lease_displace(struct tn__lease_turn *turn, uint32_t table, uint32_t slot,
                        struct tn_ballot won)
{
    struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
    struct tn__lease_contender *contender =
        tn__lease_table_contender(names, tn__lease_table_name(names, slot));
    if (contender == NULL || contender->serves_locks == 0 ||
        contender->place == TN__CONTENDER_LEAVING ||
        !tn__lease_proposer_holds(&contender->proposer, turn->now) ||
        tn_ballot_compare(won, contender->proposer.active) <= 0) {
        return;
    }
    struct tn_notice *notice = tn__lease_notify(turn, table, slot, TN_NOTICE_LOST);
    notice->reason = TN__REASON_DISPLACED;
    notice->node = tn_ballot_node(won);
    notice->ballot = contender->proposer.active;
    notice->token = contender->proposer.token;
    notice->epoch = contender->epoch;
    /* No Release: what is left of this lease may be needed to protect the client's time. */
    struct tn_ballot unreleased[2];
    (void)tn__lease_proposer_release(&contender->proposer, unreleased);
    contender->heir_of = (struct tn_ballot){0};
    tn__lease_table_place_ending(names, contender);
    tn__lease_wait_until(turn, table, contender, turn->now + names->options.proposer_ns);
}
