/* See loop.h. */
#define _GNU_SOURCE
#include "client/loop/loop.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/net/openssl_guard.h"
#include "common/os/clock.h"
#include "common/os/thread.h"
#include "common/os/wake.h"

constexpr int EVENTS_MAX = 256;
constexpr tn_time TURN_NS = TN_MILLISECOND;
/* So many steps take about as long as one costly step. */
constexpr uint32_t OVERTAKINGS_MAX = 64;
/* If the kernel can't watch a descriptor, its task tries it this often. */
constexpr int BLIND_MS = 20;
constexpr uint64_t TIMER_EVENT = UINT64_MAX;
constexpr uint64_t WAKE_EVENT = UINT64_MAX - 1;

static_assert(POLLIN == EPOLLIN && POLLOUT == EPOLLOUT && POLLRDHUP == EPOLLRDHUP &&
              POLLERR == EPOLLERR && POLLHUP == EPOLLHUP);

/* The waits for one number of a descriptor. */
struct descriptor {
    struct tn__interest *interests;
    uint32_t serial; /* of the last wait. An event with another one is of a former socket */
};

TAILQ_HEAD(tasks, tn__task);

enum priority : uint8_t { URGENT, URGENT_AND_COSTLY, ORDINARY, PRIORITIES };

struct tn__loop {
    int epoll; /* these three are -1 before the start */
    int timer;
    atomic_int wake;
    atomic_bool wakes_all;
    _Atomic(struct tn__loop_signal *) signals;
    pthread_t thread;

    /* Only the thread uses these. */
    struct descriptor *descriptors;
    size_t descriptors_count;
    tn_time polled_at;
    uint32_t overtakings_count; /* steps that have run while the first costly one was ready */
    bool closes_itself;

    pthread_mutex_t mutex; /* guards the rest */
    struct tasks all;
    struct tasks ready[PRIORITIES];
    struct tn__timers timers;
    tn_time timer_at; /* when `timer` expires */
    bool sleeps;
    bool is_closing;
};

static thread_local struct tn__loop *loop_of_thread;

struct tn__loop *tn__loop_of_thread(void)
{
    return loop_of_thread;
}

void tn__loop_lock(struct tn__loop *loop)
{
    if (loop != nullptr) {
        pthread_mutex_lock(&loop->mutex);
    }
}

void tn__loop_unlock(struct tn__loop *loop)
{
    if (loop != nullptr) {
        pthread_mutex_unlock(&loop->mutex);
    }
}

/* ---- Places, under the mutex ----------------------------------------------------------------- */

/* This also ends an expiry, so the timer is never read. It fails only if the program has closed the
 * descriptor, and epoll_wait() then fails, too. */
static void set_timer(struct tn__loop *loop, tn_time at)
{
    tn_time when = at == TN_TIME_NEVER ? 0 : tn__larger(at, 1);
    const struct itimerspec time = {
        .it_value = {.tv_sec = (time_t)(when / TN_SECOND), .tv_nsec = (long)(when % TN_SECOND)}};
    loop->timer_at = at;
    (void)timerfd_settime(loop->timer, TFD_TIMER_ABSTIME, &time, nullptr);
}

static struct tasks *ready_list_of(struct tn__loop *loop, const struct tn__task *task)
{
    return &loop->ready[!task->is_urgent ? ORDINARY : task->is_costly ? URGENT_AND_COSTLY : URGENT];
}

static void make_ready(struct tn__loop *loop, struct tn__task *task)
{
    if (task->place == TN_TASK_RUNS) {
        task->place = TN_TASK_RUNS_AGAIN;
    } else if (task->place == TN_TASK_WAITS || task->place == TN_TASK_PARKED) {
        tn__timers_set(&loop->timers, &task->timer, TN_TIME_NEVER);
        task->place = TN_TASK_READY;
        TAILQ_INSERT_TAIL(ready_list_of(loop, task), task, in_ready);
    }
}

/* The wake-up is set under the mutex, because the task may end and close the loop right after. */
static void wake_in_loop(struct tn__loop *loop, struct tn__task *task)
{
    make_ready(loop, task);
    if (loop->sleeps) {
        loop->sleeps = false;
        tn__wake_set(loop->wake);
    }
}

static void enter(struct tn__loop *loop, struct tn__task *task)
{
    tn_assert(task->place == TN_TASK_OUTSIDE && loop->epoll >= 0);
    tn__wake_close(task->wake);
    task->wake = -1;
    task->wanted_count = 0;
    task->place = TN_TASK_PARKED;
    TAILQ_INSERT_TAIL(&loop->all, task, in_loop);
}

static void leave(struct tn__loop *loop, struct tn__task *task)
{
    tn__timers_set(&loop->timers, &task->timer, TN_TIME_NEVER);
    TAILQ_REMOVE(&loop->all, task, in_loop);
    task->place = TN_TASK_OUTSIDE;
}

/* The mutex is released during on_end(). */
static void end_task(struct tn__loop *loop, struct tn__task *task, int result)
{
    leave(loop, task);
    task->result = result;
    if (task->on_end != nullptr) {
        pthread_mutex_unlock(&loop->mutex);
        task->on_end(task, result);
        pthread_mutex_lock(&loop->mutex);
    } else if (task->ended != nullptr) {
        pthread_cond_signal(task->ended);
    }
}

/* ---- Descriptors, on the thread -------------------------------------------------------------- */

static struct pollfd *find_wanted(const struct tn__interest *interest)
{
    return &interest->task->wanted[interest - interest->task->interests];
}

static bool make_room(struct tn__loop *loop, size_t number)
{
    if (number >= loop->descriptors_count) {
        size_t count = 2 * number + 16;
        struct descriptor *larger = reallocarray(loop->descriptors, count, sizeof(*larger));
        if (larger == nullptr) {
            return false;
        }
        memset(larger + loop->descriptors_count, 0,
               (count - loop->descriptors_count) * sizeof(*larger));
        loop->descriptors = larger;
        loop->descriptors_count = count;
    }
    return true;
}

/* Tasks that wait for one descriptor at once want the same events, as for the end of a lookup. */
static bool watch_descriptor(struct tn__loop *loop, struct tn__interest *interest)
{
    const struct pollfd *wanted = find_wanted(interest);
    if (!make_room(loop, (size_t)wanted->fd)) {
        return false;
    }
    struct descriptor *descriptor = &loop->descriptors[wanted->fd];
    interest->next = descriptor->interests;
    descriptor->interests = interest;
    struct epoll_event event = {.events = (uint32_t)wanted->events | EPOLLONESHOT,
                                .data.u64 =
                                    (uint64_t)++descriptor->serial << 32 | (uint32_t)wanted->fd};
    return epoll_ctl(loop->epoll, EPOLL_CTL_MOD, wanted->fd, &event) == 0 ||
           (errno == ENOENT && epoll_ctl(loop->epoll, EPOLL_CTL_ADD, wanted->fd, &event) == 0);
}

static void begin_wait(struct tn__loop *loop, struct tn__task *task)
{
    for (uint32_t i = 0; i < task->wanted_count; i++) {
        task->interests[i] = (struct tn__interest){.task = task};
        if (!watch_descriptor(loop, &task->interests[i])) {
            task->wanted[i].revents = (short)(task->wanted[i].events & (POLLIN | POLLOUT));
            (void)tn__task_limit(task, tn__clock_now() + BLIND_MS * TN_MILLISECOND);
        }
    }
}

static void end_wait(struct tn__loop *loop, struct tn__task *task)
{
    for (uint32_t i = 0; i < task->wanted_count; i++) {
        size_t number = (size_t)task->wanted[i].fd;
        struct tn__interest *none = nullptr;
        struct tn__interest **link =
            number < loop->descriptors_count ? &loop->descriptors[number].interests : &none;
        while (*link != nullptr && *link != &task->interests[i]) {
            link = &(*link)->next;
        }
        *link = *link != nullptr ? (*link)->next : nullptr;
    }
}

/* ---- Turns, under the mutex ------------------------------------------------------------------ */

static void take_event(struct tn__loop *loop, const struct epoll_event *event)
{
    uint32_t number = (uint32_t)event->data.u64;
    if (event->data.u64 == TIMER_EVENT) {
        loop->timer_at = 0;
    } else if (event->data.u64 == WAKE_EVENT) {
        tn__wake_clear(loop->wake);
    } else if (number < loop->descriptors_count &&
               loop->descriptors[number].serial == event->data.u64 >> 32) {
        for (struct tn__interest *interest = loop->descriptors[number].interests;
             interest != nullptr; interest = interest->next) {
            find_wanted(interest)->revents = (short)event->events;
            make_ready(loop, interest->task);
        }
    }
}

static void take_signals(struct tn__loop *loop)
{
    for (struct tn__loop_signal *signal = atomic_exchange(&loop->signals, nullptr);
         signal != nullptr; signal = signal->next) {
        make_ready(loop, signal->task);
    }
}

static struct tn__task *find_ready(const struct tn__loop *loop)
{
    struct tn__task *task = loop->overtakings_count >= OVERTAKINGS_MAX
                                ? TAILQ_FIRST(&loop->ready[URGENT_AND_COSTLY])
                                : nullptr;
    for (int i = 0; i < PRIORITIES && task == nullptr; i++) {
        task = TAILQ_FIRST(&loop->ready[i]);
    }
    return task;
}

/* Sleep unless a task is ready. The timer may expire early, which saves most of its changes. */
static void poll_events(struct tn__loop *loop)
{
    struct epoll_event events[EVENTS_MAX];
    tn_time next = tn__timers_next(&loop->timers);
    bool sleeps = find_ready(loop) == nullptr && next > tn__clock_now();
    if (sleeps && (loop->timer_at == 0 || next < loop->timer_at)) {
        set_timer(loop, next);
    }
    loop->sleeps = sleeps;
    pthread_mutex_unlock(&loop->mutex);
    int count = epoll_wait(loop->epoll, events, EVENTS_MAX, sleeps ? -1 : 0);
    if (count < 0 && errno != EINTR && sleeps) { /* without descriptors, the tasks still time out */
        (void)poll(nullptr, 0, BLIND_MS);
    }
    pthread_mutex_lock(&loop->mutex);
    loop->sleeps = false;
    for (int i = 0; i < count; i++) {
        take_event(loop, &events[i]);
    }
    loop->polled_at = tn__clock_now();
    while (tn__timers_next(&loop->timers) <= loop->polled_at) {
        char *timer = (char *)loop->timers.first;
        make_ready(loop, (struct tn__task *)(timer - offsetof(struct tn__task, timer)));
    }
    take_signals(loop);
    if (atomic_exchange(&loop->wakes_all, false)) {
        for (struct tn__task *task = TAILQ_FIRST(&loop->all); task != nullptr;
             task = TAILQ_NEXT(task, in_loop)) {
            make_ready(loop, task);
        }
    }
}

static void run_task(struct tn__loop *loop, struct tn__task *task)
{
    const struct tn__task *costly = TAILQ_FIRST(&loop->ready[URGENT_AND_COSTLY]);
    loop->overtakings_count = costly != nullptr && costly != task ? loop->overtakings_count + 1 : 0;
    TAILQ_REMOVE(ready_list_of(loop, task), task, in_ready);
    task->place = TN_TASK_RUNS;
    pthread_mutex_unlock(&loop->mutex);
    end_wait(loop, task);
    int result = tn__task_step(task);
    if (result == TN_PENDING) {
        begin_wait(loop, task);
    }
    pthread_mutex_lock(&loop->mutex);
    if (result != TN_PENDING) {
        take_signals(loop); /* one of them may be this task's */
        end_task(loop, task, result);
        return;
    }
    /* A task that yields goes through the timers, so that it can't keep the others waiting. */
    bool is_woken = task->place == TN_TASK_RUNS_AGAIN;
    task->place = TN_TASK_WAITS;
    tn__timers_set(&loop->timers, &task->timer, is_woken ? 0 : task->until);
}

/* The program may have closed these descriptors, and its files may have their numbers. */
static void close_descriptors(struct tn__loop *loop)
{
    if (epoll_ctl(loop->epoll, EPOLL_CTL_DEL, loop->timer, nullptr) == 0) {
        (void)close(loop->timer);
        (void)close(loop->epoll);
    }
    tn__wake_close(loop->wake);
}

static void free_loop(struct tn__loop *loop)
{
    close_descriptors(loop);
    pthread_mutex_destroy(&loop->mutex);
    free(loop->descriptors);
    free(loop);
}

static void *run_loop(void *context)
{
    struct tn__loop *loop = loop_of_thread = context;
    tn__thread_name("tn-client");
    pthread_mutex_lock(&loop->mutex);
    while (!loop->is_closing) {
        if (find_ready(loop) == nullptr || tn__clock_now() >= loop->polled_at + TURN_NS) {
            poll_events(loop);
        }
        struct tn__task *task = find_ready(loop);
        if (task != nullptr && !loop->is_closing) {
            run_task(loop, task);
        }
    }
    pthread_mutex_unlock(&loop->mutex);
    if (loop->closes_itself) {
        free_loop(loop);
    }
    tn__openssl_end_thread();
    return nullptr;
}

/* ---- Start and end --------------------------------------------------------------------------- */

struct tn__loop *tn__loop_open(void)
{
    struct tn__loop *loop = malloc(sizeof(*loop));
    if (loop != nullptr) {
        *loop = (struct tn__loop){.epoll = -1, .timer = -1, .wake = -1, .timer_at = TN_TIME_NEVER};
        pthread_mutex_init(&loop->mutex, nullptr);
        TAILQ_INIT(&loop->all);
        for (int i = 0; i < PRIORITIES; i++) {
            TAILQ_INIT(&loop->ready[i]);
        }
    }
    return loop;
}

static bool add_own(int epoll, int descriptor, uint64_t name)
{
    struct epoll_event event = {.events = EPOLLIN, .data.u64 = name};
    return descriptor >= 0 && epoll_ctl(epoll, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

/* The wake-up stays after a failure, because a signal handler may have read its number. */
static int start_thread(struct tn__loop *loop)
{
    loop->wake = loop->wake >= 0 ? loop->wake : tn__wake_open();
    int epoll = loop->wake >= 0 ? epoll_create1(EPOLL_CLOEXEC) : -1;
    int timer = epoll >= 0 ? timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK) : -1;
    int shortage = !add_own(epoll, timer, TIMER_EVENT) || !add_own(epoll, loop->wake, WAKE_EVENT)
                       ? errno
                   : tn__thread_start(&loop->thread, run_loop, loop) != TN_OK ? EAGAIN
                                                                              : 0;
    if (shortage == 0) { /* the thread waits for the mutex */
        loop->epoll = epoll;
        loop->timer = timer;
        return 0;
    }
    if (timer >= 0) {
        (void)close(timer);
    }
    if (epoll >= 0) {
        (void)close(epoll);
    }
    return shortage;
}

int tn__loop_start(struct tn__loop *loop)
{
    pthread_mutex_lock(&loop->mutex);
    int shortage = loop->epoll < 0 ? start_thread(loop) : 0;
    pthread_mutex_unlock(&loop->mutex);
    return shortage;
}

void tn__loop_close(struct tn__loop *loop)
{
    if (loop == nullptr) {
        return;
    }
    bool is_own = loop == loop_of_thread;
    pthread_mutex_lock(&loop->mutex);
    loop->is_closing = true;
    loop->closes_itself = is_own;
    if (loop->epoll >= 0 && !is_own) {
        tn__wake_set(loop->wake);
        pthread_mutex_unlock(&loop->mutex);
        pthread_join(loop->thread, nullptr);
        pthread_mutex_lock(&loop->mutex);
    }
    while (!TAILQ_EMPTY(&loop->all)) {
        struct tn__task *task = TAILQ_FIRST(&loop->all);
        if (task->place == TN_TASK_READY) {
            TAILQ_REMOVE(ready_list_of(loop, task), task, in_ready);
        }
        end_task(loop, task, TN_ERROR_CLOSED);
    }
    pthread_mutex_unlock(&loop->mutex);
    if (is_own) {
        pthread_detach(loop->thread);
    } else {
        free_loop(loop);
    }
}

/* ---- Tasks ----------------------------------------------------------------------------------- */

void tn__loop_add(struct tn__task *task)
{
    struct tn__loop *loop = task->loop;
    pthread_mutex_lock(&loop->mutex);
    enter(loop, task);
    wake_in_loop(loop, task);
    pthread_mutex_unlock(&loop->mutex);
}

void tn__loop_park(struct tn__task *task, tn_time until)
{
    struct tn__loop *loop = task->loop;
    pthread_mutex_lock(&loop->mutex);
    enter(loop, task);
    tn__timers_set(&loop->timers, &task->timer, until);
    if (loop->sleeps && until < loop->timer_at) {
        set_timer(loop, until);
    }
    pthread_mutex_unlock(&loop->mutex);
}

bool tn__loop_recall(struct tn__task *task)
{
    struct tn__loop *loop = task->loop;
    pthread_mutex_lock(&loop->mutex);
    bool is_parked = task->place == TN_TASK_PARKED;
    if (is_parked) {
        leave(loop, task);
    }
    pthread_mutex_unlock(&loop->mutex);
    return is_parked;
}

int tn__loop_await(struct tn__task *task)
{
    struct tn__loop *loop = task->loop;
    pthread_cond_t ended = PTHREAD_COND_INITIALIZER;
    tn_assert(loop != loop_of_thread && task->on_end == nullptr);
    pthread_mutex_lock(&loop->mutex);
    task->ended = &ended;
    while (task->place != TN_TASK_OUTSIDE) {
        pthread_cond_wait(&ended, &loop->mutex);
    }
    task->ended = nullptr;
    pthread_mutex_unlock(&loop->mutex);
    pthread_cond_destroy(&ended);
    return task->result;
}

void tn__task_wake(struct tn__task *task)
{
    struct tn__loop *loop = task->loop;
    tn__loop_lock(loop);
    if (task->place != TN_TASK_OUTSIDE) {
        wake_in_loop(loop, task);
    } else if (task->wake >= 0) {
        tn__wake_set(task->wake);
    }
    tn__loop_unlock(loop);
}

void tn__loop_wake_all(struct tn__loop *loop)
{
    atomic_store(&loop->wakes_all, true);
    int wake = atomic_load(&loop->wake);
    if (wake >= 0) {
        tn__wake_set(wake);
    }
}

void tn__loop_signal(struct tn__loop_signal *signal, struct tn__task *task)
{
    struct tn__loop *loop = task->loop;
    *signal = (struct tn__loop_signal){.next = atomic_load(&loop->signals), .task = task};
    while (!atomic_compare_exchange_weak(&loop->signals, &signal->next, signal)) {
    }
    tn__wake_set(atomic_load(&loop->wake));
}
