/* The services Lock and Election of etcd's API. The answers are those of etcd 3.4.23. Clients that
 * use the keys by themselves take part: that is how etcdctl and many libraries lock. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "server/etcd/messages.h"
#include "node/runtime/node_internal.h"
#include "support/client_port.h"
#include "support/grpc_client.h"

/* The name n, and the keys n/1, n/2 and n/3 of the leases with these numbers. */
#define N "\"name\": \"bg==\""
static const char *const keys[] = {NULL, "bi8x", "bi8y", "bi8z"};

#define LOOKS_MAX 1000 /* 10 ms each */

static int64_t revision_of(const json_t *answer)
{
    return atoll(json_text_of(json_object_get(answer, "header"), "revision"));
}

/* Returns the revision after the request, which must succeed. */
static int64_t ask(const char *path, const char *body)
{
    struct http_answer answer = client_port_call(0, path, body);
    if (answer.status != 200) {
        fail_msg("%s %s: %s", path, body, answer.text);
    }
    int64_t revision = revision_of(answer.json);
    http_answer_free(&answer);
    return revision;
}

static int64_t delete_key(uint32_t number)
{
    char body[64];
    snprintf(body, sizeof(body), "{\"key\": \"%s\"}", keys[number]);
    return ask("/v3/kv/deleterange", body);
}

static void grant(uint32_t leases)
{
    for (uint32_t i = 1; i <= leases; i++) {
        char body[64];
        snprintf(body, sizeof(body), "{\"TTL\": 600, \"ID\": %u}", i);
        (void)ask("/v3/lease/grant", body);
    }
}

/* Wait until the key is there, or is not. */
static void await_key(uint32_t number, bool is_there)
{
    char body[64];
    snprintf(body, sizeof(body), "{\"key\": \"%s\"}", keys[number]);
    for (uint32_t i = 0; i < LOOKS_MAX; i++) {
        struct http_answer answer = client_port_call(0, "/v3/kv/range", body);
        bool is_found = json_object_get(answer.json, "count") != NULL;
        http_answer_free(&answer);
        if (is_found == is_there) {
            return;
        }
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
    fail_msg("key %u is %s", number, is_there ? "missing" : "still there");
}

/* Begin to lock the name with this lease, and wait until the key stands in line. */
static void begin_lock(struct http_client *client, uint32_t lease)
{
    char body[64];
    snprintf(body, sizeof(body), "{" N ", \"lease\": %u}", lease);
    http_connect(client, client_port_of(0));
    http_ask(client, "POST", "/v3/lock/lock", body);
    await_key(lease, true);
}

/* The client has the lock. Returns the revision when it got it. */
static int64_t end_lock(struct http_client *client, uint32_t lease)
{
    struct http_answer answer = http_receive(client);
    assert_int_equal(answer.status, 200);
    assert_string_equal(json_text_of(answer.json, "key"), keys[lease]);
    int64_t revision = revision_of(answer.json);
    http_answer_free(&answer);
    http_close(client);
    return revision;
}

/* ---- Locks ----------------------------------------------------------------------------------- */

static void a_lock_goes_round_in_the_order_of_the_requests(void **state)
{
    (void)state;
    struct http_client clients[4];
    grant(3);
    begin_lock(&clients[1], 1);
    (void)end_lock(&clients[1], 1);
    begin_lock(&clients[2], 2);
    /* The third client uses keys only, as etcdctl does. */
    (void)ask("/v3/kv/put", "{\"key\": \"bi8z\", \"lease\": 3}");
    begin_lock(&clients[1], 1);
    (void)end_lock(&clients[1], 1); /* the same lease has the same key, and at once */
    int64_t released = ask("/v3/lock/unlock", "{\"key\": \"bi8x\"}");
    assert_true(end_lock(&clients[2], 2) >= released);
    begin_lock(&clients[1], 1);
    (void)ask("/v3/lock/unlock", "{\"key\": \"bi8y\"}");
    (void)ask("/v3/kv/put", "{\"key\": \"bg==\"}"); /* another key, which changes nothing */
    released = delete_key(3);
    assert_true(end_lock(&clients[1], 1) >= released);
}

static void a_client_that_leaves_the_line_delays_no_other(void **state)
{
    (void)state;
    struct http_client second;
    struct http_client third;
    grant(3);
    (void)ask("/v3/lock/lock", "{" N ", \"lease\": 1}");
    begin_lock(&second, 2);
    begin_lock(&third, 3);
    http_close(&second);
    await_key(2, false);
    int64_t released = delete_key(1);
    assert_true(end_lock(&third, 3) >= released);
}

static void a_lease_that_ends_takes_its_client_out_of_the_line(void **state)
{
    (void)state;
    struct http_client client;
    grant(2);
    (void)ask("/v3/lock/lock", "{" N ", \"lease\": 1}");
    begin_lock(&client, 2);
    (void)ask("/v3/lease/revoke", "{\"ID\": 2}");
    struct http_answer answer = http_receive(&client);
    assert_int_equal(answer.status, 500);
    assert_string_equal(json_text_of(answer.json, "error"), "mutex: session is expired");
    http_answer_free(&answer);
    http_close(&client);
}

/* The version of a key; 0: it is not there. */
static int64_t version_of(uint32_t number)
{
    char body[64];
    snprintf(body, sizeof(body), "{\"key\": \"%s\"}", keys[number]);
    struct http_answer answer = client_port_call(0, "/v3/kv/range", body);
    const json_t *pair = json_array_get(json_object_get(answer.json, "kvs"), 0);
    int64_t version = pair != NULL ? atoll(json_text_of(pair, "version")) : 0;
    http_answer_free(&answer);
    return version;
}

/* Begin a second bid for a key that is there, and wait until it has written the key. */
static void repeat_bid(struct http_client *client, const char *path, uint32_t lease)
{
    char body[64];
    int64_t before = version_of(lease);
    snprintf(body, sizeof(body), "{" N ", \"lease\": %u}", lease);
    http_connect(client, client_port_of(0));
    http_ask(client, "POST", path, body);
    for (uint32_t i = 0; i < LOOKS_MAX && version_of(lease) == before; i++) {
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
}

/* The clean-ups of all bids that were given up until now are done when that of a later one is. */
static void await_clean_ups(void)
{
    struct http_client later;
    begin_lock(&later, 3);
    http_close(&later);
    await_key(3, false);
}

static const char *const bid_paths[] = {"/v3/lock/lock", "/v3/election/campaign"};

static void a_late_request_leaves_the_key_of_the_holder(void **state)
{
    (void)state;
    grant(3);
    (void)ask("/v3/lock/lock", "{" N ", \"lease\": 1}");
    for (uint32_t i = 0; i < 20; i++) { /* most of them end before they are answered */
        struct http_client late;
        http_connect(&late, client_port_of(0));
        http_ask(&late, "POST", bid_paths[i % 2], "{" N ", \"lease\": 1}");
        http_close(&late);
    }
    await_clean_ups();
    assert_true(version_of(1) > 0);
}

static void the_end_of_a_first_try_leaves_the_key_of_the_second(void **state)
{
    (void)state;
    grant(3);
    for (uint32_t i = 0; i < 2; i++) {
        struct http_client first;
        struct http_client second;
        (void)ask("/v3/lock/lock", "{" N ", \"lease\": 1}");
        begin_lock(&first, 2);
        repeat_bid(&second, bid_paths[i], 2);
        http_close(&first);
        await_clean_ups();
        assert_true(version_of(2) > 0);
        (void)delete_key(1);
        struct http_answer answer = http_receive(&second);
        assert_int_equal(answer.status, 200);
        http_answer_free(&answer);
        http_close(&second);
        (void)delete_key(2);
    }
}

static void a_client_that_gives_up_its_second_try_leaves_the_line(void **state)
{
    (void)state;
    struct http_client second;
    grant(3);
    (void)ask("/v3/lock/lock", "{" N ", \"lease\": 1}");
    (void)ask("/v3/kv/put", "{\"key\": \"bi8y\", \"lease\": 2}"); /* of a member that has died */
    repeat_bid(&second, bid_paths[0], 2);
    await_clean_ups(); /* meanwhile the bid has begun to wait */
    http_close(&second);
    await_key(2, false);
}

static void a_deadline_ends_the_wait_and_the_key(void **state)
{
    (void)state;
    struct grpc_client client;
    grant(2);
    (void)ask("/v3/lock/lock", "{" N ", \"lease\": 1}");
    grpc_connect(&client, client_port_of(0), 0);
    struct grpc_stream *stream = grpc_begin(&client, "v3lockpb.Lock/Lock", "grpc-timeout", "200m");
    grpc_send(&client, stream, &tn__etcd_lock_request_type,
              &(struct tn__etcd_lock_request){.name = {(const uint8_t *)"n", 1}, .lease = 2}, true);
    assert_int_equal(grpc_await_status(&client, stream), 4);
    await_key(2, false);
    grpc_close(&client);
    await_key(1, true);
}

/* ---- Elections ------------------------------------------------------------------------------- */

static void expect_leader(struct http_client *observer, uint32_t number, const char *value)
{
    json_t *line = http_receive_line(observer);
    const json_t *pair = json_object_get(json_object_get(line, "result"), "kv");
    assert_string_equal(json_text_of(pair, "key"), keys[number]);
    assert_string_equal(json_text_of(pair, "value"), value);
    json_decref(line);
}

/* Values are one letter in base64. */
static void an_observer_sees_each_value_of_each_leader(void **state)
{
    (void)state;
    struct http_client observer;
    struct http_client next;
    char body[160];
    grant(2);
    client_port_expect(0, "/v3/election/leader", "{" N "}", 500, "election: no leader");
    http_connect(&observer, client_port_of(0));
    http_ask(&observer, "POST", "/v3/election/observe", "{" N "}");
    int64_t revision = ask("/v3/election/campaign", "{" N ", \"lease\": 1, \"value\": \"YQ==\"}");
    assert_int_equal(http_receive_head(&observer), 200);
    expect_leader(&observer, 1, "YQ==");
    http_connect(&next, client_port_of(0));
    http_ask(&next, "POST", "/v3/election/campaign", "{" N ", \"lease\": 2, \"value\": \"Yg==\"}");
    await_key(2, true);
    snprintf(body, sizeof(body),
             "{\"leader\": {\"key\": \"%s\", \"rev\": %lld}, \"value\": \"Yw==\"}", keys[1],
             (long long)revision);
    (void)ask("/v3/election/proclaim", body);
    expect_leader(&observer, 1, "Yw==");
    (void)ask("/v3/election/campaign", "{" N ", \"lease\": 1, \"value\": \"ZA==\"}");
    expect_leader(&observer, 1, "ZA==");
    (void)ask("/v3/election/resign", body);
    expect_leader(&observer, 2, "Yg==");
    struct http_answer answer = http_receive(&next);
    const json_t *leader = json_object_get(answer.json, "leader");
    assert_string_equal(json_text_of(leader, "key"), keys[2]);
    assert_string_equal(json_text_of(leader, "name"), "bg==");
    assert_string_equal(json_text_of(leader, "lease"), "2");
    http_answer_free(&answer);
    client_port_expect(0, "/v3/election/proclaim", body, 500, "election: not leader");
    (void)ask("/v3/election/resign", body); /* of a leader that has gone: nothing changes */
    await_key(2, true);
    http_close(&next);
    http_close(&observer);
}

static void requests_that_are_refused(void **state)
{
    (void)state;
    static const char missing[] = "\"leader\" field must be provided";
    client_port_expect(0, "/v3/election/proclaim", "{}", 500, missing);
    client_port_expect(0, "/v3/election/resign", "{}", 500, missing);
    client_port_expect(0, "/v3/lock/unlock", "{}", 400, "etcdserver: key is not provided");
    client_port_expect(0, "/v3/lock/lock", "{" N ", \"lease\": 9}", 404,
                       "etcdserver: requested lease not found");
}

/* Without a lease the server grants one, so that the name becomes free if the client dies. */
static void a_lock_without_a_lease_gets_one(void **state)
{
    (void)state;
    struct http_answer answer =
        client_port_call(0, "/v3/election/campaign", "{" N ", \"value\": \"YQ==\"}");
    const json_t *leader = json_object_get(answer.json, "leader");
    char body[64];
    snprintf(body, sizeof(body), "{\"ID\": %s}", json_text_of(leader, "lease"));
    struct http_answer lease = client_port_call(0, "/v3/lease/timetolive", body);
    assert_string_equal(json_text_of(lease.json, "grantedTTL"), "60");
    http_answer_free(&lease);
    http_answer_free(&answer);
}

#define WITH_STORE(test)                                                                           \
    cmocka_unit_test_setup_teardown(test, client_port_start_store, client_port_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_STORE(a_lock_goes_round_in_the_order_of_the_requests),
        WITH_STORE(a_client_that_leaves_the_line_delays_no_other),
        WITH_STORE(a_lease_that_ends_takes_its_client_out_of_the_line),
        WITH_STORE(a_late_request_leaves_the_key_of_the_holder),
        WITH_STORE(the_end_of_a_first_try_leaves_the_key_of_the_second),
        WITH_STORE(a_client_that_gives_up_its_second_try_leaves_the_line),
        WITH_STORE(a_deadline_ends_the_wait_and_the_key),
        WITH_STORE(an_observer_sees_each_value_of_each_leader),
        WITH_STORE(requests_that_are_refused),
        WITH_STORE(a_lock_without_a_lease_gets_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
