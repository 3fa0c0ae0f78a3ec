/* See candidacy.h. */
#include "replica/candidacy.h"

#include "lease/quorum.h"
#include "replica/durable/replica_witness.h"
#include "replica/replica_give_way.h"

/* An owner of the lease that is still in Phase 1 counts as a candidate. */
enum tn__stall_verdict tn__replica_stall_verdict(const struct tn__replica_group *group, bool owns)
{
    const struct tn__replica *replica = group->replica;
    tn_time lease_ns = replica->lease_ns[group->table];
    if (group->line.appended == group->line.durable ||
        !tn__health_disk_is_overdue(&replica->health, replica->now, lease_ns)) {
        return TN_STALL_NONE;
    }
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    bool is_only_voter = status.voters == tn__member_bit(tn__replica_self(replica));
    if (is_only_voter || (owns && status.able != 0 && group->way.cause == 0)) {
        bool is_about_to_give_way = group->way.better_ns != 0;
        return is_about_to_give_way ? TN_STALL_NONE : TN_STALL_LEADS_ON;
    }
    return tn__health_disk_hangs(&replica->health, replica->now, lease_ns) ? TN_STALL_STANDS_ASIDE
                                                                           : TN_STALL_NONE;
}

/* A member that cannot vote or lead must not keep the lease from the others. */
static enum tn__unfit why_not_hold_lease(const struct tn__replica_group *group,
                                         const struct tn_log_status *status, bool leads)
{
    const struct tn__replica *replica = group->replica;
    tn_member_set same_table = status->voters & ~tn__comparison_other_tables(&group->comparison);
    if (group->peers == 0 || !tn__members_means(&replica->members.roster, tn__replica_self(replica),
                                                status->configuration)) {
        return TN_UNFIT_NO_VOTER;
    }
    if (group->table < 0 || group->comparison.own.mode != TN_LOG_MODE_LEASED ||
        !tn__quorum_reached(same_table, status->voters)) {
        return TN_UNFIT_SETTINGS;
    }
    if (!tn__log_is_able(group->log)) {
        return TN_UNFIT_LOG;
    }
    if (group->lag.lags ||
        (group->executor != NULL && tn__executor_halted(group->executor) != TN_HALT_NONE)) {
        return TN_UNFIT_MACHINES;
    }
    bool is_full = replica->disk == TN_LOG_DISK_FULL && !tn__replica_is_alone(replica);
    bool hangs = tn__replica_stall_verdict(group, leads) == TN_STALL_STANDS_ASIDE;
    return is_full || hangs ? TN_UNFIT_DISK : TN_UNFIT_NONE;
}

enum tn__unfit tn__replica_why_not_lead(const struct tn__replica_group *group, bool leads)
{
    const struct tn__replica *replica = group->replica;
    if (group->way.cause != 0) {
        return group->way.cause;
    }
    if (tn__replica_leaves_lead(group)) {
        return TN_UNFIT_HOLDS_UP_CHANGES;
    }
    if (group->way.is_isolated && !leads) {
        return TN_UNFIT_ISOLATED;
    }
    if (group->stop.phase != TN_STOP_NONE) {
        return TN_UNFIT_CLOSES;
    }
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    if (tn__replica_is_witness(replica) || (status.voters >> tn__replica_self(replica) & 1U) == 0) {
        return TN_UNFIT_NO_VOTER;
    }
    bool is_free = status.mode != TN_LOG_MODE_LEASED && group->table < 0;
    return is_free ? TN_UNFIT_NONE : why_not_hold_lease(group, &status, leads);
}

bool tn__replica_is_outpaced(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__health *health = &replica->health;
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    tn_member_set quicker = 0;
    for (tn_member_set left = health->have_delays; left != 0; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(left);
        tn_time link_ns = tn__health_link_delay(&health->links[i], replica->now);
        bool is_late = link_ns >= replica->lease_ns[group->table] / 8;
        quicker |=
            is_late && health->delays[i].remembered_ns <= link_ns / 4 ? tn__member_bit(i) : 0;
    }
    return replica->now >= health->resumed_at + 2 * replica->lease_ns[group->table] &&
           tn__quorum_reached(quicker & status.voters, status.voters);
}
