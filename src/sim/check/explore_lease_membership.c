/* The voters of a small cluster change (J1 to J8): up to three versions, one after the other.
 *
 * The rule objects of the nodes that vote (paxos/lease/voter.h) and of the node that proposes the
 * changes (paxos/lease/voter_change.h) decide when a version can begin, and which node answers for
 * which. What stands around them here is a log that decides records in order: a record that may be
 * proposed may be executed, by each node at any later time or never, and again after a restart.
 *
 * Only the last version needs reports, as version 1 has no predecessor. A voter's report arrives in
 * the step in which the voter's version becomes the last but one, or is lost. A report that arrives
 * later only delays the change, and a later report has a higher ceiling. So each voter reports at
 * most once, and how many have is all that is kept.
 *
 * A proposer executes a record in the step of the attempt that it then makes. */
#include "sim/check/explore_lease_step.h"

#include "common/base/assert.h"
#include "paxos/lease/quorum.h"

/* ---- The log that decides the records -------------------------------------------------------- */

/* The record less its ceiling, but for the first version. */
static struct tn__voters record_of(const struct tn__explore_lease *lease, uint32_t version)
{
    bool first = version == tn__explore_first_version(lease);
    return (struct tn__voters){
        .ceiling = first ? tn__explore_ceiling(lease->config->former_ballot) : 0,
        .version = version,
        .voters = tn__explore_voters(lease, version),
    };
}

/* J6: what the node that proposes has gathered, once the record of `version` was executed there. */
static struct tn__voter_change gathered(const struct tn__explore_lease *lease,
                                        const struct tn__explore_cluster *cluster, uint32_t version)
{
    struct tn__voter_change change = {0};
    struct tn__voters record = record_of(lease, version);
    tn__voter_change_begin(&change, &record);
    if (version == TN_EXPLORE_LEASE_VERSIONS - 1) {
        for (uint32_t count = cluster->reports & 15U; count > 0; count--) {
            change.reported |=
                record.voters & ~change.reported & -(record.voters & ~change.reported);
        }
        change.ceiling = tn__explore_ceiling(cluster->reports >> 4);
        change.last_report = cluster->majority != 0 ? cluster->majority - 1U : 0;
        tn__voter_change_check(&change);
    }
    return change;
}

bool tn__explore_record(const struct tn__explore_lease *lease,
                        const struct tn__explore_cluster *cluster, uint32_t version,
                        struct tn__voters *record)
{
    *record = record_of(lease, tn__explore_first_version(lease));
    for (uint32_t next = tn__explore_first_version(lease) + 1; next <= version; next++) {
        struct tn__voter_change change = gathered(lease, cluster, next - 1);
        if (!tn__voter_change_propose(&change, tn__explore_voters(lease, next),
                                      lease->config->restart_wait_ticks, cluster->now, record)) {
            return false;
        }
    }
    return true;
}

/* J5: the acceptor's report arrives. */
static void take_report(const struct tn__explore_lease *lease, struct tn__explore_cluster *cluster,
                        const struct tn__voter_report *report)
{
    struct tn__voter_change change = gathered(lease, cluster, report->version);
    tn_member_set others = change.newest.voters & ~change.reported;
    tn_assert(cluster->majority == 0 && others != 0);
    tn__voter_change_report(&change, (uint32_t)__builtin_ctz(others), report, cluster->now);
    cluster->reports =
        (uint8_t)(tn__members_in(change.reported) | tn__explore_number(change.ceiling) << 4);
    if (tn__quorum_reached(change.reported, change.newest.voters)) {
        cluster->majority = (uint8_t)(change.last_report + 1);
    }
}

void tn__explore_emit_reported(const struct tn__explore_step *step,
                               struct tn__explore_cluster *next, enum tn__explore_event_kind kind,
                               uint32_t acceptor, uint32_t argument)
{
    tn__explore_step_emit(step, next, kind, acceptor, argument, 0);
    struct tn__explore_file before = tn__explore_file_unpack(step->lease, step->from, acceptor);
    struct tn__explore_file after = tn__explore_file_unpack(step->lease, next, acceptor);
    struct tn__voter_report earlier = tn__voter_report(&before.voter, &before.ceiling);
    struct tn__voter_report report = tn__voter_report(&after.voter, &after.ceiling);
    if (report.version == TN_EXPLORE_LEASE_VERSIONS - 1 && earlier.version != report.version &&
        tn__explore_versions_end(step->lease) > TN_EXPLORE_LEASE_VERSIONS && next->majority == 0) {
        take_report(step->lease, next, &report);
        tn__explore_step_emit(step, next, kind, acceptor, argument, TN_EXPLORE_VARIANT_REPORTED);
    }
}

void tn__explore_initial_files(const struct tn__explore_lease *lease,
                               struct tn__explore_cluster *cluster)
{
    struct tn__voters record = record_of(lease, tn__explore_first_version(lease));
    bool founded = record.version == 1;
    for (uint32_t i = 0; i < lease->config->acceptors; i++) {
        struct tn__explore_file file = tn__explore_file_unpack(lease, cluster, i);
        uint64_t ceiling = 0;
        if (tn__voter_execute(&file.voter, &record, i, file.ceiling.stride, 1, &ceiling)) {
            (void)tn__voter_written(&file.voter, 1);
        } /* J9: an entrant begins as (0, 0) */
        file.ceiling.durable = file.ceiling.pending = founded ? 0 : ceiling;
        file.disk = (struct tn__explore_write){
            .version = file.voter.version,
            .ceiling = tn__explore_number(file.ceiling.durable),
        };
        tn__explore_file_pack(lease, cluster, i, &file);
        if (!founded && file.voter.version != 0 && cluster->majority == 0) {
            struct tn__voter_report report = tn__voter_report(&file.voter, &file.ceiling);
            take_report(lease, cluster, &report);
        }
    }
    if (!founded) {
        cluster->used = (uint8_t)(1U << (lease->config->former_ballot - 1));
        cluster->highest = lease->config->former_ballot;
    }
}

/* ---- Events ---------------------------------------------------------------------------------- */

/* Is there an attempt, or may there be one yet? After the last one a change of voters changes
 * nothing that anybody could see, so the reduced search leaves it out. */
static bool matters(const struct tn__explore_lease *lease,
                    const struct tn__explore_cluster *cluster)
{
    bool attempts = cluster->used != (1U << lease->config->ballots) - 1;
    for (uint32_t i = 0; i < lease->config->proposers; i++) {
        attempts = attempts || cluster->proposers[i].phase != TN__LEASE_IDLE;
    }
    return attempts;
}

/* J4. */
static void execute(const struct tn__explore_step *step, uint32_t acceptor, uint32_t version)
{
    struct tn__explore_cluster next = *step->from;
    struct tn__explore_file file = tn__explore_file_unpack(step->lease, &next, acceptor);
    struct tn__voters record;
    uint64_t ceiling = 0;
    if (!tn__explore_file_may_write(&file) ||
        !tn__explore_record(step->lease, &next, version, &record) ||
        !tn__voter_execute(&file.voter, &record, acceptor, file.ceiling.stride, TN_EXPLORE_NEXT,
                           &ceiling)) {
        return;
    }
    tn__explore_file_write(step->lease, &file, ceiling);
    tn__explore_file_pack(step->lease, &next, acceptor, &file);
    tn__explore_emit_reported(step, &next, TN_EXPLORE_EVENT_EXECUTE, acceptor, version);
}

void tn__explore_execute(const struct tn__explore_step *step, uint32_t acceptor)
{
    if (step->lease->normalise && !matters(step->lease, step->from)) {
        return;
    }
    uint32_t version = tn__explore_first_version(step->lease);
    for (; version < tn__explore_versions_end(step->lease); version++) {
        execute(step, acceptor, version);
    }
}

/* ---- Before and after an answer -------------------------------------------------------------- */

bool tn__explore_answers(const struct tn__explore_lease *lease,
                         const struct tn__explore_cluster *cluster, uint32_t acceptor,
                         uint32_t ballot)
{
    if (!tn__explore_changes(lease)) {
        return true;
    }
    struct tn__explore_file file = tn__explore_file_unpack(lease, cluster, acceptor);
    return tn__voter_answers(&file.voter, tn__explore_ballot_version(cluster, ballot)); /* J2 */
}

void tn__explore_note_version(const struct tn__explore_lease *lease,
                              struct tn__explore_cluster *cluster, uint32_t acceptor,
                              uint32_t ballot)
{
    struct tn__explore_file file = tn__explore_file_unpack(lease, cluster, acceptor);
    if (tn__explore_changes(lease) &&
        file.voter.version != tn__explore_ballot_version(cluster, ballot)) {
        tn__explore_flaw(cluster, TN_EXPLORE_FLAW_VERSION);
    }
}

/* ---- N9 -------------------------------------------------------------------------------------- */

/* The oldest version that the acceptor may ever answer for again, also after a crash. */
static uint32_t oldest_version(const struct tn__explore_file *file)
{
    uint32_t oldest = file->voter.version;
    const struct tn__explore_write *writes[] = {&file->disk, &file->older, &file->newest};
    for (uint32_t i = 0; i < 3; i++) {
        bool exists = i == 0 || writes[i]->version != 0;
        oldest = exists && writes[i]->version < oldest ? writes[i]->version : oldest;
    }
    return oldest;
}

void tn__explore_normalise_requests(const struct tn__explore_lease *lease,
                                    struct tn__explore_cluster *cluster, uint32_t acceptor)
{
    struct tn__explore_acceptor *packed = &cluster->acceptors[acceptor];
    struct tn__explore_file file = tn__explore_file_unpack(lease, cluster, acceptor);
    struct tn__voter oldest = {.version = oldest_version(&file)};
    for (uint64_t rest = packed->messages; rest != 0; rest &= rest - 1) {
        uint32_t ballot = 0;
        uint32_t position = (uint32_t)__builtin_ctzll(rest);
        enum tn__explore_message kind = tn__explore_message_at(lease, cluster, position, &ballot);
        uint32_t version = tn__explore_ballot_version(cluster, ballot);
        if ((kind == TN_EXPLORE_PREPARE || kind == TN_EXPLORE_ACCEPT) && version < oldest.version &&
            !tn__voter_answers(&oldest, version)) {
            packed->messages &= ~(1ULL << position);
        }
    }
}

void tn__explore_normalise_versions(const struct tn__explore_lease *lease,
                                    struct tn__explore_cluster *cluster, uint32_t named)
{
    uint32_t versions = 0;
    for (uint32_t ballot = 1; ballot <= lease->config->ballots; ballot++) {
        if ((named >> (ballot - 1) & 1U) != 0) {
            versions |= tn__explore_ballot_version(cluster, ballot) << 2 * (ballot - 1);
        }
    }
    cluster->versions = (uint16_t)versions;
    if (cluster->majority != 0 &&
        cluster->now + 1U >= cluster->majority + lease->config->restart_wait_ticks) {
        cluster->majority = 1;
    }
}
