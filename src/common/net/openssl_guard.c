/* See openssl_guard.h. */
#define _GNU_SOURCE
#include "common/net/openssl_guard.h"

#include <errno.h>
#include <pthread.h>
#include <stdbool.h>

#include <openssl/crypto.h>

#include "common/base/assert.h"

/* Threads in OpenSSL are its readers, and fork() is its writer, which goes before new readers. */
static pthread_rwlock_t guard = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
static _Thread_local unsigned depth;

static pthread_key_t thread_end;
static bool has_thread_end;

static void before_fork(void)
{
    pthread_rwlock_wrlock(&guard);
}

static void in_parent(void)
{
    pthread_rwlock_unlock(&guard);
}

/* The child's thread has another id, so it can't unlock the guard. */
static void in_child(void)
{
    guard = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
}

/* OpenSSL takes a global lock to free the state of a thread that ends. Its own destructor would do
 * that outside the guard. This one runs first, because its key is older. */
static void at_thread_end(void *unused)
{
    (void)unused;
    pthread_rwlock_rdlock(&guard);
    OPENSSL_thread_stop();
    pthread_rwlock_unlock(&guard);
}

/* A failure of OpenSSL's initialization makes its next call fail, which reports it. */
static void prepare(void)
{
    static bool has_handlers; /* a child repeats this function if its fork() has interrupted it */
    if (!has_handlers) {
        has_handlers = true;
        has_thread_end = pthread_key_create(&thread_end, at_thread_end) == 0;
        int error = pthread_atfork(before_fork, in_parent, in_child);
        tn_assert(error == 0);
    }
    pthread_rwlock_rdlock(&guard);
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    pthread_rwlock_unlock(&guard);
}

void tn__openssl_enter(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (depth++ > 0) {
        return;
    }
    int kept = errno;
    pthread_once(&once, prepare);
    if (has_thread_end) {
        (void)pthread_setspecific(thread_end, &thread_end); /* else OpenSSL's destructor does it */
    }
    pthread_rwlock_rdlock(&guard);
    errno = kept;
}

void tn__openssl_leave(void)
{
    tn_assert(depth > 0);
    if (--depth == 0) {
        pthread_rwlock_unlock(&guard);
    }
}
