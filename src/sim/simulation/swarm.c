/* Drawing a swarm. Every draw is made in a fixed order, whether it is used or not. */
#include "sim/simulation/swarm.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "sim/simulation/swarm_internal.h"
#include "sim/world/world_date.h"

#define DELAY_NS_MIN (10 * TN_MICROSECOND)
#define JOBS_TRIES_MAX 32
#define REPAIRS_TRIES_MAX 1000
#define JOBS_DRIFT_PPM_MAX 10000U

/* Events under faults. */
#define EVENTS 20000U
#define EVENTS_WITH_CHANGES 10000U
#define EVENTS_WITH_STORE 8000U
#define EVENTS_WITH_JOBS 12000U
#define EVENTS_OF_A_CLUSTER 3000U /* in a run with recoveries */

/* The longest distance. A lease time is at least ten round trips. */
#define DISTANCE_NS_MAX (300 * TN_MILLISECOND)
#define ROUND_TRIPS_IN_A_LEASE 10U

#define BIT(fault) tn__fault_bit(TN_FAULT_##fault)

/* Faults that only happen where there are logs; and those that logs do not have, or not yet. */
#define LOG_FAULTS                                                                                 \
    (BIT(CLIENT_CUT) | BIT(LOG_LOST) | BIT(RETRY) | BIT(LOST_SYNC) | BIT(MISDIRECTED) | BIT(ROT) | \
     BIT(SYNC_FAILED) | BIT(DISK_FULL) | BIT(FILE_LOST) | BIT(OVERLAP) | BIT(WRONG_LEADER) |       \
     BIT(OPERATED))
#define LEASE_FAULTS (BIT(COPY) | TN_MEMBER_FAULTS)

static bool is_about_members(const struct tn__swarm_request *request)
{
    return request->workload == TN_WORKLOAD_MEMBERS || request->workload == TN_WORKLOAD_RECOVERY;
}

static tn__fault_set draw_faults(uint64_t *random)
{
    tn__fault_set faults = 0;
    uint64_t share = 1 + tn__random_below(random, 4);        /* a quarter of them, up to all */
    for (uint32_t i = 0; i <= TN_FAULT_NEW_DIRECTORY; i++) { /* draw_lasting() has the rest */
        if (tn__random_below(random, 4) < share) {
            faults |= tn__fault_bit((enum tn__fault)i);
        }
    }
    return faults & ~(TN_MEMBER_FAULTS | TN_OPERATOR_FAULTS);
}

/* ---- Leases ---------------------------------------------------------------------------------- */

static void draw_leases(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn_lease_table_options *table = &swarm->world.lease.tables[0];
    bool logs = swarm->world.groups_count > 0;
    tn_time granularity = swarm->faults.granularity;
    tn_time alone = PICK(random, 20, 1000, 1000, 7000, 10000, 60000) * TN_MILLISECOND;
    tn_time leading = PICK(random, 300, 1000, 3000) * TN_MILLISECOND;
    if (swarm->world.store != 0) { /* a run has a few seconds */
        leading = leading > TN_SECOND ? TN_SECOND : leading < TN_SECOND ? TN_SECOND / 2 : leading;
    }
    tn_time lease = logs ? leading : alone;
    uint64_t slack = PICK(random, 0, 0, 0, 10, 100); /* percent above T2 and T3 */
    tn_time exclusion = tn_lease_exclusion_ns(lease, swarm->world.lease.drift_ppm);
    table->proposer_ns = lease;
    table->acceptor_ns = exclusion + exclusion / 100 * slack + granularity;
    table->restart_wait_ns =
        exclusion + exclusion / 100 * PICK(random, 0, 0, slack, 100) + granularity;
    table->renew_ns = lease / PICK(random, 2, 3, 3, 4, 7);
    table->resend_ns = lease / PICK(random, 4, 16, 16, 64);
    table->back_off_ns = lease / PICK(random, 10, 20, 20, 40);
    table->hand_over_ns = lease * PICK(random, 2, 10, 10);
    table->names_max = table->contended_max = 16;
    uint32_t observe = (uint32_t)tn__random_below(random, 3);
    table->observe = logs ? 0 : observe;
}

static void draw_plan(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__faults_options *faults = &swarm->faults;
    struct tn_lease_table_options *table = &swarm->world.lease.tables[0];
    bool logs = swarm->world.groups_count > 0;
    tn_time lease = table->proposer_ns;
    tn_time relative = tn__larger(lease / PICK(random, 50, 200, 1000, 1000), DELAY_NS_MIN);
    tn_time absolute = PICK(random, 100, 500, 2000, 10000) * TN_MICROSECOND;
    tn_time sync = PICK(random, 50, 500, 2000, 10000) * TN_MICROSECOND;
    faults->delay_ns = logs ? absolute : relative;
    faults->sync_ns = logs ? sync : relative;
    /* A wait must be longer than a step of the clock, or a node does not stand back (H1). */
    table->back_off_ns = tn__larger(table->back_off_ns, 2 * faults->granularity);
    faults->apply_ns = PICK(random, 1, 20, 1000) * TN_MICROSECOND;
    tn_time often = PICK(random, 100, 300, 1000, 3000) * TN_MILLISECOND;
    tn_time seldom = lease / PICK(random, 1, 2, 4, 8) * 2;
    faults->episode_ns = logs ? often : seldom;
    faults->request_ns = lease / PICK(random, 1, 4, 16);
    faults->loss_ppm = (uint32_t)PICK(random, 1000, 10000, 50000, 200000);
    faults->trouble_ppm = (uint32_t)PICK(random, 1000, 10000, 30000);
    faults->queue_frames = (uint32_t)PICK(random, 2, 8, 16, 64);
    faults->names_count = (uint32_t)PICK(random, 1, 1, 2, 4);
    faults->priorities = tn__random_below(random, 4) == 0;
    faults->seed = tn__random_next(random);
}

/* In half of the seeds of leases the voters change. */
static void draw_members(uint64_t *random, const struct tn__swarm_request *request,
                         struct tn__swarm *swarm)
{
    bool changes = tn__random_below(random, 2) == 0;
    tn__fault_set faults = tn__random_below(random, 3) == 0 ? BIT(MEMBERS) : TN_MEMBER_FAULTS;
    uint32_t standby = 1 + (uint32_t)tn__random_below(random, 3);
    uint32_t room = TN_MEMBERS_MAX - swarm->world.nodes_count;
    tn_time change = swarm->world.lease.tables[0].proposer_ns * PICK(random, 1, 4, 16, 16);
    if (changes && swarm->world.groups_count == 0 && swarm->world.lease.diskless == 0 &&
        (faults & ~request->without) != 0) {
        swarm->faults.faults |= faults;
        swarm->faults.change_ns = change;
        swarm->world.standby_count = standby < room ? standby : room;
    }
}

/* In a quarter of the other seeds the operator makes mistakes. */
static void draw_mistakes(uint64_t *random, struct tn__swarm *swarm)
{
    bool errs = tn__random_below(random, 4) == 0;
    const tn__fault_set kinds[] = {TN_OPERATOR_FAULTS, BIT(OTHER_OPTIONS),
                                   BIT(OLD_DIRECTORY) | BIT(NEW_DIRECTORY)};
    tn__fault_set faults = kinds[tn__random_below(random, 3)];
    if (errs && swarm->world.standby_count == 0) {
        swarm->faults.faults |= faults;
    }
}

/* In a third of the seeds clients lock names through the nodes. */
static void draw_locks(uint64_t *random, struct tn__swarm *swarm)
{
    bool has_clients = tn__random_below(random, 3) == 0;
    uint64_t count = PICK(random, 2, 4, 8, 16);
    swarm->locks.count = has_clients ? (uint32_t)count : 0;
    swarm->locks.names_count = (uint32_t)PICK(random, 1, 1, 2);
    swarm->locks.think_ns = swarm->world.lease.tables[0].proposer_ns / PICK(random, 8, 32);
    swarm->locks.granularity = swarm->faults.granularity;
    swarm->locks.stops = (swarm->faults.faults & BIT(CRASH_AT_EFFECT)) != 0;
    swarm->locks.seed = tn__random_next(random);
}

/* Where there are logs, members make checkpoints, shorten them, and send each other checkpoints. */
static void draw_checkpoints(uint64_t *random, struct tn__swarm *swarm)
{
    uint64_t kind = tn__random_below(random, 4);
    uint64_t blocks = PICK(random, 24, 48, 128);
    uint64_t keep = PICK(random, 0, 8, 200);
    if (swarm->world.groups_count > 0 && kind > 0) {
        swarm->faults.harms_checkpoints = kind == 1;
        swarm->world.checkpoint_bytes = blocks * swarm->world.block_bytes;
        swarm->world.keep_slots = keep;
    }
}

/* ---- Logs ------------------------------------------------------------------------------------ */

static void draw_logs(uint64_t *random, struct tn__world_options *world)
{
    for (uint32_t g = 0; g < TN_WORLD_GROUPS_MAX; g++) {
        world->modes[g] = (uint32_t)PICK(random, TN_LOG_MODE_LEASED, TN_LOG_MODE_FREE);
    }
    bool learns = tn__random_below(random, 5) == 0;
    world->learners = learns && world->nodes_count >= 4 ? 1 : 0;
    world->frame_bytes = (uint32_t)PICK(random, 256, 2048, 16384);
    world->apply_run = (uint32_t)PICK(random, 1, 8, 64);
    world->once_max = (uint32_t)PICK(random, 3, 8, 30);
    world->awaits = 1;
    world->block_bytes = (uint32_t)PICK(random, 512, 512, 4096);
    world->segment_bytes = world->block_bytes / 512 * PICK(random, 65536, 131072, 262144);
    world->log.window_slots = (uint32_t)PICK(random, 8, 16, 64, 256);
    uint64_t retained = PICK(random, 2, 4, 16);
    world->log.retain_slots = world->log.window_slots * (uint32_t)retained;
    world->log.waiting_max = (uint32_t)PICK(random, 4, 64, 1024);
    world->log.heartbeat_ns = PICK(random, 10, 50, 50) * TN_MILLISECOND;
    world->log.idle_heartbeat_ns = PICK(random, 100, 1000) * TN_MILLISECOND;
    world->log.resend_ns = PICK(random, 50, 200, 200) * TN_MILLISECOND;
    world->log.election_ns = PICK(random, 2000, 3000) * TN_MILLISECOND;
    world->log.back_off_ns = PICK(random, 50, 100, 300) * TN_MILLISECOND;
    world->log.fetch_bytes = PICK(random, 4096, 1 << 20);
    world->log.peer_bytes = PICK(random, 4096, 8 << 20);
}

/* Reads by lease rest on one tenure at a time, and on clocks that do not jump. Half of the seeds
 * with logs keep to that. In the others reads ask a majority if one of these faults is drawn. */
static void draw_reads(uint64_t *random, struct tn__swarm *swarm)
{
    tn__fault_set faults = BIT(OVERLAP) | BIT(COARSE);
    if (tn__random_below(random, 2) == 0 && swarm->world.groups_count > 0) {
        swarm->faults.faults &= ~faults;
    }
    swarm->world.log.majority_reads = (swarm->faults.faults & faults) != 0;
}

/* Faults that a cluster does not have while its members change: they need members that stay. */
#define STEADY_FAULTS (TN_OPERATOR_FAULTS | BIT(OVERLAP) | BIT(WRONG_LEADER) | BIT(EMPTY_DIRECTORY))

/* In a third of the seeds with logs and leases the cluster changes. */
static void draw_changes(uint64_t *random, const struct tn__swarm_request *request,
                         struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    bool changes = tn__random_below(random, 3) == 0 || is_about_members(request);
    uint32_t standby = 1 + (uint32_t)tn__random_below(random, 3);
    uint32_t room =
        world->nodes_count < TN_WORLD_NODES_MAX ? TN_WORLD_NODES_MAX - world->nodes_count : 0;
    tn_time pause = PICK(random, 200, 2000, 10000) * TN_MILLISECOND;
    if (!changes || world->groups_count == 0 || room == 0 || swarm->faults.names_count == 0 ||
        (TN_MEMBER_FAULTS & ~request->without) == 0) {
        return;
    }
    world->changes = 1;
    world->standby_count = standby < room ? standby : room;
    world->learners = 0;
    world->groups_count += world->groups_count < TN_WORLD_GROUPS_MAX ? 1 : 0;
    world->modes[world->groups_count - 1] = TN_LOG_MODE_FREE;
    swarm->faults.faults =
        (swarm->faults.faults & ~STEADY_FAULTS) | TN_MEMBER_FAULTS | BIT(NEW_DIRECTORY);
    swarm->faults.change_ns = pause;
}

static void draw_clients(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__log_clients_options *clients = &swarm->clients;
    clients->seed = tn__random_next(random);
    clients->count = (uint32_t)PICK(random, 2, 4, 8, 12);
    clients->once_percent = (uint32_t)PICK(random, 0, 30, 60);
    clients->read_percent = (uint32_t)PICK(random, 10, 30, 60);
    clients->stale_percent = 5;
    clients->batch_percent = (uint32_t)PICK(random, 0, 10, 40);
    clients->bound_percent = (uint32_t)PICK(random, 0, 20);
    uint64_t percent = PICK(random, 2, 10);
    clients->deaf_percent = (swarm->faults.faults & BIT(CLIENT_CUT)) != 0 ? (uint32_t)percent : 0;
    clients->padding_max = (uint32_t)PICK(random, 0, 60, 1000);
    clients->keys = (uint32_t)PICK(random, 1, 2, 4);
    clients->think_ns = PICK(random, 1, 10, 50) * TN_MILLISECOND;
    clients->timeout_ns = PICK(random, 300, 2000) * TN_MILLISECOND;
}

/* A result has 8 bytes. */
static void draw_once(uint64_t *random, struct tn__swarm *swarm)
{
    swarm->world.once_bytes_max = (uint32_t)PICK(random, 0, 0, 8, 16);
    swarm->clients.chosen_count = (uint32_t)PICK(random, 0, 0, 6, 40);
    if (swarm->clients.chosen_count > 0 && tn__random_below(random, 2) == 0) {
        swarm->world.once_max = 2; /* so that chosen ids fill the table */
    }
}

/* G1: in half of the clusters that change, old lists remain. Such a cluster has grown already, as
 * far as the rule allows. */
static void draw_list(uint64_t *random, struct tn__world_options *world)
{
    if (tn__random_below(random, 2) == 0 && world->changes != 0 && world->nodes_count > 1) {
        world->listed_count = world->nodes_count > 2 ? (world->nodes_count + 1) / 2 : 2;
    }
}

/* F5: a third of the clusters are founded by the date. The others begin at 0, as those of earlier
 * releases did. One of three or more founders may have no valid date, or one far in the future. */
static void pick_dates(struct tn__world_options *world)
{
    uint64_t random = world->seed;
    const uint64_t right = TN_WORLD_FIRST_DATE_NS;
    if (world->changes == 0 || tn__random_below(&random, 3) != 0) {
        return;
    }
    for (uint32_t i = 0; i < TN_WORLD_NODES_MAX; i++) {
        world->dates_ns[i] = right - tn__random_below(&random, 60) * TN_SECOND;
    }
    if (world->nodes_count >= 3) {
        uint64_t odd = tn__random_below(&random, world->nodes_count);
        world->dates_ns[odd] = PICK(&random, right, TN_SECOND, right / 2 * 3);
    }
}

/* ---- etcd's server --------------------------------------------------------------------------- */

/* A run must last for several TTLs. So the store is the only group, and all else is quiet. */
static void draw_store(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    struct tn_lease_table_options *table = &world->lease.tables[0];
    world->modes[0] = TN_LOG_MODE_LEASED;
    world->awaits = 0;
    world->segment_bytes = world->block_bytes == 512 ? 65536 : 262144;
    world->once_max = 1000; /* else the calls behind a long pause evict each other */
    world->once_bytes_max = (uint32_t)PICK(random, 0, 0, 0, 400);
    world->log.heartbeat_ns = PICK(random, 50, 100, 200) * TN_MILLISECOND;
    world->log.idle_heartbeat_ns = TN_SECOND;
    table->renew_ns = table->proposer_ns / PICK(random, 2, 2, 3);
    table->resend_ns = table->proposer_ns / PICK(random, 4, 8, 16);
    swarm->faults.episode_ns = PICK(random, 500, 1000, 2000) * TN_MILLISECOND;
    swarm->faults.names_count = swarm->locks.count = swarm->clients.count = 0;
    swarm->spares_last_crash = tn__random_below(random, 4) != 0;
    swarm->trial = (enum tn__trial)PICK(random, TN_TRIAL_RESTART, TN_TRIAL_ROLLING,
                                        TN_TRIAL_RESTART, TN_TRIAL_LONG, TN_TRIAL_HAND_OVER,
                                        TN_TRIAL_COLD, TN_TRIAL_ALONE, TN_TRIAL_STALL);
}

/* Ranges come in parts if the values are long. A few dozen puts fill a small quota. */
static void draw_callers(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__service_clients_options *callers = &swarm->callers;
    struct tn__world_service_options *service = &swarm->world.service;
    callers->seed = tn__random_next(random);
    callers->writers_count = (uint32_t)PICK(random, 1, 2, 3);
    callers->sessions_count = (uint32_t)PICK(random, 1, 2, 3, 4);
    callers->watchers_count = (uint32_t)PICK(random, 1, 1, 2);
    callers->has_auth = tn__random_below(random, 3) == 0;
    callers->value_bytes_max = (uint32_t)PICK(random, 100, 100, 100, 100, 100, 100, 100, 16000);
    callers->cut_percent = 3 * swarm->clients.deaf_percent;
    callers->think_ns = PICK(random, 100, 250, 400) * TN_MILLISECOND;
    callers->delay_ns = PICK(random, 100, 1000, 10000) * TN_MICROSECOND;
    service->history_ns = PICK(random, 0, 0, 2000, 5000) * TN_MILLISECOND;
    service->notify_ns = PICK(random, 300, 1500) * TN_MILLISECOND;
    service->quota_bytes =
        PICK(random, 40, 100000, 100000, 100000, 100000, 100000) * callers->value_bytes_max;
    if (service->quota_bytes == 40ULL * callers->value_bytes_max) {
        service->history_ns = TN_TIME_NEVER; /* else the history would give way */
    }
    service->request_bytes_max = 4 * callers->value_bytes_max;
    service->has_operator = swarm->world.changes != 0 && callers->has_auth == 0;
}

/* The programs of the members: their release, their options and their machines. A machine with
 * covered() loses results, so the bound of their bytes would drop others than the judge does. */
static void draw_programs(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    bool has_registers = world->groups_count > 0 && world->store == 0;
    swarm->faults.upgrades =
        tn__random_below(random, 3) != 0 && world->changes != 0 && world->level < TN_FEATURE_LEVEL;
    world->varies = tn__random_below(random, 2) == 0 && has_registers;
    world->covers = tn__random_below(random, 2) == 0 && has_registers && world->once_bytes_max == 0;
    world->has_files = tn__random_below(random, 3) != 0 && world->covers != 0;
}

/* Some clusters get their witnesses only later. */
static void draw_witnesses(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    bool begins_without = tn__random_below(random, 4) == 0;
    uint32_t most = world->nodes_count / 2;
    world->has_witnesses = 1;
    world->witnesses_count = begins_without ? 0 : (uint32_t)PICK(random, most, most, most > 0, 0);
    world->witness_bytes = PICK(random, 0, 0, 16, 160) * world->block_bytes;
}

/* Half of the groups are founded on the first member and some others, witnesses included. */
static void pick_placements(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    world->moves_groups = world->store == 0 && tn__random_below(random, 4) != 0;
    for (uint32_t g = 0; g + 1 < world->groups_count && world->moves_groups != 0; g++) {
        char *names = world->founders[g];
        if (tn__random_below(random, 2) == 0) {
            continue;
        }
        *names++ = 'a';
        for (uint32_t i = 1; i < world->nodes_count; i++) {
            if (tn__random_below(random, 3) != 0) {
                *names++ = ',';
                *names++ = (char)('a' + i);
            }
        }
    }
}

/* A change of members takes several lease times. Busy clients would use up the events before a few
 * changes have ended. So in seven of eight such seeds clients and heartbeats are slow, and faults
 * are longer and further apart. The other seeds run the trials of leases. */
static void draw_pace(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    struct tn__faults_options *faults = &swarm->faults;
    struct tn_lease_table_options *table = &world->lease.tables[0];
    swarm->events = world->store != 0     ? EVENTS_WITH_STORE
                    : world->changes != 0 ? EVENTS_WITH_CHANGES
                                          : EVENTS;
    if (tn__random_below(random, 8) == 0 || world->changes == 0 || world->store != 0) {
        return;
    }
    swarm->spares_lease_trials = true;
    swarm->spares_last_crash = tn__random_below(random, 2) == 0;
    swarm->clients.count = (uint32_t)PICK(random, 2, 2, 4);
    swarm->clients.think_ns = PICK(random, 100, 300, 1000) * TN_MILLISECOND;
    swarm->locks.count = swarm->locks.count > 0 ? 2 : 0;
    swarm->locks.think_ns = table->proposer_ns;
    faults->names_count = 1;
    faults->request_ns = 4 * table->proposer_ns;
    faults->episode_ns = PICK(random, 1000, 2000, 4000) * TN_MILLISECOND;
    faults->network_ns = PICK(random, 0, 2000, 5000) * TN_MILLISECOND;
    faults->change_ns = PICK(random, 200, 2000, 5000) * TN_MILLISECOND;
    table->renew_ns = table->proposer_ns / PICK(random, 2, 2, 3);
    table->resend_ns = table->proposer_ns / PICK(random, 4, 8);
    world->log.heartbeat_ns = PICK(random, 50, 100, 200) * TN_MILLISECOND;
    world->log.idle_heartbeat_ns = TN_SECOND;
    world->log.resend_ns = 200 * TN_MILLISECOND;
    world->log.window_slots = (uint32_t)PICK(random, 8, 8, 16); /* each change fills it */
    world->log.retain_slots = world->log.window_slots * (uint32_t)PICK(random, 2, 4, 16);
}

/* G4. Busy clients leave unconfirmed entries. The other seeds run the trials of leases. */
static void pick_losses(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    swarm->losses_count = (uint32_t)PICK(random, 0, 1, 1, 1, 1, 2, 2, 3);
    swarm->has_calm_loss = swarm->losses_count == 0;
    swarm->events = EVENTS_OF_A_CLUSTER * (swarm->losses_count + 1ULL);
    if (world->store != 0) {
        return;
    }
    swarm->spares_lease_trials = true;
    swarm->clients.think_ns = PICK(random, 10, 30, 100, 300) * TN_MILLISECOND;
    if (tn__random_below(random, 2) == 0) {
        world->covers = 1;
        world->once_bytes_max = 0;
    }
}

/* In half of the seeds a minority stays faulty, if there is one. Most of these have one kind. */
static void draw_lasting(uint64_t *random, struct tn__swarm *swarm)
{
    const tn__fault_set kinds[] = {BIT(DEAD), BIT(CUT_OFF), BIT(DISK_HANGS), BIT(STAYS_FULL)};
    const struct tn__world_options *world = &swarm->world;
    bool lasts = tn__random_below(random, 2) == 0;
    uint64_t kind = tn__random_below(random, 8);
    tn__fault_set faults = kind < 4 ? kinds[kind] : TN_LASTING_FAULTS & ~TN_SLOW_FAULTS;
    if (world->groups_count == 0) {
        faults &= ~TN_LINK_FAULTS;
    } else if (kind == 4 || kind == 5) {
        faults = kind == 4 ? BIT(LOSES_LONG) : BIT(JAMMED);
    }
    faults &= world->groups_count == 0 ? ~BIT(STAYS_FULL) : faults;
    faults &= world->lease.diskless != 0 ? ~BIT(DISK_HANGS) : faults;
    if (lasts) {
        swarm->faults.faults |= faults;
    }
}

/* ---- Slow and distant worlds ----------------------------------------------------------------- */

/* Only the lease time is chosen with regard to the distance: it is at least ten round trips, also
 * on the fastest clock. The members must adapt all other waits themselves. */
static void pick_network(uint64_t *random, struct tn__swarm *swarm, bool is_distant)
{
    struct tn__faults_options *faults = &swarm->faults;
    tn_time lease = swarm->world.lease.tables[0].proposer_ns;
    tn_time longest =
        lease / ROUND_TRIPS_IN_A_LEASE * 1000000 / (1000000 + swarm->world.lease.drift_ppm);
    uint64_t bytes_in_a_lease = PICK(random, 1000000, 8000000);
    uint64_t divisor = PICK(random, 1, 1, 2, 4);
    if (tn__random_below(random, 3) == 0) {
        faults->faults |= BIT(BANDWIDTH);
        faults->link_rate = bytes_in_a_lease * TN_SECOND / lease;
    }
    faults->delay_ns = tn__smaller(faults->delay_ns, longest / 30);
    if (is_distant) {
        faults->faults |= BIT(DISTANT);
        faults->distance_ns =
            tn__smaller(longest - tn__faults_round_trip_ns(faults), DISTANCE_NS_MAX) / divisor;
    }
}

/* Five of eight such seeds have one kind of TN_SLOW_FAULTS, and one has all lasting faults. The
 * other two are distant, with the lasting faults of an ordinary seed. */
static void pick_slow_world(uint64_t *random, struct tn__swarm *swarm)
{
    const tn__fault_set kinds[] = {BIT(SLOW_UPLINK),
                                   BIT(LINKS_FLAP),
                                   BIT(NO_LINK),
                                   BIT(SLOW_WRITES),
                                   BIT(DISK_FLAPS),
                                   TN_SLOW_FAULTS,
                                   0,
                                   0};
    const struct tn__world_options *world = &swarm->world;
    tn__fault_set faults = kinds[tn__random_below(random, 8)];
    if (faults != 0 && faults != TN_SLOW_FAULTS) {
        swarm->faults.faults &= ~TN_LASTING_FAULTS;
    }
    faults &= world->lease.diskless != 0 ? ~TN_SLOW_DISK_FAULTS : faults;
    swarm->faults.faults |= faults;
    pick_network(random, swarm, tn__random_below(random, 2) == 0 || faults == 0);
}

/* ---- Aimed faults ---------------------------------------------------------------------------- */

#define DAMAGE_FAULTS (BIT(LOST_SYNC) | BIT(MISDIRECTED) | BIT(ROT))

/* Faults that would keep the cluster from writing for much of a run. */
#define BLOCKING_FAULTS                                                                            \
    (TN_LASTING_FAULTS | TN_OPERATOR_FAULTS | BIT(PAUSE) | BIT(STALL) | BIT(GRAPH) | BIT(FLAP) |   \
     BIT(LOSS) | BIT(LOSS_BURST))

/* Frequent checkpoints, short logs, damaged disks, and many values that are never chosen. */
static void stress_storage(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__faults_options *faults = &swarm->faults;
    faults->stresses_storage = true;
    faults->faults &= ~BLOCKING_FAULTS | (swarm->world.changes != 0 ? BIT(NEW_DIRECTORY) : 0);
    faults->faults |= BIT(UNCHOSEN) | BIT(OPERATED) | BIT(SCATTER) | DAMAGE_FAULTS;
    faults->episode_ns = PICK(random, 1000, 3000) * TN_MILLISECOND;
    if (tn__random_below(random, 4) != 0) { /* these prevent most checkpoints */
        faults->faults &= ~(BIT(RECORD_FAILED) | BIT(CRASH_IN_WRITE));
    }
    if (tn__random_below(random, 2) == 0) { /* such a member never votes again */
        faults->faults &= ~BIT(LOG_LOST);
    }
    if (tn__random_below(random, 2) == 0) {
        swarm->world.covers = swarm->world.has_files = 1;
        swarm->world.once_bytes_max = 0;
    }
    if (swarm->world.changes == 0) { /* a leader proposes many values alone */
        swarm->world.log.window_slots = 64;
        swarm->world.log.retain_slots = 128;
        swarm->clients.count = 12;
    }
    swarm->world.checkpoint_bytes = 12ULL * swarm->world.block_bytes;
    swarm->world.keep_slots = PICK(random, 0, 0, 8, 200);
    swarm->clients.padding_max = 1000;
    swarm->clients.batch_percent = (uint32_t)PICK(random, 10, 40);
    swarm->clients.read_percent = (uint32_t)PICK(random, 10, 30);
    swarm->clients.timeout_ns = 300 * TN_MILLISECOND;
    swarm->clients.think_ns =
        tn__larger(swarm->clients.think_ns, PICK(random, 100, 300) * TN_MILLISECOND);
    swarm->spares_lease_trials = true;
}

/* This has its own random numbers, and so changes no other choice. */
static void pick_aims(struct tn__swarm *swarm)
{
    uint64_t random = ~swarm->world.seed;
    swarm->faults.faults |= BIT(AT_MARK);
    if (tn__random_below(&random, 3) == 0 && swarm->world.nodes_count >= 3 &&
        swarm->world.store == 0 && !swarm->is_slow) {
        stress_storage(&random, swarm);
    }
}

/* ---- The whole swarm ------------------------------------------------------------------------- */

/* What the run is about, and how many nodes and groups it has. */
static enum tn__workload draw_shape(uint64_t *random, const struct tn__swarm_request *request,
                                    struct tn__world_options *world)
{
    world->seed = tn__random_next(random);
    uint64_t about = PICK(random, TN_WORKLOAD_LEASE, TN_WORKLOAD_LOG, TN_WORKLOAD_NODE);
    about = world->seed % 4 == 0 ? TN_WORKLOAD_STORE : about;
    about = request->workload == TN_WORKLOAD_NODE ? about : request->workload;
    if (is_about_members(request)) {
        about = world->seed % 4 == 0 ? TN_WORKLOAD_STORE : TN_WORKLOAD_NODE;
    }
    about = request->nodes > TN_WORLD_NODES_MAX ? TN_WORKLOAD_LEASE : about;
    world->store = about == TN_WORKLOAD_STORE;
    uint64_t nodes = PICK(random, 1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 7);
    uint64_t groups = PICK(random, 1, 1, 2, 3);
    uint64_t drift = PICK(random, 1, 500, 500, 10000, 100000, 333333);
    bool diskless = tn__random_below(random, 8) == 0;
    nodes = world->store != 0 && nodes > 3 && world->seed / 4 % 3 != 0 ? 3 : nodes;
    nodes = (world->store != 0 || is_about_members(request)) && nodes > 5 ? 5 : nodes;
    world->nodes_count = request->nodes != 0 ? request->nodes : (uint32_t)nodes;
    world->groups_count = about == TN_WORKLOAD_LEASE ? 0 : world->store != 0 ? 1 : (uint32_t)groups;
    world->single_message = tn__random_below(random, 4) == 0;
    world->lease.tables_count = 1;
    world->lease.drift_ppm = (uint32_t)drift;
    world->lease.diskless = diskless && about == TN_WORKLOAD_LEASE;
    return (enum tn__workload)about;
}

/* C5: a third of the worlds compare their states. */
static void pick_comparisons(uint64_t *random, struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    if (world->groups_count > world->changes) {
        world->compare_ns = PICK(random, 0, 0, 0, 0, TN_SECOND, 5 * TN_SECOND);
    }
}

static void draw_options(const struct tn__swarm_request *request, struct tn__swarm *swarm)
{
    uint64_t random = request->seed;
    *swarm = (struct tn__swarm){0};
    struct tn__world_options *world = &swarm->world;
    tn_assert(request->nodes <= TN_MEMBERS_MAX);
    enum tn__workload about = draw_shape(&random, request, world);
    swarm->is_slow = request->is_slow;
    swarm->faults.faults = draw_faults(&random);
    swarm->faults.faults &= about == TN_WORKLOAD_LEASE ? ~LOG_FAULTS : ~LEASE_FAULTS;
    draw_reads(&random, swarm);
    /* A clock that moves in steps may end an exclusion one step early: T2 and T3 must add it. */
    tn_time granularity = PICK(&random, TN_MICROSECOND, TN_MILLISECOND, 4 * TN_MILLISECOND);
    swarm->faults.granularity = (swarm->faults.faults & BIT(COARSE)) != 0 ? granularity : 0;
    draw_leases(&random, swarm);
    draw_plan(&random, swarm);
    if (about != TN_WORKLOAD_LEASE) {
        draw_logs(&random, world);
        draw_clients(&random, swarm);
    }
    draw_locks(&random, swarm);
    if (about == TN_WORKLOAD_LOG) {
        swarm->faults.names_count = swarm->locks.count = 0;
    }
    draw_members(&random, request, swarm);
    draw_mistakes(&random, swarm);
    draw_checkpoints(&random, swarm);
    draw_changes(&random, request, swarm);
    draw_once(&random, swarm);
    world->level = (uint32_t)PICK(&random, TN_FEATURE_LEVEL_FLOOR, TN_FEATURE_LEVEL);
    if (is_about_members(request) && world->changes != 0) {
        draw_witnesses(&random, swarm);
        pick_placements(&random, swarm);
    }
    draw_list(&random, world);
    swarm->faults.retimes = world->lease.diskless == 0 &&
                            (swarm->faults.faults & TN_OPERATOR_FAULTS) == 0 &&
                            tn__random_below(&random, 2) == 0;
    if ((request->without & BIT(CLIENT_CUT)) != 0) {
        swarm->clients.deaf_percent = 0;
    }
    if (world->store != 0) {
        draw_store(&random, swarm);
        draw_callers(&random, swarm);
    }
    draw_programs(&random, swarm);
    draw_lasting(&random, swarm);
    draw_pace(&random, swarm);
    if (is_about_members(request) && world->changes != 0 &&
        (tn__random_below(&random, 8) == 0 || request->workload == TN_WORKLOAD_RECOVERY)) {
        pick_losses(&random, swarm);
    }
    if (request->prepares) {
        world->prepares = (uint32_t)PICK(&random, UINT32_MAX, 0x55555555); /* all, or half */
    }
    if (swarm->is_slow) {
        pick_slow_world(&random, swarm);
    }
    if (request->aims && world->groups_count > 0) {
        pick_aims(swarm);
        pick_comparisons(&random, swarm);
    }
    pick_dates(world);
    swarm->faults.faults &= ~request->without;
}

/* A job's margin is at least 100 ms, so it needs the lease times and clocks of real clusters. It
 * has no login. An operator stops all jobs before a recovery. */
static bool suits_jobs(const struct tn__swarm *swarm)
{
    tn_time lease = swarm->world.lease.tables[0].proposer_ns;
    return lease >= TN_SECOND / 2 && lease <= 10 * TN_SECOND &&
           swarm->world.lease.drift_ppm <= JOBS_DRIFT_PPM_MAX && swarm->callers.has_auth == 0 &&
           swarm->losses_count == 0 && !swarm->has_calm_loss;
}

static bool suits_adoption(const struct tn__world_options *world)
{
    return world->nodes_count >= 3 && (world->has_witnesses == 0 || world->witnesses_count > 0);
}

static bool has_witnessed_store(const struct tn__world_options *world)
{
    return world->store != 0 && world->witnesses_count > 0;
}

/* job.keeps applies only while a majority has no fault, which is rare under the usual rates. */
static void thin_out_faults(struct tn__swarm *swarm)
{
    struct tn__faults_options *faults = &swarm->faults;
    tn_time lease_ns = swarm->world.lease.tables[0].proposer_ns;
    faults->episode_ns = tn__larger(faults->episode_ns, lease_ns);
    faults->change_ns *= 4;
    faults->request_ns = tn__larger(faults->request_ns, 2 * lease_ns);
    faults->loss_ppm /= 100;
    faults->trouble_ppm /= 100;
    faults->retimes = 0; /* each new lease time restarts all members */
    faults->faults &= ~(BIT(TIMER) | BIT(QUEUE_FULL) | BIT(AT_MARK));
}

static void draw_with_jobs(const struct tn__swarm_request *request, struct tn__swarm *swarm)
{
    uint64_t random = request->seed;
    struct tn__swarm_request base = *request;
    base.workload = tn__random_below(&random, 2) == 0 ? TN_WORKLOAD_LEASE : TN_WORKLOAD_STORE;
    if (request->seed % 5 == 0 && request->nodes <= TN_WORLD_NODES_MAX) {
        base.workload = TN_WORKLOAD_MEMBERS; /* for its witnesses */
    }
    bool is_diskless = request->seed % 10 == 7;
    base.workload = is_diskless ? TN_WORKLOAD_LEASE : base.workload;
    if (tn__random_below(&random, 4) != 0) { /* the trials need a member to spare */
        base.without |= TN_LASTING_FAULTS | BIT(LOG_LOST);
    }
    /* Three of four seeds look for such a world, but the request may exclude it. */
    int tries = request->seed % 4 == 0 ? 0 : JOBS_TRIES_MAX;
    int store_tries = JOBS_TRIES_MAX;
    do {
        base.seed = tn__random_next(&random);
        draw_options(&base, swarm);
    } while (!suits_jobs(swarm) || (is_diskless && swarm->world.lease.diskless == 0) ||
             (!suits_adoption(&swarm->world) && tries-- > 0) ||
             (request->seed % 10 == 0 && !has_witnessed_store(&swarm->world) && store_tries-- > 0));
    swarm->world.has_new_store = swarm->world.store != 0 && request->seed % 2 == 0;
    if (request->seed % 3 == 0) {
        thin_out_faults(swarm);
    }
    swarm->has_jobs = true;
    swarm->jobs_phase = request->renewal_phase;
    swarm->events = EVENTS_WITH_JOBS;
    swarm->locks.count = 2;
    swarm->locks.think_ns = swarm->world.lease.tables[0].proposer_ns / 4;
    swarm->world.service.quota_bytes = 100000ULL * swarm->callers.value_bytes_max;
}

/* Most seeds can spare a member. */
static bool suits_clients(const struct tn__swarm_request *request, const struct tn__swarm *swarm,
                          bool has_logins)
{
    const struct tn__world_options *world = &swarm->world;
    return world->store != 0 &&
           (world->nodes_count >= 3 || request->nodes != 0 || request->seed % 7 == 0) &&
           (swarm->callers.has_auth != 0) == has_logins;
}

/* A store for the product's clients, which have the place of most others. In half of the seeds its
 * members are fixed or change. The others have witnesses, or lose their majority. */
static void draw_for_clients(uint64_t *random, const struct tn__swarm_request *request,
                             struct tn__swarm *swarm, bool has_logins)
{
    static const enum tn__workload bases[] = {TN_WORKLOAD_RECOVERY, TN_WORKLOAD_STORE,
                                              TN_WORKLOAD_MEMBERS, TN_WORKLOAD_STORE};
    struct tn__swarm_request base = *request;
    base.workload = bases[request->seed % 4];
    if (tn__random_below(random, 4) != 0) { /* the trials need a member to spare */
        base.without |= TN_LASTING_FAULTS | BIT(LOG_LOST);
    }
    do {
        base.seed = tn__random_next(random);
        draw_options(&base, swarm);
    } while (!suits_clients(request, swarm, has_logins));
    if (tn__random_below(random, 2) == 0 || swarm->losses_count > 0) {
        thin_out_faults(swarm);
    }
    swarm->events *= swarm->losses_count > 0 ? 2 : 1; /* each cluster must serve them */
    swarm->faults.faults |= BIT(CLIENT_CUT) & ~request->without;
    swarm->spares_lease_trials = swarm->spares_last_crash = true;
    swarm->callers.writers_count = swarm->callers.sessions_count = 1;
    swarm->callers.watchers_count = 0;
}

static void draw_with_registry(const struct tn__swarm_request *request, struct tn__swarm *swarm)
{
    uint64_t random = ~request->seed;
    struct tn__registry_options *registry = &swarm->registry;
    draw_for_clients(&random, request, swarm, false);
    swarm->world.service.quota_bytes = 100000ULL * swarm->callers.value_bytes_max;
    registry->seed = tn__random_next(&random);
    registry->phase = request->seed % 2; /* on a grid, the services often renew in one request */
    registry->cut_percent = (uint32_t)PICK(&random, 3, 10, 25);
    registry->cut_percent = (request->without & BIT(CLIENT_CUT)) != 0 ? 0 : registry->cut_percent;
    registry->ttl_ns = PICK(&random, 2, 3, 6) * TN_SECOND;
    registry->delay_ns = swarm->callers.delay_ns;
}

static void draw_with_writers(const struct tn__swarm_request *request, struct tn__swarm *swarm)
{
    uint64_t random = request->seed;
    struct tn__sim_writers_options *writers = &swarm->writers;
    draw_for_clients(&random, request, swarm, request->seed % 3 == 0);
    if (request->seed % 6 == 1) { /* the store gets full */
        swarm->world.service.quota_bytes = 40ULL * swarm->callers.value_bytes_max;
        swarm->world.service.history_ns = TN_TIME_NEVER;
    } else if (request->seed % 6 == 5) { /* results are dropped */
        swarm->world.once_bytes_max = 100;
    }
    swarm->world.service.shows_attempts = 1;
    swarm->world.service.has_one_key = request->seed % 9 != 6; /* of those with logins */
    swarm->world.once_max = (uint32_t)PICK(&random, 4, 4, 1000);
    writers->seed = tn__random_next(&random);
    writers->count = (uint32_t)PICK(&random, 2, 3, TN_WRITERS_MAX);
    writers->cut_percent = (uint32_t)PICK(&random, 3, 10, 25);
    writers->cut_percent = (request->without & BIT(CLIENT_CUT)) != 0 ? 0 : writers->cut_percent;
    writers->has_404 = tn__random_below(&random, 3) == 0;
    writers->value_bytes = swarm->callers.value_bytes_max / 2;
    writers->think_ns = PICK(&random, 100, 300, 1000) * TN_MILLISECOND;
    writers->delay_ns = swarm->callers.delay_ns;
    /* P3 needs time for an election. With extreme drift, that can take a whole round. */
    bool elects_slowly = swarm->world.lease.tables[0].acceptor_ns > TN_WRITER_ROUND_NS / 2;
    writers->limit_ns = tn__random_below(&random, 3) == 2 || elects_slowly ? 20 * TN_SECOND : 0;
}

static bool suits_repairs(const struct tn__swarm_request *request, const struct tn__swarm *swarm)
{
    const struct tn__world_options *world = &swarm->world;
    return world->moves_groups != 0 && world->groups_count >= 2 && swarm->spares_lease_trials &&
           swarm->losses_count == 0 && !swarm->has_calm_loss &&
           (world->nodes_count >= 3 || request->nodes != 0 || request->seed % 8 == 0);
}

/* G12. The operator's requests have no window and no mode, so all programs use the same (G7). Busy
 * clients leave unconfirmed entries. */
static void draw_with_repairs(const struct tn__swarm_request *request, struct tn__swarm *swarm)
{
    uint64_t random = request->seed;
    struct tn__swarm_request base = *request;
    struct tn__world_options *world = &swarm->world;
    base.workload = TN_WORKLOAD_MEMBERS;
    int tries = REPAIRS_TRIES_MAX;
    do {
        base.seed = tn__random_next(&random);
        draw_options(&base, swarm);
    } while (!suits_repairs(request, swarm) && tries-- > 0);
    if (!suits_repairs(request, swarm)) { /* the request allows no change of members */
        return;
    }
    if (request->seed % 3 != 0) { /* a repair needs the cluster's quorum */
        thin_out_faults(swarm);
    }
    swarm->faults.faults |= BIT(PARTITION) & ~request->without;
    world->refounds = 1;
    world->varies = 0;
    world->level = swarm->faults.upgrades != 0 ? world->level : TN_FEATURE_LEVEL;
    swarm->clients.think_ns = PICK(&random, 30, 100, 300) * TN_MILLISECOND;
    if (request->seed % 2 != 0) { /* G13: three of four programs have discard_state() */
        world->discards = (tn_member_set)tn__random_next(&random);
        world->discards |= (tn_member_set)tn__random_next(&random);
    }
}

/* A third of the worlds with logs get a budget of a few values, or of none. This has its own random
 * numbers, and so changes no other choice. */
static void pick_value_budget(struct tn__world_options *world)
{
    uint64_t random = world->seed + 1;
    if (tn__random_below(&random, 3) == 0 && world->groups_count > 0) {
        world->value_budget_bytes = PICK(&random, 2, 4096, 8192, 16384, 65536);
    }
}

/* A quarter of the worlds with a program's group spread the leaders, some at half of the members.
 * That needs a roster, which only a cluster that can change has here. This has its own random
 * numbers, too. */
static void pick_spreading(struct tn__world_options *world)
{
    uint64_t random = world->seed + 2;
    bool has_program = world->groups_count > world->changes + world->store;
    if (tn__random_below(&random, 4) == 0 && has_program && world->changes != 0) {
        world->spreads = (uint32_t)PICK(&random, UINT32_MAX, UINT32_MAX, 0x55555555, 0xaaaaaaaa);
    }
}

/* A store whose history gives way to writes. In half of these seeds, the cluster has a witness. */
static void draw_with_little_room(const struct tn__swarm_request *request, struct tn__swarm *swarm)
{
    uint64_t random = ~request->seed;
    struct tn__swarm_request base = *request;
    struct tn__world_service_options *service = &swarm->world.service;
    bool is_witnessed = false;
    base.workload = TN_WORKLOAD_MEMBERS;
    for (int i = 0; i < JOBS_TRIES_MAX && request->seed % 2 == 0 && !is_witnessed; i++) {
        base.seed = tn__random_next(&random);
        draw_options(&base, swarm);
        is_witnessed = has_witnessed_store(&swarm->world) && swarm->losses_count == 0;
    }
    if (!is_witnessed) {
        draw_options(request, swarm);
    }
    service->quota_bytes = PICK(&random, 20, 40, 60) * swarm->callers.value_bytes_max;
    service->history_ns = PICK(&random, 0, 0, 0, 5000) * TN_MILLISECOND;
}

void tn__swarm_draw(const struct tn__swarm_request *request, struct tn__swarm *swarm)
{
    if (tn__workload_is_calm(request->workload)) {
        tn__swarm_draw_calm(request, swarm);
    } else if (request->workload == TN_WORKLOAD_JOBS) {
        draw_with_jobs(request, swarm);
    } else if (request->workload == TN_WORKLOAD_WRITES) {
        draw_with_writers(request, swarm);
    } else if (request->workload == TN_WORKLOAD_REGISTRY) {
        draw_with_registry(request, swarm);
    } else if (request->workload == TN_WORKLOAD_REPAIRS) {
        draw_with_repairs(request, swarm);
    } else if (request->workload == TN_WORKLOAD_STORE && request->seed % 7 == 3) {
        draw_with_little_room(request, swarm);
    } else {
        draw_options(request, swarm);
    }
    if (request->aims) {
        pick_value_budget(&swarm->world);
    }
    if (request->aims && !swarm->has_jobs) { /* jobs use no group of a program */
        pick_spreading(&swarm->world);
    }
}

uint32_t tn__swarm_scopes(const struct tn__swarm *swarm)
{
    const struct tn__world_options *world = &swarm->world;
    if (tn__swarm_is_calm(swarm)) {
        return 0; /* the rare states need faults */
    }
    uint32_t has_model = world->standby_count != 0 && world->changes == 0;
    uint32_t tries_slow = swarm->is_slow && swarm->clients.count > 0 && !swarm->spares_lease_trials;
    uint32_t recovers = swarm->losses_count > 0 || swarm->has_calm_loss;
    return tries_slow << TN_SCOPE_SLOW | recovers << TN_SCOPE_RECOVERY |
           has_model << TN_SCOPE_VOTERS | world->changes << TN_SCOPE_MEMBERS |
           world->has_witnesses << TN_SCOPE_WITNESSES | world->moves_groups << TN_SCOPE_GROUPS |
           swarm->faults.upgrades << TN_SCOPE_UPGRADES | swarm->faults.retimes << TN_SCOPE_TIMES |
           world->refounds << TN_SCOPE_REPAIRS |
           world->store << TN_SCOPE_STORE | (uint32_t)(world->groups_count > 0) << TN_SCOPE_MARKS;
}
