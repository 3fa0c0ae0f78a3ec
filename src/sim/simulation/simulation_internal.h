/* The state of a run, and the waits that the files simulation*.c share. */
#ifndef TN_SIM_SIMULATION_INTERNAL_H
#define TN_SIM_SIMULATION_INTERNAL_H

#include "sim/simulation/simulation.h"

#define PATIENCE_NS (60 * TN_SECOND)

struct tn__simulation {
    struct tn__world *world;
    struct tn__lease_judge *leases;
    struct tn__log_judge *logs;
    struct tn__members_judge *members;
    struct tn__witness_judge *witnesses;
    struct tn__placement_judge *placements;
    struct tn__progress_judge *progress;
    struct tn__members_truth *truth;
    struct tn__step_judge *steps;
    struct tn__answer_judge *member_answers;
    struct tn__digest_judge *digests;
    struct tn__spread_judge *spread_judge;
    struct tn__faults *faults;
    struct tn__lock_clients *locks;
    struct tn__lock_trials *lock_trials;
    struct tn__jobs *jobs;           /* NULL: the seed has none */
    struct tn__sim_writers *writers; /* likewise */
    struct tn__registry *registry;   /* likewise */
    struct tn__log_clients *clients;
    struct tn__service_judge *service;
    struct tn__service_clients *callers;
    struct tn__calm_judge *calm_judge; /* these three are NULL unless the world is calm */
    struct tn__calm_programs *calm_programs;
    struct tn__calm_operator *calm_operator;
    struct tn__space_judge *space_judge; /* these two are NULL unless it has the advised disks */
    struct tn__source_judge *source_judge;
    uint64_t answers;       /* that clients had when the wait for more of them began */
    uint64_t ended_tenures; /* in the steady phase */
    uint64_t hash[2];       /* of all that was seen so far */
    tn_time healed_at;
    struct tn__swarm swarm;
    const struct tn__simulation_sabotage *sabotage;
};

static inline bool has_failed(const struct tn__simulation *simulation)
{
    return simulation->world->violations.count != 0;
}

static inline void run_for(struct tn__simulation *simulation, tn_time span)
{
    tn__world_run(simulation->world, simulation->world->now + span);
}

typedef bool is_so(const struct tn__simulation *simulation);

/* Run until it is so, or a rule is broken. False: that takes longer than `patience`. */
static inline bool comes_true(struct tn__simulation *simulation, tn_time patience, is_so *is_done)
{
    tn_time until = simulation->world->now + patience;
    while (!has_failed(simulation) && !is_done(simulation)) {
        if (simulation->world->now >= until) {
            return false;
        }
        run_for(simulation, patience / 600 + 1);
    }
    return true;
}

/* Run until it is so. If that takes longer than `patience`, the rule is broken. */
static inline void await(struct tn__simulation *simulation, tn_time patience, is_so *is_done,
                         const char *rule, const char *text)
{
    if (!comes_true(simulation, patience, is_done)) {
        tn__world_object(simulation->world, TN_WORLD_NONE, rule, "%s", text);
    }
}

/* Real time that the slowest clock needs for a local span. */
static inline tn_time stretched(const struct tn__simulation *simulation, tn_time local)
{
    uint32_t slowest = 1000000 - simulation->swarm.world.lease.drift_ppm;
    return local / slowest * 1000000 + local % slowest * 1000000 / slowest + 1;
}

static inline const struct tn_lease_table_options *table_of(const struct tn__simulation *simulation)
{
    return &simulation->world->options.lease.tables[0];
}

/* The usual delay of a frame between the two sound members that are farthest apart. */
static inline tn_time delay_of(const struct tn__swarm *swarm)
{
    return swarm->faults.delay_ns + tn__faults_route_ns(&swarm->faults);
}

/* Without faults, a command takes far less. */
static inline tn_time command_ns(const struct tn__swarm *swarm)
{
    const struct tn__faults_options *faults = &swarm->faults;
    return 20 * (delay_of(swarm) + faults->sync_ns + faults->apply_ns) + swarm->world.log.resend_ns;
}

/* Have the logs and state machines of all sound members converged? */
bool tn__simulation_are_equal(const struct tn__simulation *simulation);

/* Read at each member, then run until `is_equal` holds. If it never does, `rule` is broken. */
void tn__simulation_await_equality(struct tn__simulation *simulation, is_so *is_equal,
                                   const char *rule);

/* If programs spread the leaders, each group must get its preferred one, and keep it. That member
 * may still be suspect for so many lease times. */
void tn__simulation_try_spreading(struct tn__simulation *simulation, uint32_t suspicion_leases);

/* Put etcd's server through the trial that the seed has picked (enum tn__trial). */
void tn__simulation_try_store(struct tn__simulation *simulation);

/* Run until all sound members have converged, and serve etcd's clients. */
void tn__simulation_await_stores(struct tn__simulation *simulation);

/* In some seeds with a store, restart all members twice in order. A lease must keep its age. */
void tn__simulation_try_stored_ages(struct tn__simulation *simulation);

/* Stop all members in order and at the same time, and start them again. */
void tn__simulation_restart_members(struct tn__simulation *simulation);

/* Stop a member in order, and start it again. */
void tn__simulation_restart_member(struct tn__simulation *simulation, uint32_t process);

/* Run the trials of once-only writes, if the seed has writers and can spare a member. */
void tn__simulation_try_writes(struct tn__simulation *simulation);

/* Run the trials of registrations and watches, if the seed has a registry. */
void tn__simulation_try_registry(struct tn__simulation *simulation);

/* Start etcd's clients again. If they get no answers, `rule` is broken. */
void tn__simulation_await_callers(struct tn__simulation *simulation, const char *rule);

/* Stop etcd's clients, and compare the members' key-value stores when the logs have converged. */
void tn__simulation_compare_stores(struct tn__simulation *simulation, const char *rule);

/* Give a calm world its judge, its programs and its operator. */
void tn__simulation_begin_calm(struct tn__simulation *simulation);

/* Run until their calls and tasks have ended, and the members are equal. */
void tn__simulation_end_calm(struct tn__simulation *simulation);

#endif
