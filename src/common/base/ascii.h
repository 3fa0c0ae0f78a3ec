/* Scanning for printable ASCII, eight bytes at a time. Most texts contain nothing else. */
#ifndef TN_BASE_ASCII_H
#define TN_BASE_ASCII_H

#include <stdint.h>
#include <string.h>

/* How many bytes at the front are between ' ' and '~'. */
static inline size_t tn__ascii_length(const char *bytes, size_t length)
{
    const uint64_t ones = UINT64_MAX / 0xff;
    size_t count = 0;
    for (uint64_t word; length - count >= sizeof(word); count += sizeof(word)) {
        memcpy(&word, bytes + count, sizeof(word));
        /* The difference sets the top bit of a byte below ' ' and of 0xff, and the sum that of
         * any other byte above '~'. Only such bytes cause a carry. */
        if ((((word - ' ' * ones) | (word + ones)) & 0x80 * ones) != 0) {
            break;
        }
    }
    while (count < length && bytes[count] >= ' ' && bytes[count] <= '~') {
        count++;
    }
    return count;
}

#endif
