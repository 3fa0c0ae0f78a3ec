/* The trials of the registry after the random faults: registry.returns and watch.follows. */
#include "sim/judges/lock_trials.h"
#include "sim/simulation/simulation_internal.h"

#define FAULTY_REQUESTS_NS (20 * TN_SECOND)

static bool has_keys(const struct tn__simulation *simulation)
{
    return tn__registry_has_keys(simulation->registry);
}

static bool is_followed(const struct tn__simulation *simulation)
{
    return tn__registry_is_followed(simulation->registry);
}

/* An election, and a few commands. */
static tn_time slack_ns(const struct tn__simulation *simulation)
{
    return stretched(simulation, table_of(simulation)->acceptor_ns) +
           4 * command_ns(&simulation->swarm);
}

/* The key of a killed service expires first. Then a check of the next one repairs it. */
static void await_keys(struct tn__simulation *simulation, const char *text)
{
    tn_time ttl_ns = stretched(simulation, simulation->swarm.registry.ttl_ns);
    await(simulation, 2 * ttl_ns + slack_ns(simulation), has_keys, "registry.returns", text);
}

/* A watch leaves a stream within twice its timeout. It then needs as long for the next endpoint. */
static void await_watchers(struct tn__simulation *simulation, uint32_t server, const char *text)
{
    tn__registry_touch(simulation->registry, server);
    run_for(simulation, slack_ns(simulation));
    await(simulation, 4 * TN_REGISTRY_TIMEOUT_NS, is_followed, "watch.follows", text);
}

/* A full voter without a lasting fault, other than `except`. TN_WORLD_NONE: there is none. */
static uint32_t find_server(const struct tn__world *world, uint32_t except)
{
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (i != except && tn__lock_trials_is_voter(world, i) && tn__world_is_full(world, i) &&
            !tn__world_stays_faulty(world, i)) {
            return i;
        }
    }
    return TN_WORLD_NONE;
}

static void try_outage(struct tn__simulation *simulation)
{
    struct tn__world *world = simulation->world;
    uint32_t victim = tn__registry_begin_outage(simulation->registry);
    uint32_t server = find_server(world, victim);
    if (server == TN_WORLD_NONE) {
        return;
    }
    if (tn__random_below(&world->random, 2) == 0) {
        tn__world_pause(world, victim);
        await_watchers(simulation, server, "a watcher stays at a frozen member");
        tn__world_resume(world, victim, false);
    } else {
        tn__faults_impose(simulation->faults, TN_FAULT_CUT_OFF, victim);
        await_watchers(simulation, server, "a watcher stays at a member that is cut off");
        tn__faults_lift(simulation->faults, TN_FAULT_CUT_OFF, victim);
    }
}

/* Members under faults commit little. So the programs also get some time in which only their own
 * requests have faults. */
static void try_faulty_requests(struct tn__simulation *simulation)
{
    tn__service_clients_rest(simulation->callers, false);
    tn__registry_rest(simulation->registry, false);
    run_for(simulation, FAULTY_REQUESTS_NS);
    tn__service_clients_rest(simulation->callers, true);
    tn__registry_rest(simulation->registry, true);
    run_for(simulation, TN_REGISTRY_LATE_NS);
}

void tn__simulation_try_registry(struct tn__simulation *simulation)
{
    struct tn__world *world = simulation->world;
    if (simulation->registry == NULL || has_failed(simulation)) {
        return;
    }
    try_faulty_requests(simulation);
    tn__simulation_await_stores(simulation);
    await_keys(simulation, "a key is wrong long after all faults have ended");
    uint32_t server = find_server(world, TN_WORLD_NONE);
    if (server != TN_WORLD_NONE) {
        tn__registry_clear(simulation->registry, server);
        run_for(simulation, command_ns(&simulation->swarm));
        await_keys(simulation, "a deleted key does not return");
        await_watchers(simulation, server, "a watcher lacks a change without a fault");
        tn__registry_kill_streams(simulation->registry);
        await_watchers(simulation, server, "a watcher stays on a dead stream");
    }
    if (world->lasting == 0 && tn__jobs_can_spare_voter(world)) {
        try_outage(simulation);
    }
    tn__registry_stop(simulation->registry);
    await_keys(simulation, "the key of a killed service stays");
    tn__simulation_compare_stores(simulation, "converged");
}
