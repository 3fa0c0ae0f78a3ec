/* The login of a client, which all its calls, locks, registrations and watches share. Each login
 * costs a member a slow hash, so a client with thousands of objects must not make one for each.
 *
 *                  a request asks             a token, or authentication is off
 *     LACKING ---------------------> RUNS -------------------------------------> ACCEPTED
 *      ^   ^                         | | ^                                          |
 *      |   +-------- no answer ------+ | | a request asks after the hold            |
 *      |              a wrong password v |                                          |
 *      |                              REFUSED                                       |
 *      +----------------------- a member rejects the present token -----------------+
 *
 * Each token has a *generation*. A request that a member has refused for its token reports the
 * generation that it has sent. Then it asks how to go on, as does a request that needs a login in
 * advance.
 *
 *   inv.E1  Only news about the present generation changes the state. So a request that was slow
 *           causes no second login, and brings no old token back.
 *   inv.E2  While a login runs, other requests wait for its result. After the *patience* of one of
 *           them, which is a quarter of its time and a second at most, that one logs in, too. The
 *           others then wait for the new login, because the first endpoint may hang.
 *   inv.E3  No request waits for longer than twice its patience. Then it logs in itself.
 *   inv.E4  A refused password is the result of the requests that have waited for it, and of those
 *           that ask within its *hold*. The first refusal has no hold, so that a program can repair
 *           the password and go on at once. With further ones it grows to TN_LOGIN_HOLD_NS_MAX.
 *
 * Pure. The host has the token and the refusal's text: client/http/shared_login.c. */
#ifndef TN_CLIENT_LOGIN_STATE_H
#define TN_CLIENT_LOGIN_STATE_H

#include <tenure/types.h>

#include "client/protocol/answers.h"

constexpr tn_time TN_LOGIN_PATIENCE_NS_MAX = TN_SECOND;
constexpr tn_time TN_LOGIN_HOLD_NS_MAX = TN_SECOND;

enum tn__login_phase : uint8_t {
    TN_LOGIN_LACKING,
    TN_LOGIN_RUNS,
    TN_LOGIN_ACCEPTED,
    TN_LOGIN_REFUSED,
};

/* All zero: there has been no login. */
struct tn__login_state {
    enum tn__login_phase phase;
    uint64_t generation;
    uint64_t logins_count;   /* that have begun */
    uint64_t refusals_count; /* since the last token */
    tn_time begun_at;        /* RUNS: of the latest login */
    tn_time hold_end;        /* REFUSED */
};

/* A request that needs a login. */
struct tn__login_request {
    tn_time patience_ns;
    tn_time wait_end;        /* E3 */
    tn_time ask_at;          /* after TN_LOGIN_DO_WAIT */
    uint64_t refusals_count; /* of the state, when the request has begun */
    uint64_t login;          /* the number of its own login, while that runs; else 0 */
};

enum tn__login_step : uint8_t {
    TN_LOGIN_DO_USE_TOKEN,
    TN_LOGIN_DO_LOG_IN, /* and report its end in each case */
    TN_LOGIN_DO_WAIT,   /* ask again when the phase has changed, or at `ask_at` */
    TN_LOGIN_DO_TAKE_REFUSAL,
};

enum tn__login_outcome : uint8_t {
    TN_LOGIN_GOT_TOKEN,
    TN_LOGIN_GOT_NEEDLESS, /* authentication is off, or there is no store: send no token */
    TN_LOGIN_GOT_REFUSAL,  /* of the user or the password */
    TN_LOGIN_GOT_FAILURE,  /* any other end, which says nothing about the next login */
};

/* A member has refused a request that has carried the token of this generation. */
void tn__login_reject(struct tn__login_state *state, uint64_t generation);

/* The host has a token that no login of this state has brought. */
void tn__login_accept(struct tn__login_state *state);

/* The answer to a request of this generation has a fresh token. True: the host is to keep it. */
[[nodiscard]] bool tn__login_refresh(struct tn__login_state *state, uint64_t generation);

/* A request whose `deadline` has come never waits. */
struct tn__login_request tn__login_begin(const struct tn__login_state *state, tn_time deadline,
                                         tn_time now);

enum tn__login_step tn__login_ask(struct tn__login_state *state, struct tn__login_request *request,
                                  tn_time now);

/* What the answer to a login means. `has_token`: it has a token that the host can use. */
enum tn__login_outcome tn__login_outcome_of(const struct tn__answer_fields *answer, bool has_token);

/* The request's own login has ended. */
void tn__login_report(struct tn__login_state *state, struct tn__login_request *request,
                      enum tn__login_outcome outcome, tn_time now);

static inline bool tn__reason_makes_login_needless(enum tn__answer_reason reason)
{
    return reason == TN_REFUSED_AUTH_OFF || reason == TN_REFUSED_NOT_FOUND;
}

#endif
