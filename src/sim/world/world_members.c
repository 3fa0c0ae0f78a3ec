/* Membership changes in the simulated world.
 *
 * Simulated process i runs the member at index i of the member list (the roster). A new member can
 * get the index of a removed one. So one process can run as several members, one after another,
 * each with its own data directory:
 *
 *   tn__world_admit() --> a member admits the newcomer and assigns it an index
 *                     --> that index's process crashes, and gets an empty disk and the new id
 *
 * A process learns a new member list from the replicated log, or from a handshake with a member
 * that has a newer list. */
#include <string.h>

#include "common/base/assert.h"
#include "common/node_base/crc32c.h"
#include "node/replica/members/replica_placements.h"
#include "node/replica/members/replica_seen.h"
#include "sim/world/world_internal.h"

bool tn__world_is_outside(const struct tn__world *world, uint32_t process, uint32_t group)
{
    const struct tn__replica_group *here = tn__world_here(world, process, group);
    return here != NULL && tn__replica_is_outside(here);
}

struct tn__listed tn__world_list_of(const struct tn__world *world, const char *name)
{
    struct tn__listed list = {0};
    bool has_list =
        tn__world_is_listed(world, name) && (world->dropped_lists >> (name[0] - 'a') & 1U) == 0;
    for (; has_list && list.count < world->options.listed_count; list.count++) {
        list.names[list.count] = tn__crc32c(0, world->hello.members.names[list.count], 1);
    }
    return list;
}

void tn__world_drop_list(struct tn__world *world, const char *name)
{
    const char first = name[0]; /* the text may be that of the process which ends */
    world->dropped_lists |= 1U << (first - 'a');
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (world->processes[i].greeting.hello.name[0] == first) {
            tn__world_crash(world, i, TN_SIM_DISK_PROCESS_ONLY, 0);
        }
    }
}

/* Report to the invariant checkers that the cluster is allowed to remove the member with this name.
 * Returns the member's id, or 0 if there is no such member. */
static tn_node_id dismiss(const struct tn__world_process *process, const char *name)
{
    const struct tn__roster *roster = tn__world_roster(process->world, process->index);
    int32_t place = tn__roster_find_name(roster, name);
    tn_node_id id = place >= 0 ? roster->ids[place] : 0;
    /* Also if the process has crashed in the call: its proposal may have left before. */
    tn__world_tell(process->world, &(struct tn__sight){.kind = TN_SIGHT_DISMISSED, .word = id},
                   process->index);
    return id;
}

/* A witness or a follower can't take the place of a full voter. So under a member's name, its
 * admission amounts to the removal of that member. */
static void tell_refusal(struct tn__world_process *node, const struct tn__newcomer *newcomer)
{
    const struct tn__roster *roster = tn__world_roster(node->world, node->index);
    int32_t place = tn__roster_find_name(roster, newcomer->name);
    bool removes = place >= 0 && (newcomer->is_witness || newcomer->follows);
    const struct tn__members_order removal = {.kind = TN_ORDER_REMOVE,
                                              .member = removes ? roster->ids[place] : 0};
    TN__TELL(node, .kind = TN_SIGHT_OBSTACLE, .order = removes ? &removal : NULL,
             .obstacle = &node->world->admission);
}

void tn__sim_new_member(struct tn__world_process *process, const struct tn__roster *roster,
                        uint32_t level)
{
    struct tn__world *world = process->world;
    tn__world_crash(world, process->index, TN_SIM_DISK_LOSE_ALL, 0);
    tn__sim_disk_free(process->data.disk);
    process->data = (struct tn__world_directory){
        .disk = tn__sim_disk_new(tn__random_next(&world->random)), .is_new = true};
    process->roster = *roster;
    process->level = level;
    process->id = roster->ids[process->index];
    process->has_left = false;
    process->late_groups = process->refused_groups = 0;
    TN__TELL(process, .kind = TN_SIGHT_ADMITTED);
}

int tn__world_admit(struct tn__world *world, uint32_t process, const struct tn__newcomer *newcomer,
                    uint32_t *place)
{
    struct tn__world_process *node = &world->processes[process];
    int error = TN__GIVE(node, tn__replica_admit, newcomer, &world->admission);
    if (error == TN_ERROR_BUSY) {
        (void)dismiss(node, newcomer->name);
    } else if (error != TN_OK && world->admission.kind != TN_OBSTACLE_NONE) {
        tell_refusal(node, newcomer);
    }
    const struct tn__roster roster = *tn__world_roster(world, process);
    uint32_t level = node->replica->levels.decided;
    tn__sim_turn_end(node);
    if (error != TN_OK) {
        return error;
    }
    *place = 0;
    while (memcmp(roster.disk_ids[*place], newcomer->disk_id, sizeof(roster.disk_ids[0])) != 0) {
        ++*place;
        tn_assert(*place < roster.count);
    }
    /* The new member has index `*place`. Reuse the simulated process at that index for it, with an
     * empty disk. Other members may not have learned of the admission yet. */
    tn__sim_new_member(&world->processes[*place], &roster, level);
    return TN_OK;
}

void tn__world_lose(struct tn__world *world, uint32_t process)
{
    world->processes[process].has_left = true;
    tn__world_crash(world, process, TN_SIM_DISK_LOSE_ALL, 0);
}

int tn__world_try_change(struct tn__world *world, uint32_t process,
                         struct tn__member_change *change)
{
    int error = TN__GIVE(&world->processes[process], tn__replica_try_change, change);
    tn__sim_turn_end(&world->processes[process]);
    return error;
}

int tn__world_remove(struct tn__world *world, uint32_t process, const char *name)
{
    struct tn__world_process *node = &world->processes[process];
    struct tn__member_change change = {
        .order = {.kind = TN_ORDER_REMOVE, .member = dismiss(node, name)}};
    int error = tn__world_try_change(world, process, &change);
    return change.order.is_taken ? TN_OK : error;
}

void tn__world_begin_change(struct tn__world *world, uint32_t process,
                            struct tn__member_change *change)
{
    struct tn__world_process *node = &world->processes[process];
    TN__GIVE(node, tn__replica_begin_change, change);
    tn__sim_turn_end(node);
}

void tn__world_show_order(struct tn__world *world, uint32_t process,
                          const struct tn__members_order *order)
{
    struct tn__sight sight = {
        .kind = TN_SIGHT_ORDERED, .order = order, .word = (uint64_t)-TN_ERROR_BUSY};
    tn__world_tell(world, &sight, process);
}

void tn__world_answer(struct tn__world *world, uint32_t process,
                      const struct tn__member_change *change)
{
    const struct tn__members_order *order = &change->order;
    struct tn__sight sight = {
        .kind = TN_SIGHT_ORDERED, .order = order, .word = (uint64_t)-change->error};
    tn__world_tell(world, &sight, process);
    if (change->error != TN_OK && order->obstacle.kind != TN_OBSTACLE_NONE) {
        TN__TELL(&world->processes[process], .kind = TN_SIGHT_OBSTACLE, .order = order,
                 .obstacle = &order->obstacle);
    }
    if (order->kind == TN_ORDER_CHANGE_GROUP && change->error == TN_OK) {
        const struct tn__world_process *node = &world->processes[process];
        TN__TELL(node, .kind = TN_SIGHT_GROUP_CHANGED,
                 .group = tn__foundings_last_key(node->replica->members.placements, order->group),
                 .order = order);
    }
}

bool tn__world_may_stop(struct tn__world *world, uint32_t process, uint32_t place)
{
    const struct tn__world_process *node = &world->processes[process];
    bool may_stop = (tn__replica_may_stop(node->replica) >> place & 1U) != 0;
    if (may_stop) {
        TN__TELL(node, .kind = TN_SIGHT_MAY_STOP,
                 .word = tn__world_roster(world, process)->ids[place]);
    }
    return may_stop;
}

uint32_t tn__world_obstacles(struct tn__world *world, uint32_t process,
                             struct tn__obstacle list[TN_WORLD_OBSTACLES_MAX])
{
    const struct tn__world_process *node = &world->processes[process];
    const struct tn__roster *roster = tn__world_roster(world, process);
    struct tn__placement placement;
    struct tn__seen seen;
    uint32_t count = 0;
    tn__replica_see(node->replica, &seen);
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->ids[i] != 0) {
            list[count] = tn__plan_member_status(&seen, i);
            TN__TELL(node, .kind = TN_SIGHT_MEMBER_WAITS, .word = roster->ids[i],
                     .obstacle = &list[count]);
            count += list[count].kind != TN_OBSTACLE_NONE;
        }
    }
    for (uint32_t g = 0; g + 1 < world->options.groups_count && seen.is_current; g++) {
        if (tn__replica_placement(node->replica, g, &placement) == TN_OK &&
            placement.members != 0) {
            list[count] = tn__replica_group_obstacle(node->replica, &seen, &placement);
            TN__TELL(node, .kind = TN_SIGHT_GROUP_WAITS, .group = placement.key,
                     .obstacle = &list[count]);
            count += list[count].kind != TN_OBSTACLE_NONE;
        }
    }
    tn__replica_free_seen(node->replica, &seen);
    return count;
}

int tn__world_obey(struct tn__world *world, uint32_t process, struct tn__members_order *order)
{
    struct tn__world_process *node = &world->processes[process];
    struct tn__member_change change = {.order = *order, .is_strict = true};
    int error = TN__GIVE(node, tn__replica_try_change, &change);
    *order = change.order;
    /* If the process crashed inside that call, it may already have proposed the membership
     * change. So report TN_ERROR_BUSY ("in progress") to the invariant checkers. */
    struct tn__sight sight = {.kind = TN_SIGHT_ORDERED,
                              .order = order,
                              .word = (uint64_t)-(node->is_dying ? TN_ERROR_BUSY : error)};
    tn__world_tell(world, &sight, process);
    tn__sim_turn_end(node);
    return error;
}
