/* The simulated operator of a cluster whose members change, for the files of the plan of faults.
 *
 *   operator.c             its poll, the newcomer, and when all is over
 *   operator_calls.c       its calls: of the library, or by etcd's API
 *   operator_orders.c      what it orders: anything at any time, also what is unwise
 *   operator_remedies.c    what it does about an obstacle: only what the product names
 *   operator_losses.c      machines that are stopped or lost, and the limit of that
 *   operator_recovery.c    a lost majority, and `tenure recover`
 *   operator_programs.c    what programs do for groups that move
 *
 * The operator gives orders while faults happen, and a few more after the healing, beside the
 * faults that last. It reads the members at a running node, as a user would. Only the limit of the
 * losses uses what is true (judges/members_truth.h). */
#ifndef TN_SIM_OPERATOR_H
#define TN_SIM_OPERATOR_H

#include "sim/faults/faults.h"
#include "sim/judges/members_truth.h"

#define TN_OPERATOR_CALLS 3U

enum tn__operator_call_state {
    TN_OPERATOR_CALL_FREE = 0,
    TN_OPERATOR_CALL_PENDING,
    TN_OPERATOR_CALL_ANSWERED, /* `change.error` is valid, and the operator has not read it yet */
};

struct tn__operator_call {
    struct tn__member_change change; /* must be the first field */
    enum tn__operator_call_state state;
    struct tn__faults *faults;
    uint32_t process; /* has the call, while it has this restart word */
    uint64_t restart_word;
    tn_time abandoned_at;            /* the operator waits no longer */
    struct tn__world_stream *stream; /* of etcd's API; NULL: it is a call of the library */
    char added[2 * TN_WORLD_NODES_MAX];
    char removed[2 * TN_WORLD_NODES_MAX];
};

/* A machine with an empty directory, which is to become a member.
 *
 *   NONE --> ANNOUNCED --the call succeeds--> ASKS --it is admitted, refused or given up--> NONE
 *     '--------------------------------------^ */
enum tn__newcomer_state {
    TN_NEWCOMER_NONE = 0,
    TN_NEWCOMER_ANNOUNCED,
    TN_NEWCOMER_ASKS,
};

struct tn__operator_newcomer {
    enum tn__newcomer_state state;
    enum tn__calling calling; /* what the operator wants it to become */
    bool is_witness;
    bool follows;
    char name[2];
    char address[4];
    uint8_t disk_id[16];
    tn_time given_up_at;
};

struct tn__operator_recovery {
    bool has_begun;
    bool is_done; /* `tenure recover` has run */
    uint32_t survivor;
    uint32_t awaited; /* new members that are not admitted yet */
};

struct tn__operator {
    struct tn__operator_recovery recovery;
    const struct tn__members_truth *truth; /* NULL: the members do not change */
    struct tn__operator_call calls[TN_OPERATOR_CALLS];
    struct tn__operator_newcomer newcomer;
    uint32_t names_count;        /* of newcomers with a new name, so far */
    uint32_t orders_left;        /* after the healing */
    tn_time order_at;            /* of the next order */
    tn_time remedy_at;           /* of the next remedy, at the earliest */
    tn_time patience_ns;         /* it waits until nothing has changed for so long */
    struct tn__obstacle refusal; /* of the last order that was refused, or has timed out */
    tn_node_id moves_from; /* the only member, which is to leave when it has a successor; 0: none */
    uint32_t replacements; /* that the script still makes (Z5) */
    tn_member_set stopped; /* processes that the operator keeps down */
    tn_time start_at[TN_WORLD_NODES_MAX]; /* of each of them, while faults happen */
};

/* ---- operator.c ------------------------------------------------------------------------------ */

void tn__operator_heal(struct tn__faults *faults);
/* What is left to do, and at which process. NULL: nothing. */
const char *tn__operator_unfinished(const struct tn__faults *faults, uint32_t *process);

/* Set up a machine, which then asks for admission. It is a full member that joins by itself, unless
 * the caller changes that. `predecessor`: the place whose name and address it gets in `roster`; -1:
 * it gets a new name. False: another newcomer still asks, or the ids are used up. */
bool tn__operator_introduce(struct tn__faults *faults, const struct tn__roster *roster,
                            int32_t predecessor);

/* Are a place and an id free for a newcomer? */
bool tn__operator_has_room(const struct tn__faults *faults, const struct tn__roster *roster);

/* The answer of a call. TN_ERROR_TIMEOUT also stands for a call that got none. */
void tn__operator_answered(struct tn__faults *faults, const struct tn__operator_call *call);

/* ---- operator_calls.c ------------------------------------------------------------------------ */

/* Each of these begins a call at a process that runs. False: too many calls are pending, or the
 * feature level has no such call. `is_strict`: it is a call of etcd's API, or one of that kind. */
bool tn__operator_order(struct tn__faults *faults, uint32_t process, enum tn__order_kind kind,
                        tn_node_id member, bool is_strict);
bool tn__operator_order_group(struct tn__faults *faults, uint32_t process, enum tn__order_kind kind,
                              uint32_t group, tn_member_set added, tn_member_set removed);
bool tn__operator_announce(struct tn__faults *faults, uint32_t process);

/* Read the answers, and abandon the calls that have waited too long. */
void tn__operator_end_calls(struct tn__faults *faults);
bool tn__operator_is_calling(const struct tn__faults *faults);

/* Write the names of these members with commas between them. */
void tn__operator_write_names(const struct tn__roster *roster, tn_member_set members, char *names);

/* ---- operator_orders.c ----------------------------------------------------------------------- */

void tn__operator_give_order(struct tn__faults *faults, uint32_t process);
/* Ask whether a member may stop. The script then replaces it. */
void tn__operator_run_script(struct tn__faults *faults, uint32_t process);
/* Is this group dissolved, and does the operator mean to found it anew? */
bool tn__operator_founds_anew(const struct tn__faults *faults, uint32_t group);
/* Order that for one group. False: there is none. */
bool tn__operator_found_anew(struct tn__faults *faults, uint32_t process);
/* One of these places, at random. -1: the set is empty. */
int32_t tn__operator_pick(struct tn__faults *faults, tn_member_set places);

/* ---- operator_remedies.c --------------------------------------------------------------------- */

/* Read the obstacles at a process. After the last order, apply a remedy when one is due. */
void tn__operator_remedy(struct tn__faults *faults, uint32_t process);
/* Apply one at once. False: no obstacle needs an operator. */
bool tn__operator_take_advice(struct tn__faults *faults, uint32_t process);
bool tn__operator_sees_no_obstacle(const struct tn__faults *faults, uint32_t process);

/* ---- operator_losses.c ----------------------------------------------------------------------- */

/* May this process lose its data, or get a fault that lasts? */
bool tn__operator_may_lose(const struct tn__faults *faults, uint32_t process);
/* Z5: does a MAY STOP of this process rest on all that has happened? */
bool tn__operator_is_informed(const struct tn__faults *faults, uint32_t process);
/* The places of this roster whose machines are lost, or were never set up. */
tn_member_set tn__operator_lost(const struct tn__faults *faults, const struct tn__roster *roster);

void tn__operator_destroy(struct tn__faults *faults, uint32_t process);
void tn__operator_stop(struct tn__faults *faults, uint32_t process);
void tn__operator_start(struct tn__faults *faults, uint32_t process);

/* ---- operator_recovery.c --------------------------------------------------------------------- */

/* After the healing: all machines but one are lost, and the operator gives no more orders. Returns
 * that one. TN_WORLD_NONE: none can survive, and nothing has happened. */
uint32_t tn__operator_lose_majority(struct tn__faults *faults);
/* Try to remove a lost voter. Does the refusal name `tenure recover`? */
bool tn__operator_is_told_to_recover(struct tn__faults *faults);
/* Recover the survivor. The polls then admit new members, until these vote. */
void tn__operator_recover(struct tn__faults *faults);
void tn__operator_poll_recovery(struct tn__faults *faults);
bool tn__operator_has_new_members(const struct tn__faults *faults);

/* ---- operator_programs.c --------------------------------------------------------------------- */

void tn__operator_run_program(struct tn__faults *faults, uint32_t process);
/* The members of a group that stay, as a process knows them. */
tn_member_set tn__operator_staying_in(const struct tn__faults *faults, uint32_t process,
                                      uint32_t group);
/* Has this process opened each group, and deleted what it has left? */
bool tn__operator_groups_rest(const struct tn__faults *faults, uint32_t process);

#endif
