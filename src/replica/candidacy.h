/* Why a member should not lead a group. The candidacy for the leader lease, the elections of a free
 * group, the reports of give_way.h and the status for lag.h all read this. For replica*.c only. */
#ifndef TN_REPLICA_CANDIDACY_H
#define TN_REPLICA_CANDIDACY_H

#include "replica/replica.h"

/* The first reason that applies counts. Suspicion is none: it only ranks the candidates. */
enum tn__unfit {
    TN_UNFIT_NONE = 0,
    TN_UNFIT_GAVE_WAY,         /* and has not kept up since (give_way.h) */
    TN_UNFIT_HOLDS_UP_CHANGES, /* tn__replica_leaves_lead() */
    TN_UNFIT_ISOLATED,         /* its long frames reach no majority */
    TN_UNFIT_NO_VOTER,         /* or it is a witness */
    /* The rest applies only to groups with a leader lease. */
    TN_UNFIT_SETTINGS, /* no majority competes for the same lease (G7) */
    TN_UNFIT_LOG,      /* its log cannot vote at present */
    TN_UNFIT_MACHINES, /* its state machines have halted, or lag (lag.h) */
    TN_UNFIT_DISK,     /* its disk is full (W4), or hangs (stall.h) */
};

/* `leads`: ask whether the member may keep the lead, instead of whether it may campaign. Isolation
 * and a hanging disk then count only after give_way.h has found a better leader. */
enum tn__unfit tn__replica_why_not_lead(const struct tn__replica_group *group, bool leads);

/* What follows from a disk that hangs, in a group with a leader lease. In replica_leaders.c. */
enum tn__stall_verdict tn__replica_stall_verdict(const struct tn__replica_group *group, bool owns);

#endif
