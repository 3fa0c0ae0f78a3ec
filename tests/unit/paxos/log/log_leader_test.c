/* Leading: when Phase 1 begins, what it finds, when a leader stops. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "support/log_cluster.h"

#define FAR (3600 * TN_SECOND)
#define MS TN_MILLISECOND

/* Three members; the first leads under token 1. */
static struct log_cluster *led(void)
{
    struct log_cluster *cluster = cluster_new(3, NULL);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_ACTIVE);
    return cluster;
}

static struct log_cluster *free_cluster(uint32_t nodes)
{
    struct tn_log_options base = {.mode = TN_LOG_MODE_FREE, .window_slots = 16};
    return cluster_new(nodes, &base);
}

static bool drop_all(struct log_cluster *cluster, uint32_t from, uint32_t to,
                     const struct tn_log_message *message)
{
    (void)from;
    (void)to;
    return (*(uint32_t *)cluster->filter_data >> message->kind & 1U) == 0;
}

/* ---- N1 -------------------------------------------------------------------------------------- */

static void N1_begins_phase_1_only_inside_its_tenure(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_new(3, NULL);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster_counters(cluster, 0).prepares, 0);
    cluster_tenure(cluster, 0, 1, cluster->now); /* it is over already */
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster_counters(cluster, 0).prepares, 0);
    cluster_tenure(cluster, 0, 2, cluster->now + TN_SECOND);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster_counters(cluster, 0).prepares, 1);
    assert_int_equal(cluster->committed, 1);
    assert_int_equal(log_cluster_status(cluster, 0).ballot.token, 2);
    cluster_free(cluster);
}

static void N1_a_retired_leader_proposes_nothing(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_new(3, NULL);
    cluster_tenure(cluster, 0, 1, cluster->now + TN_SECOND);
    cluster_run(cluster, cluster->now + 2 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_FOLLOWER);
    assert_int_equal(cluster_counters(cluster, 0).expired, 1);
    uint64_t number = cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 0);
    cluster_event(cluster, 0, TN_LOG_EVENT_CANCEL, number);
    assert_int_equal(cluster->nodes[0].proposals[number].fate, CLUSTER_REFUSED);
    assert_int_equal(cluster->nodes[0].proposals[number].reason, TN_LOG_REASON_CANCELLED);
    cluster_free(cluster);
}

static void N1_late_votes_still_choose_what_a_retired_leader_proposed(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_new(3, NULL);
    cluster_tenure(cluster, 0, 1, cluster->now + TN_SECOND);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster_propose(cluster, 0, 3);
    cluster->now += 2 * TN_SECOND; /* the tenure is over before a vote comes back */
    cluster_fire(cluster, 0);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_FOLLOWER);
    assert_int_equal(cluster->committed, 0);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->committed, 3); /* choosing reads no clock */
    cluster_fire(cluster, 0);
    assert_true(tn_log_ballot_is_none(log_cluster_status(cluster, 0).ballot));
    cluster_free(cluster);
}

static void N1_a_renewed_tenure_goes_on_leading(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_new(3, NULL);
    for (uint32_t i = 0; i < 5; i++) {
        cluster_tenure(cluster, 0, 1, cluster->now + TN_SECOND);
        cluster_run(cluster, cluster->now + 500 * MS);
        cluster_propose(cluster, 0, 1);
    }
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster_counters(cluster, 0).prepares, 1);
    assert_int_equal(cluster->committed, 5);
    cluster_free(cluster);
}

static void N1_the_token_comes_first_in_the_ballot(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster_propose(cluster, 0, 2);
    cluster_run(cluster, cluster->now + 100 * MS);
    for (uint32_t i = 0; i < 5; i++) { /* however many attempts the old tenure has behind it */
        cluster_crash(cluster, 0);
        log_cluster_start(cluster, 0);
        cluster_tenure(cluster, 0, 1, FAR);
        cluster_run(cluster, cluster->now + 100 * MS);
    }
    assert_true(log_cluster_status(cluster, 0).ballot.attempt >= 6);
    cluster_tenure(cluster, 1, 2, FAR);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(log_cluster_status(cluster, 1).ballot.token, 2);
    assert_int_equal(log_cluster_status(cluster, 1).ballot.attempt, 1);
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_ACTIVE);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_FOLLOWER);
    assert_int_equal(cluster_counters(cluster, 0).preempted, 1);
    cluster_free(cluster);
}

static void N1_a_former_owner_that_still_believes_gets_nothing_chosen(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster_tenure(cluster, 1, 2, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster_propose(cluster, 0, 1); /* its tenure is not over in its own eyes */
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).ready, 1);
    assert_int_equal(log_cluster_status(cluster, 0).ballot.node, 0);
    assert_int_equal(cluster_counters(cluster, 0).prepares, 1);
    cluster_free(cluster);
}

/* ---- Phase 1 --------------------------------------------------------------------------------- */

static void M3_an_uncommitted_value_is_proposed_again(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster_propose(cluster, 0, 3);
    while (cluster_find(cluster, TN_LOG_ACCEPT, 0, 2) < cluster->mail_count) {
        cluster_drop(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 2));
    }
    cluster_deliver(cluster,
                    cluster_find(cluster, TN_LOG_ACCEPT, 0, 1)); /* chosen, and nobody knows it */
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0);
    cluster_tenure(cluster, 2, 2, FAR);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 3);
    assert_int_equal(cluster_counters(cluster, 2).reproposed, 3);
    assert_int_equal(cluster_counters(cluster, 2).noops, 0);
    assert_int_equal(cluster->slot_of[1], 1);
    assert_int_equal(cluster->slot_of[3], 3);
    cluster_free(cluster);
}

static void N2_a_hole_becomes_a_noop(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster_propose(cluster, 0, 1);
    cluster_drop_all(cluster);      /* slot 1 is known to the leader alone */
    cluster_propose(cluster, 0, 1); /* slot 2 reaches a second member */
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0);
    cluster_tenure(cluster, 2, 2, FAR);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 2);
    assert_int_equal(cluster->chosen[1].kind, TN_LOG_VALUE_NOOP);
    assert_int_equal(cluster->chosen[2].kind, TN_LOG_VALUE_PAYLOAD);
    assert_int_equal(cluster_counters(cluster, 2).noops, 1);
    log_cluster_start(cluster, 0); /* and the one that knew better takes the noop */
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_true(cluster_agrees(cluster, 2));
    cluster_free(cluster);
}

static void M4_ready_is_who_has_committed_and_applied_what_phase_1_reported(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster->slow_appliers = true;
    cluster_propose(cluster, 0, 2);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0);
    cluster_tenure(cluster, 1, 2, FAR);
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_RECOVERING);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_PREPARE, 1, 2));
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_PROMISE, 2, 1));
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_UPDATING_PREVIOUS);
    assert_int_equal(log_cluster_status(cluster, 1).recovery_end, 2);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(log_cluster_status(cluster, 1).committed, 2);
    assert_int_equal(log_cluster_status(cluster, 1).ready, 0); /* not applied yet */
    cluster_apply(cluster, 1);
    assert_int_equal(log_cluster_status(cluster, 1).ready, 1);
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_ACTIVE);
    cluster_propose(cluster, 1, 1);
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_UPDATING);
    cluster_free(cluster);
}

static void V1_a_leader_that_is_behind_fetches_first_and_asks_again(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster->cut = 1U << 2;
    cluster_propose(cluster, 0, 8);
    cluster_run(cluster, cluster->now + 2 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 2).committed, 0);
    cluster->cut = 0;
    cluster_crash(cluster, 0);
    cluster_tenure(cluster, 2, 2, FAR);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_ACTIVE);
    assert_int_equal(log_cluster_status(cluster, 2).committed, 8);
    assert_int_equal(cluster_counters(cluster, 2).fetched, 8);
    assert_int_equal(cluster_counters(cluster, 2).reproposed, 0);
    cluster_free(cluster);
}

static void V1_a_promise_comes_in_pages_and_counts_with_its_last(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_new(3, NULL);
    cluster->value_bytes = 600U << 10; /* a page takes one of them */
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster_propose(cluster, 0, 4);
    cluster_fire(cluster, 0);
    cluster_fire(cluster, 0);
    cluster_fire(cluster, 0);
    while (cluster_find(cluster, TN_LOG_ACCEPT, 0, 1) < cluster->mail_count) {
        cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    }
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0);
    cluster_tenure(cluster, 2, 2, FAR);
    uint32_t pages = 0;
    while (log_cluster_status(cluster, 2).state == TN_LOG_STATE_RECOVERING) {
        cluster_deliver(cluster, cluster_find(cluster, TN_LOG_PREPARE, 2, 1));
        uint32_t page = cluster_find(cluster, TN_LOG_PROMISE, 1, 2);
        assert_true(cluster->mail[page].message.entries_count <= 1);
        cluster_deliver(cluster, page);
        assert_true(++pages < 10);
    }
    assert_int_equal(pages, 4);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 4);
    cluster_free(cluster);
}

static void V1_suggest_a_restart_takes_a_number_of_its_own(void **state)
{
    (void)state;
    struct log_cluster *cluster = free_cluster(3);
    cluster->slow_disks = true;
    cluster_propose(cluster, 0, 1); /* PREPARE leaves before its own promise is durable */
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_PREPARE, 0, 1));
    cluster_write_done(cluster, 1);
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0); /* the promise to itself is lost: the number will come again */
    cluster->slow_disks = false;
    log_cluster_start(cluster, 0);
    cluster_drop_all(cluster);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster_counters(cluster, 1).suggests, 1);
    assert_int_equal(log_cluster_status(cluster, 0).ballot.attempt, 2);
    assert_int_equal(cluster->committed, 1);
    assert_int_equal(cluster_count(cluster, 0, TN_LOG_NOTICE_INCIDENT), 0);
    cluster_free(cluster);
}

static void V1_two_processes_as_one_node_count_neither(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    struct tn_log_message message = {.kind = TN_LOG_READ, .id = 7};
    uint64_t word = cluster->nodes[2].options.restart_word;
    cluster->nodes[2].options.restart_word = word + 1; /* the same count, another draw */
    cluster_forge(cluster, 2, 0, &message);
    cluster->nodes[2].options.restart_word = word;
    const struct tn_log_notice *notice = cluster_last(cluster, 0, TN_LOG_NOTICE_INCIDENT);
    assert_non_null(notice);
    assert_int_equal(notice->reason, TN_LOG_REASON_DUPLICATE_NODE);
    assert_int_equal(notice->node, 3);
    cluster->cut = 1U << 1;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 2 * TN_SECOND);
    assert_int_equal(cluster->committed, 0); /* its vote is not the second one */
    cluster->cut = 0;
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->committed, 1);
    cluster_free(cluster);
}

/* ---- N2: configurations ---------------------------------------------------------------------- */

static void N2_the_members_of_a_new_configuration_promise_before_its_first_slot(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .voters = 7};
    struct log_cluster *cluster = cluster_new(5, &base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    struct tn_log_value change = {.voters = 1U | 8U | 16U, .version = 2};
    cluster->cut = 8U | 16U; /* slot 9 is governed by members that cannot be asked */
    cluster_propose_configuration(cluster, 0, &change);
    cluster_propose(cluster, 0, 5);
    cluster_run(cluster, cluster->now + 2 * TN_SECOND);
    assert_int_equal(cluster->committed, 8); /* G2: what is free before slot 9 was filled */
    assert_int_equal(log_cluster_status(cluster, 0).ready, 0); /* M4: another may lead there */
    cluster->cut = 0;
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    uint64_t committed = cluster->committed;
    assert_true(committed >= 8);
    assert_int_equal(log_cluster_status(cluster, 0).ready, 1);
    assert_int_equal(log_cluster_status(cluster, 0).configuration, 2);
    cluster_crash(cluster, 1); /* the old ones are not needed any more */
    cluster_crash(cluster, 2);
    cluster_propose(cluster, 0, 3);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->committed, committed + 3);
    cluster_free(cluster);
}

static void G2_a_change_is_over_soon_and_who_comes_was_asked_before(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .voters = 7};
    struct log_cluster *cluster = cluster_new(5, &base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    struct tn_log_value change = {.voters = 1U | 8U | 16U, .version = 2};
    cluster_propose_configuration(cluster, 0, &change);
    cluster_deliver_all(cluster);
    assert_int_equal(log_cluster_status(cluster, 3).promise.token, 1);
    assert_int_equal(log_cluster_status(cluster, 0).proposed, 8); /* the others are no-ops */
    assert_int_equal(cluster->committed, 8);
    assert_int_equal(log_cluster_status(cluster, 0).configuration, 2);
    cluster_free(cluster);
}

static void G2_a_configuration_is_known_after_a_restart(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .voters = 7};
    struct log_cluster *cluster = cluster_new(4, &base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    struct tn_log_value change = {.voters = 1U | 2U | 8U, .learners = 4, .version = 2};
    cluster_propose_configuration(cluster, 0, &change);
    for (uint32_t i = 0; i < 50; i++) {
        cluster_propose(cluster, 0, 4);
        cluster_run(cluster, cluster->now + 20 * MS);
    }
    cluster_crash(cluster, 0);
    log_cluster_start(cluster, 0);
    assert_int_equal(log_cluster_status(cluster, 0).configuration, 2);
    assert_int_equal(log_cluster_status(cluster, 0).voters, change.voters);
    assert_int_equal(log_cluster_status(cluster, 0).learners, change.learners);
    cluster_free(cluster);
}

static void C4_a_learner_commits_and_has_no_vote(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 16, .voters = 3, .learners = 4};
    struct log_cluster *cluster = cluster_new(3, &base);
    cluster_tenure(cluster, 2, 1, FAR); /* a lease does not make a voter */
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster_counters(cluster, 2).prepares, 0);
    cluster_tenure(cluster, 0, 2, FAR);
    cluster_run(cluster, cluster->now + 100 * MS);
    cluster_propose(cluster, 0, 4);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 4);
    cluster->cut = 2; /* the leader and the learner are no majority */
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 4);
    cluster_free(cluster);
}

/* ---- Free mode ------------------------------------------------------------------------------- */

static void N1_in_a_free_group_whoever_needs_to_propose_leads(void **state)
{
    (void)state;
    struct log_cluster *cluster = free_cluster(3);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(cluster_counters(cluster, i).prepares, 0); /* nobody needs to */
    }
    cluster_propose(cluster, 1, 1);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 1);
    assert_int_equal(log_cluster_status(cluster, 1).ready, 1);
    cluster_propose(cluster, 0, 1); /* a leader is known: to it */
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->committed, 2);
    assert_int_equal(cluster_counters(cluster, 0).prepares, 0);
    cluster_free(cluster);
}

static void N1_in_a_free_group_a_leader_unheard_of_is_replaced(void **state)
{
    (void)state;
    struct log_cluster *cluster = free_cluster(3);
    cluster_propose(cluster, 1, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    cluster_crash(cluster, 1);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 20 * MS);
    assert_int_equal(cluster->committed, 1);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_true(cluster->committed == 2 || cluster->nodes[0].proposals[1].fate == CLUSTER_LOST);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 3 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 0).ready, 1);
    assert_int_equal(cluster->nodes[0].proposals[2].fate, CLUSTER_ASSIGNED);
    cluster_free(cluster);
}

static void N1_in_a_free_group_a_member_without_a_vote_has_a_voter_lead(void **state)
{
    (void)state;
    struct tn_log_options base = {
        .mode = TN_LOG_MODE_FREE, .window_slots = 16, .voters = 3, .learners = 4};
    struct log_cluster *cluster = cluster_new(3, &base);
    cluster_propose(cluster, 2, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 2);
    assert_int_equal(cluster_counters(cluster, 2).prepares, 0);
    assert_int_equal(cluster->nodes[2].proposals[1].fate, CLUSTER_ASSIGNED);
    uint64_t number = cluster_read(cluster, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[2].reads[number].done, 1);
    cluster_free(cluster);
}

static void G2_a_leader_that_is_voted_out_tells_what_it_committed_and_steps_down(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8};
    struct log_cluster *cluster = cluster_new(3, &base);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    struct tn_log_value change = {.voters = 2U | 4U, .learners = 1, .version = 2};
    cluster_propose_configuration(cluster, 0, &change);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster_propose(cluster, 0, 7); /* the last slots of the old one */
    cluster_deliver_all(cluster);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_FOLLOWER);
    assert_int_equal(cluster->nodes[1].committed, 8); /* no time has passed */
    assert_int_equal(cluster->nodes[2].committed, 8);
    cluster_tenure(cluster, 1, 2, FAR);
    cluster_propose(cluster, 1, 4);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_true(cluster_agrees(cluster, 12));
    cluster_free(cluster);
}

static void keyspace_flaw_4_duels_end_by_random_back_off(void **state)
{ /* It began again at once after a refusal, so all proposers moved in step for ever. */
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct log_cluster *cluster = free_cluster(5);
        cluster->random = seed;
        for (uint32_t i = 0; i < 5; i++) {
            cluster_propose(cluster, i, 1);
        }
        cluster_run(cluster, cluster->now + 10 * TN_SECOND);
        assert_int_equal(cluster->committed, 5);
        cluster_free(cluster);
    }
}

static void ceph_flaw_13_a_member_alone_recovers_what_it_had_accepted(void **state)
{ /* A quorum of one skipped Phase 1 and overwrote an accepted value. */
    (void)state;
    struct log_cluster *cluster = free_cluster(1);
    cluster->slow_disks = true;
    cluster_propose(cluster, 0, 2);
    cluster_write_done(cluster, 0); /* the promise; Phase 1 ends, Phase 2 is written */
    cluster_write_done(cluster, 0);
    assert_int_equal(cluster->committed, 2);
    cluster_crash(cluster, 0);
    cluster->slow_disks = false;
    cluster->nodes[0].disk->committed = 0; /* what it knew of commits is lost */
    cluster->nodes[0].disk->checksum = 0;
    cluster->nodes[0].applied = 0;
    log_cluster_start(cluster, 0);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[0].committed, 3);
    assert_int_equal(cluster->chosen[1].digest, 1);
    assert_int_equal(cluster->chosen[2].digest, 2);
    cluster_free(cluster);
}

/* ---- Disks ----------------------------------------------------------------------------------- */

static void N3_the_own_vote_counts_after_the_own_sync(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster->slow_disks = true;
    cluster_propose(cluster, 0, 1);
    assert_int_equal(cluster_mails(cluster, TN_LOG_ACCEPT), 2); /* on their way before any sync */
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    assert_int_equal(cluster_mails(cluster, TN_LOG_ACCEPTED), 0); /* durable before said */
    cluster_write_done(cluster, 1);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPTED, 1, 0));
    assert_int_equal(cluster->committed, 0);
    cluster_write_done(cluster, 0);
    assert_int_equal(cluster->committed, 1);
    cluster_free(cluster);
}

static void V3_a_failed_write_stops_the_machine(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster->slow_disks = true;
    cluster_propose(cluster, 0, 1);
    cluster_event(cluster, 0, TN_LOG_EVENT_WRITE_FAILED, 0);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_STOPPED);
    assert_int_equal(cluster_last(cluster, 0, TN_LOG_NOTICE_INCIDENT)->reason,
                     TN_LOG_REASON_DISK_FAILED);
    uint64_t number = cluster_propose(cluster, 0, 2);
    assert_int_equal(cluster->nodes[0].proposals[number].reason, TN_LOG_REASON_STOPPED);
    cluster_read(cluster, 0);
    assert_int_equal(cluster_count(cluster, 0, TN_LOG_NOTICE_READ_FAILED), 1);
    for (uint32_t i = 0; i < cluster->nodes[0].writes_count; i++) {
        free(cluster->nodes[0].writes[i].entries);
    }
    cluster->nodes[0].writes_count = 0; /* they never end */
    cluster_drop_all(cluster);
    cluster->slow_disks = false;
    struct tn_log_message fetch = {.kind = TN_LOG_FETCH, .slot = 1, .slot_end = 9};
    cluster_forge(cluster, 1, 0, &fetch);
    assert_int_equal(cluster->mail_count, 0);
    cluster_tenure(cluster, 1, 2, FAR);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).ready, 1); /* the others go on */
    cluster_free(cluster);
}

static void W4_a_full_disk_accepts_nothing_and_goes_on_when_there_is_space(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_event(cluster, 1, TN_LOG_EVENT_STORE_FULL, 1);
    cluster->cut = 4;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 1);
    cluster->cut = 0;
    cluster_read(cluster, 1); /* reads are served */
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster_count(cluster, 1, TN_LOG_NOTICE_READ),
                     0); /* ... once it has the slot */
    cluster_event(cluster, 1, TN_LOG_EVENT_STORE_FULL, 0);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster_count(cluster, 1, TN_LOG_NOTICE_READ), 1);
    assert_true(cluster_agrees(cluster, 2));
    cluster_event(cluster, 0, TN_LOG_EVENT_STORE_FULL, 1);
    uint64_t number = cluster_propose(cluster, 0, 1);
    assert_int_equal(cluster->nodes[0].proposals[number].reason, TN_LOG_REASON_DISK_FULL);
    cluster_free(cluster);
}

static void W4_the_leader_of_a_free_group_steps_down_while_its_disk_is_full(void **state)
{
    (void)state;
    struct log_cluster *cluster = free_cluster(3);
    cluster_propose(cluster, 1, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_event(cluster, 1, TN_LOG_EVENT_STORE_FULL, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 2);
    cluster_free(cluster);
}

/* No other member has a value, so none takes over the slot that it has in flight. */
static void W4_the_leader_of_a_free_group_goes_on_when_there_is_space(void **state)
{
    (void)state;
    struct log_cluster *cluster = free_cluster(3);
    cluster_propose(cluster, 1, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = 2;
    cluster_propose(cluster, 1, 1);
    cluster_event(cluster, 1, TN_LOG_EVENT_STORE_FULL, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = 0;
    cluster_event(cluster, 1, TN_LOG_EVENT_STORE_FULL, 0);
    cluster_propose(cluster, 1, 1);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->committed, 3);
    cluster_free(cluster);
}

/* It can't fetch what the others have committed, so its Phase 1 would never end. */
static void W4_a_candidate_of_a_free_group_gives_up_when_its_disk_is_full(void **state)
{
    (void)state;
    struct log_cluster *cluster = free_cluster(3);
    cluster->cut = 2;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    cluster_crash(cluster, 0); /* no leader is left to refuse its ballot */
    log_cluster_start(cluster, 0);
    cluster_propose(cluster, 1, 1);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_RECOVERING);
    cluster_event(cluster, 1, TN_LOG_EVENT_STORE_FULL, 1);
    cluster->cut = 0;
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_FOLLOWER);
    cluster_free(cluster);
}

static void W4_a_leader_that_no_member_could_replace_stays_with_a_full_disk(void **state)
{
    (void)state;
    struct log_cluster *cluster = free_cluster(2);
    cluster_propose(cluster, 1, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_event(cluster, 1, TN_LOG_EVENT_STORE_FULL, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).ready, 1);
    cluster_free(cluster);
}

/* ---- Silence --------------------------------------------------------------------------------- */

static void a_lost_accept_is_sent_again(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    uint32_t kinds = 1U << TN_LOG_ACCEPT;
    cluster->filter = drop_all;
    cluster->filter_data = &kinds;
    cluster_propose(cluster, 0, 3);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 0);
    cluster->filter = NULL;
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 3);
    assert_true(cluster_counters(cluster, 0).resent >= 3);
    cluster_free(cluster);
}

static void a_lost_prepare_is_sent_again(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_new(3, NULL);
    uint32_t kinds = 1U << TN_LOG_PREPARE | 1U << TN_LOG_PROMISE;
    cluster->filter = drop_all;
    cluster->filter_data = &kinds;
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_RECOVERING);
    cluster->filter = NULL;
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_ACTIVE);
    assert_int_equal(cluster_counters(cluster, 0).prepares, 1);
    cluster_free(cluster);
}

static bool keep_prepare(struct log_cluster *cluster, uint32_t from, uint32_t to,
                         const struct tn_log_message *message)
{
    (void)to;
    if (from == 0 && message->kind == TN_LOG_PREPARE) {
        *(struct tn_log_ballot *)cluster->filter_data = message->ballot;
    }
    return true;
}

static void V1_a_refused_proposer_goes_on_above_the_ballot_that_it_was_told(void **state)
{
    (void)state;
    struct log_cluster *cluster = free_cluster(3);
    struct tn_log_ballot prepared = {0};
    cluster->filter = keep_prepare;
    cluster->filter_data = &prepared;
    cluster_propose(cluster, 0, 1);
    assert_int_equal(prepared.attempt, 1);
    struct tn_log_message refusal = {
        .kind = TN_LOG_ABORT, .ballot = prepared, .promised = prepared};
    refusal.promised.attempt = 1000;
    refusal.promised.node = 2;
    cluster_forge(cluster, 1, 0, &refusal);
    cluster->cut = 2; /* so that member 0 has to lead itself */
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    assert_true(prepared.attempt > 1000);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(N1_begins_phase_1_only_inside_its_tenure),
        cmocka_unit_test(N1_a_retired_leader_proposes_nothing),
        cmocka_unit_test(N1_late_votes_still_choose_what_a_retired_leader_proposed),
        cmocka_unit_test(N1_a_renewed_tenure_goes_on_leading),
        cmocka_unit_test(N1_the_token_comes_first_in_the_ballot),
        cmocka_unit_test(N1_a_former_owner_that_still_believes_gets_nothing_chosen),
        cmocka_unit_test(M3_an_uncommitted_value_is_proposed_again),
        cmocka_unit_test(N2_a_hole_becomes_a_noop),
        cmocka_unit_test(M4_ready_is_who_has_committed_and_applied_what_phase_1_reported),
        cmocka_unit_test(V1_a_leader_that_is_behind_fetches_first_and_asks_again),
        cmocka_unit_test(V1_a_promise_comes_in_pages_and_counts_with_its_last),
        cmocka_unit_test(V1_suggest_a_restart_takes_a_number_of_its_own),
        cmocka_unit_test(V1_two_processes_as_one_node_count_neither),
        cmocka_unit_test(N2_the_members_of_a_new_configuration_promise_before_its_first_slot),
        cmocka_unit_test(G2_a_change_is_over_soon_and_who_comes_was_asked_before),
        cmocka_unit_test(G2_a_configuration_is_known_after_a_restart),
        cmocka_unit_test(C4_a_learner_commits_and_has_no_vote),
        cmocka_unit_test(N1_in_a_free_group_whoever_needs_to_propose_leads),
        cmocka_unit_test(N1_in_a_free_group_a_leader_unheard_of_is_replaced),
        cmocka_unit_test(N1_in_a_free_group_a_member_without_a_vote_has_a_voter_lead),
        cmocka_unit_test(G2_a_leader_that_is_voted_out_tells_what_it_committed_and_steps_down),
        cmocka_unit_test(keyspace_flaw_4_duels_end_by_random_back_off),
        cmocka_unit_test(ceph_flaw_13_a_member_alone_recovers_what_it_had_accepted),
        cmocka_unit_test(N3_the_own_vote_counts_after_the_own_sync),
        cmocka_unit_test(V3_a_failed_write_stops_the_machine),
        cmocka_unit_test(W4_a_full_disk_accepts_nothing_and_goes_on_when_there_is_space),
        cmocka_unit_test(W4_the_leader_of_a_free_group_steps_down_while_its_disk_is_full),
        cmocka_unit_test(W4_the_leader_of_a_free_group_goes_on_when_there_is_space),
        cmocka_unit_test(W4_a_candidate_of_a_free_group_gives_up_when_its_disk_is_full),
        cmocka_unit_test(W4_a_leader_that_no_member_could_replace_stays_with_a_full_disk),
        cmocka_unit_test(a_lost_accept_is_sent_again),
        cmocka_unit_test(a_lost_prepare_is_sent_again),
        cmocka_unit_test(V1_a_refused_proposer_goes_on_above_the_ballot_that_it_was_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
