/* How far apart and how slow the members really are. The plan of faults writes this, and the judges
 * compare the members' measurements and decisions with it. Arrays and sets have the members by
 * their places. All times are on the simulator's global clock. Zero means near, quick and steady.
 *
 * Distances and the bandwidth of all links are no faults, and hold from the start of a run. Each
 * other condition is a lasting fault, so its member is in `lasting` of the world, or a fault that a
 * trial has imposed. */
#ifndef TN_SIM_CONDITIONS_H
#define TN_SIM_CONDITIONS_H

#include <tenure/types.h>

/* From `since` on, something fails for `down_ns`, works for `up_ns`, and so on. */
struct tn__flapping {
    tn_time since;
    tn_time down_ns; /* 0: it does not flap */
    tn_time up_ns;
};

struct tn__member_conditions {
    /* The round trip to each member, without queues and without the usual delay of a frame. */
    tn_time distance_ns[TN_MEMBERS_MAX];
    uint64_t uplink_rate;   /* bytes a second, shared by all that it sends; 0: no limit */
    uint64_t downlink_rate; /* bytes a second, of each link to it; 0: no limit */
    bool is_save_hung;      /* no checkpoint that it begins gets saved */
    tn_time write_ns;       /* each write takes so much longer than usual */
    tn_member_set missing;  /* the members to which it has no link; they have it in their set */
    struct tn__flapping links;
    struct tn__flapping disk;
};

struct tn__conditions {
    uint64_t link_rate; /* bytes a second, of each link in each direction; 0: no limit */
    struct tn__member_conditions of[TN_MEMBERS_MAX];
};

/* For how long a flapping link or disk still fails. 0: it works now. */
static inline tn_time tn__flapping_down_for(const struct tn__flapping *flapping, tn_time now)
{
    if (flapping->down_ns == 0) {
        return 0;
    }
    tn_time phase = (now - flapping->since) % (flapping->down_ns + flapping->up_ns);
    return phase < flapping->down_ns ? flapping->down_ns - phase : 0;
}

/* Is the member's disk slow, or does it flap? */
static inline bool tn__conditions_slow_disk(const struct tn__conditions *all, uint32_t member)
{
    return all->of[member].write_ns != 0 || all->of[member].disk.down_ns != 0;
}

/* Is the member's uplink or downlink slow, or do its links flap? */
static inline bool tn__conditions_slow_links(const struct tn__conditions *all, uint32_t member)
{
    return all->of[member].uplink_rate != 0 || all->of[member].downlink_rate != 0 ||
           all->of[member].links.down_ns != 0;
}

#endif
