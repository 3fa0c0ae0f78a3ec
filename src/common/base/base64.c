#include "common/base/base64.h"

#include <string.h>

#include "common/base/base64_vector.h"

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* What a character stands for. -1: nothing. */
/* clang-format off */
static const int8_t values[256] = {
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, 62, -1, 62, -1, 63,
    52, 53, 54, 55, 56, 57, 58, 59, 60, 61, -1, -1, -1, -1, -1, -1,
    -1,  0,  1,  2,  3,  4,  5,  6,  7,  8,  9, 10, 11, 12, 13, 14,
    15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, -1, -1, -1, -1, 63,
    -1, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40,
    41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
};
/* clang-format on */

/* Write the four characters that 24 bits stand for. */
static inline void put_four(char *text, uint64_t bits)
{
    text[0] = letters[bits >> 18 & 63];
    text[1] = letters[bits >> 12 & 63];
    text[2] = letters[bits >> 6 & 63];
    text[3] = letters[bits & 63];
}

char *tn__base64_encode(const uint8_t *bytes, size_t count, char *text)
{
    size_t units = tn__base64_encode_units(bytes, count, text);
    bytes += 3 * units;
    count -= 3 * units;
    text += 4 * units;
    for (; count >= 3; count -= 3, bytes += 3, text += 4) {
        put_four(text, (uint32_t)bytes[0] << 16 | (uint32_t)bytes[1] << 8 | bytes[2]);
    }
    if (count > 0) {
        uint32_t second = count == 2 ? bytes[1] : 0;
        put_four(text, (uint32_t)bytes[0] << 16 | second << 8);
        memset(text + count + 1, '=', 3 - count);
        text += 4;
    }
    return text;
}

/* The 24 bits of four characters. `*faults` gets a bit if one of them is none of base64. */
static inline uint32_t take_four(const char *text, uint32_t *faults)
{
    const uint8_t *at = (const uint8_t *)text;
    uint32_t bits = (uint32_t)values[at[0]] << 18 | (uint32_t)values[at[1]] << 12 |
                    (uint32_t)values[at[2]] << 6 | (uint32_t)values[at[3]];
    *faults |= bits >> 24;
    return bits;
}

bool tn__base64_decode(const char *text, size_t length, uint8_t *bytes, size_t *count)
{
    if (length > 0 && length % 4 == 0 && text[length - 1] == '=') {
        length -= text[length - 2] == '=' ? 2 : 1;
    }
    uint32_t faults = length % 4 == 1;
    size_t units = tn__base64_decode_units(text, length, bytes);
    uint8_t *at = bytes + 3 * units;
    text += 4 * units;
    length -= 4 * units;
    for (; length >= 4; length -= 4, text += 4, at += 3) {
        uint32_t bits = take_four(text, &faults);
        at[0] = (uint8_t)(bits >> 16);
        at[1] = (uint8_t)(bits >> 8);
        at[2] = (uint8_t)bits;
    }
    if (length > 1) {
        char last[4] = {'A', 'A', 'A', 'A'}; /* they stand for zeros */
        memcpy(last, text, length);
        uint32_t bits = take_four(last, &faults);
        *at++ = (uint8_t)(bits >> 16);
        if (length == 3) {
            *at++ = (uint8_t)(bits >> 8);
        }
    }
    *count = (size_t)(at - bytes);
    return faults == 0;
}
