/* See acquire_gate.h. */
#include "locks/acquire_gate.h"

#include "lease/quorum.h"

enum tn__acquire_admission tn__acquire_gate_decide(const struct tn__acquire_gate *gate, bool adopts)
{
    if (gate->has_left) {
        return TN_ACQUIRE_HAS_LEFT;
    }
    tn_member_set self = tn__member_bit(gate->self);
    tn_member_set voters = tn__roster_voters(gate->roster);
    if (((gate->roster->followers | gate->roster->held) & self) != 0) {
        return TN_ACQUIRE_NO_VOTE;
    }
    if (adopts && !tn__quorum_reached(gate->connected & voters, voters)) {
        return TN_ACQUIRE_NO_MAJORITY;
    }
    return adopts && (voters & self) == 0 ? TN_ACQUIRE_NO_VOTE_YET : TN_ACQUIRE_ADMITTED;
}
