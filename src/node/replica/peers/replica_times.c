/*
 * Chooses the lease durations that this node uses. paxos/lease/lease_times.h makes any choice safe.
 *
 * Q5  If a node is configured with a new lease duration, it continues to use the old one that it
 *     has saved on disk. When all members are connected and configured with the new duration, the
 *     node switches to the new duration and saves it.
 */
#include "paxos/lease/lease_intervals.h"
#include "paxos/lease/lease_stretch.h"
#include "paxos/lease/lease_times.h"
#include "node/replica/candidacy.h"

static bool stretches_another(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *other = &replica->groups[replica->order[i]];
        if (other != group && other->is_stretched) {
            return true;
        }
    }
    return false;
}

/* Q6. A longer lease must not keep a sick member in the lead. */
static bool may_stretch_lease(const void *context, uint32_t table, const char *name,
                              uint32_t name_bytes)
{
    const struct tn__replica *replica = context;
    const struct tn__replica_group *group = tn__replica_led_group(replica, table, name, name_bytes);
    return group != NULL && !tn__replica_has_better_leader(group);
}

void tn__replica_follow_stretch(struct tn__replica_group *group, const struct tn_notice *notice)
{
    const struct tn__replica *replica = group->replica;
    bool is_stretched = tn__lease_is_stretched(replica->lease, notice);
    if (is_stretched != group->is_stretched && replica->world.stretches != NULL &&
        !stretches_another(group)) {
        tn_time lease_ns = replica->lease_ns[group->table];
        replica->world.stretches(replica->world.context, group->id, lease_ns,
                                 is_stretched ? tn__lease_stretched_ns(lease_ns) : 0);
    }
    group->is_stretched = is_stretched;
}

void tn__replica_begin_times(struct tn__replica *replica)
{
    const tn_time *stored = replica->lease_ns;
    tn__lease_follow_round_trips(replica->lease, &replica->round_trips);
    tn__lease_name_times(replica->lease);
    tn__lease_allow_stretching(replica->lease, may_stretch_lease, replica);
    for (uint32_t i = 0; i < TN_TABLES_MAX; i++) {
        if (stored[i] != 0 && stored[i] != tn__lease_asked(replica->lease, i)->proposer_ns) {
            tn__lease_use_time(replica->lease, i, stored[i], replica->now);
            replica->pending_times |= 1U << i;
        }
    }
}

static bool do_all_request_time(const struct tn__replica *replica, uint32_t table, tn_time asked)
{
    const struct tn__frames_options *frames = &replica->frames.options;
    for (uint32_t i = 0; i < frames->members_count; i++) {
        if (frames->members[i] != 0 && i != frames->self &&
            (replica->levels.peers[i].known == 0 || replica->asked_ns[i][table] != asked)) {
            return false;
        }
    }
    return true;
}

void tn__replica_follow_times(struct tn__replica *replica)
{
    for (uint32_t left = replica->pending_times; left != 0; left &= left - 1) {
        uint32_t table = (uint32_t)__builtin_ctz(left);
        tn_time asked = tn__lease_asked(replica->lease, table)->proposer_ns;
        if (do_all_request_time(replica, table, asked)) {
            tn__lease_use_time(replica->lease, table, asked, replica->now);
            replica->lease_ns[table] = asked;
            replica->pending_times &= ~(1U << table);
            replica->world.lease_time(replica->world.context, table, asked);
        }
    }
}
