/* See login_state.h. */
#include "client/protocol/login_state.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"

constexpr tn_time LOGIN_PATIENCE_PARTS = 4;

/* The hold doubles so many times until it is the longest. */
constexpr uint64_t LOGIN_HOLD_DOUBLINGS = 4;

void tn__login_reject(struct tn__login_state *state, uint64_t generation)
{
    if (state->phase == TN_LOGIN_ACCEPTED && generation == state->generation) { /* E1 */
        state->phase = TN_LOGIN_LACKING;
    }
}

void tn__login_accept(struct tn__login_state *state)
{
    state->phase = TN_LOGIN_ACCEPTED;
    state->generation++;
    state->refusals_count = 0;
}

bool tn__login_refresh(struct tn__login_state *state, uint64_t generation)
{
    bool is_present = generation == state->generation; /* E1 */
    if (is_present) {
        tn__login_accept(state);
    }
    return is_present;
}

struct tn__login_request tn__login_begin(const struct tn__login_state *state, tn_time deadline,
                                         tn_time now)
{
    tn_time patience_ns = tn__smaller(
        (deadline - tn__smaller(deadline, now)) / LOGIN_PATIENCE_PARTS, TN_LOGIN_PATIENCE_NS_MAX);
    return (struct tn__login_request){.patience_ns = patience_ns,
                                      .wait_end = now + 2 * patience_ns,
                                      .refusals_count = state->refusals_count};
}

enum tn__login_step tn__login_ask(struct tn__login_state *state, struct tn__login_request *request,
                                  tn_time now)
{
    tn_assert(request->login == 0);
    if (state->phase == TN_LOGIN_ACCEPTED) {
        return TN_LOGIN_DO_USE_TOKEN;
    }
    if (state->refusals_count > request->refusals_count ||
        (state->phase == TN_LOGIN_REFUSED && now < state->hold_end)) { /* E4 */
        return TN_LOGIN_DO_TAKE_REFUSAL;
    }
    request->ask_at = tn__smaller(state->begun_at + request->patience_ns, request->wait_end);
    if (state->phase == TN_LOGIN_RUNS && now < request->ask_at) { /* E2, E3 */
        return TN_LOGIN_DO_WAIT;
    }
    state->phase = TN_LOGIN_RUNS;
    state->begun_at = now;
    request->login = ++state->logins_count;
    return TN_LOGIN_DO_LOG_IN;
}

enum tn__login_outcome tn__login_outcome_of(const struct tn__answer_fields *answer, bool has_token)
{
    enum tn__answer_reason reason = tn__answer_reason_of(answer);
    return has_token && !tn__answer_is_refusal(answer) ? TN_LOGIN_GOT_TOKEN
           : tn__reason_makes_login_needless(reason)   ? TN_LOGIN_GOT_NEEDLESS
           : reason == TN_REFUSED_PASSWORD             ? TN_LOGIN_GOT_REFUSAL
                                                       : TN_LOGIN_GOT_FAILURE;
}

/* After this many refusals in a row (E4). */
static tn_time login_hold_ns(uint64_t count)
{
    uint64_t doublings = tn__smaller(count - 2, LOGIN_HOLD_DOUBLINGS);
    return count < 2 ? 0 : TN_LOGIN_HOLD_NS_MAX >> (LOGIN_HOLD_DOUBLINGS - doublings);
}

void tn__login_report(struct tn__login_state *state, struct tn__login_request *request,
                      enum tn__login_outcome outcome, tn_time now)
{
    tn_assert(request->login != 0);
    if (outcome == TN_LOGIN_GOT_TOKEN || outcome == TN_LOGIN_GOT_NEEDLESS) {
        tn__login_accept(state);
    } else if (outcome == TN_LOGIN_GOT_REFUSAL && state->phase != TN_LOGIN_ACCEPTED) {
        state->phase = TN_LOGIN_REFUSED;
        state->hold_end = now + login_hold_ns(++state->refusals_count);
    } else if (state->phase == TN_LOGIN_RUNS && request->login == state->logins_count) {
        state->phase = TN_LOGIN_LACKING;
    }
    request->login = 0;
}
