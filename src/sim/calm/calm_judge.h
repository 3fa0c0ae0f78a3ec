/* The judge of a calm world, which has no crash, loss or pause. Its rules have no allowances.
 *
 *   calm.ends    At a member that stays, a proposal or read succeeds, or lasts until its timeout.
 *   calm.order   Under one leader, the successful values of one thread are executed in the order of
 *                their proposals. Those that skip the preparation have an order of their own.
 *   calm.alone   No member owns a lease or leads a group before the deadline that another program
 *                has seen, unless that program has given it up or closed its node.
 *   calm.ready   If a member may stop, a majority of each log's voters runs without it, and has
 *                executed all that it had stored as committed at its start. For the stop of a
 *                member with a halted or stuck group, a voter at which that log has halted or is
 *                stuck need only run.
 *
 * The judge keeps only the calls that are open, so its memory does not grow. */
#ifndef TN_SIM_CALM_JUDGE_H
#define TN_SIM_CALM_JUDGE_H

#include "sim/judges/members_truth.h"

#define TN_CALM_THREADS_MAX 4U /* of one program */
#define TN_CALM_CALLS_MAX 64U  /* that one program has open */

/* The lease for which the programs compete. In place of a group, it has this index. */
#define TN_CALM_LEASE_NAME "a"
#define TN_CALM_LEASE TN_WORLD_GROUPS_MAX

struct tn__calm_call {
    uint64_t name; /* of tn__log_judge_called(); names rise */
    tn_time timeout_ns;
    uint32_t thread; /* each keeps to one group */
    uint32_t group;
    bool skips_preparation;
};

struct tn__calm_judge; /* Opaque. */

/* Of a new world. Free it with free(). */
struct tn__calm_judge *tn__calm_judge_new(const struct tn__members_truth *truth);

/* The program of this process is about to propose or read. A read has its name as its token. */
void tn__calm_judge_called(struct tn__calm_judge *judge, uint32_t process,
                           const struct tn__calm_call *call);

/* How many calls of this process have not ended. */
uint32_t tn__calm_judge_open_calls(const struct tn__calm_judge *judge, uint32_t process);

/* The program is about to give up the lead of this group, or TN_CALM_LEASE. */
void tn__calm_judge_gives_up(struct tn__calm_judge *judge, uint32_t process, uint32_t lease);

#endif
