/* Programs whose machines have discard_state() (G13). The world takes the steps of
 * node/replica/durable/discarding.h as the runtime does, and judges them:
 *
 *   G13.left    a group is closed for a discarding only where a program would get has_left
 *   G13.again   no group is opened while its state is discarded in part
 *   G13.new     no state is discarded that a machine has got or kept at a later opening
 *   G13.failed  a machine without covered() has no value of a failed opening at the next one */
#ifndef TN_SIM_WORLD_DISCARDING_H
#define TN_SIM_WORLD_DISCARDING_H

#include "sim/world/world.h"

/* Do the machines of this group have discard_state() at this process? */
bool tn__world_discards(const struct tn__world *world, uint32_t process, uint32_t group);

/* Close such a group, if the library would. True: open it by tn__world_settle_group(). */
bool tn__world_close_left_group(struct tn__world *world, uint32_t process, uint32_t group);

/* ---- For the world --------------------------------------------------------------------------- */

/* The steps before an opening. During a start, only the disk can fail. Later the machine can fail,
 * too, and the process may have crashed after an error. */
[[nodiscard]] int tn__sim_discard(struct tn__world_group *group);

/* Open a group while its process runs. If the library would repeat a failed opening, a disk error
 * may fail the first one. Errors: those of tn__sim_store_open_group(). */
[[nodiscard]] int tn__sim_reopen_group(struct tn__world_group *group);

/* Call this at each opening. */
void tn__sim_judge_discarding(struct tn__world_group *group);

#endif
