/* A member that lies about its ballot counter: the others follow it only so far, and go on granting
 * (TN_COUNTER_LEAP_MAX in limits.h, src/paxos/lease/lease.c). Node 2 of three is the liar: its real
 * machine is cut off, and the test sends in its name. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "paxos/lease/lease_voters.h"
#include "support/lease_world.h"

#define LIAR 2U
#define NAME "master"

static const struct tn_lease_table_options table = {
    .proposer_ns = 10 * TN_SECOND, .names_max = 64, .observe = TN_OBSERVE_ONLINE};

static struct lease_world *world_with_liar(void)
{
    struct lease_world *world = world_new(3, &table, true);
    world->cut = 1U << LIAR;
    return world;
}

/* A frame of the liar. `header` is the counter that it claims, `ballot` that of its PREPARE. */
static void lie(struct lease_world *world, uint32_t to, uint64_t header, uint64_t ballot)
{
    uint64_t word = 1ULL << 32 | (0x1000 + LIAR);
    struct tn_message prepare = {.configuration = 1,
                                 .kind = TN_MESSAGE_PREPARE,
                                 .name_bytes = 1,
                                 .name = "x",
                                 .ballot = {ballot >> 16 << 16 | (LIAR + 1), word}};
    world->mail[world->mail_count++] = (struct world_mail){LIAR, to, word, header, prepare};
    world_deliver_all(world);
}

static uint64_t counter_of(const struct lease_world *world, uint32_t node)
{
    struct tn_lease_status status;
    tn_lease_status(world->nodes[node].lease, world->now, &status);
    return status.counter;
}

static void assert_grants(struct lease_world *world, uint32_t node)
{
    world_request(world, node, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now + 30 * TN_SECOND);
    assert_true(world_owns(world, node, NAME));
    assert_in_range(world_token(world, node, NAME), 1, TN_COUNTER_MAX);
    world_request(world, node, TN_REQUEST_RELEASE, NAME);
    world_run(world, world->now + TN_SECOND);
}

static void a_frames_header_pulls_a_counter_up_only_so_far(void **state)
{
    (void)state;
    struct lease_world *world = world_with_liar();
    lie(world, 0, 0, 1 << 16);
    uint64_t before = counter_of(world, 0);
    lie(world, 0, UINT64_MAX, 1 << 16);
    lie(world, 0, TN_COUNTER_MAX + 1, 1 << 16);
    assert_int_equal(counter_of(world, 0), before); /* these are no counters */
    for (uint32_t i = 0; i < 1000; i++) {
        lie(world, 0, TN_COUNTER_MAX, 1 << 16);
        lie(world, 0, counter_of(world, 0) + TN_COUNTER_LEAP_MAX / 2, 1 << 16);
    }
    assert_in_range(counter_of(world, 0), before, before + TN_COUNTER_LEAP_MAX);
    assert_int_equal(world_last(world, 0, TN_NOTICE_INCIDENT)->reason, TN_REASON_COUNTER_LEAP);
    assert_grants(world, 0);
    assert_grants(world, 1);
    world_free(world);
}

static void a_flood_of_ballots_leaves_the_cluster_granting_after_restarts_too(void **state)
{
    (void)state;
    struct lease_world *world = world_with_liar();
    uint64_t before = counter_of(world, 0);
    for (uint32_t round = 0; round < 10; round++) {
        for (uint32_t i = 0; i < 600; i++) {
            uint32_t to = i % 2;
            uint64_t leap = TN_COUNTER_LEAP_MAX >> (i % 40); /* any size: the bound is the sum */
            lie(world, to, 0, counter_of(world, to) + leap);
            world->now += 10 * TN_MILLISECOND;
        }
        assert_grants(world, 0);
        assert_grants(world, 1);
        for (uint32_t node = 0; node < 2; node++) {
            world_crash(world, node);
            world_start(world, node);
            world_run(world, world->now + 30 * TN_SECOND);
        }
    }
    uint64_t spent = counter_of(world, 0) - before;
    assert_true(spent < 25 * TN_COUNTER_LEAP_MAX); /* 20 starts, and the two before them */
    assert_grants(world, 0);
    assert_grants(world, 1);
    world_free(world);
}

/* The liar pulls one member up and says nothing to the other, which must follow the honest one. */
static void members_pulled_to_different_heights_go_on_granting(void **state)
{
    (void)state;
    struct lease_world *world = world_with_liar();
    lie(world, 0, TN_COUNTER_MAX, 1 << 16);
    assert_true(counter_of(world, 0) > counter_of(world, 1) + TN_COUNTER_LEAP_MAX / 2);
    assert_grants(world, 0);
    lie(world, 1, TN_COUNTER_MAX, 1 << 16);
    assert_grants(world, 1);
    assert_grants(world, 0);
    world_free(world);
}

static void a_new_start_of_the_liar_brings_no_new_account(void **state)
{
    (void)state;
    struct lease_world *world = world_with_liar();
    uint64_t before = counter_of(world, 0);
    for (uint64_t start = 1; start < 100; start++) {
        struct tn_message none = {.kind = 0};
        world->mail[world->mail_count++] =
            (struct world_mail){LIAR, 0, start << 32 | 1, TN_COUNTER_MAX, none};
        world_deliver_all(world);
    }
    assert_in_range(counter_of(world, 0), before, before + TN_COUNTER_LEAP_MAX);
    world_free(world);
}

/* `who` shows the token of another member's lock as that member says it. */
static void a_token_above_its_own_ballot_is_refused(void **state)
{
    (void)state;
    struct lease_world *world = world_with_liar();
    uint64_t word = 1ULL << 32 | (0x1000 + LIAR);
    struct tn_message learn = {.configuration = 1,
                               .kind = TN_MESSAGE_LEARN,
                               .name_bytes = 1,
                               .name = "x",
                               .ballot = {1 << 16 | (LIAR + 1), word},
                               .remaining = TN_SECOND};
    for (uint32_t i = 0; i < 2; i++) {
        learn.token = i == 0 ? TN_COUNTER_MAX : learn.ballot.counter;
        world->mail[world->mail_count++] = (struct world_mail){LIAR, 0, word, 0, learn};
        world_deliver_all(world);
        assert_int_equal(world_count(world, 0, TN_NOTICE_LEARNED), i);
    }
    world_free(world);
}

/* Members that have used many counters, as after years; the last one begins with an empty disk. */
static struct lease_world *old_world(uint64_t counter)
{
    struct lease_world *world = world_new(3, &table, true);
    for (uint32_t i = 0; i < 2; i++) {
        world_crash(world, i);
        world->nodes[i].disk.ceiling = counter;
        world_start(world, i);
    }
    return world;
}

static void a_member_that_was_away_for_years_follows_a_majority_at_once(void **state)
{
    (void)state;
    struct lease_world *world = old_world(100 * TN_COUNTER_LEAP_MAX);
    world_run(world, world->now + 30 * TN_SECOND);
    assert_grants(world, 0);
    assert_grants(world, 1);
    assert_grants(world, 2);
    world_free(world);
}

/* The one other member that it finds may be a liar. It follows at a bounded pace, and arrives. */
static void a_member_that_finds_one_other_follows_it_at_a_bounded_pace(void **state)
{
    (void)state;
    struct lease_world *world = old_world(TN_COUNTER_LEAP_MAX + TN_COUNTER_LEAP_MAX / 64);
    world->cut = 1;
    world_request(world, 1, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now + 60 * TN_SECOND);
    assert_false(world_owns(world, 1, NAME));
    for (uint32_t hour = 0; hour < 3 && !world_owns(world, 1, NAME); hour++) {
        world_run(world, world->now + 3600 * TN_SECOND);
    }
    assert_true(world_owns(world, 1, NAME));
    world_free(world);
}

/* J6: the ceiling of the next version of the voters is the largest one reported. */
static void a_report_with_a_ceiling_that_is_much_too_high_does_not_count(void **state)
{
    (void)state;
    struct lease_world *world = world_with_liar();
    struct tn_request record = {.kind = TN_REQUEST_VOTERS, .configuration = 2, .voters = 7};
    world_submit(world, 0, &record);
    world_submit(world, 1, &record);
    uint64_t word = 1ULL << 32 | (0x1000 + LIAR);
    const struct tn_message report = {.configuration = 2,
                                      .kind = TN_MESSAGE_REPORT,
                                      .name_bytes = 1,
                                      .name = "x",
                                      .ballot = {LIAR + 1, word},
                                      .promised = {TN_COUNTER_MAX, UINT64_MAX}};
    world->mail[world->mail_count++] = (struct world_mail){LIAR, 0, word, 0, report};
    world_deliver_all(world);
    assert_int_equal(world_last(world, 0, TN_NOTICE_INCIDENT)->reason, TN_REASON_COUNTER_LEAP);
    world_run(world, world->now + 30 * TN_SECOND);
    assert_true(tn__lease_propose_voters(world->nodes[0].lease, 3, world->now, &record));
    assert_in_range(record.ceiling, TN_CEILING_STRIDE, 8 * TN_CEILING_STRIDE);
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_frames_header_pulls_a_counter_up_only_so_far),
        cmocka_unit_test(a_flood_of_ballots_leaves_the_cluster_granting_after_restarts_too),
        cmocka_unit_test(members_pulled_to_different_heights_go_on_granting),
        cmocka_unit_test(a_new_start_of_the_liar_brings_no_new_account),
        cmocka_unit_test(a_token_above_its_own_ballot_is_refused),
        cmocka_unit_test(a_member_that_was_away_for_years_follows_a_majority_at_once),
        cmocka_unit_test(a_member_that_finds_one_other_follows_it_at_a_bounded_pace),
        cmocka_unit_test(a_report_with_a_ceiling_that_is_much_too_high_does_not_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
