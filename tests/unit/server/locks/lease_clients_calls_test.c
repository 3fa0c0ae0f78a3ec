/* What clients and operators ask for: C6 to C8 of lease_clients.h, and requests that come again. */
#include "lease_clients_stage.h"
#include "server/locks/lease_clients_internal.h"

static void C6_an_operator_ends_a_lock_by_force(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    tn_time told = stage->now + LEASE;
    tn_time left;
    stage->now += TN_SECOND;
    assert_int_equal(
        tn__lease_clients_hand_over(stage->clients, 0, "n", 1, 0, stage->now, &left, &stage->out),
        TN__CLIENT_ENDING);
    assert_int_equal(left, told - stage->now);
    assert_int_equal(tells(stage, TN__CLIENT_LEAVING, first)->verdict, TN__CLIENT_FORCED);
    struct tn__client_answer renewed;
    assert_int_equal(
        tn__lease_clients_renew(stage->clients, first, first.high, 0, stage->now, &renewed),
        TN__CLIENT_ENDING);
    timer(stage, told - 1);
    asks(stage, "");
    timer(stage, told);
    assert_int_equal(tells(stage, TN__CLIENT_LOST, first)->verdict, TN__CLIENT_FORCED);
    asks(stage, "o"); /* to the next client of this node */
    assert_int_equal(
        tn__lease_clients_hand_over(stage->clients, 0, "n", 1, 0, stage->now, &left, &stage->out),
        TN__CLIENT_OK);
    asks(stage, "");
    notice(stage, TN_NOTICE_REOPENED, 11, LEASE, 0);
    tells(stage, TN__CLIENT_GRANTED, second);
}

static void C7_a_lock_is_unknown_to_other_clients(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = holder(stage, (struct wish){.client = 5}, 10);
    struct tn__client_answer renewed;
    assert_int_equal(tn__lease_clients_renew(stage->clients, id, 6, 0, stage->now, &renewed),
                     TN__CLIENT_NO_HOLDING);
    assert_int_equal(tn__lease_clients_release(stage->clients, id, 6, stage->now, &stage->out),
                     TN__CLIENT_NO_HOLDING);
    tn__lease_clients_gone(stage->clients, id, 6, stage->now, &stage->out);
    struct tn__lock_id near = {.high = id.high, .low = id.low ^ 1ULL << 40};
    assert_int_equal(tn__lease_clients_release(stage->clients, near, 5, stage->now, &stage->out),
                     TN__CLIENT_NO_HOLDING);
    release(stage, id, TN__CLIENT_OK);
}

static void C8_one_client_never_takes_all_places(void **state)
{
    struct stage *stage = *state; /* table 1: 9 names for 3 members */
    struct tn__lock_id id;
    struct wish greedy = {.wait = TN_SECOND, .client = 5, .table = 1, .name = "a"};
    assert_int_equal(acquire(stage, greedy, &id), TN__CLIENT_OK);
    struct tn__lock_id first = id;
    greedy.name = "b";
    assert_int_equal(acquire(stage, greedy, &id), TN__CLIENT_OK);
    greedy.name = "c";
    assert_int_equal(acquire(stage, greedy, &id), TN__CLIENT_LIMIT);
    assert_int_equal(stage->refused.places, 2);
    struct wish other = {.wait = TN_SECOND, .client = 6, .table = 1, .name = "d"};
    assert_int_equal(acquire(stage, other, &id), TN__CLIENT_OK);
    other.client = 7;
    assert_int_equal(acquire(stage, other, &id), TN__CLIENT_BUSY); /* none is free */
    gone(stage, first);
    assert_int_equal(acquire(stage, other, &id), TN__CLIENT_OK);
}

static void a_request_that_comes_again_has_the_same_lock(void **state)
{
    struct stage *stage = *state;
    struct wish wish = {.wait = TN_SECOND, .client = 5, .request = 77};
    struct tn__lock_id first;
    struct tn__lock_id again;
    assert_int_equal(acquire(stage, wish, &first), TN__CLIENT_OK);
    stage->now += TN_SECOND / 2;
    assert_int_equal(acquire(stage, wish, &again), TN__CLIENT_OK); /* while it waits */
    assert_true(tn__lock_equal(first, again));
    const struct tn__client_answer *told = tells(stage, TN__CLIENT_FAILED, first);
    assert_int_equal(told->verdict, TN__CLIENT_REPEATED);
    assert_int_equal(told->cookie, stage->cookie - 1);
    assert_int_equal(tn__lease_clients_deadline(stage->clients), stage->now + TN_SECOND);
    notice(stage, TN_NOTICE_OPENED, 10, LEASE, 0);
    assert_int_equal(tells(stage, TN__CLIENT_GRANTED, first)->cookie, stage->cookie);

    stage->now += TN_SECOND; /* while it holds: a renewal */
    notice(stage, TN_NOTICE_RENEWED, 10, LEASE, 0);
    assert_int_equal(acquire(stage, wish, &again), TN__CLIENT_OK);
    assert_true(tn__lock_equal(first, again));
    assert_int_equal(stage->out.answers_count, 2);
    told = &stage->out.answers[1];
    assert_int_equal(told->kind, TN__CLIENT_GRANTED);
    assert_int_equal(told->cookie, stage->cookie);
    assert_int_equal(told->renewals, 1);
    assert_int_equal(told->token, 10);
    assert_int_equal(told->told, stage->now + LEASE);

    wish.client = 6; /* another client's request is another */
    assert_int_equal(acquire(stage, wish, &again), TN__CLIENT_OK);
    assert_false(tn__lock_equal(first, again));
    gone(stage, again);
    wish.client = 5;
    wish.name = "m"; /* and so is another name */
    assert_int_equal(acquire(stage, wish, &again), TN__CLIENT_OK);
    assert_false(tn__lock_equal(first, again));
}

static void a_repeated_request_counts_anew_when_its_lock_is_lost(void **state)
{
    struct stage *stage = *state;
    struct wish wish = {.wait = TN_SECOND, .client = 5, .request = 77};
    struct tn__lock_id first = holder(stage, wish, 10);
    stage->now += TN_SECOND;
    notice(stage, TN_NOTICE_LOST, 10, 0, TN_REASON_CLOCK); /* it may act until it was told */
    struct tn__lock_id again;
    assert_int_equal(acquire(stage, wish, &again), TN__CLIENT_OK);
    assert_false(tn__lock_equal(first, again));
    tells(stage, 0, NOBODY);
    wish.wait = 0; /* a try instead of a wait: it is refused as every try, and waits no more */
    assert_int_equal(acquire(stage, wish, &first), TN__CLIENT_HELD);
    tells(stage, TN__CLIENT_FAILED, again);
}

static void C10_a_try_that_other_attempts_block_ends_as_undecided(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id;
    tn_time asked = stage->now;
    acquire(stage, (struct wish){0}, &id);
    assert_int_equal(stage->out.requests[0].turn, TN_TURN_TRY);
    notice(stage, TN_NOTICE_FAILED, 0, LEASE, TN_REASON_CONTENDED);
    timer(stage, asked + TN__CLIENT_TRY_LEASES * LEASE - 1);
    tells(stage, 0, NOBODY);
    timer(stage, asked + TN__CLIENT_TRY_LEASES * LEASE);
    assert_int_equal(tells(stage, TN__CLIENT_FAILED, id)->verdict, TN__CLIENT_UNDECIDED);
    asks(stage, "r");
}

static void C10_tries_behind_another_client_are_refused_when_it_holds(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id tries[2];
    struct tn__lock_id first = waiter(stage, (struct wish){0});
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(acquire(stage, (struct wish){0}, &tries[i]), TN__CLIENT_OK);
        asks(stage, "a");
        assert_int_equal(stage->out.requests[0].turn, TN_TURN_TRY);
    }
    notice(stage, TN_NOTICE_OPENED, 10, LEASE, 0);
    assert_int_equal(stage->out.answers_count, 2);
    assert_true(tn__lock_equal(stage->out.answers[0].lock, first));
    assert_true(tn__lock_equal(stage->out.answers[1].lock, tries[0]));
    assert_int_equal(stage->out.answers[1].verdict, TN__CLIENT_HELD);
    timer(stage, stage->now);
    assert_int_equal(tells(stage, TN__CLIENT_FAILED, tries[1])->verdict, TN__CLIENT_HELD);
    assert_int_equal(acquire(stage, (struct wish){0}, &tries[0]), TN__CLIENT_HELD);
}

static void C10_a_try_gets_the_name_when_the_client_before_it_leaves(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id;
    struct tn__lock_id first = waiter(stage, (struct wish){0});
    assert_int_equal(acquire(stage, (struct wish){0}, &id), TN__CLIENT_OK);
    gone(stage, first);
    notice(stage, TN_NOTICE_OPENED, 10, LEASE, 0);
    tells(stage, TN__CLIENT_GRANTED, id);
}

static void C11_a_queue_offers_the_name_with_its_best_priority(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    waiter(stage, (struct wish){.priority = 7});
    waiter(stage, (struct wish){.priority = 3});
    release(stage, first, TN__CLIENT_OK);
    asks(stage, "o");
    assert_int_equal(stage->out.requests[0].turn, TN_TURN_WAIT);
    assert_int_equal(stage->out.requests[0].priority, 3);
    notice(stage, TN_NOTICE_RELEASED, 10, 0, 0);
    asks(stage, "a");
    assert_int_equal(stage->out.requests[0].priority, 3);
}

static void C13_a_leaving_member_renews_no_lock_and_keeps_its_name(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id lock = holder(stage, (struct wish){0}, 10);
    struct tn__client_answer renewed;
    stage->clients->refuses_renewals = true;
    assert_int_equal(
        tn__lease_clients_renew(stage->clients, lock, lock.high, 0, stage->now, &renewed),
        TN__CLIENT_NO_HOLDING);
    assert_int_equal(tn__lease_clients_told(stage->clients, lock, lock.high), stage->now + LEASE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(C6_an_operator_ends_a_lock_by_force),
        STORY(C7_a_lock_is_unknown_to_other_clients),
        STORY(C8_one_client_never_takes_all_places),
        STORY(a_request_that_comes_again_has_the_same_lock),
        STORY(a_repeated_request_counts_anew_when_its_lock_is_lost),
        STORY(C10_a_try_that_other_attempts_block_ends_as_undecided),
        STORY(C10_tries_behind_another_client_are_refused_when_it_holds),
        STORY(C10_a_try_gets_the_name_when_the_client_before_it_leaves),
        STORY(C11_a_queue_offers_the_name_with_its_best_priority),
        STORY(C13_a_leaving_member_renews_no_lock_and_keeps_its_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
