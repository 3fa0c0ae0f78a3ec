/* See base64_vector.h. The compiler's vector types give one source for both processors. A
 * comparison of two vectors yields -1 in each element for which it holds, and 0 in the others. */
#include "common/base/base64_vector.h"

#include <string.h>

#if defined(__x86_64__)
#define WITH_VECTORS [[gnu::target("avx2")]]
#define HAS_VECTORS __builtin_cpu_supports("avx2")
#define VECTOR_UNITS 8
#define EACH_UNIT(of) of(0), of(1), of(2), of(3), of(4), of(5), of(6), of(7)
#else
#define WITH_VECTORS
#if defined(__AARCH64EL__)
#define HAS_VECTORS true
#else
#define HAS_VECTORS false
#endif
#define VECTOR_UNITS 4
#define EACH_UNIT(of) of(0), of(1), of(2), of(3)
#endif

/* The positions of a unit's bytes for __builtin_shufflevector(), for which -1 means any byte. In a
 * word, the first byte of a unit is the most significant one. */
#define SPREAD_UNIT(unit) 3 * (unit) + 2, 3 * (unit) + 1, 3 * (unit), -1
#define GATHER_UNIT(unit) 4 * (unit) + 2, 4 * (unit) + 1, 4 * (unit)
#define ANY_BYTE(unit) (-1)

#define VECTOR_BYTES ((size_t)4 * VECTOR_UNITS)

typedef int8_t base64_chars [[gnu::vector_size(VECTOR_BYTES)]];
typedef uint16_t base64_pairs [[gnu::vector_size(VECTOR_BYTES)]];
typedef uint32_t base64_words [[gnu::vector_size(VECTOR_BYTES)]];
typedef uint64_t base64_longs [[gnu::vector_size(VECTOR_BYTES)]];

WITH_VECTORS static size_t encode_vectors(const uint8_t *bytes, size_t count, char *text)
{
    size_t units = 0;
    for (; 3 * units + VECTOR_BYTES <= count; units += VECTOR_UNITS) {
        base64_chars in;
        memcpy(&in, bytes + 3 * units, sizeof(in));
        /* Each word gets the 24 bits of a unit, and then six of them in each of its bytes. */
        base64_words bits = (base64_words)__builtin_shufflevector(in, in, EACH_UNIT(SPREAD_UNIT));
        base64_chars six = (base64_chars)((bits >> 18 & 0x3f) | (bits >> 4 & 0x3f00) |
                                          (bits << 10 & 0x3f0000) | (bits << 24 & 0x3f000000));
        /* The alphabet has five runs of characters. Each term is the gap before one of them. */
        base64_chars gaps = ((six > 25) & ('a' - 'Z' - 1)) + ((six > 51) & ('0' - 'z' - 1)) +
                            ((six > 61) & ('+' - '9' - 1)) + ((six > 62) & ('/' - '+' - 1));
        base64_chars out = six + (gaps + 'A');
        memcpy(text + 4 * units, &out, sizeof(out));
    }
    return units;
}

WITH_VECTORS static size_t decode_vectors(const char *text, size_t length, uint8_t *bytes)
{
    size_t units = 0;
    /* The last quarter of a stored vector is unused, and lies in the room for the next units. */
    for (; 4 * units + 2 * VECTOR_BYTES <= length; units += VECTOR_UNITS) {
        base64_chars in;
        memcpy(&in, text + 4 * units, sizeof(in));
        /* The distance from each character to its value. It is 0 only for an invalid one. */
        base64_chars distance = ((in > 'A' - 1) & (in < 'Z' + 1) & -'A') |
                                ((in > 'a' - 1) & (in < 'z' + 1) & (26 - 'a')) |
                                ((in > '0' - 1) & (in < '9' + 1) & (52 - '0')) |
                                ((in == '+') & (62 - '+')) | ((in == '/') & (63 - '/'));
        base64_longs invalid = (base64_longs)(distance == 0);
        uint64_t any = 0;
        for (size_t i = 0; i < VECTOR_BYTES / sizeof(any); i++) {
            any |= invalid[i];
        }
        if (any != 0) {
            break;
        }
        base64_pairs six = (base64_pairs)(in + distance);
        base64_words twelve = (base64_words)((six & 0x3f) << 6 | six >> 8);
        base64_chars bits = (base64_chars)(twelve << 12 | twelve >> 16);
        base64_chars out =
            __builtin_shufflevector(bits, bits, EACH_UNIT(GATHER_UNIT), EACH_UNIT(ANY_BYTE));
        memcpy(bytes + 3 * units, &out, sizeof(out));
    }
    return units;
}

size_t tn__base64_encode_units(const uint8_t *bytes, size_t count, char *text)
{
    return count >= VECTOR_BYTES && HAS_VECTORS ? encode_vectors(bytes, count, text) : 0;
}

size_t tn__base64_decode_units(const char *text, size_t length, uint8_t *bytes)
{
    return length >= 2 * VECTOR_BYTES && HAS_VECTORS ? decode_vectors(text, length, bytes) : 0;
}
