/* See etcd_events.h. */
#include "server/service/etcd_events.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "server/etcd/protobuf.h"

/*
 * Upper bounds on protobuf overhead: a response's header and other fields, and an event's tag and
 * length.
 */
#define AROUND_EVENTS_BYTES 64U
#define AROUND_EVENT_BYTES 6U

/* How long a client may stop reading a long watch response whose revisions are already compacted.
 * After that its call fails. */
#define LONG_ANSWER_PAUSE_NS (20 * TN_SECOND)

uint32_t tn__etcd_events_bytes(const struct tn__service *service)
{
    return (uint32_t)tn__smaller(TN_ETCD_STEP_BYTES, service->options.request_bytes_max);
}

static size_t response_bytes(const struct tn__etcd_watch_response *response)
{
    return tn__protobuf_size(&tn__etcd_watch_response_type, response);
}

static struct tn__etcd_part part_of_events(const struct tn__etcd_watch_response *response,
                                           uint64_t bytes, bool is_end)
{
    return (struct tn__etcd_part){.which = TN_ETCD_PART_EVENTS,
                                  .type = &tn__etcd_watch_response_type,
                                  .message = response,
                                  .begins = response->header != NULL,
                                  .bytes = bytes,
                                  .ends_count = is_end ? 1 : 0};
}

/* Write a watch response, or a part of one. `bytes` is the encoded size of the whole response, or 0
 * if it is written in one part. */
static void write_events(struct tn__etcd_call *call, const struct tn__etcd_watch_response *response,
                         uint64_t bytes, bool is_end)
{
    const struct tn__etcd_part part = part_of_events(response, bytes, is_end);
    tn_assert(response->events.count > 0 && !response->created && !response->canceled);
    size_t count = tn__etcd_is_open(call) ? response->events.count : 0;
    call->service->counters.events += count;
    call->account.usage.of[TN_MEASURE_EVENTS] += count;
    tn__etcd_write_part(call, &part);
}

/* Send the first events of a response as fragments, until the rest is short enough or a single
 * event. The rest stays in `response`. */
static void send_fragments(struct tn__etcd_call *call, struct tn__etcd_watch_response *response)
{
    struct tn__etcd_watch_response part = *response;
    size_t bytes_max = call->service->options.request_bytes_max;
    size_t bytes = AROUND_EVENTS_BYTES;
    size_t count = response->events.count;
    struct tn__etcd_event *events = response->events.at;
    tn_assert(part.header != NULL && count > 0);
    part.fragment = true;
    for (size_t i = 0; i < count; i++) {
        size_t own = AROUND_EVENT_BYTES + tn__protobuf_size(&tn__etcd_event_type, &events[i]);
        if (bytes + own > bytes_max && &events[i] > response->events.at) {
            part.events.at = response->events.at;
            part.events.count = (size_t)(&events[i] - part.events.at);
            write_events(call, &part, 0, true);
            response->events.at = &events[i];
            response->events.count = count - i;
            bytes = AROUND_EVENTS_BYTES;
        }
        bytes += own;
    }
}

static size_t event_pair_bytes(const struct tn__etcd_pair *pair)
{
    return pair != NULL ? sizeof(*pair) + pair->key.count + pair->value.count : 0;
}

static bool fits_send_buffer(struct tn__etcd_call *call, const struct tn__etcd_watch_response *part)
{
    size_t bytes = AROUND_EVENTS_BYTES;
    for (size_t i = 0; i < part->events.count; i++) {
        bytes +=
            event_pair_bytes(part->events.at[i].kv) + event_pair_bytes(part->events.at[i].prev_kv);
    }
    return tn__etcd_await_room(call, bytes);
}

bool tn__etcd_send_events(struct tn__etcd_call *call, struct tn__etcd_watch_response *response,
                          bool takes_fragments)
{
    tn_assert(response->header != NULL && (takes_fragments || !response->fragment));
    if (!fits_send_buffer(call, response)) {
        return false;
    }
    if (takes_fragments) {
        send_fragments(call, response);
    }
    write_events(call, response, 0, true);
    return true;
}

/* ---- Long responses -------------------------------------------------------------------------- */

/* Send the next part of a long watch response. False: it does not fit into the client's send
 * buffer. */
static bool send_part(struct tn__etcd_call *call, struct tn__etcd_long_answer *answer,
                      struct tn__etcd_watch_response *part)
{
    size_t count = part->events.count;
    bool is_end = count == answer->events_count;
    bool is_fragment =
        answer->takes_fragments && answer->bytes > call->service->options.request_bytes_max;
    tn_assert(count <= answer->events_count);
    tn_assert(answer->is_measured && answer->header.revision > 0);
    if (is_fragment || !answer->has_begun) {
        part->header = &answer->header;
        part->watch_id = answer->watch_id;
        part->fragment = is_fragment && !is_end;
    }
    if (is_fragment ? !tn__etcd_send_events(call, part, true) : !fits_send_buffer(call, part)) {
        return false;
    }
    if (!is_fragment) {
        write_events(call, part, answer->bytes, is_end);
    }
    answer->has_begun = true;
    answer->events_count -= count;
    return true;
}

/* A large watch response is measured before it is sent. Add the number and the encoded size of the
 * events in `response` to the totals in `answer`. The size of the first nonempty batch includes the
 * response header. */
static void measure_events(struct tn__etcd_call *call, struct tn__etcd_long_answer *answer,
                           struct tn__etcd_watch_response *response, bool is_end)
{
    if (answer->events_count == 0 && response->events.count > 0) {
        response->header = &answer->header;
        response->watch_id = answer->watch_id;
    }
    const struct tn__etcd_part part = part_of_events(response, 0, is_end);
    answer->events_count += response->events.count;
    answer->bytes += response_bytes(response);
    if (answer->events_count > 0) {
        tn__etcd_measure_part(call, &part);
    }
}

bool tn__etcd_go_on_long(struct tn__etcd_call *call, struct tn__etcd_long_answer *answer)
{
    struct tn__service *service = call->service;
    struct tn__etcd_watch_response part = {0};
    struct tn__arena arena;
    bool has_room = true;
    tn_assert(service->is_held && answer->events != NULL);
    tn__etcd_arena_init(service, &arena);
    uint32_t looks_count = tn__kv_events_look(answer->events, service->options.step_looks_max,
                                              tn__etcd_events_bytes(service), &arena, &part);
    service->feed.looks_count += looks_count;
    if (!answer->is_measured) {
        measure_events(call, answer, &part, false);
    } else if (part.events.count > 0) {
        const struct tn__usage before = call->account.usage;
        has_room = send_part(call, answer, &part);
        tn__etcd_account_watcher(call, answer->key, &before);
    }
    tn__arena_clear(&arena);
    if (!has_room) {
        return false;
    }
    answer->stepped_at = service->now;
    if (!tn__kv_events_pass(answer->events, looks_count)) {
        tn_assert(!answer->is_measured || answer->events_count == 0);
        measure_events(call, answer, &(struct tn__etcd_watch_response){0}, true);
        answer->is_measured = true;
    }
    if (answer->is_measured && answer->events_count == 0) {
        tn__etcd_end_long(answer);
    }
    return true;
}

/*
 * If a client has stopped reading a long watch response and its revisions have since been
 * compacted, fail the whole Watch RPC. Cancelling only that watcher is not possible in the middle
 * of a message. The client learns of the compaction when it watches again.
 */
void tn__etcd_tick_long(struct tn__etcd_call *call, struct tn__etcd_long_answer *answer)
{
    struct tn__service *service = call->service;
    if (answer->events == NULL || service->now < answer->stepped_at + LONG_ANSWER_PAUSE_NS) {
        return;
    }
    tn__etcd_lock(service);
    if (tn__kv_events_are_compacted(service->kv, answer->events)) {
        tn__etcd_end_long(answer);
        tn__etcd_fail(call, TN_ETCD_ERROR_TIMEOUT);
    }
    tn__etcd_unlock(service);
}

bool tn__etcd_tick_pace(const struct tn__etcd_call *call, const struct tn__etcd_long_answer *answer,
                        struct tn__etcd_pace *pace)
{
    bool has_read = pace->out_at != call->out_at;
    pace->out_at = call->out_at;
    return (has_read || answer->events != NULL) &&
           call->service->now < pace->served_at + LONG_ANSWER_PAUSE_NS;
}

void tn__etcd_end_long(struct tn__etcd_long_answer *answer)
{
    if (answer->events != NULL) {
        tn__kv_events_free(answer->events);
    }
    *answer = (struct tn__etcd_long_answer){0};
}
