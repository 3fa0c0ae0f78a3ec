/* Hints that have the processor fetch memory into its cache while it does other work. They change
 * no result, and any address may be given. */
#ifndef TN_BASE_PREFETCH_H
#define TN_BASE_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/numbers.h"

/* With a constant length this is one instruction for each line of the cache. */
static inline __attribute__((always_inline)) void tn__prefetch(const void *begin, size_t bytes)
{
    uintptr_t at = (uintptr_t)begin; /* the bytes may reach beyond the object */
#pragma GCC unroll 16
    for (size_t i = 0; i + 1 < bytes; i += TN_CACHE_LINE_BYTES) {
        __builtin_prefetch((const void *)(at + i), 0, 2);
    }
    __builtin_prefetch((const void *)(at + bytes - 1), 0, 2);
    __asm__ volatile(""); /* else GCC deletes the calls of a function that only prefetches */
}

/* The members of a struct from `first` to `last`, both included. */
#define TN__PREFETCH_MEMBERS(object, first, last)                                                  \
    tn__prefetch(&(object)->first,                                                                 \
                 (size_t)((const char *)(&(object)->last + 1) - (const char *)&(object)->first))

#endif
