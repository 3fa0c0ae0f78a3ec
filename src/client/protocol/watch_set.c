/* See watch_set.h. */
#include "client/protocol/watch_set.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"

/* Streams that open at once at a server that does not share. */
constexpr uint32_t UNSHARED_OPENINGS_MAX = 16;

/* With fewer small streams, a new watcher absorbs none. It may well be closed again soon. */
constexpr uint32_t STREAMS_FEW = 4;

constexpr tn_time MERGE_INTERVAL_NS = TN_SECOND;

/* A watcher that begins so far in the past lags. */
constexpr int64_t LAG_REVISIONS = 1000;

/* About the bytes that cost as much to receive as a new stream, and as each of its watchers. */
constexpr size_t OPENING_COST_BYTES = 256U << 10;
constexpr size_t WATCHER_COST_BYTES = 4U << 10;

/* ---- Lists ----------------------------------------------------------------------------------- */

static void unlink_watch(struct tn__watch_link *link)
{
    if (link->next != nullptr) {
        link->next->before = link->before;
        link->before->next = link->next;
        *link = (struct tn__watch_link){};
    }
}

/* A link that is in the list already keeps its place. */
static void link_watch(struct tn__watch_link *head, struct tn__watch_link *link, void *owner)
{
    if (link->next == nullptr) {
        *link = (struct tn__watch_link){.next = head, .before = head->before, .owner = owner};
        head->before->next = link;
        head->before = link;
    }
}

static void *take_first_linked(struct tn__watch_link *head)
{
    void *owner = head->next->owner;
    if (owner != nullptr) {
        unlink_watch(head->next);
    }
    return owner;
}

void tn__watch_set_init(struct tn__watch_set *set, tn_time silence_ns, tn_time timeout_ns)
{
    *set = (struct tn__watch_set){.silence_ns = silence_ns, .timeout_ns = timeout_ns};
    struct tn__watch_link *heads[] = {&set->ready, &set->shared, &set->watcher_news,
                                      &set->stream_news};
    for (size_t i = 0; i < sizeof(heads) / sizeof(heads[0]); i++) {
        heads[i]->next = heads[i]->before = heads[i];
    }
}

void tn__watch_set_notify(struct tn__watch_set *set, struct tn__watcher *watcher)
{
    link_watch(&set->watcher_news, &watcher->in_news, watcher);
}

struct tn__watcher *tn__watch_set_next_watcher(struct tn__watch_set *set)
{
    return take_first_linked(&set->watcher_news);
}

struct tn__watch_stream *tn__watch_set_next_stream(struct tn__watch_set *set)
{
    return take_first_linked(&set->stream_news);
}

/* ---- Slots ----------------------------------------------------------------------------------- */

void tn__watch_stream_end_opening(struct tn__watch_stream *stream)
{
    stream->set->openings_count -= stream->is_opening;
    stream->is_opening = stream->is_merging = false;
}

static void free_watcher_slot(struct tn__watcher *watcher, struct tn__watch_slot *slot)
{
    struct tn__watch_stream *stream = slot->stream;
    if (stream == nullptr) {
        return;
    }
    tn_assert(stream->watchers[slot->index] == watcher);
    stream->watchers[slot->index] = nullptr;
    stream->request_bytes -= watcher->request_bytes;
    slot->stream = nullptr;
    if (--stream->watchers_count == 0) {
        tn__watch_stream_end_opening(stream);
        unlink_watch(&stream->in_shared);
        link_watch(&stream->set->stream_news, &stream->in_news, stream);
    }
}

static void leave_watch_streams(struct tn__watcher *watcher)
{
    free_watcher_slot(watcher, &watcher->slots[0]);
    free_watcher_slot(watcher, &watcher->slots[1]);
    unlink_watch(&watcher->in_ready);
    watcher->state = TN_WATCHER_OUTSIDE;
}

static void join_watch_stream(struct tn__watch_stream *stream, struct tn__watcher *watcher)
{
    struct tn__watch_slot *slot = &watcher->slots[watcher->slots[0].stream != nullptr];
    tn_assert(slot->stream == nullptr); /* W7 */
    *slot = (struct tn__watch_slot){stream, stream->slots_count++};
    unlink_watch(&watcher->in_ready);
    watcher->state = TN_WATCHER_SERVED;
    stream->watchers[slot->index] = watcher;
    stream->watchers_count++;
    stream->request_bytes += watcher->request_bytes;
    stream->client.cluster = watcher->cluster != 0 ? watcher->cluster : stream->client.cluster;
}

struct tn__watch_stream *tn__watcher_other_stream(const struct tn__watcher *watcher,
                                                  const struct tn__watch_stream *stream)
{
    return watcher->slots[watcher->slots[0].stream == stream].stream;
}

void tn__watch_stream_release(struct tn__watch_stream *stream, struct tn__watcher *watcher)
{
    tn_assert(tn__watcher_other_stream(watcher, stream) != nullptr);
    free_watcher_slot(watcher, &watcher->slots[watcher->slots[0].stream != stream]);
}

/* ---- Watchers -------------------------------------------------------------------------------- */

void tn__watch_set_drop(struct tn__watch_set *set, struct tn__watcher *watcher,
                        enum tn__watcher_end end, int64_t revision)
{
    leave_watch_streams(watcher);
    watcher->end = end;
    watcher->end_revision = revision;
    (void)tn__watch_buffer_lose(&watcher->buffer); /* the end stands for the warning */
    tn__watch_set_notify(set, watcher);
}

void tn__watch_set_requeue(struct tn__watch_set *set, struct tn__watcher *watcher, bool lags)
{
    leave_watch_streams(watcher);
    watcher->lags = lags;
    if (tn__watch_buffer_is_full(&watcher->buffer)) {
        watcher->state = TN_WATCHER_FULL;
    } else {
        watcher->state = TN_WATCHER_READY;
        link_watch(&set->ready, &watcher->in_ready, watcher);
    }
}

void tn__watch_set_add(struct tn__watch_set *set, struct tn__watcher *watcher, tn_time now)
{
    tn_assert(watcher->state == TN_WATCHER_OUTSIDE);
    watcher->end = TN_WATCHER_GOES_ON;
    watcher->has_begun = false;
    set->sharing = watcher->is_waiter ? TN_SHARING_OFFERED : set->sharing;
    if (watcher->buffer.first == nullptr && !watcher->is_waiter) {
        tn__watch_buffer_expect(&watcher->buffer, now);
    }
    tn__watch_set_requeue(set, watcher, watcher->reported - watcher->next >= LAG_REVISIONS);
}

void tn__watch_set_remove(struct tn__watcher *watcher)
{
    leave_watch_streams(watcher);
    unlink_watch(&watcher->in_news);
}

static struct tn__watch_stream *find_paused_stream(const struct tn__watcher *watcher)
{
    for (size_t i = 0; i < 2; i++) {
        if (watcher->slots[i].stream != nullptr && watcher->slots[i].stream->is_paused) {
            return watcher->slots[i].stream;
        }
    }
    return nullptr;
}

bool tn__watcher_can_resume(const struct tn__watcher *watcher)
{
    return (watcher->state == TN_WATCHER_FULL || find_paused_stream(watcher) != nullptr) &&
           tn__watch_buffer_has_room(&watcher->buffer);
}

void tn__watch_set_resume(struct tn__watch_set *set, struct tn__watcher *watcher)
{
    if (!tn__watcher_can_resume(watcher)) {
        return;
    }
    struct tn__watch_stream *stream = find_paused_stream(watcher);
    if (stream != nullptr) {
        stream->is_paused = false;
        link_watch(&set->stream_news, &stream->in_news, stream);
    } else {
        tn__watch_set_requeue(set, watcher, watcher->lags);
    }
}

struct tn__watch_stream *tn__watcher_failing_stream(const struct tn__watcher *watcher)
{
    struct tn__watch_stream *stream = watcher->slots[watcher->slots[0].stream == nullptr].stream;
    return watcher->buffer.first == nullptr && stream != nullptr && stream->client.failures > 0
               ? stream
               : nullptr;
}

/* ---- Merges ---------------------------------------------------------------------------------- */

void tn__watch_stream_set_shared(struct tn__watch_stream *stream, bool is_shared)
{
    struct tn__watch_set *set = stream->set;
    set->sharing = is_shared ? TN_SHARING_OFFERED : TN_SHARING_ABSENT;
    if (is_shared) {
        link_watch(&set->shared, &stream->in_shared, stream);
    } else {
        unlink_watch(&stream->in_shared);
    }
}

static uint32_t count_small_streams(const struct tn__watch_set *set)
{
    uint32_t count = 0;
    for (const struct tn__watch_link *link = set->shared.next; link != &set->shared;
         link = link->next) {
        const struct tn__watch_stream *stream = link->owner;
        count += stream->watchers_count <= TN_STREAM_WATCHERS_MAX / 3 &&
                 stream->request_bytes <= TN_STREAM_REQUEST_BYTES_MAX / 3;
    }
    return count;
}

bool tn__watch_set_is_crowded(const struct tn__watch_set *set)
{
    return count_small_streams(set) >= TN_STREAMS_CROWD;
}

static bool is_stream_connected(const struct tn__watch_stream *stream)
{
    return stream->client.state > TN_WATCH_CREATING;
}

static bool is_stream_calm(const struct tn__watch_stream *stream)
{
    return stream->was_calm && stream->recent_bytes <= TN_STREAM_CALM_BYTES_MAX &&
           stream->client.failures == 0;
}

static bool wastes_stream_bytes(const struct tn__watch_stream *stream)
{
    return stream->wasted_bytes > OPENING_COST_BYTES + stream->watchers_count * WATCHER_COST_BYTES;
}

void tn__watch_stream_waste(struct tn__watch_stream *stream, size_t bytes)
{
    bool has_wasted = wastes_stream_bytes(stream);
    stream->wasted_bytes += bytes;
    if (!has_wasted && wastes_stream_bytes(stream)) {
        stream->set->merge_at = stream->set->retry_at;
    }
}

void tn__watch_set_defer_merges(struct tn__watch_set *set, tn_time now)
{
    set->merge_at = set->retry_at = now + tn__larger(set->timeout_ns, MERGE_INTERVAL_NS);
}

static bool fits_watch_stream(const struct tn__watch_stream *stream, uint32_t count, size_t bytes,
                              uint64_t cluster)
{
    return stream->watchers_count + count <= TN_STREAM_WATCHERS_MAX &&
           stream->request_bytes + bytes <= TN_STREAM_REQUEST_BYTES_MAX &&
           (cluster == stream->client.cluster || cluster == 0 || stream->client.cluster == 0);
}

/* Why streams merge. New watchers may come by thousands, so each moves as few others as it can. */
enum merge_cause : uint8_t { FOR_NEW_WATCHER, FOR_FEWER_STREAMS, FOR_CROWD };

/* The smallest stream that `stream` may absorb; NULL: there is none. */
static struct tn__watch_stream *find_absorbable(const struct tn__watch_stream *stream,
                                                enum merge_cause cause)
{
    uint32_t count_max = stream->watchers_count * (cause == FOR_NEW_WATCHER ? 1 : 2);
    const struct tn__watch_link *head = &stream->set->shared;
    struct tn__watch_stream *best = nullptr;
    for (const struct tn__watch_link *link = head->next; link != head; link = link->next) {
        struct tn__watch_stream *other = link->owner;
        if (other != stream && !other->is_paused && (cause == FOR_CROWD || is_stream_calm(other)) &&
            other->watchers_count <= count_max &&
            fits_watch_stream(stream, other->watchers_count, other->request_bytes,
                              other->client.cluster) &&
            (best == nullptr || other->watchers_count < best->watchers_count)) {
            best = other;
        }
    }
    return best;
}

/* A stream that is worth opening anew; NULL: there is none. */
static struct tn__watch_stream *find_mergeable(const struct tn__watch_set *set)
{
    for (const struct tn__watch_link *link = set->shared.next; link != &set->shared;
         link = link->next) {
        struct tn__watch_stream *stream = link->owner;
        if (stream->is_paused || !is_stream_connected(stream)) {
            continue;
        }
        if (wastes_stream_bytes(stream) || stream->slots_count > 2 * stream->watchers_count) {
            return stream;
        }
        if (is_stream_calm(stream) && find_absorbable(stream, FOR_FEWER_STREAMS) != nullptr) {
            return stream;
        }
    }
    return nullptr;
}

/* A stream without a connection has nothing to give meanwhile, so its watchers move at once. */
static void absorb_stream(struct tn__watch_stream *stream, struct tn__watch_stream *other,
                          struct tn__watch_link *absorbed)
{
    stream->is_merging = true;
    unlink_watch(&other->in_shared);
    link_watch(absorbed, &other->in_shared, other);
    for (uint32_t i = 0; i < other->slots_count; i++) {
        struct tn__watcher *watcher = other->watchers[i];
        if (watcher != nullptr) {
            join_watch_stream(stream, watcher);
        }
        if (watcher != nullptr && !is_stream_connected(other)) {
            tn__watch_stream_release(other, watcher);
        }
    }
}

/* `first` may be NULL. An absorbed stream leaves the list during the search. */
static void absorb_streams(struct tn__watch_stream *stream, struct tn__watch_stream *first,
                           enum merge_cause cause)
{
    struct tn__watch_link absorbed = {.next = &absorbed, .before = &absorbed};
    struct tn__watch_stream *other = first != nullptr ? first : find_absorbable(stream, cause);
    for (; other != nullptr; other = find_absorbable(stream, cause)) {
        absorb_stream(stream, other, &absorbed);
    }
    while ((other = take_first_linked(&absorbed)) != nullptr) {
        link_watch(&stream->set->shared, &other->in_shared, other);
    }
}

/* ---- Openings -------------------------------------------------------------------------------- */

tn_time tn__watch_set_open_at(const struct tn__watch_set *set)
{
    if (set->openings_count >= (set->sharing == TN_SHARING_ABSENT ? UNSHARED_OPENINGS_MAX : 1)) {
        return TN_TIME_NEVER;
    }
    if (set->ready.next != &set->ready) {
        return 0;
    }
    return set->sharing == TN_SHARING_OFFERED && set->shared.next != &set->shared ? set->merge_at
                                                                                  : TN_TIME_NEVER;
}

bool tn__watch_set_is_due(struct tn__watch_set *set, tn_time now)
{
    if (now < tn__watch_set_open_at(set)) {
        return false;
    }
    if (set->ready.next != &set->ready || find_mergeable(set) != nullptr) {
        return true;
    }
    set->merge_at = now + MERGE_INTERVAL_NS;
    return false;
}

static void close_paused_streams(struct tn__watch_set *set)
{
    for (struct tn__watch_link *link = set->shared.next; link != &set->shared;) {
        const struct tn__watch_stream *stream = link->owner;
        link = link->next;
        for (uint32_t i = 0; stream->is_paused && i < stream->slots_count; i++) {
            if (stream->watchers[i] != nullptr) {
                tn__watch_set_requeue(set, stream->watchers[i], true);
            }
        }
    }
}

/* Without a reported revision, the stream's first message sets the watcher's position. */
static bool may_share_stream(const struct tn__watcher *watcher, bool is_crowded)
{
    return watcher->reported != 0 && (!watcher->lags || is_crowded);
}

static void take_ready_watchers(struct tn__watch_stream *stream, bool is_crowded)
{
    struct tn__watch_link *head = &stream->set->ready;
    for (struct tn__watch_link *link = head->next;
         link != head && stream->watchers_count < TN_STREAM_WATCHERS_MAX;) {
        struct tn__watcher *watcher = link->owner;
        link = link->next;
        if (may_share_stream(watcher, is_crowded) &&
            fits_watch_stream(stream, 1, watcher->request_bytes, watcher->cluster)) {
            join_watch_stream(stream, watcher);
        }
    }
}

void tn__watch_set_open(struct tn__watch_set *set, struct tn__watch_stream *stream, tn_time now)
{
    tn_assert(now >= tn__watch_set_open_at(set));
    *stream = (struct tn__watch_stream){
        .set = set,
        .client = {.silence_ns = set->silence_ns, .timeout_ns = set->timeout_ns},
        .is_opening = true};
    set->openings_count++;
    struct tn__watcher *first = set->ready.next->owner;
    if (first == nullptr) {
        absorb_streams(stream, find_mergeable(set), FOR_FEWER_STREAMS);
        tn_assert(stream->watchers_count > 0);
        return;
    }
    join_watch_stream(stream, first);
    if (set->sharing != TN_SHARING_OFFERED) {
        return;
    }
    bool is_crowded = tn__watch_set_is_crowded(set);
    if (is_crowded) {
        close_paused_streams(set);
    }
    if (may_share_stream(first, is_crowded)) {
        take_ready_watchers(stream, is_crowded);
        if (count_small_streams(set) >= STREAMS_FEW) {
            absorb_streams(stream, nullptr, is_crowded ? FOR_CROWD : FOR_NEW_WATCHER);
        }
    }
}
