/* parser.h with http-parser, for systems that lack llhttp. */
#include "common/http/parser.h"

#ifndef TN_WITH_LLHTTP

#include <http_parser.h>

#include "common/base/assert.h"

static_assert(sizeof(http_parser) <= sizeof(((struct tn__http_parser *)NULL)->hidden), "it fits");

/* What the library's callbacks work on during one call. */
struct fallback_feed {
    struct tn__http_head *head;
    const struct tn__http_callbacks *callbacks;
    void *data;
    enum tn__http_progress progress;
};

static int fallback_target(http_parser *library, const char *bytes, size_t length)
{
    const struct fallback_feed *feed = library->data;
    return feed->callbacks->on_target(feed->data, bytes, length) ? 0 : -1;
}

static int fallback_name(http_parser *library, const char *bytes, size_t length)
{
    const struct fallback_feed *feed = library->data;
    return feed->callbacks->on_name(feed->data, bytes, length) ? 0 : -1;
}

static int fallback_value(http_parser *library, const char *bytes, size_t length)
{
    const struct fallback_feed *feed = library->data;
    return feed->callbacks->on_value(feed->data, bytes, length) ? 0 : -1;
}

static int fallback_body(http_parser *library, const char *bytes, size_t length)
{
    const struct fallback_feed *feed = library->data;
    return feed->callbacks->on_body(feed->data, bytes, length) ? 0 : -1;
}

static int fallback_head(http_parser *library)
{
    struct fallback_feed *feed = library->data;
    *feed->head = (struct tn__http_head){
        .length = library->content_length,
        .status = (uint16_t)library->status_code,
        .method = library->method == HTTP_GET    ? TN__HTTP_GET
                  : library->method == HTTP_HEAD ? TN__HTTP_HEAD
                  : library->method == HTTP_POST ? TN__HTTP_POST
                                                 : TN__HTTP_OTHER,
        .major = (uint8_t)library->http_major,
        .minor = (uint8_t)library->http_minor,
        .has_length = library->content_length != UINT64_MAX,
        .is_chunked = (library->flags & F_CHUNKED) != 0,
        .keeps_alive = http_should_keep_alive(library) != 0,
    };
    library->upgrade = 0;
    feed->progress = TN__HTTP_PARSED_HEAD;
    http_parser_pause(library, 1);
    return 0;
}

/* The library skips the two bytes after a chunk. In a response, the caller checks the second. */
static int fallback_chunk_end(http_parser *library)
{
    http_parser_pause(library,
                      library->type == HTTP_RESPONSE && (library->flags & F_TRAILING) == 0);
    return 0;
}

static int fallback_message_end(http_parser *library)
{
    struct fallback_feed *feed = library->data;
    feed->progress = TN__HTTP_PARSED_MESSAGE;
    http_parser_pause(library, 1);
    return 0;
}

void tn__http_parser_init(struct tn__http_parser *parser, bool is_response)
{
    http_parser *library = (void *)parser->hidden;
    library->data = NULL;
    http_parser_init(library, is_response ? HTTP_RESPONSE : HTTP_REQUEST);
}

enum tn__http_progress tn__http_parser_feed(struct tn__http_parser *parser,
                                            const struct tn__http_callbacks *callbacks, void *data,
                                            const char *bytes, size_t length, size_t *used)
{
    static const http_parser_settings settings = {
        .on_url = fallback_target,
        .on_header_field = fallback_name,
        .on_header_value = fallback_value,
        .on_headers_complete = fallback_head,
        .on_body = fallback_body,
        .on_chunk_complete = fallback_chunk_end,
        .on_message_complete = fallback_message_end,
    };
    tn_assert(length > 0); /* to the library, no bytes mean the end of the connection */
    http_parser *library = (void *)parser->hidden;
    struct fallback_feed feed = {.head = &parser->head, .callbacks = callbacks, .data = data};
    library->data = &feed;
    for (*used = 0; *used < length && feed.progress == TN__HTTP_PARSED_ALL;) {
        http_parser_pause(library, 0);
        *used += http_parser_execute(library, &settings, bytes + *used, length - *used);
        enum http_errno error = HTTP_PARSER_ERRNO(library);
        if (error == HPE_PAUSED && feed.progress == TN__HTTP_PARSED_ALL &&
            bytes[*used - 1] != '\n') {
            error = HPE_LF_EXPECTED;
        }
        if (error != HPE_OK && error != HPE_PAUSED) {
            parser->error = http_errno_description(error);
            feed.progress =
                error == HPE_HEADER_OVERFLOW ? TN__HTTP_PARSED_TOO_LONG : TN__HTTP_PARSED_INVALID;
        }
    }
    library->data = NULL;
    return feed.progress;
}

#endif
