/* A world of its own for takeovers (start/takeover.h): one to five voters, each with invented
 * files of etcd (etcd_history.h), a disk, and a process.
 *
 * Processes crash between any two writes. Connections break and lose what they hold, and messages
 * come twice. The operator goes back to etcd, and follows the advice of each refusal. The census is
 * a model: restored members greet the others, and the cluster serves when all are done.
 *
 *   inv.X1  The cluster serves each write that etcd has acknowledged, and no other one.
 *   inv.X2  No member serves before all are fenced, or fences a plan that another never stored.
 *   inv.X3  A refusal fences nothing.
 *   inv.X4  All members that keep their own state have the same one, with the same secret.
 *   inv.X5  Without faults the takeover ends. It needs the operator only if etcd's files do. */
#ifndef TN_SIM_TAKEOVER_WORLD_H
#define TN_SIM_TAKEOVER_WORLD_H

#include "base/text.h"

/* What has happened, in all runs together. */
struct tn__takeover_counts {
    uint64_t crashes;
    uint64_t refusals;
    uint64_t void_plans;  /* stored ones that a start has found after etcd had written */
    uint64_t removals;    /* of fences, by the operator */
    uint64_t late_fences; /* of a member that has started after another one was done */
    uint64_t copies;      /* members that did not keep their state */
};

/* Play one seed. False: `why` gets the invariant that is broken. */
bool tn__takeover_world_run(uint64_t seed, struct tn__takeover_counts *counts,
                            struct tn__text *why);

#endif
