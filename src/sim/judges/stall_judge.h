/* Checks that a stretched lease keeps no sick member in the lead (Q6, S4.stalls). In a healed
 * cluster, the machine of one leader stutters, and then gets worse. L is the lease time.
 *
 *   sound --> four pauses of L / 2 --> sound for up to 5 L --> six stalls of 1.5 L --> sound
 *
 * The other voters are a prompt majority. So the lease of that member must never be longer than L,
 * and another member must get the lease before the last stall ends. */
#ifndef TN_SIM_STALL_JUDGE_H
#define TN_SIM_STALL_JUDGE_H

#include "sim/faults/faults.h"

/* Run the trial in the first group that has a leader lease and such a majority. `lease_ns` is L on
 * the simulator's global clock. Sound links and disks must be much quicker than L. */
void tn__stall_judge_try(struct tn__world *world, struct tn__faults *faults, tn_time lease_ns);

#endif
