/* See holdings_internal.h. */
#include "base/crc32c.h"
#include "model/holdings_internal.h"

const struct tn__roster *holdings_roster(const struct holdings *state)
{
    static struct tn__roster roster = {.voter_version = 1, .founders = 1};
    roster.count = (uint16_t)(32 - __builtin_clz(state->roster.members));
    roster.last_id = state->places_count;
    roster.version = state->roster.version;
    roster.founded = state->founded;
    roster.voters = state->roster.voters;
    roster.ready = state->ready;
    roster.leaving = state->leaving;
    roster.held = state->held;
    roster.wanted = state->wanted;
    roster.witnesses = state->witnesses;
    roster.followers = state->followers;
    for (uint32_t i = 0; i < PLACES; i++) {
        roster.since[i] = state->roster.members >> i & 1U;
        roster.ids[i] = (tn_node_id)(roster.since[i] * (i + 1));
        roster.names[i][0] = (char)(roster.since[i] != 0 ? 'a' + state->names[i] : 0);
        roster.addresses[i][0] = roster.names[i][0];
    }
    return &roster;
}

struct tn__placement holdings_placement(const struct holdings *state, uint32_t group)
{
    const struct holdings_group *one = &state->groups[group];
    const struct tn__placement decided = {.key = group,
                                          .version = one->placed.version,
                                          .members = one->placed.members,
                                          .voters = one->placed.voters,
                                          .leaving = one->leaving,
                                          .is_followed = one->is_followed};
    return decided.version != 0 ? tn__placement_resolve(&decided, holdings_roster(state))
                                : tn__placement_of_all(holdings_roster(state), group);
}

void holdings_decide_roster(struct holdings *state, const struct tn__roster *roster)
{
    state->roster = (struct holdings_configuration){(uint16_t)tn__roster_members(roster),
                                                    (uint16_t)roster->voters,
                                                    (uint16_t)(state->roster.version + 1)};
    state->ready = (uint16_t)roster->ready;
    state->leaving = (uint16_t)roster->leaving;
    state->held = (uint16_t)roster->held;
    state->wanted = (uint16_t)roster->wanted;
    state->witnesses = (uint16_t)roster->witnesses;
    state->followers = (uint16_t)roster->followers;
    state->places_count = (uint8_t)roster->last_id;
}

void holdings_decide_placement(struct holdings *state, const struct tn__placement *placement)
{
    struct holdings_group *group = &state->groups[placement->key];
    group->placed = (struct holdings_configuration){
        (uint16_t)placement->members, (uint16_t)placement->voters, ++state->roster.version};
    group->leaving = (uint16_t)placement->leaving;
    group->is_followed = (uint8_t)placement->is_followed;
}

tn_member_set holdings_able(const struct holdings *state, uint32_t group)
{
    return holdings_placement(state, group).members & up_of(state) &
           ~(tn_member_set)state->groups[group].damaged;
}

tn_member_set holdings_holders(const struct holdings *state, uint32_t group, uint32_t slot)
{
    tn_member_set holders = 0;
    for (uint32_t i = 0; i < PLACES; i++) {
        holders |= state->groups[group].stored[i] >= slot ? BIT(i) : 0;
    }
    return holders & ~(tn_member_set)(state->groups[group].damaged | state->witnesses);
}

tn_member_set holdings_leaders(const struct holdings *state, tn_member_set able,
                               tn_member_set voters)
{
    return has_quorum(state) && is_majority(able, voters)
               ? able & voters & state->roster.voters & ~(tn_member_set)state->witnesses
               : 0;
}

bool holdings_has_leader(const struct holdings *state, uint32_t group)
{
    const struct holdings_group *one = &state->groups[group];
    return holdings_leaders(state, holdings_able(state, group), one->log[one->last].voters) != 0;
}

struct tn__listed holdings_list(const struct holdings *state, uint8_t name)
{
    struct tn__listed list = {.count = name < state->listed_count ? state->listed_count : 0};
    for (uint32_t i = 0; i < list.count; i++) {
        list.names[i] = tn__crc32c(0, &(char){(char)('a' + i)}, 1);
    }
    return list;
}

/* ---- What a member sees, as replica_seen.c gathers it ---------------------------------------- */

static bool is_followed(const struct holdings *state, const struct tn__placement *placement,
                        const struct holdings_configuration *known)
{
    const struct tn__roster *roster = holdings_roster(state);
    const struct tn_log_configuration newest = {
        .voters = known->voters,
        .learners = known->members & ~(tn_member_set)known->voters,
        .version = state->lack == LACKS_VERSION ? UINT8_MAX : known->version};
    bool needs_version = (state->leaving & ~state->roster.voters) != 0;
    return known->version >= state->roster.version ||
           (placement->version != 0 ? tn__placement_governs(placement, roster, &newest)
                                    : !needs_version && tn__members_govern(roster, &newest));
}

/* J10, X6 */
static bool is_stored(const struct holdings *state, uint32_t group)
{
    const struct holdings_group *one = &state->groups[group];
    tn_member_set voters = one->log[one->last].voters;
    tn_member_set holders = holdings_holders(state, group, one->since) & voters;
    return holders == (voters & ~(tn_member_set)state->witnesses) || is_majority(holders, voters);
}

static void see_log(const struct holdings *state, uint32_t self, bool leads,
                    struct tn__seen_group *seen)
{
    uint32_t key = seen->placement.key;
    const struct holdings_group *group = &state->groups[key];
    uint32_t slot = leads ? group->last : group->stored[self];
    seen->log = (struct tn__seen_log){.voters = group->log[group->last].voters,
                                      .able = TN_ALL_MEMBERS,
                                      .caught_up = seen->placement.voters};
    if (!leads && (seen->placement.version != 0 || (state->witnesses & BIT(self)) != 0)) {
        return;
    }
    bool is_known = slot >= group->since && is_stored(state, key);
    seen->log.voters = slot != 0 ? group->log[slot].voters : seen->log.voters;
    seen->log.is_open = true;
    seen->log.leads = leads;
    seen->log.is_in_force = slot != 0;
    seen->log.is_followed = slot != 0 && is_followed(state, &seen->placement, &group->log[slot]);
    seen->log.is_stored = is_known || state->lack == LACKS_STORING;
    seen->log.is_known = is_known || state->lack == LACKS_KNOWING;
    if (leads) {
        seen->log.unnamed = ~(tn_member_set)group->log[slot].members;
        seen->log.able = group->log[slot].members;
        seen->log.is_changing = group->proposed[0].version != 0 && state->lack != LACKS_ONE_CHANGE;
        seen->log.caught_up = state->lack == LACKS_LEARNING
                                  ? TN_ALL_MEMBERS
                                  : holdings_holders(state, key, group->since) | state->witnesses;
    }
}

/* As replica_copies.c. */
static tn_member_set only_copy(const struct holdings *state, const struct tn__seen_group *seen)
{
    tn_member_set holders = holdings_holders(state, seen->placement.key, 1) &
                            seen->placement.members & ~seen->soundness.absent;
    holders = holders != 0
                  ? holders & ~seen->placement.leaving
                  : seen->log.voters & seen->soundness.absent & ~(tn_member_set)state->witnesses;
    return state->witnesses != 0 && tn__members_in(holders) == 1 ? holders & seen->placement.members
                                                                 : 0;
}

/* G3: each group on all members that works has named this learner. */
static bool has_caught_up(const struct holdings *state, const struct tn__seen *seen, uint32_t self)
{
    bool has = true;
    for (uint32_t i = 0; i < state->groups_count; i++) {
        const struct holdings_group *group = &state->groups[i];
        has = has &&
              (group->placed.version != 0 || (group->log[group->last].members & BIT(self)) != 0 ||
               tn__plan_quorum(seen, &seen->groups[i]).kind != TN_OBSTACLE_NONE);
    }
    return has;
}

struct tn__seen *holdings_see(const struct holdings *state, uint32_t self, uint32_t led)
{
    static struct tn__seen seen;
    static struct tn__seen_group groups[2 * HOLDINGS_GROUPS + 1];
    static struct tn__listed lists[TN_MEMBERS_MAX];
    tn_member_set connected = up_of(state) | state->unnoticed;
    bool leads = (state->roster.voters & ~state->witnesses & BIT(self)) != 0;
    seen = tn__plan_ideal_view(holdings_roster(state),
                               (struct tn__members_view){.connected = connected, .places = PLACES});
    seen.groups = groups;
    seen.scratch = groups + HOLDINGS_GROUPS;
    seen.groups_count = state->groups_count;
    seen.gone = 0;
    seen.own = BIT(self);
    seen.coordinates = seen.cluster.log.leads = leads;
    seen.calling = TN_CALLING_UNKNOWN;
    for (uint32_t i = 0; i < state->places_count && state->listed_count != 0; i++) {
        lists[i] = holdings_list(state, state->names[i]);
        seen.view.lists = lists;
    }
    for (uint32_t i = 0; i < state->groups_count; i++) {
        groups[i] = (struct tn__seen_group){
            .placement = holdings_placement(state, i),
            .soundness = {.absent = ~connected, .damaged = state->groups[i].damaged}};
        see_log(state, self, i == led, &groups[i]);
        groups[i].only_copy = only_copy(state, &groups[i]);
    }
    seen.has_caught_up = has_caught_up(state, &seen, self);
    if (seen.has_caught_up) {
        seen.calling = (state->called[0] & BIT(self)) != 0   ? TN_CALLING_VOTER
                       : (state->called[1] & BIT(self)) != 0 ? TN_CALLING_LEARNER
                                                             : TN_CALLING_OWN;
    }
    return &seen;
}
