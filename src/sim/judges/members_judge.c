/* See members_judge.h. A set of members is a bit mask: bit 0 stands for member id 1. */
#include "sim/judges/members_judge.h"

#include <stdlib.h>

#include "base/assert.h"
#include "sim/judges/log_judge_internal.h"

/* The operator's requests of one kind: removals or promotions. */
struct judged_requests {
    tn_node_id open;       /* target of the pending removal or promotion; 0: none is pending */
    uint64_t restart_word; /* incarnation id of the process that serves the pending request */
    /* The members whose removal or promotion is legitimate, because the operator's request for it
     * has succeeded or has an unknown outcome. */
    uint32_t allowed;
};

struct tn__members_judge {
    struct tn__world *world;
    const struct tn__log_judge *logs;
    struct tn__roster roster; /* the newest member list that any process has learned */
    struct judged_requests removals;
    struct judged_requests promotions;
    uint32_t learners; /* the members that were added as learners */
    /* The id of the cluster's only member. The id is kept while the cluster has two members, and
     * reset to 0 when it has more. If the cluster shrinks to one member with a different id, the
     * checker counts that as a move to another machine. */
    tn_node_id sole;
};

static uint32_t bit_of(tn_node_id id)
{
    tn_assert(id <= 32);
    return id != 0 ? 1U << (id - 1) : 0;
}

static uint32_t ids_of(const struct tn__roster *roster, tn_member_set places)
{
    uint32_t ids = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        ids |= (places >> i & 1U) != 0 ? bit_of(roster->ids[i]) : 0;
    }
    return ids;
}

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
        voters |=
            !is_over && group->configurations[i].from <= last ? group->configurations[i].voters : 0;
    }
    return voters;
}

static void judge_success(struct tn__members_judge *judge, const struct tn__sight *sight)
{
    tn_node_id id = sight->order->member;
    for (uint32_t g = 0; g < judge->world->options.groups_count; g++) {
        const struct tn__judged_group *group = &judge->logs->groups[g];
        uint64_t next = group->replayed + 1;
        if (sight->order->kind == TN_ORDER_REMOVE &&
            (voters_of(group, next, UINT64_MAX) & bit_of(id)) != 0) {
            BROKEN("G6.removed", "member %u still votes in group %u", id, g);
        }
        if (sight->order->kind == TN_ORDER_PROMOTE && group->placed_in == 0 &&
            judge->world->options.founders[g][0] == '\0' &&
            (voters_of(group, 1, next) & bit_of(id)) == 0) {
            BROKEN("G6.promoted", "member %u does not vote in group %u yet", id, g);
        }
    }
}

static void see_ordered(struct tn__members_judge *judge, const struct tn__sight *sight)
{
    bool removes = sight->order->kind == TN_ORDER_REMOVE;
    struct judged_requests *requests = removes ? &judge->removals : &judge->promotions;
    uint64_t restart_word = judge->world->processes[sight->process].restart_word;
    tn_node_id id = sight->order->member;
    int error = -(int)sight->word;
    /* The operator's pending request (requests->open) may have taken effect without a success
     * response in three cases. First, it was never answered: this response is about another member,
     * or comes from another process. Second, it has timed out. Third, it has failed with "not
     * found", possibly because it had already removed its target. */
    if (requests->open != id || requests->restart_word != restart_word ||
        error == TN_ERROR_NOT_FOUND || error == TN_ERROR_TIMEOUT) {
        requests->allowed |= bit_of(requests->open);
    }
    requests->open = error == TN_ERROR_BUSY ? id : 0;
    requests->restart_word = restart_word;
    if (error == TN_OK) {
        requests->allowed |= bit_of(id);
        judge_success(judge, sight);
    }
    count_if(judge, removes ? TN_CHANGE_REMOVED : TN_CHANGE_PROMOTED, error == TN_OK);
    count_if(judge, removes ? TN_CHANGE_NOT_REMOVED : TN_CHANGE_NOT_PROMOTED,
             error != TN_OK && error != TN_ERROR_BUSY && error != TN_ERROR_TIMEOUT);
}

/* ---- Rosters --------------------------------------------------------------------------------- */

static uint32_t requested(const struct judged_requests *requests)
{
    return requests->allowed | bit_of(requests->open);
}

static void judge_unrequested_changes(struct tn__members_judge *judge,
                                      const struct tn__sight *sight)
{
    const struct tn__roster *roster = sight->roster;
    uint32_t leave = ids_of(roster, roster->leaving) & ~requested(&judge->removals);
    uint32_t vote = ids_of(roster, roster->voters | roster->wanted) & judge->learners &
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
    } else if (sight->kind == TN_SIGHT_ORDERED) {
        see_ordered(judge, sight);
    } else if (sight->kind == TN_SIGHT_DISMISSED) {
        judge->removals.allowed |= bit_of((tn_node_id)sight->word);
    } else if (sight->kind == TN_SIGHT_STARTED && process->calling == TN_CALLING_LEARNER) {
        judge->learners |= bit_of(process->id);
    }
}

struct tn__members_judge *tn__members_judge_new(struct tn__world *world,
                                                const struct tn__log_judge *logs)
{
    struct tn__members_judge *judge = malloc(sizeof(*judge));
    tn_assert(judge != NULL);
    *judge = (struct tn__members_judge){.world = world,
                                        .logs = logs,
                                        .roster = world->hello.members,
                                        .sole = world->options.nodes_count == 1 ? 1 : 0};
    if (world->options.changes != 0) {
        tn__world_observe(world, see, judge);
    }
    return judge;
}
