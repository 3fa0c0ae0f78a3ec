/*
 * A separate simulation of node startup (start/start.h): three machines with simulated disks, which
 * are all set up with `--join` or all with `--peers`. It runs the real code for startup, the node
 * file (a member's identity on disk), the handshake and the rules of membership. The cluster log is
 * a model: a member with the newest member list decides the next list while it is connected to a
 * majority of the voters.
 *
 * Machines crash, also within a write. Links are cut, and connections break. The operator runs
 * `init`, `restore` and `recover` on any machine and at any time. The operator also wipes disks, or
 * replaces them with old copies. Then the faults end, and the operator keeps one cluster and
 * empties the other directories.
 *
 *   inv.B1  A node does not bootstrap a new cluster if it could reach an existing cluster during
 *           startup. With --peers, it does not bootstrap while any listed machine has the data
 *           directory of an existing member.
 *   inv.B2  A directory with a node file never opens as an empty one, and a restored one only in a
 *           cluster of its own backup.
 *   inv.B4  No message advises to empty a directory that has served or was restored.
 *   inv.B5  A recovered directory opens at once, and so does one that has served.
 *   inv.B6  Without faults, all machines become voters of the cluster that the operator has kept.
 */
#ifndef TN_SIM_START_WORLD_H
#define TN_SIM_START_WORLD_H

#include "base/text.h"

/* Counts of events, summed over all simulation runs. */
struct tn__start_counts {
    uint64_t founded_by_init;
    uint64_t founded_by_list;
    uint64_t restored;
    uint64_t recovered;
    uint64_t joined;
    /* Starts that were refused because a cluster of the same name was running. */
    uint64_t duplicates;
    uint64_t old_copies;   /* members that learned that their data directory is a stale copy */
    uint64_t two_clusters; /* handshakes between members of different clusters */
    uint64_t torn_starts;  /* crashes during a disk operation of a starting node */
};

/* Run the simulation with one seed. Returns false if an invariant is violated; `why` then names
 * it. */
bool tn__start_world_run(uint64_t seed, struct tn__start_counts *counts, struct tn__text *why);

#endif
