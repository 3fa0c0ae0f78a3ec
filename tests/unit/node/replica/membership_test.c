/* The admission of members, questions about the roster, and the state machine of the cluster log.
 * planner_test.c has the other changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <tenure/error.h>

#include "common/node_base/feature_level.h"
#include "node/replica/members/membership.h"

static void *resize(void *context, void *block, size_t bytes)
{
    int *blocks = context;
    *blocks += block == NULL ? 1 : 0;
    *blocks -= bytes == 0 ? 1 : 0;
    if (bytes == 0) {
        free(block);
        return NULL;
    }
    return realloc(block, bytes);
}

/* Members a, b ... that have founded the cluster. */
static struct tn__roster founded_by(uint32_t count)
{
    struct tn__roster roster = {.count = (uint16_t)count,
                                .last_id = (tn_node_id)count,
                                .version = 1,
                                .voter_version = 1,
                                .founded = 1,
                                .founders = (1U << count) - 1,
                                .voters = (1U << count) - 1};
    for (uint32_t i = 0; i < count; i++) {
        roster.ids[i] = (tn_node_id)(i + 1);
        roster.since[i] = 1;
        roster.names[i][0] = (char)('a' + i);
        snprintf(roster.addresses[i], sizeof(roster.addresses[i]), "host-%u:1", i);
    }
    assert_true(tn__roster_valid(&roster));
    return roster;
}

static int admit(const struct tn__roster *from, const char *name, const char *address, uint8_t disk,
                 const struct tn__members_view *view, struct tn__roster *to)
{
    uint8_t disk_id[16];
    memset(disk_id, disk, sizeof(disk_id));
    const struct tn__newcomer newcomer = {.name = name, .address = address, .disk_id = disk_id};
    return tn__members_admit(from, &newcomer, view, to);
}

/* ---- Rules ----------------------------------------------------------------------------------- */

static void a_newcomer_gets_an_id_of_its_own_and_learns(void **state)
{
    (void)state;
    const struct tn__roster one = founded_by(1);
    const struct tn__members_view view = {.connected = 1, .places = TN_MEMBERS_MAX};
    struct tn__roster two;
    struct tn__roster again;
    assert_int_equal(admit(&one, "b", "host-b:1", 7, &view, &two), TN_OK);
    assert_int_equal(two.version, 2);
    assert_int_equal(two.voter_version, 1);
    assert_int_equal(two.ids[1], 2);
    assert_int_equal(two.voters, 1);
    assert_int_equal(admit(&two, "b", "host-b:1", 7, &view, &again), TN_OK); /* it has not heard */
    assert_int_equal(again.version, 2);
    assert_int_equal(admit(&one, "b", "", 7, &view, &two), TN_ERROR_INVALID);
}

static void a_name_is_given_to_another_node_only_if_its_member_is_gone(void **state)
{
    (void)state;
    const struct tn__roster three = founded_by(3);
    const struct tn__members_view all = {.connected = 7, .places = TN_MEMBERS_MAX};
    const struct tn__members_view without_c = {.connected = 3, .places = TN_MEMBERS_MAX};
    const struct tn__members_view lost_c = {.connected = 3, .lost = 4, .places = TN_MEMBERS_MAX};
    struct tn__roster next;
    assert_int_equal(admit(&three, "c", "host-2:1", 7, &all, &next), TN_ERROR_HELD);
    assert_int_equal(admit(&three, "c", "elsewhere:1", 7, &without_c, &next), TN_ERROR_HELD);
    assert_int_equal(admit(&three, "c", "elsewhere:1", 7, &lost_c, &next), TN_OK);
    assert_int_equal(admit(&three, "c", "host-2:1", 7, &without_c, &next), TN_OK);
    assert_int_equal(next.leaving, 4);
    assert_int_equal(next.ids[3], 4); /* never the id of the former one */
    assert_int_equal(tn__roster_find_name(&next, "c"), 3);
    assert_true(tn__roster_is_replaced(&next, 2));
    next.leaving |= 8;
    next.ids[2] = 5; /* both leave, and the newer one has the lower place */
    assert_int_equal(tn__roster_find_name(&next, "c"), 2);
}

static void an_address_is_given_to_another_node_only_if_its_member_is_not_connected(void **state)
{
    (void)state;
    struct tn__roster three = founded_by(3);
    const struct tn__members_view all = {.connected = 7, .places = TN_MEMBERS_MAX};
    const struct tn__members_view without_c = {.connected = 3, .places = TN_MEMBERS_MAX};
    struct tn__roster next;
    assert_int_equal(admit(&three, "d", "host-2:1", 7, &all, &next), TN_ERROR_WRONG_MEMBER);
    assert_int_equal(admit(&three, "d", "host-2:1", 7, &without_c, &next), TN_OK);
    snprintf(three.addresses[2], sizeof(three.addresses[2]), "localhost:1,host-2:1");
    assert_int_equal(admit(&three, "d", "localhost:1", 7, &all, &next), TN_OK);
}

static void E12_a_place_means_its_member_only_since_that_has_come(void **state)
{
    (void)state;
    struct tn__roster roster = founded_by(3);
    roster.version = 9;
    roster.since[2] = 7;
    assert_true(tn__members_means(&roster, 1, 1));
    assert_false(tn__members_means(&roster, 2, 6));
    assert_true(tn__members_means(&roster, 2, 7));
}

static void G2_a_configuration_names_members_and_not_places(void **state)
{
    (void)state;
    const struct tn__roster two = founded_by(2);
    const struct tn__members_view view = {.connected = 3, .places = 3};
    struct tn_log_configuration newest = {.version = 1, .voters = 3};
    struct tn__roster three;
    assert_true(tn__members_govern(&two, &newest));
    assert_int_equal(admit(&two, "c", "host-c:1", 7, &view, &three), TN_OK);
    assert_false(tn__members_govern(&three, &newest));
    newest.learners = 4;
    assert_false(tn__members_govern(&three, &newest)); /* this was a former member in that place */
    newest.version = three.version;
    assert_true(tn__members_govern(&three, &newest));
}

static void C9_locks_go_to_a_voter_that_stays_and_that_clients_reach(void **state)
{
    (void)state;
    struct tn__roster roster = founded_by(4);
    roster.voters = 7; /* the fourth only learns */
    assert_int_equal(tn__members_successor(&roster, 0, 14), 1);
    assert_int_equal(tn__members_successor(&roster, 0, 12), 2);
    roster.leaving = 2;
    assert_int_equal(tn__members_successor(&roster, 0, 14), 2);
    assert_int_equal(tn__members_successor(&roster, 0, 2), 1);
    assert_int_equal(tn__members_successor(&roster, 0, 9), -1);
}

/* ---- The cluster log ------------------------------------------------------------------------- */

static void execute(struct tn__cluster_log *cluster_log, const struct tn__roster *roster)
{
    uint8_t bytes[TN_ROSTER_BYTES_MAX];
    const struct tn_execution execution = {.bytes = bytes,
                                           .bytes_count = tn__roster_write(bytes, roster)};
    const struct tn_state_machine machine = tn__cluster_log_machine(cluster_log);
    assert_int_equal(machine.execute(machine.data, &execution), TN_EXECUTED);
}

static void name_groups(struct tn__cluster_log *cluster_log, const struct tn__roster *roster,
                        uint32_t count, const uint32_t *groups)
{
    uint8_t bytes[TN_ROSTER_BYTES_MAX];
    const struct tn_execution execution = {
        .bytes = bytes, .bytes_count = tn__founding_write(bytes, roster, groups, count)};
    const struct tn_state_machine machine = tn__cluster_log_machine(cluster_log);
    assert_int_equal(machine.execute(machine.data, &execution), TN_EXECUTED);
}

/* False: there was none. */
static bool take_decisions(struct tn__cluster_log *cluster_log, struct tn__group_table **table)
{
    struct tn__group_decision *taken;
    assert_true(tn__cluster_log_take_decisions(cluster_log, table, &taken));
    bool has_news = taken != NULL;
    tn__decisions_free(taken, cluster_log->memory);
    return has_news;
}

static int raise_level(struct tn__cluster_log *cluster_log, uint32_t level, uint32_t version,
                       size_t length)
{
    uint8_t bytes[TN_LEVEL_VALUE_BYTES + 1] = {0};
    const struct tn_execution execution = {.bytes = bytes, .bytes_count = length};
    const struct tn_state_machine machine = tn__cluster_log_machine(cluster_log);
    tn__level_value_write(bytes, level, version);
    return machine.execute(machine.data, &execution);
}

static void U3_a_level_counts_for_the_newest_roster_only(void **state)
{
    (void)state;
    enum { BYTES = TN_LEVEL_VALUE_BYTES };
    int blocks = 0;
    const struct tn__memory memory = {.context = &blocks, .allocate = resize};
    struct tn__cluster_log cluster_log;
    const struct tn__roster one = founded_by(1);
    struct tn__roster moved;
    tn__cluster_log_init(&cluster_log, &memory, &one, 3);
    assert_int_equal(raise_level(&cluster_log, 2, 1, BYTES), TN_EXECUTED);
    assert_int_equal(tn__cluster_log_take_level(&cluster_log), 2);
    tn__members_move(&one, 0, "there:1", &moved);
    execute(&cluster_log, &moved);
    assert_int_equal(raise_level(&cluster_log, 3, 1, BYTES), TN_EXECUTED);
    assert_int_equal(raise_level(&cluster_log, 4, 1, BYTES), TN_EXECUTED);
    assert_int_equal(tn__cluster_log_take_level(&cluster_log), 0);
    assert_int_equal(raise_level(&cluster_log, 3, 2, BYTES), TN_EXECUTED);
    assert_int_equal(raise_level(&cluster_log, 2, 2, BYTES), TN_EXECUTED); /* a late one */
    assert_int_equal(raise_level(&cluster_log, 4, 2, BYTES), TN_EXECUTE_UNKNOWN);
    assert_int_equal(raise_level(&cluster_log, 3, 2, BYTES + 1), TN_EXECUTE_UNKNOWN);
    assert_int_equal(tn__cluster_log_take_level(&cluster_log), 3);
    tn__cluster_log_free(&cluster_log);
    assert_int_equal(blocks, 0);
}

static void of_two_changes_at_once_one_counts(void **state)
{
    (void)state;
    int blocks = 0;
    const struct tn__memory memory = {.context = &blocks, .allocate = resize};
    struct tn__cluster_log cluster_log;
    const struct tn__roster one = founded_by(1);
    tn__cluster_log_init(&cluster_log, &memory, &one, TN_FEATURE_LEVEL);
    const struct tn__members_view view = {.connected = 1, .places = TN_MEMBERS_MAX};
    struct tn__roster with_b;
    struct tn__roster with_c;
    struct tn__roster seen;
    assert_int_equal(admit(&one, "b", "host:1", 7, &view, &with_b), TN_OK);
    assert_int_equal(admit(&one, "c", "host:2", 8, &view, &with_c), TN_OK);
    assert_false(tn__cluster_log_take(&cluster_log, &seen));
    execute(&cluster_log, &with_b);
    execute(&cluster_log, &with_b); /* a copy */
    execute(&cluster_log, &with_c); /* void */
    assert_true(tn__cluster_log_take(&cluster_log, &seen));
    assert_string_equal(seen.names[1], "b");
    assert_false(tn__cluster_log_take(&cluster_log, &seen));
    assert_int_equal(admit(&with_b, "c", "host:2", 8, &view, &with_c), TN_OK);
    execute(&cluster_log, &with_c);
    tn__members_move(&with_c, 0, "there:1", &with_b);
    execute(&cluster_log, &with_b); /* the loop sees the newest one alone */
    assert_true(tn__cluster_log_take(&cluster_log, &seen));
    assert_int_equal(seen.version, 4);
    assert_string_equal(seen.addresses[0], "there:1");
    execute(&cluster_log, &one);
    tn__cluster_log_free(&cluster_log);
    assert_int_equal(blocks, 0);
}

/* A founding has the members of the newest roster. Of two for one group the first counts. */
static void G5_the_cluster_log_names_who_founds_a_group(void **state)
{
    (void)state;
    int blocks = 0;
    const struct tn__memory memory = {.context = &blocks, .allocate = resize};
    const struct tn__roster one = founded_by(1);
    const struct tn__members_view view = {.connected = 1, .places = TN_MEMBERS_MAX};
    struct tn__cluster_log cluster_log;
    struct tn__group_table *all = NULL;
    struct tn__roster two;
    tn__cluster_log_init(&cluster_log, &memory, &one, TN_FEATURE_LEVEL);
    assert_false(take_decisions(&cluster_log, &all));
    name_groups(&cluster_log, &one, 2, (const uint32_t[]){7, 8});
    assert_int_equal(admit(&one, "b", "host:1", 7, &view, &two), TN_OK);
    execute(&cluster_log, &two);
    name_groups(&cluster_log, &one, 1, (const uint32_t[]){9}); /* void: `two` was decided before */
    name_groups(&cluster_log, &two, 2, (const uint32_t[]){8, 9});
    assert_true(take_decisions(&cluster_log, &all));
    name_groups(&cluster_log, &two, 1, (const uint32_t[]){9});
    assert_true(take_decisions(&cluster_log, &all));
    assert_null(tn__founding_of(all, 10));
    const uint32_t groups[] = {7, 8, 9};
    const uint32_t versions[] = {1, 1, 2};
    for (uint32_t i = 0; i < 3; i++) {
        const struct tn__founding *founding = tn__founding_of(all, groups[i]);
        assert_non_null(founding);
        assert_int_equal(founding->version, versions[i]);
        assert_int_equal(founding->voters, 1);
        assert_int_equal(founding->learners, versions[i] == 1 ? 0 : 2);
    }
    tn__memory_free(&memory, all);
    name_groups(&cluster_log, &two, 1, (const uint32_t[]){10});
    tn__cluster_log_free(&cluster_log);
    assert_int_equal(blocks, 0);
}

/* A member that comes after a recovery executes the whole log, and finds the founders of then. */
static void G5_a_newcomer_after_a_recovery_names_the_same_founders(void **state)
{
    (void)state;
    int blocks = 0;
    const struct tn__memory memory = {.context = &blocks, .allocate = resize};
    const struct tn__roster three = founded_by(3);
    const uint8_t cluster_id[16] = {1};
    struct tn__cluster_log cluster_log;
    struct tn__group_table *all = NULL;
    struct tn__roster four;
    struct tn__roster alone;
    tn__members_move(&three, 0, "there:1", &four);
    tn__members_recover(&four, 1, 0, cluster_id, &alone);
    tn__cluster_log_init(&cluster_log, &memory, &alone, TN_FEATURE_LEVEL);
    name_groups(&cluster_log, &three, 1, (const uint32_t[]){7});
    execute(&cluster_log, &four);
    name_groups(&cluster_log, &three, 1, (const uint32_t[]){8}); /* void, as it was then */
    name_groups(&cluster_log, &alone, 1, (const uint32_t[]){8});
    assert_true(take_decisions(&cluster_log, &all));
    assert_int_equal(tn__founding_of(all, 7)->version, 1);
    assert_int_equal(tn__founding_of(all, 7)->voters, 7);
    assert_int_equal(tn__founding_of(all, 8)->version, alone.version);
    assert_int_equal(tn__founding_of(all, 8)->voters, 2);
    tn__memory_free(&memory, all);
    tn__cluster_log_free(&cluster_log);
    assert_int_equal(blocks, 0);
}

static void only_a_member_that_was_added_to_vote_awaits_its_vote(void **state)
{
    (void)state;
    const struct tn__members_view view = {.connected = 15, .places = TN_MEMBERS_MAX};
    const struct tn__newcomer d = {.name = "d", .address = "d", .disk_id = (uint8_t[16]){9}};
    const struct tn__roster one = founded_by(1);
    const struct tn__roster three = founded_by(3);
    struct tn_log_status log = {.voters = 7, .configuration = 2};
    struct tn__roster roster;
    assert_int_equal(tn__members_admit(&three, &d, &view, &roster), TN_OK);
    assert_false(tn__members_awaits_vote(&roster, 0, TN_CALLING_OWN, &(struct tn_log_status){0}));
    assert_true(tn__members_awaits_vote(&roster, 3, TN_CALLING_OWN, &log));
    assert_false(tn__members_awaits_vote(&roster, 3, TN_CALLING_LEARNER, &log));
    roster.voters = 15;
    assert_true(tn__members_awaits_vote(&roster, 3, TN_CALLING_VOTER, &log));
    log = (struct tn_log_status){.voters = 15, .configuration = 1}; /* the vote of a predecessor */
    assert_true(tn__members_awaits_vote(&roster, 3, TN_CALLING_VOTER, &log));
    log.configuration = 2;
    assert_false(tn__members_awaits_vote(&roster, 3, TN_CALLING_VOTER, &log));

    log.voters = 1;
    assert_int_equal(tn__members_admit(&one, &d, &view, &roster), TN_OK);
    assert_false(tn__members_awaits_vote(&roster, 1, TN_CALLING_OWN, &log));
    assert_true(tn__members_awaits_vote(&roster, 1, TN_CALLING_VOTER, &log));
    roster.followers = 2;
    assert_false(tn__members_awaits_vote(&roster, 1, TN_CALLING_VOTER, &log));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_newcomer_gets_an_id_of_its_own_and_learns),
        cmocka_unit_test(a_name_is_given_to_another_node_only_if_its_member_is_gone),
        cmocka_unit_test(an_address_is_given_to_another_node_only_if_its_member_is_not_connected),
        cmocka_unit_test(E12_a_place_means_its_member_only_since_that_has_come),
        cmocka_unit_test(G2_a_configuration_names_members_and_not_places),
        cmocka_unit_test(C9_locks_go_to_a_voter_that_stays_and_that_clients_reach),
        cmocka_unit_test(of_two_changes_at_once_one_counts),
        cmocka_unit_test(U3_a_level_counts_for_the_newest_roster_only),
        cmocka_unit_test(G5_the_cluster_log_names_who_founds_a_group),
        cmocka_unit_test(G5_a_newcomer_after_a_recovery_names_the_same_founders),
        cmocka_unit_test(only_a_member_that_was_added_to_vote_awaits_its_vote),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
