/* C2: members that lag get committed slots from whoever has them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "paxos/log/log_progress.h"
#include "support/log_cluster.h"

#define FAR (3600 * TN_SECOND)
#define MS TN_MILLISECOND

static struct log_cluster *led(const struct tn_log_options *base)
{
    struct log_cluster *cluster = cluster_new(3, base);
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

static void C2_asks_at_once_when_a_connection_is_made(void **state)
{ /* PhxPaxos waits its whole interval, two and a half seconds, after each restart. */
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_crash(cluster, 2);
    propose_many(cluster, 2);
    cluster->now += 10 * TN_SECOND;
    tn_time before = cluster->now;
    log_cluster_start(cluster, 2);
    assert_true(cluster_mails(cluster, TN_LOG_FETCH) >= 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[2].committed, 20);
    assert_int_equal(cluster->now, before); /* and it took no timer */
    cluster_free(cluster);
}

static void C2_a_start_before_the_connections_does_not_delay_catching_up(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_crash(cluster, 2);
    propose_many(cluster, 2);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    log_cluster_start_unconnected(cluster, 2);
    cluster_drop_all(cluster);
    log_cluster_connect(cluster, 2, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[2].committed, 20);
    cluster_free(cluster);
}

/* Catch the FETCH messages to node 1, and note the slot of the last one. */
static bool catch_fetch(struct log_cluster *cluster, uint32_t from, uint32_t to,
                        const struct tn_log_message *message)
{
    bool is_caught = from == 2 && to == 1 && message->kind == TN_LOG_FETCH;
    if (is_caught) {
        *(uint64_t *)cluster->filter_data = message->slot;
    }
    return !is_caught;
}

/* A member whose disk hangs knows what is committed, but has it neither in memory nor stored. */
static void C2_the_leader_is_asked_if_a_member_answers_without_the_slots(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->cut = 4;
    propose_many(cluster, 10);
    cluster_run(cluster, cluster->now + TN_SECOND);
    uint64_t asked = 1;
    cluster->filter = catch_fetch;
    cluster->filter_data = &asked;
    cluster->cut = 0;
    for (uint32_t i = 0; i < 500; i++) {
        const struct tn_log_message nothing = {
            .kind = TN_LOG_FETCHED, .slot = asked, .committed = 100, .accepted = 100};
        if (asked != 0) {
            asked = 0;
            cluster_forge(cluster, 1, 2, &nothing);
        }
        cluster_run(cluster, cluster->now + 10 * MS);
    }
    assert_int_equal(cluster->nodes[2].committed, 100);
    cluster_free(cluster);
}

/* Node 2 gets no frame with more than one value. */
static bool lose_runs(struct log_cluster *cluster, uint32_t from, uint32_t to,
                      const struct tn_log_message *message)
{
    (void)cluster;
    (void)from;
    return to != 2 || message->entries_count <= 1;
}

/* Else its wait would begin anew with each poll, and it would never find that it is isolated. */
static void S4_polls_do_not_hide_that_the_stream_is_lost(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->cut = 4;
    propose_many(cluster, 10);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster_crash(cluster, 0);
    cluster->filter = lose_runs;
    cluster->cut = 0;
    for (uint32_t i = 0; i < 10; i++) {
        tn__log_poll(cluster->nodes[2].log, 3);
        cluster_run(cluster, cluster->now + 500 * MS);
    }
    const struct tn__log_progress progress = tn__log_progress(cluster->nodes[2].log);
    assert_int_equal(progress.wait, TN_WAIT_CATCH_UP);
    assert_int_equal(progress.position, 0);
    cluster->filter = NULL;
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 100);
    cluster_free(cluster);
}

static bool mute_node_1(struct log_cluster *cluster, uint32_t from, uint32_t to,
                        const struct tn_log_message *message)
{
    (void)cluster;
    (void)to;
    (void)message;
    return from != 1;
}

/* Each new connection is asked for news. A member whose link is jammed never answers. */
static void S4_a_candidate_does_not_wait_for_news_from_a_silent_member(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->filter = mute_node_1;
    log_cluster_connect(cluster, 1, 2);
    cluster_run(cluster, cluster->now + MS);
    cluster->filter = NULL;
    cluster->cut = 4;
    propose_many(cluster, 1);
    cluster->filter = mute_node_1;
    cluster->cut = 0;
    cluster_tenure(cluster, 0, 0, 0);
    cluster_tenure(cluster, 2, 2, FAR);
    cluster_run(cluster, cluster->now + 10 * MS);
    assert_true(cluster->nodes[2].committed >= 10);
    cluster_free(cluster);
}

static void C2_what_memory_lacks_comes_from_the_store(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .retain_slots = 16};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 4;
    propose_many(cluster, 30);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_true(cluster_agrees(cluster, 300));
    assert_true(cluster->nodes[0].loads + cluster->nodes[1].loads > 0);
    assert_true(cluster_counters(cluster, 2).fetched >= 280);
    cluster_free(cluster);
}

static void ceph_flaw_11_a_catch_up_run_is_bounded_in_bytes(void **state)
{ /* What was shared with a peer that lagged had no bound. */
    (void)state;
    struct tn_log_options base = {.window_slots = 64, .fetch_bytes = 1000};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 4;
    propose_many(cluster, 10);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    uint32_t runs = 0;
    while (cluster->nodes[2].committed < 100 && runs < 100) {
        uint32_t fetch = cluster_find(cluster, TN_LOG_FETCH, 2, CLUSTER_NODES_MAX);
        if (fetch == cluster->mail_count) {
            break;
        }
        cluster_deliver(cluster, fetch);
        uint32_t fetched = cluster_find(cluster, TN_LOG_FETCHED, CLUSTER_NODES_MAX, 2);
        assert_true(cluster->mail[fetched].message.entries_count <= 10);
        cluster_deliver(cluster, fetched);
        runs++;
    }
    assert_int_equal(cluster->nodes[2].committed, 100);
    assert_int_equal(runs, 10); /* each answer brings the next question, one at a time */
    cluster_free(cluster);
}

static uint32_t asked[CLUSTER_NODES_MAX];

static bool count_fetches(struct log_cluster *cluster, uint32_t from, uint32_t to,
                          const struct tn_log_message *message)
{
    (void)cluster;
    asked[to] += from == 2 && message->kind == TN_LOG_FETCH;
    return true;
}

static void C2_one_member_serves_the_stream_and_not_the_leader_if_another_has_it(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .retain_slots = 16};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 4;
    propose_many(cluster, 20);
    cluster_run(cluster, cluster->now + TN_SECOND); /* node 1 knows what is committed */
    cluster->cut = 0;
    memset(asked, 0, sizeof(asked));
    cluster->filter = count_fetches;
    log_cluster_connect(cluster, 0, 2);
    log_cluster_connect(cluster, 1, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 200);
    assert_true(asked[0] <= 2); /* it was asked when the connection was made */
    assert_true(asked[1] >= 10);
    cluster_free(cluster);
}

static void C2_the_leader_serves_the_stream_if_nobody_else_has_it(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .retain_slots = 16};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 4;
    propose_many(cluster, 20);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = 0;
    cluster_crash(cluster, 1);
    memset(asked, 0, sizeof(asked));
    cluster->filter = count_fetches;
    log_cluster_connect(cluster, 0, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 200);
    assert_true(asked[0] >= 10);
    cluster_free(cluster);
}

static void C2_a_member_that_falls_silent_is_not_asked_for_ever(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .retain_slots = 16};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 4;
    propose_many(cluster, 20);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = 1; /* node 2 hears of node 1 alone, and gets a part of it */
    log_cluster_connect(cluster, 1, 2);
    while (cluster->nodes[2].committed == 0) {
        cluster_deliver(cluster, 0);
    }
    cluster_crash(cluster, 1);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 200);
    cluster_free(cluster);
}

static void C2_what_the_peers_have_deleted_needs_a_checkpoint(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .retain_slots = 16};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 4;
    propose_many(cluster, 30);
    cluster_event(cluster, 0, TN_LOG_EVENT_RETAIN, 200);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 300); /* another one has it still */
    assert_int_equal(cluster_count(cluster, 2, TN_LOG_NOTICE_CHECKPOINT_NEEDED), 0);
    cluster->cut = 4;
    propose_many(cluster, 30);
    cluster_event(cluster, 0, TN_LOG_EVENT_RETAIN, 500);
    cluster_event(cluster, 1, TN_LOG_EVENT_RETAIN, 500);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    log_cluster_connect(cluster, 1, 2);
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 300);
    const struct tn_log_notice *notice = cluster_last(cluster, 2, TN_LOG_NOTICE_CHECKPOINT_NEEDED);
    assert_non_null(notice);
    assert_int_equal(notice->slot, 301);
    assert_int_equal(log_cluster_status(cluster, 2).state,
                     TN_LOG_STATE_BEHIND); /* and no follower */
    assert_int_equal(cluster_count(cluster, 2, TN_LOG_NOTICE_CHECKPOINT_NEEDED), 1);
    cluster_crash(cluster, 0);
    cluster_crash(cluster, 1);
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    /* Nobody has a checkpoint now. With others that lack the slots, too, this member may lead. */
    assert_int_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_FOLLOWER);
    cluster_free(cluster);
}

static bool lose_each_accept(struct log_cluster *cluster, uint32_t from, uint32_t to,
                             const struct tn_log_message *message)
{
    (void)cluster;
    (void)from;
    return to != 2 || message->kind != TN_LOG_ACCEPT;
}

/* The leader has dropped the first slot from its store, and still serves it from memory. */
static void C2_an_answer_with_slots_does_not_put_off_the_next_fetch(void **state)
{
    (void)state;
    const struct tn_log_options base = {.window_slots = 16};
    struct log_cluster *cluster = led(&base);
    cluster->filter = lose_each_accept;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_MILLISECOND);
    cluster_event(cluster, 0, TN_LOG_EVENT_RETAIN, cluster->committed + 1);
    log_cluster_connect(cluster, 2, 0);
    cluster_run(cluster, cluster->now + TN_MILLISECOND);
    assert_int_equal(cluster->nodes[2].committed, cluster->committed);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 200 * TN_MILLISECOND);
    assert_int_equal(cluster->nodes[2].committed, cluster->committed);
    cluster_free(cluster);
}

static void C2_a_checkpoint_is_requested_once_all_have_answered(void **state)
{
    (void)state;
    const struct tn_log_options base = {.window_slots = 16};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 4;
    propose_many(cluster, 30);
    cluster_event(cluster, 0, TN_LOG_EVENT_RETAIN, 200);
    cluster_event(cluster, 1, TN_LOG_EVENT_RETAIN, 200);
    cluster->cut = 0;
    log_cluster_connect(cluster, 2, 0);
    cluster_run(cluster, cluster->now + 200 * TN_MILLISECOND);
    assert_int_equal(cluster_count(cluster, 2, TN_LOG_NOTICE_CHECKPOINT_NEEDED), 1);
    cluster_free(cluster);
}

/* Only node 1 knows that slot `before + 1` is committed, and it has deleted that slot. The nodes in
 * `cut` have not accepted it. */
static struct log_cluster *with_deleted_slot(uint32_t mode, uint32_t witnesses, uint32_t cut,
                                             uint32_t before)
{
    const struct tn_log_options base = {.mode = mode, .window_slots = 16};
    struct log_cluster *cluster = cluster_new_with_witnesses(3, &base, witnesses);
    if (mode == TN_LOG_MODE_LEASED) {
        cluster_tenure(cluster, 0, 1, FAR);
    }
    if (before != 0) {
        cluster_propose(cluster, 0, before);
    }
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = cut;
    cluster_propose(cluster, 0, 1);
    while (cluster->committed == before) {
        if (cluster->mail_count != 0) {
            cluster_deliver(cluster, 0);
        } else {
            cluster->now = tn_log_deadline(cluster->nodes[0].log);
            cluster_fire(cluster, 0);
        }
    }
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0);
    cluster->cut = 1;
    log_cluster_start(cluster, 0);
    cluster->nodes[0].applied = 0;
    cluster_load(cluster, 0, before + 1);
    cluster_run(cluster, cluster->now + MS);
    cluster->cut = 4; /* the first polls of node 3 are lost */
    log_cluster_connect(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_BEHIND);
    assert_false(tn__log_is_able(cluster->nodes[1].log));
    cluster->cut = 0;
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_int_equal(cluster->nodes[1].committed, before);
    return cluster;
}

static void lead_second(struct log_cluster *cluster, uint32_t mode)
{
    if (mode == TN_LOG_MODE_LEASED) {
        cluster_tenure(cluster, 1, 2, FAR);
    }
    cluster_propose(cluster, 1, 1);
}

/* The checkpoint arrives after any number of messages, or never. The cluster judges each step. */
static void decide_again(uint32_t mode, uint32_t witnesses, uint32_t cut, uint32_t before)
{
    for (uint32_t arrival = 0, mails = 0; arrival <= mails; arrival++) {
        struct log_cluster *cluster = with_deleted_slot(mode, witnesses, cut, before);
        lead_second(cluster, mode);
        for (mails = 0; cluster->mail_count != 0; mails++) {
            if (mails == arrival && cluster->nodes[1].committed == before) {
                cluster_load(cluster, 1, before + 1);
            }
            cluster_deliver(cluster, 0);
        }
        cluster_run(cluster, cluster->now + 2 * TN_SECOND);
        assert_true(cluster->nodes[1].committed > before);
        cluster_propose(cluster, 1, 1);
        cluster_run(cluster, cluster->now + TN_SECOND);
        assert_true(cluster->nodes[0].committed > before + 1);
        cluster_free(cluster);
    }
}

static void C2_a_majority_that_lacks_a_deleted_slot_decides_it_again(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 2; i++) {
        uint32_t mode = i == 0 ? TN_LOG_MODE_LEASED : TN_LOG_MODE_FREE;
        decide_again(mode, 0, 0, 10);
        decide_again(mode, 0, 2, 10);
        decide_again(mode, 0, 4, 0);
        decide_again(mode, 4, 0, 10);
    }
}

static void C2_a_candidate_that_needs_a_checkpoint_gives_up_without_that_majority(void **state)
{
    (void)state;
    struct log_cluster *cluster = with_deleted_slot(TN_LOG_MODE_FREE, 0, 0, 10);
    cluster->cut = 4;
    lead_second(cluster, TN_LOG_MODE_FREE);
    assert_true(tn__log_is_proposer(cluster->nodes[1].log));
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_false(tn__log_is_proposer(cluster->nodes[1].log));
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_true(cluster->committed > 11);
    cluster_free(cluster);
}

static void C2_an_answer_that_does_not_come_is_asked_for_elsewhere(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->cut = 4;
    propose_many(cluster, 3);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = 0;
    log_cluster_connect(cluster, 1, 2); /* it is asked, and is gone before it answers */
    assert_true(cluster_find(cluster, TN_LOG_FETCH, 2, 1) < cluster->mail_count);
    cluster_crash(cluster, 1);
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 30);
    cluster_free(cluster);
}

/* A new leader commits nothing before it has what it lacks. */
static void C2_a_poll_without_news_does_not_delay_a_new_leader(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND);
    log_cluster_connect(cluster, 1, 2);
    cluster_deliver_all(cluster); /* node 1 has no more than node 2 */
    cluster->cut = 4;
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    cluster_propose(cluster, 0, 1); /* it tells node 1 that the one before is committed */
    cluster_deliver_all(cluster);
    cluster->cut = 0;
    assert_int_equal(cluster->nodes[1].committed, 2);
    assert_int_equal(cluster->nodes[2].committed, 1);
    cluster_crash(cluster, 0);
    tn_time before = cluster->now;
    cluster_tenure(cluster, 2, 2, FAR);
    cluster_deliver_all(cluster);
    assert_true(cluster->nodes[2].committed >= 2);
    assert_int_equal(cluster->now, before); /* and it took no timer */
    cluster_free(cluster);
}

/* It was asked for news, and its reporter says that it has ended. */
static void C2_a_process_that_has_ended_does_not_delay_a_new_leader(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    const uint64_t word = cluster->nodes[0].options.restart_word;
    struct tn_log_event ended = {.kind = TN_LOG_EVENT_CRASHED, .from = 0, .restart_word = word};
    cluster->cut = 4;
    cluster_propose(cluster, 0, 1);
    cluster_run(cluster, cluster->now + TN_SECOND); /* node 1 knows that it is committed */
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    assert_true(cluster_find(cluster, TN_LOG_FETCH, 2, 0) < cluster->mail_count);
    cluster_crash(cluster, 0);
    cluster_drop_all(cluster);
    tn_time before = cluster->now;
    cluster_step(cluster, 2, &ended);
    cluster_tenure(cluster, 2, 2, FAR);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[2].committed, 1);
    assert_int_equal(cluster->now, before);
    cluster_free(cluster);
}

static void C2_a_stream_does_not_outrun_the_disk_it_is_written_to(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .retain_slots = 16};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 4;
    propose_many(cluster, 50);
    cluster->cut = 0;
    cluster->slow_disks = true;
    log_cluster_connect(cluster, 0, 2);
    cluster_deliver_all(cluster);
    for (uint32_t i = 0; i < 20; i++) {
        cluster->now += 10 * MS;
        cluster_fire(cluster, 2);
        cluster_deliver_all(cluster);
    }
    assert_true(cluster->nodes[2].writes_count < 20);
    assert_true(cluster->nodes[2].committed < 200);
    cluster->slow_disks = false;
    cluster_run(cluster, cluster->now + 10 * TN_SECOND);
    assert_int_equal(cluster->nodes[2].committed, 500);
    cluster_free(cluster);
}

static void C2_nothing_is_fetched_while_all_goes_well(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    propose_many(cluster, 100);
    cluster_run(cluster, cluster->now + 5 * TN_SECOND);
    assert_true(cluster_agrees(cluster, 1000));
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(cluster_counters(cluster, i).fetched, 0);
        assert_int_equal(cluster_counters(cluster, i).resent, 0);
    }
    cluster_free(cluster);
}

static void C2_catching_up_does_not_delay_new_commits(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 16, .retain_slots = 64};
    struct log_cluster *cluster = led(&base);
    cluster->cut = 4;
    propose_many(cluster, 100);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 2);
    for (uint32_t i = 0; i < 50; i++) {
        uint64_t before = cluster->committed;
        cluster_propose(cluster, 0, 5);
        cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
        cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPTED, 1, 0));
        assert_int_equal(cluster->committed, before + 5);
        uint32_t fetch = cluster_find(cluster, TN_LOG_FETCH, 2, CLUSTER_NODES_MAX);
        if (fetch < cluster->mail_count) {
            cluster_deliver(cluster, fetch);
        }
    }
    cluster_run(cluster, cluster->now + 20 * TN_SECOND);
    assert_true(cluster_agrees(cluster, 1250));
    cluster_free(cluster);
}

static void C2_a_leader_never_learns_what_it_may_have_proposed(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->cut = 2U | 4U;
    cluster_propose(cluster, 0, 2);
    cluster->cut = 0;
    struct tn_log_message message = {
        .kind = TN_LOG_FETCHED, .slot = 1, .committed = 2, .entries_count = 2};
    struct tn_log_entry entries[2] = {0};
    for (uint32_t i = 0; i < 2; i++) {
        entries[i].slot = i + 1;
        entries[i].ballot = (struct tn_log_ballot){.token = 9, .attempt = 1, .node = 2};
        entries[i].value = (struct tn_log_value){.kind = TN_LOG_VALUE_NOOP};
    }
    cluster_forge_entries(cluster, 1, 0, &message, entries);
    assert_int_equal(cluster->nodes[0].committed, 0);
    assert_int_equal(cluster_counters(cluster, 0).fetched, 0);
    cluster_free(cluster);
}

static void V3_catching_up_leaves_the_promise_alone(void **state)
{ /* phxpaxos_H1: the catch-up write stored the learned ballot as the promise and so lowered it. */
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->cut = 4;
    propose_many(cluster, 2);
    cluster_run(cluster, cluster->now + TN_SECOND);
    cluster->cut = 0;
    struct tn_log_message prepare = {.kind = TN_LOG_PREPARE, .slot = 1};
    prepare.ballot = (struct tn_log_ballot){.token = 5,
                                            .attempt = 1,
                                            .mode_number = 1,
                                            .node = 2,
                                            .restart_word = cluster->nodes[1].options.restart_word};
    cluster_forge(cluster, 1, 2, &prepare);
    assert_int_equal(log_cluster_status(cluster, 2).promise.token, 5);
    log_cluster_connect(cluster, 1, 2);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[2].committed, 20);
    assert_int_equal(log_cluster_status(cluster, 2).promise.token, 5);
    cluster_crash(cluster, 2);
    log_cluster_start(cluster, 2);
    assert_int_equal(log_cluster_status(cluster, 2).promise.token, 5);
    cluster_free(cluster);
}

static void C1_a_number_alone_commits_nothing_that_was_accepted_under_another_ballot(void **state)
{ /* phxpaxos_H2: a member took its own losing value for the chosen one of that number. */
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster->cut = 2;
    cluster_propose(cluster, 0, 1); /* the third accepts it under token 1; it is not chosen */
    uint32_t accept = cluster_find(cluster, TN_LOG_ACCEPT, 0, 2);
    cluster_deliver(cluster, accept);
    cluster_drop_all(cluster);
    cluster_crash(cluster, 0);
    cluster->cut = 4;
    log_cluster_start(cluster, 0);
    cluster->nodes[0].disk->slots[1].entry.slot = 0; /* it had not been durable there */
    cluster->nodes[0].disk->highest = 0;
    cluster_crash(cluster, 0);
    log_cluster_start(cluster, 0);
    cluster_tenure(cluster, 1, 2, FAR);
    cluster_propose(cluster, 1, 1); /* another value is chosen in slot 1, by the first two */
    cluster_run(cluster, cluster->now + TN_SECOND);
    assert_int_equal(cluster->committed, 1);
    assert_int_equal(cluster->chosen[1].digest, 2);
    cluster->cut = 0;
    cluster_run(cluster,
                cluster->now + 10 * TN_SECOND); /* the harness compares each commit with it */
    assert_true(cluster_agrees(cluster, 1));
    cluster_free(cluster);
}

static void C1_commits_reach_followers_on_the_next_accept_or_heartbeat(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[1].committed, 1); /* the first one of a leader: at once */
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[1].committed, 1);
    cluster_propose(cluster, 0, 1);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    assert_int_equal(cluster->nodes[1].committed, 2);
    cluster_deliver_all(cluster);
    cluster_run(cluster, cluster->now + 60 * MS);
    assert_true(cluster_agrees(cluster, 3));
    cluster_free(cluster);
}

static void C1_a_member_where_somebody_waits_is_told_at_once(void **state)
{ /* A watcher at a follower got its events up to 50 ms late. */
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster); /* the first one of a leader: all are told */
    cluster_event(cluster, 2, TN_LOG_EVENT_AWAITED, 1);
    cluster_run(cluster, cluster->now + 2 * TN_SECOND); /* the leader learns it with a heartbeat */
    tn_time before = cluster->now;
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[1].committed, 1);
    assert_int_equal(cluster->nodes[2].committed, 2);
    assert_int_equal(cluster->now, before);
    cluster_event(cluster, 2, TN_LOG_EVENT_AWAITED, 0);
    cluster_run(cluster, cluster->now + 2 * TN_SECOND);
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[2].committed, 2);
    cluster_free(cluster);
}

static void C1_a_new_waiter_needs_no_timer(void **state)
{
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster); /* the first one of a leader: all are told */
    tn_time before = cluster->now;
    cluster_event(cluster, 2, TN_LOG_EVENT_AWAITED, 1); /* before the commit */
    cluster_propose(cluster, 0, 1);
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[2].committed, 2);
    assert_int_equal(cluster->nodes[1].committed, 1);
    cluster_event(cluster, 1, TN_LOG_EVENT_AWAITED, 1); /* after the commit */
    cluster_deliver_all(cluster);
    assert_int_equal(cluster->nodes[1].committed, 2);
    assert_int_equal(cluster->now, before);
    cluster_free(cluster);
}

static void accepts_beyond_the_ring_are_refused_and_catching_up_moves_it(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .retain_slots = 16};
    struct log_cluster *cluster = led(&base);
    struct tn_log_message accept = {.kind = TN_LOG_ACCEPT, .entries_count = 1};
    accept.ballot = log_cluster_status(cluster, 0).ballot;
    struct tn_log_entry entry = {.slot = 17, .value = {.kind = TN_LOG_VALUE_NOOP}};
    cluster_forge_entries(cluster, 0, 1, &accept, &entry);
    assert_int_equal(cluster_counters(cluster, 1).beyond, 1);
    entry.slot = 16;
    cluster_forge_entries(cluster, 0, 1, &accept, &entry);
    assert_int_equal(cluster_counters(cluster, 1).beyond, 1);
    assert_int_equal(log_cluster_status(cluster, 1).proposed, 16);
    cluster_free(cluster);
}

static void a_smaller_ring_than_before_does_not_forget_votes(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 32, .retain_slots = 64};
    struct log_cluster *cluster = led(&base);
    cluster_propose(cluster, 0, 32);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    cluster_drop_all(cluster);
    cluster_crash(cluster, 1);
    cluster->nodes[1].options.window_slots = 8;
    cluster->nodes[1].options.retain_slots = 16;
    cluster->nodes[1].options.waiting_max = 32;
    log_cluster_start(cluster, 1);
    /* W3: it never guesses. */
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_DAMAGED);
    cluster_free(cluster);
}

static void V1_a_new_leader_tells_the_highest_slot_that_it_has_accepted(void **state)
{ /* A group that is closed and opened again reads its log up to there. */
    (void)state;
    struct log_cluster *cluster = led(NULL);
    cluster_propose(cluster, 0, 3);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_ACCEPT, 0, 1));
    cluster_crash(cluster, 0);
    cluster_crash(cluster, 1);
    cluster->nodes[1].options.window_bytes = 1; /* it proposes them again one by one */
    log_cluster_start(cluster, 1);
    uint64_t highest = log_cluster_status(cluster, 1).proposed;
    cluster_drop_all(cluster);
    cluster_tenure(cluster, 1, 2, FAR);
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_PREPARE, 1, 2));
    cluster_deliver(cluster, cluster_find(cluster, TN_LOG_PROMISE, 2, 1));
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_UPDATING_PREVIOUS);
    assert_int_equal(log_cluster_status(cluster, 1).proposed, highest);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(C2_an_answer_with_slots_does_not_put_off_the_next_fetch),
        cmocka_unit_test(C2_a_checkpoint_is_requested_once_all_have_answered),
        cmocka_unit_test(C2_asks_at_once_when_a_connection_is_made),
        cmocka_unit_test(C2_the_leader_is_asked_if_a_member_answers_without_the_slots),
        cmocka_unit_test(S4_polls_do_not_hide_that_the_stream_is_lost),
        cmocka_unit_test(S4_a_candidate_does_not_wait_for_news_from_a_silent_member),
        cmocka_unit_test(C2_what_memory_lacks_comes_from_the_store),
        cmocka_unit_test(ceph_flaw_11_a_catch_up_run_is_bounded_in_bytes),
        cmocka_unit_test(C2_one_member_serves_the_stream_and_not_the_leader_if_another_has_it),
        cmocka_unit_test(C2_the_leader_serves_the_stream_if_nobody_else_has_it),
        cmocka_unit_test(C2_a_member_that_falls_silent_is_not_asked_for_ever),
        cmocka_unit_test(C2_what_the_peers_have_deleted_needs_a_checkpoint),
        cmocka_unit_test(C2_a_majority_that_lacks_a_deleted_slot_decides_it_again),
        cmocka_unit_test(C2_a_candidate_that_needs_a_checkpoint_gives_up_without_that_majority),
        cmocka_unit_test(C2_an_answer_that_does_not_come_is_asked_for_elsewhere),
        cmocka_unit_test(C2_a_poll_without_news_does_not_delay_a_new_leader),
        cmocka_unit_test(C2_a_process_that_has_ended_does_not_delay_a_new_leader),
        cmocka_unit_test(C2_a_stream_does_not_outrun_the_disk_it_is_written_to),
        cmocka_unit_test(C2_a_start_before_the_connections_does_not_delay_catching_up),
        cmocka_unit_test(C2_nothing_is_fetched_while_all_goes_well),
        cmocka_unit_test(C2_catching_up_does_not_delay_new_commits),
        cmocka_unit_test(C2_a_leader_never_learns_what_it_may_have_proposed),
        cmocka_unit_test(V3_catching_up_leaves_the_promise_alone),
        cmocka_unit_test(C1_a_number_alone_commits_nothing_that_was_accepted_under_another_ballot),
        cmocka_unit_test(C1_commits_reach_followers_on_the_next_accept_or_heartbeat),
        cmocka_unit_test(C1_a_member_where_somebody_waits_is_told_at_once),
        cmocka_unit_test(C1_a_new_waiter_needs_no_timer),
        cmocka_unit_test(accepts_beyond_the_ring_are_refused_and_catching_up_moves_it),
        cmocka_unit_test(a_smaller_ring_than_before_does_not_forget_votes),
        cmocka_unit_test(V1_a_new_leader_tells_the_highest_slot_that_it_has_accepted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
