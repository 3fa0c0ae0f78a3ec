/* See spread_judge.h. */
#include "sim/judges/spread_judge.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/numbers.h"
#include "paxos/lease/lease_machine.h"
#include "paxos/lease/quorum.h"

#define POLL_NS (50 * TN_MILLISECOND)

/* What the judge knows of one process in one group. */
struct progress {
    uint64_t executed;   /* the most in any run of the process: a reply may outlive its sender */
    uint64_t token;      /* the tenure to which the rest belongs */
    uint64_t samples[3]; /* its executed slot since its leader record, L apart, newest first */
    tn_time sampled_at;
    bool is_leaving; /* it keeps the lease only to its end */
};

struct tn__spread_judge {
    struct tn__world *world;
    struct progress progress[TN_WORLD_NODES_MAX][TN_WORLD_GROUPS_MAX];
    uint32_t yields[TN_WORLD_GROUPS_MAX]; /* by any leader */
    /* V4: the processes that have lost a promise, and so never vote again. */
    tn_member_set disabled[TN_WORLD_GROUPS_MAX];
    tn_time started_at; /* the last start of a process */
};

/* ---- The preference -------------------------------------------------------------------------- */

static tn_member_set find_full_voters(const struct tn__world *world, uint32_t group,
                                      uint32_t leader)
{
    return tn__world_log_status(world, leader, group).voters &
           ~tn__world_roster(world, leader)->witnesses;
}

static uint32_t find_first_by_name(const struct tn__roster *roster, tn_member_set members)
{
    uint32_t first = (uint32_t)__builtin_ctz(members);
    for (; members != 0; members &= members - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(members);
        int order = strcmp(roster->names[i], roster->names[first]);
        first = order < 0 || (order == 0 && roster->ids[i] < roster->ids[first]) ? i : first;
    }
    return first;
}

static uint32_t find_preferred(const struct tn__world *world, uint32_t group, uint32_t leader)
{
    const struct tn__roster *roster = tn__world_roster(world, leader);
    tn_member_set left = find_full_voters(world, group, leader);
    if (left == 0 || !tn__world_spreads(&world->options, leader, group)) {
        return TN_WORLD_NONE;
    }
    for (uint32_t skipped = group % tn__members_in(left); skipped > 0; skipped--) {
        left &= ~tn__member_bit(find_first_by_name(roster, left));
    }
    return find_first_by_name(roster, left);
}

uint32_t tn__spread_judge_rank(const struct tn__world *world, uint32_t group, uint32_t leader,
                               uint32_t process)
{
    return 2U * world->processes[process].groups[group].priority +
           (process != find_preferred(world, group, leader));
}

/* ---- spread.move ----------------------------------------------------------------------------- */

/* The successor that the process has chosen, while it keeps the lease to its end; 0: none. */
static tn_node_id find_successor(const struct tn__world_process *process, uint32_t key)
{
    char name[TN_NAME_BYTES_MAX];
    uint32_t length = tn__group_lease_name(key, name);
    const struct tn__lease_table *table = tn__lease_table_at(process->lease, 0);
    uint32_t slot = tn__lease_table_find(table, tn__lease_table_key(table, name, length));
    const struct tn__lease_contender *contender =
        slot == TN__SLOT_NONE ? NULL
                              : tn__lease_table_contender(table, tn__lease_table_name(table, slot));
    return contender != NULL && contender->place == TN__CONTENDER_LEAVING ? contender->successor
                                                                          : 0;
}

static void judge_yield(struct tn__spread_judge *judge, uint32_t leader, uint32_t group,
                        tn_node_id successor)
{
    struct tn__world *world = judge->world;
    uint32_t next = (uint32_t)tn__roster_find(tn__world_roster(world, leader), successor);
    tn_assert(next < world->nodes_count);
    uint64_t needed = judge->progress[leader][group].samples[2];
    uint64_t executed = judge->progress[next][group].executed;
    if (needed == 0 || executed < needed) {
        tn__world_object(world, leader, "spread.move",
                         "it yields group %u to process %u, which has executed slot %" PRIu64
                         " of %" PRIu64,
                         group, next, executed, needed);
    }
    /* The options of an opening vary, and the request may be from an earlier one. */
    if (world->options.varies == 0 && tn__spread_judge_rank(world, group, leader, next) >=
                                          tn__spread_judge_rank(world, group, leader, leader)) {
        tn__world_object(world, leader, "spread.move",
                         "it yields group %u to process %u, which is not preferred", group, next);
    }
}

static void sample(struct progress *progress, uint64_t executed, tn_time now, tn_time lease_ns)
{
    bool is_first = progress->samples[0] == 0;
    if (is_first || now - progress->sampled_at >= lease_ns) {
        progress->samples[2] = is_first ? executed : progress->samples[1];
        progress->samples[1] = is_first ? executed : progress->samples[0];
        progress->samples[0] = executed;
        progress->sampled_at = now;
    }
}

static void follow_group(struct tn__spread_judge *judge, const struct tn__sight *sight,
                         uint32_t index)
{
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    const struct tn__world_group *group = &process->groups[index];
    struct progress *progress = &judge->progress[sight->process][index];
    uint64_t executed = tn__executor_executed(group->executor);
    if (progress->token != group->token) {
        *progress = (struct progress){.executed = progress->executed, .token = group->token};
    }
    progress->executed = tn__larger(progress->executed, executed);
    if (group->token == 0) {
        return;
    }
    if (tn__executor_version(group->executor, group->token) != 0) {
        sample(progress, executed, sight->local, process->replica->lease_ns[0]);
    }
    /* Every other hand-over begins with a request of the member itself. */
    tn_node_id successor = find_successor(process, group->key);
    if (successor != 0 && !progress->is_leaving && sight->word == TN_EVENT_FRAME) {
        judge->yields[index]++;
        if (tn__world_spreads(&judge->world->options, sight->process, index)) {
            judge_yield(judge, sight->process, index, successor);
        }
    }
    progress->is_leaving = successor != 0;
}

static void see(void *context, const struct tn__sight *sight)
{
    struct tn__spread_judge *judge = context;
    const struct tn__world *world = judge->world;
    if (sight->kind == TN_SIGHT_ADMITTED) {
        memset(judge->progress[sight->process], 0, sizeof(judge->progress[0]));
    } else if (sight->kind == TN_SIGHT_STARTED) {
        judge->started_at = sight->real;
    } else if (sight->kind == TN_SIGHT_RECOVERED) {
        judge->disabled[sight->group] &= ~(1U << sight->process);
        judge->disabled[sight->group] |= sight->recovered->damaged == 2 ? 1U << sight->process : 0;
    }
    for (uint32_t g = 0; g < world->options.groups_count && sight->kind == TN_SIGHT_TURN_ENDED;
         g++) {
        if (world->processes[sight->process].groups[g].log != NULL) {
            follow_group(judge, sight, g);
        }
    }
}

struct tn__spread_judge *tn__spread_judge_new(struct tn__world *world)
{
    struct tn__spread_judge *judge = calloc(1, sizeof(*judge));
    tn_assert(judge != NULL);
    judge->world = world;
    if (world->options.spreads != 0) {
        tn__world_observe(world, see, judge);
    }
    return judge;
}

/* ---- spread.goal, spread.stay ---------------------------------------------------------------- */

static bool is_voter_of_leased(const struct tn__world *world, uint32_t process, uint32_t group)
{
    return tn__world_serves(world, process, group) &&
           !tn__world_is_outside(world, process, group) &&
           tn__world_log_status(world, process, group).mode == TN_LOG_MODE_LEASED &&
           (find_full_voters(world, group, process) >> process & 1U) != 0;
}

static bool favours_other(const struct tn__spread_judge *judge, uint32_t group, uint32_t leader)
{
    const struct tn__world *world = judge->world;
    tn_member_set left = find_full_voters(world, group, leader) & ~judge->disabled[group];
    bool favours = false;
    for (; left != 0; left &= left - 1) {
        favours |= tn__spread_judge_rank(world, group, leader, (uint32_t)__builtin_ctz(left)) <
                   tn__spread_judge_rank(world, group, leader, leader);
    }
    return favours;
}

/* The version of a leader that favours no other voter; 0: there is none. */
static uint64_t find_final_version(const struct tn__spread_judge *judge, uint32_t group)
{
    const struct tn__world *world = judge->world;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (is_voter_of_leased(world, i, group) && tn__world_leads(world, i, group) != 0 &&
            !favours_other(judge, group, i)) {
            return tn__world_leads(world, i, group);
        }
    }
    return 0;
}

static bool needs_leader(const struct tn__world *world, uint32_t group)
{
    bool needs = false;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        needs |=
            tn__world_spreads(&world->options, i, group) && is_voter_of_leased(world, i, group);
    }
    return needs;
}

/* Returns the version of the group's final leader; 0: it needs none, or a rule is broken. */
static uint64_t await_final_leader(const struct tn__spread_judge *judge, uint32_t group,
                                   tn_time until)
{
    struct tn__world *world = judge->world;
    while (world->violations.count == 0 && needs_leader(world, group) &&
           find_final_version(judge, group) == 0) {
        if (world->now > until) {
            tn__world_object(world, TN_WORLD_NONE, "spread.goal",
                             "group %u has not got its preferred leader", group);
        }
        tn__world_run(world, world->now + POLL_NS);
    }
    return needs_leader(world, group) ? find_final_version(judge, group) : 0;
}

/* H3: each earlier yield may have failed, as when its successor stopped at that moment. */
static uint32_t count_intervals(uint32_t yields)
{
    const uint32_t intervals[] = {1, 3, 6, 12};
    return intervals[tn__smaller(yields, 3)];
}

void tn__spread_judge_try(struct tn__spread_judge *judge, tn_time interval_ns, tn_time move_ns,
                          tn_time suspicion_ns)
{
    struct tn__world *world = judge->world;
    uint64_t versions[TN_WORLD_GROUPS_MAX] = {0};
    if (judge->started_at != 0) { /* a majority in its restart waits renews no lease (A4) */
        tn__world_run(world, tn__larger(world->now, judge->started_at + move_ns));
    }
    tn_time since = world->now;
    bool has_leaders = false;
    for (uint32_t g = 0; g < world->options.groups_count; g++) {
        tn_time wait_ns = suspicion_ns + count_intervals(judge->yields[g]) * interval_ns;
        versions[g] = await_final_leader(judge, g, since + wait_ns + move_ns);
        has_leaders |= versions[g] != 0;
    }
    if (has_leaders) {
        tn__world_run(world, world->now + interval_ns + move_ns);
    }
    for (uint32_t g = 0; g < world->options.groups_count && world->violations.count == 0; g++) {
        if (versions[g] != 0 && find_final_version(judge, g) != versions[g]) {
            tn__world_object(world, TN_WORLD_NONE, "spread.stay",
                             "group %u has lost its preferred leader of version %" PRIu64, g,
                             versions[g]);
        }
    }
}
