/* Text that shows what it is: see plain.h. */
#include "common/base/plain.h"

#include <string.h>

#include "common/base/ascii.h"
#include "common/base/assert.h"

struct range {
    uint32_t first;
    uint32_t last;
};

/* In order. Sources: Unicode 15, DerivedCoreProperties (Default_Ignorable_Code_Point), and the
 * categories Cc, Zl and Zp, and FFF9 to FFFB, which stand around annotations. */
static const struct range hidden[] = {
    {0x00, 0x1f},     {0x7f, 0x9f},       {0xad, 0xad},       {0x34f, 0x34f},     {0x61c, 0x61c},
    {0x115f, 0x1160}, {0x17b4, 0x17b5},   {0x180b, 0x180f},   {0x200b, 0x200f},   {0x2028, 0x202e},
    {0x2060, 0x206f}, {0x3164, 0x3164},   {0xfe00, 0xfe0f},   {0xfeff, 0xfeff},   {0xffa0, 0xffa0},
    {0xfff0, 0xfffb}, {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a}, {0xe0000, 0xe0fff},
};

bool tn__plain_is_hidden(uint32_t character)
{
    for (size_t i = 0; i < sizeof(hidden) / sizeof(hidden[0]); i++) {
        if (character <= hidden[i].last) {
            return character >= hidden[i].first;
        }
    }
    return false;
}

size_t tn__plain_decode(const char *bytes, size_t length, uint32_t *character)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    unsigned char first = (unsigned char)bytes[0];
    size_t size = first < 0x80             ? 1
                  : (first & 0xe0) == 0xc0 ? 2
                  : (first & 0xf0) == 0xe0 ? 3
                  : (first & 0xf8) == 0xf0 ? 4
                                           : 0;
    if (size == 0 || size > length) {
        return 0;
    }
    uint32_t value = size == 1 ? first : first & (0x7fU >> size);
    for (size_t i = 1; i < size; i++) {
        if (((unsigned char)bytes[i] & 0xc0) != 0x80) {
            return 0;
        }
        value = value << 6 | ((unsigned char)bytes[i] & 0x3f);
    }
    *character = value;
    bool surrogate = value >= 0xd800 && value <= 0xdfff;
    return value < least[size] || value > 0x10ffff || surrogate ? 0 : size;
}

bool tn__is_utf8(const char *text)
{
    uint32_t character;
    size_t size = 1;
    for (size_t at = 0, end = strlen(text); at < end && size > 0; at += size) {
        size = tn__plain_decode(text + at, end - at, &character);
    }
    return size > 0;
}

/* The length of the plain character at the front of `length` bytes, at least one; 0 if it is not
 * plain. `*skip` is how many bytes it has then: 1 where the bytes are not UTF-8. */
static size_t plain_at(const char *bytes, size_t length, size_t *skip)
{
    uint32_t character;
    size_t size = tn__plain_decode(bytes, length, &character);
    *skip = size == 0 ? 1 : size;
    return size == 0 || tn__plain_is_hidden(character) ? 0 : size;
}

bool tn__plain(const char *bytes, size_t length)
{
    size_t skip;
    size_t size;
    for (size_t i = tn__ascii_length(bytes, length); i < length; i += size) {
        size = plain_at(bytes + i, length - i, &skip);
        if (size == 0) {
            return false;
        }
    }
    return true;
}

size_t tn__plain_escape(const char *bytes, size_t length, char *text, size_t size)
{
    static const char digits[] = "0123456789ABCDEF";
    tn_assert(size > 0);
    size_t written = tn__ascii_length(bytes, length < size ? length : size - 1);
    if (written > 0) { /* without a length, `bytes` may be NULL */
        memcpy(text, bytes, written);
    }
    size_t skip;
    for (size_t i = written; i < length; i += skip) {
        size_t plain = plain_at(bytes + i, length - i, &skip);
        if (written + (plain != 0 ? plain : 3 * skip) >= size) {
            break;
        }
        if (plain != 0) {
            memcpy(text + written, bytes + i, plain);
            written += plain;
            continue;
        }
        for (size_t j = 0; j < skip; j++) {
            unsigned char byte = (unsigned char)bytes[i + j];
            text[written++] = '%';
            text[written++] = digits[byte >> 4];
            text[written++] = digits[byte & 15];
        }
    }
    text[written] = '\0';
    return written;
}
