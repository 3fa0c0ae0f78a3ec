/* Exhaustive search of what the members hold of one group: everything, only votes, or nothing. It
 * has three full members and a witness. An operator makes any two changes at any moments. Or it
 * makes one, a value is committed, and a member fails and comes back, or loses its log.
 *
 * The rules are the real code: replica/placement.h, and X3 of log/log_witness.h. The log is
 * modelled. Each slot has the configuration that governs after it. A proposed configuration is
 * committed at any later time, and each member stores slots as committed whenever it can. A member
 * that has been outside may act on that knowledge for ever. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#include "base/random.h"
#include "lease/quorum.h"
#include "log/log_witness.h"
#include "replica/placement.h"

enum { A, B, C, W, MEMBERS, SLOTS = 14, SEEN_BITS = 21 };

#define BIT(member) (1U << (member))
#define ALL (BIT(MEMBERS) - 1)
#define FULL (ALL & ~BIT(W))

/* A rule that the search leaves out. */
enum lack { LACKS_NONE, LACKS_LEARNING, LACKS_STORING, LACKS_VERSION, LACKS_RELEASE, LACKS_COPIES };

struct configuration {
    uint8_t members;
    uint8_t voters;
    uint8_t version; /* 0: there is none */
};

struct group {
    struct configuration placed;
    uint8_t leaving;
    uint8_t is_followed;
    struct configuration log[SLOTS + 1]; /* from 1 on */
    struct configuration proposed;
    uint8_t last;
    uint8_t since;               /* the slot of the newest configuration; later ones have a value */
    uint8_t stored[MEMBERS];     /* as committed; of the witness: its position */
    uint8_t outside_in[MEMBERS]; /* the last version without it that it may still act on */
    uint8_t down;
    uint8_t damaged;
    uint8_t orders; /* that are left */
    uint8_t faults;
    uint8_t values;
};

struct search {
    enum lack lack;
    struct tn__roster roster;
    uint32_t *seen; /* 1 more than the index in `queue` */
    struct group *queue;
    size_t count;
    const char *broken;
};

static struct tn__placement placement_of(const struct group *group)
{
    return (struct tn__placement){.version = group->placed.version,
                                  .members = group->placed.members,
                                  .voters = group->placed.voters,
                                  .leaving = group->leaving,
                                  .is_followed = group->is_followed};
}

static void decide(struct group *group, const struct tn__placement *placement)
{
    group->placed = (struct configuration){(uint8_t)placement->members, (uint8_t)placement->voters,
                                           (uint8_t)(group->placed.version + 1)};
    group->leaving = (uint8_t)placement->leaving;
    group->is_followed = (uint8_t)placement->is_followed;
}

static tn_member_set able_of(const struct group *group)
{
    return group->placed.members & ~group->down & ~group->damaged;
}

static tn_member_set holders_of(const struct group *group, uint32_t slot)
{
    tn_member_set holders = 0;
    for (uint32_t i = A; i <= C; i++) {
        holders |= group->stored[i] >= slot ? BIT(i) : 0;
    }
    return holders & ~group->damaged;
}

/* ---- Invariants ------------------------------------------------------------------------------ */

/* After a restart of all, can these members go on from their disks, with a full voter as leader? */
static bool can_resume(const struct group *group, tn_member_set members)
{
    uint32_t slot = group->last;
    members &= ~group->damaged;
    while (slot > 0 && (holders_of(group, slot) & members) == 0) {
        slot--;
    }
    if (slot == 0 || ((members & BIT(W)) != 0 && group->stored[W] > slot)) {
        return false;
    }
    for (; slot <= group->last; slot++) {
        if (!tn__quorum_reached(members & group->log[slot].voters, group->log[slot].voters)) {
            return false;
        }
    }
    return true;
}

static const char *judge(const struct search *search, const struct group *group)
{
    const struct tn__placement placement = placement_of(group);
    tn_member_set voters = group->log[group->last].voters;
    if (!tn__has_full_majorities(voters, BIT(W))) {
        return "inv.X2";
    }
    if (!can_resume(group, placement.members)) {
        return "inv.G10";
    }
    bool has_spare = tn__placement_is_settled(&placement, &search->roster) &&
                     tn__members_in(voters) >= 3 && group->damaged == 0;
    for (uint32_t i = 0; i < MEMBERS && has_spare; i++) {
        if (!can_resume(group, voters & ~BIT(i))) {
            return "inv.spare";
        }
    }
    return NULL;
}

/* Clear what no later step reads, so that equal states have equal bytes. */
static void normalise(struct group *group)
{
    uint8_t first = group->since;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        bool acts = (group->placed.members & BIT(i)) != 0 && group->stored[i] != 0;
        group->outside_in[i] = acts ? group->outside_in[i] : 0;
        first = group->stored[i] != 0 && group->stored[i] < first ? group->stored[i] : first;
    }
    uint8_t *versions[2 + MEMBERS + SLOTS] = {&group->placed.version, &group->proposed.version};
    uint32_t count = 2;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        group->stored[i] = group->stored[i] != 0 ? (uint8_t)(group->stored[i] - first + 1) : 0;
        versions[count++] = &group->outside_in[i];
    }
    for (uint32_t slot = 1; slot <= SLOTS; slot++) {
        uint32_t from = slot + first - 1;
        group->log[slot] = from <= group->last ? group->log[from] : (struct configuration){0};
        versions[count++] = &group->log[slot].version;
    }
    group->last = (uint8_t)(group->last - first + 1);
    group->since = (uint8_t)(group->since - first + 1);
    uint64_t used = 0; /* only the order of the versions counts */
    for (uint32_t i = 0; i < count; i++) {
        used |= 1ULL << *versions[i];
    }
    for (uint32_t i = 0; i < count; i++) {
        *versions[i] = (uint8_t)__builtin_popcountll((used | 1) & ((1ULL << *versions[i]) - 1));
    }
}

static void reach(struct search *search, struct group group)
{
    uint64_t hash = 0;
    normalise(&group);
    for (size_t i = 0; i < sizeof(group); i++) {
        hash = (hash ^ ((const uint8_t *)&group)[i]) * 0x100000001b3U;
    }
    size_t at = tn__random_next(&hash) >> (64 - SEEN_BITS);
    while (search->seen[at] != 0 &&
           memcmp(&search->queue[search->seen[at] - 1], &group, sizeof(group)) != 0) {
        at = (at + 1) % (1U << SEEN_BITS);
    }
    if (search->seen[at] == 0) {
        assert_true(search->count < 3U << (SEEN_BITS - 2));
        search->queue[search->count++] = group;
        search->seen[at] = (uint32_t)search->count;
        search->broken = search->broken != NULL ? search->broken : judge(search, &group);
    }
}

/* ---- Steps: each returns false if it can't be taken ------------------------------------------ */

static bool has_leader(const struct group *group)
{
    tn_member_set voters = group->log[group->last].voters;
    return tn__quorum_reached(able_of(group) & voters, voters) &&
           (able_of(group) & voters & FULL) != 0;
}

static bool governs(const struct search *search, const struct group *group)
{
    const struct configuration *newest = &group->log[group->last];
    const struct tn__placement placement = placement_of(group);
    const struct tn_log_configuration configuration = {
        .voters = newest->voters,
        .learners = newest->members & ~newest->voters,
        .version = search->lack == LACKS_VERSION ? UINT8_MAX : newest->version};
    return tn__placement_governs(&placement, &search->roster, &configuration);
}

static tn_member_set caught_up(const struct search *search, const struct group *group)
{
    return search->lack == LACKS_LEARNING ? ALL : holders_of(group, group->since) | BIT(W);
}

static bool step_placement(const struct search *search, struct group *group)
{
    const struct tn__placement placement = placement_of(group);
    tn_member_set voters = group->log[group->last].voters;
    tn_member_set holders = holders_of(group, group->since) & voters;
    const struct tn__placement_view view = {.is_followed = governs(search, group),
                                            .is_stored = holders == (voters & FULL) ||
                                                         tn__quorum_reached(holders, voters) ||
                                                         search->lack == LACKS_STORING,
                                            .voters = voters,
                                            .connected = ALL & ~group->down,
                                            .able = able_of(group),
                                            .caught_up = caught_up(search, group) & ~group->down};
    struct tn__placement next;
    if (!has_leader(group) || !tn__placement_step(&placement, &search->roster, &view, &next)) {
        return false;
    }
    decide(group, &next);
    return true;
}

/* As follow_roster() in replica_reconfigure.c. */
static bool propose(const struct search *search, struct group *group)
{
    tn_member_set voters = group->placed.voters;
    tn_member_set promoted = voters & ~group->log[group->last].voters;
    if (!has_leader(group) || group->proposed.version != 0 || governs(search, group) ||
        !tn__quorum_reached(able_of(group) & voters, voters) ||
        (promoted & ~caught_up(search, group)) != 0) {
        return false;
    }
    group->proposed = group->placed;
    return true;
}

static bool commit(struct search *search, struct group *group)
{
    if (!has_leader(group) || group->proposed.version == 0) {
        return false;
    }
    assert_true(group->last < SLOTS);
    tn_member_set promoted = group->proposed.voters & ~group->log[group->last].voters & FULL;
    if ((promoted & ~holders_of(group, 1) & ~group->damaged) != 0) {
        search->broken = "inv.G9";
    }
    group->log[++group->last] = group->proposed;
    group->proposed = (struct configuration){0};
    group->since = group->last;
    return true;
}

static bool commit_value(struct group *group)
{
    if (!has_leader(group) || group->values == 0) {
        return false;
    }
    group->values--;
    group->log[group->last + 1] = group->log[group->last];
    group->last++;
    return true;
}

static bool store(const struct search *search, struct group *group, uint32_t member)
{
    const struct configuration *newest = &group->log[group->last];
    struct tn__log_copies copies = {
        .voters = newest->voters, .members = newest->members, .witnesses = BIT(W)};
    copies.leaving = group->leaving;
    for (uint32_t i = A; i <= C; i++) {
        copies.stored[i] = group->stored[i];
    }
    uint8_t slot = member != W                    ? group->last
                   : search->lack == LACKS_COPIES ? (uint8_t)tn__log_copies_last(&copies)
                                                  : (uint8_t)tn__log_copies_safe(&copies);
    if (!has_leader(group) || (group->placed.members & ~group->down & BIT(member)) == 0 ||
        (newest->members & BIT(member)) == 0 || slot <= group->stored[member]) {
        return false;
    }
    group->stored[member] = slot;
    group->damaged &= (uint8_t)~BIT(member);
    return true;
}

static bool delete_part(struct search *search, struct group *group, uint32_t member)
{
    bool is_inside = (group->placed.members & BIT(member)) != 0;
    const struct tn__placement known = {.version = is_inside ? group->outside_in[member]
                                                             : group->placed.version,
                                        .members = ALL & ~BIT(member)};
    uint32_t own = search->lack == LACKS_RELEASE ? 0 : group->log[group->stored[member]].version;
    if (member == W || group->stored[member] == 0 || !tn__placement_releases(&known, member, own)) {
        return false;
    }
    if (((group->log[group->last].voters | group->proposed.voters) & BIT(member)) != 0) {
        search->broken = "inv.G10";
    }
    group->stored[member] = 0;
    group->damaged |= BIT(member); /* W3 */
    return true;
}

static bool order(const struct search *search, struct group *group, tn_member_set added,
                  tn_member_set removed)
{
    const struct tn__placement placement = placement_of(group);
    tn_member_set staying = placement.members & ~placement.leaving;
    struct tn__placement next;
    if (group->orders == 0 || (added & staying) != 0 || (removed & ~staying) != 0 ||
        (added | removed) == 0 ||
        tn__placement_change(&placement, &search->roster, added, removed, &next) != TN_OK) {
        return false;
    }
    for (uint32_t i = A; i <= C; i++) {
        bool returns = (added & ~placement.members & BIT(i)) != 0 && group->stored[i] != 0;
        group->outside_in[i] = returns ? group->placed.version : group->outside_in[i];
    }
    group->orders--;
    decide(group, &next);
    return true;
}

/* A member fails at any moment. It loses its log only if the other voters can repair it. */
static bool fault(const struct search *search, struct group *group, uint32_t member, bool loses)
{
    const struct tn__placement placement = placement_of(group);
    bool is_repairable =
        tn__placement_is_settled(&placement, &search->roster) &&
        tn__quorum_reached(able_of(group) & placement.voters & ~BIT(member), placement.voters) &&
        member != W && (able_of(group) & placement.voters & FULL & ~BIT(member)) != 0;
    if (group->faults == 0 || (placement.members & BIT(member)) == 0 || (loses && !is_repairable)) {
        return false;
    }
    group->faults--;
    group->down |= loses ? 0 : BIT(member);
    group->damaged |= loses ? BIT(member) : 0;
    group->stored[member] = loses ? 0 : group->stored[member];
    return true;
}

#define TRY(step)                                                                                  \
    do {                                                                                           \
        struct group next = *group;                                                                \
        if (step) {                                                                                \
            reach(search, next);                                                                   \
        }                                                                                          \
    } while (0)

static void step_group(struct search *search, const struct group *group)
{
    TRY(step_placement(search, &next));
    TRY(propose(search, &next));
    TRY(commit(search, &next));
    TRY(commit_value(&next));
    TRY((next.down = 0, group->down != 0));
    for (uint32_t i = 0; i < MEMBERS; i++) {
        TRY(store(search, &next, i));
        TRY(delete_part(search, &next, i));
        TRY(fault(search, &next, i, false));
        TRY(fault(search, &next, i, true));
        TRY(order(search, &next, 0, BIT(i)));
        for (uint32_t removed = 0; removed <= MEMBERS; removed++) {
            TRY(order(search, &next, BIT(i), BIT(removed) & ALL));
        }
    }
}

/* Progress: does the change end, once nothing fails any more? */
static bool settles(struct search *search, struct group group)
{
    group.down = 0;
    for (bool moves = true; moves;) {
        moves = false;
        for (uint32_t i = 0; i < MEMBERS; i++) {
            moves = store(search, &group, i) || moves;
        }
        moves = moves || commit(search, &group) || propose(search, &group) ||
                step_placement(search, &group);
    }
    const struct tn__placement placement = placement_of(&group);
    return tn__placement_is_settled(&placement, &search->roster) && governs(search, &group);
}

/* The invariant that some execution breaks, of a group that is founded on these members. */
static const char *explore(enum lack lack, tn_member_set founders, uint8_t orders, uint8_t faults)
{
    static struct search search;
    search = (struct search){.lack = lack,
                             .roster = {.version = 1, .count = MEMBERS, .ids = {1, 2, 3, 4}},
                             .seen = calloc(1U << SEEN_BITS, sizeof(uint32_t)),
                             .queue = calloc(1U << SEEN_BITS, sizeof(struct group))};
    assert_true(search.seen != NULL && search.queue != NULL);
    search.roster.voters = ALL;
    search.roster.witnesses = BIT(W);
    struct group first = {
        .last = 1, .since = 1, .orders = orders, .faults = faults, .values = orders < 2};
    struct tn__placement placement;
    assert_int_equal(tn__placement_found(&search.roster, 0, founders, &placement), TN_OK);
    decide(&first, &placement);
    first.log[1] = first.placed;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        first.stored[i] = founders >> i & 1U;
    }
    reach(&search, first);
    for (size_t i = 0; i < search.count && search.broken == NULL; i++) {
        const struct group group = search.queue[i];
        step_group(&search, &group);
        search.broken =
            search.broken != NULL || settles(&search, group) ? search.broken : "progress";
    }
    printf("# %zu states\n", search.count);
    free(search.seen);
    free(search.queue);
    return search.broken != NULL ? search.broken : "none";
}

static void no_execution_breaks_an_invariant_or_keeps_a_change_from_ending(void **state)
{
    (void)state;
    const tn_member_set founders[] = {BIT(A), BIT(A) | BIT(B), FULL, BIT(A) | BIT(B) | BIT(W)};
    for (uint32_t i = 0; i < sizeof(founders) / sizeof(founders[0]); i++) {
        assert_string_equal(explore(LACKS_NONE, founders[i], 1, 1), "none");
        assert_string_equal(explore(LACKS_NONE, founders[i], 2, 0), "none");
    }
}

static void G9_without_learning_a_voter_lacks_the_log(void **state)
{
    (void)state;
    assert_string_equal(explore(LACKS_LEARNING, BIT(A), 1, 0), "inv.G9");
}

static void G10_without_storing_a_settled_group_needs_a_former_voter(void **state)
{
    (void)state;
    assert_string_equal(explore(LACKS_STORING, BIT(A) | BIT(B), 1, 0), "inv.spare");
}

static void G10_without_the_version_a_late_configuration_has_a_voter_outside(void **state)
{
    (void)state;
    assert_string_equal(explore(LACKS_VERSION, BIT(A), 2, 1), "inv.G10");
}

static void G10_without_the_release_rule_a_member_that_is_back_deletes(void **state)
{
    (void)state;
    assert_string_equal(explore(LACKS_RELEASE, FULL, 2, 0), "inv.G10");
}

static void X3_without_two_copies_one_lost_member_stops_the_group(void **state)
{
    (void)state;
    assert_string_equal(explore(LACKS_COPIES, BIT(A) | BIT(B) | BIT(W), 0, 0), "inv.spare");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_execution_breaks_an_invariant_or_keeps_a_change_from_ending),
        cmocka_unit_test(G9_without_learning_a_voter_lacks_the_log),
        cmocka_unit_test(G10_without_storing_a_settled_group_needs_a_former_voter),
        cmocka_unit_test(G10_without_the_version_a_late_configuration_has_a_voter_outside),
        cmocka_unit_test(G10_without_the_release_rule_a_member_that_is_back_deletes),
        cmocka_unit_test(X3_without_two_copies_one_lost_member_stops_the_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
