/* The ring by liburing; the header tells what for.
 *
 * A write that moved less than it was to is gone on with, as a plain one would be; one that failed
 * is not tried again: what it left on the disk is unknown (W2).
 *
 * The kernel may refuse a submission (EAGAIN, EBUSY). liburing has published the entry by then and
 * cannot take it back. But the kernel reads an entry only in a call that submits, as this ring has
 * no polling thread. So the next submission overwrites the refused entry and uses it as its own.
 *
 * Invariants:
 *   1. The queue of submissions holds at most one entry, and between calls only a refused one.
 *   2. The kernel has at most one write. Its completion carries the number `submitted`.
 *   3. A write is reported as ended only when the kernel no longer uses its bytes. */
#define _GNU_SOURCE
#include "common/node_os/file_ring.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_os/file_posix.h"

#ifndef TN_NO_LIBURING
#include <liburing.h>

/* One write, and room for the kernel's own needs. */
#define RING_ENTRIES 4U

/* The largest single transfer, as in file_posix.c. */
#define TRANSFER_BYTES_MAX ((size_t)1 << 30)

/* How often the kernel may ask for another try before a plain write takes over. */
#define TRIES_MAX 100U

/* Between two looks for a completion while the kernel refuses to wait for it. */
#define LOOK_MS 1

struct tn__file_ring {
    struct io_uring kernel;
    struct io_uring_sqe *refused; /* the entry that the kernel has not taken; NULL: none */
    uint64_t submitted;           /* the number of the last submission */
    const uint8_t *bytes;         /* what is left of the write; NULL: none is under way */
    size_t length;
    uint64_t offset;
    int descriptor; /* of the file */
    uint32_t tries; /* that moved nothing, in a row */
};

int tn__file_ring_open(struct tn__file_ring **ring)
{
    struct tn__file_ring *made = calloc(1, sizeof(*made));
    if (made == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    /* Completions are taken when the loop next enters the kernel; older kernels know no such wish.
     */
    int status = io_uring_queue_init(RING_ENTRIES, &made->kernel, IORING_SETUP_COOP_TASKRUN);
    if (status == -EINVAL) {
        status = io_uring_queue_init(RING_ENTRIES, &made->kernel, 0);
    }
    if (status != 0) {
        free(made);
        return status == -ENOMEM ? TN_ERROR_NO_MEMORY : TN_ERROR_INVALID;
    }
    *ring = made;
    return TN_OK;
}

void tn__file_ring_close(struct tn__file_ring *ring)
{
    if (ring == NULL) {
        return;
    }
    int error;
    if (ring->bytes != NULL) {
        (void)tn__file_ring_end(ring, true, &error);
    }
    io_uring_queue_exit(&ring->kernel);
    free(ring);
}

int tn__file_ring_descriptor(const struct tn__file_ring *ring)
{
    return ring->kernel.ring_fd;
}

/* Hand over what is left. False: the kernel has not taken it, and never will. */
static bool submit(struct tn__file_ring *ring)
{
    struct io_uring_sqe *entry =
        ring->refused != NULL ? ring->refused : io_uring_get_sqe(&ring->kernel);
    tn_assert(entry != NULL && io_uring_sq_ready(&ring->kernel) == 1); /* 1 */
    size_t length = ring->length < TRANSFER_BYTES_MAX ? ring->length : TRANSFER_BYTES_MAX;
    io_uring_prep_write(entry, ring->descriptor, ring->bytes, (unsigned)length, ring->offset);
    entry->user_data = ++ring->submitted;
    /* The queue shows whether the entry was taken, whatever the call returns. */
    int status = -EINTR;
    for (uint32_t tries = 0; status == -EINTR && tries < TRIES_MAX; tries++) {
        status = io_uring_submit(&ring->kernel);
    }
    ring->refused = io_uring_sq_ready(&ring->kernel) > 0 ? entry : NULL;
    return ring->refused == NULL;
}

bool tn__file_ring_begin(struct tn__file_ring *ring, tn__file file, uint64_t offset,
                         const void *bytes, size_t length)
{
    tn_assert(ring->bytes == NULL && bytes != NULL && length > 0);
    ring->bytes = bytes;
    ring->length = length;
    ring->offset = offset;
    ring->descriptor = (int)file;
    ring->tries = 0;
    if (!submit(ring)) {
        ring->bytes = NULL;
        return false;
    }
    return true;
}

/* The ring does not take the rest of a write that has begun. The caller waits for the disk this
 * once, because an error would end the log. */
static int write_plainly(const struct tn__file_ring *ring)
{
    struct tn__files files = tn__file_posix();
    return tn__file_write_all(&files, ring->descriptor, ring->offset, ring->bytes, ring->length);
}

/* The write ended with `moved` bytes, or a negative error number. True: it is over. */
static bool take(struct tn__file_ring *ring, int moved, int *error)
{
    if (moved == -EINTR || moved == -EAGAIN) {
        ring->tries += 1; /* the kernel asks for another try: nothing was written */
    } else if (moved <= 0) {
        *error = moved == 0 ? TN_ERROR_IO : tn__file_posix_error(-moved);
        return true;
    } else {
        tn_assert((size_t)moved <= ring->length);
        ring->bytes += moved;
        ring->length -= (size_t)moved;
        ring->offset += (uint64_t)moved;
        ring->tries = 0;
    }
    if (ring->length > 0 && ring->tries <= TRIES_MAX && submit(ring)) {
        return false;
    }
    *error = ring->length > 0 ? write_plainly(ring) : TN_OK;
    return true;
}

/* NULL: there is none yet, and `wait` is false. A wait that fails does not end the write (3). Its
 * completion arrives all the same, and makes the descriptor readable. */
static struct io_uring_cqe *find_completion(struct tn__file_ring *ring, bool wait)
{
    struct io_uring_cqe *completion = NULL;
    while (io_uring_peek_cqe(&ring->kernel, &completion) != 0) {
        if (!wait) {
            return NULL;
        }
        if (io_uring_wait_cqe(&ring->kernel, &completion) != 0) {
            struct pollfd readable = {.fd = ring->kernel.ring_fd, .events = POLLIN};
            (void)poll(&readable, 1, LOOK_MS); /* the next look shows the result */
        }
    }
    return completion;
}

bool tn__file_ring_end(struct tn__file_ring *ring, bool wait, int *error)
{
    tn_assert(ring->bytes != NULL);
    struct io_uring_cqe *completion;
    while ((completion = find_completion(ring, wait)) != NULL) {
        tn_assert(completion->user_data == ring->submitted); /* 2 */
        int moved = completion->res;
        io_uring_cqe_seen(&ring->kernel, completion);
        if (take(ring, moved, error)) {
            ring->bytes = NULL;
            return true;
        }
    }
    return false;
}

#else /* Without liburing no ring opens, so no caller has one for the other functions. */

int tn__file_ring_open(struct tn__file_ring **ring)
{
    (void)ring;
    return TN_ERROR_INVALID;
}

void tn__file_ring_close(struct tn__file_ring *ring)
{
    tn_assert(ring == NULL);
}

int tn__file_ring_descriptor(const struct tn__file_ring *ring)
{
    (void)ring;
    abort();
}

bool tn__file_ring_begin(struct tn__file_ring *ring, tn__file file, uint64_t offset,
                         const void *bytes, size_t length)
{
    (void)ring, (void)file, (void)offset, (void)bytes, (void)length;
    abort();
}

bool tn__file_ring_end(struct tn__file_ring *ring, bool wait, int *error)
{
    (void)ring, (void)wait, (void)error;
    abort();
}

#endif
