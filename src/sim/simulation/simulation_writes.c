/* The trials of once-only writes after the random faults. In most, one writer is the only client.
 *
 *   write.fault  a write in a session gets its result, whichever member crashes, freezes or is cut
 *                off (P3)
 *   write.slow   a write gets its result if a commit takes less than half of a round (O14)
 *   write.calm   without a fault each write gets its result, also while one member after the other
 *                restarts
 *
 * Two more trials repeat a write after checkpoints and at a full quota, for write_judge.h. */
#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "sim/judges/lock_trials.h"
#include "sim/simulation/simulation_internal.h"

#define RECONNECTION_NS (2 * TN_SECOND) /* after an outage */
#define TRIAL_VALUES_MAX 10000ULL
#define FAULTY_REQUESTS_NS (12 * TN_SECOND)
#define BUSY_NS TN_SECOND
#define BUSY_PAUSE_NS (150 * TN_MILLISECOND)

#define KEY "b0"
#define QUOTA_KEY TN_SIM_QUOTA_PREFIX "q"

static struct tn__sim_writer *writer_of(const struct tn__simulation *simulation)
{
    return &simulation->writers->all[0];
}

static bool are_writers_idle(const struct tn__simulation *simulation)
{
    bool are = true;
    for (uint32_t i = 0; i < simulation->writers->options.count; i++) {
        are = are && tn__sim_writer_is_idle(&simulation->writers->all[i]);
    }
    return are;
}

static void await_writers(struct tn__simulation *simulation)
{
    await(simulation, PATIENCE_NS, are_writers_idle, "liveness", "a write outlasts its time limit");
}

static void demand_result(struct tn__simulation *simulation, const char *rule, const char *when)
{
    const struct tn__sim_writer *writer = writer_of(simulation);
    if (writer->step != TN_WRITE_END_RESULT && !has_failed(simulation)) {
        tn__world_object(simulation->world, TN_WORLD_NONE, rule, "write %u ends as %s %s",
                         writer->mark,
                         writer->step == TN_WRITE_END_UNKNOWN ? "unknown" : "not done", when);
    }
}

static void finish_write(struct tn__simulation *simulation, const char *rule, const char *when)
{
    while (!tn__sim_writer_is_idle(writer_of(simulation))) {
        tn_assert(tn__world_step(simulation->world, TN_TIME_NEVER - 1));
    }
    demand_result(simulation, rule, when);
}

static void put_calmly(struct tn__simulation *simulation)
{
    tn__sim_writer_put(writer_of(simulation), KEY);
    finish_write(simulation, "write.calm", "without a fault");
}

static void await_all_voters(struct tn__simulation *simulation)
{
    run_for(simulation,
            stretched(simulation, table_of(simulation)->restart_wait_ns) + RECONNECTION_NS);
    tn__simulation_await_stores(simulation);
}

/* ---- One fault ------------------------------------------------------------------------------- */

/* The member that has the write, or the leader. */
static uint32_t pick_victim(struct tn__simulation *simulation)
{
    uint32_t victim = writer_of(simulation)->round.choice.current;
    if (tn__sim_writers_below(simulation->writers, 2) == 0) {
        for (uint32_t i = 0; i < simulation->world->nodes_count; i++) {
            victim = tn__world_leads(simulation->world, i, 0) != 0 ? i : victim;
        }
    }
    return victim;
}

static void try_fault(struct tn__simulation *simulation, enum tn__write_situation kind)
{
    struct tn__world *world = simulation->world;
    struct tn__sim_writer *writer = writer_of(simulation);
    enum tn__fault fault = kind == TN_SITUATION_CRASH ? TN_FAULT_DEAD : TN_FAULT_CUT_OFF;
    writer->client = (struct tn__write_client){0};
    writer->round.choice.current =
        (uint32_t)tn__sim_writers_below(simulation->writers, world->nodes_count);
    put_calmly(simulation);
    tn_time begun_at = world->now;
    put_calmly(simulation);
    tn_time write_ns = world->now - begun_at;
    if (has_failed(simulation) || !writer->client.session.is_open) {
        return;
    }
    uint32_t victim = pick_victim(simulation);
    tn__sim_writer_put(writer, KEY);
    run_for(simulation, tn__sim_writers_below(simulation->writers, write_ns));
    if (kind == TN_SITUATION_FREEZE) {
        tn__world_pause(world, victim);
        finish_write(simulation, "write.fault", "by the freeze of one member");
        tn__world_resume(world, victim, false);
    } else {
        tn__faults_impose(simulation->faults, fault, victim);
        finish_write(simulation, "write.fault",
                     fault == TN_FAULT_DEAD ? "by the crash of one member"
                                            : "by the partition of one member");
        tn__faults_lift(simulation->faults, fault, victim);
    }
    simulation->writers->counts.of[kind] += writer->was_repeated;
    await_all_voters(simulation);
}

/* ---- No fault -------------------------------------------------------------------------------- */

/* With the session that the writer has, or as its first write. */
static void try_slow_commit(struct tn__simulation *simulation)
{
    struct tn__sim_writers *writers = simulation->writers;
    struct tn__sim_writer *writer = writer_of(simulation);
    put_calmly(simulation);
    if (tn__sim_writers_below(writers, 2) == 0) {
        writer->client = (struct tn__write_client){0};
    }
    writers->commit_ns = TN_WRITER_ROUND_NS / 5 * 2;
    tn__sim_writer_put(writer, KEY);
    finish_write(simulation, "write.slow", "while a commit takes two fifths of a round");
    writers->commit_ns = 0;
    writers->counts.of[TN_SITUATION_SLOW] += writer->was_repeated;
}

static void keep_writing(void *context, uint64_t until)
{
    struct tn__simulation *simulation = context;
    struct tn__world *world = simulation->world;
    if (tn__sim_writer_is_idle(writer_of(simulation))) {
        demand_result(simulation, "write.calm", "while members restart");
        tn__sim_writer_put(writer_of(simulation), KEY);
    }
    tn_time at = world->now + 1 + tn__sim_writers_below(simulation->writers, BUSY_PAUSE_NS);
    if (at < until) {
        tn__world_wake(world, at, keep_writing, simulation, until);
    }
}

/* Each restart follows the beginning of a write closely. */
static void try_restarts(struct tn__simulation *simulation)
{
    struct tn__world *world = simulation->world;
    struct tn__sim_writers *writers = simulation->writers;
    writers->stops_are_orderly = true;
    for (uint32_t i = 0; i < world->nodes_count && !has_failed(simulation); i++) {
        if (tn__world_is_full(world, i)) {
            tn_time until = world->now + BUSY_NS;
            put_calmly(simulation);
            keep_writing(simulation, until);
            run_for(simulation, tn__sim_writers_below(writers, 4 * writers->options.delay_ns));
            tn__simulation_restart_member(simulation, i);
            writers->counts.of[TN_SITUATION_RESTART]++;
            tn__world_run(world, tn__larger(until, world->now));
            finish_write(simulation, "write.calm", "while members restart");
            await_all_voters(simulation);
        }
    }
    writers->stops_are_orderly = false;
}

/* ---- Lost answers ---------------------------------------------------------------------------- */

/* The first copy is executed, and its answer is lost. */
static void put_in_doubt(struct tn__simulation *simulation, const char *key)
{
    simulation->writers->loses_next_answer = true;
    tn__sim_writer_put(writer_of(simulation), key);
    run_for(simulation, command_ns(&simulation->swarm));
}

/* Before the next copy, each member saves a checkpoint and restarts from it. */
static void try_checkpoints(struct tn__simulation *simulation)
{
    struct tn__world *world = simulation->world;
    put_calmly(simulation);
    put_in_doubt(simulation, KEY);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        tn__world_checkpoint(world, i, 0);
    }
    run_for(simulation, command_ns(&simulation->swarm));
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        tn__world_crash(world, i, TN_SIM_DISK_PROCESS_ONLY, 0);
    }
    tn__faults_heal(simulation->faults);
    await_writers(simulation);
    await_all_voters(simulation);
}

static void call_as_root(struct tn__simulation *simulation, const char *method, const void *request)
{
    const struct tn__sim_writer *root = writer_of(simulation);
    const struct tn__world_stream_options options = {
        .process = root->round.choice.current, .method = method, .token = root->login->token};
    (void)tn__sim_writers_send(simulation->writers, options, request);
    run_for(simulation, command_ns(&simulation->swarm));
}

/* A new prefix gets a quota with room for one value. The judge of quotas takes it for that of the
 * usual prefix, which therefore must have no keys. */
static void try_quota(struct tn__simulation *simulation)
{
    const struct tn__etcd_quota_request usual = {.prefix = tn__span_of(TN_SIM_QUOTA_PREFIX)};
    const struct tn__etcd_quota_request tight = {
        .prefix = tn__span_of(QUOTA_KEY), .limit = simulation->writers->options.value_bytes + 100};
    const struct tn__etcd_delete_range_request all = {.key = usual.prefix,
                                                      .range_end = tn__span_of("b")};
    put_calmly(simulation);
    call_as_root(simulation, "KV/DeleteRange", &all);
    call_as_root(simulation, "Store/QuotaRemove", &usual);
    call_as_root(simulation, "Store/QuotaSet", &tight);
    put_in_doubt(simulation, QUOTA_KEY);
    await_writers(simulation);
    call_as_root(simulation, "Store/QuotaRemove", &tight);
}

/* Members under faults commit little. So the writers and etcd's other clients also get some time
 * in which only their own requests have faults. */
static void try_faulty_requests(struct tn__simulation *simulation)
{
    tn__service_clients_rest(simulation->callers, false);
    tn__sim_writers_rest(simulation->writers, false);
    run_for(simulation, FAULTY_REQUESTS_NS);
    tn__service_clients_rest(simulation->callers, true);
    tn__sim_writers_rest(simulation->writers, true);
    await_writers(simulation);
    run_for(simulation, TN_WRITER_ROUND_NS); /* the last late requests arrive */
}

/* ---- All trials ------------------------------------------------------------------------------ */

/* A small store may be full. P3 needs a majority and a second member that serves clients.
 * A leader with another cluster key replaces the tokens' secret, and P3 does not outlast that. */
static bool suits_trials(const struct tn__simulation *simulation)
{
    const struct tn__world *world = simulation->world;
    bool has_room = world->options.service.quota_bytes >
                    TRIAL_VALUES_MAX * simulation->writers->options.value_bytes;
    uint32_t servers_count = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        servers_count += tn__world_is_full(world, i) && tn__lock_trials_is_voter(world, i);
    }
    return has_room && world->options.service.has_one_key != 0 && world->lasting == 0 &&
           servers_count >= 2 && tn__jobs_can_spare_voter(world);
}

void tn__simulation_try_writes(struct tn__simulation *simulation)
{
    if (simulation->writers == NULL || has_failed(simulation)) {
        return;
    }
    try_faulty_requests(simulation);
    await_all_voters(simulation);
    if (!has_failed(simulation) && suits_trials(simulation)) {
        simulation->writers->without_sessions = 0;
        for (uint32_t kind = TN_SITUATION_CRASH;
             kind <= TN_SITUATION_PARTITION && !has_failed(simulation); kind++) {
            try_fault(simulation, (enum tn__write_situation)kind);
        }
        /* After a violation no trial awaits its write, so the next one could not begin. */
        void (*const trials[])(struct tn__simulation *) = {try_slow_commit, try_checkpoints,
                                                           try_quota, try_restarts};
        for (size_t i = 0; i < sizeof(trials) / sizeof(trials[0]) && !has_failed(simulation); i++) {
            trials[i](simulation);
        }
    }
    tn__simulation_compare_stores(simulation, "converged");
}
