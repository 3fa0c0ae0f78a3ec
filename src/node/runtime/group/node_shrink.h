/*
 * Frees memory and disk space when the state of a replicated state machine shrinks. The caller must
 * know the size of that state. The functions run on the event loop.
 *
 * Disk space is freed by a checkpoint, and checkpoints.h decides when to write one. When
 * the state has shrunk by an eighth of its peak, this module returns free memory to the OS. It
 * repeats that step a few times, because old log entries stay in memory until the checkpoint is
 * written. For a short time at each step, the allocator also releases pages eagerly
 * (common/node_os/memory.h). That mode is otherwise off, because it slows a busy member down.
 */
#ifndef TN_NODE_NODE_SHRINK_H
#define TN_NODE_NODE_SHRINK_H

#include <tenure/group.h>

/* Schedules the return of memory to the OS after a state machine's data has shrunk. Starts
 * zeroed. */
struct tn__shrink {
    /* The peak size of the state machine's data, since a drop in that size last caused memory to be
     * returned to the OS. */
    uint64_t bytes_most;
    uint32_t times_left; /* how many more times memory will be returned to the OS */
    tn_time next_at;     /* when memory is next returned to the OS */
    tn_time eager_until;
};

/* Report the approximate size of the state machine's data in `group`, an open replicated log.
 * Memory and disk space are freed when that size shrinks. Call this at least once a second. */
void tn__shrink_look(struct tn__shrink *shrink, struct tn_group *group, uint64_t bytes);

/* Call when the state machine is about to free memory, so that the allocator returns pages to the
 * OS eagerly. Call tn__shrink_look() next. */
void tn__shrink_expect(struct tn__shrink *shrink, tn_time now);

#endif
