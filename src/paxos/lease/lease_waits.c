/* When an idle contender starts its next attempt: see lease_waits.h. */
#include "paxos/lease/lease_waits.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "paxos/lease/lease_intervals.h"
#include "paxos/lease/lease_refusals.h"
#include "paxos/lease/lease_turns.h"
#include "paxos/lease/quorum.h"

/* The key in the timer heap of a contender that must check, at the end of this step, whether it may
 * start an attempt. It sorts before every timer. */
#define REVIEW_KEY 0U

/* The random part of a wait doubles with each failure in a row, at most this often. */
#define FAILURES_WIDEN_MAX 4U

/* The maximum number of retries in a row without a back-off. This ends them even if the clock does
 * not advance. */
#define RETRIES_MAX 16U

/* The first pause of a refused successor is this part of its head start. So it retries seven times
 * at most. */
#define FIRST_PAUSE_DIVISOR 64U

static const struct tn_lease_table_options *wait_options(const struct tn__lease_turn *turn,
                                                         uint32_t table)
{
    return &tn__lease_table_at(turn->lease, table)->options;
}

static uint16_t *active_rivals(const struct tn__lease_turn *turn, uint32_t table,
                               const struct tn__lease_contender *contender)
{
    return tn__lease_table_active(tn__lease_table_at(turn->lease, table), contender->name);
}

static bool waits_for_messages(const struct tn__lease_contender *contender)
{
    return contender->turn != TN_TURN_NONE && tn_ballot_is_none(contender->heir_of) &&
           contender->proposer.lease_deadline == 0 && !tn__lease_is_adopting(&contender->proposer);
}

/* ---- The timer ------------------------------------------------------------------------------- */

tn_time tn__lease_back_off(struct tn__lease_turn *turn, uint32_t table,
                           const struct tn__lease_contender *contender)
{
    tn_time unit = tn__lease_back_off_ns(turn->lease, table);
    uint32_t widen =
        contender->failures < FAILURES_WIDEN_MAX ? contender->failures : FAILURES_WIDEN_MAX;
    tn_time window = tn__smaller(unit << widen, wait_options(turn, table)->proposer_ns);
    return tn__random_below(&turn->lease->random, window) +
           contender->priority * unit; /* H3: a preferred node starts sooner */
}

tn_time tn__lease_successor_retry_at(const struct tn__lease_turn *turn, uint32_t table,
                                     const struct tn__lease_contender *contender)
{
    tn_time head_start = tn__lease_head_start_ns(turn->lease, table);
    tn_time elapsed = turn->now - tn__smaller(contender->retrying_since, turn->now);
    if (contender->turn != TN_TURN_NONE || contender->retrying_since == 0 ||
        elapsed >= head_start) {
        return TN_TIME_NEVER;
    }
    return turn->now + tn__larger(elapsed, head_start / FIRST_PAUSE_DIVISOR + 1);
}

/* H7: a majority has answered, but some of them have refused. The others may be down, so they get
 * one more round trip. If they are only farther, the retries give them more and more time. */
static tn_time end_of_patience(const struct tn__lease_turn *turn,
                               const struct tn__lease_contender *contender)
{
    const struct tn__lease_proposer *proposer = &contender->proposer;
    tn_member_set granted =
        proposer->phase == TN__LEASE_PREPARING ? proposer->open : proposer->accepted;
    tn_member_set answered = granted | proposer->closed | proposer->refused;
    tn_time trip = tn__lease_majority_trip(turn->lease);
    if (trip == 0 || answered == granted || !tn__quorum_reached(answered, proposer->voters)) {
        return TN_TIME_NEVER;
    }
    tn_time since = contender->retrying_since != 0 ? contender->retrying_since : turn->now;
    return turn->now + tn__larger(trip, turn->now - tn__smaller(since, turn->now));
}

void tn__lease_waits_shorten(struct tn__lease_turn *turn, uint32_t table,
                             struct tn__lease_contender *contender)
{
    if (contender->place != TN__CONTENDER_WORKING) {
        return;
    }
    tn_time end = waits_for_messages(contender)
                      ? end_of_patience(turn, contender)
                      : tn__lease_successor_retry_at(turn, table, contender);
    if (end < contender->wake) {
        struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
        tn__lease_table_place(names, contender, TN__CONTENDER_NOWHERE, 0);
        contender->resends = TN__RESEND_LEVELS;
        tn__lease_table_place(names, contender, TN__CONTENDER_WORKING, end);
    }
}

tn_time tn__lease_vote_remaining(const struct tn__lease_turn *turn, uint32_t table,
                                 const struct tn__lease_contender *contender)
{
    const struct tn__lease_acceptor *acceptor =
        &tn__lease_table_name(tn__lease_table_at(turn->lease, table), contender->name)->acceptor;
    bool closes = tn__lease_acceptor_is_live(acceptor, turn->now) &&
                  tn_ballot_node(acceptor->accepted) != tn__lease_self(turn->lease) &&
                  !tn__lease_is_inherited(acceptor->accepted, contender->heir_of);
    return closes ? acceptor->deadline - turn->now : 0;
}

void tn__lease_wait_until(struct tn__lease_turn *turn, uint32_t table,
                          struct tn__lease_contender *contender, tn_time wake)
{
    tn_assert(contender->proposer.phase == TN__LEASE_IDLE);
    tn_assert(contender->wanted != 0 || contender->proposer.lease_deadline == 0);
    contender->retry_at = tn__larger(wake, contender->stand_back_until); /* H1, H2 */
    tn__lease_table_place(tn__lease_table_at(turn->lease, table), contender, TN__CONTENDER_WAITING,
                          contender->retry_at <= turn->now ? REVIEW_KEY : contender->retry_at);
}

/* Set the retry timer to the end of the blocking lease, `remaining` from now, plus a random
 * back-off (P5). If a message is expected to wake the contender, add the back-off to at least
 * a head start (H7). While this node hands the name over, the timer stays as it is (H1). */
static void wait_for_lease(struct tn__lease_turn *turn, uint32_t table,
                           struct tn__lease_contender *contender, tn_time remaining)
{
    tn_time least = waits_for_messages(contender) ? tn__lease_head_start_ns(turn->lease, table) : 0;
    tn_time wake =
        turn->now + tn__larger(remaining, least) + tn__lease_back_off(turn, table, contender);
    wake = tn__smaller(wake, tn__lease_successor_retry_at(turn, table, contender));
    tn__lease_wait_until(turn, table, contender,
                         contender->passed_to != 0 ? contender->retry_at : wake);
    tn__lease_waits_review(turn, table, contender);
}

/* The timer has fired. If no other member's lease is in the way, the members that the contender has
 * waited for are gone, or their messages were lost. So count them as absent. */
static void forget_silent_members(struct tn__lease_turn *turn, uint32_t table,
                                  struct tn__lease_contender *contender)
{
    if (tn__lease_vote_remaining(turn, table, contender) != 0 ||
        !tn_ballot_is_none(tn__lease_announced(turn, table, contender->name))) {
        return;
    }
    uint16_t *active = active_rivals(turn, table, contender);
    contender->waiting &= ~(*active != 0 ? *active : tn__lease_turns_ahead(turn->lease, contender));
    *active = 0;
}

/* ---- Reviews --------------------------------------------------------------------------------- */

static bool stands_back(const struct tn__lease_turn *turn,
                        const struct tn__lease_contender *contender)
{
    return contender->passed_to != 0 || turn->now < contender->stand_back_until;
}

/* May the contender start an attempt now? lease_waits.h has the cases as a table (H7). */
static bool has_turn(const struct tn__lease_turn *turn, uint32_t table,
                     const struct tn__lease_contender *contender)
{
    if (stands_back(turn, contender) || contender->retries >= RETRIES_MAX ||
        !tn__lease_may_attempt(turn->lease) || *active_rivals(turn, table, contender) != 0) {
        return false;
    }
    return contender->is_successor != 0 || contender->retrying_since != 0 ||
           tn__lease_turns_ahead(turn->lease, contender) == 0;
}

void tn__lease_waits_review(struct tn__lease_turn *turn, uint32_t table,
                            struct tn__lease_contender *contender)
{
    if (contender->place == TN__CONTENDER_WAITING && waits_for_messages(contender)) {
        tn__lease_table_place(tn__lease_table_at(turn->lease, table), contender,
                              TN__CONTENDER_WAITING, REVIEW_KEY);
    }
}

void tn__lease_waits_due(struct tn__lease_turn *turn, uint32_t table,
                         struct tn__lease_contender *contender)
{
    tn_assert(contender->place == TN__CONTENDER_WAITING);
    struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
    bool is_timeout = turn->now >= contender->retry_at;
    if (is_timeout && contender->passed_to != 0) {
        tn__lease_turns_cancel(turn, table, contender);
    } else if (is_timeout && waits_for_messages(contender)) {
        forget_silent_members(turn, table, contender);
    }
    bool starts =
        contender->wanted != 0 &&
        (is_timeout || (waits_for_messages(contender) && has_turn(turn, table, contender)));
    if (starts) {
        tn__lease_attempt_start(turn, table, contender);
        return;
    }
    contender->retrying_since = 0;
    tn__lease_turns_report(turn, table, contender);
    /* H5: a former owner stays in the table until its timer fires, so that it still knows the
     * waiters if it wants the name again. */
    if (contender->wanted != 0 || !is_timeout) {
        tn__lease_table_place(names, contender, TN__CONTENDER_WAITING, contender->retry_at);
    } else {
        tn__lease_table_withdraw(names, contender);
    }
}

void tn__lease_waits_end_step(struct tn__lease_turn *turn)
{
    for (uint32_t table = 0; table < turn->lease->tables_count; table++) {
        const struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
        while (names->waiting_count != 0 && tn__lease_has_room(turn)) {
            struct tn__lease_contender *first = tn__lease_table_first(names, TN__CONTENDER_WAITING);
            if (first->wake != REVIEW_KEY || first->place != TN__CONTENDER_WAITING) {
                break;
            }
            tn__lease_waits_due(turn, table, first);
        }
    }
}

/* ---- What makes a contender wait ------------------------------------------------------------- */

static bool may_begin(const struct tn__lease_turn *turn, uint32_t table,
                      const struct tn__lease_contender *contender)
{
    if (!waits_for_messages(contender)) {
        return !stands_back(turn, contender) && contender->priority == 0 &&
               tn__lease_vote_remaining(turn, table, contender) == 0;
    }
    /* With TN_OBSERVE_OWNER, an owner does not announce itself. So a request that does not wait
     * must start an attempt to learn whether the name is taken (L2). */
    bool must_ask =
        contender->turn == TN_TURN_TRY && wait_options(turn, table)->observe == TN_OBSERVE_OWNER;
    return must_ask ? !stands_back(turn, contender) : has_turn(turn, table, contender);
}

bool tn__lease_waits_begin(struct tn__lease_turn *turn, uint32_t table,
                           struct tn__lease_contender *contender)
{
    if (may_begin(turn, table, contender)) {
        tn__lease_attempt_start(turn, table, contender);
        return true;
    }
    /* H8: the Prepare of an attempt in flight may have come before this request. */
    bool defers = contender->turn == TN_TURN_WAIT && waits_for_messages(contender) &&
                  *active_rivals(turn, table, contender) != 0;
    wait_for_lease(turn, table, contender,
                   tn__larger(tn__lease_vote_remaining(turn, table, contender),
                              defers ? tn__lease_rival_attempt_ns(turn->lease, table) : 0));
    return false;
}

void tn__lease_waits_after_failure(struct tn__lease_turn *turn, uint32_t table,
                                   struct tn__lease_contender *contender, enum tn_reason reason,
                                   tn_time remaining)
{
    wait_for_lease(turn, table, contender, remaining);
    if (!waits_for_messages(contender) || *active_rivals(turn, table, contender) != 0) {
        return;
    }
    if (contender->retrying_since == 0) {
        contender->retrying_since = tn__larger(turn->now, 1);
    }
    tn_time wait = turn->now - tn__smaller(contender->retrying_since, turn->now);
    bool was_refused =
        reason == TN_REASON_HELD || reason == TN_REASON_CONTENDED || reason == TN_REASON_OUTBID;
    bool goes_on = was_refused && wait < tn__lease_head_start_ns(turn->lease, table) &&
                   contender->retries + 1U < RETRIES_MAX;
    contender->retries = (uint8_t)(goes_on ? contender->retries + 1U : RETRIES_MAX);
    if (goes_on && wait != 0) {
        tn__lease_table_place(tn__lease_table_at(turn->lease, table), contender,
                              TN__CONTENDER_WAITING, turn->now + wait);
    }
}

void tn__lease_waits_after_release(struct tn__lease_turn *turn, uint32_t table,
                                   struct tn__lease_contender *contender)
{
    tn_assert(contender->proposer.lease_deadline == 0);
    /* H5: a distant waiter's hint may take longer than this node's next turn lasts. */
    bool rests = contender->passed_to != 0 ||
                 (contender->has_rivals != 0 && contender->turn == TN_TURN_WAIT);
    if (contender->wanted == 0 && !rests) {
        tn__lease_turns_report(turn, table, contender);
        tn__lease_table_withdraw(tn__lease_table_at(turn->lease, table), contender);
        return;
    }
    if (contender->wanted == 0) {
        /* The delay after a release (H2) only holds back a node that still competes. */
        contender->stand_back_until = 0;
    }
    contender->is_successor = 0;
    contender->retrying_since = 0;
    wait_for_lease(turn, table, contender, 0);
}

/* ---- Messages -------------------------------------------------------------------------------- */

void tn__lease_waits_defer(struct tn__lease_turn *turn, const struct tn_message *prepare,
                           uint32_t slot)
{
    struct tn__lease_table *names = tn__lease_table_at(turn->lease, prepare->table);
    const struct tn__lease_name *name = tn__lease_table_name(names, slot);
    struct tn__lease_contender *contender = tn__lease_table_contender(names, name);
    if (contender == NULL || contender->place != TN__CONTENDER_WAITING ||
        tn__lease_acceptor_is_live(&name->acceptor, turn->now) ||
        tn_ballot_compare(prepare->ballot, name->acceptor.promised) <= 0) {
        return;
    }
    tn_time end = 0;
    if (contender->turn == TN_TURN_WAIT && waits_for_messages(contender)) {
        end = turn->now + tn__lease_rival_attempt_ns(turn->lease, prepare->table);
    } else if (contender->turn == TN_TURN_NONE && contender->retrying_since == 0 &&
               contender->proposer.lease_deadline == 0) {
        /* No message ends this wait if the attempt fails, so it is kept short. */
        end = turn->now + 2 * tn__lease_voter_trip(turn->lease, prepare->table);
    }
    if (end > tn__larger(contender->retry_at, turn->now)) {
        tn__lease_wait_until(turn, prepare->table, contender, end);
    }
}

void tn__lease_waits_on_tenure(struct tn__lease_turn *turn, uint32_t table, uint32_t slot,
                               tn_time remaining)
{
    const struct tn__lease_table *names = tn__lease_table_at(turn->lease, table);
    struct tn__lease_contender *contender =
        tn__lease_table_contender(names, tn__lease_table_name(names, slot));
    if (contender != NULL && contender->place == TN__CONTENDER_WAITING && contender->wanted != 0 &&
        contender->turn == TN_TURN_WAIT && waits_for_messages(contender) &&
        contender->retry_at > turn->now && contender->retry_at - turn->now < remaining) {
        wait_for_lease(turn, table, contender, remaining);
    }
}

/* Should this Release abort the contender's attempt in flight? An attempt that has sent Accept goes
 * on, because it may have won. One that is still in Phase 1 is aborted in these cases:
 *   - It was refused because of a lease that is now released.
 *   - This node is the named successor. It starts again, because refusals may still be in flight.
 *   - This contender takes no turns, and the Release names any successor (H1).
 * A contender that takes turns ignores other successors, because the name may have moved on before
 * the Release arrives. */
static bool is_crossed(const struct tn__lease_turn *turn, const struct tn_message *release,
                       const struct tn__lease_contender *contender)
{
    const struct tn__lease_proposer *proposer = &contender->proposer;
    bool obeys_successor = release->successor == tn__lease_self(turn->lease) ||
                           (release->successor != 0 && !waits_for_messages(contender));
    return contender->place == TN__CONTENDER_WORKING && proposer->phase == TN__LEASE_PREPARING &&
           !tn__lease_proposer_holds(proposer, turn->now) &&
           (proposer->closed != 0 || obeys_successor);
}

/* Another member has released a lease or the votes of an attempt. */
static void wake_contender(struct tn__lease_turn *turn, const struct tn_message *release,
                           struct tn__lease_contender *contender)
{
    uint32_t table = release->table;
    contender->retries = 0;
    bool is_named = release->successor == tn__lease_self(turn->lease);
    if (contender->turn != TN_TURN_NONE) {
        contender->retrying_since = 0;
    } else if (release->successor != 0) { /* H1: a head start begins */
        contender->retrying_since = is_named ? turn->now : 0;
    }
    if (is_named) { /* the chosen successor skips the delay after its own release (H1, H2) */
        contender->is_successor = 1;
        contender->stand_back_until = 0;
        contender->passed_to = 0;
    }
    if (!is_named && waits_for_messages(contender) &&
        tn__lease_expects_owner(turn, table, contender->name)) {
        /* The sender has lost to the current owner, or held the name before it. So do not abort the
         * attempt: its refusals tell a request that does not wait that the name is taken. */
        tn__lease_waits_review(turn, table, contender);
        return;
    }
    if (is_crossed(turn, release, contender)) {
        /* P5: the attempt's refusals would make the contender wait until the released lease
         * expires. */
        tn__lease_proposer_abandon(&contender->proposer);
    } else if (contender->place != TN__CONTENDER_WAITING) {
        tn__lease_waits_shorten(turn, table, contender); /* its Accept may have been refused */
        return;
    }
    contender->refusals.attempt = 0; /* L2: refusals in flight may name the released lease */
    if (waits_for_messages(contender)) {
        /* H8: the successor's Prepare may have come before this Release, over a shorter route. */
        bool has_begun = (*active_rivals(turn, table, contender) &
                          tn__lease_member_of(turn->lease, release->successor)) != 0;
        wait_for_lease(turn, table, contender,
                       tn__larger(tn__lease_vote_remaining(turn, table, contender),
                                  has_begun ? tn__lease_rival_attempt_ns(turn->lease, table) : 0));
    } else if (is_named) {
        tn__lease_wait_until(turn, table, contender, turn->now);
    } else {
        if (release->successor != 0) { /* give that successor a head start (H1) */
            contender->stand_back_until = turn->now + tn__lease_head_start_ns(turn->lease, table);
        }
        wait_for_lease(turn, table, contender, 0);
    }
}

void tn__lease_waits_on_message(struct tn__lease_turn *turn, const struct tn_message *message,
                                uint32_t slot)
{
    struct tn__lease_contender *contender = tn__lease_turns_note(turn, message, slot);
    if (contender == NULL) {
        return;
    }
    bool is_release = turn->event->kind == TN_EVENT_CRASHED || /* a crash report (A5) */
                      (message->kind == TN_MESSAGE_RELEASE && !tn__lease_turns_is_hint(message));
    if (is_release && message->successor == tn__lease_self(turn->lease)) {
        /* This node is the chosen successor, so it waits for no other member (H1). */
        *active_rivals(turn, message->table, contender) = 0;
    }
    if (is_release && contender->wanted != 0) {
        wake_contender(turn, message, contender);
    } else if (contender->retrying_since == 0 || !tn__lease_turns_is_hint(message)) {
        /* H7: the waiters answer each retry with a hint, which must not end the next pause. */
        tn__lease_waits_review(turn, message->table, contender);
    }
}
