/* The replica with leases: what waits for which write, what loops back, what a failed write takes
 * with it. And calls for a log that it does not have. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "support/lease_world.h"
#include "support/replica_world.h"

static const struct tn_lease_table_options table = {.proposer_ns = 10 * TN_SECOND, .names_max = 64};

static void request(struct lease_world *world, const char *name)
{
    world_request(world, 0, TN_REQUEST_ACQUIRE, name);
}

static void a_cluster_of_one_owns_within_one_turn(void **state)
{
    (void)state;
    struct lease_world *world = world_new(1, &table, true);
    request(world, "a"); /* Prepare, Promise, Accept, Accepted: all in the loop */
    assert_true(world_owns(world, 0, "a"));
    assert_int_equal(world->mail_count, 0);
    world_free(world);
}

static void an_own_vote_is_not_counted_before_it_is_durable(void **state)
{
    (void)state;
    struct lease_world *world = world_new(1, &table, false);
    world->slow_disks = true;
    world_run(world, world->now + 11 * TN_SECOND);
    request(world, "a");
    assert_false(world_owns(world, 0, "a"));
    assert_int_equal(world->nodes[0].replica->outbox.waiting.used, 1);
    world_write_done(world, 0);
    assert_true(world_owns(world, 0, "a"));
    world_free(world);
}

static void what_waited_for_a_failed_write_is_never_said(void **state)
{
    (void)state;
    struct lease_world *world = world_new(3, &table, false);
    world->slow_disks = true;
    world_run(world, world->now + 11 * TN_SECOND);
    request(world, "a");
    assert_int_equal(world->nodes[0].replica->outbox.waiting.used, 1);
    world_write_fails(world, 0);
    assert_int_equal(world->nodes[0].replica->outbox.waiting.used, 0);
    assert_int_equal(tn__replica_dropped(world->nodes[0].replica), 1);
    assert_int_equal(world->mail_count, 0);
    world_free(world);
}

static void more_held_messages_than_there_is_room_for_are_dropped_and_counted(void **state)
{
    (void)state;
    static const struct tn_lease_table_options large = {.proposer_ns = 10 * TN_SECOND,
                                                        .names_max = 8192};
    struct lease_world *world = world_new(1, &large, false);
    world->slow_disks = true;
    world_run(world, world->now + 11 * TN_SECOND);
    uint32_t room = world->nodes[0].replica->outbox.waiting.slots_count;
    for (uint32_t i = 0; i < room + 10; i++) {
        char name[3] = {(char)('a' + i % 26), (char)('a' + i / 26 % 26), (char)('a' + i / 676)};
        struct tn_request acquire = {.kind = TN_REQUEST_ACQUIRE, .name_bytes = 3};
        memcpy(acquire.name, name, 3);
        struct tn_event event = {.kind = TN_EVENT_REQUEST, .now = world->now, .request = &acquire};
        tn__replica_lease(world->nodes[0].replica, &event);
    }
    assert_int_equal(world->nodes[0].replica->outbox.waiting.used, room);
    assert_int_equal(tn__replica_dropped(world->nodes[0].replica), 10);
    world_write_done(world, 0);
    assert_int_equal(world->nodes[0].replica->outbox.waiting.used, 0);
    world->slow_disks = false;
    world_run(world, world->now + 2 * TN_SECOND); /* resends make up for what was dropped */
    struct tn_lease_status status;
    tn_lease_status(world->nodes[0].lease, world->now, &status);
    assert_int_equal(status.owned_count, room + 10);
    world_free(world);
}

struct proposal {
    struct tn__call call;
    uint8_t payload[TN_PAYLOAD_LEAD_BYTES + TN_ENVELOPE_BYTES_MIN];
};

static uint32_t refused;

static void count_refused(struct tn__call *call, const struct tn_proposal_result *result)
{
    (void)call;
    assert_int_equal(result->error, TN_ERROR_CLOSED);
    refused++;
}

static void each_call_for_a_group_that_is_not_here_is_told_so(void **state)
{
    (void)state;
    static const struct tn__memory memory = {.allocate = test_allocate};
    struct lease_world *world = world_new(1, &table, true);
    struct tn__replica *replica = world->nodes[0].replica;
    for (uint32_t i = 0; i < 3; i++) {
        struct proposal *proposal = test_allocate(NULL, NULL, sizeof(*proposal));
        assert_non_null(proposal);
        tn__call_init(&proposal->call, &memory, proposal->payload + TN_PAYLOAD_LEAD_BYTES);
        proposal->call.ended = count_refused;
        tn__replica_propose(replica, 1, &proposal->call);
    }
    (void)tn__replica_turn_end(replica, false, world->now);
    assert_int_equal(refused, 3);
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cluster_of_one_owns_within_one_turn),
        cmocka_unit_test(an_own_vote_is_not_counted_before_it_is_durable),
        cmocka_unit_test(what_waited_for_a_failed_write_is_never_said),
        cmocka_unit_test(more_held_messages_than_there_is_room_for_are_dropped_and_counted),
        cmocka_unit_test(each_call_for_a_group_that_is_not_here_is_told_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
