/*
 * Frees memory and disk space when a group's state shrinks. For the host of a state machine that
 * knows its size. The functions run on the event loop.
 *
 * The replica decides on a checkpoint, which frees disk space (replica/checkpoints.h). Memory is
 * returned to the OS when the state has shrunk by an eighth of its peak. That is repeated a few
 * times, because the log frees its values later, after the checkpoint. Only around those times does
 * the allocator release pages eagerly (os/memory.h), because that slows a busy member down.
 */
#ifndef TN_NODE_NODE_SHRINK_H
#define TN_NODE_NODE_SHRINK_H

#include <tenure/group.h>

/* Schedules the return of memory to the OS after a group's state has shrunk. Starts zeroed. */
struct tn__shrink {
    uint64_t bytes_most; /* peak size since the state last shrank */
    uint32_t times_left; /* how many more times memory will be returned to the OS */
    tn_time next_at;     /* when memory is next returned to the OS */
    tn_time eager_until;
};

/* Report the approximate size of an open group's state, so that memory and disk space are freed
 * when it shrinks. Call this at least once a second. */
void tn__shrink_look(struct tn__shrink *shrink, struct tn_group *group, uint64_t bytes);

/* Call when the state machine is about to free memory, so that the allocator returns pages to the
 * OS eagerly. Call tn__shrink_look() next. */
void tn__shrink_expect(struct tn__shrink *shrink, tn_time now);

#endif
