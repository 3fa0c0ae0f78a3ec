/*
 * Detects a stalled disk. Let L be the lease duration, and W the time for which writes have been in
 * flight without any completing. Each completed write resets W. The disk *hangs* if W >= 2 L.
 *
 *   leader       give_way.h decides whether it goes on leading.
 *   non-leader   If its disk hangs, and W is at least twice the duration of its last write, it does
 *                not campaign. A member that holds the lease but is still in Paxos Phase 1 counts
 *                as a non-leader.
 *
 * A member with a slow disk can still be elected. A slow write may make it give up its first try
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
    TN_STALL_STANDS_ASIDE, /* the disk hangs, so this member does not campaign */
};

/* State for detecting a stalled disk, kept for each consensus group. Starts zeroed. */
struct tn__stall {
    tn_time since;    /* start of the wait for the disk; valid while a write is in flight */
    tn_time last_ns;  /* how long the previous wait for the disk took */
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

enum tn__stall_verdict tn__stall_look(const struct tn__stall *stall, tn_time now, tn_time lease_ns,
                                      bool leads);

#endif
