/* F5: a new cluster begins its fencing tokens at the *date floor*, the counter at which a restore
 * would begin on that date (paxos/disk/recovery_ceiling.h). So they exceed those of each earlier
 * cluster, also if that has left no trace.
 *
 * Founders with the option `bootstrap` start without asking each other, perhaps months apart. Their
 * clocks may be wrong, and some may run a release without this rule. So no founder decides alone:
 *
 *   1. A founder's first start stores its floor in version 1 of the roster, which its HELLO shows.
 *      The floor is 0 without a valid date.
 *   2. While the roster has version 1, a member raises its counter to the highest floor that a
 *      majority of the voters has reached. So a minority can't move the cluster, and a cluster that
 *      was founded without floors never moves.
 *   3. A member follows another one's counter up to its own date floor without a limit on leaps.
 *      Without a valid date, it follows up to the floor of the last valid one.
 *   4. When its counter reaches TN_DATED_COUNTER_MIN, a founder sends it to all members. It repeats
 *      that on each new connection, and from time to time for members that have not followed. So a
 *      member that lacks step 3 sees a majority with that counter, and follows.
 *   5. From then on, it gives up each Prepare with a ballot below TN_DATED_COUNTER_MIN.
 *
 * The rule only makes a proposer skip counters, which is always safe. node_file.c has step 1,
 * replica_date.c the steps 2 and 3, and the lease machine the rest. */
#ifndef TN_BASE_DATE_FLOOR_H
#define TN_BASE_DATE_FLOOR_H

#include <tenure/types.h>

/* The date floor of the first valid date. */
#define TN_DATED_COUNTER_MIN (1ULL << 56)

/* The lease machine ignores the `ceiling` of a first roster, so that field holds the floor. A
 * member of an earlier release shows the roster that it has copied from another founder. So a
 * stored floor ends with the id of its founder, as a ballot counter does. */
static inline uint64_t tn__date_floor_to_store(uint64_t floor, tn_node_id founder)
{
    return floor != 0 ? floor >> 16 << 16 | founder : 0;
}

/* The floor of `founder`, by the `version` and `ceiling` of its roster. 0: it has none, or the
 * members have changed. */
static inline uint64_t tn__stored_date_floor(uint32_t version, uint64_t ceiling, tn_node_id founder)
{
    return version == 1 && (tn_node_id)ceiling == founder ? ceiling : 0;
}

#endif
