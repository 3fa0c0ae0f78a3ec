/* The trials of etcd's server after the random faults: a change of the leader, a member that is
 * alone, stalled or far behind, and a long command. */
#include "common/base/assert.h"
#include "common/base/random.h"
#include "sim/simulation/simulation_internal.h"

/* The clients fill more slots than these while a member is paused. */
#define KEPT_SLOTS_MAX 8U

/* All members have all, are sure of the leases if they can be, and no slow write is left. */
static bool is_whole(const struct tn__simulation *simulation)
{
    const struct tn__world *world = simulation->world;
    tn_time soon = world->now + command_ns(&simulation->swarm);
    bool is = tn__simulation_are_equal(simulation);
    for (uint32_t i = 0; i < world->nodes_count && is; i++) {
        const struct tn__world_process *process = &world->processes[i];
        if (tn__world_stays_faulty(world, i)) {
            continue;
        }
        for (uint32_t job = TN_JOB_WRITE; job < TN_JOBS_END; job++) {
            is = is && (job == TN_JOB_SERVE || process->jobs[job].at <= soon);
        }
        is = is && (!tn__world_is_full(world, i) ||
                    (tn__world_service(world, i)->service.is_open &&
                     tn__service_is_sure(&tn__world_service(world, i)->service)));
    }
    return is;
}

static bool is_settled(const struct tn__simulation *simulation)
{
    return !tn__service_judge_has_lease(simulation->service, TN_SIM_TTL_MAX) &&
           tn__service_judge_is_settled(simulation->service);
}

static bool have_callers_gone_on(const struct tn__simulation *simulation)
{
    return simulation->world->counts.answers >= simulation->answers + 8;
}

void tn__simulation_await_callers(struct tn__simulation *simulation, const char *rule)
{
    simulation->answers = simulation->world->counts.answers;
    tn__service_clients_rest(simulation->callers, false);
    await(simulation, PATIENCE_NS, have_callers_gone_on, rule,
          "etcd's clients get no answers long after all faults have ended");
}

/* A restarted member and each peer exchange a handshake, which has their lease times (Q5). */
static void connect_restarted(struct tn__world *world, uint32_t process)
{
    for (uint32_t peer = 0; peer < world->nodes_count; peer++) {
        if (peer != process) {
            tn__world_connect(world, process, peer);
            tn__world_connect(world, peer, process);
        }
    }
}

/* Run until the orderly stop of the process has ended. */
static void await_stop(struct tn__simulation *simulation, uint32_t process)
{
    struct tn__world *world = simulation->world;
    tn_time until = world->now + stretched(simulation, 2 * TN_STOP_NS);
    while (tn__world_is_up(world, process) && tn__world_step(world, until)) {
    }
    if (tn__world_is_up(world, process)) {
        tn__world_object(world, process, "restart", "an orderly stop does not end in time");
        tn__world_crash(world, process, TN_SIM_DISK_PROCESS_ONLY, 0);
    }
}

static void stop_member(struct tn__simulation *simulation, uint32_t process)
{
    tn__world_close(simulation->world, process);
    await_stop(simulation, process);
}

void tn__simulation_restart_member(struct tn__simulation *simulation, uint32_t process)
{
    stop_member(simulation, process);
    if (simulation->world->processes[process].has_left) {
        return; /* the operator may remove a member during the trials */
    }
    tn_assert(tn__world_start(simulation->world, process) == TN_OK);
    connect_restarted(simulation->world, process);
}

void tn__simulation_restart_members(struct tn__simulation *simulation)
{
    struct tn__world *world = simulation->world;
    for (uint32_t i = 0; i < world->options.nodes_count; i++) {
        tn__world_close(world, i);
    }
    for (uint32_t i = 0; i < world->options.nodes_count; i++) {
        await_stop(simulation, i);
    }
    for (uint32_t i = 0; i < world->options.nodes_count; i++) {
        tn_assert(tn__world_start(world, i) == TN_OK);
        connect_restarted(world, i);
    }
}

/* The judge sees to it that this prolongs no lease. */
static void change_leader(struct tn__simulation *simulation, uint32_t process)
{
    struct tn__world *world = simulation->world;
    tn__service_clients_rest(simulation->callers, true);
    run_for(simulation, tn__random_below(&world->random, TN_SIM_TTL_MAX * TN_SECOND / 2));
    tn_time restart_ns = stretched(simulation, table_of(simulation)->restart_wait_ns) +
                         command_ns(&simulation->swarm);
    if (simulation->swarm.trial == TN_TRIAL_RESTART) {
        stop_member(simulation, process);
        run_for(simulation, restart_ns);
    } else if (simulation->swarm.trial == TN_TRIAL_ROLLING) {
        tn__simulation_restart_member(simulation, process);
        tn_maybe(comes_true(simulation, restart_ns, is_whole));
    }
    tn__service_judge_unsettle(simulation->service);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        tn__world_hand_over(world, i, 0, world->processes[process].id);
    }
}

/* The judge sees to it that the member's clients do not wait in silence, and get no old answers. */
static void hinder(struct tn__simulation *simulation, uint32_t process)
{
    struct tn__world *world = simulation->world;
    enum tn__trial trial = simulation->swarm.trial;
    tn_time span = stretched(simulation, 4 * table_of(simulation)->proposer_ns + 7 * TN_SECOND);
    tn__service_judge_calm(simulation->service, false);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (i != process && trial != TN_TRIAL_STALL) {
            tn__world_pause(world, i);
        }
    }
    if (trial == TN_TRIAL_COLD) {
        tn__world_crash(world, process, TN_SIM_DISK_PROCESS_ONLY, 0);
        tn_assert(tn__world_start(world, process) == TN_OK);
    }
    tn__world_service(world, process)->is_stalled = trial != TN_TRIAL_ALONE;
    run_for(simulation, TN_SECOND);
    tn__service_clients_rest(simulation->callers, trial == TN_TRIAL_STALL);
    run_for(simulation, span - TN_SECOND);
    tn__service_clients_rest(simulation->callers, true);
    if (tn__world_service(world, process) != NULL) { /* else the operator has removed it */
        tn__world_service(world, process)->is_stalled = false;
    }
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        tn__world_resume(world, i, false);
    }
    if (trial == TN_TRIAL_COLD) {
        connect_restarted(world, process); /* the frozen peers could not answer earlier */
    }
    tn__simulation_await_equality(simulation, is_whole, "converged");
    tn__service_judge_calm(simulation->service, true);
}

/* A running member with watchers or users, if the others can go on without it, and drop their slots
 * at a checkpoint. TN_WORLD_NONE: there is none. */
static uint32_t find_watched(const struct tn__world *world, bool has_users)
{
    bool may_pass = world->lasting == 0 && world->options.nodes_count >= 3 &&
                    world->options.checkpoint_bytes != 0 &&
                    world->options.keep_slots <= KEPT_SLOTS_MAX;
    for (uint32_t i = 0; i < world->nodes_count && may_pass; i++) {
        const struct tn__world_service *host = tn__world_service(world, i);
        if (host != NULL && (has_users || host->service.watch_count.watchers > 0)) {
            return i;
        }
    }
    return TN_WORLD_NONE;
}

/* The others drop the slots that a paused member has missed, and its connections end. So it loads a
 * checkpoint while it has clients, and while the store is already ahead of that checkpoint. */
static void leave_behind(struct tn__simulation *simulation, bool has_users)
{
    struct tn__world *world = simulation->world;
    uint32_t process = find_watched(world, has_users);
    if (process == TN_WORLD_NONE || has_failed(simulation)) {
        return;
    }
    tn__service_clients_rest(simulation->callers, false);
    tn__world_pause(world, process);
    run_for(simulation, stretched(simulation, table_of(simulation)->proposer_ns + 2 * TN_SECOND));
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        tn__world_checkpoint(world, i, 0);
    }
    run_for(simulation, TN_SECOND);
    for (uint32_t i = world->frames_count; i > 0; i--) {
        if (world->frames[i - 1]->to == process) {
            tn__world_drop_frame(world, world->frames[i - 1]);
        }
    }
    tn__world_resume(world, process, false);
    connect_restarted(world, process);
    run_for(simulation, 2 * TN_SECOND);
    tn__service_clients_rest(simulation->callers, true);
    tn__simulation_await_equality(simulation, is_whole, "converged");
}

static void set_stepping(struct tn__world *world, uint32_t process, bool takes_steps)
{
    struct tn__world_service *host = tn__world_service(world, process);
    if (host != NULL) {
        host->is_stalled = host->takes_steps = takes_steps;
    }
}

/* The judge sees to it that all clients may wait. */
static void execute_slowly(struct tn__simulation *simulation, uint32_t process)
{
    struct tn__world *world = simulation->world;
    tn_time span = stretched(simulation, 2 * table_of(simulation)->proposer_ns + 8 * TN_SECOND);
    /* Until the cluster has been steady for two ticks, a member may still answer "no leader". */
    run_for(simulation, stretched(simulation, table_of(simulation)->proposer_ns + 2 * TN_SECOND) +
                            command_ns(&simulation->swarm));
    tn__service_judge_calm(simulation->service, false);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        set_stepping(world, i, true);
    }
    run_for(simulation, 2 * TN_SECOND);
    /* A stalled executor retries within a second. The steps must go on until then: a real command
     * is executed with its last step, and a leader without progress gives way. */
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        struct tn__world_service *host = tn__world_service(world, i);
        if (host != NULL) {
            host->is_stalled = i == process;
        }
    }
    run_for(simulation, TN_SECOND);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        set_stepping(world, i, i == process);
    }
    tn__service_clients_rest(simulation->callers, true);
    run_for(simulation, span);
    set_stepping(world, process, false);
    tn__simulation_await_equality(simulation, is_whole, "converged");
    run_for(simulation, stretched(simulation, 3 * TN_SECOND)); /* Y10 */
    tn__service_judge_calm(simulation->service, true);
}

void tn__simulation_compare_stores(struct tn__simulation *simulation, const char *rule)
{
    tn__service_clients_rest(simulation->callers, true);
    tn__simulation_await_equality(simulation, tn__simulation_are_equal, rule);
    if (!has_failed(simulation)) {
        tn__service_judge_stores(simulation->service);
    }
}

/* A full member without a lasting fault, drawn. TN_WORLD_NONE: changes have left only a full member
 * whose fault does not show yet, so there is no trial. */
static uint32_t draw_sound_server(struct tn__world *world)
{
    uint32_t first = tn__world_someone(world, &world->random);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        uint32_t process = (first + i) % world->nodes_count;
        if (tn__world_service(world, process) != NULL && !tn__world_stays_faulty(world, process)) {
            return process;
        }
    }
    return TN_WORLD_NONE;
}

/* A frame is lost only with its connection. Without a new one, a proposal that was forwarded in it
 * would keep its place for four election timeouts (N4).
 * Where a lasting fault allows no new connection, the old one ends. */
static void end_lost_forwards(struct tn__simulation *simulation)
{
    struct tn__world *world = simulation->world;
    for (uint32_t i = 0; i < world->nodes_count * world->nodes_count; i++) {
        uint32_t process = i / world->nodes_count;
        uint32_t peer = i % world->nodes_count;
        if (process != peer) {
            tn__world_connect(world, process, peer);
            tn__faults_end_silent_connection(simulation->faults, process, peer);
        }
    }
}

void tn__simulation_await_stores(struct tn__simulation *simulation)
{
    end_lost_forwards(simulation);
    tn__simulation_await_equality(simulation, is_whole, "converged");
}

static void refuse_expiries(struct tn__world *world, bool refuses)
{
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        struct tn__world_service *host = tn__world_service(world, i);
        if (host != NULL) {
            host->refuses_expiry = refuses;
        }
    }
}

void tn__simulation_try_store(struct tn__simulation *simulation)
{
    struct tn__world *world = simulation->world;
    tn__simulation_await_stores(simulation);
    /* Few of these checkpoints have other permissions than the member, so there are more. */
    bool has_users = !simulation->swarm.has_jobs && simulation->swarm.callers.has_auth != 0;
    for (uint32_t i = has_users ? 12 : 1; i > 0; i--) {
        leave_behind(simulation, has_users);
    }
    if (!simulation->swarm.has_jobs && world->options.seed % 8 == 0) {
        refuse_expiries(world, true); /* lease.P3: the leader must propose them again */
        run_for(simulation, 5 * TN_SECOND);
        refuse_expiries(world, false);
    }
    tn__service_judge_calm(simulation->service, true);
    tn__simulation_await_callers(simulation, "liveness");
    uint32_t process = draw_sound_server(world);
    if (has_failed(simulation)) {
        return;
    }
    if (process == TN_WORLD_NONE) {
        tn__service_clients_rest(simulation->callers, true);
    } else if (simulation->swarm.trial == TN_TRIAL_LONG) {
        execute_slowly(simulation, process);
    } else if (simulation->swarm.trial <= TN_TRIAL_HAND_OVER) {
        change_leader(simulation, process);
    } else {
        hinder(simulation, process);
    }
    await(simulation, PATIENCE_NS, is_settled, "liveness", "etcd's clients still wait");
    tn__service_judge_calm(simulation->service, false);
    tn__simulation_compare_stores(simulation, "converged");
}
