/* The options of a calm world. Windows and queues are small, so that a few values overload them. */
#include <inttypes.h>

#include "sim/simulation/swarm_internal.h"
#include "sim/world/world_space.h"

#define EVENTS 10000U

/* Blocks, segments and the bound on the log have an eighth of their real sizes. So a day fills as
 * many segments as a real one, in less memory. */
#define DAY_BLOCK_BYTES 512U
#define DAY_LOG_BYTES (TN_CHECKPOINT_LOG_BYTES_DEFAULT / 8)

/* One of so many seeds has disks of the advised size. Such a seed takes over twice as long. */
#define ADVISED_SHARE 20U

/* Its bound on the log. With a smaller one, the padding of a few small records fills a segment. */
#define ADVISED_LOG_BYTES (256U << 10)

/* Its options have a random stream of their own, so that the other seeds keep their runs. */
#define ADVISED_STREAM 0x6469736b73ULL

static void pick_cluster(uint64_t *random, uint32_t nodes, struct tn__world_options *world)
{
    uint32_t picked = (uint32_t)PICK(random, 3, 3, 3, 3, 4, 5);
    world->seed = tn__random_next(random);
    world->nodes_count = nodes != 0 ? nodes : picked;
    world->standby_count = world->nodes_count < TN_WORLD_NODES_MAX;
    world->has_witnesses = world->witnesses_count = tn__random_below(random, 8) == 0;
    world->changes = 1;
    world->lease.tables_count = 1;
    world->lease.drift_ppm = 500;
    world->lease.tables[0] = (struct tn_lease_table_options){
        .proposer_ns = PICK(random, 500, 500, 1000, 2000) * TN_MILLISECOND,
        .names_max = 16,
        .contended_max = 16};
}

static void pick_groups(uint64_t *random, struct tn__world_options *world)
{
    uint32_t groups = (uint32_t)PICK(random, 1, 1, 1, 2);
    for (uint32_t g = 0; g < groups; g++) {
        world->modes[g] = tn__random_below(random, 6) == 0 ? TN_LOG_MODE_FREE : TN_LOG_MODE_LEASED;
    }
    world->modes[groups] = TN_LOG_MODE_FREE; /* the cluster log */
    world->groups_count = groups + 1;
    world->awaits = 1;
    world->once_max = 1000;
    world->varies = tn__random_below(random, 8) == 0;
    world->prepares = (uint32_t)PICK(random, 0, 0, 0, 0, UINT32_MAX, 0x55555555);
    world->checkpoint_bytes = PICK(random, 0, 0, 32000, 128000);
    world->replay_ns = world->checkpoint_bytes != 0 ? 2 * TN_SECOND : 0;
    world->keep_slots = PICK(random, 8, 200);
    world->log.window_slots = (uint32_t)PICK(random, 8, 8, 16);
    world->log.retain_slots = world->log.window_slots * (uint32_t)PICK(random, 2, 4, 16);
    world->log.waiting_max = (uint32_t)PICK(random, 8, 16, 16, 1024);
    world->log.peer_bytes = PICK(random, 4096, 8 << 20, 8 << 20);
}

/* No machine is slow, or some, or all. A slow one needs up to 10 ms for a value. */
static void pick_machines(uint64_t *random, struct tn__world_options *world)
{
    uint64_t some = tn__random_next(random);
    world->slow_machines = (tn_member_set)PICK(random, 0, some, UINT32_MAX);
    world->apply_run = (uint32_t)PICK(random, 4, 8);
    world->slow_run_ns = PICK(random, 10, 40) * TN_MILLISECOND;
}

/* Most values are written alone. The operator has a task for about each segment that they fill. */
static void make_day(const struct tn__swarm_request *request, struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    struct tn__calm_options *calm = &swarm->calm;
    world->checkpoint_bytes = request->log_bytes != 0 ? request->log_bytes : DAY_LOG_BYTES;
    world->segment_bytes = world->checkpoint_bytes / 2;
    world->block_bytes = DAY_BLOCK_BYTES;
    world->keep_slots = 4096;
    world->replay_ns = TN_CHECKPOINT_REPLAY_NS_DEFAULT;
    world->grace_ns = TN_CHECKPOINT_GRACE_NS;
    calm->burst_percent = 0;
    calm->write_ns = request->write_ns != 0 ? request->write_ns : TN_SECOND;
    calm->task_ns = world->segment_bytes / DAY_BLOCK_BYTES * calm->write_ns;
    swarm->judges_disks = true;
}

/* A bound on the log of some dozen values, states of up to three times that, and checkpoints during
 * which the programs could write several bounds. Half of the clusters have a witness.
 *
 * A real log takes at most a MiB, or one long value, in one step. That constant is not scaled down.
 * So small windows and rings keep a step to an eighth of the bound, as is a value of 8 MiB. */
static void pick_advised_disks(uint64_t *random, uint32_t nodes, struct tn__swarm *swarm)
{
    struct tn__world_options *world = &swarm->world;
    struct tn__calm_options *calm = &swarm->calm;
    uint64_t bound = ADVISED_LOG_BYTES;
    world->checkpoint_bytes = bound;
    world->segment_bytes = bound / 2;
    world->log.window_bytes = world->log.peer_bytes = world->log.retain_bytes = bound / 8;
    world->log.fetch_bytes = bound / 64;
    world->replay_ns = PICK(random, 2, 10) * TN_SECOND;
    world->grace_ns = PICK(random, 0, 0, TN_CHECKPOINT_GRACE_NS);
    world->keep_slots = PICK(random, 8, 4096);
    world->has_witnesses = world->witnesses_count = tn__random_below(random, 2) == 0;
    world->witness_bytes = TN_WITNESS_BYTES_DEFAULT / TN_CHECKPOINT_LOG_BYTES_DEFAULT * bound;
    if (world->has_witnesses != 0 && nodes == 0) {
        world->nodes_count = (uint32_t)PICK(random, 3, 3, 3, 4);
    }
    calm->padding_max = (uint32_t)PICK(random, 4000, 8000);
    calm->padding_min = world->space.growth_bytes = calm->padding_max / 2;
    for (uint32_t g = 0; g + 1 < world->groups_count; g++) {
        world->space.state_bytes[g] = PICK(random, 1, 4, 8, 12, 24) * bound / 8;
    }
    world->space.is_like_store = tn__random_below(random, 2) == 0;
    world->space.save_ns = PICK(random, 100, 1000, 3000) * TN_MILLISECOND;
    world->space.copy_bytes_per_second = PICK(random, 0, 0, 2 * bound, bound / 2);
    calm->write_ns /= PICK(random, 1, 4);
    calm->outage_ns = PICK(random, 0, 150, 300) * calm->write_ns;
}

void tn__swarm_draw_calm(const struct tn__swarm_request *request, struct tn__swarm *swarm)
{
    uint64_t random = request->seed;
    struct tn__calm_options *calm = &swarm->calm;
    *swarm = (struct tn__swarm){.events = EVENTS};
    pick_cluster(&random, request->nodes, &swarm->world);
    pick_groups(&random, &swarm->world);
    pick_machines(&random, &swarm->world);
    swarm->faults.seed = tn__random_next(&random);
    swarm->faults.delay_ns = PICK(&random, 100, 500, 2000, 2000) * TN_MICROSECOND;
    swarm->faults.sync_ns = PICK(&random, 100, 2000, 10000) * TN_MICROSECOND;
    swarm->faults.apply_ns = 20 * TN_MICROSECOND;
    swarm->faults.episode_ns = 3600 * TN_SECOND; /* no kind of episode is on */
    swarm->faults.has_two_channels = true;
    calm->seed = tn__random_next(&random);
    calm->threads_count = (uint32_t)PICK(&random, 1, 2, TN_CALM_THREADS_MAX);
    calm->calls_max = (uint32_t)PICK(&random, 16, 32, TN_CALM_CALLS_MAX);
    calm->burst_percent = (uint32_t)PICK(&random, 2, 10, 30);
    calm->padding_max = (uint32_t)PICK(&random, 0, 0, 60, 1000);
    calm->write_ns = PICK(&random, 10, 20, 40) * TN_MILLISECOND;
    calm->write_ns = request->write_ns != 0 ? request->write_ns : calm->write_ns;
    calm->task_ns = PICK(&random, 30, 60) * calm->write_ns;
    calm->changes_members = tn__random_below(&random, 2) == 0;
    if (request->workload == TN_WORKLOAD_DAY) {
        make_day(request, swarm);
        return;
    }
    random = request->seed ^ ADVISED_STREAM;
    bool is_in_share = tn__random_below(&random, ADVISED_SHARE) == 0;
    if (request->has_advised_disks || (request->aims && is_in_share)) {
        pick_advised_disks(&random, request->nodes, swarm);
    }
}

void tn__swarm_print_calm(const struct tn__swarm *swarm, struct tn__text *text)
{
    const struct tn__world_options *world = &swarm->world;
    const struct tn__calm_options *calm = &swarm->calm;
    tn__text_add(text,
                 "nodes %u, witnesses %u, D_P %" PRIu64 " ns, delay %" PRIu64 ", sync %" PRIu64
                 "\nlogs",
                 world->nodes_count, world->witnesses_count, world->lease.tables[0].proposer_ns,
                 swarm->faults.delay_ns, swarm->faults.sync_ns);
    for (uint32_t g = 0; g + 1 < world->groups_count; g++) {
        tn__text_add(text, world->modes[g] == TN_LOG_MODE_LEASED ? " leased" : " free");
    }
    tn__text_add(text, ", window %u, retained slots %u, waiting calls %u, options vary %u\n",
                 world->log.window_slots, world->log.retain_slots, world->log.waiting_max,
                 world->varies);
    tn__text_add(text, "bytes of log per checkpoint %" PRIu64 ", slots kept %" PRIu64 "\n",
                 world->checkpoint_bytes, world->keep_slots);
    tn__text_add(text,
                 "machines that prepare %#x, slow ones %#x with %" PRIu64 " ns for %u values\n",
                 world->prepares, world->slow_machines, world->slow_run_ns, world->apply_run);
    tn__text_add(text, "threads %u, open calls %u, bursts %u %%, a value each %" PRIu64 " ns\n",
                 calm->threads_count, calm->calls_max, calm->burst_percent, calm->write_ns);
    tn__text_add(text, "a task of the operator each %" PRIu64 " ns, changes of members %d\n",
                 calm->task_ns, calm->changes_members);
    if (tn__world_has_advised_disks(world)) {
        const struct tn__world_space_options *space = &world->space;
        tn__text_add(text,
                     "advised disks, states of %" PRIu64 " and %" PRIu64
                     " bytes, like a store %u, bytes of a witness's log %" PRIu64
                     "\na checkpoint takes %" PRIu64 " ns, and is sent with %" PRIu64
                     " bytes a second, outages of %" PRIu64 " ns\n",
                     space->state_bytes[0], space->state_bytes[1], space->is_like_store,
                     world->witness_bytes, space->save_ns, space->copy_bytes_per_second,
                     calm->outage_ns);
    }
}
