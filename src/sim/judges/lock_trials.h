/* Tests of the lock guarantees, after fault injection has ended: one winner, fairness, and no
 * needless wait.
 *
 * A test runs the clients of lock_clients.h on a lock that no other client uses, until they have
 * their answers. Each client asks one cluster member. That member must win the lock by a majority
 * vote before it grants the lock to the client. The checks use only the answers, the times at which
 * members win the lock, and the simulator's global clock.
 *
 *   lock.winner  several clients try a free lock once: exactly one gets it
 *   lock.held    a client gets the answer "held" only if a member has won the lock during the test
 *   lock.turns   while clients take a lock again and again, each one gets its turn. While a client
 *                waits, the clients of any one other member get the lock only a few times
 *   lock.fast    a lock that no other client wants is granted after two round trips, also when a
 *                client of another member has tried it or waited for it before
 *   lock.wait    a wait for a lock that stays held ends at its limit, with a timeout
 *   lock.prompt  while a client waits for a lock or tries it, the lock is never without a holder
 *                for more than TN_LOCK_FREE_DELAYS_MAX message delays after the last client has
 *                released it or given up. Where a link is missing, the bound is two lease times.
 *                All tests check this
 *
 * The clients ask the voters that have no lasting fault, or only a missing link. The tests require
 * that no other message between those is lost, and that the simulator's random lock workload has
 * been stopped. */
#ifndef TN_SIM_LOCK_TRIALS_H
#define TN_SIM_LOCK_TRIALS_H

#include "sim/clients/lock_clients.h"

#define TN_LOCK_FREE_DELAYS_MAX 20U

struct tn__lock_trials_options {
    uint64_t seed;
    tn_time delay_ns; /* the maximum network delay of a message */
    /* The maximum difference between two message delays. Messages that are sent further apart than
     * this arrive in order. A test waits this long after it releases a lock, so that no later
     * message overtakes the release. */
    tn_time jitter_ns;
    tn_time step_ns; /* granularity of the clocks */
    /* Members get a lock by a majority vote. After a member has voted for one candidate, it refuses
     * all others for at most this long, on the simulator's global clock. */
    tn_time lease_ns;
};

struct tn__lock_trials; /* Opaque. */

/* Create the state of the lock tests, which from then on receives the responses of `clients`.
 * Release the result with free(). */
struct tn__lock_trials *tn__lock_trials_new(struct tn__world *world,
                                            struct tn__lock_clients *clients,
                                            const struct tn__lock_trials_options *options);

/* Is the process a voter that runs, and has no lasting fault but a missing link? */
bool tn__lock_trials_is_voter(const struct tn__world *world, uint32_t process);

/* The shortest lease time that a running member uses. */
tn_time tn__lock_trials_lease_time(const struct tn__world *world);

/* Is that time at least ten round trips? lock.prompt and forward_trials.h are judged only then. */
bool tn__lock_trials_has_ten_round_trips(const struct tn__world *world,
                                         const struct tn__lock_trials_options *options);

/* Check that an uncontended lock is granted within two round trips (lock.fast), and that a wait for
 * a held lock ends with a timeout (lock.wait). */
void tn__lock_trials_alone(struct tn__lock_trials *trials);

/* Let several clients try a free lock at once. Check that exactly one gets it (lock.winner), and
 * that no client gets the answer "held" before the lock has an owner (lock.held). */
void tn__lock_trials_race(struct tn__lock_trials *trials);

/* Let several clients take one lock repeatedly. Check that no client starves (lock.turns). */
void tn__lock_trials_queue(struct tn__lock_trials *trials);

/* Let clients of any priority wait for one lock, try it, release it and give up, all at random
 * times within a few message delays. Check that the lock does not stay free (lock.prompt). */
void tn__lock_trials_churn(struct tn__lock_trials *trials);

#endif
