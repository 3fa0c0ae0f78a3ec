/* The decisions of a client that writes to the store, as a pure state machine: rules O10 to O14 of
 * docs/internals/once_only_writes.md.
 *
 * A *session* is a once-only id that the client holds. A *copy* is a transaction with the session
 * and a number. The members execute one copy of each number, and answer the others with its result.
 * A *plain* write has no session, so it can't be repeated. A write is *in doubt* from the sending
 * of a copy until its result comes. A refusal clears only the doubt of the copy that it answers.
 *
 * The *host* has the endpoints, the clock and the body. It reports events, and each function
 * returns the next step. A write goes through one of three rows, from left to right:
 *
 *   READY     -> OPENING or PROBING_FIRST -> SENT_FIRST    no copy can have been executed
 *   IN_DOUBT  -> PROBING_LATER            -> SENT_LATER    after silence in SENT_FIRST
 *   PLAIN     -> PROBING_PLAIN            -> SENT_PLAIN    from the first row, without a session
 *
 * The left column is the state between the turns of two endpoints. Each end leads to IDLE.
 *
 * A member's passing refusal leads from SENT_FIRST back to READY, and *binds* the write to its
 * number: a proxy may have given the same copy to another member before.
 *
 *   inv.W1  A write leaves the second row only by its end. Its session and number stay the same.
 *   inv.W2  A bound write keeps its session and number, and never enters the third row. Each other
 *           first copy has a higher number than all earlier copies of this object's session.
 *   inv.W3  A write ends as not done only if each copy was refused or never sent, or if its result
 *           is an error.
 *
 * The host must let one call at a time use an object (O9), send the same body in each copy, and
 * send no copy or plain write that was not a step. tests/unit/client/protocol/write_trials.txt has
 * examples. */
#ifndef TN_CLIENT_WRITE_CLIENT_H
#define TN_CLIENT_WRITE_CLIENT_H

#include <stdint.h>

#include <tenure/types.h>

#include "client/protocol/answers.h"

#define TN_WRITE_SESSION_BYTES 16U

/* O13: for so long after an answer in the session, a first copy needs no probe. */
#define TN_WRITE_FRESH_NS (100 * TN_MILLISECOND)

/* O12: for so long no session is opened after a server has offered none. */
#define TN_WRITE_NO_OPENING_NS (60 * TN_SECOND)

/* O10: a session with this number is dropped, so that no number reaches 2^63. */
#define TN_WRITE_NUMBER_END ((UINT64_C(1) << 63) - (UINT64_C(1) << 32))

/* How a step has ended. */
enum tn__write_outcome {
    TN_WRITE_GOT_RESULT,          /* for a probe: any answer of a member that is not stopping */
    TN_WRITE_GOT_NEVER_SENT,      /* there was no connection, or it was too late to send */
    TN_WRITE_GOT_PASSING_REFUSAL, /* another member may serve the request */
    TN_WRITE_GOT_FINAL_REFUSAL,   /* each member would refuse it, or a proxy has refused a copy */
    TN_WRITE_GOT_NO_LEASE,        /* or "covers a durable lock": only an execution reports them */
    TN_WRITE_GOT_NO_PATH,         /* 501, or a 404 that is not about a lease */
    TN_WRITE_GOT_SESSION_ENDED,
    TN_WRITE_GOT_SILENCE, /* also a closed connection, "timed out", or a proxy's error */
    TN_WRITE_GOT_CANCELLED,
    TN_WRITE_GOT_LOGIN_NEEDED, /* if the host can't log in, that is a final refusal */
};

enum tn__write_step {
    /* Send this to the present endpoint, and report the outcome. O14: all steps of a turn together
     * get the endpoint's share of the round, except for the last two. */
    TN_WRITE_DO_OPEN,
    TN_WRITE_DO_PROBE,
    TN_WRITE_DO_FIRST_COPY,
    TN_WRITE_DO_LATER_COPY, /* gets as long as a plain write */
    TN_WRITE_DO_PLAIN_WRITE,

    /* The turn is over. Begin another one, or give up. */
    TN_WRITE_DO_NEXT_ENDPOINT,
    TN_WRITE_DO_LOG_IN,

    /* The write is over. */
    TN_WRITE_END_RESULT,
    TN_WRITE_END_NOT_DONE,
    TN_WRITE_END_UNKNOWN,
};

enum tn__write_state {
    TN_WRITE_IDLE = 0,
    TN_WRITE_READY,
    TN_WRITE_OPENING,
    TN_WRITE_PROBING_FIRST,
    TN_WRITE_SENT_FIRST,
    TN_WRITE_IN_DOUBT,
    TN_WRITE_PROBING_LATER,
    TN_WRITE_SENT_LATER,
    TN_WRITE_PLAIN,
    TN_WRITE_PROBING_PLAIN,
    TN_WRITE_SENT_PLAIN,
};

struct tn__write_session {
    bool is_open;
    uint8_t bytes[TN_WRITE_SESSION_BYTES];
    uint64_t number;     /* of the last copy; 0: there was none */
    tn_time fresh_until; /* the time of its last answer + TN_WRITE_FRESH_NS; 0 after a failure */
};

/* All zero: it has no session and no write. */
struct tn__write_client {
    enum tn__write_state state;
    struct tn__write_session session;
    tn_time no_opening_until;
    uint32_t gap;  /* the present write skips so many numbers */
    bool is_bound; /* a member has refused a copy of the present write */
};

/* A write begins. The former one must have ended. `random` must come from the kernel, and be drawn
 * for this write: the copies of a process that are resumed from a snapshot share all its memory. */
void tn__write_client_begin(struct tn__write_client *client, uint32_t random);

/* An endpoint's turn begins: the first one, or one after NEXT_ENDPOINT or LOG_IN. */
enum tn__write_step tn__write_client_turn(struct tn__write_client *client, tn_time now);

/* The step OPEN has its result. */
enum tn__write_step tn__write_client_opened(struct tn__write_client *client,
                                            const uint8_t session[TN_WRITE_SESSION_BYTES],
                                            tn_time now);

/* The present step has ended in any other way. */
enum tn__write_step tn__write_client_report(struct tn__write_client *client,
                                            enum tn__write_outcome outcome, tn_time now);

/* Does a write that a member has refused wait for a turn? Then it may outlast its round. */
static inline bool tn__write_client_can_resume(const struct tn__write_client *client)
{
    return client->is_bound && client->state == TN_WRITE_READY;
}

/* Has a write ended that must not be repeated with another number (O10)? */
static inline bool tn__write_client_is_final(const struct tn__write_client *client)
{
    return client->is_bound && client->state == TN_WRITE_IDLE;
}

/* How a request has ended. `result` and `answer` are those of tn__answer_verdict_of(). */
enum tn__write_outcome tn__write_outcome_of(int result, bool was_sent,
                                            const struct tn__answer_fields *answer,
                                            bool may_log_in);

/* Is this a foreign answer that each copy would get? */
bool tn__write_is_refused_by_proxy(int result, int status);

/* The verdict for the round (round.h) of a turn that has ended with the step `last`. */
enum tn__answer_verdict tn__write_client_verdict(const struct tn__write_client *client,
                                                 enum tn__write_step last);

/* The time is up, the call is cancelled, or a login has failed. Returns NOT_DONE or UNKNOWN. */
enum tn__write_step tn__write_client_give_up(struct tn__write_client *client);

#endif
