/* The connections of one client, which its calls, locks and watches borrow. Any thread may use it.
 *
 * The pool has the TLS context (tls_cache.h) and the client's choice of an endpoint. For each
 * endpoint it has the last addresses of its name, the choice among them, at most one lookup, the
 * connections in progress, and the idle ones. Both choices follow lock_endpoints.h.
 *
 *          a call begins it            ready             tn__pool_return()
 *     none ---------------> IN PROGRESS -----> BORROWED <-------------------> IDLE
 *                            |       ^            |       a borrower           |
 *          the call gives up v       | next call  | a fault, or an             | old, retired
 *                             PARKED              v unread answer              v or distrusted
 *                                               closed                       closed
 *
 * The pool has no thread. A call that needs a connection *drives* those in progress, by steps that
 * do not block (pool_borrow.h). Meanwhile it is a *waiter*, and takes the first connection that
 * becomes ready or is returned. Each use of the pool closes what has expired.
 *
 * A request has one of three *ranks*. An urgent one is an *adoption* if it is for a stream, and
 * else counts as a *renewal*. The rest is ordinary. A waiter of a higher rank is served first.
 *
 * Invariants
 *   1  A connection has one owner: the pool, the call that drives it, or a struct tn__http.
 *   2  An idle connection has no unread answer, and has the present TLS context. It has worked
 *      since the last fault at its address.
 *   3  An endpoint has no idle connection while a waiter would take one.
 *   4  A request begins a connection only while fewer than TN_POOL_ATTEMPTS_MAX are in progress to
 *      that address. Handshakes delay the server's answers, and so cause more handshakes. So fewer
 *      begin at once to a near server, and only one after a timeout. An urgent request waits only
 *      for a few TLS handshakes of its own rank, and a shared renewal for none.
 *   5  No thread holds the mutex while it waits for the network, or reads a file.
 *   6  A request borrows only while fewer than a bound of its class are in flight to the endpoint.
 *      The others queue in their order, and adoptions by `needed_by`. So the descriptors and the
 *      waiters stay few, however many calls and locks there are. A stream is in flight until its
 *      head has come. A request that `is_unbounded` is so until it has its connection, or never if
 *      it is also urgent.
 *   7  No stream takes a connection that a renewal has borrowed. In a failover many streams wait
 *      for connections, so each renewal would otherwise need a handshake. */
#ifndef TN_CLIENT_POOL_H
#define TN_CLIENT_POOL_H

#include "client/http/client_http.h"
#include "client/protocol/lock_endpoints.h"

#define TN_POOL_ATTEMPTS_MAX 8U
#define TN_POOL_IDLE_MAX 128U

/* The bounds of invariant 6. */
constexpr uint32_t TN_POOL_IN_FLIGHT_MAX = 64;
constexpr uint32_t TN_POOL_URGENT_IN_FLIGHT_MAX = 32; /* for each of the two ranks */

/* Less than the 60 s after which a member, and many a proxy, closes an idle connection. */
#define TN_POOL_IDLE_NS (30 * TN_SECOND)

/* An endpoint is silent if cancelled requests have waited so long without any answer of it. */
#define TN_POOL_UNANSWERED_NS (750 * TN_MILLISECOND)

/* `on_warning` may be NULL. NULL: out of memory. */
struct tn__pool *tn__pool_open(void (*on_warning)(const char *text, void *data), void *data);

/* No connection may be borrowed any more. NULL does nothing. */
void tn__pool_close(struct tn__pool *pool);

/* Close the idle and the parked connections. */
void tn__pool_disconnect(struct tn__pool *pool);

/* Take back a connection that has no unread answer. */
void tn__pool_return(struct tn__pool *pool, struct tn__connection *connection);

/* Has any call that has returned its connection got an answer from this endpoint `since` then? */
bool tn__pool_has_answered(const struct tn__http *http, tn_time since);

/* The head of an adoption's answer has come on the connection of `http`. */
void tn__pool_note_adoption(const struct tn__http *http);

/* Has any adoption got an answer from this endpoint `since` then? */
bool tn__pool_has_answered_adoption(const struct tn__http *http, tn_time since);

/* A request that began `since` then was cancelled before its answer. A program may cancel each call
 * before its timeout, so these waits add up. True: their sum counts as a timeout. */
bool tn__pool_note_cancellation(const struct tn__http *http, tn_time since);

enum tn__pool_fault {
    TN_POOL_ENDED,   /* a connection had ended before its request, as idle ones may */
    TN_POOL_FAILED,  /* new connections prefer another address */
    TN_POOL_TIMEOUT, /* the same, and they begin one after the other for a while */
};

/* A request has met a fault at this address. Close its idle connections, because behind a load
 * balancer they may lead to the same member. */
void tn__pool_distrust(struct tn__pool *pool, const struct tn__route *route,
                       enum tn__pool_fault fault);

/* Load the certificate files of `http`, unless they are loaded. False: http->why has the reason. */
[[nodiscard]] bool tn__pool_check_files(struct tn__http *http);

/* The client's choice of an endpoint, without its `count`. */
struct tn__lock_endpoints tn__pool_choice(struct tn__pool *pool);

/* See tn__lock_endpoints_merge(). */
void tn__pool_merge_choice(struct tn__pool *pool, const struct tn__lock_endpoints *before,
                           const struct tn__lock_endpoints *after);

#endif
