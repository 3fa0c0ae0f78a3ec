/* Checks that a group gets a leader whose state machine makes progress (S4).
 *
 * Without other faults, the state machine of one voter gets stuck. That voter is the leader, or the
 * leader hands over to it. Within three lease times another member must lead, and the stuck one
 * must not get the lease again. In the other case all machines get stuck at one slot, and the
 * leader must stay. */
#ifndef TN_SIM_LEAD_JUDGE_H
#define TN_SIM_LEAD_JUDGE_H

#include "sim/log_judge.h"

/* Real durations, on the slowest clock. */
struct tn__lead_times {
    tn_time lease_ns;    /* of a lease at its owner */
    tn_time acceptor_ns; /* of a lease at an acceptor */
    tn_time election_ns; /* how long a new leader may need for its messages and writes */
};

/* Test one leased group, if it has a leader and a second voter that could lead. All members must
 * have executed the whole log. No machine is stuck afterwards. */
void tn__lead_judge_try(struct tn__world *world, struct tn__log_judge *judge,
                        const struct tn__lead_times *times);

#endif
