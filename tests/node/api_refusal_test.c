/* What the client port refuses, and clients that behave badly: each gets a clear answer or is cut,
 * and the others are served as ever. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/client_port.h"

/* ---- What is refused --------------------------------------------------------------------- */

static void bad_requests_are_refused_with_a_sentence(void **state)
{
    (void)state;
    static const struct {
        const char *target;
        const char *body;
        int status;
        const char *error;
    } cases[] = {
        {"/v1/acquire", "", 400, "bad_request"},
        {"/v1/acquire", "{", 400, "bad_request"},
        {"/v1/acquire", "[]", 400, "bad_request"},
        {"/v1/acquire", "{} {}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"name\": \"b\"}", 400, "bad_request"},
        {"/v1/acquire", "{}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"\"}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": 7}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": null}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\\u0000b\"}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\\nb\"}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"\xff\xfe\"}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"nmae\": 1}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"wait_ms\": -1}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"n\\u0061me\": \"b\"}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\"} {}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"wait_ms\": 1.5}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"wait_ms\": \"1\"}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"wait_ms\": 86400001}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"wait_ms\": 99999999999999999999}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"ttl_ms\": 9}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"priority\": 16}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"session\": 1}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"label\": 1}", 400, "bad_request"},
        {"/v1/acquire", "{\"name\": \"a\", \"table\": \"slow\"}", 404, "not_found"},
        {"/v1/acquire?name=a", "{\"name\": \"a\"}", 400, "bad_request"},
        {"/v1/acquire", NULL, 405, "method"},
        {"/v1/status", "{}", 405, "method"},
        {"/v1/renew", "{\"holding\": \"123\"}", 400, "bad_request"},
        {"/v1/renew", "{\"holding\": \"ZZZZZZZZZZZZZZZZZZZZZZZZZZZZZZZZ\"}", 400, "bad_request"},
        {"/v1/renew", "{\"holding\": \"00000000000000000000000000000000\"}", 404, "no_holding"},
        {"/v1/release", "{\"holding\": \"ffffffffffffffffffffffffffffffff\"}", 404, "no_holding"},
        {"/v1/who", NULL, 400, "bad_request"},
        {"/v1/who?name=", NULL, 400, "bad_request"},
        {"/v1/who?name=a&name=b", NULL, 400, "bad_request"},
        {"/v1/who?name=%zz", NULL, 400, "bad_request"},
        {"/v1/who?name=%ff", NULL, 400, "bad_request"},
        {"/v1/who?name=a%00b", NULL, 400, "bad_request"},
        {"/v1/who?name=a&table=none", NULL, 404, "not_found"},
        {"/v1/who?name=a&x=1", NULL, 400, "bad_request"},
        {"/v1/leases?limit=0", NULL, 400, "bad_request"},
        {"/v1/leases?limit=1001", NULL, 400, "bad_request"},
        {"/v1/leases?after=x", NULL, 400, "bad_request"},
        {"/v1/leases?after=4294967296", NULL, 400, "bad_request"},
        {"/v1/leases?after=4294967295", NULL, 200, ""},
        {"/v1/watch?name=a&prefix=b", NULL, 400, "bad_request"},
        {"/nothing", NULL, 404, "not_found"},
        {"/v1", NULL, 404, "not_found"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        client_port_expect(0, cases[i].target, cases[i].body, cases[i].status, cases[i].error);
    }
}

static void another_method_is_told_which_one_fits(void **state)
{
    (void)state;
    static const struct {
        const char *method;
        const char *target;
        const char *fits;
    } cases[] = {{"DELETE", "/v1/status", "GET, HEAD"}, {"PUT", "/v1/acquire", "POST"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct http_answer answer =
            http_call(client_port_of(0), cases[i].method, cases[i].target, NULL);
        assert_int_equal(answer.status, 405);
        assert_string_equal(answer.allow, cases[i].fits);
        char method[8];
        snprintf(method, sizeof(method), "%.*s", (int)strcspn(cases[i].fits, ","), cases[i].fits);
        assert_non_null(strstr(json_text_of(answer.json, "message"), method));
        http_answer_free(&answer);
    }
}

static void names_are_at_most_1024_bytes_and_labels_64(void **state)
{
    (void)state;
    for (int extra = 0; extra < 2; extra++) {
        char name[1026];
        memset(name, 'n', sizeof(name));
        name[1024 + extra] = '\0';
        char body[1100];
        snprintf(body, sizeof(body), "{\"name\": \"%s\", \"wait_ms\": 60000}", name);
        client_port_expect(0, "/v1/acquire", body, extra ? 400 : 200, extra ? "bad_request" : "");
        snprintf(body, sizeof(body), "{\"name\": \"l\", \"wait_ms\": 60000, \"label\": \"%.*s\"}",
                 64 + extra, name);
        client_port_expect(0, "/v1/acquire", body, extra ? 400 : 200, extra ? "bad_request" : "");
        snprintf(body, sizeof(body), "/v1/who?name=%s", name);
        client_port_expect(0, body, NULL, extra ? 400 : 200, extra ? "bad_request" : "");
    }
}

static void what_is_too_large_is_refused_and_the_connection_ends(void **state)
{
    (void)state;
    char *body = malloc(65537 + 1);
    memset(body, ' ', 65537);
    body[65537] = '\0';
    struct http_client client;
    http_connect(&client, client_port_of(0));
    http_ask(&client, "POST", "/v1/acquire", body);
    struct http_answer answer = http_receive(&client);
    assert_int_equal(answer.status, 413);
    assert_true(answer.closes);
    http_answer_free(&answer);
    http_await_end(&client);
    http_close(&client);
    body[65536] = '\0';
    client_port_expect(0, "/v1/acquire", body, 400, "bad_request"); /* it fits, but is no JSON */

    http_connect(&client, client_port_of(0));
    const char *begin = "GET /health HTTP/1.1\r\nX: ";
    http_send(&client, begin, strlen(begin));
    http_send(&client, body, 9000);
    answer = http_receive(&client);
    assert_int_equal(answer.status, 413);
    http_answer_free(&answer);
    http_close(&client);
    free(body);
}

/* ---- Requests as other programs send them -------------------------------------------------- */

/* Send a request as it is; the status of the answer, whose text is kept until the next call. */
static char said[8192];

static int send_raw(const char *request)
{
    struct http_client client;
    http_connect(&client, client_port_of(0));
    http_send(&client, request, strlen(request));
    struct http_answer answer = http_receive(&client);
    snprintf(said, sizeof(said), "%s", answer.text);
    http_answer_free(&answer);
    http_close(&client);
    return answer.status;
}

static void requests_are_taken_as_other_programs_send_them(void **state)
{
    (void)state;
    static const struct {
        const char *body; /* of an acquire */
        int status;
    } bodies[] = {
        {"{\"name\": \"a\", \"wait_ms\": 60000.0}", 200}, /* Lua, R, PHP */
        {"{\"name\": \"b\", \"wait_ms\": 6e4}", 200},
        {"{\"name\": \"c\", \"wait_ms\": 60000, \"label\": null, \"table\": null, \"ttl_ms\": "
         "null}",
         200},
        {"\xef\xbb\xbf{\"name\": \"d\", \"wait_ms\": 60000}", 200}, /* a byte order mark */
        {"", 400},
        {"{\"name\": \"a\", \"ttl_ms\": 1000.5}", 400},
        {"{\"name\": \"a\", \"ttl_ms\": -1000.0}", 400},
        {"{\"name\": \"a\", \"ttl_ms\": 1e300}", 400},
        {"{\"name\": \"a\", \"ttl_ms\": \"1000\"}", 400},
        {"\xef\xbb", 400},
    };
    for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
        struct http_answer answer = client_port_call(0, "/v1/acquire", bodies[i].body);
        if (answer.status != bodies[i].status) {
            fail_msg("%s: %s", bodies[i].body, answer.text);
        }
        http_answer_free(&answer);
    }
    client_port_expect(0, "/v1/acquire", "", 400, "bad_request");
    static const char *const good[] = {
        "GET /v1/status/ HTTP/1.1\r\n\r\n",
        "GET //v1/status HTTP/1.1\r\n\r\n",
        "GET http://localhost:2379/v1/status HTTP/1.1\r\nHOST: localhost:2379\r\n\r\n",
        "GET http://localhost:2379/v1/status HTTP/1.1\r\n\r\n",
        "GET /v1/leases?limit=10.0 HTTP/1.1\r\n\r\n",
        "GET /v1/leases?limit=010 HTTP/1.1\r\n\r\n",
        "GET /v1/status HTTP/1.0\r\n\r\n",
        "GET /v1/status HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}",
    };
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        if (send_raw(good[i]) != 200) {
            fail_msg("%s: %s", good[i], said);
        }
    }
}

static void head_is_answered_wherever_get_is_without_a_body(void **state)
{
    (void)state;
    static const char *const targets[] = {"/v1/status", "/health",   "/livez",     "/readyz",
                                          "/metrics",   "/v1/locks", "/v1/leases", "/v1/who?name=a",
                                          "/v1/groups", "/",         "/v1/watch"};
    struct http_client client;
    client_port_release(0, &(struct held){.holding = "00000000000000000000000000000000"}, 404);
    struct held held = client_port_acquire(0, "n", 60000); /* healthy from now on */
    http_connect(&client, client_port_of(0));
    for (size_t i = 0; i < sizeof(targets) / sizeof(targets[0]); i++) {
        http_ask(&client, "HEAD", targets[i], NULL);
        assert_int_equal(http_receive_head(&client), 200);
    }
    http_ask(&client, "HEAD", "/v1/acquire", NULL);
    assert_int_equal(http_receive_head(&client), 405);
    http_ask(&client, "GET", "/v1/who?name=n", NULL); /* so no answer had a body */
    struct http_answer answer = http_receive(&client);
    assert_string_equal(json_text_of(answer.json, "name"), "n");
    http_answer_free(&answer);
    http_close(&client);
    client_port_release(0, &held, 200);
}

static void texts_with_hidden_characters_are_refused(void **state)
{
    (void)state;
    static const char *const hidden[] = {"u009b", "u0085", "u007f", "u202e", "u2066",
                                         "u2028", "u200b", "ufeff", "u00ad"};
    for (size_t i = 0; i < sizeof(hidden) / sizeof(hidden[0]); i++) {
        char body[128];
        snprintf(body, sizeof(body), "{\"name\": \"a\\%sb\"}", hidden[i]);
        client_port_expect(0, "/v1/acquire", body, 400, "bad_request");
        snprintf(body, sizeof(body), "{\"name\": \"a\", \"label\": \"a\\%sb\"}", hidden[i]);
        client_port_expect(0, "/v1/acquire", body, 400, "bad_request");
    }
    client_port_expect(0, "/v1/who?name=a%C2%9Bb", NULL, 400, "bad_request");
    client_port_expect(0, "/v1/who?name=%C3%A9%E4%B8%AD", NULL, 200, "");
}

static void web_pages_of_other_sites_are_refused(void **state)
{
    (void)state;
    static const struct {
        const char *headers;
        int status;
    } cases[] = {
        {"Host: localhost:2379\r\nOrigin: https://shop.example\r\n", 403},
        {"Host: localhost:2379\r\nOrigin: null\r\n", 403},
        {"Host: localhost:2379\r\nOrigin:\r\n", 403},
        {"Origin: http://localhost:2379\r\n", 403},
        {"Host: localhost:2379\r\nOrigin: http://localhost:8080\r\n", 403},
        {"Host: localhost:2379\r\nOrigin: http://localhost:2379\r\n", 200},
        {"Host: shop.example:2379\r\nOrigin: http://shop.example:2379\r\n", 403}, /* rebinding */
        {"Host: shop.example\r\n", 403},
        {"Host: 127.0.0.1\r\nOrigin: https://proxy.example\r\nX-Requested-With: tenure\r\n", 200},
        {"Host: shop.example\r\nX-Requested-With: tenure\r\n", 403},
        {"Host: 127.0.0.1.shop.example\r\n", 403},
        {"Host: localhost\r\nHost: shop.example\r\n", 400},
        {"Host: 127.0.0.1:2379\r\n", 200},
        {"Host: [::1]:2379\r\n", 200},
        {"", 200},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char request[512];
        snprintf(request, sizeof(request), "GET /v1/who?name=a HTTP/1.1\r\n%s\r\n",
                 cases[i].headers);
        if (send_raw(request) != cases[i].status) {
            fail_msg("%s: %s", cases[i].headers, said);
        }
        if (cases[i].status == 403) {
            assert_non_null(strstr(said, "\"forbidden\""));
        }
    }
    const char *elsewhere = "GET http://shop.example/v1/status HTTP/1.1\r\nHost: localhost\r\n\r\n";
    assert_int_equal(send_raw(elsewhere), 400);
    assert_int_equal(send_raw("POST /v1/acquire HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                              "Origin: https://proxy.example\r\nX-Requested-With: tenure\r\n"
                              "Content-Length: 12\r\n\r\n{\"name\":\"a\"}"),
                     403);
    assert_int_equal(send_raw("OPTIONS /v1/status HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                              "Origin: https://shop.example\r\n"
                              "Access-Control-Request-Headers: x-requested-with\r\n\r\n") /
                         100,
                     4);
}

static void kubernetes_is_told_each_check(void **state)
{
    (void)state;
    struct held held = client_port_acquire(0, "n", 60000); /* healthy from now on */
    assert_int_equal(send_raw("GET /livez HTTP/1.1\r\n\r\n"), 200);
    assert_string_equal(said, "ok");
    assert_int_equal(send_raw("GET /readyz HTTP/1.1\r\n\r\n"), 200);
    assert_string_equal(said, "ok");
    assert_int_equal(send_raw("GET /readyz?verbose HTTP/1.1\r\n\r\n"), 200);
    assert_string_equal(said, "[+]node ok\n[+]latest-data ok\n[+]majority ok\n[+]restart-wait ok\n"
                              "[+]data-dir ok\n[+]store ok\n[+]vote ok\n[+]data_corruption ok\n"
                              "[+]serializable_read ok\n[+]linearizable_read ok\n"
                              "readyz check passed\n");
    assert_int_equal(send_raw("GET /health HTTP/1.1\r\n\r\n"), 200);
    assert_string_equal(said, "{\"health\":\"true\",\"healthy\":true}");
    client_port_release(0, &held, 200);
}

/* ---- Connections ------------------------------------------------------------------------- */

static void pipelined_requests_are_answered_in_order(void **state)
{
    (void)state;
    struct held held = client_port_acquire(0, "n", 60000);
    struct http_client client;
    http_connect(&client, client_port_of(0));
    char text[2048];
    int length = snprintf(text, sizeof(text),
                          "GET /v1/who?name=1 HTTP/1.1\r\n\r\n"
                          "POST /v1/acquire HTTP/1.1\r\nContent-Length: 29\r\n\r\n"
                          "{\"name\": \"n\", \"wait_ms\": 40 }"
                          "GET /v1/who?name=2 HTTP/1.1\r\n\r\nGET /v1/who?name=3 HTTP/1.1\r\n"
                          "Connection: close\r\n\r\nGET /v1/who?name=4 HTTP/1.1\r\n\r\n");
    http_send(&client, text, (size_t)length);
    static const char *const names[] = {"1", "", "2", "3"};
    for (size_t i = 0; i < 4; i++) {
        struct http_answer answer = http_receive(&client);
        assert_int_equal(answer.status, i == 1 ? 504 : 200);
        assert_string_equal(json_text_of(answer.json, "name"), names[i]);
        assert_int_equal(answer.closes, i == 3);
        http_answer_free(&answer);
    }
    assert_int_equal(http_await_end(&client), 0);
    http_close(&client);
    client_port_release(0, &held, 200);
}

static void a_client_that_expects_continue_is_told_to(void **state)
{
    (void)state;
    struct http_client client;
    http_connect(&client, client_port_of(0));
    const char *head = "POST /v1/release HTTP/1.1\r\nExpect: 100-continue\r\n"
                       "Content-Length: 2\r\n\r\n";
    http_send(&client, head, strlen(head));
    assert_int_equal(http_receive_head(&client), 100);
    http_send(&client, "{}", 2);
    struct http_answer answer = http_receive(&client);
    assert_int_equal(answer.status, 400);
    http_answer_free(&answer);
    http_close(&client);
}

static void garbage_ends_the_connection_with_400(void **state)
{
    (void)state;
    struct http_client client;
    http_connect(&client, client_port_of(0));
    http_send(&client, "\x16\x03\x01\x02\x00\x01\x00\x01", 8);
    struct http_answer answer = http_receive(&client);
    assert_int_equal(answer.status, 400);
    http_answer_free(&answer);
    assert_int_equal(http_await_end(&client), 0);
    http_close(&client);
}

static void a_request_that_trickles_in_is_ended_and_others_are_served(void **state)
{
    (void)state;
    struct http_client slow;
    http_connect(&slow, client_port_of(0));
    http_send(&slow, "GET /hea", 8);
    for (int i = 0; i < 20; i++) {
        client_port_expect(0, "/v1/who?name=n", NULL, 200, "");
    }
    struct http_answer answer = http_receive(&slow); /* after 10 s */
    assert_int_equal(answer.status, 408);
    assert_string_equal(json_text_of(answer.json, "error"), "slow");
    http_answer_free(&answer);
    assert_int_equal(http_await_end(&slow), 0);
    http_close(&slow);
}

static void who_never_reads_is_cut(void **state)
{
    (void)state;
    struct http_client client;
    http_connect(&client, client_port_of(0));
    const char *ask = "GET /metrics HTTP/1.1\r\n\r\n";
    for (int i = 0; i < 4000; i++) { /* 40 MB of answers: no socket holds that many */
        http_send(&client, ask, strlen(ask));
    }
    struct http_answer answer;
    tn_time since = 0;
    for (bool cut = false; !cut; assert_true(cluster_patience(&since))) {
        answer = client_port_call(0, "/metrics", NULL);
        cut = strstr(answer.text, "\ntenure_api_cut_total 1\n") != NULL;
        http_answer_free(&answer);
    }
    http_close(&client);
    client_port_expect(0, "/v1/who?name=n", NULL, 200, "");
}

#define WITH_ONE(name) cmocka_unit_test_setup_teardown(name, client_port_start_one, client_port_end)
#define WITH_THREE(name)                                                                           \
    cmocka_unit_test_setup_teardown(name, client_port_start_three, client_port_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_ONE(bad_requests_are_refused_with_a_sentence),
        WITH_ONE(another_method_is_told_which_one_fits),
        WITH_ONE(names_are_at_most_1024_bytes_and_labels_64),
        WITH_ONE(what_is_too_large_is_refused_and_the_connection_ends),
        WITH_ONE(pipelined_requests_are_answered_in_order),
        WITH_ONE(a_client_that_expects_continue_is_told_to),
        WITH_ONE(garbage_ends_the_connection_with_400),
        WITH_ONE(a_request_that_trickles_in_is_ended_and_others_are_served),
        WITH_ONE(requests_are_taken_as_other_programs_send_them),
        WITH_ONE(head_is_answered_wherever_get_is_without_a_body),
        WITH_ONE(texts_with_hidden_characters_are_refused),
        WITH_ONE(web_pages_of_other_sites_are_refused),
        WITH_ONE(kubernetes_is_told_each_check),
        WITH_ONE(who_never_reads_is_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
