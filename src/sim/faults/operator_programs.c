/* What programs do for groups that move between the members (embedding.md):
 *
 *     a program whose member has left a group opens it again, so that it can come back
 *     a program whose list of founders can't found the group gets another list
 *     a program deletes a group that is dissolved */
#include "replica/members/replica_placements.h"
#include "sim/faults/faults_internal.h"

/* A witness has no program, and an empty group needs no deletion. */
static bool can_delete(const struct tn__world_process *process, uint32_t group)
{
    const struct tn__replica_group *here = tn__replica_here(process->replica, group);
    return here != NULL && !here->is_witnessed &&
           !tn__recovery_is_empty(process->recovery.groups[group]);
}

void tn__operator_run_program(struct tn__faults *faults, uint32_t process)
{
    struct tn__world *world = faults->world;
    const struct tn__roster *roster = tn__world_roster(world, process);
    bool can_found =
        ((roster->voters & ~roster->witnesses & ~roster->leaving) >> process & 1U) != 0;
    for (uint32_t g = 0; g + 1 < faults->shape->groups_count && tn__world_runs(world, process);
         g++) {
        const struct tn__replica_group *here =
            tn__replica_here(world->processes[process].replica, g);
        if (here != NULL && here->placement.version != 0 && here->placement.members == 0 &&
            can_delete(&world->processes[process], g)) {
            tn__faults_delete_group(faults, process, g);
        } else if (here != NULL && here->part == TN_GROUP_DELETED) {
            tn__faults_reopen(faults, process, g);
        } else if ((world->unfoundable >> g & 1U) != 0 && can_found) {
            world->unfoundable &= ~(1U << g);
            tn__operator_write_names(roster, 1U << process, world->options.founders[g]);
        }
    }
}

tn_member_set tn__operator_staying_in(const struct tn__faults *faults, uint32_t process,
                                      uint32_t group)
{
    struct tn__placement placement;
    int error = tn__replica_placement(faults->world->processes[process].replica, group, &placement);
    return error == TN_OK ? placement.members & ~placement.leaving : 0;
}

static bool is_at_rest(const struct tn__faults *faults, uint32_t process, uint32_t group)
{
    const struct tn__replica *replica = faults->world->processes[process].replica;
    const struct tn__replica_group *here = tn__replica_here(replica, group);
    if (tn__truth_group(faults->op.truth, group).members == 0) {
        return !can_delete(&faults->world->processes[process], group);
    }
    if (here == NULL || !tn__replica_knows_placements(replica) || here->founders != NULL ||
        replica->members.applied_version != replica->members.roster.version) {
        return false;
    }
    uint64_t kept = tn__world_log_status(faults->world, process, group).committed -
                    (here->is_witnessed ? here->executor->passed : 0);
    return here->part == TN_GROUP_KEPT && (!tn__replica_is_outside(here) || kept == 0);
}

bool tn__operator_groups_rest(const struct tn__faults *faults, uint32_t process)
{
    bool rest = true;
    for (uint32_t g = 0; g + 1 < faults->shape->groups_count && faults->shape->moves_groups != 0;
         g++) {
        rest = rest && is_at_rest(faults, process, g);
    }
    return rest;
}
