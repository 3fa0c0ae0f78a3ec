/* Locks: see tenure/client.h.
 *
 * The program's thread runs the keeper for the wait and for the release. In between, the channel's
 * *renewer* runs it, and publishes each new deadline. That thread holds its mutex except while it
 * sleeps, and uses the keeper only as long as the lock is held.
 *
 *            a grant                 it finds a lock
 *     GONE -----------> PAUSES <-------------------------> RENEWS
 *      ^                  |      the lock is no longer held
 *      +------------------+
 *        a pause without any lock
 *
 * To start a thread, or to wake one, costs about as much as two requests. So a renewer waits for
 * the channel's next lock, and finds it by itself at the end of its pause.
 *
 * One timer expires when the work must begin to end. It is the program's descriptor, and also stops
 * the renewals. So the program is woken in time even if the renewer hangs.
 *
 * Invariant: once `held_until` has passed, it never moves into the future. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "client/public/client_internal.h"
#include "common/os/clock.h"
#include "common/os/thread.h"

/* A short wait shortens the timeout of its rounds, but not below this. */
#define ROUND_NS_MIN TN_SECOND

/* Far less than the time until a first renewal. A session's first news may wait this long. */
#define PAUSE_NS (5 * TN_MILLISECOND)

struct tn_lock {
    struct tn__channel *channel;
    struct tn__keeper keeper;
    int timer;
    uint64_t token;
    int64_t lease; /* of a durable lock, and its key */
    char key[TN_LOCK_NAME_BYTES_MAX + TN_DURABLE_SUFFIX_BYTES];

    pthread_mutex_t mutex; /* guards the next two, and the setting of the timer */
    tn_time held_until;
    tn_time deadline;

    char texts[]; /* the name, the table and the label */
};

/* ---- Holding --------------------------------------------------------------------------------- */

static void set_held_until(struct tn_lock *lock, tn_time until)
{
    lock->held_until = until;
    until = tn__larger(until, 1); /* 0 would stop the timer */
    const struct itimerspec time = {
        .it_value = {.tv_sec = (time_t)(until / TN_SECOND), .tv_nsec = (long)(until % TN_SECOND)}};
    int result = timerfd_settime(lock->timer, TFD_TIMER_ABSTIME, &time, NULL);
    tn_assert(result == 0);
}

/* False: the lock is no longer held. */
static bool publish(struct tn_lock *lock)
{
    const struct tn__lock_client *client = &lock->keeper.client;
    pthread_mutex_lock(&lock->mutex);
    tn_time former = lock->held_until;
    if (client->state == TN_GRANT_LOST) {
        lock->deadline = 0;
        set_held_until(lock, 0);
    } else if (client->deadline != lock->deadline && tn__clock_now() < former) {
        lock->deadline = client->deadline;
        set_held_until(lock, tn__keeper_term_at(&lock->keeper));
        if (tn__clock_now() >= former) { /* the program may have seen the timer expire */
            set_held_until(lock, former);
        }
    }
    bool is_held = tn__clock_now() < lock->held_until;
    pthread_mutex_unlock(&lock->mutex);
    return is_held;
}

static void renew(struct tn_lock *lock, pthread_mutex_t *mutex)
{
    struct tn__keeper *keeper = &lock->keeper;
    bool has_warned = false;
    while (tn_lock_held(lock, NULL, NULL)) {
        tn_time next = tn__keeper_tend(keeper, lock->timer);
        if (!publish(lock)) {
            break;
        }
        tn__channel_share(lock->channel);
        if (keeper->client.state == TN_GRANT_ENDING && !has_warned) {
            has_warned = true;
            tn__caller_warn(keeper->caller, "the lock \"%s\" can't be renewed: %s", keeper->name,
                            keeper->why);
        }
        int news = keeper->stream.socket; /* the timer has expired before a release closes it */
        pthread_mutex_unlock(mutex);
        (void)tn__http_await(lock->timer, news, next);
        pthread_mutex_lock(mutex);
    }
}

static void *run_renewer(void *context)
{
    struct tn__renewer *renewer = context;
    struct tn__worker *worker = &renewer->worker;
    tn__thread_name("tn-lock");
    pthread_mutex_lock(&worker->mutex);
    while (renewer->has_had_lock && !worker->stop) {
        if (renewer->lock != NULL) {
            renewer->state = TN_RENEWER_RENEWS;
            renew(renewer->lock, &worker->mutex);
            renewer->state = TN_RENEWER_PAUSES;
            pthread_cond_signal(&worker->wanted); /* for await_renewer() */
        }
        renewer->has_had_lock = false;
        tn__worker_sleep(worker, tn__clock_awake() + PAUSE_NS);
    }
    renewer->state = TN_RENEWER_GONE;
    pthread_mutex_unlock(&worker->mutex);
    return NULL;
}

/* False: no thread can be started. */
static bool begin_renewals(struct tn_lock *lock)
{
    struct tn__renewer *renewer = &lock->channel->renewer;
    if (renewer->worker.running) {
        pthread_mutex_lock(&renewer->worker.mutex);
        bool is_paused = renewer->state == TN_RENEWER_PAUSES;
        renewer->lock = lock;
        renewer->has_had_lock = true;
        pthread_mutex_unlock(&renewer->worker.mutex);
        if (is_paused) {
            return true;
        }
        tn__worker_stop(&renewer->worker);
    }
    *renewer = (struct tn__renewer){.state = TN_RENEWER_PAUSES, .lock = lock, .has_had_lock = true};
    return tn__worker_start(&renewer->worker, run_renewer, renewer) == TN_OK;
}

/* The timer has expired, which cuts a renewal short. Afterwards the caller owns the keeper. */
static void end_renewals(struct tn__renewer *renewer)
{
    pthread_mutex_lock(&renewer->worker.mutex);
    renewer->lock = NULL;
    pthread_mutex_unlock(&renewer->worker.mutex);
}

/* The renewer may still be waking up from its wait for the lock's timer. */
static void await_renewer(struct tn__renewer *renewer)
{
    pthread_mutex_lock(&renewer->worker.mutex);
    while (renewer->state == TN_RENEWER_RENEWS) {
        tn__worker_sleep(&renewer->worker, TN_TIME_NEVER);
    }
    pthread_mutex_unlock(&renewer->worker.mutex);
}

bool tn_lock_held(struct tn_lock *lock, uint64_t *token, tn_time *deadline)
{
    bool is_held = false;
    tn_time end = 0;
    if (lock != NULL && !tn__client_is_inherited(lock->channel->client)) {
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

int tn_lock_fd(const struct tn_lock *lock)
{
    return lock != NULL ? lock->timer : -1;
}

int tn__lock_write_guard(const struct tn_lock *lock, struct tn__write_guard *guard, int64_t *lease,
                         struct tn__why why)
{
    if (tn__client_is_inherited(lock->channel->client)) {
        return tn__client_check(lock->channel->client, why);
    }
    if (!lock->keeper.options.is_durable) {
        return tn__why_fail(why, TN_ERROR_INVALID,
                            "the store can't check the plain lock \"%s\": take it with the option "
                            "durable to guard a write",
                            lock->keeper.name);
    }
    *guard = (struct tn__write_guard){.key = lock->key, .token = (int64_t)lock->token};
    *lease = lock->lease;
    return TN_OK;
}

/* ---- The wait -------------------------------------------------------------------------------- */

static bool is_cancelled(void *context)
{
    const struct tn_client *client = context;
    return atomic_load(&client->is_cancelled);
}

/* NULL: out of memory. */
static struct tn_lock *make_lock(struct tn_client *client, const char *name,
                                 struct tn__keeper_options options)
{
    const char **texts[] = {&name, &options.table, &options.label};
    size_t bytes = 0;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        bytes += *texts[i] != NULL ? strlen(*texts[i]) + 1 : 0;
    }
    struct tn_lock *lock = calloc(1, sizeof(*lock) + bytes);
    struct tn__channel *channel = lock != NULL ? tn__channel_take(client) : NULL;
    if (channel == NULL) {
        free(lock);
        return NULL;
    }
    for (size_t i = 0, at = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        if (*texts[i] != NULL) {
            *texts[i] = memcpy(lock->texts + at, *texts[i], strlen(*texts[i]) + 1);
            at += strlen(*texts[i]) + 1;
        }
    }
    lock->channel = channel;
    lock->held_until = TN_TIME_NEVER;
    pthread_mutex_init(&lock->mutex, NULL);
    tn__keeper_init(&lock->keeper, &channel->caller, name, &options);
    lock->keeper.hooks = (struct tn__keeper_hooks){.is_cancelled = is_cancelled, .context = client};
    lock->keeper.wake = client->cancel;
    lock->keeper.outer = client->outer;
    return lock;
}

static void free_lock(struct tn_lock *lock)
{
    tn__keeper_close(&lock->keeper);
    tn__channel_return(lock->channel);
    if (lock->timer >= 0) {
        (void)close(lock->timer);
    }
    pthread_mutex_destroy(&lock->mutex);
    free(lock);
}

static int error_of_wait(const struct tn__keeper *keeper)
{
    static const struct {
        const char *word;
        int error;
    } errors[] = {
        {"held", TN_ERROR_HELD},
        {"reserved", TN_ERROR_HELD},
        {"interrupted", TN_ERROR_CANCELLED},
        {"limit_differs", TN_ERROR_CONFLICT},
        {"bad_request", TN_ERROR_INVALID},
        {"not_found", TN_ERROR_INVALID}, /* the table */
        {"too_large", TN_ERROR_INVALID}, /* the label */
        {"usage", TN_ERROR_INVALID},
        {"margin", TN_ERROR_INVALID},
        {"memory", TN_ERROR_NO_MEMORY},
        {"random", TN_ERROR_IO},
        {"undecided", TN_ERROR_TIMEOUT},
        {"timeout", TN_ERROR_TIMEOUT},
    };
    if (keeper->taken) {
        return TN_ERROR_HELD;
    }
    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        if (strcmp(errors[i].word, keeper->error) == 0) {
            return errors[i].error;
        }
    }
    return keeper->is_refused ? TN_ERROR_DENIED : TN_ERROR_TIMEOUT;
}

static int acquire(struct tn_lock *lock, tn_time timeout_ns, struct tn__why why)
{
    struct tn_client *client = lock->channel->client;
    struct tn__keeper *keeper = &lock->keeper;
    lock->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    if (lock->timer < 0) {
        return tn__why_shortage(why, errno);
    }
    /* The warning of a long TTL costs a request, so it is not repeated for each lock. */
    bool checks_ttl = client->options.on_warning != NULL && !keeper->options.is_durable &&
                      keeper->options.ttl_ns > atomic_load(&client->checked_ttl);
    keeper->has_checked_ttl = !checks_ttl;
    if (!tn__keeper_lock(keeper,
                         timeout_ns == 0 ? TN_KEEPER_ONCE : tn__client_deadline(timeout_ns))) {
        return tn__why_fail(why, error_of_wait(keeper), "%s", keeper->why);
    }
    if (checks_ttl) {
        atomic_store(&client->checked_ttl, keeper->options.ttl_ns);
    }
    lock->token = keeper->client.token;
    if (keeper->options.is_durable) {
        lock->lease = keeper->client.lease;
        size_t name_bytes = (size_t)snprintf(lock->key, sizeof(lock->key), "%s", keeper->name);
        (void)tn__durable_suffix(lock->key + name_bytes, keeper->options.mode, lock->lease);
    }
    (void)publish(lock);
    tn__channel_share(lock->channel);
    if (!begin_renewals(lock)) {
        tn__keeper_release(keeper);
        return tn__why_shortage(why, EAGAIN);
    }
    return TN_OK;
}

int tn_client_lock(struct tn_client *client, const char *name, const char *const *options,
                   tn_time timeout_ns, struct tn_lock **lock, char *why, size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    if (lock == NULL) {
        return tn__why_fail(reason, TN_ERROR_INVALID, "the pointer for the lock is NULL");
    }
    *lock = NULL;
    int error = tn__client_check(client, reason);
    if (error != TN_OK) {
        return error;
    }
    char complaint[TN_HTTP_WHY_BYTES];
    struct tn__text text;
    tn_time round_ns = timeout_ns == 0 ? TN_TIME_NEVER : tn__larger(timeout_ns, ROUND_NS_MIN);
    struct tn__keeper_options parsed = {.timeout_ns =
                                            tn__smaller(client->options.timeout, round_ns),
                                        .wait_ns = timeout_ns == TN_TIME_NEVER ? 0 : timeout_ns,
                                        .limits_tries = true};
    tn__text_init(&text, complaint, sizeof(complaint));
    if (!tn__lock_options_read(&parsed, name, options, &text)) {
        return tn__why_fail(reason, TN_ERROR_INVALID, "%s", complaint);
    }
    struct tn_lock *made = make_lock(client, name, parsed);
    if (made == NULL) {
        return tn__why_shortage(reason, ENOMEM);
    }
    error = acquire(made, timeout_ns, reason);
    if (error != TN_OK) {
        free_lock(made);
        return error;
    }
    *lock = made;
    return TN_OK;
}

/* ---- The release ----------------------------------------------------------------------------- */

int tn_lock_close(struct tn_lock *lock, char *why, size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    if (lock == NULL) {
        return TN_OK;
    }
    if (tn__client_is_inherited(lock->channel->client)) {
        return tn__client_check(lock->channel->client, reason);
    }
    pthread_mutex_lock(&lock->mutex);
    bool was_held = tn__clock_now() < lock->held_until;
    set_held_until(lock, 0);
    pthread_mutex_unlock(&lock->mutex);
    end_renewals(&lock->channel->renewer);

    struct tn__keeper *keeper = &lock->keeper;
    int error = TN_OK;
    was_held = was_held && keeper->client.state != TN_GRANT_LOST;
    tn__caller_set_wakes(keeper->caller, -1, -1);
    tn__keeper_release(keeper);
    if (!was_held) {
        error = tn__why_fail(reason, TN_ERROR_NOT_OWNER, "the lock \"%s\" could not be kept: %s",
                             keeper->name, tn__keeper_fault(keeper).text);
    } else if (!keeper->client.release.is_confirmed) {
        error = tn__why_fail(
            reason, TN_ERROR_UNKNOWN,
            "no member has confirmed the release of \"%s\": it may stay locked until it expires",
            keeper->name);
    }
    await_renewer(&lock->channel->renewer);
    free_lock(lock);
    return error;
}
