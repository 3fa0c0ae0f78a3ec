/* Writers: the client of once-only writes (client/protocol/write_client.h) in the simulated world.
 *
 *   writers.c        what they write, and the stray copies that they send
 *   writer_rounds.c  the host of that client, and of the client's rounds and repetitions, as
 *                    client/calls is for a program
 *   writer_logins.c  the host of the logins, and their rule
 *   write_judge.h    the rules
 *
 * Each place of the world is an endpoint. The first writer is root, and the others are the test
 * user, and share a login as the calls of one client do.
 * Under faults, requests arrive late, answers are lost, and writes are cancelled. An endpoint
 * may answer the requests of sessions with 404, as etcd does, or a proxy that lacks their path. A
 * writer may be resumed from a snapshot of itself or of another one. In half of the runs a proxy
 * repeats a copy at another member if its connection breaks. */
#ifndef TN_SIM_WRITERS_H
#define TN_SIM_WRITERS_H

#include "client/protocol/login_state.h"
#include "client/protocol/repetition.h"
#include "client/protocol/send_times.h"
#include "common/base/random.h"
#include "server/etcd/operator_messages.h"
#include "sim/writers/write_judge.h"

#define TN_WRITERS_MAX 4U

/* The default time limit of the C client, which is also the longest round. */
#define TN_WRITER_ROUND_NS (5 * TN_SECOND)

struct tn__sim_writers_options {
    uint64_t seed;
    uint32_t count;       /* 0: the run has none */
    uint32_t cut_percent; /* of the requests: each of a delay, a lost answer and a cancellation */
    uint32_t has_404; /* 1: at each start of its member, an endpoint may lose the sessions' path */
    uint32_t value_bytes;
    tn_time think_ns;
    tn_time delay_ns;
    tn_time limit_ns; /* of a write; 0: it has one round */
};

struct tn__sim_login {
    struct tn__login_state state;
    const char *token; /* NULL: there is none */
    uint32_t refusals_count;
    bool has_sound_token; /* for the rule: no member has refused it, or its absence */
    tn_time refused_at;   /* likewise: of the last login with a wrong password */
};

struct tn__sim_writer {
    struct tn__sim_writers *all;
    struct tn__write_client client;
    uint64_t generation; /* of its timer; older timers are ignored */
    struct tn__sim_login *login;

    /* The present write, or the last one. */
    uint32_t mark;
    struct tn__etcd_txn_request body;
    enum tn__write_step step;
    bool is_writing;
    struct tn__repetition repetition;
    struct tn__send_times times;
    bool was_repeated;

    /* Its round, and the turn of the current endpoint. */
    struct tn__round round; /* its choice of an endpoint stays for the next write */
    struct tn__round_attempt attempt;
    bool may_log_in; /* it has not sent a login to this endpoint */
    bool owes_round; /* an opening has met silence */

    /* Its request. */
    struct tn__world_stream *stream; /* NULL: there is none */
    const void *response;
    tn_time deadline;
    bool gets_404;
    bool loses_answer;
    bool is_proxy_repeating;
    uint64_t token_generation;

    /* In the step LOG_IN. */
    struct tn__login_request login_request;
    tn_time asked_at;
    bool awaits_login;
};

struct tn__sim_writers {
    struct tn__world *world;
    struct tn__write_judge *judge;
    struct tn__sim_writers_options options;
    struct tn__write_counts counts;
    uint64_t random;
    tn_member_set without_sessions; /* the endpoints that answer 404 */
    bool is_resting;
    bool has_proxy;
    struct tn__write_client snapshot; /* of an idle writer */
    /* For trials: */
    tn_time commit_ns; /* each request but a probe takes so much longer */
    bool stops_are_orderly;
    bool loses_next_answer;         /* of a copy or a plain write */
    struct tn__sim_login logins[2]; /* of root, and of the test user */
    struct tn__sim_writer all[TN_WRITERS_MAX];
};

/* Of a new world. NULL: the options have no writers. The next three functions accept that. */
struct tn__sim_writers *tn__sim_writers_new(struct tn__world *world,
                                            const struct tn__sim_writers_options *options);
void tn__sim_writers_free(struct tn__sim_writers *writers);
/* Resting writers begin no write by themselves, requests have no faults, and endpoints stay. */
void tn__sim_writers_rest(struct tn__sim_writers *writers, bool rests);
struct tn__write_counts tn__sim_writers_counts(const struct tn__sim_writers *writers);

static inline bool tn__sim_writer_is_idle(const struct tn__sim_writer *writer)
{
    return !writer->is_writing;
}

/* For trials: an idle writer puts a key. `step` has the end, once it is idle. */
void tn__sim_writer_put(struct tn__sim_writer *writer, const char *key);

/* ---- Between writers.c and writer_rounds.c --------------------------------------------------- */

static inline uint64_t tn__sim_writers_below(struct tn__sim_writers *writers, uint64_t bound)
{
    return tn__random_below(&writers->random, bound);
}

/* Send writer->body until it ends. tn__sim_writer_ended() follows. */
void tn__sim_writer_call(struct tn__sim_writer *writer);
void tn__sim_writer_ended(struct tn__sim_writer *writer);

/* Send a unary request. `request` is NULL if it has no fields, and `options.take` if the answer
 * does not matter. */
struct tn__world_stream *tn__sim_writers_send(struct tn__sim_writers *writers,
                                              struct tn__world_stream_options options,
                                              const void *request);

/* A copy of the writer's session, which lasts until the world ends. */
uint8_t *tn__sim_writer_session(const struct tn__sim_writer *writer);

size_t tn__sim_writers_count_changes(const struct tn__etcd_txn_request *body);

/* ---- writer_logins.c ------------------------------------------------------------------------- */

/* These are the functions of login_state.h for a writer, at the world's time. */
void tn__sim_writer_reject_token(struct tn__sim_writer *writer);
void tn__sim_writer_need_login(struct tn__sim_writer *writer, tn_time deadline);
enum tn__login_step tn__sim_writer_ask_login(struct tn__sim_writer *writer);
enum tn__login_outcome tn__sim_writer_end_login(struct tn__sim_writer *writer,
                                                const struct tn__sim_answer *answer);

#endif
