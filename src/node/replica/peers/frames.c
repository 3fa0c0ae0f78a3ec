/* Frames being built; the header explains them. */
#include "node/replica/peers/frames.h"

#include <string.h>

#include "common/base/assert.h"
#include "node/replica/apply/payload.h"
#include "paxos/wire/codec.h"
#include "paxos/wire/lock_codec.h"
#include "paxos/wire/log_codec.h"

_Static_assert(TN_ITEM_BYTES_MAX <= TN_SHORT_ITEM_BYTES_MAX, "an item of the lease machine");
_Static_assert(TN_FRAME_LEVEL_BYTES <= TN_SHORT_ITEM_BYTES_MAX, "a message about levels");
_Static_assert(TN_LOCK_BODY_BYTES_MAX <= TN_SHORT_ITEM_BYTES_MAX, "a lock that moves");

/* ---- Memory ---------------------------------------------------------------------------------- */

void tn__frames_free(struct tn__frames *frames)
{
    const struct tn__memory *memory = frames->options.memory;
    for (uint32_t member = 0; member < frames->options.members_count; member++) {
        for (uint32_t kind = 0; kind < TN__FRAMES_KINDS; kind++) {
            struct tn__frame_built *built = &frames->built[member][kind];
            tn__memory_free(memory, built->frame.bytes);
            *built = (struct tn__frame_built){0};
        }
    }
    tn__buffer_free(&frames->single, memory);
}

/* ---- Frames ---------------------------------------------------------------------------------- */

static enum tn__channel channel_of(enum tn__frames_kind kind)
{
    return kind == TN__FRAMES_ENTRIES ? TN_CHANNEL_BULK : TN_CHANNEL_CONTROL;
}

static bool needs_bulk(const struct tn__frames *frames, uint32_t member, size_t item_bytes)
{
    tn_member_set have_bulk = frames->connected[TN_CHANNEL_BULK] | frames->awaits_bulk;
    return item_bytes > TN_SHORT_ITEM_BYTES_MAX && (have_bulk >> member & 1U) != 0;
}

static uint32_t messages_max(const struct tn__frames *frames, enum tn__frames_kind kind)
{
    uint32_t most = kind == TN__FRAMES_ITEMS ? TN_FRAME_ITEMS_MAX : TN_LOG_FRAME_MESSAGES_MAX;
    uint32_t wanted = frames->options.messages_max;
    return wanted != 0 && wanted < most ? wanted : most;
}

static size_t bytes_full(const struct tn__frames *frames, enum tn__frames_kind kind)
{
    size_t most = kind == TN__FRAMES_ENTRIES ? TN_LOG_FRAME_BYTES_FULL : TN_FRAME_BYTES_MAX;
    size_t wanted = frames->options.bytes_full;
    return wanted != 0 && wanted < most ? wanted : most;
}

struct tn__frame_header tn__frames_header(const struct tn__frames *frames, uint32_t member)
{
    const struct tn__frames_options *options = &frames->options;
    tn_assert(member < options->members_count && member != options->self);
    uint8_t version =
        frames->versions[member] != 0 ? frames->versions[member] : TN_PROTOCOL_VERSION_MAX;
    return (struct tn__frame_header){
        .cluster_tag = options->cluster_tag,
        .restart_word = options->restart_word,
        .sender = options->members[options->self],
        .receiver = options->members[member],
        .version = version,
        .level = (uint8_t)frames->level,
    };
}

static void count_messages(const struct tn__frames *frames, enum tn__frames_kind kind, bool sent,
                           uint32_t count)
{
    struct tn_node_counters *counters = frames->options.counters;
    bool items = kind == TN__FRAMES_ITEMS;
    uint64_t *out = items ? &counters->items_out : &counters->log_messages_out;
    uint64_t *unsent = items ? &counters->items_unsent : &counters->log_messages_unsent;
    *(sent ? out : unsent) += count;
}

static void finish_frame(struct tn__frames *frames, uint32_t member, enum tn__frames_kind kind)
{
    struct tn__frame_built *built = &frames->built[member][kind];
    tn_assert(built->count > 0);
    struct tn__frame_header header = tn__frames_header(frames, member);
    header.kind = kind == TN__FRAMES_ITEMS ? TN_FRAME_ITEMS : TN_FRAME_LOG;
    header.items_count = (uint16_t)built->count;
    header.length = (uint32_t)built->frame.length;
    header.counter = kind == TN__FRAMES_ITEMS ? frames->counter(frames->context) : 0;
    tn__frame_seal(built->frame.bytes, &header);
    uint32_t count = built->count;
    built->count = 0;
    bool sent = frames->send(frames->context, member, channel_of(kind), &built->frame);
    built->frame.length = 0;
    count_messages(frames, kind, sent, count);
}

/* Room for a message of `bytes` in the member's frame. NULL: it cannot be sent. */
static uint8_t *room_for(struct tn__frames *frames, uint32_t member, enum tn__frames_kind kind,
                         size_t bytes)
{
    struct tn__frame_built *built = &frames->built[member][kind];
    bool connected = (frames->connected[channel_of(kind)] >> member & 1U) != 0;
    if (!connected || bytes > TN_LOG_FRAME_BYTES_MAX - TN_FRAME_HEADER_BYTES) {
        return NULL;
    }
    if (built->count > 0 && built->frame.length + bytes > bytes_full(frames, kind)) {
        finish_frame(frames, member, kind);
    }
    size_t head = built->count == 0 ? TN_FRAME_HEADER_BYTES : 0;
    if (!tn__buffer_make_room(&built->frame, frames->options.memory, head + bytes)) {
        return NULL;
    }
    built->frame.length += head;
    return built->frame.bytes + built->frame.length;
}

/* A message of `bytes` was written into the room. */
static void added(struct tn__frames *frames, uint32_t member, enum tn__frames_kind kind,
                  size_t bytes)
{
    struct tn__frame_built *built = &frames->built[member][kind];
    built->frame.length += bytes;
    built->count += 1;
    frames->begun |= 1U << member;
    tn_assert(built->frame.length <= built->frame.capacity);
    tn_assert(channel_of(kind) == TN_CHANNEL_BULK || bytes <= TN_SHORT_ITEM_BYTES_MAX);
    if (built->count == messages_max(frames, kind)) {
        finish_frame(frames, member, kind);
    }
}

/* ---- Messages -------------------------------------------------------------------------------- */

void tn__frames_send_level(struct tn__frames *frames, tn_member_set to,
                           const struct tn__level_message *message)
{
    struct tn__buffer *frame = &frames->single;
    for (to &= frames->connected[TN_CHANNEL_CONTROL]; to != 0; to &= to - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(to);
        const struct tn__frame_header header = tn__frames_header(frames, member);
        if (tn__buffer_make_room(frame, frames->options.memory, TN_FRAME_LEVEL_BYTES)) {
            tn__level_message_write(frame->bytes, &header, message);
            frame->length = TN_FRAME_LEVEL_BYTES;
            tn_maybe(frames->send(frames->context, member, TN_CHANNEL_CONTROL, frame));
            frame->length = 0;
        }
    }
}

void tn__frames_send_note(struct tn__frames *frames, uint32_t member, const void *bytes,
                          size_t count)
{
    bool is_bulk = needs_bulk(frames, member, count);
    tn__frames_send_note_on(frames, member, is_bulk ? TN_CHANNEL_BULK : TN_CHANNEL_CONTROL, bytes,
                            count);
}

void tn__frames_send_group_report(struct tn__frames *frames, uint32_t member, const void *bytes,
                                  size_t count)
{
    if (needs_bulk(frames, member, count)) {
        frames->long_reports |= frames->connected[TN_CHANNEL_BULK] & 1U << member;
    }
    if ((frames->long_reports >> member & 1U) != 0) {
        tn__frames_send_note_on(frames, member, TN_CHANNEL_BULK, bytes, count);
    } else {
        tn__frames_send_note(frames, member, bytes, count);
    }
}

void tn__frames_send_note_on(struct tn__frames *frames, uint32_t member, enum tn__channel channel,
                             const void *bytes, size_t count)
{
    struct tn__buffer *frame = &frames->single;
    struct tn__frame_header header = tn__frames_header(frames, member);
    tn_assert(channel == TN_CHANNEL_BULK || !needs_bulk(frames, member, count));
    header.kind = TN_FRAME_NOTE;
    header.length = (uint32_t)(TN_FRAME_HEADER_BYTES + count);
    if ((frames->connected[channel] >> member & 1U) != 0 &&
        tn__buffer_make_room(frame, frames->options.memory, header.length)) {
        memcpy(frame->bytes + TN_FRAME_HEADER_BYTES, bytes, count);
        tn__frame_seal(frame->bytes, &header);
        frame->length = header.length;
        tn_maybe(frames->send(frames->context, member, channel, frame));
        frame->length = 0;
    }
}

void tn__frames_add_item(struct tn__frames *frames, tn_member_set to,
                         const struct tn_message *message)
{
    while (to != 0) {
        uint32_t member = (uint32_t)__builtin_ctz(to);
        to &= to - 1;
        uint8_t *at = room_for(frames, member, TN__FRAMES_ITEMS, TN_ITEM_BYTES_MAX);
        if (at == NULL) {
            count_messages(frames, TN__FRAMES_ITEMS, false, 1);
        } else {
            added(frames, member, TN__FRAMES_ITEMS, tn__item_encode(at, message));
        }
    }
}

static const void *payload(void *context, uint64_t handle)
{
    (void)context;
    return tn__payload_bytes(handle);
}

bool tn__frames_is_bulk(enum tn_log_message_kind kind)
{
    return kind == TN_LOG_ACCEPT || kind == TN_LOG_PROMISE || kind == TN_LOG_FETCHED ||
           kind == TN_LOG_FORWARD || kind == TN_LOG_CHECKPOINT_PIECE;
}

static enum tn__frames_kind kind_of(enum tn_log_message_kind kind)
{
    return tn__frames_is_bulk(kind) ? TN__FRAMES_ENTRIES : TN__FRAMES_VOTES;
}

/* An upper bound that does not depend on which fields are used. */
static size_t bytes_at_most(const struct tn_log_message *message,
                            const struct tn_log_entry *entries)
{
    size_t bytes = TN_LOG_MESSAGE_BYTES_MAX + message->entries_count * TN_LOG_ENTRY_BYTES_MAX;
    for (uint32_t i = 0; i < message->entries_count; i++) {
        bytes += entries[i].value.bytes;
    }
    return bytes;
}

/* The message is encoded for the first receiver, and copied for the others. */
static void add_whole(struct tn__frames *frames, tn_member_set to,
                      const struct tn_log_message *message, const struct tn_log_entry *entries)
{
    enum tn__frames_kind kind = kind_of(message->kind);
    size_t bytes = bytes_at_most(message, entries);
    tn_assert(to >> frames->options.members_count == 0 && message->entries_first == 0);
    if (bytes > bytes_full(frames, kind)) {
        bytes = tn__log_message_bytes(message, entries);
    }
    struct tn__buffer *first = NULL;
    size_t first_at = 0;
    while (to != 0) {
        uint32_t member = (uint32_t)__builtin_ctz(to);
        to &= to - 1;
        uint8_t *at = room_for(frames, member, kind, bytes);
        if (at == NULL) {
            count_messages(frames, kind, false, 1);
            continue;
        }
        if (first != NULL) {
            memcpy(at, first->bytes + first_at, bytes);
        } else {
            size_t length = tn__log_message_write(at, message, entries, payload, NULL);
            tn_assert(length <= bytes);
            bytes = length;
        }
        struct tn__frame_built *built = &frames->built[member][kind];
        size_t length = built->frame.length;
        added(frames, member, kind, bytes);
        /* A frame that was sent at once is gone: the next receiver's is encoded anew. */
        first = built->count > 0 ? &built->frame : NULL;
        first_at = length;
    }
}

void tn__frames_add_message(struct tn__frames *frames, tn_member_set to,
                            const struct tn_log_message *message,
                            const struct tn_log_entry *entries)
{
    struct tn_log_message part = *message;
    size_t room = TN_LOG_FRAME_BYTES_FULL - TN_FRAME_HEADER_BYTES;
    bool divisible = (message->kind == TN_LOG_ACCEPT || message->kind == TN_LOG_FETCHED) &&
                     bytes_at_most(message, entries) > room;
    uint32_t first = 0;
    do {
        part.entries_count = message->entries_count - first;
        if (divisible && part.entries_count > 1) {
            uint32_t fit = tn__log_message_fit(&part, entries + first, room);
            part.entries_count = fit > 0 ? fit : 1;
        }
        add_whole(frames, to, &part, entries + first);
        first += part.entries_count;
    } while (first < message->entries_count);
}

/* ---- Connections and turns ------------------------------------------------------------------- */

void tn__frames_connected(struct tn__frames *frames, uint32_t member, enum tn__channel channel)
{
    tn_assert(member < frames->options.members_count && member != frames->options.self);
    frames->connected[channel] |= 1U << member;
}

void tn__frames_disconnected(struct tn__frames *frames, uint32_t member)
{
    tn_assert(member < frames->options.members_count);
    for (uint32_t channel = 0; channel < TN_CHANNELS_END; channel++) {
        frames->connected[channel] &= ~(1U << member);
    }
    frames->awaits_bulk &= ~(1U << member);
    frames->long_reports &= ~(1U << member);
    for (uint32_t kind = 0; kind < TN__FRAMES_KINDS; kind++) {
        frames->built[member][kind].frame.length = 0;
        frames->built[member][kind].count = 0;
    }
}

void tn__frames_flush(struct tn__frames *frames)
{
    while (frames->begun != 0) {
        uint32_t member = (uint32_t)__builtin_ctz(frames->begun);
        frames->begun &= frames->begun - 1;
        tn_assert(member < frames->options.members_count && member != frames->options.self);
        for (uint32_t kind = 0; kind < TN__FRAMES_KINDS; kind++) {
            if (frames->built[member][kind].count > 0) {
                finish_frame(frames, member, (enum tn__frames_kind)kind);
            }
        }
    }
}

void tn__frames_check(const struct tn__frames *frames)
{
    for (uint32_t member = 0; member < frames->options.members_count; member++) {
        for (uint32_t kind = 0; kind < TN__FRAMES_KINDS; kind++) {
            const struct tn__frame_built *built = &frames->built[member][kind];
            enum tn__channel channel = channel_of((enum tn__frames_kind)kind);
            tn_assert(built->count == 0 || built->frame.length > TN_FRAME_HEADER_BYTES);
            tn_assert(built->count == 0 || (frames->begun >> member & 1U) != 0);
            tn_assert(built->count < messages_max(frames, (enum tn__frames_kind)kind));
            tn_assert(built->count == 0 || (frames->connected[channel] >> member & 1U) != 0);
        }
    }
}
