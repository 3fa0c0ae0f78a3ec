/* See pairs.h. */
#include "client/calls/pairs.h"

#include <string.h>

#include "common/base/base64.h"

#define DEPTH_OF_ANSWER 1U
#define DEPTH_OF_PAIR 3U /* nesting: the answer, its array "kvs", the pair */

bool tn__pairs_begin(struct tn__pairs *pairs, char *body, size_t bytes)
{
    static const char first[] = "{\"header\":{";
    while (bytes > 0 && body[bytes - 1] == '\n') {
        bytes -= 1;
    }
    if (bytes < sizeof(first) || memcmp(body, first, strlen(first)) != 0 ||
        body[bytes - 1] != '}' || memchr(body, '\\', bytes) != NULL) {
        return false;
    }
    *pairs = (struct tn__pairs){.body = body, .next = body, .end = body + bytes};
    return true;
}

static bool is_named(struct tn__span name, const char *text)
{
    return name.count == strlen(text) && memcmp(name.at, text, name.count) == 0;
}

static struct tn__span decode(char *text, size_t length)
{
    size_t count = 0;
    bool is_valid = tn__base64_decode(text, length, (uint8_t *)text, &count);
    return (struct tn__span){(const uint8_t *)text, is_valid ? count : 0};
}

bool tn__pairs_next(struct tn__pairs *pairs, struct tn__span *key, struct tn__span *value)
{
    struct tn__span name = {0}; /* the last string; before a colon it is a field's name */
    bool follows_colon = false;
    *key = *value = (struct tn__span){0};
    while (pairs->next < pairs->end) {
        char character = *pairs->next++;
        bool is_in_pair = pairs->is_in_kvs && pairs->depth == DEPTH_OF_PAIR;
        if (character == '"') {
            char *text = pairs->next;
            char *quote = memchr(text, '"', (size_t)(pairs->end - text));
            if (quote == NULL) {
                break;
            }
            pairs->next = quote + 1;
            if (is_in_pair && follows_colon && is_named(name, "key")) {
                *key = decode(text, (size_t)(quote - text));
            } else if (is_in_pair && follows_colon && is_named(name, "value")) {
                *value = decode(text, (size_t)(quote - text));
            }
            name = (struct tn__span){(const uint8_t *)text, (size_t)(quote - text)};
        } else if (character == ':' && pairs->depth == DEPTH_OF_ANSWER) {
            pairs->is_in_kvs = is_named(name, "kvs");
        } else if (character == '{' || character == '[') {
            pairs->depth += 1;
        } else if (character == '}' || character == ']') {
            pairs->depth -= 1;
            if (is_in_pair) {
                return true;
            }
        }
        follows_colon = character == ':' || (follows_colon && (unsigned char)character <= ' ');
    }
    pairs->next = pairs->end;
    return false;
}
