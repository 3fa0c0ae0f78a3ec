/* See convergence_judge.h. */
#include "sim/judges/convergence_judge.h"

#include <inttypes.h>

#include "log/log_witness.h"

/* S1: a member with the group's lease is known as its leader. */
static bool is_led(const struct tn__world *world, uint32_t group)
{
    bool is =
        world->options.lease.tables_count == 0 || world->options.modes[group] != TN_LOG_MODE_LEASED;
    for (uint32_t i = 0; i < world->nodes_count && !is; i++) {
        is = tn__world_is_up(world, i) && tn__world_leads(world, i, group) != 0;
    }
    return is;
}

/* The voters of the group, as a process that is up knows them. */
static tn_member_set voters_of(const struct tn__world *world, uint32_t process, uint32_t group)
{
    const struct tn__replica_members *members = &world->processes[process].replica->members;
    uint32_t key = world->processes[process].groups[group].key;
    return tn__placements_find(members->placements, tn__world_roster(world, process), key).voters;
}

/* log.md, X3: "Its position moves to a slot when each full voter, and two full members that stay,
 * have that slot on disk as committed." V4: some full voters stay damaged. */
static bool must_move_position(const struct tn__world *world, uint32_t process, uint32_t group)
{
    tn_member_set full =
        voters_of(world, process, group) & ~tn__world_roster(world, process)->witnesses;
    bool must = __builtin_popcount(full) >= 2 && (full & world->lasting) == 0;
    for (; full != 0; full &= full - 1) {
        uint32_t voter = (uint32_t)__builtin_ctz(full);
        must = must && tn__world_log_status(world, voter, group).state != TN_LOG_STATE_DAMAGED;
    }
    return must;
}

/* The slot that a process has reached in a group: by execution, or as a witness by its position or
 * its log. */
static uint64_t reached_by(const struct tn__world *world, uint32_t process, uint32_t group)
{
    const struct tn__executor *executor = world->processes[process].groups[group].executor;
    if (executor->options.is_witness && !must_move_position(world, process, group)) {
        return tn__world_log_status(world, process, group).committed;
    }
    return tn__executor_executed(executor);
}

/* log.md, X4, of a witness: "A free group without a leader sends it nothing." */
static bool is_free_and_unled(const struct tn__world *world, uint32_t group)
{
    bool is = true;
    for (uint32_t i = 0; i < world->nodes_count && is; i++) {
        if (tn__world_is_up(world, i) && world->processes[i].groups[group].log != NULL) {
            const struct tn_log_status status = tn__world_log_status(world, i, group);
            is = status.mode == TN_LOG_MODE_FREE && status.able == 0;
        }
    }
    return is;
}

/* log.md, X4: "It gets only positions while all full voters keep up and are a majority." So a
 * witness without a vote gets nothing while no position is due. One with a vote rests until a
 * leader wakes it. */
static bool is_idle_witness(const struct tn__world *world, uint32_t process, uint32_t group)
{
    const struct tn__world_group *own = &world->processes[process].groups[group];
    return own->executor->options.is_witness &&
           ((voters_of(world, process, group) >> process & 1U) == 0 ||
            (tn__log_resting(own->log) != 0 && is_free_and_unled(world, group))) &&
           !must_move_position(world, process, group);
}

/* Is the process a sound member of the group? One that has deleted the group is none. */
static bool must_converge(const struct tn__world *world, uint32_t process, uint32_t group)
{
    return tn__world_is_member(world, process) && !tn__world_stays_faulty(world, process) &&
           !tn__world_is_outside(world, process, group) &&
           (!tn__world_is_up(world, process) ||
            world->processes[process].groups[group].log != NULL);
}

/* members.md: "A group whose members have failed unnoticed looks sound until its next write." Until
 * then, a member that has executed all slots serves its group like a sound one. */
static bool is_fault_latent(const struct tn__world *world, uint32_t process, uint32_t group,
                            uint64_t committed)
{
    const struct tn__world_process *own = &world->processes[process];
    return tn__world_stays_faulty(world, process) && tn__world_is_up(world, process) &&
           own->writer.job == TN_LOG_JOB_NONE && own->writer.disk == TN_LOG_DISK_SOUND &&
           own->groups[group].log != NULL && !tn__world_is_outside(world, process, group) &&
           reached_by(world, process, group) >= committed;
}

static bool has_group_converged(const struct tn__world *world, uint32_t group, uint64_t committed,
                                struct tn__text *why)
{
    bool has_member = false;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (!must_converge(world, i, group)) {
            has_member = has_member || is_fault_latent(world, i, group, committed);
            continue;
        }
        if (!tn__world_is_up(world, i)) {
            tn__text_add(why, "process %u is down", i);
            return false;
        }
        uint64_t reached = reached_by(world, i, group);
        if (reached < committed && !is_idle_witness(world, i, group)) {
            tn__text_add(why, "%s %u is at slot %" PRIu64 " of %" PRIu64 " in group %u",
                         tn__world_is_witness(world, i) ? "witness" : "process", i, reached,
                         committed, group);
            return false;
        }
        has_member = true;
    }
    if (!has_member || !is_led(world, group)) {
        tn__text_add(why, "group %u has no %s", group, has_member ? "leader" : "sound member");
        return false;
    }
    return true;
}

bool tn__has_converged(const struct tn__world *world, const struct tn__log_judge *logs,
                       struct tn__text *why)
{
    bool has = true;
    for (uint32_t g = 0; g < world->options.groups_count && has; g++) {
        has = tn__log_judge_is_dissolved(logs, g) ||
              has_group_converged(world, g, tn__log_judge_committed(logs, g), why);
    }
    return has;
}
