/* Holding a lock, and its release: see client_lock.h. client_lock_wait.c has the wait. */
#define _GNU_SOURCE
#include "client/public/client_lock.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/visible.h"
#include "common/os/clock.h"

/* Far less than the time until a first renewal. A session's first news may wait this long. */
constexpr tn_time PARK_NS = 5 * TN_MILLISECOND;

/* A call whose client can't start its loop looks for a change this often. */
constexpr tn_time BLIND_NS = 10 * TN_MILLISECOND;

static_assert(sizeof(((struct tn_guard *)NULL)->key) >=
                  TN_LOCK_NAME_BYTES_MAX + TN_DURABLE_SUFFIX_BYTES,
              "a guard has room for each holder's key");

struct tn__lock_listener {
    struct tn__task *task; /* NULL: it is not listed */
    LIST_ENTRY(tn__lock_listener) link;
};

static bool is_over(const struct tn_lock *lock)
{
    return lock->client != nullptr && tn__client_is_over(lock->client);
}

static bool is_inherited(const struct tn_lock *lock)
{
    return lock->client != nullptr && tn__client_is_inherited(lock->client);
}

/* ---- Listeners, under the mutex -------------------------------------------------------------- */

static void wake_listeners(const struct tn_lock *lock)
{
    for (const struct tn__lock_listener *listener = LIST_FIRST(&lock->listeners);
         listener != nullptr; listener = LIST_NEXT(listener, link)) {
        tn__task_wake(listener->task);
    }
}

/* A blocking call moves to the loop, where a wake-up needs no descriptor. Returns TN_PENDING. */
static int listen_to(struct tn_lock *lock, struct tn__lock_listener *listener,
                     struct tn__scope *scope, struct tn__task *task)
{
    if (listener->task == nullptr) {
        listener->task = task;
        LIST_INSERT_HEAD(&lock->listeners, listener, link);
    }
    bool can_be_woken = tn__task_is_in_loop(task) || tn__scope_move_to_loop(scope);
    return can_be_woken ? TN_PENDING : tn__task_limit(task, tn__clock_now() + BLIND_NS);
}

static void stop_listening(struct tn__lock_listener *listener)
{
    if (listener->task != nullptr) {
        listener->task = nullptr;
        LIST_REMOVE(listener, link);
    }
}

/* ---- Holding --------------------------------------------------------------------------------- */

static void set_alarm(struct tn_lock *lock, tn_time at)
{
    if (at < lock->alarm_at) {
        wake_listeners(lock);
    }
    lock->alarm_at = at;
    at = tn__larger(at, 1); /* 0 would stop the timer */
    const struct itimerspec time = {
        .it_value = {.tv_sec = (time_t)(at / TN_SECOND), .tv_nsec = (long)(at % TN_SECOND)}};
    int result =
        lock->timer >= 0 ? timerfd_settime(lock->timer, TFD_TIMER_ABSTIME, &time, NULL) : 0;
    tn_assert(result == 0);
}

static void publish(struct tn_lock *lock)
{
    const struct tn__lock_client *client = &lock->keeper.client;
    pthread_mutex_lock(&lock->mutex);
    tn_time now = tn__clock_now();
    tn_time former = lock->alarm_at;
    tn__visible_copy(lock->trouble, sizeof(lock->trouble), lock->keeper.why);
    if (client->state == TN_GRANT_LOST) {
        lock->deadline = lock->held_until = 0;
        set_alarm(lock, 0);
    } else if (client->deadline != lock->deadline && now < lock->held_until) {
        if (now < former) {
            set_alarm(lock, tn__keeper_term_at(&lock->keeper));
            if (tn__clock_now() >= former) { /* the program may have seen the timer expire */
                set_alarm(lock, former);
            }
        }
        lock->deadline = client->deadline;
        lock->held_until = client->options.until_deadline ? lock->deadline : lock->alarm_at;
    }
    pthread_mutex_unlock(&lock->mutex);
}

int tn__lock_tend(struct tn_lock *lock, struct tn__task *task)
{
    int result = tn__keeper_tend(&lock->keeper, task);
    publish(lock);
    if (result == TN_OK) {
        tn__keeper_return_connections(&lock->keeper);
    }
    return result;
}

/* The last renewal of a lock that is no longer held goes on, because it may find the cause. */
static int step_task(struct tn__task *task)
{
    struct tn_lock *lock = task->context;
    struct tn__keeper *keeper = &lock->keeper;
    struct tn__task_mark mark = tn__task_mark(task);
    if (tn_lock_held(lock, nullptr, nullptr)) {
        (void)tn__lock_tend(lock, task);
    }
    pthread_mutex_lock(&lock->mutex);
    tn_time held_until = is_over(lock) ? 0 : lock->held_until;
    bool is_stopped = lock->state != TN_LOCK_HELD;
    pthread_mutex_unlock(&lock->mutex);
    if (tn__clock_now() < held_until) {
        if (keeper->client.state == TN_GRANT_ENDING && !lock->has_warned) {
            lock->has_warned = true;
            tn__caller_warn(keeper->caller, "the lock \"%s\" can't be renewed: %s", keeper->name,
                            keeper->why);
        }
        return tn__task_limit(task, held_until);
    }
    tn__task_rewind(task, mark);
    task->is_cancelled = is_stopped;
    int result = tn__keeper_step(keeper, task);
    publish(lock);
    if (result == TN_OK && !is_stopped) {
        char trouble[sizeof(lock->trouble)];
        tn__keeper_return_connections(&lock->keeper);
        tn_lock_trouble(lock, trouble, sizeof(trouble));
        tn__caller_warn(keeper->caller, "the lock \"%s\" is not held any more: %s", keeper->name,
                        trouble);
    }
    return result;
}

static void end_task(struct tn__task *task, int)
{
    struct tn_lock *lock = task->context;
    tn__keeper_leave(&lock->keeper);
    pthread_mutex_lock(&lock->mutex);
    lock->has_task = false;
    wake_listeners(lock);
    pthread_mutex_unlock(&lock->mutex);
}

/* No other thread knows the lock yet. A lock without a session has no news until its renewal. */
void tn__lock_hold(struct tn_lock *lock)
{
    const struct tn__keeper *keeper = &lock->keeper;
    lock->state = TN_LOCK_HELD;
    lock->token = keeper->client.token;
    lock->lease = keeper->client.lease;
    lock->held_until = lock->alarm_at = TN_TIME_NEVER;
    lock->deadline = 0;
    memcpy(lock->table, keeper->table, sizeof(lock->table));
    publish(lock);
    tn__keeper_return_connections(&lock->keeper);
    if (lock->client != nullptr) {
        tn_time due = tn__smaller(keeper->client.action.deadline, lock->held_until);
        tn__keeper_join(&lock->keeper, &lock->client->renewals);
        tn__task_init(&lock->task, lock->client->loop, step_task, lock);
        lock->task.on_end = end_task;
        lock->task.is_urgent = lock->has_task = true;
        tn__loop_park(&lock->task, keeper->options.is_durable
                                       ? due
                                       : tn__smaller(due, tn__clock_now() + PARK_NS));
    }
}

bool tn_lock_held(struct tn_lock *lock, uint64_t *token, tn_time *deadline)
{
    bool is_held = false;
    tn_time end = 0;
    if (lock != NULL && !is_over(lock)) {
        pthread_mutex_lock(&lock->mutex);
        is_held = tn__clock_now() < lock->held_until;
        end = lock->deadline;
        pthread_mutex_unlock(&lock->mutex);
    }
    if (token != NULL) {
        *token = lock != NULL ? lock->token : 0;
    }
    if (deadline != NULL) {
        *deadline = end;
    }
    return is_held;
}

void tn_lock_trouble(struct tn_lock *lock, char *why, size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    if (lock == NULL) {
        return;
    }
    if (is_over(lock)) {
        (void)tn__client_check(lock->client, reason);
        return;
    }
    pthread_mutex_lock(&lock->mutex);
    (void)tn__why_fail(reason, TN_OK, "%s",
                       lock->trouble[0] != '\0' ? lock->trouble : TN_KEEPER_NO_RENEWAL);
    pthread_mutex_unlock(&lock->mutex);
}

static int open_timer(struct tn_lock *lock)
{
    pthread_mutex_lock(&lock->mutex);
    if (lock->timer < 0) {
        lock->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
        set_alarm(lock, lock->alarm_at);
    }
    int timer = lock->timer;
    pthread_mutex_unlock(&lock->mutex);
    return timer;
}

int tn_lock_fd(const struct tn_lock *lock)
{
    if (lock == NULL || is_inherited(lock)) {
        return lock != NULL ? lock->timer : -1;
    }
    int timer = open_timer((struct tn_lock *)lock);
    if (timer < 0) { /* the idle connections make room */
        tn_client_disconnect(lock->client);
        timer = open_timer((struct tn_lock *)lock);
    }
    return timer;
}

int tn_lock_guard(const struct tn_lock *lock, struct tn_guard *guard, char *why, size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    if (lock == NULL || guard == NULL) {
        return tn__why_fail(reason, TN_ERROR_INVALID, "the lock or the guard is NULL");
    }
    if (is_inherited(lock)) {
        return tn__client_check(lock->client, reason);
    }
    const struct tn__keeper *keeper = &lock->keeper;
    if (!keeper->options.is_durable) {
        return tn__why_fail(reason, TN_ERROR_INVALID,
                            "the store can't check the plain lock \"%s\": take it with the option "
                            "durable to guard a write",
                            keeper->name);
    }
    *guard = (struct tn_guard){.token = (int64_t)lock->token, .lease = lock->lease};
    (void)tn__durable_suffix(stpcpy(guard->key, keeper->name), keeper->options.mode, lock->lease);
    return TN_OK;
}

static int step_await(struct tn__scope *scope, struct tn__task *task)
{
    struct tn_lock *lock = scope->operation->lock;
    struct tn__lock_listener *listener = scope->state;
    if (lock == nullptr) {
        return tn__why_fail(scope->why, TN_ERROR_INVALID, "the lock is NULL");
    }
    if (is_inherited(lock)) {
        return tn__client_check(lock->client, scope->why);
    }
    pthread_mutex_lock(&lock->mutex);
    int result = tn__clock_now() >= lock->alarm_at ? TN_OK
                 : task->is_cancelled              ? tn__scope_check(scope)
                                                   : listen_to(lock, listener, scope, task);
    if (result == TN_PENDING) {
        (void)tn__task_limit(task, lock->alarm_at);
    } else {
        stop_listening(listener);
    }
    pthread_mutex_unlock(&lock->mutex);
    return result;
}

const struct tn__performer tn__await_lock_performer = {
    .step = step_await, .state_bytes = sizeof(struct tn__lock_listener), .is_unpaced = true};

/* ---- The release ----------------------------------------------------------------------------- */

struct release {
    enum : uint8_t { RELEASE_NEW, RELEASE_AWAITS_TURN, RELEASE_SENDS, RELEASE_EXPLAINS } state;
    bool was_held;
    struct tn__lock_listener listener;
};

void tn__lock_stop(struct tn_lock *lock)
{
    if (is_inherited(lock)) {
        return;
    }
    pthread_mutex_lock(&lock->mutex);
    if (lock->state == TN_LOCK_HELD) {
        lock->state = TN_LOCK_STOPPED;
        lock->was_held = tn__clock_now() < lock->held_until;
        lock->held_until = 0;
        set_alarm(lock, 0);
        lock->has_task = lock->has_task && !tn__loop_recall(&lock->task);
        if (lock->has_task) {
            tn__task_wake(&lock->task);
        } else {
            tn__keeper_leave(&lock->keeper);
        }
    }
    pthread_mutex_unlock(&lock->mutex);
}

static void end_with(struct tn_lock *lock, int outcome)
{
    tn__keeper_close(&lock->keeper);
    if (lock->channel != nullptr) {
        tn__channels_return(lock->channel);
        lock->channel = nullptr;
    }
    pthread_mutex_lock(&lock->mutex);
    lock->state = TN_LOCK_ENDED;
    lock->outcome = outcome;
    wake_listeners(lock);
    pthread_mutex_unlock(&lock->mutex);
}

void tn__lock_end(struct tn_lock *lock)
{
    tn_assert(!lock->has_task);
    if (lock->state != TN_LOCK_ENDED) {
        tn__lock_stop(lock);
        end_with(lock, TN_ERROR_UNKNOWN);
    }
}

/* Wait until the lock's task has left the keeper, or another call has ended the lock. */
static int await_turn(struct tn_lock *lock, struct tn__scope *scope, struct tn__task *task)
{
    struct release *release = scope->state;
    int result = TN_OK;
    pthread_mutex_lock(&lock->mutex);
    if (lock->has_task || lock->state == TN_LOCK_RELEASED) {
        result = listen_to(lock, &release->listener, scope, task);
    } else {
        stop_listening(&release->listener);
    }
    if (result == TN_OK && lock->state == TN_LOCK_STOPPED) {
        lock->state = TN_LOCK_RELEASED;
        release->state = RELEASE_SENDS;
        release->was_held = lock->was_held && lock->keeper.client.state != TN_GRANT_LOST;
    }
    pthread_mutex_unlock(&lock->mutex);
    if (release->state == RELEASE_SENDS) {
        tn__keeper_start_release(&lock->keeper);
    }
    return result;
}

static int report_outcome(const struct tn_lock *lock, struct tn__why why)
{
    if (lock->outcome == TN_ERROR_NOT_OWNER) {
        return tn__why_fail(why, lock->outcome, "the lock \"%s\" could not be kept: %s",
                            lock->keeper.name, lock->keeper.why);
    }
    if (lock->outcome == TN_ERROR_UNKNOWN) {
        return tn__why_fail(
            why, lock->outcome,
            "no member has confirmed the release of \"%s\": it may stay locked until it expires",
            lock->keeper.name);
    }
    return TN_OK;
}

static int step_release(struct tn__scope *scope, struct tn__task *task)
{
    struct tn_lock *lock = scope->operation->lock;
    struct release *release = scope->state;
    if (release->state == RELEASE_NEW) {
        if (lock == nullptr) {
            return tn__why_fail(scope->why, TN_ERROR_INVALID, "the lock is NULL");
        }
        if (is_over(lock)) {
            return tn__client_check(lock->client, scope->why);
        }
        tn__lock_stop(lock);
        task->is_urgent = true;
        release->state = RELEASE_AWAITS_TURN;
    }
    if (release->state == RELEASE_AWAITS_TURN && await_turn(lock, scope, task) == TN_PENDING) {
        return TN_PENDING;
    }
    while (release->state != RELEASE_AWAITS_TURN) {
        if (tn__keeper_step(&lock->keeper, task) == TN_PENDING) {
            return TN_PENDING;
        }
        if (release->was_held || release->state == RELEASE_EXPLAINS) {
            end_with(lock, !release->was_held                         ? TN_ERROR_NOT_OWNER
                           : lock->keeper.client.release.is_confirmed ? TN_OK
                                                                      : TN_ERROR_UNKNOWN);
            break;
        }
        release->state = RELEASE_EXPLAINS;
        tn__keeper_start_fault(&lock->keeper);
    }
    return report_outcome(lock, scope->why);
}

const struct tn__performer tn__release_performer = {.step = step_release,
                                                    .state_bytes = sizeof(struct release),
                                                    .is_unpaced = true,
                                                    .goes_on = true};

int tn_lock_close(struct tn_lock *lock, char *why, size_t why_size)
{
    struct tn__scope scope =
        tn__scope_of(lock != nullptr ? lock->client : nullptr, tn__why_begin(why, why_size));
    const struct tn_operation operation = {.kind = TN_CALL_RELEASE, .lock = lock};
    struct tn_result result = {0};
    int error =
        lock != NULL ? tn__perform(&tn__release_performer, &scope, &operation, &result) : TN_OK;
    tn__lock_drop(lock);
    return error;
}

/* ---- The object ------------------------------------------------------------------------------ */

struct tn_lock *tn__lock_open(struct tn_client *client, struct tn__caller *caller, const char *name,
                              struct tn__keeper_options options)
{
    const char **texts[] = {&name, &options.table, &options.label};
    size_t bytes = 0;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        bytes += *texts[i] != NULL ? strlen(*texts[i]) + 1 : 0;
    }
    struct tn_lock *lock = malloc(sizeof(*lock) + bytes);
    struct tn__channel *channel =
        lock != nullptr && client != nullptr ? tn__channels_take(&client->channels) : nullptr;
    if (lock == nullptr || (client != nullptr && channel == nullptr)) {
        free(lock);
        return NULL;
    }
    for (size_t i = 0, at = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        if (*texts[i] != NULL) {
            *texts[i] = memcpy(lock->texts + at, *texts[i], strlen(*texts[i]) + 1);
            at += strlen(*texts[i]) + 1;
        }
    }
    memset(lock, 0, offsetof(struct tn_lock, task)); /* the large parts clear themselves */
    lock->client = client != nullptr ? tn__client_retain(client) : nullptr;
    lock->references = 1;
    lock->channel = channel;
    lock->timer = -1;
    pthread_mutex_init(&lock->mutex, NULL);
    tn__keeper_init(&lock->keeper, channel != nullptr ? &channel->caller : caller, name, &options);
    return lock;
}

struct tn_lock *tn__lock_retain(struct tn_lock *lock)
{
    atomic_fetch_add(&lock->references, 1);
    return lock;
}

void tn__lock_drop(struct tn_lock *lock)
{
    if (lock == NULL || is_over(lock) || atomic_fetch_sub(&lock->references, 1) > 1) {
        return;
    }
    tn_assert(lock->state == TN_LOCK_ENDED);
    if (lock->timer >= 0) {
        (void)close(lock->timer);
    }
    tn_client_close(lock->client);
    pthread_mutex_destroy(&lock->mutex);
    free(lock);
}
