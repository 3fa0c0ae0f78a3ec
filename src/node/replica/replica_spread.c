/* See replica_spread.h. */
#include "node/replica/replica_spread.h"

#include "paxos/lease/lease_times.h"
#include "node/replica/candidacy.h"
#include "node/replica/peers/replica_status.h"

static bool is_spreading(const struct tn__replica_group *group)
{
    return group->spreads_leaders && group->executor != NULL;
}

bool tn__replica_prefers(const struct tn__replica_group *group, tn_node_id id)
{
    if (!is_spreading(group)) {
        return false;
    }
    const struct tn__roster *roster = &group->replica->members.roster;
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    int32_t place = tn__spread_preferred(roster, status.voters, status.configuration,
                                         group->id & TN_GROUP_ID_MAX);
    return place >= 0 && roster->ids[place] == id && (roster->leaving >> place & 1U) == 0;
}

bool tn__replica_favours(struct tn__replica_group *group, uint32_t member, bool is_tie)
{
    struct tn__replica *replica = group->replica;
    if (!is_spreading(group)) {
        return !is_tie;
    }
    /* Until it has executed its leader record, a leader may lack slots and changes of voters. */
    if (group->token == 0 || tn__executor_version(group->executor, group->token) == 0 ||
        (is_tie && !tn__replica_prefers(group, replica->frames.options.members[member])) ||
        !tn__replica_can_peer_vote(group, member)) {
        return false;
    }
    bool has_caught_up =
        tn__spread_ask(&group->spread, member, tn__executor_executed(group->executor), replica->now,
                       replica->lease_ns[group->table]);
    tn__replica_look(replica, group, group->spread.check_at);
    return has_caught_up;
}

tn_time tn__replica_check_spread(struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    struct tn__spread *spread = &group->spread;
    if (spread->check_at != 0 && group->token == 0) {
        *spread = (struct tn__spread){0};
    }
    if (spread->check_at != 0 && spread->check_at <= replica->now) {
        const struct tn_lease_table_options *times =
            tn__lease_used(replica->lease, (uint32_t)group->table);
        tn__replica_query_status(
            group, tn__spread_check(spread, tn__executor_executed(group->executor), replica->now,
                                    times->proposer_ns, times->acceptor_ns));
    }
    return spread->check_at != 0 ? spread->check_at : TN_TIME_NEVER;
}
