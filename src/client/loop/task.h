/* Tasks: how the client waits. Nothing below this header blocks.
 *
 * A *machine* is a struct with a state and a *step* function. A step does what it can do now, and
 * returns its result, or TN_PENDING. Before TN_PENDING it tells its task what it waits for:
 * descriptors, a time, or a wake-up by another thread. A machine that contains others calls their
 * steps with the same task, so their waits add up.
 *
 * A *task* is an outermost machine: a call, a lock, a watch, a registration or a shared stream. Its
 * *driver* calls its step, waits, and calls the step again. There are two drivers:
 *
 *     tn__task_run()    the caller's thread, for a blocking call. It needs no other thread
 *     the loop          the client's one thread, for all that goes on by itself (loop.h)
 *
 * Rules for a step
 *   1  Each step names all its waits anew. The driver forgets them before the next step.
 *   2  A step may be called at any time, also if nothing has happened.
 *   3  A step takes a bounded time. Long work goes on after tn__task_yield().
 *   4  A step tries its descriptor before it reports a timeout, because the driver may be late. */
#ifndef TN_CLIENT_TASK_H
#define TN_CLIENT_TASK_H

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/queue.h>

#include <tenure/types.h>

#include "client/loop/timers.h"

/* The result of a step that has not ended. Errors are negative. */
constexpr int TN_PENDING = 1;

/* Of one wait. A request that connects to many addresses at once needs the most. */
constexpr uint32_t TN_TASK_DESCRIPTORS_MAX = 32;

struct tn__loop;
struct tn__task;

/* One of the tasks that wait for a descriptor in the loop. */
struct tn__interest {
    struct tn__interest *next;
    struct tn__task *task;
};

enum tn__task_place : uint8_t {
    TN_TASK_OUTSIDE, /* of the loop: it is new, has ended, or tn__task_run() drives it */
    TN_TASK_PARKED,  /* it waits for its first step, and tn__loop_recall() may take it back */
    TN_TASK_WAITS,
    TN_TASK_READY,
    TN_TASK_RUNS,
    TN_TASK_RUNS_AGAIN, /* it was woken during its step */
};

struct tn__task {
    int (*step)(struct tn__task *task);
    void *context;
    /* The loop calls this after the last step, and does not use the task afterwards. NULL: a thread
     * calls tn__loop_await(). */
    void (*on_end)(struct tn__task *task, int result);

    /* The driver clears this before each step. If the outermost step sets it, each machine that
     * would wait for the network or pause ends with TN_ERROR_CANCELLED instead. */
    bool is_cancelled;
    /* A held lock or a lease depends on the next step, so the loop prefers it. Only the
     * step changes this while the task is in the loop. */
    bool is_urgent;
    /* The driver clears this before each step. If a machine sets it, the next step needs much
     * processor time, as for a TLS handshake. The other urgent tasks then go first. */
    bool is_costly;

    /* The rest belongs to the drivers. The present wait, and the result of the last one: */
    bool expects_wake;
    tn_time until;
    uint32_t wanted_count;
    uint32_t found_count;
    struct pollfd wanted[TN_TASK_DESCRIPTORS_MAX + 1];
    struct pollfd found[TN_TASK_DESCRIPTORS_MAX];

    /* Under the loop's mutex. */
    struct tn__loop *loop; /* never changes; NULL: only tn__task_run() drives the task */
    enum tn__task_place place;
    int wake; /* a wake-up for tn__task_run(); -1: none */
    int result;
    pthread_cond_t *ended; /* of tn__loop_await(); NULL: no thread waits */
    struct tn__timer timer;
    TAILQ_ENTRY(tn__task) in_loop;
    TAILQ_ENTRY(tn__task) in_ready;
    struct tn__interest interests[TN_TASK_DESCRIPTORS_MAX];
};

/* `loop` may be NULL. The task has no resources between two drivers, so it needs no close. */
void tn__task_init(struct tn__task *task, struct tn__loop *loop, int (*step)(struct tn__task *),
                   void *context);

/* The end of a time limit that begins now. TN_TIME_NEVER stays. */
tn_time tn__deadline_in(tn_time limit_ns);

/* The time limit of a request that must end at `end`. It is never 0, which would allow a round. */
tn_time tn__time_until(tn_time end);

/* ---- Within a step --------------------------------------------------------------------------- */

/* Wait until a descriptor has these events of poll(). -1 is none. Returns TN_PENDING. */
int tn__task_want(struct tn__task *task, int descriptor, short events);

/* The events that the last wait has found at a descriptor, unless this step has asked for them, or
 * has wanted that descriptor again. So call tn__task_want() first for a descriptor that is new. */
short tn__task_take_events(struct tn__task *task, int descriptor);

/* A step must not wait for a descriptor that it has closed or passed on. So a machine that drops a
 * pending child takes back the waits that the step has named since a mark. */
struct tn__task_mark {
    uint32_t wanted_count;
    tn_time until;
};

static inline struct tn__task_mark tn__task_mark(const struct tn__task *task)
{
    return (struct tn__task_mark){task->wanted_count, task->until};
}

static inline void tn__task_rewind(struct tn__task *task, struct tn__task_mark mark)
{
    task->wanted_count = mark.wanted_count;
    task->until = mark.until;
}

/* Wait at most until this time, which may be TN_TIME_NEVER. Returns TN_PENDING. */
int tn__task_limit(struct tn__task *task, tn_time until);

/* Let other tasks run, and go on without a wait. Returns TN_PENDING. */
static inline int tn__task_yield(struct tn__task *task)
{
    return tn__task_limit(task, 0);
}

/* The machine of a pause. TN_OK: the time has come. Errors: TN_ERROR_CANCELLED. */
[[nodiscard]] int tn__task_pause(struct tn__task *task, tn_time until);

/* Set `is_cancelled` if the last wait has found this descriptor readable, or else want it. */
void tn__task_heed(struct tn__task *task, int descriptor);

/* Wait for tn__task_wake(). Outside the loop that takes a descriptor, until a step does not call
 * this function any more. False: see errno. A task in the loop can always be woken. */
[[nodiscard]] bool tn__task_expect_wake(struct tn__task *task);

/* Does the loop make this step? Only then may the step use what the loop's tasks share. */
bool tn__task_is_in_loop(const struct tn__task *task);

/* ---- From any thread ------------------------------------------------------------------------- */

/* Have the task's step called soon. The caller must keep the task from ending meanwhile, such as by
 * the mutex of the list in which the task has left its address. No signal handler may call this. */
void tn__task_wake(struct tn__task *task);

/* Drive a task that is outside the loop, on this thread, and return its result. */
[[nodiscard]] int tn__task_run(struct tn__task *task);

/* The same, but return TN_PENDING at `end`. Another driver must then go on with the task. */
[[nodiscard]] int tn__task_run_until(struct tn__task *task, tn_time end);

/* ---- For the drivers ------------------------------------------------------------------------- */

/* Keep the `revents` of the last wait for the step, and call it. */
[[nodiscard]] int tn__task_step(struct tn__task *task);

#endif
