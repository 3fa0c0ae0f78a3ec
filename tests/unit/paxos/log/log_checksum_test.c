/* C3: the member whose chain differs from a majority's stops, the leader included. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "support/log_tap.h"

/* A cluster with a prefix; those of `odd` have another chain over it, as if their disks had
 * lied. */
static struct log_cluster *diverged(uint32_t nodes, uint32_t odd)
{
    struct log_cluster *cluster = cluster_new(nodes, NULL);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster_propose(cluster, 0, 5);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_propose(cluster, 0, 1); /* a record that says how far all is committed */
    cluster_run(cluster, cluster->now + TN_SECOND);
    for (uint32_t i = 0; i < nodes; i++) {
        if ((odd >> i & 1U) != 0) {
            cluster_crash(cluster, i);
            assert_true(cluster->nodes[i].disk->committed >= 5);
            cluster->nodes[i].disk->checksum ^= 1;
            log_cluster_start(cluster, i);
        }
    }
    cluster_drop_all(cluster);
    if ((odd & 1U) != 0) {
        cluster_tenure(cluster, 0, 2, FAR);
    }
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    return cluster;
}

static uint32_t stopped(struct log_cluster *cluster)
{
    uint32_t members = 0;
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        members |= log_cluster_status(cluster, i).state == TN_LOG_STATE_STOPPED ? 1U << i : 0;
    }
    return members;
}

static void C3_an_odd_follower_stops_and_says_so(void **state)
{
    (void)state;
    struct log_cluster *cluster = diverged(3, 4);
    assert_int_equal(stopped(cluster), 4);
    const struct tn_log_notice *notice = cluster_last(cluster, 2, TN_LOG_NOTICE_INCIDENT);
    assert_non_null(notice);
    assert_int_equal(notice->reason, TN_LOG_REASON_DIVERGED);
    notice = cluster_last(cluster, 0, TN_LOG_NOTICE_INCIDENT);
    assert_non_null(notice);
    assert_int_equal(notice->reason, TN_LOG_REASON_PEER_DIVERGED);
    assert_int_equal(notice->node, 3);
    cluster_propose(cluster, 0, 3);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_true(cluster->nodes[1].committed >= 9); /* the others go on */
    cluster_free(cluster);
}

static void C3_an_odd_leader_stops_itself(void **state)
{
    (void)state;
    struct log_cluster *cluster = diverged(3, 1);
    assert_int_equal(stopped(cluster), 1);
    assert_int_equal(cluster_last(cluster, 0, TN_LOG_NOTICE_INCIDENT)->reason,
                     TN_LOG_REASON_DIVERGED);
    cluster_tenure(cluster, 1, 3, FAR);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).ready, 1);
    cluster_free(cluster);
}

static void C3_a_stopped_member_spreads_nothing(void **state)
{
    (void)state;
    struct log_cluster *cluster = diverged(3, 4);
    struct tn_log_message fetch = {.kind = TN_LOG_FETCH, .slot = 1, .slot_end = 6};
    struct tn_log_message prepare = {.kind = TN_LOG_PREPARE, .slot = 1};
    struct tn_log_message read = {.kind = TN_LOG_READ, .id = 5};
    prepare.ballot = (struct tn_log_ballot){.token = 9,
                                            .attempt = 1,
                                            .mode_number = 1,
                                            .node = 2,
                                            .restart_word = cluster->nodes[1].options.restart_word};
    cluster_drop_all(cluster);
    cluster_forge(cluster, 1, 2, &fetch);
    cluster_forge(cluster, 1, 2, &prepare);
    cluster_forge(cluster, 1, 2, &read);
    assert_int_equal(cluster->mail_count, 0);
    assert_int_equal(tn_log_deadline(cluster->nodes[2].log), TN_TIME_NEVER);
    cluster_free(cluster);
}

static void C3_without_a_majority_on_either_side_nobody_stops(void **state)
{
    (void)state;
    struct log_cluster *cluster = diverged(2, 2);
    assert_int_equal(stopped(cluster), 0);
    assert_int_equal(cluster_last(cluster, 0, TN_LOG_NOTICE_INCIDENT)->reason,
                     TN_LOG_REASON_PEER_DIVERGED);
    assert_true(cluster_counters(cluster, 0).diverged > 0);
    cluster_free(cluster);
}

static void C3_two_of_five_stop(void **state)
{
    (void)state;
    struct log_cluster *cluster = diverged(5, 8U | 16U);
    assert_int_equal(stopped(cluster), 8U | 16U);
    cluster_free(cluster);
}

static void C3_equal_chains_stop_nobody(void **state)
{
    (void)state;
    struct log_cluster *cluster = diverged(5, 0);
    assert_int_equal(stopped(cluster), 0);
    assert_int_equal(cluster_counters(cluster, 0).diverged, 0);
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(log_cluster_status(cluster, i).checksum,
                         log_cluster_status(cluster, 0).checksum);
    }
    cluster_free(cluster);
}

static void report_chain(struct log_cluster *cluster, uint32_t from, uint64_t slot, bool agrees)
{
    struct tn_log_message answer = {.kind = TN_LOG_HEARTBEAT_ANSWER,
                                    .ballot = cluster_ballot(cluster, 0, 1),
                                    .committed = slot,
                                    .checksum_slot = slot};
    for (uint64_t i = 1; i <= slot; i++) {
        answer.checksum = tn_log_checksum(answer.checksum, i, &cluster->chosen[i]);
    }
    answer.checksum ^= !agrees;
    cluster_forge(cluster, from, 0, &answer);
}

static void C3_only_members_that_agree_at_the_slot_and_never_differ_can_stop_another(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_led(5, NULL);
    struct log_tap tap = {.to = 8, .loses = {KIND(HEARTBEAT_ANSWER), 0, 0, KIND(HEARTBEAT)}};
    tap_begin(cluster, &tap);
    cluster_propose(cluster, 0, 3);
    cluster_pass(cluster, 0);
    report_chain(cluster, 1, 2, true);
    report_chain(cluster, 2, 2, true);
    report_chain(cluster, 2, 3, false);
    report_chain(cluster, 4, 1, true);
    report_chain(cluster, 3, 2, false);
    report_chain(cluster, 3, 3, false);
    assert_int_equal(cluster->mail_count, 0);
    cluster_pass(cluster, 2 * TN_SECOND);
    assert_int_equal(tap.last[TN_LOG_HEARTBEAT].flags, 0);
    report_chain(cluster, 4, 2, true);
    report_chain(cluster, 3, 3, false);
    assert_int_equal(tap.last[TN_LOG_HEARTBEAT].flags, TN_LOG_FLAG_DIVERGED);
    cluster_free(cluster);
}

static void C3_no_chain_is_compared_at_a_slot_that_is_only_accepted(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_led(3, NULL);
    cluster_propose(cluster, 0, 1);
    const struct tn_log_message answer = {.kind = TN_LOG_HEARTBEAT_ANSWER,
                                          .ballot = cluster_ballot(cluster, 0, 1),
                                          .committed = 1,
                                          .checksum_slot = 1,
                                          .checksum = 7};
    cluster_forge(cluster, 1, 0, &answer);
    assert_int_equal(cluster_counters(cluster, 0).diverged, 0);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(C3_an_odd_follower_stops_and_says_so),
        cmocka_unit_test(C3_an_odd_leader_stops_itself),
        cmocka_unit_test(C3_a_stopped_member_spreads_nothing),
        cmocka_unit_test(C3_without_a_majority_on_either_side_nobody_stops),
        cmocka_unit_test(C3_two_of_five_stop),
        cmocka_unit_test(C3_equal_chains_stop_nobody),
        cmocka_unit_test(C3_only_members_that_agree_at_the_slot_and_never_differ_can_stop_another),
        cmocka_unit_test(C3_no_chain_is_compared_at_a_slot_that_is_only_accepted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
