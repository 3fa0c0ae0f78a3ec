/* Appending to a text without a format, for texts that are built for each request.
 *
 * Each call of tn__text_add() costs several hundred instructions before its first byte. These
 * functions have the same bounds: what does not fit is cut, and the text stays terminated. */
#ifndef TN_BASE_TEXT_APPEND_H
#define TN_BASE_TEXT_APPEND_H

#include <string.h>

#include "common/base/text.h"

static inline void tn__text_append_bytes(struct tn__text *text, const char *bytes, size_t length)
{
    if (text->size == 0) {
        return;
    }
    size_t capacity = text->size - 1 - text->length;
    if (length > capacity) {
        length = capacity;
        text->cut = true;
        memcpy(text->bytes + text->length, bytes, length);
    } else { /* a call of its own, so that the compiler knows the length of a literal */
        memcpy(text->bytes + text->length, bytes, length);
    }
    text->length += length;
    text->bytes[text->length] = '\0';
}

static inline void tn__text_append(struct tn__text *text, const char *string)
{
    tn__text_append_bytes(text, string, strlen(string));
}

/* A number in base 10 or 16, padded with zeros to `digits_min` digits, at most 20. */
static inline void tn__text_append_digits(struct tn__text *text, uint64_t number, unsigned base,
                                          size_t digits_min)
{
    char digits[20]; /* enough for UINT64_MAX in base 10 */
    size_t count = 0;
    do {
        digits[sizeof(digits) - ++count] = "0123456789abcdef"[number % base];
        number /= base;
    } while ((number > 0 || count < digits_min) && count < sizeof(digits));
    tn__text_append_bytes(text, digits + sizeof(digits) - count, count);
}

static inline void tn__text_append_number(struct tn__text *text, uint64_t number)
{
    tn__text_append_digits(text, number, 10, 1);
}

#endif
