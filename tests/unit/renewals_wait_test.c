/* Lease renewals that wait for a long command or for a leader: Y10 and Y11 of docs/renewals.md. */
#include "renewals_stage.h"

#include "base/feature_level.h"

static void a_wait_for_a_long_command_ends_no_lease(void **state)
{
    (void)state;
    struct client client;
    pass(TTL - 1);
    world.members[A].upto = world.committed;
    commit(TN_KV_PUT, &(struct tn__etcd_put_request){.key = text("k")});
    send_renewal(&client, B);
    pass(4);
    world.members[A].upto = UINT64_MAX;
    pass(1);
    assert_true(client.answers_count == 1 && client.ttl == TTL);
    leave(&client);
}

static void a_renewal_waits_for_the_next_leader_but_not_for_ever(void **state)
{
    (void)state;
    struct client client;
    struct client gone;
    stop(A);
    send_renewal(&gone, B);
    send_renewal(&client, B);
    leave(&gone);
    pass(1);
    lead(C);
    assert_true(client.answers_count == 1 && gone.answers_count == 0);
    leave(&client);
    stop(C);
    send_renewal(&client, B);
    pass(2);
    assert_string_equal(client.refusal, tn__etcd_error_text(TN_ETCD_ERROR_NO_LEADER));
    leave(&client);
}

/* Each voter executes a long command in steps, until end_long_command() is called for it. */
static void begin_long_command(void)
{
    for (uint32_t i = A; i <= C; i++) {
        world.members[i].upto = world.committed;
        world.members[i].takes_steps = true;
    }
    commit(TN_KV_PUT, &(struct tn__etcd_put_request){.key = text("k")});
}

static void end_long_command(uint32_t at)
{
    world.members[at].upto = UINT64_MAX;
    world.members[at].takes_steps = false;
    settle();
}

static void Y11_renewals_wait_while_the_leader_takes_steps(void **state)
{
    (void)state;
    struct client clients[3];
    begin_long_command();
    end_long_command(B);
    for (uint32_t i = A; i <= C; i++) {
        send_renewal(&clients[i], i);
    }
    pass(2 * TTL);
    end_long_command(A);
    pass_ms(20);
    for (uint32_t i = A; i <= C; i++) {
        assert_null(clients[i].refusal);
        assert_true(clients[i].answers_count == 1 && clients[i].ttl == TTL);
        leave(&clients[i]);
    }
    for (uint32_t i = 0; i < 4; i++) { /* C executes later than the leader */
        pass(TTL / 2);
        renew(C);
    }
    end_long_command(C);
    expect_end_in_time();
}

static void Y11_a_renewal_does_not_wait_for_a_leader_that_is_stuck(void **state)
{
    (void)state;
    struct client client;
    begin_long_command();
    end_long_command(B);
    send_renewal(&client, B);
    pass(10);
    assert_null(client.refusal);
    world.members[A].takes_steps = false;
    pass(10);
    assert_string_equal(client.refusal, tn__etcd_error_text(TN_ETCD_ERROR_TIMEOUT));
    leave(&client);
}

/* The client's own deadline has passed, and it retries half a second later. */
static void Y10_a_client_has_time_to_come_again_after_a_long_command(void **state)
{
    (void)state;
    struct client client;
    begin_long_command();
    send_renewal(&client, B);
    leave(&client);
    pass(2 * TTL);
    end_long_command(B);
    end_long_command(C);
    lead(C); /* it has not got that renewal */
    pass_ms(500);
    renew(B);
}

static int begin(void **state)
{
    (void)state;
    return begin_at_level(TN_FEATURE_HELD_RENEWALS);
}

#define STORY(test) cmocka_unit_test_setup_teardown(test, begin, end_stage)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_wait_for_a_long_command_ends_no_lease),
        STORY(a_renewal_waits_for_the_next_leader_but_not_for_ever),
        STORY(Y11_renewals_wait_while_the_leader_takes_steps),
        STORY(Y11_a_renewal_does_not_wait_for_a_leader_that_is_stuck),
        STORY(Y10_a_client_has_time_to_come_again_after_a_long_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
