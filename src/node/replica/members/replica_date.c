/* See replica_date.h.
 *
 * The start floor is not stored in the roster, where one wrong clock would stay for ever. The rule
 * of the majority (F5) has these results for a single member:
 *   - If its clock is far in the future, or it comes months late, it follows the others.
 *   - Without a valid date, its floors are 0, and it follows any counter up to the floor of 2074.
 *   - If it runs 0.10.0, its start floor is 0, and it follows the others' counters.
 *   - If its date is valid but more than 52 days behind, it follows a skip when it is connected to
 *     a majority that has made it.
 *   - If it joins later, or has a directory of 0.9.0 or older, it has no founding floor. So a
 *     cluster with small tokens does not move. */
#include "node/replica/members/replica_date.h"

#include "common/base/numbers.h"
#include "common/node_base/date_floor.h"
#include "node/replica/peers/replica_links.h"
#include "paxos/disk/recovery_ceiling.h"
#include "paxos/lease/lease_voters.h"
#include "paxos/lease/quorum.h"

/* The highest of `floors`, which are indexed by place, that a majority of the voters has reached.
 * A member that is not connected may have restarted or left since, so its floor does not count. */
static uint64_t floor_of_majority(const struct tn__replica *replica, const uint64_t *floors)
{
    const struct tn__roster *roster = &replica->members.roster;
    tn_member_set voters = tn__roster_voters(roster);
    tn_member_set present =
        tn__replica_connected_peers(replica) | tn__member_bit(tn__replica_self(replica));
    uint64_t highest = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        tn_member_set reached = 0;
        for (uint32_t j = 0; j < roster->count; j++) {
            reached |= floors[j] >= floors[i] ? tn__member_bit(j) : 0;
        }
        if (tn__quorum_reached(reached & present & voters, voters)) {
            highest = tn__larger(highest, floors[i]);
        }
    }
    return highest;
}

static void apply_date_floors(struct tn__replica *replica, bool with_starts)
{
    const struct tn__replica_members *members = &replica->members;
    if (members->date_ns == 0) {
        return;
    }
    uint64_t today = tn__date_floor(members->date_ns + (replica->now - members->date_at));
    const struct tn__date_floors floors = {
        .founding =
            members->roster.version == 1 ? floor_of_majority(replica, members->founding_floors) : 0,
        .start = with_starts ? floor_of_majority(replica, members->start_floors) : 0,
        .today = today != 0 ? today : TN_DATE_FLOOR_MAX,
    };
    tn__lease_follow_date(replica->lease, &floors);
}

uint64_t tn__replica_start_floor(const struct tn__replica *replica)
{
    return tn__date_floor(replica->members.date_ns);
}

void tn__replica_begin_date(struct tn__replica *replica, tn_time now)
{
    struct tn__replica_members *members = &replica->members;
    const struct tn__roster *roster = &members->roster;
    uint32_t self = tn__replica_self(replica);
    members->date_at = now;
    members->founding_floors[self] =
        tn__stored_date_floor(roster->version, roster->ceiling, roster->ids[self]);
    members->start_floors[self] = tn__replica_start_floor(replica);
    apply_date_floors(replica, true);
}

/* A sole voter may have started among several, with a wrong clock that no majority has followed. */
void tn__replica_follow_date(struct tn__replica *replica, uint32_t member,
                             const struct tn__program *program)
{
    struct tn__replica_members *members = &replica->members;
    members->founding_floors[member] = program->founding_floor;
    members->start_floors[member] = program->start_floor;
    apply_date_floors(replica, tn__members_in(tn__roster_voters(&members->roster)) > 1);
}
