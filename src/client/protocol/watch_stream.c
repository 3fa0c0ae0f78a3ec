/* See watch_stream.h. */
#include "client/protocol/watch_stream.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"

/* A server rounds the interval down to a multiple of this. */
constexpr tn_time STREAM_PROGRESS_NS_MIN = 100 * TN_MILLISECOND;

/* A watcher lags if it gets more between two progress notifications. */
constexpr size_t LAG_BYTES = 4 * TN_WATCH_BUFFER_BYTES;

static tn_time stream_progress_ns(const struct tn__watch_stream *stream)
{
    tn_time shorter_ns = tn__smaller(stream->client.silence_ns, stream->client.timeout_ns);
    return tn__larger(shorter_ns / 8, STREAM_PROGRESS_NS_MIN);
}

static void raise_revision(int64_t *revision, int64_t to)
{
    *revision = to > *revision ? to : *revision;
}

tn_time tn__watch_stream_prepare(struct tn__watch_stream *stream)
{
    struct tn__watch_client *client = &stream->client;
    int64_t next = INT64_MAX;
    uint32_t count = 0;
    for (uint32_t i = 0; i < stream->slots_count; i++) {
        struct tn__watcher *watcher = stream->watchers[i];
        if (watcher != nullptr) {
            watcher->slots[watcher->slots[0].stream != stream].index = count;
            stream->watchers[count++] = watcher;
            next = watcher->next < next ? watcher->next : next;
            raise_revision(&client->reported, watcher->reported);
        }
    }
    tn_assert(count == stream->watchers_count && count > 0);
    tn__watch_client_move(client, next);
    stream->slots_count = count;
    stream->answered_count = 0;
    stream->wasted_bytes = stream->recent_bytes = 0;
    return stream_progress_ns(stream);
}

struct tn__watcher *tn__watch_stream_checked(struct tn__watch_stream *stream)
{
    stream->checked = 0;
    while (stream->watchers[stream->checked] == nullptr) {
        stream->checked++;
    }
    return stream->watchers[stream->checked];
}

/* ---- What concerns all watchers -------------------------------------------------------------- */

/* W1, W5: what holds for the stream holds for each watcher. */
static void spread_position(struct tn__watch_stream *stream, tn_time now)
{
    const struct tn__watch_client *client = &stream->client;
    tn_time proof = tn__watch_client_in_touch_until(client);
    for (uint32_t i = 0; i < stream->slots_count; i++) {
        struct tn__watcher *watcher = stream->watchers[i];
        if (watcher == nullptr) {
            continue;
        }
        raise_revision(&watcher->next, client->next);
        raise_revision(&watcher->reported, client->reported);
        watcher->cluster = client->cluster;
        watcher->recent_bytes = stream->recent_bytes == 0 ? 0 : watcher->recent_bytes;
        if (proof > stream->proof && !watcher->is_waiter) {
            tn_time warn_at = tn__watch_buffer_warn_at(&watcher->buffer);
            tn__watch_buffer_prove(&watcher->buffer, proof, now);
            if (tn__watch_buffer_warn_at(&watcher->buffer) < warn_at) {
                tn__watch_set_notify(stream->set, watcher);
            }
        }
    }
    stream->proof = tn__larger(stream->proof, proof);
}

/* The stream has created all its watchers, so the streams that it has absorbed can end. */
static void take_over_watchers(struct tn__watch_stream *stream)
{
    for (uint32_t i = 0; i < stream->slots_count; i++) {
        struct tn__watcher *watcher = stream->watchers[i];
        struct tn__watch_stream *other =
            watcher != nullptr ? tn__watcher_other_stream(watcher, stream) : nullptr;
        if (other != nullptr) {
            tn__watch_stream_release(other, watcher);
        }
    }
    tn__watch_stream_end_opening(stream);
}

/* True: the watcher has another stream, and stays there. */
static bool leaves_for_other(struct tn__watch_stream *stream, struct tn__watcher *watcher,
                             tn_time now)
{
    if (tn__watcher_other_stream(watcher, stream) == nullptr) {
        return false;
    }
    tn__watch_set_defer_merges(stream->set, now);
    tn__watch_stream_release(stream, watcher);
    return true;
}

/* Watchers with another stream stay there. The others get `end`, unless that is GOES_ON. */
static void fail_watchers(struct tn__watch_stream *stream, enum tn__watcher_end end, tn_time now)
{
    for (uint32_t i = 0; i < stream->slots_count; i++) {
        struct tn__watcher *watcher = stream->watchers[i];
        if (watcher != nullptr && !leaves_for_other(stream, watcher, now) &&
            end != TN_WATCHER_GOES_ON) {
            tn__watch_set_drop(stream->set, watcher, end, 0);
        }
    }
    stream->was_calm = false;
    tn__watch_stream_end_opening(stream);
}

/* A merge ends with a progress notification. If that follows a long backlog, the watchers that wait
 * for the next opening must not wait for it. So the merge is given up, unless the set needs it. */
static void settle_opening(struct tn__watch_stream *stream, tn_time now)
{
    if (stream->is_merging && stream->recent_bytes <= LAG_BYTES) {
        return;
    }
    if (stream->is_merging && !tn__watch_set_is_crowded(stream->set)) {
        fail_watchers(stream, TN_WATCHER_GOES_ON, now);
    } else {
        take_over_watchers(stream);
    }
}

/* W2, W4. A watcher that has begun with the new store has lost nothing. */
static void reset_watchers(struct tn__watch_stream *stream, enum tn__watcher_end end)
{
    int64_t revision = stream->action.revision;
    for (uint32_t i = 0; i < stream->slots_count; i++) {
        struct tn__watcher *watcher = stream->watchers[i];
        if (watcher != nullptr && end == TN_WATCHER_BEHIND && watcher->reported <= revision) {
            tn__watch_set_requeue(stream->set, watcher, false);
        } else if (watcher != nullptr) {
            tn__watch_set_drop(stream->set, watcher, end, revision);
        }
    }
}

/* True: one of them is owed the stream's warning. */
static bool lose_watchers(struct tn__watch_stream *stream)
{
    bool owes_warning = false;
    for (uint32_t i = 0; i < stream->slots_count; i++) {
        struct tn__watcher *watcher = stream->watchers[i];
        if (watcher != nullptr && !watcher->is_waiter &&
            tn__watcher_other_stream(watcher, stream) == nullptr) {
            owes_warning |= tn__watch_buffer_lose(&watcher->buffer);
        }
    }
    return owes_warning;
}

/* Each buffer reports the end of its own proof, so the stream's warning BEHIND is dropped. */
static struct tn__watch_action advance_stream(struct tn__watch_stream *stream,
                                              const struct tn__watch_event *event, tn_time now)
{
    const struct tn__watch_client *client = &stream->client;
    enum tn__watch_state before = client->state;
    struct tn__watch_action *action = &stream->action;
    *action = tn__watch_client_step(&stream->client, event, now);
    if (action->kind == TN_WATCH_DO_GIVE_UP) {
        fail_watchers(stream, TN_WATCHER_UNREACHABLE, now);
    } else if (client->state == TN_WATCH_RESET) {
        reset_watchers(stream, action->kind == TN_WATCH_DO_RESET_FOREIGN ? TN_WATCHER_FOREIGN
                                                                         : TN_WATCHER_BEHIND);
    } else if (action->kind == TN_WATCH_DO_CONNECT && before > TN_WATCH_CONNECTING) {
        fail_watchers(stream, TN_WATCHER_GOES_ON, now);
    } else if (action->kind == TN_WATCH_DO_DELIVER) {
        /* No buffer has these changes yet, so the stream's position does not hold for all. */
    } else if (tn__watch_client_in_touch_until(client) > stream->proof ||
               event->kind == TN_WATCH_GOT_PROGRESS ||
               (before == TN_WATCH_READING && event->kind == TN_WATCH_GOT_OK) ||
               (before == TN_WATCH_CREATING && client->state == TN_WATCH_LISTENING)) {
        spread_position(stream, now);
    }
    if (action->warning == TN_WATCH_WARN_BEHIND ||
        (action->warning != TN_WATCH_WARN_NONE && !lose_watchers(stream))) {
        action->warning = TN_WATCH_WARN_NONE;
    }
    if (stream->is_opening && client->state == TN_WATCH_LISTENING &&
        stream->answered_count == stream->slots_count) {
        settle_opening(stream, now);
    }
    return *action;
}

static struct tn__watch_action repeat_stream_action(struct tn__watch_stream *stream)
{
    stream->action.warning = TN_WATCH_WARN_NONE;
    return stream->action;
}

struct tn__watch_action tn__watch_stream_step(struct tn__watch_stream *stream,
                                              const struct tn__watch_event *event, tn_time now)
{
    static const struct tn__watch_event failure = {.kind = TN_WATCH_GOT_FAILED};
    enum tn__watch_action_kind kind = stream->action.kind;
    tn_assert(stream->watchers_count > 0 && !stream->is_paused);
    if (event->kind == TN_WATCH_GOT_DENIED && kind == TN_WATCH_DO_LISTEN) {
        fail_watchers(stream, TN_WATCHER_REFUSED, now);
        return repeat_stream_action(stream);
    }
    if (event->kind == TN_WATCH_GOT_DENIED && kind == TN_WATCH_DO_READ && stream->slots_count > 1) {
        struct tn__watcher *denied = stream->watchers[stream->checked];
        if (denied != nullptr) {
            tn__watch_set_drop(stream->set, denied, TN_WATCHER_REFUSED, 0);
        }
        return repeat_stream_action(stream);
    }
    stream->heard_at = event->has_part ? now : stream->heard_at;
    /* In a quiet store, no check would find a stream that has died during its opening. */
    bool is_stuck = event->kind == TN_WATCH_GOT_SILENCE && stream->answered_count > 0 &&
                    (stream->answered_count < stream->slots_count || stream->is_merging) &&
                    now >= stream->heard_at + stream->client.timeout_ns;
    bool is_denied = event->kind == TN_WATCH_GOT_DENIED && kind != TN_WATCH_DO_CONNECT;
    return advance_stream(stream, is_stuck || is_denied ? &failure : event, now);
}

/* ---- Messages -------------------------------------------------------------------------------- */

/* The message says nothing about the stream's position. `is_work`: the server has had to do that
 * before its next progress notification. */
static struct tn__watch_action pass_over_message(struct tn__watch_stream *stream, bool is_work,
                                                 tn_time now)
{
    const struct tn__watch_event event = {.kind = TN_WATCH_GOT_SILENCE, .has_part = is_work};
    return stream->watchers_count == 0 || stream->client.state == TN_WATCH_CREATING
               ? repeat_stream_action(stream)
               : advance_stream(stream, &event, now);
}

/* The server may drop a part of the request, and its progress notifications prove nothing. */
static void dissolve_stream(struct tn__watch_stream *stream, tn_time now)
{
    for (uint32_t i = 0; i < stream->slots_count; i++) {
        struct tn__watcher *watcher = stream->watchers[i];
        if (watcher == nullptr || leaves_for_other(stream, watcher, now)) {
            continue;
        }
        if (watcher->is_waiter) {
            tn__watch_set_drop(stream->set, watcher, TN_WATCHER_UNSHARED, 0);
        } else {
            tn__watch_set_requeue(stream->set, watcher, false);
        }
    }
}

static struct tn__watch_action take_creation(struct tn__watch_stream *stream,
                                             const struct tn__watch_message *message, tn_time now)
{
    if (stream->answered_count == stream->slots_count) {
        return pass_over_message(stream, false, now);
    }
    struct tn__watcher *watcher = stream->watchers[stream->answered_count++];
    bool is_first = stream->client.state == TN_WATCH_CREATING;
    if (is_first) {
        tn__watch_stream_set_shared(stream, message->is_shared);
        stream->client.progress_ns = message->is_shared ? stream_progress_ns(stream) : 0;
    }
    if (is_first && !message->is_shared &&
        (stream->slots_count > 1 || stream->is_merging || watcher->is_waiter)) {
        dissolve_stream(stream, now);
        return repeat_stream_action(stream);
    }
    if (watcher != nullptr && !watcher->has_begun) {
        watcher->has_begun = true;
        tn__watch_set_notify(stream->set, watcher);
    }
    if (watcher != nullptr && (watcher->cluster == message->event.cluster ||
                               watcher->cluster == 0 || message->event.cluster == 0)) {
        raise_revision(&watcher->reported, message->event.revision);
    }
    return is_first ? advance_stream(stream, &message->event, now)
                    : pass_over_message(stream, true, now);
}

/* A stream may be refused a revision that the watcher has got from its other stream meanwhile. */
static void end_watcher(struct tn__watch_stream *stream, struct tn__watcher *watcher,
                        const struct tn__watch_event *event, tn_time now)
{
    if (leaves_for_other(stream, watcher, now)) {
        return;
    }
    if (event->kind == TN_WATCH_GOT_DENIED) {
        tn__watch_set_drop(stream->set, watcher, TN_WATCHER_REFUSED, 0);
    } else if (watcher->next >= event->revision && stream->client.progress_ns != 0) {
        tn__watch_set_requeue(stream->set, watcher, false);
    } else {
        tn__watch_set_drop(stream->set, watcher, TN_WATCHER_COMPACTED, event->revision);
    }
}

/* W6. The watcher lacks the message's last change. */
static void deliver_changes(struct tn__watch_stream *stream, struct tn__watcher *watcher,
                            struct tn__watch_message *message)
{
    struct tn__watch_set *set = stream->set;
    bool is_alone = stream->watchers_count == 1 && !stream->is_opening;
    if (tn__watch_buffer_is_full(&watcher->buffer) && !is_alone) {
        tn__watch_set_requeue(set, watcher, true);
        return;
    }
    watcher->recent_bytes += message->batch->bytes;
    message->batch->first = watcher->next;
    tn__watch_buffer_add(&watcher->buffer, message->batch);
    tn__watch_buffer_expect(&watcher->buffer, stream->heard_at); /* the list may be unread, too */
    message->batch = nullptr;
    watcher->next = message->event.last_change + (message->event.last_change < INT64_MAX);
    raise_revision(&watcher->reported, message->event.revision);
    tn__watch_set_notify(set, watcher);
    stream->is_paused = is_alone && tn__watch_buffer_is_full(&watcher->buffer);
    if (stream->watchers_count > 1 && watcher->recent_bytes > LAG_BYTES) {
        watcher->recent_bytes = 0;
        if (!tn__watch_set_is_crowded(set)) {
            tn__watch_set_requeue(set, watcher, true);
        }
    }
}

static struct tn__watch_action take_changes(struct tn__watch_stream *stream, uint32_t slot,
                                            struct tn__watch_message *message, tn_time now)
{
    struct tn__watch_event event = message->event;
    if (stream->slots_count > 1) {
        event.last_change = 0; /* W1 */
    }
    struct tn__watch_action action = advance_stream(stream, &event, now);
    if (action.kind != TN_WATCH_DO_DELIVER) {
        return action;
    }
    struct tn__watcher *watcher = stream->watchers[slot];
    stream->recent_bytes += message->batch->bytes;
    if (watcher == nullptr) {
        tn__watch_stream_waste(stream, message->batch->bytes);
    } else if (message->event.last_change >= watcher->next) {
        deliver_changes(stream, watcher, message);
    }
    return action;
}

static struct tn__watch_action take_progress(struct tn__watch_stream *stream,
                                             const struct tn__watch_message *message, tn_time now)
{
    if (stream->answered_count < stream->slots_count && stream->slots_count > 1) {
        return pass_over_message(stream, false, now); /* W1 */
    }
    stream->was_calm = stream->recent_bytes <= TN_STREAM_CALM_BYTES_MAX;
    stream->recent_bytes = 0;
    stream->is_merging = stream->is_merging && message->id != -1;
    return advance_stream(stream, &message->event, now);
}

struct tn__watch_action tn__watch_stream_take(struct tn__watch_stream *stream,
                                              struct tn__watch_message *message, tn_time now)
{
    const struct tn__watch_event *event = &message->event;
    bool is_single = stream->slots_count == 1;
    tn_assert(stream->watchers_count > 0 && stream->action.kind == TN_WATCH_DO_LISTEN);
    stream->heard_at = now;
    if (event->kind == TN_WATCH_GOT_CREATED) {
        return take_creation(stream, message, now);
    }
    if (event->kind == TN_WATCH_GOT_PROGRESS && (is_single || message->id == -1)) {
        return take_progress(stream, message, now);
    }
    bool is_refusal = event->kind == TN_WATCH_GOT_DENIED && message->id == -1 &&
                      stream->answered_count < stream->slots_count;
    stream->answered_count += is_refusal;
    uint64_t slot =
        is_single ? 0 : (is_refusal ? stream->answered_count : (uint64_t)message->id) - 1;
    if (!is_single && slot >= stream->answered_count) { /* the message may have had changes */
        return advance_stream(stream, &(struct tn__watch_event){.kind = TN_WATCH_GOT_FAILED}, now);
    }
    if (event->kind == TN_WATCH_GOT_CHANGES) {
        return take_changes(stream, (uint32_t)slot, message, now);
    }
    struct tn__watcher *watcher = stream->watchers[slot];
    bool is_progress = event->kind == TN_WATCH_GOT_PROGRESS;
    if (watcher != nullptr && !is_progress) {
        end_watcher(stream, watcher, event, now);
    } else if (watcher != nullptr && event->revision < INT64_MAX &&
               stream->client.state == TN_WATCH_LISTENING) {
        raise_revision(&watcher->next, event->revision + 1);
        raise_revision(&watcher->reported, event->revision);
    }
    return pass_over_message(stream, !is_progress, now);
}
