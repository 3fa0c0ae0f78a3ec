/* Memory for the pure folders, which take none themselves. */
#ifndef TN_OS_MEMORY_H
#define TN_OS_MEMORY_H

#include "common/base/buffer.h"

/* The `allocate` of struct tn__memory: by malloc(), so any thread may free it. */
void *tn__memory_allocate(void *context, void *block, size_t bytes);
extern const struct tn__memory tn__memory_heap;

/* The same blocks, for code that cannot go on without them, such as the key-value store. It never
 * returns NULL for a block: the process ends with a message instead (shortage.h). */
extern const struct tn__memory tn__memory_certain;

/* The `allocate` of struct tn__wal_options: make a block (NULL: a new one), keep what fits of its
 * bytes, or with `bytes` 0 free it. `aligned`: to 4096 bytes; the same at every call for one block.
 * NULL: no memory, and the block is as it was. Any thread. `context` is not used. */
void *tn__memory_resize(void *context, void *block, size_t bytes, bool aligned);

/* Zeros in pages of their own, which cost no memory until they are written. An allocator's calloc()
 * may write them all. NULL: no memory. Unmapping NULL does nothing. */
void *tn__memory_map(size_t bytes);
void tn__memory_unmap(void *block, size_t bytes);

/* Zeros that are only read, aligned to 4096 bytes. They cost no memory, and stay until the process
 * ends. NULL: no address space. Any thread. */
#define TN_MEMORY_ZEROS_BYTES ((size_t)2 << 20)
const void *tn__memory_zeros(void);

/* Is malloc() that of mimalloc 3.0.0 or 3.0.1? When a page becomes full, these versions lose its
 * flag for blocks from posix_memalign(). After such a block is freed, they return blocks that
 * overlap. The buffers of the write-ahead log are such blocks. */
bool tn__memory_has_faulty_allocator(void);
#define TN_MEMORY_FAULTY_ALLOCATOR "mimalloc 3.0.0 and 3.0.1 overwrite memory"

/* While this is on, a page that becomes free goes back to the system at once. Otherwise the
 * allocator may keep it for as long as its neighbours are in use. For the whole process. */
void tn__memory_be_eager(bool is_eager);

/* Return free memory to the system. The allocator of tenured has a heap for each thread, which only
 * that thread can empty. So call this on each thread that has allocated what was freed. */
void tn__memory_give_back(void);

/* For a thread that may sleep for long: give up its heap, so that tn__memory_give_back() empties
 * that on any thread. The heap may have parts that other threads have filled. All blocks stay
 * valid, and the thread gets a new heap when it needs one. */
void tn__memory_leave_heap(void);

/* Leaving also deletes the heaps that a program's callbacks have made on that thread. So it has no
 * effect unless the program allows it, as tenured does. */
void tn__memory_allow_leaving(bool is_allowed);

#endif
