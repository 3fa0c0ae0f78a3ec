/* Memory and disk follow the size of a group's state. For the host of a state machine that knows
 * its size. The loop calls the functions.
 *
 * The replica decides on a checkpoint, which frees the disk (replica/checkpoints.h). Memory goes
 * back to the system when the state has lost an eighth of its highest size. That is repeated a few
 * times, because the log frees its values later, behind the checkpoint. Around each time
 * the allocator is eager (os/memory.h). It is not always, as that slows a busy member down. */
#ifndef TN_NODE_NODE_SHRINK_H
#define TN_NODE_NODE_SHRINK_H

#include <tenure/group.h>

/* All zero at first. */
struct tn__shrink {
    uint64_t bytes_most; /* the highest size since the state has last shrunk */
    uint32_t times_left; /* how often memory is still given back */
    tn_time next_at;     /* the next of these times */
    tn_time eager_until;
};

/* The state of the open group has about so many bytes. Call this at least once a second. */
void tn__shrink_look(struct tn__shrink *shrink, struct tn_group *group, uint64_t bytes);

/* The state is about to free memory. Call tn__shrink_look() next. */
void tn__shrink_expect(struct tn__shrink *shrink, tn_time now);

#endif
