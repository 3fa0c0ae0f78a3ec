/* Lease durations in the simulator (paxos/lease/lease_times.h): those that a process is configured
 * with, and those that it writes to disk. */
#include "common/base/assert.h"
#include "sim/world/world_internal.h"

/* A simulated coarse clock advances in ticks of at most this length. A lease starts on a tick, and
 * its duration is rounded up to a multiple of this value, so it also expires on a tick. Otherwise
 * the node that holds the lease would keep using it after expiry, until the next tick. */
#define STEP_NS_MAX (4 * TN_MILLISECOND)

static bool may_differ(const struct tn__world_process *process)
{
    return process->data.disk != NULL;
}

struct tn_lease_table_options tn__world_asked(const struct tn__world_process *process,
                                              uint32_t index)
{
    const struct tn_lease_options *lease = &process->world->options.lease;
    struct tn_lease_table_options table = lease->tables[index];
    if ((process->next_mistakes & TN_MISTAKE_DURATIONS) != 0 && !may_differ(process)) {
        table.proposer_ns *= 2;
        table.acceptor_ns *= 2;
        table.restart_wait_ns *= 2;
    } else if (process->halvings != 0) {
        tn_time whole = tn_lease_exclusion_ns(table.proposer_ns, lease->drift_ppm);
        tn_time part = table.proposer_ns >> process->halvings;
        table.proposer_ns = (part + STEP_NS_MAX - 1) / STEP_NS_MAX * STEP_NS_MAX;
        tn_time less = whole - tn_lease_exclusion_ns(table.proposer_ns, lease->drift_ppm);
        table.acceptor_ns -= less;
        table.restart_wait_ns -= less;
        table.renew_ns >>= process->halvings;
        table.resend_ns >>= process->halvings;
        table.back_off_ns >>= process->halvings;
    }
    return table;
}

void tn__sim_times_start(const struct tn__world_process *process, struct tn__hello *hello)
{
    for (uint32_t i = 0; i < process->world->options.lease.tables_count; i++) {
        const struct tn_lease_table_options table = tn__world_asked(process, i);
        hello->tables[i] =
            (struct tn__hello_table){table.proposer_ns, table.acceptor_ns, table.restart_wait_ns};
    }
    if ((process->mistakes & TN_MISTAKE_DURATIONS) != 0 &&
        (may_differ(process) || process->world->options.lease.tables_count == 0)) {
        hello->drift_ppm = hello->drift_ppm > 1 ? hello->drift_ppm - 1 : 2;
    }
}

void tn__sim_on_lease_time(void *context, uint32_t table, tn_time proposer_ns)
{
    struct tn__world_process *process = context;
    struct tn__world *world = process->world;
    const struct tn__roster *roster = &process->replica->members.roster;
    for (uint32_t i = 0; i < world->nodes_count && tn__sim_effect(process); i++) {
        bool is_member = roster->version == 0 || roster->ids[i] != 0;
        if (is_member && (world->processes[i].were_asked >> process->halvings & 1U) == 0) {
            tn__world_object(world, process->index, "Q5", "a time that not all have asked for");
        }
    }
    tn_assert(proposer_ns == tn__world_asked(process, table).proposer_ns);
    process->lease_ns = table == 0 ? proposer_ns : process->lease_ns;
    world->counts.changes[TN_CHANGE_RETIMED]++;
    /* In a quarter of the cases, do not store the new lease durations on disk. That simulates a
     * write that has not happened by the next restart. */
    if (!process->is_dying && tn__sim_random(process) % 4 != 0) {
        tn_maybe(tn__node_file_write_times(&process->node_file, process->replica->lease_ns) == 0);
    }
}
