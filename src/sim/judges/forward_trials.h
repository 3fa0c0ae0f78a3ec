/* Tests that any member serves any lock, after fault injection has ended. They need two sound
 * voters, and otherwise what lock_trials.h needs.
 *
 *   lock.any     a renewal or a release at another member succeeds within one round trip. An
 *                acquire that is repeated there returns the same lock
 *   lock.twin    a waiter that repeats its acquire at another member gets the lock, also if its
 *                first request is granted
 *   lock.roll    a client without a session, whose requests go to members picked at random, keeps
 *                its lock while the client ports stop one after the other. Each stays closed for
 *                longer than a lease time. The client repeats its acquire only after NO_HOLDING */
#ifndef TN_SIM_FORWARD_TRIALS_H
#define TN_SIM_FORWARD_TRIALS_H

#include "sim/judges/lock_trials.h"

/* Run all three. The clients have no listener afterwards. */
void tn__forward_trials_run(struct tn__world *world, struct tn__lock_clients *clients,
                            const struct tn__lock_trials_options *options);

#endif
