/* Groups that move between the members (placement.h), as operators and programs have it:
 *
 *     any member is told to add some members to a group and to remove others, also two at once
 *     a program whose member has left a group opens it again, so that it can come back
 *     a program whose list of founders can't found the group gets another list
 *
 * After all faults, the operator adds members to the groups while a change can't end, or while the
 * removal of a lost member is refused for them (G11). */
#include <string.h>

#include "replica/members/replica_placements.h"
#include "sim/faults/faults_internal.h"

#define STUCK_POLLS 600U /* a change that can end has long done so */

/* The group of a process that runs; NULL: it is not open there. */
static const struct tn__replica_group *group_at(const struct tn__world *world, uint32_t process,
                                                uint32_t group)
{
    const struct tn__replica *replica = world->processes[process].replica;
    return replica != NULL ? tn__replica_here(replica, group) : NULL;
}

/* Does the process know all placements, and has it nothing left to do in this group? */
static bool is_at_rest(const struct tn__world *world, uint32_t process, uint32_t group)
{
    const struct tn__replica_group *here = group_at(world, process, group);
    const struct tn__replica *replica = world->processes[process].replica;
    if (here == NULL || !tn__replica_knows_placements(replica) || here->founders != NULL ||
        replica->members.applied_version != replica->members.roster.version) {
        return false;
    }
    uint64_t kept = tn__world_log_status(world, process, group).committed -
                    (here->is_witnessed ? here->executor->passed : 0);
    return here->placement.version == 0 || (!here->is_unsettled && here->part == TN_GROUP_KEPT &&
                                            (!tn__replica_is_outside(here) || kept == 0));
}

static bool is_pending(const struct tn__faults *faults, const struct tn__group_call *call)
{
    return call->restart_word != 0 &&
           faults->world->processes[call->process].restart_word == call->restart_word;
}

bool tn__faults_placements_rest(const struct tn__faults *faults)
{
    const struct tn__world *world = faults->world;
    bool rest = !is_pending(faults, &faults->group_calls[0]) &&
                !is_pending(faults, &faults->group_calls[1]);
    for (uint32_t i = 0; i < faults->nodes_count && faults->shape->moves_groups != 0; i++) {
        for (uint32_t g = 0; g + 1 < faults->shape->groups_count && tn__world_is_up(world, i);
             g++) {
            rest = rest && is_at_rest(world, i, g);
        }
    }
    return rest;
}

struct tn__placement tn__faults_placement(const struct tn__faults *faults, uint32_t group)
{
    const struct tn__replica *newest = NULL;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        const struct tn__replica *replica = faults->world->processes[i].replica;
        if (replica != NULL &&
            (newest == NULL || replica->members.decided > newest->members.decided)) {
            newest = replica;
        }
    }
    tn_assert(newest != NULL);
    return tn__placements_find(newest->members.placements, &newest->members.roster, group);
}

/* ---- The operator ---------------------------------------------------------------------------- */

static void on_group_changed(struct tn__member_change *change, tn_time now)
{
    struct tn__group_call *call = (struct tn__group_call *)(void *)change; /* its first member */
    (void)now;
    if (change->state == TN_CHANGE_DONE) {
        tn__world_group_changed(call->world, call->process, &change->order);
    }
    if (change->state == TN_CHANGE_DONE || change->state == TN_CHANGE_FAILED) {
        call->restart_word = 0;
    }
}

static void write_names(const struct tn__roster *roster, tn_member_set members, char *names)
{
    for (; members != 0; members &= members - 1) {
        *names++ = roster->names[__builtin_ctz(members)][0];
        *names++ = (members & (members - 1)) != 0 ? ',' : '\0';
    }
}

static void order_change(struct tn__faults *faults, struct tn__group_call *call, uint32_t process,
                         uint32_t group, tn_member_set added, tn_member_set removed)
{
    struct tn__world *world = faults->world;
    *call = (struct tn__group_call){
        .change = {.order = {.kind = TN_ORDER_CHANGE_GROUP,
                             .group = group,
                             .added = call->added,
                             .removed = call->removed},
                   .deadline = tn__world_local(world, process) + 5 * TN_SECOND,
                   .report = on_group_changed},
        .world = world,
        .process = process,
        .restart_word = world->processes[process].restart_word};
    write_names(tn__world_roster(world, process), added, call->added);
    write_names(tn__world_roster(world, process), removed, call->removed);
    tn__world_begin_change(world, process, &call->change);
    if (call->change.state == TN_CHANGE_DONE || call->change.state == TN_CHANGE_FAILED) {
        call->restart_word = 0;
    }
}

static tn_member_set pick_some(struct tn__faults *faults, tn_member_set members)
{
    tn_member_set some =
        members & (tn_member_set)tn__faults_below(faults, 1U << TN_WORLD_NODES_MAX);
    bool is_one = tn__faults_below(faults, 3) != 0;
    return is_one ? some & (~some + 1) : some;
}

static tn_member_set find_lost(const struct tn__faults *faults)
{
    tn_member_set lost = 0;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        lost |= faults->world->processes[i].has_left ? 1U << i : 0;
    }
    return lost;
}

/* Those whom a group of two voters can't bear. W3: a restart may find the damage again, and of two
 * none can be repaired. A machine that is lost for good looks sound until a time-out passes. */
static tn_member_set find_unsound(const struct tn__faults *faults)
{
    return faults->hurt | find_lost(faults);
}

static void move_group(struct tn__faults *faults, uint32_t process)
{
    struct tn__group_call *call = &faults->group_calls[tn__faults_below(faults, 4) == 0];
    uint32_t group = (uint32_t)tn__faults_below(faults, faults->shape->groups_count - 1);
    const struct tn__roster *roster = tn__world_roster(faults->world, process);
    const struct tn__placement placement = tn__faults_placement(faults, group);
    tn_member_set members = tn__roster_members(roster);
    tn_member_set staying = members & placement.members & ~placement.leaving;
    bool is_stuck =
        placement.version != 0 && (placement.leaving != 0 || placement.members != placement.voters);
    bool needs_lost = (placement.members & find_lost(faults)) != 0 && placement.version != 0;
    if (is_pending(faults, call)) {
        return;
    }
    if (!faults->is_calm && tn__faults_below(faults, is_stuck ? 24 : 3) == 0) {
        tn_member_set added = pick_some(faults, members & ~staying);
        tn_member_set removed = pick_some(faults, staying);
        tn_member_set rest = staying & placement.voters & ~removed;
        bool is_risky =
            (find_unsound(faults) & (rest | added)) != 0 && __builtin_popcount(rest) < 3;
        order_change(faults, call, process, group, added, is_risky ? 0 : removed);
    } else if (faults->is_calm && placement.version != 0 &&
               (needs_lost || !tn__faults_placements_rest(faults)) &&
               ++faults->stuck_polls > STUCK_POLLS) {
        faults->stuck_polls = is_stuck ? 0 : STUCK_POLLS / 8 * 7; /* soon it tries another group */
        order_change(faults, call, process, group,
                     roster->voters & ~roster->witnesses & ~roster->leaving, 0);
    }
}

/* ---- The programs ---------------------------------------------------------------------------- */

void tn__faults_move_groups(struct tn__faults *faults)
{
    struct tn__world *world = faults->world;
    uint32_t process = tn__world_someone(world, &faults->random);
    if (process == TN_WORLD_NONE) {
        return;
    }
    const struct tn__roster *roster = tn__world_roster(world, process);
    bool can_found =
        ((roster->voters & ~roster->witnesses & ~roster->leaving) >> process & 1U) != 0;
    for (uint32_t g = 0; g + 1 < faults->shape->groups_count; g++) {
        const struct tn__replica_group *here = group_at(world, process, g);
        if (here != NULL && here->part == TN_GROUP_DELETED) {
            tn__faults_reopen(faults, process, g);
        } else if ((world->unfoundable >> g & 1U) != 0 && can_found) {
            world->unfoundable &= ~(1U << g);
            write_names(roster, 1U << process, world->options.founders[g]);
        }
    }
    if (tn__world_runs(world, process)) {
        move_group(faults, process);
    }
}
