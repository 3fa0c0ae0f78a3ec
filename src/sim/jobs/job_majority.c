/* Since when has a majority been steady? For job.keeps: see jobs.h.
 *
 * A member is steady while it runs, votes under one version of the voters, and gets its timers and
 * a needed ceiling in time. Its run must have had no copy.
 * A link is steady while it is connected and not cut, and delivers each frame of the control
 * channel in time. "In time" is half of the longest round trip that the promise allows.
 * A majority is steady if its members and all links between them are, and one is no witness.
 *
 * This file only observes the world. It uses no answer of a member and no state of a client. */
#include "sim/jobs/jobs_internal.h"

tn_time tn__jobs_lease_time(const struct tn__world *world)
{
    tn_time lease_ns = world->options.lease.tables[0].proposer_ns;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (tn__world_is_up(world, i)) {
            lease_ns = tn__smaller(lease_ns, world->processes[i].lease_ns);
        }
    }
    return lease_ns;
}

static void rate(struct tn__jobs *jobs, uint32_t from, uint32_t to, bool is_steady)
{
    tn_time *since = &jobs->steadiness.since[from][to];
    *since = is_steady ? tn__smaller(*since, jobs->world->now) : TN_TIME_NEVER;
}

static uint64_t bit_of_start(const struct tn__world_process *process)
{
    return 1ULL << (process->restart_word >> 32) % 64;
}

static void rate_member(struct tn__jobs *jobs, uint32_t index, tn_time delay_ns)
{
    const struct tn__world *world = jobs->world;
    const struct tn__world_process *process = &world->processes[index];
    if (!tn__world_runs(world, index) || process->lease == NULL ||
        (jobs->steadiness.copied_starts[index] & bit_of_start(process)) != 0) {
        rate(jobs, index, index, false);
        return;
    }
    tn_time now = tn__world_local(world, index);
    struct tn_lease_status status;
    tn_lease_status(process->lease, now, &status);
    bool votes = (status.voters >> index & 1U) != 0 && status.restart_wait_end <= now &&
                 status.configuration == status.newest;
    /* F1, F4: after another member's restart, ballots may need a higher ceiling. */
    bool waits_for_disk =
        status.counter >= status.ceiling &&
        (status.ceiling_failed != 0 || process->jobs[TN_JOB_RECORD].at > world->now + delay_ns);
    rate(jobs, index, index,
         votes && !waits_for_disk && status.voters == jobs->steadiness.voters[index] &&
             now <= tn__time_after(process->timer_due, delay_ns));
    jobs->steadiness.voters[index] = status.voters;
}

static void rate_all(struct tn__jobs *jobs)
{
    const struct tn__world *world = jobs->world;
    struct tn__job_steadiness *state = &jobs->steadiness;
    state->delay_ns = tn__jobs_lease_time(world) / TN_JOBS_ROUND_TRIPS_MIN / 2;
    state->rated_at = world->now;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        rate_member(jobs, i, state->delay_ns);
        for (uint32_t peer = 0; peer < world->nodes_count; peer++) {
            if (peer != i) {
                rate(jobs, i, peer,
                     tn__world_is_connected(world, i, peer) &&
                         !world->hooks.are_parted(world->hooks.context, i, peer));
            }
        }
    }
}

/* A client complains below half of the lease time. A tenth more allows for the clocks. */
void tn__jobs_rate_owners(struct tn__jobs *jobs)
{
    const struct tn__world *world = jobs->world;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        struct tn_lease_view view;
        if (tn__world_runs(world, i) && tn__world_view(world, i, 0, TN_JOBS_LOCK, 1, &view) &&
            view.owned != 0 &&
            view.remaining < world->options.lease.tables[0].proposer_ns / 5 * 3) {
            jobs->steadiness.unconfirmed_at = world->now;
        }
    }
}

/* A lost or refused frame is never delivered, so it becomes overdue, too. */
static void rate_overdue_frames(struct tn__jobs *jobs)
{
    const struct tn__world *world = jobs->world;
    struct tn__job_steadiness *state = &jobs->steadiness;
    for (; state->oldest < state->next; state->oldest++) {
        struct tn__job_frame *frame = &state->frames[state->oldest % TN_WORLD_FRAMES_MAX];
        if (frame->due >= world->now && world->frames_sent - state->oldest < TN_WORLD_FRAMES_MAX) {
            return;
        }
        if (frame->due != 0) {
            rate(jobs, frame->from, frame->to, false);
            frame->due = 0;
        }
    }
}

void tn__jobs_see(void *context, const struct tn__sight *sight)
{
    struct tn__jobs *jobs = context;
    struct tn__job_steadiness *state = &jobs->steadiness;
    const struct tn__world_frame *frame = sight->frame;
    rate_overdue_frames(jobs);
    if (sight->kind == TN_SIGHT_FRAME && !frame->is_bulk) {
        state->frames[frame->serial % TN_WORLD_FRAMES_MAX] =
            (struct tn__job_frame){sight->real + state->delay_ns, frame->from, frame->to};
        state->next = frame->serial + 1;
    } else if (sight->kind == TN_SIGHT_DELIVERED && frame->serial >= state->oldest) {
        state->frames[frame->serial % TN_WORLD_FRAMES_MAX].due = 0;
    } else if (sight->kind == TN_SIGHT_STARTED && sight->process == jobs->world->nodes_count) {
        const struct tn__world_process *copy = &jobs->world->processes[sight->process];
        state->copied_starts[copy->member] |= bit_of_start(copy);
    } else if (sight->kind == TN_SIGHT_CRASHED || sight->kind == TN_SIGHT_PAUSED) {
        rate(jobs, sight->process, sight->process, false);
    } else if (sight->kind == TN_SIGHT_TURN_ENDED &&
               sight->real >= state->rated_at + state->delay_ns) {
        rate_all(jobs);
    }
}

static bool is_steady_majority(const struct tn__jobs *jobs, tn_member_set set, tn_time since)
{
    const struct tn__job_steadiness *state = &jobs->steadiness;
    tn_member_set voters = state->voters[__builtin_ctz(set)];
    bool is_steady = 2 * __builtin_popcount(set) > __builtin_popcount(voters);
    bool serves = false;
    for (tn_member_set rest = set; is_steady && rest != 0; rest &= rest - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(rest);
        serves |= tn__world_is_full(jobs->world, i);
        is_steady = state->voters[i] == voters;
        for (tn_member_set peers = set; peers != 0; peers &= peers - 1) {
            is_steady &= state->since[i][__builtin_ctz(peers)] <= since;
        }
    }
    return is_steady && serves;
}

tn_member_set tn__jobs_steady_majority(struct tn__jobs *jobs, tn_time since)
{
    rate_overdue_frames(jobs);
    rate_all(jobs);
    tn_member_set set = (1U << jobs->world->nodes_count) - 1;
    while (set != 0 && !is_steady_majority(jobs, set, since)) {
        set--;
    }
    return set;
}
