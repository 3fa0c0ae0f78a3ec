/* See replica_date.h. */
#include "node/replica/members/replica_date.h"

#include "common/base/numbers.h"
#include "common/node_base/date_floor.h"
#include "paxos/disk/recovery_ceiling.h"
#include "paxos/lease/lease_voters.h"
#include "paxos/lease/quorum.h"

/* The highest of `floors`, which are indexed by place, that a majority of `voters` has reached. */
static uint64_t floor_of_majority(const uint64_t *floors, uint32_t count, tn_member_set voters)
{
    uint64_t highest = 0;
    for (uint32_t i = 0; i < count; i++) {
        tn_member_set reached = 0;
        for (uint32_t j = 0; j < count; j++) {
            reached |= floors[j] >= floors[i] ? tn__member_bit(j) : 0;
        }
        if (tn__quorum_reached(reached & voters, voters)) {
            highest = tn__larger(highest, floors[i]);
        }
    }
    return highest;
}

void tn__replica_follow_date(struct tn__replica *replica)
{
    struct tn__replica_members *members = &replica->members;
    const struct tn__roster *roster = &members->roster;
    uint64_t first = 0;
    if (members->date_ns == 0) {
        return;
    }
    if (roster->version == 1) {
        uint32_t self = tn__replica_self(replica);
        members->date_floors[self] =
            tn__stored_date_floor(roster->version, roster->ceiling, roster->ids[self]);
        first = floor_of_majority(members->date_floors, roster->count, roster->voters);
    }
    uint64_t today = tn__date_floor(members->date_ns + (replica->now - members->date_at));
    tn__lease_follow_date(replica->lease, first, today != 0 ? today : TN_DATE_FLOOR_MAX);
}
