/* Witnesses, as the replica sees them (X1 to X11; paxos/log/log_witness.h has the protocol).
 *
 * The roster lists the witnesses. A witness keeps the cluster log as any member does. Each of its
 * other groups is *witnessed*: it has a log machine, and an executor that only stores positions.
 *
 *   a message of a group that is not here, or the log has a closed one --> world.open_witnessed
 *
 *   HEARTBEAT --> CHECKPOINT_NEEDED --> positions.h --due--> the executor stores it
 *   commits --> the bound (X5) ----------^                          |
 *                       world.give_up <-- CHECKPOINT, RETAIN <------'
 *
 * A witness knows nothing of a program's options. It takes the window and the mode of a group from
 * its founding or from a position, and sends no settings to its peers (G7). It does not know the
 * group's lease, so it is never a candidate (X1). */
#ifndef TN_REPLICA_REPLICA_WITNESS_H
#define TN_REPLICA_REPLICA_WITNESS_H

#include "node/replica/replica.h"

static inline bool tn__replica_is_witness(const struct tn__replica *replica)
{
    const struct tn__roster *roster = &replica->members.roster;
    return roster->witnesses != 0 && tn__roster_is_witness(roster, replica->frames.options.self);
}

/* The disk space of the committed slots that this witness keeps, in bytes. */
uint64_t tn__replica_witnessed_bytes(const struct tn__replica *replica);

/* Does the disk hang at a position? No write of the WAL need show that. */
bool tn__replica_position_hangs(const struct tn__replica *replica);

/* ---- Shared by replica*.c -------------------------------------------------------------------- */

/* Pass the roster's witnesses and leaving members to the group's log machine. */
void tn__replica_show_roles(struct tn__replica_group *group);

/* X9: if this member is a witness, ask the runtime to open the group `key`. Does nothing for
 * TN_NO_GROUP. */
void tn__replica_want_group(struct tn__replica *replica, uint32_t key);

/* The remaining functions are for groups that this member only witnesses. The next four do not run
 * the log machine. `committed` is the last slot that this machine has committed. */
void tn__replica_witness_open(struct tn__replica_group *group, uint64_t committed);
void tn__replica_witness_commit(struct tn__replica_group *group, uint64_t committed);
void tn__replica_allow_position(struct tn__replica_group *group);
void tn__replica_begin_position(struct tn__replica_group *group);

/* Call this about twice a second. */
void tn__replica_poll_witnessed(struct tn__replica_group *group);

/* Call this when the executor has reported. If it has stored a position, the log up to it is
 * dropped. */
void tn__replica_end_position(struct tn__replica_group *group);

#endif
