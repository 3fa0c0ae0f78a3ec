/* G12: a group begins anew from one state, in a running cluster (docs/internals/members.md,
 * "Refounding a group"). This file has what the operator's tool and the source decide.
 *
 *   the tool:    asks each member for its status --> picks the source and the members
 *                --> a restore: has the source store the backup (first_state.h) --> the request
 *   the source:  CHECK --> END the key --> CONFIRM --> STORE its own state --> FOUND the next key
 *   each member: leaves the former key (retirement.h), and the planner gives it its vote
 *
 * The source keeps no step of its own. Each attempt finds the next one from the cluster log, and
 * from what the member has gathered since its start.
 *
 * Pure. */
#ifndef TN_REPLICA_REFOUNDING_H
#define TN_REPLICA_REFOUNDING_H

#include "node/replica/durable/epoch.h"
#include "node/replica/members/group_table.h"
#include "node/replica/members/placement_list.h"

/* The id of a first state is never 0. That of a backup is odd, and follows from its SHA-256. */
static inline bool tn__state_id_is_of_backup(uint32_t id)
{
    return id % 2 != 0;
}

/* What a member has of a group: its name in the API, and what that means for a recovery. */
#define TN_COPY_TABLE(X)                                                                           \
    X(WHOLE, "whole", "has a whole copy")                                                          \
    X(NONE, "none", "has no state of the group")                                                   \
    X(WITNESS, "witness", "is a witness, and has no state")                                        \
    X(CLOSED, "closed", "has the group closed: have its program open it")                          \
    X(CANNOT_SAVE, "cannot_save", "has a state machine without data_bytes, save() or pin_files()") \
    X(DIFFERS, "differs", "has a copy that differs from those of the other members")               \
    X(DAMAGED, "damaged", "has a damaged log")                                                     \
    X(HALTED, "halted", "cannot execute its log")

enum tn__copy_kind {
#define TN_COPY_KIND(constant, name, meaning) TN_COPY_##constant,
    TN_COPY_TABLE(TN_COPY_KIND)
#undef TN_COPY_KIND
        TN_COPY_KINDS_END,
};

const char *tn__copy_name(enum tn__copy_kind kind);
const char *tn__copy_meaning(enum tn__copy_kind kind);

struct tn__group_copy {
    enum tn__copy_kind kind;
    uint64_t committed; /* its commit index */
    uint64_t kept;      /* the last slot of its prefix (prefix.h) */
};

/* What one member knows of the newest key of a group. */
struct tn__refounding_status {
    struct tn__placement placement; /* resolved */
    struct tn__founding founding;
    tn_member_set members;   /* those of the placement, or those before it was dissolved */
    tn_member_set connected; /* the member itself included */
    bool has_quorum;
    bool is_settled;
    bool is_finished; /* the group is settled, or all its members were voters at an earlier time */
    bool may_be_free;
    bool has_lost_member; /* one of the former members has left the cluster since the key's end */
    bool can_vote;        /* the member could be the only voter of the next key */
    struct tn__group_copy copy;
    struct tn__used_slots used;
};

/* ---- The tool -------------------------------------------------------------------------------- */

/* The index of the default source of a recovery: the highest commit index, then the longest prefix.
 * -1: no copy is whole. */
int32_t tn__refounding_pick_source(const struct tn__group_copy *copies, uint32_t count);

/* Has an earlier command founded the newest key, so that this one must not found another? It then
 * waits for the members, or fails if the repair `is_finished`. `state_id` is that of the backup; 0:
 * the command is a recovery. */
bool tn__refounding_is_repeated(const struct tn__refounding_status *status, uint32_t state_id);

/* ---- The source ------------------------------------------------------------------------------ */

/* Why a request is refused, or waits. */
enum tn__refounding_hindrance {
    TN_HINDRANCE_NONE = 0,
    TN_HINDRANCE_OTHER_KEY,   /* the group was founded again since the operator has looked */
    TN_HINDRANCE_HAS_QUORUM,  /* G12.quorum */
    TN_HINDRANCE_COPY,        /* the source's copy can't be used */
    TN_HINDRANCE_CANNOT_VOTE, /* the source can't be the only voter */
    TN_HINDRANCE_NOT_STORED,  /* the source lacks the backup */
    TN_HINDRANCE_NOT_GONE,    /* G12.free */
    TN_HINDRANCE_REMOVED,     /* G12.free: a member can no longer confirm, or be named as gone */
    TN_HINDRANCE_AWAITED,     /* G12.held, for a change, or a founding without a state */
    TN_HINDRANCE_UNCONFIRMED, /* G12.over */
    TN_HINDRANCE_STORING,
    TN_HINDRANCE_NO_EPOCH, /* G12.slots */
};

struct tn__refounding_request {
    uint32_t key;          /* that is to end */
    uint32_t state_id;     /* of a backup; 0: the source's own state */
    uint32_t source;       /* its place */
    tn_member_set members; /* of the new group */
    tn_member_set gone;
    /* What the source has gathered (group_table.h). */
    uint8_t stored_mode;
    uint32_t stored_id;
    uint64_t stored_slot; /* 0 below TN_FEATURE_EPOCHS */
    tn_member_set confirmed;
};

enum tn__refounding_step_kind {
    TN_REFOUNDING_DONE = 0, /* with `error` */
    TN_REFOUNDING_PROPOSE,  /* `value` */
    TN_REFOUNDING_CONFIRM,  /* ask the members to confirm the end */
    TN_REFOUNDING_STORE,    /* the source's own state */
};

struct tn__refounding_step {
    enum tn__refounding_step_kind kind;
    enum tn__refounding_hindrance hindrance;
    int error;
    struct tn__placement_value value;
};

/* Errors: those of tn__placement_found(); TN_ERROR_FULL (no key is left); TN_ERROR_CONFLICT, with a
 * hindrance. */
struct tn__refounding_step tn__refounding_next(const struct tn__refounding_request *request,
                                               const struct tn__refounding_status *status,
                                               const struct tn__roster *roster);

#endif
