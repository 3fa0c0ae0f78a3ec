/* The rules of the next change; the header has the theory. */
#include "paxos/lease/voter_change.h"

#include "common/base/assert.h"
#include "paxos/lease/quorum.h"

void tn__voter_change_begin(struct tn__voter_change *change, const struct tn__voters *record)
{
    tn_assert(record->version > change->newest.version && record->voters != 0);
    *change = (struct tn__voter_change){.newest = *record};
}

static bool has_majority(const struct tn__voter_change *change)
{
    return tn__quorum_reached(change->reported, change->newest.voters); /* J6 */
}

void tn__voter_change_report(struct tn__voter_change *change, uint32_t member,
                             const struct tn__voter_report *report, tn_time now)
{
    tn_member_set bit = tn__member_bit(member);
    if (report->version != change->newest.version || (change->newest.voters & bit) == 0 ||
        has_majority(change)) {
        return;
    }
    change->reported |= bit;
    change->ceiling = report->ceiling > change->ceiling ? report->ceiling : change->ceiling;
    change->last_report = now;
}

bool tn__voter_change_propose(const struct tn__voter_change *change, tn_member_set voters,
                              tn_time restart_wait, tn_time now, struct tn__voters *record)
{
    tn_member_set changed = voters ^ change->newest.voters;
    if (voters == 0 || tn__members_in(changed) != 1) {
        return false; /* J1: one voter at a time, and never the last one */
    }
    *record = (struct tn__voters){.version = change->newest.version + 1, .voters = voters};
    if (change->newest.version == 1) {
        return true; /* J6: version 1 has no predecessor */
    }
    record->ceiling = change->ceiling;
    return has_majority(change) && now >= change->last_report + restart_wait;
}

void tn__voter_change_check(const struct tn__voter_change *change)
{
    tn_assert((change->reported & ~change->newest.voters) == 0);          /* 1 */
    tn_assert(change->newest.version != 0 || change->newest.voters == 0); /* 2 */
}
