/* One lock that this program holds: the host of the client in client/protocol/lock_client.h.
 *
 * The client makes all decisions. The keeper is the machine (client/loop/task.h) that carries out
 * its actions by HTTP, on CLOCK_BOOTTIME, and words its reasons. It must not be moved.
 *
 * The keeper is *at rest* when the client holds the lock or is idle, and no request is under way.
 * Each start needs a keeper at rest, and tn__keeper_step() goes on until it is at rest again. Only
 * a wait and a renewal heed the task's cancellation. A cancelled wait is withdrawn first. */
#ifndef TN_CLIENT_KEEPER_H
#define TN_CLIENT_KEEPER_H

#include "client/calls/renewals.h"
#include "client/locks/exchange.h"
#include "client/protocol/waiter_stream.h"
#include "client/locks/queue.h"

/* The limit of a wait is a time, TN_TIME_NEVER, or this: ask once, and take what is free. */
#define TN_KEEPER_ONCE TN_LOCK_ONCE

/* The cause of a loss whose `why` is empty. */
#define TN_KEEPER_NO_RENEWAL "no renewal came in time"

/* The flags of `tenure lock`. 0 or NULL is the default, and the texts are borrowed. */
struct tn__keeper_options {
    const char *table;
    const char *label;
    tn_time ttl_ns;
    tn_time margin_ns;
    tn_time timeout_ns; /* of a round; required */
    tn_time wait_ns;    /* only for messages */
    uint64_t priority;
    bool has_priority;
    bool is_durable;
    bool limits_tries;   /* see lock_client.h */
    bool until_deadline; /* likewise */
    struct tn__durable_mode mode;
};

enum tn__keeper_state : uint8_t {
    TN_KEEPER_READY, /* the client's action has not begun, or needs no request */
    TN_KEEPER_CLOSES_STREAM,
    TN_KEEPER_CALLS,
    TN_KEEPER_CHECKS_TTL,
    TN_KEEPER_FETCHES_LEASE_TIME,
    TN_KEEPER_EXPLAINS_FAULT,
};

struct tn__keeper_stream {
    struct tn__http *http;   /* NULL: there is none */
    struct tn__http *former; /* a holder's session, while it opens a new one */
    struct tn__route route;  /* of the last stream, even if that is closed */
    tn_time drain_end;       /* CLOSES_STREAM: the server may end the stream until then */
    uint32_t failed;         /* CLOSES_STREAM: the set of endpoints with a fault */
};

/* What a client's waiters for durable locks share. */
struct tn__waiters {
    struct tn__streams *streams;
    atomic_bool may_share;         /* the last status of a member has offered that */
    atomic_uint own_streams_count; /* of the waiters that are to share */
};

/* Of the present watch. All zero: it is not to be shared. */
struct tn__keeper_sharing {
    struct tn__waiter_stream decisions;
    bool needs_loop; /* the program is to move the task there */
    bool is_counted; /* in `own_streams_count` */
    struct tn__deletion_wait *wait;
};

struct tn__keeper {
    struct tn__caller *caller;
    const char *name;
    struct tn__keeper_options options;

    /* The program sets these after tn__keeper_init(). */
    const json_t *outer;         /* the locks under which this program runs: outer.h */
    struct tn__waiters *waiters; /* NULL: each watch has its own stream */
    bool detached;   /* no session: the lock ends --ttl after the grant, without renewal */
    bool checks_ttl; /* the next grant warns if its --ttl exceeds the lease time */
    /* The client has chosen an action that has not begun yet, and `why` is set. May be NULL. */
    void (*on_action)(void *context);
    void *context;

    enum tn__keeper_state state;
    struct tn__lock_client client;
    struct tn__lock_endpoints endpoints; /* the indexes of caller->nodes */
    struct tn__lock_endpoints known;     /* what the caller has of them */
    bool has_random;                     /* the client's ids are unique */
    bool is_refused;                     /* the last request of the wait has met a final refusal */
    char refusal[TN_LOCK_ERROR_BYTES];   /* the API's name of the last refusal */
    struct tn__keeper_stream stream;
    struct tn__keeper_sharing sharing;
    struct tn__http *calls;                  /* the endpoint that has the lock */
    struct tn__http *late[TN_LOCK_LATE_MAX]; /* outstanding renewals of a lease; NULL: none */
    struct tn__renewals *renewals;           /* see tn__keeper_join(); may be NULL */
    struct tn__renewal
        shared[TN_LOCK_LATE_MAX + 1]; /* by `late_index`; a plain lock has the last */
    char table[TN_NAME_BYTES_MAX + 1];

    struct tn__ask status;    /* the request for the lease time */
    tn_time table_lease_ns;   /* its result; 0: no answer */
    struct tn__causes causes; /* EXPLAINS_FAULT: it writes to `why`, */
    struct tn__text fault;    /* by this */

    /* The last queue of a durable lock that was read, and its revision. */
    struct tn__key_queue queue;
    struct tn__lock_key *keys;
    int64_t revision;

    bool taken;                      /* there is no lock because another client has it */
    char error[TN_LOCK_ERROR_BYTES]; /* why there is no lock: the word for programs, */
    char why[TN_CALL_MESSAGE_BYTES]; /* and the sentence. In ENDING and LOST: why it ends */
    char *warned;                    /* the last reason for a retry that was reported; NULL: none */

    struct tn__exchange exchange;
};

void tn__keeper_init(struct tn__keeper *keeper, struct tn__caller *caller, const char *name,
                     const struct tn__keeper_options *options);

/* Lock the name, waiting until `until`, with enough time left to use it. */
void tn__keeper_start_lock(struct tn__keeper *keeper, tn_time until);

/* Release the lock, also if it has moved: call it when nothing uses it any more. */
void tn__keeper_start_release(struct tn__keeper *keeper);

/* Set `table_lease_ns`, by asking the member that has granted a plain lock. */
void tn__keeper_start_lease_time(struct tn__keeper *keeper, tn_time deadline);

/* Complete `why` to the cause of a lock that could not be kept. This may ask a member. */
void tn__keeper_start_fault(struct tn__keeper *keeper);

/* TN_OK: the keeper is at rest. */
[[nodiscard]] int tn__keeper_step(struct tn__keeper *keeper, struct tn__task *task);

/* The step of a holder: take the server's news, and renew when it is time. This never ends, but
 * TN_OK shows that the keeper is at rest until the next step. */
[[nodiscard]] int tn__keeper_tend(struct tn__keeper *keeper, struct tn__task *task);

/* Between these two calls a holder shares its renewals, and one task of the loop makes its steps.
 * If that task has made a step, the loop must make the second call, too. */
void tn__keeper_join(struct tn__keeper *keeper, struct tn__renewals *renewals);
void tn__keeper_leave(struct tn__keeper *keeper);

/* Has the wait ended with a grant? If not, `error` and `why` are set. */
static inline bool tn__keeper_is_granted(const struct tn__keeper *keeper)
{
    return keeper->client.phase == TN_LOCK_PHASE_HOLDING;
}

/* The API's name of that failure. Unlike `error`, it names the last fault of a wait whose time is
 * over. */
const char *tn__keeper_code(const struct tn__keeper *keeper);

/* Has the wait ended at a key without a lease? That key does not expire, so a longer wait would not
 * help. */
bool tn__keeper_is_blocked_by_data(const struct tn__keeper *keeper);

/* Return the connections for requests to the pool, unless the client deals with a fault. */
void tn__keeper_return_connections(struct tn__keeper *keeper);

/* When what runs under the lock has to begin to end. */
tn_time tn__keeper_term_at(const struct tn__keeper *keeper);

/* Drop all requests, and free the memory. A lock that is still held stays. May be called again. */
void tn__keeper_close(struct tn__keeper *keeper);

#endif
