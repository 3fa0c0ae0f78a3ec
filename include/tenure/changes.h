/* What a membership change waits for, and how to cancel it (troubleshooting.md, "Obstacles").
 * node.h changes the members of the cluster, and group_members.h those of a group.
 *
 * `why` (may be NULL) gets a text with the reason of an error, and what to do. */
#ifndef TENURE_CHANGES_H
#define TENURE_CHANGES_H

#include <tenure/group_members.h>
#include <tenure/node.h>

#ifdef __cplusplus
extern "C" {
#endif

#define TN_OBSTACLE_NAME_BYTES_MAX 23

/* What a change waits for, as one node sees it. */
struct tn_obstacle {
    /* Such as "not_connected". "": nothing waits, and all texts are empty. Later versions may have
     * further names. */
    char name[TN_OBSTACLE_NAME_BYTES_MAX + 1];
    int32_t group;           /* the id of the group that waits; -1: the obstacle is in no group */
    uint32_t needs_operator; /* 0: the wait ends by itself */
    /* The member that the change waits for; "": none. It is often not the member that is being
     * added or removed. */
    char member[TN_MEMBER_NAME_BYTES_MAX + 1];
    char reason[TN_WHY_BYTES_MAX + 1]; /* for people: "c is not connected" */
    char remedy[TN_WHY_BYTES_MAX + 1];
};

/* Get what the addition, promotion or removal of this member waits for [any]. Errors:
 * TN_ERROR_NOT_FOUND (no such member); TN_ERROR_INVALID; TN_ERROR_BUSY; TN_ERROR_CLOSED. */
TN_EXPORT int tn_node_member_obstacle(struct tn_node *node, const char *name,
                                      struct tn_obstacle *obstacle);

/* Get why a group is not settled [any]: what its change waits for, or "no_quorum". It waits and
 * fails as tn_node_group_members(). Further error: TN_ERROR_REMOVED (this node has left). */
TN_EXPORT int tn_node_group_obstacle(struct tn_node *node, uint32_t id,
                                     struct tn_obstacle *obstacle);

/* tn_node_member_add() and tn_node_member_remove(), with the reason of an error. */
TN_EXPORT int tn_node_member_add_why(struct tn_node *node, const char *name,
                                     const char *peer_address, tn_time timeout_ns, char *why,
                                     size_t why_size);
TN_EXPORT int tn_node_member_remove_why(struct tn_node *node, const char *name, uint32_t version,
                                        tn_time timeout_ns, char *why, size_t why_size);

/* The two functions below are [not callback]. They return when the cluster has decided, and wait up
 * to `timeout_ns` for that; 0 means 10 s. A caller that waits for the cancelled change gets
 * TN_ERROR_CONFLICT. Their errors:
 *
 *   TN_ERROR_CONFLICT   no change is pending, or it is too late
 *   TN_ERROR_TIMEOUT    it may still happen: look at the members
 *   TN_ERROR_NOT_FOUND, TN_ERROR_NO_QUORUM, and the others of the functions that begin a change */

/* Cancel the pending change of a member. A member that is leaving stays, if it still votes and no
 * new member has its name. It also stays in each group in which it still votes. A learner that
 * waits for its vote is removed. */
TN_EXPORT int tn_node_member_cancel(struct tn_node *node, const char *name, tn_time timeout_ns,
                                    char *why, size_t why_size);

/* Cancel the pending change of a group. The removed members stay, and the added ones that do not
 * vote yet leave. It is too late while a removed member has lost its vote but is still in the
 * group. */
TN_EXPORT int tn_node_group_cancel(struct tn_node *node, uint32_t id, tn_time timeout_ns, char *why,
                                   size_t why_size);

struct tn_group;

/* A ready-made `on_members` for struct tn_group_options. It calls sem_post() on their `data`,
 * a sem_t that must live until the group is closed. Your thread waits for the semaphore, then calls
 * tn_node_group_members(). It is for languages such as Python, in which a callback would block the
 * loop until the interpreter is free. */
TN_EXPORT void tn_group_members_post(struct tn_group *group, const struct tn_group_members *members,
                                     void *semaphore);

#ifdef __cplusplus
}
#endif

#endif
