/* Changes the voters in a simulation that has only leases (J1 to J10). A model of the log commits
 * one change at a time, while other faults happen. operator.h changes the members of a cluster of
 * whole nodes.
 *
 *   any node proposes the next change ---> decided, some ---> each node executes it,
 *                                          time later         some time later
 *
 * Whether a change may be proposed is the node's own decision (paxos/lease/lease_voters.h). The log
 * loses nothing. After a restart a node executes the records again, from the first one on. A node
 * may also go straight to the newest record, as from a checkpoint (J8). Nodes that do not vote run
 * on beside the others, and want the same names. A node that was removed may vote again later, with
 * its old state. That is a harder test than the product needs, because J10 rules it out. */
#include "paxos/lease/lease_voters.h"
#include "paxos/lease/quorum.h"
#include "sim/faults/faults_internal.h"

bool tn__faults_follows(const struct tn__faults *faults, uint32_t process, uint32_t version,
                        tn_member_set voters)
{
    struct tn_lease_status status;
    if (!tn__world_runs(faults->world, process)) {
        return false;
    }
    tn_lease_status(faults->world->processes[process].lease, 0, &status);
    return status.newest == version &&
           ((voters >> process & 1U) == 0 || status.configuration == version);
}

/* When the next change may begin. */
static tn_time draw_change(struct tn__faults *faults)
{
    bool at_once = tn__faults_strikes(faults, TN_FAULT_MEMBERS_IN_A_ROW, MILLION / 2);
    return faults->world->now + (at_once ? 0 : tn__faults_span(faults, faults->options.change_ns));
}

static const struct tn_request *newest_record(const struct tn__faults *faults)
{
    return &faults->voters.records[faults->voters.count - 1];
}

/* Z1: "A newcomer must be sound, and counts only if all voters are." */
static bool keeps_quorum(const struct tn__faults *faults, tn_member_set after)
{
    tn_member_set before = newest_record(faults)->voters;
    tn_member_set unsound = tn__faults_lasting(faults);
    tn_member_set counted = (before & unsound) == 0 ? after : after & before & ~unsound;
    return (after & ~before & unsound) == 0 && 2 * tn__members_in(counted) > tn__members_in(after);
}

static void propose(struct tn__faults *faults)
{
    uint32_t process = tn__world_someone(faults->world, &faults->random);
    /* One node more, or one less. */
    tn_member_set voters =
        newest_record(faults)->voters ^ 1U << tn__faults_below(faults, faults->nodes_count);
    struct tn_request request = {.kind = TN_REQUEST_VOTERS,
                                 .configuration = newest_record(faults)->configuration + 1,
                                 .voters = voters};
    if (process == TN_WORLD_NONE || !keeps_quorum(faults, voters) ||
        (faults->options.careless == 0 &&
         !tn__lease_propose_voters(faults->world->processes[process].lease, voters,
                                   tn__world_local(faults->world, process), &request)) ||
        request.configuration <= newest_record(faults)->configuration) { /* J6: it is outdated */
        return;
    }
    faults->voters.proposal = request;
}

/* Nodes execute what they have not executed, most of them soon. */
static void go_on(struct tn__faults *faults)
{
    struct tn__voters_log *log = &faults->voters;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        bool runs =
            tn__world_runs(faults->world, i) && !tn__faults_ails(faults, TN_FAULT_CUT_OFF, i);
        if (runs && log->executed[i] < log->count &&
            (faults->is_calm || tn__faults_below(faults, 3) != 0)) {
            bool skips = tn__faults_below(faults, 8) == 0;
            log->executed[i] = skips ? log->count : log->executed[i] + 1;
            tn__world_request(faults->world, i, &log->records[log->executed[i] - 1]);
        }
    }
}

void tn__faults_voters_begin(struct tn__faults *faults)
{
    struct tn__voters_log *log = &faults->voters;
    log->count = 1;
    log->records[0] = (struct tn_request){
        .kind = TN_REQUEST_VOTERS, .configuration = 1, .voters = faults->shape->lease.voters};
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        log->executed[i] = 1;
    }
    if ((faults->options.faults & TN_MEMBER_FAULTS) != 0 && faults->shape->changes == 0) {
        tn__faults_wake(faults, faults->table->proposer_ns, tn__faults_voters_wake, 0);
    }
    if (faults->options.upgrades != 0) {
        tn__faults_wake(faults, faults->table->proposer_ns, tn__faults_upgrade, 0);
    }
}

/* A member that only lacks one link gets the log over its other links. */
static bool may_stay_behind(const struct tn__faults *faults, uint32_t process)
{
    return tn__world_stays_faulty(faults->world, process) &&
           faults->world->conditions.of[process].missing == 0;
}

bool tn__faults_settled(const struct tn__faults *faults)
{
    if (faults->shape->changes != 0) {
        uint32_t process;
        return tn__operator_unfinished(faults, &process) == NULL &&
               (faults->options.upgrades == 0 || tn__faults_are_upgraded(faults));
    }
    const struct tn_request *record = newest_record(faults);
    uint32_t i = 0;
    while (i < faults->nodes_count &&
           (may_stay_behind(faults, i) ||
            tn__faults_follows(faults, i, record->configuration, record->voters))) {
        i++;
    }
    return i == faults->nodes_count;
}

void tn__faults_voters_wake(void *context, uint64_t whom)
{
    struct tn__faults *faults = context;
    struct tn__voters_log *log = &faults->voters;
    if (!faults->is_calm && log->proposal.configuration != 0) {
        log->records[log->count++] = log->proposal;
        log->proposal.configuration = 0;
        faults->hits[TN_FAULT_MEMBERS]++;
        faults->world->counts.changes[TN_CHANGE_BESIDE_LASTING] += tn__faults_lasting(faults) != 0;
        faults->change_at = draw_change(faults);
    } else if (!faults->is_calm && faults->world->now >= faults->change_at &&
               log->count < TN__VERSIONS_MAX) {
        propose(faults);
    }
    go_on(faults);
    if (!faults->is_calm || !tn__faults_settled(faults)) {
        tn_time pause = faults->is_calm ? faults->options.delay_ns : faults->table->proposer_ns / 8;
        tn__faults_wake(faults, tn__faults_span(faults, pause), tn__faults_voters_wake, whom);
    }
}
