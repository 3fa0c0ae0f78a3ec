/* See holdings_model.h. */
#include "model/holdings_model.h"

#include <string.h>

#include <tenure/error.h>

#include "base/crc32c.h"
#include "lease/quorum.h"
#include "log/log_witness.h"
#include "replica/members/membership.h"
#include "replica/members/placement.h"

#define BIT(member) (1U << (member))
#define PLACES HOLDINGS_PLACES
#define EVERYBODY (BIT(PLACES) - 1)

enum { BREAKS_G4 = 1, BREAKS_G10, BREAKS_X8 };

/* ---- The state, as the rules see it ---------------------------------------------------------- */

/* Valid until the next call. */
static const struct tn__roster *roster_of(const struct holdings *state)
{
    static struct tn__roster roster = {.voter_version = 1, .founders = 1};
    roster.count = (uint16_t)(32 - __builtin_clz(state->roster.members));
    roster.last_id = state->places_count;
    roster.version = state->roster.version;
    roster.founded = state->founded;
    roster.voters = state->roster.voters;
    roster.ready = state->ready;
    roster.leaving = state->leaving;
    roster.witnesses = state->witnesses;
    for (uint32_t i = 0; i < PLACES; i++) {
        roster.since[i] = state->roster.members >> i & 1U;
        roster.ids[i] = (tn_node_id)(roster.since[i] * (i + 1));
        roster.names[i][0] = (char)(roster.since[i] != 0 ? 'a' + state->names[i] : 0);
        roster.addresses[i][0] = roster.names[i][0];
    }
    return &roster;
}

static struct tn__placement placement_of(const struct holdings *state)
{
    const struct tn__placement decided = {.version = state->placed.version,
                                          .members = state->placed.members,
                                          .voters = state->placed.voters,
                                          .leaving = state->placed_leaving,
                                          .is_followed = state->is_followed};
    return decided.version != 0 ? tn__placement_resolve(&decided, roster_of(state))
                                : tn__placement_of_all(roster_of(state), 0);
}

static void decide_roster(struct holdings *state, const struct tn__roster *roster)
{
    state->roster = (struct holdings_configuration){(uint8_t)tn__roster_members(roster),
                                                    (uint8_t)roster->voters,
                                                    (uint8_t)(state->roster.version + 1)};
    state->ready = (uint8_t)roster->ready;
    state->leaving = (uint8_t)roster->leaving;
    state->witnesses = (uint8_t)roster->witnesses;
    state->places_count = (uint8_t)roster->last_id;
}

static void decide_placement(struct holdings *state, const struct tn__placement *placement)
{
    state->placed = (struct holdings_configuration){
        (uint8_t)placement->members, (uint8_t)placement->voters, ++state->roster.version};
    state->placed_leaving = (uint8_t)placement->leaving;
    state->is_followed = (uint8_t)placement->is_followed;
}

static tn_member_set up_of(const struct holdings *state)
{
    return state->roster.members & ~state->down;
}

static tn_member_set able_of(const struct holdings *state)
{
    return placement_of(state).members & up_of(state) & ~state->damaged;
}

static tn_member_set holders_of(const struct holdings *state, uint32_t slot)
{
    tn_member_set holders = 0;
    for (uint32_t i = 0; i < PLACES; i++) {
        holders |= state->stored[i] >= slot ? BIT(i) : 0;
    }
    return holders & ~state->damaged & ~state->witnesses;
}

static bool is_majority(tn_member_set members, tn_member_set voters)
{
    return tn__quorum_reached(members & voters, voters);
}

static bool has_quorum(const struct holdings *state)
{
    return is_majority(up_of(state), state->roster.voters);
}

/* The leader needs the group's lease, so it votes in the cluster. */
static bool can_lead(const struct holdings *state, tn_member_set able, tn_member_set voters)
{
    return is_majority(able, voters) &&
           (able & voters & state->roster.voters & ~state->witnesses) != 0;
}

static bool has_leader(const struct holdings *state)
{
    return has_quorum(state) && can_lead(state, able_of(state), state->log[state->last].voters);
}

/* As has_its_members() in replica_reconfigure.c. */
static bool is_followed(const struct holdings *state)
{
    const struct holdings_configuration *last = &state->log[state->last];
    const struct tn__placement placement = placement_of(state);
    const struct tn_log_configuration newest = {
        .voters = last->voters,
        .learners = last->members & ~last->voters,
        .version = state->lack == LACKS_VERSION ? UINT8_MAX : last->version};
    bool needs_version = (state->leaving & ~state->roster.voters) != 0;
    return last->version >= state->roster.version ||
           (placement.version != 0
                ? tn__placement_governs(&placement, roster_of(state), &newest)
                : !needs_version && tn__members_govern(roster_of(state), &newest));
}

/* J10, X6 */
static bool is_stored(const struct holdings *state)
{
    tn_member_set voters = state->log[state->last].voters;
    tn_member_set holders = holders_of(state, state->since) & voters;
    return holders == (voters & ~state->witnesses) || is_majority(holders, voters) ||
           state->lack == LACKS_STORING;
}

static struct tn__placement_view group_view(const struct holdings *state)
{
    tn_member_set learned =
        state->lack == LACKS_LEARNING ? EVERYBODY : holders_of(state, state->since);
    return (struct tn__placement_view){.is_followed = is_followed(state),
                                       .is_stored = is_stored(state),
                                       .is_changing = state->proposed[0].version != 0 &&
                                                      state->lack != LACKS_ONE_CHANGE,
                                       .voters = state->log[state->last].voters,
                                       .connected = up_of(state),
                                       .able = able_of(state),
                                       .caught_up = (learned | state->witnesses) & up_of(state)};
}

/* G1: the list that a member of this name is started with. */
static struct tn__listed list_of(const struct holdings *state, uint8_t name)
{
    struct tn__listed list = {.count = name < state->listed_count ? state->listed_count : 0};
    for (uint32_t i = 0; i < list.count; i++) {
        list.names[i] = tn__crc32c(0, &(char){(char)('a' + i)}, 1);
    }
    return list;
}

/* As tn__replica_view_with_copies(), and next_voters() in replica_reconfigure.c. */
static struct tn__members_view cluster_view(const struct holdings *state, bool has_successor)
{
    const struct tn__placement placement = placement_of(state);
    struct tn__members_view view = {.connected = up_of(state), .places = PLACES};
    struct tn__placed_members placed = {0};
    static struct tn__listed lists[TN_MEMBERS_MAX];
    for (uint32_t i = 0; i < state->places_count && state->listed_count != 0; i++) {
        lists[i] = list_of(state, state->names[i]);
        view.lists = lists;
    }
    tn_member_set holders = holders_of(state, 1) & able_of(state);
    holders = holders != 0 ? holders & ~placement.leaving
                           : state->log[state->last].voters & state->down & ~state->witnesses;
    view.needed = state->witnesses != 0 && tn__members_in(holders) == 1 ? holders : 0;
    if (placement.version != 0) {
        view.needed |= tn__placement_needed(&placement, roster_of(state), has_successor);
        tn__placed_members_add(&placed, &placement, roster_of(state));
    }
    view.needed = state->lack == LACKS_NEEDED ? 0 : view.needed;
    view.placed = state->lack == LACKS_KEPT_VOTE ? 0 : placed.members;
    view.last_placed = state->lack == LACKS_KEPT_VOTE ? 0 : placed.last;
    return view;
}

/* ---- Invariants ------------------------------------------------------------------------------ */

/* After a restart of all, can these members go on from their disks, with a full voter as leader? */
static bool can_resume(const struct holdings *state, tn_member_set members)
{
    uint32_t slot = state->last;
    members &= ~state->damaged & ~state->lost;
    while (slot > 0 && (holders_of(state, slot) & members) == 0) {
        slot--;
    }
    for (uint32_t i = 0; i < PLACES; i++) {
        if (slot == 0 || ((members & state->witnesses & BIT(i)) != 0 && state->stored[i] > slot)) {
            return false;
        }
    }
    for (; slot <= state->last; slot++) {
        if (!is_majority(members, state->log[slot].voters)) {
            return false;
        }
    }
    return true;
}

static bool is_group_settled(const struct holdings *state)
{
    const struct tn__placement placement = placement_of(state);
    return placement.members == 0 ||
           (placement.version != 0
                ? tn__placement_is_settled(&placement, roster_of(state))
                : is_followed(state) && is_stored(state) && state->proposed[0].version == 0);
}

const char *holdings_judge(const struct holdings *state)
{
    static const char *const invariants[] = {NULL, "inv.G4", "inv.G10", "inv.X8"};
    tn_member_set members = placement_of(state).members;
    tn_member_set voters = state->log[state->last].voters;
    if (state->broken != 0 || members == 0) {
        return invariants[state->broken];
    }
    if (!tn__has_full_majorities(voters, state->witnesses) ||
        !tn__has_full_majorities(state->roster.voters, state->witnesses)) {
        return "inv.X2";
    }
    if (!can_resume(state, members)) {
        return "inv.G10";
    }
    bool has_spare = is_group_settled(state) && tn__members_in(voters) >= 3 &&
                     2 * tn__members_in(voters & state->witnesses) < tn__members_in(voters) &&
                     ((state->damaged | state->lost) & members) == 0;
    for (uint32_t i = 0; i < PLACES && has_spare; i++) {
        if (!can_resume(state, voters & ~BIT(i))) {
            return "inv.spare";
        }
    }
    return NULL;
}

/* Each full member votes, but for the second one of a cluster. In the group, each of its full
 * members votes that does so in the cluster. A witness votes unless X2 forbids that. */
static bool has_all_votes(const struct holdings *state, tn_member_set members, tn_member_set voters)
{
    tn_member_set learners = members & ~voters;
    return learners == 0 ||
           ((learners & ~state->witnesses) == 0 &&
            !tn__has_full_majorities(voters | (learners & -learners), state->witnesses));
}

static bool lacks_third(const struct holdings *state)
{
    return tn__members_in(state->roster.members) == 2 && tn__members_in(state->roster.voters) == 1;
}

bool holdings_is_settled(const struct holdings *state)
{
    const struct holdings_configuration *roster = &state->roster;
    const struct tn__placement placement = placement_of(state);
    return (state->leaving | (state->lost & roster->members)) == 0 &&
           (lacks_third(state) || has_all_votes(state, roster->members, roster->voters)) &&
           (placement.members == 0 ||
            (is_group_settled(state) && is_followed(state) && has_leader(state) &&
             has_all_votes(state, placement.members & roster->voters, placement.voters)));
}

/* ---- Steps of the group ---------------------------------------------------------------------- */

static bool step_placement(struct holdings *state, uint32_t unused)
{
    (void)unused;
    const struct tn__placement placement = placement_of(state);
    const struct tn__placement_view view = group_view(state);
    struct tn__placement next;
    if (placement.version == 0 || !has_leader(state) ||
        !tn__placement_step(&placement, roster_of(state), &view, &next)) {
        return false;
    }
    decide_placement(state, &next);
    return true;
}

static bool propose(struct holdings *state, uint32_t unused)
{
    (void)unused;
    const struct tn__placement placement = placement_of(state);
    const struct tn__placement_view view = group_view(state);
    struct holdings_configuration *next = &state->proposed[state->proposed[0].version != 0];
    if (view.is_followed || next->version != 0 ||
        state->proposed[0].version == state->roster.version || !has_leader(state) ||
        !tn__placement_may_follow(&placement, roster_of(state), &view)) {
        return false;
    }
    *next = (struct holdings_configuration){(uint8_t)placement.members, (uint8_t)placement.voters,
                                            state->roster.version};
    return true;
}

static void append(struct holdings *state, struct holdings_configuration configuration)
{
    tn_assert(state->last < HOLDINGS_SLOTS);
    state->log[++state->last] = configuration;
}

static bool commit(struct holdings *state, uint32_t unused)
{
    (void)unused;
    if (state->proposed[0].version == 0 || !has_leader(state)) {
        return false;
    }
    tn_member_set voters = state->log[state->last].voters;
    tn_member_set promoted = state->proposed[0].voters & ~voters & ~state->leaving;
    tn_member_set exempt = state->witnesses | state->damaged | state->lost;
    if ((state->placed.version != 0 || (voters & state->witnesses) != 0) &&
        (promoted & ~exempt & ~holders_of(state, state->since)) != 0) {
        state->broken = BREAKS_X8;
    }
    append(state, state->proposed[0]);
    state->proposed[0] = state->proposed[1];
    state->proposed[1] = (struct holdings_configuration){0};
    state->since = state->last;
    return true;
}

static bool commit_value(struct holdings *state, uint32_t unused)
{
    (void)unused;
    if (state->values == 0 || !has_leader(state)) {
        return false;
    }
    state->values--;
    append(state, state->log[state->last]);
    return true;
}

static uint8_t next_position(const struct holdings *state)
{
    const struct holdings_configuration *newest = &state->log[state->last];
    struct tn__log_copies copies = {.voters = newest->voters,
                                    .members = newest->members,
                                    .witnesses = state->witnesses,
                                    .leaving = placement_of(state).leaving};
    for (uint32_t i = 0; i < PLACES; i++) {
        copies.stored[i] = (state->witnesses & BIT(i)) == 0 ? state->stored[i] : 0;
    }
    return (uint8_t)(state->lack == LACKS_COPIES ? tn__log_copies_last(&copies)
                                                 : tn__log_copies_safe(&copies));
}

static bool store(struct holdings *state, uint32_t member)
{
    if ((state->log[state->last].members & up_of(state) & BIT(member)) == 0 ||
        state->stored[member] == state->last) {
        return false;
    }
    uint8_t slot = (state->witnesses & BIT(member)) != 0 ? next_position(state) : state->last;
    if (slot <= state->stored[member] || (placement_of(state).members & BIT(member)) == 0 ||
        !has_leader(state)) {
        return false;
    }
    state->stored[member] = slot;
    state->damaged &= (uint8_t)~BIT(member);
    return true;
}

static bool delete_part(struct holdings *state, uint32_t member)
{
    if (state->stored[member] == 0 || (up_of(state) & ~state->witnesses & BIT(member)) == 0) {
        return false;
    }
    bool is_inside = (placement_of(state).members & BIT(member)) != 0;
    const struct tn__placement known = {.version = is_inside ? state->outside_in[member]
                                                             : state->placed.version,
                                        .members = EVERYBODY & ~BIT(member)};
    uint32_t own = state->lack == LACKS_RELEASE ? 0 : state->log[state->stored[member]].version;
    if (!tn__placement_releases(&known, member, own)) {
        return false;
    }
    if (((state->log[state->last].voters | state->proposed[0].voters) & BIT(member)) != 0) {
        state->broken = BREAKS_G10;
    }
    state->stored[member] = 0;
    state->damaged |= BIT(member); /* W3 */
    return true;
}

/* ---- Steps of the cluster -------------------------------------------------------------------- */

static bool be_ready(struct holdings *state, uint32_t member)
{
    struct tn__roster next;
    tn_member_set learners = up_of(state) & ~state->roster.voters & ~state->ready & ~state->leaving;
    learners &= state->placed.version == 0 ? state->log[state->last].members : EVERYBODY; /* G3 */
    if ((learners & BIT(member)) == 0 || !has_quorum(state)) {
        return false;
    }
    tn__members_be_ready(roster_of(state), member, TN_CALLING_OWN, &next);
    decide_roster(state, &next);
    return true;
}

static bool change_voters(struct holdings *state, uint32_t unused)
{
    (void)unused;
    struct tn__roster next;
    tn_member_set voters;
    if ((state->ready | state->leaving) == 0 || !has_quorum(state) ||
        (state->placed.version == 0 && !is_followed(state))) {
        return false;
    }
    const struct tn__members_view view = cluster_view(state, false);
    if (!tn__members_next_voters(roster_of(state), &view, &voters)) {
        return false;
    }
    tn__members_vote(roster_of(state), voters, 0, &next);
    decide_roster(state, &next);
    return true;
}

static bool dismiss(struct holdings *state, uint32_t member)
{
    struct tn__roster next;
    if ((state->leaving & ~state->roster.voters & BIT(member)) == 0 || !has_quorum(state)) {
        return false;
    }
    bool is_spare = state->placed.version != 0
                        ? (placement_of(state).members & BIT(member)) == 0
                        : is_followed(state) && (is_stored(state) ||
                                                 tn__roster_is_replaced(roster_of(state), member));
    if (!is_spare) {
        return false;
    }
    tn__members_dismiss(roster_of(state), member, &next);
    decide_roster(state, &next);
    return true;
}

/* ---- The operator ---------------------------------------------------------------------------- */

/* The argument has the added member in its tens, and the removed one in its ones. PLACES: none. */
static bool change_group(struct holdings *state, uint32_t argument)
{
    tn_member_set added = BIT(argument / 10) & EVERYBODY;
    tn_member_set removed = BIT(argument % 10) & EVERYBODY;
    if (state->group_orders == 0 || state->placed.version == 0 || argument % 10 > PLACES ||
        (added & ~state->roster.members) != 0 || (added | removed) == 0) {
        return false;
    }
    const struct tn__placement placement = placement_of(state);
    tn_member_set staying = placement.members & ~placement.leaving;
    struct tn__placement next;
    if (placement.members == 0 || (added & staying) != 0 || (removed & ~staying) != 0 ||
        !has_quorum(state) ||
        tn__placement_change(&placement, roster_of(state), added, removed, &next) != TN_OK) {
        return false;
    }
    if ((added & ~placement.members) != 0 && state->stored[argument / 10] != 0) {
        state->outside_in[argument / 10] = state->placed.version;
    }
    state->group_orders--;
    decide_placement(state, &next);
    return true;
}

/* A newcomer with the name that this place had first. */
static bool admit(struct holdings *state, uint8_t name, bool is_witness)
{
    const char text[] = {(char)('a' + name), '\0'};
    const uint8_t disk_id[16] = {1};
    const struct tn__newcomer newcomer = {.name = text,
                                          .address = text,
                                          .disk_id = disk_id,
                                          .is_witness = is_witness,
                                          .list = list_of(state, name)};
    const struct tn__members_view view = cluster_view(state, !is_witness);
    struct tn__roster next;
    tn_assert(state->places_count < PLACES);
    if (!has_quorum(state) ||
        tn__members_admit(roster_of(state), &newcomer, &view, &next) != TN_OK) {
        return false;
    }
    state->names[state->places_count] = name;
    decide_roster(state, &next);
    return true;
}

static bool take_roster_order(struct holdings *state)
{
    return state->roster_orders-- > 0;
}

static bool add_member(struct holdings *state, uint32_t is_witness)
{
    return take_roster_order(state) && admit(state, state->places_count, is_witness != 0);
}

static bool replace_lost(struct holdings *state, uint32_t is_witness)
{
    tn_member_set lost = state->lost & state->roster.members & ~state->leaving;
    return lost != 0 && admit(state, state->names[__builtin_ctz(lost)], is_witness != 0);
}

static bool replace_member(struct holdings *state, uint32_t is_witness)
{
    return take_roster_order(state) && replace_lost(state, is_witness);
}

static bool leave(struct holdings *state, uint32_t member)
{
    struct tn__roster next;
    if ((state->roster.members & ~state->leaving & BIT(member)) == 0 || !has_quorum(state)) {
        return false;
    }
    const struct tn__members_view view = cluster_view(state, false);
    if (tn__members_leave(roster_of(state), member, &view, &next) != TN_OK) {
        return false;
    }
    decide_roster(state, &next);
    return true;
}

static bool remove_member(struct holdings *state, uint32_t member)
{
    return take_roster_order(state) && leave(state, member);
}

/* G4, X11: the survivor votes alone in the group if it is in it. Else the group is dissolved. */
static bool recover(struct holdings *state, uint32_t member)
{
    const uint8_t cluster_id[16] = {0};
    struct tn__roster next;
    if (state->recoveries == 0 || (up_of(state) & ~state->witnesses & BIT(member)) == 0) {
        return false;
    }
    tn_member_set kept =
        BIT(member) & (state->placed.version != 0 ? state->placed.members : EVERYBODY);
    tn__members_recover(roster_of(state), member, 0, cluster_id, &next);
    decide_roster(state, &next);
    state->founded = state->lack == LACKS_RECOVERY ? state->founded : state->roster.version;
    state->recoveries--;
    state->last = state->since = 1;
    state->log[1] = state->roster;
    memset(state->proposed, 0, sizeof(state->proposed));
    memset(state->stored, 0, sizeof(state->stored));
    memset(state->outside_in, 0, sizeof(state->outside_in));
    state->stored[member] = kept != 0;
    state->damaged = 0;
    const struct tn__placement placement = placement_of(state);
    if (placement.members != kept || placement.voters != kept || placement.leaving != 0) {
        state->broken = BREAKS_G4;
    }
    return true;
}

/* ---- Faults ---------------------------------------------------------------------------------- */

static bool take_fault(struct holdings *state, uint32_t member)
{
    return state->faults-- > 0 && (up_of(state) & BIT(member)) != 0;
}

static bool fail(struct holdings *state, uint32_t member)
{
    if (!take_fault(state, member)) {
        return false;
    }
    state->down |= BIT(member);
    return true;
}

static bool come_back(struct holdings *state, uint32_t unused)
{
    (void)unused;
    bool is_any_down = state->down != state->lost;
    state->down = state->lost;
    return is_any_down;
}

/* A member loses its log only if the other voters can repair it, and none of them leaves. */
static bool lose_log(struct holdings *state, uint32_t member)
{
    tn_member_set others = ~BIT(member);
    if (!take_fault(state, member) || (able_of(state) & ~state->witnesses & BIT(member)) == 0 ||
        state->leaving != 0 || !is_group_settled(state) ||
        !can_resume(state, placement_of(state).members & others) ||
        !can_lead(state, able_of(state) & others, state->log[state->last].voters)) {
        return false;
    }
    state->damaged |= BIT(member);
    state->stored[member] = 0;
    return true;
}

/* A machine is lost only if the cluster and the group can do without it at that moment. */
static bool lose_machine(struct holdings *state, uint32_t member)
{
    if (state->lost != 0 || !fail(state, member)) {
        return false;
    }
    state->lost = (uint8_t)BIT(member);
    state->stored[member] = 0;
    bool is_tolerated = has_leader(state) && can_resume(state, placement_of(state).members);
    for (uint32_t i = 0; i < 2 && state->proposed[i].version != 0; i++) {
        is_tolerated = is_tolerated && can_lead(state, able_of(state), state->proposed[i].voters);
    }
    return is_tolerated;
}

/* ---- All steps ------------------------------------------------------------------------------- */

/* The members take the first ones by themselves. */
enum { OWN_EVENTS = 8 };

const struct holdings_event holdings_events[] = {
    {"come back", come_back, 1},
    {"store", store, PLACES},
    {"commit", commit, 1},
    {"propose", propose, 1},
    {"step of the placement", step_placement, 1},
    {"be ready", be_ready, PLACES},
    {"change the voters", change_voters, 1},
    {"dismiss", dismiss, PLACES},
    {"delete", delete_part, PLACES},
    {"commit a value", commit_value, 1},
    {"change the group", change_group, 10 * (PLACES + 1)},
    {"add a member; as a witness", add_member, 2},
    {"replace the lost member; by a witness", replace_member, 2},
    {"remove", remove_member, PLACES},
    {"recover", recover, PLACES},
    {"fail", fail, PLACES},
    {"lose the log", lose_log, PLACES},
    {"lose the machine", lose_machine, PLACES},
    {NULL, NULL, 0},
};

bool holdings_go_on(struct holdings *state)
{
    state->group_orders = state->roster_orders = state->faults = 0;
    state->recoveries = state->values = 0;
    for (uint32_t i = 0; i < OWN_EVENTS; i++) {
        for (uint32_t argument = 0; argument < holdings_events[i].arguments_count; argument++) {
            if (holdings_events[i].step(state, argument)) {
                return true;
            }
        }
    }
    if (state->lost != 0) {
        return replace_lost(state, state->lost & state->witnesses) ||
               leave(state, (uint32_t)__builtin_ctz(state->lost));
    }
    tn_member_set staying = state->roster.members & ~state->leaving;
    bool lacks_member =
        (lacks_third(state) && !is_group_settled(state)) ||
        (state->leaving != 0 && !tn__has_full_majorities(staying, state->witnesses));
    return lacks_member && admit(state, state->places_count, false);
}

void holdings_found(struct holdings *state, uint32_t count, uint32_t witnesses, uint32_t founders)
{
    uint8_t all = (uint8_t)(BIT(count) - 1);
    struct tn__placement placement;
    state->roster = (struct holdings_configuration){all, all, 1};
    state->founded = state->last = state->since = 1;
    state->witnesses = (uint8_t)witnesses;
    state->places_count = (uint8_t)count;
    if (founders != 0) {
        int error = tn__placement_found(roster_of(state), 0, founders, &placement);
        tn_assert(error == TN_OK);
        decide_placement(state, &placement);
    }
    state->log[1] = founders != 0 ? state->placed : state->roster;
    for (uint32_t i = 0; i < count; i++) {
        state->names[i] = (uint8_t)i;
        state->stored[i] = state->log[1].members >> i & 1U;
    }
}

/* Only the order of the versions counts. */
static void renumber_versions(struct holdings *state)
{
    uint8_t *versions[5 + PLACES + HOLDINGS_SLOTS] = {
        &state->roster.version, &state->founded, &state->placed.version,
        &state->proposed[0].version, &state->proposed[1].version};
    uint32_t count = 5;
    uint64_t used = 1;
    for (uint32_t i = 0; i < PLACES; i++) {
        versions[count++] = &state->outside_in[i];
    }
    for (uint32_t slot = 1; slot <= state->last; slot++) {
        versions[count++] = &state->log[slot].version;
    }
    for (uint32_t i = 0; i < count; i++) {
        used |= 1ULL << *versions[i];
    }
    for (uint32_t i = 0; i < count; i++) {
        *versions[i] = (uint8_t)__builtin_popcountll(used & ((1ULL << *versions[i]) - 1));
    }
}

void holdings_normalise(struct holdings *state)
{
    for (uint32_t i = 0; i < 2 * PLACES && state->is_prompt != 0; i++) {
        tn_maybe(store(state, i % PLACES) || delete_part(state, i % PLACES));
    }
    tn_member_set inside = placement_of(state).members;
    uint8_t first = state->since;
    state->down &= state->roster.members;
    state->lost &= state->roster.members;
    state->damaged &= state->roster.members;
    for (uint32_t i = 0; i < PLACES; i++) {
        state->stored[i] = (state->roster.members & BIT(i)) != 0 ? state->stored[i] : 0;
        bool acts = (inside & BIT(i)) != 0 && state->stored[i] != 0;
        state->outside_in[i] = acts ? state->outside_in[i] : 0;
        first = state->stored[i] != 0 && state->stored[i] < first ? state->stored[i] : first;
    }
    for (uint32_t i = 0; i < PLACES; i++) {
        state->stored[i] = state->stored[i] != 0 ? (uint8_t)(state->stored[i] - first + 1) : 0;
    }
    for (uint32_t slot = 1; slot <= HOLDINGS_SLOTS; slot++) {
        uint32_t from = slot + first - 1;
        state->log[slot] =
            from <= state->last ? state->log[from] : (struct holdings_configuration){0};
    }
    state->last = (uint8_t)(state->last - first + 1);
    state->since = (uint8_t)(state->since - first + 1);
    renumber_versions(state);
}
