/* Streams of changes.
 *
 * A stream has any number of watchers. The store keeps the changes, and a watcher is only a place
 * in them. So a client that reads slowly costs no memory: its watchers wait at their places.
 *
 *     the store has changed --> each stream gets a turn --> its watchers look in rotation
 *                                       ^                     |               |
 *                                       '--- events were sent-'    all have looked, none has news
 *
 * Progress. A message with a revision and without events promises that all events up to that
 * revision were sent. So it is sent only when every watcher that it speaks of has seen them. */
#include "service/etcd_internal.h"

#include <string.h>

#include "base/assert.h"
#include "etcd/protobuf.h"

/* Watchers that look in one turn of their stream, changes that one looks at, and bytes of events,
 * but always whole revisions. */
#define WATCHERS_AT_ONCE 64U
#define WATCHER_LOOKS_MAX 1000U
#define EVENTS_BYTES (48U << 10)

/* The same for a watcher that is behind and takes fragments. */
#define FRAGMENTED_BYTES (12U << 20)

/* In protobuf, at most: the header and the other fields of a response; the tag and the length of an
 * event. */
#define AROUND_EVENTS_BYTES 64U
#define AROUND_EVENT_BYTES 6U

struct watcher {
    struct tn__kv_watcher place;
    uint32_t rights; /* tn__kv_rights() when it was found that the client may watch this */
    struct watcher *next;
    int64_t id;
    bool notifies;        /* `progress_notify` was set */
    bool takes_fragments; /* `fragment` was set */
    tn_time told_at;      /* when the last message was sent */
    uint8_t keys[];       /* the bytes of its range */
};

struct watch {
    struct watcher *first;
    struct watcher **at; /* the next to look */
    uint32_t count;
    size_t bytes;        /* of all watchers */
    uint32_t idle_count; /* so many have looked in a row, and have seen everything */
    int64_t next_id;
    bool wants_progress;
};

/* ---- Messages -------------------------------------------------------------------------------- */

static void send_message(struct tn__etcd_call *call, struct tn__etcd_watch_response *response,
                         struct tn__etcd_header *header)
{
    response->header = header;
    tn__etcd_result(call, &tn__etcd_watch_response_type, response, false);
}

/* Send the first events of a long response as fragments, until the rest is short enough or a single
 * event. The rest stays in `response`, and must follow at once: a client joins a fragment with the
 * next message of the stream, whichever watcher that is for. */
static void send_fragments(struct tn__etcd_call *call, struct tn__etcd_watch_response *response,
                           struct tn__etcd_header *header)
{
    struct tn__etcd_watch_response part = {.watch_id = response->watch_id, .fragment = true};
    size_t bytes_max = call->service->options.request_bytes_max;
    size_t bytes = AROUND_EVENTS_BYTES;
    size_t count = response->events.count;
    struct tn__etcd_event *events = response->events.at;
    tn_assert(count > 0 && !response->canceled);
    for (size_t i = 0; i < count; i++) {
        size_t own = AROUND_EVENT_BYTES + tn__protobuf_size(&tn__etcd_event_type, &events[i]);
        if (bytes + own > bytes_max && &events[i] > response->events.at) {
            part.events.at = response->events.at;
            part.events.count = (size_t)(&events[i] - part.events.at);
            send_message(call, &part, header);
            response->events.at = &events[i];
            response->events.count = count - i;
            bytes = AROUND_EVENTS_BYTES;
        }
        bytes += own;
    }
}

static struct tn__span span_of(const char *text)
{
    return (struct tn__span){.at = (const uint8_t *)text, .count = strlen(text)};
}

static void refuse_watcher(struct tn__etcd_call *call, struct tn__etcd_header *header,
                           const char *reason)
{
    send_message(
        call,
        &(struct tn__etcd_watch_response){
            .watch_id = -1, .created = true, .canceled = true, .cancel_reason = span_of(reason)},
        header);
}

/* ---- Requests -------------------------------------------------------------------------------- */

/* The link to the watcher with this id; to NULL: there is none. */
static struct watcher **find(struct watch *watch, int64_t id)
{
    struct watcher **link = &watch->first;
    while (*link != NULL && (*link)->id != id) {
        link = &(*link)->next;
    }
    return link;
}

static size_t watcher_bytes(struct tn__span key, struct tn__span range_end)
{
    return sizeof(struct watcher) + key.count + range_end.count;
}

static void remove_watcher(struct tn__etcd_call *call, struct watcher **link)
{
    struct watch *watch = call->detail;
    struct watcher *watcher = *link;
    tn_assert(watcher != NULL && watch->count > 0);
    *link = watcher->next;
    watch->at = &watch->first;
    watch->idle_count = 0;
    watch->count -= 1;
    tn_assert(watch->bytes >= watcher_bytes(watcher->place.key, watcher->place.range_end));
    watch->bytes -= watcher_bytes(watcher->place.key, watcher->place.range_end);
    (void)tn__etcd_keep(call, watch->bytes);
    tn__etcd_free(call->service->options.heap, watcher);
}

/* A copy of the bytes behind `at`, which moves on. */
static struct tn__span copy_span(struct tn__span bytes, uint8_t **at)
{
    struct tn__span copied = {.at = *at, .count = bytes.count};
    if (bytes.count > 0) {
        memcpy(*at, bytes.at, bytes.count);
    }
    *at += bytes.count;
    return copied;
}

/* A watcher at the end of the list. NULL: there is no room for it. */
static struct watcher *add_watcher(struct tn__etcd_call *call,
                                   const struct tn__etcd_watch_create_request *create)
{
    struct watch *watch = call->detail;
    size_t bytes = watcher_bytes(create->key, create->range_end);
    const struct tn__memory *heap = call->service->options.heap;
    struct watcher *made = tn__etcd_keep(call, watch->bytes + bytes)
                               ? heap->allocate(heap->context, NULL, bytes)
                               : NULL;
    if (made == NULL) {
        (void)tn__etcd_keep(call, watch->bytes);
        return NULL;
    }
    uint8_t *keys = made->keys;
    struct tn__etcd_watch_create_request own = *create;
    memset(made, 0, sizeof(*made));
    own.key = copy_span(create->key, &keys);
    own.range_end = copy_span(create->range_end, &keys);
    tn__kv_watch_begin(call->service->kv, &made->place, &own);
    *find(watch, -1) = made; /* at the end: no watcher has this id */
    watch->bytes += bytes;
    watch->count += 1;
    watch->idle_count = 0;
    return made;
}

/* Why the watcher can't be; NULL: it can. */
static const char *fault_of(struct watch *watch, const struct tn__etcd_watch_create_request *create)
{
    static const uint8_t zero = 0;
    struct tn__span rest = {.at = &zero, .count = 1}; /* all keys from this one on */
    if (create->range_end.count > 0 && tn__span_compare(create->range_end, rest) != 0 &&
        tn__span_compare(create->range_end, create->key) <= 0) {
        return "mvcc: watcher range is empty";
    }
    if (create->start_revision < 0) {
        return tn__etcd_error_text(TN_ETCD_ERROR_COMPACTED);
    }
    return create->watch_id != 0 && *find(watch, create->watch_id) != NULL
               ? "mvcc: duplicate watch ID provided on the WatchStream"
               : NULL;
}

/* The words of etcd for a client that may not watch. */
static const char *refusal_of(enum tn__etcd_error error)
{
    return error == TN_ETCD_ERROR_USER_EMPTY
               ? "rpc error: code = InvalidArgument desc = etcdserver: user name is empty"
           : error == TN_ETCD_ERROR_INVALID_TOKEN
               ? "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"
               : "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
}

static void create_watcher(struct tn__etcd_call *call, struct tn__etcd_watch_create_request *create,
                           struct tn__etcd_header *header)
{
    struct watch *watch = call->detail;
    if (create->key.count == 0) { /* the first key that there can be */
        create->key = (struct tn__span){.at = (const uint8_t *)"", .count = 1};
    }
    const struct tn__kv *kv = call->service->kv;
    enum tn__etcd_error error = tn__kv_may_read(kv, &call->client, create->key, create->range_end);
    const char *fault = error == TN_ETCD_ERROR_NONE ? fault_of(watch, create) : refusal_of(error);
    int64_t id = create->watch_id;
    while (fault == NULL && create->watch_id == 0 && *find(watch, id = watch->next_id++) != NULL) {
    }
    struct watcher *made = fault == NULL ? add_watcher(call, create) : NULL;
    if (made == NULL) {
        refuse_watcher(call, header,
                       fault != NULL ? fault
                                     : tn__etcd_error_text(TN_ETCD_ERROR_TOO_MANY_REQUESTS));
        return;
    }
    made->id = id;
    made->rights = tn__kv_rights(kv);
    made->notifies = create->progress_notify;
    made->takes_fragments = create->fragment;
    made->told_at = call->service->now;
    send_message(call, &(struct tn__etcd_watch_response){.watch_id = made->id, .created = true},
                 header);
}

static void cancel_watcher(struct tn__etcd_call *call, int64_t id, struct tn__etcd_header *header)
{
    struct watcher **link = find(call->detail, id);
    if (*link != NULL) {
        remove_watcher(call, link);
        send_message(call, &(struct tn__etcd_watch_response){.watch_id = id, .canceled = true},
                     header);
    }
}

static void take_watch_request(struct tn__etcd_call *call,
                               const struct tn__etcd_watch_request *request)
{
    struct watch *watch = call->detail;
    struct tn__etcd_header header;
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &header);
    if (request->create_request != NULL) {
        create_watcher(call, request->create_request, &header);
    } else if (request->cancel_request != NULL) {
        cancel_watcher(call, request->cancel_request->watch_id, &header);
    } else if (request->progress_request != NULL) {
        watch->wants_progress = true;
    }
    tn__etcd_unlock(call->service);
}

/* ---- Events ---------------------------------------------------------------------------------- */

/* Users and roles may have changed since the watcher was made. */
static enum tn__etcd_error check_rights(const struct tn__etcd_call *call, struct watcher *watcher)
{
    const struct tn__kv *kv = call->service->kv;
    enum tn__etcd_error error = TN_ETCD_ERROR_NONE;
    if (watcher->rights != tn__kv_rights(kv)) {
        watcher->rights = tn__kv_rights(kv);
        error = tn__kv_may_read(kv, &call->client, watcher->place.key, watcher->place.range_end);
    }
    return error;
}

/* A client that joins fragments expects what it lacks in one answer, as from etcd. It gets that
 * while its share of memory has room. */
static uint32_t answer_bytes(struct tn__etcd_call *call, const struct watcher *watcher,
                             int64_t revision)
{
    const struct watch *watch = call->detail;
    if (!watcher->takes_fragments || watcher->place.next >= revision) {
        return EVENTS_BYTES;
    }
    bool has_room = tn__etcd_keep(call, watch->bytes + 2 * (size_t)FRAGMENTED_BYTES);
    (void)tn__etcd_keep(call, watch->bytes);
    return has_room ? FRAGMENTED_BYTES : EVENTS_BYTES;
}

/* Let one watcher look. Returns true if it has seen everything now. */
static bool let_watcher_look(struct tn__etcd_call *call, struct watcher **link,
                             const struct tn__etcd_header *newest)
{
    struct watcher *watcher = *link;
    struct tn__etcd_header header = *newest;
    struct tn__etcd_watch_response response = {.watch_id = watcher->id, .canceled = true};
    struct tn__arena arena;
    enum tn__etcd_error error = check_rights(call, watcher);
    if (error != TN_ETCD_ERROR_NONE) {
        response.cancel_reason = span_of(refusal_of(error));
        remove_watcher(call, link);
        send_message(call, &response, &header);
        return false;
    }
    tn__etcd_arena_init(call->service, &arena);
    enum tn__kv_watch_outcome outcome =
        tn__kv_watch_next(call->service->kv, &watcher->place, WATCHER_LOOKS_MAX,
                          answer_bytes(call, watcher, newest->revision), &arena, &response);
    response.watch_id = watcher->id;
    if (outcome == TN_KV_WATCH_EVENTS) {
        header.revision = watcher->place.next - 1; /* a client may go on behind it */
        tn_assert(response.events.count > 0 && header.revision <= newest->revision);
        watcher->told_at = call->service->now;
        call->service->counters.events += response.events.count;
        if (watcher->takes_fragments) {
            send_fragments(call, &response, &header);
        }
        send_message(call, &response, &header);
    } else if (outcome == TN_KV_WATCH_COMPACTED) {
        header.revision = 0;
        remove_watcher(call, link);
        send_message(call, &response, &header);
    }
    tn__arena_clear(&arena);
    return outcome == TN_KV_WATCH_SYNCED ||
           (outcome == TN_KV_WATCH_EVENTS && header.revision == newest->revision);
}

/* All watchers have looked. Send progress, if it is wanted and if no change has come since. */
static void tell_progress(struct tn__etcd_call *call)
{
    struct watch *watch = call->detail;
    struct tn__etcd_header header;
    tn__etcd_header(call->service, &header);
    tn_time now = call->service->now;
    bool all = true;
    tn_assert(watch->idle_count >= watch->count);
    for (struct watcher *watcher = watch->first; watcher != NULL; watcher = watcher->next) {
        bool has_seen_all = watcher->place.next == header.revision + 1;
        all = all && has_seen_all;
        if (watcher->notifies && has_seen_all &&
            now >= watcher->told_at + call->service->options.notify_ns) {
            watcher->told_at = now;
            send_message(call, &(struct tn__etcd_watch_response){.watch_id = watcher->id}, &header);
        }
    }
    if (watch->wants_progress && all) {
        watch->wants_progress = false;
        send_message(call, &(struct tn__etcd_watch_response){.watch_id = -1}, &header);
    }
}

static void go_on_watch(struct tn__etcd_call *call)
{
    struct watch *watch = call->detail;
    struct tn__etcd_header header;
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &header);
    for (uint32_t i = 0; i < WATCHERS_AT_ONCE && watch->idle_count < watch->count &&
                         call->out.length < EVENTS_BYTES;
         i++) {
        if (*watch->at == NULL) {
            watch->at = &watch->first;
        }
        struct watcher *watcher = *watch->at;
        tn_assert(watcher != NULL); /* `count` is the length of the list */
        watch->idle_count = let_watcher_look(call, watch->at, &header) ? watch->idle_count + 1 : 0;
        if (*watch->at == watcher) { /* else it was removed */
            watch->at = &watcher->next;
        }
    }
    call->has_more = watch->idle_count < watch->count;
    if (!call->has_more) {
        tell_progress(call);
    }
    tn__etcd_unlock(call->service);
}

static void take_change(struct tn__etcd_call *call)
{
    struct watch *watch = call->detail;
    watch->idle_count = 0;
    tn__etcd_queue(call);
}

struct tn__etcd_watch_count tn__etcd_watch_count(const struct tn__service *service,
                                                 int64_t revision)
{
    struct tn__etcd_watch_count count = {0};
    for (const struct tn__etcd_call *call = service->followers; call != NULL; call = call->link) {
        if (call->family->take_change != take_change) {
            continue; /* it is no watch */
        }
        const struct watch *watch = call->detail;
        count.streams += 1;
        count.watchers += watch->count;
        for (const struct watcher *one = watch->first; one != NULL; one = one->next) {
            count.behind += one->place.next <= revision;
        }
    }
    return count;
}

static void tick_watch(struct tn__etcd_call *call)
{
    tn_time now = call->service->now;
    const struct watch *watch = call->detail;
    for (const struct watcher *watcher = watch->first; watcher != NULL; watcher = watcher->next) {
        if (watcher->notifies && now >= watcher->told_at + call->service->options.notify_ns) {
            tn__etcd_queue(call);
            return;
        }
    }
}

/* ---- Begin and end --------------------------------------------------------------------------- */

static void end_watch(struct tn__etcd_call *call)
{
    const struct watch *watch = call->detail;
    for (struct watcher *watcher = watch->first, *next; watcher != NULL; watcher = next) {
        next = watcher->next;
        tn__etcd_free(call->service->options.heap, watcher);
    }
    tn__etcd_unfollow(call);
}

static void take_requests(struct tn__etcd_call *call)
{
    enum tn__etcd_input input;
    do {
        struct tn__etcd_watch_request request = {0};
        struct tn__arena arena;
        tn__etcd_arena_init(call->service, &arena);
        input = tn__etcd_next_message(call, &tn__etcd_watch_request_type, &arena, &request);
        if (input == TN_ETCD_INPUT_MESSAGE) {
            take_watch_request(call, &request);
        }
        tn__arena_clear(&arena);
    } while (input == TN_ETCD_INPUT_MESSAGE);
    tn__etcd_queue(call); /* also behind the client's last request */
}

static const struct tn__etcd_family watch_family = {
    .take_messages = take_requests,
    .take_change = take_change,
    .make_more = go_on_watch,
    .tick = tick_watch,
    .end = end_watch,
};

void tn__etcd_watch(struct tn__etcd_call *call)
{
    struct watch *watch = tn__arena_take(&call->arena, sizeof(*watch));
    tn_assert(watch != NULL); /* the first piece of an arena */
    watch->at = &watch->first;
    call->detail = watch;
    call->family = &watch_family;
    tn__etcd_follow(call);
    take_requests(call);
}
