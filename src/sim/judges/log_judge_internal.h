/* The inside of the judge of logs, for its own files only.
 *
 *   log_judge.c           life, what is seen, acceptors and their disks
 *   log_judge_groups.c    the groups under each key, and their slots
 *   log_judge_replay.c    the committed log executed once more, and what clients were told
 *   log_judge_member_ids.c the ids that members give their calls, and how those calls end
 *   log_judge_openings.c  what a member claims when it opens a group
 *   log_judge_proposals.c the promises on which a leader proposes
 *   log_judge_stored.c    what a member must have stored before it votes, reports or executes
 *   log_judge_reads.c     the answers and leases on which a member reads
 *   log_judge_delays.c    how long commits wait for the holders of read leases
 *   log_judge_origin.c    what a new cluster inherits from a lost one
 *   log_judge_refounding.c what a refounded group inherits, and that the former one is over
 */
#ifndef TN_SIM_LOG_JUDGE_INTERNAL_H
#define TN_SIM_LOG_JUDGE_INTERNAL_H

#include <inttypes.h>

#include "sim/judges/allowances.h"
#include "sim/judges/log_judge.h"

/* What was accepted in a slot under one ballot, and on whose disks it is. */
struct tn__judged_try {
    struct tn_log_ballot ballot;
    uint64_t digest;
    uint32_t
        durable; /* a bit for each member id, from 1 on: a place may get another member (E12) */
};

/* What one node's disk holds of a slot. */
struct tn__judged_copy {
    struct tn_log_ballot ballot;
    struct tn_log_ballot promised; /* learned: what the disk had promised before */
    bool is_there;
    bool is_learned;
};

/* A value that the judge keeps, to replay it later. */
struct tn__judged_value {
    struct tn_log_value head; /* its handle is not valid */
    const uint8_t *bytes;     /* of a payload */
};

/* G4: an entry of the lost cluster that the survivor had, and did not know as committed. */
struct tn__judged_leftover {
    uint64_t slot;
    uint64_t digest;
    struct tn__judged_value value;
};

/* G4: the slots between `after` and `to` do not exist. Slot `to` has a state, and no value. */
struct tn__judged_skip {
    uint64_t after;
    uint64_t to;
    /* These are as in struct tn__judged_group, at slot `to`. */
    const struct tn__judged_client *clients;
    uint32_t clients_count;
    uint64_t reserved_upto;
    bool ends_lanes; /* the survivor has emptied the table of member ids */
    uint64_t recorded_in;
    uint32_t window_slots;
    uint32_t mode;
};

#define TN__JUDGED_SKIPS_MAX 8U

/* G4: what a group has from the lost cluster. All zero: no cluster was lost. */
struct tn__judged_origin {
    uint64_t decided; /* the slots up to here are not chosen again */
    struct tn__judged_leftover *leftovers;
    uint32_t leftovers_count;
    uint64_t kept_min; /* the leftovers up to this slot must be kept */
    uint64_t kept_max; /* none after this slot may be */
    uint64_t ahead;    /* the slot of the survivor's machine, if above its commit index; else 0 */
};

struct tn__judged_slot {
    struct tn__judged_try *tries;
    uint32_t tries_count;
    struct tn_log_ballot chosen_under; /* the first ballot of which that is known */
    uint64_t chosen;                   /* digest */
    uint64_t checksum;                 /* of the chain; 0: not known yet */
    uint64_t digest;                   /* of the system state after it; 0: not known yet */
    uint64_t proposed;                 /* digest of the last proposal, if the slot had tries then */
    bool is_chosen;
    bool registers; /* N4: a client */
    bool is_issued; /* the client has got its id */
    /* Replayed: */
    struct tn__judged_value value;
    uint64_t name;   /* of the command; 0: none */
    uint64_t effect; /* the slot in which that name had its effect */
    uint64_t answer;
    uint32_t told;              /* enum tn__log_answer */
    struct tn__registers state; /* after it */
    struct tn__judged_copy copies[TN_WORLD_NODES_MAX];
};

/* N4's table, the plain way. */
struct tn__judged_client {
    uint64_t client;
    uint64_t sequence; /* of its last request */
    uint64_t slot;     /* of its last request, or of its registration */
    uint64_t effect;
    uint64_t answer;
    bool is_chosen;
    bool has_result;
};

/* N11's table, the plain way. */
struct tn__judged_lane {
    uint64_t restart_word;
    tn_node_id node;
    uint16_t lane;
    struct tn__judged_client last; /* its last request */
};

/* R4: a leader's wait for its next slot. */
struct tn__judged_wait {
    struct tn_log_ballot ballot;
    uint64_t accepted[TN_WORLD_NODES_MAX]; /* each member's votes have arrived up to this slot */
    uint64_t slot;
    tn_time majority_at;   /* since when a majority has accepted `slot`; 0: not yet */
    tn_time stepped_at;    /* the last event of its log */
    tn_time round_trip_ns; /* the longest one to a member that it has granted a read lease */
};

#define TN__JUDGED_IDS_MAX 32U /* a set of members has a bit for each id, from 1 on */

/* N2: the highest ballot of a process for which a promise or a proposal was sent. */
struct tn__judged_attempt {
    struct tn_log_ballot ballot;
    uint32_t promised;                      /* the members that have sent their last page */
    uint64_t committed[TN__JUDGED_IDS_MAX]; /* by id - 1: the commit index in that page */
    uint64_t proposed;                      /* the highest slot of its Accepts */
    uint64_t unjudged;                      /* so many slots up to that one are new in this turn */
};

/* Reads 3: a linearizable read, as it arrived at the log. */
struct tn__judged_read {
    uint64_t number;
    uint64_t committed; /* the highest commit index of any member */
    tn_time arrived_at;
    uint32_t arrival; /* 1 for the first read since the opening, and so on */
};

#define TN__JUDGED_READS_MAX 64U

struct tn__judged_reader {
    struct tn__judged_read reads[TN__JUDGED_READS_MAX]; /* the latest ones, by number */
    uint32_t arrivals;
    uint32_t answered[TN__JUDGED_IDS_MAX]; /* by id - 1: `arrivals` when its last answer left */
    uint64_t asked;                        /* the id of its last request for a read lease */
    tn_time asked_at;
    tn_time granted_until; /* the latest end of a grant, counted from its request */
    uint64_t granted_by;   /* the restart word of the leader that has sent the last grant */
    tn_time tenure_until;  /* the latest deadline of its tenures */
};

struct tn__judged_node {
    struct tn__judged_wait wait;
    struct tn__judged_attempt attempt;
    struct tn__judged_reader reader;
    struct tn_log_ballot durable; /* the promise on its disk */
    struct tn_log_ballot said;    /* the highest promise that left it */
    struct tn_log_ballot seen;    /* its promise in memory */
    struct tn_log_ballot ready;   /* the ballot under which it was ready last */
    uint64_t committed;
    uint64_t executed;
    uint64_t stored;       /* the highest commit index on its disk */
    uint64_t doubted_from; /* W3: the first slot that no member had committed when it found damage.
                              0: it has found none */
    uint64_t token;        /* of its tenure */
    tn_time deadline;
    bool has_left; /* it has deleted its part (G10), and has not voted or been found whole since */
    bool was_damaged; /* at its last opening */
};

/* G2: the voters of the slots from `from` on: a bit for each member id. */
struct tn__judged_configuration {
    uint64_t from;
    uint32_t version;
    uint32_t voters;
};

#define TN__JUDGED_CONFIGURATIONS_MAX 1024U
#define TN__JUDGED_ROSTERS_MAX 5120U /* each recovery skips 1024 versions */

struct tn__judged_group {
    uint32_t key;
    struct tn__judged_slot *slots; /* by slot, without the skipped ones: tn__judged_slot_at() */
    uint64_t slots_count;          /* the highest known, + 1 */
    struct tn__judged_skip skips[TN__JUDGED_SKIPS_MAX];
    uint32_t skips_count;
    struct tn__judged_origin origin;
    uint64_t replayed;
    struct tn__registers state;
    uint64_t leader_version; /* the highest leader record that any process has committed */
    uint64_t leader_token;
    uint64_t led_version;    /* the highest with which a process has led, in any cluster */
    uint64_t lost_version;   /* the same before the last recovery or restore */
    uint64_t changed_in;     /* N7: the last slot that has changed `state` */
    uint64_t first_prepared; /* N7: the slot of the first prepared value; 0: there is none */
    struct tn__judged_client *clients;
    uint32_t clients_count;
    uint64_t reserved_upto; /* N4: the highest id that a program can't choose */
    struct tn__judged_lane *lanes;
    uint32_t lanes_count;
    uint64_t lanes_evicted; /* N13: the last slot of an evicted lane */
    struct tn__judged_configuration configurations[TN__JUDGED_CONFIGURATIONS_MAX];
    uint32_t configurations_count;
    uint32_t founded_by;  /* G5: by the members of this version; 0: not yet, or by the options */
    bool has_no_founders; /* that founding names no voters */
    uint32_t placed_in;   /* G8: the version of its first placement; 0: it has none */
    struct tn__placement placement; /* the newest one that is decided; version 0: none */
    uint64_t names;         /* of all members that it has had since, by tn__judged_name_bit() */
    uint64_t recorded_in;   /* G7: the slot of the record; 0: there is none */
    uint32_t window_slots;  /* of the record, or else of the world's options */
    uint32_t mode;          /* of the record */
    bool awaits_refounding; /* G12: by the newest placement */
    uint32_t placed_ids;    /* of the last placement that has members, as bits; 0: there is none */
    uint32_t ids_at_end;    /* those that the newest placement's roster has; or all that it has */
    bool is_refounded;      /* a later key is */
    bool has_first_state;   /* it continues the slots of `former_key` */
    uint32_t former_key;
    struct tn__log_operation *history; /* all operations, when a later key took some over */
    uint64_t history_count;
    tn_member_set know_end; /* the processes whose members have executed the end of this key, */
    tn_member_set knew_end; /* and those that had at their last start */
    struct tn__judged_node nodes[TN_WORLD_NODES_MAX];
};

/* G12: a first state that a member has stored. */
struct tn__judged_first_state {
    uint32_t id;
    uint32_t key;     /* of the group that it is from */
    uint32_t version; /* of its configuration */
    struct tn__judged_origin origin;
};

struct tn__log_judge {
    struct tn__world *world;
    struct tn__judged_group groups[TN_WORLD_GROUPS_MAX]; /* under their newest keys */
    struct tn__judged_group *formers;                    /* members that lag may still use these */
    uint32_t formers_count;
    struct tn__judged_first_state *first_states;
    uint32_t first_states_count;
    tn_member_set ever_harmed;            /* disks that have lied since their member was admitted */
    struct tn__log_operation *operations; /* by name - 1 */
    uint64_t operations_count;
    tn_member_set harmed; /* disks that have lied, until a start finds all their groups whole */
    uint32_t lost_promises[TN_WORLD_NODES_MAX]; /* V4, by process: a bit for each group */
    /* By version, if the cluster changes: whose the places are. */
    tn_node_id rosters[TN__JUDGED_ROSTERS_MAX][TN_WORLD_NODES_MAX];
    uint32_t rosters_count;                     /* the version of the last one in the cluster log */
    struct tn__roster roster;                   /* the newest one */
    struct tn__roster first;                    /* with which the present cluster began */
    bool began_cluster[TN__JUDGED_ROSTERS_MAX]; /* by version: it is that of a recovery */
    struct tn__judged_slot skipped;             /* stands for each slot that does not exist */
};

/* The process that is seen has broken a rule. */
#define BROKEN(rule, ...) tn__world_object(judge->world, sight->process, rule, __VA_ARGS__)
#define SLOT "slot %" PRIu64
#define COMMAND "command %" PRIu64

/* Names are single letters. A member's successor has its name, and takes over its groups. */
static inline uint64_t tn__judged_name_bit(const char *name)
{
    return 1ULL << ((uint32_t)name[0] % 64);
}

static inline uint32_t tn__judged_id_bit(const struct tn__log_judge *judge, uint32_t process)
{
    return 1U << (judge->world->processes[process].id - 1);
}

static inline bool tn__judged_is_majority(uint32_t members, uint32_t voters)
{
    return 2 * __builtin_popcount(members & voters) > __builtin_popcount(voters);
}

/* The key must be founded. */
struct tn__judged_group *tn__judged_group_of(struct tn__log_judge *judge, uint32_t key);
struct tn__judged_slot *tn__judged_slot_at(struct tn__log_judge *judge, uint32_t key,
                                           uint64_t slot);

/* The slots that exist after and before this one. */
uint64_t tn__judged_next_slot(const struct tn__judged_group *group, uint64_t slot);
uint64_t tn__judged_previous_slot(const struct tn__judged_group *group, uint64_t slot);

/* Forget all slots after `last`. */
void tn__judged_group_truncate(struct tn__judged_group *group, uint64_t last);
void tn__judged_group_free(struct tn__judged_group *group);

/* The voters of a group's first slots. */
struct tn__judged_configuration tn__judged_first_voters(const struct tn__log_judge *judge,
                                                        uint32_t key);

/* G2: the configuration that governs a slot, found from what was committed alone. */
const struct tn__judged_configuration *
tn__judged_configuration_at(const struct tn__judged_group *group, uint64_t slot);

/* The group begins under this key, with nothing. */
void tn__judged_group_begin(struct tn__log_judge *judge, uint32_t key);

/* Those of all keys, by a number from 0 on. NULL: there are no more. */
struct tn__judged_group *tn__judged_group_at(struct tn__log_judge *judge, uint32_t number);

/* ---- log_judge_replay.c ---------------------------------------------------------------------- */

/* The client of a process gets the outcome of a command. */
void tn__judge_ended(struct tn__log_judge *judge, const struct tn__sight *sight);

/* One of the entries that the process has committed. */
void tn__judge_replay(struct tn__log_judge *judge, const struct tn__sight *sight,
                      const struct tn_log_entry *entry);

/* The value of the slot after the replayed ones. */
void tn__judge_replay_value(struct tn__log_judge *judge, const struct tn__sight *sight,
                            struct tn__judged_value kept);

/* A copy that lasts as long as the world. */
struct tn__judged_value tn__judged_value_of(struct tn__log_judge *judge,
                                            const struct tn_log_value *value);

/* Execute the command of this slot, unless its leader or its preparation is out of date. */
bool tn__judge_apply(struct tn__log_judge *judge, const struct tn__sight *sight,
                     struct tn__judged_slot *slot, const struct tn__log_envelope *envelope);

/* ---- log_judge_member_ids.c ------------------------------------------------------------------ */

/* The command of the last replayed slot has a member id. */
void tn__judge_apply_lane(struct tn__log_judge *judge, const struct tn__sight *sight,
                          struct tn__judged_slot *slot, const struct tn__log_envelope *envelope);

/* A call with a member id ends. */
void tn__judge_member_call(struct tn__log_judge *judge, const struct tn__sight *sight);

/* ---- log_judge_openings.c -------------------------------------------------------------------- */

/* The process has read a group from its disk. */
void tn__judge_opening(struct tn__log_judge *judge, const struct tn__sight *sight);

/* K8, for a sight with `recovered` and `entries`. */
void tn__judge_covered_slots(struct tn__log_judge *judge, const struct tn__sight *sight);

/* The process has started, and has not opened the groups that it had deleted. */
void tn__judge_closed_groups(struct tn__log_judge *judge, const struct tn__sight *sight);

/* ---- log_judge_origin.c ---------------------------------------------------------------------- */

/* Which entries of a survivor must stay, and which may. The caller owns the leftovers. */
struct tn__judged_origin tn__judge_origin(struct tn__log_judge *judge,
                                          const struct tn__world_origin *found);

/* TN_SIGHT_NEW_CLUSTER. */
void tn__judge_new_cluster(struct tn__log_judge *judge, const struct tn__sight *sight);

/* The group has replayed the slots before this skip of its own. */
void tn__judge_replay_skip(struct tn__log_judge *judge, struct tn__judged_group *group,
                           const struct tn__judged_skip *skip);

/* The process has a checkpoint at this slot. It may be the first one after a skip.
 * sight->system is its state, or NULL if that is unknown. */
void tn__judge_skip(struct tn__log_judge *judge, const struct tn__sight *sight, uint64_t slot);

/* The slot after the replayed ones is committed with this value. */
void tn__judge_kept(struct tn__log_judge *judge, const struct tn__sight *sight, uint64_t digest);
/* Is this a value of the lost cluster after the prefix? A damaged survivor's disk can still have
 * it. That is no vote in the new cluster, which must not choose it (G4.prefix). */
bool tn__judged_is_dropped(const struct tn__judged_origin *origin,
                           const struct tn_log_entry *entry);

/* ---- log_judge_refounding.c ------------------------------------------------------------------ */

/* Called for each sight of a world whose groups are refounded. */
void tn__judge_refounding(struct tn__log_judge *judge, const struct tn__sight *sight);

/* The cluster log has founded this key just now, with the first state of this id. 0: with none. */
void tn__judge_founding(struct tn__log_judge *judge, uint32_t key, uint32_t state_id);

/* May the command in this slot of the prefix have been called not chosen? */
bool tn__judged_may_be_revived(struct tn__log_judge *judge, const struct tn__judged_group *group,
                               uint64_t slot);

/* ---- log_judge_proposals.c ------------------------------------------------------------------- */

/* The process sends a page of a promise, or an Accept. */
void tn__judge_promise_sent(struct tn__log_judge *judge, const struct tn__sight *sight);
void tn__judge_accept_sent(struct tn__log_judge *judge, const struct tn__sight *sight);

/* A turn of the process has ended, and the group's log has this status. */
void tn__judge_quorums(struct tn__log_judge *judge, const struct tn__sight *sight,
                       struct tn__judged_group *group, const struct tn_log_status *status);

/* ---- log_judge_stored.c ---------------------------------------------------------------------- */

/* Has the process stored all slots on which it may have lost a vote? */
bool tn__judged_is_repaired(const struct tn__log_judge *judge, const struct tn__judged_group *group,
                            uint32_t process);

/* The process executes a slot. */
void tn__judge_covered_execution(struct tn__log_judge *judge, const struct tn__sight *sight);

/* The process sends any message. */
void tn__judge_claims(struct tn__log_judge *judge, const struct tn__sight *sight);

/* ---- log_judge_reads.c ----------------------------------------------------------------------- */

/* A log of the process sends any message, gets any event, or gives any notice. */
void tn__judge_read_message(struct tn__log_judge *judge, const struct tn__sight *sight);
void tn__judge_read_event(struct tn__log_judge *judge, const struct tn__sight *sight);
void tn__judge_read_notice(struct tn__log_judge *judge, const struct tn__sight *sight);

/* A turn of this process has ended, or any process has committed a new slot. */
void tn__judge_lease(struct tn__log_judge *judge, const struct tn__judged_group *group,
                     uint32_t process);

/* The process releases the lease of the group with this key. */
void tn__judge_release(struct tn__log_judge *judge, const struct tn__sight *sight, uint32_t key);

/* ---- log_judge_delays.c ---------------------------------------------------------------------- */

/* The process grants a read lease. */
void tn__judge_read_lease(struct tn__log_judge *judge, const struct tn__sight *sight);

/* A log of the process gets an event. */
void tn__judge_leader_step(struct tn__log_judge *judge, const struct tn__sight *sight);

/* A turn of the process has ended, and the log of this key has this status. */
void tn__judge_commit_delay(struct tn__log_judge *judge, const struct tn__sight *sight,
                            uint32_t key, const struct tn_log_status *status);

#endif
