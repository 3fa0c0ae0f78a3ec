/* Blocks by malloc. One that is aligned cannot be grown by realloc, which would lose that.
 *
 * What is aligned goes to the disk past the page cache, and the kernel looks at each page of it
 * each time. So a large block lies in huge pages, if there are any: a mebibyte of zeros costs a
 * quarter of the CPU, a batch of 72 KiB two thirds. It is as long as its pages, and grows within
 * them without being moved. */
#define _GNU_SOURCE
#include "common/node_os/memory.h"

#include <malloc.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "common/node_os/shortage.h"

#define ALIGNMENT_BYTES ((size_t)4096)
#define HUGE_BYTES ((size_t)2 << 20)

/* Shorter blocks are not worth a huge page's memory. */
#define LARGE_BYTES ((size_t)64 << 10)

void *tn__memory_allocate(void *context, void *block, size_t bytes)
{
    (void)context;
    if (bytes == 0) {
        free(block);
        return NULL;
    }
    return realloc(block, bytes);
}

const struct tn__memory tn__memory_heap = {.allocate = tn__memory_allocate};

static void *allocate_or_end(void *context, void *block, size_t bytes)
{
    void *made = tn__memory_allocate(context, block, bytes);
    if (made == NULL && bytes > 0) {
        tn__shortage_end(TN_SHORTAGE_MEMORY);
    }
    return made;
}

const struct tn__memory tn__memory_certain = {.allocate = allocate_or_end};

static void *take_large(size_t bytes)
{
    void *fresh = NULL;
    if (bytes > SIZE_MAX - HUGE_BYTES) {
        return NULL;
    }
    size_t whole = (bytes + HUGE_BYTES - 1) / HUGE_BYTES * HUGE_BYTES;
    if (posix_memalign(&fresh, HUGE_BYTES, whole) != 0) {
        return NULL;
    }
    (void)madvise(fresh, whole, MADV_HUGEPAGE); /* a wish: it may go unheard */
    return fresh;
}

static void *take_aligned(size_t bytes)
{
    void *fresh = NULL;
    if (bytes >= LARGE_BYTES) {
        return take_large(bytes);
    }
    return posix_memalign(&fresh, ALIGNMENT_BYTES, bytes) == 0 ? fresh : NULL;
}

void *tn__memory_resize(void *context, void *block, size_t bytes, bool aligned)
{
    if (bytes == 0 || !aligned) {
        return tn__memory_allocate(context, block, bytes);
    }
    size_t old = block == NULL ? 0 : malloc_usable_size(block);
    if (old >= bytes && bytes >= LARGE_BYTES) {
        return block; /* there is room in its pages */
    }
    void *fresh = take_aligned(bytes);
    if (fresh != NULL && block != NULL) {
        memcpy(fresh, block, old < bytes ? old : bytes);
        free(block);
    }
    return fresh;
}

void *tn__memory_map(size_t bytes)
{
    void *block = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return block != MAP_FAILED ? block : NULL;
}

/* The kernel unmaps whole pages in any case. ThreadSanitizer clears its record of a page's former
 * users only if the length covers that page. */
void tn__memory_unmap(void *block, size_t bytes)
{
    const size_t page_bytes = 4096; /* the smallest */
    if (block != NULL) {
        /* It fails only for a wrong address. */
        (void)munmap(block, (bytes + page_bytes - 1) / page_bytes * page_bytes);
    }
}

static const uint8_t *zeros;

/* The kernel maps its own huge page of zeros there, or else its small one many times. */
static void map_zeros(void)
{
    uint8_t *block = mmap(NULL, TN_MEMORY_ZEROS_BYTES + HUGE_BYTES, PROT_READ,
                          MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (block != MAP_FAILED) {
        block += -(uintptr_t)block % HUGE_BYTES;
        (void)madvise(block, TN_MEMORY_ZEROS_BYTES, MADV_HUGEPAGE); /* a wish */
        zeros = block;
    }
}

const void *tn__memory_zeros(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, map_zeros);
    return zeros;
}

/* ---- The allocator --------------------------------------------------------------------------- */

/* Of mimalloc, if the program has it. The library is built without its header. */
extern int mi_version(void) __attribute__((weak));
extern bool mi_is_in_heap_region(const void *block) __attribute__((weak));
extern void mi_collect(bool force) __attribute__((weak));
extern void mi_thread_done(void) __attribute__((weak));
extern long mi_option_get(int option) __attribute__((weak));
extern void mi_option_set(int option, long value) __attribute__((weak));

/* A program may have the library, and yet use another malloc(). */
static bool uses_mimalloc(void)
{
    if (mi_is_in_heap_region == NULL) {
        return false;
    }
    void *block = calloc(1, 1);
    bool is_from_mimalloc = block != NULL && mi_is_in_heap_region(block);
    free(block);
    return is_from_mimalloc;
}

bool tn__memory_has_faulty_allocator(void)
{
    return mi_version != NULL && (mi_version() == 300 || mi_version() == 301) && uses_mimalloc();
}

/* ---- Giving back ----------------------------------------------------------------------------- */

/* mi_option_decommit_delay in version 2.0, mi_option_purge_delay in later ones. */
#define MIMALLOC_DELAY 15

void tn__memory_be_eager(bool is_eager)
{
    static _Atomic long usual_ms; /* the delay that was set aside; 0: none */
    if (mi_option_get == NULL || mi_option_set == NULL) {
        return;
    }
    long delay_ms = mi_option_get(MIMALLOC_DELAY);
    if (is_eager && delay_ms > 0) {
        usual_ms = delay_ms;
        mi_option_set(MIMALLOC_DELAY, 0);
    } else if (!is_eager && delay_ms == 0) {
        mi_option_set(MIMALLOC_DELAY, usual_ms);
    }
}

void tn__memory_give_back(void)
{
    if (mi_collect != NULL && uses_mimalloc()) {
        mi_collect(true);
        return;
    }
    /* A sanitizer replaces malloc(), so two threads could set up glibc's own at the same time. */
#if defined(__GLIBC__) && !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
    (void)malloc_trim(0); /* the result only tells whether there was any */
#endif
}

static _Atomic bool may_leave_heaps;

void tn__memory_allow_leaving(bool is_allowed)
{
    may_leave_heaps = is_allowed;
}

void tn__memory_leave_heap(void)
{
    if (may_leave_heaps && mi_thread_done != NULL) {
        mi_thread_done();
    }
}
