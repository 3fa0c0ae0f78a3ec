/* See lookup.h. */
#define _GNU_SOURCE
#include "node/net/lookup.h"

#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "common/base/assert.h"

/* In the whole process, as a thread may outlive its node. */
#define THREADS_MAX 1024U
static _Atomic uint32_t threads_count;

struct tn__lookup {
    struct tn__address address;
    struct addrinfo hints;
    tn__on_lookup *on_end;
    void *owner;
    _Atomic uint32_t references; /* the thread and the handle */
    uv_async_t ended;
    pthread_mutex_t mutex; /* guards the fields below */
    bool is_closing;       /* the thread must not use `ended`, whose loop may be gone */
    int status;            /* of getaddrinfo() */
    struct addrinfo *list;
};

static void release(struct tn__lookup *lookup)
{
    if (atomic_fetch_sub(&lookup->references, 1) != 1) {
        return;
    }
    if (lookup->list != NULL) {
        freeaddrinfo(lookup->list);
    }
    pthread_mutex_destroy(&lookup->mutex);
    free(lookup);
}

static void *run(void *argument)
{
    struct tn__lookup *lookup = argument;
    struct addrinfo *list = NULL;
    (void)pthread_setname_np(pthread_self(), "tn-resolver"); /* fails only for a long name */
    int status = getaddrinfo(lookup->address.host, lookup->address.port, &lookup->hints, &list);
    pthread_mutex_lock(&lookup->mutex);
    lookup->status = status;
    lookup->list = status == 0 ? list : NULL;
    if (!lookup->is_closing) {
        uv_async_send(&lookup->ended);
    }
    pthread_mutex_unlock(&lookup->mutex);
    release(lookup);
    atomic_fetch_sub(&threads_count, 1);
    return NULL;
}

static void on_closed(uv_handle_t *ended)
{
    release(ended->data);
}

void tn__lookup_cancel(struct tn__lookup *lookup)
{
    pthread_mutex_lock(&lookup->mutex);
    lookup->is_closing = true;
    pthread_mutex_unlock(&lookup->mutex);
    uv_close((uv_handle_t *)&lookup->ended, on_closed);
}

static void on_ended(uv_async_t *ended)
{
    struct tn__lookup *lookup = ended->data;
    tn__lookup_cancel(lookup); /* it takes the mutex, after which the result is final */
    lookup->on_end(lookup->owner, lookup->list,
                   lookup->status != 0 ? gai_strerror(lookup->status) : NULL);
}

static bool start_thread(struct tn__lookup *lookup)
{
    pthread_t thread;
    if (atomic_fetch_add(&threads_count, 1) >= THREADS_MAX ||
        pthread_create(&thread, NULL, run, lookup) != 0) {
        atomic_fetch_sub(&threads_count, 1);
        return false;
    }
    (void)pthread_detach(thread); /* fails only for a thread that is detached */
    return true;
}

struct tn__lookup *tn__lookup_start(uv_loop_t *loop, const struct tn__address *address,
                                    const struct addrinfo *hints, tn__on_lookup *on_end,
                                    void *owner, const char **failure)
{
    struct tn__lookup *lookup = malloc(sizeof(*lookup));
    if (lookup == NULL) {
        *failure = "out of memory";
        return NULL;
    }
    *lookup = (struct tn__lookup){
        .address = *address, .hints = *hints, .on_end = on_end, .owner = owner, .references = 2};
    pthread_mutex_init(&lookup->mutex, NULL);
    int status = uv_async_init(loop, &lookup->ended, on_ended);
    tn_assert(status == 0); /* uv_loop_init() has made the descriptor that it needs */
    lookup->ended.data = lookup;
    if (!start_thread(lookup)) {
        *failure = "no thread can be started for the lookup";
        atomic_store(&lookup->references, 1);
        tn__lookup_cancel(lookup);
        return NULL;
    }
    return lookup;
}
