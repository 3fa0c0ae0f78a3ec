/* The judge of comparisons of states.
 *
 *   C5.false   No two members give different digests, and none halts, unless a bit was flipped.
 *   C5.found   After a bit has flipped at one member, each sound member reports that member.
 *   C5.stops   A store that a majority outvotes halts, does not lead and is not sent to another
 *              member, also after a restart. A program's machine never halts. */
#ifndef TN_SIM_DIGEST_JUDGE_H
#define TN_SIM_DIGEST_JUDGE_H

#include "sim/world/world.h"

/* The caller frees it with free(). */
struct tn__digest_judge *tn__digest_judge_new(struct tn__world *world);

/* Flip a bit, and judge what follows. The sound members have converged, no change of the members
 * is pending, and no client writes. The state stays wrong, so this ends the run. */
void tn__digest_judge_try(struct tn__digest_judge *judge, tn_time patience);

#endif
