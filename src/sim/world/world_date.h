/* The date of the simulated world, by which restores and recoveries order their clusters (G4). */
#ifndef TN_SIM_WORLD_DATE_H
#define TN_SIM_WORLD_DATE_H

#include "sim/world/world.h"
#include "paxos/disk/recovery_ceiling.h"

#define TN_WORLD_FIRST_DATE_NS (1800000000 * TN_SECOND) /* since 1970, when the world begins */

/* What the wall clock of this member shows, in ns since 1970. 0: it has none. */
static inline uint64_t tn__world_date(const struct tn__world *world, uint32_t member)
{
    uint64_t first = member < TN_WORLD_NODES_MAX ? world->options.dates_ns[member] : 0;
    return first != 0 ? first + world->now : 0;
}

/* The ceiling that a restore would pick now, for a backup with the ceiling `known`. */
static inline uint64_t tn__world_next_ceiling(const struct tn__world *world, uint64_t known)
{
    return tn__recovery_ceiling(known, TN_WORLD_FIRST_DATE_NS + world->now).ceiling;
}

#endif
