/* The task of a watch: see watch_task.h. */
#define _GNU_SOURCE
#include "client/public/watch_task.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/keys/page_reading.h"
#include "common/os/clock.h"

constexpr tn_time RESTART_NS = 500 * TN_MILLISECOND;
constexpr tn_time RETRY_NS = 100 * TN_MILLISECOND;

/* The first read uses only `reading.repeated`. */
struct tn__watch_request {
    struct tn__channel *channel;
    struct tn__page_reading reading;
    struct tn__call_answer refusal; /* of the first read, for a watch that `gives_up` */
    tn_time begun_at;
    char subject[TN_SUBSCRIBER_NAME_BYTES];
};

static struct tn__streams *lock_streams(const struct tn_watch *watch)
{
    pthread_mutex_lock(&watch->client->streams->mutex);
    return watch->client->streams;
}

static void unlock_streams(const struct tn_watch *watch)
{
    pthread_mutex_unlock(&watch->client->streams->mutex);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static void stop_request(struct tn_watch *watch)
{
    struct tn__watch_request *request = watch->request;
    if (request != nullptr) {
        tn__page_reading_stop(&request->reading);
        tn__repeated_stop(&request->reading.repeated);
        request->channel->caller.on_warning = watch->client->channels.settings.on_warning;
        request->channel->caller.subject = nullptr;
        tn__channels_return(request->channel);
        json_decref(request->refusal.json);
        free(request);
        watch->request = nullptr;
    }
}

/* The reader gets the error after the batches. */
static int report(struct tn_watch *watch, int error, const char *why, json_t *refusal)
{
    const char *code = watch->request != nullptr ? watch->request->reading.repeated.code : "";
    json_t *text = json_string_nocheck(why);
    lock_streams(watch);
    json_decref(watch->why);
    json_decref(watch->refusal);
    watch->error = error;
    watch->why = text;
    watch->refusal = json_incref(refusal);
    (void)snprintf(watch->code, sizeof(watch->code), "%s", error == TN_ERROR_DENIED ? code : "");
    (void)tn__watch_buffer_lose(&watch->subscriber.watcher.buffer);
    unlock_streams(watch);
    stop_request(watch);
    tn__streams_end_turn(watch->client->streams, &watch->subscriber);
    bool goes_on = error == TN_ERROR_COMPACTED && !watch->options.skips_list;
    watch->state = goes_on ? TN_WATCH_TASK_REPORTS : TN_WATCH_TASK_ENDED;
    return TN_OK;
}

static int report_shortage(struct tn_watch *watch)
{
    return report(watch, TN_ERROR_NO_MEMORY, "out of memory", nullptr);
}

/* Errors: TN_ERROR_NO_MEMORY. */
static int take_channel(struct tn_watch *watch)
{
    if (!tn__streams_take_turn(watch->client->streams, &watch->subscriber)) {
        return TN_PENDING;
    }
    struct tn__watch_request *request = calloc(1, sizeof(*request));
    struct tn__channel *channel =
        request != nullptr ? tn__channels_take(&watch->client->channels) : nullptr;
    if (channel == nullptr) {
        free(request);
        return TN_ERROR_NO_MEMORY;
    }
    request->channel = channel;
    tn__subscriber_name(&watch->subscriber, request->subject);
    channel->caller.subject = request->subject;
    if (watch->options.gives_up) { /* its error has the reason */
        request->channel->caller.on_warning = nullptr;
    }
    request->begun_at = tn__clock_now();
    watch->request = request;
    return TN_OK;
}

static void end_request(struct tn_watch *watch)
{
    stop_request(watch);
    tn__streams_end_turn(watch->client->streams, &watch->subscriber);
}

/* ---- The list -------------------------------------------------------------------------------- */

/* False: `batch` is NULL. */
static bool add_batch(struct tn_watch *watch, struct tn__batch *batch)
{
    if (batch == nullptr) {
        return false;
    }
    struct tn__watch_buffer *buffer = &watch->subscriber.watcher.buffer;
    batch->revision = watch->page.revision;
    lock_streams(watch);
    tn__watch_buffer_add(buffer, &batch->base);
    if (batch->kind == TN_BATCH_LIST_END) {
        tn__watch_buffer_prove(buffer, watch->listed_at + buffer->proof_ns, tn__clock_now());
    }
    unlock_streams(watch);
    return true;
}

static bool add_mark(struct tn_watch *watch, enum tn__batch_kind kind)
{
    return add_batch(watch, tn__batch_new(kind, nullptr, 0, 0));
}

/* False: the task is woken when the reader has taken everything. */
static bool has_reader_caught_up(struct tn_watch *watch)
{
    lock_streams(watch);
    bool has = watch->subscriber.watcher.buffer.first == nullptr && watch->error == TN_OK;
    watch->awaits_reader = !has;
    unlock_streams(watch);
    return has;
}

static int begin_following(struct tn_watch *watch)
{
    end_request(watch);
    tn__streams_add(watch->client->streams, &watch->subscriber);
    watch->state = TN_WATCH_TASK_FOLLOWS;
    return TN_OK;
}

static void start_page(struct tn_watch *watch)
{
    tn__page_reading_start(&watch->request->reading, watch->request->channel, &watch->page,
                           TN_TIME_NEVER);
}

/* The first page follows at once, so that an unread watch of a few keys gets its stream. */
static int begin_list(struct tn_watch *watch, int64_t revision)
{
    json_decref(watch->page.last);
    watch->page = (struct tn__page){
        .range = watch->subscriber.range, .revision = revision, .limit = TN_PAGE_PAIRS_FIRST};
    watch->listed_at = watch->request->begun_at;
    watch->give_up_at = 0;
    watch->owes_list_begin = watch->options.gives_up;
    if (!watch->owes_list_begin && !add_mark(watch, TN_BATCH_LIST_BEGIN)) {
        return report_shortage(watch);
    }
    start_page(watch);
    watch->state = TN_WATCH_TASK_LISTS;
    return TN_OK;
}

static void start_read(struct tn_watch *watch)
{
    struct tn__watch_request *request = watch->request;
    const struct tn__call_request count = {
        .path = "/v3/kv/range",
        .body = tn__json_merge(json_pack("{s:b}", "count_only", 1),
                               json_incref(watch->subscriber.range))};
    tn__repeated_start(&request->reading.repeated, request->channel, &count,
                       watch->options.gives_up ? request->channel->caller.timeout : TN_TIME_NEVER);
    request->channel->refusal = watch->options.gives_up ? &request->refusal : nullptr;
}

static int step_read(struct tn_watch *watch)
{
    if (watch->options.skips_list) {
        return begin_following(watch);
    }
    if (watch->request == nullptr) {
        int result = take_channel(watch);
        if (result != TN_OK) {
            return result == TN_PENDING ? result : report_shortage(watch);
        }
        start_read(watch);
    }
    struct tn__watch_request *request = watch->request;
    json_t *answer;
    int result = tn__repeated_step(&request->reading.repeated, &watch->task, &answer);
    if (result != TN_OK) {
        return result == TN_PENDING
                   ? result
                   : report(watch, result, request->reading.repeated.why, request->refusal.json);
    }
    request->channel->refusal = nullptr;
    struct tn__watcher *watcher = &watch->subscriber.watcher;
    if (watcher->reported == 0) {
        watcher->reported = tn__json_revision(answer);
        watcher->cluster = tn__json_cluster(answer);
    }
    json_decref(answer);
    if (watcher->reported <= 0) {
        const struct tn__caller *caller = &request->channel->caller;
        (void)snprintf(request->reading.repeated.why, sizeof(request->reading.repeated.why),
                       "%s answers a read without a revision: check the endpoints",
                       caller->nodes[caller->current].endpoint);
        return report(watch, TN_ERROR_DENIED, request->reading.repeated.why, nullptr);
    }
    return watcher->next == 0 ? begin_list(watch, watcher->reported) : begin_following(watch);
}

/* Takes `answer`. False: out of memory. */
static bool add_page(struct tn_watch *watch, json_t *answer)
{
    if (watch->owes_list_begin && !add_mark(watch, TN_BATCH_LIST_BEGIN)) {
        json_decref(answer);
        return false;
    }
    watch->owes_list_begin = false;
    const json_t *pairs = json_object_get(answer, "kvs");
    size_t bytes = 0;
    for (size_t i = 0; i < json_array_size(pairs); i++) {
        const json_t *pair = json_array_get(pairs, i);
        bytes += json_string_length(json_object_get(pair, "key")) +
                 json_string_length(json_object_get(pair, "value"));
    }
    if (json_array_size(pairs) == 0) {
        json_decref(answer);
        return true;
    }
    return add_batch(watch, tn__batch_new(TN_BATCH_PAGE, answer, bytes, json_array_size(pairs)));
}

/* A page has no time limit, because it may come over a slow link. So this waits for a failure. */
static bool gives_page_up(const struct tn_watch *watch)
{
    const struct tn__watch_request *request = watch->request;
    return watch->options.gives_up && request->reading.state == TN_READING_REPEATS &&
           request->reading.repeated.decisions.step == TN_REPEAT_PAUSE &&
           tn__clock_now() >= request->begun_at + request->channel->caller.timeout;
}

static int step_list(struct tn_watch *watch)
{
    if (watch->request == nullptr) {
        int result = has_reader_caught_up(watch) ? take_channel(watch) : TN_PENDING;
        if (result != TN_OK) {
            return result == TN_PENDING ? result : report_shortage(watch);
        }
        start_page(watch);
    }
    struct tn__page_reading *reading = &watch->request->reading;
    json_t *answer;
    int result = tn__page_reading_step(reading, &watch->task, &answer);
    result = result == TN_PENDING && gives_page_up(watch) ? TN_ERROR_TIMEOUT : result;
    if (result != TN_OK) {
        return result == TN_PENDING ? result
                                    : report(watch, result, reading->repeated.why, nullptr);
    }
    end_request(watch);
    if (!add_page(watch, answer)) {
        return report_shortage(watch);
    }
    if (watch->page.limit > 0) {
        return TN_OK;
    }
    json_decref(watch->page.last);
    watch->page.last = nullptr;
    watch->subscriber.watcher.next = watch->page.revision + 1;
    return add_mark(watch, TN_BATCH_LIST_END) ? begin_following(watch) : report_shortage(watch);
}

/* ---- The changes ----------------------------------------------------------------------------- */

static int report_lost_changes(struct tn_watch *watch)
{
    const struct tn__watcher *watcher = &watch->subscriber.watcher;
    char why[TN_HTTP_WHY_BYTES] = "the store is now that of another cluster: it was restored or "
                                  "replaced, or the endpoints belong to different clusters";
    if (watcher->end == TN_WATCHER_COMPACTED) {
        (void)snprintf(
            why, sizeof(why),
            "the watch is at revision %lld, but changes before revision %lld are no longer stored",
            (long long)watcher->next, (long long)watcher->end_revision);
    } else if (watcher->end == TN_WATCHER_BEHIND) {
        (void)snprintf(why, sizeof(why),
                       "the store has gone back from revision %lld to %lld: it was restored, or "
                       "has begun anew",
                       (long long)watcher->reported, (long long)watcher->end_revision);
    }
    return report(watch, TN_ERROR_COMPACTED, why, nullptr);
}

static const char *reason_of_end(const struct tn_watch *watch)
{
    const json_t *reason = watch->subscriber.reason;
    return reason != nullptr ? json_string_value(reason) : "out of memory";
}

/* A new stream gets one attempt. After a list, servers may be restarting, so it gets more. */
static bool retries_first_stream(struct tn_watch *watch, tn_time now)
{
    const struct tn__watcher *watcher = &watch->subscriber.watcher;
    if (watch->give_up_at == 0) {
        watch->give_up_at = now + watch->client->options.timeout;
    }
    return !watch->options.skips_list && watcher->end == TN_WATCHER_UNREACHABLE &&
           !watcher->has_begun && now < watch->give_up_at;
}

static int step_following(struct tn_watch *watch)
{
    const struct tn__watcher *watcher = &watch->subscriber.watcher;
    if (watcher->state != TN_WATCHER_OUTSIDE) {
        return TN_PENDING;
    }
    if (watcher->end >= TN_WATCHER_COMPACTED) {
        return report_lost_changes(watch);
    }
    tn_time now = tn__clock_now();
    if (watch->options.gives_up && !retries_first_stream(watch, now)) {
        return report(watch,
                      watcher->end == TN_WATCHER_REFUSED ? TN_ERROR_DENIED : TN_ERROR_TIMEOUT,
                      reason_of_end(watch), watch->subscriber.refusal);
    }
    watch->pause_end = now + (watch->options.gives_up ? RETRY_NS : RESTART_NS);
    watch->state = TN_WATCH_TASK_PAUSES;
    return TN_OK;
}

static int step_pause(struct tn_watch *watch)
{
    if (tn__task_pause(&watch->task, watch->pause_end) == TN_PENDING) {
        return TN_PENDING;
    }
    if (watch->options.gives_up) {
        return begin_following(watch);
    }
    tn__streams_warn(watch->client->streams, &watch->subscriber,
                     "was interrupted: %s; trying again", reason_of_end(watch));
    watch->state = TN_WATCH_TASK_READS;
    return TN_OK;
}

/* ---- The task -------------------------------------------------------------------------------- */

static int step_report(struct tn_watch *watch)
{
    struct tn__watcher *watcher = &watch->subscriber.watcher;
    if (!has_reader_caught_up(watch)) {
        return TN_PENDING;
    }
    lock_streams(watch);
    *watcher = (struct tn__watcher){.buffer.proof_ns = watcher->buffer.proof_ns};
    unlock_streams(watch);
    watch->state = TN_WATCH_TASK_READS;
    return TN_OK;
}

/* Each of these returns TN_OK if it has made progress. */
static int (*const steps[])(struct tn_watch *) = {
    [TN_WATCH_TASK_READS] = step_read,        [TN_WATCH_TASK_LISTS] = step_list,
    [TN_WATCH_TASK_FOLLOWS] = step_following, [TN_WATCH_TASK_PAUSES] = step_pause,
    [TN_WATCH_TASK_REPORTS] = step_report,
};

int tn__watch_step(struct tn__task *task)
{
    struct tn_watch *watch = task->context;
    struct tn__streams *streams = lock_streams(watch);
    bool is_closing = watch->is_closing;
    unlock_streams(watch);
    if (is_closing || atomic_load(&watch->is_cancelled) ||
        atomic_load(&watch->client->is_cancelled)) {
        stop_request(watch);
        tn__streams_remove(streams, &watch->subscriber);
        watch->state = TN_WATCH_TASK_ENDED;
    }
    while (watch->state != TN_WATCH_TASK_ENDED && steps[watch->state](watch) == TN_OK) {
    }
    if (watch->state == TN_WATCH_TASK_FOLLOWS) {
        tn__streams_tend(streams, &watch->subscriber);
    }
    lock_streams(watch);
    tn__watch_announce(watch);
    unlock_streams(watch);
    return is_closing ? TN_OK : TN_PENDING;
}
