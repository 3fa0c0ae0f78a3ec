/* Checks that the sound members serve their clients after fault injection has ended, even while
 * other members have permanent faults. It asks each sound member itself, so answers of other
 * members can't hide one that serves nothing.
 *
 *   progress  in each of its groups, each sound member commits a long write and answers a latest
 *             read within the bound
 *
 * A call that fails is made again, as the manual tells programs to do. The key-value store gets no
 * writes from here, because its own judge bounds how long they wait (service_judge.h). */
#ifndef TN_SIM_PROGRESS_JUDGE_H
#define TN_SIM_PROGRESS_JUDGE_H

#include "sim/judges/log_judge.h"

struct tn__progress_judge; /* Opaque; free() it. */

struct tn__progress_judge *tn__progress_judge_new(struct tn__world *world,
                                                  struct tn__log_judge *logs);

/* Run the world until all calls have succeeded, or for `bound_ns`. `call_ns` is the timeout of one
 * call. */
void tn__progress_judge_try(struct tn__progress_judge *judge, tn_time bound_ns, tn_time call_ns);

#endif
