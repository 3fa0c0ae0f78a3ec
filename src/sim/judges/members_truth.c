/* See members_truth.h. */
#include "node/replica/members/replica_refounding.h"
#include "sim/judges/members_truth.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"
#include "sim/judges/log_judge_internal.h"
#include "sim/world/world_space.h"

#define SAMPLE_NS (50 * TN_MILLISECOND)

/* A node may report a write that takes longer than this as a disk problem. */
#define SLOW_WRITE_NS (100 * TN_MILLISECOND)

/* In lease times: a slow member must be remembered for so long, or for three times its delay if
 * that is less; and it must be forgotten after so long. Both count on its own clock. */
#define REMEMBERED_LEASES 8U
#define FORGOTTEN_LEASES 10U

#define PPM 1000000U

/* ---- What is decided ------------------------------------------------------------------------- */

static uint32_t ids_in(const tn_node_id *ids, tn_member_set places)
{
    uint32_t members = 0;
    for (uint32_t i = 0; i < TN_WORLD_NODES_MAX; i++) {
        members |= (places >> i & 1U) != 0 ? tn__truth_bit(ids[i]) : 0;
    }
    return members;
}

uint32_t tn__truth_ids(const struct tn__roster *roster, tn_member_set places)
{
    return ids_in(roster->ids, places);
}

uint32_t tn__truth_process_of(const struct tn__members_truth *truth, tn_node_id id)
{
    for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
        if (truth->world->processes[i].id == id && tn__world_is_member(truth->world, i)) {
            return i;
        }
    }
    return TN_WORLD_NONE;
}

uint32_t tn__truth_lost(const struct tn__members_truth *truth)
{
    uint32_t lost = tn__truth_ids(truth->roster, UINT32_MAX);
    for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
        if (tn__world_is_member(truth->world, i)) {
            lost &= ~tn__truth_bit(truth->world->processes[i].id);
        }
    }
    return lost;
}

struct tn__true_group tn__truth_group(const struct tn__members_truth *truth, uint32_t group)
{
    const struct tn__judged_group *judged = &truth->logs->groups[group];
    const struct tn__placement *placement = &judged->placement;
    const struct tn__roster *roster = truth->roster;
    struct tn__true_group found = {
        .members = tn__truth_ids(roster, UINT32_MAX),
        .voters = tn__truth_ids(roster, roster->voters),
        .leaving = tn__truth_ids(roster, roster->leaving),
        .log_voters = judged->configurations[judged->configurations_count - 1].voters};
    if (placement->version != 0) {
        const tn_node_id *ids = truth->logs->rosters[placement->version];
        found.is_placed = true;
        found.members = ids_in(ids, placement->members);
        found.voters = ids_in(ids, placement->voters);
        found.leaving = (found.leaving | ids_in(ids, placement->leaving)) & found.members;
    }
    return found;
}

static bool has_lasted(const struct tn__members_truth *truth, tn_time since, tn_time span)
{
    return since != 0 && since != TN_TIME_NEVER && truth->world->now >= since + span;
}

/* The commit index on the disk of the process, without the configurations that it has reached
 * within `span`. */
static uint64_t find_stored(const struct tn__members_truth *truth, uint32_t index, uint32_t group,
                            tn_time span)
{
    const struct tn__truth_process *own = &truth->processes[index];
    return own->switched_at[group] == 0 || has_lasted(truth, own->switched_at[group], span)
               ? own->stored[group]
               : tn__smaller(own->stored[group], own->stored_before[group]);
}

/* Do the members other than `gone` have a majority, and one of `leaders`, in each configuration
 * that may have been in force within `span`? */
static bool has_survived(const struct tn__members_truth *truth, uint32_t group, uint32_t gone,
                         uint32_t leaders, tn_time span)
{
    const struct tn__judged_group *judged = &truth->logs->groups[group];
    const struct tn__true_group decided = tn__truth_group(truth, group);
    uint64_t stored = 0;
    for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
        if ((decided.log_voters & ~gone & tn__truth_bit(truth->world->processes[i].id)) != 0) {
            stored = tn__larger(stored, find_stored(truth, i, group, span));
        }
    }
    bool survives =
        decided.is_placed ? decided.members != 0 : tn__truth_is_majority(~gone, decided.voters);
    for (uint32_t i = judged->configurations_count; i-- > 0;) {
        const struct tn__judged_configuration *one = &judged->configurations[i];
        bool commits =
            tn__truth_is_majority(~gone, one->voters) && (one->voters & ~gone & leaders) != 0;
        survives = survives && (one->version == 0 || commits);
        if (one->from <= stored + 1) {
            break;
        }
    }
    return survives;
}

bool tn__truth_survives(const struct tn__members_truth *truth, uint32_t group, uint32_t gone)
{
    return has_survived(truth, group, gone, UINT32_MAX, 0);
}

bool tn__truth_may_seem_lost(const struct tn__members_truth *truth, uint32_t group, uint32_t gone,
                             uint32_t leaders)
{
    return !has_survived(truth, group, gone, leaders, truth->notice_ns);
}

/* ---- Soundness ------------------------------------------------------------------------------- */

/* The members to which the process is connected. A cut ends a connection some seconds later, and
 * not at both sides at once. */
static uint32_t find_reached(const struct tn__world *world, uint32_t index)
{
    uint32_t reached = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if ((i == index || tn__world_is_connected(world, index, i)) && tn__world_is_up(world, i)) {
            reached |= tn__truth_bit(world->processes[i].id);
        }
    }
    return reached;
}

static uint32_t find_problems_of_log(const struct tn__world *world, uint32_t index, uint32_t group)
{
    if (world->processes[index].groups[group].key != world->keys[group]) {
        return TN_TRUTH_CLOSED;
    }
    const struct tn_log_status status = tn__world_log_status(world, index, group);
    const struct tn__replica_group *here = tn__world_here(world, index, group);
    uint32_t state = status.state;
    bool is_damaged = /* G12.stored judges the loss of a first state */
        state == TN_LOG_STATE_DAMAGED || state == TN_LOG_STATE_STOPPED ||
        (here != NULL && tn__replica_lacks_first_state(here, status.committed));
    return (state == 0 || tn__world_is_outside(world, index, group) ? TN_TRUTH_CLOSED : 0) |
           (is_damaged ? TN_TRUTH_DAMAGED : 0) |
           (state == TN_LOG_STATE_BEHIND ? TN_TRUTH_BEHIND : 0);
}

/* A slow disk still counts for a quorum. Records also wait while it prepares the next segment. */
static bool is_only_slow(const struct tn__world_process *process)
{
    return process->writer.disk == TN_LOG_DISK_SOUND && process->writer.job != TN_LOG_JOB_NONE &&
           process->jobs[TN_JOB_WRITE].at != TN_TIME_NEVER;
}

static bool is_informed(const struct tn__members_truth *truth, uint32_t observer)
{
    return has_lasted(truth, truth->healed_at, truth->notice_ns) &&
           has_lasted(truth, truth->processes[observer].runs_since, truth->notice_ns);
}

uint32_t tn__truth_unsound(const struct tn__members_truth *truth, uint32_t observer, uint32_t group)
{
    const struct tn__truth_process *own = &truth->processes[observer];
    bool gets_reports = is_informed(truth, observer);
    uint32_t unsound = 0;
    for (uint32_t i = 0; i < TN_TRUTH_IDS_MAX; i++) {
        unsound |= has_lasted(truth, own->apart_since[i], TN_TRUTH_APART_NS) ? 1U << i : 0;
    }
    /* A problem may have ended since the last sample, so each one must also hold now. */
    unsound &= ~find_reached(truth->world, observer);
    for (uint32_t i = 0; i < truth->world->nodes_count && gets_reports; i++) {
        const struct tn__truth_process *other = &truth->processes[i];
        bool is_damaged = has_lasted(truth, other->damaged_since[group], truth->notice_ns) &&
                          find_problems_of_log(truth->world, i, group) == TN_TRUTH_DAMAGED;
        bool hangs = has_lasted(truth, other->stalled_since, truth->notice_ns) &&
                     truth->world->processes[i].writer.durable == other->batch &&
                     !is_only_slow(&truth->world->processes[i]);
        bool is_full = has_lasted(truth, other->full_since, truth->notice_ns) &&
                       tn__world_free_bytes(truth->world, i) == 0;
        if (is_damaged || hangs || is_full) {
            unsound |= tn__truth_bit(truth->world->processes[i].id);
        }
    }
    return unsound;
}

uint32_t tn__truth_reconnected(const struct tn__members_truth *truth, uint32_t observer)
{
    uint32_t lately_apart = 0;
    for (uint32_t i = 0; i < TN_TRUTH_IDS_MAX; i++) {
        tn_time apart_at = truth->processes[observer].apart_at[i];
        lately_apart |= truth->world->now < apart_at + truth->notice_ns ? 1U << i : 0;
    }
    return lately_apart & find_reached(truth->world, observer);
}

uint32_t tn__truth_missed(const struct tn__members_truth *truth, uint32_t observer, uint32_t group)
{
    uint32_t reached = find_reached(truth->world, observer);
    uint32_t missed = tn__truth_unsound(truth, observer, group);
    for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
        const struct tn__world_process *other = &truth->world->processes[i];
        if (i != observer && tn__world_is_up(truth->world, i) &&
            (reached & tn__truth_bit(other->id)) != 0) {
            missed &= reached | ~tn__truth_ids(truth->roster, other->connected);
            missed &= other->is_paused ? ~tn__truth_bit(other->id) : UINT32_MAX;
        }
    }
    return missed;
}

uint32_t tn__truth_impaired(const struct tn__members_truth *truth, uint32_t observer,
                            uint32_t group, uint32_t problems)
{
    const struct tn__truth_process *own = &truth->processes[observer];
    tn_time now = truth->world->now;
    uint32_t reached = find_reached(truth->world, observer);
    uint32_t sound = 0;
    for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
        if (!tn__world_runs(truth->world, i) ||
            (find_problems_of_log(truth->world, i, group) & problems) != 0) {
            continue; /* the problem may have begun since the last sample */
        }
        if (truth->world->conditions.of[i].uplink_rate != 0) {
            continue; /* its reports wait in that uplink, so they may be of any age */
        }
        tn_node_id id = truth->world->processes[i].id;
        tn_time apart_at = (reached & tn__truth_bit(id)) != 0 ? own->apart_at[id - 1] : now;
        tn_time last = (problems & TN_TRUTH_APART) != 0 ? apart_at : 0;
        for (uint32_t k = 0; k < TN_TRUTH_PROBLEMS; k++) {
            last =
                tn__larger(last, (problems >> k & 1U) * truth->processes[i].impaired_at[group][k]);
        }
        sound |= now >= last + truth->notice_ns ? tn__truth_bit(id) : 0;
    }
    return ~sound;
}

uint32_t tn__truth_stopped(const struct tn__members_truth *truth)
{
    uint32_t running = 0;
    for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
        running |=
            tn__world_runs(truth->world, i) ? tn__truth_bit(truth->world->processes[i].id) : 0;
    }
    return ~running;
}

uint32_t tn__truth_doubtful(const struct tn__members_truth *truth, uint32_t observer,
                            uint32_t group)
{
    if (!is_informed(truth, observer)) {
        return UINT32_MAX;
    }
    return tn__truth_impaired(truth, observer, group, UINT32_MAX) | tn__truth_may_seem_slow(truth);
}

/* With a short lease time, a write may count as slow before a sample records it as a problem. */
static bool is_in_slow_write(const struct tn__members_truth *truth, uint32_t index)
{
    const struct tn__world_process *process = &truth->world->processes[index];
    tn_time stalled_since = truth->processes[index].stalled_since;
    tn_time since = stalled_since != 0 ? stalled_since : truth->world->now;
    return process->writer.job != TN_LOG_JOB_NONE &&
           process->jobs[TN_JOB_WRITE].at > since + SLOW_WRITE_NS;
}

uint32_t tn__truth_may_seem_slow(const struct tn__members_truth *truth)
{
    const struct tn__world *world = truth->world;
    tn_time memory_ns = FORGOTTEN_LEASES * world->options.lease.tables[0].proposer_ns;
    tn_time span = truth->notice_ns + memory_ns * PPM / (PPM - world->options.lease.drift_ppm);
    uint32_t quick = 0;
    for (uint32_t i = 0; i < world->nodes_count && has_lasted(truth, truth->healed_at, span); i++) {
        const tn_time *impaired_at = truth->processes[i].impaired_at[0];
        tn_time last = tn__larger(impaired_at[__builtin_ctz(TN_TRUTH_DISK)],
                                  impaired_at[__builtin_ctz(TN_TRUTH_LINKS)]);
        quick |=
            tn__world_runs(world, i) && world->now >= last + span && !is_in_slow_write(truth, i)
                ? tn__truth_bit(world->processes[i].id)
                : 0;
    }
    /* A member's delay includes that of its links to a majority. */
    return tn__truth_is_majority(quick, tn__truth_ids(truth->roster, truth->roster->voters))
               ? ~quick
               : UINT32_MAX;
}

uint32_t tn__truth_slow(const struct tn__members_truth *truth, uint32_t observer, uint32_t group)
{
    const struct tn__world *world = truth->world;
    const struct tn__true_group decided = tn__truth_group(truth, group);
    uint32_t quick = ~tn__truth_doubtful(truth, observer, group);
    uint32_t slow = 0;
    if (tn__world_stays_faulty(world, observer) || !tn__truth_is_majority(quick, decided.voters) ||
        !tn__truth_is_majority(quick, decided.log_voters)) {
        return 0;
    }
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        const struct tn__truth_process *other = &truth->processes[i];
        if (has_lasted(truth, other->slow_since, truth->notice_ns) &&
            world->now < other->slow_until) {
            slow |= tn__truth_bit(world->processes[i].id);
        }
    }
    return slow;
}

bool tn__truth_is_quiet(const struct tn__members_truth *truth, tn_time span)
{
    return has_lasted(truth, truth->healed_at, span) &&
           truth->world->now >= tn__larger(truth->changed_at, truth->moved_at) + span;
}

/* ---- Samples --------------------------------------------------------------------------------- */

static void record(tn_time *since, bool holds, tn_time now)
{
    *since = !holds ? 0 : *since != 0 ? *since : now;
}

static void record_problems(struct tn__members_truth *truth, uint32_t index, uint32_t group,
                            uint32_t problems)
{
    for (uint32_t k = 0; k < TN_TRUTH_PROBLEMS; k++) {
        if ((problems >> k & 1U) != 0) {
            truth->processes[index].impaired_at[group][k] = truth->world->now;
        }
    }
}

static void sample_connections(struct tn__members_truth *truth, uint32_t index)
{
    const struct tn__world *world = truth->world;
    uint32_t reached = find_reached(world, index);
    for (uint32_t i = 0; i < truth->roster->last_id; i++) {
        bool is_apart = tn__world_runs(world, index) && (reached >> i & 1U) == 0;
        record(&truth->processes[index].apart_since[i], is_apart, world->now);
        if (is_apart) {
            truth->processes[index].apart_at[i] = world->now;
        }
    }
}

/* How long the process has kept the others waiting, by a lasting fault: with the write in flight,
 * or with an outage of its links that is long enough to end the connections. */
static tn_time find_delay(const struct tn__members_truth *truth, uint32_t index)
{
    const struct tn__world *world = truth->world;
    const struct tn__truth_process *own = &truth->processes[index];
    const struct tn__flapping *links = &world->conditions.of[index].links;
    if (tn__conditions_slow_disk(&world->conditions, index) && own->stalled_since != 0 &&
        world->processes[index].writer.job == TN_LOG_JOB_WRITE) {
        return world->now - own->stalled_since;
    }
    bool is_cut = tn__flapping_down_for(links, world->now) != 0 &&
                  tn__members_in(find_reached(world, index)) == 1;
    return is_cut && has_lasted(truth, truth->moved_at, links->down_ns + links->up_ns)
               ? links->down_ns
               : 0;
}

static void sample_delay(struct tn__members_truth *truth, uint32_t index)
{
    struct tn__truth_process *own = &truth->processes[index];
    tn_time lease_ns = truth->world->processes[index].lease_ns;
    tn_time delay_ns = find_delay(truth, index);
    tn_time now = truth->world->now;
    if (delay_ns >= lease_ns) {
        tn_time memory_ns =
            REMEMBERED_LEASES * lease_ns * PPM / (PPM + truth->world->options.lease.drift_ppm);
        own->slow_until = tn__larger(own->slow_until, now + tn__smaller(3 * delay_ns, memory_ns));
    }
    record(&own->slow_since, now < own->slow_until, now);
}

static void sample_process(struct tn__members_truth *truth, uint32_t index)
{
    const struct tn__world *world = truth->world;
    const struct tn__world_process *process = &world->processes[index];
    const struct tn__log_writer *writer = &process->writer;
    uint32_t level = tn__level_of_protocol(process->greeting.hello.version_min);
    struct tn__truth_process *own = &truth->processes[index];
    tn_time local = tn__world_local(world, index);
    struct tn_lease_status lease;
    tn_lease_status(process->lease, local, &lease);
    bool writes = writer->job == TN_LOG_JOB_WRITE || writer->disk != TN_LOG_DISK_SOUND ||
                  (writer->job != TN_LOG_JOB_NONE && writer->gathered);
    record(&own->stalled_since, writes && writer->durable == own->batch, world->now);
    own->batch = writer->durable;
    record(&own->full_since, tn__world_free_bytes(world, index) == 0, world->now);
    record(&own->level_since, process->node_file.record.level < level, world->now);
    bool is_failing = has_lasted(truth, own->stalled_since, SLOW_WRITE_NS) ||
                      has_lasted(truth, own->level_since, SLOW_WRITE_NS) ||
                      writer->disk != TN_LOG_DISK_SOUND || lease.ceiling_failed != 0 ||
                      own->full_since != 0;
    bool has_bad_links = (world->bad_links >> index & 1U) != 0;
    uint32_t common = (is_failing ? TN_TRUTH_DISK : 0) | (has_bad_links ? TN_TRUTH_LINKS : 0) |
                      (lease.restart_wait_end > local ? TN_TRUTH_RESTARTING : 0);
    for (uint32_t g = 0; g < world->options.groups_count; g++) {
        uint32_t problems = find_problems_of_log(world, index, g);
        record(&own->damaged_since[g], problems == TN_TRUTH_DAMAGED, world->now);
        record_problems(truth, index, g, common | problems);
    }
}

static void sample(struct tn__members_truth *truth)
{
    truth->sampled_at = truth->world->now;
    for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
        sample_connections(truth, i);
        if (tn__world_runs(truth->world, i)) {
            sample_process(truth, i);
            sample_delay(truth, i);
        }
    }
}

/* ---- Observing ------------------------------------------------------------------------------- */

/* A process starts, ends, stands still or goes on. */
static void see_move(struct tn__members_truth *truth, const struct tn__sight *sight)
{
    struct tn__truth_process *own = &truth->processes[sight->process];
    tn_node_id id = truth->world->processes[sight->process].id;
    truth->moved_at = own->runs_since = sight->real;
    own->stalled_since = own->level_since = own->slow_since = own->slow_until = 0;
    memset(own->apart_since, 0, sizeof(own->apart_since));
    memset(own->damaged_since, 0, sizeof(own->damaged_since));
    for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
        /* A connection to a process that ends may be too new for the last sample. */
        if (sight->kind == TN_SIGHT_STARTED ||
            tn__world_is_connected(truth->world, i, sight->process)) {
            truth->processes[i].apart_since[id - 1] = 0;
        }
    }
    for (uint32_t g = 0; g < TN_WORLD_GROUPS_MAX; g++) {
        record_problems(truth, sight->process, g, UINT32_MAX);
    }
}

/* A node reports a failed write at once, so that must not wait for the next sample. */
static void see_failed_write(struct tn__members_truth *truth, uint32_t index)
{
    const struct tn__world *world = truth->world;
    if (index < world->nodes_count && world->processes[index].writer.disk != TN_LOG_DISK_SOUND) {
        for (uint32_t g = 0; g < world->options.groups_count; g++) {
            record_problems(truth, index, g, TN_TRUTH_DISK);
        }
    }
}

static void see_stored(struct tn__members_truth *truth, const struct tn__sight *sight,
                       uint64_t slot)
{
    const struct tn__judged_group *judged = &truth->logs->groups[sight->group];
    struct tn__truth_process *own = &truth->processes[sight->process];
    uint64_t *stored = &own->stored[sight->group];
    for (uint32_t i = 0; i < judged->configurations_count; i++) {
        uint64_t from = judged->configurations[i].from;
        if (*stored + 1 < from && from <= slot + 1) {
            own->stored_before[sight->group] =
                find_stored(truth, sight->process, sight->group, truth->notice_ns);
            own->switched_at[sight->group] = truth->world->now;
        }
    }
    *stored = tn__larger(*stored, slot);
    truth->have_stored[sight->group] |=
        slot != 0 ? tn__truth_bit(truth->world->processes[sight->process].id) : 0;
}

/* A step may rely on a slow member if a log has no majority of unimpaired voters. A group on some
 * members can also lose that majority to a later fault. */
static void see_cluster_proposal(struct tn__members_truth *truth, uint32_t proposer)
{
    const struct tn__world *world = truth->world;
    uint32_t needed = 0;
    for (uint32_t g = 0; g < world->options.groups_count; g++) {
        const struct tn__true_group group = tn__truth_group(truth, g);
        uint32_t impaired = tn__truth_impaired(truth, proposer, g, UINT32_MAX);
        needed |= group.is_placed || !tn__truth_survives(truth, g, impaired) ? group.members : 0;
    }
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        truth->processes[i].was_needed |= tn__world_stays_faulty(world, i) &&
                                          (needed & tn__truth_bit(world->processes[i].id)) != 0;
    }
}

/* G4: the new cluster may use the ids of lost members again. */
static void see_new_cluster(struct tn__members_truth *truth, const struct tn__sight *sight)
{
    uint32_t survivor = tn__truth_bit(truth->world->processes[sight->process].id);
    memset(truth->processes, 0, sizeof(truth->processes));
    for (uint32_t g = 0; g < truth->world->options.groups_count; g++) {
        truth->have_stored[g] = sight->origins[g].committed > 0 ? survivor : 0;
    }
}

static void see_for_truth(void *context, const struct tn__sight *sight)
{
    struct tn__members_truth *truth = context;
    if (truth->version != truth->roster->version) {
        truth->version = truth->roster->version;
        truth->changed_at = sight->real;
    }
    if (sight->kind == TN_SIGHT_TURN_ENDED && sight->real >= truth->sampled_at + SAMPLE_NS) {
        sample(truth);
    } else if (sight->kind == TN_SIGHT_TURN_ENDED) {
        see_failed_write(truth, sight->process);
    } else if (sight->kind == TN_SIGHT_STARTED || sight->kind == TN_SIGHT_CRASHED ||
               sight->kind == TN_SIGHT_PAUSED || sight->kind == TN_SIGHT_RESUMED) {
        see_move(truth, sight);
    } else if (sight->kind == TN_SIGHT_FAULT) {
        truth->faulted_at = sight->real;
    } else if (sight->kind == TN_SIGHT_NEW_CLUSTER) {
        see_new_cluster(truth, sight);
    } else if (sight->kind == TN_SIGHT_ADMITTED) {
        truth->processes[sight->process] = (struct tn__truth_process){0};
    } else if (!tn__log_judge_is_newest(truth->logs, sight)) {
        return;
    } else if (sight->kind == TN_SIGHT_FOUNDED_ANEW) {
        truth->have_stored[sight->group] = 0;
        for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
            truth->processes[i].stored[sight->group] = 0;
            truth->processes[i].damaged_since[sight->group] = 0;
            record_problems(truth, i, sight->group, TN_TRUTH_CLOSED); /* it has the former one */
        }
    } else if (sight->kind == TN_SIGHT_RECOVERED && sight->recovered->damaged != 0) {
        /* A disk that has lied makes its member unsound, but no earlier answer false. */
        record_problems(truth, sight->process, sight->group, TN_TRUTH_DAMAGED);
    } else if (sight->kind == TN_SIGHT_RECOVERED) {
        truth->processes[sight->process].stored[sight->group] = sight->recovered->committed;
    } else if (sight->kind == TN_SIGHT_DURABLE) {
        see_stored(truth, sight, sight->record->committed);
    } else if (sight->kind == TN_SIGHT_EVENT && sight->word == TN_LOG_EVENT_CHECKPOINT) {
        see_stored(truth, sight, sight->event->recovered->committed);
    } else if (sight->kind == TN_SIGHT_EVENT && sight->word == TN_LOG_EVENT_PROPOSE &&
               tn__world_decides_members(&truth->world->options, sight->group)) {
        see_cluster_proposal(truth, sight->process);
    }
}

struct tn__members_truth *tn__members_truth_new(struct tn__world *world,
                                                const struct tn__log_judge *logs)
{
    struct tn__members_truth *truth = malloc(sizeof(*truth));
    tn_assert(truth != NULL);
    /* A member detects a hanging disk after two lease times of its own clock. */
    *truth = (struct tn__members_truth){.world = world,
                                        .logs = logs,
                                        .roster = &logs->roster,
                                        .notice_ns = TN_TRUTH_APART_NS +
                                                     4 * world->options.lease.tables[0].proposer_ns,
                                        .healed_at = TN_TIME_NEVER};
    if (world->options.changes != 0) {
        tn__world_observe(world, see_for_truth, truth);
    }
    return truth;
}

void tn__members_truth_heal(struct tn__members_truth *truth)
{
    truth->healed_at = truth->world->now;
}
