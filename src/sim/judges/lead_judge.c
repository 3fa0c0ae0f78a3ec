/* See lead_judge.h. */
#include "sim/judges/lead_judge.h"

#include "base/random.h"
#include "lease/quorum.h"

/* How often per lease duration this checker polls which member leads. */
#define POLLS_IN_A_LEASE 32U

struct trial {
    struct tn__world *world;
    struct tn__log_judge *judge;
    uint32_t group;
    struct tn__lead_times times;
};

/* Return the process that leads and has executed all log slots from before its election. Returns
 * TN_WORLD_NONE if there is none. */
static uint32_t find_leader(const struct trial *trial)
{
    const struct tn__world *world = trial->world;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (world->processes[i].groups[trial->group].log != NULL &&
            tn__world_leads(world, i, trial->group) != 0 &&
            tn__world_log_status(world, i, trial->group).ready != 0) {
            return i;
        }
    }
    return TN_WORLD_NONE;
}

/* Whether the simulated process has recovered from fault injection: its disk writes succeed, and no
 * pending work (write, apply, checkpoint) is delayed by more than `election_ns`. */
static bool is_prompt(const struct trial *trial, const struct tn__world_process *process)
{
    struct tn_lease_status lease;
    tn_lease_status(process->lease, 0, &lease);
    bool is = process->writer.disk == TN_LOG_DISK_SOUND && lease.ceiling_failed == 0;
    for (uint32_t job = TN_JOB_WRITE; job < TN_JOBS_END; job++) {
        is = is && process->jobs[job].at <= trial->world->now + trial->times.election_ns;
    }
    return is;
}

/* Return the voters without a lasting fault, if each one is healthy enough to lead. Otherwise
 * return 0. Each must also be at the feature level that S4 needs (log.md: "This needs feature level
 * 3"). */
static tn_member_set find_sound_voters(const struct trial *trial, uint32_t leader)
{
    const struct tn__world *world = trial->world;
    tn_member_set voters =
        tn__world_log_status(world, leader, trial->group).voters & ~world->lasting;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        uint32_t state = tn__world_log_status(world, i, trial->group).state;
        bool is_sound = state >= TN_LOG_STATE_FOLLOWER && state <= TN_LOG_STATE_UPDATING &&
                        tn__world_runs(world, i) && is_prompt(trial, &world->processes[i]) &&
                        tn__replica_level(world->processes[i].replica) >= TN_FEATURE_LAG_QUERIES;
        if ((voters & tn__member_bit(i)) != 0 && !is_sound) {
            return 0;
        }
    }
    return voters & ~tn__world_roster(world, leader)->witnesses;
}

static void set_stuck(const struct trial *trial, tn_member_set processes)
{
    for (uint32_t i = 0; i < trial->world->nodes_count; i++) {
        trial->world->processes[i].groups[trial->group].is_stuck = (processes >> i & 1U) != 0;
    }
}

/* Propose one command at the leader, and run until it is committed. A state machine that
 * set_stuck() has marked blocks when it reaches this command. Returns false if it is not committed
 * in time, which is a violation. */
static bool commit_at(const struct trial *trial, uint32_t leader)
{
    struct tn__world *world = trial->world;
    const struct tn__log_operation operation = {
        .group = trial->group,
        .kind = TN_LOG_OPERATION_COMMAND,
        .command = {.kind = TN_LOG_COMMAND_ADD, .argument = 1}};
    uint64_t name = tn__log_judge_called(trial->judge, &operation);
    const struct tn__log_command command = tn__log_judge_operation(trial->judge, name)->command;
    tn_time limit = trial->times.lease_ns + trial->times.election_ns;
    tn_time until = world->now + limit;
    tn__world_propose(world, leader, trial->group, &command, 1,
                      &(struct tn__world_proposal){.timeout_ns = limit});
    while (tn__log_judge_operation(trial->judge, name)->slot == 0) {
        if (!tn__world_step(world, until)) {
            tn__world_object(world, leader, "S4", "it leads group %u, and commits nothing",
                             trial->group);
            return false;
        }
    }
    return true;
}

static void poll_once(const struct trial *trial)
{
    tn__world_run(trial->world, trial->world->now + trial->times.lease_ns / POLLS_IN_A_LEASE);
}

/* An acceptor refuses an Accept only if it has voted for another candidate meanwhile (A2). */
static uint64_t count_refusals(const struct tn__world *world)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        struct tn_lease_counters counters = {0};
        if (tn__world_is_up(world, i)) {
            tn_lease_counters(world->processes[i].lease, &counters);
        }
        count += counters.refused;
    }
    return count;
}

/* The elections of a trial in which the vote has split. */
struct splits {
    uint64_t refusals; /* total over all acceptors, at the last poll */
    tn_time last_at;   /* when the last split was noticed */
    uint32_t count;
};

/* Refusals within the time of one election belong to one split. */
static void note_splits(const struct trial *trial, struct splits *splits)
{
    uint64_t refusals = count_refusals(trial->world);
    if (refusals != splits->refusals &&
        trial->world->now > splits->last_at + trial->times.attempt_ns) {
        splits->last_at = trial->world->now;
        splits->count++;
    }
    splits->refusals = refusals;
}

/* log.md, S4: "Another member leads within three lease times, unless the vote splits twice." The
 * second split may block the lease once more. */
static tn_time time_for_splits(const struct trial *trial, const struct splits *splits)
{
    return splits->count >= 2 ? trial->times.acceptor_ns + trial->times.election_ns : 0;
}

static void try_one_stuck(const struct trial *trial, uint32_t leader, uint32_t stuck)
{
    struct tn__world *world = trial->world;
    const struct tn__lead_times *times = &trial->times;
    set_stuck(trial, tn__member_bit(stuck));
    if (!commit_at(trial, leader)) {
        return;
    }
    if (stuck != leader) {
        tn__world_hand_over(world, leader, trial->group, world->processes[stuck].id);
    }
    /* The member with the stuck state machine can still win the leader lease until it detects its
     * lag (lag.h). The limit is three lease durations. One of them is the acceptors' duration,
     * because they keep the vote of a failed election for that long (P5). */
    tn_time detected = world->now + 3 * times->lease_ns / 2;
    tn_time until = world->now + 2 * times->lease_ns + times->acceptor_ns;
    struct splits splits = {.refusals = count_refusals(world)};
    while (world->now < detected || find_leader(trial) == TN_WORLD_NONE ||
           find_leader(trial) == stuck) {
        note_splits(trial, &splits);
        if (world->now > until + time_for_splits(trial, &splits)) {
            tn__world_object(world, stuck, "S4", "group %u has no leader that can work",
                             trial->group);
            return;
        }
        poll_once(trial);
    }
    for (until = world->now + 2 * trial->times.lease_ns; world->now < until; poll_once(trial)) {
        if (world->processes[stuck].groups[trial->group].token != 0) {
            tn__world_object(world, stuck, "S4", "it is stuck, and leads group %u again",
                             trial->group);
            return;
        }
    }
}

static void try_all_stuck(const struct trial *trial, uint32_t leader)
{
    struct tn__world *world = trial->world;
    uint64_t token = world->processes[leader].groups[trial->group].token;
    set_stuck(trial, UINT32_MAX);
    if (commit_at(trial, leader)) {
        tn__world_run(world, world->now + 3 * trial->times.lease_ns);
    }
    if (world->processes[leader].groups[trial->group].token != token) {
        tn__world_object(world, leader, "S4", "it gives up group %u, and no member is ahead of it",
                         trial->group);
    }
}

void tn__lead_judge_try(struct tn__world *world, struct tn__log_judge *judge,
                        const struct tn__lead_times *times)
{
    const struct trial trial = {
        .world = world,
        .judge = judge,
        .group = (uint32_t)tn__random_below(&world->random, world->options.groups_count),
        .times = *times};
    uint32_t leader = find_leader(&trial);
    tn_member_set voters = leader != TN_WORLD_NONE ? find_sound_voters(&trial, leader) : 0;
    if (tn__members_in(voters) < 2 || tn__world_stays_faulty(world, leader)) {
        return;
    }
    uint32_t other = (uint32_t)__builtin_ctz(voters & ~tn__member_bit(leader));
    uint64_t kind = tn__random_below(&world->random, 3);
    if (kind < 2) {
        try_one_stuck(&trial, leader, kind == 0 ? leader : other);
    } else if (world->options.varies == 0) {
        /* try_all_stuck() requires that the leader does not change. So it runs only if the
         * simulation does not vary the nodes' options: a node with a higher priority could
         * otherwise take over as the leader (H3). */
        try_all_stuck(&trial, leader);
    }
    set_stuck(&trial, 0);
}
