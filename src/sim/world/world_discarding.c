/* See world_discarding.h. */
#include "sim/world/world_discarding.h"

#include "node/replica/durable/discarding.h"
#include "sim/world/world_internal.h"
#include "sim/world/world_refounding.h"

bool tn__world_discards(const struct tn__world *world, uint32_t process, uint32_t group)
{
    return (world->options.discards >> process & 1U) != 0 &&
           !tn__world_decides_members(&world->options, group) &&
           !tn__world_is_witness(world, process);
}

bool tn__world_close_left_group(struct tn__world *world, uint32_t process, uint32_t group)
{
    struct tn__world_process *own = &world->processes[process];
    const struct tn__replica_group *here = tn__world_here(world, process, group);
    if (here == nullptr || !tn__discarding_is_due(here)) {
        return false;
    }
    if (here->part != TN_GROUP_DELETED) {
        tn__world_object(world, process, "G13.left",
                         "it is to discard the state of group %u, which it has not left", group);
    }
    if (!tn__world_close_group(world, process, group) || own->replica == nullptr) {
        return false; /* also after a crash meanwhile */
    }
    own->left_groups |= 1U << group;
    own->data.given_up_groups |= 1U << group;
    return true;
}

static uint64_t ask_covered(void *data, uint32_t group)
{
    return ((const struct tn__world_process *)data)->data.databases[group].slot;
}

/* A third of the calls fail. Half of these have deleted the file with the slot before. */
static int discard_state(void *data, uint32_t group)
{
    struct tn__world_process *process = data;
    struct tn__world *world = process->world;
    const uint32_t bit = 1U << group;
    uint64_t fate = process->replica != nullptr ? tn__random_below(&world->random, 6) : 2;
    if ((process->data.given_up_groups & bit) == 0 && ask_covered(process, group) != 0) {
        tn__world_object(world, process->index, "G13.new",
                         "it discards a state of group %u that its last opening has used", group);
    }
    world->counts.changes[TN_CHANGE_FILES_DISCARDED] +=
        world->options.has_files != 0 && ask_covered(process, group) != 0;
    world->counts.changes[TN_CHANGE_DISCARDED_AT_START] += process->replica == nullptr;
    if (fate != 0) {
        tn__world_discard_state(world, process->index, group);
    }
    process->data.torn_groups = (process->data.torn_groups & ~bit) | (fate < 2 ? bit : 0);
    return fate < 2 ? TN_ERROR_IO : TN_OK;
}

static int take_steps(struct tn__world_process *process, uint32_t group)
{
    const struct tn_state_machine machine = {
        .data = process, .covered = ask_covered, .discard_state = discard_state};
    const struct tn__discarding discarding = {group, &machine, 1};
    const struct tn__checkpoint_place place = tn__sim_checkpoint_place(process);
    char reason[TN_WHY_BYTES_MAX + 1];
    struct tn__text why;
    bool has_left = (process->left_groups >> group & 1U) != 0;
    bool must_run;
    tn__text_init(&why, reason, sizeof(reason));
    int error = tn__discarding_begin(&discarding, &place, &has_left, &must_run);
    process->left_groups &= has_left ? UINT32_MAX : ~(1U << group);
    process->refused_groups |= error == TN_ERROR_DAMAGED ? 1U << group : 0;
    error = must_run ? tn__discarding_run(&discarding, &why) : error;
    return error == TN_OK ? tn__discarding_end(&discarding, &place) : error;
}

int tn__sim_discard(struct tn__world_group *group)
{
    struct tn__world_process *process = group->process;
    struct tn__sim_disk_plan faults;
    if (!tn__world_discards(process->world, process->index, group->index)) {
        return TN_OK;
    }
    if (process->replica == nullptr) {
        return take_steps(process, group->index);
    }
    (void)tn__sim_when(process, TN_JOB_SAVE, process->world->now, &faults);
    tn__sim_disk_arm(process->data.disk, &faults);
    int error = take_steps(process, group->index);
    return tn__sim_survives(process) ? error : TN_ERROR_IO;
}

/* ---- A failed opening (G13.failed) ----------------------------------------------------------- */

/* An opening that writes a checkpoint has about so many operations of the disk. */
constexpr uint64_t OPENING_OPERATIONS = 32;

static int empty_registers(void *registers, uint32_t)
{
    *(struct tn__registers *)registers = (struct tn__registers){};
    return TN_OK;
}

/* The world gives each opening new registers. A real program keeps its machines, so `kept` stands
 * for what they have between the two openings. */
static void undo_opening(struct tn__world_group *group)
{
    struct tn__world_process *process = group->process;
    struct tn__registers kept = group->registers;
    const struct tn_state_machine machine = {.data = &kept, .discard_state = empty_registers};
    const struct tn__discarding discarding = {group->index, &machine, 1};
    char reason[TN_WHY_BYTES_MAX + 1];
    struct tn__text why;
    tn__text_init(&why, reason, sizeof(reason));
    tn__sim_apply_close(group);
    if (kept.executions != 0) {
        tn__world_show_fault(process->world, process->index, "an opening fails after its values");
    }
    if (tn__discarding_undo_opening(&discarding, &why) != TN_OK || kept.executions != 0) {
        tn__world_object(process->world, process->index, "G13.failed",
                         "it opens group %u with values of a failed opening", group->index);
    }
}

int tn__sim_reopen_group(struct tn__world_group *group)
{
    struct tn__world_process *process = group->process;
    struct tn__world *world = process->world;
    if (world->options.covers != 0 || !tn__world_discards(world, process->index, group->index)) {
        return tn__sim_store_open_group(group);
    }
    const struct tn__sim_disk_plan faults = {
        .fail_at = 1 + tn__random_below(&world->random, OPENING_OPERATIONS)};
    tn__sim_disk_arm(process->data.disk, &faults);
    int error = tn__sim_store_open_group(group);
    tn__sim_disk_arm(process->data.disk, &(struct tn__sim_disk_plan){});
    if (error != TN_ERROR_IO) {
        return error;
    }
    undo_opening(group);
    return tn__sim_store_open_group(group);
}

void tn__sim_judge_discarding(struct tn__world_group *group)
{
    struct tn__world_process *process = group->process;
    if ((process->data.torn_groups >> group->index & 1U) != 0) {
        tn__world_object(process->world, process->index, "G13.again",
                         "it opens group %u with a state that is discarded in part", group->index);
    }
    process->data.given_up_groups &= ~(1U << group->index);
}
