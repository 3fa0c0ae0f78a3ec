/*
 * Searches H10 to H15 exhaustively, with the real acceptor, proposer and rules of adoption.
 *
 * The model. Member a has granted a lock to the client JOB under ballot 1. A configuration names
 * the member of each further ballot: in "ba", b may use ballot 2, and a ballot 3. Attempts start
 * in any order and at any time. Each one renews, adopts JOB's lock, inherits it (H4), or is for the
 * member's own next client. JOB renews at each member that serves it, and may release its lock.
 * Its requests to adopt may arrive at any time, even after that. A member may lose its lease and
 * its client at any time, as when it crashes or is displaced.
 *
 * The network. Accepts, Releases and moves arrive at any time, any number of times, or never. Votes
 * reach the proposer at any time. A Prepare arrives while its attempt is in Phase 1, or never. Its
 * answer counts at once, and the Accept leaves at any later time. An attempt may fail at any time,
 * which covers rejections (A1, H6) and requests for other voters (J2).
 *
 * Time has no bound, because a state has only remaining times.
 *
 * What must hold
 *   two holders   No two clients may use the name at once.
 *   token         A client's token is above all that other clients have got before.
 *   gone          An adoption reports a lock as gone only if it has ended, or is forced to.
 *   undone        After a forced release is acknowledged, no new adoption continues the lock.
 *   blocked       No lease keeps a majority from promising to adopt a lock that is in use.
 *
 * With --long it searches more ballots.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/numbers.h"
#include "sim/check/explore.h"
#include "paxos/lease/lease_adoption.h"
#include "paxos/lease/quorum.h"

enum { MEMBERS = 3, ACCEPTORS = 4, BALLOTS = 7, NOW = 1 };
enum { JOB = 1, NEXT_CLIENT, CLIENTS = NEXT_CLIENT + MEMBERS }; /* a client's number is its tag */
enum { OPEN = 1, CLOSED = 2, UNTAGGED = 4, VOTED = 8 };
enum { FOUNDERS = 7 };

enum feature {
    MOVES = 1,
    FORCES = 2,
    RESTARTS = 4,
    LONGER_AT_A = 8,   /* a's lease time is one tick longer */
    DRIFT = 16,        /* each member's clock, and that of all acceptors, may run twice as fast */
    GROWS = 32,        /* an attempt may ask four voters */
    SHRINKS = 64,      /* or two */
    FORMER_LOCK = 128, /* ballot 1 is that of a released lock, and JOB has got ballot 2 */
    IN_USE = 256,      /* search only until JOB's lock ends, which allows more ballots */
};

enum mutant {
    NO_MUTANT,
    ANY_TAG_IS_OPEN,
    RENEWAL_ADOPTS,
    FAILED_ADOPTER_RELEASES,
    EXPIRY_RELEASES,
    EXPIRY_SERVES_NEXT,
    MOVE_DROPS_RESERVATION,
    ACCEPT_SHORTENS,
    LATE_RENEWAL_RELEASES,
    NEXT_CLIENT_GETS_OLD_TAG,
    FORCE_KEEPS_TAG,
    ACCEPT_LACKS_TAG,
    ONE_ROUND_SHOWS_END,
    RESTART_FORGETS_PROMISE,
    NO_DRIFT_MARGIN,
    SHORT_LEASE_CONFIRMS_FORCE,
    OLDER_LEASE_BLOCKS,
    NEWER_LEASE_IS_OPEN,
};

struct config {
    const char *ballots;
    uint8_t lease_ticks;
    unsigned features;
    enum mutant mutant;
    const char *violates;
};

struct acceptor {
    uint8_t promised; /* twice the ballot, plus 1 after its Release */
    uint8_t accepted, left, tag, restart_wait;
    uint8_t answers[MEMBERS]; /* to each member's attempt */
};

struct member {
    uint8_t ballot, base, heir_of, active, attempt_left, lease_left, token, voters, phase, reopen;
    uint8_t adoption, tag, proposed;
    uint8_t newest;   /* the `heir_of` of its adopting attempt */
    uint8_t last;     /* the highest ballot that it has used */
    uint8_t holder;   /* the client that it serves; 0: none */
    uint8_t reserved; /* C1, H13: time that the holder may have */
    uint8_t granted;  /* for mutants: the part of it that this member has granted */
    uint8_t is_forced, began_after_force, is_fast;
};

struct ballot {
    uint8_t is_proposed, tag, adopts, heir_of, is_released;
};

struct state {
    struct acceptor acceptors[ACCEPTORS];
    struct member members[MEMBERS];
    struct ballot ballots[BALLOTS];
    uint8_t uses[CLIENTS]; /* real ticks for which each client may use the name */
    uint8_t top_token, top_other_token;
    uint8_t move_of, move_left;
    uint8_t is_released, has_ended, is_forced, is_acknowledged, has_restarted, acceptors_are_fast;
    uint8_t violation;
};

enum { TWO_HOLDERS = 1, TOKEN, GONE, UNDONE, BLOCKED };
static const char *const violations[] = {NULL, "two holders", "token", "gone", "undone", "blocked"};

/* One step: the next state, and the rule objects of the member that acts. */
struct step {
    const struct config *config;
    struct state state;
    uint32_t index;
    struct member *member;
    struct tn__lease_proposer proposer;
    struct tn__lease_lock lock;
};

/* ---- Between states and rule objects --------------------------------------------------------- */

static uint32_t member_of(const struct config *config, uint32_t ballot)
{
    return ballot == 1 ? 0 : (uint32_t)(config->ballots[ballot - 2] - 'a');
}

static struct tn_ballot ballot_of(const struct config *config, uint32_t number)
{
    return number == 0 ? (struct tn_ballot){0}
                       : (struct tn_ballot){number << 16 | (member_of(config, number) + 1), 1};
}

static uint8_t number_of(struct tn_ballot ballot)
{
    return (uint8_t)(ballot.counter >> 16);
}

static tn_time deadline_of(uint8_t left)
{
    return left != 0 ? (tn_time)NOW + left : 0;
}

static uint8_t left_of(tn_time deadline)
{
    return (uint8_t)(deadline > NOW ? deadline - NOW : 0);
}

static void raise_to(uint8_t *value, uint32_t least)
{
    *value = (uint8_t)tn__larger(*value, least);
}

static uint8_t lease_ticks(const struct config *config, uint32_t member)
{
    return (uint8_t)(config->lease_ticks + (member == 0 && (config->features & LONGER_AT_A) != 0));
}

static uint8_t with_margin(const struct config *config, uint8_t ticks)
{
    bool doubles = (config->features & DRIFT) != 0 && config->mutant != NO_DRIFT_MARGIN;
    return (uint8_t)(doubles ? 2 * ticks : ticks);
}

static struct tn__lease_acceptor load_acceptor(const struct config *config,
                                               const struct acceptor *at)
{
    struct tn_ballot promised = ballot_of(config, at->promised / 2U);
    return (struct tn__lease_acceptor){
        .promised = at->promised % 2 != 0 ? tn__ballot_ceil(promised.counter) : promised,
        .accepted = ballot_of(config, at->accepted),
        .deadline = deadline_of(at->left)};
}

static void store_acceptor(struct acceptor *at, const struct tn__lease_acceptor *rules,
                           uint64_t tag)
{
    tn__lease_acceptor_check(rules);
    at->promised =
        (uint8_t)(2 * number_of(rules->promised) + (rules->promised.restart_word == UINT64_MAX));
    at->accepted = number_of(rules->accepted);
    at->left = left_of(rules->deadline);
    at->tag = (uint8_t)(at->left != 0 ? tag : 0);
}

static uint16_t answered(const struct step *step, unsigned answer)
{
    unsigned set = 0;
    for (uint32_t i = 0; i < ACCEPTORS; i++) {
        set |= (step->state.acceptors[i].answers[step->index] & answer) != 0 ? 1U << i : 0;
    }
    return (uint16_t)set;
}

static void load_member(struct step *step, uint32_t index)
{
    const struct member *member = step->member = &step->state.members[index];
    step->index = index;
    step->proposer = (struct tn__lease_proposer){
        .ballot = ballot_of(step->config, member->ballot),
        .base = ballot_of(step->config, member->base),
        .heir_of = ballot_of(step->config, member->ballot != 0 ? member->heir_of : 0),
        .active = ballot_of(step->config, member->active),
        .attempt_deadline = member->ballot != 0 ? (tn_time)NOW + member->attempt_left : 0,
        .lease_deadline = deadline_of(member->lease_left),
        .token = ballot_of(step->config, member->token).counter,
        .open = answered(step, OPEN),
        .closed = answered(step, CLOSED),
        .untagged = answered(step, UNTAGGED),
        .voters = member->voters,
        .phase = member->phase,
        .reopen = member->reopen,
        .adoption = member->adoption};
    step->lock = (struct tn__lease_lock){.tag = member->tag, .proposed_tag = member->proposed};
    if (tn__lease_is_adopting(&step->proposer)) {
        step->lock.granted_until = deadline_of(member->proposed);
        step->proposer.heir_of = ballot_of(step->config, member->newest);
    }
}

static void store_member(struct step *step)
{
    const struct tn__lease_proposer *proposer = &step->proposer;
    struct member *member = step->member;
    bool prepares = proposer->phase == TN__LEASE_PREPARING;
    bool accepts = proposer->phase == TN__LEASE_ACCEPTING;
    member->ballot = number_of(proposer->ballot);
    member->base = prepares ? number_of(proposer->base) : 0;
    member->active = number_of(proposer->active);
    member->attempt_left = left_of(proposer->attempt_deadline);
    member->lease_left = left_of(proposer->lease_deadline);
    member->token = (uint8_t)(proposer->token >> 16);
    member->voters = (uint8_t)proposer->voters;
    member->phase = proposer->phase;
    member->reopen = proposer->reopen;
    member->adoption = proposer->adoption;
    member->newest = tn__lease_is_adopting(proposer) ? number_of(proposer->heir_of) : 0;
    member->tag = (uint8_t)step->lock.tag;
    member->proposed = (uint8_t)(accepts ? step->lock.proposed_tag : 0);
    if (tn__lease_is_adopting(proposer)) {
        member->proposed = left_of(step->lock.granted_until);
    } else {
        member->began_after_force = 0;
    }
    for (uint32_t i = 0; i < ACCEPTORS; i++) {
        uint8_t *answer = &step->state.acceptors[i].answers[step->index];
        int first = (proposer->open >> i & 1) * OPEN | (proposer->closed >> i & 1) * CLOSED |
                    (proposer->untagged >> i & 1) * UNTAGGED;
        *answer = (uint8_t)(prepares ? first : accepts ? *answer & VOTED : 0);
    }
}

/* ---- Clients. Each step returns false if it cannot happen ------------------------------------ */

static bool is_mutant(const struct step *step, enum mutant mutant)
{
    return step->config->mutant == mutant;
}

static bool owns(const struct step *step)
{
    return tn__lease_proposer_holds(&step->proposer, NOW);
}

static bool serves_job(const struct step *step)
{
    return owns(step) && step->member->holder == JOB && step->member->is_forced == 0;
}

static void grant(struct step *step, uint8_t client)
{
    struct state *state = &step->state;
    uint8_t left = left_of(step->proposer.lease_deadline);
    uint8_t token = (uint8_t)(step->proposer.token >> 16);
    if (token <= (client == JOB ? state->top_other_token : state->top_token)) {
        state->violation = TOKEN;
    }
    for (uint32_t i = JOB; i < CLIENTS; i++) {
        state->violation = i != client && state->uses[i] != 0 ? TWO_HOLDERS : state->violation;
    }
    raise_to(&state->top_token, token);
    raise_to(&state->top_other_token, client != JOB ? token : 0);
    raise_to(&state->uses[client], step->member->is_fast != 0 ? (left + 1U) / 2 : left);
    raise_to(&step->member->reserved, left);
    raise_to(&step->member->granted, is_mutant(step, NO_MUTANT) ? 0 : left);
    step->member->holder = client;
}

static bool renew_job(struct step *step)
{
    if (!serves_job(step) || step->state.is_released != 0) {
        return false;
    }
    grant(step, JOB);
    return true;
}

static void drop_holder(struct step *step)
{
    struct member *member = step->member;
    member->holder = member->reserved = member->granted = member->is_forced = 0;
    tn__lease_adoption_cancel(&step->proposer, &step->lock);
    step->lock.tag = NEXT_CLIENT + step->index;
}

/* C1, H13. The mutant `early` counts only the time that the member itself has granted. */
static bool may_end_lock(const struct step *step, enum mutant early)
{
    const struct member *member = step->member;
    return (is_mutant(step, early) ? member->granted : member->reserved) == 0 ||
           (member->holder == JOB && step->state.is_released != 0);
}

static bool serve_next(struct step *step)
{
    if (step->member->holder == 0 || !may_end_lock(step, EXPIRY_SERVES_NEXT)) {
        return false;
    }
    drop_holder(step);
    step->proposer.reopen = owns(step);
    return true;
}

static void stop_owning(struct step *step, bool releases)
{
    drop_holder(step);
    releases = releases && (owns(step) || step->proposer.phase == TN__LEASE_ACCEPTING);
    struct tn_ballot ballots[2];
    uint32_t count = tn__lease_proposer_release(&step->proposer, ballots);
    for (uint32_t i = 0; i < count && releases; i++) {
        step->state.ballots[number_of(ballots[i])].is_released = 1;
    }
    step->proposer.adoption = TN__ADOPTION_NONE; /* as the next attempt would */
    step->member->heir_of = 0;
}

static bool release_name(struct step *step)
{
    if (!may_end_lock(step, EXPIRY_RELEASES)) {
        return false;
    }
    stop_owning(step, true);
    return true;
}

static bool lose_all(struct step *step)
{
    stop_owning(step, false);
    return true;
}

static bool force(struct step *step)
{
    if ((step->config->features & FORCES) == 0 || !serves_job(step)) {
        return false;
    }
    step->member->is_forced = step->state.is_forced = 1;
    step->lock.tag = is_mutant(step, FORCE_KEEPS_TAG) ? JOB : 0;
    return true;
}

static bool give(struct step *step)
{
    const struct member *member = step->member;
    if ((step->config->features & MOVES) == 0 || !serves_job(step) || step->state.move_of != 0) {
        return false;
    }
    step->state.move_of = member->last;
    step->state.move_left =
        is_mutant(step, MOVE_DROPS_RESERVATION) ? member->granted : member->reserved;
    return lose_all(step);
}

/* ---- Attempts -------------------------------------------------------------------------------- */

/* With the member's next ballot. Configurations with fewer ballots cover the skipping of one. */
static bool start(struct step *step)
{
    const struct config *config = step->config;
    struct member *member = step->member;
    size_t above = tn__larger(tn__larger(member->last, member->heir_of), 1);
    const char *next = strchr(config->ballots + above - 1, 'a' + (int)step->index);
    if (member->phase != TN__LEASE_IDLE || next == NULL) {
        return false;
    }
    member->last = (uint8_t)(next - config->ballots + 2);
    const struct tn__voters voters = {.version = 1, .voters = FOUNDERS};
    tn__lease_proposer_start(&step->proposer, ballot_of(config, member->last), &voters, NOW,
                             lease_ticks(config, step->index));
    return true;
}

static bool ask_new_voters(struct step *step)
{
    unsigned features = step->config->features;
    step->proposer.voters = (features & GROWS) != 0 ? 15 : 3;
    return (features & (GROWS | SHRINKS)) != 0 && step->member->phase == TN__LEASE_PREPARING &&
           answered(step, OPEN | CLOSED) == 0;
}

static bool adopt(struct step *step)
{
    struct member *member = step->member;
    if (member->holder > JOB || member->is_forced != 0) {
        return false;
    }
    member->holder = JOB;
    member->heir_of = 0;
    member->began_after_force = step->state.is_acknowledged;
    tn__lease_adoption_begin(&step->proposer, &step->lock, JOB);
    return start(step);
}

static bool inherit(struct step *step)
{
    struct member *member = step->member;
    if (step->state.move_of == 0 || member->holder != 0 || owns(step)) {
        return false;
    }
    member->holder = JOB;
    member->heir_of = step->state.move_of;
    member->reserved = with_margin(step->config, step->state.move_left);
    step->lock.tag = JOB;
    return start(step);
}

static bool fail_attempt(struct step *step)
{
    struct tn__lease_proposer seen = step->proposer;
    if (is_mutant(step,
                  tn__lease_is_adopting(&seen) ? FAILED_ADOPTER_RELEASES : LATE_RENEWAL_RELEASES)) {
        seen.adoption = TN__ADOPTION_NONE;
        seen.heir_of = ballot_of(step->config, step->member->heir_of);
    }
    uint8_t votes = number_of(tn__lease_proposer_votes_to_release(&seen, NOW));
    step->state.ballots[votes].is_released = votes != 0;
    tn__lease_proposer_abandon(&step->proposer);
    return seen.phase != TN__LEASE_IDLE;
}

static bool claims_adoption(const struct step *step)
{
    return tn__lease_is_adopting(&step->proposer) ||
           (is_mutant(step, RENEWAL_ADOPTS) && owns(step));
}

static bool propose(struct step *step)
{
    struct ballot *ballot = &step->state.ballots[step->member->ballot];
    if (step->member->phase != TN__LEASE_ACCEPTING || ballot->is_proposed != 0) {
        return false;
    }
    tn__lease_lock_propose(&step->lock, &step->proposer);
    if (is_mutant(step, ACCEPT_LACKS_TAG) && !tn__lease_is_adopting(&step->proposer)) {
        step->lock.proposed_tag = 0;
    }
    *ballot = (struct ballot){.is_proposed = 1,
                              .tag = (uint8_t)tn__lease_lock_proposed(&step->lock, &step->proposer),
                              .adopts = claims_adoption(step),
                              .heir_of = number_of(step->proposer.heir_of)};
    return true;
}

static bool count_votes(struct step *step)
{
    struct member *member = step->member;
    enum tn__lease_outcome outcome = TN__LEASE_COUNTED;
    for (unsigned votes = answered(step, VOTED); votes != 0 && outcome == TN__LEASE_COUNTED;
         votes &= votes - 1) {
        const struct tn__lease_answer answer = {.ballot = step->proposer.ballot,
                                                .now = NOW,
                                                .member = (uint32_t)__builtin_ctz(votes),
                                                .fenced = 1};
        outcome = tn__lease_proposer_accepted(&step->proposer, &answer);
    }
    if (outcome == TN__LEASE_COUNTED || outcome == TN__LEASE_ABANDONED) {
        return false;
    }
    if (tn__lease_is_adopting(&step->proposer)) {
        raise_to(&member->reserved, left_of(tn__lease_adoption_win(&step->proposer, &step->lock)));
        bool undoes = member->began_after_force != 0 && step->state.has_ended == 0;
        step->state.violation = undoes ? UNDONE : 0;
    }
    bool has_tag = step->lock.proposed_tag == step->lock.tag;
    bool lasts =
        is_mutant(step, SHORT_LEASE_CONFIRMS_FORCE) ||
        tn__lease_prevents_adoption(step->proposer.lease_deadline, deadline_of(member->reserved));
    step->state.is_acknowledged |= member->is_forced != 0 && has_tag && lasts;
    if (member->holder == 0 && outcome != TN__LEASE_RENEWED &&
        (has_tag || is_mutant(step, NEXT_CLIENT_GETS_OLD_TAG))) {
        grant(step, (uint8_t)step->lock.tag);
    }
    step->proposer.reopen = member->holder == 0;
    return true;
}

/* ---- Acceptors ------------------------------------------------------------------------------- */

static uint64_t tag_at(const struct step *step, const struct acceptor *at)
{
    return is_mutant(step, ANY_TAG_IS_OPEN) && at->tag != 0 ? JOB : at->tag;
}

static void answer_adopter(struct step *step, struct tn__lease_answer answer, uint64_t tag,
                           bool is_promise)
{
    struct tn__lease_proposer *proposer = &step->proposer;
    bool is_in_use = (step->state.has_ended | step->state.is_forced) == 0;
    answer.fenced = !is_mutant(step, OLDER_LEASE_BLOCKS);
    if (is_mutant(step, NEWER_LEASE_IS_OPEN) && tag == JOB) {
        answer.reported = ballot_of(step->config, step->member->ballot - 1U);
    }
    (void)tn__lease_adoption_answer(proposer, &step->lock, &answer, tag, is_promise);
    if (!tn__lease_is_adopting(proposer) ||
        (is_mutant(step, ONE_ROUND_SHOWS_END) && tn__lease_confirms_end(proposer))) {
        step->state.violation = is_in_use ? GONE : 0;
        drop_holder(step);
    } else if (is_in_use && proposer->phase == TN__LEASE_PREPARING &&
               !tn__lease_confirms_end(proposer) &&
               tn__quorum_reached(proposer->open | proposer->closed, proposer->voters)) {
        step->state.violation = BLOCKED;
    }
}

/* `heir_of` is what the Prepare states. */
static bool prepare(struct step *step, uint32_t ballot, uint32_t place, struct tn_ballot heir_of)
{
    struct acceptor *at = &step->state.acceptors[place];
    struct tn__lease_proposer *proposer = &step->proposer;
    if (step->member->ballot != ballot || proposer->phase != TN__LEASE_PREPARING) {
        return false;
    }
    struct tn__lease_acceptor rules = load_acceptor(step->config, at);
    const struct tn__lease_claim claim = {heir_of, step->lock.tag, claims_adoption(step)};
    enum tn__lease_verdict verdict = tn__lease_acceptor_prepare(
        &rules, proposer->ballot, NOW, false, tn__lease_replaces(&rules, tag_at(step, at), &claim));
    store_acceptor(at, &rules, at->tag);
    struct tn__lease_answer answer = {proposer->ballot, rules.accepted, at->left, NOW, place, 1};
    if (verdict != TN__LEASE_REJECTED && tn__lease_is_adopting(proposer)) {
        answer_adopter(step, answer, tag_at(step, at), verdict == TN__LEASE_PROMISED);
        return true;
    }
    if (verdict == TN__LEASE_PROMISED) {
        answer.reported = claim.adopts ? (struct tn_ballot){0} : answer.reported;
        (void)tn__lease_proposer_promise(proposer, &answer);
        proposer->closed = 0; /* that answer is lost */
    }
    return verdict == TN__LEASE_PROMISED;
}

static bool deliver_prepare(struct step *step, uint32_t ballot, uint32_t place)
{
    return prepare(step, ballot, place, step->proposer.heir_of);
}

/* An adopter has sent it before any answer has shown the tag. */
static bool deliver_first_prepare(struct step *step, uint32_t ballot, uint32_t place)
{
    return step->member->newest != 0 && prepare(step, ballot, place, (struct tn_ballot){0});
}

static bool deliver_accept(struct step *step, uint32_t number, uint32_t place)
{
    const struct config *config = step->config;
    const struct ballot *sent = &step->state.ballots[number];
    if (sent->is_proposed == 0) {
        return false;
    }
    struct acceptor *at = &step->state.acceptors[place];
    struct tn__lease_acceptor rules = load_acceptor(config, at);
    struct tn_ballot ballot = ballot_of(config, number);
    const struct tn__lease_claim claim = {ballot_of(config, sent->heir_of), sent->tag,
                                          sent->adopts != 0};
    uint64_t tag = tag_at(step, at);
    uint8_t ticks = with_margin(config, lease_ticks(config, step->index));
    if (tn__lease_accept_claim(&rules, &tag, ballot, NOW, ticks, &claim) == TN__LEASE_ACCEPTED) {
        rules.deadline = is_mutant(step, ACCEPT_SHORTENS) ? deadline_of(ticks) : rules.deadline;
        if (step->member->ballot == number && (step->member->voters >> place & 1) != 0) {
            at->answers[step->index] = VOTED;
        }
    } else if (tn_ballot_compare(ballot, rules.promised) >= 0) {
        (void)tn__lease_acceptor_release(&rules, ballot); /* A2: a refusal is final */
    }
    store_acceptor(at, &rules, tag);
    return true;
}

static bool deliver_release(struct step *step, uint32_t ballot, uint32_t place)
{
    if (step->state.ballots[ballot].is_released == 0) {
        return false;
    }
    struct acceptor *at = &step->state.acceptors[place];
    struct tn__lease_acceptor rules = load_acceptor(step->config, at);
    (void)tn__lease_acceptor_release(&rules, ballot_of(step->config, ballot));
    store_acceptor(at, &rules, at->tag);
    return true;
}

/* With the shortest wait that Q2 allows, and the lowest floor that F2 allows. */
static void restart_acceptor(const struct config *config, struct state *state, uint32_t place)
{
    struct acceptor *at = &state->acceptors[place];
    at->restart_wait = at->left;
    at->promised = config->mutant == RESTART_FORGETS_PROMISE ? 0 : at->promised;
    at->accepted = at->left = at->tag = 0;
    state->has_restarted = 1;
}

/* ---- The search ------------------------------------------------------------------------------ */

static bool count_down(uint8_t *left, uint8_t is_fast)
{
    *left = (uint8_t)(*left - tn__smaller(*left, 1U + is_fast));
    return *left == 0;
}

static void tick(struct state *state)
{
    for (struct acceptor *at = state->acceptors; at < state->acceptors + ACCEPTORS; at++) {
        (void)count_down(&at->restart_wait, state->acceptors_are_fast);
        if (count_down(&at->left, state->acceptors_are_fast)) {
            at->accepted = at->tag = 0;
        }
    }
    for (struct member *member = state->members; member < state->members + MEMBERS; member++) {
        (void)count_down(&member->attempt_left, member->is_fast);
        (void)count_down(&member->reserved, member->is_fast);
        (void)count_down(&member->granted, member->is_fast);
        if (member->adoption == TN__ADOPTION_UNDER_WAY) {
            (void)count_down(&member->proposed, member->is_fast);
        }
        if (count_down(&member->lease_left, member->is_fast)) {
            member->active = member->token = member->base = 0;
        }
    }
    for (uint32_t i = JOB; i < CLIENTS; i++) {
        (void)count_down(&state->uses[i], 0);
    }
    state->has_ended |= state->uses[JOB] == 0;
}

static const struct {
    const char *text;
    bool (*run)(struct step *step);
} actions[] = {
    {"starts an attempt", start},
    {"starts to adopt", adopt},
    {"starts as the heir", inherit},
    {"asks the new voters", ask_new_voters},
    {"sends Accept", propose},
    {"wins", count_votes},
    {"gives its attempt up", fail_attempt},
    {"renews the job's lock", renew_job},
    {"turns to its next client", serve_next},
    {"releases the name", release_name},
    {"loses its lease and its client", lose_all},
    {"begins a forced release", force},
    {"moves the lock", give},
};

static const struct {
    const char *text;
    bool (*run)(struct step *step, uint32_t ballot, uint32_t place);
} deliveries[] = {{"Prepare", deliver_prepare},
                  {"the first Prepare", deliver_first_prepare},
                  {"Accept", deliver_accept},
                  {"Release", deliver_release}};

enum event_kind { BEGINS, ACTS, DELIVERS, TICKS, JOB_RELEASES, ACCEPTOR_RESTARTS };

static uint32_t event_of(enum event_kind kind, uint32_t row, uint32_t ballot, uint32_t place)
{
    return (uint32_t)kind << 24 | row << 16 | ballot << 8 | place;
}

static void emit_step(struct step *step, const struct state *from, uint32_t event,
                      tn__explore_emit *emit, void *sink)
{
    store_member(step);
    /* Only a renewal for JOB can get another tag while its Accept waits. */
    if ((step->member->holder != JOB || tn__lease_is_adopting(&step->proposer)) && propose(step)) {
        store_member(step);
    }
    if (memcmp(&step->state, from, sizeof(*from)) != 0) {
        emit(sink, &step->state, event);
    }
}

static void member_successors(const struct config *config, const struct state *from, uint32_t index,
                              tn__explore_emit *emit, void *sink)
{
    struct step step = {.config = config, .state = *from};
    load_member(&step, index);
    const struct step loaded = step;
    for (uint32_t row = 0; row < sizeof(actions) / sizeof(actions[0]); row++) {
        if (actions[row].run(&step)) {
            emit_step(&step, from, event_of(ACTS, row, 0, index), emit, sink);
        }
        step = loaded;
    }
    uint32_t places = (config->features & GROWS) != 0 ? 4 : 3;
    for (uint32_t ballot = 1; ballot <= from->members[index].last; ballot++) {
        for (uint32_t place = 0; place < places && member_of(config, ballot) == index; place++) {
            for (uint32_t row = 0; row < 4 && from->acceptors[place].restart_wait == 0; row++) {
                if (deliveries[row].run(&step, ballot, place)) { /* else it has changed nothing */
                    emit_step(&step, from, event_of(DELIVERS, row, ballot, place), emit, sink);
                    step = loaded;
                }
            }
        }
    }
}

static void successors(void *context, const void *bytes, tn__explore_emit *emit, void *sink)
{
    const struct config *config = context;
    const struct state *from = bytes;
    for (uint32_t index = 0; index < MEMBERS; index++) {
        member_successors(config, from, index, emit, sink);
    }
    struct state next = *from;
    tick(&next);
    emit(sink, &next, event_of(TICKS, 0, 0, 0));
    next = *from;
    next.is_released = next.has_ended = 1;
    next.uses[JOB] = 0;
    emit(sink, &next, event_of(JOB_RELEASES, 0, 0, 0));
    for (uint32_t i = 0; i < 3 && (config->features & RESTARTS) != 0 && !from->has_restarted; i++) {
        next = *from;
        restart_acceptor(config, &next, i);
        emit(sink, &next, event_of(ACCEPTOR_RESTARTS, 0, 0, i));
    }
}

/* Only one acceptor still has a's former lock. Its Release is in flight. */
static void add_former_lock(struct step *step, uint32_t place)
{
    step->state.members[0].last = 1;
    step->state.ballots[1] =
        (struct ballot){.is_proposed = 1, .tag = NEXT_CLIENT, .is_released = 1};
    load_member(step, 0);
    (void)deliver_accept(step, 1, place);
}

/* JOB's member has won at two acceptors. JOB has got its id, with all the time or with none. */
static void initial(void *context, tn__explore_emit *emit, void *sink)
{
    const struct config *config = context;
    uint8_t first = (config->features & FORMER_LOCK) != 0 ? 2 : 1;
    uint32_t owner = member_of(config, first);
    for (uint32_t choice = 0; choice < ((config->features & DRIFT) != 0 ? 96U : 6U); choice++) {
        uint32_t fast = choice / 6;
        struct step step = {.config = config, .state = {.acceptors_are_fast = fast >> MEMBERS & 1}};
        if (first == 2) {
            add_former_lock(&step, (choice + 2) % 3);
        }
        step.state.members[owner] = (struct member){.active = first,
                                                    .lease_left = lease_ticks(config, owner),
                                                    .token = first,
                                                    .last = first,
                                                    .holder = JOB};
        for (uint32_t i = 0; i < MEMBERS; i++) {
            step.state.members[i].tag = (uint8_t)(i == owner ? JOB : NEXT_CLIENT + i);
            step.state.members[i].is_fast = fast >> i & 1;
        }
        step.state.ballots[first] = (struct ballot){.is_proposed = 1, .tag = JOB};
        load_member(&step, owner);
        (void)deliver_accept(&step, first, choice % 3);
        (void)deliver_accept(&step, first, (choice + 1) % 3);
        step.state.top_token = first;
        step.state.has_ended = choice % 2 != 0 || !renew_job(&step);
        emit(sink, &step.state, event_of(BEGINS, 0, 0, choice));
    }
}

/* Has the member no attempt that can still win, and no ballot left? */
static bool is_finished(const struct config *config, const struct member *member, uint32_t index)
{
    return member->attempt_left == 0 &&
           strchr(config->ballots + tn__larger(member->last, 1) - 1, 'a' + (int)index) == NULL;
}

/* Clear what has no further effect, and sort the acceptors that are in all sets of voters. */
static void canonicalise(void *context, void *bytes)
{
    const struct config *config = context;
    struct state *state = bytes;
    bool are_finished = true;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        const struct member *member = &state->members[i];
        are_finished = are_finished && is_finished(config, member, i);
        for (uint32_t place = 0; place < ACCEPTORS && member->attempt_left == 0; place++) {
            state->acceptors[place].answers[i] = 0;
        }
        if (is_finished(config, member, i) && member->ballot == 0 && member->active == 0) {
            state->members[i] =
                (struct member){.last = state->members[i].last, .tag = (uint8_t)(NEXT_CLIENT + i)};
        }
    }
    if (are_finished) {
        memset(state->acceptors, 0, sizeof(state->acceptors));
        memset(state->ballots, 0, sizeof(state->ballots));
    }
    for (uint32_t i = 0; i < ((config->features & SHRINKS) != 0 ? 1U : 3U); i++) {
        struct acceptor *pair = &state->acceptors[i % 2];
        if (memcmp(&pair[0], &pair[1], sizeof(*pair)) > 0) {
            struct acceptor first = pair[0];
            pair[0] = pair[1];
            pair[1] = first;
        }
    }
}

static const char *check(void *context, const void *state)
{
    const char *sought = ((const struct config *)context)->violates;
    const char *found = violations[((const struct state *)state)->violation];
    return found != NULL && (sought == NULL || strcmp(found, sought) == 0) ? found : NULL;
}

static bool goes_on(void *context, const void *bytes)
{
    const struct config *config = context;
    const struct state *state = bytes;
    return state->violation == 0 && ((config->features & IN_USE) == 0 || state->has_ended == 0);
}

static void print_trace(const struct tn__explore_trace *trace)
{
    static const char *const texts[] = {[BEGINS] = "initial state",
                                        [TICKS] = "tick",
                                        [JOB_RELEASES] = "the job releases its lock",
                                        [ACCEPTOR_RESTARTS] = "restart of an acceptor"};
    for (uint32_t i = 0; i < trace->states_count; i++) {
        uint32_t event = trace->events[i];
        uint32_t row = event >> 16 & 255;
        if (event >> 24 == ACTS) {
            print_message("#   %c %s\n", 'a' + (int)(event & 255), actions[row].text);
        } else if (event >> 24 == DELIVERS) {
            print_message("#   acceptor %u receives %s %u\n", event & 255, deliveries[row].text,
                          event >> 8 & 255);
        } else {
            print_message("#   %s (%u)\n", texts[event >> 24], event & 255);
        }
    }
}

static bool has_expected_result(struct config config)
{
    const struct tn__explore_model model = {.name = config.ballots,
                                            .context = &config,
                                            .state_bytes = sizeof(struct state),
                                            .initial = initial,
                                            .successors = successors,
                                            .canonicalise = canonicalise,
                                            .constraint = goes_on,
                                            .check = check};
    struct tn__explore_result result;
    tn__explore(&model, &(struct tn__explore_options){0}, &result);
    const char *found =
        result.violated != NULL ? result.violated : tn__explore_verdict_name(result.verdict);
    print_message("# ballots %s, %u ticks, features %u, mutant %u: %s, %llu states\n",
                  config.ballots, config.lease_ticks, config.features, (unsigned)config.mutant,
                  found, (unsigned long long)result.states_count);
    bool is_expected = strcmp(found, config.violates != NULL ? config.violates : "exhausted") == 0;
    if (!is_expected) {
        print_trace(&result.trace);
    }
    tn__explore_result_free(&result);
    return is_expected;
}

static void search_each(void **state)
{
    uint32_t unexpected = 0;
    for (const struct config *config = *state; config->ballots != NULL; config++) {
        unexpected += !has_expected_result(*config);
    }
    assert_int_equal(unexpected, 0);
}

static struct config small_configs[] = {
    {"ba", 1, 0, NO_MUTANT, NULL},
    {"bb", 1, MOVES | FORCES, NO_MUTANT, NULL},
    {"b", 2, DRIFT, NO_MUTANT, NULL},
    {"bc", 2, FORMER_LOCK, NO_MUTANT, NULL},
    {0},
};

static struct config small_mutants[] = {
    {"bc", 1, 0, ANY_TAG_IS_OPEN, "two holders"},
    {"bc", 1, 0, FAILED_ADOPTER_RELEASES, "two holders"},
    {"bc", 1, 0, EXPIRY_RELEASES, "two holders"},
    {"bb", 1, 0, EXPIRY_SERVES_NEXT, "two holders"},
    {"ab", 1, 0, ACCEPT_LACKS_TAG, "gone"},
    {"b", 2, DRIFT, NO_DRIFT_MARGIN, "two holders"},
    {"bc", 1, FORMER_LOCK, OLDER_LEASE_BLOCKS, "blocked"},
    {"bc", 1, 0, NEWER_LEASE_IS_OPEN, "two holders"},
    {0},
};

static struct config large_configs[] = {
    {"ba", 2, 0, NO_MUTANT, NULL},
    {"bc", 2, 0, NO_MUTANT, NULL},
    {"baa", 1, 0, NO_MUTANT, NULL},
    {"bab", 1, 0, NO_MUTANT, NULL},
    {"bcc", 1, MOVES, NO_MUTANT, NULL},
    {"ab", 2, FORCES, NO_MUTANT, NULL},
    {"bbc", 1, FORCES, NO_MUTANT, NULL},
    {"ba", 1, RESTARTS, NO_MUTANT, NULL},
    {"bc", 1, LONGER_AT_A, NO_MUTANT, NULL},
    {"bbb", 1, LONGER_AT_A, NO_MUTANT, NULL},
    {"bb", 2, DRIFT, NO_MUTANT, NULL},
    {"bc", 1, GROWS, NO_MUTANT, NULL},
    {"bc", 1, SHRINKS, NO_MUTANT, NULL},
    {"aab", 2, FORMER_LOCK, NO_MUTANT, NULL},
    {"bca", 1, FORMER_LOCK | RESTARTS, NO_MUTANT, NULL},
    {"bbc", 1, FORMER_LOCK | FORCES | MOVES, NO_MUTANT, NULL},
    {"bbb", 1, FORCES | LONGER_AT_A | IN_USE, NO_MUTANT, NULL},
    {0},
};

static struct config large_mutants[] = {
    {"baa", 1, 0, RENEWAL_ADOPTS, "two holders"},
    {"bcc", 1, MOVES, MOVE_DROPS_RESERVATION, "two holders"},
    {"bc", 1, LONGER_AT_A, ACCEPT_SHORTENS, "two holders"},
    {"bbb", 1, LONGER_AT_A, LATE_RENEWAL_RELEASES, "two holders"},
    {"ab", 1, 0, NEXT_CLIENT_GETS_OLD_TAG, "two holders"},
    {"ab", 1, FORCES, FORCE_KEEPS_TAG, "undone"},
    {"ba", 2, 0, ONE_ROUND_SHOWS_END, "gone"},
    {"bc", 1, RESTARTS, RESTART_FORGETS_PROMISE, "token"},
    {"bbb", 1, FORCES | LONGER_AT_A | IN_USE, SHORT_LEASE_CONFIRMS_FORCE, "undone"},
    {0},
};

int main(int argc, char **argv)
{
    bool is_long = argc > 1 && strcmp(argv[1], "--long") == 0;
    const struct CMUnitTest tests[] = {
        {.name = "H10_to_H15_hold",
         .test_func = search_each,
         .initial_state = is_long ? large_configs : small_configs},
        {.name = "each_mutant_is_found",
         .test_func = search_each,
         .initial_state = is_long ? large_mutants : small_mutants},
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
