/* See replica_copies.h. */
#include "replica/members/replica_copies.h"

#include "lease/quorum.h"
#include "replica/members/replica_placements.h"
#include "replica/members/replica_seen.h"
#include "replica/peers/replica_health.h"

static bool has_state(const struct tn__replica_group *group, const struct tn_log_status *status,
                      uint32_t member)
{
    const struct tn__replica *replica = group->replica;
    if (member == replica->frames.options.self) {
        tn_member_set unheard;
        return status->state != TN_LOG_STATE_DAMAGED && status->state != TN_LOG_STATE_STOPPED &&
               status->state != TN_LOG_STATE_BEHIND &&
               tn__log_witnesses_ahead(group->log, &unheard) == 0;
    }
    uint32_t lacks = tn__troubles_with(TN_EFFECT_NO_COPY);
    return (replica->frames.connected[TN_CHANNEL_CONTROL] >> member & 1U) != 0 &&
           (tn__replica_troubles(replica, member) & lacks) == 0;
}

/* The members to which this one has no connection, but a connected one has. */
static tn_member_set find_cut_off(const struct tn__replica *replica, tn_member_set connected)
{
    const struct tn__health *health = &replica->health;
    tn_member_set reached = 0;
    for (tn_member_set left = health->have_reported & connected; left != 0; left &= left - 1) {
        reached |= tn__replica_reached_by(replica, (uint32_t)__builtin_ctz(left));
    }
    return reached & ~connected;
}

static struct tn__copies count_copies(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__roster *roster = &replica->members.roster;
    tn_member_set connected = tn__replica_view(replica).connected;
    tn_member_set stored = group->executor->positions.holders;
    struct tn__copies copies = {.group = group->id};
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    if (group->placement.version != 0 && !tn__replica_has_recent_voters(group, &status)) {
        status.voters = group->placement.voters; /* this member still reads former ones */
        status.learners = 0;
    }
    tn_member_set full =
        (status.voters | status.learners) & tn__roster_members(roster) & ~roster->witnesses;
    int32_t leader = tn__roster_find(roster, status.leader);
    /* A leader includes itself in this set. A set without the current leader is from a former
     * one. */
    tn_member_set listed = tn__log_holders(group->log);
    if (roster->witnesses != 0 && leader >= 0 && ((connected & listed) >> leader & 1U) != 0) {
        /* After this member has connected, the leader's set lacks it for one round trip. */
        uint32_t self = replica->frames.options.self;
        bool has_all = status.committed >= status.ahead && has_state(group, &status, self);
        copies.holders = (listed | (has_all ? tn__member_bit(self) : 0)) & full;
    } else if ((roster->witnesses & status.voters) != 0 && tn__members_in(full & connected) == 1 &&
               !group->is_witnessed) {
        copies.holders = find_cut_off(replica, connected) & full & status.voters;
        uint32_t reached = (uint32_t)__builtin_ctz(full & connected);
        bool may_have_all = copies.holders != 0 && has_state(group, &status, reached);
        copies.cut_off = may_have_all ? tn__member_bit(reached) : 0;
    }
    if (copies.holders == 0 && stored != 0 && (stored & connected) == 0) {
        full &= stored; /* only these have the data, until a leader reports another member */
    }
    for (uint32_t i = 0, is_told = copies.holders != 0; i < roster->count && !is_told; i++) {
        bool holds = (full >> i & 1U) != 0 && has_state(group, &status, i);
        copies.holders |= holds ? tn__member_bit(i) : 0;
    }
    if (copies.holders == 0) {
        copies.awaited = status.voters & full & ~connected;
    }
    copies.holders &= ~(roster->leaving | group->placement.leaving);
    copies.cut_off &= ~(roster->leaving | group->placement.leaving);
    return copies;
}

static bool has_copies(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    struct tn_log_status status = {0};
    if (group->executor != NULL && group->id != replica->members.group && group->peers != 0) {
        tn_log_status(group->log, replica->now, &status);
    }
    return status.voters != 0;
}

struct tn__copies tn__replica_fewest_copies(const struct tn__replica *replica)
{
    struct tn__copies fewest = {.group = TN_NO_GROUP};
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        const struct tn__copies copies = has_copies(group) ? count_copies(group) : fewest;
        if (fewest.group == TN_NO_GROUP ||
            tn__members_in(copies.holders) < tn__members_in(fewest.holders)) {
            fewest = copies;
        }
    }
    return fewest;
}

/* Just after a start, this member may not know yet that it lacks slots. So it also needs the
 * positions of the witnesses that vote (`unheard`). */
tn_member_set tn__replica_only_copies(const struct tn__replica_group *group, tn_member_set *unheard)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__roster *roster = &replica->members.roster;
    *unheard = 0;
    if (roster->witnesses == 0 || !has_copies(group)) {
        return 0;
    }
    const struct tn__copies copies = count_copies(group);
    tn_member_set known = copies.holders | copies.awaited | copies.cut_off;
    tn_member_set away = roster->voters & ~tn__replica_view(replica).connected;
    tn_member_set own = tn__member_bit(replica->frames.options.self);
    if (copies.holders == own || copies.cut_off == own) {
        (void)tn__log_witnesses_ahead(group->log, unheard);
        struct tn_log_status status;
        tn_log_status(group->log, replica->now, &status);
        *unheard &=
            replica->frames.connected[TN_CHANNEL_CONTROL] & (roster->voters | status.voters);
    }
    tn_member_set only = (tn__members_in(known) == 1 ? known : 0) | (*unheard != 0 ? away : 0);
    return only & group->peers & ~roster->witnesses;
}
