/* Faults that last to the end of a run. A member stays dead or cut off, or lacks the link to one
 * peer. Or its links lose long frames, jam one channel, are slow or flap. Or its disk hangs, is
 * full, is slow or flaps. Neither the healing nor a restart ends such a fault. Only a new machine
 * in the member's place does.
 *
 * A fault may begin at any moment, also during a change of members, if the voters keep a sound
 * majority at that moment. A group on some members may lose its majority.
 *
 * The faults act through `ailing` and the world's conditions: faults_process.c starts no dead
 * process, faults_disk.c delays or refuses writes, and faults_network.c delays or drops frames. */
#include "common/base/assert.h"
#include "paxos/lease/quorum.h"
#include "sim/faults/faults_internal.h"

static const enum tn__fault lasting_faults[] = {
    TN_FAULT_DEAD,       TN_FAULT_CUT_OFF,     TN_FAULT_DISK_HANGS,  TN_FAULT_STAYS_FULL,
    TN_FAULT_LOSES_LONG, TN_FAULT_JAMMED,      TN_FAULT_SLOW_UPLINK, TN_FAULT_LINKS_FLAP,
    TN_FAULT_NO_LINK,    TN_FAULT_SLOW_WRITES, TN_FAULT_DISK_FLAPS};
#define LASTING_COUNT (sizeof(lasting_faults) / sizeof(lasting_faults[0]))

/* ---- Which member may fail ------------------------------------------------------------------- */

/* The members that may never vote again, or only after a majority has repaired them. */
static tn_member_set find_unsound(struct tn__faults *faults)
{
    tn_maybe(tn__faults_all_sound(faults));
    tn_member_set unsound = tn__faults_lasting(faults) | faults->hurt | faults->deleters;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        unsound |= tn__world_is_member(faults->world, i) ? 0 : tn__member_bit(i);
    }
    return unsound;
}

static bool has_sound_majority(tn_member_set voters, tn_member_set unsound)
{
    return 2 * tn__members_in(voters & ~unsound) > tn__members_in(voters);
}

static bool may_fail(struct tn__faults *faults, uint32_t process)
{
    tn_member_set before = find_unsound(faults);
    tn_member_set unsound = before | tn__member_bit(process);
    if (unsound == before || faults->mistaken != TN_WORLD_NONE) {
        return false;
    }
    if (faults->shape->changes != 0) {
        return tn__operator_may_lose(faults, process);
    }
    const struct tn__voters_log *log = &faults->voters;
    return has_sound_majority(log->records[log->count - 1].voters, unsound) &&
           (log->proposal.configuration == 0 ||
            has_sound_majority(log->proposal.voters, unsound)) &&
           (faults->shape->groups_count == 0 ||
            has_sound_majority(faults->shape->log.voters, unsound));
}

/* ---- Beginning and end ----------------------------------------------------------------------- */

/* The direction in which one of TN_LINK_FAULTS would hit the process, and the jammed channel. */
static void pick_links(struct tn__faults *faults, uint32_t process, bool may_jam_control)
{
    tn_member_set bit = tn__member_bit(process);
    uint64_t direction = tn__faults_below(faults, 3);
    bool jams_control = may_jam_control && tn__faults_below(faults, 3) == 0;
    faults->spares_sent = (faults->spares_sent & ~bit) | (direction == 1 ? bit : 0);
    faults->spares_received = (faults->spares_received & ~bit) | (direction == 2 ? bit : 0);
    faults->jams_control = (faults->jams_control & ~bit) | (jams_control ? bit : 0);
}

static void afflict(struct tn__faults *faults, enum tn__fault fault, uint32_t process)
{
    if ((tn__fault_bit(fault) & (TN_LINK_FAULTS | TN_SLOW_LINK_FAULTS)) != 0) {
        faults->world->bad_links |= tn__member_bit(process);
    }
    faults->ailing[fault] |= tn__member_bit(process);
    tn__faults_set_condition(faults, fault, process);
    tn__faults_show_condition(faults, fault, process);
}

static void begin_fault(struct tn__faults *faults, enum tn__fault fault, uint32_t process)
{
    faults->world->lasting |= tn__member_bit(process);
    afflict(faults, fault, process);
    faults->hits[fault]++;
    pick_links(faults, process, true);
    if (fault == TN_FAULT_DEAD) {
        tn__world_crash(faults->world, process, tn__faults_crash_kind(faults), 0);
    }
    tn__faults_watch_connections(faults);
}

void tn__faults_impose(struct tn__faults *faults, enum tn__fault fault, uint32_t process)
{
    tn_assert(faults->is_calm && !tn__world_stays_faulty(faults->world, process));
    afflict(faults, fault, process);
    pick_links(faults, process, false);
    if (fault == TN_FAULT_DEAD) {
        tn__world_crash(faults->world, process, tn__faults_crash_kind(faults), 0);
        tn__faults_watch_connections(faults);
    } else if (fault == TN_FAULT_CUT_OFF) {
        faults->world->bad_links |= tn__member_bit(process);
        tn__faults_watch_connections(faults);
    }
}

void tn__faults_lift(struct tn__faults *faults, enum tn__fault fault, uint32_t process)
{
    struct tn__world *world = faults->world;
    world->bad_links &= ~tn__member_bit(process);
    faults->ailing[fault] &= ~tn__member_bit(process);
    tn__faults_clear_conditions(faults, process);
    tn__world_show_fault(world, process, "ends");
    if (fault == TN_FAULT_DEAD) {
        tn__faults_start(faults, process);
        if (faults->shape->changes == 0 && (faults->options.faults & TN_MEMBER_FAULTS) != 0) {
            tn__faults_wake(faults, 1, tn__faults_voters_wake,
                            0); /* it executes the records again */
        }
    }
    for (uint32_t job = TN_JOB_WRITE; job < TN_JOBS_END && tn__world_runs(world, process); job++) {
        if (job != TN_JOB_SERVE && world->processes[process].jobs[job].at == TN_TIME_NEVER) {
            tn__world_do(world, process, job, &(struct tn__sim_disk_plan){0});
        }
    }
}

void tn__faults_slow_disks(struct tn__faults *faults, tn_time extra_ns)
{
    faults->slow_write_ns = extra_ns;
}

/* The link between two members ends, if the voters could do without either of them. Both count as
 * faulty, because only one of them can work with a leader that is the other. */
static void try_missing_link(struct tn__faults *faults, uint32_t process)
{
    struct tn__member_conditions *of = faults->world->conditions.of;
    uint32_t other = (process + 1 + (uint32_t)tn__faults_below(faults, faults->nodes_count - 1)) %
                     faults->nodes_count;
    if (faults->ailing[TN_FAULT_NO_LINK] == 0 && other != process && may_fail(faults, other)) {
        of[process].missing = tn__member_bit(other);
        of[other].missing = tn__member_bit(process);
        begin_fault(faults, TN_FAULT_NO_LINK, process);
        begin_fault(faults, TN_FAULT_NO_LINK, other);
    }
}

static void try_fault(struct tn__faults *faults)
{
    uint32_t process = (uint32_t)tn__faults_below(faults, faults->nodes_count);
    uint64_t first = tn__faults_below(faults, LASTING_COUNT);
    for (uint64_t i = first; i < first + LASTING_COUNT; i++) {
        enum tn__fault fault = lasting_faults[i % LASTING_COUNT];
        if (tn__faults_has(faults, fault) && may_fail(faults, process)) {
            if (fault == TN_FAULT_NO_LINK) {
                try_missing_link(faults, process);
            } else {
                begin_fault(faults, fault, process);
            }
            return;
        }
    }
}

static void wake_lasting(void *context, uint64_t unused)
{
    struct tn__faults *faults = context;
    if (!faults->is_calm) {
        try_fault(faults);
        tn__faults_wake(faults, tn__faults_span(faults, 4 * faults->options.episode_ns),
                        wake_lasting, unused);
    }
}

void tn__faults_lasting_begin(struct tn__faults *faults)
{
    if ((faults->options.faults & TN_LASTING_FAULTS) != 0) {
        tn__faults_wake(faults, tn__faults_span(faults, 4 * faults->options.episode_ns),
                        wake_lasting, 0);
    }
}

void tn__faults_lasting_heal(struct tn__faults *faults)
{
    if ((faults->options.faults & TN_LASTING_FAULTS) != 0 && tn__faults_lasting(faults) == 0) {
        try_fault(faults);
    }
    for (uint32_t fault = 0; fault < TN_FAULTS_COUNT; fault++) {
        if ((tn__fault_bit((enum tn__fault)fault) & TN_LASTING_FAULTS) == 0) {
            faults->ailing[fault] = 0;
        }
    }
}

static void end_fault(struct tn__faults *faults, uint32_t process)
{
    if (tn__world_stays_faulty(faults->world, process)) {
        tn__world_show_fault(faults->world, process, "ends");
    }
    tn__faults_clear_conditions(faults, process);
    faults->world->lasting &= ~tn__member_bit(process);
    faults->world->bad_links &= ~tn__member_bit(process);
    for (uint32_t i = 0; i < LASTING_COUNT; i++) {
        faults->ailing[lasting_faults[i]] &= ~tn__member_bit(process);
    }
}

void tn__faults_lasting_end(struct tn__faults *faults, uint32_t process)
{
    tn_member_set other_end = faults->world->conditions.of[process].missing;
    end_fault(faults, process);
    if (other_end != 0) {
        end_fault(faults, (uint32_t)__builtin_ctz(other_end));
    }
}
