/* Queries of the model's state: see holdings_internal.h. */
#include <string.h>

#include "common/node_base/crc32c.h"
#include "model/holdings_internal.h"

const struct tn__roster *holdings_roster(const struct holdings *state)
{
    static struct tn__roster roster = {.voter_version = 1, .founders = 1};
    static tn_member_set named; /* the members and names that `roster` has from the last call */
    static uint8_t names[PLACES];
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
    if (state->roster.members == named && memcmp(names, state->names, sizeof(names)) == 0) {
        return &roster;
    }
    named = state->roster.members;
    memcpy(names, state->names, sizeof(names));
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
