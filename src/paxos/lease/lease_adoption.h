/*
 * The rules of tags and adoption (H10 to H13): pure functions around the acceptor and the proposer.
 * An adopting attempt is the heir (H4) of each lease that has its tag, and of each older one. Its
 * `heir_of` is the highest ballot that its Promises have shown with the tag.
 *
 *           _begin                a majority has accepted
 *   NONE ----------> UNDER_WAY ---------------------------> WON
 *    ^ ^                 | _cancel, or a majority            | an attempt starts
 *    | +-----------------+ lacks the tag twice               | without the lease
 *    +-------------------------------------------------------+
 *
 * Invariants
 *   1  All Accepts of one ballot have the same tag.
 *   2  While a client may use a lock, a majority has leases that outlast the client's time, or is
 *      in its restart wait. An adopter's Promises include one of these leases, so their longest
 *      remaining time covers each grant under a lower ballot (H13). D_A includes the drift.
 *   3  When an Accept with a tag is sent, all time that other locks have got under lower ballots is
 *      over or released, and they can get no more. This holds only if its Promises survive a
 *      restart (F2). Such an Accept is marked as fenced, and so is a Promise that reports it.
 *
 * tests/explore/lease_adoption_search_test.c searches these rules.
 */
#ifndef TN_LEASE_LEASE_ADOPTION_H
#define TN_LEASE_LEASE_ADOPTION_H

#include "paxos/lease/lease_acceptor.h"
#include "paxos/lease/lease_proposer.h"
#include "paxos/lease/quorum.h"

/* ---- The acceptor ---------------------------------------------------------------------------- */

/* What a Prepare or Accept states about the lock that it is for. */
struct tn__lease_claim {
    struct tn_ballot heir_of; /* H4, H12; none: it replaces no lease because of its ballot */
    uint64_t tag;             /* 0: none */
    uint64_t adopts;          /* 1: the attempt is an adoption */
};

/* H4, H12: the `heir_of` for the acceptor's rules. `tag` is that of the acceptor's lease. */
static inline struct tn_ballot tn__lease_replaces(const struct tn__lease_acceptor *acceptor,
                                                  uint64_t tag, const struct tn__lease_claim *claim)
{
    bool replaces =
        claim->adopts && ((tag != 0 && tag == claim->tag) ||
                          tn_ballot_compare(acceptor->accepted, claim->heir_of) <= 0); /* inv. 3 */
    return replaces ? acceptor->accepted : claim->heir_of;
}

/* A2, with H10 and H12. `*tag` is that of the acceptor's lease, and is valid while that is live. */
enum tn__lease_verdict tn__lease_accept_claim(struct tn__lease_acceptor *acceptor, uint64_t *tag,
                                              struct tn_ballot ballot, tn_time now,
                                              tn_time acceptor_ns,
                                              const struct tn__lease_claim *claim);

/* ---- The proposer ---------------------------------------------------------------------------- */

/* The lock for which a proposer makes its attempts. */
struct tn__lease_lock {
    uint64_t tag; /* for the next attempts; 0: none. It does not change during an adoption */
    union {
        uint64_t proposed_tag; /* unless it adopts: the tag of its latest Accept (inv. 1) */
        tn_time granted_until; /* while it adopts: the end of all that the Promises show (inv. 2) */
    };
};

static inline bool tn__lease_is_adopting(const struct tn__lease_proposer *proposer)
{
    return proposer->adoption == TN__ADOPTION_UNDER_WAY;
}

/* P3: the proposer is about to send the first Accept of its attempt. */
static inline void tn__lease_lock_propose(struct tn__lease_lock *lock,
                                          const struct tn__lease_proposer *proposer)
{
    if (!tn__lease_is_adopting(proposer)) {
        lock->proposed_tag = lock->tag;
    }
}

static inline uint64_t tn__lease_lock_proposed(const struct tn__lease_lock *lock,
                                               const struct tn__lease_proposer *proposer)
{
    return tn__lease_is_adopting(proposer) ? lock->tag : lock->proposed_tag;
}

/* H11: the next attempts adopt the lock with this tag. The proposer gives up its attempt and its
 * lease without a Release. If it kept the lease, it could move it (H4) together with the votes of a
 * failed adoption, but without the time that these protect. */
void tn__lease_adoption_begin(struct tn__lease_proposer *proposer, struct tn__lease_lock *lock,
                              uint64_t tag);

/* H13: end an adoption that is under way, if any, without a Release. */
void tn__lease_adoption_cancel(struct tn__lease_proposer *proposer, struct tn__lease_lock *lock);

/* H12: has a majority answered without the tag? The lock may have gone on among these acceptors
 * between their answers, so the attempt asks them again. It can no longer win. */
static inline bool tn__lease_confirms_end(const struct tn__lease_proposer *proposer)
{
    return tn__quorum_reached(proposer->untagged, proposer->voters);
}

/* H12: the members whose answers lacked the tag, and that have to answer again. */
static inline tn_member_set tn__lease_adoption_asks(const struct tn__lease_proposer *proposer)
{
    return proposer->untagged & ~(tn_member_set)(proposer->open | proposer->closed);
}

/* H12: a Promise or a Closed has answered an adopting attempt. `tag` is that of the reported lease.
 * While the attempt confirms the lock's end, pass only answers to its second round. If these lack
 * the tag, too, the outcome is ABANDONED, and the adoption is cancelled. */
enum tn__lease_outcome tn__lease_adoption_answer(struct tn__lease_proposer *proposer,
                                                 struct tn__lease_lock *lock,
                                                 const struct tn__lease_answer *answer,
                                                 uint64_t tag, bool is_promise);

/* H13: the adopting attempt has won. Returns until when the name is reserved for its client. */
tn_time tn__lease_adoption_win(struct tn__lease_proposer *proposer, struct tn__lease_lock *lock);

/* H15: does a lease without the tag, won until `deadline`, prevent each adoption while the client
 * has time? Outside its majority, an acceptor may keep the tag under a longer lease time (Q1). */
static inline bool tn__lease_prevents_adoption(tn_time deadline, tn_time granted_until)
{
    return deadline >= granted_until;
}

#endif
