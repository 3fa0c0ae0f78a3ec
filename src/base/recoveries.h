/* G4: what a roster shows of the restores and recoveries before it. */
#ifndef TN_BASE_RECOVERIES_H
#define TN_BASE_RECOVERIES_H

#include "base/roster.h"

/* Each of them adds this to the version, to exceed any that a lost member may have seen decided. */
#define TN_RECOVERY_VERSIONS 1024U

/* The cluster's generation: 0 for a founded cluster, and 1 for a restored one. Each recovery adds
 * at least 1. */
static inline uint32_t tn__roster_generation(const struct tn__roster *roster)
{
    return roster->founded / TN_RECOVERY_VERSIONS;
}

/* The *revision floor*: the lowest revision that a restored or recovered store may serve. Its data
 * may have no trace of the clusters before it. But its ballot ceiling follows the date, and is
 * above theirs (store/recovery_ceiling.h). The floor rises by 976,000 a second, and stays below
 * 2^51, so that a double holds a revision exactly. */
static inline int64_t tn__roster_revision_floor(const struct tn__roster *roster)
{
    return (int64_t)(roster->ceiling >> 12);
}

#endif
