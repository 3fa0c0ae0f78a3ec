/* Stories of a log: what the verbs do that the stories of tests/scenarios do not show, what the
 * judge sees, and commands that are wrong. The stories themselves are played by scenario_test.c. */
#include "sim/scenario/scenario.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void play_text(const char *text, struct tn__scenario_result *result)
{
    tn__scenario_play(text, result);
}

/* Plays without an error, and its text has this. */
static void expect(const char *text, const char *wanted, uint32_t violations)
{
    struct tn__scenario_result result;
    play_text(text, &result);
    if (result.errors_count != 0 || result.violations_count != violations ||
        strstr(result.text.bytes, wanted) == NULL) {
        print_error("wanted: %s\n%s", wanted, result.text.bytes);
    }
    assert_int_equal(result.errors_count, 0);
    assert_int_equal(result.violations_count, violations);
    assert_non_null(strstr(result.text.bytes, wanted));
    tn__scenario_result_free(&result);
}

/* ---- Disks ----------------------------------------------------------------------------------- */

static void test_P4_a_disk_that_lies_is_seen_by_the_judge(void **state)
{
    (void)state;
    static const char text[] =
        "cluster log=leased nodes=3\n\nlead node=1 token=7\n\ndisk node=3 lie\n\n"
        "write node=1 value=a\n\ncrash node=3\n\nrestart node=3\n\n";
    expect(text, "!! 3 inv.P4: a restart did not find slot 1, which was durable", 1);
}

#define UNDER_WAY                                                                                  \
    "cluster log=leased nodes=3\n\nlead node=1 token=7\n\ndisk node=2 wait\n\npropose node=1 "     \
    "value=a\n\n"                                                                                  \
    "drop to=3\n\ndeliver\n\n"

static void test_V3_an_answer_waits_for_the_disk(void **state)
{
    (void)state;
    expect(UNDER_WAY, "2 begins to write 1:a", 0);
    expect(UNDER_WAY "deliver any\n\ndisk node=2 auto\n\ndeliver\n", "1 commits 1:a", 0);
}

static void test_W3_a_crash_loses_what_was_not_durable(void **state)
{
    (void)state;
    expect(UNDER_WAY "crash node=2\n\nrestart node=2\n",
           "2 is a follower, committed 0, executed 0, accepted 0, promise 7.1.1", 0);
}

/* ---- Messages -------------------------------------------------------------------------------- */

static void test_a_vote_that_comes_twice_counts_once(void **state)
{
    (void)state;
    expect("cluster log=leased nodes=5\n\nlead node=1 token=7\n\npropose node=1 value=a\n\ndrop "
           "to=3,4,5\n\n"
           "deliver\n\nduplicate kind=accepted\n\ndeliver\n\nshow node=1\n",
           "1 has 1:a (7.1.1)\n", 0);
}

static void test_a_word_of_an_earlier_run_arrives_as_such(void **state)
{
    (void)state;
    expect("cluster log=leased nodes=3\n\nlead node=1 token=7\n\npropose node=1 value=a\n\nhold "
           "to=2\n\n"
           "crash node=1\n\nrestart node=1 connect\n\nsettle\n\ndeliver held\n\nshow node=2\n",
           "2 has\n", 0);
}

static void test_a_learner_learns_and_does_not_vote(void **state)
{
    (void)state;
    expect("cluster log=leased nodes=3 voters=1,2 learners=3\n\nlead node=1 token=7\n\n"
           "propose node=1 value=a\n\ndrop to=2\n\nsettle\n\nshow node=1\n",
           "1 has 1:a (7.1.1)\n", 0);
    expect("cluster log=leased nodes=3 voters=1,2 learners=3\n\nlead node=1 token=7\n\n"
           "write node=1 value=a\n\nshow node=3\n",
           "3 has 1:a\n", 0);
}

static void test_two_owners_at_once_and_the_larger_token_wins(void **state)
{
    (void)state;
    expect("cluster log=leased nodes=3\n\nlead node=1 token=7\n\nlead node=2 token=8\n\nstatus "
           "node=1\n",
           "1 is a follower, committed 0, executed 0, accepted 0, promise 8.1.2", 0);
}

static void test_options_that_the_machine_refuses_are_refused_with_the_reason(void **state)
{
    (void)state;
    struct tn__scenario_result result;
    play_text("cluster log=leased window=9\n", &result);
    assert_int_equal(result.errors_count, 0);
    assert_non_null(strstr(result.text.bytes, "refused: window_slots must be a power of two"));
    assert_null(result.sequence);
    tn__scenario_result_free(&result);
}

/* ---- Commands that are wrong ----------------------------------------------------------------- */

static void test_a_command_that_cannot_be_done_is_an_error_that_says_why(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        const char *complaint;
    } cases[] = {
        {"cluster log=leased nodes=9\n", "out of range"},
        {"cluster log=idle\n", "neither leased nor free"},
        {"cluster log=leased voters=4\n", "is not a list of nodes"},
        {"cluster log=leased\n\ncluster\n", "?? there is a cluster already"},
        {"cluster log=leased\n\nacquire node=1\n", "?? acquire needs a cluster with lease="},
        {"cluster log=leased\n\ntenure node=1\n", "?? token= is missing"},
        {"cluster log=leased\n\nlead node=1\n", "?? token= is missing"},
        {"cluster log=leased\n\nwrite node=1 value=a\n", "?? it is not committed"},
        {"cluster log=leased\n\npropose node=1\n", "?? a value has 1 to 8 characters"},
        {"cluster log=leased\n\npropose node=1 value=a,,b\n", "?? a value has 1 to 8 characters"},
        {"cluster log=leased\n\npropose node=4 value=a\n", "is not a list of nodes"},
        {"cluster log=leased\n\nreconfigure node=1\n", "?? voters= is missing"},
        {"cluster log=leased\n\ndisk node=1 sing\n", "?? disk does not know the word sing"},
        {"cluster log=leased\n\nrestart node=1\n", "?? node 1 is up"},
        {"cluster log=leased\n\ndeliver\n", "?? no such message is in flight"},
        {"cluster log=leased\n\nsplit 1,2 4\n", "is not a list of nodes"},
        {"cluster log=leased\n\nadvance to=5s\n\nadvance to=1s\n", "?? that is past"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct tn__scenario_result result;
        play_text(cases[i].text, &result);
        if (strstr(result.text.bytes, cases[i].complaint) == NULL) {
            print_error("%s\n%s", cases[i].text, result.text.bytes);
        }
        assert_int_equal(result.errors_count, 1);
        assert_non_null(strstr(result.text.bytes, cases[i].complaint));
        tn__scenario_result_free(&result);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_P4_a_disk_that_lies_is_seen_by_the_judge),
        cmocka_unit_test(test_V3_an_answer_waits_for_the_disk),
        cmocka_unit_test(test_W3_a_crash_loses_what_was_not_durable),
        cmocka_unit_test(test_a_vote_that_comes_twice_counts_once),
        cmocka_unit_test(test_a_word_of_an_earlier_run_arrives_as_such),
        cmocka_unit_test(test_a_learner_learns_and_does_not_vote),
        cmocka_unit_test(test_two_owners_at_once_and_the_larger_token_wins),
        cmocka_unit_test(test_options_that_the_machine_refuses_are_refused_with_the_reason),
        cmocka_unit_test(test_a_command_that_cannot_be_done_is_an_error_that_says_why),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
