/* Locks through the client port of real nodes: whose they are, how long they last, how they end,
 * and that no lease is released before the time that a client was told. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "common/os/clock.h"
#include "support/client_port.h"

static struct http_answer call_from(const char *source, const char *target, const char *body)
{
    struct http_client client;
    http_connect_from(&client, source, client_port_of(0));
    http_ask(&client, "POST", target, body);
    struct http_answer answer = http_receive(&client);
    http_close(&client);
    return answer;
}

static void body_of(char *body, size_t size, const struct held *held)
{
    snprintf(body, size, "{\"holding\": \"%s\"}", held->holding);
}

/* ---- Whose it is ------------------------------------------------------------------------- */

static void C7_the_lock_of_another_client_is_answered_like_an_unknown_one(void **state)
{
    (void)state;
    struct held held = client_port_acquire(0, "n", 60000);
    static const char *const targets[] = {"/v1/renew", "/v1/release"};
    for (size_t i = 0; i < 2; i++) {
        char body[64];
        body_of(body, sizeof(body), &held);
        struct http_answer theirs = call_from("127.0.0.2", targets[i], body);
        body[20] = body[20] == '0' ? '1' : '0';
        struct http_answer unknown = call_from("127.0.0.2", targets[i], body);
        assert_int_equal(theirs.status, 404);
        assert_int_equal(unknown.status, 404);
        assert_string_equal(theirs.text, unknown.text);
        http_answer_free(&theirs);
        http_answer_free(&unknown);
    }
    client_port_release(0, &held, 200);
}

static void a_repeated_acquire_gets_the_same_lock(void **state)
{
    (void)state;
    static const char body[] = "{\"name\": \"n\", \"wait_ms\": 60000, \"ttl_ms\": 60000, "
                               "\"request_id\": \"0123456789abcdef0123\"}";
    struct http_answer first = client_port_call(0, "/v1/acquire", body);
    struct http_answer again = client_port_call(0, "/v1/acquire", body);
    assert_int_equal(first.status, 200);
    assert_int_equal(again.status, 200);
    assert_string_equal(json_text_of(first.json, "holding"), json_text_of(again.json, "holding"));
    assert_int_equal(json_number_of(first.json, "token"), json_number_of(again.json, "token"));
    assert_int_equal(json_number_of(again.json, "renewals"), 1);
    struct held held = client_port_take_held(again.json);
    http_answer_free(&first);
    http_answer_free(&again);
    client_port_release(0, &held, 200);
    client_port_expect(0, "/v1/acquire", "{\"name\": \"n\", \"request_id\": \"short\"}", 400,
                       "bad_request");
}

/* The place in the queue goes to the connection that asks again. */
static void a_repeated_wait_goes_on_at_its_place(void **state)
{
    (void)state;
    static const char body[] = "{\"name\": \"n\", \"wait_ms\": 60000, \"session\": true, "
                               "\"request_id\": \"0123456789abcdef0123\"}";
    struct held held = client_port_acquire(0, "n", 60000);
    struct http_client clients[2];
    for (int i = 0; i < 2; i++) {
        http_connect(&clients[i], client_port_of(0));
        http_ask(&clients[i], "POST", "/v1/acquire", body);
        assert_int_equal(http_receive_head(&clients[i]), 200);
        json_decref(client_port_await_event(&clients[i], "queued"));
    }
    json_t *line = client_port_await_event(&clients[0], "failed");
    assert_string_equal(json_text_of(line, "error"), "repeated");
    json_decref(line);
    http_close(&clients[0]); /* that ends nothing */
    client_port_release(0, &held, 200);
    json_decref(client_port_await_event(&clients[1], "granted"));
    http_close(&clients[1]);
}

/* ---- How long it lasts ------------------------------------------------------------------- */

static void remaining_ms_counts_from_the_answer(void **state)
{
    (void)state;
    struct held held = client_port_acquire(0, "n", 60000);
    struct http_client client;
    client_port_open_session(&client, 0, "n");
    tn_time since = 0;
    tn_time began = tn__clock_now();
    while (tn__clock_now() - began < CLUSTER_PROPOSER_NS) { /* a wait longer than a lease */
        assert_true(cluster_patience(&since));
    }
    client_port_release(0, &held, 200);
    json_t *line = client_port_await_event(&client, "granted");
    held = client_port_take_held(line);
    json_decref(line);
    assert_true(held.remaining_ms <= (int64_t)(CLUSTER_PROPOSER_NS / TN_MILLISECOND));
    http_close(&client);
}

/* A client that hangs has an open connection, and renews nothing. */
static void C1_a_session_that_does_not_renew_loses_its_lock(void **state)
{
    (void)state;
    struct http_client client;
    http_connect(&client, client_port_of(0));
    http_ask(&client, "POST", "/v1/acquire",
             "{\"name\": \"n\", \"session\": true, \"wait_ms\": 60000, \"ttl_ms\": 100}");
    assert_int_equal(http_receive_head(&client), 200);
    json_decref(client_port_await_event(&client, "granted"));
    struct held next = client_port_acquire(0, "n", 60000);
    json_t *line = client_port_await_event(&client, "lost");
    assert_string_equal(json_text_of(line, "reason"), "expired");
    json_decref(line);
    client_port_release(0, &next, 200);
    http_close(&client);
}

/* ---- How it ends ------------------------------------------------------------------------- */

static void C6_an_operator_ends_a_lock_by_force(void **state)
{
    (void)state;
    client_port_expect(0, "/v1/force-release", "{\"name\": \"n\"}", 409, "not_owner");
    struct http_client client;
    client_port_open_session(&client, 0, "n");
    json_t *line = client_port_await_event(&client, "granted");
    struct held held = client_port_take_held(line);
    json_decref(line);
    struct http_answer answer = client_port_call(0, "/v1/force-release", "{\"name\": \"n\"}");
    assert_int_equal(answer.status, 202);
    assert_true(json_is_false(json_object_get(answer.json, "released")));
    assert_true(json_is_true(json_object_get(answer.json, "pending")));
    assert_true(json_number_of(answer.json, "remaining_ms") >= 0);
    http_answer_free(&answer);
    line = client_port_await_event(&client, "ending");
    assert_string_equal(json_text_of(line, "reason"), "forced");
    assert_string_equal(json_text_of(line, "holding"), held.holding);
    assert_true(json_number_of(line, "remaining_ms") >= 0);
    json_decref(line);
    struct held next = client_port_acquire(0, "n", 60000);
    assert_true(next.token > held.token);
    line = client_port_await_event(&client, "lost");
    assert_string_equal(json_text_of(line, "reason"), "forced");
    json_decref(line);
    http_close(&client);
    client_port_release(0, &next, 200);
    cluster_await_log(&client_port_cluster, 0, "ends by force lock \"n\"");
}

static void each_grant_and_each_end_is_a_message(void **state)
{
    (void)state;
    struct http_answer answer = client_port_call(
        0, "/v1/acquire",
        "{\"name\": \"a\\\"b\", \"label\": \"x\\\", token 9\", \"wait_ms\": 60000}");
    assert_int_equal(answer.status, 200);
    struct held held = client_port_take_held(answer.json);
    http_answer_free(&answer);
    char text[200];
    snprintf(text, sizeof(text),
             "lock \"a%%22b\" of table fast: granted to \"127.0.0.1\", label \"x%%22, token 9\", "
             "token %lld",
             (long long)held.token);
    cluster_await_log(&client_port_cluster, 0, text);
    client_port_release(0, &held, 200);
    cluster_await_log(&client_port_cluster, 0,
                      "lock \"a%22b\" of table fast: released by \"127.0.0.1\"");
    held = client_port_acquire(0, "short", 10);
    cluster_await_log(&client_port_cluster, 0,
                      "lock \"short\" of table fast: not renewed in time by");
}

/* ---- What a program's lease owes to those who asked --------------------------------------- */

enum end { BY_RELEASE, BY_DROP, BY_HAND_OVER, BY_CLOSE, BY_OPERATOR, BY_STOP, ENDS };

static void end_by(enum end end, struct tn_node_lease *lease)
{
    struct http_answer answer;
    switch (end) {
    case BY_RELEASE:
        assert_int_equal(tn_node_lease_release(lease), 0);
        assert_false(tn_node_lease_owned(lease, NULL, NULL));
        break;
    case BY_DROP:
        assert_int_equal(tn_node_lease_drop(lease), 0);
        assert_false(tn_node_lease_owned(lease, NULL, NULL));
        break;
    case BY_HAND_OVER: /* NOT_OWNER: it was lost just now */
        (void)tn_node_lease_hand_over(lease, "b");
        break;
    case BY_CLOSE:
        tn_node_lease_close(lease);
        break;
    case BY_OPERATOR:
        answer = client_port_call(0, "/v1/hand-over", "{\"name\": \"own\", \"to\": \"b\"}");
        http_answer_free(&answer);
        break;
    default:
        cluster_stop(&client_port_cluster, 0);
        break;
    }
}

/* Whoever acts on the answer of `who` may do so for remaining_ms, however the lease ends. */
static void P6_no_lease_is_released_before_the_time_that_who_told(void **state)
{
    (void)state;
    for (enum end end = 0; end < ENDS; end++) {
        struct tn_node_lease *lease = NULL;
        struct tn_node *node = client_port_cluster.nodes[0].node;
        assert_int_equal(tn_node_lease_open(node, "fast", "own", NULL, &lease), 0);
        tn_time sent = 0;
        int64_t remaining = 0;
        while (remaining < 100) { /* enough of it left to see the difference */
            assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);
            sent = tn__clock_now();
            struct http_answer who = client_port_call(0, "/v1/who?name=own", NULL);
            bool owned = strcmp(json_text_of(who.json, "state"), "owned") == 0;
            remaining = owned ? json_number_of(who.json, "remaining_ms") : 0;
            http_answer_free(&who);
        }
        end_by(end, lease);
        struct held next = client_port_acquire(1, "own", 60000);
        if (tn__clock_now() < sent + (tn_time)remaining * TN_MILLISECOND) {
            fail_msg("end %d: the next owner comes before the time that was told is over", end);
        }
        client_port_release(1, &next, 200);
        if (end != BY_CLOSE && end != BY_STOP) {
            tn_node_lease_close(lease);
        }
    }
}

#define WITH_ONE(name) cmocka_unit_test_setup_teardown(name, client_port_start_one, client_port_end)
#define WITH_THREE(name)                                                                           \
    cmocka_unit_test_setup_teardown(name, client_port_start_three, client_port_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_ONE(C7_the_lock_of_another_client_is_answered_like_an_unknown_one),
        WITH_ONE(a_repeated_acquire_gets_the_same_lock),
        WITH_ONE(a_repeated_wait_goes_on_at_its_place),
        WITH_ONE(remaining_ms_counts_from_the_answer),
        WITH_ONE(C1_a_session_that_does_not_renew_loses_its_lock),
        WITH_ONE(C6_an_operator_ends_a_lock_by_force),
        WITH_ONE(each_grant_and_each_end_is_a_message),
        WITH_THREE(P6_no_lease_is_released_before_the_time_that_who_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
