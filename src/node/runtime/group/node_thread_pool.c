/* See node_thread_pool.h. */
#define _GNU_SOURCE
#include "node/runtime/group/node_thread_pool.h"

#include <stdlib.h>

#include <tenure/error.h>

#include "common/os/thread.h"

struct tn__pool_thread {
    struct tn__pool_thread *next;
    pthread_t thread;
};

void tn__crew_init(struct tn__crew *pool)
{
    *pool = (struct tn__crew){.mutex = PTHREAD_MUTEX_INITIALIZER};
}

int tn__crew_start(struct tn__crew *pool, void *(*run)(void *), void *argument)
{
    struct tn__pool_thread *made = malloc(sizeof(*made));
    if (made == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    pthread_mutex_lock(&pool->mutex);
    int error = pool->is_closed ? TN_ERROR_CLOSED : tn__thread_start(&made->thread, run, argument);
    if (error == TN_OK) {
        made->next = pool->first;
        pool->first = made;
    } else {
        free(made);
    }
    pthread_mutex_unlock(&pool->mutex);
    return error;
}

void tn__crew_join(struct tn__crew *pool)
{
    pthread_mutex_lock(&pool->mutex);
    struct tn__pool_thread *one = pool->first;
    pool->first = NULL;
    pool->is_closed = true;
    pthread_mutex_unlock(&pool->mutex);
    while (one != NULL) {
        struct tn__pool_thread *next = one->next;
        pthread_join(one->thread, NULL);
        free(one);
        one = next;
    }
}
