/* Checks that a group gets a leader whose state machine makes progress (S4).
 *
 * Without other faults, the state machine of one voter gets stuck. That voter is the leader, or the
 * leader hands over to it. Within three lease durations another member must lead, and the stuck one
 * must not get the leader lease again. In a second test, all state machines get stuck at one slot,
 * and the leader must not change. */
#ifndef TN_SIM_LEAD_JUDGE_H
#define TN_SIM_LEAD_JUDGE_H

#include "sim/log_judge.h"

/* Durations in real time, assuming the slowest clock of any node. */
struct tn__lead_times {
    tn_time lease_ns;    /* how long the leader lease lasts at its owner */
    tn_time acceptor_ns; /* how long the leader lease lasts at an acceptor */
    tn_time election_ns; /* how long a new leader may need for its messages and writes */
};

/* Make state machines of one random group stuck, and check which member leads then. The test runs
 * only if the group has a leader and a second voter that could lead. All members must have executed
 * the whole log. No state machine is stuck afterwards. */
void tn__lead_judge_try(struct tn__world *world, struct tn__log_judge *judge,
                        const struct tn__lead_times *times);

#endif
