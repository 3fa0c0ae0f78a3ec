/* Rolling changes of the lease duration (paxos/lease/lease_times.h). A simulated operator restarts
 * the members one by one with the configured duration, a half of it or a quarter. Sometimes the
 * operator picks a new value before the previous one is rolled out. When fault injection ends, all
 * members get the full duration again. */
#include "common/base/numbers.h"
#include "sim/faults/faults_internal.h"
#include "sim/judges/allowances.h"

static void restart_with_time(struct tn__faults *faults, uint32_t process, uint32_t halvings)
{
    tn__faults_crash(faults, process, tn__faults_below(faults, 4));
    faults->world->processes[process].halvings = halvings;
    tn__faults_start(faults, process);
}

/* Beside a lasting fault the members may keep a shorter time to the end (Q5), and must then work
 * with it. Its back-off shrinks in proportion, and must stay two steps of the clock. The time must
 * stay ten round trips. In other seeds, times that are too short end with the healing. */
static uint32_t draw_halvings(struct tn__faults *faults)
{
    const struct tn__faults_options *options = &faults->options;
    uint32_t halvings = (uint32_t)tn__faults_below(faults, 3);
    tn_time least = 2 * options->granularity;
    bool may_last = (options->faults & TN_LASTING_FAULTS) != 0;
    tn_time trips = 10 * tn__faults_round_trip_ns(options);
    trips += trips / MILLION * faults->shape->lease.drift_ppm;
    while (may_last && halvings > 0 &&
           (faults->table->back_off_ns >> halvings < least ||
            faults->table->proposer_ns >> halvings < trips)) {
        halvings--;
    }
    return halvings;
}

void tn__faults_retime(void *context, uint64_t halvings)
{
    struct tn__faults *faults = context;
    struct tn__world *world = faults->world;
    if (faults->is_calm) {
        return;
    }
    uint32_t next = 0;
    while (next < faults->nodes_count && world->processes[next].halvings == halvings) {
        next++;
    }
    if (next == faults->nodes_count || tn__faults_below(faults, 4ULL * faults->nodes_count) == 0) {
        halvings = draw_halvings(faults);
    } else if (!tn__world_is_up(world, faults->nodes_count)) {
        /* Restart the next member only while no extra process runs on a copy of a member's data
         * directory (fault.C9). That process would keep the old lease duration, and members switch
         * to a new duration only when all are configured with it. */
        restart_with_time(faults, next, (uint32_t)halvings);
    }
    tn__faults_wake(faults, tn__faults_span(faults, faults->options.episode_ns / 2),
                    tn__faults_retime, halvings);
}

void tn__faults_retime_all(struct tn__faults *faults)
{
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        const struct tn__world_process *process = &faults->world->processes[i];
        /* Also restart a member that still waits to switch to its configured lease duration. It
         * switches only when all peers have connected with that duration, and it may have missed a
         * peer's reconnection (fault HALF_OPEN). */
        if (process->halvings != 0 ||
            (process->replica != NULL && process->replica->pending_times != 0)) {
            restart_with_time(faults, i, 0);
        }
    }
}

bool tn__faults_are_timed(const struct tn__faults *faults)
{
    bool all = true;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        const struct tn__replica *replica = faults->world->processes[i].replica;
        all = all && (replica == NULL || replica->lease_ns[0] == faults->table->proposer_ns);
    }
    return all || TN_ALLOWS(faults->world, OLD_SETTING, tn__faults_lasting(faults) != 0);
}
