/* Changes of the roster, and the state machine of the cluster log, which decides them. planner.h
 * chooses the changes.
 *
 * The cluster log is a replicated log that each node with a data directory may have. It needs no
 * lease, because it decides who votes on leases. Its values are whole rosters
 * (common/node_base/roster.h):
 *
 *   newest roster --> the planner makes the next one  --> cluster log --> executed at each member
 *                                                             |
 *                                     void, if another change was decided first
 *
 * So a change is always made from the roster that it changes, and of two changes at once only one
 * counts.
 *
 * The cluster log also decides which members found a group (G5). A value can name new groups. Those
 * of the newest roster at that place of the log are the first members of these groups.
 *
 * The life of a member:
 *
 *                          it has what the         its turn has come
 *   admitted --> learner ---voters have---> ready -------------------> voter
 *                   |                                                    |
 *                   +------------- asked to leave ----------> leaving <--+
 *                                                                |  first another roster takes its
 *                                                                v  vote, if it has one
 *                                                              gone
 *
 * A ready learner that is *held* waits for an operator's promotion. One that is *wanted* also votes
 * as the second voter, and stays wanted until each group has its vote. So the roster shows when a
 * promotion is over, as it does of a removal.
 *
 * A place can get another member when its former one is gone. Then a group whose log is behind may
 * still have a configuration with the former member in this place. tn__members_means() tells the
 * two apart (E12). */
#ifndef TN_REPLICA_MEMBERSHIP_H
#define TN_REPLICA_MEMBERSHIP_H

#include <stdatomic.h>

#include <tenure/lease.h>
#include <tenure/log.h>
#include <tenure/state_machine.h>

#include "common/base/assert.h"
#include "common/base/buffer.h"
#include "common/node_base/member_change.h"
#include "common/node_base/roster.h"
#include "node/replica/members/group_table.h"
#include "node/replica/members/old_lists.h"
#include "node/replica/members/placement_list.h"

/* ---- Rules ----------------------------------------------------------------------------------- */

/* A node that asks to become a member. */
struct tn__newcomer {
    const char *name;
    const char *address;
    const uint8_t *disk_id; /* 16 bytes: its directory, by which it is known when it asks again */
    bool follows;           /* it never votes */
    bool is_witness;
    bool must_wait; /* it may not join yet, but is to learn of any other obstacle */
    const char *client_url; /* NULL: none */
    struct tn__listed list; /* that its start has named */
};

/* Which members a node can see. */
struct tn__members_view {
    tn_member_set connected; /* the node itself included */
    tn_member_set lost;      /* not connected for TN_MEMBER_LOST_NS */
    uint32_t places;         /* that members can have: up to TN_MEMBERS_MAX */
    const struct tn__listed *lists; /* by place (old_lists.h); NULL: none counts */
};

/* After so long without a connection a member may be replaced from another address. */
#define TN_MEMBER_LOST_NS (600 * TN_SECOND)

/* Each function below makes the roster `to` that follows `from`. On an error `to` is undefined. */

/* Admit a newcomer. If it is a member already, `to` has the version of `from`. If its name belongs
 * to a member that is lost, that one leaves. Errors: TN_ERROR_HELD (the name is in use),
 * TN_ERROR_FULL (no place or no id is free), TN_ERROR_INVALID (no valid name or address),
 * TN_ERROR_CONFLICT (with it a list of members would be outvoted), TN_ERROR_LAST_VOTER (witnesses
 * would be a majority), TN_ERROR_WRONG_MEMBER (a connected member has its address). */
int tn__members_admit(const struct tn__roster *from, const struct tn__newcomer *newcomer,
                      const struct tn__members_view *view, struct tn__roster *to);

/* Admit a member that has not started, under a `disk_id` that no directory has. The node of its
 * name and address replaces it later. If a member has both, `to` has the version of `from`. Errors:
 * TN_ERROR_HELD (another member has one of the two), those of tn__members_admit(). */
int tn__members_announce(const struct tn__roster *from, const struct tn__newcomer *newcomer,
                         const struct tn__members_view *view, struct tn__roster *to);

/* The member in this place has another address. */
void tn__members_move(const struct tn__roster *from, uint32_t place, const char *address,
                      struct tn__roster *to);

/* Clients reach the member in this place at this URL. False: that changes nothing. */
bool tn__members_publish(const struct tn__roster *from, uint32_t place, const char *url,
                         struct tn__roster *to);

/* These two change `roster` itself, and leave its version to the caller. The member in `place` has
 * no vote, and is needed no more. */
void tn__members_mark_leaving(struct tn__roster *roster, tn_member_set members);
void tn__members_dismiss(struct tn__roster *roster, uint32_t place);

/* C9: the place of the member that gets the locks of the one in place `self`. `open`: the members
 * that are connected, and that clients can reach. -1: there is none. */
int32_t tn__members_successor(const struct tn__roster *roster, uint32_t self, tn_member_set open);

/* Was the member in this place added in order to vote, and does not vote yet in a group with these
 * voters? Not a founder, a follower or a learner that is to stay one. Nor a second member that
 * nobody has asked to vote: it waits for a third one. */
bool tn__members_awaits_vote(const struct tn__roster *roster, uint32_t place,
                             enum tn__calling calling, const struct tn_log_status *group);

/* E12: is the member in this place the one that a configuration of this version means by it? */
static inline bool tn__members_means(const struct tn__roster *roster, uint32_t place,
                                     uint32_t version)
{
    tn_assert(place < TN_MEMBERS_MAX);
    return roster->since[place] <= version;
}

/* Those of `members` that are still there, and that a configuration of this version means. */
tn_member_set tn__members_meant(const struct tn__roster *roster, tn_member_set members,
                                uint32_t version);

/* G2: do these members govern a group whose newest configuration is this one? */
bool tn__members_govern(const struct tn__roster *roster, const struct tn_log_configuration *newest);

/* The voters on the first slots of a group's log.
 *
 * FOUNDERS: the founders of the cluster. The cluster log begins with them, and decides the voters
 * of the other groups. After a recovery (G4), groups that are older than it begin with the one
 * member that went on.
 * NAMED: the members that the cluster log names. Until then the group has no voters (G5). */
enum tn__first_members {
    TN_FIRST_FOUNDERS = 1,
    TN_FIRST_NAMED,
};

/* The members of a group's log when it begins. log->self is set already. */
void tn__members_begin_log(const struct tn__roster *roster, enum tn__first_members first,
                           struct tn_log_options *log);

/* The members of a lease machine when it begins: those of version 1. It must hear of the newest
 * version before its first event (J7). */
void tn__members_begin_leases(const struct tn__roster *roster, uint32_t self,
                              struct tn_lease_options *lease);

/* G4: a majority is lost for good, and the member in this place goes on alone, as a new cluster.
 * `ceiling` is above every ballot that it may have seen. What the lost members had decided counts
 * no more. */
void tn__members_recover(const struct tn__roster *from, uint32_t place, uint64_t ceiling,
                         const uint8_t cluster_id[16], struct tn__roster *to);

/* ---- The state machine of the cluster log ----------------------------------------------------
 *
 * A value is a roster, or a list of new groups and who founds them: 2 bytes zero, the number of
 * groups 2, the version of the newest roster 4, its voters 4, its learners 4, the key of each group
 * 4 (little-endian). From feature level 3 on, the window 2 and the mode 2 of these groups follow
 * (G7). A roster never begins with zeros.
 *
 * Or it is a feature level (levels.h): 2 bytes zero, 2 bytes 0xff, the version of the roster whose
 * members know the level 4, the level 4. It is void if a newer roster was decided before it (U3).
 *
 * Or it is a placement with a roster (placement_list.h).
 *
 * Each member executes this log from slot 1, though its own members may begin with a recovery
 * (G4). So a founding names its members. It is void if a newer roster was decided before it.
 *
 * The executor's thread executes. It leaves the newest roster and all decisions about groups for
 * the loop:
 *   executor: news --exchange--> the block with the new roster; an older one is freed
 *             decisions --compare and swap--> the new block, which points to the older ones
 *   loop:     each --exchange--> NULL; it takes the blocks and frees them */

#define TN_CLUSTER_MACHINE 1U
#define TN_CLUSTER_GROUPS_MAX 256U /* in one value */

#define TN_LEVEL_VALUE_BYTES 12U

struct tn__checkpoint_place;

struct tn__cluster_log {
    uint32_t version;         /* of the newest roster that this node knew or has executed */
    _Atomic uint32_t decided; /* of the newest roster in the log, also of before a recovery */
    uint32_t known;           /* the highest feature level that this program knows */
    _Atomic uint32_t level;   /* the highest that was decided since the loop has looked; 0: none */
    const struct tn__memory *memory;
    const struct tn__checkpoint_place *place; /* G12: for marks; that of the log's executor */
    _Atomic(struct tn__roster *) news;
    _Atomic(struct tn__group_decision *) decisions; /* the newest first */
};

/* `memory` is the caller's, and allows any thread. `roster`: any version of this cluster. */
void tn__cluster_log_init(struct tn__cluster_log *cluster_log, const struct tn__memory *memory,
                          const struct tn__roster *roster, uint32_t known);
void tn__cluster_log_free(struct tn__cluster_log *cluster_log);

struct tn_state_machine tn__cluster_log_machine(struct tn__cluster_log *cluster_log);

/* Take the newest roster that was executed since the last call. False: there is none. */
bool tn__cluster_log_take(struct tn__cluster_log *cluster_log, struct tn__roster *roster);

/* The same of the feature level. 0: there is none. */
uint32_t tn__cluster_log_take_level(struct tn__cluster_log *cluster_log);

/* Write the value that raises the feature level, for the roster of this version. */
void tn__level_value_write(uint8_t bytes[TN_LEVEL_VALUE_BYTES], uint32_t level, uint32_t version);

/* Write the value that has the members of `roster` found these groups, at most TN_ROSTER_BYTES_MAX.
 * Returns its length. */
uint32_t tn__founding_write(uint8_t *bytes, const struct tn__roster *roster, const uint32_t *groups,
                            uint32_t count);

/* G7: append the window and the mode of the groups to such a value. Returns its new length. */
uint32_t tn__founding_add_settings(uint8_t *bytes, uint32_t length, uint32_t window_slots,
                                   uint32_t mode);

/* Take the decisions since the last call, and apply them to *table. *taken gets them, the oldest
 * first, and the caller frees them. False: there is no memory, and none is taken. */
bool tn__cluster_log_take_decisions(struct tn__cluster_log *cluster_log,
                                    struct tn__group_table **table,
                                    struct tn__group_decision **taken);

void tn__decisions_free(struct tn__group_decision *list, const struct tn__memory *memory);

#endif
