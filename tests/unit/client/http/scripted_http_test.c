/* Requests of the HTTP client: repetitions, logins, late answers, bodies and streams. */
#define _GNU_SOURCE
#include <sys/eventfd.h>

#include "client/http/client_http.h"
#include "unit/client/http/blocking_http.h"
#include "unit/client/scripted_answers.h"
#include "unit/client/scripted_network.h"

#define WITH_HTTP(test) cmocka_unit_test_setup_teardown(test, open_http, close_http)
#define HEAD(fields) "RAW HTTP/1.1 200 OK\r\n" fields "\r\n\r\n"

static struct tn__http http;
static struct tn__http_login login;
static struct tn__http_answer answer;

static int open_http(void **state)
{
    answer = (struct tn__http_answer){0};
    int result = open_network(state);
    return result + tn__http_open(&http, "a:1", NULL);
}

static int close_http(void **state)
{
    free(answer.body);
    tn__http_close(&http);
    tn__http_close(&http);
    return close_network(state);
}

static int call(const char *path, const char *body)
{
    free(answer.body);
    return http_call(&http, body != NULL ? "POST" : "GET", path, body, IN(1000), &answer);
}

static void get(const char *request, const char *reply, int result)
{
    SERVE(request, reply);
    assert_int_equal(call("/", NULL), result);
}

/* `start`, followed by so many letters, and by `end`. The caller frees it. */
static char *long_text(const char *start, size_t count, const char *end)
{
    char *text = malloc(strlen(start) + count + strlen(end) + 1);
    memcpy((char *)memset(stpcpy(text, start), 'x', count) + count, end, strlen(end) + 1);
    return text;
}

/* ---- Endpoints ------------------------------------------------------------------------------- */

static void the_scheme_or_else_the_files_decide_on_tls(void **)
{
    static const struct {
        const char *endpoint;
        struct tn__http_tls tls;
        bool is_secure;
    } rows[] = {
        {"a:1", {0}, false},
        {"a:1", {.ca_file = "f"}, true},
        {"a:1", {.certificate_file = "f"}, true},
        {"a:1", {.cluster_key_file = "f"}, true},
        {"http://a:1", {.ca_file = "f"}, false},
        {"unix://socket", {.ca_file = "f"}, false},
        {"unixs://socket", {0}, true},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        tn__http_close(&http);
        assert_int_equal(tn__http_open(&http, rows[i].endpoint, &rows[i].tls), TN_OK);
        assert_int_equal(http.secure, rows[i].is_secure);
        assert_int_equal(http.wake, -1);
    }
    tn__http_close(&http);
    assert_int_equal(tn__http_open(&http, "a:0", NULL), TN_ERROR_INVALID);
}

static void a_request_names_its_host(void **)
{
    get("a GET /", "200 ", TN_OK);
    assert_matches(
        network.head,
        "GET / HTTP/1.1\r\nHost: a:1\r\nUser-Agent: tenure\r\nSec-Tenure-Client: 1\r\nContent-*");
    snprintf(http.address.host, sizeof(http.address.host), "::1");
    get("a GET /", "200 ", TN_OK);
    assert_matches(network.head, "*\r\nHost: [::1]:1\r\n*");
}

static void only_unreserved_characters_stay_in_a_query(void **)
{
    char url[64] = "";
    assert_true(tn__http_encode(url, sizeof(url), "/09:@AZ[`az{-._~"));
    assert_string_equal(url, "%2F09%3A%40AZ%5B%60az%7B-._~");
    url[1] = '\0';
    assert_false(tn__http_encode(url, 4, " "));
    assert_true(tn__http_encode(url, 5, " "));
}

/* ---- Connections ----------------------------------------------------------------------------- */

static void a_request_that_may_have_been_executed_is_not_sent_again(void **)
{
    get("a#1 GET /", "200 ", TN_OK);
    http.is_once = true;
    get("a#1 GET /", "CLOSE", TN_ERROR_CLOSED);
    assert_matches(http.why, "a:1 ended the connection");

    http.is_once = false;
    get("a#2 GET /", "200 ", TN_OK);
    SERVE("a#2 GET /", "RAW HTTP/1.1 2");
    PUSH(0, "CLOSE");
    assert_int_equal(call("/", NULL), TN_ERROR_CLOSED);
    get("a#3 GET /", "CLOSE", TN_ERROR_CLOSED);
    assert_matches(http.why, "a:1 ended the connection without an answer. It may be the port*");
    SERVE("a#4 GET /", "RAW HTTP/1.1 2");
    PUSH(0, "CLOSE");
    assert_int_equal(call("/", NULL), TN_ERROR_CLOSED);
    assert_matches(http.why, "a:1 ended the connection");
}

static void a_request_that_is_sent_once_takes_no_idle_connection(void **)
{
    get("a#1 GET /", "200 ", TN_OK);
    tn__http_release(&http);
    http.is_once = true;
    get("a#2 GET /", "200 ", TN_OK);
    tn__http_disconnect(&http);
    assert_int_equal(tn__http_connect(&http, IN(1000)), TN_OK);
    assert_false(tn__http_is_new(&http));
    assert_string_equal(open_connections(), "a");
}

static void only_a_connection_with_a_whole_and_sound_answer_is_kept(void **)
{
    static const char *const endings[] = {"500 ", HEAD("Connection: close\r\nContent-Length: 0"),
                                          HEAD("Content-Length: 0") "more"};
    for (size_t i = 0; i < 3; i++) {
        get("a GET /", endings[i], TN_OK);
        assert_string_equal(open_connections(), i == 1 ? "" : "a");
        tn__http_release(&http);
        assert_string_equal(open_connections(), "");
    }
    SERVE("a#4 GET /", "STREAM");
    free(answer.body);
    assert_int_equal(http_begin(&http, "GET", "/", NULL, IN(1000), &answer), TN_OK);
    get("a#5 GET /", "500 ", TN_OK);
    tn__http_disconnect(&http);
    assert_int_equal(tn__http_connect(&http, IN(1000)), TN_OK);
    assert_true(tn__http_is_new(&http));
    tn__http_release(&http); /* unused, so it is kept in spite of the earlier 500 */
    get("a#6 GET /", "499 ", TN_OK);
    tn__http_release(&http);
    assert_string_equal(open_connections(), "a");
    assert_int_equal(tn__http_connect(&http, IN(1000)), TN_OK);
    http.speaks_http2 = true;
    tn__http_release(&http);
    assert_string_equal(open_connections(), "");
}

/* Have an idle connection, and a second one for the next request. */
static void open_two_connections(void)
{
    get("a GET /", "200 ", TN_OK);
    tn__http_release(&http);
    http.is_once = true;
    get("a GET /", "200 ", TN_OK);
    http.is_once = false;
    assert_string_equal(open_connections(), "aa");
}

static void only_a_fault_of_the_server_ends_the_idle_connections(void **)
{
    open_two_connections();
    get("a GET /", "HANG", TN_ERROR_TIMEOUT);
    assert_true(http.is_silent);
    assert_string_equal(open_connections(), "");

    open_two_connections();
    SERVE("a GET /", "CLOSE");
    get("a#5 GET /", "200 ", TN_OK);
    assert_string_equal(open_connections(), "a");
    assert_false(http.is_silent || http.needs_new);

    open_two_connections();
    http.wake = eventfd(1, 0);
    get("a GET /", "HANG", TN_ERROR_CANCELLED);
    close(http.wake);
    http.wake = -1;
    assert_string_equal(open_connections(), "a");

    open_two_connections();
    char *big = long_text("200 ", TN_HTTP_LINE_BYTES_MAX + 1, "");
    http.body_bytes_max = TN_HTTP_LINE_BYTES_MAX;
    get("a GET /", big, TN_ERROR_TOO_LARGE);
    free(big);
    assert_matches(http.why, "the answer of a:1 is too long");
    assert_string_equal(open_connections(), "a");
}

static void a_refusal_of_a_witness_counts_as_a_refused_connection(void **)
{
    SERVE("a GET /", "RAW HTTP/1.1 503 -\r\nContent-Length: 34\r\n\r\n{'error':'witness',");
    PUSH(10, "RAW 'message':'no'}");
    assert_int_equal(call("/", NULL), TN_ERROR_REFUSED);
    assert_true(http.is_witness);
    assert_matches(http.why, "a:1: no");
    get("a GET /", "503 {'error':'witness'}", TN_OK);
    assert_false(http.is_witness);
    get("a GET /", "503 {'message':'witness'}", TN_OK);
    get("a GET /", "200 {'error':'witness','message':'no'}", TN_OK);
    get("a GET /", OWN_ERROR(503, "busy"), TN_OK);
    assert_matches(answer.body, "{'error':'busy'*}");
    get("a GET /", "RAW HTTP/1.1 503 -\r\nContent-Length: 9\r\n\r\n", TN_ERROR_TIMEOUT);
}

/* ---- Bodies and streams ---------------------------------------------------------------------- */

static void long_bodies_pass_whole_in_both_directions(void **)
{
    const size_t count = 8 * TN_HTTP_LINE_BYTES_MAX;
    char *text = long_text("503 ", count, "");
    http.body_bytes_max = count;
    SERVE("a POST / xxx*", text);
    assert_int_equal(call("/", text + 4), TN_OK);
    assert_int_equal(answer.body_bytes, count);
    assert_int_equal(strspn(answer.body, "x"), count);
    assert_int_equal(strlen(answer.body), count);
    free(text);
}

/* The first 64 KiB leave with the head, and the rest in a write of its own. */
static void each_byte_of_a_long_request_is_sent_once(void **)
{
    static const char start[] = "a POST / ";
    for (size_t count = (64 << 10) - 4; count <= 64 << 10; count++) {
        char *request = long_text(start, count, "end");
        SERVE(request, "200 ");
        assert_int_equal(call("/", request + strlen(start)), TN_OK);
        free(request);
    }
}

static void a_body_may_end_with_its_connection(void **)
{
    SERVE("a GET /", HEAD("Connection: close") "one ");
    PUSH(10, "RAW two");
    PUSH(10, "CLOSE");
    assert_int_equal(call("/", NULL), TN_OK);
    assert_string_equal(answer.body, "one two");
}

static void a_write_to_a_closed_connection_fails(void **)
{
    get("a GET /", "200 ", TN_OK);
    close_peer(&network.peers[0]);
    http.is_once = true;
    assert_int_equal(call("/", NULL), TN_ERROR_CLOSED);
    assert_matches(http.why, "the connection to a:1 broke: Broken pipe");
}

static void a_line_must_fit_and_a_timeout_loses_no_part_of_it(void **)
{
    char line[4];
    SERVE("a GET /", "STREAM ab");
    PUSH(1500, "c\nabcd\n");
    assert_int_equal(http_begin(&http, "GET", "/", NULL, IN(1000), &answer), TN_OK);
    assert_int_equal(tn__http_line(&http, line, sizeof(line), IN(1000)), TN_ERROR_TIMEOUT);
    assert_int_equal(elapsed_ms(), 1000);
    assert_matches(http.why, "a:1 did not answer in time");
    assert_int_equal(tn__http_line(&http, line, sizeof(line), IN(1000)), TN_OK);
    assert_string_equal(line, "abc");
    assert_int_equal(tn__http_line(&http, line, sizeof(line), IN(1000)), TN_ERROR_TOO_LARGE);
}

static void the_buffer_of_a_stream_shrinks_after_a_long_line(void **)
{
    char *text = long_text("STREAM ", 2 * TN_HTTP_LINE_BYTES_MAX, "\nnext\n");
    char *line;
    SERVE("a GET /", text);
    free(text);
    assert_int_equal(http_begin(&http, "GET", "/", NULL, IN(1000), &answer), TN_OK);
    assert_int_equal(tn__http_long_line(&http, &line, IN(1000)), TN_OK);
    free(line);
    assert_int_equal(http.body.size, strlen("next\n"));
    assert_int_equal(tn__http_long_line(&http, &line, IN(1000)), TN_OK);
    assert_string_equal(line, "next");
    assert_null(http.body.bytes);
    free(line);
}

static void a_stream_that_ends_in_time_leaves_a_usable_connection(void **)
{
    http_drain(&http, IN(100));
    assert_int_equal(elapsed_ms(), 0);
    SERVE("a#1 GET /", "STREAM one\n");
    PUSH(50, "END");
    SERVE("+50 a#1 GET /", "STREAM one\n");
    SERVE("+100 a#2 GET /", "STREAM one\n");
    for (int i = 0; i < 3; i++) {
        assert_int_equal(http_begin(&http, "GET", "/", NULL, IN(1000), &answer), TN_OK);
        http_drain(&http, IN(100));
    }
}

/* ---- Late answers ---------------------------------------------------------------------------- */

static void a_late_answer_counts_from_its_request(void **)
{
    assert_null(tn__http_set_aside(&http));
    assert_int_equal(http_resume(&http, IN(0), &answer), TN_ERROR_CLOSED);
    open_two_connections();
    http.allows_late = true;
    SERVE_AFTER(1500, "a GET /", "201 late");
    assert_int_equal(call("/", NULL), TN_ERROR_TIMEOUT);
    assert_string_equal(open_connections(), "a");
    tn_time sent = answer.sent;
    assert_int_equal(http_resume(&http, IN(100), &answer), TN_ERROR_TIMEOUT);
    assert_int_equal(http_resume(&http, IN(1000), &answer), TN_OK);
    assert_true(answer.sent == sent && answer.status == 201);
    assert_string_equal(answer.body, "late");
    get("a#2 GET /", "200 ", TN_OK);
}

static void an_outstanding_request_ends_with_the_next_one_unless_it_is_set_aside(void **)
{
    http.allows_late = true;
    get("a#1 GET /", "STREAM", TN_ERROR_TIMEOUT);
    SERVE_AFTER(1500, "a#2 GET /", "200 late");
    assert_int_equal(call("/", NULL), TN_ERROR_TIMEOUT);
    struct tn__http *aside = tn__http_set_aside(&http);
    get("a#3 GET /", "200 next", TN_OK);
    free(answer.body);
    assert_int_equal(http_resume(aside, IN(1000), &answer), TN_OK);
    assert_string_equal(answer.body, "late");
    tn__http_close(aside);
    free(aside);

    SERVE_AFTER(1500, "a GET /", "CLOSE");
    assert_int_equal(call("/", NULL), TN_ERROR_TIMEOUT);
    assert_int_equal(http_resume(&http, IN(1000), &answer), TN_ERROR_CLOSED);
    assert_null(tn__http_set_aside(&http));
    SERVE("a POST /v3/auth/authenticate {}", "HANG");
    assert_int_equal(call(TN_HTTP_LOGIN_PATH, "{}"), TN_ERROR_TIMEOUT);
    assert_null(tn__http_set_aside(&http));
}

/* ---- Logins ---------------------------------------------------------------------------------- */

static char *make_login(void *password)
{
    return password != NULL ? expand("{'name':'ann','password':'secret'}") : NULL;
}

static void give_login(void)
{
    login = (struct tn__http_login){.make_request = make_login, .context = &login, .token = "old"};
    http.tls.login = &login;
}

static void a_refused_request_is_sent_once_more_after_a_login(void **)
{
    give_login();
    SERVE("a GET / token=old", "401 ");
    SERVE("a " LOGIN, "200 {'token':'new'}");
    get("a GET / token=new", "401 again", TN_OK);
    assert_string_equal(answer.body, "again");

    SERVE("a GET / token=new", "401 ");
    SERVE("a " LOGIN, "CLOSE"); /* a login does no harm twice */
    SERVE("a " LOGIN, "200 {'token':'newer'}");
    get("a GET / token=newer", "CLOSE", TN_ERROR_CLOSED);
}

static void a_login_that_fails_is_the_answer(void **)
{
    give_login();
    SERVE("a GET / token=old", "401 ");
    get("a " LOGIN, "400 wrong", TN_OK);
    assert_true(answer.status == 400 && strcmp(answer.body, "wrong") == 0);
    SERVE("a GET / token=old", "401 ");
    get("a " LOGIN, "200 {}", TN_ERROR_MALFORMED);
    assert_matches(http.why, "a:1 answers a login without a usable token");
    SERVE("a GET / token=old", "401 ");
    get("a " LOGIN, "200 {'token':'a\\r\\nHeader: injected'}", TN_ERROR_MALFORMED);
    SERVE("a GET / token=old", "401 ");
    get("a " LOGIN, "HANG", TN_ERROR_TIMEOUT);
    SERVE("a GET / token=old", "401 ");
    get("a " LOGIN, "STREAM", TN_ERROR_TIMEOUT);
    SERVE("a POST /v3/auth/authenticate {}", "401 ");
    assert_int_equal(call(TN_HTTP_LOGIN_PATH, "{}"), TN_OK);
    login.context = NULL;
    get("a GET / token=old", "401 no password", TN_OK);
    assert_string_equal(answer.body, "no password");
    http.tls.login = NULL;
    get("a GET /", "401 no user", TN_OK);
}

static void a_fresh_token_replaces_only_that_of_the_login(void **)
{
    const char *fresh = HEAD("Tenure-Token: fresh\r\nContent-Length: 0");
    get("a GET /", fresh, TN_OK);
    give_login();
    http.token = "given";
    get("a GET / token=given", fresh, TN_OK);
    http.token = NULL;
    get("a GET / token=old", fresh, TN_OK);
    get("a GET / token=fresh", "200 ", TN_OK);
    char *longest = long_text("", TN_HTTP_TOKEN_BYTES_MAX + 1, "");
    assert_false(tn__http_login_keep(&login, longest));
    assert_true(tn__http_login_keep(&login, longest + 1));
    get("a GET / token=xxx*", "200 ", TN_OK);
    free(longest);
}

/* ---- Waits ----------------------------------------------------------------------------------- */

static void note_wait(const struct tn__http *waiting)
{
    keep_warning(waiting->endpoint, NULL);
}

static void note_begin(void)
{
    keep_warning("begin", NULL);
}

static void note_end(void)
{
    keep_warning("end", NULL);
}

static void the_observer_sees_each_wait_for_an_answer(void **)
{
    tn__http_observe((struct tn__http_observer){note_wait, note_begin, note_end});
    SERVE("a GET /", HEAD("Content-Length: 1"));
    PUSH(10, "RAW x");
    tn__http_wait_begin();
    assert_int_equal(call("/", NULL), TN_OK);
    tn__http_observe((struct tn__http_observer){0});
    assert_warnings("begin|a:1|end|a:1|end|");
}

static void a_wait_ends_at_its_time_or_by_either_descriptor(void **)
{
    int readable = eventfd(1, 0);
    assert_false(tn__http_await(-1, -1, IN(250)));
    assert_int_equal(elapsed_ms(), 250);
    assert_true(tn__http_await(readable, -1, 0));
    assert_true(tn__http_await(-1, readable, TN_TIME_NEVER));
    assert_int_equal(elapsed_ms(), 0);
    close(readable);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_HTTP(the_scheme_or_else_the_files_decide_on_tls),
        WITH_HTTP(a_request_names_its_host),
        WITH_HTTP(only_unreserved_characters_stay_in_a_query),
        WITH_HTTP(a_request_that_may_have_been_executed_is_not_sent_again),
        WITH_HTTP(a_request_that_is_sent_once_takes_no_idle_connection),
        WITH_HTTP(only_a_connection_with_a_whole_and_sound_answer_is_kept),
        WITH_HTTP(only_a_fault_of_the_server_ends_the_idle_connections),
        WITH_HTTP(a_refusal_of_a_witness_counts_as_a_refused_connection),
        WITH_HTTP(long_bodies_pass_whole_in_both_directions),
        WITH_HTTP(each_byte_of_a_long_request_is_sent_once),
        WITH_HTTP(a_body_may_end_with_its_connection),
        WITH_HTTP(a_write_to_a_closed_connection_fails),
        WITH_HTTP(a_line_must_fit_and_a_timeout_loses_no_part_of_it),
        WITH_HTTP(the_buffer_of_a_stream_shrinks_after_a_long_line),
        WITH_HTTP(a_stream_that_ends_in_time_leaves_a_usable_connection),
        WITH_HTTP(a_late_answer_counts_from_its_request),
        WITH_HTTP(an_outstanding_request_ends_with_the_next_one_unless_it_is_set_aside),
        WITH_HTTP(a_refused_request_is_sent_once_more_after_a_login),
        WITH_HTTP(a_login_that_fails_is_the_answer),
        WITH_HTTP(a_fresh_token_replaces_only_that_of_the_login),
        WITH_HTTP(the_observer_sees_each_wait_for_an_answer),
        WITH_HTTP(a_wait_ends_at_its_time_or_by_either_descriptor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
