/* Injects bit rot into the write-ahead log of a real node. */
#ifndef TN_TESTS_ROT_H
#define TN_TESTS_ROT_H

#include <stddef.h>
#include <stdint.h>

/* Flip one bit in each of the first `most` occurrences of `bytes` in the log of this directory.
 * Returns the number of occurrences that were changed. */
uint32_t rot_log(const char *data_dir, const void *bytes, size_t count, uint32_t most);

#endif
