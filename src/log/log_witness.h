/* Witnesses: voters that hold none of a group's state (X1 to X6, X10). A *full* member has all.
 *
 *                     a full voter is silent, behind or damaged, or they are no majority
 *   the witnesses rest ----------------------------------------------------------> they get values
 *   and get positions  <---------------------------------------------------------- and keep them
 *                                    all full voters have kept up for a second
 *
 * A witness's *position* is the last slot that it has dropped or skipped. It takes the place of a
 * checkpoint: the slot, the chain of checksums there, and the configurations after it. The leader
 * notes such a point, waits until the full members have stored it, and sends it in a heartbeat:
 *
 *   leader: HEARTBEAT --> witness: CHECKPOINT_NEEDED --> the caller stores tn__log_position()
 *                                                    --> CHECKPOINT, RETAIN --> its next answer
 *
 * So a witness answers Prepare and reads as any member that has copied a checkpoint (K2). Paxos
 * does not depend on the rules here. They keep two copies of each slot, and let the group go on.
 *
 * In such a heartbeat, checksum_slot and checksum are the position, the entries its configurations,
 * bit 0 of count their `recorded`, and slot_end the members that have it. The flag MUTE lets the
 * witness rest, and BELOW_RETAINED marks a position that is not safe. In each heartbeat of a group
 * with witnesses, the higher bits of count are the full members that keep up. */
#ifndef TN_LOG_LOG_WITNESS_H
#define TN_LOG_LOG_WITNESS_H

#include <tenure/log.h>

/* ---- The rules ------------------------------------------------------------------------------- */

/* The members of a group, as its leader knows them. */
struct tn__log_copies {
    tn_member_set voters; /* of any configuration that is known */
    tn_member_set members;
    tn_member_set witnesses;
    tn_member_set leaving;
    uint64_t stored[TN_LOG_NODES_MAX]; /* on its disk as committed; 0: unknown, or it is damaged */
};

/* X3: the last slot that each full voter has, and two full members that stay. */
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
    tn_member_set holders; /* the full members that have it */
    uint32_t is_safe;      /* 1: by X3; 0: only by X5 */
};

/* Leader: `ready` may be sent, and `next` waits until it is stored. */
struct tn__log_offer {
    struct tn__log_position ready;
    struct tn__log_position next;
};

struct tn__log_witnessing {
    tn_member_set leaving;
    tn_member_set never_lead;
    tn_member_set holders; /* the full members that keep up, as the leader has last seen them */
    uint32_t reserved;
    tn_time rest_at;               /* leader: the witnesses get values at least until then */
    tn_time offer_at;              /* leader: the offers are not renewed before */
    struct tn__log_offer safe;     /* leader: X3 */
    struct tn__log_offer last;     /* leader: X5 */
    struct tn__log_position given; /* witness: the newest that it was sent */
};

struct tn__log_roles {
    tn_member_set witnesses; /* perhaps this member */
    tn_member_set leaving;
    bool keep_all; /* X9: the witnesses keep this log as any member does, and only never lead */
};

/* Call this before the first step, and when the roster changes. A member's role never changes. */
void tn__log_set_roles(struct tn_log *log, const struct tn__log_roles *roles);

/* X5: the full members that keep up. Valid while the log has witnesses and a leader, and at each
 * leader. 0: the leader has not said yet. */
tn_member_set tn__log_holders(const struct tn_log *log);

/* The witnesses that get no values now (X4). A witness knows it only of itself. */
tn_member_set tn__log_resting(const struct tn_log *log);

/* Leader, X8: the members that have on disk, as committed, all slots before the present
 * configuration. */
tn_member_set tn__log_may_get_vote(const struct tn_log *log);

/* Leader: does a configuration wait for a slot, or for its commit? Then tn__log_may_get_vote() is
 * no answer for a further one, which would follow that configuration and not the present one. */
bool tn__log_is_changing(const struct tn_log *log);

/* X6: the witnesses that have dropped slots which this member lacks. `unheard` gets those that have
 * not sent their position yet. */
tn_member_set tn__log_witnesses_ahead(const struct tn_log *log, tn_member_set *unheard);

/* Has a leader's message come of late, also if the group is idle? */
bool tn__log_hears_leader(const struct tn_log *log, tn_time now);

/* Witness: the newest position that it was sent. After CHECKPOINT_NEEDED the caller stores it. At
 * the bound of its disk it may also drop the slots up to one that is not safe (X5). */
const struct tn__log_position *tn__log_position(const struct tn_log *log);

#endif
