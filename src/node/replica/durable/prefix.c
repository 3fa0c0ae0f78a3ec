/* See prefix.h. */
#include "node/replica/durable/prefix.h"

#include "common/base/assert.h"

struct tn__prefix tn__prefix_begin(uint64_t committed)
{
    return (struct tn__prefix){.committed = committed, .kept = committed};
}

bool tn__prefix_add(struct tn__prefix *prefix, uint64_t slot, struct tn_log_ballot ballot)
{
    tn_assert(slot > prefix->kept + prefix->dropped);
    bool follows_gap = slot > prefix->kept + 1; /* a dropped entry leaves a gap, too */
    bool follows_older =
        prefix->kept > prefix->committed && tn_log_ballot_compare(prefix->ballot, ballot) < 0;
    if (follows_gap || follows_older) {
        prefix->dropped += 1;
        return false;
    }
    prefix->kept = slot;
    prefix->ballot = ballot;
    return true;
}
