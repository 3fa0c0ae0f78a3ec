/* The proposer of one lease name: a rule object, a plain value with pure functions.
 *
 * Rules: P1 to P7, T1, L1 for the owner itself, H4. J3: an attempt names one version of the voters.
 *
 *            start (P1)            open quorum, now < t_d (P3)
 *     IDLE ------------> PREPARING ---------------------------> ACCEPTING
 *      ^ ^                   |                                      |
 *      | +-------------------+ ruled out, t_d passed (P5)           |
 *      +------------------------------------------------------------+
 *                 Accepted quorum, now < t_d: owner (P4); or P5
 *
 * Beside the phase stands what is held: `active`, the ballot of the lease, and `lease_deadline`. An
 * attempt that fails changes nothing of it; only the passing of its own deadline, a release or an
 * activation does.
 *
 * Invariants (tn__lease_proposer_check)
 *   1  phase is IDLE exactly if `ballot` is none
 *   2  the answer sets are disjoint where they must be, and empty outside their phase
 *   3  ACCEPTING has an open quorum; an attempt in ACCEPTING that has an accepted quorum is over
 *   4  `active` is none exactly if lease_deadline is 0
 *   5  a renewal's base is the active ballot or a lease that has run out since
 *   6  a token belongs to a held lease
 *   7  only voters of the attempt's version are in the answer sets
 * T1: t_d is stored at P1 and compared here, in the handlers. So the order in which timers and
 * messages are dispatched does not matter. */
#ifndef TN_LEASE_LEASE_PROPOSER_H
#define TN_LEASE_LEASE_PROPOSER_H

#include <stdbool.h>

#include <tenure/types.h>

#include "paxos/lease/voter.h"

enum tn__lease_phase {
    TN__LEASE_IDLE = 0,
    TN__LEASE_PREPARING,
    TN__LEASE_ACCEPTING,
};

/* H12, H13: see lease_adoption.h. */
enum tn__lease_adoption { TN__ADOPTION_NONE = 0, TN__ADOPTION_UNDER_WAY, TN__ADOPTION_WON };

struct tn__lease_proposer {
    struct tn_ballot ballot;  /* of the attempt in flight; none: idle */
    struct tn_ballot base;    /* P1: the renewal base, or none */
    struct tn_ballot heir_of; /* H4, H12: the attempt takes over leases up to this one; none */
    struct tn_ballot active;  /* of the lease held, or none */
    tn_time attempt_deadline; /* t_d of the attempt, set at P1 before Prepare leaves (T1) */
    tn_time lease_deadline;   /* t_d of the lease held; 0: none */
    uint64_t token;           /* counter of the ballot that opened the tenure; 0: none offered */
    tn_time hint;             /* the longest remaining time that refusals carried (P5) */
    uint16_t open;            /* members whose answer to Prepare was open */
    uint16_t closed;          /* ... was closed, or a rejection */
    uint16_t accepted;        /* members that granted the Accept */
    uint16_t refused;         /* ... refused it */
    tn_member_set voters;     /* J3: of the attempt's version; 0: idle */
    uint32_t version;         /* J3: that each message of the attempt names; 0: idle */
    uint8_t phase;            /* enum tn__lease_phase */
    uint8_t unfenced;         /* an acceptor counted keeps no ceiling: no token (F4) */
    uint8_t reopen;           /* the next activation gets a token of its own */
    uint8_t adoption;         /* enum tn__lease_adoption */
    uint16_t untagged;        /* H12: members that have no lease with the adopted lock's tag */
    uint8_t weak_promise;     /* H12: a Promise for the latest attempt was not fenced */
    uint8_t reserved[1];
};

_Static_assert(sizeof(struct tn__lease_proposer) == 120, "no padding: states are hashed as bytes");

enum tn__lease_outcome {
    TN__LEASE_NOTHING = 0, /* not the attempt in flight, or nothing follows from it yet */
    TN__LEASE_COUNTED,     /* counted, no quorum yet */
    TN__LEASE_PROPOSE,     /* P3: broadcast Accept */
    TN__LEASE_OPENED,      /* P4: owner; a tenure begins */
    TN__LEASE_RENEWED,     /* P4: owner; the tenure goes on */
    TN__LEASE_REOPENED,    /* P4: owner; the tenure goes on under a token of its own */
    TN__LEASE_ABANDONED,   /* P5: idle again, what is held is kept */
    TN__LEASE_ASK_AGAIN,   /* H12: repeat Prepare to tn__lease_adoption_asks() */
};

/* Is the lease held at `now`? The only test of ownership. */
static inline bool tn__lease_proposer_holds(const struct tn__lease_proposer *proposer, tn_time now)
{
    return proposer->lease_deadline != 0 && now < proposer->lease_deadline;
}

/* P1, with a fresh ballot above every one this incarnation has used, and above the ceiling of the
 * version that it asks (J3). Idle is required. */
void tn__lease_proposer_start(struct tn__lease_proposer *proposer, struct tn_ballot ballot,
                              const struct tn__voters *record, tn_time now, tn_time proposer_ns);

/* H4: the attempt that has just begun takes the name over from the node that has given it away.
 * `heir_of` is the highest ballot that this node has used for it, and below that of the attempt. */
void tn__lease_proposer_inherit(struct tn__lease_proposer *proposer, struct tn_ballot heir_of);

/* What a member answered, as the handlers below take it. */
struct tn__lease_answer {
    struct tn_ballot ballot;   /* the attempt that it answers */
    struct tn_ballot reported; /* promise: a live lease of the asker or of whom it inherits; none */
    tn_time remaining;         /* how long the lease in the way still excludes; 0: no lease */
    tn_time now;               /* T1: the one clock read of this event */
    uint32_t member;           /* the place of the member that answered: it counts once (P2) */
    uint32_t fenced;           /* accepted: 1 if the acceptor keeps a durable ceiling */
};

/* P2 and P3: a promise, open or not. */
enum tn__lease_outcome tn__lease_proposer_promise(struct tn__lease_proposer *proposer,
                                                  const struct tn__lease_answer *answer);

/* P2 and P5: closed, or rejected for a higher promise. */
enum tn__lease_outcome tn__lease_proposer_closed(struct tn__lease_proposer *proposer,
                                                 const struct tn__lease_answer *answer);

/* P4: accepted. */
enum tn__lease_outcome tn__lease_proposer_accepted(struct tn__lease_proposer *proposer,
                                                   const struct tn__lease_answer *answer);

/* P5: the Accept was refused. */
enum tn__lease_outcome tn__lease_proposer_refused(struct tn__lease_proposer *proposer,
                                                  const struct tn__lease_answer *answer);

/* Q7: lower t_d of the attempt to `deadline`, but not below the end of the lease held (Q4). Call
 * this before an Accept leaves that states the shorter time. */
void tn__lease_proposer_shorten(struct tn__lease_proposer *proposer, tn_time deadline);

/* P5: give the attempt up, keep what is held. */
void tn__lease_proposer_abandon(struct tn__lease_proposer *proposer);

/* P7: the ballot to release if the attempt in flight fails, or none. An attempt that has sent
 * Accept may have votes. Those of a renewal, an heir or an adopter may have replaced a lease that
 * is still in use. */
struct tn_ballot tn__lease_proposer_votes_to_release(const struct tn__lease_proposer *proposer,
                                                     tn_time now);

/* P6, later: the lease will be released, so no answer to the attempt in flight counts any more. Its
 * ballot is kept, because acceptors may hold it: the release names it. */
void tn__lease_proposer_disregard(struct tn__lease_proposer *proposer);

/* The timer: true if a lease was held whose deadline has passed; it is forgotten. */
bool tn__lease_proposer_expire(struct tn__lease_proposer *proposer, tn_time now);

/* P6: stop acting, end the attempt. `ballots` receives what is to be released: the attempt's ballot
 * and the active one, in that order; returns how many (0 to 2). */
uint32_t tn__lease_proposer_release(struct tn__lease_proposer *proposer,
                                    struct tn_ballot ballots[2]);

void tn__lease_proposer_check(const struct tn__lease_proposer *proposer);

#endif
