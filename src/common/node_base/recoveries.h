/* G4: what a roster shows of the restores and recoveries before it. */
#ifndef TN_BASE_RECOVERIES_H
#define TN_BASE_RECOVERIES_H

#include "common/node_base/feature_level.h"
#include "common/node_base/roster.h"

/* Each of them adds this to the version, to exceed any that a lost member may have seen decided. */
#define TN_RECOVERY_VERSIONS 1024U

/* The first revision with 15 digits. Lua writes numbers with only 14. */
#define TN_LONG_REVISION_MIN 100000000000000LL

/* The *revision floor*: the lowest revision that a restored or recovered store may serve. Its data,
 * which is at `revision`, may have no trace of the clusters before it. But its ballot ceiling
 * follows the date, and is above theirs (paxos/disk/recovery_ceiling.h).
 *
 * The low floor rises by 61,000 a second, and has 14 digits until 2071. The high floor is 16 times
 * that, and stays below 2^51, so that a double holds a revision exactly. A store with a long
 * revision needs the high one: the low one would not order two restores of it. */
static inline int64_t tn__revision_floor(uint64_t ceiling, uint32_t level, int64_t revision)
{
    bool is_low = level >= TN_FEATURE_LOW_FLOOR && revision < TN_LONG_REVISION_MIN;
    return (int64_t)(ceiling >> (is_low ? 16 : 12));
}

#endif
