/* After the loss of a majority, the operator does what lost_quorum.md says.
 *
 *   stop the survivors --> recover the one with the highest index --> start it --> add members
 *           |                        it is damaged: accept_loss, if that opens it --^  ^
 *           '--> or restore a backup <-- else                                          |
 *                       '--------------------------------------------------------------'
 *
 * A new member may get a machine that still has a database: of the lost cluster, of this one, or of
 * a rehearsal of the same recovery. The operator moves that aside only when the member refuses
 * it. */
#include <string.h>

#include "node/replica/members/obstacle_text.h"
#include "sim/faults/faults_internal.h"

#define NEW_MEMBERS 2U
#define START_NS (60 * TN_SECOND)

/* ---- The advice ------------------------------------------------------------------------------ */

/* The remedy of TN_OBSTACLE_OLD_LIST. */
static void drop_list(struct tn__world *world, uint32_t survivor)
{
    const char *name = tn__world_roster(world, survivor)->names[survivor];
    if (tn__world_list_of(world, name).count > 0) {
        tn__world_drop_list(world, name);
    }
}

static void try_admission(struct tn__world *world, uint32_t survivor)
{
    static const uint8_t disk_id[16] = {1};
    const struct tn__newcomer newcomer = {.name = "0", .address = "0", .disk_id = disk_id};
    uint32_t place;
    if (tn__world_admit(world, survivor, &newcomer, &place) == TN_ERROR_CONFLICT) {
        drop_list(world, survivor);
    }
}

/* A process that stays down gives no answer. A start does not end while the disk hangs. */
static bool can_advise(const struct tn__faults *faults, uint32_t survivor)
{
    tn_member_set down = faults->ailing[TN_FAULT_DEAD] | faults->op.stopped;
    down |= tn__world_is_up(faults->world, survivor) ? 0 : faults->ailing[TN_FAULT_DISK_HANGS];
    return tn__world_is_member(faults->world, survivor) && (down >> survivor & 1U) == 0;
}

bool tn__operator_is_told_to_recover(struct tn__faults *faults)
{
    struct tn__world *world = faults->world;
    uint32_t survivor = (uint32_t)__builtin_ctz(faults->op.recovery.survivors);
    if (!can_advise(faults, survivor) || !tn__world_runs(world, survivor)) {
        return !can_advise(faults, survivor);
    }
    const struct tn__roster *roster = tn__world_roster(world, survivor);
    int32_t lost = tn__operator_pick(faults, roster->voters & ~(1U << survivor));
    if (lost < 0) {
        return true; /* it has learned that it votes alone: a recovery does no harm */
    }
    struct tn__member_change change = {
        .order = {.kind = TN_ORDER_REMOVE, .member = roster->ids[lost]}};
    tn__world_show_order(world, survivor, &change.order);
    tn_maybe(tn__world_try_change(world, survivor, &change) == TN_OK);
    struct tn__obstacle obstacle = change.order.obstacle;
    char bytes[TN_WHY_BYTES_MAX + 1];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    if (obstacle.kind == TN_OBSTACLE_LAST_VOTER || obstacle.kind == TN_OBSTACLE_WITNESS_MAJORITY) {
        try_admission(world, survivor); /* "Add other members first" */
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

/* ---- The first member ------------------------------------------------------------------------ */

/* The crash may damage a disk. Each machine is then repaired and rebooted. */
static void stop_all(struct tn__faults *faults)
{
    struct tn__world *world = faults->world;
    struct tn__operator *op = &faults->op;
    bool may_harm = op->recovery.state == TN_RECOVERY_LOST && tn__faults_below(faults, 4) == 0;
    op->stopped = (1U << faults->nodes_count) - 1;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        bool hangs = tn__faults_ails(faults, TN_FAULT_DISK_HANGS, i);
        uint64_t operations = hangs ? 0 : tn__faults_below(faults, 12);
        if (may_harm) {
            tn__faults_crash(faults, i, operations);
        } else {
            tn__world_crash(world, i, tn__faults_crash_kind(faults), operations);
        }
        tn__sim_disk_restart(world->processes[i].data.disk, TN_SIM_DISK_ANY);
        tn__faults_lasting_end(faults, i);
        faults->reporters[i].restart_word = 0;
        op->recovery.former[i] = world->processes[i].data;
    }
    op->recovery.state = TN_RECOVERY_ALONE;
    tn__world_run(world, world->now + TN_SECOND);
    for (uint32_t i = 0; i < TN_OPERATOR_CALLS; i++) {
        op->calls[i].state = TN_OPERATOR_CALL_FREE;
    }
    op->newcomer.state = TN_NEWCOMER_NONE;
    op->refusal = (struct tn__obstacle){0};
    op->moves_from = 0;
    op->replacements = 0;
}

/* The survivor with the highest index. */
static uint32_t choose_survivor(struct tn__faults *faults)
{
    tn_member_set survivors = faults->op.recovery.survivors;
    uint32_t best = (uint32_t)__builtin_ctz(survivors);
    for (uint32_t i = best + 1; i < faults->nodes_count; i++) {
        if ((survivors >> i & 1U) != 0 && tn__world_last_index(faults->world, i, 0) >
                                              tn__world_last_index(faults->world, best, 0)) {
            best = i;
        }
    }
    faults->world->counts.changes[TN_CHANGE_SURVIVORS] += __builtin_popcount(survivors) > 1;
    return best;
}

/* False: a group does not open, or is damaged. */
static bool start_alone(struct tn__faults *faults, uint32_t process)
{
    struct tn__world *world = faults->world;
    tn_time until = world->now + START_NS;
    faults->op.stopped = 0;
    faults->hurt &= 1U << process;
    world->processes[process].refused_groups = 0;
    tn__faults_start(faults, process);
    while (!tn__world_is_up(world, process) && world->processes[process].refused_groups == 0 &&
           tn__world_step(world, until)) {
    }
    return tn__world_is_up(world, process) &&
           (faults->hurt == 0 || !tn__faults_has_state(faults, process, TN_LOG_STATE_DAMAGED));
}

/* Only a program can set accept_loss. */
static bool accept_loss(struct tn__faults *faults, uint32_t survivor)
{
    if (faults->shape->store != 0) {
        return false;
    }
    tn__world_crash(faults->world, survivor, TN_SIM_DISK_PROCESS_ONLY, 0);
    faults->world->processes[survivor].data.accepts_loss = true;
    bool works = start_alone(faults, survivor);
    faults->world->counts.changes[TN_CHANGE_LOSS_ACCEPTED] += works;
    return works;
}

static void open_late_groups(void *context, uint64_t process)
{
    struct tn__faults *faults = context;
    uint32_t *late = &faults->world->processes[process].late_groups;
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        if ((*late >> g & 1U) != 0 &&
            tn__world_settle_group(faults->world, (uint32_t)process, g, false)) {
            *late &= ~(1U << g);
        }
    }
    if (*late != 0) {
        tn__faults_wake(faults, faults->table->proposer_ns, open_late_groups, process);
    }
}

/* The program may need some seconds between tn_node_open() and tn_group_open(). */
static void delay_groups(struct tn__faults *faults, uint32_t survivor)
{
    uint32_t *late = &faults->world->processes[survivor].late_groups;
    *late = 0;
    if (faults->shape->store == 0 && !faults->is_calm && (faults->hurt >> survivor & 1U) == 0 &&
        tn__faults_below(faults, 4) == 0) {
        *late =
            1 + (uint32_t)tn__faults_below(faults, (1U << (faults->shape->groups_count - 1)) - 1);
        tn__faults_wake(faults, tn__faults_below(faults, 8 * TN_SECOND), open_late_groups,
                        survivor);
    }
}

static void move_database(struct tn__world_directory *data, uint32_t group)
{
    data->databases[group] = (struct tn__world_database){0};
    data->former_slots[group] = 0;
}

/* False: the survivor can't go on. */
static bool recover(struct tn__faults *faults, uint32_t survivor)
{
    tn_assert(tn__world_recover(faults->world, survivor) == TN_OK);
    faults->world->counts.changes[TN_CHANGE_RECOVERED]++;
    delay_groups(faults, survivor);
    const uint64_t *moves = &faults->world->counts.changes[TN_CHANGE_FORMER_DATABASE];
    uint64_t before;
    do { /* the survivor may refuse a database of an even earlier cluster */
        before = *moves;
        if (start_alone(faults, survivor)) {
            return true;
        }
    } while (*moves > before || tn__operator_move_aside(faults, survivor));
    return accept_loss(faults, survivor);
}

/* Save what can be read of the survivor, and restore that. */
static void restore(struct tn__faults *faults, uint32_t survivor)
{
    stop_all(faults);
    tn__world_lose(faults->world, survivor);
    faults->hurt = 0;
    tn__world_restore(faults->world, survivor);
    if (!start_alone(faults, 0)) {
        tn__world_object(faults->world, 0, "G4.started", "a restored member does not start");
    }
}

void tn__operator_recover(struct tn__faults *faults)
{
    struct tn__world *world = faults->world;
    stop_all(faults);
    uint32_t survivor = choose_survivor(faults);
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        if (i != survivor) {
            tn__world_lose(world, i);
        }
    }
    /* `tenure recover` refuses a member that has just learned of its removal. */
    if (!tn__world_is_member(world, survivor) || tn__faults_below(faults, 8) == 0 ||
        !recover(faults, survivor)) {
        restore(faults, survivor);
    }
    faults->op.recovery.state = TN_RECOVERY_NONE;
    faults->op.recovery.awaited = NEW_MEMBERS;
}

/* ---- New members ----------------------------------------------------------------------------- */

bool tn__operator_regrow(struct tn__faults *faults, uint32_t process)
{
    const struct tn__roster *roster = tn__world_roster(faults->world, process);
    uint32_t *awaited = &faults->op.recovery.awaited;
    if (*awaited == 0 || faults->op.newcomer.state != TN_NEWCOMER_NONE) {
        return false;
    }
    --*awaited;
    return tn__operator_has_room(faults, roster) && tn__operator_introduce(faults, roster, -1);
}

/* Databases with the slots of the running cluster. A rehearsal on a copy of the directory or backup
 * has used those slots for other values. It is not run: its result is a member's state with one
 * register changed. */
static void bring_current_slots(struct tn__faults *faults, struct tn__world_directory *brought)
{
    uint32_t member = tn__world_someone(faults->world, &faults->random);
    if (member == TN_WORLD_NONE) {
        return;
    }
    bool is_of_rehearsal = tn__faults_below(faults, 4) != 0;
    *brought = faults->world->processes[member].data;
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        struct tn__world_database *database = &brought->databases[g];
        database->registers.counters[0] += is_of_rehearsal && database->slot != 0;
    }
}

void tn__operator_reuse_machine(struct tn__faults *faults, uint32_t process)
{
    struct tn__world *world = faults->world;
    struct tn__world_directory *data = &world->processes[process].data;
    struct tn__world_directory *former = &faults->op.recovery.former[process];
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        world->counts.changes[TN_CHANGE_JOINED_EARLY] += world->processes[i].late_groups != 0;
    }
    if (world->clusters_lost == 0 || tn__world_is_witness(world, process) ||
        tn__faults_below(faults, 2) == 0) {
        return;
    }
    if (world->options.covers != 0 &&
        (former->databases[0].slot == 0 || tn__faults_below(faults, 3) == 0)) {
        bring_current_slots(faults, former);
    }
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        data->database_keys[g] = former->database_keys[g];
        data->databases[g] = former->databases[g];
        data->former_slots[g] = former->databases[g].slot;
    }
    *former = (struct tn__world_directory){0};
}

bool tn__operator_move_aside(struct tn__faults *faults, uint32_t process)
{
    struct tn__world_process *own = &faults->world->processes[process];
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        const struct tn__executor *executor = own->groups[g].executor;
        bool is_refused = (own->refused_groups >> g & 1U) != 0 ||
                          (executor != NULL && tn__executor_halted(executor) == TN_HALT_AHEAD);
        /* A disk can lose a copied checkpoint before the log has any record of the group. */
        bool is_orphan = (faults->hurt >> process & own->stray_groups >> g & 1U) != 0 &&
                         own->data.databases[g].slot != 0;
        if (is_refused && (tn__world_has_former(&own->data, g) || is_orphan)) {
            tn__world_crash(faults->world, process, TN_SIM_DISK_PROCESS_ONLY, 0);
            move_database(&own->data, g);
            faults->world->counts.changes[TN_CHANGE_FORMER_DATABASE]++;
            return true;
        }
    }
    return false;
}

bool tn__operator_expects_refusal(struct tn__faults *faults, uint32_t process)
{
    bool is_damaged_survivor =
        faults->op.recovery.state == TN_RECOVERY_ALONE && (faults->hurt >> process & 1U) != 0;
    return faults->world->processes[process].refused_groups != 0 &&
           (is_damaged_survivor || tn__operator_move_aside(faults, process));
}
