/* The decisions of a registration, as a pure state machine. A registration keeps one key in the
 * store, with a lease, for as long as its program runs.
 *
 * The *host* has the endpoints, the clock, the key and the wanted value. It picks one lease id at
 * random, and uses it for the registration's whole life. So a grant can be repeated, and the key in
 * a restored backup is still this registration's. Only a key with another lease is a *successor's*.
 *
 * The host reports how each step has ended, and gets the next one:
 *
 *   the start    FIRST_GRANT -> FIRST_PUT -> WAITING, or ABORTING -> ENDED after a failed put
 *                or a cancelled grant
 *   a check      WAITING -> RENEWING [[-> GRANTING] -> READING [-> WRITING]] -> WAITING
 *   a withdrawal WAITING -> WITHDRAWING -> WAITING
 *   the close    REVOKING -> LAST_READ [-> DELETING] -> ENDED
 *
 * A check begins each third of the TTL, and sooner after a failure or an update. Any failure ends
 * the check, and the next one finds out what has happened. So no outcome needs to be known.
 *
 * A *withdrawn* registration has no key, until it is *offered* again. One that starts withdrawn
 * makes no first put. Its first read takes that put's place in the order of instances: a key with
 * another lease is then its *predecessor's*, and is overwritten.
 *
 * inv.G1  After the start, each write has the condition of the revision just read, and that read
 *         has found no successor's key. So a late or repeated write does no harm.
 * inv.G2  A check that finds the key with this lease and the wanted value writes nothing.
 * inv.G3  After the start, only the close leads to ENDED.
 * inv.G4  A withdrawn registration only revokes its own lease, also in its close.
 * inv.G5  A registration that has had the key has no predecessor.
 * inv.G6  A check skips its read only if the registration has its key, no update is pending, and
 *         the renewal's answer shows that key alone, at the revision last written or read.
 *
 * tests/unit/client/protocol/registration_trials.txt has examples. */
#ifndef TN_CLIENT_REGISTRATION_H
#define TN_CLIENT_REGISTRATION_H

#include <stdint.h>

#include <tenure/types.h>

#include "client/protocol/lease_keys.h"

#define TN_REGISTRATION_TTL_NS_DEFAULT (10 * TN_SECOND)

/* How a step has ended. */
enum tn__registration_outcome {
    TN_REGISTRATION_GOT_OK,
    TN_REGISTRATION_GOT_NO_LEASE,  /* the store does not have the lease, and has done nothing */
    TN_REGISTRATION_GOT_CONFLICT,  /* the lease of a grant exists, or a condition does not hold */
    TN_REGISTRATION_GOT_REFUSAL,   /* each member would refuse it now, as a full store does */
    TN_REGISTRATION_GOT_DENIAL,    /* likewise, for a missing right or for its size */
    TN_REGISTRATION_GOT_FAILURE,   /* no member has served it; it may be done, or may be done yet */
    TN_REGISTRATION_GOT_CANCELLED, /* a failure that the program has caused */

    /* A read has one of these in place of OK. A renewal may have the first. */
    TN_REGISTRATION_GOT_SAME,        /* this lease, and the wanted value */
    TN_REGISTRATION_GOT_OTHER_VALUE, /* this lease */
    TN_REGISTRATION_GOT_MISSING,
    TN_REGISTRATION_GOT_UNLEASED,
    TN_REGISTRATION_GOT_SUCCESSOR, /* these two: see tn__registration_find_other() */
    TN_REGISTRATION_GOT_PREDECESSOR,
};

/* Each request but PUT may be sent to one endpoint after the other. */
enum tn__registration_step {
    TN_REGISTRATION_DO_GRANT,
    TN_REGISTRATION_DO_PUT, /* without a condition, and at most once */
    TN_REGISTRATION_DO_RENEW,
    TN_REGISTRATION_DO_READ,   /* linearizably */
    TN_REGISTRATION_DO_WRITE,  /* put the wanted value, if the key has the revision just read */
    TN_REGISTRATION_DO_DELETE, /* on the same condition */
    TN_REGISTRATION_DO_REVOKE,
    TN_REGISTRATION_DO_WAIT, /* until `check_at`, which may have passed. An update moves it */

    TN_REGISTRATION_END_NOT_STARTED,
    TN_REGISTRATION_END_CLOSED,
    TN_REGISTRATION_END_UNKNOWN, /* closed, but the key may stay */
};

enum tn__registration_state {
    TN_REGISTRATION_FIRST_GRANT,
    TN_REGISTRATION_FIRST_PUT,
    TN_REGISTRATION_ABORTING,
    TN_REGISTRATION_WAITING,
    TN_REGISTRATION_WITHDRAWING,
    TN_REGISTRATION_RENEWING,
    TN_REGISTRATION_GRANTING,
    TN_REGISTRATION_READING,
    TN_REGISTRATION_WRITING,
    TN_REGISTRATION_REVOKING,
    TN_REGISTRATION_LAST_READ,
    TN_REGISTRATION_DELETING,
    TN_REGISTRATION_ENDED,
};

/* What the user was told last. The host warns at each change. It decides no step. */
enum tn__registration_health {
    TN_REGISTRATION_IS_WELL,
    TN_REGISTRATION_IS_LOST, /* it was well, and now the key or its lease is gone */
    TN_REGISTRATION_IS_UNSERVED,
    TN_REGISTRATION_IS_REFUSED,
    TN_REGISTRATION_IS_SUPERSEDED,
    TN_REGISTRATION_IS_DENIED, /* and it has never had the key */
};

struct tn__registration {
    enum tn__registration_state state;
    enum tn__registration_health health;
    tn_time ttl_ns;   /* whole seconds. A store may grant more, which does no harm */
    tn_time began_at; /* of the start or the last check: before its grant or renewal was sent */
    tn_time check_at;
    uint64_t phase;       /* of the checks (renewal_grid.h); the host may set it after the start */
    tn_time active_until; /* the key was seen with this lease, which lasts until then; else 0 */
    int64_t revision;     /* of the key at the last read or write; 0: it was missing */
    bool is_current;      /* at that revision the key had this lease and the wanted value */
    bool has_update;      /* the wanted value has changed since the last check began */
    bool is_withdrawn;
    bool has_had_key;
    bool takes_over;     /* no read has shown that it lacks a predecessor */
    int64_t predecessor; /* the lease that its first read has found; 0: not known yet */
};

/* Begin the start. The TTL is rounded up. */
enum tn__registration_step tn__registration_start(struct tn__registration *registration,
                                                  tn_time ttl_ns, tn_time now);

/* The same for a registration that starts withdrawn. */
enum tn__registration_step tn__registration_start_withdrawn(struct tn__registration *registration,
                                                            tn_time ttl_ns, tn_time now);

/* Begin a check or a withdrawal, after WAIT. */
enum tn__registration_step tn__registration_check(struct tn__registration *registration,
                                                  tn_time now);

enum tn__registration_step tn__registration_report(struct tn__registration *registration,
                                                   enum tn__registration_outcome outcome,
                                                   tn_time now);

/* Call this before the report of a read, or of a write that has succeeded. */
void tn__registration_note_revision(struct tn__registration *registration, int64_t revision);

/* The outcome of a renewal that has found the lease. */
enum tn__registration_outcome
tn__registration_find_renewed(const struct tn__registration *registration,
                              struct tn__lease_keys keys);

/* The outcome of a read that has found the key with this other lease. */
enum tn__registration_outcome tn__registration_find_other(struct tn__registration *registration,
                                                          int64_t lease);

/* Offer or withdraw it, after the start. A withdrawal ends a check after its present step. */
void tn__registration_offer(struct tn__registration *registration, bool is_offered);

/* The wanted value has changed. A check that runs goes on, and the next one follows at once. */
void tn__registration_update(struct tn__registration *registration);

/* Begin the close, at any time after the start. The present step is not reported any more. */
enum tn__registration_step tn__registration_close(struct tn__registration *registration);

/* The time that all endpoints share for one step of a check. A frozen member then takes too little
 * of it to let the lease expire. */
tn_time tn__registration_round_ns(const struct tn__registration *registration);

/* The outcome of a request that has failed with an error of tenure/client.h. `code` is the API's
 * name of its refusal, or empty. */
enum tn__registration_outcome tn__registration_outcome_of(int error, const char *code);

#endif
