/* Endpoints, idle connections and faults: see pool.h.
 *
 * The calls open and close the connections. If the client's loop did that, each program with only
 * blocking calls would need the loop's thread. The price is that an unused client keeps its idle
 * sockets.
 *
 * A call or a lock keeps a borrowed connection until it ends. So a probe and its request reach the
 * same member behind a load balancer, and a renewal needs no handshake when time is short. After a
 * fault, the idle connections to that address are closed, or each retry could meet the same frozen
 * member. A request that has spent half of its time in the client's own queue does not make the
 * endpoint count as silent. */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "client/http/pool_internal.h"
#include "common/os/clock.h"

/* Between two searches for expired connections. */
#define SWEEP_NS TN_SECOND

/* The life of a parked connection. The kernel repeats an unanswered SYN more and more rarely, so a
 * new one finds a recovered host sooner. A member ends a handshake after 10 s. */
#define PARKED_CONNECT_NS (2 * TN_SECOND)
#define PARKED_HANDSHAKE_NS (9 * TN_SECOND)

struct tn__pool *tn__pool_open(void (*on_warning)(const char *text, void *data), void *data)
{
    struct tn__pool *pool = calloc(1, sizeof(*pool));
    if (pool != NULL) {
        pthread_mutex_init(&pool->mutex, NULL);
        tn__tls_cache_init(&pool->cache, on_warning, data);
    }
    return pool;
}

static void close_all(struct tn__connection *list)
{
    while (list != NULL) {
        struct tn__connection *connection = list;
        list = connection->next;
        tn__connection_close(connection);
    }
}

void tn__pool_close(struct tn__pool *pool)
{
    if (pool == NULL) {
        return;
    }
    while (pool->endpoints != NULL) {
        struct tn__pool_endpoint *endpoint = pool->endpoints;
        pool->endpoints = endpoint->next;
        tn_assert(endpoint->waiters == NULL);
        close_all(endpoint->attempts);
        close_all(endpoint->idle);
        if (endpoint->lookup != NULL) {
            tn__resolve_close(endpoint->lookup);
        }
        free(endpoint);
    }
    tn__tls_cache_close(&pool->cache);
    pthread_mutex_destroy(&pool->mutex);
    free(pool);
}

struct tn__pool_endpoint *tn__pool_find(struct tn__pool *pool, const struct tn__http *http)
{
    struct tn__pool_endpoint **link = &pool->endpoints;
    while (*link != NULL && (strcmp((*link)->text, http->endpoint) != 0 ||
                             (*link)->speaks_http2 != http->speaks_http2)) {
        link = &(*link)->next;
    }
    if (*link != NULL) {
        return *link;
    }
    struct tn__pool_endpoint *endpoint = *link = calloc(1, sizeof(*endpoint));
    if (endpoint == NULL) {
        return NULL;
    }
    memcpy(endpoint->text, http->endpoint, sizeof(http->endpoint));
    endpoint->speaks_http2 = http->speaks_http2;
    for (int i = 0; i < TN_POOL_CLASSES; i++) {
        endpoint->bounds[i].count_max =
            i < TN_RANK_ORDINARY ? TN_POOL_URGENT_IN_FLIGHT_MAX : TN_POOL_IN_FLIGHT_MAX;
        TAILQ_INIT(&endpoint->bounds[i].queue);
    }
    return endpoint;
}

void tn__pool_wake_first(const struct tn__pool_endpoint *endpoint,
                         const struct tn__pool_waiter *own)
{
    uint64_t woken[TN_RANKS] = {};
    for (const struct tn__pool_waiter *waiter = endpoint->waiters; waiter != NULL;
         waiter = waiter->next) {
        uint64_t queue = waiter->queued != 0 ? waiter->queued : UINT64_C(1) << 32;
        if (waiter != own && (woken[waiter->rank] & queue) == 0) {
            woken[waiter->rank] |= queue;
            tn__task_wake(waiter->task);
        }
    }
}

void tn__pool_wake(const struct tn__pool_endpoint *endpoint, const struct tn__pool_waiter *own)
{
    for (const struct tn__pool_waiter *waiter = endpoint->waiters; waiter != NULL;
         waiter = waiter->next) {
        if (waiter != own) {
            tn__task_wake(waiter->task);
        }
    }
}

/* ---- Closing --------------------------------------------------------------------------------- */

void tn__pool_discard(struct tn__pool *pool, struct tn__connection *connection)
{
    connection->next = pool->closing;
    pool->closing = connection;
}

static bool is_retired(const struct tn__pool *pool, const struct tn__connection *connection)
{
    return connection->session != NULL && connection->files_version < pool->files_version;
}

/* Invariant 2. */
static bool may_be_idle(const struct tn__pool *pool, const struct tn__connection *connection,
                        tn_time now)
{
    const struct tn__pool_endpoint *endpoint = connection->route.endpoint;
    uint32_t index = tn__pool_address_index(&connection->route);
    return index < endpoint->choice.count && !is_retired(pool, connection) &&
           connection->worked_at > endpoint->addresses[index].distrusted_at &&
           now < connection->worked_at + TN_POOL_IDLE_NS;
}

bool tn__pool_may_go_on(const struct tn__pool *pool, const struct tn__connection *connection,
                        tn_time now)
{
    tn_time life =
        connection->state == TN_CONNECTION_CONNECTING ? PARKED_CONNECT_NS : PARKED_HANDSHAKE_NS;
    return !is_retired(pool, connection) && now < connection->worked_at + life;
}

/* At TN_TIME_NEVER all have expired. */
static void sweep_endpoint(struct tn__pool *pool, struct tn__pool_endpoint *endpoint, tn_time now)
{
    for (struct tn__connection **link = &endpoint->idle; *link != NULL;) {
        struct tn__connection *connection = *link;
        if (may_be_idle(pool, connection, now)) {
            link = &connection->next;
        } else {
            *link = connection->next;
            pool->idle_count--;
            tn__pool_discard(pool, connection);
        }
    }
    for (struct tn__connection **link = &endpoint->attempts; *link != NULL;) {
        struct tn__connection *connection = *link;
        if (!connection->is_parked || tn__pool_may_go_on(pool, connection, now)) {
            link = &connection->next;
        } else {
            *link = connection->next;
            tn__pool_discard(pool, connection);
            tn__pool_wake_first(endpoint, NULL);
        }
    }
}

static void sweep(struct tn__pool *pool, tn_time now)
{
    for (struct tn__pool_endpoint *endpoint = pool->endpoints; endpoint != NULL;
         endpoint = endpoint->next) {
        sweep_endpoint(pool, endpoint, now);
    }
}

tn_time tn__pool_lock(struct tn__pool *pool)
{
    pthread_mutex_lock(&pool->mutex);
    tn_time now = tn__clock_now();
    uint64_t files_version = atomic_load(&pool->cache.version);
    if (now >= pool->swept_at + SWEEP_NS || files_version != pool->files_version) {
        pool->files_version = files_version;
        pool->swept_at = now;
        sweep(pool, now);
    }
    return now;
}

void tn__pool_unlock(struct tn__pool *pool)
{
    struct tn__connection *closing = pool->closing;
    pool->closing = NULL;
    pthread_mutex_unlock(&pool->mutex);
    close_all(closing);
}

void tn__pool_disconnect(struct tn__pool *pool)
{
    (void)tn__pool_lock(pool);
    sweep(pool, TN_TIME_NEVER);
    tn__pool_unlock(pool);
}

/* ---- Returns and faults ---------------------------------------------------------------------- */

void tn__pool_offer(struct tn__pool *pool, struct tn__connection *connection)
{
    struct tn__pool_endpoint *endpoint = connection->route.endpoint;
    tn_assert(connection->state == TN_CONNECTION_READY);
    if (!may_be_idle(pool, connection, tn__clock_now())) {
        tn__pool_discard(pool, connection);
        return;
    }
    tn__lock_endpoints_note(&endpoint->choice, tn__pool_address_index(&connection->route), false);
    connection->is_new = false;
    struct tn__pool_waiter *waiter = endpoint->waiters;
    while (waiter != NULL && (waiter->handed != NULL || !tn__pool_suits(connection, waiter))) {
        waiter = waiter->next;
    }
    if (waiter != NULL) {
        waiter->handed = connection;
        tn__task_wake(waiter->task);
    } else if (pool->idle_count < TN_POOL_IDLE_MAX) {
        connection->next = endpoint->idle;
        endpoint->idle = connection;
        pool->idle_count++;
    } else {
        tn__pool_discard(pool, connection);
    }
}

static void note_answer(struct tn__pool *pool, const struct tn__connection *connection)
{
    struct tn__pool_endpoint *endpoint = connection->route.endpoint;
    uint32_t index = tn__pool_address_index(&connection->route);
    if (connection->trip_ns != 0 && index < endpoint->choice.count) {
        tn_time *trip_ns = &endpoint->addresses[index].trip_ns;
        *trip_ns = *trip_ns == 0 ? connection->trip_ns : tn__smaller(*trip_ns, connection->trip_ns);
        pool->trip_ns = *trip_ns;
        endpoint->answered_at = tn__larger(endpoint->answered_at, connection->worked_at);
    }
}

bool tn__pool_has_answered(const struct tn__http *http, tn_time since)
{
    (void)tn__pool_lock(http->tls.pool);
    const struct tn__pool_endpoint *endpoint = tn__pool_find(http->tls.pool, http);
    bool has_answered = endpoint != NULL && endpoint->answered_at > since;
    tn__pool_unlock(http->tls.pool);
    return has_answered;
}

void tn__pool_note_adoption(const struct tn__http *http)
{
    http->connection->route.endpoint->adopted_at = tn__pool_lock(http->tls.pool);
    note_answer(http->tls.pool, http->connection);
    tn__pool_unlock(http->tls.pool);
}

bool tn__pool_has_answered_adoption(const struct tn__http *http, tn_time since)
{
    (void)tn__pool_lock(http->tls.pool);
    const struct tn__pool_endpoint *endpoint = tn__pool_find(http->tls.pool, http);
    bool has_answered = endpoint != nullptr && endpoint->adopted_at > since;
    tn__pool_unlock(http->tls.pool);
    return has_answered;
}

bool tn__pool_note_cancellation(const struct tn__http *http, tn_time since)
{
    tn_time now = tn__pool_lock(http->tls.pool);
    struct tn__pool_endpoint *endpoint = tn__pool_find(http->tls.pool, http);
    bool is_silent = false;
    if (endpoint != NULL) {
        if (endpoint->answered_at > endpoint->cancelled_at) {
            endpoint->unanswered_ns = 0;
        }
        since = tn__larger(since, tn__larger(endpoint->answered_at, endpoint->cancelled_at));
        endpoint->unanswered_ns += now - tn__smaller(since, now);
        endpoint->cancelled_at = now;
        is_silent = endpoint->unanswered_ns >= TN_POOL_UNANSWERED_NS;
    }
    tn__pool_unlock(http->tls.pool);
    return is_silent;
}

void tn__pool_return(struct tn__pool *pool, struct tn__connection *connection)
{
    (void)tn__pool_lock(pool);
    note_answer(pool, connection);
    tn__pool_offer(pool, connection);
    tn__pool_unlock(pool);
}

void tn__pool_distrust(struct tn__pool *pool, const struct tn__route *route,
                       enum tn__pool_fault fault)
{
    struct tn__pool_endpoint *endpoint = route->endpoint;
    tn_time now = tn__pool_lock(pool);
    uint32_t index = tn__pool_address_index(route);
    if (index < endpoint->choice.count) {
        endpoint->addresses[index].distrusted_at = now;
        if (fault == TN_POOL_TIMEOUT) {
            endpoint->addresses[index].timeout_at = now;
        }
        if (fault != TN_POOL_ENDED) {
            tn__lock_endpoints_leave(&endpoint->choice, index);
        }
        sweep_endpoint(pool, endpoint, now);
    }
    tn__pool_unlock(pool);
}

bool tn__pool_check_files(struct tn__http *http)
{
    return tn__tls_cache_refresh(&http->tls.pool->cache, http, 0);
}

/* ---- The choice of an endpoint --------------------------------------------------------------- */

struct tn__lock_endpoints tn__pool_choice(struct tn__pool *pool)
{
    (void)tn__pool_lock(pool);
    struct tn__lock_endpoints choice = pool->choice;
    tn__pool_unlock(pool);
    return choice;
}

void tn__pool_merge_choice(struct tn__pool *pool, const struct tn__lock_endpoints *before,
                           const struct tn__lock_endpoints *after)
{
    (void)tn__pool_lock(pool);
    tn__lock_endpoints_merge(&pool->choice, before, after);
    tn__pool_unlock(pool);
}
