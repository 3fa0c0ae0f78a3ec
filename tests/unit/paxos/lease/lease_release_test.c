/* When an owner lets go: P6 and H1 to H3 over real drivers. A lease is not released before the last
 * time that was told of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "support/lease_world.h"

#define D_P (10 * TN_SECOND)

static const struct tn_lease_table_options table = {
    .proposer_ns = D_P, .names_max = 64, .observe = TN_OBSERVE_ONLINE};

#define NAME "master"

static struct lease_world *owned_by_the_first(void)
{
    struct lease_world *world = world_new(3, &table, true);
    world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now);
    assert_true(world_owns(world, 0, NAME));
    return world;
}

static void let_go(struct lease_world *world, uint32_t node, enum tn_request_kind kind,
                   tn_node_id successor, tn_time not_before)
{
    struct tn_request request = {.kind = (uint8_t)kind,
                                 .name_bytes = sizeof(NAME) - 1,
                                 .successor = successor,
                                 .not_before = not_before};
    memcpy(request.name, NAME, sizeof(NAME) - 1);
    world_submit(world, node, &request);
}

static struct tn_lease_view view_of(struct lease_world *world, uint32_t node)
{
    struct tn_lease_view view;
    tn_lease_who(world->nodes[node].lease, 0, NAME, sizeof(NAME) - 1, world->now, &view);
    return view;
}

static void P6_a_lease_is_kept_until_the_time_that_was_told(void **state)
{
    (void)state;
    static const enum tn_request_kind kinds[] = {TN_REQUEST_RELEASE, TN_REQUEST_DROP,
                                                 TN_REQUEST_HAND_OVER};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        struct lease_world *world = owned_by_the_first();
        world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
        tn_time told = world->now + 7 * TN_SECOND;
        let_go(world, 0, kinds[i], i == 2 ? 2 : 0, told);
        uint32_t renewals = world_count(world, 0, TN_NOTICE_RENEWED);
        world_run(world, told - 1);
        struct tn_lease_view view = view_of(world, 0);
        assert_int_equal(view.owned, 1);
        assert_int_equal(view.leaving, 1);
        assert_int_equal(view.deadline, told); /* nothing later is told */
        assert_int_equal(view.wanted, kinds[i] == TN_REQUEST_DROP);
        assert_false(world_owns(world, 1, NAME));
        assert_int_equal(world_count(world, 0, TN_NOTICE_RELEASED), 0);
        world_run(world, told + TN_SECOND); /* a back-off, not a lease */
        assert_int_equal(world_count(world, 0, TN_NOTICE_RELEASED), 1);
        assert_int_equal(world_count(world, 0, TN_NOTICE_RENEWED), renewals);
        assert_true(world_owns(world, 1, NAME));
        world_free(world);
    }
}

static void P6_a_lease_that_runs_out_first_is_released_then(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    tn_time end = view_of(world, 0).deadline;
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
    let_go(world, 0, TN_REQUEST_RELEASE, 0, world->now + 3600 * TN_SECOND);
    assert_int_equal(view_of(world, 0).deadline, end);
    world_run(world, end);
    assert_int_equal(world_count(world, 0, TN_NOTICE_RELEASED), 1);
    assert_int_equal(world_count(world, 0, TN_NOTICE_LOST), 0);
    world_run(world, end + TN_SECOND);
    assert_true(world_owns(world, 1, NAME));
    world_free(world);
}

static void P6_a_name_is_acquired_again_after_a_release_that_waits(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    uint64_t token = world_token(world, 0, NAME);
    tn_time told = world->now + 3 * TN_SECOND;
    let_go(world, 0, TN_REQUEST_RELEASE, 0, told);
    world_request(world, 0, TN_REQUEST_REOPEN, NAME); /* changes nothing */
    world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, told + TN_SECOND);
    assert_int_equal(world_count(world, 0, TN_NOTICE_RELEASED), 1);
    assert_int_equal(world_count(world, 0, TN_NOTICE_OPENED), 2);
    assert_true(world_token(world, 0, NAME) > token);
    world_run(world, world->now + 30 * TN_SECOND);
    assert_true(world_owns(world, 0, NAME));
    world_free(world);
}

static void P6_a_release_that_waits_is_made_at_once_when_nothing_is_told_any_more(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    let_go(world, 0, TN_REQUEST_HAND_OVER, 2, world->now + 5 * TN_SECOND);
    let_go(world, 0, TN_REQUEST_RELEASE, 0, 0);
    assert_int_equal(world_count(world, 0, TN_NOTICE_RELEASED), 1);
    assert_false(world_owns(world, 0, NAME));
    world_free(world);
}

/* The self-check after a suspend speaks of the clock, so it concerns every table. */
static void a_suspend_ends_the_leases_of_every_table(void **state)
{
    (void)state;
    struct lease_world *world = world_new(1, &table, true);
    world_crash(world, 0);
    struct tn_lease_options *options = &world->nodes[0].options;
    options->tables_count = 3;
    options->tables[2] = options->tables[1] = options->tables[0];
    world_start(world, 0);
    world_run(world, world->now + 2 * D_P);
    for (uint8_t i = 0; i < 3; i++) {
        struct tn_request acquire = {
            .kind = TN_REQUEST_ACQUIRE, .table = i, .name_bytes = 1, .name = "x"};
        world_submit(world, 0, &acquire);
    }
    assert_int_equal(world_count(world, 0, TN_NOTICE_OPENED), 3);
    struct tn_request forsake = {.kind = TN_REQUEST_FORSAKE};
    world_submit(world, 0, &forsake);
    for (uint8_t i = 0; i < 3; i++) {
        struct tn_lease_view view;
        tn_lease_who(world->nodes[0].lease, i, "x", 1, world->now, &view);
        assert_int_equal(view.owned, 0);
    }
    assert_int_equal(world_count(world, 0, TN_NOTICE_LOST), 3);
    world_free(world);
}

/* The suspended time is unknown, so a lease that is lost by it runs out at the acceptors. */
static void P6_a_forsaken_lease_is_not_released(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    let_go(world, 0, TN_REQUEST_RELEASE, 0, world->now + 5 * TN_SECOND);
    struct tn_request forsake = {.kind = TN_REQUEST_FORSAKE};
    world_submit(world, 0, &forsake);
    assert_int_equal(world_count(world, 0, TN_NOTICE_LOST), 1);
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now + 9 * TN_SECOND);
    assert_int_equal(world_count(world, 0, TN_NOTICE_RELEASED), 0);
    assert_false(world_owns(world, 1, NAME));
    world_run(world, world->now + 10 * TN_SECOND);
    assert_true(world_owns(world, 1, NAME));
    world_free(world);
}

static void deliver(struct lease_world *world, uint32_t to, enum tn_message_kind kind)
{
    for (uint32_t i = 0; i < world->mail_count; i++) {
        if (world->mail[i].to == to && world->mail[i].message.kind == kind) {
            world_deliver(world, i);
            return;
        }
    }
    fail_msg("no message %u for node %u", kind, to + 1);
}

/* A renewal is under way. Node 1 and node 2 have granted it, node 3 has the former ballot: the
 * lease is free for others at once only if both are released. */
static void P6_a_release_during_a_renewal_releases_both_ballots(void **state)
{
    (void)state;
    for (uint32_t later = 0; later < 2; later++) {
        for (uint32_t down = 1; down < 3; down++) { /* the next majority is node 1 and the other */
            struct lease_world *world = owned_by_the_first();
            world->cut = 4; /* node 3 is sent nothing of it */
            world_request(world, 0, TN_REQUEST_REOPEN, NAME);
            deliver(world, 1, TN_MESSAGE_PREPARE);
            deliver(world, 0, TN_MESSAGE_PROMISE);
            deliver(world, 1, TN_MESSAGE_ACCEPT);
            world->cut = 0;
            let_go(world, 0, TN_REQUEST_RELEASE, 0, later != 0 ? world->now + TN_SECOND : 0);
            world_run(world, world->now + TN_SECOND);
            assert_int_equal(world_count(world, 0, TN_NOTICE_REOPENED), 0);
            world->cut = 1U << down;
            world_request(world, 3 - down, TN_REQUEST_ACQUIRE, NAME);
            world_run(world, world->now + TN_SECOND);
            assert_true(world_owns(world, 3 - down, NAME));
            world_free(world);
        }
    }
}

static void P6_a_contender_that_gives_up_does_not_disturb_a_renewal(void **state)
{
    (void)state;
    struct lease_world *world = world_new(3, &table, true);
    world->cut = 4; /* node 3 learns of no owner, and uses up its first ballot */
    world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
    world_request(world, 2, TN_REQUEST_ACQUIRE, NAME);
    let_go(world, 2, TN_REQUEST_RELEASE, 0, 0);
    world_run(world, world->now);
    world->cut = 0;
    world_request(world, 0, TN_REQUEST_REOPEN, NAME);
    world_request(world, 2, TN_REQUEST_ACQUIRE, NAME);
    let_go(world, 2, TN_REQUEST_RELEASE, 0, 0);
    world_deliver_all(world);
    assert_int_equal(world_count(world, 0, TN_NOTICE_REOPENED), 1);
    world_free(world);
}

/* The self-check finds the clock suspended in the middle of that renewal. The lease is lost to the
 * program, but a client may still act until the time that it was told. An acceptor that has granted
 * the renewal holds nothing else for the name, so a Release would free it too early. */
static void
P6_a_renewal_that_was_forsaken_is_not_released_before_the_time_that_was_told(void **state)
{
    (void)state;
    static const enum tn_request_kind kinds[] = {TN_REQUEST_RELEASE, TN_REQUEST_DROP,
                                                 TN_REQUEST_HAND_OVER};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        struct lease_world *world = owned_by_the_first();
        world->cut = 4;
        world_request(world, 0, TN_REQUEST_REOPEN, NAME);
        deliver(world, 1, TN_MESSAGE_PREPARE);
        deliver(world, 0, TN_MESSAGE_PROMISE);
        deliver(world, 1, TN_MESSAGE_ACCEPT);
        world->cut = 0;
        struct tn_request forsake = {.kind = TN_REQUEST_FORSAKE};
        world_submit(world, 0, &forsake);
        assert_int_equal(world_count(world, 0, TN_NOTICE_LOST), 1);
        tn_time told = world->now + 5 * TN_SECOND;
        let_go(world, 0, kinds[i], i == 2 ? 2 : 0, told);
        world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
        world_run(world, told - 1);
        assert_false(world_owns(world, 1, NAME));
        world_run(world, told + 2 * D_P);
        assert_true(world_owns(world, 1, NAME));
        world_free(world);
    }
}

static void H1_the_successor_need_not_stand_back(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
    world_request(world, 2, TN_REQUEST_ACQUIRE, NAME);
    let_go(world, 0, TN_REQUEST_DROP, 2, 0); /* H2: node 1 stands back for two leases */
    world_run(world, world->now + TN_SECOND);
    assert_true(world_owns(world, 1, NAME));
    let_go(world, 1, TN_REQUEST_DROP, 1, 0); /* but is asked to take it again */
    world_run(world, world->now + TN_SECOND);
    assert_true(world_owns(world, 0, NAME));
    world_free(world);
}

/* Deliver the messages from one node to another, in their order. */
static void pass(struct lease_world *world, uint32_t from, uint32_t to)
{
    for (uint32_t i = 0; i < world->mail_count;) {
        if (world->mail[i].from == from && world->mail[i].to == to) {
            world_deliver(world, i);
        } else {
            i++;
        }
    }
}

/* Node 3 has asked with a higher ballot, and has no answer yet when node 1 wins and hands over. */
static void H1_an_attempt_under_way_stands_back_for_a_slow_successor(void **state)
{
    (void)state;
    struct lease_world *world = world_new(3, &table, true);
    world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
    pass(world, 0, 2);
    world_request(world, 2, TN_REQUEST_ACQUIRE, NAME);
    for (uint32_t phase = 0; phase < 2; phase++) {
        pass(world, 0, 1);
        pass(world, 1, 0);
    }
    assert_true(world_owns(world, 0, NAME));
    let_go(world, 0, TN_REQUEST_HAND_OVER, 2, 0);
    pass(world, 0, 2);
    world_run(world, world->now + D_P / 20 - 1); /* almost one back-off */
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now);
    assert_true(world_owns(world, 1, NAME));
    world_free(world);
}

/* Let time pass, and deliver all messages but those from node 1 to the nodes from 3 on. */
static void run_with_slow_links(struct lease_world *world, tn_time until)
{
    do {
        for (uint32_t i = 0; i < world->mail_count;) {
            if (world->mail[i].from == 0 && world->mail[i].to >= 2) {
                i++;
            } else {
                world_deliver(world, i);
            }
        }
    } while (world_fire(world, until));
    world->now = until;
}

/* All nodes compete. Node 1 wins, and hands over to node 2. The Release is still in flight. */
static void hand_over_among_all(struct lease_world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        world_request(world, node, TN_REQUEST_ACQUIRE, NAME);
        world_run(world, world->now);
    }
    assert_true(world_owns(world, 0, NAME));
    let_go(world, 0, TN_REQUEST_DROP, 2, 0);
}

/* Of five nodes, three refuse, and the attempt fails. Of three nodes, one refuses, and the attempt
 * waits for the former owner, which is in its restart wait. */
static void H1_the_successor_wins_although_its_prepare_overtakes_the_release(void **state)
{
    (void)state;
    tn_time back_off = D_P / 20;
    for (uint32_t count = 3; count <= 5; count += 2) {
        for (tn_time delay = 0; delay < back_off / 2; delay += back_off / 50) {
            struct lease_world *world = world_new(count, &table, true);
            if (count == 3) {
                world_crash(world, 0);
                world_start(world, 0);
            }
            hand_over_among_all(world);
            run_with_slow_links(world, world->now + delay);
            assert_false(world_owns(world, 1, NAME));
            world_run(world, world->now + delay + back_off / 50); /* the pauses double */
            assert_true(world_owns(world, 1, NAME));
            world_free(world);
        }
    }
}

/* Node 2 has lost the election in Phase 2, and still waits for an answer that was lost. */
static void H1_the_successor_ends_its_refused_attempt(void **state)
{
    (void)state;
    struct lease_world *world = world_new(3, &table, true);
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
    pass(world, 1, 0);
    world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
    for (uint32_t phase = 0; phase < 2; phase++) {
        pass(world, 0, 2);
        pass(world, 2, 0);
    }
    assert_true(world_owns(world, 0, NAME));
    world->cut = 1U << 2;
    world_deliver_all(world);
    world->cut = 0;
    world_request(world, 2, TN_REQUEST_ACQUIRE, NAME);
    let_go(world, 0, TN_REQUEST_DROP, 2, 0);
    world_run(world, world->now + D_P / 20 - 1); /* almost one back-off */
    assert_true(world_owns(world, 1, NAME));
    world_free(world);
}

static void H1_a_refused_successor_retries_only_during_its_head_start(void **state)
{
    (void)state;
    struct lease_world *world = world_new(5, &table, true);
    hand_over_among_all(world);
    uint32_t before = world_count(world, 1, TN_NOTICE_FAILED);
    run_with_slow_links(world, world->now + D_P / 2);
    assert_int_equal(world_count(world, 1, TN_NOTICE_FAILED) - before, 8);
    world_free(world);
}

static void H1_the_former_owner_stands_back_if_it_asks_again_at_once(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now);
    let_go(world, 0, TN_REQUEST_HAND_OVER, 2, 0);
    world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now + 2 * TN_SECOND);
    assert_true(world_owns(world, 1, NAME));
    world_free(world);
}

static void H1_the_former_owner_follows_a_successor_that_does_not_ask(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    tn_time back_off = D_P / 20;
    tn_time released = world->now;
    let_go(world, 0, TN_REQUEST_HAND_OVER, 2, 0);
    world_run(world, released + back_off);
    world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, released + 2 * back_off - 1);
    assert_false(world_owns(world, 0, NAME));
    world_run(world, released + 2 * back_off);
    assert_true(world_owns(world, 0, NAME));
    world_free(world);
}

static void H1_a_name_that_was_handed_over_is_not_asked_for_again(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    let_go(world, 0, TN_REQUEST_HAND_OVER, 2, 0);
    world_request(world, 0, TN_REQUEST_REOPEN, NAME);
    world_request(world, 0, TN_REQUEST_DROP, NAME);
    assert_false(view_of(world, 0).wanted);
    world_run(world, world->now + 3 * D_P);
    assert_false(world_owns(world, 0, NAME));
    world_free(world);
}

static void M1_epochs_rise_over_releases(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    uint64_t last = world_last(world, 0, TN_NOTICE_OPENED)->epoch;
    for (uint32_t i = 0; i < 4; i++) {
        world_request(world, 0, TN_REQUEST_RELEASE, NAME);
        world_run(world, world->now + i * D_P); /* the records of the name are dropped, or not */
        world_request(world, 0, TN_REQUEST_ACQUIRE, NAME);
        world_run(world, world->now);
        uint64_t epoch = world_last(world, 0, TN_NOTICE_OPENED)->epoch;
        assert_true(epoch > last);
        assert_int_equal(view_of(world, 0).epoch, epoch);
        last = epoch;
    }
    world_free(world);
}

/* The ballot with which the first node has given the name away. */
static struct tn_ballot given_away(struct lease_world *world)
{
    let_go(world, 0, TN_REQUEST_GIVE, 2, 0);
    assert_false(world_owns(world, 0, NAME));
    const struct tn_notice *notice = world_last(world, 0, TN_NOTICE_RELEASED);
    assert_int_equal(notice->node, 2);
    return notice->ballot;
}

static void take_over(struct lease_world *world, uint32_t node, struct tn_ballot heir_of)
{
    struct tn_request request = {
        .kind = TN_REQUEST_ACQUIRE, .name_bytes = sizeof(NAME) - 1, .heir_of = heir_of};
    memcpy(request.name, NAME, sizeof(NAME) - 1);
    world_submit(world, node, &request);
    world_run(world, world->now + 10 * TN_MILLISECOND);
}

static void H4_only_an_heir_owns_at_once_what_was_given_away(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    uint64_t token = world_token(world, 0, NAME);
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME); /* it waits, like others */
    struct tn_ballot given = given_away(world);
    world_request(world, 2, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now + TN_SECOND);
    assert_false(world_owns(world, 1, NAME) || world_owns(world, 2, NAME));
    take_over(world, 1, given);
    assert_true(world_owns(world, 1, NAME));
    assert_true(world_token(world, 1, NAME) > token);
    take_over(world, 2, given); /* the first heir has it */
    world_run(world, world->now + 3 * D_P);
    assert_true(world_owns(world, 1, NAME) && !world_owns(world, 2, NAME));
    world_free(world);
}

static void H4_the_giver_may_take_it_back(void **state)
{
    (void)state;
    struct lease_world *world = owned_by_the_first();
    take_over(world, 0, given_away(world));
    assert_true(world_owns(world, 0, NAME));
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(H4_only_an_heir_owns_at_once_what_was_given_away),
        cmocka_unit_test(H4_the_giver_may_take_it_back),
        cmocka_unit_test(P6_a_lease_is_kept_until_the_time_that_was_told),
        cmocka_unit_test(P6_a_lease_that_runs_out_first_is_released_then),
        cmocka_unit_test(P6_a_name_is_acquired_again_after_a_release_that_waits),
        cmocka_unit_test(P6_a_release_that_waits_is_made_at_once_when_nothing_is_told_any_more),
        cmocka_unit_test(a_suspend_ends_the_leases_of_every_table),
        cmocka_unit_test(P6_a_contender_that_gives_up_does_not_disturb_a_renewal),
        cmocka_unit_test(P6_a_forsaken_lease_is_not_released),
        cmocka_unit_test(P6_a_release_during_a_renewal_releases_both_ballots),
        cmocka_unit_test(
            P6_a_renewal_that_was_forsaken_is_not_released_before_the_time_that_was_told),
        cmocka_unit_test(H1_the_successor_need_not_stand_back),
        cmocka_unit_test(H1_an_attempt_under_way_stands_back_for_a_slow_successor),
        cmocka_unit_test(H1_the_successor_wins_although_its_prepare_overtakes_the_release),
        cmocka_unit_test(H1_the_successor_ends_its_refused_attempt),
        cmocka_unit_test(H1_a_refused_successor_retries_only_during_its_head_start),
        cmocka_unit_test(H1_the_former_owner_stands_back_if_it_asks_again_at_once),
        cmocka_unit_test(H1_the_former_owner_follows_a_successor_that_does_not_ask),
        cmocka_unit_test(H1_a_name_that_was_handed_over_is_not_asked_for_again),
        cmocka_unit_test(M1_epochs_rise_over_releases),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
