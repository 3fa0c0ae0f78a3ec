/* A completion: one thread waits, once, until another thread has finished its request.
 *
 *   tn__completion_init() --> pending --tn__completion_signal()--> done --> the wait returns
 *
 * The completion usually lies on the waiter's stack, in one struct with the request and its result.
 * The waiter sees all that the other thread has written before the signal.
 *
 * inv. 1: the signal is the last access of the signalling thread to that struct. The waiter may
 * return before tn__completion_signal() does.
 * inv. 2: only the signal ends the wait. A timeout or a stop of the node is a result like any
 * other, which the signalling thread delivers.
 *
 * It is a semaphore, because a condition variable locks its mutex again on wake-up: the woken
 * thread would go back to sleep until the waker has unlocked it. POSIX lets a semaphore be
 * destroyed once no thread is blocked on it. So the sem_post() of glibc and of musl read nothing
 * after they have raised the count. */
#ifndef TN_OS_COMPLETION_H
#define TN_OS_COMPLETION_H

#include <semaphore.h>

/* It holds no resources, so one that is never waited for needs no clean-up. */
struct tn__completion {
    sem_t done;
};

void tn__completion_init(struct tn__completion *completion);

/* Call it without a mutex that the waiter may need next. */
void tn__completion_signal(struct tn__completion *completion);

/* Neither a signal handler nor pthread_cancel() interrupts the wait. */
void tn__completion_wait(struct tn__completion *completion);

#endif
