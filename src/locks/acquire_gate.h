/* Does this member take an acquire, or send its client to another member at once?
 *
 * Only a voter owns names. A client may wait at a member that will get its vote or its majority by
 * itself. A client that asks for an adoption has no time for that (H11). */
#ifndef TN_LOCKS_ACQUIRE_GATE_H
#define TN_LOCKS_ACQUIRE_GATE_H

#include "base/roster.h"

struct tn__acquire_gate {
    const struct tn__roster *roster;
    uint32_t self;           /* this member's index in the roster */
    tn_member_set connected; /* it includes this member; read only for an adoption */
    bool has_left;
};

enum tn__acquire_admission {
    TN_ACQUIRE_ADMITTED,
    TN_ACQUIRE_HAS_LEFT,
    TN_ACQUIRE_NO_VOTE,
    /* Only for an adoption. */
    TN_ACQUIRE_NO_MAJORITY,
    TN_ACQUIRE_NO_VOTE_YET,
};

enum tn__acquire_admission tn__acquire_gate_decide(const struct tn__acquire_gate *gate,
                                                   bool adopts);

#endif
