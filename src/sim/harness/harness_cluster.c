/* One seed. See harness.h.
 *
 *   proposals under faults --> heal --> all members catch up --> all crash --> they catch up */
#include "sim/harness/harness.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "sim/faults/faults.h"
#include "sim/judges/members_truth.h"

#define FOUNDERS 3U
#define STANDBY 2U

/* Simulated time. Values come in bursts, so that a run of commit() often has several. */
#define BURST_MAX 4U
#define BURST_GAP_NS_MAX (200 * TN_MILLISECOND)
#define PROPOSAL_TIMEOUT_NS (2 * TN_SECOND)
#define POLL_NS (100 * TN_MILLISECOND)
#define PATIENCE_NS (600 * TN_SECOND)

static const enum tn__fault usual_faults[] = {
    TN_FAULT_LOSS,           TN_FAULT_PARTITION, TN_FAULT_ONE_WAY, TN_FAULT_CRASH_AT_EFFECT,
    TN_FAULT_CRASH_IN_WRITE, TN_FAULT_CRASH_ALL, TN_FAULT_SCATTER, TN_FAULT_KILLED,
    TN_FAULT_PAUSE};

/* In each second seed the members change. */
static struct tn__world_options choose_world(struct tn__harness_cluster *cluster)
{
    uint64_t *random = &cluster->random;
    uint32_t changes = cluster->harness->seed % 2 == 0;
    struct tn__world_options options = {
        .nodes_count = FOUNDERS,
        .standby_count = changes * STANDBY,
        .groups_count = 1 + changes,
        .modes = {TN_LOG_MODE_LEASED, TN_LOG_MODE_FREE},
        .changes = changes,
        .apply_run = 64,
        .block_bytes = 512,
        .segment_bytes = 262144,
        .log = {.window_slots = 8, .retain_slots = 16},
        .lease = {.tables_count = 1, .tables = {{.proposer_ns = TN_SECOND / 2, .names_max = 16}}},
    };
    options.seed = tn__random_next(random);
    /* Most faults of load() and of pinned files show only when a member loads another one's state.
     * A short log makes that frequent. Below one block, they are found no sooner. */
    options.checkpoint_bytes = (uint64_t)options.block_bytes << tn__random_below(random, 4);
    options.keep_slots = 4 * tn__random_below(random, 3);
    return options;
}

static struct tn__faults_options choose_faults(struct tn__harness_cluster *cluster)
{
    struct tn__faults_options options = {.seed = tn__random_next(&cluster->random),
                                         .delay_ns = TN_MILLISECOND,
                                         .sync_ns = TN_MILLISECOND,
                                         .apply_ns = TN_MILLISECOND,
                                         .episode_ns = TN_SECOND,
                                         .change_ns = TN_SECOND,
                                         .loss_ppm = 1000};
    for (size_t i = 0; i < sizeof(usual_faults) / sizeof(usual_faults[0]); i++) {
        options.faults |= tn__fault_bit(usual_faults[i]);
    }
    if (cluster->world->options.changes != 0) {
        options.faults |= TN_MEMBER_FAULTS | tn__fault_bit(TN_FAULT_NEW_DIRECTORY);
    } else { /* a member that runs falls behind the others' logs, so it loads into an old state */
        options.faults &= ~tn__fault_bit(TN_FAULT_CRASH_ALL);
        options.network_ns = 3 * TN_SECOND;
    }
    return options;
}

static bool goes_on(const struct tn__harness_cluster *cluster)
{
    return cluster->harness->error == TN_OK;
}

static void see(void *context, const struct tn__sight *sight)
{
    struct tn__harness_cluster *cluster = context;
    if (sight->kind == TN_SIGHT_ADMITTED) {
        tn__harness_member_reset(cluster, sight->process);
        cluster->harness->report.newcomers += 1;
    }
}

static void propose_burst(void *context, uint64_t unused)
{
    struct tn__harness_cluster *cluster = context;
    struct tn__world *world = cluster->world;
    uint8_t room[2][TN_SIM_VALUE_BYTES_MAX];
    uint32_t process = tn__world_someone(world, &cluster->random);
    uint64_t count = 1 + tn__random_below(&cluster->random, BURST_MAX);
    for (; count > 0 && cluster->values_left > 0 && goes_on(cluster) && process != TN_WORLD_NONE &&
           tn__world_runs(world, process);
         count--) {
        struct tn__world_proposal proposal = {.timeout_ns = PROPOSAL_TIMEOUT_NS};
        struct tn__span value = tn__harness_draw(cluster->harness, cluster->members[process].data,
                                                 tn__random_next(&cluster->values_random), room,
                                                 &proposal.skips_preparation);
        tn__world_propose_bytes(world, process, value, &proposal);
        cluster->values_left -= 1;
    }
    if (cluster->values_left > 0) {
        tn__world_wake(world, world->now + 1 + tn__random_below(&cluster->random, BURST_GAP_NS_MAX),
                       propose_burst, cluster, unused);
    }
}

void tn__harness_expect_loads(struct tn__harness_cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->world->nodes_count; i++) {
        const struct tn__executor *executor = cluster->world->processes[i].groups[0].executor;
        uint32_t machine;
        if (executor != NULL && tn__executor_load_error(executor, &machine) == TN_ERROR_CONFLICT) {
            tn__harness_object(
                cluster->harness, cluster->members[i].slot,
                "member %c %s. That is not the slot that the sender had executed at pin_files(). "
                "pin_files() must bring the files up to date, and name all of them. load_files() "
                "must move them out of its directory, and read them. covered() must then return "
                "exactly their slot.",
                'a' + i, cluster->members[i].origin);
        }
    }
}

static void pass_time(struct tn__harness_cluster *cluster)
{
    tn__world_run(cluster->world, cluster->world->now + POLL_NS);
    tn__harness_expect_loads(cluster);
    if (cluster->world->violations.count > 0) {
        tn__harness_object(
            cluster->harness, 0, "tenure has broken its own rule %s: %s. Please report this.",
            cluster->world->violations.list[0].rule, cluster->world->violations.list[0].text);
    }
}

/* A member that has not executed all that any has committed. TN_WORLD_NONE: there is none. */
static uint32_t find_laggard(const struct tn__world *world)
{
    uint64_t committed = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        committed = tn__larger(committed, tn__world_log_status(world, i, 0).committed);
    }
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (tn__world_is_member(world, i) &&
            (!tn__world_is_up(world, i) ||
             tn__executor_executed(world->processes[i].groups[0].executor) < committed)) {
            return i;
        }
    }
    return TN_WORLD_NONE;
}

static void heal(struct tn__harness_cluster *cluster, struct tn__faults *faults)
{
    const struct tn__world *world = cluster->world;
    tn_time until = world->now + PATIENCE_NS;
    cluster->is_calm = true;
    tn__faults_heal(faults);
    while (goes_on(cluster) && world->now < until &&
           ((world->options.changes != 0 && !tn__faults_settled(faults)) ||
            find_laggard(world) != TN_WORLD_NONE)) {
        pass_time(cluster);
    }
    uint32_t laggard = find_laggard(world);
    if (laggard != TN_WORLD_NONE) {
        const struct tn__harness_member *member = &cluster->members[laggard];
        tn__harness_object(cluster->harness, member->slot,
                           "member %c does not get past slot %" PRIu64
                           ", long after all faults have ended. It %s.",
                           'a' + laggard, member->slot, member->origin);
    }
}

void tn__harness_run_seed(struct tn__harness *harness)
{
    char why[256];
    struct tn__harness_cluster *cluster = calloc(1, sizeof(*cluster));
    tn_assert(cluster != NULL);
    cluster->harness = harness;
    cluster->random = harness->seed;
    cluster->values_left = harness->options.values_count;
    const struct tn__world_options options = choose_world(cluster);
    cluster->values_random = tn__random_next(&cluster->random);
    struct tn__world *world = cluster->world = tn__world_new(&options, why, sizeof(why));
    tn_assert(world != NULL);
    world->program =
        (struct tn__world_program){cluster, tn__harness_member_open, tn__harness_member_close};
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        tn__harness_member_reset(cluster, i);
    }
    tn__world_observe(world, see, cluster);
    const struct tn__faults_options plan = choose_faults(cluster);
    struct tn__log_judge *logs = tn__log_judge_new(world);
    struct tn__members_truth *truth = tn__members_truth_new(world, logs);
    struct tn__faults *faults = tn__faults_new(world, &plan);
    tn__faults_operate(faults, truth);
    tn__world_wake(world, world->now + TN_SECOND, propose_burst, cluster, 0);
    /* All members may be paused for an hour. */
    tn_time until = world->now + harness->options.values_count * BURST_GAP_NS_MAX + TN_SECOND;
    while (goes_on(cluster) && cluster->values_left > 0 && world->now < until) {
        pass_time(cluster);
    }
    cluster->values_left = 0;
    tn__members_truth_heal(truth);
    heal(cluster, faults);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        tn__world_crash(world, i, TN_SIM_DISK_LOSE_ALL, 0);
    }
    heal(cluster, faults);
    tn__world_free(world);
    tn__faults_free(faults);
    free(truth);
    tn__log_judge_free(logs);
    free(cluster->records);
    free(cluster);
}
