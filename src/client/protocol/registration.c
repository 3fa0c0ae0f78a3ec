/* See registration.h.
 *
 * A registration is not a lock with a key, because a lock's holder must stop when it cannot renew,
 * and an outage of the cluster would then end each service. It does not watch its key either. A
 * watch would repair the key sooner, but reads would still be needed to notice a restore. */
#include "client/protocol/registration.h"

#include <string.h>

#include <tenure/error.h>

#include "client/protocol/renewal_grid.h"
#include "common/base/assert.h"
#include "common/base/numbers.h"

static enum tn__registration_step registration_enter(struct tn__registration *registration,
                                                     enum tn__registration_state state)
{
    static const enum tn__registration_step steps[] = {
        [TN_REGISTRATION_FIRST_GRANT] = TN_REGISTRATION_DO_GRANT,
        [TN_REGISTRATION_FIRST_PUT] = TN_REGISTRATION_DO_PUT,
        [TN_REGISTRATION_ABORTING] = TN_REGISTRATION_DO_REVOKE,
        [TN_REGISTRATION_WAITING] = TN_REGISTRATION_DO_WAIT,
        [TN_REGISTRATION_WITHDRAWING] = TN_REGISTRATION_DO_REVOKE,
        [TN_REGISTRATION_RENEWING] = TN_REGISTRATION_DO_RENEW,
        [TN_REGISTRATION_GRANTING] = TN_REGISTRATION_DO_GRANT,
        [TN_REGISTRATION_READING] = TN_REGISTRATION_DO_READ,
        [TN_REGISTRATION_WRITING] = TN_REGISTRATION_DO_WRITE,
        [TN_REGISTRATION_REVOKING] = TN_REGISTRATION_DO_REVOKE,
        [TN_REGISTRATION_LAST_READ] = TN_REGISTRATION_DO_READ,
        [TN_REGISTRATION_DELETING] = TN_REGISTRATION_DO_DELETE,
    };
    registration->state = state;
    return steps[state];
}

static enum tn__registration_step registration_end(struct tn__registration *registration,
                                                   enum tn__registration_step step)
{
    registration->state = TN_REGISTRATION_ENDED;
    return step;
}

static enum tn__registration_step registration_begin(struct tn__registration *registration,
                                                     enum tn__registration_state state, tn_time now)
{
    registration->began_at = now;
    registration->check_at = tn__grid_steady(now, registration->ttl_ns / 3, registration->phase);
    return registration_enter(registration, state);
}

enum tn__registration_step tn__registration_start(struct tn__registration *registration,
                                                  tn_time ttl_ns, tn_time now)
{
    tn_assert(ttl_ns > 0);
    *registration =
        (struct tn__registration){.ttl_ns = (ttl_ns + TN_SECOND - 1) / TN_SECOND * TN_SECOND};
    return registration_begin(registration, TN_REGISTRATION_FIRST_GRANT, now);
}

enum tn__registration_step tn__registration_start_withdrawn(struct tn__registration *registration,
                                                            tn_time ttl_ns, tn_time now)
{
    enum tn__registration_step step = tn__registration_start(registration, ttl_ns, now);
    registration->is_withdrawn = registration->takes_over = true;
    return step;
}

enum tn__registration_step tn__registration_check(struct tn__registration *registration,
                                                  tn_time now)
{
    tn_assert(registration->state == TN_REGISTRATION_WAITING);
    if (registration->is_withdrawn) {
        registration->check_at = TN_TIME_NEVER;
        return registration_enter(registration, TN_REGISTRATION_WITHDRAWING);
    }
    registration->has_update = false;
    return registration_begin(registration, TN_REGISTRATION_RENEWING, now);
}

void tn__registration_note_revision(struct tn__registration *registration, int64_t revision)
{
    registration->revision = revision;
    registration->is_current = false;
}

enum tn__registration_outcome
tn__registration_find_renewed(const struct tn__registration *registration,
                              struct tn__lease_keys keys)
{
    bool is_same = registration->is_current && registration->active_until != 0 &&
                   tn__lease_keys_are_unchanged(keys, registration->revision); /* G6 */
    return is_same ? TN_REGISTRATION_GOT_SAME : TN_REGISTRATION_GOT_OK;
}

enum tn__registration_outcome tn__registration_find_other(struct tn__registration *registration,
                                                          int64_t lease)
{
    if (registration->predecessor == 0) {
        registration->predecessor = lease;
    }
    return registration->takes_over && lease == registration->predecessor
               ? TN_REGISTRATION_GOT_PREDECESSOR
               : TN_REGISTRATION_GOT_SUCCESSOR;
}

void tn__registration_offer(struct tn__registration *registration, bool is_offered)
{
    if (registration->is_withdrawn == is_offered) {
        registration->is_withdrawn = !is_offered;
        registration->active_until = registration->check_at = 0;
    }
}

void tn__registration_update(struct tn__registration *registration)
{
    registration->check_at = 0;
    registration->has_update = true;
    registration->is_current = false;
}

enum tn__registration_step tn__registration_close(struct tn__registration *registration)
{
    tn_assert(registration->state >= TN_REGISTRATION_WAITING &&
              registration->state <= TN_REGISTRATION_WRITING);
    registration->active_until = 0;
    return registration_enter(registration, TN_REGISTRATION_REVOKING);
}

tn_time tn__registration_round_ns(const struct tn__registration *registration)
{
    return tn__larger(registration->ttl_ns / 3, TN_SECOND);
}

/* The key has this lease and the wanted value. */
static enum tn__registration_step registration_succeed(struct tn__registration *registration)
{
    registration->health = TN_REGISTRATION_IS_WELL;
    registration->has_had_key = true;
    registration->is_current = !registration->has_update; /* a write may have had the old value */
    registration->active_until = registration->began_at + registration->ttl_ns;
    return registration_enter(registration, TN_REGISTRATION_WAITING);
}

/* Other trouble stays: else each try at a full store would warn twice. After a withdrawal no key is
 * expected. */
static void registration_note_loss(struct tn__registration *registration)
{
    if (registration->health == TN_REGISTRATION_IS_WELL && registration->active_until != 0) {
        registration->health = TN_REGISTRATION_IS_LOST;
    }
    registration->active_until = 0;
}

static enum tn__registration_step registration_retry(struct tn__registration *registration,
                                                     tn_time now)
{
    tn_time pause_ns = tn__smaller(registration->ttl_ns / 10, TN_SECOND);
    registration->check_at = tn__smaller(registration->check_at, now + pause_ns);
    return registration_enter(registration, TN_REGISTRATION_WAITING);
}

static enum tn__registration_step registration_fail(struct tn__registration *registration,
                                                    enum tn__registration_outcome outcome,
                                                    tn_time now)
{
    bool is_denied = outcome == TN_REGISTRATION_GOT_DENIAL;
    registration->health = is_denied && !registration->has_had_key ? TN_REGISTRATION_IS_DENIED
                           : is_denied || outcome == TN_REGISTRATION_GOT_REFUSAL
                               ? TN_REGISTRATION_IS_REFUSED
                               : TN_REGISTRATION_IS_UNSERVED;
    return registration_retry(registration, now);
}

static enum tn__registration_step registration_in_start(struct tn__registration *registration,
                                                        enum tn__registration_outcome outcome,
                                                        tn_time now)
{
    bool is_done = outcome == TN_REGISTRATION_GOT_OK;
    if (registration->state == TN_REGISTRATION_FIRST_GRANT &&
        outcome != TN_REGISTRATION_GOT_CANCELLED) {
        if (!is_done && outcome != TN_REGISTRATION_GOT_CONFLICT) {
            return registration_end(registration, TN_REGISTRATION_END_NOT_STARTED);
        }
        if (registration->is_withdrawn) {
            registration->check_at = TN_TIME_NEVER;
            return registration_enter(registration, TN_REGISTRATION_WAITING);
        }
        return registration_enter(registration, TN_REGISTRATION_FIRST_PUT);
    }
    if (outcome == TN_REGISTRATION_GOT_NO_LEASE) { /* the put has taken longer than the TTL */
        return registration_begin(registration, TN_REGISTRATION_FIRST_GRANT, now);
    }
    return is_done ? registration_succeed(registration)
                   : registration_enter(registration, TN_REGISTRATION_ABORTING);
}

static enum tn__registration_step registration_in_check(struct tn__registration *registration,
                                                        enum tn__registration_outcome outcome,
                                                        tn_time now)
{
    bool has_written =
        registration->state == TN_REGISTRATION_WRITING && outcome == TN_REGISTRATION_GOT_OK;
    if (has_written ||
        (outcome >= TN_REGISTRATION_GOT_SAME && outcome != TN_REGISTRATION_GOT_PREDECESSOR)) {
        registration->takes_over = false; /* G5 */
    }
    if (registration->is_withdrawn) { /* G4 */
        return registration_enter(registration, TN_REGISTRATION_WAITING);
    }
    switch (outcome) {
    case TN_REGISTRATION_GOT_OK:
        tn_assert(registration->state != TN_REGISTRATION_READING);
        return has_written ? registration_succeed(registration)
                           : registration_enter(registration, TN_REGISTRATION_READING);
    case TN_REGISTRATION_GOT_NO_LEASE:
        registration_note_loss(registration);
        return registration->state == TN_REGISTRATION_RENEWING
                   ? registration_enter(registration, TN_REGISTRATION_GRANTING)
                   : registration_retry(registration, now);
    case TN_REGISTRATION_GOT_SAME:
        return registration_succeed(registration);
    case TN_REGISTRATION_GOT_OTHER_VALUE:
        registration->active_until = registration->began_at + registration->ttl_ns;
        return registration_enter(registration, TN_REGISTRATION_WRITING);
    case TN_REGISTRATION_GOT_MISSING:
    case TN_REGISTRATION_GOT_UNLEASED:
    case TN_REGISTRATION_GOT_PREDECESSOR:
        registration_note_loss(registration);
        return registration_enter(registration, TN_REGISTRATION_WRITING);
    case TN_REGISTRATION_GOT_SUCCESSOR:
        registration->active_until = 0;
        registration->health = TN_REGISTRATION_IS_SUPERSEDED;
        return registration_enter(registration, TN_REGISTRATION_WAITING);
    case TN_REGISTRATION_GOT_CONFLICT: /* of a grant: that lease may be about to be revoked */
        return registration_retry(registration, now);
    default:
        return registration_fail(registration, outcome, now);
    }
}

static enum tn__registration_step registration_in_withdrawal(struct tn__registration *registration,
                                                             enum tn__registration_outcome outcome,
                                                             tn_time now)
{
    if (outcome != TN_REGISTRATION_GOT_OK && outcome != TN_REGISTRATION_GOT_NO_LEASE) {
        return registration_fail(registration, outcome, now);
    }
    if (registration->health != TN_REGISTRATION_IS_SUPERSEDED) {
        registration->health = TN_REGISTRATION_IS_WELL;
    }
    return registration_enter(registration, TN_REGISTRATION_WAITING);
}

/* The revocation can't touch a successor's key. A key without a lease is no successor's, and would
 * stay for ever. */
static enum tn__registration_step registration_in_close(struct tn__registration *registration,
                                                        enum tn__registration_outcome outcome)
{
    if (outcome == TN_REGISTRATION_GOT_REFUSAL || outcome == TN_REGISTRATION_GOT_FAILURE ||
        outcome == TN_REGISTRATION_GOT_DENIAL || outcome == TN_REGISTRATION_GOT_CANCELLED) {
        return registration_end(registration, TN_REGISTRATION_END_UNKNOWN);
    }
    /* G4. Without ever having had the key, it may lack the right to read that. */
    if (registration->state == TN_REGISTRATION_REVOKING && registration->has_had_key &&
        !registration->is_withdrawn) {
        return registration_enter(registration, TN_REGISTRATION_LAST_READ);
    }
    return outcome == TN_REGISTRATION_GOT_UNLEASED
               ? registration_enter(registration, TN_REGISTRATION_DELETING)
               : registration_end(registration, TN_REGISTRATION_END_CLOSED);
}

enum tn__registration_step tn__registration_report(struct tn__registration *registration,
                                                   enum tn__registration_outcome outcome,
                                                   tn_time now)
{
    tn_assert(registration->state != TN_REGISTRATION_WAITING &&
              registration->state != TN_REGISTRATION_ENDED);
    switch (registration->state) {
    case TN_REGISTRATION_FIRST_GRANT:
    case TN_REGISTRATION_FIRST_PUT:
        return registration_in_start(registration, outcome, now);
    case TN_REGISTRATION_ABORTING:
        return registration_end(registration, TN_REGISTRATION_END_NOT_STARTED);
    case TN_REGISTRATION_WITHDRAWING:
        return registration_in_withdrawal(registration, outcome, now);
    case TN_REGISTRATION_REVOKING:
    case TN_REGISTRATION_LAST_READ:
    case TN_REGISTRATION_DELETING:
        return registration_in_close(registration, outcome);
    default:
        return registration_in_check(registration, outcome, now);
    }
}

enum tn__registration_outcome tn__registration_outcome_of(int error, const char *code)
{
    switch (error) {
    case TN_ERROR_NOT_FOUND:
        return TN_REGISTRATION_GOT_NO_LEASE;
    case TN_ERROR_CONFLICT:
        return TN_REGISTRATION_GOT_CONFLICT;
    case TN_ERROR_DENIED:
        return strcmp(code, "forbidden") == 0 || strcmp(code, "unauthorized") == 0
                   ? TN_REGISTRATION_GOT_DENIAL
                   : TN_REGISTRATION_GOT_REFUSAL;
    case TN_ERROR_TOO_LARGE:
        return TN_REGISTRATION_GOT_DENIAL;
    case TN_ERROR_CANCELLED:
        return TN_REGISTRATION_GOT_CANCELLED;
    default:
        return TN_REGISTRATION_GOT_FAILURE;
    }
}
