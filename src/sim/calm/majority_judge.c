/* See majority_judge.h. */
#include "sim/calm/majority_judge.h"

#include <inttypes.h>

#include <tenure/error.h>

#include "common/base/numbers.h"
#include "common/base/random.h"
#include "sim/calm/space_judge.h"

#define TRIAL_NS (40 * TN_SECOND)
#define POLL_NS (20 * TN_MILLISECOND)
#define CALL_NS TN_SECOND
#define VALUE_BYTES 8000U
#define PAUSES_PART 10U

/* The members' own checkpoints are quick, so that each pause is due to the fault. */
#define SAVE_NS (20 * TN_MILLISECOND)

/* No write takes so long in a sound cluster, with its checkpoints and slow machines. */
#define USUAL_NS (400 * TN_MILLISECOND)

/* The election timeout of a group in the mode FREE. A calm world keeps the default. */
#define ELECTION_NS TN_SECOND

/* Heartbeats and leases need a part of this. */
#define LINK_RATE_MIN 16000U

/* The writes to one group, one at a time. */
struct steady_writer {
    uint64_t open_call;   /* its name; 0: there is none */
    tn_time completed_at; /* of the last write that has succeeded */
    tn_time paused_ns;    /* the sum of the pauses after the first one */
    bool has_paused;
};

struct majority_trial {
    struct tn__world *world;
    struct tn__log_judge *logs;
    uint32_t caller;  /* the process that writes */
    tn_time pause_ns; /* that the fault may add to a write */
    struct steady_writer writers[TN_WORLD_GROUPS_MAX];
};

static void end_pause(struct majority_trial *trial, uint32_t group)
{
    struct steady_writer *writer = &trial->writers[group];
    tn_time pause_ns = trial->world->now - writer->completed_at;
    writer->completed_at = trial->world->now;
    if (pause_ns > USUAL_NS) {
        writer->paused_ns += writer->has_paused ? pause_ns : 0;
        writer->has_paused = true;
    }
    if (writer->paused_ns > TRIAL_NS / PAUSES_PART + USUAL_NS) {
        tn__world_object(trial->world, trial->caller, "space.share",
                         "group %u: one member has paused the writes for %" PRIu64 " ns in all",
                         group, writer->paused_ns);
    }
}

static void see_outcome(void *context, const struct tn__sight *sight)
{
    struct majority_trial *trial = context;
    if (sight->kind != TN_SIGHT_ENDED || sight->word != trial->writers[sight->group].open_call) {
        return;
    }
    trial->writers[sight->group].open_call = 0;
    if (sight->outcome->error == TN_OK) {
        end_pause(trial, sight->group);
    }
}

static void poll_writer(struct majority_trial *trial, uint32_t group)
{
    struct tn__world *world = trial->world;
    struct steady_writer *writer = &trial->writers[group];
    tn_time bound = trial->pause_ns + USUAL_NS;
    if (world->now - writer->completed_at > bound) {
        tn__world_object(world, trial->caller, "space.pause",
                         "group %u: one member has paused the writes for over %" PRIu64 " ns",
                         group, bound);
    } else if (writer->open_call == 0) {
        const struct tn__log_operation operation = {
            .group = group,
            .kind = TN_LOG_OPERATION_COMMAND,
            .command = {.kind = TN_LOG_COMMAND_ADD, .argument = 1, .padding = VALUE_BYTES}};
        writer->open_call = tn__log_judge_called(trial->logs, &operation);
        const struct tn__log_command command =
            tn__log_judge_operation(trial->logs, writer->open_call)->command;
        tn__world_propose(world, trial->caller, group, &command, 1,
                          &(struct tn__world_proposal){.timeout_ns = CALL_NS});
    }
}

static void write_steadily(struct majority_trial *trial)
{
    struct tn__world *world = trial->world;
    uint32_t groups = world->options.groups_count - 1;
    for (uint32_t g = 0; g < groups; g++) {
        trial->writers[g].completed_at = world->now;
    }
    tn__world_observe(world, see_outcome, trial);
    for (tn_time end = world->now + TRIAL_NS; world->now < end && world->violations.count == 0;) {
        for (uint32_t g = 0; g < groups; g++) {
            poll_writer(trial, g);
        }
        tn__world_run(world, world->now + POLL_NS);
    }
    tn__world_end_observing(world, trial);
}

/* ---- Faults ---------------------------------------------------------------------------------- */

static void try_hung_save(struct majority_trial *trial, uint32_t leader)
{
    struct tn__world *world = trial->world;
    /* A leader keeps the deadline that its program has seen. Then its successor needs a lease. */
    trial->pause_ns += 2 * tn__larger(world->options.lease.tables[0].proposer_ns, ELECTION_NS);
    world->conditions.of[leader].is_save_hung = true;
    tn__world_show_fault(world, leader, "save() hangs");
    write_steadily(trial);
    world->conditions.of[leader].is_save_hung = false;
    tn__world_show_fault(world, leader, "ends");
    for (uint32_t job = TN_JOB_SAVE; job < TN_JOB_LOAD; job++) {
        if (world->processes[leader].jobs[job].at == TN_TIME_NEVER) {
            tn__world_do(world, leader, job, &(struct tn__sim_disk_plan){0});
        }
    }
}

/* A copy of the first group takes 1, 4 or 16 s. */
static void try_slow_links(struct majority_trial *trial, uint32_t follower)
{
    struct tn__world *world = trial->world;
    uint64_t rate = world->options.space.state_bytes[0] >> 2 * tn__random_below(&world->random, 3);
    world->conditions.of[follower].downlink_rate = tn__larger(rate, LINK_RATE_MIN);
    world->bad_links |= 1U << follower;
    tn__world_show_fault(world, follower, "the links to it are slow");
    write_steadily(trial);
}

/* Each write of its disk takes 0.2, 0.8, 3.2, 13 or 51 s. */
static void try_slow_witness(struct majority_trial *trial, uint32_t witness)
{
    struct tn__world *world = trial->world;
    uint64_t steps = tn__random_below(&world->random, 5);
    trial->pause_ns = 0;
    world->conditions.of[witness].write_ns = 200 * TN_MILLISECOND << 2 * steps;
    tn__world_show_fault(world, witness, "its disk is slow");
    write_steadily(trial);
    world->conditions.of[witness].write_ns = 0;
    tn__world_show_fault(world, witness, "ends");
}

/* TN_WORLD_NONE: the set is empty. */
static uint32_t pick_process(struct tn__world *world, tn_member_set processes)
{
    if (processes == 0) {
        return TN_WORLD_NONE;
    }
    uint64_t rank = tn__random_below(&world->random, (uint64_t)__builtin_popcount(processes));
    for (; rank > 0; rank--) {
        processes &= processes - 1;
    }
    return (uint32_t)__builtin_ctz(processes);
}

void tn__majority_judge_try(struct tn__world *world, struct tn__log_judge *logs)
{
    tn_member_set full = 0;
    tn_member_set leaders = 0; /* of any group */
    uint32_t witness = TN_WORLD_NONE;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        witness = tn__world_is_member(world, i) && tn__world_is_witness(world, i) ? i : witness;
        full |= tn__world_is_full(world, i) ? 1U << i : 0;
        for (uint32_t g = 0; g + 1 < world->options.groups_count; g++) {
            leaders |= tn__world_log_status(world, i, g).ready != 0 ? 1U << i : 0;
        }
    }
    tn_member_set followers = full & ~leaders;
    bool hangs = leaders != 0 && (followers == 0 || tn__random_below(&world->random, 2) == 0);
    uint32_t faulty = pick_process(world, hangs ? leaders : followers);
    struct majority_trial trial = {.world = world,
                                   .logs = logs,
                                   .caller = pick_process(world, full & ~(1U << faulty)),
                                   .pause_ns = TN_SPACE_PAUSE_NS};
    tn_assert(trial.caller != TN_WORLD_NONE); /* witnesses are a minority of three or more */
    world->options.space.save_ns = SAVE_NS;
    if (witness != TN_WORLD_NONE && world->options.seed % 4 == 0) {
        try_slow_witness(&trial, witness);
    } else {
        (hangs ? try_hung_save : try_slow_links)(&trial, faulty);
    }
}
