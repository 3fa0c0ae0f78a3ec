/* Greetings: each difference between two members has its error and a sentence with both values, and
 * a data directory that is not the latest one of its member is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/replica/peers/greeting.h"
#include "support/hello.h"

static const struct tn__member_start none[TN_MEMBERS_MAX];
static struct tn__greeting greeting;
static struct tn__hello_answer answer;

static struct tn__hello hello_with_tables(tn_node_id node)
{
    struct tn__hello hello = hello_of(node, 3);
    hello_add_table(&hello, "users", 250 * TN_MILLISECOND);
    return hello;
}

/* Member a of three, with nothing remembered. */
static int setup(void **state)
{
    (void)state;
    struct tn__hello ours = hello_with_tables(1);
    tn__greeting_init(&greeting, &ours, none, false);
    return 0;
}

/* The other side has dialled. */
static int answer_to(const struct tn__hello *theirs)
{
    struct tn__hello_arrival arrival = {.hello = theirs, .dialled = TN_HELLO_NO_MEMBER};
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_true(strlen(answer.why) <= TN_REFUSAL_TEXT_BYTES_MAX);
    return answer.error;
}

static int answer_of(uint32_t dialled, const struct tn__hello *theirs)
{
    struct tn__hello_arrival arrival = {.hello = theirs, .dialled = dialled};
    tn__greeting_answer(&greeting, &arrival, &answer);
    return answer.error;
}

static void assert_refused(const struct tn__hello *theirs, int error, const char *ours_text,
                           const char *theirs_text)
{
    assert_int_equal(answer_to(theirs), error);
    if (strstr(answer.why, ours_text) == NULL || strstr(answer.why, theirs_text) == NULL ||
        strstr(answer.why, ": ") == NULL) {
        fail_msg("\"%s\" lacks \"%s\" or \"%s\"", answer.why, ours_text, theirs_text);
    }
}

static void each_difference_is_refused_in_a_sentence_with_both_values(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(2);
    theirs.diskless = 1; /* no difference that matters */
    assert_int_equal(answer_to(&theirs), TN_OK);
    assert_int_equal(answer.member, 1);
    assert_int_equal(answer.accepted.start.restart_word, 0);
    theirs.cluster_id[0] = 'x';
    assert_refused(&theirs, TN_ERROR_WRONG_CLUSTER, "(SHA-256 786d2cb6... and 6a6d2cb6...)",
                   "the same --cluster (--initial-cluster-token)");
    theirs = hello_with_tables(1);
    assert_refused(&theirs, TN_ERROR_WRONG_MEMBER, "own name", "two processes");
    assert_int_equal(answer.member, TN_HELLO_NO_MEMBER);
    theirs = hello_with_tables(2);
    theirs.drift_ppm = 200;
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "500", "200");
}

static void versions_without_a_common_one_are_refused(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(2);
    theirs.version_max = TN_PROTOCOL_VERSION_MAX + 2;
    assert_int_equal(answer_to(&theirs), TN_OK);
    theirs.version_min = TN_PROTOCOL_VERSION_MAX + 1;
    memcpy(theirs.release, "9.0.0", sizeof("9.0.0"));
    assert_refused(&theirs, TN_ERROR_VERSION, "a (node 1) runs tenure", "upgrade it to 9.0.0");
}

static void U4_a_program_that_does_not_know_the_level_is_refused(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(2);
    theirs.version_max = TN_PROTOCOL_VERSION_MIN;
    memcpy(theirs.release, "0.1.0", sizeof("0.1.0"));
    assert_int_equal(answer_to(&theirs), TN_OK);
    tn__greeting_raise(&greeting, 2); /* before the other side has accepted */
    assert_int_equal(tn__greeting_agreed(&greeting, 1, &answer.accepted), TN_GREETING_OVERTAKEN);
    assert_refused(&theirs, TN_ERROR_VERSION, "the cluster has level 2",
                   "b (node 2) runs tenure 0.1.0, which knows feature level 1");
    theirs.version_max = TN_PROTOCOL_VERSION_MAX;
    assert_int_equal(answer_to(&theirs), TN_OK);
    assert_int_equal(tn__greeting_agreed(&greeting, 1, &answer.accepted), TN_GREETING_STARTED);
    assert_int_equal(greeting.programs[1].known, TN_FEATURE_LEVEL);
    assert_int_equal(greeting.programs[1].level, 1);
}

static void F3_members_are_compared_by_name_and_id(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(2);
    theirs.members.names[2][0] = 'd'; /* the same ids: a machine that took a dead one's */
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "this node has a, b, c",
                   "has the members a, b, d");
    theirs = hello_with_tables(2);
    theirs.members.ids[2] = 9;
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "a, b, c",
                   "a (id 1), b (id 2), c (id 9)");
    theirs = hello_with_tables(2);
    theirs.members.count = 2;
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "a, b, c", "members a, b;");
    theirs = hello_with_tables(2);
    theirs.node = 5;
    theirs.members.ids[0] = 4;
    theirs.members.ids[1] = 5;
    theirs.members.ids[2] = 6;
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "a, b, c", "a (id 4)");
}

static void T2_tables_are_compared_by_name_and_order(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_of(2, 3);
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "which this node has",
                   "no lease table users");
    theirs = hello_with_tables(2);
    memcpy(theirs.table_names[1], "carts", 6);
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "which this node does not have",
                   "a lease table carts");
    theirs = hello_with_tables(2);
    theirs.diskless = 1; /* so the durations must be equal */
    theirs.tables[0] = theirs.tables[1];
    theirs.tables[1] = greeting.hello.tables[0];
    memcpy(theirs.table_names[0], "users", 6);
    memcpy(theirs.table_names[1], "fast\0", 6);
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "users where this node has fast",
                   "another order");
    memcpy(theirs.table_names[0], "fast\0", 6); /* the names in order, the durations not */
    memcpy(theirs.table_names[1], "users", 6);
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "this node of 10s",
                   "250ms in lease table fast");
}

static void T2_T3_a_duration_that_differs_is_refused_by_its_name(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(2);
    theirs.diskless = 1;
    theirs.tables[0].proposer_ns = 9 * TN_SECOND;
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "10s", "lease time of 9s");
    theirs = hello_with_tables(2);
    theirs.diskless = 1;
    theirs.tables[1].acceptor_ns--;
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "250.000001ms",
                   "second duration of 250ms in lease table users");
    theirs = hello_with_tables(2);
    theirs.diskless = 1;
    theirs.tables[0].restart_wait_ns--;
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "12s", "restart wait of 11.999999999s");
}

static void Q1_durations_may_differ_with_node_files(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(2);
    theirs.tables[0].proposer_ns = 9 * TN_SECOND;
    assert_int_equal(answer_to(&theirs), TN_OK);
    assert_int_equal(answer.accepted.program.asked_ns[0], 9 * TN_SECOND);
    theirs.diskless = 1;
    assert_refused(&theirs, TN_ERROR_WRONG_CONFIGURATION, "10s", "lease time of 9s");
}

static void names_that_are_too_long_for_a_refusal_are_counted(void **state)
{
    (void)state;
    struct tn__hello ours = hello_largest();
    struct tn__hello theirs = ours;
    tn__greeting_init(&greeting, &ours, none, false);
    theirs.members.names[14][0] = 'x';
    assert_int_equal(answer_to(&theirs), TN_ERROR_WRONG_CONFIGURATION);
    assert_non_null(strstr(answer.why, "and 14 more; this node has"));
}

/* ---- Connections ----------------------------------------------------------------------------- */

static void a_member_that_answers_in_place_of_another_is_refused(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(2);
    assert_int_equal(answer_of(1, &theirs), TN_OK);
    assert_int_equal(answer_of(2, &theirs), TN_ERROR_WRONG_MEMBER);
    assert_non_null(strstr(answer.why, "where c (node 3) should answer, b (node 2) does"));
    theirs.connection = TN_CHANNEL_BULK;
    assert_int_equal(answer_of(1, &theirs), TN_ERROR_MALFORMED);
}

/* Member b was dialled at a fallback address. */
static void assert_at_fallback(const struct tn__hello *theirs, int error, const char *reason)
{
    struct tn__hello_arrival arrival = {.hello = theirs, .dialled = 1, .is_fallback = true};
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_int_equal(answer.error, error);
    assert_non_null(strstr(answer.why, reason));
    assert_int_equal(tn__greeting_may_trust(&greeting, &arrival), error == TN_OK);
}

static void a_fallback_counts_with_the_known_ids_of_cluster_member_and_disk(void **state)
{
    (void)state;
    const struct tn__hello known = hello_with_tables(2);
    assert_at_fallback(&known, TN_OK, "");
    assert_int_equal(tn__greeting_agreed(&greeting, 1, &answer.accepted), TN_GREETING_STARTED);
    struct tn__hello theirs = known;
    theirs.cluster_id[0] ^= 1;
    assert_at_fallback(&theirs, TN_ERROR_WRONG_CLUSTER, "b of another cluster");
    theirs = hello_with_tables(3);
    assert_at_fallback(&theirs, TN_ERROR_WRONG_MEMBER, "c (node 3) answers");
    theirs = known;
    theirs.disk_id[0] ^= 1;
    assert_at_fallback(&theirs, TN_ERROR_OUT_OF_DATE, "another data directory");
    theirs = known;
    theirs.restart_word ^= 4;
    theirs.starts[1] ^= 4;
    assert_at_fallback(&theirs, TN_ERROR_OUT_OF_DATE, "an older copy");
    theirs = known;
    theirs.diskless = 1;
    memset(theirs.disk_id, 0, sizeof(theirs.disk_id));
    memset(theirs.starts, 0, sizeof(theirs.starts));
    assert_at_fallback(&theirs, TN_ERROR_WRONG_MEMBER, "without a data directory");
    greeting.hello.members.cluster_id[0] ^= 1; /* the same name, but founded apart */
    assert_at_fallback(&known, TN_ERROR_WRONG_CLUSTER, "b of another cluster");
}

static void the_member_with_the_higher_id_makes_the_connections(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(2);
    struct tn__hello_arrival arrival = {.hello = &theirs, .dialled = TN_HELLO_NO_MEMBER};
    theirs.connection = TN_CHANNEL_BULK;
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_int_equal(answer.error, TN_ERROR_BUSY); /* its control connection comes first */
    arrival.control_word = theirs.restart_word - 1;
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_int_equal(answer.error, TN_ERROR_BUSY); /* that one is of another run */
    arrival.control_word = theirs.restart_word;
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_int_equal(answer.error, TN_OK);
    struct tn__hello ours = hello_with_tables(3);
    tn__greeting_init(&greeting, &ours, none, false);
    theirs.connection = TN_CHANNEL_CONTROL;
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_int_equal(answer.error, TN_ERROR_BUSY);
    assert_non_null(strstr(answer.why, "the member with the higher id"));
}

static void a_member_with_a_lower_id_makes_the_connections_that_are_missing(void **state)
{
    (void)state;
    struct tn__hello ours = hello_with_tables(3);
    struct tn__hello theirs = hello_with_tables(2);
    struct tn__hello_arrival arrival = {.hello = &theirs, .dialled = TN_HELLO_NO_MEMBER};
    tn__greeting_init(&greeting, &ours, none, false);
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_int_equal(answer.error, TN_OK);
    arrival.control_word = theirs.restart_word;
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_int_equal(answer.error, TN_ERROR_BUSY);
    theirs.connection = TN_CHANNEL_BULK;
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_int_equal(answer.error, TN_OK);
}

static void a_newcomer_without_proof_must_be_the_process_at_its_address(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(3);
    theirs.node = theirs.members.ids[2] = TN_HELLO_NEWCOMER;
    memset(theirs.disk_id, 7, sizeof(theirs.disk_id));
    struct tn__hello_arrival arrival = {.hello = &theirs, .dialled = TN_HELLO_NO_MEMBER};
    assert_true(tn__greeting_needs_address(&greeting, &arrival));

    assert_false(tn__greeting_answer_found(&theirs, NULL, NULL, &answer));
    assert_non_null(strstr(answer.why, "tenure members add"));
    struct tn__hello_found found = {.state = TN_FOUND_NOT_YET};
    assert_false(tn__greeting_answer_found(&theirs, "host:1", &found, &answer));
    assert_int_equal(answer.error, TN_ERROR_BUSY);
    found.state = TN_FOUND_NEWCOMER;
    memcpy(found.name, theirs.name, sizeof(found.name));
    assert_false(tn__greeting_answer_found(&theirs, "host:1", &found, &answer)); /* another disk */
    assert_int_equal(answer.error, TN_ERROR_WRONG_MEMBER);
    memcpy(found.disk_id, theirs.disk_id, sizeof(found.disk_id));
    assert_true(tn__greeting_answer_found(&theirs, "host:1", &found, &answer));
    found.name[0]++;
    assert_false(tn__greeting_answer_found(&theirs, "host:1", &found, &answer));

    arrival.is_proved = true;
    assert_false(tn__greeting_needs_address(&greeting, &arrival));
    arrival.is_only_local = true;
    assert_true(tn__greeting_needs_address(&greeting, &arrival));
    arrival.is_proved = arrival.is_only_local = false;
    memset(theirs.disk_id, 0, sizeof(theirs.disk_id)); /* as that of a founder in the roster */
    assert_true(tn__greeting_needs_address(&greeting, &arrival));
}

static void G1_a_restored_directory_joins_only_the_cluster_that_names_it(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(3);
    theirs.node = theirs.members.ids[2] = TN_HELLO_NEWCOMER;
    theirs.diskless = 0;
    memset(theirs.disk_id, 7, sizeof(theirs.disk_id));
    const struct tn__hello_arrival arrival = {.hello = &theirs, .dialled = TN_HELLO_NO_MEMBER};
    assert_true(tn__greeting_answer_newcomer(&greeting, &arrival, &answer));
    theirs.restored.revision = 1;
    assert_false(tn__greeting_answer_newcomer(&greeting, &arrival, &answer));
    assert_non_null(strstr(answer.why, "is restored from a backup"));
    assert_int_equal(answer.cause, TN_REFUSAL_RESTORED);
    memset(greeting.hello.members.disk_ids[2], 7, sizeof(theirs.disk_id));
    assert_true(tn__greeting_answer_newcomer(&greeting, &arrival, &answer));
}

static void a_certificate_of_another_makes_a_stranger(void **state)
{
    (void)state;
    struct tn__hello theirs = hello_with_tables(2);
    struct tn__hello_arrival arrival = {
        .hello = &theirs, .objection = "it is c's", .dialled = TN_HELLO_NO_MEMBER};
    tn__greeting_answer(&greeting, &arrival, &answer);
    assert_int_equal(answer.error, TN_ERROR_WRONG_MEMBER);
    assert_int_equal(answer.member, TN_HELLO_NO_MEMBER);
    assert_string_equal(answer.why, "it is c's");
}

/* ---- V4: data directories -------------------------------------------------------------------- */

/* A HELLO of start `count` of a directory that draws `count + salt` for each start after `fork`. */
static struct tn__hello hello_of_start(uint32_t count, uint32_t fork, uint32_t salt)
{
    struct tn__hello hello = hello_with_tables(2);
    for (uint32_t i = 1; i <= count; i++) {
        hello.starts[i % TN_STARTS_KEPT] = i + (i > fork ? salt : 0);
    }
    hello.restart_word = (uint64_t)count << 32 | hello.starts[count % TN_STARTS_KEPT];
    return hello;
}

static enum tn__greeting_outcome agree(const struct tn__hello *theirs)
{
    assert_int_equal(answer_to(theirs), TN_OK);
    enum tn__greeting_outcome outcome = tn__greeting_agreed(&greeting, 1, &answer.accepted);
    tn__greeting_check(&greeting);
    return outcome;
}

static void V4_an_older_copy_or_another_directory_is_out_of_date(void **state)
{
    (void)state;
    struct tn__hello seen = hello_of_start(100, 0, 0);
    assert_int_equal(agree(&seen), TN_GREETING_STARTED);
    assert_int_equal(agree(&seen), TN_GREETING_KNOWN);
    for (uint32_t count = 90; count <= 200; count++) {
        /* The directory itself, and a copy that was made after start 95. */
        struct tn__hello same = hello_of_start(count, 0, 0);
        struct tn__hello copy = hello_of_start(count, 95, 1000);
        assert_int_equal(answer_to(&same), count < 100 ? TN_ERROR_OUT_OF_DATE : TN_OK);
        bool forgotten = count >= 100 + TN_STARTS_KEPT;
        assert_int_equal(answer_to(&copy), forgotten ? TN_OK : TN_ERROR_OUT_OF_DATE);
    }
    struct tn__hello other = hello_of_start(101, 0, 0);
    other.disk_id[3] = 8;
    assert_int_equal(answer_to(&other), TN_ERROR_OUT_OF_DATE);
    assert_non_null(strstr(answer.why, "another data directory"));
    other.diskless = 1;
    assert_int_equal(agree(&other), TN_GREETING_KNOWN);
    assert_int_equal(greeting.starts[1].restart_word, seen.restart_word);
}

/* The earlier start is greeted first, and agrees last: a process that stood still. */
static void V4_a_start_that_another_has_overtaken_is_refused(void **state)
{
    (void)state;
    struct tn__hello earlier = hello_of_start(5, 0, 0);
    assert_int_equal(answer_to(&earlier), TN_OK);
    struct tn__hello_accepted slow = answer.accepted;
    struct tn__hello later = hello_of_start(6, 0, 0);
    assert_int_equal(agree(&later), TN_GREETING_STARTED);
    assert_int_equal(tn__greeting_agreed(&greeting, 1, &slow), TN_GREETING_OVERTAKEN);
    assert_int_equal(greeting.starts[1].restart_word, later.restart_word);
    assert_int_equal(answer_to(&earlier), TN_ERROR_OUT_OF_DATE);
}

static void V4_only_a_member_can_end_the_part_of_a_node(void **state)
{
    (void)state;
    struct tn__frame_header header = {
        .sender = 2, .cluster_tag = tn__frame_cluster_tag(greeting.hello.cluster_id)};
    assert_false(
        tn__greeting_refused(&greeting, TN_HELLO_NO_MEMBER, &header, TN_ERROR_OUT_OF_DATE));
    assert_false(tn__greeting_refused(&greeting, 2, &header, TN_ERROR_OUT_OF_DATE));
    assert_false(tn__greeting_refused(&greeting, 1, &header, TN_ERROR_WRONG_CLUSTER));
    header.cluster_tag++;
    assert_false(tn__greeting_refused(&greeting, 1, &header, TN_ERROR_OUT_OF_DATE));
    header.cluster_tag--;
    assert_true(tn__greeting_refused(&greeting, 1, &header, TN_ERROR_OUT_OF_DATE));
    assert_false(tn__greeting_refused(&greeting, 1, &header, TN_ERROR_OUT_OF_DATE)); /* once */
    struct tn__hello theirs = hello_with_tables(2);
    char why[TN_WHY_BYTES_MAX + 1];
    tn__greeting_silence(&greeting, why, sizeof(why));
    assert_int_equal(answer_to(&theirs), TN_ERROR_CLOSED);
    assert_string_equal(answer.why, why);
    assert_string_equal(
        why, "the data directory of a is out of date (an old copy), so it does not vote");
}

/* Of a cluster whose members can change. */
static struct tn__hello hello_at_version(tn_node_id node, uint32_t count, uint32_t version)
{
    struct tn__hello hello = hello_of(node, count);
    hello.members.version = version;
    hello.members.voter_version = hello.members.founded = 1;
    hello.members.voters = hello.members.founders = 1;
    hello.members.last_id = 4;
    for (uint32_t i = 0; i < count; i++) {
        hello.members.since[i] = 1;
    }
    return hello;
}

/* The refused node ends for good. */
static void J10_only_a_member_with_a_later_roster_calls_another_one_removed(void **state)
{
    (void)state;
    const struct tn__hello ours = hello_at_version(1, 3, 5);
    const struct tn__hello former = hello_at_version(4, 4, 4);
    const struct tn__hello later = hello_at_version(4, 4, 6);
    tn__greeting_init(&greeting, &ours, none, false);
    assert_int_equal(answer_to(&former), TN_ERROR_REMOVED);
    assert_int_equal(answer_to(&later), TN_ERROR_BUSY);
}

/* A majority on old copies of its directories keeps the cluster id, and gives an id again. */
static void two_clusters_are_shown_with_their_members_and_last_writes(void **state)
{
    (void)state;
    struct tn__roster *own = &greeting.hello.members;
    own->version = own->voter_version = own->founded = 1;
    own->voters = own->founders = 7;
    own->last_id = 3;
    own->since[0] = own->since[1] = own->since[2] = 1;
    greeting.hello.last_write = (struct tn__last_write){.slot = 5, .revision = 812};
    struct tn__hello theirs = hello_with_tables(2);
    theirs.members = *own;
    theirs.members.version = 2;
    assert_true(tn__greeting_has_news(&greeting, &theirs));
    theirs.members.names[0][0] = 'x';
    theirs.last_write.slot = 7;
    assert_false(tn__greeting_has_news(&greeting, &theirs));
    assert_refused(&theirs, TN_ERROR_WRONG_CLUSTER, "is in the one of a, b, c (revision 812)",
                   "is in the one of x, b, c (last slot 7)");
    theirs.members = *own;
    theirs.members.cluster_id[0] = 1;
    theirs.last_write.slot = 0;
    assert_refused(&theirs, TN_ERROR_WRONG_CLUSTER, "(revision 812)", "(revision unknown)");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(each_difference_is_refused_in_a_sentence_with_both_values, setup),
        cmocka_unit_test_setup(versions_without_a_common_one_are_refused, setup),
        cmocka_unit_test_setup(U4_a_program_that_does_not_know_the_level_is_refused, setup),
        cmocka_unit_test_setup(F3_members_are_compared_by_name_and_id, setup),
        cmocka_unit_test_setup(T2_tables_are_compared_by_name_and_order, setup),
        cmocka_unit_test_setup(T2_T3_a_duration_that_differs_is_refused_by_its_name, setup),
        cmocka_unit_test_setup(Q1_durations_may_differ_with_node_files, setup),
        cmocka_unit_test_setup(names_that_are_too_long_for_a_refusal_are_counted, setup),
        cmocka_unit_test_setup(a_member_that_answers_in_place_of_another_is_refused, setup),
        cmocka_unit_test_setup(a_fallback_counts_with_the_known_ids_of_cluster_member_and_disk,
                               setup),
        cmocka_unit_test_setup(the_member_with_the_higher_id_makes_the_connections, setup),
        cmocka_unit_test_setup(a_member_with_a_lower_id_makes_the_connections_that_are_missing,
                               setup),
        cmocka_unit_test_setup(a_newcomer_without_proof_must_be_the_process_at_its_address, setup),
        cmocka_unit_test_setup(G1_a_restored_directory_joins_only_the_cluster_that_names_it, setup),
        cmocka_unit_test_setup(a_certificate_of_another_makes_a_stranger, setup),
        cmocka_unit_test_setup(V4_an_older_copy_or_another_directory_is_out_of_date, setup),
        cmocka_unit_test_setup(V4_a_start_that_another_has_overtaken_is_refused, setup),
        cmocka_unit_test_setup(V4_only_a_member_can_end_the_part_of_a_node, setup),
        cmocka_unit_test(J10_only_a_member_with_a_later_roster_calls_another_one_removed),
        cmocka_unit_test_setup(two_clusters_are_shown_with_their_members_and_last_writes, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
