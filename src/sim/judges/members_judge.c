/* See members_judge.h. A set of members is a bit mask: bit 0 stands for member id 1. */
#include "sim/judges/members_judge.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "sim/judges/log_judge_internal.h"

/* For each member id, how many orders of one kind are pending, have succeeded or have an unknown
 * outcome. */
struct judged_requests {
    uint32_t counts[TN_TRUTH_IDS_MAX + 1];
};

struct tn__members_judge {
    struct tn__world *world;
    const struct tn__log_judge *logs;
    const struct tn__members_truth *truth;
    struct tn__roster roster; /* the newest member list that any process has learned */
    struct judged_requests removals;
    struct judged_requests promotions;
    uint32_t learners; /* the members that were added as learners */
    /* The id of the cluster's only member. The id is kept while the cluster has two members, and
     * reset to 0 when it has more. If the cluster shrinks to one member with a different id, the
     * checker counts that as a move to another machine. */
    tn_node_id sole;
};

static void count_if(struct tn__members_judge *judge, enum tn__change change, bool has_happened)
{
    judge->world->counts.changes[change] += has_happened;
}

/* ---- Answers --------------------------------------------------------------------------------- */

/* The members that vote on any of the slots `first` to `last` in the replicated log `group`. */
static uint32_t voters_of(const struct tn__judged_group *group, uint64_t first, uint64_t last)
{
    uint32_t voters = 0;
    for (uint32_t i = 0; i < group->configurations_count; i++) {
        bool is_over =
            i + 1 < group->configurations_count && group->configurations[i + 1].from <= first;
        bool is_founded = group->configurations[i].version != 0 || group->placed_in == 0;
        bool applies = is_founded && !is_over && group->configurations[i].from <= last;
        voters |= applies ? group->configurations[i].voters : 0;
    }
    return voters;
}

/* May the promoted member or a coordinator have taken the group for lost? */
static bool may_be_lost(const struct tn__members_judge *judge, uint32_t group)
{
    uint32_t problems = TN_TRUTH_MISSING;
    bool may = false;
    for (uint32_t i = 0; i < judge->world->nodes_count && !may; i++) {
        may = !tn__truth_survives(judge->truth, group,
                                  tn__truth_impaired(judge->truth, i, group, problems));
    }
    return may && !tn__world_decides_members(&judge->world->options, group);
}

/* G8: a group with named founders has no voters until the cluster log has founded it. */
static bool awaits_founding(const struct tn__members_judge *judge, uint32_t group)
{
    const struct tn__judged_group *judged = &judge->logs->groups[group];
    return judge->world->options.founders[group][0] != '\0' && judged->founded_by == 0 &&
           judged->slots_count == 0;
}

static void judge_success(struct tn__members_judge *judge, const struct tn__sight *sight)
{
    tn_node_id id = sight->order->member;
    for (uint32_t g = 0; g < judge->world->options.groups_count; g++) {
        const struct tn__judged_group *group = &judge->logs->groups[g];
        uint64_t next = group->replayed + 1;
        if (sight->order->kind == TN_ORDER_REMOVE && !tn__log_judge_is_dissolved(judge->logs, g) &&
            !awaits_founding(judge, g) &&
            (voters_of(group, next, UINT64_MAX) & tn__truth_bit(id)) != 0) {
            BROKEN("G6.removed", "member %u still votes in group %u", id, g);
        }
        if (sight->order->kind == TN_ORDER_PROMOTE && group->placed_in == 0 &&
            judge->world->options.founders[g][0] == '\0' &&
            (voters_of(group, 1, next) & tn__truth_bit(id)) == 0 &&
            !TN_ALLOWS(judge->world, LOST_GROUP, may_be_lost(judge, g))) {
            BROKEN("G6.promoted", "member %u does not vote in group %u yet", id, g);
        }
    }
}

static void count_answer(struct tn__members_judge *judge, enum tn__order_kind kind, int error)
{
    bool is_refused = error != TN_OK && error != TN_ERROR_BUSY && error != TN_ERROR_TIMEOUT;
    count_if(judge, TN_CHANGE_NOT_REMOVED, is_refused && kind == TN_ORDER_REMOVE);
    count_if(judge, TN_CHANGE_NOT_PROMOTED, is_refused && kind == TN_ORDER_PROMOTE);
    if (error == TN_OK) {
        count_if(judge, TN_CHANGE_REMOVED, kind == TN_ORDER_REMOVE);
        count_if(judge, TN_CHANGE_PROMOTED, kind == TN_ORDER_PROMOTE);
        count_if(judge, TN_CHANGE_ANNOUNCED, kind == TN_ORDER_ADD);
        count_if(judge, TN_CHANGE_CANCELLED, kind == TN_ORDER_CANCEL);
        count_if(judge, TN_CHANGE_GROUP_CANCELLED, kind == TN_ORDER_CANCEL_GROUP);
        count_if(judge, TN_CHANGE_DISSOLVED, kind == TN_ORDER_DISSOLVE_GROUP);
    }
}

/* To cancel the addition of a member removes it. */
static void see_ordered(struct tn__members_judge *judge, const struct tn__sight *sight)
{
    enum tn__order_kind kind = sight->order->kind;
    struct judged_requests *requests =
        kind == TN_ORDER_PROMOTE ? &judge->promotions : &judge->removals;
    int error = -(int)sight->word;
    count_answer(judge, kind, error);
    if (kind != TN_ORDER_REMOVE && kind != TN_ORDER_CANCEL && kind != TN_ORDER_PROMOTE) {
        return;
    }
    /* A promotion that was committed ends with "not found" when a removal overtakes it. */
    bool is_overtaken = kind == TN_ORDER_PROMOTE && error == TN_ERROR_NOT_FOUND;
    bool is_unknown = error == TN_ERROR_TIMEOUT || error == TN_ERROR_REMOVED ||
                      error == TN_ERROR_CLOSED || is_overtaken;
    if (error == TN_ERROR_BUSY) {
        requests->counts[sight->order->member]++;
    } else if (error == TN_OK) {
        judge_success(judge, sight);
    } else if (!is_unknown) {
        requests->counts[sight->order->member]--;
    }
}

/* ---- Rosters --------------------------------------------------------------------------------- */

static uint32_t requested(const struct judged_requests *requests)
{
    uint32_t members = 0;
    for (tn_node_id id = 1; id <= TN_TRUTH_IDS_MAX; id++) {
        members |= requests->counts[id] > 0 ? tn__truth_bit(id) : 0;
    }
    return members;
}

static void judge_unrequested_changes(struct tn__members_judge *judge,
                                      const struct tn__sight *sight)
{
    const struct tn__roster *roster = sight->roster;
    uint32_t leave = tn__truth_ids(roster, roster->leaving) & ~requested(&judge->removals);
    uint32_t vote = tn__truth_ids(roster, roster->voters | roster->wanted) & judge->learners &
                    ~requested(&judge->promotions);
    if (leave != 0) {
        BROKEN("G6.refused", "member %d leaves without an order", __builtin_ctz(leave) + 1);
    }
    if (vote != 0) {
        BROKEN("G6.refused", "learner %d gets a vote without an order", __builtin_ctz(vote) + 1);
    }
}

static void judge_list(struct tn__members_judge *judge, const struct tn__sight *sight)
{
    const struct tn__roster *roster = sight->roster;
    tn_member_set named = 0;
    int running = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        named |= tn__world_is_listed(judge->world, roster->names[i]) ? 1U << i : 0;
        running += (roster->leaving >> i & 1U) == 0 &&
                   tn__world_list_of(judge->world, roster->names[i]).count > 0;
    }
    if (running == 0 || running < (int)judge->world->options.listed_count) {
        return;
    }
    if (2 * __builtin_popcount(roster->voters & ~named) > __builtin_popcount(roster->voters)) {
        BROKEN("G1", "the list can found a cluster, and version %u works without its members",
               roster->version);
    }
    count_if(judge, TN_CHANGE_BESIDE_LIST, (roster->voters & ~judge->roster.voters & ~named) != 0);
}

static void see_members(struct tn__members_judge *judge, const struct tn__sight *sight)
{
    const struct tn__roster *roster = sight->roster;
    const struct tn__roster *former = &judge->roster;
    tn_member_set members = tn__roster_members(roster);
    if (roster->version <= former->version) {
        return;
    }
    judge_unrequested_changes(judge, sight);
    judge_list(judge, sight);
    count_if(judge, TN_CHANGE_HELD, (roster->held & ~former->held) != 0);
    count_if(judge, TN_CHANGE_SECOND_VOTER,
             __builtin_popcount(former->voters) == 1 &&
                 (roster->voters & ~former->voters & roster->wanted) != 0);
    if (__builtin_popcount(members) == 1) {
        tn_node_id sole = roster->ids[__builtin_ctz(members)];
        count_if(judge, TN_CHANGE_MOVED, judge->sole != 0 && judge->sole != sole);
        judge->sole = sole;
    } else if (__builtin_popcount(members) > 2) {
        judge->sole = 0;
    }
    judge->roster = *roster;
}

/* ---- Lifecycle ------------------------------------------------------------------------------- */

static void see(void *context, const struct tn__sight *sight)
{
    struct tn__members_judge *judge = context;
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    if (sight->kind == TN_SIGHT_MEMBERS) {
        see_members(judge, sight);
    } else if (sight->kind == TN_SIGHT_NEW_CLUSTER) { /* no order to the lost cluster counts */
        *judge = (struct tn__members_judge){.world = judge->world,
                                            .logs = judge->logs,
                                            .truth = judge->truth,
                                            .roster = *sight->roster,
                                            .sole = process->id};
    } else if (sight->kind == TN_SIGHT_ORDERED) {
        see_ordered(judge, sight);
    } else if (sight->kind == TN_SIGHT_DISMISSED) {
        judge->removals.counts[sight->word]++;
    } else if (sight->kind == TN_SIGHT_STARTED && process->calling == TN_CALLING_LEARNER) {
        judge->learners |= tn__truth_bit(process->id);
    }
}

struct tn__members_judge *tn__members_judge_new(const struct tn__members_truth *truth)
{
    struct tn__world *world = truth->world;
    struct tn__members_judge *judge = malloc(sizeof(*judge));
    tn_assert(judge != NULL);
    *judge = (struct tn__members_judge){.world = world,
                                        .logs = truth->logs,
                                        .truth = truth,
                                        .roster = world->hello.members,
                                        .sole = world->options.nodes_count == 1 ? 1 : 0};
    if (world->options.changes != 0) {
        tn__world_observe(world, see, judge);
    }
    return judge;
}
