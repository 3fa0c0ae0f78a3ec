/* The clients of a node, one story a rule: C1 to C6 of lease_clients.h. */
#include "lease_clients_stage.h"
#include "server/locks/lease_clients_internal.h"

static void C1_the_next_client_follows_a_release(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    struct tn__lock_id third = waiter(stage, (struct wish){0});
    asks(stage, "");
    release(stage, first, TN__CLIENT_OK);
    asks(stage, "o");
    tells(stage, TN__CLIENT_RELEASED, first);
    notice(stage, TN_NOTICE_REOPENED, 20, LEASE, 0);
    assert_int_equal(tells(stage, TN__CLIENT_GRANTED, second)->token, 20);
    release(stage, first, TN__CLIENT_NO_HOLDING);
    release(stage, second, TN__CLIENT_OK);
    notice(stage, TN_NOTICE_REOPENED, 30, LEASE, 0);
    tells(stage, TN__CLIENT_GRANTED, third);
    release(stage, third, TN__CLIENT_OK);
    asks(stage, "r");
    assert_int_equal(tn__lease_clients_deadline(stage->clients), TN_TIME_NEVER);
}

static void a_release_ends_a_wait(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    struct tn__lock_id third = waiter(stage, (struct wish){0});
    release(stage, second, TN__CLIENT_OK);
    tells(stage, TN__CLIENT_RELEASED, second);
    asks(stage, "");
    release(stage, second, TN__CLIENT_NO_HOLDING);
    release(stage, first, TN__CLIENT_OK);
    notice(stage, TN_NOTICE_REOPENED, 20, LEASE, 0);
    tells(stage, TN__CLIENT_GRANTED, third);
}

static void C1_a_holding_without_renewal_ends_with_its_time(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){.ttl = 2 * TN_SECOND}, 10);
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    timer(stage, stage->now + 2 * TN_SECOND - 1);
    asks(stage, "");
    timer(stage, stage->now + 1);
    asks(stage, "o");
    assert_int_equal(tells(stage, TN__CLIENT_LOST, first)->verdict, TN__CLIENT_EXPIRED);
    struct tn__lease_clients_status status;
    tn__lease_clients_status(stage->clients, &status);
    assert_int_equal(status.ran_out, 1);
    notice(stage, TN_NOTICE_REOPENED, 11, LEASE, 0);
    tells(stage, TN__CLIENT_GRANTED, second);
    release(stage, first, TN__CLIENT_NO_HOLDING);
}

static void C1_a_closed_connection_only_ends_the_lock_sooner(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){.ttl = 60 * TN_SECOND}, 10);
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    tn_time told = stage->now + LEASE; /* the node's lease: C3 */
    stage->now += 4 * TN_SECOND;
    gone(stage, first);
    asks(stage, "");
    notice(stage, TN_NOTICE_RENEWED, 10, LEASE, 0); /* the node goes on, the lock does not */
    tells(stage, 0, NOBODY);
    assert_int_equal(tn__lease_clients_deadline(stage->clients), told);
    timer(stage, told - 1);
    asks(stage, "");
    timer(stage, told);
    asks(stage, "o");
    notice(stage, TN_NOTICE_REOPENED, 11, LEASE, 0);
    tells(stage, TN__CLIENT_GRANTED, second);
}

static void C1_a_client_without_its_connection_may_renew(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = holder(stage, (struct wish){0}, 10);
    stage->now += LEASE / 2;
    gone(stage, id);
    notice(stage, TN_NOTICE_RENEWED, 10, LEASE, 0);
    struct tn__client_answer renewed;
    assert_int_equal(tn__lease_clients_renew(stage->clients, id, id.high, 0, stage->now, &renewed),
                     TN__CLIENT_OK);
    assert_int_equal(tn__lease_clients_deadline(stage->clients), stage->now + LEASE);
}

static void C1_the_nodes_renewals_do_not_extend_a_lock(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    tn_time told = stage->now + LEASE;
    for (int i = 0; i < 3; i++) {
        timer(stage, stage->now + LEASE / 4);
        notice(stage, TN_NOTICE_RENEWED, 10, LEASE, 0);
        tells(stage, 0, NOBODY);
        assert_int_equal(tn__lease_clients_told(stage->clients, first, first.high), told);
    }
    timer(stage, told); /* the holder hangs: it is passed over */
    assert_int_equal(tells(stage, TN__CLIENT_LOST, first)->verdict, TN__CLIENT_EXPIRED);
    asks(stage, "o");
    notice(stage, TN_NOTICE_REOPENED, 11, LEASE, 0);
    tells(stage, TN__CLIENT_GRANTED, second);
}

static void C1_a_lease_lost_before_its_time_keeps_the_next_client_waiting(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    tn_time told = stage->now + LEASE;
    stage->now += TN_SECOND;
    notice(stage, TN_NOTICE_LOST, 10, 0, TN_REASON_CLOCK);
    assert_int_equal(tells(stage, TN__CLIENT_LOST, first)->verdict, TN__CLIENT_LEASE_LOST);
    asks(stage, "");
    notice(stage, TN_NOTICE_OPENED, 20, LEASE, 0);
    tells(stage, 0, NOBODY);
    gone(stage, first);
    timer(stage, told);
    asks(stage, "o");
    notice(stage, TN_NOTICE_REOPENED, 21, LEASE, 0);
    tells(stage, TN__CLIENT_GRANTED, second);
}

static void C1_a_lost_lease_ends_the_holding_and_the_queue_goes_on(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    stage->now += LEASE;
    notice(stage, TN_NOTICE_LOST, 10, 0, TN_REASON_EXPIRED);
    tells(stage, TN__CLIENT_LOST, first);
    asks(stage, "a"); /* with the tag of the second */
    struct tn__client_answer renewed;
    assert_int_equal(
        tn__lease_clients_renew(stage->clients, first, first.high, 0, stage->now, &renewed),
        TN__CLIENT_NO_HOLDING);
    notice(stage, TN_NOTICE_OPENED, 20, LEASE, 0);
    tells(stage, TN__CLIENT_GRANTED, second);
    stage->now += LEASE;
    notice(stage, TN_NOTICE_LOST, 20, 0, TN_REASON_EXPIRED);
    assert_int_equal(tells(stage, TN__CLIENT_LOST, second)->verdict, TN__CLIENT_LEASE_LOST);
    asks(stage, "r");
}

static void C2_time_is_counted_from_the_send_less_the_drift(void **state)
{
    struct stage *stage = *state;
    assert_int_equal(tn__lease_clients_valid(100, 100, 500), 0);
    assert_int_equal(tn__lease_clients_valid(100, 99, 500), 0);
    assert_int_equal(tn__lease_clients_valid(0, LEASE, 0), LEASE);
    assert_int_equal(tn__lease_clients_valid(0, LEASE, 500), LEASE - LEASE / 1000);
    assert_int_equal(tn__lease_clients_valid(0, 3, 500), 2); /* rounded against the client */
    assert_int_equal(tn__lease_clients_valid(0, UINT64_MAX / 2, 333333),
                     UINT64_MAX / 2 -
                         (uint64_t)((long double)(UINT64_MAX / 2) * 2 * 333333 / 1000000) - 1);

    struct tn__lock_id id;
    assert_int_equal(acquire(stage, (struct wish){.wait = 60 * TN_SECOND}, &id), TN__CLIENT_OK);
    stage->now += 30 * TN_SECOND; /* it waited, so the count includes the wait */
    notice(stage, TN_NOTICE_OPENED, 10, LEASE, 0);
    assert_int_equal(tells(stage, TN__CLIENT_GRANTED, id)->valid_ns,
                     40 * TN_SECOND - 40 * TN_SECOND / 1000);
    stage->now += TN_SECOND;
    struct tn__client_answer renewed;
    assert_int_equal(tn__lease_clients_renew(stage->clients, id, id.high, 0, stage->now, &renewed),
                     TN__CLIENT_OK);
    assert_int_equal(renewed.valid_ns, 9 * TN_SECOND - 9 * TN_SECOND / 1000);
    assert_int_equal(renewed.renewals, 1);
}

static void C2_a_clock_with_steps_gives_one_step_less(void **state)
{
    struct stage *stage = *state;
    const tn_time step = 4 * TN_MILLISECOND;
    stage->clients->options.lag_ns = step;
    holder(stage, (struct wish){.ttl = TN_SECOND}, 10);
    assert_int_equal(stage->out.answers[0].valid_ns, (TN_SECOND - step) / 1000 * 999);
    assert_int_equal(tn__lease_clients_deadline(stage->clients), stage->now + TN_SECOND);
}

static void C3_nobody_is_told_more_than_the_nodes_own_lease(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = holder(stage, (struct wish){.ttl = 3600 * TN_SECOND}, 10);
    assert_int_equal(stage->out.answers[0].valid_ns, LEASE - LEASE / 1000);
    stage->now += LEASE - 1;
    struct tn__client_answer renewed;
    assert_int_equal(tn__lease_clients_renew(stage->clients, id, id.high, 0, stage->now, &renewed),
                     TN__CLIENT_OK);
    assert_int_equal(renewed.valid_ns, 0);
    stage->now += 1; /* the deadline has passed; the notice is still on its way */
    assert_int_equal(tn__lease_clients_renew(stage->clients, id, id.high, 0, stage->now, &renewed),
                     TN__CLIENT_NO_HOLDING);
}

static void C4_a_token_of_its_own_is_waited_for(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    release(stage, first, TN__CLIENT_OK);
    asks(stage, "o");
    notice(stage, TN_NOTICE_RENEWED, 10, LEASE, 0); /* of an attempt under the old token */
    tells(stage, 0, NOBODY);
    stage->now += LEASE;
    notice(stage, TN_NOTICE_LOST, 10, 0, TN_REASON_EXPIRED);
    tells(stage, 0, NOBODY);
    notice(stage, TN_NOTICE_OPENED, 40, LEASE, 0);
    assert_int_equal(tells(stage, TN__CLIENT_GRANTED, second)->token, 40);
}

static void C5_a_priority_is_only_for_competing(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first;
    acquire(stage, (struct wish){.wait = TN_SECOND, .priority = 5}, &first);
    assert_int_equal(stage->out.requests[0].priority, 5);
    assert_int_equal(stage->out.requests[0].never_yields, 1);
    struct tn__lock_id second;
    acquire(stage, (struct wish){.wait = TN_SECOND, .priority = 3}, &second);
    asks(stage, "a");
    assert_int_equal(stage->out.requests[0].priority, 3);
    acquire(stage, (struct wish){.wait = TN_SECOND, .priority = 9}, &second);
    asks(stage, "");
    notice(stage, TN_NOTICE_OPENED, 10, LEASE, 0);
    assert_int_equal(tells(stage, TN__CLIENT_GRANTED, first)->token, 10);
    asks(stage, "");
}

static void C6_a_hand_over_waits_for_the_holder(void **state)
{
    struct stage *stage = *state;
    tn_time left;
    assert_int_equal(
        tn__lease_clients_hand_over(stage->clients, 0, "n", 1, 2, stage->now, &left, &stage->out),
        TN__CLIENT_NOT_OWNER);
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    tn_time told = stage->now + LEASE;
    waiter(stage, (struct wish){0});
    stage->now += TN_SECOND;
    assert_int_equal(
        tn__lease_clients_hand_over(stage->clients, 0, "n", 1, 2, stage->now, &left, &stage->out),
        TN__CLIENT_ENDING);
    assert_int_equal(left, told - stage->now);
    tells(stage, TN__CLIENT_LEAVING, first);
    asks(stage, "");
    struct tn__client_answer renewed;
    assert_int_equal(
        tn__lease_clients_renew(stage->clients, first, first.high, 0, stage->now, &renewed),
        TN__CLIENT_ENDING);
    notice(stage, TN_NOTICE_RENEWED, 10, LEASE, 0);
    tells(stage, 0, NOBODY);
    timer(stage, told - 1);
    asks(stage, "");
    timer(stage, told);
    assert_int_equal(tells(stage, TN__CLIENT_LOST, first)->verdict, TN__CLIENT_HANDED_OVER);
    asks(stage, "ha");
    assert_int_equal(stage->out.requests[0].successor, 2);
    notice(stage, TN_NOTICE_RELEASED, 10, 0, 0);
    asks(stage, "");
}

static void C6_a_hand_over_follows_a_release_at_once(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = holder(stage, (struct wish){0}, 10);
    tn_time left;
    tn__lease_clients_hand_over(stage->clients, 0, "n", 1, 2, stage->now, &left, &stage->out);
    assert_int_equal(tells(stage, TN__CLIENT_LEAVING, first)->verdict, TN__CLIENT_HANDED_OVER);
    release(stage, first, TN__CLIENT_OK);
    asks(stage, "h");
    assert_int_equal(tn__lease_clients_deadline(stage->clients), TN_TIME_NEVER);
}

static void C10_a_try_is_refused_only_for_a_confirmed_owner(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id;
    struct wish known = {.owner = 2, .remaining = TN_SECOND};
    assert_int_equal(acquire(stage, known, &id), TN__CLIENT_HELD);
    asks(stage, "");
    static const struct {
        enum tn_notice_kind kind;
        enum tn_reason reason;
        enum tn__client_verdict verdict;
    } cases[] = {
        {TN_NOTICE_FAILED, TN_REASON_HELD, TN__CLIENT_HELD},
        {TN_NOTICE_FAILED, TN_REASON_NO_QUORUM, TN__CLIENT_NO_QUORUM},
        {TN_NOTICE_FAILED, TN_REASON_OUTBID, TN__CLIENT_OK},
        {TN_NOTICE_FAILED, TN_REASON_CONTENDED, TN__CLIENT_OK},
        {TN_NOTICE_LEARNED, TN_REASON_NONE, TN__CLIENT_OK},
        {TN_NOTICE_FREED, TN_REASON_NONE, TN__CLIENT_OK},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(acquire(stage, (struct wish){0}, &id), TN__CLIENT_OK);
        asks(stage, "a");
        notice(stage, cases[i].kind, 0, TN_SECOND, cases[i].reason);
        if (cases[i].verdict == TN__CLIENT_OK) {
            tells(stage, 0, NOBODY);
            gone(stage, id);
        } else {
            const struct tn__client_answer *told = tells(stage, TN__CLIENT_FAILED, id);
            assert_int_equal(told->verdict, cases[i].verdict);
            assert_int_equal(told->node, cases[i].verdict == TN__CLIENT_HELD ? 3 : 0);
        }
        asks(stage, "r");
    }
}

static void a_try_ends_even_if_the_machine_is_silent(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id;
    acquire(stage, (struct wish){0}, &id);
    timer(stage, stage->now + 2 * LEASE);
    assert_int_equal(tells(stage, TN__CLIENT_FAILED, id)->verdict, TN__CLIENT_NO_QUORUM);
    asks(stage, "r");
}

static void a_wait_ends_at_its_limit_and_is_cancelled_by_going(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = waiter(stage, (struct wish){.wait = TN_SECOND});
    struct tn__lock_id second = waiter(stage, (struct wish){0});
    notice(stage, TN_NOTICE_FAILED, 0, TN_SECOND, TN_REASON_NO_QUORUM);
    tells(stage, 0, NOBODY); /* the machine goes on trying, and so do they */
    timer(stage, stage->now + TN_SECOND);
    assert_int_equal(tells(stage, TN__CLIENT_FAILED, first)->verdict, TN__CLIENT_TIMEOUT);
    asks(stage, "a"); /* with the tag of the second */
    gone(stage, second);
    asks(stage, "r");
    gone(stage, second);
    asks(stage, "");
}

static void a_hanging_disk_sends_the_waiters_away(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id first = waiter(stage, (struct wish){0});
    notice(stage, TN_NOTICE_FAILED, 0, 0, TN_REASON_CEILING);
    timer(stage, stage->now);
    assert_int_equal(tells(stage, TN__CLIENT_FAILED, first)->verdict, TN__CLIENT_NO_QUORUM);
    asks(stage, "r");
}

static void a_full_table_fails_everybody_who_waits(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id ids[40];
    for (int i = 0; i < 40; i++) {
        ids[i] = waiter(stage, (struct wish){0});
    }
    notice(stage, TN_NOTICE_FAILED, 0, 0, TN_REASON_FULL);
    struct tn__lock_id late;
    assert_int_equal(acquire(stage, (struct wish){.wait = TN_SECOND}, &late), TN__CLIENT_FULL);
    int failed = 0;
    for (int step = 0; step < 10 && tn__lease_clients_deadline(stage->clients) <= stage->now;
         step++) {
        timer(stage, stage->now);
        for (uint32_t i = 0; i < stage->out.answers_count; i++) {
            assert_int_equal(stage->out.answers[i].verdict, TN__CLIENT_FULL);
            failed++;
        }
    }
    assert_int_equal(failed, 40);
    asks(stage, "r");
    assert_false(tn__lock_equal(ids[0], ids[1]));
}

static void the_number_of_clients_is_bounded(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id;
    for (int i = 0; i < 64; i++) {
        waiter(stage, (struct wish){0});
    }
    assert_int_equal(acquire(stage, (struct wish){.wait = TN_SECOND}, &id), TN__CLIENT_BUSY);
    struct tn__lease_clients_status status;
    tn__lease_clients_status(stage->clients, &status);
    assert_int_equal(status.waiting, 64);
    assert_int_equal(status.refused_busy, 1);
}

static void a_renewal_extends_a_holding(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = holder(stage, (struct wish){.ttl = TN_SECOND}, 10);
    for (int i = 1; i <= 5; i++) {
        stage->now += TN_SECOND / 2;
        struct tn__client_answer renewed;
        assert_int_equal(
            tn__lease_clients_renew(stage->clients, id, id.high, 0, stage->now, &renewed),
            TN__CLIENT_OK);
        assert_int_equal(renewed.valid_ns, TN_SECOND - TN_SECOND / 1000);
        timer(stage, stage->now);
        asks(stage, "");
    }
    struct tn__client_answer renewed;
    tn__lease_clients_renew(stage->clients, id, id.high, 10 * MS, stage->now, &renewed);
    timer(stage, stage->now + TN_SECOND - 1);
    asks(stage, ""); /* a shorter term takes nothing back that was told */
    timer(stage, stage->now + 1);
    asks(stage, "r");
}

static void who_shows_the_holders_label_and_address(void **state)
{
    struct stage *stage = *state;
    struct tn__lease_clients_view view;
    tn__lease_clients_who(stage->clients, 0, "n", 1, stage->now, &view);
    assert_false(view.used);
    holder(stage, (struct wish){.ttl = TN_SECOND}, 10);
    waiter(stage, (struct wish){0});
    tn__lease_clients_who(stage->clients, 0, "n", 1, stage->now, &view);
    assert_true(view.used && view.held);
    assert_int_equal(view.waiting, 1);
    assert_memory_equal(view.label, "me", 2);
    assert_memory_equal(view.address, "[::1]:9", 7);
    assert_int_equal(view.remaining, TN_SECOND);
    tn__lease_clients_who(stage->clients, 1, "n", 1, stage->now, &view);
    assert_false(view.used); /* another table is another name */
}

/* ---- C9 -------------------------------------------------------------------------------------- */

#define REQUEST "0123456789abcdef"

/* The client of a lock that moves; `client`: as the node knows it. */
static struct tn__client_acquire mover(const struct stage *stage, uint64_t client, bool certified)
{
    return (struct tn__client_acquire){.cookie = 7,
                                       .now = stage->now,
                                       .ttl_ns = LEASE,
                                       .secret = {.high = client, .low = 1U << 30},
                                       .client = client,
                                       .request = 99,
                                       .name_bytes = 1,
                                       .client_bytes = 4,
                                       .request_bytes = 16,
                                       .certified = certified,
                                       .name = "n",
                                       .label = "",
                                       .address = "",
                                       .client_name = "host",
                                       .request_text = REQUEST};
}

static void C9_a_lock_is_given_away_with_the_time_that_its_client_was_told(void **state)
{
    struct stage *stage = *state;
    struct tn__client_place place;
    uint32_t cursor = 0;
    const struct tn__client_acquire call = mover(stage, 5, true);
    assert_int_equal(
        tn__lease_clients_acquire(stage->clients, &call, &place, &stage->refused, &stage->out),
        TN__CLIENT_OK);
    notice(stage, TN_NOTICE_OPENED, 11, LEASE, 0);
    stage->now += TN_SECOND;
    assert_true(tn__lease_clients_give(stage->clients, 2, false, &cursor, stage->now, &stage->out));
    asks(stage, "g");
    assert_int_equal(stage->out.requests[0].successor, 2);
    notice(stage, TN_NOTICE_RELEASED, 11, 0, 0);
    assert_int_equal(tells(stage, TN__CLIENT_LEAVING, place.lock)->verdict, TN__CLIENT_MOVED);
    assert_int_equal(stage->out.moved_to, 3); /* as the notice has it */
    assert_int_equal(stage->out.moved.remaining, LEASE - TN_SECOND);
    assert_memory_equal(stage->out.moved.request, REQUEST, 16);
    assert_false(
        tn__lease_clients_give(stage->clients, 2, false, &cursor, stage->now, &stage->out));
    release(stage, place.lock, TN__CLIENT_NO_HOLDING); /* it is not here any more */
}

static void C9_a_lock_without_the_id_of_a_request_stays(void **state)
{
    struct stage *stage = *state;
    uint32_t cursor = 0;
    holder(stage, (struct wish){0}, 11);
    assert_false(
        tn__lease_clients_give(stage->clients, 2, false, &cursor, stage->now, &stage->out));
}

/* A lock with so much time left comes from another member. */
static struct tn__client_acquire taken(struct stage *stage, tn_time remaining, bool certified)
{
    const struct tn__client_keys keys = {
        .secret = {.high = 5, .low = 1U << 30}, .client = 5, .request = 99};
    const struct tn__moved_lock lock = {.heir_of = {.counter = 1 << 16 | 1, .restart_word = 1},
                                        .remaining = remaining,
                                        .ttl_ns = LEASE,
                                        .certified = certified,
                                        .name_bytes = 1,
                                        .client_bytes = 4,
                                        .request_bytes = 16,
                                        .name = "n",
                                        .client = "host",
                                        .request = REQUEST};
    assert_int_equal(
        tn__lease_clients_take(stage->clients, &lock, &keys, 2, stage->now, &stage->out),
        TN__CLIENT_OK);
    asks(stage, "a");
    assert_int_equal(stage->out.requests[0].heir_of.counter, 1 << 16 | 1);
    tn__lease_clients_check(stage->clients, stage->now);
    return mover(stage, 5, certified);
}

static void Q4_a_lock_that_outlasts_the_lease_time_is_not_taken_over(void **state)
{
    struct stage *stage = *state;
    const struct tn__client_keys keys = {.secret = {.high = 5}, .client = 5, .request = 99};
    const struct tn__moved_lock lock = {.remaining = LEASE, .name_bytes = 1, .name = "n"};
    tn__lease_clients_use_time(stage->clients, 0, LEASE / 2);
    assert_int_equal(
        tn__lease_clients_take(stage->clients, &lock, &keys, 2, stage->now, &stage->out),
        TN__CLIENT_ENDING);
    asks(stage, "");
}

static void C9_the_client_gets_its_lock_when_the_node_owns_the_name(void **state)
{
    struct stage *stage = *state;
    for (uint32_t certified = 0; certified < 2; certified++) {
        struct tn__client_place place;
        struct tn__client_acquire call = taken(stage, LEASE, certified != 0);
        assert_int_equal(
            tn__lease_clients_acquire(stage->clients, &call, &place, &stage->refused, &stage->out),
            TN__CLIENT_OK);
        tells(stage, 0, NOBODY);
        assert_int_equal(tn__lease_clients_told(stage->clients, place.lock, 5), 0);
        notice(stage, TN_NOTICE_OPENED, 12 + certified, LEASE, 0);
        assert_int_equal(tells(stage, TN__CLIENT_GRANTED, place.lock)->token, 12 + certified);
        assert_true(stage->out.answers[0].told <= stage->now + LEASE); /* C3 */
        assert_int_equal(
            tn__lease_clients_release(stage->clients, place.lock, 5, stage->now, &stage->out),
            TN__CLIENT_OK);
        asks(stage, "r");
    }
}

static void C9_a_client_that_comes_before_its_lock_does_not_wait_behind_it(void **state)
{
    struct stage *stage = *state;
    for (uint32_t i = 0; i < 4; i++) {
        struct tn__client_place place;
        struct tn__client_acquire call = mover(stage, 5, i % 2 == 1);
        call.wait_ns = i / 2 * LEASE;
        assert_int_equal(
            tn__lease_clients_acquire(stage->clients, &call, &place, &stage->refused, &stage->out),
            TN__CLIENT_OK);
        taken(stage, LEASE, i % 2 == 1);
        tells(stage, 0, NOBODY);
        notice(stage, TN_NOTICE_OPENED, 12 + i, LEASE, 0);
        assert_int_equal(tells(stage, TN__CLIENT_GRANTED, place.lock)->cookie, call.cookie);
        assert_int_equal(
            tn__lease_clients_release(stage->clients, place.lock, 5, stage->now, &stage->out),
            TN__CLIENT_OK);
        asks(stage, "r");
    }
}

static void C9_no_other_client_gets_the_name_before_the_old_time_is_over(void **state)
{
    struct stage *stage = *state;
    taken(stage, 4 * TN_SECOND, true);
    struct tn__lock_id next = waiter(stage, (struct wish){0});
    notice(stage, TN_NOTICE_OPENED, 12, LEASE, 0);
    tells(stage, 0, NOBODY);
    timer(stage, stage->now + 4 * TN_SECOND); /* by this clock, which may be the faster one */
    asks(stage, "");
    timer(stage, stage->now + 20 * MS);
    asks(stage, "o");
    notice(stage, TN_NOTICE_REOPENED, 13, LEASE, 0);
    assert_int_equal(tells(stage, TN__CLIENT_GRANTED, next)->token, 13);
}

static void C9_a_lock_goes_back_until_its_client_has_come(void **state)
{
    struct stage *stage = *state;
    for (uint32_t comes = 0; comes < 2; comes++) {
        struct tn__client_place place;
        uint32_t cursor = 0;
        struct tn__client_acquire call = taken(stage, LEASE, true);
        notice(stage, TN_NOTICE_OPENED, 12 + comes, LEASE, 0);
        assert_false(tn__lease_clients_give(stage->clients, 3, true, &cursor, stage->now,
                                            &stage->out)); /* it is not from there */
        if (comes != 0) {
            assert_int_equal(tn__lease_clients_acquire(stage->clients, &call, &place,
                                                       &stage->refused, &stage->out),
                             TN__CLIENT_OK);
        }
        cursor = 0;
        assert_int_equal(
            tn__lease_clients_give(stage->clients, 2, true, &cursor, stage->now, &stage->out),
            comes == 0);
        asks(stage, comes == 0 ? "g" : "");
        notice(stage, TN_NOTICE_RELEASED, 12, 0, 0);
    }
}

static void C9_a_lock_goes_back_to_a_member_that_was_quicker_than_this_node(void **state)
{
    struct stage *stage = *state;
    for (uint32_t comes = 0; comes < 2; comes++) {
        struct tn__client_place place;
        uint32_t cursor = 0;
        struct tn__client_acquire call = taken(stage, LEASE, true);
        assert_false(tn__lease_clients_give(stage->clients, 2, true, &cursor, stage->now,
                                            &stage->out)); /* the name is not owned yet */
        if (comes != 0) {
            assert_int_equal(tn__lease_clients_acquire(stage->clients, &call, &place,
                                                       &stage->refused, &stage->out),
                             TN__CLIENT_OK);
        }
        notice(stage, TN_NOTICE_OPENED, 12 + comes, LEASE, 0);
        asks(stage, comes == 0 ? "g" : "");
        if (comes == 0) {
            assert_int_equal(stage->out.requests[0].successor, 2);
            notice(stage, TN_NOTICE_RELEASED, 12, 0, 0);
            assert_true(stage->out.moved.remaining >= LEASE);
        }
    }
}

static void C3_a_lease_that_is_almost_over_is_renewed_before_the_grant(void **state)
{
    struct stage *stage = *state;
    struct tn__lock_id id = waiter(stage, (struct wish){0});
    notice(stage, TN_NOTICE_OPENED, 11, LEASE / 10, 0);
    tells(stage, 0, NOBODY);
    asks(stage, "o");
    stage->now += LEASE / 10;
    notice(stage, TN_NOTICE_LOST, 11, 0, TN_REASON_EXPIRED);
    notice(stage, TN_NOTICE_OPENED, 12, LEASE / 10, 0); /* a slow network gets a grant, too */
    assert_int_equal(tells(stage, TN__CLIENT_GRANTED, id)->token, 12);
}

static void C9_a_node_that_never_owns_the_name_forgets_the_lock(void **state)
{
    struct stage *stage = *state;
    taken(stage, 4 * TN_SECOND, true);
    notice(stage, TN_NOTICE_FAILED, 0, TN_SECOND, TN_REASON_HELD);
    timer(stage, stage->now + 5 * TN_SECOND);
    asks(stage, "r");
    struct tn__lease_clients_view view;
    tn__lease_clients_who(stage->clients, 0, "n", 1, stage->now, &view);
    assert_false(view.used);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_release_ends_a_wait),
        STORY(C9_a_lock_is_given_away_with_the_time_that_its_client_was_told),
        STORY(C9_a_lock_without_the_id_of_a_request_stays),
        STORY(Q4_a_lock_that_outlasts_the_lease_time_is_not_taken_over),
        STORY(C9_the_client_gets_its_lock_when_the_node_owns_the_name),
        STORY(C9_a_client_that_comes_before_its_lock_does_not_wait_behind_it),
        STORY(C9_no_other_client_gets_the_name_before_the_old_time_is_over),
        STORY(C9_a_lock_goes_back_until_its_client_has_come),
        STORY(C9_a_lock_goes_back_to_a_member_that_was_quicker_than_this_node),
        STORY(C3_a_lease_that_is_almost_over_is_renewed_before_the_grant),
        STORY(C9_a_node_that_never_owns_the_name_forgets_the_lock),
        STORY(C1_the_next_client_follows_a_release),
        STORY(C1_a_holding_without_renewal_ends_with_its_time),
        STORY(C1_a_closed_connection_only_ends_the_lock_sooner),
        STORY(C1_a_client_without_its_connection_may_renew),
        STORY(C1_the_nodes_renewals_do_not_extend_a_lock),
        STORY(C1_a_lease_lost_before_its_time_keeps_the_next_client_waiting),
        STORY(C1_a_lost_lease_ends_the_holding_and_the_queue_goes_on),
        STORY(C2_time_is_counted_from_the_send_less_the_drift),
        STORY(C2_a_clock_with_steps_gives_one_step_less),
        STORY(C3_nobody_is_told_more_than_the_nodes_own_lease),
        STORY(C4_a_token_of_its_own_is_waited_for),
        STORY(C5_a_priority_is_only_for_competing),
        STORY(C6_a_hand_over_waits_for_the_holder),
        STORY(C6_a_hand_over_follows_a_release_at_once),
        STORY(C10_a_try_is_refused_only_for_a_confirmed_owner),
        STORY(a_try_ends_even_if_the_machine_is_silent),
        STORY(a_wait_ends_at_its_limit_and_is_cancelled_by_going),
        STORY(a_hanging_disk_sends_the_waiters_away),
        STORY(a_full_table_fails_everybody_who_waits),
        STORY(the_number_of_clients_is_bounded),
        STORY(a_renewal_extends_a_holding),
        STORY(who_shows_the_holders_label_and_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
