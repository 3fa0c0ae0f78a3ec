/* See lead_judge.h. */
#include "sim/judges/lead_judge.h"

#include "common/base/numbers.h"
#include "common/base/random.h"
#include "paxos/lease/quorum.h"
#include "sim/faults/processors.h"
#include "sim/judges/allowances.h"
#include "sim/judges/spread_judge.h"

/* How often per lease duration this checker polls which member leads. */
#define POLLS_IN_A_LEASE 32U

/* A report covers the last lease time, and counts for one more. A former leader then needs two more
 * to recover. */
#define AFTERMATH_LEASES 4U

/* A slow uplink needs so many lease times to send the long value of a trial to all followers. */
#define TRANSFER_LEASES 8U

/* The length of the trial of a steady load, in lease times. */
#define LOAD_LEASES 14U

/* The length of the trial in which all members are slow, in lease times. */
#define ALL_SLOW_LEASES 20U

/* The bounds of a period of suspicion, in lease times. */
#define SUSPICION_LEASES_MIN 30U
#define SUSPICION_LEASES_MAX 120U

/* While all links are slow, each carries so many bytes in L. */
#define SLOW_LINK_BYTES 125000U

struct trial {
    struct tn__world *world;
    struct tn__log_judge *judge;
    struct tn__faults *faults;
    uint32_t group;
    struct tn__lead_times times;
};

/* Return the process that leads and has executed all log slots from before its election. Returns
 * TN_WORLD_NONE if there is none. */
static uint32_t find_leader(const struct trial *trial)
{
    const struct tn__world *world = trial->world;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (world->processes[i].groups[trial->group].log != NULL &&
            tn__world_leads(world, i, trial->group) != 0 &&
            tn__world_log_status(world, i, trial->group).ready != 0) {
            return i;
        }
    }
    return TN_WORLD_NONE;
}

/* Whether the writes of the process succeed, and no earlier fault still delays its work. */
static bool is_prompt(const struct trial *trial, const struct tn__world_process *process)
{
    struct tn_lease_status lease;
    tn_lease_status(process->lease, 0, &lease);
    bool is = process->writer.disk == TN_LOG_DISK_SOUND && lease.ceiling_failed == 0;
    for (uint32_t job = TN_JOB_WRITE; job < TN_JOBS_END; job++) {
        is = is && process->jobs[job].at <= trial->world->now + trial->times.election_ns;
    }
    return is;
}

/* The full voters without a lasting fault, if each one can lead and can give way. Otherwise 0. */
static tn_member_set find_sound_voters(const struct trial *trial, uint32_t leader)
{
    const struct tn__world *world = trial->world;
    tn_member_set voters =
        tn__world_log_status(world, leader, trial->group).voters & ~world->lasting;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        uint32_t state = tn__world_log_status(world, i, trial->group).state;
        bool is_sound = state >= TN_LOG_STATE_FOLLOWER && state <= TN_LOG_STATE_UPDATING &&
                        tn__world_runs(world, i) && is_prompt(trial, &world->processes[i]);
        if ((voters & tn__member_bit(i)) != 0 && !is_sound) {
            return 0;
        }
    }
    return voters & ~tn__world_roster(world, leader)->witnesses;
}

/* A trial needs a sound leader, and a second one among the sound full `voters`. */
static bool can_be_replaced(const struct trial *trial, uint32_t leader, tn_member_set voters)
{
    return leader != TN_WORLD_NONE && tn__members_in(voters) >= 2 &&
           !tn__world_stays_faulty(trial->world, leader);
}

/* ---- State machines -------------------------------------------------------------------------- */

static void set_stuck(const struct trial *trial, tn_member_set processes)
{
    for (uint32_t i = 0; i < trial->world->nodes_count; i++) {
        trial->world->processes[i].groups[trial->group].is_stuck = (processes >> i & 1U) != 0;
    }
}

/* Propose one command at the leader, and run until it is committed. A state machine that
 * set_stuck() has marked blocks when it reaches this command. Returns false if it is not committed
 * in time, which is a violation. */
static bool commit_at(const struct trial *trial, uint32_t leader)
{
    struct tn__world *world = trial->world;
    const struct tn__log_operation operation = {
        .group = trial->group,
        .kind = TN_LOG_OPERATION_COMMAND,
        .command = {.kind = TN_LOG_COMMAND_ADD, .argument = 1}};
    uint64_t name = tn__log_judge_called(trial->judge, &operation);
    const struct tn__log_command command = tn__log_judge_operation(trial->judge, name)->command;
    tn_time limit = trial->times.lease_ns + trial->times.election_ns;
    tn_time until = world->now + limit;
    tn__world_propose(world, leader, trial->group, &command, 1,
                      &(struct tn__world_proposal){.timeout_ns = limit});
    while (tn__log_judge_operation(trial->judge, name)->slot == 0) {
        if (!tn__world_step(world, until)) {
            tn__world_object(world, leader, "S4", "it leads group %u, and commits nothing",
                             trial->group);
            return false;
        }
    }
    return true;
}

static void poll_once(const struct trial *trial)
{
    tn__world_run(trial->world, trial->world->now + trial->times.lease_ns / POLLS_IN_A_LEASE);
}

/* An acceptor refuses an Accept only if it has voted for another candidate meanwhile (A2). */
static uint64_t count_refusals(const struct tn__world *world)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        struct tn_lease_counters counters = {0};
        if (tn__world_is_up(world, i)) {
            tn_lease_counters(world->processes[i].lease, &counters);
        }
        count += counters.refused;
    }
    return count;
}

/* The elections of a trial in which the vote has split. */
struct splits {
    uint64_t refusals; /* total over all acceptors, at the last poll */
    tn_time last_at;   /* when the last split was noticed */
    uint32_t count;
    tn_member_set sick_winners; /* members with a lasting fault that have tried to lead */
};

/* Refusals within the time of one election belong to one split. */
static void note_splits(const struct trial *trial, struct splits *splits)
{
    uint64_t refusals = count_refusals(trial->world);
    if (refusals != splits->refusals &&
        trial->world->now > splits->last_at + trial->times.attempt_ns) {
        splits->last_at = trial->world->now;
        splits->count++;
    }
    splits->refusals = refusals;
    for (tn_member_set left = trial->world->lasting; left != 0; left &= left - 1) {
        uint32_t process = (uint32_t)__builtin_ctz(left);
        const struct tn_log_status status =
            tn__world_log_status(trial->world, process, trial->group);
        bool has_won = status.mode == TN_LOG_MODE_FREE
                           ? !tn_log_ballot_is_none(status.ballot)
                           : trial->world->processes[process].groups[trial->group].token != 0;
        splits->sick_winners |= has_won ? tn__member_bit(process) : 0;
    }
}

/* Is the time for a replacement over? Each faulty winner has `bound` to give way in turn. */
static bool is_overdue(const struct trial *trial, const struct splits *splits, tn_time until,
                       tn_time bound)
{
    struct tn__world *world = trial->world;
    tn_time extended = until + tn__members_in(splits->sick_winners) * bound;
    tn_time split_ns = splits->count >= 2 ? trial->times.acceptor_ns + trial->times.election_ns : 0;
    return world->now > until && !TN_ALLOWS(world, FAULTY_WINNER, world->now <= extended) &&
           !TN_ALLOWS(world, SPLIT_VOTES, world->now <= extended + split_ns);
}

static void try_one_stuck(const struct trial *trial, uint32_t leader, uint32_t stuck)
{
    struct tn__world *world = trial->world;
    const struct tn__lead_times *times = &trial->times;
    set_stuck(trial, tn__member_bit(stuck));
    if (!commit_at(trial, leader)) {
        return;
    }
    if (stuck != leader) {
        tn__world_hand_over(world, leader, trial->group, world->processes[stuck].id);
    }
    /* The member with the stuck state machine can still win the leader lease until it detects its
     * lag (lag.h). The limit is three lease durations. One of them is the acceptors' duration,
     * because they keep the vote of a failed election for that long (P5). */
    tn_time detected = world->now + 3 * times->lease_ns / 2;
    tn_time bound = 2 * times->lease_ns + times->acceptor_ns;
    tn_time until = world->now + bound;
    struct splits splits = {.refusals = count_refusals(world)};
    while (world->now < detected || find_leader(trial) == TN_WORLD_NONE ||
           find_leader(trial) == stuck) {
        note_splits(trial, &splits);
        if (is_overdue(trial, &splits, until, bound)) {
            tn__world_object(world, stuck, "S4", "group %u has no leader that can work",
                             trial->group);
            return;
        }
        poll_once(trial);
    }
    for (until = world->now + 2 * trial->times.lease_ns; world->now < until; poll_once(trial)) {
        if (world->processes[stuck].groups[trial->group].token != 0) {
            tn__world_object(world, stuck, "S4", "it is stuck, and leads group %u again",
                             trial->group);
            return;
        }
    }
}

static void try_all_stuck(const struct trial *trial, uint32_t leader)
{
    struct tn__world *world = trial->world;
    uint64_t token = world->processes[leader].groups[trial->group].token;
    set_stuck(trial, UINT32_MAX);
    if (commit_at(trial, leader)) {
        tn__world_run(world, world->now + 3 * trial->times.lease_ns);
    }
    if (world->processes[leader].groups[trial->group].token != token) {
        tn__world_object(world, leader, "S4", "it gives up group %u, and no member is ahead of it",
                         trial->group);
    }
}

/* H3: may `process` take the lead from `leader` by its priority, or by spread_leaders? */
static bool is_preferred(const struct trial *trial, uint32_t process, uint32_t leader)
{
    return tn__spread_judge_rank(trial->world, trial->group, leader, process) <
               tn__spread_judge_rank(trial->world, trial->group, leader, leader) &&
           tn__world_log_status(trial->world, leader, trial->group).mode != TN_LOG_MODE_FREE;
}

static bool has_best_priority(const struct trial *trial, uint32_t leader)
{
    bool has = true;
    for (uint32_t i = 0; i < trial->world->nodes_count; i++) {
        has = has && !is_preferred(trial, i, leader);
    }
    return has;
}

static void try_stuck(const struct trial *trial)
{
    struct tn__world *world = trial->world;
    uint32_t leader = find_leader(trial);
    tn_member_set voters = leader != TN_WORLD_NONE ? find_sound_voters(trial, leader) : 0;
    if (!can_be_replaced(trial, leader, voters)) {
        return;
    }
    uint32_t other = (uint32_t)__builtin_ctz(voters & ~tn__member_bit(leader));
    uint64_t kind = tn__random_below(&world->random, 3);
    if (kind < 2) {
        try_one_stuck(trial, leader, kind == 0 ? leader : other);
    } else if (has_best_priority(trial, leader)) {
        try_all_stuck(trial, leader);
    }
    set_stuck(trial, 0);
}

/* ---- Disks and links ------------------------------------------------------------------------- */

/* One member proposes a long value twice in each L. */
struct writer {
    uint32_t process;
    tn_time unit_ns; /* L */
    tn_time next_at;
    uint64_t name;       /* of its last command */
    tn_time served_at;   /* when one of its commands last succeeded */
    uint32_t more_bytes; /* its next value is so much longer than the others */
};

static void write_and_poll(const struct trial *trial, struct writer *writer)
{
    struct tn__world *world = trial->world;
    /* The operator may remove a sick member during a trial. */
    if (world->now >= writer->next_at && tn__world_runs(world, writer->process)) {
        const struct tn__log_operation operation = {
            .group = trial->group,
            .kind = TN_LOG_OPERATION_COMMAND,
            .command = {.kind = TN_LOG_COMMAND_ADD,
                        .argument = 1,
                        .padding = TN_FAULTS_SHORT_BYTES + writer->more_bytes}};
        writer->more_bytes = 0;
        writer->name = tn__log_judge_called(trial->judge, &operation);
        const struct tn__log_command command =
            tn__log_judge_operation(trial->judge, writer->name)->command;
        tn__world_propose(world, writer->process, trial->group, &command, 1,
                          &(struct tn__world_proposal){.timeout_ns = 4 * writer->unit_ns});
        writer->next_at = world->now + writer->unit_ns / 2;
    }
    tn__world_run(world, world->now + writer->unit_ns / POLLS_IN_A_LEASE);
}

/* The process that leads by the highest ballot, also in a free group. TN_WORLD_NONE: none does. */
static uint32_t find_proposer(const struct trial *trial)
{
    uint32_t found = TN_WORLD_NONE;
    struct tn_log_ballot highest = {0};
    for (uint32_t i = 0; i < trial->world->nodes_count; i++) {
        const struct tn_log_status status = tn__world_log_status(trial->world, i, trial->group);
        if (status.ready != 0 && tn_log_ballot_compare(status.ballot, highest) > 0) {
            found = i;
            highest = status.ballot;
        }
    }
    return found;
}

static bool is_free(const struct trial *trial, uint32_t process)
{
    return tn__world_log_status(trial->world, process, trial->group).mode == TN_LOG_MODE_FREE;
}

/* As find_proposer(), but the owner of the lease counts even before it has finished Phase 1. */
static uint32_t find_winner(const struct trial *trial)
{
    for (uint32_t i = 0; i < trial->world->nodes_count; i++) {
        const struct tn__world_group *group = &trial->world->processes[i].groups[trial->group];
        if (group->log != NULL && !is_free(trial, i) && group->token != 0 &&
            tn__world_local(trial->world, i) < group->deadline) {
            return i;
        }
    }
    return find_proposer(trial);
}

static struct writer make_writer(const struct trial *trial, uint32_t process)
{
    return (struct writer){.process = process,
                           .unit_ns = is_free(trial, process) ? trial->times.timeout_ns
                                                              : trial->times.lease_ns};
}

/* On a full disk, a leader can commit until its WAL segment ends. */
static bool serves_despite_fault(const struct trial *trial, uint32_t leader,
                                 const struct writer *writer)
{
    return leader != TN_WORLD_NONE && tn__world_stays_faulty(trial->world, leader) &&
           tn__log_judge_operation(trial->judge, writer->name)->slot != 0;
}

/* Five lease times (S4). With a leader lease, one of them is the acceptors' duration. */
static tn_time time_to_give_way(const struct trial *trial, const struct writer *writer)
{
    return 4 * writer->unit_ns + trial->times.election_ns +
           (is_free(trial, writer->process) ? writer->unit_ns : trial->times.acceptor_ns);
}

static void try_sick_leader(const struct trial *trial, enum tn__fault fault, uint32_t sick,
                            struct writer *writer)
{
    struct tn__world *world = trial->world;
    tn_time bound = time_to_give_way(trial, writer);
    tn_time until = world->now + bound;
    struct splits splits = {.refusals = count_refusals(world)};
    uint32_t leader = sick;
    tn_time successor_until = 0; /* if that one stops serving, it has `bound` to give way */
    while (leader == sick || leader == TN_WORLD_NONE || tn__world_stays_faulty(world, leader)) {
        note_splits(trial, &splits);
        if (is_overdue(trial, &splits, until, bound)) {
            if (leader == sick || !TN_ALLOWS(world, FAULTY_SERVES, world->now <= successor_until)) {
                tn__world_object(world, sick, "S4",
                                 "it holds up group %u by %s, and no other member leads",
                                 trial->group, tn__fault_words[fault].name);
            }
            return;
        }
        write_and_poll(trial, writer);
        leader = find_proposer(trial);
        if (serves_despite_fault(trial, leader, writer)) {
            successor_until = world->now + bound;
        }
    }
    bool has_written = false;
    writer->next_at = 0;
    for (until = world->now + 4 * writer->unit_ns; world->now < until;) {
        write_and_poll(trial, writer);
        has_written |= tn__log_judge_operation(trial->judge, writer->name)->slot != 0;
        if (find_proposer(trial) == sick) {
            tn__world_object(world, sick, "S4", "it has not kept up, and leads group %u again",
                             trial->group);
            return;
        }
    }
    if (!has_written) {
        tn__world_object(world, writer->process, "S4", "its values wait under a new leader");
    }
}

static void try_sound_leader(const struct trial *trial, uint32_t leader, struct writer *writer,
                             const char *fault)
{
    struct tn__world *world = trial->world;
    const struct tn_log_ballot ballot = tn__world_log_status(world, leader, trial->group).ballot;
    tn_time span = (writer->more_bytes != 0 ? TRANSFER_LEASES : 5) * writer->unit_ns;
    for (tn_time until = world->now + span; world->now < until;) {
        write_and_poll(trial, writer);
    }
    if (!tn_log_ballot_equal(tn__world_log_status(world, leader, trial->group).ballot, ballot)) {
        tn__world_object(world, leader, "S4", "it gives up group %u, because %s", trial->group,
                         fault);
    }
}

/* Returns the members that have given up the lead. Each measures its period on its own clock. */
static tn_member_set try_all_slow(const struct trial *trial, uint32_t leader, struct writer *writer)
{
    struct tn__world *world = trial->world;
    tn_time suspect_until[TN_WORLD_NODES_MAX] = {0};
    tn_member_set former = 0;
    uint32_t long_bytes = writer->more_bytes;
    tn_time led_at = tn__world_local(world, leader);
    for (tn_time until = world->now + ALL_SLOW_LEASES * writer->unit_ns; world->now < until;) {
        write_and_poll(trial, writer);
        uint32_t next = find_winner(trial);
        if (next == TN_WORLD_NONE) {
            continue;
        }
        if (next != leader &&
            !TN_ALLOWS(world, PREFERRED_LEADER,
                       is_preferred(trial, next, leader) && suspect_until[next] == 0)) {
            if (tn__world_local(world, leader) < suspect_until[leader] &&
                !TN_ALLOWS(world, FAULTY_RESIGNS, tn__world_stays_faulty(world, leader))) {
                tn__world_object(world, leader, "S4.once",
                                 "all are slow, and it gives up group %u twice", trial->group);
                break;
            }
            suspect_until[leader] =
                led_at + SUSPICION_LEASES_MIN * world->processes[leader].lease_ns;
            writer->more_bytes = long_bytes; /* each successor gets the same load */
        }
        former |= next != leader ? tn__member_bit(leader) : 0;
        leader = next;
        led_at = tn__world_local(world, leader);
    }
    return former;
}

/* The priority of a former leader counts again when its period of suspicion has ended. */
static void try_return(const struct trial *trial, uint32_t former, const struct writer *writer)
{
    struct tn__world *world = trial->world;
    tn_time until = world->now + (SUSPICION_LEASES_MAX + AFTERMATH_LEASES) * writer->unit_ns +
                    time_to_give_way(trial, writer);
    while (world->violations.count == 0 && tn__world_runs(world, former) &&
           (find_leader(trial) == TN_WORLD_NONE || !has_best_priority(trial, find_leader(trial)))) {
        if (world->now > until) {
            tn__world_object(world, former, "S4.returns",
                             "it is preferred and sound again, and does not lead group %u",
                             trial->group);
        }
        poll_once(trial);
    }
}

/* ---- A steady load beside slow members ------------------------------------------------------- */

static void see_success(void *context, const struct tn__sight *sight)
{
    struct writer *writer = context;
    if (sight->kind == TN_SIGHT_ENDED && sight->process == writer->process &&
        sight->outcome->error == TN_OK) {
        writer->served_at = sight->real;
    }
}

/* How often a link or disk has begun to work again since `since`. */
static uint32_t count_returns(const struct tn__flapping *flapping, tn_time since, tn_time now)
{
    if (flapping->down_ns == 0) {
        return 0;
    }
    tn_time period = flapping->down_ns + flapping->up_ns;
    return (uint32_t)((now - flapping->since + flapping->up_ns) / period -
                      (since - flapping->since + flapping->up_ns) / period);
}

/* How often a sound leader may have lost the lead since `since` (H3): once for each better
 * priority, and as often again after each return of a preferred member that flaps. */
static uint32_t count_hand_overs(const struct trial *trial, uint32_t leader, tn_time since)
{
    const struct tn__world *world = trial->world;
    uint32_t better = 0;
    uint32_t rounds = 1;
    for (uint32_t i = 0; i < world->nodes_count && !is_free(trial, leader); i++) {
        const struct tn__member_conditions *own = &world->conditions.of[i];
        if (!is_preferred(trial, i, leader)) {
            continue;
        }
        rounds += count_returns(&own->links, since, world->now) +
                  count_returns(&own->disk, since, world->now);
        better |= 1U << tn__spread_judge_rank(world, trial->group, leader, i);
    }
    return rounds * tn__members_in(better);
}

static void try_load(const struct trial *trial, struct writer *writer, tn_member_set imposed)
{
    struct tn__world *world = trial->world;
    tn_member_set sick = imposed | world->lasting;
    tn_time bound = time_to_give_way(trial, writer);
    tn_time since = world->now;
    tn_time until = since + LOAD_LEASES * writer->unit_ns;
    struct splits splits = {.refusals = count_refusals(world)};
    uint32_t leader = TN_WORLD_NONE; /* the last one that was seen */
    uint32_t allowed = 0;
    uint32_t deposed = 0;
    writer->served_at = world->now;
    world->counts.changes[TN_CHANGE_LOAD] += sick != 0;
    tn__world_observe(world, see_success, writer);
    while (world->now < until && world->violations.count == 0) {
        write_and_poll(trial, writer);
        note_splits(trial, &splits);
        uint32_t next = find_proposer(trial);
        if (next != TN_WORLD_NONE && leader != TN_WORLD_NONE && next != leader &&
            (sick >> leader & 1U) == 0) {
            allowed = (uint32_t)tn__larger(allowed, count_hand_overs(trial, leader, since));
            if (!TN_ALLOWS(world, PREFERRED_LEADER, ++deposed <= allowed)) {
                tn__world_object(world, leader, "S4.steady",
                                 "sound leaders have lost group %u %u times", trial->group,
                                 deposed);
            }
        }
        leader = next != TN_WORLD_NONE ? next : leader;
        if (is_overdue(trial, &splits, writer->served_at + writer->unit_ns + bound, bound)) {
            tn__world_object(world, writer->process, "S4.writes",
                             "a quick majority exists, and no write succeeds in group %u",
                             trial->group);
        }
    }
    tn__world_end_observing(world, writer);
}

/* The load begins at any sound member, whoever leads. */
static void try_load_beside_lasting(const struct trial *trial)
{
    struct tn__world *world = trial->world;
    uint32_t process = tn__world_someone(world, &world->random);
    if (process == TN_WORLD_NONE || tn__world_stays_faulty(world, process) ||
        !tn__world_serves(world, process, trial->group) ||
        tn__world_is_outside(world, process, trial->group) ||
        tn__world_decides_members(&world->options, trial->group)) {
        return;
    }
    struct writer writer = make_writer(trial, process);
    try_load(trial, &writer, 0);
}

/* ---- Imposed faults -------------------------------------------------------------------------- */

static enum tn__fault pick_sickness(const struct trial *trial)
{
    const enum tn__fault faults[] = {TN_FAULT_DISK_HANGS, TN_FAULT_LOSES_LONG, TN_FAULT_JAMMED};
    const enum tn__fault slow[] = {TN_FAULT_SLOW_WRITES, TN_FAULT_SLOW_UPLINK,
                                   TN_FAULT_SLOW_UPLINK};
    if (trial->times.tries_slow && tn__random_below(&trial->world->random, 4) != 0) {
        return slow[tn__random_below(&trial->world->random, 3)];
    }
    return faults[tn__random_below(&trial->world->random, 3)];
}

/* Could a majority commit without the leader? */
static bool has_spare_voter(const struct trial *trial, uint32_t leader)
{
    tn_member_set voters = tn__world_log_status(trial->world, leader, trial->group).voters;
    return tn__quorum_reached(voters & ~trial->world->lasting & ~tn__member_bit(leader), voters);
}

/* Make the process sick. A slow uplink or disk must hold up the writer for longer than the bound of
 * S4, or the leader need not give way. */
static void impose(const struct trial *trial, enum tn__fault fault, uint32_t process,
                   struct writer *writer)
{
    struct tn__member_conditions *own = &trial->world->conditions.of[process];
    tn__faults_impose(trial->faults, fault, process);
    if (fault == TN_FAULT_SLOW_UPLINK) {
        uint32_t followers =
            tn__members_in(tn__world_log_status(trial->world, process, trial->group).voters) - 1;
        own->uplink_rate = own->uplink_rate * trial->times.lease_ns / writer->unit_ns;
        /* No single value fills a quicker uplink. At the rate below, probes pass easily. */
        bool is_quicker = own->uplink_rate * writer->unit_ns / TN_SECOND / 2 > SLOW_LINK_BYTES;
        if (tn__random_below(&trial->world->random, 2) == 0 || is_quicker) {
            own->uplink_rate = followers * (SLOW_LINK_BYTES / 2) * TN_SECOND / writer->unit_ns;
        }
        writer->more_bytes = (uint32_t)(TRANSFER_LEASES * own->uplink_rate * writer->unit_ns /
                                        TN_SECOND / followers);
    } else if (fault == TN_FAULT_SLOW_WRITES) {
        own->write_ns = tn__larger(own->write_ns, 3 * writer->unit_ns);
    }
}

/* Keep the slow uplink of a suspect leader full, for as long as its period may last. */
static void outlast_suspicion(const struct trial *trial, uint32_t leader, struct writer *writer)
{
    struct tn__world *world = trial->world;
    uint32_t long_bytes = writer->more_bytes;
    tn_time due = world->now + time_to_give_way(trial, writer);
    tn_time until = world->now + SUSPICION_LEASES_MAX * writer->unit_ns;
    tn_time long_at = world->now;
    while (find_proposer(trial) == leader &&
           (world->now <= due || TN_ALLOWS(world, SLOW_AGAIN, world->now < until))) {
        if (world->now >= long_at) {
            writer->more_bytes = long_bytes;
            long_at += TRANSFER_LEASES * writer->unit_ns;
        }
        write_and_poll(trial, writer);
    }
}

/* After all members were slow, each one may be suspect. A leader that commits nothing must go. */
static void try_among_suspects(const struct trial *trial, tn_member_set former, tn_time unit_ns)
{
    tn__world_run(trial->world, trial->world->now + 2ULL * AFTERMATH_LEASES * unit_ns);
    uint32_t leader = find_proposer(trial);
    tn_member_set full = leader != TN_WORLD_NONE ? find_sound_voters(trial, leader) : 0;
    if (can_be_replaced(trial, leader, full) && has_spare_voter(trial, leader)) {
        struct writer writer =
            make_writer(trial, (uint32_t)__builtin_ctz(full & ~tn__member_bit(leader)));
        enum tn__fault fault = pick_sickness(trial);
        impose(trial, fault, leader, &writer);
        if (fault == TN_FAULT_SLOW_UPLINK && (former >> leader & 1U) != 0) {
            outlast_suspicion(trial, leader, &writer);
        }
        try_sick_leader(trial, fault, leader, &writer);
        tn__faults_lift(trial->faults, fault, leader);
    }
}

/* The leader, a follower, or all sound `voters` need L to parse a burst of large requests. A turn
 * of the leader may pass a value of each member on to all others, and a renewal waits for several
 * turns. So a larger cluster needs quicker processors. */
static void try_busy(const struct trial *trial, uint32_t leader, tn_member_set voters,
                     struct writer *writer)
{
    const tn_member_set sets[] = {tn__member_bit(leader), tn__member_bit(writer->process), voters};
    uint32_t count = 12 * trial->world->nodes_count;
    const struct tn__processors_options options = {
        .members = sets[tn__random_below(&trial->world->random, 3)],
        .group = trial->group,
        .requests_count = count,
        .request_ns = tn__smaller(writer->unit_ns, trial->times.lease_ns) / count,
        .judge = trial->judge};
    struct tn__processors *processors = tn__processors_begin(trial->faults, &options);
    try_sound_leader(trial, leader, writer, "processor time is short");
    tn__processors_end(processors);
}

static void try_sickness(const struct trial *trial)
{
    struct tn__world *world = trial->world;
    uint32_t leader = find_proposer(trial);
    bool takes_calls = trial->group < world->options.groups_count - world->options.changes;
    tn_member_set full = leader != TN_WORLD_NONE ? find_sound_voters(trial, leader) : 0;
    if (!can_be_replaced(trial, leader, full) || !takes_calls) {
        return;
    }
    struct writer writer =
        make_writer(trial, (uint32_t)__builtin_ctz(full & ~tn__member_bit(leader)));
    if (trial->times.tries_slow && has_best_priority(trial, leader) &&
        tn__random_below(&world->random, 4) == 0) {
        try_busy(trial, leader, full, &writer);
        return;
    }
    enum tn__fault fault = pick_sickness(trial);
    uint64_t kind = has_best_priority(trial, leader) ? tn__random_below(&world->random, 3) : 0;
    if (trial->times.tries_slow && tn__random_below(&world->random, 2) == 0) {
        kind = 0; /* few slow worlds have a voter to spare */
    }
    if (kind == 0 && has_spare_voter(trial, leader)) {
        impose(trial, fault, leader, &writer);
        world->counts.changes[TN_CHANGE_SLOW_LEADER] += fault == TN_FAULT_SLOW_UPLINK;
        try_sick_leader(trial, fault, leader, &writer);
        if (trial->times.tries_slow) {
            try_load(trial, &writer, tn__member_bit(leader));
        }
        tn__faults_lift(trial->faults, fault, leader);
        if (world->lasting == 0 && !is_free(trial, leader) && has_best_priority(trial, leader)) {
            try_return(trial, leader, &writer);
        }
    } else if (kind == 1 && has_spare_voter(trial, leader)) {
        impose(trial, fault, writer.process, &writer);
        try_sound_leader(trial, leader, &writer, "one follower is sick");
        tn__faults_lift(trial->faults, fault, writer.process);
    } else if (kind == 2 && fault == TN_FAULT_SLOW_UPLINK) {
        uint64_t rate = world->conditions.link_rate;
        world->conditions.link_rate = SLOW_LINK_BYTES * TN_SECOND / writer.unit_ns;
        writer.more_bytes = 3 * SLOW_LINK_BYTES;
        tn_member_set former = try_all_slow(trial, leader, &writer);
        world->conditions.link_rate = rate;
        try_among_suspects(trial, former, writer.unit_ns);
    } else if (kind == 2) {
        tn__faults_slow_disks(trial->faults, 3 * writer.unit_ns);
        try_all_slow(trial, leader, &writer);
        tn__faults_slow_disks(trial->faults, 0);
    }
}

/* A restart wait (A4) is a second fault, so the trial begins one renewal after it. */
static void await_acceptors(struct tn__world *world, tn_time lease_ns)
{
    tn_time until = world->now;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (!tn__world_runs(world, i)) {
            continue;
        }
        struct tn_lease_status lease;
        tn_lease_status(world->processes[i].lease, 0, &lease);
        if (lease.restart_wait_end + lease_ns > tn__world_local(world, i)) {
            until = tn__larger(until, tn__world_real(world, i, lease.restart_wait_end) + lease_ns);
        }
    }
    tn__world_run(world, until);
}

/* The trial must not take the effects of earlier faults for those of its own. */
static void await_aftermath(const struct trial *trial, tn_time healed_at)
{
    tn_time unit_ns = trial->times.lease_ns;
    for (uint32_t i = 0; i < trial->world->nodes_count; i++) {
        unit_ns = is_free(trial, i) ? tn__larger(unit_ns, trial->times.timeout_ns) : unit_ns;
    }
    tn_time until = healed_at + AFTERMATH_LEASES * unit_ns;
    if (TN_ALLOWS(trial->world, AFTERMATH, until > trial->world->now)) {
        tn__world_run(trial->world, until);
    }
}

void tn__lead_judge_try(struct tn__world *world, struct tn__log_judge *judge,
                        struct tn__faults *faults, const struct tn__lead_times *times,
                        tn_time healed_at)
{
    const struct trial trial = {
        .world = world,
        .judge = judge,
        .faults = faults,
        .group = (uint32_t)tn__random_below(&world->random, world->options.groups_count),
        .times = *times};
    await_aftermath(&trial, healed_at);
    await_acceptors(world, times->lease_ns);
    if (times->tries_slow && (world->lasting != 0 || tn__random_below(&world->random, 4) == 0)) {
        try_load_beside_lasting(&trial);
    }
    if (world->violations.count != 0) {
        return;
    }
    if (tn__random_below(&world->random, times->tries_slow ? 4 : 2) == 0) {
        try_stuck(&trial);
    } else {
        try_sickness(&trial);
    }
}
