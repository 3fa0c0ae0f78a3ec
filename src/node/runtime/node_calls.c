/* Calls of other threads, carried out on the loop.
 *
 * A call lies on its caller's stack and is linked into a list under a mutex; the loop takes the
 * whole list, carries it out in order and tells each caller. So nothing is allocated, and what is
 * bounded is the number of callers that wait. On the loop itself a call is carried out directly.
 * The loop wakes a caller after it has unlocked the mutex, and the caller returns without it.
 *
 * A query is a call that only reads. Its caller may hold a mutex for which a callback waits, so it
 * must not wait for that callback. Before each callback the loop answers the waiting queries, and
 * lends its state: further callers run their queries themselves, under the mutex.
 *
 *   the loop's own --a callback begins, or its call has returned--> lent
 *   lent --the callback ends, or calls tn__node_call()--> the loop's own
 *
 * To reclaim its state, the loop clears `is_lent`, then locks the mutex. A caller locks the mutex,
 * then reads `is_lent`. So the loop waits for one query at most, however many threads poll. */
#define _GNU_SOURCE
#include "node/runtime/node_internal.h"

#include <stddef.h>

#include "common/base/assert.h"

/* Which node's loop this thread is; every other thread has NULL here. */
static _Thread_local struct tn_node *this_loop;

/* The node whose callbacks and state machines run on this thread. */
static _Thread_local const struct tn_node *serves;

void tn__node_calls_enter(struct tn_node *node)
{
    tn_assert(this_loop == NULL);
    this_loop = node;
    tn__node_serve(node);
}

void tn__node_serve(const struct tn_node *node)
{
    tn_assert(serves == NULL);
    serves = node;
}

bool tn__node_is_served_here(const struct tn_node *node)
{
    return serves == node;
}

struct tn_node *tn__node_of_loop(void)
{
    return this_loop;
}

bool tn__node_on_loop(const struct tn_node *node)
{
    return this_loop == node;
}

/* Under the mutex. After TN_OK the caller must wait for the result. */
static int enqueue(struct tn__node_calls *calls, struct tn__node_call *call, bool is_query,
                   bool must)
{
    if (calls->closed) {
        return TN_ERROR_CLOSED;
    }
    if (calls->count >= TN_CALLS_MAX && !must) {
        calls->refused += 1;
        return TN_ERROR_BUSY;
    }
    tn__completion_init(&call->finished);
    if (is_query) {
        call->next = calls->queries;
        calls->queries = call;
    } else {
        *(calls->last != NULL ? &calls->last->next : &calls->first) = call;
        calls->last = call;
    }
    calls->count += 1;
    uv_async_send(&calls->wake); /* under the mutex: the handle is there while not closed */
    return TN_OK;
}

static int await_result(struct tn__node_call *call)
{
    tn__completion_wait(&call->finished);
    return call->result;
}

int tn__node_call(struct tn_node *node, int (*function)(struct tn_node *node, void *argument),
                  void *argument, bool must)
{
    if (tn__node_on_loop(node)) {
        bool was_lent = tn__node_reclaim();
        int result = function(node, argument);
        if (was_lent) {
            (void)tn__node_lend();
        }
        return result;
    }
    if (this_loop != NULL && !must) {
        return TN_ERROR_WRONG_THREAD; /* two loops would wait for each other */
    }
    struct tn__node_call call = {.function = function, .argument = argument};
    pthread_mutex_lock(&node->calls.mutex);
    int error = enqueue(&node->calls, &call, false, must);
    pthread_mutex_unlock(&node->calls.mutex);
    return error == TN_OK ? await_result(&call) : error;
}

int tn__node_query(struct tn_node *node, int (*function)(struct tn_node *node, void *argument),
                   void *argument)
{
    if (this_loop != NULL) {
        return tn__node_call(node, function, argument, false);
    }
    struct tn__node_calls *calls = &node->calls;
    struct tn__node_call call = {.function = function, .argument = argument};
    pthread_mutex_lock(&calls->mutex);
    bool runs_here = atomic_load(&calls->is_lent) && !calls->closed;
    int result = runs_here ? function(node, argument) : enqueue(calls, &call, true, false);
    pthread_mutex_unlock(&calls->mutex);
    return runs_here || result != TN_OK ? result : await_result(&call);
}

/* Under the mutex. Returns the list of the answered queries, for wake_callers(). */
static struct tn__node_call *answer_queries(struct tn_node *node)
{
    struct tn__node_calls *calls = &node->calls;
    struct tn__node_call *answered = calls->queries;
    calls->queries = NULL;
    for (struct tn__node_call *call = answered; call != NULL; call = call->next) {
        call->result = calls->closed ? TN_ERROR_CLOSED : call->function(node, call->argument);
        calls->count -= 1;
    }
    return answered;
}

static void wake_callers(struct tn__node_call *call)
{
    while (call != NULL) {
        struct tn__node_call *next = call->next; /* the call is gone after the signal */
        tn__completion_signal(&call->finished);
        call = next;
    }
}

bool tn__node_lend(void)
{
    struct tn__node_calls *calls = &this_loop->calls;
    if (atomic_load(&calls->is_lent)) {
        return false;
    }
    pthread_mutex_lock(&calls->mutex);
    struct tn__node_call *answered = answer_queries(this_loop);
    atomic_store(&calls->is_lent, true);
    pthread_mutex_unlock(&calls->mutex);
    wake_callers(answered);
    return true;
}

bool tn__node_reclaim(void)
{
    struct tn__node_calls *calls = &this_loop->calls;
    if (!atomic_exchange(&calls->is_lent, false)) {
        return false;
    }
    pthread_mutex_lock(&calls->mutex); /* wait for the query that runs */
    pthread_mutex_unlock(&calls->mutex);
    return true;
}

/* Take the list, and answer each: by its function, or with CLOSED. */
static void answer_all(struct tn_node *node, bool carry_out)
{
    struct tn__node_calls *calls = &node->calls;
    pthread_mutex_lock(&calls->mutex);
    struct tn__node_call *call = calls->first;
    calls->first = NULL;
    calls->last = NULL;
    node->counters.requests_refused = calls->refused;
    struct tn__node_call *answered = answer_queries(node);
    pthread_mutex_unlock(&calls->mutex);
    wake_callers(answered);
    while (call != NULL) {
        struct tn__node_call *next = call->next; /* the call is gone after the signal */
        call->result = carry_out ? call->function(node, call->argument) : TN_ERROR_CLOSED;
        pthread_mutex_lock(&calls->mutex);
        calls->count -= 1;
        pthread_mutex_unlock(&calls->mutex);
        tn__completion_signal(&call->finished);
        call = next;
    }
}

void tn__node_calls_run(struct tn_node *node)
{
    node->has_called = true;
    answer_all(node, true);
}

void tn__node_calls_close(struct tn_node *node)
{
    pthread_mutex_lock(&node->calls.mutex);
    node->calls.closed = true;
    pthread_mutex_unlock(&node->calls.mutex);
    answer_all(node, false);
}

int tn__node_calls_init(struct tn_node *node)
{
    return pthread_mutex_init(&node->calls.mutex, NULL) == 0 ? 0 : TN_ERROR_NO_MEMORY;
}

void tn__node_calls_free(struct tn_node *node)
{
    tn_assert(node->calls.first == NULL && node->calls.queries == NULL);
    pthread_mutex_destroy(&node->calls.mutex);
}
