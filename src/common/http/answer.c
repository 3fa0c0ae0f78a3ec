/* HTTP/1.1 responses: see answer.h. The grammar is http-parser's; here are the bounds. */
#include "common/http/answer.h"

#include <string.h>

#include "common/base/assert.h"

/* What the parser's callbacks work on during one call. */
struct feed {
    struct tn__response *response;
    char *body;
    size_t *body_bytes;
};

void tn__response_init(struct tn__response *response)
{
    *response = (struct tn__response){0};
    http_parser_init(&response->parser, HTTP_RESPONSE);
}

/* The parser reports a name or a value in pieces. */
static void append_header_piece(char *text, size_t size, const char *bytes, size_t length)
{
    size_t at = strlen(text);
    size_t count = length < size - 1 - at ? length : size - 1 - at;
    memcpy(text + at, bytes, count);
    text[at + count] = '\0';
}

static int on_answer_field(http_parser *parser, const char *bytes, size_t length)
{
    struct tn__response *response = ((const struct feed *)parser->data)->response;
    if (response->has_value) {
        response->has_value = false;
        response->field[0] = '\0';
    }
    append_header_piece(response->field, sizeof(response->field), bytes, length);
    for (char *at = response->field; *at != '\0'; at++) {
        *at = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);
    }
    return 0;
}

static int on_answer_value(http_parser *parser, const char *bytes, size_t length)
{
    struct tn__response *response = ((const struct feed *)parser->data)->response;
    response->has_value = true;
    if (strcmp(response->field, "tenure-token") == 0) {
        append_header_piece(response->token, sizeof(response->token), bytes, length);
    } else if (strcmp(response->field, "tenure-token-ttl") == 0) {
        append_header_piece(response->token_ttl, sizeof(response->token_ttl), bytes, length);
    }
    return 0;
}

static int on_answer_headers(http_parser *parser)
{
    struct tn__response *response = ((const struct feed *)parser->data)->response;
    bool sized = (parser->flags & F_CHUNKED) != 0 || parser->content_length != UINT64_MAX;
    response->state = sized ? TN_RESPONSE_BODY : TN_RESPONSE_TO_END;
    response->status = (int)parser->status_code;
    response->kept_alive = http_should_keep_alive(parser) != 0;
    return parser->http_major == 1 ? 0 : -1;
}

static int on_answer_body(http_parser *parser, const char *bytes, size_t length)
{
    const struct feed *feed = parser->data;
    memcpy(feed->body + *feed->body_bytes, bytes, length);
    *feed->body_bytes += length;
    return 0;
}

/* The parser skips all bytes between two chunks, so tn__response_feed() checks them. */
static int on_chunk_complete(http_parser *parser)
{
    http_parser_pause(parser, (parser->flags & F_TRAILING) == 0);
    return 0;
}

static int on_answer_complete(http_parser *parser)
{
    struct tn__response *response = ((const struct feed *)parser->data)->response;
    if (response->status / 100 == 1) { /* 100 Continue and its like: the real one follows */
        response->state = TN_RESPONSE_HEAD;
    } else {
        response->state = TN_RESPONSE_DONE;
        http_parser_pause(parser, 1);
    }
    return 0;
}

size_t tn__response_feed(struct tn__response *response, const char *bytes, size_t length,
                         char *body, size_t body_size, size_t *body_bytes)
{
    static const http_parser_settings settings = {
        .on_header_field = on_answer_field,
        .on_header_value = on_answer_value,
        .on_headers_complete = on_answer_headers,
        .on_body = on_answer_body,
        .on_chunk_complete = on_chunk_complete,
        .on_message_complete = on_answer_complete,
    };
    struct feed feed = {.response = response, .body = body, .body_bytes = body_bytes};
    size_t at = 0;
    tn_assert(*body_bytes <= body_size);
    while (at < length && *body_bytes < body_size && response->state < TN_RESPONSE_DONE) {
        /* No more than there is room for: a body is never longer than what it came as. */
        size_t room = body_size - *body_bytes;
        size_t piece = length - at < room ? length - at : room;
        bool head = response->state == TN_RESPONSE_HEAD;
        response->parser.data = &feed;
        http_parser_pause(&response->parser, 0);
        size_t used = http_parser_execute(&response->parser, &settings, bytes + at, piece);
        enum http_errno error = HTTP_PARSER_ERRNO(&response->parser);
        at += used;
        response->head_bytes += head ? used : 0;
        bool endless = response->state == TN_RESPONSE_HEAD &&
                       response->head_bytes > TN_RESPONSE_HEAD_BYTES_MAX;
        bool joined =
            response->state == TN_RESPONSE_BODY && error == HPE_PAUSED && bytes[at - 1] != '\n';
        if ((error != HPE_OK && error != HPE_PAUSED) || endless || joined) {
            response->state = TN_RESPONSE_WRONG;
            response->kept_alive = false;
        }
    }
    response->parser.data = NULL;
    return at;
}

bool tn__response_end(struct tn__response *response)
{
    if (response->state == TN_RESPONSE_TO_END) {
        response->state = TN_RESPONSE_DONE;
    }
    return response->state == TN_RESPONSE_DONE;
}

const char *tn__response_phrase(int status)
{
    const char *phrase = http_status_str((enum http_status)status);
    return *phrase == '<' ? "" : phrase; /* "<unknown>" */
}
