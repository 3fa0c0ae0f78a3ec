/* The loop of a client: one thread that drives all tasks that go on by themselves (task.h). It has
 * one epoll object, one timer on CLOCK_BOOTTIME and one wake-up, from its start until its close.
 *
 *                       tn__loop_add()         an event, its time, or a wake
 *     OUTSIDE --------------------------> READY <--------------------------- WAITS
 *      |   ^                             ^    |                                ^
 *      v   | tn__loop_recall()           |    v                                |
 *     PARKED ----------------------------+   RUNS -----------------------------+
 *                 its time, or a wake         |             TN_PENDING
 *                                             v  a result
 *                                          OUTSIDE
 *
 * Invariants
 *   1  No step runs under the loop's mutex. So any thread may take that mutex under its own, and
 *      what only tasks in the loop use needs no mutex.
 *   2  A task that is not urgent runs only if no urgent one is ready. The loop looks for events and
 *      due times after each millisecond of work. So an urgent task waits for at most one step.
 *      A costly step of an urgent task lets other urgent ones go first, but at most 64 of them.
 *   3  A descriptor reports one event for each wait (EPOLLONESHOT). So a socket needs no removal
 *      before it is closed or passed to another thread, even if a child process has a copy. */
#ifndef TN_CLIENT_LOOP_H
#define TN_CLIENT_LOOP_H

#include "client/loop/task.h"

/* It has no thread and no descriptor yet. NULL: out of memory. */
struct tn__loop *tn__loop_open(void);

/* Start the thread, unless it runs. Returns 0, or the errno of what is lacking. */
[[nodiscard]] int tn__loop_start(struct tn__loop *loop);

/* End the thread. Tasks that are left get on_end() with TN_ERROR_CLOSED, before this function
 * returns. Only a task's on_end() may call it within the loop. NULL does nothing. */
void tn__loop_close(struct tn__loop *loop);

/* Let the task's loop, which must have started, drive it from now on. */
void tn__loop_add(struct tn__task *task);

/* The same, but its first step is at this time, or after a wake. The thread sleeps on until then,
 * so a task that is recalled before has cost no switch of threads. */
void tn__loop_park(struct tn__task *task, tn_time until);

/* Take back a task that is still parked. False: it has been woken, or is not in the loop. */
[[nodiscard]] bool tn__loop_recall(struct tn__task *task);

/* Wait for the result of a task that was added without on_end(). One thread may do that. */
[[nodiscard]] int tn__loop_await(struct tn__task *task);

/* Wake each task that is in the loop now. A signal handler may call this. */
void tn__loop_wake_all(struct tn__loop *loop);

struct tn__loop_signal {
    struct tn__loop_signal *next;
    struct tn__task *task;
};

/* Wake one task that is in the loop. A signal handler may call this, but only once for each
 * `signal`, which must last as long as the task. The task must not end before this has returned. */
void tn__loop_signal(struct tn__loop_signal *signal, struct tn__task *task);

/* The loop whose thread this is; NULL: it is another thread. */
struct tn__loop *tn__loop_of_thread(void);

/* For task.c. NULL does nothing. */
void tn__loop_lock(struct tn__loop *loop);
void tn__loop_unlock(struct tn__loop *loop);

#endif
