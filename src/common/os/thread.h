/* Threads of the library, and signals, in a program that is not ours.
 *
 * The program's signal handlers are the program's: none is replaced, and none runs on a thread of
 * the library. A thread of the library has all signals blocked but those of its own faults.
 *
 * Some signals are raised for the thread that makes a system call: SIGXFSZ by a write beyond the
 * limit for the size of files (ulimit -f), SIGPIPE by a write to a closed connection. Where the
 * library writes on a thread of the program, these two are held back for that long: the call
 * returns an error instead. */
#ifndef TN_OS_THREAD_H
#define TN_OS_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>

#include <tenure/types.h>

/* As pthread_create(), without attributes. Returns 0 or TN_ERROR_NO_MEMORY. */
int tn__thread_start(pthread_t *thread, void *(*run)(void *), void *argument);

/* Name the calling thread, for top(1) and debuggers: "tn-" and its job, at most 15 bytes. */
void tn__thread_name(const char *name);

/* Have the kernel run the calling thread soon after each wake-up, also while other programs use all
 * processors. The thread gets no more time than before, but in shorter slices. So do the threads
 * that it starts, also those of the kernel that write for its ring. This needs Linux 6.12, and does
 * nothing on older ones. */
void tn__thread_hurry(void);

/* A thread that sleeps until it has work. Its mutex guards what other threads leave for it, and
 * `stop`. Mutex and condition hold no resources on Linux, so they are never destroyed: other
 * threads may lock the mutex after the end. */
struct tn__worker {
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t wanted; /* signalled when there is work, or `stop` is set */
    bool running;          /* the thread was started, and not joined yet */
    bool stop;             /* the thread is to return */
};

/* Returns 0 or TN_ERROR_NO_MEMORY. */
int tn__worker_start(struct tn__worker *worker, void *(*run)(void *), void *argument);
/* Under the mutex: sleep until `wanted` is signalled, at most until `when` (tn__clock_awake();
 * TN_TIME_NEVER: no limit). */
void tn__worker_sleep(struct tn__worker *worker, tn_time when);
/* The same for a worker's condition and another mutex. */
void tn__condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, tn_time when);
/* Set `stop` and join the thread, if it was started. */
void tn__worker_stop(struct tn__worker *worker);

struct tn__signals {
    sigset_t mask;    /* of the thread, before */
    sigset_t pending; /* then already */
};

/* Between the two calls, on one thread, a write raises no signal. */
void tn__thread_hold_signals(struct tn__signals *signals);
void tn__thread_release_signals(const struct tn__signals *signals);

#endif
