/* See calm_operator.h. */
#include "sim/calm/calm_operator.h"

#include <stdlib.h>
#include <string.h>

#include "lease/quorum.h"
#include "sim/faults/faults_internal.h"

#define POLL_NS (50 * TN_MILLISECOND)

/*   NONE --> ADDS or REMOVES --the cluster has taken the request--> SETTLES --all vote--> NONE */
enum change_state { CHANGE_NONE = 0, CHANGE_ADDS, CHANGE_REMOVES, CHANGE_SETTLES };

struct tn__calm_operator {
    struct tn__world *world;
    const struct tn__members_truth *truth;
    struct tn__faults *faults;
    struct tn__calm_options options;
    tn_time task_at;        /* TN_TIME_NEVER: it rests */
    tn_member_set restarts; /* the processes that the rolling restart has yet to stop */
    enum change_state change;
    char name[2]; /* of the member that is added or removed */
};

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

static void continue_restarts(struct tn__calm_operator *op, uint32_t endpoint)
{
    op->restarts &= tn__roster_members(op->truth->roster);
    int32_t next = tn__operator_pick(op->faults, op->restarts);
    if (next >= 0 && are_all_started(op->world) &&
        tn__world_may_stop(op->world, endpoint, (uint32_t)next)) {
        op->restarts &= ~tn__member_bit((uint32_t)next);
        end_program(op, (uint32_t)next);
    }
}

/* ---- Members --------------------------------------------------------------------------------- */

static void begin_change(struct tn__calm_operator *op)
{
    const struct tn__roster *roster = op->truth->roster;
    tn_member_set members = tn__roster_members(roster);
    bool may_remove = __builtin_popcount(members) > TN_CALM_MEMBERS_MIN;
    if (tn__operator_has_room(op->faults, roster) &&
        (!may_remove || tn__faults_below(op->faults, 2) == 0)) {
        op->change = CHANGE_ADDS;
        op->name[0] = (char)('A' + roster->last_id - TN_CALM_MEMBERS_MIN);
    } else if (may_remove) {
        op->change = CHANGE_REMOVES;
        op->name[0] = roster->names[tn__operator_pick(op->faults, members)][0];
    }
}

static bool admit(struct tn__calm_operator *op, uint32_t endpoint)
{
    uint8_t disk_id[16];
    memset(disk_id, op->name[0], sizeof(disk_id));
    const struct tn__newcomer newcomer = {
        .name = op->name, .address = op->name, .disk_id = disk_id};
    uint32_t place;
    if (tn__world_admit(op->world, endpoint, &newcomer, &place) != TN_OK) {
        return false;
    }
    tn__faults_start(op->faults, place);
    return true;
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
    if (op->change == CHANGE_SETTLES && is_settled(op)) {
        op->change = CHANGE_NONE;
        op->world->counts.member_changes++;
    } else if ((op->change == CHANGE_ADDS && admit(op, endpoint)) ||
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
}

const char *tn__calm_operator_unfinished(const struct tn__calm_operator *op)
{
    return !are_all_started(op->world) ? "a stop does not end"
           : op->change != CHANGE_NONE ? "a change of members does not end"
           : op->restarts != 0         ? "a member may never stop"
                                       : NULL;
}
