/* Why a membership change waits, or why it is refused. The planner finds the obstacle
 * (replica/members/planner.h). replica/members/obstacle_text.h has its reason and its remedy. */
#ifndef TN_BASE_OBSTACLE_H
#define TN_BASE_OBSTACLE_H

#include <stdbool.h>

#include <tenure/types.h>

#include "base/group_keys.h"

/* X(kind, its name in the API). The comments are about the obstacle's `member` and `group`. */
#define TN_OBSTACLE_TABLE(X)                                                                       \
    /* These end by themselves. */                                                                 \
    X(UNDER_WAY, "under_way")       /* a step is proposed, or is being stored */                   \
    X(READING, "reading")           /* this node has not executed the cluster log yet */           \
    X(LEASE_WAIT, "lease_wait")     /* the voters have changed a moment ago (J6) */                \
    X(RESTART_WAIT, "restart_wait") /* the member has just restarted (A4) */                       \
    X(UNCONFIRMED, "unconfirmed")   /* the member has not reported that it has the last step */    \
    X(CATCHING_UP, "catching_up")                                                                  \
    X(REPAIRING, "repairing") /* the member's log is being repaired (W3) */                        \
    X(TURN, "turn")           /* the change of that member comes first */                          \
    /* These need an operator. */                                                                  \
    X(NOT_CONNECTED, "not_connected")                                                              \
    X(DISK, "disk")           /* full, failed or hanging; or a promise is lost (V4) */             \
    X(ISOLATED, "isolated")   /* its long frames reach no majority (S4) */                         \
    X(LINK, "link")           /* no voter would reach a majority after the step */                 \
    X(CLOSED, "closed")       /* the member does not have the group open */                        \
    X(DELETED, "deleted")     /* the member has deleted the group, with its promise */             \
    X(SETTINGS, "settings")   /* G7 */                                                             \
    X(NO_QUORUM, "no_quorum") /* the member is one of the voters that are missing */               \
    X(THIRD_MEMBER, "third_member")                                                                \
    X(WITNESS_MAJORITY, "witness_majority") /* witnesses would be a majority (X2) */               \
    X(LAST_VOTER, "last_voter")                                                                    \
    X(OLD_LIST, "old_list") /* an old member list risks a split brain (G1) */                      \
    /* These are only reasons of refusals. */                                                      \
    X(ONLY_COPY, "only_copy")                                                                      \
    X(HAS_LEADER, "has_leader")         /* a group that works is not dissolved */                  \
    X(TOO_LATE, "too_late")             /* the member's vote has changed already */                \
    X(REPLACED, "replaced")             /* a new member has taken the member's name */             \
    X(LEAVES_CLUSTER, "leaves_cluster") /* the member leaves the whole cluster */                  \
    X(NOTHING_PENDING, "nothing_pending")

enum tn__obstacle_kind {
    TN_OBSTACLE_NONE = 0,
#define TN_OBSTACLE_ENUM(kind, name) TN_OBSTACLE_##kind,
    TN_OBSTACLE_TABLE(TN_OBSTACLE_ENUM)
#undef TN_OBSTACLE_ENUM
        TN_OBSTACLES_END
};

struct tn__obstacle {
    enum tn__obstacle_kind kind;
    uint32_t group;    /* the group's key; TN_NO_GROUP: the cluster itself */
    tn_node_id member; /* 0: no single member is the cause */
    /* Only for the words of NO_QUORUM. DISK: a repair of disks restores the quorum, and the
     * member's is one of them. DELETED: nothing restores it. Else NONE. */
    enum tn__obstacle_kind cause;
};

/* The remedy of NO_QUORUM with the cause DISK begins so. A node that is refused gets only the
 * words, and recognizes the cause by these. */
#define TN_OBSTACLE_FREE_SPACE "Free space on that disk, or repair it"

static inline bool tn__obstacle_needs_operator(enum tn__obstacle_kind kind)
{
    return kind >= TN_OBSTACLE_NOT_CONNECTED;
}

#endif
