/* One connection to one address, plain or with TLS. No function waits.
 *
 *     NEW ---> CONNECTING ---> HANDSHAKE (only with TLS) ---> READY
 *      |            |              |
 *      +------------+--------------+------------------------> FAILED
 *
 * One thread at a time uses it, on behalf of a struct tn__http, which has the settings and gets the
 * reason of a failure. */
#ifndef TN_CLIENT_CONNECTION_H
#define TN_CLIENT_CONNECTION_H

#include <string.h>

#include "client/http/client_http.h"

struct tn__tls_cache;

enum tn__connection_state {
    TN_CONNECTION_NEW, /* it has no socket yet */
    TN_CONNECTION_CONNECTING,
    TN_CONNECTION_HANDSHAKE,
    TN_CONNECTION_READY,
    TN_CONNECTION_FAILED,
};

struct tn__connection {
    struct tn__route route;
    enum tn__connection_state state;
    int socket;
    short events;           /* of poll(): what the next step needs */
    void *session;          /* of TLS; NULL: none */
    uint64_t files_version; /* of the session's context */
    tn_time begun_at;
    tn_time worked_at; /* the last step, or the end of the last answer */
    tn_time trip_ns;   /* from its last request to the head of the answer; 0: it has had none */
    bool is_new;       /* its present owner has begun it, and has had no answer on it */

    /* Under the pool's mutex. */
    enum tn__http_rank rank; /* of the request that has begun it */
    bool is_parked;          /* it is in progress, and no request drives it */
    bool is_abandoned;       /* it was parked by a request that has got no other connection */
    bool is_for_renewals;    /* a renewal has borrowed it */
    struct tn__connection *next;
};

static inline bool tn__socket_address_equals(const struct tn__socket_address *a,
                                             const struct tn__socket_address *b)
{
    return a->bytes == b->bytes && memcmp(&a->storage, &b->storage, a->bytes) == 0;
}

/* NULL: out of memory. */
struct tn__connection *tn__connection_open(const struct tn__route *route, tn_time now);

/* Go on towards READY: in the state NEW, and whenever the socket has `events`. After an error the
 * state is FAILED. Errors: TN_ERROR_REFUSED, TN_ERROR_TLS, TN_ERROR_IO, TN_ERROR_NO_MEMORY. */
[[nodiscard]] int tn__connection_step(struct tn__connection *connection, struct tn__http *http,
                                      struct tn__tls_cache *cache);

void tn__connection_close(struct tn__connection *connection);

#endif
