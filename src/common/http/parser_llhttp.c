/* parser.h with llhttp.
 *
 * llhttp refuses several forms that parser.h promises, and its lenient flags do not serve. None
 * admits UTF-8 in a target. With the flags for a bare LF, version 9.2 takes the empty line after
 * "GET / HTTP/1.1\n" for a part of the first line, and waits. The flag for folded headers also
 * admits NUL in a value. So llhttp stays strict, and this file gives it the strict form of a line:
 *
 *     the message has                   llhttp gets
 *     a bare LF in a head or trailer    CR LF
 *     a folded header                   one line
 *     a byte above 127 in the target    '<'. The callback gets the original
 *     spaces in a header's name         '_', or nothing before the colon. The same
 *     a chunk extension                 nothing
 *
 * llhttp alone decides where a body or a chunk begins, and how long it is. It gets at most one
 * line, chunk or body at a time, so it needs no pause. */
#include "common/http/parser.h"

#ifdef TN_WITH_LLHTTP

#include <llhttp.h>

#include "common/base/assert.h"

/* Bytes without any of a body among them. http-parser has the same bound. */
#define LINES_BYTES_MAX (80U * 1024U)

/* What the next byte belongs to. */
enum message_part {
    PART_EMPTY_LINES, /* before the first line */
    PART_FIRST_LINE,
    PART_NAME, /* or the empty line after the headers */
    PART_NAME_SPACES,
    PART_VALUE,
    PART_VALUE_END, /* llhttp lacks the line's end, because the next line may continue it */
    PART_HEAD_END,  /* the last LF of the head, which the caller gives a second time */
    PART_CHUNK_SIZE,
    PART_CHUNK_EXTENSION,
    PART_CHUNK_END,
    PART_BODY,
};

struct adapter {
    llhttp_t library;
    uint64_t body_bytes;  /* that the body or the present chunk still has */
    uint32_t lines_bytes; /* since the last byte of a body */
    enum message_part part;
    bool has_cr;      /* the last byte was a CR, which llhttp has not got */
    bool is_complete; /* llhttp has reported the end of the message */
};

static_assert(sizeof(struct adapter) <= sizeof(((struct tn__http_parser *)NULL)->hidden),
              "it fits");

/* What the functions work on during one call. */
struct adapter_feed {
    struct tn__http_parser *parser;
    struct adapter *adapter;
    const struct tn__http_callbacks *callbacks;
    void *data;
    bool is_substitute; /* llhttp parses a byte that the message does not have */
    enum tn__http_progress progress;
};

/* ---- From llhttp ----------------------------------------------------------------------------- */

static int pass_target(llhttp_t *library, const char *bytes, size_t length)
{
    const struct adapter_feed *feed = library->data;
    return feed->is_substitute || feed->callbacks->on_target(feed->data, bytes, length) ? 0 : -1;
}

static int pass_name(llhttp_t *library, const char *bytes, size_t length)
{
    const struct adapter_feed *feed = library->data;
    return feed->is_substitute || feed->callbacks->on_name(feed->data, bytes, length) ? 0 : -1;
}

static int pass_value(llhttp_t *library, const char *bytes, size_t length)
{
    const struct adapter_feed *feed = library->data;
    return feed->callbacks->on_value(feed->data, bytes, length) ? 0 : -1;
}

static int pass_body(llhttp_t *library, const char *bytes, size_t length)
{
    const struct adapter_feed *feed = library->data;
    return length == 0 || feed->callbacks->on_body(feed->data, bytes, length) ? 0 : -1;
}

static int note_head(llhttp_t *library)
{
    struct adapter_feed *feed = library->data;
    bool has_length = (library->flags & F_CONTENT_LENGTH) != 0;
    feed->parser->head = (struct tn__http_head){
        .length = library->content_length,
        .status = library->status_code,
        .method = library->method == HTTP_GET    ? TN__HTTP_GET
                  : library->method == HTTP_HEAD ? TN__HTTP_HEAD
                  : library->method == HTTP_POST ? TN__HTTP_POST
                                                 : TN__HTTP_OTHER,
        .major = library->http_major,
        .minor = library->http_minor,
        .has_length = has_length,
        .is_chunked = (library->flags & F_CHUNKED) != 0,
        .keeps_alive = llhttp_should_keep_alive(library) != 0,
    };
    library->upgrade = 0;
    feed->adapter->body_bytes = has_length ? library->content_length : UINT64_MAX;
    feed->adapter->part = PART_HEAD_END;
    feed->progress = TN__HTTP_PARSED_HEAD;
    return 0;
}

static int note_chunk(llhttp_t *library)
{
    struct adapter *adapter = ((const struct adapter_feed *)library->data)->adapter;
    adapter->body_bytes = library->content_length;
    adapter->part = library->content_length > 0 ? PART_BODY : PART_NAME;
    return 0;
}

static int note_message_end(llhttp_t *library)
{
    ((const struct adapter_feed *)library->data)->adapter->is_complete = true;
    return 0;
}

/* ---- To llhttp ------------------------------------------------------------------------------- */

static void refuse_message(struct adapter_feed *feed, const char *reason)
{
    feed->parser->error = reason;
    feed->progress = TN__HTTP_PARSED_INVALID;
}

/* The callbacks may change the part, so the caller sets the usual next one before. */
static void give_bytes(struct adapter_feed *feed, const char *bytes, size_t length)
{
    llhttp_t *library = &feed->adapter->library;
    llhttp_errno_t error = llhttp_execute(library, bytes, length);
    if (error != HPE_OK && error != HPE_PAUSED_UPGRADE) { /* which follows the status 101 */
        const char *reason = llhttp_get_error_reason(library);
        refuse_message(feed, reason != NULL ? reason : llhttp_errno_name(error));
    }
}

static void give_substitute(struct adapter_feed *feed, char byte)
{
    feed->is_substitute = true;
    give_bytes(feed, &byte, 1);
    feed->is_substitute = false;
}

static void pass_original(struct adapter_feed *feed, tn__http_on_piece *callback, const char *byte)
{
    if (feed->progress == TN__HTTP_PARSED_ALL && !callback(feed->data, byte, 1)) {
        refuse_message(feed, "a callback has refused the message");
    }
}

/* How many of the next bytes of a line llhttp gets as they are. */
static size_t count_unchanged(const struct adapter *adapter, const char *bytes, size_t length)
{
    enum message_part part = adapter->part;
    bool has_target = part == PART_FIRST_LINE && adapter->library.type == HTTP_REQUEST;
    if (adapter->has_cr || !(part == PART_FIRST_LINE || part == PART_NAME || part == PART_VALUE ||
                             part == PART_CHUNK_SIZE || part == PART_CHUNK_END)) {
        return 0;
    }
    size_t count = 0;
    for (; count < length && bytes[count] != '\r' && bytes[count] != '\n'; count++) {
        uint8_t byte = (uint8_t)bytes[count];
        if ((has_target && (byte > 127 || byte == '\t' || byte == '\f')) ||
            (part == PART_NAME && (byte == ' ' || byte == ':')) ||
            (part == PART_CHUNK_SIZE && (byte == ' ' || byte == ';'))) {
            break;
        }
    }
    return count;
}

static void take_line_end(struct adapter_feed *feed)
{
    struct adapter *adapter = feed->adapter;
    bool had_cr = adapter->has_cr;
    adapter->has_cr = false;
    if (adapter->part == PART_VALUE) {
        adapter->part = PART_VALUE_END;
    } else if (adapter->part == PART_FIRST_LINE || adapter->part == PART_NAME) {
        adapter->part = PART_NAME;
        give_bytes(feed, "\r\n", 2);
    } else if (had_cr) {
        adapter->part = PART_CHUNK_SIZE;
        give_bytes(feed, "\r\n", 2);
    } else { /* a proxy may read such a line differently */
        refuse_message(feed, "a line of a chunk must end with CR LF");
    }
}

/* Ends a part whose end only the next byte shows. False: the byte belongs to the present part. */
static bool begins_part(struct adapter_feed *feed, char byte)
{
    struct adapter *adapter = feed->adapter;
    if (adapter->part == PART_EMPTY_LINES && byte != '\r' && byte != '\n') {
        adapter->part = PART_FIRST_LINE;
    } else if (adapter->part == PART_VALUE_END && (byte == ' ' || byte == '\t')) {
        adapter->part = PART_VALUE;
    } else if (adapter->part == PART_VALUE_END) {
        adapter->part = PART_NAME;
        give_bytes(feed, "\r\n", 2);
    } else if (adapter->part == PART_NAME_SPACES && byte != ' ' && byte != ':') {
        adapter->part = PART_NAME;
        give_substitute(feed, '_');
    } else {
        return false;
    }
    return true;
}

/* Takes a byte that count_unchanged() has stopped at. */
static void take_byte(struct adapter_feed *feed, const char *byte)
{
    struct adapter *adapter = feed->adapter;
    if (adapter->part == PART_EMPTY_LINES) {
        return;
    }
    if (adapter->part == PART_HEAD_END) {
        adapter->part = feed->parser->head.is_chunked ? PART_CHUNK_SIZE : PART_BODY;
    } else if (*byte == '\n') {
        take_line_end(feed);
    } else if (adapter->has_cr) {
        refuse_message(feed, "a CR must be followed by LF");
    } else if (*byte == '\r') {
        adapter->has_cr = true;
    } else if (adapter->part == PART_FIRST_LINE) {
        give_substitute(feed, '<'); /* it is valid only in a path or a query */
        pass_original(feed, feed->callbacks->on_target, byte);
    } else if (adapter->part == PART_CHUNK_SIZE || adapter->part == PART_CHUNK_EXTENSION) {
        adapter->part = PART_CHUNK_EXTENSION;
    } else if (*byte == ':') {
        adapter->part = PART_VALUE;
        give_bytes(feed, byte, 1);
    } else {
        adapter->part = PART_NAME_SPACES;
        pass_original(feed, feed->callbacks->on_name, byte);
    }
}

/* Returns how many bytes are used. */
static size_t take_some(struct adapter_feed *feed, const char *bytes, size_t length)
{
    struct adapter *adapter = feed->adapter;
    if (adapter->part == PART_BODY) {
        size_t count = adapter->body_bytes < length ? (size_t)adapter->body_bytes : length;
        adapter->lines_bytes = 0;
        adapter->body_bytes -= count;
        adapter->part = adapter->body_bytes > 0 ? PART_BODY : PART_CHUNK_END;
        give_bytes(feed, bytes, count);
        return count;
    }
    size_t capacity = LINES_BYTES_MAX - adapter->lines_bytes;
    if (capacity == 0) {
        feed->progress = TN__HTTP_PARSED_TOO_LONG;
        return 0;
    }
    if (begins_part(feed, bytes[0])) {
        return 0;
    }
    size_t count = count_unchanged(adapter, bytes, length < capacity ? length : capacity);
    if (count > 0) {
        give_bytes(feed, bytes, count);
    } else {
        take_byte(feed, bytes);
        count = feed->progress == TN__HTTP_PARSED_HEAD ? 0 : 1;
    }
    adapter->lines_bytes += (uint32_t)count;
    return count;
}

void tn__http_parser_init(struct tn__http_parser *parser, bool is_response)
{
    static const llhttp_settings_t settings = {
        .on_url = pass_target,
        .on_header_field = pass_name,
        .on_header_value = pass_value,
        .on_headers_complete = note_head,
        .on_chunk_header = note_chunk,
        .on_body = pass_body,
        .on_message_complete = note_message_end,
    };
    struct adapter *adapter = (void *)parser->hidden;
    *adapter = (struct adapter){.part = PART_EMPTY_LINES};
    llhttp_init(&adapter->library, is_response ? HTTP_RESPONSE : HTTP_REQUEST, &settings);
    llhttp_set_lenient_version(&adapter->library, 1); /* the caller checks the version */
}

enum tn__http_progress tn__http_parser_feed(struct tn__http_parser *parser,
                                            const struct tn__http_callbacks *callbacks, void *data,
                                            const char *bytes, size_t length, size_t *used)
{
    tn_assert(length > 0);
    struct adapter *adapter = (void *)parser->hidden;
    struct adapter_feed feed = {
        .parser = parser, .adapter = adapter, .callbacks = callbacks, .data = data};
    adapter->library.data = &feed;
    for (*used = 0; *used < length && feed.progress == TN__HTTP_PARSED_ALL;) {
        *used += take_some(&feed, bytes + *used, length - *used);
        if (adapter->is_complete && feed.progress == TN__HTTP_PARSED_ALL) {
            feed.progress = TN__HTTP_PARSED_MESSAGE;
        }
    }
    adapter->library.data = NULL;
    return feed.progress;
}

#endif
