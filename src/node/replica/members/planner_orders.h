/* Decides whether a requested membership change (an *order*) is accepted (Z1, Z3), what to propose
 * for it, and when it is complete.
 *
 * An order only changes the goal: it marks a member as leaving, or adds a learner. Before that is
 * proposed, tn__plan_next() runs to its end on a copy of what the node sees:
 *
 *   with all members sound    The order is refused if it makes a leaving member get stuck.
 *   with them as they are     A removal is refused if the leaving member would keep a vote.
 *
 * The caller repeats an order until it is DONE or REFUSED. Pure. */
#ifndef TN_REPLICA_PLANNER_ORDERS_H
#define TN_REPLICA_PLANNER_ORDERS_H

#include <tenure/error.h>

#include "node/replica/members/planner.h"

enum tn__order_verdict_kind {
    TN_PLAN_DONE = 0,          /* the order is carried out */
    TN_PLAN_WAIT,              /* repeat the order later */
    TN_PLAN_PROPOSE_ROSTER,    /* propose that part of the proposal, then repeat the order */
    TN_PLAN_PROPOSE_PLACEMENT, /* the same */
    TN_PLAN_REFUSED,
};

struct tn__order_verdict {
    enum tn__order_verdict_kind kind;
    int error;               /* of REFUSED. Else TN_OK */
    struct tn__obstacle why; /* why the order waits or is refused; some errors have none */
};

struct tn__proposal {
    struct tn__roster roster;
    struct tn__placement placement;
};

static inline bool tn__order_proposes(struct tn__order_verdict verdict)
{
    return verdict.kind == TN_PLAN_PROPOSE_ROSTER || verdict.kind == TN_PLAN_PROPOSE_PLACEMENT;
}

/* REFUSED without an obstacle, or DONE for TN_OK. */
static inline struct tn__order_verdict tn__order_verdict_of(int error)
{
    return (struct tn__order_verdict){.kind = error == TN_OK ? TN_PLAN_DONE : TN_PLAN_REFUSED,
                                      .error = error};
}

/* The first half of the disk id of a member that an operator announces. The rest is random. */
#define TN_ANNOUNCED_DISK_MARK 0U

/* The common error of all three is TN_ERROR_NO_QUORUM: too few voters are sound, now or after the
 * change. */

/* A node asks to join, or an operator announces it. Errors: those of tn__members_admit() and
 * tn__members_announce(); TN_ERROR_ONLY_COPY, TN_ERROR_LAST_VOTER (the member of its name is
 * needed). */
struct tn__order_verdict tn__plan_admission(const struct tn__seen *seen,
                                            const struct tn__newcomer *newcomer, bool is_announced,
                                            struct tn__proposal *proposal);

/* An order about a member of the cluster, except TN_ORDER_ADD. Errors: TN_ERROR_NOT_FOUND;
 * TN_ERROR_INVALID (no valid address); TN_ERROR_LAST_VOTER (also: witnesses would be a majority);
 * TN_ERROR_ONLY_COPY (a group needs the member); TN_ERROR_HELD (a strict order can't be carried out
 * at once); TN_ERROR_CONFLICT (another version, an old list, a cancelled removal, a group's pending
 * replacement, or nothing can be cancelled). */
struct tn__order_verdict tn__plan_member_order(const struct tn__seen *seen,
                                               struct tn__member_change *change,
                                               struct tn__proposal *proposal);

/* An order about a founded group. `has_leader`: a member owns its lease. Errors:
 * TN_ERROR_NOT_FOUND, TN_ERROR_INVALID (of the names); TN_ERROR_ONLY_COPY (no full voter would
 * stay); TN_ERROR_LAST_VOTER (witnesses would be a majority); TN_ERROR_HELD (a group that works is
 * not dissolved); TN_ERROR_CONFLICT (a later change has undone it, or nothing can be cancelled). */
struct tn__order_verdict tn__plan_group_order(const struct tn__seen *seen,
                                              const struct tn__seen_group *group, bool has_leader,
                                              struct tn__members_order *order,
                                              struct tn__proposal *proposal);

/* The verdict while this node has not read the cluster log: WAIT. Without a
 * quorum that log can never be read, so the obstacle is then the missing quorum (Z4). */
struct tn__order_verdict tn__plan_await_reading(const struct tn__seen *seen);

/* The verdict on a TN_ORDER_READ that has not passed yet: WAIT, or TN_ERROR_NO_QUORUM if this node
 * lacks a quorum or is faulty. */
struct tn__order_verdict tn__plan_read_order(const struct tn__seen *seen);

#endif
