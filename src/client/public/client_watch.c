/* Watches, on the program's side: see tenure/client.h and watch_task.h.
 *
 * The reader decodes the first batch of the buffer without the mutex, because only the reader
 * removes a batch. It sleeps on a semaphore, which needs no descriptor, and which a signal handler
 * may post. */
#define _GNU_SOURCE
#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "client/keys/watch_messages.h"
#include "client/public/performer.h"
#include "client/public/watch_task.h"
#include "common/base/numbers.h"
#include "common/os/clock.h"
#include "common/os/wake.h"

constexpr tn_time SLEEP_NS_MAX = 3600 * TN_SECOND;

static_assert(sizeof(struct tn_watch) < 4096);

static pthread_mutex_t *mutex_of(const struct tn_watch *watch)
{
    return &watch->client->streams->mutex;
}

/* ---- The beginning and the end --------------------------------------------------------------- */

int tn__watch_open(struct tn_client *client, const struct tn_operation *operation,
                   struct tn__watch_options options, struct tn_watch **watch, struct tn__why why)
{
    size_t key_bytes = tn__key_bytes(operation->key, operation->key_bytes);
    if (operation->key == nullptr || (key_bytes == 0 && !operation->is_prefix)) {
        return tn__why_fail(why, TN_ERROR_INVALID, "the key is empty or NULL");
    }
    if (operation->revision < 0) {
        return tn__why_fail(why, TN_ERROR_INVALID,
                            "the revision is negative: give 0 to begin with the present keys");
    }
    int error = tn__client_check(client, why);
    int shortage = error == TN_OK ? tn__loop_start(client->loop) : 0;
    if (error != TN_OK || shortage != 0) {
        return error != TN_OK ? error : tn__why_shortage(why, shortage);
    }
    struct tn_watch *made = calloc(1, sizeof(*made));
    json_t *range = tn__json_range(operation->key, key_bytes, operation->is_prefix);
    if (made == nullptr || range == nullptr) {
        free(made);
        json_decref(range);
        return tn__why_shortage(why, ENOMEM);
    }
    const struct tn__watch_set *set = &client->streams->set;
    made->subscriber =
        (struct tn__subscriber){.watcher = {.next = operation->revision,
                                            .buffer.proof_ns = set->silence_ns + set->timeout_ns},
                                .task = &made->task,
                                .range = range};
    made->client = tn__client_retain(client);
    made->options = options;
    made->references = 1;
    made->descriptor = -1;
    (void)sem_init(&made->news, 0, 0); /* it fails only for a high value */
    tn__task_init(&made->task, client->loop, tn__watch_step, made);
    tn__loop_add(&made->task);
    *watch = made;
    return TN_OK;
}

static int step_opening(struct tn__scope *scope, struct tn__task *task)
{
    return task->is_cancelled
               ? tn__scope_check(scope)
               : tn__watch_open(scope->client, scope->operation, (struct tn__watch_options){},
                                &scope->result->watch, scope->why);
}

const struct tn__performer tn__watch_performer = {.step = step_opening, .is_unpaced = true};

int tn_client_watch(struct tn_client *client, const char *key, bool is_prefix, int64_t revision,
                    struct tn_watch **watch, char *why, size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    if (watch == nullptr) {
        return tn__why_fail(reason, TN_ERROR_INVALID, "the pointer for the watch is NULL");
    }
    const struct tn_operation operation = {
        .key = key, .is_prefix = is_prefix, .revision = revision};
    *watch = nullptr;
    return tn__watch_open(client, &operation, (struct tn__watch_options){}, watch, reason);
}

struct tn_watch *tn__watch_retain(struct tn_watch *watch)
{
    atomic_fetch_add(&watch->references, 1);
    return watch;
}

void tn__watch_drop(struct tn_watch *watch)
{
    if (watch == nullptr || atomic_fetch_sub(&watch->references, 1) > 1) {
        return;
    }
    struct tn_client *client = watch->client;
    tn__subscriber_release(&watch->subscriber);
    tn__wake_close(watch->descriptor);
    (void)sem_destroy(&watch->news);
    json_decref(watch->page.last);
    json_decref(watch->why);
    json_decref(watch->refusal);
    free(watch->pair);
    free(watch);
    tn_client_close(client);
}

void tn_watch_cancel(struct tn_watch *watch)
{
    if (watch == nullptr || tn__client_is_inherited(watch->client)) {
        return;
    }
    int kept = errno;
    atomic_fetch_add(&watch->cancels_running, 1);
    if (!atomic_exchange(&watch->is_cancelled, true)) {
        (void)sem_post(&watch->news);
        tn__loop_signal(&watch->signal, &watch->task);
    }
    int descriptor = atomic_load(&watch->descriptor);
    if (descriptor >= 0) {
        tn__wake_set(descriptor);
    }
    atomic_fetch_sub(&watch->cancels_running, 1);
    errno = kept;
}

static void drop_ended_watch(struct tn__task *task, int)
{
    tn__watch_drop(task->context);
}

/* The task is woken under the mutex, because it may end as soon as it sees `is_closing`. */
void tn_watch_close(struct tn_watch *watch)
{
    if (watch == nullptr || tn__client_is_inherited(watch->client)) {
        return;
    }
    while (atomic_load(&watch->cancels_running) > 0) {
        (void)sched_yield();
    }
    bool may_wait = tn__loop_of_thread() == nullptr;
    pthread_mutex_t *mutex = mutex_of(watch);
    struct tn_client *client = tn__client_retain(watch->client); /* it has the mutex */
    pthread_mutex_lock(mutex);
    if (!may_wait) {
        watch->task.on_end = drop_ended_watch;
    }
    watch->is_closing = true;
    tn__task_wake(&watch->task);
    pthread_mutex_unlock(mutex);
    if (may_wait) {
        (void)tn__loop_await(&watch->task); /* its only result is TN_OK */
        tn__watch_drop(watch);
    }
    tn_client_close(client);
}

/* ---- Waits ----------------------------------------------------------------------------------- */

/* Under the mutex. */
static bool has_news(const struct tn_watch *watch)
{
    return watch->subscriber.watcher.buffer.first != nullptr || watch->error != TN_OK ||
           watch->is_closing || atomic_load(&watch->is_cancelled) ||
           atomic_load(&watch->client->is_cancelled);
}

/* A cancel sets its flag, then the descriptor. So if a clear has undone that, has_news() holds. */
void tn__watch_announce(struct tn_watch *watch)
{
    int descriptor = atomic_load(&watch->descriptor);
    if (watch->is_readable && !has_news(watch)) {
        tn__wake_clear(descriptor);
        watch->is_readable = false;
    }
    if (!has_news(watch)) {
        return;
    }
    if (descriptor >= 0 && !watch->is_readable) {
        tn__wake_set(descriptor);
        watch->is_readable = true;
    }
    if (watch->is_awaited) {
        watch->is_awaited = false;
        (void)sem_post(&watch->news);
    }
    struct tn__watch_await *await;
    LIST_FOREACH(await, &watch->awaits, link)
    {
        tn__task_wake(await->task);
    }
}

/* The descriptor is part of what the watch shows, so making it changes nothing for the program. */
int tn_watch_fd(const struct tn_watch *shown)
{
    struct tn_watch *watch = shown != nullptr ? shown->task.context : nullptr;
    if (watch == nullptr || tn__client_is_inherited(watch->client)) {
        return watch != nullptr ? atomic_load(&watch->descriptor) : -1;
    }
    if (atomic_load(&watch->descriptor) < 0) {
        pthread_mutex_lock(mutex_of(watch));
        if (atomic_load(&watch->descriptor) < 0) {
            atomic_store(&watch->descriptor, tn__wake_open());
            tn__watch_announce(watch);
        }
        pthread_mutex_unlock(mutex_of(watch));
    }
    return atomic_load(&watch->descriptor);
}

static int step_await(struct tn__scope *scope, struct tn__task *task)
{
    struct tn_watch *watch = scope->operation->watch;
    struct tn__watch_await *await = scope->state;
    if (watch == nullptr) {
        return tn__why_fail(scope->why, TN_ERROR_INVALID, "the watch is NULL");
    }
    if (tn__client_is_inherited(watch->client)) {
        return tn__client_check(watch->client, scope->why);
    }
    int shortage = tn__task_expect_wake(task) ? 0 : errno;
    pthread_mutex_lock(mutex_of(watch));
    bool is_ready = has_news(watch);
    bool waits = !is_ready && !task->is_cancelled && shortage == 0;
    if (waits && await->task == nullptr) {
        LIST_INSERT_HEAD(&watch->awaits, await, link);
    } else if (!waits && await->task != nullptr) {
        LIST_REMOVE(await, link);
    }
    await->task = waits ? task : nullptr;
    pthread_mutex_unlock(mutex_of(watch));
    return waits                ? TN_PENDING
           : task->is_cancelled ? tn__scope_check(scope)
           : is_ready           ? TN_OK
                                : tn__why_shortage(scope->why, shortage);
}

const struct tn__performer tn__await_watch_performer = {
    .step = step_await, .state_bytes = sizeof(struct tn__watch_await), .is_unpaced = true};

/* ---- The reader ------------------------------------------------------------------------------ */

static int check_watch(const struct tn_watch *watch, struct tn__why why)
{
    int error = tn__client_check(watch->client, why);
    return error == TN_OK && atomic_load(&watch->is_cancelled)
               ? tn__why_fail(why, TN_ERROR_CANCELLED, "the watch was cancelled")
               : error;
}

/* Under the mutex: the reader has taken a batch or an error. `warn_at` is from before that. */
static void note_reading(struct tn_watch *watch, tn_time warn_at)
{
    const struct tn__watcher *watcher = &watch->subscriber.watcher;
    if ((watch->awaits_reader && watcher->buffer.first == nullptr) ||
        tn__watcher_can_resume(watcher) || tn__watch_buffer_warn_at(&watcher->buffer) < warn_at) {
        tn__task_wake(&watch->task);
    }
    if (watch->is_readable) {
        tn__watch_announce(watch);
    }
}

static void finish_batch(struct tn_watch *watch)
{
    struct tn__watch_buffer *buffer = &watch->subscriber.watcher.buffer;
    pthread_mutex_lock(mutex_of(watch));
    tn_time warn_at = tn__watch_buffer_warn_at(buffer);
    (void)tn__watch_buffer_take(buffer, tn__clock_now());
    note_reading(watch, warn_at);
    pthread_mutex_unlock(mutex_of(watch));
    tn__batch_free(watch->batch);
    watch->batch = nullptr;
}

/* Under the mutex, which a sleep releases. */
static void await_news(struct tn_watch *watch, tn_time timeout_ns)
{
    tn_time end = tn__time_after(tn__clock_awake(), timeout_ns);
    for (tn_time now; !has_news(watch) && (now = tn__clock_awake()) < end;) {
        watch->is_awaited = true;
        pthread_mutex_unlock(mutex_of(watch));
        tn__semaphore_sleep(&watch->news, tn__smaller(end - now, SLEEP_NS_MAX));
        pthread_mutex_lock(mutex_of(watch));
    }
    watch->is_awaited = false;
}

/* Make `batch` the first of the buffer, unless the reader has begun one. Without a batch and
 * without an error, it stays NULL. */
static int begin_batch(struct tn_watch *watch, tn_time timeout_ns, struct tn__why why)
{
    int error = check_watch(watch, why);
    if (error != TN_OK || watch->batch != nullptr) {
        return error;
    }
    pthread_mutex_lock(mutex_of(watch));
    await_news(watch, timeout_ns);
    error = check_watch(watch, why);
    watch->batch = (struct tn__batch *)watch->subscriber.watcher.buffer.first;
    watch->read_count = 0;
    if (error == TN_OK && watch->batch == nullptr && watch->error != TN_OK) {
        error =
            tn__why_fail(why, watch->error, "%s",
                         watch->why != nullptr ? json_string_value(watch->why) : "out of memory");
    }
    if (error == TN_ERROR_COMPACTED) {
        watch->error = TN_OK;
        note_reading(watch, 0);
    }
    pthread_mutex_unlock(mutex_of(watch));
    return error;
}

int tn__watch_next_batch(struct tn_watch *watch, tn_time timeout_ns, const struct tn__batch **batch,
                         struct tn__why why)
{
    if (watch->batch != nullptr) {
        finish_batch(watch);
    }
    int error = begin_batch(watch, timeout_ns, why);
    *batch = watch->batch;
    return error;
}

/* Make `event` from the next item of the batch. */
static int read_item(struct tn_watch *watch, struct tn__why why)
{
    const struct tn__batch *batch = watch->batch;
    bool is_change = batch->kind == TN_BATCH_CHANGES;
    const json_t *items = json_object_get(batch->json, is_change ? "events" : "kvs");
    const struct tn__watch_changes changes = tn__watch_changes_of(items);
    if (is_change) {
        watch->read_count = tn__watch_changes_skip(&changes, watch->read_count, batch->base.first);
    }
    const json_t *item = json_array_get(items, watch->read_count);
    free(watch->pair);
    watch->pair = tn__pair_decode(is_change ? json_object_get(item, "kv") : item);
    if (watch->pair == nullptr) {
        return tn__why_shortage(why, ENOMEM);
    }
    bool is_deleted = strcmp(tn__json_text(item, "type", ""), "DELETE") == 0;
    watch->event = (struct tn_watch_event){
        .kind = batch->kind == TN_BATCH_LIST_BEGIN ? TN_WATCH_LIST_BEGIN
                : batch->kind == TN_BATCH_LIST_END ? TN_WATCH_LIST_END
                : is_deleted                       ? TN_WATCH_DELETE
                                                   : TN_WATCH_PUT,
        .more = is_change ? tn__watch_changes_have_more(&changes, watch->read_count)
                          : batch->kind != TN_BATCH_LIST_END,
        .pair = *watch->pair};
    if (item == nullptr) {
        watch->event.pair.revision = batch->revision;
    }
    if (++watch->read_count >= json_array_size(items)) {
        finish_batch(watch);
    }
    return TN_OK;
}

int tn_watch_next(struct tn_watch *watch, tn_time timeout_ns, const struct tn_watch_event **event,
                  char *why, size_t why_size)
{
    struct tn__why reason = tn__why_begin(why, why_size);
    if (watch == nullptr || event == nullptr) {
        return tn__why_fail(reason, TN_ERROR_INVALID,
                            "the watch or the pointer for its event is NULL");
    }
    int error = begin_batch(watch, timeout_ns, reason);
    if (error == TN_OK) {
        error = watch->batch != nullptr ? read_item(watch, reason)
                                        : tn__why_fail(reason, TN_ERROR_TIMEOUT,
                                                       "no event has come within the time limit");
    }
    /* After this error the task no longer changes the code. */
    watch->last_code = tn__error_code(error, error == TN_ERROR_DENIED ? watch->code : "");
    *event = error == TN_OK ? &watch->event : nullptr;
    return error;
}

const char *tn_watch_code(const struct tn_watch *watch)
{
    return watch != nullptr && watch->last_code != nullptr ? watch->last_code : "";
}

bool tn_watch_in_touch(const struct tn_watch *watch)
{
    if (watch == nullptr || check_watch(watch, (struct tn__why){}) != TN_OK) {
        return false;
    }
    pthread_mutex_lock(mutex_of(watch));
    tn_time until = tn__watch_buffer_in_touch_until(&watch->subscriber.watcher.buffer);
    pthread_mutex_unlock(mutex_of(watch));
    return tn__clock_now() < until;
}

bool tn__watch_is_connecting(struct tn_watch *watch)
{
    const struct tn__watcher *watcher = &watch->subscriber.watcher;
    pthread_mutex_lock(mutex_of(watch));
    const struct tn__watch_stream *stream =
        watcher->slots[watcher->slots[0].stream == nullptr].stream;
    bool is_connecting = stream == nullptr || stream->client.state != TN_WATCH_LISTENING;
    pthread_mutex_unlock(mutex_of(watch));
    return is_connecting;
}
