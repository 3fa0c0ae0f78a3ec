/* See node_thread_pool.h. */
#define _GNU_SOURCE
#include "node/group/node_thread_pool.h"

#include <stdlib.h>

#include <tenure/error.h>

#include "os/thread.h"

struct tn__pool_thread {
    struct tn__pool_thread *next;
    pthread_t thread;
};

void tn__crew_init(struct tn__crew *crew)
{
    *crew = (struct tn__crew){.mutex = PTHREAD_MUTEX_INITIALIZER};
}

int tn__crew_start(struct tn__crew *crew, void *(*run)(void *), void *argument)
{
    struct tn__pool_thread *made = malloc(sizeof(*made));
    if (made == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    pthread_mutex_lock(&crew->mutex);
    int error = crew->is_closed ? TN_ERROR_CLOSED : tn__thread_start(&made->thread, run, argument);
    if (error == TN_OK) {
        made->next = crew->first;
        crew->first = made;
    } else {
        free(made);
    }
    pthread_mutex_unlock(&crew->mutex);
    return error;
}

void tn__crew_join(struct tn__crew *crew)
{
    pthread_mutex_lock(&crew->mutex);
    struct tn__pool_thread *one = crew->first;
    crew->first = NULL;
    crew->is_closed = true;
    pthread_mutex_unlock(&crew->mutex);
    while (one != NULL) {
        struct tn__pool_thread *next = one->next;
        pthread_join(one->thread, NULL);
        free(one);
        one = next;
    }
}
