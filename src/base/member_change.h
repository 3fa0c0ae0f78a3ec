/*
 * A change of the members that an operator or a program waits for. The replica proposes it again
 * until it is decided or its deadline has come (replica/replica_changes.c).
 *
 *   PENDING --> DECIDED --> DONE      a removed member is gone, a promoted one votes (G6)
 *      '-----------'------> FAILED
 *
 * The caller owns the struct. It must stay in place until it is DONE, FAILED or cancelled.
 */
#ifndef TN_BASE_MEMBER_CHANGE_H
#define TN_BASE_MEMBER_CHANGE_H

#include <stdbool.h>

#include <tenure/types.h>

/* What a learner is to become. */
enum tn__calling {
    TN_CALLING_OWN = 0, /* it has joined by itself: a voter, but the second one only with a third */
    TN_CALLING_VOTER,   /* an operator has added it: it is wanted */
    TN_CALLING_LEARNER, /* an operator has added it as a learner: it is held */
    TN_CALLING_UNKNOWN, /* not known yet, so it is not ready */
};

enum tn__order_kind { TN_ORDER_REMOVE = 1, TN_ORDER_PROMOTE, TN_ORDER_MOVE };

/* A change that is answered when it is over (G6). */
struct tn__members_order {
    enum tn__order_kind kind;
    tn_node_id member;
    const char *address;  /* MOVE */
    uint32_t proposed_in; /* the version from which it was last proposed; 0 at the first question */
};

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
    void (*report)(struct tn__member_change *change, tn_time now);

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
