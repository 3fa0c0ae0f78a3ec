/*
 * Detects a stalled disk, and decides which member should then lead a consensus group.
 *
 * A leader commits with the votes of other members while its own write is in flight, but only until
 * its buffer for unwritten slots is full. So a leader with a stalled disk must not keep the leader
 * lease for long. Let L be the lease duration, and W the time for which writes have been in flight
 * without any completing. Each completed write resets W.
 *
 *   leader       It transfers leadership if W >= 2 L and, for a time L, a majority of other voters
 *                has had entries on disk that the leader's disk lacks. One of them takes over.
 *                Without such a majority it stays leader: no other member could commit, and it can
 *                still serve reads.
 *   non-leader   If W >= 2 L, and W is at least twice the duration of its last write, it does not
 *                campaign. A member that holds the lease but is still in Paxos Phase 1 counts as a
 *                non-leader, because it has no votes yet that show whether other disks are ahead.
 *
 * If all disks are slow, the leader does not change, because no voter stays ahead of it for a time
 * L. A member with a slow disk can still be elected. A slow write may make it give up its first try
 * at Phase 1. On the second try, W must reach twice the duration of that write, so an equally slow
 * write does not stop the member.
 *
 * W is checked at each event of the group's leader lease, so starting a write needs no timer. Once
 * W has reached L / 4, it is also checked periodically.
 */
#ifndef TN_REPLICA_STALL_H
#define TN_REPLICA_STALL_H

#include <stdbool.h>

#include <tenure/types.h>

enum tn__stall_verdict {
    TN_STALL_NONE = 0,     /* the disk works, as far as is known */
    TN_STALL_LEADS_ON,     /* the disk hangs, but no other member would be a better leader */
    TN_STALL_HANDS_OVER,   /* the disk hangs, so transfer the leadership */
    TN_STALL_STANDS_ASIDE, /* the disk hangs, so this member does not campaign */
};

/* State for detecting a stalled disk, kept for each consensus group. Starts zeroed. */
struct tn__stall {
    tn_time since;   /* start of the wait for the disk; valid while a write is in flight */
    tn_time last_ns; /* how long the previous wait for the disk took */
    /* When a majority was first seen to have written entries that this disk has not. 0: that has
     * not happened since the last completed write. */
    tn_time outrun_at;
    uint32_t verdict; /* enum tn__stall_verdict last reported since a write completed */
};

/* Call when a write starts and no other is in flight. */
static inline void tn__stall_begin(struct tn__stall *stall, tn_time now)
{
    stall->since = now;
}

/* Call when a write completes. Others may still be in flight. */
static inline void tn__stall_end(struct tn__stall *stall, tn_time now)
{
    *stall = (struct tn__stall){.since = now, .last_ns = now - stall->since};
}

/* The functions below require that a disk write is in flight. */

bool tn__stall_hangs(const struct tn__stall *stall, tn_time now, tn_time lease_ns);

/* The time of the next check for a stalled disk; TN_TIME_NEVER: the write has not been in flight
 * long enough to need one. */
tn_time tn__stall_next_look(const struct tn__stall *stall, tn_time now, tn_time lease_ns);

/* Check for a stalled disk. `is_outrun`: this member leads, and a majority of other voters has
 * written entries that its own disk has not. */
enum tn__stall_verdict tn__stall_look(struct tn__stall *stall, tn_time now, tn_time lease_ns,
                                      bool leads, bool is_outrun);

#endif
