/* The rules of placement.h one by one, and those of the roster for witnesses and added
 * members. tests/explore/holdings_test.c searches their interplay. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include <tenure/error.h>

#include "base/crc32c.h"
#include "replica/members/membership.h"

enum { A = 1, B = 2, C = 4, D = 8, ALL = 15 };

static const struct tn__members_view everyone = {.connected = UINT32_MAX, .places = 15};

/* Members a, b ... that have founded the cluster. */
static struct tn__roster cluster_of(uint32_t count, tn_member_set witnesses)
{
    struct tn__roster roster = {.count = (uint16_t)count,
                                .last_id = (tn_node_id)count,
                                .version = 1,
                                .voter_version = 1,
                                .founded = 1,
                                .founders = (1U << count) - 1,
                                .voters = (1U << count) - 1,
                                .witnesses = witnesses};
    for (uint32_t i = 0; i < count; i++) {
        roster.ids[i] = (tn_node_id)(i + 1);
        roster.since[i] = 1;
        roster.names[i][0] = (char)('a' + i);
        snprintf(roster.addresses[i], sizeof(roster.addresses[i]), "%c:1", (char)('a' + i));
    }
    assert_true(tn__roster_valid(&roster));
    return roster;
}

static struct tn__placement placed_on(tn_member_set members, tn_member_set voters,
                                      tn_member_set leaving)
{
    return (struct tn__placement){
        .version = 1, .members = members, .voters = voters, .leaving = leaving, .is_followed = 1};
}

static struct tn__placement_view sound_view(tn_member_set voters)
{
    return (struct tn__placement_view){.is_followed = true,
                                       .is_stored = true,
                                       .voters = voters,
                                       .connected = ALL,
                                       .able = ALL,
                                       .caught_up = ALL};
}

static struct tn__newcomer newcomer(const char *name, const char *address, bool is_witness)
{
    static const uint8_t disk_id[16] = {1};
    return (struct tn__newcomer){
        .name = name, .address = address, .disk_id = disk_id, .is_witness = is_witness};
}

static void G9_a_newcomer_learns_and_votes_before_the_one_it_replaces_leaves(void **state)
{
    (void)state;
    const struct tn__roster roster = cluster_of(4, 0);
    struct tn__placement now = placed_on(ALL, A | B | C, A);
    struct tn__placement next;
    struct tn__placement_view view = sound_view(now.voters);
    view.caught_up = A | B | C;
    assert_false(tn__placement_step(&now, &roster, &view, &next));
    view.caught_up = ALL;
    assert_true(tn__placement_step(&now, &roster, &view, &next));
    assert_int_equal(next.voters, ALL);
    view.connected = view.able = B | C | D; /* a dead voter goes first */
    assert_true(tn__placement_step(&now, &roster, &view, &next));
    assert_int_equal(next.voters, B | C);
}

/* Member b has left the cluster's voters, so it can't have the leader's lease. */
static void G9_the_last_voter_that_can_lead_goes_last(void **state)
{
    (void)state;
    struct tn__roster roster = cluster_of(4, 0);
    roster.voters = A | C;
    const struct tn__placement now = placed_on(A | B | D, A | B, A | B);
    struct tn__placement_view view = sound_view(now.voters);
    struct tn__placement next;
    view.connected = A | B | C;
    assert_true(tn__placement_step(&now, &roster, &view, &next));
    assert_int_equal(next.voters, A);
}

static void G10_a_change_ends_only_when_the_voters_have_stored_it(void **state)
{
    (void)state;
    const struct tn__roster roster = cluster_of(3, 0);
    struct tn__placement now = placed_on(A | B | C, B | C, A);
    struct tn__placement next;
    struct tn__placement_view view = sound_view(now.voters);
    view.is_stored = false;
    assert_false(tn__placement_step(&now, &roster, &view, &next));
    view.is_stored = true;
    assert_true(tn__placement_step(&now, &roster, &view, &next));
    assert_int_equal(next.members, B | C);
    assert_false(tn__placement_has_changed(&next, &roster, 0, A));
    now = next;
    view.is_stored = false;
    assert_false(tn__placement_step(&now, &roster, &view, &next));
    view.is_stored = true;
    assert_true(tn__placement_step(&now, &roster, &view, &next));
    assert_true(tn__placement_has_changed(&next, &roster, 0, A));
}

static void G10_a_member_that_has_a_later_configuration_deletes_nothing(void **state)
{
    (void)state;
    struct tn__placement placement = placed_on(B, B, 0);
    placement.version = 5;
    assert_true(tn__placement_releases(&placement, 0, 5));
    assert_false(tn__placement_releases(&placement, 0, 6));
    assert_false(tn__placement_releases(&placement, 1, 5));
    placement.members = placement.voters = 0;
    assert_false(tn__placement_releases(&placement, 0, 5)); /* a dissolved group keeps its data */
}

static void G11_the_only_full_member_is_needed(void **state)
{
    (void)state;
    const struct tn__roster roster = cluster_of(4, D);
    struct tn__placement placement = placed_on(A | D, A | D, 0);
    struct tn__placement next;
    assert_int_equal(tn__placement_needed(&placement, &roster, true), A);
    assert_int_equal(tn__placement_change(&placement, &roster, 0, A, &next), TN_ERROR_ONLY_COPY);
    assert_int_equal(tn__placement_change(&placement, &roster, B, A, &next), TN_OK);
    assert_int_equal(tn__placement_needed(&next, &roster, true) & A, A); /* b has nothing yet */
    placement = placed_on(A | B | D, A | B | D, 0);
    assert_int_equal(tn__placement_needed(&placement, &roster, false), 0);

    const struct tn__roster two_witnesses = cluster_of(4, C | D);
    placement = placed_on(A | B | C | D, A | B | C | D, 0);
    assert_int_equal(tn__placement_needed(&placement, &two_witnesses, false), A | B);
    assert_int_equal(tn__placement_needed(&placement, &two_witnesses, true), 0);
    placement = placed_on(A | B | C | D, A | C, 0); /* X2: d would get no vote without b */
    assert_int_equal(tn__placement_needed(&placement, &two_witnesses, false), A);
}

static void G11_a_successor_takes_over_and_a_survivor_goes_on_alone(void **state)
{
    (void)state;
    const struct tn__roster roster = cluster_of(4, 0);
    const struct tn__placement decided = placed_on(A | B | C, A | B | C, 0);
    const struct tn__newcomer successor = newcomer("c", "c:1", false);
    const struct tn__members_view view = {.connected = A | B | D, .places = 15};
    struct tn__roster next;
    assert_int_equal(tn__members_admit(&roster, &successor, &view, &next), TN_OK);
    struct tn__placement placement = tn__placement_resolve(&decided, &next);
    assert_int_equal(placement.members, A | B | C | 16);
    assert_int_equal(placement.leaving, C);
    tn__members_recover(&roster, 0, 1, roster.cluster_id, &next);
    assert_int_equal(tn__placement_resolve(&decided, &next).voters, A);
    tn__members_recover(&roster, 3, 1, roster.cluster_id, &next);
    assert_int_equal(tn__placement_resolve(&decided, &next).members, 0);
}

static void X2_each_majority_of_a_group_has_a_full_voter(void **state)
{
    (void)state;
    const struct tn__roster roster = cluster_of(4, C | D);
    struct tn__placement placement;
    struct tn__placement next;
    assert_int_equal(tn__placement_found(&roster, 0, A | C | D, &placement), TN_ERROR_LAST_VOTER);
    assert_int_equal(tn__placement_found(&roster, 0, ALL, &placement), TN_OK);
    assert_int_equal(tn__placement_change(&placement, &roster, 0, A, &next), TN_ERROR_LAST_VOTER);
}

static void X2_each_majority_of_the_cluster_has_a_full_voter(void **state)
{
    (void)state;
    const struct tn__newcomer witness = newcomer("w", "w:1", true);
    struct tn__roster roster = cluster_of(4, C | D);
    struct tn__roster next;
    assert_int_equal(tn__members_leave(&roster, 0, &everyone, &next), TN_ERROR_LAST_VOTER);
    assert_int_equal(tn__members_admit(&roster, &witness, &everyone, &next), TN_ERROR_LAST_VOTER);
    assert_int_equal(tn__members_leave(&roster, 2, &everyone, &next), TN_OK);
}

static void X2_a_witness_waits_while_a_full_voter_may_have_to_be_removed(void **state)
{
    (void)state;
    struct tn__roster roster = cluster_of(4, C | D);
    const struct tn__members_view without_b = {.connected = A | C | D};
    tn_member_set voters;
    roster.voters = A | B | C;
    roster.ready = roster.wanted = D;
    assert_true(tn__members_next_voters(&roster, &everyone, &voters));
    assert_false(tn__members_next_voters(&roster, &without_b, &voters));
    /* It gets no vote after a has left either, so a group does not wait for it. */
    roster.leaving = A;
    const struct tn__placement placement = placed_on(ALL, A | B | C, A | C);
    const struct tn__placement_view view = sound_view(placement.voters);
    struct tn__placement next;
    assert_true(tn__placement_step(&placement, &roster, &view, &next));
    assert_int_equal(next.voters, B | C);
}

static void G11_only_a_full_member_keeps_its_vote_in_the_cluster_for_its_groups(void **state)
{
    (void)state;
    struct tn__roster roster = cluster_of(4, D);
    const struct tn__members_view view = {.connected = ALL, .placed = ALL};
    tn_member_set voters;
    roster.leaving = C;
    assert_false(tn__members_next_voters(&roster, &view, &voters));
    roster.leaving = D;
    assert_true(tn__members_next_voters(&roster, &view, &voters));
    assert_int_equal(voters, A | B | C);
}

static void G11_a_leaver_goes_first_if_G1_keeps_its_successor_from_voting(void **state)
{
    (void)state;
    const struct tn__listed list = {2, {tn__crc32c(0, "a", 1), tn__crc32c(0, "b", 1)}};
    const struct tn__listed lists[5] = {list, list};
    struct tn__members_view view = {.connected = UINT32_MAX, .placed = ALL, .lists = lists};
    struct tn__roster roster = cluster_of(5, 0);
    tn_member_set voters;
    roster.ready = roster.voters - ALL;
    roster.voters = ALL;
    roster.leaving = C;
    assert_true(tn__members_next_voters(&roster, &view, &voters));
    assert_int_equal(voters, A | B | D);
    view.last_placed = C; /* no other member could lead its group */
    assert_false(tn__members_next_voters(&roster, &view, &voters));
}

static void X8_no_configuration_is_proposed_while_another_one_is_undecided(void **state)
{
    (void)state;
    const struct tn__roster roster = cluster_of(4, 0);
    const struct tn__placement placement = placed_on(A | B | C, A | B | C, 0);
    struct tn__placement_view view = sound_view(A | B);
    assert_true(tn__placement_may_follow(&placement, &roster, &view));
    view.is_changing = true;
    assert_false(tn__placement_may_follow(&placement, &roster, &view));
}

/* A leaves the cluster. Do the next voters lack it? */
static bool loses_its_vote(struct tn__placement placement, tn_member_set connected)
{
    struct tn__roster roster = cluster_of(4, D);
    struct tn__placed_members placed = {0};
    tn_member_set voters;
    roster.leaving = A;
    placement.is_followed = 0;
    tn__placed_members_add(&placed, &placement, &roster);
    const struct tn__members_view view = {
        .connected = connected, .placed = placed.members, .last_placed = placed.last};
    return tn__members_next_voters(&roster, &view, &voters) && (voters & A) == 0;
}

static void G11_a_leaver_keeps_its_vote_while_the_log_of_its_group_may_need_it(void **state)
{
    (void)state;
    assert_false(loses_its_vote(placed_on(A | B | D, B | D, A), ALL));
    assert_false(loses_its_vote(placed_on(A | B, A | B, A), ALL & ~A)); /* B may not vote yet */
    assert_true(loses_its_vote(placed_on(A | B | C, A | B | C, A), ALL & ~A));
    assert_true(loses_its_vote(placed_on(B | D, B | D, 0), ALL));
}

static void an_added_member_replaces_none_and_leaves_a_place_for_its_node(void **state)
{
    (void)state;
    const struct tn__roster roster = cluster_of(3, 0);
    struct tn__members_view view = {.connected = A | B, .lost = C, .places = 5};
    struct tn__newcomer added = newcomer("c", "c:1", false);
    struct tn__roster next;
    assert_int_equal(tn__members_announce(&roster, &added, &view, &next), TN_OK);
    assert_int_equal(next.version, roster.version);
    added.address = "d:1";
    assert_int_equal(tn__members_announce(&roster, &added, &view, &next), TN_ERROR_HELD);
    added.name = "d";
    assert_int_equal(tn__members_announce(&roster, &added, &view, &next), TN_OK);
    assert_int_equal(tn__roster_members(&next), ALL);
    view.places = 4;
    assert_int_equal(tn__members_announce(&roster, &added, &view, &next), TN_ERROR_FULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(G9_a_newcomer_learns_and_votes_before_the_one_it_replaces_leaves),
        cmocka_unit_test(G9_the_last_voter_that_can_lead_goes_last),
        cmocka_unit_test(G10_a_change_ends_only_when_the_voters_have_stored_it),
        cmocka_unit_test(G10_a_member_that_has_a_later_configuration_deletes_nothing),
        cmocka_unit_test(G11_the_only_full_member_is_needed),
        cmocka_unit_test(G11_a_successor_takes_over_and_a_survivor_goes_on_alone),
        cmocka_unit_test(X2_each_majority_of_a_group_has_a_full_voter),
        cmocka_unit_test(X2_each_majority_of_the_cluster_has_a_full_voter),
        cmocka_unit_test(X2_a_witness_waits_while_a_full_voter_may_have_to_be_removed),
        cmocka_unit_test(G11_only_a_full_member_keeps_its_vote_in_the_cluster_for_its_groups),
        cmocka_unit_test(G11_a_leaver_goes_first_if_G1_keeps_its_successor_from_voting),
        cmocka_unit_test(X8_no_configuration_is_proposed_while_another_one_is_undecided),
        cmocka_unit_test(G11_a_leaver_keeps_its_vote_while_the_log_of_its_group_may_need_it),
        cmocka_unit_test(an_added_member_replaces_none_and_leaves_a_place_for_its_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
