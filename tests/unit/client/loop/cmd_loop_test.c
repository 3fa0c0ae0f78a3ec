/* The timers, the driver of blocking calls and the loop, with real descriptors and threads. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

#include <tenure/error.h>

#include "client/loop/loop.h"
#include "common/os/clock.h"
#include "common/os/wake.h"

constexpr int DONE = -1000;
constexpr tn_time HOUR = 3600 * TN_SECOND;

/* A task that waits for whatever its fields name. */
struct waiter {
    struct tn__task task;
    int socket;         /* it ends when this is readable; -1: none */
    tn_time until;      /* or at this time */
    atomic_bool is_due; /* or after this is set */
    bool yields;
    atomic_int steps_count;
    atomic_int place; /* in the order of ends */
    atomic_int result;
    atomic_bool was_in_loop;
};

static struct tn__loop *loop;
static atomic_int ends_count;

static int step_waiter(struct tn__task *task)
{
    struct waiter *waiter = task->context;
    waiter->was_in_loop = tn__task_is_in_loop(task);
    bool expects_wake = tn__task_expect_wake(task);
    bool is_due = waiter->is_due;
    waiter->steps_count++;
    if (!expects_wake || is_due || tn__task_take_events(task, waiter->socket) != 0 ||
        tn__task_pause(task, waiter->until) == TN_OK) {
        waiter->place = ++ends_count;
        return DONE;
    }
    return waiter->yields ? tn__task_yield(task) : tn__task_want(task, waiter->socket, POLLIN);
}

static void note_end(struct tn__task *task, int result)
{
    ((struct waiter *)task->context)->result = result;
}

static void init_waiter(struct waiter *waiter, int socket, tn_time until)
{
    *waiter = (struct waiter){.socket = socket, .until = until};
    tn__task_init(&waiter->task, loop, step_waiter, waiter);
}

static void await_count(const atomic_int *count, int wanted)
{
    for (tn_time end = tn__clock_now() + 60 * TN_SECOND; *count < wanted; (void)sched_yield()) {
        assert_true(tn__clock_now() < end);
    }
}

/* When this returns, the loop has looked for events, and has run all tasks that were ready. */
static void await_turn(void)
{
    struct waiter waiter;
    init_waiter(&waiter, -1, tn__clock_now() + 2 * TN_MILLISECOND);
    waiter.yields = true;
    tn__loop_add(&waiter.task);
    await_count(&waiter.steps_count, 1);
    assert_int_equal(tn__loop_await(&waiter.task), DONE);
}

static int count_descriptors(void)
{
    int count = 0;
    DIR *folder = opendir("/proc/self/fd");
    assert_non_null(folder);
    while (readdir(folder) != nullptr) {
        count++;
    }
    assert_int_equal(closedir(folder), 0);
    return count;
}

static int descriptors_count;

static int open_loop(void **)
{
    descriptors_count = count_descriptors();
    ends_count = 0;
    loop = tn__loop_open();
    assert_int_equal(count_descriptors(), descriptors_count);
    return tn__loop_start(loop);
}

static int close_loop(void **)
{
    tn__loop_close(loop);
    return count_descriptors() - descriptors_count;
}

static void timers_yield_the_earliest_after_any_changes(void **)
{
    enum { COUNT = 50 };
    struct tn__timer all[COUNT] = {};
    struct tn__timers timers = {};
    unsigned short seed[3] = {1, 2, 3};
    for (int round = 0; round < 20000; round++) {
        long random = nrand48(seed);
        struct tn__timer *timer =
            random % 4 == 0 && timers.first != nullptr ? timers.first : &all[random / 4 % COUNT];
        tn__timers_set(&timers, timer, random % 3 == 0 ? TN_TIME_NEVER : (tn_time)(random % 997));
        tn_time earliest = TN_TIME_NEVER;
        for (int i = 0; i < COUNT; i++) {
            earliest = all[i].link != nullptr && all[i].at < earliest ? all[i].at : earliest;
        }
        assert_int_equal(tn__timers_next(&timers), earliest);
    }
}

static void a_task_ends_at_its_time_with_either_driver(void **)
{
    struct waiter late;
    struct waiter waiter;
    init_waiter(&late, -1, tn__clock_now() + HOUR);
    late.task.on_end = note_end;
    tn__loop_add(&late.task);
    for (int is_in_loop = 0; is_in_loop < 2; is_in_loop++) {
        init_waiter(&waiter, -1, tn__clock_now() + 5 * TN_MILLISECOND);
        if (is_in_loop) {
            tn__loop_add(&waiter.task);
        }
        assert_int_equal(is_in_loop ? tn__loop_await(&waiter.task) : tn__task_run(&waiter.task),
                         DONE);
        assert_true(tn__clock_now() >= waiter.until);
        assert_int_equal(waiter.was_in_loop, is_in_loop);
    }
    tn__loop_close(loop);
    loop = nullptr;
    assert_int_equal(late.result, TN_ERROR_CLOSED);
    assert_int_equal(late.steps_count, 1);
}

static void one_descriptor_wakes_each_task_that_wants_it(void **)
{
    int wake = tn__wake_open();
    struct waiter waiters[3];
    for (int i = 0; i < 3; i++) {
        init_waiter(&waiters[i], wake, TN_TIME_NEVER);
        tn__loop_add(&waiters[i].task);
        await_count(&waiters[i].steps_count, 1);
    }
    waiters[1].is_due = true;
    tn__task_wake(&waiters[1].task);
    assert_int_equal(tn__loop_await(&waiters[1].task), DONE);
    tn__wake_set(wake);
    assert_int_equal(tn__loop_await(&waiters[0].task), DONE);
    assert_int_equal(tn__loop_await(&waiters[2].task), DONE);
    tn__wake_close(wake);
}

/* The copy stands for that of a child process. */
static void a_closed_socket_with_a_copy_wakes_no_later_task(void **)
{
    int former = tn__wake_open();
    int copy = dup(former);
    struct waiter waiter;
    init_waiter(&waiter, former, TN_TIME_NEVER);
    tn__loop_add(&waiter.task);
    await_count(&waiter.steps_count, 1);
    waiter.is_due = true;
    tn__task_wake(&waiter.task);
    assert_int_equal(tn__loop_await(&waiter.task), DONE);
    tn__wake_close(former);

    int later = tn__wake_open();
    assert_int_equal(later, former);
    init_waiter(&waiter, later, TN_TIME_NEVER);
    tn__loop_add(&waiter.task);
    await_turn();
    tn__wake_set(copy);
    await_turn();
    assert_int_equal(waiter.steps_count, 1);
    tn__wake_set(later);
    assert_int_equal(tn__loop_await(&waiter.task), DONE);
    tn__wake_close(later);
    tn__wake_close(copy);
}

static void a_parked_task_can_be_recalled_until_its_first_step(void **)
{
    struct waiter waiter;
    init_waiter(&waiter, -1, TN_TIME_NEVER);
    tn__loop_park(&waiter.task, tn__clock_now() + HOUR);
    await_turn();
    assert_true(tn__loop_recall(&waiter.task));
    assert_int_equal(waiter.steps_count, 0);
    tn__loop_park(&waiter.task, tn__clock_now() + TN_MILLISECOND);
    await_count(&waiter.steps_count, 1);
    assert_false(tn__loop_recall(&waiter.task));
    waiter.is_due = true;
    tn__loop_wake_all(loop);
    assert_int_equal(tn__loop_await(&waiter.task), DONE);
}

static struct waiter ordinary, urgent;

static int add_both(struct tn__task *)
{
    tn__loop_add(&ordinary.task);
    tn__loop_add(&urgent.task);
    return DONE;
}

static void an_urgent_task_goes_first_and_one_that_yields_starves_no_other(void **)
{
    struct waiter busy;
    struct tn__task adder;
    init_waiter(&busy, -1, TN_TIME_NEVER);
    busy.yields = busy.task.is_urgent = true;
    tn__loop_add(&busy.task);
    init_waiter(&ordinary, -1, 0);
    init_waiter(&urgent, -1, 0);
    urgent.task.is_urgent = true;
    tn__task_init(&adder, loop, add_both, nullptr);
    tn__loop_add(&adder);
    assert_int_equal(tn__loop_await(&adder), DONE);
    assert_int_equal(tn__loop_await(&ordinary.task), DONE);
    assert_int_equal(urgent.place, 1);
    busy.is_due = true;
    assert_int_equal(tn__loop_await(&busy.task), DONE);
}

static struct waiter costly;

static int add_all_three(struct tn__task *)
{
    tn__loop_add(&ordinary.task);
    tn__loop_add(&costly.task);
    tn__loop_add(&urgent.task);
    return DONE;
}

static void a_costly_step_waits_for_other_urgent_tasks_but_for_no_ordinary_one(void **)
{
    struct tn__task adder;
    init_waiter(&ordinary, -1, 0);
    init_waiter(&urgent, -1, 0);
    init_waiter(&costly, -1, 0);
    urgent.task.is_urgent = costly.task.is_urgent = costly.task.is_costly = true;
    tn__task_init(&adder, loop, add_all_three, nullptr);
    tn__loop_add(&adder);
    assert_int_equal(tn__loop_await(&adder), DONE);
    assert_int_equal(tn__loop_await(&ordinary.task), DONE);
    assert_true(urgent.place < costly.place && costly.place < ordinary.place);
    assert_false(costly.task.is_costly);
}

static struct waiter crowd[200];

static int add_crowd(struct tn__task *)
{
    tn__loop_add(&costly.task);
    for (size_t i = 0; i < 200; i++) {
        init_waiter(&crowd[i], -1, 0);
        crowd[i].task.is_urgent = true;
        tn__loop_add(&crowd[i].task);
    }
    return DONE;
}

static void urgent_tasks_do_not_starve_a_costly_step(void **)
{
    struct tn__task adder;
    init_waiter(&costly, -1, 0);
    costly.task.is_urgent = costly.task.is_costly = true;
    tn__task_init(&adder, loop, add_crowd, nullptr);
    tn__loop_add(&adder);
    assert_int_equal(tn__loop_await(&adder), DONE);
    assert_int_equal(tn__loop_await(&crowd[199].task), DONE);
    assert_int_equal(tn__loop_await(&costly.task), DONE);
    assert_int_equal(costly.place - crowd[0].place, 64);
}

static void *wake_waiter(void *context)
{
    struct waiter *waiter = context;
    while (waiter->steps_count == 0) {
        (void)sched_yield();
    }
    waiter->is_due = true;
    tn__task_wake(&waiter->task);
    return nullptr;
}

static void another_thread_wakes_a_blocking_task_also_while_it_moves_to_the_loop(void **)
{
    for (tn_time round = 0; round < 200; round++) {
        struct waiter waiter;
        pthread_t thread;
        init_waiter(&waiter, -1, TN_TIME_NEVER);
        assert_int_equal(pthread_create(&thread, nullptr, wake_waiter, &waiter), 0);
        int result = tn__task_run_until(&waiter.task, round % 2 == 0 ? TN_TIME_NEVER : 0);
        if (result == TN_PENDING) {
            tn__loop_add(&waiter.task);
            result = tn__loop_await(&waiter.task);
        }
        assert_int_equal(result, DONE);
        assert_int_equal(pthread_join(thread, nullptr), 0);
    }
}

#define WITH_LOOP(test) cmocka_unit_test_setup_teardown(test, open_loop, close_loop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(timers_yield_the_earliest_after_any_changes),
        WITH_LOOP(a_task_ends_at_its_time_with_either_driver),
        WITH_LOOP(one_descriptor_wakes_each_task_that_wants_it),
        WITH_LOOP(a_closed_socket_with_a_copy_wakes_no_later_task),
        WITH_LOOP(a_parked_task_can_be_recalled_until_its_first_step),
        WITH_LOOP(an_urgent_task_goes_first_and_one_that_yields_starves_no_other),
        WITH_LOOP(a_costly_step_waits_for_other_urgent_tasks_but_for_no_ordinary_one),
        WITH_LOOP(urgent_tasks_do_not_starve_a_costly_step),
        WITH_LOOP(another_thread_wakes_a_blocking_task_also_while_it_moves_to_the_loop),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
