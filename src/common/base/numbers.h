/* Small functions on numbers, times and sizes. */
#ifndef TN_BASE_NUMBERS_H
#define TN_BASE_NUMBERS_H

#include <stdint.h>

#define TN_CACHE_LINE_BYTES 64U

static inline uint64_t tn__smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t tn__larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* `span` after `time`; a sum that is too high is "never". */
static inline uint64_t tn__time_after(uint64_t time, uint64_t span)
{
    return span > UINT64_MAX - time ? UINT64_MAX : time + span;
}

/* Negative if a < b, 0 if they are equal, else positive. */
static inline int tn__compare_numbers(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* The size rounded up to whole cache lines. */
static inline uint64_t tn__whole_lines(uint64_t bytes)
{
    return (bytes + TN_CACHE_LINE_BYTES - 1) & ~(uint64_t)(TN_CACHE_LINE_BYTES - 1);
}

#endif
