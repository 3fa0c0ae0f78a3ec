/* Builds what a node sees (struct tn__seen, planner.h) from plain values: the other members'
 * reports, and the status of the node's own logs. replica_seen.c reads those values from a replica,
 * and tests/explore/holdings_test.c from a model. Pure.
 *
 *   the caller sets the roster, the connections and what depends on time
 *     --> tn__seen_add_member() for each connected member
 *     --> tn__seen_add_cluster() --> tn__seen_group() for each group --> tn__seen_check() */
#ifndef TN_REPLICA_SEEN_H
#define TN_REPLICA_SEEN_H

#include "node/replica/members/planner.h"
#include "node/replica/peers/group_report.h"

/* What a connected member has last reported. This node fills one in for itself, too. */
struct tn__member_report {
    uint32_t conditions;      /* conditions.h */
    tn_member_set reached;    /* by a sound link; 0: it has not reported that */
    struct tn__span groups;   /* group_report.h; empty: none. This node's own has only the head */
    tn_member_set slow_links; /* health.h */
    tn_member_set untested_links; /* no probe has passed them since the newest roster */
    bool is_slow;
    bool is_below_level; /* U5: it fails to store the feature level in use */
};

/* This node's copy of a log. */
struct tn__own_log {
    struct tn__placement placement; /* that the log has been given; version 0: none */
    struct tn_log_status status;
    struct tn_log_configuration newest;
    enum tn__group_state state;      /* as this node reports it */
    enum tn__obstacle_kind settings; /* as in struct tn__seen_log */
    tn_member_set ahead;             /* the members that have committed more */
    tn_member_set informed;     /* those that have committed the slots before `newest` applies */
    tn_member_set holders;      /* X6: the full members that keep up, by the last heartbeat */
    tn_member_set stored;       /* X5: the members that have what this witness has dropped */
    tn_member_set unheard;      /* the witnesses that have not sent their positions yet */
    tn_member_set peers;        /* G8: the members that it exchanges messages with */
    tn_member_set may_get_vote; /* X8. Only a leader knows this and the next */
    bool is_changing;
    bool lacks_dropped; /* X6: a witness has dropped slots that this copy lacks */
    bool is_witnessed;  /* this node is a witness of the log */
    bool is_resting;    /* X4: and gets no values now */
    bool is_in_use;     /* it takes proposals. At a witness, it also has a leader */
    bool has_copies;    /* it has a state machine and voters, and is not the cluster log */
};

void tn__seen_add_member(struct tn__seen *seen, uint32_t place,
                         const struct tn__member_report *report);

/* `key` is that of the cluster log. Here and below, `log` is NULL if this node does not have the
 * log open. */
void tn__seen_add_cluster(struct tn__seen *seen, uint32_t key, const struct tn__own_log *log);

/* One group, which need not be among seen->groups. `placement` is resolved. `is_erased`: this node
 * has deleted the group. */
struct tn__seen_group tn__seen_group(const struct tn__seen *seen,
                                     const struct tn__placement *placement,
                                     const struct tn__own_log *log, bool is_erased);

/* G3: has this learner opened the groups that it must hold? Does it keep up in the cluster log, and
 * in each group on all members that has a quorum? */
bool tn__seen_has_caught_up(const struct tn__seen *seen);

/* G2: is `newest` the configuration that the roster demands, or `placement` if it has a version? */
bool tn__seen_is_followed(const struct tn__roster *roster, const struct tn__placement *placement,
                          const struct tn_log_configuration *newest);

/* Can the voters in the log of the member `own` still be the current ones? Not while a new member
 * replays the configurations from before it joined. Nor while a member that has deleted its log is
 * fetching it again. This reads only the first three fields of `log`. */
bool tn__seen_has_recent_voters(const struct tn__roster *roster, tn_member_set own,
                                const struct tn__own_log *log);

/* What the member `own` reports about this log. */
struct tn__reported_group tn__seen_report(const struct tn__roster *roster, tn_member_set own,
                                          const struct tn__own_log *log);

#endif
