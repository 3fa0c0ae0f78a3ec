/* Machines that are stopped for long, or lost with their disks.
 *
 * A machine can be lost at any time, also in the middle of a change. A group with members of its
 * own may lose its majority by that. Only the two predicates below limit the losses, including
 * disks that lose synced data. Each cites the page of the manual that justifies it. Sets of
 * members are bit masks by member id. */
#include "paxos/lease/quorum.h"
#include "sim/faults/faults_internal.h"

#define STOP_NS (4 * TN_SECOND)

/* The members that are lost, may have lost data, or have a fault that lasts. */
static uint32_t find_failed(const struct tn__faults *faults)
{
    tn_member_set processes = faults->hurt | tn__faults_lasting(faults);
    uint32_t existing = 0;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        if (tn__world_is_member(faults->world, i) && (processes >> i & 1U) == 0) {
            existing |= tn__truth_bit(faults->world->processes[i].id);
        }
    }
    return ~existing;
}

/* Do the voters keep a majority without the members in `gone`? They must, because only
 * operator_disaster.c is followed by a recovery. A change of voters may be in
 * flight, so each possible next set of voters is checked, too. */
static bool keeps_majority(const struct tn__faults *faults, uint32_t gone)
{
    const struct tn__members_truth *truth = faults->op.truth;
    const struct tn__roster *roster = truth->roster;
    uint32_t voters = tn__truth_ids(roster, roster->voters);
    uint32_t next = tn__truth_ids(roster, (roster->leaving & roster->voters) | roster->ready);
    bool keeps = true;
    for (; next != 0; next &= next - 1) {
        keeps = keeps && tn__truth_is_majority(~gone, voters ^ (next & (~next + 1)));
    }
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        keeps =
            keeps && (tn__truth_group(truth, g).is_placed || tn__truth_survives(truth, g, gone));
    }
    return keeps;
}

/* Only `tenure recover` helps if a lost member had the only copy of some writes. So each full voter
 * that stays must have the slots that a witness may have dropped (X5). */
static bool keeps_copies(const struct tn__faults *faults, uint32_t gone)
{
    const struct tn__members_truth *truth = faults->op.truth;
    bool keeps = true;
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        const struct tn__true_group group = tn__truth_group(truth, g);
        uint32_t voters = group.is_placed ? 0 : (group.voters | group.log_voters) & ~gone;
        for (uint32_t i = 0; i < faults->nodes_count; i++) {
            keeps = keeps && ((voters & tn__truth_bit(faults->world->processes[i].id)) == 0 ||
                              tn__world_is_witness(faults->world, i) ||
                              truth->processes[i].stored[g] >= faults->world->exposed[g]);
        }
    }
    return keeps;
}

/* Is one of these members a full one that has the slots which a witness may have dropped? */
static bool has_sound_copy(const struct tn__faults *faults, uint32_t group, uint32_t members)
{
    const struct tn__world *world = faults->world;
    bool has = false;
    for (uint32_t i = 0; i < faults->nodes_count && !has; i++) {
        has = (members & tn__truth_bit(world->processes[i].id)) != 0 &&
              !tn__world_is_witness(world, i) &&
              faults->op.truth->processes[i].stored[group] >= world->exposed[group];
    }
    return has;
}

/* Only a sound majority with the data detects a bad link. A group with members of its own can lose
 * that majority to a second fault. And in each log, the member with the bad link may have come to
 * hold the only copy (X5). */
tn_member_set tn__operator_needed_links(const struct tn__faults *faults)
{
    const struct tn__world *world = faults->world;
    const struct tn__members_truth *truth = faults->op.truth;
    uint32_t failed = find_failed(faults);
    uint32_t needed = 0;
    for (uint32_t g = 0; g < faults->shape->groups_count && world->bad_links != 0; g++) {
        const struct tn__true_group group = tn__truth_group(truth, g);
        bool has_majority =
            tn__truth_survives(truth, g, failed) && tn__truth_is_majority(~failed, group.voters);
        bool is_needed =
            has_majority ? !has_sound_copy(faults, g, group.log_voters & ~failed) : group.is_placed;
        /* A leaving member may vote in an older configuration that is still in force (J10). */
        needed |= is_needed ? group.voters | group.log_voters | group.leaving : 0;
    }
    tn_member_set processes = 0;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        processes |= (needed & tn__truth_bit(world->processes[i].id)) != 0 ? 1U << i : 0;
    }
    return processes & world->bad_links & world->lasting;
}

/* A group whose quorum needs a slow member works at its pace. That member is repaired only if a
 * change had to rely on it. */
tn_member_set tn__operator_needed_slow(const struct tn__faults *faults)
{
    const struct tn__world *world = faults->world;
    const struct tn__members_truth *truth = faults->op.truth;
    tn_member_set slow = 0;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        bool is_slow = tn__conditions_slow_disk(&world->conditions, i) ||
                       tn__conditions_slow_links(&world->conditions, i);
        slow |= is_slow && truth->processes[i].was_needed ? 1U << i : 0;
    }
    tn_member_set needed = 0;
    for (slow &= world->lasting; slow != 0; slow &= slow - 1) {
        uint32_t id = tn__truth_bit(world->processes[__builtin_ctz(slow)].id);
        uint32_t failed = find_failed(faults);
        for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
            const struct tn__true_group group = tn__truth_group(truth, g);
            bool has_majority = tn__truth_survives(truth, g, failed) &&
                                tn__truth_is_majority(~failed, group.voters);
            bool votes = ((group.voters | group.log_voters) & id) != 0;
            needed |= votes && !has_majority ? tn__first_member(slow) : 0;
        }
    }
    return needed;
}

bool tn__operator_may_lose(const struct tn__faults *faults, uint32_t process)
{
    if (faults->op.truth == NULL) {
        return false;
    }
    if (faults->op.recovery.state != TN_RECOVERY_NONE) {
        /* When all are stopped, the recovery comes before the next start. */
        return faults->op.recovery.state == TN_RECOVERY_LOST &&
               faults->op.stopped == (1U << faults->nodes_count) - 1;
    }
    uint32_t gone = find_failed(faults) | tn__truth_bit(faults->world->processes[process].id);
    return keeps_majority(faults, gone) && keeps_copies(faults, gone);
}

/* Z5 covers one member that stops. It can't cover a second failure of which the node has not
 * learned yet, or an order given at the same time. */
bool tn__operator_is_informed(const struct tn__faults *faults, uint32_t process)
{
    const struct tn__members_truth *truth = faults->op.truth;
    uint32_t unknown = find_failed(faults) & tn__truth_ids(truth->roster, UINT32_MAX);
    uint32_t known = UINT32_MAX;
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        known &= tn__truth_unsound(truth, process, g);
    }
    return (unknown & ~known) == 0 && !tn__operator_is_calling(faults) &&
           tn__world_roster(faults->world, process)->version == truth->roster->version;
}

tn_member_set tn__operator_lost(const struct tn__faults *faults, const struct tn__roster *roster)
{
    tn_member_set lost = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->ids[i] != 0 &&
            tn__truth_process_of(faults->op.truth, roster->ids[i]) == TN_WORLD_NONE) {
            lost |= 1U << i;
        }
    }
    return lost;
}

void tn__operator_destroy(struct tn__faults *faults, uint32_t process)
{
    faults->op.stopped &= ~(1U << process);
    tn__world_lose(faults->world, process);
    tn__world_keep_connections(faults->world);
}

void tn__operator_stop(struct tn__faults *faults, uint32_t process)
{
    faults->op.stopped |= 1U << process;
    faults->op.start_at[process] = faults->world->now + tn__faults_span(faults, STOP_NS);
    if (tn__world_runs(faults->world, process) && tn__faults_below(faults, 2) == 0) {
        tn__world_close(faults->world, process);
    } else {
        tn__world_crash(faults->world, process, tn__faults_crash_kind(faults), 0);
    }
}

void tn__operator_start(struct tn__faults *faults, uint32_t process)
{
    if ((faults->op.stopped >> process & 1U) != 0) {
        faults->op.stopped &= ~(1U << process);
        tn__faults_start(faults, process);
    }
}
