/* What a node of the model gets from its logs and from the other members: see holdings_internal.h.
 * The real code (node/replica/members/seen.h) makes the planner's view of that. */
#include <string.h>

#include "common/base/conditions.h"
#include "model/holdings_internal.h"
#include "node/replica/members/seen.h"

#define CLUSTER_LOG HOLDINGS_GROUPS /* its key */

/* ---- A member's logs ------------------------------------------------------------------------- */

static struct tn_log_configuration configuration_of(struct holdings_configuration configuration,
                                                    uint32_t slot)
{
    return (struct tn_log_configuration){.first_slot = slot + 1,
                                         .voters = configuration.voters,
                                         .learners = configuration.members &
                                                     ~(tn_member_set)configuration.voters,
                                         .version = configuration.version};
}

/* The status of a log that has committed `slot`, with `newest` in force. */
static struct tn_log_status status_of(const struct tn_log_configuration *newest, uint32_t slot)
{
    return (struct tn_log_status){.committed = slot,
                                  .ahead = slot,
                                  .configuration = newest->version,
                                  .voters = newest->voters,
                                  .learners = newest->learners};
}

/* It commits at once, at all members. Each full voter may be its leader. */
static struct tn__own_log read_cluster_log(const struct holdings *state, uint32_t self)
{
    struct tn__own_log log = {.newest = configuration_of(state->roster, 1),
                              .state = TN_GROUP_SOUND,
                              .may_get_vote = TN_ALL_MEMBERS,
                              .is_in_use = true};
    log.status = status_of(&log.newest, 1);
    log.status.stored = 1;
    log.status.able =
        (state->roster.voters & ~state->witnesses & BIT(self)) != 0 ? TN_ALL_MEMBERS : 0;
    return log;
}

/* J10, X6 */
static bool is_stored(const struct holdings *state, uint32_t group)
{
    const struct holdings_group *one = &state->groups[group];
    tn_member_set voters = one->log[one->last].voters;
    tn_member_set holders = holdings_holders(state, group, one->since) & voters;
    return holders == (voters & ~(tn_member_set)state->witnesses) || is_majority(holders, voters);
}

/* A member knows a group's log up to `slot`. One that has lost its log writes the first
 * configuration anew (G5). */
static struct tn__own_log read_log(const struct holdings *state,
                                   const struct tn__placement *placement, uint32_t self,
                                   uint32_t slot)
{
    const struct holdings_group *group = &state->groups[placement->key];
    bool is_damaged = (group->damaged & BIT(self)) != 0;
    slot = is_damaged ? 1 : slot;
    struct tn__own_log log = {
        .placement = *placement,
        .newest = configuration_of(group->log[slot], slot < group->since ? slot : group->since),
        .state = is_damaged ? TN_GROUP_DAMAGED : TN_GROUP_SOUND,
        .peers = placement->members,
        .is_witnessed = (state->witnesses & BIT(self)) != 0};
    log.status = status_of(&log.newest, slot);
    log.status.state = is_damaged ? TN_LOG_STATE_DAMAGED : TN_LOG_STATE_FOLLOWER;
    log.placement.leaving = placement->version != 0 ? placement->leaving : 0;
    return log;
}

/* Add what the members of a group tell each other in heartbeats and their answers. */
static void hear_heartbeats(const struct holdings *state, bool leads, struct tn__own_log *log)
{
    uint32_t key = log->placement.key;
    const struct holdings_group *group = &state->groups[key];
    uint32_t slot = (uint32_t)log->status.committed;
    tn_member_set leaders =
        holdings_leaders(state, holdings_able(state, key), group->log[group->last].voters);
    bool is_known = slot >= group->since && (is_stored(state, key) || state->lack == LACKS_STORING);
    log->status.stored = is_known || (state->lack == LACKS_KNOWING && !leads) ? slot : 0;
    log->status.leader = leaders != 0 ? (tn_node_id)(__builtin_ctz(leaders) + 1) : 0;
    log->ahead = holdings_holders(state, key, slot + 1);
    log->informed = holdings_holders(state, key, (uint32_t)log->newest.first_slot - 1);
    log->holders = leaders != 0 ? holdings_holders(state, key, 1) & up_of(state) : 0;
    log->is_in_use = !log->is_witnessed;
    log->has_copies = slot != 0;
    if (leads) {
        log->status.able = group->log[slot].members;
        log->is_changing = group->proposed[0].version != 0 && state->lack != LACKS_ONE_CHANGE;
        log->holders = state->lack == LACKS_LEARNING
                           ? TN_ALL_MEMBERS
                           : log->holders | (holdings_holders(state, key, 1) & state->unnoticed);
        log->may_get_vote = state->lack == LACKS_LEARNING
                                ? TN_ALL_MEMBERS
                                : holdings_holders(state, key, group->since) | state->witnesses;
    }
    bool looks_followed = log->newest.voters == log->placement.voters &&
                          (log->newest.voters | log->newest.learners) == log->placement.members;
    if (state->lack == LACKS_VERSION && looks_followed) {
        log->newest.version = state->roster.version;
    }
}

/* ---- Reports --------------------------------------------------------------------------------- */

#define REPORT_BYTES_MAX                                                                           \
    (TN_GROUP_REPORT_HEAD_BYTES + (HOLDINGS_GROUPS + 1) * TN_GROUP_REPORT_RANGE_BYTES)

struct view {
    struct tn__seen seen;
    struct tn__seen_group groups[HOLDINGS_GROUPS];
};

/* All that is built for one state. The judge, the steps and each order ask for the same views, and
 * building them is most of a search's work. */
static struct {
    struct holdings state; /* without its budgets */
    struct tn__placement placements[HOLDINGS_GROUPS];
    struct tn__listed lists[TN_MEMBERS_MAX];
    tn_member_set reporters; /* the members whose reports are built */
    struct tn__member_report reports[PLACES];
    uint8_t report_bytes[PLACES][REPORT_BYTES_MAX];
    tn_member_set viewers[HOLDINGS_GROUPS + 1]; /* the same for `views`, by the group that is led */
    struct view views[HOLDINGS_GROUPS + 1][PLACES];
} built;

static void turn_to(const struct holdings *state)
{
    struct holdings key = *state;
    holdings_clear_budgets(&key);
    if (memcmp(&key, &built.state, sizeof(key)) == 0) {
        return;
    }
    built.state = key;
    built.reporters = 0;
    memset(built.viewers, 0, sizeof(built.viewers));
    for (uint32_t i = 0; i < state->places_count && state->listed_count != 0; i++) {
        built.lists[i] = holdings_list(state, state->names[i]);
    }
    for (uint32_t group = 0; group < state->groups_count; group++) {
        built.placements[group] = holdings_placement(state, group);
    }
}

static const struct tn__member_report *report_of(const struct holdings *state,
                                                 const struct tn__roster *roster, uint32_t member)
{
    struct tn__member_report *report = &built.reports[member];
    uint8_t *bytes = built.report_bytes[member];
    if ((built.reporters & BIT(member)) != 0) {
        return report;
    }
    built.reporters |= BIT(member);
    *report = (struct tn__member_report){.groups.at = bytes};
    report->is_slow = (state->slow & BIT(member)) != 0 && state->lack != LACKS_DELAYS;
    size_t length = tn__group_report_begin(bytes, state->roster.version, 0);
    for (uint32_t key = 0; key < state->groups_count; key++) {
        if ((built.placements[key].members & BIT(member)) != 0) {
            const struct tn__own_log log =
                read_log(state, &built.placements[key], member, state->groups[key].stored[member]);
            length = tn__group_report_add(bytes, length, key,
                                          tn__seen_report(roster, BIT(member), &log));
            report->conditions |= log.state == TN_GROUP_DAMAGED ? TN_TROUBLE_DAMAGED : 0;
        }
    }
    report->groups.count = tn__group_report_add(
        bytes, length, CLUSTER_LOG, (struct tn__reported_group){.state = TN_GROUP_SOUND});
    return report;
}

/* ---- The view -------------------------------------------------------------------------------- */

static struct tn__seen_group see_group(const struct holdings *state, const struct tn__seen *seen,
                                       const struct tn__placement *placement, bool leads)
{
    const struct holdings_group *group = &state->groups[placement->key];
    uint32_t self = (uint32_t)__builtin_ctz(seen->own);
    struct tn__own_log log =
        read_log(state, placement, self, leads ? group->last : group->stored[self]);
    hear_heartbeats(state, leads, &log);
    return tn__seen_group(seen, placement, (placement->members & seen->own) != 0 ? &log : NULL,
                          false);
}

static void build_view(const struct holdings *state, const struct tn__roster *roster, uint32_t self,
                       uint32_t led)
{
    static struct tn__seen_group scratch[HOLDINGS_GROUPS + 1];
    struct view *view = &built.views[led][self];
    struct tn__seen *seen = &view->seen;
    const struct tn__own_log cluster_log = read_cluster_log(state, self);
    /* The model has no time, so no lease delays a step. */
    *seen = (struct tn__seen){.roster = roster,
                              .view = {.connected = up_of(state) | state->unnoticed | BIT(self),
                                       .places = PLACES,
                                       .lists = state->listed_count != 0 ? built.lists : NULL},
                              .groups = view->groups,
                              .scratch = scratch,
                              .is_current = true,
                              .closed_group = TN_NO_GROUP,
                              .closed_of_all = TN_NO_GROUP,
                              .moved = TN_ALL_MEMBERS,
                              .may_change = true,
                              .own = BIT(self),
                              .coordinates = cluster_log.status.able != 0,
                              .calling = TN_CALLING_UNKNOWN};
    for (tn_member_set left = seen->view.connected; left != 0; left &= left - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(left);
        tn__seen_add_member(seen, member, report_of(state, roster, member));
    }
    tn__seen_add_cluster(seen, CLUSTER_LOG, &cluster_log);
    for (uint32_t key = 0; key < state->groups_count; key++) {
        view->groups[key] = see_group(state, seen, &built.placements[key], key == led);
    }
    seen->groups_count = state->groups_count;
    tn__seen_check(seen);
    seen->has_caught_up = tn__seen_has_caught_up(seen);
    if (seen->has_caught_up) {
        seen->calling = (state->called[0] & BIT(self)) != 0   ? TN_CALLING_VOTER
                        : (state->called[1] & BIT(self)) != 0 ? TN_CALLING_LEARNER
                                                              : TN_CALLING_OWN;
    }
}

struct tn__seen *holdings_see(const struct holdings *state, uint32_t self, uint32_t led)
{
    static struct tn__seen copy; /* a caller may change it */
    const struct tn__roster *roster = holdings_roster(state);
    turn_to(state);
    if ((built.viewers[led] & BIT(self)) == 0) {
        built.viewers[led] |= BIT(self);
        build_view(state, roster, self, led);
    }
    copy = built.views[led][self].seen;
    return &copy;
}
