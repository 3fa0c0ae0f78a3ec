/* The orderly stop of a process, by the same calls as in the runtime (node/replica/replica_stop.h).
 *
 *   RUNS --tn__world_stop()--> STOPS --tn__world_close()--> CLOSES
 *     '----------------------tn__world_close()---------------^
 *
 * The process ends after the first turn at whose end its replica has stopped, and its program's
 * leases are gone. The frames that it has sent still arrive. Its stage is STOPPED until the
 * next start. */
#include "paxos/lease/lease_view.h"
#include "node/replica/replica_stop.h"
#include "sim/world/world_internal.h"

/* The one-letter names of the programs' own leases. */
static const char program_leases[] = "abcd";

static void release_leases(struct tn__world_process *process, bool keeps_deadlines)
{
    for (const char *name = program_leases; *name != '\0' && process->lease != NULL; name++) {
        struct tn_request request = {.kind = TN_REQUEST_RELEASE, .name_bytes = 1, .name = {*name}};
        const struct tn_event event = {.kind = TN_EVENT_REQUEST,
                                       .request = &request,
                                       .now = tn__sim_now(process),
                                       .random = tn__sim_random(process)};
        if (!keeps_deadlines || tn__lease_keep_deadline(process->lease, event.now, &request)) {
            tn__replica_lease(process->replica, &event);
        }
    }
}

static bool owns_lease(const struct tn__world_process *process)
{
    for (const char *name = program_leases; *name != '\0'; name++) {
        struct tn_lease_view view;
        if (tn__world_view(process->world, process->index, 0, name, 1, &view) && view.owned != 0) {
            return true;
        }
    }
    return false;
}

static bool enter_stage(struct tn__world_process *process, enum tn__world_stage stage)
{
    if (!tn__world_runs(process->world, process->index) || process->stage >= stage) {
        return false;
    }
    process->stage = stage;
    TN__TELL(process, .kind = stage == TN_STAGE_STOPS ? TN_SIGHT_STOPS : TN_SIGHT_CLOSES);
    return true;
}

void tn__world_stop(struct tn__world *world, uint32_t process)
{
    struct tn__world_process *node = &world->processes[process];
    if (enter_stage(node, TN_STAGE_STOPS)) {
        release_leases(node, true);
        tn__replica_stop(node->replica, tn__sim_now(node), tn__sim_random(node));
        tn__sim_turn_end(node);
    }
}

void tn__world_close(struct tn__world *world, uint32_t process)
{
    struct tn__world_process *node = &world->processes[process];
    if (enter_stage(node, TN_STAGE_CLOSES)) {
        release_leases(node, false);
        tn__replica_give_up_leads(node->replica, tn__sim_now(node), tn__sim_random(node));
        tn__sim_turn_end(node);
    }
}

void tn__sim_end_if_stopped(struct tn__world_process *process)
{
    if (process->stage != TN_STAGE_RUNS && !owns_lease(process) &&
        tn__replica_has_stopped(process->replica, tn__sim_now(process))) {
        process->stage = TN_STAGE_STOPPED;
        process->world->counts.stops++;
        tn__world_crash(process->world, process->index, TN_SIM_DISK_PROCESS_ONLY, UINT64_MAX);
    }
}
