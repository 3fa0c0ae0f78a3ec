/* See fork.h. */
#define _GNU_SOURCE
#include "common/os/fork.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <tenure/error.h>

#include "common/base/assert.h"

struct entry {
    enum { UNUSED, CLOSED_SOON, AWAITED } kind;
    dev_t device;
    ino_t inode;
};

/* Guards the variables below. The pthread_atfork() handlers hold it during a fork(). */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct entry *entries; /* by descriptor; mapped, because they stay for ever */
static size_t entries_count;
static bool has_handlers;
static bool has_pipe; /* `done` is open; if pipe2() fails, the parent does not wait for the child */
/* A pipe on which the parent reads EOF once the child has closed the descriptors in `entries`. */
static int done[2];

static bool is_open(size_t file)
{
    const struct entry *entry = &entries[file];
    struct stat status;
    return entry->kind != UNUSED && fstat((int)file, &status) == 0 &&
           status.st_dev == entry->device && status.st_ino == entry->inode;
}

static void before_fork(void)
{
    pthread_mutex_lock(&mutex);
    bool must_wait = false;
    for (size_t file = 0; file < entries_count && !must_wait; file++) {
        must_wait = entries[file].kind == AWAITED && is_open(file);
    }
    has_pipe = must_wait && pipe2(done, O_CLOEXEC) == 0;
}

static void in_parent(void)
{
    int error_of_fork = errno;
    if (has_pipe) {
        char byte = 0;
        close(done[1]);
        while (read(done[0], &byte, 1) < 0 && errno == EINTR) {
        }
        close(done[0]);
    }
    pthread_mutex_unlock(&mutex);
    errno = error_of_fork;
}

static void in_child(void)
{
    for (size_t file = 0; file < entries_count; file++) {
        if (is_open(file)) {
            close((int)file);
            entries[file].kind = UNUSED;
        }
    }
    if (has_pipe) {
        close(done[0]);
        close(done[1]);
    }
    pthread_mutex_unlock(&mutex);
}

static void add_handlers(void)
{
    has_handlers = has_handlers || pthread_atfork(before_fork, in_parent, in_child) == 0;
}

/* The handlers come first, because a fork() without them would leave the mutex locked. */
static void lock(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, add_handlers);
    pthread_mutex_lock(&mutex);
}

/* False: out of memory. */
static bool add_entry(int file, bool is_awaited)
{
    struct stat status;
    if ((size_t)file >= entries_count) {
        size_t count = 2 * (size_t)file + 1;
        size_t bytes = count * sizeof(*entries);
        void *grown =
            entries != NULL
                ? mremap(entries, entries_count * sizeof(*entries), bytes, MREMAP_MAYMOVE)
                : mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (grown == MAP_FAILED) {
            return false;
        }
        entries = grown;
        entries_count = count;
    }
    if (!has_handlers || fstat(file, &status) != 0) {
        return false;
    }
    entries[file] =
        (struct entry){is_awaited ? AWAITED : CLOSED_SOON, status.st_dev, status.st_ino};
    return true;
}

int tn__fork_close_in_child(int file)
{
    tn_assert(file >= 0);
    lock();
    bool is_added = add_entry(file, true);
    pthread_mutex_unlock(&mutex);
    return is_added ? TN_OK : TN_ERROR_NO_MEMORY;
}

int tn__fork_open_socket(int family, int type)
{
    lock();
    int file = socket(family, type, 0);
    if (file >= 0 && !add_entry(file, false)) {
        close(file);
        file = -1;
        errno = ENOMEM;
    }
    pthread_mutex_unlock(&mutex);
    return file;
}

/* ---- Identity -------------------------------------------------------------------------------- */

/* The kernel clears `*generation` in a copy, which then takes a number above its ancestors'.
 * Without such a page, only the process id counts. */
static atomic_uint last_generation, without_page;
static atomic_uint *generation = &without_page;

static void map_generation(void)
{
    void *page = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (page != MAP_FAILED) {
        (void)madvise(page, 1, MADV_WIPEONFORK);
        generation = page;
    }
}

uint64_t tn__fork_identity(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, map_generation);
    unsigned none = 0;
    if (atomic_load(generation) == 0) {
        (void)atomic_compare_exchange_strong(generation, &none, ++last_generation);
    }
    return (uint64_t)atomic_load(generation) << 32 | (uint32_t)getpid();
}
