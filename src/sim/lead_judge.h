/* Checks that a group gets a leader whose state machine makes progress (S4).
 *
 * Without other faults, the state machine of one voter gets stuck. That voter is the leader, or the
 * leader hands over to it. Within three lease durations another member must lead, and the stuck one
 * must not get the leader lease again. In a second test, all state machines get stuck at one slot,
 * and the leader must not change. */
#ifndef TN_SIM_LEAD_JUDGE_H
#define TN_SIM_LEAD_JUDGE_H

#include "sim/log_judge.h"

/* Durations on the simulator's global clock. Each is long enough for the node with the slowest
 * local clock. */
struct tn__lead_times {
    tn_time lease_ns; /* how long the leader lease lasts at its owner */
    /* How long a voter that has accepted the leader lease refuses other candidates. It exceeds
     * `lease_ns`, to allow for clock drift. */
    tn_time acceptor_ns;
    /* Time allowed for the messages and disk writes of one election, or of committing one
     * command. */
    tn_time election_ns;
};

/* Pick a random group (replicated log), block its state machine on one voter or on all members, and
 * check which member leads then. The test runs only if the group has a leader and a second voter
 * that could lead. Before the call, all members must have executed the whole log. The function
 * unblocks the state machines before it returns. */
void tn__lead_judge_try(struct tn__world *world, struct tn__log_judge *judge,
                        const struct tn__lead_times *times);

#endif
