/* See rot.h. */
#define _GNU_SOURCE
#include "support/rot.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define SEGMENTS_MAX 16U /* no test writes more */

uint32_t rot_log(const char *data_dir, const void *bytes, size_t count, uint32_t most)
{
    uint32_t spoiled = 0;
    for (uint32_t segment = 1; segment <= SEGMENTS_MAX; segment++) {
        char path[256];
        (void)snprintf(path, sizeof(path), "%s/%08u.wal", data_dir, segment);
        int file = open(path, O_RDWR | O_CLOEXEC);
        struct stat about;
        if (file < 0) {
            continue;
        }
        assert_int_equal(fstat(file, &about), 0);
        size_t size = (size_t)about.st_size;
        uint8_t *all = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
        assert_ptr_not_equal(all, MAP_FAILED);
        uint8_t *at = all;
        while (spoiled < most && (at = memmem(at, size - (size_t)(at - all), bytes, count))) {
            at[0] ^= 1;
            spoiled++;
        }
        assert_int_equal(munmap(all, size) | fsync(file) | close(file), 0);
    }
    return spoiled;
}
