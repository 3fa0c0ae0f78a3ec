/* A separate simulation of takeovers of etcd's data directories (start/takeover.h). Each of one to
 * five voters has generated etcd files (etcd_history.h), a disk, and a process. A voter is *fenced*
 * once it has the file that keeps etcd from starting.
 *
 * Processes crash between any two writes. Connections break and lose messages, and messages arrive
 * twice. The operator switches back to etcd, and follows the advice of each refusal. The bootstrap
 * check is a model: restored members send HELLOs to the others, and the cluster serves when all are
 * done.
 *
 *   inv.X1  The cluster serves each write that etcd has acknowledged, and no other one.
 *   inv.X2  No member serves before all are fenced, or fences a plan that another never stored.
 *   inv.X3  A refusal fences nothing.
 *   inv.X4  All members that keep their own state have the same one, with the same secret.
 *   inv.X5  Without faults the takeover ends. It needs the operator only if etcd's files do. */
#ifndef TN_SIM_TAKEOVER_WORLD_H
#define TN_SIM_TAKEOVER_WORLD_H

#include "base/text.h"

/* Counts of events, summed over all simulation runs. */
struct tn__takeover_counts {
    uint64_t crashes;
    uint64_t refusals;
    /* Migrations from etcd that a voter had prepared, and discarded at a restart because etcd had
     * written since. */
    uint64_t void_plans;
    uint64_t removals; /* fence files (they keep etcd from starting) that the operator removed */
    /* Fence files (they keep etcd from starting) written by a member that started after another had
     * finished its migration. */
    uint64_t late_fences;
    uint64_t copies; /* members that copy the store from a peer instead of converting their own */
};

/* Run the simulation with one seed. Returns false if an invariant is violated; `why` then names
 * it. */
bool tn__takeover_world_run(uint64_t seed, struct tn__takeover_counts *counts,
                            struct tn__text *why);

#endif
