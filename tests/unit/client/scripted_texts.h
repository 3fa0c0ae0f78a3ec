/* Short notations for JSON in tests: ' stands for ", and <text> for its base64, with ~ for a zero
 * byte. In a pattern, * matches any text. */
#ifndef TN_TESTS_SCRIPTED_TEXTS_H
#define TN_TESTS_SCRIPTED_TEXTS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base64.h"

#define assert_matches(text, pattern) check_match(text, pattern, __FILE__, __LINE__)
/* Takes the value. */
#define assert_json(json, pattern) check_json(json, pattern, __FILE__, __LINE__)

/* The caller frees the result. */
static inline char *expand(const char *text)
{
    char *expanded = malloc(2 * strlen(text) + 1);
    if (expanded == NULL) {
        abort();
    }
    char *at = expanded;
    for (; *text != '\0'; text++) {
        uint8_t bytes[256];
        size_t count = 0;
        if (*text != '<') {
            *at++ = (char)(*text == '\'' ? '"' : *text);
            continue;
        }
        while (*++text != '>') {
            bytes[count++] = (uint8_t)(*text == '~' ? 0 : *text);
        }
        at = tn__base64_encode(bytes, count, at);
    }
    *at = '\0';
    return expanded;
}

/* A " in the pattern also matches an apostrophe. */
static inline bool matches(const char *pattern, const char *text)
{
    const char *after_star = NULL;
    const char *starred = NULL; /* the end of the text that the last star matches */
    while (*text != '\0') {
        if (*pattern == '*') {
            after_star = ++pattern;
            starred = text;
        } else if (*pattern == *text || (*pattern == '"' && *text == '\'')) {
            pattern++;
            text++;
        } else if (after_star != NULL) {
            pattern = after_star;
            text = ++starred;
        } else {
            return false;
        }
    }
    return pattern[strspn(pattern, "*")] == '\0';
}

static inline void check_match(const char *text, const char *pattern, const char *file, int line)
{
    char *expanded = expand(pattern);
    bool is_match = text != NULL && matches(expanded, text);
    free(expanded);
    if (!is_match) {
        print_error("%s:%d: the text\n  %s\ndoes not match\n  %s\n", file, line,
                    text != NULL ? text : "NULL", pattern);
        fail();
    }
}

static inline void check_json(json_t *json, const char *pattern, const char *file, int line)
{
    char *text = json_dumps(json, JSON_COMPACT | JSON_ENCODE_ANY);
    json_decref(json);
    check_match(text, pattern, file, line);
    free(text);
}

static inline json_t *parse(const char *text)
{
    char *expanded = expand(text);
    json_t *json = json_loads(expanded, 0, NULL);
    free(expanded);
    assert_non_null(json);
    return json;
}

#endif
