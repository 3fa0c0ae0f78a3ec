/* The loop's time is shared: however much clients send at once, the loop does a bounded part of it
 * in one turn, every client gets its turns, and nothing that was asked is lost.
 *
 * Turns and requests are counted by the node itself, so no test depends on the speed of the
 * machine. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/api/port/api.h"
#include "common/base/random.h"
#include "support/client_port.h"

/* ---- Tools ------------------------------------------------------------------------------- */

static int64_t metric_in(const struct http_answer *answer, const char *name)
{
    char line[96];
    snprintf(line, sizeof(line), "\n%s ", name);
    const char *found = strstr(answer->text, line);
    assert_non_null(found);
    return strtoll(found + strlen(line), NULL, 10);
}

static int64_t take_metric(struct http_client *client, const char *name)
{
    struct http_answer answer = http_receive(client);
    assert_int_equal(answer.status, 200);
    int64_t value = metric_in(&answer, name);
    http_answer_free(&answer);
    return value;
}

static void skip_answers(struct http_client *client, uint32_t count, int status)
{
    for (uint32_t i = 0; i < count; i++) {
        struct http_answer answer = http_receive(client);
        assert_int_equal(answer.status, status);
        http_answer_free(&answer);
    }
}

/* The same request `count` times, between two of /metrics. */
static char *burst_of(const char *request, uint32_t count, size_t *length)
{
    static const char metrics[] = "GET /metrics HTTP/1.1\r\n\r\n";
    char *burst = malloc(count * strlen(request) + 2 * sizeof(metrics));
    assert_non_null(burst);
    *length = 0;
    for (uint32_t i = 0; i < count + 2; i++) {
        const char *next = i == 0 || i == count + 1 ? metrics : request;
        memcpy(burst + *length, next, strlen(next));
        *length += strlen(next);
    }
    return burst;
}

static struct tn_node_lease *leases[1000];

static int start_with_names(void **state)
{
    client_port_start_one(state);
    for (uint32_t i = 0; i < 1000; i++) {
        char name[TN_NAME_BYTES_MAX + 1];
        snprintf(name, sizeof(name), "%064u", i);
        assert_int_equal(
            tn_node_lease_open(client_port_cluster.nodes[0].node, "fast", name, NULL, &leases[i]),
            0);
    }
    return 0;
}

/* ---- Turns ------------------------------------------------------------------------------- */

static void a_burst_is_served_in_turns_whatever_is_asked(void **state)
{
    (void)state;
    static const struct {
        const char *request;
        uint32_t count;
        int status;
        uint32_t cost_min; /* of one, as api.h counts it */
    } cases[] = {
        {"GET /v1/who?name=a HTTP/1.1\r\n\r\n", 2000, 200, TN_API_COST_REQUEST + TN_API_COST_SHOWN},
        {"GET /nothing HTTP/1.1\r\n\r\n", 2000, 404, TN_API_COST_REQUEST},
        {"GET /v1/leases?prefix=z HTTP/1.1\r\n\r\n", 500, 200, 1000 / TN_API_LOOKED_PER_COST},
        {"GET /v1/leases?limit=100 HTTP/1.1\r\n\r\n", 40, 200, 100 * TN_API_COST_SHOWN},
        {"GET /metrics HTTP/1.1\r\n\r\n", 100, 200, TN_API_COST_METRICS},
        {"POST /v1/release HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}", 1500, 400,
         TN_API_COST_REQUEST},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct http_client client;
        size_t length;
        char *burst = burst_of(cases[i].request, cases[i].count, &length);
        http_connect(&client, client_port_of(0));
        http_send(&client, burst, length);
        int64_t before = take_metric(&client, "tenure_node_turns_total");
        skip_answers(&client, cases[i].count, cases[i].status);
        int64_t turns = take_metric(&client, "tenure_node_turns_total") - before;
        int64_t cost = (int64_t)cases[i].count * cases[i].cost_min;
        int64_t least = cost / (TN_TURN_COST_MAX + cases[i].cost_min);
        assert_true(least >= 5);
        if (turns < least) {
            fail_msg("%s was served in %lld turns, and not in %lld", cases[i].request,
                     (long long)turns, (long long)least);
        }
        http_close(&client);
        free(burst);
    }
}

static void however_requests_are_cut_each_is_answered_in_order(void **state)
{
    (void)state;
    enum { COUNT = 400 };
    uint64_t seed = 20261217;
    for (int round = 0; round < 20; round++) {
        char *text = calloc(COUNT, 128);
        size_t length = 0;
        for (int i = 0; i < COUNT; i++) {
            const char *form =
                tn__random_below(&seed, 2) == 0
                    ? "GET /v1/who?name=%d HTTP/1.1\r\n\r\n"
                    : "POST /v1/hand-over HTTP/1.1\r\nContent-Length: 8\r\n\r\n{\"%04d\"}";
            length += (size_t)snprintf(text + length, 128, form, i);
        }
        struct http_client client;
        http_connect(&client, client_port_of(0));
        for (size_t sent = 0, piece; sent < length; sent += piece) {
            piece = 1 + tn__random_below(&seed, round % 2 == 0 ? 50 : 40000);
            piece = piece < length - sent ? piece : length - sent;
            http_send(&client, text + sent, piece);
        }
        for (int i = 0; i < COUNT; i++) {
            struct http_answer answer = http_receive(&client);
            char name[8];
            snprintf(name, sizeof(name), "%d", i);
            if (answer.status == 200) {
                assert_string_equal(json_text_of(answer.json, "name"), name);
            } else {
                assert_int_equal(answer.status, 400);
            }
            http_answer_free(&answer);
        }
        http_close(&client);
        free(text);
    }
}

/* How many requests the node served from the first to the last of 50 that one client had sent at
 * once, while another client had thousands waiting on eight connections. */
static int64_t served_meanwhile(const char *flooder)
{
    enum { FLOODS = 8, FLOOD = 2500, COUNT = 50 };
    struct http_client floods[FLOODS];
    struct http_client client;
    size_t flood_length;
    size_t length;
    char *flood = burst_of("GET /v1/leases?prefix=z HTTP/1.1\r\n\r\n", FLOOD, &flood_length);
    char *burst = burst_of("GET /v1/who?name=a HTTP/1.1\r\n\r\n", COUNT, &length);
    http_connect(&client, client_port_of(0));
    for (int i = 0; i < FLOODS; i++) {
        http_connect_from(&floods[i], flooder, client_port_of(0));
    }
    for (int i = 0; i < FLOODS; i++) {
        http_send(&floods[i], flood, flood_length);
    }
    http_send(&client, burst, length);
    int64_t before = take_metric(&client, "tenure_api_requests_total");
    skip_answers(&client, COUNT, 200);
    int64_t served = take_metric(&client, "tenure_api_requests_total") - before;
    for (int i = 0; i < FLOODS; i++) {
        http_close(&floods[i]);
    }
    http_close(&client);
    free(flood);
    free(burst);
    return served;
}

static void a_client_with_many_connections_gets_as_many_turns_as_one_with_one(void **state)
{
    (void)state;
    /* Two clients may share a queue, one pair in 256: so the best of three counts. */
    static const char *const flooders[] = {"127.0.0.2", "127.0.0.3", "127.0.0.4"};
    int64_t least = INT64_MAX;
    for (int i = 0; i < 3; i++) {
        int64_t served = served_meanwhile(flooders[i]);
        least = served < least ? served : least;
    }
    assert_in_range(least, 51, 2 * 51 + 10);
}

/* ---- Back-pressure ----------------------------------------------------------------------- */

/* Send until the node takes no more. Returns how many bytes it took. */
static size_t send_until_blocked(const struct http_client *client)
{
    static char bytes[65536];
    memset(bytes, 'x', sizeof(bytes));
    size_t sent = 0;
    for (int blocked = 0; blocked < 50;) {
        ssize_t done = send(client->file, bytes, sizeof(bytes), MSG_DONTWAIT | MSG_NOSIGNAL);
        if (done < 0) {
            assert_int_equal(errno, EAGAIN);
            blocked++;
            usleep(10000);
        } else {
            sent += (size_t)done;
            blocked = 0;
        }
        assert_true(sent < 64U << 20); /* what two sockets hold is far less */
    }
    return sent;
}

static void what_is_sent_ahead_waits_in_the_sockets(void **state)
{
    (void)state;
    struct held held = client_port_acquire(0, "n", 60000);
    struct http_client client;
    http_connect(&client, client_port_of(0));
    http_ask(&client, "POST", "/v1/acquire", "{\"name\": \"n\", \"wait_ms\": 60000}");
    assert_true(send_until_blocked(&client) > 0);
    client_port_release(0, &held, 200);
    skip_answers(&client, 1, 200); /* the name is granted, and what follows is no HTTP */
    skip_answers(&client, 1, 400);
    http_close(&client);
}

static void the_end_of_a_client_that_has_sent_ahead_is_noticed(void **state)
{
    (void)state;
    struct held held = client_port_acquire(0, "n", 60000);
    struct http_client client;
    http_connect(&client, client_port_of(0));
    http_ask(&client, "POST", "/v1/acquire", "{\"name\": \"n\", \"wait_ms\": 86400000}");
    http_ask(&client, "GET", "/v1/status", NULL);
    int64_t waiting = 0;
    for (tn_time since = 0; waiting != 1; assert_true(cluster_patience(&since))) {
        struct http_answer answer = client_port_call(0, "/v1/status", NULL);
        waiting = json_number_of(json_object_get(answer.json, "clients"), "waiting");
        http_answer_free(&answer);
    }
    http_close(&client);
    for (tn_time since = 0; waiting != 0; assert_true(cluster_patience(&since))) {
        struct http_answer answer = client_port_call(0, "/v1/status", NULL);
        waiting = json_number_of(json_object_get(answer.json, "clients"), "waiting");
        http_answer_free(&answer);
    }
    client_port_release(0, &held, 200);
}

static void six_pages_at_once_are_all_answered(void **state)
{
    (void)state;
    struct http_client client;
    http_connect(&client, client_port_of(0));
    for (int i = 0; i < 6; i++) {
        http_ask(&client, "GET", "/v1/leases?limit=1000", NULL);
    }
    for (int i = 0; i < 6; i++) {
        struct http_answer answer = http_receive(&client);
        assert_int_equal(json_array_size(json_object_get(answer.json, "leases")), TN_API_PAGE_MAX);
        http_answer_free(&answer);
    }
    http_close(&client);
}

static void a_refusal_reaches_a_client_that_is_still_sending(void **state)
{
    (void)state;
    enum { BYTES = 4 << 20 };
    char *body = malloc(BYTES);
    memset(body, ' ', BYTES);
    struct http_client client;
    http_connect(&client, client_port_of(0));
    const char *head = "POST /v1/acquire HTTP/1.1\r\nContent-Length: 4194304\r\n\r\n";
    http_send(&client, head, strlen(head));
    http_send(&client, body, BYTES);
    skip_answers(&client, 1, 413);
    http_close(&client);
    free(body);
}

#define WITH_ONE(name) cmocka_unit_test_setup_teardown(name, client_port_start_one, client_port_end)
#define WITH_NAMES(name) cmocka_unit_test_setup_teardown(name, start_with_names, client_port_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_NAMES(a_burst_is_served_in_turns_whatever_is_asked),
        WITH_ONE(however_requests_are_cut_each_is_answered_in_order),
        WITH_NAMES(a_client_with_many_connections_gets_as_many_turns_as_one_with_one),
        WITH_ONE(what_is_sent_ahead_waits_in_the_sockets),
        WITH_ONE(the_end_of_a_client_that_has_sent_ahead_is_noticed),
        WITH_NAMES(six_pages_at_once_are_all_answered),
        WITH_ONE(a_refusal_reaches_a_client_that_is_still_sending),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
