/*
 * A change of the members that an operator or a program waits for. The replica proposes it again
 * until it is decided or its deadline has come (replica_changes.c).
 *
 *   PENDING --> DECIDED --> DONE      a removed member is gone, a promoted one votes (G6)
 *      '-----------'------> FAILED
 *
 * The caller owns the struct. It must stay in place until it is DONE, FAILED or cancelled.
 */
#ifndef TN_REPLICA_MEMBER_CHANGE_H
#define TN_REPLICA_MEMBER_CHANGE_H

#include "replica/membership.h"

enum tn__change_state {
    TN_CHANGE_NONE = 0, /* not begun, or cancelled */
    TN_CHANGE_PENDING,
    TN_CHANGE_DECIDED, /* the member is leaving. This state has no deadline */
    TN_CHANGE_DONE,
    TN_CHANGE_FAILED,
};

struct tn__member_change {
    struct tn__members_order order;
    /* G6, as etcd's calls need it: it is refused unless it is the next change, and is PENDING until
     * it is DONE. Needs TN_FEATURE_MEMBER_ORDERS. Without this, the order must be a removal. */
    bool is_strict;
    uint32_t version; /* not strict: it is refused if the roster has another one; 0: any */
    tn_time deadline;
    /* `state` has changed since the change was begun. This may begin and cancel changes. */
    void (*report)(struct tn__member_change *change);

    /* The replica's. */
    enum tn__change_state state;
    enum tn__change_state reported;
    /* FAILED: TN_ERROR_TIMEOUT (it may still happen), TN_ERROR_REMOVED (this node has left),
     * TN_ERROR_CLOSED, or a refusal of tn__replica_obey() or tn__replica_remove_member(). */
    int error;
    struct tn__member_change *next;
};

struct tn__member_changes {
    struct tn__member_change *first; /* those that are not over, or not reported yet */
    int end; /* TN_ERROR_REMOVED or TN_ERROR_CLOSED: the world has ended all changes; else 0 */
};

#endif
