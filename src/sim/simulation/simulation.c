/* A run; the header tells its shape. */
#include "sim/simulation/simulation.h"

#include <stdlib.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "sim/faults/operator.h"
#include "sim/judges/allowances.h"
#include "sim/judges/answer_judge.h"
#include "sim/judges/convergence_judge.h"
#include "sim/judges/digest_judge.h"
#include "sim/judges/forward_trials.h"
#include "sim/judges/lead_judge.h"
#include "sim/judges/members_judge.h"
#include "sim/judges/placement_judge.h"
#include "sim/judges/progress_judge.h"
#include "sim/judges/spread_judge.h"
#include "sim/judges/stall_judge.h"
#include "sim/judges/step_judge.h"
#include "sim/simulation/simulation_internal.h"
#include "sim/world/world_digests.h"

#define CRC_OFFSET 12U /* of a frame's checksum, which stands for all its bytes */
#define STEADY_LEASES 10U
#define RETRY_NS (2 * TN_SECOND) /* a failed write is tried again after a second (F4) */
#define VARIED_PLACES_MAX 3072U  /* slots and waiting proposals that world_options.c can draw */
#define MOVE_LEASES 8U /* two requests of the preferred voter, the rest of a lease, an election */
#define WHY_BYTES 128U

static void hash_sight(void *context, const struct tn__sight *sight)
{
    struct tn__simulation *simulation = context;
    if (sight->message != NULL || sight->item != NULL || sight->kind == TN_SIGHT_APPEND ||
        sight->kind == TN_SIGHT_TURN_ENDED) {
        return; /* other kinds show it again */
    }
    uint64_t words[7] = {(uint64_t)sight->kind << 32 | sight->process << 8 | sight->group,
                         sight->real, sight->local, sight->word};
    if (sight->lease != NULL) {
        words[4] = sight->lease->ballot.counter ^ sight->lease->deadline;
    } else if (sight->notice != NULL) {
        words[4] = sight->notice->number << 8 | sight->notice->kind;
    } else if (sight->frame != NULL && sight->frame->bytes_count >= CRC_OFFSET + 4) {
        words[4] = sight->frame->serial << 32 | tn__get_u32(sight->frame->bytes + CRC_OFFSET);
    } else if (sight->record != NULL) {
        words[4] = sight->record->write << 32 ^ sight->record->checksum;
    } else if (sight->parcel != NULL) {
        words[4] =
            XXH3_64bits(sight->parcel->bytes.at, sight->parcel->bytes.count) + sight->parcel->code;
    } else if (sight->entries_count > 0) {
        words[4] = tn__log_value_digest(&sight->entries[0].value);
    }
    memcpy(&words[5], simulation->hash, sizeof(simulation->hash));
    XXH128_hash_t hash = XXH3_128bits(words, sizeof(words));
    simulation->hash[0] = hash.high64;
    simulation->hash[1] = hash.low64;
}

/* ---- Phases ---------------------------------------------------------------------------------- */

static void begin_phase(struct tn__simulation *simulation, enum tn__simulation_phase phase)
{
    if (simulation->sabotage != NULL) {
        simulation->sabotage->begin(simulation->sabotage->context, simulation->world, phase);
    }
}

/* ---- Leases ---------------------------------------------------------------------------------- */

static bool are_owned(const struct tn__simulation *simulation)
{
    for (uint32_t i = 0; i < simulation->swarm.faults.names_count; i++) {
        char name = (char)('a' + i);
        if (tn__lease_judge_owner(simulation->leases, 0, &name, 1) == TN_WORLD_NONE) {
            return false;
        }
    }
    return true;
}

static uint64_t all_tenures(const struct tn__simulation *simulation)
{
    uint64_t tenures = 0;
    for (uint32_t i = 0; i < simulation->swarm.faults.names_count; i++) {
        char name = (char)('a' + i);
        tenures += tn__lease_judge_tenures(simulation->leases, 0, &name, 1);
    }
    return tenures;
}

/* How long it may take, from healing, until every name has an owner. */
static tn_time patience_of(const struct tn__simulation *simulation)
{
    const struct tn_lease_table_options *table = table_of(simulation);
    tn_time local = 2 * (table->acceptor_ns + table->restart_wait_ns) + 4 * table->proposer_ns +
                    64 * delay_of(&simulation->swarm) + RETRY_NS +
                    16 * simulation->swarm.faults.granularity;
    return stretched(simulation, local);
}

/* Liveness: within that time everything has an owner. */
static void await_first_owners(struct tn__simulation *simulation, const char *rule)
{
    await(simulation, patience_of(simulation), are_owned, rule,
          "a name has no owner long after all faults have ended");
}

static bool may_move_to_preferred(const struct tn__simulation *simulation)
{
    return simulation->swarm.faults.priorities != 0;
}

/* The members that can win a name, and then fail to renew it: their links are slow or flap. */
static tn_member_set may_lose_names(const struct tn__simulation *simulation)
{
    const struct tn__conditions *conditions = &simulation->world->conditions;
    tn_member_set members = 0;
    for (uint32_t i = 0; i < simulation->world->nodes_count; i++) {
        members |= tn__conditions_slow_links(conditions, i) ? 1U << i : 0;
    }
    return members;
}

/* The same when all that time is over, so that the owners have come to rest. */
static void await_owners(struct tn__simulation *simulation, const char *rule)
{
    if (has_failed(simulation) || simulation->swarm.faults.names_count == 0) {
        return;
    }
    run_for(simulation, patience_of(simulation));
    tn_time more = may_move_to_preferred(simulation) || may_lose_names(simulation) != 0
                       ? stretched(simulation, 2 * table_of(simulation)->acceptor_ns)
                       : 0;
    await(simulation, more, are_owned, rule,
          "a name has no owner long after all faults have ended");
}

/* Count the tenures that end at a member with sound links. */
static void see_tenure_end(void *context, const struct tn__sight *sight)
{
    struct tn__simulation *simulation = context;
    const struct tn_notice *notice = sight->lease;
    if (notice != NULL && (notice->kind == TN_NOTICE_LOST || notice->kind == TN_NOTICE_RELEASED) &&
        notice->name_bytes == 1 &&
        (uint32_t)(notice->name[0] - 'a') < simulation->swarm.faults.names_count) {
        bool is_slow = (may_lose_names(simulation) >> sight->process & 1U) != 0;
        simulation->ended_tenures += !TN_ALLOWS(simulation->world, SLOW_OWNER, is_slow);
    }
}

/* No alternation: an owner with sound links goes on owning. With different priorities a name
 * may move to the preferred node, which takes a while, and no further. */
static void await_steadiness(struct tn__simulation *simulation)
{
    uint32_t names = simulation->swarm.faults.names_count;
    if (has_failed(simulation) || names == 0) {
        return;
    }
    tn__world_observe(simulation->world, see_tenure_end, simulation);
    begin_phase(simulation, TN_SIMULATION_STEADY);
    run_for(simulation, STEADY_LEASES * stretched(simulation, table_of(simulation)->proposer_ns));
    uint64_t allowed = may_move_to_preferred(simulation) ? 3ULL * names : 0;
    if (simulation->ended_tenures > 0 &&
        !TN_ALLOWS(simulation->world, PREFERRED_OWNER, simulation->ended_tenures <= allowed)) {
        tn__world_object(simulation->world, TN_WORLD_NONE, "steady",
                         "owners change although nothing is wrong");
    }
}

static void try_locks(struct tn__simulation *simulation)
{
    const struct tn__swarm *swarm = &simulation->swarm;
    if (has_failed(simulation) || swarm->locks.count == 0 || swarm->has_jobs) {
        return;
    }
    const struct tn__lock_trials_options options = {
        .seed = swarm->locks.seed,
        .delay_ns = tn__faults_round_trip_ns(&swarm->faults) / 2 + 1,
        .jitter_ns = delay_of(swarm),
        .step_ns = swarm->faults.granularity,
        .lease_ns = stretched(simulation, table_of(simulation)->acceptor_ns)};
    simulation->lock_trials = tn__lock_trials_new(simulation->world, simulation->locks, &options);
    tn__lock_trials_alone(simulation->lock_trials);
    tn__lock_trials_race(simulation->lock_trials);
    tn__lock_trials_race(simulation->lock_trials);
    tn__lock_trials_queue(simulation->lock_trials);
    tn__lock_trials_churn(simulation->lock_trials);
    tn__forward_trials_run(simulation->world, simulation->locks, &options);
}

static bool are_settled(const struct tn__simulation *simulation)
{
    return tn__faults_settled(simulation->faults);
}

static bool are_timed(const struct tn__simulation *simulation)
{
    return tn__faults_are_timed(simulation->faults);
}

/* All nodes hear of the newest change of voters; then as after healing. */
static void await_members(struct tn__simulation *simulation)
{
    if ((simulation->swarm.faults.faults & TN_MEMBER_FAULTS) == 0) {
        return;
    }
    /* Whole nodes come and go in several steps, and each change of the voters waits (J6). */
    bool many = simulation->swarm.world.changes != 0;
    tn_time patience =
        many ? PATIENCE_NS + 40 * patience_of(simulation) : 2 * patience_of(simulation);
    await(simulation, patience, are_settled, "members",
          "a change of members does not end long after all faults have");
    tn__faults_want_all(simulation->faults);
}

/* ---- Logs ------------------------------------------------------------------------------------ */

/* The judge of progress has tried the other groups. */
static bool may_call_dissolved_group(const struct tn__simulation *simulation)
{
    for (uint32_t g = 0; g < simulation->world->options.groups_count; g++) {
        if (tn__log_judge_is_dissolved(simulation->logs, g)) {
            return true;
        }
    }
    return false;
}

/* One more call of each client, on average. */
static bool have_gone_on(const struct tn__simulation *simulation)
{
    return simulation->world->counts.answers >=
               simulation->answers + 4ULL * simulation->swarm.clients.count ||
           TN_ALLOWS(simulation->world, DISSOLVED_GROUP, may_call_dissolved_group(simulation));
}

static bool no_call_waits(const struct tn__simulation *simulation)
{
    return tn__log_clients_waiting(simulation->clients) == 0;
}

bool tn__simulation_are_equal(const struct tn__simulation *simulation)
{
    char bytes[WHY_BYTES];
    struct tn__text why;
    tn__text_init(&why, bytes, sizeof(bytes));
    return tn__has_converged(simulation->truth, &why);
}

/* No payload is kept without a reference (R). The batches of a disk that hangs refer to some. */
static bool is_memory_free(const struct tn__simulation *simulation)
{
    const struct tn__world_options *options = &simulation->world->options;
    uint64_t places = options->varies != 0 ? VARIED_PLACES_MAX
                                           : options->log.retain_slots + options->log.waiting_max;
    uint64_t most = 64 + 2 * places * options->groups_count;
    bool is_free = true;
    for (uint32_t i = 0; i < simulation->world->nodes_count; i++) {
        const struct tn__world_process *process = &simulation->world->processes[i];
        uint64_t unwritten = process->batches[0].entries_count + process->batches[1].entries_count;
        is_free = is_free && process->blocks <= most + unwritten;
    }
    return is_free;
}

/* In a free group no member leads without need. So a read at each member resolves the open slots
 * (Reads 3). */
static void resolve_open_slots(struct tn__simulation *simulation)
{
    struct tn__world *world = simulation->world;
    for (uint32_t i = 0; i < world->nodes_count && !has_failed(simulation); i++) {
        for (uint32_t g = 0; g < world->options.groups_count && tn__world_is_up(world, i); g++) {
            if (world->processes[i].groups[g].log == NULL || tn__world_serves(world, i, g)) {
                tn__world_read(world, i, g, TN_READ_LATEST, PATIENCE_NS, 0);
            }
        }
    }
}

void tn__simulation_await_equality(struct tn__simulation *simulation, is_so *is_equal,
                                   const char *rule)
{
    struct tn__world *world = simulation->world;
    resolve_open_slots(simulation);
    if (!comes_true(simulation, PATIENCE_NS, is_equal)) {
        char bytes[WHY_BYTES];
        struct tn__text why;
        tn__text_init(&why, bytes, sizeof(bytes));
        if (tn__has_converged(simulation->truth, &why)) {
            tn__text_add(&why, "a member's etcd server is not ready");
        }
        tn__world_object(world, TN_WORLD_NONE, rule, "members do not become equal: %s", bytes);
    }
}

static void come_to_rest(struct tn__simulation *simulation, const char *live, const char *equal)
{
    if (simulation->swarm.clients.count == 0) {
        return;
    }
    simulation->answers = simulation->world->counts.answers;
    tn__log_clients_direct(simulation->clients);
    await(simulation, PATIENCE_NS, have_gone_on, live,
          "clients get no answers long after all faults have ended");
    tn__log_clients_rest(simulation->clients, true);
    await(simulation, PATIENCE_NS, no_call_waits, live, "a call is never decided");
    tn__simulation_await_equality(simulation, tn__simulation_are_equal, equal);
    await(simulation, PATIENCE_NS, is_memory_free, "memory",
          "payloads are held that nothing refers to");
    tn__log_judge_readers(simulation->logs);
}

/* ---- A run ----------------------------------------------------------------------------------- */

/* The bound is that of an owner for each name, and six election timeouts. After four, a forward
 * without an answer counts as lost (N4). Then a free group may need an election. */
static void await_progress(struct tn__simulation *simulation)
{
    const struct tn__swarm *swarm = &simulation->swarm;
    if (swarm->world.groups_count > 0) {
        tn_time election = stretched(simulation, swarm->world.log.election_ns);
        tn__progress_judge_try(simulation->progress, patience_of(simulation) + 6 * election,
                               TN_SECOND + command_ns(swarm));
    }
}

void tn__simulation_try_spreading(struct tn__simulation *simulation, uint32_t suspicion_leases)
{
    const struct tn_lease_table_options *table = table_of(simulation);
    tn__spread_judge_try(simulation->spread_judge, stretched(simulation, table->hand_over_ns),
                         stretched(simulation, MOVE_LEASES * table->acceptor_ns),
                         stretched(simulation, suspicion_leases * table->proposer_ns));
}

static void try_leaders(struct tn__simulation *simulation)
{
    if (has_failed(simulation) || simulation->swarm.clients.count == 0) {
        return;
    }
    const struct tn_lease_table_options *table = table_of(simulation);
    tn_time waits = 2 * table->back_off_ns + 4 * simulation->swarm.faults.granularity;
    const struct tn__lead_times times = {
        .tries_slow = simulation->swarm.is_slow,
        .attempt_ns = 2 * tn__faults_round_trip_ns(&simulation->swarm.faults),
        .timeout_ns = stretched(simulation, simulation->swarm.world.log.election_ns),
        .lease_ns = stretched(simulation, table->proposer_ns),
        .acceptor_ns = stretched(simulation, table->acceptor_ns),
        .election_ns = command_ns(&simulation->swarm) + stretched(simulation, waits)};
    tn__lead_judge_try(simulation->world, simulation->logs, simulation->faults, &times,
                       simulation->healed_at);
    const struct tn__faults_options *faults = &simulation->swarm.faults;
    bool are_disks_quick = 16 * (faults->sync_ns + faults->granularity) <= table->proposer_ns;
    if (times.tries_slow && are_disks_quick && !has_failed(simulation)) {
        tn__stall_judge_try(simulation->world, simulation->faults, times.lease_ns);
    }
}

static bool is_told_to_recover(const struct tn__simulation *simulation)
{
    return tn__operator_is_told_to_recover(simulation->faults);
}

/* G4. Only a healed network lets a survivor find out in time that the majority is lost. */
static void run_recovery(struct tn__simulation *simulation)
{
    if (has_failed(simulation) || !tn__operator_lose_majority(simulation->faults)) {
        return;
    }
    if (simulation->healed_at != 0) {
        await(simulation, PATIENCE_NS, is_told_to_recover, "G4.named",
              "a majority is lost, and no refusal names tenure recover");
    }
    tn__log_judge_histories(simulation->logs); /* with the operations that are about to be lost */
    if (!has_failed(simulation)) {
        tn__operator_recover(simulation->faults);
        begin_phase(simulation, TN_SIMULATION_RECOVERED);
    }
}

static void run_faults(struct tn__simulation *simulation, uint64_t events, tn_time span)
{
    struct tn__world *world = simulation->world;
    uint64_t events_end = world->events + events;
    tn_time until = span != 0 ? world->now + span : TN_TIME_NEVER - 1;
    while (world->events < events_end && !has_failed(simulation) && tn__world_step(world, until)) {
    }
}

/* The clusters of a run share its events and its time. One that is lost again may last for a few
 * events only. */
static void run_episodes(struct tn__simulation *simulation,
                         const struct tn__simulation_request *request)
{
    const struct tn__swarm *swarm = &simulation->swarm;
    uint32_t count = swarm->losses_count + 1;
    uint64_t events = (request->events_max != 0 ? request->events_max : swarm->events) / count;
    run_faults(simulation, events, request->span_ns / count);
    for (uint32_t i = 1; i < count; i++) {
        uint64_t halvings = i + 1 < count ? 3 * tn__random_below(&simulation->world->random, 3) : 0;
        run_recovery(simulation);
        run_faults(simulation, events >> halvings, request->span_ns / count >> halvings);
    }
}

static void heal(struct tn__simulation *simulation)
{
    tn__lock_clients_stop(simulation->locks);
    tn__jobs_stop(simulation->jobs);
    tn__sim_writers_rest(simulation->writers, true);
    tn__registry_rest(simulation->registry, true);
    tn__faults_heal(simulation->faults);
    tn__members_truth_heal(simulation->truth);
    simulation->healed_at = simulation->world->now;
    begin_phase(simulation, TN_SIMULATION_HEALED);
    /* A change takes up to a minute. Without checkpoints the clients would fill the disk. */
    tn__log_clients_rest(simulation->clients, true);
    tn__service_clients_heal(simulation->callers);
    tn__world_compare_daily(simulation->world);
    tn__service_clients_rest(simulation->callers, true);
}

static void run_healed(struct tn__simulation *simulation)
{
    await_members(simulation);
    if (simulation->swarm.faults.retimes != 0) {
        await(simulation, patience_of(simulation), are_timed, "Q5",
              "all ask for one lease time, and a member does not use it");
    }
    await_progress(simulation);
    tn__log_clients_rest(simulation->clients, false);
    come_to_rest(simulation, "liveness", "converged");
    if (simulation->swarm.world.changes != 0 && !are_settled(simulation)) {
        /* An order with an unknown outcome lay in an open slot, which is decided only now. */
        await_members(simulation);
    }
    if (simulation->world->lasting == 0 && !simulation->swarm.is_slow) {
        tn__simulation_try_spreading(simulation, TN_SUSPICION_LEASES_MAX);
    }
    if (simulation->swarm.spares_lease_trials) {
        await_first_owners(simulation, "liveness");
        return;
    }
    await_owners(simulation, "liveness");
    await_steadiness(simulation);
    try_locks(simulation);
    if (simulation->swarm.world.store != 0) {
        tn__simulation_try_store(simulation);
    }
    try_leaders(simulation);
    tn__jobs_try(simulation->jobs, simulation->service,
                 tn__faults_round_trip_ns(&simulation->swarm.faults));
    tn__jobs_try_kinds(simulation->jobs, simulation->faults);
}

static void restart_all(struct tn__simulation *simulation)
{
    for (uint32_t i = 0; i < simulation->world->nodes_count; i++) {
        tn__world_crash(simulation->world, i, TN_SIM_DISK_LOSE_ALL, UINT64_MAX);
    }
    tn__faults_heal(simulation->faults);
    begin_phase(simulation, TN_SIMULATION_RESTARTED);
    await_progress(simulation);
    tn__log_clients_rest(simulation->clients, false);
    come_to_rest(simulation, "restart", "restart");
    await_first_owners(simulation, "restart");
    if (simulation->swarm.world.store != 0) {
        tn__simulation_await_callers(simulation, "restart");
        tn__simulation_compare_stores(simulation, "restart");
    }
}

/* The restart may have decided an order with an unknown outcome, which gives a group a new member
 * or a new state. */
static void try_flipped_bit(struct tn__simulation *simulation)
{
    if (simulation->world->options.compare_ns != 0 && simulation->swarm.world.changes != 0 &&
        !(are_settled(simulation) && tn__simulation_are_equal(simulation))) {
        await_members(simulation);
        tn__simulation_await_equality(simulation, tn__simulation_are_equal, "restart");
    }
    tn__digest_judge_try(simulation->digests, PATIENCE_NS);
}

static void run_after_faults(struct tn__simulation *simulation)
{
    heal(simulation);
    if (simulation->swarm.has_calm_loss) {
        run_recovery(simulation);
    }
    run_healed(simulation);
    tn__simulation_try_writes(simulation);
    tn__simulation_try_registry(simulation);
    tn__jobs_try_outages(simulation->jobs, simulation->faults,
                         tn__faults_round_trip_ns(&simulation->swarm.faults));
    if (!has_failed(simulation) && !simulation->swarm.spares_last_crash) {
        restart_all(simulation);
        tn__simulation_try_stored_ages(simulation);
        try_flipped_bit(simulation);
    }
}

static void fill_result(struct tn__simulation *simulation, struct tn__simulation_result *result)
{
    memcpy(result->hash, simulation->hash, sizeof(result->hash));
    result->events = simulation->world->events;
    result->simulated_ns = simulation->world->now;
    result->tenures = all_tenures(simulation);
    for (uint32_t g = 0; g < simulation->swarm.world.groups_count; g++) {
        result->committed += tn__log_judge_slots_count(simulation->logs, g);
    }
    result->counts = simulation->world->counts;
    result->jobs = tn__jobs_counts(simulation->jobs);
    result->writes = tn__sim_writers_counts(simulation->writers);
    result->registry = tn__registry_counts(simulation->registry);
    result->faults_on = simulation->swarm.faults.faults;
    result->scopes = tn__swarm_scopes(&simulation->swarm);
    result->violations = simulation->world->violations;
}

static void free_parts(struct tn__simulation *simulation)
{
    tn__jobs_free(simulation->jobs);
    tn__sim_writers_free(simulation->writers);
    tn__registry_free(simulation->registry);
    tn__world_free(simulation->world);
    free(simulation->digests);
    free(simulation->spread_judge);
    free(simulation->leases);
    free(simulation->members);
    free(simulation->witnesses);
    free(simulation->placements);
    free(simulation->progress);
    free(simulation->truth);
    free(simulation->steps);
    free(simulation->member_answers);
    tn__log_judge_free(simulation->logs);
    tn__faults_free(simulation->faults);
    tn__lock_clients_free(simulation->locks);
    free(simulation->lock_trials);
    free(simulation->clients);
    tn__service_judge_free(simulation->service);
    free(simulation->callers);
    free(simulation->calm_judge);
    free(simulation->calm_programs);
    free(simulation->calm_operator);
    free(simulation->space_judge);
    free(simulation->source_judge);
}

void tn__simulation_run(const struct tn__simulation_request *request,
                        struct tn__simulation_result *result)
{
    char why[256] = "";
    struct tn__simulation simulation = {.sabotage = request->sabotage};
    *result = (struct tn__simulation_result){0};
    tn__swarm_draw(&request->swarm, &simulation.swarm);
    simulation.swarm.world.unsafe = request->unsafe;
    simulation.world = tn__world_new(&simulation.swarm.world, why, sizeof(why));
    struct tn__world *world = simulation.world;
    tn_assert(world != NULL);
    /* The judges see first, then the clients and the faults. */
    tn__world_observe(world, hash_sight, &simulation);
    if (request->see != NULL) {
        tn__world_observe(world, request->see, NULL);
    }
    simulation.leases = tn__lease_judge_new(world);
    simulation.logs = tn__log_judge_new(world);
    simulation.witnesses = tn__witness_judge_new(world, simulation.logs);
    simulation.placements = tn__placement_judge_new(world, simulation.logs, simulation.witnesses);
    simulation.progress = tn__progress_judge_new(world, simulation.logs);
    simulation.truth = tn__members_truth_new(world, simulation.logs);
    simulation.members = tn__members_judge_new(simulation.truth);
    simulation.steps = tn__step_judge_new(simulation.truth, simulation.witnesses);
    simulation.member_answers = tn__answer_judge_new(simulation.truth);
    simulation.service = tn__service_judge_new(world, command_ns(&simulation.swarm));
    simulation.digests = tn__digest_judge_new(world);
    simulation.spread_judge = tn__spread_judge_new(world);
    if (world->options.has_new_store == 0) {
        simulation.callers = tn__service_clients_new(world, &simulation.swarm.callers);
    }
    simulation.locks = tn__lock_clients_new(world, &simulation.swarm.locks);
    simulation.jobs = tn__jobs_new(simulation.locks, &simulation.swarm);
    simulation.writers = tn__sim_writers_new(world, &simulation.swarm.writers);
    simulation.registry = tn__registry_new(world, simulation.service, &simulation.swarm.registry);
    simulation.clients = tn__log_clients_new(world, simulation.logs, &simulation.swarm.clients);
    simulation.faults = tn__faults_new(world, &simulation.swarm.faults);
    if (world->options.has_new_store != 0) {
        tn__jobs_try_first_use(simulation.jobs, simulation.faults);
        simulation.callers = tn__service_clients_new(world, &simulation.swarm.callers);
    }
    bool is_calm = tn__swarm_is_calm(&simulation.swarm);
    if (is_calm) {
        tn__simulation_begin_calm(&simulation);
        begin_phase(&simulation, TN_SIMULATION_CALM);
    } else {
        tn__faults_operate(simulation.faults, simulation.truth);
    }
    run_episodes(&simulation, request);
    result->events_under_faults = world->events;
    result->counts_under_faults = world->counts;
    if (!has_failed(&simulation)) {
        (is_calm ? tn__simulation_end_calm : run_after_faults)(&simulation);
    }
    if (has_failed(&simulation) && world->violations.list[0].process == TN_WORLD_NONE) {
        tn__faults_explain(simulation.faults);
    }
    tn__world_check(world);
    tn__log_judge_histories(simulation.logs);
    fill_result(&simulation, result);
    free_parts(&simulation);
}

tn__fault_set tn__simulation_shrink(const struct tn__simulation_request *request)
{
    struct tn__simulation_request trial = *request;
    trial.see = NULL;
    struct tn__simulation_result result;
    for (uint32_t i = 0; i < TN_FAULTS_COUNT; i++) {
        tn__fault_set kept = trial.swarm.without;
        trial.swarm.without |= tn__fault_bit((enum tn__fault)i);
        tn__simulation_run(&trial, &result);
        if (result.violations.count == 0) {
            trial.swarm.without = kept;
        }
    }
    return trial.swarm.without;
}
