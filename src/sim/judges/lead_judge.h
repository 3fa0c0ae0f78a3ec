/* Checks that a replicated log gets a leader that can work, and keeps one that does (S4). Each
 * trial injects one fault into a healed cluster. L is the lease time of the group's leader, or the
 * election timeout of a free group.
 *
 *   one machine is stuck     at the leader, or the leader hands over to that voter. Within 3 L
 *                            another member must lead, and the stuck one must not lead again
 *   all machines are stuck   at one slot. The leader must not change
 *   the leader is sick       its disk hangs, or its links lose long frames or jam. One other member
 *                            writes. Within 5 L another member must lead and commit these writes.
 *                            The sick one must not lead again. Once it is sound, its priority must
 *                            count again within 120 L (S4.returns)
 *   a follower is sick       in the same ways, and only it writes. The leader must not change
 *   all disks are slow       each write takes 3 L. No member gives up the lead twice (S4.once)
 *
 * Slow worlds have more trials. A sick member may also have a slow disk, or an uplink that needs
 * 8 L for the writer's first value.
 *
 *   all links are slow       a value needs 3 L on each link (S4.once). Then the links recover, and
 *                            the leader gets sick while the others are still suspect
 *   processors are slow      one member or all get large requests. The leader must not change
 *   a steady load            one sound member writes for 14 L, beside the lasting faults and beside
 *                            a leader that has given way. Its writes never pause for longer than a
 *                            leader may need to give way (S4.writes). A sound leader loses the lead
 *                            only to a better priority, and not again and again (S4.steady) */
#ifndef TN_SIM_LEAD_JUDGE_H
#define TN_SIM_LEAD_JUDGE_H

#include "sim/faults/faults.h"
#include "sim/judges/log_judge.h"

/* Durations on the simulator's global clock. Each is scaled up for clock drift, so that it has also
 * elapsed on the slowest node's local clock. */
struct tn__lead_times {
    /* How long the leader considers its lease on the leadership valid. */
    tn_time lease_ns;
    /* How long a voter that has accepted the leader lease refuses other candidates. It exceeds
     * `lease_ns`, to allow for clock drift. */
    tn_time acceptor_ns;
    /* Time allowed for the messages and disk writes of one election, or of committing one
     * command. */
    tn_time election_ns;
    tn_time attempt_ns; /* two round trips: one attempt to get the leader lease */
    tn_time timeout_ns; /* the election timeout of a free group */
    bool tries_slow;    /* run the trials of slow worlds, too */
};

/* Run a random trial in a random group (replicated log), if that has a leader and a second voter
 * that could lead. Before the call, all members must have executed the whole log. The trial begins
 * once the faults that ended at `healed_at` can no longer move the lead. The function ends its own
 * fault before it returns. */
void tn__lead_judge_try(struct tn__world *world, struct tn__log_judge *judge,
                        struct tn__faults *faults, const struct tn__lead_times *times,
                        tn_time healed_at);

#endif
