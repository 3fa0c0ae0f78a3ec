/* Arrays that grow, for the judges and the simulator. These may use malloc; when it fails, the
 * program ends. */
#ifndef TN_CHECK_GROWING_ARRAY_H
#define TN_CHECK_GROWING_ARRAY_H

#include <stdint.h>
#include <stdlib.h>

#include "common/base/assert.h"

/* An array of `count` elements that is about to get one more. Its capacity follows from `count`: it
 * is always a power of two. */
static inline void *tn__grown(void *array, uint64_t count, size_t element_bytes)
{
    if ((count & (count - 1)) == 0) {
        array = realloc(array, (count == 0 ? 1 : 2 * count) * element_bytes);
        tn_assert(array != NULL);
    }
    return array;
}

#endif
