/* Bytes that belong to someone else: a view. */
#ifndef TN_BASE_SPAN_H
#define TN_BASE_SPAN_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* `at` is NULL if there are none; they are not terminated. */
struct tn__span {
    const uint8_t *at;
    size_t count;
};

/* A text without its terminator. */
static inline struct tn__span tn__span_of(const char *text)
{
    return (struct tn__span){.at = (const uint8_t *)text, .count = strlen(text)};
}

/* Below 0, 0 or above 0, as memcmp(), with the shorter one first where one begins the other. */
static inline int tn__span_compare(struct tn__span a, struct tn__span b)
{
    size_t common = a.count < b.count ? a.count : b.count;
    int order = common == 0 ? 0 : memcmp(a.at, b.at, common);
    return order != 0 ? order : (a.count > b.count) - (a.count < b.count);
}

#endif
