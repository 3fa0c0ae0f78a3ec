/* The bounds on the requests in flight: see pool.h. Each change wakes one task at most, and takes a
 * constant time, except that an adoption searches its place in the queue.
 *
 * A place is not handed over: the first waiter takes it in its next step. By then the last request
 * has returned its connection, or has taken the place again for the request after its probe. */
#include "client/http/http_internal.h"
#include "client/http/pool_internal.h"
#include "common/os/clock.h"

static int class_of(const struct tn__http *http)
{
    return http->is_unbounded ? TN_POOL_UNBOUNDED : tn__http_rank_of(http);
}

static void wake_next(const struct tn__pool_bound *bound)
{
    if (bound->count < bound->count_max && !TAILQ_EMPTY(&bound->queue)) {
        tn__task_wake(TAILQ_FIRST(&bound->queue)->task);
    }
}

static void join_queue(struct tn__pool_ticket *ticket, tn_time needed_by)
{
    struct tn__pool_bound *bound = ticket->bound;
    struct tn__pool_ticket *before = TAILQ_LAST(&bound->queue, tn__pool_tickets);
    while (before != nullptr && before->needed_by > needed_by) {
        before = TAILQ_PREV(before, tn__pool_tickets, in_queue);
    }
    ticket->needed_by = needed_by;
    ticket->queued_at = tn__clock_now();
    if (before != nullptr) {
        TAILQ_INSERT_AFTER(&bound->queue, before, ticket, in_queue);
    } else {
        TAILQ_INSERT_HEAD(&bound->queue, ticket, in_queue);
    }
}

static void leave_queue(struct tn__pool_ticket *ticket)
{
    TAILQ_REMOVE(&ticket->bound->queue, ticket, in_queue);
    ticket->task = nullptr;
    ticket->admitted_at = tn__clock_now();
    ticket->waited_ns += ticket->admitted_at - ticket->queued_at;
}

static void leave(struct tn__pool_ticket *ticket)
{
    struct tn__pool_bound *bound = ticket->bound;
    bool frees_next = ticket->task == nullptr || ticket == TAILQ_FIRST(&bound->queue);
    if (ticket->task != nullptr) {
        leave_queue(ticket);
    } else {
        bound->count--;
    }
    ticket->bound = nullptr;
    if (frees_next) {
        wake_next(bound);
    }
}

static int enter(struct tn__pool_ticket *ticket, struct tn__http *http, struct tn__task *task,
                 tn_time deadline)
{
    struct tn__pool_bound *bound = ticket->bound;
    bool has_waited = ticket->task != nullptr;
    const struct tn__pool_ticket *first = TAILQ_FIRST(&bound->queue);
    bool is_first =
        has_waited ? first == ticket : first == nullptr || http->needed_by < first->needed_by;
    bool may_enter = http->connection != nullptr || (is_first && bound->count < bound->count_max);
    if (!has_waited && may_enter) {
        bound->count++;
        return TN_OK;
    }
    if (!has_waited) {
        join_queue(ticket, http->needed_by);
    }
    ticket->task = task;
    /* A request without time is not sent, because its outcome would be unknown. */
    int error = task->is_cancelled                          ? tn__http_fail_cancelled(http)
                : has_waited && tn__clock_now() >= deadline ? tn__http_fail_late(http)
                : !may_enter && !tn__task_expect_wake(task) ? tn__http_fail_shortage(http)
                                                            : TN_OK;
    if (error != TN_OK) {
        leave(ticket);
        return error;
    }
    if (!may_enter) {
        return tn__task_limit(task, deadline);
    }
    leave_queue(ticket);
    bound->count++;
    wake_next(bound);
    return TN_OK;
}

int tn__pool_step_enter(struct tn__pool_ticket *ticket, struct tn__http *http,
                        struct tn__task *task, tn_time deadline)
{
    struct tn__pool *pool = http->tls.pool;
    bool is_in_flight = ticket->bound != nullptr && ticket->task == nullptr;
    if (is_in_flight || (http->is_unbounded && http->is_urgent)) {
        return TN_OK;
    }
    pthread_mutex_lock(&pool->mutex);
    if (ticket->bound == nullptr) {
        struct tn__pool_endpoint *endpoint = tn__pool_find(pool, http);
        ticket->bound = endpoint != nullptr ? &endpoint->bounds[class_of(http)] : nullptr;
    }
    int status =
        ticket->bound != nullptr ? enter(ticket, http, task, deadline) : tn__http_fail_memory(http);
    pthread_mutex_unlock(&pool->mutex);
    return status;
}

void tn__pool_leave(struct tn__pool *pool, struct tn__pool_ticket *ticket)
{
    if (ticket->bound != nullptr) {
        pthread_mutex_lock(&pool->mutex);
        leave(ticket);
        pthread_mutex_unlock(&pool->mutex);
    }
}
