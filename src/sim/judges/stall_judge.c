/* See stall_judge.h. */
#include "sim/judges/stall_judge.h"

#include "common/base/numbers.h"
#include "common/base/random.h"
#include "paxos/lease/quorum.h"

#define STUTTERS 4U
#define STALLS 6U

/* Members remember an earlier delay for ten lease times. A stretched lease then lasts four more. */
#define REST_LEASES 15U

struct stall_trial {
    struct tn__world *world;
    struct tn__faults *faults;
    uint32_t group;
    uint32_t sick;
    tn_time lease_ns;
    tn_time longest_ns; /* the most time that its lease has had left, on its own clock */
    bool is_replaced;
};

/* The time that is left of the group's lease at this process; 0: it does not hold that. */
static tn_time lease_left(const struct tn__world *world, uint32_t process, uint32_t group)
{
    const struct tn__world_group *own = &world->processes[process].groups[group];
    tn_time now = tn__world_local(world, process);
    return own->log != NULL && own->token != 0 && now < own->deadline ? own->deadline - now : 0;
}

static uint32_t find_owner(const struct tn__world *world, uint32_t group)
{
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (lease_left(world, i, group) != 0) {
            return i;
        }
    }
    return TN_WORLD_NONE;
}

/* Are the sound others a majority of the group and of the cluster, with a full voter among them? */
static bool can_others_lead(const struct stall_trial *trial)
{
    const struct tn__world *world = trial->world;
    const struct tn__roster *roster = tn__world_roster(world, trial->sick);
    tn_member_set voters = tn__world_log_status(world, trial->sick, trial->group).voters;
    tn_member_set sound = 0;
    tn_member_set voting = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (i == trial->sick || !tn__world_runs(world, i) || tn__world_stays_faulty(world, i) ||
            world->processes[i].writer.disk != TN_LOG_DISK_SOUND) {
            continue;
        }
        uint32_t state = tn__world_log_status(world, i, trial->group).state;
        sound |= tn__member_bit(i);
        voting |= state == TN_LOG_STATE_FOLLOWER ? tn__member_bit(i) : 0;
    }
    tn_member_set all =
        roster->count != 0 ? tn__roster_voters(roster) : tn__members_all(world->nodes_count);
    return tn__quorum_reached(sound & all, all) && tn__quorum_reached(voting & voters, voters) &&
           (voting & voters & ~roster->witnesses) != 0;
}

static void stall_and_watch(struct stall_trial *trial, tn_time pause_ns, tn_time run_ns)
{
    struct tn__world *world = trial->world;
    tn__faults_stall(trial->faults, trial->sick, pause_ns);
    for (tn_time until = world->now + pause_ns + run_ns; world->now < until;) {
        tn__world_run(world, tn__smaller(until, world->now + trial->lease_ns / 8));
        uint32_t owner = find_owner(world, trial->group);
        trial->is_replaced |= owner != TN_WORLD_NONE && owner != trial->sick;
        trial->longest_ns =
            tn__larger(trial->longest_ns, lease_left(world, trial->sick, trial->group));
    }
}

static void try_stalls(struct stall_trial *trial)
{
    struct tn__world *world = trial->world;
    tn_time lease_ns = trial->lease_ns;
    tn_time relief_ns = tn__random_below(&world->random, 5 * lease_ns);
    world->counts.changes[TN_CHANGE_STALLING_LEADER]++;
    for (uint32_t i = 1; i <= STUTTERS; i++) {
        stall_and_watch(trial, lease_ns / 2, lease_ns / 6 + (i == STUTTERS ? relief_ns : 0));
    }
    for (uint32_t i = 0; i < STALLS; i++) {
        stall_and_watch(trial, lease_ns / 2 * 3, lease_ns / 5);
    }
    if (!trial->is_replaced) {
        tn__world_object(world, trial->sick, "S4.stalls",
                         "it stalls again and again, and no other member leads group %u",
                         trial->group);
    } else if (trial->longest_ns > world->processes[trial->sick].lease_ns) {
        tn__world_object(world, trial->sick, "S4.stalls",
                         "only it pauses, and it stretches the lease of group %u", trial->group);
    }
}

static bool find_leader_to_stall(struct stall_trial *trial)
{
    const struct tn__world *world = trial->world;
    trial->sick = find_owner(world, trial->group);
    return world->violations.count == 0 && trial->sick != TN_WORLD_NONE &&
           !tn__world_stays_faulty(world, trial->sick) && can_others_lead(trial);
}

void tn__stall_judge_try(struct tn__world *world, struct tn__faults *faults, tn_time lease_ns)
{
    struct stall_trial trial = {.world = world, .faults = faults, .lease_ns = lease_ns};
    for (; trial.group < world->options.groups_count; trial.group++) {
        if (world->options.modes[trial.group] == TN_LOG_MODE_LEASED &&
            find_leader_to_stall(&trial)) {
            tn__world_run(world, world->now + REST_LEASES * lease_ns);
            if (find_leader_to_stall(&trial)) {
                try_stalls(&trial);
            }
            return;
        }
    }
}
