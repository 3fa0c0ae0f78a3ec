/*
 * Detects the health condition `replaying`. A group of this member goes through these states:
 *
 *   UNOPENED   The WAL has the group, and the program has not opened it since the start.
 *      |       the program opens it, which loads its checkpoint
 *   UNINFORMED The member executes its own log. It does not know what it has missed.
 *      |       it leads, or has a message from the leader or from a majority
 *   REPLAYING  It executes up to the end of the replay (replay.h).
 *      |
 *   REPLAYED   Only the need for another member's checkpoint leads back to REPLAYING.
 *
 * No state waits for something that may never come. A program may leave a group closed, so UNOPENED
 * counts only for a minute after the start, and while the program opens a group. UNINFORMED waits
 * only for connected members that have the group open.
 */
#ifndef TN_REPLICA_REPLICA_REPLAY_H
#define TN_REPLICA_REPLICA_REPLAY_H

#include "node/replica/replica.h"

/* Set the end of the replay, if that is possible now. Call this after a message of the group. */
void tn__replica_find_replay_end(struct tn__replica_group *group);

/* The periodic work for all groups: move the ends, and query the members that are awaited. */
void tn__replica_follow_replays(struct tn__replica *replica);

/* Has this member executed what the group had committed when it was opened here? */
bool tn__replica_has_replayed(const struct tn__replica_group *group);

/* Does the condition hold? It leaves out a group that is new here and has no long log elsewhere, so
 * that the founding of a group fails no probe. */
bool tn__replica_is_replaying(const struct tn__replica *replica);

/* An open group that causes the condition; NULL: there is none. */
const struct tn__replica_group *tn__replica_replaying_group(const struct tn__replica *replica);

/* The end of the group's replay, as far as it is known. */
uint64_t tn__replica_replay_end(const struct tn__replica_group *group);

#endif
