/* See watch_messages.h. */
#define _GNU_SOURCE
#include "client/keys/watch_messages.h"

#include <stdlib.h>
#include <string.h>

#include "client/calls/fields.h"
#include "common/base/text.h"
#include "common/json/json_load.h"

/* Of a watcher's request without its keys, and of what a body has once. */
constexpr size_t WATCHER_BYTES_MAX = 116;
constexpr size_t BODY_FRAME_BYTES = 128;

constexpr size_t STEP_BYTES = 256U << 10;

/* ---- Requests -------------------------------------------------------------------------------- */

size_t tn__watch_request_bytes(const json_t *range)
{
    const json_t *end = json_object_get(range, "range_end");
    return WATCHER_BYTES_MAX + json_string_length(json_object_get(range, "key")) +
           (end != nullptr ? strlen(",'range_end':''") + json_string_length(end) : 0);
}

/* Keys are in base64, so they need no escapes. The object stays open. */
static void add_watcher(struct tn__text *body, const struct tn__watcher *watcher)
{
    const json_t *range = ((const struct tn__subscriber *)watcher)->range;
    const char *end = tn__json_text(range, "range_end", nullptr);
    tn__text_add(body, "{\"create_request\":{\"start_revision\":%lld,%s,\"key\":\"%s\"",
                 (long long)watcher->next,
                 watcher->is_waiter ? "\"filters\":[\"NOPUT\"]" : "\"progress_notify\":true",
                 tn__json_text(range, "key", ""));
    if (end != nullptr) {
        tn__text_add(body, ",\"range_end\":\"%s\"", end);
    }
}

/* A server that does not share ignores the interval. */
char *tn__watch_request(const struct tn__watch_stream *stream, tn_time progress_ns)
{
    size_t size = stream->request_bytes + BODY_FRAME_BYTES;
    char *bytes = malloc(size);
    if (bytes == nullptr) {
        return nullptr;
    }
    struct tn__text body;
    tn__text_init(&body, bytes, size);
    for (uint32_t i = 0; i < stream->slots_count; i++) {
        add_watcher(&body, stream->watchers[i]);
        if (stream->slots_count > 1) {
            tn__text_add(&body, ",\"watch_id\":%u", i + 1);
        }
        if (i == 0) {
            tn__text_add(&body, ",\"stream_progress_ms\":%llu",
                         (unsigned long long)(progress_ns / TN_MILLISECOND));
        }
        tn__text_add(&body, "}}%s", i + 1 < stream->slots_count ? "\n" : "");
    }
    if (stream->action.requests_progress) {
        tn__text_add(&body, "\n{\"progress_request\":{}}");
    }
    return bytes;
}

json_t *tn__watch_check_request(struct tn__watch_stream *stream)
{
    json_t *range = ((struct tn__subscriber *)tn__watch_stream_checked(stream))->range;
    json_int_t revision = stream->action.revision;
    json_t *fields =
        stream->action.kind == TN_WATCH_DO_SEARCH
            ? json_pack("{s:I, s:I, s:i, s:b}", "revision", revision, "min_mod_revision",
                        (json_int_t)stream->client.next, "limit", 1, "keys_only", 1)
            : json_pack("{s:I, s:b}", "revision", revision, "count_only", 1);
    return tn__json_merge(fields, stream->client.progress_ns != 0
                                      ? json_pack("{s:O}", "key", json_object_get(range, "key"))
                                      : json_incref(range));
}

/* ---- Answers --------------------------------------------------------------------------------- */

static struct tn__watch_event event_of_header(enum tn__watch_event_kind kind, const json_t *answer)
{
    const char *member = tn__json_text(json_object_get(answer, "header"), "member_id", "");
    return (struct tn__watch_event){.kind = kind,
                                    .revision = tn__json_revision(answer),
                                    .member = strtoull(member, nullptr, 10),
                                    .cluster = tn__json_cluster(answer)};
}

struct tn__watch_event tn__watch_check_event(const struct tn__watch_stream *stream,
                                             const json_t *answer)
{
    struct tn__watch_event event = event_of_header(TN_WATCH_GOT_OK, answer);
    event.keys = stream->action.kind == TN_WATCH_DO_SEARCH
                     ? (int64_t)json_array_size(json_object_get(answer, "kvs"))
                     : tn__json_integer(answer, "count");
    return event;
}

static int64_t read_change_revision(const void *changes, size_t index)
{
    return tn__json_integer(json_object_get(json_array_get(changes, index), "kv"), "mod_revision");
}

struct tn__watch_changes tn__watch_changes_of(const json_t *changes)
{
    return (struct tn__watch_changes){changes, json_array_size(changes), read_change_revision};
}

static void count_change(struct tn__watch_event *event, const json_t *change)
{
    const json_t *pair = json_object_get(change, "kv");
    bool is_deleted = strcmp(tn__json_text(change, "type", ""), "DELETE") == 0;
    event->last_change = tn__json_integer(pair, "mod_revision");
    event->keys += is_deleted ? -1 : tn__json_integer(pair, "version") == 1;
}

void tn__watch_decoding_start(struct tn__watch_decoding *decoding, char *line)
{
    static const char mark[] = "\"events\":["; /* no JSON string has it */
    *decoding = (struct tn__watch_decoding){.line = line, .length = strlen(line)};
    const char *found =
        decoding->length > STEP_BYTES ? memmem(line, STEP_BYTES, mark, strlen(mark)) : nullptr;
    if (found != nullptr) {
        decoding->at = decoding->list_at = (size_t)(found - line) + strlen(mark);
        decoding->changes = json_array();
    }
}

void tn__watch_decoding_stop(struct tn__watch_decoding *decoding)
{
    free(decoding->line);
    json_decref(decoding->changes);
    decoding->line = nullptr;
    decoding->changes = nullptr;
}

/* TN_OK: the list has ended at `at`. */
static int decode_changes(struct tn__watch_decoding *decoding)
{
    for (size_t end = decoding->at + STEP_BYTES; decoding->at < end;) {
        struct tn__json_fault fault;
        size_t used;
        decoding->at += strspn(decoding->line + decoding->at, ", ");
        if (decoding->line[decoding->at] == ']') {
            return TN_OK;
        }
        json_t *change = tn__etcd_json_load(decoding->line + decoding->at,
                                            decoding->length - decoding->at, &used, &fault);
        count_change(&decoding->event, change);
        if (json_array_append_new(decoding->changes, change) != 0) {
            return TN_ERROR_MALFORMED;
        }
        decoding->at += used;
    }
    return TN_PENDING;
}

/* The line without the changes that were decoded in steps. */
static json_t *decode_rest(struct tn__watch_decoding *decoding)
{
    size_t tail_bytes = decoding->length - decoding->at;
    if (decoding->at > decoding->list_at) {
        memmove(decoding->line + decoding->list_at, decoding->line + decoding->at, tail_bytes);
    }
    json_t *json = tn__json_load_answer(decoding->line, decoding->list_at + tail_bytes, 0);
    json_t *result = json_object_get(json, "result");
    const json_t *changes = json_object_get(result, "events");
    for (size_t i = 0; i < json_array_size(changes); i++) {
        count_change(&decoding->event, json_array_get(changes, i));
    }
    if (decoding->changes != nullptr && json_object_set(result, "events", decoding->changes) != 0) {
        json_decref(json);
        return nullptr;
    }
    return json;
}

int tn__watch_decoding_step(struct tn__watch_decoding *decoding, struct tn__task *task,
                            json_t **json)
{
    int result = decoding->changes != nullptr ? decode_changes(decoding) : TN_OK;
    if (result == TN_PENDING) {
        return tn__task_yield(task);
    }
    *json = result == TN_OK ? decode_rest(decoding) : nullptr;
    tn__watch_decoding_stop(decoding);
    return *json != nullptr ? TN_OK : TN_ERROR_MALFORMED;
}

struct tn__watch_message tn__watch_message_of(const struct tn__watch_decoding *decoding,
                                              const json_t *result)
{
    bool has_changes = json_array_size(json_object_get(result, "events")) > 0;
    int64_t compacted = tn__json_integer(result, "compact_revision");
    enum tn__watch_event_kind kind = compacted > 0                       ? TN_WATCH_GOT_COMPACTED
                                     : tn__json_flag(result, "canceled") ? TN_WATCH_GOT_DENIED
                                     : has_changes                       ? TN_WATCH_GOT_CHANGES
                                     : tn__json_flag(result, "created")  ? TN_WATCH_GOT_CREATED
                                                                         : TN_WATCH_GOT_PROGRESS;
    struct tn__watch_message message = {.event = event_of_header(kind, result),
                                        .id = tn__json_integer(result, "watch_id"),
                                        .is_shared =
                                            tn__json_integer(result, "stream_progress_ms") > 0};
    message.event.revision = compacted > 0 ? compacted : message.event.revision;
    message.event.last_change = decoding->event.last_change;
    message.event.keys = decoding->event.keys;
    return message;
}
