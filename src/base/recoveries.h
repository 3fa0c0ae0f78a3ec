/* G4: what the version of a roster shows of the restores and recoveries before it. */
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

#endif
