/* The wait for a connection: see pool.h.
 *
 * An ordinary request first goes on with the parked connections. Each request then takes an idle
 * one. If there is none, it drives the parked ones, and begins its *own* connection to the best
 * address. It goes on to the next address when that one fails or has used its share of the time,
 * and the first attempt goes on meanwhile.
 *
 * Only an own connection can make the request fail. A parked one may have ended long ago. */
#define _GNU_SOURCE
#include <poll.h>
#include <string.h>

#include "common/base/numbers.h"
#include "client/http/http_internal.h"
#include "client/http/pool_internal.h"
#include "common/os/clock.h"

/* The longest share of one address. */
#define ADDRESS_NS_MAX TN_SECOND

/* If all of the last addresses refuse, a running lookup gets this long to bring others. */
#define LOOKUP_NS (250 * TN_MILLISECOND)

/* For so long after a timeout, connections begin one after the other. */
#define SLOW_NS (2 * TN_SECOND)

/* A connection in progress is *young* for so long. Only young ones hold up others below
 * TN_POOL_ATTEMPTS_MAX: behind a load balancer, an older one may lead to a frozen member. */
#define STAGGER_NS (250 * TN_MILLISECOND)

/* About the processor time of a TLS handshake at one side. */
#define HANDSHAKE_NS (5 * TN_MILLISECOND)

/* ---- Connections in progress, under the mutex ------------------------------------------------ */

static void claim_parked(struct tn__borrower *borrower)
{
    for (struct tn__connection *connection = borrower->endpoint->attempts;
         connection != NULL && borrower->driven_count < TN_POOL_ATTEMPTS_MAX;
         connection = connection->next) {
        if (connection->is_parked) {
            connection->is_parked = false;
            borrower->driven[borrower->driven_count++] = connection;
        }
    }
}

static void end_attempt(const struct tn__borrower *borrower,
                        const struct tn__connection *connection)
{
    struct tn__connection **link = &borrower->endpoint->attempts;
    while (*link != connection) {
        link = &(*link)->next;
    }
    *link = connection->next;
    tn__pool_wake_first(borrower->endpoint, &borrower->waiter);
}

static void leave_address(const struct tn__connection *connection)
{
    struct tn__lock_endpoints *choice = &connection->route.endpoint->choice;
    uint32_t index = tn__pool_address_index(&connection->route);
    if (index < choice->count) {
        tn__lock_endpoints_leave(choice, index);
    }
}

/* Take the connections that are ready or have failed out of the progress. */
static void collect(struct tn__borrower *borrower, tn_time now)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < borrower->driven_count; i++) {
        struct tn__connection *connection = borrower->driven[i];
        uint32_t index = tn__pool_address_index(&connection->route);
        if (index < borrower->endpoint->choice.count) {
            tn_time *moved_at = &borrower->endpoint->addresses[index].moved_at;
            *moved_at = tn__larger(*moved_at, connection->worked_at);
        }
        if (connection->state < TN_CONNECTION_READY &&
            (connection->is_new || tn__pool_may_go_on(borrower->pool, connection, now))) {
            borrower->driven[kept++] = connection;
            continue;
        }
        end_attempt(borrower, connection);
        if (connection->state != TN_CONNECTION_READY) {
            if (connection->is_new) {
                leave_address(connection);
                borrower->next_address_at = 0;
            }
            tn__pool_discard(borrower->pool, connection);
            continue;
        }
        if (index < borrower->endpoint->choice.count) {
            tn_time *overtaken_at = &borrower->endpoint->addresses[index].overtaken_at;
            *overtaken_at = tn__larger(*overtaken_at, connection->begun_at);
        }
        if (borrower->result == NULL) {
            borrower->result = connection;
        } else {
            tn__pool_offer(borrower->pool, connection);
        }
    }
    borrower->driven_count = kept;
}

/* A connection that has stood still during the whole making of a later one is stuck, as at a frozen
 * member behind a load balancer. It must not count against the bound for long. */
static void park(struct tn__borrower *borrower, struct tn__connection *connection, bool is_late)
{
    const struct tn__pool_endpoint *endpoint = borrower->endpoint;
    const struct tn__connection *winner = borrower->result;
    uint32_t index = tn__pool_address_index(&connection->route);
    bool has_lost = winner != NULL && winner->is_new && connection->begun_at < winner->begun_at;
    if (connection->is_new && (is_late || has_lost)) {
        leave_address(connection);
    }
    if (index == endpoint->choice.count ||
        connection->worked_at < endpoint->addresses[index].overtaken_at) {
        end_attempt(borrower, connection);
        tn__pool_discard(borrower->pool, connection);
    } else {
        connection->is_new = false;
        connection->is_abandoned |= winner == NULL;
        connection->is_parked = true;
        tn__pool_wake_first(endpoint, &borrower->waiter);
    }
}

/* One handshake keeps the client busy, and one the server. Further ones are only of use while those
 * are on the network. An address that has not answered yet counts as near as the last one. */
static uint64_t useful_attempts_max(const struct tn__borrower *borrower,
                                    const struct tn__pool_address *target)
{
    tn_time trip_ns = target->trip_ns != 0 ? target->trip_ns : borrower->pool->trip_ns;
    return borrower->http->secure && trip_ns != 0 ? 2 + trip_ns / HANDSHAKE_NS
                                                  : TN_POOL_ATTEMPTS_MAX;
}

/* Many handshakes at once all end late, and the server lets each renewal wait behind all of them.
 * So an urgent request waits for those of its rank, unless they may hang at a frozen member behind
 * a load balancer: a later one is ready, or nothing has moved for a while. Their age does not show
 * that, because all are slow on a loaded machine. */
static bool may_begin_urgent(const struct tn__borrower *borrower,
                             const struct tn__pool_address *target, tn_time now)
{
    const struct tn__pool_waiter *waiter = &borrower->waiter;
    if (!borrower->http->secure || borrower->http->is_unbounded || waiter->task == NULL) {
        return true;
    }
    tn_time moved_at = waiter->rank == TN_RANK_RENEWAL /* a returned connection serves it, too */
                           ? tn__larger(target->moved_at, borrower->endpoint->answered_at)
                           : target->moved_at;
    uint32_t count = 0;
    for (const struct tn__connection *connection = borrower->endpoint->attempts; connection != NULL;
         connection = connection->next) {
        count += tn__socket_address_equals(&connection->route.address, &target->address) &&
                 connection->rank == waiter->rank && !connection->is_abandoned &&
                 connection->begun_at >= target->overtaken_at &&
                 now < tn__larger(connection->begun_at, moved_at) + STAGGER_NS;
    }
    /* Renewals share a few connections. Each adoption needs its own, so both sides must stay busy,
     * also while one of them waits for a processor. */
    return count <
           (waiter->rank == TN_RANK_RENEWAL ? 2 : 8) * useful_attempts_max(borrower, target);
}

/* Invariant 4. */
static bool may_begin(const struct tn__borrower *borrower, uint32_t index, tn_time now)
{
    const struct tn__pool_address *target = &borrower->endpoint->addresses[index];
    if (borrower->driven_count == TN_POOL_DRIVEN_MAX) {
        return false;
    }
    if (borrower->http->is_urgent) {
        return may_begin_urgent(borrower, target, now);
    }
    uint32_t count = 0;
    uint32_t young_count = 0;
    for (const struct tn__connection *connection = borrower->endpoint->attempts; connection != NULL;
         connection = connection->next) {
        if (tn__socket_address_equals(&connection->route.address, &target->address)) {
            count++;
            young_count += now < connection->begun_at + STAGGER_NS;
        }
    }
    bool is_slow = target->timeout_at != 0 && now < target->timeout_at + SLOW_NS;
    return count < TN_POOL_ATTEMPTS_MAX &&
           young_count < (is_slow ? 1 : useful_attempts_max(borrower, target));
}

static uint32_t count_addresses_left(const struct tn__borrower *borrower)
{
    return borrower->endpoint->choice.count - (uint32_t)__builtin_popcount(borrower->asked);
}

/* Give the next address its turn if that is due, and begin a connection if the bound permits. */
static int begin_own(struct tn__borrower *borrower, struct tn__task *task, tn_time now)
{
    struct tn__pool_endpoint *endpoint = borrower->endpoint;
    uint32_t left = count_addresses_left(borrower);
    if (left > 0 && now >= borrower->next_address_at) {
        borrower->waiter.queued = 1U << tn__lock_endpoints_best(&endpoint->choice, borrower->asked);
        borrower->asked |= borrower->waiter.queued;
        borrower->next_address_at =
            tn__smaller(tn__http_share(borrower->deadline, left), now + ADDRESS_NS_MAX);
    }
    if (borrower->waiter.queued == 0 ||
        !tn__tls_cache_is_fresh(&borrower->pool->cache, &borrower->files, borrower->http, task) ||
        !may_begin(borrower, (uint32_t)__builtin_ctz(borrower->waiter.queued), now)) {
        return TN_OK;
    }
    const struct tn__route route = {
        endpoint, endpoint->addresses[__builtin_ctz(borrower->waiter.queued)].address};
    struct tn__connection *connection = tn__connection_open(&route, now);
    if (connection == NULL) {
        return tn__http_fail_shortage(borrower->http);
    }
    connection->rank = borrower->waiter.rank;
    borrower->waiter.queued = 0;
    borrower->driven[borrower->driven_count++] = connection;
    connection->next = endpoint->attempts;
    endpoint->attempts = connection;
    return TN_OK;
}

/* ---- One turn, under the mutex --------------------------------------------------------------- */

/* A renewal prefers a connection that is for renewals already, so that these stay few. */
static struct tn__connection **find_idle(const struct tn__borrower *borrower)
{
    struct tn__connection **first = nullptr;
    for (struct tn__connection **link = &borrower->endpoint->idle; *link != nullptr;
         link = &(*link)->next) {
        if (tn__pool_suits(*link, &borrower->waiter)) {
            if (borrower->waiter.rank != TN_RANK_RENEWAL || (*link)->is_for_renewals) {
                return link;
            }
            first = first != nullptr ? first : link;
        }
    }
    return first;
}

static void take_ready(struct tn__borrower *borrower)
{
    if (borrower->result == NULL) {
        borrower->result = borrower->waiter.handed;
        borrower->waiter.handed = NULL;
    }
    struct tn__connection **idle = borrower->result == NULL ? find_idle(borrower) : nullptr;
    if (idle != nullptr) {
        borrower->result = *idle;
        *idle = (*idle)->next;
        borrower->pool->idle_count--;
    }
    if (borrower->result != NULL && borrower->waiter.rank == TN_RANK_RENEWAL) {
        borrower->result->is_for_renewals = true;
    }
}

/* Outside the loop, a wake-up needs a descriptor. An urgent request must not fail for lack of one,
 * so it does not join, and waits for no other handshake. */
static bool join_waiters(struct tn__borrower *borrower, struct tn__task *task)
{
    if (borrower->http->is_urgent && borrower->waiter.task == NULL && !tn__task_is_in_loop(task)) {
        return true;
    }
    if (borrower->waiter.task == NULL) {
        struct tn__pool_waiter **link = &borrower->endpoint->waiters;
        while (*link != NULL && (*link)->rank <= borrower->waiter.rank) {
            link = &(*link)->next;
        }
        borrower->waiter.next = *link;
        *link = &borrower->waiter;
    }
    borrower->waiter.task = task;
    return tn__task_expect_wake(task);
}

static bool has_own(const struct tn__borrower *borrower)
{
    bool has_one = borrower->waiter.queued != 0;
    for (uint32_t i = 0; i < borrower->driven_count; i++) {
        has_one = has_one || borrower->driven[i]->is_new;
    }
    return has_one;
}

/* No own connection is left, and no address. TN_OK: the lookup may still bring one. */
static int fail_or_await_lookup(struct tn__borrower *borrower, tn_time now)
{
    const struct tn__pool_endpoint *endpoint = borrower->endpoint;
    struct tn__http *http = borrower->http;
    if (endpoint->choice.count == 0) {
        return endpoint->lookup != NULL
                   ? TN_OK
                   : tn__http_fail(http, TN_ERROR_REFUSED, "the host %s is not known: %s",
                                   http->address.host, gai_strerror(endpoint->lookup_error));
    }
    borrower->wait_until = endpoint->lookup_begun_at + LOOKUP_NS;
    if (endpoint->lookup != NULL && now < borrower->wait_until &&
        borrower->wait_until < borrower->deadline) {
        return TN_OK;
    }
    return tn__http_fail(http, borrower->error, "%s", borrower->why);
}

/* Only the first waiter of an address's queue looks at the bound again and again. */
static bool leads_queue(const struct tn__borrower *borrower)
{
    const struct tn__pool_waiter *first = borrower->endpoint->waiters;
    while (first != NULL &&
           (first->queued != borrower->waiter.queued || first->rank != borrower->waiter.rank)) {
        first = first->next;
    }
    return borrower->waiter.queued != 0 &&
           (first == &borrower->waiter || borrower->waiter.task == NULL);
}

/* Decide what to wait for. An error ends the request. */
static int plan(struct tn__borrower *borrower, struct tn__task *task, tn_time now)
{
    struct tn__pool_endpoint *endpoint = borrower->endpoint;
    uint32_t former_queue = borrower->waiter.queued;
    tn__pool_take_lookup(endpoint);
    if (!tn__pool_look_up(endpoint, borrower->http, borrower->begun_at) ||
        !join_waiters(borrower, task)) {
        return tn__http_fail_shortage(borrower->http);
    }
    if (borrower->addresses_version != endpoint->addresses_version) {
        borrower->addresses_version = endpoint->addresses_version;
        borrower->asked = borrower->waiter.queued = 0;
        borrower->next_address_at = 0;
    }
    claim_parked(borrower);
    int error = begin_own(borrower, task, now);
    if (former_queue != 0 && former_queue != borrower->waiter.queued) {
        tn__pool_wake_first(endpoint, &borrower->waiter);
    }
    bool has_address_left = count_addresses_left(borrower) > 0;
    borrower->wait_until = has_address_left
                               ? tn__smaller(borrower->next_address_at, borrower->deadline)
                               : borrower->deadline;
    if (leads_queue(borrower)) { /* a connection in progress gets older, or expires */
        tn_time pause_ns = borrower->http->is_urgent ? STAGGER_NS / 8 : STAGGER_NS;
        borrower->wait_until = tn__smaller(borrower->wait_until, now + pause_ns);
    }
    if (error == TN_OK && !has_address_left && !has_own(borrower)) {
        error = fail_or_await_lookup(borrower, now);
    }
    if (error == TN_OK && endpoint->lookup != NULL) {
        borrower->lookup = tn__resolve_share(endpoint->lookup);
    }
    return error;
}

static void finish(struct tn__borrower *borrower, int error)
{
    struct tn__pool_waiter *waiter = &borrower->waiter;
    borrower->state = TN_BORROWER_STOPPED;
    tn__tls_cache_leave(&borrower->pool->cache, &borrower->files);
    if (waiter->task != NULL) {
        struct tn__pool_waiter **link = &borrower->endpoint->waiters;
        while (*link != waiter) {
            link = &(*link)->next;
        }
        *link = waiter->next;
        tn__pool_wake_first(borrower->endpoint, NULL);
    }
    for (uint32_t i = 0; i < borrower->driven_count; i++) {
        park(borrower, borrower->driven[i], error == TN_ERROR_TIMEOUT);
    }
    if (waiter->handed != NULL) {
        tn__pool_offer(borrower->pool, waiter->handed);
    }
    if (error != TN_OK && borrower->result != NULL) {
        tn__pool_offer(borrower->pool, borrower->result);
        borrower->result = NULL;
    }
}

/* An error has ended the wait, or is TN_OK. */
static int take_turn(struct tn__borrower *borrower, struct tn__task *task, int error, tn_time now)
{
    if (borrower->state == TN_BORROWER_BEGINS) {
        borrower->begun_at = borrower->files.since = now;
        borrower->endpoint = tn__pool_find(borrower->pool, borrower->http);
        if (borrower->endpoint == NULL) {
            return tn__http_fail_memory(borrower->http);
        }
        if (!borrower->http->is_urgent) {
            claim_parked(borrower);
        }
        if (borrower->driven_count > 0) {
            borrower->state = TN_BORROWER_TRIES_PARKED;
            return TN_PENDING;
        }
    }
    collect(borrower, now);
    if (error == TN_ERROR_TIMEOUT && borrower->state == TN_BORROWER_WAITS) {
        return borrower->endpoint->choice.count > 0
                   ? tn__http_fail_late(borrower->http)
                   : tn__http_fail(borrower->http, error, "no name server answers for the host %s",
                                   borrower->http->address.host);
    }
    if (error == TN_ERROR_CANCELLED) {
        return tn__http_fail_cancelled(borrower->http);
    }
    borrower->state = TN_BORROWER_WAITS;
    take_ready(borrower);
    if (borrower->result != NULL) {
        return TN_OK;
    }
    error = plan(borrower, task, now);
    return error == TN_OK ? TN_PENDING : error;
}

/* ---- Driving, without the mutex -------------------------------------------------------------- */

static void step(struct tn__borrower *borrower, struct tn__connection *connection, short events)
{
    if (!connection->is_new && (events & (POLLRDHUP | POLLHUP | POLLERR)) != 0) {
        connection->state = TN_CONNECTION_FAILED; /* its last step might succeed all the same */
        return;
    }
    int error = tn__connection_step(connection, borrower->http, &borrower->pool->cache);
    /* A certificate's fault says more than another address that refuses. */
    if (error != TN_OK && connection->is_new && borrower->error != TN_ERROR_TLS) {
        borrower->error = error;
        memcpy(borrower->why, borrower->http->why, sizeof(borrower->why));
    }
}

static short events_of(const struct tn__connection *connection)
{
    return (short)(connection->events | POLLRDHUP);
}

static void begin_wait(struct tn__borrower *borrower, struct tn__task *task)
{
    for (uint32_t i = 0; i < borrower->driven_count; i++) {
        struct tn__connection *connection = borrower->driven[i];
        if (connection->state == TN_CONNECTION_NEW) {
            step(borrower, connection, 0);
        }
        task->is_costly |=
            connection->state == TN_CONNECTION_HANDSHAKE && !borrower->http->is_unbounded;
        (void)(connection->state < TN_CONNECTION_READY
                   ? tn__task_want(task, connection->socket, events_of(connection))
                   : tn__task_yield(task));
    }
    if (borrower->lookup != NULL) {
        (void)tn__task_want(task, tn__resolve_descriptor(borrower->lookup), POLLIN);
    }
    (void)tn__task_limit(task, borrower->wait_until);
}

static void leave_lookup(struct tn__borrower *borrower)
{
    if (borrower->lookup != NULL) {
        tn__resolve_close(borrower->lookup);
        borrower->lookup = NULL;
    }
}

/* Step what is ready. Errors: TN_ERROR_CANCELLED, and TN_ERROR_TIMEOUT if no connection has moved
 * by the deadline. */
static int end_wait(struct tn__borrower *borrower, struct tn__task *task)
{
    leave_lookup(borrower);
    if (task->is_cancelled) {
        return TN_ERROR_CANCELLED;
    }
    bool is_late = tn__clock_now() >= borrower->deadline;
    bool has_moved = false;
    for (uint32_t i = 0; i < borrower->driven_count; i++) {
        struct tn__connection *connection = borrower->driven[i];
        if (connection->state >= TN_CONNECTION_READY) {
            has_moved = true;
            continue;
        }
        short events = is_late ? tn__http_probe(connection->socket, events_of(connection))
                               : tn__task_take_events(task, connection->socket);
        if (events != 0) {
            step(borrower, connection, events);
            has_moved = true;
        }
    }
    return is_late && !has_moved ? TN_ERROR_TIMEOUT : TN_OK;
}

void tn__borrower_start(struct tn__borrower *borrower, struct tn__http *http, tn_time deadline)
{
    *borrower = (struct tn__borrower){
        .state = TN_BORROWER_BEGINS,
        .http = http,
        .pool = http->tls.pool,
        .waiter = {.rank = tn__http_rank_of(http),
                   .is_for_stream = http->is_for_stream,
                   .takes_idle = !http->needs_new},
        .deadline = deadline,
        .error = TN_ERROR_REFUSED,
    };
}

int tn__borrower_step(struct tn__borrower *borrower, struct tn__task *task,
                      struct tn__connection **connection)
{
    struct tn__pool *pool = borrower->pool;
    int error = TN_OK;
    if (borrower->state != TN_BORROWER_BEGINS) {
        error = end_wait(borrower, task);
    } else if (task->is_cancelled) {
        return tn__http_fail_cancelled(borrower->http);
    } else if (borrower->http->secure && atomic_load(&pool->cache.version) != 0) {
        /* A change of the files retires the idle connections. */
        (void)tn__tls_cache_refresh(&pool->cache, borrower->http, TN_SECOND);
    }
    int status = take_turn(borrower, task, error, tn__pool_lock(pool));
    if (status != TN_PENDING) {
        finish(borrower, status);
    }
    tn__pool_unlock(pool);
    if (status == TN_PENDING) {
        begin_wait(borrower, task);
    }
    *connection = status == TN_OK ? borrower->result : NULL;
    return status;
}

void tn__borrower_stop(struct tn__borrower *borrower)
{
    if (borrower->state > TN_BORROWER_BEGINS) {
        leave_lookup(borrower);
        collect(borrower, tn__pool_lock(borrower->pool));
        finish(borrower, TN_ERROR_CANCELLED);
        tn__pool_unlock(borrower->pool);
    }
}
