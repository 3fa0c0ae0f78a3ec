/* The judge of a calm world whose members have the advised disks (world_space.h). A member's log
 * may *wait* for a checkpoint to free space.
 *
 *   space.kept   When a log grows, it leaves the space for its member's largest checkpoint. The
 *                log below a checkpoint that has just been made counts as free.
 *   space.full   No write of a log or checkpoint fails for lack of space, and no member reports a
 *                full disk.
 *   space.waits  A log waits only while its member makes or copies a checkpoint, or executes the
 *                values for one, and for a moment afterwards.
 *                It may also wait while its program may renew a hold, and for 2 s for the
 *                receiver of a former checkpoint.
 *   space.ends   After such values or a copy, a wait ends within two checkpoints of each group,
 *                unless the member has a fault of majority_judge.h.
 *   space.lock   No member takes a wait for a hang. No lease expires, except within two lease times
 *                of a start, a stop or a change of the members, or at a member with slow links.
 *   space.pace   A leader commits while it and a majority do not wait.
 *
 * calm.ends checks that a wait fails no call. */
#ifndef TN_SIM_SPACE_JUDGE_H
#define TN_SIM_SPACE_JUDGE_H

#include "sim/world/world.h"

/* For so long one member may hold up the others, with its own wait or with its copy. */
#define TN_SPACE_PAUSE_NS (2 * TN_SECOND)

struct tn__space_judge; /* Opaque. */

/* Of a new world. Free it with free(). */
struct tn__space_judge *tn__space_judge_new(struct tn__world *world);

#endif
