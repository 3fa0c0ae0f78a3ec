/* Read leases on whole machines (R1 to R7). The cluster holds each read against what had been
 * committed anywhere when it was asked for. Node 0 leads; its tenure has the token 1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "support/log_cluster.h"

#define FAR (3600 * TN_SECOND)
#define MS TN_MILLISECOND
#define LENGTH (150 * MS) /* three heartbeats */

static struct log_cluster *led(uint32_t nodes)
{
    struct log_cluster *cluster = cluster_new(nodes, NULL);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 100 * MS);
    return cluster;
}

static bool is_read(const struct log_cluster *cluster, uint32_t node, uint64_t number)
{
    return cluster->nodes[node].reads[number].done == 1;
}

static struct tn_log_reads reads_of(const struct log_cluster *cluster, uint32_t node)
{
    struct tn_log_reads reads;
    tn_log_reads(cluster->nodes[node].log, cluster->now, &reads);
    return reads;
}

static bool reads_alone(const struct log_cluster *cluster, uint32_t node)
{
    return reads_of(cluster, node).until > cluster->now;
}

/* The node gets a read lease, as it is read there. */
static void hold(struct log_cluster *cluster, uint32_t node)
{
    cluster_read(cluster, node);
    cluster_deliver_all(cluster);
    assert_true(reads_alone(cluster, node));
}

static void R7_a_leader_and_a_holder_answer_without_a_message(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    assert_true(reads_alone(cluster, 0) && !reads_alone(cluster, 1));
    hold(cluster, 1);
    cluster_drop_all(cluster);
    for (uint32_t node = 0; node < 2; node++) {
        assert_true(is_read(cluster, node, cluster_read(cluster, node)));
        assert_int_equal(cluster_mails(cluster, TN_LOG_READ), 0);
    }
    cluster_free(cluster);
}

static void R1_a_replica_holds_a_lease_as_long_as_it_is_read(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 1);
    for (uint32_t i = 0; i < 20; i++) {
        assert_true(reads_alone(cluster, 1));
        cluster_read(cluster, 1);
        cluster_run(cluster, cluster->now + 50 * MS);
    }
    assert_int_equal(cluster_counters(cluster, 1).reads, 1); /* the first, without a lease */
    cluster_run(cluster, cluster->now + 3 * LENGTH);
    assert_false(reads_alone(cluster, 1));
    uint64_t granted = cluster_counters(cluster, 0).read_leases;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster_counters(cluster, 0).read_leases, granted);
    cluster_free(cluster);
}

static void R1_a_look_at_the_state_renews_a_lease_too(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 1);
    for (uint32_t i = 0; i < 20; i++) {
        cluster_event(cluster, 1, TN_LOG_EVENT_TIMER, 1);
        cluster_run(cluster, cluster->now + 50 * MS);
        assert_true(reads_alone(cluster, 1));
    }
    cluster_free(cluster);
}

static void R7_a_holder_reads_no_state_without_the_slots_that_it_acknowledged(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 2);
    assert_int_equal(reads_of(cluster, 2).slot, 1);
    cluster_propose(cluster, 0, 3);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 2));
    assert_int_equal(reads_of(cluster, 2).slot, 4);
    assert_int_equal(cluster->nodes[2].committed, 1);
    cluster_free(cluster);
}

static void R4_a_commit_waits_for_a_holder_that_is_silent_until_its_lease_is_over(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 2);
    tn_time granted = cluster->now;
    cluster->cut = 4;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, granted + LENGTH - 1);
    assert_int_equal(cluster->nodes[0].committed, 1);
    assert_false(reads_alone(cluster, 2));
    cluster_run(cluster, granted + LENGTH + MS);
    assert_int_equal(cluster->nodes[0].committed, 2);
    cluster_free(cluster);
}

/* Node 2 is read, and its vote comes `late` after that of node 1. Returns true if the commit has
 * waited for it. */
static bool commit_beside_a_reader(struct log_cluster *cluster, tn_time late)
{
    uint64_t slot = cluster->nodes[0].committed + 1;
    uint64_t read = cluster_read(cluster, 2);
    cluster_run(cluster, cluster->now + MS);
    assert_true(is_read(cluster, 2, read));
    cluster_propose(cluster, 0, 1);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    cluster_writes_done(cluster);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPTED, 1, 0));
    bool waits = cluster->nodes[0].committed < slot;
    cluster->now += late;
    cluster_run(cluster, cluster->now + MS);
    assert_int_equal(cluster->nodes[0].committed, slot);
    return waits;
}

static void R2_a_holder_that_delays_commits_gets_no_lease_until_it_keeps_up(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    uint32_t delayed = 0;
    for (uint32_t i = 0; i < 100; i++) {
        assert_true(commit_beside_a_reader(cluster, MS));
    }
    for (uint32_t i = 0; i < 300; i++) {
        delayed += commit_beside_a_reader(cluster, 80 * MS) ? 1 : 0;
    }
    assert_in_range(delayed, 1, 20);
    cluster_run(cluster, cluster->now + 8 * TN_SECOND);
    for (uint32_t i = 0; i < 100; i++) {
        assert_true(commit_beside_a_reader(cluster, MS));
    }
    cluster_free(cluster);
}

static void R4_a_holder_that_starts_again_is_not_waited_for(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 2);
    cluster_crash(cluster, 2);
    log_cluster_start(cluster, 2);
    log_cluster_connect(cluster, 2, 0);
    cluster_event(cluster, 2, TN_LOG_EVENT_LEADER, 0);
    cluster_read(cluster, 2);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_READ, 2, 0)); /* its first word */
    cluster->cut = 4;
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[0].committed, 2);
    cluster_free(cluster);
}

/* The holder does not know yet that it has left the cluster, and its place has another member. */
static void R4_a_holder_whose_place_was_given_away_is_waited_for(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    struct tn_log_event other = {.kind = TN_LOG_EVENT_MEMBER, .from = 2, .number = 9};
    hold(cluster, 2);
    tn_time granted = cluster->now;
    cluster_crash(cluster, 2);
    log_cluster_start(cluster, 2); /* stands for the other member */
    cluster_step(cluster, 0, &other);
    log_cluster_connect(cluster, 2, 0);
    cluster_event(cluster, 2, TN_LOG_EVENT_LEADER, 0);
    cluster_read(cluster, 2);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_READ, 2, 0)); /* its first word */
    cluster->cut = 4;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, granted + LENGTH - 1);
    assert_int_equal(cluster->nodes[0].committed, 1);
    cluster_run(cluster, granted + LENGTH + MS);
    assert_int_equal(cluster->nodes[0].committed, 2);
    cluster_free(cluster);
}

/* Node 3 is silent. Node 4 votes, renews its lease and is removed, so its vote counts no more. */
static void R4_a_removed_holder_does_not_prolong_the_wait_for_another_one(void **)
{
    struct log_cluster *cluster = led(5);
    hold(cluster, 3);
    tn_time granted = cluster->now;
    cluster->cut = 1U << 3;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, granted + LENGTH / 2);
    hold(cluster, 4);
    cluster->cut |= 1U << 4;
    cluster_step(cluster, 0,
                 &(struct tn_log_event){.kind = TN_LOG_EVENT_MEMBER, .from = 4, .number = 9});
    assert_int_equal(cluster->nodes[0].committed, 1);
    cluster_run(cluster, granted + LENGTH + MS);
    assert_int_equal(cluster->nodes[0].committed, 2);
    assert_false(reads_alone(cluster, 4));
    cluster_free(cluster);
}

static void report_end(struct log_cluster *cluster, uint32_t to, uint32_t of, uint64_t restart_word)
{
    struct tn_log_event event = {
        .kind = TN_LOG_EVENT_CRASHED, .from = of, .restart_word = restart_word};
    cluster_step(cluster, to, &event);
}

static uint64_t word_of(const struct log_cluster *cluster, uint32_t node)
{
    return cluster->nodes[node].options.restart_word;
}

/* The leader's process has ended, and a grant of it is still on its way. */
static void R8_a_report_of_the_leaders_end_ends_the_lease_and_the_open_request(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 1);
    cluster_read(cluster, 2);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_LEASE_ASK, 2, 0));
    for (uint32_t node = 1; node < 3; node++) {
        report_end(cluster, node, 0, word_of(cluster, 0));
    }
    assert_false(reads_alone(cluster, 1));
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_LEASE_GRANT, 0, 2));
    assert_false(reads_alone(cluster, 2));
    cluster_free(cluster);
}

static void R8_commits_do_not_wait_for_a_holder_that_has_ended(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 2);
    cluster->cut = 4;
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[0].committed, 1);
    report_end(cluster, 0, 2, word_of(cluster, 2));
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[0].committed, 2);
    cluster_free(cluster);
}

/* The holder was started again, and reads by a lease of its new process. A late report is of the
 * former one. */
static void R8_a_late_report_leaves_the_lease_of_the_next_process(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 2);
    uint64_t former = word_of(cluster, 2);
    cluster_crash(cluster, 2);
    log_cluster_start(cluster, 2);
    log_cluster_connect(cluster, 2, 0);
    cluster_event(cluster, 2, TN_LOG_EVENT_LEADER, 0);
    cluster_read(cluster, 2);
    cluster_run(cluster, cluster->now + MS);
    hold(cluster, 2);
    report_end(cluster, 0, 2, former);
    cluster->cut = 4;
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[0].committed, 1);
    cluster_free(cluster);
}

static void R5_a_promise_ends_the_lease_before_it_is_sent(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 2);
    cluster_tenure(cluster, 1, 2, FAR);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_PREPARE, 1, 2));
    assert_false(reads_alone(cluster, 2));
    cluster_free(cluster);
}

static void R6_a_leader_that_lets_go_ends_the_leases_and_grants_none(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 1);
    hold(cluster, 2);
    assert_true(reads_of(cluster, 0).holders_until > cluster->now);
    cluster_event(cluster, 0, TN_LOG_EVENT_LET_GO, 0);
    assert_false(reads_alone(cluster, 0)); /* P6: before the Release can leave */
    cluster_read(cluster, 1);
    cluster_deliver_all(cluster);
    assert_false(reads_alone(cluster, 1) || reads_alone(cluster, 2));
    assert_int_equal(reads_of(cluster, 0).holders_until, 0);
    assert_int_equal(cluster_count(cluster, 0, TN_LOG_NOTICE_LEASES_ENDED), 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_read(cluster, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_false(reads_alone(cluster, 1));
    cluster_tenure(cluster, 0, 2, 2 * FAR);
    cluster_run(cluster, cluster->now + TN_SECOND);
    hold(cluster, 1); /* in the next tenure it grants again */
    cluster_free(cluster);
}

static void R2_a_replica_that_lacks_committed_slots_gets_no_lease(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster->cut = 4;
    cluster_propose(cluster, 0, 20);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    cluster->cut = 0;
    struct tn_log_message ask = {.kind = TN_LOG_LEASE_ASK, .id = 77};
    cluster_forge(cluster, 2, 0, &ask);
    assert_int_equal(cluster_mails(cluster, TN_LOG_LEASE_GRANT), 0);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    hold(cluster, 2);
    cluster_free(cluster);
}

/* ---- Executions that a cluster must survive -------------------------------------------------- */

static void E4_no_lease_before_the_next_configuration_has_promised(void **state)
{ /* An old leader could still commit in the slots that the new configuration governs. */
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .voters = 7};
    struct log_cluster *cluster = cluster_new(5, &base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    struct tn_log_value change = {.voters = 4U | 8U | 16U, .version = 2};
    cluster->cut = 8U | 16U;
    cluster_propose_configuration(cluster, 0, &change);
    cluster_run(cluster, cluster->now + 100 * MS);
    cluster_propose(cluster, 0, 7);
    cluster_run(cluster, cluster->now + 2 * TN_SECOND);
    assert_int_equal(cluster->committed, 8); /* slot 9 is governed by 2, 3 and 4 */
    assert_false(reads_alone(cluster, 0));
    cluster_read(cluster, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_false(reads_alone(cluster, 2));
    cluster_free(cluster);
}

static void E5_a_holder_that_lost_a_vote_reads_what_was_proposed_when_it_asked(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster->cut = 2;
    cluster_propose(cluster, 0, 1); /* slot 2 is under way: only the first and the third know it */
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 2));
    uint32_t vote = cluster_find(cluster, TN_LOG_ACCEPTED, 2, 0);
    assert_int_equal(cluster->mail[vote].message.slot, 2);
    cluster_drop_all(cluster); /* the vote is late */
    cluster_crash(cluster, 2);
    cluster->nodes[2].disk->slots[2].entry.slot = 0; /* and the disk has lost it */
    cluster->nodes[2].disk->highest = 1;
    log_cluster_start(cluster, 2);
    log_cluster_connect(cluster, 2, 0);
    cluster_event(cluster, 2, TN_LOG_EVENT_LEADER, 0);
    cluster_drop_all(cluster);
    struct tn_log_message ask = {.kind = TN_LOG_LEASE_ASK, .id = 77};
    cluster_forge(cluster, 2, 0, &ask);
    uint32_t grant = cluster_find(cluster, TN_LOG_LEASE_GRANT, 0, 2);
    assert_true(grant < cluster->mail_count);
    assert_int_equal(cluster->mail[grant].message.slot, 2);
    cluster_free(cluster);
}

static void E6_a_removed_holder_is_waited_for(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .voters = 7};
    struct log_cluster *cluster = cluster_new(3, &base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    struct tn_log_value change = {.voters = 3, .version = 2};
    hold(cluster, 2);
    tn_time granted = cluster->now;
    cluster_propose_configuration(cluster, 0, &change);
    cluster_run(cluster, granted + 10 * MS);
    cluster_propose(cluster, 0, 2); /* from slot 9 on it is no member, and not sent any */
    cluster_run(cluster, granted + LENGTH - 1);
    assert_int_equal(cluster->nodes[0].committed, 8);
    cluster_run(cluster, granted + LENGTH + MS);
    assert_int_equal(cluster->nodes[0].committed, 10);
    cluster_free(cluster);
}

static void E7_a_new_leader_waits_for_no_read_lease(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster_tenure(cluster, 0, 1, cluster->now + 50 * MS);
    hold(cluster, 2);
    assert_true(reads_of(cluster, 2).until < cluster->now + 50 * MS);
    cluster_run(cluster, cluster->now + 50 * MS);
    assert_false(reads_alone(cluster, 2));
    cluster->cut = 1;
    cluster_tenure(cluster, 1, 2, FAR);
    cluster_propose(cluster, 1, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[1].committed, 2);
    cluster_free(cluster);
}

static void R1_a_member_asks_for_no_lease_that_it_could_not_use(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(4);
    cluster->nodes[1].reads_count = 1;
    cluster_step(cluster, 1,
                 &(struct tn_log_event){.kind = TN_LOG_EVENT_READ, .number = 1, .token = 1});
    cluster_event(cluster, 2, TN_LOG_EVENT_STORE_FULL, 1);
    cluster_read(cluster, 2);
    assert_int_equal(cluster_mails(cluster, TN_LOG_LEASE_ASK), 0);
    for (uint32_t damaged = 0; damaged <= 1; damaged++) {
        cluster_crash(cluster, 3);
        cluster->nodes[3].votes_less = 2 * damaged;
        cluster->nodes[3].options.majority_reads = !damaged;
        log_cluster_start(cluster, 3);
        cluster_run(cluster, cluster->now + 100 * MS);
        cluster_read(cluster, 3);
        assert_int_equal(cluster_mails(cluster, TN_LOG_LEASE_ASK), 0);
    }
    cluster_free(cluster);
}

static void R6_only_holders_are_asked_to_end_their_leases_and_only_once(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    hold(cluster, 1);
    hold(cluster, 2);
    cluster_event(cluster, 1, TN_LOG_EVENT_LET_GO, 0); /* it has never led */
    cluster_event(cluster, 0, TN_LOG_EVENT_LET_GO, 0);
    cluster_event(cluster, 0, TN_LOG_EVENT_LET_GO, 0);
    assert_int_equal(cluster_mails(cluster, TN_LOG_LEASE_END), 2);
    cluster_repeat(cluster, 0);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster_count(cluster, 0, TN_LOG_NOTICE_LEASES_ENDED), 1);
    cluster_free(cluster);

    cluster = led(3);
    cluster_event(cluster, 0, TN_LOG_EVENT_LET_GO, 0);
    assert_int_equal(cluster->mail_count, 0);
    assert_false(reads_alone(cluster, 0));
    cluster_free(cluster);
}

static bool gets_lease(struct log_cluster *cluster)
{
    uint64_t before = cluster_counters(cluster, 0).read_leases;
    cluster_forge(cluster, 1, 0, &(struct tn_log_message){.kind = TN_LOG_LEASE_ASK, .id = 1});
    return cluster_counters(cluster, 0).read_leases > before;
}

static void R2_a_bar_doubles_up_to_eight_seconds_and_is_short_again_after_a_good_while(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    const tn_time bars_ms[] = {250, 500, 1000, 2000, 4000, 8000, 8000, 250};
    for (uint32_t i = 0; i < 8; i++) {
        cluster_run(cluster, cluster->now + (i == 7 ? 32 * TN_SECOND : 0));
        assert_true(gets_lease(cluster));
        cluster_propose(cluster, 0, 1);
        cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 2));
        cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPTED, 2, 0));
        cluster->now += 16 * MS; /* eight times the 2 ms that commits may wait on average */
        cluster_run(cluster, cluster->now + bars_ms[i] * MS - 1);
        assert_false(gets_lease(cluster));
        cluster->now++;
    }
    cluster_free(cluster);
}

static void R7_a_holder_asks_no_majority_of_a_configuration_that_its_read_waits_for(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster_event(cluster, 1, TN_LOG_EVENT_TIMER, 1); /* a lease, without a round of reads */
    cluster_deliver_all(cluster);
    cluster_propose_configuration(cluster, 0, &(struct tn_log_value){.voters = 7, .version = 2});
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    uint64_t read = cluster_read(cluster, 1);
    for (uint32_t i = 0; i < 100 && !is_read(cluster, 1, read); i++) {
        assert_int_equal(cluster_mails(cluster, TN_LOG_READ), 0);
        cluster_deliver(cluster, 0);
    }
    assert_true(is_read(cluster, 1, read));
    cluster_free(cluster);
}

static void R2_a_renewal_is_shorter_by_the_time_for_which_a_slot_has_waited(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    assert_true(gets_lease(cluster));
    tn_time end = cluster->now + LENGTH;
    cluster_propose(cluster, 0, 1);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 2));
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPTED, 2, 0));
    cluster->now += 10 * MS;
    assert_true(gets_lease(cluster));
    assert_int_equal(reads_of(cluster, 0).holders_until, end);
    cluster_forge(cluster, 2, 0, &(struct tn_log_message){.kind = TN_LOG_LEASE_ASK, .id = 1});
    assert_int_equal(reads_of(cluster, 0).holders_until, end); /* also for one that has voted */
    cluster_free(cluster);
}

static void R2_a_member_that_has_not_answered_a_run_gets_no_lease(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(3);
    cluster->cut = 2 | 4;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 200 * MS);
    assert_false(gets_lease(cluster));
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(R7_a_leader_and_a_holder_answer_without_a_message),
        cmocka_unit_test(R1_a_replica_holds_a_lease_as_long_as_it_is_read),
        cmocka_unit_test(R1_a_look_at_the_state_renews_a_lease_too),
        cmocka_unit_test(R7_a_holder_reads_no_state_without_the_slots_that_it_acknowledged),
        cmocka_unit_test(R4_a_commit_waits_for_a_holder_that_is_silent_until_its_lease_is_over),
        cmocka_unit_test(R2_a_holder_that_delays_commits_gets_no_lease_until_it_keeps_up),
        cmocka_unit_test(R4_a_holder_that_starts_again_is_not_waited_for),
        cmocka_unit_test(R4_a_holder_whose_place_was_given_away_is_waited_for),
        cmocka_unit_test(R4_a_removed_holder_does_not_prolong_the_wait_for_another_one),
        cmocka_unit_test(R8_a_report_of_the_leaders_end_ends_the_lease_and_the_open_request),
        cmocka_unit_test(R8_commits_do_not_wait_for_a_holder_that_has_ended),
        cmocka_unit_test(R8_a_late_report_leaves_the_lease_of_the_next_process),
        cmocka_unit_test(R5_a_promise_ends_the_lease_before_it_is_sent),
        cmocka_unit_test(R6_a_leader_that_lets_go_ends_the_leases_and_grants_none),
        cmocka_unit_test(R2_a_replica_that_lacks_committed_slots_gets_no_lease),
        cmocka_unit_test(E4_no_lease_before_the_next_configuration_has_promised),
        cmocka_unit_test(E5_a_holder_that_lost_a_vote_reads_what_was_proposed_when_it_asked),
        cmocka_unit_test(E6_a_removed_holder_is_waited_for),
        cmocka_unit_test(E7_a_new_leader_waits_for_no_read_lease),
        cmocka_unit_test(R1_a_member_asks_for_no_lease_that_it_could_not_use),
        cmocka_unit_test(R6_only_holders_are_asked_to_end_their_leases_and_only_once),
        cmocka_unit_test(
            R2_a_bar_doubles_up_to_eight_seconds_and_is_short_again_after_a_good_while),
        cmocka_unit_test(R7_a_holder_asks_no_majority_of_a_configuration_that_its_read_waits_for),
        cmocka_unit_test(R2_a_renewal_is_shorter_by_the_time_for_which_a_slot_has_waited),
        cmocka_unit_test(R2_a_member_that_has_not_answered_a_run_gets_no_lease),
    };
    return cmocka_run_group_tests_name("log_holders", tests, NULL, NULL);
}
