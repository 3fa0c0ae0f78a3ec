/* A majority is lost for good, and the operator does what lost_quorum.md says.
 *
 *   all machines but one are lost --> a removal is refused, and names `tenure recover`
 *     --> the survivor is stopped, recovered and started --> two new members join
 *
 * From the loss on, this file's poll stands for that of operator.c. */
#include <string.h>

#include "log/log_stored.h"
#include "replica/members/obstacle_text.h"
#include "sim/faults/faults_internal.h"

#define NEW_MEMBERS 2U

/* A crash may lose the log's last records, and keep what a machine has stored of them.
 * state_machine.h: "If the log lacks a slot up to it, a single node does not open the group." */
static bool has_machine_ahead(const struct tn__world *world, uint32_t process, uint32_t group)
{
    const struct tn__world_group *own = &world->processes[process].groups[group];
    return own->log != NULL && own->covered >= tn__log_first_missing(own->log);
}

/* witness_failure.md: "`tenure recover` and `tenure backup` refuse a witness's directory."
 * replace_member.md, of a damaged WAL: "At a single server, save what can be read, and restore that". */
static bool can_survive(const struct tn__faults *faults, uint32_t process)
{
    const struct tn__world *world = faults->world;
    bool can = faults->nodes_count > NEW_MEMBERS && tn__world_runs(world, process) &&
               tn__world_is_full(world, process) &&
               ((world->lasting | faults->hurt) >> process & 1U) == 0 &&
               (tn__world_roster(world, process)->voters & ~(1U << process)) != 0;
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        can = can && (tn__world_is_outside(world, process, g) ||
                      (tn__world_log_status(world, process, g).state != TN_LOG_STATE_DAMAGED &&
                       !has_machine_ahead(world, process, g)));
    }
    return can;
}

uint32_t tn__operator_lose_majority(struct tn__faults *faults)
{
    tn_member_set candidates = 0;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        candidates |= can_survive(faults, i) ? 1U << i : 0;
    }
    if (candidates == 0) {
        return TN_WORLD_NONE;
    }
    uint32_t survivor = (uint32_t)tn__operator_pick(faults, candidates);
    faults->op.recovery = (struct tn__operator_recovery){.has_begun = true, .survivor = survivor};
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        if (i != survivor) {
            tn__operator_destroy(faults, i);
            tn__faults_lasting_end(faults, i);
        }
    }
    return survivor;
}

/* The remedy of TN_OBSTACLE_OLD_LIST. */
static void drop_list(struct tn__world *world, uint32_t survivor)
{
    const char *name = tn__world_roster(world, survivor)->names[survivor];
    if (tn__world_list_of(world, name).count > 0) {
        tn__world_drop_list(world, name);
    }
}

static void admit_new_member(struct tn__faults *faults)
{
    struct tn__world *world = faults->world;
    struct tn__operator_recovery *recovery = &faults->op.recovery;
    const char name[2] = {(char)('0' + recovery->awaited)};
    uint8_t disk_id[16];
    uint32_t place;
    memset(disk_id, name[0], sizeof(disk_id));
    const struct tn__newcomer newcomer = {.name = name, .address = name, .disk_id = disk_id};
    int error = tn__world_admit(world, recovery->survivor, &newcomer, &place);
    if (error == TN_OK) {
        recovery->awaited--;
        world->processes[place].calling = TN_CALLING_OWN;
        tn__faults_start(faults, place);
    } else if (error == TN_ERROR_CONFLICT) {
        drop_list(world, recovery->survivor);
    }
}

bool tn__operator_is_told_to_recover(struct tn__faults *faults)
{
    struct tn__world *world = faults->world;
    uint32_t survivor = faults->op.recovery.survivor;
    if (!tn__world_runs(world, survivor)) {
        return false;
    }
    const struct tn__roster *roster = tn__world_roster(world, survivor);
    int32_t lost = tn__operator_pick(faults, roster->voters & ~(1U << survivor));
    if (lost < 0) {
        return true; /* it has learned that it votes alone: a recovery does no harm */
    }
    struct tn__member_change change = {
        .order = {.kind = TN_ORDER_REMOVE, .member = roster->ids[lost]}};
    tn_maybe(tn__world_try_change(world, survivor, &change) == TN_OK);
    struct tn__obstacle obstacle = change.order.obstacle;
    char bytes[TN_WHY_BYTES_MAX + 1];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    if (obstacle.kind == TN_OBSTACLE_LAST_VOTER || obstacle.kind == TN_OBSTACLE_WITNESS_MAJORITY) {
        admit_new_member(faults); /* "Add other members first" */
        obstacle = world->admission;
    }
    struct tn__obstacle shown[TN_WORLD_OBSTACLES_MAX]; /* by `tenure status` */
    if (obstacle.kind == TN_OBSTACLE_NONE && tn__world_runs(world, survivor) &&
        tn__world_obstacles(world, survivor, shown) > 0) {
        obstacle = shown[0];
    }
    if (obstacle.kind == TN_OBSTACLE_OLD_LIST) {
        drop_list(world, survivor);
    } else if (obstacle.kind != TN_OBSTACLE_NONE) {
        tn__obstacle_add(&text, obstacle, roster);
    }
    return strstr(bytes, "tenure recover") != NULL;
}

void tn__operator_recover(struct tn__faults *faults)
{
    struct tn__operator_recovery *recovery = &faults->op.recovery;
    tn__world_crash(faults->world, recovery->survivor, TN_SIM_DISK_PROCESS_ONLY, 0);
    tn_assert(tn__world_recover(faults->world, recovery->survivor) == TN_OK);
    tn__faults_start(faults, recovery->survivor);
    faults->world->counts.changes[TN_CHANGE_RECOVERED]++;
    recovery->is_done = true;
    recovery->awaited = NEW_MEMBERS;
}

/* shards.md: "If a majority of a group is lost for good, `tenure groups` shows `no quorum`.
 * Dissolve it". */
static void dissolve_lost_group(struct tn__world *world, uint32_t survivor)
{
    struct tn__obstacle shown[TN_WORLD_OBSTACLES_MAX];
    uint32_t count = tn__world_obstacles(world, survivor, shown);
    for (uint32_t i = 0; i < count; i++) {
        if (shown[i].kind == TN_OBSTACLE_NO_QUORUM && shown[i].group != TN_NO_GROUP) {
            struct tn__member_change change = {.order = {.kind = TN_ORDER_DISSOLVE_GROUP}};
            change.order.group = tn__world_index_of(shown[i].group);
            tn_maybe(tn__world_try_change(world, survivor, &change) == TN_OK);
            return;
        }
    }
}

void tn__operator_poll_recovery(struct tn__faults *faults)
{
    struct tn__world *world = faults->world;
    tn__world_keep_connections(world);
    for (uint32_t i = 0; i < faults->nodes_count && faults->shape->moves_groups != 0; i++) {
        if (tn__world_runs(world, i)) {
            tn__operator_run_program(faults, i);
        }
    }
    if (faults->op.recovery.awaited > 0 && tn__world_runs(world, faults->op.recovery.survivor)) {
        admit_new_member(faults);
    }
    if (faults->op.recovery.is_done && tn__world_runs(world, faults->op.recovery.survivor)) {
        dissolve_lost_group(world, faults->op.recovery.survivor);
    }
}

bool tn__operator_has_new_members(const struct tn__faults *faults)
{
    const struct tn__roster *roster = tn__world_roster(faults->world, faults->op.recovery.survivor);
    bool has = __builtin_popcount(roster->voters) == NEW_MEMBERS + 1;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        has = has && ((roster->voters >> i & 1U) == 0 ||
                      tn__faults_follows(faults, i, roster->voter_version, roster->voters));
    }
    return has;
}
