/* The planner: the only code that decides about changes of members (Z1 to Z6, docs/members.md).
 *
 *   roster, placements (the goal) --.                      .--> a step, which this node proposes
 *                                    +--> tn__plan_next() -+--> WAIT, with the obstacle
 *   health reports, logs, leases ---'                      '--> DONE
 *
 * The cluster is one more group, whose steps have further conditions. Each step has one actor, and
 * the planner returns a step only to that node. The others get WAIT. A step is a value of the
 * cluster log, which is void if a newer roster was decided first. So an old view does no harm.
 *
 *   step         of        actor
 *   READY        cluster   the learner (G3). FALL_BEHIND takes it back, for a held one
 *   GIVE_VOTE    both      the leader of that log
 *   TAKE_VOTE    both      the same
 *   CONFIGURE    each log  its leader: the log gets the members that are decided (G2)
 *   ENROL        each log  its leader: first the new voters become learners, if it was lost
 *   UNDO         group     its leader: a member has failed between a step and CONFIGURE
 *   CONFIRM      both      the promoted member, or the group's leader: the change is stored
 *   RELEASE      both      the leaver, or the group's leader: the leaver is outside (J10)
 *
 * The coordinator acts for a member of the cluster that is a witness, or is not sound.
 *
 * planner_orders.h accepts orders by dry runs of tn__plan_next(). Pure. */
#ifndef TN_REPLICA_PLANNER_H
#define TN_REPLICA_PLANNER_H

#include "base/obstacle.h"
#include "replica/members/membership.h"

/* ---- What a node sees ------------------------------------------------------------------------ */

/* Why members can't vote in a log. A member is *sound* there if it is in none of the first four. */
struct tn__soundness {
    tn_member_set absent;  /* not connected to this node */
    tn_member_set faulty;  /* TN_OBSTACLE_DISK */
    tn_member_set damaged; /* the other voters repair its log */
    tn_member_set closed;
    tn_member_set behind;  /* it waits for a checkpoint */
    tn_member_set deleted; /* it has deleted the group, and so is `faulty` there for good */
};

/* This node's copy of a log. */
struct tn__seen_log {
    /* Of the next slot. If the log is not open here, as its members report them. */
    tn_member_set voters;
    /* Three sets that only a leader knows: the members that this configuration lacks, those that
     * answer heartbeats, and those that have stored what X8 demands. At other nodes the sets are
     * empty, all members, and the voters. */
    tn_member_set unnamed;
    tn_member_set able;
    tn_member_set caught_up;
    bool is_disputed; /* G7: the settings of its members differ, or are not compared yet */
    /* If not, the fields below are false. A placed group counts as open only at its leader. */
    bool is_open;
    bool leads;
    bool is_changing; /* a configuration is proposed, and not committed yet */
    bool is_followed; /* the newest configuration has the decided members */
    bool is_in_force; /* it governs the next slot */
    bool is_stored;   /* J10: a majority of its voters has stored that */
    bool is_known;    /* Z5: they would go on with it, if one member stopped now */
};

struct tn__seen_group {
    struct tn__placement placement; /* resolved. The cluster's has the key TN_NO_GROUP */
    struct tn__soundness soundness;
    struct tn__seen_log log;
    tn_member_set only_copy; /* X6: no other member that stays is known to have all of it */
    tn_member_set unheard;   /* witnesses whose positions may show that this node has it, too */
    tn_member_set stuck;     /* of a dry run: leavers that can't leave */
};

struct tn__seen {
    const struct tn__roster *roster;
    struct tn__members_view view;
    struct tn__soundness common;   /* what holds in each log */
    struct tn__seen_group cluster; /* with the cluster log */
    /* The groups that are open here or placed. `scratch` has room for one more. */
    struct tn__seen_group *groups;
    struct tn__seen_group *scratch;
    uint32_t groups_count;
    bool is_current; /* else the node lacks placements, and `groups` is empty */

    uint32_t level;         /* the feature level */
    uint32_t closed_group;  /* it has data here, and is not open; TN_NO_GROUP: there is none */
    uint32_t closed_of_all; /* the same, among the groups on all members */

    tn_member_set unconfirmed; /* their disks are not known to have stored this roster */
    tn_member_set fragile;     /* W3: a restart would find damage, which needs the others */
    tn_member_set restarting;  /* in their restart wait */
    tn_member_set unfit;       /* they have reported a serious trouble (health.h) */
    tn_member_set gone;        /* absent for so long that they won't end their removal themselves */
    tn_member_set reached[TN_MEMBERS_MAX]; /* by place: whom that one reports as connected, or 0 */

    tn_member_set moved;  /* J5: the voters that vote on leases in the newest version */
    bool may_change;      /* J6: the voters may change now */
    bool may_change_soon; /* or in a moment */
    bool is_recent;       /* this node has learned the roster a moment ago */
    uint64_t ceiling;     /* J6: of the next version, if `may_change` */

    tn_member_set own; /* this node's member. In a dry run, each one */
    bool coordinates;
    bool has_caught_up;       /* G3: this learner has what the voters have */
    enum tn__calling calling; /* TN_CALLING_UNKNOWN: it is not ready, or has not been for long */
    bool has_never_voted;
};

static inline tn_member_set tn__unsound(const struct tn__seen_group *group)
{
    const struct tn__soundness *soundness = &group->soundness;
    return soundness->absent | soundness->faulty | soundness->damaged | soundness->closed;
}

/* ---- Steps ----------------------------------------------------------------------------------- */

enum tn__step_kind {
    TN_STEP_DONE = 0,
    TN_STEP_WAIT,
    TN_STEP_READY,
    TN_STEP_FALL_BEHIND,
    TN_STEP_GIVE_VOTE,
    TN_STEP_TAKE_VOTE,
    TN_STEP_CONFIGURE,
    TN_STEP_ENROL,
    TN_STEP_UNDO,
    TN_STEP_CONFIRM,
    TN_STEP_RELEASE,
};

struct tn__step {
    enum tn__step_kind kind;
    tn_member_set member;    /* one bit. 0: the step is about the whole log */
    struct tn__obstacle why; /* of WAIT */
};

#define TN_ALL_MEMBERS UINT32_MAX

/* The next step in the changes of these members, in a group or in seen->cluster. DONE: they have
 * none, the group has a quorum, and its log has followed. For the cluster, so has each log on all
 * members. A step of another member's change is not returned, but may be the obstacle. */
struct tn__step tn__plan_next(const struct tn__seen *seen, const struct tn__seen_group *group,
                              tn_member_set members);

/* Make the roster or the placement that a step proposes. Not for steps of a log. */
void tn__plan_apply_to_roster(const struct tn__seen *seen, struct tn__step step,
                              struct tn__roster *roster);
struct tn__placement tn__plan_apply_to_placement(const struct tn__seen_group *group,
                                                 struct tn__step step);

/* ---- Questions ------------------------------------------------------------------------------- */

/* The members of the cluster that are added, promoted or removed just now. */
static inline tn_member_set tn__plan_changing(const struct tn__roster *roster)
{
    tn_member_set learners = tn__roster_members(roster) & ~tn__roster_voters(roster);
    return roster->leaving | roster->wanted | (learners & ~roster->followers & ~roster->held);
}

/* What tn__plan_next() waits for. A step is TN_OBSTACLE_UNDER_WAY, and DONE is TN_OBSTACLE_NONE. */
struct tn__obstacle tn__plan_obstacle(const struct tn__seen *seen,
                                      const struct tn__seen_group *group, tn_member_set members);

/* TN_OBSTACLE_NO_QUORUM if the group is *lost*: it can't commit before a voter comes back. A voter
 * that only has it closed does not count as missing. Else TN_OBSTACLE_NONE. */
struct tn__obstacle tn__plan_quorum(const struct tn__seen *seen,
                                    const struct tn__seen_group *group);

/* G1: do the members' static lists allow a change to this roster with these voters? */
bool tn__plan_keeps_lists(const struct tn__seen *seen, const struct tn__roster *roster,
                          tn_member_set voters);

/* The learners of a placed group whose change is not DONE. */
tn_member_set tn__plan_awaited(const struct tn__seen *seen, const struct tn__seen_group *group);

/* J10, X6: are enough voters of the log sound to store its newest configuration? */
bool tn__plan_can_store(const struct tn__seen *seen, const struct tn__seen_group *group);

/* Z5: the members of which any one may stop now, and the others still decide everything. */
tn_member_set tn__plan_may_stop(const struct tn__seen *seen);

#endif
