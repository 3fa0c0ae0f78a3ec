/* Proposals on their way to a slot: queues, forwards, their three outcomes, and slow followers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "support/log_cluster.h"

#define FAR (3600 * TN_SECOND)
#define MS TN_MILLISECOND

static void lead(struct log_cluster *cluster, uint32_t node, uint64_t token)
{
    cluster_tenure(cluster, node, token, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    for (uint32_t i = 0; i < cluster->nodes_count; i++) {
        cluster_event(cluster, i, TN_LOG_EVENT_LEADER, node);
    }
    assert_int_equal(log_cluster_status(cluster, node).state, TN_LOG_STATE_ACTIVE);
}

static struct log_cluster *led(const struct tn_log_options *base)
{
    struct log_cluster *cluster = cluster_new(3, base);
    lead(cluster, 0, 1);
    return cluster;
}

static bool drop_kinds(struct log_cluster *cluster, uint32_t from, uint32_t to,
                       const struct tn_log_message *message)
{
    (void)from;
    (void)to;
    return (*(uint32_t *)cluster->filter_data >> message->kind & 1U) == 0;
}

/* ---- N4 -------------------------------------------------------------------------------------- */

static void N4_a_proposal_at_any_member_reaches_the_leader_and_its_slot_comes_back(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    uint64_t number = cluster_propose(cluster, 2, 4);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 4);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(cluster->nodes[2].proposals[number + i].fate, CLUSTER_ASSIGNED);
        assert_int_equal(cluster->nodes[2].proposals[number + i].slot, i + 1);
    }
    assert_int_equal(cluster_counters(cluster, 2).forwarded, 4);
    cluster_free(cluster);
}

static void N4_who_forwarded_hears_of_the_commit_at_once(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_run(cluster, cluster->now + 500 * MS);
    cluster_propose(cluster, 2, 1);
    cluster_deliver_all(cluster); /* no time passes */
    assert_int_equal(cluster->nodes[2].committed, 1);
    cluster_free(cluster);
}

static void N4_a_copy_of_a_forward_is_not_a_second_proposal(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 1, 2);
    cluster_repeat(cluster, cluster_find(cluster, TN_LOG_FORWARD, 1, 0));
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 2);
    assert_true(cluster_counters(cluster, 0).stale >= 1);
    cluster_free(cluster);
}

static void N4_a_leader_that_has_left_gets_no_forward(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 0, 1); /* its ACCEPT arrives after the news that it has left */
    cluster_event(cluster, 2, TN_LOG_EVENT_LEFT, 0);
    cluster_deliver_all(cluster);
    uint64_t number = cluster_propose(cluster, 2, 1);
    assert_int_equal(cluster_counters(cluster, 2).forwarded, 0);
    cluster_run(cluster, cluster->now + 2 * TN_SECOND); /* it leads after all */
    assert_int_equal(cluster->nodes[2].proposals[number].fate, CLUSTER_ASSIGNED);
    cluster_free(cluster);
}

static void N4_a_forward_to_a_leader_that_has_left_is_lost_soon(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    uint32_t kinds = 1U << TN_LOG_FORWARD;
    cluster->filter = drop_kinds;
    cluster->filter_data = &kinds;
    uint64_t number = cluster_propose(cluster, 2, 1);
    cluster_deliver_all(cluster);
    cluster_tenure(cluster, 0, 0, 0);
    cluster_event(cluster, 2, TN_LOG_EVENT_LEFT, 0);
    lead(cluster, 1, 2);
    cluster_run(cluster, cluster->now + 100 * MS); /* an answer may be under way */
    assert_int_not_equal(cluster->nodes[2].proposals[number].fate, CLUSTER_LOST);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->nodes[2].proposals[number].fate, CLUSTER_LOST);
    cluster_free(cluster);
}

/* The leader freezes: it releases no lease, and its connections stay. */
static void lose_forwards_to_frozen_leader(uint32_t successor)
{
    struct log_cluster *cluster =
        led(&(struct tn_log_options){.window_slots = 16, .waiting_max = 4});
    const struct cluster_proposal *proposals = cluster->nodes[2].proposals;
    cluster->cut = 1U << 0;
    uint64_t number = cluster_propose(cluster, 2, 4);
    cluster_run(cluster, cluster->now + 500 * MS);
    cluster_tenure(cluster, 0, 0, 0);
    lead(cluster, successor, 2);
    cluster_run(cluster, cluster->now + 100 * MS); /* an answer may be under way */
    assert_int_equal(proposals[number].fate, CLUSTER_ASKED);
    cluster_run(cluster, cluster->now + 100 * MS);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(proposals[number + i].fate, CLUSTER_LOST);
    }
    number = cluster_propose(cluster, 2, 1); /* the queue was full */
    cluster_deliver_all(cluster);
    assert_int_equal(proposals[number].fate, CLUSTER_ASSIGNED);
    cluster_free(cluster);
}

static void N4_a_forward_to_a_leader_that_was_replaced_is_lost_soon(void **state)
{
    (void)state;
    lose_forwards_to_frozen_leader(1);
    lose_forwards_to_frozen_leader(2);
}

/* The member learns of the lease, and forwards, before it gets a message with the new ballot. */
static void N4_a_forward_to_a_leader_that_returns_has_its_whole_time(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    uint32_t kinds = 1U << TN_LOG_FORWARD;
    cluster->filter = drop_kinds;
    cluster->filter_data = &kinds;
    uint64_t first = cluster_propose(cluster, 2, 1);
    cluster_tenure(cluster, 0, 0, 0);
    lead(cluster, 1, 2);
    cluster_run(cluster, cluster->now + 300 * MS);
    assert_int_equal(cluster->nodes[2].proposals[first].fate, CLUSTER_LOST);
    cluster_tenure(cluster, 1, 0, 0);
    cluster_event(cluster, 2, TN_LOG_EVENT_LEADER, 0);
    uint64_t second = cluster_propose(cluster, 2, 1);
    assert_int_equal(cluster_counters(cluster, 2).forwarded, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_event(cluster, 2, TN_LOG_EVENT_LEADER, 0); /* any event checks the forwards */
    assert_int_equal(cluster->nodes[2].proposals[second].fate, CLUSTER_ASKED);
    cluster_free(cluster);
}

/* A copy of what member 1 has sent to the leader stays in the network. */
static struct cluster_mail keep_copy(struct log_cluster *cluster, enum tn_log_message_kind kind)
{
    cluster_repeat(cluster, cluster_find(cluster, kind, 1, 0));
    cluster->mail_count--;
    return cluster->mail[cluster->mail_count];
}

static void restart_member(struct log_cluster *cluster)
{
    cluster_crash(cluster, 1);
    log_cluster_start(cluster, 1);
    log_cluster_connect(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
}

static void copy_comes_late(void (*begin_anew)(struct log_cluster *cluster))
{
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 1, 2);
    struct cluster_mail copy = keep_copy(cluster, TN_LOG_FORWARD);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 2);
    begin_anew(cluster);
    lead(cluster, 0, 2);
    cluster->mail[cluster->mail_count++] = copy;
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 2);
    cluster_free(cluster);
}

static void restart_leader(struct log_cluster *cluster)
{
    cluster_crash(cluster, 0);
    log_cluster_start(cluster, 0);
}

/* It closes the group and opens it again. */
static void reopen_leader(struct log_cluster *cluster)
{
    struct cluster_node *leader = &cluster->nodes[0];
    tn_log_forwarded(leader->log, leader->forwarded);
    cluster_crash(cluster, 0);
    leader->starts--; /* the restart word stays */
    log_cluster_start(cluster, 0);
    for (uint32_t i = 1; i < cluster->nodes_count; i++) { /* tn__replica_show_members() */
        struct tn_log_event member = {
            .kind = TN_LOG_EVENT_MEMBER, .from = i, .number = leader->options.nodes[i]};
        cluster_step(cluster, 0, &member);
    }
}

static void N4_a_copy_that_comes_after_the_leaders_restart_is_not_taken(void **state)
{
    (void)state;
    copy_comes_late(restart_leader);
}

static void N4_a_copy_that_comes_after_the_group_was_opened_again_is_not_taken(void **state)
{
    (void)state;
    copy_comes_late(reopen_leader);
}

static void member_leaves_and_returns(struct log_cluster *cluster)
{
    struct tn_log_event event = {.kind = TN_LOG_EVENT_MEMBER, .from = 1};
    cluster_step(cluster, 0, &event);
    event.number = cluster->nodes[0].options.nodes[1];
    cluster_step(cluster, 0, &event);
}

static void N4_a_copy_that_comes_after_its_sender_has_left_and_returned_is_not_taken(void **state)
{
    (void)state;
    copy_comes_late(member_leaves_and_returns);
}

static void N4_a_forward_is_not_lost_when_its_sender_is_told_a_member_that_it_knows(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    uint64_t number = cluster_propose(cluster, 1, 1);
    struct tn_log_event leader = {
        .kind = TN_LOG_EVENT_MEMBER, .from = 0, .number = cluster->nodes[1].options.nodes[0]};
    cluster_step(cluster, 1, &leader);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->nodes[1].proposals[number].fate, CLUSTER_ASSIGNED);
    cluster_free(cluster);
}

/* A member was started again, and the leader has opened its group again. First comes something that
 * the member's former process has sent: it says nothing about the present one. */
static void N4_a_late_word_of_a_former_process_forgets_no_forward(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 0, 1);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    struct cluster_mail former = keep_copy(cluster, TN_LOG_ACCEPTED);
    cluster_run(cluster, cluster->now + 100 * MS);
    restart_member(cluster);
    cluster_propose(cluster, 1, 2);
    struct cluster_mail copy = keep_copy(cluster, TN_LOG_FORWARD);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 3);
    reopen_leader(cluster);
    cluster->mail[cluster->mail_count++] = former;
    cluster_deliver(cluster, cluster->mail_count - 1);
    lead(cluster, 0, 2);
    cluster->mail[cluster->mail_count++] = copy;
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 3);
    cluster_free(cluster);
}

static void N4_a_forward_of_a_former_process_is_not_taken_after_the_group_was_opened(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 1, 2);
    struct cluster_mail copy = keep_copy(cluster, TN_LOG_FORWARD);
    cluster_run(cluster, cluster->now + 100 * MS);
    restart_member(cluster);
    reopen_leader(cluster);
    cluster->cut = 2; /* member 1 is heard a little later */
    cluster_tenure(cluster, 0, 2, FAR);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_ACTIVE);
    cluster->cut = 0;
    cluster->mail[cluster->mail_count++] = copy;
    cluster_deliver(cluster, cluster->mail_count - 1);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 2);
    cluster_free(cluster);
}

/* Numbers begin anew with each incarnation: by them alone the answer would fit. */
static void N4_an_answer_to_a_forward_of_an_earlier_incarnation_is_not_taken(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_tenure(cluster, 0, 1, 0);
    cluster_propose(cluster, 1, 1);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_FORWARD, 1, 0));
    cluster_repeat(cluster, cluster_find(cluster, TN_LOG_REFUSED, 0, 1));
    struct cluster_mail answer = cluster->mail[cluster->mail_count - 1];
    cluster->mail_count--; /* it stays in the network */
    cluster_drop_all(cluster);
    cluster_crash(cluster, 1);
    log_cluster_start(cluster, 1);
    lead(cluster, 0, 2);
    assert_int_equal(cluster_propose(cluster, 1, 1), answer.message.id);
    assert_int_equal(cluster_mails(cluster, TN_LOG_FORWARD), 1);
    cluster->mail[cluster->mail_count++] = answer;
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_REFUSED, 0, 1));
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 1);
    assert_int_equal(cluster_counters(cluster, 1).forwarded, 1);
    cluster_free(cluster);
}

static void N4_what_a_former_leader_refused_is_forwarded_to_the_next(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 1, 3); /* under way to the first */
    cluster_tenure(cluster, 0, 1, 0);
    lead(cluster, 2, 2);
    cluster_event(cluster, 1, TN_LOG_EVENT_LEADER, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 3);
    assert_int_equal(cluster->nodes[1].proposals[1].fate, CLUSTER_ASSIGNED);
    cluster_free(cluster);
}

static void N4_a_refused_forward_is_proposed_here_if_this_member_leads(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_tenure(cluster, 0, 1, 0);
    cluster_propose(cluster, 1, 3);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->committed, 0);
    cluster_tenure(cluster, 1, 2, FAR);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 3);
    for (uint32_t i = 1; i <= 3; i++) {
        assert_int_equal(cluster->nodes[1].proposals[i].fate, CLUSTER_ASSIGNED);
        assert_int_equal(cluster->nodes[1].proposals[i].slot, i);
    }
    cluster_free(cluster);
}

static void N4_a_forward_that_is_not_answered_is_lost_and_never_sent_again(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    uint32_t kinds = 1U << TN_LOG_FORWARD;
    cluster->filter = drop_kinds;
    cluster->filter_data = &kinds;
    cluster_propose(cluster, 1, 2);
    cluster->filter = NULL;
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    assert_int_equal(cluster->committed, 0);
    assert_int_equal(cluster->nodes[1].proposals[1].fate, CLUSTER_LOST);
    assert_int_equal(cluster->nodes[1].proposals[2].fate, CLUSTER_LOST);
    cluster_free(cluster);
}

static void ceph_flaw_12_what_may_have_been_proposed_is_never_said_to_have_failed(void **state)
{ /* Requests under way at an old leader were told to try again though they might still commit. */
    (void)state;
    struct log_cluster *cluster = led(NULL);
    uint32_t kinds = 1U << TN_LOG_ASSIGNED;
    cluster->filter = drop_kinds;
    cluster->filter_data = &kinds;
    cluster_propose(cluster, 1, 1);
    cluster_deliver(
        cluster, cluster_find(cluster, TN_LOG_FORWARD, 1, 0)); /* in a slot, and nobody says so */
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0);
    log_cluster_start(cluster, 0);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[1].proposals[1].fate, CLUSTER_LOST);
    cluster->filter = NULL;
    lead(cluster, 0, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 1); /* here it was */
    assert_int_equal(cluster->slot_of[1], 1);
    cluster_free(cluster);
}

static void N4_only_what_is_in_no_slot_and_no_forward_can_be_cancelled(void **state)
{
    (void)state;
    struct log_cluster *cluster = cluster_new(3, NULL);
    cluster_propose(cluster, 1, 3); /* nobody leads */
    cluster_event(cluster, 1, TN_LOG_EVENT_CANCEL, 2);
    assert_int_equal(cluster->nodes[1].proposals[2].fate, CLUSTER_REFUSED);
    assert_int_equal(cluster->nodes[1].proposals[2].reason, TN_LOG_REASON_CANCELLED);
    cluster_event(cluster, 1, TN_LOG_EVENT_CANCEL, 2);
    cluster_event(cluster, 1, TN_LOG_EVENT_CANCEL, 99);
    cluster_tenure(cluster, 0, 1, FAR);
    cluster_event(cluster, 1, TN_LOG_EVENT_LEADER, 0);
    cluster_fire(cluster, 1);
    assert_int_equal(cluster_mails(cluster, TN_LOG_FORWARD), 2); /* not one run any more */
    cluster_event(cluster, 1, TN_LOG_EVENT_CANCEL, 1);
    assert_int_equal(cluster->nodes[1].proposals[1].fate, CLUSTER_ASKED);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 2);
    assert_int_equal(cluster->nodes[1].proposals[1].fate, CLUSTER_ASSIGNED);
    cluster_free(cluster);
}

static void N4_a_leader_that_steps_down_refuses_its_guests_and_keeps_its_own(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->cut = 2U | 4U;
    cluster_propose(cluster, 0, 30); /* the window takes 16 */
    assert_int_equal(log_cluster_status(cluster, 0).waiting, 14);
    cluster_drop_all(cluster);
    cluster->cut = 0;
    cluster_tenure(cluster, 0, 1, 0);
    lead(cluster, 1, 2);
    cluster_event(cluster, 0, TN_LOG_EVENT_LEADER, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    for (uint32_t i = 17; i <= 30; i++) {
        assert_int_equal(cluster->nodes[0].proposals[i].fate, CLUSTER_ASSIGNED);
        assert_true(cluster->slot_of[i] != 0);
    }
    cluster_free(cluster);
}

/* ---- N5, N6 ---------------------------------------------------------------------------------- */

static void N5_a_run_gets_one_slot_each_in_its_order_by_one_message(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 1024};
    struct log_cluster *cluster = led(&base);
    cluster_propose(cluster, 0, 1000);
    assert_int_equal(cluster_mails(cluster, TN_LOG_ACCEPT), 2);
    cluster_run(cluster, cluster->now + 100 * MS);
    assert_int_equal(cluster->committed, 1000);
    for (uint32_t i = 1; i <= 1000; i++) {
        assert_int_equal(cluster->chosen[i].digest, i);
    }
    cluster_free(cluster);
}

static void N6_past_the_bounds_is_busy_and_what_was_taken_is_proposed(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 16, .waiting_max = 10, .waiting_bytes = 1000};
    struct log_cluster *cluster = cluster_new(3, &base);
    cluster_propose(cluster, 1, 15);
    assert_int_equal(cluster->nodes[1].proposals[10].fate, CLUSTER_ASKED);
    assert_int_equal(cluster->nodes[1].proposals[11].reason, TN_LOG_REASON_BUSY);
    assert_int_equal(cluster_counters(cluster, 1).busy, 5);
    lead(cluster, 1, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 10);
    cluster_crash(cluster, 1);
    log_cluster_start(cluster, 1);
    cluster->value_bytes = 400;
    cluster_propose(cluster, 1, 4); /* two fit the bytes */
    assert_int_equal(cluster->nodes[1].proposals[2].fate, CLUSTER_ASKED);
    assert_int_equal(cluster->nodes[1].proposals[3].reason, TN_LOG_REASON_BUSY);
    cluster_free(cluster);
}

/* The queue has 16 places, and the first one stays in use. */
static void N6_forwards_without_an_answer_take_only_their_own_places(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(&(struct tn_log_options){.waiting_max = 16});
    uint64_t lost[2];
    for (uint32_t round = 0; round < 20; round++) {
        if (round == 0 || round == 2) {
            lost[round / 2] = cluster_propose(cluster, 1, 2);
            cluster_drop(cluster, cluster_find(cluster, TN_LOG_FORWARD, 1, 0));
        }
        cluster_propose(cluster, 1, 3); /* under way while the next ones come */
        cluster_propose(cluster, 1, 4);
        cluster_run(cluster, cluster->now + 10 * MS);
    }
    assert_int_equal(cluster_counters(cluster, 1).busy, 0);
    assert_int_equal(cluster->committed, 20 * 7);
    cluster_propose(cluster, 1, 13); /* the bound itself holds */
    assert_int_equal(cluster_counters(cluster, 1).busy, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(cluster->nodes[1].proposals[lost[i / 2] + i % 2].fate, CLUSTER_LOST);
    }
    cluster_free(cluster);
}

static void N6_guests_are_bounded_too_and_wait_again_where_they_came_from(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .waiting_max = 16};
    struct log_cluster *cluster = led(&base);
    uint32_t kinds = 1U << TN_LOG_ACCEPTED;
    cluster->filter = drop_kinds;
    cluster->filter_data = &kinds;
    cluster_propose(cluster, 1, 16);
    cluster_propose(cluster, 2, 16); /* eight go into slots, sixteen wait at the leader */
    cluster_deliver_all(cluster);
    assert_true(cluster_counters(cluster, 0).busy > 0);
    cluster->filter = NULL;
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    assert_int_equal(cluster->committed, 32);
    cluster_free(cluster);
}

static void N3_the_window_bounds_slots_and_bytes_in_flight(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 16, .window_bytes = 1000};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 2U | 4U;
    cluster_propose(cluster, 0, 12);
    assert_int_equal(log_cluster_status(cluster, 0).proposed, 10); /* of 100 bytes each */
    cluster->value_bytes = 5000;
    cluster_propose(cluster, 0, 1);
    assert_int_equal(log_cluster_status(cluster, 0).proposed, 10);
    cluster->cut = 0;
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->committed, 13); /* alone, a large one is let through */
    cluster_free(cluster);
}

/* ---- Slow followers -------------------------------------------------------------------------- */

static void ceph_flaw_1_a_dead_member_does_not_hold_up_the_others(void **state)
{ /* Each write needed every member of the quorum: one slow disk stopped all for ten seconds. */
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->cut = 4;
    tn_time before = cluster->now;
    for (uint32_t i = 0; i < 100; i++) {
        cluster_propose(cluster, 0, 10);
        cluster_run(cluster, cluster->now + MS);
    }
    assert_int_equal(cluster->committed, 1000);
    assert_true(cluster->now - before < TN_SECOND);
    assert_int_equal(cluster_counters(cluster, 0).prepares,
                     1); /* ceph_flaw_4: and no election came */
    cluster->cut = 0;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_true(cluster_agrees(cluster, 1000));
    cluster_free(cluster);
}

static void N3_a_slow_follower_gets_no_more_than_its_bytes(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 64, .retain_slots = 1024, .peer_bytes = 2000};
    struct log_cluster *cluster = led(&base);
    for (uint32_t i = 0; i < 40; i++) { /* it reads nothing; the other answers at once */
        cluster_propose(cluster, 0, 5);
        uint32_t accept = cluster_find(cluster, TN_LOG_ACCEPT, 0, 1);
        while (accept < cluster->mail_count) {
            cluster_deliver(cluster, accept);
            cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPTED, 1, 0));
            accept = cluster_find(cluster, TN_LOG_ACCEPT, 0, 1);
        }
    }
    assert_int_equal(cluster->committed, 200);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < cluster->mail_count; i++) {
        if (cluster->mail[i].to == 2 && cluster->mail[i].message.kind == TN_LOG_ACCEPT) {
            bytes += 100ULL * cluster->mail[i].message.entries_count;
        }
    }
    assert_true(bytes > 0 && bytes <= 2000);
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    assert_true(cluster_agrees(cluster, 200));
    cluster_free(cluster);
}

static void ceph_flaw_6_many_slots_are_in_flight_and_the_disk_overlaps_the_network(void **state)
{ /* One value at a time, and two syncs at the leader one after the other for each. */
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->slow_disks = true;
    cluster_propose(cluster, 0, 4);
    cluster_propose(cluster, 0, 4);
    cluster_propose(cluster, 0, 4);
    assert_int_equal(cluster_mails(cluster, TN_LOG_ACCEPT), 6);
    assert_int_equal(cluster->nodes[0].writes_count, 3);
    cluster_writes_done(cluster);
    cluster_deliver_all(cluster);
    cluster_writes_done(cluster);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->committed, 12);
    cluster_free(cluster);
}

static void N3_a_leader_does_not_run_away_from_its_own_disk(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .retain_slots = 64};
    struct log_cluster *cluster = led(&base);
    cluster->slow_disks = true; /* its own stands still; the others' do not */
    for (uint32_t i = 0; i < 40; i++) {
        cluster_propose(cluster, 0, 4);
        for (uint32_t k = 0; k < 20 && cluster->mail_count > 0; k++) {
            cluster_deliver(cluster, 0);
            while (cluster->nodes[1].writes_count > 0) {
                cluster_write_done(cluster, 1);
            }
            while (cluster->nodes[2].writes_count > 0) {
                cluster_write_done(cluster, 2);
            }
        }
    }
    assert_int_equal(cluster->committed, 64); /* as many as its ring has places */
    cluster->slow_disks = false;
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->committed, 64 + 32); /* and as many as may wait */
    cluster_free(cluster);
}

static void the_own_vote_is_said_again_if_it_was_lost(void **state)
{
    (void)state;
    struct tn_log_options base = {.mode = TN_LOG_MODE_FREE, .window_slots = 16};
    struct log_cluster *cluster = cluster_new(1, &base);
    cluster->slow_disks = true;
    cluster_propose(cluster, 0, 1);
    cluster_write_done(cluster, 0);
    assert_int_equal(cluster->nodes[0].held_count, 1); /* the vote waits for the write */
    free(cluster->nodes[0].held[0].entries);
    cluster->nodes[0].held_count = 0; /* a full driver drops it */
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 1);
    cluster_free(cluster);
}

static void each_step_is_bounded_and_what_is_left_keeps_the_deadline_past(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 4096, .waiting_max = 8192};
    struct log_cluster *cluster = led(&base);
    cluster->value_bytes = 10000; /* a run takes a hundred */
    cluster->slow_disks = true;
    cluster_propose(cluster, 0, 1000);
    assert_true(log_cluster_status(cluster, 0).proposed < 200);
    assert_true(tn_log_deadline(cluster->nodes[0].log) <= cluster->now);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 1000);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(N4_a_proposal_at_any_member_reaches_the_leader_and_its_slot_comes_back),
        cmocka_unit_test(N4_who_forwarded_hears_of_the_commit_at_once),
        cmocka_unit_test(N4_a_copy_of_a_forward_is_not_a_second_proposal),
        cmocka_unit_test(N4_a_leader_that_has_left_gets_no_forward),
        cmocka_unit_test(N4_a_forward_to_a_leader_that_has_left_is_lost_soon),
        cmocka_unit_test(N4_a_forward_to_a_leader_that_was_replaced_is_lost_soon),
        cmocka_unit_test(N4_a_forward_to_a_leader_that_returns_has_its_whole_time),
        cmocka_unit_test(N4_a_copy_that_comes_after_the_leaders_restart_is_not_taken),
        cmocka_unit_test(N4_a_copy_that_comes_after_the_group_was_opened_again_is_not_taken),
        cmocka_unit_test(N4_a_copy_that_comes_after_its_sender_has_left_and_returned_is_not_taken),
        cmocka_unit_test(N4_a_forward_is_not_lost_when_its_sender_is_told_a_member_that_it_knows),
        cmocka_unit_test(N4_a_late_word_of_a_former_process_forgets_no_forward),
        cmocka_unit_test(N4_a_forward_of_a_former_process_is_not_taken_after_the_group_was_opened),
        cmocka_unit_test(N4_an_answer_to_a_forward_of_an_earlier_incarnation_is_not_taken),
        cmocka_unit_test(N4_what_a_former_leader_refused_is_forwarded_to_the_next),
        cmocka_unit_test(N4_a_refused_forward_is_proposed_here_if_this_member_leads),
        cmocka_unit_test(N4_a_forward_that_is_not_answered_is_lost_and_never_sent_again),
        cmocka_unit_test(ceph_flaw_12_what_may_have_been_proposed_is_never_said_to_have_failed),
        cmocka_unit_test(N4_only_what_is_in_no_slot_and_no_forward_can_be_cancelled),
        cmocka_unit_test(N4_a_leader_that_steps_down_refuses_its_guests_and_keeps_its_own),
        cmocka_unit_test(N5_a_run_gets_one_slot_each_in_its_order_by_one_message),
        cmocka_unit_test(N6_past_the_bounds_is_busy_and_what_was_taken_is_proposed),
        cmocka_unit_test(N6_forwards_without_an_answer_take_only_their_own_places),
        cmocka_unit_test(N6_guests_are_bounded_too_and_wait_again_where_they_came_from),
        cmocka_unit_test(N3_the_window_bounds_slots_and_bytes_in_flight),
        cmocka_unit_test(ceph_flaw_1_a_dead_member_does_not_hold_up_the_others),
        cmocka_unit_test(N3_a_slow_follower_gets_no_more_than_its_bytes),
        cmocka_unit_test(ceph_flaw_6_many_slots_are_in_flight_and_the_disk_overlaps_the_network),
        cmocka_unit_test(N3_a_leader_does_not_run_away_from_its_own_disk),
        cmocka_unit_test(the_own_vote_is_said_again_if_it_was_lost),
        cmocka_unit_test(each_step_is_bounded_and_what_is_left_keeps_the_deadline_past),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
