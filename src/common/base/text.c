/* Bounded text building on vsnprintf. */
#include "common/base/text.h"

#include <stdio.h>

#include "common/base/assert.h"

void tn__text_init(struct tn__text *text, char *bytes, size_t size)
{
    *text = (struct tn__text){0};
    if (bytes != NULL && size > 0) {
        *text = (struct tn__text){.bytes = bytes, .size = size};
        bytes[0] = '\0';
    }
}

void tn__text_add(struct tn__text *text, const char *format, ...)
{
    if (text->size == 0) {
        return;
    }
    tn_assert(text->length < text->size);
    size_t room = text->size - text->length;
    va_list arguments;
    va_start(arguments, format);
    int wanted = vsnprintf(text->bytes + text->length, room, format, arguments);
    va_end(arguments);
    tn_assert(wanted >= 0);
    if ((size_t)wanted >= room) {
        text->length = text->size - 1;
        text->cut = true;
    } else {
        text->length += (size_t)wanted;
    }
}

void tn__text_add_hex(struct tn__text *text, const void *bytes, size_t length)
{
    const unsigned char *at = bytes;
    for (size_t i = 0; i < length; i++) {
        tn__text_add(text, "%02x", at[i]);
    }
}

void tn__text_add_duration(struct tn__text *text, uint64_t nanoseconds)
{
    bool seconds = nanoseconds >= 1000000000;
    uint64_t unit = seconds ? 1000000000 : 1000000;
    int digits = seconds ? 9 : 6;
    uint64_t part = nanoseconds % unit;
    for (; digits > 0 && part % 10 == 0; digits--) {
        part /= 10;
    }
    tn__text_add(text, "%llu", (unsigned long long)(nanoseconds / unit));
    if (digits > 0) {
        tn__text_add(text, ".%0*llu", digits, (unsigned long long)part);
    }
    tn__text_add(text, seconds ? "s" : "ms");
}
