/* The rules of tags and adoption: see lease_adoption.h.
 *
 * A lock is not copied to a second member in advance. That would cost messages for each lock, and
 * the second member could not tell a crash from a partition.
 *
 * Only the client's request may replace a lease that has the same tag. If each renewal could, the
 * former owner would take the lease back, and might release it while the client uses time that the
 * adopter has granted. The adopter cannot assume that the client has one lease time left (H13),
 * because no member knows the longest lease time while the operator changes it.
 *
 * A majority without the tag is asked twice before the lock counts as ended. In one round, an
 * acceptor may answer just before it gets the lease, and another just after its copy has run out.
 *
 * An acceptor that has missed the end of a lock keeps the tag until the lease runs out. A late
 * adoption can then still win a free name. That is as safe as a new lock, and has a larger
 * token. */
#include "paxos/lease/lease_adoption.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"

enum tn__lease_verdict tn__lease_accept_claim(struct tn__lease_acceptor *acceptor, uint64_t *tag,
                                              struct tn_ballot ballot, tn_time now,
                                              tn_time acceptor_ns,
                                              const struct tn__lease_claim *claim)
{
    /* H12: a client may count on the lease that is replaced, which may have a longer time (Q4). */
    tn_time left = acceptor->deadline > now ? acceptor->deadline - now : 0;
    enum tn__lease_verdict verdict =
        tn__lease_acceptor_accept(acceptor, ballot, now, tn__larger(acceptor_ns, left),
                                  tn__lease_replaces(acceptor, *tag, claim));
    /* A refused renewal also gives its ballot to the lease (A2). Untagged leases write nothing, so
     * that their tags take no pages of memory. */
    if (*tag != claim->tag && tn_ballot_equal(acceptor->accepted, ballot)) {
        *tag = claim->tag;
    }
    return verdict;
}

void tn__lease_adoption_begin(struct tn__lease_proposer *proposer, struct tn__lease_lock *lock,
                              uint64_t tag)
{
    tn_assert(tag != 0);
    struct tn_ballot unreleased[2];
    (void)tn__lease_proposer_release(proposer, unreleased);
    proposer->adoption = TN__ADOPTION_UNDER_WAY;
    *lock = (struct tn__lease_lock){.tag = tag};
}

void tn__lease_adoption_cancel(struct tn__lease_proposer *proposer, struct tn__lease_lock *lock)
{
    if (tn__lease_is_adopting(proposer)) {
        tn__lease_proposer_abandon(proposer);
        proposer->adoption = TN__ADOPTION_NONE;
        *lock = (struct tn__lease_lock){0};
    }
}

static enum tn__lease_outcome confirm_end(struct tn__lease_proposer *proposer,
                                          struct tn__lease_lock *lock,
                                          const struct tn__lease_answer *answer, uint64_t tag)
{
    proposer->open |= (uint16_t)tn__member_bit(answer->member);
    if (tag == lock->tag) {
        tn__lease_proposer_abandon(proposer);
    } else if (proposer->open == proposer->untagged) {
        tn__lease_adoption_cancel(proposer, lock);
    }
    return proposer->phase == TN__LEASE_IDLE ? TN__LEASE_ABANDONED : TN__LEASE_COUNTED;
}

/* The Accept will replace the reported lease, if any, so its remaining time is reserved (H13). */
static enum tn__lease_outcome count_open(struct tn__lease_proposer *proposer,
                                         struct tn__lease_lock *lock,
                                         const struct tn__lease_answer *answer)
{
    struct tn__lease_answer open = *answer;
    open.reported = (struct tn_ballot){0};
    lock->granted_until =
        tn__larger(lock->granted_until, tn__time_after(answer->now, answer->remaining));
    return tn__lease_proposer_promise(proposer, &open);
}

/* The reported ballot may prove that the leases in earlier answers have ended (inv. 3). */
static enum tn__lease_outcome count_tagged(struct tn__lease_proposer *proposer,
                                           struct tn__lease_lock *lock,
                                           const struct tn__lease_answer *answer)
{
    uint16_t blocked = 0;
    if (answer->fenced != 0 && tn_ballot_compare(answer->reported, proposer->heir_of) > 0 &&
        tn_ballot_compare(answer->reported, proposer->ballot) < 0) {
        proposer->heir_of = answer->reported;
        blocked = proposer->closed & proposer->untagged;
        proposer->closed &= (uint16_t)~blocked;
    }
    enum tn__lease_outcome outcome = count_open(proposer, lock, answer);
    return outcome == TN__LEASE_COUNTED && blocked != 0 ? TN__LEASE_ASK_AGAIN : outcome;
}

enum tn__lease_outcome tn__lease_adoption_answer(struct tn__lease_proposer *proposer,
                                                 struct tn__lease_lock *lock,
                                                 const struct tn__lease_answer *answer,
                                                 uint64_t tag, bool is_promise)
{
    tn_assert(tn__lease_is_adopting(proposer) && proposer->lease_deadline == 0);
    tn_member_set member = tn__member_bit(answer->member);
    tn_member_set silent = proposer->voters & ~(tn_member_set)(proposer->open | proposer->closed);
    if (proposer->phase != TN__LEASE_PREPARING || (silent & member) == 0 ||
        !tn_ballot_equal(proposer->ballot, answer->ballot)) {
        return TN__LEASE_NOTHING;
    }
    if (answer->now >= proposer->attempt_deadline) { /* P5, T1 */
        tn__lease_proposer_abandon(proposer);
        return TN__LEASE_ABANDONED;
    }
    if (tn__lease_confirms_end(proposer)) {
        return confirm_end(proposer, lock, answer, tag);
    }
    if (tag == lock->tag) {
        return count_tagged(proposer, lock, answer);
    }
    proposer->untagged |= (uint16_t)member;
    if (tn__lease_confirms_end(proposer)) { /* the second round waits for exactly these members */
        proposer->open = 0;
        proposer->closed = (uint16_t)(proposer->voters & ~(tn_member_set)proposer->untagged);
        return TN__LEASE_ASK_AGAIN;
    }
    if (tn_ballot_compare(answer->reported, proposer->heir_of) > 0) {
        return tn__lease_proposer_closed(proposer, answer);
    }
    /* A Closed has answered a Prepare that lacked this `heir_of`, and promises nothing (A1). */
    return is_promise ? count_open(proposer, lock, answer) : TN__LEASE_ASK_AGAIN;
}

tn_time tn__lease_adoption_win(struct tn__lease_proposer *proposer, struct tn__lease_lock *lock)
{
    tn_assert(tn__lease_is_adopting(proposer) && proposer->lease_deadline != 0);
    tn_time granted_until = lock->granted_until;
    proposer->adoption = TN__ADOPTION_WON;
    lock->proposed_tag = lock->tag;
    return granted_until;
}
