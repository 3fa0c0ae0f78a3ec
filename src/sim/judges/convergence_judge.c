/* See convergence_judge.h. */
#include "sim/judges/convergence_judge.h"

#include <inttypes.h>

#include "common/base/numbers.h"
#include "paxos/log/log_witness.h"
#include "sim/judges/allowances.h"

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

/* X3: a witness's position moves only with two or more full voters, all of which store the log. */
static bool must_move_position(const struct tn__members_truth *truth, uint32_t group)
{
    uint32_t full = tn__truth_group(truth, group).voters &
                    tn__truth_ids(truth->roster, ~truth->roster->witnesses);
    bool must = __builtin_popcount(full) >= 2;
    for (; full != 0; full &= full - 1) {
        uint32_t voter = tn__truth_process_of(truth, (tn_node_id)__builtin_ctz(full) + 1);
        must = must && voter != TN_WORLD_NONE && !tn__world_stays_faulty(truth->world, voter) &&
               tn__world_log_status(truth->world, voter, group).state != TN_LOG_STATE_DAMAGED;
    }
    return must;
}

/* The slot that a process has reached in a group: by execution, or as a witness by its position or
 * its log. X4: a resting witness that keeps no log has its newest position only in memory. */
static uint64_t reached_by(const struct tn__members_truth *truth, uint32_t process, uint32_t group)
{
    const struct tn__world *world = truth->world;
    const struct tn__executor *executor = world->processes[process].groups[group].executor;
    uint64_t executed = tn__executor_executed(executor);
    if (!executor->options.is_witness) {
        return executed;
    }
    uint64_t committed = tn__world_log_status(world, process, group).committed;
    bool rests = tn__log_resting(world->processes[process].groups[group].log) != 0;
    bool waits = rests && committed == executed && executor->positions.urgency == TN_POSITION_LATER;
    uint64_t known = waits ? executor->positions.next.slot : 0;
    return tn__larger(known, must_move_position(truth, group) ? executed : committed);
}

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

/* X4: a witness without a vote gets only positions. One with a vote rests until a leader wakes
 * it. */
static bool is_idle_witness(const struct tn__members_truth *truth, uint32_t process, uint32_t group)
{
    const struct tn__world *world = truth->world;
    const struct tn__world_group *own = &world->processes[process].groups[group];
    return own->executor->options.is_witness &&
           ((tn__truth_group(truth, group).voters & tn__truth_bit(own->process->id)) == 0 ||
            (tn__log_resting(own->log) != 0 && is_free_and_unled(world, group))) &&
           !must_move_position(truth, group);
}

/* Is the process a sound member of the group? One that has deleted the group is none. */
static bool must_converge(const struct tn__world *world, uint32_t process, uint32_t group)
{
    return tn__world_is_member(world, process) && !tn__world_stays_faulty(world, process) &&
           !tn__world_is_outside(world, process, group) &&
           (!tn__world_is_up(world, process) ||
            world->processes[process].groups[group].log != NULL);
}

static bool is_fault_latent(const struct tn__members_truth *truth, uint32_t process, uint32_t group,
                            uint64_t committed)
{
    const struct tn__world *world = truth->world;
    const struct tn__world_process *own = &world->processes[process];
    return tn__world_stays_faulty(world, process) && tn__world_is_up(world, process) &&
           own->writer.job == TN_LOG_JOB_NONE && own->writer.disk == TN_LOG_DISK_SOUND &&
           own->groups[group].log != NULL && !tn__world_is_outside(world, process, group) &&
           reached_by(truth, process, group) >= committed;
}

static bool has_group_converged(const struct tn__members_truth *truth, uint32_t group,
                                uint64_t committed, struct tn__text *why)
{
    struct tn__world *world = truth->world;
    bool has_member = false;
    bool is_latent = false;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (!must_converge(world, i, group)) {
            is_latent = is_latent || is_fault_latent(truth, i, group, committed);
            continue;
        }
        if (!tn__world_is_up(world, i)) {
            tn__text_add(why, "process %u is down", i);
            return false;
        }
        uint64_t reached = reached_by(truth, i, group);
        if (reached < committed &&
            !TN_ALLOWS(world, IDLE_WITNESS, is_idle_witness(truth, i, group))) {
            tn__text_add(why, "%s %u is at slot %" PRIu64 " of %" PRIu64 " in group %u",
                         tn__world_is_witness(world, i) ? "witness" : "process", i, reached,
                         committed, group);
            return false;
        }
        has_member = true;
    }
    has_member = has_member || TN_ALLOWS(world, LATENT_FAULT, is_latent);
    if (!has_member || !is_led(world, group)) {
        tn__text_add(why, "group %u has no %s", group, has_member ? "leader" : "sound member");
        return false;
    }
    return true;
}

bool tn__has_converged(const struct tn__members_truth *truth, struct tn__text *why)
{
    bool has = true;
    for (uint32_t g = 0; g < truth->world->options.groups_count && has; g++) {
        has = tn__log_judge_is_dissolved(truth->logs, g) ||
              has_group_converged(truth, g, tn__log_judge_committed(truth->logs, g), why);
    }
    return has;
}
