/* The two waits of a request in the pool (pool.h): for the bound on the requests in flight, and for
 * a connection. Both are machines. Their structs must not move, and all zero is a stopped one. */
#ifndef TN_CLIENT_POOL_BORROW_H
#define TN_CLIENT_POOL_BORROW_H

#include "client/http/pool.h"
#include "client/http/tls_cache.h"

/* ---- The bound ------------------------------------------------------------------------------- */

struct tn__pool_ticket {
    struct tn__pool_bound *bound; /* NULL: it neither waits nor counts */
    struct tn__task *task;        /* NULL: it does not wait */
    TAILQ_ENTRY(tn__pool_ticket) in_queue;
    tn_time needed_by; /* of its struct tn__http */
    tn_time queued_at;
    tn_time admitted_at; /* after the last wait; 0: there was none */
    tn_time waited_ns;   /* in all */
};

/* Wait until the request of `http` may be in flight. One that has its connection never waits.
 * Errors: TN_ERROR_TIMEOUT, TN_ERROR_CANCELLED, TN_ERROR_NO_MEMORY. */
[[nodiscard]] int tn__pool_step_enter(struct tn__pool_ticket *ticket, struct tn__http *http,
                                      struct tn__task *task, tn_time deadline);

/* End the wait, or the flight. May be called again. */
void tn__pool_leave(struct tn__pool *pool, struct tn__pool_ticket *ticket);

/* ---- A connection ---------------------------------------------------------------------------- */

constexpr uint32_t TN_POOL_DRIVEN_MAX = TN_POOL_ATTEMPTS_MAX + TN_LOCK_ENDPOINTS_MAX;

struct tn__pool_waiter {
    struct tn__pool_waiter *next;
    struct tn__task *task;         /* woken when the endpoint has changed; NULL: it is in no list */
    bool takes_idle;               /* it accepts a connection that others have used */
    struct tn__connection *handed; /* by another request; NULL: none yet */
    uint32_t queued;               /* the address whose bound it waits for, as a set */
    enum tn__http_rank rank;
    bool is_for_stream;
};

enum tn__borrower_state : uint8_t {
    TN_BORROWER_STOPPED,
    TN_BORROWER_BEGINS,
    TN_BORROWER_TRIES_PARKED, /* it looks once at the parked connections, before the idle ones */
    TN_BORROWER_WAITS,
};

struct tn__borrower {
    enum tn__borrower_state state;
    struct tn__http *http;
    struct tn__pool *pool;
    struct tn__pool_endpoint *endpoint;
    struct tn__pool_waiter waiter;
    struct tn__tls_waiter files;
    tn_time begun_at;
    tn_time deadline;

    struct tn__connection *driven[TN_POOL_DRIVEN_MAX];
    uint32_t driven_count;
    struct tn__resolve *lookup; /* that it waits for, shared; may be NULL */
    tn_time wait_until;

    uint32_t asked; /* the set of addresses that have had their turn */
    uint32_t addresses_version;
    tn_time next_address_at; /* the end of the last address's share; 0: it has failed */

    struct tn__connection *result;
    int error; /* of the most telling own connection that has failed, with `why` */
    char why[TN_HTTP_WHY_BYTES];
};

/* Get a connection to the endpoint of `http`. */
void tn__borrower_start(struct tn__borrower *borrower, struct tn__http *http, tn_time deadline);

/* Errors: as tn__http_step(). */
[[nodiscard]] int tn__borrower_step(struct tn__borrower *borrower, struct tn__task *task,
                                    struct tn__connection **connection);

/* Its connections in progress are parked. */
void tn__borrower_stop(struct tn__borrower *borrower);

#endif
