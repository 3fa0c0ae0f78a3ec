/* Witnesses, as the replica sees them (X1 to X11; log/log_witness.h has the protocol).
 *
 * The roster says who is a witness. A witness keeps the cluster log as any member does. Each other
 * group of it is *witnessed*: it has a log machine, and an executor that only stores positions.
 *
 *   a message of a group that is not here, or the log has a closed one --> world.open_witnessed
 *
 *   HEARTBEAT --> CHECKPOINT_NEEDED --> positions.h --due--> the executor stores it
 *   commits --> the bound (X5) ----------^                          |
 *                       world.give_up <-- CHECKPOINT, RETAIN <------'
 *
 * A witness knows nothing of a program's options. It takes the window and the mode of a group from
 * its founding or from a position, and states no settings (G7). It does not know the group's lease,
 * so it is never a candidate (X1). */
#ifndef TN_REPLICA_REPLICA_WITNESS_H
#define TN_REPLICA_REPLICA_WITNESS_H

#include "replica/replica.h"

static inline bool tn__replica_is_witness(const struct tn__replica *replica)
{
    const struct tn__roster *roster = &replica->members.roster;
    return roster->witnesses != 0 && tn__roster_is_witness(roster, replica->frames.options.self);
}

/* About how many bytes of committed slots this witness keeps. */
uint64_t tn__replica_witnessed_bytes(const struct tn__replica *replica);

/* Does the disk hang at a position? A resting witness writes nothing else that would show it. */
bool tn__replica_position_hangs(const struct tn__replica *replica);

/* ---- Shared by replica*.c -------------------------------------------------------------------- */

/* Give the group's log machine the roles of the roster. */
void tn__replica_show_roles(struct tn__replica_group *group);

/* X9: a witness has its world open the group of this key. TN_NO_GROUP is allowed. */
void tn__replica_want_group(struct tn__replica *replica, uint32_t key);

/* The rest is for witnessed groups. These three make no step of the log machine. */
void tn__replica_witness_commit(struct tn__replica_group *group, const struct tn_log_entry *entries,
                                uint32_t count);
void tn__replica_allow_position(struct tn__replica_group *group);
void tn__replica_begin_position(struct tn__replica_group *group);

/* The executor has reported. */
void tn__replica_end_position(struct tn__replica_group *group);

#endif
