/* Answers of the client port: whole ones, and streams of lines. Output is gathered, and leaves at
 * the end of the turn. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>

#include "server/api/port/api.h"
#include "server/api/port/api_audit.h"
#include "server/api/port/api_exchange.h"
#include "common/base/assert.h"
#include "common/os/clock.h"

void tn__api_touch(struct tn__connection *connection)
{
    if (!connection->dirty) {
        connection->dirty = true;
        connection->next_dirty = connection->api->dirty;
        connection->api->dirty = connection;
    }
}

void tn__api_append(struct tn__connection *connection, const void *bytes, size_t length)
{
    if (connection->exchange != NULL) {
        tn__exchange_write(connection->exchange, bytes, length);
        tn__api_touch(connection);
    } else if (connection->stream != NULL) {
        tn__stream_write(connection->stream, bytes, length);
        tn__api_touch(connection);
    }
}

static void append_head(struct tn__connection *connection, const struct tn__http_response *response)
{
    char head[TN__HTTP_RESPONSE_HEAD_BYTES_MAX];
    size_t length = tn__http_response_head(response, head, sizeof(head));
    if (connection->exchange != NULL) {
        tn__exchange_write_head(connection->exchange, head, length);
    } else {
        tn__api_append(connection, head, length);
    }
}

/* The request is answered. The connection goes on with the next one, or ends when its output has
 * left. */
static void request_over(struct tn__connection *connection)
{
    struct tn__api *api = connection->api;
    if (connection->stream == NULL) {
        return;
    }
    connection->used_at = connection->at = tn__clock_now();
    if (connection->request.keep_alive && !api->stopping) {
        tn__api_free_body(connection);
        tn__http_request_next(&connection->request);
        connection->state = TN_API_READING;
    } else {
        connection->state = TN_API_ENDING;
        tn__api_touch(connection);
    }
    if (api->serving != connection) {
        tn__api_queue(connection); /* for what the client has sent in the meantime */
    }
}

static void answer(struct tn__connection *connection, uint16_t status, const char *type,
                   const char *headers, const char *text, size_t length)
{
    tn__api_audit_end(connection, status < 300 ? TN_AUDIT_OK : TN_AUDIT_UNKNOWN, NULL);
    struct tn__http_request *request = &connection->request;
    struct tn__http_response response = {
        .status = status,
        .keep_alive = request->keep_alive && !connection->api->stopping,
        .minor = request->minor,
        .type = type,
        .allow = status == 405 ? connection->allow : NULL,
        .headers = headers,
        .token = connection->fresh_token,
        .body_length = length,
    };
    append_head(connection, &response);
    if (request->method != TN__HTTP_HEAD) {
        tn__api_append(connection, text, length);
    }
    request_over(connection);
}

void tn__api_answer_text(struct tn__connection *connection, uint16_t status, const char *type,
                         const char *text, size_t length)
{
    answer(connection, status, type, NULL, text, length);
}

void tn__api_answer_page(struct tn__connection *connection, const char *type, const char *headers,
                         const char *text, size_t length)
{
    answer(connection, 200, type, headers, text, length);
}

/* The object as one line; NULL: no memory. The caller frees it. */
static char *dump(json_t *object, size_t *length)
{
    char *text = object != NULL ? json_dumps(object, JSON_ENSURE_ASCII) : NULL;
    json_decref(object);
    *length = text != NULL ? strlen(text) : 0;
    if (text != NULL) {
        text[(*length)++] = '\n'; /* over the terminator: the length is what counts */
    }
    return text;
}

void tn__api_answer(struct tn__connection *connection, uint16_t status, json_t *body)
{
    static const char no_memory[] = "{\"error\": \"busy\", \"message\": \"out of memory\"}\n";
    size_t length;
    char *text = dump(body, &length);
    if (text != NULL) {
        tn__api_answer_text(connection, status, "application/json", text, length);
    } else {
        tn__api_answer_text(connection, 503, "application/json", no_memory, sizeof(no_memory) - 1);
    }
    free(text);
}

void tn__api_stream_begin(struct tn__connection *connection)
{
    struct tn__http_response response = {
        .status = 200,
        .keep_alive = connection->request.keep_alive,
        .streamed = true,
        .headers = "X-Accel-Buffering: no\r\n", /* nginx would hold the lines back */
        .minor = connection->request.minor,
        .type = "application/json",
        .token = connection->fresh_token,
    };
    if (tn__api_token(connection)[0] != '\0') {
        response.token_ttl = tn__node_config_of(connection->api->node)->store_login_ns / TN_SECOND;
    }
    append_head(connection, &response);
    connection->line_at = tn__clock_now();
}

void tn__api_line_text(struct tn__connection *connection, const char *text, size_t length)
{
    tn_assert(length > 0);
    char begin[TN__HTTP_CHUNK_BYTES_EXTRA];
    bool chunked = connection->request.minor > 0;
    if (chunked) {
        tn__api_append(connection, begin, tn__http_chunk_begin(length, begin, sizeof(begin)));
    }
    tn__api_append(connection, text, length);
    if (chunked) {
        tn__api_append(connection, "\r\n", 2);
    }
    connection->line_at = tn__clock_now();
    connection->api->counters.lines++;
}

void tn__api_line(struct tn__connection *connection, json_t *line)
{
    size_t length;
    char *text = dump(line, &length);
    if (text != NULL) {
        tn__api_line_text(connection, text, length);
    } else {
        tn__api_cut(connection, TN_ERROR_NO_MEMORY, "no memory for a line");
    }
    free(text);
}

void tn__api_stream_end(struct tn__connection *connection)
{
    if (connection->request.minor == 0) {
        connection->request.keep_alive = false; /* the end of the connection ends the stream */
    } else {
        tn__api_append(connection, TN__HTTP_CHUNK_LAST, strlen(TN__HTTP_CHUNK_LAST));
    }
    request_over(connection);
}
