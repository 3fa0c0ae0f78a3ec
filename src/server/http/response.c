/* Answers: see response.h. */
#include "server/http/response.h"

#include "common/base/assert.h"
#include "common/base/text_append.h"

const char *tn__http_status_phrase(uint16_t status)
{
    switch (status) {
    case 200:
        return "OK";
    case 202:
        return "Accepted";
    case 400:
        return "Bad Request";
    case 401:
        return "Unauthorized";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 405:
        return "Method Not Allowed";
    case 408:
        return "Request Timeout";
    case 409:
        return "Conflict";
    case 412:
        return "Precondition Failed";
    case 413:
        return "Content Too Large";
    case 429:
        return "Too Many Requests";
    case 500:
        return "Internal Server Error";
    case 501:
        return "Not Implemented";
    case 503:
        return "Service Unavailable";
    case 504:
        return "Gateway Timeout";
    default:
        return "Unknown";
    }
}

size_t tn__http_response_head(const struct tn__http_response *response, char *bytes, size_t size)
{
    tn_assert(response->status >= 100 && response->status <= 599);
    tn_assert(size >= TN__HTTP_RESPONSE_HEAD_BYTES_MAX);
    struct tn__text text;
    tn__text_init(&text, bytes, size);
    tn__text_append(&text, "HTTP/1.1 ");
    tn__text_append_number(&text, response->status);
    tn__text_append(&text, " ");
    tn__text_append(&text, tn__http_status_phrase(response->status));
    tn__text_append(&text, "\r\nContent-Type: ");
    tn__text_append(&text, response->type);
    tn__text_append(&text, "\r\nCache-Control: no-store\r\n");
    if (response->allow != NULL) {
        tn__text_add(&text, "Allow: %s\r\n", response->allow);
    }
    if (response->headers != NULL) {
        tn__text_append(&text, response->headers);
    }
    if (response->token != NULL) {
        tn__text_add(&text, "Tenure-Token: %s\r\n", response->token);
    }
    if (response->token_ttl != 0) {
        tn__text_add(&text, "Tenure-Token-Ttl: %llu\r\n", (unsigned long long)response->token_ttl);
    }
    bool chunked = response->streamed && response->minor > 0;
    if (chunked) {
        tn__text_append(&text, "Transfer-Encoding: chunked\r\n");
    } else if (!response->streamed) {
        tn__text_append(&text, "Content-Length: ");
        tn__text_append_number(&text, response->body_length);
        tn__text_append(&text, "\r\n");
    }
    bool closes = !response->keep_alive || (response->streamed && !chunked);
    if (closes) {
        tn__text_append(&text, "Connection: close\r\n");
    } else if (response->minor == 0) {
        tn__text_append(&text, "Connection: keep-alive\r\n");
    }
    tn__text_append(&text, "\r\n");
    tn_assert(!text.cut && text.length < TN__HTTP_RESPONSE_HEAD_BYTES_MAX);
    return text.length;
}

size_t tn__http_chunk_begin(size_t length, char *bytes, size_t size)
{
    tn_assert(length > 0 && length <= UINT32_MAX);
    tn_assert(size >= TN__HTTP_CHUNK_BYTES_EXTRA);
    struct tn__text text;
    tn__text_init(&text, bytes, size);
    tn__text_add(&text, "%zx\r\n", length);
    tn_assert(!text.cut);
    return text.length;
}
