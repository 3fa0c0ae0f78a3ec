/* Faults at coverage marks (common/node_base/mark.h). A crash at a random moment hardly ever falls
 * between two given steps of a repair. So each seed picks a few marks, and one action for each of
 * them.
 *
 *   the product reaches a mark --> it is counted --picked--> its process is found --> the action
 *
 * A mark does not know its process. Only one process runs at a time. If a disk job or a start is
 * under way, the mark is of that disk's process. Otherwise it is of the process whose turn ends
 * next.
 *
 * Invariants:
 *   1. A mark is reached in the middle of the product's code. So an action only arms a fault or
 *      plans an event.
 *   2. The picks depend on the seed and on the mark's text, and not on the linker's order.
 *   3. Until the first action, a run is the same as without marks. */
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "sim/faults/faults_internal.h"

/* A seed picks one of so many marks. */
#define PICKS_ONE_IN 12U
#define PICKS_ONE_IN_WITH_STRESS 4U

/* A crash falls into one of the next so many disk operations. */
#define OPERATIONS_MAX 8U

/* After so many lease times without an action, a mark has its full chance again. */
#define CALM_LEASES 4U

static thread_local struct tn__faults *thread_faults;

static uint64_t pick_below(struct tn__faults *faults, uint64_t bound)
{
    return tn__random_below(&faults->marks.random, bound);
}

/* ---- Actions --------------------------------------------------------------------------------- */

static bool may_act(const struct tn__faults *faults, uint64_t process)
{
    return tn__faults_has(faults, TN_FAULT_AT_MARK) &&
           tn__world_runs(faults->world, (uint32_t)process);
}

static void crash_now(void *context, uint64_t process)
{
    struct tn__faults *faults = context;
    if (may_act(faults, process)) {
        uint64_t operations = pick_below(faults, 4);
        faults->marks.restarts_quickly |= 1U << process;
        tn__world_crash(faults->world, (uint32_t)process, tn__faults_crash_kind(faults),
                        operations);
    }
}

static void pause_now(void *context, uint64_t process)
{
    struct tn__faults *faults = context;
    if (may_act(faults, process)) {
        tn__world_pause(faults->world, (uint32_t)process);
        tn__faults_wake(faults, 1 + pick_below(faults, 2 * faults->table->proposer_ns),
                        tn__faults_resume, process);
    }
}

static void close_now(void *context, uint64_t process)
{
    struct tn__faults *faults = context;
    if (may_act(faults, process) && tn__faults_has(faults, TN_FAULT_OPERATED)) {
        tn__faults_close_any_group(faults, (uint32_t)process);
    }
}

/* After up to a few writes. */
static void crash_soon(struct tn__faults *faults, uint32_t process)
{
    tn__faults_wake(faults, pick_below(faults, 8 * faults->options.sync_ns), crash_now, process);
}

static void crash_in_disk_operation(struct tn__faults *faults, uint32_t process)
{
    uint64_t operations_max = 1 + pick_below(faults, OPERATIONS_MAX); /* early ones are likelier */
    faults->marks.restarts_quickly |= 1U << process;
    tn__sim_disk_crash_in(faults->world->processes[process].data.disk,
                          1 + pick_below(faults, operations_max));
}

static void crash_after_turn(struct tn__faults *faults, uint32_t process)
{
    tn__faults_wake(faults, 0, crash_now, process);
}

static void stall_process(struct tn__faults *faults, uint32_t process)
{
    tn__faults_wake(faults, 0, pause_now, process);
}

static void stall_disk(struct tn__faults *faults, uint32_t process)
{
    (void)tn__faults_begin_ailing(faults, TN_FAULT_SLOW_DISK, process);
}

static void close_group_and_crash(struct tn__faults *faults, uint32_t process)
{
    tn__faults_wake(faults, 0, close_now, process);
    crash_soon(faults, process);
}

static void (*const actions[])(struct tn__faults *faults, uint32_t process) = {
    crash_in_disk_operation,
    crash_in_disk_operation,
    crash_in_disk_operation,
    crash_after_turn,
    crash_soon,
    close_group_and_crash,
    stall_process,
    stall_disk,
};

static void act(struct tn__faults *faults, uint32_t action, uint32_t process)
{
    if (process != faults->mistaken) { /* its disk is swapped when the mistake is corrected */
        faults->hits[TN_FAULT_AT_MARK]++;
        actions[action - 1](faults, process);
    }
}

/* ---- Events ---------------------------------------------------------------------------------- */

void tn__mark_reached(const struct tn__mark *mark)
{
    struct tn__faults *faults = thread_faults;
    if (faults == NULL) {
        return;
    }
    struct tn__faults_marks *marks = &faults->marks;
    uint32_t index = (uint32_t)(mark - tn__mark_at(0));
    faults->world->counts.marks[index]++;
    if (faults->world->now - marks->struck_at[index] > CALM_LEASES * faults->table->proposer_ns) {
        marks->strikes[index] = 0;
    }
    /* Each action quarters the chance of the next one, so that a process gets past the mark. */
    if (!tn__faults_has(faults, TN_FAULT_AT_MARK) || marks->actions[index] == 0 ||
        pick_below(faults, 3ULL << 2 * marks->strikes[index]) > 1) {
        return;
    }
    marks->strikes[index]++;
    marks->struck_at[index] = faults->world->now;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        const struct tn__sim_disk *disk = faults->world->processes[i].data.disk;
        if (disk != NULL && tn__sim_disk_may_crash(disk)) {
            act(faults, marks->actions[index], i);
            return;
        }
    }
    marks->pending = marks->actions[index];
    marks->pending_at = faults->world->now;
}

static void restart(void *context, uint64_t process)
{
    struct tn__faults *faults = context;
    if (!tn__world_is_up(faults->world, (uint32_t)process) &&
        tn__world_is_member(faults->world, (uint32_t)process)) {
        tn__faults_harm(faults, (uint32_t)process);
        tn__faults_start(faults, process);
    }
}

void tn__faults_marks_see(struct tn__faults *faults, const struct tn__sight *sight)
{
    struct tn__faults_marks *marks = &faults->marks;
    if (sight->kind == TN_SIGHT_TURN_ENDED) {
        if (marks->pending != 0 && marks->pending_at == sight->real && !faults->is_calm) {
            act(faults, marks->pending, sight->process);
        }
        marks->pending = 0;
    } else if (sight->kind == TN_SIGHT_CRASHED || sight->kind == TN_SIGHT_NOT_STARTED) {
        marks->pending = 0;
        if ((marks->restarts_quickly >> sight->process & 1U) != 0) {
            marks->restarts_quickly &= ~(1U << sight->process);
            tn__faults_wake(faults, 1 + pick_below(faults, faults->options.delay_ns), restart,
                            sight->process);
        }
    }
}

void tn__faults_marks_begin(struct tn__faults *faults)
{
    uint64_t one_in = faults->options.stresses_storage ? PICKS_ONE_IN_WITH_STRESS : PICKS_ONE_IN;
    faults->marks.random = ~faults->options.seed;
    for (uint32_t i = 0; i < tn__marks_count(); i++) {
        const char *text = tn__mark_at(i)->text;
        uint64_t random = XXH64(text, strlen(text), faults->options.seed);
        if (tn__random_below(&random, one_in) == 0) {
            faults->marks.actions[i] =
                (uint8_t)(1 + tn__random_below(&random, sizeof(actions) / sizeof(actions[0])));
        }
    }
    thread_faults = faults;
}

void tn__faults_marks_end(const struct tn__faults *faults)
{
    if (thread_faults == faults) {
        thread_faults = NULL;
    }
}
