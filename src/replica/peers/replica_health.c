/* The replica's part of health.h: it finds this member's health problems, tracks those of the other
 * members, and decides which member may be stopped safely. */
#include "replica/members/replica_copies.h"
#include "replica/members/replica_placements.h"

#include "base/assert.h"
#include "base/feature_level.h"
#include "lease/quorum.h"

static uint32_t find_troubles_of_logs(const struct tn__replica *replica)
{
    uint32_t troubles = tn__replica_closed_group(replica) != TN_NO_GROUP ? TN_TROUBLE_BEHIND : 0;
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        struct tn_log_status status = {0};
        tn_member_set unheard;
        if (group->presence == TN__GROUP_HERE && tn__replica_is_relied_on(group)) {
            tn_log_status(group->log, replica->now, &status);
            troubles |= tn__log_witnesses_ahead(group->log, &unheard) != 0 ? TN_TROUBLE_BEHIND : 0;
        }
        bool is_damaged =
            status.state == TN_LOG_STATE_DAMAGED || status.state == TN_LOG_STATE_STOPPED;
        troubles |= is_damaged ? TN_TROUBLE_DAMAGED : 0;
        troubles |= status.state == TN_LOG_STATE_BEHIND ? TN_TROUBLE_BEHIND : 0;
    }
    return troubles | (replica->disk == TN_LOG_DISK_FULL ? TN_TROUBLE_DISK_FULL : 0);
}

static uint32_t find_own_troubles(const struct tn__replica *replica)
{
    struct tn_lease_status lease = {0};
    if (replica->lease != NULL) {
        tn_lease_status(replica->lease, replica->now, &lease);
    }
    return replica->health.of_world | find_troubles_of_logs(replica) |
           (lease.ceiling_failed != 0 ? TN_TROUBLE_DISK_FAULT : 0) |
           (lease.restart_wait_end > replica->now ? TN_TROUBLE_RESTART_WAIT : 0);
}

bool tn__replica_is_mute(const struct tn__replica *replica)
{
    return (find_troubles_of_logs(replica) & TN_TROUBLE_DAMAGED) != 0;
}

void tn__replica_report_health(struct tn__replica *replica, uint32_t of_world, tn_time now,
                               uint64_t random)
{
    const struct tn__frames_options *options = &replica->frames.options;
    uint8_t note[TN_HEALTH_NOTE_BYTES_MAX];
    tn__replica_enter(replica, now, random);
    replica->health.of_world = of_world;
    if (tn__replica_level(replica) < TN_FEATURE_HEALTH) {
        return;
    }
    tn_member_set unreached = tn__members_all(options->members_count) &
                              ~tn__member_bit(options->self) &
                              ~replica->frames.connected[TN_CHANNEL_CONTROL];
    size_t length =
        tn__health_note_write(note, find_own_troubles(replica), options->members, unreached);
    for (uint32_t member = 0; member < options->members_count; member++) {
        if (member != options->self) {
            tn__frames_send_note(&replica->frames, member, note, length);
        }
    }
}

uint32_t tn__replica_troubles(const struct tn__replica *replica, uint32_t member)
{
    tn_assert(member < TN_MEMBERS_MAX);
    if (member == replica->frames.options.self) {
        return find_own_troubles(replica);
    }
    if (tn__replica_level(replica) < TN_FEATURE_HEALTH ||
        (replica->frames.connected[TN_CHANNEL_CONTROL] >> member & 1U) == 0) {
        return 0;
    }
    return (replica->health.have_reported >> member & 1U) != 0 ? replica->health.reported[member]
                                                               : TN_TROUBLE_UNKNOWN;
}

uint64_t tn__replica_last_slot(const struct tn__replica *replica)
{
    uint64_t last = 0;
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        struct tn_log_status status = {0};
        if (group->presence == TN__GROUP_HERE && group->id != replica->members.group) {
            tn_log_status(group->log, replica->now, &status);
        }
        last = status.committed > last ? status.committed : last;
    }
    return last;
}

/* If `member` stops, is there another healthy voter that is connected to a majority of healthy
 * voters, and so could lead? `fit` has the members that are healthy and connected. */
static bool has_possible_leader(const struct tn__replica *replica, uint32_t member,
                                struct tn__members_view fit)
{
    const struct tn__health *health = &replica->health;
    const struct tn__roster *roster = &replica->members.roster;
    tn_member_set voters = tn__roster_voters(roster);
    bool has = (voters & tn__member_bit(member)) == 0;
    for (uint32_t i = 0; i < roster->count && !has; i++) {
        struct tn__members_view reached = fit;
        reached.connected &= (health->have_reported >> i & 1U) != 0 ? ~health->unreached[i] : ~0U;
        has = i != member && ((fit.connected & voters & ~roster->witnesses) >> i & 1U) != 0 &&
              tn__members_may_stop(roster, member, &reached);
    }
    return has;
}

bool tn__replica_may_stop(const struct tn__replica *replica, uint32_t member)
{
    const struct tn__roster *roster = &replica->members.roster;
    struct tn__members_view view = tn__replica_view(replica);
    for (uint32_t i = 0; i < roster->count && tn__replica_level(replica) >= TN_FEATURE_HEALTH;
         i++) {
        if ((tn__replica_troubles(replica, i) & TN_TROUBLES_UNFIT) != 0) {
            view.connected &= ~tn__member_bit(i);
        }
    }
    bool votes = (tn__roster_voters(roster) >> member & 1U) != 0;
    return has_possible_leader(replica, member, view) && (!votes || replica->members.is_followed) &&
           tn__replica_only_copy(replica, member, false) == TN_NO_GROUP &&
           tn__replica_placements_spare(replica, member, view.connected);
}
