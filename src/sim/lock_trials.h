/* Tests of the lock guarantees while nothing fails: one winner, fairness, and no needless wait.
 *
 * A test drives the clients of lock_clients.h on a lock (a *name*) that no other client uses, and
 * runs the simulation until they have their answers. It uses only these answers, the notices that
 * a member has acquired the lease, and real time.
 *
 *   lock.winner  several clients try a free name once: exactly one gets it
 *   lock.held    a client is told "held" only if a member has won the name during the trial
 *   lock.turns   while clients take a name again and again, each one gets its turn, and a member
 *                that waits is overtaken only a few times by each other member
 *   lock.fast    a name that no other client wants is granted after two round trips, also when a
 *                client of another member has tried it or waited for it before
 *   lock.wait    a wait for a name that stays held ends at its limit, with a timeout
 *
 * Relies on: all voters run, no frame is lost, and the random clients have been stopped. */
#ifndef TN_SIM_LOCK_TRIALS_H
#define TN_SIM_LOCK_TRIALS_H

#include "sim/lock_clients.h"

struct tn__lock_trials_options {
    uint64_t seed;
    tn_time delay_ns; /* the maximum network delay of a message */
    /* The maximum difference between the delays of two messages. A test waits this long after a
     * release, so that no later message overtakes the release. */
    tn_time jitter_ns;
    tn_time step_ns;  /* granularity of the clocks */
    tn_time lease_ns; /* the longest real time for which a vote for a lease blocks other members */
};

struct tn__lock_trials; /* Opaque. */

/* Create the state of the lock tests, which from then on receives the responses of `clients`.
 * Release the result with free(). */
struct tn__lock_trials *tn__lock_trials_new(struct tn__world *world,
                                            struct tn__lock_clients *clients,
                                            const struct tn__lock_trials_options *options);

/* An uncontended lock, and a wait that times out: checks lock.fast and lock.wait. */
void tn__lock_trials_alone(struct tn__lock_trials *trials);

/* Several clients try a free lock at once: checks lock.winner and lock.held. */
void tn__lock_trials_race(struct tn__lock_trials *trials);

/* Several clients take one lock repeatedly: checks lock.turns. */
void tn__lock_trials_queue(struct tn__lock_trials *trials);

#endif
