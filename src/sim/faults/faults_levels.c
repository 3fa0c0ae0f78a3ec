/* Rolling upgrades (fault.C10), in clusters whose member list is not fixed. They happen only in a
 * build that has a feature level above the floor, such as that of `make trial`. The members start
 * with a program of the floor. At random times an operator restarts one member, usually with the
 * newest program and sometimes with the former one. When the faults end, all are upgraded. */
#include "sim/faults/faults_internal.h"
#include "sim/judges/allowances.h"

static void restart_with(struct tn__faults *faults, uint32_t process, uint32_t level_known)
{
    tn__faults_crash(faults, process, tn__faults_below(faults, 4));
    faults->world->processes[process].level_known = level_known;
    tn__faults_start(faults, process);
}

void tn__faults_upgrade(void *context, uint64_t whom)
{
    struct tn__faults *faults = context;
    struct tn__world *world = faults->world;
    if (faults->is_calm) {
        return;
    }
    uint32_t process = (uint32_t)tn__faults_below(faults, faults->nodes_count);
    bool goes_back = tn__faults_below(faults, 2ULL * faults->nodes_count) == 0;
    uint32_t wanted = goes_back ? world->options.level : TN_FEATURE_LEVEL;
    const struct tn__world_process *chosen = &world->processes[process];
    if (chosen->level_known != wanted && chosen->node_file.record.level <= wanted) {
        world->counts.changes[TN_CHANGE_DOWNGRADED] += goes_back;
        restart_with(faults, process, wanted);
    }
    tn__faults_wake(faults, tn__faults_span(faults, faults->options.episode_ns / 8),
                    tn__faults_upgrade, whom);
}

void tn__faults_upgrade_all(struct tn__faults *faults)
{
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        if (faults->world->processes[i].level_known != TN_FEATURE_LEVEL) {
            restart_with(faults, i, TN_FEATURE_LEVEL);
        }
    }
}

static bool may_keep_old_level(const struct tn__faults *faults)
{
    bool may = false;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        may = may ||
              (tn__world_stays_faulty(faults->world, i) && tn__world_is_member(faults->world, i));
    }
    return may;
}

bool tn__faults_are_upgraded(const struct tn__faults *faults)
{
    bool all = true;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        const struct tn__replica *replica = faults->world->processes[i].replica;
        all = all && (replica == NULL || tn__replica_level(replica) == TN_FEATURE_LEVEL);
    }
    return all || TN_ALLOWS(faults->world, OLD_SETTING, may_keep_old_level(faults));
}
