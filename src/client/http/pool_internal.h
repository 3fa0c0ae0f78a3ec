/* The inside of the pool, for its own files only.
 *
 *   pool.c          endpoints, idle connections and faults
 *   pool_names.c    the addresses of an endpoint
 *   pool_bound.c    the bounds on the requests in flight
 *   pool_borrow.c   the wait for a connection
 *
 * The functions of this header need the pool's mutex. */
#ifndef TN_CLIENT_POOL_INTERNAL_H
#define TN_CLIENT_POOL_INTERNAL_H

#include <pthread.h>

#include "client/http/client_resolve.h"
#include "client/http/connection.h"
#include "client/http/pool_borrow.h"

/* Each rank has a bound, and so have the requests that are `is_unbounded`. */
constexpr int TN_POOL_UNBOUNDED = TN_RANKS;
constexpr int TN_POOL_CLASSES = TN_RANKS + 1;

struct tn__pool_bound {
    uint32_t count; /* in flight */
    uint32_t count_max;
    TAILQ_HEAD(tn__pool_tickets, tn__pool_ticket) queue;
};

struct tn__pool_address {
    struct tn__socket_address address;
    tn_time distrusted_at; /* the last fault; 0: none */
    tn_time timeout_at;    /* the last fault that was a timeout; 0: none */
    tn_time overtaken_at;  /* the latest beginning of a connection that has become ready */
    tn_time moved_at;      /* the last step of a connection in progress */
    tn_time trip_ns;       /* the shortest round trip of a request; 0: none is known */
};

struct tn__pool_endpoint {
    struct tn__pool_endpoint *next;
    char text[sizeof(((struct tn__http *)NULL)->endpoint)];
    bool speaks_http2;

    struct tn__pool_address addresses[TN_LOCK_ENDPOINTS_MAX];
    struct tn__lock_endpoints choice; /* among `addresses`; its count is 0 while none is known */
    uint32_t addresses_version;       /* rises when the indexes of `addresses` change */
    bool is_literal;                  /* the endpoint is an address, and needs no lookup */
    struct tn__resolve *lookup;       /* NULL: none runs */
    tn_time lookup_begun_at;
    tn_time lookup_ended_at; /* of the last one; 0: there was none */
    int lookup_error;        /* of the last one, as of getaddrinfo(3) */

    tn_time answered_at;             /* the last answer on a connection that was returned */
    tn_time adopted_at;              /* the last answer to an adoption */
    tn_time unanswered_ns;           /* for how long cancelled requests have waited since then */
    tn_time cancelled_at;            /* the end of the last of these waits */
    struct tn__connection *attempts; /* in progress, or parked */
    struct tn__connection *idle;     /* the last one that was returned is the first */
    struct tn__pool_waiter *waiters; /* by rank, and then the oldest first */
    struct tn__pool_bound bounds[TN_POOL_CLASSES];
};

struct tn__pool {
    struct tn__tls_cache cache; /* has a mutex of its own */

    pthread_mutex_t mutex; /* guards the rest, and the endpoints */
    struct tn__lock_endpoints choice;
    struct tn__pool_endpoint *endpoints; /* they stay until the pool is closed */
    uint32_t idle_count;
    tn_time trip_ns;                /* that of the address that has answered last; 0: none has */
    uint64_t files_version;         /* of the present TLS context */
    tn_time swept_at;               /* the last search for expired connections */
    struct tn__connection *closing; /* to be closed when the mutex is unlocked */
};

/* ---- pool.c ---------------------------------------------------------------------------------- */

/* Lock the mutex, and discard what has expired. Returns the time. */
tn_time tn__pool_lock(struct tn__pool *pool);
void tn__pool_unlock(struct tn__pool *pool);

/* The connection is in no list. */
void tn__pool_discard(struct tn__pool *pool, struct tn__connection *connection);

/* The connection is ready, and in no list. Hand it to a waiter, keep it, or discard it. */
void tn__pool_offer(struct tn__pool *pool, struct tn__connection *connection);

/* May the waiter take this connection, which another request has begun or used? */
static inline bool tn__pool_suits(const struct tn__connection *connection,
                                  const struct tn__pool_waiter *waiter)
{
    return waiter->takes_idle && !(waiter->is_for_stream && connection->is_for_renewals);
}

/* Is a connection in progress still of use after its own request has ended? */
bool tn__pool_may_go_on(const struct tn__pool *pool, const struct tn__connection *connection,
                        tn_time now);

/* Wake the endpoint's waiters, except `own`, which may be NULL. */
void tn__pool_wake(const struct tn__pool_endpoint *endpoint, const struct tn__pool_waiter *own);

/* A connection in progress has ended or is parked, or a waiter has left its queue. Wake only the
 * first of the other waiters in each queue, and the first that is in none. Each address has a queue
 * for each rank. To wake all would let hundreds of them keep the mutex from the threads that make
 * the handshakes. */
void tn__pool_wake_first(const struct tn__pool_endpoint *endpoint,
                         const struct tn__pool_waiter *own);

/* NULL: out of memory. */
struct tn__pool_endpoint *tn__pool_find(struct tn__pool *pool, const struct tn__http *http);

/* ---- pool_names.c ---------------------------------------------------------------------------- */

/* The index of the route's address; the count of addresses, if the name no longer has it. */
uint32_t tn__pool_address_index(const struct tn__route *route);

/* Begin a lookup for a request that has waited `since` then, if one is due. False: the process
 * lacks a resource, which errno names. */
[[nodiscard]] bool tn__pool_look_up(struct tn__pool_endpoint *endpoint, const struct tn__http *http,
                                    tn_time since);

/* Take the result of a lookup that has ended. */
void tn__pool_take_lookup(struct tn__pool_endpoint *endpoint);

#endif
