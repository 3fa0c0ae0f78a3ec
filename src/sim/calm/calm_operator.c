/* See calm_operator.h. */
#include "sim/calm/calm_operator.h"

#include <stdlib.h>
#include <string.h>

#include "paxos/lease/quorum.h"
#include "sim/faults/faults_internal.h"

#define POLL_NS (50 * TN_MILLISECOND)

/*   NONE --> ADDS or REMOVES --the cluster has taken the request--> SETTLES --all vote--> NONE
 *     |                                                                ^
 *     '--> AWAITS_READY --no member is left to replace-----------------'
 *            ^     |
 *            |     '--ready--> WIPES --its program has ended--> REJOINS
 *            '-------------------------it is admitted--------------'
 */
enum change_state {
    CHANGE_NONE = 0,
    CHANGE_ADDS,
    CHANGE_REMOVES,
    CHANGE_SETTLES,
    CHANGE_AWAITS_READY,
    CHANGE_WIPES,
    CHANGE_REJOINS,
};

struct tn__calm_operator {
    struct tn__world *world;
    const struct tn__members_truth *truth;
    struct tn__faults *faults;
    struct tn__calm_options options;
    tn_time task_at;        /* TN_TIME_NEVER: it rests */
    tn_member_set restarts; /* the processes that the rolling restart has yet to stop */
    enum change_state change;
    char name[2];               /* of the member that is added, removed or replaced */
    tn_member_set replacements; /* the processes that are yet to be replaced */
    tn_member_set awaited;      /* AWAITS_READY: the processes that must be ready. WIPES: it ends */
    bool is_witness;            /* the member that is replaced */
    uint8_t disks_count;        /* of all newcomers; it makes their disk ids differ */
};

static bool is_replacing(const struct tn__calm_operator *op)
{
    return op->change >= CHANGE_AWAITS_READY;
}

/* ---- Restarts -------------------------------------------------------------------------------- */

static void close_node(void *context, uint64_t process)
{
    struct tn__world *world = context;
    if (world->processes[process].stage == TN_STAGE_STOPS) {
        tn__world_close(world, (uint32_t)process);
    }
}

static void end_program(struct tn__calm_operator *op, uint32_t process)
{
    struct tn__world *world = op->world;
    if (tn__faults_below(op->faults, 2) == 0) {
        tn__world_close(world, process);
        return;
    }
    tn__world_stop(world, process);
    tn__world_wake(world, world->now + tn__faults_span(op->faults, op->faults->table->proposer_ns),
                   close_node, world, process);
}

/* Does each member run, and no other process? */
static bool are_all_started(const struct tn__world *world)
{
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (tn__world_is_member(world, i) != tn__world_is_up(world, i) ||
            (tn__world_is_up(world, i) && world->processes[i].stage != TN_STAGE_RUNS)) {
            return false;
        }
    }
    return true;
}

static void end_outage(void *context, uint64_t process)
{
    struct tn__faults *faults = context;
    faults->op.stopped &= ~tn__member_bit((uint32_t)process);
    tn__faults_start(faults, process);
}

static void continue_restarts(struct tn__calm_operator *op, uint32_t endpoint)
{
    op->restarts &= tn__roster_members(op->truth->roster);
    int32_t next = tn__operator_pick(op->faults, op->restarts);
    if (next >= 0 && !is_replacing(op) && are_all_started(op->world) &&
        tn__world_may_stop(op->world, endpoint, (uint32_t)next)) {
        op->restarts &= ~tn__member_bit((uint32_t)next);
        if (op->options.outage_ns != 0) {
            op->faults->op.stopped |= tn__member_bit((uint32_t)next);
            tn__faults_wake(op->faults, 1 + tn__faults_below(op->faults, op->options.outage_ns),
                            end_outage, (uint64_t)next);
        }
        end_program(op, (uint32_t)next);
    }
}

/* ---- Members --------------------------------------------------------------------------------- */

/* A replacement uses a free index and a new id. It ignores MAY STOP, so no restart overlaps it. */
static bool can_replace_all(const struct tn__calm_operator *op)
{
    struct tn__roster last = *op->truth->roster;
    last.last_id += (tn_node_id)__builtin_popcount(tn__roster_members(&last));
    return tn__operator_has_room(op->faults, &last) && op->restarts == 0 &&
           are_all_started(op->world);
}

static void begin_change(struct tn__calm_operator *op)
{
    const struct tn__roster *roster = op->truth->roster;
    tn_member_set members = tn__roster_members(roster);
    bool may_remove = __builtin_popcount(members) > TN_CALM_MEMBERS_MIN;
    if (can_replace_all(op) && tn__faults_below(op->faults, 2) == 0) {
        op->change = CHANGE_AWAITS_READY;
        op->awaited = op->replacements = members;
    } else if (tn__operator_has_room(op->faults, roster) &&
               (!may_remove || tn__faults_below(op->faults, 2) == 0)) {
        op->change = CHANGE_ADDS;
        op->is_witness = false;
        op->name[0] = (char)('A' + roster->last_id - TN_CALM_MEMBERS_MIN);
    } else if (may_remove) {
        op->change = CHANGE_REMOVES;
        op->name[0] = roster->names[tn__operator_pick(op->faults, members)][0];
    }
}

/* A machine with an empty disk joins under `name`. Returns its process, or TN_WORLD_NONE. */
static uint32_t admit(struct tn__calm_operator *op, uint32_t endpoint)
{
    const struct tn__roster *roster = op->truth->roster;
    int32_t former = tn__roster_find_name(roster, op->name);
    uint8_t disk_id[16];
    char address[TN_ADDRESS_BYTES_MAX + 1] = {op->name[0]};
    if (former >= 0) {
        memcpy(address, roster->addresses[former], sizeof(address));
    }
    memset(disk_id, op->name[0], sizeof(disk_id));
    disk_id[0] = op->disks_count;
    const struct tn__newcomer newcomer = {
        .name = op->name, .address = address, .disk_id = disk_id, .is_witness = op->is_witness};
    uint32_t place;
    if (tn__world_admit(op->world, endpoint, &newcomer, &place) != TN_OK) {
        return TN_WORLD_NONE;
    }
    op->disks_count++;
    tn__faults_start(op->faults, place);
    return place;
}

static bool are_ready(const struct tn__world *world, tn_member_set processes)
{
    for (; processes != 0; processes &= processes - 1) {
        if (!tn__world_is_ready(world, (uint32_t)__builtin_ctz(processes))) {
            return false;
        }
    }
    return true;
}

static void replace_next(struct tn__calm_operator *op)
{
    int32_t next = tn__operator_pick(op->faults, op->replacements);
    op->change = next >= 0 ? CHANGE_WIPES : CHANGE_SETTLES;
    if (next >= 0) {
        op->awaited = tn__member_bit((uint32_t)next);
        op->replacements &= ~op->awaited;
        op->name[0] = op->truth->roster->names[next][0];
        op->is_witness = tn__world_is_witness(op->world, (uint32_t)next);
        op->faults->op.stopped |= op->awaited; /* it is not started again */
        end_program(op, (uint32_t)next);
    }
}

static void continue_replacement(struct tn__calm_operator *op, uint32_t endpoint)
{
    uint32_t process = (uint32_t)__builtin_ctz(op->awaited);
    if (op->change == CHANGE_AWAITS_READY && are_ready(op->world, op->awaited)) {
        replace_next(op);
    } else if (op->change == CHANGE_WIPES && !tn__world_is_up(op->world, process)) {
        tn__operator_destroy(op->faults, process);
        op->change = CHANGE_REJOINS;
    } else if (op->change == CHANGE_REJOINS) {
        process = admit(op, endpoint);
        if (process != TN_WORLD_NONE) {
            op->change = CHANGE_AWAITS_READY;
            op->awaited = tn__member_bit(process);
        }
    }
}

static bool is_settled(const struct tn__calm_operator *op)
{
    const struct tn__roster *roster = op->truth->roster;
    tn_member_set running = 0;
    for (uint32_t i = 0; i < op->world->nodes_count; i++) {
        running |= tn__world_is_up(op->world, i) ? tn__member_bit(i) : 0;
    }
    return roster->leaving == 0 && roster->voters == tn__roster_members(roster) &&
           running == roster->voters;
}

/* A request that is refused, as while another member restarts, is repeated. */
static void continue_change(struct tn__calm_operator *op, uint32_t endpoint)
{
    if (is_replacing(op)) {
        continue_replacement(op, endpoint);
    } else if (op->change == CHANGE_SETTLES && is_settled(op)) {
        op->change = CHANGE_NONE;
        op->world->counts.member_changes++;
    } else if ((op->change == CHANGE_ADDS && admit(op, endpoint) != TN_WORLD_NONE) ||
               (op->change == CHANGE_REMOVES &&
                (tn__roster_find_name(op->truth->roster, op->name) < 0 ||
                 tn__world_remove(op->world, endpoint, op->name) == TN_OK))) {
        op->change = CHANGE_SETTLES;
    }
}

/* ---- Tasks ----------------------------------------------------------------------------------- */

/* The leader's program has not asked for this, so its deadline holds. */
static void move_leader(struct tn__calm_operator *op, uint32_t successor)
{
    struct tn__world *world = op->world;
    uint32_t group = (uint32_t)tn__faults_below(op->faults, world->options.groups_count - 1);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        const struct tn__replica *replica = world->processes[i].replica;
        tn_time now = tn__world_local(world, i);
        struct tn_request request;
        if (replica != NULL && tn__replica_hand_over(replica, group, world->processes[successor].id,
                                                     now, &request) == TN_OK) {
            tn__replica_keep_deadline(replica, group, now, &request);
            tn__world_request(world, i, &request);
            world->counts.hand_overs++;
        }
    }
}

static void begin_task(struct tn__calm_operator *op, uint32_t endpoint)
{
    uint64_t kind = tn__faults_below(op->faults, 3);
    op->task_at = op->world->now + tn__faults_below(op->faults, 2 * op->options.task_ns);
    if (kind == 0) {
        move_leader(op, endpoint);
    } else if (kind == 1 && op->options.changes_members && op->change == CHANGE_NONE) {
        begin_change(op);
    } else if (op->restarts == 0) {
        op->restarts = tn__roster_members(op->truth->roster);
    }
}

static void poll(void *context, uint64_t unused)
{
    struct tn__calm_operator *op = context;
    struct tn__world *world = op->world;
    tn__world_wake(world, world->now + 1 + tn__faults_below(op->faults, 2 * POLL_NS), poll, op,
                   unused);
    tn__world_keep_connections(world);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (world->processes[i].has_left && world->processes[i].stage == TN_STAGE_RUNS) {
            end_program(op, i);
        }
    }
    uint32_t endpoint = tn__world_someone(world, &op->faults->random);
    if (endpoint == TN_WORLD_NONE || !tn__world_is_full(world, endpoint) ||
        world->processes[endpoint].stage != TN_STAGE_RUNS) {
        return;
    }
    if (world->now >= op->task_at) {
        begin_task(op, endpoint);
    }
    continue_change(op, endpoint);
    continue_restarts(op, endpoint);
}

struct tn__calm_operator *tn__calm_operator_new(const struct tn__members_truth *truth,
                                                struct tn__faults *faults,
                                                const struct tn__calm_options *options)
{
    struct tn__world *world = truth->world;
    struct tn__calm_operator *op = malloc(sizeof(*op));
    tn_assert(op != NULL);
    *op = (struct tn__calm_operator){.world = world,
                                     .truth = truth,
                                     .faults = faults,
                                     .options = *options,
                                     .task_at = world->now + options->task_ns};
    tn__world_wake(world, world->now + POLL_NS, poll, op, 0);
    return op;
}

void tn__calm_operator_rest(struct tn__calm_operator *op)
{
    op->task_at = TN_TIME_NEVER;
    op->restarts = tn__first_member(op->restarts);
    op->replacements = tn__first_member(op->replacements);
}

const char *tn__calm_operator_unfinished(const struct tn__calm_operator *op)
{
    return !are_all_started(op->world) ? "a stop does not end"
           : is_replacing(op)          ? "a replacement of members does not end"
           : op->change != CHANGE_NONE ? "a change of members does not end"
           : op->restarts != 0         ? "a member may never stop"
                                       : NULL;
}
