/*
 * Tracks a pause of the event loop, so that it is not mistaken for a slow disk.
 *
 * A write that is in flight during a pause takes at least as long as the pause, however fast the
 * disk is. So a wait does not count against the disk while at least half of it overlaps a pause.
 * This excuse ends at most TN_PAUSE_GRACE_NS after the pause, so a disk that hangs is still
 * reported.
 */
#ifndef TN_BASE_PAUSE_H
#define TN_BASE_PAUSE_H

#include <tenure/types.h>

#include "common/base/numbers.h"

#define TN_PAUSE_GRACE_NS (2 * TN_SECOND)

/* A time span in which the event loop did not run. All zero until a pause is recorded. */
struct tn__pause {
    tn_time begun_at;
    tn_time ended_at;
};

/* Record that the event loop did not run between these times, so that slow writes are not blamed on
 * the disk. Only one pause is stored. A new pause replaces the stored one if it is at least as
 * long. A shorter pause replaces it only after a delay, counted between the ends of the two pauses.
 * The delay is the stored pause's duration, but at most TN_PAUSE_GRACE_NS. */
static inline void tn__pause_note(struct tn__pause *pause, tn_time begun_at, tn_time ended_at)
{
    tn_time former_ns = pause->ended_at - pause->begun_at;
    if (ended_at > begun_at &&
        (ended_at - begun_at >= former_ns ||
         ended_at >= pause->ended_at + tn__smaller(former_ns, TN_PAUSE_GRACE_NS))) {
        *pause = (struct tn__pause){.begun_at = begun_at, .ended_at = ended_at};
    }
}

/* While the event loop is paused, even a fast disk seems slow. For a disk operation that began at
 * `since`, return the time until which `pause` explains the delay. If the operation takes longer,
 * the disk is slow. Returns 0 if the pause ended before `since`, and so explains nothing. */
static inline tn_time tn__pause_explains_until(const struct tn__pause *pause, tn_time since)
{
    if (pause->ended_at <= since) {
        return 0;
    }
    tn_time shared_ns = pause->ended_at - (since > pause->begun_at ? since : pause->begun_at);
    return tn__smaller(since + 2 * shared_ns, pause->ended_at + TN_PAUSE_GRACE_NS);
}

#endif
