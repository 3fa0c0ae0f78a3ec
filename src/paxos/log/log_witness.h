/* Witnesses: voters that hold none of a group's state (X1 to X6, X10). A *full* member holds all of
 * it. While the witnesses *rest*, the leader sends them no values.
 *
 *                     a full voter is silent, behind or damaged, or they are no majority
 *   the witnesses rest ----------------------------------------------------------> they get values
 *   and get positions  <---------------------------------------------------------- and keep them
 *                                    all full voters have kept up for a second
 *
 * A witness's *position* is the last slot that it has dropped or skipped. It takes the place of a
 * checkpoint: the slot, the chain of checksums there, and the configurations after it. The leader
 * picks such a slot, waits until the full members have stored it, and sends it in a heartbeat:
 *
 *   leader: HEARTBEAT --> witness: CHECKPOINT_NEEDED --> the caller stores tn__log_position()
 *                                                    --> CHECKPOINT, RETAIN --> its next answer
 *
 * So a witness answers Prepare and reads as any member that has copied a checkpoint (K2). Paxos
 * does not depend on the rules here. They keep two copies of each slot, and let the group go on.
 *
 * In such a heartbeat, `checksum_slot` and `checksum` hold the position, and the entries hold its
 * configurations. Bit 0 of `count` is their flag `recorded`. `slot_end` is the set of members that
 * have stored the position. The flag MUTE lets the witness rest, and BELOW_RETAINED marks a
 * position that is not safe (X5). In each heartbeat of a group with witnesses, the higher bits of
 * `count` are the set of full members that keep up. */
#ifndef TN_LOG_LOG_WITNESS_H
#define TN_LOG_LOG_WITNESS_H

#include <tenure/log.h>

/* ---- The rules ------------------------------------------------------------------------------- */

/* The members of a group, as its leader knows them. */
struct tn__log_copies {
    tn_member_set voters; /* the voters of the current and all later configurations */
    tn_member_set members;
    tn_member_set witnesses;
    tn_member_set leaving;
    uint64_t stored[TN_LOG_NODES_MAX]; /* commit index on each disk; 0: unknown or damaged */
};

/* X3: the last slot that is stored by each full voter, and by at least two full members that are
 * not leaving. A position up to this slot is *safe*. */
uint64_t tn__log_copies_safe(const struct tn__log_copies *copies);

/* X5: the last slot that any full voter has. */
uint64_t tn__log_copies_last(const struct tn__log_copies *copies);

/* The full members that have this slot. */
tn_member_set tn__log_copies_of(const struct tn__log_copies *copies, uint64_t slot);

/* X4: can these voters do without their witnesses? */
bool tn__log_witnesses_may_rest(tn_member_set voters, tn_member_set witnesses,
                                tn_member_set keeping_up);

/* ---- In the log machine ---------------------------------------------------------------------- */

struct tn__log_position {
    uint64_t slot; /* 0: none */
    uint64_t checksum;
    struct tn_log_configurations configurations;
    tn_member_set holders; /* the full members that have stored `slot` */
    uint32_t is_safe;      /* 1: safe (X3); 0: only one full voter may have it (X5) */
};

/* Positions up to which witnesses may drop their log. The leader may send `ready`. `next` waits
 * until the full members have stored its slot. */
struct tn__log_offer {
    struct tn__log_position ready;
    struct tn__log_position next;
};

struct tn__log_witnessing {
    tn_member_set leaving;
    tn_member_set never_lead;
    tn_member_set holders; /* tn__log_holders(), as the leader has last computed it */
    uint32_t reserved;
    tn_time rest_at;               /* leader: the witnesses get values at least until then */
    tn_time offer_at;              /* leader: earliest time to advance `safe` and `last` */
    struct tn__log_offer safe;     /* leader: the safe positions (X3) */
    struct tn__log_offer last;     /* leader: positions that at least one full voter has (X5) */
    struct tn__log_position given; /* witness: the newest position received */
};

struct tn__log_roles {
    tn_member_set witnesses; /* may include this member */
    tn_member_set leaving;
    bool keep_all; /* X9: witnesses keep this whole log like any member, but never lead */
};

/* Call this before the first step, and when the roster changes. A member's role never changes. */
void tn__log_set_roles(struct tn_log *log, const struct tn__log_roles *roles);

/* X5: the full members that keep up, or have stored each committed slot. Valid while the log has
 * witnesses and a leader, and at each leader. 0: the leader has not sent the set yet. */
tn_member_set tn__log_holders(const struct tn_log *log);

/* The witnesses that get no values now (X4). A witness knows it only of itself. */
tn_member_set tn__log_resting(const struct tn_log *log);

/* X8: the members that may become voters. Their disks have all slots before the current
 * configuration, marked as committed. Call this only at the leader. */
tn_member_set tn__log_may_get_vote(const struct tn_log *log);

/* Is a configuration queued or proposed at this leader, and not committed yet? If so,
 * tn__log_may_get_vote() does not apply to a further configuration, which would follow the pending
 * one and not the current one. */
bool tn__log_is_changing(const struct tn_log *log);

/* X6: the witnesses that have dropped slots which this member lacks. `unheard` gets those that have
 * not sent their position yet. */
tn_member_set tn__log_witnesses_ahead(const struct tn_log *log, tn_member_set *unheard);

/* Has a message from a leader arrived recently? This allows for the slow heartbeats of an idle
 * group. */
bool tn__log_hears_leader(const struct tn_log *log, tn_time now);

/* The newest position that this witness has received. The caller stores it after the notice
 * CHECKPOINT_NEEDED. When the witness reaches its disk limit, the caller may also store a position
 * that is not safe, and drop the slots up to it (X5). */
const struct tn__log_position *tn__log_position(const struct tn_log *log);

#endif
