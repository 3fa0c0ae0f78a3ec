/* K2: a member goes on from the checkpoint of another one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "support/log_cluster.h"

#define FAR (3600 * TN_SECOND)
#define MS TN_MILLISECOND

static struct log_cluster *led(void)
{
    struct tn_log_options base = {.window_slots = 8, .retain_slots = 32};
    struct log_cluster *cluster = cluster_new(3, &base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    return cluster;
}

static void propose_many(struct log_cluster *cluster, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        cluster_propose(cluster, 0, 10);
        cluster_run(cluster, cluster->now + MS);
    }
}

/* Member 2 is away for 300 slots, of which the others drop 250. */
static struct log_cluster *left_behind(void)
{
    struct log_cluster *cluster = led();
    propose_many(cluster, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = 4;
    propose_many(cluster, 30);
    cluster_event(cluster, 0, TN_LOG_EVENT_RETAIN, 251);
    cluster_event(cluster, 1, TN_LOG_EVENT_RETAIN, 251);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    log_cluster_connect(cluster, 1, 2);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_BEHIND);
    assert_int_equal(cluster->nodes[2].committed, 10);
    return cluster;
}

static void K2_a_member_that_was_away_for_long_goes_on_from_a_checkpoint(void **state)
{
    (void)state;
    struct log_cluster *cluster = left_behind();
    cluster_load(cluster, 2, 280);
    struct tn_log_status status = log_cluster_status(cluster, 2);
    assert_int_equal(status.state, TN_LOG_STATE_FOLLOWER);
    assert_int_equal(status.applied, 280);
    assert_int_equal(status.retained, 281);
    assert_true(cluster_mails(cluster, TN_LOG_FETCH) == 1); /* the rest, at once */
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[2].disk->passed, 280);
    assert_true(cluster_agrees(cluster, 310));
    assert_int_equal(log_cluster_status(cluster, 2).checksum,
                     log_cluster_status(cluster, 0).checksum);
    cluster_crash(cluster, 2);
    log_cluster_start(cluster, 2);
    propose_many(cluster, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_true(cluster_agrees(cluster, 320));
    cluster_free(cluster);
}

/* Its disk was full when it went on from the checkpoint, so no record says it. The first one that
 * is written later does. */
static void K2_the_first_record_after_a_checkpoint_says_what_counts_no_more(void **state)
{
    (void)state;
    struct log_cluster *cluster = left_behind();
    cluster_event(cluster, 2, TN_LOG_EVENT_STORE_FULL, 1);
    cluster_load(cluster, 2, 280);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[2].disk->passed, 0);
    cluster_event(cluster, 2, TN_LOG_EVENT_STORE_FULL, 0);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[2].disk->passed, 280);
    assert_true(cluster_agrees(cluster, 310));
    cluster_free(cluster);
}

/* Slot 11 was lost on its way to member 2, and 12 to 18 were not. */
static void V3_a_checkpoint_leaves_the_promise_and_the_votes_above_it(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    propose_many(cluster, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = 4;
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    cluster->cut = 0;
    cluster_propose(cluster, 0, 7);
    cluster_deliver_all(cluster);
    struct tn_log_ballot promise = log_cluster_status(cluster, 2).promise;
    assert_int_equal(log_cluster_status(cluster, 2).proposed, 18);
    assert_int_equal(cluster->nodes[2].committed, 10);
    cluster->filter = NULL;
    cluster_load(cluster, 2, 13);
    assert_int_equal(log_cluster_status(cluster, 2).proposed, 18);
    assert_true(tn_log_ballot_equal(log_cluster_status(cluster, 2).promise, promise));
    cluster_drop_all(cluster);
    cluster->cut = 1; /* the leader is gone: slots 14 to 18 are where the others have them */
    cluster_tenure(cluster, 2, 2, FAR);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 18);
    cluster_free(cluster);
}

static void K2_a_checkpoint_that_is_not_ahead_changes_nothing(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    propose_many(cluster, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    struct tn_log_recovered old = {.committed = 20, .checksum = 1};
    struct tn_log_event event = {.kind = TN_LOG_EVENT_CHECKPOINT, .recovered = &old};
    struct tn_log_status before = log_cluster_status(cluster, 2);
    cluster_step(cluster, 2, &event);
    struct tn_log_status after = log_cluster_status(cluster, 2);
    assert_memory_equal(&before, &after, sizeof(before));
    assert_int_equal(cluster_counters(cluster, 2).stale, 1);
    cluster_free(cluster);
}

static void K2_a_checkpoint_of_slots_that_came_meanwhile_is_executed_alone(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster->slow_appliers = true;
    propose_many(cluster, 3);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_load(cluster, 2, 20);
    struct tn_log_status status = log_cluster_status(cluster, 2);
    assert_int_equal(status.applied, 20);
    assert_int_equal(status.committed, 30);
    assert_int_equal(status.retained, 1);
    cluster_free(cluster);
}

/* Its disk fails while the machines are loaded. They are at the checkpoint's slot all the same. */
static void K2_a_member_whose_disk_has_failed_takes_the_checkpoint(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster->cut = 4;
    propose_many(cluster, 3);
    cluster_event(cluster, 2, TN_LOG_EVENT_WRITE_FAILED, 1);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_STOPPED);
    cluster_load(cluster, 2, 25);
    assert_int_equal(log_cluster_status(cluster, 2).committed, 25);
    assert_int_equal(log_cluster_status(cluster, 2).applied, 25);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_STOPPED);
    cluster_free(cluster);
}

/* It was elected while the checkpoint came, and had put slots up to 18 forward. */
static void K2_a_leader_steps_down_and_prepares_anew(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    propose_many(cluster, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_propose(cluster, 0, 8);
    cluster_deliver_all(cluster); /* all have accepted, and the leader alone knows */
    cluster_drop_all(cluster);
    assert_int_equal(cluster->nodes[0].committed, 18);
    assert_int_equal(cluster->nodes[2].committed, 10);
    cluster->cut = 1;
    cluster_tenure(cluster, 2, 2, FAR);
    while (log_cluster_status(cluster, 2).state != TN_LOG_STATE_UPDATING_PREVIOUS) {
        assert_true(cluster->mail_count > 0);
        cluster_deliver(cluster, 0);
    }
    struct tn_log_ballot ballot = log_cluster_status(cluster, 2).ballot;
    cluster_load(cluster, 2, 15);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_RECOVERING);
    assert_true(tn_log_ballot_compare(log_cluster_status(cluster, 2).ballot, ballot) > 0);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_ACTIVE);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_true(cluster_agrees(cluster, 18));
    cluster_free(cluster);
}

/* E14: others could lead at once, and wait for it while it prepares. */
static void N1_a_candidate_that_needs_a_checkpoint_steps_down(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster->cut = 4;
    propose_many(cluster, 10);
    cluster_event(cluster, 0, TN_LOG_EVENT_RETAIN, 101);
    cluster_event(cluster, 1, TN_LOG_EVENT_RETAIN, 101);
    cluster->cut = 0;
    cluster_tenure(cluster, 2, 2, FAR);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_RECOVERING);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    struct tn_log_status status = log_cluster_status(cluster, 2);
    assert_int_equal(status.state, TN_LOG_STATE_BEHIND);
    assert_true(tn_log_ballot_is_none(status.ballot));
    cluster_load(cluster, 2, 100); /* and leads when it can */
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_ACTIVE);
    cluster_free(cluster);
}

static void W3_a_damaged_member_counts_again_after_a_checkpoint(void **state)
{
    (void)state;
    for (uint32_t damage = 1; damage <= 2; damage++) {
        struct log_cluster *cluster = led();
        propose_many(cluster, 30);
        cluster_run(cluster, cluster->now + TN_SECOND);
        cluster_crash(cluster, 2);
        struct tn_log_ballot promise = cluster->nodes[2].disk->promise;
        memset(cluster->nodes[2].disk, 0, sizeof(*cluster->nodes[2].disk));
        cluster->nodes[2].disk->promise = promise;
        cluster->nodes[2].votes_less = damage;
        cluster->nodes[2].applied = 0;
        cluster_event(cluster, 0, TN_LOG_EVENT_RETAIN, 251);
        cluster_event(cluster, 1, TN_LOG_EVENT_RETAIN, 251);
        log_cluster_start(cluster, 2);
        cluster_run(cluster, cluster->now + 10 * TN_SECOND);
        assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_DAMAGED);
        assert_int_equal(cluster_count(cluster, 2, TN_LOG_NOTICE_CHECKPOINT_NEEDED), 1);
        cluster_load(cluster, 2, 260); /* it may have voted above that */
        assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_DAMAGED);
        cluster_run(cluster, cluster->now + 10 * TN_SECOND);
        assert_true(cluster_agrees(cluster, 300));
        assert_int_equal(log_cluster_status(cluster, 2).state,
                         damage == 1 ? TN_LOG_STATE_FOLLOWER : TN_LOG_STATE_DAMAGED); /* V4 */
        cluster_free(cluster);
    }
}

static void G2_the_members_of_a_checkpoint_govern_what_follows(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster->cut = 4;
    for (uint32_t version = 2; version <= 4; version++) {
        struct tn_log_value change = {
            .voters = version == 3 ? 7 : 3, .learners = version == 3 ? 0 : 4, .version = version};
        cluster_propose_configuration(cluster, 0, &change);
        propose_many(cluster, 10);
    }
    cluster_event(cluster, 0, TN_LOG_EVENT_RETAIN, cluster->committed);
    cluster_event(cluster, 1, TN_LOG_EVENT_RETAIN, cluster->committed);
    uint64_t read = cluster_read(cluster, 2);
    assert_int_equal(log_cluster_status(cluster, 2).configuration, 1);
    cluster_load(cluster, 2, cluster->committed - 1);
    assert_int_equal(log_cluster_status(cluster, 2).configuration, 4);
    assert_int_equal(log_cluster_status(cluster, 2).voters, 3);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    log_cluster_connect(cluster, 1, 2);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_true(cluster_agrees(cluster, cluster->committed));
    assert_int_equal(cluster->nodes[2].reads[read].done,
                     1); /* it waited for the members of today */
    cluster_crash(cluster, 2);
    log_cluster_start(cluster, 2);
    assert_int_equal(log_cluster_status(cluster, 2).configuration, 4);
    cluster_free(cluster);
}

static bool no_fetches(struct log_cluster *cluster, uint32_t from, uint32_t to,
                       const struct tn_log_message *message)
{
    (void)cluster;
    (void)from;
    (void)to;
    return message->kind != TN_LOG_FETCH;
}

/* Members 0, 1 and 2 vote at first, then 0, 3 and 4. Member 1 knows of that, but not of the newest
 * values, and is the only one that answers the read of member 2. */
static void Reads_3_a_read_asks_the_members_that_a_checkpoint_brings(void **state)
{
    (void)state;
    struct tn_log_options base = {
        .window_slots = 8, .retain_slots = 32, .voters = 7, .learners = 24};
    struct log_cluster *cluster = cluster_new(5, &base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster->cut = 4;
    struct tn_log_value change = {.voters = 25, .learners = 6, .version = 2};
    cluster_propose_configuration(cluster, 0, &change);
    propose_many(cluster, 1);
    cluster->cut = 6;
    propose_many(cluster, 1);
    assert_int_equal(cluster->committed, 21);
    cluster_drop_all(cluster);
    cluster->cut = 25;
    cluster->filter = no_fetches;
    uint64_t read = cluster_read(cluster, 2);
    cluster_deliver_all(cluster);
    cluster_load(cluster, 2, 11);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[2].reads[read].done, 0);
    cluster->cut = 0;
    cluster->filter = NULL;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].reads[read].done, 1); /* the cluster looks at its slot */
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(K2_a_member_that_was_away_for_long_goes_on_from_a_checkpoint),
        cmocka_unit_test(V3_a_checkpoint_leaves_the_promise_and_the_votes_above_it),
        cmocka_unit_test(K2_the_first_record_after_a_checkpoint_says_what_counts_no_more),
        cmocka_unit_test(K2_a_checkpoint_that_is_not_ahead_changes_nothing),
        cmocka_unit_test(K2_a_checkpoint_of_slots_that_came_meanwhile_is_executed_alone),
        cmocka_unit_test(K2_a_member_whose_disk_has_failed_takes_the_checkpoint),
        cmocka_unit_test(K2_a_leader_steps_down_and_prepares_anew),
        cmocka_unit_test(N1_a_candidate_that_needs_a_checkpoint_steps_down),
        cmocka_unit_test(W3_a_damaged_member_counts_again_after_a_checkpoint),
        cmocka_unit_test(Reads_3_a_read_asks_the_members_that_a_checkpoint_brings),
        cmocka_unit_test(G2_the_members_of_a_checkpoint_govern_what_follows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
