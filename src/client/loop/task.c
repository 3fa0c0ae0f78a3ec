/* The waits of a task, and the driver of blocking calls: see task.h. */
#include "client/loop/task.h"

#include <stddef.h>
#include <string.h>

#include <tenure/error.h>

#include "client/loop/loop.h"
#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/os/clock.h"
#include "common/os/wake.h"

constexpr tn_time POLL_MS_MAX = 3600000;

void tn__task_init(struct tn__task *task, struct tn__loop *loop, int (*step)(struct tn__task *),
                   void *context)
{
    /* A blocking call is short, so it does not clear the arrays. */
    memset(task, 0, offsetof(struct tn__task, wanted));
    task->step = step;
    task->context = context;
    task->loop = loop;
    task->place = TN_TASK_OUTSIDE;
    task->wake = -1;
    task->ended = nullptr;
    task->timer = (struct tn__timer){};
}

tn_time tn__deadline_in(tn_time limit_ns)
{
    return tn__time_after(tn__clock_now(), limit_ns);
}

tn_time tn__time_until(tn_time end)
{
    tn_time now = tn__clock_now();
    return end == TN_TIME_NEVER ? TN_TIME_NEVER : end > now ? end - now : 1;
}

/* ---- Within a step --------------------------------------------------------------------------- */

short tn__task_take_events(struct tn__task *task, int descriptor)
{
    for (uint32_t i = 0; i < task->found_count; i++) {
        if (task->found[i].fd == descriptor) {
            short events = task->found[i].revents;
            task->found[i] = task->found[--task->found_count];
            return events;
        }
    }
    return 0;
}

int tn__task_want(struct tn__task *task, int descriptor, short events)
{
    if (descriptor < 0) {
        return TN_PENDING;
    }
    (void)tn__task_take_events(task, descriptor);
    uint32_t index = 0;
    while (index < task->wanted_count && task->wanted[index].fd != descriptor) {
        index++;
    }
    if (index == task->wanted_count) {
        tn_assert(index < TN_TASK_DESCRIPTORS_MAX);
        task->wanted[task->wanted_count++] = (struct pollfd){.fd = descriptor};
    }
    task->wanted[index].events = (short)(task->wanted[index].events | events);
    return TN_PENDING;
}

int tn__task_limit(struct tn__task *task, tn_time until)
{
    task->until = tn__smaller(task->until, until);
    return TN_PENDING;
}

int tn__task_pause(struct tn__task *task, tn_time until)
{
    return task->is_cancelled         ? TN_ERROR_CANCELLED
           : tn__clock_now() >= until ? TN_OK
                                      : tn__task_limit(task, until);
}

void tn__task_heed(struct tn__task *task, int descriptor)
{
    task->is_cancelled |= tn__task_take_events(task, descriptor) != 0;
    (void)tn__task_want(task, descriptor, POLLIN);
}

bool tn__task_is_in_loop(const struct tn__task *task)
{
    return task->loop != nullptr && task->loop == tn__loop_of_thread();
}

/* Only the driver changes `wake`, so it reads that without the mutex. */
static void set_wake(struct tn__task *task, int wake)
{
    int former = task->wake;
    tn__loop_lock(task->loop);
    task->wake = wake;
    tn__loop_unlock(task->loop);
    tn__wake_close(former);
}

bool tn__task_expect_wake(struct tn__task *task)
{
    if (tn__task_is_in_loop(task)) {
        return true;
    }
    if (task->wake < 0) {
        set_wake(task, tn__wake_open());
    }
    task->expects_wake = task->wake >= 0;
    return task->expects_wake;
}

/* ---- Drivers --------------------------------------------------------------------------------- */

int tn__task_step(struct tn__task *task)
{
    task->found_count = 0;
    for (uint32_t i = 0; i < task->wanted_count; i++) {
        if (task->wanted[i].revents != 0) {
            task->found[task->found_count++] = task->wanted[i];
        }
    }
    task->wanted_count = 0;
    task->until = TN_TIME_NEVER;
    task->is_cancelled = task->is_costly = task->expects_wake = false;
    return task->step(task);
}

/* If poll() fails, as for a signal or for lack of memory, the step tries its descriptors. */
static void await_wanted(struct tn__task *task, tn_time until)
{
    struct pollfd *wake = &task->wanted[task->wanted_count];
    tn_time left_ns = until - tn__smaller(until, tn__clock_now());
    tn_time left_ms = left_ns / TN_MILLISECOND + (left_ns % TN_MILLISECOND != 0);
    *wake = (struct pollfd){.fd = task->wake, .events = POLLIN};
    if (poll(task->wanted, task->wanted_count + (task->wake >= 0),
             (int)tn__smaller(left_ms, POLL_MS_MAX)) > 0 &&
        wake->revents != 0) {
        tn__wake_clear(task->wake);
    }
}

int tn__task_run_until(struct tn__task *task, tn_time end)
{
    task->wanted_count = 0;
    for (;;) {
        int result = tn__task_step(task);
        if (task->wake >= 0 && (result != TN_PENDING || !task->expects_wake)) {
            set_wake(task, -1);
        }
        if (result != TN_PENDING || (end != TN_TIME_NEVER && tn__clock_now() >= end)) {
            return result;
        }
        await_wanted(task, tn__smaller(task->until, end));
    }
}

int tn__task_run(struct tn__task *task)
{
    return tn__task_run_until(task, TN_TIME_NEVER);
}
