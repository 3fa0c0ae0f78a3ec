/* Threads and signals; the header tells the rules. */
#define _GNU_SOURCE
#include "common/os/thread.h"

#include <errno.h>
#include <sched.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <tenure/error.h>

/* Raised for the thread that writes. */
static const int of_writes[] = {SIGXFSZ, SIGPIPE};

/* Raised by what a thread itself does wrong: the program may want to report them. */
static const int of_faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT};

int tn__thread_start(pthread_t *thread, void *(*run)(void *), void *argument)
{
    sigset_t blocked;
    sigset_t before;
    sigfillset(&blocked);
    for (size_t i = 0; i < sizeof(of_faults) / sizeof(of_faults[0]); i++) {
        sigdelset(&blocked, of_faults[i]);
    }
    pthread_sigmask(SIG_SETMASK, &blocked, &before); /* the new thread inherits it */
    int status = pthread_create(thread, NULL, run, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return status == 0 ? 0 : TN_ERROR_NO_MEMORY;
}

void tn__thread_name(const char *name)
{
    (void)pthread_setname_np(pthread_self(), name); /* else it keeps the name of its parent */
}

/* As the kernel has it: struct sched_attr. The C library has no function for it yet. */
struct attributes {
    uint32_t bytes;
    uint32_t policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t slice_ns;
    uint64_t deadline_ns;
    uint64_t period_ns;
};

#define SLICE_NS 100000U /* the shortest that the kernel allows */

void tn__thread_hurry(void)
{
    struct attributes attributes = {.bytes = sizeof(attributes)};
    if (syscall(SYS_sched_getattr, 0, &attributes, sizeof(attributes), 0) == 0 &&
        attributes.policy == SCHED_OTHER) { /* else an operator has chosen another one */
        attributes.slice_ns = SLICE_NS;
        (void)syscall(SYS_sched_setattr, 0, &attributes, 0); /* else it only wakes up later */
    }
}

int tn__worker_start(struct tn__worker *worker, void *(*run)(void *), void *argument)
{
    pthread_condattr_t attributes;
    if (pthread_condattr_init(&attributes) != 0) {
        return TN_ERROR_NO_MEMORY;
    }
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_mutex_init(&worker->mutex, NULL); /* these do not fail on Linux */
    pthread_cond_init(&worker->wanted, &attributes);
    pthread_condattr_destroy(&attributes);
    worker->stop = false;
    worker->running = tn__thread_start(&worker->thread, run, argument) == 0;
    return worker->running ? 0 : TN_ERROR_NO_MEMORY;
}

void tn__condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, tn_time when)
{
    if (when == TN_TIME_NEVER) {
        (void)pthread_cond_wait(condition, mutex);
        return;
    }
    struct timespec limit = {
        .tv_sec = (time_t)(when / TN_SECOND),
        .tv_nsec = (long)(when % TN_SECOND),
    };
    (void)pthread_cond_timedwait(condition, mutex, &limit);
}

void tn__worker_sleep(struct tn__worker *worker, tn_time when)
{
    tn__condition_wait(&worker->wanted, &worker->mutex, when);
}

void tn__worker_stop(struct tn__worker *worker)
{
    if (worker->running) {
        pthread_mutex_lock(&worker->mutex);
        worker->stop = true;
        pthread_cond_signal(&worker->wanted);
        pthread_mutex_unlock(&worker->mutex);
        pthread_join(worker->thread, NULL);
        worker->running = false;
    }
}

void tn__thread_hold_signals(struct tn__signals *signals)
{
    sigset_t held;
    sigemptyset(&held);
    for (size_t i = 0; i < sizeof(of_writes) / sizeof(of_writes[0]); i++) {
        sigaddset(&held, of_writes[i]);
    }
    pthread_sigmask(SIG_BLOCK, &held, &signals->mask);
    sigpending(&signals->pending);
}

void tn__thread_release_signals(const struct tn__signals *signals)
{
    const struct timespec at_once = {0};
    for (size_t i = 0; i < sizeof(of_writes) / sizeof(of_writes[0]); i++) {
        sigset_t one;
        sigemptyset(&one);
        sigaddset(&one, of_writes[i]);
        if (sigismember(&signals->pending, of_writes[i])) {
            continue; /* it is the program's */
        }
        while (sigtimedwait(&one, NULL, &at_once) < 0 && errno == EINTR) {
        }
    }
    pthread_sigmask(SIG_SETMASK, &signals->mask, NULL);
}
