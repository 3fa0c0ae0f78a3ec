/* Checks that a replicated log gets a leader whose state machine makes progress (S4).
 *
 * The first test blocks the state machine of one voter, and injects no other fault. That voter is
 * the leader, or the leader hands over to it. A leader holds its role by a lease. Within three
 * durations of that lease, another member must lead, and the blocked one must not lead again. The
 * second test blocks all state machines at one slot, and the leader must not change. */
#ifndef TN_SIM_LEAD_JUDGE_H
#define TN_SIM_LEAD_JUDGE_H

#include "sim/judges/log_judge.h"

/* Durations on the simulator's global clock. Each is scaled up for clock drift, so that it has also
 * elapsed on the slowest node's local clock. */
struct tn__lead_times {
    /* How long the leader considers its lease on the leadership valid. */
    tn_time lease_ns;
    /* How long a voter that has accepted the leader lease refuses other candidates. It exceeds
     * `lease_ns`, to allow for clock drift. */
    tn_time acceptor_ns;
    /* Time allowed for the messages and disk writes of one election, or of committing one
     * command. */
    tn_time election_ns;
    tn_time attempt_ns; /* two round trips: one attempt to get the leader lease */
};

/* Pick a random group (replicated log), block its state machine on one voter or on all members, and
 * check which member leads then. The test runs only if the group has a leader and a second voter
 * that could lead. Before the call, all members must have executed the whole log. The function
 * unblocks the state machines before it returns. */
void tn__lead_judge_try(struct tn__world *world, struct tn__log_judge *judge,
                        const struct tn__lead_times *times);

#endif
