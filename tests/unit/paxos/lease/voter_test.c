/* The rule objects of a change of voters: one node's (J2 to J5, J7 to J10), and the next change's
 * (J1, J6). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "paxos/lease/voter_change.h"

#define STRIDE 100
#define D_Q 10

static struct tn__voters record(uint32_t version, tn_member_set voters, uint64_t ceiling)
{
    return (struct tn__voters){.ceiling = ceiling, .version = version, .voters = voters};
}

static bool execute(struct tn__voter *voter, uint32_t version, uint64_t write)
{
    struct tn__voters voters = record(version, 7, 1000);
    uint64_t ceiling = 0;
    bool moves = tn__voter_execute(voter, &voters, 0, STRIDE, write, &ceiling);
    assert_int_equal(ceiling, moves ? 1000 + STRIDE : 0);
    tn__voter_check(voter);
    return moves;
}

static void J4_a_voter_answers_for_its_old_version_until_the_write_is_durable(void **state)
{
    (void)state;
    struct tn__voter voter = {.version = 1, .moving = 1};
    assert_true(execute(&voter, 2, 5));
    assert_int_equal(tn__voter_names(&voter), 2);
    assert_true(tn__voter_answers(&voter, 1));
    assert_false(tn__voter_answers(&voter, 2));
    assert_false(tn__voter_written(&voter, 4));
    assert_true(tn__voter_written(&voter, 6)); /* a later one names the version as well */
    assert_false(tn__voter_answers(&voter, 1));
    assert_true(tn__voter_answers(&voter, 2));
    tn__voter_check(&voter);
}

static void J4_a_record_at_or_below_the_own_version_changes_nothing(void **state)
{
    (void)state;
    struct tn__voter voter = {.version = 5, .moving = 5};
    assert_false(execute(&voter, 3, 1));
    assert_false(execute(&voter, 5, 1));
    assert_int_equal(tn__voter_names(&voter), 5);
    assert_true(execute(&voter, 7, 1)); /* J8: straight to the newest */
    assert_false(execute(&voter, 7, 2));
    assert_false(execute(&voter, 6, 2));
}

static void J4_a_failed_write_leaves_the_move_to_the_next_one(void **state)
{
    (void)state;
    struct tn__voter voter = {.version = 1, .moving = 1};
    assert_true(execute(&voter, 2, 5));
    tn__voter_failed(&voter, 5);
    tn__voter_check(&voter);
    assert_false(tn__voter_written(&voter, 5));
    assert_int_equal(tn__voter_names(&voter), 2); /* the disk may have it */
    assert_true(tn__voter_answers(&voter, 1));
    assert_true(tn__voter_written(&voter, 6));
    assert_true(tn__voter_answers(&voter, 2));
}

static void J5_a_report_has_the_durable_version_and_the_highest_ceiling_asked_for(void **state)
{
    (void)state;
    struct tn__voter voter = {.version = 1, .moving = 1};
    struct tn__ceiling ceiling = {.durable = 50, .pending = 50, .stride = STRIDE, .enabled = 1};
    assert_true(execute(&voter, 2, 1));
    tn__ceiling_asked(&ceiling, 1100, 1);
    tn__ceiling_failed(&ceiling, 1, 9);
    assert_int_equal(tn__voter_report(&voter, &ceiling).version, 1);
    assert_int_equal(tn__voter_report(&voter, &ceiling).ceiling, 1100);
    assert_int_equal(tn__ceiling_names(&ceiling, 70), 1100); /* a later write says no less */
}

static void J10_a_removed_voter_keeps_its_version_and_writes_nothing(void **state)
{
    (void)state;
    struct tn__voter voter = {.version = 4, .moving = 4};
    struct tn__voters without = record(5, 6, 0);
    uint64_t ceiling = 0;
    assert_false(tn__voter_execute(&voter, &without, 0, STRIDE, 1, &ceiling));
    assert_true(tn__voter_answers(&voter, 4));
}

/* ---- The next change ------------------------------------------------------------------------- */

static struct tn__voter_change at(uint32_t version, tn_member_set voters)
{
    struct tn__voter_change change = {0};
    struct tn__voters newest = record(version, voters, 0);
    tn__voter_change_begin(&change, &newest);
    return change;
}

static void report(struct tn__voter_change *change, uint32_t member, uint32_t version,
                   uint64_t ceiling, tn_time now)
{
    struct tn__voter_report said = {.ceiling = ceiling, .version = version};
    tn__voter_change_report(change, member, &said, now);
    tn__voter_change_check(change);
}

static bool may_propose(const struct tn__voter_change *change, tn_member_set voters, tn_time now)
{
    struct tn__voters next;
    return tn__voter_change_propose(change, voters, D_Q, now, &next);
}

static void J1_one_voter_comes_or_goes(void **state)
{
    (void)state;
    struct tn__voter_change change = at(1, 7);
    assert_true(may_propose(&change, 15, 0));
    assert_true(may_propose(&change, 3, 0));
    assert_false(may_propose(&change, 7, 0));
    assert_false(may_propose(&change, 14, 0)); /* a replacement is two changes */
    change = at(1, 1);
    assert_false(may_propose(&change, 0, 0)); /* the last voter stays */
}

static void J6_the_next_change_waits_for_a_majority_and_then_for_D_Q(void **state)
{
    (void)state;
    struct tn__voter_change change = at(2, 7);
    report(&change, 0, 2, 300, 20);
    report(&change, 0, 2, 300, 21); /* the same voter again */
    report(&change, 1, 1, 900, 22); /* another version */
    report(&change, 3, 2, 900, 23); /* not a voter */
    assert_false(may_propose(&change, 3, 1000));
    report(&change, 2, 2, 200, 50);
    assert_false(may_propose(&change, 3, 59));
    assert_true(may_propose(&change, 3, 60));
    struct tn__voters next;
    assert_true(tn__voter_change_propose(&change, 3, D_Q, 60, &next));
    assert_int_equal(next.version, 3);
    assert_int_equal(next.ceiling, 300); /* the largest that was reported */
    tn__voter_change_begin(&change, &next);
    assert_false(may_propose(&change, 7, 1000)); /* everything is gathered anew */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(J4_a_voter_answers_for_its_old_version_until_the_write_is_durable),
        cmocka_unit_test(J4_a_record_at_or_below_the_own_version_changes_nothing),
        cmocka_unit_test(J4_a_failed_write_leaves_the_move_to_the_next_one),
        cmocka_unit_test(J5_a_report_has_the_durable_version_and_the_highest_ceiling_asked_for),
        cmocka_unit_test(J10_a_removed_voter_keeps_its_version_and_writes_nothing),
        cmocka_unit_test(J1_one_voter_comes_or_goes),
        cmocka_unit_test(J6_the_next_change_waits_for_a_majority_and_then_for_D_Q),
    };
    return cmocka_run_group_tests_name("voter", tests, NULL, NULL);
}
