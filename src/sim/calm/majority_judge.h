/* One member never stops a sound majority (K9). This is a trial at the end of a calm world with the
 * advised disks. One member gets a fault, while another writes steadily to each group:
 *
 *   - It leads, and its save() hangs. So its log soon waits for ever.
 *   - It follows, and the links to it are so slow that it needs copies of checkpoints.
 *   - It is a witness, and its disk is slow, or hangs for the whole trial. That allows no pause.
 *
 * A *pause* is a time in which a group completes no write for longer than a sound cluster needs.
 *
 *   space.pause  No pause lasts longer than 2 s, plus an election if the leader has the fault.
 *   space.share  After the first one, the pauses take at most a tenth of the time. */
#ifndef TN_SIM_MAJORITY_JUDGE_H
#define TN_SIM_MAJORITY_JUDGE_H

#include "sim/judges/log_judge.h"

/* All members run, and no other calls are made. Afterwards save() and the disk work again. Slow
 * links stay slow, because their member must catch up once the writes have ended. */
void tn__majority_judge_try(struct tn__world *world, struct tn__log_judge *logs);

#endif
