/* See streams.h. */
#define _GNU_SOURCE
#include "client/keys/streams.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/keys/stream_task.h"
#include "client/keys/watch_messages.h"
#include "client/loop/loop.h"
#include "common/base/numbers.h"
#include "common/os/clock.h"

/* Each turn takes a channel, and a page of a list. */
constexpr uint32_t TURNS_MAX = 16;

constexpr tn_time LACK_RETRY_NS = 100 * TN_MILLISECOND;
constexpr tn_time SAME_WARNING_NS = 250 * TN_MILLISECOND;

/* About what a decoded message needs in addition to its text, and what each of its pairs needs. */
constexpr size_t MESSAGE_BYTES = 1000;
constexpr size_t ITEM_BYTES = 800;

/* ---- Batches --------------------------------------------------------------------------------- */

struct tn__batch *tn__batch_new(enum tn__batch_kind kind, json_t *json, size_t text_bytes,
                                size_t items_count)
{
    struct tn__batch *batch = malloc(sizeof(*batch));
    if (batch == nullptr) {
        json_decref(json);
        return nullptr;
    }
    *batch = (struct tn__batch){.base.bytes = MESSAGE_BYTES + text_bytes + items_count * ITEM_BYTES,
                                .kind = kind,
                                .json = json};
    return batch;
}

void tn__batch_free(struct tn__batch *batch)
{
    if (batch != nullptr) {
        json_decref(batch->json);
        free(batch);
    }
}

static void forget_end(struct tn__subscriber *subscriber)
{
    json_decref(subscriber->reason);
    json_decref(subscriber->refusal);
    subscriber->reason = subscriber->refusal = nullptr;
}

void tn__subscriber_release(struct tn__subscriber *subscriber)
{
    struct tn__watch_buffer *buffer = &subscriber->watcher.buffer;
    while (buffer->first != nullptr) {
        tn__batch_free((struct tn__batch *)tn__watch_buffer_take(buffer, 0));
    }
    forget_end(subscriber);
    json_decref(subscriber->range);
}

/* ---- The set --------------------------------------------------------------------------------- */

void tn__streams_unlock(struct tn__streams *streams, const char *why, json_t *refusal)
{
    struct tn__watcher *watcher;
    struct tn__watch_stream *stream;
    while ((watcher = tn__watch_set_next_watcher(&streams->set)) != nullptr) {
        struct tn__subscriber *subscriber = (struct tn__subscriber *)watcher;
        if (watcher->end == TN_WATCHER_UNREACHABLE || watcher->end == TN_WATCHER_REFUSED) {
            subscriber->reason = why != nullptr ? json_string_nocheck(why) : nullptr;
            subscriber->refusal = json_incref(refusal);
        }
        tn__task_wake(subscriber->task);
    }
    while ((stream = tn__watch_set_next_stream(&streams->set)) != nullptr) {
        tn__stream_task_wake(stream);
    }
    tn_time open_at = tn__watch_set_open_at(&streams->set);
    pthread_mutex_unlock(&streams->mutex);
    if (open_at < streams->open_at) {
        streams->open_at = open_at;
        tn__task_wake(&streams->task);
    }
}

static int open_due_streams(struct tn__task *task)
{
    struct tn__streams *streams = task->context;
    tn_time now = tn__clock_now();
    streams->open_at = 0;
    while (tn__watch_set_is_due(&streams->set, now)) {
        if (!tn__stream_task_start(streams, now)) {
            tn__streams_warn(streams, nullptr, "may be out of date: out of memory; trying again");
            return tn__task_limit(task, now + LACK_RETRY_NS);
        }
    }
    streams->open_at = tn__watch_set_open_at(&streams->set);
    return tn__task_limit(task, streams->open_at);
}

struct tn__streams *tn__streams_open(struct tn__channels *channels, struct tn__loop *loop,
                                     tn_time silence_ns)
{
    struct tn__streams *streams = calloc(1, sizeof(*streams));
    if (streams != nullptr) {
        streams->channels = channels;
        pthread_mutex_init(&streams->mutex, nullptr);
        tn__watch_set_init(&streams->set, silence_ns, channels->settings.timeout);
        tn__task_init(&streams->task, loop, open_due_streams, streams);
        TAILQ_INIT(&streams->turns);
    }
    return streams;
}

void tn__streams_close(struct tn__streams *streams)
{
    if (streams != nullptr) {
        pthread_mutex_destroy(&streams->mutex);
        free(streams);
    }
}

/* ---- Subscribers ----------------------------------------------------------------------------- */

void tn__streams_add(struct tn__streams *streams, struct tn__subscriber *subscriber)
{
    if (!streams->has_task) {
        streams->has_task = true;
        tn__loop_add(&streams->task);
    }
    forget_end(subscriber);
    pthread_mutex_lock(&streams->mutex);
    subscriber->watcher.request_bytes = tn__watch_request_bytes(subscriber->range);
    tn__watch_set_add(&streams->set, &subscriber->watcher, tn__clock_now());
    tn__streams_unlock(streams, nullptr, nullptr);
}

void tn__streams_remove(struct tn__streams *streams, struct tn__subscriber *subscriber)
{
    tn__streams_end_turn(streams, subscriber);
    pthread_mutex_lock(&streams->mutex);
    tn__watch_set_remove(&subscriber->watcher);
    tn__streams_unlock(streams, nullptr, nullptr);
}

void tn__streams_tend(struct tn__streams *streams, struct tn__subscriber *subscriber)
{
    struct tn__watcher *watcher = &subscriber->watcher;
    pthread_mutex_lock(&streams->mutex);
    tn__watch_set_resume(&streams->set, watcher);
    bool warns = tn__watch_buffer_tick(&watcher->buffer, tn__clock_now());
    const struct tn__watch_stream *failing = tn__watcher_failing_stream(watcher);
    (void)tn__task_limit(subscriber->task, tn__watch_buffer_warn_at(&watcher->buffer));
    tn__streams_unlock(streams, nullptr, nullptr);
    if (warns && failing != nullptr) {
        tn__stream_task_warn(failing, subscriber);
    } else if (warns) {
        tn__streams_warn(streams, subscriber,
                         "may be out of date: its reader has not caught up with the store for %g "
                         "s. Read the events faster, or raise the timeout",
                         (double)watcher->buffer.proof_ns / (double)TN_SECOND);
    }
}

bool tn__streams_take_turn(struct tn__streams *streams, struct tn__subscriber *subscriber)
{
    if (subscriber->turn == TN_SUBSCRIBER_RESTS && streams->turns_count < TURNS_MAX) {
        subscriber->turn = TN_SUBSCRIBER_HAS_TURN;
        streams->turns_count++;
    } else if (subscriber->turn == TN_SUBSCRIBER_RESTS) {
        subscriber->turn = TN_SUBSCRIBER_QUEUES;
        TAILQ_INSERT_TAIL(&streams->turns, subscriber, in_turns);
    }
    return subscriber->turn == TN_SUBSCRIBER_HAS_TURN;
}

void tn__streams_end_turn(struct tn__streams *streams, struct tn__subscriber *subscriber)
{
    struct tn__subscriber *next = TAILQ_FIRST(&streams->turns);
    if (subscriber->turn == TN_SUBSCRIBER_QUEUES) {
        TAILQ_REMOVE(&streams->turns, subscriber, in_turns);
    } else if (subscriber->turn == TN_SUBSCRIBER_HAS_TURN && next != nullptr) {
        TAILQ_REMOVE(&streams->turns, next, in_turns);
        next->turn = TN_SUBSCRIBER_HAS_TURN;
        tn__task_wake(next->task);
    } else if (subscriber->turn == TN_SUBSCRIBER_HAS_TURN) {
        streams->turns_count--;
    }
    subscriber->turn = TN_SUBSCRIBER_RESTS;
}

void tn__subscriber_name(const struct tn__subscriber *subscriber,
                         char name[TN_SUBSCRIBER_NAME_BYTES])
{
    struct tn__json_bytes key = tn__json_decode(subscriber->range, "key");
    (void)snprintf(name, TN_SUBSCRIBER_NAME_BYTES, "the watch of \"%.*s\"",
                   (int)tn__smaller(key.count, 300), key.at != nullptr ? key.at : "");
    free(key.at);
}

void tn__streams_warn(struct tn__streams *streams, const struct tn__subscriber *subscriber,
                      const char *format, ...)
{
    const struct tn__channel_settings *settings = &streams->channels->settings;
    char text[TN_CALL_MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-security.VAList): it does not know the va_start() of C23 */
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    tn_time now = tn__clock_now();
    if (now < streams->warned_at + SAME_WARNING_NS &&
        strncmp(text, streams->warning, sizeof(streams->warning) - 1) == 0) {
        return;
    }
    streams->warned_at = now;
    (void)snprintf(streams->warning, sizeof(streams->warning), "%.127s", text);
    const struct tn__caller caller = {.on_warning = settings->on_warning, .data = settings->data};
    char name[TN_SUBSCRIBER_NAME_BYTES] = "each watch";
    if (subscriber != nullptr) {
        tn__subscriber_name(subscriber, name);
    }
    tn__caller_warn(&caller, "%s %s", name, text);
}
