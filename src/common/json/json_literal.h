/* The characters that stand for themselves in a JSON string. */
#ifndef TN_JSON_LITERAL_H
#define TN_JSON_LITERAL_H

#include <stdint.h>
#include <string.h>

/* Are these eight bytes ASCII, without a control character, a quote or a backslash? Each
 * subtraction sets the top bit of a byte that is below its operand. */
static inline bool tn__json_are_literal(const char *at)
{
    const uint64_t each_byte = 0x0101010101010101ULL;
    uint64_t word;
    memcpy(&word, at, sizeof(word));
    uint64_t controls = word - each_byte * ' ';
    uint64_t quotes = (word ^ each_byte * '"') - each_byte;
    uint64_t backslashes = (word ^ each_byte * '\\') - each_byte;
    return ((word | controls | quotes | backslashes) & each_byte * 0x80) == 0;
}

/* Skip the ASCII characters that need no escape sequence. */
static inline const char *tn__json_skip_literal_ascii(const char *at, const char *end)
{
    while (end - at >= 8 && tn__json_are_literal(at)) {
        at += 8;
    }
    while (at < end && (uint8_t)*at >= ' ' && (uint8_t)*at < 0x80 && *at != '"' && *at != '\\') {
        at++;
    }
    return at;
}

#endif
