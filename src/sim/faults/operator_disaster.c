/* A majority of the members is lost for good.
 *
 *   one member falls behind --> it catches up, maybe with a disk that hangs --> the loss
 *
 * A plain crash seldom leaves anything of interest in a directory. So the loss is mostly timed for
 * one member, the victim, which survives it. All other faults and the clients go on meanwhile. */
#include "paxos/lease/quorum.h"
#include "sim/faults/faults_internal.h"

#define STAGE_EVENTS_MAX 1500U
#define CATCH_UP_BATCHES_MAX 8U

/* A witness's directory can be neither recovered nor backed up. */
static tn_member_set find_directories(const struct tn__world *world)
{
    tn_member_set found = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        found |= tn__world_is_full(world, i) && !world->processes[i].data.is_new ? 1U << i : 0;
    }
    return found;
}

static bool goes_on(struct tn__world *world, tn_time until, uint64_t events_end)
{
    return world->violations.count == 0 && world->events < events_end &&
           tn__world_step(world, until);
}

static void run_stage(struct tn__world *world, tn_time span)
{
    tn_time until = world->now + span;
    uint64_t events_end = world->events + STAGE_EVENTS_MAX;
    while (goes_on(world, until, events_end)) {
    }
}

static void run_batches(struct tn__world *world, uint32_t process, uint64_t count)
{
    const struct tn__log_writer *writer = &world->processes[process].writer;
    tn_time until = world->now + 4 * TN_SECOND;
    uint64_t events_end = world->events + STAGE_EVENTS_MAX;
    uint64_t last = writer->durable + count;
    while (writer->durable < last && goes_on(world, until, events_end)) {
    }
}

/* A leader that is cut off logs values that are never chosen. */
static void fall_behind(struct tn__faults *faults, uint32_t victim)
{
    struct tn__world *world = faults->world;
    faults->ailing[TN_FAULT_CUT_OFF] |= tn__member_bit(victim);
    tn__faults_watch_connections(faults);
    run_stage(world, TN_SECOND + tn__faults_below(faults, 4 * faults->table->proposer_ns));
    tn__faults_lasting_end(faults, victim);
    if (tn__faults_below(faults, 2) == 0) {
        tn__faults_crash(faults, victim, 0);
        tn__faults_start(faults, victim);
    }
    run_batches(world, victim, 1 + tn__faults_below(faults, CATCH_UP_BATCHES_MAX));
}

static uint32_t pick_victim(struct tn__faults *faults)
{
    tn_member_set members = find_directories(faults->world);
    tn_member_set leaders = 0;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        leaders |= tn__world_log_status(faults->world, i, 0).ready != 0 ? 1U << i : 0;
    }
    bool is_leader = (leaders & members) != 0 && tn__faults_below(faults, 4) == 0;
    return (uint32_t)tn__operator_pick(faults, is_leader ? leaders & members : members);
}

/* Sometimes further members survive, as long as they are no majority. */
static tn_member_set pick_survivors(struct tn__faults *faults, uint32_t victim)
{
    tn_member_set members = find_directories(faults->world);
    tn_member_set voters = faults->op.truth->roster->voters;
    tn_member_set survivors = members & tn__member_bit(victim);
    while (survivors != members &&
           (survivors == 0 || (!faults->is_calm && tn__faults_below(faults, 2) == 0))) {
        tn_member_set more = survivors | 1U << tn__operator_pick(faults, members & ~survivors);
        if (survivors != 0 && tn__quorum_reached(more & voters, voters)) {
            break;
        }
        survivors = more;
    }
    return survivors;
}

bool tn__operator_lose_majority(struct tn__faults *faults)
{
    struct tn__world *world = faults->world;
    struct tn__operator_recovery *recovery = &faults->op.recovery;
    if (find_directories(world) == 0) {
        return false;
    }
    uint32_t victim = pick_victim(faults);
    if (!faults->is_calm && tn__faults_below(faults, 3) != 0) {
        fall_behind(faults, victim);
    }
    if (!faults->is_calm && tn__faults_below(faults, 2) == 0) {
        faults->ailing[TN_FAULT_DISK_HANGS] |= tn__member_bit(victim);
        run_stage(world, tn__faults_below(faults, 2 * TN_SECOND));
    }
    recovery->survivors = pick_survivors(faults, victim);
    tn_assert(recovery->survivors != 0); /* operator_losses.c keeps a copy */
    recovery->state = TN_RECOVERY_LOST;
    world->counts.changes[TN_CHANGE_RECOVERED_AGAIN] += world->clusters_lost > 0;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        if ((recovery->survivors >> i & 1U) == 0) {
            tn__operator_destroy(faults, i);
        }
    }
    if (tn__faults_below(faults, 4) == 0) {
        run_stage(world, tn__faults_span(faults, TN_SECOND));
    }
    return true;
}
