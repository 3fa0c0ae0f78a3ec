/* Quorum reads (Reads 3), stale ages (Reads 4), and how a damaged member comes back (W3). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "support/log_tap.h"

static struct log_cluster *led(uint32_t nodes)
{
    struct log_cluster *cluster = cluster_new(nodes, NULL);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    return cluster;
}

/* ---- Reads 3 --------------------------------------------------------------------------------- */

static void Reads_3_a_barrier_covers_all_that_was_committed_before_it(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster_propose(cluster, 0, 1); /* the first one of a leader is told at once */
    cluster_deliver_all(cluster);
    cluster_propose(cluster, 0, 4);
    cluster_deliver_all(cluster); /* committed at the leader; the others do not know yet */
    assert_int_equal(cluster->nodes[2].committed, 1);
    uint64_t number = cluster_read(cluster, 2);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[2].reads[number].done,
                     1); /* one round trip: C1 by the answer */
    assert_int_equal(cluster->nodes[2].reads[number].slot, 5);
    assert_int_equal(cluster->nodes[2].committed, 5);
    cluster_free(cluster);
}

static void Reads_3_needs_a_majority(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster->cut = 1U | 2U;
    uint64_t number = cluster_read(cluster, 2);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].reads[number].done, 0);
    cluster->cut = 1;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].reads[number].done, 1); /* the leader is not needed */
    cluster_free(cluster);
}

static void Reads_3_one_round_serves_all_reads_that_came_before_it(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    uint64_t first = cluster_read(cluster, 1); /* its round is out */
    for (uint32_t i = 0; i < 200; i++) {
        cluster_read(cluster, 1);
    }
    assert_int_equal(cluster_counters(cluster, 1).reads, 1);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster_counters(cluster, 1).reads, 1);
    assert_int_equal(cluster_counters(cluster, 1).local_reads, 1); /* it has a read lease by now */
    for (uint64_t i = first; i <= first + 200; i++) {
        assert_int_equal(cluster->nodes[1].reads[i].done, 1);
    }
    cluster_free(cluster);
}

static void Reads_3_answers_to_an_earlier_try_or_run_do_not_count(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster->cut = 1;
    cluster_read(cluster, 1);
    uint32_t read = cluster_find(cluster, TN_LOG_READ, 1, 2);
    uint64_t id = cluster->mail[read].message.id;
    cluster_deliver(cluster, read);
    struct cluster_mail late = cluster->mail[cluster_find(cluster, TN_LOG_READ_ANSWER, 2, 1)];
    cluster->mail_count--; /* its answer stays in the network */
    cluster_drop_all(cluster);
    cluster_crash(cluster, 1);
    cluster->cut = 7;
    log_cluster_start(cluster, 1);
    cluster->cut = 1;
    uint64_t number = cluster_read(cluster, 1);
    assert_true(cluster->mail[cluster_find(cluster, TN_LOG_READ, 1, 2)].message.id != id);
    cluster_drop_all(cluster);
    cluster->mail[cluster->mail_count++] = late;
    cluster_deliver(cluster, 0);
    assert_int_equal(cluster->nodes[1].reads[number].done, 0);
    assert_int_equal(cluster_counters(cluster, 1).stale, 1);
    cluster_free(cluster);
}

static void Reads_3_a_slot_that_nobody_finishes_is_filled_for_the_reader(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster->cut = 4;
    cluster_propose(cluster, 0, 3); /* the second accepts; the votes are lost; the leader dies */
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0);
    cluster->cut = 2;
    log_cluster_start(cluster, 0);
    cluster->nodes[0].disk->highest = 0; /* only the second one knows of the slots */
    cluster_crash(cluster, 0);
    cluster->nodes[0].disk->slots[1].entry.slot = 0;
    cluster->nodes[0].disk->slots[2].entry.slot = 0;
    cluster->nodes[0].disk->slots[3].entry.slot = 0;
    log_cluster_start(cluster, 0);
    cluster_tenure(cluster, 2, 2, FAR);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 2).ready, 1); /* a majority has nothing */
    cluster->cut = 0;
    cluster_event(cluster, 1, TN_LOG_EVENT_LEADER, 2);
    log_cluster_connect(cluster, 1, 2);
    uint64_t number = cluster_read(cluster, 1);
    cluster_run(cluster, cluster->now + 2 * TN_SECOND);
    assert_int_equal(cluster->nodes[1].reads[number].done, 1);
    assert_true(cluster->nodes[1].reads[number].slot >= 3);
    assert_int_equal(cluster->chosen[3].kind, TN_LOG_VALUE_NOOP);
    assert_true(cluster_counters(cluster, 2).resolved >= 3);
    cluster_free(cluster);
}

static void Reads_3_in_a_free_group_a_reader_recovers_the_slots_itself(void **state)
{
    (void)state;
    struct tn_log_options base = {.mode = TN_LOG_MODE_FREE, .window_slots = 16};
    struct log_cluster *cluster = cluster_new(3, &base);
    uint64_t number = cluster_read(cluster, 2); /* an empty log needs nobody */
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->nodes[2].reads[number].done, 1);
    assert_int_equal(cluster_counters(cluster, 2).prepares, 0);
    cluster_propose(cluster, 0, 2);
    cluster_run(cluster, cluster->now + 100 * MS);
    cluster_propose(cluster, 0, 2);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0);
    number = cluster_read(cluster, 2);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].reads[number].done, 1);
    assert_int_equal(cluster->nodes[2].reads[number].slot, 4);
    assert_int_equal(cluster_counters(cluster, 2).prepares, 1);
    cluster_free(cluster);
}

static void Reads_3_a_new_configuration_is_asked_too(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .voters = 7};
    struct log_cluster *cluster = cluster_new(5, &base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster->cut = 2; /* the second, a voter of the old one, hears nothing of the change */
    struct tn_log_value change = {.voters = 1U | 8U | 16U, .version = 2};
    cluster_propose_configuration(cluster, 0, &change);
    cluster_run(cluster, cluster->now + 100 * MS);
    cluster_propose(cluster, 0, 20);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 28);
    /* Now only the third of the old ones answers, whose slots end before the change governs. */
    cluster->cut = 1;
    uint64_t number = cluster_read(cluster, 1);
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    assert_int_equal(cluster->nodes[1].reads[number].done, 1);
    assert_true(cluster->nodes[1].reads[number].slot >= 28);
    cluster_free(cluster);
}

static void reads_are_bounded(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster->cut = 4;
    for (uint32_t i = 0; i < 4100; i++) {
        cluster_read(cluster, 2);
    }
    const struct tn_log_notice *notice = cluster_last(cluster, 2, TN_LOG_NOTICE_READ_FAILED);
    assert_non_null(notice);
    assert_int_equal(notice->reason, TN_LOG_REASON_BUSY);
    assert_int_equal(cluster_count(cluster, 2, TN_LOG_NOTICE_READ_FAILED), 4);
    cluster->cut = 0;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].reads[4096].done, 1);
    cluster_free(cluster);
}

/* ---- Reads 4 --------------------------------------------------------------------------------- */

static void Reads_4_the_age_counts_from_the_own_send_time_of_what_was_answered(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 0).age_ns, 0);
    tn_time age = log_cluster_status(cluster, 1).age_ns;
    assert_true(age > 0 && age <= 2100 * MS); /* two idle heartbeats: sent, and given back */
    cluster->cut = 2;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).age_ns, age + 10 * TN_SECOND);
    cluster_free(cluster);
}

/* The first heartbeat for member 1 that gives its own time back; nothing reaches it any more. */
static bool keep_heartbeat(struct log_cluster *cluster, uint32_t from, uint32_t to,
                           const struct tn_log_message *message)
{
    (void)from;
    struct tn_log_message *kept = cluster->filter_data;
    if (kept->kind == 0 && to == 1 && message->kind == TN_LOG_HEARTBEAT && message->stamp != 0) {
        *kept = *message;
    }
    return kept->kind == 0 || to != 1;
}

static void Reads_4_a_heartbeat_that_was_long_under_way_makes_nothing_younger(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    struct tn_log_message heartbeat = {0};
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->filter = keep_heartbeat;
    cluster->filter_data = &heartbeat;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(heartbeat.kind, TN_LOG_HEARTBEAT);
    assert_true(heartbeat.stamp <= cluster->now - 5 * TN_SECOND);
    cluster_forge(cluster, 0, 1, &heartbeat);
    assert_int_equal(log_cluster_status(cluster, 1).age_ns, cluster->now - heartbeat.stamp);
    cluster_free(cluster);
}

static bool only_heartbeats_reach_1(struct log_cluster *cluster, uint32_t from, uint32_t to,
                                    const struct tn_log_message *message)
{
    (void)cluster;
    (void)from;
    return to != 1 || message->kind == TN_LOG_HEARTBEAT;
}

static void Reads_4_a_member_is_no_younger_than_the_slot_that_it_lacks(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->filter = only_heartbeats_reach_1;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 0).committed, 2);
    assert_int_equal(log_cluster_status(cluster, 1).committed, 1);
    assert_true(log_cluster_status(cluster, 1).age_ns >= 10 * TN_SECOND);
    cluster_free(cluster);
}

static void Reads_4_a_member_that_heard_nobody_does_not_know_its_age(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_new(3, NULL);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).age_ns, TN_TIME_NEVER);
    cluster_free(cluster);
}

static void Reads_4_a_leader_without_a_lease_is_as_fresh_as_its_majority(void **state)
{
    (void)state;
    struct tn_log_options base = {.mode = TN_LOG_MODE_FREE, .window_slots = 16};
    struct log_cluster *cluster = cluster_new(3, &base);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 3 * TN_SECOND);
    assert_true(log_cluster_status(cluster, 0).age_ns <= TN_SECOND);
    cluster->cut = 1;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_true(log_cluster_status(cluster, 0).age_ns >= 10 * TN_SECOND);
    cluster_free(cluster);
}

/* ---- W3 -------------------------------------------------------------------------------------- */

static void damage(struct log_cluster *cluster, uint32_t node, uint32_t how)
{
    cluster_crash(cluster, node);
    memset(cluster->nodes[node].disk->slots, 0, sizeof(cluster->nodes[node].disk->slots));
    cluster->nodes[node].disk->highest = 0;
    cluster->nodes[node].disk->committed = 0;
    cluster->nodes[node].disk->checksum = 0;
    cluster->nodes[node].applied = 0;
    cluster->nodes[node].votes_less = how;
    log_cluster_start(cluster, node);
    cluster->nodes[node].votes_less = 0;
}

static void W3_a_damaged_member_does_not_vote_until_it_has_what_it_may_have_lost(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster_propose(cluster, 0, 10);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = 2 | 4;
    damage(cluster, 2, 1);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_DAMAGED);
    struct tn_log_message read = {.kind = TN_LOG_READ, .id = 5};
    struct tn_log_message prepare = {.kind = TN_LOG_PREPARE, .slot = 1};
    prepare.ballot = (struct tn_log_ballot){.token = 1,
                                            .attempt = 2,
                                            .mode_number = 1,
                                            .node = 1,
                                            .restart_word = cluster->nodes[0].options.restart_word};
    cluster->cut = 0;
    cluster_forge(cluster, 0, 2, &prepare);
    cluster_forge(cluster, 0, 2, &read);
    assert_int_equal(cluster_mails(cluster, TN_LOG_READ_ANSWER), 0); /* nothing that would count */
    assert_int_equal(cluster_mails(cluster, TN_LOG_PROMISE), 0);
    cluster->cut = 2; /* with the leader alone it is no majority */
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->committed, 10);
    cluster->cut = 0;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_FOLLOWER);
    assert_true(cluster->committed >= 11 + 16); /* the leader filled the window for it */
    assert_true(cluster_agrees(cluster, 27));
    cluster_crash(cluster, 1);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->nodes[0].proposals[12].fate, CLUSTER_ASSIGNED);
    assert_true(cluster_agrees(cluster, 28)); /* it votes again */
    cluster_free(cluster);
}

static void W3_a_damaged_member_with_a_larger_window_heals_in_an_idle_group(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster_propose(cluster, 0, 10);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_crash(cluster, 2);
    cluster->nodes[2].options.window_slots *= 16;
    cluster->nodes[2].options.retain_slots *= 16;
    damage(cluster, 2, 1);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_DAMAGED);
    cluster_run(cluster, cluster->now + 60 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_FOLLOWER);
    cluster_free(cluster);
}

/* Its disk is to know what it should find there, if the damage grows later. */
static void W3_before_a_damaged_member_votes_again_its_disk_says_how_far_it_has_all(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster_propose(cluster, 0, 10);
    cluster_run(cluster, cluster->now + TN_SECOND);
    damage(cluster, 2, 1);
    cluster->slow_disks = true;
    bool said = false;
    for (uint32_t i = 0; i < 2000 && !said; i++) {
        cluster->now += 10 * MS;
        for (uint32_t node = 0; node < 3; node++) {
            cluster_fire(cluster, node);
            cluster_deliver_all(cluster);
            while (!said && cluster->nodes[node].writes_count > 0) {
                const struct tn_log_record *record = &cluster->nodes[node].writes[0].record;
                said = node == 2 && record->kind == TN_LOG_RECORD_PROMISE &&
                       record->committed >= 10 + 16;
                assert_true(node != 2 ||
                            log_cluster_status(cluster, 2).state == TN_LOG_STATE_DAMAGED);
                cluster_write_done(cluster, node);
            }
        }
    }
    assert_true(said);
    assert_int_not_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_DAMAGED);
    cluster_free(cluster);
}

static void W3_a_vote_under_way_cannot_choose_what_its_voter_has_lost(void **state)
{ /* The fourth accepted slot 1, its vote is under way, and its disk is damaged. The others that it
     asks have not seen the slot. Were it to vote again at once, they could choose another value
     with it, and then the vote arrives. */
    (void)state;
    struct log_cluster *cluster = led(5);
    cluster->cut = 2U | 4U | 16U;
    cluster_propose(cluster, 0, 1);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 3));
    assert_int_equal(cluster_mails(cluster, TN_LOG_ACCEPTED),
                     1); /* to the leader, which is paused */
    struct cluster_mail vote = cluster->mail[0];
    cluster->mail_count = 0;
    cluster->cut = 1;
    damage(cluster, 3, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_tenure(cluster, 1, 2,
                   FAR); /* needs three of four: the damaged one must not be the third */
    cluster->cut = 1U | 16U;
    cluster_propose(cluster, 1, 1);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->committed, 0);
    cluster->mail[cluster->mail_count++] = vote;
    cluster->cut = 0;
    cluster_run(cluster,
                cluster->now + 20 * TN_SECOND); /* the harness compares what each commits */
    assert_true(cluster_agrees(cluster, 1));
    cluster_free(cluster);
}

static void V4_without_its_promise_it_never_votes_again_and_still_learns(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster_propose(cluster, 0, 10);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->nodes[2].disk->promise = (struct tn_log_ballot){0};
    damage(cluster, 2, 2);
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_DAMAGED);
    assert_int_equal(cluster->nodes[2].committed, 10);
    cluster_crash(cluster, 1);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->committed, 10);
    cluster_free(cluster);
}

/* Members 0 and 1 have accepted a value that loses its slot. Member 0 learns the winner. If it then
 * named its former ballot, member 1 would commit the loser. */
static void C1_a_former_leader_does_not_answer_a_read_under_its_ballot(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_led(5, NULL);
    cluster->cut = 4 | 8 | 16;
    cluster_propose(cluster, 0, 1);
    cluster_pass(cluster, 0);
    cluster->cut = 1 | 2;
    cluster_tenure(cluster, 0, 0, 0);
    cluster_tenure(cluster, 2, 2, FAR);
    cluster_propose(cluster, 2, 1);
    cluster_pass(cluster, 0);
    cluster->cut = 2;
    cluster_pass(cluster, TN_SECOND);
    assert_int_equal(cluster->nodes[0].committed, 1);

    cluster->cut = 4 | 8 | 16;
    cluster_read(cluster, 1);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_READ, 1, 0));
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_READ_ANSWER, 0, 1));
    assert_int_equal(cluster->nodes[1].committed, 0);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(Reads_3_a_barrier_covers_all_that_was_committed_before_it),
        cmocka_unit_test(Reads_3_needs_a_majority),
        cmocka_unit_test(Reads_3_one_round_serves_all_reads_that_came_before_it),
        cmocka_unit_test(Reads_3_answers_to_an_earlier_try_or_run_do_not_count),
        cmocka_unit_test(Reads_3_a_slot_that_nobody_finishes_is_filled_for_the_reader),
        cmocka_unit_test(Reads_3_in_a_free_group_a_reader_recovers_the_slots_itself),
        cmocka_unit_test(Reads_3_a_new_configuration_is_asked_too),
        cmocka_unit_test(reads_are_bounded),
        cmocka_unit_test(Reads_4_the_age_counts_from_the_own_send_time_of_what_was_answered),
        cmocka_unit_test(Reads_4_a_heartbeat_that_was_long_under_way_makes_nothing_younger),
        cmocka_unit_test(Reads_4_a_member_is_no_younger_than_the_slot_that_it_lacks),
        cmocka_unit_test(Reads_4_a_member_that_heard_nobody_does_not_know_its_age),
        cmocka_unit_test(Reads_4_a_leader_without_a_lease_is_as_fresh_as_its_majority),
        cmocka_unit_test(W3_a_damaged_member_does_not_vote_until_it_has_what_it_may_have_lost),
        cmocka_unit_test(W3_a_damaged_member_with_a_larger_window_heals_in_an_idle_group),
        cmocka_unit_test(W3_before_a_damaged_member_votes_again_its_disk_says_how_far_it_has_all),
        cmocka_unit_test(W3_a_vote_under_way_cannot_choose_what_its_voter_has_lost),
        cmocka_unit_test(V4_without_its_promise_it_never_votes_again_and_still_learns),
        cmocka_unit_test(C1_a_former_leader_does_not_answer_a_read_under_its_ballot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
