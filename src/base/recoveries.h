/* G4: what a roster shows of the restores and recoveries before it. */
#ifndef TN_BASE_RECOVERIES_H
#define TN_BASE_RECOVERIES_H

#include "base/bytes.h"
#include "base/roster.h"

/* Each of them adds this to the version, to exceed any that a lost member may have seen decided. */
#define TN_RECOVERY_VERSIONS 1024U

/* The cluster's generation: 0 for a founded cluster, and 1 for a restored one. Each recovery adds
 * at least 1. */
static inline uint32_t tn__roster_generation(const struct tn__roster *roster)
{
    return roster->founded / TN_RECOVERY_VERSIONS;
}

/* Each of them writes `last_id` into the new cluster id, in the two bytes at this offset. So each
 * later roster shows which ids this cluster has given. Release 0.5.0 has left random bytes. */
#define TN_RECOVERY_LAST_ID_OFFSET 14U

/* May the member in `place` have inherited a state from a member of this recovered or restored
 * cluster? False if all members that came before it are still there, and none of them is leaving.
 * True for the founder, which may have lost its own log. */
static inline bool tn__roster_may_be_replacement(const struct tn__roster *roster, uint32_t place)
{
    uint32_t id = roster->ids[place];
    uint32_t earlier = 0; /* with the founder */
    for (uint32_t i = 0; i < roster->count; i++) {
        earlier += roster->ids[i] != 0 && roster->ids[i] < id && (roster->leaving >> i & 1U) == 0;
    }
    uint32_t former_last_id = tn__get_u16(roster->cluster_id + TN_RECOVERY_LAST_ID_OFFSET);
    /* The ids of a restored cluster begin at 1 in each release. */
    return earlier == 0 || (id != former_last_id + earlier && id != 1 + earlier);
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
