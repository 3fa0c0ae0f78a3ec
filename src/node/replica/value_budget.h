/* The node's budget of memory for committed values, which all of its groups share.
 *
 * A group keeps committed values in two places. Each place has a pool, with half of the budget:
 *
 *   members   The ring of the log machine (paxos/log/log_share.h) keeps values for members that are
 *             slow or absent, and for witnesses that rest. A follower keeps a few short ones. A
 *             member fetches from a disk what the ring has dropped (C2).
 *   machines  The executor's queue (apply/executor.h) keeps values for state machines that are
 *             slow, stuck or halted, or that replay the log. The rest is read back from the disk.
 *
 * So an absent member takes nothing from the state machines, nor a stuck machine from the members.
 *
 * In each pool, a group's *share* is three quarters of what the other groups leave. The replica
 * gives the ring or the queue its share before an event, and charges what it holds after the event.
 * A ring that is above its share drops its oldest values in its next step, which a heartbeat brings
 * at the latest. So the rings converge to equal shares. A queue takes no more values.
 *
 * Three things may exceed a share, and the excess is not charged: values in the ring that are not
 * on this member's disk yet, one value that is alone in the queue, and a queue of less than a
 * thousandth of the pool. So each group can always go on, however many others are stuck.
 *
 * Invariant (tn__replica_check): `used` is the sum of the groups' charges, and at most `bytes`. */
#ifndef TN_REPLICA_VALUE_BUDGET_H
#define TN_REPLICA_VALUE_BUDGET_H

#include "common/base/assert.h"
#include "common/base/numbers.h"

#define TN_VALUE_BUDGET_BYTES_DEFAULT (128ULL << 20)

struct tn__value_pool {
    uint64_t bytes;
    uint64_t used;
};

struct tn__value_budget {
    struct tn__value_pool members;
    struct tn__value_pool machines;
};

/* The bytes that one group is charged in each pool. Starts zeroed. */
struct tn__value_charges {
    uint64_t members;
    uint64_t machines;
};

static inline struct tn__value_budget tn__value_budget_of(uint64_t bytes)
{
    return (struct tn__value_budget){.members.bytes = bytes / 2, .machines.bytes = bytes / 2};
}

/* The bytes that a group with this charge may hold now. */
static inline uint64_t tn__value_pool_share(const struct tn__value_pool *pool, uint64_t charge)
{
    tn_assert(charge <= pool->used && pool->used <= pool->bytes);
    return (pool->bytes - (pool->used - charge)) / 4 * 3;
}

/* The same for a queue. Each stuck group divides the share of the others by four, and a queue
 * without room would have each value read back from the disk by itself. */
static inline uint64_t tn__value_pool_queue_share(const struct tn__value_pool *pool,
                                                  uint64_t charge)
{
    return tn__larger(tn__value_pool_share(pool, charge), pool->bytes / 1024);
}

/* The group holds `bytes` now. Its charge grows up to its share at most. */
static inline void tn__value_pool_charge(struct tn__value_pool *pool, uint64_t *charge,
                                         uint64_t bytes)
{
    uint64_t most = tn__larger(*charge, tn__value_pool_share(pool, *charge));
    pool->used -= *charge;
    *charge = tn__smaller(bytes, most);
    pool->used += *charge;
}

#endif
